/*
 * Writes to a queue's `ack` and `reject`, and its dead letters.
 *
 * A write is checked completely before it is applied. A rejected record is first stored as dead, so
 * that no coordinator delivers it again. coordinator_letter.c then moves the dead records of a
 * partition to the dead-letter topic, one at a time.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/assert.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Records whose dead letters a write waits for. */
struct rejected {
	uint64_t topic; /* serial */
	uint32_t partition;
	int64_t from, to;
};

struct reject_wait {
	struct list link; /* queue->rejects */
	struct completion *token;
	struct buf ranges; /* struct rejected */
};

/* One write. */
struct acks {
	struct coord_queue *q;
	enum be_group_file file;
	const struct be_caller *caller;
	struct request_lines lines;
	struct be_why *why;
	int64_t record_cnt;
	int64_t released_cnt; /* leases that the lines without a topic have checked */
	struct buf rejected;  /* struct rejected */
	/* The current line. `part` is NULL if the queue does not use its topic. */
	struct ack_line line;
	struct be_partition *p;
	struct coord_part *part;
	struct queue_holder *holder;
};

static int parse_line(struct acks *a)
{
	char message[REQUEST_SENTENCE_LEN];
	struct reject_line l;
	bool is_ack = a->file == BE_GROUP_ACK;
	int r = is_ack ? ack_line_next(&a->lines, &a->line, message)
		       : reject_line_next(&a->lines, &l, message);

	if (r < 0)
		snprintf(a->why->text, sizeof(a->why->text), "%s", message);
	if (r <= 0 || is_ack)
		return r;
	a->line = (struct ack_line){ .verb = ACK_REJECT,
				     .partition = l.partition,
				     .from = MIN(l.offset, QUEUE_OFFSET_MAX),
				     .to = MIN(l.offset, QUEUE_OFFSET_MAX) + 1,
				     .reason = { l.reason, l.reason_len } };
	memcpy(a->line.topic, l.topic, sizeof(l.topic));
	return 1;
}

/* Returns 1 for a line, 0 at the end, or an errno with why. */
static int next_line(struct acks *a)
{
	const struct ack_line *l = &a->line;
	struct be_topic *t;
	int r = parse_line(a);

	if (r <= 0)
		return r;
	a->holder = *l->holder ? holder_find(a->q, l->holder, false) : NULL;
	a->part = NULL;
	if (!*l->topic)
		return 1;
	r = coord_find_partition(a->q->c, l->topic, l->partition, &a->p, a->why);
	if (r)
		return r;
	t = a->p->topic;
	if (feed_find(a->q, t) || group_offset_find(a->q->g->core, t->id, l->partition))
		a->part = feed_get(a->q, t)->parts[l->partition];
	return 1;
}

/* Process IDs are compared per mount, because a forwarded one has a base that can change. */
static bool is_callers(const struct be_worker *w, const struct be_caller *c)
{
	int32_t tgid = c->tgid % SESSION_FOREIGN;

	return w->node == c->node && !session_is_hidden(c->tgid) &&
	       (w->opened_tgid == tgid || w->last_tgid == tgid);
}

/* The record's entry if the line's sender has its lease, or else NULL. */
static struct queue_entry *find_lease(const struct acks *a, int64_t off)
{
	struct queue_entry *e = a->part ? queue_find(&a->part->q, off) : NULL;

	if (!e || !e->holder)
		return NULL;
	if (a->line.token)
		return e->lease.token == a->line.token ? e : NULL;
	if (*a->line.holder)
		return e->holder == a->holder ? e : NULL;
	return e->holder->owner && is_callers(e->holder->owner, a->caller) ? e : NULL;
}

/* The record's entry if the line accepts it with the token of its expired lease, or else NULL. */
static struct queue_entry *find_late(const struct acks *a, int64_t off)
{
	bool applies = a->part && a->line.verb == ACK_ACCEPT && a->line.token;
	struct queue_entry *e = applies ? queue_find(&a->part->q, off) : NULL;

	return e && queue_can_accept_late(e, a->line.token) ? e : NULL;
}

static void accept_if_late(struct acks *a, int64_t off)
{
	struct queue_entry *e = find_late(a, off);

	if (!e)
		return;
	a->q->crashes.cnt = 0;
	queue_accept_late(e);
	qpart_wake_up(a->part);
}

