/*
 * Replays the journal into the segment files, and syncs them.
 *
 * The entries of thousands of files can alternate, and a written file is synced before it is
 * closed. The entries are therefore collected and sorted by file, and many files are synced in
 * parallel. Only the order of the entries of one file matters.
 */
#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

/* The memory for collected entries. A file is synced at most once for each such amount. */
#define COLLECTED_BYTES (16U * MIB)

struct collected {
	struct part *part;
	int64_t segment_base;
	uint64_t pos;
	uint32_t len, at; /* in put_back.bytes */
	bool is_data;
};

struct open_file {
	const char *dir; /* in a partition's recover_dir */
	int64_t base;
	bool is_data;
	int fd, sync_err;
};

struct put_back {
	struct store *s;
	struct store_open_report *rep;
	bool second;		   /* pass */
	struct buf entries, bytes; /* of struct collected, and their contents */
	struct open_file files[STORE_BATCH_MAX];
	unsigned file_cnt, hit;
	char path[SEGMENT_PATH_MAX]; /* opened last */
};

static void sync_file(struct disk *d, void *file)
{
	struct open_file *f = file;

	f->sync_err = disk_fsync(d, f->fd);
}

static int put_back_sync(struct put_back *pb)
{
	int err = 0;

	store_call_each(pb->s, sync_file, pb->files, sizeof(*pb->files), pb->file_cnt);
	for (unsigned i = 0; i < pb->file_cnt; i++) {
		int close_err = disk_close(pb->s->disk, pb->files[i].fd);

		if (!err)
			err = pb->files[i].sync_err ?: close_err;
	}
	pb->file_cnt = 0;
	return err;
}

/* The file that an entry names. */
static int put_back_fd(struct put_back *pb, const char *dir, const struct journal_entry *e,
		       int *ret_fd)
{
	int err;

	for (unsigned k = 0; k < pb->file_cnt; k++) {
		unsigned i = (pb->hit + k) % pb->file_cnt;

		if (pb->files[i].dir == dir && pb->files[i].base == e->segment_base &&
		    pb->files[i].is_data == e->is_data) {
			pb->hit = i;
			*ret_fd = pb->files[i].fd;
			return 0;
		}
	}
	if (pb->file_cnt == STORE_BATCH_MAX) {
		err = put_back_sync(pb);
		if (err)
			return err;
	}
	snprintf(pb->path, sizeof(pb->path), "%s/%020lld.%s", dir, (long long)e->segment_base,
		 e->is_data ? "data" : "meta");
	err = disk_open(pb->s->disk, pb->path, 0, ret_fd);
	if (err)
		return err;
	pb->hit = pb->file_cnt++;
	pb->files[pb->hit].dir = dir;
	pb->files[pb->hit].base = e->segment_base;
	pb->files[pb->hit].is_data = e->is_data;
	pb->files[pb->hit].fd = *ret_fd;
	return 0;
}

/* Handles a replay that failed with err on a full disk: btrfs needs space even to overwrite a small
 * file. That is harmless if the device, and not just the page cache, has the bytes already. */
static int check_on_device(struct disk *d, int fd, const struct journal_entry *e, int err)
{
	uint8_t *stored = malloc(e->len + 1);
	int r = stored ? disk_fsync(d, fd) : -ENOMEM;

	if (!r)
		r = disk_drop(d, fd);
	if (!r)
		r = disk_read_full(d, fd, stored, e->len, e->pos);
	r = r || memcmp(stored, e->bytes, e->len) != 0 ? err : 0;
	free(stored);
	return r;
}

static int put_back_in(struct put_back *pb, const char *dir, const struct journal_entry *e)
{
	int fd, err = put_back_fd(pb, dir, e, &fd);

	if (err)
		return store_is_missing(err) ? -ENOENT : err;
	err = disk_write(pb->s->disk, fd, e->bytes, e->len, e->pos);
	return disk_is_full(err) ? check_on_device(pb->s->disk, fd, e, err) : err;
}

static int put_back_bytes(struct put_back *pb, struct part *part, const struct journal_entry *e)
{
	bool is_found = false;

	/* The partition was deleted since. */
	if (!part->recover_dir)
		return 0;
	for (const char *dir = part->recover_dir; *dir; dir += strlen(dir) + 1) {
		int err = put_back_in(pb, dir, e);

		if (err && err != -ENOENT)
			return err;
		is_found |= !err;
	}
	if (is_found) {
		pb->rep->put_back_entries++;
		pb->rep->put_back_bytes += e->len;
	} else if (e->segment_base >= part->e.start_offset) {
		pb->rep->damaged++;
		LOG_AT(LOG_ERROR, part->recover_dir, 0,
		       "the journal refers to segment %lld, which is missing",
		       (long long)e->segment_base);
	}
	return 0;
}

