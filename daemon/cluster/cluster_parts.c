/*
 * Connects replicated partitions to the cluster. Passes them their metadata, and
 * sends and dispatches their messages.
 */
#include "daemon/cluster/cluster_delays.h"
#include "daemon/cluster/cluster_impl.h"
#include "replication/keys/part_erase.h"
#include "replication/replica/part_inspect.h"

#include "lib/base/log.h"
#include "replication/driver.h"
#include "store/replica/copy.h"
#include "store/replica/sequences.h"

#include <errno.h>

/* Maximum number of ISR changes in one command. */
#define INSYNC_MAX 1000U
/* While this many proposals are not applied, ISR changes are collected for the next command. */
#define PROPOSALS_MAX 4U
/* Further changes are dropped. Their replicas repeat them. */
#define COLLECTED_MAX 65536U
/* The interval at which leaders broadcast reassignment progress. */
#define MOVES_MS 500

static struct cluster *cluster_of(void *ctx)
{
	return ((struct host *)ctx)->cluster;
}

/* Whether copies of records say how old they are; see part_may_restore_erased(). */
static bool uses_stamps(const struct cluster *c, const struct be_partition *p)
{
	return p->topic->erasure.has_begun &&
	       metadata_version(host_metadata(c->host)) >= SINCE_STAMPED_COPIES;
}

static uint64_t stamp_of(const struct cluster *c, const struct be_partition *p)
{
	return uses_stamps(c, p) ? metadata_applied_index(host_metadata(c->host)) : 0;
}

static const struct wire_partition *address_of(struct cluster *c, const struct be_partition *p)
{
	memcpy(c->out_part.topic_id, p->topic->id, 16);
	c->out_part.partition = p->number;
	return &c->out_part;
}

static void send_fetch(void *ctx, struct be_partition *p, uint32_t node,
		       const struct replica_fetch *f)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_fetch(&c->out, address_of(c, p), f);
	cluster_send(c, node);
}

static bool is_plain(const uint8_t *data, size_t len)
{
	size_t table_len = sequences_encoded_len(data, len);

	return !copy_has_compressed(data + table_len, len - table_len);
}

static void send_records(void *ctx, struct be_partition *p, uint32_t node,
			 const struct replica_answer *a, const void *batches, size_t len)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_records(&c->out, address_of(c, p), stamp_of(c, p), a);
	compress_send(c, node, batches, len,
		      compress_is_wanted(c, node, len) && is_plain(batches, len));
}

static void send_append(void *ctx, struct be_partition *p, uint32_t node,
			const struct append_head *h, const void *data, size_t len)
{
	struct cluster *c = cluster_of(ctx);
	struct append_head plain;

	/* An older leader gets an ordinary append without records, so it grants every claim. */
	if (h->is_by_key && !h->cnt && cluster_peer_version(c, node) < SINCE_KEY_CLAIMS) {
		plain = *h;
		plain.origin = APPEND_BROKER;
		plain.is_by_key = false;
		h = &plain;
		len = 0;
	}
	wire_put_append(&c->out, address_of(c, p), h);
	compress_send(c, node, data, len, !h->is_compressed && compress_is_wanted(c, node, len));
}

static void send_append_response(void *ctx, struct be_partition *p, uint32_t node,
				 const struct append_answer *a)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_appended(&c->out, address_of(c, p), a);
	cluster_send(c, node);
}

static void send_log_end(void *ctx, struct be_partition *p, int32_t last_epoch, int64_t end)
{
	struct cluster *c = cluster_of(ctx);
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(c->host), p->topic->id);
	uint32_t node = quorum_controller(c->host->meta);
	struct wire_claim claim = { .last_epoch = last_epoch, .end = end };

	if (!mt || !mt->partitions || !node)
		return;
	claim.version = mt->partitions[p->number].version;
	if (node == c->self.node) {
		lead_on_claim(c, p, node, &claim);
		return;
	}
	wire_put_claim(&c->out, address_of(c, p), &claim);
	cluster_send(c, node);
}

