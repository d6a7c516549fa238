/*
 * A line of cluster/acls is `allow|deny PRINCIPAL OPERATION[,...] TYPE [NAME]`. A name that ends in
 * "*" is a prefix. A backslash takes the next character literally.
 */
#include "raft/metadata/access/acls.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#define LINE_FORM "allow|deny PRINCIPAL OPERATION[,...] TYPE NAME"
#define EVERY_USER "User:*"
/* Names can have these characters, but they nearly always stand for a list, a pattern or quotes. */
#define SUSPECTS ",;*\"'"

struct field {
	char text[ACL_PRINCIPAL_MAX + 1];
	size_t len;	    /* may exceed the size of `text` */
	bool ends_in_star;  /* which has no backslash */
	size_t suspect_cnt; /* of SUSPECTS and a leading ".*" without a backslash */
};

static void take_field(struct word *line, struct field *ret)
{
	const char *at = line->text, *end = at + line->len;

	*ret = (struct field){ 0 };
	while (at < end && isblank((unsigned char)*at))
		at++;
	for (; at < end && !isblank((unsigned char)*at); at++) {
		ret->ends_in_star = *at == '*';
		ret->suspect_cnt += strchr(SUSPECTS, *at) != NULL;
		ret->suspect_cnt += !ret->len && at + 1 < end && !memcmp(at, ".*", 2);
		at += *at == '\\' && at + 1 < end;
		if (ret->len < ACL_PRINCIPAL_MAX)
			ret->text[ret->len] = *at;
		ret->len++;
	}
	*line = (struct word){ at, (size_t)(end - at) };
}

/* Ignores case, "-" and "_", so that Kafka's spellings such as DescribeConfigs work too. */
static bool is_spelling(struct word typed, const char *name)
{
	for (size_t i = 0; name && i < typed.len; i++) {
		name += *name == '-';
		if (typed.text[i] != '-' && typed.text[i] != '_' &&
		    (!*name || strncasecmp(typed.text + i, name++, 1) != 0))
			return false;
	}
	return name && !*name;
}

static int parse_ops(const char *text, unsigned *ret, char ret_message[SENTENCE_MAX])
{
	*ret = 0;
	do {
		struct word typed = { text, strcspn(text, ",") };
		unsigned op = ACL_ALL;

		while (op < ACL_OP_END && !is_spelling(typed, acl_op_name((enum acl_op)op)))
			op++;
		if (op == ACL_OP_END)
			return sentence_refuse(
				ret_message,
				"unknown operation \"%.*s\"; expected all, read, write, "
				"create, delete, alter, describe, describe-configs or "
				"alter-configs",
				(int)MIN(typed.len, (size_t)60), typed.text);
		*ret |= 1U << op;
		text += typed.len;
	} while (*text++);
	return 0;
}

static int parse_resource(const struct field *type, const struct field *name, struct acl_rule *ret,
			  char ret_message[SENTENCE_MAX])
{
	unsigned n = 0;

	while (n <= ACL_SUBJECT &&
	       !is_spelling(word_of(type->text), acl_resource_name((enum acl_resource)n)))
		n++;
	if (n > ACL_SUBJECT)
		return sentence_refuse(ret_message,
				       "unknown resource type \"%.60s\"; expected topic, group, "
				       "transactional-id, subject or cluster",
				       type->text);
	ret->type = (enum acl_resource)n;
	ret->is_prefix = name->ends_in_star && name->len > 1;
	if (name->len - ret->is_prefix > TOPIC_NAME_MAX)
		return sentence_refuse(ret_message, "a name is at most %d bytes long",
				       TOPIC_NAME_MAX);
	if (!name->len && n != ACL_CLUSTER)
		return sentence_refuse(ret_message, "the name is missing; * matches every name");
	if (name->len)
		memcpy(ret->name, name->text, name->len - ret->is_prefix);
	else
		snprintf(ret->name, sizeof(ret->name), ACL_CLUSTER_NAME);
	return 0;
}

