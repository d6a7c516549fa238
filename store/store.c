#include "store/store.h"

#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

static void notes_free(struct list *head)
{
	LIST_FOREACH_SAFE(node, tmp, head) {
		struct store_note *n = LIST_ENTRY(node, struct store_note, link);

		list_remove(node);
		free(n->sentence);
		free(n);
	}
}

void store_part_free(struct store *s, struct part *part)
{
	free(part->recover_dir);
	plog_fini(part->dropped);
	free(part->dropped);
	store_opening_free(part->opening);
	notes_free(&part->next);
	notes_free(&part->carried);
	LIST_FOREACH(pos, &s->notes) {
		struct store_note *n = LIST_ENTRY(pos, struct store_note, link);

		if ((n->kind == STORE_START_RAISED || n->kind == STORE_KEYS_READY) &&
		    n->plog == part->plog)
			n->plog = NULL;
	}
	if (part->sync_seg)
		segment_unref(part->sync_seg);
	if (part->plog) {
		list_remove(&part->plog->debt_link);
		plog_fini(part->plog);
		free(CONTAINER_OF(part->plog, struct plog_box, plog));
		s->plog_cnt--;
	}
	free(part);
}

void store_note_free(struct store *s, struct store_note *n)
{
	free(n->sentence);
	n->sentence = NULL;
	list_remove(&n->link);
	list_put(&s->free_notes, &n->link);
}

static struct store *store_new(struct disk *d, const struct store_config *config)
{
	struct store *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->disk = d;
	d->relieve = store_relieve;
	d->relieve_ctx = s;
	s->config = *config;
	s->journal.store = s->checkpoint.store = s->sync.store = s->backlog.store = s;
	s->spooling.store = s->stall.store = s->recovery.store = s->allocation.store = s;
	s->clean.store = s->scrub.store = s->sequences.store = s->indexing.store = s;
	s->descriptors.store = s->erasure.store = s->deletion.store = s->steady.store = s;
	s->retention.store = s->reserve.store = s->describing.store = s;
	s->horizon_ms = INT64_MAX;
	s->journal.fd = s->journal.old_fd = s->journal.creation.fd = s->checkpoint.fd =
		s->describing.fd = -1;
	s->checkpoint.growth.fd = s->spooling.fd = -1;
	list_init(&s->parts);
	list_init(&s->journal.want);
	list_init(&s->journal.points);
	list_init(&s->journal.writing);
	list_init(&s->sync.queue);
	list_init(&s->sync.late);
	list_init(&s->journal.parts);
	list_init(&s->retention.raising);
	list_init(&s->sequences.queue);
	list_init(&s->backlog.dirty);
	list_init(&s->sync.unsynced);
	list_init(&s->descriptors.written);
	list_init(&s->describing.owing);
	list_init(&s->deletion.gone);
	list_init(&s->retention.asks);
	list_init(&s->recovery.opening);
	list_init(&s->notes);
	list_init(&s->free_notes);
	key_pool_init(&s->indexing.pool);
	s->cache = batch_cache_new();
	s->journal.scratch = malloc(JOURNAL_FSYNC_MAX);
	if (!s->journal.scratch || !s->cache) {
		store_free(s);
		return NULL;
	}
	return s;
}

static void parts_free(struct store *s, struct list *head)
{
	LIST_FOREACH_SAFE(node, tmp, head) {
		list_remove(node);
		store_part_free(s, LIST_ENTRY(node, struct part, all));
	}
}

static void fd_free(struct store *s, int fd)
{
	if (fd >= 0 && disk_close(s->disk, fd))
		LOG_AT(LOG_WARN, "store", 0, "a descriptor could not be closed");
}

