#include "programs/cli/top_stats.h"

#include "lib/base/sort.h"
#include "lib/base/stopwatch.h"
#include "lib/protocol/text_file.h"

#include <stdio.h>

/* One line with counters. Each broker's are compared separately, because a broker may restart or
 * miss a read. */
struct counter {
	char topic[TOPIC_NAME_MAX + 1]; /* empty for a bucket of the histogram */
	uint32_t node;
	uint64_t below_us;
	uint64_t cnt, bytes_in, bytes_out; /* cnt: records or requests */
};

static uint64_t field(struct word line, const char *name)
{
	return word_uint(text_value(line, name));
}

static int order_counter(const void *a, const void *b)
{
	const struct counter *x = a, *y = b;

	return strcmp(x->topic, y->topic)
		       ?: order_u32(&x->node, &y->node)
			  ?: order_u64(&x->below_us, &y->below_us);
}

static int order_busiest(const void *a, const void *b)
{
	const struct top_traffic *x = a, *y = b;
	const double more = y->bytes_in + y->bytes_out - x->bytes_in - x->bytes_out;

	return (more > 0) - (more < 0) ?: strcmp(x->name, y->name);
}

/* Sorts by name, and adds up the entries of each name. */
static void add_up(struct buf *all)
{
	struct top_traffic *v = (struct top_traffic *)all->data;
	size_t cnt = 0;

	buf_sort(all, sizeof(*v), order_chars);
	for (size_t i = 0; i < all->len / sizeof(*v); i++) {
		if (!cnt || strcmp(v[cnt - 1].name, v[i].name)) {
			v[cnt++] = v[i];
			continue;
		}
		v[cnt - 1].records_in += v[i].records_in;
		v[cnt - 1].bytes_in += v[i].bytes_in;
		v[cnt - 1].bytes_out += v[i].bytes_out;
	}
	all->len = cnt * sizeof(*v);
}

/* A broker's first line is about its disk. */
static void parse(struct top_stats *s, struct word line)
{
	const struct word topic = text_value(line, "topic");
	struct counter c = { .node = (uint32_t)field(line, "id"),
			     .below_us = field(line, "publish_below_us"),
			     .cnt = field(line, topic.len ? "records_in" : "requests"),
			     .bytes_in = field(line, "in_bytes"),
			     .bytes_out = field(line, "out_bytes") };
	struct top_traffic t = { .bytes_in = (double)field(line, "in_rate"),
				 .bytes_out = (double)field(line, "out_rate") };

	if (topic.len)
		memcpy(c.topic, topic.text, MIN(topic.len, sizeof(c.topic) - 1));
	if (text_value(line, "disk_bytes").len) {
		buf_put(&s->brokers, &(struct top_broker){ .node = c.node },
			sizeof(struct top_broker));
	} else if (text_value(line, "sync_us").len && s->brokers.len) {
		((struct top_broker *)(s->brokers.data + s->brokers.len))[-1].sync_us =
			field(line, "sync_us");
	} else if (text_value(line, "partition").len) {
		snprintf(t.name, sizeof(t.name), "%s/%u", c.topic,
			 (unsigned)field(line, "partition"));
		buf_put(&s->partitions, &t, sizeof(t));
	} else if (topic.len || c.below_us) {
		buf_put(&s->counters, &c, sizeof(c));
	}
}

/* A restarted broker counts from zero. */
static double growth(uint64_t before, uint64_t now)
{
	return (double)(before > now ? now : now - before);
}

/* Interpolates within a bucket, as Prometheus does. */
static double p99_us(const double buckets[HISTOGRAM_CNT])
{
	double above = 0;

	for (unsigned i = 0; i < HISTOGRAM_CNT; i++)
		above += buckets[i];
	above /= 100;
	for (unsigned i = HISTOGRAM_CNT; i-- > 0;) {
		if (buckets[i] > above)
			return (double)(1U << i) * (1 - above / buckets[i] / 2);
		above -= buckets[i];
	}
	return -1;
}

static void compare(struct top_stats *s, const struct top_stats *old, double seconds)
{
	const struct counter *v = (const struct counter *)s->counters.data;
	double buckets[HISTOGRAM_CNT] = { 0 };
	static const struct counter zero;

	for (size_t i = 0; i < s->counters.len / sizeof(*v); i++) {
		const struct counter *c = &v[i];
		const struct counter *was =
			buf_search(&old->counters, c, sizeof(*c), order_counter) ?: &zero;
		struct top_traffic t = { .records_in = growth(was->cnt, c->cnt) / seconds,
					 .bytes_in = growth(was->bytes_in, c->bytes_in) / seconds,
					 .bytes_out =
						 growth(was->bytes_out, c->bytes_out) / seconds };

		/* Node 0 is the mount that was read. */
		if (c->node &&
		    !buf_search(&old->brokers, &c->node, sizeof(struct top_broker), order_u32))
			continue;
		memcpy(t.name, c->topic, sizeof(c->topic));
		if (c->below_us)
			buckets[MIN(__builtin_ctzll(c->below_us), HISTOGRAM_CNT - 1)] +=
				growth(was->cnt, c->cnt);
		else
			buf_put(&s->topics, &t, sizeof(t));
	}
	s->publish_p99_us = p99_us(buckets);
}

int top_stats_take(struct top_stats *s, const struct buf *text, double seconds)
{
	struct top_stats old = *s;
	struct word line;

	*s = (struct top_stats){ 0 };
	for (size_t pos = 0; text_line(text, &pos, &line);)
		parse(s, line);
	buf_sort(&s->brokers, sizeof(struct top_broker), order_u32);
	buf_sort(&s->counters, sizeof(struct counter), order_counter);
	compare(s, &old, seconds);
	add_up(&s->topics);
	add_up(&s->partitions);
	buf_sort(&s->partitions, sizeof(struct top_traffic), order_busiest);
	buf_fini(&old.brokers);
	buf_fini(&old.partitions);
	buf_fini(&old.topics);
	buf_fini(&old.counters);
	return buf_err(&s->brokers)    ?: buf_err(&s->partitions)
	       ?: buf_err(&s->topics) ?: buf_err(&s->counters);
}

const struct top_traffic *top_stats_topic(const struct top_stats *s, const char *name)
{
	static const struct top_traffic idle;

	return buf_search(&s->topics, name, sizeof(idle), order_chars) ?: &idle;
}
