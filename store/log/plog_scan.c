#include "store/log/plog_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FAULT_LEN 256

void meta_scan_init(struct meta_scan *s, struct segment *seg, struct buf *buf, uint64_t pos,
		    uint64_t end)
{
	*s = (struct meta_scan){ .seg = seg, .buf = buf, .pos = pos, .end = end };
	buf_reset(buf);
}

void meta_scan_go_on(struct meta_scan *s, struct segment *seg, int64_t offset, uint64_t pos)
{
	struct last_found *last = &seg->plog->cache->last;
	const bool continues = last->next_offset == offset && last->meta_pos >= pos;

	/* A rewritten segment has many small batches, so a step back reuses the buffer too. */
	if (last->seed == seg->seed && (continues || seg->generation))
		*s = (struct meta_scan){ .seg = seg,
					 .buf = &last->meta,
					 .buf_pos = last->buf_pos,
					 .pos = continues ? last->meta_pos : pos,
					 .end = seg->meta_len };
	else
		meta_scan_init(s, seg, &last->meta, pos, seg->meta_len);
	last->seed = 0;
}

void meta_scan_found(const struct meta_scan *s, const struct batch_head *h)
{
	struct last_found *last = &s->seg->plog->cache->last;

	last->seed = s->seg->seed;
	last->next_offset = h->base_offset + h->cnt;
	last->next_pos = h->plain_pos + h->plain_len;
	last->meta_pos = s->pos;
	last->buf_pos = s->buf_pos;
}

void meta_scan_found_next(struct meta_scan *s, const struct batch_head *h)
{
	s->pos = h->meta_pos;
	meta_scan_found(s, &(struct batch_head){ .base_offset = h->base_offset,
						 .plain_pos = h->plain_pos });
}

/* Has [pos, pos + len) in the buffer. -EBADMSG where the file ends before. */
static int scan_fill(struct meta_scan *s, uint64_t pos, size_t len)
{
	size_t want = MAX(len, MIN(META_CHUNK_LEN, s->end - pos));
	ssize_t n;
	int fd;

	if (pos >= s->buf_pos && pos + len <= s->buf_pos + s->buf->len)
		return 0;
	fd = segment_fd(s->seg, SEGMENT_META);
	if (fd < 0)
		return fd;
	buf_reset(s->buf);
	if (buf_reserve(s->buf, want))
		return -ENOMEM;
	n = disk_read(s->seg->plog->disk, fd, s->buf->data, want, pos);
	if (n == -EIO)
		return plog_set_fault(s->seg->plog, s->seg, SEGMENT_META, pos,
				      "read error from the device");
	if (n < 0)
		return (int)n;
	s->buf_pos = pos;
	s->buf->len = (size_t)n;
	return (size_t)n >= len ? 0 : -EBADMSG;
}

/* The description at pos, whole and checked. */
static int scan_at(struct meta_scan *s, uint64_t pos, struct batch_head *ret)
{
	struct batch_head h;
	int r;

	if (s->end - pos < FORMAT_BATCH_LEN)
		return -EBADMSG;
	r = scan_fill(s, pos, FORMAT_BATCH_LEN);
	if (r)
		return r;
	r = format_get_batch(s->buf->data + (pos - s->buf_pos), FORMAT_BATCH_LEN, pos, &h);
	if (r)
		return r;
	if (h.total_len > s->end - pos)
		return -EBADMSG;
	r = scan_fill(s, pos, h.total_len);
	if (r)
		return r;
	s->desc = s->buf->data + (pos - s->buf_pos);
	r = format_check_batch(s->desc, &h, s->seg->seed);
	if (!r)
		*ret = h;
	return r;
}

