#include "daemon/cluster/wire.h"

#include "lib/base/identity.h"

#include <errno.h>

enum { FINALIZE_AUTO = 1, FINALIZE_MANUAL };
enum { FETCH_UNREAD = 1 };
enum { RECORDS_BESIDE = 1, RECORDS_PATIENT = 2 };

void wire_put_state(struct buf *b, const struct wire_state *s)
{
	buf_put_u8(b, WIRE_STATE);
	buf_put_u8(b, s->is_empty);
	buf_put_le64(b, s->list_hash);
	buf_put_str(b, s->release);
	buf_put_u8(b, ' ');
	buf_put_le16(b, 0); /* unused */
	buf_put_u8(b, s->is_manual ? FINALIZE_MANUAL : FINALIZE_AUTO);
}

static void get_state(struct cursor *c, struct wire_state *ret)
{
	size_t len = 0;

	*ret = (struct wire_state){ .is_empty = cur_get_u8(c) };
	ret->list_hash = cur_get_le64(c);
	for (uint8_t byte; (byte = cur_get_u8(c)) != ' ' && !c->err;) {
		/* The release is shown as one field of a line. */
		if (byte < ' ' || byte > '~' || len == sizeof(ret->release) - 1)
			c->err = -EBADMSG;
		else
			ret->release[len++] = (char)byte;
	}
	cur_get_le16(c);
	ret->is_manual = cur_get_u8(c) != FINALIZE_AUTO;
}

void wire_put_session(struct buf *b, const struct wire_session *s)
{
	buf_put_u8(b, WIRE_SESSION);
	buf_put_le64(b, s->incarnation);
	buf_put_le64(b, s->applied);
	buf_put_u8(b, s->is_leaving);
}

static void get_session(struct cursor *c, struct wire_session *ret)
{
	ret->incarnation = cur_get_le64(c);
	ret->applied = cur_get_le64(c);
	ret->is_leaving = cur_get_u8(c);
}

void wire_put_everywhere(struct buf *b, const struct wire_everywhere *e)
{
	buf_put_u8(b, WIRE_EVERYWHERE);
	buf_put_le64(b, e->term);
	buf_put_le64(b, e->applied);
}

static void get_everywhere(struct cursor *c, struct wire_everywhere *ret)
{
	ret->term = cur_get_le64(c);
	ret->applied = cur_get_le64(c);
}

void wire_put_probe(struct buf *b, const struct wire_probe *p)
{
	buf_put_u8(b, WIRE_PROBE);
	buf_put_le64(b, p->incarnation);
	buf_put_le64(b, p->round);
	buf_put_le64(b, (uint64_t)p->sent_ms);
	buf_put_le64(b, p->last_index);
	buf_put_u8(b, p->is_late);
}

static void get_probe(struct cursor *c, struct wire_probe *ret)
{
	uint8_t is_late;

	ret->incarnation = cur_get_le64(c);
	ret->round = cur_get_le64(c);
	ret->sent_ms = (int64_t)cur_get_le64(c);
	ret->last_index = cur_get_le64(c);
	is_late = cur_get_u8(c);
	ret->is_late = is_late;
	if (is_late > 1)
		c->err = -EBADMSG;
}

void wire_put_stop(struct buf *b, const struct wire_stop *s)
{
	buf_put_u8(b, WIRE_STOP);
	buf_put_u8(b, (uint8_t)s->intent);
	buf_put_u8(b, s->is_reply);
	buf_put_le32(b, s->round);
}

static void get_stop(struct cursor *c, struct wire_stop *ret)
{
	uint8_t intent = cur_get_u8(c), is_reply = cur_get_u8(c);

	*ret = (struct wire_stop){ (enum wire_intent)intent, is_reply, cur_get_le32(c) };
	if (intent > WIRE_RELOADS || is_reply > 1)
		c->err = -EBADMSG;
}

/* ---- Raft ---- */

