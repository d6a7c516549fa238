/*
 * The replicas, ISR and leader of each partition in a cluster.
 *
 * A command records only an event: a broker has started, its session has ended, a replica has
 * caught up, or a topic needs more replicas. This file derives the effect on the partitions, so
 * every broker that applies the command gets the same result. The rules are in metadata_settle(),
 * which runs on each affected partition.
 *
 * A replica that is being moved is *leaving*. It stays, and may even lead, until replication.factor
 * other replicas are in sync.
 *
 * An in-sync replica has every acknowledged record. Leaders are therefore elected from the ISR, and
 * the ISR shrinks only if enough live, unmarked members remain. A replica is *marked* if it may
 * have lost records when it starts. The mark is cleared when the leader reports that it has caught
 * up. A leader's report carries the epoch and version that it knew, and is ignored if either has
 * changed. While a partition has *slack*, only such a report removes a member of its ISR; see
 * docs/internals/replication.md#syncing.
 *
 * Some rules look minor, but a model of this protocol lost records without them.
 */
#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "raft/metadata/metadata_state.h"

#include <stdio.h>

/* The default replication factor, if there are that many brokers. */
#define FACTOR_DEFAULT 3U

static unsigned cnt_of(uint8_t set)
{
	return (unsigned)__builtin_popcount(set);
}

static uint8_t all_of(const struct metadata_partition *p)
{
	return (uint8_t)((1U << p->replica_cnt) - 1);
}

/* ---- Queries ---- */

unsigned metadata_factor(const struct metadata *md, const struct metadata_topic *t)
{
	unsigned wanted = t->own.set[TOPIC_REPLICATION_FACTOR] ? (unsigned)t->own.replication_factor
							       : FACTOR_DEFAULT;

	return md->is_cluster ? MIN(wanted, metadata_keeper_cnt(md)) : 1;
}

/* Replicas that are not leaving. */
static unsigned staying_cnt(const struct metadata_partition *p)
{
	return cnt_of(all_of(p) & (uint8_t)~p->leaving);
}

/* The default is a majority. Replicas that were never in sync are not counted, so adding replicas
 * never makes a topic read-only. A leaving replica and its replacement count as one. */
static unsigned min_insync(const struct metadata_topic *t, const struct metadata_partition *p)
{
	return t->own.set[TOPIC_MIN_INSYNC_REPLICAS]
		       ? (unsigned)t->own.min_insync_replicas
		       : MIN(cnt_of(p->joined), staying_cnt(p)) / 2 + 1;
}

unsigned metadata_min_insync(const struct metadata_topic *t, uint32_t partition)
{
	PRE(t->partitions && partition < t->partition_cnt);
	return min_insync(t, &t->partitions[partition]);
}

uint32_t metadata_preferred(const struct metadata_partition *p)
{
	uint8_t staying = all_of(p) & (uint8_t)~p->leaving;

	return p->replicas[staying ? __builtin_ctz(staying) : 0];
}

uint8_t metadata_replica(const struct metadata_partition *p, uint32_t node)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (p->replicas[i] == node)
			return (uint8_t)(1U << i);
	return 0;
}

/* The members of the set whose brokers have a session. */
static uint8_t live(const struct metadata *md, const struct metadata_partition *p, uint8_t set)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (set >> i & 1 && !metadata_broker(md, p->replicas[i])->is_live)
			set &= (uint8_t)~(1U << i);
	return set;
}

uint8_t metadata_fit(const struct metadata *md, const struct metadata_partition *p)
{
	return live(md, p, p->in_sync & (uint8_t)~p->marked);
}

uint8_t metadata_adding(const struct metadata *md, const struct metadata_partition *p)
{
	uint8_t fresh = all_of(p) & (uint8_t)~(p->joined | p->leaving);

	return p->leaving ? fresh : live(md, p, fresh);
}

uint8_t metadata_electable(const struct metadata *md, const struct metadata_partition *p)
{
	uint8_t fit = metadata_fit(md, p);
	bool has_unmarked = p->in_sync & ~p->marked; /* that member is either down or in `fit` */

	return fit ? fit : live(md, p, has_unmarked ? p->in_sync : all_of(p));
}

/* ---- Survivors: see docs/internals/replication.md#replicas-that-may-have-lost-records ---- */

