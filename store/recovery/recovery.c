#include "lib/base/log.h"
#include "store/replica/dropped.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

static int lock_open(struct store *s, int *ret_fd)
{
	int err = s->config.refuse_direct
			  ? -EINVAL
			  : disk_open(s->disk, "journal", DISK_CREATE | DISK_DIRECT, ret_fd);

	s->journal.is_direct = !err;
	if (err == -EINVAL || err == -EOPNOTSUPP)
		err = disk_open(s->disk, "journal", DISK_CREATE, ret_fd);
	return err;
}

/*
 * The lock is on the descriptor through which the ring is written. Whoever makes a new ring holds
 * the lock of both files when it renames; so who got the lock of a file that has no name any more
 * looks again.
 */
int store_lock(struct store *s, struct store_open_report *rep)
{
	for (unsigned tries = 0; tries < 16; tries++) {
		struct disk_stat mine = { 0 }, named = { 0 };
		int fd, err = lock_open(s, &fd);

		if (err) {
			snprintf(rep->sentence, sizeof(rep->sentence),
				 "the file journal cannot be opened: %s", log_errno_name(err));
			return err;
		}
		err = disk_lock(s->disk, fd);
		if (!err)
			err = disk_fstat(s->disk, fd, &mine);
		if (!err)
			err = disk_stat(s->disk, "journal", &named);
		if (!err && mine.ino == named.ino) {
			s->journal.fd = fd;
			return 0;
		}
		if (disk_close(s->disk, fd))
			LOG_AT(LOG_WARN, "journal", 0, "a descriptor could not be closed");
		if (err == -EWOULDBLOCK) {
			snprintf(rep->sentence, sizeof(rep->sentence),
				 "the data directory is in use by another topicfs");
			return -EBUSY;
		}
		if (err && err != -ENOENT)
			return err;
	}
	return -EBUSY;
}

static int load_entries(struct store *s, const uint8_t *slot, uint32_t cnt)
{
	for (uint32_t i = 0; i < cnt; i++) {
		struct checkpoint_entry e;
		struct part *part;
		int err;

		checkpoint_get(slot, i, &e);
		err = store_part_get(s, e.topic_id, e.partition, &part);
		if (err)
			return err;
		part->e = e;
		part->exact = s->recovery.was_clean && (e.flags & CHECKPOINT_EXACT);
		part->e.flags &= ~(uint32_t)CHECKPOINT_EXACT;
	}
	return 0;
}

void store_damage(struct store *s, struct store_open_report *rep, const char *file, const char *fmt,
		  ...)
{
	char *text = NULL;
	va_list args;

	rep->damaged++;
	va_start(args, fmt);
	if (vasprintf(&text, fmt, args) < 0)
		text = NULL;
	va_end(args);
	LOG_AT(LOG_ERROR, file, 0, "%s", text ? text : "is corrupt");
	if (text)
		store_post(s, STORE_DAMAGED, NULL, file, -EIO, text);
}

static void ckpt_is_lost(struct store *s, struct store_open_report *rep, const char *why)
{
	s->recovery.was_clean = false;
	store_damage(s, rep, "checkpoint", "%s: recovering all partitions from the beginning", why);
}

/* Whoever copies the directory of a running broker leaves out what changes all the time. */
static bool is_copy_of_running(struct store *s)
{
	struct disk_stat st = { 0 };

	return disk_stat(s->disk, "debts", &st) == -ENOENT &&
	       !disk_fstat(s->disk, s->journal.fd, &st) && !st.size;
}

/* Of a directory that has partitions it was written before the first of them was made. */
static int ckpt_missing(struct store *s, struct store_open_report *rep)
{
	int r = rep->fresh ? 0 : store_has_partitions(s);

	if (r > 0 && is_copy_of_running(s))
		LOG_AT(LOG_INFO, "checkpoint", 0,
		       "missing along with journal and debts, as in a copy of a running broker: "
		       "recovering all partitions from the beginning");
	else if (r > 0)
		ckpt_is_lost(s, rep, "missing or empty");
	s->recovery.was_clean = false;
	return MIN(r, 0);
}

static int unread(struct store_open_report *rep, const char *file, int err)
{
	snprintf(rep->sentence, sizeof(rep->sentence), "the file %s cannot be read: %s", file,
		 log_errno_name(err));
	return err;
}

static int load_marker(struct store *s, struct buf *b, struct store_open_report *rep)
{
	int err = store_read_marker(s, &s->recovery.was_clean, b);

	return err ? unread(rep, "clean-shutdown", err) : 0;
}

