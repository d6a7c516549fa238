/*
 * Encodes and decodes the messages between brokers (docs/internals/wire-format.md). All numbers are
 * little-endian. Each message has its own encoder, and wire_get() decodes any of them. A decoded
 * message borrows the input bytes. A malformed message fails with -EBADMSG.
 *
 * A change that the previous release would not understand raises the wire version, which each
 * broker states in its handshake. Messages use the newest version that both sides support. Stored
 * formats wait for metadata_version(). This allows rolling upgrades and downgrades.
 */
#ifndef TOPICFS_DAEMON_WIRE_H
#define TOPICFS_DAEMON_WIRE_H

#include "daemon/core/forwarded.h"
#include "lib/base/buf.h"
#include "raft/core/raft.h"
#include "raft/metadata/metadata_cmd.h"
#include "replication/core/replica.h"
#include "replication/core/senders.h"
#include "replication/remote/part_remote_serve.h"
#include "shared/backend/backend.h"

enum wire_kind {
	WIRE_STATE = 1, /* to a newly connected peer: the bootstrap state and the release */
	WIRE_RAFT,
	WIRE_PROPOSE,	 /* to the controller: a metadata command */
	WIRE_SESSION,	 /* to the controller: a session heartbeat */
	WIRE_EVERYWHERE, /* from the controller: the index that all live brokers have applied */
	WIRE_FETCH,	 /* to the leader of a partition */
	WIRE_RECORDS,	 /* the response to WIRE_FETCH */
	WIRE_APPEND,	 /* to the leader: records written on a mount */
	WIRE_APPENDED,	 /* the response to WIRE_APPEND */
	WIRE_CLAIM,	 /* to the controller: the log end of a leaderless partition */
	WIRE_TRIM,	 /* to a replica: delete the records before an offset */
	WIRE_REMOTE,	 /* forwarded requests and responses: fusefs/forward/remote.h */
	WIRE_QUERY,	 /* to a replica: a remote read request */
	WIRE_RESULT,	 /* the response to WIRE_QUERY */
	WIRE_PEER,	 /* to a newly connected peer: a broker's address */
	WIRE_DAMAGE,	 /* to another replica: a repair request for a corrupt batch */
	WIRE_REPAIR,	 /* the response to WIRE_DAMAGE */
	WIRE_MOVE,	 /* from a partition's leader: reassignment progress */
	WIRE_REMOVED,	 /* to a removed broker that may not know of its removal */
	WIRE_KAFKA,	 /* to all peers: the address of this broker's Kafka gateway */
	WIRE_LINKS,	 /* a heartbeat to every broker: the brokers that this one hears directly */
	WIRE_RELAY,	 /* another message, on its way through a third broker */
	WIRE_FORWARDED,	 /* a Kafka request for the transaction coordinator, or its response */
	WIRE_ASK_SIZES,	 /* from a broker that plans a rebalance */
	WIRE_SIZES,	 /* the response: the sizes of the partitions that the sender leads */
	WIRE_UNFIT,	 /* to all peers: the sender's replicas that should not lead */
	WIRE_COMPRESSED, /* WIRE_RECORDS or WIRE_APPEND with compressed data: wire_compressed.h */
	WIRE_STOP,	 /* to all brokers: the sender plans to stop; or the reply */
	WIRE_TRIMMED,	 /* the response to WIRE_TRIM: the log start */
	WIRE_PROBE,	 /* to a broker: a request for an immediate response; or the response */
	WIRE_KIND_END,
};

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
	uint64_t list_hash; /* of its --cluster list */
	char release[32];   /* such as "0.2.0"; not sent if empty */
	bool is_manual;	    /* upgrade.finalize=manual */
};

struct wire_session {
	uint64_t incarnation;
	uint64_t applied; /* the last metadata index that it has applied */
	bool is_leaving;  /* it is shutting down, so its session can end now */
};

/* The sender's clock and metadata index in a heartbeat. */
struct wire_readings {
	int64_t wall_ms;
	uint64_t applied; /* the last metadata index that it has applied; 0 if it sent none */
	uint32_t sync_us; /* sync_window_time_us(); 0 if it sent none */
};

struct wire_everywhere {
	uint64_t term, applied;
};

enum wire_intent { WIRE_STAYS, WIRE_WAITS, WIRE_GOES, WIRE_RELOADS };

struct wire_stop {
	enum wire_intent intent; /* of the sender */
	bool is_reply;
	uint32_t round; /* numbers the planned stops of a broker process; a reply repeats it */
};

/* A response repeats the request, and adds last_index. */
struct wire_probe {
	uint64_t incarnation; /* the requester's run */
	uint64_t round;	      /* 0: it is only for the read lease */
	int64_t sent_ms;      /* the requester's monotonic clock */
	uint64_t last_index;  /* of the metadata log; 0 in a request */
	bool is_late;	      /* the requester has the responder on probation */
};

struct wire_partition {
	uint8_t topic_id[16];
	uint32_t partition;
};

/* A log end report. If all in-sync replicas lost power, the longest log of the highest epoch wins
 * the election. */
struct wire_claim {
	uint32_t version; /* of the partition's metadata */
	int32_t last_epoch;
	int64_t end; /* -1: this data directory never had the replica */
};

/* The bytes copied to new replicas so far, and the total to copy. */
struct wire_move {
	uint64_t bytes, of_bytes;
};

