/*
 * ListOffsets returns a partition's start or end offset, or the first offset at a given time.
 * OffsetForLeaderEpoch returns the end offset of a leader epoch. A consumer uses it after a leader
 * change to detect log truncation.
 */
#include "gateway/kafka/topic.h"

#include "base/rfc3339.h"
#include "record/record_wire.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Timestamps with a special meaning. */
enum { LATEST = -1, EARLIEST = -2 };

/* Later times cannot be formatted as a date, and no record has them. */
#define YEAR_9999_MS 253402300799999

struct found {
	int64_t timestamp_ms, offset;
	int32_t epoch;
};

/* Reads the header of the first batch at the position `from`. Sets *ret_exists if there is
 * one. */
static int read_head(struct call *q, const char *topic, int32_t partition, const char *from,
		     uint8_t ret[RECORD_WIRE_HEAD_LEN], bool *ret_exists)
{
	struct refusal r = { 0 };
	int error = ERROR_NONE;
	ssize_t len;
	int fd = mount_open(&client_of(q)->kafka->mount, O_RDONLY | O_NONBLOCK, &r,
			    "topics/%s/%d@%s.batch", topic, partition, from);

	if (fd < 0)
		return error_of(r.err);
	len = read(fd, ret, RECORD_WIRE_HEAD_LEN);
	if (len < 0 && errno != EAGAIN)
		error = error_of(errno);
	close(fd);
	*ret_exists = len == RECORD_WIRE_HEAD_LEN && !wire_is_empty(ret);
	return error;
}

/* Finds the first record at or after that time. The stream's first batch starts with that
 * record. */
static int find_time(struct call *q, const char *topic, int32_t partition, int64_t ts_ms,
		     struct found *ret)
{
	char when[RFC3339_LEN + 1];
	uint8_t head[RECORD_WIRE_HEAD_LEN];
	bool exists = false;
	int error;

	if (ts_ms > YEAR_9999_MS)
		return ERROR_NONE;
	rfc3339_encode(ts_ms, when);
	error = read_head(q, topic, partition, when, head, &exists);
	if (exists)
		wire_first(head, &ret->offset, &ret->timestamp_ms, &ret->epoch);
	return error;
}

static int redirect(struct call *q)
{
	client_of(q)->taps->was_sent_away = true;
	return ERROR_NOT_LEADER;
}

static int find(struct call *q, const struct topic *t, int32_t partition, int64_t ts_ms,
		struct found *ret)
{
	const struct topic_part *p = topic_part(t, partition);

	if (!p)
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	if (p->state >= TOPIC_STALE || (p->state != TOPIC_ONLINE && ts_ms != EARLIEST))
		return redirect(q);
	if (ts_ms >= 0)
		return find_time(q, t->name, partition, ts_ms, ret);
	if (ts_ms != LATEST && ts_ms != EARLIEST)
		return ERROR_INVALID_REQUEST;
	ret->offset = ts_ms == LATEST ? p->end : p->start;
	ret->epoch = p->epoch;
	return ERROR_NONE;
}

/* Parses and echoes the request's next topic and partition count, and reads the topic's status. */
static int in_topic(struct call *q, struct topic *ret, int32_t *ret_cnt)
{
	struct word name = in_text(q);
	char text[TOPIC_TEXT_LEN];
	struct refusal r = { 0 };
	int error = ERROR_NONE;

	*ret = (struct topic){ 0 };
	if (!topic_name_of(name, text))
		error = ERROR_INVALID_TOPIC;
	else if (!topic_read(&client_of(q)->kafka->mount, text, ret, &r))
		error = error_of(r.err);
	out_text(q, name);
	*ret_cnt = in_cnt(q);
	out_cnt(q, *ret_cnt);
	return error;
}

static void list_topic(struct call *q)
{
	struct topic t;
	int32_t cnt;
	int error = in_topic(q, &t, &cnt);

	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct found f = { -1, -1, -1 };
		int32_t partition = in_i32(q);
		int64_t ts_ms;

		if (q->version >= 4)
			in_i32(q); /* the leader's epoch */
		ts_ms = in_i64(q);
		in_tags(q);
		if (q->in.err)
			break;
		out_i32(q, partition);
		out_error(q, error ? error : find(q, &t, partition, ts_ms, &f));
		out_i64(q, f.timestamp_ms);
		out_i64(q, f.offset);
		if (q->version >= 4)
			out_i32(q, f.epoch);
		out_tags(q);
	}
	in_tags(q);
	out_tags(q);
	topic_fini(&t);
}