/* The setting `sync` of a topic in a cluster, which no static broker setting affects. */
static bool metadata_topic_syncs(const struct metadata *md, const struct metadata_topic *t)
{
	if (metadata_version(md) < SINCE_SYNC_DEFAULT)
		return false;
	return t->own.set[TOPIC_SYNC] ? t->own.sync : metadata_syncs_by_default(md);
}

/* A static default of flush.messages does not count. */
static bool flushes_each_record(const struct metadata *md, const struct metadata_topic *t)
{
	if (t->is_internal || metadata_version(md) < SINCE_SURVIVORS)
		return false;
	if (t->own.set[TOPIC_FLUSH_MESSAGES])
		return t->own.flush_messages == 1;
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (md->overrides.values[i] == 1 && override_is_topic_default(i) &&
		    override_topic_setting(i) == TOPIC_FLUSH_MESSAGES)
			return true;
	return false;
}

static bool is_spare(const struct metadata *md, const struct metadata_topic *t,
		     const struct metadata_partition *p, unsigned idx);

uint8_t metadata_wanted_slack(const struct metadata *md, const struct metadata_topic *t,
			      const struct metadata_partition *p)
{
	const unsigned cnt = cnt_of(p->in_sync), quorum = MAX(min_insync(t, p), cnt / 2 + 1);

	if (quorum >= cnt || p->flush != METADATA_FLUSH_COMPLETE ||
	    metadata_version(md) < SINCE_SYNC_QUORUM || flushes_each_record(md, t))
		return 0;
	/* drop_spare() waits until the slack is gone. */
	for (unsigned i = 0; p->replica_cnt > metadata_factor(md, t) && i < p->replica_cnt; i++)
		if (p->replicas[i] != p->leader && is_spare(md, t, p, i))
			return 0;
	return (uint8_t)(cnt - quorum);
}

/* More slack only makes an election wait for more members, so it needs no report. Returns whether
 * the partition has changed, or its leader must lower the slack. */
static bool raise_slack(const struct metadata *md, const struct metadata_topic *t,
			struct metadata_partition *p)
{
	const uint8_t wanted = metadata_wanted_slack(md, t, p);

	if (wanted <= p->slack || metadata_fit(md, p) != p->in_sync)
		return wanted < p->slack;
	p->slack = wanted;
	p->version++;
	return true;
}

bool metadata_update_flush(const struct metadata *md, const struct metadata_topic *t)
{
	bool is_on = metadata_topic_syncs(md, t) || flushes_each_record(md, t), has_changed = false;

	for (uint32_t i = 0; t->partitions && i < t->partition_cnt; i++) {
		struct metadata_partition *p = &t->partitions[i];

		if (is_on == (p->flush != METADATA_FLUSH_OFF)) {
			has_changed |= raise_slack(md, t, p);
			continue;
		}
		p->flush = is_on ? METADATA_FLUSH_PENDING : METADATA_FLUSH_OFF;
		/* This invalidates a leader's report that is still in flight. */
		p->version++;
		has_changed = true;
	}
	return has_changed;
}

uint8_t metadata_survivors(const struct metadata *md, const struct metadata_partition *p)
{
	const uint8_t survivors = live(md, p, p->in_sync & p->has_synced);

	return cnt_of(survivors) > p->slack ? survivors : 0;
}

const char *metadata_risk(const struct metadata *md, const struct metadata_topic *t,
			  const struct metadata_partition *p)
{
	if (metadata_survivors(md, p) && p->flush == METADATA_FLUSH_COMPLETE)
		return "no record is at risk, and a replica that has synced them all will be "
		       "elected";
	if (metadata_survivors(md, p))
		return t->is_internal
			       ? "only unsynced changes are at risk, so consumers may repeat "
				 "records: without its data, start it empty at its old address, or "
				 "use elect all"
			       : "only unsynced records are at risk: without its data, start it "
				 "empty at its old address, or use elect all";
	return NULL;
}

/* ---- Changes to one partition ---- */

static void set_leader(struct metadata_partition *p, uint32_t node)
{
	p->leader = node;
	p->epoch++;
	p->version++;
}

static void add_to_isr(struct metadata_partition *p, uint8_t bit)
{
	p->in_sync |= bit;
	p->joined |= bit;
	p->marked &= (uint8_t)~bit;
	p->has_synced &= (uint8_t)~bit;
}

