/* Collects the keys of batches in a table, searches it, and writes it as a run when it is full. */
#include "store/log/keys/key_impl.h"

/* A span ends with the record that reaches this length. */
#define SPAN_BYTES (4U * KIB)
/* A table covers at most this much of the log, which must be read again after a crash. */
#define TABLE_LOG_BYTES ((uint64_t)64 * MIB)
/* Opening another segment counts as this many bytes. */
#define SEGMENT_LOG_BYTES (64U * KIB)
/* This bounds the pause for sorting and writing long keys. */
#define TABLE_NAME_BYTES ((size_t)2 * MIB)
/* The width of key_row.span allows far more than a table and a batch can have. */
#define SPAN_CNT_MAX (1U << 20)

/* A forged collision of digests gives a writer nothing, because it can already overwrite a key. */
struct record_key key_name_of(struct record_key key, uint8_t room[KEY_NAME_MAX])
{
	uint64_t digest[2];

	if (key.len <= KEY_NAME_PLAIN_MAX)
		return key;
	hash_xxh3_128(key.data, key.len, 0, digest);
	memcpy(room, key.data, KEY_NAME_PLAIN_MAX);
	memcpy(room + KEY_NAME_PLAIN_MAX, digest, sizeof(digest));
	return (struct record_key){ room, KEY_NAME_MAX };
}

static void charge(struct key_table *t)
{
	struct key_pool *pool = key_pool_of(t->index);

	pool->bytes -= t->charged;
	t->charged = t->cap * sizeof(*t->rows) + t->names.cap + t->spans.cap + t->order.cap;
	pool->bytes += t->charged;
	list_set(&pool->tables, &t->link, t->charged);
}

void key_table_drop(struct key_table *t)
{
	if (t->charged)
		key_pool_of(t->index)->bytes -= t->charged;
	list_remove(&t->link);
	free(t->rows);
	buf_fini(&t->names);
	buf_fini(&t->spans);
	buf_fini(&t->order);
	*t = (struct key_table){ .index = t->index, .start = t->start, .end = t->start };
	list_init(&t->link);
}

/* ---- Searching ---- */

static bool is_before(const struct key_table *t, uint32_t idx, struct record_key name,
		      int64_t offset)
{
	return key_entry_is_before(key_table_entry(t, key_table_order(t)[idx]), name, offset);
}

int key_table_find(struct key_table *t, struct record_key name, int64_t offset, bool is_backward,
		   struct key_entry *ret)
{
	uint32_t low = 0, high = t->cnt;

	if (t->order.len < t->cnt * sizeof(uint32_t)) {
		const int r = key_table_sort(t);

		charge(t);
		if (r)
			return r;
	}
	/* A listing continues at or just after the place of the last search. */
	if (!t->hint || is_before(t, t->hint - 1, name, offset)) {
		for (low = t->hint; low < MIN(high, t->hint + 2); low++)
			if (!is_before(t, low, name, offset))
				break;
		high = low < t->hint + 2 ? low : high;
	}
	t->hint = ARRAY_SEARCH(i, low, high, is_before(t, i, name, offset));
	if (t->hint == (is_backward ? 0 : t->cnt))
		return 0;
	*ret = key_table_entry(t, key_table_order(t)[t->hint - is_backward]);
	return 1;
}

/* ---- Writing a run ---- */

static int write_run(struct key_table *t, struct key_writer *w)
{
	int r = key_writer_begin(w, t->index, t->start, t->end) ?: key_table_sort(t);

	charge(t);
	for (uint32_t i = 0; !r && i < t->cnt; i++) {
		const struct key_entry e = key_table_entry(t, key_table_order(t)[i]);

		r = key_writer_put(w, &e);
	}
	if (!r)
		r = key_writer_end_tree(w);
	if (!r)
		r = key_writer_put_spans(w, t->spans.data, (uint32_t)(t->spans.len / KEY_SPAN_LEN));
	return r ?: key_writer_finish(w, &t->covered);
}

int key_table_flush(struct key_table *t)
{
	struct key_index *x = t->index;
	struct key_scratch *s = key_pool_of(x)->scratch;
	const uint32_t idx = key_index_find(x, t->start);
	const struct key_place last = t->covered.last;
	int r;

	if (t->start == t->end)
		return 0;
	plog_keys_wake(x->plog);
	if (!s->writer)
		s->writer = malloc(sizeof(*s->writer));
	if (!s->writer || key_index_reserve(x))
		return -ENOMEM;
	r = write_run(t, s->writer);
	if (r) {
		key_run_delete(s->writer->run);
		return r;
	}
	key_pool_of(x)->work += 1024 + t->cnt / 2;
	key_index_insert(x, idx, s->writer->run);
	if (t == &x->patch) {
		struct key_run *stale = x->runs[idx + 1];

		ASSERT(stale->is_stale && stale->from <= t->start && t->end <= stale->id.end);
		stale->from = t->end;
		if (stale->from == stale->id.end)
			key_index_remove(x, idx + 1);
	}
	t->start = t->end;
	key_table_drop(t);
	t->covered.last = last;
	return 0;
}

