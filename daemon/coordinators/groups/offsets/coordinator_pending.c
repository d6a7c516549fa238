/*
 * Offsets that unfinished Kafka transactions hold.
 *
 * Membership is checked when the offsets join the transaction, and not at its commit, which must
 * succeed even after a restart. The next owner of a partition therefore must not start from the
 * committed offset until that transaction has ended. A Kafka consumer does not even get its
 * assignment until then, because it may first restore its state from the transaction's topics.
 *
 * Of two commits, the one that arrives later wins, whenever their transactions end. A group numbers
 * its TxnOffsetCommit requests, and each offset is stored with such a number, its *order*. Any
 * other commit takes the latest number, and a rewrite by the broker keeps the stored one. A
 * transaction's offset only replaces an offset of a lower order. A new coordinator continues from
 * the highest order that it loads.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>

/* In the length of an entry's metadata. */
#define HAS_KAFKA_FIELDS 0x80000000U
#define HAS_ORDER 0x40000000U

static void encode_offset(const uint8_t topic_id[16], uint32_t partition,
			  const struct kafka_commit *k, struct buf *out)
{
	bool has_fields = k->leader_epoch != -1 || k->is_past_end;

	buf_put(out, topic_id, 16);
	buf_put_le32(out, partition);
	buf_put_le64(out, (uint64_t)k->offset);
	buf_put_le32(out, (uint32_t)k->metadata.len | (has_fields ? HAS_KAFKA_FIELDS : 0) |
				  (k->order ? HAS_ORDER : 0));
	if (has_fields) {
		buf_put_le32(out, (uint32_t)k->leader_epoch);
		buf_put_u8(out, k->is_past_end);
	}
	if (k->order)
		buf_put_le64(out, k->order);
	buf_put(out, k->metadata.text, k->metadata.len);
}

void coordinator_encode_offset(const struct be_topic *t, uint32_t partition,
			       const struct kafka_commit *k, struct buf *out)
{
	encode_offset(t->id, partition, k, out);
}

const uint8_t *coord_decode_offset(struct cursor *entries, uint32_t *ret_partition,
				   struct kafka_commit *ret)
{
	const uint8_t *id = cur_get(entries, 16);
	uint32_t len;

	*ret_partition = cur_get_le32(entries);
	*ret = (struct kafka_commit){ .offset = (int64_t)cur_get_le64(entries),
				      .leader_epoch = -1 };
	len = cur_get_le32(entries);
	if (len & HAS_KAFKA_FIELDS) {
		ret->leader_epoch = (int32_t)cur_get_le32(entries);
		ret->is_past_end = cur_get_u8(entries) && ret->offset > 0;
	}
	if (len & HAS_ORDER)
		ret->order = cur_get_le64(entries);
	ret->metadata.len = len & ~(HAS_KAFKA_FIELDS | HAS_ORDER);
	ret->metadata.text = cur_get(entries, ret->metadata.len);
	return entries->err ? NULL : id;
}

void coordinator_announce_offsets(struct be_group *g, struct pending_offsets *p)
{
	list_put(&coord_group_of(g)->pending, &p->link);
}

void coordinator_order_offsets(const struct coordinator *c, struct be_group *bg,
			       const void *entries, size_t len, struct buf *out)
{
	const struct coord_group *g = coord_group_of(bg);
	uint64_t order = g->order + 1;
	struct kafka_commit k;
	const uint8_t *id;
	struct cursor in = cur_of(entries, len);
	uint32_t partition;

	while ((id = coord_decode_offset(&in, &partition, &k))) {
		k.order = order;
		encode_offset(id, partition, &k, out);
	}
}

void coordinator_add_offsets(struct be_group *g, struct pending_offsets *p, const void *entries,
			     size_t len, uint32_t cnt)
{
	struct kafka_commit first;
	uint32_t partition;
	struct cursor in;

	buf_put(&p->entries, entries, len);
	p->cnt += cnt;
	cur_init(&in, entries, len);
	if (g && coord_decode_offset(&in, &partition, &first))
		coord_group_of(g)->order = MAX(coord_group_of(g)->order, first.order);
}

/* The successor's response waits for the roster's record, which makes an abort durable too. */
static void resume_handover(struct coordinator *c, struct coord_group *g)
{
	struct roster *roster = &g->kafka.roster;

	roster->is_unwritten |=
		roster->cnt && (roster->kind == ROSTER_CONSUMER || roster->state == GROUP_STABLE);
	roster->has_results = true;
	if (!coord_is_away(c, g))
		coord_touch(c, g);
	host_wake(c->host);
}

void coordinator_settle_offsets(struct coordinator *c, struct pending_offsets *p)
{
	if (list_is_empty(&p->link))
		return;
	list_remove(&p->link);
	parts_let_go(c->host->parts);
	if (p->awaited)
		resume_handover(c, coord_group_of(p->awaited));
}

