#include "gateway/kafka/transaction.h"

#include "base/name.h"
#include "base/producer_id.h"
#include "gateway/kafka/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The phase of a session's last transaction, as this gateway knows it.
 *
 *   IDLE, COMMITTED, ABORTED -- begin --> OPEN -- commit --> COMMITTED
 *   OPEN -- failed commit --> FAILED        OPEN, FAILED -- abort --> ABORTED
 *
 * A begin that the mount rejects also leads to FAILED. */
enum phase { PHASE_IDLE, PHASE_OPEN, PHASE_COMMITTED, PHASE_FAILED, PHASE_ABORTED };

/* The response that a producer got when it tried to begin a transaction in a lost session.
 *
 * Only UNKNOWN_PRODUCER_ID makes a client get a new id. librdkafka ignores it in the response to
 * AddOffsetsToTxn and would try for ever. If that request comes again, it therefore succeeds. The
 * offsets then fail, and the abort gets the error, where librdkafka acts on it. */
enum notice { NOTICE_NONE, NOTICE_SENT, NOTICE_DEFERRED };

struct transaction {
	char id[TOPIC_TEXT_LEN];
	int64_t producer, before; /* before: the previous producer ID, or -1 */
	int fd;			  /* its `control` file */
	int32_t timeout_ms;
	uint64_t used;		 /* value of `calls` at the last use */
	const struct user *user; /* who opened `fd` */
	enum phase phase;
	atomic_bool is_lost;  /* `fd` and `phase` are invalid; get() reads this without `lock` */
	pthread_mutex_t lock; /* guards `phase`, and is held during a command */
	/* Guarded by the table's lock. The session may have been another gateway's. */
	enum notice notice;
	int64_t notified; /* the producer that `notice` is about */
	unsigned users;
	bool is_removed; /* removed from the table */
};

struct transactions {
	pthread_mutex_t lock;
	struct transaction *v[KAFKA_TRANSACTIONS_MAX]; /* owned */
	unsigned cnt;
	uint64_t calls;
};

struct transactions *transactions_new(void)
{
	struct transactions *all = calloc(1, sizeof(*all));

	if (all)
		pthread_mutex_init(&all->lock, NULL);
	return all;
}

static struct transaction *transaction_new(const char *id)
{
	struct transaction *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	snprintf(t->id, sizeof(t->id), "%s", id);
	t->fd = -1;
	t->before = -1;
	pthread_mutex_init(&t->lock, NULL);
	return t;
}

static void transaction_free(struct transaction *t)
{
	if (t->fd >= 0)
		close(t->fd);
	pthread_mutex_destroy(&t->lock);
	free(t);
}

void transactions_free(struct transactions *all)
{
	for (unsigned i = 0; all && i < all->cnt; i++)
		transaction_free(all->v[i]);
	if (all)
		pthread_mutex_destroy(&all->lock);
	free(all);
}

/* ---- The table ---- */

static struct transaction *find(struct transactions *all, const char *id)
{
	for (unsigned i = 0; i < all->cnt; i++)
		if (!strcmp(id, all->v[i]->id))
			return all->v[i];
	return NULL;
}

/* Drops a reference. The last reference to a removed session frees it. */
static void put(struct transactions *all, struct transaction *t)
{
	bool is_last;

	pthread_mutex_lock(&all->lock);
	is_last = !--t->users && t->is_removed;
	pthread_mutex_unlock(&all->lock);
	if (is_last)
		transaction_free(t);
}

static void remove_locked(struct transactions *all, struct transaction *t)
{
	unsigned i = 0;

	while (all->v[i] != t)
		i++;
	all->v[i] = all->v[--all->cnt];
	t->is_removed = true;
}

/* Adds a session. It replaces the one with the same ID, or the least recently used one if the table
 * is full. */
static void add(struct transactions *all, struct transaction *t)
{
	struct transaction *old;

	pthread_mutex_lock(&all->lock);
	old = find(all, t->id);
	if (!old && all->cnt == KAFKA_TRANSACTIONS_MAX) {
		old = all->v[0];
		for (unsigned i = 1; i < all->cnt; i++)
			if (all->v[i]->used < old->used)
				old = all->v[i];
	}
	if (old) {
		old->users++;
		remove_locked(all, old);
	}
	t->used = ++all->calls;
	all->v[all->cnt++] = t;
	pthread_mutex_unlock(&all->lock);
	if (old)
		put(all, old);
}

