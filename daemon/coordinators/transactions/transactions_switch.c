/*
 * The switch that spreads the coordinators over the brokers
 * (docs/internals/coordinators.md#shards). Until then, one broker leads all partitions of
 * __consumer_offsets, so it can do all the work:
 *
 *   request   BALANCE_SHARD makes new transactions use holds and their shard's data partition
 *   drain     waits for the older transactions that could not continue on another broker
 *   pause     unloads the groups and transactions, and waits until their records are durable
 *   copy      writes each id's records from partition 0 to the partition of its shard
 *   propose   METADATA_SPREAD, once the copies are durable
 *
 * Partition 0 stays authoritative until the command is applied. The command names the tenure's
 * term, and is void after any election. The next attempt then removes the copies and starts again.
 * Once the command is proposed, this broker never serves in that term again.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>

/* How often to check the conditions, to repeat a proposal, and to try again after a failure. */
#define POLL_MS 20
#define PROPOSE_MS 1000
#define RETRY_MS 10000
#define BASE_VERSION 1

bool transactions_use_holds(const struct transactions *all)
{
	const struct metadata *md = host_metadata(all->host);

	return all->host->cluster && (metadata_balance(md)->wants_shards || metadata_is_spread(md));
}

/* ---- The base record ---- */

int txn_load_base(struct transactions *all, const struct record *rec)
{
	struct cursor c;
	uint64_t last;
	size_t len;

	buf_reset(&all->old_blocks);
	if (rec->value_len == RECORD_NULL)
		return 0;
	cur_init(&c, rec->value, rec->value_len);
	if (cur_get_u8(&c) != BASE_VERSION)
		return c.err ? c.err : -EPROTONOSUPPORT;
	last = cur_get_le64(&c);
	len = cur_left(&c);
	if (c.err || len % sizeof(uint32_t))
		return -EBADMSG;
	all->serials.last = MAX(all->serials.last, last);
	buf_put(&all->old_blocks, cur_get(&c, len), len);
	return buf_err(&all->old_blocks);
}

/* cnt is the number of shards. */
static int write_base(struct transactions *all, struct be_partition *to, uint32_t cnt)
{
	const struct txn_key k = { .type = TXN_KEY_STAGE,
				   .slot = SLOT_OF_SHARD,
				   .idx = SHARD_BASE };
	struct buf *value = &all->scratch;
	struct part_appended done;
	uint8_t key[TXN_KEY_MAX];
	struct record rec;

	buf_reset(value);
	buf_put_u8(value, BASE_VERSION);
	buf_put_le64(value, all->serials.last);
	for (uint32_t i = 0; i < all->id_cnt; i++) {
		uint64_t sessions = all->ids[i]->session_cnt;

		if (sessions >= PRODUCER_ID_TRANSACTIONAL_MIN &&
		    txn_block_of(sessions) % cnt == to->number)
			buf_put_le32(value, txn_block_of(sessions));
	}
	rec = txn_keyed(all, &k, value, key);
	return buf_err(value) ? -ENOMEM : part_append_own(to, &rec, 1, &done);
}

/* ---- Copying ---- */

/* Records to append. Each is a u32 partition, and a record from txn_record_put(). They
 * are collected first, because an append may invalidate the batch that a scan is reading. */
struct copies {
	struct transactions *all;
	struct be_partition *scanned;
	struct buf records;
};

static int collect_tombstone(void *ctx, const struct txn_key *k, const struct record *rec)
{
	struct copies *c = ctx;

	if (rec->value_len == RECORD_NULL)
		return 0;
	buf_put_le32(&c->records, c->scanned->number);
	txn_record_put(&c->records, &(struct record){ .key = rec->key,
						      .key_len = rec->key_len,
						      .value_len = RECORD_NULL,
						      .timestamp_ms = RECORD_NO_TIMESTAMP });
	return buf_err(&c->records);
}

/* The id that a record belongs to, or NULL if a later record has superseded it. */
static const char *owner_of(const struct copies *c, const struct txn_key *k, int64_t offset)
{
	const struct txn_stage *st;
	const struct txn_id *id;

	if (k->type != TXN_KEY_ID) {
		st = txn_loading_stage(c->all, k);
		return st && *st->name && stage_has_loaded(st, k->idx, offset) ? st->name : NULL;
	}
	id = txn_find(c->all, k->name);
	return id && offset == id->loaded_at ? id->be.name : NULL;
}

static int collect_copy(void *ctx, const struct txn_key *k, const struct record *rec)
{
	struct copies *c = ctx;
	const char *name = owner_of(c, k, rec->offset);
	uint32_t shard = name ? txn_final_shard(c->all->host, name) : 0;

	if (!shard)
		return 0;
	buf_put_le32(&c->records, shard);
	txn_record_put(&c->records, rec);
	return buf_err(&c->records);
}

