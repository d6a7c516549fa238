/*
 * Registers a schema, checks it against the versions of a subject, or finds the version that equals
 * it. Two schemas are equal if they have the same format, parsed form, set of references and
 * contract.
 *
 * The metadata treats schemas as opaque. This file compiles them, resolves their references, and
 * checks that the caller may read those. The metadata then checks that the references still exist.
 */
#include "daemon/registry/schemas_impl.h"

#include "lib/base/hash.h"
#include "lib/base/identity.h"
#include "lib/schema/contract.h"

#include <errno.h>
#include <stdlib.h>

/* The schema_cache.work that one request may spend on the search for an equal schema. */
#define SEARCH_WORK (2U * 1024U * 1024U)
/* The steps of a comparison's budget that one byte of references costs. */
#define STEPS_PER_BYTE 8U

/* How the contract of a stored version must match the draft's. */
enum match { MATCH_EXACT, MATCH_LOOKUP, MATCH_ANY };

/* A schema that a client has sent. */
struct draft {
	struct host *host;
	const struct metadata *md;
	const struct be_schema_text *sent;
	const struct metadata_subject *subject; /* NULL: it does not exist */
	struct identity who;
	enum schema_format format;
	struct buf references;	  /* by metadata_put_reference() */
	struct schema *schema;	  /* owned */
	struct contract contract; /* borrows from contract_room and from the metadata */
	struct buf contract_room, encoded_contract;
	enum match match;
	struct buf form;
	uint64_t form_hash, work_end;
	char message[SENTENCE_MAX];
};

static void draft_init(struct draft *d, struct host *host, const struct be_schema_text *sent)
{
	const struct be_caller *c = &sent->caller;

	*d = (struct draft){ .host = host,
			     .md = sent->rehearsal ? sent->rehearsal : host_metadata(host),
			     .sent = sent,
			     .who = { .uid = c->uid, .gid = c->gid },
			     .format = schema_format_find(sent->format),
			     .work_end = schemas_cache(host)->work + SEARCH_WORK };
	d->subject = metadata_find_subject(d->md, sent->subject);
	/* Without memory for its groups, the caller has none. */
	if (c->uid && session_groups(c->pid, &d->who.groups, &d->who.group_cnt))
		d->who.group_cnt = 0;
}

/* Returns r, and passes on the error message. */
static int draft_fini(struct draft *d, int r, struct be_why *why)
{
	identity_fini(&d->who);
	buf_fini(&d->references);
	buf_fini(&d->contract_room);
	buf_fini(&d->encoded_contract);
	buf_fini(&d->form);
	schema_free(d->schema);
	return r && *d->message ? why_fail(why, r, "%s", d->message) : r;
}

static int check_access(struct draft *d, const struct metadata_subject *s, unsigned want)
{
	struct be_why why;

	if (!host_check(d->host, &d->who, ACL_OBJECT(ACL_SUBJECT, s),
			want == MAY_READ ? ACL_READ : ACL_WRITE, want | MAY_SEARCH, &why))
		return 0;
	return sentence_fail(d->message, -EACCES, "%s", why.text);
}

/* ---- References ---- */

static bool has_name(const struct buf *references, const char *name)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(references->data, references->len);

	while (metadata_next_reference(&c, &ref))
		if (!strcmp(ref.name, name))
			return true;
	return false;
}

static int add_reference(struct draft *d, const struct be_reference *sent)
{
	struct metadata_reference ref = { 0 };
	const struct metadata_schema *m = NULL;
	const struct metadata_subject *s;

	if (sent->name.len > METADATA_STR_MAX || sent->subject.len > TOPIC_NAME_MAX)
		return sentence_refuse(
			d->message,
			"a reference's name is limited to %u bytes, and its subject to %u",
			METADATA_STR_MAX, TOPIC_NAME_MAX);
	memcpy(ref.name, sent->name.text, sent->name.len);
	memcpy(ref.subject, sent->subject.text, sent->subject.len);
	s = metadata_find_subject(d->md, ref.subject);
	if (s && check_access(d, s, MAY_READ))
		return -EACCES;
	if (s)
		m = sent->version ? metadata_schema_from(s, sent->version)
				  : metadata_last_schema(s);
	if (!m || (sent->version && m->version != sent->version))
		return sentence_refuse(
			d->message,
			"reference \"%.64s\": schemas/%.150s does not have this version%s",
			ref.name, ref.subject,
			strchr(ref.subject, '/') ? "; write a slash as %2F" : "");
	if (d->format == SCHEMA_ANY)
		d->format = (enum schema_format)m->format;
	if (m->format != d->format)
		return sentence_refuse(d->message, "reference \"%.64s\": its format is %s, not %s",
				       ref.name, schema_format_name((enum schema_format)m->format),
				       schema_format_name(d->format));
	if (has_name(&d->references, ref.name))
		return sentence_refuse(d->message, "reference \"%.64s\": the name is used twice",
				       ref.name);
	ref.version = m->version;
	ref.id = m->id;
	metadata_put_reference(&d->references, &ref);
	return buf_err(&d->references);
}

