#include "programs/security/name_map.h"

#define STARS_MAX 8U

static size_t count_stars(const char *pattern)
{
	size_t cnt = 0;

	for (; *pattern; pattern++)
		cnt += *pattern == '*';
	return cnt;
}

int name_map_add(struct buf *map, const struct name_mapping *m, char ret_message[SENTENCE_MAX])
{
	const struct name_mapping *all = (const void *)map->data;
	size_t cnt = count_stars(m->from);

	if (!*m->from || !*m->to || cnt != count_stars(m->to) || cnt > STARS_MAX)
		return sentence_refuse(ret_message,
				       "a mapping needs two sides with the same number of *, at "
				       "most %u",
				       STARS_MAX);
	if (strstr(m->from, "**") || strstr(m->to, "**"))
		return sentence_refuse(ret_message, "a mapping needs a separator between two *");
	for (size_t i = 0; i < map->len / sizeof(*all); i++)
		if (!strcmp(all[i].to, m->to))
			return sentence_refuse(ret_message,
					       "two mappings lead to \"%.64s\", so they would "
					       "share users",
					       m->to);
	buf_put(map, m, sizeof(*m));
	return buf_err(map);
}

/* Stores the text of each star. A star ends at the first occurrence of the fixed text after it,
 * except that the last fixed text must end the text. */
static bool match(const char *pattern, const char *text, struct word ret[STARS_MAX])
{
	size_t len = strcspn(pattern, "*");

	if (strncmp(pattern, text, len) != 0)
		return false;
	for (pattern += len, text += len; *pattern; pattern += len) {
		size_t left = strlen(text), skip;
		const char *end;

		len = strcspn(++pattern, "*");
		if (left <= len)
			return false;
		skip = pattern[len] ? 1 : left - len;
		end = len ? memmem(text + skip, left - skip, pattern, len) : text + left;
		if (!end)
			return false;
		*ret++ = (struct word){ text, (size_t)(end - text) };
		text = end + len;
	}
	return !*text;
}

enum side { USER_VALUE, FALLBACK_VALUE, USER_NAME };

/* Of the mappings whose pattern on that side matches, returns the one with the most fixed text. */
static const struct name_mapping *find(const struct buf *map, enum side side, const char *text,
				       struct word ret[STARS_MAX])
{
	const struct name_mapping *all = (const void *)map->data, *best = NULL;
	size_t best_len = 0;

	for (size_t i = 0; i < map->len / sizeof(*all); i++) {
		const char *pattern = side == USER_NAME ? all[i].to : all[i].from;
		size_t len = strlen(pattern) - count_stars(pattern);
		struct word parts[STARS_MAX] = { 0 };

		if ((side != USER_NAME && all[i].is_fallback != (side == FALLBACK_VALUE)) ||
		    (best && len <= best_len) || !match(pattern, text, parts))
			continue;
		best = &all[i];
		best_len = len;
		memcpy(ret, parts, sizeof(parts));
	}
	return best;
}

const char *name_map_apply(const struct buf *map, bool is_fallback, const char *value,
			   char ret_name[NAME_MAP_SIZE])
{
	struct word parts[STARS_MAX] = { 0 }, back[STARS_MAX] = { 0 };
	const struct name_mapping *m =
		find(map, is_fallback ? FALLBACK_VALUE : USER_VALUE, value, parts);
	char name[NAME_MAP_SIZE] = "";
	size_t len = 0, cnt = 0;
	bool is_own;

	if (!m)
		return "no mapping matches it";
	for (const char *at = m->to; *at; at++) {
		struct word next = *at == '*' ? parts[cnt++] : (struct word){ at, 1 };

		if (next.len >= sizeof(name) - len)
			return "a user name must have 1 to 255 bytes";
		if (next.len)
			memcpy(name + len, next.text, next.len);
		len += next.len;
	}
	is_own = find(map, USER_NAME, name, back) == m;
	for (size_t i = 0; i < cnt; i++)
		is_own &= parts[i].len == back[i].len;
	if (!is_own)
		return "it maps to the user name of another identity";
	memcpy(ret_name, name, sizeof(name));
	return NULL;
}
