#include "kafka/transaction.h"

#include "daemon/base/name.h"
#include "kafka/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct transaction {
	char id[TOPIC_TEXT_LEN];
	int64_t producer, before; /* before: what the same producer was until then; -1: it is new */
	int fd;			  /* its `control` */
	int32_t timeout_ms;
	uint64_t used; /* when it was asked for last, in calls */
	bool is_begun;
	atomic_bool is_lost;  /* its broker has ended; get() does not wait for `lock` */
	pthread_mutex_t lock; /* while the mount does what it is told */
	unsigned users;
	bool is_gone; /* out of the table */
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

static struct transaction *find(struct transactions *all, struct word id)
{
	for (unsigned i = 0; i < all->cnt; i++)
		if (word_is(id, all->v[i]->id))
			return all->v[i];
	return NULL;
}

/* Without users it ends at once, else with the last of them. */
static void put(struct transactions *all, struct transaction *t)
{
	bool is_last;

	pthread_mutex_lock(&all->lock);
	is_last = !--t->users && t->is_gone;
	pthread_mutex_unlock(&all->lock);
	if (is_last)
		transaction_free(t);
}

static void take_out(struct transactions *all, struct transaction *t)
{
	unsigned i = 0;

	while (all->v[i] != t)
		i++;
	all->v[i] = all->v[--all->cnt];
	t->is_gone = true;
}

/* Takes the place of the one of that id, or of the longest unused where there are too many. */
static void add(struct transactions *all, struct transaction *t)
{
	struct transaction *old;

	pthread_mutex_lock(&all->lock);
	old = find(all, (struct word){ t->id, strlen(t->id) });
	for (unsigned i = 0; !old && all->cnt == KAFKA_TRANSACTIONS_MAX && i < all->cnt; i++)
		if (!old || all->v[i]->used < old->used)
			old = all->v[i];
	if (old) {
		old->users++;
		take_out(all, old);
	}
	t->used = ++all->calls;
	all->v[all->cnt++] = t;
	pthread_mutex_unlock(&all->lock);
	if (old)
		put(all, old);
}

static int get(struct transactions *all, struct word id, int64_t producer, struct transaction **ret)
{
	struct transaction *t;
	int error = ERROR_NONE;

	pthread_mutex_lock(&all->lock);
	t = find(all, id);
	/* A later one has begun with another server. */
	if (!t || t->is_lost || t->producer < producer)
		error = ERROR_UNKNOWN_PRODUCER_ID;
	else if (t->producer != producer)
		error = ERROR_PRODUCER_FENCED;
	if (!error) {
		t->users++;
		t->used = ++all->calls;
		*ret = t;
	}
	pthread_mutex_unlock(&all->lock);
	return error;
}

/* ---- What a producer does ---- */

bool transaction_session(struct word id, int64_t producer, char ret[SESSION_TEXT_LEN])
{
	char name[TOPIC_TEXT_LEN];

	if (!topic_name_of(id, name))
		return false;
	snprintf(ret, SESSION_TEXT_LEN, "%s@%lld", name, (long long)producer);
	return true;
}

/* 0: it has ended already. */
static int64_t session_number(int fd)
{
	char text[32];
	ssize_t len = read(fd, text, sizeof(text) - 1);

	text[MAX(len, 0)] = 0;
	return strtoll(text, NULL, 10);
}

/* A number in the id's `state`; 0: it has none of that name. */
static int64_t find_number(const struct buf *state, const char *name)
{
	const char *at = memmem(state->data, state->len, name, strlen(name));

	return at ? strtoll(at + strlen(name), NULL, 10) : 0;
}

/* Its `state`, or one of Kafka's errors. */
static int read_state(const struct kafka *k, const char *id, struct buf *ret)
{
	struct refusal r = { 0 };

	if (!mount_read(&k->mount, ret, &r, "transactions/%s/state", id))
		return r.err == ENOENT ? ERROR_UNKNOWN_PRODUCER_ID
				       : ERROR_COORDINATOR_NOT_AVAILABLE;
	buf_put_u8(ret, 0);
	return ERROR_NONE;
}

/* Why a producer has no session. Sessions count up, and only producers begin them: so there was
 * another one since if the newest has a higher number, also when that is over, too. Else it was
 * lost, with a broker or a server. */
