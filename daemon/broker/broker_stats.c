#include "daemon/broker/broker_stats.h"
#include "daemon/broker/broker_problems.h"
#include "daemon/cluster/cluster_delays.h"

#include <inttypes.h>

static void put_topic(uint32_t node, const struct be_topic *t, struct buf *out)
{
	uint64_t bytes_in = 0, bytes_out = 0, records_in = 0, records_out = 0;

	for (uint32_t i = 0; !topic_is_gone(t) && i < t->part_cnt; i++) {
		bytes_in += t->parts[i]->bytes_in;
		bytes_out += t->parts[i]->bytes_out;
		records_in += t->parts[i]->records_in;
		records_out += t->parts[i]->records_out;
	}
	if (bytes_in || bytes_out || records_in || records_out)
		buf_printf(out,
			   "id=%u topic=%s in_bytes=%" PRIu64 " out_bytes=%" PRIu64
			   " records_out=%" PRIu64 " records_in=%" PRIu64 "\n",
			   node, t->name, bytes_in, bytes_out, records_out, records_in);
}

/* A percentile of several brokers can only be computed from their histograms. */
static void put_latencies(const struct host *host, uint32_t node, struct buf *out)
{
	const struct histogram *h = &host->parts->latencies[LATENCY_PUBLISH];
	const uint32_t sync_us = host->cluster ? delays_sync_us(host->cluster) : 0;

	if (sync_us)
		buf_printf(out, "id=%u sync_us=%u\n", node, sync_us);
	for (unsigned i = 0; i < HISTOGRAM_CNT; i++)
		if (h->buckets[i])
			buf_printf(out, "id=%u publish_below_us=%u requests=%" PRIu64 "\n", node,
				   1U << i, h->buckets[i]);
}

void broker_stats_put_own(struct broker *b, struct buf *out)
{
	uint32_t node = broker_is_mount(b) ? 0 : b->host.options->node;
	struct store_stats st;

	store_stats(b->host.store, &st);
	if (node)
		buf_printf(out,
			   "id=%u disk_bytes=%" PRIu64 " disk_free_bytes=%" PRIu64
			   " disk_reserve_bytes=%" PRIu64 "\n",
			   node, st.total_bytes, st.free_bytes, st.reserve_bytes);
	put_latencies(&b->host, node, out);
	for (size_t i = 0; i < b->host.topics.cnt; i++)
		if (b->host.topics.v[i].what)
			put_topic(node, b->host.topics.v[i].what, out);
	busiest_put_lines(&b->busiest, &b->host, node, out);
}

static bool on_response(struct gathering *g, const struct forwarded *head, const void *data,
			size_t len)
{
	buf_put(&CONTAINER_OF(g, struct broker_stats, gathering)->received, data, len);
	return true;
}

static void on_finish(struct gathering *g)
{
	struct broker_stats *s = CONTAINER_OF(g, struct broker_stats, gathering);

	buf_fini(&s->others);
	s->others = s->received;
	buf_init(&s->received);
}

void broker_stats_init(struct broker_stats *s, struct host *host)
{
	*s = (struct broker_stats){ .gathering = { .host = host,
						   .question = ASK_STATS,
						   .on_response = on_response,
						   .on_finish = on_finish } };
}

void broker_stats_fini(struct broker_stats *s)
{
	gathering_fini(&s->gathering);
	buf_fini(&s->received);
	buf_fini(&s->others);
}
