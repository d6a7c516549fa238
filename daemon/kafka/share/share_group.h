/*
 * Kafka's share groups (KIP-932). A share group is a queue, and its requests are group jobs. This
 * header has what their items share.
 *
 * The `serve` of an item runs again after each wait, but must not repeat a change. A change
 * therefore is a *call*, which the item remembers together with its result.
 */
#ifndef TOPICFS_DAEMON_KAFKA_SHARE_GROUP_H
#define TOPICFS_DAEMON_KAFKA_SHARE_GROUP_H

#include "daemon/kafka/groups/group_job.h"

/* Forgets the item's calls. */
void share_calls_free(struct group_job *j);
/* The user of the request, for the functions of the coordinator. It lives as long as the job. */
const struct be_caller *share_caller(struct group_job *j);

/* These two write to a file of j->group. They return -EINPROGRESS if `serve` must wait, and
 * otherwise the result of the write, with `why`. */
MUST_CHECK int share_write(struct group_job *j, enum be_group_file file, struct word lines,
			   struct be_why *why);
MUST_CHECK int share_configure(struct group_job *j, struct word lines, struct be_why *why);

/* Whether the user may see the settings of the group. Every request about a share group needs
 * that, but a group that does not exist has no secrets. */
bool share_may_see(const struct request *r, const struct be_group *g, struct be_why *why);
/* Appends the group's `config`, or nothing if g is NULL. */
void share_put_config(const struct host *host, const struct be_group *g, struct buf *out);

/* The rest return Kafka error codes, and may return ERROR_WAIT. */

/* Like group_job_open() without creating the group. It needs `op` on the group, with `want`. */
int share_open(struct group_job *j, struct word id, enum acl_op op, unsigned want,
	       struct be_why *why);
/* Succeeds if j->group is a queue or can become one, and fails with GROUP_ID_NOT_FOUND otherwise.
 */
int share_check_queue(struct group_job *j, struct be_why *why);
/* The same, and makes an unused group a queue with Kafka's defaults. */
int share_make_queue(struct group_job *j, struct be_why *why);
/* The same after share_open() has returned `error`. It also creates a missing group. */
int share_create(struct group_job *j, int error, struct be_why *why);
/* Sets the message for a group of another type. */
int share_refuse_type(const struct group_job *j, struct be_why *why);

/* Writes an error code and its message, which is null if there is none. */
void out_share_error(struct call *q, int error, const struct be_why *why);

#endif
