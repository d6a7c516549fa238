/*
 * The rules are grouped by *pattern*: a resource type with a literal name or a prefix. A decision
 * looks up the name, the wildcard, and one prefix of the name for each length that is in use. Its
 * cost therefore does not depend on the number of rules for other names or other users.
 */
#include "raft/metadata/access/acls.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "lib/base/hash.h"
#include "lib/base/name.h"
#include "lib/base/sort.h"
#include "lib/base/word_parse.h"
#include "raft/metadata/access/acls_impl.h"
#include "raft/metadata/access/copies.h"
#include "raft/metadata/access/removed.h"
#include "raft/metadata/access/users.h"
#include "raft/metadata/catalog.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define USER_TYPE "User:"
#define GROUP_TYPE "Group:"
#define NOT_GROUP_TYPE "NotGroup:"
/* A key is the resource type, 'L' or 'P', and the name. */
#define KEY_HEAD 2U
#define KEY_LEN (KEY_HEAD + TOPIC_NAME_MAX + 1U)

enum { CHANGE_REMOVAL = 1, CHANGE_DENY = 2, CHANGE_PREFIX = 4, CHANGE_ALL = 7 };

/* The rules of one principal for one pattern. */
struct grant {
	char *principal; /* owned */
	uint32_t gid;	 /* of Group: and NotGroup: */
	uint32_t bits;	 /* of rule_bit(); never 0 */
};

struct pattern {
	struct catalog_entry entry;
	uint8_t id[16];	      /* only because the catalog requires one */
	struct grant *grants; /* in the order of principals, which puts the users last */
	uint32_t cnt;
	char key[];
};

struct acls {
	struct catalog patterns;
	uint64_t last_id;
	uint32_t rule_cnt;
	uint32_t prefix_cnts[TOPIC_NAME_MAX + 1]; /* patterns, by the length of their prefix */
};

static uint32_t rule_bit(const struct acl_rule *rule)
{
	return 1U << (rule->op + (rule->is_deny ? DENY_SHIFT : 0));
}

static struct pattern *pattern_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct pattern, entry) : NULL;
}

static void make_key(enum acl_resource type, bool is_prefix, const char *name, size_t len,
		     char ret[KEY_LEN])
{
	PRE(type && len <= TOPIC_NAME_MAX);
	ret[0] = (char)type;
	ret[1] = is_prefix ? 'P' : 'L';
	memcpy(ret + KEY_HEAD, name, len);
	ret[KEY_HEAD + len] = '\0';
}

static struct pattern *find_pattern(const struct acls *t, enum acl_resource type, bool is_prefix,
				    const char *name, size_t len)
{
	char key[KEY_LEN];

	make_key(type, is_prefix, name, len, key);
	return pattern_of(catalog_find(&t->patterns, key));
}

static struct pattern *pattern_of_rule(const struct acls *t, const struct acl_rule *rule)
{
	return find_pattern(t, rule->type, rule->is_prefix, rule->name, strlen(rule->name));
}

/* The index of the principal's grant, or of the place for it. */
static uint32_t grant_idx(const struct pattern *p, const char *principal)
{
	return ARRAY_SEARCH(i, 0, p->cnt, strcmp(p->grants[i].principal, principal) < 0);
}

static uint32_t bits_of(const struct pattern *p, const char *principal)
{
	uint32_t idx = p ? grant_idx(p, principal) : 0;

	return p && idx < p->cnt && !strcmp(p->grants[idx].principal, principal)
		       ? p->grants[idx].bits
		       : 0;
}

/* ---- The patterns that match a name ---- */

struct matches {
	/* The wildcard, each prefix, the name, and the name of each original of a saved tail. */
	struct match {
		const struct pattern *pattern;
		uint32_t mask; /* the rules that apply */
	} v[2 + TOPIC_NAME_MAX + TOPIC_NAME_MAX / (sizeof(TAIL_SUFFIX) - 1)];
	unsigned cnt;
};

static void add_match(struct matches *m, const struct pattern *p, uint32_t mask)
{
	if (p)
		m->v[m->cnt++] = (struct match){ p, mask };
}

