/*
 * GET /api/v1/topics/T/messages: a stateless read, a stream of server-sent events, or a poll by a
 * group member.
 */
#include "lib/base/clock.h"
#include "programs/http/calls.h"
#include "programs/http/consume/feed.h"
#include "programs/http/consume/follow.h"
#include "programs/http/consume/key.h"
#include "programs/http/consume/offsets.h"
#include "programs/http/filter/filter.h"
#include "programs/http/groups/member.h"
#include "programs/http/limits.h"
#include "programs/http/message.h"
#include "shared/client/text.h"

#include "lib/base/duration.h"
#include "lib/base/hash.h"
#include "lib/base/name.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* The records that a request without a group asks for. */
struct selection {
	bool has_partition;
	uint32_t partition;
	int64_t offset;		      /* -1: not given */
	char from[65];		      /* a position in the mount's syntax */
	char to[65];		      /* the end of a range, or empty */
	char name[NODE_NAME_MAX + 1]; /* stream name: "5@100", "all@latest" */
};

/* The timeout is a number of milliseconds, or a duration with a unit. */
static bool take_timeout(struct request *q, uint64_t default_ms, uint64_t *ret_ms)
{
	const char *text = request_arg(q, "timeout");
	int64_t ms;

	if (!text || duration_parse(text, &ms) || ms > HTTP_WAIT_MAX_MS)
		return request_number(q, "timeout", 0, HTTP_WAIT_MAX_MS, default_ms, ret_ms);
	*ret_ms = (uint64_t)ms;
	return true;
}

/* Restores a time in a query. URL decoding turns '+' into a space, and people often write a space
 * instead of the 'T' or before the zone. `date -Ins` puts a comma before the fraction. */
static void restore_time(char *text)
{
	size_t len = 0;

	for (size_t i = 0; text[i]; i++) {
		if (text[i] == ' ' && i == strlen("2026-02-02"))
			text[len++] = 'T';
		else if (text[i] == ',' && i == strlen("2026-02-02T10:30:00"))
			text[len++] = '.';
		else if (text[i] != ' ')
			text[len++] = text[i];
		else if (!text[i + 1] || !strchr(" +-", text[i + 1]))
			text[len++] = '+';
	}
	text[len] = '\0';
}

/* A position becomes part of a file name, so only the characters of valid positions are allowed. */
static bool is_position(const char *text)
{
	static const char letters[] = "0123456789abcdefghijklmnopqrstuvwxyzTZ:.+-";

	return *text && strspn(text, letters) == strlen(text) && !strstr(text, "..");
}

static bool refuse_position(struct request *q, const char *from)
{
	return refuse_http(&q->refusal, 400,
			   "invalid position \"%.64s\"; expected earliest, latest, -N (the last N "
			   "records), an age such as -5m, or a time such as 2026-02-02T10:30:00Z",
			   from);
}

/* Turns the selected stream into a range if the request has an end position. */
static bool select_end(struct request *q, struct selection *s)
{
	const char *to = request_arg(q, "to");
	size_t len = strlen(s->name);

	if (!to)
		return true;
	snprintf(s->to, sizeof(s->to), "%s", to);
	restore_time(s->to);
	if (strlen(to) >= sizeof(s->to) || !is_position(s->to))
		return refuse_position(q, s->to);
	if (!s->has_partition && strspn(to, "0123456789") == strlen(to))
		return refuse_http(&q->refusal, 400, "an offset in to requires partition");
	snprintf(s->name + len, sizeof(s->name) - len, "..%s", s->to);
	return true;
}

static bool select_key_partition(struct request *q, struct selection *s)
{
	struct buf config = { 0 };
	uint32_t cnt;

	s->has_partition =
		mount_read(&q->http->mount, &config, &q->refusal, "topics/%s/config", q->name);
	cnt = (uint32_t)word_uint(text_setting(&config, "num.partitions"));
	s->partition = hash_partition(q->key->bytes.data, q->key->bytes.len, MAX(cnt, 1U));
	buf_fini(&config);
	return s->has_partition;
}

