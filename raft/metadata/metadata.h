/*
 * The metadata: topics, groups and brokers of a cluster, and what changes them.
 *
 * A deterministic state machine. metadata_apply() is the only mover: it is given the commands of
 * the metadata log, in order, and whoever is given the same commands (from the beginning, or from a
 * snapshot on) has the same state, byte for byte as metadata_encode() writes it. So it knows no
 * clock, no randomness and no configuration of one broker: ids, times and defaults come inside the
 * commands.
 *
 * Invariants: names are Kafka's; no two topics' names differ in "." and "_" only; no two topics
 * have one id, nor two groups; num.partitions never falls; an applied index never repeats. Topics
 * of the broker's own (metadata_topic.is_internal) are made by a command of their own, and only
 * they are compacted; nothing changes or deletes them. What is in a group, its members and offsets,
 * is not here: a group made again under its old name has another id, and so inherits nothing.
 *
 * Clusters. The first METADATA_JOIN makes the state one of a cluster: from then on it also says who
 * keeps and leads each partition.
 *
 * Repeats. A forwarder (a broker that passes a change on and may not hear the answer) numbers its
 * commands. The last METADATA_ANSWER_CNT answers to each forwarder are part of the state; a command
 * with a number that is among them gets that first answer and changes nothing. A number so old
 * that its answer is gone, and one of an older incarnation, is -ESTALE. Of METADATA_FORWARDER_MAX
 * forwarders the one that was silent for longest is forgotten.
 *
 * Memory. A replica must not end up with another state because it had no memory: running out of it
 * inside metadata_apply() stops the process, which comes back through the log.
 */
#ifndef TOPICFS_RAFT_METADATA_H
#define TOPICFS_RAFT_METADATA_H

#include "lib/base/acl.h"
#include "raft/metadata/catalog.h"
#include "raft/metadata/metadata_cmd.h"
#include "raft/metadata/versions/table.h"

/* Brokers that the state holds; a cluster has at most some dozens. */
#define METADATA_BROKER_MAX 1024
/* Forwarders that the state remembers: brokers and mounts, with a reserve for those that left. */
#define METADATA_FORWARDER_MAX 1024
/* More than one forwarder has under way at a time. */
#define METADATA_ANSWER_CNT 128

struct metadata;

/* What a broker of a cluster is there for. */
enum metadata_duty {
	DUTY_KEEPS,   /* partitions */
	DUTY_DRAINS,  /* what it keeps moves to the others, and it gets no more */
	DUTY_AWAITED, /* it was added, and has not joined yet */
	DUTY_REMOVED, /* nothing: it is none any more, and only its number is remembered */
};

/* How far flush.messages=1 covers the committed records of a partition. */
enum metadata_flush {
	METADATA_FLUSH_OFF,
	METADATA_FLUSH_PENDING,	 /* older records may still be unsynced */
	METADATA_FLUSH_COMPLETE, /* the ISR has synced every committed record, but for its slack */
};

/*
 * Who keeps a partition of a cluster, and who leads it. Bit i of the sets stands for replicas[i].
 * metadata_replica.c has the rules.
 */
struct metadata_partition {
	uint32_t replicas[REPLICA_MAX]; /* node ids, in the order of preference */
	uint8_t replica_cnt;
	uint8_t in_sync;    /* has all that was acknowledged */
	uint8_t marked;	    /* it may have lost some of it, and has not caught up since */
	uint8_t joined;	    /* was in sync once */
	uint8_t leaving;    /* goes when enough others are in sync */
	uint8_t has_synced; /* is marked, but has kept all that it had synced */
	uint8_t flush;	    /* enum metadata_flush */
	uint8_t slack;	    /* at most this many ISR members have not synced a committed record */
	uint32_t leader;    /* node; 0: none */
	int32_t epoch;	    /* rises with each leader, and when a replica is added */
	uint32_t version;   /* rises with each change of anything here, and when a replica starts */
	/* The last delete-records that some replica may have missed, and its leader epoch. */
	int32_t trim_epoch;
	int64_t trim_offset;
	/* While a reassignment has leaving replicas, the replicas before it. Otherwise zeros. */
	uint32_t former[FACTOR_MAX];
};

/* The internal topics whose usual name a user may have taken. See metadata_roles.c. */
enum topic_role { ROLE_TRANSACTION_DATA, ROLE_PRODUCER_SHARDS, ROLE_NONE };

