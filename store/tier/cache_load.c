/* Downloads and decodes the items of the cache; see cache.h. */
#include "store/tier/cache_impl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Without a quorum no confirmation arrives. The object is then reported as missing anyway. */
#define CONFIRM_MS 5000

static bool is_loading(enum item_state state)
{
	return state >= ITEM_FETCHING && state <= ITEM_DECODING;
}

void tier_item_move(struct tier_cache *c, struct tier_item *it, enum item_state state)
{
	c->loading_bytes -= is_loading(it->state) ? it->cost : 0;
	c->loading_bytes += is_loading(state) ? it->cost : 0;
	if (it->state != state)
		it->since_ms = c->now_ms;
	it->state = state;
	it->node.used_ms = c->now_ms;
	list_move(&c->items[state], &it->node.link);
}

void tier_item_set_cost(struct tier_cache *c, struct tier_item *it, size_t cost)
{
	c->bytes = c->bytes - it->cost + cost;
	if (it->kind == ITEM_MANIFEST)
		c->manifest_bytes = c->manifest_bytes - it->cost + cost;
	if (is_loading(it->state))
		c->loading_bytes = c->loading_bytes - it->cost + cost;
	it->cost = cost;
}

void tier_item_stop(struct tier_cache *c, struct tier_item *it)
{
	struct tier_load *l = it->load;

	if (!l)
		return;
	if (l->is_submitted) {
		ASSERT(c->o.bucket);
		bucket_cancel(c->o.bucket, &l->get);
		c->get_cnt--;
	}
	if (l->chunk)
		l->chunk->refs--;
	buf_fini(&l->get.data);
	tier_decoded_fini(&l->out);
	free(l);
	it->load = NULL;
}

static void finish(struct tier_cache *c, struct tier_item *it, enum item_state state, size_t cost)
{
	tier_item_stop(c, it);
	tier_item_move(c, it, state);
	tier_item_set_cost(c, it, sizeof(*it) + strlen(it->key) + cost);
	list_put_all(&c->woken, &it->waiters);
	c->is_due = c->has_ended = c->has_news = true;
}

/* Takes `fault`, which may be NULL if there was no memory. */
static void fail_with(struct tier_cache *c, struct tier_item *it, int err, char *fault)
{
	it->err = err;
	it->fault = fault;
	finish(c, it, ITEM_FAILED, 0);
}

/* The key comes last, because the messages of requests have a limited length. */
static void fail(struct tier_cache *c, struct tier_item *it, int err, const char *what)
{
	char text[BUCKET_KEY_MAX + 512];

	if (err == -EHOSTUNREACH)
		snprintf(text, sizeof(text), "cannot read from the bucket: %s", what);
	else if (it->place.ref.len == TIER_PLACEHOLDER_LEN)
		snprintf(text, sizeof(text), "%s: the offsets %lld to %lld are lost", what,
			 (long long)it->place.ref.name.start,
			 (long long)it->place.ref.name.end - 1);
	else
		snprintf(text, sizeof(text), "%s: %s", what, it->key);
	fail_with(c, it, err, strdup(text));
}

void tier_cache_report(struct tier_cache *c, const struct tier_owner *o)
{
	struct tier_item *it = c->failed;

	if (!it || it->is_reported || !c->o.on_fault || c->has_given_up)
		return;
	it->is_reported = true;
	c->o.on_fault(c->o.ctx, &(struct tier_fault){ o, &it->place.ref.name, it->err,
						      it->fault ? it->fault : "out of memory" });
}

static void fail_decoding(struct tier_cache *c, struct tier_item *it, int err)
{
	if (err == -ENOMEM)
		fail_with(c, it, err, NULL);
	else
		fail(c, it, -EIO,
		     err == -EBADMSG ? "corrupt object" : "object written by a newer version");
}

