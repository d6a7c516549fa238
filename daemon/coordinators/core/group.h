/*
 * One consumer group: its members, who holds which partition, and its committed offsets
 * (docs/guides/consumer-groups.md).
 *
 * A pure state machine: events in, a queue of events out; no I/O, no clock (time is an argument, in
 * milliseconds of a clock that does not jump unless a comment says otherwise), no randomness. The
 * coordinator (daemon/coordinators/groups/coordinator.h) feeds it, writes what has to be written
 * into
 * __consumer_offsets, and tells the mount.
 *
 *                        join, leave, topics change           settle: all targets are met
 *      Empty ----------> PreparingRebalance ---- settle ----------------------> Stable
 *        ^                      ^    |                                             |
 *        |                      |    | settle: a partition waits for its holder    |
 *        |                      |    v                                             |
 *        |                      +-- CompletingRebalance -- last hand-over, settle -+
 *        +--- settle, no members left -------- (from every state)
 *      Dead: the group was deleted.
 *
 * Shares. Every partition of a subscribed topic is a share. It has a holder (who may be given its
 * records) and a target (whom the last assignment gives it). Where they differ the share is
 * *leaving*: its holder is given nothing more of it, and it goes to its target when the holder has
 * dealt with all that it was given of it, leaves, or is expelled. Shares that do not move are not
 * touched.
 *
 * Invariants: a share has at most one holder. The generation rises with each settling that changed
 * what any member holds, never falls, and is written (group_on_written()) before anybody is told.
 * A committed offset moves back only where group_check_commit() allowed it.
 *
 * Members are slots (small numbers, used again); whoever keeps one learns from GROUP_EVENT_EXPELLED
 * and GROUP_EVENT_FENCED that it is not its own any more. Until that event is taken, or the slot
 * left, the slot is nobody's: it holds nothing, and signs of life of it say nothing.
 */
#ifndef TOPICFS_GROUPS_GROUP_H
#define TOPICFS_GROUPS_GROUP_H

#include "daemon/coordinators/core/assign.h"
#include "lib/base/assert.h"
#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/sentence.h"

#include <stdint.h>

#define GROUP_NONE UINT32_MAX /* no slot */
/* Members of one group. A state record names them all, and must fit into one append. */
#define GROUP_MEMBER_MAX 4096U
/* What the texts of all members may take in a state record: a join beyond it is refused. */
#define GROUP_TEXT_MAX (8U << 20)
/* Partitions of all topics that a group subscribes. A state record with all of these is below the
 * largest message. */
#define GROUP_SHARE_MAX (1U << 20)
/* The topics of those partitions. A state record counts them in 16 bits. */
#define GROUP_KNOWN_MAX UINT16_MAX

enum group_state {
	GROUP_EMPTY,
	GROUP_PREPARING,  /* PreparingRebalance: something changed, not settled yet */
	GROUP_COMPLETING, /* CompletingRebalance: a share waits for its holder */
	GROUP_STABLE,
	GROUP_DEAD,
};
/* "PreparingRebalance" for GROUP_PREPARING. */
const char *group_state_name(enum group_state s);

enum group_reset { GROUP_EARLIEST, GROUP_LATEST, GROUP_RESET_NONE };

/* The group's configuration in force. */
/* For the members of one of Kafka's protocols. 0 selects the default. */
struct group_heartbeats {
	int32_t interval_ms, session_ms;
};

struct group_settings {
	enum assign_strategy strategy;
	enum group_reset reset;
	int64_t session_timeout_ms, rebalance_timeout_ms, max_poll_interval_ms;
	int64_t max_poll_records, max_deliveries; /* 0: no limit */
	int64_t redelivery_backoff_ms;
	/* A queue has only streams as members, and takes no commits
	 * (daemon/coordinators/core/queue.h). */
	bool is_queue, is_ordered;
	int64_t lease_ms, max_leases;
	int64_t health_idle_ms;
	bool keeps_offsets; /* they never expire */
	struct group_heartbeats consumer, share;
};