void store_free(struct store *s)
{
	if (!s)
		return;
	spooling_detach(&s->spooling);
	s->disk->relieve = NULL;
	s->disk->is_limited = s->disk->is_congested = false;
	for (unsigned i = 0; i < STORE_WRITE_OUTS; i++)
		segment_unref(s->backlog.outs[i].seg);
	cleaner_free(s->clean.cleaner);
	free(s->erasure.keys.v);
	packing_free(s->clean.packing);
	mending_free(s->clean.mending);
	scrub_stop(&s->scrub);
	asks_free(&s->retention);
	sequences_job_free(&s->sequences);
	parts_free(s, &s->parts);
	parts_free(s, &s->deletion.gone);
	notes_free(&s->notes);
	notes_free(&s->free_notes);
	if (s->describing.mem)
		disk_unmap(s->disk, s->describing.mem, DEBT_FILE_LEN);
	fd_free(s, s->describing.fd);
	fd_free(s, s->checkpoint.fd);
	fd_free(s, s->checkpoint.growth.fd);
	fd_free(s, s->journal.creation.fd);
	fd_free(s, s->journal.old_fd);
	/* Last: it is the lock. */
	fd_free(s, s->journal.fd);
	journal_fini(&s->journal.ring);
	for (size_t i = 0; i < ARRAY_CNT(s->savings); i++)
		buf_fini(&s->savings[i].data);
	buf_fini(&s->checkpoint.buf);
	buf_fini(&s->deletion.topics);
	buf_fini(&s->deletion.names);
	buf_fini(&s->deletion.unswept);
	buf_fini(&s->retention.removed);
	key_pool_fini(&s->indexing.pool);
	batch_cache_free(s->cache);
	free(s->journal.creation.zeros);
	free(s->journal.scratch);
	hash_table_fini(&s->table);
	free(s);
}

/* Only a directory that has no data yet is given ids. */
static int check_fresh(struct store *s, struct store_open_report *rep)
{
	struct disk_stat st = { 0 };
	int err = disk_stat(s->disk, "checkpoint", &st);

	if (err == -ENOENT) {
		err = store_has_partitions(s);
		if (err <= 0)
			return err;
	}
	if (err >= 0) {
		snprintf(rep->sentence, sizeof(rep->sentence),
			 "meta.properties is missing, but the directory contains data; restore the "
			 "file");
		err = -EBADMSG;
	}
	return err;
}

static int store_open_locked(struct store *s, bool found, struct store_open_report *rep)
{
	int err;

	if (!found) {
		err = check_fresh(s, rep);
		if (err)
			return err;
		rep->fresh = true;
		err = disk_random(s->disk, s->cluster_id, 16);
		if (!err)
			err = disk_random(s->disk, s->directory_id, 16);
		if (!err)
			err = store_write_meta(s);
		if (err)
			return err;
	}
	memcpy(rep->cluster_id, s->cluster_id, 16);
	memcpy(rep->directory_id, s->directory_id, 16);
	return store_recover(s, rep);
}

int store_open(struct disk *d, const struct store_config *config, int64_t now_ms,
	       struct store **ret_store, struct store_open_report *ret)
{
	struct store *s = store_new(d, config);
	bool found;
	int err;

	*ret = (struct store_open_report){ 0 };
	if (!s)
		return -ENOMEM;
	s->now_ms = now_ms;
	err = store_read_meta(s, &found, ret);
	if (!err)
		err = store_lock(s, ret);
	/* Again under the lock: another may have been here in between. */
	if (!err)
		err = store_read_meta(s, &found, ret);
	if (!err) {
		steady_open(&s->steady);
		err = store_open_locked(s, found, ret);
	}
	if (err) {
		if (!ret->sentence[0])
			snprintf(ret->sentence, sizeof(ret->sentence),
				 "the data directory cannot be opened: %s", log_errno_name(err));
		store_free(s);
		return err;
	}
	*ret_store = s;
	return 0;
}

void store_appended(struct store *s, struct plog *p, size_t len)
{
	struct part *part = store_part_of(p);

	s->spooling.append_cnt += p->config.may_spool;
	part->dirty_bytes += len;
	s->backlog.dirty_bytes += len;
	s->reserve.appended_bytes += len;
	s->reserve.left_bytes -= MIN(s->reserve.left_bytes, len + STORE_SPACE_SLACK);
	if (list_is_empty(&part->dirty_link)) {
		part->dirty_base = p->segs[p->seg_cnt - 1]->base_offset;
		list_put(&s->backlog.dirty, &part->dirty_link);
	}
	sync_later(&s->sync, part, len);
	allocation_on_append(&s->allocation, p, len);
	if (!plog_owes(p)) {
		if (!list_is_empty(&p->debt_link))
			list_remove(&p->debt_link);
	} else if (list_is_empty(&p->debt_link) || part->debt_since_ms != p->debt.timestamp_ms) {
		list_remove(&p->debt_link);
		part->debt_since_ms = p->debt.timestamp_ms;
		list_put(&s->describing.owing, &p->debt_link);
	}
}

