/* The state machine of metadata_erasure.h. */
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdlib.h>

uint32_t metadata_erasure_cnt(const struct metadata *md)
{
	return md->erasure_cnt;
}

static struct erasure_report *find_report(const struct metadata_erasures *all, uint32_t node)
{
	for (uint32_t i = 0; i < all->report_cnt; i++)
		if (all->reports[i].node == node)
			return &all->reports[i];
	return NULL;
}

struct erasure_report metadata_erasure_report(const struct metadata_topic *t,
					      const struct metadata_broker *b)
{
	const struct erasure_report *found = find_report(t->erasures, b->node);
	struct erasure_report report = found ? *found : (struct erasure_report){};

	if (report.incarnation != b->incarnation)
		report.index = 0;
	return report;
}

/* A single broker's metadata can also list the node IDs that it had before. */
static bool must_report(const struct metadata *md, const struct metadata_broker *b)
{
	return md->is_cluster && b->duty <= DUTY_DRAINS;
}

bool metadata_erasure_awaits(const struct metadata *md, const struct metadata_topic *t,
			     const struct metadata_broker *b, uint64_t index)
{
	if (!md->is_cluster)
		return metadata_erased_everywhere(md, t) < index;
	return must_report(md, b) && metadata_erasure_report(t, b).index < index;
}

uint64_t metadata_erased_everywhere(const struct metadata *md, const struct metadata_topic *t)
{
	uint64_t index = md->is_cluster ? UINT64_MAX : 0;

	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++) {
		const uint64_t reported = metadata_erasure_report(t, b).index;

		if (!md->is_cluster)
			index = MAX(index, reported);
		else if (must_report(md, b))
			index = MIN(index, reported);
	}
	return index;
}

static bool is_swept_by(const struct metadata_erasure *e, uint64_t generation)
{
	return e->generation && e->generation < generation;
}

bool metadata_erasure_awaits_sweep(const struct metadata *md, uint64_t generation)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; md->erasure_cnt && (t = metadata_catalog_topic_at(md, i)); i++)
		for (uint32_t k = 0; t->erasures && k < t->erasures->cnt; k++)
			if (!t->erasures->v[k].is_swept &&
			    is_swept_by(&t->erasures->v[k], generation))
				return true;
	return false;
}

/* ---- Commands as bytes ---- */

static void put_key(struct buf *out, const struct erased_key *k)
{
	buf_put_le64(out, (uint64_t)k->end);
	buf_put_le32(out, (uint32_t)k->epoch);
	buf_put_le32(out, k->prefix);
	buf_put_le64(out, k->seed);
	buf_put_le64(out, k->hash[0]);
	buf_put_le64(out, k->hash[1]);
}

static void get_key(struct cursor *c, struct erased_key *ret)
{
	ret->end = (int64_t)cur_get_le64(c);
	ret->epoch = (int32_t)cur_get_le32(c);
	ret->prefix = cur_get_le32(c);
	ret->seed = cur_get_le64(c);
	ret->hash[0] = cur_get_le64(c);
	ret->hash[1] = cur_get_le64(c);
}

void erasure_change_encode(const struct metadata_cmd *cmd, struct buf *out)
{
	const struct erasure_change *e = &cmd->erasure;

	buf_put_u8(out, (uint8_t)e->action);
	buf_put_le32(out, e->action == ERASURE_REPORT ? cmd->node : cmd->partition);
	if (e->action == ERASURE_BEGIN)
		put_key(out, &e->key);
	else
		buf_put_le64(out, e->index);
	if (e->action != ERASURE_REPORT)
		return;
	buf_put_le64(out, cmd->incarnation);
	buf_put_le64(out, e->version);
}

int erasure_change_decode(struct cursor *c, struct metadata_cmd *cmd)
{
	struct erasure_change *e = &cmd->erasure;
	const uint8_t action = cur_get_u8(c);

	if (action > ERASURE_SWEPT)
		return -EPROTONOSUPPORT;
	e->action = (enum erasure_action)action;
	*(action == ERASURE_REPORT ? &cmd->node : &cmd->partition) = cur_get_le32(c);
	if (action == ERASURE_BEGIN)
		get_key(c, &e->key);
	else
		e->index = cur_get_le64(c);
	if (action != ERASURE_REPORT)
		return 0;
	cmd->incarnation = cur_get_le64(c);
	e->version = cur_get_le64(c);
	return 0;
}

/* ---- Checks ---- */

