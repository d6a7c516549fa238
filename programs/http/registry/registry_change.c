/*
 * The schema registry endpoints that register, check and delete schemas. Schemas are written to the
 * mount as ordinary files, as `cp` would write them.
 */
#include "programs/http/calls.h"
#include "programs/http/registry/registry_sent.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <stdio.h>

/* Attempts per registration. Other clients may register versions of the subject concurrently. */
#define ATTEMPTS_MAX 20U

/* Gets the subject's latest version number, or 0. */
static bool find_last(struct request *q, uint64_t *ret)
{
	struct buf list = { 0 };
	bool good = registry_read_subject(q, &list);
	struct registered s;

	*ret = 0;
	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		if (registry_is_of(&s, q->name))
			*ret = s.version;
	buf_fini(&list);
	return good;
}

/* Clients cache schemas by version, so the number of a soft-deleted one is not used again. Call
 * this after find_last(), to see a concurrent deletion. */
static bool find_next(struct request *q, uint64_t last, uint64_t *ret)
{
	struct buf list = { 0 };
	bool good = registry_read_deleted(q, &list);
	struct registered s;

	*ret = last + 1;
	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		if (registry_is_of(&s, q->name))
			*ret = MAX(*ret, s.version + 1);
	buf_fini(&list);
	return good;
}

static bool refuse_change(struct request *q, const struct sent *sent)
{
	/* EPERM means that the subject's mode or its compatibility level forbids the schema. */
	if (q->refusal.err == EPERM && registry_is_restricted(q, sent->id))
		return registry_refuse_as(q, 422, REGISTRY_NOT_PERMITTED);
	if (q->refusal.err == EPERM)
		return registry_refuse_as(q, 409, REGISTRY_INCOMPATIBLE);
	return registry_refuse(q, q->refusal.err == EBADMSG ? REGISTRY_BAD_SCHEMA : 0);
}

bool registry_create_subject(struct request *q, bool *ret_is_new)
{
	*ret_is_new = mount_mkdir(&q->http->mount, &q->refusal, "schemas/%s", q->name);
	if (*ret_is_new || q->refusal.err == EEXIST) {
		q->refusal = (struct refusal){ 0 };
		return true;
	}
	return registry_refuse(q, 0);
}

void registry_undo_create_subject(struct request *q, bool is_new)
{
	struct refusal r = { 0 };

	if (!is_new || q->refusal.outcome == OUTCOME_DONE ||
	    mount_rmdir(&q->http->mount, &r, "schemas/%s", q->name))
		return;
	/* Otherwise another client has used or removed the subject. */
	if (r.err != ENOTEMPTY && r.err != ENOENT)
		refusal_set_partial(&q->refusal);
}

static bool refuse_import(struct request *q)
{
	return registry_refuse_as(q, 422, REGISTRY_NOT_PERMITTED);
}

static bool check_requested(struct request *q, const struct sent *sent)
{
	if (!sent->id || (sent->id != UINT64_MAX && sent->version != UINT64_MAX))
		return true;
	refuse_http(&q->refusal, 422,
		    "id must be an integer up to %u, and version an integer up to %u",
		    SCHEMA_IMPORT_ID_MAX, SCHEMA_VERSION_MAX);
	return refuse_import(q);
}

static bool write_version(struct request *q, const struct sent *sent, uint64_t version)
{
	char id[24] = "";

	if (sent->id)
		snprintf(id, sizeof(id), "@%llu", (unsigned long long)sent->id);
	q->refusal = (struct refusal){ 0 };
	return mount_make(&q->http->mount, &sent->text, &q->refusal, "schemas/%s/%llu%s.%s",
			  q->name, (unsigned long long)version, id, sent->format);
}

/* Reads the id of the version that this request has registered. */
static bool find_written(struct request *q, const struct sent *sent, uint64_t version,
			 struct buf *line, struct registered *ret)
{
	const struct lookup how = { .id = sent->id, .version = version };

	if (sent_look_up(q, sent, how, line, ret)) {
		if (ret->id)
			return true;
		refuse(&q->refusal, ENOENT, "the new version is no longer listed");
	}
	refusal_set_done(&q->refusal);
	return registry_refuse(q, 0);
}

/* The lookup follows the listing, so a version that it misses makes the write fail with EEXIST. */
static bool register_next(struct request *q, const struct sent *sent, struct buf *line,
			  struct registered *ret)
{
	const struct lookup how = { .id = sent->id, .is_exact = true };
	uint64_t last, next;