/* What deleting and restoring have changed about a topic or group. The strings are owned. */
struct trash_state {
	uint64_t life;	    /* the index of the last command that did either; 0: none */
	int64_t changed_ms; /* the time of that command */
	char *key;	    /* in the trash: a byte 255 and the name of the entry; otherwise NULL */
	/* The name that its directories, objects and shards go by, which never changes. NULL stands
	 * for its current name. */
	char *home;
	struct acl_frozen *frozen; /* owned; NULL unless it was deleted since SINCE_SAFE_TRASH */
};

struct metadata_topic {
	char name[TOPIC_NAME_MAX + 1];
	uint8_t id[16];
	uint32_t partition_cnt;
	uint32_t uid, gid;
	uint16_t mode;				 /* 0 to 07777 */
	bool is_internal;			 /* false for the audit topic */
	int64_t created_ms, config_ms, perms_ms; /* the latter two: created_ms until changed */
	struct topic_config own;		 /* what was set; see topic_config_merge() */
	struct metadata_partition *partitions;	 /* partition_cnt; NULL: this is no cluster */
	/* One for each partition. NULL until tiered storage is first enabled for the topic. */
	struct metadata_remote *remote;
	struct metadata_mirror *mirror;	    /* NULL unless it is or was a mirror */
	struct metadata_erasures *erasures; /* NULL until a key is first erased */
	struct trash_state trash;
	struct catalog_entry entry, home_entry; /* private */
};

static inline const char *metadata_topic_home(const struct metadata_topic *t)
{
	return t->trash.home ?: t->name;
}

struct metadata_group {
	char name[GROUP_NAME_MAX + 1];
	uint8_t id[16];
	uint32_t uid, gid;
	uint16_t mode;				 /* 0 to 07777 */
	int64_t created_ms, config_ms, perms_ms; /* the latter two: created_ms until changed */
	struct group_config own;		 /* what was set; see group_config_merge() */
	struct trash_state trash;
	struct catalog_entry entry; /* metadata.c's */
};

/* A topic or group in the trash. It borrows from the state. */
struct trash_entry {
	const struct metadata_topic *topic; /* NULL for a group */
	const uint8_t *id;
	const struct trash_state *state;
	struct acl_object on; /* with the name that it had */
};

/* A version of a subject. */
struct metadata_schema {
	uint32_t version;
	uint32_t id;	/* the same for equal schemas in all subjects; never assigned again */
	uint8_t format; /* as lib/schema/schema.h numbers them */
	int64_t created_ms;
	/* Of format, text, references and contract: an import may reuse a purged id. */
	uint64_t hash;
	bool is_extended;    /* it needs wire version 8 */
	uint8_t *references; /* owned; read with metadata_next_reference() */
	uint8_t *contract;   /* owned; as lib/schema/contract.h encodes it */
	uint32_t references_len, contract_len;
	uint32_t len;
	/* Only while the version is live. */
	const struct metadata_subject *subject;
	struct table_link by_id;
	char text[];
};

/* A soft-deleted version. It outlives its subject, so that stored records can still be decoded. */
struct metadata_deleted {
	uint64_t serial; /* the index of the command that deleted it */
	char subject[TOPIC_NAME_MAX + 1];
	uint32_t uid, gid; /* of the subject at that time, like the mode */
	uint16_t mode;
	struct metadata_schema *schema; /* owned */
};

/* The settings of a subject, or the global ones. Each of them may be unset. */
struct subject_config {
	uint8_t compatibility; /* METADATA_COMPATIBILITY_MAX at most */
	uint8_t mode;	       /* enum subject_mode */
	uint8_t normalize;     /* SUBJECT_NORMALIZE_*; only stored, for registry clients */
};

struct metadata_subject {
	char name[TOPIC_NAME_MAX + 1];
	uint8_t id[16];	 /* begins with the serial */
	uint64_t serial; /* the index of the command that made it */
	uint32_t uid, gid;
	uint16_t mode;
	int64_t created_ms, changed_ms;
	struct subject_config config;
	struct metadata_schema **schemas; /* in the order of versions */
	uint32_t schema_cnt;
	struct catalog_entry entry; /* metadata_subject.c's */
};

