/* Lookups by key in the local log; see part_key_log.h. */
#include "replication/keys/part_key_log.h"

#include "lib/base/log.h"
#include "replication/keys/part_erase.h"
#include "replication/replica/part_replica.h"
#include "store/replica/copy.h"
#include "store/replica/tombstones.h"

#include <errno.h>
#include <stdio.h>

/* The records in one response. The requester searches it from the start for each of them. */
#define RECORDS_MAX 256U
/* The bytes after which a page of a listing ends. The requester keeps one for each partition. */
#define PAGE_BYTES_MAX (128U * KIB)
/* The work for one response, as plog_work() counts it: a few milliseconds. */
#define WORK_MAX 100000U

int key_log_check(const struct be_partition *p)
{
	const struct be_topic *t = p->topic;

	return t->has_key_index && !t->has_stray_key && !t->all->is_read_only ? 0 : -EOPNOTSUPP;
}

const char *key_log_explain(const struct be_partition *p)
{
	if (p->topic->all->is_read_only)
		return "a mount of an object store has no key index: read the partition, or "
		       "restore the topic";
	if (p->topic->has_stray_key)
		return "a key is in the wrong partition, so key.index is being turned off";
	if (!p->topic->has_key_index)
		return "the topic has no key index: set key.index=true";
	return "the key index does not cover the records that are only in the object store";
}

/* ---- Lookups ---- */

static int next_visible(struct be_partition *p, struct record_key key, int64_t offset, int64_t stop,
			const struct batch **ret)
{
	for (;;) {
		int r = plog_key_next(p->log, key, offset, stop, ret);
		const struct erased_key *erased = r ? NULL : part_find_erasure(p, *ret, 0);
		int64_t epoch_end;
		int32_t epoch;

		if (!erased)
			return r;
		offset = (*ret)->head.base_offset + 1;
		r = plog_epoch_end(p->log, erased->epoch, &epoch, &epoch_end);
		if (r)
			return r;
		offset = MAX(offset, MIN(erased->end, epoch_end));
	}
}

int key_log_next(struct be_partition *p, const struct part_view *v, struct record_key key,
		 int64_t offset, const struct batch **ret)
{
	int r;

	if (offset < v->start)
		return PART_DELETED;
	if (offset >= v->end)
		return PART_AT_END;
	if (offset < p->log->start_offset)
		return -EOPNOTSUPP;
	r = part_check_erasures(p) ?: next_visible(p, key, offset, v->end, ret);
	POST(r || ((*ret)->head.base_offset >= offset && (*ret)->head.base_offset < v->end));
	return r;
}

int key_log_last(struct be_partition *p, const struct part_view *v, struct record_key key,
		 int64_t before, const struct batch **ret)
{
	int r;

	before = MIN(before, v->end);
	if (before <= v->start)
		return PART_AT_END;
	r = part_check_erasures(p) ?: plog_key_last(p->log, key, v->start, before, ret);
	/* All earlier records of the key are hidden too. */
	if (!r && part_find_erasure(p, *ret, 0))
		return PART_AT_END;
	POST(r || ((*ret)->head.base_offset >= v->start && (*ret)->head.base_offset < before));
	return r == PART_AT_END && v->start < p->log->start_offset ? -EOPNOTSUPP : r;
}

int key_log_back(struct be_partition *p, const struct part_view *v, struct record_key key,
		 int64_t offset, int64_t n, int64_t ret[2])
{
	if (n > PART_KEY_BACK_MAX)
		return -EINVAL;
	ret[0] = MAX(MIN(offset, v->end), v->start);
	for (ret[1] = 0; ret[1] < n; ret[1]++) {
		const struct batch *b;
		const int r = key_log_last(p, v, key, ret[0], &b);

		if (r)
			return r == PART_AT_END ? 0 : r;
		ret[0] = b->head.base_offset;
	}
	return 0;
}

int key_log_list(struct be_partition *p, const struct part_view *v, const struct key_listing *l,
		 struct key_item *ret)
{
	const bool filters = part_hidden_end(p) > v->start;
	struct key_listing at = *l;
	int r;

