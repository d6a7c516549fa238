/*
 * Remote reads. If this broker has no replica of a partition, or a lagging one (part_source.c), the
 * calls of part.h are sent to a broker with a current replica (part_remote_serve.c).
 *
 * A request (struct question) is sent at the end of the round and retried until it gets a response.
 * The caller gets -EAGAIN, as for a page-cache miss, waits with part_fetch(), and is retried from
 * the start when the response is available.
 *
 * Bytes and batches below the view's end change only with the leader epoch, so up to
 * CACHE_BYTES_MAX of them are cached, and sequential readers get read-ahead. Any other response is
 * valid only for callers that began before the request was sent (read_ctx.since). A reader
 * therefore sees every write that was acknowledged earlier, on any mount.
 *
 * While a local reader waits for records or polls the view, one *watch* request for changes of the
 * view is always in flight.
 */
#include "replication/read/part_bytes.h"
#include "replication/remote/part_remote_impl.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A request may be lost, so it is retried after this long without a response. */
#define RETRY_MS 500
/* The retry delay after a replica has redirected the request. */
#define REDIRECT_RETRY_MS 20
/* After a timeout, new requests fail immediately for this long. One system call can cause several
 * requests, and should not wait for each of them. */
#define FAIL_FAST_MS 1000
/* The retry delay of a watch. The replica responds every second, even if nothing has changed. */
#define WATCH_RETRY_MS 2000
/* How long the view is kept up to date after it was last used. */
#define VIEWED_MS 2000
/* Responses that are unused for this long are dropped. */
#define FORGET_MS 20000
/* The cache limit for bytes and batches. Responses used within RECENT_MS may exceed it. */
#define CACHE_BYTES_MAX (64U * MIB)
#define RECENT_MS 2000
/* Each key has requests of its own. Above this number, their responses are kept only for
 * KEY_KEPT_MS plus a few round trips, so that the list stays short. */
#define REQUESTS_MANY 128U
#define KEY_KEPT_MS 20
/* The minimum size of a random read. Read-ahead uses QUERY_BYTES_MAX. */
#define FIRST_BYTES (128U * KIB)

const struct part_remote part_remote_placeholder;

static struct parts *all_of(const struct part_remote *remote)
{
	return remote->part->topic->all;
}

static void touch(struct part_remote *remote)
{
	list_set(&all_of(remote)->remotes, &remote->link, true);
	if (remote->part->replica)
		part_replica_tend(remote->part->replica);
}

bool part_remote_is_active(const struct be_partition *p)
{
	return p->remote && !p->is_dormant && !list_is_empty(&p->remote->link);
}

/* ---- Requests ---- */

static bool has_data(const struct question *q)
{
	return q->query.what == QUERY_BYTES || q->query.what == QUERY_BATCHES ||
	       query_has_records(q->query.what);
}

void part_remote_forget(struct part_remote *remote, struct question *q)
{
	struct parts *all = all_of(remote);

	if (remote->decoded.source == &q->data)
		remote->decoded.source = NULL;
	all->remote_bytes -= q->data.len;
	remote->request_cnt--;
	waiters_free(&q->waiters);
	list_remove(&q->link);
	buf_fini(&q->data);
	free(q);
}

static struct question *request_new(struct part_remote *remote, const struct query *l)
{
	struct parts *all = all_of(remote);
	struct question *q = calloc(1, sizeof(*q) + l->key.len);

	if (!q)
		return NULL;
	q->query = *l;
	query_keep_key(&q->query, q->key);
	remote->request_cnt++;
	q->query.id = ++all->query_id;
	q->since_ms = all->mono_ms;
	q->due_ms = INT64_MIN;
	list_init(&q->link);
	list_init(&q->waiters);
	list_put(&remote->requests, &q->link);
	touch(remote);
	return q;
}