/* widen() inserts a clear bit at idx, and narrow() removes the bit at idx. */
static uint8_t widen(uint8_t set, unsigned idx)
{
	uint8_t before = set & (uint8_t)((1U << idx) - 1);

	return (uint8_t)(before | (set ^ before) << 1);
}

static uint8_t narrow(uint8_t set, unsigned idx)
{
	uint8_t before = set & (uint8_t)((1U << idx) - 1);

	return (uint8_t)(before | (set >> (idx + 1) << idx));
}

/* The epoch rises too, because a follower must know the new replica list before it fetches. */
static void add_replica(struct metadata_partition *p, uint32_t node, unsigned idx)
{
	PRE(p->replica_cnt < REPLICA_MAX && idx <= p->replica_cnt);
	ARRAY_OPEN_GAP(p->replicas, p->replica_cnt, idx);
	p->replicas[idx] = node;
	p->in_sync = widen(p->in_sync, idx);
	p->marked = widen(p->marked, idx);
	p->has_synced = widen(p->has_synced, idx);
	p->joined = widen(p->joined, idx);
	p->leaving = widen(p->leaving, idx);
	p->epoch++;
	p->version++;
}

void metadata_drop_replica(struct metadata_partition *p, unsigned idx)
{
	p->replica_cnt--;
	memmove(p->replicas + idx, p->replicas + idx + 1,
		(p->replica_cnt - idx) * sizeof(*p->replicas));
	p->replicas[p->replica_cnt] = 0;
	p->in_sync = narrow(p->in_sync, idx);
	p->marked = narrow(p->marked, idx);
	p->has_synced = narrow(p->has_synced, idx);
	p->joined = narrow(p->joined, idx);
	p->leaving = narrow(p->leaving, idx);
	p->version++;
}

/* The index for the next missing replica. It takes the position of a leaving one, and so inherits
 * that one's share of leaders. */
static unsigned next_place(const struct metadata_partition *p, unsigned missing)
{
	unsigned leaving = cnt_of(p->leaving);

	for (unsigned i = 0; i < p->replica_cnt && missing <= leaving; i++)
		if (p->leaving >> i & 1 && leaving-- == missing)
			return i;
	return p->replica_cnt;
}

/* Adds one staying replica. Returns false if the list is full until another replica has left. */
static bool add_missing(struct metadata *md, const struct metadata_topic *t,
			struct metadata_partition *p, unsigned missing)
{
	uint32_t node = metadata_next_broker(md, t, p);
	uint8_t bit = metadata_replica(p, node);

	if (bit) {
		p->leaving &= (uint8_t)~bit;
		p->version++;
	} else if (p->replica_cnt == REPLICA_MAX) {
		return false;
	} else {
		add_replica(p, node, next_place(p, missing));
	}
	return true;
}

/* Whether the partition can do without this replica, which must not be the leader. */
static bool is_spare(const struct metadata *md, const struct metadata_topic *t,
		     const struct metadata_partition *p, unsigned idx)
{
	unsigned factor = metadata_factor(md, t), fit;
	struct metadata_partition without = *p;

	metadata_drop_replica(&without, idx);
	fit = cnt_of(metadata_fit(md, &without));
	if (p->leaving >> idx & 1)
		return fit >= factor;
	return staying_cnt(p) > factor &&
	       (!(p->in_sync >> idx & 1) || fit >= min_insync(t, &without));
}

/* Drops the last replica that is not needed. Returns false if all are needed. */
static bool drop_spare(const struct metadata *md, const struct metadata_topic *t,
		       struct metadata_partition *p)
{
	for (unsigned i = p->replica_cnt; i-- > 0;) {
		if (p->replicas[i] == p->leader || (p->slack && p->in_sync >> i & 1) ||
		    !is_spare(md, t, p, i))
			continue;
		metadata_drop_replica(p, i);
		return true;
	}
	return false;
}

/* A broker keeps its session for a while after it has died, for example in the same power loss.
 * Only a leader's own request therefore leaves it alone in the ISR. */
static unsigned unasked_min(const struct metadata *md)
{
	return metadata_version(md) >= SINCE_SOLE_MEMBER_ASKS ? 2 : 1;
}

