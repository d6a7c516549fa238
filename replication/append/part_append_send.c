/*
 * The sender's side of appends to a replicated partition. Each append is buffered until it is as
 * durable as its writer asked for, and is sent to the current leader, local or remote.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"
#include "lib/base/producer_id.h"
#include "replication/append/part_claim.h"
#include "replication/append/part_receipts.h"
#include "replication/keys/part_key_log.h"
#include "store/replica/sequences.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* An append may be lost, so it is retried after this long without a response. */
#define RETRY_MS 2000
/* The retry delay if the other broker turned it away, perhaps not yet knowing that it leads. */
#define REJECTED_RETRY_MS 20

struct pending_append {
	size_t charged; /* its part of parts.pending_bytes */
	struct list link;
	struct append_head head;
	struct buf data;
	int64_t since_ms;
	int64_t due_ms; /* time of the next attempt; INT64_MIN: now */
	unsigned tries; /* attempts that were not rejected, and so may be stored now or later */
	int64_t end;	/* as leader: the offset after its records; -1: not appended yet */
	struct part_appended done; /* where it is stored, according to the current leader */
	uint64_t confirmation;	   /* part_lead_confirm(), if this leader has rejected it */
	bool is_canceled;	   /* it must not be sent again, and ends with an unknown outcome */
	bool is_taken;		   /* this leader has another record at its expected offset */
	bool is_private;	   /* it is conditional, and its writer has called part_wait() */
	bool is_promised;	   /* see receipts_promise() */
	int32_t first_epoch;	   /* the leader epoch in which it began */
	struct list waiters;
	uint64_t synced_ticks; /* when the local log had synced it, as the leader; otherwise 0 */
	/* For an append by key: the committed end when it began, and this leader's rejection. */
	int64_t known_end, conflict_end;
	int conflict_err;
};

/* An element of part_replica.answers. */
struct append_result {
	uint32_t ticket;
	struct part_appended done;
};
#define ANSWER_CNT 64U

struct waiter {
	struct list link;
	struct completion *token;
	uint64_t since_ticks; /* 0: the latency metrics do not count this wait */
	bool awaits_sync;
};

static void end_promise(struct part_replica *pr, struct pending_append *s, bool is_broken)
{
	if (s->is_promised)
		receipts_end_promise(pr->part, is_broken);
	s->is_promised = false;
}

static void pending_free(struct part_replica *pr, struct pending_append *s)
{
	end_promise(pr, s, true);
	LIST_FOREACH_SAFE(pos, tmp, &s->waiters) {
		ASSERT(parts_of(pr)->waiting_cnt);
		free(LIST_ENTRY(pos, struct waiter, link));
		parts_of(pr)->waiting_cnt--;
	}
	list_remove(&s->link);
	parts_of(pr)->pending_bytes -= s->charged;
	buf_fini(&s->data);
	free(s);
}

/* Keeps the final offset for part_answer(). */
static void remember(struct part_replica *pr, const struct pending_append *s)
{
	unsigned i = s->head.id % ANSWER_CNT;

	if (!s->head.cnt || s->head.term >= 0)
		return;
	pr->answers[i].ticket = s->head.id;
	pr->answers[i].done = s->done;
}

/* Whether these are a resumable producer's lines, which must follow its earlier ones. */
static bool continues_producer(const struct pending_append *s)
{
	return s->head.term >= 0 && s->head.is_lines;
}

/* Call this for an acknowledged append that will not be sent again. */
static void update_receipts(struct part_replica *pr, struct pending_append *s)
{
	const struct word data = { (const char *)s->data.data, s->data.len };
	/* Another sender's records may have been stored before this append began. */
	bool is_own =
		s->head.sender == parts_of(pr)->sender || s->head.origin == APPEND_CONDITIONAL;
	int32_t first_epoch = is_own ? s->first_epoch : -1;

	if (!s->head.cnt && data.len && s->head.origin != APPEND_CONDITIONAL)
		receipts_on_verified(pr->part, data, s->head.epoch,
				     (unsigned)MAX(s->done.timestamp_ms, 0));
	else if (s->head.cnt && !continues_producer(s) && s->head.until != PART_STABLE &&
		 s->done.offset >= 0)
		receipts_add(pr->part, first_epoch, s->head.epoch, s->done.offset + s->head.cnt);
	end_promise(pr, s, false);
}

