/* The queue that stores a share group, and Kafka's names for its settings. */
#ifndef TOPICFS_KAFKA_SHARE_GROUP_H
#define TOPICFS_KAFKA_SHARE_GROUP_H

#include "gateway/kafka/groups/stored.h"

/* The duration of a lease in a queue with lease.ms=0. */
#define SHARE_LEASE_MS 30000

struct share_setting {
	const char *kafka_name;
	const char *name;     /* in `config`; NULL if the value is fixed */
	const char *standard; /* Kafka's default, or the fixed value */
	int32_t max;	      /* of a number, whose minimum is 1; 0 for a text */
	const char *help;
};

/* Returns NULL past the end. */
const struct share_setting *share_setting_at(unsigned idx);
/* The value in a queue's `config`, from which the result may borrow. */
struct word share_setting_get(const struct share_setting *s, const struct buf *config);
int32_t share_lease_ms(const struct buf *config);

/* The functions below return a Kafka error code, with the reason in *r. The code is
 * GROUP_ID_NOT_FOUND if the group is missing or is not a queue. */

/* Appends the queue's `config`, unless ret_config is NULL. */
int share_group_read(const struct call *q, const char *group, struct buf *ret_config,
		     struct refusal *r);
/* Succeeds if the group is a queue or can become one. */
int share_group_check(const struct call *q, const char *group, struct refusal *r);
/* Makes a missing or unused group a queue with Kafka's defaults. */
int share_group_create(const struct call *q, const struct group_ref *g, struct refusal *r);

/* Writes an error code and its message, which is null if there is none. */
void out_share_error(struct call *q, int error, const struct refusal *r);

#endif
