/*
 * The groups' part of /metrics.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/base/metrics.h"

/* A group's name as a label's value: of the texts that groups may have as names, what the format
 * would misread is escaped. */
void coord_put_group_label(struct buf *out, const char *name)
{
	buf_put_str(out, "{group=\"");
	for (; *name; name++) {
		if (*name == '\\' || *name == '"')
			buf_put_u8(out, '\\');
		buf_put_u8(out, (uint8_t)*name);
	}
	buf_put_str(out, "\"");
}

static void put_numbers(struct coordinator *c, struct buf *out, const char *name, const char *type,
			const char *help, uint64_t (*number)(const struct coord_group *g))
{
	bool is_counter = type[0] == 'c';

	metrics_family(out, name, type, "", help);
	for (uint32_t i = 0; coordinator_group_at(c, i); i++) {
		buf_put_str(out, name);
		buf_put_str(out, is_counter ? "_total" : "");
		coord_put_group_label(out, c->groups[i]->be.name);
		buf_printf(out, "} %llu\n", (unsigned long long)number(c->groups[i]));
	}
}

static uint64_t members(const struct coord_group *g)
{
	return coord_member_cnt(g);
}

static uint64_t rebalances(const struct coord_group *g)
{
	return group_rebalance_cnt(g->core);
}

static uint64_t commits(const struct coord_group *g)
{
	return g->commits;
}

static uint64_t letters(const struct coord_group *g)
{
	return g->letters;
}

static void put_age(const struct coord_group *g, const struct be_topic *t, int64_t age_ms,
		    struct buf *out)
{
	buf_put_str(out, "topicfs_group_lag_seconds");
	coord_put_group_label(out, g->be.name);
	buf_printf(out, ",topic=\"%s\"} %lld.%03d\n", t->name, (long long)(age_ms / 1000),
		   (int)(age_ms % 1000));
}

/* What `lag` says, for logs whose ends are known. This never waits for a log to open. */
static void put_lag(struct coordinator *c, struct coord_group *g, struct buf *out, struct buf *ages)
{
	struct be_topic **topics;
	struct buf buf;
	uint32_t cnt;

	buf_init(&buf);
	topics = coord_topics(c, g, &buf, &cnt);
	for (uint32_t i = 0; i < cnt; i++) {
		bool is_begun = coord_is_begun(g, topics[i]);
		int64_t oldest_ms = -1;
		bool has_lag = false, has_rows = false;

		for (uint32_t k = 0; k < topics[i]->part_cnt; k++) {
			struct be_partition *p = topics[i]->parts[k];
			struct lag_row row = { .age_ms = -1 };
			int64_t start, end, lag;

			if (!coord_knows_ends(p, &start, &end) || !part_end_is(p, END_FRESH))
				continue;
			coord_lag(READ_NOW, g, p, is_begun, start, end, &lag);
			if (g->queue)
				lag = c->hooks->lag(g->queue, p, lag);
			buf_put_str(out, "topicfs_group_lag_records");
			coord_put_group_label(out, g->be.name);
			buf_printf(out, ",topic=\"%s\",partition=\"%u\"} %lld\n", topics[i]->name,
				   k, (long long)lag);
			has_rows = true;
			if (lag <= 0)
				continue;
			has_lag = true;
			if (g->queue)
				c->hooks->get_lag(g->queue, p, &row);
			else
				row.age_ms = coord_age_ms(g, p, end - lag);
			oldest_ms = MAX(oldest_ms, row.age_ms);
		}
		if (has_lag ? oldest_ms >= 0 : has_rows)
			put_age(g, topics[i], MAX(oldest_ms, 0), ages);
	}
	if (buf.err)
		out->err = buf.err;
	buf_fini(&buf);
}

static uint64_t coordinated_cnt(const struct coordinator *c)
{
	uint64_t cnt = 0;

	for (uint32_t i = 0; i < c->group_cnt; i++)
		cnt += !coord_is_away(c, c->groups[i]);
	return cnt;
}

static uint64_t unavailable_cnt(const struct coordinator *c)
{
	uint64_t cnt = 0;

	for (uint32_t i = 0; i < c->group_cnt; i++)
		cnt += !coordinator_node_of(c, &c->groups[i]->be);
	return cnt;
}

void coordinator_metrics(struct coordinator *c, struct buf *out)
{
	struct buf ages = { 0 };

	put_numbers(c, out, "topicfs_group_members", "gauge", "Members of a group.", members);
	put_numbers(c, out, "topicfs_group_rebalances", "counter",
		    "Partition assignments computed for a group.", rebalances);
	put_numbers(c, out, "topicfs_group_commits", "counter",
		    "Offsets committed by a group since startup.", commits);
	put_numbers(c, out, "topicfs_group_dead_letters", "counter",
		    "Records dead-lettered by a group since startup.", letters);
	metrics_family(out, "topicfs_group_lag_records", "gauge", "records",
		       "Records not yet delivered to a group.");
	for (uint32_t i = 0; coordinator_group_at(c, i); i++)
		put_lag(c, c->groups[i], out, &ages);
	metrics_family(out, "topicfs_group_lag_seconds", "gauge", "seconds",
		       "Age of the oldest record that a group has not processed.");
	buf_put(out, ages.data, ages.len);
	if (buf_err(&ages))
		out->err = ages.err;
	buf_fini(&ages);
	metrics_number(out, "topicfs_group_commits_lowered", "counter", "",
		       "Committed offsets that were past the end of the log at startup.",
		       c->rewound);
	metrics_number(out, "topicfs_group_commits_fenced", "counter", "",
		       "Commits rejected as stale.", c->fenced);
	metrics_number(out, "topicfs_state_rejected_requests", "counter", "",
		       "Requests rejected because state has used up the memory budget.",
		       c->host->memory.refusals);
	metrics_number(out, "topicfs_groups_coordinated", "gauge", "",
		       "Groups that this broker coordinates.", coordinated_cnt(c));
	metrics_number(out, "topicfs_groups_unavailable", "gauge", "",
		       "Groups that have no coordinator at the moment.", unavailable_cnt(c));
	c->hooks->put_metrics(c, out);
}
