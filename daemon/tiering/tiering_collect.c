/*
 * The collector: the only code that deletes a partition's objects. It runs on the controller.
 *
 * After an event that may have left an object unreferenced, it commits a higher generation, so that
 * no upload in flight can be committed any more. That leads to a snapshot, which later becomes the
 * floor (tiering_snapshot.c). A *sweep* follows each rise of the floor:
 *
 *   1. Load the floor's metadata. Its manifests are the *roots*. Announce the floor, and stop
 *      if another cluster has claimed the objects (store/tier/signs.h).
 *   2. List this incarnation's objects. For each partition, load the names that its root refers to,
 *      and delete the other objects whose generation is older than the floor's.
 *   3. Do the same for each ancestor that was taken over, and delete its snapshots.
 *   4. End the erasures that have waited for it, and forget the deleted topics that have no
 *      objects left.
 *
 * An object that step 2 finds unreferenced stays so forever. No later snapshot and no reader needs
 * it, and a deposed controller that finishes its sweep does no harm. Each sweep lists everything.
 * It therefore also finds the objects that an earlier listing missed, or whose PUT arrived late.
 * The pause between sweeps grows with their cost, which bounds the rate of requests.
 */
#include "daemon/tiering/tiering_impl.h"

#include "daemon/tiering/tiering_floor.h"
#include "lib/base/assert.h"
#include "lib/base/clock.h"
#include "lib/base/sort.h"
#include "store/tier/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

/* The LIST and GET requests that a sweep may make for each check interval of its pause. */
#define READS_PER_INTERVAL 100

enum sweep_state {
	SWEEP_IDLE,
	SWEEP_RAISING,	  /* waits for the metadata log */
	SWEEP_VISITING,	  /* waits for the store */
	SWEEP_FORGETTING, /* waits for the metadata log */
};

struct root {
	uint8_t topic_id[16];
	uint32_t partition;
	struct tier_ref manifest; /* its kind may be TIER_NONE */
	uint64_t reserved;
};

struct gone {
	uint8_t id[16];
	bool has_objects;
};

struct tier_collector {
	struct tiering *all;
	enum sweep_state state;
	bool is_controller;
	int64_t wanted_ms;		/* when to raise the generation; 0: not needed */
	char floor[BUCKET_KEY_MAX + 1]; /* the snapshot's key; empty: not known yet */
	bool is_floor_new;		/* no sweep has completed with it */
	bool is_reported;		/* the last sweep has failed, and that is in `errors` */
	bool is_requesting;
	int64_t rested_ms; /* the end of the pause */
	struct completion done;
	struct bucket_req req;
	void (*on_response)(struct tier_collector *c);

	/* The current sweep. It deletes only objects below this generation. */
	uint64_t generation;
	struct announcement announcement;
	bool is_announced, has_failed;
	/* The incarnations whose objects it deletes: this one, and the ancestors that it owns. */
	uint8_t owned[METADATA_ANCESTOR_MAX + 1][16];
	unsigned owned_cnt;
	unsigned listing; /* 2N lists the partitions' objects of owned[N], and 2N - 1 its snapshots
			   */
	int64_t read_cnt;
	struct buf roots; /* struct root, sorted */
	struct buf gone;  /* struct gone, sorted */
	size_t gone_idx;
	struct buf keys; /* one page of the listing */
	size_t key_pos;
	bool has_more;
	char after[BUCKET_KEY_MAX + 1];

	/* The partition of the current key. */
	struct tier_key key;
	const struct root *root; /* NULL if the floor does not have it */
	bool is_marked, is_skipped;
	struct tier_manifest manifest;
	struct tier_pages pages;
	int64_t walked;
	int64_t lost_start, lost_end; /* its placeholders are between these offsets */
	struct buf marks;	      /* struct tier_name; sorted once is_marked is set */
};

static int64_t interval_ms(const struct tier_collector *c)
{
	return c->all->host->options->config.retention_check_ms;
}

/* ---- Roots ---- */

static int by_partition(const void *a, const void *b)
{
	const struct root *x = a, *y = b;
	int order = memcmp(x->topic_id, y->topic_id, 16);

	return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Protects every object that these metadata refer to. */
static void add_roots(struct tier_collector *c, const struct metadata *md)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++) {
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++) {
			struct root root = { .partition = k,
					     .manifest = t->remote[k].extent.manifest,
					     .reserved = t->remote[k].reserved };

			memcpy(root.topic_id, t->id, 16);
			buf_put(&c->roots, &root, sizeof(root));
		}
	}
}

