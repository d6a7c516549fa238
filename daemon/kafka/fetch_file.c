/* Puts ranges of a log's files into a Fetch response, instead of copies of their batches. */
#include "daemon/kafka/fetch.h"

#include "replication/read/part_cursor.h"

/* A shorter range is cheaper to copy. */
#define RANGE_MIN (8U * KIB)
/* A response has one range for each partition. If other batches follow a shorter range, the
 * consumer gets more records from a copy. */
#define PARTIAL_RANGE_MIN (512U * KIB)

bool fetch_file_take(struct read_ctx *rc, const struct fetch *f, struct fetch_entry *e, size_t max,
		     struct fetched *ret)
{
	struct stream_files *files = stream_files_of(f->connection->stream);
	struct stored_run run = { .offset = e->offset, .end = e->end, .max_len = max };
	struct stored_range found;
	int fd;

	PRE(!e->range.files);
	if (!files || !part_find_range(rc, e->part, &run, &found) ||
	    found.len < (run.is_full || found.next == e->end ? RANGE_MIN : PARTIAL_RANGE_MIN))
		return false;
	fd = files->hold(files, found.fd);
	if (fd < 0)
		return false;
	/* A consumer receives only committed records. */
	ASSERT(e->offset < found.next && found.next <= part_view(e->part)->end);
	e->range = (struct stream_range){ files, fd, found.pos, found.len };
	*ret = (struct fetched){ .epoch = run.leader_epoch,
				 .next = found.next,
				 .cnt = (uint32_t)(found.next - e->offset),
				 .is_limited = found.next < e->end };
	return true;
}
