#include "daemon/broker/broker.h"
#include "daemon/broker/broker_health.h"
#include "daemon/broker/control.h"
#include "daemon/broker/follower.h"
#include "daemon/broker/letter_erasure.h"
#include "daemon/broker/scrape.h"
#include "daemon/cluster/cluster.h"
#include "daemon/cluster/codec_queue.h"
#include "daemon/cluster/wire.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/queues/queues.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/registry/schemas.h"
#include "daemon/report/gateway_reports.h"
#include "daemon/tiering/tiering.h"
#include "fusefs/restart/relay.h"

#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "replication/driver.h"
#include "replication/keys/part_expiry.h"
#include "replication/keys/part_keys.h"
#include "replication/replica/part_inspect.h"
#include "store/log/keys/key_index.h"
#include "store/log/plog.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void broker_clock(struct broker *b)
{
	b->host.mono_us = host_mono_us();
	b->host.wall_ms = clock_read_ms(CLOCK_REALTIME);
	b->host.now_ms = store_stamp_ms(b->host.store, b->host.wall_ms, b->host.mono_us / 1000);
	b->host.limiter.now_us = b->host.mono_us;
	b->host.disk->round_us = b->host.mono_us;
	b->host.timers.now_ms = b->host.mono_us / 1000;
}

static void note_free(struct broker_note *n)
{
	if (!n)
		return;
	list_remove(&n->link);
	free(n->path);
	free(n->sentence);
	free(n);
}

/* Without memory for it the log still has it. */
void broker_note(struct broker *b, int err, uint32_t uid, const char *path, const char *sentence)
{
	struct broker_note *n = calloc(1, sizeof(*n));

	if (!n)
		return;
	*n = (struct broker_note){
		.err = err, .uid = uid, .path = strdup(path), .sentence = strdup(sentence)
	};
	list_init(&n->link);
	if (n->path && n->sentence)
		list_put(&b->notes, &n->link);
	else
		note_free(n);
}

void broker_flush_notes(struct broker *b)
{
	if (!b->host.fs)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &b->notes) {
		struct broker_note *n = LIST_ENTRY(pos, struct broker_note, link);

		fs_tell(b->host.fs, n->err, n->uid, n->path, n->sentence);
		note_free(n);
	}
}

/* Groups, which are taken up when the broker is ready, look at a topic that was made, grew or goes.
 */
static void tell_groups(struct broker *b, struct be_topic *t)
{
	if (b->host.groups)
		coordinator_on_topic(b->host.groups, t);
}

static bool creates_topic(enum metadata_kind kind)
{
	return kind == METADATA_CREATE || kind == METADATA_CREATE_INTERNAL ||
	       kind == METADATA_CREATE_SET;
}

static void topic_changed(struct broker *b, const struct metadata_result *res)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(&b->host), res->topic_id);
	struct be_topic *t = host_stored_topic(&b->host, res->topic_id);
	struct be_topic *displaced = host_stored_topic(&b->host, res->displaced_id);

	if (displaced)
		broker_topic_set_aside(b, displaced);
	if (creates_topic(res->kind))
		t = broker_topic_add(b, mt);
	else if (res->kind == METADATA_CONFIG || res->kind == METADATA_PERMS ||
		 (mt && metadata_kind_is_trash(res->kind)))
		broker_topic_refresh(b, t, mt);
	/* Which brokers keep it is known before anybody hears of it. */
	if (b->host.cluster && b->host.ready &&
	    (res->kind == METADATA_LEAD || res->kind == METADATA_ELECT))
		cluster_on_elected(b->host.cluster, t, res->partition);
	else if (b->host.cluster && (b->host.ready || b->host.parts->is_rejoining) &&
		 !metadata_kind_removes(res->kind))
		cluster_on_placed(b->host.cluster, t);
	if (creates_topic(res->kind)) {
		/* The log has told it when it was made. */
		if (b->host.ready)
			LOG_AT(LOG_INFO, res->topic, 0, "topic created, %u partitions",
			       res->partition_cnt);
		tell_groups(b, t);
	} else if (metadata_kind_removes(res->kind)) {
		if (t->entry)
			LOG_AT(LOG_INFO, t->entry, 0, "purged from the trash");
		else
			LOG_AT(LOG_INFO, res->topic, 0, "topic deleted");
		broker_topic_remove(b, t);
	} else if (res->kind == METADATA_TRASH) {
		LOG_AT(LOG_INFO, res->topic, 0, "topic deleted; it is now trash/topics/%s",
		       t->entry);
	} else if (res->kind == METADATA_RESTORE) {
		LOG_AT(LOG_INFO, res->topic, 0, "topic restored from the trash");
	} else if (res->kind == METADATA_CONFIG) {
		if (res->partition_cnt > res->old_partition_cnt) {
			fs_wake_list(b->host.fs, &t->waiting);
			tell_groups(b, t);
		}
		LOG_AT(LOG_INFO, res->topic, 0, "configuration changed");
	} else if (res->kind == METADATA_PERMS && b->host.groups) {
		coordinator_on_access(b->host.groups, t);
	}
}

