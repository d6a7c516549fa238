/*
 * DescribeClientQuotas and AlterClientQuotas. The valid entries of an AlterClientQuotas request
 * become one command. Validation depends only on the request, so it is repeated for the response.
 */
#include "daemon/access/quota_file.h"
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"

#include <errno.h>
#include <stdio.h>

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_SPECIFIED };

/* The entity types that Kafka has and topicfs does not. They never match. */
#define DIMENSION_IP QUOTA_DIMENSION_CNT

struct filter {
	struct {
		bool is_used, matches_any;
		struct quota_name name;
	} v[DIMENSION_IP + 1];
	bool is_strict;
};

static int invalid(const char *text, char ret_message[SENTENCE_MAX])
{
	sentence_refuse(ret_message, "%s", text);
	return ERROR_INVALID_REQUEST;
}

static struct quota_name name_of(struct word w)
{
	return (struct quota_name){ w.text ? QUOTA_NAMED : QUOTA_DEFAULT, w };
}

/* ---- DescribeClientQuotas ---- */

static int add_component(struct filter *f, struct word type, int8_t match, struct word name,
			 char ret_message[SENTENCE_MAX])
{
	unsigned d = quota_dimension_find(type);

	if (d == DIMENSION_IP && !word_is(type, "ip")) {
		sentence_refuse(ret_message, "the entity type must be user, client-id or ip");
		return type.len ? ERROR_UNSUPPORTED_VERSION : ERROR_INVALID_REQUEST;
	}
	if (f->v[d].is_used)
		return invalid("an entity type occurs twice in the filter", ret_message);
	if (match < MATCH_EXACT || match > MATCH_SPECIFIED || (match == MATCH_EXACT) != !!name.text)
		return invalid("the match type is unknown, or does not fit the name", ret_message);
	f->v[d].is_used = true;
	f->v[d].matches_any = match == MATCH_SPECIFIED;
	f->v[d].name = name_of(name);
	if (f->v[DIMENSION_IP].is_used && (f->v[QUOTA_USER].is_used || f->v[QUOTA_CLIENT].is_used))
		return invalid("ip cannot be combined with user or client-id", ret_message);
	return ERROR_NONE;
}

static bool matches(const struct filter *f, const struct quota *q)
{
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		const struct quota_name *has = &q->entity[d], *wanted = &f->v[d].name;

		if (!f->v[d].is_used ? f->is_strict && has->scope
		    : f->v[d].matches_any
			    ? !has->scope
			    : has->scope != wanted->scope || word_compare(has->name, wanted->name))
			return false;
	}
	return !f->v[DIMENSION_IP].is_used;
}

static void out_quota(struct call *q, const struct quota *entry)
{
	out_cnt(q, !!entry->entity[QUOTA_USER].scope + !!entry->entity[QUOTA_CLIENT].scope);
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		if (!entry->entity[d].scope)
			continue;
		out_str(q, quota_dimension_name(d));
		out_text(q, entry->entity[d].scope == QUOTA_NAMED ? entry->entity[d].name
								  : (struct word){ 0 });
		out_tags(q);
	}
	out_cnt(q, __builtin_popcount(entry->set));
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		double value = (double)entry->values[key];

		if (!(entry->set >> key & 1))
			continue;
		out_str(q, quota_key_name(key));
		out_i64(q, (int64_t)le64_load(&value));
		out_tags(q);
	}
	out_tags(q);
}

void admin_describe_quotas(struct request *r)
{
	const struct access *a = host_access(r->host);
	char *message = r->why.text;
	int error = admin_authorize(r, ACL_DESCRIBE_CONFIGS, &r->why);
	const struct quota *entry;
	struct filter f = { 0 };
	struct call *q = &r->q;
	int32_t cnt;

	for (cnt = admin_in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word type = in_text(q);
		int8_t match = in_i8(q);
		struct word name = in_text(q);

		in_tags(q);
		error = error ? error : add_component(&f, type, match, name, message);
	}
	f.is_strict = in_i8(q);
	out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_str(q, error ? message : NULL);
	cnt = 0;
	for (uint32_t i = 0; !error && (entry = quotas_at(a, i)); i++)
		cnt += matches(&f, entry);
	out_cnt(q, error ? -1 : cnt);
	for (uint32_t i = 0; !error && (entry = quotas_at(a, i)); i++)
		if (matches(&f, entry))
			out_quota(q, entry);
	out_tags(q);
}

/* ---- AlterClientQuotas ---- */

static int add_name(struct quota *to, struct word type, struct word name,
		    char ret_message[SENTENCE_MAX])
{
	enum quota_dimension d = quota_dimension_find(type);

	if (d == QUOTA_DIMENSION_CNT)
		return invalid("topicfs supports only the entity types user and client-id",
			       ret_message);
	if (to->entity[d].scope)
		return invalid("an entity type occurs twice", ret_message);
	to->entity[d] = name_of(name);
	return ERROR_NONE;
}

