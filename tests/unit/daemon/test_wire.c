/* Tests that the messages between brokers round-trip, and that malformed ones are rejected. */
#include "daemon/cluster/wire.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct wire_partition part = { .topic_id = "a topic's number", .partition = 7 };

static struct buf b;
static struct wire_message got;

static int setup(void **state)
{
	buf_init(&b);
	return 0;
}

static int teardown(void **state)
{
	buf_fini(&b);
	return 0;
}

/* Decodes an exact-size copy of the first len bytes, so that a sanitizer detects overreads. */
static int get_part(size_t len)
{
	uint8_t *copy = malloc(len + !len);
	int r;

	assert_non_null(copy);
	memcpy(copy, b.data, len);
	r = wire_get(copy, len, &got);
	free(copy);
	return r;
}

/* Decodes the message in b, and checks that every prefix shorter than `fixed` is rejected. */
static void get(size_t fixed)
{
	assert_int_equal(buf_err(&b), 0);
	for (size_t len = 0; len < fixed; len++)
		assert_int_equal(get_part(len), -EBADMSG);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
}

/* Like get(), for a message without trailing data. An extra byte must be rejected too. */
static void get_whole(void)
{
	get(b.len);
	buf_put_u8(&b, 0);
	assert_int_equal(get_part(b.len), -EBADMSG);
	b.len--;
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
}

/* Checks that the message is rejected with this value at pos. */
static void assert_refuses_u8(size_t pos, uint8_t value)
{
	uint8_t was = b.data[pos];

	b.data[pos] = value;
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
	b.data[pos] = was;
}

static void assert_refuses_le32(size_t pos, uint32_t value)
{
	uint32_t was = le32_load(b.data + pos);

	le32_store(b.data + pos, value);
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
	le32_store(b.data + pos, was);
}

static void assert_refuses_le64(size_t pos, int64_t value)
{
	uint64_t was = le64_load(b.data + pos);

	le64_store(b.data + pos, (uint64_t)value);
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
	le64_store(b.data + pos, was);
}

static void assert_part(void)
{
	assert_memory_equal(got.part.topic_id, part.topic_id, 16);
	assert_int_equal(got.part.partition, part.partition);
}

static void assert_data(const char *text)
{
	assert_int_equal(got.len, strlen(text));
	assert_memory_equal(got.data, text, got.len);
}

static void test_what_concerns_a_broker(void **state)
{
	wire_put_state(&b,
		       &(struct wire_state){ .is_empty = true, .list_hash = 0x0102030405060708 });
	get(10);
	assert_int_equal(got.kind, WIRE_STATE);
	assert_true(got.state.is_empty);
	assert_int_equal(got.state.list_hash, 0x0102030405060708);

	buf_reset(&b);
	wire_put_session(&b, &(struct wire_session){
				     .incarnation = 1 << 10, .applied = 77, .is_leaving = true });
	get_whole();
	assert_int_equal(got.kind, WIRE_SESSION);
	assert_int_equal(got.session.incarnation, 1 << 10);
	assert_int_equal(got.session.applied, 77);
	assert_true(got.session.is_leaving);

	buf_reset(&b);
	wire_put_everywhere(&b, &(struct wire_everywhere){ .term = 3, .applied = 99 });
	get_whole();
	assert_int_equal(got.kind, WIRE_EVERYWHERE);
	assert_int_equal(got.everywhere.term, 3);
	assert_int_equal(got.everywhere.applied, 99);

	buf_reset(&b);
	wire_put_kind(&b, WIRE_PROPOSE);
	buf_put_str(&b, "a command");
	get(1);
	assert_int_equal(got.kind, WIRE_PROPOSE);
	assert_data("a command");
}

static void test_unfit_replicas_round_trip(void **state)
{
	const struct wire_partition sent = { .topic_id = { 7 }, .partition = 3 };
	struct wire_partition read;
	struct cursor c;
	uint8_t reason;

	buf_reset(&b);
	wire_put_unfit(&b, 3);
	wire_put_unfit_replica(&b, &sent, 1);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_int_equal(got.kind, WIRE_UNFIT);
	assert_int_equal(got.unfit, 3);
	cur_init(&c, got.data, got.len);
	assert_true(wire_next_unfit(&c, &read, &reason));
	assert_memory_equal(&read, &sent, sizeof(sent));
	assert_int_equal(reason, 1);
	assert_false(wire_next_unfit(&c, &read, &reason));
}

