/*
 * Lets the event streams that wait at the end of a topic share one read.
 *
 * A broadcast has a thread that reads new records, converts them once, and offers them to each of
 * its subscribers. A stream starts with files of its own, so the broker has checked its permission.
 * It joins when its position is not behind that of the broadcast, and skips the records that it
 * already has. The broadcast drops a subscriber that has no room for more. That stream then reads
 * for itself from its position (tail.h), and joins again when it has caught up.
 *
 * Only streams of the same user share a read, so the broker applies later changes of the ACLs to
 * all of them. A user with a quota on reads gets no broadcast, because every delivery must count.
 *
 * Sharing only saves work, so a broadcast may drop all subscribers at any time. It does so if it
 * falls behind or meets a large record: one thread would then be slower than many, and each
 * subscriber would need a copy of that record.
 */
#ifndef TOPICFS_HTTP_BROADCAST_H
#define TOPICFS_HTTP_BROADCAST_H

#include "lib/base/list.h"
#include "programs/http/consume/tail.h"

struct broadcast_record {
	struct place place;
	size_t begin, len; /* of its message in the delivery's text */
};

struct delivery {
	struct buf records; /* struct broadcast_record */
	struct buf text;
	struct refusal error; /* if it has a status, the topic cannot be read after these records */
};

enum delivery_result {
	DELIVERY_SENT,
	DELIVERY_QUEUED, /* the subscriber's thread must be woken to send it */
	DELIVERY_REFUSED /* the subscriber takes no more, and may have taken only a part */
};

struct subscriber {
	/* The broadcast's thread calls this with `lock` held. */
	enum delivery_result (*deliver)(struct subscriber *s, const struct delivery *d);
	pthread_mutex_t lock; /* guards is_joined and all that deliver() uses */
	bool is_joined;
	int wake_fd; /* an eventfd, signaled after DELIVERY_QUEUED and when it is dropped */

	/* Private. */
	struct broadcast *broadcast;
	struct list link;
};

struct broadcasts {
	pthread_mutex_t lock;
	struct list all;
};

void broadcasts_init(struct broadcasts *all);

void subscriber_init(struct subscriber *s,
		     enum delivery_result (*deliver)(struct subscriber *s,
						     const struct delivery *d));
/* Tries to join the broadcast of a source, as the thread's user. The source must be the same in
 * each call. The subscriber has all records before `position`, in which a missing offset is 0.
 * deliver() can be called before this returns true. */
bool subscriber_join(struct subscriber *s, struct broadcasts *all, const struct tail_source *source,
		     const struct offsets *position);
void subscriber_fini(struct subscriber *s);

#endif
