/* The rules of the topics that are or were mirrors. metadata_link.h has their states. */
#include "lib/base/fund.h"
#include "lib/base/sort.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdlib.h>

bool metadata_is_mirror_of(const struct metadata_topic *t, uint64_t link)
{
	return t && t->mirror && t->mirror->link == link && t->mirror->state != MIRROR_RELEASED;
}

bool link_job_has(const struct link_job *job, const uint8_t topic_id[16])
{
	return !job->topic_cnt || bsearch(topic_id, job->topics, job->topic_cnt, 16, order_id);
}

void metadata_free_mirror(struct metadata_mirror *m)
{
	if (m)
		free(m->partitions);
	free(m);
}

/* ---- Commands on topics ---- */

int metadata_check_new_mirror(const struct metadata *md, const struct metadata_cmd *cmd,
			      char ret_message[SENTENCE_MAX])
{
	const struct metadata_link *l = metadata_link_of(md, cmd->link.serial);

	if (cmd->link.kind == MIRROR_SAVING)
		return metadata_check_saving(md, cmd, ret_message);
	if (cmd->link.data.len != 16 + (size_t)cmd->partition_cnt)
		return sentence_refuse(ret_message, "malformed description of a mirror");
	if (l && l->state == LINK_RUNNING && *l->source && l->version == cmd->link.id)
		return 0;
	return sentence_fail(ret_message, -EAGAIN, "the link has changed in the meantime");
}

int metadata_check_mirror_change(const struct metadata *md, const struct metadata_cmd *cmd,
				 char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_catalog_live_topic(md, cmd->topic_id);

	if (cmd->kind != METADATA_CONFIG || cmd->link.is_own || !t || !t->mirror ||
	    t->mirror->state == MIRROR_RELEASED)
		return 0;
	for (const struct setting_change *c = cmd->changes; c < cmd->changes + cmd->change_cnt;
	     c++) {
		if (c->setting != TOPIC_NUM_PARTITIONS || c->num == t->partition_cnt)
			continue;
		return sentence_fail(ret_message, -EPERM,
				     "topic %s is a mirror: add the partitions on the source",
				     t->name);
	}
	return 0;
}

void metadata_mirror_on_config(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt,
			       const struct metadata_cmd *cmd)
{
	bool is_new = metadata_cmd_creates_mirror(cmd);
	struct metadata_mirror *m = t->mirror;

	if (is_new) {
		const struct metadata_link *link = metadata_link_of(md, cmd->link.serial);

		ASSERT(link);
		m = t->mirror = metadata_alloc(1, sizeof(*m));
		m->link = cmd->link.serial;
		memcpy(m->source, link->source, sizeof(m->source));
		memcpy(m->source_id, cmd->link.data.text, 16);
		m->synced_ms = cmd->time_ms;
	}
	if (!m || old_cnt == t->partition_cnt)
		return;
	m->version = md->applied_index;
	m->partitions = fund_realloc(m->partitions, t->partition_cnt, sizeof(*m->partitions));
	for (uint32_t i = old_cnt; i < t->partition_cnt; i++) {
		/* A partition that CREATE_SET adds through num.partitions has no byte. */
		bool starts_late =
			is_new && 16 + i < cmd->link.data.len && cmd->link.data.text[16 + i];

		m->partitions[i] = mirror_new_partition();
		m->partitions[i].gap_offset = starts_late ? 0 : -1;
		m->partitions[i].is_released =
			m->state == MIRROR_RELEASING || m->state == MIRROR_RELEASED;
	}
	if (is_new && cmd->link.kind == MIRROR_SAVING)
		metadata_begin_saving(md, t);
}

/* ---- Commands on links ---- */

int metadata_check_mirrors(const struct metadata *md, const struct metadata_link *l,
			   struct word ids, bool may_be_released, char ret_message[SENTENCE_MAX])
{
	if (!metadata_ids_ascend(ids))
		return sentence_refuse(ret_message, "malformed list of topics");
	for (size_t pos = 0; pos < ids.len; pos += 16) {
		const struct metadata_topic *t =
			metadata_catalog_live_topic(md, (const uint8_t *)ids.text + pos);

		if (!t)
			return sentence_fail(ret_message, -ENOENT, "the topic no longer exists");
		if (!t->mirror || t->mirror->link != l->serial ||
		    !(may_be_released || mirror_is_importing(t->mirror)))
			return sentence_refuse(ret_message, "topic %s is not a mirror of link %s",
					       t->name, l->name);
	}
	return 0;
}

