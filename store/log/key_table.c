/* Collects the keys of batches in a segment's table, and writes full tables as sorted runs. */
#include "store/log/key_impl.h"

/* A span ends with the record that reaches this length. */
#define SPAN_BYTES (4U * KIB)
/* A table covers at most this much of the log, which must be read again after a crash. */
#define TABLE_LOG_BYTES ((uint64_t)64 * MIB)
#define RADIX_BITS 11U
#define RADIX (1U << RADIX_BITS)

/* ---- Writing a run ---- */

/* A stable radix sort by hash. It leaves v unchanged, because the write may fail. */
static void sort_entries(const struct key_entry *v, uint32_t cnt, uint32_t first_span,
			 struct key_entry *tmp, struct key_entry *ret)
{
	uint32_t next[3][RADIX] = { 0 };

	for (uint32_t i = 0; i < cnt; i++) {
		next[0][v[i].hash % RADIX]++;
		next[1][v[i].hash / RADIX % RADIX]++;
		next[2][v[i].hash / RADIX / RADIX]++;
	}
	for (unsigned pass = 0; pass < 3; pass++) {
		struct key_entry *to = pass == 1 ? tmp : ret;

		for (uint32_t i = 0, sum = 0; i < RADIX; i++) {
			sum += next[pass][i];
			next[pass][i] = sum - next[pass][i];
		}
		for (uint32_t i = 0; i < cnt; i++) {
			struct key_entry *e =
				to + next[pass][(v[i].hash >> pass * RADIX_BITS) % RADIX]++;

			*e = v[i];
			e->span = v[i].span + first_span;
		}
		first_span = 0;
		v = to;
	}
}

/* Writes the table's spans and entries, and adds them to m. */
static int write_run(struct key_index *x, struct key_manifest *m)
{
	const struct key_table *t = &x->table;
	const size_t spans_len = (size_t)t->span_cnt * KEY_SPAN_LEN, len = key_run_len(t->cnt);
	const uint64_t first = (m->len[KEY_FILE_MAIN] + KEY_SPAN_LEN - 1) / KEY_SPAN_LEN;
	struct key_scratch *s = key_pool_of(x)->scratch;
	struct key_run run = { .cnt = t->cnt,
			       .end_off = x->covered.end_off,
			       .file = KEY_FILE_RUNS };
	struct segment *seg = x->seg;
	int r;

	buf_reset(&s->out);
	buf_reset(&s->sorted);
	if (buf_reserve(&s->out, MAX(spans_len, len)) || buf_reserve(&s->sorted, len))
		return -ENOMEM;
	for (size_t i = 0; i < t->span_cnt; i++)
		key_span_encode(&t->spans[i], m->salt + first + i, s->out.data + i * KEY_SPAN_LEN);
	r = key_write(seg, KEY_FILE_MAIN, s->out.data, spans_len, first * KEY_SPAN_LEN)
		    ?: disk_random(seg->plog->disk, &run.salt, sizeof(run.salt));
	if (r)
		return r;
	m->len[KEY_FILE_MAIN] = first * KEY_SPAN_LEN + spans_len;
	if (!m->run_cnt && seg != plog_active(seg->plog) && x->covered.meta_end == seg->meta_len)
		run.file = KEY_FILE_MAIN;
	run.pos = m->len[run.file];
	m->len[run.file] += len;
	m->runs[m->run_cnt++] = run;
	sort_entries(t->entries, t->cnt, (uint32_t)first, (void *)s->out.data,
		     (void *)s->sorted.data);
	key_blocks_encode(&run, 0, (void *)s->sorted.data, t->cnt, s->out.data);
	return key_write(seg, run.file, s->out.data, len, run.pos);
}

int key_table_flush(struct key_index *x)
{
	struct segment *seg = x->seg;
	struct key_manifest m;
	int r = 0;

	if (x->covered.meta_end == x->stored.covered.meta_end)
		return 0;
	plog_keys_wake(seg->plog);
	if (x->stored.run_cnt == KEY_RUNS_MAX)
		return -EBUSY;
	if (ARRAY_RESERVE(x->stored.runs, x->stored.run_cnt, x->run_cap, 1))
		return -ENOMEM;
	m = x->stored;
	m.covered = x->covered;
	if (!m.len[KEY_FILE_MAIN]) {
		m.len[KEY_FILE_MAIN] = KEY_MANIFEST_LEN;
		r = key_unlink(seg, KEY_FILE_RUNS) ?: key_unlink(seg, KEY_FILE_MAIN);
		if (!r)
			r = disk_random(seg->plog->disk, &m.salt, sizeof(m.salt));
	}
	if (!r && x->table.cnt)
		r = write_run(x, &m);
	if (!r)
		r = key_manifest_write(seg, &m);
	segment_keys_close(seg);
	if (r)
		return r;
	key_pool_of(x)->work += 1024 + x->table.cnt / 4;
	x->stored = m;
	key_table_drop(x);
	return 0;
}

