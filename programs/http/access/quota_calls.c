/* Endpoints for cluster/quotas. They parse and print its lines with the broker's own functions. */
#include "programs/http/access/table.h"
#include "programs/http/calls.h"
#include "raft/metadata/access/quotas.h"

/* A default has a field of its own, so that no name has a special meaning. */
static const struct {
	const char *named, *by_default;
} fields[QUOTA_DIMENSION_CNT] = {
	[QUOTA_USER] = { "user", "default_user" },
	[QUOTA_CLIENT] = { "client_id", "default_client_id" },
};

static bool put_quota(struct word line, struct buf *out)
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX], message[SENTENCE_MAX];
	const char *comma = "";
	struct quota quota;

	if (quota_parse(line, false, names, &quota, message))
		return false;
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		if (quota.entity[d].scope == QUOTA_DEFAULT)
			buf_printf(out, "\"%s\":true,", fields[d].by_default);
		if (quota.entity[d].scope != QUOTA_NAMED)
			continue;
		buf_printf(out, "\"%s\":", fields[d].named);
		word_put(quota.entity[d].name, out);
		buf_put_u8(out, ',');
	}
	buf_put_str(out, "\"limits\":{");
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		if (!(quota.set >> key & 1))
			continue;
		buf_printf(out, "%s\"%s\":%llu", comma, quota_key_name(key),
			   (unsigned long long)quota.values[key]);
		comma = ",";
	}
	buf_put_u8(out, '}');
	return true;
}

bool call_quota_list(struct request *q, struct answer *a)
{
	return table_list(q, a, "quotas", put_quota);
}

static void take_limits(struct table_change *c, struct quota *quota)
{
	struct scan_value field, null;

	for (scan_open(&c->scan, '{'); scan_member(&c->scan, &field);) {
		unsigned key = 0;

		while (key < QUOTA_KEY_CNT && !scan_is(&field, quota_key_name(key)))
			key++;
		if (key == QUOTA_KEY_CNT || (quota->set | quota->removed) >> key & 1)
			table_fail(c, "unknown or repeated limit; expected " QUOTA_KEY_NAMES);
		else if (scan_peek(&c->scan) == 'n' && scan_value(&c->scan, &null))
			quota->removed |= 1U << key;
		else if (table_take_number(c, quota_key_name(key), INT64_MAX, &quota->values[key]))
			quota->set |= 1U << key;
	}
}

/* Returns false if the field is not a part of the entity. The entity borrows from `names`. */
static bool take_entity(struct table_change *c, const struct scan_value *field,
			char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX + 1], struct quota *quota)
{
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		bool is_named = scan_is(field, fields[d].named);
		struct scan_value v;

		if (!is_named && !scan_is(field, fields[d].by_default))
			continue;
		if (quota->entity[d].scope)
			table_fail(c, "only one of %s and %s is allowed", fields[d].named,
				   fields[d].by_default);
		else if (is_named &&
			 table_take_string(c, fields[d].named, QUOTA_NAME_MAX, names[d]))
			quota->entity[d] = (struct quota_name){ QUOTA_NAMED, word_of(names[d]) };
		else if (scan_value(&c->scan, &v) && v.type == SCAN_BOOL && *v.text == 't')
			quota->entity[d].scope = QUOTA_DEFAULT;
		else
			table_fail(c, "%s must be true or absent", fields[d].by_default);
		return true;
	}
	return false;
}

static bool change(struct request *q, struct answer *a, bool is_removal)
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX + 1], message[SENTENCE_MAX];
	struct quota quota = { .removed = is_removal ? QUOTA_ALL_KEYS : 0 };
	struct table_change c;
	struct scan_value field;

	table_begin(&c, q, is_removal);
	for (scan_open(&c.scan, '{'); scan_member(&c.scan, &field);) {
		if (!is_removal && scan_is(&field, "limits"))
			take_limits(&c, &quota);
		else if (!take_entity(&c, &field, names, &quota))
			table_fail(&c,
				   "unknown field; expected %suser, default_user, client_id or "
				   "default_client_id",
				   is_removal ? "" : "limits, ");
	}
	if (!quota.set && !quota.removed)
		table_fail(&c, "limits must have at least one key");
	/* No user can have this name, so the limit would silently have no effect. */
	if (quota.set && word_is(quota.entity[QUOTA_USER].name, "*"))
		table_fail(&c, "no user is named \"*\"; set default_user for the default");
	if (quota_check(&quota, message))
		table_fail(&c, "%s", message);
	if (!c.scan.why)
		quota_print(&quota, &c.lines);
	a->status = 204;
	return table_commit(&c, q, "cluster/quotas", NULL);
}

bool call_quota_put(struct request *q, struct answer *a)
{
	return change(q, a, false);
}

bool call_quota_delete(struct request *q, struct answer *a)
{
	return change(q, a, true);
}
