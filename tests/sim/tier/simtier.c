#include "tests/sim/tier/simtier.h"

#include "daemon/cluster/cluster_impl.h"
#include "store/tier/manifest.h"
#include "store/tier/snapshot.h"

#include <errno.h>
#include <stdlib.h>

#define SNAPSHOT_RETENTION_MS 600

static struct simtier {
	struct simcluster *c;
	unsigned named_cnt;
	uint64_t checked_index, checked_deletes, snapshot_index;
	int64_t wall_ms;
} tier;

void simtier_init(struct simcluster *c)
{
	tier = (struct simtier){ .c = c };
	fleet_use_store(&c->fleet);
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.snapshot_interval_ms = 200;
		c->fleet.v[i].options.config.snapshot_retention_ms = SNAPSHOT_RETENTION_MS;
	}
}

void simtier_play(uint64_t seed, bool prints, int64_t snapshot_retention_ms,
		  void (*script)(struct program *p))
{
	struct simcluster *c = calloc(1, sizeof(*c));

	ASSERT(c);
	simcluster_init(c, seed, seed % 2 ? 3 : 1, prints);
	simtier_init(c);
	for (unsigned i = 0; i < c->cnt; i++) {
		struct broker_options *o = &c->fleet.v[i].options;

		if (c->cnt == 1)
			o->listen = o->cluster = "";
		o->config.session_timeout_ms = SCRIPT_SESSION_MS;
		o->config.segment_bytes = 1024;
		o->config.retention_check_ms = 100;
		o->config.snapshot_retention_ms = snapshot_retention_ms;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_program(c, script, 0);
	if (!simcluster_run(c, 10LL * CLUSTER_HEAL_US, simcluster_is_idle))
		simcluster_fail(c, "the script does not end");
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->fleet.v[i].is_up)
			simcluster_kill(c, i, false);
	simcluster_fini(c);
	free(c);
}

struct walk {
	struct tier_owner owner;
	unsigned cnt;
};

