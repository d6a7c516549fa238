/* The life of a pull. pull.h has its phases. */
#include "daemon/mirrors/pull.h"

#include "replication/append/part_import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The time for pending pulls in one round. Opening a log can create a directory. */
#define SLICE_US 1000
#define POLL_MAX_MS 200
/* After this long, a mark or an append that has failed is repeated. */
#define REPEAT_MS 1000
/* The least time between two proposals of marks, because each makes all brokers visit all pulls. */
#define MARKS_MS 20

static struct pull **slot_at(struct pulls *all, uint32_t slot)
{
	return (struct pull **)(void *)all->slots.data + slot;
}

static uint32_t slot_cnt(const struct pulls *all)
{
	return (uint32_t)(all->slots.len / sizeof(struct pull *));
}

struct pull *pull_of_message(struct link *l, const struct mirror_message *m)
{
	struct pull *p = m->slot < slot_cnt(&l->pulls) ? *slot_at(&l->pulls, m->slot) : NULL;

	return p && p->phase == PULL_RUNNING && p->serial == m->serial ? p : NULL;
}

/* ---- Phases ---- */

static void return_credit(struct pull *p, int64_t len)
{
	p->held_len -= len;
	p->link->channel.held_len -= len;
	p->marked_len = p->held_len;
	p->marked_end = part_written(p->part);
	if (!p->held_len)
		list_remove(&p->unacknowledged);
}

static void set_phase(struct pull *p, enum pull_phase phase)
{
	struct link *l = p->link;

	PRE(phase != PULL_RUNNING || p->phase == PULL_PENDING);
	if (p->phase == PULL_RUNNING) {
		pull_update_times(p);
		p->node_idx = -1;
		if (l->channel.process)
			channel_put(l, &(struct mirror_message){ .type = MIRROR_DROP,
								 .slot = p->slot });
	}
	p->phase = phase;
	list_remove(&p->pending);
	if (phase == PULL_PENDING)
		list_put(&l->pulls.pending, &p->pending);
}

void pull_retry(struct pull *p, int64_t delay_ms)
{
	int64_t now_ms = host_round_ms(p->link->all->host);

	set_phase(p, PULL_PENDING);
	p->since_ms = now_ms;
	p->due_ms = now_ms + delay_ms;
	p->link->pulls.pending_ms = MIN(p->link->pulls.pending_ms, p->due_ms);
	mirrors_wake_at(p->link->all, p->due_ms);
}

void pull_stop(struct pull *p, enum mirror_status trouble, const char *fmt, ...)
{
	char reason[SENTENCE_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(reason, sizeof(reason), fmt, args);
	va_end(args);
	set_phase(p, PULL_STOPPED);
	pull_set_trouble(p, trouble, word_of(reason));
}

void pull_mark(struct pull *p, struct mirror_mark mark)
{
	memcpy(mark.topic_id, p->part->topic->id, 16);
	mark.partition = p->part->number;
	mark.epoch = part_epoch(p->part);
	mirror_mark_put(&p->link->pulls.marks, &mark);
}

void pull_mark_until_applied(struct pull *p, struct mirror_mark mark)
{
	pull_mark(p, mark);
	p->due_ms = host_round_ms(p->link->all->host) + REPEAT_MS;
}

void pull_rest(struct pull *p)
{
	set_phase(p, PULL_IDLE);
}

void pulls_on_closed(struct link *l)
{
	for (uint32_t i = 0; i < slot_cnt(&l->pulls); i++) {
		struct pull *p = *slot_at(&l->pulls, i);

		if (p && p->phase == PULL_RUNNING)
			pull_retry(p, 0);
	}
	buf_reset(&l->pulls.nodes);
}

/* ---- Pending pulls ---- */

static void start(struct pull *p, const struct metadata_mirror *m, int32_t source_epoch)
{
	const struct mirror_message pull = { .type = MIRROR_PULL,
					     .slot = p->slot,
					     .serial = ++p->link->pulls.serial,
					     .text = word_of(p->part->topic->name),
					     .data = { (const char *)m->source_id, 16 },
					     .number = (int32_t)p->part->number,
					     .offset = part_written(p->part),
					     .epoch = source_epoch };

	set_phase(p, PULL_RUNNING);
	p->serial = pull.serial;
	p->epoch = part_epoch(p->part);
	p->known_end = pull.offset;
	p->known_epoch = source_epoch;
	channel_put(p->link, &pull);
}

/* A writer must not get an offset that a power loss has taken from the mirrored records. */
static int release(struct pull *p, int32_t source_epoch)
{
	int64_t end = part_written(p->part);

	if (pull_synced_end(p, true) < end)
		return -EAGAIN;
	pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_END,
							 .end = end,
							 .source_end = p->source_end,
							 .source_epoch = source_epoch,
							 .last_epoch = part_last_epoch(p->part) });
	return 0;
}

