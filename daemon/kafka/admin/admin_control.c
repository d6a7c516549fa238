/*
 * DeleteRecords and UnregisterBroker. They are the commands `delete-records` and `remove` of
 * cluster/control, so they have the same checks and the same audit records.
 */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"

#include <errno.h>
#include <stdio.h>

/* As the offset of a deletion: the end of the log. */
#define OFFSET_LATEST (-1)

/* ---- DeleteRecords ---- */

/* Returns NULL if there is no such partition. */
static struct be_partition *find_partition(const struct admin_job *job,
					   const struct admin_item *item)
{
	const struct be_topic *t = request_find_topic(job->r, item->key.name);

	return t && item->type == ITEM_PARTITION ? topic_partition(t, item->number) : NULL;
}

static int deletion_error(int err)
{
	return err == -EINVAL ? ERROR_OFFSET_OUT_OF_RANGE : request_change_error(err);
}

static void delete_records(struct admin_job *job, struct admin_item *item)
{
	struct be_partition *p = find_partition(job, item);
	struct call fields = admin_fields(job, item);
	int64_t offset = in_i64(&fields);
	char line[TOPIC_TEXT_LEN + 64], position[32] = "latest";

	if (!p) {
		item->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
		return;
	}
	if (offset != OFFSET_LATEST)
		snprintf(position, sizeof(position), "%lld", (long long)offset);
	snprintf(line, sizeof(line), "delete-records %s %u %s\n", p->topic->name, p->number,
		 position);
	admin_control(job, item, line, deletion_error);
	/* The view of a remote partition shows the new start offset only after a refresh. */
	if (!item->error)
		buf_put_le64(&item->detail, (uint64_t)(offset == OFFSET_LATEST
							       ? part_view(p)->end
							       : MAX(offset, part_view(p)->start)));
	job->r->q.in.err = job->r->q.in.err ?: buf_err(&item->detail);
}

static void out_deletions(struct admin_job *job)
{
	struct call *q = &job->r->q;

	out_i32(q, 0); /* throttle time */
	out_cnt(q, job->topic_cnt);
	for (uint32_t i = 0; i < job->cnt; i += (uint32_t)job->items[i].number + 1) {
		const struct admin_item *topic = &job->items[i];

		out_text(q, topic->key.name);
		out_cnt(q, topic->number);
		for (const struct admin_item *p = topic + 1; p <= topic + topic->number; p++) {
			out_i32(q, p->number);
			out_i64(q, p->error || q->in.err ? -1 : (int64_t)le64_load(p->detail.data));
			out_error(q, p->error);
			out_tags(q);
		}
		out_tags(q);
	}
	out_tags(q);
}

/* The command would block while it opens a log, and it needs the current end of each one. */
static void open_logs(struct request *r)
{
	struct admin_job *job = r->state;
	bool waits = false;
	struct be_why why;

	for (uint32_t i = 0; i < job->cnt; i++) {
		struct be_partition *p = find_partition(job, &job->items[i]);

		if (p && request_may(r, p->topic, ACL_DELETE, MAY_OWN))
			waits |= request_open(r, p, &why) == -EAGAIN || request_barrier(r, p);
	}
	if (waits)
		request_then(r, open_logs);
	else
		admin_start(job);
}

void admin_delete_records(struct request *r)
{
	static const struct admin_ops ops = { delete_records, out_deletions };
	struct admin_job *job = admin_begin(r, &ops);

	if (!job)
		return;
	admin_in_partitions(job, admin_in_cnt(&r->q));
	if (!r->q.in.err)
		open_logs(r);
}

/* ---- UnregisterBroker ---- */

static int removal_error(int err)
{
	if (err == -EACCES || err == -EPERM)
		return ERROR_CLUSTER_AUTHORIZATION_FAILED;
	if (err == -ENOENT)
		return ERROR_BROKER_ID_NOT_REGISTERED;
	/* The client retries only after a timeout. */
	return err == -EBUSY || request_change_error(err) != ERROR_REQUEST_TIMED_OUT
		       ? ERROR_INVALID_REQUEST
		       : ERROR_REQUEST_TIMED_OUT;
}

static void remove_broker(struct admin_job *job, struct admin_item *item)
{
	char line[32];

	snprintf(line, sizeof(line), "remove %d\n", item->number);
	if (item->number > 0)
		admin_control(job, item, line, removal_error);
	else
		admin_fail(item, ERROR_BROKER_ID_NOT_REGISTERED, "there is no broker %d",
			   item->number);
}

static void out_removal(struct admin_job *job)
{
	out_i32(&job->r->q, 0); /* throttle time */
	admin_out_result(&job->r->q, job->items);
	out_tags(&job->r->q);
}

void admin_unregister_broker(struct request *r)
{
	static const struct admin_ops ops = { remove_broker, out_removal };
	struct admin_job *job = admin_begin(r, &ops);
	struct admin_item *item = job ? admin_add(job) : NULL;

	if (!item)
		return;
	item->number = in_i32(&r->q);
	admin_start(job);
}
