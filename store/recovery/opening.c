/*
 * Opens the log of a partition in three steps:
 *
 *   prepare   finds or creates the directory, and collects what the store knows about the log
 *   recover   does all work that may block on the device; it touches no shared state
 *   take      hands the log to the store and reports the results of recovery
 *
 * store_plog() runs all three synchronously. store_plog_begin() runs recovery in a helper thread,
 * so that only the requests for this log wait for it.
 */
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/log/staged.h"
#include "store/replica/copy.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

/* The first partitions of a topic get their directories at once, so that even a non-blocking
 * request can use a new topic. Helper threads create the others, this many at a time. */
#define IMMEDIATE_DIRS 64U
#define CREATIONS_MAX 16U
/* Logs that helper threads recover at one time. Each waits for several syncs. */
#define STORE_OPENINGS_MAX 16U

struct opening {
	struct part *part;
	struct plog_box *box;	   /* owned until the store takes it */
	struct checkpoint_entry e; /* a copy, made when opening started */
	struct plog_point floor;   /* the log is durable up to here, if has_floor */
	bool clean, made, has_floor;
	bool goes_on; /* resuming after a killed process; see kept.c */
	bool is_unsettled;
	bool has_synced; /* although goes_on is set; sync_err is the result */
	int sync_err;
	bool must_create;  /* the helper thread has not created the directory */
	bool deleted;	   /* deleted during recovery; removed when the helper thread finishes */
	struct debt *owed; /* owned */
	unsigned owed_cnt;
	struct plog_open_report report;
	int err;
	struct store_note *note; /* owned; the event to deliver on completion */
	struct disk_req req;
};

int store_plog_settle(struct disk *d, struct plog *p)
{
	bool has_new = staged_needs_sync(p);

	for (uint32_t i = p->seg_cnt; i-- > 0;) {
		struct segment *seg = p->segs[i];
		uint64_t seq = seg->write_seq;
		int meta, data, err;

		if (seq == seg->synced_seq && seg->head_synced)
			continue;
		data = segment_fd(seg, SEGMENT_DATA);
		meta = data < 0 ? data : segment_fd(seg, SEGMENT_META);
		err = meta < 0 ? meta : disk_fsync(d, data);
		if (!err)
			err = disk_fsync(d, meta);
		if (err)
			return err;
		has_new = has_new || !seg->head_synced;
		segment_set_synced(seg, seq);
		segment_set_head_synced(seg);
	}
	return has_new ? disk_sync_dir(d, p->dir) : 0;
}

/* ---- Prepare ---- */

static int dir_make(struct store *s, const char *dir, const uint8_t topic_id[16])
{
	int err = ckpt_reserve(&s->checkpoint);

	if (!err)
		err = disk_mkdir(s->disk, dir);
	if (!err)
		err = store_put_partition_id(s->disk, dir, topic_id);
	return err;
}

static void set_unmade(struct store *s, struct part *part, bool unmade)
{
	s->unmade_cnt += (uint32_t)unmade - (uint32_t)part->unmade;
	part->unmade = unmade;
}

int store_part_make(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);
	int err = part->unmade ? dir_make(s, p->dir, p->topic_id) : 0;

	/* EEXIST: an earlier attempt created it. Segment headers identify the topic. */
	if (err && err != -EEXIST)
		return err;
	set_unmade(s, part, false);
	/* Recovery would take a segment after the old start for a loss of records. */
	return part->start_ckpt ? store_save_start(s, p) : 0;
}

/* Recreates a missing or corrupt partition.metadata. */
static int dir_repair(struct store *s, const char *dir, const uint8_t topic_id[16])
{
	int err;

	/* The file is never synced, so this is normal after a power loss. */
	LOG_AT(LOG_WARN, dir, 0,
	       "partition.metadata is missing or has no topic ID at position 0; recreated");
	err = store_put_partition_id(s->disk, dir, topic_id);
	/* The name is neither a directory nor a link to one. */
	if (err == -ENOTDIR || err == -ELOOP || err == -ENOENT) {
		err = disk_set_aside(s->disk, dir);
		if (!err)
			err = dir_make(s, dir, topic_id);
	}
	/* A full disk is tolerated. The directory has no segments, so readers need nothing more,
	 * and later segment headers identify the topic. */
	return disk_is_full(err) ? 0 : err;
}

