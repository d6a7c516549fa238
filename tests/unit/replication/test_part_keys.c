/* Tests reads, watches and conditional appends by key, on a leader and on a broker without a
 * replica. The test passes the remote reads between the two. */
#include "replication/driver.h"
#include "replication/remote/part_remote_impl.h"
#include "store/log/keys/key_index.h"
#include "store/replica/sequences.h"
#include "tests/lib/fixtures/store_fixture.h"

#define LEADER 1U
#define KEYS 8U
#define ROUNDS_MAX 1000U

struct node {
	struct parts *all;
	struct be_topic topic;
	struct be_partition part, *v[1];
};

struct watcher {
	struct part_key_watch watch;
	unsigned fire_cnt;
};

static struct world {
	struct fixture *f;
	struct plog_config config;
	struct node nodes[2]; /* the leader comes first */
	unsigned query_cnts[QUERY_KIND_CNT];
	int64_t mono_us;
	int outcome;
} w;

static struct be_partition *const local = &w.nodes[0].part, *const remote = &w.nodes[1].part;

static int64_t now_ms(void *ctx)
{
	return NOW;
}

static int on_open(void *ctx, struct be_partition *p)
{
	return 0;
}

static void on_risen(void *ctx, struct be_partition *p, bool is_late)
{
	part_keys_on_change(p);
}

static bool is_reachable(void *ctx, uint32_t node)
{
	return true;
}

static bool confirm(void *ctx)
{
	return true;
}

static void on_look(void *ctx, struct be_partition *p, uint32_t node, const struct query *l)
{
	w.query_cnts[l->what]++;
	part_on_query(local, LEADER + 1, l);
}

static void on_seen(void *ctx, struct be_partition *p, uint32_t node, const struct query_answer *a,
		    const void *data, size_t len)
{
	part_on_response(remote, a, data, len);
}

static void run_rounds(unsigned cnt)
{
	while (cnt--) {
		w.mono_us += 1000;
		pump(w.f);
		for (struct node *n = w.nodes; n < w.nodes + ARRAY_CNT(w.nodes); n++) {
			parts_on_drained(n->all);
			parts_step(n->all);
			/* The high watermarks are not saved. */
			n->all->has_unsaved = false;
			parts_replica_step(n->all, w.mono_us);
			if (n->all->confirmations.is_in_flight)
				parts_on_confirmed(n->all, 0);
		}
	}
}

/* Retries a call as one request, until it no longer returns -EAGAIN. */
#define AWAIT(p, call)                                                                             \
	({                                                                                         \
		[[maybe_unused]] struct read_ctx rc = { .may_block = true,                         \
							.since = parts_round((p)->topic->all) };   \
		int r_ = -EAGAIN;                                                                  \
		for (unsigned i_ = 0; r_ == -EAGAIN && i_ < ROUNDS_MAX; i_++) {                    \
			run_rounds(i_ > 0);                                                        \
			r_ = (call);                                                               \
		}                                                                                  \
		r_;                                                                                \
	})

static void begin(struct fixture *f)
{
	const struct part_events events = { .now_ms = now_ms,
					    .on_open = on_open,
					    .on_risen = on_risen,
					    .is_reachable = is_reachable,
					    .confirm = confirm,
					    .query = on_look,
					    .respond = on_seen };
	const struct replica_set set = {
		.leader = LEADER,
		.epoch = 1,
		.version = 1,
		.min_insync = 1,
		.cnt = 1,
		.v = { { .node = LEADER, .incarnation = 1, .in_sync = true, .is_live = true } }
	};
	struct be_why why;

	w = (struct world){ .f = f, .config = PLOG };
	w.config.key_index = true;
	open_ok(f);
	tick(f, 1);
	for (unsigned i = 0; i < ARRAY_CNT(w.nodes); i++) {
		struct node *n = &w.nodes[i];

		assert_int_equal(parts_new(f->s, f->d, &events, &n->all), 0);
		n->all->self = LEADER + i;
		n->all->timeout_ms = n->all->lag_ms = 30000;
		n->topic = (struct be_topic){ .name = "orders",
					      .home = "orders",
					      .all = n->all,
					      .parts = n->v,
					      .part_cnt = 1,
					      .has_key_index = true,
					      .log_config = &w.config };
		memcpy(n->topic.id, ID, sizeof(ID));
		n->part = (struct be_partition){ .topic = &n->topic, .is_elsewhere = i };
		n->v[0] = &n->part;
		list_init(&n->topic.waiting);
		list_init(&n->part.waiting);
		list_init(&n->part.feeds);
		list_init(&n->part.fetchers);
		if (!i)
			assert_int_equal(part_open_now(READ_NOW, local, &why), 0);
		assert_int_equal(part_on_set(&n->part, 1, &set), 0);
	}
	assert_int_equal(AWAIT(remote, part_open(&rc, remote, &why)), 0);
	part_view(remote);
}

