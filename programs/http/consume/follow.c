/* Finds the position at which an event stream starts or resumes, and opens its files. */
#include "programs/http/consume/follow_impl.h"

#include "lib/base/clock.h"
#include "lib/base/duration.h"
#include "lib/base/hash.h"
#include "lib/base/rfc3339.h"
#include "lib/base/word_parse.h"
#include "programs/http/calls.h"
#include "programs/http/consume/key.h"
#include "programs/http/filter/filter.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The most offsets in the first ID. Every event repeats them, and the ID must fit into a request
 * header, which proxies often limit to 8 KiB. */
#define START_OFFSETS_MAX 256U
/* Reading this many bytes of records costs less than one lookup in a partition. */
#define LOOKUP_BYTES 4096U
/* Makes a client reconnect after one second. */
#define RETRY_LINE "retry: 1000\n"

bool follow_parse_time(const char *position, int64_t *ret_ms)
{
	uint64_t ms = 0;

	if (*position != 't')
		return !rfc3339_decode(position, strlen(position), ret_ms);
	if (word_parse_uint(word_of(position + 1), INT64_MAX, &ms))
		return false;
	*ret_ms = (int64_t)ms;
	return true;
}

struct stream *follow_new(struct request *q, const struct follow_query *query)
{
	struct stream *s = calloc(1, sizeof(*s));
	int64_t ignored;

	if (s)
		s->feeds = calloc(1, sizeof(*s->feeds));
	if (!s || !s->feeds) {
		free(s);
		refuse(&q->refusal, ENOMEM, "not enough memory for an event stream");
		return NULL;
	}
	subscriber_init(&s->subscriber, stream_deliver);
	s->q = q;
	s->can_send_directly = request_is_plain_chunked(q);
	s->may_share = !q->key && !*query->to;
	s->client_fd = request_socket(q);
	s->id.is_all = query->is_all;
	s->is_decoded = q->is_decoded;
	s->reported_ms = clock_read_ms(CLOCK_MONOTONIC);
	if (*query->to)
		snprintf(s->to, sizeof(s->to), "..%s", query->to);
	/* A span of time has no older records, but a resume at an offset would include them. */
	if (!follow_parse_time(query->to, &ignored) || !follow_parse_time(query->from, &s->min_ms))
		s->min_ms = INT64_MIN;
	if (query->filter && !(s->filter = filter_new(query->filter, &q->refusal))) {
		follow_free(s);
		return NULL;
	}
	/* Sent immediately, so that the client sees the start of the response. */
	buf_put_str(&s->out, RETRY_LINE "\n");
	return s;
}

void follow_free(struct stream *s)
{
	if (!s)
		return;
	subscriber_fini(&s->subscriber);
	stream_close_files(s);
	follow_range_free(s->range);
	offsets_fini(&s->tail.next);
	free(s->feeds);
	filter_free(s->filter);
	offsets_fini(&s->id.next);
	offsets_fini(&s->starts);
	buf_fini(&s->out);
	buf_fini(&s->torn_chunk);
	buf_fini(&s->sending);
	free(s);
}

/* ---- Start position ---- */

static uint64_t hash_starts(const struct stream *s)
{
	uint64_t checksum = 0;

	for (uint32_t i = 0; i < s->starts.cnt; i++)
		checksum ^= stream_hash_start(s, i);
	return checksum;
}

static uint64_t hash_position(const struct follow_query *query)
{
	return hash_xxh3(query->from, strlen(query->from)) >> (64 - EVENT_CHECKSUM_BITS);
}

static bool refuse_resume(struct request *q)
{
	return refuse(&q->refusal, ESTALE,
		      "the stream cannot resume at this Last-Event-ID, because it could skip "
		      "records; start a new stream at an earlier position");
}

static bool is_offset(const char *position)
{
	return *position && !position[strspn(position, "0123456789")];
}

/* Reads the oldest retained offsets of the stream's partitions, and computes their checksum. */
static bool read_log_starts(struct request *q, struct stream *s, uint32_t partition)
{
	struct refusal ignored = { 0 };
	bool good =
		offsets_read(&s->starts, &q->http->mount, q->name, "start", OFFSETS_NONE, &ignored);

	s->id.checksum = s->id.is_all ? hash_starts(s) : stream_hash_start(s, partition);
	if (!s->id.is_all || !s->id.checksum)
		offsets_fini(&s->starts);
	return good;
}

