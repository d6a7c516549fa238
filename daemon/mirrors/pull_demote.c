/* A leader's part in turning an ordinary topic into a mirror; see
 * raft/metadata/links/metadata_link.h.
 */
#include "daemon/mirrors/pull.h"

#include "replication/append/part_import.h"

#include <errno.h>

#define CHOICE "delete the topic to copy it again, or write failover to keep it"

static int seal(struct pull *p)
{
	int64_t end = part_written(p->part);

	if (pull_synced_end(p, true) < end)
		return -EAGAIN;
	pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_END, .end = end });
	return 0;
}

/*
 * Both logs have the same records up to the end of the last epoch that the source has copied. If
 * this log lacks that epoch, it may have more of an earlier one than the source got, unless it has
 * always been the only replica.
 */
static int compare(struct pull *p, const struct mirror_demotion *d)
{
	int64_t start = part_view(p->part)->start, end = d->copied_end;
	int32_t epoch = d->copied_epoch;
	int r = 0;

	if (d->copied_end > start && d->copied_epoch >= 0)
		r = part_epoch_end(READ_NOW, p->part, d->copied_epoch, &epoch, &end);
	if (r)
		return r;
	if (d->copied_end > start &&
	    (d->copied_epoch < 0 || (epoch != d->copied_epoch && part_is_replicated(p->part))))
		pull_stop(p, STATUS_DIVERGED,
			  "the records that both clusters share cannot be determined, and nothing "
			  "was saved: " CHOICE);
	else
		pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_COMMON,
								 .end = MIN(end, d->copied_end) });
	return 0;
}

static int cut(struct pull *p, const struct metadata_mirror *m, const struct mirror_demotion *d,
	       struct be_why *why)
{
	const struct metadata_topic *saved =
		metadata_live_topic(host_metadata(p->link->all->host), m->saved_id);
	int32_t epoch = part_epoch(p->part);
	int r = 0;

	if (part_written(p->part) > d->common_end) {
		r = part_import_cut(p->part, d->common_end, why);
		p->cut_epoch = r ? p->cut_epoch : epoch;
		/* The records that replace the tail need a sync of their own. */
		p->sync_end = 0;
	}
	if (r == -EPERM)
		pull_stop(p, STATUS_DIVERGED,
			  "the records from offset %lld on are saved in %.60s, but %.80s: " CHOICE,
			  (long long)d->common_end, saved ? saved->name : "a deleted topic",
			  why->text);
	if (r)
		return r == -EPERM ? 0 : r;
	/* A new epoch tells followers, consumers and other mirrors that the log has changed. */
	if (epoch <= MAX(p->cut_epoch, d->sealed_epoch)) {
		p->link->pulls.wants_term = !part_is_replicated(p->part);
		pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_RENEW });
		return 0;
	}
	r = part_import_settle(p->part);
	if (!r)
		pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_DONE });
	return r;
}

int pull_demote(struct pull *p, struct be_why *why)
{
	const struct metadata_mirror *m = pull_metadata(p)->mirror;
	const struct mirror_demotion *d = &m->partitions[p->part->number].demotion;

	if (m->state == MIRROR_SEALING && d->step == STEP_OPEN)
		return seal(p);
	if (m->state == MIRROR_SEALING && d->step == STEP_PLANNED)
		return compare(p, d);
	if (m->state == MIRROR_CUTTING && d->step != STEP_DONE)
		return cut(p, m, d, why);
	if (m->state == MIRROR_SAVING && d->step != STEP_DONE)
		return pull_save(p, why);
	pull_rest(p);
	return 0;
}