/* Reads the next entry. Returns its topic id, or NULL at the end. */
static const uint8_t *next_entry(struct cursor *entries, uint32_t *ret_partition)
{
	struct kafka_commit unused;

	return coord_decode_offset(entries, ret_partition, &unused);
}

struct word coordinator_take_offsets(struct word *entries, size_t len, uint32_t *ret_cnt)
{
	struct word some = *entries;
	struct cursor in = cur_of(entries->text, entries->len);
	uint32_t partition;

	for (*ret_cnt = 0; cur_left(&in) && in.pos < len; ++*ret_cnt)
		if (!next_entry(&in, &partition))
			ASSERT(!"this broker has encoded the entries");
	some.len = in.pos;
	*entries = (struct word){ entries->text + some.len, entries->len - some.len };
	return some;
}

static struct cursor entries_of(const struct list *link)
{
	const struct buf *b = &LIST_ENTRY(link, struct pending_offsets, link)->entries;
	return cur_of(b->data, b->len);
}

int coord_wait_pending(struct read_ctx *rc, struct coordinator *c, const struct coord_group *g,
		       const struct be_partition *p)
{
	LIST_FOREACH(pos, &g->pending) {
		struct cursor entries = entries_of(pos);
		const uint8_t *id;
		uint32_t partition;

		while ((id = next_entry(&entries, &partition))) {
			if (partition != p->number || memcmp(id, p->topic->id, 16) != 0)
				continue;
			return read_misses(rc, MISS_HELD);
		}
	}
	return 0;
}

static bool is_any_assigned(const struct coordinator *c, struct cursor entries,
			    const struct roster_member *m, int32_t epoch)
{
	const uint8_t *id;
	uint32_t partition;

	while ((id = next_entry(&entries, &partition))) {
		const struct be_topic *t = host_topic_by_id(c->host, id);

		if (t && roster_has_share(m, epoch, t->name, id, partition))
			return true;
	}
	return false;
}

static bool has_member(const struct roster *roster, uint64_t id_hash)
{
	ROSTER_FOREACH(m, roster)
		if (m->id_hash == id_hash)
			return true;
	return false;
}

bool coordinator_delays_handover(struct coordinator *c, struct be_group *g,
				 const struct roster_member *m, int32_t epoch)
{
	bool delays = false;

	LIST_FOREACH(pos, &coord_group_of(g)->pending) {
		struct pending_offsets *p = LIST_ENTRY(pos, struct pending_offsets, link);

		if (!p->member || p->member == m->id_hash ||
		    !is_any_assigned(c, entries_of(pos), m, epoch))
			continue;
		delays = true;
		p->awaited = g;
		if (!has_member(&coord_group_of(g)->kafka.roster, p->member))
			p->on_orphaned(p);
	}
	return delays;
}

void coord_visit_pending(struct coordinator *c, const struct coord_group *g,
			 void (*visit)(void *ctx, struct be_topic *t, uint32_t partition),
			 void *ctx)
{
	LIST_FOREACH(pos, &g->pending) {
		struct cursor entries = entries_of(pos);
		const uint8_t *id;
		uint32_t partition;

		while ((id = next_entry(&entries, &partition))) {
			struct be_topic *t = host_topic_by_id(c->host, id);

			if (t)
				visit(ctx, t, partition);
		}
	}
}

struct pending_list {
	const struct host *host;
	const struct identity *login;
	struct buf *text;
};

static void put_partition(void *ctx, struct be_topic *t, uint32_t partition)
{
	const struct pending_list *l = ctx;

	if (host_shows_offsets(l->host, l->login, t))
		buf_printf(l->text, "%s{\"topic\":\"%s\",\"partition\":%u}",
			   l->text->len ? "," : "", t->name, partition);
}

void coord_put_pending(struct coordinator *c, const struct coord_group *g,
		       const struct identity *login, struct buf *out)
{
	struct buf list = { 0 };

	coord_visit_pending(c, g, put_partition, &(struct pending_list){ c->host, login, &list });
	if (list.err)
		out->err = list.err;
	else if (list.len)
		buf_printf(out, ",\"pending\":[%.*s]", (int)list.len, (const char *)list.data);
	buf_fini(&list);
}

void coordinator_hold_offsets(struct coordinator *c, struct be_group *bg, bool holds)
{
	struct coord_group *g = coord_group_of(bg);

	PRE(holds || g->held);
	g->held += holds ? 1 : -1U;
	if (!g->held)
		parts_let_go(c->host->parts);
}

int coord_wait_held(struct read_ctx *rc, struct coordinator *c, const struct coord_group *g)
{
	if (!g->held)
		return 0;
	/* It takes a few milliseconds; or as long as a partition has no leader. */
	return read_misses(rc, MISS_HELD);
}