void wire_put_raft(struct buf *b, const struct raft_message *m)
{
	buf_put_u8(b, WIRE_RAFT);
	buf_put_u8(b, (uint8_t)m->kind);
	buf_put_u8(b, m->ok);
	buf_put_le64(b, m->from);
	buf_put_le64(b, m->to);
	buf_put_le64(b, m->term);
	buf_put_le64(b, m->index);
	buf_put_le64(b, m->log_term);
	buf_put_le64(b, m->commit);
	if (m->kind == RAFT_APPEND) {
		buf_put_le32(b, m->entry_cnt);
		for (unsigned i = 0; i < m->entry_cnt; i++) {
			const struct raft_entry *e = &m->entries[i];

			buf_put_le64(b, e->term);
			buf_put_u8(b, (uint8_t)e->kind);
			buf_put_le32(b, e->len);
			buf_put(b, e->data, e->len);
		}
	} else if (m->kind == RAFT_SNAPSHOT || m->kind == RAFT_SNAPSHOT_ACK) {
		uint8_t members[RAFT_MEMBERS_LEN_MAX];
		size_t len = raft_members_encode(&m->members, members);

		buf_put_le64(b, m->offset);
		buf_put_le64(b, m->total);
		buf_put_le32(b, (uint32_t)len);
		buf_put(b, members, len);
		buf_put_le32(b, (uint32_t)m->len);
		buf_put(b, m->data, m->len);
	}
}

static void get_entries(struct cursor *c, struct wire_message *ret)
{
	struct raft_message *m = &ret->raft;

	m->entry_cnt = cur_get_le32(c);
	if (m->entry_cnt > RAFT_MESSAGE_ENTRIES)
		c->err = -EBADMSG;
	for (unsigned i = 0; i < m->entry_cnt && !c->err; i++) {
		struct raft_entry *e = &ret->entries[i];

		e->term = cur_get_le64(c);
		e->kind = (enum raft_entry_kind)cur_get_u8(c);
		e->len = cur_get_le32(c);
		/* The cast drops const, but the data is never modified. */
		e->data = (uint8_t *)(uintptr_t)cur_get(c, e->len);
		if (e->kind > RAFT_MEMBERS)
			c->err = -EBADMSG;
	}
	m->entries = ret->entries;
}

static void get_snapshot(struct cursor *c, struct raft_message *m)
{
	const void *members;
	size_t len;

	m->offset = cur_get_le64(c);
	m->total = cur_get_le64(c);
	len = cur_get_le32(c);
	members = cur_get(c, len);
	if (!members || raft_members_decode(members, len, &m->members))
		c->err = -EBADMSG;
	m->len = cur_get_le32(c);
	m->data = cur_get(c, m->len);
	if (m->kind == RAFT_SNAPSHOT && (m->offset > m->total || m->len > m->total - m->offset))
		c->err = -EBADMSG;
}

static void get_raft(struct cursor *c, struct wire_message *ret)
{
	struct raft_message *m = &ret->raft;

	*m = (struct raft_message){ .kind = (enum raft_message_kind)cur_get_u8(c) };
	m->ok = cur_get_u8(c);
	m->from = cur_get_le64(c);
	m->to = cur_get_le64(c);
	m->term = cur_get_le64(c);
	m->index = cur_get_le64(c);
	m->log_term = cur_get_le64(c);
	m->commit = cur_get_le64(c);
	if (m->kind > RAFT_SNAPSHOT_ACK)
		c->err = -EBADMSG;
	else if (m->kind == RAFT_APPEND)
		get_entries(c, ret);
	else if (m->kind == RAFT_SNAPSHOT || m->kind == RAFT_SNAPSHOT_ACK)
		get_snapshot(c, m);
}

/* ---- Partitions ---- */

static void put_partition(struct buf *b, const struct wire_partition *p)
{
	buf_put(b, p->topic_id, 16);
	buf_put_le32(b, p->partition);
}

static void get_partition(struct cursor *c, struct wire_partition *ret)
{
	cur_copy(c, 16, ret->topic_id);
	ret->partition = cur_get_le32(c);
}

/* This bit of the partition's number says that a metadata index follows. */
#define PARTITION_STAMPED (1U << 31)

static void put_stamped(struct buf *b, const struct wire_partition *p, uint64_t stamp)
{
	buf_put(b, p->topic_id, 16);
	buf_put_le32(b, p->partition | (stamp ? PARTITION_STAMPED : 0));
	if (stamp)
		buf_put_le64(b, stamp);
}

