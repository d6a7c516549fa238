#include "replication/append/part_claim.h"

#include "lib/base/hash.h"
#include "replication/keys/part_key_log.h"
#include "replication/replica/part_replica.h"

#include <errno.h>
#include <stdlib.h>

/* How long the claim of a lost mount keeps other creators out. */
#define CLAIM_LIFE_MS 15000
/* Each claim has an open file, so this is more than several mounts can hold. */
#define CLAIM_CNT_MAX (1U << 18)

struct claim {
	struct table_link by_key;
	struct list link; /* parts.claims, in the order of end_ms */
	uint64_t topic, key_hash, id;
	int64_t end_ms;
};

static void claim_free(struct parts *all, struct claim *c)
{
	hash_table_remove(&all->claims_by_key, &c->by_key);
	list_remove(&c->link);
	free(c);
}

static void expire(struct parts *all, int64_t now_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->claims) {
		struct claim *c = LIST_ENTRY(pos, struct claim, link);

		if (c->end_ms > now_ms)
			break;
		claim_free(all, c);
	}
}

void claims_free(struct parts *all)
{
	expire(all, INT64_MAX);
	hash_table_fini(&all->claims_by_key);
}

static struct claim *find(const struct be_topic *t, uint64_t key_hash)
{
	TABLE_FOREACH(pos, &t->all->claims_by_key, (uint32_t)key_hash) {
		struct claim *c = CONTAINER_OF(pos, struct claim, by_key);

		if (c->topic == t->serial && c->key_hash == key_hash)
			return c;
	}
	return NULL;
}

int claims_apply(struct be_partition *p, const struct claim_request *q, struct be_why *why)
{
	const uint64_t key_hash = hash_xxh3(q->key.data, q->key.len);
	struct parts *all = p->topic->all;
	struct claim *c;

	if (q->op == CLAIM_CHECK)
		return 0;
	expire(all, q->now_ms);
	c = find(p->topic, key_hash);
	if (c && c->id != q->id)
		return APPEND_CONFLICT;
	if (q->op == CLAIM_DROP) {
		if (c)
			claim_free(all, c);
		return 0;
	}
	if (!c) {
		c = all->claims_by_key.cnt < CLAIM_CNT_MAX ? malloc(sizeof(*c)) : NULL;
		if (!c)
			return why_fail(why, -ENOMEM, "too many values are being created at once");
		*c = (struct claim){ .topic = p->topic->serial, .key_hash = key_hash, .id = q->id };
		list_init(&c->link);
		hash_table_add(&all->claims_by_key, &c->by_key, (uint32_t)key_hash);
	}
	c->end_ms = q->now_ms + CLAIM_LIFE_MS;
	list_move(&all->claims, &c->link);
	return 0;
}

static int check_absent(struct be_partition *p, struct record_key key, struct be_why *why)
{
	int64_t end;
	const int r = key_log_compare(p, part_view(p), key, 0, &end, why);

	return r == APPEND_TOO_EARLY ? APPEND_CONFLICT : r;
}

int part_claim(struct be_partition *p, const struct claim_request *q, struct completion *token,
	       struct be_why *why)
{
	int r = q->op <= CLAIM_TAKE ? part_check(p, why) : 0;

	if (r || (q->op == CLAIM_CHECK && p->replica && replica_leads(&p->replica->r)))
		return r;
	if (p->replica)
		return part_send_claim(p, q, token);
	if (q->op == CLAIM_TAKE)
		r = check_absent(p, q->key, why);
	return r ?: claims_apply(p, q, why);
}
