/*
 * Rebuilds a follower that has missed tombstones, because it would keep the deleted keys, or that
 * has compacted its log with records that the leader lacks. Also distinguishes a truncation that
 * compaction has caused from a loss of committed records.
 *
 * A follower has missed tombstones if its log ends before the offset up to which the leader has
 * removed them. That does not apply to tombstones that were already gone when the follower began to
 * copy this leader's log from the start, because the older records of their keys were gone too.
 * The leader removes no further ones that a running follower lacks, so that a slow copy ends.
 *
 * A follower that copies compacted segments lacks the older values of keys until it has also copied
 * the records that superseded them. Its log is a *partial copy* until it has caught up, and the
 * copy mark (store/log/copy_mark.h) says so across restarts.
 */
#include "replication/replica/part_replica.h"

#include "store/replica/copy.h"
#include "store/replica/dropped.h"
#include "store/replica/tombstones.h"

int part_rebuild_check(struct part_replica *pr, struct follower *to, struct replica_answer *a)
{
	struct plog *log = pr->part->log;
	int64_t known = MAX(to->fetch.end, to->copied_past), end;
	int r;

	/* The cleanup policy does not matter, because it can change and pauses in the trash. */
	r = tombstones_removed_end(log, known, &end);
	if (r || end == known)
		return r;
	if (to->fetch.end <= log->start_offset) {
		to->copied_past = end;
		return 0;
	}
	a->is_cut = true;
	a->cut_epoch = REPLICA_REBUILD;
	a->cut_end = log->start_offset;
	a->watermark = -1;
	return 0;
}

void part_rebuild_inherit(const struct part_replica *pr, const struct replica_set *s,
			  struct follower *followers)
{
	const struct replica_set *old = &pr->r.set;

	if (!followers || !pr->followers || old->epoch != s->epoch)
		return;
	for (unsigned i = 0; i < s->cnt; i++)
		for (unsigned k = 0; k < old->cnt; k++)
			if (old->v[k].node == s->v[i].node &&
			    old->v[k].incarnation == s->v[i].incarnation)
				followers[i].copied_past = pr->followers[k].copied_past;
}

static const struct replica_member *own_member(const struct part_replica *pr)
{
	const struct replica_set *s = &pr->r.set;

	for (unsigned i = 0; i < s->cnt; i++)
		if (s->v[i].node == pr->r.self)
			return &s->v[i];
	return NULL;
}

/* Whether the metadata says that this log has every committed record that was synced. */
static bool is_complete_member(const struct part_replica *pr)
{
	const struct replica_member *self = own_member(pr);

	return self && self->in_sync && (!self->is_marked || self->has_synced);
}

void part_rebuild_step(struct part_replica *pr)
{
	const struct replica *r = &pr->r;
	struct plog *log = pr->part->log;
	int64_t offset = INT64_MAX;

	/* After an error, the next step repeats this. */
	if (log->copy_mark.epoch && pr->is_current && is_complete_member(pr))
		(void)!store_mark_copy(pr->part->topic->all->store, log,
				       (struct copy_mark){ .end = log->next_offset },
				       !log->next_offset);
	for (unsigned i = 0; replica_leads(r) && pr->followers && i < r->set.cnt; i++)
		if (r->set.v[i].is_live && r->peers[i].end >= 0 && !r->peers[i].is_full)
			offset = MIN(offset, MAX(r->peers[i].end, pr->followers[i].copied_past));
	tombstones_hold(pr->part->topic->all->store, log, offset);
}

int part_rebuild_on_export(struct part_replica *pr, const void *data, size_t len)
{
	struct plog *log = pr->part->log;
	struct copy_reader reader;

	if (log->copy_mark.epoch || copy_reader_init(&reader, data, len) || !reader.is_cleaned)
		return 0;
	/* A repair of a complete log adds no dependency. */
	if (reader.from < log->next_offset && pr->is_current && is_complete_member(pr))
		return 0;
	return store_mark_copy(pr->part->topic->all->store, log,
			       (struct copy_mark){ MAX(pr->r.set.epoch, 1), log->copy_mark.end },
			       reader.from < log->next_offset);
}

/* A restart or a snapshot can hide any election. Only a direct change from one leader to a member
 * of its ISR is therefore known to be clean. */
void part_rebuild_on_set(struct part_replica *pr, const struct replica_set *old)
{
	const struct replica_set *s = &pr->r.set;
	const bool is_direct = old->leader && s->epoch - 1 == old->epoch;

	if (!pr->clean_since ||
	    (s->epoch != old->epoch && (!is_direct || replica_set_may_lose(old, s))))
		pr->clean_since = s->epoch;
}

bool part_is_orphaned_copy(const struct part_replica *pr)
{
	const int32_t epoch = pr->part->log->copy_mark.epoch;

	return epoch && epoch < pr->clean_since && !is_complete_member(pr);
}

/* Whether the logs certainly differ before `end`. An epoch also seems to end early if compaction
 * has removed its last records from one of the logs. */
static bool differs_before(struct plog *log, const struct replica_answer *a, int64_t own_end,
			   int64_t end)
{
	int64_t own_gap = 0;

	if (plog_gap_at(log, own_end, &own_gap))
		own_gap = 0;
	return end - a->cut_end > a->cut_gap || own_end + own_gap < MIN(end, a->cut_end);
}

bool part_keep_dropped(struct part_replica *pr, const struct replica_answer *a, int64_t own_end,
		       int64_t to)
{
	struct plog *log = pr->part->log;
	int64_t committed;

	pr->part->saw_unclean &= a->is_cut;
	/* The saved high watermark can be too low. */
	committed = pr->part->saw_unclean ? log->next_offset : pr->r.watermark;
	return !a->is_cut || committed <= to || !differs_before(log, a, own_end, committed) ||
	       dropped_keep(pr->part->topic->all->store, log, to);
}

int part_must_rebuild(struct part_replica *pr, const struct replica_answer *a, int64_t own_end,
		      int64_t to, bool *ret)
{
	struct plog *log = pr->part->log;
	const struct replica_member *self = own_member(pr);
	const struct copy_mark mark = log->copy_mark;
	int64_t end = to;
	int r;

	*ret = part_is_orphaned_copy(pr);
	if (*ret || !a->is_cut || to <= log->start_offset || to >= log->next_offset)
		return 0;
	/* Only committed records are compacted, and the saved high watermark can be too low. An
	 * unmarked member of the ISR drops committed records only in a demotion, and keeps its
	 * place unless it has compacted those records. */
	r = tombstones_compacted_end(log, to, &end);
	if (!self || !self->in_sync || self->is_marked)
		end = MAX(end, MAX(pr->r.watermark, MIN(mark.end, log->next_offset)));
	if (!r && end > to && differs_before(log, a, own_end, end)) {
		r = tombstones_compacted_end(log, log->start_offset, &end);
		/* Copied segments can follow some that are not compacted. */
		*ret = !r && (end > log->start_offset || mark.epoch || mark.end);
	}
	return r;
}
