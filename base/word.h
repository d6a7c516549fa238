/* A borrowed string that need not end in NUL. */
#ifndef TOPICFS_BASE_WORD_H
#define TOPICFS_BASE_WORD_H

#include <stdbool.h>
#include <string.h>

struct word {
	const char *text;
	size_t len;
};

static inline bool word_is(struct word w, const char *text)
{
	return w.len == strlen(text) && (!w.len || !memcmp(w.text, text, w.len));
}

#endif
