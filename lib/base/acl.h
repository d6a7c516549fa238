/* The arguments of a permission check. raft/metadata/access/acls.h has the function that decides.
 */
#ifndef TOPICFS_BASE_ACL_H
#define TOPICFS_BASE_ACL_H

#include "lib/base/identity.h"

/* Kafka's numbers, except for ACL_SUBJECT. The metadata stores them. */
enum acl_resource {
	ACL_NONE = 0, /* no rule applies */
	ACL_TOPIC = 2,
	ACL_GROUP = 3,
	ACL_CLUSTER = 4,
	ACL_TRANSACTIONAL_ID = 5,
	ACL_SUBJECT = 64,
};

/* Kafka's numbers. The metadata stores them. */
enum acl_op {
	ACL_ALL = 2, /* in a check: chmod and chown */
	ACL_READ,
	ACL_WRITE,
	ACL_CREATE,
	ACL_DELETE,
	ACL_ALTER,
	ACL_DESCRIBE,
	ACL_CLUSTER_ACTION,
	ACL_DESCRIBE_CONFIGS,
	ACL_ALTER_CONFIGS,
	ACL_IDEMPOTENT_WRITE,
	ACL_OP_END,
};

/* Kafka's name for the only resource of type ACL_CLUSTER. */
#define ACL_CLUSTER_NAME "kafka-cluster"

/* In addition to MAY_READ and the like: the user must be the owner. */
enum { MAY_OWN = 8 };

struct acl_frozen;

struct acl_object {
	enum acl_resource type;
	const char *name; /* borrowed */
	uint32_t uid, gid, mode;
	const struct acl_frozen *frozen; /* borrowed; NULL unless it is in the trash */
};

/* A pointer to a temporary object for anything that has the fields name, uid, gid and mode. */
#define ACL_OBJECT(type, x)                                                                        \
	(&(struct acl_object){ (type), (x)->name, (x)->uid, (x)->gid, (x)->mode, NULL })
/* The same for a name that is to be created. */
#define ACL_NEW(kind, text) (&(struct acl_object){ .type = (kind), .name = (text) })

/* The object as allow.everyone.if.no.acl.found=false sees it: a topic, group, transactional ID or
 * subject has no mode bits for others. The fixed files of the mount keep theirs. */
static inline struct acl_object acl_effective(struct acl_object on, bool ignores_others)
{
	if (ignores_others && on.type && on.type != ACL_CLUSTER)
		on.mode &= ~07U;
	return on;
}

enum acl_verdict {
	ACL_DENIED_BY_CERTIFICATE, /* of a restricted client-only mount */
	ACL_DENIED_BY_RULE,
	ACL_DENIED_BY_MODE,
	ACL_ALLOWED_BY_MODE,
	ACL_ALLOWED_BY_RULE
};

static inline bool acl_is_allowed(enum acl_verdict verdict)
{
	return verdict >= ACL_ALLOWED_BY_MODE;
}

/* The words of cluster/acls and of error messages. Both return NULL for an unknown number. */
const char *acl_op_name(enum acl_op op);
const char *acl_resource_name(enum acl_resource type);

#endif
