#include "daemon/broker/forecast.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The batches that are sampled in a topic, and the minimum in each partition. */
#define SAMPLE_CNT 64U
#define PARTITION_SAMPLE_CNT_MIN 2U
/* A step yields after this long. */
#define STEP_US 1000

struct forecast {
	struct list link; /* broker.trims */
	struct broker *b;
	struct completion resumed;
	uint8_t topic_id[16];
	int64_t changed_ms;
	/* The new limits, or -1 for one that is not lower than before. */
	int64_t retention_ms, retention_bytes;
	bool starts_compaction;

	struct read_ctx read;
	uint32_t partition, sample; /* the next ones */
	/* The current partition's sampled batches, and the sum of their keyless fractions. */
	double batch_cnt, keyless_sum;
	/* The totals of the finished partitions. */
	double record_cnt, expired_cnt, keyless_cnt;
};

/* Returns the limit if it is lower than the old one, and otherwise -1, which means no limit. */
static int64_t lowered(const struct topic_config *old, int64_t old_limit,
		       const struct topic_config *now, int64_t limit)
{
	bool deleted = old->cleanup_policy == CLEANUP_DELETE || old->cleanup_policy == CLEANUP_BOTH;
	bool deletes = now->cleanup_policy == CLEANUP_DELETE || now->cleanup_policy == CLEANUP_BOTH;

	return deletes && (!deleted || old_limit < 0 || limit < old_limit) ? limit : -1;
}

/* Samples the next of cnt batches, which are spread from the first record to the last. */
static int take_sample(struct forecast *f, struct be_partition *p, uint32_t cnt)
{
	const struct part_view v = *part_view(p);
	int64_t off = v.start + (int64_t)((double)(v.end - 1 - v.start) * f->sample / (cnt - 1));
	const struct batch *batch;
	int r = part_batch(&f->read, p, MIN(off, v.end - 1), &batch);

	if (r == -EAGAIN)
		return r;
	if (!r && batch->head.cnt) {
		uint32_t keyless_cnt = 0;

		for (uint32_t i = 0; i < batch->head.cnt; i++)
			keyless_cnt += batch->recs[i].key_len == RECORD_NULL;
		f->batch_cnt++;
		f->keyless_sum += (double)keyless_cnt / batch->head.cnt;
	}
	f->sample++;
	return -EINPROGRESS;
}

/* Returns 0 if the partition is counted, -EINPROGRESS if it needs another call, or an error. */
static int measure(struct forecast *f, struct be_partition *p)
{
	uint32_t sample_cnt = MAX(SAMPLE_CNT / p->topic->part_cnt, PARTITION_SAMPLE_CNT_MIN);
	double cnt, bytes, expired_cnt;
	struct part_view v;
	struct be_why why;
	int64_t kept_off;
	int r = part_open(&f->read, p, &why);

	if (r)
		return r;
	v = *part_view(p);
	if (v.end <= v.start)
		return 0;
	if (f->starts_compaction && f->sample < sample_cnt)
		return take_sample(f, p, sample_cnt);
	kept_off = v.start;
	if (f->retention_ms >= 0 && f->retention_ms < f->changed_ms)
		r = part_offset_of_time(&f->read, p, f->changed_ms - f->retention_ms, &kept_off);
	if (r)
		return r;
	cnt = (double)(v.end - v.start);
	bytes = (double)(v.end_pos - v.start_pos);
	expired_cnt = (double)(MIN(MAX(kept_off, v.start), v.end) - v.start);
	if (f->retention_bytes >= 0 && bytes > (double)f->retention_bytes)
		expired_cnt = MAX(expired_cnt, cnt - cnt * (double)f->retention_bytes / bytes);
	f->record_cnt += cnt;
	f->expired_cnt += expired_cnt;
	if (f->batch_cnt > 0)
		f->keyless_cnt += cnt * f->keyless_sum / f->batch_cnt;
	return 0;
}

static void warn(struct broker *b, const struct be_topic *t, const char *text)
{
	char path[TOPIC_NAME_MAX + 16];

	snprintf(path, sizeof(path), "topics/%s/config", t->name);
	LOG_AT(LOG_WARN, path, 0, "%s", text);
	broker_note(b, -ENODATA, t->uid, path, text);
}

static void report(const struct forecast *f, const struct be_topic *t)
{
	const struct config *config = &f->b->host.options->config;
	char text[SENTENCE_MAX];

	if (2 * f->expired_cnt > f->record_cnt) {
		snprintf(text, sizeof(text),
			 "the new retention will delete about %.0f of %.0f records, starting "
			 "within %lld s; the broker's log has the previous settings",
			 f->expired_cnt, f->record_cnt,
			 (long long)((config->retention_check_ms - 1) / 1000 + 1));
		warn(f->b, t, text);
	}
	if (f->keyless_cnt > 0) {
		snprintf(text, sizeof(text),
			 "compaction will delete the records without a key, about %.0f of %.0f, as "
			 "soon as their segments are closed; the broker's log has the previous "
			 "settings",
			 MAX(f->keyless_cnt, 1.0), f->record_cnt);
		warn(f->b, t, text);
	}
}

/* Returns -EINPROGRESS if the forecast will be resumed. */
static int advance(struct forecast *f, const struct be_topic *t)
{
	struct parts *parts = f->b->host.parts;
	int64_t until_us = host_mono_us() + STEP_US;

	while (f->partition < t->part_cnt) {
		int r = measure(f, t->parts[f->partition]);

		f->read.may_block = false;
		if (r == -EAGAIN) {
			r = part_fetch(&f->read, parts, &f->resumed);
			f->read.may_block = !r;
			return r ?: parts_take_turn(parts, &f->resumed);
		}
		if (r != -EINPROGRESS) {
			f->partition++;
			f->sample = 0;
			f->batch_cnt = f->keyless_sum = 0;
		}
		if (f->partition < t->part_cnt && host_mono_us() > until_us)
			return parts_take_turn(parts, &f->resumed);
	}
	report(f, t);
	return 0;
}

static void step(struct completion *token, int err, const struct be_why *why)
{
	struct forecast *f = CONTAINER_OF(token, struct forecast, resumed);
	const struct be_topic *t = host_topic_by_id(&f->b->host, f->topic_id);
	int r = t ? advance(f, t) : 0;

	if (r == -EINPROGRESS)
		return;
	list_remove(&f->link);
	free(f);
}

void forecast_start(struct broker *b, const struct metadata_topic *mt,
		    const struct topic_config *old, bool yields)
{
	struct forecast wanted = { .b = b, .resumed.done = step, .changed_ms = b->host.now_ms }, *f;
	struct topic_config now;

	broker_topic_config(b, mt, &now);
	wanted.retention_ms = lowered(old, old->retention_ms, &now, now.retention_ms);
	wanted.retention_bytes = lowered(old, old->retention_bytes, &now, now.retention_bytes);
	wanted.starts_compaction = topic_cleanup_compacts(now.cleanup_policy) &&
				   !topic_cleanup_compacts(old->cleanup_policy);
	if (mt->is_internal ||
	    (wanted.retention_ms < 0 && wanted.retention_bytes < 0 && !wanted.starts_compaction))
		return;
	f = malloc(sizeof(*f));
	if (!f)
		return;
	*f = wanted;
	memcpy(f->topic_id, mt->id, 16);
	f->read.since = parts_round(b->host.parts);
	list_put(&b->trims, &f->link);
	if (!yields || parts_take_turn(b->host.parts, &f->resumed) != -EINPROGRESS)
		step(&f->resumed, 0, NULL);
}
