/* Encodes, decodes and changes manifests; see manifest.h. */
#include "store/tier/manifest.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

#define MANIFEST_MAGIC 0x4d544654U /* "TFTM" */
#define MANIFEST_VERSION 1U
/* No entry is shorter, so a count cannot make the decoder allocate much more than its input. */
#define ENTRY_LEN_MIN TIER_REF_LEN

static void remove_entries(struct tier_manifest *m, uint32_t idx, uint32_t cnt)
{
	if (!cnt)
		return;
	for (uint32_t i = idx; i < idx + cnt; i++)
		free(m->v[i].blocks);
	m->cnt -= cnt;
	memmove(m->v + idx, m->v + idx + cnt, (m->cnt - idx) * sizeof(*m->v));
}

void tier_manifest_fini(struct tier_manifest *m)
{
	remove_entries(m, 0, m->cnt);
	free(m->v);
	*m = (struct tier_manifest){ 0 };
}

static struct tier_span total_span(const struct tier_manifest *m)
{
	struct tier_span span = m->v[0].span;

	for (uint32_t i = 1; i < m->cnt; i++)
		tier_span_add(&span, &m->v[i].span);
	return span;
}

const struct tier_entry *tier_manifest_last(const struct tier_manifest *root)
{
	return root->cnt ? &root->v[root->cnt - 1] : NULL;
}

uint64_t tier_manifest_bytes(const struct tier_manifest *root)
{
	return root->cnt ? total_span(root).bytes - root->dropped_bytes : 0;
}

/* ---- Encoding ---- */

/* A span starts where the previous one ends, so its start is not stored. */
static void put_span(struct buf *out, const struct tier_span *s)
{
	buf_put_le64(out, (uint64_t)s->end);
	buf_put_le64(out, s->end_pos);
	buf_put_le64(out, (uint64_t)s->min_ts_ms);
	buf_put_le64(out, (uint64_t)s->max_ts_ms);
	buf_put_le64(out, (uint64_t)s->record_cnt);
	buf_put_le32(out, (uint32_t)s->last_epoch);
}

/* The same holds for the position of a frame. */
static void put_frame(struct buf *out, const struct tier_frame *f)
{
	buf_put_le32(out, f->len);
	buf_put_le32(out, f->decoded_len);
	buf_put_le64(out, f->hash);
}

static void put_entry(struct buf *out, const struct tier_entry *e)
{
	tier_ref_encode(&e->ref, out);
	buf_put_u8(out, e->level);
	if (e->level) {
		put_span(out, &e->span);
		buf_put_le64(out, e->span.bytes);
		return;
	}
	buf_put_le32(out, e->block_cnt);
	for (uint32_t i = 0; i < e->block_cnt; i++) {
		put_span(out, &e->blocks[i].span);
		put_frame(out, &e->blocks[i].frame);
	}
	put_frame(out, &e->sequences);
}

void tier_manifest_encode(const struct tier_manifest *m, struct buf *out)
{
	buf_put_le32(out, MANIFEST_MAGIC);
	buf_put_le32(out, MANIFEST_VERSION);
	buf_put_le64(out, (uint64_t)m->start);
	buf_put_le64(out, m->dropped_bytes);
	buf_put_le64(out, m->cnt ? (uint64_t)m->v[0].span.start : 0);
	buf_put_le64(out, m->cnt ? m->v[0].span.start_pos : 0);
	buf_put_le32(out, m->cnt);
	for (uint32_t i = 0; i < m->cnt; i++)
		put_entry(out, &m->v[i]);
}

static struct tier_span get_span(struct cursor *c, const struct tier_span *before)
{
	struct tier_span s = { .start = before->end, .start_pos = before->end_pos };

	s.end = (int64_t)cur_get_le64(c);
	s.end_pos = cur_get_le64(c);
	s.min_ts_ms = (int64_t)cur_get_le64(c);
	s.max_ts_ms = (int64_t)cur_get_le64(c);
	s.record_cnt = (int64_t)cur_get_le64(c);
	s.last_epoch = (int32_t)cur_get_le32(c);
	if (s.start < 0 || s.end <= s.start || s.end_pos < s.start_pos || s.end_pos > INT64_MAX ||
	    s.record_cnt < 0 || s.record_cnt > s.end - s.start)
		c->err = -EBADMSG;
	return s;
}

