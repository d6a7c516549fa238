/*
 * The coordinator of consumer groups: between the metadata (which groups there are), the groups'
 * state machines (groups/), the topic __consumer_offsets (what of them survives), and the
 * mount.
 *
 * What is told is written first: commits, deliveries, members and assignments are records of the
 * group's partition of __consumer_offsets (murmur2 of its name picks it), appended before anybody
 * hears of them. So a process that dies loses none of it, and what the machine's death takes is the
 * end of that partition: an older state of the group, whose commits name older records.
 *
 * Groups are settled at the end of each round of the loop, and before anything of one is looked at:
 * a hundred members that join at once cost one assignment, and nobody sees a group between two
 * states.
 *
 * A dead letter is three steps, each stable before the next: an intent (where the letter will
 * stand), the letter, the commit that passes the record and ends the intent. A start finishes what
 * a stop interrupted, and looks before it writes whether the letter is there.
 */
#ifndef TOPICFS_DAEMON_COORDINATOR_H
#define TOPICFS_DAEMON_COORDINATOR_H

#include "lib/base/name.h"
#include "lib/base/word.h"
#include "raft/metadata/metadata.h"
#include "shared/backend/backend_groups.h"

struct host;
struct coordinator;
struct group_label;
struct hold_message;
struct queue_hooks;
struct tenure;

/*
 * Takes over the metadata's groups and reads __consumer_offsets. clean: nothing was lost at the
 * last stop; else committed offsets behind a log's end are lowered to it. Blocking. On an error
 * sentence (SENTENCE_MAX) says why. Owned by the caller.
 */
MUST_CHECK int coordinator_open(struct host *host, bool clean, const struct queue_hooks *hooks,
				struct coordinator **ret, char *sentence);
/* In a cluster: finds out whether this broker coordinates the groups, and takes them up, or gives
 * them up. Blocking where it takes them up. */
void coordinator_place(struct coordinator *c);
/* The coordinator of a group, or 0 if there is none at the moment. */
uint32_t coordinator_node_of(const struct coordinator *c, const struct be_group *g);
/* Accepts NULL. */
uint32_t coordinator_shard_cnt(const struct coordinator *c);
/* These three are for the shard's horizon (daemon/broker/horizon.h). */
const struct tenure *coordinator_tenure(struct host *host, uint32_t shard);
int64_t coordinator_oldest_letter_ms(const struct coordinator *c, uint32_t shard);
int64_t coordinator_oldest_redrive_ms(const struct coordinator *c, uint32_t shard);
/* Before the spread: unloads the only shard until the next election or coordinator_resume().
 * Returns the term of its tenure. */
int64_t coordinator_pause(struct coordinator *c);
void coordinator_resume(struct coordinator *c);
/* Whether the number of partitions of __consumer_offsets allows a spread. */
bool coordinator_can_spread(struct host *host);
/* Whether the cluster is upgraded, and is large enough for a spread or was asked for one. */
bool coordinator_wants_spread(const struct coordinator *c);
/* Queues a request of the transaction coordinator (coordinator_holds.c). */
void coordinator_on_hold(struct coordinator *c, uint32_t node, const struct hold_message *m);
/* Runs those requests, and sends the messages that are due. */
void coordinator_step_holds(struct coordinator *c);
/* Handles FORWARDED_UNFINISHED. Accepts NULL. */
void coordinator_on_unfinished(struct coordinator *c, uint32_t node, const void *data, size_t len);
/* Handles FORWARDED_ASK_CONSUMERS and FORWARDED_CONSUMERS. Accepts NULL. */
struct forwarded;
void coordinator_on_consumers(struct coordinator *c, uint32_t node, const struct forwarded *head,
			      const void *data, size_t len);
/* plog_config.retained_from. ctx is the host. */
int64_t coordinator_retained_from(void *ctx, const uint8_t topic_id[16], uint32_t partition);
/* Takes NULL. */
void coordinator_free(struct coordinator *c);

/*
 * Offsets that a transaction commits, with the same lines as `commit`; while the group has members
 * each says member= and generation=. Appends them to out, each as 16 topic id, u32 partition, i64
 * offset, u32 length and so many bytes of metadata. -EAGAIN: logs are being recovered; -EINVAL,
 * -ENOENT, -ESTALE with why.
 */
MUST_CHECK int coordinator_check_offsets(struct read_ctx *rc, struct coordinator *c,
					 struct be_group *g, const char *text, size_t len,
					 struct buf *out, uint32_t *ret_cnt, struct be_why *why);
/* Fails with -EACCES if a rule denies the caller a topic in such lines. It ignores other faults. */
MUST_CHECK int coordinator_permit_offsets(struct coordinator *c, const struct be_caller *caller,
					  const char *text, size_t len, struct be_why *why);
/* Where the log ends that they go to. */
MUST_CHECK int coordinator_offsets_end(struct coordinator *c, struct be_group *g, int64_t *ret);
/* Commits them, by a batch of that producer; *ret: whose log has it, NULL: the group is gone. from:
 * a start has found the log without that batch, which may be cleaned away; what was committed there
 * from then on stays. INT64_MAX: they are new. */
