#include "daemon/offline/dump_batch.h"

static void put_number(struct buf *b, const char *name, int64_t v)
{
	buf_printf(b, ",\"%s\":%lld", name, (long long)v);
}

static void put_attributes(struct buf *b, uint16_t attr)
{
	static const char *const NAMES[] = { "plain",	"log_append_time", "transactional",
					     "control", "compressed",	   "mirrored",
					     "skip" };
	const char *comma = "";

	buf_put_str(b, ",\"attributes\":[");
	for (unsigned i = 0; i < ARRAY_CNT(NAMES); i++) {
		if (!(attr >> i & 1))
			continue;
		buf_printf(b, "%s\"%s\"", comma, NAMES[i]);
		comma = ",";
	}
	buf_put_u8(b, ']');
}

void dump_batch_fields(struct buf *b, const struct batch_head *h, bool values_ok)
{
	put_number(b, "meta_pos", (int64_t)h->meta_pos);
	put_number(b, "total_len", h->total_len);
	put_number(b, "base_offset", h->base_offset);
	put_number(b, "count", h->cnt);
	put_number(b, "plain_pos", (int64_t)h->plain_pos);
	put_number(b, "data_pos", (int64_t)h->data_pos);
	put_number(b, "data_len", h->data_len);
	put_attributes(b, h->attr);
	put_number(b, "base_timestamp", h->base_ts_ms);
	put_number(b, "max_timestamp", h->max_ts_ms);
	put_number(b, "leader_epoch", h->leader_epoch);
	put_number(b, "producer_id", h->producer_id);
	put_number(b, "producer_epoch", h->producer_epoch);
	put_number(b, "base_sequence", h->base_sequence);
	buf_printf(b, ",\"values_hash\":\"%016llx\",\"crc_ok\":%s",
		   (unsigned long long)h->values_hash, values_ok ? "true" : "false");
	if (h->attr & BATCH_COMPRESSED) {
		put_number(b, "plain_len", h->plain_len);
		put_number(b, "codec", h->codec);
	}
	if (h->attr & BATCH_MIRRORED)
		put_number(b, "source_epoch", h->source_epoch);
}