static bool is_registered(struct broker *b)
{
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(&b->host), b->host.options->node);

	return self && self->incarnation == b->host.incarnation &&
	       !memcmp(self->directory_id, store_directory_id(b->host.store), 16);
}

/* Of this broker in a cluster. */
static bool on_joined(struct broker *b)
{
	/* Before its own registration it sees all that stands in the log before that. */
	b->is_old_copy |= !b->host.ready && quorum_is_old_copy(b->host.meta, b->host.options->node);
	if (!is_registered(b))
		return false;
	if (metadata_version(host_metadata(&b->host)) < WIRE_OLDEST) {
		cluster_await_raise(b->host.cluster);
		return false;
	}
	if (b->is_old_copy) {
		LOG_AT(LOG_WARN, "cluster", 0,
		       "the data directory predates this broker's last registration (restored "
		       "backup?); missing records will be fetched from other replicas");
		/* It registers again, and says so; until then it leads nothing. */
		b->host.parts->has_lost = true;
		b->is_old_copy = false;
		return false;
	}
	/* Every release that can join this cluster reads that version. */
	store_raise_version(b->host.store);
	if (!quorum_registration(b->host.meta))
		cluster_begin_anew(b->host.cluster);
	if (quorum_on_registered(b->host.meta, b->host.incarnation))
		LOG_AT(LOG_WARN, "cluster", 0,
		       "cannot save the registration; the next startup will be treated as "
		       "following a power loss");
	return true;
}

/* Loading a snapshot can also raise the version. That is not logged as an upgrade. */
static void log_version(struct broker *b, enum metadata_kind kind)
{
	unsigned version = metadata_version(host_metadata(&b->host));

	if (kind == METADATA_VERSION && b->host.ready && version > b->logged_version)
		LOG_AT(LOG_INFO, "cluster", 0, "the upgrade to wire version %u is finalized",
		       version);
	b->logged_version = version;
}

static bool changes_settings(enum metadata_kind kind)
{
	return kind == METADATA_OVERRIDES || kind == METADATA_STATIC_SETTINGS ||
	       kind == METADATA_BROKER || kind == METADATA_JOIN || kind == METADATA_REMOVE ||
	       kind == METADATA_VERSION;
}

