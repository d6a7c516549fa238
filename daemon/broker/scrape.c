/*
 * A scrape samples every topic, prints the samples one family after the other as OpenMetrics
 * requires, and then adds the sections of metrics.c. With many topics, an open of `metrics` waits
 * while each round does one step.
 *
 * Readers share a scrape, but only one that began after they arrived, so a client always sees its
 * own writes counted. One scrape runs at a time, so counters never decrease.
 */
#include "daemon/broker/scrape.h"
#include "daemon/tiering/tiering.h"
#include "lib/base/metrics.h"
#include "replication/replica/part_inspect.h"

#include <errno.h>
#include <stdlib.h>

/* The partitions that one step samples, or the lines that it prints. */
#define SLICE 512U
/* Up to this many topics, the whole text is rendered at once. */
#define IMMEDIATE_TOPICS 256U

enum topic_metric {
	RECORDS_IN,
	BYTES_IN,
	RECORDS_OUT,
	BYTES_OUT,
	RETAINED,
	PARTITIONS,
	SEGMENTS,
	METRIC_CNT
};

static const struct metrics_family topic_metrics[METRIC_CNT] = {
	[RECORDS_IN] = { "topicfs_topic_records_in", "counter", "",
			 "Records appended since startup." },
	[BYTES_IN] = { "topicfs_topic_in_bytes", "counter", "bytes",
		       "Value bytes appended since startup." },
	[RECORDS_OUT] = { "topicfs_topic_records_out", "counter", "",
			  "Records delivered since startup. A direct read of one partition as "
			  "lines may be counted in bytes only." },
	[BYTES_OUT] = { "topicfs_topic_out_bytes", "counter", "bytes",
			"Bytes delivered to readers, groups and Kafka clients since startup." },
	[RETAINED] = { "topicfs_topic_retained_bytes", "gauge", "bytes",
		       "Total size of the segments of open logs." },
	[PARTITIONS] = { "topicfs_topic_partitions", "gauge", "", "Partitions." },
	[SEGMENTS] = { "topicfs_topic_segments", "gauge", "", "Number of segments in open logs." },
};

struct sample {
	uint64_t values[METRIC_CNT + TIERING_TOPIC_METRICS];
	size_t name_pos; /* in scrape.names */
	bool is_live, is_tiered;
};

/* In the order of a scrape. */
enum stage { IDLE, SAMPLING, FAMILIES, SECTIONS, COMPLETE };

struct scrape {
	struct broker *broker;
	struct timer timer;
	struct buf readers, next_readers; /* completion IDs, for this scrape and for the next */
	bool is_serving;		  /* one of `readers` is being retried */

	enum stage stage;
	uint64_t serial, last_serial; /* the topics that are left to sample */
	unsigned family, section;
	size_t sample_idx;
	struct buf samples, names, text;
};

static void reset(struct scrape *s)
{
	buf_fini(&s->samples);
	buf_fini(&s->names);
	buf_fini(&s->text);
	s->stage = IDLE;
	s->serial = s->sample_idx = s->family = s->section = 0;
}

static void sample_topic(struct scrape *s, struct be_topic *t)
{
	struct sample sample = { .name_pos = s->names.len, .is_live = !topic_is_gone(t) };
	uint64_t *v = sample.values;

	v[PARTITIONS] = t->part_cnt;
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];

		v[RECORDS_IN] += p->records_in;
		v[BYTES_IN] += p->bytes_in;
		v[RECORDS_OUT] += p->records_out;
		v[BYTES_OUT] += p->bytes_out;
		if (part_has_log(p) && !part_describe(p)) {
			v[RETAINED] += part_log_bytes(p);
			v[SEGMENTS] += part_log(p).segment_cnt;
		}
	}
	sample.is_tiered = tiering_topic_values(s->broker->host.tiering, t, v + METRIC_CNT);
	buf_put(&s->names, t->name, strlen(t->name) + 1);
	buf_put(&s->samples, &sample, sizeof(sample));
}

/* Returns false when all topics are sampled. A newer topic could repeat a sampled name. */
static bool sample_some(struct scrape *s)
{
	for (size_t cnt = 0; cnt < SLICE;) {
		struct be_topic *t = serials_from(&s->broker->host.topics, s->serial);

		if (!t || t->serial > s->last_serial)
			return false;
		sample_topic(s, t);
		s->serial = t->serial + 1;
		cnt += t->part_cnt;
	}
	return true;
}