static int by_file(const void *a, const void *b)
{
	const struct collected *x = a, *y = b;
	int r = memcmp(x->part->e.topic_id, y->part->e.topic_id, 16);

	if (r)
		return r;
	if (x->part != y->part)
		return x->part->e.partition < y->part->e.partition ? -1 : 1;
	if (x->segment_base != y->segment_base)
		return x->segment_base < y->segment_base ? -1 : 1;
	return x->is_data != y->is_data ? x->is_data - y->is_data
					: (x->at > y->at) - (x->at < y->at);
}

static int put_back_collected(struct put_back *pb)
{
	struct collected *v = (struct collected *)(void *)pb->entries.data;
	const size_t cnt = pb->entries.len / sizeof(*v);
	int err = 0;

	if (cnt)
		qsort(v, cnt, sizeof(*v), by_file);
	for (size_t i = 0; i < cnt && !err; i++) {
		const struct journal_entry e = { .segment_base = v[i].segment_base,
						 .is_data = v[i].is_data,
						 .pos = v[i].pos,
						 .bytes = pb->bytes.data + v[i].at,
						 .len = v[i].len };

		err = put_back_bytes(pb, v[i].part, &e);
	}
	buf_reset(&pb->entries);
	buf_reset(&pb->bytes);
	return err;
}

static int collect(struct put_back *pb, struct part *part, const struct journal_entry *e)
{
	struct collected c = { .part = part,
			       .segment_base = e->segment_base,
			       .pos = e->pos,
			       .len = e->len,
			       .is_data = e->is_data };
	int err = 0;

	if (pb->entries.len + pb->bytes.len + sizeof(c) + e->len > COLLECTED_BYTES)
		err = put_back_collected(pb);
	c.at = (uint32_t)pb->bytes.len;
	buf_put(&pb->entries, &c, sizeof(c));
	buf_put(&pb->bytes, e->bytes, e->len);
	return err ?: buf_err(&pb->entries) ?: buf_err(&pb->bytes);
}

/* First pass: points, and from where on each partition has segments (in raise_offset). Second:
 * bytes.
 */
static int put_back_entry(void *ctx, const struct journal_entry *e)
{
	struct put_back *pb = ctx;
	struct part *part;
	int err = store_part_get(pb->s, e->topic_id, e->partition, &part);

	if (err)
		return err;
	part->is_replayed |= e->kind == JOURNAL_BYTES;
	if (pb->second) {
		if (e->kind != JOURNAL_BYTES || e->segment_base < part->raise_offset)
			return 0;
		return collect(pb, part, e);
	}
	if (e->kind == JOURNAL_FORGET)
		part->raise_offset = MAX(part->raise_offset, e->segment_base);
	else if (e->kind == JOURNAL_POINT)
		part->target = e->point;
	return 0;
}

/* The points of the ring become floors; the marks of the passes go. */
static void take_points(struct store *s)
{
	PART_FOREACH(part, &s->parts, all) {
		bool has = part->e.flags & CHECKPOINT_HAS_POINT;

		if (part->target.next_offset > 0 &&
		    (!has || part->target.next_offset > part->e.point.next_offset)) {
			part->e.point = part->target;
			part->e.flags |= CHECKPOINT_HAS_POINT;
		}
		part->target = (struct plog_point){ 0 };
		part->raise_offset = 0;
		free(part->recover_dir);
		part->recover_dir = NULL;
	}
}

int store_replay(struct store *s, const uint8_t *ring, const struct journal_head *h,
		 struct store_open_report *rep)
{
	struct put_back *pb = calloc(1, sizeof(*pb));
	struct journal_scan scan;
	int err, sync_err;

	if (!pb)
		return -ENOMEM;
	pb->s = s;
	pb->rep = rep;
	err = journal_scan(ring, h, put_back_entry, pb, &scan);
	if (!err && scan.entries)
		err = store_find_recover_dirs(s);
	pb->second = true;
	if (!err)
		err = journal_scan(ring, h, put_back_entry, pb, &scan) ?: put_back_collected(pb);
	sync_err = put_back_sync(pb);
	if (!err)
		err = sync_err;
	if (!err && scan.damaged)
		store_damage(s, rep, "journal",
			     "corrupt at position %llu; the later entries were replayed",
			     (unsigned long long)scan.damage_pos);
	if (err)
		snprintf(rep->sentence, sizeof(rep->sentence), "cannot replay the journal%s%s: %s",
			 *pb->path ? "; the last entry was for " : "", pb->path,
			 log_errno_name(err));
	buf_fini(&pb->entries);
	buf_fini(&pb->bytes);
	free(pb);
	take_points(s);
	return err;
}
