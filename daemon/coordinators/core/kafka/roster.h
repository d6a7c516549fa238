/*
 * A group's *roster*: its members that are Kafka clients
 * (docs/internals/coordinators.md#kafka-members).
 *
 * The roster is a pure state machine on top of the group's *core*
 * (daemon/coordinators/core/group.h), which the file readers also use. Its kind is that of its
 * members:
 *
 *   classic   A client computes the assignment. The roster holds the core exclusively.
 *   consumer  Each member is a managed member of the core, which assigns the partitions (KIP-848).
 *             While a group migrates, some of these members use the classic protocol.
 *   share     Each member is a managed member of a queue, and is assigned every partition.
 *
 * A request has two phases. The first function changes the state. The caller then settles the core,
 * calls roster_update(), and stores the roster if it is unwritten. Only then does it ask for the
 * result, which it sends once that record is durable. A request may therefore be repeated, also on
 * the next coordinator. A heartbeat that changes nothing stores nothing.
 *
 * Functions return Kafka error codes unless a comment names an errno. Times are monotonic.
 */
#ifndef TOPICFS_GROUPS_ROSTER_H
#define TOPICFS_GROUPS_ROSTER_H

#include "daemon/coordinators/core/group.h"
#include "lib/base/identity.h"
#include "lib/base/list.h"
#include "lib/protocol/call.h"
#include "lib/protocol/error.h"
#include "lib/protocol/group_settings.h"

/* The texts of all members, and the partitions that classic members name in them, by
 * shares_stored_len(). Together they must fit into one record. */
#define ROSTER_BYTES_MAX (16U << 20)
#define ROSTER_SHARES_MAX (48U << 20)
/* The protocols of a classic member. The choice among them takes quadratic time. */
#define ROSTER_PROTOCOLS_MAX 64
/* The protocol type of classic groups whose members are consumers. */
#define CONSUMER_PROTOCOL "consumer"
/* The core's exclusive member is this prefix and the place of a gateway. */
#define ROSTER_CLAIM_PREFIX "kafka@"

enum roster_kind { ROSTER_CLASSIC, ROSTER_CONSUMER, ROSTER_SHARE };
/* Member epochs with a special meaning. */
enum { EPOCH_JOINS = 0, EPOCH_LEAVES = -1, EPOCH_STATIC_LEAVES = -2 };

enum member_text {
	MEMBER_ID,
	MEMBER_INSTANCE, /* null unless the member is static */
	MEMBER_RACK,
	MEMBER_CLIENT_ID,
	MEMBER_HOST,
	MEMBER_PROTOCOLS,  /* classic: a pair list of names and metadata */
	MEMBER_ASSIGNMENT, /* classic: from the leader */
	MEMBER_TOPICS,	   /* sorted, unique and valid names, each with its NUL */
	MEMBER_REGEX,
	MEMBER_TEXT_CNT,
};

/* A partition that a member may be reading. */
struct roster_share {
	uint64_t name_hash; /* tells a recreated topic from an unrelated one */
	uint8_t topic_id[16];
	uint32_t partition;
	int32_t since;	 /* the first epoch whose assignment has it */
	int32_t revoked; /* the first epoch whose assignment lacks it again, or 0 */
};

/* Read-only outside daemon/coordinators/core/kafka. */
struct roster_member {
	struct list link;
	enum roster_kind protocol;
	struct word text[MEMBER_TEXT_CNT]; /* owned; each is null or ends with a NUL */
	char name[24];			   /* in the core; empty in a classic roster */
	struct identity who;
	int32_t session_ms, rebalance_ms;
	int strategy;	   /* enum assign_strategy, or -1 */
	int32_t epoch;	   /* consumer: that of its join; otherwise its current one */
	int32_t changed;   /* the last epoch that changed its assignment */
	int32_t released;  /* the last epoch in which it lost a partition */
	uint64_t digest;   /* share: of its topics and their partitions */
	struct buf shares; /* struct roster_share, sorted */

	/* Not stored. */
	uint64_t id_hash;
	int32_t told, heard; /* the highest epochs that it may know, and that it has sent */
	int64_t seen_ms;
	int64_t revoking_ms; /* since when it has revoked partitions, or INT64_MAX */
	enum { MEMBER_FREE, MEMBER_JOINS, MEMBER_SYNCS } waits;
	bool is_denied; /* for the caller: it has lost the right to a topic, and does not know yet
			 */
};

