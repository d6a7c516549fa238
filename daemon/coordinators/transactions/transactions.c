/*
 * Transactional ids, their sessions, and the life cycle of a transaction up to its commit.
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/array.h"
#include "lib/base/log.h"
#include "lib/base/name.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_DEFAULT_MS 60000
/* A FUSE node id must hold two serials, such as an id's and a topic's. */
#define SERIAL_MAX ((1ULL << 28) - 1)

/* ---- The table of ids ---- */

static uint32_t position(const struct transactions *all, const char *name)
{
	return ARRAY_SEARCH(i, 0, all->id_cnt, strcmp(all->ids[i]->be.name, name) < 0);
}

struct txn_id *txn_find(const struct transactions *all, const char *name)
{
	uint32_t i = all ? position(all, name) : 0;

	return all && i < all->id_cnt && !strcmp(all->ids[i]->be.name, name) ? all->ids[i] : NULL;
}

struct txn_id *txn_add(struct transactions *all, const char *name)
{
	uint32_t at = position(all, name);
	struct txn_id *id;

	if (ARRAY_RESERVE(all->ids, all->id_cnt, all->id_cap, 16))
		return NULL;
	id = calloc(1, sizeof(*id));
	if (!id)
		return NULL;
	snprintf(id->be.name, sizeof(id->be.name), "%s", name);
	list_init(&id->be.files);
	id->all = all;
	ARRAY_OPEN_GAP(all->ids, all->id_cnt, at);
	all->ids[at] = id;
	return id;
}

void txn_unlink_id(struct transactions *all, struct txn_id *id)
{
	uint32_t at = position(all, id->be.name);

	memmove(all->ids + at, all->ids + at + 1, (all->id_cnt - at - 1) * sizeof(struct txn_id *));
	all->id_cnt--;
	/* After a failed load, the serial may not be registered. */
	if (serials_find(&all->serials, id->be.serial) == &id->be)
		serials_remove(&all->serials, id->be.serial);
	txn_producer_free(id->producer);
	id->producer = NULL;
	id->be.deleted = true;
	host_set_state(all->host, &id->charge, 0, 0);
	if (!id->be.refs)
		free(id);
}

int txn_remove_id(struct transactions *all, struct txn_id *id)
{
	int r = txn_write_id(all, id, true);

	if (!r)
		txn_unlink_id(all, id);
	return r;
}

/* A shard's new serials leave its number as the remainder, so no two shards assign the same one. */
static int assign_serial(struct transactions *all, struct be_transaction *t)
{
	uint32_t cnt = all->shards->cnt;
	uint64_t next = all->serials.last + 1;

	next += (all->shard + cnt - next % cnt) % cnt;
	if (next > SERIAL_MAX)
		return -EOVERFLOW;
	all->serials.last = next - 1;
	t->serial = serials_add(&all->serials, t);
	return 0;
}

void be_txn_unref(struct be_transaction *t)
{
	PRE(t->refs);
	if (--t->refs || !t->deleted)
		return;
	if (t->session)
		free(txn_session_of(t));
	else
		free(txn_id_of(t));
}

/* Looks up "ID@N". Returns -ESTALE if that session has ended. */
static int find_session(struct transactions *all, const char *name, const char *at,
			struct be_transaction **ret)
{
	char id_name[TOPIC_NAME_MAX + 1], rest;
	unsigned long long number;
	struct txn_session *s;
	struct txn_id *id;
	int r;

	snprintf(id_name, sizeof(id_name), "%.*s", (int)(at - name), name);
	id = txn_find(all, id_name);
	if (!id || sscanf(at, "@%19llu%c", &number, &rest) != 1 || !number ||
	    number > id->session_cnt)
		return -ENOENT;
	s = id->session;
	if (!s || strcmp(s->be.name, name) != 0)
		return -ESTALE;
	if (!s->be.serial) {
		r = assign_serial(all, &s->be);
		if (r)
			return r;
		/* Persist the last serial, so that it is not reused after a restart. */
		r = txn_write_id(all, id, false);
		if (r) {
			serials_remove(&all->serials, s->be.serial);
			s->be.serial = 0;
			return r;
		}
	}
	*ret = &s->be;
	return 0;
}

