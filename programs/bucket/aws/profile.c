#include "programs/bucket/aws/profile.h"

#include "lib/base/rfc3339.h"
#include "lib/base/word_parse.h"
#include "lib/record/json_tree.h"

#include <errno.h>
#include <ini.h>
#include <stdio.h>
#include <strings.h>

/* The search for one setting of one profile. */
struct search {
	const char *profile, *name;
	struct word rest;     /* the unread text */
	size_t indent;	      /* of the current line */
	size_t parent_indent; /* of the last setting if it had no value, otherwise SIZE_MAX */
	bool is_in_profile;
	/* The section is "[services PROFILE]", and the setting is indented below "s3 =". */
	bool wants_services, is_in_s3;
	char *value;
	int result;
};

/* The options of inih are global. A line that is cut at this length has a value that is too long.
 */
__attribute__((constructor)) static void set_options(void)
{
	ini_max_line = 2 * PROFILE_VALUE_LEN;
	ini_allow_multiline = false;
	ini_allow_inline_comments = false;
}

static int copy(struct word value, char ret[PROFILE_VALUE_LEN])
{
	if (!value.len || value.len >= PROFILE_VALUE_LEN)
		return value.len ? -ERANGE : -ENOENT;
	memcpy(ret, value.text, value.len);
	ret[value.len] = 0;
	return 0;
}

/* inih's own copy of a section's name is truncated at 49 bytes. */
static void on_section(struct search *s, const char *start)
{
	struct word name = word_trim((struct word){ start, strcspn(start, "]") }, WORD_SPACES);
	const bool is_services =
		word_take_prefix(&name, "services ") || word_take_prefix(&name, "services\t");

	if (!is_services && !word_take_prefix(&name, "profile "))
		word_take_prefix(&name, "profile\t");
	s->is_in_profile = is_services == s->wants_services &&
			   word_is(word_trim(name, WORD_SPACES "\""), s->profile);
	if (s->is_in_profile && s->result == -ESRCH)
		s->result = -ENOENT;
	s->parent_indent = SIZE_MAX;
}

static char *read_line(char *line, int size, void *ctx)
{
	struct search *s = ctx;
	size_t len = 0;

	if (!s->rest.len)
		return NULL;
	while (len < s->rest.len && !strchr("\r\n", s->rest.text[len]))
		len++;
	snprintf(line, (size_t)size, "%.*s", (int)len, s->rest.text);
	len += len < s->rest.len;
	s->rest = (struct word){ s->rest.text + len, s->rest.len - len };
	s->indent = strspn(line, " \t");
	if (line[s->indent] == '[')
		on_section(s, line + s->indent + 1);
	return line;
}

static int on_setting(void *ctx, const char *section, const char *name, const char *value)
{
	struct search *s = ctx;
	/* The lines that are indented below "s3 =" are settings of that service. */
	const bool is_nested = s->indent > s->parent_indent;

	if (!is_nested) {
		s->parent_indent = *value ? SIZE_MAX : s->indent;
		s->is_in_s3 = !strcasecmp(name, "s3");
	}
	if (s->is_in_profile && !strcasecmp(name, s->name) &&
	    (s->wants_services ? is_nested && s->is_in_s3 : !is_nested))
		s->result = copy(word_of(value), s->value);
	return true;
}

static int find(const struct buf *text, struct search s)
{
	if (text->len && memchr(text->data, 0, text->len))
		return -EILSEQ;
	s.rest = word_skip_bom(word_of_buf(text));
	s.parent_indent = SIZE_MAX;
	/* A line that inih cannot parse is skipped. */
	ini_parse_stream(read_line, &s, on_setting, &s);
	return s.result;
}

int profile_find(const struct buf *text, const char *profile, const char *name,
		 char ret[PROFILE_VALUE_LEN])
{
	return find(text, (struct search){ profile, name, .value = ret, .result = -ENOENT });
}

int profile_find_s3_endpoint(const struct buf *text, const char *services,
			     char ret[PROFILE_VALUE_LEN])
{
	return find(text, (struct search){ services, "endpoint_url", .wants_services = true,
					   .value = ret, .result = -ESRCH });
}

static const char *decode_fields(const struct json_tree *t, bool is_role, struct access_keys *ret)
{
	struct word version = json_tree_field(t, "Version", JSON_NUMBER);
	struct word expiration = json_tree_field(t, "Expiration", JSON_STRING);

	*ret = (struct access_keys){ .expires_ms = INT64_MAX };
	if (!is_role && (version.len != 1 || *version.text != '1'))
		return "Version is not 1";
	if (copy(json_tree_field(t, "AccessKeyId", JSON_STRING), ret->id) ||
	    copy(json_tree_field(t, "SecretAccessKey", JSON_STRING), ret->secret))
		return "AccessKeyId or SecretAccessKey is missing";
	if (copy(json_tree_field(t, is_role ? "Token" : "SessionToken", JSON_STRING), ret->token) ==
	    -ERANGE)
		return "SessionToken is too long";
	if (expiration.len && rfc3339_decode(expiration.text, expiration.len, &ret->expires_ms))
		return "Expiration is not an RFC 3339 time";
	return profile_check_keys(ret);
}

static const char *decode_keys(const struct buf *text, bool is_role, struct access_keys *ret)
{
	const char *why = "the output is not a JSON object";
	struct word all = word_skip_bom(word_of_buf(text));
	char sentence[SENTENCE_MAX];
	struct json_tree t = { 0 };

	if (!json_tree_parse(&t, all.text, all.len, sentence) && t.nodes[0].type == JSON_OBJECT)
		why = decode_fields(&t, is_role, ret);
	json_tree_fini(&t);
	return why;
}

const char *profile_decode_process(const struct buf *text, struct access_keys *ret)
{
	return decode_keys(text, false, ret);
}

const char *profile_decode_role(const struct buf *text, struct access_keys *ret)
{
	return decode_keys(text, true, ret);
}

static bool is_word(const char *text)
{
	for (; *text; text++)
		if ((unsigned char)*text <= ' ' || (unsigned char)*text >= 0x7f)
			return false;
	return true;
}

const char *profile_check_keys(const struct access_keys *keys)
{
	if (!*keys->id || !*keys->secret)
		return *keys->id ? "the secret access key is missing"
				 : "the access key ID is missing";
	if (!is_word(keys->id) || !is_word(keys->token))
		return "the access key ID or the session token has whitespace or non-ASCII "
		       "characters";
	return NULL;
}
