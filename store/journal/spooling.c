#include "lib/base/log.h"
#include "lib/disk/spool.h"
#include "store/store_impl.h"

#include <stdio.h>

#define SPOOL_PATH "spool"
/* Appends are counted over this period, and none stays spooled for much longer. */
#define PERIOD_MS 1000
/* Creating the file again costs a page fault for each of its pages. */
#define QUIET_MS 10000
/* A burst of fewer appends than this many periods need would not repay those faults. */
#define START_PERIODS 10U
/* The files that one tick writes because of their age. Each can take a millisecond. */
#define FLUSHES_MAX 2U

/* Opens a segment's file, unless another segment has taken its name. */
static int open_spooled(struct disk *d, const struct spool_name *name, int *ret_fd)
{
	const struct plog log = { .dir = name->dir };
	const struct segment seg = { .plog = (struct plog *)&log,
				     .base_offset = name->base_offset };
	char path[SEGMENT_PATH_MAX];
	uint8_t bytes[FORMAT_HEAD_LEN];
	struct segment_head head;
	ssize_t len;
	int fd, err;

	segment_path(&seg, SEGMENT_META, path);
	err = disk_open(d, path, DISK_RDONLY, &fd);
	if (!err) {
		len = disk_read(d, fd, bytes, sizeof(bytes), 0);
		err = disk_close(d, fd) ?: (int)MIN(len, 0);
	}
	if (!err && (format_get_head(bytes, (size_t)len, &head) || head.seed != name->seed))
		return -ENOENT;
	segment_path(&seg, name->is_data ? SEGMENT_DATA : SEGMENT_META, path);
	if (!err)
		err = disk_open(d, path, 0, ret_fd);
	return store_is_missing(err) || err == -ENOTDIR ? -ENOENT : err;
}

/* A power loss can bring the file back, until a truncation has waited for `cuts`. */
static int remove_file(struct store *s)
{
	int err = disk_unlink(s->disk, SPOOL_PATH);

	s->cuts.erased += !err;
	return err == -ENOENT ? 0 : err;
}

static int replay_file(struct disk *d, int fd)
{
	struct disk_stat st = { 0 };
	int err = disk_fstat(d, fd, &st);
	void *mem;

	if (err || !st.size)
		return err;
	err = disk_map(d, fd, st.size, &mem);
	if (err)
		return err;
	err = spool_replay(d, mem, st.size, open_spooled);
	disk_unmap(d, mem, st.size);
	return err;
}

int spooling_recover(struct store *s, struct store_open_report *rep)
{
	int fd, close_err, err = disk_open(s->disk, SPOOL_PATH, 0, &fd);

	if (store_is_missing(err))
		return 0;
	if (!err) {
		/* After a clean shutdown, the file exists only if it was copied here. */
		err = s->recovery.was_clean ? 0 : replay_file(s->disk, fd);
		close_err = disk_close(s->disk, fd);
		err = err ?: close_err ?: remove_file(s);
	}
	if (err)
		snprintf(rep->sentence, sizeof(rep->sentence),
			 "cannot recover the recent records in the file " SPOOL_PATH ": %s",
			 log_errno_name(err));
	return err;
}

void spooling_detach(struct spooling *sp)
{
	spool_free(sp->store->disk->spool);
	sp->store->disk->spool = NULL;
	if (sp->mem)
		disk_unmap(sp->store->disk, sp->mem, sp->len);
	sp->mem = NULL;
	if (sp->fd >= 0)
		(void)!disk_close(sp->store->disk, sp->fd);
	sp->fd = -1;
}

