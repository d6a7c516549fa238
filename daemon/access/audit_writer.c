#include "daemon/access/audit_writer.h"

#include "lib/base/metrics.h"
#include "lib/base/name.h"
#include "replication/read/part_cursor.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RETENTION_MS (365LL * 24 * 3600 * 1000)
#define SEGMENT_MS (7LL * 24 * 3600 * 1000)
/* The limits of one append. A single record may be larger. */
#define BATCH_RECORDS 256U
#define BATCH_BYTES ((size_t)256 * 1024)
/* The appends of one cycle, which bounds the time for which it occupies the broker. */
#define CYCLE_BATCHES 16U
/* A key is the record's number in decimal. */
#define KEY_LEN 21U
#define POLL_MS 10
#define RETRY_MS 500

static const struct audit_state *state_of(const struct audit_writer *w)
{
	return metadata_audit(host_metadata(w->host));
}

static void pause_after(struct audit_writer *w, int err)
{
	w->state = AUDIT_IDLE;
	w->resume_ms = err ? w->host->mono_us / 1000 + RETRY_MS : 0;
}

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	struct audit_writer *w = CONTAINER_OF(token, struct audit_writer, done);

	w->is_waiting = false;
	w->err = err;
}

static void await(struct audit_writer *w, int result)
{
	w->is_waiting = result == -EINPROGRESS;
	w->err = result;
}

static void propose(struct audit_writer *w, struct metadata_cmd *cmd)
{
	w->state = AUDIT_PROPOSING;
	await(w, host_propose(w->host, cmd, &w->done, NULL));
}

/* ---- Creating the topic ---- */

static bool is_taken(const struct metadata *md, const char *name)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)); i++)
		if (topic_name_collides(t->name, name))
			return true;
	return false;
}

static void create_topic(struct audit_writer *w)
{
	struct metadata_cmd cmd = {
		.kind = METADATA_CREATE_INTERNAL,
		.name = AUDIT_TOPIC,
		.partition_cnt = 1,
		.uid = geteuid(),
		.gid = getegid(),
		.mode = 0700,
		.changes = { { .setting = TOPIC_RETENTION_MS, .num = RETENTION_MS },
			     { .setting = TOPIC_RETENTION_BYTES, .num = -1 },
			     { .setting = TOPIC_SEGMENT_MS, .num = SEGMENT_MS },
			     { .setting = TOPIC_TIMESTAMP_TYPE, .num = TIMESTAMP_CREATE },
			     { .setting = TOPIC_CLEANUP_POLICY, .num = CLEANUP_DELETE } },
		.change_cnt = 5
	};
	int r = disk_random(w->host->disk, cmd.topic_id, 16);

	if (r) {
		pause_after(w, r);
		return;
	}
	/* The suffix is random, so that no user can occupy it in advance. */
	if (is_taken(host_metadata(w->host), cmd.name)) {
		snprintf(cmd.name, sizeof(cmd.name), AUDIT_TOPIC "-%08x", le32_load(cmd.topic_id));
		LOG_AT(LOG_WARN, AUDIT_TOPIC, 0,
		       "a user's topic has this name, so the audit topic is created as %s",
		       cmd.name);
	}
	propose(w, &cmd);
}

/* ---- Appending ---- */

static uint64_t seq_of(const struct record *r)
{
	char key[KEY_LEN] = "";

	if (r->key_len < KEY_LEN)
		memcpy(key, r->key, r->key_len);
	return strtoull(key, NULL, 10);
}

/* Finds the index of the first record in the outbox that the log lacks. */
static int find_missing(struct audit_writer *w, struct be_partition *p, uint32_t *ret_idx)
{
	const struct part_view *view = part_view(p);
	struct part_cursor cursor;
	struct part_reading got;
	enum part_result result;

	*ret_idx = 0;
	if (view->start == view->end)
		return 0;
	part_cursor_init(&cursor, 0, NULL);
	result = part_cursor_get(&cursor, p, view->end - 1, &got);
	/* If the last record is corrupt, a duplicate is better than a loss. */
	if (result != READ_RECORDS)
		return result == READ_DAMAGED ? 0 : got.err;
	*ret_idx =
		audit_outbox_resume(&state_of(w)->outbox, seq_of(got.recs), got.recs->timestamp_ms);
	return 0;
}

