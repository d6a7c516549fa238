/*
 * The state machine of a Kafka producer: its epoch, and the start and end of its transactions.
 * Every change is written to the id's record before it takes effect in memory.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "daemon/coordinators/producers/producers.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/base/name.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* How much of an id that is not a valid name is kept in its name. */
#define NAME_PREFIX_MAX 200U
#define DATA_SEGMENT_BYTES (16 * MIB)
/* Clients reserve the highest epoch. */
#define EPOCH_MAX (INT16_MAX - 1)

void txn_name_of(struct word id, char ret[TOPIC_NAME_MAX + 1])
{
	size_t len = MIN(id.len, NAME_PREFIX_MAX);
	uint64_t hash[2];

	if (!topic_name_check_len(id.text, id.len)) {
		memcpy(ret, id.text, id.len);
		ret[id.len] = '\0';
		return;
	}
	memcpy(ret, id.text, len);
	for (size_t i = 0; i < len; i++)
		if (ret[i] != '.' && topic_name_check_len(ret + i, 1))
			ret[i] = '_';
	hash_xxh3_128(id.text, id.len, 0, hash);
	snprintf(ret + len, TOPIC_NAME_MAX + 1 - len, "-%016llx%016llx",
		 (unsigned long long)hash[1], (unsigned long long)hash[0]);
}

/* ---- The coordinator's log ---- */

int transactions_now(struct transactions *all, struct txn_moment *ret)
{
	struct be_partition *home;
	int r = all ? txn_home(all, &home) : -EHOSTUNREACH;

	if (r == -ENOENT) {
		*ret = (struct txn_moment){ 0 };
		return 0;
	}
	if (r)
		return -EHOSTUNREACH;
	/* A single broker's epoch stays 0, as it was before the log existed. */
	*ret = (struct txn_moment){ part_is_replicated(home) ? part_epoch(home) : 0,
				    part_written(home) };
	return 0;
}

bool transactions_changed_since(struct transactions *all, const char *name,
				const struct txn_moment *since)
{
	const struct txn_id *id = txn_find(all, name);
	struct txn_moment now;

	return transactions_now(all, &now) || now.epoch != since->epoch ||
	       (id && id->producer && id->producer->changed_end > since->offset);
}

int transactions_confirm(struct transactions *all, const char *name, bool adds,
			 const struct txn_moment *began, struct completion *token)
{
	const struct txn_id *id = txn_find(all, name);
	const struct txn_producer *p = id ? id->producer : NULL;
	int64_t end = !p ? 0 : adds ? p->status_end : p->changed_end;
	struct be_partition *home;
	int r = txn_home(all, &home);

	if (r)
		return r == -ENOENT ? 0 : r;
	if (!tenure_needs_proof(home))
		return part_await(home, PART_STABLE, end, token);
	/* A deposed coordinator may not have noticed yet, but it cannot replicate a new record. */
	if (part_written(home) == began->offset)
		r = txn_write_marker(all);
	return r ? r : txn_wait_durable(all, token);
}

static int create_data_topic(struct host *host, uint32_t partition_cnt, struct completion *token)
{
	struct metadata_cmd cmd = {
		.kind = METADATA_CREATE_INTERNAL,
		.partition_cnt = partition_cnt,
		.uid = geteuid(),
		.gid = getegid(),
		.mode = 0600,
		.changes = { { .setting = TOPIC_RETENTION_MS, .num = -1 },
			     { .setting = TOPIC_RETENTION_BYTES, .num = -1 },
			     { .setting = TOPIC_SEGMENT_BYTES, .num = DATA_SEGMENT_BYTES },
			     { .setting = TOPIC_CLEANUP_POLICY, .num = CLEANUP_DELETE } },
		.change_cnt = 4
	};
	int r = disk_random(host->disk, cmd.topic_id, 16);

	metadata_choose_name(host_metadata(host), ROLE_TRANSACTION_DATA, &cmd);
	return r ? r : host_propose(host, &cmd, token, NULL);
}

/* The data topic also records that all brokers were upgraded. The version of a broker that is down
 * is not known after a restart. */
