/*
 * What the mount asks of the broker. The composition root (daemon/broker/broker.c) fills the table;
 * fusefs never includes raft or replication.
 *
 * Everything runs on the one thread that owns the mount. A change that cannot be answered at once
 * returns -EINPROGRESS and is answered later through fs_on_done() with the token that was given.
 *
 * Topics and partitions are objects of the broker. A pointer to one stays good while the holder has
 * a ref of the topic; `deleted` says that the topic is gone (every later use is ESTALE).
 */
#ifndef TOPICFS_FUSEFS_BACKEND_H
#define TOPICFS_FUSEFS_BACKEND_H

#include "base/limits.h"
#include "replication/part.h"

struct be_caller {
	uint32_t uid, gid;
	int32_t pid;  /* the thread's, as FUSE tells it */
	int32_t tgid; /* its process; 0: not asked for */
};

/* A consumer group (docs/groups.md). As with topics: a pointer stays good while the holder has a
 * ref. */
struct be_group {
	char name[TOPIC_NAME_MAX + 1];
	uint8_t id[16];
	uint64_t serial; /* unique in this process; part of directory node ids */
	uint32_t uid, gid, mode;
	int64_t created_ms, changed_ms;
	int64_t max_poll_records; /* 0: no limit */
	bool counts_deliveries;	  /* max.deliveries is set: one read gives one record */
	bool deleted;
	unsigned refs;
};

/* A member that is connected: an open stream, or an open `join` that was written to. The broker's.
 */
struct be_member;

/* A partition that a member may read. */
struct be_share {
	struct be_partition *part; /* borrowed while the share is held */
	uint64_t since; /* the generation that gave it: another number is another holding of it */
	bool leaving;	/* nothing new is to be given; a record half given is finished */
};

/* Control files of a group that are written. */
enum be_group_file { BE_GROUP_COMMIT, BE_GROUP_SEEK, BE_GROUP_REJECT, BE_GROUP_OFFSET };

/* What was written to `join` first, and last ("": nothing else), and the line that was told last.
 */
struct be_joined {
	const char *first, *last, *line;
	size_t first_len, last_len, line_len;
};

/* A producer: topics/T/producers/ID. Stays what it is while it is open. */
struct be_producer {
	struct be_partition *part; /* its lines go there */
	bool is_spread;		   /* ... or wherever their keys say */
	struct be_partition *home; /* has its record; NULL: there is none yet */
	uint64_t size;		   /* bytes that have come from it, ever */
	int64_t written_ms;
	uint64_t session; /* of the open file that writes */
};

/* A directory in transactions/: a transactional id, or one session of it (ID@N). As with topics: a
 * pointer stays good while the holder has a ref. */
struct be_transaction {
	char name[TOPIC_NAME_MAX + 24];
	uint64_t serial;  /* unique; part of directory node ids. 0: of a session that was not looked
			   * up by name */
	uint64_t session; /* its number; 0: of an id */
	uint64_t current; /* number of the session that began last */
	uint64_t turn;	  /* how many transactions it has begun */
	int32_t tgid;	  /* of a session: the process that has begun it */
	uint32_t uid, gid, mode;
	int64_t changed_ms; /* of an open transaction: when it began */
	uint64_t bytes;	    /* that it keeps */
	bool deleted;	    /* or the session is over */
	unsigned refs;
	/* The mount's: of a session, the files that are written to, and the errno with which the
	 * last line of one was refused that was closed. */
	struct list files;
	int lost;
};

/* Which of all records that a producer sends to one partition a batch begins with. */
struct be_numbered {
	int64_t producer; /* -1: it does not say */
	uint32_t sequence;
	uint16_t epoch;	 /* of the producer; `producer` has it mixed in */
	bool is_checked; /* it comes from a Kafka producer, and may not skip numbers */
	bool is_once;	 /* also outside of transactions it is to be stored once */
};

/* A commit, as the next process is to find it. */
struct be_commit {
	uint64_t session, turn;
	int64_t number; /* of its batches; 0: it has nothing to write */
	uint64_t topic; /* serial; 0: it is written down before it is appended */
	uint32_t partition;
	int64_t from; /* the log's end before */
};