/* def is the position to use if the request has none. */
static bool select_records(struct request *q, const char *def, struct selection *ret)
{
	const char *partition = request_arg(q, "partition"), *offset = request_arg(q, "offset");
	const char *from = request_arg(q, "from");
	uint64_t number = 0;
	char where[16] = "all";

	if (!request_number(q, "partition", 0, PARTITION_CNT_MAX - 1, 0, &number))
		return false;
	*ret = (struct selection){ .has_partition = partition, .partition = (uint32_t)number };
	if (partition)
		snprintf(where, sizeof(where), "%u", ret->partition);
	if (q->key && !select_key_partition(q, ret))
		return false;
	if (offset && from && q->key)
		return refuse_http(&q->refusal, 400, "offset cannot be combined with from");
	if (offset && (!ret->has_partition || from))
		return refuse_http(&q->refusal, 400,
				   "offset requires partition and cannot be combined with from");
	if (!request_number(q, "offset", 0, INT64_MAX, 0, &number))
		return false;
	ret->offset = offset ? (int64_t)number : -1;
	/* The mount rejects leading zeros. */
	while (offset && *offset == '0' && offset[1])
		offset++;
	from = offset ? offset : from ? from : def;
	snprintf(ret->from, sizeof(ret->from), "%s", from);
	restore_time(ret->from);
	if (strlen(from) >= sizeof(ret->from) || !is_position(ret->from))
		return refuse_position(q, ret->from);
	snprintf(ret->name, sizeof(ret->name), "%s@%s", where, ret->from);
	return select_end(q, ret);
}

/* ---- Reading without a group ---- */

/* A stream of an offline partition only waits, which must not look like an empty result. */
static bool is_end_known(struct request *q, const struct selection *s)
{
	struct refusal r = { 0 };

	mount_file_close(mount_file_open(&q->http->mount, O_RDONLY, &r, "topics/%s/%.*s@latest..",
					 request_dir(q), (int)strcspn(s->name, "@"), s->name));
	if (r.err == EHOSTUNREACH)
		q->refusal = r;
	return r.err != EHOSTUNREACH;
}

struct reading {
	struct request *q;
	struct feed *feeds; /* owned; one stream, or one per partition after reopen() */
	unsigned feed_cnt, turn;
	unsigned tries;
	uint64_t instance; /* of the topic, if the request may wait; otherwise 0 */
	bool has_waited;
	struct offsets next;
	struct offsets ends; /* end offsets before the read */
	const struct selection *selection;
	struct filter *filter; /* NULL: none */
	uint64_t max, scanned, scanned_bytes;
	int64_t deadline_ms;
};

/* The mount's message for ESTALE is about the next read of the same file. An HTTP client needs to
 * know which request to send next instead. Returns false. */
static bool refuse_read(struct reading *rd)
{
	struct refusal *r = &rd->q->refusal, ignored = { 0 };
	const struct selection *s = rd->selection;
	struct offsets ends = { 0 };
	int64_t end;

	if (r->err != ESTALE || feed_is_deleted(&rd->feeds[rd->turn]))
		return false;
	offsets_read(&ends, &rd->q->http->mount, rd->q->name, "end", OFFSETS_NONE, &ignored);
	end = offsets_get(&ends, s->partition);
	offsets_fini(&ends);
	if (end >= 0 && s->offset > end)
		return refuse(r, ESTALE,
			      "offset %lld is past the end of the partition, which is %lld; use "
			      "from=earliest to restart",
			      (long long)s->offset, (long long)end);
	return refuse(
		r, ESTALE,
		"the requested records were deleted by retention or truncation, or the offset "
		"is past the end; use from=earliest to restart");
}

static void advance_to_ends(struct reading *rd)
{
	for (uint32_t i = 0; i < rd->ends.cnt; i++)
		if (offsets_get(&rd->next, i) < rd->ends.next[i])
			offsets_set(&rd->next, i, rd->ends.next[i]);
}

/* The stream has no more records, so the reader has reached the end of every partition. */
static void reach_ends(struct reading *rd)
{
	if (rd->selection->offset >= 0 && !rd->q->key)
		offsets_skip_removed(&rd->next, &rd->q->http->mount, rd->q->name,
				     rd->selection->partition);
	advance_to_ends(rd);
}

