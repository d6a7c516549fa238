/*
 * The leader's side of appends, from its own mount and from other brokers. Retries are
 * deduplicated; see replication/core/senders.h.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "replication/append/part_claim.h"
#include "replication/append/part_receipts.h"
#include "replication/keys/part_key_log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* How long a disk is still treated as full, on a leader and on a follower. Without the longer
 * delay, a follower would leave and rejoin the ISR with each segment that retention deletes. */
#define FULL_MS 500
#define FOLLOWER_FULL_MS 5000
/* The disk reads in flight for the appends by key of one partition. */
#define KEY_LOADS_MAX 8U

/* A response to another broker's append that cannot be sent yet. */
struct pending_response {
	struct list link;
	uint32_t node;
	enum part_until until;
	int64_t end;
	uint64_t confirmation; /* the leadership confirmation to wait for, or 0 */
	struct append_answer answer;
};

/* ---- Admission checks ---- */

void part_replica_check_disk(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);

	if (store_check_space(all->store))
		pr->full_ms = all->mono_ms;
	replica_on_disk(&pr->r, all->mono_ms - pr->full_ms <
					(replica_leads(&pr->r) ? FULL_MS : FOLLOWER_FULL_MS));
}

static void explain_full(const struct replica *r, struct be_why *why)
{
	size_t len = (size_t)snprintf(why->text, sizeof(why->text), "the disk reserve is reached");
	const char *before = " on";

	for (unsigned i = 0; i < r->set.cnt; i++) {
		uint32_t node = r->set.v[i].node;

		if (!(node == r->self ? r->is_full : r->peers[i].is_full))
			continue;
		len += (size_t)snprintf(why->text + len, sizeof(why->text) - len, "%s broker %u",
					before, node);
		before = ",";
	}
	snprintf(why->text + len, sizeof(why->text) - len, ": free disk space or lower retention");
}

int part_replica_check(const struct be_partition *p, struct be_why *why)
{
	const struct replica *r = &p->replica->r;
	unsigned insync;
	int err;

	part_replica_check_disk(p->replica);
	err = replica_check(r, &insync);
	if (err == -EROFS)
		snprintf(why->text, sizeof(why->text),
			 "%u replica%s in sync, but min.insync.replicas is %u", insync,
			 insync == 1 ? " is" : "s are", r->set.min_insync);
	else if (err == -ENOSPC)
		explain_full(r, why);
	else if (err == -EAGAIN)
		part_replica_touch(p->replica);
	else if (err)
		snprintf(why->text, sizeof(why->text), "another broker leads %s-%u", p->topic->name,
			 p->number);
	return err;
}

void part_replica_on_full(struct part_replica *pr)
{
	pr->full_ms = parts_of(pr)->mono_ms;
	part_replica_touch(pr);
}

/* ---- Decoding and storing records ---- */

/* The decoded data of an append. `what` points to one of the other fields. */
struct decoded {
	struct part_payload what;
	struct compressed batch;
	struct record *recs; /* the caller frees them, even after a failure */
};

static int decode(const struct append_head *h, const void *data, size_t len, struct decoded *ret)
{
	struct cursor c;

	*ret = (struct decoded){ .what.cnt = h->cnt };
	cur_init(&c, data, len);
	if (h->is_compressed) {
		ret->what.batch = &ret->batch;
		ret->what.is_unchecked = h->is_restricted;
		return compressed_get(&c, &ret->batch) || cur_left(&c) || ret->batch.cnt != h->cnt
			       ? -EBADMSG
			       : 0;
	}
	if (h->cnt > len / RECORD_HEAD_LEN)
		return -EBADMSG;
	ret->what.recs = ret->recs = calloc(h->cnt, sizeof(*ret->recs));
	if (!ret->recs)
		return -ENOMEM;
	for (uint32_t i = 0; i < h->cnt; i++)
		if (!part_get_record(&c, &ret->recs[i]))
			return -EBADMSG;
	return cur_left(&c) ? -EBADMSG : 0;
}

static int append_records(struct part_replica *pr, const struct append_head *h, const void *data,
			  size_t len, const struct part_stored *stored, struct plog_appended *done)
{
	struct plog_producer producer = part_once_producer(h, stored);
	struct decoded d;
	int r = decode(h, data, len, &d);

	if (!r)
		r = part_store_payload(pr->part, &d.what, stored->cnt, &producer, done);
	free(d.recs);
	return r;
}

