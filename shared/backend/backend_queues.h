/*
 * Work queues, as the mount uses them. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_QUEUES_H
#define TOPICFS_FUSEFS_BACKEND_QUEUES_H

#include "lib/base/identity.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/view.h"

/* A queue's stream, or an open `receive` that has a request. Owned by the broker. */
struct be_worker;

/* A record that is about to be leased. Everything is borrowed. */
struct be_delivery {
	struct be_partition *part;
	const struct record *rec;
	int32_t leader_epoch;
	uint32_t deliveries;
	uint64_t token;
};

struct be_take {
	/* Renders the record, and returns the stream position at which it ends. It must not read
	 * any partition. After an error, the record is not leased and the take ends. */
	int (*render)(struct be_take *t, const struct be_delivery *d, uint64_t *ret_end);
};

/* The options of `receive` that the mount applies. */
struct be_receive {
	enum view_format format;
	size_t bytes; /* 0: no limit */
};

enum be_wait {
	BE_WAIT_NONE,
	BE_WAIT_RECORD,	 /* a read waits for its turn */
	BE_WAIT_SETTLED, /* a non-blocking read waits until the records are loaded */
};

/* Creates the worker of a stream. It borrows the member until be_queue_close(). `owner` is passed
 * to fs_on_member() and fs_on_coordinator_lost(). */
int be_queue_open(struct be_member *m, const struct be_caller *c, void *owner,
		  struct be_worker **ret, struct be_why *why);
/* Handles a write to `receive`, and creates *w if it is NULL. Can return -EAGAIN. */
int be_queue_request(struct read_ctx *rc, struct host *host, struct be_group *g, const char *text,
		     size_t len, const struct be_caller *c, void *owner, struct be_worker **w,
		     struct be_receive *ret, struct be_why *why);
void be_queue_close(struct be_worker *w, enum be_close how);

/* Limits a stream to the records before ends[PARTITION], unless `ends` is NULL. It borrows the
 * array, in which a negative value is no limit. A read leases up to record_cnt records, or with 0
 * the group's max.poll.records. */
void be_queue_limit(struct be_worker *w, const int64_t *ends, uint32_t end_cnt,
		    uint32_t record_cnt);
/* Process `tgid` starts to read a stream at this position. */
void be_queue_on_read(struct host *host, struct be_worker *w, int32_t tgid, uint64_t pos);
/* Returns the stream's records that end after this position to the queue. */
void be_queue_rewind(struct be_worker *w, uint64_t pos);
/* Leases at least one record. Returns -ENOMSG if none is available, -EINPROGRESS if that is not
 * known yet, the error of render(), or an errno with why. */
int be_queue_take(struct be_worker *w, struct be_take *t, struct be_why *why);
/* Call after be_queue_take() until it returns 0, and then deliver the records. fs_on_member()
 * follows -EINPROGRESS. */
int be_queue_confirm(struct be_worker *w, struct be_why *why);
/* fs_on_member() follows when be_queue_take() is worth repeating. */
void be_queue_wait(struct be_worker *w, enum be_wait how);
/* Whether be_queue_take() has a record or an error. fs_on_member() follows after a change. */
bool be_queue_poll(struct be_worker *w);
/* Whether be_queue_take() returns -ENOMSG for now, even if the queue has records. */
bool be_queue_is_restoring(const struct be_worker *w);
const char *be_queue_topic(const struct be_worker *w);

/* Appends a stream's claims, with which be_queue_reclaim() restores its leases in another worker.
 */
void be_queue_save(const struct be_worker *w, struct buf *out);
int be_queue_reclaim(struct be_worker *w, const void *data, size_t len);
/* The same for a roaming file, whose claims are not trusted and may be empty. They only select from
 * the leases that the queue holds for the file. The client has never received the other ones. */
void be_queue_take_back(struct be_worker *w, const void *data, size_t len);
/* This process has resumed the files of the previous one. */
void be_queue_on_resumed(struct host *host);
/* That mount has reopened all its streams of the shard. */
void be_queue_on_reclaimed(struct host *host, uint32_t node, uint32_t shard);

/* The next two serve the option `peek`, also for a group that is not a queue. Call the first before
 * each read. It fails with -EACCES, or with -EHOSTUNREACH if the coordinator has moved. */
int be_queue_check_peek(struct host *host, struct be_group *g, const struct identity *who,
			const struct be_topic *t, struct be_why *why);
/* Opens the log, and raises *from to the next unfinished offset. The offsets up to *ret_to are
 * unfinished too, and there are none at the end of the log. Returns 0, -EAGAIN, -EBUSY while the
 * replica catches up, or an errno with why. */
int be_queue_find_backlog(struct read_ctx *rc, struct host *host, struct be_group *g,
			  struct be_partition *p, int64_t *from, int64_t *ret_to,
			  struct be_why *why);

#endif
