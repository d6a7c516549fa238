/* Deletes the offsets of groups that are no longer used. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "lib/base/clock.h"

/* Only a Kafka client's commit sets these fields, but it need not set any. */
static bool is_from_kafka(const struct group_offset *o)
{
	return o->has_client_epoch || o->is_past_end || o->negative_offset || o->order;
}

/* Whether a consumer of files or HTTP could repeat or skip records without this offset. A view that
 * is out of date has a lower start, which only keeps the offset longer. */
static bool is_needed(const struct group_offset *o, struct be_partition *p)
{
	return !is_from_kafka(o) && o->offset >= part_view(p)->start;
}

/* A topic's offsets expire together, because a single missing offset marks a new partition. */
static void expire_topic(struct coordinator *c, struct coord_group *g, const struct be_topic *t,
			 int64_t before_ms)
{
	const struct group_offset *o;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		o = group_offset_find(g->core, t->id, i);
		if (o && (o->commit_ms > before_ms || is_needed(o, t->parts[i])))
			return;
	}
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		if (!group_offset_find(g->core, t->id, i))
			continue;
		if (coord_write_null(c, g, t->id, i))
			return;
		LOG_AT(LOG_INFO, g->be.name, 0, "the offset of %s %u expired", t->name, i);
		group_offset_drop(g->core, t->id, i);
	}
}

/* Offsets of groups that have been empty for offsets.retention.minutes. */
static void expire(struct coordinator *c, struct coord_group *g, int64_t now_ms)
{
	int64_t keep_ms = c->host->config.offsets_retention_minutes * 60000;
	struct be_topic **topics;
	struct buf buf = { 0 };
	uint32_t cnt;

	/* The marks of a redrive can be needed even if their offset is before the log start. */
	if (coord_is_away(c, g) || g->be.is_queue || g->redrive || g->be.key ||
	    group_member_cnt(g->core) || group_settings(g->core)->keeps_offsets ||
	    now_ms - g->emptied_ms < keep_ms)
		return;
	topics = coord_topics(c, g, &buf, &cnt);
	for (uint32_t i = 0; i < cnt; i++)
		expire_topic(c, g, topics[i], now_ms - keep_ms);
	coord_charge(c, g);
	buf_fini(&buf);
}

static void on_expiry(struct timer *t)
{
	struct coordinator *c = CONTAINER_OF(t, struct coordinator, expiry);

	coord_schedule_expiry(c);
	for (uint32_t i = 0; i < c->group_cnt; i++)
		expire(c, c->groups[i], store_steady_ms(c->host->store));
}

void coord_schedule_expiry(struct coordinator *c)
{
	struct host *host = c->host;

	c->expiry.fire = on_expiry;
	timer_arm(&host->timers, &c->expiry,
		  clock_add(host->timers.now_ms, host->options->config.offsets_retention_check_ms));
}