static int verify_retry(struct part_replica *pr, const struct append_head *h, const void *data,
			size_t len, struct part_stored *stored)
{
	struct decoded d;
	int r = decode(h, data, len, &d);

	if (!r)
		r = part_once_verify(pr->part, h, &d.what, stored);
	free(d.recs);
	return r;
}

static int append_lines(struct part_replica *pr, const struct append_head *h, const void *data,
			size_t len, struct plog_appended *done)
{
	struct iovec iov = { .iov_base = (void *)(uintptr_t)data, .iov_len = len };
	struct parts *all = parts_of(pr);
	const struct plog_producer producer = part_once_producer(h, &(struct part_stored){ 0 });
	int r = store_append_lines(all->store, pr->part->log, all->events.now_ms(all->events.ctx),
				   &iov, 1, len, h->cnt, &producer, false, done);

	if (!r)
		pr->part->bytes_in += len;
	return r;
}

static void on_key_loaded(struct part_replica *pr)
{
	pr->key_load_cnt--;
	pr->key_miss_cnt++;
	part_send_refused(pr);
}

/* Keeps nothing while it waits for the disk or the index. The sender retries after -EAGAIN, so the
 * lookup that decides is in the same step as the append. */
static int compare_key(struct part_replica *pr, struct record_key key, int64_t expected_off,
		       struct be_why *why)
{
	struct be_partition *p = pr->part;
	struct parts *all = parts_of(pr);
	struct read_ctx rc = { .may_block = pr->key_miss_cnt >= DISK_MISSES_MAX };
	int r = READ_STORE(
		&rc, p,
		key_log_compare(p, part_view(p), key, expected_off, &pr->conflict_end, why));

	if (r != -EAGAIN) {
		pr->key_miss_cnt = 0;
	} else if (pr->key_load_cnt < KEY_LOADS_MAX) {
		replica_wait_init(&pr->key_wait, pr, on_key_loaded);
		if (replica_wait_begin(pr, part_fetch(&rc, all, &pr->key_wait.done)))
			pr->key_load_cnt++;
		else
			pr->key_miss_cnt = DISK_MISSES_MAX;
	}
	return r == -EBUSY ? -EAGAIN : r;
}

static int check_key(struct part_replica *pr, const struct append_head *h, const void *data,
		     size_t len, const struct part_stored *stored, struct be_why *why)
{
	struct record_key key;
	struct decoded d;
	int r = decode(h, data, len, &d);

	if (!r)
		r = d.recs ? part_common_key(d.recs, h->cnt, &key, why) : -EBADMSG;
	/* A new leader may still have the view of another broker. */
	if (!r)
		r = pr->part->remote ? -EAGAIN : compare_key(pr, key, h->expected_off, why);
	free(d.recs);
	/* An earlier attempt may be the conflict, or may have been deleted since. Only a newest
	 * record at the expected offset proves that there was none. */
	if (stored->is_unknown &&
	    (r ? r == APPEND_CONFLICT || r == APPEND_TOO_EARLY : !h->expected_off))
		return why_fail(why, -EHOSTUNREACH,
				"the log no longer shows whether this write was already stored");
	return r;
}

static int admit(struct part_replica *pr, const struct append_head *h, struct be_why *why)
{
	/* A commit that was decided before the deletion must stay atomic if the topic is restored.
	 */
	if (pr->part->topic->entry && h->origin != APPEND_COMMIT && h->term < 0)
		return why_fail(why, -ESTALE, "the topic was deleted");
	if (h->is_denied)
		return why_fail(why, -EACCES, SCOPE_DENIED_TEXT);
	return part_check_writer(pr->part, why) ?: part_replica_check(pr->part, why);
}

static int serve_claim(struct part_replica *pr, const struct append_head *h, struct record_key key,
		       struct be_why *why)
{
	const struct claim_request q = { (enum claim_op)(h->expected_off % 4),
					 (uint64_t)h->expected_off / 4, key,
					 parts_of(pr)->mono_ms };
	int r = q.op <= CLAIM_TAKE || h->is_denied ? admit(pr, h, why) : 0;

	if (!r && q.op == CLAIM_TAKE)
		r = pr->part->remote ? -EAGAIN : compare_key(pr, key, 0, why);
	/* A creator that loses stores nothing, so the leader saves itself the confirmation. */
	if (r)
		return r == APPEND_TOO_EARLY ? APPEND_CONFLICT : r;
	pr->conflict_end = 0;
	return claims_apply(pr->part, &q, why);
}