static bool is_deleted(const struct metadata *md, const uint8_t id[16])
{
	const struct metadata_tiering *tiering = metadata_tiering(md);

	for (uint32_t i = 0; i < tiering->deleted_cnt; i++)
		if (!memcmp(tiering->deleted[i].id, id, 16))
			return true;
	return false;
}

static int take_roots(struct tier_collector *c, const struct metadata *floor)
{
	const struct metadata_tiering *tiering = metadata_tiering(floor);

	if (memcmp(metadata_cluster_id(floor), metadata_cluster_id(host_metadata(c->all->host)),
		   16) != 0)
		return -EBADMSG;
	c->generation = tiering->generation;
	add_roots(c, floor);
	buf_sort(&c->roots, sizeof(struct root), by_partition);
	for (uint32_t i = 0; i < tiering->deleted_cnt; i++) {
		struct gone gone = { 0 };

		memcpy(gone.id, tiering->deleted[i].id, 16);
		buf_put(&c->gone, &gone, sizeof(gone));
	}
	buf_sort(&c->gone, sizeof(struct gone), order_id);
	memcpy(c->owned[c->owned_cnt++], metadata_cluster_id(floor), 16);
	for (uint32_t i = 0; i < tiering->ancestor_cnt; i++)
		if (tiering->ancestors[i].objects == ANCESTOR_OWNED)
			memcpy(c->owned[c->owned_cnt++], tiering->ancestors[i].id, 16);
	return buf_err(&c->roots) ? -ENOMEM : buf_err(&c->gone);
}

static const struct root *find_root(const struct tier_collector *c)
{
	struct root own = { .partition = c->key.partition };

	memcpy(own.topic_id, c->key.topic_id, 16);
	return buf_search(&c->roots, &own, sizeof(own), by_partition);
}

/* ---- The end of a sweep ---- */

static void forget_partition(struct tier_collector *c)
{
	tier_manifest_fini(&c->manifest);
	tier_pages_fini(&c->pages);
	buf_fini(&c->marks);
	c->is_marked = c->is_skipped = false;
	c->lost_start = c->lost_end = 0;
}

static void clear(struct tier_collector *c)
{
	if (c->is_requesting)
		bucket_cancel(c->all->host->bucket, &c->req);
	forget_partition(c);
	buf_fini(&c->req.data);
	buf_fini(&c->roots);
	buf_fini(&c->gone);
	buf_fini(&c->keys);
	c->key = (struct tier_key){ 0 };
	buf_fini(&c->announcement.keys);
	c->is_requesting = c->is_announced = c->has_failed = false;
	c->owned_cnt = c->listing = 0;
	c->key_pos = c->gone_idx = 0;
	c->read_cnt = 0;
	c->after[0] = '\0';
	c->state = SWEEP_IDLE;
}

static void end(struct tier_collector *c, bool must_repeat)
{
	c->rested_ms = host_round_ms(c->all->host);
	for (int64_t left = c->read_cnt; left >= 0; left -= READS_PER_INTERVAL)
		c->rested_ms = clock_add(c->rested_ms, interval_ms(c));
	c->is_reported &= must_repeat;
	c->is_floor_new |= must_repeat;
	clear(c);
}

static void on_applied(struct completion *token, int err, const struct be_why *why);

static void propose(struct tier_collector *c, struct metadata_cmd *cmd, enum sweep_state state)
{
	c->state = state;
	if (host_propose(c->all->host, cmd, &c->done, NULL) != -EINPROGRESS)
		on_applied(&c->done, -EHOSTUNREACH, NULL);
}

static void forget_next(struct tier_collector *c)
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER, .tier.action = TIER_FORGET };
	const struct gone *v = (const struct gone *)(const void *)c->gone.data;
	size_t cnt = c->gone.len / sizeof(*v);

	while (c->gone_idx < cnt && (v[c->gone_idx].has_objects ||
				     !is_deleted(host_metadata(c->all->host), v[c->gone_idx].id)))
		c->gone_idx++;
	if (c->gone_idx == cnt || c->all->is_stopped) {
		end(c, c->has_failed);
		return;
	}
	memcpy(cmd.topic_id, v[c->gone_idx++].id, 16);
	propose(c, &cmd, SWEEP_FORGETTING);
}

