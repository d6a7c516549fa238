/* The rules that turn an ordinary topic into a mirror. metadata_link.h has the states. */
#include "raft/metadata/metadata_state.h"

#include <errno.h>

bool mirror_has_reached(const struct metadata_topic *t, enum demotion_step step)
{
	for (uint32_t i = 0; i < t->partition_cnt; i++)
		if (t->mirror->partitions[i].demotion.step < step)
			return false;
	return true;
}

static bool has_tail(const struct metadata_topic *t)
{
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		const struct mirror_demotion *d = &t->mirror->partitions[i].demotion;

		if (d->common_end < d->sealed_end)
			return true;
	}
	return false;
}

static bool is_compared(const struct metadata_topic *t)
{
	return t && t->mirror && t->mirror->state == MIRROR_SEALING &&
	       mirror_has_reached(t, STEP_COMPARED);
}

/* If an incomplete copy of the tail is deleted, another one is made. */
bool mirror_needs_saving(const struct metadata *md, const struct metadata_topic *t)
{
	return is_compared(t) && has_tail(t) &&
	       !metadata_catalog_live_topic(md, t->mirror->saved_id);
}

/* ---- Checks ---- */

int metadata_check_demotion(const struct metadata *md, const struct metadata_link *l,
			    const struct link_change *c, char ret_message[SENTENCE_MAX])
{
	if (c->data.len % 32)
		return sentence_refuse(ret_message, "malformed list of topics");
	if (l->state != LINK_RUNNING || !*l->source || !word_is(c->text, l->source))
		return sentence_fail(ret_message, -EBUSY,
				     "link %s is not running, or has another source", l->name);
	for (size_t pos = 0; pos < c->data.len; pos += 32) {
		const struct metadata_topic *t =
			metadata_catalog_live_topic(md, (const uint8_t *)c->data.text + pos);

		if (!t || t->is_internal)
			return sentence_fail(ret_message, -ENOENT, "the topic no longer exists");
		if (t->mirror && t->mirror->state != MIRROR_RELEASED &&
		    (t->mirror->link != l->serial ||
		     memcmp(t->mirror->source_id, c->data.text + pos + 16, 16) != 0))
			return sentence_fail(ret_message, -EBUSY,
					     "topic %s is a mirror of another topic", t->name);
	}
	return 0;
}

int metadata_check_saving(const struct metadata *md, const struct metadata_cmd *cmd,
			  char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t =
		cmd->link.data.len == 16
			? metadata_catalog_live_topic(md, (const uint8_t *)cmd->link.data.text)
			: NULL;

	if (metadata_is_mirror_of(t, cmd->link.serial) && mirror_needs_saving(md, t) &&
	    t->partition_cnt == cmd->partition_cnt)
		return 0;
	return sentence_fail(ret_message, -EAGAIN, "the topic has changed in the meantime");
}

/* ---- Changes ---- */

void metadata_demote(struct metadata *md, const struct metadata_link *l,
		     const struct metadata_cmd *cmd)
{
	const uint8_t *ids = (const uint8_t *)cmd->link.data.text;

	for (size_t pos = 0; pos < cmd->link.data.len; pos += 32) {
		struct metadata_topic *t = metadata_catalog_live_topic(md, ids + pos);
		struct metadata_mirror *m;

		if (metadata_is_mirror_of(t, l->serial))
			continue;
		metadata_free_mirror(t->mirror);
		m = t->mirror = metadata_alloc(1, sizeof(*m));
		m->link = l->serial;
		m->version = md->applied_index;
		memcpy(m->source, l->source, sizeof(m->source));
		memcpy(m->source_id, ids + pos + 16, 16);
		m->state = MIRROR_CLOSING;
		m->is_demoted = true;
		m->partitions = metadata_alloc(t->partition_cnt, sizeof(*m->partitions));
		for (uint32_t i = 0; i < t->partition_cnt; i++)
			m->partitions[i] = mirror_new_partition();
	}
}

