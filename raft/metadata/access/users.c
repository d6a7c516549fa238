/*
 * A command's changes depend on each other, so checking and applying both run them on a *draft*.
 * The draft has a private copy of each user that the changes touch, and hides the table's version
 * of that user. A check discards the draft, so its cost does not depend on the size of the table.
 */
#include "raft/metadata/access/users.h"

#include "lib/base/fund.h"
#include "raft/metadata/access/removed.h"

#include <errno.h>
#include <stdlib.h>

struct user_set {
	struct catalog users, tokens; /* own the users */
};

struct counters {
	uint64_t version;
	uint32_t next_uid;
	bool has_decoy_key;
	uint8_t decoy_key[ACCESS_DECOY_KEY_LEN];
};

struct user_table {
	struct user_set set;
	struct counters counters;
};

struct draft {
	const struct user_set *base;
	struct catalog hidden; /* owns one entry for each user of `base` that has been touched */
	struct user_set copies;
	struct counters counters;
	bool is_snapshot;
	uint32_t protected_cnt, protected_uids[USER_PROTECTED_MAX];
	char *message;
};

static const struct user_table empty_table = { .counters.next_uid = ACCESS_UID_FIRST };

static const struct user_table *table_of(const struct access *a)
{
	return a->tables[ACCESS_USERS] ? a->tables[ACCESS_USERS] : &empty_table;
}

/* ---- A set of users ---- */

static struct access_user *user_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct access_user, entry) : NULL;
}

static struct access_user *set_find_uid(const struct user_set *s, uint32_t uid)
{
	uint8_t id[16] = { 0 };

	le32_store(id, uid);
	return user_of(catalog_find_id(&s->users, id));
}

/* Only the first half of the hash is the key. */
static struct access_token *set_find_token(const struct user_set *s, const uint8_t *hash)
{
	struct catalog_entry *e = catalog_find_id(&s->tokens, hash);

	return e ? CONTAINER_OF(e, struct access_token, entry) : NULL;
}

static void set_put(struct user_set *s, struct access_user *u)
{
	le32_store(u->id, u->uid);
	catalog_put(&s->users, &u->entry, u->name, u->id);
	for (uint32_t i = 0; i < u->token_cnt; i++)
		catalog_put(&s->tokens, &u->tokens[i]->entry, u->tokens[i]->key,
			    u->tokens[i]->hash);
}

static void set_remove(struct user_set *s, struct access_user *u)
{
	catalog_remove(&s->users, &u->entry);
	for (uint32_t i = u->token_cnt; i--;)
		catalog_remove(&s->tokens, &u->tokens[i]->entry);
}

static void user_free(struct access_user *u)
{
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		free(u->scram[m]);
		free(u->next[m]);
	}
	for (uint32_t i = 0; i < u->token_cnt; i++)
		free(u->tokens[i]);
	free(u->groups);
	free(u);
}

static void set_fini(struct user_set *s)
{
	for (uint32_t i = 0; i < s->users.cnt; i++)
		user_free(user_of(s->users.entries[i]));
	catalog_fini(&s->users);
	catalog_fini(&s->tokens);
}

/* ---- One user ---- */

static struct access_user *user_new(const char *name)
{
	struct access_user *u = fund_calloc(1, sizeof(*u) + strlen(name) + 1);

	memcpy(u->name, name, strlen(name) + 1);
	return u;
}

static void user_set_groups(struct access_user *u, const uint32_t *groups, uint32_t cnt)
{
	free(u->groups);
	u->groups = cnt ? memcpy(fund_calloc(cnt, sizeof(*groups)), groups, cnt * sizeof(*groups))
			: NULL;
	u->group_cnt = cnt;
}

/* NULL removes the credential. */
static void set_scram(struct access_scram **slot, const struct access_scram *s)
{
	free(*slot);
	*slot = s ? memcpy(fund_calloc(1, sizeof(*s)), s, sizeof(*s)) : NULL;
}

static bool has_same_salt(const struct access_scram *a, const struct access_scram *b)
{
	return a && a->iterations == b->iterations && a->salt_len == b->salt_len &&
	       !memcmp(a->salt, b->salt, a->salt_len);
}

static struct access_token *token_new(const struct access_user *u, struct word label,
				      const uint8_t *hash)
{
	size_t name_len = strlen(u->name);
	struct access_token *t = fund_calloc(1, sizeof(*t) + name_len + label.len + 2);

	memcpy(t->key, u->name, name_len);
	t->key[name_len] = ' ';
	t->label = memcpy(t->key + name_len + 1, label.text, label.len);
	t->user = u;
	memcpy(t->hash, hash, sizeof(t->hash));
	return t;
}