/* Otherwise the next append would become the oldest, and the leader would accept the gap. */
static void cancel_later(struct part_replica *pr, const struct pending_append *failed)
{
	for (struct list *pos = failed->link.next; pos != &pr->sendings; pos = pos->next) {
		struct pending_append *s = LIST_ENTRY(pos, struct pending_append, link);

		s->is_canceled |= s->head.sender == failed->head.sender;
	}
}

/* Completes the append. Its waiters may append again from their callbacks. */
static void finish(struct part_replica *pr, struct pending_append *s, int err,
		   const struct be_why *why)
{
	struct parts *all = parts_of(pr);

	if (err && s->head.origin == APPEND_COMMIT)
		cancel_later(pr, s);
	list_remove(&s->link);
	if (!err) {
		remember(pr, s);
		update_receipts(pr, s);
	}
	LIST_FOREACH_ENTRY(const struct waiter, w, &s->waiters, link) {
		if (w->since_ticks)
			parts_time_wait(all, w->since_ticks, w->awaits_sync, s->synced_ticks);
		part_complete(all, w->token, err, why);
	}
	pending_free(pr, s);
}

struct part_origin part_next_origin(const struct be_partition *p,
				    const struct part_condition *condition)
{
	struct part_origin next = { .kind = ORIGIN_RESENT };
	uint8_t key[16];

	if (!p->replica)
		return next;
	next.sender = p->topic->all->sender;
	next.sequence = p->replica->sequence;
	if (!condition)
		return next;
	/* A rejected condition leaves a gap in the numbers, so each writer is a separate sender. */
	le64_store(key, (uint64_t)next.sender);
	le64_store(key + 8, condition->writer);
	next.sender = (int64_t)(hash_xxh3(key, sizeof(key)) & PRODUCER_ID_INTERNAL_MASK) | 1;
	next.sequence = p->replica->conditional_sequence;
	return next;
}

int64_t part_done_end(const struct be_partition *p)
{
	return p->replica->done_end;
}

/* Only a partition that this broker writes to needs the table. */
static bool make_answers(struct part_replica *pr)
{
	if (pr->answers)
		return true;
	pr->answers = calloc(ANSWER_CNT, sizeof(*pr->answers));
	for (unsigned i = 0; pr->answers && i < ANSWER_CNT; i++)
		pr->answers[i].ticket = i + 1; /* belongs in another slot, so it never matches */
	return pr->answers;
}

/* Returns an append without records, or NULL if there is no memory. */
static struct pending_append *pending_new(struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct part_replica *pr = part_wake(p) ? NULL : p->replica;
	struct pending_append *s = pr && make_answers(pr) ? calloc(1, sizeof(*s)) : NULL;

	if (!s)
		return NULL;
	/* Responses for the previous process may still arrive, so IDs start at the sender ID. */
	s->head = (struct append_head){ .sender = all->sender,
					.id = (uint32_t)all->sender + ++pr->id,
					.sequence = pr->sequence,
					.term = -1,
					.until = PART_COMMITTED };
	s->first_epoch = pr->r.set.epoch;
	s->since_ms = all->mono_ms;
	s->due_ms = INT64_MIN;
	s->end = -1;
	buf_init(&s->data);
	list_init(&s->link);
	list_init(&s->waiters);
	return s;
}

/* The append is from an earlier term of the producers' owner, so no leader will accept it. */
static bool is_outdated(const struct pending_append *s, int32_t term)
{
	return s->head.term >= 0 && s->head.term < term;
}

/* Whether the append is ORIGIN_RESENT. Those arrive in any order. */
static bool is_replayed(const struct part_replica *pr, const struct pending_append *s)
{
	return s->head.origin == APPEND_BROKER && s->head.term < 0 &&
	       s->head.sender != parts_of(pr)->sender;
}

