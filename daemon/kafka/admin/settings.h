/*
 * Settings as Kafka clients write and read them. Kafka's syntax is wider than that of a topic's
 * `config` file, and a few of its values stand for others here. topic_config.h calls these
 * spellings.
 */
#ifndef TOPICFS_DAEMON_KAFKA_SETTINGS_H
#define TOPICFS_DAEMON_KAFKA_SETTINGS_H

#include "daemon/kafka/admin/admin_job.h"

enum resource_type {
	RESOURCE_TOPIC = 2,
	RESOURCE_BROKER = 4,
	RESOURCE_LOGGER = 8,
	RESOURCE_CLIENT_METRICS = 16,
	RESOURCE_GROUP = 32,
};

enum settings_op { SETTINGS_SET, SETTINGS_DELETE, SETTINGS_APPEND, SETTINGS_SUBTRACT };

/* A topic's own settings, and a request's changes to them. */
struct settings {
	struct topic_config defaults;
	bool own[TOPIC_SETTING_CNT], changed[TOPIC_SETTING_CNT];
	struct setting_change values[TOPIC_SETTING_CNT];
	struct buf texts[TOPIC_SETTING_CNT]; /* of the changed values */
};

/* Borrows from t for the current step. t is NULL for a new topic. */
void settings_init(struct settings *s, const struct host *host, const struct metadata_topic *t);
/* Treats the topic defaults among a broker's dynamic settings as the settings of a topic. Node 0
 * stands for all brokers. */
void settings_init_broker(struct settings *s, const struct host *host, uint32_t node,
			  const struct broker_overrides *own);
void settings_fini(struct settings *s);
/* The value in effect. */
struct setting_change settings_get(const struct settings *s, enum topic_setting setting);
/* Applies one operation. Fails with -EINVAL and a message. */
MUST_CHECK int settings_change(struct settings *s, enum settings_op op, struct word name,
			       struct word value, char ret_message[SENTENCE_MAX]);
/* Checks the settings against each other, and copies the changes to cmd, which borrows them. */
MUST_CHECK int settings_finish(const struct settings *s, struct metadata_cmd *cmd,
			       char ret_message[SENTENCE_MAX]);

/* Whether Kafka's topics have this setting too. */
bool settings_is_kafkas(enum topic_setting setting);
/* Parses a SETTING_NUM. Fails with -EINVAL and a message. */
MUST_CHECK int settings_parse_num(const struct setting *s, struct word value, int64_t *ret,
				  char ret_message[SENTENCE_MAX]);
/* Formats a value that is not a SETTING_TEXT. The result may borrow `room`. */
struct word settings_format(const struct setting *s, int64_t num, char room[SPELLING_MAX + 1]);
/* The same for any value of a topic's setting. */
struct word settings_text(const struct setting_change *value, char room[SPELLING_MAX + 1]);

/* admin_describe.c */
/* Writes the settings in the response to CreateTopics. */
void settings_out_created(struct call *q, const struct host *host, const struct settings *s,
			  uint32_t partition_cnt, unsigned factor);
/* The replication factor of a new topic that does not set one. */
unsigned settings_default_factor(const struct host *host);
/* Gets the node that a broker resource names, or 0 for the default of all brokers. */
MUST_CHECK bool settings_find_broker(struct admin_job *job, struct admin_item *item, uint32_t *ret);

#endif
