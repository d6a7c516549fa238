/*
 * Appends to a partition and waits for durability; see part.h. Without replication, a record is
 * committed once it is written and, if the topic syncs, synced. part_append_send.c handles
 * replicated partitions.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "replication/append/part_flush_impl.h"
#include "replication/keys/part_key_log.h"
#include "replication/tier/part_tier_log.h"
#include "store/replica/sequences.h"

#include <errno.h>
#include <stdio.h>

bool parts_are_read_only(const struct parts *all)
{
	return all->is_read_only;
}

uint64_t parts_own_bytes(const struct parts *all)
{
	return all->own_bytes;
}

int part_check_writer(const struct be_partition *p, struct be_why *why)
{
	if (!p->is_mirror)
		return 0;
	return why_fail(why, -EROFS, MIRROR_TEXT);
}

int part_check(struct be_partition *p, struct be_why *why)
{
	return part_check_writer(p, why) ?: part_check_storage(p, why);
}

int part_check_storage(struct be_partition *p, struct be_why *why)
{
	int r;

	if (p->topic->all->is_read_only)
		return why_fail(why, -EROFS, READ_ONLY_TEXT);
	/* A remote leader reports a rejection in its response. */
	if (p->replica && !replica_leads(&p->replica->r))
		return 0;
	if (p->replica) {
		r = part_replica_check(p, why);
		return r == -EAGAIN ? 0 : r;
	}
	if (p->must_resume)
		return part_check_resumed(p, why);
	if (p->topic->min_insync_replicas > 1)
		return why_fail(why, -EROFS, "1 replica is in sync, but min.insync.replicas is %u",
				p->topic->min_insync_replicas);
	r = store_check_space(p->topic->all->store);
	if (r)
		snprintf(why->text, sizeof(why->text),
			 "the disk reserve is reached: free disk space or lower retention");
	return r;
}

void part_hide(struct be_partition *p)
{
	PRE(!p->replica);
	part_view(p);
	p->topic->all->hidden_cnt += !p->is_hidden;
	p->is_hidden = true;
}

void part_show(struct be_partition *p)
{
	struct parts *all = p->topic->all;

	if (!p->is_hidden)
		return;
	p->is_hidden = false;
	all->hidden_cnt--;
	part_view(p);
	parts_let_go(all);
	if (p->flush)
		part_flush_show(p->flush, true);
	if (p->log)
		all->events.on_risen(all->events.ctx, p, true);
}

void part_pin(struct be_partition *p, int64_t offset)
{
	if (p->log)
		p->log->pinned_offset =
			offset == INT64_MAX ? offset : MIN(p->log->pinned_offset, offset);
}

int64_t part_next_offset(struct be_partition *p)
{
	return p->shows_synced && !p->is_hidden ? part_written(p) : part_view(p)->end;
}

void part_hurry(const struct be_partition *p)
{
	if (p->is_hidden)
		p->topic->all->events.hurry(p->topic->all->events.ctx);
}

bool parts_have_backlog(const struct parts *all)
{
	return all->hidden_cnt || store_has_backlog(all->store);
}

/* A follower's disk may be stalled for good, and must not hold up appends to another leader. */
static bool is_behind(const struct be_partition *p)
{
	if (p->is_hidden)
		return true;
	return (!p->replica || replica_leads(&p->replica->r)) &&
	       (part_is_backlogged(p) || store_is_allocating(p->topic->all->store, p->log));
}

bool part_delays_appends(struct read_ctx *rc, const struct be_topic *t,
			 const struct be_partition *p)
{
	bool delays;

	if (!parts_have_backlog(t->all))
		return false;
	delays = p && is_behind(p);
	for (uint32_t i = 0; !p && !delays && i < t->part_cnt; i++)
		delays = is_behind(t->parts[i]);
	if (delays)
		rc->miss = MISS_HELD;
	return delays;
}

static void explain_error(const struct be_partition *p, int r, struct be_why *why)
{
	if (r && !*why->text)
		snprintf(why->text, sizeof(why->text), "the append failed: %s",
			 r == -EIO && *p->log->fault ? p->log->fault : log_errno_name(r));
}

/* Advances the view and wakes readers. is_own: the caller is in an operation that readers must not
 * interrupt. */
static void appended(struct be_partition *p, const struct plog_appended *done, bool is_own,
		     struct part_appended *ret)
{
	*ret = (struct part_appended){ .offset = done->base_offset,
				       .timestamp_ms = done->timestamp_ms,
				       .is_stamped = p->log->config.log_append_time };
	if (p->replica)
		part_replica_appended(p);
	else
		part_flush_on_appended(p, is_own);
}

int part_check_len(const struct record *recs, uint32_t cnt, uint64_t max, struct be_why *why)
{
	uint64_t len = 0;

	for (uint32_t i = 0; i < cnt; i++)
		len += record_stored_len(&recs[i]);
	if (len <= SCALED(max))
		return 0;
	return why_fail(why, -EMSGSIZE,
			"the batch would take %llu bytes in the log; the limit is %llu",
			(unsigned long long)len, (unsigned long long)SCALED(max));
}

