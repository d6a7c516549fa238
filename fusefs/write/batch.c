/*
 * Writes that are decoded into individual records: JSON, lines with a key, msg and Kafka batches.
 *
 * All records of a write are decoded, assigned to partitions and validated before the first one is
 * appended.
 */
#include "fusefs/write/produce.h"

#include "fusefs/restart/relay.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/json_line.h"
#include "fusefs/write/rdwr.h"
#include "shared/backend/backend_transactions.h"

#include "lib/base/duration.h"
#include "lib/base/sequence.h"
#include "lib/base/word.h"
#include "lib/record/json.h"
#include "lib/record/record_wire.h"
#include "replication/keys/part_key_home.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The decoded records of one write. */
struct batch_of {
	struct record *recs;
	uint32_t *parts; /* the partition of each record */
	uint32_t cnt;
	struct be_numbered number; /* of the first record */
	struct buf arena;
	struct json_record *jsons;
};

static void batch_fini(struct batch_of *b)
{
	free(b->recs);
	free(b->parts);
	free(b->jsons);
	buf_fini(&b->arena);
}

static int batch_init(struct batch_of *b, uint32_t cnt, bool json)
{
	PRE(cnt <= BATCH_RECORD_CNT_MAX);
	*b = (struct batch_of){ .number.producer = -1 };
	b->recs = calloc(cnt, sizeof(*b->recs));
	b->parts = calloc(cnt, sizeof(*b->parts));
	b->jsons = json ? calloc(cnt, sizeof(*b->jsons)) : NULL;
	if (b->recs && b->parts && (b->jsons || !json))
		return 0;
	batch_fini(b);
	return -ENOMEM;
}

/* Whether the JSON was read from another topic. A copied record is partitioned by its key. Without
 * a key, it stays with the other records of its original partition. An indexed topic grows only by
 * being created again, so its own name may be that of a topic with other partitions. */
static bool is_copy(const struct be_topic *t, const struct json_record *j, const struct buf *arena)
{
	return j->topic.len && (t->has_key_index || j->topic.len != strlen(t->name) ||
				memcmp(arena->data + j->topic.pos, t->name, j->topic.len) != 0);
}

static int check_values(const struct be_topic *t, const struct batch_of *b, struct be_why *why)
{
	int r = 0;

	for (uint32_t i = 0; t->schema && !r && i < b->cnt; i++)
		r = batch_check_value(t, &b->recs[i], why);
	return r;
}

/* Returns UINT32_MAX for a record without a key, which may go to any partition. */
static uint32_t part_of_key(const struct be_topic *t, const struct record *r)
{
	if (r->key_len == RECORD_NULL)
		return UINT32_MAX;
	return partition_of_key(t, r->key, r->key_len, r->value,
				r->value_len == RECORD_NULL ? 0 : r->value_len);
}

/* Gives a record the key of keys/KEY/, if the file is there. */
static int set_key(const struct handle *h, struct record *r, struct be_why *why)
{
	const struct record_key *key = h->key ? &h->key->key : NULL;

	if (!key)
		return 0;
	if (r->key_len != RECORD_NULL &&
	    (r->key_len != key->len || (key->len && memcmp(r->key, key->data, key->len) != 0)))
		return why_fail(
			why, -EINVAL,
			"the record's key is not this directory's: omit it, or write to the "
			"topic's all.json");
	r->key = key->data;
	r->key_len = (uint32_t)key->len;
	return 0;
}

/* Validates a JSON record and selects its partition (UINT32_MAX: any). */
static int place_json(struct fs *fs, struct handle *h, const struct buf *arena,
		      const struct json_record *j, struct record *r, uint32_t *ret_part,
		      struct be_why *why)
{
	bool is_placed = j->has_partition && !is_copy(h->topic, j, arena);
	struct be_topic *t = h->topic;
	int err;

