#include "replication/replica/part_inspect.h"

#include "replication/part_impl.h"
#include "store/replica/sequences_log.h"

/* The bits of a sender's id that hold the epoch; see sequence_client_id(). */
#define EPOCH_MASK ((int64_t)INT16_MAX << SEQUENCE_EPOCH_SHIFT)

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

	PRE(p->log && !p->far);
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
