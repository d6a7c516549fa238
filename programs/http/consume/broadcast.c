#include "programs/http/consume/broadcast.h"

#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "programs/http/limits.h"
#include "shared/client/usage.h"
#include "shared/client/user.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* A delivery takes no more records once it has this size. */
#define DELIVERY_BYTES (16 * KIB)
/* After so many full deliveries in a row, the broadcast has fallen behind. */
#define FULL_DELIVERIES_MAX 64U
/* A broadcast that has stopped or could not start waits this long for the cause to go away. */
#define RESTART_MS 1000
/* How often a broadcast with new records looks for a new quota. */
#define QUOTA_CHECK_MS 250

struct broadcast {
	struct broadcasts *all;
	struct list link; /* this and `refs` are guarded by all->lock */
	unsigned refs;	  /* the streams that have tried to join */
	struct tail_source source;
	const struct user *user;
	int stop_fd; /* an eventfd, signaled when the last reference is gone */

	pthread_mutex_t lock; /* guards the fields below, and is taken before a subscriber's */
	struct list subscribers;
	struct offsets position; /* every record from here on is yet to be delivered */
	bool is_running, has_thread;
	pthread_t thread;
	int64_t restart_ms;

	/* Only for the thread, while it runs. */
	struct tail tail;
	int64_t quota_checked_ms;
};

/* ---- The thread ---- */

enum gathered { GATHERED_ALL, GATHERED_PART, GATHERED_LAST };

static bool has_quota(struct broadcast *b)
{
	b->quota_checked_ms = clock_read_ms(CLOCK_MONOTONIC);
	return usage_keys(b->source.mount) >> QUOTA_CONSUME & 1;
}

/* Returns false if the broadcast must stop. */
static bool wait_for_records(struct broadcast *b)
{
	return feeds_wait(&b->tail.stream, 1, -1, b->stop_fd, INT64_MAX) != WAIT_GONE &&
	       (clock_read_ms(CLOCK_MONOTONIC) - b->quota_checked_ms < QUOTA_CHECK_MS ||
		!has_quota(b));
}

static enum gathered gather(struct broadcast *b, struct delivery *d)
{
	while (d->text.len < DELIVERY_BYTES) {
		struct broadcast_record record = { .begin = d->text.len };
		const char *line;
		size_t len;
		enum feed_got got = tail_next(&b->tail, &d->error, &line, &len);

		if (got == FEED_NOTHING)
			return GATHERED_ALL;
		/* Each subscriber finds out for itself whether it has lost records. */
		if (got == FEED_FAILED && d->error.err == ESTALE &&
		    !feed_is_deleted(&b->tail.stream))
			d->error = (struct refusal){ 0 };
		if (got == FEED_FAILED || len > HTTP_EVENT_BACKLOG_BYTES ||
		    !message_put_given(line, len, b->source.is_decoded, &d->text, &record.place) ||
		    buf_err(&d->text))
			return GATHERED_LAST;
		record.len = d->text.len - record.begin;
		buf_put(&d->records, &record, sizeof(record));
		if (buf_err(&d->records)) {
			d->error = (struct refusal){ 0 };
			return GATHERED_LAST;
		}
	}
	return GATHERED_PART;
}

/* Returns whether the broadcast continues. If not, it has no subscribers and accepts none. */
static bool deliver(struct broadcast *b, const struct delivery *d, bool is_last)
{
	const struct broadcast_record *records = (const void *)d->records.data;

	pthread_mutex_lock(&b->lock);
	for (size_t i = 0; i < d->records.len / sizeof(*records); i++)
		is_last |= !tail_advance(&b->position, &records[i].place);
	LIST_FOREACH_SAFE(pos, tmp, &b->subscribers) {
		struct subscriber *s = LIST_ENTRY(pos, struct subscriber, link);
		enum delivery_result result;

		pthread_mutex_lock(&s->lock);
		result = s->deliver(s, d);
		if (is_last || result == DELIVERY_REFUSED) {
			s->is_joined = false;
			list_remove(&s->link);
		}
		pthread_mutex_unlock(&s->lock);
		if (is_last || result != DELIVERY_SENT)
			eventfd_write(s->wake_fd, 1);
	}
	is_last |= list_is_empty(&b->subscribers);
	if (is_last) {
		b->is_running = false;
		b->restart_ms = clock_read_ms(CLOCK_MONOTONIC) + RESTART_MS;
	}
	pthread_mutex_unlock(&b->lock);
	return !is_last;
}

static void *run(void *arg)
{
	struct broadcast *b = arg;
	enum gathered got = GATHERED_PART;
	unsigned full_cnt = 0;

	user_enter(b->user);
	for (bool goes_on = true; goes_on;) {
		struct delivery d = { 0 };

		got = got == GATHERED_PART || wait_for_records(b) ? gather(b, &d) : GATHERED_LAST;
		full_cnt = got == GATHERED_PART ? full_cnt + 1 : 0;
		if (got != GATHERED_ALL || d.records.len)
			goes_on = deliver(b, &d,
					  got == GATHERED_LAST || full_cnt > FULL_DELIVERIES_MAX);
		buf_fini(&d.records);
		buf_fini(&d.text);
	}
	tail_close(&b->tail);
	return NULL;
}

