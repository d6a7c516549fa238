/*
 * A queue of messages that helper threads compress or decompress. The messages leave it in their
 * original order. A *job* is a run of consecutive messages for one thread, which owns their `out`
 * and `err` and reads their `in` until the job is done.
 */
#ifndef TOPICFS_DAEMON_CODEC_QUEUE_H
#define TOPICFS_DAEMON_CODEC_QUEUE_H

#include "lib/disk/disk.h"
#include "lib/record/codec.h"

#define CODEC_QUEUE_OWNER 5U /* disk_req.owner */
/* The jobs in progress. This bounds the memory for codecs and for decompressed messages. */
#define CODEC_JOBS 4U

typedef int codec_fn(struct codecs *codecs, const void *data, size_t len, struct buf *out);

struct codec_item {
	struct list link;
	codec_fn *convert; /* NULL: the message only keeps its place in the order */
	size_t plain_len;
	struct buf in, out;
	int err;
	/* For the user of the queue. */
	uint32_t node;
	struct buf recipients;
};

struct codec_job {
	struct disk_req req;
	struct list items;
	struct codecs *codecs; /* owned; NULL before its first use */
	bool is_done;
};

struct codec_queue {
	struct list waiting; /* items without a job */
	struct codec_job jobs[CODEC_JOBS];
	unsigned first, job_cnt;
	struct codec_item *last; /* the newest item; NULL if the queue is empty */
	size_t len;		 /* of the items' input */
};

void codec_queue_init(struct codec_queue *q);
/* The helper threads must have stopped. */
void codec_queue_fini(struct codec_queue *q);
/* Appends a copy of the data. Returns NULL if the queue is full or there is no memory. */
struct codec_item *codec_queue_put(struct codec_queue *q, codec_fn *convert, struct word data,
				   size_t plain_len);
/* Starts jobs, and returns the oldest item if it is finished. The caller frees it. */
struct codec_item *codec_queue_next(struct codec_queue *q, struct disk *d);
void codec_item_free(struct codec_item *it);
/* Handles a finished disk request whose owner is CODEC_QUEUE_OWNER. */
void codec_queue_on_disk(struct disk_req *req);

#endif
