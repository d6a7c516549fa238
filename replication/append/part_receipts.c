#include "replication/append/part_receipts.h"

#include "lib/base/fund.h"
#include "lib/base/log.h"
#include "replication/part_impl.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

/* An encoded receipt is an i32 first epoch, an i32 last epoch and an i64 end offset. */
#define EPOCH_AT 4U
#define END_AT 8U
#define RECEIPT_LEN 16U
#define RECEIPT_CNT_MAX 256U
/* An entry with this epoch is a partition's doubt: `end` is 1 if a restart may lose records. */
#define DOUBT_EPOCH (-1)
#define TABLE_MAGIC 0x7374706965636572ULL

struct receipt {
	uint64_t topic; /* its serial, which is stored last; 0: the entry is free */
	uint32_t partition;
	int32_t first_epoch, epoch;
	union {
		int32_t safe_epoch; /* no election up to this epoch can have lost the record */
		uint32_t next_free; /* index + 1 */
	};
	int64_t end;
};

/* The receipts in memory that the next process inherits. */
struct receipt_table {
	uint64_t magic;
	uint32_t cap, top;
	uint32_t first_free; /* index + 1 */
	bool has_overflowed; /* some receipts are only in this process */
	struct receipt v[];
};

struct part_receipts {
	uint32_t loss_cnt;    /* parts_loss_cnt() after the last loss in this partition */
	uint32_t promise_cnt; /* see receipts_promise() */
	bool has_loss;	      /* no fsync has reported it yet */
	struct receipt *doubt;
	uint32_t cnt;
	struct receipt **v;
};

/* ---- Memory ---- */

static struct receipt *receipt_new(const struct be_partition *p, int32_t epoch)
{
	struct receipt_table *t = p->topic->all->receipts;
	struct receipt *r;

	if (t && t->first_free) {
		r = &t->v[t->first_free - 1];
		t->first_free = r->next_free;
	} else if (t && t->top < t->cap) {
		t->v[t->top].topic = 0;
		atomic_signal_fence(memory_order_seq_cst);
		r = &t->v[t->top++];
	} else {
		if (t)
			t->has_overflowed = true;
		r = fund_calloc(1, sizeof(*r));
	}
	*r = (struct receipt){
		.partition = p->number, .first_epoch = -1, .epoch = epoch, .safe_epoch = epoch
	};
	atomic_signal_fence(memory_order_seq_cst);
	r->topic = p->topic->serial;
	return r;
}

static bool is_in_table(const struct receipt_table *t, const struct receipt *r)
{
	return t && (uintptr_t)r - (uintptr_t)t->v < t->cap * sizeof(*r);
}

static void release_entry(struct receipt_table *t, struct receipt *r)
{
	r->topic = 0;
	r->next_free = t->first_free;
	t->first_free = (uint32_t)(r - t->v) + 1;
}

static void receipt_free(const struct be_partition *p, struct receipt *r)
{
	if (is_in_table(p->topic->all->receipts, r))
		release_entry(p->topic->all->receipts, r);
	else
		free(r);
}

static struct part_receipts *receipts_of(struct be_partition *p)
{
	if (!p->receipts)
		p->receipts = fund_calloc(1, sizeof(*p->receipts));
	return p->receipts;
}

static struct receipt *push(struct part_receipts *own, struct receipt *r)
{
	own->v = fund_realloc(own->v, own->cnt + 1, sizeof(struct receipt *));
	own->v[own->cnt++] = r;
	return r;
}

static void drop(struct be_partition *p, uint32_t idx)
{
	struct part_receipts *own = p->receipts;

	receipt_free(p, own->v[idx]);
	own->v[idx] = own->v[--own->cnt];
}

void receipts_free(struct be_partition *p)
{
	struct part_receipts *own = p->receipts;

	if (!own)
		return;
	while (own->cnt)
		drop(p, 0);
	receipt_free(p, own->doubt);
	free(own->v);
	free(own);
	p->receipts = NULL;
}

void parts_keep_receipts(struct parts *all, void *memory, size_t len,
			 struct be_topic *(*by_serial)(void *ctx, uint64_t serial), void *ctx)
{
	struct receipt_table *t = all->receipts = memory;

	if (t->magic != TABLE_MAGIC) {
		*t = (struct receipt_table){ .cap = (uint32_t)((len - sizeof(*t)) /
							       sizeof(*t->v)) };
		atomic_signal_fence(memory_order_seq_cst);
		t->magic = TABLE_MAGIC;
	}
	if (t->has_overflowed)
		all->general_loss_cnt = ++all->loss_cnt;
	t->has_overflowed = false;
	t->first_free = 0;
	for (struct receipt *r = t->v; r < t->v + t->top; r++) {
		const struct be_topic *topic = r->topic && r->end ? by_serial(ctx, r->topic) : NULL;
		struct part_receipts *own;

		if (!topic || r->partition >= topic->part_cnt) {
			release_entry(t, r);
			continue;
		}
		own = receipts_of(topic->parts[r->partition]);
		if (r->epoch != DOUBT_EPOCH) {
			push(own, r);
			continue;
		}
		receipt_free(topic->parts[r->partition], own->doubt);
		own->doubt = r;
		own->has_loss = true;
	}
}

/* ---- The sender ---- */

static void save_doubt(struct be_partition *p)
{
	struct part_receipts *own = p->receipts;

	if (!own->doubt)
		own->doubt = receipt_new(p, DOUBT_EPOCH);
	own->doubt->end = own->has_loss || own->promise_cnt;
}

static void note_loss(struct be_partition *p)
{
	p->receipts->has_loss = true;
	save_doubt(p);
}

void receipts_promise(struct be_partition *p)
{
	receipts_of(p)->promise_cnt++;
	save_doubt(p);
}