/* Whether an earlier write has had the same effect. */
static bool is_repeated(const struct acks *a, int64_t off)
{
	if (!a->part)
		return false;
	if (a->line.verb == ACK_ACCEPT)
		return queue_is_done(&a->part->q, off) && !queue_is_letter(&a->part->q, off);
	return a->line.verb == ACK_REJECT && queue_is_dead(&a->part->q, off);
}

static int refuse_stale(const struct acks *a, int64_t off)
{
	const struct ack_line *l = &a->line;
	const char *who = l->token ? "with this token" : *l->holder ? "to this holder" : NULL;

	a->q->c->fenced++;
	if (a->part && (queue_is_letter(&a->part->q, off) || queue_is_dead(&a->part->q, off)))
		return why_fail(a->why, -ESTALE, "line %u: %.128s %u %lld has become a dead letter",
				a->lines.line, l->topic, l->partition, (long long)off);
	return why_fail(
		a->why, -ESTALE, "line %u: %.128s %u %lld is not leased %s", a->lines.line,
		l->topic, l->partition, (long long)off,
		who ? who
		: session_is_hidden(a->caller->tgid)
			? "to a known process; send lease=, because the caller " SESSION_HIDDEN_TEXT
			: "to this process; its lease has ended, or another process must send "
			  "lease=");
}

static int check_reject(struct acks *a)
{
	const struct ack_line *l = &a->line;
	struct be_topic *to;
	int r;

	/* A dead letter is a copy, which others may be able to read. */
	if (coord_check_caller(a->q->c, a->caller, a->p->topic, ACL_READ, a->why))
		return -EACCES;
	r = letter_topic(a->q->c, a->q->g, a->p->topic, &to, a->why);
	if (r && r != -EINPROGRESS)
		return r;
	buf_put(&a->rejected,
		&(struct rejected){ a->p->topic->serial, l->partition, l->from, l->to },
		sizeof(struct rejected));
	return buf_err(&a->rejected);
}

/* Applies the limit of after/DURATION. A shorter delay can still outlast an old record. That is
 * only a warning, because the record lives as long as the newest one of its segment. */
static int check_delay(struct acks *a, const struct queue_entry *e)
{
	const struct be_partition *p = qpart_of_entry(e)->p;
	int64_t limit_ms = coord_age_limit_ms(a->q->g, p->topic), delay_ms = a->line.delay_ms;

	if (limit_ms < 0)
		return 0;
	if (delay_ms > limit_ms)
		return why_fail(
			a->why, -ERANGE,
			"line %u: the delay is longer than retention.ms (%lld) of %.128s, so the "
			"record would be deleted before it is due",
			a->lines.line, (long long)limit_ms, p->topic->name);
	if (e->since_ms >= 0 && a->q->c->host->now_ms - e->since_ms > limit_ms - delay_ms)
		queue_note_long_delay(a->q, p, e->off);
	return 0;
}

static int refuse_cnt(struct acks *a)
{
	return why_fail(a->why, -EINVAL, "line %u: one write can name at most %d records",
			a->lines.line, ACK_RECORDS_MAX);
}

static int check_release(struct acks *a)
{
	int r = 0;

	for (int64_t off = a->line.from; !r && off < a->line.to; off++) {
		const struct queue_entry *e = find_lease(a, off);

		r = e ? check_delay(a, e) : 0;
	}
	if (*a->line.topic || !a->holder)
		return r;
	if (a->released_cnt > ACK_RECORDS_MAX)
		return refuse_cnt(a);
	a->released_cnt += a->holder->cnt;
	LIST_FOREACH(pos, &a->holder->leases)
		r = r ? r : check_delay(a, LIST_ENTRY(pos, struct queue_entry, of_holder));
	return r;
}

/* Only the delivery count refutes the outdated claim of a mount's stream, so it must not fall. */
static int check_return(struct acks *a)
{
	for (int64_t off = a->line.from; off < a->line.to; off++)
		if (!find_lease(a, off)->holder->name)
			return why_fail(
				a->why, -EINVAL,
				"line %u: return needs a lease from take=, receive or a thin "
				"client; use release",
				a->lines.line);
	return 0;
}

static int check_line(struct acks *a)
{
	const struct ack_line *l = &a->line;

	if (l->to - l->from > ACK_RECORDS_MAX - a->record_cnt)
		return refuse_cnt(a);
	a->record_cnt += l->to - l->from;
	for (int64_t off = l->from; off < l->to; off++)
		if (!find_lease(a, off) && !find_late(a, off) && !is_repeated(a, off))
			return refuse_stale(a, off);
	if (l->verb == ACK_RELEASE && l->delay_ms > 0)
		return check_release(a);
	if (l->verb == ACK_RETURN)
		return check_return(a);
	return l->verb == ACK_REJECT ? check_reject(a) : 0;
}