static int add_op(struct quota *to, struct word name, double value, bool is_removal,
		  char ret_message[SENTENCE_MAX])
{
	enum quota_key key = 0;

	/* As in Kafka, removing a key that is not set succeeds, even if the key is unknown. */
	if (quota_key_find(name, &key, ret_message))
		return is_removal ? ERROR_NONE : ERROR_INVALID_REQUEST;
	if ((to->set | to->removed) >> key & 1)
		return invalid("a key occurs twice", ret_message);
	if (is_removal) {
		to->removed |= 1U << key;
		return ERROR_NONE;
	}
	if (!(value >= 0 && value <= 0x1p63) || (double)(uint64_t)value != value) {
		sentence_refuse(ret_message, "%s must be a whole number from %d to %lld",
				quota_key_name(key), quota_is_rate(key), (long long)INT64_MAX);
		return ERROR_INVALID_REQUEST;
	}
	to->set |= 1U << key;
	to->values[key] = MIN((uint64_t)value, (uint64_t)INT64_MAX);
	return ERROR_NONE;
}

/* Decodes and validates one entry. Returns a Kafka error. */
static int in_entry(struct call *q, struct quota *ret, char ret_message[SENTENCE_MAX])
{
	int error = ERROR_NONE;

	*ret = (struct quota){ 0 };
	for (int32_t cnt = admin_in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word type = in_text(q), name = in_text(q);

		in_tags(q);
		if (!type.text)
			q->in.err = -EBADMSG;
		error = error ? error : add_name(ret, type, name, ret_message);
	}
	for (int32_t cnt = admin_in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word name = in_text(q);
		uint64_t bits = (uint64_t)in_i64(q);
		bool is_removal = in_i8(q);
		double value;

		in_tags(q);
		le64_store(&value, bits);
		error = error ? error : add_op(ret, name, value, is_removal, ret_message);
	}
	in_tags(q);
	return !error && (quota_check(ret, ret_message) || quota_check_user(ret, ret_message))
		       ? ERROR_INVALID_REQUEST
		       : error;
}

static void copy_entity(struct call from, struct call *q)
{
	int32_t cnt = in_cnt(&from);

	out_cnt(q, cnt);
	for (; cnt > 0; cnt--) {
		out_text(q, in_text(&from));
		out_text(q, in_text(&from));
		in_tags(&from);
		out_tags(q);
	}
}

/* `result` is that of the valid entries. A denial is that of all entries. */
static void respond(struct request *r, int result, const char *text)
{
	struct call *q = &r->q;
	int32_t cnt;

	request_rewind(r);
	cnt = in_cnt(q);
	out_i32(q, 0); /* throttle time */
	out_cnt(q, cnt);
	for (; cnt > 0; cnt--) {
		const struct call start = *q;
		char message[SENTENCE_MAX];
		struct quota entry;
		int error = in_entry(q, &entry, message);

		if (result == ERROR_CLUSTER_AUTHORIZATION_FAILED)
			error = ERROR_NONE;
		out_error(q, error ? error : result);
		out_str(q, error ? message : result ? text : NULL);
		copy_entity(start, q);
		out_tags(q);
	}
	out_tags(q);
}

static void conclude(struct request *r)
{
	int error = r->err ? admin_access_error(r->err) : ERROR_NONE;

	respond(r, error, *r->why.text || !r->err ? r->why.text : log_errno_name(r->err));
}

static int submit(struct request *r, const struct access_draft *d, bool validate_only)
{
	const struct buf *changes = &d->changes[ACCESS_QUOTAS];
	char message[SENTENCE_MAX] = "";
	struct cursor c;
	int err;

	if (!validate_only) {
		r->is_changing = true;
		return request_count(r, access_propose(d, request_token(r), &r->why));
	}
	cur_init(&c, changes->data, changes->len);
	err = changes->err ? changes->err : quotas_ops.check(host_access(r->host), c, message);
	return why_fail(&r->why, err, "%s", message);
}

void admin_alter_quotas(struct request *r)
{
	struct access_draft d = { .host = r->host, .uid = r->who.uid };
	char ignored[SENTENCE_MAX];
	int denial = admin_authorize(r, ACL_ALTER_CONFIGS, &r->why), err = 0;
	struct call *q = &r->q;
	bool validate_only;
	int32_t cnt;

	request_keep(r);
	cnt = admin_in_cnt(q);
	if (cnt > (int32_t)QUOTA_CNT_MAX)
		q->in.err = -EMSGSIZE;
	for (; cnt > 0 && !q->in.err; cnt--) {
		struct quota entry;

		if (!in_entry(q, &entry, ignored) && !denial && entry.set | entry.removed)
			quota_add_change(&d, &entry);
	}
	validate_only = in_i8(q);
	if (!q->in.err && !denial)
		err = submit(r, &d, validate_only);
	access_draft_fini(&d);
	if (q->in.err)
		return;
	if (denial) {
		respond(r, denial, r->why.text);
	} else if (err == -EINPROGRESS) {
		request_then(r, conclude);
	} else {
		r->err = err;
		conclude(r);
	}
}
