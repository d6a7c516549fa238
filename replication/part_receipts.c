#include "replication/part_receipts.h"

#include "base/fund.h"
#include "base/log.h"
#include "replication/part_impl.h"

#include <errno.h>

/* A receipt is an i32 leader epoch and an i64 end offset. */
#define END_AT 4U
#define RECEIPT_LEN 12U
#define RECEIPTS_LEN_MAX (256U * RECEIPT_LEN)

struct part_receipts {
	uint32_t loss_cnt; /* parts_loss_cnt() after the last loss in this partition */
	uint32_t len;
	char bytes[]; /* oldest first */
};

static int32_t epoch_of(const char *receipt)
{
	return (int32_t)le32_load(receipt);
}

static int64_t end_of(const char *receipt)
{
	return (int64_t)le64_load(receipt + END_AT);
}

static void drop_oldest(struct part_receipts *r, uint32_t len)
{
	r->len -= len;
	memmove(r->bytes, r->bytes + len, r->len);
}

void receipts_add(struct be_partition *p, int32_t epoch, int64_t end)
{
	struct part_receipts *r = p->receipts ?: fund_calloc(1, sizeof(*r));
	char *last = r->len ? r->bytes + r->len - RECEIPT_LEN : NULL;

	if (last && epoch_of(last) == epoch) {
		end = MAX(end, end_of(last));
	} else {
		if (r->len == RECEIPTS_LEN_MAX)
			drop_oldest(r, RECEIPT_LEN);
		p->receipts = r = fund_realloc(r, 1, sizeof(*r) + r->len + RECEIPT_LEN);
		last = r->bytes + r->len;
		r->len += RECEIPT_LEN;
	}
	le32_store(last, (uint32_t)epoch);
	le64_store(last + END_AT, (uint64_t)end);
}

struct word receipts_to_verify(const struct be_partition *p, int32_t epoch)
{
	const struct part_receipts *r = p->receipts;

	if (!r || (r->len == RECEIPT_LEN && epoch_of(r->bytes) == epoch))
		return (struct word){ 0 };
	return (struct word){ r->bytes, r->len };
}

static int take_head(void *ret, const struct batch_head *head)
{
	*(struct batch_head *)ret = *head;
	return 1;
}

/* Returns 1 if the log ends before the record, or a later leader has written another one there. The
 * same applies if corruption hides the answer. A deleted or compacted record does not count. */
static int is_lost(struct plog *log, int32_t epoch, int64_t end)
{
	struct batch_head head;
	int r;

	if (end > log->next_offset)
		return 1;
	if (end <= log->start_offset)
		return 0;
	r = plog_walk_heads(log, end - 1, take_head, &head);
	if (r <= 0)
		return r == -EIO ? 1 : r;
	return head.base_offset < end && head.leader_epoch > epoch;
}

int receipts_count_lost(struct be_partition *p, struct word receipts)
{
	int cnt = 0, r = 0;
	bool could_block;

	if (receipts.len % RECEIPT_LEN || receipts.len > (size_t)RECEIPTS_LEN_MAX)
		return -EBADMSG;
	could_block = part_may_block(p->topic->all, true);
	for (size_t pos = 0; r >= 0 && pos < receipts.len; pos += RECEIPT_LEN) {
		r = is_lost(p->log, epoch_of(receipts.text + pos), end_of(receipts.text + pos));
		cnt += r > 0;
	}
	part_may_block(p->topic->all, could_block);
	return r < 0 ? r : cnt;
}

void receipts_on_verified(struct be_partition *p, struct word receipts, bool has_loss)
{
	struct part_receipts *r = p->receipts;
	uint32_t len = 0;

	/* Later appends may have raised the last receipt, or added some. */
	while (len < r->len && len < receipts.len &&
	       !memcmp(r->bytes + len, receipts.text + len, RECEIPT_LEN))
		len += RECEIPT_LEN;
	drop_oldest(r, len);
	if (!has_loss)
		return;
	r->loss_cnt = ++p->topic->all->loss_cnt;
	LOG_AT(LOG_WARN, p->topic->name, 0,
	       "partition %u has lost records that this mount had acknowledged", p->number);
}

uint32_t parts_loss_cnt(const struct parts *all)
{
	return all ? all->loss_cnt : 0;
}

bool part_has_loss_since(const struct be_partition *p, uint32_t loss_cnt)
{
	return p->receipts && p->receipts->loss_cnt > loss_cnt;
}