/* Finds or creates the partition's directory. *ret_made is true if it is new. */
static int dir_get(struct store *s, const char *dir, const uint8_t topic_id[16], uint32_t partition,
		   bool create, bool *ret_made, struct part **ret)
{
	struct part *part = store_part_find(s, topic_id, partition);
	struct disk_stat st = { 0 };
	bool unmade = false;
	int err = disk_stat(s->disk, dir, &st);

	*ret_made = false;
	if (err == -ENOENT && create) {
		err = dir_make(s, dir, topic_id);
		*ret_made = true;
		/* On a full disk, an unused partition can be read without a directory. */
		unmade = disk_is_full(err) && (!part || (!part->e.flags && !part->e.start_offset));
		err = unmade ? 0 : err;
	} else if (!err) {
		err = store_claim_dir(s, dir, topic_id, partition, create, ret_made);
		if (*ret_made)
			err = dir_make(s, dir, topic_id);
		else if (err == -ENOENT)
			err = dir_repair(s, dir, topic_id);
	}
	if (!err)
		err = store_part_get(s, topic_id, partition, ret);
	if (!err)
		set_unmade(s, *ret, unmade);
	if (!err && !*ret_made)
		err = store_mend_partition_id(s, dir, topic_id);
	return err;
}

void store_opening_free(struct opening *o)
{
	if (!o)
		return;
	free(o->note);
	if (o->box) {
		plog_fini(&o->box->plog);
		free(o->box);
	}
	free(o->owed);
	free(o);
}

static int opening_new(struct store_recovery *r, struct part *part, const char *dir, bool made,
		       const struct plog_config *config, struct opening **ret)
{
	size_t dir_len = strlen(dir) + 1;
	struct opening *o = calloc(1, sizeof(*o));
	struct plog_box *box = calloc(1, sizeof(*box) + dir_len);
	int err = 0;

	if (!o || !box) {
		free(box);
		free(o);
		return -ENOMEM;
	}
	box->part = part;
	memcpy(box->dir, dir, dir_len);
	plog_init(&box->plog, r->store->disk, NULL, box->dir, part->e.topic_id, part->e.partition,
		  config);
	box->plog.marker_epoch = r->store->marker_epoch;
	*o = (struct opening){
		.part = part,
		.box = box,
		.e = part->e,
		.floor = part->e.point,
		.clean = r->was_clean && part->exact,
		.made = made,
		.goes_on = r->is_resumed,
		/* A partition that is absent from a valid checkpoint is newer, and started
		 * empty. */
		.has_floor = part->e.flags & CHECKPOINT_HAS_POINT ||
			     (r->had_checkpoint && !part->e.start_offset),
	};
	o->has_floor |= kept_floor(part, &o->floor);
	if (!o->clean)
		err = store_debts_get(r, part, &o->owed, &o->owed_cnt);
	if (err)
		store_opening_free(o);
	else
		*ret = o;
	return err;
}

/* ---- Recover ---- */

static bool dir_try(struct disk *d, const struct plog *p)
{
	char path[SEGMENT_PATH_MAX];

	if (disk_mkdir(d, p->dir))
		return false;
	if (!store_put_partition_id(d, p->dir, p->topic_id))
		return true;
	snprintf(path, sizeof(path), "%s/partition.metadata", p->dir);
	(void)!disk_unlink(d, path);
	(void)!disk_rmdir(d, p->dir);
	return false;
}