enum group_liveness {
	GROUP_WAITS,	   /* in a waiting read: no deadline */
	GROUP_BUSY,	   /* has max.poll.interval.ms */
	GROUP_INTERRUPTED, /* its waiting read was interrupted: session.timeout.ms */
	GROUP_AWAY, /* a static member that closed, or whose broker died: session.timeout.ms */
};

/* Identifies the open file of a member that can outlive its coordinator. */
struct group_mount {
	uint64_t token; /* differs for each join; 0: the member has no such file */
	uint32_t node;	/* the broker or client-only mount that has the file open */
	bool is_socket; /* a client of that node's socket reopens the file after a restart */
	/* If the key is not 0, the file roams (lib/protocol/roaming.h), and its node can change. */
	uint64_t key, turn;
};

/* Who wants to join, and with what. Everything is borrowed. */
struct group_join {
	bool is_stream;			     /* opened topics/T; else through `join` */
	const char *member_id;		     /* wanted; NULL: one is made, "m-7" */
	const char *instance;		     /* NULL: not static */
	const char *client_id, *client_host; /* the process's name, the broker's host */
	uint32_t uid;
	const char *const *topics; /* subscribed by name: topic_cnt of them */
	uint32_t topic_cnt;
	const char *pattern; /* or by a POSIX extended regular expression of the whole name; NULL */
	int strategy;	     /* enum assign_strategy, or -1: the group's */
	/* -1: the group's setting. */
	int64_t session_timeout_ms, rebalance_timeout_ms, max_poll_interval_ms;
	void *owner; /* the coordinator's, not NULL while connected */
	struct group_mount mount;
};

/*
 * The pattern of a member that has its group for itself, and shares its partitions out as it likes:
 * no topic matches it, so to brokers before this one it is a member that is given nothing.
 */
#define GROUP_EXCLUSIVE "(?!)"

struct group_member; /* group_impl.h */
struct group;

/* id: the metadata's. Begins Empty, generation 0. What is decided has to be had: takes from the
 * fund, never NULL. */
struct group *group_new(const char *name, const uint8_t id[16], const struct group_settings *set);
/* Takes NULL. */
void group_free(struct group *g);
const uint8_t *group_id(const struct group *g);
void group_set_settings(struct group *g, const struct group_settings *set);
const struct group_settings *group_settings(const struct group *g);
/* Deleted: every member is fenced, nothing can be joined. */
void group_on_deleted(struct group *g);

/* ---- Topics ---- */

/* A topic of the member that has failed with -ENOSPC below, or NULL. */
const char *group_excess_topic(const struct group *g, uint32_t slot);
/* Whether group_topics_due() would return such topics again, because others were dropped. */
bool group_has_room_again(const struct group *g);
/* Roughly the memory of the group, and what storing that offset would add to it. */
size_t group_memory(const struct group *g);
size_t group_offset_growth(const struct group *g, const uint8_t topic_id[16], uint32_t partition,
			   size_t metadata_len);
/* Whether any member subscribes to a topic of that name. */
bool group_wants(const struct group *g, const char *topic);
/*
 * What the metadata say of a topic that is wanted: its id and number of partitions; 0: there is
 * none (any more). A name whose id changes is another topic: its shares begin without holders.
 * Called for every wanted topic after a join (group_topics_due()) and at every change of the
 * metadata. -ENOMEM: nothing changed. -ENOSPC: the topic's new partitions exceed the group's limit,
 * and are not assigned.
 */
MUST_CHECK int group_on_topic(struct group *g, const char *topic, const uint8_t id[16],
			      uint32_t part_cnt);
/*
 * A member has come whose topics are not all known: the coordinator calls group_on_topic() for
 * *ret_name (borrowed), or, where that is NULL, for all topics that group_wants() (a pattern).
 * False: nothing is due. What was told is not asked for again.
 */
bool group_topics_due(struct group *g, const char **ret_name);
/*
 * Whether that member may read that topic: what it may not it is not assigned, though it
 * subscribes to it. It may until something else is said; said again after each join and
 * resubscribing, and where the topic was not known yet. Of others, and of topics that it does not
 * subscribe, nothing.
 */
void group_on_access(struct group *g, uint32_t slot, const char *topic, bool may);
/* The name (borrowed) of the idx-th topic that the group has members for, in the order of names;
 * NULL beyond the last. */
