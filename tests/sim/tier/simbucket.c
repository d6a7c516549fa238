#include "tests/sim/tier/simbucket.h"

#include "lib/base/hash.h"
#include "shared/bucket/message.h"
#include "tests/sim/lib/simdisk.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define NEVER INT64_MAX

/* A key that a PUT has named. It stays after a DELETE, so that a second content is detected. */
struct object {
	char *key;
	uint64_t hash;
	struct buf data;
	bool exists;
	bool was_listed;   /* what listings show until listed_us */
	int64_t listed_us; /* from then on they show `exists` */
};

struct client {
	struct bucket bucket;
	struct simbucket *store;
	const struct simdisk *disk; /* may be NULL */
	bool is_cut;
};

/* A request that has not yet both taken effect and been answered. */
struct flight {
	struct list link;
	struct client *client; /* NULL if no client waits for the response */
	struct bucket_req *owner;
	struct bucket_req copy; /* the request, and then its result */
	char after[BUCKET_KEY_MAX + 1];
	int64_t effect_us, response_us; /* NEVER: done, or not going to happen */
	int fault;			/* replaces the result */
	bool is_held;
};

struct simbucket {
	uint64_t rnd;
	const int64_t *now_us;
	int64_t own_us;
	struct simbucket_faults faults;
	struct object *objects; /* sorted by key */
	size_t object_cnt;
	struct list flights;
	unsigned client_cnt;
	uint64_t requests[BUCKET_OP_CNT];
	enum bucket_op hold_op; /* BUCKET_OP_CNT: nothing is held */
	char hold_part[BUCKET_KEY_MAX + 1];
};

static const struct simbucket_faults no_faults = { .min_us = 1000,
						   .max_us = 5000,
						   .page_cnt = BUCKET_PAGE_CNT };

/* Returns a number from 0 to max. */
static int64_t up_to(struct simbucket *s, int64_t max)
{
	s->rnd = hash_xxh3(&s->rnd, sizeof(s->rnd));
	return (int64_t)(s->rnd % (uint64_t)(max + 1));
}

static bool one_in(struct simbucket *s, unsigned n)
{
	return n && !up_to(s, n - 1);
}

/* ---- Objects ---- */