static struct access_user *user_copy(const struct access_user *from)
{
	struct access_user *u = user_new(from->name);

	u->uid = from->uid;
	u->gid = from->gid;
	u->serial = from->serial;
	user_set_groups(u, from->groups, from->group_cnt);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		set_scram(&u->scram[m], from->scram[m]);
		set_scram(&u->next[m], from->next[m]);
	}
	for (; u->token_cnt < from->token_cnt; u->token_cnt++) {
		const struct access_token *t = from->tokens[u->token_cnt];

		u->tokens[u->token_cnt] = token_new(u, word_of(t->label), t->hash);
	}
	return u;
}

/* ---- The draft ---- */

#define REJECT(d, err, ...) (sentence_refuse((d)->message, __VA_ARGS__), -(err))

static bool is_hidden(const struct draft *d, const struct access_user *u)
{
	return catalog_find(&d->hidden, u->name) != NULL;
}

static const struct access_user *draft_find(const struct draft *d, const char *name)
{
	const struct access_user *u = user_of(catalog_find(&d->base->users, name));

	return u && !is_hidden(d, u) ? u : user_of(catalog_find(&d->copies.users, name));
}

static const struct access_user *draft_find_uid(const struct draft *d, uint32_t uid)
{
	const struct access_user *u = set_find_uid(d->base, uid);

	return u && !is_hidden(d, u) ? u : set_find_uid(&d->copies, uid);
}

static bool draft_has_token(const struct draft *d, const uint8_t *hash)
{
	const struct access_token *t = set_find_token(d->base, hash);

	return (t && !is_hidden(d, t->user)) || set_find_token(&d->copies, hash);
}

/* Returns the draft's own copy of an existing user. */
static struct access_user *draft_touch(struct draft *d, const struct access_user *u)
{
	struct access_user *copy = user_of(catalog_find(&d->copies.users, u->name));

	if (copy)
		return copy;
	catalog_put(&d->hidden, fund_calloc(1, sizeof(struct catalog_entry)), u->name, u->id);
	copy = user_copy(u);
	set_put(&d->copies, copy);
	return copy;
}

static void draft_fini(struct draft *d)
{
	for (uint32_t i = 0; i < d->hidden.cnt; i++)
		free(d->hidden.entries[i]);
	catalog_fini(&d->hidden);
	set_fini(&d->copies);
}

static bool is_protected(const struct draft *d, uint32_t uid)
{
	for (uint32_t i = 0; i < d->protected_cnt; i++)
		if (d->protected_uids[i] == uid)
			return true;
	return false;
}

static int reject_protected(struct draft *d, const char *name, uint32_t uid)
{
	return REJECT(d, EPERM,
		      "user %s: only root%s can create or change a user with uid %u, and a "
		      "client without a login cannot",
		      name, uid ? " or the broker's user" : "", uid);
}

static bool is_full(const struct draft *d)
{
	return d->base->users.cnt - d->hidden.cnt + d->copies.users.cnt >= ACCESS_USERS_MAX;
}

/* Sets the IDs of a user that is new, or that is in the draft's copies. */
static void set_ids(struct draft *d, struct access_user *u, bool is_new, uint32_t uid, uint32_t gid)
{
	if (!is_new && u->uid == uid && u->gid == gid)
		return;
	if (!is_new)
		set_remove(&d->copies, u);
	u->uid = uid;
	u->gid = gid;
	u->serial = d->counters.version;
	set_put(&d->copies, u);
	if (uid >= d->counters.next_uid && uid < ACCESS_UID_END)
		d->counters.next_uid = uid + 1;
}

/* ---- The changes ---- */

