/* Loads bytes of a local replica into the page cache, so that the loop does not wait for them. */
#include "replication/replica/part_replica.h"

#include "store/log/segment.h"
#include "store/replica/copy.h"

#include <errno.h>

#define CHUNK_LEN ((uint64_t)MIB)

void part_prefetch(struct part_replica *pr)
{
	struct parts *all = pr->part->topic->all;
	struct read_ctx rc = { .miss = MISS_DISK };

	pr->is_cold = replica_wait_begin(pr, part_fetch(&rc, all, &pr->read_wait.done));
}

/* The caller's own lookup reports any other error. */
static bool end_lookup(struct part_replica *pr, int err)
{
	if (err != -EAGAIN)
		return true;
	if (!pr->is_cold && ++pr->miss_cnt % DISK_MISSES_MAX)
		part_prefetch(pr);
	return !pr->is_cold;
}

bool part_prefetch_last_epoch(struct part_replica *pr)
{
	struct plog *log = pr->part->log;
	int32_t epoch;

	return end_lookup(pr, READ_STORE(READ_CACHED, pr->part,
					 plog_epoch_before(log, log->next_offset, &epoch)));
}

bool part_prefetch_offset(struct part_replica *pr, int64_t offset)
{
	uint64_t pos;
	int err =
		READ_STORE(READ_CACHED, pr->part, plog_offset_to_pos(pr->part->log, offset, &pos));

	if (!err)
		pr->miss_cnt = 0;
	return end_lookup(pr, err);
}

/* `base` is the total length of the log's earlier files. Returns the total with this one. */
static uint64_t prefetch_file(struct part_replica *pr, struct segment *seg, enum segment_file file,
			      uint64_t base)
{
	uint64_t end = base + (file == SEGMENT_META ? seg->meta_len : segment_data_size(seg));
	struct disk *d = seg->plog->disk;

	while (!pr->is_cold && pr->prefetched_len < end) {
		d->cold.fd = segment_fd(seg, file);
		d->cold.pos = pr->prefetched_len - base;
		d->cold.len = MIN(end - pr->prefetched_len, CHUNK_LEN);
		pr->prefetched_len += d->cold.len;
		if (d->cold.fd >= 0 && !disk_is_warm(d, d->cold.fd, d->cold.pos, d->cold.len))
			part_prefetch(pr);
	}
	return end;
}

bool part_prefetch_log(struct be_partition *p)
{
	struct part_replica *pr = p->replica;
	uint64_t len = 0;

	if (pr->prefetched_len == UINT64_MAX)
		return true;
	for (uint32_t i = 0; i < p->log->seg_cnt; i++) {
		if (segment_size(p->log->segs[i]))
			continue;
		len = prefetch_file(pr, p->log->segs[i], SEGMENT_META, len);
		len = prefetch_file(pr, p->log->segs[i], SEGMENT_DATA, len);
	}
	if (!pr->is_cold)
		pr->prefetched_len = UINT64_MAX;
	return !pr->is_cold;
}
