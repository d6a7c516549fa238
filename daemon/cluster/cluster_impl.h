/*
 * State shared by cluster.c (peers, messages, sessions), cluster_controller.c (the controller),
 * cluster_parts.c (partitions) and the other cluster_*.c files.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_IMPL_H
#define TOPICFS_DAEMON_CLUSTER_IMPL_H

#include "daemon/cluster/cluster.h"
#include "daemon/cluster/cluster_probes.h"
#include "daemon/cluster/codec_queue.h"
#include "daemon/cluster/sync_window.h"
#include "daemon/cluster/wire.h"
#include "lib/net/net.h"
#include "raft/metadata/balance.h"
#include "replication/parts.h"
#include "replication/replica/part_fitness.h"

/* The limit on one broker's peers: other brokers plus connected client-only mounts. */
#define CLUSTER_MAX (BROKERS_MAX + 512U)
/* The maximum number of voters. */
#define CLUSTER_VOTERS 5U
#define ADDRESS_LEN 256

/* The progress of a peer that fetches the metadata log from this broker. */
struct feeding {
	int64_t asked_ms; /* time of its last report; 0: it does not fetch from here */
	int64_t sent_ms;
	uint64_t index, offset; /* its last index, and the snapshot bytes that it has */
	uint64_t told;		/* the last index that was sent */
};

/* A token bucket of cluster_throttle.c. */
struct throttle {
	int64_t millibytes; /* the credit, which may be negative */
	int64_t refilled_ms;
};

/* A rebalance plan, and the work on it. */
struct planning {
	struct balance *plan;	       /* owned; NULL: there is none */
	uint64_t brokers;	       /* plan_hash_brokers() when it began */
	uint32_t awaited[BROKERS_MAX]; /* the brokers that have not reported their sizes */
	unsigned awaited_cnt;
	int64_t asked_ms;
	bool is_complete;
};

struct dry_run {
	struct planning planning;
	struct completion *token; /* of the waiting write; NULL: none is in progress */
	int64_t began_ms;
	struct buf text; /* the result of the last one */
};

/* The controller's state in cluster_rebalance.c. */
struct rebalance {
	struct planning planning;
	uint64_t run;	 /* that the plan is for; 0: it only checks whether one is needed */
	uint32_t next;	 /* the plan's first move that has not started */
	bool is_drained; /* all its moves have finished */
	struct completion proposed;
	bool is_proposing;
	int64_t paused_until_ms, counted_ms, checked_ms;
	uint64_t seen_index, seen_brokers; /* the metadata index, and plan_hash_brokers() */
	bool hosts_matter, has_logged_hosts;
};

/* The replicas of one broker that are unfit to lead. */
struct fitness {
	enum part_unfit of_all; /* a reason that applies to all of them */
	struct buf replicas;	/* sorted entries of cluster_fitness.c */
	int64_t sent_ms;	/* when the broker last reported this */
};

/* The progress of this broker's planned stop (cluster_stop.c). */
enum stop_state {
	STOP_NONE,
	STOP_ASKING,
	STOP_NEEDS_QUORUM,
	STOP_NEEDS_REPLICAS,
	STOP_DELAYED,
	STOP_SAFE
};

