/*
 * A lane's fetch session (KIP-227). An incremental Fetch lists only the pulls that have moved, so
 * idle partitions cost nothing.
 *
 * A response moves its pulls by the headers of their batches alone. The next Fetch is therefore in
 * flight while the batches wait for conversion.
 */
#include "programs/mirror/source/source_impl.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

#define WAIT_MS 500
/* max_bytes without a backlog, and the least for each partition. */
#define TAIL_BYTES (1U * MIB)
#define PARTITION_BYTES_MIN (2U * MIB)
/* With a backlog, max_bytes adapts so that a response takes at least this many round trips. */
#define WINDOW_MIN (4U * MIB)
#define WINDOW_ROUND_TRIPS 12
/* The sum of max_bytes of all lanes with a backlog, which bounds the memory. */
#define WINDOWS_BYTES (64U * MIB)
/* A response this large suggests that more is coming. */
#define BUSY_BYTES (256U * KIB)
#define BARREN_PAUSE_MAX_MS 40
#define THROTTLE_MAX_MS (3600 * 1000)
#define READ_COMMITTED 1
#define TAG_DIVERGING_EPOCH 0
#define LAST_EPOCH_SINCE 12

void source_fetch_set_behind(struct source *s, struct lane *l, unsigned cnt)
{
	s->behind_cnt += (unsigned)((cnt != 0) - (l->behind_cnt != 0));
	l->behind_cnt = cnt;
}

/* ---- The session ---- */

static int compare_members(const void *left, const void *right)
{
	const struct member *a = left, *b = right;

	return memcmp(a->key, b->key, sizeof(a->key))
		       ?: (a->partition > b->partition) - (a->partition < b->partition);
}

static void hash_name(struct word name, uint8_t ret[16])
{
	uint64_t hash[2];

	hash_xxh3_128(name.text, name.len, 0, hash);
	memcpy(ret, hash, sizeof(hash));
}

static void start_session(struct source *s, struct lane *l)
{
	struct member *v;
	size_t cnt = 0;

	l->has_ids = l->conn->versions[REQUEST_FETCH] >= FETCH_IDS_SINCE;
	LIST_FOREACH(pos, &l->fetching)
		l->has_ids = l->has_ids && pull_of(pos)->has_id;
	buf_reset(&l->members);
	LIST_FOREACH(pos, &l->fetching) {
		struct member m = { .pull = pull_of(pos), .partition = pull_of(pos)->partition };

		m.pull->member = NULL;
		memcpy(m.key, m.pull->id, sizeof(m.key));
		if (!l->has_ids)
			hash_name(word_of(m.pull->topic), m.key);
		buf_put(&l->members, &m, sizeof(m));
	}
	if (!source_check(s, &l->members))
		return;
	v = (struct member *)l->members.data;
	qsort(v, l->members.len / sizeof(*v), sizeof(*v), compare_members);
	for (size_t i = 0; i < l->members.len / sizeof(*v); i++) {
		if (cnt && !compare_members(&v[cnt - 1], &v[i])) {
			source_pull_retry(s, v[i].pull, "another slot is reading this partition");
			continue;
		}
		v[cnt] = v[i];
		v[cnt].pull->member = &v[cnt];
		cnt++;
	}
	l->members.len = cnt * sizeof(*v);
	l->session_epoch = 0;
	l->has_changed = false;
}

/* ---- The request ---- */

static struct pull *listed_pull(const struct lane *l, struct list *pos)
{
	return l->session_epoch ? LIST_ENTRY(pos, struct pull, moved_link) : pull_of(pos);
}

/* Returns the position after the adjacent pulls of one topic. */
static struct list *skip_topic(const struct lane *l, const struct list *head, struct list *pos,
			       int32_t *ret_cnt)
{
	const uint8_t *key = listed_pull(l, pos)->member->key;

	for (*ret_cnt = 0; pos != head && !memcmp(listed_pull(l, pos)->member->key, key, 16);
	     pos = pos->next)
		++*ret_cnt;
	return pos;
}