int part_check_value(const struct be_topic *t, const void *value, size_t len, struct be_why *why)
{
	return t->schema ? t->all->events.check(t->all->events.ctx, t, value, len, why) : 0;
}

/* Only the first line may span several pieces; all other lines are in the last piece. */
int part_check_lines(const struct be_topic *t, const struct iovec *iov, int iov_cnt,
		     struct be_why *why)
{
	const struct iovec *last = &iov[iov_cnt - 1];
	const char *pos = last->iov_base, *end = pos + last->iov_len,
		   *nl = memchr(pos, '\n', last->iov_len);
	struct buf first = { 0 };
	int r;

	for (int i = 0; i < iov_cnt - 1; i++)
		buf_put(&first, iov[i].iov_base, iov[i].iov_len);
	if (first.len) {
		buf_put(&first, pos, (size_t)(nl - pos));
		pos = nl + 1;
	}
	r = buf_err(&first);
	if (!r && first.len)
		r = part_check_value(t, first.data, first.len, why);
	buf_fini(&first);
	for (; !r && pos < end; pos = nl + 1) {
		nl = memchr(pos, '\n', (size_t)(end - pos));
		r = part_check_value(t, pos, (size_t)(nl - pos), why);
	}
	return r;
}

/* The producer fields of a batch that this broker appends without part_dedup.c. */
static struct plog_producer label_of(const struct part_payload *what,
				     const struct part_origin *from)
{
	struct plog_producer label = { -1, -1, -1, PLOG_CODEC(part_payload_codec(what)) };

	if (from->kind != ORIGIN_PRODUCER && from->kind != ORIGIN_LABELED)
		return label;
	label.id = from->sender;
	label.base_sequence = (int32_t)from->sequence;
	label.epoch = from->names_last_byte ? SEQUENCE_LAST_BYTE : SEQUENCE_BYTES;
	if (from->kind == ORIGIN_LABELED)
		label.epoch = SEQUENCE_BROKER;
	return label;
}

/* Appends the records from index `skipped` on to an unreplicated partition. */
static int append_locally(struct be_partition *p, const struct part_payload *what, uint32_t skipped,
			  const struct plog_producer *label, struct part_appended *ret,
			  struct be_why *why)
{
	struct parts *all = p->topic->all;
	uint64_t start = stopwatch_ticks();
	struct plog_appended done;
	int r = part_check(p, why);

	if (!r && what->lines)
		r = store_append_lines(all->store, p->log, all->events.now_ms(all->events.ctx),
				       what->lines, what->piece_cnt, what->len, what->cnt, label,
				       what->may_defer, &done);
	else if (!r)
		r = part_store_payload(p, what, skipped, label, &done);
	explain_error(p, r, why);
	all->append_us = stopwatch_us(&all->clock, start);
	histogram_put(&all->appends, all->append_us);
	if (r)
		return r;
	/* The append is acknowledged at once, with consecutive offsets. */
	POST(!p->replica && done.base_offset + (what->cnt - skipped) == p->log->next_offset);
	p->records_in += what->cnt - skipped;
	p->bytes_in += what->len;
	appended(p, &done, false, ret);
	return 0;
}

static int check_key(struct be_partition *p, const struct record *recs, uint32_t cnt,
		     int64_t expected_off, struct be_why *why)
{
	struct record_key key;
	int64_t end;
	int r = part_common_key(recs, cnt, &key, why);

	if (!r)
		r = key_log_compare(p, part_view(p), key, expected_off, &end, why);
	return r == APPEND_TOO_EARLY ? APPEND_CONFLICT : r;
}

static int check_condition(struct be_partition *p, const struct part_payload *what,
			   const struct part_condition *c, struct be_why *why)
{
	int r = part_check(p, why);

	if (!r)
		r = c->is_by_key ? check_key(p, what->recs, what->cnt, c->offset, why)
				 : part_check_offset(p, c->offset, why);
	return r == APPEND_TOO_EARLY ? APPEND_PAST_END : r;
}

void part_put_numbers(const struct be_partition *p, const struct part_origin *from,
		      struct append_head *h)
{
	const bool is_kafkas = from->kind == ORIGIN_IDEMPOTENT || from->kind == ORIGIN_RESUMED;

	PRE(origin_is_numbered(from));
	h->sender = is_kafkas ? part_once_sender(p->topic, from->sender) : from->sender;
	h->sequence = from->sequence;
	h->producer_epoch = from->epoch;
	h->origin = from->kind == ORIGIN_IDEMPOTENT ? APPEND_IDEMPOTENT
		    : from->kind == ORIGIN_COMMIT   ? APPEND_COMMIT
						    : APPEND_UNCHECKED;
}

