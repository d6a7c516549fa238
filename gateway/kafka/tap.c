#include "gateway/kafka/tap.h"

#include "gateway/kafka/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void tap_reset(struct tap *t)
{
	if (t->read_fd >= 0)
		close(t->read_fd);
	if (t->write_fd >= 0)
		close(t->write_fd);
	t->read_fd = t->write_fd = -1;
	t->ahead = -1;
	t->looked_ms = 0;
	t->end = 0;
}

static void tap_free(struct tap *t)
{
	if (!t)
		return;
	tap_reset(t);
	buf_fini(&t->data);
	free(t->topic);
	free(t->transaction);
	free(t);
}

void taps_fini(struct taps *all)
{
	for (unsigned i = 0; i < all->cnt; i++)
		tap_free(all->v[i]);
	free(all->v);
	*all = (struct taps){ 0 };
}

static struct tap *tap_new(struct word transaction, const char *topic, int32_t partition)
{
	struct tap *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	*t = (struct tap){ .topic = strdup(topic),
			   .partition = partition,
			   .read_fd = -1,
			   .write_fd = -1,
			   .ahead = -1 };
	t->transaction = strndup(transaction.text ? transaction.text : "", transaction.len);
	if (t->topic && t->transaction)
		return t;
	tap_free(t);
	return NULL;
}

/* Closes the files of a tap if the user may no longer use them. Reopening then gives the error. */
static void check_permission(struct taps *all, struct tap *t)
{
	bool reads = t->read_fd >= 0 || (t->write_fd >= 0 && !*t->transaction);
	int mode = (reads ? R_OK : 0) | (t->write_fd >= 0 ? W_OK : 0);
	struct refusal r = { 0 };

	if (!all->guard || !mode ||
	    (mode == all->permitted_mode && !strcmp(all->permitted, t->topic)))
		return;
	if (!mount_permits(all->guard, mode | X_OK, &r, "topics/%s", t->topic)) {
		tap_reset(t);
		return;
	}
	snprintf(all->permitted, sizeof(all->permitted), "%s", t->topic);
	all->permitted_mode = mode;
}

struct tap *tap_get(struct taps *all, struct word transaction, const char *topic, int32_t partition)
{
	struct tap *t;

	/* Clients list their partitions in the same order each time, so start after the last
	 * hit. */
	for (unsigned i = 0; i < all->cnt; i++) {
		unsigned at = (all->last + 1 + i) % all->cnt;

		t = all->v[at];
		if (t->partition == partition && !strcmp(t->topic, topic) &&
		    word_is(transaction, t->transaction)) {
			all->last = at;
			t->used = ++all->uses;
			check_permission(all, t);
			return t;
		}
	}
	if (all->cnt == all->cap && all->cap < KAFKA_TAPS_MAX) {
		unsigned cap = all->cap ? all->cap * 2 : 8;
		struct tap **v = reallocarray(all->v, cap, sizeof(struct tap *));

		if (!v)
			return NULL;
		all->v = v;
		all->cap = cap;
	}
	t = tap_new(transaction, topic, partition);
	if (!t)
		return NULL;
	if (all->cnt < all->cap) {
		all->last = all->cnt++;
	} else {
		/* The current request still points to the taps that it has used. */
		for (unsigned i = 0; i < all->cnt; i++)
			if (all->v[i]->used < all->v[all->last]->used)
				all->last = i;
		if (all->behind == all->v[all->last])
			all->behind = NULL;
		tap_free(all->v[all->last]);
	}
	all->v[all->last] = t;
	t->used = ++all->uses;
	return t;
}
