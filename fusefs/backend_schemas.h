/*
 * The schema registry, as the mount uses it. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_SCHEMAS_H
#define TOPICFS_FUSEFS_BACKEND_SCHEMAS_H

#include "fusefs/backend.h"

/* A version of a subject. Its strings are borrowed until the next change. */
struct be_schema {
	uint32_t version, id;
	const char *format; /* "json" or "avro" */
	const char *text;
	size_t len;
	int64_t created_ms;
};

struct schema_backend {
	void *ctx;

	/* Find a subject by name, serial or index in name order. Return false if there is none. */
	bool (*subject_find)(void *ctx, const char *name, struct be_subject *ret);
	bool (*subject_by_serial)(void *ctx, uint64_t serial, struct be_subject *ret);
	bool (*subject_at)(void *ctx, uint32_t idx, struct be_subject *ret);
	/* The text of the subject's config. */
	int (*subject_text)(void *ctx, const char *subject, struct buf *out);
	/* Changes, as in topic_backend. The kernel has already checked the caller's permissions
	 * (default_permissions). */
	int (*subject_create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
			      struct completion *token, struct be_why *why);
	int (*subject_delete)(void *ctx, const char *name, struct completion *token,
			      struct be_why *why);
	int (*subject_perm)(void *ctx, const char *name, const struct be_perm *perm,
			    struct completion *token, struct be_why *why);
	/* A NULL text removes the config. */
	int (*subject_config)(void *ctx, const char *name, const char *text, size_t len,
			      struct completion *token, struct be_why *why);
	/* Finds the first version with this number or a higher one. */
	bool (*schema_from)(void *ctx, const char *subject, uint32_t version,
			    struct be_schema *ret);
	/* Registers a version. If id is 0, the broker assigns one. If format is "", it is detected
	 * from the text. Returns -ENODATA for incomplete text, -EBADMSG for an invalid schema,
	 * -EPERM if it is incompatible with earlier versions, or another errno with why. */
	int (*schema_put)(void *ctx, const char *subject, uint32_t version, uint32_t id,
			  const char *format, const char *text, size_t len,
			  struct completion *token, struct be_why *why);
	/* Checks the text against this version under the subject's compatibility setting. Fails
	 * like schema_put(). */
	int (*schema_check)(void *ctx, const char *subject, uint32_t version, const char *text,
			    size_t len, struct be_why *why);
	/* Unless is_permanent, the version is soft-deleted: its id stays valid. */
	int (*schema_delete)(void *ctx, const char *subject, uint32_t version, bool is_permanent,
			     struct completion *token, struct be_why *why);
	/* The first soft-deleted version from this serial on. *ret_subject has that version's
	 * serial, and the name and permissions that its subject had. */
	bool (*schema_deleted_from)(void *ctx, uint64_t serial, struct be_subject *ret_subject,
				    struct be_schema *ret);
	/* Permanently deletes a soft-deleted version. */
	int (*schema_purge)(void *ctx, const char *subject, uint64_t serial,
			    struct completion *token, struct be_why *why);
};

#endif