static void opening_recover(struct disk *d, void *arg)
{
	struct opening *o = arg;
	struct plog *p = &o->box->plog;
	const struct plog_open_report *rep = &o->report;

	if (o->must_create && !dir_try(d, p))
		return;
	o->must_create = false;
	p->disk = d;
	p->syncs_late = o->goes_on;
	/* A new directory has nothing to sync yet. It is synced with its first segment. */
	o->err = o->clean || o->made || o->goes_on ? 0 : store_settle(d, p->dir, &o->e);
	if (!o->err)
		o->err = plog_open(p, o->e.start_offset, o->e.start_pos,
				   o->has_floor ? &o->floor : NULL, o->clean, o->owed, o->owed_cnt,
				   &o->report);
	if (!o->err && !o->made && (!o->clean || rep->damaged || p->has_lost))
		o->err = sequences_cut(d, p, p->next_offset);
	if (!o->err && !rep->damaged)
		plog_trim_preallocation(p);
	/* If the last segment cannot be overwritten in place, the next append starts a new one. */
	if (!o->err)
		p->tail_missing |= !store_owns_tail(p);
	if (!o->err && o->goes_on) {
		o->err = kept_unsettle(p, &o->e, &o->is_unsettled);
		o->has_synced = !o->err && p->config.shows_synced &&
				p->next_offset > (o->has_floor ? o->floor.next_offset : 0);
		if (o->has_synced)
			o->sync_err = store_plog_settle(d, p) ?: disk_sync_dir(d, ".");
		return;
	}
	/* Sync the changes of recovery, so that a later journal replay cannot find the old tail. */
	if (!o->err && (rep->cut_data_bytes || rep->cut_meta_bytes || rep->described_records))
		o->err = store_plog_settle(d, p);
}

/* ---- Take ---- */

/* Reports what recovery changed. Corruption is reported separately, through the store's cache. */
static void report_recovery(struct store *s, const struct opening *o, const struct plog *p)
{
	uint64_t cut = o->report.cut_data_bytes + o->report.cut_meta_bytes;

	s->stats.cut_bytes += cut;
	s->stats.described_records += (uint64_t)o->report.described_records;
	if (cut)
		LOG_AT(LOG_WARN, p->dir, 0, "recovery truncated %llu bytes of an incomplete write",
		       (unsigned long long)cut);
}

/* Records the end of a newly opened log as durable. Recovery has synced both the data that it found
 * and its own changes. The exception is a process that resumes after a killed one, which syncs the
 * log later unless its readers would miss records. */
static int take_point(struct store *s, struct part *part, const struct opening *o)
{
	struct plog *p = part->plog;
	bool clean = o->clean;
	struct plog_point point;
	int err;

	if (o->goes_on && o->has_floor)
		p->synced = o->floor;
	if (o->is_unsettled)
		sync_later(&s->sync, part, 0);
	if (o->goes_on && !o->has_synced)
		return 0;
	err = o->sync_err ?: plog_point(p, &point);
	if (err)
		return err;
	if (p->seg_cnt)
		segment_set_head_synced(p->segs[p->seg_cnt - 1]);
	p->synced = point;
	if (!clean && !part->unmade)
		part_synced(s, part, &point);
	return 0;
}

/* Hands the log to the store. Returns 0, or -EIO with part->plog set if the log is open but has
 * corruption. If recovery failed, returns its error and leaves part->plog NULL. */
static int opening_take(struct store *s, struct opening *o)
{
	struct part *part = o->part;
	struct plog *p = &o->box->plog;
	int err;

	PRE(!part->plog);
	if (o->err) {
		snprintf(s->recovery.fault, sizeof(s->recovery.fault), "%s", p->fault);
		return o->err;
	}
	if (!o->report.damaged)
		plog_forget_suspects(p);
	if (p->cache_owned) {
		if (o->report.damaged)
			damage_take(batch_cache_damage(s->cache), batch_cache_damage(p->cache));
		batch_cache_free(p->cache);
	}
	p->cache = s->cache;
	p->cache_owned = false;
	plog_keys_attach(p, &s->indexing.pool);
	p->disk = s->disk;
	p->debts = s->describing.mem ? &s->describing.debts : NULL;
	store_debts_give_back(&s->recovery, part);
	part->plog = p;
	o->box = NULL;
	s->plog_cnt++;
	err = take_point(s, part, o);
	if (err)
		store_fail(s, err, "sync", p->dir);
	report_recovery(s, o, p);
	return !err && o->report.damaged ? -EIO : err;
}

