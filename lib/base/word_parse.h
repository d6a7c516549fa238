/* The first steps of parsing a text: prefixes, lists, whitespace, byte-order marks and numbers. */
#ifndef TOPICFS_BASE_WORD_PARSE_H
#define TOPICFS_BASE_WORD_PARSE_H

#include "lib/base/word.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdint.h>

/* Some editors write this at the start of a UTF-8 file. */
#define WORD_BOM "\xef\xbb\xbf"
#define WORD_SPACES " \t\r\n"

static inline bool word_starts_with(struct word w, const char *prefix)
{
	size_t len = strlen(prefix);

	return w.len >= len && (!len || !memcmp(w.text, prefix, len));
}

/* Removes the prefix, and returns whether it was there. */
static inline bool word_take_prefix(struct word *w, const char *prefix)
{
	if (!word_starts_with(*w, prefix))
		return false;
	w->text += strlen(prefix);
	w->len -= strlen(prefix);
	return true;
}

/* Removes and returns the text before the next separator. The separator is removed too. */
static inline struct word word_take_item(struct word *list, char separator)
{
	const char *end = list->len ? memchr(list->text, separator, list->len) : NULL;
	struct word item = { list->text, end ? (size_t)(end - list->text) : list->len };
	size_t len = item.len + (end != NULL);

	*list = (struct word){ list->text + len, list->len - len };
	return item;
}

static inline struct word word_skip_bom(struct word w)
{
	word_take_prefix(&w, WORD_BOM);
	return w;
}

/* Removes these characters from both ends. */
static inline struct word word_trim(struct word w, const char *chars)
{
	while (w.len && *w.text && strchr(chars, *w.text))
		w = (struct word){ w.text + 1, w.len - 1 };
	while (w.len && w.text[w.len - 1] && strchr(chars, w.text[w.len - 1]))
		w.len--;
	return w;
}

/* Parses decimal digits. Fails with -EINVAL for other text, and with -ERANGE above `max`. */
static inline int word_parse_uint(struct word w, uint64_t max, uint64_t *ret)
{
	bool is_large = false;
	uint64_t v = 0;

	for (size_t i = 0; i < w.len; i++) {
		if (w.text[i] < '0' || w.text[i] > '9')
			return -EINVAL;
		is_large |= ckd_mul(&v, v, 10) || ckd_add(&v, v, w.text[i] - '0');
	}
	if (!w.len || is_large || v > max)
		return w.len ? -ERANGE : -EINVAL;
	*ret = v;
	return 0;
}

/* The same, but a leading zero is invalid, so that each number has one spelling. */
static inline int word_parse_canonical(struct word w, uint64_t max, uint64_t *ret)
{
	return w.len > 1 && *w.text == '0' ? -EINVAL : word_parse_uint(w, max, ret);
}

#endif
