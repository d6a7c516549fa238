#include "lib/record/letter.h"

#include "lib/base/name.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>

#define COPY_GROUP "redrive.group"
#define COPY_TIMESTAMP "redrive.timestamp"
#define COPY_COUNT "redrive.count"

/* Returns false at the end. A null value has a NULL text. */
static bool next_header(struct cursor *in, struct word *ret_name, struct word *ret_value)
{
	uint32_t name_len, value_len;
	const uint8_t *name, *value;

	if (!cur_left(in) || record_header_next(in, &name, &name_len, &value, &value_len))
		return false;
	*ret_name = (struct word){ (const char *)name, name_len };
	*ret_value = value_len == RECORD_NULL ? (struct word){}
					      : (struct word){ (const char *)value, value_len };
	return true;
}

/* Returns -1 unless the text is a number up to max. */
static int64_t number_of(struct word text, uint64_t max)
{
	uint64_t number;

	return word_parse_uint(text, max, &number) ? -1 : (int64_t)number;
}

struct word record_last_header(const struct record *rec, const char *name)
{
	struct word found = {}, next, value;
	struct cursor in = cur_of(rec->headers, rec->headers_len);

	while (next_header(&in, &next, &value))
		if (word_is(next, name))
			found = value.len ? value : word_of("");
	return found;
}

static void note_origin(struct word name, struct word value, struct letter_origin *o)
{
	if (word_is(name, "dlq.partition"))
		o->partition = (uint32_t)number_of(value, UINT32_MAX);
	else if (word_is(name, "dlq.offset"))
		o->offset = number_of(value, INT64_MAX);
	else if (word_is(name, "dlq.timestamp"))
		o->timestamp_ms = number_of(value, INT64_MAX);
	else if (word_is(name, "dlq.group") && value.len && value.len <= GROUP_NAME_MAX)
		snprintf(o->group, sizeof(o->group), "%.*s", (int)value.len, value.text);
}

int letter_unwrap(const struct record *letter, struct buf *headers,
		  struct letter_origin *ret_origin, struct record *ret)
{
	struct word name, value, topic = {};
	size_t own_len = 0;
	struct cursor in;

	/* The record may have such a header of its own, or from an earlier rejection. */
	cur_init(&in, letter->headers, letter->headers_len);
	for (size_t pos = 0; next_header(&in, &name, &value); pos = in.pos) {
		if (word_is(name, "dlq.topic")) {
			topic = value;
			own_len = pos;
		}
	}
	if (!topic.len || topic_name_check_len(topic.text, topic.len))
		return -ENOMSG;
	*ret_origin =
		(struct letter_origin){ .partition = UINT32_MAX, .offset = -1, .timestamp_ms = -1 };
	snprintf(ret_origin->topic, sizeof(ret_origin->topic), "%.*s", (int)topic.len, topic.text);
	buf_reset(headers);
	cur_init(&in, letter->headers, letter->headers_len);
	for (size_t pos = 0; next_header(&in, &name, &value); pos = in.pos) {
		if (pos >= own_len && word_starts_with(name, "dlq."))
			note_origin(name, value, ret_origin);
		else if (!word_is(name, COPY_GROUP) && !word_is(name, COPY_TIMESTAMP) &&
			 !word_is(name, COPY_COUNT))
			buf_put(headers, in.data + pos, in.pos - pos);
	}
	*ret = *letter;
	ret->headers = headers->data;
	ret->headers_len = (uint32_t)headers->len;
	ret->timestamp_ms = RECORD_NO_TIMESTAMP;
	return buf_err(headers);
}

static void put_header(struct buf *out, const char *name, const char *value)
{
	record_header_put(out, name, (uint32_t)strlen(name), value, (uint32_t)strlen(value));
}

static void put_number(struct buf *out, const char *name, int64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%lld", (long long)value);
	put_header(out, name, text);
}

int letter_mark_copy(const struct record *letter, const struct letter_origin *origin,
		     struct buf *headers, struct record *copy)
{
	const int64_t cnt = number_of(record_last_header(letter, COPY_COUNT), INT32_MAX);
	const int64_t first_ms = number_of(record_last_header(letter, COPY_TIMESTAMP), INT64_MAX);

	if (*origin->group)
		put_header(headers, COPY_GROUP, origin->group);
	if (first_ms >= 0 || origin->timestamp_ms >= 0)
		put_number(headers, COPY_TIMESTAMP,
			   first_ms >= 0 ? first_ms : origin->timestamp_ms);
	put_number(headers, COPY_COUNT, MAX(cnt, 0) + 1);
	copy->headers = headers->data;
	copy->headers_len = (uint32_t)headers->len;
	return buf_err(headers);
}

bool letter_is_from(const struct record *letter, const char *topic, int64_t end)
{
	struct word name, value;
	bool is_topic = false;
	struct cursor in = cur_of(letter->headers, letter->headers_len);

	while (next_header(&in, &name, &value)) {
		if (word_is(name, "dlq.topic"))
			is_topic = value.len && word_is(value, topic);
		else if (is_topic && word_is(name, "dlq.offset") &&
			 number_of(value, INT64_MAX) < end)
			return true;
	}
	return false;
}
