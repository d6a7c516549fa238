/*
 * The jsonl format: records as lines of JSON, with decoded keys and values
 * (docs/reference/record-formats.md).
 *
 *   {"topic":"orders","partition":0,"offset":7,"timestamp":1770028200123,
 *    "key":"anna","key_json":{},"key_base64":"",
 *    "value":{"n":2},"value_text":"","value_base64":"","headers":{},"headers_text":""}
 *
 * Data tools infer a column's type from the first rows. DuckDB then rejects a field that it has not
 * seen, and polars rejects a value in a column that was always null. Every line therefore has every
 * field, each field has one type, and an unused field is empty instead of null.
 */
#ifndef TOPICFS_RECORD_JSONL_H
#define TOPICFS_RECORD_JSONL_H

#include "lib/record/json.h"

/* Initialize the other fields to zero. */
struct jsonl_writer {
	/* Appends the plain JSON of a key or value that starts with a schema id. Returns -ENOMEM,
	 * or another errno if the bytes cannot be decoded. NULL: nothing can be decoded. */
	int (*decode)(struct jsonl_writer *w, const void *data, size_t len, struct buf *out);
	/* Counts the texts in braces that could not be embedded as they are. A caller that renders
	 * records again, and compares the result, may set skips_scan if they added nothing to it.
	 */
	uint64_t irregular_cnt;
	bool skips_scan;

	struct buf decoded, scratch; /* owned */
	/* The text before the offset and after it, as of the last record. */
	struct buf before, after; /* owned */
	const char *topic;	  /* only compared; the name must not change */
	uint32_t partition;
	int64_t timestamp_ms;
};

void jsonl_writer_fini(struct jsonl_writer *w);
/* Appends the record and a newline. If out of memory, sets the error of `out`. */
void jsonl_put_record(struct jsonl_writer *w, struct buf *out, const char *topic,
		      uint32_t partition, const struct record *r);

/* Whether the bytes start with a zero byte and a schema id, as Kafka's serializers write them. */
static inline bool jsonl_is_packed(const uint8_t *data, size_t len)
{
	return len >= 5 && !data[0];
}

/* Like json_get_record(), but also accepts the fields that jsonl_put_record() adds. */
MUST_CHECK int jsonl_get_record(const void *line, size_t len, struct buf *arena,
				struct json_record *ret_record, char *err, size_t err_len);

#endif
