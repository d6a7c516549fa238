/*
 * Randomized test of tiered storage. Five brokers share a model object store, and every user topic
 * is tiered, with small segments and a short local retention. The workloads and their checks are
 * those of tests/sim/cluster, so every reader must see the same records, in whichever tier.
 *
 * Brokers are killed, paused, isolated, or lose power or their disks. Partitions move, a topic is
 * deleted and recreated, and the store fails in every way that it can. Some seeds start with an
 * unclean election, or with a leader that is deposed during an upload.
 *
 *   tiered 1 SEED      prints the history of that seed
 */
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/simkafka.h"
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include "daemon/cluster/cluster_impl.h"
#include "store/sequences_log.h"
#include "tier/manifest.h"
#include "tier/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEDS (getenv("TOPICFS_SHORT") ? 5 : 45) /* five seeds use every workload */
#define BROKERS 5U
#define FAULTS_US 6000000
#define SNAPSHOT_RETENTION_MS 600
#define SETTINGS                                                                                   \
	"remote.storage.enable=true\nremote.upload.interval.ms=200\nlocal.retention.bytes=1000\n"

static struct tiered {
	struct simcluster c;
	bool is_calm; /* the faults are over */
	unsigned named_cnt;
	uint64_t checked_index, checked_deletes, snapshot_index;
	int64_t wall_ms;
} * t;

/* ---- Invariants ---- */

struct walk {
	struct tier_owner owner;
	unsigned cnt;
};

static const struct buf *named_object(struct walk *w, const struct tier_name *name)
{
	char key[BUCKET_KEY_MAX + 1];
	const struct buf *object;

	tier_key_format(&w->owner, name, key);
	object = simbucket_find(t->c.fleet.store, key);
	if (!object)
		simcluster_fail(&t->c,
				"a committed manifest or a snapshot names %s, which is missing",
				key);
	return object;
}

static int count_entry(void *walk, const struct tier_entry *e)
{
	struct walk *w = walk;

	w->cnt++;
	return !named_object(w, &e->ref.name);
}

/* Returns the number of objects that the partition consists of. Fails if one is missing. */
static unsigned check_objects(const struct metadata_topic *mt, uint32_t partition)
{
	const struct tier_ref *ref = &mt->remote[partition].extent.manifest;
	struct walk w = { .owner = { .topic = mt->name, .partition = partition }, .cnt = 1 };
	struct tier_manifest root = { 0 };
	struct tier_pages pages = { 0 };
	const struct buf *b;
	int64_t offset = 0;
	int r;

	if (ref->name.kind == TIER_NONE)
		return 0;
	memcpy(w.owner.topic_id, mt->id, 16);
	b = named_object(&w, &ref->name);
	r = tier_manifest_decode(tier_seed(&w.owner), ref, b->data, b->len, &root);
	while (!r && (r = tier_manifest_walk(&root, &pages, &offset, count_entry, &w)) == -EAGAIN) {
		b = named_object(&w, &pages.missing.ref.name);
		r = tier_pages_put(&pages, tier_seed(&w.owner), b->data, b->len);
	}
	ASSERT(!r);
	tier_manifest_fini(&root);
	tier_pages_fini(&pages);
	return w.cnt;
}

static struct host *host_at(unsigned i)
{
	const struct cluster *cl = simnet_owner(t->c.fleet.net, i);

	return cl && cl->host && cl->host->meta && cl->host->ready && !t->c.fleet.v[i].is_dead
		       ? cl->host
		       : NULL;
}

static const struct plog *log_at(unsigned i, unsigned topic)
{
	struct be_topic *own =
		host_at(i) ? host_topic_find(host_at(i), simcluster_topic(topic)) : NULL;

	return own ? own->parts[0]->log : NULL;
}

/* Returns the newest metadata, or NULL if no running broker has it. */
static const struct metadata *newest(void)
{
	for (unsigned i = 0; i < BROKERS; i++)
		if (host_at(i) &&
		    metadata_applied_index(metalog_state(host_at(i)->meta)) >= t->c.known.index)
			return metalog_state(host_at(i)->meta);
	return NULL;
}

static const struct tier_extent *extent_of(unsigned topic)
{
	static const struct tier_extent none;
	const struct metadata_topic *mt =
		newest() ? metadata_find_topic(newest(), simcluster_topic(topic)) : NULL;

	return mt && mt->remote ? &mt->remote->extent : &none;
}

static void check_tiers(unsigned topic)
{
	const struct tier_extent *e = extent_of(topic);

	if (e->start)
		simcluster_fail(&t->c, "%s has lost the records before offset %lld",
				simcluster_topic(topic), (long long)e->start);
	for (unsigned i = 0; i < BROKERS; i++)
		if (log_at(i, topic) && log_at(i, topic)->start_offset > e->end)
			simcluster_fail(&t->c,
					"broker %u has evicted records of %s before their upload",
					i + 1, simcluster_topic(topic));
}