/* The sequence number of this sender's oldest pending append. */
static uint32_t oldest(const struct part_replica *pr, const struct pending_append *s)
{
	uint32_t lowest = s->head.sequence;

	LIST_FOREACH_ENTRY(const struct pending_append, other, &pr->sendings, link) {
		if (other->head.sender != s->head.sender || is_outdated(other, s->head.term))
			continue;
		if (!is_replayed(pr, s))
			return other->head.sequence;
		if (sequence_diff(other->head.sequence, lowest) < 0)
			lowest = other->head.sequence;
	}
	return lowest;
}

static bool is_conflict_committed(const struct part_replica *pr, const struct pending_append *s)
{
	if (s->conflict_err)
		return pr->r.watermark >= s->conflict_end;
	return s->is_taken && pr->r.watermark > s->head.expected_off;
}

static int64_t retry_off(const struct part_replica *pr, const struct pending_append *s)
{
	bool is_end_void = pr->part->may_have_lost && s->first_epoch != pr->r.set.epoch;

	return s->tries ? MAX(s->head.expected_off, is_end_void ? 0 : s->known_end) : -1;
}

/* The decision is not made again, because a busy key's newest record may never be committed yet. */
static int report_key_conflict(struct part_replica *pr, struct pending_append *s,
			       struct be_why *why)
{
	if (s->conflict_err == APPEND_TOO_EARLY && !s->confirmation)
		s->confirmation = part_lead_confirm(parts_of(pr));
	if (s->confirmation && !part_lead_is_confirmed(parts_of(pr), s->confirmation))
		return -EAGAIN;
	key_log_explain_conflict(s->head.expected_off, s->conflict_end, why);
	return is_conflict_committed(pr, s) ? s->conflict_err : -EAGAIN;
}

/* Appends to the local log, as the leader. */
static int append_locally(struct part_replica *pr, struct pending_append *s, struct be_why *why)
{
	int r;

	PRE(s->end < 0);
	s->head.epoch = pr->r.set.epoch;
	s->head.oldest = oldest(pr, s);
	s->head.retry_off = retry_off(pr, s);
	s->tries++;
	if (s->conflict_err)
		return report_key_conflict(pr, s, why);
	r = part_lead_take(pr, &s->head, s->data.data, s->data.len, &s->done, &s->end, why);
	/* An append with an end offset is acknowledged, and one without is repeated. */
	POST(r ? s->end < 0 : s->end >= 0);
	if (append_is_key_conflict(&s->head, r)) {
		s->conflict_err = r;
		s->conflict_end = pr->conflict_end;
		return report_key_conflict(pr, s, why);
	}
	s->is_taken = append_is_taken(&s->head, r);
	if (s->is_taken && !is_conflict_committed(pr, s))
		return -EAGAIN;
	if (!part_lead_must_confirm(r) || part_lead_is_confirmed(parts_of(pr), s->confirmation))
		return r;
	if (!s->confirmation)
		s->confirmation = part_lead_confirm(parts_of(pr));
	return -EAGAIN;
}

/* Starts an append. A leader stores it at once, unless an earlier one may still be replayed
 * or it is conditional. Otherwise it is sent or stored at the end of the round. */
static int begin(struct part_replica *pr, struct pending_append *s, struct part_appended *ret,
		 struct be_why *why)
{
	bool may_overtake = is_replayed(pr, s) && s->head.sequence;
	int r = buf_err(&s->data);

	s->done.offset = -1;
	if (!r && replica_leads(&pr->r) && !may_overtake && s->head.origin != APPEND_CONDITIONAL)
		r = append_locally(pr, s, why);
	*ret = s->done;
	ret->is_provisional = true;
	ret->ticket = s->head.id;
	if (r == -EAGAIN || r == APPEND_OVERTAKING) {
		/* Earlier appends are still pending, or another broker is about to lead. */
		s->tries = 0;
		r = 0;
	}
	if (r) {
		if (s->head.sender == parts_of(pr)->sender)
			pr->sequence = s->head.sequence;
		pending_free(pr, s);
		return r;
	}
	s->is_promised = s->head.cnt && s->head.origin == APPEND_BROKER && s->head.term < 0 &&
			 pr->part->topic->acks != BE_ACKS_ALL;
	if (s->is_promised)
		receipts_promise(pr->part);
	s->charged = sizeof(*s) + s->data.cap;
	parts_of(pr)->pending_bytes += s->charged;
	list_put(&pr->sendings, &s->link);
	part_replica_touch(pr);
	return 0;
}

