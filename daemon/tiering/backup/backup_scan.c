/*
 * Downloads the objects that a snapshot names. Root manifests and ranges each have a window of
 * requests in flight, whose responses are processed in order.
 */
#include "daemon/tiering/backup/backup.h"

#include "daemon/bucket/client.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define WINDOW_CNT 16U
#define WINDOW_BYTES (256 * MIB)

struct download {
	struct list link;
	struct bucket_req req;
	bool is_done;
	struct backup_part part;
	struct tier_entry entry; /* without a name, it only marks the end of the partition */
};

struct scan;

struct window {
	struct list downloads;
	unsigned cnt;
	uint64_t bytes;
	int (*process)(struct scan *s, struct download *d);
};

struct scan {
	struct backup *backup;
	const struct backup_visitor *visitor;
	struct window roots, ranges;
	const struct backup_part *walked; /* the partition whose ranges are being requested */
	uint64_t part_cnt, parts_done, bytes, bytes_done;
	time_t printed;
};

static void print_progress(struct scan *s, bool is_final)
{
	if (!is_final && time(NULL) == s->printed)
		return;
	s->printed = time(NULL);
	fflush(stdout);
	fprintf(stderr, "progress: %llu of %llu partitions, %.1f of %.1f MiB downloaded\n",
		(unsigned long long)s->parts_done, (unsigned long long)s->part_cnt,
		(double)s->bytes_done / MIB, (double)s->bytes / MIB);
}

/* Returns 0 if the scan continues. */
static int report(struct scan *s, const struct backup_part *p, const struct bucket_req *req,
		  int err)
{
	if (err == -ENOENT)
		printf("%s: the object is missing\n", req->key);
	else if (err == -EBADMSG)
		printf("%s: the object is corrupt\n", req->key);
	else if (err == -EPROTONOSUPPORT)
		return backup_fail(err, "%s was written by a newer version of topicfs", req->key);
	else
		return backup_fail(err, "cannot read %s: %s", req->key,
				   req->err ? req->why : strerror(-err));
	if (!s->visitor->on_fault)
		return -EBADMSG;
	s->visitor->on_fault(s->visitor->ctx, p);
	return 0;
}

/* ---- Windows ---- */

static void on_response(struct bucket_req *req)
{
	CONTAINER_OF(req, struct download, req)->is_done = true;
}

static void prepare(struct bucket_req *req, const struct tier_owner *o, const struct tier_ref *ref)
{
	*req = (struct bucket_req){ .op = BUCKET_GET, .len = ref->len, .done = on_response };
	tier_key_format(o, &ref->name, req->key);
}

static void drop(struct scan *s, struct window *w, struct download *d)
{
	if (!d->is_done)
		bucket_cancel(s->backup->bucket, &d->req);
	w->cnt--;
	w->bytes -= d->entry.ref.len;
	list_remove(&d->link);
	buf_fini(&d->req.data);
	free(d->entry.blocks);
	free(d);
}

static int finish_oldest(struct scan *s, struct window *w)
{
	struct download *d = LIST_ENTRY(w->downloads.next, struct download, link);
	int r = 0;

	while (!r && !d->is_done)
		r = bucket_wait(s->backup->bucket);
	if (!r)
		r = w->process(s, d);
	drop(s, w, d);
	print_progress(s, false);
	return r;
}

static int add(struct scan *s, struct window *w, const struct backup_part *p,
	       const struct tier_entry *e)
{
	struct download *d;
	int r = 0;

	while (!r && w->cnt && (w->cnt == WINDOW_CNT || w->bytes + e->ref.len > WINDOW_BYTES))
		r = finish_oldest(s, w);
	if (r)
		return r;
	d = malloc(sizeof(*d));
	if (!d)
		return backup_fail(-ENOMEM, "out of memory");
	*d = (struct download){ .part = *p, .entry = *e, .is_done = true };
	d->entry.blocks = calloc(e->block_cnt + 1, sizeof(*e->blocks));
	list_put(&w->downloads, &d->link);
	w->cnt++;
	w->bytes += e->ref.len;
	if (!d->entry.blocks)
		return backup_fail(-ENOMEM, "out of memory");
	for (uint32_t i = 0; i < e->block_cnt; i++)
		d->entry.blocks[i] = e->blocks[i];
	if (e->ref.name.kind == TIER_NONE || tier_is_placeholder(e))
		return 0;
	prepare(&d->req, &p->owner, &e->ref);
	d->is_done = false;
	bucket_submit(s->backup->bucket, &d->req);
	return 0;
}

/* Processes the rest of a window, or after an error cancels it. */
static int drain(struct scan *s, struct window *w, int err)
{
	while (!err && w->cnt)
		err = finish_oldest(s, w);
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed download leaves the list.
	LIST_FOREACH_SAFE(pos, tmp, &w->downloads)
		drop(s, w, LIST_ENTRY(pos, struct download, link));
	return err;
}

/* ---- Objects ---- */

