/* Two partitions with the same records: one keeps its whole log, the other uses a bucket. */
#ifndef TOPICFS_TESTS_LIB_TIER_FIXTURE_H
#define TOPICFS_TESTS_LIB_TIER_FIXTURE_H

#include "replication/part_replica.h"
#include "replication/part_tier.h"
#include "store/copy.h"
#include "tests/lib/copy_fixture.h"
#include "tests/sim/tier/simbucket.h"

struct world {
	bool is_mirror;
	struct fixture *f;
	uint64_t random;
	struct simbucket *store;
	struct parts *all;
	struct be_topic topic;
	struct be_partition parts[2], *v[2], *local, *tiered;
	struct plog_config config;
	struct tier_owner owner;
	struct tier_manifest root;
	struct tier_extent extent;
	struct completion token;
	bool is_woken;
	unsigned risen_cnt;
	size_t peak_bytes;
};

static inline int64_t draw(struct world *w, int64_t bound)
{
	w->random = hash_xxh3(&w->random, sizeof(w->random));
	return bound > 0 ? (int64_t)(w->random % (uint64_t)bound) : 0;
}

static inline int on_open(void *ctx, struct be_partition *p)
{
	return 0;
}

static inline void on_risen(void *ctx, struct be_partition *p, bool is_late)
{
	((struct world *)ctx)->risen_cnt++;
}

static inline void on_token(struct completion *token, int err, const struct be_why *why)
{
	CONTAINER_OF(token, struct world, token)->is_woken = true;
}

static inline void begin_with_spill(struct world *w, struct fixture *f, uint64_t seed,
				    size_t cache_bytes, unsigned slot_cnt)
{
	struct part_events events = { .ctx = w, .on_open = on_open, .on_risen = on_risen };
	struct be_why why;

	*w = (struct world){ .f = f, .random = seed, .config = PLOG, .token = { on_token } };
	f->config.reserve_bytes = 0;
	open_ok(f);
	w->store = simbucket_new(seed, NULL);
	assert_int_equal(parts_new(f->s, f->d, &events, &w->all), 0);
	w->all->bucket = simbucket_connect(w->store);
	w->all->cache = tier_cache_new(&(struct tier_cache_options){ .bucket = w->all->bucket,
								     .disk = f->d,
								     .disk_owner = PART_OWNER,
								     .max_bytes = cache_bytes,
								     .slot_cnt = slot_cnt,
								     .slot_bytes = 64 * KIB });
	w->topic = (struct be_topic){ .name = "orders",
				      .home = "orders",
				      .all = w->all,
				      .parts = w->v,
				      .part_cnt = 2,
				      .log_config = &w->config };
	w->owner = (struct tier_owner){ .topic = "orders", .partition = 1 };
	memcpy(w->topic.id, ID, sizeof(ID));
	memcpy(w->owner.topic_id, ID, sizeof(ID));
	for (unsigned i = 0; i < 2; i++) {
		w->parts[i] = (struct be_partition){ .topic = &w->topic, .number = i };
		w->v[i] = &w->parts[i];
		assert_int_equal(part_open_now(w->v[i], &why), 0);
	}
	w->local = w->v[0];
	w->tiered = w->v[1];
}

static inline void begin(struct world *w, struct fixture *f, uint64_t seed, size_t cache_bytes)
{
	begin_with_spill(w, f, seed, cache_bytes, 0);
}

static inline void end(struct world *w)
{
	struct bucket *bucket = w->all->bucket;
	struct disk_req *req;

	while ((req = disk_reap(w->f->d)))
		if (req->owner == STORE_OWNER)
			store_on_disk(w->f->s, req);
	part_fini(w->local);
	part_fini(w->tiered);
	parts_free(w->all);
	simbucket_disconnect(bucket);
	simbucket_free(w->store);
	tier_manifest_fini(&w->root);
}

static inline void turn(struct world *w, int64_t ms)
{
	struct disk_req *req;

	parts_tier_tick(w->all, w->f->mono_ms += ms);
	parts_step(w->all);
	simbucket_run(w->all->bucket);
	while ((req = disk_reap(w->f->d))) {
		if (req->owner == STORE_OWNER)
			store_on_disk(w->f->s, req);
		else
			part_on_disk(w->all, req);
	}
	w->peak_bytes = MAX(w->peak_bytes, tier_cache_bytes(w->all->cache));
}

/* Waits as a request does. Returns whether to call again. */
static inline bool retries(struct world *w, int err)
{
	if (err != -EAGAIN)
		return false;
	w->is_woken = false;
	assert_int_equal(part_fetch(w->all, &w->token), -EINPROGRESS);
	for (unsigned i = 0; !w->is_woken; i++) {
		assert_true(i < 1000);
		turn(w, 5);
	}
	return true;
}

#define AWAIT(w, call)                                                                             \
	({                                                                                         \
		int result, tries = 0;                                                             \
		while (retries(w, result = (call)))                                                \
			assert_true(++tries < 1000);                                               \
		result;                                                                            \
	})

static inline uint64_t gets_of(const struct world *w)
{
	return simbucket_request_cnt(w->store, BUCKET_GET);
}

/* ---- Writing ---- */

static inline void on_put(struct bucket_req *req)
{
	assert_int_equal(req->err, 0);
}

