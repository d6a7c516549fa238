/*
 * The servers that clients are told of. Each `topicfs kafka` says in cluster/control where it is,
 * again and again, and cluster/brokers shows that to all: so leaders are named as they are, and the
 * members of a group come to one server. One that does not stand there (it may not, another one of
 * its broker does, or it has no address of its own) names itself alone, as the leader of
 * everything: any mount serves any partition.
 *
 * One that has ended, or whose broker is down, stays among them for some seconds, without a leader
 * or a group: librdkafka 2.16 waits for ever for a group's server that it is not told of any more.
 */
#ifndef TOPICFS_KAFKA_NODES_H
#define TOPICFS_KAFKA_NODES_H

#include "gateway/kafka/call.h"

struct node {
	int32_t id;
	struct word place; /* HOST:PORT */
	bool is_down;	   /* or its broker is, since a moment ago */
};

struct nodes {
	struct buf text; /* a line for each: number and place, and perhaps " down" */
	struct buf down; /* the node IDs (int32_t) of the brokers that are down */
	int32_t self;
	bool is_alone; /* it stands in no broker's line */
};

/* Those of now, this one among them. */
void nodes_read(struct call *q, struct nodes *ret);
/* The same for no call. False: they cannot be read, or this one does not stand there. */
MUST_CHECK bool nodes_look(const struct kafka *k, struct nodes *ret);
void nodes_fini(struct nodes *all);
/* The next one, from *pos 0 on. False at the end. */
bool nodes_next(const struct nodes *all, size_t *pos, struct node *ret);
/* And is not down. */
bool nodes_has(const struct nodes *all, int32_t id);
bool nodes_is_broker_down(const struct nodes *all, int32_t id);
struct node nodes_self(const struct nodes *all);
/* Who stands there, whether or not he is among them. */
int32_t nodes_id(const struct nodes *all, struct word place);
/* Who has the members of a group that has none yet. */
struct node nodes_choose(const struct nodes *all, const char *group);
/* Host and port. */
void out_place(struct call *q, struct word place);

/* Tells everybody where this server is; or, at its end, that it is not there any more. Of one
 * thread. */
void nodes_tell(struct kafka *k, bool ends);

#endif