static int check_begin(const struct metadata *md, const struct metadata_topic *t,
		       const struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	if (!t || t->trash.key || cmd->partition >= t->partition_cnt)
		return sentence_fail(ret_message, -ENOENT, "the topic no longer exists");
	if (t->is_internal || metadata_is_audit_topic(md, t->id))
		return sentence_fail(ret_message, -EPERM, "%s is an internal topic", t->name);
	if (!t->own.key_index && metadata_version(md) < SINCE_LETTER_ERASURE)
		return sentence_fail(ret_message, -EOPNOTSUPP,
				     "only a topic with key.index=true can erase a key");
	if (cmd->erasure.key.end < 0)
		return sentence_refuse(ret_message, "the erasure is malformed");
	if (t->erasures && t->erasures->cnt >= ERASURES_TOPIC_MAX)
		return sentence_fail(
			ret_message, -ENOSPC,
			"the topic has %u pending erasures; its status shows what they "
			"wait for",
			ERASURES_TOPIC_MAX);
	if (md->erasure_cnt >= ERASURES_MAX)
		return sentence_fail(
			ret_message, -ENOSPC,
			"the cluster has %u pending erasures; cluster/partitions shows "
			"what they wait for",
			ERASURES_MAX);
	return 0;
}

int metadata_check_erasure(const struct metadata *md, const struct metadata_cmd *cmd,
			   char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_catalog_topic(md, cmd->topic_id);
	const struct metadata_broker *b = metadata_broker(md, cmd->node);
	const struct erasure_change *e = &cmd->erasure;
	bool is_current = t && t->erasures && t->erasures->cnt;

	if (e->action == ERASURE_BEGIN)
		return check_begin(md, t, cmd, ret_message);
	if (e->action == ERASURE_SWEPT)
		return 0;
	if (is_current && e->action == ERASURE_REPORT)
		is_current = b && b->incarnation == cmd->incarnation &&
			     metadata_erasure_report(t, b).version == e->version;
	else if (is_current)
		is_current = t->remote && e->index <= metadata_erased_everywhere(md, t);
	return is_current ? 0
			  : sentence_fail(ret_message, -ESTALE,
					  "the erasure has changed in the meantime");
}

/* ---- Changes ---- */

static void begin(struct metadata *md, struct metadata_topic *t, const struct metadata_cmd *cmd)
{
	struct metadata_erasures *all = t->erasures ?: metadata_alloc(1, sizeof(*all));
	struct metadata_erasure e = { .key = cmd->erasure.key, .partition = cmd->partition };

	e.key.index = md->applied_index;
	all->v = fund_realloc(all->v, all->cnt + 1, sizeof(e));
	all->v[all->cnt++] = e;
	t->erasures = all;
	md->erasure_cnt++;
}

static void forget_objects(struct metadata_erasures *all)
{
	for (uint32_t i = 0; i < all->cnt; i++) {
		all->v[i].generation = 0;
		all->v[i].is_swept = false;
	}
}

static void report(const struct metadata *md, struct metadata_erasures *all,
		   const struct metadata_cmd *cmd)
{
	struct erasure_report *r = find_report(all, cmd->node);

	if (!r) {
		all->reports = fund_realloc(all->reports, all->report_cnt + 1, sizeof(*r));
		r = &all->reports[all->report_cnt++];
	}
	*r = (struct erasure_report){ .node = cmd->node,
				      .incarnation = cmd->incarnation,
				      .index = MIN(cmd->erasure.index, md->applied_index),
				      .version = md->applied_index };
	/* The broker is about to copy erased records, and could then upload them. */
	if (!r->index)
		forget_objects(all);
}

/* Removes the erasures that are complete. */
static void settle(struct metadata *md, const struct metadata_topic *t)
{
	struct metadata_erasures *all = t->erasures;
	const uint64_t index = metadata_erased_everywhere(md, t);
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < all->cnt; i++)
		if (all->v[i].key.index > index || (t->remote && !all->v[i].is_swept))
			all->v[cnt++] = all->v[i];
	md->erasure_cnt -= all->cnt - cnt;
	all->cnt = cnt;
	if (cnt)
		return;
	free(all->v);
	free(all->reports);
	*all = (struct metadata_erasures){};
}

void metadata_settle_erasures(struct metadata *md, uint64_t swept_generation)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; md->erasure_cnt && (t = metadata_catalog_topic_at(md, i)); i++) {
		if (!t->erasures)
			continue;
		for (uint32_t k = 0; k < t->erasures->cnt; k++)
			t->erasures->v[k].is_swept |=
				is_swept_by(&t->erasures->v[k], swept_generation);
		settle(md, t);
	}
}