/* The other slot counts; one that a crash has torn looks the same. */
static void tell_slot(const struct buf *b, int slot)
{
	static const uint8_t zeros[CHECKPOINT_HEAD_LEN];
	size_t half = b->len / 2, pos = slot ? 0 : half;
	struct checkpoint_head h;

	if (!checkpoint_is_whole(b->len))
		LOG_AT(LOG_WARN, "checkpoint", 0,
		       "%zu bytes is not the size of two slots; using a valid slot and recreating "
		       "the file",
		       b->len);
	else if (half >= sizeof(zeros) && memcmp(b->data + pos, zeros, sizeof(zeros)) != 0 &&
		 checkpoint_get_head(b->data + pos, half, &h))
		LOG_AT(LOG_WARN, "checkpoint", 0,
		       "the slot at position %zu does not match its checksum; using the other slot",
		       pos);
}

/* Releases up to 0.3.0 recorded the boot ID alone. */
static bool is_same_mount(const struct store *s, const uint8_t id[16])
{
	uint64_t difference = le64_load(id + 8) ^ le64_load(s->boot_id + 8);

	return !memcmp(id, s->boot_id, 8) && (!difference || difference == s->mount_id);
}

bool store_has_cache_of(const struct store *s, const uint8_t id[16])
{
	return is_same_mount(s, id) &&
	       (s->mount_id != DISK_MOUNT_UNKNOWN || s->recovery.is_resumed);
}

static int load_checkpoint(struct store *s, const struct buf *marker, struct store_open_report *rep)
{
	struct checkpoint_head h;
	struct buf b;
	int slot, err;

	buf_init(&b);
	err = store_read_file(s, "checkpoint", &b);
	if (err || !b.len) {
		buf_fini(&b);
		return !err || err == -ENOENT ? ckpt_missing(s, rep)
					      : unread(rep, "checkpoint", err);
	}
	slot = checkpoint_find(b.data, b.len, &h);
	if (slot >= 0) {
		tell_slot(&b, slot);
		s->recovery.had_checkpoint = true;
		/* One of another length is made anew. */
		s->checkpoint.slot_len = checkpoint_is_whole(b.len) ? b.len / 2 : 0;
		s->checkpoint.sequence = h.sequence;
		s->incarnation = h.incarnation;
		s->marker_epoch = h.marker_epoch;
		rep->is_remounted = !is_same_mount(s, h.boot_id);
		/* A marker of another life came here with a copy, or a start went no further. */
		if (s->recovery.was_clean && !store_marker_fits(marker, h.incarnation, h.boot_id)) {
			s->recovery.was_clean = false;
			LOG_AT(LOG_WARN, "clean-shutdown", 0,
			       "is not from the broker run that wrote the checkpoint; running "
			       "recovery");
		}
		s->journal.seed = h.ring_seed;
		err = load_entries(s, b.data + (size_t)slot * (b.len / 2), h.cnt);
		if (!err)
			err = disk_open(s->disk, "checkpoint", 0, &s->checkpoint.fd);
		if (!err && !disk_own(s->disk, s->checkpoint.fd, 0))
			s->checkpoint.slot_len = 0;
	} else if (slot == -EPROTONOSUPPORT) {
		snprintf(rep->sentence, sizeof(rep->sentence),
			 "the checkpoint has a newer format version");
		err = slot;
	} else {
		ckpt_is_lost(s, rep, "neither slot is valid");
		err = 0;
	}
	buf_fini(&b);
	return err;
}

static int read_ring(struct store *s, const struct journal_head *h, struct store_open_report *rep)
{
	size_t len = (size_t)h->block_cnt * JOURNAL_BLOCK;
	uint8_t *ring = aligned_alloc(JOURNAL_BLOCK, len);
	int err;

	if (!ring)
		return -ENOMEM;
	err = disk_read_full(s->disk, s->journal.fd, ring, len, JOURNAL_HEAD_LEN);
	if (!err)
		err = store_replay(s, ring, h, rep);
	else
		snprintf(rep->sentence, sizeof(rep->sentence), "the journal cannot be read: %s",
			 log_errno_name(err));
	free(ring);
	return err;
}

/* What a stop has left that was no clean one, and the ring is not there that it was in. */
static const char LOST[] = "data synced only to the journal is lost; starting a new journal";

/* A process that was killed may have left head and name in the cache alone, and the checkpoint is
 * to tell of them. */
static int sync_head(struct store *s)
{
	int err = s->recovery.was_clean ? 0 : disk_fsync(s->disk, s->journal.fd);

	return err || s->recovery.was_clean ? err : disk_sync_dir(s->disk, ".");
}

