/*
 * Internal topics hold the incomplete lines of producers, the records of transactions, and the
 * failure reasons of queues. Their coordinators write tombstones, but possibly later and on another
 * broker. An erasure therefore compacts the local replicas in several passes, at growing intervals.
 * The first pass and the last one also overwrite the journal.
 *
 * No state is stored. Instead, every restart requests an erasure.
 */
#include "daemon/trash/erasure.h"

#include "daemon/coordinators/producers/producer.h"
#include "daemon/coordinators/producers/producers.h"
#include "lib/base/name.h"
#include "replication/keys/part_erase.h"
#include "replication/read/part_cursor.h"

#define URGENT_MS 1000
#define DEFERRED_MS (20 * 60 * 1000)
/* The batches that one round of the event loop searches. */
#define STEP_BATCHES 64U

/* The pauses between the passes. Together they outlast a Kafka transaction. */
static const int pauses_s[] = { 2, 5, 15, 60, 300, 900 };

static struct be_topic *internal_topic(struct host *host, const char *name)
{
	struct be_topic *t = name ? host_topic_find(host, name) : NULL;

	return t && t->internal ? t : NULL;
}

/* The partitions of the first topic_cnt of these topics. Returns NULL past the end. */
static struct be_partition *log_at(struct host *host, unsigned topic_cnt, uint32_t idx)
{
	const struct metadata *md = host_metadata(host);
	const char *names[] = { PRODUCERS_TOPIC, metadata_role_topic(md, ROLE_PRODUCER_SHARDS),
				OFFSETS_TOPIC, metadata_role_topic(md, ROLE_TRANSACTION_DATA) };

	for (unsigned i = 0; i < ARRAY_CNT(names) && i < topic_cnt; i++) {
		const struct be_topic *t = internal_topic(host, names[i]);

		if (t && idx < t->part_cnt)
			return t->parts[idx];
		idx -= t ? t->part_cnt : 0;
	}
	return NULL;
}

static struct be_partition *producer_log_at(struct host *host, uint32_t idx)
{
	return log_at(host, 2, idx);
}

struct be_partition *erasure_log_at(struct host *host, uint32_t idx)
{
	return log_at(host, UINT32_MAX, idx);
}

/* A producer of a purged topic has no tombstone if its coordinator was down, or in the log from
 * which it was imported. A leader knows every topic that an earlier leader knew. */
static bool is_orphan(struct host *host, const struct record *rec)
{
	char name[NODE_NAME_MAX + 1];
	uint8_t id[16];
	uint32_t idx;

	return rec->key_len != RECORD_NULL && rec->value_len != RECORD_NULL &&
	       (!producer_key_decode(rec->key, rec->key_len, id, name) ||
		!producer_piece_key_decode(rec->key, rec->key_len, id, name, &idx)) &&
	       !host_stored_topic(host, id);
}

/* Searches one batch up to its first orphan. Returns false at the end or after an error. */
static bool search_batch(struct erasure *e, struct be_partition *p)
{
	uint8_t key[PRODUCER_PIECE_KEY_MAX];
	struct record tombstone = {
		.key = key, .value_len = RECORD_NULL, .timestamp_ms = e->host->now_ms, .offset = -1
	};
	struct part_appended done;
	struct part_cursor cursor;
	struct part_reading got;
	enum part_result result;

	if (!part_has_log(p) || !p->is_open || !part_is_leader(p))
		return false;
	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	part_cursor_seek(&cursor, p, e->offset, MIN(e->end, part_view(p)->end));
	result = part_cursor_next(&cursor, &got);
	if (result == READ_END || got.err)
		return false;
	e->offset = got.to;
	for (uint32_t i = 0; result == READ_RECORDS && i < got.cnt; i++) {
		if (got.recs[i].key_len > sizeof(key) || !is_orphan(e->host, &got.recs[i]))
			continue;
		e->offset = got.recs[i].offset + 1;
		tombstone.key_len = got.recs[i].key_len;
		memcpy(key, got.recs[i].key, tombstone.key_len);
		return !part_append_own(p, &tombstone, 1, &done);
	}
	return true;
}

/* Returns true when it has searched all logs. */
static bool remove_orphans(struct erasure *e)
{
	struct be_partition *p;

	for (unsigned n = 0; (p = producer_log_at(e->host, e->log_idx)); n++) {
		if (n == STEP_BATCHES)
			return false;
		if (!e->offset && part_has_log(p))
			e->end = part_written(p);
		if (search_batch(e, p))
			continue;
		e->log_idx++;
		e->offset = 0;
	}
	e->log_idx = 0;
	return true;
}

void erasure_begin_logs(struct host *host)
{
	struct be_partition *p;

	for (uint32_t i = 0; (p = erasure_log_at(host, i)); i++)
		part_erase_log(p);
}

static void on_step(struct timer *timer)
{
	struct erasure *e = CONTAINER_OF(timer, struct erasure, step);
	struct host *host = e->host;
	int64_t now_ms = host->mono_us / 1000;
	bool is_done;

	if (!host->fs || !host->ready || parts_are_rejoining(host->parts)) {
		timer_arm(&host->timers, timer, now_ms + URGENT_MS);
		return;
	}
	/* The first pass leaves few records to search, and leaves them in the page cache. */
	is_done = !e->pass || remove_orphans(e);
	if (is_done)
		erasure_begin_logs(host);
	if (!is_done) {
		timer_arm(&host->timers, timer, now_ms + 1);
		return;
	}
	if (!e->pass || e->pass == ARRAY_CNT(pauses_s))
		store_erase_journal(host->store);
	if (e->pass < ARRAY_CNT(pauses_s))
		timer_arm(&host->timers, timer, now_ms + pauses_s[e->pass++] * 1000LL);
}

static void on_start(struct timer *timer)
{
	struct erasure *e = CONTAINER_OF(timer, struct erasure, start);

	e->pass = 0;
	timer_arm(&e->host->timers, &e->step, 0);
}

void erasure_request(struct erasure *e, bool is_urgent)
{
	struct host *host = e->host;

	if (!host_is_mount(host) && !host->options->bucket)
		timer_arm_by(&host->timers, &e->start,
			     host->mono_us / 1000 + (is_urgent ? URGENT_MS : DEFERRED_MS));
}

/* The host has no clock before its first round. */
static void on_restarted(struct timer *timer)
{
	erasure_request(CONTAINER_OF(timer, struct erasure, restarted), false);
}

void erasure_init(struct erasure *e, struct host *host)
{
	*e = (struct erasure){ .host = host,
			       .restarted.fire = on_restarted,
			       .start.fire = on_start,
			       .step.fire = on_step };
	if (store_incarnation(host->store) > 1)
		timer_arm(&host->timers, &e->restarted, 0);
}

void erasure_fini(struct erasure *e)
{
	timer_cancel(&e->restarted);
	timer_cancel(&e->start);
	timer_cancel(&e->step);
}