bool parts_are_congested(const struct parts *all)
{
	return all->pending_bytes > MIB && all->pending_bytes >= all->pending_max;
}

static void set_origin(struct be_partition *p, struct pending_append *s,
		       const struct part_origin *from)
{
	if (origin_is_numbered(from)) {
		part_put_numbers(p, from, &s->head);
	} else if (from->kind == ORIGIN_NEW) {
		p->replica->sequence = sequence_add(s->head.sequence, s->head.cnt);
	} else {
		s->head.sender = from->sender;
		s->head.sequence = from->sequence;
		s->head.term = from->kind == ORIGIN_PRODUCER ? from->term : -1;
	}
}

static void set_condition(struct be_partition *p, struct pending_append *s,
			  const struct part_origin *from, const struct part_condition *c)
{
	const struct part_origin numbers =
		from->kind == ORIGIN_RESENT ? *from : part_next_origin(p, c);

	s->head.origin = APPEND_CONDITIONAL;
	s->head.sender = numbers.sender;
	s->head.sequence = numbers.sequence;
	s->head.expected_off = c->offset;
	s->head.is_by_key = c->is_by_key;
	if (from->kind == ORIGIN_RESENT) {
		/* The previous process may have made an attempt, in any epoch. */
		s->tries = 1;
		s->first_epoch = -1;
		return;
	}
	s->known_end =
		MAX(p->remote ? part_remote_end(p) : p->replica->visible, p->replica->acked_end);
	p->replica->conditional_sequence = sequence_add(numbers.sequence, s->head.cnt);
}

int part_send(struct be_partition *p, const struct part_payload *what,
	      const struct part_origin *from, const struct part_condition *condition,
	      struct part_appended *ret, struct be_why *why)
{
	struct pending_append *s = pending_new(p);

	if (!s)
		return -ENOMEM;
	s->head.cnt = what->cnt;
	s->head.codec = part_payload_codec(what);
	s->head.is_lines = what->lines;
	s->head.is_compressed = what->batch;
	if (condition)
		set_condition(p, s, from, condition);
	else
		set_origin(p, s, from);
	if (what->lines) {
		buf_reserve(&s->data, what->len);
		for (int i = 0; i < what->piece_cnt; i++)
			buf_put(&s->data, what->lines[i].iov_base, what->lines[i].iov_len);
	} else if (what->batch) {
		compressed_put(&s->data, what->batch);
	} else {
		part_put_records(&s->data, what->recs, what->cnt);
	}
	return begin(p->replica, s, ret, why);
}

static bool is_durable(struct part_replica *pr, const struct pending_append *s)
{
	return s->end >= 0 && replica_leads(&pr->r) &&
	       part_replica_acknowledge(pr, (enum part_until)s->head.until, s->end);
}

/* Whether waiting for this append covers all appends so far: it is either unsent, or the last one
 * in the local log. */
static bool is_newest(const struct part_replica *pr, const struct pending_append *s)
{
	/* A commit waits for each of its appends, which must stay pending even as a duplicate. */
	if (s->head.origin == APPEND_COMMIT && list_is_empty(&s->waiters))
		return true;
	return s->end < 0 ? s->due_ms == INT64_MIN : s->end == pr->part->log->next_offset;
}

/* Waits until the append is as durable as `until`. */
static int wait_for(struct part_replica *pr, struct pending_append *s, enum part_until until,
		    struct completion *token)
{
	const struct be_topic *t = pr->part->topic;
	struct waiter *w;