/* Appends a record if it matches the filter. *cnt is the number of records in the response. */
static bool take_record(struct reading *rd, const char *line, size_t len, uint64_t *cnt,
			struct buf *out)
{
	struct place place = { 0 };
	size_t before = out->len, begin;
	int matches;

	if (*cnt)
		buf_put_u8(out, ',');
	begin = out->len;
	if (!message_put_given(line, len, rd->q->is_decoded, out, &place))
		return refuse_http(&rd->q->refusal, 500, "the mount returned a malformed record");
	matches = filter_match(rd->filter, out->data + begin, out->len - begin);
	if (matches < 0)
		return refuse(&rd->q->refusal, matches, "not enough memory for the filter");
	if (matches)
		++*cnt;
	else
		out->len = before;
	rd->scanned++;
	rd->scanned_bytes += len;
	offsets_set(&rd->next, place.partition, place.offset + 1);
	return true;
}

static void close_feeds(struct reading *rd)
{
	while (rd->feed_cnt)
		feed_close(&rd->feeds[--rd->feed_cnt]);
	rd->turn = 0;
}

static bool add_feed(struct reading *rd, const char *name)
{
	struct feed *feeds = reallocarray(rd->feeds, rd->feed_cnt + 1, sizeof(*feeds));
	struct request *q = rd->q;

	if (!feeds)
		return refuse(&q->refusal, ENOMEM, "not enough memory for the read");
	rd->feeds = feeds;
	return feed_open(&feeds[rd->feed_cnt++], &q->http->mount, request_dir(q), name,
			 q->is_decoded, &q->refusal);
}

/* Opens each partition at the first offset that the read has not seen. */
static bool add_feeds_at_next(struct reading *rd)
{
	for (uint32_t i = 0; i < rd->next.cnt; i++) {
		long long next = offsets_get(&rd->next, i);
		char name[48];

		if (next < 0)
			continue;
		if (rd->q->key)
			snprintf(name, sizeof(name), "all@%lld", next);
		else
			snprintf(name, sizeof(name), "%u@%lld", i, next);
		if (!add_feed(rd, name))
			return false;
	}
	return rd->feed_cnt || refuse(&rd->q->refusal, ENOMEM, "not enough memory for the read");
}

/* Continues a read that has no result yet with the next broker process. A position such as "latest"
 * would now skip the records that have arrived meanwhile, so offsets replace it. */
static bool reopen(struct reading *rd)
{
	const struct selection *s = rd->selection;
	bool good;

	close_feeds(rd);
	if (!strcmp(s->from, "latest") || (*s->from == '-' && rd->has_waited)) {
		advance_to_ends(rd);
		good = add_feeds_at_next(rd);
	} else {
		rd->scanned = rd->scanned_bytes = 0;
		good = add_feed(rd, s->name);
	}
	return (!rd->instance || topic_is_instance(rd->q, rd->instance)) && good;
}

/* Like feed_next(), for the first feed that has a record or an error. */
static enum feed_got next_line(struct reading *rd, const char **ret_line, size_t *ret_len)
{
	for (unsigned i = 0; i < rd->feed_cnt; i++) {
		enum feed_got got =
			feed_next(&rd->feeds[rd->turn], &rd->q->refusal, ret_line, ret_len);

		if (got != FEED_NOTHING)
			return got;
		rd->turn = (rd->turn + 1) % rd->feed_cnt;
	}
	return FEED_NOTHING;
}