static int add_references(struct draft *d)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < d->sent->reference_cnt; i++)
		r = add_reference(d, &d->sent->references[i]);
	return r == -EINVAL ? -EBADMSG : r;
}

/* An error message could quote any schema that the text reaches, so all must be readable. */
static int compile(struct draft *d)
{
	struct reach *reach;
	int r = reach_new(d->md, d->references.data, d->references.len, &reach, d->message);

	if (r)
		return r;
	for (uint32_t i = 0; !r && i < reach->cnt; i++)
		r = check_access(d, metadata_find_subject(d->md, reach->v[i].ref.subject),
				 MAY_READ);
	if (!r)
		r = reach_compile(reach, d->sent->text, d->format, &d->schema, d->message);
	free(reach);
	if (r)
		return r == -EINVAL ? -EBADMSG : r;
	d->format = schema_format(d->schema);
	r = schema_canonical(d->schema, &d->form);
	d->form_hash = hash_xxh3(d->form.data, d->form.len);
	return r;
}

/* ---- Contracts ---- */

static int parse_contract(struct draft *d)
{
	if (!d->sent->contract.len)
		return 0;
	return contract_parse(d->sent->contract, !d->sent->is_copy, &d->contract_room, &d->contract,
			      d->message);
}

/* As in Confluent's registry, a part that the client has not specified comes from the latest
 * version, except in an import. A repeated write of a version must still equal that version.
 * Returns whether the contract has changed. */
static bool inherit_contract(struct draft *d)
{
	const struct metadata_schema *m = NULL;
	struct contract old;

	if (d->subject && !d->sent->id && d->sent->version)
		m = metadata_schema_from(d->subject, d->sent->version);
	if (d->subject && !d->sent->id && !m)
		m = metadata_last_schema(d->subject);
	if (!m || !m->contract_len || (d->contract.metadata.text && d->contract.rules.text))
		return false;
	old = contract_decode(m->contract, m->contract_len);
	if (!d->contract.metadata.text) {
		d->contract.metadata = old.metadata;
		/* Only a registration has a number. A lookup accepts any. */
		d->contract.version = old.version ? d->sent->version : 0;
	}
	if (!d->contract.rules.text)
		d->contract.rules = old.rules;
	return true;
}

static int encode_contract(struct draft *d, struct metadata_cmd *cmd)
{
	contract_encode(&d->contract, &d->encoded_contract);
	cmd->contract = d->encoded_contract.data;
	cmd->contract_len = (uint32_t)d->encoded_contract.len;
	if (d->encoded_contract.len <= SCHEMA_CONTRACT_MAX)
		return buf_err(&d->encoded_contract);
	return sentence_fail(d->message, -EMSGSIZE, "metadata and ruleSet are limited to %u bytes",
			     SCHEMA_CONTRACT_MAX);
}

static bool has_contract(const struct draft *d, const struct metadata_schema *m)
{
	struct contract stored = contract_decode(m->contract, m->contract_len);
	uint32_t version = d->contract.version;

	if (d->match == MATCH_ANY)
		return true;
	if (word_compare(stored.metadata, d->contract.metadata) ||
	    word_compare(stored.rules, d->contract.rules))
		return false;
	if (d->match == MATCH_EXACT)
		return version == stored.version;
	return !version || version == (stored.version ? stored.version : m->version);
}

/* ---- Equality ---- */

