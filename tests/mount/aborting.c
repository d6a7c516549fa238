/*
 * Linked in front of the real broker, to make it crash on data that contains a marker. The bugs are
 * "fixed" once the file TOPICFS_FIXED exists.
 */
#include "daemon/coordinators/core/group.h"
#include "fusefs/read/render.h"
#include "replication/part.h"
#include "store/log/segment.h"

#include <stdlib.h>
#include <unistd.h>

static bool triggers(const void *data, size_t len, const char *marker)
{
	const char *fixed = getenv("TOPICFS_FIXED");

	return len >= strlen(marker) && len != RECORD_NULL &&
	       !memcmp(data, marker, strlen(marker)) && fixed && access(fixed, F_OK);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names.
typeof(group_offset_put) __real_group_offset_put, __wrap_group_offset_put;
typeof(part_append) __real_part_append, __wrap_part_append;
typeof(render_record) __real_render_record, __wrap_render_record;
typeof(segment_write) __real_segment_write, __wrap_segment_write;

/* The offset is already in the log, so every load of the group aborts too. */
int __wrap_group_offset_put(struct group *g, const struct group_offset *o)
{
	ASSERT(!triggers(o->metadata, o->metadata_len, "poison-group"));
	return __real_group_offset_put(g, o);
}

/* The commit is already decided, so every coordinator resumes it. */
enum append_verdict __wrap_part_append(struct be_partition *p, const struct part_payload *what,
				       const struct part_origin *from,
				       const struct part_condition *condition,
				       struct part_appended *ret, struct be_why *why)
{
	if (from && from->kind == ORIGIN_COMMIT && what->recs)
		ASSERT(!triggers(what->recs->value, what->recs->value_len, "poison-commit"));
	return __real_part_append(p, what, from, condition, ret, why);
}

/* The read has waited for this record, so the abort is not inside its request. */
void __wrap_render_record(const struct handle *h, struct buf *out, const struct be_partition *part,
			  const struct record *r)
{
	ASSERT(!triggers(r->value, r->value_len, "poison-read"));
	__real_render_record(h, out, part, r);
}

/* The next process replays the write. */
int __wrap_segment_write(struct segment *seg, const struct buf *meta, const struct iovec *iov,
			 int cnt, bool may_defer)
{
	static volatile int *volatile nowhere;

	if (cnt && triggers(iov->iov_base, iov->iov_len, "poison-write"))
		*nowhere = 1; // NOLINT(clang-analyzer-core.NullDereference): the injected bug.
	return __real_segment_write(seg, meta, iov, cnt, may_defer);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
