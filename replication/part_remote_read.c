/*
 * A partition of which this broker has no replica, or one that is behind (part_source.c): the calls
 * of part.h are sent to a broker with a current replica (part_remote_serve.c).
 *
 * A question goes out at the end of the round, and again until it is answered. Whoever needs it got
 * -EAGAIN, as for bytes that are not in the page cache, waits by part_fetch(), and is done again
 * from his start: then the answer is at hand.
 *
 * What an answer counts for. Bytes and batches below the end of the view never change: they are
 * kept, FAR_BYTES_MAX of them, and what comes next is fetched ahead of who reads on. All else
 * counts for requests that began before it was asked (parts_begin()): so who looks after a write
 * was answered, on whatever mount, sees it.
 *
 * While somebody here waits for more, or looks at times, one question for that is always under way.
 */
#include "replication/part_replica.h"
#include "store/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A question that was not answered for so long is asked again: it may be lost. */
#define ASK_AGAIN_MS 500
/* The same where the other broker sent us to somebody else. */
#define REFUSED_AGAIN_MS 20
/* One system call is several requests. So when nobody has answered the first one, those that begin
 * soon afterwards do not wait as long again. */
#define SILENT_MS 1000
/* The question for more is answered each second, if only by "no". */
#define WATCH_AGAIN_MS 2000
/* So long the view is kept up to date after somebody has looked at it. */
#define VIEWED_MS 2000
/* Answers that nobody has used for so long are forgotten. */
#define FORGET_MS 20000
/* Bytes and batches that are kept; those that were just fetched come on top. */
#define FAR_BYTES_MAX (64U * MIB)
#define JUST_MS 2000
/* What who looks here and there is given at once; who reads on gets LOOK_BYTES_MAX. */
#define FIRST_BYTES (128U * KIB)

struct question {
	struct list link; /* far->questions */
	struct look look;
	uint64_t round; /* when it was asked first; 0: it is to be */
	int64_t since_ms, due_ms;
	int64_t used_ms; /* it is answered, and was used last */
	unsigned tries;
	bool is_done;
	bool is_slow; /* no response within PARTS_STATUS_MS */
	struct look_answer answer;
	struct buf data;
	int64_t from, to; /* positions, or offsets, that it holds */
	struct list waiters;
};

struct part_far {
	struct be_partition *part;
	struct list link; /* all->fars, while there is something to do */
	struct list questions;
	bool is_away; /* nobody can be asked */
	bool can_ask; /* part_source_can_ask(), as of the last check */
	bool has_view;
	bool is_confirmed;   /* the view came from another broker, in this leader epoch */
	uint64_t view_round; /* when the view was asked for */
	struct part_view view;
	struct part_size size;
	int64_t silent_ms; /* nobody has answered: it fails at once until then */
	char fault[256];
	struct look watch; /* the question for more; id 0: none */
	int64_t watch_ms;  /* when it is to be asked (again) */
	int64_t viewed_ms; /* somebody has looked at the view */
	unsigned watch_tries;
	uint64_t work;
	/* The batch that was looked at last: of that question, whose data it borrows. */
	const struct question *decoded;
	struct copy_reader reader;
	struct batch batch;
	struct record *recs;
	uint32_t *value_pos;
	uint32_t cap;
};

static struct parts *all_of(const struct part_far *far)
{
	return far->part->topic->all;
}

static void touch(struct part_far *far)
{
	if (list_is_empty(&far->link))
		list_put(&all_of(far)->fars, &far->link);
}

uint64_t parts_since(const struct parts *all)
{
	return all->since ? all->since : all->round;
}

uint64_t parts_begin(struct parts *all, uint64_t since)
{
	uint64_t was = all->since;

	all->since = since;
	return was;
}

/* ---- Questions ---- */

static bool has_data(const struct question *q)
{
	return q->look.what == LOOK_BYTES || q->look.what == LOOK_BATCHES;
}

static void question_free(struct part_far *far, struct question *q)
{
	struct parts *all = all_of(far);

	if (all->far_missing == q)
		all->far_missing = NULL;
	if (far->decoded == q)
		far->decoded = NULL;
	all->far_bytes -= q->data.len;
	waiters_free(&q->waiters);
	list_remove(&q->link);
	buf_fini(&q->data);
	free(q);
}

