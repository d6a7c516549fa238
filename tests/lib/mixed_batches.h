/* Appends records in either stored form, so that tests mix both in one log. */
#ifndef TOPICFS_TESTS_LIB_MIXED_BATCHES_H
#define TOPICFS_TESTS_LIB_MIXED_BATCHES_H

#include "store/store.h"

/* `choice` selects one of the four codecs, or no compression for half of its values. Records
 * without a timestamp are never compressed. s may be NULL. */
static inline int append_mixed(struct store *s, struct plog *p, int64_t now_ms,
			       const struct record *recs, uint32_t cnt, uint64_t choice,
			       struct plog_appended *ret)
{
	struct expansion x = { 0 };
	struct buf mem = { 0 };
	struct compressed c;
	int r;

	if (choice % 2 && compressed_build(&x, choice / 2 % (WIRE_ZSTD + 1), recs, cnt, &mem, &c))
		r = s ? store_append_compressed(s, p, now_ms, &c, NULL, ret)
		      : plog_append_compressed(p, now_ms, &c, NULL, ret);
	else
		r = s ? store_append_records(s, p, now_ms, recs, cnt, NULL, ret)
		      : plog_append_records(p, now_ms, recs, cnt, NULL, ret);
	expansion_fini(&x);
	buf_fini(&mem);
	return r;
}

#endif