/* Whether the response to q is recent enough for the current caller. */
static bool is_fresh(struct read_ctx *rc, const struct part_remote *remote,
		     const struct question *q)
{
	/* Each read of an idle key would otherwise add an empty range that the next one follows. */
	bool is_empty = query_has_records(q->query.what) && !q->data.len;
	/* Only batches are filtered here, and the replica may not have known of an erasure yet. */
	bool may_be_erased = remote->part->erasures && q->query.what != QUERY_BATCHES;

	return !q->round || q->round >= read_since(rc, all_of(remote)) ||
	       (has_data(q) && !is_empty && !may_be_erased && !(q->is_done && q->answer.err));
}

/* Whether q requests, or has received, the data that l asks for. */
static bool covers(const struct question *q, const struct query *l)
{
	int64_t at = l->v[0];

	if (q->query.what != l->what || q->query.key.len != l->key.len ||
	    (l->key.len && memcmp(q->key, l->key.data, l->key.len)))
		return false;
	if (!has_data(q) || (q->is_done && q->answer.err))
		return !memcmp(q->query.v, l->v, sizeof(l->v));
	if (q->is_done)
		return at >= q->from && at < q->to;
	return at >= q->query.v[0] && at < q->query.v[0] + MAX(q->query.v[1], 1);
}

/* An error counts only if no later request has succeeded or is pending. */
static struct question *find(struct read_ctx *rc, const struct part_remote *remote,
			     const struct query *l)
{
	struct question *found = NULL;

	LIST_FOREACH_ENTRY(struct question, q, &remote->requests, link) {
		if (!covers(q, l) || !is_fresh(rc, remote, q))
			continue;
		found = q;
		if (!q->is_done || !q->answer.err || !has_data(q))
			break;
	}
	return found;
}

static void explain_timeout(struct part_remote *remote)
{
	snprintf(remote->fault, sizeof(remote->fault),
		 "no replica of %.150s-%u responded within request.timeout.ms",
		 remote->part->topic->name, remote->part->number);
}

int part_remote_ask(struct read_ctx *rc, struct part_remote *remote, const struct query *l,
		    struct question **ret)
{
	struct parts *all = all_of(remote);
	struct question *q = find(rc, remote, l);

	if (!q && all->mono_ms < remote->fail_fast_ms) {
		explain_timeout(remote);
		return -EHOSTUNREACH;
	}
	if (!q)
		q = request_new(remote, l);
	if (!q)
		return -ENOMEM;
	if (!q->is_done) {
		rc->part = remote->part;
		rc->request_id = q->query.id;
		return read_misses(rc, MISS_REMOTE);
	}
	q->used_ms = all->mono_ms;
	*ret = q;
	if (q->answer.err == -EHOSTUNREACH && !*q->answer.sentence)
		explain_timeout(remote);
	else if (q->answer.err == -EIO || q->answer.err == -EHOSTUNREACH)
		snprintf(remote->fault, sizeof(remote->fault), "%s", q->answer.sentence);
	return q->answer.err;
}

/* Like part_remote_ask(), for a request that returns only numbers. */
static int ask_for(struct read_ctx *rc, struct be_partition *p, const struct query *l, int64_t *ret)
{
	struct question *q = NULL;
	int r = part_wake(p);

	if (!r)
		r = part_remote_ask(rc, p->remote, l, &q);
	if (q)
		memcpy(ret, q->answer.v, sizeof(q->answer.v));
	return r;
}

/* The request that the read has missed, if it is still pending. */
static struct question *find_missed(const struct read_ctx *rc)
{
	if (rc->miss != MISS_REMOTE || !part_remote_is_active(rc->part))
		return NULL;
	LIST_FOREACH_ENTRY(struct question, q, &rc->part->remote->requests, link)
		if (q->query.id == rc->request_id && !q->is_done)
			return q;
	return NULL;
}

struct list *part_remote_waiters(const struct read_ctx *rc)
{
	struct question *q = find_missed(rc);

	return q ? &q->waiters : NULL;
}

bool part_remote_miss_is_cold(const struct read_ctx *rc)
{
	const struct question *q = find_missed(rc);

	return q && q->is_cold;
}

/* Resumes the waiters in the next round. */
static void wake(struct part_remote *remote, struct question *q)
{
	list_put_all(&all_of(remote)->turns, &q->waiters);
}