static int opening_prepare(struct store_recovery *r, const char *topic, const uint8_t topic_id[16],
			   uint32_t partition, const struct plog_config *config, bool create,
			   struct opening **ret)
{
	char dir[TOPIC_DIR_MAX];
	struct part *part;
	bool made;
	int err;

	if (snprintf(dir, sizeof(dir), "%s-%u", topic, partition) >= (int)sizeof(dir))
		return -ENAMETOOLONG;
	r->fault[0] = 0;
	err = dir_get(r->store, dir, topic_id, partition, create, &made, &part);
	return err ? err : opening_new(r, part, dir, made, config, ret);
}

static int open_blocking(struct store *s, struct opening *o, struct plog **ret_plog)
{
	struct damage *damage = batch_cache_damage(s->cache);
	size_t place_cnt = damage_place_cnt(damage);
	int err;

	o->box->plog.cache = s->cache;
	opening_recover(s->disk, o);
	if (!o->report.damaged)
		damage_forget(damage, place_cnt);
	err = opening_take(s, o);
	if (o->part->plog && (!err || err == -EIO))
		*ret_plog = o->part->plog;
	store_opening_free(o);
	return err;
}

bool store_is_recovering(const struct store_recovery *r, const char *dir)
{
	PART_FOREACH(part, &r->opening, opening_link)
		if (!strcmp(part->opening->box->dir, dir))
			return true;
	return false;
}

static bool dir_is_free(struct store *s, void *dir)
{
	return !store_is_recovering(&s->recovery, dir);
}

int store_plog(struct store *s, const char *topic, const uint8_t topic_id[16], uint32_t partition,
	       const struct plog_config *config, bool create, struct plog **ret_plog)
{
	char dir[TOPIC_DIR_MAX];
	struct part *part;
	struct opening *o;
	int err;

	snprintf(dir, sizeof(dir), "%s-%u", topic, partition);
	err = store_wait(s, dir_is_free, dir);
	if (err)
		return err;
	part = store_part_find(s, topic_id, partition);
	if (part && part->plog) {
		*ret_plog = part->plog;
		return 0;
	}
	STORE_MAY_BLOCK(s);
	err = opening_prepare(&s->recovery, topic, topic_id, partition, config, create, &o);
	if (!err)
		err = open_blocking(s, o, ret_plog);
	return err;
}

/* Submits recovery to a helper thread. If that fails, because too many requests are in flight, the
 * caller recovers the log synchronously. */
static int opening_submit(struct store_recovery *r, struct opening *o, uint64_t token)
{
	struct part *part = o->part;
	int err = store_note_new(r->store, STORE_OPENED, token, &o->note);

	o->req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = opening_recover, .buf = o
	};
	if (!err)
		err = store_submit(r->store, &o->req, part);
	if (err)
		return err;
	part->opening = o;
	list_put(&r->opening, &part->opening_link);
	r->opening_cnt++;
	return 0;
}

/* For a partition that the store does not know. Returns false if nothing was submitted. */
static bool creation_submit(struct store_recovery *r, const char *dir, const uint8_t topic_id[16],
			    uint32_t partition, const struct plog_config *config, uint64_t token)
{
	struct part *part;
	struct opening *o;

	if (ckpt_reserve(&r->store->checkpoint) ||
	    store_part_get(r->store, topic_id, partition, &part) ||
	    opening_new(r, part, dir, true, config, &o))
		return false;
	o->must_create = true;
	if (!opening_submit(r, o, token))
		return true;
	store_opening_free(o);
	return false;
}

