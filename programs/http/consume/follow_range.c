/*
 * Pinned ranges. A position such as -N, latest or a time means other offsets in a later request, so
 * a stream with pin=true first resolves its range to offsets, and reports them as two event IDs.
 * A request with end_id reads between two such IDs.
 *
 * Each partition has its own lane, and the lanes are merged by the timestamps of their next
 * records. That order depends only on the offsets, so it is the same wherever a stream is
 * interrupted.
 */
#include "programs/http/consume/follow_impl.h"

#include "lib/base/clock.h"
#include "lib/base/word_parse.h"
#include "programs/http/calls.h"
#include "programs/http/consume/key.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Each open file takes a connection to the broker. Further lanes open their file for each read. */
#define OPEN_LANES_MAX 64U
/* The buffers of all lanes without an open file. */
#define BUFFERED_MAX (16U * MIB)
/* While the range has no event, comments are sent this often, which detects a disconnect. */
#define COMMENT_MS 200

struct range_lane {
	struct feed feed;
	struct place head; /* the next record; before the first read, only its lowest offset */
	struct word line;  /* of that record, in the feed's buffer; empty if it was dropped */
};

struct follow_range {
	/* Lanes are opened after the request's key has been freed. */
	char *dir;
	bool is_key;
	struct offsets ends;
	struct offsets oldest; /* while the starts are unknown, the log start offsets */
	/* The last N records, whose first offsets are the starts. */
	struct feed scan;
	struct offsets scanned; /* the partitions that the scan has seen */
	uint32_t unscanned_cnt;

	struct range_lane *lanes;
	uint32_t lane_cnt, loaded_cnt, open_cnt;
	struct range_lane **heap; /* the loaded lanes that have a record, the earliest one first */
	uint32_t heap_cnt;
	bool is_timed, has_reported_loss;
};

void follow_range_free(struct follow_range *r)
{
	if (!r)
		return;
	for (uint32_t i = 0; i < r->lane_cnt; i++)
		feed_close(&r->lanes[i].feed);
	feed_close(&r->scan);
	offsets_fini(&r->ends);
	offsets_fini(&r->oldest);
	offsets_fini(&r->scanned);
	free(r->dir);
	free(r->lanes);
	free(r->heap);
	free(r);
}

/* The part of a file name that selects the partition. */
static void print_source(const struct stream *s, uint32_t partition, char ret[16])
{
	if (s->range->is_key)
		snprintf(ret, 16, "all");
	else
		snprintf(ret, 16, "%u", partition);
}

static bool fail(struct stream *s, const struct refusal *problem)
{
	stream_put_error(s, problem);
	s->has_ended = true;
	return false;
}

/* ---- Reading ---- */

static bool open_lane(struct stream *s, struct range_lane *l, struct refusal *problem)
{
	const size_t read_bytes = MIN(l->feed.read_bytes, BUFFERED_MAX / s->range->lane_cnt);
	char source[16], end[sizeof(s->to)], name[192];

	print_source(s, l->head.partition, source);
	/* The broker skips the records outside a span of time without reading them. */
	if (s->range->is_timed)
		snprintf(end, sizeof(end), "%s", s->to);
	else
		snprintf(end, sizeof(end), "..%lld",
			 (long long)offsets_get(&s->range->ends, l->head.partition));
	snprintf(name, sizeof(name), "%s@%lld%s,topic_instance=%016llx", source,
		 (long long)l->head.offset, end, (unsigned long long)s->id.instance);
	feed_close(&l->feed);
	if (!feed_open(&l->feed, &s->q->http->mount, s->range->dir, name, s->is_decoded, problem))
		return false;
	l->feed.read_bytes = read_bytes;
	s->range->open_cnt++;
	return true;
}

static bool has_line(const struct feed *f)
{
	return f->pos < f->buf.len && memchr(f->buf.data + f->pos, '\n', f->buf.len - f->pos);
}

/* Reads the lane's first record from head.offset on. Returns false at the end of the lane, or if
 * the stream has failed. */