/* The mount reports deleted records only to a reader at an offset. This covers the partitions that
 * resume at "earliest" or a time. Call it after opening the feeds, so that no deletion is missed.
 */
static void report_deletions(struct request *q, struct stream *s, uint32_t partition)
{
	uint64_t checksum = s->id.checksum;
	struct refusal r = { 0 };

	if (read_log_starts(q, s, partition) && s->id.checksum == checksum)
		return;
	refuse(&r, ESTALE,
	       "unread records may have been deleted from a partition that has had no event; the "
	       "stream continues with the retained records");
	stream_put_error(s, &r);
	s->is_id_due = true;
}

/* Opens the stream's only feed. */
static bool open_feed(struct request *q, struct stream *s, const char *name)
{
	s->cnt = feed_open(&s->feeds[0], &q->http->mount, request_dir(q), name, q->is_decoded,
			   &q->refusal);
	return s->cnt;
}

/* Whether the position means something else at a later time. */
static bool is_relative(const char *position)
{
	return *position == '-' || !strcmp(position, "latest");
}

/* Resumes a stream from "earliest" or a time that has had no record. */
static bool start_again(struct request *q, const struct follow_query *query, struct stream *s)
{
	if (s->id.is_all != query->is_all || is_relative(query->from) ||
	    (s->id.is_all ? strcmp(s->id.base, query->from) != 0
			  : s->id.partition != query->partition))
		return refuse_http(
			&q->refusal, 400,
			"invalid Last-Event-ID; send this ID with the same partition and from "
			"as in the first request");
	if (!open_feed(q, s, query->name))
		return false;
	s->position_hash = hash_position(query);
	s->id.checksum ^= s->position_hash;
	report_deletions(q, s, query->partition);
	return true;
}

bool follow_peek(struct request *q, const char *position, struct place *ret, struct refusal *r)
{
	char name[PATH_MAX];
	struct feed feed;
	enum feed_got got;
	const char *line;
	size_t len;
	bool good;

	snprintf(name, sizeof(name), "%s..", position);
	if (!feed_open(&feed, &q->http->mount, request_dir(q), name, false, r))
		return false;
	got = feed_next(&feed, r, &line, &len);
	good = got != FEED_FAILED;
	if (got == FEED_LINE && !place_parse(line, len, ret))
		good = refuse_http(r, 500, "the mount returned a malformed record");
	feed_close(&feed);
	return good;
}

/* Finds the offset of the base in a partition. `end` was read before this call. */
static bool find_start(struct request *q, struct stream *s, uint32_t partition, int64_t end,
		       struct refusal *r)
{
	struct place place = { .offset = end };
	char position[192];

	snprintf(position, sizeof(position), "%u@%s", partition, s->id.base);
	if (!follow_peek(q, position, &place, r))
		return false;
	offsets_set(&s->starts, partition, MIN(place.offset, end));
	return true;
}

/* Producers choose the timestamps, so the base may not lead to the offsets that the stream started
 * at. Fails unless it does. */
static bool verify_starts(struct request *q, struct stream *s, const struct offsets *ends)
{
	for (uint32_t i = 0; offsets_get(ends, i) >= 0; i++)
		if (offsets_get(&s->id.next, i) < 0 &&
		    !find_start(q, s, i, ends->next[i], &q->refusal))
			return false;
	return hash_starts(s) == s->id.checksum || refuse_resume(q);
}

/* Opens a feed for each partition in the event ID, or for all partitions if the ID has a base. */
static bool resume(struct request *q, struct stream *s, uint32_t part_cnt)
{
	struct feed *feeds = reallocarray(s->feeds, MAX(part_cnt, 1U), sizeof(*feeds));
	char name[192];

	if (!feeds)
		return refuse(&q->refusal, ENOMEM, "not enough memory for an event stream");
	s->feeds = feeds;
	for (uint32_t i = 0; i < part_cnt; i++) {
		int64_t next = offsets_get(&s->id.next, i);

		if (next < 0 && s->id.check == CHECK_EXACT)
			next = MAX(offsets_get(&s->starts, i), 0);
		if (next >= 0)
			snprintf(name, sizeof(name), "%u@%lld%s", i, (long long)next, s->to);
		else if (*s->id.base)
			snprintf(name, sizeof(name), "%u@%s%s", i, s->id.base, s->to);
		else
			continue;
		if (!feed_open(&s->feeds[s->cnt], &q->http->mount, q->name, name, q->is_decoded,
			       &q->refusal))
			return false;
		s->cnt++;
	}
	return s->cnt ||
	       refuse(&q->refusal, ENOENT,
		      "topic \"%s\" has none of the partitions in Last-Event-ID", q->name);
}