/* The next whole description behind a damaged one. 0 where there is none. */
static int scan_pass(struct meta_scan *s, struct batch_head *ret)
{
	uint64_t pos = s->pos + 1;

	while (s->end - pos >= FORMAT_BATCH_LEN) {
		int r = scan_fill(s, pos, FORMAT_BATCH_LEN);

		if (r)
			return r == -EBADMSG ? 0 : r;
		if (le32_load(s->buf->data + (pos - s->buf_pos)) == FORMAT_BATCH_MAGIC) {
			r = scan_at(s, pos, ret);
			if (!r) {
				s->pos = pos;
				return 1;
			}
			if (r != -EBADMSG)
				return r;
		}
		pos++;
	}
	return 0;
}

int meta_scan_next(struct meta_scan *s, struct batch_head *ret)
{
	uint64_t bad_pos = s->pos;
	int r;

	s->gap = false;
	if (s->pos >= s->end)
		return 0;
	r = scan_at(s, s->pos, ret);
	if (r == -EBADMSG && !s->strict) {
		plog_set_fault(s->seg->plog, s->seg, SEGMENT_META, s->pos,
			       "the batch metadata does not match its checksum");
		r = scan_pass(s, ret);
		if (r < 0)
			return r;
		s->gap = true;
		s->bad_pos = bad_pos;
		if (!r) {
			s->pos = s->end;
			return 0;
		}
		r = 0;
	}
	if (r)
		return r;
	s->pos += ret->total_len;
	return 1;
}

bool plog_is_hollow(struct segment *seg)
{
	struct batch_cache *c = plog_cache(seg->plog);
	struct batch_head h;
	struct meta_scan s;
	int r;

	if (!c)
		return false;
	meta_scan_init(&s, seg, &c->meta, FORMAT_HEAD_LEN, MAX(seg->meta_len, FORMAT_HEAD_LEN));
	s.strict = true;
	r = meta_scan_next(&s, &h);
	return r == 1 ? h.data_len > 0 : !r || r == -EBADMSG;
}

int data_hash(struct segment *seg, struct batch_cache *c, uint64_t pos, uint64_t len,
	      uint64_t *ret_hash)
{
	int fd = segment_fd(seg, SEGMENT_DATA), r;

	PRE(c->chunk && c->run);
	if (fd < 0)
		return fd;
	hash_run_reset(c->run);
	while (len) {
		size_t n = MIN(len, CHUNK_LEN);

		r = segment_read_full(seg, c->chunk, n, pos);
		if (r)
			return r;
		hash_run_put(c->run, c->chunk, n);
		pos += n;
		len -= n;
	}
	*ret_hash = hash_run_get(c->run);
	return 0;
}

void plog_note_missing(struct plog *p, int64_t base)
{
	for (size_t at = 0; at < p->missing.len; at += 8)
		if ((int64_t)le64_load(p->missing.data + at) == base)
			return;
	/* Without memory, the next read reports it again. */
	buf_put_le64(&p->missing, (uint64_t)base);
	p->missing.err = 0;
	p->is_damaged = true;
}

int plog_add_placeholder(struct plog *p, int64_t base)
{
	uint32_t idx =
		p->seg_cnt && base > p->segs[0]->base_offset ? plog_seg_of_offset(p, base) + 1 : 0;
	struct segment *prev = idx ? p->segs[idx - 1] : NULL, **segs, *seg;
	uint64_t base_pos = p->start_pos;
	int r = prev ? segment_load(prev) : 0;

	PRE(base < p->next_offset && (!prev || prev->base_offset < base));
	if (!r && prev)
		r = segment_find_end(prev, &base_pos);
	if (r)
		return r;
	segs = realloc(p->segs, (p->seg_cnt + 1) * sizeof(struct segment *));
	if (!segs)
		return -ENOMEM;
	p->segs = segs;
	p->seg_cap = p->seg_cnt + 1;
	seg = segment_new(p, base);
	if (!seg)
		return -ENOMEM;
	seg->loaded = seg->sized = seg->bad_head = seg->is_suspect = true;
	seg->base_pos = base_pos;
	/* The index also covers the batches after corrupt metadata. */
	if (prev && !prev->bad_head && !segment_index(prev, prev->meta_len))
		seg->base_pos = MAX(seg->base_pos, prev->base_pos + prev->index.next.plain_pos);
	memmove(segs + idx + 1, segs + idx, (p->seg_cnt++ - idx) * sizeof(struct segment *));
	segs[idx] = seg;
	p->is_damaged = true;
	return 0;
}