/* For a saved tail, returns the length of the original's name. Otherwise, returns 0. */
static size_t original_len(const char *name, size_t len)
{
	const size_t suffix_len = strlen(TAIL_SUFFIX);
	size_t end = len;

	while (end && name[end - 1] >= '0' && name[end - 1] <= '9')
		end--;
	if (end < len && (!end || name[--end] != '.'))
		return 0;
	return end > suffix_len && !memcmp(name + end - suffix_len, TAIL_SUFFIX, suffix_len)
		       ? end - suffix_len
		       : 0;
}

static bool is_internal(const struct access *a, const char *topic)
{
	if (strncmp(topic, "__", 2) != 0)
		return false;
	for (unsigned i = 0; i < ARRAY_CNT(a->role_topics); i++)
		if (a->role_topics[i] && !strcmp(a->role_topics[i], topic))
			return true;
	return topic_name_is_internal(topic) || !strncmp(topic, AUDIT_TOPIC, strlen(AUDIT_TOPIC));
}

static void find_matches(const struct access *a, enum acl_resource type, const char *name,
			 struct matches *ret)
{
	const struct acls *t = a->tables[ACCESS_ACLS];
	size_t len = strnlen(name, TOPIC_NAME_MAX), base_len = len, next;
	/* Internal topics hold data of all users, so only a literal rule can open one. */
	uint32_t mask = type == ACL_TOPIC && is_internal(a, name) ? DENY_BITS : UINT32_MAX;

	ret->cnt = 0;
	if (!t)
		return;
	add_match(ret, find_pattern(t, type, false, name, len), UINT32_MAX);
	for (; type == ACL_TOPIC && (next = original_len(name, base_len)); base_len = next) {
		add_match(ret, find_pattern(t, type, false, name, next), DENY_READ_BITS);
		if (next == TAIL_BASE_MAX)
			mask = DENY_BITS;
	}
	add_match(ret, find_pattern(t, type, false, "*", 1), mask);
	/* A prefix that does not match a tail's original must not open the tail. */
	for (size_t i = 1; i <= len; i++)
		if (t->prefix_cnts[i])
			add_match(ret, find_pattern(t, type, true, name, i),
				  i <= base_len ? mask : DENY_BITS);
}

/* ---- Validation ---- */

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

/* Whether the text is an ID as printf() writes it. */
static bool is_id(const char *text)
{
	uint64_t id;

	return !word_parse_canonical(word_of(text), UINT32_MAX - 1, &id);
}

static bool is_principal(const char *text)
{
	const char *id = after(text, GROUP_TYPE) ?: after(text, NOT_GROUP_TYPE);
	const char *user = after(text, USER_TYPE);

	if (id)
		return is_id(id);
	return user &&
	       (is_id(user) || !strcmp(user, "*") || !access_user_name_fault(word_of(user)));
}

static int check_name(const struct acl_rule *rule, char ret_message[SENTENCE_MAX])
{
	char name[TOPIC_NAME_MAX + 1];
	bool is_valid;

	if (rule->type == ACL_CLUSTER)
		return !rule->is_prefix && (!strcmp(rule->name, ACL_CLUSTER_NAME) ||
					    !strcmp(rule->name, "*"))
			       ? 0
			       : sentence_refuse(ret_message,
						 "the cluster's only name is " ACL_CLUSTER_NAME);
	if (!rule->is_prefix && !strcmp(rule->name, "*"))
		return 0;
	/* A prefix such as "." is valid although it is not a name. */
	snprintf(name, sizeof(name), "%s", rule->name);
	if (rule->is_prefix && *name == '.')
		*name = '_';
	is_valid = rule->type == ACL_GROUP || rule->type == ACL_SUBJECT ? !group_name_check(name)
									: !topic_name_check(name);
	return is_valid ? 0
			: sentence_refuse(ret_message,
					  "no %s can have the %s \"%.100s\"; use the name of its "
					  "directory in the mount",
					  acl_resource_name(rule->type),
					  rule->is_prefix ? "prefix" : "name", rule->name);
}

int acl_check(const struct acl_rule *rule, char ret_message[SENTENCE_MAX])
{
	if (!acl_resource_name(rule->type))
		return sentence_refuse(ret_message,
				       "rules apply only to topics, groups, transactional IDs, "
				       "subjects and the cluster");
	if (!acl_op_name(rule->op))
		return sentence_refuse(ret_message, "unsupported operation");
	if (!is_principal(rule->principal))
		return sentence_refuse(
			ret_message,
			"invalid principal \"%.100s\"; expected User:NAME, User:UID, "
			"User:*, Group:GID or NotGroup:GID",
			rule->principal);
	return check_name(rule, ret_message);
}