static void finish(struct part_remote *remote, struct question *q)
{
	q->is_done = true;
	q->used_ms = all_of(remote)->mono_ms;
	q->took_ms = q->used_ms - q->since_ms;
	q->done_round = all_of(remote)->round;
	wake(remote, q);
}

/* ---- Sending ---- */

static void send_out(struct part_remote *remote, struct query *l, unsigned *tries)
{
	struct parts *all = all_of(remote);
	uint32_t node = part_source_node(remote->part, *tries);

	l->end = MAX(remote->view.end, remote->part->replica->acked_end);
	if (!node)
		return;
	++*tries;
	all->events.query(all->events.ctx, remote->part, node, l);
}

static void give_up(struct part_remote *remote, struct question *q)
{
	/* Without a round, the error would also apply to every later caller. */
	if (!q->round)
		q->round = all_of(remote)->round;
	q->answer.err = -EHOSTUNREACH;
	remote->fail_fast_ms = all_of(remote)->mono_ms + FAIL_FAST_MS;
	finish(remote, q);
}

/* The waiters use a response in the round after its arrival, however late that is. */
static bool is_surplus(const struct part_remote *remote, const struct question *q)
{
	const struct parts *all = all_of(remote);

	return query_is_by_key(q->query.what) && remote->request_cnt > REQUESTS_MANY &&
	       all->round > q->done_round + 2 &&
	       all->mono_ms - q->used_ms >= KEY_KEPT_MS + 4 * q->took_ms;
}

static void step_request(struct part_remote *remote, struct question *q, int64_t paused_ms)
{
	struct parts *all = all_of(remote);
	bool is_recent = all->mono_ms - q->used_ms < RECENT_MS;

	q->since_ms += paused_ms;
	if (!q->is_done && !q->is_slow && all->mono_ms - q->since_ms >= PARTS_STATUS_MS) {
		q->is_slow = true;
		wake(remote, q);
	}
	if (!q->is_done && all->mono_ms - q->since_ms >= all->timeout_ms) {
		give_up(remote, q);
	} else if (!q->is_done && all->mono_ms >= q->due_ms) {
		if (!q->round)
			q->round = all->round;
		q->due_ms = all->mono_ms + RETRY_MS;
		/* Stay with the replica that is downloading the records. */
		q->tries -= q->is_busy && q->tries;
		q->is_busy = false;
		send_out(remote, &q->query, &q->tries);
	} else if (q->is_done &&
		   (all->mono_ms - q->used_ms >= FORGET_MS || is_surplus(remote, q) ||
		    (!is_recent && (!has_data(q) || all->remote_bytes > CACHE_BYTES_MAX)))) {
		part_remote_forget(remote, q);
	}
}

/* Whether a reader waits or polls for new records. */
static bool has_readers(const struct be_partition *p)
{
	return p->topic->all->mono_ms - p->remote->viewed_ms < VIEWED_MS || part_has_waiters(p);
}

static void watch(struct part_remote *remote)
{
	struct parts *all = all_of(remote);

	if (all->mono_ms < remote->watch_ms)
		return;
	remote->watch = (struct query){ .id = ++all->query_id,
					.what = QUERY_VIEW,
					.v = { remote->view.start, remote->view.end } };
	remote->watch_ms = all->mono_ms + WATCH_RETRY_MS;
	send_out(remote, &remote->watch, &remote->watch_tries);
}

/* Releases the buffers of an idle partition. */
static void deactivate(struct part_remote *remote)
{
	list_remove(&remote->link);
	remote_batch_release(&remote->decoded);
}

void part_remote_step(struct parts *all, int64_t paused_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->remotes) {
		struct part_remote *remote = LIST_ENTRY(pos, struct part_remote, link);
		bool has_some = has_readers(remote->part);

		LIST_FOREACH_SAFE(at, next, &remote->requests)
			step_request(remote, LIST_ENTRY(at, struct question, link), paused_ms);
		if (has_some)
			watch(remote);
		else if (list_is_empty(&remote->requests))
			deactivate(remote);
	}
	all->round++;
}