struct metadata_broker {
	uint32_t node;
	uint8_t directory_id[16];
	uint64_t incarnation;
	char address[METADATA_STR_MAX + 1], rack[METADATA_STR_MAX + 1];
	int64_t registered_ms;
	/* Of a cluster: */
	bool is_live; /* it has a session */
	enum metadata_duty duty;
	uint32_t drain_cnt; /* partitions that it kept when it began to drain */
	struct broker_overrides overrides;
	/* Its static values of the shared settings. None is set until it has reported them. */
	struct broker_overrides static_settings;
};

struct metadata_balance {
	uint64_t run;	      /* the index of the command that started the rebalance; 0: none */
	uint32_t started_cnt; /* its reassignments so far */
	uint32_t left_cnt;    /* those that are planned and not started */
	bool spreads_hosts;   /* BALANCE_SPREAD_HOSTS was applied */
	bool wants_shards;    /* BALANCE_SHARD was applied, and METADATA_SPREAD was not yet */
};

/* What a command came to. */
struct metadata_result {
	/*
	 * 0; -EAGAIN -EBUSY -EDQUOT -EEXIST -EINVAL -ENAMETOOLONG -ENOENT -ENOSPC -EPERM -ESTALE:
	 * refused, nothing changed; -EBADMSG -EPROTONOSUPPORT: no command, or one that this build
	 * does not know: the state is behind the others' now, and the process must stop.
	 */
	int err;
	bool repeated; /* the answer is that of an earlier one; nothing changed */
	enum metadata_kind kind;
	uint8_t topic_id[16];		/* of commands on topics */
	char topic[TOPIC_NAME_MAX + 1]; /* its name; "" where refused or repeated */
	uint8_t group_id[16];		/* of commands on groups */
	char group[GROUP_NAME_MAX + 1]; /* likewise */
	uint32_t partition_cnt;		/* now; of a deleted topic: when it was deleted */
	uint32_t old_partition_cnt;	/* before; 0 for a new topic */
	/* CREATE_INTERNAL: the user's topic that it has removed from the state, or zeros. */
	uint8_t displaced_id[16];
	uint32_t partition;	      /* LEAD ELECT TIER: the only one that has changed */
	enum tier_action tier_action; /* TIER */
	int32_t tier_notice;	      /* TIER_ABANDON: an enum tier_notice */
	int64_t tier_offset;
	/* Partitions of any topic may have changed: their versions say which. Where it is false,
	 * only those of the topic above may. */
	bool placements;
	bool is_requested_purge;     /* it is a purge, and not an eviction */
	char sentence[SENTENCE_MAX]; /* why refused, else "" */
};

/* An empty state, applied index 0. Ended with metadata_free(). NULL where there is no memory. */
struct metadata *metadata_new(const uint8_t cluster_id[16]);
/* Takes NULL. */
void metadata_free(struct metadata *md);

/*
 * Applies the command at an index of the log, which must be above all before. Never fails half-way:
 * *ret says what it came to. A command of METADATA_DELETE frees the struct metadata_topic, one of
 * METADATA_GROUP_DELETE the struct metadata_group; all other pointers to these stay valid.
 */
void metadata_apply(struct metadata *md, uint64_t index, uint64_t term, const void *cmd, size_t len,
		    struct metadata_result *ret);
/*
 * What metadata_apply() would say of this command now, without the memory of repeats: so that
 * refusals need no entry in the log. 0 or a negative errno with a sentence.
 *
 * The result must never change for a command and a state that a release could produce, or replaying
 * that release's log would give another state. New rules belong in metadata_check_proposal().
 */
MUST_CHECK int metadata_check(const struct metadata *md, const struct metadata_cmd *cmd,
			      char ret_sentence[SENTENCE_MAX]);
/* Whether a new command may enter the log: metadata_check(), and the rules that were added later.
 */
MUST_CHECK int metadata_check_proposal(const struct metadata *md, const struct metadata_cmd *cmd,
				       char ret_message[SENTENCE_MAX]);

const uint8_t *metadata_cluster_id(const struct metadata *md);
uint64_t metadata_applied_index(const struct metadata *md);
uint64_t metadata_applied_term(const struct metadata *md);
/* Rises by one with every command that changed a topic, a group or a broker. */
uint64_t metadata_generation(const struct metadata *md);

