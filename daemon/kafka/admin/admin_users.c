/* DescribeUserScramCredentials and AlterUserScramCredentials. Each user's changes are one command.
 */
#include "daemon/access/user_draft.h"
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"
#include "daemon/kafka/connection.h"

#include <errno.h>
#include <stdlib.h>

static bool copy_name(struct word name, char ret[ACCESS_USER_NAME_MAX + 1])
{
	if (access_user_name_fault(name))
		return false;
	memcpy(ret, name.text, name.len);
	ret[name.len] = '\0';
	return true;
}

static struct admin_item *add_item(struct admin_job *job)
{
	struct admin_item *item = admin_add(job);
	struct call *q = &job->r->q;

	if (!item)
		return NULL;
	item->key.name = in_text(q);
	item->pos = q->in.pos;
	if (!item->key.name.text)
		q->in.err = -EBADMSG;
	return q->in.err ? NULL : item;
}

static int32_t count_users(const struct admin_job *job)
{
	int32_t cnt = 0;

	for (uint32_t i = 0; i < job->cnt; i++)
		cnt += !job->items[i].is_repeat;
	return cnt;
}

/* ---- DescribeUserScramCredentials ---- */

static int32_t count_mechanisms(const struct access_user *u)
{
	int32_t cnt = 0;

	for (enum scram_mechanism m = 0; u && m < SCRAM_MECHANISM_CNT; m++)
		cnt += u->scram[m] != NULL;
	return cnt;
}

static void out_user(struct call *q, struct word name, const struct access_user *u, bool has_twin)
{
	int32_t cnt = has_twin ? 0 : count_mechanisms(u);

	out_text(q, name);
	out_error(q, cnt	? ERROR_NONE
		     : has_twin ? ERROR_DUPLICATE_RESOURCE
				: ERROR_RESOURCE_NOT_FOUND);
	out_str(q, cnt	      ? NULL
		   : has_twin ? "the request names the user twice"
			      : "the user has no SCRAM credential");
	out_cnt(q, cnt);
	for (enum scram_mechanism m = 0; cnt && m < SCRAM_MECHANISM_CNT; m++) {
		if (!u->scram[m])
			continue;
		out_i8(q, (int8_t)(m + 1));
		out_i32(q, (int32_t)u->scram[m]->iterations);
		out_tags(q);
	}
	out_tags(q);
}

static void out_all_users(struct call *q, const struct access *a)
{
	const struct access_user *u;
	int32_t cnt = 0;

	for (uint32_t i = 0; (u = access_user_at(a, i)); i++)
		cnt += count_mechanisms(u) > 0;
	out_cnt(q, cnt);
	for (uint32_t i = 0; (u = access_user_at(a, i)); i++)
		if (count_mechanisms(u))
			out_user(q, word_of(u->name), u, false);
}

static void out_named_users(const struct admin_job *job, const struct access *a)
{
	char name[ACCESS_USER_NAME_MAX + 1];

	out_cnt(&job->r->q, count_users(job));
	for (const struct admin_item *i = job->items; i < job->items + job->cnt; i++)
		if (!i->is_repeat)
			out_user(&job->r->q, i->key.name,
				 copy_name(i->key.name, name) ? access_user_find(a, name) : NULL,
				 i->has_twin);
}

void admin_describe_users(struct request *r)
{
	struct admin_job *job = admin_begin(r, NULL);
	struct call *q = &r->q;
	struct be_why why;
	int err;

	for (int32_t cnt = job ? in_cnt(q) : 0; cnt > 0 && add_item(job); cnt--)
		in_tags(q);
	if (!job || q->in.err)
		return;
	admin_find_repeats(job);
	err = admin_authorize(r, ACL_DESCRIBE, &why);
	out_i32(q, 0); /* throttle time */
	out_error(q, err);
	out_str(q, err ? why.text : NULL);
	if (err)
		out_cnt(q, 0);
	else if (job->cnt)
		out_named_users(job, host_access(r->host));
	else
		out_all_users(q, host_access(r->host));
	out_tags(q);
}

/* ---- AlterUserScramCredentials ---- */

/* An item is a deletion or, if its `number` is 1, an upsertion. The items are sorted by user, and
 * the first one of each user has the result. */
struct alteration {
	int8_t mechanism;
	int32_t iterations;
	struct word salt, salted_password;
};

static struct alteration in_alteration(struct call *q, bool is_upsertion)
{
	struct alteration a = { .mechanism = in_i8(q) };

	if (is_upsertion) {
		a.iterations = in_i32(q);
		a.salt = in_bytes(q);
		a.salted_password = in_bytes(q);
	}
	in_tags(q);
	return a;
}

