/*
 * Decides which producers this broker coordinates.
 *
 * A *shard* is a set of producers with one coordinator, the holder of its tenure. At first all
 * producers are in one shard, whose records are in __transaction_state. Once the metadata says that
 * the coordinators are spread, a broker creates __topicfs_producers. From then on each partition of
 * that topic is a shard, and holds the producers of the topics whose names hash to it.
 *
 * The existence of that topic is the only switch that this module depends on. Every broker sees it
 * at the same point of the metadata log, so the terms of all topics rise together.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/log.h"
#include "lib/base/metrics.h"
#include "lib/base/name.h"

#include <errno.h>
#include <stdlib.h>

/* The terms after the switch start here, above every leader epoch of __transaction_state. */
#define TERM_SPREAD (1 << 30)
/* After giving up a shard, a broker waits this long before it takes it again, so that pending
 * requests notice the change. */
#define PLACE_MS 20

/* ---- Shards and terms ---- */

struct producers *producers_of(const struct producer_shards *shards, const struct be_topic *t)
{
	return shards->cnt == 1 ? shards->v
				: &shards->v[producer_shard_hash(t->home) % shards->cnt];
}

static int32_t epoch_of(const struct metadata_topic *mt, uint32_t partition)
{
	return mt && mt->partitions ? mt->partitions[partition].epoch : -1;
}

/* The term of the partitions that hold records is that of their own leader. __transaction_state has
 * a final term after the switch, which fences its last coordinator. */
int32_t producers_term(void *ctx, const struct be_partition *p)
{
	const struct metadata *md = metalog_state(((struct host *)ctx)->meta);
	const struct metadata_topic *mt =
		metadata_find_topic(md, metadata_role_topic(md, ROLE_PRODUCER_SHARDS));
	const struct be_topic *t = p->topic;

	if (!mt)
		return epoch_of(metadata_find_topic(md, PRODUCERS_TOPIC), 0);
	if (!t->internal)
		return TERM_SPREAD + epoch_of(mt, producer_shard_hash(t->home) % mt->partition_cnt);
	return TERM_SPREAD + (strcmp(t->name, mt->name) != 0 ? 0 : epoch_of(mt, p->number));
}

static int load(struct tenure *t, char *message)
{
	struct producers *all = CONTAINER_OF(t, struct producers, tenure);
	bool is_spread = all != &all->shards->first;
	int r = producers_load(all, message);

	if (!r && is_spread && !all->is_imported) {
		producers_import_begin(all);
		return -EAGAIN;
	}
	return r;
}

static int take_over(struct tenure *t, char *message)
{
	struct producers *all = CONTAINER_OF(t, struct producers, tenure);
	bool is_spread = all != &all->shards->first;

	all->term = (int32_t)t->term + (is_spread ? TERM_SPREAD : 0);
	/* Sessions of this term are higher than those of all earlier coordinators. */
	all->session = MAX(all->session, (uint64_t)all->term << 32);
	if (all->cnt || !is_spread)
		LOG_AT(LOG_INFO, "producers", 0,
		       "this broker is now the coordinator of %u producers", all->cnt);
	return 0;
}

static void unload(struct tenure *t)
{
	producers_unload(CONTAINER_OF(t, struct producers, tenure));
}

static const struct tenure_ops first_ops = { .topic = PRODUCERS_TOPIC,
					     .object = "producers",
					     .role = "producer coordinator",
					     .pause_ms = PLACE_MS,
					     .load = load,
					     .take_over = take_over,
					     .unload = unload };
static const struct tenure_ops spread_ops = { .object = "producers",
					      .role = "producer coordinator",
					      .pause_ms = PLACE_MS,
					      .load = load,
					      .take_over = take_over,
					      .unload = unload };

static void shard_init(struct producers *all, struct producer_shards *shards,
		       const struct tenure_ops *ops, uint32_t partition)
{
	*all = (struct producers){ .host = shards->host, .shards = shards, .term = -1 };
	list_init(&all->dirty);
	list_init(&all->unsure);
	list_init(&all->steps);
	tenure_init(&all->tenure, all->host, ops, partition, PARTITION_CNT_MAX);
	/* A producer's number must be durable before its lines are, even if the previous
	 * coordinator or the import has not synced it. */
	all->tenure.syncs_first = ops == &spread_ops;
}

