/*
 * The commands of the metadata log, as bytes. All numbers little-endian; str8 is a length byte and
 * so many bytes.
 *
 *   u8  version (1 to 4, plus the flags 8 to 64, plus 128 if the command has an actor), u8 kind
 *   16  directory id, u64 incarnation, u64 number of the forwarder; all 0: none
 *   i64 time: the proposer's wall clock, milliseconds
 *   u32 the actor's uid, if there is one
 *   u64 the revision, with the flag 8
 *   then by kind:
 *   NOOP      nothing
 *   BROKER    u32 node, 16 directory id, u64 incarnation, str8 address, str8 rack
 *   CREATE    16 topic id, u32 partitions, u32 uid, u32 gid, u16 mode, str8 name
 *   DELETE    16 topic id
 *   CONFIG    16 topic id, u8 count, changes
 *   PERMS     16 topic id, u8 mask, u32 uid, u32 gid, u16 mode
 *   GROUP_CREATE     16 group id, u32 uid, u32 gid, u16 mode, str8 name
 *   GROUP_DELETE     16 group id
 *   GROUP_CONFIG     16 group id, u8 count, changes
 *   GROUP_PERMS      16 group id, u8 mask, u32 uid, u32 gid, u16 mode
 *   CREATE_INTERNAL  as CREATE, and behind it u8 count, changes
 *   CREATE_SET       likewise
 *   JOIN      as BROKER, and behind it u8 flags (1: it may have lost something)
 *   DOWN      u32 node, u64 incarnation
 *   MEMBERS   u16 length, members as raft_members_encode() writes them
 *   INSYNC    u32 node of the leader, u16 count, for each: 16 topic id, u32 partition, i32 epoch,
 *             u32 version, u32 node, u8 0 join, 1 drop, 2 flushed or 3 trim; a trim has an
 *             i64 offset in place of the version and the node
 *   LEAD      16 topic id, u32 partition, u32 version, u32 node
 *   ELECT     likewise
 *   ASSIGN    u16 count, for each: 16 topic id, u32 partition, 5 times u32 node, 0 behind the last
 *   ADD       u32 node, str8 address
 *   DRAIN     u32 node
 *   REMOVE    u32 node
 *   SUBJECT_CREATE  u32 uid, u32 gid, u16 mode, str8 subject
 *   SUBJECT_DELETE  str8 subject
 *   SUBJECT_CONFIG  str8 subject, u8 compatibility
 *   SUBJECT_PERMS   str8 subject, u8 mask, u32 uid, u32 gid, u16 mode
 *   SCHEMA_PUT      str8 subject, u32 version, u32 id of the version before or 0, u8 format,
 *                   u32 length, text
 *   SCHEMA_DELETE   str8 subject, u32 version
 *   SCHEMA_SOFT_DELETE  likewise
 *   SCHEMA_PURGE    str8 subject, u64 serial of the soft-deleted version
 *   SCHEMA_IMPORT   as SCHEMA_PUT, then u32 id
 *   OVERRIDES u32 node, u64 basis, a mask of the settings that change, their new values as in
 *             broker_overrides.h
 *   SCHEMA_REGISTER as SCHEMA_IMPORT, with id 0 for any; then u32 id and u64 hash of an equal
 *                   schema or zeros, u32 length, references
 *   REGISTRY_CONFIG str8 subject or "" for all, u8 mask, u8 compatibility, u8 mode, u8 normalize
 *   SPREAD    as LEAD, with the leader of all partitions, and the sum of their epochs in place
 *             of the version
 *   BALANCE   u8 action, u64 run, u32 moves left, then a count and assignments as in ASSIGN
 *   TIER      16 topic id or zeros, then as metadata_tier.h describes
 *   ACCESS    u32 length, sections as in access/access.h
 *   AUDIT     as in audit/audit.h
 *   NEW_GATEWAYS  nothing
 *   LINK      str8 link, u32 uid, u32 gid, a struct link_change
 *   SCHEMA_CONTRACT as SCHEMA_REGISTER, then u32 length, contract
 *   SCHEMA_AMEND    str8 subject, u32 version, u32 id, u64 hash of that version, u32 length,
 *                   contract
 *   VERSION   a struct node_version
 *   TRASH to GROUP_PURGE  16 topic or group id, u64 life, str8 the name to restore under or ""
 *   STATIC_SETTINGS u32 node, values as in broker_overrides.h
 *   ERASE     16 topic id or zeros, then a struct erasure_change
 *
 * A reference is str8 name, str8 subject, u32 version, u32 id.
 *
 * A command has version 2 if it is *extended*, which means that a broker before wire version 8
 * would reject or misread it. An extended CONFIG or CREATE_SET ends with u64 basis, and with a
 * count and assignments as in ASSIGN. Version 3 is a CONFIG or CREATE_SET with the layout of
 * version 2 and with needs_live set. Version 4 has needs_majority set instead, and may also be a
 * CREATE_INTERNAL.
 *
 * The flag 64 marks a command that sets a compression.type of wire version 9. An older broker then
 * stops, and does not skip the command as invalid. In a BROKER or JOIN, the flag makes producer the
 * default compression.type.
 *
 * The flag 32 marks a CREATE_SET of a mirror, which ends with a struct link_change.
 *
 * The flag 16 marks a command to which the limits apply per user (uses_shares), or which has a
 * quota key of wire version 9. An older broker would decide it differently, so it stops instead.
 * In a JOIN, the flag means has_synced, and brokers before wire version 11 ignore it.
 *
 * A change is str8 setting, u8 reset, i64 value, u16 length and text.
 *
 * A command is decoded before it is believed, and checked against the state by
 * metadata_apply(); what is left over at its end is an error. Settings are named, not numbered, so
 * that the table may be put in another order. Any other version is -EPROTONOSUPPORT: a node
 * that cannot understand a command must stop, or its state would differ from the others'.
 */