/* A subject of schemas, and a version of it. What they name is borrowed until the next change. */
struct be_subject {
	const char *name; /* NULL: none */
	uint64_t serial;  /* unique, on every broker the same */
	uint32_t uid, gid, mode;
	int64_t created_ms, changed_ms;
	bool has_config; /* something was set */
};

struct be_schema {
	uint32_t version, id;
	const char *format; /* "json" or "avro" */
	const char *text;
	size_t len;
	int64_t created_ms;
};

enum be_text {
	BE_TEXT_CONFIG, /* of a topic */
	BE_TEXT_STATUS, /* of a topic */
	BE_TEXT_BROKERS,
	BE_TEXT_CONTROLLER,
	BE_TEXT_PARTITIONS,
	BE_TEXT_JOBS, /* cluster/control, read */
	BE_TEXT_SCHEMAS,
	BE_TEXT_METRICS,
	BE_TEXT_GROUP_CONFIG,
	BE_TEXT_GROUP_STATE,
	BE_TEXT_GROUP_LAG,
};

/* Of what mounts hand on to the coordinator of groups: remote.h. */
enum remote_kind {
	REMOTE_REQUEST,
	REMOTE_FIRST, /* a request of a mount that has had no answer in this session */
	REMOTE_ANSWER,
	REMOTE_NOTICE,	/* a file that is polled has something */
	REMOTE_UNKNOWN, /* the session is not known here */
};

struct remote_head {
	enum remote_kind kind;
	uint64_t session; /* of the mount that hands on */
	uint64_t serial;  /* of the request */
	uint64_t oldest;  /* of its requests that are not answered yet */
};

struct be_perm {
	bool set_mode, set_uid, set_gid;
	uint32_t mode, uid, gid;
};

/* Whether a write to cluster/control is the command `unique`. Its reply is be_why.unique. */
static inline bool be_is_unique(const char *text, size_t len)
{
	return (len == 6 || len == 7) && !memcmp(text, "unique\n", len);
}

struct backend {
	void *ctx;
	struct parts *parts;
	int64_t (*now_ms)(void *ctx); /* CLOCK_REALTIME */

	/* Topics by name, serial, and in name order after a name ("" for the first). NULL: none. */
	struct be_topic *(*topic_find)(void *ctx, const char *name);
	struct be_topic *(*topic_by_serial)(void *ctx, uint64_t serial);
	struct be_topic *(*topic_next)(void *ctx, const char *after);
	/* Gives a ref back; the last one of a deleted topic frees it. */
	void (*topic_unref)(void *ctx, struct be_topic *t);

	/* Changes of the metadata. 0 done, -EINPROGRESS, or an errno with why. */
	int (*topic_create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
			    uint64_t token, struct be_why *why);
	int (*topic_delete)(void *ctx, struct be_topic *t, const struct be_caller *c,
			    uint64_t token, struct be_why *why);
	int (*topic_config)(void *ctx, struct be_topic *t, const struct be_caller *c,
			    const char *text, size_t len, uint64_t token, struct be_why *why);
	int (*topic_perm)(void *ctx, struct be_topic *t, const struct be_caller *c,
			  const struct be_perm *perm, uint64_t token, struct be_why *why);
	int (*cluster_control)(void *ctx, const struct be_caller *c, const char *text, size_t len,
			       uint64_t token, struct be_why *why);

	/* Appends the text to out. t is NULL where it is not a topic's. 0 or an errno. */
	int (*text)(void *ctx, enum be_text what, struct be_topic *t, struct buf *out);
	/* For statfs. */
	void (*space)(void *ctx, uint64_t *ret_total, uint64_t *ret_free);