/* Whether the table has reached this fraction of its limits. */
static bool is_filled(const struct key_index *x, unsigned divisor)
{
	const struct key_coverage *from = &x->stored.covered, *to = &x->covered;

	return x->table.cnt >= key_pool_of(x)->table_entries / divisor ||
	       (uint64_t)(to->meta_end - from->meta_end) + (to->data_end - from->data_end) >=
		       TABLE_LOG_BYTES / divisor;
}

void plog_keys_flush(struct plog *p)
{
	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct key_index *x = p->segs[i]->keys;

		/* A few reads rebuild a tiny table, and thousands of them would delay a shutdown.
		 */
		if (x && is_filled(x, 256) && key_table_flush(x))
			return;
	}
}

/* Afterward, the table and the pool are within their limits. */
static int make_room(struct key_index *x)
{
	struct key_pool *pool = key_pool_of(x);
	int r = is_filled(x, 1) ? key_table_flush(x) : 0;

	while (!r && pool->bytes > pool->bytes_max) {
		struct key_index *oldest = LIST_ENTRY(pool->tables.next, struct key_index, link);

		/* A table that cannot be written must not block the others for good. */
		r = key_table_flush(oldest);
		key_table_drop(oldest);
	}
	return r;
}

/* ---- Adding a batch ---- */

/* The entry refers to the next span. */
static inline int put_entry(struct key_index *x, uint32_t off, const void *key, uint32_t len)
{
	const struct plog *p = x->seg->plog;
	struct key_table *t = &x->table;

	if (len == RECORD_NULL)
		return 0;
	if (p->config.partition_cnt > 1 &&
	    hash_partition(key, len, p->config.partition_cnt) != p->partition)
		x->covered.misplaced_end = off + 1;
	if (ARRAY_RESERVE(t->entries, t->cnt, t->cap, 8))
		return -ENOMEM;
	t->entries[t->cnt++] = (struct key_entry){ off, key_hash(x->seg, key, len), t->span_cnt };
	return 0;
}

