/*
 * Serves remote reads from the local replica. part_remote_serve.h defines the requests, and
 * part_remote_read.c sends them.
 *
 * A replica serves a read only if it is at least as current as the requester. Otherwise it
 * redirects to another replica. A request waits here while its bytes are read from disk, and a
 * watch waits until the view changes. While a request waits for the bucket, each of its retries
 * gets -EBUSY, so that the requester neither times out nor considers this replica slow.
 */
#include "replication/keys/part_key_log.h"
#include "replication/read/part_bytes.h"
#include "replication/replica/part_replica.h"
#include "replication/tier/part_tier.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A watch gets a response after this long even without a change, so that a lost one is noticed. */
#define KEEPALIVE_MS 1000
/* The limit on pending requests. Further ones are dropped, and their senders retry. */
#define PENDING_CNT_MAX 65536U
/* The work limit for part_find_time(): a few milliseconds. */
#define FIND_WORK 50000U

struct remote_read {
	struct list link; /* replica->queries */
	uint32_t node;
	struct query query;
	int64_t since_ms;
	int64_t promised_end; /* the leader's, when the request arrived */
	int64_t lease_ms;     /* it needs a read lease that begins after this time */
	unsigned warm_cnt;
	bool is_cold;	/* its bytes are being read from disk */
	bool is_busy;	/* it has had to wait for the bucket or the key index */
	bool may_block; /* reading in the background failed, so the next attempt blocks */
	uint8_t key[];
};

static int get_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos, uint64_t max,
		     struct buf *out, int64_t *ret_next)
{
	uint64_t next = 0;
	int r = 0;

	max = MIN(max, QUERY_BYTES_MAX);
	while (!r && out->len < max) {
		struct part_bytes b;

		r = part_bytes(rc, p, pos + out->len, (size_t)(max - out->len), &b, &next);
		if (!r && buf_reserve(out, b.len))
			return -ENOMEM;
		if (!r)
			r = part_copy(rc, &b, out->data + out->len);
		if (!r)
			out->len += b.len;
	}
	*ret_next = (int64_t)next;
	/* Return the bytes found so far. The next request gets the error. */
	return out->len && (r != -EAGAIN || rc->miss == MISS_BUCKET) ? 0 : r;
}

static bool has_only_skips(const struct buf *export)
{
	return export->len == COPY_HEAD_LEN + le32_load(export->data);
}

/* Exports until the result contains a batch. A compacted range may contain none. */
static int get_batches(struct read_ctx *rc, struct be_partition *p, int64_t off, struct buf *out)
{
	struct part_record next;
	int r;

	do {
		buf_reset(out);
		if (off >= part_view(p)->end)
			return PART_AT_END;
		r = part_export(rc, p, off, QUERY_BYTES_MAX, out, &off);
	} while (!r && !le32_load(out->data));
	if (r || !has_only_skips(out) || out->len < QUERY_BYTES_MAX / 2)
		return r;
	/* A long run of skips is passed here, so that it takes only one request. */
	r = part_record(rc, p, off, &next);
	if (r && r != PART_AT_END)
		return r;
	buf_reset(out);
	return part_export(rc, p, r ? part_view(p)->end - 1 : next.offset, QUERY_BYTES_MAX, out,
			   &off);
}

static int find_time(struct read_ctx *rc, struct be_partition *p, const int64_t *v, int64_t *ret)
{
	struct time_span t = { v[0], v[1] };
	uint64_t work_max = part_work(p) + FIND_WORK;

	return part_find_time(rc, p, &t, v[2], v[3], MIN(v[4], part_view(p)->end), work_max, ret);
}

static int cut(struct read_ctx *rc, struct be_partition *p, const int64_t *v, int64_t *ret)
{
	struct batch_cut c = { 0 };
	int r = part_cut(rc, p, (uint64_t)v[0], v[1], (uint64_t)v[2], &c);

	ret[0] = (int64_t)c.pos;
	ret[1] = c.off;
	ret[2] = c.is_lines;
	return r;
}

