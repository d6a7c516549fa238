/*
 * Fuzzes the import of log data that another broker sends for replication. The input is
 *
 *   u8 flags (FROM_CLEANED, HASHES), u8 batches, for each: u8 kind, u8 records, u8 length
 *   then patches of the export: le16 position, le32 value
 *
 * With HASHES, the hashes are recomputed after patching. A rejected import must leave the log
 * unchanged. Accepted records must be readable, survive a restart, and be exportable again.
 */
#include "store/replica/copy.h"
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "tests/lib/fixtures/fuzz.h"
#include "tests/sim/lib/simdisk.h"

#include <errno.h>
#include <stdlib.h>

#define BATCHES_MAX 8U
#define PATCHES_MAX 16U

enum flags { FROM_CLEANED = 1, HASHES = 2 };

struct log {
	struct simdisk *sd;
	struct plog plog;
	struct plog_open_report report;
};

static const uint8_t topic_id[16] = "a fuzzer's topic";
static const struct plog_config config = { .segment_bytes = 600,
					   .segment_ms = -1,
					   .retention_ms = -1,
					   .retention_bytes = -1,
					   .index_interval_bytes = 200 };

static void log_open(struct log *l)
{
	static const struct plog_point empty = { .segment_base = -1, .max_ts_ms = -1 };

	plog_init(&l->plog, simdisk_disk(l->sd), NULL, "t-0", topic_id, 0, &config);
	CHECK(!plog_open(&l->plog, 0, 0, &empty, false, NULL, 0, &l->report));
	CHECK(!l->report.damaged);
}

static void log_init(struct log *l)
{
	*l = (struct log){ .sd = simdisk_new(1) };
	log_open(l);
}

static void log_fini(struct log *l)
{
	plog_fini(&l->plog);
	simdisk_free(l->sd);
}

static void append(struct plog *p, struct fuzz_input *in)
{
	uint8_t kind = fuzz_u8(in), cnt = fuzz_u8(in) % 4 + 1, len = fuzz_u8(in);
	struct record recs[4];
	struct plog_appended a;
	uint8_t value[256];

	memset(value, kind & 1 ? '\n' : 'v', sizeof(value));
	for (unsigned i = 0; i < cnt; i++)
		recs[i] = (struct record){ .value = value,
					   .value_len = kind & 2 && i ? RECORD_NULL : len,
					   .key = value,
					   .key_len = kind & 4 ? i : RECORD_NULL,
					   .timestamp_ms = 1000 - i * (kind & 8) };
	if (kind & 32)
		CHECK(!plog_append_mirrored(
			p, 1000,
			&(struct plog_mirrored){ .recs = kind & 64 ? NULL : recs, .cnt = cnt }));
	else
		CHECK(!plog_append_records(p, 1000, recs, cnt, NULL, &a));
}

/* Recomputes the hashes of the part that still parses as an export. */
static void fix_hashes(struct buf *b)
{
	uint8_t *d = b->data + COPY_HEAD_LEN, *v = d + le32_load(b->data);
	struct batch_head h;

	le32_store(b->data + 4, (uint32_t)hash_xxh3(b->data + 8, COPY_HEAD_LEN - 8));
	if (le32_load(b->data) > b->len - COPY_HEAD_LEN)
		return;
	for (uint8_t *end = v; !format_get_batch(d, (size_t)(end - d), 0, &h) &&
			       h.total_len <= end - d && h.data_len <= b->data + b->len - v;
	     d += h.total_len) {
		le64_store(d + 40, hash_xxh3(v, h.data_len));
		format_move_batch(d, h.total_len, 0, h.data_pos, 0);
		v += h.data_len;
	}
}

/* Builds an export of the records that the input describes, and applies the patches. */
static void make_export(struct fuzz_input *in, struct buf *b)
{
	uint8_t flags = fuzz_u8(in), cnt = fuzz_u8(in) % BATCHES_MAX + 1;
	struct log from;
	int64_t next;

	log_init(&from);
	for (unsigned i = 0; i < cnt; i++)
		append(&from.plog, in);
	CHECK(!plog_export(&from.plog, 0, 4096, b, &next));
	log_fini(&from);
	if (flags & FROM_CLEANED)
		le64_store(b->data + 32, 5);
	for (unsigned i = 0; i < PATCHES_MAX && in->len >= 6; i++) {
		size_t pos = fuzz_le16(in);
		uint32_t value = fuzz_le32(in);

		if (pos + 4 <= b->len)
			le32_store(b->data + pos, value);
	}
	if (flags & HASHES || flags & FROM_CLEANED)
		fix_hashes(b);
}

static int count(void *ctx, const struct batch_head *head, const struct record *rec)
{
	++*(uint64_t *)ctx;
	return 0;
}

static uint64_t read_all(struct plog *p)
{
	uint64_t cnt = 0, pos = 0, next_pos;
	struct plog_extent e;
	int64_t next;

	CHECK(!plog_walk(p, 0, count, &cnt, &next));
	while (pos < p->end_pos) {
		int r = plog_extent(p, pos, 1 << 20, &e, &next_pos);

		CHECK(!r || (r == -ENXIO && next_pos > pos));
		pos = r ? next_pos : pos + e.len;
	}
	return cnt;
}

/* Checks that the log can be replicated to a third log. */
static void send_on(struct plog *p, uint64_t cnt)
{
	struct log to;
	struct buf b;
	int64_t next;

	buf_init(&b);
	log_init(&to);
	while (to.plog.next_offset < p->next_offset) {
		buf_reset(&b);
		CHECK(!plog_export(p, to.plog.next_offset, 300, &b, &next));
		CHECK(!plog_import(&to.plog, 1, b.data, b.len, true));
		CHECK(to.plog.next_offset == next);
	}
	CHECK(read_all(&to.plog) == cnt);
	log_fini(&to);
	buf_fini(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	struct plog_point end;
	uint8_t *sent;
	uint64_t cnt;
	struct log to;
	struct buf b;
	int r;

	log_set_level(LOG_NONE);
	buf_init(&b);
	make_export(&in, &b);
	sent = fuzz_copy(b.data, b.len);
	log_init(&to);
	r = plog_import(&to.plog, 1, sent, b.len, true);
	CHECK(!r || r == -EBADMSG || r == -ERANGE);
	CHECK(!r == (to.plog.next_offset > 0));
	cnt = read_all(&to.plog);
	CHECK(!plog_point(&to.plog, &end));
	plog_fini(&to.plog);
	simdisk_kill(to.sd);
	log_open(&to);
	CHECK(to.plog.next_offset == end.next_offset && to.plog.end_pos == end.end_pos);
	CHECK(read_all(&to.plog) == cnt);
	if (!r)
		send_on(&to.plog, cnt);
	log_fini(&to);
	free(sent);
	buf_fini(&b);
	return 0;
}