static struct question *question_new(struct part_far *far, const struct look *l)
{
	struct parts *all = all_of(far);
	struct question *q = calloc(1, sizeof(*q));

	if (!q)
		return NULL;
	q->look = *l;
	q->look.id = ++all->look_id;
	q->since_ms = all->mono_ms;
	q->due_ms = INT64_MIN;
	buf_init(&q->data);
	list_init(&q->link);
	list_init(&q->waiters);
	list_put(&far->questions, &q->link);
	touch(far);
	return q;
}

/* Whether what is said to it counts for the request that is being done. */
static bool is_for_now(const struct part_far *far, const struct question *q)
{
	return !q->round || q->round >= parts_since(all_of(far)) ||
	       (has_data(q) && !(q->is_done && q->answer.err));
}

/* Whether it asks for that place, or has been told what is there. */
static bool covers(const struct question *q, const struct look *l)
{
	int64_t at = l->v[0];

	if (q->look.what != l->what)
		return false;
	if (!has_data(q) || (q->is_done && q->answer.err))
		return !memcmp(q->look.v, l->v, sizeof(l->v));
	if (q->is_done)
		return at >= q->from && at < q->to;
	return at >= q->look.v[0] && at < q->look.v[0] + MAX(q->look.v[1], 1);
}

static struct question *find(const struct part_far *far, const struct look *l)
{
	LIST_FOREACH(pos, &far->questions) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		if (covers(q, l) && is_for_now(far, q))
			return q;
	}
	return NULL;
}

static void say_silent(struct part_far *far)
{
	snprintf(far->fault, sizeof(far->fault),
		 "no replica of %.150s-%u responded within request.timeout.ms",
		 far->part->topic->name, far->part->number);
}

/* 0: *ret is answered; its error; -EAGAIN: it is asked. */
static int ask(struct part_far *far, const struct look *l, struct question **ret)
{
	struct parts *all = all_of(far);
	struct question *q = find(far, l);

	if (!q && all->mono_ms < far->silent_ms) {
		say_silent(far);
		return -EHOSTUNREACH;
	}
	if (!q)
		q = question_new(far, l);
	if (!q)
		return -ENOMEM;
	if (!q->is_done) {
		parts_miss(all, NULL, q, false);
		return -EAGAIN;
	}
	q->used_ms = all->mono_ms;
	*ret = q;
	if (q->answer.err == -EHOSTUNREACH)
		say_silent(far);
	else if (q->answer.err == -EIO)
		snprintf(far->fault, sizeof(far->fault), "%s", q->answer.sentence);
	return q->answer.err;
}

/* The same where its results are all. */
static int ask_for(struct be_partition *p, const struct look *l, int64_t *ret)
{
	struct question *q = NULL;
	int r = ask(p->far, l, &q);

	if (q)
		memcpy(ret, q->answer.v, sizeof(q->answer.v));
	return r;
}

int part_far_fetch(struct parts *all, struct completion *token)
{
	struct question *q = all->far_missing;

	all->far_missing = NULL;
	return q && !q->is_done ? waiter_put(&q->waiters, token) : -ENOENT;
}

/* Who waits goes on in the next round. */
static void wake(struct part_far *far, struct question *q)
{
	while (!list_is_empty(&q->waiters)) {
		struct list *w = q->waiters.next;

		list_remove(w);
		list_put(&all_of(far)->turns, w);
	}
}

static void finish(struct part_far *far, struct question *q)
{
	q->is_done = true;
	q->used_ms = all_of(far)->mono_ms;
	wake(far, q);
}

/* ---- Asking ---- */

static void send_out(struct part_far *far, struct look *l, unsigned *tries)
{
	struct parts *all = all_of(far);
	uint32_t node = part_source_node(far->part->replica, *tries);

	l->end = MAX(far->view.end, far->part->replica->acked_end);
	if (!node)
		return;
	++*tries;
	all->events.look(all->events.ctx, far->part, node, l);
}

