/*
 * One record on its way between a client and the mount's json format, both ways. Numbers and
 * objects are handed on as they are written:
 *
 *	{"key":"k","value":{"n":1.10},"headers":{"h":"x"},"partition":null,"timestamp":null}
 *	                                                     what a client sends
 *	{"topic":"t","partition":0,"offset":7,"timestamp":"2026-02-02T10:30:00.123Z","key":"k",
 *	 "value":{"n":1.10},"headers":{"h":"x"}}             what a client is given
 *
 * A record holds bytes. Those that are the text of an object or an array, from the first byte to
 * the last, are given as that object or array, all others as a string ("value_base64" where they
 * are not UTF-8).
 */
#ifndef TOPICFS_HTTP_MESSAGE_H
#define TOPICFS_HTTP_MESSAGE_H

#include "gateway/client/refusal.h"
#include "gateway/client/scan.h"

#include <stdint.h>

/* What is absent has the type SCAN_NULL. Texts are borrowed from the body. */
struct message {
	struct scan_value value, key, headers, timestamp, partition;
	bool is_value_base64, is_key_base64;
};

/* The next value of s. False with a sentence; number (from 1) is for that, 0: there is one only. */
bool message_parse(struct scan *s, uint32_t number, struct message *ret, struct refusal *r);

/* Whether the record is a value alone, and a line in the mount as it stands. */
bool message_is_line(const struct message *m);
void message_put_line(const struct message *m, struct buf *out);
/* As a line of the mount's json format, for this partition. */
void message_put_json(const struct message *m, uint32_t partition, struct buf *out);

/* Appends a value as it was written; NULL: null. */
void message_put_text(const struct scan_value *v, struct buf *out);

/* Where a record stands, from a line of the mount's json format. */
struct place {
	uint32_t partition;
	int64_t offset, timestamp_ms;
};

/* Reads an answer to a write. False where it is none. */
bool place_parse(const char *line, size_t len, struct place *ret);
/* Appends a time as a string of RFC 3339. */
void message_put_time(struct buf *out, int64_t timestamp_ms);
/* Appends what a client is given for a line of the mount's json format. False where it is none. */
bool message_put_given(const char *line, size_t len, struct buf *out, struct place *ret);

#endif
