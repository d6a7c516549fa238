/*
 * A leader's part in copies: what followers fetch, and what they are told beside.
 */
#include "replication/part_replica.h"

#include "base/log.h"
#include "store/copy.h"
#include "store/sequences_log.h"

/* Bytes of batches in one answer, but for a single larger one. */
#define ANSWER_BYTES (512U * KIB)
/* So long a new watermark waits for records to go with: who was just answered may write more. */
#define TELL_US 50

static struct parts *all_of(const struct part_replica *pr)
{
	return pr->part->topic->all;
}

static const struct replica_answer nothing = { .epoch = REPLICA_NOTHING, .watermark = -1 };

/* Where the follower's log and this one part, as replica_on_fetch() wants to know it. */
static int compare(struct part_replica *pr, const struct replica_fetch *f, int32_t *ret_own,
		   int32_t *ret_cut_epoch, int64_t *ret_cut_end)
{
	struct plog *log = pr->part->log;

	int r;

	*ret_own = *ret_cut_epoch = -1;
	*ret_cut_end = 0;
	r = f->end <= log->next_offset ? plog_epoch_before(log, f->end, ret_own) : 0;
	if (r || (*ret_own == f->last_epoch && f->end <= log->next_offset))
		return r;
	return plog_epoch_end(log, f->last_epoch, ret_cut_epoch, ret_cut_end);
}

/* Bytes that are not in memory are read in beside; the fetch is answered then. */
static void warm(struct part_replica *pr)
{
	struct parts *all = all_of(pr);

	/* It is the disk that is waited for, whatever somebody else has missed. */
	parts_miss(all, NULL, NULL, false);
	pr->is_cold = replica_wait_begin(pr, part_fetch(all, &pr->read_wait.done));
}

/* What follows that offset, in all->batches. Where nothing was appended since it was read last, for
 * another follower, it is there already. */
static int export_batches(struct part_replica *pr, int64_t offset)
{
	struct parts *all = all_of(pr);
	struct plog *log = pr->part->log;
	struct part_exported is = { .serial = pr->serial,
				    .epoch = pr->r.set.epoch,
				    .offset = offset,
				    .end = log->next_offset };
	bool was;
	int r;

	if (all->exported.serial == is.serial && all->exported.epoch == is.epoch &&
	    all->exported.offset == is.offset && all->exported.end == is.end)
		return 0;
	all->exported.serial = 0;
	buf_reset(&all->batches);
	was = part_may_block(all, false);
	r = store_export(all->store, log, offset, ANSWER_BYTES, &all->batches, &is.next);
	part_may_block(all, was);
	if (!r)
		all->exported = is;
	return r;
}

/* The follower will never see batches that retention or compaction has removed, so it gets their
 * senders instead. out stays empty if there are none; otherwise the batches follow them. */
static int put_senders(struct part_replica *pr, bool may_restart, size_t batches_len,
		       struct buf *out)
{
	struct parts *all = all_of(pr);
	struct plog *log = pr->part->log;
	struct copy_reader reader;
	int r = 0;

	if (may_restart && log->start_offset)
		r = store_export_sequences(all->store, log, 0, log->start_offset, out);
	else if (batches_len && !copy_reader_init(&reader, all->batches.data, batches_len) &&
		 reader.is_cleaned)
		r = store_export_sequences(all->store, log, reader.from, reader.next, out);
	if (r || !out->len)
		return r;
	if (batches_len)
		buf_put(out, all->batches.data, batches_len);
	return buf_err(out);
}