static void get_stamp(struct cursor *c, struct wire_message *ret)
{
	ret->stamp = ret->part.partition & PARTITION_STAMPED ? cur_get_le64(c) : 0;
	if (ret->stamp)
		ret->part.partition &= ~PARTITION_STAMPED;
	if (ret->part.partition & PARTITION_STAMPED)
		c->err = -EBADMSG;
}

void wire_put_fetch(struct buf *b, const struct wire_partition *p, const struct replica_fetch *f)
{
	buf_put_u8(b, WIRE_FETCH);
	put_partition(b, p);
	buf_put_le32(b, f->node);
	buf_put_le64(b, f->incarnation);
	buf_put_le32(b, (uint32_t)f->epoch);
	buf_put_le64(b, (uint64_t)f->end);
	buf_put_le32(b, (uint32_t)f->last_epoch);
	buf_put_le64(b, (uint64_t)f->stable);
	buf_put_le64(b, (uint64_t)f->watermark);
	/* A full disk is encoded as a negative value. */
	buf_put_le64(b, (uint64_t)(f->is_full ? ~f->want_stable : f->want_stable));
	if (f->is_unread)
		buf_put_u8(b, FETCH_UNREAD);
}

static void get_fetch(struct cursor *c, struct replica_fetch *ret)
{
	ret->node = cur_get_le32(c);
	ret->incarnation = cur_get_le64(c);
	ret->epoch = (int32_t)cur_get_le32(c);
	ret->end = (int64_t)cur_get_le64(c);
	ret->last_epoch = (int32_t)cur_get_le32(c);
	ret->stable = (int64_t)cur_get_le64(c);
	ret->watermark = (int64_t)cur_get_le64(c);
	ret->want_stable = (int64_t)cur_get_le64(c);
	ret->is_full = ret->want_stable < 0;
	if (ret->is_full)
		ret->want_stable = ~ret->want_stable;
	ret->is_unread = cur_left(c);
	if (ret->end < 0 || ret->stable < 0 || ret->watermark < -1 ||
	    (ret->is_unread && cur_get_u8(c) != FETCH_UNREAD))
		c->err = -EBADMSG;
}

void wire_put_records(struct buf *b, const struct wire_partition *p, uint64_t stamp,
		      const struct replica_answer *a)
{
	buf_put_u8(b, WIRE_RECORDS);
	put_stamped(b, p, stamp);
	buf_put_le32(b, (uint32_t)a->epoch);
	buf_put_le64(b, (uint64_t)a->end);
	buf_put_le32(b, (uint32_t)a->last_epoch);
	buf_put_u8(b, a->is_cut);
	buf_put_u8(b, (a->is_beside ? RECORDS_BESIDE : 0) | (a->is_patient ? RECORDS_PATIENT : 0));
	buf_put_le32(b, (uint32_t)a->cut_epoch);
	buf_put_le64(b, (uint64_t)a->cut_end);
	buf_put_le64(b, (uint64_t)a->watermark);
	buf_put_le64(b, (uint64_t)a->start);
	buf_put_le64(b, a->start_pos);
	buf_put_le64(b, (uint64_t)(a->cut_gap ? -a->cut_gap : a->want_stable));
}

static void get_answer(struct cursor *c, struct replica_answer *ret)
{
	uint8_t flags;

	ret->epoch = (int32_t)cur_get_le32(c);
	ret->end = (int64_t)cur_get_le64(c);
	ret->last_epoch = (int32_t)cur_get_le32(c);
	ret->is_cut = cur_get_u8(c);
	flags = cur_get_u8(c);
	ret->is_beside = flags & RECORDS_BESIDE;
	ret->is_patient = flags & RECORDS_PATIENT;
	ret->cut_epoch = (int32_t)cur_get_le32(c);
	ret->cut_end = (int64_t)cur_get_le64(c);
	ret->watermark = (int64_t)cur_get_le64(c);
	ret->start = (int64_t)cur_get_le64(c);
	ret->start_pos = cur_get_le64(c);
	ret->want_stable = (int64_t)cur_get_le64(c);
	/* A truncation response has no sync request, so the field has the negated gap. */
	ret->cut_gap = ret->is_cut && ret->want_stable < 0 ? -MAX(ret->want_stable, -INT64_MAX) : 0;
	if (ret->end < 0 || ret->cut_end < 0 || ret->watermark < -1 || ret->start < 0)
		c->err = -EBADMSG;
}

