/*
 * Lists the keys of a partition on another broker, in pages; see part_key_list().
 *
 * A page has the items that follow one position. It also serves later requests, as long as a new
 * page would be the same. While records arrive, a listing of the current keys therefore uses a page
 * only once, so a page starts small and doubles when it has been used up.
 */
#include "replication/remote/part_remote_impl.h"

#include <errno.h>
#include <stdio.h>

#define PAGE_ITEMS_MIN 64
#define PAGE_ITEMS_MAX 4096

/* The position in a QUERY_KEY_LIST. A name comes after the prefix of the same bytes. */
static int compare_positions(const struct query *a, const struct query *b)
{
	return record_key_compare(a->key, b->key)
		       ?: (int)((a->v[2] & QUERY_LIST_AFTER) - (b->v[2] & QUERY_LIST_AFTER));
}

/* Whether q is a page of the same listing that starts at or before the position. */
static bool is_earlier_page(const struct question *q, const struct query *l)
{
	return q->query.what == QUERY_KEY_LIST && q->is_done && !q->answer.err &&
	       q->query.v[0] == l->v[0] && q->query.v[1] == l->v[1] &&
	       !((q->query.v[2] ^ l->v[2]) & QUERY_LIST_RECORDS) &&
	       record_key_has_prefix(q->query.key,
				     (struct record_key){ l->key.data, (size_t)l->v[1] }) &&
	       compare_positions(&q->query, l) <= 0;
}

static bool is_current(struct read_ctx *rc, const struct part_remote *remote,
		       const struct question *q)
{
	const struct part_view *v = &q->answer.view;
	const uint64_t since = read_since(rc, remote->part->topic->all);

	/* The replica may not have known of an erasure yet. */
	if (remote->part->erasures)
		return q->round >= since;
	if (q->round >= since)
		return true;
	return v->start == remote->view.start &&
	       (v->end >= q->query.v[0] ||
		(v->end == remote->view.end && remote->view_round >= since));
}

static int decode_at(struct part_remote *remote, const struct question *q, size_t *pos,
		     struct key_item *ret)
{
	struct cursor c = { .data = q->data.data, .len = q->data.len, .pos = *pos };
	const int r = *pos < q->data.len ? key_item_decode(&c, &remote->key_record, ret) : -EBADMSG;

	*pos = c.pos;
	remote->decoded.work++;
	return r;
}

static bool is_after(const struct key_item *item, const struct query *l)
{
	return !(l->v[2] & QUERY_LIST_AFTER) || record_key_compare(item->name, l->key) > 0;
}

/* Gets the page's first item after the position. Fails with -ERANGE if a later page has it. */
static int find_item(struct part_remote *remote, struct question *q, const struct query *l,
		     struct key_item *ret)
{
	size_t pos = (size_t)q->answer.v[1];
	int r;

	if (!q->data.len)
		return q->answer.v[0] ? PART_AT_END : -EBADMSG;
	r = decode_at(remote, q, &pos, ret);
	if (r || !is_after(ret, l))
		return r ?: q->answer.v[0] ? PART_AT_END : -ERANGE;
	pos = q->item_pos;
	r = decode_at(remote, q, &pos, ret);
	if (!r && is_after(ret, l))
		pos = 0;
	while (!r) {
		const size_t start = pos;

		r = decode_at(remote, q, &pos, ret);
		if (!r && is_after(ret, l))
			break;
		q->item_pos = start;
	}
	if (!r && ret->has_value && !ret->batch != !(l->v[2] & QUERY_LIST_RECORDS))
		return -EBADMSG;
	return r;
}

static int list(struct read_ctx *rc, struct part_remote *remote, struct query *l,
		struct key_item *ret)
{
	struct parts *all = remote->part->topic->all;
	struct question *q;
	int r;

	LIST_FOREACH_SAFE(pos, tmp, &remote->requests) {
		q = LIST_ENTRY(pos, struct question, link);
		if (!is_earlier_page(q, l))
			continue;
		r = find_item(remote, q, l, ret);
		if (r != -ERANGE && is_current(rc, remote, q)) {
			q->used_ms = all->mono_ms;
			q->used_round = all->round;
			return r;
		}
		/* A request that is retried may need its pages again. */
		if (q->used_round && q->used_round < read_since(rc, all) &&
		    q->round < read_since(rc, all) && (r != -ERANGE || q->is_continued)) {
			part_remote_forget(remote, q);
		} else if (r == -ERANGE) {
			l->v[3] = MAX(l->v[3], 2 * MIN(q->query.v[3], (int64_t)PAGE_ITEMS_MAX / 2));
			q->is_continued = true;
		}
	}
	/* The size must not make a retry ask again. */
	LIST_FOREACH(pos, &remote->requests) {
		q = LIST_ENTRY(pos, struct question, link);
		if (q->query.what == QUERY_KEY_LIST && (!q->is_done || q->answer.err) &&
		    !compare_positions(&q->query, l))
			l->v[3] = q->query.v[3];
	}
	r = part_remote_ask(rc, remote, l, &q) ?: find_item(remote, q, l, ret);
	return r == -ERANGE ? -EBADMSG : r;
}

int part_remote_list(struct read_ctx *rc, struct be_partition *p, const struct key_listing *at,
		     struct key_item *ret)
{
	const bool has_after = at->has_after && record_key_compare(at->after, at->prefix) >= 0;
	struct query l = { .what = QUERY_KEY_LIST,
			   .v = { at->end, (int64_t)at->prefix.len,
				  (has_after ? QUERY_LIST_AFTER : 0) |
					  (at->wants_records ? QUERY_LIST_RECORDS : 0),
				  PAGE_ITEMS_MIN },
			   .key = has_after ? at->after : at->prefix };
	uint8_t key[KEY_NAME_MAX];
	int r;

	if (!record_key_has_prefix(l.key, at->prefix))
		return PART_AT_END;
	/* The name may be in a page that is dropped. */
	l.key.len = MIN(l.key.len, sizeof(key));
	query_keep_key(&l, key);
	r = list(rc, p->remote, &l, ret);
	if (!r && !record_key_has_prefix(ret->name, (struct record_key){ key, at->prefix.len }))
		r = -EBADMSG;
	if (r != -EBADMSG)
		return r;
	snprintf(p->remote->fault, sizeof(p->remote->fault),
		 "a replica has sent a malformed listing");
	return -EIO;
}