static void shard_fini(struct producers *all)
{
	producers_free_steps(all);
	producers_forget(all);
	free(all->buckets);
	free(all->v);
}

/* ---- Creating the internal topics ---- */

static int propose_topic(struct host *host, const char *name, uint32_t partition_cnt)
{
	struct metadata_cmd cmd;
	int r;

	host_state_topic(host, name, partition_cnt, &cmd);
	r = disk_random(host->disk, cmd.topic_id, 16);
	if (metadata_role_of_name(name) == ROLE_PRODUCER_SHARDS)
		metadata_choose_name(host_metadata(host), ROLE_PRODUCER_SHARDS, &cmd);
	return r ? r : host_propose(host, &cmd, NULL, NULL);
}

/* The producers get as many shards as the groups have. */
static void create_shards(struct producer_shards *shards)
{
	struct host *host = shards->host;
	int64_t mono_ms = host->mono_us / 1000;
	int r;

	if (mono_ms < shards->create_ms)
		return;
	shards->create_ms = mono_ms + BACKOFF_LONG_MS;
	r = propose_topic(host, PRODUCER_SHARDS_TOPIC,
			  host_topic_find(host, OFFSETS_TOPIC)->part_cnt);
	if (r != -EINPROGRESS)
		LOG_AT(LOG_DEBUG, "producers", r, "cannot create " PRODUCER_SHARDS_TOPIC " yet");
}

int producers_create_topic(struct producer_shards *shards, struct completion *token)
{
	int r = buf_reserve(&shards->waiting, sizeof(uint64_t));

	if (!r)
		r = shards->is_creating ? -EINPROGRESS
					: propose_topic(shards->host, PRODUCERS_TOPIC, 1);
	if (r != -EINPROGRESS)
		return r;
	shards->is_creating = true;
	buf_put_le64(&shards->waiting, completion_id(token));
	return r;
}

void producers_on_topic(struct producer_shards *shards)
{
	struct buf tokens;

	if (!shards || !shards->is_creating)
		return;
	tokens = shards->waiting;
	buf_init(&shards->waiting);
	shards->is_creating = false;
	for (size_t i = 0; i < tokens.len; i += sizeof(uint64_t))
		complete(completion_of(le64_load(tokens.data + i)), 0, NULL);
	buf_fini(&tokens);
}

/* ---- Placement ---- */

uint32_t be_producer_shard_cnt(struct host *host)
{
	return host->producers->cnt;
}

uint32_t be_producer_node(struct host *host, uint32_t shard, bool is_asked)
{
	struct producer_shards *shards = host->producers;

	PRE(shard < shards->cnt);
	if (is_asked && shards->cnt == 1 && !host_topic_find(host, PRODUCERS_TOPIC)) {
		if (metadata_is_spread(host_metadata(host)))
			create_shards(shards);
		else if (!shards->is_creating)
			shards->is_creating =
				propose_topic(host, PRODUCERS_TOPIC, 1) == -EINPROGRESS;
	}
	return tenure_node(&shards->v[shard].tenure);
}

const struct tenure *producers_tenure(struct host *host, uint32_t shard)
{
	PRE(shard < host->producers->cnt);
	return &host->producers->v[shard].tenure;
}

/* Replaces the first shard if __topicfs_producers exists. Open files may still refer to it. */
static int spread(struct producer_shards *shards)
{
	struct be_topic *t =
		host_topic_find(shards->host, metadata_role_topic(host_metadata(shards->host),
								  ROLE_PRODUCER_SHARDS));
	struct producers *v;

	if (!t)
		return 0;
	v = calloc(t->part_cnt, sizeof(*v));
	if (!v)
		return -ENOMEM;
	ASSERT(t->part_cnt > 1);
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		shard_init(&v[i], shards, &spread_ops, i);
		v[i].tenure.topic = t;
	}
	shards->v = v;
	shards->cnt = t->part_cnt;
	tenure_resign(&shards->first.tenure);
	return 0;
}

