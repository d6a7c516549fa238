/*
 * ListOffsets returns a partition's start or end offset, or the first offset at a given time.
 * OffsetForLeaderEpoch returns the end offset of a leader epoch. A consumer uses it after a leader
 * change to detect log truncation.
 *
 * Both run again from the start if a partition lacks data. One pass requests all that is missing.
 */
#include "daemon/kafka/handlers.h"

#include "store/tier/extent.h"

#include <errno.h>

/* Timestamps with a special meaning. */
enum {
	LATEST = -1,
	EARLIEST = -2,
	MAX_TIMESTAMP = -3,
	EARLIEST_LOCAL = -4,
	LATEST_TIERED = -5,
	EARLIEST_PENDING_UPLOAD = -6,
};

/* In place of a Kafka error: the request must run again. */
#define AGAIN INT16_MAX

struct found {
	int64_t timestamp_ms, offset;
	int32_t epoch;
};

static const struct found nothing = { -1, -1, -1 };

static int error_of_read(struct request *r, int err)
{
	if (err != -EAGAIN)
		return err ? request_error(err) : ERROR_NONE;
	request_miss(r);
	return AGAIN;
}

/* Opens a partition whose offsets must be at least as reliable as `worst`. */
static int open_partition(struct request *r, struct be_partition *p, enum part_state worst)
{
	struct be_why why;
	int err = 0;

	if (!p)
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	/* A remote partition in a bad state could delay the request's other partitions. */
	if (!part_is_remote(p) || part_state(p) <= worst)
		err = request_open(r, p, &why);
	if (err)
		return err == -EAGAIN ? AGAIN : request_error(err);
	if (part_state(p) <= worst)
		return request_barrier(r, p) ? AGAIN : ERROR_NONE;
	return ERROR_NOT_LEADER;
}

/* Finds the first record at or after the offset. Fails with PART_AT_END if there is none. */
static int record_at(struct read_ctx *rc, struct be_partition *p, int64_t offset, struct found *ret)
{
	struct part_record rec;
	int r = part_record(rc, p, offset, &rec);

	if (r)
		return r;
	*ret = (struct found){ rec.timestamp_ms, rec.offset, rec.leader_epoch };
	return 0;
}

/* ---- ListOffsets ---- */

/* Leaves *ret unchanged and fails with PART_AT_END if all records are older. */
static int find_time(struct read_ctx *rc, struct be_partition *p, int64_t ts_ms, struct found *ret)
{
	int64_t offset;
	int r = part_offset_of_time(rc, p, ts_ms, &offset);

	return r ? r : record_at(rc, p, MAX(offset, part_view(p)->start), ret);
}

/* The view's largest timestamp may belong to a record that is deleted or not committed yet. In that
 * case a binary search finds the largest timestamp that some record still reaches. */
static int find_max_time(struct read_ctx *rc, struct be_partition *p, struct found *ret)
{
	int64_t lo = 0, hi = part_view(p)->max_ts_ms;
	int r = hi < 0 ? 0 : find_time(rc, p, hi, ret);

	if (r != PART_AT_END)
		return r;
	while (lo < hi) {
		int64_t mid = lo + (hi - lo) / 2;

		r = find_time(rc, p, mid, ret);
		if (r && r != PART_AT_END)
			return r;
		if (r)
			hi = mid;
		else if (ret->timestamp_ms >= hi)
			break;
		else
			lo = MAX(mid, ret->timestamp_ms) + 1;
	}
	return 0;
}

static bool is_supported(int64_t ts_ms, int16_t version)
{
	return ts_ms >= EARLIEST || (ts_ms == MAX_TIMESTAMP && version >= 7) ||
	       (ts_ms == EARLIEST_LOCAL && version >= 8) ||
	       (ts_ms == LATEST_TIERED && version >= 9) ||
	       (ts_ms == EARLIEST_PENDING_UPLOAD && version >= 11);
}

