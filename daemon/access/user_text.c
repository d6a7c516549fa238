#include "daemon/access/user_text.h"

#include "lib/base/array.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"

#include <ctype.h>
#include <strings.h>

#define CREDENTIAL_FORM                                                                            \
	"password, password.next, SCRAM-SHA-256, SCRAM-SHA-512, token or token.LABEL"

/* The functions that return a string return an error message, or NULL on success. */

static void skip(struct word *w, size_t len)
{
	*w = (struct word){ w->text + len, w->len - len };
}

static bool take_char(struct word *w, char c)
{
	bool is_next = w->len && *w->text == c;

	skip(w, is_next);
	return is_next;
}

/* Takes the text before the next whitespace or `end`. */
static struct word take_word(struct word *w, char end)
{
	struct word head = { w->text, 0 };

	while (head.len < w->len && !isblank((unsigned char)w->text[head.len]) &&
	       w->text[head.len] != end)
		head.len++;
	skip(w, head.len);
	return head;
}

/* Returns false at the end of the line. */
static bool find_field(struct word *line)
{
	while (line->len && isblank((unsigned char)*line->text))
		skip(line, 1);
	return line->len;
}

static bool parse_id(struct word w, uint32_t *ret)
{
	uint64_t id = 0;
	int err = word_parse_uint(w, UINT32_MAX - 1, &id);

	*ret = (uint32_t)id;
	return !err && w.len <= 10;
}

static const char *parse_groups(struct word list, struct user_change *c)
{
	for (bool has_more = list.len; has_more; has_more = take_char(&list, ',')) {
		uint32_t gid, idx = 0;

		if (!parse_id(take_word(&list, ','), &gid))
			return "groups= takes numeric group IDs, separated by commas";
		while (idx < c->group_cnt && c->groups[idx] < gid)
			idx++;
		if (idx < c->group_cnt && c->groups[idx] == gid)
			continue;
		if (c->group_cnt == ACCESS_USER_GROUPS_MAX)
			return "a user can have at most 64 groups";
		ARRAY_OPEN_GAP(c->groups, c->group_cnt, idx);
		c->groups[idx] = gid;
	}
	return NULL;
}

/* Whether the word is `token` or `token.LABEL`. */
static bool parse_token_key(struct word key, struct word *ret_label)
{
	*ret_label = key;
	return word_is(take_word(ret_label, '.'), "token") &&
	       (!take_char(ret_label, '.') || ret_label->len) &&
	       access_token_label_is_valid(*ret_label);
}

static const char *parse_credential(struct word name, bool is_removal, struct user_line *l)
{
	struct word label;

	if (word_is(name, "password.next")) {
		l->list.mechanisms |= SCRAM_NEXT;
		return NULL;
	}
	if (word_is(name, "password")) {
		l->removes_password = is_removal;
		l->list.mechanisms |= is_removal ? 0 : SCRAM_ALL_MECHANISMS;
		return NULL;
	}
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		if (name.len == strlen(scram_name(m)) &&
		    !strncasecmp(name.text, scram_name(m), name.len)) {
			l->list.mechanisms |= 1U << m;
			return NULL;
		}
	}
	if (!parse_token_key(name, &label))
		return "expected the name of a credential: " CREDENTIAL_FORM;
	if (l->list.label_cnt == ACCESS_USER_TOKENS_MAX)
		return "a user can have at most 16 tokens";
	l->list.labels[l->list.label_cnt++] = label;
	return NULL;
}

static const char *parse_credentials(struct word list, bool is_removal, struct user_line *l)
{
	const char *fault = NULL;

	l->has_list = true;
	for (bool has_more = list.len; has_more && !fault; has_more = take_char(&list, ','))
		fault = parse_credential(take_word(&list, ','), is_removal, l);
	return fault;
}

static const char *take_secret(struct word *line, struct user_secret *ret)
{
	bool is_quoted = take_char(line, '"');

	while (line->len &&
	       (is_quoted ? *line->text != '"' : !isblank((unsigned char)*line->text))) {
		if (is_quoted && take_char(line, '\\') &&
		    (!line->len || (*line->text != '"' && *line->text != '\\')))
			return "inside quotes, a backslash must be followed by '\"' or '\\'";
		if (ret->len == USER_SECRET_MAX)
			return "a password or token can have at most 512 bytes";
		if ((unsigned char)*line->text < ' ' || *line->text == 0x7f)
			return "a password or token cannot contain control characters";
		ret->text[ret->len++] = *line->text;
		skip(line, 1);
	}
	if (is_quoted &&
	    (!take_char(line, '"') || (line->len && !isblank((unsigned char)*line->text))))
		return "a quoted secret must end with '\"'";
	if (!utf8_is_valid(ret->text, ret->len))
		return "a password or token must be valid UTF-8";
	return ret->len ? NULL : "a password or token cannot be empty";
}

