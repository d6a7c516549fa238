/* The file cluster/acls. */
#include "daemon/access/access_file.h"
#include "raft/metadata/access/acls.h"

#include <errno.h>

void acl_draft(struct access_draft *d, const struct acl_rule *rule, bool is_removal)
{
	if (!is_removal && !strncmp(rule->principal, "User:", 5))
		access_adopt_account(d, rule->principal + 5);
	acl_put_change(&d->changes[ACCESS_ACLS], rule, is_removal);
}

static int parse(struct access_draft *d, struct word line, bool is_removal,
		 char ret_message[SENTENCE_MAX])
{
	struct acl_rule rule;
	unsigned ops;
	int r = acl_parse(line, &rule, &ops, ret_message);

	for (; !r && ops; ops &= ops - 1) {
		rule.op = (enum acl_op)__builtin_ctz(ops);
		/* A mistyped removal must not look like a revoked permission. */
		if (is_removal && !acls_has(host_access(d->host), &rule))
			return sentence_fail(ret_message, -ENOENT,
					     "there is no such rule for the operation %s",
					     acl_op_name(rule.op));
		if (!is_removal &&
		    (acl_check_effect(&rule, ret_message) || acl_check_intent(&rule, ret_message)))
			return -EINVAL;
		acl_draft(d, &rule, is_removal);
	}
	return r;
}

static void print(const struct access *a, struct buf *out)
{
	struct acl_walk w = { 0 };
	struct acl_rule rule;

	while (acls_next(a, &w, &rule))
		acl_print(&rule, out);
}

const struct access_file acl_file = {
	.parse = parse,
	.print = print,
	.words = "x|remove|allow|deny|User:x|NotGroup:1|all|read|write|create|delete|alter-configs|"
		 "describe-configs|cluster-action|idempotent-write|topic|group|transactional-id|"
		 "subject|kafka-cluster",
	.endings =
		"| x| topic x| cluster| all cluster| User:x all cluster| deny User:x all cluster",
};