static unsigned check_metadata(const struct metadata *md)
{
	const struct metadata_topic *mt;
	unsigned cnt = 0;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; mt->remote && k < mt->partition_cnt; k++)
			cnt += check_objects(mt, k);
	return cnt;
}

/* Returns false if the store has no snapshot after this key. */
static bool next_snapshot(const char *after, struct tier_snapshot_name *ret)
{
	const char *key = simbucket_next(t->c.fleet.store, after);

	return key && !tier_snapshot_parse(key, ret);
}

/* A snapshot can be restored until it has been superseded for the retention time. */
static void check_snapshots(int64_t now_ms)
{
	char key[BUCKET_KEY_MAX + 1] = TIER_SNAPSHOT_PREFIX;
	struct tier_snapshot_name name, next;

	while (next_snapshot(key, &name)) {
		struct tier_snapshot snapshot;
		const struct buf *object;
		struct metadata *md;

		tier_snapshot_key(&name, key);
		t->snapshot_index = name.index;
		if (next_snapshot(key, &next) && next.time_ms + SNAPSHOT_RETENTION_MS <= now_ms)
			continue;
		object = simbucket_find(t->c.fleet.store, key);
		ASSERT(!tier_snapshot_decode(object->data, object->len, &snapshot));
		ASSERT(!metadata_decode(snapshot.metadata, snapshot.metadata_len, &md));
		check_metadata(md);
		metadata_free(md);
	}
}

static int64_t wall_ms(void)
{
	int64_t ms = 0;

	for (unsigned i = 0; i < BROKERS; i++)
		ms = MAX(ms, host_at(i) ? host_at(i)->now_ms : 0);
	return t->wall_ms = MAX(t->wall_ms, ms);
}

static void check(void)
{
	uint64_t deletes = simbucket_request_cnt(t->c.fleet.store, BUCKET_DELETE);
	const struct metadata *md = newest();

	for (unsigned topic = 0; md && topic < CLUSTER_TOPICS; topic++)
		check_tiers(topic);
	if (!md || (t->checked_index == t->c.known.index && t->checked_deletes == deletes))
		return;
	t->checked_index = t->c.known.index;
	t->checked_deletes = deletes;
	t->named_cnt = check_metadata(md);
	check_snapshots(wall_ms());
}

static void checker(struct program *p)
{
	for (; !t->is_calm; program_sleep(p, 20000))
		check();
}

static bool is_collected(void)
{
	check();
	return newest() && !metadata_tiering(newest())->deleted_cnt &&
	       simbucket_object_cnt(t->c.fleet.store, "/topics/") == t->named_cnt;
}

static bool is_evicted(void)
{
	for (unsigned topic = 0; topic < CLUSTER_TOPICS; topic++)
		for (unsigned i = 0; i < BROKERS; i++) {
			const struct plog *log = log_at(i, topic);

			if (log && (log->next_offset != extent_of(topic)->end ||
				    (log->seg_cnt > 2 && plog_bytes(log) > 3000)))
				return false;
		}
	return true;
}

static uint64_t request_cnt(void)
{
	return simbucket_request_cnt(t->c.fleet.store, BUCKET_OP_CNT);
}

static void await(struct program *p, bool (*done)(void), const char *what)
{
	for (int64_t until_us = p->c->fleet.now_us + CLUSTER_HEAL_US / 2; !done();
	     program_sleep(p, 20000))
		if (p->c->fleet.now_us > until_us)
			simcluster_fail(p->c, "%s", what);
}

/* Everything is uploaded, no orphan survives, and then there are no more requests. */
static void check_end(struct program *p)
{
	uint64_t cnt;

	await(p, is_evicted, "records are not uploaded, or not evicted");
	await(p, is_collected, "an orphan or a deleted topic survives the sweep");
	for (unsigned i = 0; i == 0 || cnt != request_cnt(); i++) {
		if (i == 3)
			simcluster_fail(p->c, "an idle cluster makes requests");
		cnt = request_cnt();
		program_sleep(p, 6000000);
	}
	MUST(p, is_collected());
	check_snapshots(wall_ms());
	MUST(p, t->snapshot_index == metadata_applied_index(newest()));
	MUST(p, simbucket_object_cnt(t->c.fleet.store, TIER_SNAPSHOT_PREFIX) == 1);
}

/* ---- Faults ---- */

static int tell(struct program *p, const char *text)
{
	struct fleet_broker *b = program_mount(p);
	int r = b ? program_open_at(p, b, NODE_CLUSTER, "control", O_WRONLY) : -ENOTCONN;

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return r;
}