/* Leaves *ret unchanged if the bucket has no records. */
static void find_tiered(struct be_partition *p, int64_t ts_ms, struct found *ret)
{
	const struct tier_extent *e = part_uploaded(p);

	if (!e || e->start == e->end)
		return;
	ret->offset = ts_ms == LATEST_TIERED ? e->end - 1 : e->end;
	ret->epoch = e->last_epoch;
}

/* A new leader with too few replicas serves a view that may lack committed records. A record of its
 * own epoch proves that it does not. Returns a Kafka error, or AGAIN. */
static int check_remote_end(struct request *r, struct be_partition *p)
{
	const struct part_view *v = part_view(p);
	struct batch_epochs last;
	int err;

	if (!part_is_remote(p) || part_end_is(p, END_COMPLETE))
		return ERROR_NONE;
	err = v->end > v->start ? part_epochs(&r->read, p, v->end - 1, &last) : PART_AT_END;
	if (err && err != PART_AT_END)
		return error_of_read(r, err);
	return err || last.leader_epoch < part_leader_epoch(p) ? ERROR_NOT_LEADER : ERROR_NONE;
}

static int find_offset(struct request *r, struct be_partition *p, int64_t ts_ms, struct found *ret)
{
	bool is_start = ts_ms == EARLIEST || ts_ms == EARLIEST_LOCAL;
	int err = open_partition(r, p, is_start ? PART_NO_QUORUM : PART_ONLINE);

	if (!err && ts_ms == LATEST)
		err = check_remote_end(r, p);
	if (err)
		return err;
	if (!is_supported(ts_ms, r->q.version))
		return ERROR_UNSUPPORTED_VERSION;
	if (is_start || ts_ms == LATEST) {
		ret->offset = ts_ms == EARLIEST_LOCAL ? part_local_start(p)
			      : is_start	      ? part_view(p)->start
						      : part_view(p)->end;
		ret->epoch = request_leader_epoch(r, p);
	} else if (ts_ms == LATEST_TIERED || ts_ms == EARLIEST_PENDING_UPLOAD) {
		find_tiered(p, ts_ms, ret);
	} else {
		err = ts_ms == MAX_TIMESTAMP ? find_max_time(&r->read, p, ret)
					     : find_time(&r->read, p, ts_ms, ret);
	}
	return error_of_read(r, err == PART_AT_END ? 0 : err);
}

/* Version 0 has a list of offsets. Lag monitors ask for one, and get no more. */
static void out_offset_list(struct call *q, int32_t max_cnt, int64_t offset)
{
	bool has_one = max_cnt > 0 && offset >= 0;

	out_cnt(q, has_one);
	if (has_one)
		out_i64(q, offset);
}

static void list_partition(struct request *r, const struct be_topic *t, int error, void *is_again)
{
	struct call *q = &r->q;
	struct found f = nothing;
	int32_t number = in_i32(q);
	int64_t ts_ms;

	if (q->version >= 4)
		in_i32(q); /* the leader epoch that the client knows */
	ts_ms = in_i64(q);
	in_tags(q);
	if (!error && !q->in.err)
		error = find_offset(r, topic_partition(t, number), ts_ms, &f);
	f = error ? nothing : f;
	out_i32(q, number);
	out_error(q, error);
	if (q->version) {
		out_i64(q, f.timestamp_ms);
		out_i64(q, f.offset);
	} else {
		out_offset_list(q, in_i32(q), f.offset);
	}
	if (q->version >= 4)
		out_i32(q, f.epoch);
	out_tags(q);
	*(bool *)is_again |= error == AGAIN;
}

static void for_each_partition(struct request *r, request_visit *visit)
{
	bool is_again = false;

	request_walk(r, ACL_DESCRIBE, visit, &is_again);
	if (is_again)
		request_restart(r);
}

void offsets_list(struct request *r)
{
	in_i32(&r->q); /* replica ID */
	if (r->q.version >= 2) {
		in_i8(&r->q);	   /* isolation level */
		out_i32(&r->q, 0); /* throttle time */
	}
	for_each_partition(r, list_partition);
}

/* ---- OffsetForLeaderEpoch ---- */

