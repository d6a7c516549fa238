#include "programs/security/principal.h"

#include <ctype.h>

#include "lib/base/word_parse.h"

static void skip(struct word *text, size_t len)
{
	*text = (struct word){ text->text + len, text->len - len };
}

static void skip_blanks(struct word *text)
{
	while (word_take_prefix(text, " ") || word_take_prefix(text, "\t"))
		continue;
}

/* Takes the text up to the next slash that is not escaped. */
static bool take_field(struct word *text, struct word *ret)
{
	size_t len = 0;

	while (len < text->len && text->text[len] != '/')
		len += text->text[len] == '\\' && len + 1 < text->len ? 2 : 1;
	*ret = (struct word){ text->text, len };
	skip(text, len);
	return word_take_prefix(text, "/");
}

static int take_rule(struct word *text, struct principal_rule *ret, char ret_message[SENTENCE_MAX])
{
	struct word pattern, replacement;

	if (word_take_prefix(text, "DEFAULT"))
		return 0;
	if (!word_take_prefix(text, "RULE:") || !take_field(text, &pattern) ||
	    !take_field(text, &replacement))
		return sentence_refuse(ret_message,
				       "expected DEFAULT or RULE:PATTERN/REPLACEMENT/[LU]");
	ret->letter_case = (char)(word_take_prefix(text, "L")	? 'L'
				  : word_take_prefix(text, "U") ? 'U'
								: 0);
	return rewrite_new(pattern, replacement, &ret->rewrite, ret_message);
}

int principal_rules_parse(struct word text, struct principal_rules *ret,
			  char ret_message[SENTENCE_MAX])
{
	for (skip_blanks(&text); text.len; skip_blanks(&text)) {
		int r;

		if (ret->cnt == PRINCIPAL_RULES_MAX)
			return sentence_refuse(ret_message, "there can be at most %u rules",
					       PRINCIPAL_RULES_MAX);
		r = take_rule(&text, &ret->v[ret->cnt++], ret_message);
		if (r)
			return r;
		skip_blanks(&text);
		if (text.len && !word_take_prefix(&text, ","))
			return sentence_refuse(ret_message,
					       "expected a comma after rule %u; write a slash in a "
					       "rule as \\/",
					       ret->cnt);
	}
	return 0;
}

void principal_rules_fini(struct principal_rules *rules)
{
	while (rules->cnt)
		rewrite_free(rules->v[--rules->cnt].rewrite);
}

static bool copy_name(struct word name, char letter_case, char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	if (access_user_name_fault(name))
		return false;
	for (size_t i = 0; i < name.len; i++) {
		int c = (unsigned char)name.text[i];

		ret_name[i] = (char)(letter_case == 'L'	  ? tolower(c)
				     : letter_case == 'U' ? toupper(c)
							  : c);
	}
	ret_name[name.len] = 0;
	return true;
}

bool principal_map(const struct principal_rules *rules, struct word text, struct word fallback,
		   char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	char name[ACCESS_USER_NAME_MAX + 1];

	/* A NUL would hide the rest of the name. */
	if (memchr(text.text, 0, text.len))
		return false;
	for (const struct principal_rule *r = rules->v; r < rules->v + rules->cnt; r++) {
		int cnt = r->rewrite ? rewrite_apply(r->rewrite, text, name, sizeof(name)) : 1;

		if (cnt)
			return cnt > 0 && copy_name(r->rewrite ? word_of(name) : fallback,
						    r->letter_case, ret_name);
	}
	return !rules->cnt && copy_name(fallback, 0, ret_name);
}
