/*
 * Manifests: the index of a partition's ranges. They form a tree of immutable objects.
 *
 *   root:  | page | page | ... | range | range |        page:  | range | range | ... |
 *
 * Each upload writes a new root. When the root has more than TIER_PAGE_RANGES ranges, the oldest
 * ones move to a page. When it has more than TIER_PAGE_PAGES pages of one level, they move to a
 * page of the next level. The root is therefore bounded, and a reader of up to 102,400 ranges needs
 * the root, one page and one block. Each reference has the checksum of its target.
 *
 * Retention never rewrites a page. The root has a start offset, and the manifest does not name the
 * ranges and pages that end at or before it.
 *
 * To change a manifest, decode the root or start with a zeroed struct, apply the changes in memory,
 * and call tier_manifest_seal(). The struct can be kept for the next upload if the commit succeeds.
 */
#ifndef TOPICFS_TIER_MANIFEST_H
#define TOPICFS_TIER_MANIFEST_H

#include "store/tier/range.h"

#define TIER_PAGE_RANGES 200U
#define TIER_PAGE_PAGES 512U
/* Enough for 10^13 ranges. */
#define TIER_LEVEL_MAX 4U
/* The largest manifest is less than half as long. */
#define TIER_MANIFEST_LEN_MAX (8 * MIB)

/* A root or a page. All zeros is an empty root. */
struct tier_manifest {
	struct tier_entry *v; /* owned; consecutive, and their levels never rise */
	uint32_t cnt, cap;
	/* Roots only. */
	int64_t start;
	uint64_t dropped_bytes; /* of the ranges below v[0] that end at or before `start` */
};

/* Leaves an empty root. */
void tier_manifest_fini(struct tier_manifest *m);
/* Appends the encoding to out. Only a tool that renames objects needs to call it. */
void tier_manifest_encode(const struct tier_manifest *m, struct buf *out);
/* Verifies and decodes the object that ref names. seed is tier_seed(). Fails with -EBADMSG,
 * -EPROTONOSUPPORT for a newer format, or -ENOMEM. */
MUST_CHECK int tier_manifest_decode(uint64_t seed, const struct tier_ref *ref, const void *data,
				    size_t len, struct tier_manifest *ret);
/* The newest range, which has the current sequence table. NULL if the root is empty. */
const struct tier_entry *tier_manifest_last(const struct tier_manifest *root);
/* The size of all ranges that the root names. */
uint64_t tier_manifest_bytes(const struct tier_manifest *root);

/*
 * The pages that an operation has needed so far, at most one per level. Start with a zeroed struct.
 * If an operation returns -EAGAIN, GET the object `missing.ref`, pass it to tier_pages_put(), and
 * call the operation again.
 */
struct tier_pages {
	struct tier_entry missing;
	struct tier_name names[TIER_LEVEL_MAX];
	struct tier_manifest v[TIER_LEVEL_MAX];
};

/* Fails like tier_manifest_decode(). */
MUST_CHECK int tier_pages_put(struct tier_pages *pages, uint64_t seed, const void *data,
			      size_t len);
void tier_pages_fini(struct tier_pages *pages);
/* Whether a decoded page is what its entry describes. */
bool tier_page_matches(const struct tier_entry *e, const struct tier_manifest *page);

/* Copies a range into the root. Fails with -ERANGE unless the root is empty or ends where the range
 * starts, or with -ENOMEM. If the log start has passed the end, call tier_manifest_drop() first. */
MUST_CHECK int tier_manifest_append(struct tier_manifest *root, const struct tier_entry *range);
/* Drops the ranges that end at or before `start`. On -EAGAIN the root is unchanged. */
MUST_CHECK int tier_manifest_drop(struct tier_manifest *root, struct tier_pages *pages,
				  int64_t start);

/* A nonzero result ends the walk. The entry is borrowed until the function returns. */
typedef int tier_entry_fn(void *ctx, const struct tier_entry *e);
/*
 * Calls fn once for each range and page that the root names, in offset order, and for a page after
 * its entries. *offset is the progress: start with 0, or with an offset to skip the objects that
 * end at or before it. Returns 0, -EAGAIN or the result of fn. Only -EAGAIN can be resumed.
 */
MUST_CHECK int tier_manifest_walk(const struct tier_manifest *root, struct tier_pages *pages,
				  int64_t *offset, tier_entry_fn *fn, void *ctx);

struct tier_object {
	struct tier_ref ref;
	struct buf data;
};

/* The objects to PUT, in any order, and the extent to commit afterwards. */
struct tier_update {
	struct tier_object *v; /* owned; the new pages, and last the root */
	uint32_t cnt;
	struct tier_extent extent;
};

/*
 * Moves old entries to pages, and encodes the root. `old` is the current extent, with its start
 * already raised if that is part of this change. The new start is the later of that and the start
 * of the first entry. If the root replaces all ranges, increment old->rewrite_cnt first. Fails with
 * -ENOMEM, and the root can then only be freed.
 */
MUST_CHECK int tier_manifest_seal(struct tier_manifest *root, const struct tier_owner *o,
				  const struct tier_stamp *stamp, const struct tier_extent *old,
				  struct tier_update *ret);
/* Accepts a zeroed struct. */
void tier_update_fini(struct tier_update *u);

#endif