void part_remote_give_up(struct parts *all)
{
	LIST_FOREACH_ENTRY(struct part_remote, remote, &all->remotes, link) {
		LIST_FOREACH_ENTRY(struct question, q, &remote->requests, link)
			if (!q->is_done)
				give_up(remote, q);
	}
}

void part_remote_tend(struct be_partition *p)
{
	part_remote_on_set(p);
	if (p->remote && has_readers(p))
		touch(p->remote);
}

static void drop_cache(struct part_remote *remote)
{
	LIST_FOREACH_SAFE(pos, tmp, &remote->requests) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		if (q->is_done && (has_data(q) || q->query.what == QUERY_KEY_LIST) &&
		    !q->answer.err)
			part_remote_forget(remote, q);
	}
}

void part_remote_anew(struct be_partition *p)
{
	if (!p->remote)
		return;
	LIST_FOREACH_ENTRY(struct question, q, &p->remote->requests, link) {
		q->due_ms = INT64_MIN;
		q->tries = 0;
	}
	/* A power loss or an unclean election may have replaced the records. */
	drop_cache(p->remote);
	p->remote->watch_ms = INT64_MIN;
	p->remote->watch_tries = 0;
	p->remote->fail_fast_ms = INT64_MIN;
	p->remote->is_confirmed = false;
}

void part_remote_discard(struct be_partition *p)
{
	if (!p->remote || p->is_dormant)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &p->remote->requests) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		if (!q->is_done) {
			q->query.id = ++p->topic->all->query_id;
			q->due_ms = INT64_MIN;
		} else if (q->data.len) {
			part_remote_forget(p->remote, q);
		}
	}
}

bool part_is_away(const struct be_partition *p)
{
	return p->is_dormant ? !part_source_node(p, 0) : p->remote && p->remote->is_away;
}

bool part_remote_is_slow(const struct be_partition *p)
{
	if (p->is_dormant)
		return false;
	LIST_FOREACH_ENTRY(const struct question, q, &p->remote->requests, link)
		if (q->is_slow && (!q->is_done || q->answer.err == -EHOSTUNREACH))
			return true;
	return p->topic->all->mono_ms < p->remote->fail_fast_ms;
}

void part_remote_on_set(struct be_partition *p)
{
	struct part_remote *remote = p->remote;
	bool was_away = part_is_away(p), could_ask = remote && remote->can_ask;

	if (!remote)
		return;
	remote->is_away = !part_source_node(p, 0);
	remote->can_ask = part_source_can_ask(p);
	if (remote->is_away == was_away && remote->can_ask == could_ask)
		return;
	/* Wake readers, so that they skip this partition or resume reading it. */
	LIST_FOREACH(pos, &remote->requests)
		wake(remote, LIST_ENTRY(pos, struct question, link));
	part_remote_anew(p);
	if (was_away)
		all_of(remote)->events.on_risen(all_of(remote)->events.ctx, p, true);
}

/* ---- Responses ---- */

/* The view's end only rises, unless a newer leader reports that committed records were lost. */
static void take_view(struct part_remote *remote, const struct query_answer *a, uint64_t round)
{
	struct parts *all = all_of(remote);
	struct part_replica *pr = remote->part->replica;
	bool is_first = !remote->has_view;
	bool is_new = is_first || a->size.leader_epoch > remote->size.leader_epoch;
	bool has_risen = is_new || a->view.end > remote->view.end;
	struct part_view view = a->view;

	if (a->err == -EAGAIN)
		return;
	/* A follower raises its log start after the leader. */
	if (remote->is_confirmed && !is_new && view.start < remote->view.start) {
		view.start = remote->view.start;
		view.start_pos = remote->view.start_pos;
	}
	/* An unclean election may have lost the write. */
	if (a->size.leader_epoch > pr->acked_epoch)
		pr->acked_end = MIN(pr->acked_end, a->view.end);
	pr->committed_end = MIN(pr->committed_end, pr->acked_end);
	remote->view_round = MAX(remote->view_round, round);
	remote->is_confirmed = true;
	part_replica_touch(pr);
	if (a->view.end < remote->view.end && a->size.leader_epoch <= remote->size.leader_epoch)
		return;
	/* A replica that was still in the previous epoch may have filled the cache again. */
	if (is_new)
		drop_cache(remote);
	all->source_changes += is_new;
	remote->lacks_write &= !has_risen;
	remote->view = view;
	remote->size = a->size;
	remote->has_view = true;
	if (is_first && all->events.on_open(all->events.ctx, remote->part))
		remote->has_view = false; /* out of memory: try again with the next response */
	if (has_risen)
		all->events.on_risen(all->events.ctx, remote->part, true);
}