static bool start_at_offsets(struct request *q, struct stream *s)
{
	struct offsets ends = { 0 };
	bool good = offsets_read(&ends, &q->http->mount, q->name, "end", OFFSETS_NONE, &q->refusal);
	uint32_t cnt = 0;

	while (cnt < ends.cnt && ends.next[cnt] >= 0)
		cnt++;
	good = good && (s->id.check != CHECK_EXACT || verify_starts(q, s, &ends)) &&
	       resume(q, s, cnt);
	offsets_fini(&ends);
	if (good && s->id.is_all && s->id.check == CHECK_DELETIONS && !is_offset(s->id.base))
		report_deletions(q, s, 0);
	return good;
}

bool stream_reopen(struct stream *s)
{
	return start_at_offsets(s->q, s) && topic_is_instance(s->q, s->id.instance);
}

static bool start_at_id(struct request *q, const struct follow_query *query, struct stream *s,
			const char *id)
{
	char name[192];
	int64_t next;

	if (!strcmp(id, UNKNOWN_ID))
		return refuse_resume(q);
	if (!event_id_decode(id, &s->id))
		return refuse_http(&q->refusal, 400,
				   "invalid Last-Event-ID; send an ID from this stream");
	if (!topic_bind_instance(q, &s->id.instance))
		return false;
	if (s->id.check == CHECK_REPEAT)
		return start_again(q, query, s);
	if (!q->key)
		return start_at_offsets(q, s);
	next = offsets_get(&s->id.next, query->partition);
	if (next < 0 || s->id.is_all)
		return refuse_http(&q->refusal, 400,
				   "invalid Last-Event-ID; send an event ID of this key");
	snprintf(name, sizeof(name), "all@%lld%s", (long long)next, s->to);
	return open_feed(q, s, name);
}

/* Lowers the starts to the first records from the base on, in one read of all partitions. Returns
 * false if that fails, or costs more than a lookup in each partition. */
static bool scan_starts(struct request *q, struct stream *s)
{
	size_t len, total = 0, max = (size_t)s->starts.cnt * LOOKUP_BYTES;
	struct refusal ignored = { 0 };
	struct place place;
	struct feed feed;
	enum feed_got got;
	const char *line;
	char name[192];

	snprintf(name, sizeof(name), "all@%s..", s->id.base);
	if (!feed_open(&feed, &q->http->mount, q->name, name, false, &ignored))
		return false;
	while ((got = feed_next(&feed, &ignored, &line, &len)) == FEED_LINE) {
		total += len;
		if (total > max || !place_parse(line, len, &place))
			break;
		if (place.offset < offsets_get(&s->starts, place.partition))
			offsets_set(&s->starts, place.partition, place.offset);
	}
	feed_close(&feed);
	return got == FEED_NOTHING;
}

/* Moves the starts from the end offsets back to the first records of a stream from -N or an age. */
static bool rewind_starts(struct request *q, const struct follow_query *query, struct stream *s)
{
	struct place first = { .offset = -1 };
	struct refusal ignored = { 0 };

	if (!follow_peek(q, query->name, &first, &ignored))
		return false;
	if (first.offset < 0)
		return true;
	if (!s->id.is_all) {
		if (first.offset < offsets_get(&s->starts, query->partition))
			offsets_set(&s->starts, query->partition, first.offset);
		return true;
	}
	/* Records are merged by timestamp, so no partition starts with an older one. */
	snprintf(s->id.base, sizeof(s->id.base), "t%lld", (long long)first.timestamp_ms);
	if (scan_starts(q, s))
		return true;
	for (uint32_t i = 0; i < s->starts.cnt; i++)
		if (s->starts.next[i] > 0 && !find_start(q, s, i, s->starts.next[i], &ignored))
			return false;
	return true;
}