static void on_applied(void *ctx, const struct metadata_result *res, struct completion *token)
{
	struct broker *b = ctx;
	struct be_why why = { 0 };

	host_wake(&b->host);
	trash_on_applied(&b->trash, res);
	setting_log_on_applied(b, res);
	if (metadata_kind_is_group(res->kind)) {
		if (b->host.groups)
			coordinator_on_applied(b->host.groups, res, token);
		return;
	}
	snprintf(why.text, sizeof(why.text), "%s", res->sentence);
	if (!res->err && !res->repeated) {
		bool was_ready = b->host.ready;

		if (*res->topic)
			topic_changed(b, res);
		else if (changes_settings(res->kind))
			broker_settings_changed(b);
		else if (res->kind == METADATA_ACCESS)
			broker_access_changed(b);
		else if (res->kind == METADATA_LINK)
			mirrors_on_applied(b->host.mirrors);
		log_version(b, res->kind);
		if (res->kind == METADATA_OVERRIDES && was_ready)
			LOG_AT(LOG_INFO, "cluster", 0,
			       "broker settings changed; see cluster/overrides");
		tiering_on_applied(b->host.tiering, res);
		key_erasure_on_applied(b, res);
		setting_log_forecast(b);
		/* In a cluster's log a BROKER is from before. */
		if ((res->kind == METADATA_BROKER && !b->host.cluster) ||
		    (res->kind == METADATA_JOIN && on_joined(b)))
			b->host.ready = true;
		broker_bucket_check_history(b);
		if (changes_settings(res->kind))
			broker_settings_settle(b);
		/* What stands in the log before this life's registration is not acted upon: it may
		 * appoint an earlier life. */
		if (was_ready && res->kind == METADATA_DOWN && b->host.cluster)
			cluster_on_session_ended(b->host.cluster);
		else if (b->host.cluster && b->host.ready &&
			 ((res->placements && res->kind != METADATA_INSYNC) || !was_ready))
			cluster_on_placed(b->host.cluster, NULL);
	}
	if (res->err && (creates_topic(res->kind) || res->kind == METADATA_PERMS) && b->host.groups)
		coordinator_on_topic_refused(b->host.groups, res);
	if (creates_topic(res->kind))
		producers_on_topic(b->host.producers);
	if (!token)
		return;
	why.unique = host_unique(&b->host, metadata_applied_index(host_metadata(&b->host)));
	complete(token, res->err, &why);
}

/* No record is stamped with a time before its write began, or `date` and `0@TIME` would not agree:
 * the round's clock is too old for that. */
static int64_t stamp(void *ctx)
{
	struct broker *b = ctx;

	b->host.now_ms = store_stamp_ms(b->host.store, clock_read_ms(CLOCK_REALTIME),
					b->host.mono_us / 1000);
	return b->host.now_ms;
}

/* Before there is a mount nobody waits. */
static void on_risen(void *ctx, struct be_partition *p, bool is_late)
{
	struct broker *b = ctx;

	if (p->topic->tiering)
		tiering_on_risen(b->host.tiering, p);
	if (p->topic->queues)
		queues_on_risen(p);
	if (p->topic->key_ttl_ms)
		part_expiry_wake(p);
	if (p->topic->has_key_index && part_log(p).has_misplaced_key)
		key_guard_on_stray(b, p->topic->id, p->number);
	part_keys_on_change(p);
	kafka_on_change(p);
	if (b->host.fs)
		fs_on_risen(b->host.fs, p, is_late);
}

static void hurry(void *ctx)
{
	transactions_hurry(((struct broker *)ctx)->host.transactions);
}

static int on_open(void *ctx, struct be_partition *p)
{
	struct broker *b = ctx;
	int r;

	relay_on_opened(b->host.options->relay, p);
	r = coordinator_on_opened(b->host.groups, p);
	if (!r)
		r = producers_on_opened(b->host.producers, p);
	tiering_on_change(b->host.tiering, p);
	kafka_on_change(p);
	/* Who polls was told what was known without it. */
	if (!r && b->host.fs)
		fs_wake_later(b->host.fs, p);
	return r;
}

void be_space(struct host *host, uint64_t *ret_total, uint64_t *ret_free)
{
	struct disk_space space;

	if (disk_space(host->disk, &space))
		space = (struct disk_space){ 0 };
	*ret_total = space.total_bytes;
	*ret_free = space.free_bytes;
}

int64_t be_now_ms(struct host *host)
{
	return host->now_ms;
}

bool be_is_restricted(struct host *host)
{
	return host->cluster && cluster_scope(host->cluster);
}

static_assert(NODE_ACLS - NODE_USERS == ACCESS_ACLS && NODE_QUOTAS - NODE_USERS == ACCESS_QUOTAS,
	      "the files have the order of the tables");

void broker_backend(struct broker *b, struct backend *ret)
{
	*ret = (struct backend){ .host = &b->host,
				 .parts = b->host.parts,
				 .streams = &b->streams,
				 .limiter = &b->host.limiter,
				 .memory = &b->host.memory,
				 .timers = &b->host.timers,
				 .node = b->host.options->node,
				 .timeout_ms = b->host.options->config.request_timeout_ms };
}

static int check_value(void *ctx, const struct be_topic *t, const void *value, size_t len,
		       struct be_why *why)
{
	return schemas_check(((struct host *)ctx)->schemas, t, value, len, why);
}

