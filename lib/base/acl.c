#include "lib/base/acl.h"

#include <stddef.h>

const char *acl_op_name(enum acl_op op)
{
	static const char *const names[ACL_OP_END] = {
		[ACL_ALL] = "all",
		[ACL_READ] = "read",
		[ACL_WRITE] = "write",
		[ACL_CREATE] = "create",
		[ACL_DELETE] = "delete",
		[ACL_ALTER] = "alter",
		[ACL_DESCRIBE] = "describe",
		[ACL_CLUSTER_ACTION] = "cluster-action",
		[ACL_DESCRIBE_CONFIGS] = "describe-configs",
		[ACL_ALTER_CONFIGS] = "alter-configs",
		[ACL_IDEMPOTENT_WRITE] = "idempotent-write",
	};

	return (unsigned)op < ACL_OP_END ? names[op] : NULL;
}

const char *acl_resource_name(enum acl_resource type)
{
	switch (type) {
	case ACL_TOPIC:
		return "topic";
	case ACL_GROUP:
		return "group";
	case ACL_CLUSTER:
		return "cluster";
	case ACL_TRANSACTIONAL_ID:
		return "transactional-id";
	case ACL_SUBJECT:
		return "subject";
	case ACL_NONE:
		break;
	}
	return NULL;
}
