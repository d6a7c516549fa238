/*
 * The table of groups that have members on this gateway. One lock guards all groups. It is held
 * only briefly and is released while a thread waits.
 */
#ifndef TOPICFS_KAFKA_GROUPS_H
#define TOPICFS_KAFKA_GROUPS_H

#include "gateway/client/mount.h"
#include "gateway/kafka/groups/group.h"
#include "gateway/kafka/limits.h"

#include <pthread.h>

struct groups {
	pthread_mutex_t lock;
	struct held_group **v; /* owns the array and its elements */
	unsigned cnt, cap;
	bool ends;
	uint64_t new_members[KAFKA_NEW_MEMBERS_MAX]; /* a ring of hashes; 0: unused */
	unsigned new_member_idx;
};

struct held_group {
	struct group group;
	char *name;		  /* owned */
	pthread_cond_t changed;	  /* a waiting thread may be able to continue */
	unsigned users;		  /* threads using the group; freed with no users and no members */
	struct mount_file *claim; /* the exclusive hold on the mount (claim.h), or NULL */
	bool is_claiming;	  /* a thread is opening or closing it */
};

struct groups *groups_new(void);
void groups_free(struct groups *all);
/* Wakes all waiting threads for shutdown. */
void groups_end(struct groups *all);

/* Takes the lock, finds or creates the group and applies its timeouts. If memory runs out, releases
 * the lock and returns NULL. */
struct held_group *groups_hold(struct groups *all, const char *name, int64_t *ret_now_ms);
/* Wakes the group's waiting threads and releases the lock. */
void groups_unhold(struct groups *all, struct held_group *h);
/* Like groups_hold(), for the group at index idx. Returns NULL past the end. */
struct held_group *groups_hold_at(struct groups *all, unsigned idx);
/* Returns true if the caller must acquire the exclusive hold and then call groups_claimed(). Only
 * one thread does so at a time. Returns false if the group is already held. */
bool groups_claim(struct groups *all, struct held_group *h);
void groups_claimed(struct held_group *h, struct mount_file *claim);
/* Remembers an ID that a client must use to join. The caller holds the group. */
void groups_expect(struct groups *all, const struct held_group *h, struct word id);
/* Returns whether the ID was remembered, and forgets it. */
bool groups_take_expected(struct groups *all, const struct held_group *h, struct word id);
/* Blocks while the member is waiting. Returns the member, or NULL if it was removed. */
struct member *groups_wait(struct groups *all, struct held_group *h, const char *id);

#endif
