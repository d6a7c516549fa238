#include "daemon/kafka/share/share_items.h"

#include <errno.h>
#include <stdio.h>

/* The writes of one item that may wait at a time. */
#define WRITES_MAX 64U

void out_share_item(struct call *q, const struct share_item *item)
{
	out_text(q, item->group);
	out_i64(q, (int64_t)item->holder);
	out_i64(q, (int64_t)item->seen_token);
}

void share_frame_put(const struct share_frame *f, struct buf *out)
{
	buf_put_le32(out, f->partition);
	buf_put_le32(out, f->deliveries);
	buf_put_le32(out, f->cnt);
	buf_put_le32(out, f->len);
	buf_put_le64(out, (uint64_t)f->off);
}

const uint8_t *share_frame_get(struct cursor *c, struct share_frame *ret)
{
	ret->partition = cur_get_le32(c);
	ret->deliveries = cur_get_le32(c);
	ret->cnt = cur_get_le32(c);
	ret->len = cur_get_le32(c);
	ret->off = (int64_t)cur_get_le64(c);
	return cur_get(c, ret->len);
}

void share_holder_name(uint64_t holder, char ret[HOLDER_NAME_LEN])
{
	snprintf(ret, HOLDER_NAME_LEN, "kafka-%016llx", (unsigned long long)holder);
}

/* Only these errors guarantee that no line took effect. Any other can also come from storing the
 * result or a dead letter. */
static int ack_error(struct group_job *j, int err)
{
	switch (-err) {
	case 0:
		return ERROR_NONE;
	case EINPROGRESS:
		return group_job_wait(j);
	case ESTALE:
	case EMEDIUMTYPE:
		return ERROR_INVALID_RECORD_STATE;
	case ENOENT:
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	case EINVAL:
		return ERROR_INVALID_REQUEST;
	default:
		return ERROR_REQUEST_TIMED_OUT;
	}
}

/* One write has all partitions, because each write takes a round trip to the replicas. If the queue
 * rejects it, each partition gets its own write and its own result. */
static void acknowledge(struct group_job *j, struct word lines, int error, struct be_why *why)
{
	struct call *q = &j->q;
	bool is_split = false;
	unsigned waiting_cnt = 0;

	if (!error && lines.len) {
		int err = share_write(j, BE_GROUP_ACK, lines, why);

		error = ack_error(j, err);
		is_split = err == -EACCES || (error > 0 && error != ERROR_REQUEST_TIMED_OUT);
	}
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err && waiting_cnt < WRITES_MAX; cnt--) {
		struct word own = { lines.text, (uint32_t)in_i32(q) };
		struct be_why own_why = *why;
		int own_error = error;

		if (own.len > lines.len) {
			q->in.err = -EBADMSG;
			return;
		}
		lines = (struct word){ lines.text + own.len, lines.len - own.len };
		if (is_split)
			own_error = ack_error(j, share_write(j, BE_GROUP_ACK, own, &own_why));
		waiting_cnt += own_error == ERROR_WAIT;
		out_share_error(q, own_error, &own_why);
	}
}

/* If the write fails, the leases expire. */
static void end_session(struct group_job *j, const struct share_item *item, enum share_end how)
{
	char holder[HOLDER_NAME_LEN], line[HOLDER_NAME_LEN + 32];
	struct be_why why;

	share_lease_end(j, item);
	share_holder_name(item->holder, holder);
	snprintf(line, sizeof(line), "%s holder=%s\n", how == SHARE_RETURNS ? "return" : "release",
		 holder);
	if (share_write(j, BE_GROUP_ACK, word_of(line), &why) == -EINPROGRESS)
		group_job_wait(j);
}

static void serve_acks(struct group_job *j, const struct share_item *item, int error)
{
	enum share_end how = (enum share_end)in_i8(&j->q);
	struct word lines = in_bytes(&j->q);
	struct be_why why = { 0 };

	if (j->q.in.err || !lines.text) {
		j->q.in.err = -EBADMSG;
		return;
	}
	if (error)
		error = error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
							  : ERROR_REQUEST_TIMED_OUT;
	acknowledge(j, lines, error, &why);
	if (!error && !j->is_waiting && !j->q.in.err && how != SHARE_CONTINUES)
		end_session(j, item, how);
}

void share_serve_item(struct group_job *j)
{
	struct share_item item = { .group = in_text(&j->q) };
	int error;

	item.holder = (uint64_t)in_i64(&j->q);
	item.seen_token = (uint64_t)in_i64(&j->q);
	error = group_job_open(j, item.group, GROUP_TO_USE);
	if (j->flag)
		serve_acks(j, &item, error);
	else
		share_lease(j, &item, error);
	/* The queue has confirmed the result, which does not depend on the roster. */
	j->group = NULL;
}