/* Look-ups; all borrow from the state until the topic, or group, is deleted. NULL: there is none.
 */
const struct metadata_topic *metadata_find_topic(const struct metadata *md, const char *name);
const struct metadata_topic *metadata_find_topic_id(const struct metadata *md,
						    const uint8_t id[16]);
/* Topics in the order of their names (bytes): idx from 0 to cnt - 1, NULL beyond. */
uint32_t metadata_topic_cnt(const struct metadata *md);
const struct metadata_topic *metadata_topic_at(const struct metadata *md, uint32_t idx);
/* The lookups by ID and by index include the trash, which comes last. These three do not. */
uint32_t metadata_live_topic_cnt(const struct metadata *md);
const struct metadata_topic *metadata_live_topic_at(const struct metadata *md, uint32_t idx);
const struct metadata_topic *metadata_live_topic(const struct metadata *md, const uint8_t id[16]);
/* The topic whose metadata_topic_home() this is. */
const struct metadata_topic *metadata_find_home(const struct metadata *md, const char *home);
/* The topics in the trash, and then the groups. Returns false past the end. */
bool metadata_trash_at(const struct metadata *md, uint32_t idx, struct trash_entry *ret);
uint32_t metadata_trash_cnt(const struct metadata *md);
/* The index of the entry with this name, or metadata_trash_cnt(). */
uint32_t metadata_trash_find(const struct metadata *md, const char *entry);
/* The most topics that the trash keeps for all owners, and the most groups. */
uint32_t metadata_trash_max(const struct metadata *md);
/* The frozen rules of the topic or group with this ID, or NULL. */
const struct acl_frozen *metadata_frozen(const struct metadata *md, enum acl_resource type,
					 const uint8_t id[16]);
/* The idx of the first topic whose name is behind the given one (which need not exist): where a
 * listing that was interrupted there goes on. */
uint32_t metadata_topic_after(const struct metadata *md, const char *name);
/* The name of the internal topic that has the role, or "" if it does not exist yet. */
const char *metadata_role_topic(const struct metadata *md, enum topic_role role);
/* The role whose usual name clashes with this name. */
enum topic_role metadata_role_of_name(const char *name);
/* The role of the topic that the command creates. */
enum topic_role metadata_role_of_command(const struct metadata_cmd *cmd);
/* Sets the name in a CREATE_INTERNAL command that has its topic ID. */
void metadata_choose_name(const struct metadata *md, enum topic_role role,
			  struct metadata_cmd *cmd);
/* The same for groups. */
const struct metadata_group *metadata_find_group(const struct metadata *md, const char *name);
const struct metadata_group *metadata_find_group_id(const struct metadata *md,
						    const uint8_t id[16]);
uint32_t metadata_group_cnt(const struct metadata *md);
const struct metadata_group *metadata_group_at(const struct metadata *md, uint32_t idx);
/* The same for subjects, by name and by serial. */
const struct metadata_subject *metadata_find_subject(const struct metadata *md, const char *name);
const struct metadata_subject *metadata_find_subject_serial(const struct metadata *md,
							    uint64_t serial);
const struct metadata_subject *metadata_subject_at(const struct metadata *md, uint32_t idx);
/* The first of its versions from this one on, NULL: there is none. */
const struct metadata_schema *metadata_schema_from(const struct metadata_subject *s,
						   uint32_t version);
/* The newest; NULL: there is none. */
const struct metadata_schema *metadata_last_schema(const struct metadata_subject *s);
/* Soft-deleted versions in the order of serials: the first from this serial on, or NULL. */
const struct metadata_deleted *metadata_deleted_from(const struct metadata *md, uint64_t serial);
/* A position in a walk over all versions. It starts zeroed. */
struct metadata_walk {
	uint32_t subject_idx, idx;
	const char *subject;			/* of the version that was returned last */
	const struct metadata_deleted *deleted; /* NULL if that version is live */
};
/* Returns the live versions by subject, then the soft-deleted ones, and then NULL. */
const struct metadata_schema *metadata_next_schema(const struct metadata *md,
						   struct metadata_walk *w);
/* Appends a pointer to each live version that has this id, in any order. */
void metadata_list_with_id(const struct metadata *md, uint32_t id, struct buf *out);
/* The live or soft-deleted version that a reference names, or NULL. */
const struct metadata_schema *metadata_resolve(const struct metadata *md,
					       const struct metadata_reference *ref);