struct peer {
	uint32_t node;
	char address[ADDRESS_LEN];
	/* heard: its address in the metadata log, before that is applied. other: an alternative
	 * address, from --cluster or from the peer itself. */
	char heard[ADDRESS_LEN], other[ADDRESS_LEN];
	/* `other` is valid while this is the peer's latest registration in the metadata. */
	uint64_t other_for;
	/* `other` is from the peer itself. */
	bool has_announced;
	bool is_listed; /* in --cluster */
	bool is_met;	/* connected: messages can be sent to it */
	bool has_state;
	struct net_self self; /* from its last handshake */
	struct wire_state state;
	char refused[SENTENCE_MAX]; /* why it rejected our connection, or "" */
	/* Its session, while this broker is the controller. */
	struct wire_session session;
	int64_t session_ms; /* time of its last session heartbeat */
	bool is_gone;	    /* its process has exited */
	int64_t parted_ms;  /* when it disconnected */
	struct feeding feeding;
	int64_t ended_ms; /* when the end of its session was last proposed */
	uint64_t ended;	  /* the registration of that session */
	struct kafka_place kafka;
	uint64_t registered;   /* its latest known registration */
	int64_t registered_ms; /* when that was first seen */
	struct fitness fitness;
	/* cluster_throttle.c: the moves to it, and those of partitions that this broker leads */
	uint32_t move_cnt, led_move_cnt;
	struct throttle throttle;
	/* cluster_send.c: at most this many bytes of its send queue are fetched records, and this
	 * many other bytes were queued after them */
	size_t records_len, later_len;
	/* cluster_compress.c: its messages in the queues. The lengths are uncompressed, and
	 * compressing_len counts only fetched records. */
	size_t compressing_cnt, compressing_len, expanding_len;
	/* cluster_stop.c */
	enum wire_intent stop_intent;
	uint32_t stop_round; /* our last planned stop that it has replied to */
	uint64_t stopping;   /* the registration in which it found its stop safe; 0: none */
	int64_t stopping_ms;
	bool is_reloading; /* that stop is only a reload */
	/* cluster_health.c: the sum of its log ends in the moves from here, and when that changed
	 */
	uint64_t move_sum;
	int64_t move_sum_ms;
	/* cluster_delays.c: as a follower of this broker, and its last reported sync time */
	uint64_t acknowledged_cnt, delay_us;
	uint32_t sync_us;
	struct probe_peer probe;
	/* cluster_links.c */
	int64_t met_ms, heard_ms; /* when it connected, and when it last sent a message directly */
	int64_t readings_ms;	  /* when its last heartbeat arrived */
	struct buf links;	  /* the links in its last heartbeat */
	enum wire_link link;	  /* as this broker's last heartbeat reported it */
	uint32_t via;		  /* the broker that relays messages to it; 0: none */
	int64_t direct_ms;	  /* when via was last 0 */
	int64_t beat_ms;	  /* when it was last sent a heartbeat */
	int64_t skew_ms;	  /* its wall clock minus mono_ms; valid if has_clock */
	int64_t back_ms;	  /* if is_back: since when its heartbeats show an earlier clock */
	bool has_clock, is_back;
	bool hears_us;	 /* according to its last heartbeat */
	bool is_relayed; /* via has been set for long enough to be reported */
};

