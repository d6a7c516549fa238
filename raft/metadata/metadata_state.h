/*
 * What the files of the metadata state machine share (metadata.c, metadata_check.c,
 * metadata_forwarder.c, metadata_jobs.c, metadata_placement.c, metadata_replica.c,
 * metadata_snapshot.c, metadata_subject.c). Nobody else includes this.
 */
#ifndef TOPICFS_RAFT_METADATA_STATE_H
#define TOPICFS_RAFT_METADATA_STATE_H

#include "lib/base/fund.h"
#include "lib/quota/tally.h"
#include "raft/metadata/metadata.h"

struct metadata_answer {
	uint64_t number;
	int32_t err;
	uint8_t id[16]; /* of the topic or the group */
	char *sentence; /* owned; NULL: "" */
};

struct metadata_forwarder {
	uint8_t directory_id[16];
	uint64_t incarnation;
	uint64_t last_index; /* of its latest command */
	uint64_t floor;	     /* numbers up to here that are not among answers are too old */
	struct metadata_answer answers[METADATA_ANSWER_CNT]; /* oldest first */
	uint32_t answer_cnt;
};

struct metadata {
	uint8_t cluster_id[16];
	uint64_t applied_index, applied_term, generation;
	struct catalog topics, groups;	  /* own what stands in them */
	struct catalog homes;		  /* the topics with a trash_state.home, by that name */
	struct catalog subjects;	  /* likewise */
	struct hash_table schemas_by_id;  /* the live versions */
	uint32_t schema_id;		  /* the highest so far */
	struct metadata_deleted *deleted; /* soft-deleted versions, in the order of serials */
	uint32_t deleted_cnt;
	uint32_t schema_bytes;		 /* of all texts */
	struct subject_config registry;	 /* the global settings */
	struct metadata_broker *brokers; /* in order of node ids */
	uint32_t broker_cnt;
	struct metadata_forwarder **forwarders; /* in order of directory ids */
	uint32_t forwarder_cnt;
	struct raft_members members;
	struct broker_overrides overrides; /* of all brokers */
	struct metadata_balance balance;
	struct metadata_tiering tiering;
	struct access access;
	struct tally owned[OWNED_CNT]; /* by owner, without the internal topics */
	struct audit_state audit;
	struct metadata_link *links[LINK_CNT_MAX]; /* owned; in the order of names */
	uint32_t link_cnt;
	uint32_t erasure_cnt; /* pending, in all topics */
	struct upgrade_state upgrade;
	bool has_new_gateways;
	bool defaults_to_batches;  /* metadata_default_storage() */
	bool defaults_to_producer; /* metadata_default_compression() */
	bool is_cluster;
	bool is_spread; /* metadata_is_spread() */
	uint32_t turn; /* of a cluster: rises with each replica that is placed, so that all get some
			*/
};

/* Like metadata_topic(), for files that must not call back into metadata.c. */
static inline struct metadata_topic *metadata_catalog_topic(const struct metadata *md,
							    const uint8_t id[16])
{
	struct catalog_entry *e = catalog_find_id(&md->topics, id);

	return e ? CONTAINER_OF(e, struct metadata_topic, entry) : NULL;
}

static inline struct metadata_topic *metadata_catalog_live_topic(const struct metadata *md,
								 const uint8_t id[16])
{
	struct metadata_topic *t = metadata_catalog_topic(md, id);

	return t && !t->trash.key ? t : NULL;
}

static inline struct metadata_topic *metadata_catalog_topic_at(const struct metadata *md,
							       uint32_t idx)
{
	return idx < md->topics.cnt
		       ? CONTAINER_OF(md->topics.entries[idx], struct metadata_topic, entry)
		       : NULL;
}

static inline struct metadata_link *metadata_link_of(const struct metadata *md, uint64_t serial)
{
	for (uint32_t i = 0; i < md->link_cnt; i++)
		if (md->links[i]->serial == serial)
			return md->links[i];
	return NULL;
}

/* metadata_quota.c: whether the owner's quota allows restoring the topic. */
MUST_CHECK int metadata_check_partitions(const struct metadata *md, const struct metadata_topic *t,
					 char ret_message[SENTENCE_MAX]);

