#include "daemon/report/busiest.h"

#include "lib/base/metrics.h"

#define NAME "topicfs_busiest_partition_bytes_per_second"
/* A read that follows another one sooner gets the same rates. */
#define INTERVAL_MIN_US 900000

static void rank(struct busiest *all, struct traffic t)
{
	unsigned idx = all->cnt;

	while (idx && all->top[idx - 1].in + all->top[idx - 1].out < t.in + t.out)
		idx--;
	if (idx == BUSIEST_CNT || !(t.in + t.out))
		return;
	all->cnt = MIN(all->cnt + 1, BUSIEST_CNT);
	memmove(all->top + idx + 1, all->top + idx, (all->cnt - idx - 1) * sizeof(t));
	all->top[idx] = t;
}

/* Subtracts the previous sample. *idx advances through it, because both are in the same order. */
static struct traffic growth(const struct buf *sample, size_t *idx, struct traffic now)
{
	const struct traffic *v = (const struct traffic *)sample->data;

	for (; *idx < sample->len / sizeof(*v) && v[*idx].topic <= now.topic; ++*idx) {
		const struct traffic *old = &v[*idx];

		if (old->topic < now.topic || old->partition < now.partition)
			continue;
		if (old->partition == now.partition) {
			now.in -= MIN(old->in, now.in);
			now.out -= MIN(old->out, now.out);
		}
		break;
	}
	return now;
}

static void take_sample(struct busiest *all, const struct host *host)
{
	struct buf sample = { 0 };
	size_t idx = 0;

	all->cnt = 0;
	for (size_t i = 0; i < host->topics.cnt; i++) {
		const struct be_topic *t = host->topics.v[i].what;

		for (uint32_t k = 0; t && !topic_is_gone(t) && k < t->part_cnt; k++) {
			struct traffic now = { t->serial, k, t->parts[k]->bytes_in,
					       t->parts[k]->bytes_out };

			if (!now.in && !now.out)
				continue;
			buf_put(&sample, &now, sizeof(now));
			rank(all, growth(&all->sample, &idx, now));
		}
	}
	buf_fini(&all->sample);
	all->sample = sample;
	all->interval_us = host->mono_us - all->sampled_us;
	all->sampled_us = host->mono_us;
}

void busiest_metrics(struct busiest *all, struct host *host, struct buf *out)
{
	if (host->mono_us - all->sampled_us >= INTERVAL_MIN_US)
		take_sample(all, host);
	metrics_family(out, NAME, "gauge", "",
		       "Traffic of the ten busiest partitions since the previous read.");
	for (const struct traffic *t = all->top; t < all->top + all->cnt; t++) {
		const struct be_topic *topic = host_topic_by_serial(host, t->topic);

		for (unsigned i = 0; topic && !topic_is_gone(topic) && i < 2; i++)
			buf_printf(out,
				   NAME "{topic=\"%s\",partition=\"%u\",direction=\"%s\"} %.0f\n",
				   topic->name, t->partition, i ? "out" : "in",
				   (double)(i ? t->out : t->in) * 1e6 / (double)all->interval_us);
	}
}

void busiest_put_lines(struct busiest *all, struct host *host, uint32_t node, struct buf *out)
{
	if (host->mono_us - all->sampled_us >= INTERVAL_MIN_US)
		take_sample(all, host);
	for (const struct traffic *t = all->top; t < all->top + all->cnt; t++) {
		const struct be_topic *topic = host_topic_by_serial(host, t->topic);
		double seconds = (double)all->interval_us / 1e6;

		if (topic && !topic_is_gone(topic))
			buf_printf(out, "id=%u topic=%s partition=%u in_rate=%.0f out_rate=%.0f\n",
				   node, topic->name, t->partition, (double)t->in / seconds,
				   (double)t->out / seconds);
	}
}

void busiest_fini(struct busiest *all)
{
	buf_fini(&all->sample);
}