/* Shortens a long reason without splitting a character. */
static struct word cut_reason(struct word reason)
{
	size_t len = MIN(reason.len, (size_t)REASON_LEN_MAX);

	while (len < reason.len && len > REASON_LEN_MAX - 3 && (reason.text[len] & 0xc0) == 0x80)
		len--;
	return (struct word){ reason.text, len };
}

static void apply_line(struct acks *a)
{
	const struct ack_line *l = &a->line;
	struct word reason = l->reason.len ? cut_reason(l->reason) : word_of("rejected");
	bool explains = l->verb == ACK_RELEASE && l->reason.len;
	struct queue_time now = queue_now(a->q->c);

	if (explains && !*l->topic && a->holder)
		LIST_FOREACH(pos, &a->holder->leases)
			queue_explain(LIST_ENTRY(pos, struct queue_entry, of_holder), reason.text,
				      reason.len);
	if (l->verb == ACK_RETURN && !*l->topic && a->holder)
		holder_return(a->holder, 0, UINT64_MAX);
	else if (!*l->topic && a->holder)
		holder_release(a->q->c, a->holder, l->delay_ms);
	for (int64_t off = l->from; off < l->to; off++) {
		struct queue_entry *e = find_lease(a, off);

		if (e && explains)
			queue_explain(e, reason.text, reason.len);
		if (e && l->verb == ACK_ACCEPT)
			worker_accept(a->q, e);
		else if (e && l->verb == ACK_RELEASE)
			queue_release(e, l->delay_ms, now.wall_ms);
		else if (e && l->verb == ACK_RETURN)
			queue_return(e);
		else if (e && l->verb == ACK_RENEW)
			queue_renew(e, l->delay_ms, now.mono_ms);
		else if (e)
			queue_reject(e, reason.text, reason.len);
		else
			accept_if_late(a, off);
	}
	/* A renewal changes nothing that is stored. Rewriting the head makes it wait for the
	 * replicas, so that a deposed coordinator cannot confirm a lease. */
	if (l->verb == ACK_RENEW && a->q->c->host->cluster)
		a->q->is_head_changed = true;
	if (a->part)
		qpart_changed(a->part);
}

/* A malformed line is reported even if an earlier lease has ended. */
static int check_all(struct acks *a, const char *text, size_t len)
{
	int r;

	request_lines_init(&a->lines, text, len);
	while ((r = parse_line(a)) > 0)
		;
	request_lines_init(&a->lines, text, len);
	while (!r && (r = next_line(a)) > 0)
		r = check_line(a);
	return r;
}

static int apply_all(struct acks *a, const char *text, size_t len)
{
	int r;

	request_lines_init(&a->lines, text, len);
	while (next_line(a) > 0)
		apply_line(a);
	r = queue_store(a->q, NULL);
	if (r)
		snprintf(a->why->text, sizeof(a->why->text),
			 "the write took effect, but is not stored yet: %s", log_errno_name(r));
	return r;
}

int queue_write_ack(struct coord_queue *q, enum be_group_file file, const struct be_caller *caller,
		    const char *text, size_t len, struct completion *token, struct be_why *why)
{
	struct acks a = { .q = q, .file = file, .caller = caller, .why = why };
	struct reject_wait *w = NULL;
	int r = check_all(&a, text, len);

	if (!r && a.rejected.len) {
		w = malloc(sizeof(*w));
		r = w ? 0 : -ENOMEM;
	}
	if (!r)
		r = apply_all(&a, text, len);
	if (r || !w) {
		free(w);
		buf_fini(&a.rejected);
		return r;
	}
	*w = (struct reject_wait){ .token = token, .ranges = a.rejected };
	list_put(&q->rejects, &w->link);
	queue_wake_letters(q, 0);
	return -EINPROGRESS;
}

/* ---- Dead letters ---- */

static void end_wait(struct reject_wait *w, int err, const struct be_why *why)
{
	struct completion *token = w->token;

	list_remove(&w->link);
	buf_fini(&w->ranges);
	free(w);
	if (err != -EINPROGRESS)
		complete(token, err, why);
}