static const char *take_token(struct word *line, struct word label, struct user_line *l)
{
	struct user_secret *secret;
	const char *fault;

	for (uint32_t i = 0; i < l->token_cnt; i++)
		if (!word_compare(l->tokens[i].label, label))
			return "each token needs its own label, as in token.ci=SECRET";
	if (l->token_cnt == ACCESS_USER_TOKENS_MAX)
		return "a user can have at most 16 tokens";
	l->tokens[l->token_cnt].label = label;
	secret = &l->tokens[l->token_cnt++].secret;
	fault = take_secret(line, secret);
	if (!fault && (secret->len < USER_TOKEN_MIN || memchr(secret->text, ' ', secret->len)))
		return "a token must have at least 16 bytes and no spaces";
	return fault;
}

static const char *take_field(struct word *line, struct user_line *l)
{
	static const char repeated[] = "the line already has this field";
	struct word key = take_word(line, '='), label, value;
	struct user_change *put = &l->put;
	unsigned bit = word_is(key, "uid")	? USER_HAS_UID
		       : word_is(key, "gid")	? USER_HAS_GID
		       : word_is(key, "groups") ? USER_HAS_GROUPS
						: 0;

	if (!take_char(line, '='))
		return "expected KEY=VALUE; put a password with spaces in double quotes";
	if (word_is(key, "password"))
		return l->password.len ? repeated : take_secret(line, &l->password);
	if (word_is(key, "password.next"))
		return l->next_password.len ? repeated : take_secret(line, &l->next_password);
	if (parse_token_key(key, &label))
		return take_token(line, label, l);
	if (word_is(key, "credentials"))
		return l->has_list ? repeated : parse_credentials(take_word(line, ' '), false, l);
	if (!bit)
		return "unknown key; expected uid, gid, groups, password, password.next, token, "
		       "token.LABEL or credentials. A label has up to 64 letters, digits, '.', '_' "
		       "and '-'";
	if (put->fields & bit || (bit == USER_HAS_UID && put->ignores_account))
		return repeated;
	value = take_word(line, ' ');
	if (bit == USER_HAS_UID && word_is(value, "auto")) {
		put->ignores_account = true;
		return NULL;
	}
	put->fields |= bit;
	if (bit == USER_HAS_GROUPS)
		return parse_groups(value, put);
	return parse_id(value, bit == USER_HAS_UID ? &put->uid : &put->gid)
		       ? NULL
		       : "a uid or gid is a number from 0 to 4294967294";
}

int user_line_parse(struct word line, bool is_removal, struct user_line *ret,
		    char ret_message[SENTENCE_MAX])
{
	struct word name = take_word(&line, ' ');
	const char *fault = access_user_name_fault(name);
	unsigned number = 1 + is_removal;

	if (fault)
		return sentence_refuse(ret_message, "%s", fault);
	*ret = (struct user_line){ .put.type = USER_PUT, .list.type = USER_RETAIN };
	memcpy(ret->put.name, name.text, name.len);
	memcpy(ret->list.name, name.text, name.len);
	for (; !fault && find_field(&line); number++)
		fault = is_removal ? parse_credentials(take_word(&line, ' '), true, ret)
				   : take_field(&line, ret);
	/* Audit records and quotas use this name for uid 0. */
	if (!fault && word_is(name, "root") &&
	    (ret->put.ignores_account || (ret->put.fields & USER_HAS_UID && ret->put.uid)))
		return sentence_refuse(ret_message, "root must have uid 0");
	return fault ? sentence_refuse(ret_message, "word %u: %s", number, fault) : 0;
}

void user_line_print(const struct access_user *u, struct buf *out)
{
	const char *separator = "";

	buf_printf(out, "%s uid=%u gid=%u groups=", u->name, u->uid, u->gid);
	for (uint32_t i = 0; i < u->group_cnt; i++)
		buf_printf(out, "%s%u", i ? "," : "", u->groups[i]);
	buf_put_str(out, " credentials=");
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		if (u->scram[m]) {
			buf_printf(out, "%s%s", separator, scram_name(m));
			separator = ",";
		}
	}
	if (u->next[SCRAM_SHA_256] || u->next[SCRAM_SHA_512])
		buf_put_str(out, ",password.next");
	for (uint32_t i = 0; i < u->token_cnt; i++) {
		const char *label = u->tokens[i]->label;

		buf_printf(out, "%stoken%s%s", separator, *label ? "." : "", label);
		separator = ",";
	}
	buf_put_u8(out, '\n');
}
