/*
 * Opens the `debts` file at startup. Its slots validate lines whose batch metadata is still
 * pending, so a partition's slots are preserved until the partition is opened.
 */
#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

static int newest_first(const void *a, const void *b)
{
	const struct debt *x = a, *y = b;

	return (x->sequence < y->sequence) - (x->sequence > y->sequence);
}

/* Reserves all slots of each unopened partition. A partition may have had several at once, and only
 * its recovery can determine which of them matter. */
static int reserve_debts(struct store *s)
{
	struct debt got[2];

	for (int i = 0; i < (int)DEBT_SLOT_CNT; i++) {
		uint8_t *slot = (uint8_t *)s->describing.mem + (size_t)i * DEBT_SLOT_LEN;
		struct part *part;
		int err;

		if (i % (int)DEBT_RUN == 0 && debt_run_is_blank(slot)) {
			i += (int)DEBT_RUN - 1;
			continue;
		}
		/* A killed process may leave a torn slot, but a clean shutdown does not. */
		if (debt_clear_torn(slot) && s->recovery.was_clean)
			LOG_AT(LOG_WARN, "debts", 0,
			       "a copy of the slot at position %zu does not match its checksum",
			       (size_t)i * DEBT_SLOT_LEN);
		if (!debt_load(slot, got))
			continue;
		s->describing.debts.sequence = MAX(s->describing.debts.sequence, got[0].sequence);
		part = store_part_find(s, got[0].topic_id, got[0].partition);
		/* Even after a clean shutdown, a partition without an exact checkpoint entry needs
		 * its slots. The last run may never have opened it after an earlier crash. */
		if (s->recovery.was_clean && part && part->exact)
			continue;
		err = store_part_get(s, got[0].topic_id, got[0].partition, &part);
		if (err)
			return err;
		s->recovery.debt_next[i] = (int16_t)part->debt_slot;
		part->debt_slot = i;
		s->describing.debts.taken[i / 64] |= 1ULL << (i % 64);
		s->describing.debts.free_cnt--;
	}
	return 0;
}

int store_debts_get(struct store_recovery *r, const struct part *part, struct debt **ret,
		    unsigned *ret_cnt)
{
	unsigned slots = 0, cnt = 0;
	struct debt *v, got[2];

	for (int i = part->debt_slot; i >= 0; i = r->debt_next[i])
		slots++;
	*ret = NULL;
	*ret_cnt = 0;
	if (!slots)
		return 0;
	v = calloc(2 * (size_t)slots, sizeof(*v));
	if (!v)
		return -ENOMEM;
	for (int i = part->debt_slot; i >= 0; i = r->debt_next[i]) {
		unsigned n = debt_load(
			(uint8_t *)r->store->describing.mem + (size_t)i * DEBT_SLOT_LEN, got);

		for (unsigned k = 0; k < n; k++)
			if (got[k].partition == part->e.partition &&
			    !memcmp(got[k].topic_id, part->e.topic_id, 16))
				v[cnt++] = got[k];
	}
	qsort(v, cnt, sizeof(*v), newest_first);
	*ret = v;
	*ret_cnt = cnt;
	return 0;
}

void store_debts_give_back(struct store_recovery *r, struct part *part)
{
	for (int i = part->debt_slot; i >= 0; i = r->debt_next[i])
		debt_give_back(&r->store->describing.debts, i);
	part->debt_slot = -1;
}

/* Extends the file to its full length with zeros, preserving the existing content. */
static int fill_debts(struct store *s)
{
	struct disk_stat st = { 0 };
	int err = disk_fstat(s->disk, s->describing.fd, &st);
	size_t len = err ? 0 : DEBT_FILE_LEN - MIN(st.size, DEBT_FILE_LEN);
	void *zeros;

	if (!len)
		return err;
	/* The file is created before the first checkpoint, so it must have been truncated. */
	if (s->checkpoint.sequence)
		LOG_AT(LOG_WARN, "debts", 0,
		       "is truncated at position %llu; records that the missing part validated are "
		       "lost; recreating it",
		       (unsigned long long)st.size);
	zeros = calloc(1, len);
	err = zeros ? disk_write(s->disk, s->describing.fd, zeros, len, st.size) : -ENOMEM;
	free(zeros);
	/* Allocate the blocks now. A store to a mapped page without a block could kill the
	 * process. */
	return err ? err : disk_fsync(s->disk, s->describing.fd);
}

/* Replaces the file with a copy that shares no blocks, if there is enough disk space. */
static int remake_debts(struct store *s)
{
	void *bytes = malloc(DEBT_FILE_LEN);
	int fd = -1, err = bytes ? 0 : -ENOMEM;

	if (!err)
		err = disk_read_full(s->disk, s->describing.fd, bytes, DEBT_FILE_LEN, 0);
	if (!err)
		err = disk_open(s->disk, "debts.new", DISK_CREATE, &fd);
	if (!err)
		err = disk_write(s->disk, fd, bytes, DEBT_FILE_LEN, 0);
	if (!err)
		err = disk_fsync(s->disk, fd);
	if (!err)
		err = disk_rename(s->disk, "debts.new", "debts");
	free(bytes);
	if (!err) {
		int old = s->describing.fd;

		s->describing.fd = fd;
		return disk_close(s->disk, old);
	}
	if (fd >= 0 && (disk_close(s->disk, fd) || disk_unlink(s->disk, "debts.new")))
		LOG_AT(LOG_WARN, "debts", 0, "cannot remove debts.new");
	LOG_AT(LOG_WARN, "debts", err,
	       "shares blocks with a copy and cannot be recreated; a full disk may crash the "
	       "broker");
	return 0;
}

/*
 * Opens and maps the file. The broker can run without it if the disk is full, the name belongs to
 * something other than a regular file, or mmap is unsupported (-ENODEV). Batch metadata is then
 * written immediately for every line, which is slower but equally safe.
 *
 * Any other error may be transient, and recovery without the file would truncate the lines that it
 * validates. Startup therefore fails, so that a later startup can recover them.
 */
int store_open_debts(struct store *s, struct store_open_report *rep)
{
	int err = disk_open(s->disk, "debts", DISK_CREATE, &s->describing.fd);

	if (!err)
		err = fill_debts(s);
	if (!err && !disk_own(s->disk, s->describing.fd, 0))
		err = remake_debts(s);
	if (!err)
		err = disk_map(s->disk, s->describing.fd, DEBT_FILE_LEN, &s->describing.mem);
	if (err) {
		s->describing.mem = NULL;
		if (!disk_is_full(err) && !disk_is_no_file(err)) {
			snprintf(rep->sentence, sizeof(rep->sentence),
				 "cannot open the file debts, which is needed to recover recent "
				 "lines: %s",
				 log_errno_name(err));
			return err;
		}
		LOG_AT(LOG_WARN, "debts", err,
		       "not available; batch metadata will be written immediately for every line");
		return 0;
	}
	debt_table_init(&s->describing.debts, s->describing.mem);
	return reserve_debts(s);
}
