/*
 * Loads *intents*, in which releases up to 0.4.0 store the commit of a session. An intent becomes a
 * stage, and is then completed and removed like any other. Its records have keys of type PART:
 *
 *   PART 0  the head: u8 version (1), u64 session, u64 turn, the name
 *   PART n  u8 version (1), u8 kind, u64 number, 16 id, u32 partition, i64 from, u32 count, and
 *           entries as in a STAGE record. If the part was appended, it is at or after `from`.
 *
 * A part may have been removed because it is durable. A large intent was written in several
 * batches. It counts only after the tombstone of its OPEN part, which has just a version and a
 * kind.
 *
 * Part n is labeled with the sender `number` and the sequence n if a single broker appended it
 * for an earlier release. Otherwise it has the sender number + n and the sequence 0.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>

#define RECORD_VERSION 1

int intent_load_head(struct txn_stage *st, const struct record *rec)
{
	uint64_t session, turn;
	struct txn_id *id;
	struct cursor c = cur_of(rec->value, rec->value_len);
	size_t len;

	if (cur_get_u8(&c) != RECORD_VERSION)
		return c.err ? c.err : -EPROTONOSUPPORT;
	session = cur_get_le64(&c);
	turn = cur_get_le64(&c);
	len = cur_left(&c);
	if (c.err || len > TOPIC_NAME_MAX)
		return -EBADMSG;
	memcpy(st->name, cur_get(&c, len), len);
	st->name[len] = '\0';
	/* Any parts so far are left over from an earlier user of the slot. */
	stage_forget_loaded(st);
	id = txn_find(st->all, st->name);
	if (id) {
		id->done_session = session;
		id->done_turn = turn;
	}
	return 0;
}

int intent_decode_part(const struct record *rec, uint32_t idx, struct stage_record *ret,
		       int64_t *ret_number)
{
	struct stage_record r = { .sequence = idx, .data_at = -1 };
	const void *id;
	struct cursor c = cur_of(rec->value, rec->value_len);

	if (cur_get_u8(&c) != RECORD_VERSION)
		return c.err ? c.err : -EPROTONOSUPPORT;
	r.kind = (enum txn_kind)cur_get_u8(&c);
	*ret = r;
	if (r.kind == TXN_OPEN_PART)
		return 0;
	*ret_number = (int64_t)cur_get_le64(&c);
	id = cur_get(&c, 16);
	r.partition = cur_get_le32(&c);
	r.offset = (int64_t)cur_get_le64(&c);
	r.cnt = cur_get_le32(&c);
	r.len = (uint32_t)cur_left(&c);
	if (c.err || r.kind < TXN_RECORDS || r.kind > TXN_HELD || r.offset < 0 || !r.cnt ||
	    r.cnt > r.len || r.partition >= PARTITION_CNT_MAX || *ret_number <= 0 ||
	    *ret_number > INT64_MAX - idx)
		return -EBADMSG;
	memcpy(r.id, id, 16);
	r.partition = r.kind == TXN_RECORDS ? r.partition : LANE_OF_GROUP;
	r.entries = cur_get(&c, r.len);
	r.hash = r.kind == TXN_RECORDS ? hash_xxh3(r.entries, r.len) : 0;
	*ret = r;
	return 0;
}

int intent_decide(struct txn_stage *st)
{
	struct stage_head h = { .sender = st->sender };
	size_t cnt;
	const struct loaded_record *v = stage_loaded(st, &cnt);

	if (!*st->name || !st->sender || st->has_corrupt_head)
		return 0;
	h.cnt = (uint32_t)cnt;
	memcpy(h.name, st->name, sizeof(h.name));
	stage_head_put(&st->head, &h);
	for (size_t i = 0; i < cnt; i++) {
		if (v[i].rec.kind == TXN_OPEN_PART) {
			buf_reset(&st->head);
			break;
		}
		if (v[i].rec.kind == TXN_OFFSETS) {
			buf_put(&st->head, v[i].rec.id, 16);
			buf_put_le64(&st->head, (uint64_t)v[i].rec.offset);
		}
	}
	return buf_err(&st->head);
}

uint32_t intent_part_of(const struct txn_stage *st, const struct batch_head *h)
{
	uint64_t idx = (uint64_t)h->producer_id - (uint64_t)st->sender;

	idx = idx ?: (uint32_t)h->base_sequence;
	return idx <= st->cnt ? (uint32_t)idx : 0;
}