/* Whether the table has reached this fraction of its limits. */
static bool is_filled(const struct key_table *t, unsigned divisor)
{
	return t->cnt >= key_pool_of(t->index)->table_entries / divisor ||
	       t->names.len >= TABLE_NAME_BYTES / divisor ||
	       t->log_bytes >= TABLE_LOG_BYTES / divisor;
}

void plog_keys_flush(struct plog *p)
{
	struct key_index *x = p->keys.index;

	/* A few reads rebuild a tiny table, and thousands of them would delay a shutdown. */
	if (x && p->keys.pool && is_filled(&x->tail, 256))
		(void)!key_table_flush(&x->tail);
}

int key_table_make_room(struct key_table *t)
{
	struct key_pool *pool = key_pool_of(t->index);
	int r = is_filled(t, 1) ? key_table_flush(t) : 0;

	while (!r && pool->bytes > pool->bytes_max) {
		struct key_table *oldest = LIST_ENTRY(pool->tables.next, struct key_table, link);

		/* A table that cannot be written must not block the others for good. */
		r = key_table_flush(oldest);
		if (oldest->charged)
			key_table_drop(oldest);
	}
	return r;
}

/* ---- Adding a batch ---- */

struct adder {
	struct key_table *table;
	const struct segment *seg;
	const struct batch_head *head;
	const uint8_t *desc, *data;
	int64_t limit;
	struct key_span span; /* in progress */
	bool is_span_used;
};

static inline int put_row(struct adder *a, uint32_t off, struct record_key key, bool is_tombstone)
{
	const struct plog *p = a->seg->plog;
	const int64_t offset = a->seg->base_offset + off;
	struct key_table *t = a->table;
	struct record_key name;

	if (key.len == RECORD_NULL || offset < t->end || offset >= a->limit)
		return 0;
	if (p->config.partition_cnt > 1 &&
	    hash_partition(key.data, key.len, p->config.partition_cnt) != p->partition)
		t->covered.misplaced_end = offset + 1;
	/* key_sort.c reads whole words. */
	if (ARRAY_RESERVE(t->rows, t->cnt, t->cap, 8) ||
	    buf_reserve(&t->names, MIN(key.len, (size_t)KEY_NAME_MAX) + 16 + sizeof(uint64_t)))
		return -ENOMEM;
	name = key_name_of(key, t->names.data + t->names.len);
	if (name.len && name.data == key.data)
		memcpy(t->names.data + t->names.len, name.data, name.len);
	t->rows[t->cnt++] = (struct key_row){ offset, (uint32_t)t->names.len,
					      t->spans.len / KEY_SPAN_LEN % SPAN_CNT_MAX,
					      name.len & 0x7ff, is_tombstone };
	t->names.len += name.len;
	a->is_span_used = true;
	return 0;
}

/* Stores the span if it has a key, and starts the next one. */
static int put_span(struct adder *a)
{
	struct buf *spans = &a->table->spans;
	struct key_span *s = &a->span;

	if (a->is_span_used) {
		if (spans->len / KEY_SPAN_LEN == SPAN_CNT_MAX || buf_reserve(spans, KEY_SPAN_LEN))
			return -ENOMEM;
		key_span_encode(s, a->seg->seed, spans->data + spans->len);
		spans->len += KEY_SPAN_LEN;
	}
	a->is_span_used = false;
	s->off += s->cnt;
	s->keys_pos += s->keys_len;
	s->data_pos += s->data_len;
	s->cnt = s->keys_len = s->data_len = 0;
	return 0;
}

static bool span_is_full(const struct key_span *s)
{
	return s->cnt == KEY_SPAN_RECORDS || s->keys_len + s->data_len >= SPAN_BYTES;
}

/* A batch with a record table. Without data, the hashes are wrong, so readers verify the batch. */
static int add_listed(struct adder *a, uint64_t head_hash)
{
	const uint8_t *desc = a->desc, *row = desc + FORMAT_BATCH_LEN;
	struct key_span *s = &a->span;
	int r = 0;

	s->keys_pos = FORMAT_BATCH_LEN + a->head->table_len;
	for (uint32_t i = 0; !r && i < a->head->cnt; i++) {
		const uint32_t value_len = le32_load(row), key_len = le32_load(row + 4);
		const struct record_key key = { desc + s->keys_pos + s->keys_len, key_len };
		size_t rows_len;

		r = put_row(a, s->off + s->cnt++, key, value_len == RECORD_NULL);
		s->keys_len += (key_len == RECORD_NULL ? 0 : key_len) + le32_load(row + 8);
		s->data_len += (value_len == RECORD_NULL ? 0 : value_len) + 1;
		row += FORMAT_ENTRY_LEN;
		if (r || (i + 1 < a->head->cnt && !span_is_full(s)))
			continue;
		rows_len = (size_t)s->cnt * FORMAT_ENTRY_LEN;
		if (a->data)
			s->hash = head_hash + hash_xxh3(row - rows_len, rows_len) +
				  hash_xxh3(desc + s->keys_pos, s->keys_len) +
				  hash_xxh3(a->data + s->data_pos, s->data_len);
		r = put_span(a);
	}
	return r;
}

