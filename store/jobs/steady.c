#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* After a jump forward the clock counts for what expires when it has been steady for so long. */
#define STORE_STEADY_MS (3600 * 1000LL)
/* How often the time is saved in meta.properties. It must not lag by STORE_STEADY_MS. */
#define SAVE_EVERY_MS (STORE_STEADY_MS / 4)
#define RESUME_SPREAD_MS 60000

static int64_t changed_ms(struct store *s, const char *path)
{
	struct disk_stat st = { 0 };

	return disk_stat(s->disk, path, &st) ? 0 : st.mtime_ms;
}

void steady_open(struct steady *c)
{
	int64_t told_ms = changed_ms(c->store, "meta.properties");
	int64_t last_ms = changed_ms(c->store, "checkpoint");

	c->saved_ms = told_ms;
	/* Several IDs start from the time, so two runs must not continue from the same one. */
	if (told_ms - c->store->now_ms >= STORE_CLOCK_JUMP_MS)
		c->saved_ms += MAX(c->store->now_ms, 0) % RESUME_SPREAD_MS;
	if (told_ms <= 0 || c->store->now_ms - told_ms < STORE_STEADY_MS)
		return;
	if (last_ms - told_ms >= STORE_STEADY_MS && c->store->now_ms - last_ms >= STORE_STEADY_MS)
		return;
	c->told_ms = told_ms;
	LOG_AT(LOG_WARN, "store", 0,
	       "the clock is %lld s ahead of the last time recorded in the data directory; "
	       "time-based expiry is paused until the clock is steady for an hour",
	       (long long)((c->store->now_ms - told_ms) / 1000));
}

static void steady_save(struct steady *c)
{
	c->told_ms = c->store->mono_ms + c->floor_skew_ms;
	disk_set_mtime(c->store->disk, "meta.properties", c->told_ms);
}

static void steady_begin(struct steady *c)
{
	c->is_held = c->told_ms > 0;
	c->skew_ms = c->is_held ? c->told_ms - c->store->mono_ms : c->store->skew_ms;
	c->since_ms = c->store->mono_ms;
	c->floor_skew_ms = c->saved_ms - c->store->mono_ms;
}

/* Without other clocks, the floor falls only by a small step that has lasted for an hour. */
static void move_floor(struct steady *c)
{
	const struct store_clocks *others = &c->others;
	int64_t skew_ms = store_steady_ms(c->store) - c->store->mono_ms;
	int64_t fall_ms = c->floor_skew_ms - skew_ms;

	if (others->state == CLOCKS_KNOWN)
		c->floor_skew_ms = MAX(skew_ms, others->low_skew_ms);
	else if (fall_ms < STORE_CLOCK_JUMP_MS ||
		 (fall_ms < STORE_STEADY_MS && c->store->mono_ms - c->since_ms >= STORE_STEADY_MS))
		c->floor_skew_ms = skew_ms;
}

static void report_error(struct steady *c)
{
	int64_t error_ms = store_clock_error_ms(c->store);
	const char *source = c->others.state == CLOCKS_KNOWN ? "the other brokers' clocks"
							     : "an earlier reading";

	if (error_ms && !c->is_wrong)
		store_tell(c->store, STORE_CLOCK, NULL, -ETIME, "the clock is %lld s %s %s; %s",
			   llabs(error_ms) / 1000, error_ms < 0 ? "behind" : "ahead of", source,
			   error_ms < 0 ? "timestamps use the later time"
					: "expiry uses the earlier time");
	else if (!error_ms && c->is_wrong)
		LOG_AT(LOG_INFO, "store", 0, "the clock is no longer known to be wrong");
	c->is_wrong = error_ms;
}

void steady_tick(struct steady *c, int64_t jump_ms)
{
	bool has_jumped = llabs(jump_ms) >= STORE_CLOCK_JUMP_MS;

	if (!c->store->ticked)
		steady_begin(c);
	if (has_jumped) {
		c->since_ms = c->store->mono_ms;
		c->is_held |= jump_ms > 0;
	}
	if (c->is_held && c->store->mono_ms - c->since_ms >= STORE_STEADY_MS) {
		c->is_held = false;
		LOG_AT(LOG_INFO, "store", 0,
		       "the clock has been steady for an hour; resuming time-based expiry");
	}
	if (c->store->skew_ms < c->skew_ms + STORE_CLOCK_JUMP_MS)
		c->is_held = false;
	if (!c->is_held)
		c->skew_ms = c->store->skew_ms;
	move_floor(c);
	c->store->now_ms = MAX(c->store->now_ms, c->store->now_ms - store_clock_error_ms(c->store));
	report_error(c);
	if (llabs(c->store->mono_ms + c->floor_skew_ms - c->told_ms) >= SAVE_EVERY_MS)
		steady_save(c);
}

void steady_close(struct steady *c)
{
	if (c->store->ticked)
		steady_save(c);
}

int64_t store_steady_ms(const struct store *s)
{
	const struct store_clocks *others = &s->steady.others;

	if (others->state == CLOCKS_AWAITED)
		return 0;
	if (others->state == CLOCKS_KNOWN &&
	    s->steady.skew_ms - others->high_skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->mono_ms + others->high_skew_ms;
	return s->mono_ms + s->steady.skew_ms;
}

void store_set_clocks(struct store *s, const struct store_clocks *others)
{
	s->steady.others = *others;
}

static int64_t floor_skew_ms(const struct store *s)
{
	return s->steady.others.state == CLOCKS_KNOWN ? s->steady.others.low_skew_ms
						      : s->steady.floor_skew_ms;
}

int64_t store_stamp_ms(const struct store *s, int64_t now_ms, int64_t mono_ms)
{
	int64_t floor_ms = s->ticked ? mono_ms + floor_skew_ms(s) : s->steady.saved_ms;

	return floor_ms - now_ms >= STORE_CLOCK_JUMP_MS ? floor_ms : now_ms;
}

int64_t store_clock_error_ms(const struct store *s)
{
	const struct store_clocks *others = &s->steady.others;

	if (floor_skew_ms(s) - s->skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->skew_ms - floor_skew_ms(s);
	if (others->state == CLOCKS_KNOWN &&
	    s->skew_ms - others->high_skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->skew_ms - others->high_skew_ms;
	return 0;
}