static int run_put(struct draft *d, const struct user_change *c, const struct access_user *old)
{
	bool has_uid = c->fields & USER_HAS_UID;
	bool is_account = c->fields & USER_HAS_ACCOUNT && (!has_uid || c->uid == c->account_uid);
	uint32_t uid = old ? old->uid : is_account ? c->account_uid : d->counters.next_uid, gid;
	const struct access_user *other;
	struct access_user *u;

	if (c->fields & USER_HAS_SERIAL && (!d->is_snapshot || c->serial > d->counters.version))
		return -EBADMSG;
	if (!old && !has_uid && !is_account && uid == ACCESS_UID_END)
		return REJECT(d, ENOSPC, "user %s: no uid is left to assign; set uid=", c->name);
	if (!old && is_full(d))
		return REJECT(d, ENOSPC, "user %s: a cluster can have at most %u users", c->name,
			      ACCESS_USERS_MAX);
	uid = has_uid ? c->uid : uid;
	/* A gid that equals the uid follows it. */
	gid = old && old->gid != old->uid ? old->gid : !old && is_account ? c->account_gid : uid;
	gid = c->fields & USER_HAS_GID ? c->gid : gid;
	if (is_protected(d, uid))
		return reject_protected(d, c->name, uid);
	other = draft_find_uid(d, uid);
	if (other && other != old)
		return REJECT(d, EEXIST, "user %s: uid %u already belongs to user %s", c->name, uid,
			      other->name);
	u = old ? draft_touch(d, old) : user_new(c->name);
	set_ids(d, u, !old, uid, gid);
	if (c->fields & USER_HAS_GROUPS)
		user_set_groups(u, c->groups, c->group_cnt);
	if (c->fields & USER_HAS_SERIAL)
		u->serial = c->serial;
	return 0;
}

static int run_adopt(struct draft *d, const struct user_change *c)
{
	if (draft_find(d, c->name) || draft_find_uid(d, c->uid) || is_protected(d, c->uid))
		return 0;
	if (is_full(d))
		return REJECT(d, ENOSPC, "user %s: a cluster can have at most %u users", c->name,
			      ACCESS_USERS_MAX);
	set_ids(d, user_new(c->name), true, c->uid, c->gid);
	return 0;
}

/* Returns whether the user had any of the mechanisms. */
static bool remove_scram(struct access_user *u, unsigned mechanisms)
{
	bool had_any = false;

	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		if (mechanisms & 1U << m) {
			had_any = had_any || u->scram[m];
			set_scram(&u->scram[m], NULL);
		}
		if (mechanisms & (1U << m | SCRAM_NEXT)) {
			had_any = had_any || u->next[m];
			set_scram(&u->next[m], NULL);
		}
	}
	return had_any;
}

/* Removes the tokens whose label is listed, or those whose label is not. Returns their number. */
static uint32_t remove_tokens(struct draft *d, struct access_user *u, const struct word *labels,
			      uint32_t label_cnt, bool if_listed)
{
	uint32_t before = u->token_cnt;

	u->token_cnt = 0;
	for (uint32_t i = 0; i < before; i++) {
		struct access_token *t = u->tokens[i];
		bool is_listed = false;

		for (uint32_t j = 0; j < label_cnt; j++)
			is_listed = is_listed || word_is(labels[j], t->label);
		if (is_listed != if_listed) {
			u->tokens[u->token_cnt++] = t;
			continue;
		}
		catalog_remove(&d->copies.tokens, &t->entry);
		free(t);
	}
	return before - u->token_cnt;
}

static int run_set_token(struct draft *d, const struct user_change *c, struct access_user *u)
{
	struct access_token *t;
	uint32_t idx;

	remove_tokens(d, u, c->labels, 1, true);
	if (draft_has_token(d, c->hash))
		return REJECT(d, EEXIST, "user %s: the token is already in use", c->name);
	if (u->token_cnt == ACCESS_USER_TOKENS_MAX)
		return REJECT(d, ENOSPC, "user %s: a user can have at most %u tokens", c->name,
			      ACCESS_USER_TOKENS_MAX);
	t = token_new(u, c->labels[0], c->hash);
	catalog_put(&d->copies.tokens, &t->entry, t->key, t->hash);
	for (idx = u->token_cnt++; idx && strcmp(u->tokens[idx - 1]->label, t->label) > 0; idx--)
		u->tokens[idx] = u->tokens[idx - 1];
	u->tokens[idx] = t;
	return 0;
}

/* u is the draft's copy. */
static int run_on_user(struct draft *d, const struct user_change *c, struct access_user *u)
{
	const struct word *label = c->labels;

	if (c->type == USER_SET_TOKEN)
		return run_set_token(d, c, u);
	if (c->type == USER_REMOVE_SCRAM && !remove_scram(u, c->mechanisms))
		return REJECT(d, ENOENT, "user %s has no such SCRAM credential", c->name);
	if (c->type == USER_REMOVE_TOKEN && !remove_tokens(d, u, label, 1, true))
		return REJECT(d, ENOENT, "user %s has no such token", c->name);
	if (c->type == USER_SET_NEXT && !has_same_salt(u->scram[c->mechanism], &c->scram))
		return REJECT(d, ESTALE, "user %s: the password has just changed; try again",
			      c->name);
	if (c->type == USER_SET_NEXT) {
		set_scram(&u->next[c->mechanism], &c->scram);
	} else if (c->type == USER_SET_SCRAM) {
		set_scram(&u->next[c->mechanism], d->is_snapshot ? u->scram[c->mechanism] : NULL);
		set_scram(&u->scram[c->mechanism], &c->scram);
	} else if (c->type == USER_RETAIN) {
		remove_scram(u, ~c->mechanisms);
		remove_tokens(d, u, c->labels, c->label_cnt, false);
	} else if (c->type == USER_REMOVE) {
		set_remove(&d->copies, u);
		user_free(u);
	}
	return 0;
}