static void test_a_release_is_one_short_word(void **state)
{
	struct wire_state sent = { .release = "0.2.0" };

	buf_reset(&b);
	wire_put_state(&b, &sent);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_string_equal(got.state.release, "0.2.0");
	/* Four bytes follow the release. */
	b.data[b.len - 5] = '\n';
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);

	buf_reset(&b);
	memset(sent.release, '1', sizeof(sent.release) - 1);
	wire_put_state(&b, &sent);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	b.data[b.len - 4] = '1';
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
}

static void test_the_finalize_setting_follows_the_release(void **state)
{
	struct wire_state sent = { .is_manual = true };

	memset(sent.release, '1', sizeof(sent.release) - 1);
	buf_reset(&b);
	wire_put_state(&b, &sent);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_string_equal(got.state.release, sent.release);
	assert_true(got.state.is_manual);
	assert_int_equal(wire_get(b.data, b.len - 1, &got), -EBADMSG);
	b.data[b.len - 1] = 1;
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_false(got.state.is_manual);
}

/* The cluster decodes all messages into one struct, and marks those of restricted mounts. */
static void test_a_forwarded_message_starts_unrestricted(void **state)
{
	wire_put_forwarded(&b, &(struct forwarded){ .kind = FORWARDED_REQUEST });
	got.forwarded.is_restricted = true;
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_false(got.forwarded.is_restricted);
}

static void test_a_kind_that_is_not_there_is_refused(void **state)
{
	for (unsigned kind = 0; kind < 256; kind++) {
		buf_reset(&b);
		buf_put_u8(&b, (uint8_t)kind);
		buf_put_zero(&b, 200);
		if (!kind || kind >= WIRE_KIND_END)
			assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
	}
}

/* ---- Raft ---- */

static void assert_same_head(const struct raft_message *m)
{
	assert_int_equal(got.kind, WIRE_RAFT);
	assert_int_equal(got.raft.kind, m->kind);
	assert_int_equal(got.raft.ok, m->ok);
	assert_int_equal(got.raft.from, m->from);
	assert_int_equal(got.raft.to, m->to);
	assert_int_equal(got.raft.term, m->term);
	assert_int_equal(got.raft.index, m->index);
	assert_int_equal(got.raft.log_term, m->log_term);
	assert_int_equal(got.raft.commit, m->commit);
}

static void test_votes(void **state)
{
	struct raft_message m = {
		.ok = true, .from = 1, .to = 2, .term = 3, .index = 4, .log_term = 5, .commit = 6
	};

	for (unsigned kind = RAFT_ASK_PREVOTE; kind <= RAFT_APPENDED; kind++) {
		if (kind == RAFT_APPEND)
			continue;
		m.kind = (enum raft_message_kind)kind;
		buf_reset(&b);
		wire_put_raft(&b, &m);
		get_whole();
		assert_same_head(&m);
	}
	assert_refuses_u8(1, RAFT_SNAPSHOT_ACK + 1);
}

static void test_entries(void **state)
{
	static const struct raft_entry entries[] = {
		{ .term = 2, .kind = RAFT_NOOP },
		{ .term = 3, .kind = RAFT_COMMAND, .len = 7, .data = (uint8_t *)"command" },
	};
	struct raft_message m = { .kind = RAFT_APPEND,
				  .from = 1,
				  .to = 2,
				  .term = 3,
				  .index = 4,
				  .entries = entries,
				  .entry_cnt = 2 };
	/* The count follows the two kinds, ok and six numbers. Then come term, kind and length. */
	size_t cnt_at = 3 + 6 * 8, kind_at = cnt_at + 4 + 8, len_at = kind_at + 1;

	wire_put_raft(&b, &m);
	get_whole();
	assert_same_head(&m);
	assert_int_equal(got.raft.entry_cnt, 2);
	assert_int_equal(got.raft.entries[0].term, 2);
	assert_int_equal(got.raft.entries[0].kind, RAFT_NOOP);
	assert_int_equal(got.raft.entries[0].len, 0);
	assert_int_equal(got.raft.entries[1].term, 3);
	assert_int_equal(got.raft.entries[1].kind, RAFT_COMMAND);
	assert_int_equal(got.raft.entries[1].len, 7);
	assert_memory_equal(got.raft.entries[1].data, "command", 7);

	assert_refuses_le32(cnt_at, 1);
	assert_refuses_le32(cnt_at, 3);
	assert_refuses_le32(cnt_at, UINT32_MAX);
	assert_refuses_u8(kind_at, RAFT_MEMBERS + 1);
	assert_refuses_le32(len_at, 1);
	assert_refuses_le32(len_at, UINT32_MAX);
}