int acl_check_effect(const struct acl_rule *rule, char ret_message[SENTENCE_MAX])
{
	unsigned unused = 1U << ACL_IDEMPOTENT_WRITE;

	if (rule->type == ACL_CLUSTER)
		unused |= 1U << ACL_READ | 1U << ACL_WRITE | 1U << ACL_DELETE;
	else
		unused |= 1U << ACL_CLUSTER_ACTION;
	if (rule->type == ACL_GROUP)
		unused |= 1U << ACL_WRITE;
	if (rule->type == ACL_TRANSACTIONAL_ID)
		unused |= 1U << ACL_READ | 1U << ACL_ALTER | 1U << ACL_DESCRIBE_CONFIGS |
			  1U << ACL_ALTER_CONFIGS;
	if (!rule->is_deny || !(unused >> rule->op & 1))
		return 0;
	return sentence_refuse(
		ret_message, "a %s has no operation %s, so this would deny nothing%s",
		acl_resource_name(rule->type), acl_op_name(rule->op),
		rule->type == ACL_GROUP ? "; joining and committing are `read`" : "");
}

/* ---- Changes ---- */

void acl_put_change(struct buf *out, const struct acl_rule *rule, bool is_removal)
{
	buf_put_u8(out, (is_removal ? CHANGE_REMOVAL : 0) | (rule->is_deny ? CHANGE_DENY : 0) |
				(rule->is_prefix ? CHANGE_PREFIX : 0));
	buf_put_u8(out, (uint8_t)rule->type);
	buf_put_u8(out, (uint8_t)rule->op);
	buf_put_word8(out, word_of(rule->principal));
	buf_put_word8(out, word_of(rule->name));
}

/* Returns false at the end, or with an error in the cursor. */
static bool next_change(struct cursor *c, struct acl_rule *ret, bool *ret_is_removal)
{
	char message[SENTENCE_MAX];
	uint8_t flags;

	if (!cur_left(c))
		return false;
	*ret = (struct acl_rule){ 0 };
	flags = cur_get_u8(c);
	*ret_is_removal = flags & CHANGE_REMOVAL;
	ret->is_deny = flags & CHANGE_DENY;
	ret->is_prefix = flags & CHANGE_PREFIX;
	ret->type = (enum acl_resource)cur_get_u8(c);
	ret->op = (enum acl_op)cur_get_u8(c);
	cur_copy_str(c, cur_get_u8(c), ACL_PRINCIPAL_MAX, ret->principal);
	cur_copy_str(c, cur_get_u8(c), TOPIC_NAME_MAX, ret->name);
	if (!c->err && (flags > CHANGE_ALL || acl_check(ret, message)))
		c->err = -EBADMSG;
	return !c->err;
}

static int check(const struct access *a, struct cursor changes, char ret_message[SENTENCE_MAX])
{
	uint32_t cnt = acls_cnt(a);
	struct acl_rule rule;
	bool is_removal;

	while (next_change(&changes, &rule, &is_removal))
		cnt += !is_removal && !acls_has(a, &rule);
	if (changes.err || cnt <= ACL_CNT_MAX)
		return changes.err;
	return sentence_fail(ret_message, -ENOSPC, "a cluster can have at most %u ACLs",
			     ACL_CNT_MAX);
}

static struct pattern *add_pattern(struct acls *t, const struct acl_rule *rule)
{
	size_t len = strlen(rule->name);
	struct pattern *p = fund_calloc(1, sizeof(*p) + KEY_HEAD + len + 1);

	make_key(rule->type, rule->is_prefix, rule->name, len, p->key);
	le64_store(p->id, ++t->last_id);
	catalog_put(&t->patterns, &p->entry, p->key, p->id);
	t->prefix_cnts[len] += rule->is_prefix;
	return p;
}

static void add_rule(struct acls *t, const struct acl_rule *rule)
{
	struct pattern *p = pattern_of_rule(t, rule) ?: add_pattern(t, rule);
	uint32_t idx = grant_idx(p, rule->principal);

	if (!bits_of(p, rule->principal)) {
		p->grants = fund_realloc(p->grants, p->cnt + 1, sizeof(*p->grants));
		ARRAY_OPEN_GAP(p->grants, p->cnt, idx);
		p->grants[idx] = (struct grant){
			.principal = fund_strndup(rule->principal, ACL_PRINCIPAL_MAX),
			.gid = (uint32_t)strtoul(strchr(rule->principal, ':') + 1, NULL, 10),
		};
	}
	p->grants[idx].bits |= rule_bit(rule);
	t->rule_cnt++;
}