/* Whether an unclean election has brought back a replica that never removed its tail. */
static bool has_old_tail(struct pull *p, const struct mirror_demotion *d)
{
	int32_t epoch = part_written(p->part) > d->common_end ? part_last_epoch(p->part) : -1;

	return epoch >= 0 && epoch <= d->sealed_epoch;
}

/* A paused link does not poll its source, so the last known end would understate the lag. */
static void pause_pull(struct pull *p)
{
	set_phase(p, PULL_IDLE);
	p->source_end = -1;
}

static int advance(struct pull *p, struct be_why *why)
{
	const struct metadata_mirror *m = pull_metadata(p)->mirror;
	const struct mirror_partition *mp = &m->partitions[p->part->number];
	enum pull_mode mode = pull_topic(p)->mode;
	int32_t source_epoch = -1;
	int r = part_open(READ_NOW, p->part, why);

	if (r || !pull_leads(p))
		return r ? r : -EAGAIN;
	if (mode == MODE_DEMOTE)
		return pull_demote(p, why);
	/* The records from before a demotion were not copied from the source. */
	if (m->is_demoted && part_written(p->part) <= mp->demotion.common_end)
		source_epoch = mp->demotion.anchor_epoch;
	else if (p->known_end == part_written(p->part) && p->epoch == part_epoch(p->part))
		source_epoch = p->known_epoch;
	else
		r = part_source_epoch(READ_NOW, p->part, &source_epoch);
	/* A failover must not depend on a readable last batch. */
	if (mode == MODE_RELEASE && r != -EAGAIN)
		return release(p, mp->is_diverged ? -1 : source_epoch);
	if (mp->is_diverged)
		pull_stop(p, STATUS_DIVERGED,
			  "the source has lost the records from offset %lld on: fail over to keep "
			  "them, or delete the topic to copy it again",
			  (long long)mp->source_end);
	else if (m->is_demoted && has_old_tail(p, &mp->demotion))
		pull_stop(p, STATUS_DIVERGED,
			  "this replica has records from before the demotion: fail over to keep "
			  "them, or delete the topic to copy it again");
	else if (mode == MODE_PAUSE)
		pause_pull(p);
	else if (r || !p->link->channel.process)
		return r ? r : -EAGAIN;
	else
		start(p, m, source_epoch);
	return 0;
}

static void step_pending(struct pull *p, int64_t now_ms)
{
	struct be_why why = { 0 };
	int r = advance(p, &why);

	if (r == -EAGAIN) {
		p->due_ms = now_ms + 1 + MIN((now_ms - p->since_ms) / 8, (int64_t)POLL_MAX_MS);
	} else if (r) {
		pull_set_trouble(p, STATUS_RETRYING,
				 word_of(*why.text ? why.text : part_error(p->part, r)));
		p->due_ms = now_ms + REPEAT_MS;
	}
}

