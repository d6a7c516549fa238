/*
 * Orders for qsort() and bsearch(), and both functions for the items of a buffer. An order also
 * works for structs whose first member is the key.
 */
#ifndef TOPICFS_BASE_SORT_H
#define TOPICFS_BASE_SORT_H

#include "lib/base/buf.h"

#include <stdlib.h>

typedef int sort_order(const void *a, const void *b);

static inline int order_u32(const void *a, const void *b)
{
	const uint32_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static inline int order_u64(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static inline int order_i64(const void *a, const void *b)
{
	const int64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

/* For IDs of 16 bytes. */
static inline int order_id(const void *a, const void *b)
{
	return memcmp(a, b, 16);
}

/* For strings in arrays. */
static inline int order_chars(const void *a, const void *b)
{
	return strcmp(a, b);
}

/* For pointers to strings. */
static inline int order_str(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static inline int order_word(const void *a, const void *b)
{
	return word_compare(*(const struct word *)a, *(const struct word *)b);
}

static inline void buf_sort(const struct buf *b, size_t item_len, sort_order *order)
{
	if (b->len)
		qsort(b->data, b->len / item_len, item_len, order);
}

static inline void *buf_search(const struct buf *b, const void *key, size_t item_len,
			       sort_order *order)
{
	return b->len ? bsearch(key, b->data, b->len / item_len, item_len, order) : NULL;
}

#endif