/* The head of the ring that is there, and the blocks that the file has; 0: it holds none. */
static int read_head(struct store *s, struct store_open_report *rep, uint64_t *ret_blocks,
		     struct journal_head *ret)
{
	uint8_t *heads = aligned_alloc(JOURNAL_BLOCK, JOURNAL_HEAD_LEN);
	int err = heads ? 0 : -ENOMEM;

	if (!err)
		err = sync_head(s);
	if (!err)
		err = disk_read_full(s->disk, s->journal.fd, heads, JOURNAL_HEAD_LEN, 0);
	if (!err)
		err = journal_get_head(heads, ret);
	if (!err && memcmp(heads, heads + JOURNAL_BLOCK, JOURNAL_BLOCK) != 0)
		LOG_AT(LOG_WARN, "journal", 0,
		       "the header copies at positions 0 and %u differ; using a valid copy",
		       JOURNAL_BLOCK);
	if (!err && ret->block_cnt > *ret_blocks)
		err = -EBADMSG;
	free(heads);
	if (err == -EBADMSG) {
		store_damage(s, rep, "journal", "the header at position 0 is corrupt; %s",
			     s->recovery.was_clean ? "starting a new journal" : LOST);
		*ret = (struct journal_head){ 0 };
		err = 0;
	}
	return err;
}

/*
 * *ret_blocks: of the ring that the file can hold, 0: none. *ret: the head of the ring that was in
 * use, or zeros. Where the stop was a clean one, nobody needs what is in it.
 */
static int recover_journal(struct store *s, struct store_open_report *rep, uint64_t *ret_blocks,
			   struct journal_head *ret)
{
	struct disk_stat st = { 0 };
	int err = disk_fstat(s->disk, s->journal.fd, &st);

	*ret = (struct journal_head){ 0 };
	*ret_blocks = err ? 0 : journal_block_cnt(st.size);
	if (err)
		return err;
	if (*ret_blocks) {
		err = read_head(s, rep, ret_blocks, ret);
	} else if (st.size) {
		/* The file gets its name when it is whole; before, an empty one is the lock. */
		store_damage(s, rep, "journal", "is truncated at position %llu; %s",
			     (unsigned long long)st.size,
			     s->recovery.was_clean ? "starting a new journal" : LOST);
	} else if (s->journal.seed && !s->recovery.was_clean) {
		store_damage(s, rep, "journal", "is missing or empty; %s", LOST);
	}
	if (!err && ret->block_cnt && !journal_is_of(ret, s->journal.seed)) {
		if (!s->recovery.was_clean)
			store_damage(s, rep, "journal",
				     "is not the journal that was last in use, so it is not "
				     "replayed; %s",
				     LOST);
		*ret = (struct journal_head){ 0 };
	}
	s->journal.seed = ret->seed;
	if (!err && !s->recovery.was_clean && ret->block_cnt)
		err = read_ring(s, ret, rep);
	return err;
}

/* The ring that is there begins anew; where none is, or it has another size, or cannot be
 * overwritten on a full disk, one is to be made. */
static int begin_ring(struct store *s, uint64_t blocks, const struct journal_head *old)
{
	uint64_t wanted = journal_block_cnt(s->config.journal_bytes);
	uint64_t told = s->journal.seed;
	int err = blocks ? ring_begin(&s->journal, s->journal.fd, blocks, old) : 0;

	if (err)
		return err;
	if (!s->journal.is_direct || !wanted) {
		s->journal.state = RING_NONE;
		if (wanted)
			LOG_AT(LOG_WARN, "journal", 0,
			       "O_DIRECT is not supported here; every fsync will sync the segment "
			       "files directly");
		else if (s->config.journal_bytes)
			LOG_AT(LOG_WARN, "journal", 0,
			       "journal.bytes is below %u, which disables the journal; every fsync "
			       "will sync the segment files directly",
			       JOURNAL_BYTES_MIN);
	} else {
		s->journal.state = wanted == blocks && disk_own(s->disk, s->journal.fd, 0)
					   ? RING_ON
					   : RING_WANTED;
	}
	s->journal.seed = s->journal.state == RING_ON ? s->journal.ring.seed : 0;
	if (s->journal.state != RING_ON && blocks)
		journal_fini(&s->journal.ring);
	s->journal.creation.block_cnt = wanted;
	/* Before it is used: or nobody would miss it. */
	err = s->journal.seed == told ? 0 : ckpt_write_now(&s->checkpoint);
	if (!err)
		kept_ring(s);
	return err;
}