const char *group_topic_name(const struct group *g, uint32_t idx);
/* Whether the member subscribes to a topic of that name. */
bool group_subscribes(const struct group *g, uint32_t slot, const char *topic);
/* The name (borrowed) of the idx-th topic that the member subscribes to and the group knows; NULL
 * beyond the last. */
const char *group_topic_at(const struct group *g, uint32_t slot, uint32_t idx);

/* ---- Membership ---- */

/*
 * 0 and the slot. -EEXIST: another connected member has that id. -EBUSY: it or another wants the
 * group for itself, and there are others. -EINVAL: no or both of topics and
 * pattern; a strategy that differs from another member's; a pattern that does not compile. -ENOSPC:
 * GROUP_MEMBER_MAX. -ESTALE: deleted. -ENOMEM. sentence (SENTENCE_LEN) says why.
 * An instance that is there already is taken over with all that it holds, without a rebalance where
 * its subscription is the same; its present owner, if connected, is fenced. The member has a new
 * slot and, where it wants no certain one, a new id, so that commits of the one before are refused;
 * the generation stays, the state is to be written.
 */
#define GROUP_SENTENCE_LEN SENTENCE_MAX
MUST_CHECK int group_join(struct group *g, int64_t now_ms, const struct group_join *j,
			  uint32_t *ret_slot, char *ret_sentence);
/* Another subscription of the same member: errors as group_join(), and then nothing changed. The
 * member's id, instance and owner stay what they are, whatever j says. */
MUST_CHECK int group_resubscribe(struct group *g, int64_t now_ms, uint32_t slot,
				 const struct group_join *j, char *ret_sentence);
/*
 * A state that is loaded has static members, for all others were processes that lost their files.
 * Where their files outlive the broker it has all members, as away; then each comes back by its id,
 * with what it holds. -ENOENT: there is none that is away.
 */
void group_keep_members(struct group *g);
MUST_CHECK int group_return(struct group *g, int64_t now_ms, const char *id, void *owner,
			    uint32_t *ret_slot);
/* Its file was closed, or its process died: a static one stays GROUP_AWAY, others leave at once. */
void group_leave(struct group *g, int64_t now_ms, uint32_t slot);

/*
 * Makes a member *managed*, right after it has joined or was loaded. A managed member is a Kafka
 * client. It has no deadline, gets no events and shows no owner, so its manager must look it up by
 * its id. It keeps a leaving partition from group_on_given() until group_on_seek().
 */
void group_manage(struct group *g, uint32_t slot);
bool group_manages_instance(const struct group *g, const char *instance);
/* Removes a managed or absent member at once, even a static one. */
void group_remove(struct group *g, uint32_t slot);
void group_rename(struct group *g, const char *name);
/* Gives a managed member a partition that it already reads, unless that is unknown or held. */
void group_grant(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition);

/* ---- Members whose files outlive the coordinator (docs/internals/coordinators.md) ---- */

/* Makes a member with a mount *awaited*. It has no owner, but keeps even its leaving partitions
 * until group_return(), group_leave() or a timeout. The view shows the nonzero ticket until then.
 */
void group_await(struct group *g, int64_t now_ms, uint32_t slot, uint64_t ticket);
/* After group_return(): the member's file has seen this stamp and the line of this generation. */
void group_on_resumed(struct group *g, uint32_t slot, uint64_t stamp, uint64_t generation);
/* After group_return(): a roaming file has been opened on this node, in this turn. */
void group_on_roamed(struct group *g, uint32_t slot, uint32_t node, uint64_t turn);
/* Like group_raise(), but the generation stays until the assignment changes. */
void group_raise_next(struct group *g, uint64_t beyond);
/* New members get IDs "m-N" with an N above `beyond`. */
void group_raise_ids(struct group *g, uint64_t beyond);

/* ---- Signs of life ---- */

void group_on_wait(struct group *g, int64_t now_ms, uint32_t slot);	 /* its read waits */
void group_on_interrupt(struct group *g, int64_t now_ms, uint32_t slot); /* a waiting one ended */
void group_on_sign(struct group *g, int64_t now_ms,
		   uint32_t slot); /* answered, or any other sign */