static struct tier_frame get_frame(struct cursor *c, uint64_t *pos)
{
	struct tier_frame f = { 0 };

	f.len = cur_get_le32(c);
	f.decoded_len = cur_get_le32(c);
	f.hash = cur_get_le64(c);
	f.pos = f.len ? (uint32_t)*pos : 0;
	*pos += f.len;
	return f;
}

static int get_range(struct cursor *c, const struct tier_span *before, struct tier_entry *e)
{
	uint64_t pos = 0;

	e->block_cnt = cur_get_le32(c);
	if (!e->block_cnt || e->block_cnt > TIER_RANGE_BLOCKS_MAX)
		return -EBADMSG;
	e->blocks = calloc(e->block_cnt, sizeof(*e->blocks));
	if (!e->blocks)
		return -ENOMEM;
	for (uint32_t i = 0; i < e->block_cnt; i++) {
		struct tier_block *b = &e->blocks[i];

		b->span = get_span(c, i ? &b[-1].span : before);
		b->frame = get_frame(c, &pos);
		b->span.bytes = b->frame.len;
		if (c->err || !b->frame.len)
			return -EBADMSG;
		if (i)
			tier_span_add(&e->span, &b->span);
		else
			e->span = b->span;
	}
	e->sequences = get_frame(c, &pos);
	e->span.bytes = pos;
	return pos == e->ref.len ? 0 : -EBADMSG;
}

static int get_entry(struct cursor *c, const struct tier_entry *before, struct tier_entry *e)
{
	const struct tier_name *name = &e->ref.name;
	int r = tier_ref_decode(c, &e->ref);

	e->level = cur_get_u8(c);
	if (r || e->level > before->level || name->kind != (e->level ? TIER_PAGE : TIER_RANGE))
		return -EBADMSG;
	if (e->level) {
		e->span = get_span(c, &before->span);
		e->span.bytes = cur_get_le64(c);
	} else {
		r = get_range(c, &before->span, e);
	}
	if (!r && (c->err || name->start != e->span.start || name->end != e->span.end ||
		   (e->level && e->ref.len > TIER_MANIFEST_LEN_MAX)))
		r = -EBADMSG;
	return r;
}

int tier_manifest_decode(uint64_t seed, const struct tier_ref *ref, const void *data, size_t len,
			 struct tier_manifest *ret)
{
	struct tier_entry origin = { .level = TIER_LEVEL_MAX };
	struct tier_manifest m = { 0 };
	struct cursor c = cur_of(data, len);
	int r = 0;

	if (len != ref->len || hash_xxh3_seed(data, len, seed) != ref->hash ||
	    cur_get_le32(&c) != MANIFEST_MAGIC)
		return -EBADMSG;
	if (cur_get_le32(&c) != MANIFEST_VERSION)
		return -EPROTONOSUPPORT;
	m.start = (int64_t)cur_get_le64(&c);
	m.dropped_bytes = cur_get_le64(&c);
	origin.span.end = (int64_t)cur_get_le64(&c);
	origin.span.end_pos = cur_get_le64(&c);
	m.cap = cur_get_le32(&c);
	if (c.err || m.start < 0 || m.cap > cur_left(&c) / ENTRY_LEN_MIN ||
	    (!m.cap && (origin.span.end || origin.span.end_pos)))
		return -EBADMSG;
	m.v = calloc((size_t)m.cap + 1, sizeof(*m.v));
	if (!m.v)
		return -ENOMEM;
	for (; !r && m.cnt < m.cap; m.cnt++)
		r = get_entry(&c, m.cnt ? &m.v[m.cnt - 1] : &origin, &m.v[m.cnt]);
	if (!r && (cur_left(&c) || (m.cnt && ref->name.kind == TIER_MANIFEST &&
				    (m.v[m.cnt - 1].level || m.v[0].span.end <= m.start))))
		r = -EBADMSG;
	if (r)
		tier_manifest_fini(&m);
	else
		*ret = m;
	return r;
}

/* ---- Pages ---- */