MUST_CHECK int coordinator_put_offsets(struct coordinator *c, const uint8_t group_id[16],
				       struct cursor *offsets, uint32_t cnt, int64_t from,
				       const struct part_origin *label, struct be_partition **ret);
/* From its intent on until that: who asks for the group's offsets waits, or a member that takes
 * over a partition would begin before them. */
void coordinator_hold_offsets(struct coordinator *c, struct be_group *g, bool holds);
/* The log that has the group's; NULL: it is gone. */
MUST_CHECK int coordinator_offsets_log(struct coordinator *c, const uint8_t group_id[16],
				       struct be_partition **ret);
void coordinator_unref(struct coordinator *c, struct be_group *g);

/* ---- Kafka clients (coordinator_kafka.c) ---- */

/* A Kafka client's commit for one partition. */
struct kafka_commit {
	int64_t offset;
	int32_t leader_epoch;
	bool is_past_end; /* the offset is known to be past the end of the log */
	struct word metadata;
	uint64_t order; /* from coordinator_order_offsets(); 0: none */
};

MUST_CHECK int coordinator_set_label(struct coordinator *c, struct be_group *g,
				     const struct group_label *l);

/* ---- Offsets of Kafka transactions (coordinator_pending.c) ---- */

/* The offsets that an unfinished transaction holds for one group. */
struct pending_offsets {
	struct list link;
	struct buf entries; /* from coordinator_encode_offset() */
	uint32_t cnt;
	uint64_t member; /* sender_member() of the last member that has added offsets, or 0 */
	struct be_group *awaited; /* set once a successor in this group has waited for them */
	/* That member has left, and its successor waits. It must not settle the offsets itself. */
	void (*on_orphaned)(struct pending_offsets *p);
};

/* Takes no reference. Returns NULL if there is no such group. */
struct be_group *coordinator_group_by_id(struct coordinator *c, const uint8_t id[16]);
/* Appends one entry for coordinator_put_offsets(). docs/internals/disk-format.md has its layout. */
void coordinator_encode_offset(const struct be_topic *t, uint32_t partition,
			       const struct kafka_commit *k, struct buf *out);
/* Checks the sender of a transactional commit of those entries (coordinator_sender.c). Fails with
 * -EHOSTUNREACH, or with an errno that sender_error() translates. */
MUST_CHECK int coordinator_check_member(struct coordinator *c, struct be_group *g,
					struct word words, bool is_member, struct word entries);
/* Appends a copy of the entries that is ordered after all of the group's commits so far. */
void coordinator_order_offsets(const struct coordinator *c, struct be_group *g, const void *entries,
			       size_t len, struct buf *out);
/* Removes and returns the first entries, until they have at least len bytes. */
struct word coordinator_take_offsets(struct word *entries, size_t len, uint32_t *ret_cnt);
/* Adds cnt entries that were just stored or loaded. g is NULL if the group was deleted. */
void coordinator_add_offsets(struct be_group *g, struct pending_offsets *p, const void *entries,
			     size_t len, uint32_t cnt);
/* Until coordinator_settle_offsets(), the group's state lists the partitions as pending, and a
 * member that is assigned one of them waits for its position. The caller holds a reference. */
void coordinator_announce_offsets(struct be_group *g, struct pending_offsets *p);
/* Harmless if the offsets are not announced. */
void coordinator_settle_offsets(struct coordinator *c, struct pending_offsets *p);

/* A command of the metadata on a group was applied. */
void coordinator_on_applied(struct coordinator *c, const struct metadata_result *res,
			    struct completion *token);
/* A snapshot has replaced the metadata: groups are created, updated and deleted to match it. */
void coordinator_on_replaced(struct coordinator *c);
/* A topic was made, grew, or is about to go (t->deleted). */
void coordinator_on_topic(struct coordinator *c, struct be_topic *t);
/* The owner or the mode of a topic has changed, or for NULL the users or the ACLs. */
void coordinator_on_access(struct coordinator *c, const struct be_topic *t);
/* A log was opened: offsets that should have been lowered at the start are. c may be NULL. */
MUST_CHECK int coordinator_on_opened(struct coordinator *c, struct be_partition *p);
/* A topic could not be made after all. */
void coordinator_on_topic_refused(struct coordinator *c, const struct metadata_result *res);
/* Whether the next coordinators would find everything that this one has written. */
bool coordinator_is_replicated(const struct coordinator *c);
/* The end of a round: what changed is settled, written and told. Cheap where nothing did. */
void coordinator_step(struct coordinator *c);
/* Appends the groups' part of /metrics. */
void coordinator_metrics(struct coordinator *c, struct buf *out);
struct health;
/* Reports the problems that the last check of each group has found. */
void coordinator_problems(struct coordinator *c, struct health *h);

#endif
