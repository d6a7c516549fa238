/*
 * Links and mirrors in the metadata, and the command that changes them.
 * docs/internals/mirrors.md has the reasons, and docs/internals/disk-format.md the
 * encoding.
 *
 * The metadata has no position of a mirror, because its log is the only checkpoint.
 *
 *   ACTIVE <--> PAUSED
 *      |          |     promote or failover
 *      v          v
 *      RELEASING        Imports are fenced. Each leader syncs its log and records the end, which
 *          |            makes that partition writable.
 *          v
 *      RELEASED         An ordinary topic that remembers where the source's records end.
 *
 * A *demotion* turns an ordinary topic into a mirror of its own former mirror:
 *
 *      CLOSING          Transactions can no longer commit. The decided ones finish.
 *         v
 *      SEALING          Writers are fenced. The leaders record their ends, and then the end of the
 *         |             records that the source has too. The rest is the *tail*. It is copied to
 *         v             a new topic, whose state is SAVING until it is complete.
 *      CUTTING          All replicas remove the tail.
 *         v
 *      ACTIVE
 */
#ifndef TOPICFS_METADATA_LINK_H
#define TOPICFS_METADATA_LINK_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

struct metadata;
struct metadata_topic;

/* Each broker runs one process for each link. */
#define LINK_CNT_MAX 64U
#define LINK_SETTINGS_MAX (256U * 1024U)
#define LINK_SOURCE_MAX 127U

enum link_state { LINK_NEW, LINK_RUNNING, LINK_PAUSED };

/* The commands that the controller carries out. A link runs one at a time. */
enum link_job_kind {
	JOB_NONE,
	JOB_CHECK,
	JOB_PROMOTE,
	JOB_FAILOVER,
	JOB_ACCEPT,
	JOB_VERIFY,
	JOB_LIST_ACLS,
	JOB_IMPORT_ACLS,
	JOB_REVERSE,
	JOB_DEMOTE,
	JOB_KIND_CNT,
};

/* The running command, or else the last one. */
struct link_job {
	uint64_t id; /* random */
	enum link_job_kind kind;
	uint32_t uid;
	int64_t began_ms;
	uint8_t *topics; /* owned; ascending topic IDs; none stands for all */
	uint32_t topic_cnt;
	int32_t err; /* -EINPROGRESS while it runs */
	char message[SENTENCE_MAX];
};

struct metadata_link {
	char name[TOPIC_NAME_MAX + 1];
	char source[LINK_SOURCE_MAX + 1]; /* the pinned cluster ID, or "" */
	uint64_t serial;		  /* the index of the command that created it */
	uint64_t version;		  /* the same of the last change of its settings */
	int64_t created_ms, changed_ms;
	uint32_t uid, gid; /* of its creator, who owns its mirrors */
	enum link_state state;
	char *settings; /* owned; see shared/mirror/link_settings.h */
	struct link_job job;
};

enum mirror_state {
	MIRROR_ACTIVE,
	MIRROR_PAUSED,
	MIRROR_RELEASING,
	MIRROR_RELEASED,
	MIRROR_CLOSING,
	MIRROR_SEALING,
	MIRROR_CUTTING,
	MIRROR_SAVING,
	MIRROR_STATE_CNT,
};

enum demotion_step { STEP_OPEN, STEP_SEALED, STEP_PLANNED, STEP_COMPARED, STEP_DONE };

/* Each field is valid from the step in its comment on. */
struct mirror_demotion {
	enum demotion_step step;
	/* SEALED: the log end, and the leader epoch then. Mirrored records get higher ones. */
	int64_t sealed_end;
	int32_t sealed_epoch;
	/* PLANNED: the end of what the source has copied from here, and the epochs that its last
	 * offset has here and on the source. */
	int64_t copied_end;
	int32_t copied_epoch, anchor_epoch;
	int64_t common_end; /* COMPARED: the start of the tail */
};

struct mirror_partition {
	/* If is_released, the offset after the mirrored ones, and the source's end as last seen
	 * (-1: unknown). If is_diverged, source_end is the first offset that the source has lost.
	 */
	int64_t end, source_end;
	/* A log that ends at this offset may skip to the source's log start; -1: none may. */
	int64_t gap_offset;
	/* The source's and the local leader epoch of the offset before `end`; -1: unknown. */
	int32_t source_epoch, local_epoch;
	bool is_released, is_diverged;
	struct mirror_demotion demotion;
};

/* Part of a topic that is or was a mirror. */
struct metadata_mirror {
	uint64_t link;	  /* a serial; once the topic is released, the link may be removed */
	uint64_t version; /* the index of the last command that changed this struct */
	char source[LINK_SOURCE_MAX + 1];
	/* Zeros if the source has no topic IDs. While SAVING, it is the local topic. */
	uint8_t source_id[16];
	uint8_t saved_id[16]; /* the topic with the tail of a demotion, or zeros */
	enum mirror_state state;
	bool is_failover; /* it was released by a failover */
	bool is_demoted;  /* it has begun as an ordinary topic */
	/* Every partition has all tombstones that the source had at this time. */
	int64_t synced_ms;
	struct mirror_partition *partitions; /* owned */
};