static int append_own(struct be_partition *p, const struct part_payload *what,
		      const struct plog_producer *label, struct part_appended *ret)
{
	struct parts *all = p->topic->all;
	struct plog_appended done;
	int r = store_append_internal(all->store, p->log, all->events.now_ms(all->events.ctx),
				      what->recs, what->cnt, label, &done);

	/* Callers wait for part_written() to become durable. */
	POST(r || done.base_offset + what->cnt == p->log->next_offset);
	if (disk_is_full(r) && p->replica)
		part_replica_on_full(p->replica);
	if (r)
		return r;
	if (!p->topic->internal) {
		p->records_in += what->cnt;
		p->bytes_in += p->log->end_pos - done.pos - what->cnt;
	}
	appended(p, &done, true, ret);
	return 0;
}

/* Appends those records that an unreplicated partition does not have yet. */
static int append_once(struct be_partition *p, const struct part_payload *what,
		       const struct part_origin *from, struct part_appended *ret,
		       struct be_why *why)
{
	struct append_head h = { .oldest = from->sequence,
				 .cnt = what->cnt,
				 .term = -1,
				 .codec = part_payload_codec(what) };
	struct plog_producer label;
	struct part_stored stored;
	int r;

	if (p->must_resume)
		return part_check_resumed(p, why);
	part_put_numbers(p, from, &h);
	do
		r = part_once_check(p, &h, &stored, why);
	while (r == -EAGAIN);
	if (!r && stored.is_restored)
		r = part_once_verify(p, &h, what, &stored);
	explain_error(p, r, why);
	if (!r && stored.cnt < what->cnt) {
		label = part_once_producer(&h, &stored);
		r = from->is_own ? append_own(p, what, &label, ret)
				 : append_locally(p, what, stored.cnt, &label, ret, why);
		if (!r)
			part_once_put(p, &h, &stored, 0);
	}
	if (!r && stored.cnt)
		*ret = stored.at;
	return r;
}

static int check_payload(const struct be_topic *t, const struct part_payload *what,
			 struct be_why *why)
{
	PRE(!!what->recs + !!what->batch + !!what->lines == 1);
	if (what->lines)
		return t->schema ? part_check_lines(t, what->lines, what->piece_cnt, why) : 0;
	return what->recs ? part_check_len(what->recs, what->cnt, BATCH_LEN_MAX, why) : 0;
}

enum append_verdict part_append(struct be_partition *p, const struct part_payload *what,
				const struct part_origin *from,
				const struct part_condition *condition, struct part_appended *ret,
				struct be_why *why)
{
	static const struct part_origin new_origin;
	struct plog_producer label;
	int r = check_payload(p->topic, what, why);

	from = from ? from : &new_origin;
	ERGO(condition, what->recs && from->kind <= ORIGIN_RESENT);
	ERGO(from->is_own, what->recs && !condition);
	ERGO(from->is_own && origin_is_numbered(from), !p->replica && from->kind == ORIGIN_COMMIT);
	if (r)
		return r;
	for (uint32_t i = 0; from->is_own && i < what->cnt; i++)
		p->topic->all->own_bytes += record_stored_len(&what->recs[i]);
	if (p->replica && !(from->is_own && replica_leads(&p->replica->r)))
		return part_send(p, what, from, condition, ret, why);
	/* A commit that hides the partition must finish first, because it reserves the offsets. */
	part_hurry(p);
	if (origin_is_numbered(from))
		return append_once(p, what, from, ret, why);
	label = label_of(what, from);
	if (from->is_own)
		return append_own(p, what, &label, ret);
	r = condition ? check_condition(p, what, condition, why) : 0;
	return r ? r : append_locally(p, what, 0, &label, ret, why);
}

int part_wait_internal(struct be_partition *p, enum part_until until, struct completion *token)
{
	struct parts *all = p->topic->all;

	if (p->replica)
		return part_send_wait(p, until, token);
	if (!part_must_sync(p, until, part_written(p)))
		return 0;
	part_flush_hurry(p);
	return store_fsync(all->store, p->log, all->events.now_ms(all->events.ctx),
			   completion_id(token));
}

static unsigned start_slot(const struct parts *all, struct completion *token)
{
	uint64_t id = completion_id(token);

	return (unsigned)(hash_xxh3(&id, sizeof(id)) % ARRAY_CNT(all->starts));
}

int part_wait(struct be_partition *p, enum part_until until, struct completion *token)
{
	struct parts *all = p->topic->all;
	bool is_local = !p->replica;
	int r = part_wait_internal(p, until, token);

	if (is_local && r == -EINPROGRESS) {
		unsigned i = start_slot(all, token);

		all->starts[i].token = token;
		all->starts[i].ticks = stopwatch_ticks();
		all->starts[i].is_internal = p->topic->internal;
	}
	return r;
}

void part_on_synced(struct parts *all, struct completion *token)
{
	unsigned i = start_slot(all, token);

	if (token && all->starts[i].token == token) {
		histogram_put(&all->syncs, stopwatch_us(&all->clock, all->starts[i].ticks));
		if (!all->starts[i].is_internal)
			parts_time(all, LATENCY_SYNC, all->starts[i].ticks);
	}
	part_complete(all, token, 0, NULL);
}