/* Stores the span if it has a key, and starts the next one in *s. */
static int put_span(struct key_table *t, struct key_span *s)
{
	if (t->cnt && t->entries[t->cnt - 1].span == t->span_cnt) {
		if (ARRAY_RESERVE(t->spans, t->span_cnt, t->span_cap, 2))
			return -ENOMEM;
		t->spans[t->span_cnt++] = *s;
	}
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

/* A batch with a record table. Without `data`, the hashes are wrong, so readers verify the batch.
 */
static int add_listed(struct key_index *x, const struct batch_head *h, const uint8_t *desc,
		      const uint8_t *data, struct key_span *s)
{
	const uint64_t head_hash = hash_xxh3(desc, FORMAT_BATCH_LEN);
	const uint8_t *row = desc + FORMAT_BATCH_LEN;
	int r = 0;

	s->keys_pos = FORMAT_BATCH_LEN + h->table_len;
	for (uint32_t i = 0; !r && i < h->cnt; i++) {
		uint32_t value_len = le32_load(row), key_len = le32_load(row + 4);
		size_t rows_len;

		r = put_entry(x, s->off + s->cnt++, desc + s->keys_pos + s->keys_len, key_len);
		s->keys_len += (key_len == RECORD_NULL ? 0 : key_len) + le32_load(row + 8);
		s->data_len += (value_len == RECORD_NULL ? 0 : value_len) + 1;
		row += FORMAT_ENTRY_LEN;
		if (r || (i + 1 < h->cnt && !span_is_full(s)))
			continue;
		rows_len = (size_t)s->cnt * FORMAT_ENTRY_LEN;
		if (data)
			s->hash = head_hash + hash_xxh3(row - rows_len, rows_len) +
				  hash_xxh3(desc + s->keys_pos, s->keys_len) +
				  hash_xxh3(data + s->data_pos, s->data_len);
		r = put_span(&x->table, s);
	}
	return r;
}

static int add_bare(struct key_index *x, const struct batch_head *h, const uint8_t *desc,
		    const uint8_t *data, struct key_span *s)
{
	const uint64_t head_hash = hash_xxh3(desc, FORMAT_BATCH_LEN);
	struct cursor in = { .data = data, .len = h->data_len, .pos = RECORD_WIRE_HEAD_LEN };
	struct wire_batch b;
	const char *why;
	int r = wire_get_unpacked(data, h->data_len, &b, &why);

	if (r)
		return r;
	s->base_ts_ms = b.base_ts_ms;
	s->data_pos = RECORD_WIRE_HEAD_LEN;
	for (uint32_t i = 0; !r && i < h->cnt; i++) {
		uint32_t key_len;
		const uint8_t *key = wire_get_key(&in, &key_len);

		r = in.err ?: put_entry(x, s->off + s->cnt++, key, key_len);
		s->data_len = (uint32_t)in.pos - s->data_pos;
		if (r || (i + 1 < h->cnt && !span_is_full(s)))
			continue;
		s->hash = head_hash + hash_xxh3(data + s->data_pos, s->data_len);
		r = put_span(&x->table, s);
	}
	return r;
}

static int add_compressed(struct key_index *x, const struct batch_head *h, const uint8_t *data,
			  struct key_span *s)
{
	struct expansion *e = &key_pool_of(x)->scratch->expansion;
	int r = compressed_decode(e, h, data);

	for (uint32_t i = 0; !r && i < h->cnt; i++)
		r = put_entry(x, s->off + i, e->recs[i].key, e->recs[i].key_len);
	return r ?: put_span(&x->table, s);
}

static int add_records(struct key_index *x, const struct batch_head *h, const uint8_t *desc,
		       const uint8_t *data)
{
	struct key_span s = { .off = (uint32_t)(h->base_offset - x->seg->base_offset),
			      .meta_pos = (uint32_t)h->meta_pos };

	if (h->attr & (BATCH_PLAIN | BATCH_SKIP | BATCH_CONTROL))
		return 0;
	key_pool_of(x)->work += h->cnt + format_expanded_len(h) / 128;
	if (!(h->attr & BATCH_COMPRESSED))
		return add_listed(x, h, desc, data, &s);
	if (!data)
		return -EBADMSG;
	return h->codec ? add_compressed(x, h, data, &s) : add_bare(x, h, desc, data, &s);
}

static void charge(struct key_index *x)
{
	struct key_pool *pool = key_pool_of(x);
	struct key_table *t = &x->table;

	pool->bytes -= t->charged;
	t->charged = t->cap * sizeof(*t->entries) + t->span_cap * sizeof(*t->spans);
	pool->bytes += t->charged;
	if (t->charged && list_is_empty(&x->link))
		list_put(&pool->tables, &x->link);
}

int key_table_add(struct key_index *x, const struct batch_head *h, const uint8_t *desc,
		  const uint8_t *data)
{
	int r = make_room(x);
	const uint32_t cnt = x->table.cnt, span_cnt = x->table.span_cnt;

	if (r)
		return r;
	PRE(h->meta_pos == x->covered.meta_end);
	key_pool_of(x)->work += 8;
	r = add_records(x, h, desc, data);
	charge(x);
	if (r) {
		x->table.cnt = cnt;
		x->table.span_cnt = span_cnt;
		return r == -EBADMSG ? -EILSEQ : r;
	}
	key_index_report_misplaced(x);
	x->covered.meta_end += h->total_len;
	x->covered.data_end = (uint32_t)h->data_pos + h->data_len;
	x->covered.end_off = (uint32_t)(h->base_offset - x->seg->base_offset) + h->cnt;
	x->covered.last_pos = (uint32_t)h->meta_pos;
	x->covered.last_hash = hash_xxh3(desc, FORMAT_BATCH_LEN);
	return 0;
}

void segment_keys_append(struct segment *seg, const struct batch_head *h, const uint8_t *desc,
			 const uint8_t *data)
{
	struct plog *p = seg->plog;
	int r = 0;

	if (!p->config.key_index || !p->keys.pool)
		return;
	if (!seg->keys && h->meta_pos == FORMAT_HEAD_LEN)
		r = key_index_new(seg, NULL);
	if (r || !seg->keys || seg->keys->covered.meta_end != h->meta_pos ||
	    key_table_add(seg->keys, h, desc, data))
		plog_keys_wake(p);
}