static void answer(struct part_replica *pr, unsigned i, struct replica_answer *a)
{
	struct parts *all = all_of(pr);
	const struct replica_fetch *f = &pr->fetches[i];
	struct plog *log = pr->part->log;
	/* A log whose records were all removed begins at its end: only that is told. */
	int64_t from = MAX(f->end, log->start_offset);
	bool has_more = !a->is_cut && from < log->next_offset && replica_is_fed(&pr->r, f);
	struct buf with_senders = { 0 };
	size_t len;
	int r = 0;

	PRE(replica_leads(&pr->r) && a->epoch == pr->r.set.epoch);
	/* A follower that is ahead must be told to truncate. */
	PRE(a->is_cut || f->end <= pr->r.end);
	a->start = log->start_offset;
	a->start_pos = log->start_pos;
	if (has_more)
		r = export_batches(pr, from);
	if (r == -EAGAIN) {
		warm(pr);
		return;
	}
	len = has_more ? all->batches.len : 0;
	if (!r)
		r = put_senders(pr, a->is_cut || f->end < log->start_offset, len, &with_senders);
	if (r) {
		LOG_AT(LOG_ERROR, log->dir, r, "records cannot be sent to broker %u: %s", f->node,
		       log->fault);
		buf_fini(&with_senders);
		return;
	}
	/* Whose fetch waits on is sent records as soon as there are any. */
	a->is_beside = !a->is_cut && (f->watermark >= 0 || !replica_is_fed(&pr->r, f)) &&
		       replica_is_beside(&pr->r, f);
	pr->is_waiting[i] = a->is_beside;
	if (a->is_beside)
		pr->fetches[i].watermark = MAX(f->watermark, a->watermark);
	pr->told_start[i] = log->start_offset;
	all->copies.out_bytes += len;
	all->events.give(all->events.ctx, pr->part, f->node, a,
			 with_senders.len ? with_senders.data : all->batches.data,
			 MAX(with_senders.len, len));
	buf_fini(&with_senders);
	/* What it asks for next is read while it takes this in. */
	if (has_more && all->exported.next < log->next_offset &&
	    export_batches(pr, all->exported.next) == -EAGAIN)
		warm(pr);
}

static bool has_news(const struct part_replica *pr, unsigned i)
{
	return pr->part->log->start_offset > pr->told_start[i] ||
	       replica_has_news(&pr->r, &pr->fetches[i]);
}

static void look_at_fetch(struct part_replica *pr, unsigned i)
{
	struct parts *all = all_of(pr);
	const struct replica_fetch *f = &pr->fetches[i];
	struct replica_answer a;
	int64_t cut_end;
	int32_t own, cut_epoch;
	int r = compare(pr, f, &own, &cut_epoch, &cut_end);

	if (r) {
		LOG_AT(LOG_ERROR, pr->part->log->dir, r,
		       "cannot read the leader epochs of the log");
		return;
	}
	if (!replica_on_fetch(&pr->r, all->mono_ms, f, own, cut_epoch, cut_end, &a)) {
		pr->is_waiting[i] = false;
		return;
	}
	if (a.is_cut || has_news(pr, i))
		answer(pr, i, &a);
}

void part_feed_begin(struct part_replica *pr)
{
	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (pr->is_waiting[i])
			look_at_fetch(pr, i);
}

void part_on_fetch(struct be_partition *p, const struct replica_fetch *f)
{
	struct part_replica *pr = p->replica;

	/* Who asks too early asks again: parts_on_everywhere(). */
	if (!pr)
		return;
	for (unsigned i = 0; i < pr->r.set.cnt; i++) {
		if (pr->r.set.v[i].node != f->node)
			continue;
		pr->fetches[i] = *f;
		pr->is_waiting[i] = true;
		if (p->log)
			look_at_fetch(pr, i);
	}
	if (p->log)
		part_replica_show(pr);
	part_replica_touch(pr);
}

/* Who heard of the present set before this leader did has asked, and sent appends, in vain. An
 * answer to nothing has it do so again at once. */
static void invite(struct part_replica *pr)
{
	struct parts *all = all_of(pr);

	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (pr->r.set.v[i].node != pr->r.self)
			all->events.give(all->events.ctx, pr->part, pr->r.set.v[i].node, &nothing,
					 NULL, 0);
	pr->has_invited = true;
}

/* Whether what that follower is to be told can wait. */
static bool may_be_late(struct part_replica *pr, unsigned i)
{
	struct parts *all = all_of(pr);

	if (pr->part->log->start_offset > pr->told_start[i] || pr->fetches[i].watermark < 0 ||
	    !replica_is_beside(&pr->r, &pr->fetches[i]))
		return false;
	if (list_is_empty(&pr->late)) {
		pr->late_us = all->mono_us;
		list_put(&all->late, &pr->late);
	}
	return all->mono_us - pr->late_us < TELL_US;
}

void part_feed_step(struct part_replica *pr)
{
	struct parts *all = all_of(pr);
	struct replica_proposal change;
	bool is_late = false;

	if (!pr->has_invited)
		invite(pr);
	for (unsigned i = 0; i < pr->r.set.cnt && !pr->is_cold; i++) {
		if (!pr->is_waiting[i] || !has_news(pr, i))
			continue;
		if (may_be_late(pr, i))
			is_late = true;
		else
			look_at_fetch(pr, i);
	}
	if (!is_late)
		list_remove(&pr->late);
	if (replica_propose(&pr->r, all->mono_ms, &change))
		all->events.propose(all->events.ctx, pr->part, &change);
}
