/*
 * What cluster.c (meeting, messages, sessions), cluster_controller.c (the controller) and
 * cluster_parts.c (partitions) share.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_IMPL_H
#define TOPICFS_DAEMON_CLUSTER_IMPL_H

#include "daemon/cluster/cluster.h"
#include "daemon/cluster/wire.h"
#include "net/net.h"

/* Brokers of one cluster, and mounts without a broker that one of them serves at a time. */
#define CLUSTER_MAX 512U
/* Those that vote. */
#define CLUSTER_VOTERS 5U
#define ADDRESS_LEN 256

/* What a mount without a broker has of the metadata, which it gets here. */
struct feeding {
	int64_t asked_ms; /* when it has told that last; 0: it does not ask here */
	int64_t sent_ms;
	uint64_t index, offset; /* of a snapshot: so many bytes */
	uint64_t told;		/* the last index that was sent */
};

struct peer {
	uint32_t node;
	char address[ADDRESS_LEN];
	/* Where it was by the log of the metadata, before these are known; and where it may be
	 * besides, as --cluster says, or itself. */
	char heard[ADDRESS_LEN], other[ADDRESS_LEN];
	/* It is there, as long as the metadata have no newer registration of it than this one. */
	uint64_t other_for;
	bool is_listed; /* in --cluster */
	bool is_met;	/* it can be sent messages */
	bool has_state;
	struct net_self self; /* as it said last */
	struct wire_state state;
	char refused[SENTENCE_MAX]; /* why it does not talk to us; "": it does, or has not said */
	/* Of its session with this broker, where this is the controller: */
	struct wire_session session;
	int64_t session_ms; /* when it was heard */
	bool is_gone;	    /* no process is there any more */
	int64_t parted_ms;  /* since when it is not connected */
	struct feeding feeding;
	int64_t ended_ms; /* when the end of its session was proposed last, */
	uint64_t ended;	  /* and of which registration */
	struct kafka_place kafka;
	uint64_t registered;   /* the registration that is known, */
	int64_t registered_ms; /* and since when */
	/* cluster_links.c */
	int64_t met_ms, heard_ms; /* when it connected, and when it last sent a message directly */
	struct buf links;	  /* of its last heartbeat */
	enum wire_link link;	  /* as this broker's last heartbeat reported it */
	uint32_t via;		  /* the broker that relays messages to it; 0: none */
	int64_t direct_ms;	  /* when via was last 0 */
	bool is_relayed;	  /* via has been set for long enough to be reported */
};

struct cluster {
	const struct broker_options *o;
	struct store *store;
	struct net *net;
	struct host *host;			 /* NULL until broker_start() */
	struct completion registered, confirmed; /* of cluster_register() and part_events.confirm */
	struct net_self self;
	struct peer peers[CLUSTER_MAX]; /* not this broker */
	unsigned peer_cnt, listed_cnt;
	uint64_t list_hash;
	bool is_empty, founds;
	bool is_unregistered;	    /* it was refused: as removed, or for want of room */
	uint32_t awaited;	    /* an empty broker's: whom it was said to wait for last */
	char refused[SENTENCE_MAX]; /* a peer does not talk to us; "": none has said so */
	int64_t refused_ms;	    /* since when */
	char wrong[SENTENCE_MAX];   /* of a start: why this number is not its own; "": it may be */
	int64_t mono_ms, told_ms, tended_ms;
	int64_t moves_ms; /* when it was told last how far moves are */
	int64_t asked_ms; /* an empty broker's: the others for their state */
	uint64_t removed; /* others say that it was, by metadata up to there; 0: they do not */
	int64_t waits_ms; /* a start's: since when no controller is known; -1: that was told, -2:
			     that it was removed */
	int64_t controller_ms;		 /* when a controller was last heard */
	int64_t routed_ms, heartbeat_ms; /* when routes were last chosen, and heartbeats sent */
	uint32_t told_node;
	uint64_t told_applied;
	uint64_t lost;	    /* the registration that says that records were lost; 0: none has to */
	uint64_t committed; /* of the metadata, as controllers have told */
	uint32_t feeder;    /* of a mount: the broker that sends it the metadata; 0: none */
	int64_t fed_ms;	    /* ... and when it has, or was asked to */
	/* A controller's: */
	bool leads;
	int64_t leads_since_ms, preferred_ms;
	uint64_t everywhere;
	int64_t everywhere_ms;		   /* when it was told last */
	uint64_t elections, sessions_lost; /* counters for metrics */
	struct buf out;
	struct buf changes; /* struct insync_change, of this round */
	struct wire_message in;
};

/* A broker says so often that it lives; a tenth of the time after which it counts as dead. */
#define SESSION_SHARE 10