static void end(void)
{
	for (unsigned i = 0; i < ARRAY_CNT(w.nodes); i++) {
		part_fini(&w.nodes[i].part);
		parts_free(w.nodes[i].all);
	}
	close_ok(w.f);
}

/* Key 0 is empty, and each key is a prefix of the next. */
static struct record_key key_of(unsigned key)
{
	return (struct record_key){ "abcdefgh", key };
}

static struct record record_of(unsigned key, const char *value)
{
	return (struct record){ .key = key_of(key).data,
				.key_len = key,
				.value = (const uint8_t *)value,
				.value_len = value ? (uint32_t)strlen(value) : RECORD_NULL,
				.timestamp_ms = NOW,
				.offset = -1 };
}

static int64_t put(unsigned key, const char *value)
{
	const struct record rec = record_of(key, value);
	struct part_appended done;
	struct be_why why = { 0 };

	assert_int_equal(part_append(local, PART_RECORDS(&rec, 1), NULL, NULL, &done, &why), 0);
	return done.offset;
}

static void delete_all(void)
{
	assert_int_equal(plog_raise_start(local->log, local->log->next_offset, local->log->end_pos),
			 0);
}

/* ---- Reads and watches ---- */

static void on_fire(struct part_key_watch *watch)
{
	CONTAINER_OF(watch, struct watcher, watch)->fire_cnt++;
}

static void watch(struct be_partition *p, unsigned key, struct watcher *ret)
{
	*ret = (struct watcher){ .watch.fire = on_fire };
	assert_int_equal(part_key_watch(p, key_of(key), &ret->watch), 0);
}

/* Returns the offset of the key's next record, or an error. */
static int64_t next_of(struct be_partition *p, unsigned key, int64_t offset, int64_t *ret_end)
{
	const struct batch *b = NULL;
	const int r = AWAIT(p, part_key_batch(&rc, p, key_of(key), offset, &b, ret_end));

	assert_true(r || record_has_key(b->recs, key_of(key)));
	return r ?: b->recs->offset;
}

static void test_exactly_the_written_keys_fire(void **state)
{
	struct watcher watchers[2 * KEYS];
	int64_t nexts[2 * KEYS] = { 0 }, offsets[KEYS] = { 0 }, clear_end;

	begin(*state);
	for (unsigned i = 0; i < ARRAY_CNT(watchers); i++)
		watch(&w.nodes[i / KEYS].part, i % KEYS, &watchers[i]);
	for (unsigned written = 0; written < 1U << KEYS; written += 5) {
		for (unsigned key = 0; key < KEYS; key++)
			offsets[key] = written >> key & 1 ? put(key, "v") : -1;
		put(RECORD_NULL, "no key");
		run_rounds(8);
		for (unsigned i = 0; i < ARRAY_CNT(watchers); i++) {
			const int64_t offset = offsets[i % KEYS];
			struct watcher *x = &watchers[i];

			assert_int_equal(x->fire_cnt, offset >= 0);
			assert_int_equal(part_key_is_quiet(&x->watch, nexts[i]), offset < 0);
			x->fire_cnt = 0;
			if (offset < 0)
				continue;
			nexts[i] = part_key_skip(&x->watch, nexts[i]);
			assert_int_equal(
				next_of(&w.nodes[i / KEYS].part, i % KEYS, nexts[i], &clear_end),
				offset);
			nexts[i] = offset + 1;
		}
	}
	/* The watches share their requests. */
	assert_in_range(w.query_cnts[QUERY_KEY_HASHES], 1, (1U << KEYS) / 5 + 1);
	for (unsigned i = 0; i < ARRAY_CNT(watchers); i++)
		part_key_unwatch(&watchers[i].watch);
	end();
}

