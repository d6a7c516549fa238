#include "daemon/tiering/tiering_offsets.h"

#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/producers/producer.h"
#include "daemon/coordinators/producers/producers.h"
#include "lib/base/hash.h"
#include "lib/base/name.h"
#include "replication/read/part_cursor.h"
#include "replication/tier/part_tier_log.h"
#include "store/tier/snapshot.h"

#include <search.h>
#include <stdio.h>
#include <stdlib.h>

/* The records that one call reads. */
#define WORK_MAX 4096U
/* The longest incomplete line of a producer that a snapshot has. */
#define TAIL_MAX 256U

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
	const struct tier_group_record r = { c->has_producers ? TIER_PRODUCER_RECORD : c->idx,
					     rec->key, rec->value, (uint8_t)rec->key_len,
					     rec->value_len };
	struct tier_group_record **slot = tfind(&r, &c->tree, tier_group_record_compare),
				 *old = slot ? *slot : NULL;
	struct tier_group_record *copy;

	if (rec->value_len == RECORD_NULL) {
		c->is_changed |= tdelete(&r, &c->tree, tier_group_record_compare) != NULL;
		free(old);
		return 0;
	}
	copy = duplicate(&r);
	if (copy && !slot)
		slot = tsearch(copy, &c->tree, tier_group_record_compare);
	if (!copy || !slot) {
		free(copy);
		return -ENOMEM;
	}
	*slot = copy;
	free(old);
	c->is_changed = true;
	return 0;
}

/* Leaves out a long incomplete line, which the producer sends again after a restore. The tail of a
 * JSON producer keeps its number of shares. */
static size_t backed_up_len(const struct record *rec, const char *name)
{
	struct producer_state s;
	const void *tail;
	size_t len;

	if (producer_state_decode(rec->value, rec->value_len, &s, &tail, &len) || len <= TAIL_MAX)
		return rec->value_len;
	return rec->value_len - len + (producer_is_json(name) ? sizeof(uint32_t) : 0);
}

static int apply_producer(struct offsets_copy *c, const struct record *rec)
{
	char name[NODE_NAME_MAX + 1];
	struct buf value = { 0 };
	uint8_t topic_id[16];
	uint64_t key[2];
	int r;

	if (rec->key_len == RECORD_NULL ||
	    producer_key_decode(rec->key, rec->key_len, topic_id, name))
		return 0;
	hash_xxh3_128(rec->key, rec->key_len, 0, key);
	if (rec->value_len != RECORD_NULL) {
		buf_put_le16(&value, (uint16_t)rec->key_len);
		buf_put(&value, rec->key, rec->key_len);
		buf_put_le32(&value, rec->headers_len);
		buf_put(&value, rec->headers, rec->headers_len);
		buf_put(&value, rec->value, backed_up_len(rec, name));
	}
	r = buf_err(&value);
	if (!r)
		r = apply(c, &(struct record){ .key = (const uint8_t *)key,
					       .key_len = sizeof(key),
					       .value = value.data,
					       .value_len = value.len ? (uint32_t)value.len
								      : RECORD_NULL });
	buf_fini(&value);
	return r;
}

/* Reads one batch. The coordinator reports corruption, and the copy skips it. */
static int read_batch(struct read_ctx *rc, struct offsets_copy *c, struct be_partition *p,
		      uint32_t *work)
{
	struct part_cursor cursor;
	struct part_reading got;
	int r;

	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	cursor.request = rc;
	part_cursor_seek(&cursor, p, c->next[c->idx], c->end);
	part_cursor_next(&cursor, &got);
	r = got.err;
	for (uint32_t i = 0; !r && i < got.cnt; i++) {
		const struct record *rec = &got.recs[i];

		if (!rec->value && rec->value_len != RECORD_NULL)
			continue;
		if (c->has_producers)
			r = apply_producer(c, rec);
		else if (is_durable_state(rec))
			r = apply(c, rec);
	}
	if (r)
		return r;
	*work += MAX(got.cnt, 1U);
	c->next[c->idx] = got.to;
	return 0;
}

/* Fails with -ERANGE if the log has lost records that the copy has. */
static int read_partition(struct read_ctx *rc, struct offsets_copy *c, struct be_partition *p,
			  uint32_t *work, struct be_why *why)
{
	int64_t *next = &c->next[c->idx];
	int r;

	if (!part_is_replicated(p) && part_end_is(p, END_KNOWN) && part_view(p)->end == *next)
		return 0;
	r = part_open(rc, p, why);
	if (r)
		return r;
	if (part_view(p)->end < *next)
		return -ERANGE;
	if (!c->end)
		c->end = part_view(p)->end;
	while (!r && *next < c->end)
		r = *work < WORK_MAX ? read_batch(rc, c, p, work) : -EINPROGRESS;
	if (r)
		snprintf(why->text, sizeof(why->text), "%s partition %u: %s", p->topic->name,
			 c->idx, log_errno_name(r));
	return r;
}