/* A hash of the references that does not depend on their order. */
static void hash_references(const uint8_t *data, size_t len, uint64_t ret[2])
{
	struct metadata_reference ref;
	uint64_t hash[2];
	struct cursor c;

	ret[0] = ret[1] = 0;
	cur_init(&c, data, len);
	for (size_t pos = 0; metadata_next_reference(&c, &ref); pos = c.pos) {
		hash_xxh3_128(data + pos, c.pos - pos, 0, hash);
		ret[0] += hash[0];
		ret[1] += hash[1];
	}
}

static bool is_comparable(const struct draft *d, const struct metadata_schema *m)
{
	uint64_t own[2], other[2];

	if (m->format != d->format || m->references_len != d->references.len || !has_contract(d, m))
		return false;
	hash_references(d->references.data, d->references.len, own);
	hash_references(m->references, m->references_len, other);
	return own[0] == other[0] && own[1] == other[1];
}

static bool has_text(const struct draft *d, const struct metadata_schema *m)
{
	return m->len == d->sent->text.len && !memcmp(m->text, d->sent->text.text, m->len) &&
	       is_comparable(d, m);
}

/* Returns 1 or 0, or fails like schema_cache_has_form(). */
static int is_equal(struct draft *d, const struct metadata_schema *m)
{
	if (!is_comparable(d, m))
		return 0;
	return schema_cache_has_form(schemas_cache(d->host), d->md, m, &d->form, d->form_hash,
				     d->work_end);
}

/* Finds an equal schema in any subject, with the requested id if there is one. Returns -EAGAIN if
 * none was found, but some could not be compared within the request's work. */
static int find_equal(struct draft *d, const struct metadata_schema **ret)
{
	const struct metadata_schema *m;
	int missing = 0;

	*ret = NULL;
	for (struct metadata_walk w = { 0 }; !*ret && (m = metadata_next_schema(d->md, &w));) {
		int r = !d->sent->id || m->id == d->sent->id ? is_equal(d, m) : 0;

		if (r == -ENOMEM)
			return r;
		missing = r < 0 ? r : missing;
		*ret = r == 1 ? m : NULL;
	}
	return *ret ? 0 : missing;
}

/* ---- Compatibility ---- */

static int check_one(struct draft *d, const struct metadata_schema *m, struct schema_budget *left)
{
	enum schema_compatibility level = schemas_compatibility(d->md, d->subject);
	struct schema_cache *cache = schemas_cache(d->host);
	uint64_t work = cache->work;
	struct schema *old;
	int r = schema_cache_get(cache, d->md, m, &old, d->message);

	if (r)
		return r;
	/* The texts of all versions have a limit, but each version may reach megabytes. */
	if (m->references_len)
		left->steps -= MIN(left->steps, (cache->work - work) * STEPS_PER_BYTE);
	if (left->steps)
		return schema_may_follow(d->schema, old, m->version, level, left, d->message);
	return sentence_fail(
		d->message, -EPERM,
		"the earlier versions and their references are too large to compare: use a "
		"compatibility level that is not transitive");
}

/* Checks against the latest version, or against all versions at a transitive level. */
static int check_compatible(struct draft *d)
{
	enum schema_compatibility level = schemas_compatibility(d->md, d->subject);
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	uint32_t cnt = d->subject && level != COMPATIBILITY_NONE ? d->subject->schema_cnt : 0;
	uint32_t first = level >= COMPATIBILITY_BACKWARD_ALL || !cnt ? 0 : cnt - 1;
	int r = 0;

	for (uint32_t i = cnt; !r && i-- > first;)
		r = check_one(d, d->subject->schemas[i], &left);
	return r;
}

static int check(struct draft *d)
{
	uint32_t version = d->sent->version;
	const struct metadata_schema *m =
		d->subject && version ? metadata_schema_from(d->subject, version) : NULL;
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	int r = d->subject ? check_access(d, d->subject, MAY_WRITE) : 0;

	if (r)
		return r;
	if (version && (!m || m->version != version))
		return sentence_fail(d->message, -ENOENT, "this version no longer exists");
	if (m && d->format == SCHEMA_ANY)
		d->format = (enum schema_format)m->format;
	r = parse_contract(d) ?: add_references(d);
	if (!r)
		r = compile(d);
	if (r)
		return r;
	return m ? check_one(d, m, &left) : check_compatible(d);
}