static inline void put(struct world *w, const struct tier_name *name, const struct buf *data)
{
	struct bucket_req req = { .op = BUCKET_PUT, .data = *data, .done = on_put };

	tier_key_format(&w->owner, name, req.key);
	bucket_submit(w->all->bucket, &req);
	simbucket_run(w->all->bucket);
}

static inline struct tier_stamp new_stamp(struct world *w)
{
	return (struct tier_stamp){ .random = (uint64_t)draw(w, INT64_MAX) };
}

/* Uploads the log up to `stop`, in ranges of about `cnt` records, and commits one manifest. */
static inline void upload(struct world *w, int64_t stop, int64_t cnt)
{
	struct tier_span at = { .end = w->extent.end,
				.end_pos = w->extent.end_pos,
				.last_epoch = w->root.cnt ? w->extent.last_epoch : -1 };
	struct tier_stamp stamp = new_stamp(w);
	struct tier_update u;
	struct buf export = { 0 };

	while (at.end < stop) {
		struct tier_builder b;
		int64_t next = at.end;

		tier_builder_init(&b, &w->owner, at.end, at.end_pos, at.last_epoch, 1);
		while (next < MIN(stop, at.end + cnt) && !tier_builder_is_full(&b)) {
			buf_reset(&export);
			assert_int_equal(
				plog_export(w->local->log, next, (size_t)cnt * 100, &export, &next),
				0);
			assert_int_equal(tier_builder_add(&b, export.data, export.len, INT64_MAX),
					 0);
		}
		assert_int_equal(tier_builder_finish(&b, "table", 5, &stamp), 0);
		put(w, &b.range.ref.name, &b.object);
		assert_int_equal(tier_manifest_append(&w->root, &b.range), 0);
		at = b.range.span;
		tier_builder_fini(&b);
	}
	assert_int_equal(tier_manifest_seal(&w->root, &w->owner, &stamp, &w->extent, &u), 0);
	for (uint32_t i = 0; i < u.cnt; i++)
		put(w, &u.v[i].ref.name, &u.v[i].data);
	w->extent = u.extent;
	assert_int_equal(part_on_remote(w->tiered, &w->extent), 0);
	tier_update_fini(&u);
	buf_fini(&export);
}

static inline void copy_log(struct world *w)
{
	struct plog *from = w->local->log, *to = w->tiered->log;
	struct buf export = { 0 };

	for (int64_t next = 0; next < from->next_offset; buf_reset(&export)) {
		assert_int_equal(plog_export(from, next, MIB, &export, &next), 0);
		assert_int_equal(plog_import(to, NOW, export.data, export.len), 0);
	}
	buf_fini(&export);
}

static inline uint64_t raise_start(struct plog *log, int64_t offset)
{
	uint64_t pos;

	assert_int_equal(plog_offset_to_pos(log, offset, &pos), 0);
	assert_int_equal(plog_raise_start(log, offset, pos), 0);
	return pos;
}

/* Appends the records as a mirror does, followed by some skips. */
static inline void append_mirrored(struct world *w, const struct record *recs, uint32_t cnt)
{
	struct plog_mirrored m = { .recs = recs, .cnt = cnt };

	for (int64_t left = 1 + draw(w, draw(w, 10) ? 3 : 60); left; left--) {
		w->local->log->leader_epoch += !draw(w, 30);
		assert_int_equal(store_append_mirrored(w->f->s, w->local->log, NOW, &m), 0);
		m = (struct plog_mirrored){ .cnt = 1 + (uint32_t)draw(w, 4) };
	}
}

/* Timestamps mostly rise. Values have up to value_max bytes. */
static inline void append_random(struct world *w, unsigned batch_cnt, uint32_t value_max)
{
	struct plog *log = w->local->log;
	uint8_t *value = malloc(value_max + 256);
	struct record recs[6];

	for (uint32_t i = 0; i < value_max + 256; i++)
		value[i] = (uint8_t)('a' + i * i % 23);
	while (batch_cnt--) {
		uint32_t cnt = 1 + (uint32_t)draw(w, ARRAY_CNT(recs));

		log->leader_epoch += (int32_t)(draw(w, 30) ? 0 : 1 + draw(w, 2));
		for (uint32_t i = 0; i < cnt; i++)
			recs[i] = (struct record){
				.value = value + draw(w, 256),
				.value_len =
					draw(w, 20) ? (uint32_t)draw(w, value_max) : RECORD_NULL,
				.key = value + draw(w, 10),
				.key_len = 1 + (uint32_t)draw(w, 6),
				.timestamp_ms = NOW + (draw(w, 40) ? log->next_offset + draw(w, 3)
								   : draw(w, 2000)),
			};
		if (w->is_mirror)
			append_mirrored(w, recs, cnt);
		else if (draw(w, 4) || log->config.compact)
			append_records(w->f, log, recs, cnt);
		else
			assert_int_equal(append(w->f, log, "a plain line\n"), 0);
	}
	free(value);
}

/* Leaves a few records in the local log. */
static inline void fill_and_evict(struct world *w, unsigned batch_cnt, uint32_t value_max,
				  int64_t range_cnt)
{
	append_random(w, batch_cnt, value_max);
	copy_log(w);
	upload(w, w->local->log->next_offset - 10, range_cnt);
	raise_start(w->tiered->log, w->extent.end);
	for (unsigned i = 0; i < 2; i++) {
		w->v[i]->log->leader_epoch = w->local->log->leader_epoch;
		assert_int_equal(append(w->f, w->v[i]->log, "a local line\n"), 0);
	}
}

#endif