static void free_pattern(struct pattern *p)
{
	for (uint32_t i = 0; i < p->cnt; i++)
		free(p->grants[i].principal);
	free(p->grants);
	free(p);
}

static void remove_rule(struct acls *t, const struct acl_rule *rule)
{
	struct pattern *p = pattern_of_rule(t, rule);
	uint32_t idx = grant_idx(p, rule->principal);

	t->rule_cnt--;
	p->grants[idx].bits &= ~rule_bit(rule);
	if (p->grants[idx].bits)
		return;
	free(p->grants[idx].principal);
	memmove(p->grants + idx, p->grants + idx + 1, (--p->cnt - idx) * sizeof(*p->grants));
	if (p->cnt)
		return;
	t->prefix_cnts[strlen(rule->name)] -= rule->is_prefix;
	catalog_remove(&t->patterns, &p->entry);
	free_pattern(p);
}

static void apply(struct access *a, struct cursor changes)
{
	struct acl_rule rule;
	bool is_removal;

	if (!a->tables[ACCESS_ACLS])
		a->tables[ACCESS_ACLS] = fund_calloc(1, sizeof(struct acls));
	while (next_change(&changes, &rule, &is_removal))
		if (acls_has(a, &rule) == is_removal)
			(is_removal ? remove_rule : add_rule)(a->tables[ACCESS_ACLS], &rule);
}

static void encode(const struct access *a, struct buf *out)
{
	struct acl_walk w = { 0 };
	struct acl_rule rule;

	while (acls_next(a, &w, &rule))
		acl_put_change(out, &rule, false);
}

static void describe(struct cursor changes, struct buf *out)
{
	struct acl_rule rule;
	bool is_removal;

	while (next_change(&changes, &rule, &is_removal)) {
		buf_put_str(out, is_removal ? "remove " : "");
		acl_print(&rule, out);
	}
}

static void free_table(void *table)
{
	struct acls *t = table;

	if (!t)
		return;
	for (uint32_t i = 0; i < t->patterns.cnt; i++)
		free_pattern(pattern_of(t->patterns.entries[i]));
	catalog_fini(&t->patterns);
	free(t);
}

const struct access_table_ops acls_ops = {
	.name = "acls",
	.check = check,
	.apply = apply,
	.encode = encode,
	.describe = describe,
	.free = free_table,
};

/* ---- Queries ---- */

uint32_t acls_cnt(const struct access *a)
{
	const struct acls *t = a->tables[ACCESS_ACLS];

	return t ? t->rule_cnt : 0;
}

bool acls_has(const struct access *a, const struct acl_rule *rule)
{
	return acls_cnt(a) &&
	       bits_of(pattern_of_rule(a->tables[ACCESS_ACLS], rule), rule->principal) &
		       rule_bit(rule);
}

/* A position in a walk over the grants of some matches. It starts zeroed. */
struct grant_walk {
	uint32_t match_idx, grant_idx;
	uint32_t bits; /* of the last grant */
};

/* Returns the principal of the next grant that has one of these rules, or NULL. */
static const char *next_principal(const struct matches *m, struct grant_walk *w, uint32_t bits)
{
	for (; w->match_idx < m->cnt; w->match_idx++, w->grant_idx = 0) {
		const struct match *at = &m->v[w->match_idx];

		while (w->grant_idx < at->pattern->cnt) {
			const struct grant *g = &at->pattern->grants[w->grant_idx++];

			w->bits = g->bits & at->mask;
			if (w->bits & bits)
				return g->principal;
		}
	}
	return NULL;
}

bool acls_find_grant(const struct access *a, const struct acl_object *on, acl_grant_fn *fn,
		     void *ctx)
{
	struct grant_walk w = { 0 };
	const char *principal;
	struct matches m;
	uint32_t bits;

	find_matches(a, on->type, on->name, &m);
	while ((principal = next_principal(&m, &w, UINT32_MAX)))
		if (fn(ctx, principal, w.bits))
			return true;
	for (size_t pos = 0; (principal = frozen_next(on->frozen, &pos, &bits));)
		if (fn(ctx, principal, bits))
			return true;
	return false;
}

