/*
 * A broker's membership in a cluster: its peers, its session, and its duties while it is the
 * controller. wire.h defines the messages, and quorum.h the metadata log.
 *
 * At startup, a broker whose data directory has metadata stays in its cluster. An empty broker
 * waits until it has connected to the others in --cluster. If one of them belongs to a cluster, it
 * joins that cluster. If all are empty and have the same list, the lowest node ID creates a cluster
 * and the others join. The broker then registers, and mounts once it has applied its registration.
 * Without a quorum it mounts earlier (cluster_rejoin.c).
 */
#ifndef TOPICFS_DAEMON_CLUSTER_H
#define TOPICFS_DAEMON_CLUSTER_H

#include "daemon/core/host.h"
#include "raft/metalog/quorum.h"

struct part_events;
struct cluster;

/* Listens and starts connecting to the peers. On an error, fills in sentence (SENTENCE_MAX). */
MUST_CHECK int cluster_open(const struct broker_options *o, struct store *s, struct cluster **ret,
			    char *sentence);
/* Accepts NULL. */
void cluster_free(struct cluster *c);
/* Call before broker_start(). Returns 0 once this broker knows its cluster. On -EAGAIN it is
 * waiting for peers: call again when cluster_fd() is readable, and every 100 ms. Other errors fill
 * in sentence. */
MUST_CHECK int cluster_meet(struct cluster *c, char *sentence);
int cluster_fd(const struct cluster *c);

/* Call from broker_start(). Attaches the host, and returns the options for the quorum. */
void cluster_serve(struct cluster *c, struct host *host, struct quorum_options *ret);
/* Registers this broker, so that it may lead partitions. */
MUST_CHECK int cluster_register(struct cluster *c);
/* The same at startup. If the metadata log is older than WIRE_OLDEST, the registration waits. */
MUST_CHECK int cluster_begin(struct cluster *c);
/* At startup: fails with -EINVAL and a message if the node ID belongs to another broker. */
MUST_CHECK int cluster_check_number(const struct cluster *c, char *sentence);
/* Call after each cluster_step() during startup. Returns true if no quorum was found and the broker
 * should mount with its saved metadata. */
bool cluster_start_without_quorum(struct cluster *c);
/* Whether all initial voters have joined. Always true unless this broker created the cluster. */
bool cluster_is_formed(const struct cluster *c);
/* Call in each round. Handles input and timeouts, and sends. On -EIO the process must exit. */
MUST_CHECK int cluster_step(struct cluster *c);
/* When to call cluster_step() even without input, in ms on the monotonic clock. */
int64_t cluster_deadline(const struct cluster *c);
/* Notifies the controller of the shutdown and closes all connections, so that the others take over
 * at once. Do not call cluster_step() again. */
void cluster_leave(struct cluster *c);
/* See tcp_use_sender(). The network must be the real one. */
struct sender_pool;
void cluster_use_sender(struct cluster *c, struct sender_pool *sender);
/* See tcp_on_no_input(). */
void cluster_on_no_input(struct cluster *c);

/* Call at a data directory's first registration. If this node ID is in an ISR, it was with a
 * previous directory, so that replica is blank. Blocks to record this in a small file. */
void cluster_begin_anew(struct cluster *c);
/* Applies changed replica placement for topic t, or for all topics if t is NULL. */
void cluster_on_placed(struct cluster *c, struct be_topic *t);
/* The same for one partition. */
void cluster_on_elected(struct cluster *c, struct be_topic *t, uint32_t partition);
/* Like cluster_on_placed() for all topics, but once for all the sessions that end in one step. */
void cluster_on_session_ended(struct cluster *c);
/* Sets the events that send messages to other brokers. Their context is the host. */
void cluster_part_events(struct part_events *events);
/* Sends a forwarded Kafka request or its response, unless the peer is too old for its kind. */
void cluster_forward(struct host *host, uint32_t node, const struct forwarded *head,
		     const void *data, size_t len);
