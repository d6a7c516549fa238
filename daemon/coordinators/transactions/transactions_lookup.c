/* Finds an ID's shard, a shard's log, and a user's uncommitted bytes in all shards. */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include <errno.h>
#include <stdio.h>

uint32_t transactions_shard_of(const struct host *host, const char *name)
{
	return transaction_hash(name) % coordinator_shard_cnt(host->groups);
}

uint32_t txn_final_shard(struct host *host, const char *name)
{
	return transaction_hash(name) % host_topic_find(host, OFFSETS_TOPIC)->part_cnt;
}

struct transactions *transactions_at(const struct txn_shards *shards, uint32_t shard)
{
	return shards && shard < shards->cnt ? shards->v[shard] : NULL;
}

struct transactions *transactions_for(const struct host *host, const char *name)
{
	return transactions_at(host->transactions, transactions_shard_of(host, name));
}

struct be_transaction *be_txn_by_serial(struct host *host, uint64_t serial)
{
	const struct txn_shards *shards = host->transactions;
	struct transactions *all =
		shards ? transactions_at(shards, (uint32_t)(serial % shards->cnt)) : NULL;
	struct be_transaction *t = all ? serials_find(&all->serials, serial) : NULL;

	/* A serial from before the spread does not show its shard. */
	EACH_SHARD(all, shards)
	t = t ? t : serials_find(&all->serials, serial);
	return t;
}

int txn_home(struct transactions *all, struct be_partition **ret)
{
	struct be_topic *t = host_topic_find(all->host, all->shards->mode->topic);
	struct be_why why;

	if (!t || all->is_away)
		return all->is_away ? -EHOSTUNREACH : -ENOENT;
	*ret = t->parts[all->shard];
	return tenure_may_write(*ret) ? part_open_now(READ_NOW, *ret, &why) : -EHOSTUNREACH;
}

uint64_t transactions_user_bytes(const struct txn_shards *shards, uint32_t uid)
{
	return shards ? tally_get(&shards->bytes, uid) + tally_get(&shards->staged_bytes, uid) : 0;
}

bool txn_quota_allows(const struct txn_shards *shards, uint32_t uid, uint64_t more,
		      struct be_why *why)
{
	uint64_t limit = limiter_limit(&shards->host->limiter, uid, QUOTA_TRANSACTION_BYTES);

	if (limit == QUOTA_UNLIMITED || transactions_user_bytes(shards, uid) + more <= limit)
		return true;
	snprintf(why->text, sizeof(why->text),
		 "the uncommitted data of uid %u exceeds its quota transaction_bytes=%llu", uid,
		 (unsigned long long)limit);
	return false;
}