int transactions_create_topics(struct transactions *all, struct completion *token)
{
	struct host *host = all->host;

	if (!all->is_away && !host_topic_find(host, all->shards->mode->topic))
		return producers_create_topic(host->producers, token);
	if (txn_data_log(all, 0))
		return 0;
	return create_data_topic(host, all->shards->cnt, token);
}

/* ---- Changes of the status ---- */

void txn_producer_free(struct txn_producer *p)
{
	if (!p)
		return;
	if (p->stage) {
		p->stage->all->shards->drops++;
		stage_discard(p->stage);
	}
	txn_sequences_fini(&p->sequences);
	txn_sequences_fini(&p->earlier);
	free(p->text);
	free(p);
}

int txn_producer_set_text(struct txn_producer *p, const void *text, uint16_t len)
{
	char *copy = calloc((size_t)len + 1, 1);

	if (!copy)
		return -ENOMEM;
	free(p->text);
	p->text = len ? memcpy(copy, text, len) : copy;
	p->text_len = len;
	return 0;
}

void txn_producer_put(struct buf *b, const struct txn_producer *p)
{
	txn_status_put(b, &p->s);
	/* The STAGE records supply the numbers of an open transaction. */
	if (p->s.phase == PHASE_READY)
		txn_sequences_encode(&(struct txn_sequences){ 0 }, false, b);
	else
		txn_sequences_encode(&p->sequences, p->s.phase != PHASE_OPEN, b);
	if (p->text) {
		buf_put_le16(b, p->text_len);
		buf_put(b, p->text, p->text_len);
	}
}

static bool may_change(enum txn_phase from, enum txn_phase to)
{
	if (to == PHASE_OPEN)
		return from != PHASE_FAILED;
	if (to == PHASE_ABORTED)
		return from != PHASE_COMMITTED;
	return to == PHASE_READY || from == PHASE_OPEN;
}

int txn_set_status(struct transactions *all, struct txn_id *id, const struct txn_status *s,
		   const struct record *head)
{
	struct txn_producer *p = id->producer;
	const struct txn_status old = p->s;
	const uint64_t old_cnt = id->session_cnt;
	bool is_committed = txn_newest_phase(s) == PHASE_COMMITTED;
	struct txn_moment now;
	int r;

	PRE(may_change(old.phase, s->phase) && !id->session);
	PRE((old.phase == PHASE_OPEN) == !!p->stage);
	PRE(s->producer > old.producer || (s->producer == old.producer && s->epoch >= old.epoch));
	p->s = *s;
	id->session_cnt = MAX(old_cnt, (uint64_t)s->producer);
	r = txn_write_id_with(all, id, head);
	if (r) {
		p->s = old;
		id->session_cnt = old_cnt;
		return r;
	}
	if (s->producer != old.producer) {
		id->be.current = id->session_cnt;
		id->new_end = 0;
	}
	p->changed_end = p->status_end = transactions_now(all, &now) ? INT64_MAX : now.offset;
	p->may_hide_begin = false;
	host_wake(all->host);
	id->be.changed_ms = all->host->now_ms;
	id->committed = is_committed ? (uint64_t)s->producer : 0;
	if (s->phase == PHASE_OPEN)
		return 0;
	if (s->phase == PHASE_READY)
		txn_sequences_retire(&p->sequences, &p->earlier);
	if (s->producer != old.producer)
		txn_sequences_fini(&p->earlier);
	txn_sequences_on_end(&p->sequences);
	if (p->stage && !head)
		stage_discard(p->stage);
	all->shards->commits += p->stage && is_committed;
	all->shards->drops += p->stage && !is_committed;
	if (s->phase != PHASE_FAILED)
		p->begun_end = 0;
	p->stage = NULL;
	id->be.bytes = 0;
	return 0;
}

struct txn_status txn_ended_status(const struct txn_id *id, enum txn_phase outcome, bool ends_epoch)
{
	struct txn_status s = id->producer->s;

	s.phase = ends_epoch ? PHASE_READY : outcome;
	if (!ends_epoch)
		return s;
	PRE(outcome == PHASE_COMMITTED || outcome == PHASE_ABORTED);
	s.last_outcome = outcome;
	s.last_producer = s.producer;
	s.last_epoch = s.epoch;
	if (s.epoch < EPOCH_MAX) {
		s.epoch++;
	} else {
		s.producer = (int64_t)id->session_cnt + 1;
		s.epoch = 0;
	}
	return s;
}