static void give_up(struct part_far *far, struct question *q)
{
	q->answer.err = -EHOSTUNREACH;
	far->silent_ms = all_of(far)->mono_ms + SILENT_MS;
	finish(far, q);
}

static void look_at(struct part_far *far, struct question *q)
{
	struct parts *all = all_of(far);
	bool is_just = all->mono_ms - q->used_ms < JUST_MS;

	if (!q->is_done && !q->is_slow && all->mono_ms - q->since_ms >= PARTS_STATUS_MS) {
		q->is_slow = true;
		wake(far, q);
	}
	if (!q->is_done && all->mono_ms - q->since_ms >= all->timeout_ms) {
		give_up(far, q);
	} else if (!q->is_done && all->mono_ms >= q->due_ms) {
		if (!q->round)
			q->round = all->round;
		q->due_ms = all->mono_ms + ASK_AGAIN_MS;
		send_out(far, &q->look, &q->tries);
	} else if (q->is_done && (all->mono_ms - q->used_ms >= FORGET_MS ||
				  (!is_just && (!has_data(q) || all->far_bytes > FAR_BYTES_MAX)))) {
		question_free(far, q);
	}
}

/* Whether somebody waits, or looks again and again, for more. */
static bool has_readers(const struct be_partition *p)
{
	if (p->topic->all->mono_ms - p->far->viewed_ms < VIEWED_MS)
		return true;
	return !list_is_empty(&p->waiting) || !list_is_empty(&p->feeds) ||
	       !list_is_empty(&p->topic->waiting);
}

static void watch(struct part_far *far)
{
	struct parts *all = all_of(far);

	if (all->mono_ms < far->watch_ms)
		return;
	far->watch = (struct look){ .id = ++all->look_id,
				    .what = LOOK_VIEW,
				    .v = { far->view.start, far->view.end } };
	far->watch_ms = all->mono_ms + WATCH_AGAIN_MS;
	send_out(far, &far->watch, &far->watch_tries);
}

/* Nobody uses it. */
static void rest(struct part_far *far)
{
	list_remove(&far->link);
	free(far->recs);
	free(far->value_pos);
	far->recs = NULL;
	far->value_pos = NULL;
	far->cap = 0;
}

void part_far_step(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->fars) {
		struct part_far *far = LIST_ENTRY(pos, struct part_far, link);
		bool has_some = has_readers(far->part);

		LIST_FOREACH_SAFE(at, next, &far->questions)
			look_at(far, LIST_ENTRY(at, struct question, link));
		if (has_some)
			watch(far);
		else if (list_is_empty(&far->questions))
			rest(far);
	}
	/* An abandoned remote miss must not delay the next request that misses the disk. */
	all->far_missing = NULL;
	all->round++;
}

void parts_give_up(struct parts *all)
{
	LIST_FOREACH(pos, &all->fars) {
		struct part_far *far = LIST_ENTRY(pos, struct part_far, link);

		LIST_FOREACH(at, &far->questions) {
			struct question *q = LIST_ENTRY(at, struct question, link);

			if (!q->is_done)
				give_up(far, q);
		}
	}
}

void part_far_tend(struct be_partition *p)
{
	part_far_on_set(p);
	if (p->far && has_readers(p))
		touch(p->far);
}

void part_far_anew(struct be_partition *p)
{
	if (!p->far)
		return;
	LIST_FOREACH(pos, &p->far->questions) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		q->due_ms = INT64_MIN;
		q->tries = 0;
	}
	p->far->watch_ms = INT64_MIN;
	p->far->watch_tries = 0;
	p->far->silent_ms = INT64_MIN;
	p->far->is_confirmed = false;
}

bool part_is_away(const struct be_partition *p)
{
	return p->far && p->far->is_away;
}

bool part_far_is_slow(const struct be_partition *p)
{
	LIST_FOREACH(pos, &p->far->questions) {
		const struct question *q = LIST_ENTRY(pos, struct question, link);

		if (q->is_slow && (!q->is_done || q->answer.err == -EHOSTUNREACH))
			return true;
	}
	return p->topic->all->mono_ms < p->far->silent_ms;
}