void metadata_settle(struct metadata *md, const struct metadata_topic *t,
		     struct metadata_partition *p)
{
	unsigned factor = metadata_factor(md, t);
	uint8_t fit = metadata_fit(md, p);
	bool has_room = true;

	/* If the leader has failed, elect the first eligible replica, or none. */
	if (!(fit & metadata_replica(p, p->leader)) && (fit || p->leader)) {
		uint8_t staying = fit & (uint8_t)~p->leaving;

		set_leader(p, fit ? p->replicas[__builtin_ctz(staying ? staying : fit)] : 0);
	}

	/* Add and drop replicas to match the replication factor. */
	do {
		while (staying_cnt(p) < factor && has_room)
			has_room = add_missing(md, t, p, factor - staying_cnt(p));
		has_room = p->replica_cnt > factor && p->leader && drop_spare(md, t, p);
	} while (has_room);
	if (!p->leaving)
		memset(p->former, 0, sizeof(p->former));

	/* Drop dead and marked members from the ISR if enough others are in sync. */
	fit = metadata_fit(md, p);
	if (fit != p->in_sync && !p->slack &&
	    cnt_of(fit) >= MAX(min_insync(t, p), unasked_min(md))) {
		p->in_sync = fit;
		p->version++;
	}
	raise_slack(md, t, p);
}

/* Each attempt starts at the next broker. */
static void choose(struct metadata *md, const struct metadata_topic *t,
		   struct metadata_partition *p, const struct metadata_cmd *cmd)
{
	uint32_t tries = cmd && cmd->needs_live ? metadata_keeper_cnt(md) : 1;
	bool needs_majority = cmd && cmd->needs_majority && !metadata_has_one_leader(md, t);
	unsigned live_min = needs_majority ? metadata_factor(md, t) / 2 + 1 : 0;

	do {
		p->replica_cnt = 0;
		metadata_choose_replicas(md, t, p, live_min);
	} while (--tries && !live(md, p, all_of(p)));
}

/* `a` is NULL if the replicas are to be chosen here. */
static void place(struct metadata *md, const struct metadata_topic *t, struct metadata_partition *p,
		  const struct metadata_assign *a, const struct metadata_cmd *cmd)
{
	*p = (struct metadata_partition){ .version = 1 };
	for (unsigned i = 0; a && i < FACTOR_MAX && a->nodes[i]; i++)
		p->replicas[p->replica_cnt++] = a->nodes[i];
	if (!a)
		choose(md, t, p, cmd);
	p->in_sync = live(md, p, all_of(p));
	if (p->in_sync)
		p->leader = p->replicas[__builtin_ctz(p->in_sync)];
	else
		p->in_sync = all_of(p);
	p->joined = p->in_sync;
	/* Too few live replicas must not acknowledge records alone. The others miss nothing yet. */
	if (cmd && cmd->needs_majority) {
		p->joined = all_of(p);
		if (cnt_of(p->in_sync) < min_insync(t, p))
			p->in_sync = all_of(p);
	}
	/* A standalone broker stamped records with its term, and epochs must never decrease. */
	p->epoch = (int32_t)md->applied_term;
}

void metadata_place(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt,
		    const struct metadata_cmd *cmd)
{
	bool is_assigned = cmd && cmd->assign_cnt;
	struct metadata_assign a;

	if (is_assigned && old_cnt == t->partition_cnt)
		metadata_reassign(md, cmd);
	t->partitions = fund_realloc(t->partitions, t->partition_cnt, sizeof(*t->partitions));
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		if (i < old_cnt) {
			metadata_settle(md, t, &t->partitions[i]);
			continue;
		}
		if (is_assigned)
			metadata_get_assign(cmd, i - old_cnt, &a);
		place(md, t, &t->partitions[i], is_assigned ? &a : NULL, cmd);
	}
	metadata_update_flush(md, t);
}

/* ---- Commands ---- */

/* Creates the cluster with its first broker, which has all data. Earlier registrations hold no
 * replicas, so they are dropped. */
static void create_cluster(struct metadata *md, const struct metadata_cmd *cmd)
{
	metadata_adopt_overrides(md, cmd->directory_id);
	md->is_cluster = true;
	md->broker_cnt = 0;
	metadata_register(md, cmd)->is_live = true;
	for (uint32_t i = 0; i < md->topics.cnt; i++)
		metadata_place(md, metadata_catalog_topic_at(md, i), 0, NULL);
}