static void send_read_request(void *ctx, struct be_partition *p, uint32_t node,
			      const struct query *l)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_query(&c->out, address_of(c, p), l);
	cluster_send(c, node);
}

static void send_read_response(void *ctx, struct be_partition *p, uint32_t node,
			       const struct query_answer *a, const void *data, size_t len)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_result(&c->out, address_of(c, p), a);
	cluster_send_with(c, node, data, len);
}

static void send_trim(void *ctx, struct be_partition *p, uint32_t node, int64_t offset)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_offset(&c->out, WIRE_TRIM, address_of(c, p), offset);
	cluster_send(c, node);
}

static void send_trimmed(void *ctx, struct be_partition *p, uint32_t node, int64_t start)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_offset(&c->out, WIRE_TRIMMED, address_of(c, p), start);
	cluster_send(c, node);
}

static void send_repair_request(void *ctx, struct be_partition *p, uint32_t node, int64_t offset)
{
	struct cluster *c = cluster_of(ctx);
	int64_t purged_end = 0;

	if (part_purged_end(p, offset, &purged_end))
		return;
	wire_put_damage(&c->out, address_of(c, p), offset, purged_end);
	cluster_send(c, node);
}

static void send_repair_response(void *ctx, struct be_partition *p, uint32_t node,
				 const void *batches, size_t len)
{
	struct cluster *c = cluster_of(ctx);

	wire_put_repair(&c->out, address_of(c, p), stamp_of(c, p));
	cluster_send_with(c, node, batches, len);
}

/* ---- Reassignment progress ---- */

/* Each leaving replica is replaced by a full copy of the log. The missing bytes are estimated from
 * offsets, to avoid looking up positions. */
static void measure_move(const struct be_partition *p, const struct metadata_partition *mp,
			 struct wire_move *ret)
{
	const struct replica *r = part_leader_state(p);
	uint64_t size = part_log(p).end_pos - part_log(p).start_pos, missing = 0;
	uint64_t all = size * (unsigned)__builtin_popcount(mp->leaving);
	int64_t cnt = MAX(r->end - r->start, 1);

	for (unsigned i = 0; i < mp->replica_cnt && i < r->set.cnt; i++) {
		int64_t has = MIN(MAX(r->peers[i].end - r->start, 0), cnt);

		if (!((mp->leaving | mp->in_sync) >> i & 1))
			missing += size - size / (uint64_t)cnt * (uint64_t)has;
	}
	*ret = (struct wire_move){ .bytes = all - MIN(missing, all), .of_bytes = all };
}

static void broadcast_progress(struct cluster *c, struct be_partition *p,
			       const struct metadata_partition *mp)
{
	struct wire_move m;

	measure_move(p, mp, &m);
	part_on_move(p, m.bytes, m.of_bytes);
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		wire_put_move(&c->out, address_of(c, p), &m);
		cluster_send(c, c->peers[i].node);
	}
}

void parts_tell_moves(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *mt;

	if (c->mono_ms - c->moves_ms < MOVES_MS || c->no_moves_index == metadata_applied_index(md))
		return;
	c->moves_ms = c->mono_ms;
	c->no_moves_index = metadata_applied_index(md);
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		struct be_topic *t = host_stored_topic(c->host, mt->id);

		for (uint32_t k = 0; mt->partitions && t && k < MIN(t->part_cnt, mt->partition_cnt);
		     k++) {
			if (!mt->partitions[k].leaving)
				continue;
			c->no_moves_index = 0;
			if (part_is_led(t->parts[k]))
				broadcast_progress(c, t->parts[k], &mt->partitions[k]);
		}
	}
}

/* Such a response counts as lost, so its request is repeated. */
static bool is_stale_copy(const struct cluster *c, const struct be_partition *p,
			  const struct wire_message *m)
{
	return (m->kind == WIRE_RECORDS || m->kind == WIRE_REPAIR) && m->len && uses_stamps(c, p) &&
	       part_may_restore_erased(p, m->kind == WIRE_RECORDS ? m->answer.end : 0, m->stamp);
}

