/*
 * The two items into which share_fetch.c splits a request. One acknowledges records, and the other
 * leases records. docs/internals/wire-format.md has their formats.
 *
 * The leases of a session belong to its *holder*, so they outlast any connection and any broker
 * process. An item may run twice, or its result may get lost. Each item therefore has the highest
 * token of the leases that the client has been sent. The holder's later leases have never arrived,
 * so the coordinator returns them to the queue without counting a delivery.
 */
#ifndef TOPICFS_DAEMON_KAFKA_SHARE_ITEMS_H
#define TOPICFS_DAEMON_KAFKA_SHARE_ITEMS_H

#include "daemon/kafka/share/share_group.h"

/* The topics of a session, each of which takes a worker of the queue. */
#define SHARE_TOPICS_MAX 1024U
#define HOLDER_NAME_LEN 24U

/* The start of both items. */
struct share_item {
	struct word group;
	uint64_t holder, seen_token;
};

/* What follows the acknowledgments of an item. */
enum share_end {
	SHARE_CONTINUES,
	SHARE_RELEASES, /* the session ends, and its leases count as failed deliveries */
	SHARE_RETURNS,	/* the session ends, and they do not */
};

/* Precedes a batch with consecutive offsets in the result of a lease. */
struct share_frame {
	uint32_t partition, deliveries, cnt, len;
	int64_t off;
};

void out_share_item(struct call *q, const struct share_item *item);
void share_frame_put(const struct share_frame *f, struct buf *out);
/* Reads a frame, and returns its batch or NULL. */
const uint8_t *share_frame_get(struct cursor *c, struct share_frame *ret);
void share_holder_name(uint64_t holder, char ret[HOLDER_NAME_LEN]);

/* Serves an item. j->flag is set if it acknowledges. */
group_step share_serve_item;

/* share_lease.c */
/* Serves the rest of an item that leases. `error` is the result of opening the group. */
void share_lease(struct group_job *j, const struct share_item *item, int error);
/* Ends the holder's wait for records and returns its unsent leases, as a new lease does. */
void share_lease_end(struct group_job *j, const struct share_item *item);
/* The item of this job has ended. */
void share_lease_leave(struct group_job *j);

#endif
