/* A borrowed string that need not end in NUL. */
#ifndef TOPICFS_BASE_WORD_H
#define TOPICFS_BASE_WORD_H

#include <string.h>

struct word {
	const char *text;
	size_t len;
};

static inline bool word_is(struct word w, const char *text)
{
	return w.len == strlen(text) && (!w.len || !memcmp(w.text, text, w.len));
}

/* NULL gives an empty word with a NULL text. */
static inline struct word word_of(const char *text)
{
	return (struct word){ text, text ? strlen(text) : 0 };
}

/* Orders words as strcmp() orders strings. */
static inline int word_compare(struct word a, struct word b)
{
	size_t len = a.len < b.len ? a.len : b.len;
	int order = len ? memcmp(a.text, b.text, len) : 0;

	return order ? order : (a.len > b.len) - (a.len < b.len);
}

#endif