int be_txn_find(struct host *host, const char *name, struct be_transaction **ret)
{
	struct transactions *all = transactions_for(host, name);
	const char *at = strchr(name, '@');
	struct txn_id *id;

	if (!all)
		return -ENOENT;
	if (at)
		return find_session(all, name, at, ret);
	id = txn_find(all, name);
	if (!id)
		return -ENOENT;
	*ret = &id->be;
	return 0;
}

struct be_transaction *be_txn_next(struct host *host, uint32_t shard, const char *after)
{
	struct transactions *all = transactions_at(host->transactions, shard);
	uint32_t i = all ? position(all, after) : 0;

	if (all && i < all->id_cnt && !strcmp(all->ids[i]->be.name, after))
		i++;
	return all && i < all->id_cnt ? &all->ids[i]->be : NULL;
}

/* ---- Ids ---- */

int txn_create(struct transactions *all, const char *name, const struct be_caller *c, uint32_t mode,
	       struct txn_id **ret)
{
	struct txn_id *id;
	struct be_why why;
	int r;

	if (host_check_state(all->host, c->uid, sizeof(*id), "transactions", &why))
		return -ENOMEM;
	id = txn_add(all, name);
	if (!id)
		return -ENOMEM;
	id->be.uid = c->uid;
	id->be.gid = c->gid;
	id->be.mode = mode;
	id->be.changed_ms = id->created_ms = all->host->now_ms;
	r = assign_serial(all, &id->be);
	if (!r)
		r = txn_write_id(all, id, false);
	if (r)
		txn_unlink_id(all, id);
	else
		*ret = id;
	return r;
}

int be_txn_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		  struct be_why *why)
{
	struct transactions *all = transactions_for(host, name);
	struct txn_id *id;
	int r = topic_name_check(name);

	if (!all)
		return -EHOSTUNREACH;
	if (r)
		return why_fail(
			why, r,
			"a transactional id must be 1 to %d characters from A-Z a-z 0-9 . _ -",
			TOPIC_NAME_MAX);
	if (txn_find(all, name))
		return why_fail(why, -EEXIST, "the transactional id already exists");
	if (!all->is_away && !host_topic_find(host, all->shards->mode->topic))
		return -EINPROGRESS;
	return txn_create(all, name, c, mode, &id);
}

int be_txn_delete(struct host *host, struct be_transaction *t, const struct be_caller *c,
		  struct be_why *why)
{
	struct txn_id *id = t->session ? NULL : txn_id_of(t);

	if (id && txn_producer_is_open(id))
		return why_fail(
			why, -EBUSY,
			"the transactional id is in use: a Kafka producer has an open transaction");
	if (id && id->commit_cnt)
		return why_fail(why, -EBUSY,
				"the transactional id is in use: its last commit is not complete");
	if (!id || id->session)
		return why_fail(
			why, -EBUSY,
			"the transactional id is in use: a process has its control file open");
	if (host_check_caller(host, c, ACL_OBJECT(ACL_TRANSACTIONAL_ID, t), ACL_DELETE, MAY_OWN,
			      why))
		return -EACCES;
	return txn_remove_id(id->all, id);
}

int be_txn_sync(struct host *host, const char *name, struct completion *token)
{
	struct transactions *all = transactions_for(host, name);

	return all ? txn_wait_durable(all, token) : -EHOSTUNREACH;
}

/* ---- Sessions ---- */

void txn_part_free(struct transactions *all, struct txn_part *p)
{
	list_remove(&p->link);
	if (p->topic)
		host_topic_unref(all->host, p->topic);
	if (p->group)
		coordinator_unref(all->host->groups, p->group);
	txn_hold_free(p->hold);
	buf_fini(&p->value);
	buf_fini(&p->lines);
	free(p);
}

