/*
 * The value of a roster's record. It uses Kafka's flexible encoding, so numbers are big-endian.
 * docs/internals/disk-format.md has the layout.
 *
 * The core's record is written first, and older releases write only that one. It may therefore be
 * the newer of the two, and a member is valid only if both records have it.
 */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include <errno.h>

#define RECORD_VERSION 1
/* The host of every file reader in the core. A Kafka client has an address there, or nothing. */
#define FILE_READER_HOST "localhost"

static void put_shares(struct call *q, const struct buf *shares)
{
	const struct roster_share *last = NULL;

	out_cnt(q, (int32_t)(shares->len / sizeof(struct roster_share)));
	SHARES_FOREACH(s, shares) {
		bool has_topic = !last || last->name_hash != s->name_hash ||
				 memcmp(last->topic_id, s->topic_id, 16) != 0;

		out_varint(q, (uint64_t)s->partition << 1 | has_topic);
		if (has_topic) {
			out_i64(q, (int64_t)s->name_hash);
			buf_put(q->out, s->topic_id, 16);
		}
		out_varint(q, (uint64_t)s->since);
		out_varint(q, (uint64_t)s->revoked);
		last = s;
	}
}

static void put_member(struct call *q, const struct roster_member *m)
{
	out_i8(q, (int8_t)m->protocol);
	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++)
		out_text(q, m->text[i]);
	out_i32(q, m->session_ms);
	out_i32(q, m->rebalance_ms);
	out_i8(q, (int8_t)m->strategy);
	out_varint(q, m->who.uid);
	out_varint(q, m->who.gid);
	out_cnt(q, (int32_t)m->who.group_cnt);
	for (uint32_t i = 0; i < m->who.group_cnt; i++)
		out_varint(q, m->who.groups[i]);
	out_str(q, m->name);
	out_varint(q, (uint64_t)m->epoch);
	out_varint(q, (uint64_t)m->changed);
	out_varint(q, (uint64_t)m->released);
	out_i64(q, (int64_t)m->digest);
	put_shares(q, &m->shares);
}

void roster_encode(const struct roster *r, struct buf *out)
{
	struct call q = { .is_flexible = true, .out = out };

	out_i8(&q, RECORD_VERSION);
	out_i8(&q, (int8_t)r->kind);
	out_i8(&q, (int8_t)r->state);
	out_varint(&q, (uint64_t)r->epoch);
	out_text(&q, r->type);
	out_text(&q, r->protocol);
	out_text(&q, r->leader ? r->leader->text[MEMBER_ID] : word_of(NULL));
	out_cnt(&q, (int32_t)r->cnt);
	ROSTER_FOREACH(m, r)
		put_member(&q, m);
}

/* ---- Loading ---- */

static int32_t in_up_to(struct call *q, int32_t max)
{
	uint32_t value = in_varint(q);

	if (value > (uint32_t)max)
		q->in.err = -EBADMSG;
	return q->in.err ? 0 : (int32_t)value;
}

static void in_shares(struct call *q, int32_t epoch, struct buf *out)
{
	struct roster_share s = { 0 };

	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		uint32_t head = in_varint(q);

		s.partition = head >> 1;
		if (head & 1) {
			s.name_hash = (uint64_t)in_i64(q);
			in_id(q, s.topic_id);
		}
		s.since = in_up_to(q, epoch);
		s.revoked = in_up_to(q, epoch);
		if (s.revoked && s.revoked <= s.since)
			q->in.err = -EBADMSG;
		buf_put(out, &s, sizeof(s));
	}
	shares_sort(out);
}

