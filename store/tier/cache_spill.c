/*
 * The spill file of the cache: a temporary file without a name, with one slot for each
 * decoded block that was evicted before its readers had finished with it.
 *
 *   slot:  | the block's array of struct tier_batch | its export |
 *
 * Only this process reads the file, so it has no format. It is written and read through the page
 * cache, like a segment. After any failure the block is simply downloaded again.
 */
#include "store/tier/cache_impl.h"

#include <errno.h>
#include <stdlib.h>

#define SPILL_PATH "remote.spill"
/* The file takes at most this part of the free disk space. */
#define FREE_SPACE_DIVISOR 8U
/* A retried request may return to a block that it has passed, so the latest ones are kept. */
#define PASSED_KEPT 16U
/* If the file is full, a block that was unused for this long is replaced. */
#define IDLE_MS 60000
/* A slow consumer of many partitions needs minutes to return to a block. */
#define FORGET_MS 300000

struct tier_slot {
	struct tier_node node;
	uint64_t pos;
	uint32_t batch_cnt, export_len, metadata_end;
	bool is_passed;
};

static struct tier_slot *slot_of(struct list *link)
{
	return LIST_ENTRY(link, struct tier_slot, node.link);
}

struct tier_slot *tier_spill_find(const struct tier_cache *c, const uint64_t key[2])
{
	struct tier_node *n = tier_node_find(c, (uint64_t[]){ key[0], ~key[1] });

	return n ? CONTAINER_OF(n, struct tier_slot, node) : NULL;
}

static void slot_move(struct tier_cache *c, struct tier_slot *s, struct list *to)
{
	c->spill.passed_cnt -= s->is_passed;
	s->is_passed = to == &c->spill.passed;
	c->spill.passed_cnt += s->is_passed;
	s->node.used_ms = c->now_ms;
	list_move(to, &s->node.link);
}

static void slot_clear(struct tier_cache *c, struct tier_slot *s)
{
	tier_node_unhash(c, &s->node);
	slot_move(c, s, &c->spill.empty);
}

void tier_spill_init(struct tier_spill *f)
{
	f->fd = -1;
	list_init(&f->used);
	list_init(&f->passed);
	list_init(&f->empty);
	list_init(&f->waiters);
}

void tier_spill_close(struct tier_cache *c)
{
	struct tier_spill *f = &c->spill;

	list_put_all(&f->empty, &f->used);
	list_put_all(&f->empty, &f->passed);
	LIST_FOREACH_SAFE(pos, tmp, &f->empty) {
		tier_node_unhash(c, &slot_of(pos)->node);
		list_remove(pos);
		free(slot_of(pos));
	}
	list_put_all(&c->woken, &f->waiters);
	f->slot_cnt = f->passed_cnt = 0;
	/* The contents are not needed, so a failure loses nothing. */
	if (f->fd >= 0)
		(void)!disk_close(c->o.disk, f->fd);
	f->fd = -1;
	f->must_close = false;
}

void tier_cache_erase(struct tier_cache *c, const struct tier_owner *o)
{
	uint64_t seed = tier_seed(o);

	for (unsigned i = 0; i < ITEM_STATE_CNT; i++)
		LIST_FOREACH(pos, &c->items[i])
			tier_item_of(pos)->is_erased |= tier_item_of(pos)->seed == seed;
	if (c->spill.is_warming)
		c->spill.must_close = true;
	else
		tier_spill_close(c);
}

void tier_spill_tick(struct tier_cache *c)
{
	struct tier_spill *f = &c->spill;

	while (!list_is_empty(&f->used) &&
	       c->now_ms - slot_of(f->used.next)->node.used_ms >= FORGET_MS)
		slot_clear(c, slot_of(f->used.next));
	if (f->fd >= 0 && list_is_empty(&f->used) && !f->is_warming &&
	    c->now_ms - f->used_ms >= IDLE_MS)
		tier_spill_close(c);
}

/* ---- Writing ---- */

static int open_file(struct tier_cache *c)
{
	if (c->spill.fd >= 0)
		return 0;
	c->spill.used_ms = c->now_ms;
	return disk_open_temporary(c->o.disk, SPILL_PATH, &c->spill.fd);
}