	json_record_view(j, arena, r);
	err = set_key(h, r, why) ?: batch_check_size(r, t->max_message_bytes, why);
	if (err)
		return err;
	if (r->key_len == RECORD_NULL && produce_check_keyless(h->topic, why))
		return -EINVAL;
	if (is_placed && h->part && j->partition != h->part->number)
		return why_fail(why, -EINVAL,
				"partition %u does not match this file's partition (%u)",
				j->partition, h->part->number);
	if (is_placed && j->partition >= t->part_cnt)
		return why_fail(why, -EINVAL, "no partition %u: the topic has %u", j->partition,
				t->part_cnt);
	if (h->part)
		*ret_part = h->part->number;
	else if (is_placed)
		*ret_part = j->partition;
	else if (j->has_partition && r->key_len == RECORD_NULL)
		*ret_part = j->partition % t->part_cnt;
	else
		*ret_part = part_of_key(t, r);
	if (topic_check_home(t, *ret_part, r, why))
		return -EINVAL;
	err = batch_check_time(t, be_now_ms(fs->host), j->timestamp_ms, j->is_loose_time, why);
	return err ? err : batch_check_value(t, r, why);
}

int batch_check_json(struct fs *fs, struct handle *h, const char *line, size_t len,
		     struct be_why *why)
{
	struct json_record j;
	struct record rec;
	struct buf arena = { 0 };
	uint32_t part;
	int r;

	if (json_is_blank(line, len))
		return 0;
	r = json_line_get(fs, h, line, len, &arena, &j, why);
	if (!r)
		r = place_json(fs, h, &arena, &j, &rec, &part, why);
	buf_fini(&arena);
	return r;
}

static int reject_large_write(uint64_t max, struct be_why *why)
{
	return why_fail(why, -EMSGSIZE,
			"the records of this write would take more than %llu MiB, with their keys, "
			"headers and default values; use smaller writes",
			(unsigned long long)(max / MIB));
}

/* Blank lines are skipped. */
static int decode_json(struct fs *fs, struct handle *h, const char *data, size_t len, uint32_t cnt,
		       struct batch_of *b, struct be_why *why)
{
	/* A schema's default values can make a record much larger than its line. The arena has the
	 * text as well as the encoding. */
	const bool is_one_batch = h->part && part_is_replicated(h->part);
	const size_t arena_max = len + (is_one_batch ? CLIENT_BATCH_MAX : GIB);
	size_t pos = 0;
	int r;

	for (uint32_t i = 0; i < cnt; i++) {
		const char *nl = memchr(data + pos, '\n', len - pos);
		size_t line = nl ? (size_t)(nl - (data + pos)) : len - pos;

		if (!json_is_blank(data + pos, line)) {
			r = json_line_get(fs, h, data + pos, line, &b->arena, &b->jsons[b->cnt],
					  why);
			if (r)
				return r;
			if (b->arena.len > arena_max)
				return reject_large_write(arena_max - len, why);
			b->cnt++;
		}
		pos += line + 1;
	}
	/* The arena no longer grows, so pointers into it stay valid. */
	for (uint32_t i = 0; i < b->cnt; i++) {
		r = place_json(fs, h, &b->arena, &b->jsons[i], &b->recs[i], &b->parts[i], why);
		if (r)
			return r;
	}
	return 0;
}

/* Sends all records of the write that have no key and no partition to one partition. */
static void place_others(struct fs *fs, struct be_topic *t, struct batch_of *b, size_t len)
{
	uint32_t part = UINT32_MAX;

	for (uint32_t i = 0; i < b->cnt; i++) {
		if (b->parts[i] != UINT32_MAX)
			continue;
		if (part == UINT32_MAX)
			part = relay_partition_next(fs, t, len);
		b->parts[i] = part;
	}
}

static int append_part(struct fs *fs, struct handle *h, struct be_partition *p,
		       const struct record *recs, uint32_t cnt, const struct be_numbered *n,
		       struct be_why *why)
{
	/* A batch gets one acknowledgement, because its other offsets follow from the first. */
	uint32_t ack_cnt = h->view.format == VIEW_BATCH ? 1 : cnt;
	struct part_appended done;
	int r = 0;