/* When group_tick() wants to be called, perhaps before anybody runs out; INT64_MAX: never. */
int64_t group_deadline_ms(const struct group *g);
/* Expels who ran out: reasons as GROUP_BUSY, GROUP_INTERRUPTED, GROUP_AWAY and hand-overs have
 * them. The first two count only while another connected member could be given what it may have, or
 * from when one can. */
void group_tick(struct group *g, int64_t now_ms);

/* ---- What members hold ---- */

/* The state of a stream's reads of one assigned partition. */
struct group_read {
	int64_t end;   /* the offset after the last record read; 0: none */
	int32_t epoch; /* no record before `end` had a later leader epoch when it was read */
	bool has_loss, is_loss_reported;
	int64_t lost_off; /* if has_loss: the log lost delivered records from this offset on */
};
/* Returns NULL unless the partition is assigned. The state is cleared when its owner changes. */
struct group_read *group_read_find(struct group *g, const uint8_t topic_id[16], uint32_t partition);

/* One share as its holder sees it. */
struct group_share {
	const char *topic; /* borrowed until the topic goes */
	const uint8_t *topic_id;
	uint32_t partition;
	uint32_t holder, target; /* slots or GROUP_NONE */
	bool leaving;
	uint64_t stamp; /* its holder's, when it was assigned or sought */
	int64_t given;	/* behind the last record that the holder was given since it holds this; -1:
			   none */
	int64_t dealt;	/* the offset after its last processed record, or -1 */
};
/* The shares of a member (also those that leave), in the order of topic names and partitions: fills
 * up to max, returns how many there are. What is not written yet is not held. */
uint32_t group_shares(const struct group *g, uint32_t slot, struct group_share *ret, uint32_t max);
/* Whether slot holds that share (also while it leaves). *ret may be NULL. */
bool group_holds(const struct group *g, uint32_t slot, const uint8_t topic_id[16],
		 uint32_t partition, struct group_share *ret);
/* The slot of whom group_holds() is true for, or GROUP_NONE. */
uint32_t group_holder(const struct group *g, const uint8_t topic_id[16], uint32_t partition);
/* Records up to `off` (exclusive) were given to it, or fewer than was said before. The share must
 * be held and not leaving, but a record half given is finished also then. Of a share that it does
 * not hold: the process stops. */
void group_on_given(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition,
		    int64_t off);
/* It has dealt with everything before off: a share that leaves is handed over when that is all that
 * was given. Of a share that it does not hold: nothing. */
void group_on_dealt(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition,
		    int64_t off);
/* Its holder was sought elsewhere: what was given before counts as neither given nor dealt with. */
void group_on_seek(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition);
/* A `join` member was given the line of the present generation; and then reads (or writes) again,
 * which says that it has dealt with it: what that line took from it is handed over. */
void group_on_line_given(struct group *g, uint32_t slot);
void group_on_line_dealt(struct group *g, int64_t now_ms, uint32_t slot);
/* The generation whose line it was given last; 0: none. */
uint64_t group_line_generation(const struct group *g, uint32_t slot);

/* ---- Settling ---- */

/* Whether group_settle() has something to do. */
bool group_is_unsettled(const struct group *g);
/*
 * Computes the assignment where members, subscriptions or topics changed, hands over what can be
 * handed over, and raises the generation where any member's shares changed. 0, or -ENOMEM (nothing
 * changed, do it again later). Then, where group_is_unwritten(), the state is to be written.
 */
MUST_CHECK int group_settle(struct group *g, int64_t now_ms);
bool group_is_unwritten(const struct group *g);
/* Whether the assignment is written, and no partition is still on its way to this member. */
bool group_member_is_settled(const struct group *g, uint32_t slot);
/* The state was written, as group_state_encode() has just given it: members are told by
 * GROUP_EVENT_ASSIGNED. */
void group_on_written(struct group *g);

/* Generations were told perhaps that nobody knows any more: those to come are beyond `beyond`,
 * which is not told before it is written. Nobody is connected. */
void group_raise(struct group *g, uint64_t beyond);

