/*
 * Decides which records an inherited age limit may delete: no dead letters, and nothing from a
 * queue's oldest unfinished job on. See docs/internals/storage.md#default-retention.
 *
 * Every replica applies retention, but only a queue's coordinator has its offsets. The coordinator
 * therefore reports them to all brokers periodically. Without a recent report, a queue holds back
 * every topic that its owner may write to.
 *
 * A FORWARDED_UNFINISHED message has this for each queue, in little-endian byte order:
 *
 *   u8[16] group ID, u32 length of the rest
 *   for each topic: u8[16] topic ID, u32 partition count, and an i64 offset for each partition
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "daemon/core/forwarded.h"
#include "lib/base/clock.h"

/* Reports follow log.retention.check.interval.ms within these bounds. */
#define REPORT_MIN_MS 100
#define REPORT_MAX_MS 20000
/* An older report is ignored, because the queue may have moved back or opened another topic. */
#define REPORT_VALID_MS (3 * REPORT_MAX_MS)

static int64_t committed_offset(const struct coord_group *g, const struct be_topic *t,
				uint32_t partition)
{
	const struct group_offset *o = group_offset_find(g->core, t->id, partition);

	return o ? MAX(o->offset, 0) : 0;
}

/* ---- Reports ---- */

static int put_report(struct coordinator *c, const struct coord_group *g, struct buf *out)
{
	struct buf buf = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_topics(c, g, &buf, &cnt);
	int r = buf_err(&buf);

	for (uint32_t i = 0; i < cnt; i++) {
		buf_put(out, topics[i]->id, 16);
		buf_put_le32(out, topics[i]->part_cnt);
		for (uint32_t k = 0; k < topics[i]->part_cnt; k++)
			buf_put_le64(out, (uint64_t)committed_offset(g, topics[i], k));
	}
	buf_fini(&buf);
	return r ?: buf_err(out);
}

static void broadcast(struct host *host, struct buf *message)
{
	const struct forwarded head = { .kind = FORWARDED_UNFINISHED };
	const struct metadata_broker *b;

	if (message->len && !buf_err(message) && message->len <= MESSAGE_MAX_LIMIT)
		for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(host), i)); i++)
			if (b->is_live && b->node != host->options->node)
				host->ops->forward(host, b->node, &head, message->data,
						   message->len);
	buf_reset(message);
}

static void send_reports(struct timer *t)
{
	struct coordinator *c = CONTAINER_OF(t, struct coordinator, report_timer);
	struct buf message = { 0 }, report = { 0 };

	coord_schedule_reports(c);
	for (uint32_t i = 0; c->host->cluster && i < c->group_cnt; i++) {
		const struct coord_group *g = c->groups[i];

		buf_reset(&report);
		if (!g->be.is_queue || coord_is_away(c, g) || put_report(c, g, &report))
			continue;
		buf_put(&message, g->be.id, 16);
		buf_put_le32(&message, (uint32_t)report.len);
		buf_put(&message, report.data, report.len);
		if (message.len >= MIB)
			broadcast(c->host, &message);
	}
	broadcast(c->host, &message);
	buf_fini(&message);
	buf_fini(&report);
}

void coord_schedule_reports(struct coordinator *c)
{
	struct host *host = c->host;
	int64_t interval_ms = MIN(host->options->config.retention_check_ms, REPORT_MAX_MS);

	c->report_timer.fire = send_reports;
	timer_arm(&host->timers, &c->report_timer,
		  clock_add(host->timers.now_ms, MAX(interval_ms, REPORT_MIN_MS)));
}

void coordinator_on_unfinished(struct coordinator *c, uint32_t node, const void *data, size_t len)
{
	struct cursor in = cur_of(data, len);

	while (c && cur_left(&in)) {
		const uint8_t *id = cur_get(&in, 16);
		uint32_t report_len = cur_get_le32(&in);
		const void *report = cur_get(&in, report_len);
		const struct metadata_group *mg;
		struct coord_group *g;

		if (in.err)
			return;
		mg = metadata_find_group_id(host_metadata(c->host), id);
		g = mg ? coord_find(c, mg->name) : NULL;
		if (!g || coordinator_node_of(c, &g->be) != node)
			continue;
		buf_reset(&g->report);
		buf_put(&g->report, report, report_len);
		g->report_end_ms =
			buf_err(&g->report) ? 0 : c->host->mono_us / 1000 + REPORT_VALID_MS;
	}
}

/* ---- The records that stay ---- */

static int64_t reported_offset(const struct coord_group *g, const struct be_topic *t,
			       uint32_t partition)
{
	struct cursor in = cur_of(g->report.data, g->report.len);

	while (cur_left(&in)) {
		const uint8_t *id = cur_get(&in, 16);
		uint32_t cnt = cur_get_le32(&in);
		const uint8_t *offsets = cur_get(&in, (size_t)cnt * 8);

		if (in.err)
			return 0;
		if (!memcmp(id, t->id, 16))
			return partition < cnt ? (int64_t)le64_load(offsets + (size_t)partition * 8)
					       : 0;
	}
	return INT64_MAX;
}

static bool is_subscribed(const struct coord_group *g, const struct be_topic *t)
{
	const char *name;

	for (uint32_t i = 0; (name = group_topic_name(g->core, i)); i++)
		if (!strcmp(name, t->name))
			return true;
	return false;
}

/* Returns the queue's oldest unfinished job, or INT64_MAX if it does not read the topic. */
static int64_t unfinished_offset(const struct coord_group *g, const struct be_topic *t,
				 uint32_t partition)
{
	const struct host *host = g->c->host;

	if (!coord_is_away(g->c, g))
		return group_offset_find(g->core, t->id, partition) || is_subscribed(g, t) ||
				       coord_is_begun(g, t)
			       ? committed_offset(g, t, partition)
			       : INT64_MAX;
	return host->mono_us / 1000 < g->report_end_ms ? reported_offset(g, t, partition) : 0;
}

static bool is_dead_letter_topic(const struct coord_group *g, const struct be_topic *t)
{
	const struct metadata_group *mg =
		metadata_find_group_id(host_metadata(g->c->host), g->be.id);

	return mg && group_config_has_dlq(&mg->own, g->be.name, t->name);
}

bool coord_may_retain(const struct coord_group *g, const struct be_topic *t)
{
	const struct be_caller owner = { .uid = g->be.uid, .gid = g->be.gid };
	struct be_why why;

	return t->log_config->retained_from &&
	       !coord_check_caller(g->c, &owner, t, ACL_WRITE, &why);
}

int64_t coordinator_retained_from(void *ctx, const uint8_t topic_id[16], uint32_t partition)
{
	struct host *host = ctx;
	const struct be_topic *t = host_topic_by_id(host, topic_id);
	const struct coordinator *c = host->groups;
	int64_t first = t && c ? INT64_MAX : 0;

	for (uint32_t i = 0; first > 0 && i < c->group_cnt; i++) {
		const struct coord_group *g = c->groups[i];
		int64_t offset = is_dead_letter_topic(g, t) ? 0
				 : g->be.is_queue	    ? unfinished_offset(g, t, partition)
							    : INT64_MAX;

		if (offset < first && coord_may_retain(g, t))
			first = offset;
	}
	return first;
}
