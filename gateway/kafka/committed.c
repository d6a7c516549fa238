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

static int read_state(struct committed *c)
{
	struct scan_value name, value;
	struct refusal r = { 0 };
	struct scan s;

	if (!mount_read(c->mount, &c->state, &r, "groups/%s/state", c->group))
		return r.err == ENOENT ? 0 : r.err;
	scan_init(&s, c->state.data, c->state.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (!scan_is(&name, "offsets"))
			scan_value(&s, &value);
		else if (scan_open(&s, '{'))
			while (scan_member(&s, &value))
				scan_topic(&s, &value, &c->entries);
	}
	if (!scan_end(&s) || buf_err(&c->entries))
		return EIO;
	if (c->entries.len)
		qsort(c->entries.data, c->entries.len / sizeof(struct entry), sizeof(struct entry),
		      compare);
	return 0;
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
	err = c->lookups == 2 ? read_state(c) : 0;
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
	buf_fini(&c->text);
}
