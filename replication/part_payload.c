/* Chooses the form in which an append is stored in the local log. */
#include "replication/part_replica.h"

bool part_keeps_compressed(const struct be_partition *p, unsigned codec)
{
	return p->topic->kept_codecs >> codec & 1;
}

int part_store_payload(struct be_partition *p, const struct part_payload *what, uint32_t skipped,
		       uint32_t cnt, const struct plog_producer *producer,
		       struct plog_appended *ret)
{
	struct parts *all = p->topic->all;
	int64_t now_ms = all->events.now_ms(all->events.ctx);
	const struct compressed *batch = what->batch;
	struct expansion x = { 0 };
	int r;

	PRE(skipped < cnt && (!batch || batch->cnt == cnt));
	if (batch && !skipped && !what->is_unchecked &&
	    part_keeps_compressed(p, compressed_codec(batch->bytes.text))) {
		r = store_append_compressed(all->store, p->log, now_ms, batch, producer, ret);
	} else {
		r = batch ? compressed_records(&x, batch) : 0;
		if (!r)
			r = store_append_records(all->store, p->log, now_ms,
						 (batch ? x.recs : what->recs) + skipped,
						 cnt - skipped, producer, ret);
		expansion_fini(&x);
	}
	if (!r)
		p->bytes_in += p->log->end_pos - ret->pos - (cnt - skipped);
	return r;
}