static void step_all_pending(struct link *l)
{
	struct pulls *all = &l->pulls;
	int64_t now_ms = host_round_ms(l->all->host), until_us = host_mono_us() + SLICE_US;
	struct list todo;
	unsigned cnt = 0;

	list_init(&todo);
	list_put_all(&todo, &all->pending);
	all->pending_ms = INT64_MAX;
	while (!list_is_empty(&todo) && (cnt % 8 != 7 || host_mono_us() < until_us)) {
		struct pull *p = LIST_ENTRY(todo.next, struct pull, pending);

		list_move(&all->pending, &p->pending);
		if (p->due_ms <= now_ms || cnt % 8 == 7)
			cnt++;
		if (p->due_ms <= now_ms)
			step_pending(p, now_ms);
		if (p->phase == PULL_PENDING)
			all->pending_ms = MIN(all->pending_ms, p->due_ms);
	}
	if (list_is_empty(&todo))
		return;
	/* The remaining ones come first in the next round. */
	list_put_all(&todo, &all->pending);
	list_put_all(&all->pending, &todo);
	all->pending_ms = now_ms;
}

void pulls_step(struct link *l)
{
	struct timers *timers = &l->all->host->timers;
	struct pulls *all = &l->pulls;
	struct be_why why = { 0 };
	int r;

	if (!list_is_empty(&all->pending) && timers_is_due(timers, all->pending_ms))
		step_all_pending(l);
	LIST_FOREACH_SAFE(pos, tmp, &all->unacknowledged) {
		struct pull *p = LIST_ENTRY(pos, struct pull, unacknowledged);

		/* A partition whose replicas are away must not use up the credit of the others. */
		if (p->phase != PULL_RUNNING ||
		    part_is_durable(p->part, PART_COMMITTED, part_written(p->part)))
			return_credit(p, p->held_len);
		else if (part_is_durable(p->part, PART_COMMITTED, p->marked_end))
			return_credit(p, p->marked_len);
	}
	if ((!all->marks.len && !buf_err(&all->marks)) || !timers_is_due(timers, all->marks_ms))
		return;
	all->marks_ms = host_round_ms(l->all->host) + MARKS_MS;
	if (all->wants_term)
		metalog_raise_term(l->all->host->meta);
	all->wants_term = false;
	r = link_propose_marks(l, &all->marks, NULL, NULL, &why);
	if (r)
		link_tell(l, r, "cannot record the state of a partition: %s", why.text);
	buf_fini(&all->marks);
}

/* ---- Following the metadata ---- */

static struct pull *pull_new(struct link *l, struct be_partition *part)
{
	struct pulls *all = &l->pulls;
	uint32_t slot = slot_cnt(all);
	struct pull *p;

	if (all->free_slots.len)
		slot = le32_load(all->free_slots.data + all->free_slots.len - 4);
	else if (slot == MIRROR_SLOT_MAX || buf_reserve(&all->slots, sizeof(struct pull *)) ||
		 buf_reserve(&all->free_slots, (size_t)4 * (slot + 1)))
		slot = UINT32_MAX;
	all->slots.err = all->free_slots.err = 0;
	p = slot == UINT32_MAX ? NULL : malloc(sizeof(*p));
	if (!p)
		return NULL;
	if (all->free_slots.len)
		all->free_slots.len -= 4;
	else
		buf_put_zero(&all->slots, sizeof(struct pull *));
	*p = (struct pull){ .part = part,
			    .link = l,
			    .slot = slot,
			    .node_idx = -1,
			    .known_end = -1,
			    .created_ms = host_round_ms(l->all->host),
			    .source_start = -1,
			    .source_stable_end = -1,
			    .source_end = -1 };
	list_init(&p->pending);
	list_init(&p->unacknowledged);
	list_init(&p->troubled);
	list_init(&p->untrimmed);
	*slot_at(all, slot) = p;
	pull_retry(p, 0);
	return p;
}

static void pull_free(struct pull *p)
{
	if (!p)
		return;
	set_phase(p, PULL_STOPPED);
	return_credit(p, p->held_len);
	pull_save_free(p);
	list_remove(&p->troubled);
	list_remove(&p->untrimmed);
	*slot_at(&p->link->pulls, p->slot) = NULL;
	buf_put_le32(&p->link->pulls.free_slots, p->slot);
	free(p->reason);
	free(p);
}