static struct be_topic *topic_of(const struct offsets_copy *c, struct host *host)
{
	const char *shards = metadata_role_topic(host_metadata(host), ROLE_PRODUCER_SHARDS);

	if (!c->has_producers)
		return host_topic_find(host, OFFSETS_TOPIC);
	return host_topic_find(host, shards) ?: host_topic_find(host, PRODUCERS_TOPIC);
}

int offsets_copy_update(struct read_ctx *rc, struct offsets_copy *c, struct host *host,
			struct be_why *why)
{
	struct be_topic *t = topic_of(c, host);
	uint32_t work = 0;
	int r = 0;

	if (!t)
		return 0;
	/* The producers' records stay while they move to their shards. */
	if (c->topic != t) {
		free(c->next);
		c->next = calloc(t->part_cnt, sizeof(*c->next));
		c->topic = c->next ? t : NULL;
		c->idx = 0;
		c->end = 0;
	}
	if (!c->next)
		return -ENOMEM;
	for (; c->idx < t->part_cnt; c->idx++, c->end = 0) {
		r = read_partition(rc, c, t->parts[c->idx], &work, why);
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

struct putting {
	struct host *host;
	struct buf *out;
};

/* A producer's record has its last lines, which only a tiered topic may pass to the store. */
static bool is_backed_up(struct host *host, const struct tier_group_record *r)
{
	char name[NODE_NAME_MAX + 1];
	const struct be_topic *t;
	uint8_t id[16];

	if (r->partition != TIER_PRODUCER_RECORD)
		return true;
	if (producer_key_decode(r->value + 2, le16_load(r->value), id, name))
		return false;
	t = host_stored_topic(host, id);
	return t && t->tiering;
}

static void put_node(const void *node, VISIT visit, void *putting)
{
	const struct tier_group_record *r = *(const struct tier_group_record *const *)node;
	const struct putting *p = putting;

	if ((visit == postorder || visit == leaf) && is_backed_up(p->host, r))
		tier_snapshot_put(r, p->out);
}

void offsets_copy_put(const struct offsets_copy *c, struct host *host, struct buf *out)
{
	twalk_r(c->tree, put_node, &(struct putting){ host, out });
}

/* ---- Log ends ---- */

/* The end is INT64_MAX if it is unknown, and 0 if the log has nothing to upload. */
static int read_end(struct read_ctx *rc, struct be_partition *p, int64_t *ret)
{
	struct be_why why;
	int r = 0;

	if (part_is_remote(p))
		r = part_refresh(rc, p);
	else if (!part_must_resume(p) && !part_end_is(p, END_KNOWN))
		r = part_open(rc, p, &why);
	if (r == -EAGAIN)
		return r;
	*ret = INT64_MAX;
	if (r || !part_end_is(p, END_FRESH) ||
	    (part_is_remote(p) && !part_end_is(p, END_COMPLETE)) || !part_end_is(p, END_KNOWN))
		return 0;
	*ret = MAX(part_known_end(p), part_written(p));
	if (*ret <= part_view(p)->start)
		*ret = 0;
	return 0;
}

static int put_ends(struct read_ctx *rc, const struct metadata_topic *mt, struct be_topic *t,
		    struct buf *out)
{
	struct buf value = { 0 };
	int r = 0;

	for (uint32_t i = 0; i < MIN(t->part_cnt, mt->partition_cnt); i++) {
		int64_t end = 0;

		r = read_end(rc, t->parts[i], &end) ?: r;
		if (end <= mt->remote[i].extent.end)
			continue;
		buf_put_le32(&value, i);
		buf_put_le64(&value, (uint64_t)end);
	}
	r = buf_err(&value) ?: r;
	if (!r && value.len)
		tier_snapshot_put(&(struct tier_group_record){ TIER_ENDS_RECORD, t->id, value.data,
							       sizeof(t->id), (uint32_t)value.len },
				  out);
	buf_fini(&value);
	return r;
}

int offsets_read_ends(struct read_ctx *rc, struct host *host, struct buf *out)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_topic *mt;
	int r = 0;

	buf_fini(out);
	for (uint32_t i = 0; r != -ENOMEM && (mt = metadata_topic_at(md, i)); i++) {
		struct be_topic *t = host_stored_topic(host, mt->id);

		if (t && metadata_tier_use(md, mt) == TIER_USED)
			r = put_ends(rc, mt, t, out) ?: r;
	}
	return buf_err(out) ?: r;
}

void offsets_copy_fini(struct offsets_copy *c)
{
	tdestroy(c->tree, free);
	free(c->next);
	*c = (struct offsets_copy){ .has_producers = c->has_producers };
}
