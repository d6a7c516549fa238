/* Mirrored appends; see part_import.h. */
#include "replication/append/part_import.h"

#include "lib/base/log.h"
#include "replication/replica/part_replica.h"
#include "replication/tier/part_tier.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>

/* Checks that this broker may change the log, which must end at `end`. */
static int admit(struct be_partition *p, int32_t epoch, int64_t end, struct be_why *why)
{
	if (!p->log || p->topic->deleted || (p->replica && !replica_leads(&p->replica->r)) ||
	    epoch != part_epoch(p))
		return why_fail(why, -ESTALE, "the partition has another leader or leader epoch");
	if (p->must_resume || part_delays_appends(READ_NOW, p->topic, p))
		return why_fail(why, -EAGAIN, "the log is busy");
	if (end != p->log->next_offset)
		return why_fail(why, -ESTALE, "the log ends at another offset");
	return p->replica ? part_replica_check(p, why) : part_check_storage(p, why);
}

static int explain(struct be_partition *p, int err, struct be_why *why)
{
	if (disk_is_full(err) && p->replica)
		part_replica_on_full(p->replica);
	if (err)
		snprintf(why->text, sizeof(why->text), "the append failed: %s",
			 err == -EIO && *p->log->fault ? p->log->fault : log_errno_name(err));
	return err;
}

static void announce(struct be_partition *p)
{
	if (p->replica)
		part_replica_appended(p);
	else
		part_flush_on_appended(p, true);
}

static int check_batch(const struct part_import *what, struct be_why *why)
{
	const struct compressed *c = what->batch;
	int64_t cnt;

	if (what->offset < 0 || what->end <= what->offset || what->end > IMPORT_OFFSET_MAX)
		return why_fail(why, -EMSGSIZE, "the offsets are out of range");
	cnt = what->end - what->offset;
	if (!c && !what->recs && cnt > IMPORT_SKIP_MAX)
		return why_fail(why, -EMSGSIZE, "too many consecutive offsets have no records");
	if (!c && what->recs &&
	    (cnt > UINT32_MAX || part_check_len(what->recs, (uint32_t)cnt, BATCH_LEN_MAX, why)))
		return why_fail(why, -EMSGSIZE, "the batch is too large to be replicated");
	if (c && (c->cnt != cnt || !compressed_codec(c->bytes.text) ||
		  !(compressed_is_valid(c, false) ||
		    (what->is_append_time && compressed_is_valid(c, true)))))
		return why_fail(why, -EMSGSIZE, "the header of the compressed batch is invalid");
	return 0;
}

int part_import(struct be_partition *p, const struct part_import *what, struct be_why *why)
{
	struct parts *all = p->topic->all;
	struct plog_mirrored m = { .recs = what->recs,
				   .batch = what->batch,
				   .source_epoch = MAX(what->source_epoch, -1),
				   .codec = what->codec <= WIRE_ZSTD ? what->codec : 0,
				   .is_append_time = what->is_append_time };
	struct plog *log = p->log;
	int r = check_batch(what, why) ?: admit(p, what->epoch, what->offset, why);
	uint64_t pos;

	if (r)
		return r;
	pos = log->end_pos;
	do {
		m.cnt = (uint32_t)MIN(what->end - log->next_offset, (int64_t)FORMAT_SKIP_MAX);
		r = store_append_mirrored(all->store, log, all->events.now_ms(all->events.ctx), &m);
	} while (!r && log->next_offset < what->end);
	if (log->end_pos > pos) {
		p->records_in += m.cnt;
		p->bytes_in += log->end_pos - pos - m.cnt;
	}
	if (log->next_offset > what->offset)
		announce(p);
	return explain(p, r, why);
}

int part_import_start(struct be_partition *p, int32_t epoch, int64_t offset, struct be_why *why)
{
	int r = offset > 0 && offset <= IMPORT_OFFSET_MAX
			? admit(p, epoch, 0, why)
			: why_fail(why, -EMSGSIZE, "the offset is out of range");

	if (r)
		return r;
	part_once_forget(p);
	r = store_restart_log_soon(p->topic->all->store, p->log, offset, 0);
	if (!r)
		announce(p);
	return explain(p, r, why);
}

