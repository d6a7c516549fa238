/* The broker's table of calls for permissions, users, ACLs and quotas. See backend.h. */
#ifndef TOPICFS_FUSEFS_BACKEND_ACCESS_H
#define TOPICFS_FUSEFS_BACKEND_ACCESS_H

#include "daemon/core/backend/backend.h"
#include "lib/base/acl.h"
#include "lib/base/word.h"

struct access_backend {
	void *ctx;
	/* Decides a permission. `want` has the MAY_* bits that are needed if no rule applies. */
	enum acl_verdict (*decide)(void *ctx, const struct be_caller *c,
				   const struct acl_object *on, enum acl_op op, unsigned want);
	/* Writes the error message for a denial. */
	void (*explain)(void *ctx, uint32_t uid, const struct acl_object *on, enum acl_op op,
			unsigned want, enum acl_verdict verdict, struct be_why *why);
	/* Whether the caller is a login that gets nothing from the mode bits for others, and sees
	 * only what it may describe. */
	bool (*confines)(void *ctx, const struct be_caller *c);
	/* Whether the user may describe the object. */
	bool (*shows)(void *ctx, const struct identity *who, const struct acl_object *on,
		      unsigned want);
	/* `table` is 0 for cluster/users, 1 for cluster/acls and 2 for cluster/quotas. */
	void (*print)(void *ctx, unsigned table, struct buf *out);
	/* Appends cluster/verifiers, or only its header. */
	void (*verifiers)(void *ctx, bool is_complete, struct buf *out);
	/* Applies whole lines as one change. The first of them is line `line_no` of the file.
	 * Returns 0, -EINPROGRESS (token), or an errno with why. */
	int (*write)(void *ctx, unsigned table, uint32_t uid, struct word text, size_t line_no,
		     struct completion *token, struct be_why *why);
	/* How much a user holds of what a key limits. It is 0 for a rate. */
	uint64_t (*used)(void *ctx, uint32_t uid, enum quota_key key);
	bool ignores_others; /* `decide` applies acl_effective() with this value */
};

#endif