void queue_fail_rejects(struct coord_queue *q, int err, const char *text)
{
	struct be_why why = { 0 };
	struct list waits;

	snprintf(why.text, sizeof(why.text), "%s", text);
	list_init(&waits);
	list_put_all(&waits, &q->rejects);
	LIST_FOREACH_SAFE(pos, tmp, &waits)
		end_wait(LIST_ENTRY(pos, struct reject_wait, link), err, &why);
}

/* Shortens the wait's ranges, and returns whether any dead letter is still missing. */
static bool still_waits(struct coord_queue *q, struct reject_wait *w)
{
	for (; w->ranges.len; w->ranges.len -= sizeof(struct rejected)) {
		struct rejected *r =
			(struct rejected *)(void *)(w->ranges.data + w->ranges.len) - 1;
		const struct be_topic *t = host_topic_by_serial(q->c->host, r->topic);
		const struct coord_feed *f = t ? feed_find(q, t) : NULL;

		for (; f && r->from < r->to; r->from++)
			if (queue_is_dead(&f->parts[r->partition]->q, r->from))
				return true;
	}
	return false;
}

static void fail_letter(struct coord_part *part, int64_t off, int err, const char *cause)
{
	struct coord_queue *q = part->feed->queue;
	char text[sizeof(struct be_why)];

	snprintf(text, sizeof(text),
		 "cannot store the dead letter for %.100s %u %lld, and will retry: %.200s",
		 part->p->topic->name, part->p->number, (long long)off,
		 *cause ? cause : log_errno_name(err));
	part->letter_ms = queue_now(q->c).mono_ms + QUEUE_FAULT_MS;
	queue_note(q, NOTE_LETTER, err, "%s", text);
	queue_fail_rejects(q, err, text);
}

/* Reports the last dead letter that failed after it had started. */
static void take_failure(struct coord_queue *q)
{
	struct letter_failed failed = q->g->failed;
	const struct be_topic *t =
		failed.err ? host_topic_by_id(q->c->host, failed.topic_id) : NULL;
	const struct coord_feed *f = t ? feed_find(q, t) : NULL;

	q->g->failed.err = 0;
	if (f)
		fail_letter(f->parts[failed.partition], failed.offset, failed.err, "");
}

static void begin_letter(struct coord_part *part)
{
	struct coord_queue *q = part->feed->queue;
	const struct queue_entry *e = queue_next_dead(&part->q);
	int64_t off = e->off, mono_ms = queue_now(q->c).mono_ms;
	struct be_why why = { 0 };
	struct part_reading got;
	const char *reason;
	char text[64];
	int r = queue_store(q, NULL);

	/* No worker may process a record while it is dead-lettered. */
	PRE(e->state == QUEUE_DEAD && !e->holder);
	snprintf(text, sizeof(text), "delivered %u times without a commit", e->deliveries);
	reason = e->reason							   ? e->reason->text
		 : q->set.max_deliveries && e->deliveries >= q->set.max_deliveries ? text
										   : "rejected";
	if (!r && qpart_get(part, off, &got) == READ_GAP) {
		queue_on_letter(&part->q, off, false);
		qpart_changed(part);
		part->letter_ms = mono_ms;
		return;
	}
	if (!r && got.err) {
		r = got.err;
		why = got.why;
	}
	if (!r)
		r = letter_begin(READ_NOW, q->c, q->g, part->p, off, reason, strlen(reason), NULL,
				 &why);
	if (r == -EINPROGRESS)
		return;
	if (r == -EAGAIN || r == -EBUSY || r == -EHOSTUNREACH)
		part->letter_ms = mono_ms + LATE_RETRY_MS;
	else
		fail_letter(part, off, r, why.text);
}

void queue_step_letters(struct coord_queue *q)
{
	int64_t mono_ms = queue_now(q->c).mono_ms;

	take_failure(q);
	LIST_FOREACH_SAFE(pos, tmp, &q->dead) {
		struct coord_part *part = LIST_ENTRY(pos, struct coord_part, of_dead);

		if (!part->q.dead_cnt) {
			list_remove(pos);
			continue;
		}
		if (part->letter_ms <= mono_ms) {
			part->letter_ms = 0;
			if (!letter_is_under_way(q->c, q->g, part->p))
				begin_letter(part);
		}
		if (part->letter_ms)
			queue_wake_letters(q, part->letter_ms);
	}
	LIST_FOREACH_SAFE(pos, tmp, &q->rejects) {
		struct reject_wait *w = LIST_ENTRY(pos, struct reject_wait, link);

		if (!still_waits(q, w))
			end_wait(w, coord_keep(q->c, q->g, w->token), NULL);
	}
}