/* A cached permission of a restricted mount on a topic. */
struct scope_verdict {
	uint64_t scope_hash, serial, generation;
	uint8_t op; /* enum acl_op; 0: the entry is unused */
	bool is_allowed;
};

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by job.
struct cluster {
	const struct broker_options *o;
	struct store *store;
	struct net *net;
	struct host *host;			 /* NULL until broker_start() */
	struct completion registered, confirmed; /* of cluster_register() and part_events.confirm */
	struct net_self self;
	struct peer peers[CLUSTER_MAX]; /* excludes this broker */
	unsigned peer_cnt, listed_cnt;
	uint16_t peer_hints[1024]; /* by a hash of the node ID: a probable index in `peers` */
	uint64_t list_hash;
	bool is_empty, founds;
	bool has_changed_brokers;   /* a session or probation, which the partitions lack */
	bool is_unregistered;	    /* registration was rejected: removed, or no disk space */
	uint32_t awaited;	    /* bootstrap: the peer last logged as awaited */
	char refused[SENTENCE_MAX]; /* a peer's rejection of our connection, or "" */
	int64_t refused_ms;	    /* time of the first rejection */
	char wrong[SENTENCE_MAX];   /* startup: why this node ID cannot be used, or "" */
	int64_t mono_ms, told_ms, tended_ms;
	int64_t opened_ms;	 /* when this process began to accept connections */
	int64_t moves_ms;	 /* when reassignment progress was last sent */
	uint64_t no_moves_index; /* a metadata index at which no replica was being moved */
	int64_t asked_ms;	 /* bootstrap: when the peers' states were last requested */
	uint64_t removed;	 /* metadata index in a peer's notice of our removal; 0: none */
	/* Startup: since when no controller is known. -1 once that is logged, and -2 once this
	 * broker's removal is logged. */
	int64_t waits_ms;
	bool is_catching_up;   /* it has lost the controller, and may lack metadata since then */
	int64_t controller_ms; /* when a controller was last heard */
	int64_t routed_ms, heartbeat_ms; /* when routes were last chosen, and heartbeats due */
	uint32_t told_node;
	uint64_t told_applied;
	uint64_t lost;	      /* the registration that must report lost records; 0: none */
	bool has_lost_synced; /* those records may have been synced */
	bool has_lost_cache;  /* this run began without the unsynced writes of an earlier one */
	uint64_t committed;   /* the metadata commit index that controllers have reported */
	uint64_t applied_elsewhere; /* the highest metadata index in another broker's heartbeat */
	/* cluster_feed.c */
	uint32_t feeder; /* without a vote: the broker that sends the metadata; 0: none */
	unsigned feeder_turn;
	int64_t feeder_ms, fed_ms;   /* when the feeder was chosen, and when it last sent */
	int64_t feeds_until_ms;	     /* a peer may be fetching from this broker until then */
	struct completion versioned; /* cluster_versions.c: of the proposal in flight */
	bool is_versioning;
	bool awaits_raise;	  /* it does not register until the metadata has WIRE_OLDEST */
	bool has_met_too_old;	  /* it has reached a broker below WIRE_OLDEST */
	struct sync_window syncs; /* cluster_delays.c */
	struct probes probes;
	/* cluster_throttle.c */
	struct throttle throttle;
	uint64_t moves_counted_index;
	int64_t moves_counted_ms;
	struct dry_run dry_run;
	/* cluster_fitness.c */
	struct fitness fitness;
	bool has_unfit;	       /* on any broker */
	unsigned fitness_cnt;  /* parts.tended_cnt at the last check */
	uint64_t damage_cnt;   /* store_stats.damaged at the last check */
	int64_t unfit_sent_ms; /* when `fitness` was last broadcast */
	/* cluster_stop.c */
	enum stop_state stop;
	uint32_t stop_round;
	int64_t delayed_ms; /* when that round first reached STOP_DELAYED */
	/* Controller only. */
	struct rebalance rebalance;
	bool leads;
	int64_t leads_since_ms, preferred_ms;
	int64_t voter_search_ms;  /* when to look for a better voter again */
	uint64_t preferred_index; /* a metadata index at which no leader was to be moved */
	bool has_more_elections;  /* the last check has reached ELECTIONS_MAX */
	uint64_t everywhere;
	int64_t everywhere_ms; /* when `everywhere` was last broadcast */
	uint64_t elections, sessions_lost, internal_elections; /* counters for metrics */
	struct buf out;
	struct wire_partition out_part; /* the partition that `out` is about */
	struct buf changes;		/* ISR changes to propose, as struct metadata_insync */
	struct wire_message in;
	/* cluster_compress.c */
	struct codec_queue compressing, expanding;
	uint64_t compression_input, compression_output; /* counters for metrics, in bytes */
	/* cluster_scope.c */
	struct buf rewritten; /* what has replaced a part of `in` */
	struct scope_verdict verdicts[4093];
};

/* The number of session heartbeats per broker.session.timeout.ms. */
#define SESSION_SHARE 10

/* A broker proposes no further election while this many of its proposals are not applied. */
#define ELECTIONS_MAX 256U

struct peer *cluster_peer(const struct cluster *c, uint32_t node);
/* The newest wire version that this broker and the peer both support. */
unsigned cluster_peer_version(const struct cluster *c, uint32_t node);
/* Sends c->out as one message. */
void cluster_send(struct cluster *c, uint32_t node);
/* The same, with data appended. */
void cluster_send_with(struct cluster *c, uint32_t node, const void *data, size_t len);
/* The same, but never through a relay. */
void cluster_send_direct(struct cluster *c, uint32_t node, const void *data, size_t len);
/* Whether the send queue for that broker has room for more fetched records. */
bool cluster_has_room(const struct cluster *c, uint32_t node);
/* Send this broker's identity to all peers, and its bootstrap state to one peer. */
void cluster_introduce(struct cluster *c);
void cluster_send_state(struct cluster *c, uint32_t node);

/* cluster_compress.c */
/* Whether uncompressed records of this length should be compressed for that broker. */
bool compress_is_wanted(const struct cluster *c, uint32_t node, size_t len);
/* Like cluster_send_with(), for every WIRE_RECORDS and WIRE_APPEND. */
void compress_send(struct cluster *c, uint32_t node, const void *data, size_t len, bool compresses);
/* Sends the messages that have been compressed. */
void compress_flush(struct cluster *c);
/* Returns true if the message, which is decoded in c->in, is left to compress_deliver(). */
bool compress_defers(struct cluster *c, struct peer *p, struct word message);
/* Dispatches the messages that have been decompressed. */
void compress_deliver(struct cluster *c);

