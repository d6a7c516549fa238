/*
 * Passes the receipts (replication/append/part_receipts.h) of a JSON producer to its next
 * coordinator.
 *
 * The size of a JSON producer does not show a loss in one of its partitions. Its record therefore
 * has a receipt for each partition and leader epoch with lines that were not synced yet. The record
 * keeps the lines themselves until it has their receipts.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "replication/append/part_receipts.h"

#include <errno.h>

/* Beyond this many receipts and two per partition, the next coordinator reports a loss. */
#define SPARE_CNT 256U

struct producer_receipt {
	uint32_t partition;
	int32_t first_epoch, epoch;
	int64_t end;
	uint64_t pos; /* a sync that begins at this position or later covers the receipt */
};

static struct producer_receipt *receipt_at(const struct producer *p, size_t idx)
{
	struct producer_receipt *v = (void *)p->receipts.data;

	return idx < p->receipts.len / sizeof(*v) ? &v[idx] : NULL;
}

static int add(struct producer *p, struct producer_receipt r)
{
	struct producer_receipt *old;

	for (size_t i = 0; (old = receipt_at(p, i)); i++) {
		if (old->partition == r.partition && old->epoch == r.epoch) {
			*old = r;
			return 0;
		}
	}
	if (receipt_at(p, SPARE_CNT + 2 * (size_t)p->s.part_cnt)) {
		/* No log reaches this end, and epoch 0 has ended by now. */
		buf_reset(&p->receipts);
		r = (struct producer_receipt){ r.partition, 0, 0, INT64_MAX, r.pos };
	}
	if (buf_reserve(&p->receipts, sizeof(r)))
		return -ENOMEM;
	buf_put(&p->receipts, &r, sizeof(r));
	return 0;
}

/* Reads the encoding of receipts_encode(). */
static bool get(struct cursor *c, struct producer_receipt *ret)
{
	ret->first_epoch = (int32_t)cur_get_le32(c);
	ret->epoch = (int32_t)cur_get_le32(c);
	ret->end = (int64_t)cur_get_le64(c);
	return !c->err;
}

int producers_note_share(struct producer *p, uint32_t partition, int32_t epoch)
{
	const struct be_partition *part = p->topic->parts[partition];
	struct producer_receipt r = { partition, .pos = p->s.at.pos + 1 };
	struct buf encoded = { 0 };
	struct cursor c;
	int err;

	receipts_encode(part, &encoded);
	err = buf_err(&encoded);
	cur_init(&c, encoded.data, encoded.len);
	while (!err && get(&c, &r))
		err = r.epoch >= epoch ? add(p, r) : 0;
	buf_fini(&encoded);
	return err;
}

void producers_put_receipts(const struct producer *p, struct buf *out)
{
	const struct producer_receipt *r;
	struct buf value = { 0 };

	for (size_t i = 0; (r = receipt_at(p, i)); i++) {
		buf_put_le32(&value, r->partition);
		buf_put_le32(&value, (uint32_t)r->first_epoch);
		buf_put_le32(&value, (uint32_t)r->epoch);
		buf_put_le64(&value, (uint64_t)r->end);
	}
	out->err = out->err ?: buf_err(&value);
	if (value.len)
		record_header_put(out, PRODUCER_RECEIPTS_HEADER, strlen(PRODUCER_RECEIPTS_HEADER),
				  value.data, (uint32_t)value.len);
	buf_fini(&value);
}

int producers_get_receipts(struct producer *p, struct cursor *c)
{
	buf_reset(&p->receipts);
	while (p->all->host->cluster && cur_left(c)) {
		struct producer_receipt r = { cur_get_le32(c), .pos = p->s.at.pos };

		if (!get(c, &r))
			break;
		if (r.partition < p->topic->part_cnt && r.epoch >= 0 && r.end > 0)
			buf_put(&p->receipts, &r, sizeof(r));
	}
	p->has_inherited = p->receipts.len;
	return buf_err(&p->receipts);
}

/* The mount gets the receipts only now, because the fsync of another file could consume the loss
 * before the producer's file is open here. */
uint64_t be_producer_begin_sync(struct be_producer *be)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	const struct producer_receipt *r;

	for (size_t i = 0; p->has_inherited && !p->is_gone && (r = receipt_at(p, i)); i++)
		receipts_add(p->topic->parts[r->partition], r->first_epoch, r->epoch, r->end);
	p->has_inherited = false;
	return p->s.at.pos;
}

void be_producer_on_synced(struct be_producer *be, uint64_t pos, bool is_verified)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	struct producer_receipt *r;

	for (size_t i = 0; !p->is_gone && (r = receipt_at(p, i));) {
		int32_t epoch = part_leader_epoch(p->topic->parts[r->partition]);

		if (r->pos > pos || (!is_verified && r->epoch != epoch)) {
			i++;
			continue;
		}
		p->receipts.len -= sizeof(*r);
		memmove(r, p->receipts.data + p->receipts.len, sizeof(*r));
		producers_set_dirty(p->all, p);
	}
}