	/* ---- Producers. In a cluster all calls but the first are for their owner ---- */
	/* The broker that owns them; 0: none does for the moment. is_asked: somebody waits for one.
	 */
	uint32_t (*producer_node)(void *ctx, bool is_asked);
	/* -ENOENT: no producer can have that name. -EAGAIN: the log is being recovered.
	 * -EINPROGRESS: producer_begin() first, as everywhere below. Others with why. */
	int (*producer_size)(void *ctx, struct be_topic *t, const char *name,
			     struct be_producer *ret, struct be_why *why);
	/* Those that have written, in the order of names; NULL: no more. */
	const char *(*producer_next)(void *ctx, struct be_topic *t, const char *after);
	/* writes: it begins a session, and others end. */
	/* session: one that has begun at another owner, and goes on; 0: a new one. */
	int (*producer_open)(void *ctx, struct be_topic *t, const char *name, bool writes,
			     uint64_t session, struct be_producer **ret, struct be_why *why);
	/* One that the process before has opened, in that session (0: to read). -ENOMEM. */
	int (*producer_resume)(void *ctx, struct be_topic *t, const char *name, uint64_t session,
			       struct be_producer **ret);
	void (*producer_close)(void *ctx, struct be_producer *p);
	/* -EINPROGRESS: the token comes back when the last call can be done again. */
	int (*producer_begin)(void *ctx, uint64_t token);
	/* The common case, whole lines at the end of what has come: they are stored, or nothing has
	 * changed and producer_write() is to be asked. */
	bool (*producer_append)(void *ctx, struct be_producer *p, uint64_t session, uint64_t pos,
				const char *data, size_t len);
	/* pos UINT64_MAX: at the end, not in a cluster. *ret_len: so much of it is stored, or was
	 * before. */
	int (*producer_write)(void *ctx, struct be_producer *p, uint64_t session, uint64_t pos,
			      const char *data, size_t len, size_t *ret_len, struct be_why *why);