/* cluster_bootstrap.c: joins or creates a cluster. Returns -EAGAIN while waiting for a peer. */
MUST_CHECK int cluster_find(struct cluster *c, char *sentence);

/* Every live broker has applied the metadata log up to this index. */
void cluster_on_everywhere(struct cluster *c, uint64_t index);

/* cluster_mounts.c: client-only mounts */
static inline bool is_mount(const struct cluster *c)
{
	return net_is_mount(c->self.node);
}
/* On a mount: connects to the brokers in --bootstrap. Fails with -EINVAL and a message. */
MUST_CHECK int mounts_dial(struct cluster *c, char *sentence);
/* Whether a mount is authorized to send this message. */
bool mounts_may_say(const struct peer *p, const struct wire_message *m);
/* On a broker: forgets disconnected mounts, and reports old ones to its peers. On a mount: notices
 * when it has caught up. */
void mounts_step(struct cluster *c);
/* Lets a process that takes over an existing mount serve it with the metadata that it has. The
 * mount is then like any other that has lost its brokers. False: the process must keep waiting. */
bool mounts_start_without_quorum(struct cluster *c);

/* cluster_scope.c: limits a message that mounts_may_say() has accepted to what the users in the
 * scope may do. It may change the message. Returns false if the message must be dropped. */
bool scope_restrict(struct cluster *c, const struct id_scope *scope, struct wire_message *m);
/* Passes any peer's proposal to the quorum, unless this broker's delete.topic.enable forbids it. */
void scope_take_proposal(struct cluster *c, const struct wire_message *m);

/* cluster_feed.c */
/* Whether that broker is a voter, according to the local log. */
bool cluster_votes(const struct cluster *c, const struct net_self *self);
/* Handles a RAFT_APPENDED or RAFT_SNAPSHOT_ACK, which may be a request to be fed. */
void feed_on_report(struct cluster *c, struct peer *p, const struct raft_message *m);
/* Whether to pass this RAFT_APPEND or RAFT_SNAPSHOT to Raft. Only one feeder's are. */
bool feed_accepts(struct cluster *c, const struct peer *from, const struct raft_message *m);
/* The node that gets a message of the local Raft. */
uint32_t feed_route(const struct cluster *c, const struct raft_message *m);
void feed_step(struct cluster *c);

/* cluster_members.c */
/* Whether the first broker has registered. It gets all existing partitions, so it must be the one
 * that has their records. Until then, no other broker may propose a command or join the quorum. */
bool members_has_founder(const struct cluster *c);
/* Whether the peer is a broker of this cluster, and so may get the metadata and register. */
bool members_admit(struct cluster *c, const struct peer *p);
/* Whether the peer's node ID belongs to another broker, which may be down, and if so notifies the
 * peer. That is the case if both the data directory and the address differ. With the same address,
 * it is the same broker on a new disk. Only a connected peer is notified, because the directory is
 * known from the handshake. */
bool members_is_duplicate(struct cluster *c, const struct peer *p);
/* On the controller: takes one step toward the wanted Raft membership. */
void members_step(struct cluster *c);

/* cluster_metrics.c: the state that cluster/brokers shows. */
bool cluster_is_up(const struct cluster *c, const struct metadata_broker *b);

/* cluster_rejoin.c: whether `holds` is true for a majority of the voters. */
bool cluster_holds_for_majority(const struct cluster *c,
				bool (*holds)(const struct cluster *c, uint32_t node));

/* cluster_stop.c */
void stop_on_message(struct cluster *c, struct peer *p, const struct wire_stop *m);

/* cluster_versions.c */
/* Whether this node has applied all that the current controller is known to have committed. */
bool cluster_has_caught_up(const struct cluster *c);
#define OLDER_CLUSTER_TEXT "the running cluster is too old; " NET_UPGRADE_ADVICE
/* The newest wire version that all brokers are known to support. */
unsigned cluster_common_version(const struct cluster *c);
/* The controller raises metadata that is older than WIRE_OLDEST. A broker that has waited for that
 * then registers. Fails like cluster_register(). */
MUST_CHECK int versions_raise(struct cluster *c);
/* The controller registers the versions of brokers and mounts, and finalizes the upgrade. */
void versions_step(struct cluster *c);

/* cluster_addresses.c */
/* Whether a removed or unknown node's address now belongs to another broker. If so, this broker
 * stops connecting to that node. */
