/*
 * Arrays that grow, and binary search. An array is a pointer, a count and a capacity in its owner.
 * The macros evaluate their arguments more than once.
 */
#ifndef TOPICFS_BASE_ARRAY_H
#define TOPICFS_BASE_ARRAY_H

#include "lib/base/fund.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/*
 * The first index from `first` to `end` for which the expression is_before is false, or `end`. The
 * expression refers to the index as `i`. It must be true for all earlier indexes, and false for all
 * later ones.
 */
// NOLINTBEGIN(bugprone-macro-parentheses): `i` is declared here.
#define ARRAY_SEARCH(i, first, end, is_before)                                                     \
	({                                                                                         \
		typeof((end) + 0) low_ = (first), high_ = (end);                                   \
		while (low_ < high_) {                                                             \
			const typeof(low_) i = low_ + (high_ - low_) / 2;                          \
			if (is_before)                                                             \
				low_ = i + 1;                                                      \
			else                                                                       \
				high_ = i;                                                         \
		}                                                                                  \
		low_;                                                                              \
	})
// NOLINTEND(bugprone-macro-parentheses)

#define ARRAY_ITEM_LEN(v) sizeof(typeof (*(v))[1])

#define ARRAY_RESERVE_WITH(resize, v, cnt, cap, first_cap)                                         \
	((cnt) < (cap) ? 0 : ({                                                                    \
		const typeof(cap) cap_ = (cap) ? 2 * (cap) : (first_cap);                          \
		void *items_ = cap_ > (cap) ? resize((void *)(v), cap_, ARRAY_ITEM_LEN(v)) : NULL; \
		if (items_) {                                                                      \
			(v) = items_;                                                              \
			(cap) = cap_;                                                              \
		}                                                                                  \
		items_ ? 0 : -ENOMEM;                                                              \
	}))
/* Makes space for one more item by doubling the capacity. Returns 0, or -ENOMEM without a change.
 */
#define ARRAY_RESERVE(...) ARRAY_RESERVE_WITH(reallocarray, __VA_ARGS__)
/* The same for a change that must not fail (lib/base/fund.h). */
#define ARRAY_RESERVE_FUNDED(...)                                                                  \
	do {                                                                                       \
		const int err_ = ARRAY_RESERVE_WITH(fund_realloc, __VA_ARGS__);                    \
		ASSERT(!err_);                                                                     \
	} while (0)

/* Makes v[idx] a new item, which the caller must set. The array must have space for it. */
#define ARRAY_OPEN_GAP(v, cnt, idx)                                                                \
	memmove((void *)((v) + (idx) + 1), (void *)((v) + (idx)),                                  \
		((cnt)++ - (idx)) * ARRAY_ITEM_LEN(v))

#endif
