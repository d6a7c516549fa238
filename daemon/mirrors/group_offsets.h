/*
 * Carries a group's offsets from the steward to the group's coordinator. A request is idempotent,
 * and the steward repeats it until the coordinator has synced the offsets.
 *
 * Its data is a list of rows (shared/mirror/mirror_message.h). The first has the group ID as
 * its key, in num[0] 1 for a queue, in num[1] the link, and for a new group in num[2] its owner and
 * (above bit 32) its group, and in num[3] its mode. Each other has a local topic ID, a partition,
 * the offset in num[0], in num[1] 1 if that is past the source's end, and the metadata as its text.
 */
#ifndef TOPICFS_DAEMON_MIRROR_GROUP_OFFSETS_H
#define TOPICFS_DAEMON_MIRROR_GROUP_OFFSETS_H

#include "daemon/mirrors/run.h"

/* It starts zeroed, and must not be moved. */
struct group_request {
	char name[TOPIC_NAME_MAX + 1];
	struct buf rows;
	/* -EAGAIN: it should be sent; -EINPROGRESS: it waits for the response; -EBUSY: the group
	 * has local members. */
	int err;
	char message[SENTENCE_MAX];
	int64_t sent_ms;

	/* Private. */
	struct list entry; /* in mirrors.group_requests, while id is set */
	uint64_t id;
};

/* Starts a new request. Append the offsets to its rows. */
void group_request_init(struct group_request *q, const struct run *r, struct word group_id,
			bool is_queue);
void group_request_fini(struct group_request *q);
void group_request_send(struct link *l, struct group_request *q);

#endif
