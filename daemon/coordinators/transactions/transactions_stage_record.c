/* Encodes and decodes the records that transactions_stage.h describes. */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/name.h"
#include "lib/base/sequence.h"

#include <errno.h>

#define RECORD_VERSION 1
#define RECORD_VERSION_COMPRESSED 2
/* As a base offset, this is a negative verdict (lib/protocol/socket.h) that no gateway sends. */
#define CHECKED_MAGIC "\200checked"
#define CHECKED_MAGIC_LEN 8U
#define HEAD_GROUP_LEN 24U

void txn_status_put(struct buf *b, const struct txn_status *s)
{
	buf_put_u8(b, (uint8_t)(s->phase | s->last_outcome << 4));
	buf_put_le64(b, (uint64_t)s->producer);
	buf_put_le16(b, (uint16_t)s->epoch);
	buf_put_le64(b, (uint64_t)s->last_producer);
	buf_put_le16(b, (uint16_t)s->last_epoch);
	buf_put_le32(b, (uint32_t)s->timeout_ms);
	buf_put_le64(b, (uint64_t)s->started_ms);
	buf_put_le64(b, (uint64_t)s->sender);
	buf_put_le32(b, s->slot);
	buf_put(b, s->boot_id, 16);
}

int txn_status_get(struct cursor *c, struct txn_status *ret)
{
	uint8_t phases = cur_get_u8(c);
	struct txn_status s = { .phase = (enum txn_phase)(phases & 15),
				.last_outcome = (enum txn_phase)(phases >> 4) };

	s.producer = (int64_t)cur_get_le64(c);
	s.epoch = (int16_t)cur_get_le16(c);
	s.last_producer = (int64_t)cur_get_le64(c);
	s.last_epoch = (int16_t)cur_get_le16(c);
	s.timeout_ms = (int32_t)cur_get_le32(c);
	s.started_ms = (int64_t)cur_get_le64(c);
	s.sender = (int64_t)cur_get_le64(c);
	s.slot = cur_get_le32(c);
	cur_copy(c, 16, s.boot_id);
	if (c->err || s.phase > PHASE_FAILED || s.producer < 0 || s.epoch < 0 ||
	    s.timeout_ms <= 0 || s.started_ms < 0 || s.sender < 0 || s.last_outcome == PHASE_OPEN ||
	    s.last_outcome > PHASE_ABORTED)
		return -EBADMSG;
	*ret = s;
	return 0;
}

void stage_record_put(struct buf *b, const struct stage_record *r)
{
	buf_put_u8(b, r->expanded_len ? RECORD_VERSION_COMPRESSED : RECORD_VERSION);
	buf_put_u8(b, (uint8_t)r->kind);
	buf_put_u8(b, r->codec);
	buf_put(b, r->id, 16);
	buf_put_le32(b, r->partition);
	buf_put_le32(b, r->sequence);
	buf_put_le32(b, r->cnt);
	buf_put_le64(b, (uint64_t)r->offset);
	buf_put_le64(b, (uint64_t)r->data_at);
	buf_put_le32(b, r->len);
	buf_put_le64(b, r->hash);
	if (r->expanded_len)
		buf_put_le32(b, r->expanded_len);
}

int stage_record_decode(const void *data, size_t len, struct stage_record *ret)
{
	struct stage_record r = { 0 };
	struct cursor c = cur_of(data, len);
	uint8_t version = cur_get_u8(&c);

	if (version != RECORD_VERSION && version != RECORD_VERSION_COMPRESSED)
		return c.err ? c.err : -EPROTONOSUPPORT;
	r.kind = (enum txn_kind)cur_get_u8(&c);
	r.codec = cur_get_u8(&c);
	cur_copy(&c, 16, r.id);
	r.partition = cur_get_le32(&c);
	r.sequence = cur_get_le32(&c);
	r.cnt = cur_get_le32(&c);
	r.offset = (int64_t)cur_get_le64(&c);
	r.data_at = (int64_t)cur_get_le64(&c);
	r.len = cur_get_le32(&c);
	r.hash = cur_get_le64(&c);
	if (version == RECORD_VERSION_COMPRESSED) {
		r.expanded_len = cur_get_le32(&c);
		if (!r.expanded_len || r.kind != TXN_RECORDS)
			return -EBADMSG;
	}
	if (r.data_at == -1)
		r.entries = cur_get(&c, r.len);
	if (c.err || cur_left(&c) || !r.cnt || r.cnt > (r.expanded_len ?: r.len) ||
	    r.sequence > SEQUENCE_MASK || r.offset < 0 || r.data_at < -1 || r.data_at == INT64_MAX)
		return -EBADMSG;
	if (r.kind == TXN_OFFSETS || r.kind == TXN_HELD
		    ? r.partition != LANE_OF_GROUP || !r.entries
		    : r.kind != TXN_RECORDS || r.partition >= PARTITION_CNT_MAX)
		return -EBADMSG;
	*ret = r;
	return 0;
}

void stage_head_put(struct buf *b, const struct stage_head *h)
{
	buf_put_u8(b, RECORD_VERSION);
	buf_put_le64(b, (uint64_t)h->sender);
	buf_put_le32(b, h->cnt);
	buf_put_u8(b, (uint8_t)strlen(h->name));
	buf_put_str(b, h->name);
}

int stage_head_decode(const void *data, size_t len, struct stage_head *ret)
{
	struct stage_head h = { 0 };
	struct cursor *c = &h.groups;
	const char *name;
	size_t name_len;

	cur_init(c, data, len);
	if (cur_get_u8(c) != RECORD_VERSION)
		return c->err ? c->err : -EPROTONOSUPPORT;
	h.sender = (int64_t)cur_get_le64(c);
	h.cnt = cur_get_le32(c);
	name_len = cur_get_u8(c);
	name = cur_get(c, name_len);
	if (c->err || h.sender <= 0 || h.cnt > STAGE_RECORDS_MAX ||
	    topic_name_check_len(name, name_len) || cur_left(c) % HEAD_GROUP_LEN)
		return -EBADMSG;
	memcpy(h.name, name, name_len);
	*ret = h;
	return 0;
}

bool txn_is_checked(struct word bytes)
{
	return bytes.len >= CHECKED_MAGIC_LEN &&
	       !memcmp(bytes.text, CHECKED_MAGIC, CHECKED_MAGIC_LEN);
}

void txn_checked_put(struct buf *b, const struct txn_checked *c)
{
	buf_put(b, CHECKED_MAGIC, CHECKED_MAGIC_LEN);
	buf_put(b, c->topic_id, 16);
	buf_put_le64(b, (uint64_t)c->producer);
	buf_put_le16(b, (uint16_t)c->epoch);
	buf_put_le32(b, c->sequence);
	compressed_put(b, &c->batch);
}

int txn_checked_decode(struct word bytes, struct txn_checked *ret)
{
	struct txn_checked checked = { 0 };
	struct cursor c;

	if (!txn_is_checked(bytes))
		return -EBADMSG;
	cur_init(&c, bytes.text + CHECKED_MAGIC_LEN, bytes.len - CHECKED_MAGIC_LEN);
	cur_copy(&c, 16, checked.topic_id);
	checked.producer = (int64_t)cur_get_le64(&c);
	checked.epoch = (int16_t)cur_get_le16(&c);
	checked.sequence = cur_get_le32(&c);
	if (compressed_get(&c, &checked.batch) || cur_left(&c))
		return -EBADMSG;
	*ret = checked;
	return 0;
}