static int why_over(const struct kafka *k, const char *id, int64_t producer)
{
	int error = ERROR_UNKNOWN_PRODUCER_ID;
	struct refusal r = { 0 };
	struct buf newest;

	buf_init(&newest);
	if (!mount_read(&k->mount, &newest, &r, "transactions/%s/control", id))
		error = r.err == ENOENT ? error : ERROR_COORDINATOR_NOT_AVAILABLE;
	buf_put_u8(&newest, 0);
	if (!buf_err(&newest) && strtoll((const char *)newest.data, NULL, 10) > producer)
		error = ERROR_PRODUCER_FENCED;
	buf_fini(&newest);
	return error;
}

/* Whether another producer has begun since that one did: it is to go on no more. One whose answer
 * was lost asks twice. */
static bool is_fenced(struct kafka *k, const char *id, int64_t producer)
{
	struct transactions *all = k->transactions;
	const struct transaction *t;
	struct buf state;
	bool is_fenced;

	pthread_mutex_lock(&all->lock);
	t = find(all, (struct word){ id, strlen(id) });
	is_fenced = !t || t->before != producer;
	pthread_mutex_unlock(&all->lock);
	buf_init(&state);
	is_fenced = is_fenced && !read_state(k, id, &state) &&
		    find_number(&state, "\"session\":") > producer;
	buf_fini(&state);
	return is_fenced;
}

int transaction_open(struct kafka *k, struct word id, int32_t timeout_ms, int64_t before,
		     int64_t *ret_producer)
{
	struct transaction *t = calloc(1, sizeof(*t));
	struct refusal r = { 0 };

	if (!t)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	t->fd = -1;
	t->timeout_ms = timeout_ms;
	t->before = before;
	pthread_mutex_init(&t->lock, NULL);
	if (!topic_name_of(id, t->id)) {
		transaction_free(t);
		return ERROR_INVALID_REQUEST;
	}
	if (before >= 0 && is_fenced(k, t->id, before)) {
		transaction_free(t);
		return ERROR_PRODUCER_FENCED;
	}
	if (mount_mkdir(&k->mount, &r, "transactions/%s", t->id) || r.err == EEXIST)
		t->fd = mount_open(&k->mount, O_RDWR, &r, "transactions/%s/control", t->id);
	if (t->fd >= 0)
		t->producer = session_number(t->fd);
	if (!t->producer) {
		transaction_free(t);
		return r.err == EACCES || r.err == EPERM || r.err == EOPNOTSUPP
			       ? ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
			       : ERROR_COORDINATOR_NOT_AVAILABLE;
	}
	*ret_producer = t->producer;
	add(k->transactions, t);
	return ERROR_NONE;
}

/* What a command that the mount refuses means. Where the transaction is lost, the producer may go
 * on with the next one. */
static int say(const struct kafka *k, struct transaction *t, const char *command)
{
	static const char abort[] = "abort\n";
	int error;

	if (write(t->fd, command, strlen(command)) >= 0)
		return ERROR_NONE;
	/* A commit is refused so, too, where a partition is another member's by now, or a topic is
	 * gone. Only a session that is over refuses to abort. */
	if (errno == ESTALE && write(t->fd, abort, strlen(abort)) >= 0)
		return ERROR_TRANSACTION_ABORTABLE;
	switch (errno) {
	case ESTALE:
		error = why_over(k, t->id, t->producer);
		t->is_lost = error == ERROR_UNKNOWN_PRODUCER_ID;
		return error;
	case ENOTCONN:
	case EHOSTUNREACH:
		t->is_lost = true;
		return ERROR_UNKNOWN_PRODUCER_ID;
	default:
		return ERROR_TRANSACTION_ABORTABLE;
	}
}

/* What a producer is told whose session is not here. */
static int why_absent(const struct kafka *k, struct word id, int64_t producer)
{
	char name[TOPIC_TEXT_LEN];

	return topic_name_of(id, name) ? why_over(k, name, producer) : ERROR_UNKNOWN_PRODUCER_ID;
}