static void put_topics(struct call *q, struct lane *l, size_t partition_max)
{
	struct list *head = l->session_epoch ? &l->moved : &l->fetching, *pos;
	int32_t topic_cnt = 0, cnt;

	for (pos = head->next; pos != head; pos = skip_topic(l, head, pos, &cnt))
		topic_cnt++;
	out_cnt(q, topic_cnt);
	for (pos = head->next; pos != head;) {
		skip_topic(l, head, pos, &cnt);
		if (l->has_ids)
			buf_put(q->out, listed_pull(l, pos)->id, 16);
		else
			out_str(q, listed_pull(l, pos)->topic);
		out_cnt(q, cnt);
		for (; cnt; cnt--, pos = pos->next) {
			const struct pull *p = listed_pull(l, pos);

			out_i32(q, p->partition);
			out_i32(q, p->leader_epoch);
			out_i64(q, p->offset - p->is_probing);
			if (q->version >= LAST_EPOCH_SINCE)
				out_i32(q, p->is_confirmed ? p->epoch : -1);
			out_i64(q, -1); /* a follower's log start */
			out_i32(q, (int32_t)partition_max);
			out_tags(q);
		}
		out_tags(q);
	}
	while (!list_is_empty(&l->moved))
		list_remove(l->moved.next);
}

void source_fetch_step(struct source *s, struct lane *l)
{
	struct source_conn *c = l->conn;
	int64_t credit = s->credit - s->queued_len;
	size_t max = TAIL_BYTES;
	struct call q;

	if (list_is_empty(&l->fetching) || !source_is_due(s, l->next_ms))
		return;
	if (credit <= 0 || l->delivery_cnt > 1) {
		s->has_held_fetch = true;
		return;
	}
	/* New pulls get their state at once. */
	l->wait_ms = l->has_changed ? 0 : MAX(l->long_wait_ms, (int64_t)WAIT_MS);
	if (l->has_changed)
		start_session(s, l);
	if (s->err)
		return;
	l->window = MAX(l->window, (size_t)WINDOW_MIN);
	if (l->behind_cnt)
		max = MAX(max, MIN(l->window, (size_t)WINDOWS_BYTES / s->behind_cnt));
	q = source_conn_begin(s, c, REQUEST_FETCH);
	out_i32(&q, -1); /* replica ID */
	out_i32(&q, (int32_t)l->wait_ms);
	out_i32(&q, 1); /* min_bytes */
	out_i32(&q, (int32_t)MIN((int64_t)max, credit));
	out_i8(&q, READ_COMMITTED);
	out_i32(&q, l->session_id);
	out_i32(&q, l->session_epoch);
	put_topics(&q, l, MAX(max / MAX(l->behind_cnt, 1U), (size_t)PARTITION_BYTES_MIN));
	out_cnt(&q, 0); /* forgotten topics */
	if (q.version >= 11)
		out_str(&q, ""); /* rack */
	out_tags(&q);
	source_conn_send(s, c, (struct pending){ .owner = OWNER_LANE, .kind = REQUEST_FETCH });
	c->grace_ms += l->wait_ms;
	l->sent_ms = s->now_ms;
	l->is_busy = true;
}

/* ---- Decoding the response ---- */

static void get_aborted(struct call *q, struct delivery *d, struct piece *piece)
{
	piece->aborted_idx = d->aborted.len / sizeof(struct aborted);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct aborted a = { .producer_id = in_i64(q) };

		a.first_offset = in_i64(q);
		in_tags(q);
		buf_put(&d->aborted, &a, sizeof(a));
		piece->aborted_cnt++;
	}
}

static void get_tags(struct call *q, struct piece *piece)
{
	for (uint32_t cnt = q->is_flexible ? in_varint(q) : 0; cnt && !q->in.err; cnt--) {
		uint32_t tag = in_varint(q), len = in_varint(q);
		const int8_t *value = cur_get(&q->in, len);

		/* An epoch, and an end offset that is negative by default. */
		if (value && tag == TAG_DIVERGING_EPOCH && len >= 12 && value[4] >= 0)
			piece->has_diverged = true;
	}
}

/* In a response that was cut, the last records field has what is left. */
static void get_partition(struct call *q, struct lane *l, struct member key, struct delivery *d)
{
	struct piece piece = { .facts = { SOURCE_FETCHING, .node_id = l->conn->node->id } };
	struct member *m;
	int64_t len;

	key.partition = in_i32(q);
	piece.error = in_i16(q);
	piece.facts.end = in_i64(q);
	piece.facts.stable_end = in_i64(q);
	piece.facts.start = in_i64(q);
	get_aborted(q, d, &piece);
	if (q->version >= 11)
		in_i32(q); /* preferred read replica */
	len = q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i32(q);
	if (q->in.err)
		return;
	piece.batches = (struct word){ (const char *)q->in.data + q->in.pos,
				       MIN((size_t)MAX(len, 0), cur_left(&q->in)) };
	cur_get(&q->in, (size_t)MAX(len, 0));
	get_tags(q, &piece);
	m = bsearch(&key, l->members.data, l->members.len / sizeof(key), sizeof(key),
		    compare_members);
	if (!m || !m->pull || m->seen_id == l->response_cnt)
		return;
	m->seen_id = l->response_cnt;
	piece.pull = m->pull;
	buf_put(&d->pieces, &piece, sizeof(piece));
}

