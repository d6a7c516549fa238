/*
 * Endpoints that create, configure and delete a consumer group and reset its offsets. Except for
 * DELETE, they respond with the updated group.
 */
#include "programs/http/calls.h"
#include "programs/http/groups/member.h"
#include "shared/client/text.h"

#include "lib/base/limits.h"
#include "lib/base/name.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* Parses a name or position. It becomes part of a path or line, so control characters are
 * rejected. */
static bool take_text(struct scan *s, struct buf *out)
{
	if (!scan_text(s, "a name or position must be a string", out))
		return false;
	for (size_t i = 0; i < out->len; i++)
		if (out->data[i] < ' ')
			return scan_fail(s,
					 "a name or position must not contain control characters");
	return true;
}

/* Describes the group after a change, which has taken effect even if this fails. */
static bool put_changed(struct request *q, struct answer *a)
{
	return call_group_get(q, a) || refusal_set_done(&q->refusal);
}

bool call_group_make(struct request *q, struct answer *a)
{
	struct scan_value member;
	struct buf name = { 0 };
	struct scan s;
	bool good;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &member))
		if (!scan_is(&member, "group_id"))
			scan_fail(&s, "unknown field; expected group_id");
		else
			take_text(&s, &name);
	buf_put_u8(&name, 0);
	if (!scan_end(&s))
		good = refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	else if (buf_err(&name) || group_name_check((char *)name.data))
		good = refuse_http(&q->refusal, 400, "group_id is not a valid group name");
	else
		good = mount_mkdir(&q->http->mount, &q->refusal, "groups/%s", (char *)name.data);
	if (good) {
		q->name = (char *)name.data;
		good = put_changed(q, a);
		q->name = NULL;
		a->status = 201;
	}
	buf_fini(&name);
	return good;
}

bool call_group_change(struct request *q, struct answer *a)
{
	struct buf config = { 0 };
	bool good =
		settings_parse_change(q, &config) &&
		mount_write(&q->http->mount, &config, &q->refusal, "groups/%s/config", q->name) &&
		put_changed(q, a);

	buf_fini(&config);
	return good;
}

bool call_group_delete(struct request *q, struct answer *a)
{
	a->status = 204;
	return mount_rmdir(&q->http->mount, &q->refusal, "groups/%s", q->name);
}

/* {"topic":"orders","partition":0,"position":"earliest"} */
struct seek_request {
	struct buf topic, position;
	uint64_t partition; /* UINT64_MAX: all partitions */
};

static void take_partition(struct scan *s, struct seek_request *w)
{
	struct scan_value value;

	if (scan_value(s, &value) && value.type != SCAN_NULL &&
	    !scan_uint(&value, PARTITION_CNT_MAX - 1, &w->partition))
		scan_fail(s, "partition must be a valid partition number");
}

static bool parse_seek(struct request *q, struct seek_request *w)
{
	struct scan_value member;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &member)) {
		if (scan_is(&member, "topic"))
			take_text(&s, &w->topic);
		else if (scan_is(&member, "position"))
			take_text(&s, &w->position);
		else if (scan_is(&member, "partition"))
			take_partition(&s, w);
		else
			scan_fail(&s, "unknown field; expected topic, partition or position");
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid seek request: %s", s.why);
	if (!w->topic.len || !w->position.len || memchr(w->topic.data, ' ', w->topic.len))
		return refuse_http(&q->refusal, 400,
				   "a valid topic name and a position are required");
	return true;
}

bool call_group_seek(struct request *q, struct answer *a)
{
	struct seek_request w = { .partition = UINT64_MAX };
	bool good = parse_seek(q, &w);
	struct buf line = { 0 };

	good = good && mount_permits(&q->http->mount, W_OK, &q->refusal, "groups/%s/seek", q->name);
	/* The broker sees this gateway's members as this process, and lets a process seek in its
	 * own partitions. But the members' open streams would ignore the new position. */
	if (good && members_are_in(q->http->members, q->name))
		good = refuse(&q->refusal, EBUSY,
			      "the group has active members on this gateway; they leave after "
			      "session.timeout.ms without a request");
	buf_put(&line, w.topic.data, w.topic.len);
	if (w.partition != UINT64_MAX)
		buf_printf(&line, " %llu", (unsigned long long)w.partition);
	buf_put_u8(&line, ' ');
	buf_put(&line, w.position.data, w.position.len);
	buf_put_u8(&line, '\n');
	good = good &&
	       mount_write(&q->http->mount, &line, &q->refusal, "groups/%s/seek", q->name) &&
	       put_changed(q, a);
	buf_fini(&line);
	buf_fini(&w.topic);
	buf_fini(&w.position);
	return good;
}
