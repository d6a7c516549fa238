/*
 * The background job that compresses closed segments (pack.h). It handles one log at a time.
 * cleaning.c prepares the log for it, and gives compaction priority.
 *
 *   P_LOOK    picks the next segment
 *   P_WRITE   a helper thread compresses the values into frames and syncs the file
 *   P_CHECK   reads the file back and verifies it against the checksums in .meta
 *   P_NAME    the file is renamed and the directory synced   <- crash: .data is used
 *   P_SWITCH  deletes .data once it is no longer in use      <- crash: either file is valid
 *
 * A segment that is incompressible or corrupt is not retried until the next startup.
 */
#include "lib/base/log.h"
#include "store/log/clean.h"
#include "store/log/plog_impl.h"
#include "store/log/scrub.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* Bytes compressed per step. This bounds how long compression can delay a sync. */
#define SLICE_BYTES (2U * MIB)
/* Limits for one run, because retention of the log is paused during a run. */
#define RUN_BYTES GIB
#define RUN_SEGMENTS 64U
/* Retry interval while .data is still in use. */
#define SWITCH_WAIT_MS 10

enum packing_state { P_LOOK, P_WRITE, P_CHECK, P_NAME, P_SWITCH };

struct packing {
	struct plog *p;
	int64_t end; /* base offset of the first segment after this run */
	enum packing_state state;
	struct segment *seg; /* holds a reference; NULL in P_LOOK */
	struct pack_writer writer;
	int out_fd; /* the writer's output file, or -1 */
	int err;    /* result of the writer's last step */
	uint64_t packed_len;
	struct scrub *scrub; /* owned; takes over out_fd */
	uint32_t segments;
	uint64_t bytes_before, bytes_after;
};

/* Whether segment idx is eligible, judging by its state in memory. A segment that is due for
 * compaction is not, because compaction would rewrite it. */
static bool is_eligible(const struct plog *p, uint32_t idx)
{
	const struct segment *seg = p->segs[idx];

	return !seg->is_packed && !seg->stays_plain && idx + 1 < p->seg_cnt &&
	       p->segs[idx + 1]->base_offset <= p->watermark &&
	       (!p->config.compact ||
		(seg->loaded && !clean_is_dirty(seg->generation, seg->created_ms)));
}

struct part *packing_find(struct store *s, int64_t *ret_end)
{
	PART_FOREACH(part, &s->parts, all) {
		struct plog *p = part->plog;
		uint64_t bytes = 0;
		uint32_t cnt = 0;

		if (!p || !p->config.packs || part->raise != R_NONE ||
		    s->mono_ms < part->clean_after_ms)
			continue;
		for (uint32_t i = 0; i + 1 < p->seg_cnt; i++) {
			if (!is_eligible(p, i))
				continue;
			if (segment_size(p->segs[i]) || (cnt && bytes > RUN_BYTES) ||
			    cnt == RUN_SEGMENTS)
				break;
			bytes += p->segs[i]->data_len;
			cnt++;
			*ret_end = p->segs[i + 1]->base_offset;
		}
		if (cnt)
			return part;
	}
	return NULL;
}

int packing_new(struct plog *p, int64_t end, struct packing **ret)
{
	struct packing *k = calloc(1, sizeof(*k));

	if (!k)
		return -ENOMEM;
	*k = (struct packing){ .p = p, .end = end, .out_fd = -1 };
	*ret = k;
	return 0;
}

/* Releases the current segment without deleting any files. */
static void release_segment(struct packing *k)
{
	int r = k->out_fd < 0 ? 0 : disk_close(k->p->disk, k->out_fd);

	ERGO(r, r != -EBADF);
	k->out_fd = -1;
	pack_writer_fini(&k->writer);
	scrub_free(k->scrub);
	k->scrub = NULL;
	segment_unref(k->seg);
	k->seg = NULL;
	k->state = P_LOOK;
}

void packing_free(struct packing *k)
{
	if (!k)
		return;
	release_segment(k);
	free(k);
}

/* Deletes the compressed file, so .data stays in use. If that fails, the next startup deletes
 * it. */
int packing_forget(struct packing *k)
{
	char path[SEGMENT_PATH_MAX];
	int r = 0;

	if (k->seg) {
		segment_path(k->seg, k->state >= P_NAME ? SEGMENT_PACKED : SEGMENT_PACKING, path);
		r = disk_unlink(k->p->disk, path);
	}
	release_segment(k);
	return r == -ENOENT ? 0 : r;
}

static int stays_plain(struct packing *k)
{
	k->seg->stays_plain = true;
	return packing_forget(k);
}

static int write_begin(struct packing *k)
{
	struct disk *d = k->p->disk;
	char path[SEGMENT_PATH_MAX];
	int fd = segment_fd(k->seg, SEGMENT_DATA), r;

	if (fd < 0)
		return fd;
	segment_path(k->seg, SEGMENT_PACKING, path);
	r = disk_open(d, path, DISK_CREATE, &k->out_fd);
	if (!r)
		r = disk_truncate(d, k->out_fd, 0);
	if (!r)
		r = pack_writer_init(&k->writer, fd, k->seg->data_len, k->out_fd,
				     k->p->config.pack_level);
	if (!r)
		k->state = P_WRITE;
	return r;
}

/* Whether producers have compressed most of the segment, so that a second pass would only slow down
 * its readers. */