void txn_drop(struct transactions *all, struct txn_session *s)
{
	LIST_FOREACH_SAFE(pos, tmp, &s->parts)
		txn_part_free(all, LIST_ENTRY(pos, struct txn_part, link));
	LIST_FOREACH_SAFE(pos, tmp, &s->checks)
		txn_hold_free(LIST_ENTRY(pos, struct txn_hold, of_owner));
	all->shards->drops += s->state == TXN_OPEN;
	all->shards->commits += s->state == TXN_COMMITTING;
	tally_subtract(&all->shards->bytes, s->be.uid, s->be.bytes);
	s->be.bytes = 0;
	s->state = TXN_NONE;
	list_remove(&s->link);
	timer_cancel(&s->timeout);
	if (s->id && txn_is_kafka(s->id, s->be.session))
		txn_sequences_on_end(&s->sequences);
	else
		txn_sequences_fini(&s->sequences);
	if (s->id) {
		s->id->be.bytes = 0;
		s->id->be.changed_ms = all->host->now_ms;
	}
}

void txn_wake(struct transactions *all)
{
	waiters_wake(all->host, &all->waiting);
}

int be_txn_wait(struct host *host, uint32_t shard, struct completion *token)
{
	struct transactions *all = transactions_at(host->transactions, shard);

	if (!all)
		return -EHOSTUNREACH;
	/* If records are not durable yet, wait for that instead. */
	return txn_wait_durable(all, token) == -EINPROGRESS ? -EINPROGRESS
							    : waiters_add(&all->waiting, token);
}

void txn_end(struct transactions *all, struct txn_session *s)
{
	if (s->state != TXN_COMMITTING)
		txn_drop(all, s);
	txn_sequences_fini(&s->sequences);
	s->be.deleted = true;
	if (s->be.serial)
		serials_remove(&all->serials, s->be.serial);
	s->id->be.bytes = 0;
	s->id->be.changed_ms = all->host->now_ms;
	s->id->session = NULL;
	s->id = NULL;
	be_txn_unref(&s->be);
}

static struct txn_session *begin_session(struct transactions *all, struct txn_id *id,
					 uint64_t number, int32_t tgid)
{
	struct txn_session *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	if (id->session)
		txn_end(all, id->session);
	list_init(&s->link);
	list_init(&s->parts);
	list_init(&s->checks);
	list_init(&s->be.files);
	snprintf(s->be.name, sizeof(s->be.name), "%.*s@%llu", TOPIC_NAME_MAX, id->be.name,
		 (unsigned long long)number);
	s->be.session = s->be.current = id->be.current = number;
	s->be.uid = id->be.uid;
	s->be.gid = id->be.gid;
	s->be.mode = id->be.mode;
	s->be.changed_ms = all->host->now_ms;
	s->be.refs = 1;
	s->be.tgid = tgid;
	s->all = all;
	s->id = id;
	id->session = s;
	id->session_cnt = MAX(id->session_cnt, number);
	return s;
}

static int begins(struct transactions *all, struct be_transaction *t, const struct be_caller *c,
		  struct be_transaction **ret, struct be_why *why)
{
	struct txn_session *s;
	struct txn_id *id;
	int r;

	if (t->session)
		return why_fail(why, -EPERM,
				"to start a session, open ID/control instead of ID@N/control");
	id = txn_id_of(t);
	if (id->commit_cnt)
		return -EINPROGRESS;
	r = txn_new_session(all, id);
	if (r)
		return r;
	s = begin_session(all, id, id->session_cnt, c->tgid);
	if (!s)
		return -ENOMEM;
	s->be.refs++;
	*ret = &s->be;
	return 0;
}

int be_txn_open(struct be_transaction *t, const struct be_caller *c, bool is_new,
		struct be_transaction **ret, struct be_why *why)
{
	struct txn_session *s = t->session ? txn_session_of(t) : txn_id_of(t)->session;