static struct tier_slot *grow(struct tier_cache *c)
{
	struct tier_spill *f = &c->spill;
	uint64_t pos = (uint64_t)f->slot_cnt * c->o.slot_bytes;
	struct disk_space space;
	struct tier_slot *s;

	if (f->slot_cnt >= c->o.slot_cnt || open_file(c) ||
	    disk_space_of(c->o.disk, f->fd, &space) ||
	    pos + c->o.slot_bytes > space.free_bytes / FREE_SPACE_DIVISOR)
		return NULL;
	s = calloc(1, sizeof(*s));
	if (!s)
		return NULL;
	s->pos = pos;
	list_init(&s->node.link);
	f->slot_cnt++;
	return s;
}

static struct tier_slot *choose_slot(struct tier_cache *c)
{
	struct tier_spill *f = &c->spill;
	struct tier_slot *s;

	if (!list_is_empty(&f->empty))
		return slot_of(f->empty.next);
	s = f->passed_cnt > PASSED_KEPT ? NULL : grow(c);
	if (s)
		return s;
	if (f->passed_cnt)
		return slot_of(f->passed.next);
	/* Readers take turns, so the least recently used block is the one that is needed next. */
	if (list_is_empty(&f->used) || c->now_ms - slot_of(f->used.next)->node.used_ms < IDLE_MS)
		return NULL;
	return slot_of(f->used.next);
}

bool tier_spill_put(struct tier_cache *c, const struct tier_item *it)
{
	const struct tier_decoded *d = &it->decoded;
	const struct iovec iov[] = { { d->batches, d->batch_cnt * sizeof(*d->batches) },
				     { d->export.data, d->export.len } };
	struct tier_slot *s;

	if (tier_spill_find(c, it->node.key))
		return true;
	if (it->is_shrunk || it->is_erased || !d->batch_cnt ||
	    iov[0].iov_len + iov[1].iov_len > c->o.slot_bytes)
		return false;
	s = choose_slot(c);
	if (!s)
		return false;
	slot_clear(c, s);
	if (disk_writev(c->o.disk, c->spill.fd, iov, ARRAY_CNT(iov), s->pos))
		return false;
	s->batch_cnt = d->batch_cnt;
	s->export_len = (uint32_t)d->export.len;
	s->metadata_end = d->batches->values_at;
	list_remove(&s->node.link);
	tier_node_put(c, &s->node, (uint64_t[]){ it->node.key[0], ~it->node.key[1] });
	slot_move(c, s, &c->spill.used);
	c->spill.used_ms = c->now_ms;
	return true;
}

void tier_spill_pass(struct tier_cache *c, struct tier_slot *s)
{
	slot_move(c, s, &c->spill.passed);
}

/* ---- Reading ---- */

static int read_index(struct tier_cache *c, const struct tier_slot *s, uint32_t idx, uint32_t cnt,
		      struct tier_batch *ret)
{
	return disk_read_full(c->o.disk, c->spill.fd, ret, cnt * sizeof(*ret),
			      s->pos + idx * sizeof(*ret));
}

/* Finds the first batch that ends after the point, or else the last one. */
static int find_first(struct tier_cache *c, const struct tier_slot *s, struct tier_point point,
		      uint32_t *ret_idx)
{
	uint32_t lo = 0, hi = point.kind == TIER_WHOLE ? 0 : s->batch_cnt - 1;

	while (lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;
		struct tier_batch b;
		int r = read_index(c, s, mid, 1, &b);

		if (r)
			return r;
		if (tier_ends_after(&b, point))
			hi = mid;
		else
			lo = mid + 1;
	}
	*ret_idx = lo;
	return 0;
}

/* Reads the metadata and the values of d's batches, and makes their locations relative to d. */
static int read_batches(struct tier_cache *c, const struct tier_slot *s, uint32_t metadata_end,
			struct tier_decoded *d)
{
	const struct tier_batch first = d->batches[0], *last = &d->batches[d->batch_cnt - 1];
	uint64_t pos = s->pos + s->batch_cnt * sizeof(first), metadata_at = 0;
	uint32_t metadata_len = metadata_end - first.metadata_at;
	uint32_t values_len = last->values_at + last->len - first.values_at;
	uint64_t len = (uint64_t)metadata_len + values_len, values_at = metadata_len;
	int r;