bool places_is_taken(const struct metadata *md, uint32_t node, const char *address);
/* Call when a peer has connected at its current address. */
void places_on_met(const struct cluster *c, struct peer *p);
/* Handles WIRE_PEER. A peer's address for a third broker is used until the metadata has one. Its
 * address for itself overrides the metadata. An address for this broker's node ID comes from the
 * controller, and means that another broker owns the ID. */
void places_on_told(struct cluster *c, struct peer *from, const struct wire_message *m);
/* Call for each direct message. It confirms the address that its sender has announced, possibly
 * before this broker had applied the sender's last registration. */
void places_on_message(const struct cluster *c, struct peer *from);
/* Implements quorum_options.heard. */
void places_on_heard(void *ctx, uint32_t node, const char *address);
/* Connects to the brokers in the metadata. This includes removed ones, which may not know of their
 * removal yet. */
void places_step(struct cluster *c);

/* cluster_rejoin.c: tracks whether there is a quorum. Call it after quorum_step(). */
void rejoin_step(struct cluster *c);

/* cluster_links.c */
/* Chooses a route to each broker, and sends the heartbeats that are due. */
void links_step(struct cluster *c);
int64_t links_deadline(const struct cluster *c);
void links_on_heartbeat(struct cluster *c, struct peer *p, const struct wire_message *m);
/* Forwards a message for another broker. If it is for this one, returns its original sender. */
struct peer *links_on_relay(struct cluster *c, const struct peer *p, const struct wire_message *m);

/* cluster_fitness.c */
/* Why that broker's replica should not lead, as far as this broker knows. */
enum part_unfit cluster_unfit(const struct cluster *c, uint32_t node, const uint8_t topic_id[16],
			      uint32_t partition);
void fitness_on_message(struct cluster *c, struct peer *p, const struct wire_message *m);
/* Call after parts_replica_step(). */
void fitness_step(struct cluster *c);
void fitness_metrics(const struct cluster *c, struct buf *out);

/* cluster_controller.c */
void lead_step(struct cluster *c);
/* Handles a broker's report of its log end for a partition that has no leader. */
void lead_on_claim(struct cluster *c, struct be_partition *p, uint32_t node,
		   const struct wire_claim *claim);

/* cluster_plan.c */
/* A hash that changes if a broker starts, stops or changes its duty. */
uint64_t plan_hash_brokers(const struct metadata *md);
/* Starts planning from the current metadata. Fails with -ENOMEM. */
MUST_CHECK int plan_begin(struct cluster *c, struct planning *p);
/* Returns true if the plan is complete. */
bool plan_step(struct cluster *c, struct planning *p);
/* Whether plan_step() has work to do at once. */
bool plan_is_computing(const struct planning *p);
/* Frees the plan, if there is one. */
void plan_end(struct planning *p);
/* Handles WIRE_ASK_SIZES and WIRE_SIZES. */
void plan_on_message(struct cluster *c, uint32_t node, const struct wire_message *m);
void dry_run_step(struct cluster *c);

/* cluster_rebalance.c: call it after lead_step(). */
void rebalance_step(struct cluster *c);

/* cluster_throttle.c: implement part_events.may_move and part_events.moved. */
int64_t throttle_allows(void *ctx, uint32_t node);
void throttle_charge(void *ctx, uint32_t node, size_t len);

/* cluster_kafka_address.c */
/* Announces the Kafka address to a newly connected peer, so that it can list all brokers. */
void cluster_tell_kafka_to(struct cluster *c, uint32_t node);
void cluster_hear_kafka(struct cluster *c, struct peer *p, const struct wire_message *m);

/* cluster_forward.c */
void cluster_on_remote(struct cluster *c, uint32_t node, const struct id_scope *scope,
		       const struct remote_head *head, const void *data, size_t len);
void groups_step(struct cluster *c);

/* cluster_parts.c */
void parts_on_message(struct cluster *c, uint32_t node, const struct wire_message *m);
/* Periodically broadcasts the reassignment progress of the partitions that this broker leads. */
void parts_tell_moves(struct cluster *c);
/* Implements quorum_options.insync_changed. */
void parts_on_insync(void *ctx, const struct metadata_cmd *cmd);
/* Proposes the ISR changes collected so far. */
void parts_propose(struct cluster *c);

/* cluster_loss.c: sets may_have_lost and has_synced in a registration. self may be NULL. */
void loss_describe(struct cluster *c, const struct metadata_broker *self, struct metadata_cmd *cmd);

#endif