uint32_t acls_denied_ops(const struct access *a, enum acl_resource type, const char *name,
			 const char *principal)
{
	uint32_t bits = 0;
	struct matches m;

	find_matches(a, type, name, &m);
	for (const struct match *at = m.v; at < m.v + m.cnt; at++)
		bits |= (bits_of(at->pattern, principal) | bits_of(at->pattern, USER_TYPE "*")) &
			at->mask;
	return bits >> DENY_SHIFT;
}

bool acls_next(const struct access *a, struct acl_walk *w, struct acl_rule *ret)
{
	const struct acls *t = a->tables[ACCESS_ACLS];
	const struct pattern *p = t ? pattern_of(catalog_at(&t->patterns, w->pattern_idx)) : NULL;
	const struct grant *g = p ? &p->grants[w->grant_idx] : NULL;

	if (!g)
		return false;
	w->bit += (uint32_t)__builtin_ctz(g->bits >> w->bit);
	ret->is_deny = w->bit >= DENY_SHIFT;
	ret->is_prefix = p->key[1] == 'P';
	ret->type = (enum acl_resource)p->key[0];
	ret->op = (enum acl_op)(w->bit % DENY_SHIFT);
	snprintf(ret->principal, sizeof(ret->principal), "%s", g->principal);
	snprintf(ret->name, sizeof(ret->name), "%s", p->key + KEY_HEAD);
	if (g->bits >> ++w->bit)
		return true;
	w->bit = 0;
	w->grant_idx = (w->grant_idx + 1) % p->cnt;
	w->pattern_idx += !w->grant_idx;
	return true;
}

/* ---- Copies of a topic ---- */

uint32_t acls_denied_hash(const struct access *a, const char *topic)
{
	struct grant_walk w = { 0 };
	const char *principal;
	struct matches m;
	uint64_t sum = 0;

	find_matches(a, ACL_TOPIC, topic, &m);
	while ((principal = next_principal(&m, &w, DENY_READ_BITS)))
		sum += hash_xxh3(principal, strlen(principal));
	return sum ? (uint32_t)sum | 1 : 0;
}

static bool is_denied(const struct matches *m, const char *principal)
{
	for (unsigned i = 0; i < m->cnt; i++)
		if (bits_of(m->v[i].pattern, principal) & DENY_READ_BITS)
			return true;
	return false;
}

/* Whether one user can have both principals. Groups are unknown here, and a name can be a uid. */
static bool may_overlap(const char *x, const char *y)
{
	const char *x_user = after(x, USER_TYPE), *y_user = after(y, USER_TYPE);

	if (x_user && y_user)
		return !strcmp(x, y) || !strcmp(x_user, "*") || !strcmp(y_user, "*") ||
		       is_id(x_user) != is_id(y_user);
	return x_user || y_user || *x == *y || strcmp(strchr(x, ':'), strchr(y, ':')) != 0;
}

enum acl_escape acls_find_escape(const struct access *a, const char *original, const char *copy,
				 const char **ret_principal)
{
	enum acl_escape escape = ESCAPE_NONE;
	struct grant_walk denials = { 0 };
	const char *denied, *allowed;
	struct matches from, to;

	find_matches(a, ACL_TOPIC, original, &from);
	find_matches(a, ACL_TOPIC, copy, &to);
	while ((denied = next_principal(&from, &denials, DENY_READ_BITS))) {
		struct grant_walk grants = { 0 };

		if (is_denied(&to, denied))
			continue;
		*ret_principal = denied;
		escape = ESCAPE_BY_MODE;
		while ((allowed = next_principal(&to, &grants, ALLOW_READ_BITS)))
			if (may_overlap(denied, allowed))
				return ESCAPE_BY_RULE;
	}
	return escape;
}

/* ---- The decision ---- */

struct subject {
	const struct identity *who;
	const struct acl_frozen *frozen; /* takes the place of the table, unless it is NULL */
	const struct access_user *user;	 /* NULL if the uid is not in the table of users */
	/* The user's principals. Both are set when by_uid is. */
	char by_uid[sizeof(USER_TYPE) + 10], by_name[sizeof(USER_TYPE) + ACCESS_USER_NAME_MAX];
};

static bool is_member(const struct subject *s, uint32_t gid)
{
	const struct access_user *u = s->user;

	return identity_is_in_group(s->who, gid) || (u && u->gid == gid) ||
	       (u && u->group_cnt &&
		bsearch(&gid, u->groups, u->group_cnt, sizeof(gid), order_u32));
}

