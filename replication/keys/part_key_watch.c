/*
 * Wakes the readers of a key or a prefix; see part_keys.h.
 *
 * The watches of a partition share one *scan*. When the view rises, it gets the key hashes of the
 * new records, from the local log or from another broker, and looks each one up in a table of the
 * watches. The scan runs in a turn of its own, because it would invalidate a borrowed batch. For
 * watches of prefixes, it also gets the first bytes of each key, and hashes each length in use.
 *
 * A watch knows two ranges in which its key has no record:
 *
 *   [clear_start, clear_end)   from the reader's lookups
 *   [hit_end, scanned)         from the scan
 *
 * Once the first range reaches the second, it grows with the scan at no cost. If the scan fails, or
 * the log may have changed below `scanned`, every watch fires and the scan restarts at the end.
 */
#include "replication/remote/part_remote_impl.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdlib.h>

/* What must stay the same for the scan to continue. */
struct scan_basis {
	int32_t epoch, remote_epoch;
	uint64_t life;
	bool is_readable, is_remote, is_away;
};

struct prefix_len {
	uint32_t len, watch_cnt;
};

struct key_watches {
	struct list link;	   /* all->key_watches; first, because parts_free() frees it */
	struct be_partition *part; /* NULL: it has no watches, and is freed by `turn` */
	struct hash_table by_hash;
	struct prefix_len *lens; /* owned; ascending */
	uint32_t len_cnt, len_cap;
	struct list watches;
	struct list due; /* the watches to fire in the next turn */
	struct scan_basis basis;
	bool was_settled;
	int64_t scanned;
	struct completion turn;
	bool is_waiting;      /* for `turn` */
	struct read_ctx read; /* of the step that is waiting */
	unsigned miss_cnt;
};

static struct scan_basis basis_of(const struct be_partition *p)
{
	return (struct scan_basis){ .epoch = part_leader_epoch(p),
				    .remote_epoch = part_remote_epoch(p),
				    .life = p->topic->life,
				    .is_readable = p->is_open && !key_log_check(p),
				    .is_remote = p->remote,
				    .is_away = part_is_away(p) };
}

static int64_t clear_end_of(const struct part_key_watch *w)
{
	return w->clear_end >= w->hit_end ? MAX(w->clear_end, w->set->scanned) : w->clear_end;
}

static void make_due(struct part_key_watch *w)
{
	list_set(&w->set->due, &w->due, true);
}

static void fire_due(struct key_watches *s)
{
	while (!list_is_empty(&s->due)) {
		struct part_key_watch *w = LIST_ENTRY(s->due.next, struct part_key_watch, due);

		list_remove(&w->due);
		w->fire(w);
	}
}

/* Makes all readers look for themselves. What they know stays valid below valid_end. */
static void restart(struct key_watches *s, int64_t valid_end)
{
	const int64_t end = part_view(s->part)->end;

	LIST_FOREACH_ENTRY(struct part_key_watch, w, &s->watches, link) {
		w->clear_end = MIN(clear_end_of(w), valid_end);
		w->hit_end = end;
		make_due(w);
	}
	s->scanned = end;
	s->read.since = 0;
}

static void check_basis(struct key_watches *s)
{
	struct be_partition *p = s->part;
	const struct part_view *v = part_view(p);
	const struct scan_basis now = basis_of(p), was = s->basis;

	/* A reader whose records were lost learns of that once the end is authoritative. */
	if (!s->was_settled && part_end_is(p, END_SETTLED)) {
		s->was_settled = true;
		LIST_FOREACH(pos, &s->watches)
			make_due(LIST_ENTRY(pos, struct part_key_watch, link));
	}
	if (!p->was_truncated && v->end >= s->scanned && now.epoch == was.epoch &&
	    now.remote_epoch == was.remote_epoch && now.life == was.life &&
	    now.is_readable == was.is_readable && now.is_remote == was.is_remote &&
	    now.is_away == was.is_away)
		return;
	p->was_truncated = false;
	s->basis = now;
	s->was_settled = part_end_is(p, END_SETTLED);
	restart(s, v->start);
}

/* ---- The scan ---- */