	if (!len || len > s->export_len)
		return -EBADMSG;
	d->export = (struct buf){ .data = malloc(len), .len = len, .cap = len };
	if (!d->export.data)
		return -ENOMEM;
	r = disk_read_full(c->o.disk, c->spill.fd, d->export.data, metadata_len,
			   pos + first.metadata_at);
	if (!r)
		r = disk_read_full(c->o.disk, c->spill.fd, d->export.data + metadata_len,
				   values_len, pos + first.values_at);
	for (uint32_t i = 0; !r && i < d->batch_cnt; i++) {
		struct tier_batch *b = &d->batches[i];
		struct batch_head h;

		if (metadata_at + FORMAT_BATCH_LEN > metadata_len ||
		    format_get_batch(d->export.data + metadata_at, FORMAT_BATCH_LEN, 0, &h) ||
		    h.base_offset != b->start || h.data_len != b->len)
			return -EBADMSG;
		b->metadata_at = (uint32_t)metadata_at;
		b->values_at = (uint32_t)values_at;
		metadata_at += h.total_len;
		values_at += h.data_len;
	}
	return r || (metadata_at == metadata_len && values_at == len) ? r : -EBADMSG;
}

static int read_slice(struct tier_cache *c, const struct tier_slot *s, struct tier_point point,
		      struct tier_decoded *d)
{
	uint64_t len = point.kind == TIER_WHOLE ? s->export_len : MIN(point.len, s->export_len);
	uint32_t idx;
	bool has_more;
	int r = find_first(c, s, point, &idx);

	if (r)
		return r;
	d->batch_cnt = (uint32_t)MIN(len * s->batch_cnt / s->export_len + 1, s->batch_cnt - idx);
	has_more = idx + d->batch_cnt < s->batch_cnt;
	d->batches = calloc((size_t)d->batch_cnt + 1, sizeof(*d->batches));
	if (!d->batches)
		return -ENOMEM;
	r = read_index(c, s, idx, d->batch_cnt + has_more, d->batches);
	if (r)
		return r;
	return read_batches(c, s, has_more ? d->batches[d->batch_cnt].metadata_at : s->metadata_end,
			    d);
}

/* Loads the slot into the page cache. Readers of other slots wait too, and then try again. */
static int warm(struct tier_cache *c, const struct tier_slot *s)
{
	struct tier_spill *f = &c->spill;

	if (!f->is_warming) {
		f->warm = (struct disk_req){ .op = DISK_OP_READ,
					     .fd = f->fd,
					     .pos = s->pos,
					     .len = s->batch_cnt * sizeof(struct tier_batch) +
						    s->export_len,
					     .owner = c->o.disk_owner };
		f->is_warming = !disk_submit(c->o.disk, &f->warm);
	}
	return f->is_warming ? -EAGAIN : -EBUSY;
}

int tier_spill_get(struct tier_cache *c, struct tier_slot *s, struct tier_point point,
		   struct tier_decoded *ret)
{
	struct tier_decoded d = { 0 };
	int r = read_slice(c, s, point, &d);

	if (r == -EAGAIN)
		r = warm(c, s);
	if (r && r != -EAGAIN)
		slot_clear(c, s);
	else
		slot_move(c, s, &c->spill.used);
	c->spill.used_ms = c->now_ms;
	if (r)
		tier_decoded_fini(&d);
	else
		*ret = d;
	return r;
}

bool tier_spill_on_disk(struct tier_cache *c, const struct disk_req *req)
{
	struct tier_spill *f = &c->spill;

	if (req != &f->warm)
		return false;
	f->is_warming = false;
	list_put_all(&c->woken, &f->waiters);
	if (req->res < 0 || f->must_close)
		tier_spill_close(c);
	c->is_due = c->has_ended = true;
	return true;
}
