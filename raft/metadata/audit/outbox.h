/*
 * The outbox: the audit records that are not yet known to be safe in the audit topic. It is part of
 * the replicated metadata. Records are numbered consecutively from 1.
 *
 * A later release may word a record differently, so no decision depends on the text. The size of
 * the outbox is the sum of *weights*, which depend only on the commands.
 *
 * Encoding: u64 number of the first record, u32 count, and for each record u32 weight, i64 time,
 * u32 length and the text.
 */
#ifndef TOPICFS_METADATA_AUDIT_OUTBOX_H
#define TOPICFS_METADATA_AUDIT_OUTBOX_H

#include "lib/base/buf.h"

struct audit_record {
	int64_t time_ms;
	uint32_t weight, len;
	char text[];
};

/* A zeroed struct is empty. */
struct audit_outbox {
	uint64_t trimmed_cnt; /* the records that have left it */
	uint64_t weight;
	struct audit_record **v; /* owned */
	uint32_t cnt, cap;
};

void audit_outbox_fini(struct audit_outbox *o);
/* The number of the record v[idx]. With idx == cnt, that of the next record. */
static inline uint64_t audit_outbox_seq(const struct audit_outbox *o, uint32_t idx)
{
	return o->trimmed_cnt + 1 + idx;
}
/* Copies the text. It stops the process if there is no memory. */
void audit_outbox_put(struct audit_outbox *o, int64_t time_ms, uint32_t weight, const void *text,
		      uint32_t len);
/* Removes the records with lower numbers. */
void audit_outbox_trim(struct audit_outbox *o, uint64_t end_seq);
/*
 * The index of the first record that the topic lacks, given the topic's last record. If that record
 * is not in the outbox, the topic lacks all. The time tells apart two records with one number,
 * which exist after the metadata was restored from an older backup than the topic.
 */
uint32_t audit_outbox_resume(const struct audit_outbox *o, uint64_t last_seq, int64_t last_ms);

void audit_outbox_encode(const struct audit_outbox *o, struct buf *out);
/* Fills an empty outbox. Errors stick in the cursor. */
void audit_outbox_decode(struct cursor *c, struct audit_outbox *o);

#endif
