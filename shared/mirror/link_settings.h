/*
 * The settings of a link. The metadata stores them as text: one NAME=VALUE line for each setting
 * that is set. A line `topic.NAME=VALUE` is a setting of the mirror topics.
 */
#ifndef TOPICFS_MIRROR_LINK_SETTINGS_H
#define TOPICFS_MIRROR_LINK_SETTINGS_H

#include "lib/base/word.h"
#include "raft/metadata/topic_config.h"

enum link_setting {
	LINK_BOOTSTRAP_SERVERS,
	LINK_TOPICS,
	LINK_TOPICS_EXCLUDE,
	LINK_GROUPS,
	LINK_GROUPS_EXCLUDE,
	LINK_FOLLOW_LOG_START,
	LINK_BYTE_RATE,
	LINK_SYNC_INTERVAL_MS,
	LINK_PROMOTE_QUIET_MS,
	LINK_PROMOTE_TIMEOUT_MS,
	/* A change of this or a later setting restarts topicfs-mirror. */
	LINK_CLIENT_ID,
	LINK_REQUEST_TIMEOUT_MS,
	LINK_SECURITY_PROTOCOL,
	LINK_SSL_CA,
	LINK_SSL_CERTIFICATE,
	LINK_SSL_KEY,
	LINK_SSL_KEY_PASSWORD_FILE,
	LINK_SSL_IDENTIFICATION,
	LINK_SASL_MECHANISM,
	LINK_SASL_USERNAME,
	LINK_SASL_PASSWORD_FILE,
	LINK_TOKEN_FILE,
	LINK_TOKEN_URL,
	LINK_TOKEN_SCOPE,
	LINK_REGISTRY_URL,
	LINK_REGISTRY_USER_INFO_FILE,
	LINK_REGISTRY_CA,
	LINK_SUBJECTS,
	LINK_SETTING_CNT,
};

enum link_protocol { LINK_PLAINTEXT, LINK_SSL, LINK_SASL_PLAINTEXT, LINK_SASL_SSL };
enum link_mechanism { LINK_PLAIN, LINK_SCRAM_SHA_256, LINK_SCRAM_SHA_512, LINK_OAUTHBEARER };

/* Texts borrow from what was parsed. */
struct link_settings {
	uint64_t set;			      /* bit i: setting i is not the default */
	int64_t num[LINK_SETTING_CNT];	      /* a number, or the index of a choice */
	struct word text[LINK_SETTING_CNT];   /* the value as text, also of a number that is set */
	struct word topic[TOPIC_SETTING_CNT]; /* empty if it is not set */
};

extern const struct setting link_setting_table[LINK_SETTING_CNT];

void link_settings_init(struct link_settings *s);
/* Applies NAME=VALUE lines. An empty value restores the default. Fails with -EINVAL and a message,
 * or with -ENOMEM, and then leaves s partly changed. */
MUST_CHECK int link_settings_apply(struct link_settings *s, struct word text,
				   char ret_message[SENTENCE_MAX]);
/* Checks that the settings suffice to connect to a source. Fails with -EINVAL and a message. */
MUST_CHECK int link_settings_check(const struct link_settings *s, char ret_message[SENTENCE_MAX]);
/* Appends the stored form. With with_defaults, the defaults follow as comments. */
void link_settings_print(const struct link_settings *s, bool with_defaults, struct buf *out);
/* Whether the setting's value is the path of a file that the brokers read. */
bool link_setting_is_path(enum link_setting s);
/* Splits one item of bootstrap.servers. The host has no brackets. */
MUST_CHECK bool link_split_address(struct word item, struct word *ret_host, uint16_t *ret_port);

#endif