void part_far_on_set(struct be_partition *p)
{
	struct part_far *far = p->far;
	bool was_away = part_is_away(p), could_ask = far && far->can_ask;

	if (!far)
		return;
	far->is_away = !part_source_node(p->replica, 0);
	far->can_ask = part_source_can_ask(p);
	if (far->is_away == was_away && far->can_ask == could_ask)
		return;
	/* Who has other partitions, too, goes on with those, or with this one again. */
	LIST_FOREACH(pos, &far->questions)
		wake(far, LIST_ENTRY(pos, struct question, link));
	part_far_anew(p);
	if (was_away)
		all_of(far)->events.on_risen(all_of(far)->events.ctx, p, true);
}

/* ---- Answers ---- */

/* The view only rises, but where what was committed is lost: then a later leader says so. */
static void take_view(struct part_far *far, const struct look_answer *a, uint64_t round)
{
	struct parts *all = all_of(far);
	struct part_replica *pr = far->part->replica;
	bool is_first = !far->has_view;
	bool is_new = is_first || a->size.leader_epoch > far->size.leader_epoch;
	bool has_risen = is_new || a->view.end > far->view.end;

	if (a->err == -EAGAIN)
		return;
	/* An unclean election may have lost the write. */
	if (a->size.leader_epoch > pr->acked_epoch)
		pr->acked_end = MIN(pr->acked_end, a->view.end);
	far->view_round = MAX(far->view_round, round);
	far->is_confirmed = true;
	part_replica_touch(pr);
	if (a->view.end < far->view.end && a->size.leader_epoch <= far->size.leader_epoch)
		return;
	all->far_leaders += is_new;
	far->view = a->view;
	far->size = a->size;
	far->has_view = true;
	if (is_first && all->events.on_open(all->events.ctx, far->part))
		far->has_view = false; /* without memory: the next answer is the first */
	if (has_risen)
		all->events.on_risen(all->events.ctx, far->part, true);
}

static int take_data(struct question *q, const void *data, size_t len)
{
	struct copy_reader r;

	buf_put(&q->data, data, len);
	if (buf_err(&q->data))
		return -ENOMEM;
	q->from = q->look.v[0];
	q->to = q->from + (int64_t)len;
	if (q->look.what == LOOK_BYTES)
		return len ? 0 : -EBADMSG;
	if (copy_reader_init(&r, q->data.data, q->data.len))
		return -EBADMSG;
	/* What is not committed yet may be replaced. */
	q->to = MIN(r.next, q->answer.view.end);
	return q->to > q->from ? 0 : -EBADMSG;
}

static void take(struct part_far *far, struct question *q, const struct look_answer *a,
		 const void *data, size_t len)
{
	struct parts *all = all_of(far);

	if (a->err == -EAGAIN) {
		q->due_ms = all->mono_ms + REFUSED_AGAIN_MS;
		return;
	}
	q->answer = *a;
	if (!a->err && has_data(q))
		q->answer.err = take_data(q, data, len);
	if (q->answer.err)
		buf_reset(&q->data);
	all->far_bytes += q->data.len;
	take_view(far, a, q->round);
	finish(far, q);
}

void part_on_seen(struct be_partition *p, const struct look_answer *a, const void *data, size_t len)
{
	struct part_far *far = p->far;

	if (!far)
		return;
	if (a->err != -EAGAIN)
		far->silent_ms = INT64_MIN;
	if (a->id == far->watch.id) {
		far->watch.id = 0;
		far->watch_ms = all_of(far)->mono_ms;
		if (a->err == -EAGAIN)
			far->watch_ms += REFUSED_AGAIN_MS;
		take_view(far, a, 0);
		return;
	}
	LIST_FOREACH(pos, &far->questions) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		if (q->look.id != a->id || q->is_done)
			continue;
		take(far, q, a, data, len);
		return;
	}
}

/* ---- Looking: as part.h has it ---- */