void parts_on_message(struct cluster *c, uint32_t node, const struct wire_message *m)
{
	struct be_topic *t = host_stored_topic(c->host, m->part.topic_id);
	struct be_partition *p;

	if (!t || m->part.partition >= t->part_cnt)
		return;
	p = t->parts[m->part.partition];
	if (is_stale_copy(c, p, m))
		return;
	if (m->kind == WIRE_FETCH && m->fetch.node == node)
		part_on_fetch(p, &m->fetch);
	else if (m->kind == WIRE_RECORDS)
		part_on_records(p, node, &m->answer, m->data, m->len);
	else if (m->kind == WIRE_APPEND)
		part_on_append(p, node, &m->append, m->data, m->len);
	else if (m->kind == WIRE_APPENDED)
		part_on_answer(p, &m->appended);
	else if (m->kind == WIRE_CLAIM)
		lead_on_claim(c, p, node, &m->claim);
	else if (m->kind == WIRE_TRIM)
		part_on_trim(p, node, m->trim);
	else if (m->kind == WIRE_TRIMMED)
		part_on_trimmed(p, node, m->trim);
	else if (m->kind == WIRE_QUERY)
		part_on_query(p, node, &m->query);
	else if (m->kind == WIRE_RESULT)
		part_on_response(p, &m->result, m->data, m->len);
	else if (m->kind == WIRE_DAMAGE)
		part_on_repair_query(p, node, m->damaged_off, m->purged_end);
	else if (m->kind == WIRE_REPAIR)
		part_on_repair(p, node, m->data, m->len);
	else if (m->kind == WIRE_MOVE)
		part_on_move(p, m->move.bytes, m->move.of_bytes);
}

/* ---- ISR changes ---- */

