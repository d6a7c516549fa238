#include "programs/security/rewrite.h"

#include "lib/base/buf.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define STEPS_MAX 100000U

struct rewrite {
	pcre2_code *code;
	pcre2_match_context *limits;
	struct buf replacement; /* in the syntax of PCRE2 */
};

/* Returns false if it names a group that the pattern lacks. */
static bool translate(struct word text, uint32_t group_cnt, struct buf *out)
{
	for (size_t i = 0; i < text.len; i++) {
		char c = text.text[i];

		if (c == '$') {
			if (++i == text.len || !isdigit((uint8_t)text.text[i]) ||
			    (uint32_t)(text.text[i] - '0') > group_cnt)
				return false;
			buf_printf(out, "${%c}", text.text[i]);
			continue;
		}
		if (c == '\\' && i + 1 < text.len)
			c = text.text[++i];
		buf_put(out, c == '$' ? "$$" : &c, c == '$' ? 2 : 1);
	}
	buf_put_u8(out, 0);
	return true;
}

static int compile(struct rewrite *r, struct word pattern, struct word replacement,
		   char ret_message[SENTENCE_MAX])
{
	uint32_t group_cnt = 0;
	PCRE2_UCHAR why[128];
	PCRE2_SIZE at;
	int err;

	r->code = pcre2_compile((PCRE2_SPTR)pattern.text, pattern.len,
				PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NEVER_UTF, &err, &at,
				NULL);
	if (!r->code) {
		pcre2_get_error_message(err, why, sizeof(why));
		return sentence_refuse(ret_message, "%s at byte %zu of the pattern",
				       (const char *)why, at);
	}
	pcre2_pattern_info(r->code, PCRE2_INFO_CAPTURECOUNT, &group_cnt);
	if (!translate(replacement, group_cnt, &r->replacement))
		return sentence_refuse(ret_message, "$ must be followed by the number of a group");
	r->limits = pcre2_match_context_create(NULL);
	if (!r->limits)
		return -ENOMEM;
	pcre2_set_match_limit(r->limits, STEPS_MAX);
	return buf_err(&r->replacement);
}

int rewrite_new(struct word pattern, struct word replacement, struct rewrite **ret,
		char ret_message[SENTENCE_MAX])
{
	struct rewrite *r = calloc(1, sizeof(*r));
	int err = r ? compile(r, pattern, replacement, ret_message) : -ENOMEM;

	if (err)
		rewrite_free(r);
	else
		*ret = r;
	return err;
}

void rewrite_free(struct rewrite *r)
{
	if (!r)
		return;
	pcre2_code_free(r->code);
	pcre2_match_context_free(r->limits);
	buf_fini(&r->replacement);
	free(r);
}

int rewrite_apply(const struct rewrite *r, struct word text, char *ret, size_t len)
{
	PCRE2_SIZE room = len;
	int cnt = pcre2_substitute(r->code, (PCRE2_SPTR)text.text, text.len, 0,
				   PCRE2_SUBSTITUTE_UNSET_EMPTY | PCRE2_SUBSTITUTE_REPLACEMENT_ONLY,
				   NULL, r->limits, r->replacement.data, PCRE2_ZERO_TERMINATED,
				   (PCRE2_UCHAR *)ret, &room);

	return cnt < 0 ? -E2BIG : cnt;
}
