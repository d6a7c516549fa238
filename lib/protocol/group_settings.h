/* Kafka's settings of groups, and the settings in `config` that they stand for. */
#ifndef TOPICFS_PROTOCOL_GROUP_SETTINGS_H
#define TOPICFS_PROTOCOL_GROUP_SETTINGS_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/protocol/call.h"

/* The longest member ID that is generated or belongs to a share group, with its NUL. */
#define MEMBER_ID_LEN 300
/* The duration of a lease in a queue with lease.ms=0. */
#define SHARE_LEASE_MS 30000
#define SHARE_RENEWS "share.renew.acknowledge.enable"
#define SHARE_DLQ_LEN (TOPIC_TEXT_LEN + sizeof(".dlq"))

struct share_setting {
	const char *kafka_name;
	const char *name;     /* in `config`; NULL if the value is fixed */
	const char *standard; /* Kafka's default, or the fixed value; NULL: share_default_dlq() */
	int32_t max;	      /* of a number; 0 for a text */
	const char *help;
	int32_t min;
	bool is_optional; /* `config` lists it only if it is set */
};

/* Returns NULL past the end. */
const struct share_setting *share_setting_at(unsigned idx);
/* The dead-letter topic of a share group that names none. Returns whether the group's name had to
 * be escaped. */
bool share_default_dlq(const char *group, char ret[SHARE_DLQ_LEN]);
/* Appends the lines for `config` that make a group a share group. */
void share_put_defaults(const char *group, struct buf *out);

#endif