struct wire_message {
	enum wire_kind kind;
	union {
		struct wire_state state;
		struct wire_session session;
		struct wire_everywhere everywhere;
		struct wire_stop stop;
		struct wire_probe probe;
		struct raft_message raft;
	};
	struct wire_partition part; /* for messages about a partition */
	uint64_t stamp; /* in WIRE_RECORDS and WIRE_REPAIR: the sender's metadata index, or 0 */
	struct replica_fetch fetch;
	struct replica_answer answer;
	struct append_head append;
	struct append_answer appended;
	struct wire_claim claim;
	int64_t trim;	     /* the requested log start; in WIRE_TRIMMED, the current one */
	int64_t damaged_off; /* the offset of the corrupt batch */
	int64_t purged_end;  /* in WIRE_DAMAGE; see part_purged_end() */
	struct remote_head remote;
	struct query query;
	struct query_answer result;
	uint32_t peer; /* a node ID */
	struct wire_relay relay;
	struct forwarded forwarded;
	struct wire_move move;
	uint8_t unfit;	  /* an enum part_unfit that applies to all replicas of the sender */
	uint64_t removed; /* the metadata index that the notice is based on */
	/* PROPOSE: the command; RECORDS, REPAIR: batches; APPEND: lines or records; RESULT: the
	 * requested data; PEER, KAFKA: an address; LINKS: see wire_find_link(); RELAY: the
	 * message; FORWARDED: the request, or the body of the response; SIZES: see
	 * wire_next_size(); UNFIT: see wire_next_unfit() */
	const uint8_t *data;
	size_t len;
	struct raft_entry entries[RAFT_MESSAGE_ENTRIES]; /* storage for raft.entries */
};

/* These are functions so that tests can link a broker of the next version. */
unsigned wire_newest(void);
/* The wire version that introduced this kind of command. */
unsigned wire_since(enum metadata_kind kind);

void wire_put_state(struct buf *b, const struct wire_state *s);
void wire_put_session(struct buf *b, const struct wire_session *s);
void wire_put_everywhere(struct buf *b, const struct wire_everywhere *e);
void wire_put_stop(struct buf *b, const struct wire_stop *s);
void wire_put_probe(struct buf *b, const struct wire_probe *p);
void wire_put_raft(struct buf *b, const struct raft_message *m);
/* The command follows. */
void wire_put_fetch(struct buf *b, const struct wire_partition *p, const struct replica_fetch *f);
/* Batches follow. */
void wire_put_records(struct buf *b, const struct wire_partition *p, uint64_t stamp,
		      const struct replica_answer *a);

/* The data follows. */
void wire_put_append(struct buf *b, const struct wire_partition *p, const struct append_head *h);
void wire_put_appended(struct buf *b, const struct wire_partition *p,
		       const struct append_answer *a);

void wire_put_claim(struct buf *b, const struct wire_partition *p, const struct wire_claim *c);
/* The data follows. */
void wire_put_remote(struct buf *b, const struct remote_head *h);
void wire_put_query(struct buf *b, const struct wire_partition *p, const struct query *l);
/* The data follows. */
void wire_put_result(struct buf *b, const struct wire_partition *p, const struct query_answer *a);
void wire_put_move(struct buf *b, const struct wire_partition *p, const struct wire_move *m);
void wire_put_removed(struct buf *b, uint64_t index);
/* The address follows. */
void wire_put_peer(struct buf *b, uint32_t node);
/* The links follow. */
void wire_put_link(struct buf *b, uint32_t node, enum wire_link link);
/* Looks up a node in the data of WIRE_LINKS. */
enum wire_link wire_find_link(const void *data, size_t len, uint32_t node);
/* This follows the last link. */
void wire_put_readings(struct buf *b, const struct wire_readings *r);
/* The end of the readings, which a peer before SINCE_SYNC_TIMES does not get. */
#define WIRE_SYNC_TIME_LEN 4U
bool wire_find_readings(const void *data, size_t len, struct wire_readings *ret);
/* The message follows. */
void wire_put_relay(struct buf *b, const struct wire_relay *r);
/* The data follows. */
void wire_put_forwarded(struct buf *b, const struct forwarded *h);
/* Starts a message that has no fields. Its data follows, as struct wire_message describes it. */
void wire_put_kind(struct buf *b, enum wire_kind kind);
void wire_put_size(struct buf *b, const struct wire_partition *p, uint64_t bytes);
/* Takes the next entry from the data of WIRE_SIZES. Returns false at its end. */
bool wire_next_size(struct cursor *c, struct wire_partition *ret, uint64_t *ret_bytes);
/* The replicas follow. A reason is an enum part_unfit. */
void wire_put_unfit(struct buf *b, uint8_t reason_of_all);
void wire_put_unfit_replica(struct buf *b, const struct wire_partition *p, uint8_t reason);
/* Takes the next entry from the data of WIRE_UNFIT. Returns false at its end. */
bool wire_next_unfit(struct cursor *c, struct wire_partition *ret, uint8_t *ret_reason);
/* For WIRE_TRIM and WIRE_TRIMMED. */
void wire_put_offset(struct buf *b, enum wire_kind kind, const struct wire_partition *p,
		     int64_t offset);
void wire_put_damage(struct buf *b, const struct wire_partition *p, int64_t offset,
		     int64_t purged_end);
/* Batches follow. */
void wire_put_repair(struct buf *b, const struct wire_partition *p, uint64_t stamp);

MUST_CHECK int wire_get(const void *data, size_t len, struct wire_message *ret);

#endif