/* An append that has no term carries its origin in the term field. */
#define TERM_UNCHECKED (-1)
#define TERM_BROKER (-2)
#define TERM_IDEMPOTENT (-3) /* minus the producer epoch */
#define TERM_COMMIT INT32_MIN
/* The header then ends with the expected offset. */
#define TERM_CONDITIONAL (INT32_MIN + 1)
/* The expected offset is followed by retry_off. */
#define TERM_BY_KEY (INT32_MIN + 2)

static int32_t encode_term(const struct append_head *h)
{
	if (h->term >= 0)
		return h->term;
	if (h->is_by_key)
		return TERM_BY_KEY;
	if (h->origin == APPEND_COMMIT || h->origin == APPEND_CONDITIONAL)
		return h->origin == APPEND_COMMIT ? TERM_COMMIT : TERM_CONDITIONAL;
	if (h->origin == APPEND_IDEMPOTENT)
		return TERM_IDEMPOTENT - h->producer_epoch;
	return h->origin == APPEND_BROKER ? TERM_BROKER : TERM_UNCHECKED;
}

static void decode_term(struct cursor *c, struct append_head *ret)
{
	int32_t term = (int32_t)cur_get_le32(c);

	ret->term = MAX(term, -1);
	ret->is_by_key = term == TERM_BY_KEY;
	if (term == TERM_COMMIT || term == TERM_CONDITIONAL || ret->is_by_key) {
		ret->origin = term == TERM_COMMIT ? APPEND_COMMIT : APPEND_CONDITIONAL;
		ret->producer_epoch = 0;
		return;
	}
	ret->origin = term == TERM_UNCHECKED	? APPEND_UNCHECKED
		      : term <= TERM_IDEMPOTENT ? APPEND_IDEMPOTENT
						: APPEND_BROKER;
	ret->producer_epoch = term <= TERM_IDEMPOTENT ? (uint16_t)(TERM_IDEMPOTENT - term) : 0;
	if (term < TERM_IDEMPOTENT - UINT16_MAX)
		c->err = -EBADMSG;
}

void wire_put_append(struct buf *b, const struct wire_partition *p, const struct append_head *h)
{
	buf_put_u8(b, WIRE_APPEND);
	put_partition(b, p);
	buf_put_le32(b, (uint32_t)h->epoch);
	buf_put_le64(b, (uint64_t)h->sender);
	buf_put_le32(b, h->id);
	buf_put_le32(b, h->sequence);
	buf_put_le32(b, h->oldest);
	buf_put_le32(b, h->cnt);
	buf_put_le32(b, (uint32_t)encode_term(h));
	buf_put_u8(b, h->until);
	buf_put_u8(b, (uint8_t)(h->is_lines | h->codec << 1 | h->is_compressed << 7));
	if (h->origin == APPEND_CONDITIONAL)
		buf_put_le64(b, (uint64_t)h->expected_off);
	if (h->is_by_key)
		buf_put_le64(b, (uint64_t)h->retry_off);
}

static void get_append(struct cursor *c, struct append_head *ret)
{
	uint8_t form;

	ret->epoch = (int32_t)cur_get_le32(c);
	ret->sender = (int64_t)cur_get_le64(c);
	ret->id = cur_get_le32(c);
	ret->sequence = cur_get_le32(c);
	ret->oldest = cur_get_le32(c);
	ret->cnt = cur_get_le32(c);
	decode_term(c, ret);
	ret->until = cur_get_u8(c);
	form = cur_get_u8(c);
	ret->is_lines = form & 1;
	ret->codec = form >> 1 & 63;
	ret->is_compressed = form >> 7;
	ret->is_restricted = ret->is_denied = false;
	ret->expected_off = ret->origin == APPEND_CONDITIONAL ? (int64_t)cur_get_le64(c) : 0;
	ret->retry_off = ret->is_by_key ? (int64_t)cur_get_le64(c) : 0;
	if (ret->sender < 0 || ret->expected_off < 0 ||
	    (ret->sequence | ret->oldest) > SEQUENCE_MASK ||
	    ((ret->origin == APPEND_IDEMPOTENT || ret->origin == APPEND_CONDITIONAL) &&
	     (ret->is_lines || (!ret->cnt && !ret->is_by_key))))
		c->err = -EBADMSG;
}

