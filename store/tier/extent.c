#include "store/tier/extent.h"

#include <errno.h>

bool tier_name_equals(const struct tier_name *a, const struct tier_name *b)
{
	return a->kind == b->kind && a->start == b->start && a->end == b->end &&
	       a->stamp.random == b->stamp.random && a->stamp.generation == b->stamp.generation &&
	       a->stamp.leader_epoch == b->stamp.leader_epoch &&
	       !memcmp(a->stamp.incarnation, b->stamp.incarnation, sizeof(a->stamp.incarnation));
}

void tier_ref_encode(const struct tier_ref *ref, struct buf *out)
{
	const struct tier_name *n = &ref->name;

	buf_put_u8(out, (uint8_t)n->kind);
	buf_put(out, n->stamp.incarnation, sizeof(n->stamp.incarnation));
	buf_put_le64(out, n->stamp.generation);
	buf_put_le64(out, n->stamp.random);
	buf_put_le32(out, (uint32_t)n->stamp.leader_epoch);
	buf_put_le64(out, (uint64_t)n->start);
	buf_put_le64(out, (uint64_t)n->end);
	buf_put_le32(out, ref->len);
	buf_put_le64(out, ref->hash);
}

int tier_ref_decode(struct cursor *c, struct tier_ref *ret)
{
	struct tier_ref ref = { 0 };
	struct tier_name *n = &ref.name;
	uint8_t kind = cur_get_u8(c);
	const void *incarnation = cur_get(c, sizeof(n->stamp.incarnation));

	n->stamp.generation = cur_get_le64(c);
	n->stamp.random = cur_get_le64(c);
	n->stamp.leader_epoch = (int32_t)cur_get_le32(c);
	n->start = (int64_t)cur_get_le64(c);
	n->end = (int64_t)cur_get_le64(c);
	ref.len = cur_get_le32(c);
	ref.hash = cur_get_le64(c);
	if (c->err || kind > TIER_PAGE || n->stamp.leader_epoch < 0 || n->start < 0 ||
	    n->end < n->start)
		return c->err = -EBADMSG;
	n->kind = (enum tier_kind)kind;
	memcpy(n->stamp.incarnation, incarnation, sizeof(n->stamp.incarnation));
	*ret = ref;
	return 0;
}

void tier_extent_encode(const struct tier_extent *e, struct buf *out)
{
	buf_put_le64(out, (uint64_t)e->start);
	buf_put_le64(out, (uint64_t)e->end);
	buf_put_le64(out, e->start_pos);
	buf_put_le64(out, e->end_pos);
	buf_put_le64(out, (uint64_t)e->max_ts_ms);
	buf_put_le32(out, (uint32_t)e->last_epoch);
	buf_put_le32(out, e->rewrite_cnt);
	buf_put_le64(out, e->bytes);
	tier_ref_encode(&e->manifest, out);
}

int tier_extent_decode(struct cursor *c, struct tier_extent *ret)
{
	struct tier_extent e = { 0 };

	e.start = (int64_t)cur_get_le64(c);
	e.end = (int64_t)cur_get_le64(c);
	e.start_pos = cur_get_le64(c);
	e.end_pos = cur_get_le64(c);
	e.max_ts_ms = (int64_t)cur_get_le64(c);
	e.last_epoch = (int32_t)cur_get_le32(c);
	e.rewrite_cnt = cur_get_le32(c);
	e.bytes = cur_get_le64(c);
	if (tier_ref_decode(c, &e.manifest) || e.start < 0 || e.end < e.start ||
	    e.end_pos < e.start_pos || e.end_pos > INT64_MAX ||
	    (tier_extent_has_manifest(&e) && e.manifest.name.kind != TIER_MANIFEST))
		return c->err = -EBADMSG;
	*ret = e;
	return 0;
}