struct foreign {
	unsigned cnt;
	char first[128];
	bool has_dropped;
};

static int foreign_name(void *ctx, const char *name)
{
	static const char *const KNOWN[] = {
		"journal",	     "journal.new",	"checkpoint",
		"checkpoint.new",    "debts",		"debts.new",
		"meta.properties",   "clean-shutdown",	"meta.properties.new",
		"lost+found",	     "socket",		"clean-shutdown.new",
		"watermarks",	     "watermarks.new",	"peer-versions",
		"peer-versions.new", "bucket-snapshot", "bucket-snapshot.new",
		DROPPED_DIR,	     "aborts",		"spool"
	};
	struct foreign *f = ctx;
	size_t len = strlen(name);
	uint32_t partition;

	f->has_dropped |= !strcmp(name, DROPPED_DIR);
	for (unsigned i = 0; i < ARRAY_CNT(KNOWN); i++)
		if (!strcmp(name, KNOWN[i]))
			return 0;
	if (store_is_partition_dir(name, &partition) ||
	    (len > 5 && !strcmp(name + len - 5, ".gone")))
		return 0;
	if (!f->cnt++)
		snprintf(f->first, sizeof(f->first), "%s", name);
	return 0;
}

static int note_foreign(struct store *s)
{
	struct foreign f = { 0 };
	int err = disk_list(s->disk, ".", foreign_name, &f);

	s->has_dropped = f.has_dropped;
	if (!err && f.cnt)
		LOG_AT(LOG_WARN, "store", 0,
		       "ignoring %u unknown entries in the data directory, such as \"%s\"", f.cnt,
		       f.first);
	return err;
}

int store_recover(struct store *s, struct store_open_report *rep)
{
	struct journal_head old;
	uint64_t blocks;
	struct buf marker;
	bool goes_on = false;
	int err = disk_boot_id(s->disk, s->boot_id);

	s->mount_id = disk_mount_id(s->disk);
	le64_store(s->boot_id + 8, le64_load(s->boot_id + 8) ^ s->mount_id);
	buf_init(&marker);
	if (!err)
		err = load_marker(s, &marker, rep);
	s->recovery.had_checkpoint = rep->fresh;
	if (!err)
		err = load_checkpoint(s, &marker, rep);
	buf_fini(&marker);
	/* The directory is new, or an older release has written the checkpoint. */
	if (!s->marker_epoch)
		s->marker_epoch = (uint32_t)(s->checkpoint.sequence % UINT32_MAX) + 1;
	/* The supervisor's memory has outlived the page cache that it describes. */
	if (rep->is_remounted)
		kept_forget(s);
	/* This precedes the journal's replay, which overwrites whatever a power loss has garbled.
	 */
	if (!err)
		err = spooling_recover(s, rep);
	if (!err)
		err = kept_resume(s, &goes_on);
	if (goes_on) {
		s->recovery.is_resumed = rep->goes_on = true;
		/* The previous process may have been killed between writing and syncing the
		 * checkpoint. This one acts on it, for example by deleting segments below the log
		 * start. */
		err = s->checkpoint.fd < 0 ? 0 : disk_fsync(s->disk, s->checkpoint.fd);
		return err ? err : store_open_debts(s, rep);
	}
	if (!err)
		err = recover_journal(s, rep, &blocks, &old);
	if (!err)
		err = store_open_debts(s, rep);
	rep->clean = s->recovery.was_clean;
	if (err)
		return err;
	s->incarnation++;
	err = ckpt_write_now(&s->checkpoint);
	if (!err)
		err = begin_ring(s, blocks, &old);
	if (!err) {
		err = store_put_marker_by(s);
		/* Directories of partitions that a killed process made are synced by this too. */
		if (!err)
			err = disk_sync_dir(s->disk, ".");
	}
	if (!err)
		err = note_foreign(s);
	s->stats.put_back_bytes = rep->put_back_bytes;
	s->stats.damaged = rep->damaged;
	return err;
}

bool store_owns_tail(struct plog *p)
{
	struct segment *seg = p->seg_cnt ? p->segs[p->seg_cnt - 1] : NULL;
	int data, meta;

	if (!p->disk->shares || !seg || segment_size(seg))
		return true;
	data = segment_fd(seg, SEGMENT_DATA);
	meta = segment_fd(seg, SEGMENT_META);
	return data < 0 || meta < 0 ||
	       (disk_own(p->disk, data, seg->data_len) && disk_own(p->disk, meta, seg->meta_len));
}