static void take_manifest(struct tier_cache *c, struct tier_item *it, const struct buf *data)
{
	const struct tier_entry entry = { .span = it->place.block.span, .level = it->place.level };
	struct tier_manifest *m = &it->manifest;
	int r = tier_manifest_decode(it->seed, &it->place.ref, data->data, data->len, m);
	size_t cost = m->cap * sizeof(*m->v);

	if (!r && entry.level && !tier_page_matches(&entry, m)) {
		tier_manifest_fini(m);
		r = -EBADMSG;
	}
	for (uint32_t i = 0; i < m->cnt; i++)
		cost += m->v[i].block_cnt * sizeof(struct tier_block);
	if (r)
		fail_decoding(c, it, r);
	else
		finish(c, it, ITEM_READY, cost);
}

/* The queued loads would each wait for the same outage in turn. */
static void fail_queue(struct tier_cache *c, const char *why)
{
	while (!list_is_empty(&c->items[ITEM_QUEUED]))
		fail(c, tier_item_of(c->items[ITEM_QUEUED].next), -EHOSTUNREACH, why);
}

static void on_get_failed(struct tier_cache *c, struct tier_item *it)
{
	struct tier_load *l = it->load;
	int err = l->get.err;

	if (err == -ENOENT && c->o.bucket->is_foreign) {
		fail(c, it, -EHOSTUNREACH, "it is not this cluster's; check remote.storage.url");
		return;
	}
	if (err == -ENOENT && c->o.confirm)
		l->confirmation = c->o.confirm(c->o.ctx);
	if (l->confirmation) {
		tier_item_move(c, it, ITEM_CONFIRMING);
	} else if (err == -ENOENT) {
		fail(c, it, err, "missing object");
	} else if (err == -ENOMEM || err == -EIO) {
		/* The store has refused one request, which says nothing about the object. */
		fail(c, it, err == -EIO ? -EHOSTUNREACH : err, l->get.why);
	} else {
		/* Readers would take -ENXIO for a hole, and -EACCES for their own permissions. */
		fail_queue(c, l->get.why);
		fail(c, it, -EHOSTUNREACH, l->get.why);
	}
}

static void on_get(struct bucket_req *req)
{
	struct tier_load *l = CONTAINER_OF(req, struct tier_load, get);
	struct tier_cache *c = l->cache;
	struct tier_item *it = l->item;

	l->is_submitted = false;
	c->get_cnt--;
	c->is_due = true;
	if (req->err) {
		on_get_failed(c, it);
		return;
	}
	switch (it->kind) {
	case ITEM_MANIFEST:
		take_manifest(c, it, &req->data);
		break;
	case ITEM_BLOCK:
		l->in = req->data.data;
		l->in_len = req->data.len;
		tier_item_move(c, it, ITEM_FETCHED);
		break;
	case ITEM_CHUNK:
		it->chunk = req->data;
		buf_init(&req->data);
		finish(c, it, ITEM_READY, it->chunk.len);
		break;
	}
}

struct tier_item *tier_item_source(const struct tier_cache *c, const struct tier_item *it)
{
	struct tier_node *n = it->kind == ITEM_BLOCK ? tier_node_find(c, it->chunk_key) : NULL;
	struct tier_item *chunk = n ? CONTAINER_OF(n, struct tier_item, node) : NULL;

	if (!chunk || chunk->state < ITEM_FETCHING || chunk->state == ITEM_FAILED ||
	    chunk->place.block.frame.pos > it->place.block.frame.pos)
		return NULL;
	return chunk;
}

size_t tier_item_estimate(const struct tier_cache *c, const struct tier_item *it)
{
	const struct tier_frame *f = &it->place.block.frame;

	switch (it->kind) {
	case ITEM_MANIFEST:
		return 3 * (size_t)it->place.ref.len;
	case ITEM_BLOCK:
		return f->decoded_len + (tier_item_source(c, it) ? 0 : (size_t)f->len);
	case ITEM_CHUNK:
		break;
	}
	return f->len;
}