/* Prepares an append that needs this version of the directory. */
static int append_begin(struct store *s, struct plog *p, unsigned version)
{
	const int err = s->failed ? -EIO : space_check(&s->reserve);

	return err ?: store_require_version(s, version) ?: store_part_make(s, p);
}

/* Accounts for an append of len bytes that has ended with err, and returns err. */
static int append_end(struct store *s, struct plog *p, size_t len, int err)
{
	if (!err)
		store_appended(s, p, len);
	else if (p->sync_failed)
		store_fail(s, err, "fsync", p->dir);
	return err;
}

int store_append_lines(struct store *s, struct plog *p, int64_t now_ms, const struct iovec *iov,
		       int iov_cnt, size_t len, uint32_t cnt, const struct plog_producer *producer,
		       bool late, struct plog_appended *ret)
{
	int err = s->failed ? -EIO : space_check(&s->reserve);

	if (!err)
		err = store_part_make(s, p);
	if (!err)
		err = plog_append_lines(p, now_ms, iov, iov_cnt, len, cnt, producer, late, ret);
	return append_end(s, p, len + FORMAT_BATCH_LEN, err);
}

/* The most bytes that these records take as one batch. */
static size_t batch_len(const struct record *recs, uint32_t cnt)
{
	size_t len = FORMAT_BATCH_LEN;

	for (uint32_t i = 0; i < cnt; i++)
		len += FORMAT_ENTRY_LEN + 1 + recs[i].headers_len +
		       (recs[i].value_len == RECORD_NULL ? 0 : recs[i].value_len) +
		       (recs[i].key_len == RECORD_NULL ? 0 : recs[i].key_len);
	return len;
}

static int append_records(struct store *s, struct plog *p, int64_t now_ms,
			  const struct record *recs, uint32_t cnt,
			  const struct plog_producer *producer, struct plog_appended *ret)
{
	int err = store_part_make(s, p);

	if (!err)
		err = plog_append_records(p, now_ms, recs, cnt, producer, ret);
	return append_end(s, p, batch_len(recs, cnt), err);
}

int store_append_records(struct store *s, struct plog *p, int64_t now_ms, const struct record *recs,
			 uint32_t cnt, const struct plog_producer *producer,
			 struct plog_appended *ret)
{
	int err = s->failed ? -EIO : space_check(&s->reserve);

	return err ? err : append_records(s, p, now_ms, recs, cnt, producer, ret);
}

int store_append_compressed(struct store *s, struct plog *p, int64_t now_ms,
			    const struct compressed *batch, const struct plog_producer *producer,
			    struct plog_appended *ret)
{
	int err = append_begin(
		s, p, compressed_codec(batch->bytes.text) ? DIRECTORY_COMPRESSED : DIRECTORY_BARE);

	if (!err)
		err = plog_append_compressed(p, now_ms, batch, producer, ret);
	return append_end(s, p, batch->bytes.len + FORMAT_BATCH_LEN, err);
}

int store_append_mirrored(struct store *s, struct plog *p, int64_t now_ms,
			  const struct plog_mirrored *m)
{
	size_t len = m->batch ? m->batch->bytes.len + FORMAT_BATCH_LEN
			      : batch_len(m->recs, m->recs ? m->cnt : 0);
	int err = append_begin(s, p, DIRECTORY_COMPRESSED);

	if (!err)
		err = plog_append_mirrored(p, now_ms, m);
	return append_end(s, p, len, err);
}

int store_append_internal(struct store *s, struct plog *p, int64_t now_ms,
			  const struct record *recs, uint32_t cnt,
			  const struct plog_producer *producer, struct plog_appended *ret)
{
	return s->failed ? -EIO : append_records(s, p, now_ms, recs, cnt, producer, ret);
}

void store_allow_cache(struct store *s, uint64_t bytes)
{
	batch_cache_allow(s->cache, bytes);
}

bool store_is_idle(const struct store *s)
{
	return !s->reqs_under_way;
}

bool store_has_event(const struct store *s)
{
	return !list_is_empty(&s->notes);
}