static bool make_upsertion(struct admin_item *result, const struct alteration *a,
			   struct user_change *c)
{
	if (a->iterations < (int32_t)SCRAM_ITERATIONS_MIN ||
	    a->iterations > (int32_t)SCRAM_ITERATIONS_MAX)
		return admin_fail(result, ERROR_UNACCEPTABLE_CREDENTIAL,
				  "the iterations must be between %u and %u", SCRAM_ITERATIONS_MIN,
				  SCRAM_ITERATIONS_MAX);
	if (!a->salt.len || a->salt.len > SCRAM_SALT_MAX)
		return admin_fail(result, ERROR_UNACCEPTABLE_CREDENTIAL,
				  "the salt must have 1 to %u bytes", SCRAM_SALT_MAX);
	if (a->salted_password.len != scram_key_len(c->mechanism))
		return admin_fail(result, ERROR_UNACCEPTABLE_CREDENTIAL,
				  "the salted password must have %zu bytes",
				  scram_key_len(c->mechanism));
	c->type = USER_SET_SCRAM;
	c->scram.iterations = (uint32_t)a->iterations;
	c->scram.salt_len = (uint8_t)a->salt.len;
	memcpy(c->scram.salt, a->salt.text, a->salt.len);
	return user_scram_set_keys(c->mechanism, a->salted_password, &c->scram) ||
	       admin_fail(result, ERROR_UNKNOWN, "OpenSSL cannot derive the credential");
}

/* c has the user's name. `seen` is the set of mechanisms that the user's earlier items have. */
static bool add_alteration(struct access_draft *d, struct admin_item *result,
			   const struct admin_item *item, struct user_change c, unsigned *seen)
{
	struct call q = admin_fields(item->job, item);
	struct alteration a = in_alteration(&q, item->number);

	if (a.mechanism < 1 || a.mechanism > SCRAM_MECHANISM_CNT)
		return admin_fail(result, ERROR_UNSUPPORTED_MECHANISM, "unknown SCRAM mechanism");
	c.mechanism = (enum scram_mechanism)(a.mechanism - 1);
	c.mechanisms = 1U << c.mechanism;
	if (*seen & c.mechanisms || item->number != result->number)
		return admin_fail(
			result, ERROR_DUPLICATE_RESOURCE,
			"a request can either set or delete a user's credentials, and each "
			"only once");
	*seen |= c.mechanisms;
	c.type = USER_REMOVE_SCRAM;
	if (item->number && !make_upsertion(result, &a, &c))
		return false;
	user_draft_add(d, &c);
	return true;
}

static void alter_user(struct admin_job *job, struct admin_item *item)
{
	const struct admin_item *end = job->items + job->cnt, *next = item;
	struct access_draft d = { .host = job->r->host, .uid = job->r->who.uid };
	struct user_change c = { .type = USER_PUT };
	unsigned seen = 0;

	if (item->is_repeat)
		return;
	if (!copy_name(item->key.name, c.name)) {
		admin_fail(item, ERROR_UNACCEPTABLE_CREDENTIAL, "%s",
			   access_user_name_fault(item->key.name));
		return;
	}
	/* The login of a client that has left is no longer known. */
	d.is_anonymous = !job->r->connection || job->r->connection->is_anonymous;
	if (item->number)
		user_draft_add(&d, &c);
	while (add_alteration(&d, item, next, c, &seen) && ++next < end && next->is_repeat)
		;
	if (!item->error)
		admin_propose_access(job, item, &d);
	access_draft_fini(&d);
}

static void respond(struct admin_job *job)
{
	struct call *q = &job->r->q;

	out_i32(q, 0); /* throttle time */
	out_cnt(q, count_users(job));
	for (const struct admin_item *i = job->items; i < job->items + job->cnt; i++) {
		if (i->is_repeat)
			continue;
		out_text(q, i->key.name);
		admin_out_result(q, i);
		out_tags(q);
	}
	out_tags(q);
}

static int by_user(const void *left, const void *right)
{
	const struct admin_item *a = left, *b = right;
	int order = word_compare(a->key.name, b->key.name);

	return order ? order : (a->pos > b->pos) - (a->pos < b->pos);
}

void admin_alter_users(struct request *r)
{
	static const struct admin_ops ops = { alter_user, respond };
	struct admin_job *job = admin_begin(r, &ops);
	struct admin_item *item;
	struct be_why why;

	for (int32_t is_upsertion = 0; job && is_upsertion <= 1; is_upsertion++) {
		for (int32_t cnt = admin_in_cnt(&r->q); cnt > 0 && (item = add_item(job)); cnt--) {
			item->number = is_upsertion;
			in_alteration(&r->q, is_upsertion);
		}
	}
	if (!job || r->q.in.err)
		return;
	if (job->cnt)
		qsort(job->items, job->cnt, sizeof(*job->items), by_user);
	admin_find_repeats(job);
	if (admin_authorize(r, ACL_ALTER, &why))
		for (uint32_t i = 0; i < job->cnt; i++)
			admin_fail(&job->items[i], ERROR_CLUSTER_AUTHORIZATION_FAILED, "%s",
				   why.text);
	admin_start(job);
}