/* The name was taken, or the creation has failed. Returns like store_plog_begin(). */
static int creation_fall_back(struct store_recovery *r, const struct plog *tried, uint64_t token)
{
	bool made;
	struct part *part;
	struct opening *o;
	struct plog *log;
	int err;

	STORE_MAY_BLOCK(r->store);
	err = dir_get(r->store, tried->dir, tried->topic_id, tried->partition, true, &made, &part);
	if (!err)
		err = opening_new(r, part, tried->dir, made, &tried->config, &o);
	if (!err)
		err = made || opening_submit(r, o, token) ? open_blocking(r->store, o, &log)
							  : -EINPROGRESS;
	return err;
}

int store_plog_begin(struct store *s, const char *topic, const uint8_t topic_id[16],
		     uint32_t partition, const struct plog_config *config, uint64_t token,
		     struct plog **ret_plog)
{
	struct part *part = store_part_find(s, topic_id, partition);
	bool nowait = s->disk->nowait;
	char dir[TOPIC_DIR_MAX];
	struct opening *o;
	int err;

	/* A replica that is deleted while it is being opened keeps its name until that has ended.
	 */
	PRE(!part || !part->opening || part->opening->deleted);
	if (part && part->plog) {
		*ret_plog = part->plog;
		return 0;
	}
	snprintf(dir, sizeof(dir), "%s-%u", topic, partition);
	if (store_is_recovering(&s->recovery, dir))
		return -EAGAIN;
	if (!part && partition >= IMMEDIATE_DIRS) {
		if (s->recovery.opening_cnt >= CREATIONS_MAX)
			return -EAGAIN;
		if (creation_submit(&s->recovery, dir, topic_id, partition, config, token))
			return -EINPROGRESS;
	}
	s->disk->nowait = false;
	err = opening_prepare(&s->recovery, topic, topic_id, partition, config, true, &o);
	s->disk->nowait = nowait;
	if (err)
		return err;
	if (!o->clean && !o->made) {
		if (s->recovery.opening_cnt >= STORE_OPENINGS_MAX) {
			store_opening_free(o);
			return -EAGAIN;
		}
		if (!opening_submit(&s->recovery, o, token))
			return -EINPROGRESS;
	}
	s->disk->nowait = false;
	err = open_blocking(s, o, ret_plog);
	s->disk->nowait = nowait;
	return err;
}

bool store_opening_on_disk(struct store_recovery *r, struct disk_req *req)
{
	struct store_note *n;
	struct part *part;
	struct opening *o;

	if (req->op != DISK_OP_CALL || req->call != opening_recover)
		return false;
	part = req->ctx;
	o = part->opening;
	n = o->note;
	o->note = NULL;
	part->opening = NULL;
	list_remove(&part->opening_link);
	r->opening_cnt--;
	r->fault[0] = 0;
	if (o->deleted) {
		n->err = -ESTALE;
		if (store_delete_dir(r->store, o->box->dir, o->e.topic_id, o->e.partition, part))
			LOG_AT(LOG_WARN, o->box->dir, 0, "will be removed at the next startup");
	} else {
		n->err = o->must_create ? creation_fall_back(r, &o->box->plog, n->token)
					: opening_take(r->store, o);
		n->plog = part->plog;
		n->sentence = *r->fault ? strdup(r->fault) : NULL;
	}
	if (n->err == -EINPROGRESS)
		store_note_free(r->store, n);
	else
		list_put(&r->store->notes, &n->link);
	store_opening_free(o);
	return true;
}

bool store_opening_delete(struct part *part)
{
	if (!part->opening)
		return false;
	part->opening->deleted = true;
	return true;
}

const char *store_open_fault(const struct store *s)
{
	return s->recovery.fault;
}

struct plog *store_plog_opened(struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	struct part *part = store_part_find(s, topic_id, partition);

	return part ? part->plog : NULL;
}