int part_far_open(struct be_partition *p, struct be_why *why)
{
	struct part_far *far = p->far;
	struct look l = { .what = LOOK_VIEW, .v = { -1, -1 } };
	struct question *q;
	int r;

	if (far->has_view && far->view_round >= parts_since(all_of(far)))
		return 0;
	/* Like any replica that is cut off, a lagging one serves what it knows to be committed. */
	if (p->log && far->has_view && !part_source_can_ask(p) &&
	    far->view.end >= p->replica->acked_end)
		return 0;
	r = ask(far, &l, &q);
	if (r && r != -EAGAIN)
		snprintf(why->text, sizeof(why->text), "%s", far->fault);
	return r;
}

bool part_far_has_ends(const struct be_partition *p)
{
	return p->far->has_view;
}

bool part_far_is_unconfirmed(const struct be_partition *p)
{
	return p->log && !p->far->is_confirmed;
}

int64_t part_far_end(const struct be_partition *p)
{
	return p->far->view.end;
}

const struct part_view *part_far_view(struct be_partition *p)
{
	p->far->viewed_ms = all_of(p->far)->mono_ms;
	touch(p->far);
	return &p->far->view;
}

void part_far_size(const struct be_partition *p, struct part_size *ret)
{
	*ret = p->far->size;
}

const char *part_far_fault(const struct be_partition *p)
{
	return p->far->fault;
}

uint64_t part_far_work(const struct be_partition *p)
{
	return p->far->work;
}

int part_far_look(struct be_partition *p, enum look_what what, const int64_t v[5], int64_t ret[3])
{
	struct look l = { .what = what };

	memcpy(l.v, v, sizeof(l.v));
	return ask_for(p, &l, ret);
}

/* Who has read up to the beginning of this reads on behind it, too. */
static void fetch_next(struct part_far *far, const struct question *q)
{
	struct look l = { .what = LOOK_BYTES, .v = { q->to, LOOK_BYTES_MAX } };
	struct look before = { .what = LOOK_BYTES, .v = { q->from - 1 } };
	bool reads_on = (uint64_t)q->from == far->view.start_pos || find(far, &before);

	/* Without memory it is asked for when it is needed. */
	if (reads_on && (uint64_t)q->to < far->view.end_pos && !find(far, &l))
		(void)question_new(far, &l);
}

int part_far_bytes(struct be_partition *p, uint64_t pos, size_t max_len, struct part_bytes *ret,
		   uint64_t *ret_next)
{
	struct part_far *far = p->far;
	struct look l = { .what = LOOK_BYTES,
			  .v = { (int64_t)pos,
				 (int64_t)MIN(MAX(max_len, FIRST_BYTES), LOOK_BYTES_MAX) } };
	struct question *q = NULL;
	int r;

	if (far->has_view && pos >= far->view.end_pos)
		return -ENODATA;
	/* Whatever is still at hand of what was removed. */
	if (far->has_view && pos < far->view.start_pos) {
		*ret_next = far->view.start_pos;
		return -ESTALE;
	}
	r = ask(far, &l, &q);
	if (r && q)
		*ret_next = (uint64_t)q->answer.v[0];
	if (r)
		return r;
	fetch_next(far, q);
	*ret = (struct part_bytes){ .mem = q->data.data + (pos - (uint64_t)q->from),
				    .file = p->replica->serial,
				    .os_fd = -1,
				    .fd = -1,
				    .file_pos = pos,
				    .len = (size_t)MIN((uint64_t)q->to - pos, max_len) };
	return 0;
}

static int reserve(struct part_far *far, uint32_t cnt)
{
	if (cnt <= far->cap)
		return 0;
	free(far->recs);
	free(far->value_pos);
	far->cap = 0;
	far->recs = calloc(cnt, sizeof(*far->recs));
	far->value_pos = calloc((size_t)cnt + 1, sizeof(*far->value_pos));
	if (!far->recs || !far->value_pos)
		return -ENOMEM;
	far->cap = cnt;
	return 0;
}

/* Decodes the batch that the reader has come to, but for records from `end` on. */
static int decode(struct part_far *far, int64_t end)
{
	const struct batch_head *h = &far->reader.head;
	int r = reserve(far, h->cnt);

	if (!r)
		r = copy_reader_records(&far->reader, far->recs, far->value_pos);
	if (r)
		return r == -EBADMSG ? -EIO : r;
	far->work += h->cnt + h->data_len / 64;
	far->batch = (struct batch){ .head = *h, .recs = far->recs, .value_pos = far->value_pos };
	far->batch.head.cnt = (uint32_t)MIN((int64_t)h->cnt, end - h->base_offset);
	return 0;
}