/* Makes the starts the position to resume at, unless they are too many. */
static bool take_starts(const struct follow_query *query, struct stream *s)
{
	for (uint32_t i = 0, cnt = 0; i < s->starts.cnt; i++) {
		/* The base covers unused partitions, and those that are added later. */
		if (s->id.is_all ? s->starts.next[i] <= 0 : i != query->partition)
			continue;
		offsets_set(&s->id.next, i, s->starts.next[i]);
		if (++cnt > START_OFFSETS_MAX || offsets_get(&s->id.next, i) < 0) {
			offsets_fini(&s->id.next);
			return false;
		}
	}
	/* Unlike "earliest", offset 0 makes a resume report records that have been deleted. */
	snprintf(s->id.base, sizeof(s->id.base), "0");
	return true;
}

/* Records where the stream starts, as offsets or as their checksum. Call this before opening the
 * feed, so that the end offsets are not past the feed's first records. */
static void pin_starts(struct request *q, const struct follow_query *query, struct stream *s)
{
	struct refusal ignored = { 0 };
	bool is_known =
		offsets_read(&s->starts, &q->http->mount, q->name, "end",
			     s->id.is_all ? OFFSETS_ALL : (int64_t)query->partition, &ignored);

	snprintf(s->id.base, sizeof(s->id.base), "t%lld", (long long)clock_read_ms(CLOCK_REALTIME));
	if (*query->from == '-') {
		is_known = is_known && rewind_starts(q, query, s);
		if (!is_known)
			*s->id.base = 0;
	}
	if ((is_known && take_starts(query, s)) || !s->id.is_all) {
		offsets_fini(&s->starts);
		return;
	}
	/* A stale or missing end is too low, which cannot make a resume skip records. */
	s->may_share &= is_known;
	if (!is_known)
		offsets_read(&s->starts, &q->http->mount, q->name, "end", OFFSETS_NONE, &ignored);
	s->id.checksum = hash_starts(s);
	s->id.check = CHECK_EXACT;
}

/* Adds the ID to the block with `retry`. That block has no data, so clients see no extra event. */
static void put_first_id(struct stream *s)
{
	buf_reset(&s->out);
	buf_put_str(&s->out, RETRY_LINE);
	stream_put_id(s);
	buf_put_u8(&s->out, '\n');
}

static bool start_at_position(struct request *q, const struct follow_query *query, struct stream *s)
{
	const char *from = query->from;
	int64_t age_ms = 0;
	bool is_age = *from == '-' && !duration_parse(from + 1, &age_ms);

	if (!topic_bind_instance(q, &s->id.instance))
		return false;
	/* "latest", an age and -N would mean something else on resume, so they become times. For
	 * -N, the first record supplies the time. */
	if (!strcmp(from, "latest") || is_age)
		snprintf(s->id.base, sizeof(s->id.base), "t%lld",
			 (long long)MAX(clock_read_ms(CLOCK_REALTIME) - age_ms, 0));
	else if (*from != '-')
		snprintf(s->id.base, sizeof(s->id.base), "%s", from);
	if (is_relative(from) && !*s->to) {
		/* A time is exact only for an age, and only the ID of all partitions has one. */
		if (!is_age || !s->id.is_all)
			pin_starts(q, query, s);
		else
			read_log_starts(q, s, 0);
		put_first_id(s);
	} else if (!*s->to && !is_offset(from)) {
		s->id.partition = query->partition;
		read_log_starts(q, s, query->partition);
		s->id.check = CHECK_REPEAT;
		s->position_hash = hash_position(query);
		s->is_id_due = true;
	} else if (s->id.is_all) {
		read_log_starts(q, s, 0);
	}
	return open_feed(q, s, query->name);
}

bool follow_start(struct request *q, struct answer *a, const struct follow_query *query)
{
	const char *id = request_header(q, "Last-Event-ID");
	struct stream *s = follow_new(q, query);

	a->type = "text/event-stream";
	/* The topic may have been replaced before its files were opened. */
	if (s &&
	    (query->is_pinned || query->end_id ? follow_range_start(q, query, s)
	     : id && *id		       ? start_at_id(q, query, s, id)
					       : start_at_position(q, query, s)) &&
	    topic_is_instance(q, s->id.instance))
		a->stream = s;
	else
		follow_free(s);
	return a->stream;
}