int broker_step(struct broker *b)
{
	struct disk_req *req;
	struct store_event ev;

	broker_flush_notes(b);
	producers_step(b->host.producers);
	while ((req = disk_reap(b->host.disk))) {
		if (req->owner == STORE_OWNER)
			store_on_disk(b->host.store, req);
		else if (req->owner == TIERING_OWNER)
			tiering_on_disk(req);
		else if (req->owner == CODEC_QUEUE_OWNER)
			codec_queue_on_disk(req);
		else
			part_on_disk(b->host.parts, req);
	}
	for (store_next_event(b->host.store, &ev); ev.kind != STORE_NONE;
	     store_next_event(b->host.store, &ev)) {
		switch (ev.kind) {
		case STORE_SYNCED:
			part_on_synced(b->host.parts, completion_of(ev.token));
			break;
		/* The store has written its sentences into the log. */
		case STORE_FAILED:
			LOG_AT(LOG_ERROR, "broker", ev.err, "stopping after a storage failure");
			return -EIO;
		case STORE_OPENED:
			part_on_opened(b->host.parts, &ev);
			break;
		case STORE_DAMAGED:
			broker_note(b, ev.err, 0, ev.file, ev.sentence);
			trash_wake(&b->trash); /* for dropped_keep() */
			break;
		case STORE_STALL:
			if (ev.err)
				broker_note(b, ev.err, 0, "metrics", ev.sentence);
			break;
		case STORE_START_RAISED:
			if (ev.plog)
				tiering_on_raised(b->host.tiering, ev.plog->topic_id,
						  ev.plog->partition);
			break;
		case STORE_CLOCK:
			if (ev.err)
				broker_note(b, ev.err, 0, "clock", ev.sentence);
			break;
		case STORE_KEYS_READY:
			if (ev.plog && ev.plog->has_misplaced_key)
				key_guard_on_stray(b, ev.plog->topic_id, ev.plog->partition);
			parts_on_drained(b->host.parts);
			break;
		case STORE_DRAINED:
			parts_on_drained(b->host.parts);
			break;
		case STORE_SPACE:
		case STORE_NONE:
			break;
		}
	}
	return 0;
}

/* Logs that nobody has used are opened bit by bit: they too have retention, and may have faults to
 * tell. */
static bool open_some(struct broker *b)
{
	int64_t share =
		b->host.mono_us - b->request_us < OPEN_QUIET_US ? OPEN_SHARE_BUSY : OPEN_SHARE;
	struct be_topic *t = serials_from(&b->host.topics, b->host.open_serial);
	struct be_partition *p;
	struct be_why why;
	int64_t began_us;

	/* Topics of which the log is still being read may be gone by its end, and others have their
	 * names and directories. */
	if (!b->host.ready)
		return false;
	/* After a kill each open waits for the device: requests must not wait for thousands. */
	if (!t || b->host.mono_us < b->open_due_us)
		return t;
	began_us = host_mono_us();
	for (unsigned n = 0; n < OPEN_BATCH && t;
	     t = serials_from(&b->host.topics, b->host.open_serial)) {
		if (t->serial != b->host.open_serial)
			b->open_partition = 0;
		b->host.open_serial = t->serial;
		if (b->open_partition >= t->part_cnt) {
			b->host.open_serial++;
			b->open_partition = 0;
			continue;
		}
		/* What fails was logged; whoever uses the partition is told again. */
		p = t->parts[b->open_partition++];
		if (p->is_elsewhere)
			continue;
		n += part_has_log(p) || !part_open(READ_NOW, p, &why);
		if (host_mono_us() - began_us > OPEN_SLICE_US)
			break;
	}
	b->open_due_us = began_us + share * (host_mono_us() - began_us);
	return t;
}

/* A single broker tries this once. After a failure, the next start or `finalize` repeats it. */
static void finalize_alone(struct broker *b)
{
	struct be_why why = { 0 };
	int r;

	if (b->host.cluster || b->follower || b->has_finalized)
		return;
	b->has_finalized = true;
	r = cluster_finalize(&b->host, true, NULL, &why);
	if (r && r != -EINPROGRESS)
		broker_note(b, r, 0, "cluster/control",
			    "cannot finalize the upgrade; write finalize");
}