static void test_as_many_entries_as_a_message_holds(void **state)
{
	static struct raft_entry entries[RAFT_MESSAGE_ENTRIES + 1];
	struct raft_message m = { .kind = RAFT_APPEND,
				  .entries = entries,
				  .entry_cnt = RAFT_MESSAGE_ENTRIES };

	wire_put_raft(&b, &m);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_int_equal(got.raft.entry_cnt, RAFT_MESSAGE_ENTRIES);
	buf_reset(&b);
	m.entry_cnt++;
	wire_put_raft(&b, &m);
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
}

static void test_a_piece_of_a_snapshot(void **state)
{
	struct raft_message m = { .kind = RAFT_SNAPSHOT,
				  .members = { .cnt = 2, .v = { { 11, true }, { 12, false } } },
				  .offset = 100,
				  .total = 105,
				  .data = (const uint8_t *)"piece",
				  .len = 5 };
	size_t offset_at = 3 + 6 * 8, total_at = offset_at + 8, members_at = total_at + 8;

	wire_put_raft(&b, &m);
	get_whole();
	assert_same_head(&m);
	assert_int_equal(got.raft.members.cnt, 2);
	assert_int_equal(got.raft.members.v[0].id, 11);
	assert_true(got.raft.members.v[0].votes);
	assert_int_equal(got.raft.members.v[1].id, 12);
	assert_false(got.raft.members.v[1].votes);
	assert_int_equal(got.raft.offset, 100);
	assert_int_equal(got.raft.total, 105);
	assert_int_equal(got.raft.len, 5);
	assert_memory_equal(got.raft.data, "piece", 5);

	assert_refuses_le64(total_at, 104); /* the piece extends past the end */
	assert_refuses_le64(total_at, 99);
	assert_refuses_le64(offset_at, -1);
	assert_refuses_le32(members_at, 0);
	assert_refuses_le32(members_at + 4, 3);

	buf_reset(&b);
	m = (struct raft_message){ .kind = RAFT_SNAPSHOT_ACK, .index = 9, .offset = 5, .total = 5 };
	wire_put_raft(&b, &m);
	get_whole();
	assert_same_head(&m);
	assert_int_equal(got.raft.offset, 5);
}

/* ---- Partitions ---- */

/* Offset of the fields that follow the kind and the partition. */
#define FIELDS_AT (1 + 16 + 4)

static void test_a_fetch(void **state)
{
	struct replica_fetch f = { .node = 2,
				   .incarnation = 3,
				   .epoch = 4,
				   .end = 5,
				   .last_epoch = -1,
				   .stable = 6,
				   .watermark = 7,
				   .want_stable = 8 };
	size_t end_at = FIELDS_AT + 4 + 8 + 4, stable_at = end_at + 8 + 4;

	wire_put_fetch(&b, &part, &f);
	get_whole();
	assert_int_equal(got.kind, WIRE_FETCH);
	assert_part();
	assert_int_equal(got.fetch.node, 2);
	assert_int_equal(got.fetch.incarnation, 3);
	assert_int_equal(got.fetch.epoch, 4);
	assert_int_equal(got.fetch.end, 5);
	assert_int_equal(got.fetch.last_epoch, -1);
	assert_int_equal(got.fetch.stable, 6);
	assert_int_equal(got.fetch.watermark, 7);
	assert_int_equal(got.fetch.want_stable, 8);
	assert_false(got.fetch.is_full);
	assert_refuses_le64(end_at, -1);
	assert_refuses_le64(stable_at, -1);
	assert_refuses_le64(stable_at + 8, INT64_MIN);
	f.is_full = true;
	buf_reset(&b);
	wire_put_fetch(&b, &part, &f);
	get_whole();
	assert_int_equal(got.fetch.want_stable, 8);
	assert_true(got.fetch.is_full);
	assert_false(got.fetch.is_unread);

	f.is_unread = true;
	buf_reset(&b);
	wire_put_fetch(&b, &part, &f);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_true(got.fetch.is_unread);
	b.data[b.len - 1] = 2;
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
}