/* The rules of a Group: or NotGroup: principal that apply to the user. */
static uint32_t group_bits(const struct subject *s, const struct grant *g)
{
	bool is_in = is_member(s, g->gid);

	if (!is_in && identity_is_in_group(s->who, IDENTITY_GROUPS_UNKNOWN))
		return g->bits & DENY_BITS;
	return is_in == (*g->principal == *GROUP_TYPE) ? g->bits : 0;
}

/* The rules of one pattern that apply to the user. */
static uint32_t pattern_bits(struct subject *s, const struct pattern *p)
{
	uint32_t bits = 0, i = 0;

	for (; i < p->cnt && *p->grants[i].principal != *USER_TYPE; i++)
		bits |= group_bits(s, &p->grants[i]);
	/* Few names sort before "*". */
	for (; i < p->cnt && strcmp(p->grants[i].principal, USER_TYPE "*") < 0; i++)
		continue;
	if (i < p->cnt && !strcmp(p->grants[i].principal, USER_TYPE "*"))
		bits |= p->grants[i].bits;
	if (!*s->by_uid) {
		snprintf(s->by_uid, sizeof(s->by_uid), USER_TYPE "%u", s->who->uid);
		if (s->user)
			stpcpy(stpcpy(s->by_name, USER_TYPE), s->user->name);
	}
	return bits | bits_of(p, s->by_uid) | (s->user ? bits_of(p, s->by_name) : 0);
}

static uint32_t frozen_bits(struct subject *s)
{
	uint32_t bits = 0;
	struct grant g;

	for (size_t pos = 0; (g.principal = (char *)frozen_next(s->frozen, &pos, &g.bits));) {
		g.gid = (uint32_t)strtoul(strchr(g.principal, ':') + 1, NULL, 10);
		bits |= pattern_bits(s, &(struct pattern){ .grants = &g, .cnt = 1 });
	}
	return bits;
}

static uint32_t resource_bits(const struct access *a, struct subject *s, enum acl_resource type,
			      const char *name)
{
	uint32_t bits = 0;
	struct matches m;

	if (s->frozen && type != ACL_CLUSTER)
		return frozen_bits(s);
	find_matches(a, type, name, &m);
	for (unsigned i = 0; i < m.cnt; i++)
		bits |= pattern_bits(s, m.v[i].pattern) & m.v[i].mask;
	return bits;
}

/* The operations of the allow rules that permit an operation. */
static uint32_t implying(enum acl_resource type, enum acl_op op)
{
	uint32_t ops = 1U << ACL_ALL | 1U << op;

	/* A user must enter the directory, and the gateways also read its `config`. */
	if (type != ACL_CLUSTER && (op == ACL_DESCRIBE || op == ACL_DESCRIBE_CONFIGS))
		return ((1U << ACL_OP_END) - 1) & ~(1U << ACL_CREATE);
	/* A registration starts with a search for an equal schema. */
	if (type == ACL_SUBJECT && op == ACL_READ)
		return ops | 1U << ACL_WRITE;
	if (op == ACL_DESCRIBE)
		return ops | 1U << ACL_ALTER;
	return op == ACL_DESCRIBE_CONFIGS ? ops | 1U << ACL_ALTER_CONFIGS : ops;
}

/* Returns false if no rule applies. */
static bool decide_by_rules(const struct access *a, struct subject *s, enum acl_resource type,
			    const char *name, enum acl_op op, enum acl_verdict *ret)
{
	uint32_t bits = resource_bits(a, s, type, name);
	/* Whatever a user may not describe is also out of reach for every other operation. */
	uint32_t denying = 1U << ACL_ALL | 1U << op | (type != ACL_CLUSTER) << ACL_DESCRIBE;

	if (op == ACL_ALL)
		denying |= 1U << ACL_ALTER;
	*ret = bits >> DENY_SHIFT & denying ? ACL_DENIED_BY_RULE : ACL_ALLOWED_BY_RULE;
	return *ret == ACL_DENIED_BY_RULE || bits & implying(type, op);
}

static enum acl_verdict decide_as(const struct access *a, const struct identity *who,
				  const struct access_user *user, const struct acl_object *on,
				  enum acl_op op, unsigned want)
{
	struct identity as = *who;
	enum acl_verdict verdict;
	struct subject s;