#ifndef TOPICFS_RAFT_METADATA_CMD_H
#define TOPICFS_RAFT_METADATA_CMD_H

#include "raft/core/raft.h"
#include "raft/metadata/access/access.h"
#include "raft/metadata/audit/audit.h"
#include "raft/metadata/broker_overrides.h"
#include "raft/metadata/group_config.h"
#include "raft/metadata/links/metadata_link.h"
#include "raft/metadata/metadata_erasure.h"
#include "raft/metadata/metadata_tier.h"
#include "raft/metadata/topic_config.h"
#include "raft/metadata/upgrade.h"

#define METADATA_CMD_VERSION 1
#define METADATA_CMD_VERSION_EXTENDED 2
#define METADATA_CMD_VERSION_LIVE 3
#define METADATA_CMD_VERSION_MAJORITY 4
#define METADATA_CMD_REVISION 8
#define METADATA_CMD_SHARES 16
#define METADATA_CMD_MIRROR 32
#define METADATA_CMD_NEW_COMPRESSION 64
#define METADATA_CMD_HAS_ACTOR 128
/* Of addresses and racks; a length byte. */
#define METADATA_STR_MAX 255

enum metadata_kind {
	METADATA_NOOP = 1, /* a new leader's first entry */
	METADATA_BROKER,   /* a broker starts, or starts again */
	METADATA_CREATE,
	METADATA_DELETE,
	METADATA_CONFIG, /* settings, num.partitions among them */
	METADATA_PERMS,
	METADATA_GROUP_CREATE,
	METADATA_GROUP_DELETE,
	METADATA_GROUP_CONFIG,
	METADATA_GROUP_PERMS,
	/* A topic of the broker's own with its settings, in one step; CREATE refuses its name. */
	METADATA_CREATE_INTERNAL,
	/* Any other topic with its settings, in one step. */
	METADATA_CREATE_SET,
	/* Of clusters: what happened. metadata_replica.c has what follows for the partitions. */
	METADATA_JOIN,	  /* a broker of a cluster starts, or starts again */
	METADATA_DOWN,	  /* the session that began with that registration has ended */
	METADATA_MEMBERS, /* who takes part in the quorum */
	METADATA_INSYNC,  /* changes of in-sync sets that a leader wants */
	METADATA_LEAD,	  /* the controller appoints a partition's leader */
	METADATA_ELECT,	  /* somebody does, and what others alone have is lost */
	/* What people want of a cluster. */
	METADATA_ASSIGN, /* which brokers are to keep some partitions */
	METADATA_ADD,	 /* a broker is to join, or keeps partitions again */
	METADATA_DRAIN,	 /* its partitions move to the others, and it gets none */
	METADATA_REMOVE, /* it is a broker of this cluster no more */
	/* Schemas: metadata_subject.c. */
	METADATA_SUBJECT_CREATE,
	METADATA_SUBJECT_DELETE,
	METADATA_SUBJECT_CONFIG,
	METADATA_SUBJECT_PERMS,
	METADATA_SCHEMA_PUT,
	METADATA_SCHEMA_DELETE,	     /* permanent */
	METADATA_SCHEMA_SOFT_DELETE, /* the version leaves its subject, and its id stays valid */
	METADATA_SCHEMA_PURGE,	     /* permanently deletes a soft-deleted version */
	METADATA_SCHEMA_IMPORT,	     /* SCHEMA_PUT with an id that the caller chose */
	METADATA_OVERRIDES,	     /* dynamic broker settings */
	METADATA_SCHEMA_REGISTER,    /* a put or an import that needs wire version 8 */
	METADATA_REGISTRY_CONFIG,    /* any settings of a subject, or the global ones */
	METADATA_BALANCE,	     /* metadata_balance.c */
	METADATA_SPREAD, /* each partition of __consumer_offsets gets its own coordinator */
	METADATA_TIER,	 /* tiered storage: metadata_tier.h */
	METADATA_ACCESS, /* users, ACLs and quotas */
	METADATA_AUDIT,
	METADATA_NEW_GATEWAYS, /* only in logs before SINCE_COMMON_DEFAULTS */
	METADATA_LINK,	       /* metadata_link.h */
	/* Schemas with metadata or rules: metadata_contract.c. */
	METADATA_SCHEMA_CONTRACT, /* SCHEMA_REGISTER with a contract */
	METADATA_SCHEMA_AMEND,	  /* gives a contract to the versions of an id that have none */
	METADATA_VERSION,	  /* upgrade/upgrade.h */
	/* metadata_trash.c */
	METADATA_TRASH,
	METADATA_RESTORE,
	METADATA_PURGE,
	METADATA_GROUP_TRASH,
	METADATA_GROUP_RESTORE,
	METADATA_GROUP_PURGE,
	METADATA_STATIC_SETTINGS, /* a broker reports its static values of the shared settings */
	METADATA_ERASE,		  /* metadata_erasure.h */
	METADATA_KIND_LAST = METADATA_ERASE,
};