/* Appends one batch, and advances *idx past it. */
static int append_batch(const struct audit_outbox *o, struct be_partition *p, uint32_t *idx)
{
	struct record recs[BATCH_RECORDS];
	char keys[BATCH_RECORDS][KEY_LEN];
	struct part_appended done;
	uint32_t cnt = 0;
	int r;

	for (size_t len = 0; cnt < BATCH_RECORDS && *idx + cnt < o->cnt && len < BATCH_BYTES;
	     cnt++) {
		const struct audit_record *from = o->v[*idx + cnt];

		snprintf(keys[cnt], KEY_LEN, "%" PRIu64, audit_outbox_seq(o, *idx + cnt));
		recs[cnt] = (struct record){ .value = (const uint8_t *)from->text,
					     .value_len = from->len,
					     .key = (const uint8_t *)keys[cnt],
					     .key_len = (uint32_t)strlen(keys[cnt]),
					     .timestamp_ms = from->time_ms };
		len += from->len;
	}
	r = part_append_own(p, recs, cnt, &done);
	if (!r)
		*idx += cnt;
	return r;
}

static void append_missing(struct audit_writer *w, struct be_partition *p)
{
	const struct audit_outbox *o = &state_of(w)->outbox;
	struct be_why why;
	uint32_t idx = 0;
	int r = part_is_replicated(p) ? 0 : part_open_now(READ_NOW, p, &why);

	if (!r && part_is_replicated(p) &&
	    (!part_is_led(p) || part_view(p)->end != part_written(p)))
		return;
	if (!r)
		r = find_missing(w, p, &idx);
	for (unsigned i = 0; !r && idx < o->cnt && i < CYCLE_BATCHES; i++)
		r = append_batch(o, p, &idx);
	if (r) {
		pause_after(w, r);
		return;
	}
	w->state = AUDIT_SYNCING;
	w->epoch = part_epoch(p);
	w->end = part_written(p);
	w->end_seq = audit_outbox_seq(o, idx);
	await(w, part_is_replicated(p) ? 0 : part_wait_internal(p, PART_STABLE, &w->done));
}

static bool has_enough_replicas(const struct audit_writer *w)
{
	const struct metadata_topic *t =
		metadata_find_topic_id(host_metadata(w->host), state_of(w)->topic_id);

	return (unsigned)__builtin_popcount(t->partitions->in_sync) >= metadata_min_insync(t, 0);
}

static void trim_when_durable(struct audit_writer *w, struct be_partition *p)
{
	if (w->err || (part_is_replicated(p) && (!part_is_led(p) || part_epoch(p) != w->epoch)))
		pause_after(w, w->err);
	else if (!part_is_replicated(p) || (part_sync_copies(p, w->end) && has_enough_replicas(w)))
		propose(w, &(struct metadata_cmd){
				   .kind = METADATA_AUDIT,
				   .audit = { .action = AUDIT_TRIM, .end_seq = w->end_seq } });
	/* Records keep reaching the topic while the ISR is too small for trimming. */
	else if (!has_enough_replicas(w))
		pause_after(w, -EROFS);
}

/* ---- The cycle ---- */

/* Whether this broker has something to do, now or after a pause. */
static bool has_work(const struct audit_writer *w)
{
	struct host *host = w->host;
	const struct be_topic *t;

	if (w->is_waiting || !host->ready || !host->fs || parts_are_read_only(host->parts))
		return false;
	if (w->state != AUDIT_IDLE)
		return true;
	if (!state_of(w)->outbox.cnt)
		return false;
	t = host_topic_by_id(host, state_of(w)->topic_id);
	if (!host->cluster)
		return true;
	return host->options->node == (t ? part_leader(t->parts[0]) : host->ops->controller(host));
}

void audit_writer_step(struct audit_writer *w)
{
	struct be_topic *t;

	if (!has_work(w))
		return;
	timers_wake_at(&w->host->timers, MAX(w->resume_ms, w->host->timers.now_ms + POLL_MS));
	if (w->host->timers.now_ms < w->resume_ms)
		return;
	w->done.done = on_done;
	t = host_topic_by_id(w->host, state_of(w)->topic_id);
	if (w->state == AUDIT_PROPOSING)
		pause_after(w, w->err);
	else if (!t)
		create_topic(w);
	else if (w->state == AUDIT_IDLE)
		append_missing(w, t->parts[0]);
	else
		trim_when_durable(w, t->parts[0]);
}

void audit_writer_metrics(const struct audit_writer *w, struct buf *out)
{
	const struct audit_state *s = state_of(w);
	const struct metadata_topic *t =
		metadata_find_topic_id(host_metadata(w->host), s->topic_id);

	if (!s->is_on)
		return;
	metrics_family(out, "topicfs_audit_pending_records", "gauge", "",
		       "Audit records that are not yet durable in the audit topic.");
	buf_printf(out, "topicfs_audit_pending_records{topic=\"%s\"} %u\n", t ? t->name : "",
		   s->outbox.cnt);
}
