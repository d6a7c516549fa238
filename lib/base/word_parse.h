/* The first steps of parsing a text: prefixes, whitespace and the byte-order mark. */
#ifndef TOPICFS_BASE_WORD_PARSE_H
#define TOPICFS_BASE_WORD_PARSE_H

#include "lib/base/word.h"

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

#endif