static int process_range(struct scan *s, struct download *d)
{
	const struct backup_visitor *v = s->visitor;
	const struct tier_ref *ref = &d->entry.ref;
	struct buf *object = &d->req.data;
	int r = d->req.err;

	if (ref->name.kind == TIER_NONE) {
		s->parts_done++;
		return v->on_end ? v->on_end(v->ctx, &d->part) : 0;
	}
	s->bytes_done += ref->len;
	if (!r && !tier_is_placeholder(&d->entry) &&
	    (d->req.object_len != ref->len ||
	     hash_xxh3_seed(object->data, object->len, tier_seed(&d->part.owner)) != ref->hash))
		r = -EBADMSG;
	if (r)
		return report(s, &d->part, &d->req, r);
	r = v->on_range(v->ctx, &d->part, &d->entry, object);
	return r == -EBADMSG ? report(s, &d->part, &d->req, r) : r;
}

/* The walk treats -EAGAIN as a missing page, so other errors are made positive. */
static int on_entry(void *scan, const struct tier_entry *e)
{
	struct scan *s = scan;

	if (!e->level && s->visitor->first)
		s->bytes += e->ref.len;
	return e->level ? 0 : -add(s, &s->ranges, s->walked, e);
}

static int64_t first_offset(const struct scan *s, const struct backup_part *p)
{
	return s->visitor->first ? s->visitor->first(s->visitor->ctx, p) : 0;
}

static int request_ranges(struct scan *s, const struct backup_part *p,
			  const struct tier_manifest *root)
{
	struct tier_pages pages = { 0 };
	struct bucket_req req;
	int64_t offset = first_offset(s, p);
	int r;

	s->walked = p;
	while ((r = tier_manifest_walk(root, &pages, &offset, on_entry, s)) == -EAGAIN) {
		prepare(&req, &p->owner, &pages.missing.ref);
		r = bucket_call(s->backup->bucket, &req);
		if (!r)
			r = tier_pages_put(&pages, tier_seed(&p->owner), req.data.data,
					   req.data.len);
		buf_fini(&req.data);
		if (!r)
			continue;
		r = report(s, p, &req, r);
		if (r)
			break;
		offset = pages.missing.span.end;
	}
	tier_pages_fini(&pages);
	if (!r)
		r = add(s, &s->ranges, p, &(const struct tier_entry){ 0 });
	return -abs(r);
}

static int process_root(struct scan *s, struct download *d)
{
	const struct backup_visitor *v = s->visitor;
	struct tier_manifest root = { 0 };
	int r = d->req.err;

	if (!r)
		r = tier_manifest_decode(tier_seed(&d->part.owner), &d->entry.ref, d->req.data.data,
					 d->req.data.len, &root);
	if (r || !v->on_range) {
		s->parts_done++;
		r = r ? report(s, &d->part, &d->req, r) : 0;
	} else {
		r = request_ranges(s, &d->part, &root);
	}
	tier_manifest_fini(&root);
	return r;
}

static int each_partition(struct scan *s, int (*fn)(struct scan *s, const struct backup_part *p))
{
	const struct metadata_topic *t;
	int r = 0;

	for (uint32_t i = 0; !r && (t = metadata_topic_at(s->backup->md, i)); i++) {
		for (uint32_t k = 0; !r && t->remote && k < t->partition_cnt; k++) {
			struct backup_part p = { .topic = t,
						 .owner = { .topic = metadata_topic_home(t),
							    .partition = k },
						 .extent = t->remote[k].extent };

			memcpy(p.owner.topic_id, t->id, 16);
			if (tier_extent_has_manifest(&p.extent) &&
			    first_offset(s, &p) < p.extent.end)
				r = fn(s, &p);
		}
	}
	return r;
}

static int count(struct scan *s, const struct backup_part *p)
{
	s->part_cnt++;
	if (s->visitor->on_range && !s->visitor->first)
		s->bytes += p->extent.bytes;
	return 0;
}

static int request_root(struct scan *s, const struct backup_part *p)
{
	return add(s, &s->roots, p, &(const struct tier_entry){ .ref = p->extent.manifest });
}

int backup_scan(struct backup *b, const struct backup_visitor *v)
{
	struct scan s = { .backup = b,
			  .visitor = v,
			  .roots.process = process_root,
			  .ranges.process = process_range,
			  .printed = time(NULL) };
	int r = each_partition(&s, count);

	list_init(&s.roots.downloads);
	list_init(&s.ranges.downloads);
	if (!r)
		r = each_partition(&s, request_root);
	r = drain(&s, &s.ranges, drain(&s, &s.roots, r));
	if (!r && (s.part_cnt || !v->first))
		print_progress(&s, true);
	return r;
}

int backup_decode_block(const struct backup_part *p, const struct tier_block *block,
			const struct buf *object, struct tier_decoded *ret)
{
	const struct tier_frame *f = &block->frame;
	int r;

	if ((uint64_t)f->pos + f->len > object->len)
		return -EBADMSG;
	r = tier_block_decode(tier_seed(&p->owner), block, object->data + f->pos, f->len, ret);
	return r == -ENOMEM ? backup_fail(r, "out of memory") : r;
}