/* Moves partitions, and deletes and recreates a tiered topic. */
static void administrator(struct program *p)
{
	while (!t->is_calm) {
		unsigned first = (unsigned)program_rnd(p, BROKERS);
		struct fleet_broker *b = program_mount(p);
		char text[80];

		snprintf(text, sizeof(text), "reassign %s 0 %u,%u,%u",
			 simcluster_topic((unsigned)program_rnd(p, CLUSTER_TOPICS)), first + 1,
			 (first + 1) % BROKERS + 1, (first + 2) % BROKERS + 1);
		if (b && !program_mkdir(p, b, "again") &&
		    !program_config(p, b, "again", SETTINGS) &&
		    !program_open(p, b, "again", "0", O_WRONLY)) {
			program_write(p, "a record\n", 9);
			program_close(p);
		}
		program_sleep(p, 100000 + (int64_t)program_rnd(p, 800000));
		b = program_mount(p);
		if (b)
			program_rmdir(p, b, "again");
		if (!program_rnd(p, 3))
			tell(p, text);
	}
}

/* Whether the victim's disk may lose data, which requires that all other disks are complete. */
static bool may_lose(struct simcluster *c, unsigned victim)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		c->has_lost[i] &= !simcluster_is_recovered(c, &c->fleet.v[i]);
		if (i != victim && c->has_lost[i])
			return false;
	}
	return true;
}