enum balance_action {
	BALANCE_START, /* starts a rebalance, or makes the running one plan again */
	BALANCE_CANCEL,
	BALANCE_MOVE,	      /* the controller starts some reassignments of its plan */
	BALANCE_FINISH,	      /* the controller has completed its plan */
	BALANCE_SPREAD_HOSTS, /* from now on, placement avoids two replicas on one host */
	BALANCE_SHARD,	      /* asks the transaction coordinator to propose METADATA_SPREAD */
};

/* Which changes a subject accepts. */
enum subject_mode {
	SUBJECT_MODE_UNSET,
	SUBJECT_READWRITE,
	SUBJECT_READONLY,
	SUBJECT_READONLY_OVERRIDE, /* as the global mode, it overrides those of the subjects */
	SUBJECT_IMPORT,		   /* a new version must bring its id */
};
enum { SUBJECT_NORMALIZE_UNSET, SUBJECT_NORMALIZE_FALSE, SUBJECT_NORMALIZE_TRUE };
/* The mask of a REGISTRY_CONFIG. */
enum {
	SUBJECT_SET_COMPATIBILITY = 1,
	SUBJECT_SET_MODE = 2,
	SUBJECT_SET_NORMALIZE = 4,
	SUBJECT_SET_FORCE = 8, /* start an import although there are versions */
	SUBJECT_SET_ALL = 15,
};

