#include "gateway/kafka/groups/groups.h"

#include "base/hash.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int64_t clock_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

struct groups *groups_new(void)
{
	struct groups *all = calloc(1, sizeof(*all));

	if (all)
		pthread_mutex_init(&all->lock, NULL);
	return all;
}

static void held_free(struct held_group *h)
{
	mount_file_close(h->claim);
	group_fini(&h->group);
	pthread_cond_destroy(&h->changed);
	free(h->name);
	free(h);
}

void groups_free(struct groups *all)
{
	if (!all)
		return;
	for (unsigned i = 0; i < all->cnt; i++)
		held_free(all->v[i]);
	free(all->v);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

void groups_end(struct groups *all)
{
	pthread_mutex_lock(&all->lock);
	all->ends = true;
	for (unsigned i = 0; i < all->cnt; i++)
		pthread_cond_broadcast(&all->v[i]->changed);
	pthread_mutex_unlock(&all->lock);
}

static struct held_group *add_group(struct groups *all, const char *name)
{
	struct held_group *h;

	if (all->cnt == all->cap) {
		unsigned cap = all->cap ? all->cap * 2 : 8;
		struct held_group **v = reallocarray(all->v, cap, sizeof(struct held_group *));

		if (!v)
			return NULL;
		all->v = v;
		all->cap = cap;
	}
	h = calloc(1, sizeof(*h));
	if (!h)
		return NULL;
	h->name = strdup(name);
	if (!h->name) {
		free(h);
		return NULL;
	}
	group_init(&h->group);
	pthread_cond_init(&h->changed, NULL);
	all->v[all->cnt++] = h;
	return h;
}

struct held_group *groups_hold(struct groups *all, const char *name, int64_t *ret_now_ms)
{
	struct held_group *h = NULL;

	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt && !h; i++)
		if (!strcmp(all->v[i]->name, name))
			h = all->v[i];
	h = h ? h : add_group(all, name);
	if (!h) {
		pthread_mutex_unlock(&all->lock);
		return NULL;
	}
	h->users++;
	*ret_now_ms = clock_ms();
	group_step(&h->group, *ret_now_ms);
	return h;
}

struct held_group *groups_hold_at(struct groups *all, unsigned idx)
{
	struct held_group *h;

	pthread_mutex_lock(&all->lock);
	if (idx >= all->cnt) {
		pthread_mutex_unlock(&all->lock);
		return NULL;
	}
	h = all->v[idx];
	h->users++;
	group_step(&h->group, clock_ms());
	return h;
}

bool groups_claim(struct groups *all, struct held_group *h)
{
	while (h->is_claiming && !all->ends)
		pthread_cond_wait(&h->changed, &all->lock);
	if (h->is_claiming || h->claim)
		return false;
	h->is_claiming = true;
	return true;
}

void groups_claimed(struct held_group *h, struct mount_file *claim)
{
	h->claim = claim;
	h->is_claiming = false;
	pthread_cond_broadcast(&h->changed);
}

/* Releases the exclusive hold. Drops the lock, because close() may block on the broker. */
static void release_claim(struct groups *all, struct held_group *h)
{
	struct mount_file *claim = h->claim;

	h->is_claiming = true;
	h->users++;
	pthread_mutex_unlock(&all->lock);
	mount_file_close(claim);
	pthread_mutex_lock(&all->lock);
	h->users--;
	groups_claimed(h, NULL);
}

void groups_unhold(struct groups *all, struct held_group *h)
{
	pthread_cond_broadcast(&h->changed);
	h->users--;
	if (!h->users && !h->group.cnt && h->claim)
		release_claim(all, h);
	if (!h->users && !h->group.cnt) {
		unsigned i = 0;

		while (all->v[i] != h)
			i++;
		all->v[i] = all->v[--all->cnt];
		held_free(h);
	}
	pthread_mutex_unlock(&all->lock);
}

static uint64_t hash_member(const struct held_group *h, struct word id)
{
	return hash_xxh3_seed(id.text, id.len, hash_xxh3(h->name, strlen(h->name))) | 1;
}

void groups_expect(struct groups *all, const struct held_group *h, struct word id)
{
	all->new_members[all->new_member_idx++ % KAFKA_NEW_MEMBERS_MAX] = hash_member(h, id);
}

bool groups_take_expected(struct groups *all, const struct held_group *h, struct word id)
{
	uint64_t hash = hash_member(h, id);

	for (unsigned i = 0; i < KAFKA_NEW_MEMBERS_MAX; i++) {
		if (all->new_members[i] != hash)
			continue;
		all->new_members[i] = 0;
		return true;
	}
	return false;
}

struct member *groups_wait(struct groups *all, struct held_group *h, const char *id)
{
	struct member *m = group_find(&h->group, id);

	while (m && m->waits != MEMBER_FREE && !all->ends) {
		int64_t due_ms = MIN(group_due_ms(&h->group), clock_ms() + 60000);
		struct timespec until = { due_ms / 1000, due_ms % 1000 * 1000000 };

		pthread_cond_broadcast(&h->changed);
		pthread_cond_clockwait(&h->changed, &all->lock, CLOCK_MONOTONIC, &until);
		group_step(&h->group, clock_ms());
		m = group_find(&h->group, id);
	}
	return m;
}
