/*
 * DescribeAcls, CreateAcls and DeleteAcls. A request's changes are one metadata command. The
 * response is written before the command is proposed, and is replaced if the command fails.
 *
 * Kafka has no resource type for schema subjects, so these requests never see their rules.
 */
#include "daemon/access/access_file.h"
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"
#include "raft/metadata/access/acls.h"

#include <errno.h>

/* Each enumeration in a filter has this value. */
#define ANY 1
/* The rules that the filters of one DeleteAcls may be compared with, in total. */
#define COMPARISONS_MAX (10U * ACL_CNT_MAX)

static void in_binding(struct call *q, struct acl_binding *ret)
{
	ret->type = in_i8(q);
	ret->name = in_text(q);
	ret->pattern = in_i8(q);
	ret->principal = in_text(q);
	ret->host = in_text(q);
	ret->op = in_i8(q);
	ret->permission = in_i8(q);
	in_tags(q);
}

static int8_t pattern_of(const struct acl_rule *rule)
{
	return rule->is_prefix ? PATTERN_PREFIXED : PATTERN_LITERAL;
}

static int8_t permission_of(const struct acl_rule *rule)
{
	return rule->is_deny ? PERMISSION_DENY : PERMISSION_ALLOW;
}

static bool matches_name(const struct acl_binding *f, const struct acl_rule *rule)
{
	size_t len = strlen(rule->name);

	if (f->pattern != ANY && f->pattern != PATTERN_MATCH && f->pattern != pattern_of(rule))
		return false;
	if (!f->name.text || word_is(f->name, rule->name))
		return true;
	/* This selects the rules that apply to a resource of that name. */
	if (f->pattern != PATTERN_MATCH)
		return false;
	return rule->is_prefix ? f->name.len >= len && !memcmp(f->name.text, rule->name, len)
			       : !strcmp(rule->name, "*");
}

static bool matches(const struct acl_binding *f, const struct acl_rule *rule)
{
	return rule->type != ACL_SUBJECT && (f->type == ANY || f->type == (int)rule->type) &&
	       (f->op == ANY || f->op == (int)rule->op) &&
	       (f->permission == ANY || f->permission == permission_of(rule)) &&
	       (!f->principal.text || word_is(f->principal, rule->principal)) &&
	       (!f->host.text || word_is(f->host, "*")) && matches_name(f, rule);
}

static bool has_unknown(const struct acl_binding *f)
{
	return f->type < ANY || f->op < ANY || f->pattern < ANY || f->pattern > PATTERN_PREFIXED ||
	       f->permission < ANY || f->permission > PERMISSION_ALLOW;
}

#define UNKNOWN_TEXT "the filter has an unknown value"

static void out_resource(struct call *q, const struct acl_rule *rule)
{
	out_i8(q, (int8_t)rule->type);
	out_str(q, rule->name);
	out_i8(q, pattern_of(rule));
}

static void out_entry(struct call *q, const struct acl_rule *rule)
{
	out_str(q, rule->principal);
	out_str(q, "*");
	out_i8(q, (int8_t)rule->op);
	out_i8(q, permission_of(rule));
	out_tags(q);
}

/* An array whose length is known only at its end. */
struct array {
	struct call q;
	struct buf items;
	int32_t cnt;
};

static void array_init(struct array *a, const struct call *q)
{
	*a = (struct array){ .q = *q };
	a->q.out = &a->items;
}

/* Writes the array and the tags that follow it, and makes it empty. */
static void array_flush(struct array *a, struct call *q)
{
	out_cnt(q, a->cnt);
	buf_put(q->out, a->items.data, a->items.len);
	q->out->err = q->out->err ?: a->items.err;
	out_tags(q);
	buf_fini(&a->items);
	array_init(a, q);
}

/* ---- DescribeAcls ---- */

static bool is_same_resource(const struct acl_rule *a, const struct acl_rule *b)
{
	return a->type == b->type && a->is_prefix == b->is_prefix && !strcmp(a->name, b->name);
}

void admin_describe_acls(struct request *r)
{
	struct acl_rule rule, last = { 0 };
	struct array resources, entries;
	struct acl_walk walk = { 0 };
	struct call *q = &r->q;
	struct acl_binding filter;
	int error;

	in_binding(q, &filter);
	if (q->in.err)
		return;
	error = admin_authorize(r, ACL_DESCRIBE, &r->why);
	out_i32(q, 0); /* throttle time */
	out_error(q, error ?: has_unknown(&filter) ? ERROR_INVALID_REQUEST : ERROR_NONE);
	out_str(q, error ? r->why.text : has_unknown(&filter) ? UNKNOWN_TEXT : NULL);
	array_init(&resources, q);
	array_init(&entries, q);
	while (!error && acls_next(host_access(r->host), &walk, &rule)) {
		if (!matches(&filter, &rule))
			continue;
		if (!is_same_resource(&rule, &last)) {
			if (resources.cnt++)
				array_flush(&entries, &resources.q);
			out_resource(&resources.q, &rule);
			last = rule;
		}
		out_entry(&entries.q, &rule);
		entries.cnt++;
	}
	if (resources.cnt)
		array_flush(&entries, &resources.q);
	array_flush(&resources, q);
}