/* The global settings of the registry. */
const struct subject_config *metadata_registry_config(const struct metadata *md);
/* The settings that apply to a subject: its own, or else the global ones. s may be NULL. */
struct subject_config metadata_subject_config(const struct metadata *md,
					      const struct metadata_subject *s);
/* Fails with -EPERM if the subject, or for NULL the registry, is in read-only mode. */
MUST_CHECK int metadata_check_writable(const struct metadata *md, const struct metadata_subject *s,
				       char ret_sentence[SENTENCE_MAX]);
/* Brokers by node id; and in the order of node ids, NULL beyond the last. */
const struct metadata_broker *metadata_find_broker(const struct metadata *md, uint32_t node);
const struct metadata_broker *metadata_broker_at(const struct metadata *md, uint32_t idx);

/* Whether the command gives the group another dead-letter topic. *ret is that topic, with mode 0 if
 * it does not exist, and may borrow `name`. */
bool metadata_new_dlq(const struct metadata *md, const uint8_t group_id[16],
		      const struct metadata_cmd *cmd, char name[TOPIC_NAME_MAX + 1],
		      struct acl_object *ret);
/* The users, ACLs and quotas. */
const struct access *metadata_access(const struct metadata *md);
const struct audit_state *metadata_audit(const struct metadata *md);
bool metadata_is_audit_topic(const struct metadata *md, const uint8_t id[16]);
/* Whether applying the command now would add audit records. */
bool metadata_is_audited(const struct metadata *md, const struct metadata_cmd *cmd);
/* The dynamic settings of a broker, or for node 0 of all. NULL if there is no such broker. */
const struct broker_overrides *metadata_find_overrides(const struct metadata *md, uint32_t node);
/*
 * Gets the safest value that any broker has for each shared setting. `own` has static values of
 * `node` that may not be stored yet. Dynamic settings count only if `is_dynamic` is set.
 */
void metadata_shared_settings(const struct metadata *md, uint32_t node,
			      const struct broker_overrides *own, bool is_dynamic,
			      struct broker_overrides *ret);
/* The value of log.sync in a cluster. */
bool metadata_syncs_by_default(const struct metadata *md);
/* A hash of the topic's settings and partition count, for metadata_cmd.basis. It is never 0. */
uint64_t metadata_basis(const struct metadata_topic *t);

/* The newest incarnation of a forwarder; 0: it is not known. */
uint64_t metadata_forwarder_life(const struct metadata *md, const uint8_t directory_id[16]);

/* Whether a broker has ever joined; a single one only registers, and places no partitions. */
bool metadata_is_cluster(const struct metadata *md);
/* The number of brokers that can host replicas. */
uint32_t metadata_keeper_cnt(const struct metadata *md);
/* Whether each partition of __consumer_offsets has its own coordinator. This is never undone. */
bool metadata_is_spread(const struct metadata *md);
/* The defaults of compression.type and storage.format. Before SINCE_COMMON_DEFAULTS, as in an old
 * backup, they depend on the release that created the cluster. */
enum topic_compression metadata_default_compression(const struct metadata *md);
enum topic_storage metadata_default_storage(const struct metadata *md);
/* The cluster's wire version. Only its formats may be written. It never falls. */
unsigned metadata_version(const struct metadata *md);
/* Logins are open before SINCE_PRIVATE_LOGINS. */
enum login_access metadata_login_access(const struct metadata *md);
const struct upgrade_state *metadata_upgrade(const struct metadata *md);
/* Why a higher version is rejected. */
#define UPGRADE_BROKER_TEXT "broker %u is down or runs an older release; upgrade or remove it first"
#define UPGRADE_MOUNT_TEXT "a client-only mount runs an older release; upgrade or stop it first"
/* Whether one broker must lead all partitions of the topic. */
bool metadata_has_one_leader(const struct metadata *md, const struct metadata_topic *t);
/* Who takes part in the quorum, as the last command on that said; cnt 0: nobody. */
const struct raft_members *metadata_members(const struct metadata *md);
/* How many replicas a topic's partitions are to have. */
unsigned metadata_factor(const struct metadata *md, const struct metadata_topic *t);
/* The replica that is to lead, where it can: the first one that stays. */
uint32_t metadata_preferred(const struct metadata_partition *p);
/* The replicas that are being added: they have never been in sync, and either replace a leaving
 * replica or are on a running broker. */