/* The batch in q that holds off, or the next one. 1; 0: none comes in it. */
static int find_batch(struct part_far *far, const struct question *q, int64_t off)
{
	struct copy_reader *r = &far->reader;
	const struct batch_head *h = &far->batch.head;
	bool is_same = far->decoded == q && off >= h->base_offset;
	int err = 0;

	if (is_same && off < h->base_offset + h->cnt)
		return 1;
	far->decoded = NULL;
	if (!is_same)
		err = copy_reader_init(r, q->data.data, q->data.len);
	while (!err) {
		err = copy_reader_next(r);
		if (!err || (err > 0 && r->head.base_offset >= q->to))
			return 0;
		if (err > 0)
			err = r->head.base_offset + r->head.cnt > off;
	}
	err = err > 0 ? decode(far, q->to) : -EIO;
	if (err)
		return err;
	far->decoded = q;
	return 1;
}

int part_far_batch(struct be_partition *p, int64_t off, const struct batch **ret)
{
	struct part_far *far = p->far;
	int r = 0;

	while (!r) {
		struct look l = { .what = LOOK_BATCHES, .v = { off } };
		struct question *q;

		if (far->has_view && off >= far->view.end)
			return -ENODATA;
		if (far->has_view && off < far->view.start)
			return -ESTALE;
		r = ask(far, &l, &q);
		if (!r)
			r = find_batch(far, q, off);
		off = r ? off : q->to;
	}
	if (r < 0)
		return r;
	*ret = &far->batch;
	return far->batch.head.base_offset < far->view.end ? 0 : -ENODATA;
}

/* ---- What it has lost ---- */

uint64_t parts_far_leaders(const struct parts *all)
{
	return all->far_leaders;
}

int32_t part_far_epoch(const struct be_partition *p)
{
	return p->far && p->far->has_view ? p->far->size.leader_epoch : -1;
}

int part_far_kept(struct be_partition *p, int64_t offset, int32_t epoch, int64_t *ret)
{
	int64_t from = MIN(offset, part_far_view(p)->end), off = from;
	const struct batch *b;

	*ret = offset;
	if (part_far_epoch(p) <= epoch)
		return 0;
	while (off > p->far->view.start) {
		int r = part_far_batch(p, off - 1, &b);

		if (r)
			return r;
		/* Compaction has removed that one. */
		if (b->head.leader_epoch <= epoch || b->head.base_offset >= off)
			break;
		off = b->head.base_offset;
	}
	if (off < from)
		*ret = off;
	/* A leader may show less than there is. */
	return off < from || from == offset ? 0 : -ENODATA;
}

/* ---- With and without a copy ---- */

int part_far_begin(struct be_partition *p, bool has_view)
{
	struct part_size size = { 0 };
	struct part_far *far;

	if (p->far)
		return 0;
	if (has_view && p->replica)
		part_source_size(p->replica, &size);
	far = calloc(1, sizeof(*far));
	if (!far)
		return -ENOMEM;
	far->part = p;
	list_init(&far->link);
	list_init(&far->questions);
	far->view = *part_view(p);
	far->size = size;
	far->has_view = has_view;
	far->viewed_ms = INT64_MIN / 2;
	far->silent_ms = INT64_MIN;
	p->far = far;
	p->topic->all->far_leaders += has_view;
	p->is_open = true;
	p->first_offset = INT64_MAX;
	return 0;
}

void part_far_free(struct be_partition *p)
{
	struct part_far *far = p->far;

	if (!far)
		return;
	/* Who waits is done again, and finds the log. */
	LIST_FOREACH_SAFE(pos, tmp, &far->questions) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		finish(far, q);
		question_free(far, q);
	}
	list_remove(&far->link);
	free(far->recs);
	free(far->value_pos);
	free(far);
	p->far = NULL;
}
