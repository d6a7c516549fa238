/* Endpoints for cluster/acls. They parse and print its lines with the broker's own functions. */
#include "programs/http/access/table.h"
#include "programs/http/calls.h"
#include "raft/metadata/access/acls.h"

static bool put_rule(struct word line, struct buf *out)
{
	char message[SENTENCE_MAX];
	struct acl_rule rule;
	unsigned ops;

	if (acl_parse(line, &rule, &ops, message))
		return false;
	buf_printf(out, "\"permission\":\"%s\",\"principal\":", rule.is_deny ? "deny" : "allow");
	word_put(word_of(rule.principal), out);
	buf_printf(out, ",\"operation\":\"%s\",\"resource_type\":\"%s\",\"name\":",
		   acl_op_name((enum acl_op)__builtin_ctz(ops)), acl_resource_name(rule.type));
	word_put(word_of(rule.name), out);
	buf_printf(out, ",\"pattern_type\":\"%s\"", rule.is_prefix ? "prefixed" : "literal");
	return true;
}

bool call_acl_list(struct request *q, struct answer *a)
{
	return table_list(q, a, "acls", put_rule);
}

/* Returns whether the value is the second of two words. */
static bool take_choice(struct table_change *c, const char *field, const char *no, const char *yes)
{
	struct scan_value v;

	if (!scan_value(&c->scan, &v))
		return false;
	if (!scan_is(&v, no) && !scan_is(&v, yes))
		return table_fail(c, "%s must be \"%s\" or \"%s\"", field, no, yes);
	return scan_is(&v, yes);
}

static void take_operation(struct table_change *c, struct acl_rule *rule)
{
	struct scan_value v;

	if (!scan_value(&c->scan, &v))
		return;
	for (rule->op = ACL_ALL; rule->op < ACL_OP_END; rule->op++)
		if (scan_is(&v, acl_op_name(rule->op)))
			return;
	table_fail(c, "operation must be all, read, write, create, delete, alter, describe, "
		      "describe-configs, alter-configs, cluster-action or idempotent-write");
}

static void take_type(struct table_change *c, struct acl_rule *rule)
{
	struct scan_value v;

	if (!scan_value(&c->scan, &v))
		return;
	for (unsigned n = 0; n <= ACL_SUBJECT; n++) {
		rule->type = (enum acl_resource)n;
		if (acl_resource_name(rule->type) && scan_is(&v, acl_resource_name(rule->type)))
			return;
	}
	table_fail(c, "resource_type must be topic, group, transactional-id, subject or cluster");
}

static void take_rule(struct table_change *c, unsigned number)
{
	char message[SENTENCE_MAX];
	struct acl_rule rule = { 0 };
	struct scan_value field;
	bool has_permission = false;

	for (scan_open(&c->scan, '{'); scan_member(&c->scan, &field);) {
		has_permission |= scan_is(&field, "permission");
		if (scan_is(&field, "permission"))
			rule.is_deny = take_choice(c, "permission", "allow", "deny");
		else if (scan_is(&field, "principal"))
			table_take_string(c, "principal", ACL_PRINCIPAL_MAX, rule.principal);
		else if (scan_is(&field, "operation"))
			take_operation(c, &rule);
		else if (scan_is(&field, "resource_type"))
			take_type(c, &rule);
		else if (scan_is(&field, "name"))
			table_take_string(c, "name", TOPIC_NAME_MAX, rule.name);
		else if (scan_is(&field, "pattern_type"))
			rule.is_prefix = take_choice(c, "pattern_type", "literal", "prefixed");
		else
			table_fail(c, "unknown field; expected permission, principal, operation, "
				      "resource_type, name or pattern_type");
	}
	if (rule.type == ACL_CLUSTER && !*rule.name)
		memcpy(rule.name, ACL_CLUSTER_NAME, sizeof(ACL_CLUSTER_NAME));
	if (!has_permission || !rule.op || !rule.type || !*rule.name)
		table_fail(c, "rule %u: permission, operation, resource_type and name are required",
			   number);
	/* The broker cannot check the intent, because acl_print() escapes the names. */
	if (!c->scan.why &&
	    (acl_check(&rule, message) || (!c->is_removal && acl_check_intent(&rule, message))))
		table_fail(c, "rule %u: %s", number, message);
	if (c->scan.why)
		return;
	buf_put_str(&c->lines, c->is_removal ? "remove " : "");
	acl_print(&rule, &c->lines);
}

static bool change(struct request *q, struct answer *a, bool is_removal)
{
	struct table_change c;
	struct scan_value field;
	unsigned cnt = 0;

	table_begin(&c, q, is_removal);
	for (scan_open(&c.scan, '{'); scan_member(&c.scan, &field);) {
		if (!scan_is(&field, "acls"))
			table_fail(&c, "unknown field; expected acls, an array of rules");
		for (scan_open(&c.scan, '['); scan_element(&c.scan);) {
			take_rule(&c, ++cnt);
			if (c.lines.len > ATOMIC_WRITE_MAX)
				table_fail(&c, "too many rules");
		}
	}
	if (!cnt)
		table_fail(&c, "acls must have at least one rule");
	a->status = 204;
	return table_commit(&c, q, "cluster/acls", "rule");
}

bool call_acl_add(struct request *q, struct answer *a)
{
	return change(q, a, false);
}

bool call_acl_delete(struct request *q, struct answer *a)
{
	return change(q, a, true);
}