	if (h->transaction)
		return be_txn_append(h->transaction, p, recs, cnt, n, why);
	/* A numbered append is safe to repeat after a restart, so the relay need not know it. */
	if (is_conditional(h))
		r = conditional_append(fs, h, recs, cnt, &done, why);
	else if (n->is_once)
		r = part_append(p, PART_RECORDS(recs, cnt),
				&(struct part_origin){ .kind = n->is_checked ? ORIGIN_IDEMPOTENT
									     : ORIGIN_UNCHECKED,
						       .sender = n->producer,
						       .sequence = n->sequence,
						       .epoch = n->epoch },
				NULL, &done, why);
	else
		r = relay_append(fs, p, PART_RECORDS(recs, cnt), NULL, &done, why);
	if (r)
		return r;
	produce_has_written(h, p);
	for (uint32_t i = 0; i < ack_cnt && h->mode == READ_ANSWERS; i++)
		rdwr_answer(h, p, &done, i, recs[i].timestamp_ms);
	return 0;
}

/* An append returns only its first timestamp. If that is the client's, the acknowledgments of the
 * records without one need a time that is known here. */
static void stamp_for_acks(struct fs *fs, const struct handle *h, struct record *recs, uint32_t cnt)
{
	if (h->mode != READ_ANSWERS || h->view.format == VIEW_BATCH ||
	    recs->timestamp_ms == RECORD_NO_TIMESTAMP)
		return;
	for (uint32_t i = 1; i < cnt; i++)
		if (recs[i].timestamp_ms == RECORD_NO_TIMESTAMP)
			recs[i].timestamp_ms = be_now_ms(fs->host);
}

/* Checks that every target partition can accept its records. */
static int check_batch(struct fs *fs, struct handle *h, const struct batch_of *b,
		       struct be_why *why)
{
	int r = h->transaction ? be_txn_room(h->transaction, b->recs, b->cnt, why) : 0;
	/* A retry is acknowledged even if new records would be rejected. So is a replay that the
	 * previous process has begun to store. */
	bool is_retry =
		!h->transaction && (b->number.is_once || (fs->relay && fs->relay->again_cnt));

	for (uint32_t i = 0; !r && i < b->cnt; i++) {
		struct be_partition *p = produce_open_part(fs, h, b->parts[i], why, &r);

		if (p && (!i || b->parts[i] != b->parts[i - 1]) && !is_retry)
			r = part_check(p, why);
	}
	return r;
}

/* The records for a replicated partition must fit in one batch, because a failover could keep some
 * batches of a write and lose others. A conditional write is also a single batch. */
static int check_lengths(const struct handle *h, const struct batch_of *b, const uint32_t *first,
			 const uint32_t *next, struct be_why *why)
{
	for (uint32_t i = 0; i < b->cnt; i++) {
		uint64_t len = 0;

		if (first[b->parts[i]] != i + 1 ||
		    (!part_is_replicated(h->topic->parts[b->parts[i]]) && !is_conditional(h)))
			continue;
		for (uint32_t j = i + 1; j; j = next[j - 1])
			len += record_stored_len(&b->recs[j - 1]);
		if (len > CLIENT_BATCH_MAX)
			return reject_large_write(CLIENT_BATCH_MAX, why);
	}
	return 0;
}

/*
 * Appends one batch per partition, in the order of their first records, or several if a partition
 * without other replicas gets more than CLIENT_BATCH_MAX. All checks come before the first append.
 * A failure after that append is reported as EHOSTUNREACH.
 */