bool tier_page_matches(const struct tier_entry *e, const struct tier_manifest *page)
{
	struct tier_span s;

	if (!page->cnt || page->v[0].level >= e->level)
		return false;
	s = total_span(page);
	return s.start == e->span.start && s.end == e->span.end &&
	       s.start_pos == e->span.start_pos && s.end_pos == e->span.end_pos &&
	       s.bytes == e->span.bytes;
}

int tier_pages_put(struct tier_pages *pages, uint64_t seed, const void *data, size_t len)
{
	const struct tier_entry *e = &pages->missing;
	struct tier_manifest page;
	int r = tier_manifest_decode(seed, &e->ref, data, len, &page);

	PRE(e->level);
	if (r)
		return r;
	if (!tier_page_matches(e, &page)) {
		tier_manifest_fini(&page);
		return -EBADMSG;
	}
	tier_manifest_fini(&pages->v[e->level - 1]);
	pages->v[e->level - 1] = page;
	pages->names[e->level - 1] = e->ref.name;
	return 0;
}

void tier_pages_fini(struct tier_pages *pages)
{
	for (unsigned i = 0; i < TIER_LEVEL_MAX; i++)
		tier_manifest_fini(&pages->v[i]);
	*pages = (struct tier_pages){ 0 };
}

/* Returns NULL if the page must be loaded first. */
static const struct tier_manifest *get_page(struct tier_pages *pages, const struct tier_entry *e)
{
	if (tier_name_equals(&pages->names[e->level - 1], &e->ref.name))
		return &pages->v[e->level - 1];
	pages->missing = *e;
	return NULL;
}

/* ---- Operations ---- */

int tier_manifest_append(struct tier_manifest *root, const struct tier_entry *range)
{
	const struct tier_entry *last = tier_manifest_last(root);
	struct tier_entry e = *range;

	PRE(!range->level && range->block_cnt);
	if (e.span.end <= root->start ||
	    (last && (last->span.end != e.span.start || last->span.end_pos != e.span.start_pos)))
		return -ERANGE;
	if (ARRAY_RESERVE(root->v, root->cnt, root->cap, 4))
		return -ENOMEM;
	e.blocks = malloc(e.block_cnt * sizeof(*e.blocks));
	if (!e.blocks)
		return -ENOMEM;
	memcpy(e.blocks, range->blocks, e.block_cnt * sizeof(*e.blocks));
	ASSERT(root->v);
	root->v[root->cnt++] = e;
	return 0;
}

/* The number of entries that end at or before the offset. */
static uint32_t count_before(const struct tier_manifest *m, int64_t offset)
{
	uint32_t cnt = 0;

	while (cnt < m->cnt && m->v[cnt].span.end <= offset)
		cnt++;
	return cnt;
}

int tier_manifest_drop(struct tier_manifest *root, struct tier_pages *pages, int64_t start)
{
	uint32_t cnt = count_before(root, start);
	const struct tier_entry *e = cnt < root->cnt ? &root->v[cnt] : NULL;
	uint64_t dropped_bytes = 0;

	if (start <= root->start)
		return 0;
	while (e && e->level && e->span.start < start) {
		const struct tier_manifest *page = get_page(pages, e);

		if (!page)
			return -EAGAIN;
		for (e = page->v; e->span.end <= start; e++)
			dropped_bytes += e->span.bytes;
	}
	remove_entries(root, 0, cnt);
	root->start = start;
	root->dropped_bytes = dropped_bytes;
	return 0;
}

static int walk(const struct tier_manifest *m, struct tier_pages *pages, int64_t *offset,
		tier_entry_fn *fn, void *ctx)
{
	for (uint32_t i = count_before(m, *offset); i < m->cnt; i++) {
		const struct tier_entry *e = &m->v[i];
		int r = 0;

		if (e->level) {
			const struct tier_manifest *page = get_page(pages, e);

			r = page ? walk(page, pages, offset, fn, ctx) : -EAGAIN;
		}
		if (!r)
			r = fn(ctx, e);
		if (r)
			return r;
		*offset = e->span.end;
	}
	return 0;
}