/* The tables of the key indexes and the spooled appends may each take a sixteenth of the budget. */
static void charge_store(struct broker *b)
{
	struct key_pool *pool = store_key_pool(b->host.store);
	struct memory *m = &b->host.memory;
	const uint64_t bytes = key_pool_memory(pool) + store_spool_bytes(b->host.store);

	if (m->limit) {
		pool->bytes_max = MIN(pool->bytes_max, m->limit / 16);
		store_limit_spool(b->host.store, m->limit / 16);
	}
	if (bytes > b->store_bytes)
		memory_charge(m, MEMORY_STATE, UINT32_MAX, bytes - b->store_bytes);
	else if (bytes < b->store_bytes)
		memory_release(m, MEMORY_STATE, UINT32_MAX, b->store_bytes - bytes);
	b->store_bytes = bytes;
}

void broker_tick(struct broker *b)
{
	struct timers *timers = &b->host.timers;
	int64_t mono = b->host.mono_us / 1000, began_us = host_mono_us();
	int64_t spent_us;

	stopwatch_learn(&b->host.parts->clock, began_us);
	store_tick(b->host.store, b->host.wall_ms, mono);
	charge_store(b);
	spent_us = host_mono_us() - began_us;
	if (b->host.mono_us - b->request_us < OPEN_QUIET_US) {
		store_rest_cleaning(b->host.store, mono + 1 + CLEAN_REST_BUSY * spent_us / 1000);
		store_rest_indexing(b->host.store, mono + 1 + 2 * spent_us / 1000);
	}
	producers_tick(b->host.producers, mono);
	transactions_tick(b->host.transactions, store_steady_ms(b->host.store), mono);
	horizons_tick(&b->horizons, &b->host, mono);
	if (b->host.ready && b->host.fs)
		finalize_alone(b);
	broker_health_tick(b);
	key_guard_tick(b);
	if (open_some(b))
		timers_wake_at(timers, MAX(mono + 2, b->open_due_us / 1000));
	if (b->host.cluster)
		timers_wake_at(timers, cluster_deadline(b->host.cluster));
	timers_wake_at(timers, parts_tier_tick(b->host.parts, mono));
	timers_wake_at(timers, store_has_event(b->host.store) ? 0 : store_deadline(b->host.store));
}

/* A failed reload returns to the previous binary, so a reload finalizes only once it serves. */
static int raise_version(struct broker *b, char *ret_message)
{
	bool is_reload = b->host.options->relay && b->host.options->relay->device >= 0;
	struct be_why why = { 0 };
	int r;

	if (metadata_version(host_metadata(&b->host)) >= WIRE_OLDEST) {
		if (!is_reload)
			finalize_alone(b);
		return 0;
	}
	r = cluster_raise_alone(&b->host, !is_reload, &why);
	snprintf(ret_message, SENTENCE_MAX, "%.*s", SENTENCE_MAX - 1, why.text);
	return r == -EINPROGRESS ? 0 : r;
}

static int register_broker(struct broker *b, char *sentence)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_broker *self = metadata_find_broker(md, b->host.options->node);
	struct metadata_cmd cmd = { .kind = METADATA_BROKER, .node = b->host.options->node };
	int r;

	b->host.incarnation = self ? self->incarnation + 1 : 1;
	cmd.incarnation = b->host.incarnation;
	cmd.defaults_to_producer = !metadata_generation(md);
	memcpy(cmd.directory_id, store_directory_id(b->host.store), 16);
	snprintf(cmd.rack, sizeof(cmd.rack), "%s", b->host.options->rack);
	cmd.time_ms = clock_read_ms(CLOCK_REALTIME);
	r = raise_version(b, sentence)
		    ?: metalog_propose(b->host.meta, &cmd, cmd.time_ms, NULL, sentence);
	if (r != -EINPROGRESS)
		return r ? r : -EINVAL;
	return 0;
}

/* The controller checks this at the registration too, but brokers that have each other's
 * directories cannot elect a controller. */