uint8_t metadata_adding(const struct metadata *md, const struct metadata_partition *p);
/* Gets the nodes of an assignment that stops a reassignment. The replicas that have not left yet
 * stay. Returns false if no replica is leaving because of a reassignment. */
bool metadata_revert(const struct metadata *md, const struct metadata_topic *t, uint32_t partition,
		     uint32_t ret_nodes[FACTOR_MAX]);
const struct metadata_balance *metadata_balance(const struct metadata *md);
/* Whether two brokers have the same address, except for the port. */
bool metadata_same_host(const struct metadata_broker *a, const struct metadata_broker *b);
/* A step that visits each of n positions once, and keeps neighbors far apart. */
uint32_t metadata_stride(uint32_t n);
/* The partitions of the topics that a user owns, without the internal topics. */
uint64_t metadata_owned_partition_cnt(const struct metadata *md, uint32_t uid);
/* The same for all users together. */
uint64_t metadata_partition_total(const struct metadata *md);

/* The amounts that are counted for each owner. */
enum metadata_owned {
	OWNED_TOPICS,
	OWNED_PARTITIONS,
	OWNED_GROUPS,
	OWNED_SUBJECTS,
	OWNED_SCHEMA_BYTES, /* including soft-deleted versions */
	OWNED_CNT,
};

uint64_t metadata_owned(const struct metadata *md, uint32_t uid, enum metadata_owned what);
/* Partitions that this broker keeps. */
uint32_t metadata_kept_cnt(const struct metadata *md, uint32_t node);
/* Of a topic of a cluster: how many replicas have to be in sync for appends to be taken. */
unsigned metadata_min_insync(const struct metadata_topic *t, uint32_t partition);
/* The slack that the settings allow the partition's current ISR. */
uint8_t metadata_wanted_slack(const struct metadata *md, const struct metadata_topic *t,
			      const struct metadata_partition *p);
/* The live ISR members that have lost nothing but their page cache, or 0 if they are too few to
 * have all synced records. */
uint8_t metadata_survivors(const struct metadata *md, const struct metadata_partition *p);
/* For a message that has named a missing broker: the cost of continuing without it, and the remedy.
 * NULL if the partition has no survivor, so that any record is at risk. */
const char *metadata_risk(const struct metadata *md, const struct metadata_topic *t,
			  const struct metadata_partition *p);

/*
 * Makes the state that of a broker alone, in another cluster and one index further; the caller
 * keeps a snapshot of it. term: none that records were stamped with is above it.
 */
void metadata_rescue(struct metadata *md, const uint8_t cluster_id[16], uint64_t term);
/* Makes one broker's dynamic settings those of all brokers. Otherwise they would be dropped with
 * its registration, in a rescue or when a single broker starts a cluster. A shared setting that is
 * safer than this broker's static value becomes a dynamic setting too. */
void metadata_adopt_overrides(struct metadata *md, const uint8_t directory_id[16]);

/*
 * Appends a snapshot of the whole state: "TFMD", u32 version, u64 length, that many bytes, XXH3-64
 * of all before. metadata_snapshot.c has the rest. The caller asks buf_err().
 */
void metadata_encode(const struct metadata *md, struct buf *out);
/*
 * The state of a snapshot, owned by the caller. -EBADMSG: damaged; -EPROTONOSUPPORT: of a newer
 * version; -ENOMEM. The caller compares metadata_cluster_id() with its own.
 */
MUST_CHECK int metadata_decode(const void *data, size_t len, struct metadata **ret);

/* Makes a copy for metadata_rehearse(), which the caller frees. Fails with -ENOMEM. */
MUST_CHECK int metadata_copy(const struct metadata *md, struct metadata **ret);
/* Applies a command to a copy, without auditing it. Fails like metadata_check_proposal(). */
MUST_CHECK int metadata_rehearse(struct metadata *copy, const struct metadata_cmd *cmd,
				 char ret_message[SENTENCE_MAX]);

/* The node's bit in the partition's sets, or 0 if it hosts no replica. */
uint8_t metadata_replica(const struct metadata_partition *p, uint32_t node);

bool metadata_is_zero(const uint8_t id[16]);

#endif