static int pass_damage(struct read_ctx *rc, struct be_partition *p, int64_t off, int64_t *ret)
{
	const struct batch *unused = NULL;

	return part_pass_damage(rc, p, off, &ret[0], &ret[1], &unused);
}

static int query(struct read_ctx *rc, struct be_partition *p, const struct query *l, int64_t *ret,
		 struct buf *out)
{
	const int64_t *v = l->v;
	uint64_t pos = 0;
	int r = 0;

	if (l->is_denied)
		return -EACCES;
	switch (l->what) {
	case QUERY_VIEW:
		break;
	case QUERY_POS_OF:
		r = part_pos_of(rc, p, v[0], &pos);
		ret[0] = (int64_t)pos;
		break;
	case QUERY_OFFSET_AT:
		r = part_offset_at(rc, p, (uint64_t)v[0], &ret[0]);
		break;
	case QUERY_OFFSET_OF_TIME:
		r = part_offset_of_time(rc, p, v[0], &ret[0]);
		break;
	case QUERY_FIND_TIME:
		r = find_time(rc, p, v, &ret[0]);
		break;
	case QUERY_BACK:
		r = (v[2] ? part_back_offsets : part_back)(rc, p, v[0], v[1], &ret[0], &ret[1]);
		break;
	case QUERY_SEEK_DATA:
		r = part_seek_data(rc, p, (uint64_t)v[0], &pos);
		ret[0] = (int64_t)pos;
		break;
	case QUERY_CUT:
		r = cut(rc, p, v, ret);
		break;
	case QUERY_PASS_DAMAGE:
		r = pass_damage(rc, p, v[0], ret);
		break;
	case QUERY_BYTES:
		r = get_bytes(rc, p, (uint64_t)v[0], (uint64_t)v[1], out, &ret[0]);
		break;
	case QUERY_BATCHES:
		r = get_batches(rc, p, v[0], out);
		break;
	case QUERY_KEY_RECORDS:
	case QUERY_KEY_LAST:
	case QUERY_KEY_BACK:
	case QUERY_KEY_HASHES:
	case QUERY_PREFIX_RECORDS:
	case QUERY_KEY_PREFIXES:
	case QUERY_KEY_LIST:
		r = READ_STORE(rc, p, key_log_query(p, part_view(p), l, ret, out));
		break;
	case QUERY_KIND_CNT:
		break;
	}
	return r;
}

static void remote_read_free(struct parts *all, struct remote_read *k)
{
	list_remove(&k->link);
	free(k);
	all->query_cnt--;
}

/* A long message loses its middle, because it may end in the name of an object. */
static void put_sentence(struct query_answer *a, const char *text)
{
	size_t len = strlen(text);

	if (len < sizeof(a->sentence))
		memcpy(a->sentence, text, len + 1);
	else
		snprintf(a->sentence, sizeof(a->sentence), "%.100s...%.152s", text,
			 text + len - 152);
}

static void respond_busy(struct be_partition *p, const struct remote_read *k)
{
	struct parts *all = p->topic->all;
	const struct query_answer a = { .id = k->query.id, .err = -EBUSY };

	all->events.respond(all->events.ctx, p, k->node, &a, NULL, 0);
}

/* Sends the response and frees the request. */
static void respond(struct be_partition *p, struct remote_read *k, struct query_answer *a,
		    const struct buf *data)
{
	struct parts *all = p->topic->all;

	a->id = k->query.id;
	a->view = *part_view(p);
	/* A later read reports the error. */
	if (p->log && part_size(p, &a->size) && !a->err)
		a->size.mtime_ms = 0;
	a->size.leader_epoch = part_matched_epoch(p);
	put_sentence(a, part_error(p, a->err));
	all->events.respond(all->events.ctx, p, k->node, a, data->data, a->err ? 0 : data->len);
	remote_read_free(all, k);
}

/* Whether this replica has every record that the requester knows of. The requester takes the view
 * for the committed end, and its metadata may not show that a follower has lost records. */
