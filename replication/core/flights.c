#include "replication/core/flights.h"

#include <errno.h>

/* Below this round trip, new records wait for the next acknowledgment and then share a response.
 * That saves more time on both brokers than the wait costs. */
#define NEAR_US 1000
/* The window is what 2 GB/s carry in one round trip, and at least two full responses. */
#define BYTES_PER_US 2000
#define BYTES_MIN (768U * KIB)
/* A longer round trip replaces the shortest one after this time. */
#define MEASURED_US 1000000
/* A follower also fetches to report a sync, so only a late repetition indicates a loss. */
#define LOST_US 500000

static size_t count(const struct flights *s)
{
	return s->v.len / sizeof(struct flight);
}

static const struct flight *at(const struct flights *s, size_t idx)
{
	return (const struct flight *)s->v.data + idx;
}

void flights_clear(struct flights *s)
{
	buf_fini(&s->v);
	s->len = 0;
	s->is_confirmed = false;
}

const struct flight *flights_last(const struct flights *s)
{
	return count(s) ? at(s, count(s) - 1) : NULL;
}

bool flights_have_room(const struct flights *s)
{
	size_t window = MAX((size_t)s->round_trip_us * BYTES_PER_US, (size_t)BYTES_MIN);

	if (count(s) && flights_last(s)->drop == DROP_CERTAIN)
		return false;
	if (!count(s) || flights_last(s)->is_patient)
		return true;
	/* Forgotten responses may still arrive. Each of their fetches would cause a whole window of
	 * duplicates, if the leader did not start with a single response. */
	if (!s->is_confirmed || count(s) == FLIGHTS_MAX ||
	    s->len >= MIN(window, (size_t)FLIGHTS_BYTES_MAX))
		return false;
	return s->round_trip_us >= NEAR_US || flights_last(s)->end < s->progress_end;
}

bool flights_may_be_patient(const struct flights *s)
{
	return !count(s) && s->is_confirmed;
}

int flights_put(struct flights *s, int64_t from, const struct flight *f, int64_t log_end)
{
	PRE(flights_have_room(s) && from < f->end && f->end <= log_end);
	ERGO(count(s), flights_last(s)->end == from);
	ERGO(f->is_patient, flights_may_be_patient(s));
	if (!count(s)) {
		s->from = from;
		s->progress_us = f->sent_us;
		s->progress_end = log_end;
	}
	buf_put(&s->v, f, sizeof(*f));
	if (buf_err(&s->v)) {
		flights_clear(s);
		return -ENOMEM;
	}
	s->len += f->len;
	return 0;
}

static void acknowledge(struct flights *s, size_t cnt, int64_t now_us)
{
	int64_t round_trip_us = now_us - at(s, cnt - 1)->sent_us;

	/* The time of a patient response includes a sync. */
	if (!at(s, cnt - 1)->is_patient && (!s->is_confirmed || round_trip_us <= s->round_trip_us ||
					    now_us - s->measured_us >= MEASURED_US)) {
		s->round_trip_us = round_trip_us;
		s->measured_us = now_us;
	}
	s->delay_us = now_us - at(s, 0)->sent_us;
	s->is_confirmed = true;
	s->progress_us = now_us;
	s->from = at(s, cnt - 1)->end;
	for (size_t i = 0; i < cnt; i++)
		s->len -= at(s, i)->len;
	buf_consume(&s->v, cnt * sizeof(struct flight));
	ERGO(!count(s), !s->len);
	if (!count(s))
		buf_fini(&s->v);
}

bool flights_on_fetch(struct flights *s, const struct replica_fetch *f, int64_t log_end,
		      int64_t now_us)
{
	for (size_t i = 0; i < count(s) && at(s, i)->end <= f->end; i++) {
		if (at(s, i)->end != f->end || at(s, i)->last_epoch != f->last_epoch)
			continue;
		acknowledge(s, i + 1, now_us);
		s->progress_end = log_end;
		return true;
	}
	if (count(s) && (f->end != s->from || f->is_full || at(s, 0)->drop != DROP_NEVER ||
			 now_us - s->progress_us >= LOST_US))
		flights_clear(s);
	return false;
}