	for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
		if (!find_last(q, &last))
			return false;
		if (last && registry_is_set(q, "newSubject")) {
			refuse(&q->refusal, EEXIST, "the subject already exists");
			return registry_refuse_as(q, 409, 409);
		}
		if (!sent_look_up(q, sent, how, line, ret) && (last || q->refusal.status == 503))
			return false;
		if (ret->id)
			return true;
		q->refusal = (struct refusal){ 0 };
		if (!find_next(q, last, &next))
			return false;
		/* A requested version applies only together with a requested id. */
		if (sent->id && sent->version)
			next = sent->version;
		/* The broker rejects an id that conflicts with the text. */
		if (write_version(q, sent, next))
			return find_written(q, sent, next, line, ret);
		if (q->refusal.err == ESTALE)
			continue;
		if (sent->id &&
		    (q->refusal.err == EINVAL || (q->refusal.err == EEXIST && sent->version)))
			return refuse_import(q);
		if (q->refusal.err != EEXIST)
			return refuse_change(q, sent);
	}
	return registry_refuse(q, 0);
}

bool call_schema_register(struct request *q, struct answer *a)
{
	struct sent sent = { 0 };
	struct buf line = { 0 };
	bool is_new = false, good;
	struct registered s;

	good = sent_take(q, &sent) && check_requested(q, &sent) &&
	       registry_create_subject(q, &is_new) && register_next(q, &sent, &line, &s);
	if (!good) {
		registry_undo_create_subject(q, is_new);
	} else if (!s.has_contract) {
		buf_printf(&a->body, "{\"id\":%llu}\n", (unsigned long long)s.id);
	} else if (!registry_put(q, &s, &a->body)) {
		/* Clients need the whole version, because its contract may be inherited. */
		refusal_set_done(&q->refusal);
		good = false;
	}
	buf_fini(&sent.text);
	buf_fini(&line);
	return good;
}

bool call_schema_find(struct request *q, struct answer *a)
{
	const struct lookup how = { .with_deleted = registry_is_set(q, "deleted") };
	struct registered s = { 0 };
	struct sent sent = { 0 };
	struct buf line = { 0 };
	uint64_t last = 0;
	bool good = sent_take(q, &sent) && find_last(q, &last) &&
		    ((!last && !how.with_deleted) || sent_look_up(q, &sent, how, &line, &s));

	/* No version equals an invalid schema. The broker's message says why it is invalid. */
	if (!good && q->refusal.err == EBADMSG) {
		registry_refuse_as(q, 404, REGISTRY_NO_SCHEMA);
	} else if (good && !s.id) {
		refuse_http(&q->refusal, 404,
			    last ? "subject \"%s\" has no version with this schema"
				 : "subject \"%s\" does not exist",
			    q->name);
		good = registry_refuse(q, last ? REGISTRY_NO_SCHEMA : REGISTRY_NO_SUBJECT);
	}
	good = good && registry_put(q, &s, &a->body);
	buf_fini(&sent.text);
	buf_fini(&line);
	return good;
}

static void put_verdict(const struct refusal *r, bool is_verbose, struct buf *out)
{
	buf_printf(out, "{\"is_compatible\":%s", r->status ? "false" : "true");
	if (r->status || is_verbose) {
		buf_put_str(out, ",\"messages\":[");
		if (r->status)
			word_put(word_of(r->detail), out);
		buf_put_u8(out, ']');
	}
	buf_put_str(out, "}\n");
}

/* Finds the version in the path. It is 0 if the path names none, or the latest one of a subject
 * without versions. */
static bool find_checked(struct request *q, uint64_t *ret)
{
	struct registered s = { 0 };
	struct buf list = { 0 };
	bool good;

	if (!*q->more || !strcmp(q->more, "latest") || !strcmp(q->more, "-1")) {
		good = find_last(q, &s.version);
		*ret = *q->more ? s.version : 0;
		return good;
	}
	good = registry_find(q, q->more, &list, &s);
	*ret = s.version;
	buf_fini(&list);
	return good;
}

/* Without a version, the verdict is that of a registration. */
bool call_schema_check(struct request *q, struct answer *a)
{
	bool is_verbose = registry_is_set(q, "verbose"), good;
	struct sent sent = { 0 };
	uint64_t version;

	good = sent_take(q, &sent) && find_checked(q, &version) &&
	       (sent_check(q, &sent, version) || q->refusal.err == EPERM ||
		(is_verbose && q->refusal.err == EBADMSG));
	if (good) {
		put_verdict(&q->refusal, is_verbose, &a->body);
		q->refusal = (struct refusal){ 0 };
	}
	buf_fini(&sent.text);
	return good;
}

static bool refuse_delete(struct request *q)
{
	if (q->refusal.err == ETXTBSY)
		return registry_refuse_as(q, 422, REGISTRY_REFERENCED);
	if (q->refusal.err == EPERM && registry_is_restricted(q, true))
		return registry_refuse_as(q, 422, REGISTRY_NOT_PERMITTED);
	return registry_refuse(q, (enum registry_code)q->refusal.code);
}

/* Deletes a live version softly or permanently, or purges a soft-deleted one. */
static bool delete_version(struct request *q, const struct registered *s, bool is_permanent)
{
	const struct mount *m = &q->http->mount;

	if (s->serial)
		return mount_unlink(m, &q->refusal, "schemas/@%llu", (unsigned long long)s->serial);
	return mount_unlink(m, &q->refusal, "schemas/%s/%llu%s", q->name,
			    (unsigned long long)s->version, is_permanent ? ".purge" : "");
}

