/*
 * Persists high watermarks in the file `watermarks`, so that a restarted broker can serve committed
 * records at once, even without enough other replicas. The file is written a few seconds after a
 * change, and at a clean shutdown. If it is outdated, the high watermark starts low and catches up.
 * A watermark of -1 denotes a blank replica.
 *
 *    0  u32 magic "TFWM"    4  u32 version (1)    8  u32 count
 *   12  count times: u8[16] topic id, u32 partition, i64 watermark
 *       u64 XXH3-64 of all preceding bytes
 *
 * Two entries with a topic id of zeros describe the metadata log: partition 0 holds the index of
 * its last applied entry, and partition 1 the term of that entry.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/base/sort.h"

#include <stdlib.h>

#define WATERMARKS_MAGIC 0x4d574654U
#define WATERMARKS_PATH "watermarks"
#define ENTRY_LEN 28U
#define SAVE_MS 5000
/* The file is written this soon after a change of the metadata. */
#define METADATA_MS 100
/* A save visits every local replica, so it waits one more millisecond for each this many. */
#define REPLICAS_PER_MS 32U

static const uint8_t metadata_id[16];
enum { METADATA_INDEX, METADATA_TERM };

struct kept_save {
	struct disk_req req;
	struct buf bytes;
	int err;
};

static int write_file(struct disk *d, const struct buf *b)
{
	int fd, close_err, err = disk_open(d, WATERMARKS_PATH ".new", DISK_CREATE, &fd);

	if (err)
		return err;
	err = disk_truncate(d, fd, 0);
	if (!err)
		err = disk_write(d, fd, b->data, b->len, 0);
	if (!err)
		err = disk_fsync(d, fd);
	close_err = disk_close(d, fd);
	if (!err)
		err = close_err;
	return err ? err : disk_rename(d, WATERMARKS_PATH ".new", WATERMARKS_PATH);
}

static void save_in_background(struct disk *d, void *ctx)
{
	struct kept_save *s = ctx;

	s->err = write_file(d, &s->bytes);
}

static void put_entry(struct buf *b, const uint8_t id[16], uint32_t partition, uint64_t value)
{
	buf_put(b, id, 16);
	buf_put_le32(b, partition);
	buf_put_le64(b, value);
}

/* A rejoining broker knows nothing newer than the file, and may not have opened every log. */
static bool has_news(const struct parts *all)
{
	return !all->is_rejoining && (all->metadata_index || !list_is_empty(&all->replicas));
}

static void encode(struct parts *all, struct buf *b)
{
	uint32_t cnt = 0;

	buf_put_le32(b, WATERMARKS_MAGIC);
	buf_put_le32(b, 1);
	buf_put_le32(b, 0);
	all->saved_cnt = 0;
	LIST_FOREACH_ENTRY(const struct part_replica, pr, &all->hosted, hosted) {
		/* A log that is still being recovered keeps the watermark that it had. */
		int64_t visible =
			pr->part->opening ? MAX(part_kept_find(pr->part), 0) : pr->visible;

		all->saved_cnt++;
		if (!visible && !pr->is_blank)
			continue;
		put_entry(b, pr->part->topic->id, pr->part->number,
			  (uint64_t)(pr->is_blank ? KEPT_BLANK : visible));
		cnt++;
	}
	if (all->metadata_index) {
		put_entry(b, metadata_id, METADATA_INDEX, all->metadata_index);
		put_entry(b, metadata_id, METADATA_TERM, all->metadata_term);
		cnt += 2;
	}
	if (buf_err(b))
		return;
	buf_set_le32(b, 8, cnt);
	buf_put_le64(b, hash_xxh3(b->data, b->len));
}

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, 20);
}