static void on_record(struct key_watches *s, int64_t offset, uint64_t hash, int prefix_len)
{
	s->scanned = offset;
	TABLE_FOREACH(pos, &s->by_hash, (uint32_t)hash) {
		struct part_key_watch *w = CONTAINER_OF(pos, struct part_key_watch, by_hash);

		if (w->hash != hash || w->prefix_len != prefix_len)
			continue;
		w->clear_end = clear_end_of(w);
		w->hit_end = offset + 1;
		make_due(w);
	}
}

static int match(struct key_watches *s, const struct buf *hashes, int64_t next)
{
	struct cursor c;

	if (next <= s->scanned || next > part_view(s->part)->end)
		return -EBADMSG;
	cur_init(&c, hashes->data, hashes->len);
	while (cur_left(&c)) {
		const int64_t offset = (int64_t)cur_get_le64(&c);
		const uint64_t hash = cur_get_le64(&c);
		const struct word start = cur_get_word(&c, s->len_cnt ? cur_get_le16(&c) : 0);

		if (c.err || offset < s->scanned || offset >= next)
			return -EBADMSG;
		on_record(s, offset, hash, -1);
		for (uint32_t i = 0; i < s->len_cnt && s->lens[i].len <= start.len; i++)
			on_record(s, offset, hash_xxh3(start.text, s->lens[i].len),
				  (int)s->lens[i].len);
	}
	s->scanned = next;
	return 0;
}

static int scan_remotely(struct key_watches *s, const struct query *l)
{
	struct question *q = NULL;
	int r = part_wake(s->part) ?: part_remote_ask(&s->read, s->part->remote, l, &q);

	if (r != -EAGAIN)
		s->read.since = 0;
	if (!r)
		r = match(s, &q->data, q->answer.v[0]);
	if (q)
		part_remote_forget(s->part->remote, q);
	return r;
}

static int scan_locally(struct key_watches *s, const struct query *l)
{
	WORK_ON_LOG(s->part->log);
	int64_t results[3];
	struct buf hashes = { 0 };
	int r;

	s->read = (struct read_ctx){ .may_block = s->miss_cnt >= DISK_MISSES_MAX };
	r = READ_STORE(&s->read, s->part,
		       key_log_query(s->part, part_view(s->part), l, results, &hashes));
	s->miss_cnt = r == -EAGAIN ? s->miss_cnt + 1 : 0;
	if (!r)
		r = match(s, &hashes, results[0]);
	buf_fini(&hashes);
	return r;
}

static bool must_scan(const struct key_watches *s)
{
	return s->basis.is_readable && s->scanned < part_view(s->part)->end;
}

static void schedule(struct key_watches *s)
{
	if (s->is_waiting || (list_is_empty(&s->due) && !must_scan(s)))
		return;
	s->is_waiting = parts_take_turn(s->part->topic->all, &s->turn) == -EINPROGRESS;
	if (s->is_waiting)
		return;
	restart(s, INT64_MAX);
	fire_due(s);
}

static void set_free(struct key_watches *s)
{
	list_remove(&s->link);
	free(s);
}

static void on_turn(struct completion *token, int err, const struct be_why *why)
{
	struct key_watches *s = CONTAINER_OF(token, struct key_watches, turn);

	s->is_waiting = false;
	if (!s->part) {
		set_free(s);
		return;
	}
	check_basis(s);
	if (must_scan(s)) {
		const struct query l = { .what = s->len_cnt ? QUERY_KEY_PREFIXES : QUERY_KEY_HASHES,
					 .v = { s->scanned,
						s->len_cnt ? s->lens[s->len_cnt - 1].len : 0 } };
		const int r = s->part->remote ? scan_remotely(s, &l) : scan_locally(s, &l);

		if (r == -EAGAIN)
			s->is_waiting =
				part_fetch(&s->read, s->part->topic->all, &s->turn) == -EINPROGRESS;
		else if (r)
			restart(s, INT64_MAX);
	}
	fire_due(s);
	schedule(s);
}

static void update(struct key_watches *s)
{
	check_basis(s);
	schedule(s);
}

void part_keys_on_change(struct be_partition *p)
{
	/* part_key_prepare() may be waiting for this sync. */
	if (p->shows_synced && p->topic->has_key_index)
		parts_let_go(p->topic->all);
	if (p->key_watches)
		update(p->key_watches);
}

