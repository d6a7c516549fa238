#include "replication/replica/part_inspect.h"

#include "replication/replica/part_replica.h"
#include "store/replica/sequences_log.h"

/* The bits of a sender's id that hold the epoch; see sequence_client_id(). */
#define EPOCH_MASK ((int64_t)INT16_MAX << SEQUENCE_EPOCH_SHIFT)

struct part_log part_log(const struct be_partition *p)
{
	static const struct plog closed;
	const struct plog *log = p->log ?: &closed;

	return (struct part_log){ .is_opening = p->opening,
				  .has_failed = p->open_err,
				  .knows_senders = p->has_sequences,
				  .has_misplaced_key = log->has_misplaced_key,
				  .dir = log->dir,
				  .start = log->start_offset,
				  .first_offset = p->first_offset,
				  .start_pos = log->start_pos,
				  .end_pos = log->end_pos,
				  .segment_cnt = log->seg_cnt,
				  .rewrite_cnt = log->rewrite_cnt,
				  .pack_level = log->config.pack_level,
				  .future_end = log->future_end,
				  .future_ts_ms = log->future_ts_ms };
}

uint64_t part_log_bytes(const struct be_partition *p)
{
	return p->log ? plog_bytes(p->log) : 0;
}

void part_log_status(const struct be_partition *p, struct buf *out)
{
	if (p->log && p->log->config.compact && p->log->cleaned_offset >= 0)
		buf_printf(out, " cleaned=%lld", (long long)p->log->cleaned_offset);
	if (p->log && plog_damaged(p->log))
		buf_printf(out, " damaged=%u", plog_damaged(p->log));
}

const struct replica *part_leader_state(const struct be_partition *p)
{
	return p->replica && replica_leads(&p->replica->r) ? &p->replica->r : NULL;
}

bool part_usage(struct be_partition *p, struct part_usage *ret)
{
	if (!p->log || p->is_elsewhere)
		return false;
	*ret = (struct part_usage){ .bytes = plog_bytes(p->log),
				    .lag = MAX(part_known_end(p) - part_written(p), (int64_t)0) };
	return true;
}

static void put_producers(const struct sequences *t, int64_t expired_ms, struct buf *out)
{
	for (unsigned i = 0; i < t->cnt; i++) {
		const struct sender *s = t->v[i];
		const struct part_producer producer = {
			.id = s->id & ~EPOCH_MASK,
			.used_ms = s->used_ms,
			.last_sequence = (s->next - 1) & SEQUENCE_MASK,
			.epoch = (uint16_t)((s->id & EPOCH_MASK) >> SEQUENCE_EPOCH_SHIFT),
		};
		bool is_fenced = i + 1 < t->cnt && (t->v[i + 1]->id & ~EPOCH_MASK) == producer.id;

		if (s->is_client && !is_fenced && s->used_ms >= expired_ms)
			buf_put(out, &producer, sizeof(producer));
	}
}

int part_producers(struct be_partition *p, struct part_scan *scan, struct buf *out)
{
	struct store *store = p->topic->all->store;
	int r = 0;

	PRE(p->log && !p->remote);
	/* A new leader may have replaced the records that were read so far. */
	if (scan->epoch != part_leader_epoch(p) || scan->table.offset > part_written(p))
		part_scan_fini(scan);
	scan->epoch = part_leader_epoch(p);
	if (!p->has_sequences)
		r = store_load_sequences(store, p->log, &scan->table);
	if (r)
		return r;
	put_producers(p->has_sequences ? p->sequences : &scan->table,
		      store_sequences_expiry(store, p->log).client_ms, out);
	return buf_err(out);
}

void part_scan_fini(struct part_scan *scan)
{
	sequences_fini(&scan->table);
}

int64_t part_recovery_start(struct be_partition *p)
{
	return p->replica || !p->log ? part_view(p)->start : p->log->start_offset;
}