static int add_member(struct roster *r, struct call *q, int64_t now_ms, struct roster_member **ret)
{
	enum roster_kind protocol = (enum roster_kind)in_up_to(q, ROSTER_SHARE);
	struct identity who = { 0 };
	struct roster_request j = { .now_ms = now_ms, .who = &who };
	struct buf groups = { 0 };
	int error = ERROR_INVALID_REQUEST;

	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++)
		j.text[i] = in_text(q);
	j.session_ms = in_i32(q);
	j.rebalance_ms = in_i32(q);
	j.strategy = (int)in_i8(q);
	who.uid = in_varint(q);
	who.gid = in_varint(q);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--, who.group_cnt++)
		buf_put_le32(&groups, in_varint(q));
	who.groups = (uint32_t *)groups.data;
	if (!q->in.err && j.text[MEMBER_ID].len && j.session_ms > 0 && j.strategy >= -1 &&
	    j.strategy <= (int)ASSIGN_COOPERATIVE_STICKY &&
	    (protocol == r->kind || (protocol == ROSTER_CLASSIC && r->kind == ROSTER_CONSUMER)))
		error = groups.err ? ERROR_NO_MEMORY : roster_add(r, protocol, &j, ret);
	buf_fini(&groups);
	return error == ERROR_NO_MEMORY ? -ENOMEM : error ? -EBADMSG : 0;
}

static int load_member(struct roster *r, struct call *q, int64_t now_ms)
{
	struct roster_member *m = NULL;
	int err = add_member(r, q, now_ms, &m);
	struct word name = in_text(q);

	if (err)
		return err;
	if (!name.text || name.len >= sizeof(m->name) || memchr(name.text, 0, name.len) ||
	    !name.len != (r->kind == ROSTER_CLASSIC))
		return -EBADMSG;
	memcpy(m->name, name.text, name.len);
	m->epoch = in_up_to(q, r->kind == ROSTER_SHARE ? INT32_MAX : r->epoch);
	m->changed = in_up_to(q, r->epoch);
	m->released = in_up_to(q, r->epoch);
	m->digest = (uint64_t)in_i64(q);
	in_shares(q, r->epoch, &m->shares);
	r->until_ms = MAX(r->until_ms, now_ms + MAX(m->rebalance_ms, m->session_ms));
	return q->in.err ?: m->shares.err;
}

static int decode(struct roster *r, struct word record, int64_t now_ms)
{
	struct call q = { .is_flexible = true };
	struct word leader;
	int err = 0;

	cur_init(&q.in, record.text, record.len);
	if (in_i8(&q) != RECORD_VERSION)
		return -EPROTONOSUPPORT;
	r->kind = (enum roster_kind)in_up_to(&q, ROSTER_SHARE);
	r->state = (enum group_state)in_up_to(&q, GROUP_STABLE);
	r->epoch = in_up_to(&q, INT32_MAX - 1);
	if (!roster_copy(&r->type, in_text(&q)) || !roster_copy(&r->protocol, in_text(&q)))
		return -ENOMEM;
	leader = in_text(&q);
	for (int32_t cnt = in_cnt(&q); cnt > 0 && !err; cnt--)
		err = load_member(r, &q, now_ms);
	if (err || q.in.err || cur_left(&q.in))
		return err ?: -EBADMSG;
	if (!r->cnt || r->kind != ROSTER_CLASSIC)
		return r->state == GROUP_EMPTY || r->state == GROUP_STABLE ? 0 : -EBADMSG;
	r->leader = roster_find_id(r, leader);
	return r->state == GROUP_PREPARING || (r->state != GROUP_EMPTY && r->leader) ? 0 : -EBADMSG;
}

static bool is_unclaimed(const struct group_member_view *v)
{
	return v->liveness == GROUP_AWAY && strcmp(v->client_host, FILE_READER_HOST) != 0;
}

static void adopt(struct roster *r, const char *name)
{
	struct group_member_view v;

	if (name && group_member_find(r->core, name, &v) && is_unclaimed(&v))
		group_manage(r->core, v.slot);
}

int roster_load(struct roster *r, struct word record, int64_t now_ms)
{
	int err = record.len ? decode(r, record, now_ms) : 0;
	uint32_t slot = GROUP_NONE;
	struct group_member_view v;

	if (err)
		return err;
	if (r->cnt && r->kind == ROSTER_CLASSIC)
		adopt(r, group_exclusive(r->core));
	ROSTER_FOREACH(m, r) {
		adopt(r, m->name);
		roster_tell(r, m, r->epoch);
	}
	while (group_member_next(r->core, slot, &v)) {
		if (is_unclaimed(&v) && !v.instance)
			group_remove(r->core, v.slot);
		else
			slot = v.slot;
	}
	r->is_stale = r->needs_access = true;
	return 0;
}