static bool take_records(struct reading *rd, struct buf *out)
{
	struct request *q = rd->q;
	uint64_t cnt = 0;

	buf_put_str(out, "{\"messages\":[");
	while (cnt < rd->max && request_has_room(q, out->len) &&
	       rd->scanned_bytes < HTTP_SCAN_BYTES) {
		struct feed *f = &rd->feeds[rd->turn];
		const char *line;
		size_t len;
		enum feed_got got;

		/* Records that are read and then dropped would use up the user's byte rate. */
		if (cnt && !rd->filter)
			f->read_bytes =
				MIN(f->read_bytes, (rd->max - cnt) * (rd->scanned_bytes / cnt + 1));
		got = next_line(rd, &line, &len);
		if (got == FEED_FAILED && !feed_is_disconnected(&q->refusal))
			return refuse_read(rd);
		if (got == FEED_FAILED) {
			if (!cnt && ++rd->tries == FEED_TRIES_MAX)
				return false;
			q->refusal = (struct refusal){ 0 };
			if (cnt)
				break;
			if (!reopen(rd))
				return false;
			continue;
		}
		if (got == FEED_NOTHING) {
			rd->has_waited = true;
			if (!cnt && feeds_wait(rd->feeds, rd->feed_cnt, request_socket(q),
					       q->http->quit_fd, rd->deadline_ms) == WAIT_READY)
				continue;
			reach_ends(rd);
			break;
		}
		if (!take_record(rd, line, len, &cnt, out))
			return false;
	}
	buf_put_str(out, "],\"next_offsets\":");
	offsets_put(&rd->next, out);
	if (rd->filter)
		buf_printf(out, ",\"scanned\":%llu", (unsigned long long)rd->scanned);
	buf_put_str(out, "}\n");
	return true;
}

/* Reads one field of the topic's status for the selected partitions. */
static bool read_selected(struct reading *rd, const char *field, struct offsets *to)
{
	const struct selection *s = rd->selection;
	struct request *q = rd->q;
	struct offsets all = { 0 };
	int64_t needed = s->has_partition ? (int64_t)s->partition : OFFSETS_ALL;
	bool good = offsets_read(&all, &q->http->mount, q->name, field,
				 to == &rd->next ? needed : OFFSETS_NONE, &q->refusal);

	for (uint32_t i = 0; good && i < all.cnt; i++)
		if (all.next[i] >= 0 && (!s->has_partition || s->partition == i))
			offsets_set(to, i, all.next[i]);
	offsets_fini(&all);
	return good;
}

/* Finds the offsets at which to resume in partitions that return no records. */
static bool find_start(struct reading *rd, const struct selection *s)
{
	if (s->offset >= 0) {
		offsets_set(&rd->next, s->partition, s->offset);
		/* The reader of an idle key must keep ahead of retention. */
		return !rd->q->key || read_selected(rd, "end", &rd->ends);
	}
	if (!strcmp(s->from, "latest"))
		return read_selected(rd, "end", &rd->next);
	if (!strcmp(s->from, "earliest") && !read_selected(rd, "start", &rd->next))
		return false;
	return read_selected(rd, "end", &rd->ends);
}

/* If the topic exists, ENOENT means a missing partition or an invalid position. Reports that in
 * terms of the query parameters. Returns false. */
static bool refuse_selection(struct request *q, const struct selection *s)
{
	struct refusal ignored = { 0 };
	struct offsets ends = { 0 };
	const char *id = request_header(q, "Last-Event-ID"); /* overrides the selection */

	if (q->refusal.err == ENOENT && !(id && *id) &&
	    offsets_read(&ends, &q->http->mount, q->name, "end", OFFSETS_NONE, &ignored)) {
		if (s->has_partition && offsets_get(&ends, s->partition) < 0)
			refuse(&q->refusal, ENOENT, "topic \"%s\" has no partition %u", q->name,
			       s->partition);
		else if (!*s->to)
			refuse_position(q, s->from);
		else
			refuse_http(&q->refusal, 400, "invalid position in from=%s or to=%s",
				    s->from, s->to);
	}
	offsets_fini(&ends);
	return false;
}

/* A read that waits may have to reopen its feeds, and must then find the same topic. */
static bool note_instance(struct reading *rd)
{
	struct request *q = rd->q;

	return rd->deadline_ms <= clock_read_ms(CLOCK_MONOTONIC) ||
	       mount_topic_instance(&q->http->mount, q->name, &rd->instance, &q->refusal);
}