void part_keys_on_topic(struct be_topic *t)
{
	parts_let_go(t->all);
	for (uint32_t i = 0; i < t->part_cnt; i++)
		part_keys_on_change(t->parts[i]);
}

/* ---- Watches ---- */

static struct key_watches *set_new(struct be_partition *p)
{
	struct key_watches *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->part = p;
	s->turn.done = on_turn;
	s->scanned = part_view(p)->end;
	s->basis = basis_of(p);
	s->was_settled = part_end_is(p, END_SETTLED);
	list_init(&s->watches);
	list_init(&s->due);
	list_put(&p->topic->all->key_watches, &s->link);
	p->was_truncated = false;
	p->key_watches = s;
	return s;
}

int part_key_watch(struct be_partition *p, struct record_key key, struct part_key_watch *w)
{
	struct key_watches *s = p->key_watches ?: set_new(p);

	PRE(!w->set);
	if (!s)
		return -ENOMEM;
	w->set = s;
	w->hash = record_key_hash(key);
	w->prefix_len = -1;
	w->clear_start = w->clear_end = w->hit_end = s->scanned;
	list_init(&w->due);
	list_put(&s->watches, &w->link);
	hash_table_add(&s->by_hash, &w->by_hash, (uint32_t)w->hash);
	return 0;
}

static uint32_t find_len(const struct key_watches *s, size_t len)
{
	return ARRAY_SEARCH(i, 0, s->len_cnt, s->lens[i].len < len);
}

int part_prefix_watch(struct be_partition *p, struct record_key prefix, struct part_key_watch *w)
{
	const int r = prefix.len > PART_KEY_LEN_MAX ? -ENAMETOOLONG : part_key_watch(p, prefix, w);
	struct key_watches *s = w->set;
	uint32_t idx;

	if (r)
		return r;
	idx = find_len(s, prefix.len);
	if (idx == s->len_cnt || s->lens[idx].len != prefix.len) {
		if (ARRAY_RESERVE(s->lens, s->len_cnt, s->len_cap, 4)) {
			part_key_unwatch(w);
			return -ENOMEM;
		}
		ARRAY_OPEN_GAP(s->lens, s->len_cnt, idx);
		s->lens[idx] = (struct prefix_len){ .len = (uint32_t)prefix.len };
	}
	s->lens[idx].watch_cnt++;
	w->prefix_len = (int)prefix.len;
	return 0;
}

static void forget_len(struct key_watches *s, size_t len)
{
	const uint32_t idx = find_len(s, len);

	if (!--s->lens[idx].watch_cnt)
		memmove(s->lens + idx, s->lens + idx + 1, (--s->len_cnt - idx) * sizeof(*s->lens));
}

void part_key_unwatch(struct part_key_watch *w)
{
	struct key_watches *s = w->set;

	if (!s)
		return;
	w->set = NULL;
	list_remove(&w->link);
	list_remove(&w->due);
	hash_table_remove(&s->by_hash, &w->by_hash);
	if (w->prefix_len >= 0)
		forget_len(s, (size_t)w->prefix_len);
	if (!list_is_empty(&s->watches))
		return;
	free(s->lens);
	hash_table_fini(&s->by_hash);
	s->part->key_watches = NULL;
	s->part = NULL;
	if (!s->is_waiting)
		set_free(s);
}

void part_key_drained(struct part_key_watch *w, int64_t offset, int64_t end)
{
	PRE(offset <= end);
	if (!w->set)
		return;
	check_basis(w->set);
	if (offset >= w->clear_start && offset <= clear_end_of(w)) {
		w->clear_end = MAX(w->clear_end, end);
	} else {
		w->clear_start = offset;
		w->clear_end = end;
	}
	/* The scan has already passed a record that the reader's lookup did not reach. */
	if (w->clear_end < w->hit_end)
		make_due(w);
	schedule(w->set);
}

int64_t part_key_skip(struct part_key_watch *w, int64_t offset)
{
	if (!w->set)
		return offset;
	update(w->set);
	if (offset >= w->clear_start)
		offset = MAX(offset, w->clear_end);
	return offset >= w->hit_end ? MAX(offset, w->set->scanned) : offset;
}

bool part_key_is_quiet(struct part_key_watch *w, int64_t offset)
{
	return w->set && part_key_skip(w, offset) >= part_view(w->set->part)->end &&
	       w->set->basis.is_readable;
}