static int add_bare(struct adder *a, uint64_t head_hash)
{
	struct cursor in = { .data = a->data,
			     .len = a->head->data_len,
			     .pos = RECORD_WIRE_HEAD_LEN };
	struct key_span *s = &a->span;
	struct wire_batch b;
	const char *why;
	int r = wire_get_unpacked(a->data, a->head->data_len, &b, &why);

	if (r)
		return r;
	s->base_ts_ms = b.base_ts_ms;
	s->data_pos = RECORD_WIRE_HEAD_LEN;
	for (uint32_t i = 0; !r && i < a->head->cnt; i++) {
		bool is_tombstone = false;
		uint32_t key_len;
		const uint8_t *key = wire_get_key(&in, &key_len, &is_tombstone);

		r = in.err
			    ?: put_row(a, s->off + s->cnt++, (struct record_key){ key, key_len },
				       is_tombstone);
		s->data_len = (uint32_t)in.pos - s->data_pos;
		if (r || (i + 1 < a->head->cnt && !span_is_full(s)))
			continue;
		s->hash = head_hash + hash_xxh3(a->data + s->data_pos, s->data_len);
		r = put_span(a);
	}
	return r;
}

static int add_compressed(struct adder *a)
{
	struct expansion *e = &key_pool_of(a->table->index)->scratch->expansion;
	int r = compressed_decode(e, a->head, a->data);

	for (uint32_t i = 0; !r && i < a->head->cnt; i++) {
		const struct record *rec = &e->recs[i];

		r = put_row(a, a->span.off + i, (struct record_key){ rec->key, rec->key_len },
			    rec->value_len == RECORD_NULL);
	}
	return r ?: put_span(a);
}

/* Fails with -EBADMSG if the keys are unreadable. */
static int add_records(struct adder *a, uint64_t head_hash)
{
	const struct batch_head *h = a->head;

	if (h->attr & (BATCH_PLAIN | BATCH_SKIP | BATCH_CONTROL))
		return 0;
	key_pool_of(a->table->index)->work += h->cnt + format_expanded_len(h) / 128;
	if (!(h->attr & BATCH_COMPRESSED))
		return add_listed(a, head_hash);
	if (!a->data)
		return -EBADMSG;
	return h->codec ? add_compressed(a) : add_bare(a, head_hash);
}

int key_table_add(struct key_table *t, const struct segment *seg, const struct batch_head *h,
		  const uint8_t *desc, const uint8_t *data, int64_t limit)
{
	const uint64_t head_hash = hash_xxh3(desc, FORMAT_BATCH_LEN);
	const int64_t end = MIN(h->base_offset + h->cnt, limit);
	const size_t names_len = t->names.len, spans_len = t->spans.len;
	const uint32_t cnt = t->cnt;
	struct adder a = { t,
			   seg,
			   h,
			   desc,
			   data,
			   limit,
			   .span = { .off = (uint32_t)(h->base_offset - seg->base_offset),
				     .meta_pos = (uint32_t)h->meta_pos } };
	const int r = end > t->end ? add_records(&a, head_hash) : 0;

	charge(t);
	if (r) {
		t->cnt = cnt;
		t->names.len = names_len;
		t->spans.len = spans_len;
		t->names.err = t->spans.err = 0;
	}
	if (r && r != -EBADMSG)
		return r;
	if (r)
		key_add_unknown(&t->covered, MAX(h->base_offset, t->end), end);
	key_pool_of(t->index)->work += 8;
	key_index_report_misplaced(t->index, &t->covered);
	if (end > t->end)
		t->log_bytes += h->total_len + (h->attr & BATCH_PLAIN ? 0 : h->data_len) +
				(t->covered.last.seed == seg->seed ? 0 : SEGMENT_LOG_BYTES);
	t->covered.last =
		(struct key_place){ h->base_offset, seg->seed, head_hash, (uint32_t)h->meta_pos };
	t->end = MAX(t->end, end);
	return 0;
}

void segment_keys_append(struct segment *seg, const struct batch_head *h, const uint8_t *desc,
			 const uint8_t *data)
{
	struct plog *p = seg->plog;
	struct key_index *x;
	uint32_t run_cnt;

	if (!p->config.key_index || !p->keys.pool)
		return;
	x = key_index_open(p) ? NULL : p->keys.index;
	run_cnt = x ? x->run_cnt : 0;
	if (!x || !x->is_loaded || key_index_align(x) || x->tail.end != h->base_offset ||
	    key_table_make_room(&x->tail) || key_table_add(&x->tail, seg, h, desc, data, INT64_MAX))
		plog_keys_wake(p);
	else if (x->run_cnt > run_cnt)
		key_merge_assist(x);
}
