#include "daemon/tier/tiering_offsets.h"

#include "base/name.h"
#include "groups/group_record.h"
#include "replication/part_cursor.h"
#include "tier/snapshot.h"

#include <search.h>
#include <stdio.h>
#include <stdlib.h>

/* The records that one call reads. */
#define WORK_MAX 4096U

static int by_key(const void *a, const void *b)
{
	const struct tier_group_record *x = a, *y = b;

	return x->key_len != y->key_len ? x->key_len - y->key_len
					: memcmp(x->key, y->key, x->key_len);
}

static bool is_durable_state(const struct record *rec)
{
	const uint8_t *key = rec->key;

	return rec->key_len >= 2 && rec->key_len <= UINT8_MAX &&
	       !group_key_is_other(key, rec->key_len) && key[1] != GROUP_KEY_STATE &&
	       key[1] != GROUP_KEY_INTENT;
}

/* One allocation holds the struct and its bytes. */
static struct tier_group_record *duplicate(const struct tier_group_record *r)
{
	struct tier_group_record *copy = malloc(sizeof(*copy) + r->key_len + r->value_len);

	if (!copy)
		return NULL;
	*copy = *r;
	copy->key = memcpy(copy + 1, r->key, r->key_len);
	copy->value = memcpy((uint8_t *)(copy + 1) + r->key_len, r->value, r->value_len);
	return copy;
}

static int apply(struct offsets_copy *c, const struct record *rec)
{
	const struct tier_group_record r = { c->idx, rec->key, rec->value, (uint8_t)rec->key_len,
					     rec->value_len };
	struct tier_group_record **slot = tfind(&r, &c->tree, by_key), *old = slot ? *slot : NULL;
	struct tier_group_record *copy;

	if (rec->value_len == RECORD_NULL) {
		c->is_changed |= tdelete(&r, &c->tree, by_key) != NULL;
		free(old);
		return 0;
	}
	copy = duplicate(&r);
	if (copy && !slot)
		slot = tsearch(copy, &c->tree, by_key);
	if (!copy || !slot) {
		free(copy);
		return -ENOMEM;
	}
	*slot = copy;
	free(old);
	c->is_changed = true;
	return 0;
}

/* Reads one batch. The coordinator reports corruption, and the copy skips it. */
static int read_batch(struct offsets_copy *c, struct be_partition *p, uint32_t *work)
{
	struct part_cursor cursor;
	struct part_reading got;
	int r;

	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	part_cursor_seek(&cursor, p, c->next[c->idx], c->end);
	part_cursor_next(&cursor, &got);
	r = got.err;
	for (uint32_t i = 0; !r && i < got.cnt; i++) {
		const struct record *rec = &got.recs[i];

		if (is_durable_state(rec) && (rec->value || rec->value_len == RECORD_NULL))
			r = apply(c, rec);
	}
	if (r)
		return r;
	*work += MAX(got.cnt, 1U);
	c->next[c->idx] = got.to;
	return 0;
}

/* Fails with -ERANGE if the log has lost records that the copy has. */
static int read_partition(struct offsets_copy *c, struct be_partition *p, uint32_t *work,
			  struct be_why *why)
{
	int64_t *next = &c->next[c->idx];
	int r;

	if (!p->replica && part_has_ends(p) && part_view(p)->end == *next)
		return 0;
	r = part_open(p, why);
	if (r)
		return r;
	if (part_view(p)->end < *next)
		return -ERANGE;
	if (!c->end)
		c->end = part_view(p)->end;
	while (!r && *next < c->end)
		r = *work < WORK_MAX ? read_batch(c, p, work) : -EINPROGRESS;
	if (r)
		snprintf(why->text, sizeof(why->text), OFFSETS_TOPIC " partition %u: %s", c->idx,
			 log_errno_name(r));
	return r;
}

int offsets_copy_update(struct offsets_copy *c, struct host *host, struct be_why *why)
{
	struct be_topic *t = host_topic_find(host, OFFSETS_TOPIC);
	uint32_t work = 0;
	int r = 0;

	if (!t)
		return 0;
	if (!c->next)
		c->next = calloc(t->part_cnt, sizeof(*c->next));
	if (!c->next)
		return -ENOMEM;
	for (; c->idx < t->part_cnt; c->idx++, c->end = 0) {
		r = read_partition(c, t->parts[c->idx], &work, why);
		if (r)
			break;
	}
	if (r == -ERANGE) {
		offsets_copy_fini(c);
		c->is_changed = true;
		return -EINPROGRESS;
	}
	if (r != -EAGAIN && r != -EINPROGRESS) {
		c->idx = 0;
		c->end = 0;
	}
	return r;
}

static void put_node(const void *node, VISIT visit, void *out)
{
	if (visit == postorder || visit == leaf)
		tier_snapshot_put(*(const struct tier_group_record *const *)node, out);
}

void offsets_copy_put(const struct offsets_copy *c, struct buf *out)
{
	twalk_r(c->tree, put_node, out);
}

void offsets_copy_fini(struct offsets_copy *c)
{
	tdestroy(c->tree, free);
	free(c->next);
	*c = (struct offsets_copy){ 0 };
}
