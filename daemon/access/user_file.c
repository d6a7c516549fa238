/* The file cluster/users. Secrets become verifiers here, so they never enter the metadata. */
#include "daemon/access/user_draft.h"
#include "daemon/access/user_text.h"
#include "lib/net/digest.h"

#include <errno.h>

/* Deriving the keys of one password occupies the broker's thread for several milliseconds. */
#define PASSWORDS_MAX 16U

static struct word word_of_secret(const struct user_secret *s)
{
	return (struct word){ s->text, s->len };
}

/* c has the mechanism, the salt and the iterations. */
static bool add_keys(struct access_draft *d, struct user_change *c, enum user_change_type type,
		     const struct user_secret *password)
{
	const struct word salt = { (char *)c->scram.salt, c->scram.salt_len };
	const size_t len = scram_key_len(c->mechanism);
	uint8_t salted[SCRAM_KEY_MAX];

	c->type = type;
	if (!digest_pbkdf2(len, word_of_secret(password), salt, c->scram.iterations, salted) ||
	    !user_scram_set_keys(c->mechanism, (struct word){ (char *)salted, len }, &c->scram))
		return false;
	user_draft_add(d, c);
	return true;
}

/* The end of a rotation keeps the salt too, so that a login in progress does not fail. */
static bool add_passwords(struct access_draft *d, struct user_change *c, const struct user_line *l)
{
	const struct access_user *u = access_user_find(host_access(d->host), c->name);
	bool is_good = true;

	for (c->mechanism = 0; is_good && c->mechanism < SCRAM_MECHANISM_CNT; c->mechanism++) {
		const struct access_scram *old = u ? u->scram[c->mechanism] : NULL;

		if (!l->password.len && (!l->next_password.len || !old))
			continue;
		c->scram = (struct access_scram){ .iterations = SCRAM_ITERATIONS_MIN,
						  .salt_len = SCRAM_SALT_LEN };
		if (old && (l->next_password.len || u->next[c->mechanism]))
			c->scram = *old;
		else
			is_good = digest_random(SCRAM_SALT_LEN, c->scram.salt);
		is_good =
			is_good &&
			(!l->password.len || add_keys(d, c, USER_SET_SCRAM, &l->password)) &&
			(!l->next_password.len || add_keys(d, c, USER_SET_NEXT, &l->next_password));
	}
	return is_good;
}

static bool add_user(struct access_draft *d, const struct user_line *l)
{
	struct user_change c = l->put;

	user_draft_add(d, &c);
	if (l->has_list)
		user_draft_add(d, &l->list);
	if (!add_passwords(d, &c, l))
		return false;
	c.type = USER_SET_TOKEN;
	for (uint32_t i = 0; i < l->token_cnt; i++) {
		c.labels[0] = l->tokens[i].label;
		if (!digest_hash(sizeof(c.hash), word_of_secret(&l->tokens[i].secret), c.hash))
			return false;
		user_draft_add(d, &c);
	}
	return true;
}

static void add_removal(struct access_draft *d, const struct user_line *l)
{
	struct user_change c = l->put;

	c.type = USER_REMOVE;
	if (!l->has_list) {
		user_draft_add(d, &c);
		user_change_encode(&c, &d->changes[ACCESS_REMOVED]);
	}
	c.type = USER_REMOVE_SCRAM;
	c.mechanisms = SCRAM_ALL_MECHANISMS;
	if (l->removes_password)
		user_draft_add(d, &c);
	for (unsigned bit = SCRAM_NEXT; !l->removes_password && bit; bit >>= 1) {
		c.mechanisms = l->list.mechanisms & bit;
		if (c.mechanisms)
			user_draft_add(d, &c);
	}
	c.type = USER_REMOVE_TOKEN;
	for (uint32_t i = 0; i < l->list.label_cnt; i++) {
		c.labels[0] = l->list.labels[i];
		user_draft_add(d, &c);
	}
}

static int check_next(const struct access_draft *d, const struct user_line *l,
		      char ret_message[SENTENCE_MAX])
{
	const struct access_user *u = access_user_find(host_access(d->host), l->put.name);

	if ((l->next_password.len || l->list.mechanisms & SCRAM_NEXT) &&
	    metadata_version(host_metadata(d->host)) < SINCE_SECOND_PASSWORD)
		return sentence_fail(ret_message, -EOPNOTSUPP,
				     "password.next requires a finalized upgrade");
	if (l->next_password.len && !l->password.len &&
	    !(u && (u->scram[SCRAM_SHA_256] || u->scram[SCRAM_SHA_512])))
		return sentence_fail(ret_message, -ENOENT,
				     "password.next needs a user that has a password");
	return 0;
}

static int parse(struct access_draft *d, struct word line, bool is_removal,
		 char ret_message[SENTENCE_MAX])
{
	struct user_line l;
	int r = user_line_parse(line, is_removal, &l, ret_message);

	if (r || d->is_trial)
		return r;
	r = check_next(d, &l, ret_message);
	if (r)
		return r;
	d->password_cnt += (l.password.len > 0) + (l.next_password.len > 0);
	if (d->password_cnt > PASSWORDS_MAX)
		return sentence_fail(
			ret_message, -EMSGSIZE,
			"one write can set at most %u passwords; write the lines one by one",
			PASSWORDS_MAX);
	if (is_removal) {
		add_removal(d, &l);
	} else if (!add_user(d, &l)) {
		return sentence_fail(ret_message, -ENOMEM, "OpenSSL cannot derive the credential");
	}
	return 0;
}

static void print(const struct access *a, struct buf *out)
{
	const struct access_user *u;

	for (uint32_t i = 0; (u = access_user_at(a, i)); i++)
		user_line_print(u, out);
}

const struct access_file user_file = {
	.parse = parse,
	.print = print,
	.words = "x|0|uid=0|uid=auto|gid=0|groups=0|password=x|credentials=password|SCRAM-SHA-256|"
		 "password.next=x|password.next|SCRAM-SHA-512|token.new-label_|0123456789abcdef",
	.endings = "|\"|=0123456789abcdef",
};