static int append_batch(struct fs *fs, struct handle *h, struct batch_of *b, struct be_why *why)
{
	struct record *group = calloc(b->cnt, sizeof(*group));
	uint32_t *first = calloc(h->topic->part_cnt, sizeof(*first));
	uint32_t *next = calloc(b->cnt, sizeof(*next));
	bool began = false;
	int r = group && first && next ? check_batch(fs, h, b, why) : -ENOMEM;

	if (!r) {
		partition_chain(b->parts, b->cnt, first, next);
		r = check_lengths(h, b, first, next, why);
	}
	for (uint32_t i = 0; !r && i < b->cnt; i++) {
		uint32_t cnt = 0, j = i + 1;

		if (first[b->parts[i]] != j)
			continue;
		for (uint64_t len = 0; j; j = next[j - 1]) {
			len += record_stored_len(&b->recs[j - 1]);
			if (cnt && len > CLIENT_BATCH_MAX)
				break;
			group[cnt++] = b->recs[j - 1];
		}
		first[b->parts[i]] = j; /* the start of the partition's next batch */
		stamp_for_acks(fs, h, group, cnt);
		r = append_part(fs, h, h->topic->parts[b->parts[i]], group, cnt, &b->number, why);
		if (r && began)
			r = -EHOSTUNREACH;
		began = true;
	}
	free(group);
	free(first);
	free(next);
	return r;
}

int batch_append_json(struct fs *fs, struct handle *h, const char *data, size_t len, uint32_t cnt,
		      struct be_why *why)
{
	struct batch_of b;
	int r = batch_init(&b, cnt, true);

	if (r)
		return r;
	r = decode_json(fs, h, data, len, cnt, &b, why);
	if (!r && b.cnt) {
		place_others(fs, h->topic, &b, len);
		r = append_batch(fs, h, &b, why);
	}
	if (!r)
		producer_of(h)->left_cnt += cnt - b.cnt;
	batch_fini(&b);
	return r;
}

/* Appends each line as the value of a record that is otherwise like `model`. The partition is used
 * if the model has no key. */
static int append_like(struct fs *fs, struct handle *h, const struct record *model,
		       uint32_t partition, struct word lines, uint32_t cnt, struct be_why *why)
{
	const char *data = lines.text;
	struct batch_of b;
	size_t pos = 0;
	int r = batch_init(&b, cnt, false);

	if (r)
		return r;
	for (uint32_t i = 0; i < cnt; i++) {
		const char *nl = memchr(data + pos, '\n', lines.len - pos);
		size_t line = nl ? (size_t)(nl - (data + pos)) : lines.len - pos;

		b.recs[i] = *model;
		b.recs[i].value = (const uint8_t *)data + pos;
		b.recs[i].value_len = (uint32_t)line;
		b.recs[i].timestamp_ms = RECORD_NO_TIMESTAMP;
		b.recs[i].offset = -1;
		b.parts[i] = model->key ? partition_of_key(h->topic, model->key, model->key_len,
							   data + pos, line)
					: partition;
		pos += line + 1;
	}
	b.cnt = cnt;
	r = check_values(h->topic, &b, why);
	if (!r)
		r = append_batch(fs, h, &b, why);
	batch_fini(&b);
	return r;
}

/* Appends the lines written to by-key/KEY or keys/KEY/all, each as a record with that key. */
int batch_append_keyed(struct fs *fs, struct handle *h, const char *data, size_t len, uint32_t cnt,
		       struct be_why *why)
{
	const struct record model = { .key = produce_key(h).data,
				      .key_len = (uint32_t)produce_key(h).len };

	return append_like(fs, h, &model, 0, (struct word){ data, len }, cnt, why);
}

/* Appends the lines written to a partition, each as a record without a key. */
int batch_append_lines(struct fs *fs, struct handle *h, const char *data, size_t len, uint32_t cnt,
		       struct be_why *why)
{
	const struct record model = { .key_len = RECORD_NULL };

	return append_like(fs, h, &model, h->part->number, (struct word){ data, len }, cnt, why);
}