void tier_item_start(struct tier_cache *c, struct tier_item *it)
{
	const struct tier_frame *f = &it->place.block.frame;
	struct tier_load *l;

	if (!c->o.bucket || c->has_given_up) {
		fail(c, it, -EHOSTUNREACH,
		     c->o.bucket ? "the broker is shutting down"
				 : "remote.storage.url is not set on this broker");
		return;
	}
	l = it->load = calloc(1, sizeof(*l));
	if (!l) {
		fail_with(c, it, -ENOMEM, NULL);
		return;
	}
	tier_item_move(c, it, ITEM_FETCHING);
	tier_item_set_cost(c, it, tier_item_estimate(c, it));
	l->cache = c;
	l->item = it;
	l->chunk = tier_item_source(c, it);
	if (l->chunk) {
		l->chunk->refs++;
		return;
	}
	l->get.op = BUCKET_GET;
	l->get.pos = it->kind == ITEM_MANIFEST ? 0 : f->pos;
	l->get.len = it->kind == ITEM_MANIFEST ? it->place.ref.len : f->len;
	l->get.is_urgent = true;
	l->get.done = on_get;
	snprintf(l->get.key, sizeof(l->get.key), "%s", it->key);
	l->is_submitted = true;
	c->get_cnt++;
	bucket_submit(c->o.bucket, &l->get);
}

static void take_from_chunk(struct tier_cache *c, struct tier_item *it)
{
	const struct tier_frame *f = &it->place.block.frame;
	const struct tier_item *chunk = it->load->chunk;
	size_t at = f->pos - chunk->place.block.frame.pos;

	if (chunk->state == ITEM_FAILED) {
		fail_with(c, it, chunk->err, chunk->fault ? strdup(chunk->fault) : NULL);
	} else if (at + f->len > chunk->chunk.len) {
		fail_decoding(c, it, -EBADMSG);
	} else {
		it->load->in = chunk->chunk.data + at;
		it->load->in_len = f->len;
		tier_item_move(c, it, ITEM_FETCHED);
	}
}

/* Runs on a helper thread. */
static void decode(struct disk *d, void *arg)
{
	struct tier_load *l = arg;

	l->err = tier_block_decode(l->item->seed, &l->item->place.block, l->in, l->in_len, &l->out);
}

bool tier_cache_on_disk(struct tier_cache *c, struct disk_req *req)
{
	struct tier_load *l = req->buf;
	struct tier_item *it;

	if (req->op != DISK_OP_CALL || req->call != decode)
		return tier_spill_on_disk(c, req);
	it = l->item;
	c->decode_cnt--;
	if (req->res < 0) {
		fail(c, it, -EIO, "cannot decode object");
	} else if (l->err) {
		fail_decoding(c, it, l->err);
	} else {
		it->decoded = l->out;
		l->out = (struct tier_decoded){ 0 };
		finish(c, it, ITEM_READY,
		       it->decoded.export.cap + it->decoded.batch_cnt * sizeof(struct tier_batch));
	}
	return true;
}

void tier_loads_step(struct tier_cache *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->items[ITEM_CONFIRMING]) {
		struct tier_item *it = tier_item_of(pos);

		if (c->o.is_confirmed(c->o.ctx, it->load->confirmation) || c->has_given_up ||
		    c->now_ms - it->since_ms >= CONFIRM_MS)
			fail(c, it, -ENOENT, "missing object");
	}
	LIST_FOREACH_SAFE(pos, tmp, &c->items[ITEM_FETCHING]) {
		struct tier_item *it = tier_item_of(pos);

		if (c->has_given_up)
			fail(c, it, -EHOSTUNREACH, "the broker is shutting down");
		else if (it->load->chunk && it->load->chunk->state >= ITEM_READY)
			take_from_chunk(c, it);
	}
	/* One more call is queued, so that a thread need not wait for the loop. */
	while (c->decode_cnt <= MAX(c->o.disk->bulk_threads, 1U) &&
	       !list_is_empty(&c->items[ITEM_FETCHED])) {
		struct tier_item *it = tier_item_of(c->items[ITEM_FETCHED].next);

		it->load->call = (struct disk_req){ .op = DISK_OP_CALL,
						    .fd = -1,
						    .call = decode,
						    .buf = it->load,
						    .is_bulk = true,
						    .is_urgent = true,
						    .owner = c->o.disk_owner };
		/* The disk is busy. A later tick tries again. */
		if (disk_submit(c->o.disk, &it->load->call))
			break;
		c->decode_cnt++;
		tier_item_move(c, it, ITEM_DECODING);
	}
}