struct deletion {
	uint8_t versions[SCHEMA_VERSION_MAX / 8 + 1]; /* a bit for each that was deleted */
	bool has_deleted, is_permanent;
};

static bool delete_one(struct request *q, const struct registered *s, struct deletion *d)
{
	if (!registry_is_of(s, q->name) || s->version > SCHEMA_VERSION_MAX)
		return true;
	if (!delete_version(q, s, d->is_permanent))
		return false;
	d->versions[s->version / 8] |= (uint8_t)(1U << s->version % 8);
	d->has_deleted = true;
	return true;
}

/* Deletes the newest version first, because it may reference an older one. */
static bool delete_live(struct request *q, const struct buf *list, struct deletion *d)
{
	struct registered s;

	for (size_t end = list->len, pos; end > 0;
	     end = (size_t)(s.line.text - (char *)list->data)) {
		const uint8_t *newline = memrchr(list->data, '\n', end - 1);

		pos = newline ? (size_t)(newline + 1 - list->data) : 0;
		if (!registry_next(list, &pos, &s) || !delete_one(q, &s, d))
			return false;
	}
	return true;
}

/* Purges soft-deleted versions in the order of their deletion, in which a version precedes those
 * that it references. */
static bool purge_deleted(struct request *q, struct deletion *d, bool only_referrers)
{
	struct buf list = { 0 };
	bool good = registry_read_deleted(q, &list);
	struct registered s;

	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		good = (only_referrers && !s.references.len) || delete_one(q, &s, d);
	buf_fini(&list);
	return good;
}

/* The broker rejects each referenced version, but only after the newer ones were deleted. */
static bool check_unreferenced(struct request *q, const struct buf *list)
{
	struct registered s;

	for (size_t pos = 0; registry_next(list, &pos, &s);)
		if (!registry_is_of(&s, q->name) && registry_refers_to(&s, q->name, 0))
			return refuse(
				&q->refusal, ETXTBSY,
				"the subject is referenced by %.*s/%llu: delete that version first",
				(int)s.subject.len, s.subject.text, (unsigned long long)s.version);
	return true;
}

/* Registries require a soft delete before a permanent one. Here that step is optional. */
bool call_subject_delete(struct request *q, struct answer *a)
{
	struct deletion d = { .is_permanent = registry_is_set(q, "permanent") };
	struct buf list = { 0 };
	struct registered s;
	bool good;

	if (registry_find(q, "latest", &list, &s))
		good = check_unreferenced(q, &list) &&
		       (!d.is_permanent || purge_deleted(q, &d, true)) &&
		       delete_live(q, &list, &d) &&
		       mount_rmdir(&q->http->mount, &q->refusal, "schemas/%s", q->name);
	else
		good = d.is_permanent && q->refusal.code == REGISTRY_NO_SUBJECT;
	buf_fini(&list);
	if (good && d.is_permanent) {
		q->refusal = (struct refusal){ 0 };
		good = purge_deleted(q, &d, false);
	}
	if (good && !d.has_deleted) {
		refuse_http(&q->refusal, 404, "subject \"%s\" has no versions", q->name);
		return registry_refuse(q, REGISTRY_NO_SUBJECT);
	}
	if (!good && d.has_deleted)
		refusal_set_partial(&q->refusal);
	if (!good)
		return refuse_delete(q);
	buf_put_str(&a->body, "[");
	for (unsigned version = 1; version <= SCHEMA_VERSION_MAX; version++) {
		if (!(d.versions[version / 8] >> version % 8 & 1))
			continue;
		registry_comma(&a->body);
		buf_printf(&a->body, "%u", version);
	}
	buf_put_str(&a->body, "]\n");
	return true;
}

/* The mount can reuse a version number. This purges the soft-deleted version that has this
 * number and id, after the live one was deleted. */
static bool purge_version(struct request *q, uint64_t version, uint64_t id)
{
	struct registered s, found = { 0 };
	struct buf list = { 0 };
	bool good;

	q->refusal = (struct refusal){ 0 };
	good = registry_read_deleted(q, &list);
	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		if (registry_is_of(&s, q->name) && s.version == version && s.id == id)
			found = s;
	good = good && (!found.serial || delete_version(q, &found, true));
	buf_fini(&list);
	if (!good)
		refusal_set_partial(&q->refusal);
	return good;
}

bool call_version_delete(struct request *q, struct answer *a)
{
	bool is_permanent = registry_is_set(q, "permanent"), good;
	struct registered s = { 0 };
	struct buf list = { 0 };

	/* After a soft delete of "latest", the permanent delete must not hit the version before. */
	good = (is_permanent ? registry_find_any : registry_find)(q, q->more, &list, &s) &&
	       delete_version(q, &s, is_permanent);
	buf_fini(&list);
	if (!good || (is_permanent && !s.serial && !purge_version(q, s.version, s.id)))
		return refuse_delete(q);
	buf_printf(&a->body, "%llu\n", (unsigned long long)s.version);
	return true;
}