static int set_outcome(struct transactions *all, struct txn_id *id, enum txn_phase outcome,
		       bool ends_epoch)
{
	struct txn_status s = txn_ended_status(id, outcome, ends_epoch);

	if (!ends_epoch && outcome == id->producer->s.phase)
		return 0;
	return txn_set_status(all, id, &s, NULL);
}

static int fail(struct transactions *all, struct txn_id *id, bool has_expired, const char *why)
{
	struct txn_status s = txn_ended_status(id, PHASE_FAILED, false);
	int r;

	if (has_expired)
		s.slot = SLOT_EXPIRED;
	r = id->producer->stage ? txn_set_status(all, id, &s, NULL) : -ENOENT;
	if (!r)
		LOG_AT(LOG_INFO, id->be.name, 0, "transaction aborted: %s", why);
	return r == -ENOENT ? 0 : r;
}

int txn_producer_fail(struct transactions *all, struct txn_id *id, const char *why)
{
	return fail(all, id, false, why);
}

enum txn_expiry transactions_expiry(struct transactions *all, const struct txn_client *c)
{
	const struct txn_id *id = txn_find(all, c->name);
	const struct txn_status *s = id && id->producer ? &id->producer->s : NULL;

	/* Flink repeats its last commit after it has moved from Kafka, and must survive that. */
	if (!id)
		return c->producer < PRODUCER_ID_TRANSACTIONAL_MIN ? TXN_NOT_EXPIRED
								   : TXN_ID_EXPIRED;
	return s && s->phase == PHASE_FAILED && s->slot == SLOT_EXPIRED && s->epoch == c->epoch
		       ? TXN_EXPIRED
		       : TXN_NOT_EXPIRED;
}

bool txn_producer_is_open(const struct txn_id *id)
{
	return id->producer && id->producer->stage;
}

/* ---- InitProducerId ---- */

static int check_permission(const struct txn_id *id, const struct txn_client *c)
{
	struct be_why why;

	return id ? host_check_client(id->all->host, c->who,
				      ACL_OBJECT(ACL_TRANSACTIONAL_ID, &id->be), ACL_WRITE,
				      MAY_READ | MAY_WRITE | MAY_SEARCH, &why)
		  : 0;
}

static int create_id(struct transactions *all, const struct txn_client *c, uint32_t mode,
		     struct txn_id **ret)
{
	const struct acl_object on = { .type = ACL_TRANSACTIONAL_ID, .name = c->name };
	const struct be_caller caller = { .uid = c->who->uid, .gid = c->who->gid };
	struct be_why why;

	if (host_check_client(all->host, c->who, &on, ACL_WRITE, 0, &why) ||
	    host_check_client(all->host, c->who, &on, ACL_CREATE, 0, &why))
		return -EACCES;
	return txn_create(all, c->name, &caller, mode, ret);
}

/* KIP-360: only the current producer may raise its own epoch. -EALREADY: this is its retry. */
static int check_may_bump(const struct txn_id *id, const struct txn_client *c)
{
	const struct txn_status *s = id->producer ? &id->producer->s : NULL;

	if (c->producer < 0)
		return 0;
	if (!s)
		return (uint64_t)c->producer < id->session_cnt ? -EIDRM : 0;
	if (c->producer == s->producer && c->epoch == s->epoch)
		return 0;
	return c->producer == s->last_producer && c->epoch == s->last_epoch ? -EALREADY : -EIDRM;
}

/* ListTransactions returns the ID, which a name with a hash does not reveal. Kafka has no ID that
 * is longer than INT16_MAX. */
static int keep_text(struct txn_id *id, struct word text)
{
	if (word_is(text, id->be.name) || text.len > INT16_MAX)
		return 0;
	return txn_producer_set_text(id->producer, text.text, (uint16_t)text.len);
}

/* Gives the id a new producer id, which fences all earlier sessions. */
static int start_producer(struct transactions *all, struct txn_id *id, struct word text,
			  struct txn_status *s)
{
	bool is_new = !id->producer;
	uint64_t old_cnt = id->session_cnt;
	int r;

