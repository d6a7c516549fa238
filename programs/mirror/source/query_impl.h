/*
 * A query has one *item* for each of its rows, or a single one if it is about the whole cluster. It
 * runs in rounds. A round first locates the broker of each unfinished item, and then asks those
 * brokers. Items with transient errors wait for the next round.
 */
#ifndef TOPICFS_MIRROR_SOURCE_QUERY_IMPL_H
#define TOPICFS_MIRROR_SOURCE_QUERY_IMPL_H

#include "programs/mirror/source/source_impl.h"

enum item_state { ITEM_LOST, ITEM_LOCATED, ITEM_DONE };

struct item {
	struct mirror_row row;
	struct word name;	 /* the topic or group */
	int64_t variant;	 /* items share a request only if this is equal */
	const struct item *twin; /* an equal item, whose result this one repeats; or NULL */
	enum item_state state;
	struct source_node *node; /* NULL: any */
	int32_t leader_epoch;
	int error;
	char *why;	 /* owned; explains the error */
	size_t pos, len; /* of its rows in the query's results */
};

/* Adjacent items, sorted by name and partition, for one broker. */
struct errand {
	struct list link;
	struct query *query; /* NULL once that has ended */
	struct source_node *node;
	enum request_kind kind;
	struct item **items; /* borrowed from query->order */
	size_t cnt;
};

struct query {
	struct list link;
	uint32_t serial;
	enum mirror_query kind;
	struct buf rows, results;
	struct item *items;  /* owned */
	struct item **order; /* owned; the items of the current phase */
	size_t cnt;
	bool is_locating, has_asked;
	struct list unsent, sent; /* errands */
	unsigned round_cnt;
	int64_t deadline_ms, retry_ms;
	uint64_t start_serial, phase_serial; /* s->fail_serial at those times */
	bool is_too_large;
};

/* The variant of a share group. */
#define VARIANT_SHARE 1

/* ---- source_query.c ---- */
/* Ends the item, unless the error is transient. */
void source_item_fail(struct source *s, struct item *it, int error, const char *why);

/* ---- source_ask.c ---- */
/* Writes a request for the errand's first items, and returns their number. */
size_t source_ask_put(struct source *s, const struct errand *e, struct call *q);
void source_ask_get(struct source *s, const struct errand *e, struct call *q);

#endif
