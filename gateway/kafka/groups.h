/*
 * The groups that have members here. One lock guards all of them: what it is held for is short, and
 * waiting lets it go.
 */
#ifndef TOPICFS_KAFKA_GROUPS_H
#define TOPICFS_KAFKA_GROUPS_H

#include "gateway/kafka/group.h"

#include <pthread.h>

struct groups {
	pthread_mutex_t lock;
	struct held_group **v; /* owned, each too */
	unsigned cnt, cap;
	bool ends;
};

struct held_group {
	struct group group;
	char *name;		/* owned */
	pthread_cond_t changed; /* somebody does not wait any more */
	unsigned users;		/* threads that have it; without any it goes with its last member */
	int claim_fd;		/* claim.h: the file that has it on the mount; -1: none */
	bool is_claiming;	/* somebody is about to open or close that */
};

struct groups *groups_new(void);
void groups_free(struct groups *all);
/* Whoever waits is let go. */
void groups_end(struct groups *all);

/* Takes the lock, and brings the group up to date. NULL without memory, and without the lock. */
struct held_group *groups_hold(struct groups *all, const char *name, int64_t *ret_now_ms);
/* Tells the others that something has changed, and gives the lock back. */
void groups_unhold(struct groups *all, struct held_group *h);
/* The next one, from 0 on, as groups_hold(); NULL: there is none. */
struct held_group *groups_hold_at(struct groups *all, unsigned idx);
/* Whether the caller is to take the group on the mount, and to end that by groups_claimed(): one at
 * a time. False: that is done. */
bool groups_claim(struct groups *all, struct held_group *h);
void groups_claimed(struct held_group *h, int fd);
/* Waits as long as that member does. Gives the member, or NULL where it is gone. */
struct member *groups_wait(struct groups *all, struct held_group *h, const char *id);

#endif