static void send_propose(void *ctx, struct be_partition *p, const struct replica_proposal *what)
{
	static const uint8_t changes[] = {
		[REPLICA_JOIN] = METADATA_INSYNC_JOIN,	     [REPLICA_DROP] = METADATA_INSYNC_DROP,
		[REPLICA_FLUSHED] = METADATA_INSYNC_FLUSHED, [REPLICA_TRIM] = METADATA_INSYNC_TRIM,
		[REPLICA_QUORUM] = METADATA_INSYNC_QUORUM,
	};
	struct cluster *c = cluster_of(ctx);
	struct metadata_insync change = { .partition = p->number,
					  .epoch = what->epoch,
					  .version = what->version,
					  .node = what->node,
					  .what = changes[what->what],
					  .offset = what->offset };
	struct metadata_cmd cmd = { .kind = METADATA_LEAD,
				    .partition = p->number,
				    .version = what->version,
				    .node = what->node };

	if (what->what == REPLICA_QUORUM)
		change.node = what->quorum.members | (uint32_t)what->quorum.slack << 8;
	if (what->what != REPLICA_LEAD) {
		memcpy(change.topic_id, p->topic->id, 16);
		if (c->changes.len < COLLECTED_MAX * sizeof(change))
			buf_put(&c->changes, &change, sizeof(change));
		return;
	}
	if (quorum_unapplied_cnt(c->host->meta) >= ELECTIONS_MAX)
		return;
	memcpy(cmd.topic_id, p->topic->id, 16);
	LOG_AT(LOG_INFO, p->topic->name, 0,
	       "the local disk is full: asking broker %u to lead partition %u", what->node,
	       p->number);
	/* If the proposal is lost, the replica repeats it. */
	if (host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
		return;
}

/* If the proposal fails or is lost, the replicas repeat their changes. */
static void propose_insync(struct cluster *c, const struct metadata_insync *v, size_t cnt)
{
	struct metadata_cmd cmd = { .kind = METADATA_INSYNC,
				    .node = c->self.node,
				    .insync_cnt = (uint16_t)cnt };
	struct buf mem = { 0 };

	for (size_t i = 0; i < cnt; i++)
		metadata_put_insync(&mem, &v[i]);
	cmd.insync = mem.data;
	if (!buf_err(&mem) && host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
		LOG_AT(LOG_DEBUG, "cluster", 0, "cannot propose %zu ISR changes", cnt);
	buf_fini(&mem);
}

void parts_propose(struct cluster *c)
{
	while (c->changes.len && quorum_unapplied_cnt(c->host->meta) < PROPOSALS_MAX) {
		size_t cnt =
			MIN(c->changes.len / sizeof(struct metadata_insync), (size_t)INSYNC_MAX);

		propose_insync(c, (const struct metadata_insync *)c->changes.data, cnt);
		buf_consume(&c->changes, cnt * sizeof(struct metadata_insync));
	}
	if (!c->changes.len)
		buf_fini(&c->changes);
	c->changes.err = 0;
}

static int64_t read_clock(void *ctx)
{
	return host_mono_us() / 1000;
}

static bool is_reachable(void *ctx, uint32_t node)
{
	return cluster_is_reachable(cluster_of(ctx), node);
}

static int check_placement(void *ctx, const struct be_partition *p)
{
	const struct cluster *c = cluster_of(ctx);

	if (cluster_is_isolated(c->host))
		return cluster_is_cut_off(c->host, p) ? -EHOSTUNREACH : 0;
	/* The majority may have started just now, however long this broker has waited. */
	if (c->host->parts->is_rejoining)
		return -EAGAIN;
	return c->mono_ms - c->controller_ms < c->o->config.request_timeout_ms ? -EAGAIN
									       : -EHOSTUNREACH;
}

static bool has_room(void *ctx, uint32_t node)
{
	return cluster_has_room(cluster_of(ctx), node);
}

static bool is_relayed(void *ctx, uint32_t node)
{
	const struct peer *p = cluster_peer(cluster_of(ctx), node);

	return p && p->via;
}

static bool confirm(void *ctx)
{
	struct cluster *c = cluster_of(ctx);
	struct metadata_cmd cmd = { .kind = METADATA_INSYNC, .node = c->self.node };

	return host_propose(c->host, &cmd, &c->confirmed, NULL) == -EINPROGRESS;
}

/* ---- Applying the metadata ---- */

static void fill_set(const struct cluster *c, const struct metadata_topic *mt, uint32_t number,
		     struct replica_set *ret)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_partition *mp = &mt->partitions[number];

	*ret = (struct replica_set){ .leader = mp->leader,
				     .epoch = mp->epoch,
				     .version = mp->version,
				     .min_insync = metadata_min_insync(mt, number),
				     .cnt = mp->replica_cnt,
				     .slack = mp->slack,
				     .wanted_slack = metadata_wanted_slack(md, mt, mp),
				     .trim_epoch = mp->trim_epoch,
				     .trim_offset = mp->trim_offset };
	ret->awaits_flush = mp->flush == METADATA_FLUSH_PENDING;
	ret->elects_survivor = mp->flush == METADATA_FLUSH_COMPLETE || mt->is_internal;
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		const struct metadata_broker *b = metadata_find_broker(md, mp->replicas[i]);

		ret->v[i] = (struct replica_member){ .node = mp->replicas[i],
						     .incarnation = b ? b->incarnation : 0,
						     .in_sync = mp->in_sync >> i & 1,
						     .is_marked = mp->marked >> i & 1,
						     .has_synced = mp->has_synced >> i & 1,
						     .is_live = b && b->is_live };
		ret->v[i].is_lagging =
			mp->leader == c->self.node && probes_is_on_probation(c, mp->replicas[i]);
		ret->v[i].is_moving = mp->leaving && !((mp->joined | mp->leaving) >> i & 1);
	}
}

/* Saved metadata may name leaders and replicas that were replaced long ago. */
static bool is_outdated(const struct host *host)
{
	return host->parts->is_rejoining && !host->ready;
}

