/*
 * The collector: the only code that deletes objects. It runs on the controller, and only after an
 * event that may have left an object unreferenced. One run is a *sweep*:
 *
 *   1. Commit a higher generation, so that no upload in flight can be committed any more.
 *   2. Take the *roots*: the manifests that must stay readable.
 *   3. List this incarnation's objects. For each partition, load the names that its roots refer to,
 *      and delete the other objects of older generations.
 *   4. Forget the deleted topics that have no objects left.
 *
 * An object that step 3 finds unreferenced stays so forever, so a deposed controller that finishes
 * its sweep does no harm. Each sweep lists everything. It therefore also finds the objects that an
 * earlier listing missed, or whose PUT arrived late. The pause between sweeps grows with their
 * cost, which bounds the rate of requests.
 */
#include "daemon/tier/tiering_impl.h"

#include "base/clock.h"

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
	int64_t wanted_ms; /* when the next sweep is due; 0: none is needed */
	int64_t rested_ms; /* the end of the pause */
	bool is_reported;  /* the last sweep has failed, and that is in `errors` */
	struct completion done;
	struct bucket_req req;
	bool is_requesting;
	void (*on_response)(struct tier_collector *c);

	/* The current sweep. It deletes only objects below this generation. */
	uint64_t generation;
	bool has_roots, has_failed;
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
	size_t root_idx; /* its next root to load */
	bool is_marked, is_skipped;
	struct tier_manifest manifest;
	struct tier_pages pages;
	int64_t walked;
	struct buf marks; /* struct tier_name; sorted once is_marked is set */
};

static const struct metadata *metadata_of(const struct tier_collector *c)
{
	return metalog_state(c->all->host->meta);
}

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

static int by_id(const void *a, const void *b)
{
	return memcmp(a, b, 16);
}

static void sort(struct buf *b, size_t size, int (*compare)(const void *a, const void *b))
{
	if (b->len)
		qsort(b->data, b->len / size, size, compare);
}

static void *find(const struct buf *b, const void *key, size_t size,
		  int (*compare)(const void *a, const void *b))
{
	return b->len ? bsearch(key, b->data, b->len / size, size, compare) : NULL;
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

/*
 * Takes the roots, after the generation was raised. A partition may have several. Anything else
 * that retains objects must add its roots here, and call collector_wake() when it releases them.
 */
static void take_roots(struct tier_collector *c)
{
	const struct metadata_tiering *tiering = metadata_tiering(metadata_of(c));

	add_roots(c, metadata_of(c));
	sort(&c->roots, sizeof(struct root), by_partition);
	for (uint32_t i = 0; i < tiering->deleted_cnt; i++) {
		struct gone gone = { 0 };

		memcpy(gone.id, tiering->deleted[i].id, 16);
		buf_put(&c->gone, &gone, sizeof(gone));
	}
	sort(&c->gone, sizeof(struct gone), by_id);
	c->has_roots = true;
}

static struct root key_root(const struct tier_key *key)
{
	struct root root = { .partition = key->partition };

	memcpy(root.topic_id, key->topic_id, 16);
	return root;
}

/* The root with this index, or NULL if it does not belong to the current partition. */
static const struct root *root_at(const struct tier_collector *c, size_t idx)
{
	const struct root *v = (const struct root *)(const void *)c->roots.data;
	struct root own = key_root(&c->key);

	return idx < c->roots.len / sizeof(*v) && !by_partition(&v[idx], &own) ? &v[idx] : NULL;
}

static size_t first_root(const struct tier_collector *c)
{
	struct root own = key_root(&c->key);
	const uint8_t *found = find(&c->roots, &own, sizeof(own), by_partition);
	size_t idx = found ? (size_t)(found - c->roots.data) / sizeof(own) : SIZE_MAX;

	while (found && idx && root_at(c, idx - 1))
		idx--;
	return idx;
}

/* ---- The end of a sweep ---- */

static void forget_partition(struct tier_collector *c)
{
	tier_manifest_fini(&c->manifest);
	tier_pages_fini(&c->pages);
	buf_fini(&c->marks);
	c->is_marked = c->is_skipped = false;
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
	c->is_requesting = c->has_roots = c->has_failed = false;
	c->key_pos = c->gone_idx = 0;
	c->read_cnt = 0;
	c->after[0] = '\0';
	c->state = SWEEP_IDLE;
}

static void end(struct tier_collector *c, bool must_repeat)
{
	c->rested_ms = tier_now(c->all);
	for (int64_t left = c->read_cnt; left >= 0; left -= READS_PER_INTERVAL)
		c->rested_ms = clock_add(c->rested_ms, interval_ms(c));
	c->is_reported &= must_repeat;
	if (must_repeat)
		collector_wake(c);
	clear(c);
}

static void propose(struct tier_collector *c, struct metadata_cmd *cmd, enum sweep_state state)
{
	c->state = state;
	if (host_propose(c->all->host, cmd, &c->done, NULL) != -EINPROGRESS)
		end(c, true);
}

static void forget_next(struct tier_collector *c)
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER, .tier.action = TIER_FORGET };
	const struct gone *v = (const struct gone *)(const void *)c->gone.data;
	size_t cnt = c->gone.len / sizeof(*v);

	while (c->gone_idx < cnt && v[c->gone_idx].has_objects)
		c->gone_idx++;
	if (c->gone_idx == cnt || c->all->is_stopped) {
		end(c, c->has_failed);
		return;
	}
	memcpy(cmd.topic_id, v[c->gone_idx++].id, 16);
	propose(c, &cmd, SWEEP_FORGETTING);
}

