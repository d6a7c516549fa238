/* A slot's states, and the search for its leader; see source_impl.h. */
#include "programs/mirror/source/source_impl.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

#define RETRY_MAX_MS 1000
/* A pull that has failed this often asks another broker for metadata. */
#define ROTATE_AFTER 3U

/* ---- States ---- */

void source_pull_unref(struct pull *p)
{
	PRE(p->refs);
	if (--p->refs)
		return;
	free(p->reason);
	free(p);
}

void source_pull_leave(struct pull *p)
{
	list_remove(&p->link);
	list_remove(&p->moved_link);
	if (p->member) {
		p->member->pull = NULL;
		p->lane->has_changed = true;
	}
	p->member = NULL;
	p->lane = NULL;
}

void source_pull_tell(struct source *s, struct pull *p, const struct pull_facts *f,
		      const char *reason)
{
	uint64_t hash = reason ? hash_xxh3(reason, strlen(reason)) : 0;
	const struct pull_facts *old = &p->told;

	if (f->condition == old->condition && f->node_id == old->node_id &&
	    f->start == old->start && f->stable_end == old->stable_end && f->end == old->end &&
	    hash == p->told_reason)
		return;
	p->told = *f;
	p->told_reason = hash;
	mirror_message_put(&s->out, &(struct mirror_message){ .type = MIRROR_STATE,
							      .kind = (uint8_t)f->condition,
							      .slot = p->slot,
							      .serial = p->serial,
							      .number = f->node_id,
							      .offset = f->start,
							      .stable_end = f->stable_end,
							      .end = f->end,
							      .text = word_of(reason) });
}

void source_pull_set(struct source *s, struct pull *p, enum mirror_condition condition,
		     const char *reason)
{
	p->facts.condition = condition;
	source_set_text(s, &p->reason, reason);
	if (!p->piece_cnt)
		source_pull_tell(s, p, &p->facts, p->reason);
}

static void seek_at(struct source *s, struct pull *p, int64_t at_ms)
{
	source_pull_leave(p);
	list_put(&s->lost, &p->link);
	p->retry_ms = at_ms;
	s->seek_ms = MIN(s->seek_ms, at_ms);
	s->due_ms = MIN(s->due_ms, at_ms);
}

static void retry_as(struct source *s, struct pull *p, enum mirror_condition condition,
		     const char *reason)
{
	seek_at(s, p, s->now_ms + source_backoff_ms(p->fail_cnt++, RETRY_MAX_MS));
	source_pull_set(s, p, condition, reason);
}

void source_pull_retry(struct source *s, struct pull *p, const char *reason)
{
	retry_as(s, p, SOURCE_RETRYING, reason);
}

void source_pulls_retry(struct source *s, struct list *pulls, const char *reason)
{
	while (!list_is_empty(pulls))
		source_pull_retry(s, pull_of(pulls->next), reason);
}

void source_pull_on_error(struct source *s, struct pull *p, int error, const char *operation)
{
	char why[SENTENCE_MAX];

	explain_error(error, word_of(p->topic), operation, why);
	source_pull_retry(s, p, why);
}

/* The checks name the topic, so they may have met a recreated one, or a deposed leader. Only the
 * next metadata can rule that out. */
void source_pull_on_diverged(struct source *s, struct pull *p, int64_t at)
{
	p->diverged_at = at;
	seek_at(s, p, s->now_ms);
}

static void stop_diverged(struct source *s, struct pull *p)
{
	char why[SENTENCE_MAX];

	sentence_refuse(why,
			"the source has lost the records from offset %lld on, which the mirror "
			"has up to offset %lld",
			(long long)p->diverged_at, (long long)p->offset - 1);
	source_pull_leave(p);
	p->facts.end = p->diverged_at;
	p->facts.stable_end = -1;
	source_pull_set(s, p, SOURCE_DIVERGED, why);
}

void source_pull_on_overtaken(struct source *s, struct pull *p, int64_t start)
{
	char why[SENTENCE_MAX];

	sentence_refuse(why,
			"the source has deleted the offsets %lld to %lld before they were copied",
			(long long)p->offset, (long long)start - 1);
	source_pull_leave(p);
	p->facts.start = start;
	if (p->facts.stable_end < start)
		p->facts.end = p->facts.stable_end = -1;
	source_pull_set(s, p, SOURCE_OVERTAKEN, why);
}

/* ---- Slots ---- */

void source_pull_drop(struct source *s, uint32_t slot)
{
	struct pull *p = slot < s->slot_cnt ? s->slots[slot] : NULL;

	if (!p)
		return;
	s->slots[slot] = NULL;
	p->has_ended = true;
	source_pull_leave(p);
	source_pull_unref(p);
}

static bool add_slots(struct source *s, uint32_t slot)
{
	size_t cnt = MAX((size_t)slot + 1, 2 * s->slot_cnt);
	struct pull **slots = (struct pull **)source_alloc(s, cnt * sizeof(void *));

	if (!slots)
		return false;
	for (size_t i = 0; i < s->slot_cnt; i++)
		slots[i] = s->slots[i];
	free((void *)s->slots);
	s->slots = slots;
	s->slot_cnt = cnt;
	return true;
}

