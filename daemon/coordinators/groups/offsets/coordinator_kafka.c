/*
 * The commits and labels of Kafka clients.
 *
 * Kafka stores whatever a client commits, so these commits skip the checks that `commit` makes on
 * offsets and metadata. Whether an offset is past the end of its log is decided here, once, and is
 * stored with it. That is how such an offset is later told from one whose records were lost.
 */
#include "daemon/coordinators/groups/offsets/coordinator_offset.h"

#include <errno.h>

/* The offsets in one batch. With the longest metadata, they have a quarter of the largest batch. */
#define BATCH_OFFSETS_MAX 4096U

/* ---- Commits ---- */

int coord_put_kafka_commit(struct coordinator *c, struct coord_group *g, struct pending *p,
			   struct be_partition *part, const struct kafka_commit *k)
{
	const struct commit_line l = { .metadata = k->metadata.text,
				       .metadata_len = k->metadata.len };
	int r = pending_put(c, g, p, part, MAX(k->offset, -1), &l);
	struct group_offset *o;

	if (r)
		return r;
	o = pending_find(p, part);
	o->negative_offset = MIN(k->offset, 0);
	o->order = k->order ?: g->order;
	o->is_past_end = k->is_past_end;
	o->has_client_epoch = k->leader_epoch != -1;
	o->client_epoch = o->has_client_epoch ? k->leader_epoch : 0;
	if (k->offset < 0 || k->is_past_end)
		o->leader_epoch = -1;
	/* Epochs start at 1. Some clients send 0 if they have none. */
	if (k->leader_epoch > 0)
		coord_set_epoch(c, g, part, k->leader_epoch, o);
	return 0;
}

/* ---- Deleting offsets ---- */

/* Removes the topic from the group's lag, unless it still has a committed offset. */
static int drop_if_unused(struct coordinator *c, struct coord_group *g, const struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (group_offset_is_committed(group_offset_find(g->core, t->id, i)))
			return 0;
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		int r = group_offset_find(g->core, t->id, i) ? coord_write_null(c, g, t->id, i) : 0;

		if (r)
			return r;
		group_offset_drop(g->core, t->id, i);
	}
	coord_charge(c, g);
	return 0;
}

/* Stores the changes unless r is an error, and empties p. */
static int store_changes(struct coordinator *c, struct coord_group *g, struct pending *p,
			 bool deletes, int r, struct be_why *why)
{
	if (!r)
		r = pending_store(c, g, p, why);
	for (uint32_t i = 0; deletes && !r && i < p->cnt; i++)
		if (!i || p->parts[i]->topic != p->parts[i - 1]->topic)
			r = drop_if_unused(c, g, p->parts[i]->topic);
	for (uint32_t i = 0; g->queue && !r && i < p->cnt; i++)
		c->hooks->on_moved(g->queue, p->parts[i], true);
	pending_fini(p);
	*p = (struct pending){ .read = p->read };
	return r || !g->queue ? r : c->hooks->store(g->queue);
}

static int apply_changes(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			 bool deletes, const struct offset_change *v, size_t cnt)
{
	struct pending p = { .read = rc };
	struct be_why why;
	int r = 0;

	for (size_t i = 0; !r && i < cnt; i++) {
		struct be_partition *part = v[i].part;

		/* With auto.offset.reset=latest, a partition without an entry counts as new and is
		 * read from its start. A deleted offset therefore becomes an entry of -1. */
		if (part && !deletes)
			r = coord_put_kafka_commit(c, g, &p, part, &v[i].commit);
		else if (part && group_offset_find(g->core, part->topic->id, part->number))
			r = pending_put(c, g, &p, part, -1, NULL);
		/* An offset whose log end was in doubt is checked when the log has settled. */
		c->may_be_ahead |= part && !v[i].commit.is_past_end &&
				   v[i].commit.offset > part_view(part)->end;
		if (p.cnt == BATCH_OFFSETS_MAX)
			r = store_changes(c, g, &p, deletes, r, &why);
	}
	return store_changes(c, g, &p, deletes, r, &why);
}

int coordinator_commit(struct read_ctx *rc, struct coordinator *c, struct be_group *g,
		       const struct offset_change *v, size_t cnt)
{
	return apply_changes(rc, c, coord_group_of(g), false, v, cnt);
}

int coordinator_delete_offsets(struct read_ctx *rc, struct coordinator *c, struct be_group *g,
			       const struct offset_change *v, size_t cnt)
{
	return apply_changes(rc, c, coord_group_of(g), true, v, cnt);
}

bool coordinator_is_unused(struct be_group *bg)
{
	const struct coord_group *g = coord_group_of(bg);
	const struct group_offset *o;

	for (uint32_t i = 0; (o = group_offset_at(g->core, i)); i++)
		if (group_offset_is_committed(o))
			return false;
	return !g->label.len && !group_member_cnt(g->core) && list_is_empty(&g->pending);
}

/* ---- Labels ---- */

int coord_load_label(struct coord_group *g, const struct record *rec)
{
	struct group_label l;
	int r;

	buf_reset(&g->label);
	if (rec->value_len == RECORD_NULL)
		return 0;
	r = coord_decode_label(rec->value, rec->value_len, &l);
	if (r)
		return r;
	buf_put(&g->label, rec->value, rec->value_len);
	return buf_err(&g->label);
}

/* Whether l would change what clients see. A group without a label is a classic consumer group. */
static bool is_news(const struct coord_group *g, const struct group_label *l)
{
	struct group_label old = { .protocol_type = word_of("consumer") };

	/* A commit does not undo what a member has said. */
	if (coord_label(g, &old) && !l->protocol_type.len)
		return false;
	return old.is_consumer != l->is_consumer || word_compare(old.id, l->id) ||
	       word_compare(old.protocol_type, l->protocol_type);
}

int coordinator_set_label(struct coordinator *c, struct be_group *bg, const struct group_label *l)
{
	struct coord_group *g = coord_group_of(bg);
	struct buf value = { 0 };
	int r;

	if (coord_is_away(c, g))
		return -EHOSTUNREACH;
	if (!is_news(g, l))
		return 0;
	buf_put_u8(&value, LABEL_VERSION);
	group_label_put(l, &value);
	r = buf_err(&value);
	if (!r)
		r = coord_write_label(c, g, &value);
	buf_fini(r ? &value : &g->label);
	if (!r)
		g->label = value;
	return r;
}

int coordinator_check_member(struct coordinator *c, struct be_group *bg, struct word words,
			     bool is_member, struct word entries)
{
	struct coord_group *g = coord_group_of(bg);
	struct kafka_commit k;
	uint32_t partition;
	struct be_why why;
	const uint8_t *id;
	struct cursor in;
	size_t more = 0;

	if (coord_settle(c, g))
		return -EHOSTUNREACH;
	/* The commit of the transaction cannot be rejected. */
	cur_init(&in, entries.text, entries.len);
	while ((id = coord_decode_offset(&in, &partition, &k)))
		more += group_offset_growth(g->core, id, partition, k.metadata.len);
	return sender_check(c, g, words, is_member, entries)
		       ?: coord_check_growth(c, g, more, &why);
}