/* ---- Requests ---- */

static void visit(struct tier_collector *c);

static bool may_sweep(const struct tier_collector *c)
{
	return c->is_controller && !c->all->is_suspended && !c->all->is_stopped;
}

/* Leaves the current partition's objects alone. */
static void skip_partition(struct tier_collector *c, int err)
{
	struct host *host = c->all->host;
	char text[BUCKET_KEY_MAX + 200];

	snprintf(text, sizeof(text), "cannot delete this partition's unused objects: %s: %s",
		 c->req.key, log_errno_name(err));
	if (!c->is_reported) {
		LOG_AT(LOG_WARN, c->key.topic, 0, "%s", text);
		host->ops->note(host, err, 0, "topics", text);
	}
	c->is_skipped = c->has_failed = c->is_reported = true;
	visit(c);
}

static void on_response(struct bucket_req *req)
{
	struct tier_collector *c = CONTAINER_OF(req, struct tier_collector, req);

	c->is_requesting = false;
	if (tier_on_response(c->all, req) || !may_sweep(c) || (req->err && req->op == BUCKET_LIST))
		end(c, true);
	else if (req->err)
		skip_partition(c, req->err);
	else
		c->on_response(c);
}

static void request(struct tier_collector *c, enum bucket_op op,
		    void (*next)(struct tier_collector *c))
{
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
		c->root_idx++;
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
	struct tier_entry e = { .ref = root_at(c, c->root_idx)->manifest };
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
	for (const struct root *root; !c->is_marked && (root = root_at(c, c->root_idx));
	     c->root_idx++) {
		if (root->manifest.name.kind == TIER_NONE)
			continue;
		get(c, &root->manifest, on_manifest);
		return false;
	}
	if (!c->is_marked)
		sort(&c->marks, sizeof(struct tier_name), by_name);
	c->is_marked = true;
	return true;
}

/* ---- Sweeping ---- */