static void end_erasures(struct tier_collector *c)
{
	struct metadata_cmd cmd = { .kind = METADATA_ERASE,
				    .erasure = { .action = ERASURE_SWEPT,
						 .index = c->generation } };
	const struct root *roots = (const struct root *)c->roots.data;

	for (size_t i = 0; i < c->roots.len / sizeof(*roots); i++)
		if (roots[i].reserved)
			cmd.erasure.index = MIN(cmd.erasure.index, roots[i].reserved);
	if (metadata_erasure_awaits_sweep(host_metadata(c->all->host), cmd.erasure.index))
		propose(c, &cmd, SWEEP_FORGETTING);
	else
		forget_next(c);
}

/* ---- Requests ---- */

static void visit(struct tier_collector *c);

static bool may_sweep(const struct tier_collector *c)
{
	return c->is_controller && !c->all->is_suspended && !c->all->is_stopped;
}

static void report(struct tier_collector *c, int err)
{
	if (!c->is_reported)
		tier_warn(c->all, NULL, err, "cannot delete unused objects: %s: %s", c->req.key,
			  c->req.err ? c->req.why : "the object is corrupt");
	c->is_reported = true;
}

/* Leaves the current partition's objects alone. */
static void skip_partition(struct tier_collector *c, int err)
{
	report(c, err);
	c->is_skipped = c->has_failed = true;
	visit(c);
}

/* A floor that has risen in the meantime may have been deleted. */
static void skip_floor(struct tier_collector *c, int err)
{
	bool was_reported = c->is_reported;

	if (err != -ENOENT)
		report(c, err);
	end(c, err != -ENOENT && err != -EBADMSG);
	/* No deletion was tried, so an earlier failure has not ended. */
	c->is_reported |= was_reported && err == -ENOENT;
}

/* A retention lock protects the object. A later sweep tries again. */
static void skip_object(struct tier_collector *c, int err)
{
	report(c, err);
	c->read_cnt++;
	c->has_failed = true;
	visit(c);
}

static void on_response(struct bucket_req *req)
{
	struct tier_collector *c = CONTAINER_OF(req, struct tier_collector, req);

	c->is_requesting = false;
	if (tier_on_response(c->all, req) || !may_sweep(c) || (req->err && req->op == BUCKET_LIST))
		end(c, true);
	else if (req->err && !c->owned_cnt)
		skip_floor(c, req->err);
	else if (req->err && c->is_announced && req->op == BUCKET_DELETE)
		skip_object(c, req->err);
	else if (req->err && c->is_announced)
		skip_partition(c, req->err);
	else
		c->on_response(c);
}

static void request(struct tier_collector *c, enum bucket_op op,
		    void (*next)(struct tier_collector *c))
{
	PRE(!c->is_requesting);
	/* Without the floor's roots, every object would seem to be unreferenced. */
	ERGO(op == BUCKET_DELETE, c->owned_cnt && may_sweep(c));
	c->state = SWEEP_VISITING;
	c->read_cnt += op != BUCKET_DELETE;
	c->on_response = next;
	c->req.op = op;
	c->req.done = on_response;
	c->req.after = op == BUCKET_LIST && *c->after ? c->after : NULL;
	c->is_requesting = true;
	buf_reset(&c->req.data);
	bucket_submit(c->all->host->bucket, &c->req);
}

static struct tier_owner owner_of(const struct tier_collector *c)
{
	struct tier_owner o = { .topic = c->key.topic, .partition = c->key.partition };

	memcpy(o.topic_id, c->key.topic_id, 16);
	return o;
}

static void get(struct tier_collector *c, const struct tier_ref *ref,
		void (*next)(struct tier_collector *c))
{
	struct tier_owner o = owner_of(c);

	tier_key_format(&o, &ref->name, c->req.key);
	c->req.pos = 0;
	c->req.len = ref->len;
	request(c, BUCKET_GET, next);
}

/* ---- Marking ---- */

/* Names that compare equal are equal, or differ only in fields that would keep an object. */
static int by_name(const void *a, const void *b)
{
	const struct tier_name *x = a, *y = b;

	if (x->stamp.random != y->stamp.random)
		return x->stamp.random < y->stamp.random ? -1 : 1;
	if (x->start != y->start)
		return x->start < y->start ? -1 : 1;
	if (x->end != y->end)
		return x->end < y->end ? -1 : 1;
	return (int)x->kind - (int)y->kind;
}

static int mark(void *collector, const struct tier_entry *e)
{
	struct tier_collector *c = collector;

	if (tier_is_placeholder(e)) {
		c->lost_start = c->lost_end ? c->lost_start : e->span.start;
		c->lost_end = e->span.end;
	}
	buf_put(&c->marks, &e->ref.name, sizeof(e->ref.name));
	return buf_err(&c->marks);
}