static int check_node(const struct host *host, char *ret_message)
{
	const struct raft_members *members = raft_members(quorum_raft(host->meta));
	uint32_t owner = 0;

	for (unsigned i = 0; i < members->cnt && owner != host->options->node; i++) {
		uint32_t node = quorum_node(members->v[i].id);

		if (members->v[i].id == quorum_id(node, store_directory_id(host->store)))
			owner = node;
	}
	if (!owner || owner == host->options->node)
		return 0;
	return sentence_refuse(ret_message, "this data directory belongs to node %u, not %u", owner,
			       host->options->node);
}

static int open_metadata(struct broker *b, char *sentence)
{
	struct quorum_options quorum;
	int r;

	if (b->host.cluster) {
		cluster_serve(b->host.cluster, &b->host, &quorum);
		r = metalog_open_quorum(b->host.store, on_applied, b, &quorum,
					b->host.mono_us / 1000, &b->host.meta, sentence);
		return r ?: check_node(&b->host, sentence);
	}
	r = metalog_open(b->host.store, on_applied, b, &b->host.meta, sentence);
	if (!r && b->host.options->bucket) {
		/* A bucket mount neither uploads nor deletes. */
		tiering_stop(b->host.tiering);
		return follower_open(&b->host, &b->follower, sentence);
	}
	if (r || metadata_members(host_metadata(&b->host))->cnt < 2)
		return r;
	snprintf(sentence, SENTENCE_MAX,
		 "the data directory belongs to a cluster; start the broker with --listen, and "
		 "with --cluster or the addresses that it has stored");
	return -EINVAL;
}

/* Whether it goes on with the mount, and so with the registration, of the process before: nothing
 * that was told since can be lost, for the machine has not stopped. */
static bool goes_on(struct broker *b)
{
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(&b->host), b->host.options->node);

	if (b->host.cluster || !b->host.options->relay || b->host.options->relay->device < 0 ||
	    b->host.report.is_remounted || !self ||
	    strcmp(self->rack, b->host.options->rack) != 0 ||
	    metadata_version(host_metadata(&b->host)) < WIRE_OLDEST)
		return false;
	b->host.incarnation = self->incarnation;
	b->host.ready = true;
	return true;
}

int broker_take_up(struct broker *b, char *sentence)
{
	struct relay *relay = b->host.options->relay;
	bool is_same = goes_on(b);
	/* A failover is like a crash: the previous coordinator's last writes may be lost. */
	bool is_clean = !b->host.cluster && (b->host.report.clean || is_same);
	int r = b->host.parts->is_rejoining ? 0 : broker_sweep(&b->host);

	b->host.has_kept_files = !b->host.cluster && relay && relay->device >= 0;
	b->host.group_serials = relay ? &relay->m->groups : NULL;
	serials_settle(&b->host.topics);
	if (!r && b->orphans) {
		snprintf(sentence, SENTENCE_MAX,
			 "the data directory has partitions, but its metadata log is empty: "
			 "restore %s-0",
			 METALOG_TOPIC);
		r = -EIO;
	}
	/* In a cluster it is registered by now. */
	if (!r && !b->host.cluster && !is_same && !b->follower)
		r = register_broker(b, sentence);
	if (!r)
		r = coordinator_open(&b->host, is_clean, &queue_hooks, &b->host.groups, sentence);
	if (!r)
		r = producers_open(&b->host, &b->host.producers, sentence);
	if (!r)
		r = transactions_open(&b->host, &b->host.transactions, sentence);
	if (r && !*sentence)
		snprintf(sentence, SENTENCE_MAX, "the broker cannot be registered: %s",
			 log_errno_name(r));
	return r;
}

static int check_version(const struct broker *b, char *ret_message)
{
	if (metadata_version(host_metadata(&b->host)) <= wire_newest())
		return 0;
	return sentence_fail(ret_message, -EPROTONOSUPPORT,
			     "the upgrade to a newer release is finalized: install it again");
}

