#include "lib/protocol/text_file.h"

#include "lib/base/word_parse.h"

bool text_line(const struct buf *text, size_t *pos, struct word *ret)
{
	const char *begin = (const char *)text->data + *pos, *end;

	if (*pos >= text->len)
		return false;
	end = memchr(begin, '\n', text->len - *pos);
	ret->text = begin;
	ret->len = end ? (size_t)(end - begin) : text->len - *pos;
	*pos += ret->len + 1;
	return true;
}

struct word text_first_line(const struct buf *text)
{
	struct word all = word_of_buf(text);

	return word_take_item(&all, '\n');
}

bool text_word(struct word *line, struct word *ret)
{
	const char *end;

	while (line->len && *line->text == ' ') {
		line->text++;
		line->len--;
	}
	if (!line->len)
		return false;
	end = memchr(line->text, ' ', line->len);
	ret->text = line->text;
	ret->len = end ? (size_t)(end - line->text) : line->len;
	line->text += ret->len;
	line->len -= ret->len;
	return true;
}

void text_split(struct word whole, struct word *ret_name, struct word *ret_value)
{
	const char *sign = memchr(whole.text, '=', whole.len);

	*ret_name = whole;
	*ret_value = (struct word){ .text = "" };
	if (!sign)
		return;
	ret_name->len = (size_t)(sign - whole.text);
	*ret_value = (struct word){ sign + 1, whole.len - ret_name->len - 1 };
}

struct word text_value(struct word line, const char *name)
{
	struct word w, found, value;

	while (text_word(&line, &w)) {
		text_split(w, &found, &value);
		if (word_is(found, name))
			return value;
	}
	return (struct word){ .text = "" };
}

struct word text_setting(const struct buf *text, const char *name)
{
	struct word line, found, value;
	size_t pos = 0;

	while (text_line(text, &pos, &line)) {
		text_split(line, &found, &value);
		if (word_is(found, name))
			return value;
	}
	return (struct word){ .text = "" };
}

uint64_t word_uint(struct word w)
{
	uint64_t value = 0;

	word_parse_uint(w, UINT64_MAX, &value);
	return value;
}

bool word_is_int(struct word w)
{
	size_t i = w.len && *w.text == '-';

	if (i == w.len || (w.text[i] == '0' && w.len > i + 1))
		return false;
	for (; i < w.len; i++)
		if (w.text[i] < '0' || w.text[i] > '9')
			return false;
	return true;
}