/* Gives a name to exactly those stages that are open or decided. */
static int name_stages(struct transactions *all)
{
	LIST_FOREACH(pos, &all->stages.open)
		if (!txn_name_decision(LIST_ENTRY(pos, struct txn_stage, link)))
			*LIST_ENTRY(pos, struct txn_stage, link)->name = '\0';
	for (uint32_t i = 0; i < all->id_cnt; i++) {
		const struct txn_producer *p = all->ids[i]->producer;
		struct txn_stage *st;

		if (!p || p->s.phase != PHASE_OPEN)
			continue;
		/* The copy would hide the corruption. The next load aborts this transaction. */
		if (all->stages.corrupt.end > p->changed_end)
			return -EIO;
		st = txn_loading_stage(
			all, &(struct txn_key){ .type = TXN_KEY_STAGE, .slot = p->s.slot });
		if (st && !*st->name)
			snprintf(st->name, sizeof(st->name), "%.*s", TOPIC_NAME_MAX,
				 all->ids[i]->be.name);
	}
	return 0;
}

/* Each record gets a batch of its own, because a staged batch is found by its offset. */
static int append_copies(const struct be_topic *t, const struct buf *records)
{
	struct cursor in = cur_of(records->data, records->len);
	int r = 0;

	while (!r && cur_left(&in)) {
		struct be_partition *to = t->parts[cur_get_le32(&in)];
		struct part_appended done;
		struct record rec;

		r = txn_record_get(&in, &rec);
		if (!r)
			r = part_append_own(to, &rec, 1, &done);
	}
	return r;
}

/* Loads partition 0 only to find the current records. They keep their order. */
static int copy(struct transactions *all, const struct be_topic *t)
{
	struct copies c = { .all = all };
	struct txn_corruption corrupt = { 0 };
	int r = 0;

	all->is_away = false;
	for (uint32_t i = 1; !r && i < t->part_cnt; i++) {
		c.scanned = t->parts[i];
		r = txn_scan(all, c.scanned, collect_tombstone, &c, &corrupt);
	}
	if (!r)
		r = txn_read(all, t->parts[0]);
	if (!r)
		r = name_stages(all);
	if (!r)
		r = txn_scan(all, t->parts[0], collect_copy, &c, &corrupt);
	if (!r)
		r = append_copies(t, &c.records);
	for (uint32_t i = 0; !r && i < t->part_cnt; i++)
		r = write_base(all, t->parts[i], t->part_cnt);
	buf_fini(&c.records);
	txn_give_up(all);
	return r;
}

/* ---- After the switch ---- */

static bool has_moved(const struct transactions *all, const char *name)
{
	return transactions_shard_of(all->host, name) != all->shard;
}

int txn_drop_moved(struct transactions *all)
{
	int r = 0;

	for (uint32_t i = all->id_cnt; !r && i--;)
		if (has_moved(all, all->ids[i]->be.name))
			r = txn_remove_id(all, all->ids[i]);
	/* Without its id and its decision, a stage is discarded like an aborted one. */
	LIST_FOREACH_ENTRY(struct txn_stage, st, &all->stages.open, link) {
		uint8_t key[TXN_KEY_MAX];
		struct record rec;

		if (r || !txn_name_decision(st) || !has_moved(all, st->name))
			continue;
		rec = stage_keyed(st, 0, NULL, key);
		r = txn_append_home(all, &rec, 1, NULL);
		buf_reset(&st->head);
	}
	return r;
}

/* ---- Draining ---- */

/* Direct offsets need all groups on this broker, and a shard trims its own data partition. */
static bool can_move_stages(const struct transactions *all, const struct list *stages)
{
	LIST_FOREACH_ENTRY(const struct txn_stage, st, stages, link) {
		const char *name = st->id ? st->id->be.name : st->name;

		if (st->data_end &&
		    data_partition(st->data_from) != txn_final_shard(all->host, name))
			return false;
		for (uint32_t i = 0; i < st->lane_cnt; i++)
			if (st->lanes[i]->offsets.cnt || st->lanes[i]->delays_readers)
				return false;
	}
	return true;
}

static bool is_drained(const struct transactions *all)
{
	LIST_FOREACH(pos, &all->open)
		if (LIST_ENTRY(pos, struct txn_session, link)->delays_switch)
			return false;
	return can_move_stages(all, &all->stages.open) &&
	       can_move_stages(all, &all->stages.commits) &&
	       can_move_stages(all, &all->stages.copied);
}

/* ---- The steps ---- */