/* The version that a schema means by a name: an import path, a URL or an Avro type. */
struct metadata_reference {
	char name[METADATA_STR_MAX + 1];
	char subject[TOPIC_NAME_MAX + 1];
	uint32_t version, id;
};

/* Who forwarded a command, and which of its commands it is. A number is never used twice. */
struct metadata_origin {
	uint8_t directory_id[16]; /* all 0: nobody; the command is not remembered */
	uint64_t incarnation, number;
};

enum metadata_perm { METADATA_MODE = 1, METADATA_UID = 2, METADATA_GID = 4 };

/* One change of an in-sync set. It takes effect where epoch and version are the present ones. */
struct metadata_insync {
	uint8_t topic_id[16];
	uint32_t partition;
	int32_t epoch;
	uint32_t version;
	uint32_t node; /* whom it is about */
	enum {
		METADATA_INSYNC_JOIN, /* it also unmarks */
		METADATA_INSYNC_DROP,
		METADATA_INSYNC_FLUSHED, /* reports METADATA_FLUSH_COMPLETE */
		METADATA_INSYNC_TRIM,	 /* records a deletion; it has no version and no node */
		METADATA_INSYNC_QUORUM,	 /* `node` has a byte each for the ISR and its slack */
	} what;
	int64_t offset; /* of a trim */
};
#define METADATA_INSYNC_LEN 33U

/* Who is to keep a partition, in the order of preference. */
struct metadata_assign {
	uint8_t topic_id[16];
	uint32_t partition;
	uint32_t nodes[FACTOR_MAX]; /* 0 behind the last */
};
#define METADATA_ASSIGN_LEN (20U + 4U * FACTOR_MAX)
/* Assignments in one CONFIG or CREATE_SET. Kafka has the same limit for one operation. */
#define METADATA_ASSIGN_MAX 10000U

/* Of the fields below the common ones, only those of the kind count. */
struct metadata_cmd {
	enum metadata_kind kind;
	struct metadata_origin origin;
	int64_t time_ms;
	struct metadata_actor actor; /* the proposer removes it unless the command is audited */
	/* Unless it is 0, the command fails with -ESTALE if the previous one has another index. */
	uint64_t revision;

	uint8_t topic_id[16];	       /* CREATE DELETE CONFIG PERMS CREATE_INTERNAL */
	uint8_t group_id[16];	       /* GROUP_* */
	char name[TOPIC_NAME_MAX + 1]; /* of what is created */
	uint32_t partition_cnt;	       /* of a new topic */
	uint32_t uid, gid;	       /* what is created; PERMS GROUP_PERMS */
	uint16_t mode;		       /* likewise: 0 to 07777 */
	uint8_t perms_mask;	       /* PERMS GROUP_PERMS: of enum metadata_perm */

	/* CONFIG CREATE_INTERNAL; texts are borrowed */
	struct setting_change changes[TOPIC_CHANGE_MAX];
	unsigned change_cnt;
	/* GROUP_CONFIG; likewise */
	struct setting_change group_changes[GROUP_CHANGE_MAX];
	unsigned group_change_cnt;

	uint32_t node;	      /* of all on brokers, LEAD, ELECT; INSYNC: the leader that wants it */
	uint64_t incarnation; /* BROKER JOIN DOWN */
	uint8_t directory_id[16];	    /* BROKER JOIN, as the next */
	char address[METADATA_STR_MAX + 1]; /* BROKER JOIN ADD */
	char rack[METADATA_STR_MAX + 1];
	bool may_have_lost;	   /* JOIN: records, since its last registration */
	bool has_synced;	   /* JOIN: but only unsynced ones */
	bool defaults_to_producer; /* BROKER JOIN: see metadata_default_compression() */

