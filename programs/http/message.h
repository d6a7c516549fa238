/*
 * Converts records between the HTTP API and the mount's json format. Numbers and objects are
 * forwarded byte for byte.
 *
 *	{"key":"k","value":{"n":1.10},"headers":{"h":"x"},"partition":null,"timestamp":null}
 *	                                                     sent by a client
 *	{"topic":"t","partition":0,"offset":7,"timestamp":"2026-02-02T10:30:00.123Z","key":"k",
 *	 "value":{"n":1.10},"headers":{"h":"x"}}             returned to a client
 *
 * A record's value is bytes. If the whole value is a JSON object or array, it is returned as that
 * object or array. Any other value is returned as a string, or as "value_base64" if it is not valid
 * UTF-8.
 */
#ifndef TOPICFS_HTTP_MESSAGE_H
#define TOPICFS_HTTP_MESSAGE_H

#include "lib/record/json_scan.h"
#include "shared/client/refusal.h"

#include <stdint.h>

/* A missing field has the type SCAN_NULL. The texts are borrowed from the request body. */
struct message {
	struct scan_value value, key, headers, timestamp, partition;
	bool is_value_base64, is_key_base64;
	bool is_value_raw; /* value.text is the bytes to store, and has no newline */
};

/* Parses the next value of s as a message. Returns false with the error in *r. number identifies
 * the message in errors, starting at 1. It is 0 if the request has a single message. */
bool message_parse(struct scan *s, uint32_t number, struct message *ret, struct refusal *r);

/* Whether the message has only a value that can be written unchanged as a plain line. */
bool message_is_line(const struct message *m);
void message_put_line(const struct message *m, struct buf *out);
/* Appends the message as a line in the mount's json format, addressed to this partition. If
 * is_encoded, the line is for the jsonl format. */
void message_put_json(const struct message *m, uint32_t partition, bool is_encoded,
		      struct buf *out);

/* Appends a value's source text, or null if v is NULL. */
void message_put_text(const struct scan_value *v, struct buf *out);

/* The partition, offset and timestamp of a stored record. */
struct place {
	uint32_t partition;
	int64_t offset, timestamp_ms;
};

/* Parses the acknowledgement of a write, or a record. Returns false if the line is malformed. */
bool place_parse(const char *line, size_t len, struct place *ret);
/* Appends a time as an RFC 3339 string. */
void message_put_time(struct buf *out, int64_t timestamp_ms);
/* Converts a line in the mount's json format, or if is_decoded in jsonl, to a message for a client
 * and appends it. Returns false if the line is malformed. */
bool message_put_given(const char *line, size_t len, bool is_decoded, struct buf *out,
		       struct place *ret);

#endif
