/*
 * Gives each process of a thin client (lib/protocol/thin.h) an unused local process ID. A label
 * outlives its connections, so that a process keeps its ID between two calls. Process IDs belong to
 * the whole broker process, so the table is a global.
 */
#ifndef TOPICFS_FUSEFS_SOCKET_LABELS_H
#define TOPICFS_FUSEFS_SOCKET_LABELS_H

#include "lib/base/table.h"
#include "lib/protocol/thin.h"

struct fs;

struct label_key {
	uint64_t client_id;
	uint32_t uid, process;
};

struct label {
	struct label_key key;
	int32_t pid;
	uint8_t ancestor_cnt;
	uint32_t ancestors[THIN_ANCESTORS_MAX];

	/* Private. */
	unsigned pin_cnt;
	struct label_user *user;
	struct list idle_link;
	struct table_link by_key, by_pid;
};

typedef bool label_pid_check(const struct fs *fs, int32_t pid);

/* Finds or adds a label, which the caller must pin at once. Fails with -ENFILE or -ENOMEM.
 * is_taken says whether any process has an ID, and must_stay whether an idle label must keep it. */
MUST_CHECK int labels_get(const struct fs *fs, const struct label_key *key,
			  label_pid_check *is_taken, label_pid_check *must_stay,
			  struct label **ret);
/* Replaces *pin with l. Either may be NULL. A pinned label is never evicted. */
void labels_pin(struct label **pin, struct label *l);
/* Returns NULL if no label has this ID. */
const struct label *labels_find(int32_t pid);
/* Whether that process belongs to the same client, which has named it as an ancestor. */
bool labels_has_ancestor(const struct label *l, int32_t pid);
/* Frees the labels that are not pinned. */
void labels_free_idle(void);

#endif