	/* ---- Transactions: as topics ---- */
	/* -ENOENT; -ESTALE: a session that is over. */
	int (*transaction_find)(void *ctx, const char *name, struct be_transaction **ret);
	struct be_transaction *(*transaction_by_serial)(void *ctx, uint64_t serial);
	/* Ids alone. */
	struct be_transaction *(*transaction_next)(void *ctx, const char *after);
	void (*transaction_unref)(void *ctx, struct be_transaction *t);
	/* -EINPROGRESS: producer_begin() first. */
	int (*transaction_create)(void *ctx, const char *name, const struct be_caller *c,
				  uint32_t mode, struct be_why *why);
	int (*transaction_delete)(void *ctx, struct be_transaction *t, const struct be_caller *c,
				  struct be_why *why);
	/* Has ids that were made and removed on stable storage: 0, -EINPROGRESS (token). */
	int (*transaction_sync)(void *ctx, uint64_t token);
	/*
	 * The session that a file of t is written through, with a ref. begins: it is a new one, the
	 * caller's, and the one before is over. -EINPROGRESS: transaction_wait() first. c->tgid
	 * must be known.
	 */
	int (*transaction_open)(void *ctx, struct be_transaction *t, const struct be_caller *c,
				bool begins, struct be_transaction **ret, struct be_why *why);
	/* One that the process before has begun, or another broker; what it kept is gone.
	 * -EINPROGRESS as above. */
	int (*transaction_resume)(void *ctx, const char *id, uint64_t session, uint64_t turn,
				  int32_t tgid, struct be_transaction **ret);
	/* -EINPROGRESS: the token comes back when a commit is over. */
	int (*transaction_wait)(void *ctx, uint64_t token);
	/* `control` was closed: the session is over. */
	void (*transaction_end)(void *ctx, struct be_transaction *s);
	/* Whether it takes anything now; below the same refusals. */
	int (*transaction_check)(void *ctx, struct be_transaction *s, struct be_why *why);
	/* Whether there is room for all of these records: they may go to several partitions. */
	int (*transaction_room)(void *ctx, struct be_transaction *s, const struct record *recs,
				uint32_t cnt, struct be_why *why);
	/* Numbered records that come again are not kept twice. -ERANGE: some before them are
	 * missing. */
	int (*transaction_append)(void *ctx, struct be_transaction *s, struct be_partition *p,
				  const struct record *recs, uint32_t cnt,
				  const struct be_numbered *n, struct be_why *why);
	int (*transaction_append_lines)(void *ctx, struct be_transaction *s, struct be_partition *p,
					const struct iovec *iov, int iov_cnt, uint32_t cnt,
					struct be_why *why);
	/* -EAGAIN: logs are being recovered. */
	int (*transaction_offsets)(void *ctx, struct be_transaction *s, struct be_group *g,
				   const char *text, size_t len, struct be_why *why);
	/* timeout_ms 0: the default. */
	int (*transaction_begin)(void *ctx, struct be_transaction *s, int64_t timeout_ms,
				 struct be_why *why);
	/* Later sessions of the id get numbers that no other id has: base/producer_id.h. */
	int (*transaction_reserve)(void *ctx, struct be_transaction *s, struct be_why *why);
	/* Of the present transaction. by_other: not by the program whose it is, which is told. */
	int (*transaction_abort)(void *ctx, struct be_transaction *t, const struct be_caller *c,
				 bool by_other, struct be_why *why);
	/* Checks everything that can be checked; -EAGAIN as above. Then _commit() does it: 0,
	 * -EINPROGRESS (token), others: the transaction is as it was. */
	int (*transaction_prepare)(void *ctx, struct be_transaction *s, struct be_commit *ret,
				   struct be_why *why);
	int (*transaction_commit)(void *ctx, struct be_transaction *s, const struct be_commit *c,
				  uint64_t token, struct be_why *why);
	/* Whether a commit of the process before was done. */
	bool (*transaction_was_committed)(void *ctx, struct be_transaction *s,
					  const struct be_commit *c);
	/* The text of `state`. */
	int (*transaction_text)(void *ctx, struct be_transaction *t, struct buf *out);
	/* ---- Schemas ---- */
	/* Whether there is one of that name or serial; idx counts in the order of names. */
	bool (*subject_find)(void *ctx, const char *name, struct be_subject *ret);
	bool (*subject_by_serial)(void *ctx, uint64_t serial, struct be_subject *ret);
	bool (*subject_at)(void *ctx, uint32_t idx, struct be_subject *ret);
	/* The text of its config. */
	int (*subject_text)(void *ctx, const char *subject, struct buf *out);
	/* Changes, as of topics. Who may make them the kernel has checked, by default_permissions.
	 */
	int (*subject_create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
			      uint64_t token, struct be_why *why);
	int (*subject_delete)(void *ctx, const char *name, uint64_t token, struct be_why *why);
	int (*subject_perm)(void *ctx, const char *name, const struct be_perm *perm, uint64_t token,
			    struct be_why *why);
	/* text NULL: the file is removed. */
	int (*subject_config)(void *ctx, const char *name, const char *text, size_t len,
			      uint64_t token, struct be_why *why);
	/* The first version from that number on. */
	bool (*schema_from)(void *ctx, const char *subject, uint32_t version,
			    struct be_schema *ret);
	/* id 0: the broker assigns one. format "": the text tells. -ENODATA: it is not whole yet;
	 * -EBADMSG: it is no schema; -EPERM: it does not go with the versions before; others with
	 * why. */
	int (*schema_put)(void *ctx, const char *subject, uint32_t version, uint32_t id,
			  const char *format, const char *text, size_t len, uint64_t token,
			  struct be_why *why);
	/* Whether that text may follow this version, as the subject's config has it. As above. */
	int (*schema_check)(void *ctx, const char *subject, uint32_t version, const char *text,
			    size_t len, struct be_why *why);
	/* Unless is_permanent, the version is soft-deleted: its id stays valid. */
	int (*schema_delete)(void *ctx, const char *subject, uint32_t version, bool is_permanent,
			     uint64_t token, struct be_why *why);
	/* The first soft-deleted version from this serial on. *ret_subject has that version's
	 * serial, and the name and permissions that its subject had. */
	bool (*schema_deleted_from)(void *ctx, uint64_t serial, struct be_subject *ret_subject,
				    struct be_schema *ret);
	/* Permanently deletes a soft-deleted version. */
	int (*schema_purge)(void *ctx, const char *subject, uint64_t serial, uint64_t token,
			    struct be_why *why);

