#include "shared/callers/labels.h"

#include "lib/base/hash.h"
#include "lib/base/list.h"
#include "shared/callers/session_process.h"

#include <stdlib.h>

/* From here on, a new label replaces the user's least recently used one that is not pinned. */
#define USER_LABELS_MAX 8192U
/* The remaining IDs are left to hidden clients of the socket, and delay the reuse of an ID. */
#define LABELS_MAX (SESSION_HIDDEN_CNT / 4 * 3)

struct label_user {
	uint32_t uid, cnt, idle_cnt;
	struct list idle; /* the least recently used first */
	struct list link;
};

static struct {
	struct hash_table by_key, by_pid;
	struct list users;
	uint32_t turn;
} all = { .users = { &all.users, &all.users } };

const struct label *labels_find(int32_t pid)
{
	TABLE_FOREACH(pos, &all.by_pid, (uint32_t)pid)
		if (pos->hash == (uint32_t)pid)
			return CONTAINER_OF(pos, struct label, by_pid);
	return NULL;
}

bool labels_has_ancestor(const struct label *l, int32_t pid)
{
	const struct label *other = labels_find(pid);

	if (!other || other->user != l->user || other->key.client_id != l->key.client_id)
		return false;
	for (unsigned i = 0; i < l->ancestor_cnt; i++)
		if (l->ancestors[i] == other->key.process)
			return true;
	return false;
}

static void set_idle(struct label *l)
{
	list_put(&l->user->idle, &l->idle_link);
	l->user->idle_cnt++;
}

void labels_pin(struct label **pin, struct label *l)
{
	if (l && !l->pin_cnt++) {
		list_remove(&l->idle_link);
		l->user->idle_cnt--;
	}
	if (*pin && !--(*pin)->pin_cnt)
		set_idle(*pin);
	*pin = l;
}

static void label_free(struct label *l)
{
	PRE(!l->pin_cnt);
	hash_table_remove(&all.by_key, &l->by_key);
	hash_table_remove(&all.by_pid, &l->by_pid);
	list_remove(&l->idle_link);
	l->user->cnt--;
	l->user->idle_cnt--;
	free(l);
}

static void free_empty_users(void)
{
	LIST_FOREACH_SAFE(pos, tmp, &all.users) {
		struct label_user *u = LIST_ENTRY(pos, struct label_user, link);

		if (u->cnt)
			continue;
		list_remove(&u->link);
		free(u);
	}
}

void labels_free_idle(void)
{
	LIST_FOREACH(user, &all.users) {
		LIST_FOREACH_SAFE(pos, tmp, &LIST_ENTRY(user, struct label_user, link)->idle)
			label_free(LIST_ENTRY(pos, struct label, idle_link));
	}
	free_empty_users();
	if (all.by_key.cnt)
		return;
	hash_table_fini(&all.by_key);
	hash_table_fini(&all.by_pid);
}

static bool evict(const struct fs *fs, label_pid_check *must_stay, struct label_user *u)
{
	LIST_FOREACH_ENTRY(struct label, l, &u->idle, idle_link) {
		if (must_stay(fs, l->pid))
			continue;
		label_free(l);
		return true;
	}
	return false;
}

static bool make_space(const struct fs *fs, label_pid_check *must_stay, struct label_user *u)
{
	if (u->cnt >= USER_LABELS_MAX && evict(fs, must_stay, u))
		return true;
	if (u->cnt >= LABELS_MAX / 2)
		return false;
	if (all.by_key.cnt < LABELS_MAX)
		return true;
	LIST_FOREACH_ENTRY(struct label_user, other, &all.users, link) {
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed user has left the list.
		if (other->idle_cnt > u->idle_cnt)
			u = other;
	}
	return evict(fs, must_stay, u);
}

static struct label_user *get_user(uint32_t uid)
{
	struct label_user *u;

	LIST_FOREACH(pos, &all.users) {
		u = LIST_ENTRY(pos, struct label_user, link);
		if (u->uid == uid)
			return u;
	}
	free_empty_users();
	u = calloc(1, sizeof(*u));
	if (!u)
		return NULL;
	u->uid = uid;
	list_init(&u->idle);
	list_put(&all.users, &u->link);
	return u;
}

static int32_t choose_pid(const struct fs *fs, label_pid_check *is_taken)
{
	for (uint32_t i = 0; i < SESSION_HIDDEN_CNT; i++) {
		const int32_t pid =
			SESSION_FOREIGN - 1 - (int32_t)(all.turn++ % SESSION_HIDDEN_CNT);

		if (!is_taken(fs, pid))
			return pid;
	}
	return 0;
}

int labels_get(const struct fs *fs, const struct label_key *key, label_pid_check *is_taken,
	       label_pid_check *must_stay, struct label **ret)
{
	const uint32_t hash = (uint32_t)hash_xxh3(key, sizeof(*key));
	struct label_user *u;
	struct label *l;
	int32_t pid;

	TABLE_FOREACH(pos, &all.by_key, hash) {
		*ret = CONTAINER_OF(pos, struct label, by_key);
		if (!memcmp(&(*ret)->key, key, sizeof(*key)))
			return 0;
	}
	u = get_user(key->uid);
	if (!u)
		return -ENOMEM;
	pid = make_space(fs, must_stay, u) ? choose_pid(fs, is_taken) : 0;
	if (!pid)
		return -ENFILE;
	l = malloc(sizeof(*l));
	if (!l)
		return -ENOMEM;
	*l = (struct label){ .key = *key, .pid = pid, .user = u };
	u->cnt++;
	list_init(&l->idle_link);
	set_idle(l);
	hash_table_add(&all.by_key, &l->by_key, hash);
	hash_table_add(&all.by_pid, &l->by_pid, (uint32_t)pid);
	*ret = l;
	return 0;
}