static bool load(struct stream *s, struct range_lane *l)
{
	struct follow_range *r = s->range;
	const int64_t end = offsets_get(&r->ends, l->head.partition);
	enum feed_got got = FEED_NOTHING;
	struct refusal problem = { 0 };

	while (l->head.offset < end) {
		if (!l->feed.file && !has_line(&l->feed) && !open_lane(s, l, &problem))
			return fail(s, &problem);
		got = feed_next(&l->feed, &problem, &l->line.text, &l->line.len);
		if (got != FEED_FAILED)
			break;
		if (problem.err != ESTALE || feed_is_deleted(&l->feed))
			return fail(s, &problem);
		refuse(&problem, ESTALE,
		       "records of the range have been deleted; the stream continues with the "
		       "retained records");
		if (!r->has_reported_loss)
			stream_put_error(s, &problem);
		r->has_reported_loss = true;
	}
	if (got == FEED_LINE && !place_parse(l->line.text, l->line.len, &l->head)) {
		refuse_http(&problem, 500, "the mount returned a malformed record");
		return fail(s, &problem);
	}
	if (got == FEED_LINE && l->head.offset < end)
		return true;
	r->open_cnt -= l->feed.file != NULL;
	feed_close(&l->feed);
	return false;
}

/* Releases what a lane may not keep while it waits for its turn. */
static void rest(struct follow_range *r, struct range_lane *l)
{
	if (!l->feed.file || r->open_cnt <= OPEN_LANES_MAX)
		return;
	mount_file_close(l->feed.file);
	l->feed.file = NULL;
	r->open_cnt--;
	if (l->feed.buf.len <= MAX(2 * BUFFERED_MAX / r->lane_cnt, 4 * KIB))
		return;
	feed_close(&l->feed);
	l->line.len = 0;
}

static bool precedes(const struct range_lane *a, const struct range_lane *b)
{
	return a->head.timestamp_ms != b->head.timestamp_ms
		       ? a->head.timestamp_ms < b->head.timestamp_ms
		       : a->head.partition < b->head.partition;
}

static void heap_push(struct follow_range *r, struct range_lane *l)
{
	uint32_t at = r->heap_cnt++;

	for (; at && precedes(l, r->heap[(at - 1) / 2]); at = (at - 1) / 2)
		r->heap[at] = r->heap[(at - 1) / 2];
	r->heap[at] = l;
}

static struct range_lane *heap_pop(struct follow_range *r)
{
	struct range_lane *first = r->heap[0], *last = r->heap[--r->heap_cnt];
	uint32_t at = 0;

	for (uint32_t child = 1; child < r->heap_cnt; at = child, child = 2 * at + 1) {
		child += child + 1 < r->heap_cnt && precedes(r->heap[child + 1], r->heap[child]);
		if (precedes(last, r->heap[child]))
			break;
		r->heap[at] = r->heap[child];
	}
	r->heap[at] = last;
	return first;
}

static void send_next(struct stream *s)
{
	struct follow_range *r = s->range;
	struct range_lane *l;

	if (r->loaded_cnt < r->lane_cnt) {
		l = &r->lanes[r->loaded_cnt++];
	} else if (r->heap_cnt) {
		l = heap_pop(r);
		if (!l->line.len && !load(s, l))
			return;
		stream_put_record(s, l->line.text, l->line.len);
		l->head.offset++;
	} else {
		stream_put_progress(s, "end");
		s->has_ended = true;
		return;
	}
	if (!load(s, l))
		return;
	rest(r, l);
	heap_push(r, l);
}

static bool create_lanes(struct stream *s, struct refusal *problem)
{
	struct follow_range *r = s->range;
	uint32_t cnt = 1;

	for (uint32_t i = 0; i < s->id.next.cnt; i++)
		cnt += s->id.next.next[i] >= 0;
	r->lanes = calloc(cnt, sizeof(*r->lanes));
	r->heap = calloc(cnt, sizeof(struct range_lane *));
	if (!r->lanes || !r->heap)
		return refuse(problem, ENOMEM, "not enough memory for an event stream");
	for (uint32_t i = 0; i < s->id.next.cnt; i++)
		if (s->id.next.next[i] >= 0 && s->id.next.next[i] < offsets_get(&r->ends, i))
			r->lanes[r->lane_cnt++].head =
				(struct place){ .partition = i, .offset = s->id.next.next[i] };
	return true;
}

/* ---- Pinning ---- */

/* The starts are in the stream's ID. */
static void lower_start(struct stream *s, uint32_t partition, int64_t offset)
{
	if (offset < offsets_get(&s->id.next, partition))
		s->id.next.next[partition] = offset;
}

