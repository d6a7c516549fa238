/* The state of part_remote_read.c, which the reads by key share. */
#ifndef TOPICFS_REPLICATION_PART_REMOTE_IMPL_H
#define TOPICFS_REPLICATION_PART_REMOTE_IMPL_H

#include "replication/keys/part_key_log.h"
#include "replication/remote/part_remote_batch.h"
#include "replication/replica/part_replica.h"

struct question {
	struct list link; /* remote->requests */
	struct query query;
	uint64_t round; /* the round in which it was first sent; 0: not sent yet */
	int64_t since_ms, due_ms;
	int64_t used_ms; /* when the response was last used */
	unsigned tries;
	bool is_done;
	bool is_slow; /* no response within PARTS_STATUS_MS */
	bool is_cold; /* the replica is waiting for the bucket */
	bool is_busy; /* it has said so since the last attempt */
	struct query_answer answer;
	struct buf data;
	int64_t from, to; /* the range of positions or offsets in data */
	struct list waiters;
	int64_t took_ms; /* until the response came */
	uint64_t done_round;
	/* For a page of a listing: the last round that used it, and the last item that was passed.
	 */
	uint64_t used_round;
	size_t item_pos;
	bool is_continued; /* the next page has been asked for */
	uint8_t key[];
};

struct part_remote {
	struct be_partition *part;
	struct list link; /* all->remotes, while the partition is active */
	struct list requests;
	bool is_away; /* no replica is available */
	bool can_ask; /* part_source_can_ask(), as of the last check */
	bool has_view;
	bool is_confirmed;   /* the view came from another broker, in this leader epoch */
	bool lacks_write;    /* part_remote_lacks_write() */
	uint64_t view_round; /* the round in which the view was requested */
	struct part_view view;
	struct part_size size;
	int64_t fail_fast_ms; /* after a timeout, new requests fail until then */
	char fault[256];
	struct query watch; /* the watch in flight; id 0: none */
	int64_t watch_ms;   /* when to send the next watch */
	int64_t viewed_ms;  /* when the view was last used */
	unsigned watch_tries;
	struct remote_batch decoded;
	struct key_record key_record; /* the most recently decoded one */
	unsigned request_cnt;
};

/* Returns -EAGAIN while the request is pending. Otherwise sets *ret and returns its result. */
MUST_CHECK int part_remote_ask(struct read_ctx *rc, struct part_remote *remote,
			       const struct query *l, struct question **ret);
/* Frees a request and its response. */
void part_remote_forget(struct part_remote *remote, struct question *q);
/* part_key_list() on another broker. */
MUST_CHECK int part_remote_list(struct read_ctx *rc, struct be_partition *p,
				const struct key_listing *l, struct key_item *ret);

#endif