static int run_change(struct draft *d, const struct user_change *c, bool may_be_state)
{
	const struct access_user *u;

	switch (c->type) {
	case USER_STATE:
		if (!may_be_state || !c->serial || c->serial > INT64_MAX ||
		    c->uid < ACCESS_UID_FIRST || c->uid > ACCESS_UID_END)
			return -EBADMSG;
		d->counters = (struct counters){ .version = c->serial, .next_uid = c->uid };
		d->is_snapshot = true;
		return 0;
	case USER_PROTECT:
		if (d->protected_cnt == USER_PROTECTED_MAX)
			return -EBADMSG;
		d->protected_uids[d->protected_cnt++] = c->uid;
		return 0;
	case USER_DECOY_KEY:
		if (!d->counters.has_decoy_key)
			memcpy(d->counters.decoy_key, c->hash, ACCESS_DECOY_KEY_LEN);
		d->counters.has_decoy_key = true;
		return 0;
	case USER_ADOPT:
		return run_adopt(d, c);
	case USER_PUT:
	case USER_REMOVE:
	case USER_SET_SCRAM:
	case USER_SET_NEXT:
	case USER_REMOVE_SCRAM:
	case USER_SET_TOKEN:
	case USER_REMOVE_TOKEN:
	case USER_RETAIN:
		break;
	}
	u = draft_find(d, c->name);
	if (u && is_protected(d, u->uid))
		return reject_protected(d, c->name, u->uid);
	if (c->type == USER_PUT)
		return run_put(d, c, u);
	return u ? run_on_user(d, c, draft_touch(d, u))
		 : REJECT(d, ENOENT, "user %s does not exist", c->name);
}

/* The caller frees the draft, also after a failure. */
static int run(const struct access *a, struct cursor changes, char *message, struct draft *ret)
{
	const struct user_table *t = table_of(a);
	struct user_change c;
	int r = 0;

	*ret = (struct draft){ .base = &t->set, .counters = t->counters, .message = message };
	ret->counters.version++;
	for (bool is_first = true; !r && user_change_next(&changes, &c); is_first = false)
		r = run_change(ret, &c, is_first && t == &empty_table);
	return r ? r : changes.err;
}

/* ---- The table ---- */

static int check(const struct access *a, struct cursor changes, char ret_message[SENTENCE_MAX])
{
	struct draft d;
	int r = run(a, changes, ret_message, &d);

	draft_fini(&d);
	return r;
}

/* A user that is only adopted has no groups, so it does not replace a removed one. */
static void forget_removed(struct access *a, struct cursor changes)
{
	struct user_change c;

	while (user_change_next(&changes, &c)) {
		const struct access_user *u = access_user_find(a, c.name);

		if (c.type == USER_PUT && u)
			removed_users_forget(a, u->uid);
	}
}

static void apply(struct access *a, struct cursor changes)
{
	char message[SENTENCE_MAX];
	struct user_table *t;
	struct draft d;
	int r = run(a, changes, message, &d);

	ASSERT(!r);
	if (!a->tables[ACCESS_USERS])
		a->tables[ACCESS_USERS] = fund_calloc(1, sizeof(*t));
	t = a->tables[ACCESS_USERS];
	t->counters = d.counters;
	for (uint32_t i = d.hidden.cnt; i--;) {
		struct access_user *u =
			user_of(catalog_find(&t->set.users, d.hidden.entries[i]->name));

		set_remove(&t->set, u);
		user_free(u);
	}
	for (uint32_t i = 0; i < d.copies.users.cnt; i++)
		set_put(&t->set, user_of(d.copies.users.entries[i]));
	d.copies.users.cnt = 0;
	if (!d.is_snapshot)
		forget_removed(a, changes);
	draft_fini(&d);
}