int acl_parse(struct word line, struct acl_rule *ret, unsigned *ret_ops,
	      char ret_message[SENTENCE_MAX])
{
	struct field effect, principal, ops, type, name, rest;
	struct acl_rule rule = { .op = ACL_ALL };
	int r;

	if (memchr(line.text, 0, line.len))
		return sentence_refuse(ret_message, "the line is not text");
	take_field(&line, &effect);
	take_field(&line, &principal);
	take_field(&line, &ops);
	take_field(&line, &type);
	take_field(&line, &name);
	take_field(&line, &rest);
	rule.is_deny = !strcasecmp(effect.text, "deny");
	if ((!rule.is_deny && strcasecmp(effect.text, "allow") != 0) || !type.len || rest.len)
		return sentence_refuse(ret_message, "expected " LINE_FORM);
	if (principal.len > ACL_PRINCIPAL_MAX || ops.len > ACL_PRINCIPAL_MAX)
		return sentence_refuse(ret_message, "a field is at most %u bytes long",
				       ACL_PRINCIPAL_MAX);
	memcpy(rule.principal, principal.text, principal.len);
	rule.is_escaped = (!principal.suspect_cnt || !strcmp(principal.text, EVERY_USER)) &&
			  name.suspect_cnt == name.ends_in_star;
	r = parse_ops(ops.text, ret_ops, ret_message);
	if (!r)
		r = parse_resource(&type, &name, &rule, ret_message);
	if (!r)
		r = acl_check(&rule, ret_message);
	if (!r)
		*ret = rule;
	return r;
}

static bool has_every_user(const struct acl_rule *rule)
{
	return !strcmp(rule->principal, EVERY_USER);
}

static bool has_every_name(const struct acl_rule *rule)
{
	return !rule->is_prefix && !strcmp(rule->name, "*");
}

/* As a regular expression, this would match every name. */
static bool has_dot_star(const struct acl_rule *rule)
{
	return rule->is_prefix && !strcmp(rule->name, ".");
}

int acl_check_intent(const struct acl_rule *rule, char ret_message[SENTENCE_MAX])
{
	const char *in_user = has_every_user(rule) ? NULL : strpbrk(rule->principal, SUSPECTS);
	const char *at = in_user ?: has_every_name(rule) ? NULL : strpbrk(rule->name, SUSPECTS);

	if (has_dot_star(rule) && !rule->is_escaped)
		return sentence_refuse(
			ret_message, "'.*' would match only names that start with a dot; use * for "
				     "every name, or write \\.* in cluster/acls for that prefix");
	if (!at || rule->is_escaped)
		return 0;
	return sentence_refuse(
		ret_message,
		"'%.60s' would match only that exact text; %s, or write \\%c in cluster/acls if "
		"the name has this character",
		in_user ? rule->principal : rule->name,
		strchr(",;", *at)    ? "add one rule for each name"
		: strchr("\"'", *at) ? "remove the quotes"
		: in_user	     ? "use User:* or a Group"
				     : "use a prefix",
		*at);
}

static void put_field(struct buf *out, const char *text, bool is_wildcard)
{
	for (const char *at = text; *at; at++) {
		if (!is_wildcard && strchr(" \\" SUSPECTS, *at))
			buf_put_u8(out, '\\');
		buf_put_u8(out, (uint8_t)*at);
	}
}

void acl_print(const struct acl_rule *rule, struct buf *out)
{
	buf_put_str(out, rule->is_deny ? "deny " : "allow ");
	put_field(out, rule->principal, has_every_user(rule));
	buf_printf(out, " %s %s", acl_op_name(rule->op), acl_resource_name(rule->type));
	if (rule->type != ACL_CLUSTER || strcmp(rule->name, ACL_CLUSTER_NAME) != 0) {
		buf_put_str(out, has_dot_star(rule) ? " \\" : " ");
		put_field(out, rule->name, has_every_name(rule));
	}
	buf_put_str(out, rule->is_prefix ? "*\n" : "\n");
}
