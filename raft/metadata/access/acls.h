/*
 * The table of ACLs, and the function that decides every permission.
 *
 * A change is: u8 flags (1 removal, 2 deny, 4 prefix), u8 resource, u8 operation, then the
 * principal and the name, each as a length byte and that many bytes. Adding a rule twice, or
 * removing one that does not exist, changes nothing.
 */
#ifndef TOPICFS_METADATA_ACCESS_ACLS_H
#define TOPICFS_METADATA_ACCESS_ACLS_H

#include "lib/base/acl.h"
#include "lib/base/limits.h"
#include "raft/metadata/access/access.h"

/* Bounds the memory of the table, which is about 100 bytes per rule plus its texts. */
#define ACL_CNT_MAX 100000U
#define ACL_PRINCIPAL_MAX 255U

struct acl_rule {
	bool is_deny, is_prefix;
	bool is_escaped; /* from acl_parse(), for acl_check_intent(); not stored */
	enum acl_resource type;
	enum acl_op op;
	/* User:NAME, User:UID, User:*, Group:GID or NotGroup:GID */
	char principal[ACL_PRINCIPAL_MAX + 1];
	char name[TOPIC_NAME_MAX + 1]; /* the literal "*" matches every name */
};

extern const struct access_table_ops acls_ops;

/*
 * Decides whether a user may perform an operation. Root may do everything, and the owner of the
 * cluster may do everything on that resource. For all others a deny rule wins, then an allow rule,
 * and then the object's mode bits, of which the user needs `want` (MAY_*, or 0 for none).
 *
 * The user's groups are those of `who` and those in the table of users. If the former are unknown,
 * the result allows only what any groups would allow.
 */
enum acl_verdict acls_decide(const struct access *a, const struct identity *who,
			     const struct acl_object *on, enum acl_op op, unsigned want);

/* Whether a rule gives the name to other users, while this user has no rule to use it. */
bool acls_reserve_for_others(const struct access *a, const struct identity *who,
			     const struct acl_object *on);

/* The user's group that has `all` on the longest prefix of the name, or else the primary group. */
uint32_t acls_team(const struct access *a, const struct identity *who, enum acl_resource type,
		   const char *name);

/* Fails with -EINVAL and a message for a deny rule that no request would ever match. */
MUST_CHECK int acl_check_effect(const struct acl_rule *rule, char ret_message[SENTENCE_MAX]);
/* Fails with -EINVAL and a message if the rule cannot be stored. */
MUST_CHECK int acl_check(const struct acl_rule *rule, char ret_message[SENTENCE_MAX]);
void acl_put_change(struct buf *out, const struct acl_rule *rule, bool is_removal);

/* A position in a walk over all rules. It starts zeroed, and ends with any change. */
struct acl_walk {
	uint32_t pattern_idx, grant_idx, bit;
};
bool acls_next(const struct access *a, struct acl_walk *w, struct acl_rule *ret);
bool acls_has(const struct access *a, const struct acl_rule *rule);
uint32_t acls_cnt(const struct access *a);

/* acl_text.c: the lines of cluster/acls, such as `allow User:anna read topic billing.*`. */

/* The operations of a line are in *ret_ops, with one bit each. Fails with -EINVAL. */
MUST_CHECK int acl_parse(struct word line, struct acl_rule *ret, unsigned *ret_ops,
			 char ret_message[SENTENCE_MAX]);
/* Fails with -EINVAL and a message if a name in a new rule looks like a list, a pattern or quoted
 * text, and was not escaped. Stored rules and removals are exempt. */
MUST_CHECK int acl_check_intent(const struct acl_rule *rule, char ret_message[SENTENCE_MAX]);
/* Appends a line, with every escape that acl_check_intent() requires. */
void acl_print(const struct acl_rule *rule, struct buf *out);

/* acl_binding.c: a rule as Kafka's protocol has it. */

enum { PATTERN_MATCH = 2, PATTERN_LITERAL, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

/* A rule or a filter as a request has it. A NULL text in a filter matches anything. */
struct acl_binding {
	int8_t type, pattern, op, permission;
	struct word name, principal, host;
};

/* Fails with -EINVAL unless the binding is exactly one valid rule. */
MUST_CHECK int acl_from_binding(const struct acl_binding *b, struct acl_rule *ret,
				char ret_message[SENTENCE_MAX]);

#endif
