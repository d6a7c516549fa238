/* Removes the staged records of transactions that have ended, and trims the data log. */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <stdlib.h>

/* Tombstones in one batch. */
#define TOMBSTONES_MAX 1024U
/* The interval between trims of the data log, and between attempts to write tombstones. */
#define COLLECT_MS 1000

int stage_remove_records(struct txn_stage *st, bool with_decision)
{
	uint32_t cnt = MIN(st->cnt, TOMBSTONES_MAX);
	struct record *recs = calloc(cnt + 1, sizeof(*recs));
	uint8_t (*keys)[TXN_KEY_MAX] = reallocarray(NULL, cnt + 1, sizeof(*keys));
	int r = recs && keys ? 0 : -ENOMEM;

	for (uint32_t i = 0; !r && i <= cnt; i++)
		recs[i] = stage_keyed(st, i < cnt ? st->cnt - i : 0, NULL, keys[i]);
	if (!r)
		r = txn_append_home(st->all, recs, cnt + with_decision, NULL);
	if (!r)
		st->cnt -= cnt;
	free(recs);
	free(keys);
	return r;
}

/* The first data offset that is still in use, or INT64_MAX. */
static int64_t first_used(const struct txn_stages *k)
{
	int64_t first = INT64_MAX;

	LIST_FOREACH(pos, &k->open)
		first = MIN(first, LIST_ENTRY(pos, struct txn_stage, link)->data_from);
	LIST_FOREACH(pos, &k->commits)
		first = MIN(first, LIST_ENTRY(pos, struct txn_stage, link)->data_from);
	LIST_FOREACH(pos, &k->copied)
		first = MIN(first, LIST_ENTRY(pos, struct txn_stage, link)->data_from);
	LIST_FOREACH(pos, &k->uploads)
		first = MIN(first, LIST_ENTRY(pos, struct txn_upload, link)->floor);
	return first;
}

static void on_trimmed(struct completion *token, int err, const struct be_why *why)
{
	CONTAINER_OF(token, struct txn_stages, trimmed)->is_trimming = false;
}

/* The ends of the transactions are durable, and no other broker was the coordinator when trim_to
 * was chosen. Later uploads are therefore stored past it. */
static void on_trim_confirmed(struct completion *token, int err, const struct be_why *unused)
{
	struct transactions *all = CONTAINER_OF(token, struct transactions, stages.trimmed);
	const struct part_trim trim = { txn_data_log(all, all->shard), all->stages.trim_to };
	struct be_why why;

	token->done = on_trimmed;
	if (err || parts_trim(all->host->parts, &trim, 1, token, &why) != -EINPROGRESS)
		all->stages.is_trimming = false;
}

static void trim(struct transactions *all)
{
	struct be_partition *data = txn_data_log(all, all->shard), *home;
	struct txn_stages *k = &all->stages;
	struct be_why why;
	int r;

	k->may_trim = k->has_trimmed = data;
	if (!data || part_open_now(READ_NOW, data, &why) || txn_home(all, &home))
		return;
	k->trim_to = MIN(first_used(k) - data_base(all->shard), part_view(data)->end);
	if (k->trim_to <= part_view(data)->start) {
		/* The cached end offset of a remote log can be older than the last upload. */
		if (!part_end_is(data, END_COMPLETE) || !list_is_empty(&k->uploads))
			txn_request_trim(all);
		else if (!part_open_fresh(&(struct read_ctx){ .since = k->trim_since }, data, &why))
			k->may_trim = false;
		return;
	}
	if (tenure_needs_proof(home) && txn_write_marker(all))
		return;
	k->is_trimming = true;
	k->trimmed.done = on_trim_confirmed;
	r = txn_wait_durable(all, &k->trimmed);
	if (r != -EINPROGRESS)
		on_trim_confirmed(&k->trimmed, r, NULL);
}

/* An upload of a replaced coordinator can arrive after the last trim. */
static bool has_late_upload(struct transactions *all)
{
	struct be_partition *data = all->stages.has_trimmed ? txn_data_log(all, all->shard) : NULL;

	return data && part_written(data) && part_recovery_start(data) < part_written(data);
}

int64_t stages_collect(struct transactions *all, int64_t mono_ms)
{
	struct txn_stages *k = &all->stages;
	uint32_t written = 0;

	LIST_FOREACH_SAFE(pos, tmp, &k->discarded) {
		struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);

		written += st->cnt;
		/* Without its OPEN part alone, an incomplete intent would look complete. */
		if (st->cnt && stage_remove_records(st, st->is_intent))
			return mono_ms + COLLECT_MS;
		if (!st->cnt)
			stage_free(st);
		if (written >= TOMBSTONES_MAX)
			return mono_ms;
	}
	if ((k->may_trim || k->has_trimmed) && mono_ms >= k->trim_ms) {
		k->trim_ms = mono_ms + COLLECT_MS;
		if (!k->is_trimming && (k->may_trim || has_late_upload(all)))
			trim(all);
	}
	return k->may_trim ? k->trim_ms : INT64_MAX;
}
