/*
 * A leader's part of a backup; see tiering_backup.h. It uploads each log up to its current end. It
 * also runs a repair, which lists the earlier objects and uploads missing ones again.
 */
#include "daemon/tiering/tiering_backup.h"

#include "daemon/coordinators/producers/producers.h"

#define POLL_MS 20
/* Each partition that a reply names takes a metadata command. */
#define NAMED_MAX 64U

enum outcome { UPLOADED, PENDING, LOST };

static void choose_end(struct tiering *all, struct tier_part *tp)
{
	tp->backup.round = all->leading.round;
	tp->backup.end = part_written(tp->part);
	tp->flush_to = MAX(tp->flush_to, tp->backup.end);
	if (tier_extent_has_manifest(part_uploaded(tp->part)))
		tier_want_repair(all, tp, -1, false);
	tier_schedule(all, tp, 0);
}

static enum outcome advance(struct tiering *all, struct tier_part *tp)
{
	struct be_partition *p = tp->part;
	struct be_why why;

	if (!all->host->bucket || (!part_has_log(p) && part_open(READ_NOW, p, &why)) ||
	    !part_has_log(p) || !part_is_leader(p) || part_must_resume(p))
		return PENDING;
	if (tp->backup.round != all->leading.round)
		choose_end(all, tp);
	if (tier_is_repairing(tp) || part_uploaded(p)->end < tp->backup.end)
		return PENDING;
	return tier_has_losses(tp) ? LOST : UPLOADED;
}

static bool is_led(const struct tiering *all, const struct be_partition *p)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(all->host), p->topic->id);

	return mt && !topic_is_gone(p->topic) && p->topic->tiering->uploads &&
	       backup_leader_of(all, mt, p->number) == all->host->options->node;
}

static void reply(struct tiering *all)
{
	unsigned failed_cnt = 0;

	all->leading.is_active = false;
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link) {
		const enum outcome o = is_led(all, tp->part) ? advance(all, tp) : UPLOADED;

		if (o != UPLOADED && failed_cnt++ < NAMED_MAX)
			notice_send(all, o == LOST ? NOTICE_BACKUP_LOST : NOTICE_BACKUP_LATE,
				    tp->part, all->leading.round);
	}
	notice_send(all, failed_cnt ? NOTICE_BACKUP_FAILED : NOTICE_BACKUP_DONE, NULL,
		    all->leading.round);
}

void backup_leader_begin(struct tiering *all, int64_t round)
{
	if (host_is_mount(all->host) || (all->leading.is_active && round <= all->leading.round))
		return;
	all->leading.round = MAX(all->leading.round, round);
	all->leading.is_active = true;
	all->leading.due_ms = 0;
	all->leading.progress_ms = host_round_ms(all->host);
	producers_keep(all->host->producers);
}

void backup_leader_step(struct tiering *all)
{
	const int64_t now_ms = host_round_ms(all->host);
	uint64_t pending_cnt = 0, progress = 0;

	if (!all->leading.is_active || !tier_is_due(all, all->leading.due_ms))
		return;
	all->leading.due_ms = now_ms + POLL_MS + all->part_cnt / 100;
	timers_wake_at(&all->host->timers, all->leading.due_ms);
	tier_add_unopened(all);
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link) {
		if (!is_led(all, tp->part) || advance(all, tp) != PENDING)
			continue;
		pending_cnt++;
		progress += 1 + tier_is_repairing(tp) + tier_remote(all, tp->part)->extent.end_pos;
	}
	if (progress != all->leading.progress)
		all->leading.progress_ms = now_ms;
	all->leading.progress = progress;
	/* An upload can wait for the replicas and then for the store. */
	if (!pending_cnt ||
	    now_ms - all->leading.progress_ms >= 2 * all->host->options->config.request_timeout_ms)
		reply(all);
}