int transaction_begin(struct kafka *k, struct word id, int64_t producer)
{
	struct transaction *t;
	char command[64];
	int error = get(k->transactions, id, producer, &t);

	if (error)
		return error == ERROR_UNKNOWN_PRODUCER_ID ? why_absent(k, id, producer) : error;
	snprintf(command, sizeof(command), "begin timeout.ms=%d\n", t->timeout_ms);
	pthread_mutex_lock(&t->lock);
	if (!t->is_begun)
		error = say(k, t, command);
	t->is_begun = !error;
	pthread_mutex_unlock(&t->lock);
	put(k->transactions, t);
	return error;
}

static bool has_state(const struct buf *state, const char *name)
{
	return memmem(state->data, state->len, name, strlen(name));
}

/* Whether a record was refused for itself, and not since somebody has ended the transaction. */
static bool is_open(const struct kafka *k, const char *session)
{
	struct buf state;
	bool is_open;

	buf_init(&state);
	is_open = !read_state(k, session, &state) && has_state(&state, "\"state\":\"open\"");
	buf_fini(&state);
	return is_open;
}

int transaction_why_refused(const struct kafka *k, const char *session, int err)
{
	size_t len = strcspn(session, "@");
	char id[TOPIC_TEXT_LEN];

	/* To send it again does not help: the next transaction does. */
	if (err == ECONNABORTED || err == ETIMEDOUT || err == ENOBUFS ||
	    (err == EINVAL && !is_open(k, session)))
		return ERROR_TRANSACTION_ABORTABLE;
	if (err != ESTALE)
		return error_of(err);
	snprintf(id, sizeof(id), "%.*s", (int)len, session);
	return why_over(k, id, strtoll(session + len + 1, NULL, 10)) == ERROR_PRODUCER_FENCED
		       ? ERROR_INVALID_PRODUCER_EPOCH
		       : ERROR_TRANSACTION_ABORTABLE;
}

/* Whether the session's last transaction was committed. */
static int look(const struct kafka *k, const char *id, int64_t producer)
{
	struct buf state;
	int error;

	buf_init(&state);
	error = read_state(k, id, &state);
	if (!error && find_number(&state, "\"committed\":") != producer)
		error = has_state(&state, "\"state\":\"committing\"")
				? ERROR_COORDINATOR_NOT_AVAILABLE
				: why_over(k, id, producer);
	buf_fini(&state);
	return error;
}

/* The producer asks for a commit again whose answer was lost, perhaps with the server that had the
 * session. That one may still live, and do it later: so what was not committed is ended. Who is
 * told that there is no coordinator asks again, as long as the commit is under way. */
static int settle(const struct kafka *k, struct word id, int64_t producer)
{
	char session[SESSION_TEXT_LEN], name[TOPIC_TEXT_LEN];
	struct refusal r = { 0 };
	struct buf text;
	int error;

	if (!topic_name_of(id, name) || !transaction_session(id, producer, session))
		return ERROR_UNKNOWN_PRODUCER_ID;
	error = look(k, name, producer);
	if (error != ERROR_UNKNOWN_PRODUCER_ID)
		return error;
	buf_init(&text);
	buf_put_str(&text, "abort\n");
	if (!mount_write(&k->mount, &text, &r, "transactions/%s/control", session) &&
	    r.err != ESTALE && r.err != ENOENT)
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	buf_fini(&text);
	return error == ERROR_UNKNOWN_PRODUCER_ID ? look(k, name, producer) : error;
}

static int end(struct kafka *k, struct word id, int64_t producer, bool commits)
{
	struct transaction *t;
	int error = get(k->transactions, id, producer, &t);

	if (error)
		return error;
	pthread_mutex_lock(&t->lock);
	/* One that has ended is asked for again where the answer was lost. */
	if (t->is_begun)
		error = say(k, t, commits ? "commit\n" : "abort\n");
	t->is_begun = t->is_begun && error;
	pthread_mutex_unlock(&t->lock);
	put(k->transactions, t);
	return error;
}

int transaction_end(struct kafka *k, struct word id, int64_t producer, bool commits)
{
	int error = end(k, id, producer, commits);

	if (error != ERROR_UNKNOWN_PRODUCER_ID)
		return error;
	if (commits)
		return settle(k, id, producer);
	/* Where there is nothing any more, nothing has to be dropped. */
	error = why_absent(k, id, producer);
	return error == ERROR_UNKNOWN_PRODUCER_ID ? ERROR_NONE : error;
}
