/*
 * The configuration of consumer groups: the table of names (Kafka's, where Kafka has the thing),
 * their values, and the text of a group's `config` file. It is made as a topic's is
 * (raft/metadata/topic_config.h), but the broker's configuration gives no defaults: they are the
 * table's.
 *
 * Two kinds of struct group_config, one type:
 *   - a group's *own*: only the fields whose bit is in set have a value, the others are 0. It owns
 *     its text and is kept in the metadata (raft/metadata/metadata.h).
 *   - *effective*: own values over defaults, made by group_config_merge(); borrows its text.
 *
 * A record that is set aside goes to the topic `dlq`, or where that is not set to GROUP.dlq. Groups
 * may have names that topics cannot have; such a one must set `dlq` before `max.deliveries`.
 */
#ifndef TOPICFS_RAFT_GROUP_CONFIG_H
#define TOPICFS_RAFT_GROUP_CONFIG_H

#include "raft/metadata/setting_table.h"

enum group_setting { GROUP_SETTINGS(SETTING_ID, SETTING_ID) GROUP_SETTING_CNT };

/* The values of assignment.strategy and auto.offset.reset, in the order of groups/. */
enum group_config_strategy {
	STRATEGY_RANGE,
	STRATEGY_ROUNDROBIN,
	STRATEGY_STICKY,
	STRATEGY_COOPERATIVE_STICKY
};
enum group_config_reset { RESET_EARLIEST, RESET_LATEST, RESET_NONE };
/* The values of commit, in the order of enum be_commit_mode. */
enum group_config_commit { COMMIT_NEXT_READ, COMMIT_ON_READ, COMMIT_MANUAL, COMMIT_SHELL };

struct group_config {
	bool set[GROUP_SETTING_CNT]; /* the settings that are the group's own */
	GROUP_SETTINGS(SETTING_NUM_FIELD, SETTING_TEXT_FIELD)
};

static_assert(GROUP_SETTING_CNT <= UINT8_MAX, "the metadata stores their count in a byte");

/* The table, indexed by enum group_setting. */
extern const struct setting group_setting_table[GROUP_SETTING_CNT];
extern const struct setting_rules group_rules;

/* A setting that stands twice in one write counts once, the last time. */
#define GROUP_CHANGE_MAX GROUP_SETTING_CNT

/*
 * Whether checked changes leave the own config of the group of that name sound: where
 * max.deliveries is set there is a topic for the dead letters. 0 or -EINVAL with a sentence.
 */
MUST_CHECK int group_changes_fit(const char *group, const struct group_config *own,
				 const struct setting_change *changes, unsigned cnt,
				 char ret_sentence[SENTENCE_MAX]);
/*
 * Applies one checked change to an own config. Out of memory stops the process
 * (raft/metadata/metadata.h says why).
 */
void group_config_put(struct group_config *own, const struct setting_change *change);

/* Own values over the defaults of a wire version. Borrows own's text until own changes. */
void group_config_merge(const struct group_config *own, unsigned version, struct group_config *ret);
/*
 * The topic of the group's dead letters: what dlq says, else GROUP.dlq. -EINVAL with a sentence
 * where that is no topic's name (then dlq must be set). config: own or effective.
 */
MUST_CHECK int group_config_dlq(const struct group_config *config, const char *group,
				char ret_topic[TOPIC_NAME_MAX + 1],
				char ret_sentence[SENTENCE_MAX]);
/*
 * Appends all settings, own ones first, as "name=value" lines that setting_changes_parse() takes
 * back. Only a queue shows the defaults of the settings for queues. Later settings appear only if
 * set. effective: from group_config_merge(). dlq is shown as group_config_dlq() says it; empty
 * where there is none.
 */
void group_config_print(const struct group_config *effective, const char *group, struct buf *out);
/* Frees the text of an own config. Takes NULL. */
void group_config_fini(struct group_config *own);

/* Whether the group's dead letters go to this topic. */
bool group_config_has_dlq(const struct group_config *config, const char *group, const char *topic);

#endif
