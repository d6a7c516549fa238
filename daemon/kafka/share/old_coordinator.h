/*
 * ONLY FOR AN UPGRADE FROM 0.4.0. Delete this module, and each use of group_job.is_away that leads
 * to it, when WIRE_OLDEST reaches SINCE_SHARE_ITEMS.
 *
 * A coordinator of 0.4.0 does not know the items of share groups. Until the upgrade is finalized,
 * the client's broker therefore serves such an item itself, and uses the group's files for the
 * steps that need the coordinator. It opens them as a client of its own socket, so the file layer
 * checks the user and forwards the operations.
 *
 * Each function is a call (share_group.h) on j->group. It returns -EINPROGRESS if `serve` must
 * wait, and otherwise 0 or an errno with `why`.
 */
#ifndef TOPICFS_DAEMON_KAFKA_OLD_COORDINATOR_H
#define TOPICFS_DAEMON_KAFKA_OLD_COORDINATOR_H

#include "daemon/kafka/share/share_group.h"

MUST_CHECK int old_write(struct group_job *j, const char *file, struct word lines,
			 struct be_why *why);
/* These two fail with -EBUSY if the group is in use, or has members. */
MUST_CHECK int old_check_unused(struct group_job *j, struct be_why *why);
MUST_CHECK int old_check_empty(struct group_job *j, struct be_why *why);
/* Like coordinator_get_lag(). The rows borrow from the call. */
MUST_CHECK int old_get_lag(struct group_job *j, struct buf *rows, struct be_why *why);
MUST_CHECK int old_delete_offsets(struct group_job *j, const struct be_topic *t,
				  struct be_why *why);
MUST_CHECK int old_set_label(struct group_job *j);
/* Leases records with a request for `receive`, and appends them as frames of share_items.h. Fails
 * with -ENOMSG if there are none. */
MUST_CHECK int old_receive(struct group_job *j, struct word request, struct buf *frames,
			   uint64_t *ret_token);

/* Accepts NULL. */
void old_stream_free(struct old_stream *s);

#endif