static void start(struct spooling *sp)
{
	const size_t len = sp->len = sp->store->disk->spool_len;
	struct disk *d = sp->store->disk;
	uint64_t salt;
	int err = disk_random(d, &salt, sizeof(salt));

	PRE(sp->fd < 0 && !sp->mem);
	if (!err)
		err = disk_open(d, SPOOL_PATH, DISK_CREATE | DISK_EXCL, &sp->fd);
	/* A store to a page without a block could kill the process. */
	if (!err)
		err = disk_allocate(d, sp->fd, 0, len);
	if (!err)
		err = disk_truncate(d, sp->fd, len);
	if (!err)
		err = disk_map(d, sp->fd, len, &sp->mem);
	if (!err)
		d->spool = spool_new(d, sp->mem, len, salt);
	d->spool_cnt++;
	if (d->spool)
		return;
	/* Appends are merely slower without the file. */
	sp->retry_ms = sp->store->mono_ms + QUIET_MS;
	(void)!remove_file(sp->store);
	spooling_detach(sp);
}

int store_flush_appends(struct store *s)
{
	struct spool *spool = s->disk->spool;
	int64_t since_ms;
	int err = 0;

	disk_settle(s->disk);
	for (int fd; spool && !err && (fd = spool_oldest(spool, &since_ms)) >= 0;)
		err = spool_flush(spool, fd);
	return err;
}

int spooling_stop(struct spooling *sp)
{
	int err;

	if (!sp->store->disk->spool)
		return 0;
	err = store_flush_appends(sp->store) ?: remove_file(sp->store);
	if (!err)
		spooling_detach(sp);
	sp->append_cnt = sp->burst_cnt = 0;
	return err;
}

int spooling_forget(struct spooling *sp, const struct plog *p)
{
	return p->spool_cnt == sp->store->disk->spool_cnt ? spooling_stop(sp) : 0;
}

static int flush_aged(struct store *s)
{
	int err = 0;

	for (unsigned i = 0; !err && i < FLUSHES_MAX; i++) {
		int64_t since_ms;
		int fd = spool_oldest(s->disk->spool, &since_ms);

		if (since_ms > s->mono_ms - PERIOD_MS)
			break;
		err = spool_flush(s->disk->spool, fd);
	}
	return err;
}

static bool can_start(const struct store *s)
{
	return s->spooling.burst_cnt > (uint64_t)START_PERIODS * s->disk->spool_rate &&
	       s->mono_ms >= s->spooling.retry_ms && s->disk->spool_len >= SPOOL_LEN_MIN &&
	       s->disk->ahead_left >= 4 * s->disk->spool_len;
}

void spooling_tick(struct spooling *sp)
{
	const bool is_busy = sp->append_cnt > sp->store->disk->spool_rate;
	int err;

	sp->store->disk->mono_ms = sp->store->mono_ms;
	if (is_busy) {
		if (sp->store->mono_ms - sp->busy_ms > PERIOD_MS)
			sp->burst_cnt = 0;
		sp->burst_cnt += sp->append_cnt;
		sp->busy_ms = sp->store->mono_ms;
	}
	if (is_busy && !sp->store->disk->spool && can_start(sp->store))
		start(sp);
	if (is_busy || sp->store->mono_ms - sp->counted_ms >= PERIOD_MS) {
		sp->counted_ms = sp->store->mono_ms;
		sp->append_cnt = 0;
	}
	if (!sp->store->disk->spool || sp->store->mono_ms < sp->retry_ms)
		return;
	err = sp->store->mono_ms - sp->busy_ms >= QUIET_MS ? spooling_stop(sp)
							   : flush_aged(sp->store);
	if (describes_later(err))
		sp->retry_ms = sp->store->mono_ms + PERIOD_MS;
	else if (err)
		store_fail(sp->store, err, "write", "spooled records");
}

void store_limit_spool(struct store *s, uint64_t bytes)
{
	s->disk->spool_len = MIN(s->disk->spool_len, bytes / SPOOL_LEN_MIN * SPOOL_LEN_MIN);
}

size_t store_spool_bytes(const struct store *s)
{
	return s->disk->spool ? s->spooling.len : 0;
}

int64_t spooling_deadline(const struct spooling *sp)
{
	int64_t since_ms;

	if (!sp->store->disk->spool)
		return INT64_MAX;
	/* An append can follow without a tick. */
	spool_oldest(sp->store->disk->spool, &since_ms);
	return MAX(MIN(since_ms, sp->store->mono_ms) + PERIOD_MS, sp->retry_ms);
}
