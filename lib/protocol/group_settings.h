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
	const char *standard; /* Kafka's default, or the fixed value; NULL: GROUP.dlq */
	int32_t max;	      /* of a number; 0 for a text */
	const char *help;
	int32_t min;
	bool is_optional; /* `config` lists it only if it is set */
};

/* Returns NULL past the end. */
const struct share_setting *share_setting_at(unsigned idx);
/* The default of the setting in this group. The result may borrow `room`. */
const char *share_setting_default(const struct share_setting *s, const char *group,
				  char room[SHARE_DLQ_LEN]);
/* The value that a group's `config` has for the setting, or an empty word if the default applies.
 */
struct word share_setting_get(const struct share_setting *s, const struct buf *config);
/* The duration of a lease, from a group's `config`. */
int32_t share_lease_ms(const struct buf *config);
/* Appends the lines for `config` that make a group a share group. */
void share_put_defaults(const char *group, struct buf *out);

#endif