	if (is_durable(pr, s)) {
		pr->done_end = s->end;
		remember(pr, s);
		/* A committed append needs no retry, so it can be freed. */
		if (until >= PART_COMMITTED && list_is_empty(&s->waiters)) {
			update_receipts(pr, s);
			pending_free(pr, s);
		}
		return 0;
	}
	w = malloc(sizeof(*w));
	if (!w)
		return -ENOMEM;
	/* With acks=1, the writer itself learns the outcome. */
	if (until == PART_WRITTEN)
		end_promise(pr, s, false);
	w->token = token;
	w->awaits_sync = until == PART_STABLE || (until == PART_COMMITTED && topic_syncs_each(t));
	w->since_ticks =
		!t->internal && (s->head.cnt || until == PART_STABLE) ? stopwatch_ticks() : 0;
	list_put(&s->waiters, &w->link);
	parts_of(pr)->waiting_cnt++;
	part_replica_touch(pr);
	return -EINPROGRESS;
}

int part_fence(struct be_partition *p, int32_t term, struct completion *token)
{
	struct pending_append *s = pending_new(p);
	struct part_appended done;
	struct be_why why = { 0 };
	int r;

	if (!s)
		return -ENOMEM;
	s->head.term = term;
	r = begin(p->replica, s, &done, &why);
	return r ? r : wait_for(p->replica, s, PART_COMMITTED, token);
}

int part_send_claim(struct be_partition *p, const struct claim_request *q, struct completion *token)
{
	struct pending_append *s = pending_new(p);
	struct part_appended done;
	struct be_why why = { 0 };
	int r;

	if (!s)
		return -ENOMEM;
	s->is_private = true;
	s->head.origin = APPEND_CONDITIONAL;
	s->head.is_by_key = true;
	s->head.until = PART_WRITTEN;
	s->head.expected_off = (int64_t)(q->id * 4 + q->op);
	buf_put(&s->data, q->key.data, q->key.len);
	/* The retry of a renewal would bring the claim back. */
	LIST_FOREACH(pos, &p->replica->sendings) {
		struct append_head *h = &LIST_ENTRY(pos, struct pending_append, link)->head;

		if (q->op == CLAIM_DROP && !h->cnt &&
		    (uint64_t)h->expected_off == q->id * 4 + CLAIM_RENEW)
			h->expected_off = s->head.expected_off;
	}
	r = begin(p->replica, s, &done, &why);
	return r ?: token ? wait_for(p->replica, s, PART_WRITTEN, token) : -EINPROGRESS;
}

/* The last append that a caller can wait for, or NULL. A conflict must reach only its own writer.
 */
static struct pending_append *last_awaitable(const struct part_replica *pr)
{
	for (struct list *pos = pr->sendings.prev; pos != &pr->sendings; pos = pos->prev)
		if (!LIST_ENTRY(pos, struct pending_append, link)->is_private)
			return LIST_ENTRY(pos, struct pending_append, link);
	return NULL;
}

int part_send_wait(struct be_partition *p, enum part_until until, struct completion *token)
{
	struct pending_append *s = p->is_dormant ? NULL : last_awaitable(p->replica);
	struct part_replica *pr;
	int r;

	if (until == PART_TAKEN || (until != PART_STABLE && !s))
		return 0;
	r = part_wake(p);
	if (r)
		return r;
	pr = p->replica;
	if (!s || (until == PART_STABLE && !is_newest(pr, s))) {
		struct part_appended done;
		struct be_why why = { 0 };

		s = pending_new(p);
		r = s ? begin(pr, s, &done, &why) : -ENOMEM;
		if (r)
			return r;
	}
	s->is_private = s->head.origin == APPEND_CONDITIONAL;
	if (until == PART_STABLE || (s->due_ms == INT64_MIN && list_is_empty(&s->waiters)))
		s->head.until = (uint8_t)until;
	if (until == PART_STABLE && s->end >= 0)
		part_replica_want_stable(pr, s->end);
	return wait_for(pr, s, until, token);
}