static int take_data(struct question *q, const void *data, size_t len)
{
	struct copy_reader r;

	buf_put(&q->data, data, len);
	if (buf_err(&q->data))
		return -ENOMEM;
	q->from = q->query.v[0];
	if (q->query.what == QUERY_BYTES) {
		q->to = q->from + (int64_t)len;
		return len ? 0 : -EBADMSG;
	}
	if (query_is_by_key(q->query.what)) {
		q->to = MIN(q->answer.v[0], q->answer.view.end);
		return !has_data(q) || q->to > q->from ? 0 : -EBADMSG;
	}
	if (copy_reader_init(&r, q->data.data, q->data.len))
		return -EBADMSG;
	/* Uncommitted records may be replaced, so do not cache them. */
	q->to = MIN(r.next, q->answer.view.end);
	return q->to > q->from ? 0 : -EBADMSG;
}

/* The replica has no record from the requested offset to the end of its view. That is a gap only
 * as far as its view reaches. Returns false if it reaches less far than the view here. */
static bool take_gap(struct part_remote *remote, struct question *q, const struct query_answer *a)
{
	q->from = q->query.v[0];
	q->to = a->view.end;
	if (q->to > q->from)
		q->answer.err = 0;
	return q->to > q->from || q->from >= remote->view.end;
}

static void take_response(struct part_remote *remote, struct question *q,
			  const struct query_answer *a, const void *data, size_t len)
{
	struct parts *all = all_of(remote);

	if (a->err == -EAGAIN) {
		q->due_ms = all->mono_ms + REDIRECT_RETRY_MS;
		return;
	}
	if (a->err == -EBUSY) {
		if (!q->is_cold)
			wake(remote, q);
		q->is_cold = q->is_busy = true;
		q->is_slow = false;
		q->since_ms = all->mono_ms;
		return;
	}
	q->answer = *a;
	if (!a->err && (has_data(q) || query_is_by_key(q->query.what)))
		q->answer.err = take_data(q, data, len);
	if (q->answer.err)
		buf_reset(&q->data);
	all->remote_bytes += q->data.len;
	take_view(remote, a, q->round);
	if (q->query.what == QUERY_VIEW)
		remote->lacks_write = a->v[0];
	if (a->err == PART_AT_END && has_data(q) && q->query.what != QUERY_BYTES &&
	    !take_gap(remote, q, a)) {
		q->due_ms = all->mono_ms + REDIRECT_RETRY_MS;
		return;
	}
	finish(remote, q);
	if (q->is_cold)
		all->events.on_risen(all->events.ctx, remote->part, true);
}

void part_on_response(struct be_partition *p, const struct query_answer *a, const void *data,
		      size_t len)
{
	const struct query_answer redirect = { .id = a->id, .err = -EAGAIN };
	struct part_remote *remote = p->remote;

	if (!remote || p->is_dormant)
		return;
	/* That replica may still have records that a later leader has dropped. */
	if (a->err != -EBUSY && remote->has_view &&
	    a->size.leader_epoch < remote->size.leader_epoch)
		a = &redirect;
	if (a->err != -EAGAIN)
		remote->fail_fast_ms = INT64_MIN;
	if (a->id == remote->watch.id) {
		remote->watch.id = 0;
		remote->watch_ms = all_of(remote)->mono_ms;
		if (a->err == -EAGAIN)
			remote->watch_ms += REDIRECT_RETRY_MS;
		take_view(remote, a, 0);
		return;
	}
	LIST_FOREACH_ENTRY(struct question, q, &remote->requests, link) {
		if (q->query.id != a->id || q->is_done)
			continue;
		take_response(remote, q, a, data, len);
		return;
	}
}