static void test_only_scanned_records_may_be_deleted_unnoticed(void **state)
{
	struct watcher x;
	int64_t clear_end;

	begin(*state);
	for (struct node *n = w.nodes; n < w.nodes + ARRAY_CNT(w.nodes); n++) {
		const int64_t start = part_written(local);

		watch(&n->part, 1, &x);
		put(2, "other");
		run_rounds(8);
		delete_all();
		run_rounds(8);
		assert_true(part_key_is_quiet(&x.watch, start));
		assert_int_equal(x.fire_cnt, 0);
		put(1, "missed");
		delete_all();
		run_rounds(8);
		assert_int_equal(x.fire_cnt, 1);
		assert_int_equal(next_of(&n->part, 1, part_key_skip(&x.watch, start), &clear_end),
				 -ESTALE);
		part_key_unwatch(&x.watch);
	}
	end();
}

/* A remote response ends the read although the view has risen, and the watch reports the rest. */
static void test_a_busy_partition_starves_no_reader(void **state)
{
	const struct batch *b;
	int64_t clear_end;
	struct watcher x;
	struct read_ctx rc = {};

	begin(*state);
	put(2, "other");
	run_rounds(8);
	watch(remote, 1, &x);
	rc.since = parts_round(remote->topic->all);
	assert_int_equal(part_key_batch(&rc, remote, key_of(1), 0, &b, &clear_end), -EAGAIN);
	run_rounds(8);
	put(1, "late");
	run_rounds(8);
	assert_int_equal(part_key_batch(&rc, remote, key_of(1), 0, &b, &clear_end), -ENODATA);
	assert_int_equal(clear_end, 1);
	x.fire_cnt = 0;
	part_key_drained(&x.watch, 0, clear_end);
	run_rounds(1);
	assert_int_equal(x.fire_cnt, 1);
	assert_int_equal(next_of(remote, 1, 0, &clear_end), 1);
	part_key_unwatch(&x.watch);
	end();
}

static void test_one_response_has_many_records(void **state)
{
	int64_t clear_end;

	begin(*state);
	for (unsigned i = 0; i < 600; i++)
		put(i % 2, "v");
	run_rounds(100);
	for (int64_t offset = 0; offset < 600; offset += 2)
		assert_int_equal(next_of(remote, 1, offset, &clear_end), offset + 1);
	assert_in_range(w.query_cnts[QUERY_KEY_RECORDS], 2, 10);
	/* The cached responses do not hide a newer record. */
	put(0, "v");
	run_rounds(8);
	assert_int_equal(next_of(remote, 0, 598, &clear_end), 598);
	put(1, "v");
	run_rounds(8);
	assert_int_equal(next_of(remote, 0, 600, &clear_end), 600);
	assert_int_equal(next_of(remote, 1, 600, &clear_end), 601);
	put(0, "v");
	run_rounds(8);
	assert_int_equal(next_of(remote, 0, 601, &clear_end), 602);
	end();
}

static void test_a_truncation_or_a_new_setting_fires(void **state)
{
	int64_t clear_end;
	struct watcher x;

	begin(*state);
	watch(local, 1, &x);
	put(2, "other");
	run_rounds(2);
	assert_int_equal(part_key_skip(&x.watch, 0), 1);
	part_note_visible(local);
	assert_int_equal(part_key_skip(&x.watch, 0), 0);
	run_rounds(1);
	assert_int_equal(x.fire_cnt, 1);
	local->topic->has_key_index = false;
	part_keys_on_topic(local->topic);
	run_rounds(1);
	assert_int_equal(x.fire_cnt, 2);
	assert_int_equal(next_of(local, 1, 0, &clear_end), -EOPNOTSUPP);
	assert_int_equal(next_of(remote, 1, 0, &clear_end), -EOPNOTSUPP);
	part_key_unwatch(&x.watch);
	end();
}

/* ---- Listings and prefixes ---- */

static void put_named(const char *key, const char *value)
{
	struct record rec = record_of(0, value);
	struct part_appended done;
	struct be_why why = {};

	rec.key = (const uint8_t *)key;
	rec.key_len = (uint32_t)strlen(key);
	assert_int_equal(part_append(local, PART_RECORDS(&rec, 1), NULL, NULL, &done, &why), 0);
}