void wire_put_appended(struct buf *b, const struct wire_partition *p, const struct append_answer *a)
{
	buf_put_u8(b, WIRE_APPENDED);
	put_partition(b, p);
	buf_put_le64(b, (uint64_t)a->sender);
	buf_put_le32(b, a->id);
	buf_put_le32(b, (uint32_t)a->err);
	buf_put_le64(b, (uint64_t)a->offset);
	buf_put_le64(b, (uint64_t)a->timestamp_ms);
	buf_put_u8(b, a->is_stamped);
	buf_put_word8(b, word_of(a->sentence));
}

static void get_appended(struct cursor *c, struct append_answer *ret)
{
	ret->sender = (int64_t)cur_get_le64(c);
	ret->id = cur_get_le32(c);
	ret->err = (int32_t)cur_get_le32(c);
	ret->offset = (int64_t)cur_get_le64(c);
	ret->timestamp_ms = (int64_t)cur_get_le64(c);
	ret->is_stamped = cur_get_u8(c);
	cur_copy_str(c, cur_get_u8(c), sizeof(ret->sentence) - 1, ret->sentence);
	if (ret->err > 0 || ret->err < -4095)
		c->err = -EBADMSG;
}

void wire_put_claim(struct buf *b, const struct wire_partition *p, const struct wire_claim *c)
{
	buf_put_u8(b, WIRE_CLAIM);
	put_partition(b, p);
	buf_put_le32(b, c->version);
	buf_put_le32(b, (uint32_t)c->last_epoch);
	buf_put_le64(b, (uint64_t)c->end);
}

static void get_claim(struct cursor *c, struct wire_claim *ret)
{
	ret->version = cur_get_le32(c);
	ret->last_epoch = (int32_t)cur_get_le32(c);
	ret->end = (int64_t)cur_get_le64(c);
}

void wire_put_offset(struct buf *b, enum wire_kind kind, const struct wire_partition *p,
		     int64_t offset)
{
	buf_put_u8(b, (uint8_t)kind);
	put_partition(b, p);
	buf_put_le64(b, (uint64_t)offset);
}

void wire_put_damage(struct buf *b, const struct wire_partition *p, int64_t offset,
		     int64_t purged_end)
{
	wire_put_offset(b, WIRE_DAMAGE, p, offset);
	if (purged_end)
		buf_put_le64(b, (uint64_t)purged_end);
}

void wire_put_repair(struct buf *b, const struct wire_partition *p, uint64_t stamp)
{
	buf_put_u8(b, WIRE_REPAIR);
	put_stamped(b, p, stamp);
}

static void get_offset(struct cursor *c, int64_t *ret)
{
	*ret = (int64_t)cur_get_le64(c);
	if (*ret < 0)
		c->err = -EBADMSG;
}

static void get_purged_end(struct cursor *c, int64_t *ret)
{
	get_offset(c, ret);
	if (!*ret)
		c->err = -EBADMSG;
}

void wire_put_remote(struct buf *b, const struct remote_head *h)
{
	buf_put_u8(b, WIRE_REMOTE);
	buf_put_u8(b, (uint8_t)h->kind);
	buf_put_le64(b, h->session);
	buf_put_le64(b, h->serial);
	buf_put_le64(b, h->oldest);
}

static void get_remote(struct cursor *c, struct remote_head *ret)
{
	ret->kind = (enum remote_kind)cur_get_u8(c);
	ret->session = cur_get_le64(c);
	ret->serial = cur_get_le64(c);
	ret->oldest = cur_get_le64(c);
	if (ret->kind > REMOTE_KIND_LAST)
		c->err = -EBADMSG;
}

