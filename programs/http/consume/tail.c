#include "programs/http/consume/tail.h"

#include <errno.h>
#include <stdio.h>

static bool open_feed(const struct tail *t, struct feed *f, const char *position, struct refusal *r)
{
	const struct tail_source *s = t->source;
	char name[128];

	snprintf(name, sizeof(name), "%s,topic_instance=%016llx", position,
		 (unsigned long long)s->instance);
	return feed_open(f, s->mount, s->topic, name, s->is_decoded, r);
}

static int64_t next_of(const struct tail *t, uint32_t partition)
{
	return MAX(offsets_get(&t->next, partition), 0);
}

bool tail_open(struct tail *t, const struct tail_source *source, struct refusal *r)
{
	const bool is_all = source->partition == OFFSETS_ALL;
	char position[64] = "all@latest";

	PRE(source->instance && !t->stream.file);
	t->source = source;
	t->partition = 0;
	if (!is_all)
		snprintf(position, sizeof(position), "%lld@%lld", (long long)source->partition,
			 (long long)next_of(t, (uint32_t)source->partition));
	if (open_feed(t, &t->stream, position, r) &&
	    (!is_all ||
	     offsets_read(&t->ends, source->mount, source->topic, "end", OFFSETS_ALL, r)))
		return true;
	tail_close(t);
	return false;
}

void tail_close(struct tail *t)
{
	feed_close(&t->stream);
	feed_close(&t->range);
	offsets_fini(&t->ends);
}

bool tail_advance(struct offsets *next, const struct place *record)
{
	offsets_set(next, record->partition, record->offset + 1);
	return offsets_get(next, record->partition) >= 0;
}

/* Returns FEED_NOTHING when all partitions have reached their ends. */
static enum feed_got read_ranges(struct tail *t, struct refusal *r, const char **ret_line,
				 size_t *ret_len)
{
	for (; t->partition < t->ends.cnt; t->partition++) {
		const int64_t next = next_of(t, t->partition), end = t->ends.next[t->partition];
		enum feed_got got;
		char position[64];

		if (end < 0 || (next == end && !t->range.file))
			continue;
		if (next > end) {
			t->next.next[t->partition] = end;
			refuse(r, ESTALE, "partition %u was truncated to offset %lld", t->partition,
			       (long long)end);
			return FEED_FAILED;
		}
		if (!t->range.file) {
			snprintf(position, sizeof(position), "%u@%lld..%lld", t->partition,
				 (long long)next, (long long)end);
			if (!open_feed(t, &t->range, position, r))
				return FEED_FAILED;
		}
		got = feed_next(&t->range, r, ret_line, ret_len);
		if (got != FEED_NOTHING)
			return got;
		feed_close(&t->range);
		offsets_set(&t->next, t->partition, end);
	}
	return FEED_NOTHING;
}

/* After a truncation, new records reuse offsets that the ranges have covered. */
static void lower_ends(struct tail *t)
{
	struct refusal ignored = { 0 };
	struct offsets now = { 0 };

	offsets_read(&now, t->source->mount, t->source->topic, "end", OFFSETS_NONE, &ignored);
	for (uint32_t i = 0; i < t->ends.cnt; i++)
		t->ends.next[i] = MIN(t->ends.next[i], offsets_get(&now, i));
	offsets_fini(&now);
}

enum feed_got tail_next(struct tail *t, struct refusal *r, const char **ret_line, size_t *ret_len)
{
	for (;;) {
		enum feed_got got = read_ranges(t, r, ret_line, ret_len);
		const bool is_of_stream = got == FEED_NOTHING;
		struct place place;

		if (is_of_stream)
			got = feed_next(&t->stream, r, ret_line, ret_len);
		if (is_of_stream && got == FEED_FAILED && r->err == ESTALE)
			lower_ends(t);
		if (got != FEED_LINE)
			return got;
		if (!place_parse(*ret_line, *ret_len, &place)) {
			refuse_http(r, 500, "the mount returned a malformed record");
			return FEED_FAILED;
		}
		if (is_of_stream && place.partition < t->ends.cnt) {
			if (place.offset < t->ends.next[place.partition])
				continue;
			t->ends.next[place.partition] = -1;
		}
		if (tail_advance(&t->next, &place))
			return FEED_LINE;
		refuse(r, ENOMEM, "not enough memory for an event stream");
		return FEED_FAILED;
	}
}