/* Gets the next key that has a value as text, which l->after then refers to. */
static int list_next(struct be_partition *p, struct key_listing *l, char ret[static 16])
{
	struct key_item item = {};
	struct be_why why;

	while (!item.has_value) {
		const int r = AWAIT(p, part_open(&rc, p, &why) ?: part_key_list(&rc, p, l, &item));

		if (r)
			return r;
		snprintf(ret, 16, "%.*s", (int)item.name.len, (const char *)item.name.data);
		l->after = (struct record_key){ ret, item.name.len };
		l->has_after = true;
	}
	assert_true(!l->wants_records || record_has_key(item.batch->recs, l->after));
	return 0;
}

static void test_a_listing_continues_on_any_broker_and_in_pages(void **state)
{
	char key[16], name[16];

	begin(*state);
	for (unsigned i = 0; i < 3000; i++) {
		snprintf(key, sizeof(key), "%c%04u", "abc"[i % 3], 999 - i / 3);
		put_named(key, i / 3 % 2 ? "v" : NULL);
	}
	run_rounds(8);
	for (unsigned turn = 0; turn < 4; turn++) {
		struct key_listing l = { { "b", 1 }, .wants_records = turn % 2, .end = INT64_MAX };

		w.query_cnts[QUERY_KEY_LIST] = 0;
		for (unsigned i = 0; i < 1000; i += 2) {
			snprintf(key, sizeof(key), "b%04u", i);
			assert_int_equal(list_next(turn > 1 && i % 3 ? local : remote, &l, name),
					 0);
			assert_string_equal(name, key);
		}
		assert_int_equal(list_next(remote, &l, name), -ENODATA);
		assert_in_range(w.query_cnts[QUERY_KEY_LIST], 0, 8);
	}
	end();
}

static void test_a_cached_page_hides_no_write(void **state)
{
	struct key_listing now = { .end = INT64_MAX }, then = { .end = 2 };
	char name[16], other[16];

	begin(*state);
	put_named("", "v");
	put_named("c", "v");
	run_rounds(8);
	assert_int_equal(list_next(remote, &now, name) ?: list_next(remote, &then, other), 0);
	assert_string_equal(name, "");
	put_named("b", "v");
	put_named("c", NULL);
	run_rounds(8);
	assert_int_equal(list_next(remote, &now, name) ?: list_next(remote, &then, other), 0);
	assert_string_equal(name, "b");
	assert_string_equal(other, "c");
	assert_int_equal(list_next(remote, &now, name), -ENODATA);
	end();
}

/* Returns the offset of the prefix's next record, or an error. */
static int64_t next_with(struct be_partition *p, unsigned len, int64_t offset)
{
	const struct batch *b = NULL;
	int64_t next;
	int r;

	while ((r = AWAIT(p, part_prefix_batch(&rc, p, key_of(len), offset, &b, &next))) ==
	       -EINPROGRESS)
		offset = next;
	return r ?: b->recs->offset;
}

static void test_exactly_the_matching_prefixes_fire(void **state)
{
	struct watcher watchers[2 * KEYS] = {}, whole;

	begin(*state);
	watch(remote, 2, &whole);
	for (unsigned i = 0; i < ARRAY_CNT(watchers); i++) {
		watchers[i].watch.fire = on_fire;
		assert_int_equal(part_prefix_watch(&w.nodes[i / KEYS].part, key_of(i % KEYS),
						   &watchers[i].watch),
				 0);
	}
	for (unsigned key = 0; key < KEYS; key++) {
		const int64_t from = put(RECORD_NULL, "no key"),
			      offset = put(key, key % 2 ? "v" : NULL);

		run_rounds(8);
		for (unsigned i = 0; i < ARRAY_CNT(watchers); i++) {
			assert_int_equal(watchers[i].fire_cnt, i % KEYS <= key);
			assert_int_equal(next_with(&w.nodes[i / KEYS].part, i % KEYS, from),
					 i % KEYS <= key ? offset : -ENODATA);
			watchers[i].fire_cnt = 0;
		}
	}
	assert_int_equal(whole.fire_cnt, 1);
	part_key_unwatch(&whole.watch);
	for (unsigned i = 0; i < ARRAY_CNT(watchers); i++)
		part_key_unwatch(&watchers[i].watch);
	end();
}

static void test_a_scan_for_a_prefix_pauses(void **state)
{
	const struct batch *b;
	int64_t next;

	begin(*state);
	store_key_pool(w.f->s)->slice_work = 100;
	for (unsigned i = 0; i < 50; i++)
		put(1, "v");
	put(3, "v");
	run_rounds(8);
	assert_int_equal(part_prefix_batch(READ_NOW, local, key_of(2), 0, &b, &next), -EINPROGRESS);
	assert_in_range(next, 1, 49);
	assert_int_equal(next_with(local, 2, next), 50);
	assert_int_equal(next_with(remote, 2, 0), 50);
	end();
}