int batch_check_delay(const struct handle *h, int64_t *ret_ms, struct be_why *why)
{
	int64_t limit_ms = h->topic->retention_ms;
	int r = duration_parse(h->name, ret_ms);

	if (r)
		return why_fail(why, r, "%s",
				r == -ERANGE ? "the delay is longer than 100 years"
					     : "invalid delay; expected " DURATION_FORM);
	if (limit_ms < 0 || *ret_ms <= limit_ms)
		return 0;
	return why_fail(
		why, -ERANGE,
		"the delay is longer than retention.ms (%lld), so the record would be deleted "
		"before it is due",
		(long long)limit_ms);
}

/* Appends the lines written to after/DURATION, each as a record with the header deliver-at. */
int batch_append_delayed(struct fs *fs, struct handle *h, const char *data, size_t len,
			 uint32_t cnt, struct be_why *why)
{
	struct record model = { .key_len = RECORD_NULL };
	struct buf header = { 0 };
	int64_t delay_ms = 0;
	char due[24];
	int r = batch_check_delay(h, &delay_ms, why);

	if (!r)
		r = produce_check_keyless(h->topic, why);
	if (r)
		return r;
	/* The clock is rounded down, and a record must not be early. */
	snprintf(due, sizeof(due), "%lld",
		 (long long)be_now_ms(fs->host) + delay_ms + (delay_ms > 0));
	record_header_put(&header, RECORD_DELIVER_AT, strlen(RECORD_DELIVER_AT), due,
			  (uint32_t)strlen(due));
	model.headers = header.data;
	model.headers_len = (uint32_t)header.len;
	r = buf_err(&header);
	if (!r)
		r = append_like(fs, h, &model, relay_partition_next(fs, h->topic, len),
				(struct word){ data, len }, cnt, why);
	buf_fini(&header);
	return r;
}

int batch_append_msg(struct fs *fs, struct handle *h, const char *data, size_t len,
		     struct be_why *why)
{
	struct record rec = { .value = (const uint8_t *)data,
			      .value_len = (uint32_t)len,
			      .key_len = RECORD_NULL,
			      .timestamp_ms = RECORD_NO_TIMESTAMP,
			      .offset = -1 };
	struct be_partition *p;
	int r;

	if (len > ATOMIC_WRITE_MAX || len > h->topic->max_message_bytes)
		return why_fail(why, -EMSGSIZE, "a record of %zu bytes is larger than %u", len,
				MIN(ATOMIC_WRITE_MAX, h->topic->max_message_bytes));
	if (h->key)
		r = set_key(h, &rec, why)
			    ?: batch_check_size(&rec, h->topic->max_message_bytes, why);
	else
		r = produce_check_keyless(h->topic, why);
	if (!r)
		r = batch_check_value(h->topic, &rec, why);
	if (r)
		return r;
	p = produce_open_part(fs, h,
			      h->part ? h->part->number : relay_partition_next(fs, h->topic, len),
			      why, &r);
	return p ? append_part(fs, h, p, &rec, 1, &(struct be_numbered){ .producer = -1 }, why) : r;
}

/* ---- Kafka batches ---- */

/* The largest batch accepted. Unless it comes from a Kafka producer, that is the size of one write
 * or of the topic's largest record, plus overhead. */
static size_t wire_max(const struct be_topic *t, const void *data, size_t len)
{
	if (wire_is_produced(data, len))
		return WIRE_PRODUCED_MAX;
	return MAX(t->max_message_bytes, ATOMIC_WRITE_MAX) + 64 * KIB;
}

static const char *why_unsupported(const struct wire_batch *w)
{
	if (w->attributes & WIRE_COMPRESSION)
		return "compressed batches are accepted only by `topicfs kafka`, not by the mount";
	if (w->attributes & (WIRE_CONTROL | WIRE_TRANSACTIONAL))
		return "it is part of a transaction";
	return NULL;
}