enum group_event_kind {
	GROUP_EVENT_NONE,
	/* There is a new generation for this member: for those of `join` each, for a stream one
	 * that changes what it holds. */
	GROUP_EVENT_ASSIGNED,
	GROUP_EVENT_EXPELLED, /* it ran out of time: the slot is gone */
	GROUP_EVENT_FENCED,   /* another holds its instance, or the group was deleted: the slot is
				 gone */
};
struct group_event {
	enum group_event_kind kind;
	void *owner;
	const char *why; /* of EXPELLED and FENCED: a sentence, static */
};
/* The next event, in order. Events of an owner whose slot was left are dropped. */
void group_next_event(struct group *g, struct group_event *ret);

enum group_state group_state(const struct group *g);
/* The newest that is written: nobody has been told of another. */
uint64_t group_generation(const struct group *g);
/* The strategy in force: the members' own, else the group's. */
enum assign_strategy group_strategy(const struct group *g);
uint32_t group_member_cnt(const struct group *g);
/* The id (borrowed) of the member that has the group for itself; NULL: there is none. */
const char *group_exclusive(const struct group *g);
uint64_t group_rebalance_cnt(const struct group *g); /* settlings that computed an assignment */

/* A member as `state` and `members/ID` show it; texts are borrowed until the next event. */
struct group_member_view {
	uint32_t slot;
	const char *id, *instance /* NULL: none */, *client_id, *client_host;
	uint32_t uid;
	bool is_stream, is_leader; /* the one that joined first */
	enum group_liveness liveness;
	int64_t session_timeout_ms, rebalance_timeout_ms, max_poll_interval_ms;
	uint64_t generation; /* given to it last; a stream: the group's */
	void *owner;	     /* NULL: GROUP_AWAY, or managed */
	bool is_managed;
	struct group_mount mount;
	uint64_t stamp;	 /* rises when a partition is assigned to the member or sought */
	uint64_t ticket; /* see group_await() */
};
/* In the order of joining: the one behind `slot`, GROUP_NONE: the first; false: there is none. */
bool group_member_next(const struct group *g, uint32_t slot, struct group_member_view *ret);
/* By id. */
bool group_member_find(const struct group *g, const char *id, struct group_member_view *ret);
bool group_member_get(const struct group *g, uint32_t slot, struct group_member_view *ret);

/* ---- Committed offsets ---- */

/* How many different counts of deliveries are told apart in one partition. */
#define GROUP_RUN_MAX 8

/* Records before `end` (and behind the run before) that were delivered so often. */
struct group_run {
	int64_t end;
	uint32_t cnt;
};

struct group_offset {
	uint8_t topic_id[16];
	uint32_t partition;
	int64_t offset; /* the next record to be read; -1: none yet (only deliveries are known) */
	int32_t leader_epoch; /* of the record before it (KIP-320); -1: unknown */
	int64_t commit_ms;    /* CLOCK_REALTIME */
	/* The record that was delivered last, where max.deliveries counts, and how often; 0: not
	 * counted. A commit leaves them, a seek sets them to 0. */
	int64_t delivered_off;
	uint32_t delivered_cnt;
	/*
	 * How often each record was delivered. Whoever begins anew begins at what is committed, and
	 * goes on in order; so the counts fall with the offsets, and a run for each count says all:
	 * ends rise, counts fall. Where there would be more than GROUP_RUN_MAX runs, the last ones
	 * are forgotten: those records are counted anew.
	 */
	struct group_run runs[GROUP_RUN_MAX];
	uint32_t run_cnt;
	int64_t failed_ms;    /* since when these have failed; 0: they have not. Not written */
	int64_t log_offset;   /* where a start has found it. Not written */
	uint64_t order;	      /* the last TxnOffsetCommit that it supersedes; 0: none */
	const char *metadata; /* owned by the group; "" */
	uint32_t metadata_len;
	/* Only a Kafka client's commit sets the fields below. */
	bool is_past_end; /* the log ended before `offset` at the commit, so no record was lost */
	bool has_client_epoch;
	int32_t client_epoch;	 /* the leader epoch that the client sent, unless that was -1 */
	int64_t negative_offset; /* 0, or what the client committed; `offset` is then -1 */
};

