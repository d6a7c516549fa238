/*
 * How a module reports its current problems for the file `health`.
 *
 * The broker scans its modules every few seconds, and when `health` or `metrics` is read. In a
 * scan, each module calls health_report() for every problem that it has now. A problem that is not
 * reported again has cleared. scan() in daemon/broker/broker_health.c lists the modules.
 *
 * A scan runs on the event loop. It must not wait, open a log or change state, and it may take at
 * most one cheap pass over the module's objects. Report only what this broker owns, such as the
 * groups that it coordinates.
 */
#ifndef TOPICFS_DAEMON_HEALTH_H
#define TOPICFS_DAEMON_HEALTH_H

#include "daemon/core/health_conditions.h"
#include "lib/base/acl.h"
#include "lib/base/assert.h"

#define X(id, name, level, advice) HEALTH_##id,
enum health_condition { HEALTH_CONDITIONS(X) HEALTH_CONDITION_CNT };
#undef X

/* A failure that leaves no state behind is reported for this long. */
#define HEALTH_RECENT_MS 300000

struct health;

/* The object of a problem. The strings are borrowed for the call, and need no escaping. */
struct health_object {
	const char *path;	     /* NULL: the directory of `on`, or else brokers/NODE */
	const struct acl_object *on; /* a reader must be allowed to describe it; NULL: public */
	/* Another object that the cause names, or NULL. Only its readers get the cause. */
	const struct acl_object *named;
};

/* This broker. */
#define HEALTH_SELF ((struct health_object){ 0 })
/* A topic, group or transactional ID, as in HEALTH_OF(ACL_GROUP, &g->be). */
#define HEALTH_OF(type, x) ((struct health_object){ .on = ACL_OBJECT(type, x) })
/* Any other object that every user may see. */
#define HEALTH_AT(text) ((struct health_object){ .path = (text) })

/*
 * Reports a problem. The format gives the cause, without a final period, and the table adds what to
 * do. Only the first report of a condition and a path in a scan takes effect.
 *
 * since_ms is the wall-clock time at which the problem began, or 0 for the first scan that finds
 * it. The first value stays until the problem clears.
 */
void health_report(struct health *h, enum health_condition condition, struct health_object object,
		   int64_t since_ms, const char *fmt, ...) PRINTF_LIKE(5, 6);
/* Reports that retention keeps a partition's records from before `end` because of this timestamp,
 * unless that ends soon. */
void health_report_future(struct health *h, struct health_object topic, uint32_t partition,
			  int64_t end, int64_t ts_ms);

/* Whether periodic work is late by ten minutes, or by 120 intervals if that is less.
 * Two seconds are always tolerated. */
static inline bool health_is_overdue(int64_t age_ms, int64_t interval_ms)
{
	return age_ms > 2000 &&
	       age_ms - interval_ms > (interval_ms < 5000 ? 120 * interval_ms : 600000);
}

/* Formats a duration for a cause, as in "45s", "12m", "3h" or "2d". Use health_age(ms).text as an
 * argument. */
struct health_word {
	char text[32];
};
struct health_word health_age(int64_t ms);
/* The same for a count, as in "10,553", and for a size, as in "1.5 GiB". */
struct health_word health_count(uint64_t cnt);
struct health_word health_size(uint64_t bytes);

#endif