/* Returns a topic's partition count and ID, or 0 if there is none. This is a callback only because
 * the names are inside the members' opaque metadata. It must have no side effects. */
typedef uint32_t roster_find_fn(void *ctx, const char *name, uint8_t ret_id[16]);

/* Read-only outside daemon/coordinators/core/kafka, except for the flags. */
struct roster {
	struct group *core;
	roster_find_fn *find_topic;
	void *ctx;
	enum roster_kind kind;
	int32_t epoch;	     /* also the classic generation */
	struct list members; /* oldest first */
	uint32_t cnt;
	size_t bytes;

	/* Of the classic protocol. */
	enum group_state state;
	struct word type, protocol; /* owned */
	struct roster_member *leader;
	int64_t until_ms;    /* the end of the current phase of a rebalance */
	int64_t delayed_ms;  /* the end of the initial delay, or 0 */
	struct buf expected; /* hashes of the member IDs that clients must join with */

	/* The caller clears these three. */
	bool is_unwritten;
	bool has_results;  /* a waiting JoinGroup or SyncGroup may have its result */
	bool needs_access; /* the core needs the members' current permissions */

	/* If the caller sets this, the texts cannot grow past it, and subscriptions cannot change.
	 */
	size_t ceiling;

	bool is_stale; /* roster_update() has work; the caller sets it after a change of the core */
	int64_t due_ms; /* no timeout expires earlier */
};

/* A request. Everything is borrowed. In a heartbeat, a null text means no change. */
struct roster_request {
	int64_t now_ms;
	const struct identity *who;
	struct word text[MEMBER_TEXT_CNT];
	int32_t epoch;
	int32_t session_ms, rebalance_ms;
	int strategy;
	struct buf *owned; /* struct roster_share with only IDs and partitions; may be NULL */
	int64_t max_size[ROSTER_SHARE + 1]; /* the members of each kind of roster; 0: no limit */
	/* Classic. */
	struct word type, place;
	bool is_new;		    /* the member ID was generated for this request */
	bool confirms_id;	    /* the client can repeat the request with that ID */
	int64_t delay_ms;	    /* group.initial.rebalance.delay.ms */
	char message[SENTENCE_MAX]; /* may be set on failure */
};