static void set_state(struct metadata *md, struct metadata_mirror *m, enum mirror_state state)
{
	static const uint8_t next[MIRROR_STATE_CNT] = {
		[MIRROR_ACTIVE] = 1 << MIRROR_ACTIVE | 1 << MIRROR_PAUSED | 1 << MIRROR_RELEASING,
		[MIRROR_PAUSED] = 1 << MIRROR_ACTIVE | 1 << MIRROR_PAUSED | 1 << MIRROR_RELEASING,
		[MIRROR_RELEASING] = 1 << MIRROR_RELEASED,
	};

	PRE(next[m->state] >> state & 1);
	m->state = state;
	m->version = md->applied_index;
}

void metadata_pause_mirrors(struct metadata *md, struct word ids, bool is_paused)
{
	for (size_t pos = 0; pos < ids.len; pos += 16)
		set_state(md,
			  metadata_catalog_live_topic(md, (const uint8_t *)ids.text + pos)->mirror,
			  is_paused ? MIRROR_PAUSED : MIRROR_ACTIVE);
}

void metadata_promote_mirrors(struct metadata *md, const struct metadata_link *l, struct word ids)
{
	for (size_t pos = 0; pos < ids.len; pos += 16) {
		struct metadata_topic *t =
			metadata_catalog_live_topic(md, (const uint8_t *)ids.text + pos);

		if (metadata_is_mirror_of(t, l->serial) && mirror_is_importing(t->mirror))
			set_state(md, t->mirror, MIRROR_RELEASING);
	}
}

void metadata_fail_over(struct metadata *md, const struct metadata_link *l,
			struct metadata_result *ret)
{
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_catalog_topic_at(md, i);

		if (!metadata_is_mirror_of(t, l->serial) || !link_job_has(&l->job, t->id))
			continue;
		if (mirror_is_demoting(t->mirror)) {
			metadata_abandon_demotion(t, ret);
		} else if (mirror_is_importing(t->mirror)) {
			t->mirror->is_failover = true;
			set_state(md, t->mirror, MIRROR_RELEASING);
		}
	}
}

static void mark(struct metadata_topic *t, const struct mirror_mark *k, int64_t time_ms)
{
	struct metadata_mirror *m = t->mirror;
	struct mirror_partition *p = &m->partitions[k->partition];
	bool is_leaders = mirror_mark_is_leaders(t, k);

	if (k->kind == MARK_END && is_leaders && m->state == MIRROR_RELEASING && !p->is_released) {
		p->is_released = true;
		p->end = k->end;
		p->source_end = k->source_end;
		p->source_epoch = k->source_epoch;
		p->local_epoch = k->last_epoch;
	}
	if (!mirror_is_importing(m))
		return;
	if (k->kind == MARK_DIVERGED && is_leaders) {
		p->is_diverged = true;
		p->source_end = k->source_end;
	}
	if (k->kind == MARK_GAP)
		p->gap_offset = k->end;
	if (k->kind == MARK_GAP || k->kind == MARK_SYNCED)
		m->synced_ms = MAX(m->synced_ms, k->kind == MARK_GAP ? time_ms : k->end);
}

static bool is_all_released(const struct metadata_topic *t)
{
	for (uint32_t i = 0; i < t->partition_cnt; i++)
		if (!t->mirror->partitions[i].is_released)
			return false;
	return true;
}

void metadata_mark_mirrors(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret)
{
	struct metadata_topic *t;
	struct mirror_mark k;
	struct cursor c = cur_of(cmd->link.data.text, cmd->link.data.len);

	while (mirror_mark_next(&c, &k)) {
		t = metadata_catalog_live_topic(md, k.topic_id);
		if (!metadata_is_mirror_of(t, cmd->link.serial) || k.partition >= t->partition_cnt)
			continue;
		if (t->mirror->state >= MIRROR_CLOSING)
			metadata_mark_demotion(t, &k, ret);
		else
			mark(t, &k, cmd->time_ms);
		t->mirror->version = md->applied_index;
	}
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		t = metadata_catalog_topic_at(md, i);
		if (t->mirror && t->mirror->state == MIRROR_RELEASING && is_all_released(t))
			set_state(md, t->mirror, MIRROR_RELEASED);
		else if (t->mirror && t->mirror->state >= MIRROR_CLOSING)
			metadata_advance_demotion(md, t);
	}
}