/* Returns false when all families are printed. */
static bool print_some(struct scrape *s, struct buf *out)
{
	const struct sample *v = (const struct sample *)s->samples.data;
	size_t cnt = s->samples.len / sizeof(*v), end = MIN(s->sample_idx + SLICE, cnt);
	bool is_remote = s->family >= METRIC_CNT;
	const struct metrics_family *f = is_remote ? &tiering_topic_metrics[s->family - METRIC_CNT]
						   : &topic_metrics[s->family];

	if (!s->sample_idx)
		metrics_family(out, f->name, f->type, f->unit, f->help);
	for (size_t i = s->sample_idx; i < end; i++)
		if (is_remote ? v[i].is_tiered : v[i].is_live)
			buf_printf(out, "%s%s{topic=\"%s\"} %llu\n", f->name,
				   *f->type == 'c' ? "_total" : "",
				   (const char *)s->names.data + v[i].name_pos,
				   (unsigned long long)v[i].values[s->family]);
	s->sample_idx = end < cnt ? end : 0;
	s->family += end == cnt;
	return s->family < METRIC_CNT + (s->broker->host.bucket ? TIERING_TOPIC_METRICS : 0);
}

static void step(struct scrape *s)
{
	struct broker *b = s->broker;
	struct relay *relay = b->host.options->relay;
	struct buf lines = { 0 };
	bool has_more = false;

	switch (s->stage) {
	case IDLE:
		s->last_serial = b->host.topics.last;
		counters_begin(relay);
		broker_metrics_section(b, s->section++, &lines);
		break;
	case SAMPLING:
		has_more = sample_some(s);
		break;
	case FAMILIES:
		has_more = print_some(s, &lines);
		break;
	case SECTIONS:
		has_more = broker_metrics_section(b, s->section++, &lines);
		break;
	case COMPLETE:
		return;
	}
	if (buf_err(&lines) || buf_err(&s->samples) || buf_err(&s->names))
		s->text.err = -ENOMEM;
	else if (lines.len)
		counters_put(&b->counters, relay, &lines, &s->text);
	buf_fini(&lines);
	if (buf_err(&s->text))
		s->stage = COMPLETE;
	else if (!has_more && ++s->stage == COMPLETE)
		counters_save(relay);
}

static void serve_reader(struct scrape *s)
{
	struct completion *token = completion_of(le64_load(s->readers.data));

	buf_consume(&s->readers, sizeof(uint64_t));
	s->is_serving = true;
	complete(token, 0, NULL);
	s->is_serving = false;
	if (!s->readers.len)
		reset(s);
}

static void on_timer(struct timer *t)
{
	struct scrape *s = CONTAINER_OF(t, struct scrape, timer);

	if (!s->broker->host.fs)
		return;
	if (!s->readers.len) {
		buf_fini(&s->readers);
		s->readers = s->next_readers;
		buf_init(&s->next_readers);
	}
	if (s->stage == COMPLETE)
		serve_reader(s);
	else
		step(s);
	if (s->readers.len || s->next_readers.len)
		timer_arm(&s->broker->host.timers, t, 0);
}

void broker_metrics(struct broker *b, struct buf *out)
{
	struct scrape *s = b->scrape;

	/* This caller has not waited, so a scrape in progress is too old for it. */
	if (!s->is_serving)
		reset(s);
	while (s->stage != COMPLETE)
		step(s);
	if (buf_err(&s->text)) {
		out->err = buf_err(&s->text);
	} else if (s->readers.len || out->len) {
		buf_put(out, s->text.data, s->text.len);
	} else {
		buf_fini(out);
		*out = s->text;
		buf_init(&s->text);
	}
	if (!s->readers.len)
		reset(s);
}

bool be_metrics_are_sliced(struct host *host)
{
	return host->topics.cnt > IMMEDIATE_TOPICS;
}

int be_metrics_prepare(void *host, struct completion *token)
{
	struct scrape *s = broker_of(host)->scrape;
	int r = waiters_add(&s->next_readers, token);

	if (r == -EINPROGRESS)
		timer_arm(&s->broker->host.timers, &s->timer, 0);
	return r;
}

int scrape_init(struct broker *b)
{
	b->scrape = calloc(1, sizeof(*b->scrape));
	if (!b->scrape)
		return -ENOMEM;
	b->scrape->broker = b;
	b->scrape->timer.fire = on_timer;
	return 0;
}

void scrape_fini(struct broker *b)
{
	struct scrape *s = b->scrape;

	if (!s)
		return;
	timer_cancel(&s->timer);
	reset(s);
	buf_fini(&s->readers);
	buf_fini(&s->next_readers);
	free(s);
	b->scrape = NULL;
}