/* Starts at the end of the topic, so that no subscriber waits for old records. */
static bool start(struct broadcast *b)
{
	const struct tail_source *source = &b->source;
	struct refusal ignored = { 0 };

	if (b->has_thread)
		pthread_join(b->thread, NULL);
	b->has_thread = false;
	offsets_fini(&b->position);
	offsets_fini(&b->tail.next);
	if (b->stop_fd < 0)
		b->stop_fd = eventfd(0, EFD_CLOEXEC);
	if (b->stop_fd < 0 || has_quota(b) ||
	    !offsets_read(&b->position, source->mount, source->topic, "end", source->partition,
			  &ignored))
		return false;
	for (uint32_t i = 0; i < b->position.cnt; i++) {
		if (source->partition != OFFSETS_ALL && source->partition != i)
			b->position.next[i] = -1;
		offsets_set(&b->tail.next, i, b->position.next[i]);
	}
	if (b->tail.next.cnt < b->position.cnt || !tail_open(&b->tail, source, &ignored))
		return false;
	b->has_thread = !thread_start(&b->thread, run, b);
	if (!b->has_thread)
		tail_close(&b->tail);
	return b->has_thread;
}

/* ---- Subscribers ---- */

void broadcasts_init(struct broadcasts *all)
{
	pthread_mutex_init(&all->lock, NULL);
	list_init(&all->all);
}

void subscriber_init(struct subscriber *s,
		     enum delivery_result (*deliver_to)(struct subscriber *s,
							const struct delivery *d))
{
	*s = (struct subscriber){ .deliver = deliver_to, .wake_fd = -1 };
	pthread_mutex_init(&s->lock, NULL);
	list_init(&s->link);
}

/* The caller holds all->lock. Returns NULL if out of memory. */
static struct broadcast *get_broadcast(struct broadcasts *all, const struct tail_source *source)
{
	struct broadcast *b;

	LIST_FOREACH(pos, &all->all) {
		b = LIST_ENTRY(pos, struct broadcast, link);
		if (b->user == user_named() && b->source.instance == source->instance &&
		    b->source.partition == source->partition &&
		    b->source.is_decoded == source->is_decoded &&
		    !strcmp(b->source.topic, source->topic)) {
			b->refs++;
			return b;
		}
	}
	b = calloc(1, sizeof(*b));
	if (!b)
		return NULL;
	*b = (struct broadcast){
		.all = all, .refs = 1, .source = *source, .user = user_named(), .stop_fd = -1
	};
	pthread_mutex_init(&b->lock, NULL);
	list_init(&b->subscribers);
	list_put(&all->all, &b->link);
	return b;
}

static bool is_behind(const struct offsets *position, const struct offsets *other)
{
	for (uint32_t i = 0; i < other->cnt; i++)
		if (MAX(offsets_get(position, i), 0) < other->next[i])
			return true;
	return false;
}

bool subscriber_join(struct subscriber *s, struct broadcasts *all, const struct tail_source *source,
		     const struct offsets *position)
{
	struct broadcast *b;
	bool has_company, joins;

	PRE(!s->is_joined);
	pthread_mutex_lock(&all->lock);
	b = s->broadcast = s->broadcast ?: get_broadcast(all, source);
	has_company = b && b->refs > 1;
	pthread_mutex_unlock(&all->lock);
	if (has_company && s->wake_fd < 0)
		s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (!has_company || s->wake_fd < 0)
		return false;
	pthread_mutex_lock(&b->lock);
	if (!b->is_running && clock_read_ms(CLOCK_MONOTONIC) >= b->restart_ms) {
		b->is_running = start(b);
		b->restart_ms = clock_read_ms(CLOCK_MONOTONIC) + RESTART_MS;
	}
	joins = b->is_running && !is_behind(position, &b->position);
	if (joins) {
		s->is_joined = true;
		list_put(&b->subscribers, &s->link);
	}
	pthread_mutex_unlock(&b->lock);
	return joins;
}

static void put_broadcast(struct broadcast *b)
{
	bool is_unused;

	pthread_mutex_lock(&b->all->lock);
	is_unused = !--b->refs;
	if (is_unused)
		list_remove(&b->link);
	pthread_mutex_unlock(&b->all->lock);
	if (!is_unused)
		return;
	if (b->has_thread) {
		eventfd_write(b->stop_fd, 1);
		pthread_join(b->thread, NULL);
	}
	if (b->stop_fd >= 0)
		close(b->stop_fd);
	offsets_fini(&b->position);
	offsets_fini(&b->tail.next);
	pthread_mutex_destroy(&b->lock);
	free(b);
}

void subscriber_fini(struct subscriber *s)
{
	if (s->broadcast) {
		pthread_mutex_lock(&s->broadcast->lock);
		list_remove(&s->link);
		pthread_mutex_unlock(&s->broadcast->lock);
		put_broadcast(s->broadcast);
	}
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	pthread_mutex_destroy(&s->lock);
}