	if (id->session)
		txn_end(all, id->session);
	if (is_new)
		id->producer = calloc(1, sizeof(*id->producer));
	r = id->producer ? keep_text(id, text) : -ENOMEM;
	if (!r)
		r = txn_reserve_block(all, id);
	if (!r) {
		s->producer = (int64_t)id->session_cnt + 1;
		s->epoch = 0;
		r = txn_set_status(all, id, s, NULL);
	}
	if (!r)
		return 0;
	id->session_cnt = old_cnt;
	if (is_new) {
		txn_producer_free(id->producer);
		id->producer = NULL;
	}
	return r;
}

int transactions_init_producer(struct transactions *all, struct txn_client *c, struct word text,
			       int32_t timeout_ms, uint32_t mode)
{
	struct txn_status s = { .phase = PHASE_READY,
				.last_producer = c->producer,
				.last_epoch = c->epoch,
				.last_outcome = c->is_v2 ? PHASE_ABORTED : PHASE_READY,
				.timeout_ms = timeout_ms };
	struct txn_id *id = txn_find(all, c->name);
	int r = id ? check_permission(id, c) : create_id(all, c, mode, &id);

	PRE(timeout_ms > 0);
	if (!r)
		r = check_may_bump(id, c);
	if (!r && id->commit_cnt)
		r = -EBUSY;
	if (!r && (!id->producer || id->producer->s.epoch >= EPOCH_MAX)) {
		r = start_producer(all, id, text, &s);
	} else if (!r) {
		s.producer = id->producer->s.producer;
		s.epoch = (int16_t)(id->producer->s.epoch + 1);
		r = keep_text(id, text);
		if (!r)
			r = txn_set_status(all, id, &s, NULL);
	}
	if (r && r != -EALREADY)
		return r;
	POST(id && id->producer);
	c->producer = id->producer->s.producer;
	c->epoch = id->producer->s.epoch;
	return 0;
}

/* ---- Transactions ---- */

static int find_client(struct transactions *all, const struct txn_client *c, struct txn_id **ret)
{
	struct txn_id *id = txn_find(all, c->name);
	int r = check_permission(id, c);

	*ret = id;
	if (r || !id)
		return r ? r : -ESRCH;
	if (!id->producer)
		return c->producer < (int64_t)id->session_cnt ? -EIDRM : -ESRCH;
	if (id->producer->stage && id->producer->stage->is_in_doubt)
		return -EBUSY;
	return c->producer == id->producer->s.producer && c->epoch == id->producer->s.epoch
		       ? 0
		       : -EIDRM;
}

int transactions_check_permission(struct transactions *all, const struct txn_client *c)
{
	return check_permission(txn_find(all, c->name), c);
}

int txn_find_stage(struct transactions *all, const struct txn_client *c, struct txn_stage **ret)
{
	struct txn_id *id;
	int r = find_client(all, c, &id);

	if (r)
		return r;
	*ret = id->producer->stage;
	return *ret ? 0 : -ECONNABORTED;
}

int transactions_check_open(struct transactions *all, const struct txn_client *c)
{
	struct txn_stage *st;
	int r = txn_begin_implicitly(all, c, NULL);

	return r ? r : txn_find_stage(all, c, &st);
}

void transactions_note_offsets(struct transactions *all, const struct txn_client *c,
			       bool have_arrived)
{
	struct txn_id *id;

	if (!find_client(all, c, &id))
		id->producer->has_offsets = have_arrived;
}

