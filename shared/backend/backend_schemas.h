/*
 * The schema registry, as the mount uses it. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_SCHEMAS_H
#define TOPICFS_FUSEFS_BACKEND_SCHEMAS_H

#include "lib/base/word.h"
#include "shared/backend/backend.h"

struct metadata;
struct metadata_cmd;

/* A version of a subject. Its strings are borrowed until the next change. */
struct be_schema {
	uint32_t version, id;
	const char *format; /* "json", "avro" or "protobuf" */
	const void *stored; /* for schema_print() */
	int64_t created_ms;
};

enum be_schema_view {
	BE_SCHEMA_TEXT,
	BE_SCHEMA_REFERENCES,
	BE_SCHEMA_DESCRIPTOR,
	BE_SCHEMA_CONTRACT
};

struct be_reference {
	struct word name, subject;
	uint32_t version; /* 0: the latest */
};

/* A schema that a client has written. Everything is borrowed. */
struct be_schema_text {
	const char *subject;
	uint32_t version, id; /* 0: none is given */
	const char *format;   /* "": detect it */
	struct word text;
	const struct be_reference *references;
	uint32_t reference_cnt;
	struct word contract;	 /* a JSON object with metadata and ruleSet, or empty */
	struct be_caller caller; /* must be able to read the references */
	bool is_copy;  /* another registry has accepted it, so its compatibility is not checked */
	bool is_exact; /* a lookup does not fall back to a version without a contract */
	struct metadata *rehearsal; /* if set, this metadata_copy() is read and changed instead */
};

/* Find a subject by name, serial or index in name order. Return false if there is none. */
bool be_subject_find(struct host *host, const char *name, struct be_subject *ret);
bool be_subject_by_serial(struct host *host, uint64_t serial, struct be_subject *ret);
bool be_subject_at(struct host *host, uint32_t idx, struct be_subject *ret);
/* The text of the subject's config. Here and in be_subject_config(), "" means the global one. */
int be_subject_text(struct host *host, const char *subject, struct buf *out);
/* Changes, as for topics. permission.c has already checked the caller. */
int be_subject_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		      struct completion *token, struct be_why *why);
int be_subject_delete(struct host *host, uint32_t uid, const char *name, struct completion *token,
		      struct be_why *why);
int be_subject_perm(struct host *host, uint32_t uid, const char *name, const struct be_perm *perm,
		    struct completion *token, struct be_why *why);
/* A NULL text removes the config. */
int be_subject_config(struct host *host, uint32_t uid, const char *name, const char *text,
		      size_t len, struct completion *token, struct be_why *why);
/* Finds the first version with this number or a higher one. */
bool be_schema_from(struct host *host, const char *subject, uint32_t version,
		    struct be_schema *ret);
int be_schema_print(struct host *host, const struct be_schema *schema, enum be_schema_view view,
		    struct buf *out);
/* Registers a version. Without an id, the broker assigns one. Returns -ENODATA for incomplete text,
 * -EBADMSG for an invalid schema, -EPERM if it is incompatible with earlier versions or the mode
 * forbids it, or another errno with why. */
int be_schema_put(struct host *host, const struct be_schema_text *sent, struct completion *token,
		  struct be_why *why);
/* Checks the text against its version under the subject's compatibility setting or, without a
 * version, as be_schema_put() would. Requires write permission. Fails like be_schema_put(). */
int be_schema_check(struct host *host, const struct be_schema_text *sent, struct be_why *why);
/* Appends the line of the subject's version that equals the text, if there is one. Requires read
 * permission. With a version, only that one is compared, and not its contract. After -EAGAIN,
 * another call continues the search. */
int be_schema_look_up(struct host *host, const struct be_schema_text *sent, bool with_deleted,
		      struct buf *out, struct be_why *why);
/* Compares another registry's schema with a stored version of sent->subject that has its id, and
 * gives the id the contract if it has none. Fails with -EEXIST if they differ, with -EAGAIN like
 * be_schema_look_up(), or like be_schema_put(). */
int be_schema_reconcile(struct host *host, const struct be_schema_text *sent, const void *stored,
			struct completion *token, struct be_why *why);
/* Applies a command to a metadata_copy(), and fails as its proposal would. */
int be_schema_rehearse(struct host *host, struct metadata *copy, struct metadata_cmd *cmd,
		       struct be_why *why);
/* Unless is_permanent, the version is soft-deleted: its id stays valid. */
int be_schema_delete(struct host *host, uint32_t uid, const char *subject, uint32_t version,
		     bool is_permanent, struct completion *token, struct be_why *why);
/* The first soft-deleted version from this serial on. *ret_subject has that version's serial, and
 * the name and permissions that its subject had. */
bool be_schema_deleted_from(struct host *host, uint64_t serial, struct be_subject *ret_subject,
			    struct be_schema *ret);
/* The lines of cluster/schemas that have this subject, or this id. */
int be_schema_subject_text(struct host *host, const char *subject, struct buf *out);
int be_schema_id_text(struct host *host, uint32_t id, struct buf *out);
/* One line for each soft-deleted version. */
int be_schema_deleted_text(struct host *host, struct buf *out);
/* Permanently deletes a soft-deleted version. */
int be_schema_purge(struct host *host, uint32_t uid, const char *subject, uint64_t serial,
		    struct completion *token, struct be_why *why);

#endif
