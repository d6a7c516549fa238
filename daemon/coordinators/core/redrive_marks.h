/*
 * The *marks* of a dead-letter partition are the offsets that no redrive may send again.
 *
 * They are stored as a commit of the group TOPIC.redrive. All offsets before the committed one are
 * marked, and the commit's metadata lists the later ones, as in "sent 7 9 12-40". The console of
 * release 0.4.0 wrote the same text without ranges.
 */
#ifndef TOPICFS_GROUPS_REDRIVE_MARKS_H
#define TOPICFS_GROUPS_REDRIVE_MARKS_H

#include "lib/base/buf.h"

/* The most text that one more range adds: two numbers of 19 digits, and their separators. */
#define MARKS_RANGE_LEN 40U

struct marked_range {
	int64_t from, to;
};

/* A zeroed struct is empty. */
struct marks {
	struct marked_range *v; /* owned; ascending, with an unmarked offset between any two */
	uint32_t cnt, cap;
};

void marks_fini(struct marks *m);
/* Replaces the marks with those of a commit. Other text marks nothing. Fails with -ENOMEM. */
MUST_CHECK int marks_parse(struct marks *m, int64_t offset, struct word metadata);
/* Marks the offsets in [from, to), which may be empty. Fails with -ENOMEM. */
MUST_CHECK int marks_add(struct marks *m, int64_t from, int64_t to);
/* The first unmarked offset at or after `offset`. For 0, that is the offset to commit. */
int64_t marks_skip(const struct marks *m, int64_t offset);
/* Appends the metadata to commit, which may be empty. */
void marks_print(const struct marks *m, struct buf *out);

#endif