/* A change of an in-sync set that this broker proposes as leader. */
struct insync_change {
	struct be_partition *p;
	struct replica_proposal what;
};

struct peer *cluster_peer(const struct cluster *c, uint32_t node);
/* The newest wire version that this broker and that peer both speak. */
unsigned cluster_peer_version(const struct cluster *c, uint32_t node);
/* Whether messages to that broker can be delivered now. */
bool cluster_is_reachable(const struct cluster *c, uint32_t node);
/* c->out, as one message. */
void cluster_send(struct cluster *c, uint32_t node);
/* The same with data behind it. */
void cluster_send_with(struct cluster *c, uint32_t node, const void *data, size_t len);
/* The same, but never through a relay. */
void cluster_send_direct(struct cluster *c, uint32_t node, const void *data, size_t len);

/* Whether that id of a cluster, or of a data directory, is none. */
static inline bool cluster_is_none(const uint8_t id[16])
{
	static const uint8_t none[16];

	return !memcmp(id, none, 16);
}
/* Everybody is told who this broker is; that one, what it has. */
void cluster_introduce(struct cluster *c);
void cluster_send_state(struct cluster *c, uint32_t node);

/* cluster_bootstrap.c: -EAGAIN: it waits for somebody. */
MUST_CHECK int cluster_find(struct cluster *c, char *sentence);

/* Every live broker has applied the metadata log up to there. */
void cluster_on_everywhere(struct cluster *c, uint64_t index);

/* cluster_mounts.c: mounts without a broker */
static inline bool is_mount(const struct cluster *c)
{
	return net_is_mount(c->self.node);
}
/* Of a mount: dials the brokers of --bootstrap. -EINVAL with a sentence. */
MUST_CHECK int mounts_dial(struct cluster *c, char *sentence);
/* Whether a mount may say that to a broker. */
bool mounts_may_say(const struct peer *p, const struct wire_message *m);
/* What one says of Raft to a broker: how far it is. */
void mounts_on_raft(struct cluster *c, struct peer *p, const struct raft_message *m);
/* Sends what they lack, and forgets those that are gone; or asks for it. */
void mounts_step(struct cluster *c);

/* cluster_addresses.c */
/* Another broker is there: who was removed, or had a wrong number, is looked for no more. */
bool places_is_taken(const struct metadata *md, uint32_t node, const char *address);
/* A peer was met at the address by which it was looked for. */
void places_on_met(const struct cluster *c, struct peer *p);
/* A peer tells where another one is, until the metadata say so; of itself it knows better. Or the
 * controller where the one is that has the number of this broker. */
void places_on_told(struct cluster *c, struct peer *from, const struct wire_message *m);
/* As quorum_options.heard. */
void places_on_heard(void *ctx, uint32_t node, const char *address);
/* Looks for the brokers that the metadata know of; also for who was removed, who may not have heard
 * of it. */
void places_step(struct cluster *c);

/* cluster_rejoin.c: tracks whether there is a quorum. Call it after quorum_step(). */
void rejoin_step(struct cluster *c);

/* cluster_links.c */
/* Chooses a route to each broker, and sends the heartbeats that are due. */
void links_step(struct cluster *c);
int64_t links_deadline(const struct cluster *c);
void links_on_heartbeat(struct peer *p, const struct wire_message *m);
/* Forwards a message for another broker. If it is for this one, returns its original sender. */
struct peer *links_on_relay(struct cluster *c, const struct peer *p, const struct wire_message *m);
/* Sends c->out and the data through p->via. */
void links_send(struct cluster *c, const struct peer *p, const void *data, size_t len);

/* cluster_controller.c */
void lead_step(struct cluster *c);
/* A broker tells how long its log of a partition without a leader is. */
void lead_on_claim(struct cluster *c, struct be_partition *p, uint32_t node,
		   const struct wire_claim *claim);

/* cluster_kafka_address.c: another broker tells where Kafka's clients find it. */
/* To one that has begun anew: clients who ask there are told of all. */
void cluster_tell_kafka_to(struct cluster *c, uint32_t node);
void cluster_hear_kafka(struct cluster *c, struct peer *p, const struct wire_message *m);

/* cluster_forward.c */
void cluster_on_remote(struct cluster *c, uint32_t node, const struct remote_head *head,
		       const void *data, size_t len);
void groups_step(struct cluster *c);

/* cluster_parts.c */
void parts_on_message(struct cluster *c, uint32_t node, const struct wire_message *m);
/* Tells everybody, now and then, how far the new replicas are of partitions that this broker leads.
 */
void parts_tell_moves(struct cluster *c);
/* Proposes what came up in this round. */
void parts_propose(struct cluster *c);

#endif