static const struct buf *named_object(struct walk *w, const struct tier_name *name)
{
	char key[BUCKET_KEY_MAX + 1];
	const struct buf *object;

	tier_key_format(&w->owner, name, key);
	object = simbucket_find(tier.c->fleet.store, key);
	if (!object)
		simcluster_fail(tier.c,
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
	struct walk w = { .owner = { .topic = metadata_topic_home(mt), .partition = partition },
			  .cnt = 1 };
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
	const struct cluster *cl = simnet_owner(tier.c->fleet.net, i);

	return cl && cl->host && cl->host->meta && cl->host->ready && !tier.c->fleet.v[i].is_dead
		       ? cl->host
		       : NULL;
}

const struct plog *simtier_log(unsigned i, unsigned topic)
{
	struct be_topic *own =
		host_at(i) ? host_topic_find(host_at(i), simcluster_topic(topic)) : NULL;

	return own ? own->parts[0]->log : NULL;
}

const struct metadata *simtier_metadata(void)
{
	for (unsigned i = 0; i < tier.c->cnt; i++)
		if (host_at(i) &&
		    metadata_applied_index(metalog_state(host_at(i)->meta)) >= tier.c->known.index)
			return metalog_state(host_at(i)->meta);
	return NULL;
}

const struct tier_extent *simtier_extent(unsigned topic)
{
	static const struct tier_extent none;
	const struct metadata_topic *mt =
		simtier_metadata()
			? metadata_find_topic(simtier_metadata(), simcluster_topic(topic))
			: NULL;

	return mt && mt->remote ? &mt->remote->extent : &none;
}

static void check_tiers(unsigned topic)
{
	const struct tier_extent *e = simtier_extent(topic);

	if (e->start)
		simcluster_fail(tier.c, "%s has lost the records before offset %lld",
				simcluster_topic(topic), (long long)e->start);
	for (unsigned i = 0; i < tier.c->cnt; i++)
		if (simtier_log(i, topic) && simtier_log(i, topic)->start_offset > e->end)
			simcluster_fail(tier.c,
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

void simtier_check_snapshot(const struct buf *object)
{
	struct tier_snapshot snapshot;
	struct metadata *md;

	ASSERT(!tier_snapshot_decode(object->data, object->len, &snapshot));
	ASSERT(!metadata_decode(snapshot.metadata, snapshot.metadata_len, &md));
	check_metadata(md);
	metadata_free(md);
}

/* Returns false if the store has no snapshot after this key. */
static bool next_snapshot(const char *after, struct tier_snapshot_name *ret)
{
	const char *key = simbucket_next(tier.c->fleet.store, after);

	return key && !tier_snapshot_parse(key, ret);
}

/* A snapshot can be restored until it has been superseded for the retention time. */
static void check_snapshots(int64_t now_ms)
{
	char key[BUCKET_KEY_MAX + 1] = TIER_SNAPSHOT_PREFIX;
	struct tier_snapshot_name name, next;

	while (next_snapshot(key, &name)) {
		tier_snapshot_key(&name, key);
		tier.snapshot_index = name.index;
		if (next_snapshot(key, &next) && next.time_ms + SNAPSHOT_RETENTION_MS <= now_ms)
			continue;
		simtier_check_snapshot(simbucket_find(tier.c->fleet.store, key));
	}
}

static int64_t wall_ms(void)
{
	int64_t ms = 0;

	for (unsigned i = 0; i < tier.c->cnt; i++)
		ms = MAX(ms, host_at(i) ? host_at(i)->now_ms : 0);
	return tier.wall_ms = MAX(tier.wall_ms, ms);
}

void simtier_check(void)
{
	uint64_t deletes = simbucket_request_cnt(tier.c->fleet.store, BUCKET_DELETE);
	const struct metadata *md = simtier_metadata();

	for (unsigned topic = 0; md && topic < CLUSTER_TOPICS; topic++)
		check_tiers(topic);
	if (!md || (tier.checked_index == tier.c->known.index && tier.checked_deletes == deletes))
		return;
	tier.checked_index = tier.c->known.index;
	tier.checked_deletes = deletes;
	tier.named_cnt = check_metadata(md);
	check_snapshots(wall_ms());
}

bool simtier_is_collected(void)
{
	simtier_check();
	return simtier_metadata() && !metadata_tiering(simtier_metadata())->deleted_cnt &&
	       simbucket_object_cnt(tier.c->fleet.store, "/topics/") == tier.named_cnt;
}

static bool is_evicted(void)
{
	for (unsigned topic = 0; topic < CLUSTER_TOPICS; topic++)
		for (unsigned i = 0; i < tier.c->cnt; i++) {
			const struct plog *log = simtier_log(i, topic);

			if (log && (log->next_offset != simtier_extent(topic)->end ||
				    (log->seg_cnt > 2 && plog_bytes(log) > 3000)))
				return false;
		}
	return true;
}

static uint64_t request_cnt(void)
{
	return simbucket_request_cnt(tier.c->fleet.store, BUCKET_OP_CNT);
}

void simtier_await(struct program *p, bool (*done)(void), const char *what)
{
	for (int64_t until_us = p->c->fleet.now_us + CLUSTER_HEAL_US / 2; !done();
	     program_sleep(p, 20000))
		if (p->c->fleet.now_us > until_us)
			simcluster_fail(p->c, "%s", what);
}

void simtier_check_end(struct program *p)
{
	uint64_t cnt;

	simtier_await(p, is_evicted, "records are not uploaded, or not evicted");
	simtier_await(p, simtier_is_collected, "an orphan or a deleted topic survives the sweep");
	for (unsigned i = 0; i == 0 || cnt != request_cnt(); i++) {
		if (i == 3)
			simcluster_fail(p->c, "an idle cluster makes requests");
		cnt = request_cnt();
		program_sleep(p, 6000000);
	}
	MUST(p, simtier_is_collected());
	/* A repair would hide that a sweep has deleted too much. */
	MUST(p, !script_saw(p->c, "objects were missing"));
	check_snapshots(wall_ms());
	MUST(p, tier.snapshot_index == metadata_applied_index(simtier_metadata()));
	MUST(p, simbucket_object_cnt(tier.c->fleet.store, TIER_SNAPSHOT_PREFIX) == 1);
}