/* Makes a key the current one. Returns false if it is not a partition's object. */
static bool enter(struct tier_collector *c, const char *text)
{
	struct tier_key key;
	bool is_same;

	if (tier_key_parse(text, &key) ||
	    memcmp(key.name.stamp.incarnation, metadata_cluster_id(metadata_of(c)), 16) != 0)
		return false;
	is_same = key.partition == c->key.partition && !strcmp(key.topic, c->key.topic) &&
		  !memcmp(key.topic_id, c->key.topic_id, 16);
	c->key = key;
	if (!is_same) {
		forget_partition(c);
		c->root_idx = first_root(c);
	}
	return true;
}

/* Whether an upload could still commit the current object. */
static bool may_be_committed(const struct tier_collector *c)
{
	uint64_t generation = c->key.name.stamp.generation;
	const struct root *root;

	for (size_t i = first_root(c); (root = root_at(c, i)); i++)
		if (root->reserved == generation)
			return true;
	return generation >= c->generation;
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
	tier_prefix_all(metadata_cluster_id(metadata_of(c)), c->req.key);
	request(c, BUCKET_LIST, on_listed);
}

/* Continues with the listed keys, until a request is needed. */
static void visit(struct tier_collector *c)
{
	while (c->key_pos < c->keys.len) {
		const char *text = (const char *)c->keys.data + c->key_pos;
		bool is_own = enter(c, text);
		bool is_old = is_own && !c->is_skipped && !may_be_committed(c);
		struct gone *gone;

		if (is_old && !mark_partition(c))
			return;
		c->key_pos += strlen(text) + 1;
		snprintf(c->after, sizeof(c->after), "%s", text);
		if (is_old && !find(&c->marks, &c->key.name, sizeof(c->key.name), by_name)) {
			snprintf(c->req.key, sizeof(c->req.key), "%s", text);
			request(c, BUCKET_DELETE, visit);
			return;
		}
		gone = is_own ? find(&c->gone, c->key.topic_id, sizeof(*gone), by_id) : NULL;
		if (gone)
			gone->has_objects = true;
	}
	if (c->has_more)
		list(c);
	else if (c->has_failed)
		end(c, true);
	else
		forget_next(c);
}

/* In a cluster, every live broker has applied the command by now. None of them therefore still
 * reads through a manifest that is older than the roots. */
static void on_applied(struct completion *token, int err, const struct be_why *why)
{
	struct tier_collector *c = CONTAINER_OF(token, struct tier_collector, done);

	if (!err && c->state == SWEEP_RAISING && !c->has_roots)
		take_roots(c);
	if (err || !may_sweep(c) || buf_err(&c->roots) || buf_err(&c->gone))
		end(c, true);
	else if (c->state == SWEEP_RAISING)
		list(c);
	else
		forget_next(c);
}

/* ---- Scheduling ---- */

void collector_wake(struct tier_collector *c)
{
	if (!c->wanted_ms)
		c->wanted_ms = clock_add(tier_now(c->all), interval_ms(c));
}

int64_t collector_deadline(const struct tier_collector *c)
{
	if (c->state != SWEEP_IDLE || !c->wanted_ms || !may_sweep(c) || !c->all->host->bucket)
		return INT64_MAX;
	return MAX(MAX(c->wanted_ms, c->rested_ms), c->all->retry_ms);
}

void collector_step(struct tier_collector *c)
{
	struct host *host = c->all->host;
	uint64_t generation = metadata_tiering(metadata_of(c))->generation;
	bool is_controller = !host->cluster || host->ops->controller(host) == host->options->node;
	struct metadata_cmd cmd;

	/* The previous controller may not have finished. */
	if (is_controller && !c->is_controller)
		collector_wake(c);
	c->is_controller = is_controller;
	if (c->state == SWEEP_RAISING && !c->has_roots && generation >= c->generation)
		take_roots(c);
	if (collector_deadline(c) > tier_now(c->all))
		return;
	c->wanted_ms = 0;
	c->generation = generation + 1;
	cmd = (struct metadata_cmd){
		.kind = METADATA_TIER, .tier = { .action = TIER_SWEEP, .generation = c->generation }
	};
	propose(c, &cmd, SWEEP_RAISING);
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