static void test_its_answer(void **state)
{
	struct replica_answer a = { .epoch = 1,
				    .end = 2,
				    .last_epoch = 3,
				    .is_cut = true,
				    .is_beside = true,
				    .is_patient = true,
				    .cut_epoch = -1,
				    .cut_end = 4,
				    .watermark = -1,
				    .start = 5,
				    .start_pos = 6,
				    .want_stable = 7 };
	size_t end_at = FIELDS_AT + 4, cut_end_at = end_at + 8 + 4 + 2 + 4;

	wire_put_records(&b, &part, 0, &a);
	get(b.len);
	assert_int_equal(got.len, 0);
	buf_put_str(&b, "batches");
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_int_equal(got.kind, WIRE_RECORDS);
	assert_part();
	assert_data("batches");
	assert_int_equal(got.answer.epoch, 1);
	assert_int_equal(got.answer.end, 2);
	assert_int_equal(got.answer.last_epoch, 3);
	assert_true(got.answer.is_cut);
	assert_true(got.answer.is_beside);
	assert_true(got.answer.is_patient);
	assert_int_equal(got.answer.cut_epoch, -1);
	assert_int_equal(got.answer.cut_end, 4);
	assert_int_equal(got.answer.watermark, -1);
	assert_int_equal(got.answer.start, 5);
	assert_int_equal(got.answer.start_pos, 6);
	assert_int_equal(got.answer.want_stable, 7);
	assert_refuses_le64(end_at, -1);
	assert_refuses_le64(cut_end_at, -1);
	assert_refuses_le64(cut_end_at + 8, -2); /* high watermark; -1 means none */
	assert_refuses_le64(cut_end_at + 16, -1);
	assert_int_equal(got.answer.cut_gap, 0);
	a.cut_gap = 8;
	buf_reset(&b);
	wire_put_records(&b, &part, 0, &a);
	get(b.len);
	assert_int_equal(got.answer.cut_gap, 8);
}

static void test_copies_with_a_metadata_index(void **state)
{
	for (unsigned is_repair = 0; is_repair < 2; is_repair++) {
		buf_reset(&b);
		if (is_repair)
			wire_put_repair(&b, &part, 77);
		else
			wire_put_records(&b, &part, 77, &(struct replica_answer){});
		buf_put_str(&b, "batches");
		assert_int_equal(wire_get(b.data, b.len, &got), 0);
		assert_part();
		assert_data("batches");
		assert_int_equal(got.stamp, 77);
		assert_refuses_le64(FIELDS_AT, 0);
	}
}

static void test_an_append(void **state)
{
	struct append_head h = { .epoch = 1,
				 .sender = 2,
				 .id = 9,
				 .sequence = SEQUENCE_MASK,
				 .oldest = 3,
				 .cnt = 4,
				 .term = -1,
				 .until = 3,
				 .is_lines = true };
	size_t sender_at = FIELDS_AT + 4, sequence_at = sender_at + 8 + 4;

	wire_put_append(&b, &part, &h);
	get(b.len);
	buf_put_str(&b, "line\n");
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_int_equal(got.kind, WIRE_APPEND);
	assert_part();
	assert_data("line\n");
	assert_int_equal(got.append.epoch, 1);
	assert_int_equal(got.append.sender, 2);
	assert_int_equal(got.append.id, 9);
	assert_int_equal(got.append.sequence, SEQUENCE_MASK);
	assert_int_equal(got.append.oldest, 3);
	assert_int_equal(got.append.cnt, 4);
	assert_int_equal(got.append.term, -1);
	assert_int_equal(got.append.until, 3);
	assert_true(got.append.is_lines);
	assert_refuses_le64(sender_at, -1);
	assert_refuses_le32(sequence_at, SEQUENCE_MASK + 1);
	assert_refuses_le32(sequence_at + 4, SEQUENCE_MASK + 1);

	h.is_lines = false;
	h.codec = 3;
	buf_reset(&b);
	wire_put_append(&b, &part, &h);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_false(got.append.is_lines);
	assert_int_equal(got.append.codec, 3);

	h.origin = APPEND_CONDITIONAL;
	h.expected_off = INT64_MAX;
	buf_reset(&b);
	wire_put_append(&b, &part, &h);
	get(b.len);
	assert_int_equal(got.append.origin, APPEND_CONDITIONAL);
	assert_int_equal(got.append.expected_off, INT64_MAX);
	assert_refuses_le64(b.len - 8, -1);
}

