/* How far a pull has got, and what holds it up. */
#include "daemon/mirrors/pull.h"

#include "daemon/tiering/tiering.h"
#include "replication/append/part_import.h"
#include "replication/replica/part_inspect.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define CHORES_MS 250
/* A shorter failure, such as an election on the source, is only shown in `status`. */
#define TELL_AFTER_MS 5000
#define TRIMS_MAX 256U

bool pull_leads(const struct pull *p)
{
	return p->part->is_open && part_has_log(p->part) && part_is_leader(p->part);
}

int64_t pull_synced_end(struct pull *p, bool asks)
{
	struct be_partition *part = p->part;
	int64_t end = part_written(part);

	if (!part_save_start(part))
		return -1;
	if (asks && part_is_replicated(part))
		part_sync_copies(part, end);
	else if (asks && part_log(part).start != end && p->sync_end < end &&
		 part_wait_internal(part, PART_STABLE, NULL) != -ENOMEM)
		p->sync_end = end;
	return part_import_synced_end(part);
}

void pull_update_times(struct pull *p)
{
	const struct source_node *nodes = (const void *)p->link->pulls.nodes.data;
	int64_t end = part_written(p->part);

	if (part_has_log(p->part) && !part_log(p->part).end_pos)
		p->empty_ms = p->link->all->host->now_ms;
	if (p->sample_ms && end >= p->sample_end) {
		p->caught_up_ms = MAX(p->caught_up_ms, p->sample_ms);
		p->sample_ms = 0;
	}
	if (p->node_idx < 0)
		return;
	p->fetched_ms = MAX(p->fetched_ms, nodes[p->node_idx].fetched_ms);
	if (p->source_end >= 0 && end >= p->source_end)
		p->caught_up_ms = MAX(p->caught_up_ms, p->fetched_ms);
}

int64_t pull_complete_ms(const struct pull *p)
{
	return MAX(p->caught_up_ms, p->empty_ms);
}

void pull_set_trouble(struct pull *p, enum mirror_status trouble, struct word reason)
{
	if (trouble != p->trouble) {
		p->trouble = trouble;
		p->troubled_ms = host_round_ms(p->link->all->host);
		list_remove(&p->troubled);
		if (trouble != STATUS_MIRRORING)
			list_put(&p->link->pulls.troubled, &p->troubled);
	}
	free(p->reason);
	p->reason = reason.len ? strndup(reason.text, MIN(reason.len, (size_t)SENTENCE_MAX)) : NULL;
}

/* ---- Status ---- */

static enum mirror_status status_of(const struct pull *p)
{
	if (pull_topic(p)->mode == MODE_RELEASE)
		return STATUS_PROMOTING;
	if (p->trouble != STATUS_MIRRORING)
		return p->trouble;
	if (pull_topic(p)->mode == MODE_DEMOTE)
		return STATUS_DEMOTING;
	if (pull_topic(p)->mode == MODE_PAUSE)
		return STATUS_PAUSED;
	if (p->node_idx < 0)
		return *p->link->channel.failure ? STATUS_RETRYING : STATUS_MIRRORING;
	return p->source_stable_end >= 0 && p->source_stable_end < p->source_end &&
			       part_written(p->part) >= p->source_stable_end
		       ? STATUS_WAITING
		       : STATUS_MIRRORING;
}

static int64_t age_of(const struct pull *p, int64_t time_ms)
{
	return time_ms > 0 ? MAX(p->link->all->host->now_ms - time_ms, (int64_t)0) : -1;
}

/* Until the pull has caught up once, the newest record shows how far behind it is. */
static int64_t lag_ms_of(const struct pull *p, const struct part_view *v)
{
	if (p->node_idx >= 0 && p->source_end >= 0 && v->end >= p->source_end)
		return 0;
	if (p->caught_up_ms)
		return age_of(p, p->caught_up_ms);
	return age_of(p, v->max_ts_ms > 0 ? v->max_ts_ms : p->part->topic->created_ms);
}

