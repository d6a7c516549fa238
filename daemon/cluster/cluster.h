/*
 * A broker among others: whom it has met, that they know it lives, and what it does while it is the
 * controller. What they say to each other is in wire.h; what the metadata log says is quorum.h's.
 *
 * A start goes like this. A data directory that has metadata belongs to a cluster and goes on in
 * it. An empty one waits until it has met the others of --cluster: where one of them has a cluster,
 * it joins that one; where all are empty and name the same list, the lowest node id founds one, and
 * the others join it. Then the broker registers, and mounts when it has seen that in the log.
 * If there is no quorum, it mounts before that (cluster_rejoin.c).
 */
#ifndef TOPICFS_DAEMON_CLUSTER_H
#define TOPICFS_DAEMON_CLUSTER_H

#include "daemon/host/host.h"
#include "daemon/metalog/quorum.h"

struct cluster;

/* Listens, and dials the others. 0; errors with a sentence (SENTENCE_MAX). */
MUST_CHECK int cluster_open(const struct broker_options *o, struct store *s, struct cluster **ret,
			    char *sentence);
/* Takes NULL. */
void cluster_free(struct cluster *c);
/* Before broker_start(): 0: it is known which cluster this broker is of; -EAGAIN: it waits for
 * others, call again when cluster_fd() is readable, and every 100 ms; others: with a sentence. */
MUST_CHECK int cluster_meet(struct cluster *c, char *sentence);
int cluster_fd(const struct cluster *c);

/* broker_start() has begun: the quorum is asked with these. */
void cluster_serve(struct cluster *c, struct host *host, struct quorum_options *ret);
/* Registers this broker, so that it may lead partitions. */
MUST_CHECK int cluster_register(struct cluster *c);
/* Of a start: -EINVAL with a sentence where the number is another broker's. */
MUST_CHECK int cluster_check_number(const struct cluster *c, char *sentence);
/* Call it after each cluster_step() of a start. True: no quorum was found, and the broker is to
 * mount with its saved metadata. */
bool cluster_start_without_quorum(struct cluster *c);
/* Everybody who is to vote does; of a broker that did not found the cluster, always. */
bool cluster_is_formed(const struct cluster *c);
/* Takes what came, does what is due, sends. In each round. -EIO: the process must stop. */
MUST_CHECK int cluster_step(struct cluster *c);
/* When that is due though nothing comes, on the monotonic clock in ms. */
int64_t cluster_deadline(const struct cluster *c);
/* Tells the others that this broker ends, so that nobody waits for it. */
void cluster_leave(struct cluster *c);

/* The data directory is registered for the first time: where its number was in sync, that was with
 * another one, and this one is blank. Blocking, for a small file that says so. */
void cluster_begin_anew(struct cluster *c);
/* The metadata have changed who keeps what: of one topic, or of all where t is NULL. */
void cluster_on_placed(struct cluster *c, struct be_topic *t);
/* Sets the events that send messages to other brokers. Their context is the host. */
void cluster_part_events(struct part_events *events);
/* What a mount hands on about groups, and the answers. */
void cluster_remote(void *ctx, uint32_t node, const struct remote_head *head, const void *data,
		    size_t len);
bool cluster_is_live(void *ctx, uint32_t node);
/* Whether a broker has been unreachable for request.timeout.ms, or is unreachable while there is no
 * quorum to replace it. */
bool cluster_is_lost(const struct host *host, uint32_t node);
/* The controller's node ID; 0: there is no quorum as far as this broker knows. */
uint32_t cluster_controller(const struct cluster *c);

/* The newest version (wire.h) that all brokers of the metadata speak, and a broker that speaks no
 * newer one. */
unsigned cluster_version(const struct cluster *c, uint32_t *ret_node);
/* The oldest wire version among the connected client-only mounts, which also apply the metadata
 * log. Without such mounts it is this broker's version. */
unsigned cluster_mounts_version(const struct cluster *c);
/* Another broker is there from now on. -EINVAL: no address, or one that is not allowed. */
MUST_CHECK int cluster_meet_at(struct cluster *c, uint32_t node, const char *address);
/* Whether a majority of those who vote is up without that broker, too. */
bool cluster_can_spare(const struct metadata *md, uint32_t node);

/* Why that broker does not talk to this one; "": nothing is known. */
const char *cluster_refusal(struct cluster *c, uint32_t node);
/* Appends the kafka= field of a line of cluster/brokers, if the address has not expired. */
void kafka_place_put(const struct kafka_place *p, int64_t mono_ms, struct buf *out);
/* Everybody is told where Kafka's clients find this broker. */
void cluster_tell_kafka(struct cluster *c);
/* The lines of cluster/brokers. */
void cluster_brokers(struct cluster *c, struct buf *out);
/* cluster_metrics.c: the cluster's part of /metrics. */
void cluster_metrics(struct cluster *c, struct buf *out);

#endif
