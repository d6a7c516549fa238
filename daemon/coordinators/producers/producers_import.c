/*
 * Copies the producers' records from __transaction_state to their shards.
 *
 * A shard serves nothing until its log has the *import marker*. A leader that does not find the
 * marker fences __transaction_state, so that the old coordinator can acknowledge nothing more. It
 * then copies the shard's records in their order, and appends the marker. After an interruption the
 * next leader copies everything again, which ends with the same last record for each producer.
 *
 * One pass over __transaction_state serves all shards that this broker is importing.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>

/* The most batches that one round of the event loop copies. */
#define STEP_BATCHES 4096U
/* The delay while other brokers are read. */
#define POLL_MS 2

static void on_due(struct part_cursor *cursor)
{
	CONTAINER_OF(cursor, struct producer_import, cursor)->due_ms = 0;
}

void producers_import_begin(struct producers *all)
{
	PRE(!all->is_importing);
	all->is_importing = true;
	all->import_off = 0;
	all->import_epoch = part_leader_epoch(all->home);
	if (!all->shards->import.cnt++)
		part_cursor_init(&all->shards->import.cursor, CURSOR_PASSES_DAMAGE, on_due);
}

static void end_import(struct producers *all)
{
	all->is_importing = false;
	if (!--all->shards->import.cnt)
		part_cursor_cancel(&all->shards->import.cursor);
}

/* Another leader may have finished the import, and its newer records must not be overwritten. */
static bool is_deposed(const struct producers *all)
{
	return !tenure_may_write(all->home) || part_leader_epoch(all->home) != all->import_epoch;
}

static void on_fenced(struct completion *token, int err, const struct be_why *why)
{
	struct producer_import *m = CONTAINER_OF(token, struct producer_import, fenced);

	m->is_fencing = false;
	m->is_fenced = !err;
	m->since = parts_round(m->source->topic->all);
	m->due_ms = 0;
	if (!err)
		m->end = part_done_end(m->source);
}

/* Returns -EAGAIN until the source is fenced, and can be read up to the fence. */
static int open_source(struct producer_shards *shards)
{
	struct producer_import *m = &shards->import;
	struct be_why why;
	int r;

	if (!tenure_needs_proof(m->source)) {
		r = part_open_now(READ_NOW, m->source, &why);
		m->end = r ? 0 : part_view(m->source)->end;
		return r;
	}
	if (m->is_fencing)
		return -EAGAIN;
	if (m->is_fenced) {
		r = part_open_fresh(&(struct read_ctx){ .since = m->since }, m->source, &why);
		/* If the view is behind, ask again: all replicas may have lost the log's end. */
		if (r || part_view(m->source)->end >= m->end)
			return r;
	}
	m->fenced.done = on_fenced;
	m->is_fencing = true;
	r = part_fence(m->source, producers_term(shards->host, m->source), &m->fenced);
	if (r != -EINPROGRESS)
		on_fenced(&m->fenced, r, NULL);
	return r && r != -EINPROGRESS ? r : -EAGAIN;
}

/* Skips records that cannot be attributed to an existing topic. */
static int copy_record(struct producer_shards *shards, struct record rec)
{
	char name[NODE_NAME_MAX + 1];
	struct producers *all;
	struct be_topic *t;
	uint8_t topic_id[16];
	uint32_t idx;

	if (rec.key_len == RECORD_NULL ||
	    (producer_key_decode(rec.key, rec.key_len, topic_id, name) &&
	     producer_piece_key_decode(rec.key, rec.key_len, topic_id, name, &idx)))
		return 0;
	t = host_stored_topic(shards->host, topic_id);
	all = t ? producers_of(shards, t) : NULL;
	if (!all || !all->is_importing || rec.offset < all->import_off)
		return 0;
	rec.offset = -1;
	return tenure_append(all->home, &rec, 1, NULL, NULL);
}

/* Copies from *off, and advances it. Returns 0 at the end, or after STEP_BATCHES batches. */
static int copy(struct producer_shards *shards, int64_t *off)
{
	struct producer_import *m = &shards->import;
	int r = 0;

	part_cursor_seek(&m->cursor, m->source, *off, m->end);
	for (unsigned n = 0; !r && n < STEP_BATCHES && *off < m->end; n++) {
		struct part_reading got;
		enum part_result result = part_cursor_next(&m->cursor, &got);

		r = got.err;
		for (uint32_t i = 0; !r && result == READ_RECORDS && i < got.cnt; i++)
			r = copy_record(shards, got.recs[i]);
		if (!r)
			*off = got.to;
	}
	return r;
}

int producers_write_marker(struct producers *all)
{
	struct record rec = { .key = (const uint8_t *)PRODUCER_IMPORTED_KEY,
			      .key_len = strlen(PRODUCER_IMPORTED_KEY),
			      .value = (const uint8_t *)"",
			      .timestamp_ms = all->host->now_ms,
			      .offset = -1 };

	return tenure_append(all->home, &rec, 1, NULL, NULL);
}

/* Advances the imports by one step. */
static int advance(struct producer_shards *shards)
{
	const struct be_topic *t = host_topic_find(shards->host, PRODUCERS_TOPIC);
	struct producer_import *m = &shards->import;
	int64_t off = INT64_MAX;
	int r = 0;

	for (uint32_t i = 0; i < shards->cnt; i++)
		if (shards->v[i].is_importing)
			off = MIN(off, shards->v[i].import_off);
	if (t) {
		m->source = t->parts[0];
		r = open_source(shards);
		if (!r)
			r = copy(shards, &off);
	}
	for (uint32_t i = 0; i < shards->cnt; i++) {
		struct producers *all = &shards->v[i];

		if (!all->is_importing)
			continue;
		all->import_off = MAX(all->import_off, off);
		if (r || all->import_off < m->end)
			continue;
		r = producers_write_marker(all);
		if (!r)
			end_import(all);
	}
	return r;
}

void producers_import_step(struct producer_shards *shards)
{
	struct producer_import *m = &shards->import;
	int64_t mono_ms = shards->host->mono_us / 1000;
	int r;

	for (uint32_t i = 0; m->cnt && i < shards->cnt; i++)
		if (shards->v[i].is_importing && is_deposed(&shards->v[i]))
			end_import(&shards->v[i]);
	if (!m->cnt || mono_ms < m->due_ms)
		return;
	r = advance(shards);
	m->due_ms = mono_ms + (!r ? 0 : r == -EAGAIN ? POLL_MS : BACKOFF_LONG_MS);
	if (r == -EAGAIN && m->cnt && part_cursor_is_waiting(&m->cursor))
		m->due_ms = INT64_MAX;
	if (r && r != -EAGAIN)
		LOG_AT(LOG_WARN, "producers", r,
		       "cannot copy the producers from " PRODUCERS_TOPIC "; retrying");
}

int producers_import_now(struct producer_shards *shards, char *message)
{
	int r = 0;

	while (!r && shards->import.cnt)
		r = advance(shards);
	if (r)
		snprintf(message, SENTENCE_MAX,
			 "cannot copy the producers from " PRODUCERS_TOPIC ": %s",
			 log_errno_name(r));
	return r;
}
