/*
 * Members by Kafka's newer group protocol (KIP-848), in which the broker computes who gets what:
 * each is one open `join` of the mount's group, so they share partitions with shell loops, too.
 *
 * A line of `join` is an assignment, and the next read says that what it took away is given up. So
 * the next one is read only when the client has said that it has nothing else than the last one.
 * Until it says so it may have all that it was told since.
 */
#ifndef TOPICFS_KAFKA_SUBSCRIBER_H
#define TOPICFS_KAFKA_SUBSCRIBER_H

#include "gateway/kafka/call.h"

/* A partition: 16 bytes of its topic's id, 4 of its number, high ones first. */
#define SHARE_LEN 20U

/* Other threads read name and epoch, too, under the table's lock. */
struct subscriber {
	char *group, *id, *instance; /* owned; instance NULL: it is not static */
	char name[TOPIC_TEXT_LEN];   /* by which the mount knows it */
	const struct user *user;     /* who opened `fd`; no other user may act through it */
	int fd;			     /* its `join` */
	int32_t epoch;		     /* of the assignment that it was told last, from 1 on */
	struct buf shares;	     /* that assignment, sorted */
	struct buf owned;	     /* what it may have */
	int64_t seen_ms;
	bool is_busy; /* a thread has it */
};

struct subscribers;
struct subscribers *subscribers_new(void);
void subscribers_free(struct subscribers *all);
/* Those that were silent for too long leave, and those whose group clients look for at another
 * server: it is told them again, and who sends offsets for them asks there. */
void subscribers_tend(const struct kafka *k);

/* The member of that id, for this thread alone until subscriber_put(). NULL with one of Kafka's
 * errors. */
struct subscriber *subscriber_get(const struct call *q, const char *group, struct word id,
				  int *ret_error);
/* is_gone: it leaves. */
void subscriber_put(struct subscribers *all, struct subscriber *s, bool is_gone);
/* Joins by a request (groups/request.h). NULL with an error, and why. */
struct subscriber *subscriber_new(struct call *q, const char *group, struct word id,
				  struct word instance, const struct buf *request, int *ret_error,
				  struct refusal *r);
/* Another subscription. One of Kafka's errors. */
int subscriber_ask(struct subscriber *s, const struct mount *m, const struct buf *request,
		   struct refusal *r);
/* What the client has, as it says with that epoch. */
void subscriber_own(struct subscriber *s, int32_t epoch, struct buf *shares);
/* Takes the next assignment, where there is one and it may be told, and waits for it so long.
 * *ret_is_new: s->shares is another one. One of Kafka's errors. */
int subscriber_step(struct subscribers *all, struct subscriber *s, int wait_ms, bool *ret_is_new);
/* By which name the mount knows him. False: there is no such member. */
bool subscriber_name(struct subscribers *all, const char *group, struct word id,
		     char ret[TOPIC_TEXT_LEN]);
/* Whether he may commit: ERROR_UNKNOWN_MEMBER_ID also where he is no such member at all. */
int subscriber_check(struct subscribers *all, const char *group, struct word id, int32_t epoch);

#endif
