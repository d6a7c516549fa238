/*
 * DeleteRecords, which maps to a command of cluster/control. The broker serves
 * the other admin requests for topics.
 */
#include "programs/kafka/topic.h"

#include <errno.h>
#include <stdlib.h>

/* Returns a Kafka error code. */
static int delete_records(const struct mount *m, const char *topic, int32_t partition,
			  int64_t offset)
{
	struct refusal r = { 0 };
	struct buf line = { 0 };
	bool is_done;

	if (partition < 0)
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	if (offset == -1)
		buf_printf(&line, "delete-records %s %d latest\n", topic, partition);
	else
		buf_printf(&line, "delete-records %s %d %lld\n", topic, partition,
			   (long long)offset);
	is_done = mount_write(m, &line, &r, "cluster/control");
	buf_fini(&line);
	if (is_done)
		return ERROR_NONE;
	return r.err == EINVAL ? ERROR_OFFSET_OUT_OF_RANGE : error_of_change(r.err);
}

/* Handles one topic. Its status is read only once, after all deletions. */
static void delete_from_topic(struct call *q)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct word name = in_text(q);
	int32_t cnt = in_cnt(q);
	struct call partitions = *q;
	char topic[TOPIC_TEXT_LEN];
	bool is_valid = topic_name_of(name, topic), has_status;
	/* A partition takes 12 bytes of the request. */
	int *errors = calloc(MIN((size_t)MAX(cnt, 0), cur_left(&q->in) / 12) + 1, sizeof(*errors));
	struct refusal r = { 0 };
	struct topic t = { 0 };

	if (!errors) {
		q->in.err = -ENOMEM;
		return;
	}
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		int32_t partition = in_i32(q);
		int64_t offset = in_i64(q);

		in_tags(q);
		errors[i] = is_valid && !q->in.err ? delete_records(m, topic, partition, offset)
						   : ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	}
	in_tags(q);
	has_status = is_valid && topic_read(m, topic, &t, &r);
	out_text(q, name);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		int32_t partition = in_i32(&partitions);
		const struct topic_part *p =
			has_status && !errors[i] ? topic_part(&t, partition) : NULL;

		in_i64(&partitions);
		in_tags(&partitions);
		out_i32(q, partition);
		out_i64(q, p ? p->start : -1);
		out_error(q, errors[i]);
		out_tags(q);
	}
	out_tags(q);
	topic_fini(&t);
	free(errors);
}

void call_delete_records(struct call *q)
{
	int32_t cnt = in_cnt(q);

	out_i32(q, 0); /* throttle time */
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err)
		delete_from_topic(q);
	out_tags(q);
}