int part_verify_receipts(struct be_partition *p, struct completion *token)
{
	struct be_why why = { 0 };
	struct part_appended done;
	struct pending_append *s;
	int r;

	if (!receipts_are_due(p, part_leader_epoch(p)))
		return 0;
	s = pending_new(p);
	if (!s)
		return -ENOMEM;
	s->head.until = PART_STABLE;
	receipts_encode(p, &s->data);
	r = begin(p->replica, s, &done, &why);
	return r ? r : wait_for(p->replica, s, PART_STABLE, token);
}

/* ---- Retries and responses ---- */

void part_send_anew(struct part_replica *pr)
{
	LIST_FOREACH_ENTRY(struct pending_append, s, &pr->sendings, link) {
		s->end = -1;
		s->confirmation = 0;
		s->is_taken = false;
		s->conflict_err = 0;
		s->due_ms = INT64_MIN;
	}
}

void part_send_refused(struct part_replica *pr)
{
	LIST_FOREACH_ENTRY(struct pending_append, s, &pr->sendings, link)
		if (s->due_ms <= parts_of(pr)->mono_ms + REJECTED_RETRY_MS)
			s->due_ms = INT64_MIN;
	part_replica_touch(pr);
}

/* Whether an earlier attempt got no response. A claim has nothing to store. */
static bool may_be_stored(const struct pending_append *s)
{
	return s->tries >= 2 && (s->head.cnt || s->head.origin != APPEND_CONDITIONAL);
}

/* Whether this response ends the append. After an error, an earlier attempt may still be stored, so
 * retries continue until the outcome is known. */
static bool is_final(const struct pending_append *s, int err)
{
	if (err == -EAGAIN || err == APPEND_OVERTAKING)
		return false;
	if (s->head.is_by_key && err == -EHOSTUNREACH)
		return true;
	/* An idempotent producer does its own retries. Retrying does not resolve a conflict. */
	return !err || !may_be_stored(s) || s->head.origin == APPEND_IDEMPOTENT ||
	       append_is_taken(&s->head, err) || err == APPEND_TOO_EARLY;
}

/* Ends an append with the leader's response. After a rejection, an earlier attempt that got no
 * response may still be stored, unless another record is committed at its expected offset. */
static void conclude(struct part_replica *pr, struct pending_append *s, int err,
		     const struct be_why *why)
{
	struct be_why unknown;

	if (!err || !may_be_stored(s) || append_is_taken(&s->head, err)) {
		finish(pr, s,
		       err != APPEND_TOO_EARLY ? err
		       : s->head.is_by_key     ? APPEND_CONFLICT
					       : APPEND_PAST_END,
		       why);
		return;
	}
	snprintf(unknown.text, sizeof(unknown.text),
		 "an earlier attempt may be stored, and the retry was rejected: %.300s", why->text);
	finish(pr, s, -EHOSTUNREACH, &unknown);
}

/* Schedules a retry. The rejected attempt stored nothing, so it is not counted. */
static void retry(struct pending_append *s, int64_t due_ms)
{
	s->due_ms = due_ms;
	s->tries -= s->tries > 0;
}

/* As the leader: stores the append if necessary, and completes it once it is durable enough. */
static void step_leader(struct part_replica *pr, struct pending_append *s)
{
	struct be_why why = { 0 };
	int r = 0;

	if (s->end < 0 && parts_of(pr)->mono_ms < s->due_ms && !is_conflict_committed(pr, s) &&
	    !part_lead_is_confirmed(parts_of(pr), s->confirmation))
		return;
	if (s->end < 0)
		r = append_locally(pr, s, &why);
	if (!r && s->head.until == PART_STABLE)
		part_replica_want_stable(pr, s->end);
	pr->done_end = s->end;
	if (!r && !s->synced_ticks && pr->r.stable >= s->end)
		s->synced_ticks = stopwatch_ticks();
	if (!r && is_durable(pr, s))
		finish(pr, s, 0, NULL);
	else if (r && is_final(s, r))
		conclude(pr, s, r, &why);
	else if (r)
		retry(s, parts_of(pr)->mono_ms + REJECTED_RETRY_MS);
}