static int store(struct part_replica *pr, const struct append_head *h, const void *data, size_t len,
		 const struct part_stored *stored, struct part_appended *ret, struct be_why *why)
{
	struct plog *log = pr->part->log;
	const uint64_t start = stopwatch_ticks();
	struct plog_appended done;
	int r = admit(pr, h, why);

	/* A log that lacks uploaded records would reuse their offsets. */
	PRE(!pr->part->must_resume);
	/* append_lines() cannot skip the records that are already stored. */
	ERGO(h->is_lines, !stored->cnt);
	if (!r && h->origin == APPEND_CONDITIONAL)
		r = h->is_by_key ? check_key(pr, h, data, len, stored, why)
				 : part_check_offset(pr->part, h->expected_off, why);
	if (!r)
		r = h->is_lines ? append_lines(pr, h, data, len, &done)
				: append_records(pr, h, data, len, stored, &done);
	if (disk_is_full(r) && !*why->text) {
		part_replica_on_full(pr);
		r = part_replica_check(pr->part, why);
		ASSERT(r); /* a replica with a full disk accepts no append */
	}
	if (r) {
		if (!*why->text)
			snprintf(why->text, sizeof(why->text), "the append failed: %s",
				 r == -EIO && *log->fault ? log->fault : log_errno_name(r));
		return r;
	}
	if (!pr->part->topic->internal)
		histogram_put(&parts_of(pr)->appends, stopwatch_us(&parts_of(pr)->clock, start));
	/* An append is atomic and contiguous. */
	POST(done.base_offset + (h->cnt - stored->cnt) == log->next_offset);
	*ret = (struct part_appended){ .offset = done.base_offset,
				       .timestamp_ms = done.timestamp_ms,
				       .is_stamped = log->config.log_append_time };
	pr->part->records_in += h->cnt - stored->cnt;
	part_once_put(pr->part, h, stored, len);
	if (h->until == PART_REPLICATED)
		pr->plain_end = log->next_offset;
	part_replica_appended(pr->part);
	return 0;
}

int part_lead_take(struct part_replica *pr, const struct append_head *h, const void *data,
		   size_t len, struct part_appended *ret, int64_t *ret_end, struct be_why *why)
{
	struct part_stored stored;
	int r;

	if (!pr->part->log || !replica_leads(&pr->r) || h->epoch != pr->r.set.epoch)
		return -EAGAIN;
	if (pr->part->must_resume)
		return -EAGAIN;
	/* The producers' owner has changed, or this broker does not know the new one yet. */
	if (h->term >= 0 &&
	    h->term != parts_of(pr)->events.term(parts_of(pr)->events.ctx, pr->part))
		return -EAGAIN;
	if (h->is_by_key && !h->cnt) {
		r = serve_claim(pr, h, (struct record_key){ len ? data : "", len }, why);
		*ret_end = r ? -1 : 0;
		return r;
	}
	r = part_once_check(pr->part, h, &stored, why);
	if (!r && stored.is_restored)
		r = verify_retry(pr, h, data, len, &stored);
	if (!r && stored.cnt < h->cnt)
		r = store(pr, h, data, len, &stored, ret, why);
	if (!r && !h->cnt && len) {
		ret->timestamp_ms = receipts_check(pr->part, (struct word){ data, len });
		r = (int)MIN(ret->timestamp_ms, 0);
	}
	if (r)
		return r;
	*ret_end = h->cnt && stored.cnt == h->cnt ? stored.end : pr->part->log->next_offset;
	if (stored.cnt)
		*ret = stored.at;
	else if (!h->cnt)
		ret->offset = *ret_end;
	/* The acknowledgement waits for *ret_end, so that must cover the offset that it reports. */
	POST(*ret_end <= pr->part->log->next_offset);
	ERGO(h->cnt, ret->offset < *ret_end);
	return 0;
}

/* ---- Confirming leadership ---- */

bool part_lead_must_confirm(int err)
{
	return err == APPEND_SEQUENCE_GAP || err == APPEND_UNKNOWN_PRODUCER ||
	       err == APPEND_TOO_EARLY;
}

uint64_t part_lead_confirm(struct parts *all)
{
	all->confirmations.wanted = all->confirmations.proposed + 1;
	return all->confirmations.wanted;
}