static bool is_compressed(const struct plog *p, uint32_t idx)
{
	const struct segment *seg = p->segs[idx];

	return !seg->generation && seg->base_pos + 3 * seg->data_len < p->segs[idx + 1]->base_pos;
}

/* Starts on the next segment, or sets *ret_end if there is none. */
static int step_look(struct packing *k, bool *ret_end)
{
	struct plog *p = k->p;

	for (uint32_t i = 0; i + 1 < p->seg_cnt && p->segs[i]->base_offset < k->end; i++) {
		struct segment *seg = p->segs[i];
		int r;

		if (!is_eligible(p, i))
			continue;
		r = segment_load(seg) ?: segment_load(p->segs[i + 1]);
		if (r && r != -EIO)
			return r;
		if (r || seg->bad_head || !seg->data_len || is_compressed(p, i)) {
			seg->stays_plain = true;
			continue;
		}
		segment_ref(seg);
		k->seg = seg;
		r = write_begin(k);
		return r == -EIO ? stays_plain(k) : r;
	}
	*ret_end = true;
	return 0;
}

static int step_write(struct packing *k)
{
	/* The data is unreadable or incompressible. */
	if (k->err == -EIO || k->err == -EBADMSG || k->writer.is_large)
		return stays_plain(k);
	if (k->err || !k->writer.is_whole)
		return k->err;
	k->packed_len = k->writer.out_len;
	pack_writer_fini(&k->writer);
	k->err = scrub_new_packed(k->seg, k->out_fd, k->packed_len, &k->scrub);
	if (k->err)
		return k->err;
	k->out_fd = -1;
	k->state = P_CHECK;
	return 0;
}

static int step_check(struct store *s, struct packing *k)
{
	char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
	struct scrub_found found = scrub_found(k->scrub);
	int r;

	if (found.err || !found.is_done)
		return found.err;
	if (found.damage) {
		LOG_AT(LOG_ERROR, k->p->dir, -EIO,
		       "segment %lld is not compressed: it does not match its checksums",
		       (long long)k->seg->base_offset);
		k->seg->is_suspect = k->p->is_damaged = true;
		return stays_plain(k);
	}
	segment_path(k->seg, SEGMENT_PACKING, from);
	segment_path(k->seg, SEGMENT_PACKED, to);
	r = disk_rename(k->p->disk, from, to);
	if (!r)
		k->state = P_NAME;
	return r;
}

/* Switches to the compressed file, whose name is now durable. */
static void step_switch(struct store *s, struct packing *k)
{
	struct segment *seg = k->seg;
	/* A repair may have written to the old file meanwhile, and has then started a sync. */
	bool is_unsynced = seg->write_seq != seg->synced_seq;

	k->state = P_SWITCH;
	/* The log and this job have one reference each. Readers that merely hold the segment reopen
	 * its file, but any other user must finish first. */
	if (is_unsynced || seg->refs - seg->readers > 2) {
		s->clean.due_ms = s->mono_ms + SWITCH_WAIT_MS;
		return;
	}
	k->segments++;
	k->bytes_before += seg->data_len;
	k->bytes_after += k->packed_len;
	segment_set_packed(seg, k->packed_len);
	release_segment(k);
}

static void write_slice(struct disk *d, void *arg)
{
	struct packing *k = arg;

	k->err = pack_writer_step(d, &k->writer, SLICE_BYTES);
}

/* Gets the disk request that must complete before the next step, if there is one. */
static bool get_request(struct packing *k, struct disk_req *ret)
{
	*ret = (struct disk_req){ .op = DISK_OP_CALL, .fd = -1 };
	switch (k->state) {
	case P_WRITE:
		ret->call = write_slice;
		ret->buf = k;
		ret->fd = k->writer.in_fd;
		ret->fd2 = k->writer.out_fd;
		return true;
	case P_CHECK:
		ret->call = scrub_step;
		ret->buf = k->scrub;
		return true;
	case P_NAME:
		*ret = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT,
					  .fd = scrub_fd(k->scrub),
					  .fd2 = scrub_fd(k->scrub),
					  .dir = k->p->dir };
		return true;
	case P_LOOK:
	case P_SWITCH:
		break;
	}
	return false;
}

int packing_step(struct store *s, struct packing *k, struct disk_req *ret_req, bool *ret_has_req,
		 bool *ret_end)
{
	WORK_ON_LOG(k->p);
	int r = 0;

	*ret_end = false;
	switch (k->state) {
	case P_LOOK:
		r = step_look(k, ret_end);
		break;
	case P_WRITE:
		r = step_write(k);
		break;
	case P_CHECK:
		r = step_check(s, k);
		break;
	case P_NAME:
	case P_SWITCH:
		step_switch(s, k);
		break;
	}
	*ret_has_req = !r && get_request(k, ret_req);
	// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	return r;
}

void packing_tell(const struct packing *k, struct store_stats *st)
{
	if (!k->segments)
		return;
	st->segments_packed += k->segments;
	st->bytes_packed += k->bytes_before - k->bytes_after;
	LOG_AT(LOG_INFO, k->p->dir, 0, "compressed: %u segments, %llu bytes reduced to %llu",
	       k->segments, (unsigned long long)k->bytes_before,
	       (unsigned long long)k->bytes_after);
}