int tier_manifest_walk(const struct tier_manifest *root, struct tier_pages *pages, int64_t *offset,
		       tier_entry_fn *fn, void *ctx)
{
	*offset = MAX(*offset, root->start);
	return walk(root, pages, offset, fn, ctx);
}

/* ---- Sealing ---- */

void tier_update_fini(struct tier_update *u)
{
	for (uint32_t i = 0; i < u->cnt; i++)
		buf_fini(&u->v[i].data);
	free(u->v);
	*u = (struct tier_update){ 0 };
}

static int put_object(struct tier_update *u, const struct tier_manifest *m, uint64_t seed,
		      const struct tier_name *name)
{
	struct tier_object *v = realloc(u->v, ((size_t)u->cnt + 1) * sizeof(*v)), *o;

	if (!v)
		return -ENOMEM;
	u->v = v;
	o = &v[u->cnt++];
	buf_init(&o->data);
	tier_manifest_encode(m, &o->data);
	o->ref = (struct tier_ref){ *name, (uint32_t)o->data.len,
				    hash_xxh3_seed(o->data.data, o->data.len, seed) };
	return buf_err(&o->data);
}

/* Replaces cnt entries of one level with a page. */
static int spill(struct tier_manifest *root, uint32_t idx, uint32_t cnt, uint64_t seed,
		 const struct tier_stamp *stamp, struct tier_update *u)
{
	const struct tier_manifest page = { .v = root->v + idx, .cnt = cnt };
	struct tier_entry e = { .span = total_span(&page), .level = page.v->level + 1 };
	int r = put_object(u, &page, seed,
			   &(struct tier_name){ TIER_PAGE, *stamp, e.span.start, e.span.end });

	if (r)
		return r;
	e.ref = u->v[u->cnt - 1].ref;
	remove_entries(root, idx + 1, cnt - 1);
	free(root->v[idx].blocks);
	root->v[idx] = e;
	return 0;
}

static int spill_level(struct tier_manifest *root, unsigned level, uint64_t seed,
		       const struct tier_stamp *stamp, struct tier_update *u)
{
	uint32_t cnt = level ? TIER_PAGE_PAGES : TIER_PAGE_RANGES;
	int r = 0;

	for (uint32_t i = 0; !r && i + cnt < root->cnt; i++)
		if (root->v[i].level == level && root->v[i + cnt].level == level)
			r = spill(root, i, cnt, seed, stamp, u);
	return r;
}

static struct tier_extent new_extent(const struct tier_manifest *root,
				     const struct tier_extent *old)
{
	struct tier_extent e = *old;
	struct tier_span s;

	if (!tier_extent_has_manifest(old))
		e.max_ts_ms = e.last_epoch = -1;
	e.bytes = tier_manifest_bytes(root);
	if (root->cnt) {
		s = total_span(root);
		e.start = MAX(e.start, s.start);
		e.start_pos = MAX(e.start_pos, s.start_pos);
		e.end = s.end;
		e.end_pos = s.end_pos;
		e.max_ts_ms = MAX(e.max_ts_ms, s.max_ts_ms);
		e.last_epoch = s.last_epoch;
	}
	/* A start in a trailing gap has the position of a record that is not uploaded yet. */
	if (root->cnt && e.start < e.end)
		e.start_pos = MIN(e.start_pos, e.end_pos);
	e.end = MAX(e.end, e.start);
	e.end_pos = MAX(e.end_pos, e.start_pos);
	return e;
}

int tier_manifest_seal(struct tier_manifest *root, const struct tier_owner *o,
		       const struct tier_stamp *stamp, const struct tier_extent *old,
		       struct tier_update *ret)
{
	struct tier_update u = { .extent = new_extent(root, old) };
	const struct tier_name name = { TIER_MANIFEST, *stamp, u.extent.start, u.extent.end };
	int r = 0;

	for (unsigned level = 0; !r && level < TIER_LEVEL_MAX; level++)
		r = spill_level(root, level, tier_seed(o), stamp, &u);
	if (!r)
		r = put_object(&u, root, tier_seed(o), &name);
	if (r) {
		tier_update_fini(&u);
		return r;
	}
	u.extent.manifest = u.v[u.cnt - 1].ref;
	*ret = u;
	return 0;
}