/* ---- The calls of part.h ---- */

int part_remote_open(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	struct query l = { .what = QUERY_VIEW, .v = { -1, -1 } };
	int r = part_wake(p);
	struct part_remote *remote = p->remote;
	struct question *q;

	if (r)
		return r;
	if (remote->has_view && remote->view_round >= read_since(rc, all_of(remote)))
		return 0;
	/* Like any replica that is cut off, a lagging one serves what it knows to be committed. */
	if (p->log && remote->has_view && !part_source_can_ask(p) &&
	    remote->view.end >= p->replica->acked_end)
		return 0;
	r = part_remote_ask(rc, remote, &l, &q);
	if (r && r != -EAGAIN)
		snprintf(why->text, sizeof(why->text), "%s", remote->fault);
	return r;
}

bool part_remote_has_ends(const struct be_partition *p)
{
	return p->is_dormant ? p->has_ends : p->remote->has_view;
}

bool part_remote_is_unconfirmed(const struct be_partition *p)
{
	return p->log && !p->remote->is_confirmed;
}

bool part_remote_lacks_write(const struct be_partition *p)
{
	return p->remote && p->remote->lacks_write;
}

int64_t part_remote_end(const struct be_partition *p)
{
	return p->remote->view.end;
}

const struct part_view *part_remote_view(struct be_partition *p)
{
	if (part_wake(p))
		return &p->view;
	p->remote->viewed_ms = all_of(p->remote)->mono_ms;
	touch(p->remote);
	return &p->remote->view;
}

void part_remote_size(const struct be_partition *p, struct part_size *ret)
{
	*ret = p->remote->size;
}

const char *part_remote_fault(const struct be_partition *p)
{
	return p->remote->fault;
}

uint64_t part_remote_work(const struct be_partition *p)
{
	return p->remote->decoded.work;
}

int part_remote_query(struct read_ctx *rc, struct be_partition *p, enum query_kind what,
		      const int64_t v[5], int64_t ret[3])
{
	struct query l = { .what = what };

	memcpy(l.v, v, sizeof(l.v));
	return ask_for(rc, p, &l, ret);
}

/* Reads ahead if q continues a sequential read. */
static void fetch_next(struct read_ctx *rc, struct part_remote *remote, const struct question *q)
{
	struct query l = { .what = QUERY_BYTES, .v = { q->to, QUERY_BYTES_MAX } };
	struct query before = { .what = QUERY_BYTES, .v = { q->from - 1 } };
	bool is_sequential =
		(uint64_t)q->from == remote->view.start_pos || find(rc, remote, &before);

	/* Without memory, the data is requested on demand. */
	if (is_sequential && (uint64_t)q->to < remote->view.end_pos && !find(rc, remote, &l))
		(void)request_new(remote, &l);
}

int part_remote_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos, size_t max_len,
		      struct part_bytes *ret, uint64_t *ret_next)
{
	int r = part_wake(p);
	struct part_remote *remote = p->remote;
	struct query l = { .what = QUERY_BYTES,
			   .v = { (int64_t)pos,
				  (int64_t)MIN(MAX(max_len, FIRST_BYTES), QUERY_BYTES_MAX) } };
	struct question *q = NULL;

	if (r)
		return r;
	if (remote->has_view && pos >= remote->view.end_pos)
		return PART_AT_END;
	/* Deleted records are not served, even if they are still cached. */
	if (remote->has_view && pos < remote->view.start_pos) {
		*ret_next = remote->view.start_pos;
		return PART_DELETED;
	}
	r = part_remote_ask(rc, remote, &l, &q);
	if (r && q)
		*ret_next = (uint64_t)q->answer.v[0];
	if (r)
		return r;
	if (!p->erasures)
		fetch_next(rc, remote, q);
	*ret = (struct part_bytes){ .mem = q->data.data + (pos - (uint64_t)q->from),
				    .file = p->replica->serial,
				    .os_fd = -1,
				    .fd = -1,
				    .file_pos = pos,
				    .len = (size_t)MIN((uint64_t)q->to - pos, max_len) };
	return 0;
}