static void get_topics(struct call *q, struct lane *l, struct delivery *d)
{
	l->response_cnt = l->response_cnt % INT32_MAX + 1;
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct member key = { 0 };

		if (l->has_ids)
			in_id(q, key.key);
		else
			hash_name(in_text(q), key.key);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			get_partition(q, l, key, d);
		in_tags(q);
	}
}

/* ---- Applying the response ---- */

static void on_moved(struct lane *l, struct pull *p)
{
	list_move(&l->moved, &p->moved_link);
	/* A source without sessions serves the partitions in the order of the request. */
	list_move(&l->fetching, &p->link);
}

/* Returns false if the first batch shows that the pull must stop. */
static bool check_first(struct source *s, struct piece *piece)
{
	struct pull *p = piece->pull;
	struct batch_peek b;
	const char *why;
	bool has_batch = convert_peek(piece->batches, &b, &why) > 0;

	/* Offsets that retention has deleted are not a hole. */
	if (piece->facts.start > p->offset && (!has_batch || b.base_offset > p->offset)) {
		source_pull_on_overtaken(s, p, piece->facts.start);
		return false;
	}
	if (!p->is_probing || !has_batch)
		return true;
	if (b.base_offset < p->offset && b.epoch >= 0 && b.epoch != p->epoch && !b.is_placeholder) {
		source_pull_on_diverged(s, p, b.base_offset);
		return false;
	}
	p->is_probing = false;
	on_moved(p->lane, p);
	return true;
}

/* Moves the pull past its complete batches. Returns whether there is anything to convert, which
 * includes a batch that cannot be stored. */
static bool advance(struct lane *l, struct piece *piece)
{
	struct word rest = piece->batches;
	struct pull *p = piece->pull;
	struct batch_peek b;
	const char *why;
	int r;

	piece->position = p->offset;
	while ((r = convert_peek(rest, &b, &why)) > 0) {
		rest = (struct word){ rest.text + b.len, rest.len - b.len };
		if (b.next_offset <= p->offset)
			continue;
		p->offset = b.next_offset;
		p->epoch = b.epoch;
	}
	if (p->offset > piece->position)
		on_moved(l, p);
	return r < 0 || p->offset > piece->position;
}

/* Returns whether the piece needs conversion. */
static bool apply(struct source *s, struct lane *l, struct piece *piece)
{
	struct pull_facts *f = &piece->facts;
	struct pull *p = piece->pull;
	bool has_batches;

	if (piece->error == ERROR_OFFSET_OUT_OF_RANGE)
		source_lane_check(l, p, CHECK_START);
	else if (piece->error)
		source_pull_on_error(s, p, piece->error, "Read");
	else if (piece->has_diverged)
		source_pull_retry(s, p, "the source's leader does not confirm the position");
	if (piece->error || piece->has_diverged || !check_first(s, piece))
		return false;
	has_batches = advance(l, piece);
	/* A new leader's high watermark can be behind records that are known to be committed. */
	f->start = MAX(f->start, -1);
	f->end = f->end < 0 ? -1 : MAX(f->end, p->offset);
	f->stable_end = f->stable_end < 0 ? f->end : MIN(MAX(f->stable_end, p->offset), f->end);
	p->facts = *f;
	p->fail_cnt = 0;
	p->piece_cnt += has_batches;
	p->refs += has_batches;
	source_pull_set(s, p, SOURCE_FETCHING, NULL);
	return has_batches;
}

static void adapt(struct source *s, struct lane *l, size_t len, bool has_progress)
{
	int64_t took_ms = s->now_ms - l->sent_ms, wanted_ms = WINDOW_ROUND_TRIPS * l->conn->rtt_ms;

	if (len >= l->window / 2 && took_ms < wanted_ms)
		l->window = MIN(2 * l->window, (size_t)FETCH_BYTES_MAX);
	else if (len >= l->window / 2 && took_ms > 4 * wanted_ms)
		l->window /= 2;
	/* Kafka does not wait if compaction has left no batch before the end of the log. */
	l->barren_cnt = has_progress || took_ms >= WAIT_MS / 2 ? 0 : l->barren_cnt + 1;
	if (l->barren_cnt > 3)
		l->next_ms = MAX(l->next_ms, s->now_ms + MIN(l->barren_cnt, BARREN_PAUSE_MAX_MS));
}