/* Leaders change with the metadata, so most rounds of the event loop need not visit every shard. */
static void step_tenures(struct producer_shards *shards)
{
	const struct host *host = shards->host;
	uint64_t index = metadata_applied_index(host_metadata(host));

	if (index == shards->placed_index && host->mono_us / 1000 < shards->place_ms)
		return;
	shards->placed_index = index;
	shards->place_ms = host->mono_us / 1000 + PLACE_MS;
	for (uint32_t i = 0; i < shards->cnt; i++) {
		struct tenure *t = &shards->v[i].tenure;

		if (!shards->v[i].is_importing)
			tenure_step(t);
		if (!tenure_is_held(t) && !tenure_node(t))
			shards->place_ms = 0;
	}
}

void producers_place(struct producer_shards *shards)
{
	/* If out of memory, the next round tries again. */
	if (!shards || (shards->cnt == 1 && spread(shards)))
		return;
	producers_import_step(shards);
	step_tenures(shards);
	if (shards->cnt == 1 && tenure_is_held(&shards->first.tenure) &&
	    metadata_is_spread(host_metadata(shards->host)))
		create_shards(shards);
}

/* ---- Events for all shards ---- */

void producers_step(struct producer_shards *shards)
{
	for (uint32_t i = 0; shards && i < shards->cnt; i++)
		if (!list_is_empty(&shards->v[i].dirty) && store_is_raising(shards->host->store))
			producers_write_dirty(&shards->v[i]);
}

int producers_save(struct producer_shards *shards, struct be_partition *p, struct completion *token)
{
	struct producers *all = producers_of(shards, p->topic);

	if (!all || !all->cnt)
		return 0;
	producers_write_dirty(all);
	if (!list_is_empty(&all->dirty))
		return -EIO;
	return all->home ? part_wait_internal(all->home, PART_STABLE, token) : 0;
}

void producers_tick(struct producer_shards *shards, int64_t mono_ms)
{
	if (shards && shards->import.cnt)
		timers_wake_at(&shards->host->timers, shards->import.due_ms);
	for (uint32_t i = 0; shards && i < shards->cnt; i++)
		if (shards->v[i].cnt)
			producers_maintain(&shards->v[i], mono_ms);
}

void producers_keep(struct producer_shards *shards)
{
	for (uint32_t i = 0; shards && i < shards->cnt; i++)
		producers_persist(&shards->v[i]);
}

void producers_metrics(const struct producer_shards *shards, struct buf *out)
{
	uint64_t cnt = 0;

	for (uint32_t i = 0; shards && i < shards->cnt; i++)
		cnt += shards->v[i].cnt;
	metrics_number(out, "topicfs_producers_coordinated", "gauge", "",
		       "Resumable producers that this broker coordinates.", cnt);
}

/* ---- Startup and shutdown ---- */

/* A single broker has __topicfs_producers only if it was rescued from a cluster. */
static int open_shard(struct producers *all, char *message)
{
	int r = tenure_open(&all->tenure, message);

	if (!all->is_importing)
		return r;
	tenure_resign(&all->tenure);
	r = producers_import_now(all->shards, message);
	return r ? r : tenure_open(&all->tenure, message);
}

int producers_open(struct host *host, struct producer_shards **ret, char *sentence)
{
	struct producer_shards *shards = calloc(1, sizeof(*shards));
	int r;

	if (!shards)
		return -ENOMEM;
	*shards = (struct producer_shards){ .host = host, .v = &shards->first, .cnt = 1 };
	commit_engine_init(&shards->engine, host->parts, &host->timers);
	shard_init(&shards->first, shards, &first_ops, 0);
	r = spread(shards);
	for (uint32_t i = 0; !r && i < shards->cnt; i++)
		r = open_shard(&shards->v[i], sentence);
	if (r)
		producers_free(shards);
	else
		*ret = shards;
	return r;
}

void producers_free(struct producer_shards *shards)
{
	if (!shards)
		return;
	shard_fini(&shards->first);
	if (shards->cnt > 1) {
		for (uint32_t i = 0; i < shards->cnt; i++)
			shard_fini(&shards->v[i]);
		free(shards->v);
	}
	commit_engine_fini(&shards->engine);
	buf_fini(&shards->scratch);
	buf_fini(&shards->waiting);
	free(shards);
}