/* ---- CreateAcls and DeleteAcls ---- */

static void out_result(struct call *q, int error, const char *message)
{
	out_error(q, error);
	out_str(q, error ? message : NULL);
}

/* Gives every item of the request the same error. */
static void fail_all(struct request *r, int error)
{
	struct call *q = &r->q;
	int32_t cnt;

	request_rewind(r);
	cnt = in_cnt(q);
	out_i32(q, 0); /* throttle time */
	out_cnt(q, cnt);
	for (; cnt > 0; cnt--) {
		out_result(q, error, *r->why.text ? r->why.text : "the change failed");
		if (q->key == API_DELETE_ACLS)
			out_cnt(q, 0);
		out_tags(q);
	}
	out_tags(q);
}

static void conclude(struct request *r)
{
	if (r->err)
		fail_all(r, admin_access_error(r->err));
}

static void create(struct call *q, const struct acl_binding *b, struct access_draft *d)
{
	char message[SENTENCE_MAX];
	struct acl_rule rule;
	int err = acl_from_binding(b, &rule, message) ?: acl_check_effect(&rule, message);

	if (!err)
		err = acl_check_intent(&rule, message);
	if (!err)
		acl_draft(d, &rule, false);
	out_result(q, err ? ERROR_INVALID_REQUEST : ERROR_NONE, message);
	out_tags(q);
}

static void remove_rule(struct array *removed, const struct acl_rule *rule, struct access_draft *d)
{
	/* access_propose() will reject the change, so its remainder would only waste memory. */
	if (d->changes[ACCESS_ACLS].len > ACCESS_COMMAND_MAX)
		return;
	acl_draft(d, rule, true);
	out_result(&removed->q, ERROR_NONE, NULL);
	out_resource(&removed->q, rule);
	out_entry(&removed->q, rule);
	removed->cnt++;
}

static void remove_matches(struct call *q, const struct acl_binding *filter, struct access_draft *d,
			   size_t *comparison_cnt)
{
	const struct access *a = host_access(d->host);
	struct acl_walk walk = { 0 };
	char message[SENTENCE_MAX];
	struct acl_rule rule;
	struct array removed;
	bool is_exact = !acl_from_binding(filter, &rule, message);

	array_init(&removed, q);
	*comparison_cnt += is_exact ? 0 : acls_cnt(a);
	if (has_unknown(filter)) {
		out_result(q, ERROR_INVALID_REQUEST, UNKNOWN_TEXT);
	} else if (!is_exact && *comparison_cnt > COMPARISONS_MAX) {
		out_result(q, ERROR_POLICY_VIOLATION,
			   "too many filters with wildcards; send this one in another request");
	} else {
		out_result(q, ERROR_NONE, NULL);
		if (is_exact && acls_has(a, &rule))
			remove_rule(&removed, &rule, d);
		while (!is_exact && acls_next(a, &walk, &rule))
			if (matches(filter, &rule))
				remove_rule(&removed, &rule, d);
	}
	array_flush(&removed, q);
}

void admin_change_acls(struct request *r)
{
	struct access_draft d = { .host = r->host, .uid = r->who.uid };
	int error = admin_authorize(r, ACL_ALTER, &r->why);
	size_t comparison_cnt = 0;
	struct call *q = &r->q;
	int32_t cnt;

	request_keep(r);
	cnt = admin_in_cnt(q);
	if (cnt > (int32_t)ACL_CNT_MAX)
		q->in.err = -EMSGSIZE;
	out_i32(q, 0); /* throttle time */
	out_cnt(q, cnt);
	for (; cnt > 0 && !q->in.err; cnt--) {
		struct acl_binding b;

		in_binding(q, &b);
		if (!error && q->key == API_CREATE_ACLS)
			create(q, &b, &d);
		else if (!error)
			remove_matches(q, &b, &d, &comparison_cnt);
	}
	out_tags(q);
	if (!q->in.err && error) {
		fail_all(r, error);
	} else if (!q->in.err) {
		int err = request_count(r, access_propose(&d, request_token(r), &r->why));

		r->is_changing = true;
		if (err == -EINPROGRESS)
			request_then(r, conclude);
		else if (err)
			fail_all(r, admin_access_error(err));
	}
	access_draft_fini(&d);
}