	uint64_t life; /* TRASH to GROUP_PURGE fail unless this is the current trash_state.life */

	struct raft_members members; /* MEMBERS */
	uint32_t partition, version; /* LEAD ELECT */
	/* INSYNC: insync_cnt changes one behind the other, by metadata_put_insync(); borrowed. */
	const uint8_t *insync;
	uint16_t insync_cnt;
	/* ASSIGN: likewise, by metadata_put_assign(). */
	const uint8_t *assign;
	uint16_t assign_cnt;
	/* CONFIG and CREATE_SET may have assignments too. If the command adds partitions, they are
	 * for all of those, in order. Otherwise they reassign partitions of the topic.
	 *
	 * A CONFIG with a basis fails with -EAGAIN unless the topic still has that
	 * metadata_basis(). */
	uint64_t basis;
	/* CONFIG and CREATE_SET: each new partition gets a replica on a broker that has a session.
	 * Brokers before wire version 8 ignore sessions, and so must a replay of their log. */
	bool needs_live;
	/* The same for a majority of the replicas, also in CREATE_INTERNAL. The replicas on brokers
	 * without a session count toward the default min.insync.replicas. Wire version 9. */
	bool needs_majority;
	/* TOPIC_CNT_MAX and similar limits apply to each user, and not to the cluster. It is
	 * set in every new proposal. */
	bool uses_shares;

	/* BALANCE. Its action BALANCE_MOVE has assignments. */
	enum balance_action action;
	uint64_t run;	   /* MOVE and FINISH fail with -ESTALE unless this is the current run */
	uint32_t left_cnt; /* MOVE: the planned moves that remain after these */

	struct tier_change tier;       /* TIER, with topic_id and partition */
	struct erasure_change erasure; /* ERASE */
	struct link_change link;       /* LINK, with name, uid and gid; CREATE_SET of a mirror */

	const uint8_t *access; /* ACCESS: the sections; borrowed */
	uint32_t access_len;
	struct audit_change audit;   /* AUDIT */
	struct node_version upgrade; /* VERSION */

	/* OVERRIDES, for `node`, or with node 0 for all brokers. A setting in the mask is removed
	 * unless it is set. The command may have an overrides_basis(). STATIC_SETTINGS has `node`
	 * and `overrides`. */
	uint64_t override_mask;
	struct broker_overrides overrides;

	uint8_t compatibility;	 /* SUBJECT_CONFIG: METADATA_COMPATIBILITY_MAX at most */
	uint32_t schema_version; /* SCHEMA_PUT SCHEMA_DELETE; the others are of SCHEMA_PUT */
	uint32_t before_id;	 /* of the newest version when it was checked; 0: there was none */
	uint8_t format;		 /* as lib/schema/schema.h numbers them */
	const char *schema;	 /* borrowed */
	uint32_t schema_len;
	uint32_t schema_id;	 /* SCHEMA_IMPORT */
	uint64_t deleted_serial; /* SCHEMA_PURGE */
	/* SCHEMA_REGISTER. The proposer has found that the schema with this id and hash has the
	 * same parsed form. If that schema still exists, the new version shares its id. */
	uint32_t equal_id;
	uint64_t equal_hash;
	const uint8_t *references; /* by metadata_put_reference(); borrowed */
	uint32_t references_len;
	const uint8_t *contract; /* SCHEMA_CONTRACT and SCHEMA_AMEND; borrowed */
	uint32_t contract_len;
	uint8_t config_mask, subject_mode, normalize; /* REGISTRY_CONFIG, with compatibility */
};

static_assert(GROUP_NAME_MAX <= TOPIC_NAME_MAX, "struct metadata_cmd.name must fit a group name");