/* Sends the `range` event, whose ID lists only the partitions that have something to read. */
static void announce(struct stream *s)
{
	struct follow_range *r = s->range;
	struct event_id end = s->id;
	struct refusal problem = { 0 };
	bool has_older = false;
	int64_t cnt = 0;

	for (uint32_t i = 0; i < s->id.next.cnt; i++) {
		int64_t *start = &s->id.next.next[i];

		if (*start < 0)
			continue;
		has_older |= *start > offsets_get(&r->oldest, i);
		cnt += MAX(offsets_get(&r->ends, i) - *start, 0);
		if (s->id.is_all && *start >= offsets_get(&r->ends, i))
			*start = -1;
	}
	feed_close(&r->scan);
	end.next = r->ends;
	stream_put_id(s);
	buf_printf(&s->out, "event: range\ndata: {\"offsets\":%lld,\"has_older\":%s,\"end_id\":\"",
		   (long long)cnt, has_older ? "true" : "false");
	event_id_encode(&end, &s->out);
	buf_put_str(&s->out, "\"}\n\n");
	if (!create_lanes(s, &problem))
		fail(s, &problem);
}

static void scan_next(struct stream *s)
{
	struct follow_range *r = s->range;
	struct refusal problem = { 0 };
	struct place place;
	struct word line;
	enum feed_got got = feed_next(&r->scan, &problem, &line.text, &line.len);

	if (got == FEED_FAILED && (problem.err != ESTALE || feed_is_deleted(&r->scan)))
		fail(s, &problem);
	if (got == FEED_LINE && place_parse(line.text, line.len, &place) &&
	    offsets_get(&r->scanned, place.partition) < 0) {
		offsets_set(&r->scanned, place.partition, place.offset);
		lower_start(s, place.partition, place.offset);
		r->unscanned_cnt -= offsets_get(&r->ends, place.partition) >
				    offsets_get(&r->oldest, place.partition);
	}
	if (got == FEED_NOTHING || (got == FEED_LINE && !r->unscanned_cnt))
		announce(s);
}

static bool advance(struct stream *s)
{
	if (s->range->scan.file)
		scan_next(s);
	else
		send_next(s);
	if (!s->scanned && clock_read_ms(CLOCK_MONOTONIC) - s->reported_ms >= COMMENT_MS) {
		buf_put_str(&s->out, ":\n\n");
		s->reported_ms = clock_read_ms(CLOCK_MONOTONIC);
	}
	return true;
}

/* Reads one field of the status of the selected partitions. */
static bool read_selected(struct request *q, const struct follow_query *query, const char *field,
			  struct offsets *ret)
{
	if (!offsets_read(ret, &q->http->mount, q->name, field,
			  query->is_all ? OFFSETS_ALL : (int64_t)query->partition, &q->refusal))
		return false;
	for (uint32_t i = 0; !query->is_all && i < ret->cnt; i++)
		if (i != query->partition)
			ret->next[i] = -1;
	return query->is_all || offsets_get(ret, query->partition) >= 0 ||
	       refuse(&q->refusal, ENOENT, "topic \"%s\" has no partition %u", q->name,
		      query->partition);
}

static bool take_number(const char *text, int64_t *ret)
{
	uint64_t number = 0;
	bool good = !word_parse_uint(word_of(text), INT64_MAX / 2, &number);

	*ret = (int64_t)number;
	return good;
}

/* Starts the scan for the last `cnt` records before the ends, unless those are all records. `now`
 * has the current end offsets. */
static bool find_last(struct request *q, const struct follow_query *query, struct stream *s,
		      int64_t cnt, const struct offsets *now)
{
	struct follow_range *r = s->range;
	char source[16] = "all", name[64];
	int64_t total = 0, grown = 0;

	for (uint32_t i = 0; i < now->cnt; i++) {
		const int64_t end = MAX(offsets_get(&r->ends, i), 0);
		const int64_t left = end - offsets_get(&r->oldest, i);

		grown += MAX(now->next[i] - end, 0);
		total += now->next[i] >= 0 ? MAX(left, 0) : 0;
		r->unscanned_cnt += now->next[i] >= 0 && left > 0;
	}
	if (total <= cnt) {
		for (uint32_t i = 0; i < r->oldest.cnt; i++)
			lower_start(s, i, MAX(r->oldest.next[i], 0));
		return true;
	}
	if (!query->is_all)
		print_source(s, query->partition, source);
	snprintf(name, sizeof(name), "%s@-%lld..", source, (long long)cnt + grown);
	/* Unless the client has chosen the ends, they follow the scan's. Otherwise a short range of
	 * a busy topic could start after its end. */
	return feed_open(&r->scan, &q->http->mount, request_dir(q), name, false, &q->refusal) &&
	       (query->end_id || read_selected(q, query, "end", &r->ends));
}