static void note_suspect(struct plog *p, const struct segment *seg)
{
	struct segment *own = p->seg_cnt ? p->segs[plog_seg_of_offset(p, seg->base_offset)] : NULL;

	if (!seg->refs) {
		plog_note_missing(p, seg->base_offset);
	} else if (own == seg && !own->damage && !own->is_suspect) {
		segment_distrust(own);
		own->is_suspect = true;
		p->is_damaged = true;
	}
}

void plog_forget_suspects(struct plog *p)
{
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		p->segs[i]->is_suspect = false;
	buf_fini(&p->missing);
	p->is_damaged = false;
}

int plog_set_fault(struct plog *p, const struct segment *seg, enum segment_file file, uint64_t pos,
		   const char *what)
{
	struct batch_cache *c = plog_cache(p);
	char path[SEGMENT_PATH_MAX];

	segment_path(seg, file, path);
	if (!p->fault_mem)
		p->fault_mem = malloc(FAULT_LEN);
	if (p->fault_mem)
		snprintf(p->fault_mem, FAULT_LEN, "%.150s at %" PRIu64 ": %s", path, pos, what);
	p->fault = p->fault_mem ? p->fault_mem : what;
	note_suspect(p, seg);
	if (c)
		damage_put(&c->damage, hash_xxh3_seed(path, strlen(path), pos), p->dir, p->fault);
	return -EIO;
}

static void cached_batch_fini(struct cache_entry *e)
{
	struct cached_batch *b = CONTAINER_OF(e, struct cached_batch, entry);

	buf_fini(&b->desc);
	buf_fini(&b->values);
	free(b->recs);
	free(b->value_pos);
}

static void batch_cache_init(struct batch_cache *c, struct damage damage)
{
	*c = (struct batch_cache){ .damage = damage };
	read_cache_init(&c->batches, sizeof(struct cached_batch), cached_batch_fini);
	pack_cache_init(&c->frames);
}

struct batch_cache *batch_cache_new(void)
{
	struct batch_cache *c = malloc(sizeof(*c));

	if (c)
		batch_cache_init(c, (struct damage){ 0 });
	return c;
}

void batch_cache_allow(struct batch_cache *c, uint64_t bytes)
{
	c->batches.max_bytes = c->frames.max_bytes = MAX(bytes / 2, READ_CACHE_BYTES_MIN);
}

void batch_cache_trim(struct batch_cache *c)
{
	buf_fini(&c->meta);
	buf_fini(&c->last.meta);
	buf_fini(&c->out_desc);
	buf_fini(&c->out_values);
	buf_fini(&c->stored.bytes);
	codecs_free(c->codecs);
	free(c->chunk);
	hash_run_free(c->run);
	read_cache_clear(&c->batches);
	read_cache_clear(&c->frames);
	batch_cache_init(c, c->damage);
}

struct damage *batch_cache_damage(struct batch_cache *c)
{
	return &c->damage;
}

void batch_cache_free(struct batch_cache *c)
{
	if (!c)
		return;
	batch_cache_trim(c);
	damage_fini(&c->damage);
	free(c);
}

int batch_cache_scratch(struct batch_cache *c)
{
	if (!c->chunk)
		c->chunk = malloc(CHUNK_LEN);
	if (!c->run)
		c->run = hash_run_new();
	return c->chunk && c->run ? 0 : -ENOMEM;
}

struct batch_cache *plog_cache(struct plog *p)
{
	if (!p->cache) {
		p->cache = batch_cache_new();
		p->cache_owned = p->cache != NULL;
	}
	return p->cache;
}