static int get(struct transactions *all, const char *id, int64_t producer, struct transaction **ret)
{
	struct transaction *t;
	int error = ERROR_NONE;

	pthread_mutex_lock(&all->lock);
	t = find(all, id);
	/* Only the mount knows whether the producer is fenced. */
	if (!t || t->is_lost || t->producer != producer)
		error = ERROR_UNKNOWN_PRODUCER_ID;
	if (!error) {
		t->users++;
		t->used = ++all->calls;
		*ret = t;
	}
	pthread_mutex_unlock(&all->lock);
	return error;
}

static void set_notice(struct transactions *all, const char *id, int64_t producer,
		       enum notice notice)
{
	struct transaction *t;

	pthread_mutex_lock(&all->lock);
	t = find(all, id);
	if (!t && all->cnt < KAFKA_TRANSACTIONS_MAX) {
		t = transaction_new(id);
		if (t) {
			t->is_lost = true;
			all->v[all->cnt++] = t;
		}
	}
	if (t) {
		t->notice = notice;
		t->notified = producer;
	}
	pthread_mutex_unlock(&all->lock);
}

static enum notice get_notice(struct transactions *all, const char *id, int64_t producer)
{
	const struct transaction *t;
	enum notice notice;

	pthread_mutex_lock(&all->lock);
	t = find(all, id);
	notice = t && t->notified == producer ? t->notice : NOTICE_NONE;
	pthread_mutex_unlock(&all->lock);
	return notice;
}

/* ---- State on the mount ---- */

bool transaction_session(struct word id, int64_t producer, char ret[SESSION_TEXT_LEN])
{
	char name[TOPIC_TEXT_LEN];

	if (!topic_name_of(id, name))
		return false;
	snprintf(ret, SESSION_TEXT_LEN, "%s@%lld", name, (long long)producer);
	return true;
}

/* For an errno that says nothing about a transaction. The producer retries. */
static int error_of_id(int err)
{
	return err == EACCES || err == EPERM || err == EOPNOTSUPP
		       ? ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
		       : ERROR_COORDINATOR_NOT_AVAILABLE;
}

/* The `state` file of an ID or a session. Missing numbers are 0. */
struct state {
	int64_t session, committed;
	bool is_open, is_committing;
};

static int64_t find_number(const char *text, const char *name)
{
	const char *at = strstr(text, name);

	return at ? strtoll(at + strlen(name), NULL, 10) : 0;
}

/* Reads a file of the ID and appends a NUL. Returns UNKNOWN_PRODUCER_ID if the ID does not
 * exist. */
static int read_file(const struct kafka *k, const char *id, const char *name, struct buf *ret)
{
	struct refusal r = { 0 };

	if (!mount_read(&k->mount, ret, &r, "transactions/%s/%s", id, name))
		return r.err == ENOENT ? ERROR_UNKNOWN_PRODUCER_ID : error_of_id(r.err);
	buf_put_u8(ret, 0);
	return buf_err(ret) ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_NONE;
}

static int read_state(const struct kafka *k, const char *id, struct state *ret)
{
	struct buf file = { 0 };
	int error = read_file(k, id, "state", &file);
	const char *text = (const char *)file.data;

	if (!error)
		*ret = (struct state){ .session = find_number(text, "\"session\":"),
				       .committed = find_number(text, "\"committed\":"),
				       .is_open = strstr(text, "\"state\":\"open\""),
				       .is_committing = strstr(text, "\"state\":\"committing\"") };
	buf_fini(&file);
	return error;
}

/* The number of the id's newest session. */
static int read_newest(const struct kafka *k, const char *id, int64_t *ret)
{
	struct buf file = { 0 };
	int error = read_file(k, id, "control", &file);

	if (!error)
		*ret = strtoll((const char *)file.data, NULL, 10);
	buf_fini(&file);
	return error;
}

/* Finds out why a producer has no session. Session numbers increase, and only producers start
 * sessions. If the newest session has a higher number, even one that has ended, the producer was
 * fenced. Otherwise its session was lost with a broker or gateway. */
static int session_end_error(const struct kafka *k, const char *id, int64_t producer)
{
	int64_t newest = 0;
	int error = read_newest(k, id, &newest);

	if (error)
		return error;
	return newest > producer ? ERROR_PRODUCER_FENCED : ERROR_UNKNOWN_PRODUCER_ID;
}

