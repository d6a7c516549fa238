/* Adds batches to a range and to its sequence table. Runs in a helper thread. */
#include "daemon/tiering/tiering_upload.h"

#include "store/replica/copy.h"

static int apply_batches(struct upload *u)
{
	struct copy_reader reader;
	int r = copy_reader_init(&reader, u->export.data, u->export.len);

	while (!r && (r = copy_reader_next(&reader)) == 1) {
		if (reader.head.base_offset >= u->builder.range.span.end)
			return 0;
		r = sequences_put(&u->senders, &reader.head, u->used_ms);
	}
	return r;
}

void upload_clip_gap(struct upload *u)
{
	struct copy_reader r;

	if (copy_reader_init(&r, u->export.data, u->export.len) || !r.is_cleaned ||
	    (copy_reader_next(&r) == 1 ? r.head.base_offset : r.next) < u->target)
		return;
	tier_export_gap(&u->export,
			&(struct tier_span){ r.from, u->target, .end_pos = u->target_pos });
}

int upload_add(struct upload *u)
{
	int r = tier_builder_add(&u->builder, u->export.data, u->export.len, u->target);

	if (!r)
		r = apply_batches(u);
	u->senders.offset = MAX(u->senders.offset, u->builder.range.span.end);
	return r;
}

int upload_finish_range(struct upload *u)
{
	struct buf table = { 0 };
	int r;

	u->expiry.broker_offset += u->builder.range.span.end;
	sequences_expire(&u->senders, &u->expiry);
	sequences_encode(&u->senders, u->in.job.owner.topic_id, &table);
	u->builder.appended_ms = u->used_ms;
	r = buf_err(&table);
	if (!r)
		r = tier_builder_finish(&u->builder, table.data, table.len, &u->stamp);
	buf_fini(&table);
	return r;
}