void pulls_free(struct mirror_topic *t)
{
	for (uint32_t i = 0; i < t->pull_cnt; i++)
		pull_free(t->pulls[i]);
	free((void *)t->pulls);
	t->pulls = NULL;
	t->pull_cnt = 0;
	t->link = NULL;
}

static int grow(struct mirror_topic *t, uint32_t cnt)
{
	struct pull **pulls = t->pulls;

	if (cnt > t->pull_cnt)
		pulls = (struct pull **)realloc((void *)pulls, cnt * sizeof(struct pull *));
	if (!pulls)
		return -ENOMEM;
	for (t->pulls = pulls; t->pull_cnt < cnt; t->pull_cnt++)
		pulls[t->pull_cnt] = NULL;
	return 0;
}

static enum pull_mode mode_of(const struct link *l, const struct metadata_mirror *m)
{
	if (!mirror_is_importing(m))
		return m->state == MIRROR_RELEASING ? MODE_RELEASE : MODE_DEMOTE;
	return m->state == MIRROR_PAUSED || link_metadata(l)->state != LINK_RUNNING ? MODE_PAUSE
										    : MODE_COPY;
}

static int reconcile_partition(struct mirror_topic *t, const struct metadata_topic *mt, uint32_t i,
			       bool has_new_mode)
{
	const struct metadata_partition *mp = mt->partitions ? &mt->partitions[i] : NULL;
	const struct host *host = t->link->all->host;
	bool leads = mp ? mp->leader == host->options->node : !host->cluster;
	struct pull *p = t->pulls[i];

	if (!leads || mt->mirror->partitions[i].is_released) {
		pull_free(p);
		t->pulls[i] = NULL;
		return 0;
	}
	if (!p)
		p = t->pulls[i] = pull_new(t->link, t->topic->parts[i]);
	if (!p)
		return -ENOMEM;
	if (mp && mp->epoch != p->placement_epoch) {
		pull_retry(p, 0);
		/* Another leader may have truncated the log in the meantime. */
		p->caught_up_ms = p->sample_ms = p->sync_end = 0;
		p->placement_epoch = mp->epoch;
	} else if (has_new_mode ||
		   (p->phase == PULL_STOPPED && p->trouble == STATUS_CONFLICT &&
		    !mt->own.key_index) ||
		   ((p->phase == PULL_STOPPED || t->mode == MODE_DEMOTE) &&
		    t->version != mt->mirror->version)) {
		pull_retry(p, 0);
	}
	if (has_new_mode)
		pull_set_trouble(p, STATUS_MIRRORING, word_of(""));
	t->link->pulls.copying_cnt += t->mode == MODE_COPY;
	return 0;
}

int pulls_reconcile(struct mirrors *all, struct mirror_topic *t)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(all->host), t->topic->id);
	struct link *l = mirrors_find_link(all, mt->mirror->link);
	bool has_new_mode, follows_start;
	int r;

	if (l != t->link || mt->mirror->state == MIRROR_RELEASED)
		pulls_free(t);
	if (!l || mt->mirror->state == MIRROR_RELEASED)
		return 0;
	t->link = l;
	l->has_demoting |= mirror_is_demoting(mt->mirror);
	follows_start = t->link_version == l->version
				? t->follows_start
				: name_filter_matches(&l->follows_start, mt->name);
	has_new_mode = t->mode != mode_of(l, mt->mirror) || t->follows_start != follows_start;
	t->mode = mode_of(l, mt->mirror);
	t->follows_start = follows_start;
	t->link_version = l->version;
	r = grow(t, mt->partition_cnt);
	/* Even after an error, every existing pull must learn that imports are fenced. */
	for (uint32_t i = 0; i < t->pull_cnt; i++)
		r = reconcile_partition(t, mt, i, has_new_mode) ?: r;
	t->version = mt->mirror->version;
	return r;
}