	if (v->start < p->log->start_offset)
		return -EOPNOTSUPP;
	at.wants_records |= filters;
	r = part_check_erasures(p) ?: plog_key_list(p->log, &at, v->start, v->end, ret);
	if (r || !filters || !ret->has_value)
		return r;
	ret->has_value = !part_find_erasure(p, ret->batch, 0);
	if (!ret->has_value || !l->wants_records)
		ret->batch = NULL;
	return 0;
}

/* A follower of a prefix keeps a table, in which the key of a missed tombstone would stay. */
static int check_tombstones(struct be_partition *p, int64_t offset)
{
	int64_t end;

	return tombstones_removed_end(p->log, offset, &end) ?: end > offset ? PART_DELETED : 0;
}

int key_log_scan(struct be_partition *p, const struct part_view *v, struct record_key prefix,
		 int64_t offset, const struct batch **ret, int64_t *ret_end)
{
	int r;

	*ret_end = offset;
	if (offset < v->start)
		return PART_DELETED;
	if (offset >= v->end)
		return PART_AT_END;
	if (offset < p->log->start_offset)
		return -EOPNOTSUPP;
	r = part_check_erasures(p) ?: check_tombstones(p, offset);
	r = r ?: plog_key_scan(p->log, prefix, ret_end, v->end, ret);
	if (r || !part_find_erasure(p, *ret, 0))
		return r;
	++*ret_end;
	return -EINPROGRESS;
}

/* ---- Responses ---- */

static int put_items(struct be_partition *p, const struct part_view *v, const struct query *l,
		     struct buf *out, int64_t ret[3])
{
	const uint64_t work_max = plog_work(p->log) + 4 * (uint64_t)WORK_MAX;
	struct key_listing at = { .prefix = { l->key.data, MIN((size_t)l->v[1], l->key.len) },
				  .after = l->key,
				  .has_after = l->v[2] & QUERY_LIST_AFTER,
				  .wants_records = l->v[2] & QUERY_LIST_RECORDS,
				  .end = l->v[0] };

	ret[0] = ret[1] = ret[2] = 0;
	do {
		struct key_item item;
		const int r = key_log_list(p, v, &at, &item);

		ret[0] = r == PART_AT_END;
		/* Return the items found so far. The next request gets the error. */
		if (r)
			return ret[0] || ret[2] ? 0 : r;
		if (ret[2] && item.batch &&
		    out->len + record_stored_len(item.batch->recs) > QUERY_BYTES_MAX)
			break;
		ret[1] = (int64_t)out->len;
		key_item_put(out, &item);
		at.after = item.name;
		at.has_after = true;
	} while (++ret[2] < l->v[3] && out->len < PAGE_BYTES_MAX && plog_work(p->log) < work_max);
	return 0;
}

static int put_records(struct be_partition *p, const struct part_view *v, const struct query *l,
		       struct buf *out, int64_t *ret_next)
{
	const uint64_t work_max = plog_work(p->log) + WORK_MAX;

	*ret_next = l->v[0];
	if (*ret_next >= v->end)
		return PART_AT_END;
	for (unsigned i = 0; i < RECORDS_MAX && plog_work(p->log) < work_max; i++) {
		const struct batch *b;
		int64_t end = v->end;
		const int r = l->what == QUERY_KEY_RECORDS
				      ? key_log_next(p, v, l->key, *ret_next, &b)
				      : key_log_scan(p, v, l->key, *ret_next, &b, &end);

		if (r == PART_AT_END || r == -EINPROGRESS) {
			*ret_next = end;
			break;
		}
		/* Return the records found so far. The next request gets the error. */
		if (r)
			return i ? 0 : r;
		if (i && out->len + record_stored_len(b->recs) > QUERY_BYTES_MAX)
			break;
		key_record_put(out, b);
		*ret_next = b->head.base_offset + 1;
	}
	return 0;
}

struct hash_walk {
	const struct plog *log;
	struct buf *out;
	uint64_t work_max;
	int64_t next, end;
	bool has_prefixes;
	size_t prefix_len;
};