/* Returns the index of the first key that is not below `key`. */
static size_t lower_bound(const struct simbucket *s, const char *key)
{
	size_t low = 0, high = s->object_cnt;

	while (low < high) {
		size_t mid = (low + high) / 2;

		if (strcmp(s->objects[mid].key, key) < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

static struct object *find(const struct simbucket *s, const char *key)
{
	size_t idx = lower_bound(s, key);

	return idx < s->object_cnt && !strcmp(s->objects[idx].key, key) ? &s->objects[idx] : NULL;
}

static void claim_key(struct simbucket *s, const struct bucket_req *req)
{
	uint64_t hash = hash_xxh3(req->data.data, req->data.len);
	size_t idx = lower_bound(s, req->key);
	struct object *o = find(s, req->key);

	if (o && o->hash != hash) {
		fprintf(stderr, "the key %s is written with two contents\n", req->key);
		abort();
	}
	if (o)
		return;
	o = reallocarray(s->objects, s->object_cnt + 1, sizeof(*o));
	ASSERT(o);
	memmove(o + idx + 1, o + idx, (s->object_cnt++ - idx) * sizeof(*o));
	o[idx] = (struct object){ .key = strdup(req->key), .hash = hash };
	s->objects = o;
}

static bool is_listed(const struct object *o, int64_t at_us)
{
	return at_us < o->listed_us ? o->was_listed : o->exists;
}

/* Takes the data. NULL deletes the object. */
static void set_object(struct simbucket *s, struct object *o, struct buf *data, int64_t at_us)
{
	o->was_listed = is_listed(o, at_us);
	o->listed_us = at_us + up_to(s, s->faults.stale_us);
	o->exists = data;
	buf_fini(&o->data);
	buf_init(&o->data);
	if (data) {
		o->data = *data;
		buf_init(data);
	}
}

static void list_page(const struct simbucket *s, struct flight *f)
{
	struct bucket_req *req = &f->copy;
	const char *from = strcmp(f->after, req->key) > 0 ? f->after : req->key;
	unsigned cnt = 0;

	for (size_t i = lower_bound(s, from); i < s->object_cnt && !req->has_more; i++) {
		const struct object *o = &s->objects[i];

		if (strncmp(o->key, req->key, strlen(req->key)) != 0)
			break;
		if (!is_listed(o, f->effect_us) || !strcmp(o->key, f->after))
			continue;
		req->has_more = cnt++ == s->faults.page_cnt;
		if (!req->has_more)
			buf_put(&req->data, o->key, strlen(o->key) + 1);
	}
}

static void take_effect(struct simbucket *s, struct flight *f)
{
	struct bucket_req *req = &f->copy;
	struct object *o = find(s, req->key);

	if (req->op == BUCKET_LIST) {
		list_page(s, f);
	} else if (req->op != BUCKET_GET) {
		if (o)
			set_object(s, o, req->op == BUCKET_PUT ? &req->data : NULL, f->effect_us);
	} else if (!o || !o->exists) {
		req->err = -ENOENT;
	} else {
		req->object_len = o->data.len;
		if (req->pos < o->data.len)
			buf_put(&req->data, o->data.data + req->pos,
				MIN(req->len, o->data.len - req->pos));
	}
	f->effect_us = NEVER;
}

/* ---- Requests ---- */

static void flight_free(struct flight *f)
{
	list_remove(&f->link);
	buf_fini(&f->copy.data);
	free(f);
}

/* Applies the effects that are due, in the order of their times. */
static void catch_up(struct simbucket *s)
{
	for (;;) {
		struct flight *first = NULL;

		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed flight is unlinked.
		LIST_FOREACH_SAFE(pos, tmp, &s->flights) {
			struct flight *f = LIST_ENTRY(pos, struct flight, link);

			if (!f->client && f->effect_us == NEVER && !f->is_held)
				flight_free(f);
			else if (f->effect_us <= *s->now_us &&
				 (!first || f->effect_us < first->effect_us))
				first = f;
		}
		if (!first)
			return;
		take_effect(s, first);
	}
}

static void schedule(struct simbucket *s, struct flight *f)
{
	const struct simbucket_faults *faults = &s->faults;
	int64_t us = faults->min_us + up_to(s, faults->max_us - faults->min_us);

	if (one_in(s, faults->slow_one_in))
		us += up_to(s, faults->slow_us);
	f->response_us = *s->now_us + us;
	f->effect_us = *s->now_us + up_to(s, us);
	if (f->is_held) {
		f->is_held = false;
	} else if (faults->outage_err || one_in(s, faults->error_one_in)) {
		f->fault = faults->outage_err ? faults->outage_err : -EHOSTUNREACH;
		f->effect_us = NEVER;
	} else if (one_in(s, faults->lost_one_in)) {
		f->fault = -EHOSTUNREACH;
	} else if (one_in(s, faults->late_one_in)) {
		f->fault = -EHOSTUNREACH;
		f->effect_us = f->response_us + up_to(s, faults->late_us);
	}
}

static bool has_died(struct client *c)
{
	if (!c->is_cut && c->disk && simdisk_is_stopped(c->disk))
		simbucket_cut(&c->bucket);
	return c->is_cut;
}

static void submit(struct bucket *b, struct bucket_req *req)
{
	struct client *c = CONTAINER_OF(b, struct client, bucket);
	struct simbucket *s = c->store;
	struct flight *f;

	PRE(req->done && bucket_key_is_valid(req->key, req->op == BUCKET_LIST));
	if (has_died(c))
		return;
	catch_up(s);
	LIST_FOREACH(pos, &s->flights)
		PRE(LIST_ENTRY(pos, struct flight, link)->owner != req);
	f = calloc(1, sizeof(*f));
	ASSERT(f);
	f->client = c;
	f->owner = req;
	f->copy = (struct bucket_req){ .op = req->op, .pos = req->pos, .len = req->len };
	snprintf(f->copy.key, sizeof(f->copy.key), "%s", req->key);
	if (req->op == BUCKET_LIST && req->after)
		snprintf(f->after, sizeof(f->after), "%s", req->after);
	if (req->op == BUCKET_PUT) {
		claim_key(s, req);
		buf_put(&f->copy.data, req->data.data, req->data.len);
	}
	s->requests[req->op]++;
	b->requests[req->op]++;
	list_put(&s->flights, &f->link);
	f->effect_us = f->response_us = NEVER;
	if (req->op == s->hold_op && strstr(req->key, s->hold_part))
		f->is_held = true;
	else
		schedule(s, f);
}

/* Nobody waits for the response any more. The request may be dropped, or arrive late. */
static void abandon(struct simbucket *s, struct flight *f)
{
	f->client = NULL;
	f->owner = NULL;
	if (f->effect_us == NEVER)
		return;
	if (one_in(s, 3))
		f->effect_us = NEVER;
	else if (one_in(s, 2))
		f->effect_us += up_to(s, s->faults.late_us);
}

static void cancel(struct bucket *b, struct bucket_req *req)
{
	struct client *c = CONTAINER_OF(b, struct client, bucket);
	bool is_in_flight = false;

	catch_up(c->store);
	LIST_FOREACH(pos, &c->store->flights) {
		struct flight *f = LIST_ENTRY(pos, struct flight, link);

		if (f->owner == req) {
			abandon(c->store, f);
			is_in_flight = true;
		}
	}
	PRE(is_in_flight || c->is_cut);
}

static void respond(struct flight *f)
{
	struct bucket *b = &f->client->bucket;
	struct bucket_req *req = f->owner;

	f->client = NULL;
	f->owner = NULL;
	req->err = f->fault ? f->fault : f->copy.err;
	req->has_more = !req->err && f->copy.has_more;
	req->object_len = req->err ? 0 : f->copy.object_len;
	*req->why = 0;
	if (req->err)
		snprintf(req->why, sizeof(req->why), "%s",
			 f->fault ? "the simulated store has failed" : "the object does not exist");
	if (req->op == BUCKET_GET || req->op == BUCKET_LIST) {
		buf_reset(&req->data);
		if (!req->err)
			buf_put(&req->data, f->copy.data.data, f->copy.data.len);
	}
	b->failures[req->op] += f->fault != 0;
	if (!req->err && req->op != BUCKET_DELETE)
		b->bytes[req->op] += req->data.len;
	req->done(req);
}

/* ---- Clients ---- */

struct bucket *simbucket_connect(struct simbucket *s)
{
	static const struct bucket_ops ops = { .submit = submit, .cancel = cancel };
	struct client *c = calloc(1, sizeof(*c));

	ASSERT(c);
	c->bucket = (struct bucket){ .ops = &ops, .url = "s3://simulated" };
	c->store = s;
	s->client_cnt++;
	return &c->bucket;
}

void simbucket_cut(struct bucket *b)
{
	struct client *c = CONTAINER_OF(b, struct client, bucket);

	catch_up(c->store);
	c->is_cut = true;
	LIST_FOREACH(pos, &c->store->flights) {
		struct flight *f = LIST_ENTRY(pos, struct flight, link);

		if (f->client == c)
			abandon(c->store, f);
	}
}

void simbucket_tie(struct bucket *b, const struct simdisk *disk)
{
	CONTAINER_OF(b, struct client, bucket)->disk = disk;
}

void simbucket_disconnect(struct bucket *b)
{
	struct client *c = CONTAINER_OF(b, struct client, bucket);

	simbucket_cut(b);
	c->store->client_cnt--;
	free(c);
}

static struct flight *next_response(const struct bucket *b)
{
	const struct client *c = CONTAINER_OF(b, struct client, bucket);
	struct flight *first = NULL;

	LIST_FOREACH(pos, &c->store->flights) {
		struct flight *f = LIST_ENTRY(pos, struct flight, link);

		if (f->client == c && (!first || f->response_us < first->response_us))
			first = f;
	}
	return first;
}

int64_t simbucket_due_us(const struct bucket *b)
{
	const struct flight *f = next_response(b);

	return f ? f->response_us : NEVER;
}

unsigned simbucket_step(struct bucket *b)
{
	struct client *c = CONTAINER_OF(b, struct client, bucket);
	unsigned cnt = 0;

	for (; !has_died(c) && simbucket_due_us(b) <= *c->store->now_us; cnt++) {
		catch_up(c->store);
		respond(next_response(b));
	}
	return cnt;
}

void simbucket_run(struct bucket *b)
{
	struct simbucket *s = CONTAINER_OF(b, struct client, bucket)->store;

	PRE(s->now_us == &s->own_us);
	while (simbucket_due_us(b) != NEVER) {
		s->own_us = MAX(s->own_us, simbucket_due_us(b));
		simbucket_step(b);
	}
}

/* ---- The store ---- */

struct simbucket *simbucket_new(uint64_t seed, const int64_t *now_us)
{
	struct simbucket *s = calloc(1, sizeof(*s));

	ASSERT(s);
	*s = (struct simbucket){ .rnd = seed,
				 .now_us = now_us ? now_us : &s->own_us,
				 .faults = no_faults,
				 .hold_op = BUCKET_OP_CNT };
	list_init(&s->flights);
	return s;
}

void simbucket_free(struct simbucket *s)
{
	if (!s)
		return;
	PRE(!s->client_cnt);
	LIST_FOREACH_SAFE(pos, tmp, &s->flights)
		flight_free(LIST_ENTRY(pos, struct flight, link));
	for (size_t i = 0; i < s->object_cnt; i++) {
		free(s->objects[i].key);
		buf_fini(&s->objects[i].data);
	}
	free(s->objects);
	free(s);
}

struct simbucket_faults *simbucket_faults(struct simbucket *s)
{
	return &s->faults;
}

void simbucket_shake(struct simbucket *s)
{
	struct simbucket_faults *f = &s->faults;

	f->max_us = f->min_us + up_to(s, 60000);
	f->slow_one_in = 5 + (unsigned)up_to(s, 30);
	f->slow_us = 2000000;
	f->error_one_in = 5 + (unsigned)up_to(s, 30);
	f->lost_one_in = 5 + (unsigned)up_to(s, 30);
	f->late_one_in = 5 + (unsigned)up_to(s, 30);
	f->late_us = 10000000;
	f->stale_us = up_to(s, 3000000);
	f->page_cnt = 1 + (unsigned)up_to(s, 7);
}

void simbucket_heal(struct simbucket *s)
{
	catch_up(s);
	s->faults = no_faults;
	simbucket_release(s);
	LIST_FOREACH(pos, &s->flights) {
		struct flight *f = LIST_ENTRY(pos, struct flight, link);

		if (f->effect_us != NEVER)
			f->effect_us = *s->now_us;
	}
	catch_up(s);
	for (size_t i = 0; i < s->object_cnt; i++)
		s->objects[i].listed_us = 0;
}

void simbucket_hold(struct simbucket *s, enum bucket_op op, const char *part)
{
	s->hold_op = op;
	snprintf(s->hold_part, sizeof(s->hold_part), "%s", part);
}

unsigned simbucket_held_cnt(const struct simbucket *s)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &s->flights)
		cnt += LIST_ENTRY(pos, struct flight, link)->is_held;
	return cnt;
}

void simbucket_release(struct simbucket *s)
{
	s->hold_op = BUCKET_OP_CNT;
	LIST_FOREACH(pos, &s->flights) {
		struct flight *f = LIST_ENTRY(pos, struct flight, link);

		if (f->is_held)
			schedule(s, f);
	}
}

/* ---- Inspection and damage ---- */

uint64_t simbucket_request_cnt(const struct simbucket *s, enum bucket_op op)
{
	uint64_t cnt = 0;

	for (unsigned i = 0; i < BUCKET_OP_CNT; i++)
		cnt += op == BUCKET_OP_CNT || op == i ? s->requests[i] : 0;
	return cnt;
}

static struct object *find_existing(struct simbucket *s, const char *key)
{
	struct object *o;

	catch_up(s);
	o = find(s, key);
	return o && o->exists ? o : NULL;
}

const struct buf *simbucket_find(struct simbucket *s, const char *key)
{
	const struct object *o = find_existing(s, key);

	return o ? &o->data : NULL;
}

const char *simbucket_next(struct simbucket *s, const char *after)
{
	catch_up(s);
	for (size_t i = after ? lower_bound(s, after) : 0; i < s->object_cnt; i++)
		if (s->objects[i].exists && (!after || strcmp(s->objects[i].key, after) != 0))
			return s->objects[i].key;
	return NULL;
}

unsigned simbucket_object_cnt(struct simbucket *s, const char *part)
{
	unsigned cnt = 0;

	catch_up(s);
	for (size_t i = 0; i < s->object_cnt; i++)
		cnt += s->objects[i].exists && strstr(s->objects[i].key, part);
	return cnt;
}

void simbucket_flip(struct simbucket *s, const char *key, size_t pos, uint8_t mask)
{
	struct object *o = find_existing(s, key);

	PRE(o && pos < o->data.len);
	o->data.data[pos] ^= mask;
}

void simbucket_truncate(struct simbucket *s, const char *key, size_t len)
{
	struct object *o = find_existing(s, key);

	PRE(o && len <= o->data.len);
	o->data.len = len;
}

void simbucket_remove(struct simbucket *s, const char *key)
{
	struct object *o = find_existing(s, key);

	PRE(o);
	set_object(s, o, NULL, *s->now_us);
}