void call_list_offsets(struct call *q)
{
	int32_t cnt;

	in_i32(q); /* replica ID */
	if (q->version >= 2)
		in_i8(q); /* isolation level */
	if (q->version >= 2)
		out_i32(q, 0);
	cnt = in_cnt(q);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++)
		list_topic(q);
	in_tags(q);
	out_tags(q);
}

/* ---- OffsetForLeaderEpoch ---- */

/* Finds the first offset with a later epoch, by binary search, since epochs never decrease along a
 * log. Also returns the last epoch that has records before that offset. */
static int find_end(struct call *q, const struct topic *t, const struct topic_part *p,
		    int32_t epoch, struct found *ret)
{
	int64_t lo = p->start, hi = p->end;

	*ret = (struct found){ .offset = p->end, .epoch = epoch };
	while (lo < hi) {
		int64_t mid = lo + (hi - lo) / 2, first, ts_ms;
		uint8_t head[RECORD_WIRE_HEAD_LEN];
		bool exists = false;
		char from[24];
		int32_t its;
		int error;

		snprintf(from, sizeof(from), "%lld", (long long)mid);
		error = read_head(q, t->name, p->number, from, head, &exists);
		if (error)
			return error;
		if (exists)
			wire_first(head, &first, &ts_ms, &its);
		if (exists && its <= epoch) {
			lo = wire_next_offset(head);
			ret->epoch = its;
			continue;
		}
		hi = mid;
		ret->offset = exists ? first : p->end;
	}
	return ERROR_NONE;
}

/* A new leader's high watermark can briefly be lower than the previous leader's. fstat() waits
 * until it has caught up, so call that before reading the end offset. */
static int find_log_end(struct call *q, const struct topic *t, int32_t partition, int64_t *ret)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	const struct topic_part *p;
	struct refusal r = { 0 };
	struct topic now = { 0 };
	struct stat st;
	int error;
	int fd = mount_open(m, O_RDONLY, &r, "topics/%s/%d", t->name, partition);

	if (fd < 0)
		return error_of(r.err);
	if (fstat(fd, &st))
		r.err = errno;
	close(fd);
	if (r.err || !topic_read(m, t->name, &now, &r))
		return error_of(r.err);
	p = topic_part(&now, partition);
	*ret = p ? p->end : *ret;
	error = p && p->state != TOPIC_ONLINE ? redirect(q) : ERROR_NONE;
	topic_fini(&now);
	return error;
}

static int find_epoch(struct call *q, const struct topic *t, int32_t partition, int32_t current,
		      int32_t epoch, struct found *ret)
{
	const struct topic_part *p = topic_part(t, partition);
	int error;

	if (!p)
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	if (p->state != TOPIC_ONLINE)
		return redirect(q);
	if (current >= 0 && current != p->epoch)
		return current < p->epoch ? ERROR_FENCED_LEADER_EPOCH : ERROR_UNKNOWN_LEADER_EPOCH;
	if (epoch > p->epoch)
		return ERROR_NONE;
	error = find_end(q, t, p, epoch, ret);
	return error || ret->offset < p->end ? error : find_log_end(q, t, partition, &ret->offset);
}

static void end_epochs(struct call *q)
{
	struct topic t;
	int32_t cnt;
	int error = in_topic(q, &t, &cnt);

	while (cnt-- > 0 && !q->in.err) {
		struct found f = { -1, -1, -1 };
		int32_t partition = in_i32(q), current = in_i32(q), epoch = in_i32(q);

		in_tags(q);
		if (q->in.err)
			break;
		out_error(q, error ? error : find_epoch(q, &t, partition, current, epoch, &f));
		out_i32(q, partition);
		out_i32(q, f.epoch);
		out_i64(q, f.offset);
		out_tags(q);
	}
	in_tags(q);
	out_tags(q);
	topic_fini(&t);
}

void call_epoch_ends(struct call *q)
{
	int32_t cnt;

	if (q->version >= 3)
		in_i32(q); /* replica ID */
	out_i32(q, 0);
	cnt = in_cnt(q);
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err)
		end_epochs(q);
	out_tags(q);
}