static bool can_serve(struct be_partition *p, const struct query *l)
{
	if (!p->log || p->remote || p->topic->all->is_rejoining)
		return false;
	if (replica_leads(&p->replica->r))
		return part_is_led(p);
	return part_end_is(p, END_COMPLETE) && part_state(p) < PART_STALE &&
	       part_is_sure(p->replica) && part_follower_knows_end(p->replica) &&
	       part_view(p)->end >= l->end;
}

static bool has_news(const struct parts *all, struct be_partition *p, const struct remote_read *k)
{
	const struct part_view *v = part_view(p);

	return k->query.what != QUERY_VIEW || v->start != k->query.v[0] ||
	       v->end != k->query.v[1] || all->mono_ms - k->since_ms >= KEEPALIVE_MS;
}

static void prefetch(struct read_ctx *rc, struct part_replica *pr, struct remote_read *k)
{
	struct parts *all = pr->part->topic->all;

	if (rc->miss == MISS_BUCKET && !k->is_busy) {
		k->is_busy = true;
		respond_busy(pr->part, k);
	}
	k->is_cold = replica_wait_begin(pr, part_fetch(rc, all, &pr->query_wait.done));
	k->may_block = !k->is_cold || ++k->warm_cnt >= DISK_MISSES_MAX;
}

static void serve(struct part_replica *pr, struct remote_read *k)
{
	struct parts *all = pr->part->topic->all;
	struct read_ctx rc = { .may_block = k->may_block };
	struct query_answer a = { 0 };
	struct buf out = { 0 };

	if (!can_serve(pr->part, &k->query)) {
		a.err = -EAGAIN;
		respond(pr->part, k, &a, &out);
		return;
	}
	if (all->lease.since_ms <= k->lease_ms) {
		list_set(&all->lease.served, &pr->leased, true);
		return;
	}
	if (part_sure_awaits(pr, k->promised_end) || !has_news(all, pr->part, k))
		return;
	a.err = query(&rc, pr->part, &k->query, a.v, &out);
	/* The wait above has timed out. */
	if (k->query.what == QUERY_VIEW)
		a.v[0] = pr->visible < k->promised_end && part_has_promises(pr->part);
	if (a.err == -EAGAIN)
		prefetch(&rc, pr, k);
	else if (a.err == -EBUSY)
		k->is_busy = true;
	else
		respond(pr->part, k, &a, &out);
	buf_fini(&out);
}

void part_on_query(struct be_partition *p, uint32_t node, const struct query *l)
{
	struct parts *all = p->topic->all;
	struct remote_read *k;

	/* Drop a request that comes too early or exceeds the limit. The sender retries. */
	if (!p->replica || all->query_cnt >= PENDING_CNT_MAX || part_wake(p))
		return;
	LIST_FOREACH(pos, &p->replica->queries) {
		k = LIST_ENTRY(pos, struct remote_read, link);
		if (k->is_busy && k->node == node && k->query.id == l->id) {
			respond_busy(p, k);
			return;
		}
	}
	k = malloc(sizeof(*k) + l->key.len);
	if (!k)
		return;
	*k = (struct remote_read){ .node = node, .query = *l, .since_ms = all->mono_ms };
	k->promised_end = p->replica->r.promised;
	k->lease_ms = parts_hold_lease(all) ? INT64_MIN : all->lease.wanted_ms - LEASE_MS;
	query_keep_key(&k->query, k->key);
	list_put(&p->replica->queries, &k->link);
	all->query_cnt++;
	serve(p->replica, k);
}

void part_query_done(struct part_replica *pr)
{
	LIST_FOREACH(pos, &pr->queries)
		LIST_ENTRY(pos, struct remote_read, link)->is_cold = false;
}

void part_query_step(struct part_replica *pr)
{
	LIST_FOREACH_SAFE(pos, tmp, &pr->queries) {
		struct remote_read *k = LIST_ENTRY(pos, struct remote_read, link);

		if (!k->is_cold)
			serve(pr, k);
	}
}

void part_query_free(struct part_replica *pr)
{
	LIST_FOREACH_SAFE(pos, tmp, &pr->queries)
		remote_read_free(pr->part->topic->all, LIST_ENTRY(pos, struct remote_read, link));
}
