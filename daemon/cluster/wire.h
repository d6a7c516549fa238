/*
 * What brokers say to each other, as bytes (docs/wire-format.md). All numbers are little-endian.
 *
 * One function puts a message into a buffer, wire_get() takes any. What is taken borrows the bytes
 * that it was taken from; a message that is not sound is -EBADMSG.
 *
 * A change that a broker of the version before would not understand raises the version, which each
 * broker tells in its greeting. Messages to a broker are of the newest version that both speak, and
 * a new command of the metadata is proposed only when all brokers know it: so they can be upgraded
 * one after the other, and back.
 */
#ifndef TOPICFS_DAEMON_WIRE_H
#define TOPICFS_DAEMON_WIRE_H

#include "base/buf.h"
#include "fusefs/backend.h"
#include "metadata/metadata_cmd.h"
#include "raft/raft.h"
#include "replication/core/replica.h"
#include "replication/core/senders.h"
#include "replication/part_remote_serve.h"

/* The oldest version that this build speaks; wire_newest() is the newest. */
#define WIRE_OLDEST 1U
/* From this version on, an encoded sequence table may precede the batches of WIRE_RECORDS. */
#define WIRE_SEQUENCES 3U

enum wire_kind {
	WIRE_STATE = 1, /* to whom one meets: what is here */
	WIRE_RAFT,
	WIRE_PROPOSE,	 /* to the controller: a command of the metadata */
	WIRE_SESSION,	 /* to the controller, again and again: this broker lives */
	WIRE_EVERYWHERE, /* of the controller: what every live broker has applied */
	WIRE_FETCH,	 /* to the leader of a partition */
	WIRE_RECORDS,	 /* its answer */
	WIRE_APPEND,	 /* to the leader: records of a mount */
	WIRE_APPENDED,	 /* its answer */
	WIRE_CLAIM,   /* to the controller: how long the log of a partition without a leader is */
	WIRE_TRIM,    /* to the leader: records that are to be deleted */
	WIRE_REMOTE,  /* requests about groups, and their answers: fusefs/forward/remote.h */
	WIRE_LOOK,    /* to who has a copy of a partition, of one who has none */
	WIRE_SEEN,    /* the answer */
	WIRE_PEER,    /* to whom one meets: where another broker is */
	WIRE_LACK,    /* to another copy: a batch is damaged here */
	WIRE_MEND,    /* its answer */
	WIRE_MOVE,    /* of a partition's leader: how far its new replicas are */
	WIRE_REMOVED, /* to who was removed from the cluster, and has not heard of it */
	WIRE_KAFKA,   /* to everybody: where Kafka's clients find this broker */
	WIRE_LINKS,   /* a heartbeat to every broker: the brokers that this one hears directly */
	WIRE_RELAY,   /* another message, on its way through a third broker */
};

/* The version that introduced WIRE_LINKS and WIRE_RELAY. */
#define WIRE_RELAY_SINCE 3U

/* A broker's view of its direct link to another one. */
enum wire_link {
	WIRE_LINK_NONE,
	WIRE_LINK_HEARD, /* it hears the other broker */
	WIRE_LINK_WORKS, /* ... and the other broker hears it */
};

struct wire_relay {
	uint32_t from, to; /* node IDs */
};

struct wire_state {
	bool is_empty;	    /* it has no metadata, and waits for a cluster */
	uint64_t list_hash; /* of the --cluster that it was given */
};

struct wire_session {
	uint64_t incarnation;
	uint64_t applied; /* index */
	bool is_leaving;  /* it ends by itself: nobody need wait for its silence */
};

struct wire_everywhere {
	uint64_t term, applied;
};

struct wire_partition {
	uint8_t topic_id[16];
	uint32_t partition;
};

/* After a power loss of all who were in sync, the longest log of the highest epoch leads. */
struct wire_claim {
	uint32_t version; /* of the partition's metadata */
	int32_t last_epoch;
	int64_t end; /* -1: this directory never had it */
};

/* Of the replicas that are on their way. */
struct wire_move {
	uint64_t bytes, of_bytes;
};

struct wire_message {
	enum wire_kind kind;
	union {
		struct wire_state state;
		struct wire_session session;
		struct wire_everywhere everywhere;
		struct raft_message raft;
	};
	struct wire_partition part; /* of all that are about one */
	struct replica_fetch fetch;
	struct replica_answer answer;
	struct append_head append;
	struct append_answer appended;
	struct wire_claim claim;
	int64_t trim; /* the offset before which all goes */
	int64_t lack; /* that of the batch */
	struct remote_head remote;
	struct look look;
	struct look_answer seen;
	uint32_t peer; /* node */
	struct wire_relay relay;
	struct wire_move move;
	uint64_t removed; /* index of the metadata that say so */
	/* PROPOSE: the command; RECORDS, MEND: batches; APPEND: lines or records; SEEN: what was
	 * asked; PEER, KAFKA: an address; LINKS: see wire_find_link(); RELAY: the message */
	const uint8_t *data;
	size_t len;
	struct raft_entry entries[RAFT_MESSAGE_ENTRIES]; /* of raft */
};

/* Functions, so that tests can link a broker of the next version. */
unsigned wire_newest(void);
/* The version since which brokers know this kind of command. */
unsigned wire_since(enum metadata_kind kind);

void wire_put_state(struct buf *b, const struct wire_state *s);
void wire_put_session(struct buf *b, const struct wire_session *s);
void wire_put_everywhere(struct buf *b, const struct wire_everywhere *e);
void wire_put_raft(struct buf *b, const struct raft_message *m);
/* The command follows. */
void wire_put_propose(struct buf *b);
void wire_put_fetch(struct buf *b, const struct wire_partition *p, const struct replica_fetch *f);
/* Batches follow. */
void wire_put_records(struct buf *b, const struct wire_partition *p,
		      const struct replica_answer *a);

/* The data follows. */
void wire_put_append(struct buf *b, const struct wire_partition *p, const struct append_head *h);
void wire_put_appended(struct buf *b, const struct wire_partition *p,
		       const struct append_answer *a);

void wire_put_claim(struct buf *b, const struct wire_partition *p, const struct wire_claim *c);
/* The data follows. */
void wire_put_remote(struct buf *b, const struct remote_head *h);
void wire_put_look(struct buf *b, const struct wire_partition *p, const struct look *l);
/* The data follows. */
void wire_put_seen(struct buf *b, const struct wire_partition *p, const struct look_answer *a);
void wire_put_move(struct buf *b, const struct wire_partition *p, const struct wire_move *m);
void wire_put_removed(struct buf *b, uint64_t index);
/* The address follows. */
void wire_put_peer(struct buf *b, uint32_t node);
void wire_put_kafka(struct buf *b);
/* The links follow. */
void wire_put_links(struct buf *b);
void wire_put_link(struct buf *b, uint32_t node, enum wire_link link);
/* Looks up a node in the data of WIRE_LINKS. */
enum wire_link wire_find_link(const void *data, size_t len, uint32_t node);
/* The message follows. */
void wire_put_relay(struct buf *b, const struct wire_relay *r);
void wire_put_trim(struct buf *b, const struct wire_partition *p, int64_t offset);
void wire_put_lack(struct buf *b, const struct wire_partition *p, int64_t offset);
/* Batches follow. */
void wire_put_mend(struct buf *b, const struct wire_partition *p);

MUST_CHECK int wire_get(const void *data, size_t len, struct wire_message *ret);

#endif