static void on_page(struct tier_collector *c);

static void walk(struct tier_collector *c, int err)
{
	if (!err)
		err = tier_manifest_walk(&c->manifest, &c->pages, &c->walked, mark, c);
	if (err == -EAGAIN) {
		get(c, &c->pages.missing.ref, on_page);
	} else if (err) {
		skip_partition(c, err);
	} else {
		buf_sort(&c->marks, sizeof(struct tier_name), by_name);
		c->is_marked = true;
		visit(c);
	}
}

static void on_page(struct tier_collector *c)
{
	struct tier_owner o = owner_of(c);

	walk(c, tier_pages_put(&c->pages, tier_seed(&o), c->req.data.data, c->req.data.len));
}

static void on_manifest(struct tier_collector *c)
{
	struct tier_entry e = { .ref = c->root->manifest };
	struct tier_owner o = owner_of(c);
	int err = mark(c, &e);

	tier_manifest_fini(&c->manifest);
	c->walked = 0;
	walk(c, err ? err
		    : tier_manifest_decode(tier_seed(&o), &e.ref, c->req.data.data, c->req.data.len,
					   &c->manifest));
}

/* Returns false if a manifest is being loaded. */
static bool mark_partition(struct tier_collector *c)
{
	if (c->is_marked || !c->root || c->root->manifest.name.kind == TIER_NONE)
		return true;
	get(c, &c->root->manifest, on_manifest);
	return false;
}

/* ---- Sweeping ---- */

/* Makes a key the current one. Returns false if it is not a partition's object. */
static bool enter(struct tier_collector *c, const char *text)
{
	struct tier_key key;
	bool is_same;

	if (tier_key_parse(text, &key) ||
	    memcmp(key.name.stamp.incarnation, c->owned[c->listing / 2], 16) != 0)
		return false;
	is_same = key.partition == c->key.partition && !strcmp(key.topic, c->key.topic) &&
		  !memcmp(key.topic_id, c->key.topic_id, 16);
	c->key = key;
	if (!is_same) {
		forget_partition(c);
		c->root = find_root(c);
	}
	return true;
}

/* Whether an upload could still commit the current object. */
static bool may_be_committed(const struct tier_collector *c)
{
	uint64_t generation = c->key.name.stamp.generation;

	return !c->listing &&
	       (generation >= c->generation || (c->root && c->root->reserved == generation));
}

/* A repair may still recover lost records from a range that has been put back. */
static bool is_needed(const struct tier_collector *c)
{
	const struct tier_name *name = &c->key.name;

	return buf_search(&c->marks, name, sizeof(*name), by_name) ||
	       (name->kind == TIER_RANGE && name->start < c->lost_end && name->end > c->lost_start);
}

static bool is_ancestors_snapshot(const struct tier_collector *c, const char *text)
{
	struct tier_snapshot_name name;

	return c->listing % 2 && !tier_snapshot_parse(text, &name) &&
	       name.number != TIER_CLAIM_NUMBER &&
	       !memcmp(name.incarnation, c->owned[(c->listing + 1) / 2], 16);
}

static void on_listed(struct tier_collector *c)
{
	struct buf page = c->req.data;

	c->req.data = c->keys;
	c->keys = page;
	c->key_pos = 0;
	c->has_more = c->req.has_more;
	visit(c);
}

static void list(struct tier_collector *c)
{
	if (c->listing % 2)
		tier_snapshot_prefix(c->owned[(c->listing + 1) / 2], c->req.key);
	else
		tier_prefix_all(c->owned[c->listing / 2], c->req.key);
	request(c, BUCKET_LIST, on_listed);
}

/* Continues with the listed keys, until a request is needed. */
static void visit(struct tier_collector *c)
{
	PRE(c->is_announced);
	while (c->key_pos < c->keys.len) {
		const char *text = (const char *)c->keys.data + c->key_pos;
		bool is_own = enter(c, text);
		bool is_old = is_own && !c->is_skipped && !may_be_committed(c);
		struct gone *gone;

		if (is_old && !mark_partition(c))
			return;
		/* The marks are complete, and belong to the partition of this key. */
		ERGO(is_old && c->root, c->is_marked || c->root->manifest.name.kind == TIER_NONE);
		ERGO(is_old && c->root, c->root->partition == c->key.partition &&
						!memcmp(c->root->topic_id, c->key.topic_id, 16));
		c->key_pos += strlen(text) + 1;
		snprintf(c->after, sizeof(c->after), "%s", text);
		if (is_old ? !is_needed(c) : is_ancestors_snapshot(c, text)) {
			snprintf(c->req.key, sizeof(c->req.key), "%s", text);
			request(c, BUCKET_DELETE, visit);
			return;
		}
		gone = is_own ? buf_search(&c->gone, c->key.topic_id, sizeof(*gone), order_id)
			      : NULL;
		if (gone)
			gone->has_objects = true;
	}
	if (!c->has_more) {
		c->listing++;
		c->after[0] = '\0';
	}
	if (c->listing < 2 * c->owned_cnt - 1)
		list(c);
	else if (c->has_failed)
		end(c, true);
	else
		end_erasures(c);
}