void receipts_end_promise(struct be_partition *p, bool is_broken)
{
	PRE(p->receipts->promise_cnt);
	p->receipts->promise_cnt--;
	p->receipts->has_loss |= is_broken;
	save_doubt(p);
}

/* Returns own->cnt if the epoch has no receipt. */
static uint32_t find(const struct part_receipts *own, int32_t epoch)
{
	for (uint32_t i = own->cnt; i-- > 0;)
		if (own->v[i]->epoch == epoch)
			return i;
	return own->cnt;
}

void receipts_add(struct be_partition *p, int32_t first_epoch, int32_t epoch, int64_t end)
{
	struct part_receipts *own = receipts_of(p);
	uint32_t idx = find(own, epoch);
	struct receipt *r = idx < own->cnt ? own->v[idx] : NULL;

	if (!r && own->cnt >= RECEIPT_CNT_MAX) {
		note_loss(p);
		drop(p, 0);
	}
	if (!r)
		r = push(own, receipt_new(p, epoch));
	if (end <= r->end)
		return;
	/* Epochs never fall within a log, so the old first epoch is also valid for the new end. */
	r->end = end;
	atomic_signal_fence(memory_order_seq_cst);
	r->first_epoch = MAX(r->first_epoch, first_epoch);
}

void receipts_on_election(struct be_partition *p, int32_t old_epoch, int32_t epoch, bool may_lose)
{
	if (!p->receipts || may_lose || epoch != old_epoch + 1)
		return;
	for (uint32_t i = 0; i < p->receipts->cnt; i++)
		if (p->receipts->v[i]->safe_epoch == old_epoch)
			p->receipts->v[i]->safe_epoch = epoch;
}

bool receipts_are_due(const struct be_partition *p, int32_t epoch)
{
	const struct part_receipts *own = p->receipts;

	return own && own->cnt && (own->cnt > 1 || own->v[0]->epoch != epoch);
}

void receipts_encode(const struct be_partition *p, struct buf *out)
{
	for (uint32_t i = 0; p->receipts && i < MIN(p->receipts->cnt, RECEIPT_CNT_MAX); i++) {
		const struct receipt *r = p->receipts->v[i];

		buf_put_le32(out, (uint32_t)r->first_epoch);
		buf_put_le32(out, (uint32_t)r->epoch);
		buf_put_le64(out, (uint64_t)r->end);
	}
}

static struct receipt decode(const char *bytes)
{
	return (struct receipt){ .first_epoch = (int32_t)le32_load(bytes),
				 .epoch = (int32_t)le32_load(bytes + EPOCH_AT),
				 .end = (int64_t)le64_load(bytes + END_AT) };
}

void receipts_on_verified(struct be_partition *p, struct word receipts, int32_t epoch,
			  unsigned verdict)
{
	const struct part_receipts *own = p->receipts;

	if (verdict & RECEIPT_LOST)
		note_loss(p);
	for (size_t pos = 0; pos < receipts.len; pos += RECEIPT_LEN) {
		const struct receipt verified = decode(receipts.text + pos);
		uint32_t idx = find(own, verified.epoch);

		if (verdict != RECEIPT_CHECKED && idx < own->cnt && own->v[idx]->safe_epoch < epoch)
			note_loss(p);
		/* A later append may have raised it. */
		if (idx < own->cnt && own->v[idx]->end == verified.end)
			drop(p, idx);
	}
}

uint32_t parts_loss_cnt(const struct parts *all)
{
	return all ? all->loss_cnt : 0;
}

bool part_has_loss(const struct be_partition *p, uint32_t loss_cnt)
{
	const struct part_receipts *own = p->receipts;

	return (own && (own->has_loss || own->loss_cnt > loss_cnt)) ||
	       p->topic->all->general_loss_cnt > loss_cnt;
}

bool part_take_loss(struct be_partition *p, uint32_t loss_cnt)
{
	struct part_receipts *own = p->receipts;

	if (own && own->has_loss) {
		own->loss_cnt = ++p->topic->all->loss_cnt;
		own->has_loss = false;
		save_doubt(p);
		LOG_AT(LOG_WARN, p->topic->name, 0,
		       "partition %u may have lost records that this mount had acknowledged",
		       p->number);
	}
	return part_has_loss(p, loss_cnt);
}

/* ---- The leader ---- */

static int take_head(void *ret, const struct batch_head *head)
{
	*(struct batch_head *)ret = *head;
	return 1;
}

/* Returns 0 if the log has the record, an enum receipt_verdict, or an error. */
static int check(struct plog *log, struct receipt of)
{
	struct batch_head head;
	int r;

	if (of.end > log->next_offset)
		return RECEIPT_LOST;
	if (of.end <= log->start_offset)
		return RECEIPT_REMOVED;
	r = plog_walk_heads(log, of.end - 1, take_head, &head);
	if (r <= 0)
		return r == -EIO ? RECEIPT_LOST : r ?: RECEIPT_REMOVED;
	if (head.leader_epoch < of.first_epoch)
		return RECEIPT_LOST;
	if (head.leader_epoch <= of.epoch)
		return 0;
	return head.base_offset < of.end ? RECEIPT_LOST : RECEIPT_REMOVED;
}

int receipts_check(struct be_partition *p, struct word receipts)
{
	int verdict = RECEIPT_CHECKED, r = 0;

	if (receipts.len % RECEIPT_LEN || receipts.len / RECEIPT_LEN > RECEIPT_CNT_MAX)
		return -EBADMSG;
	for (size_t pos = 0; r >= 0 && pos < receipts.len; pos += RECEIPT_LEN) {
		r = check(p->log, decode(receipts.text + pos));
		verdict |= MAX(r, 0);
	}
	return r < 0 ? r : verdict;
}