static void test_what_came_of_it(void **state)
{
	struct append_answer a = { .sender = 1,
				   .id = 2,
				   .err = -EROFS,
				   .offset = -1,
				   .timestamp_ms = 4,
				   .is_stamped = true };
	size_t err_at = FIELDS_AT + 8 + 4;

	memset(a.sentence, 's', sizeof(a.sentence) - 1);
	wire_put_appended(&b, &part, &a);
	get_whole();
	assert_int_equal(got.kind, WIRE_APPENDED);
	assert_part();
	assert_int_equal(got.appended.sender, 1);
	assert_int_equal(got.appended.id, 2);
	assert_int_equal(got.appended.err, -EROFS);
	assert_int_equal(got.appended.offset, -1);
	assert_int_equal(got.appended.timestamp_ms, 4);
	assert_true(got.appended.is_stamped);
	assert_string_equal(got.appended.sentence, a.sentence);
	assert_refuses_le32(err_at, 1);
	assert_refuses_le32(err_at, (uint32_t)-4096);
}

static void test_a_question_about_a_partition(void **state)
{
	struct query l = {
		.id = 1, .end = 2, .what = QUERY_BATCHES, .v = { 3, -4, 5, INT64_MIN, INT64_MAX }
	};

	wire_put_query(&b, &part, &l);
	get_whole();
	assert_int_equal(got.kind, WIRE_QUERY);
	assert_part();
	assert_int_equal(got.query.id, 1);
	assert_int_equal(got.query.end, 2);
	assert_int_equal(got.query.what, QUERY_BATCHES);
	assert_memory_equal(got.query.v, l.v, sizeof(l.v));
	assert_refuses_u8(FIELDS_AT, QUERY_KIND_CNT);
}

static void test_requests_by_key(void **state)
{
	static const char key[PART_KEY_LEN_MAX + 1] = "key";
	struct append_head h = { .cnt = 1,
				 .term = -1,
				 .origin = APPEND_CONDITIONAL,
				 .expected_off = 7,
				 .is_by_key = true,
				 .retry_off = 9 };
	struct query l = { .what = QUERY_KEY_RECORDS, .key = { key, PART_KEY_LEN_MAX } };

	wire_put_query(&b, &part, &l);
	get_whole();
	assert_int_equal(got.query.key.len, PART_KEY_LEN_MAX);
	assert_memory_equal(got.query.key.data, key, PART_KEY_LEN_MAX);
	buf_reset(&b);
	l.key.len++;
	wire_put_query(&b, &part, &l);
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
	buf_reset(&b);
	wire_put_append(&b, &part, &h);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_true(got.append.is_by_key && got.append.origin == APPEND_CONDITIONAL);
	assert_int_equal(got.append.expected_off, 7);
	assert_int_equal(got.append.retry_off, 9);
	/* A claim has no records. */
	buf_reset(&b);
	h.cnt = 0;
	wire_put_append(&b, &part, &h);
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
}

static void test_what_was_seen_there(void **state)
{
	struct query_answer a = {
		.id = 1,
		.err = -EIO,
		.v = { 2, -3, 4 },
		.view = { .start = 5, .end = 6, .start_pos = 7, .end_pos = 8, .max_ts_ms = -1 },
		.size = { .data_bytes = 9,
			  .bytes = 10,
			  .segments = 11,
			  .mtime_ms = 12,
			  .leader_epoch = 13 }
	};
	size_t err_at = FIELDS_AT + 8, view_at = err_at + 4 + 3 * 8;

	memset(a.sentence, 's', sizeof(a.sentence) - 1);
	wire_put_result(&b, &part, &a);
	get(b.len);
	buf_put_str(&b, "bytes");
	assert_int_equal(wire_get(b.data, b.len, &got), 0);
	assert_int_equal(got.kind, WIRE_RESULT);
	assert_part();
	assert_data("bytes");
	assert_int_equal(got.result.id, 1);
	assert_int_equal(got.result.err, -EIO);
	assert_memory_equal(got.result.v, a.v, sizeof(a.v));
	assert_int_equal(got.result.view.start, 5);
	assert_int_equal(got.result.view.end, 6);
	assert_int_equal(got.result.view.start_pos, 7);
	assert_int_equal(got.result.view.end_pos, 8);
	assert_int_equal(got.result.view.max_ts_ms, -1);
	assert_int_equal(got.result.size.data_bytes, 9);
	assert_int_equal(got.result.size.bytes, 10);
	assert_int_equal(got.result.size.segments, 11);
	assert_int_equal(got.result.size.mtime_ms, 12);
	assert_int_equal(got.result.size.leader_epoch, 13);
	assert_string_equal(got.result.sentence, a.sentence);
	assert_refuses_le32(err_at, 1);
	assert_refuses_le64(view_at, -1);
	assert_refuses_le64(view_at, 7); /* past its end */
	assert_refuses_le64(view_at + 16, 9);
}

