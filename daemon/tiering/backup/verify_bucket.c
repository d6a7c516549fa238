/* `topicfs verify URL` downloads and decodes every object that a snapshot names. */
#include "daemon/config/commands.h"
#include "daemon/tiering/backup/backup.h"

#include <errno.h>
#include <stdio.h>

struct totals {
	uint64_t range_cnt, record_cnt, fault_cnt;
};

static int check_range(void *ctx, const struct backup_part *p, const struct tier_entry *range,
		       const struct buf *object)
{
	const struct tier_frame *senders = &range->sequences;
	uint64_t seed = tier_seed(&p->owner);
	struct totals *totals = ctx;
	struct buf table = { 0 };
	int r = (uint64_t)senders->pos + senders->len <= object->len ? 0 : -EBADMSG;

	if (tier_is_placeholder(range)) {
		if (range->span.end <= p->extent.start)
			return 0;
		printf("%s-%u: the records at offsets %lld to %lld are lost\n", p->topic->name,
		       p->owner.partition, (long long)MAX(range->span.start, p->extent.start),
		       (long long)range->span.end - 1);
		totals->fault_cnt++;
		return 0;
	}
	if (!r && senders->len)
		r = tier_sequences_decode(seed, range, object->data + senders->pos, senders->len,
					  &table);
	buf_fini(&table);
	if (r == -ENOMEM)
		return backup_fail(r, "out of memory");
	for (uint32_t i = 0; !r && i < range->block_cnt; i++) {
		struct tier_decoded d = { 0 };

		r = backup_decode_block(p, &range->blocks[i], object, &d);
		tier_decoded_fini(&d);
	}
	totals->range_cnt += !r;
	totals->record_cnt += r ? 0 : (uint64_t)range->span.record_cnt;
	return r;
}

static void count_fault(void *totals, const struct backup_part *p)
{
	((struct totals *)totals)->fault_cnt++;
}

/* Names the topics whose new records are not uploaded, and returns their number. */
static unsigned report_topics(const struct metadata *md)
{
	const struct metadata_topic *t;
	unsigned cnt = 0;

	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)); i++) {
		const enum tier_use use = metadata_tier_use(md, t);

		if (use == TIER_USED || use == TIER_INTERNAL)
			continue;
		printf("%s: %s not in the store, because the topic %s\n", t->name,
		       t->remote ? "newer records are" : "its records are",
		       use == TIER_OPTED_OUT ? "has opted out" : "does not use tiered storage");
		cnt++;
	}
	return cnt;
}

int cmd_verify_bucket(const struct backup_options *options, const struct config *config)
{
	struct totals totals = { 0 };
	const struct backup_visitor v = { .ctx = &totals,
					  .on_range = check_range,
					  .on_fault = count_fault };
	struct backup b;
	int r = backup_open(&b, config);

	if (!r)
		r = backup_load(&b, options->snapshot);
	if (!r) {
		const unsigned absent_cnt = report_topics(b.md);

		r = backup_scan(&b, &v);
		if (!r && totals.fault_cnt)
			r = -EBADMSG;
		printf("%s: %llu records in %llu ranges are intact%s", b.bucket->url,
		       (unsigned long long)totals.record_cnt, (unsigned long long)totals.range_cnt,
		       r == -EBADMSG ? ", and other objects are not"
		       : r	     ? "; the rest was not checked"
				     : "");
		if (absent_cnt)
			printf("; topics that are not backed up: %u", absent_cnt);
		putchar('\n');
	}
	backup_close(&b);
	if (fflush(stdout) || ferror(stdout))
		r = backup_fail(-EIO, "cannot write the report");
	return r == -EBADMSG ? 1 : r ? 2 : 0;
}