/* ---- Conditional appends ---- */

static void on_outcome(struct completion *done, int err, const struct be_why *why)
{
	w.outcome = err;
}

/* Returns the offset of the record, or an error. */
static int64_t put_from(const struct part_origin *from, unsigned key, int64_t expected,
			const char *value)
{
	const struct part_condition c = { .offset = expected, .is_by_key = true };
	const struct record rec = record_of(key, value);
	struct completion token = { on_outcome };
	struct part_appended done;
	struct be_why why;

	w.outcome = -EAGAIN;
	assert_int_equal(part_append(local, PART_RECORDS(&rec, 1), from, &c, &done, &why), 0);
	assert_int_equal(part_wait(local, PART_COMMITTED, &token), -EINPROGRESS);
	if (AWAIT(local, w.outcome))
		return w.outcome;
	assert_true(part_answer(local, done.ticket, &done));
	return done.offset;
}

static int64_t put_at(unsigned key, int64_t expected, const char *value)
{
	return put_from(NULL, key, expected, value);
}

static void test_conditions(void **state)
{
	begin(*state);
	assert_int_equal(put_at(1, 1, "absent"), -EEXIST);
	assert_int_equal(put_at(1, 0, "first"), 0);
	assert_int_equal(put_at(0, 0, "other key"), 1);
	assert_int_equal(put_at(1, 0, "exists"), -EEXIST);
	assert_int_equal(put_at(1, 2, "too high"), -EEXIST);
	assert_int_equal(put_at(1, 1, NULL), 2);
	assert_int_equal(put_at(1, 1, "too low"), -EEXIST);
	assert_int_equal(put_at(1, 3, NULL), 3);
	assert_int_equal(put_at(1, 0, "again"), 4);
	assert_int_equal(put_at(RECORD_NULL, 0, "no key"), -EINVAL);
	delete_all();
	assert_int_equal(put_at(1, 5, "deleted"), -EEXIST);
	assert_int_equal(put_at(1, 0, "deleted"), 5);
	end();
}

/* Replays a write, as after a reload, when the leader has dropped its sender from the table. */
static int64_t replay(struct part_origin sent, int64_t expected)
{
	sequences_expire(local->sequences,
			 &(struct sequences_expiry){ INT64_MAX, INT64_MAX, INT64_MAX });
	return put_from(&sent, 1, expected, "v");
}

static void test_a_late_retry_is_recognized_or_unknown(void **state)
{
	struct part_origin create, update;

	begin(*state);
	put(2, "other");
	create = part_next_origin(local, &(struct part_condition){ 0 });
	assert_int_equal(put_at(1, 0, "v"), 1);
	put(2, "other");
	update = part_next_origin(local, &(struct part_condition){ 0 });
	assert_int_equal(put_at(1, 2, "v"), 3);
	put(1, NULL);
	assert_int_equal(replay(create, 0), 1);
	assert_int_equal(replay(update, 2), 3);
	assert_int_equal(replay((struct part_origin){ .kind = ORIGIN_RESENT, .sender = 77 }, 2),
			 -EEXIST);
	delete_all();
	assert_int_equal(replay(create, 0), -EHOSTUNREACH);
	assert_int_equal(put(1, "newer"), 5);
	assert_int_equal(replay(update, 2), -EHOSTUNREACH);
	assert_int_equal(replay((struct part_origin){ .kind = ORIGIN_RESENT, .sender = 77 }, 6), 6);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_exactly_the_written_keys_fire),
		CASE(test_only_scanned_records_may_be_deleted_unnoticed),
		CASE(test_a_busy_partition_starves_no_reader),
		CASE(test_one_response_has_many_records),
		CASE(test_a_truncation_or_a_new_setting_fires),
		CASE(test_a_listing_continues_on_any_broker_and_in_pages),
		CASE(test_a_cached_page_hides_no_write),
		CASE(test_exactly_the_matching_prefixes_fire),
		CASE(test_a_scan_for_a_prefix_pauses),
		CASE(test_conditions),
		CASE(test_a_late_retry_is_recognized_or_unknown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