/* ---- Permissions ---- */

static int check_permission(const struct kafka *k, const char *id)
{
	struct refusal r = { 0 };

	/* An id that does not exist protects nothing. */
	if (mount_permits(&k->mount, R_OK | W_OK, &r, "transactions/%s/control", id) ||
	    r.err == ENOENT)
		return ERROR_NONE;
	return error_of_id(r.err);
}

int transaction_authorize(const struct call *q, struct word id)
{
	struct transactions *all = client_of(q)->kafka->transactions;
	const struct transaction *t;
	char name[TOPIC_TEXT_LEN];
	bool is_own;

	if (!client_of(q)->user || !topic_name_of(id, name))
		return ERROR_NONE;
	/* An id keeps its owner and mode, and cannot be removed while it has a session. */
	pthread_mutex_lock(&all->lock);
	t = find(all, name);
	is_own = t && !t->is_lost && t->user == client_of(q)->user;
	pthread_mutex_unlock(&all->lock);
	return is_own ? ERROR_NONE : check_permission(client_of(q)->kafka, name);
}

/* ---- Sessions ---- */

/* Returns 0 or an errno. */
static int send_command(const struct transaction *t, const char *command)
{
	return write(t->fd, command, strlen(command)) < 0 ? errno : 0;
}

/* PRODUCER_FENCED if another producer has begun a session since this one did. */
static int check_not_fenced(const struct kafka *k, const char *id, int64_t producer)
{
	struct transactions *all = k->transactions;
	const struct transaction *t;
	struct state state = { 0 };
	int error = read_state(k, id, &state);
	bool is_retry;

	if (error)
		return error == ERROR_UNKNOWN_PRODUCER_ID ? ERROR_NONE : error;
	/* The newer session may be the producer's own, if the response was lost. */
	pthread_mutex_lock(&all->lock);
	t = find(all, id);
	is_retry = t && t->before == producer && t->producer == state.session;
	pthread_mutex_unlock(&all->lock);
	return state.session > producer && !is_retry ? ERROR_PRODUCER_FENCED : ERROR_NONE;
}

/* Replaces the session that t has, if any. */
static int open_session(const struct kafka *k, struct transaction *t)
{
	struct refusal r = { 0 };
	char text[32];
	ssize_t len;

	if (t->fd >= 0)
		close(t->fd);
	t->fd = mount_open(&k->mount, O_RDWR, &r, "transactions/%s/control", t->id);
	if (t->fd < 0)
		return error_of_id(r.err);
	len = read(t->fd, text, sizeof(text) - 1);
	text[MAX(len, 0)] = 0;
	t->producer = strtoll(text, NULL, 10);
	return t->producer ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE;
}

/* Opens a session whose number is unique in the cluster. */
static int open_unique_session(const struct kafka *k, struct transaction *t)
{
	int error = open_session(k, t), err;

	if (error || t->producer >= PRODUCER_ID_TRANSACTIONAL_MIN)
		return error;
	err = send_command(t, "reserve\n");
	/* During a rolling upgrade the coordinator may not know the command yet. */
	if (err == EINVAL)
		return ERROR_NONE;
	error = err ? ERROR_COORDINATOR_NOT_AVAILABLE : open_session(k, t);
	/* A failover between the two steps loses the reservation. */
	return error || t->producer >= PRODUCER_ID_TRANSACTIONAL_MIN
		       ? error
		       : ERROR_COORDINATOR_NOT_AVAILABLE;
}

int transaction_open(const struct call *q, struct word id, int32_t timeout_ms, int64_t before,
		     int64_t *ret_producer)
{
	const struct kafka *k = client_of(q)->kafka;
	struct refusal r = { 0 };
	char name[TOPIC_TEXT_LEN];
	struct transaction *t;
	int error = transaction_authorize(q, id);

	if (!topic_name_of(id, name))
		return ERROR_INVALID_REQUEST;
	if (!error && before >= 0)
		error = check_not_fenced(k, name, before);
	if (error)
		return error;
	if (!mount_mkdir(&k->mount, &r, "transactions/%s", name) && r.err != EEXIST)
		return error_of_id(r.err);
	t = transaction_new(name);
	if (!t)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	t->timeout_ms = timeout_ms;
	t->before = before;
	t->user = client_of(q)->user;
	error = open_unique_session(k, t);
	if (error) {
		transaction_free(t);
		return error;
	}
	*ret_producer = t->producer;
	add(k->transactions, t);
	return ERROR_NONE;
}

