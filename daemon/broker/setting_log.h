/*
 * Logs the old and new value of each changed setting of a topic, group, link or broker. It compares
 * the resource's settings as text before and after a metadata command, so it covers every
 * interface. Every broker logs the changes that it applies while it is ready.
 */
#ifndef TOPICFS_DAEMON_BROKER_SETTING_LOG_H
#define TOPICFS_DAEMON_BROKER_SETTING_LOG_H

#include "raft/metadata/metadata.h"

struct broker;

/* The command that is being applied. It starts zeroed. */
struct setting_log {
	bool is_watched; /* it changes settings, and the fields below are valid */
	bool is_own;	 /* it was made through this broker or client-only mount */
	enum metadata_kind kind;
	uint8_t id[16];	 /* of the topic or group */
	uint64_t number; /* the link's serial, or the broker's node ID */
	struct buf before;
	/* The old settings of the topic, or the old defaults. The texts are invalid. */
	struct topic_config old;
};

/* A metalog_applying_fn whose context is the broker. */
void setting_log_on_applying(void *ctx, const void *data, size_t len);
void setting_log_on_applied(struct broker *b, const struct metadata_result *res);
/* Starts the forecasts (forecast.h) for the command. Call it when the command has taken effect. */
void setting_log_forecast(struct broker *b);
void setting_log_fini(struct setting_log *c);

#endif