	if (!t->session && txn_is_quarantined(t->name)) {
		quarantine_explain(OF_TRANSACTIONS, t->name, why->text, sizeof(why->text));
		return -EIO;
	}
	if (is_new)
		return begins(txn_shard_of(t), t, c, ret, why);
	if (!s || !s->id)
		return why_fail(
			why, -ESTALE,
			"no active session: open the id's control file read-write to start one");
	if (!t->session && !session_descends(c->tgid, s->be.tgid)) {
		if (session_is_hidden(c->tgid) || session_is_hidden(s->be.tgid))
			snprintf(why->text, sizeof(why->text),
				 "cannot tell who owns the session, because %s " SESSION_HIDDEN_TEXT
				 ": use transactions/ID@%llu/ instead",
				 session_is_hidden(c->tgid) ? "the caller" : "its owner",
				 (unsigned long long)s->be.session);
		else
			snprintf(why->text, sizeof(why->text),
				 "the session belongs to process %d, which is not an ancestor of "
				 "the "
				 "caller: use %s/ instead",
				 s->be.tgid % SESSION_FOREIGN, s->be.name);
		return -ESTALE;
	}
	s->be.refs++;
	*ret = &s->be;
	return 0;
}

int be_txn_resume(struct host *host, const char *name, uint64_t number, uint64_t turn, int32_t tgid,
		  struct be_transaction **ret)
{
	struct transactions *all = transactions_for(host, name);
	struct txn_id *id = txn_find(all, name);
	struct txn_session *s;
	bool is_lost;
	int r;

	/* If several open files try to resume, only the newest session continues. */
	if (!id || number < id->session_cnt || number == id->sequenced_session || id->producer ||
	    txn_is_quarantined(name))
		return -ESTALE;
	if (id->commit_cnt)
		return -EINPROGRESS;
	is_lost = turn && (id->done_session != number || id->done_turn != turn);
	r = is_lost ? txn_settle(all) : 0;
	if (r)
		return r;
	s = begin_session(all, id, number, tgid);
	if (!s)
		return -ENOMEM;
	s->be.refs++;
	s->be.turn = turn;
	s->has_lost_sequences = turn;
	if (is_lost)
		s->err = -ECONNABORTED;
	snprintf(s->why, sizeof(s->why), "the transaction was aborted because %s: begin again",
		 all->shards->mode->restart_text);
	*ret = &s->be;
	return 0;
}

void be_txn_end(struct be_transaction *t)
{
	if (txn_session_of(t)->id)
		txn_end(txn_shard_of(t), txn_session_of(t));
}

void txn_clear(struct transactions *all)
{
	all->expiry_ms = 0;
	while (all->id_cnt) {
		struct txn_id *id = all->ids[all->id_cnt - 1];

		if (id->session)
			txn_end(all, id->session);
		txn_unlink_id(all, id);
	}
}

/* ---- Transactions ---- */

/* Fails if the session has ended, or if its transaction was aborted without the client asking. */
static int check_session(const struct txn_session *s, struct be_why *why)
{
	if (!s->id)
		return why_fail(
			why, -ESTALE,
			"the session has ended: its control file was closed, or another process "
			"opened it");
	if (s->err)
		snprintf(why->text, sizeof(why->text), "%s", s->why);
	return s->err;
}

int be_txn_check(struct be_transaction *t, struct be_why *why)
{
	const struct txn_session *s = txn_session_of(t);
	int r = check_session(s, why);

	if (r || s->state == TXN_OPEN)
		return r;
	return why_fail(why, -EINVAL, "%s",
			s->state == TXN_NONE ? "no transaction has begun: write begin to control"
					     : "the transaction is being committed");
}

int be_txn_begin(struct be_transaction *t, int64_t timeout_ms, struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	int64_t max_ms = all->host->options->config.transaction_timeout_ms;
	struct txn_session *s = txn_session_of(t);
	int r;

	if (!s->id)
		return check_session(s, why);
	if (s->state != TXN_NONE)
		return why_fail(why, -EINVAL,
				"a transaction is already open: commit or abort it first");
	if (timeout_ms > max_ms)
		return why_fail(
			why, -EINVAL,
			"timeout.ms=%lld is more than the broker's transaction.max.timeout.ms, "
			"%lld",
			(long long)timeout_ms, (long long)max_ms);
	r = txn_clear_outcome(all, s->id);
	if (r)
		return r;
	s->timeout_ms = timeout_ms ? timeout_ms : MIN(TIMEOUT_DEFAULT_MS, max_ms);
	s->deadline_ms = all->host->mono_us / 1000 + s->timeout_ms;
	/* Nothing of an aborted transaction reaches the next one. */
	ASSERT(list_is_empty(&s->parts) && !s->be.bytes);
	s->state = TXN_OPEN;
	s->delays_switch = !transactions_use_holds(all);
	s->err = 0;
	s->be.turn++;
	s->be.changed_ms = s->id->be.changed_ms = all->host->now_ms;
	txn_put_open(s);
	return 0;
}