	/* ---- Groups in a cluster ---- */
	uint32_t node;	    /* this broker */
	int64_t timeout_ms; /* request.timeout.ms */
	/* The broker that coordinates the groups; 0: none does for the moment. */
	uint32_t (*coordinator)(void *ctx, bool is_asked);
	bool (*broker_is_live)(void *ctx, uint32_t node);
	/* To the mount of another broker, or of this one. May be lost. */
	void (*remote)(void *ctx, uint32_t node, const struct remote_head *head, const void *data,
		       size_t len);

	/* ---- Groups: as topics ---- */
	struct be_group *(*group_find)(void *ctx, const char *name);
	struct be_group *(*group_by_serial)(void *ctx, uint64_t serial);
	struct be_group *(*group_next)(void *ctx, const char *after);
	void (*group_unref)(void *ctx, struct be_group *g);
	int (*group_create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
			    uint64_t token, struct be_why *why);
	int (*group_delete)(void *ctx, struct be_group *g, const struct be_caller *c,
			    uint64_t token, struct be_why *why);
	int (*group_config)(void *ctx, struct be_group *g, const struct be_caller *c,
			    const char *text, size_t len, uint64_t token, struct be_why *why);
	int (*group_perm)(void *ctx, struct be_group *g, const struct be_caller *c,
			  const struct be_perm *perm, uint64_t token, struct be_why *why);
	/*
	 * A write to a control file; of BE_GROUP_OFFSET t and partition say which. Applied whole or
	 * not at all. c->tgid must be known. 0, -EINPROGRESS (token) or an errno with why.
	 */
	int (*group_write)(void *ctx, struct be_group *g, enum be_group_file file,
			   const struct be_caller *c, struct be_topic *t, uint32_t partition,
			   const char *text, size_t len, uint64_t token, struct be_why *why);
	/* 0: what was written of the group survives this broker. -EINPROGRESS: the token comes back
	 * when it does, or with -EHOSTUNREACH, where another broker coordinates it. -ENOMEM. */
	int (*group_keep)(void *ctx, struct be_group *g, uint64_t token);
	/* Everything committed in this group on stable storage: as fsync. */
	int (*group_fsync)(void *ctx, struct be_group *g, uint64_t token);
	/* config, state and lag (-EAGAIN: logs are being recovered); and one member by id ("self":
	 * the caller's own; c->tgid must be known). -ENOENT: no such member. */
	int (*group_text)(void *ctx, enum be_text what, struct be_group *g, struct buf *out,
			  struct be_why *why);
	int (*member_text)(void *ctx, struct be_group *g, const char *id, const struct be_caller *c,
			   struct buf *out);
	/* The id of the member behind *slot (UINT32_MAX: of the first) in the order of joining, and
	 * its slot; NULL: there is none. */
	const char *(*member_id_next)(void *ctx, struct be_group *g, uint32_t *slot);
	/* The text of offsets/T/P: empty where nothing is committed. */
	int (*offset_text)(void *ctx, struct be_group *g, struct be_topic *t, uint32_t partition,
			   struct buf *out, struct be_why *why);
	/* Whether anything of the topic, or of that partition, is committed: for listings. */
	bool (*has_offsets)(void *ctx, struct be_group *g, struct be_topic *t);
	bool (*has_offset)(void *ctx, struct be_group *g, struct be_topic *t, uint32_t partition);