void wire_put_query(struct buf *b, const struct wire_partition *p, const struct query *l)
{
	buf_put_u8(b, WIRE_QUERY);
	put_partition(b, p);
	buf_put_u8(b, (uint8_t)l->what);
	buf_put_le64(b, l->id);
	buf_put_le64(b, (uint64_t)l->end);
	for (unsigned i = 0; i < ARRAY_CNT(l->v); i++)
		buf_put_le64(b, (uint64_t)l->v[i]);
	if (!query_is_by_key(l->what))
		return;
	buf_put_word16(b, (struct word){ (const char *)l->key.data, l->key.len });
}

/* The key borrows the cursor's bytes. */
static void get_query(struct cursor *c, struct query *ret)
{
	ret->what = (enum query_kind)cur_get_u8(c);
	ret->id = cur_get_le64(c);
	ret->end = (int64_t)cur_get_le64(c);
	for (unsigned i = 0; i < ARRAY_CNT(ret->v); i++)
		ret->v[i] = (int64_t)cur_get_le64(c);
	ret->is_denied = false;
	ret->key.len = query_is_by_key(ret->what) ? cur_get_le16(c) : 0;
	ret->key.data = cur_get(c, ret->key.len);
	if (ret->what >= QUERY_KIND_CNT ||
	    ret->key.len > (ret->what == QUERY_KEY_LIST ? KEY_NAME_MAX : PART_KEY_LEN_MAX))
		c->err = -EBADMSG;
}

void wire_put_result(struct buf *b, const struct wire_partition *p, const struct query_answer *a)
{
	buf_put_u8(b, WIRE_RESULT);
	put_partition(b, p);
	buf_put_le64(b, a->id);
	buf_put_le32(b, (uint32_t)a->err);
	for (unsigned i = 0; i < ARRAY_CNT(a->v); i++)
		buf_put_le64(b, (uint64_t)a->v[i]);
	buf_put_le64(b, (uint64_t)a->view.start);
	buf_put_le64(b, (uint64_t)a->view.end);
	buf_put_le64(b, a->view.start_pos);
	buf_put_le64(b, a->view.end_pos);
	buf_put_le64(b, (uint64_t)a->view.max_ts_ms);
	buf_put_le64(b, a->size.data_bytes);
	buf_put_le64(b, a->size.bytes);
	buf_put_le32(b, a->size.segments);
	buf_put_le64(b, (uint64_t)a->size.mtime_ms);
	buf_put_le32(b, (uint32_t)a->size.leader_epoch);
	buf_put_word8(b, word_of(a->sentence));
}

static void get_result(struct cursor *c, struct query_answer *ret)
{
	ret->id = cur_get_le64(c);
	ret->err = (int32_t)cur_get_le32(c);
	for (unsigned i = 0; i < ARRAY_CNT(ret->v); i++)
		ret->v[i] = (int64_t)cur_get_le64(c);
	ret->view.start = (int64_t)cur_get_le64(c);
	ret->view.end = (int64_t)cur_get_le64(c);
	ret->view.start_pos = cur_get_le64(c);
	ret->view.end_pos = cur_get_le64(c);
	ret->view.max_ts_ms = (int64_t)cur_get_le64(c);
	ret->size.data_bytes = cur_get_le64(c);
	ret->size.bytes = cur_get_le64(c);
	ret->size.segments = cur_get_le32(c);
	ret->size.mtime_ms = (int64_t)cur_get_le64(c);
	ret->size.leader_epoch = (int32_t)cur_get_le32(c);
	cur_copy_str(c, cur_get_u8(c), sizeof(ret->sentence) - 1, ret->sentence);
	if (ret->err > 0 || ret->err < -4095 || ret->view.start < 0 ||
	    ret->view.end < ret->view.start || ret->view.end_pos > INT64_MAX ||
	    ret->view.start_pos > ret->view.end_pos)
		c->err = -EBADMSG;
}

void wire_put_peer(struct buf *b, uint32_t node)
{
	buf_put_u8(b, WIRE_PEER);
	buf_put_le32(b, node);
}

void wire_put_move(struct buf *b, const struct wire_partition *p, const struct wire_move *m)
{
	buf_put_u8(b, WIRE_MOVE);
	put_partition(b, p);
	buf_put_le64(b, m->bytes);
	buf_put_le64(b, m->of_bytes);
}