static bool is_block_taken(const struct transactions *all, uint32_t block)
{
	for (uint32_t i = 0; i < all->id_cnt; i++)
		if (all->ids[i]->session_cnt >= PRODUCER_ID_TRANSACTIONAL_MIN &&
		    txn_block_of(all->ids[i]->session_cnt) == block)
			return true;
	for (size_t pos = 0; pos < all->old_blocks.len; pos += sizeof(uint32_t))
		if (le32_load(all->old_blocks.data + pos) == block)
			return true;
	return false;
}

/* The search starts at a random block, so that an id that was removed and created again does not
 * repeat its numbers. A shard takes only the blocks that leave its number as the remainder. The
 * next session persists the choice. */
int txn_reserve_block(struct transactions *all, struct txn_id *id)
{
	const uint32_t stride = all->shards->cnt;
	const uint32_t cnt = (PRODUCER_ID_TRANSACTIONAL_MIN >> PRODUCER_ID_BLOCK_BITS) / stride;
	uint64_t idx;
	uint32_t block;
	int r;

	if (id->session_cnt >= PRODUCER_ID_TRANSACTIONAL_MIN)
		return 0;
	r = disk_random(all->host->disk, &idx, sizeof(idx));
	if (r)
		return r;
	do
		block = (uint32_t)(idx++ % cnt) * stride + all->shard;
	while (is_block_taken(all, block));
	id->session_cnt =
		PRODUCER_ID_TRANSACTIONAL_MIN + ((uint64_t)block << PRODUCER_ID_BLOCK_BITS);
	id->new_end = 0;
	return 0;
}

/* Aborts a transaction that its client has not ended. The client gets err until its next begin. */
static void force_abort(struct transactions *all, struct txn_session *s, int err)
{
	LOG_AT(LOG_INFO, s->be.name, 0, "transaction aborted: %s", s->why);
	txn_drop(all, s);
	s->err = err;
}

static void on_timeout(struct timer *t)
{
	struct txn_session *s = CONTAINER_OF(t, struct txn_session, timeout);

	snprintf(s->why, sizeof(s->why),
		 "the transaction was open for longer than its timeout.ms, %lld",
		 (long long)s->timeout_ms);
	force_abort(s->all, s, -ETIMEDOUT);
}

void txn_put_open(struct txn_session *s)
{
	list_put(&s->all->open, &s->link);
	s->timeout.fire = on_timeout;
	timer_arm(&s->all->host->timers, &s->timeout, s->deadline_ms);
}

int be_txn_abort(struct be_transaction *t, const struct be_caller *c, bool by_other,
		 struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = t->session ? txn_session_of(t) : txn_id_of(t)->session;

	if (t->session && !s->id)
		return check_session(s, why);
	if (!s && txn_id_of(t)->producer)
		return txn_producer_fail(all, txn_id_of(t),
					 "abort was written to its control file");
	if (!s || s->state == TXN_NONE)
		return 0;
	if (s->state == TXN_COMMITTING)
		return why_fail(why, -EBUSY, "the transaction is being committed");
	if (!by_other) {
		txn_drop(all, s);
		return 0;
	}
	snprintf(s->why, sizeof(s->why), "process %d of user %u aborted the transaction",
		 c->tgid % SESSION_FOREIGN, c->uid);
	force_abort(all, s, -EINVAL);
	return 0;
}

/* A deposed coordinator cannot replicate a record. */
int be_txn_confirm(struct be_transaction *t, struct completion *token)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_id *id = t->session ? txn_session_of(t)->id : txn_id_of(t);

	if (!all->shards->mode->has_successors || !id || id->be.deleted)
		return 0;
	return txn_write_id(all, id, false) ? -EHOSTUNREACH : txn_wait_durable(all, token);
}