bool pull_describe(struct pull *p, bool asks_sync, struct survey_row *ret)
{
	const struct part_view *v;

	*ret = (struct survey_row){ .partition = (int32_t)p->part->number,
				    .status = status_of(p),
				    .leader = p->link->all->host->options->node,
				    .epoch = p->placement_epoch,
				    .start = -1,
				    .end = -1,
				    .synced_end = -1,
				    /* Without a fetch, the source may have grown. */
				    .source_end = p->node_idx >= 0 ? p->source_end : -1,
				    .lag_ms = -1,
				    .fetch_age_ms = -1,
				    .complete_age_ms = -1,
				    .reason = word_of(p->reason ? p->reason : "") };
	memcpy(ret->topic_id, p->part->topic->id, 16);
	if (!pull_leads(p))
		return p->trouble != STATUS_MIRRORING;
	pull_update_times(p);
	v = part_view(p->part);
	ret->start = v->start;
	ret->end = v->end;
	ret->synced_end = pull_synced_end(p, asks_sync);
	ret->lag_ms = lag_ms_of(p, v);
	ret->fetch_age_ms = age_of(p, p->fetched_ms);
	ret->complete_age_ms = age_of(p, pull_complete_ms(p));
	if (ret->status == STATUS_DEMOTING)
		ret->reason = word_of(demotion_reason(pull_metadata(p)->mirror, p->part->number));
	if (ret->status == STATUS_WAITING)
		ret->reason = word_of("a transaction on the source is still open");
	return true;
}

/* ---- Chores ---- */

/* One line stands for all partitions that have got into the same state since the last one. */
static void tell_trouble(struct link *l, int64_t now_ms)
{
	const struct pull *first[STATUS_CNT] = { 0 };
	unsigned cnts[STATUS_CNT] = { 0 };

	LIST_FOREACH_SAFE(pos, tmp, &l->pulls.troubled) {
		struct pull *p = LIST_ENTRY(pos, struct pull, troubled);
		bool is_transient = p->trouble == STATUS_RETRYING;

		if (is_transient && now_ms - p->troubled_ms < TELL_AFTER_MS)
			continue;
		list_remove(pos);
		if ((!is_transient || !*l->channel.failure) && !cnts[p->trouble]++)
			first[p->trouble] = p;
	}
	for (unsigned s = 0; s < STATUS_CNT; s++) {
		char more[48] = "";

		if (!first[s])
			continue;
		if (cnts[s] > 1)
			snprintf(more, sizeof(more), " (and %u more)", cnts[s] - 1);
		link_tell(l, s == STATUS_RETRYING ? -EAGAIN : -ESTALE, "%s-%u%s: %s: %s",
			  first[s]->part->topic->name, first[s]->part->number, more, status_name(s),
			  first[s]->reason ? first[s]->reason : "no reason is known");
	}
}

static void follow_starts(struct link *l)
{
	struct part_trim trims[TRIMS_MAX];
	struct be_why why = { 0 };
	unsigned cnt = 0;
	int r;

	LIST_FOREACH_SAFE(pos, tmp, &l->pulls.untrimmed) {
		struct pull *p = LIST_ENTRY(pos, struct pull, untrimmed);
		const struct part_view *v = part_view(p->part);
		int64_t start = MIN(p->source_start, v->end);

		if (p->phase != PULL_RUNNING || !pull_topic(p)->follows_start || !pull_leads(p) ||
		    p->source_start <= v->start)
			list_remove(pos);
		else if (start > v->start && cnt < TRIMS_MAX)
			trims[cnt++] = (struct part_trim){ p->part, start };
	}
	r = cnt ? tiering_trim(l->all->host->tiering, trims, cnt, NULL, &why) : 0;
	if (r && r != -EINPROGRESS)
		link_tell(l, r, "cannot follow the source's log start: %s", why.text);
}

void pulls_do_chores(struct link *l)
{
	int64_t now_ms = host_round_ms(l->all->host);

	if (!list_is_empty(&l->pulls.troubled) || !list_is_empty(&l->pulls.untrimmed))
		mirrors_wake_at(l->all, l->pulls.chores_ms);
	if (now_ms < l->pulls.chores_ms)
		return;
	l->pulls.chores_ms = now_ms + CHORES_MS;
	tell_trouble(l, now_ms);
	if (now_ms < l->pulls.trim_ms || list_is_empty(&l->pulls.untrimmed))
		return;
	l->pulls.trim_ms = now_ms + l->settings.num[LINK_SYNC_INTERVAL_MS];
	follow_starts(l);
}