/* Counts the bytes of data that form complete batches, and the records in them. */
static int measure_wire(const struct be_topic *t, const uint8_t *data, size_t len, size_t *ret_len,
			uint64_t *ret_cnt, struct be_why *why)
{
	struct wire_batch w;
	size_t pos = 0;

	*ret_cnt = 0;
	for (;;) {
		int64_t whole = wire_batch_len(data + pos, len - pos);
		size_t max = wire_max(t, data + pos, len - pos);
		const char *fault = "its length is wrong";

		if (whole > (int64_t)max)
			return why_fail(why, -EMSGSIZE,
					"a batch of %lld bytes exceeds the limit of %zu",
					(long long)whole, max);
		if (whole >= 0 && (!whole || (size_t)whole > len - pos))
			break;
		if (whole > 0 && !wire_get_batch(data + pos, len - pos, &w, &fault))
			fault = why_unsupported(&w);
		if (fault)
			return why_fail(why, -EINVAL, "the batch at byte %zu: %s", pos, fault);
		*ret_cnt += w.cnt;
		pos += w.len;
	}
	*ret_len = pos;
	return 0;
}

/* A producer numbers its records per partition, and restarts the numbers in each epoch. */
static struct be_numbered number_of(const struct wire_batch *w)
{
	if (w->producer_id < 0 || w->base_sequence < 0)
		return (struct be_numbered){ .producer = -1 };
	return (struct be_numbered){
		.producer = sequence_client_id(w->producer_id, (uint16_t)w->producer_epoch),
		.sequence = (uint32_t)w->base_sequence,
		.epoch = (uint16_t)w->producer_epoch,
		.is_checked = w->base_offset == WIRE_PRODUCED,
		.is_once = w->leader_epoch == WIRE_ONCE,
	};
}

/* The records of a write are deduplicated together, by the numbers of its first batch. A later
 * batch with unrelated numbers could therefore be dropped as a duplicate, or be stored twice. */
static int check_continues(const struct handle *h, const struct batch_of *b,
			   const struct wire_batch *w, struct be_why *why)
{
	const struct be_numbered first = b->number, next = number_of(w);

	if (h->transaction ? first.producer < 0 && next.producer < 0
			   : !first.is_once && !next.is_once)
		return 0;
	if (next.producer == first.producer && (h->transaction || next.is_once == first.is_once) &&
	    next.sequence == sequence_add(first.sequence, b->cnt))
		return 0;
	return why_fail(
		why, -EINVAL,
		"idempotent batches in one write must have the same producer and consecutive "
		"sequence numbers; write them separately");
}

/* A batch does not name its partition, so a copy would scatter its records that have no key. */
static int check_unplaced_copy(const struct be_topic *t, struct be_why *why)
{
	if (t->part_cnt == 1)
		return 0;
	return why_fail(
		why, -EINVAL,
		"a copied record without a key would lose its order: copy all.json, or each "
		"N.batch to an N.batch");
}

/* Decodes the records of one batch that measure_wire() has accepted. */
static int decode_wire(struct fs *fs, struct handle *h, const struct wire_batch *w,
		       struct batch_of *b, struct be_why *why)
{
	/* A batch copied from a log has a leader epoch, and skips the check of the time unit. */
	bool is_new = w->leader_epoch <= 0;
	struct cursor c = cur_of(w->records, w->records_len);
	int r = 0;

	for (uint32_t i = 0; !r && i < w->cnt; i++) {
		struct record *rec = &b->recs[b->cnt];

		r = wire_get_record(&c, w, &b->arena, rec) ?: set_key(h, rec, why);
		if (!r)
			r = batch_check_size(rec, h->topic->max_message_bytes, why);
		if (!r && rec->key_len == RECORD_NULL)
			r = produce_check_keyless(h->topic, why);
		if (!r)
			r = batch_check_time(h->topic, be_now_ms(fs->host), rec->timestamp_ms,
					     is_new, why);
		if (!r && h->part)
			r = topic_check_home(h->topic, h->part->number, rec, why);
		if (!r && !is_new && !h->part && rec->key_len == RECORD_NULL)
			r = check_unplaced_copy(h->topic, why);
		b->parts[b->cnt++] = h->part ? h->part->number : part_of_key(h->topic, rec);
	}
	if (r != -EBADMSG && (r || !cur_left(&c)))
		return r;
	return why_fail(why, -EINVAL, "a record of the batch is malformed");
}