void part_kept_load(struct parts *all)
{
	struct buf *b = &all->kept;
	size_t len;

	/* If the file cannot be read, the high watermarks start low and catch up. */
	if (store_read_file(all->store, WATERMARKS_PATH, b))
		return;
	len = b->len > 20 ? b->len - 20 : 0;
	if (len % ENTRY_LEN || !len || le32_load(b->data) != WATERMARKS_MAGIC ||
	    le32_load(b->data + 4) != 1 || le32_load(b->data + 8) != len / ENTRY_LEN ||
	    le64_load(b->data + b->len - 8) != hash_xxh3(b->data, b->len - 8)) {
		buf_reset(b);
		return;
	}
	buf_consume(b, 12);
	b->len = len;
	qsort(b->data, len / ENTRY_LEN, ENTRY_LEN, compare);
}

static int64_t find_entry(const struct parts *all, const uint8_t id[16], uint32_t partition)
{
	const struct buf *b = &all->kept;
	uint8_t key[20];
	const uint8_t *found;

	memcpy(key, id, 16);
	le32_store(key + 16, partition);
	found = buf_search(b, key, ENTRY_LEN, compare);
	return found ? (int64_t)le64_load(found + 20) : 0;
}

int64_t part_kept_find(const struct be_partition *p)
{
	return find_entry(p->topic->all, p->topic->id, p->number);
}

bool part_kept_metadata(const struct parts *all, uint64_t *ret_index, uint64_t *ret_term)
{
	*ret_index = (uint64_t)find_entry(all, metadata_id, METADATA_INDEX);
	*ret_term = (uint64_t)find_entry(all, metadata_id, METADATA_TERM);
	return *ret_index;
}

void part_kept_set_metadata(struct parts *all, uint64_t index, uint64_t term)
{
	int64_t delay_ms = METADATA_MS + all->saved_cnt / REPLICAS_PER_MS;

	if (index == all->metadata_index)
		return;
	all->metadata_index = index;
	all->metadata_term = term;
	all->has_unsaved = true;
	all->saved_ms = MIN(all->saved_ms, all->mono_ms - SAVE_MS + delay_ms);
}

void part_kept_step(struct parts *all)
{
	struct kept_save *s;

	if (all->saving || !all->has_unsaved || !has_news(all) ||
	    all->mono_ms - all->saved_ms < SAVE_MS)
		return;
	all->saved_ms = all->mono_ms;
	s = calloc(1, sizeof(*s));
	if (!s)
		return;
	encode(all, &s->bytes);
	s->req = (struct disk_req){ .op = DISK_OP_CALL,
				    .fd = -1,
				    .call = save_in_background,
				    .buf = s,
				    .owner = PART_OWNER };
	list_init(&s->req.link);
	if (!buf_err(&s->bytes) && !disk_submit(all->disk, &s->req)) {
		all->saving = s;
		all->has_unsaved = false;
		return;
	}
	buf_fini(&s->bytes);
	free(s);
}

void part_kept_drop(struct parts *all)
{
	if (!all->saving)
		return;
	buf_fini(&all->saving->bytes);
	free(all->saving);
	all->saving = NULL;
}

bool part_kept_on_disk(struct parts *all, struct disk_req *req)
{
	struct kept_save *s = all->saving;

	if (!s || req != &s->req)
		return false;
	if (s->err)
		LOG_AT(LOG_WARN, WATERMARKS_PATH, s->err, "cannot be written");
	all->has_unsaved |= s->err != 0;
	part_kept_drop(all);
	return true;
}

bool parts_is_keeping(const struct parts *all)
{
	return all->saving;
}

void parts_keep(struct parts *all)
{
	struct buf b = { 0 };
	int r;

	if (!has_news(all))
		return;
	/* The save in flight owns the temporary file. */
	if (all->saving) {
		all->saved_ms = 0;
		return;
	}
	encode(all, &b);
	r = buf_err(&b);
	if (!r)
		r = store_write_file(all->store, WATERMARKS_PATH, b.data, b.len);
	if (r)
		LOG_AT(LOG_WARN, WATERMARKS_PATH, r, "cannot be written");
	buf_fini(&b);
}