/* Each comment lists the fields of struct link_change that the action uses, besides `serial`. */
enum link_action {
	LINK_CREATE,	/* the command's name, uid and gid */
	LINK_DELETE,	/* fails with -EBUSY while the link has mirrors */
	LINK_CONFIGURE, /* text; fails with -EAGAIN unless id is the link's version */
	/* kind: an enum link_state. data: topic IDs, or none for the link itself. text: the command
	 * as it was written, for the audit log. */
	LINK_SET_STATE,
	LINK_PIN, /* text: the source's cluster ID; id as for LINK_CONFIGURE */
	/* id; kind: an enum link_job_kind; data and text as for LINK_SET_STATE; the command's uid.
	 * JOB_FAILOVER ends a running job, and releases its topics at once. */
	LINK_BEGIN,
	/* These two fail with -ESTALE unless the job with that id is running. */
	LINK_END,     /* id, err, text */
	LINK_RELEASE, /* id; data: ascending IDs of the topics to release */
	LINK_MARK,    /* data: marks. An outdated mark is ignored. */
	/* data: a local topic ID and the source's, for each topic. text: the source's cluster ID.
	 * It ignores the topics that are mirrors of the link already. */
	LINK_DEMOTE,
	LINK_ACTION_CNT,
};

/* A CREATE_SET with a serial creates a mirror of that link. Its data is the source's topic ID,
 * followed by a byte for each partition that is 1 if the source's log starts after offset 0. If its
 * kind is MIRROR_SAVING, the data is only the ID of the local topic whose tail it saves. */
struct link_change {
	enum link_action action;
	uint8_t kind;
	bool is_own; /* not stored: the link itself proposes this change of a topic */
	int32_t err;
	uint64_t serial, id;
	struct word text, data; /* borrowed */
};

enum mirror_mark_kind {
	/* From the leader of a RELEASING or SEALING mirror: end, source_end and both last epochs.
	 */
	MARK_END,
	MARK_DIVERGED, /* from the leader: source_end */
	MARK_GAP,      /* an operator has accepted a gap at `end`, and any missed tombstones */
	MARK_SYNCED,   /* for the whole topic; `end` is its new synced_ms */
	MARK_SEAL,     /* for a whole CLOSING topic whose version is at most `end` */
	MARK_COPIED,   /* the source's MARK_END: end, source_epoch, last_epoch */
	MARK_COMMON,   /* from the leader: `end` is the start of the tail */
	MARK_RENEW,    /* from the leader of a CUTTING mirror: it needs a new epoch */
	MARK_DONE,     /* from the leader: the tail is saved, or is cut on all in-sync replicas */
	MARK_KIND_CNT,
};

struct mirror_mark {
	uint8_t topic_id[16];
	uint32_t partition;
	enum mirror_mark_kind kind;
	int32_t epoch; /* a leader's mark needs its current epoch */
	int32_t source_epoch, last_epoch;
	int64_t end, source_end;
};
#define MIRROR_MARK_LEN 49U

/* Links in the order of their names; NULL past the last one. */
const struct metadata_link *metadata_link_at(const struct metadata *md, uint32_t idx);
const struct metadata_link *metadata_find_link(const struct metadata *md, const char *name);
const struct metadata_link *metadata_find_link_serial(const struct metadata *md, uint64_t serial);
/* Whether the topic is a mirror of that link, or is not completely released yet. */
bool metadata_is_mirror_of(const struct metadata_topic *t, uint64_t link);
/* Whether the job names the topic, or all topics. */
bool link_job_has(const struct link_job *job, const uint8_t topic_id[16]);
/* The command as a user writes it, without arguments. */
const char *link_job_name(enum link_job_kind kind);
const char *link_action_name(enum link_action action);

static inline bool mirror_is_importing(const struct metadata_mirror *m)
{
	return m->state == MIRROR_ACTIVE || m->state == MIRROR_PAUSED;
}

static inline bool mirror_is_demoting(const struct metadata_mirror *m)
{
	return m && m->state >= MIRROR_CLOSING && m->state <= MIRROR_CUTTING;
}

/* Whether every partition of a demoting topic has reached that step. */
bool mirror_has_reached(const struct metadata_topic *t, enum demotion_step step);
/* Whether a demoting topic waits for a new topic to save its tail in. */
bool mirror_needs_saving(const struct metadata *md, const struct metadata_topic *t);

void link_change_encode(const struct link_change *change, struct buf *out);
/* Fails with -EBADMSG, or with -EPROTONOSUPPORT for an unknown action. */
MUST_CHECK int link_change_decode(struct cursor *c, struct link_change *ret);
void mirror_mark_put(struct buf *out, const struct mirror_mark *m);
/* Takes the next mark. Returns false at the end, or with an error in the cursor. */
bool mirror_mark_next(struct cursor *c, struct mirror_mark *ret);

#endif
