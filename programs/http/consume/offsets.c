#include "programs/http/consume/offsets.h"

#include "lib/base/limits.h"
#include "lib/record/json_text.h"
#include "lib/record/record_wire.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

void offsets_fini(struct offsets *o)
{
	free(o->next);
	*o = (struct offsets){ 0 };
}

void offsets_set(struct offsets *o, uint32_t partition, int64_t next)
{
	uint32_t cnt = o->cnt ? o->cnt : 1;
	int64_t *grown;

	if (partition >= o->cnt) {
		while (cnt <= partition)
			cnt *= 2;
		grown = reallocarray(o->next, cnt, sizeof(*grown));
		if (!grown)
			return;
		o->next = grown;
		while (o->cnt < cnt)
			o->next[o->cnt++] = -1;
	}
	o->next[partition] = next;
}

int64_t offsets_get(const struct offsets *o, uint32_t partition)
{
	return partition < o->cnt ? o->next[partition] : -1;
}

void offsets_put(const struct offsets *o, struct buf *out)
{
	char mark = '{';

	for (uint32_t i = 0; i < o->cnt; i++) {
		if (o->next[i] < 0)
			continue;
		buf_put_u8(out, (uint8_t)mark);
		buf_put_u8(out, '"');
		json_text_put_i64(out, i);
		buf_put(out, "\":", 2);
		json_text_put_i64(out, o->next[i]);
		mark = ',';
	}
	buf_put_str(out, mark == '{' ? "{}" : "}");
}

/* A stale start offset is harmless. A stale end offset would deliver old records as new. */
static bool is_usable(struct word line, struct word state, const char *what)
{
	if (!state.len || word_is(state, "no-quorum"))
		return true;
	return !strcmp(what, "start") && !word_is(text_value(line, what), "-1");
}

static bool read_status(struct offsets *o, const struct mount *m, const char *topic,
			const char *what, int64_t needed, bool takes_stale, struct refusal *r)
{
	struct word line;
	struct buf text = { 0 };
	size_t pos = 0;
	bool good = mount_read(m, &text, r, "topics/%s/status", topic);

	while (good && text_line(&text, &pos, &line)) {
		uint32_t number = (uint32_t)MIN(word_uint(text_value(line, "partition")),
						PARTITION_CNT_MAX - 1);
		struct word state = text_status_state(line);
		const bool is_good = is_usable(line, state, what);

		offsets_set(o, number,
			    is_good || takes_stale ? (int64_t)word_uint(text_value(line, what))
						   : -1);
		if ((needed == OFFSETS_ALL || needed == number) && !is_good)
			good = refuse(r, EHOSTUNREACH, "partition %u of \"%s\" is %.*s", number,
				      topic, (int)state.len, state.text);
	}
	buf_fini(&text);
	return good;
}

bool offsets_read(struct offsets *o, const struct mount *m, const char *topic, const char *what,
		  int64_t needed, struct refusal *r)
{
	return read_status(o, m, topic, what, needed, true, r);
}

bool offsets_read_usable(struct offsets *o, const struct mount *m, const char *topic,
			 const char *what, int64_t needed, struct refusal *r)
{
	return read_status(o, m, topic, what, needed, false, r);
}

/* The batch stream reports such records as an empty batch, which is cheaper than the status. */
void offsets_skip_removed(struct offsets *o, const struct mount *m, const char *topic,
			  uint32_t partition)
{
	struct refusal ignored = { 0 };
	struct mount_file *f =
		mount_file_open(m, O_RDONLY | O_NONBLOCK, &ignored, "topics/%s/%u@%lld.batch",
				topic, partition, (long long)offsets_get(o, partition));
	struct buf head = { 0 };

	if (f && mount_file_read(f, &head, RECORD_WIRE_HEAD_LEN, NULL) == RECORD_WIRE_HEAD_LEN &&
	    wire_is_empty(head.data))
		offsets_set(o, partition, wire_next_offset(head.data));
	buf_fini(&head);
	mount_file_close(f);
}