int be_schema_check(struct host *host, const struct be_schema_text *sent, struct be_why *why)
{
	struct draft d;

	draft_init(&d, host, sent);
	return draft_fini(&d, check(&d), why);
}

/* ---- Registering ---- */

/* Only a new latest version needs the check. An import brings the history of another registry, and
 * in read-only mode the metadata rejects the version anyway. */
static bool needs_check(const struct draft *d, const struct metadata_schema *last)
{
	uint8_t mode = metadata_subject_config(d->md, d->subject).mode;

	return last && !d->sent->is_copy && d->sent->version > last->version &&
	       (!mode || mode == SUBJECT_READWRITE);
}

static int submit(struct draft *d, struct metadata_cmd *cmd, struct completion *token,
		  struct be_why *why)
{
	snprintf(cmd->name, sizeof(cmd->name), "%s", d->sent->subject);
	*d->message = 0;
	return d->sent->rehearsal ? d->host->ops->rehearse(d->host, d->sent->rehearsal, cmd, why)
				  : host_propose(d->host, cmd, token, why);
}

static int propose(struct draft *d, struct completion *token, struct be_why *why)
{
	const struct be_schema_text *sent = d->sent;
	const struct metadata_schema *last = d->subject ? metadata_last_schema(d->subject) : NULL;
	struct metadata_cmd cmd = { .actor = metadata_actor_of(sent->caller.uid),
				    .schema_id = sent->id,
				    .schema_version = sent->version,
				    .before_id = last ? last->id : 0,
				    .format = (uint8_t)d->format,
				    .schema = sent->text.text,
				    .schema_len = (uint32_t)sent->text.len,
				    .references = d->references.data,
				    .references_len = (uint32_t)d->references.len };
	const struct metadata_schema *equal;
	int r = find_equal(d, &equal);

	/* A second id for a schema is harmless, so an incomplete search is good enough. */
	if (r == -ENOMEM)
		return r;
	r = encode_contract(d, &cmd) ?: needs_check(d, last) ? check_compatible(d) : 0;
	if (r)
		return r;
	cmd.kind = contract_is_empty(&d->contract) ? METADATA_SCHEMA_REGISTER
						   : METADATA_SCHEMA_CONTRACT;
	if (equal) {
		cmd.equal_id = equal->id;
		cmd.equal_hash = equal->hash;
	}
	return submit(d, &cmd, token, why);
}

int be_schema_put(struct host *host, const struct be_schema_text *sent, struct completion *token,
		  struct be_why *why)
{
	struct draft d;
	int r;

	draft_init(&d, host, sent);
	r = parse_contract(&d) ?: add_references(&d);
	inherit_contract(&d);
	if (d.contract.version && !sent->id)
		d.contract.version = sent->version;
	if (!r)
		r = compile(&d);
	if (!r)
		r = propose(&d, token, why);
	return draft_fini(&d, r, why);
}

/* ---- Lookup ---- */

static int is_wanted(struct draft *d, const struct metadata_schema *m, bool by_form)
{
	if ((d->sent->id && d->sent->id != m->id) ||
	    (d->sent->version && d->sent->version != m->version))
		return 0;
	return by_form ? is_equal(d, m) : has_text(d, m);
}

/* A version that a lookup has found. */
struct found {
	const struct metadata_schema *schema;
	uint64_t serial; /* 0: it is live */
};

/* Finds the subject's version with the same text or, by_form, an equal one. The newest live version
 * wins. Returns 1 if there is one. */
static int search(struct draft *d, bool with_deleted, bool by_form, struct found *ret)
{
	const struct metadata_deleted *old;
	int r = 0;

	ret->serial = 0;
	for (uint32_t i = d->subject ? d->subject->schema_cnt : 0; !r && i-- > 0;) {
		ret->schema = d->subject->schemas[i];
		r = is_wanted(d, ret->schema, by_form);
	}
	while (!r && with_deleted && (old = metadata_deleted_from(d->md, ret->serial + 1))) {
		*ret = (struct found){ old->schema, old->serial };
		if (!strcmp(old->subject, d->sent->subject) &&
		    host_allows(d->host, &d->who,
				&(struct acl_object){ ACL_SUBJECT, old->subject, old->uid, old->gid,
						      old->mode, NULL },
				ACL_READ, MAY_READ | MAY_SEARCH))
			r = is_wanted(d, old->schema, by_form);
	}
	return r;
}