void wire_put_removed(struct buf *b, uint64_t index)
{
	buf_put_u8(b, WIRE_REMOVED);
	buf_put_le64(b, index);
}

void wire_put_link(struct buf *b, uint32_t node, enum wire_link link)
{
	buf_put_le32(b, node);
	buf_put_u8(b, (uint8_t)link);
}

enum wire_link wire_find_link(const void *data, size_t len, uint32_t node)
{
	struct cursor c = cur_of(data, len);

	while (cur_left(&c) && !c.err) {
		uint32_t other = cur_get_le32(&c);
		uint8_t link = cur_get_u8(&c);

		if (!other)
			break;
		if (other == node && !c.err && link <= WIRE_LINK_WORKS)
			return (enum wire_link)link;
	}
	return WIRE_LINK_NONE;
}

/* A link to node 0 ends the list. */
void wire_put_readings(struct buf *b, const struct wire_readings *r)
{
	wire_put_link(b, 0, WIRE_LINK_NONE);
	buf_put_le64(b, (uint64_t)r->wall_ms);
	buf_put_le64(b, r->applied);
	buf_put_le32(b, r->sync_us);
}

bool wire_find_readings(const void *data, size_t len, struct wire_readings *ret)
{
	struct cursor c = cur_of(data, len);
	uint32_t node;
	uint64_t ms;

	do {
		node = cur_get_le32(&c);
		cur_get_u8(&c);
	} while (node && !c.err);
	ms = cur_get_le64(&c);
	if (c.err || ms > INT64_MAX / 4)
		return false;
	*ret = (struct wire_readings){ .wall_ms = (int64_t)ms, .applied = cur_get_le64(&c) };
	ret->sync_us = cur_get_le32(&c);
	return true;
}

void wire_put_relay(struct buf *b, const struct wire_relay *r)
{
	buf_put_u8(b, WIRE_RELAY);
	buf_put_le32(b, r->from);
	buf_put_le32(b, r->to);
}

void wire_put_forwarded(struct buf *b, const struct forwarded *h)
{
	buf_put_u8(b, WIRE_FORWARDED);
	buf_put_u8(b, (uint8_t)h->kind);
	buf_put_le64(b, h->id);
	buf_put_le32(b, (uint32_t)h->epoch);
	buf_put_le64(b, (uint64_t)h->offset);
	buf_put_le32(b, h->uid);
	buf_put_le32(b, h->gid);
	buf_put_le16(b, h->umask);
	buf_put_le32(b, h->group_cnt);
	buf_put(b, h->groups, h->group_cnt * sizeof(uint32_t));
}

static void get_forwarded(struct cursor *c, struct forwarded *ret)
{
	*ret = (struct forwarded){ .kind = (enum forwarded_kind)cur_get_u8(c) };
	ret->id = cur_get_le64(c);
	ret->epoch = (int32_t)cur_get_le32(c);
	ret->offset = (int64_t)cur_get_le64(c);
	ret->uid = cur_get_le32(c);
	ret->gid = cur_get_le32(c);
	ret->umask = cur_get_le16(c);
	ret->group_cnt = cur_get_le32(c);
	ret->groups = cur_get(c, ret->group_cnt * sizeof(uint32_t));
	if (ret->kind >= FORWARDED_KIND_CNT || ret->group_cnt > IDENTITY_GROUPS_MAX)
		c->err = -EBADMSG;
}

void wire_put_kind(struct buf *b, enum wire_kind kind)
{
	buf_put_u8(b, (uint8_t)kind);
}

void wire_put_size(struct buf *b, const struct wire_partition *p, uint64_t bytes)
{
	put_partition(b, p);
	buf_put_le64(b, bytes);
}

bool wire_next_size(struct cursor *c, struct wire_partition *ret, uint64_t *ret_bytes)
{
	get_partition(c, ret);
	*ret_bytes = cur_get_le64(c);
	return !c->err;
}

void wire_put_unfit(struct buf *b, uint8_t reason_of_all)
{
	buf_put_u8(b, WIRE_UNFIT);
	buf_put_u8(b, reason_of_all);
}

void wire_put_unfit_replica(struct buf *b, const struct wire_partition *p, uint8_t reason)
{
	put_partition(b, p);
	buf_put_u8(b, reason);
}

