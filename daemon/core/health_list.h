/*
 * A bounded list of problems: the result of a scan, or the merged results of several brokers.
 */
#ifndef TOPICFS_DAEMON_HEALTH_LIST_H
#define TOPICFS_DAEMON_HEALTH_LIST_H

#include "daemon/core/health.h"
#include "lib/base/buf.h"

/* A list has this many problems per condition, and as many again that are the first of their
 * owner. It only counts the rest. */
#define HEALTH_LISTED_MAX 200U
/* A reader gets this many lines per condition, and one more that counts the rest. */
#define HEALTH_PRINTED_MAX 20U
/* Longer paths and causes are truncated. */
#define HEALTH_TEXT_MAX 600U

struct health_problem;

/* A set of uids, by their low bits. */
struct health_owners {
	uint8_t bits[128];
};

struct health_set {
	struct health_problem *first; /* owned; the oldest first */
	uint32_t cnt, unlisted_cnt;
	int64_t unlisted_since_ms;
	struct health_owners owners; /* of the listed problems */
};

/* Zero-initialize it. */
struct health {
	struct health_set sets[HEALTH_CONDITION_CNT];
	/* Only for health_report(). */
	const struct health *previous; /* the last scan; may be NULL */
	uint32_t node;		       /* 0: this is a client-only mount or a bucket mount */
	int64_t now_ms;
};

/* If `on` is NULL, it returns whether the reader may describe every object. */
typedef bool health_filter(void *ctx, const struct acl_object *on);

/* Empties the list. */
void health_fini(struct health *h);
/* Adds the problems of `from`. One that is in both lists keeps its cause, and gets the earlier
 * time. With keeps_own_view, `into` alone decides the conditions that every node can see. */
void health_merge(struct health *into, const struct health *from, bool keeps_own_view);
void health_encode(const struct health *h, health_filter *may_describe, void *ctx, struct buf *out);
/* Fills an empty list. Call health_fini() also after -EBADMSG. */
MUST_CHECK int health_decode(const void *data, size_t len, struct health *h);
/* Appends the lines of `health`, without the objects for which may_describe() returns false. */
void health_print(const struct health *h, health_filter *may_describe, void *ctx, struct buf *out);
/* Appends one line that counts the problems that health_print() omits, if there are any. */
void health_print_hidden(const struct health *h, health_filter *may_describe, void *ctx,
			 struct buf *out);
/* Appends the metric, which has one series per condition. */
void health_put_metric(const struct health *h, struct buf *out);

#endif