/* Decodes the next batch into remote->decoded. With ret_epochs, it describes a batch or skip
 * instead.
 */
static int find_batch(struct read_ctx *rc, struct be_partition *p, int64_t off,
		      struct batch_epochs *ret_epochs)
{
	int r = part_wake(p);
	struct part_remote *remote = p->remote;

	while (!r) {
		struct query l = { .what = QUERY_BATCHES, .v = { off } };
		struct question *q;

		if (remote->has_view && off >= remote->view.end)
			return PART_AT_END;
		if (remote->has_view && off < remote->view.start)
			return PART_DELETED;
		r = part_remote_ask(rc, remote, &l, &q);
		/* The view has risen past the offset since that response. */
		if (r == PART_AT_END && remote->has_view) {
			part_remote_forget(remote, q);
			r = part_remote_ask(rc, remote, &l, &q);
		}
		if (!r && q->data.len)
			r = ret_epochs ? remote_batch_epochs(&q->data, off, q->to, ret_epochs)
				       : remote_batch_find(&remote->decoded, &q->data, off, q->to);
		off = r ? off : q->to;
	}
	if (r < 0)
		return r;
	off = ret_epochs ? ret_epochs->start : remote->decoded.batch.head.base_offset;
	return off < remote->view.end ? 0 : PART_AT_END;
}

int part_remote_batch(struct read_ctx *rc, struct be_partition *p, int64_t off,
		      const struct batch **ret)
{
	int r = find_batch(rc, p, off, NULL);

	if (!r)
		*ret = &p->remote->decoded.batch;
	return r;
}

int part_remote_epochs(struct read_ctx *rc, struct be_partition *p, int64_t off,
		       struct batch_epochs *ret)
{
	return find_batch(rc, p, off, ret);
}

int32_t part_remote_epoch(const struct be_partition *p)
{
	if (p->is_dormant)
		return p->has_ends ? p->dormant.view_epoch : -1;
	return p->remote && p->remote->has_view ? p->remote->size.leader_epoch : -1;
}

/* ---- Switching between local and remote reads ---- */

int part_remote_begin(struct be_partition *p, bool has_view)
{
	struct part_size size = { 0 };
	struct part_remote *remote;

	if (p->remote)
		return 0;
	if (has_view && p->replica)
		part_source_size(p->replica, &size);
	remote = calloc(1, sizeof(*remote));
	if (!remote)
		return -ENOMEM;
	remote->part = p;
	list_init(&remote->link);
	list_init(&remote->requests);
	remote->view = *part_view(p);
	remote->size = size;
	remote->has_view = has_view;
	remote->viewed_ms = INT64_MIN / 2;
	remote->fail_fast_ms = INT64_MIN;
	p->remote = remote;
	p->topic->all->source_changes += has_view;
	p->is_open = true;
	p->first_offset = INT64_MAX;
	return 0;
}

void part_remote_save(struct be_partition *p)
{
	p->view = p->remote->view;
	p->has_ends = p->remote->has_view;
	p->dormant.view_epoch = p->remote->size.leader_epoch;
}

/* part_remote_begin() has copied the view. */
void part_remote_restore(struct be_partition *p)
{
	p->remote->has_view = p->has_ends;
	p->remote->size.leader_epoch = p->dormant.view_epoch;
	part_remote_on_set(p);
}

void part_remote_free(struct be_partition *p)
{
	struct part_remote *remote = p->remote;

	if (!remote)
		return;
	/* Waiters are retried, and then read the local log. */
	LIST_FOREACH_SAFE(pos, tmp, &remote->requests) {
		struct question *q = LIST_ENTRY(pos, struct question, link);

		finish(remote, q);
		part_remote_forget(remote, q);
	}
	list_remove(&remote->link);
	remote_batch_release(&remote->decoded);
	free(remote);
	p->remote = NULL;
}