/*
 * Kafka 3.6 and 3.7 cancel a read from tiered storage when the Fetch's wait ends, and the next
 * Fetch starts that read again. The wait therefore doubles while it ends without the records that a
 * pull is known to lack.
 */
static void adapt_wait(struct source *s, struct lane *l, size_t len)
{
	bool has_expired =
		l->wait_ms && len < BUSY_BYTES && s->now_ms - l->sent_ms >= l->wait_ms * 9 / 10;
	int64_t max_ms = source_timeout_ms(s);
	bool is_behind = false;

	if (!has_expired && !l->long_wait_ms)
		return;
	LIST_FOREACH(pos, &l->fetching) {
		struct pull *p = pull_of(pos);

		if (p->offset >= p->facts.stable_end)
			continue;
		is_behind = true;
		if (!has_expired || !list_is_empty(&p->moved_link))
			continue;
		l->long_wait_ms = MIN(2 * l->wait_ms, max_ms);
		if (l->wait_ms >= max_ms)
			source_pull_set(s, p, SOURCE_RETRYING,
					"the source has not read the next records within "
					"request.timeout.ms");
	}
	if (!is_behind)
		l->long_wait_ms = 0;
}

/* Takes the delivery. */
static void deliver(struct source *s, struct lane *l, struct delivery *d)
{
	struct piece *v = (struct piece *)d->pieces.data;
	unsigned behind_cnt = 0;
	size_t cnt = 0, len = 0;

	for (size_t i = 0; i < d->pieces.len / sizeof(*v); i++) {
		if (!apply(s, l, &v[i]))
			continue;
		behind_cnt += v[i].pull->offset < v[i].facts.stable_end;
		len += v[i].batches.len;
		v[cnt++] = v[i];
	}
	d->pieces.len = cnt * sizeof(*v);
	source_fetch_set_behind(s, l, behind_cnt ? behind_cnt : len >= BUSY_BYTES);
	adapt(s, l, len, cnt);
	adapt_wait(s, l, len);
	s->queued_len += (int64_t)len;
	l->delivery_cnt++;
	list_put(&s->deliveries, &d->link);
}

static void on_error(struct source *s, struct lane *l, int error)
{
	bool is_session = error == ERROR_FETCH_SESSION_ID_NOT_FOUND ||
			  error == ERROR_INVALID_FETCH_SESSION_EPOCH ||
			  error == ERROR_FETCH_SESSION_TOPIC_ID;

	/* An evicted session is not a failure, unless the request was starting one. */
	while ((!is_session || !l->session_epoch) && !list_is_empty(&l->fetching))
		source_pull_on_error(s, pull_of(l->fetching.next), error, "Read");
	l->has_changed = true;
	adapt(s, l, 0, false);
}

void source_fetch_on_response(struct source *s, struct lane *l, struct call *q, struct buf *frame,
			      bool is_cut)
{
	int32_t throttle_ms = in_i32(q), error = in_i16(q), session_id = in_i32(q);
	struct delivery *d = source_alloc(s, sizeof(*d));

	if (!d)
		return;
	get_topics(q, l, d);
	if (!source_check(s, &d->pieces) || !source_check(s, &d->aborted) || error ||
	    (q->in.err && !is_cut)) {
		if (error && !q->in.err)
			on_error(s, l, error);
		buf_fini(&d->pieces);
		buf_fini(&d->aborted);
		free(d);
		l->is_busy = false;
		return;
	}
	/* The start of an oversized response still shows which batch is too large. */
	if (is_cut)
		q->in.err = -EMSGSIZE;
	d->lane = l;
	d->frame = *frame;
	buf_init(frame);
	d->is_current = throttle_ms <= 0 || d->pieces.len;
	l->is_busy = false;
	l->next_ms = s->now_ms + MIN(MAX(throttle_ms, 0), THROTTLE_MAX_MS);
	l->session_id = session_id;
	l->session_epoch = session_id ? l->session_epoch % INT32_MAX + 1 : 0;
	deliver(s, l, d);
}