void metadata_take_share(struct metadata *md, const struct metadata_topic *t,
			 struct metadata_partition *p, const struct metadata_broker *b)
{
	if (b->duty != DUTY_KEEPS || staying_cnt(p) >= metadata_factor(md, t) ||
	    p->replica_cnt == REPLICA_MAX)
		return;
	/* Vary the position, so that the broker leads its share of the existing partitions. */
	add_replica(p, b->node,
		    metadata_has_one_leader(md, t) ? p->replica_cnt
						   : md->turn++ % (p->replica_cnt + 1));
}

/* A replica that may already lack synced records does not regain them by another restart. */
static void mark(struct metadata_partition *p, uint8_t set, bool has_synced)
{
	if (has_synced)
		p->has_synced |= set & (uint8_t)~p->marked;
	else
		p->has_synced &= (uint8_t)~set;
	p->marked |= set;
	POST(!(p->has_synced & ~p->marked));
}

/* Updates a partition for a broker that has started. */
static void start_replica(struct metadata *md, const struct metadata_topic *t,
			  struct metadata_partition *p, uint32_t node)
{
	uint8_t bit = metadata_replica(p, node);

	if (bit) {
		p->version++;
		if (p->leader == node)
			set_leader(p, 0);
	} else {
		metadata_take_share(md, t, p, metadata_broker(md, node));
	}
	metadata_settle(md, t, p);
}

static void join(struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_broker *b = metadata_broker(md, cmd->node);
	bool is_other_disk = b && memcmp(b->directory_id, cmd->directory_id, 16) != 0;
	bool has_synced =
		cmd->has_synced && !is_other_disk && metadata_version(md) >= SINCE_SURVIVORS;

	metadata_register(md, cmd)->is_live = true;
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_catalog_topic_at(md, i);

		for (uint32_t k = 0; k < t->partition_cnt; k++) {
			struct metadata_partition *p = &t->partitions[k];

			/* A sole replica is not marked, because no other has the lost records. */
			if (is_other_disk || (cmd->may_have_lost && p->replica_cnt > 1))
				mark(p, metadata_replica(p, cmd->node), has_synced);
			start_replica(md, t, p, cmd->node);
		}
	}
}

static void end_session(struct metadata *md, const struct metadata_cmd *cmd)
{
	metadata_broker(md, cmd->node)->is_live = false;
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_catalog_topic_at(md, i);

		for (uint32_t k = 0; k < t->partition_cnt; k++)
			if (metadata_replica(&t->partitions[k], cmd->node))
				metadata_settle(md, t, &t->partitions[k]);
	}
}

static bool take_quorum(struct metadata *md, const struct metadata_topic *t,
			struct metadata_partition *p, const struct metadata_insync *c)
{
	const uint8_t members = (uint8_t)c->node & p->in_sync;

	if (c->version != p->version || !(members & metadata_replica(p, p->leader)) ||
	    (members != p->in_sync && cnt_of(metadata_fit(md, p) & members) < min_insync(t, p)))
		return false;
	p->in_sync = members;
	p->slack = MIN(p->slack, (uint8_t)(c->node >> 8));
	p->version++;
	metadata_settle(md, t, p);
	return true;
}

/* Applies what a leader reports about its log. Returns false if the report is outdated. */
static bool take_report(struct metadata *md, const struct metadata_topic *t,
			struct metadata_partition *p, const struct metadata_insync *c)
{
	if (c->what == METADATA_INSYNC_QUORUM)
		return take_quorum(md, t, p, c);
	if (c->what == METADATA_INSYNC_FLUSHED) {
		if (c->version != p->version || p->flush != METADATA_FLUSH_PENDING)
			return false;
		p->flush = METADATA_FLUSH_COMPLETE;
		p->version++;
		raise_slack(md, t, p);
		return true;
	}
	if (metadata_version(md) < SINCE_RECORDED_TRIM ||
	    c->offset <= (c->epoch == p->trim_epoch ? p->trim_offset : 0))
		return false;
	p->trim_epoch = c->epoch;
	p->trim_offset = c->offset;
	return true;
}