static void test_a_claim(void **state)
{
	wire_put_claim(&b, &part, &(struct wire_claim){ .version = 1, .last_epoch = -1, .end = 2 });
	get_whole();
	assert_int_equal(got.kind, WIRE_CLAIM);
	assert_part();
	assert_int_equal(got.claim.version, 1);
	assert_int_equal(got.claim.last_epoch, -1);
	assert_int_equal(got.claim.end, 2);
}

static void test_a_trim(void **state)
{
	wire_put_offset(&b, WIRE_TRIM, &part, 3);
	get_whole();
	assert_int_equal(got.kind, WIRE_TRIM);
	assert_part();
	assert_int_equal(got.trim, 3);
	b.data[b.len - 1] = 0x80;
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
}

static void test_a_request_about_a_group(void **state)
{
	const struct remote_head h = { REMOTE_FIRST, 1, 2, 3 };
	const size_t kind_at = 1, fixed = 26;

	wire_put_remote(&b, &h);
	buf_put_str(&b, "a request");
	get(fixed);
	assert_int_equal(got.kind, WIRE_REMOTE);
	assert_int_equal(got.remote.kind, REMOTE_FIRST);
	assert_int_equal(got.remote.session, 1);
	assert_int_equal(got.remote.serial, 2);
	assert_int_equal(got.remote.oldest, 3);
	assert_data("a request");
	b.data[kind_at] = REMOTE_ROLL_CALL + 1;
	assert_int_equal(wire_get(b.data, b.len, &got), -EBADMSG);
}

static void test_how_far_a_move_is(void **state)
{
	wire_put_move(&b, &part, &(struct wire_move){ 1, 2 });
	get_whole();
	assert_int_equal(got.kind, WIRE_MOVE);
	assert_part();
	assert_int_equal(got.move.bytes, 1);
	assert_int_equal(got.move.of_bytes, 2);
}

static void test_who_was_removed(void **state)
{
	wire_put_removed(&b, 7);
	get_whole();
	assert_int_equal(got.kind, WIRE_REMOVED);
	assert_int_equal(got.removed, 7);
}

static void test_where_another_broker_is(void **state)
{
	wire_put_peer(&b, 7);
	buf_put_str(&b, "127.0.0.1:9311");
	get(5);
	assert_int_equal(got.kind, WIRE_PEER);
	assert_int_equal(got.peer, 7);
	assert_data("127.0.0.1:9311");
}

static void test_where_clients_of_kafka_find_a_broker(void **state)
{
	wire_put_kind(&b, WIRE_KAFKA);
	buf_put_str(&b, "127.0.0.1:9092");
	get(1);
	assert_int_equal(got.kind, WIRE_KAFKA);
	assert_data("127.0.0.1:9092");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_what_concerns_a_broker),
		TEST(test_unfit_replicas_round_trip),
		TEST(test_a_release_is_one_short_word),
		TEST(test_the_finalize_setting_follows_the_release),
		TEST(test_a_forwarded_message_starts_unrestricted),
		TEST(test_a_kind_that_is_not_there_is_refused),
		TEST(test_votes),
		TEST(test_entries),
		TEST(test_as_many_entries_as_a_message_holds),
		TEST(test_a_piece_of_a_snapshot),
		TEST(test_a_fetch),
		TEST(test_its_answer),
		TEST(test_copies_with_a_metadata_index),
		TEST(test_an_append),
		TEST(test_what_came_of_it),
		TEST(test_a_claim),
		TEST(test_a_question_about_a_partition),
		TEST(test_requests_by_key),
		TEST(test_what_was_seen_there),
		TEST(test_a_trim),
		TEST(test_a_request_about_a_group),
		TEST(test_how_far_a_move_is),
		TEST(test_who_was_removed),
		TEST(test_where_another_broker_is),
		TEST(test_where_clients_of_kafka_find_a_broker),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
