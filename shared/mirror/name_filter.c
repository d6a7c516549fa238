#include "shared/mirror/name_filter.h"

#include "lib/base/pattern.h"

#include <errno.h>
#include <stdio.h>

static bool is_space(char c)
{
	return c == ' ' || c == '\t';
}

bool name_filter_next(struct word *list, struct word *ret)
{
	size_t len = 0;

	while (list->len && (is_space(*list->text) || *list->text == ','))
		*list = (struct word){ list->text + 1, list->len - 1 };
	for (int depth = 0; len < list->len && (depth > 0 || list->text[len] != ','); len++) {
		char c = list->text[len];

		if (c == '\\' && len + 1 < list->len)
			len++;
		depth += (c == '(' || c == '[' || c == '{') - (c == ')' || c == ']' || c == '}');
	}
	if (!len)
		return false;
	*ret = (struct word){ list->text, len };
	*list = (struct word){ list->text + len, list->len - len };
	while (is_space(ret->text[ret->len - 1]))
		ret->len--;
	return true;
}

static struct pattern *pattern_at(const struct name_filter *f, size_t pos)
{
	void *p;

	memcpy((void *)&p, f->patterns.data + pos, sizeof(p));
	return p;
}

static int add(struct name_filter *f, struct word item, char ret_message[SENTENCE_MAX])
{
	char text[GROUP_PATTERN_MAX + 1], why[SENTENCE_MAX];
	struct pattern *p;
	int r;

	if (item.len > GROUP_PATTERN_MAX)
		return sentence_refuse(ret_message, "a pattern must be at most %u bytes long",
				       GROUP_PATTERN_MAX);
	snprintf(text, sizeof(text), "%.*s", (int)item.len, item.text);
	r = buf_reserve(&f->patterns, sizeof(void *)) ?: pattern_compile(text, &p, why);
	if (r == -EINVAL)
		return sentence_refuse(ret_message, "\"%.64s\" is not a valid pattern%s: %s", text,
				       *text == '*' ? " (write .* to match everything)" : "", why);
	if (!r)
		buf_put(&f->patterns, (const void *)&p, sizeof(void *));
	return r;
}

int name_filter_init(struct name_filter *f, struct word list, char ret_message[SENTENCE_MAX])
{
	struct word item;
	int r = 0;

	*f = (struct name_filter){ 0 };
	while (!r && name_filter_next(&list, &item))
		r = add(f, item, ret_message);
	return r;
}

void name_filter_fini(struct name_filter *f)
{
	for (size_t pos = 0; pos < f->patterns.len; pos += sizeof(void *))
		pattern_free(pattern_at(f, pos));
	buf_fini(&f->patterns);
}

bool name_filter_matches(const struct name_filter *f, const char *name)
{
	for (size_t pos = 0; pos < f->patterns.len; pos += sizeof(void *))
		if (pattern_is_match(pattern_at(f, pos), name))
			return true;
	return false;
}