/* Whether o, which may be NULL, is a commit. A negative offset is one only to Kafka clients. */
static inline bool group_offset_is_committed(const struct group_offset *o)
{
	return o && (o->offset >= 0 || o->negative_offset);
}

/* Whether o, which may be NULL, says that the records before `end` are processed. */
static inline bool group_offset_reaches(const struct group_offset *o, int64_t end)
{
	return o && !o->is_past_end && o->offset >= end;
}

/* NULL: none. Borrowed until the next call that changes offsets. */
const struct group_offset *group_offset_find(const struct group *g, const uint8_t topic_id[16],
					     uint32_t partition);
/* All of them, in no order: idx from 0; NULL beyond the last. */
const struct group_offset *group_offset_at(const struct group *g, uint32_t idx);
uint32_t group_offset_cnt(const struct group *g);
/* Stores what was written (copies metadata, which may be the stored entry's own). -ENOMEM, never
 * after group_offset_reserve(). */
MUST_CHECK int group_offset_put(struct group *g, const struct group_offset *o);
/* Before records are written: makes room so that group_offset_put() of these cnt entries, in this
 * order, cannot fail. What an earlier call made room for and was not put is given up. -ENOMEM. */
MUST_CHECK int group_offset_reserve(struct group *g, const struct group_offset *o, uint32_t cnt);
void group_offset_drop(struct group *g, const uint8_t topic_id[16], uint32_t partition);

/* Who commits. */
struct group_who {
	enum {
		GROUP_BY_OTHER,	   /* a process that is no member, or offsets/T/P */
		GROUP_BY_MEMBER,   /* a process that holds a stream: slot */
		GROUP_BY_EXPELLED, /* ... whose member is none any more */
		GROUP_BY_WORDS,	   /* member= generation= */
	} kind;
	uint32_t slot;
	const char *member_id; /* of BY_WORDS */
	uint64_t generation;
};
/*
 * Whether this commit may be stored: 0, or -ESTALE with a sentence (GROUP_SENTENCE_LEN). Of
 * BY_WORDS the member must exist and the generation be the group's; BY_MEMBER must hold the
 * partition; of others, while there are members, the offset may only rise.
 */
MUST_CHECK int group_check_commit(const struct group *g, const struct group_who *who,
				  const uint8_t topic_id[16], uint32_t partition, int64_t offset,
				  char *ret_sentence);
/*
 * Whether a commit without a generation may be meant for a deleted topic of the same name, and must
 * fail. While a member of that topic remains, this holds for each partition's first commit that
 * raises its offset, and for any commit past the records that its stream has received.
 */
bool group_doubt_commit(struct group *g, const uint8_t topic_id[16], uint32_t partition,
			int64_t offset);
/*
 * Whether who may seek: 0; -EBUSY where the group has members and who is not the member that holds
 * the partition.
 */
MUST_CHECK int group_check_seek(const struct group *g, const struct group_who *who,
				const uint8_t topic_id[16], uint32_t partition);
/*
 * One more delivery of the record at off: fills *ret with the offset's entry as it has to be
 * written before the record is given (its metadata is borrowed from the stored one). False: with
 * this it would have been delivered more often than max.deliveries: it is a dead letter now, and
 * *ret the entry as it stands.
 */
bool group_deliver(const struct group *g, const uint8_t topic_id[16], uint32_t partition,
		   int64_t off, struct group_offset *ret);
/* What was delivered of the partition, and is not committed, has failed. Of members that leave or
 * are expelled the group knows that itself. */
void group_on_failed(struct group *g, int64_t now_ms, const uint8_t topic_id[16],
		     uint32_t partition);
/* Until when the record at off, which has failed, is not to be delivered again; 0: it may be. */
int64_t group_rests_until(const struct group *g, const uint8_t topic_id[16], uint32_t partition,
			  int64_t off);
/* How often the record at off was delivered. */
uint32_t group_deliveries(const struct group_offset *o, int64_t off);
/* Forgets deliveries of records outside of [from, to). */
void group_deliveries_keep(struct group_offset *o, int64_t from, int64_t to);

#endif