void store_next_event(struct store *s, struct store_event *ret)
{
	struct store_note *n;

	ret->kind = STORE_NONE;
	if (list_is_empty(&s->notes))
		return;
	n = LIST_ENTRY(s->notes.next, struct store_note, link);
	ret->kind = n->kind;
	ret->token = n->token;
	ret->plog = n->plog;
	ret->file = n->file;
	ret->err = n->err;
	ret->sentence[0] = '\0';
	if (n->sentence)
		snprintf(ret->sentence, sizeof(ret->sentence), "%s", n->sentence);
	store_note_free(s, n);
}

/* Writes what is in memory only. An index that is not written is built again by whoever needs it.
 */
static int part_write(struct part *part)
{
	struct plog *p = part->plog;
	int err = plog_describe(p);

	plog_keys_flush(p);
	if (!err && plog_flush_indexes(p))
		LOG_AT(LOG_WARN, p->dir, 0, "an index could not be written");
	return err;
}

static int part_close(struct store *s, struct part *part)
{
	struct plog *p = part->plog;
	struct plog_point point;
	int err = plog_point(p, &point);

	if (!err)
		err = store_plog_settle(s->disk, p);
	part->exact = !err;
	if (!err && !part->unmade)
		part_synced(s, part, &point);
	return err;
}

/* Requests of ours that are under way are waited for; nothing new is begun. */
static void store_drain(struct store *s)
{
	while (s->reqs_under_way) {
		struct disk_req *req = store_reap_wait(s);

		if (store_opening_on_disk(&s->recovery, req))
			continue;
		/* The last checkpoint must not overwrite the only valid slot of a new file. */
		if (req == &s->checkpoint.req && ckpt_end_growth(&s->checkpoint))
			s->checkpoint.sequence++;
		if (req->res < 0 && req != &s->journal.creation.req && req->op != DISK_OP_READ)
			store_fail(s, (int)req->res, "sync", "in-flight writes");
	}
}

int store_close(struct store *s)
{
	unsigned unsynced = 0;
	int err = 0;

	s->disk->nowait = false;
	store_drain(s);
	scrub_stop(&s->scrub);
	err = s->failed ? -EIO : spooling_stop(&s->spooling) ?: clean_stop(&s->clean);
	PART_FOREACH(part, &s->parts, all) {
		s->disk->round++; /* nobody holds a descriptor of the one before */
		if (part->plog && !err)
			err = part_write(part);
		unsynced += !list_is_empty(&part->unsynced_link);
	}
	/* A help: many small syncs are one. What failed is told by the sync of each. */
	if (!err && unsynced >= STORE_SYNC_ALL_PARTS)
		disk_sync_all(s->disk);
	if (!err)
		err = sync_segments(s, NULL, NULL);
	PART_FOREACH(part, &s->parts, all) {
		s->disk->round++;
		if (part->plog && !err)
			err = part_close(s, part);
	}
	if (!err)
		err = kept_settle(s);
	if (!err)
		err = disk_sync_dir(s->disk, ".");
	if (!err)
		err = ckpt_write_now(&s->checkpoint);
	if (!err && s->describing.mem)
		err = disk_fsync(s->disk, s->describing.fd);
	if (!err)
		err = store_write_marker(s);
	steady_close(&s->steady);
	if (err)
		LOG_AT(LOG_ERROR, "store", err,
		       "unclean shutdown; recovery will run at the next startup");
	store_free(s);
	return err;
}

void store_stats(const struct store *s, struct store_stats *ret)
{
	*ret = s->stats;
	ret->damaged += batch_cache_damage(s->cache)->untold_cnt;
	ret->journal_bytes =
		s->journal.state == RING_ON ? s->journal.ring.block_cnt * JOURNAL_BLOCK : 0;
	ret->journal_used = s->journal.state == RING_ON ? journal_used(&s->journal.ring) : 0;
	ret->total_bytes = s->reserve.space.total_bytes;
	ret->free_bytes = s->reserve.space.free_bytes;
	ret->total_inodes = s->reserve.space.total_inodes;
	ret->free_inodes = s->reserve.space.free_inodes;
	ret->plogs = s->plog_cnt;
	ret->full = s->reserve.is_full;
}

const uint8_t *store_cluster_id(const struct store *s)
{
	return s->cluster_id;
}

const uint8_t *store_directory_id(const struct store *s)
{
	return s->directory_id;
}

uint64_t store_incarnation(const struct store *s)
{
	return s->incarnation;
}

const uint8_t *store_boot_id(const struct store *s)
{
	return s->boot_id;
}