/* Whether a broker has been unreachable for request.timeout.ms, or is unreachable while there is no
 * quorum to replace it. */
bool cluster_is_lost(const struct host *host, uint32_t node);
/* Whether messages to that broker can be delivered now. */
bool cluster_is_reachable(const struct cluster *c, uint32_t node);
/* Whether this broker has no quorum and hears no majority of the voters. The other brokers may then
 * have a quorum without it. During a failover of the controller, a majority is still heard. */
bool cluster_is_isolated(const struct host *host);
/* Whether this broker is isolated, and the partition may have continued without it. That is so if
 * it does not hear the leader or an in-sync replica, or if another broker has newer metadata. */
bool cluster_is_cut_off(const struct host *host, const struct be_partition *p);
/* Whether that is so for a partition of the group coordinators. */
bool cluster_lacks_coordinator(struct host *host);
/* The controller's node ID; 0: there is no quorum as far as this broker knows. */
uint32_t cluster_controller(const struct cluster *c);

/* Raises the cluster's version to that of this build, also for a single broker. Returns 0 if there
 * is nothing to do, -EBUSY if a broker or mount prevents it, or else like host_propose(). */
MUST_CHECK int cluster_finalize(struct host *host, bool is_automatic, struct completion *token,
				struct be_why *why);
/* Raises a single broker's metadata, which is older than WIRE_OLDEST. Returns like host_propose().
 */
MUST_CHECK int cluster_raise_alone(struct host *host, bool may_finalize, struct be_why *why);
/* Defers this broker's registration until the metadata has WIRE_OLDEST. */
void cluster_await_raise(struct cluster *c);
/* Fails with -EINVAL if startup must end, because the running cluster is older than that. */
MUST_CHECK int cluster_check_age(const struct cluster *c, char *ret_message);
/* The users that this client-only mount may act for, or NULL if it is unrestricted. */
const struct id_scope *cluster_scope(const struct cluster *c);
/* Sets a peer's address. Fails with -EINVAL if the address is invalid or not allowed. */
MUST_CHECK int cluster_meet_at(struct cluster *c, uint32_t node, const char *address);
/* Whether a majority of the voters would still be up without this broker. */
bool cluster_can_spare(const struct metadata *md, uint32_t node);

/* A broker that should host replicas but is down or has not joined yet; 0: there is none. */
uint32_t cluster_missing_broker(const struct metadata *md);
/* The number of partitions that have a leaving replica. */
uint32_t cluster_moving_cnt(const struct metadata *md);
/* Plans a rebalance without executing it. Returns -EINPROGRESS and completes the token later. */
MUST_CHECK int cluster_dry_run(struct cluster *c, struct completion *token, struct be_why *why);
/* Appends the result of the last dry run, which is the content of cluster/plan. */
void cluster_put_plan(const struct cluster *c, struct buf *out);

/* The reason that this broker gave for rejecting our connection, or "". */
const char *cluster_refusal(struct cluster *c, uint32_t node);
/* Appends the kafka= and listeners= fields of a line of cluster/brokers, unless they are empty. */
void kafka_place_put(const struct kafka_place *p, struct buf *out);
/* See host_ops.gateway. */
const struct kafka_place *cluster_gateway(struct cluster *c, uint32_t node, bool *ret_is_down);
const struct kafka_place *cluster_last_gateway(struct cluster *c, uint32_t node);
/* Announces the address of this broker's Kafka gateway to all peers. */
void cluster_tell_kafka(struct cluster *c);
/* Appends the lines of cluster/brokers. */
void cluster_brokers(struct cluster *c, struct buf *out);
/* The partitions that are under-replicated because this broker's replica is out of sync. It does
 * not count offline partitions, or the new replicas of a move. */
unsigned cluster_lagging_cnt(const struct cluster *c);
/* cluster_metrics.c: the cluster's part of /metrics. */
void cluster_metrics(struct cluster *c, struct buf *out);
/* See net_certs(). */
const struct cert_list *cluster_certs(const struct cluster *c);

#endif
