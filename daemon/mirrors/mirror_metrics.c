/* The metrics of links, and of the mirror partitions that this broker leads. */
#include "daemon/mirrors/pull.h"
#include "daemon/mirrors/run.h"

#include "lib/base/metrics.h"

enum { LAG_RECORDS, LAG_MS, FETCH_AGE_MS, GAUGE_CNT };

static struct link *link_at(struct list *pos)
{
	return LIST_ENTRY(pos, struct link, entry);
}

void mirrors_list_certs(const struct mirrors *all,
			void (*visit)(void *ctx, const char *link, const struct cert_list *list),
			void *ctx)
{
	LIST_FOREACH(pos, &all->links)
		visit(ctx, link_at(pos)->name, &link_at(pos)->channel.certs);
}

static void put_seconds(struct buf *out, int64_t ms)
{
	buf_printf(out, " %lld.%03lld\n", (long long)ms / 1000, (long long)ms % 1000);
}

/* Returns false if this broker pulls no partition of the topic. An unknown lag is -1. */
static bool measure(const struct mirror_topic *t, int64_t gauges[GAUGE_CNT], unsigned *cnts)
{
	bool has_any = false;

	for (uint32_t i = 0; i < t->pull_cnt; i++) {
		const struct pull *p = t->pulls[i];
		struct survey_row row;

		if (!p || !pull_describe(t->pulls[i], false, &row))
			continue;
		has_any = true;
		cnts[row.status]++;
		if (row.end < 0 || row.source_end < 0)
			gauges[LAG_RECORDS] = -1;
		else if (gauges[LAG_RECORDS] >= 0)
			gauges[LAG_RECORDS] += MAX(row.source_end - row.end, (int64_t)0);
		gauges[LAG_MS] = MAX(gauges[LAG_MS], row.lag_ms);
		if (row.status == STATUS_PAUSED)
			continue;
		/* A partition that has never been fetched must raise the alert too. */
		gauges[FETCH_AGE_MS] = MAX(
			gauges[FETCH_AGE_MS],
			row.fetch_age_ms >= 0 ? row.fetch_age_ms
					      : host_round_ms(t->link->all->host) - p->created_ms);
	}
	return has_any;
}

static void count_rows(const struct buf *rows, unsigned *cnts)
{
	struct survey_row row;
	struct cursor c = cur_of(rows->data, rows->len);

	while (survey_next_row(&c, &row))
		cnts[row.status]++;
}

/* Appends the link's samples to one buffer for each gauge of a topic, and one for the states. */
static void put_link(struct link *l, struct buf families[GAUGE_CNT + 1])
{
	static const char *const names[GAUGE_CNT] = { "lag_records", "lag_seconds",
						      "fetch_age_seconds" };
	unsigned cnts[STATUS_CNT] = { 0 };

	LIST_FOREACH_ENTRY(const struct mirror_topic, t, &l->all->topics, entry) {
		int64_t gauges[GAUGE_CNT] = { 0 };

		if (t->link != l || !measure(t, gauges, cnts))
			continue;
		for (unsigned i = 0; i < GAUGE_CNT; i++) {
			buf_printf(&families[i], "topicfs_mirror_%s{link=\"%s\",topic=\"%s\"}",
				   names[i], l->name, t->topic->name);
			if (gauges[i] < 0)
				buf_put_str(&families[i], " NaN\n");
			else if (i == LAG_RECORDS)
				buf_printf(&families[i], " %lld\n", (long long)gauges[i]);
			else
				put_seconds(&families[i], gauges[i]);
		}
	}
	if (l->steward) {
		count_rows(&l->steward->conflicts, cnts);
		count_rows(&l->steward->splits, cnts);
	}
	for (unsigned s = 0; s < STATUS_CNT; s++)
		if (s != STATUS_OFFLINE && s != STATUS_PROMOTED && s != STATUS_FAILED_OVER)
			buf_printf(&families[GAUGE_CNT],
				   "topicfs_mirror_partitions{link=\"%s\",state=\"%s\"} %u\n",
				   l->name, status_name(s), cnts[s]);
}

static void put_partitions(struct mirrors *all, struct buf *out)
{
	static const char *const heads[GAUGE_CNT + 1][3] = {
		{ "topicfs_mirror_lag_records", "",
		  "Offsets of the source that the mirror lacks." },
		{ "topicfs_mirror_lag_seconds", "seconds", "How far the mirror is behind." },
		{ "topicfs_mirror_fetch_age_seconds", "seconds", "Time since the last fetch." },
		{ "topicfs_mirror_partitions", "", "Mirror partitions, by state." },
	};
	struct buf families[GAUGE_CNT + 1] = { 0 };

	LIST_FOREACH(pos, &all->links)
		put_link(link_at(pos), families);
	for (unsigned i = 0; i < ARRAY_CNT(families); i++) {
		metrics_family(out, heads[i][0], "gauge", heads[i][1], heads[i][2]);
		buf_put(out, families[i].data, families[i].len);
		out->err = out->err ?: buf_err(&families[i]);
		buf_fini(&families[i]);
	}
}

static bool is_running(const struct link *l)
{
	const struct metadata_link *ml = link_metadata(l);

	return ml && ml->state == LINK_RUNNING;
}

void mirrors_metrics(struct mirrors *all, struct buf *out)
{
	if (list_is_empty(&all->links))
		return;
	put_partitions(all, out);
	metrics_family(out, "topicfs_mirror_records", "counter", "", "Records that were copied.");
	LIST_FOREACH(pos, &all->links) {
		struct link *l = link_at(pos);

		buf_printf(out, "topicfs_mirror_records_total{link=\"%s\"} %llu\n", l->name,
			   (unsigned long long)l->pulls.record_cnt);
	}
	metrics_family(out, "topicfs_mirror_bytes", "counter", "bytes", "Bytes that were copied.");
	LIST_FOREACH(pos, &all->links) {
		struct link *l = link_at(pos);

		buf_printf(out, "topicfs_mirror_bytes_total{link=\"%s\"} %llu\n", l->name,
			   (unsigned long long)l->pulls.byte_cnt);
	}
	metrics_family(out, "topicfs_link_failing", "gauge", "", "1 if the source cannot be used.");
	LIST_FOREACH(pos, &all->links) {
		struct link *l = link_at(pos);

		buf_printf(out, "topicfs_link_failing{link=\"%s\"} %d\n", l->name,
			   is_running(l) && *link_failure(l));
	}
	metrics_family(out, "topicfs_link_offsets_age_seconds", "gauge", "seconds",
		       "Age of the copied group offsets.");
	LIST_FOREACH(pos, &all->links) {
		struct link *l = link_at(pos);

		if (!l->steward || !is_running(l) || !l->settings.text[LINK_GROUPS].len)
			continue;
		buf_printf(out, "topicfs_link_offsets_age_seconds{link=\"%s\"}", l->name);
		put_seconds(out, host_round_ms(all->host) -
					 (l->steward->offsets_ms ?: l->steward->since_ms));
	}
}