/* ---- Transactions ---- */

/* The functions that take a locked session return UNKNOWN_PRODUCER_ID if it is lost. Their callers
 * then get the outcome from the mount. */
static int lose(struct transaction *t)
{
	t->is_lost = true;
	return ERROR_UNKNOWN_PRODUCER_ID;
}

static int begin_locked(struct transaction *t)
{
	char command[64];
	int err;

	if (t->is_lost)
		return ERROR_UNKNOWN_PRODUCER_ID;
	if (t->phase == PHASE_OPEN)
		return ERROR_NONE;
	if (t->phase == PHASE_FAILED)
		return ERROR_TRANSACTION_ABORTABLE;
	snprintf(command, sizeof(command), "begin timeout.ms=%d\n", t->timeout_ms);
	err = send_command(t, command);
	if (err == ESTALE || (err && refusal_outcome(err) != OUTCOME_NOT_DONE))
		return lose(t);
	t->phase = err ? PHASE_FAILED : PHASE_OPEN;
	return err ? ERROR_TRANSACTION_ABORTABLE : ERROR_NONE;
}

int transaction_begin(const struct call *q, struct word id, int64_t producer, bool is_for_offsets)
{
	struct transactions *all = client_of(q)->kafka->transactions;
	int error = transaction_authorize(q, id);
	char name[TOPIC_TEXT_LEN];
	struct transaction *t;
	bool defers;

	if (error || !topic_name_of(id, name))
		return error ? error : ERROR_UNKNOWN_PRODUCER_ID;
	error = get(all, name, producer, &t);
	if (!error) {
		pthread_mutex_lock(&t->lock);
		error = begin_locked(t);
		pthread_mutex_unlock(&t->lock);
		put(all, t);
	}
	if (error == ERROR_UNKNOWN_PRODUCER_ID)
		error = session_end_error(client_of(q)->kafka, name, producer);
	if (error != ERROR_UNKNOWN_PRODUCER_ID)
		return error;
	defers = is_for_offsets && get_notice(all, name, producer) != NOTICE_NONE;
	set_notice(all, name, producer, defers ? NOTICE_DEFERRED : NOTICE_SENT);
	return defers ? ERROR_NONE : error;
}

/* Whether the transaction is still open. If so, EINVAL was about the record itself. */
static bool is_open(const struct kafka *k, const char *session)
{
	struct state state = { 0 };

	return !read_state(k, session, &state) && state.is_open;
}

int transaction_why_refused(const struct kafka *k, const char *session, int err)
{
	size_t len = strcspn(session, "@");
	char id[TOPIC_TEXT_LEN];
	int error;

	/* A batch has no effect before the commit, so an abort is safe whatever its outcome.
	 * Resending the batch would not help, but a new transaction will. */
	if (err == ECONNABORTED || err == ETIMEDOUT || err == ENOBUFS ||
	    (err == EINVAL && !is_open(k, session)))
		return ERROR_TRANSACTION_ABORTABLE;
	snprintf(id, sizeof(id), "%.*s", (int)len, session);
	if (err == EACCES) {
		error = check_permission(k, id);
		return error == ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED ? error : error_of(err);
	}
	/* The mount deduplicates a retry, and NOT_LEADER sends it to a gateway whose mount is
	 * alive. */
	if (err != ESTALE)
		return err == ENOTCONN ? error_of(err) : error_of_change(err);
	return session_end_error(k, id, strtoll(session + len + 1, NULL, 10)) ==
			       ERROR_PRODUCER_FENCED
		       ? ERROR_INVALID_PRODUCER_EPOCH
		       : ERROR_TRANSACTION_ABORTABLE;
}