/* As lib/schema/schema.h numbers them, and last that nothing was set, as of a new subject. */
#define METADATA_COMPATIBILITY_MAX 7U
#define METADATA_COMPATIBILITY_UNSET METADATA_COMPATIBILITY_MAX

/* The same of formats, from 1 on. */
#define METADATA_FORMAT_MAX 3U
/* The later formats need SCHEMA_REGISTER. */
#define METADATA_FORMAT_PUT_MAX 2U

static inline bool metadata_cmd_creates_mirror(const struct metadata_cmd *cmd)
{
	return cmd->kind == METADATA_CREATE_SET && cmd->link.serial;
}

/* Since SINCE_SAFE_TRASH, a purge that no user has requested has this name. */
#define METADATA_EVICTION "/evicted"

static inline bool metadata_kind_is_trash(enum metadata_kind kind)
{
	return kind >= METADATA_TRASH && kind <= METADATA_GROUP_PURGE;
}

/* Whether the command removes a topic or group for good. */
static inline bool metadata_kind_removes(enum metadata_kind kind)
{
	return kind == METADATA_DELETE || kind == METADATA_PURGE || kind == METADATA_GROUP_DELETE ||
	       kind == METADATA_GROUP_PURGE;
}

/* Appends the bytes. The caller asks buf_err(). */
void metadata_cmd_encode(const struct metadata_cmd *cmd, struct buf *out);
/*
 * Reads a command; the texts of its changes borrow data. 0, -EBADMSG (not a command), or
 * -EPROTONOSUPPORT (of a newer version, or with a setting or kind that this build does not know).
 */
MUST_CHECK int metadata_cmd_decode(const void *data, size_t len, struct metadata_cmd *ret);
/* "create" for METADATA_CREATE. */
const char *metadata_kind_name(enum metadata_kind kind);
/* Whether it is a command on subjects and their schemas, which are called by name. */
bool metadata_kind_is_subject(enum metadata_kind kind);
/* Whether the command registers a schema, and so carries its text. */
bool metadata_kind_has_schema(enum metadata_kind kind);
/* Whether it has the fields of SCHEMA_REGISTER. */
bool metadata_kind_has_references(enum metadata_kind kind);
bool metadata_kind_has_contract(enum metadata_kind kind);
/* Whether it is a command on groups: group_id counts, not topic_id. */
bool metadata_kind_is_group(enum metadata_kind kind);
/* The one of the two ids that counts. */
const uint8_t *metadata_cmd_id(const struct metadata_cmd *cmd);
void metadata_put_insync(struct buf *out, const struct metadata_insync *change);
/* idx: below cmd->insync_cnt. */
void metadata_get_insync(const struct metadata_cmd *cmd, unsigned idx, struct metadata_insync *ret);
void metadata_put_assign(struct buf *out, const struct metadata_assign *a);
/* idx: below cmd->assign_cnt. */
void metadata_get_assign(const struct metadata_cmd *cmd, unsigned idx, struct metadata_assign *ret);
void metadata_put_reference(struct buf *out, const struct metadata_reference *ref);
/* Takes the next reference of a list. Returns false at its end, or with an error in the cursor. */
bool metadata_next_reference(struct cursor *c, struct metadata_reference *ret);
/* Whether the bytes are a list of at most SCHEMA_DIRECT_MAX references. */
bool metadata_references_are_valid(const uint8_t *data, size_t len);

/* The pieces that snapshots share. get: errors stick in the cursor; -EPROTONOSUPPORT for a setting
 * that this build does not know. */
void metadata_get_str(struct cursor *c, size_t max, char *ret);
void metadata_put_change(struct buf *out, const struct setting_rules *rules,
			 const struct setting_change *change);
MUST_CHECK int metadata_get_change(struct cursor *c, const struct setting_rules *rules,
				   struct setting_change *ret);
/* Copies 16 bytes out of the cursor; zeros after an error. */
void metadata_put_members(struct buf *out, const struct raft_members *m);
void metadata_get_members(struct cursor *c, struct raft_members *ret);

#endif
