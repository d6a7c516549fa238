/*
 * The fixed-size summary of a partition's remote records, which the metadata stores, and the names
 * of the objects that hold them. docs/internals/bucket-format.md specifies the encodings.
 */
#ifndef TOPICFS_TIER_EXTENT_H
#define TOPICFS_TIER_EXTENT_H

#include "lib/base/buf.h"

enum tier_kind {
	TIER_NONE,
	TIER_RANGE,    /* records (range.h) */
	TIER_MANIFEST, /* the root of a partition's index (manifest.h) */
	TIER_PAGE,     /* older entries of that index */
};

/* The fields that make a name unique. The uploader draws a new random part for each upload. */
struct tier_stamp {
	uint8_t incarnation[16]; /* of the cluster that wrote the object */
	uint64_t generation;	 /* the upload generation, for the sweep */
	uint64_t random;
	int32_t leader_epoch; /* of the uploader; not negative */
};

/* Identifies an object of a known partition. key.h converts it to a key. */
struct tier_name {
	enum tier_kind kind;
	struct tier_stamp stamp;
	int64_t start, end; /* offsets */
};

/* A name, with the values that verify the object. */
struct tier_ref {
	struct tier_name name;
	uint32_t len;
	uint64_t hash; /* of the whole object, seeded with tier_seed() */
};

/*
 * The bucket has the records [start, end). All zeros means that nothing was uploaded yet.
 *
 * `start` is the log start offset. It may be raised without a new manifest, even into the middle of
 * a range. If it is raised past `end`, raise `end` and `end_pos` with it.
 */
struct tier_extent {
	int64_t start, end;
	uint64_t start_pos, end_pos;
	int64_t max_ts_ms;	  /* of all records ever uploaded; valid if there is a manifest */
	int32_t last_epoch;	  /* of the last record uploaded, or -1; valid likewise */
	uint32_t rewrite_cnt;	  /* how often all ranges were replaced */
	uint64_t bytes;		  /* the size of the range objects */
	struct tier_ref manifest; /* name.kind is TIER_NONE if there is none */
};

#define TIER_REF_LEN 65U
#define TIER_EXTENT_LEN (56U + TIER_REF_LEN)

static inline bool tier_extent_has_manifest(const struct tier_extent *e)
{
	return e->manifest.name.kind != TIER_NONE;
}

/* Whether a change may have replaced ranges, as opposed to adding or dropping some. */
static inline bool tier_extent_may_replace(const struct tier_extent *old,
					   const struct tier_extent *e)
{
	return e->rewrite_cnt != old->rewrite_cnt || e->end < old->end ||
	       (e->start == old->start && e->end == old->end &&
		e->manifest.hash != old->manifest.hash);
}

bool tier_name_equals(const struct tier_name *a, const struct tier_name *b);
/* These append TIER_REF_LEN and TIER_EXTENT_LEN bytes. */
void tier_ref_encode(const struct tier_ref *ref, struct buf *out);
void tier_extent_encode(const struct tier_extent *e, struct buf *out);
/* These fail with -EBADMSG, which also becomes the cursor's error. */
MUST_CHECK int tier_ref_decode(struct cursor *c, struct tier_ref *ret);
MUST_CHECK int tier_extent_decode(struct cursor *c, struct tier_extent *ret);

#endif