bool part_lead_is_confirmed(const struct parts *all, uint64_t confirmation)
{
	return confirmation && all->confirmations.done >= confirmation;
}

void parts_confirm_step(struct parts *all)
{
	if (all->confirmations.is_in_flight || all->confirmations.done >= all->confirmations.wanted)
		return;
	all->confirmations.proposed++;
	all->confirmations.is_in_flight = all->events.confirm(all->events.ctx);
}

void parts_on_confirmed(struct parts *all, int err)
{
	PRE(all->confirmations.is_in_flight);
	all->confirmations.is_in_flight = false;
	if (err)
		return;
	ASSERT(all->confirmations.done < all->confirmations.proposed);
	all->confirmations.done = all->confirmations.proposed;
	LIST_FOREACH(pos, &all->replicas)
		part_replica_touch(LIST_ENTRY(pos, struct part_replica, link));
}

/* ---- Appends from other brokers ---- */

static void respond(struct part_replica *pr, uint32_t node, const struct append_answer *a)
{
	struct parts *all = parts_of(pr);

	all->events.answer(all->events.ctx, pr->part, node, a);
}

static bool is_lines(const void *data, size_t len, uint32_t cnt)
{
	return len && ((const char *)data)[len - 1] == '\n' && hash_newline_cnt(data, len) == cnt;
}

void part_on_append(struct be_partition *p, uint32_t node, const struct append_head *h,
		    const void *data, size_t len)
{
	struct append_answer a = { .sender = h->sender, .id = h->id };
	struct part_replica *pr = part_wake(p) ? NULL : p->replica;
	struct part_appended done = { .offset = -1 };
	struct pending_response *due;
	struct be_why why = { 0 };
	int64_t end = 0;
	bool is_deferred;

	if (!pr)
		return;
	a.err = h->is_lines && !is_lines(data, len, h->cnt)
			? -EBADMSG
			: part_lead_take(pr, h, data, len, &done, &end, &why);
	snprintf(a.sentence, sizeof(a.sentence), "%.255s", why.text);
	is_deferred = !a.err || part_lead_must_confirm(a.err) || append_is_taken(h, a.err);
	due = is_deferred ? malloc(sizeof(*due)) : NULL;
	if (!due) {
		/* If there is no memory to defer the response, make the sender retry. */
		if (is_deferred)
			a.err = -EAGAIN;
		respond(pr, node, &a);
		return;
	}
	a.offset = done.offset;
	a.timestamp_ms = done.timestamp_ms;
	a.is_stamped = done.is_stamped;
	*due = (struct pending_response){
		.node = node, .until = (enum part_until)h->until, .end = end, .answer = a
	};
	list_put(&pr->answers_due, &due->link);
	if (append_is_key_conflict(h, a.err)) {
		due->until = PART_COMMITTED;
		due->end = pr->conflict_end;
		due->confirmation = a.err == APPEND_TOO_EARLY ? part_lead_confirm(parts_of(pr)) : 0;
	} else if (append_is_taken(h, a.err)) {
		due->until = PART_COMMITTED;
		due->end = h->expected_off + 1;
	} else if (a.err) {
		due->confirmation = part_lead_confirm(parts_of(pr));
	} else if (due->until == PART_STABLE) {
		part_replica_want_stable(pr, end);
	}
	part_replica_touch(pr);
}

void part_lead_step(struct part_replica *pr)
{
	/* Writers on other brokers are slowed down by their responses. */
	if (!list_is_empty(&pr->answers_due) && part_is_backlogged(pr->part))
		return;
	LIST_FOREACH_SAFE(pos, tmp, &pr->answers_due) {
		struct pending_response *due = LIST_ENTRY(pos, struct pending_response, link);

		if (due->confirmation ? !part_lead_is_confirmed(parts_of(pr), due->confirmation)
				      : !part_replica_acknowledge(pr, due->until, due->end))
			continue;
		if (due->confirmation && pr->r.watermark < due->end)
			continue;
		/* A follower's high watermark says nothing about records that it took as leader. */
		ASSERT(!pr->r.set.leader || replica_leads(&pr->r));
		respond(pr, due->node, &due->answer);
		list_remove(pos);
		free(due);
	}
}

void part_lead_end(struct part_replica *pr)
{
	part_once_forget(pr->part);
	LIST_FOREACH_SAFE(pos, tmp, &pr->answers_due) {
		list_remove(pos);
		free(LIST_ENTRY(pos, struct pending_response, link));
	}
}