/* metadata_erasure.c */
MUST_CHECK int metadata_check_erasure(const struct metadata *md, const struct metadata_cmd *cmd,
				      char ret_message[SENTENCE_MAX]);
void metadata_move_erasure(struct metadata *md, const struct metadata_cmd *cmd);
/* Ends the erasures that are complete. The generation is that of ERASURE_SWEPT, or 0. */
void metadata_settle_erasures(struct metadata *md, uint64_t swept_generation);
/* Forgets the progress of the topic's erasures. */
void metadata_restart_erasures(struct metadata_topic *t);
/* Whether any topic has had an erasure. */
bool metadata_has_erased(const struct metadata *md);
void metadata_put_erasures(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_erasures(struct cursor *c, struct metadata *md);

/* metadata_trash.c */
MUST_CHECK int metadata_check_trash(const struct metadata *md, const struct metadata_cmd *cmd,
				    char ret_message[SENTENCE_MAX]);
/* Moves a topic or group to the trash, or restores it. */
void metadata_move_trash(struct metadata *md, const struct metadata_cmd *cmd,
			 struct metadata_result *ret);
/* Gives a new topic another home if its name is the home of an older one. */
void metadata_choose_home(const struct metadata *md, struct metadata_topic *t);
void metadata_unlink_topic(struct metadata *md, struct metadata_topic *t);
/* With this many entries, a deletion fails until the controller has evicted some. */
#define TRASH_STORED_MAX (2 * ALL_SHARES(TOPIC_CNT_MAX) + TRASH_CNT_MAX)
void metadata_put_frozen(const struct metadata *md, struct buf *out);
void metadata_get_frozen(struct cursor *c, struct metadata *md);
void trash_state_encode(const struct trash_state *s, struct buf *out);
void trash_state_decode(struct cursor *c, const char *name, struct trash_state *ret);

/* metadata_snapshot_named.c: one topic or group. has_trash: it ends with its trash_state. */
void metadata_put_topic(struct buf *out, const struct metadata_topic *t);
void metadata_put_group(struct buf *out, const struct metadata_group *g);
MUST_CHECK int metadata_get_topic(struct cursor *c, struct metadata *md, bool has_trash);
MUST_CHECK int metadata_get_group(struct cursor *c, struct metadata *md, bool has_trash);

/* metadata_link.c */
MUST_CHECK int metadata_check_link(const struct metadata *md, const struct metadata_cmd *cmd,
				   char ret_message[SENTENCE_MAX]);
void metadata_move_link(struct metadata *md, const struct metadata_cmd *cmd,
			struct metadata_result *ret);
void metadata_rescue_links(struct metadata *md);
void metadata_free_links(struct metadata *md);

/* metadata_link_codec.c */
/* Whether the bytes are distinct topic IDs in ascending order. */
bool metadata_ids_ascend(struct word ids);
/* Whether there is a link, or a topic that was a mirror. */
bool metadata_has_links(const struct metadata *md);
void metadata_put_links(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_links(struct cursor *c, struct metadata *md);

/* metadata_mirror.c */
MUST_CHECK int metadata_check_new_mirror(const struct metadata *md, const struct metadata_cmd *cmd,
					 char ret_message[SENTENCE_MAX]);
/* The part of metadata_check_proposal() that leaves a mirror's partition count to its link. */
MUST_CHECK int metadata_check_mirror_change(const struct metadata *md,
					    const struct metadata_cmd *cmd,
					    char ret_message[SENTENCE_MAX]);
/* The command has created or configured the topic, which had old_cnt partitions. */
void metadata_mirror_on_config(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt,
			       const struct metadata_cmd *cmd);
/* Checks that the topics with these IDs are mirrors of the link. */
MUST_CHECK int metadata_check_mirrors(const struct metadata *md, const struct metadata_link *l,
				      struct word ids, bool may_be_released,
				      char ret_message[SENTENCE_MAX]);
void metadata_pause_mirrors(struct metadata *md, struct word ids, bool is_paused);
/* These fence the imports of some topics, and of all topics of the link's job. */
void metadata_promote_mirrors(struct metadata *md, const struct metadata_link *l, struct word ids);
void metadata_fail_over(struct metadata *md, const struct metadata_link *l,
			struct metadata_result *ret);
void metadata_mark_mirrors(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret);
void metadata_free_mirror(struct metadata_mirror *m); /* Accepts NULL. */

static inline bool mirror_mark_is_leaders(const struct metadata_topic *t,
					  const struct mirror_mark *k)
{
	return !t->partitions || t->partitions[k->partition].epoch == k->epoch;
}

static inline struct mirror_partition mirror_new_partition(void)
{
	return (struct mirror_partition){
		.source_end = -1, .gap_offset = -1, .source_epoch = -1, .local_epoch = -1
	};
}

/* metadata_demotion.c */
MUST_CHECK int metadata_check_demotion(const struct metadata *md, const struct metadata_link *l,
				       const struct link_change *c, char ret_message[SENTENCE_MAX]);
MUST_CHECK int metadata_check_saving(const struct metadata *md, const struct metadata_cmd *cmd,
				     char ret_message[SENTENCE_MAX]);
void metadata_demote(struct metadata *md, const struct metadata_link *l,
		     const struct metadata_cmd *cmd);
/* Makes a new mirror the topic that saves the tail of its source_id. */
void metadata_begin_saving(struct metadata *md, struct metadata_topic *t);
void metadata_mark_demotion(struct metadata_topic *t, const struct mirror_mark *k,
			    struct metadata_result *ret);
/* Changes the state of a demoting or saving topic if all its partitions are ready for that. */
void metadata_advance_demotion(struct metadata *md, struct metadata_topic *t);
/* Makes a demoting topic an ordinary one again. */
void metadata_abandon_demotion(struct metadata_topic *t, struct metadata_result *ret);

/* metadata_roles.c */
/* Marks a new topic as internal if it is. cmd has created it, or is NULL for a snapshot's topic. */
void metadata_classify(struct metadata *md, struct metadata_topic *t,
		       const struct metadata_cmd *cmd);
/* Whether t is the internal topic that has the role. */
bool metadata_has_role(const struct metadata *md, const struct metadata_topic *t,
		       enum topic_role role);
/* The user's topic that applying the command removes, or NULL. */
struct metadata_topic *metadata_displaced(const struct metadata *md,
					  const struct metadata_cmd *cmd);
/* The perms_ms that a snapshot stores. */
int64_t metadata_stored_perms_ms(const struct metadata_topic *t);
/* The part of metadata_check_proposal() that reserves the usual names. */
MUST_CHECK int metadata_check_reserved(const struct metadata *md, const struct metadata_cmd *cmd,
				       char ret_message[SENTENCE_MAX]);

/* metadata_audit.c */
bool metadata_creates_audit_topic(const struct metadata *md, const struct metadata_cmd *cmd);
/* Checks an AUDIT command, and for any command the audit topic's protection and the outbox. */
MUST_CHECK int metadata_check_audit(const struct metadata *md, const struct metadata_cmd *cmd,
				    char ret_message[SENTENCE_MAX]);
/* Call it for each checked command, before the command changes anything else. */
void metadata_move_audit(struct metadata *md, const struct metadata_cmd *cmd, size_t cmd_len);
void metadata_put_audit(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_audit(struct cursor *c, struct metadata *md);
/* metadata_audit_record.c: adds the command's records to the outbox. */
void metadata_put_audit_records(struct metadata *md, const struct metadata_cmd *cmd,
				size_t cmd_len);

/* Zeroed memory; stops the process where there is none. */
static inline void *metadata_alloc(size_t cnt, size_t size)
{
	return fund_calloc(cnt ? cnt : 1, size);
}

/*
 * Whether a name may stand in the state. 0, -EINVAL, -ENAMETOOLONG with a sentence; that of a topic
 * of the broker's own may.
 */
MUST_CHECK int metadata_check_name(const char *name, char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int metadata_check_perms(const struct metadata_cmd *cmd,
				    char ret_sentence[SENTENCE_MAX]);
void metadata_move_perms(const struct metadata_cmd *cmd, uint32_t *uid, uint32_t *gid,
			 uint16_t *mode);
MUST_CHECK int metadata_check_group_name(const char *name, char ret_sentence[SENTENCE_MAX]);
/* The topic whose name clashes with this one (or is this one), or NULL. */
struct metadata_topic *metadata_clash(const struct metadata *md, const char *name);
/* The topic of that id, or NULL; the group. */
struct metadata_topic *metadata_topic(const struct metadata *md, const uint8_t id[16]);
struct metadata_group *metadata_group(const struct metadata *md, const uint8_t id[16]);
/* Puts a topic, or a group, whose name and id are checked into its catalog. Takes it. */
void metadata_link_topic(struct metadata *md, struct metadata_topic *t);
void metadata_link_group(struct metadata *md, struct metadata_group *g);
void metadata_free_topic(struct metadata_topic *t);
void metadata_free_group(struct metadata_group *g);
/* The broker of that node, or NULL. */
struct metadata_broker *metadata_broker(const struct metadata *md, uint32_t node);
/* Takes over what the command says of a broker, which need not be known yet. */
struct metadata_broker *metadata_register(struct metadata *md, const struct metadata_cmd *cmd);
/* A place for a broker, or a forwarder, at its index in the order; zeroed. */
struct metadata_broker *metadata_insert_broker(struct metadata *md, uint32_t node);
struct metadata_forwarder *metadata_insert_forwarder(struct metadata *md, const uint8_t id[16]);
/* Remembers an answer; the oldest goes where there is no room. */
void metadata_put_answer(struct metadata_forwarder *f, uint64_t number, int err,
			 const uint8_t id[16], const char *sentence);
/*
 * The forwarder to whom the answer will be given, or NULL where the command is answered without
 * being applied: *ret says how, then (err, repeated, sentence; ret_id).
 */
struct metadata_forwarder *metadata_admit(struct metadata *md, const struct metadata_origin *origin,
					  uint64_t index, struct metadata_result *ret,
					  uint8_t ret_id[16]);
void metadata_free_forwarder(struct metadata_forwarder *f);

/* ---- Subjects and schemas: metadata_subject.c ---- */

MUST_CHECK int metadata_check_subject(const struct metadata *md, const struct metadata_cmd *cmd,
				      char ret_sentence[SENTENCE_MAX]);
/* Whether a topic may have that schema. */
MUST_CHECK int metadata_check_schema(const struct metadata *md, const char *name, size_t len,
				     char ret_sentence[SENTENCE_MAX]);
void metadata_move_subject(struct metadata *md, const struct metadata_cmd *cmd);
void metadata_free_subjects(struct metadata *md);
/* Whether there is, or has been, anything of them: then a snapshot has them. */
bool metadata_has_subjects(const struct metadata *md);
void metadata_put_subjects(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_subjects(struct cursor *c, struct metadata *md);
void metadata_put_deleted(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_deleted(struct cursor *c, struct metadata *md);

/* ---- References and modes: metadata_registry.c ---- */

/* Like topic_name_check(), but also accepts "%2F", which stands for a slash. */
MUST_CHECK int metadata_check_subject_name(const char *name);
/* Fails with -ESTALE unless the targets of the command's references are live. */
MUST_CHECK int metadata_check_references(const struct metadata *md, const struct metadata_cmd *cmd,
					 char ret_sentence[SENTENCE_MAX]);
/* Fails with -ETXTBSY if deleting the schema by this command would break a reference. */
MUST_CHECK int metadata_check_unreferenced(const struct metadata *md,
					   const struct metadata_cmd *cmd,
					   const struct metadata_schema *schema,
					   char ret_sentence[SENTENCE_MAX]);
/* Marks a new schema as extended, and gives it a copy of the references. */
void metadata_extend_schema(struct metadata *md, struct metadata_schema *schema,
			    const uint8_t *references, uint32_t len);
/* s is NULL for the global settings. */
MUST_CHECK int metadata_check_subject_config(const struct metadata *md,
					     const struct metadata_subject *s,
					     const struct metadata_cmd *cmd,
					     char ret_sentence[SENTENCE_MAX]);
void metadata_move_subject_config(struct subject_config *c, const struct metadata_cmd *cmd);
void metadata_put_registry(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_registry(struct cursor *c, struct metadata *md);
/* Finds a live or soft-deleted version that has the command's schema, or this id (0: none). */
const struct metadata_schema *metadata_find_known(const struct metadata *md,
						  const struct metadata_cmd *cmd, uint32_t id);

/* The bytes that count toward the limit of the version's owner. */
static inline uint32_t metadata_schema_bytes(const struct metadata_schema *m)
{
	return m->len + m->references_len + m->contract_len;
}

/* ---- The contracts of schemas: metadata_contract.c ---- */

/* Gives a copy of the contract to a schema that has none. */
void metadata_set_contract(struct metadata *md, struct metadata_schema *schema,
			   const uint8_t *contract, uint32_t len);
MUST_CHECK int metadata_check_amend(const struct metadata *md, const struct metadata_cmd *cmd,
				    char ret_message[SENTENCE_MAX]);
void metadata_move_amend(struct metadata *md, const struct metadata_cmd *cmd);
void metadata_put_contracts(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_contracts(struct cursor *c, struct metadata *md);

/* ---- Dynamic broker settings: metadata_overrides.c ---- */

MUST_CHECK int metadata_check_overrides(const struct metadata *md, const struct metadata_cmd *cmd,
					char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int metadata_check_static_settings(const struct metadata *md,
					      const struct metadata_cmd *cmd,
					      char ret_message[SENTENCE_MAX]);
void metadata_move_overrides(struct metadata *md, const struct metadata_cmd *cmd);

/* ---- Rebalancing: metadata_balance.c ---- */

MUST_CHECK int metadata_check_balance(const struct metadata *md, const struct metadata_cmd *cmd,
				      char ret_sentence[SENTENCE_MAX]);
void metadata_move_balance(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret);
void metadata_put_balance(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_balance(struct cursor *c, struct metadata *md);

/* ---- Tiered storage: metadata_tier.c ---- */

/* Call this after the default of remote.storage.enable has been set or removed. */
void metadata_tier_on_default(struct metadata *md);
MUST_CHECK int metadata_check_tier(const struct metadata *md, const struct metadata_cmd *cmd,
				   char ret_sentence[SENTENCE_MAX]);
void metadata_move_tier(struct metadata *md, const struct metadata_cmd *cmd,
			struct metadata_result *ret);
/* Checks the settings of a command that creates a topic (t is NULL) or configures one. */
MUST_CHECK int metadata_check_tier_settings(const struct metadata_topic *t,
					    const struct metadata_cmd *cmd,
					    char ret_sentence[SENTENCE_MAX]);
/* The topic was created or configured. It had old_cnt partitions. */
void metadata_tier_on_config(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt);
/* The topic is about to be deleted. */
void metadata_tier_on_delete(struct metadata *md, const struct metadata_topic *t);
void metadata_put_tiering(struct buf *out, const struct metadata *md);
MUST_CHECK int metadata_get_tiering(struct cursor *c, struct metadata *md);

/* ---- Clusters: metadata_replica.c ---- */

/* The topic was made or configured: places the partitions from old_cnt on, which are new. They
 * follow the assignments of cmd, if it has any. cmd may be NULL. */
void metadata_place(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt,
		    const struct metadata_cmd *cmd);
/* Moves the state by a checked command from METADATA_JOIN on. */
void metadata_move_cluster(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret);
/* The rules that hold after every command, for one partition. */
void metadata_settle(struct metadata *md, const struct metadata_topic *t,
		     struct metadata_partition *p);
/* The broker gets a replica where there are fewer than wanted. */
void metadata_take_share(struct metadata *md, const struct metadata_topic *t,
			 struct metadata_partition *p, const struct metadata_broker *b);
void metadata_drop_replica(struct metadata_partition *p, unsigned idx);
/* Those who can lead: in sync, live and unmarked. */
uint8_t metadata_fit(const struct metadata *md, const struct metadata_partition *p);
/* Applies a change of flush.messages to the partitions. Returns whether any has changed. */
bool metadata_update_flush(const struct metadata *md, const struct metadata_topic *t);
/*
 * Those whom the controller may appoint. Where nobody is fit, that is any live member; and where
 * all members are marked any live replica, for people to choose: a member may have come back with
 * an empty disk. By itself the controller takes the member with the longest log of the highest
 * epoch. Others may end in records of a leader that never had them acknowledged.
 */
uint8_t metadata_electable(const struct metadata *md, const struct metadata_partition *p);

/* ---- Which brokers: metadata_placement.c ---- */

/* Who gets the next replica of a partition that has fewer than there are such brokers. It may have
 * one that is leaving. */
uint32_t metadata_next_broker(struct metadata *md, const struct metadata_topic *t,
			      const struct metadata_partition *p);
/* The replicas of a new partition. At least live_min of them get a broker that has a session, as
 * far as there are such brokers. live_min must be 0 if the topic has one leader. */
void metadata_choose_replicas(struct metadata *md, const struct metadata_topic *t,
			      struct metadata_partition *p, unsigned live_min);

/* ---- What people want: metadata_jobs.c ---- */

MUST_CHECK int metadata_check_job(const struct metadata *md, const struct metadata_cmd *cmd,
				  char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int metadata_check_spread(const struct metadata *md, const struct metadata_cmd *cmd,
				     char ret_sentence[SENTENCE_MAX]);
void metadata_spread(struct metadata *md, const struct metadata_cmd *cmd);
/* Fails with -ENOSPC if an ADD would exceed BROKERS_MAX. */
MUST_CHECK int metadata_check_broker_cnt(const struct metadata *md, const struct metadata_cmd *cmd,
					 char ret_sentence[SENTENCE_MAX]);
void metadata_move_job(struct metadata *md, const struct metadata_cmd *cmd);
/* Checks the assignments of a CONFIG or CREATE_SET whose other parts are valid. */
MUST_CHECK int metadata_check_assignments(const struct metadata *md, const struct metadata_cmd *cmd,
					  char ret_sentence[SENTENCE_MAX]);
/* Starts the reassignments of an ASSIGN, CONFIG or BALANCE. */
void metadata_reassign(struct metadata *md, const struct metadata_cmd *cmd);

/* metadata_quota.c */
/* Call before and after a topic's owner or partition count changes. */
void metadata_count_partitions(struct metadata *md, const struct metadata_topic *t, bool is_added);
/* Checks an otherwise valid command on a topic against its owner's quota. t is NULL for a
 * new topic. Fails with -EDQUOT. */
MUST_CHECK int metadata_check_quota(const struct metadata *md, const struct metadata_topic *t,
				    const struct metadata_cmd *cmd,
				    char ret_sentence[SENTENCE_MAX]);
void metadata_count_group(struct metadata *md, const struct metadata_group *g, bool is_added);
/* Counts the subject and its live versions. */
void metadata_count_subject(struct metadata *md, const struct metadata_subject *s, bool is_added);
void metadata_count_deleted(struct metadata *md, const struct metadata_deleted *d, bool is_added);
/* Counts all subjects and soft-deleted versions of a snapshot that has just been decoded. */
void metadata_count_registry(struct metadata *md);
/* Whether the command may add that much for the owner. Fails with -ENOSPC or -EDQUOT. */
MUST_CHECK int metadata_check_room(const struct metadata *md, const struct metadata_cmd *cmd,
				   enum metadata_owned what, uint32_t uid, uint64_t more,
				   char ret_message[SENTENCE_MAX]);
/* The quotas of the new owner, for GROUP_PERMS and SUBJECT_PERMS. */
MUST_CHECK int metadata_check_group_owner(const struct metadata *md, const struct metadata_group *g,
					  const struct metadata_cmd *cmd,
					  char ret_message[SENTENCE_MAX]);
MUST_CHECK int metadata_check_subject_owner(const struct metadata *md,
					    const struct metadata_subject *s,
					    const struct metadata_cmd *cmd,
					    char ret_message[SENTENCE_MAX]);

#endif