/* The records that compaction has removed after the end of an epoch may have belonged to it. */
static int skip_compacted(struct read_ctx *rc, struct be_partition *p, int64_t *offset)
{
	struct batch_epochs next;
	int r;

	if (*offset < part_local_start(p) || *offset == part_view(p)->end)
		return 0;
	r = part_epochs(rc, p, *offset, &next);
	if (!r || r == PART_AT_END)
		*offset = r ? part_view(p)->end : MAX(*offset, next.start);
	return r == PART_AT_END ? 0 : r;
}

/* Finds the first offset with a later epoch, by binary search, since epochs never decrease along a
 * log. Also returns the last epoch that has records before that offset. */
static int find_epoch_end(struct read_ctx *rc, struct be_partition *p, int32_t epoch,
			  struct found *ret)
{
	int64_t lo = part_view(p)->start, end = part_view(p)->end, hi = end;
	const struct tier_extent *remote = part_uploaded(p);

	*ret = (struct found){ .offset = end, .epoch = epoch };
	/* Clients ask after each failover. The search must not download records without need. */
	if (remote && !part_is_remote(p)) {
		int32_t last;
		int r = part_epoch_end(rc, p, epoch, &last, &hi);

		if (r)
			return r;
		*ret = (struct found){ .offset = MAX(MIN(hi, end), lo),
				       .epoch = last < 0 ? epoch : last };
		return skip_compacted(rc, p, &ret->offset);
	}
	if (remote && remote->last_epoch >= 0 && remote->last_epoch <= epoch && remote->end > lo) {
		lo = remote->end;
		ret->epoch = remote->last_epoch;
	}
	while (lo < hi) {
		int64_t mid = lo + (hi - lo) / 2;
		struct batch_epochs at;
		int r = part_epochs(rc, p, mid, &at);

		if (r && r != PART_AT_END)
			return r;
		if (!r && at.leader_epoch <= epoch) {
			lo = at.end;
			ret->epoch = at.leader_epoch;
			continue;
		}
		hi = mid;
		ret->offset = r ? end : MAX(mid, at.start);
	}
	return 0;
}

/* The read barrier can time out, so records past the view may be committed. A client that has read
 * them would take the lower end for a truncation. */
static bool may_end_later(struct be_partition *p, int64_t end)
{
	return part_is_replicated(p) && !part_is_remote(p) && !part_is_led(p) &&
	       end == part_view(p)->end && end < part_written(p);
}

static int find_epoch(struct request *r, struct be_partition *p, int32_t known, int32_t epoch,
		      struct found *ret)
{
	int error = open_partition(r, p, PART_ONLINE);
	int32_t current;

	if (error)
		return error;
	current = request_leader_epoch(r, p);
	if (known >= 0 && known != current)
		return known < current ? ERROR_FENCED_LEADER_EPOCH : ERROR_UNKNOWN_LEADER_EPOCH;
	if (epoch > current)
		return ERROR_NONE;
	error = error_of_read(r, find_epoch_end(&r->read, p, epoch, ret));
	if (!error && ret->offset == part_view(p)->end)
		error = check_remote_end(r, p);
	if (error || !may_end_later(p, ret->offset))
		return error;
	/* As in Kafka, the current epoch ends with the log. */
	ret->offset = part_written(p);
	return epoch < current ? ERROR_NOT_LEADER : ERROR_NONE;
}

static void end_partition(struct request *r, const struct be_topic *t, int error, void *is_again)
{
	struct call *q = &r->q;
	struct found f = nothing;
	int32_t number = in_i32(q), known = in_i32(q), epoch = in_i32(q);

	in_tags(q);
	if (!error && !q->in.err)
		error = find_epoch(r, topic_partition(t, number), known, epoch, &f);
	f = error || epoch < 0 ? nothing : f;
	out_error(q, error);
	out_i32(q, number);
	out_i32(q, f.epoch);
	out_i64(q, f.offset);
	out_tags(q);
	*(bool *)is_again |= error == AGAIN;
}

void offsets_epoch_end(struct request *r)
{
	if (r->q.version >= 3)
		in_i32(&r->q); /* replica ID */
	out_i32(&r->q, 0);     /* throttle time */
	for_each_partition(r, end_partition);
}