	/* ---- Members ---- */
	/*
	 * Opens topics/T as a stream: joins. The topic need not exist: why says so then, for
	 * /errors. owner: the mount's, given back by fs_on_member(). -EACCES, -ENOENT (the group is
	 * gone), -ENOSPC, -ENOMEM.
	 */
	int (*member_open)(void *ctx, struct be_group *g, const char *topic,
			   const struct be_caller *c, void *owner, struct be_member **ret,
			   struct be_why *why);
	/*
	 * A write to `join`. *m NULL: joins, and *m is the member then; else the subscription
	 * changes, or (an empty line) it is a sign of life. Topics that do not exist as above.
	 * -EINVAL, -EEXIST, -EACCES, -ESTALE.
	 */
	int (*member_join)(void *ctx, struct be_group *g, const char *text, size_t len,
			   const struct be_caller *c, void *owner, struct be_member **m,
			   struct be_why *why);
	/* Its name, until the next call of this kind; "": it is none now. */
	const char *(*member_id)(void *ctx, const struct be_member *m);
	/* A stream that the process before has opened as the member of that id. -ENOENT: there is
	 * none of it. When all are back, the others are gone: members_resumed(). */
	int (*member_resume)(void *ctx, struct be_group *g, const char *id, const char *topic,
			     const struct be_caller *c, void *owner, struct be_member **ret);
	/* The same of `join`. */
	int (*member_rejoin)(void *ctx, struct be_group *g, const char *id,
			     const struct be_joined *was, const struct be_caller *c, void *owner,
			     struct be_member **ret);
	void (*members_resumed)(void *ctx);
	/* The file was closed (RELEASE). Frees m. */
	void (*member_close)(void *ctx, struct be_member *m);
	/*
	 * A read of its file begins, by that process: a sign of life, and the group is settled.
	 * -ESTALE with why: it was expelled (once: it has joined anew by then) or fenced (each
	 * time), or the group was deleted.
	 */
	int (*member_begin)(void *ctx, struct be_member *m, int32_t tgid, struct be_why *why);
	/* Whether member_begin() would refuse: poll says readable then. */
	bool (*member_refuses)(void *ctx, struct be_member *m);
	/* The read is parked; was interrupted while it was parked; is answered. */
	void (*member_waits)(void *ctx, struct be_member *m);
	void (*member_interrupted)(void *ctx, struct be_member *m);
	void (*member_answered)(void *ctx, struct be_member *m);
	/* Of `join`: appends the line of the present generation where it was not given yet (and
	 * counts it as given). -ENOMSG: there is none. */
	int (*member_line)(void *ctx, struct be_member *m, struct buf *out);
	bool (*member_has_line)(void *ctx, struct be_member *m);
	/* Of a stream: what it holds, up to max; returns how many there are. */
	unsigned (*member_shares)(void *ctx, struct be_member *m, struct be_share *ret,
				  unsigned max);
	/* Nothing of what it holds is at hand: -ENOMSG, it waits; -EACCES with why: its topic may
	 * not be read, and nothing will come. */
	int (*member_idle)(void *ctx, struct be_member *m, struct be_why *why);
	/*
	 * Where a share that is new to this stream begins: the committed offset, or by
	 * auto.offset.reset. 0; -ESTALE with why: retention removed it, or reset is none: said
	 * once, *ret is where it goes on. -EINPROGRESS: the group is about to commit there, and
	 * fs_on_member() says when it has. -EACCES, -EIO, -EAGAIN (cold).
	 */
	int (*member_position)(void *ctx, struct be_member *m, struct be_partition *p,
			       int64_t *ret_offset, struct be_why *why);
	/* The reader is told now that he goes on behind records of p that the group has not read.
	 * That counts for the group: nobody is told again. Adds to why where it is so with other
	 * partitions, too. */
	void (*member_resumes)(void *ctx, struct be_member *m, struct be_partition *p,
			       struct be_why *why);
	/* Whether the record at off, which has failed, is not to be given yet, where
	 * counts_deliveries. fs_on_member() says when to ask again. */
	bool (*member_rests)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
	/*
	 * The record at off is about to be given, where counts_deliveries. 0: it is counted;
	 * -ENOMSG: it is a dead letter now, and is passed; -EINPROGRESS: it is counted, and
	 * -EBUSY: it becomes a letter; fs_on_member() says when to try again; others: not given.
	 */
	int (*member_deliver)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off,
			      struct be_why *why);
	/* Records before off are given now (before the answer). An error of `on-read`: not given.
	 */
	int (*member_given)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off,
			    struct be_why *why);
	/* Records before off were dealt with: committed in `next-read`, and what waits for it is
	 * handed over. What could not be committed is tried again with the next. */
	void (*member_dealt)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
	/* The member has processed all of p, and compaction removed the records just before off,
	 * the log end. Commits off unless the group commits manually. */
	void (*member_drained)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
};

#endif
