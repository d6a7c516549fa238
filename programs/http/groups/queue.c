/*
 * Receiving and acknowledging the records of a queue. The gateway keeps no state: a lease belongs
 * to its token, so the acknowledgment may go to any gateway.
 */
#include "lib/base/clock.h"
#include "lib/base/duration.h"
#include "programs/http/calls.h"
#include "programs/http/consume/feed.h"
#include "programs/http/limits.h"
#include "programs/http/message.h"

#include <errno.h>
#include <stdio.h>

/* The most bytes of records in one response, except that the first record is always returned. */
#define RECEIVE_BYTES ((size_t)256 * KIB)

/* Appends a string that becomes part of a line in a control file. A text such as a stack trace
 * gets spaces instead of its control characters. */
static bool put_text(struct scan *s, const struct scan_value *v, bool is_word, struct buf *out)
{
	size_t begin = out->len;

	if (v->type != SCAN_STRING || (is_word && !v->len))
		return scan_fail(s, "action, topic, lease and reason must be strings");
	scan_decode(v, out);
	for (size_t i = begin; i < out->len; i++) {
		if (out->data[i] > ' ')
			continue;
		if (is_word)
			return scan_fail(s, "topic or lease has a space or a control character");
		out->data[i] = ' ';
	}
	return true;
}

static bool put_number(struct scan *s, const struct scan_value *v, const char *prefix,
		       struct buf *out)
{
	uint64_t n;

	if (!scan_uint(v, INT64_MAX, &n))
		return scan_fail(s, "partition and offset must be non-negative integers");
	buf_printf(out, "%s%llu", prefix, (unsigned long long)n);
	return true;
}

/* A duration is a number of milliseconds, or a string with a unit. */
static bool take_duration(const struct scan_value *v, int64_t max_ms, uint64_t *ret_ms)
{
	int64_t ms;

	if (v->type != SCAN_STRING)
		return scan_uint(v, (uint64_t)max_ms, ret_ms);
	if (duration_parse_in(v->text, v->len, 0, &ms) || ms > max_ms)
		return false;
	*ret_ms = (uint64_t)ms;
	return true;
}

static void put_duration(struct scan *s, const struct scan_value *v, const char *prefix,
			 struct buf *out)
{
	uint64_t ms;

	if (take_duration(v, INT64_MAX, &ms))
		buf_printf(out, "%s%llu", prefix, (unsigned long long)ms);
	else
		scan_fail(s, "durations must be non-negative integers, or strings such as \"10m\"");
}

/* ---- Receiving ---- */

/* Converts the request to the options of the file `receive`. */
static bool parse_receive(struct request *q, struct buf *options, uint64_t *ret_timeout_ms)
{
	enum { TOPIC, MAX_MESSAGES, TIMEOUT, LEASE_MS, CNT };
	static const char *const names[CNT] = { "topic", "max_messages", "timeout", "lease_ms" };
	struct scan_value v[CNT];
	uint64_t max = 1;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_fields(&s, names, CNT,
		    "unknown field; expected topic, max_messages, timeout or lease_ms", v);
	if (v[TOPIC].type == SCAN_NULL)
		scan_fail(&s, "topic is required");
	buf_put_str(options, "topic=");
	put_text(&s, &v[TOPIC], true, options);
	if (v[MAX_MESSAGES].type != SCAN_NULL &&
	    (!scan_uint(&v[MAX_MESSAGES], HTTP_MESSAGES_MAX, &max) || !max))
		scan_fail(&s, "max_messages must be from 1 to 10000");
	if (v[TIMEOUT].type != SCAN_NULL &&
	    !take_duration(&v[TIMEOUT], HTTP_WAIT_MAX_MS, ret_timeout_ms))
		scan_fail(&s, "timeout must be from 0 to 600000");
	if (v[LEASE_MS].type != SCAN_NULL)
		put_duration(&s, &v[LEASE_MS], " lease.ms=", options);
	buf_printf(options, " records=%llu format=%s\n", (unsigned long long)max,
		   q->is_decoded ? "jsonl" : "json");
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid receive request: %s", s.why);
	return !buf_err(options) || refuse(&q->refusal, ENOMEM, "not enough memory");
}

/* Returns the records of one read. Another read would lease more records. */
static bool take_records(struct request *q, struct feed *f, int64_t deadline_ms, struct buf *out)
{
	unsigned cnt = 0;

	buf_put_str(out, "{\"messages\":[");
	while (!cnt || f->pos < f->buf.len) {
		struct place place = { 0 };
		enum feed_got got;
		const char *line;
		size_t len;

		f->read_bytes = RECEIVE_BYTES;
		got = feed_next(f, &q->refusal, &line, &len);
		if (got == FEED_FAILED)
			return false;
		if (got == FEED_LINE) {
			buf_put_str(out, cnt++ ? "," : "");
			if (!message_put_given(line, len, q->is_decoded, out, &place))
				return refuse_http(&q->refusal, 500,
						   "the mount returned a malformed record");
			continue;
		}
		if (feeds_wait(f, 1, request_socket(q), q->http->quit_fd, deadline_ms) !=
		    WAIT_READY)
			break;
	}
	buf_put_str(out, "]}\n");
	return true;
}