int transactions_begin(struct transactions *all, const struct txn_client *c)
{
	struct txn_status s;
	struct txn_stage *st;
	struct txn_moment now;
	struct txn_id *id;
	bool is_first;
	int r = find_client(all, c, &id);

	if (r || id->producer->stage)
		return r;
	s = id->producer->s;
	is_first = s.phase == PHASE_READY;
	if (s.phase == PHASE_FAILED || id->commit_cnt)
		return id->commit_cnt ? -EBUSY : -ECONNABORTED;
	if (s.phase != PHASE_COMMITTED) {
		r = disk_random(all->host->disk, &s.sender, sizeof(s.sender));
		s.sender = (s.sender & PRODUCER_ID_INTERNAL_MASK) | 1;
	}
	st = r ? NULL : stage_new(all, txn_free_slot(all), false);
	if (!st)
		return r ? r : -ENOMEM;
	s.phase = PHASE_OPEN;
	s.slot = st->slot;
	s.started_ms = all->host->now_ms;
	memcpy(s.boot_id, store_boot_id(all->host->store), 16);
	r = txn_set_status(all, id, &s, NULL);
	if (r) {
		stage_free(st);
		return r;
	}
	stage_set_id(st, id);
	st->due_ms = all->host->mono_us / 1000 + s.timeout_ms;
	all->stages.timeout_ms = MIN(all->stages.timeout_ms, st->due_ms);
	id->producer->stage = st;
	/* The epoch already fences the requests of the transactions before its first one. */
	id->producer->begun_end = is_first ? 0 : id->producer->changed_end;
	id->producer->begun_epoch = transactions_now(all, &now) ? 0 : now.epoch;
	return 0;
}

int txn_begin_implicitly(struct transactions *all, const struct txn_client *c,
			 const struct txn_batch *first)
{
	struct txn_sequence *sequence;
	struct txn_id *id;
	int r;

	if (!c->is_v2)
		return 0;
	r = find_client(all, c, &id);
	if (r || id->producer->stage || id->producer->s.phase == PHASE_FAILED)
		return r;
	/* The request may continue a transaction whose earlier records are lost. */
	if (id->producer->may_hide_begin)
		return 0;
	if (id->commit_cnt || !first)
		return transactions_begin(all, c);
	/* Some clients send the new versions of Produce but keep their epoch. A delayed duplicate
	 * of theirs must not begin a transaction. */
	r = txn_sequences_get(&id->producer->sequences, first, 0, &sequence);
	if (r)
		return r == -ENOBUFS ? -ECONNABORTED : r;
	return txn_sequence_check(sequence, first) ? -ERANGE : transactions_begin(all, c);
}

bool transactions_doubt_end(struct transactions *all, const struct txn_client *c,
			    const struct txn_moment *seen)
{
	struct txn_id *id = txn_find(all, c->name);
	const struct txn_producer *p = id ? id->producer : NULL;

	return p && p->begun_end && (seen->epoch < p->begun_epoch || seen->offset < p->begun_end) &&
	       !find_client(all, c, &id);
}

static int commit(struct transactions *all, struct txn_id *id, bool ends_epoch,
		  struct completion *token)
{
	struct txn_stage *st = id->producer->stage;
	struct be_partition *data = txn_data_log(all, 0);
	struct be_why why;
	int r = 0;

	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];
		bool is_deleted = !l->part || topic_is_gone(l->part->topic) ||
				  l->life != l->part->topic->life;

		if (!l->cnt || (!is_deleted && !l->part->topic->is_mirror))
			continue;
		r = txn_producer_fail(all, id,
				      is_deleted ? "one of its topics was deleted"
						 : "one of its topics has become a mirror");
		return r ? r : -ECONNABORTED;
	}
	/* A power loss must not keep the decision and lose the batches. Replicas have synced them.
	 */
	if (st->data_end && !part_is_replicated(data))
		r = part_open_now(READ_NOW, data, &why)
			    ?: part_await(data, PART_STABLE, st->data_end, token);
	if (!r)
		r = stage_verify(st, token);
	if (r)
		return r;
	return st->cnt ? stage_commit(all, id, ends_epoch)
		       : set_outcome(all, id, PHASE_COMMITTED, ends_epoch);
}

/* If the request ends the epoch, an abort needs no open transaction: the batch that would begin one
 * may still be on its way, and must be fenced. */
static int end_current(struct transactions *all, struct txn_id *id, bool commits, bool ends_epoch,
		       struct completion *token)
{
	switch (id->producer->s.phase) {
	case PHASE_READY:
		if (!ends_epoch)
			return 0;
		if (commits)
			return id->producer->may_hide_begin ? -ECONNABORTED : -EPROTO;
		break;
	case PHASE_OPEN:
		if (commits)
			return commit(all, id, ends_epoch, token);
		break;
	case PHASE_COMMITTED:
		if (!commits && !ends_epoch)
			return -EPROTO;
		break;
	case PHASE_ABORTED:
	case PHASE_FAILED:
		if (commits)
			return -ECONNABORTED;
		break;
	}
	return set_outcome(all, id, commits ? PHASE_COMMITTED : PHASE_ABORTED, ends_epoch);
}