void metadata_move_erasure(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_topic *t = metadata_catalog_topic(md, cmd->topic_id);

	switch (cmd->erasure.action) {
	case ERASURE_BEGIN:
		begin(md, t, cmd);
		break;
	case ERASURE_REPORT:
		report(md, t->erasures, cmd);
		settle(md, t);
		break;
	case ERASURE_REPLACED:
		for (uint32_t i = 0; i < t->erasures->cnt; i++) {
			struct metadata_erasure *e = &t->erasures->v[i];

			if (e->partition == cmd->partition && e->key.index <= cmd->erasure.index)
				e->generation = e->generation ?: md->tiering.generation;
		}
		break;
	case ERASURE_SWEPT:
		metadata_settle_erasures(md, cmd->erasure.index);
		break;
	}
}

void metadata_restart_erasures(struct metadata_topic *t)
{
	struct metadata_erasures *all = t->erasures;

	if (!all)
		return;
	all->report_cnt = 0;
	forget_objects(all);
}

/* ---- Snapshots ---- */

bool metadata_has_erased(const struct metadata *md)
{
	for (uint32_t i = 0; i < md->topics.cnt; i++)
		if (metadata_catalog_topic_at(md, i)->erasures)
			return true;
	return false;
}

static void put_topic(struct buf *out, const struct metadata_erasures *all)
{
	buf_put_le32(out, all->cnt);
	for (uint32_t i = 0; i < all->cnt; i++) {
		const struct metadata_erasure *e = &all->v[i];

		buf_put_le64(out, e->key.index);
		buf_put_le32(out, e->partition);
		put_key(out, &e->key);
		buf_put_le64(out, e->generation);
		buf_put_u8(out, e->is_swept);
	}
	buf_put_le32(out, all->report_cnt);
	for (uint32_t i = 0; i < all->report_cnt; i++) {
		buf_put_le32(out, all->reports[i].node);
		buf_put_le64(out, all->reports[i].incarnation);
		buf_put_le64(out, all->reports[i].index);
		buf_put_le64(out, all->reports[i].version);
	}
}

void metadata_put_erasures(struct buf *out, const struct metadata *md)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_catalog_topic_at(md, i)); i++) {
		buf_put_u8(out, t->erasures != NULL);
		if (t->erasures)
			put_topic(out, t->erasures);
	}
}

static int get_reports(struct cursor *c, const struct metadata *md, struct metadata_erasures *all)
{
	const uint32_t cnt = cur_get_le32(c);

	if (cnt > (all->cnt ? md->broker_cnt : 0))
		return -EBADMSG;
	all->reports = cnt ? metadata_alloc(cnt, sizeof(*all->reports)) : NULL;
	while (all->report_cnt < cnt) {
		struct erasure_report r = { .node = cur_get_le32(c) };

		r.incarnation = cur_get_le64(c);
		r.index = cur_get_le64(c);
		r.version = cur_get_le64(c);
		if (!metadata_broker(md, r.node) || find_report(all, r.node) ||
		    r.index > md->applied_index)
			return -EBADMSG;
		all->reports[all->report_cnt++] = r;
	}
	return 0;
}

static int get_topic(struct cursor *c, struct metadata *md, struct metadata_topic *t)
{
	struct metadata_erasures *all = t->erasures = metadata_alloc(1, sizeof(*all));
	const uint32_t cnt = cur_get_le32(c);

	if (cnt > ERASURES_TOPIC_MAX || md->erasure_cnt + cnt > ERASURES_MAX || cnt > cur_left(c))
		return -EBADMSG;
	all->v = cnt ? metadata_alloc(cnt, sizeof(*all->v)) : NULL;
	for (uint64_t last_index = 0; all->cnt < cnt; md->erasure_cnt++) {
		struct metadata_erasure *e = &all->v[all->cnt++];
		uint8_t is_swept;

		e->key.index = cur_get_le64(c);
		e->partition = cur_get_le32(c);
		get_key(c, &e->key);
		e->generation = cur_get_le64(c);
		is_swept = cur_get_u8(c);
		e->is_swept = is_swept;
		if (e->key.index <= last_index || e->key.index > md->applied_index ||
		    e->partition >= t->partition_cnt || e->key.end < 0 || is_swept > 1)
			return -EBADMSG;
		last_index = e->key.index;
	}
	return get_reports(c, md, all);
}

int metadata_get_erasures(struct cursor *c, struct metadata *md)
{
	struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_catalog_topic_at(md, i)); i++) {
		const uint8_t has_erased = cur_get_u8(c);

		if (has_erased > 1 || (has_erased && get_topic(c, md, t)))
			return -EBADMSG;
	}
	return 0;
}