/* Returns false if the change is outdated or would leave too few members. */
static bool change_insync(struct metadata *md, uint32_t leader, const struct metadata_insync *c)
{
	struct metadata_topic *t = metadata_topic(md, c->topic_id);
	struct metadata_partition *p;
	uint8_t bit;

	if (!t || c->partition >= t->partition_cnt)
		return false;
	p = &t->partitions[c->partition];
	if (c->what >= METADATA_INSYNC_FLUSHED)
		return c->epoch == p->epoch && leader == p->leader && take_report(md, t, p, c);
	bit = metadata_replica(p, c->node);
	if (c->epoch != p->epoch || c->version != p->version || leader != p->leader ||
	    c->node == leader || !bit)
		return false;
	if (c->what == METADATA_INSYNC_JOIN) {
		/* Accept even a replica that has died since. The leader already counts it. */
		add_to_isr(p, bit);
	} else {
		if (p->slack || cnt_of(metadata_fit(md, p) & (uint8_t)~bit) < min_insync(t, p))
			return false;
		p->in_sync &= (uint8_t)~bit;
	}
	p->version++;
	metadata_settle(md, t, p);
	return true;
}

static void note_unclean(const struct metadata *md, struct metadata_topic *t, uint32_t partition)
{
	struct metadata_remote *r = t->remote ? &t->remote[partition] : NULL;

	if (!r || metadata_version(md) < SINCE_UNCLEAN_EPOCH)
		return;
	/* A leader that lacks uploaded records continues after them. */
	r->evicted_end = r->extent.end;
	if (!r->unclean_epoch)
		r->unclean_end = r->extent.end;
	r->unclean_epoch = t->partitions[partition].epoch;
}

static void lead(struct metadata *md, const struct metadata_cmd *cmd, struct metadata_result *ret)
{
	struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	struct metadata_partition *p = &t->partitions[cmd->partition];
	uint8_t bit = metadata_replica(p, cmd->node);
	bool is_unfit = !(metadata_fit(md, p) & bit);

	if (is_unfit && cmd->kind == METADATA_ELECT && p->flush == METADATA_FLUSH_COMPLETE)
		p->flush = METADATA_FLUSH_PENDING;
	/* A missing member must not lead later, with records that this survivor has lost. */
	if (cmd->kind == METADATA_LEAD && p->has_synced & bit &&
	    p->flush != METADATA_FLUSH_COMPLETE)
		mark(p, p->in_sync, true);
	/* After an unclean election the other replicas may have diverged. They rejoin the ISR when
	 * they have caught up. */
	if (cmd->kind == METADATA_ELECT && is_unfit)
		p->in_sync = p->joined = p->slack = 0;
	add_to_isr(p, bit);
	set_leader(p, cmd->node);
	/* Only synced records are uploaded. A sole replica is unfit if it has lost its disk. */
	if (is_unfit && (cmd->kind == METADATA_ELECT || p->replica_cnt == 1))
		note_unclean(md, t, cmd->partition);
	metadata_settle(md, t, p);
	snprintf(ret->topic, sizeof(ret->topic), "%s", t->name);
	ret->partition = cmd->partition;
	ret->partition_cnt = ret->old_partition_cnt = t->partition_cnt;
}

void metadata_move_cluster(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret)
{
	struct metadata_insync change;

	switch (cmd->kind) {
	case METADATA_JOIN:
		if (md->is_cluster)
			join(md, cmd);
		else
			create_cluster(md, cmd);
		ret->placements = true;
		break;
	case METADATA_DOWN:
		end_session(md, cmd);
		ret->placements = true;
		break;
	case METADATA_MEMBERS:
		md->members = cmd->members;
		break;
	case METADATA_INSYNC:
		for (unsigned i = 0; i < cmd->insync_cnt; i++) {
			metadata_get_insync(cmd, i, &change);
			ret->placements |= change_insync(md, cmd->node, &change);
		}
		break;
	case METADATA_LEAD:
	case METADATA_ELECT:
		lead(md, cmd, ret);
		break;
	case METADATA_ASSIGN:
	case METADATA_ADD:
	case METADATA_DRAIN:
	case METADATA_REMOVE:
		metadata_move_job(md, cmd);
		ret->placements = true;
		break;
	case METADATA_SPREAD:
		metadata_spread(md, cmd);
		ret->placements = true;
		break;
	default:
		ASSERT(!"not a cluster command");
	}
}