static bool get_placement(void *ctx, const struct be_partition *p, struct replica_set *ret)
{
	const struct host *host = ctx;
	const struct metadata *md = host_metadata(host);
	const struct metadata_topic *mt = metadata_find_topic_id(md, p->topic->id);

	if (!mt || !mt->partitions || is_outdated(host))
		return false;
	fill_set(host->cluster, mt, p->number, ret);
	return true;
}

void cluster_part_events(struct part_events *events)
{
	events->mono_ms = read_clock;
	events->ask = send_fetch;
	events->give = send_records;
	events->send = send_append;
	events->answer = send_append_response;
	events->claim = send_log_end;
	events->query = send_read_request;
	events->respond = send_read_response;
	events->trim = send_trim;
	events->trimmed = send_trimmed;
	events->ask_repair = send_repair_request;
	events->give_repair = send_repair_response;
	events->propose = send_propose;
	events->confirm = confirm;
	events->placement = get_placement;
	events->is_reachable = is_reachable;
	events->check_placement = check_placement;
	events->has_room = has_room;
	events->is_relayed = is_relayed;
	events->may_move = throttle_allows;
	events->moved = throttle_charge;
	events->acknowledged = delays_on_acknowledged;
}

static void place(struct cluster *c, struct be_topic *t, uint32_t first, uint32_t end)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *mt = metadata_find_topic_id(md, t->id);

	for (uint32_t i = first; mt && mt->partitions && i < end; i++) {
		const struct metadata_partition *mp = &mt->partitions[i];
		struct be_partition *p = t->parts[i];
		struct replica_set s;

		if (is_outdated(c->host)) {
			if (part_restore(p, metadata_replica(mp, c->self.node)))
				return;
			continue;
		}
		p->is_elsewhere = !metadata_replica(mp, c->self.node);
		if (p->is_elsewhere && part_on_dormant(p, mp->leader, mp->epoch))
			continue;
		fill_set(c, mt, i, &s);
		/* Without memory, the replica stays out of sync until the next change. */
		if (part_on_set(p, c->host->incarnation, &s))
			return;
	}
}

void cluster_on_everywhere(struct cluster *c, uint64_t index)
{
	quorum_on_everywhere(c->host->meta, index);
	if (index >= metadata_applied_index(host_metadata(c->host)))
		parts_on_everywhere(c->host->parts);
}

void cluster_begin_anew(struct cluster *c)
{
	struct parts *all = c->host->parts;

	all->is_new = true;
	cluster_on_placed(c, NULL);
	all->is_new = false;
	parts_keep(all);
}

void cluster_on_placed(struct cluster *c, struct be_topic *t)
{
	/* The group coordinator may have changed, so check that in the next step. */
	c->tended_ms = INT64_MIN / 2;
	if (t) {
		place(c, t, 0, t->part_cnt);
		return;
	}
	for (size_t i = 0; i < c->host->topics.cnt; i++) {
		t = c->host->topics.v[i].what;
		if (t && !t->deleted)
			place(c, t, 0, t->part_cnt);
	}
}

void parts_on_insync(void *ctx, const struct metadata_cmd *cmd)
{
	struct cluster *c = ctx;

	for (unsigned i = 0; i < cmd->insync_cnt; i++) {
		struct metadata_insync change;
		struct be_topic *t;

		metadata_get_insync(cmd, i, &change);
		t = host_stored_topic(c->host, change.topic_id);
		if (!t || t->deleted || change.partition >= t->part_cnt)
			continue;
		if (c->host->ready)
			cluster_on_elected(c, t, change.partition);
	}
}

void cluster_on_session_ended(struct cluster *c)
{
	c->has_changed_brokers = true;
}

void cluster_on_elected(struct cluster *c, struct be_topic *t, uint32_t partition)
{
	PRE(partition < t->part_cnt);
	c->tended_ms = INT64_MIN / 2;
	place(c, t, partition, partition + 1);
}
