#include "gateway/kafka/committed.h"

#include "gateway/client/scan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct entry {
	struct word topic; /* topic names need no escapes */
	int64_t partition, offset;
	struct scan_value metadata;
};

static int read_file(struct committed *c, const char *topic, int32_t partition, int64_t *ret_offset,
		     struct word *ret_metadata)
{
	struct refusal r = { 0 };
	struct word line, offset;
	size_t pos = 0;

	buf_reset(&c->text);
	if (!mount_read(c->mount, &c->text, &r, "groups/%s/offsets/%s/%d", c->group, topic,
			partition))
		return r.err == ENOENT ? 0 : r.err;
	if (!text_line(&c->text, &pos, &line) || !text_word(&line, &offset))
		return 0;
	*ret_offset = (int64_t)word_uint(offset);
	if (line.len) /* after the space */
		*ret_metadata = (struct word){ line.text + 1, line.len - 1 };
	return 0;
}

static int compare(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;

	if (x->partition != y->partition)
		return x->partition < y->partition ? -1 : 1;
	if (x->topic.len != y->topic.len)
		return x->topic.len < y->topic.len ? -1 : 1;
	return memcmp(x->topic.text, y->topic.text, x->topic.len);
}

/* {"0":{"offset":7,"metadata":"","timestamp":1},...} */
static void scan_topic(struct scan *s, const struct scan_value *topic, struct buf *entries)
{
	struct scan_value number, name, value;

	scan_open(s, '{');
	while (scan_member(s, &number) && scan_open(s, '{')) {
		struct entry e = {
			.topic = { topic->text, topic->len },
			.partition = (int64_t)word_uint((struct word){ number.text, number.len }),
		};

		while (scan_member(s, &name) && scan_value(s, &value)) {
			if (scan_is(&name, "offset"))
				e.offset =
					(int64_t)word_uint((struct word){ value.text, value.len });
			else if (scan_is(&name, "metadata"))
				e.metadata = value;
		}
		buf_put(entries, &e, sizeof(e));
	}
}

static void scan_offsets(struct scan *s, struct buf *entries)
{
	struct scan_value topic;

	if (scan_open(s, '{'))
		while (scan_member(s, &topic))
			scan_topic(s, &topic, entries);
}

/* [{"topic":"t","partition":0},...] */
static void scan_pending(struct scan *s, struct buf *entries)
{
	struct scan_value name, value;

	scan_open(s, '[');
	while (scan_element(s) && scan_open(s, '{')) {
		struct entry e = { .topic = { "", 0 } };

		while (scan_member(s, &name) && scan_value(s, &value)) {
			struct word text = { value.text, value.len };

			if (scan_is(&name, "topic"))
				e.topic = text;
			else if (scan_is(&name, "partition"))
				e.partition = (int64_t)word_uint(text);
		}
		buf_put(entries, &e, sizeof(e));
	}
}

/* Reads the group's state into `state`, and the sorted entries of one of its fields. */
static int read_state(const struct committed *c, const char *field,
		      void (*scan_field)(struct scan *s, struct buf *entries), struct buf *state,
		      struct buf *entries)
{
	struct scan_value name, value;
	struct refusal r = { 0 };
	struct scan s;

	if (!mount_read(c->mount, state, &r, "groups/%s/state", c->group))
		return r.err == ENOENT ? 0 : r.err;
	scan_init(&s, state->data, state->len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, field))
			scan_field(&s, entries);
		else
			scan_value(&s, &value);
	}
	if (!scan_end(&s) || buf_err(entries))
		return EIO;
	if (entries->len)
		qsort(entries->data, entries->len / sizeof(struct entry), sizeof(struct entry),
		      compare);
	return 0;
}

int committed_read_pending(struct committed *c)
{
	return read_state(c, "pending", scan_pending, &c->pending_state, &c->pending);
}

bool committed_is_pending(const struct committed *c, const char *topic, int32_t partition)
{
	const struct entry key = { .topic = { topic, strlen(topic) }, .partition = partition };

	return c->pending.len &&
	       bsearch(&key, c->pending.data, c->pending.len / sizeof(key), sizeof(key), compare);
}

static bool is_ascii(const struct buf *b)
{
	for (size_t i = 0; i < b->len; i++)
		if (b->data[i] >= 0x80)
			return false;
	return true;
}

int committed_find(struct committed *c, const char *topic, int32_t partition, int64_t *ret_offset,
		   struct word *ret_metadata)
{
	const struct entry key = { .topic = { topic, strlen(topic) }, .partition = partition }, *e;
	int err;

	/* Unlike `state`, this file waits for a transaction that is committing offsets. */
	if (!c->lookups++)
		return read_file(c, topic, partition, ret_offset, ret_metadata);
	err = c->lookups == 2 ? read_state(c, "offsets", scan_offsets, &c->state, &c->entries) : 0;
	if (err || !c->entries.len)
		return err;
	e = bsearch(&key, c->entries.data, c->entries.len / sizeof(key), sizeof(key), compare);
	if (!e)
		return 0;
	buf_reset(&c->text);
	scan_decode(&e->metadata, &c->text);
	/* JSON replaces bytes that are not UTF-8. */
	if (buf_err(&c->text) || !is_ascii(&c->text))
		return read_file(c, topic, partition, ret_offset, ret_metadata);
	*ret_offset = e->offset;
	if (c->text.len)
		*ret_metadata = (struct word){ (const char *)c->text.data, c->text.len };
	return 0;
}

void committed_fini(struct committed *c)
{
	buf_fini(&c->state);
	buf_fini(&c->entries);
	buf_fini(&c->pending_state);
	buf_fini(&c->pending);
	buf_fini(&c->text);
}