static void announce(struct tier_collector *c)
{
	int r = announcement_step(&c->announcement, &c->req);

	c->is_announced = !r;
	if (r == -EINPROGRESS) {
		request(c, c->req.op, announce);
	} else if (!r) {
		list(c);
	} else if (r == -EBUSY) {
		snapshots_on_claimed(c->all->snapshots, true);
		end(c, true);
	} else {
		report(c, r);
		end(c, true);
	}
}

static void on_floor_loaded(struct tier_collector *c)
{
	struct tier_snapshot snapshot;
	struct metadata *floor = NULL;
	int r = tier_snapshot_decode(c->req.data.data, c->req.data.len, &snapshot);

	if (!r)
		r = metadata_decode(snapshot.metadata, snapshot.metadata_len, &floor);
	if (!r)
		r = take_roots(c, floor);
	if (!r)
		announcement_begin(&c->announcement, c->owned[0],
				   metadata_tiering(floor)->snapshot_cnt, &c->req);
	metadata_free(floor);
	buf_fini(&c->req.data);
	if (r)
		skip_floor(c, r);
	else
		request(c, c->req.op, announce);
}

static void on_applied(struct completion *token, int err, const struct be_why *why)
{
	struct tier_collector *c = CONTAINER_OF(token, struct tier_collector, done);

	if (c->state == SWEEP_RAISING) {
		c->state = SWEEP_IDLE;
		if (err)
			collector_wake(c);
	} else if (err || !may_sweep(c)) {
		end(c, true);
	} else {
		forget_next(c);
	}
}

/* ---- Scheduling ---- */

void collector_wake(struct tier_collector *c)
{
	if (!c->wanted_ms)
		c->wanted_ms = clock_add(host_round_ms(c->all->host), interval_ms(c));
}

void collector_on_floor(struct tier_collector *c, const struct tier_snapshot_name *floor)
{
	char key[BUCKET_KEY_MAX + 1];

	tier_snapshot_key(floor, key);
	if (strcmp(key, c->floor) <= 0)
		return;
	memcpy(c->floor, key, sizeof(key));
	c->is_floor_new = true;
}

static int64_t sweep_ms(const struct tier_collector *c)
{
	return c->is_floor_new ? MAX(c->rested_ms, c->all->retry_ms) : INT64_MAX;
}

void collector_step(struct tier_collector *c)
{
	bool is_controller = tier_is_controller(c->all);
	struct metadata_cmd cmd = { .kind = METADATA_TIER, .tier.action = TIER_SWEEP };

	/* The previous controller may not have finished. */
	if (is_controller && !c->is_controller)
		collector_wake(c);
	c->is_controller = is_controller;
	if (c->state != SWEEP_IDLE || !may_sweep(c) || !c->all->host->bucket ||
	    !tier_is_due(c->all, MIN(c->wanted_ms ?: INT64_MAX, sweep_ms(c))))
		return;
	if (c->wanted_ms && c->wanted_ms <= host_round_ms(c->all->host)) {
		c->wanted_ms = 0;
		cmd.tier.generation = metadata_tiering(host_metadata(c->all->host))->generation + 1;
		propose(c, &cmd, SWEEP_RAISING);
		return;
	}
	c->is_floor_new = false;
	memcpy(c->req.key, c->floor, sizeof(c->floor));
	c->req.pos = 0;
	c->req.len = TIER_SNAPSHOT_LEN_MAX;
	request(c, BUCKET_GET, on_floor_loaded);
}

struct tier_collector *collector_new(struct tiering *all)
{
	struct tier_collector *c = calloc(1, sizeof(*c));

	if (c)
		*c = (struct tier_collector){ .all = all, .done = { on_applied } };
	return c;
}

void collector_free(struct tier_collector *c)
{
	clear(c);
	free(c);
}
