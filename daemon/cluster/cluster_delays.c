/*
 * Each broker measures its own syncs, and sends the result with its heartbeats. It also judges only
 * itself, so `health` has one line for a slow broker, and the alert names that broker's instance.
 */
#include "daemon/cluster/cluster_delays.h"
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/metrics.h"
#include "lib/base/sort.h"

#include <stdio.h>
#include <stdlib.h>

/* With more other brokers than this, `health` has only their median. */
#define NAMED_MAX 4U

uint32_t delays_sync_us(const struct cluster *c)
{
	return sync_window_time_us(&c->syncs);
}

void delays_step(struct cluster *c)
{
	const struct disk *d = c->host->disk;

	sync_window_step(&c->syncs, c->mono_ms, &d->syncs, disk_longest_sync_us(d));
}

void delays_on_acknowledged(void *ctx, uint32_t node, int64_t delay_us)
{
	struct peer *p = cluster_peer(((struct host *)ctx)->cluster, node);

	if (!p)
		return;
	p->acknowledged_cnt++;
	p->delay_us += (uint64_t)MAX(delay_us, 0);
}

/* ---- Health ---- */

struct sync_time {
	uint64_t us; /* first, for order_u64() */
	uint32_t node;
};

/* Returns their number. The fastest comes first. */
static unsigned list_others(const struct cluster *c, struct sync_time ret[CLUSTER_MAX])
{
	unsigned cnt = 0;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->sync_us && !net_is_mount(p->node) &&
		    c->mono_ms - p->readings_ms < SYNC_WINDOW_S * 1000LL)
			ret[cnt++] = (struct sync_time){ p->sync_us, p->node };
	qsort(ret, cnt, sizeof(*ret), order_u64);
	return cnt;
}

static struct health_word milliseconds(uint64_t us)
{
	struct health_word w;

	snprintf(w.text, sizeof(w.text), "%.*f ms", us < 10000, (double)us / 1000);
	return w;
}

void delays_health(const struct cluster *c, struct health *h)
{
	struct sync_time others[CLUSTER_MAX];
	const unsigned cnt = list_others(c, others);
	/* The lower median, so that two slow brokers of three do not hide each other. */
	const uint64_t median_us = cnt ? others[(cnt - 1) / 2].us : 0;
	char text[NAMED_MAX * 64] = "";

	if (!sync_window_is_slow(&c->syncs, median_us))
		return;
	if (cnt > NAMED_MAX)
		snprintf(text, sizeof(text), "a median of %s on %u other brokers",
			 milliseconds(median_us).text, cnt);
	for (unsigned i = 0; cnt <= NAMED_MAX && i < cnt; i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%s on broker %u",
			 !i	       ? ""
			 : i + 1 < cnt ? ", "
				       : " and ",
			 milliseconds(others[i].us).text, others[i].node);
	health_report(h, HEALTH_BROKER_SLOW, HEALTH_SELF, 0,
		      "a sync takes %s, compared with %s, but records commit without this disk if "
		      "enough other replicas have synced them",
		      milliseconds(delays_sync_us(c)).text, text);
}

/* ---- Metrics ---- */

void delays_metrics(const struct cluster *c, struct buf *out)
{
	metrics_family(out, "topicfs_follower_acknowledgments", "counter", "",
		       "Times that a follower has acknowledged records of this leader.");
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->acknowledged_cnt)
			buf_printf(out,
				   "topicfs_follower_acknowledgments_total{follower=\"%u\"} %llu\n",
				   p->node, (unsigned long long)p->acknowledged_cnt);
	metrics_family(out, "topicfs_follower_delay_seconds", "counter", "seconds",
		       "Time from sending records until those acknowledgments.");
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->acknowledged_cnt)
			buf_printf(out,
				   "topicfs_follower_delay_seconds_total{follower=\"%u\"} %.6f\n",
				   p->node, (double)p->delay_us / 1e6);
}