	s.who = who;
	s.user = user;
	s.frozen = on->frozen;
	*s.by_uid = '\0';
	if (on->type && (acls_cnt(a) || on->frozen) &&
	    (on->type != ACL_CLUSTER || who->uid != on->uid)) {
		if (decide_by_rules(a, &s, on->type, on->name, op, &verdict))
			return verdict;
		/* As in Kafka, `create` on the cluster is the default for all topics. */
		if (on->type == ACL_TOPIC && op == ACL_CREATE &&
		    decide_by_rules(a, &s, ACL_CLUSTER, ACL_CLUSTER_NAME, op, &verdict))
			return verdict;
	}
	if (want & MAY_OWN && who->uid != on->uid)
		return ACL_DENIED_BY_MODE;
	if (s.user && is_member(&s, on->gid))
		as.gid = on->gid;
	return identity_may(&as, on->uid, on->gid, on->mode, want & ~(unsigned)MAY_OWN)
		       ? ACL_ALLOWED_BY_MODE
		       : ACL_DENIED_BY_MODE;
}

static enum acl_verdict decide(const struct access *a, const struct identity *who,
			       const struct acl_object *on, enum acl_op op, unsigned want)
{
	const struct access_user *removed;
	enum acl_verdict verdict;

	if (!who->uid)
		return ACL_ALLOWED_BY_MODE;
	verdict = decide_as(a, who, access_user_find_uid(a, who->uid), on, op, want);
	/* A removed user keeps its deny rules, and any denial that its groups have caused. */
	for (uint32_t i = 0;
	     acl_is_allowed(verdict) && (removed = removed_user_find(a, who->uid, i)); i++) {
		enum acl_verdict former = decide_as(a, who, removed, on, op, want);

		if (former == ACL_DENIED_BY_RULE ||
		    (!acl_is_allowed(former) &&
		     acl_is_allowed(decide_as(a, who, NULL, on, op, want))))
			verdict = former;
	}
	return verdict;
}

enum acl_verdict acls_decide(const struct access *a, const struct identity *who,
			     const struct acl_object *on, enum acl_op op, unsigned want)
{
	enum acl_verdict then = decide(a, who, on, op, want);
	enum acl_verdict now =
		on->frozen ? decide(a, who, ACL_OBJECT(on->type, on), op, want) : then;

	return MIN(then, now);
}

bool acls_reserve_for_others(const struct access *a, const struct identity *who,
			     const struct acl_object *on)
{
	const uint32_t reserving = 1U << ACL_CREATE | 1U << ACL_WRITE | 1U << ACL_ALL |
				   (uint32_t)(on->type == ACL_GROUP) << ACL_READ;
	const uint32_t describing = 1U << ACL_DESCRIBE | 1U << ACL_DESCRIBE_CONFIGS;
	struct subject s = { .who = who, .user = access_user_find_uid(a, who->uid) };
	struct matches m;

	if (resource_bits(a, &s, on->type, on->name) & ~DENY_BITS & ~describing)
		return false;
	find_matches(a, on->type, on->name, &m);
	for (const struct match *at = m.v; at < m.v + m.cnt; at++) {
		const struct pattern *p = at->pattern;

		for (uint32_t i = 0; i < p->cnt && strcmp(p->key + 1, "L*") != 0; i++)
			if (p->grants[i].bits & at->mask & reserving)
				return true;
	}
	return false;
}

static bool find_team(const struct subject *s, const struct pattern *p, uint32_t *ret)
{
	for (uint32_t i = 0; p && i < p->cnt && *p->grants[i].principal == *GROUP_TYPE; i++) {
		if (p->grants[i].bits & 1U << ACL_ALL && is_member(s, p->grants[i].gid)) {
			*ret = p->grants[i].gid;
			return true;
		}
	}
	return false;
}

uint32_t acls_team(const struct access *a, const struct identity *who, enum acl_resource type,
		   const char *name)
{
	const struct subject s = { .who = who, .user = access_user_find_uid(a, who->uid) };
	const struct acls *t = a->tables[ACCESS_ACLS];
	uint32_t gid = who->gid;

	for (size_t len = t ? strnlen(name, TOPIC_NAME_MAX) : 0; len; len--)
		if (t->prefix_cnts[len] &&
		    find_team(&s, find_pattern(t, type, true, name, len), &gid))
			break;
	return gid;
}
