/*
 * Frozen rules are a copy of the rules that applied to a topic or group when it was deleted. An
 * entry of the trash must pass both them and the current rules of its name.
 */
#ifndef TOPICFS_METADATA_ACCESS_FROZEN_H
#define TOPICFS_METADATA_ACCESS_FROZEN_H

#include "raft/metadata/access/acls.h"

/* Each entry has its own copy. A longer one loses its allow rules, or else denies everything. */
#define FROZEN_LEN_MAX 4096U

struct acl_frozen {
	uint16_t len;
	/* For each grant: a u32 with bit N if it allows operation N and bit 16 + N if it denies
	 * that operation, and the principal with a NUL. */
	uint8_t grants[];
};

/* Release the result with free(). It stops the process if there is no memory. */
struct acl_frozen *acls_freeze(const struct access *a, enum acl_resource type, const char *name);
/* Whether `name` lacks a deny rule that applies to the object. *ret is the rule to add. */
bool acls_find_lost_denial(const struct access *a, const struct acl_object *on, const char *name,
			   struct acl_rule *ret);

/* The encoding is a u16 length and the grants. The length 65535 stands for NULL. */
void frozen_encode(const struct acl_frozen *f, struct buf *out);
struct acl_frozen *frozen_decode(struct cursor *c);

#endif
