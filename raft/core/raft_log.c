/*
 * The in-memory log after the snapshot, and the membership that it defines.
 */
#include "lib/base/array.h"
#include "lib/base/buf.h"
#include "raft/core/raft_impl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
	if (index == r->snap_index)
		return r->snap_term;
	return index < r->snap_index || index > raft_last(r)
		       ? 0
		       : r->log[index - r->snap_index - 1].term;
}

const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index)
{
	if (index <= r->snap_index || index > raft_last(r))
		return NULL;
	return &r->log[index - r->snap_index - 1];
}

size_t raft_members_encode(const struct raft_members *m, uint8_t ret[RAFT_MEMBERS_LEN_MAX])
{
	struct buf b = { .data = ret, .cap = RAFT_MEMBERS_LEN_MAX };

	buf_put_le32(&b, m->cnt);
	for (unsigned i = 0; i < m->cnt; i++) {
		buf_put_le64(&b, m->v[i].id);
		buf_put_u8(&b, m->v[i].votes);
	}
	ASSERT(b.data == ret && !buf_err(&b));
	return b.len;
}

int raft_members_decode(const void *data, size_t len, struct raft_members *ret)
{
	struct raft_members m = { 0 };
	struct cursor c = cur_of(data, len);
	uint8_t votes;

	m.cnt = cur_get_le32(&c);
	if (m.cnt > RAFT_MEMBER_MAX)
		return -EBADMSG;
	for (unsigned i = 0; i < m.cnt; i++) {
		m.v[i].id = cur_get_le64(&c);
		votes = cur_get_u8(&c);
		m.v[i].votes = votes;
		if (!m.v[i].id || votes > 1)
			return -EBADMSG;
	}
	if (c.err || cur_left(&c))
		return -EBADMSG;
	*ret = m;
	return 0;
}

/* The newest membership entry takes effect as soon as it is in the log, committed or not. */
static void find_members(struct raft *r)
{
	for (size_t i = r->log_cnt; i-- > 0;) {
		const struct raft_entry *e = &r->log[i];

		if (e->kind != RAFT_MEMBERS)
			continue;
		if (raft_members_decode(e->data, e->len, &r->members))
			ASSERT(!"members are validated before they are appended to the log");
		r->members_index = r->snap_index + 1 + i;
		return;
	}
	r->members = r->snap_members;
	r->members_index = r->snap_index;
}

static int grow(struct raft *r)
{
	return ARRAY_RESERVE(r->log, r->log_cnt, r->log_cap, 64);
}

int raft_log_put(struct raft *r, uint64_t term, enum raft_entry_kind kind, const void *data,
		 size_t len)
{
	struct raft_entry e = { .term = term, .kind = kind, .len = (uint32_t)len };
	struct raft_members m;
	int err = grow(r);

	if (!err && kind == RAFT_MEMBERS)
		err = raft_members_decode(data, len, &m);
	if (!err && len) {
		e.data = malloc(len);
		if (!e.data)
			err = -ENOMEM;
		else
			memcpy(e.data, data, len);
	}
	if (err)
		return err;
	r->log[r->log_cnt++] = e;
	if (!r->write_from)
		r->write_from = raft_last(r);
	if (kind == RAFT_MEMBERS) {
		r->members = m;
		r->members_index = raft_last(r);
	}
	return 0;
}

void raft_log_cut(struct raft *r, uint64_t index)
{
	PRE(index > r->commit && index > r->snap_index);
	PRE(r->role != RAFT_LEADER);
	r->write_void = r->write_cnt;
	while (raft_last(r) >= index)
		free(r->log[--r->log_cnt].data);
	r->stable = MIN(r->stable, index - 1);
	r->matched = MIN(r->matched, index - 1);
	/* The files are truncated only when replacement entries are written. */
	if (r->write_from > index)
		r->write_from = index;
	if (r->members_index >= index)
		find_members(r);
}

uint64_t raft_log_find(const struct raft *r, uint64_t index, uint64_t term)
{
	index = MIN(index, raft_last(r));
	while (index > r->snap_index && raft_term_at(r, index) > term)
		index--;
	return index;
}

/* Removes the first cnt entries. */
static void drop_first(struct raft *r, size_t cnt)
{
	for (size_t i = 0; i < cnt; i++)
		free(r->log[i].data);
	r->log_cnt -= cnt;
	if (r->log_cnt)
		memmove(r->log, r->log + cnt, r->log_cnt * sizeof(*r->log));
}

void raft_log_reset(struct raft *r, uint64_t index, uint64_t term,
		    const struct raft_members *members)
{
	PRE(index > r->commit);
	drop_first(r, r->log_cnt);
	r->snap_index = r->stable = r->commit = r->matched = index;
	r->snap_term = term;
	r->snap_members = *members;
	r->write_from = 0;
	r->write_void = r->write_cnt;
	find_members(r);
}

void raft_compact(struct raft *r, uint64_t index)
{
	uint64_t term = raft_term_at(r, index);

	PRE(index <= r->commit && index <= r->stable);
	if (index <= r->snap_index)
		return;
	for (uint64_t i = r->snap_index + 1; i <= index; i++) {
		const struct raft_entry *e = raft_entry_at(r, i);

		if (e->kind == RAFT_MEMBERS &&
		    raft_members_decode(e->data, e->len, &r->snap_members))
			ASSERT(!"members are validated before they are appended to the log");
	}
	drop_first(r, (size_t)(index - r->snap_index));
	r->snap_index = index;
	r->snap_term = term;
	r->members_index = MAX(r->members_index, index);
}
