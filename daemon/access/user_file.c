/* The file cluster/users. Secrets become verifiers here, so they never enter the metadata. */
#include "daemon/access/user_draft.h"
#include "daemon/access/user_text.h"
#include "lib/net/digest.h"

#include <errno.h>

/* Deriving the keys of one password occupies the broker's thread for several milliseconds. */
#define PASSWORDS_MAX 16U

static bool add_password(struct access_draft *d, struct user_change *c, struct word password)
{
	struct word salt = { (char *)c->scram.salt, SCRAM_SALT_LEN };
	uint8_t salted[SCRAM_KEY_MAX];

	c->type = USER_SET_SCRAM;
	c->scram = (struct access_scram){ .iterations = SCRAM_ITERATIONS_MIN,
					  .salt_len = SCRAM_SALT_LEN };
	for (c->mechanism = 0; c->mechanism < SCRAM_MECHANISM_CNT; c->mechanism++) {
		size_t len = scram_key_len(c->mechanism);

		if (!digest_random(SCRAM_SALT_LEN, c->scram.salt) ||
		    !digest_pbkdf2(len, password, salt, c->scram.iterations, salted) ||
		    !user_scram_set_keys(c->mechanism, (struct word){ (char *)salted, len },
					 &c->scram))
			return false;
		user_draft_add(d, c);
	}
	return true;
}

static struct word word_of_secret(const struct user_secret *s)
{
	return (struct word){ s->text, s->len };
}

static bool add_user(struct access_draft *d, const struct user_line *l)
{
	struct user_change c = l->put;

	user_draft_add(d, &c);
	if (l->has_list)
		user_draft_add(d, &l->list);
	if (l->password.len && !add_password(d, &c, word_of_secret(&l->password)))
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
	for (enum scram_mechanism m = 0; !l->removes_password && m < SCRAM_MECHANISM_CNT; m++) {
		c.mechanisms = l->list.mechanisms & 1U << m;
		if (c.mechanisms)
			user_draft_add(d, &c);
	}
	c.type = USER_REMOVE_TOKEN;
	for (uint32_t i = 0; i < l->list.label_cnt; i++) {
		c.labels[0] = l->list.labels[i];
		user_draft_add(d, &c);
	}
}

static int parse(struct access_draft *d, struct word line, bool is_removal,
		 char ret_message[SENTENCE_MAX])
{
	struct user_line l;
	int r = user_line_parse(line, is_removal, &l, ret_message);

	if (r || d->is_trial)
		return r;
	if (l.password.len && d->password_cnt++ == PASSWORDS_MAX)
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
		 "SCRAM-SHA-512|token.new-label_|0123456789abcdef",
	.endings = "|\"|=0123456789abcdef",
};
