/*
 * Shared code for tests of replicated logs. It builds a log with every kind of record and a log
 * with gaps, and checks that two logs are identical.
 */
#ifndef TOPICFS_TESTS_LIB_COPY_FIXTURE_H
#define TOPICFS_TESTS_LIB_COPY_FIXTURE_H

#include "tests/lib/store_fixture.h"

static inline void append_records(struct fixture *f, struct plog *p, const struct record *recs,
				  uint32_t cnt)
{
	struct plog_producer producer = { .id = 77, .base_sequence = INT32_MAX - 1, .epoch = 3 };
	struct plog_appended a;

	assert_int_equal(
		store_append_records(f->s, p, NOW + 5, recs, cnt, cnt > 1 ? &producer : NULL, &a),
		0);
}

static inline void append_late(struct fixture *f, struct plog *p, const char *line)
{
	struct iovec iov = { (void *)line, strlen(line) };
	struct plog_appended a;

	assert_int_equal(store_append_lines(f->s, p, NOW, &iov, 1, iov.iov_len, 1, NULL, true, &a),
			 0);
}

/* Appends every kind of record. The metadata of the last lines is still pending. */
static inline void fill(struct fixture *f, struct plog *p, unsigned times)
{
	static const uint8_t newlines[] = "two\nlines";
	struct buf headers;

	buf_init(&headers);
	record_header_put(&headers, "trace", 5, "a1", 2);
	record_header_put(&headers, "none", 4, NULL, RECORD_NULL);
	for (unsigned i = 0; i < times; i++) {
		struct record recs[] = {
			{ .value = newlines,
			  .value_len = 9,
			  .key_len = RECORD_NULL,
			  .timestamp_ms = NOW - i },
			{ .value_len = RECORD_NULL,
			  .key = newlines,
			  .key_len = 3,
			  .timestamp_ms = 5 },
			{ .value = newlines,
			  .value_len = 0,
			  .key_len = 0,
			  .headers = headers.data,
			  .headers_len = (uint32_t)headers.len,
			  .timestamp_ms = RECORD_NO_TIMESTAMP },
		};

		p->leader_epoch += i % 3 == 2;
		p->config.log_append_time = i % 4 == 3;
		append_records(f, p, recs, 1 + i % 3);
		assert_int_equal(append(f, p, "a plain line\n"), 0);
		append_late(f, p, "owed\n");
		append_late(f, p, "owed, too\n");
	}
	buf_fini(&headers);
}

static inline void put_key(struct fixture *f, struct plog *p, const char *key, const char *value)
{
	struct record r = {
		.key = (const uint8_t *)key,
		.key_len = (uint32_t)strlen(key),
		.value = (const uint8_t *)value,
		.value_len = value ? (uint32_t)strlen(value) : RECORD_NULL,
		.timestamp_ms = RECORD_NO_TIMESTAMP,
	};

	append_records(f, p, &r, 1);
}

static inline void fill_keys(struct fixture *f, struct plog *p, unsigned cnt)
{
	char key[8], value[64];

	for (unsigned i = 0; i < cnt; i++) {
		snprintf(key, sizeof(key), "%u", i * 7 % 13);
		snprintf(value, sizeof(value), "value %u of many that are written again", i);
		put_key(f, p, key, i % 11 ? value : NULL);
	}
}

/* Runs compaction to completion. Returns the number of segments compacted. */
static inline uint64_t clean(struct fixture *f)
{
	struct store_stats before, after;

	store_stats(f->s, &before);
	for (unsigned i = 0; i < 300; i++)
		tick(f, 100);
	store_stats(f->s, &after);
	return after.segments_cleaned - before.segments_cleaned;
}

static inline void check_same_record(const struct batch *x, const struct batch *y, int64_t offset)
{
	uint32_t i = (uint32_t)(offset - x->head.base_offset),
		 k = (uint32_t)(offset - y->head.base_offset);
	const struct record *a = &x->recs[i], *b = &y->recs[k];

	assert_int_equal(a->timestamp_ms, b->timestamp_ms);
	assert_int_equal(a->value_len, b->value_len);
	assert_int_equal(a->key_len, b->key_len);
	assert_int_equal(a->headers_len, b->headers_len);
	if (a->value_len != RECORD_NULL)
		assert_memory_equal(a->value, b->value, a->value_len);
	if (a->key_len != RECORD_NULL && a->key_len)
		assert_memory_equal(a->key, b->key, a->key_len);
	if (a->headers_len)
		assert_memory_equal(a->headers, b->headers, a->headers_len);
	assert_int_equal(x->head.plain_pos + x->value_pos[i], y->head.plain_pos + y->value_pos[k]);
	assert_int_equal(x->head.leader_epoch, y->head.leader_epoch);
	assert_int_equal(x->head.producer_id, y->head.producer_id);
	assert_int_equal(x->head.producer_epoch, y->head.producer_epoch);
	assert_int_equal(x->head.attr & ~BATCH_PLAIN, y->head.attr & ~BATCH_PLAIN);
	if (x->head.base_sequence >= 0)
		assert_int_equal(((uint32_t)x->head.base_sequence + i) & INT32_MAX,
				 ((uint32_t)y->head.base_sequence + k) & INT32_MAX);
}

/* Checks that both partition files have the same holes and the same bytes. */
static inline void check_same_bytes(struct plog *a, struct plog *b)
{
	uint64_t pos = a->start_pos;

	while (pos < a->end_pos) {
		struct plog_extent x, y;
		uint64_t next = 0, next_b = 0;
		char got[2][4096];
		int r = plog_extent(a, pos, sizeof(got[0]), &x, &next);

		assert_int_equal(plog_extent(b, pos, sizeof(got[0]), &y, &next_b), r);
		if (r == -ENXIO) {
			assert_int_equal(next, next_b);
			pos = next;
			continue;
		}
		assert_int_equal(r, 0);
		x.len = y.len = MIN(x.len, y.len);
		assert_int_equal(plog_extent_read(a, &x, got[0]), 0);
		assert_int_equal(plog_extent_read(b, &y, got[1]), 0);
		assert_memory_equal(got[0], got[1], x.len);
		pos += x.len;
	}
}

static inline void check_same(struct plog *a, struct plog *b)
{
	int64_t offset = a->start_offset;
	unsigned cnt = 0;

	assert_int_equal(a->next_offset, b->next_offset);
	assert_int_equal(a->end_pos, b->end_pos);
	assert_int_equal(a->start_offset, b->start_offset);
	while (offset < a->next_offset) {
		const struct batch *x, *y;
		int r = plog_batch(a, offset, &x);

		assert_int_equal(plog_batch(b, offset, &y), r);
		if (r == -ENODATA)
			break;
		assert_int_equal(r, 0);
		offset = MAX(offset, x->head.base_offset);
		assert_true(offset >= y->head.base_offset);
		check_same_record(x, y, offset++);
		cnt++;
	}
	assert_true(cnt > 0);
	check_same_bytes(a, b);
}

#endif