int part_source_epoch(struct read_ctx *rc, struct be_partition *p, int32_t *ret)
{
	const struct tier_extent *e = part_uploaded(p);
	const int64_t end = p->log->next_offset;
	struct batch_epochs last;
	int32_t epoch;
	int r = READ_STORE(rc, p, plog_source_epoch(p->log, &epoch));

	if (r)
		return r;
	/* The log was restarted at the end of the uploaded records. */
	if (epoch < 0 && e && p->log->start_offset == end && e->start < end && end <= e->end) {
		r = READ_BUCKET(rc, p, tier_read_epochs(&p->tier->reader, end - 1, &last));
		if (r && r != -ENODATA)
			return r;
		epoch = !r && last.start < end ? last.source_epoch : -1;
	}
	*ret = epoch;
	return 0;
}

int32_t part_last_epoch(struct be_partition *p)
{
	int32_t epoch;
	int r = plog_epoch_before(p->log, p->log->next_offset, &epoch);

	return r ? -1 : epoch;
}

/* Each replica compacts on its own, so any of them may have removed a key's older record. */
static const char *why_uncuttable(const struct be_partition *p, int64_t offset)
{
	const struct plog *log = p->log;
	bool is_compacted = log->config.compact;

	/* The topic may have been compacted until recently. */
	for (uint32_t i = log->seg_cnt; i-- > 0;) {
		is_compacted |= log->segs[i]->generation > 0;
		if (log->segs[i]->base_offset <= offset)
			break;
	}
	if (p->topic->tiering)
		return "the object store may have them";
	if (is_compacted)
		return "compaction may have removed older records for them";
	return offset < p->log->start_offset ? "retention has deleted some of them" : NULL;
}

int part_import_cut(struct be_partition *p, int64_t offset, struct be_why *why)
{
	const char *reason = why_uncuttable(p, offset);
	int64_t old_end = p->log->next_offset, end;
	int r;

	PRE(p->is_mirror && offset < old_end && (!p->replica || replica_leads(&p->replica->r)));
	if (reason)
		return why_fail(why, -EPERM, "%s", reason);
	part_once_forget(p);
	part_note_visible(p);
	r = store_cut(p->topic->all->store, p->log, offset, &end);
	if (r)
		return r;
	LOG_AT(LOG_WARN, p->log->dir, 0, "truncated from offset %lld to %lld to become a mirror",
	       (long long)old_end, (long long)end);
	p->may_have_lost = true;
	p->first_offset = MIN(p->first_offset, end);
	if (p->replica) {
		p->replica->r.elected_end = MIN(p->replica->r.elected_end, end);
		part_replica_on_cut(p->replica);
	}
	part_view(p);
	return 0;
}

int part_import_settle(struct be_partition *p)
{
	const struct replica *r = p->replica ? &p->replica->r : NULL;
	const struct part_events *events = &p->topic->all->events;

	/* The leader knows a follower's end only once their logs have matched in this epoch. */
	for (unsigned i = 0; r && i < r->set.cnt; i++)
		if (r->set.v[i].node != r->self &&
		    (r->set.v[i].in_sync || r->peers[i].is_pending) && r->peers[i].end < 0)
			return -EAGAIN;
	p->may_have_lost = true;
	return events->on_open(events->ctx, p);
}

bool part_save_start(struct be_partition *p)
{
	return !p->log || !store_save_start(p->topic->all->store, p->log);
}

bool part_is_synced(struct be_partition *p, int64_t end)
{
	return part_save_start(p) && part_sync_copies(p, end);
}

int64_t part_import_synced_end(const struct be_partition *p)
{
	const struct plog *log = p->log;

	if (p->replica)
		return MIN(p->replica->r.synced, log->next_offset);
	/* The start of an empty log is durable without a sync. */
	return log->start_offset == log->next_offset ? log->next_offset : log->synced.next_offset;
}