// NOLINTBEGIN(bugprone-macro-parentheses): the first argument names a new variable.
#define ROSTER_FOREACH(m, r)                                                                       \
	for (struct roster_member *m = roster_next(r, NULL), *m##_next;                            \
	     m && (m##_next = roster_next(r, m), true); m = m##_next)
#define SHARES_FOREACH(s, b)                                                                       \
	for (struct roster_share *s = (struct roster_share *)(b)->data;                            \
	     s && (uint8_t *)s < (b)->data + (b)->len; s++)
// NOLINTEND(bugprone-macro-parentheses)

/* Clients retry after this error. */
#define ERROR_NO_MEMORY ERROR_COORDINATOR_LOAD_IN_PROGRESS

/* ---- roster.c ---- */

void roster_init(struct roster *r, struct group *core, roster_find_fn *find_topic, void *ctx);
/* Leaves the core alone. */
void roster_fini(struct roster *r);
/* Roughly the memory that it takes. */
size_t roster_memory(const struct roster *r);
/* NULL gives the first member. Returns NULL after the last. */
struct roster_member *roster_next(const struct roster *r, const struct roster_member *m);
/* Finds the sender, by its instance ID if it has sent one. */
int roster_find(const struct roster *r, const struct roster_request *q, struct roster_member **ret);
/* Whether the request would change the member's subscription. */
bool roster_resubscribes(const struct roster_member *m, const struct roster_request *q);
/* Restarts the member's session timer. */
void roster_touch(struct roster *r, struct roster_member *m, int64_t now_ms);
/* The member's slot in the core, or GROUP_NONE. */
uint32_t roster_slot(const struct roster *r, const struct roster_member *m);
/* The times in effect for the consumer or share protocol. */
struct group_heartbeats roster_heartbeats(const struct roster *r);
/* Checks the sender of a commit. roster_check_offset() must follow for each partition. */
int roster_check_commit(struct roster *r, const struct roster_request *q, bool is_transactional,
			struct roster_member **ret);
/* Whether the member was assigned the partition after that epoch, and may be reading it. */
bool roster_has_share(const struct roster_member *m, int32_t epoch, const char *topic,
		      const uint8_t topic_id[16], uint32_t partition);
/* Returns UNKNOWN_TOPIC_ID if the member was assigned an earlier topic of that name. */
int roster_check_offset(const struct roster_member *m, int32_t epoch, const char *topic,
			const uint8_t topic_id[16], uint32_t partition);

/* ---- roster_step.c ---- */

/* Follows the core, which must be settled and written. It may leave the core unsettled again. Fails
 * with -ENOMEM, and must then be repeated. */
MUST_CHECK int roster_update(struct roster *r, int64_t now_ms);
/* Applies the timeouts. Returns the number of members that it has removed. */
uint32_t roster_tick(struct roster *r, int64_t now_ms);
/* LeaveGroup, for one member of any protocol. */
int roster_leave(struct roster *r, const struct roster_request *q);
/* The sender has committed for a recreated topic. A classic member is removed, because nothing else
 * would make it drop its positions. Any other has the partitions revoked. */
void roster_on_recreated(struct roster *r, const struct roster_request *q);

/* ---- roster_classic.c ---- */

/* The result of these two is ready when the member no longer waits. */
int roster_join(struct roster *r, struct roster_request *q);
int roster_sync(struct roster *r, const struct roster_request *q, struct word assignments);
/* Appends the assignment of a member that has synced. */
int roster_get_synced(struct roster *r, const struct roster_request *q, struct buf *out);
int roster_heartbeat(struct roster *r, const struct roster_request *q);
/* The member's metadata for the protocol that it uses. ret_protocol may be NULL. */
struct word roster_metadata(const struct roster *r, const struct roster_member *m,
			    struct word *ret_protocol);
/* Collects the subscriptions of a classic roster, for shares_have_topic(). Returns false if they
 * are not all known. */
bool roster_get_subscribed(const struct roster *r, struct buf *ret);

/* ---- roster_consumer.c ---- */

/* ConsumerGroupHeartbeat and ShareGroupHeartbeat. */
int roster_beat(struct roster *r, enum roster_kind protocol, struct roster_request *q);
/* Returns the epoch for the response to a consumer that has sent `epoch`. */
int32_t roster_get_epoch(struct roster *r, struct roster_member *m, int32_t epoch);
/* Like roster_get_epoch(), but the response assigns no new partition. */
int32_t roster_hold_epoch(struct roster *r, struct roster_member *m,
			  const struct roster_request *q);

static inline bool share_is_assigned(const struct roster_share *s, int32_t epoch)
{
	return s->since <= epoch && (!s->revoked || s->revoked > epoch);
}

/* ---- roster_record.c ---- */

void roster_encode(const struct roster *r, struct buf *out);
/* Loads an empty roster after its core, and starts the session timers. The record may be empty.
 * Fails with -EBADMSG, -EPROTONOSUPPORT or -ENOMEM. */
MUST_CHECK int roster_load(struct roster *r, struct word record, int64_t now_ms);

/* ---- roster_lists.c ---- */

/* A *pair list* is a sequence of names and values. pair_next() removes the first pair. */
void pair_put(struct buf *list, struct word name, struct word value);
bool pair_next(struct word *list, struct word *ret_name, struct word *ret_value);
/* Removes and returns the first name of MEMBER_TOPICS. Returns NULL at the end. */
const char *topics_next(struct word *list);
/* Decodes cnt names for MEMBER_TOPICS. An invalid name is left out, as no topic can have it. */
void in_topic_names(struct call *q, int32_t cnt, struct buf *out);
bool shares_have_topic(const struct buf *shares, const char *topic);

enum { SHARES_BY_ID = 1, SHARES_BY_NAME = 2 };
/* Writes an array of topics with their partitions. `shares` has struct group_share, by topic. */
void out_shares(struct call *q, const struct buf *shares, unsigned by);
/* Appends the same as the assignment of a classic consumer. */
void put_classic_assignment(const struct buf *shares, struct buf *out);

#endif
