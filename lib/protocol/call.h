/*
 * One Kafka request and its response. A handler decodes the request and encodes the response field
 * by field, in the order of Apache Kafka's message schemas
 * (clients/src/main/resources/common/message). `if (q->version >= 3)` corresponds to their "3+".
 *
 * Later versions of each message are *flexible*: lengths are varints, and each structure ends with
 * tagged fields (in_tags, out_tags). The functions below handle both encodings.
 *
 * A read past the end returns zero and sets the sticky q->in.err, which closes the connection.
 */
#ifndef TOPICFS_PROTOCOL_CALL_H
#define TOPICFS_PROTOCOL_CALL_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/word.h"

struct call {
	int16_t key, version;
	bool is_flexible;
	struct word client_id;
	struct cursor in;
	struct buf *out;
	void *ctx; /* for the code that handles the request */
};

/* ---- The request ---- */
int8_t in_i8(struct call *q);
int16_t in_i16(struct call *q);
int32_t in_i32(struct call *q);
int64_t in_i64(struct call *q);
/* The result borrows from the request. Its text is NULL for a null value. */
struct word in_text(struct call *q);
struct word in_bytes(struct call *q);
/* Reads a topic ID. */
void in_id(struct call *q, uint8_t ret[16]);
/* Reads the length of an array, or -1 for null. */
int32_t in_cnt(struct call *q);
/* Reads an unsigned varint. */
uint32_t in_varint(struct call *q);
/* Skips the tagged fields. */
void in_tags(struct call *q);

/* The bytes that have not been read yet. */
static inline struct word call_rest(const struct call *q)
{
	return (struct word){ (const char *)q->in.data + q->in.pos, cur_left(&q->in) };
}

/* ---- The response ---- */
void out_i8(struct call *q, int8_t v);
void out_i16(struct call *q, int16_t v);
/* error is an enum kafka_error. */
void out_error(struct call *q, int error);
void out_i32(struct call *q, int32_t v);
void out_i64(struct call *q, int64_t v);
void out_text(struct call *q, struct word w);
/* NULL is encoded as null. */
void out_str(struct call *q, const char *s);
void out_bytes(struct call *q, const void *data, size_t len);
void out_cnt(struct call *q, int32_t cnt);
void out_varint(struct call *q, uint64_t v);
/* Writes an empty set of tagged fields. */
void out_tags(struct call *q);

/* ---- Names ---- */
#define TOPIC_TEXT_LEN (TOPIC_NAME_MAX + 1)
/* Copies a name as a C string. Returns false if the name is invalid. */
MUST_CHECK bool topic_name_of(struct word w, char ret[TOPIC_TEXT_LEN]);
/* Gets a group's name in the mount, which is escaped if the ID is not a valid name there. Returns
 * false if the ID is null or longer than Kafka's strings. */
MUST_CHECK bool group_name_of(struct word w, char ret[TOPIC_TEXT_LEN]);

#endif