static int commit_locked(const struct kafka *k, struct transaction *t)
{
	struct state state = { 0 };

	if (t->phase == PHASE_FAILED || t->phase == PHASE_ABORTED)
		return ERROR_TRANSACTION_ABORTABLE;
	if (t->phase != PHASE_OPEN)
		return ERROR_NONE;
	if (!send_command(t, "commit\n")) {
		t->phase = PHASE_COMMITTED;
		return ERROR_NONE;
	}
	if (send_command(t, "abort\n") || read_state(k, t->id, &state) || state.is_committing ||
	    state.session != t->producer)
		return lose(t);
	t->phase = state.committed == t->producer ? PHASE_COMMITTED : PHASE_FAILED;
	return t->phase == PHASE_COMMITTED ? ERROR_NONE : ERROR_TRANSACTION_ABORTABLE;
}

static int abort_locked(struct transaction *t)
{
	if (t->phase == PHASE_COMMITTED)
		return ERROR_INVALID_TXN_STATE;
	if (t->phase == PHASE_OPEN && send_command(t, "abort\n"))
		return lose(t);
	t->phase = PHASE_ABORTED;
	return ERROR_NONE;
}

/* Finds the outcome of the last transaction of a session that this gateway does not have, or has
 * lost. Another gateway may still hold the session, so an open transaction is aborted first.
 * Returns NONE if the transaction is committed, and UNKNOWN_PRODUCER_ID if it is not and never will
 * be. After any other error the outcome is unknown. */
static int settle(const struct kafka *k, const char *id, int64_t producer)
{
	struct refusal r = { 0 };
	struct state state = { 0 };
	struct buf command = { 0 };
	int64_t newest = 0;
	int error = ERROR_NONE;

	buf_put_str(&command, "abort\n");
	if (buf_err(&command) ||
	    (!mount_write(&k->mount, &command, &r, "transactions/%s@%lld/control", id,
			  (long long)producer) &&
	     r.err != ESTALE && r.err != ENOENT))
		error = error_of_id(r.err);
	buf_fini(&command);
	if (!error)
		error = read_state(k, id, &state);
	if (!error && state.is_committing)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	if (!error && state.committed && state.committed == producer)
		return ERROR_NONE;
	if (!error)
		error = read_newest(k, id, &newest);
	/* The id was removed, and the outcome with it. */
	if (error)
		return error == ERROR_UNKNOWN_PRODUCER_ID ? ERROR_INVALID_TXN_STATE : error;
	if (newest >= producer)
		return newest > producer ? ERROR_PRODUCER_FENCED : ERROR_UNKNOWN_PRODUCER_ID;
	/* The coordinator has not heard of the session. Either it was deposed and does not know
	 * yet, or the id was removed and created again. */
	return newest >> PRODUCER_ID_BLOCK_BITS == producer >> PRODUCER_ID_BLOCK_BITS
		       ? ERROR_COORDINATOR_NOT_AVAILABLE
		       : ERROR_INVALID_TXN_STATE;
}

static int abort_lost(const struct kafka *k, const char *id, int64_t producer)
{
	enum notice notice = get_notice(k->transactions, id, producer);
	int error = settle(k, id, producer);

	if (error == ERROR_UNKNOWN_PRODUCER_ID && notice != NOTICE_DEFERRED)
		return ERROR_NONE;
	if (notice == NOTICE_NONE)
		return error ? error : ERROR_INVALID_TXN_STATE;
	if (error == ERROR_COORDINATOR_NOT_AVAILABLE || error == ERROR_PRODUCER_FENCED)
		return error;
	/* The abort is about a transaction that could not begin, not about the last one. */
	set_notice(k->transactions, id, producer, NOTICE_SENT);
	return ERROR_UNKNOWN_PRODUCER_ID;
}

int transaction_end(const struct call *q, struct word id, int64_t producer, bool commits)
{
	const struct kafka *k = client_of(q)->kafka;
	int error = transaction_authorize(q, id);
	char name[TOPIC_TEXT_LEN];
	struct transaction *t;

	if (error || !topic_name_of(id, name))
		return error ? error : ERROR_UNKNOWN_PRODUCER_ID;
	error = get(k->transactions, name, producer, &t);
	if (!error) {
		pthread_mutex_lock(&t->lock);
		error = t->is_lost ? ERROR_UNKNOWN_PRODUCER_ID
			: commits  ? commit_locked(k, t)
				   : abort_locked(t);
		pthread_mutex_unlock(&t->lock);
		put(k->transactions, t);
	}
	if (error != ERROR_UNKNOWN_PRODUCER_ID)
		return error;
	return commits ? settle(k, name, producer) : abort_lost(k, name, producer);
}
