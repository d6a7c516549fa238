/*
 * The settings that decide about syncing, deletion and access have one value in a cluster. Each
 * broker reports its static values to the metadata, and all brokers use the safest ones. See
 * docs/internals/decisions/shared-settings.md.
 */
#ifndef TOPICFS_DAEMON_SHARED_SETTINGS_H
#define TOPICFS_DAEMON_SHARED_SETTINGS_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"

struct shared_settings {
	struct host *host;
	struct timer retry;
	struct completion reported;
	bool is_reporting;
	char tiering_failure[SENTENCE_MAX]; /* why a static remote.storage.enable was rejected */
};

void shared_settings_init(struct shared_settings *s, struct host *host);
void shared_settings_fini(struct shared_settings *s);
/* Reports the static values of a ready broker, unless the metadata has them or cannot yet. */
void shared_settings_report(struct shared_settings *s);

/* Replaces the shared settings in c with the cluster's values. */
void shared_settings_apply(const struct host *host, bool is_dynamic, struct config *c);
/* Logs each shared setting whose value in effect differs from that in `before`. */
void shared_settings_log(const struct host *host, const struct config *before);
/* Reports the static values of this process that are not in effect. */
void shared_settings_health(const struct shared_settings *s, struct health *h);
/* Appends the content of cluster/settings. */
void shared_settings_text(const struct host *host, struct buf *out);

#endif