static void hurt(struct program *p, unsigned i, int64_t for_us)
{
	struct simcluster *c = p->c;
	uint64_t kind = program_rnd(p, 6);

	if (kind == 0) {
		simbucket_faults(c->fleet.store)->outage_err = -EHOSTUNREACH;
		program_sleep(p, for_us);
		simbucket_faults(c->fleet.store)->outage_err = 0;
	} else if (kind == 1) {
		fleet_hold(&c->fleet.v[i], (unsigned)program_rnd(p, 200), for_us);
	} else if (kind == 2) {
		script_isolate(c, i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	} else {
		bool loses = kind > 3 && may_lose(c, i);

		simcluster_kill(c, i, loses);
		c->has_lost[i] |= loses;
		if (loses && kind == 5)
			simcluster_wipe(c, i);
		program_sleep(p, for_us);
		simcluster_start(c, i);
	}
}

static void trouble(struct program *p)
{
	struct simcluster *c = p->c;

	simbucket_shake(c->fleet.store);
	for (int64_t until_us = c->fleet.now_us + FAULTS_US; c->fleet.now_us < until_us;) {
		unsigned i = (unsigned)program_rnd(p, c->cnt);

		program_sleep(p, (int64_t)program_rnd(p, 700000));
		if (c->fleet.v[i].is_up)
			hurt(p, i, 20000 + (int64_t)program_rnd(p, 1500000));
	}
	simbucket_heal(c->fleet.store);
	/* The requests in flight may still fail. */
	program_sleep(p, 3000000);
	t->is_calm = true;
}

/* ---- Scenarios, on the first topic ---- */

/* Writes records as the last writer that the workloads leave free. */
static void write_records(struct program *p, unsigned mount, unsigned first, unsigned cnt)
{
	p->number = CLUSTER_WRITERS - 2;
	MUST(p, !program_open(p, &p->c->fleet.v[mount], simcluster_topic(0), "0", O_WRONLY));
	MUST(p, simcluster_write(p, 0, first, cnt));
	program_close(p);
}

/* Whether the broker knows the senders of the records before this offset. */
static bool has_senders(unsigned i, int64_t offset)
{
	struct sequences table = { 0 };
	size_t len;
	const uint8_t *data = simdisk_bytes(t->c.fleet.v[i].sim, "kept-a-0/" SEQUENCES_FILE, &len);
	bool has = data && !sequences_decode(data, len, log_at(i, 0)->topic_id, &table) &&
		   table.cnt && table.v[0]->end == offset;

	sequences_fini(&table);
	return has;
}

/* An out-of-sync replica becomes the leader, and must continue from the uploaded end. */
static void unclean_election(struct program *p)
{
	struct simcluster *c = p->c;
	struct metadata_partition mp = c->known.parts[0];
	unsigned first = mp.replicas[0] - 1, second = mp.replicas[1] - 1, last = mp.replicas[2] - 1;

	write_records(p, first, 1, 3);
	simcluster_kill(c, last, false);
	write_records(p, first, 4, 3);
	UNTIL(p, extent_of(0)->end == 6 && c->known.parts[0].in_sync == 3);
	simcluster_kill(c, first, false);
	simcluster_kill(c, second, false);
	script_start(p, last);
	UNTIL(p, c->fleet.v[last].is_mounted && !c->known.parts[0].leader);
	while (c->known.parts[0].leader != last + 1) {
		tell(p, "elect kept-a");
		program_sleep(p, 100000);
	}
	UNTIL(p, script_end(c, 0, last) == 6 && has_senders(last, 6));
	script_start(p, first);
	script_start(p, second);
	UNTIL(p, simcluster_is_whole(c));
	write_records(p, last, 7, 1);
	script_read(p, 0, last, 7);
}

/* The leader's PUT takes effect after another leader has uploaded the same records. */
static void deposed_leader(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[0].leader - 1;
	char epoch[20];

	snprintf(epoch, sizeof(epoch), "-e%d-", c->known.parts[0].epoch);
	simbucket_hold(c->fleet.store, BUCKET_PUT, epoch);
	write_records(p, leader, 1, 3);
	UNTIL(p, simbucket_held_cnt(c->fleet.store));
	script_isolate(c, leader, true);
	UNTIL(p, extent_of(0)->end == 3);
	await(p, is_collected, "the first sweep does not finish");
	simbucket_release(c->fleet.store);
	script_isolate(c, leader, false);
	UNTIL(p, simbucket_object_cnt(c->fleet.store, epoch));
	await(p, is_collected, "a late PUT is not collected");
}

/* Every broker loses power while records are being uploaded. They were synced first. */
static void blackout(struct program *p)
{
	struct simcluster *c = p->c;

	write_records(p, 0, 1, 3);
	UNTIL(p, extent_of(0)->end == 3);
	for (unsigned i = 0; i < BROKERS; i++)
		MUST(p, !log_at(i, 0) || log_at(i, 0)->synced.next_offset == 3);
	for (unsigned i = 0; i < BROKERS; i++)
		simcluster_kill(c, i, true);
	for (unsigned i = 0; i < BROKERS; i++)
		simcluster_start(c, i);
	UNTIL(p, simcluster_is_whole(c));
}

/* ---- One seed ---- */

static void enable_tiering(struct program *p)
{
	static const char *const names[] = { "kept-a", "kept-b",     "short",
					     "ship",   WORKED_TOPIC, TRANSACT_TOPIC };

	for (unsigned i = 0; i < ARRAY_CNT(names); i++)
		if (newest() && metadata_find_topic(newest(), names[i]))
			MUST(p, !program_config(p, program_mount(p), names[i], SETTINGS));
}

static bool is_calm(struct simcluster *c)
{
	return t->is_calm;
}

static bool never(struct simcluster *c)
{
	return false;
}

static void begin_workload(struct simcluster *c)
{
	if (c->consumers) {
		consumers_begin(c);
	} else if (c->shippers) {
		shippers_begin(c);
	} else if (c->seed % 5 == 1) {
		transactors_begin(c);
	} else {
		simcluster_program(c, simcluster_producer, 0);
		simcluster_program(c, simkafka_producer, 1);
		simcluster_program(c, simcluster_writer, 2);
		simcluster_program(c, simcluster_reader, 0);
		simcluster_program(c, simcluster_follower, 0);
		simcluster_program(c, simkafka_consumer, 1);
		simcluster_program(c, simcluster_spender, 0);
	}
}

static bool prints;

static void run_seed(uint64_t seed)
{
	static void (*const scenarios[])(struct program * p) = { blackout, unclean_election,
								 deposed_leader };
	struct simcluster *c;

	t = calloc(1, sizeof(*t));
	ASSERT(t);
	c = &t->c;
	simcluster_init(c, seed, BROKERS, prints);
	c->last_check = check_end;
	fleet_use_store(&c->fleet);
	if (seed % 5 == 2)
		shippers_init(c, true);
	if (seed % 5 == 3)
		workers_init(c, false);
	for (unsigned i = 0; i < BROKERS; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		c->fleet.v[i].options.config.segment_bytes = 1024;
		c->fleet.v[i].options.config.retention_check_ms = 100;
		c->fleet.v[i].options.config.snapshot_interval_ms = 200;
		c->fleet.v[i].options.config.snapshot_retention_ms = SNAPSHOT_RETENTION_MS;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, enable_tiering, 0);
	simcluster_must(c, simcluster_is_idle, "tiering is not enabled");
	simcluster_program(c, scenarios[seed % 3], 0);
	simcluster_must(c, simcluster_is_idle, "the scenario does not end");
	simcluster_must(c, simcluster_is_whole, "the cluster is not whole after the scenario");
	begin_workload(c);
	simcluster_program(c, enable_tiering, 0);
	simcluster_run(c, 300000, never);
	simcluster_program(c, checker, 0);
	simcluster_program(c, administrator, 0);
	simcluster_program(c, trouble, 0);
	simcluster_must(c, is_calm, "the faults do not end");
	simcluster_finish(c);
	simcluster_fini(c);
	free(t);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && strtol(argv[1], NULL, 10) == 1;
	return seeds_main(argc, argv, SEEDS, run_seed);
}