/* Appends complete batches that hold cnt records. Rejects them all if one is invalid. */
static int append_wire(struct fs *fs, struct handle *h, const uint8_t *data, size_t len,
		       uint64_t cnt, struct be_why *why)
{
	const char *fault;
	struct wire_batch w;
	struct batch_of b;
	size_t headers = 0;
	int r;

	if (cnt > BATCH_RECORD_CNT_MAX)
		return why_fail(why, -EMSGSIZE, "%llu records are too many for one write",
				(unsigned long long)cnt);
	r = batch_init(&b, (uint32_t)cnt, false);
	for (size_t pos = 0; !r && pos < len; pos += w.len) {
		r = wire_get_batch(data + pos, len - pos, &w, &fault);
		if (!r && !pos && h->part)
			b.number = number_of(&w);
		if (!r && pos && h->part)
			r = check_continues(h, &b, &w, why);
		if (!r)
			r = decode_wire(fs, h, &w, &b, why);
	}
	/* The arena no longer grows, so pointers into it stay valid. */
	for (uint32_t i = 0; !r && i < b.cnt; i++) {
		b.recs[i].headers = b.arena.data + headers;
		headers += b.recs[i].headers_len;
	}
	if (!r && b.number.is_once && is_conditional(h))
		r = why_fail(why, -EINVAL,
			     "an idempotent producer's batch cannot have an expected offset");
	if (!r)
		r = part_check_len(b.recs, b.cnt, CLIENT_BATCH_MAX, why);
	if (!r)
		r = check_values(h->topic, &b, why);
	if (!r && b.cnt) {
		place_others(fs, h->topic, &b, len);
		r = append_batch(fs, h, &b, why);
	}
	batch_fini(&b);
	return r;
}

enum part_until batch_wire_until(const struct handle *h, const char *data, size_t len,
				 enum part_until until)
{
	const struct buf *tail = &producer_of(h)->tail;
	const void *head = tail->len ? (const void *)tail->data : data;
	size_t head_len = tail->len ? tail->len : len;

	if (!wire_is_produced(head, head_len))
		return until;
	if (wire_batch_len(head, head_len) > (int64_t)(tail->len + len))
		return PART_TAKEN;
	return wire_is_idempotent(head, head_len) && h->part && part_is_replicated(h->part)
		       ? PART_COMMITTED
		       : until;
}

int batch_append_wire(struct fs *fs, struct handle *h, const char *data, size_t len,
		      struct be_why *why)
{
	struct buf *tail = &producer_of(h)->tail;
	const uint8_t *all = (const uint8_t *)data;
	size_t kept = tail->len, whole = 0;
	uint64_t cnt = 0;
	int r;

	if (kept) {
		buf_put(tail, data, len);
		all = tail->data;
		len = tail->len;
	}
	r = buf_err(tail);
	if (!r)
		r = measure_wire(h->topic, all, len, &whole, &cnt, why);
	if (!r && whole < len && is_conditional(h))
		r = conditional_reject_partial(h, "batch", why);
	if (!r && !kept)
		r = buf_reserve(tail, len - whole);
	if (!r && cnt)
		r = append_wire(fs, h, all, whole, cnt, why);
	if (r || whole)
		produce_tail_changed(producer_of(h));
	if (r) {
		/* After invalid bytes, the buffered start of a batch is useless. */
		tail->len = produce_is_for_bytes(r) ? 0 : kept;
		tail->err = 0;
	} else if (kept) {
		buf_consume(tail, whole);
	} else {
		buf_put(tail, all + whole, len - whole);
	}
	return r;
}
