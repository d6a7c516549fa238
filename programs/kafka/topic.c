#include "programs/kafka/topic.h"

#include <stdlib.h>

/* Adds the partition that a status line describes. */
static bool put_part(struct topic *t, struct word line)
{
	struct topic_part *parts = t->parts;

	/* The array doubles whenever the count is a power of two. */
	if (!(t->cnt & (t->cnt - 1)))
		parts = reallocarray(parts, t->cnt ? 2 * (size_t)t->cnt : 1, sizeof(*parts));
	if (!parts)
		return false;
	t->parts = parts;
	t->parts[t->cnt++] =
		(struct topic_part){ .number = (int32_t)word_uint(text_value(line, "partition")),
				     .start = (int64_t)word_uint(text_value(line, "start")) };
	return true;
}

bool topic_read(const struct mount *m, const char *name, struct topic *ret, struct refusal *r)
{
	struct word line;
	struct buf text;
	size_t pos = 0;
	bool good;

	*ret = (struct topic){ 0 };
	buf_init(&text);
	good = mount_read(m, &text, r, "topics/%s/status", name);
	while (good && text_line(&text, &pos, &line))
		good = put_part(ret, line);
	buf_fini(&text);
	if (!good)
		topic_fini(ret);
	return good;
}

void topic_fini(struct topic *t)
{
	free(t->parts);
	t->parts = NULL;
	t->cnt = 0;
}

const struct topic_part *topic_part(const struct topic *t, int32_t number)
{
	/* The index equals the partition number unless a log could not be opened. */
	if (number >= 0 && number < t->cnt && t->parts[number].number == number)
		return &t->parts[number];
	for (int32_t i = 0; i < t->cnt; i++)
		if (t->parts[i].number == number)
			return &t->parts[i];
	return NULL;
}
