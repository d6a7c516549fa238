/* Checks the expected offset of an append, and chooses the form in which it is stored locally. */
#include "replication/part_replica.h"

#include <errno.h>
#include <stdio.h>

bool part_keeps_compressed(const struct be_partition *p, unsigned codec)
{
	return p->topic->kept_codecs >> codec & 1;
}

int part_check_offset(const struct be_partition *p, int64_t expected_off, struct be_why *why)
{
	int64_t end = p->log->next_offset;

	if (end == expected_off)
		return 0;
	if (end > expected_off) {
		snprintf(why->text, sizeof(why->text),
			 "offset %lld is already taken: read the newer records and try again",
			 (long long)expected_off);
		return -EEXIST;
	}
	snprintf(why->text, sizeof(why->text), "offset %lld is past the end of the log (%lld)",
		 (long long)expected_off, (long long)end);
	return -EDOM;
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