static int put_hash(void *ctx, const struct batch_head *head, const struct record *rec)
{
	struct hash_walk *w = ctx;
	const bool ends_batch = rec->offset == head->base_offset + head->cnt - 1;

	w->next = MIN(rec->offset + 1, w->end);
	if (rec->offset < w->end && rec->key_len != RECORD_NULL) {
		buf_put_le64(w->out, (uint64_t)rec->offset);
		buf_put_le64(w->out,
			     record_key_hash((struct record_key){ rec->key, rec->key_len }));
		if (w->has_prefixes)
			buf_put_word16(w->out,
				       (struct word){ (const char *)rec->key,
						      MIN((size_t)rec->key_len, w->prefix_len) });
	}
	return w->next == w->end || w->out->len >= QUERY_BYTES_MAX ||
	       (ends_batch && plog_work(w->log) >= w->work_max);
}

static int put_hashes(struct be_partition *p, const struct part_view *v, const struct query *l,
		      struct buf *out, int64_t *ret_next)
{
	const int64_t offset = l->v[0];
	struct hash_walk w = { .log = p->log,
			       .has_prefixes = l->what == QUERY_KEY_PREFIXES,
			       .prefix_len = MIN((size_t)l->v[1], (size_t)PART_KEY_LEN_MAX),
			       .out = out,
			       .work_max = plog_work(p->log) + WORK_MAX,
			       .next = offset,
			       .end = v->end };
	int r;

	if (offset < MAX(v->start, p->log->start_offset))
		return PART_DELETED;
	if (offset >= v->end)
		return PART_AT_END;
	r = plog_walk(p->log, offset, put_hash, &w, ret_next);
	*ret_next = !r || r == PART_AT_END ? v->end : w.next;
	return *ret_next > offset ? 0 : r;
}

int key_log_query(struct be_partition *p, const struct part_view *v, const struct query *l,
		  int64_t ret[3], struct buf *out)
{
	const struct batch *b;
	int r = key_log_check(p);

	if (r)
		return r;
	if (l->what == QUERY_KEY_BACK)
		return key_log_back(p, v, l->key, l->v[0], l->v[1], ret);
	if (l->what == QUERY_KEY_LIST)
		return put_items(p, v, l, out, ret) ?: buf_err(out);
	if (query_has_records(l->what))
		return put_records(p, v, l, out, &ret[0]) ?: buf_err(out);
	if (l->what == QUERY_KEY_HASHES || l->what == QUERY_KEY_PREFIXES)
		return put_hashes(p, v, l, out, &ret[0]) ?: buf_err(out);
	r = key_log_last(p, v, l->key, INT64_MAX, &b);
	if (!r)
		key_record_put(out, b);
	return r ?: buf_err(out);
}

/* ---- Conditional appends ---- */

void key_log_explain_conflict(int64_t expected_off, int64_t end, struct be_why *why)
{
	if (end)
		snprintf(why->text, sizeof(why->text),
			 "the key's newest record has offset %lld, so a write at @%lld conflicts: "
			 "read the key and try again",
			 (long long)end - 1, (long long)expected_off);
	else
		snprintf(why->text, sizeof(why->text),
			 "the key has no record, so a write at @%lld conflicts: write at @0",
			 (long long)expected_off);
}

static int explain_failure(const struct be_partition *p, int err, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text), "cannot look up the key: %.300s",
		 err == -EOPNOTSUPP		 ? key_log_explain(p)
		 : err == -EBUSY		 ? "the key index is being built"
		 : err == -EIO && *p->log->fault ? p->log->fault
						 : log_errno_name(err));
	/* Building the index can fail with any error, which must not pass for a conflict. */
	return err == APPEND_CONFLICT || err == APPEND_TOO_EARLY || err == APPEND_OVERTAKING ? -EIO
											     : err;
}

enum append_verdict key_log_compare(struct be_partition *p, const struct part_view *v,
				    struct record_key key, int64_t expected_off, int64_t *ret_end,
				    struct be_why *why)
{
	const struct part_view whole = { .start = v->start, .end = p->log->next_offset };
	const struct batch *b = NULL;
	const int r = key_log_check(p) ?: key_log_last(p, &whole, key, INT64_MAX, &b);

	if (r && r != PART_AT_END)
		return explain_failure(p, r, why);
	*ret_end = r ? 0 : b->head.base_offset + 1;
	if (*ret_end == expected_off || (!r && !expected_off && b->recs->value_len == RECORD_NULL))
		return 0;
	key_log_explain_conflict(expected_off, *ret_end, why);
	return expected_off && *ret_end > expected_off ? APPEND_CONFLICT : APPEND_TOO_EARLY;
}