void metadata_begin_saving(struct metadata *md, struct metadata_topic *t)
{
	struct metadata_mirror *demoting =
		metadata_catalog_live_topic(md, t->mirror->source_id)->mirror;

	t->mirror->state = MIRROR_SAVING;
	t->mirror->is_demoted = true;
	*t->mirror->source = 0;
	memcpy(demoting->saved_id, t->id, 16);
	demoting->version = md->applied_index;
}

/* The brokers then forget what they knew about each other's logs. A standalone broker raises its
 * epoch itself. */
static void renew_epoch(struct metadata_topic *t, uint32_t partition, struct metadata_result *ret)
{
	if (!t->partitions)
		return;
	t->partitions[partition].epoch++;
	t->partitions[partition].version++;
	ret->placements = true;
}

static void mark_sealing(struct mirror_demotion *d, const struct mirror_mark *k, bool is_leaders)
{
	if (k->kind == MARK_END && is_leaders && d->step == STEP_OPEN) {
		d->sealed_end = k->end;
		d->sealed_epoch = k->epoch;
		d->step = STEP_SEALED;
	} else if (k->kind == MARK_COPIED && d->step == STEP_SEALED) {
		d->copied_end = k->end;
		d->copied_epoch = k->source_epoch;
		d->anchor_epoch = k->last_epoch;
		d->step = STEP_PLANNED;
	} else if (k->kind == MARK_COMMON && is_leaders && d->step == STEP_PLANNED) {
		d->common_end = MIN(k->end, d->sealed_end);
		d->step = STEP_COMPARED;
	}
}

void metadata_mark_demotion(struct metadata_topic *t, const struct mirror_mark *k,
			    struct metadata_result *ret)
{
	struct metadata_mirror *m = t->mirror;
	struct mirror_demotion *d = &m->partitions[k->partition].demotion;
	bool is_leaders = mirror_mark_is_leaders(t, k);

	if (m->state == MIRROR_CLOSING) {
		if (k->kind == MARK_SEAL && m->version <= (uint64_t)k->end)
			m->state = MIRROR_SEALING;
	} else if (k->kind == MARK_SYNCED) {
		m->synced_ms = k->end;
	} else if (m->state == MIRROR_SEALING) {
		mark_sealing(d, k, is_leaders);
	} else if (k->kind == MARK_RENEW && is_leaders && d->step != STEP_DONE) {
		renew_epoch(t, k->partition, ret);
	} else if (k->kind == MARK_DONE && is_leaders) {
		d->step = STEP_DONE;
	}
}

static void set_state(const struct metadata *md, struct metadata_mirror *m, enum mirror_state state)
{
	m->state = state;
	m->version = md->applied_index;
}

static void drop_mirror(struct metadata_topic *t)
{
	metadata_free_mirror(t->mirror);
	t->mirror = NULL;
}

/* This is the only way in which a topic with a tail reaches CUTTING. */
static void end_saving(struct metadata *md, struct metadata_topic *saved)
{
	struct metadata_topic *t = metadata_catalog_live_topic(md, saved->mirror->source_id);

	if (is_compared(t) && !memcmp(t->mirror->saved_id, saved->id, 16))
		set_state(md, t->mirror, MIRROR_CUTTING);
	drop_mirror(saved);
}

void metadata_advance_demotion(struct metadata *md, struct metadata_topic *t)
{
	struct metadata_mirror *m = t->mirror;

	if (is_compared(t) && !has_tail(t))
		set_state(md, m, MIRROR_CUTTING);
	else if (m->state == MIRROR_CUTTING && mirror_has_reached(t, STEP_DONE))
		set_state(md, m, MIRROR_ACTIVE);
	else if (m->state == MIRROR_SAVING && mirror_has_reached(t, STEP_DONE))
		end_saving(md, t);
}

void metadata_abandon_demotion(struct metadata_topic *t, struct metadata_result *ret)
{
	for (uint32_t i = 0; t->mirror->state == MIRROR_CUTTING && i < t->partition_cnt; i++)
		renew_epoch(t, i, ret);
	drop_mirror(t);
}