/* Any version of EndTxn gets the outcome of the last epoch, because a producer that Flink has
 * restored does not know which version its predecessor used. */
static int repeat_end(const struct txn_status *s, const struct txn_client *c, bool commits)
{
	if (s->last_outcome == PHASE_READY || c->producer != s->last_producer ||
	    c->epoch != s->last_epoch)
		return -EIDRM;
	if (commits == (s->last_outcome == PHASE_COMMITTED))
		return 0;
	return commits ? -ECONNABORTED : -EPROTO;
}

int transactions_end(struct transactions *all, struct txn_client *c, bool commits,
		     struct completion *token)
{
	struct txn_id *id;
	int r = find_client(all, c, &id);

	if (r == -ESRCH)
		return commits ? -EPROTO : -ESRCH;
	if (r == -EIDRM && id->producer)
		r = repeat_end(&id->producer->s, c, commits);
	else if (!r)
		r = end_current(all, id, commits, c->is_v2, token);
	if (r)
		return r;
	c->producer = id->producer->s.producer;
	c->epoch = id->producer->s.epoch;
	return 0;
}

/* ---- Background work ---- */

static int expire(struct txn_stage *st)
{
	return fail(
		st->all, st->id, true,
		st->is_orphaned
			? "its consumer has left the group, and another member has its partitions"
			: "it was open for longer than the producer's transaction.timeout.ms");
}

static void time_out(struct transactions *all, int64_t mono_ms)
{
	all->stages.timeout_ms = INT64_MAX;
	LIST_FOREACH_SAFE(pos, tmp, &all->stages.open) {
		struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);
		WORK_ON(OF_TRANSACTIONS, st->id ? st->id->be.name : NULL);
		int64_t due_ms =
			work.name && txn_is_quarantined(work.name) ? INT64_MAX : st->due_ms;

		if (mono_ms >= due_ms)
			due_ms = expire(st) ? mono_ms + BACKOFF_LONG_MS : INT64_MAX;
		all->stages.timeout_ms = MIN(all->stages.timeout_ms, due_ms);
	}
}

void txn_stages_step(struct transactions *all, int64_t mono_ms)
{
	struct timers *timers = &all->host->timers;

	if (all->is_away)
		return;
	if (timers_is_due(timers, all->stages.timeout_ms))
		time_out(all, mono_ms);
	stages_copy(all);
	timers_wake_at(timers, stages_collect(all, mono_ms));
}

/* ---- The text of `state` ---- */

static void put_lanes(const struct txn_stage *st, struct buf *out)
{
	const char *before = "";

	buf_put_str(out, ",\"participants\":[");
	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];

		if (!l->group && (!l->part || !l->cnt))
			continue;
		buf_put_str(out, before);
		before = ",";
		if (l->group)
			txn_put_group_text(l->group, l->offsets.cnt + l->record_cnt, out);
		else
			txn_put_part_text(l->part, l->record_cnt, out);
	}
	buf_put_str(out, "]");
}

void txn_producer_text(const struct txn_id *id, struct buf *out)
{
	const struct txn_producer *p = id->producer;

	buf_printf(out, "{\"id\":\"%s\",\"session\":%lld,\"state\":\"%s\"", id->be.name,
		   (long long)p->s.producer,
		   p->stage	    ? "open"
		   : id->commit_cnt ? "committing"
				    : "none");
	if (id->committed && !id->commit_cnt)
		buf_printf(out, ",\"committed\":%llu", (unsigned long long)id->committed);
	if (p->stage) {
		buf_printf(out, ",\"start\":%lld,\"timeout\":%d,\"bytes\":%llu",
			   (long long)p->s.started_ms, p->s.timeout_ms,
			   (unsigned long long)p->stage->bytes);
		put_lanes(p->stage, out);
	}
	buf_printf(out, ",\"epoch\":%d}\n", p->s.epoch);
}