static bool find_starts(struct request *q, const struct follow_query *query, struct stream *s,
			const struct offsets *now)
{
	struct follow_range *r = s->range;
	const bool is_earliest = !strcmp(query->from, "earliest");
	int64_t number;

	if (*query->from == '-' && take_number(query->from + 1, &number))
		return find_last(q, query, s, number, now);
	if (!query->is_all && take_number(query->from, &number)) {
		lower_start(s, query->partition, number);
		return true;
	}
	if (!is_earliest && !follow_parse_time(query->from, &number))
		return refuse_http(&q->refusal, 400,
				   "with pin, from must be earliest, -N, an offset or a time");
	for (uint32_t i = 0; i < r->ends.cnt; i++) {
		struct place first = { .offset = MAX(offsets_get(&r->oldest, i), 0) };
		char source[16], position[128];

		if (!is_earliest && first.offset < r->ends.next[i]) {
			first.offset = r->ends.next[i];
			print_source(s, i, source);
			snprintf(position, sizeof(position), "%s@%s", source, query->from);
			if (!follow_peek(q, position, &first, &q->refusal))
				return false;
		}
		lower_start(s, i, first.offset);
	}
	return true;
}

static bool pin(struct request *q, const struct follow_query *query, struct stream *s)
{
	struct follow_range *r = s->range;
	struct offsets now = { 0 };
	int64_t limit = INT64_MAX;
	bool good;

	if (!r->is_timed && strcmp(query->to, "latest") != 0 && !take_number(query->to, &limit))
		return refuse_http(&q->refusal, 400,
				   "with pin, to must be latest, an offset or a time");
	good = read_selected(q, query, "start", &r->oldest) && read_selected(q, query, "end", &now);
	if (good && *query->from == '-' && limit != INT64_MAX)
		good = refuse_http(&q->refusal, 400, "with pin, -N cannot end at an offset");
	for (uint32_t i = 0; good && i < now.cnt; i++) {
		if (now.next[i] >= 0 && !query->end_id)
			offsets_set(&r->ends, i, MIN(now.next[i], limit));
		if (now.next[i] >= 0 && offsets_get(&s->id.next, i) < 0)
			offsets_set(&s->id.next, i, offsets_get(&r->ends, i));
		/* A partition that is missing would silently be left out of the range. */
		if (now.next[i] >= 0 && !query->end_id &&
		    MIN(offsets_get(&r->ends, i), offsets_get(&s->id.next, i)) < 0)
			good = refuse(&q->refusal, ENOMEM, "not enough memory for an event stream");
	}
	good = good && find_starts(q, query, s, &now);
	offsets_fini(&now);
	if (good && !r->scan.file)
		announce(s);
	return good;
}

/* Takes the offsets of an ID of this topic and selection. */
static bool take_id(struct request *q, const struct follow_query *query, struct stream *s,
		    const char *text, struct offsets *ret)
{
	struct event_id id;
	bool good = event_id_decode(text, &id) && id.instance && id.is_all == query->is_all &&
		    (id.is_all ? !strcmp(id.base, s->id.base)
			       : offsets_get(&id.next, query->partition) >= 0);

	*ret = id.next;
	if (!good)
		return refuse_http(
			&q->refusal, 400,
			"invalid end_id or Last-Event-ID; send the IDs of a pinned range "
			"with the same partition");
	return id.instance == s->id.instance || topic_is_instance(q, id.instance);
}

bool follow_range_start(struct request *q, const struct follow_query *query, struct stream *s)
{
	const char *id = request_header(q, "Last-Event-ID");
	int64_t ignored;

	s->range = calloc(1, sizeof(*s->range));
	if (s->range)
		s->range->dir = strdup(request_dir(q));
	if (!s->range || !s->range->dir)
		return refuse(&q->refusal, ENOMEM, "not enough memory for an event stream");
	s->range->is_key = q->key;
	s->advance = advance;
	s->range->is_timed = follow_parse_time(query->to, &ignored);
	/* A partition that an ID does not list has nothing to read. */
	snprintf(s->id.base, sizeof(s->id.base), "latest");
	if (!topic_bind_instance(q, &s->id.instance) ||
	    (query->end_id && !take_id(q, query, s, query->end_id, &s->range->ends)))
		return false;
	if (id && *id && !query->end_id)
		return refuse_http(&q->refusal, 400, "to resume a pinned range, send its end_id");
	if (id && *id && !take_id(q, query, s, id, &s->id.next))
		return false;
	if (query->is_pinned)
		return pin(q, query, s);
	if (!id || !*id)
		return refuse_http(&q->refusal, 400, "end_id requires Last-Event-ID or pin=true");
	return create_lanes(s, &q->refusal);
}
