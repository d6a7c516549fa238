/* The queue that stores a share group. */
#ifndef TOPICFS_KAFKA_SHARE_GROUP_H
#define TOPICFS_KAFKA_SHARE_GROUP_H

#include "lib/protocol/group_file.h"
#include "lib/protocol/group_settings.h"
#include "programs/kafka/call.h"

/* A group in a request. */
struct group_ref {
	struct word id;
	char name[TOPIC_TEXT_LEN]; /* in the mount; empty if the ID is invalid */
};

void in_group(struct call *q, struct group_ref *ret);
/* Applies a change of lib/protocol/group_file.h. Returns 0 or a positive errno. */
int share_group_change(const struct call *q, const char *group, const struct buf *change);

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
/* Creates the group if it is missing, without making it a queue. */
int share_group_mkdir(const struct call *q, const struct group_ref *g, struct refusal *r);
/* Makes a missing or unused group a queue with Kafka's defaults. */
int share_group_create(const struct call *q, const struct group_ref *g, struct refusal *r);

/* Writes an error code and its message, which is null if there is none. */
void out_share_error(struct call *q, int error, const struct refusal *r);

#endif
