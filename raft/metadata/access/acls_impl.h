/* Internal declarations of acls.c, for frozen.c and scope.c. */
#ifndef TOPICFS_METADATA_ACCESS_ACLS_IMPL_H
#define TOPICFS_METADATA_ACCESS_ACLS_IMPL_H

#include "raft/metadata/access/frozen.h"

/* The rules of a principal are a set of bits. Frozen rules store them. */
#define DENY_SHIFT 16U
#define DENY_BITS (UINT32_MAX << DENY_SHIFT)
#define ALLOW_READ_BITS (1U << ACL_ALL | 1U << ACL_READ)
#define DENY_READ_BITS ((ALLOW_READ_BITS | 1U << ACL_DESCRIBE) << DENY_SHIFT)
static_assert(ACL_OP_END <= DENY_SHIFT, "allow and deny rules have separate bits");

typedef bool acl_grant_fn(void *ctx, const char *principal, uint32_t bits);

/* Calls fn for the object's current and frozen grants, until it returns true. */
bool acls_find_grant(const struct access *a, const struct acl_object *on, acl_grant_fn *fn,
		     void *ctx);
/* The operations that rules for this principal or for all users deny, with one bit each. */
uint32_t acls_denied_ops(const struct access *a, enum acl_resource type, const char *name,
			 const char *principal);

/* Returns the principal of the grant at *pos and advances, or returns NULL. f may be NULL. */
static inline const char *frozen_next(const struct acl_frozen *f, size_t *pos, uint32_t *ret_bits)
{
	const char *principal;

	if (!f || *pos == f->len)
		return NULL;
	*ret_bits = le32_load(f->grants + *pos);
	principal = (const char *)f->grants + *pos + 4;
	*pos += 4 + strlen(principal) + 1;
	return principal;
}

#endif