static void propose(struct txn_shards *shards, struct metadata_cmd *cmd)
{
	shards->change.due_ms = host_round_ms(shards->host) + PROPOSE_MS;
	/* The proposal is repeated until the metadata shows its effect. */
	(void)!host_propose(shards->host, cmd, NULL, NULL);
}

/* Returns true if the data topic is missing or has a partition for each shard. */
static bool grow_data_topic(struct txn_shards *shards, uint32_t cnt)
{
	const struct be_topic *data =
		host_topic_find(shards->host, metadata_role_topic(host_metadata(shards->host),
								  ROLE_TRANSACTION_DATA));
	struct metadata_cmd cmd;

	if (!data || data->part_cnt >= cnt)
		return true;
	cmd = (struct metadata_cmd){ .kind = METADATA_CONFIG,
				     .changes = { { .setting = TOPIC_NUM_PARTITIONS, .num = cnt } },
				     .change_cnt = 1 };
	memcpy(cmd.topic_id, data->id, 16);
	propose(shards, &cmd);
	return false;
}

static void prepare(struct txn_shards *shards, const struct be_topic *t)
{
	const struct metadata *md = host_metadata(shards->host);
	struct txn_switch *sw = &shards->change;

	if (metadata_is_spread(md)) {
		/* The topic may have been created during the switch. */
		grow_data_topic(shards, t->part_cnt);
	} else if (!coordinator_wants_spread(shards->host->groups)) {
		return;
	} else if (!metadata_balance(md)->wants_shards) {
		propose(shards, &(struct metadata_cmd){ .kind = METADATA_BALANCE,
							.action = BALANCE_SHARD });
	} else if (grow_data_topic(shards, t->part_cnt) && is_drained(shards->v[0])) {
		LOG_AT(LOG_INFO, "groups", 0, "spreading the coordinators over the brokers");
		sw->step = SWITCH_PAUSED;
		sw->since_ms = host_round_ms(shards->host);
		sw->term = coordinator_pause(shards->host->groups);
	}
}

/* Whether this broker still leads all partitions in the term of the pause. */
static bool has_same_term(const struct txn_switch *sw, const struct be_topic *t)
{
	int64_t term = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		term += part_leader_epoch(t->parts[i]);
	return term == sw->term;
}

/* Whether all records are durable, and visible to a scan. */
static bool is_settled(const struct be_topic *t)
{
	bool all = true;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];

		all &= part_sync_copies(p, part_written(p)) && part_view(p)->end == part_written(p);
	}
	return all;
}

static void postpone(struct txn_shards *shards, int err)
{
	PRE(shards->change.step != SWITCH_PROPOSED);
	LOG_AT(LOG_WARN, "groups", err, "cannot spread the coordinators yet; retrying");
	shards->change = (struct txn_switch){ .due_ms = host_round_ms(shards->host) + RETRY_MS };
	coordinator_resume(shards->host->groups);
}

static void advance(struct txn_shards *shards, const struct be_topic *t)
{
	const struct broker_options *o = shards->host->options;
	struct txn_switch *sw = &shards->change;
	struct metadata_cmd cmd;
	int r;

	if (sw->step != SWITCH_PROPOSED && !is_settled(t)) {
		if (host_round_ms(shards->host) - sw->since_ms >= o->config.request_timeout_ms / 2)
			postpone(shards, -ETIMEDOUT);
	} else if (sw->step == SWITCH_PAUSED) {
		sw->step = SWITCH_COPIED;
		r = copy(shards->v[0], t);
		if (r)
			postpone(shards, r);
	} else {
		sw->step = SWITCH_PROPOSED;
		cmd = (struct metadata_cmd){ .kind = METADATA_SPREAD,
					     .node = o->node,
					     .version = (uint32_t)sw->term };
		memcpy(cmd.topic_id, t->id, 16);
		propose(shards, &cmd);
	}
}

void txn_switch_step(struct txn_shards *shards)
{
	struct txn_switch *sw = &shards->change;
	const struct be_topic *t;

	if (sw->step != SWITCH_NONE)
		timers_wake_at(&shards->host->timers, sw->due_ms);
	if (host_round_ms(shards->host) < sw->due_ms ||
	    (sw->step == SWITCH_NONE && shards->v[0]->is_away))
		return;
	sw->due_ms = host_round_ms(shards->host) + POLL_MS;
	t = host_topic_find(shards->host, OFFSETS_TOPIC);
	if (!has_same_term(sw, t) || metadata_is_spread(host_metadata(shards->host)))
		sw->step = SWITCH_NONE;
	if (sw->step != SWITCH_NONE)
		advance(shards, t);
	else if (!shards->v[0]->is_away)
		prepare(shards, t);
	if (sw->step != SWITCH_NONE)
		host_wake(shards->host);
}