static int find_version(struct draft *d, bool with_deleted, struct found *ret)
{
	int r = search(d, with_deleted, false, ret);

	if (!r && !d->schema)
		r = compile(d);
	return r ? r : search(d, with_deleted, true, ret);
}

/* Tries the contract as it was sent, and then as a registration would complete it. Releases up to
 * 0.2.0 dropped contracts, so a version without one is the last resort. */
static int look_up(struct draft *d, bool with_deleted, struct found *ret)
{
	bool may_be_dropped = !d->sent->is_exact && !contract_is_empty(&d->contract);
	int r;

	d->match = d->sent->version ? MATCH_ANY : MATCH_LOOKUP;
	r = find_version(d, with_deleted, ret);
	if (!r && inherit_contract(d))
		r = find_version(d, with_deleted, ret);
	if (r || !may_be_dropped)
		return r;
	d->contract = (struct contract){ 0 };
	d->match = MATCH_EXACT;
	return find_version(d, with_deleted, ret);
}

int be_schema_look_up(struct host *host, const struct be_schema_text *sent, bool with_deleted,
		      struct buf *out, struct be_why *why)
{
	struct found found = { 0 };
	struct draft d;
	int r;

	draft_init(&d, host, sent);
	r = d.subject ? check_access(&d, d.subject, MAY_READ) : 0;
	if (!r)
		r = parse_contract(&d) ?: add_references(&d);
	if (!r)
		r = look_up(&d, with_deleted, &found);
	if (r == 1) {
		schemas_put_line(sent->subject, found.schema, found.serial, out);
		r = buf_err(out);
	} else if (!r) {
		/* A registration usually follows. This lets its search be complete. */
		r = find_equal(&d, &found.schema);
	}
	return draft_fini(&d, r, why);
}

/* ---- Versions that another registry has too ---- */

/* Compares by name and number, because the targets may be soft-deleted. */
static bool has_reference(const struct be_schema_text *sent, const struct metadata_reference *ref)
{
	for (uint32_t i = 0; i < sent->reference_cnt; i++) {
		const struct be_reference *own = &sent->references[i];

		if (word_is(own->name, ref->name) && word_is(own->subject, ref->subject) &&
		    (!own->version || own->version == ref->version))
			return true;
	}
	return false;
}

/* Like is_equal(), except for the contract. */
static int is_same_schema(struct draft *d, const struct metadata_schema *m)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(m->references, m->references_len);
	uint32_t cnt = 0;
	int r;

	for (; metadata_next_reference(&c, &ref); cnt++)
		if (!has_reference(d->sent, &ref))
			return 0;
	if (cnt != d->sent->reference_cnt || m->format != d->format)
		return 0;
	if (!word_compare((struct word){ m->text, m->len }, d->sent->text))
		return 1;
	buf_put(&d->references, m->references, m->references_len);
	d->match = MATCH_ANY;
	r = buf_err(&d->references) ?: compile(d);
	return !r ? is_equal(d, m) : r == -ENOMEM ? r : 0;
}

static int reconcile(struct draft *d, const struct metadata_schema *m, struct completion *token,
		     struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SCHEMA_AMEND,
				    .actor = metadata_actor_of(d->sent->caller.uid),
				    .schema_version = m->version,
				    .schema_id = m->id,
				    .equal_hash = m->hash };
	int r = parse_contract(d) ?: is_same_schema(d, m);

	if (!r)
		sentence_refuse(d->message, "ID %u is another schema here", m->id);
	if (r != 1)
		return r ? r : -EEXIST;
	/* The other registry may be an earlier release, which has dropped the contract. */
	if (contract_is_empty(&d->contract))
		return 0;
	if (!m->contract_len)
		return encode_contract(d, &cmd) ?: submit(d, &cmd, token, why);
	d->match = MATCH_EXACT;
	if (has_contract(d, m))
		return 0;
	return sentence_fail(d->message, -EEXIST, "ID %u has other metadata or rules here", m->id);
}

int be_schema_reconcile(struct host *host, const struct be_schema_text *sent, const void *stored,
			struct completion *token, struct be_why *why)
{
	struct draft d;

	draft_init(&d, host, sent);
	return draft_fini(&d, reconcile(&d, stored, token, why), why);
}