static void send_out(struct part_replica *pr, struct pending_append *s)
{
	struct parts *all = parts_of(pr);

	/* An offset from an earlier leader epoch is void. */
	PRE(!replica_leads(&pr->r) && s->end < 0);
	s->head.epoch = pr->r.set.epoch;
	s->head.oldest = oldest(pr, s);
	s->head.retry_off = retry_off(pr, s);
	s->due_ms = all->mono_ms + RETRY_MS;
	s->tries++;
	all->events.send(all->events.ctx, pr->part, pr->r.set.leader, &s->head, s->data.data,
			 s->data.len);
}

static void time_out(struct part_replica *pr, struct pending_append *s)
{
	struct be_why why;

	snprintf(why.text, sizeof(why.text),
		 "no leader responded within request.timeout.ms: the records may or may not have "
		 "been stored");
	finish(pr, s, -EHOSTUNREACH, &why);
}

void part_send_step(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);

	LIST_FOREACH_SAFE(pos, tmp, &pr->sendings) {
		struct pending_append *s = LIST_ENTRY(pos, struct pending_append, link);

		if (s->is_canceled || all->mono_ms - s->since_ms >= all->timeout_ms)
			time_out(pr, s);
		else if (continues_producer(s) && s->first_epoch != pr->r.set.epoch)
			finish(pr, s, -ECANCELED, NULL);
		else if (replica_leads(&pr->r))
			step_leader(pr, s);
		else if (pr->r.set.leader && all->mono_ms >= s->due_ms)
			send_out(pr, s);
	}
}

bool part_answer(const struct be_partition *p, uint32_t ticket, struct part_appended *ret)
{
	const struct part_replica *pr = p->replica;
	unsigned i = ticket % ANSWER_CNT;

	if (!pr->answers || pr->answers[i].ticket != ticket)
		return false;
	*ret = pr->answers[i].done;
	return true;
}

/* The leader lacks earlier records, so all appends are sent again. The gap can last, and each of
 * the later appends then reports it. Without a pause, the messages would multiply. */
static void resend_all(struct part_replica *pr)
{
	int64_t now_ms = parts_of(pr)->mono_ms;
	bool is_repeated = now_ms < pr->resend_ms;

	if (!is_repeated)
		pr->resend_ms = now_ms + REJECTED_RETRY_MS;
	LIST_FOREACH_ENTRY(struct pending_append, s, &pr->sendings, link)
		s->due_ms = is_repeated ? MIN(s->due_ms, pr->resend_ms) : INT64_MIN;
}

void part_on_answer(struct be_partition *p, const struct append_answer *a)
{
	struct part_replica *pr = p->replica;
	struct be_why why;

	if (!pr || p->is_dormant)
		return;
	if (a->err == APPEND_OVERTAKING)
		resend_all(pr);
	LIST_FOREACH_SAFE(pos, tmp, &pr->sendings) {
		struct pending_append *s = LIST_ENTRY(pos, struct pending_append, link);

		if (s->head.id != a->id || s->head.sender != a->sender)
			continue;
		if (a->err == APPEND_OVERTAKING) {
			retry(s, s->due_ms);
			continue;
		}
		if (!is_final(s, a->err)) {
			retry(s, parts_of(pr)->mono_ms + REJECTED_RETRY_MS);
			return;
		}
		s->done = (struct part_appended){ .offset = a->offset,
						  .timestamp_ms = a->timestamp_ms,
						  .is_stamped = a->is_stamped };
		pr->done_end = a->offset + s->head.cnt;
		if (!a->err && s->head.until >= PART_COMMITTED)
			part_source_on_acked(pr, pr->done_end, s->head.until != PART_REPLICATED);
		snprintf(why.text, sizeof(why.text), "%s", a->sentence);
		/* The next step ends the appends that a failure cancels. */
		if (a->err)
			part_replica_touch(pr);
		conclude(pr, s, a->err, &why);
		return;
	}
	part_replica_touch(pr);
}

void part_send_free(struct part_replica *pr, int err)
{
	LIST_FOREACH_SAFE(pos, tmp, &pr->sendings)
		finish(pr, LIST_ENTRY(pos, struct pending_append, link), err, NULL);
	free(pr->answers);
	pr->answers = NULL;
}