/* Opens `receive` again if the broker process is replaced. Records of an incomplete response are
 * redelivered when their leases expire. */
static bool receive(struct request *q, const struct buf *options, int64_t deadline_ms,
		    struct buf *out)
{
	const struct mount *m = &q->http->mount;
	char path[GROUP_NAME_MAX + 32];

	snprintf(path, sizeof(path), "groups/%s/receive", q->name);
	for (unsigned tries = 1;; tries++) {
		struct feed f = { 0 };
		bool good, has_ended;

		f.file = mount_file_query(m, path, options, RECEIVE_BYTES, &f.buf, &q->refusal);
		good = f.file && take_records(q, &f, deadline_ms, out);
		has_ended = !good && feed_is_disconnected(&q->refusal);
		feed_close(&f);
		if (!has_ended || tries == FEED_TRIES_MAX)
			return good;
		q->refusal = (struct refusal){ 0 };
		buf_reset(out);
	}
}

bool call_queue_receive(struct request *q, struct answer *a)
{
	uint64_t timeout_ms = HTTP_WAIT_DEFAULT_MS;
	struct buf options = { 0 };
	bool good = request_flag(q, "decode", &q->is_decoded) &&
		    parse_receive(q, &options, &timeout_ms) &&
		    receive(q, &options, clock_read_ms(CLOCK_MONOTONIC) + (int64_t)timeout_ms,
			    &a->body);

	buf_fini(&options);
	return good;
}

/* ---- Acknowledging ---- */

/* Converts one entry to a line for the file `ack`. */
static bool take_ack(struct scan *s, struct buf *out)
{
	enum { ACTION, TOPIC, PARTITION, OFFSET, LEASE, DELAY_MS, REASON, CNT };
	static const char *const names[CNT] = { "action", "topic",    "partition", "offset",
						"lease",  "delay_ms", "reason" };
	struct scan_value v[CNT];

	if (!scan_fields(s, names, CNT,
			 "unknown field; expected action, topic, partition, offset, lease, "
			 "delay_ms or reason",
			 v))
		return false;
	for (int i = TOPIC; i <= LEASE; i++)
		if (v[i].type == SCAN_NULL)
			return scan_fail(s, "topic, partition, offset and lease are required");
	if (v[ACTION].type == SCAN_NULL)
		buf_put_str(out, "accept");
	else if (scan_is(&v[ACTION], "accept") || scan_is(&v[ACTION], "release") ||
		 scan_is(&v[ACTION], "renew") || scan_is(&v[ACTION], "reject"))
		scan_decode(&v[ACTION], out);
	else
		return scan_fail(s, "action must be accept, release, renew or reject");
	buf_put_u8(out, ' ');
	put_text(s, &v[TOPIC], true, out);
	put_number(s, &v[PARTITION], " ", out);
	put_number(s, &v[OFFSET], " ", out);
	buf_put_str(out, " lease=");
	put_text(s, &v[LEASE], true, out);
	if (v[DELAY_MS].type != SCAN_NULL)
		put_duration(s, &v[DELAY_MS], " delay.ms=", out);
	if (v[REASON].type != SCAN_NULL) {
		buf_put_str(out, " reason=");
		put_text(s, &v[REASON], false, out);
	}
	buf_put_u8(out, '\n');
	return !s->why;
}

static bool parse_acks(struct request *q, struct buf *lines)
{
	struct scan_value name;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (!scan_is(&name, "acks"))
			scan_fail(&s, "unknown field; expected acks");
		scan_open(&s, '[');
		while (scan_element(&s) && take_ack(&s, lines))
			if (lines->len > ATOMIC_WRITE_MAX)
				return refuse(&q->refusal, EMSGSIZE,
					      "too many acks; split them over several requests");
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid ack request: %s", s.why);
	if (!lines->len)
		return refuse_http(&q->refusal, 400, "acks is required, and must not be empty");
	return !buf_err(lines) || refuse(&q->refusal, ENOMEM, "not enough memory");
}

/* Applies all entries or none. */
bool call_queue_ack(struct request *q, struct answer *a)
{
	struct buf lines = { 0 };
	bool good = parse_acks(q, &lines) &&
		    mount_write(&q->http->mount, &lines, &q->refusal, "groups/%s/ack", q->name);

	/* A rejection takes effect before its dead letter is stored, which can still fail. */
	if (!good && lines.len && memmem(lines.data, lines.len, "reject ", strlen("reject ")) &&
	    (q->refusal.err == EACCES || q->refusal.err == ENOSPC || q->refusal.err == EROFS))
		q->refusal.outcome = OUTCOME_UNKNOWN;
	if (!good && q->refusal.err == ERANGE)
		q->refusal.status = 400;
	a->status = 204;
	buf_fini(&lines);
	return good;
}
