#include "fusefs/read/range_seek.h"

#include <errno.h>
#include <stdlib.h>

/* The cost of one lookup in a partition, in the unit of part_work(). */
#define LOOKUP_WORK 64

/* A record boundary in one partition. */
struct point {
	int64_t off;
	uint64_t pos; /* in the partition file */
};

/* LOW and HIGH enclose the target. PROBE is the cut that is being looked up. */
enum cut { LOW, PROBE, HIGH, CUT_CNT };

struct range_seek {
	uint64_t target;
	int64_t time_ms[CUT_CNT];
	uint64_t low_pos;      /* in the range */
	uint64_t step_ms;      /* the distance of the next probe from the high cut, at most */
	uint32_t measured_cnt; /* partitions whose ends are known */
	uint32_t probed_cnt;   /* partitions whose point in the probe is known */
	struct point points[][CUT_CNT];
};

bool range_seek_is_possible(const struct range_walk *w, const int64_t *first)
{
	for (uint32_t i = 0; i < w->cnt; i++) {
		struct be_partition *part = range_part(w->h, i);
		const struct part_view *v = part_view(part);

		/* No time span includes the largest timestamp. */
		if (first[i] < MIN(v->start, w->stop[i]) || part_rewrite_cnt(part) > 0 ||
		    v->max_ts_ms == INT64_MAX)
			return false;
	}
	return !topic_may_have_gaps(w->h->topic);
}

/* Starts with the cuts before the first record and after the last one. */
static int measure(struct read_ctx *rc, struct range_seek *s, struct range_walk *w,
		   const int64_t *first)
{
	for (; s->measured_cnt < w->cnt; s->measured_cnt++) {
		struct be_partition *part = range_part(w->h, s->measured_cnt);
		struct point *p = s->points[s->measured_cnt];
		int err;

		p[LOW].off = p[PROBE].off = first[s->measured_cnt];
		p[HIGH].off = w->stop[s->measured_cnt];
		if (p[LOW].off == p[HIGH].off)
			continue;
		if (w->work_left <= 0)
			return -EINPROGRESS;
		w->work_left -= LOOKUP_WORK;
		err = range_pos_of(rc, part, p[LOW].off, &p[LOW].pos)
			      ?: range_pos_of(rc, part, p[HIGH].off, &p[HIGH].pos);
		if (err)
			return err;
		/* The first probe is just after the newest record. */
		s->step_ms = MIN(s->step_ms,
				 (uint64_t)INT64_MAX - 1 - (uint64_t)part_view(part)->max_ts_ms);
	}
	return 0;
}

/* Finds one partition's point in the cut at time_ms. p[PROBE].off keeps the progress. */
static int probe_partition(struct read_ctx *rc, struct range_walk *w, struct be_partition *part,
			   struct point *p, int64_t time_ms)
{
	const struct time_span newer = { time_ms, INT64_MAX };
	const uint64_t work = part_work(part);
	int err;

	if (p[LOW].off == p[HIGH].off) {
		p[PROBE] = p[HIGH];
		return 0;
	}
	if (w->work_left <= 0)
		return -EINPROGRESS;
	err = part_find_time(rc, part, &newer, true, p[PROBE].off, p[HIGH].off,
			     work + (uint64_t)w->work_left, &p[PROBE].off);
	w->work_left -= LOOKUP_WORK + (int64_t)(MAX(part_work(part), work) - work);
	if (err)
		return err;
	if (p[PROBE].off != p[LOW].off && p[PROBE].off != p[HIGH].off)
		return part_pos_of(rc, part, p[PROBE].off, &p[PROBE].pos);
	p[PROBE] = p[p[PROBE].off == p[LOW].off ? LOW : HIGH];
	return 0;
}

/* The difference of two times need not fit into a signed number. */
static uint64_t span_ms(const struct range_seek *s)
{
	return (uint64_t)s->time_ms[HIGH] - (uint64_t)s->time_ms[LOW];
}

