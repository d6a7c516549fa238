/*
 * Lag as time. A *probe* reads the timestamp of a group's oldest unprocessed record, which stays
 * cached until the group advances. If the record is not in memory, or the round has done enough
 * reading, the probe continues in the background and the caller gets the previous result.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include <stdlib.h>

/* The work of one round, in decoded records, and what each read adds to that. */
#define ROUND_WORK_MAX 20000U
#define READ_WORK 100U
/* The probes that exist, and those of them that wait for a disk, a broker or the object store. */
#define PROBES_MAX 65536U
#define LOADS_MAX 64U
/* While a probe is in progress, the age of an earlier record is shown for this long. */
#define SAMPLE_VALID_MS 120000

struct probe {
	struct list link; /* in coord_probes.due or .loading */
	struct part_cursor cursor;
	struct coord_group *g; /* borrowed; the probe has a ref to the cursor's topic */
	int64_t off;	       /* -1: it only asks for the end */
};

static void probe_free(struct probe *probe)
{
	struct coord_group *g = probe->g;

	list_remove(&probe->link);
	part_cursor_cancel(&probe->cursor);
	g->c->probes.cnt--;
	host_topic_unref(g->c->host, probe->cursor.part->topic);
	free(probe);
}

static bool is_wanted(const struct probe *probe)
{
	return !probe->g->be.deleted && !probe->cursor.part->topic->deleted;
}

static bool may_read(struct coordinator *c)
{
	struct coord_probes *all = &c->probes;

	if (all->round_us != c->host->mono_us)
		all->work = 0;
	all->round_us = c->host->mono_us;
	return all->work < ROUND_WORK_MAX && all->load_cnt < LOADS_MAX;
}

static enum part_result read_first(struct probe *probe, struct part_reading *got)
{
	enum part_result result = probe->off < 0 ? part_cursor_open(&probe->cursor, got) : READ_GAP;

	while (result == READ_GAP)
		result = part_cursor_next(&probe->cursor, got);
	return result;
}

/* Frees the probe, unless it has to wait. A record that cannot be read has no age. */
static void probe_step(struct probe *probe)
{
	struct coordinator *c = probe->g->c;
	enum part_result result = READ_END;
	struct part_reading got;
	struct coord_mark *m;

	if (is_wanted(probe) && !part_cursor_must_block(&probe->cursor))
		result = read_first(probe, &got);
	c->probes.work += READ_WORK + (result == READ_RECORDS ? got.batch->head.cnt : 0);
	if (result == READ_NOT_YET) {
		list_move(&c->probes.loading, &probe->link);
		c->probes.load_cnt++;
		return;
	}
	m = is_wanted(probe) ? coord_mark_of(probe->g, probe->cursor.part) : NULL;
	if (m)
		m->is_probing = false;
	if (m && result == READ_RECORDS) {
		m->sample_off = probe->off;
		m->sample_ts_ms = got.recs->timestamp_ms;
		m->sampled_ms = c->host->now_ms;
	}
	probe_free(probe);
}

static void on_due(struct timer *t)
{
	struct coordinator *c = CONTAINER_OF(t, struct coordinator, probes.timer);

	LIST_FOREACH_SAFE(pos, tmp, &c->probes.due) {
		if (!may_read(c))
			break;
		probe_step(LIST_ENTRY(pos, struct probe, link));
	}
	if (!list_is_empty(&c->probes.due) && c->probes.load_cnt < LOADS_MAX)
		timer_arm(&c->host->timers, t, host_round_ms(c->host) + 1);
}

/* It reads at once, while the data that it has waited for is still cached. */
static void on_loaded(struct part_cursor *cursor)
{
	struct probe *probe = CONTAINER_OF(cursor, struct probe, cursor);
	struct coordinator *c = probe->g->c;

	c->probes.load_cnt--;
	probe_step(probe);
	if (!list_is_empty(&c->probes.due))
		timer_arm_by(&c->host->timers, &c->probes.timer, host_round_ms(c->host) + 1);
}

static void probe_start(struct coord_group *g, struct be_partition *p, int64_t off)
{
	struct coordinator *c = g->c;
	struct coord_mark *m = coord_mark_of(g, p);
	struct probe *probe;

	if (!m || m->is_probing || c->probes.cnt >= PROBES_MAX)
		return;
	probe = malloc(sizeof(*probe));
	if (!probe)
		return;
	*probe = (struct probe){ .g = g, .off = off };
	m->is_probing = true;
	topic_ref(p->topic);
	c->probes.cnt++;
	list_put(&c->probes.due, &probe->link);
	part_cursor_init(&probe->cursor, CURSOR_NONBLOCKING | (off < 0 ? CURSOR_TO_COMMITTED : 0),
			 on_loaded);
	part_cursor_seek(&probe->cursor, p, MAX(off, 0), INT64_MAX);
	if (may_read(c))
		probe_step(probe);
	else
		timer_arm_by(&c->host->timers, &c->probes.timer, host_round_ms(c->host) + 1);
}

void coord_refresh_end(struct coord_group *g, struct be_partition *p)
{
	probe_start(g, p, -1);
}

int64_t coord_age_ms(struct coord_group *g, struct be_partition *p, int64_t next)
{
	int64_t now_ms = g->c->host->now_ms;
	const struct coord_mark *m = coord_mark_of(g, p);

	/* The broker opens unused logs at its own pace. */
	if (m && m->sample_off != next && !watch_skips(p)) {
		probe_start(g, p, next);
		m = coord_mark_of(g, p);
	}
	if (!m || m->sample_off < 0 || m->sample_ts_ms < 0)
		return -1;
	if (m->sample_off == next)
		return MAX(now_ms - m->sample_ts_ms, 0);
	return m->is_probing && now_ms - m->sampled_ms < SAMPLE_VALID_MS
		       ? MAX(m->sampled_ms - m->sample_ts_ms, 0)
		       : -1;
}

void coord_probes_init(struct coordinator *c)
{
	list_init(&c->probes.due);
	list_init(&c->probes.loading);
	c->probes.timer.fire = on_due;
}

/* Returns the number of probes that it has freed. */
static uint32_t cancel_in(struct list *probes, const struct coord_group *g)
{
	uint32_t cnt = 0;

	LIST_FOREACH_SAFE(pos, tmp, probes) {
		if (LIST_ENTRY(pos, struct probe, link)->g != g)
			continue;
		probe_free(LIST_ENTRY(pos, struct probe, link));
		cnt++;
	}
	return cnt;
}

void coord_cancel_probes(const struct coord_group *g)
{
	struct coord_probes *all = &g->c->probes;

	cancel_in(&all->due, g);
	all->load_cnt -= cancel_in(&all->loading, g);
	timer_arm(&g->c->host->timers, &all->timer, list_is_empty(&all->due) ? INT64_MAX : 0);
}