int source_pull_start(struct source *s, const struct mirror_message *m)
{
	char topic[TOPIC_TEXT_LEN];
	struct pull *p;

	if (!topic_name_of(m->text, topic) || m->data.len != sizeof(p->id) || m->number < 0 ||
	    m->offset < 0 || m->offset >= CONVERT_NUMBER_MAX || m->slot >= MIRROR_SLOT_MAX)
		return -EPROTO;
	source_pull_drop(s, m->slot);
	if (m->slot >= s->slot_cnt && !add_slots(s, m->slot))
		return 0;
	p = s->slots[m->slot] = source_alloc(s, sizeof(*p) + m->text.len + 1);
	if (!p)
		return 0;
	*p = (struct pull){ .refs = 1,
			    .slot = m->slot,
			    .serial = m->serial,
			    .partition = m->number,
			    .offset = m->offset,
			    .epoch = m->offset ? MAX(m->epoch, -1) : -1,
			    .leader_epoch = -1,
			    .diverged_at = -1,
			    .facts = { SOURCE_RETRYING, -1, -1, -1, -1 },
			    .told.condition = SOURCE_CONDITION_CNT };
	memcpy(p->id, m->data.text, sizeof(p->id));
	memcpy(p->topic, topic, m->text.len + 1);
	list_init(&p->link);
	list_init(&p->moved_link);
	seek_at(s, p, s->now_ms);
	return 0;
}

/* ---- The search for leaders ---- */

/* Returns whether the metadata is about the pull's topic. */
static bool check_topic(struct source *s, struct pull *p, const struct layout_topic *t)
{
	if (t && t->error == ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
		p->was_missing = true;
		retry_as(s, p, SOURCE_DELETED, "the source has no such topic");
		return false;
	}
	if (!t || t->error) {
		source_pull_on_error(s, p, t ? t->error : ERROR_LEADER_NOT_AVAILABLE, "Read");
		return false;
	}
	p->has_id = layout_has_id(t->id);
	if (!layout_has_id(p->id) && p->was_missing && p->offset) {
		retry_as(s, p, SOURCE_RECREATED,
			 "the source's topic was missing, and no ID shows that it is still the "
			 "same");
		return false;
	}
	if (!layout_has_id(p->id))
		memcpy(p->id, t->id, sizeof(p->id));
	if (p->has_id && memcmp(p->id, t->id, sizeof(p->id)) != 0) {
		retry_as(s, p, SOURCE_RECREATED,
			 "the source's topic was deleted and created again");
		return false;
	}
	p->was_missing = false;
	return true;
}

static void place(struct source *s, struct pull *p, const struct layout *l)
{
	const struct layout_topic *t = layout_find_topic(l, word_of(p->topic));
	int32_t known = MAX(p->epoch, p->leader_epoch);
	const struct layout_partition *found;
	struct source_node *n;
	char why[SENTENCE_MAX];

	p->facts.node_id = -1;
	if (!check_topic(s, p, t))
		return;
	found = layout_find_partition(l, t, p->partition);
	n = found ? source_node_find(s, found->leader_id) : NULL;
	if (!found) {
		retry_as(s, p, SOURCE_DELETED, "the source's topic has no such partition");
	} else if (!n) {
		source_pull_on_error(s, p, ERROR_LEADER_NOT_AVAILABLE, "Read");
	} else if (found->leader_epoch >= 0 && found->leader_epoch < known) {
		/* That leader would deny records that a later one has committed. */
		sentence_refuse(
			why,
			"the source's leader epoch went back from %d to %d, so its metadata "
			"is stale or it has lost data",
			known, found->leader_epoch);
		source_pull_retry(s, p, why);
	} else if (p->diverged_at >= 0 && found->leader_epoch <= p->leader_epoch) {
		p->facts.node_id = n->id;
		stop_diverged(s, p);
	} else {
		p->diverged_at = -1;
		p->leader_epoch = MAX(found->leader_epoch, -1);
		p->facts.node_id = n->id;
		source_lane_join(n, p);
	}
}

void source_pulls_on_metadata(struct source *s, struct call *q)
{
	bool is_stuck = false;
	struct layout l;

	if (source_nodes_read(s, q, &l)) {
		s->is_seeking = false;
		while (!list_is_empty(&s->seeking)) {
			is_stuck = is_stuck || pull_of(s->seeking.next)->fail_cnt >= ROTATE_AFTER;
			place(s, pull_of(s->seeking.next), &l);
		}
	}
	layout_fini(&l);
	if (is_stuck)
		source_nodes_rotate(s);
}

void source_pulls_on_failure(struct source *s, const char *why)
{
	s->is_seeking = false;
	source_pulls_retry(s, &s->seeking, why);
}

static void seek(struct source *s, struct source_conn *c)
{
	struct call q = source_conn_begin(s, c, REQUEST_METADATA);
	struct buf names = { 0 };

	LIST_FOREACH(pos, &s->seeking) {
		const struct word name = word_of(pull_of(pos)->topic);

		buf_put(&names, &name, sizeof(name));
	}
	source_check(s, &names);
	layout_put_request(&q, &names);
	buf_fini(&names);
	source_conn_send(s, c, (struct pending){ .owner = OWNER_LOOKUP, .kind = REQUEST_METADATA });
	s->is_seeking = true;
}

void source_pulls_step(struct source *s)
{
	struct source_conn *c;
	const char *failure;

	if (s->is_seeking || !source_is_due(s, s->seek_ms) || source_is_output_full(s))
		return;
	c = source_conn_any(s);
	failure = source_nodes_failure(s, 0);
	if (!c && !failure)
		return;
	s->seek_ms = INT64_MAX;
	LIST_FOREACH_SAFE(pos, tmp, &s->lost) {
		struct pull *p = pull_of(pos);

		/* Pulls that are due soon share the request. */
		if (p->retry_ms - source_backoff_ms(p->fail_cnt, RETRY_MAX_MS) / 4 > s->now_ms) {
			s->seek_ms = MIN(s->seek_ms, p->retry_ms);
			continue;
		}
		list_move(&s->seeking, pos);
	}
	if (!c)
		source_pulls_retry(s, &s->seeking, failure);
	else if (!list_is_empty(&s->seeking))
		seek(s, c);
	s->due_ms = MIN(s->due_ms, s->seek_ms);
}