/* Looks up a cut between the low and the high one, and replaces one of them by it. */
static int narrow(struct read_ctx *rc, struct range_seek *s, struct range_walk *w)
{
	const uint64_t step_ms = MAX(MIN(s->step_ms, span_ms(s) / 2), (uint64_t)1);
	uint64_t pos = s->low_pos;
	enum cut side;

	s->time_ms[PROBE] = (int64_t)((uint64_t)s->time_ms[HIGH] - step_ms);
	for (; s->probed_cnt < w->cnt; s->probed_cnt++) {
		const int err = probe_partition(rc, w, range_part(w->h, s->probed_cnt),
						s->points[s->probed_cnt], s->time_ms[PROBE]);

		if (err)
			return err;
	}
	for (uint32_t i = 0; i < w->cnt; i++)
		pos += s->points[i][PROBE].pos - s->points[i][LOW].pos;
	side = pos <= s->target ? LOW : HIGH;
	for (uint32_t i = 0; i < w->cnt; i++) {
		s->points[i][side] = s->points[i][PROBE];
		s->points[i][PROBE] = s->points[i][LOW];
	}
	if (side == LOW)
		s->low_pos = pos;
	if (side == HIGH && s->time_ms[HIGH] == INT64_MAX)
		s->step_ms = 1;
	else
		s->step_ms = step_ms < UINT64_MAX / 4 ? 4 * step_ms : UINT64_MAX;
	s->time_ms[side] = s->time_ms[PROBE];
	s->probed_cnt = 0;
	return 0;
}

/* All records between the cuts have the same rank. Moves the low cut to the target's record. */
static int split_tie(struct read_ctx *rc, struct range_seek *s, struct range_walk *w)
{
	for (uint32_t i = 0; i < w->cnt; i++) {
		struct be_partition *part = range_part(w->h, i);
		const uint64_t left = s->target - s->low_pos;
		struct point *p = s->points[i], to = p[HIGH];
		const bool has_target = left < to.pos - p[LOW].pos;

		if (has_target) {
			const int err = part_offset_at(rc, part, p[LOW].pos + left, &to.off)
						?: part_pos_of(rc, part, to.off, &to.pos);

			if (err)
				return err;
			if (to.pos < p[LOW].pos || to.pos > p[LOW].pos + left)
				return RANGE_CHANGED;
		}
		s->low_pos += to.pos - p[LOW].pos;
		p[LOW] = to;
		if (has_target)
			break;
	}
	return 0;
}

static int search(struct read_ctx *rc, struct range_seek *s, struct range_walk *w,
		  const int64_t *first)
{
	int err = measure(rc, s, w, first);

	while (!err && s->target - s->low_pos > range_seek_slack(w->cnt)) {
		if (span_ms(s) <= 1)
			return split_tie(rc, s, w);
		err = narrow(rc, s, w);
	}
	return err;
}

int range_seek(struct read_ctx *rc, struct range_seek **state, struct range_walk *w,
	       const int64_t *first, uint64_t target)
{
	struct range_seek *s = *state;
	int err;

	if (!s || s->target != target) {
		free(s);
		*state = s = calloc(1, sizeof(*s) + w->cnt * sizeof(*s->points));
		if (!s)
			return -ENOMEM;
		s->target = target;
		s->time_ms[LOW] = INT64_MIN;
		s->time_ms[HIGH] = INT64_MAX;
		s->step_ms = UINT64_MAX;
	}
	err = search(rc, s, w, first);
	/* The low cut is valid at every step. After corruption, the walk returns the records from
	 * there on, and fails only if it gets to the corrupt ones. */
	if (err && err != -EIO)
		return err;
	POST(s->low_pos <= target);
	*w->at = (struct range_mark){ .pos = s->low_pos, .max_ts_ms = INT64_MAX };
	for (uint32_t i = 0; i < w->cnt; i++)
		w->at->next[i] = i < s->measured_cnt ? s->points[i][LOW].off : first[i];
	return 0;
}