bool wire_next_unfit(struct cursor *c, struct wire_partition *ret, uint8_t *ret_reason)
{
	get_partition(c, ret);
	*ret_reason = cur_get_u8(c);
	return !c->err;
}

static bool has_data(enum wire_kind kind)
{
	return kind == WIRE_PROPOSE || kind == WIRE_RECORDS || kind == WIRE_APPEND ||
	       kind == WIRE_REMOTE || kind == WIRE_RESULT || kind == WIRE_PEER ||
	       kind == WIRE_REPAIR || kind == WIRE_KAFKA || kind == WIRE_LINKS ||
	       kind == WIRE_RELAY || kind == WIRE_FORWARDED || kind == WIRE_SIZES ||
	       kind == WIRE_UNFIT || kind == WIRE_COMPRESSED;
}

static int get_of_partition(struct cursor *c, struct wire_message *ret)
{
	get_partition(c, &ret->part);
	switch (ret->kind) {
	case WIRE_FETCH:
		get_fetch(c, &ret->fetch);
		return 0;
	case WIRE_RECORDS:
		get_stamp(c, ret);
		get_answer(c, &ret->answer);
		return 0;
	case WIRE_APPEND:
		get_append(c, &ret->append);
		return 0;
	case WIRE_APPENDED:
		get_appended(c, &ret->appended);
		return 0;
	case WIRE_CLAIM:
		get_claim(c, &ret->claim);
		return 0;
	case WIRE_TRIM:
	case WIRE_TRIMMED:
		get_offset(c, &ret->trim);
		return 0;
	case WIRE_DAMAGE:
		get_offset(c, &ret->damaged_off);
		ret->purged_end = 0;
		if (cur_left(c))
			get_purged_end(c, &ret->purged_end);
		return 0;
	case WIRE_REPAIR:
		get_stamp(c, ret);
		return 0;
	case WIRE_QUERY:
		get_query(c, &ret->query);
		return 0;
	case WIRE_RESULT:
		get_result(c, &ret->result);
		return 0;
	case WIRE_MOVE:
		ret->move.bytes = cur_get_le64(c);
		ret->move.of_bytes = cur_get_le64(c);
		return 0;
	default:
		return -EBADMSG;
	}
}

int wire_get(const void *data, size_t len, struct wire_message *ret)
{
	struct cursor c = cur_of(data, len);
	int r = 0;

	ret->kind = (enum wire_kind)cur_get_u8(&c);
	ret->data = NULL;
	ret->len = 0;
	switch (ret->kind) {
	case WIRE_STATE:
		get_state(&c, &ret->state);
		break;
	case WIRE_RAFT:
		get_raft(&c, ret);
		break;
	case WIRE_SESSION:
		get_session(&c, &ret->session);
		break;
	case WIRE_EVERYWHERE:
		get_everywhere(&c, &ret->everywhere);
		break;
	case WIRE_PROBE:
		get_probe(&c, &ret->probe);
		break;
	case WIRE_STOP:
		get_stop(&c, &ret->stop);
		break;
	case WIRE_REMOTE:
		get_remote(&c, &ret->remote);
		break;
	case WIRE_PEER:
		ret->peer = cur_get_le32(&c);
		break;
	case WIRE_REMOVED:
		ret->removed = cur_get_le64(&c);
		break;
	case WIRE_RELAY:
		ret->relay.from = cur_get_le32(&c);
		ret->relay.to = cur_get_le32(&c);
		break;
	case WIRE_FORWARDED:
		get_forwarded(&c, &ret->forwarded);
		break;
	case WIRE_UNFIT:
		ret->unfit = cur_get_u8(&c);
		break;
	case WIRE_PROPOSE:
	case WIRE_KAFKA:
	case WIRE_LINKS:
	case WIRE_ASK_SIZES:
	case WIRE_SIZES:
	case WIRE_COMPRESSED:
		break;
	default:
		r = get_of_partition(&c, ret);
	}
	if (r || c.err)
		return -EBADMSG;
	if (has_data(ret->kind)) {
		ret->len = cur_left(&c);
		ret->data = cur_get(&c, ret->len);
	}
	return cur_left(&c) ? -EBADMSG : 0;
}