int broker_start(struct broker *b, const struct broker_options *options, struct disk *disk,
		 struct store *store, struct cluster *cluster,
		 const struct store_open_report *report, char *sentence)
{
	struct part_events events = { .ctx = b,
				      .now_ms = stamp,
				      .term = producers_term,
				      .on_risen = on_risen,
				      .on_open = on_open,
				      .hurry = hurry,
				      .check = check_value };
	int r;

	*b = (struct broker){ .host = { .ops = &broker_host_ops,
					.mount = &broker_mount_ops,
					.options = options,
					.config = options->config,
					.disk = disk,
					.store = store,
					.cluster = cluster,
					.report = *report },
			      .started_ms = clock_read_ms(CLOCK_REALTIME) };
	cluster_part_events(&events);
	tiering_part_events(&events);
	list_init(&b->notes);
	limiter_init(&b->host.limiter);
	memory_init(&b->host.memory, (uint64_t)options->config.memory_bytes);
	list_init(&b->trims);
	trash_init(&b->trash, &b->host);
	shared_settings_init(&b->shared, &b->host);
	b->audit.host = &b->host;
	b->has_failed_reload = options->relay && options->relay->m->reload == RELAY_REFUSED;
	streams_init(&b->streams, hash_xxh3(store_directory_id(store), 16) | 1, geteuid());
	b->host.front = &b->front;
	kafka_init(&b->front, &b->host, &b->streams);
	broker_clock(b);
	b->busiest.sampled_us = b->host.mono_us;
	r = counters_open(&b->counters, options->relay);
	r = r ?: broker_health_init(b) ?: scrape_init(b);
	b->host.values = &b->values;
	b->reports = gateway_reports_new(&b->host, &b->streams, be_text);
	b->host.schemas = schemas_new(&b->host);
	b->host.tiering = tiering_new(&b->host);
	b->host.mirrors = mirrors_new(&b->host);
	if (!r && (!b->host.schemas || !b->host.tiering || !b->host.mirrors || !b->reports))
		r = -ENOMEM;
	r = r ?: broker_bucket_open(b, sentence);
	r = r ?: parts_new(store, disk, &events, &b->host.parts);
	if (!r) {
		host_apply_quarantine(&b->host);
		if (cluster)
			part_kept_load(b->host.parts);
		b->host.parts->bucket = b->host.bucket;
		b->host.parts->timers = &b->host.timers;
		b->host.parts->lag_ms = options->config.replica_lag_ms;
		b->host.parts->timeout_ms = options->config.request_timeout_ms;
		r = open_metadata(b, sentence);
	}
	r = r ?: check_version(b, sentence);
	if (!r && *sentence)
		broker_note(b, -EIO, 0, METALOG_TOPIC, sentence);
	if (!r)
		*sentence = '\0';
	if (!r)
		b->host.parts->leader_epoch = (int32_t)metalog_term(b->host.meta);
	if (r)
		return r;
	broker_topics_init(b);
	metalog_watch(b->host.meta, setting_log_on_applying);
	broker_settings_warn(b);
	/* What a cluster has agreed on is known when the broker is ready. */
	return cluster ? cluster_begin(cluster) : broker_take_up(b, sentence);
}

void broker_fini(struct broker *b)
{
	/* One that was never started has no list. */
	if (b->notes.next)
		LIST_FOREACH_SAFE(pos, tmp, &b->notes)
			note_free(LIST_ENTRY(pos, struct broker_note, link));
	if (b->trims.next)
		control_trims_free(b);
	broker_health_fini(b);
	scrape_fini(b);
	trash_fini(&b->trash);
	setting_log_fini(&b->setting_log);
	shared_settings_fini(&b->shared);
	counters_fini(&b->counters);
	horizons_fini(&b->horizons);
	timer_cancel(&b->key_erasure.step);
	letter_erasures_free(b);
	parts_drop_waiters(b->host.parts);
	if (b->front.host)
		streams_fini(&b->streams);
	gateway_reports_free(b->reports);
	busiest_fini(&b->busiest);
	kafka_fini(&b->front);
	limiter_fini(&b->host.limiter);
	transactions_free(b->host.transactions);
	b->host.transactions = NULL;
	coordinator_free(b->host.groups);
	b->host.groups = NULL;
	producers_free(b->host.producers);
	b->host.producers = NULL;
	mirrors_free(b->host.mirrors);
	follower_free(b->follower);
	tiering_free(b->host.tiering);
	schemas_free(b->host.schemas);
	values_fini(&b->values);
	host_topics_fini(&b->host);
	parts_free(b->host.parts);
	metalog_free(b->host.meta);
	broker_bucket_close(b);
	memory_fini(&b->host.memory);
}