static bool read_records(struct request *q, struct answer *a, const struct selection *s,
			 uint64_t max, int64_t deadline_ms)
{
	struct reading rd = { .q = q, .selection = s, .max = max, .deadline_ms = deadline_ms };
	const char *filter = request_arg(q, "filter");
	bool good;

	if (filter && !(rd.filter = filter_new(filter, &q->refusal)))
		return false;
	good = note_instance(&rd) && find_start(&rd, s) && add_feed(&rd, s->name) &&
	       take_records(&rd, &a->body) && (rd.scanned || is_end_known(q, s));
	close_feeds(&rd);
	free(rd.feeds);
	filter_free(rd.filter);
	offsets_fini(&rd.next);
	offsets_fini(&rd.ends);
	return good;
}

/* A client ID becomes part of a member name. */
static bool is_client_id(const char *text)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
				      "0123456789._-";

	return *text && strlen(text) <= HTTP_CLIENT_ID_MAX && strspn(text, letters) == strlen(text);
}

static bool read_as_member(struct request *q, struct answer *a, const char *group, uint64_t max,
			   int64_t deadline_ms)
{
	const char *client = request_arg(q, "client_id");
	uint64_t sequence;

	if (request_arg(q, "partition") || request_arg(q, "offset") || request_arg(q, "from"))
		return refuse_http(&q->refusal, 400,
				   "group_id cannot be combined with partition, offset or from: "
				   "the group assigns partitions and tracks positions");
	if (request_arg(q, "filter"))
		return refuse_http(&q->refusal, 400, "group_id cannot be combined with filter");
	if (request_arg(q, "topic_instance"))
		return refuse_http(&q->refusal, 400,
				   "group_id cannot be combined with topic_instance");
	if (group_name_check(group))
		return refuse_http(&q->refusal, 400, "invalid group name \"%.100s\"", group);
	if (client && !is_client_id(client))
		return refuse_http(&q->refusal, 400,
				   "client_id must be 1 to %u letters, digits, '.', '_' or '-'",
				   HTTP_CLIENT_ID_MAX);
	return request_number(q, "sequence", 1, INT64_MAX, 0, &sequence) &&
	       member_take(q, group, client ? client : "", sequence, max, deadline_ms, &a->body);
}

bool call_consume(struct request *q, struct answer *a)
{
	const char *accept = request_header(q, "Accept"), *group = request_arg(q, "group_id");
	bool follows = accept && strstr(accept, "text/event-stream");
	struct follow_query query;
	struct selection s;
	uint64_t timeout_ms, max;
	int64_t deadline_ms;

	if (!request_flag(q, "decode", &q->is_decoded) ||
	    !request_number(q, "max_messages", 1, HTTP_MESSAGES_MAX, HTTP_MESSAGES_DEFAULT, &max) ||
	    !take_timeout(q, group ? HTTP_WAIT_DEFAULT_MS : 0, &timeout_ms))
		return false;
	deadline_ms = clock_read_ms(CLOCK_MONOTONIC) + (int64_t)timeout_ms;
	if (request_arg(q, "to") && !follows)
		return refuse_http(&q->refusal, 400, "to requires Accept: text/event-stream");
	if ((request_arg(q, "pin") || request_arg(q, "end_id")) && !request_arg(q, "to"))
		return refuse_http(&q->refusal, 400, "pin and end_id require to");
	if (request_arg(q, "sequence") && !group)
		return refuse_http(&q->refusal, 400, "sequence requires group_id");
	if (group && !follows)
		return read_as_member(q, a, group, max, deadline_ms);
	if (group)
		return refuse_http(&q->refusal, 400,
				   "group_id cannot be used with server-sent events; poll for "
				   "messages instead");
	if (!select_records(q, follows && !request_arg(q, "to") ? "latest" : "earliest", &s))
		return false;
	query = (struct follow_query){ .name = s.name,
				       .from = s.from,
				       .to = s.to,
				       .filter = request_arg(q, "filter"),
				       .end_id = request_arg(q, "end_id"),
				       .partition = s.partition,
				       .is_all = !s.has_partition };
	if (!request_flag(q, "pin", &query.is_pinned) || !topic_check_instance(q))
		return false;
	if (follows ? !follow_start(q, a, &query) : !read_records(q, a, &s, max, deadline_ms))
		return refuse_selection(q, &s);
	/* The topic may have been replaced before its files were opened. */
	if (topic_check_instance(q))
		return true;
	follow_free(a->stream);
	a->stream = NULL;
	return false;
}
