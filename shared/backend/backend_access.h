/* Permissions, users, ACLs and quotas, as the mount uses them. See backend.h. */
#ifndef TOPICFS_FUSEFS_BACKEND_ACCESS_H
#define TOPICFS_FUSEFS_BACKEND_ACCESS_H

#include "lib/base/acl.h"
#include "lib/base/word.h"
#include "shared/backend/backend.h"

/* Permissions, as acls_decide() describes them. `want` has the MAY_* bits that the user needs if no
 * rule applies. */
bool host_allows(const struct host *host, const struct identity *who, const struct acl_object *on,
		 enum acl_op op, unsigned want);
/* The verdict for a caller whose groups have not been looked up. */
enum acl_verdict host_decide_caller(const struct host *host, const struct be_caller *c,
				    const struct acl_object *on, enum acl_op op, unsigned want);
/* Writes a message that names the user, the operation, the resource and the reason of a denial. */
void host_explain(const struct host *host, uint32_t uid, const struct acl_object *on,
		  enum acl_op op, unsigned want, enum acl_verdict verdict, struct be_why *why);
/* Whether allow.everyone.if.no.acl.found is false. */
bool host_ignores_others(const struct host *host);
/* host_confines() for a caller: it gets nothing from the mode bits for others, and sees only what
 * it may describe. */
bool host_confines_caller(const struct host *host, const struct be_caller *c);

/* `table` is 0 for cluster/users, 1 for cluster/acls and 2 for cluster/quotas. */
void be_access_print(struct host *host, unsigned table, struct buf *out);
/* Appends cluster/verifiers, or only its header. */
void be_access_verifiers(struct host *host, bool is_complete, struct buf *out);
/* Applies whole lines as one change. The first of them is line `line_no` of the file. Returns 0,
 * -EINPROGRESS (token), or an errno with why. */
int be_access_write(struct host *host, unsigned table, uint32_t uid, struct word text,
		    size_t line_no, struct completion *token, struct be_why *why);
/* How much a user holds of what a key limits. It is 0 for a rate. */
uint64_t be_quota_used(struct host *host, uint32_t uid, enum quota_key key);

#endif