static void encode_user(const struct access_user *u, struct buf *out)
{
	struct user_change c = {
		.type = USER_PUT,
		.fields = USER_HAS_UID | USER_HAS_GID | USER_HAS_GROUPS | USER_HAS_SERIAL,
		.uid = u->uid,
		.gid = u->gid,
		.group_cnt = u->group_cnt,
		.serial = u->serial,
	};

	memcpy(c.name, u->name, strlen(u->name) + 1);
	for (uint32_t i = 0; i < u->group_cnt; i++)
		c.groups[i] = u->groups[i];
	user_change_encode(&c, out);
	c.type = USER_SET_SCRAM;
	for (c.mechanism = 0; c.mechanism < SCRAM_MECHANISM_CNT; c.mechanism++) {
		if (u->next[c.mechanism]) {
			c.scram = *u->next[c.mechanism];
			user_change_encode(&c, out);
		}
		if (u->scram[c.mechanism]) {
			c.scram = *u->scram[c.mechanism];
			user_change_encode(&c, out);
		}
	}
	c.type = USER_SET_TOKEN;
	for (uint32_t i = 0; i < u->token_cnt; i++) {
		c.labels[0] = word_of(u->tokens[i]->label);
		memcpy(c.hash, u->tokens[i]->hash, sizeof(c.hash));
		user_change_encode(&c, out);
	}
}

/* A table without users still stores its counters, so that no uid is assigned twice. */
static void encode(const struct access *a, struct buf *out)
{
	const struct user_table *t = table_of(a);
	struct user_change c = { .type = USER_STATE,
				 .serial = t->counters.version,
				 .uid = t->counters.next_uid };

	if (t == &empty_table)
		return;
	user_change_encode(&c, out);
	c.type = USER_DECOY_KEY;
	memcpy(c.hash, t->counters.decoy_key, sizeof(c.hash));
	if (t->counters.has_decoy_key)
		user_change_encode(&c, out);
	for (uint32_t i = 0; i < t->set.users.cnt; i++)
		encode_user(access_user_at(a, i), out);
}

static void describe(struct cursor changes, struct buf *out)
{
	struct user_change c;

	while (user_change_next(&changes, &c))
		user_change_describe(&c, out);
}

static void table_free(void *table)
{
	struct user_table *t = table;

	if (t)
		set_fini(&t->set);
	free(t);
}

const struct access_table_ops access_users_ops = {
	.name = "users",
	.check = check,
	.apply = apply,
	.encode = encode,
	.describe = describe,
	.free = table_free,
};

const struct access_user *access_user_find(const struct access *a, const char *name)
{
	return user_of(catalog_find(&table_of(a)->set.users, name));
}

const struct access_user *access_user_find_uid(const struct access *a, uint32_t uid)
{
	return set_find_uid(&table_of(a)->set, uid);
}

const struct access_token *access_token_find(const struct access *a,
					     const uint8_t hash[ACCESS_TOKEN_HASH_LEN])
{
	const struct access_token *t = set_find_token(&table_of(a)->set, hash);
	volatile uint8_t difference = 0;

	for (size_t i = 0; t && i < ACCESS_TOKEN_HASH_LEN; i++)
		difference |= t->hash[i] ^ hash[i];
	return difference ? NULL : t;
}

const struct access_user *access_user_at(const struct access *a, uint32_t idx)
{
	return user_of(catalog_at(&table_of(a)->set.users, idx));
}

uint64_t access_users_version(const struct access *a)
{
	return table_of(a)->counters.version;
}

const uint8_t *access_users_decoy_key(const struct access *a)
{
	return table_of(a)->counters.has_decoy_key ? table_of(a)->counters.decoy_key : NULL;
}

/* ---- cluster/verifiers ---- */

#define VERIFIERS_MAGIC "TFUSERS\1"
#define VERIFIERS_MAGIC_LEN 8U

void access_verifiers_encode(const struct access *a, bool is_complete, struct buf *out)
{
	buf_put(out, VERIFIERS_MAGIC, VERIFIERS_MAGIC_LEN);
	buf_put_le64(out, access_users_version(a));
	if (is_complete)
		encode(a, out);
}

int access_verifiers_decode(const void *data, size_t len, struct access *ret)
{
	char message[SENTENCE_MAX];
	struct cursor c;
	int r;

	PRE(!ret->tables[ACCESS_USERS]);
	if (len < ACCESS_VERIFIERS_HEADER_LEN ||
	    memcmp(data, VERIFIERS_MAGIC, VERIFIERS_MAGIC_LEN) != 0)
		return -EPROTONOSUPPORT;
	cur_init(&c, (const uint8_t *)data + ACCESS_VERIFIERS_HEADER_LEN,
		 len - ACCESS_VERIFIERS_HEADER_LEN);
	r = check(ret, c, message);
	if (!r && c.len)
		apply(ret, c);
	return r ? -EBADMSG : 0;
}
