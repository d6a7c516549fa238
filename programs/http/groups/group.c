/*
 * Endpoints that describe consumer groups and commit offsets. See member.c for group members.
 */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/base/limits.h"
#include "lib/protocol/lag.h"
#include "lib/record/json_text.h"

#include <errno.h>

bool call_group_get(struct request *q, struct answer *a)
{
	const struct mount *m = &q->http->mount;
	struct buf config = { 0 }, lag = { 0 };
	bool good = mount_read(m, &a->body, &q->refusal, "groups/%s/state", q->name) &&
		    mount_read(m, &config, &q->refusal, "groups/%s/config", q->name) &&
		    mount_read(m, &lag, &q->refusal, "groups/%s/lag", q->name);

	/* The state is a JSON object. Reopen it to add the other two files as fields. */
	if (good && a->body.len > 2) {
		a->body.len -= 2;
		buf_put_str(&a->body, ",\"lag\":");
		lag_put_json(&lag, &a->body);
		buf_put_str(&a->body, ",\"config\":");
		text_put_settings(&config, &a->body);
		buf_put_str(&a->body, "}\n");
	}
	buf_fini(&config);
	buf_fini(&lag);
	return good;
}

/* ---- Commits ---- */

struct commit {
	struct buf topic;
	struct buf lines;    /* lines for the commit file, without the topic */
	struct buf response; /* entries of the response */
};

/* {"partition":0,"offset":7,"metadata":"…"} */
static bool take_offset(struct scan *s, struct commit *c)
{
	enum { PARTITION, OFFSET, METADATA, CNT };
	static const char *const names[CNT] = { "partition", "offset", "metadata" };
	struct scan_value v[CNT], metadata;
	uint64_t partition, offset;
	size_t begin;

	if (!scan_fields(s, names, CNT, "unknown field; expected partition, offset or metadata", v))
		return false;
	metadata = v[METADATA];
	if (!v[PARTITION].text || !v[OFFSET].text)
		return scan_fail(s, "partition and offset are required");
	if (!scan_uint(&v[PARTITION], PARTITION_CNT_MAX - 1, &partition))
		return scan_fail(s, "partition must be a valid partition number");
	if (!scan_uint(&v[OFFSET], INT64_MAX, &offset))
		return scan_fail(s, "offset must be a non-negative integer");
	if (metadata.type != SCAN_NULL && metadata.type != SCAN_STRING)
		return scan_fail(s, "metadata must be a string or null");
	buf_printf(&c->lines, "%llu %llu ", (unsigned long long)partition,
		   (unsigned long long)offset);
	begin = c->lines.len;
	if (metadata.type == SCAN_STRING)
		scan_decode(&metadata, &c->lines);
	if (memchr(c->lines.data + begin, '\n', c->lines.len - begin))
		return scan_fail(s, "metadata must not contain a newline");
	buf_put_u8(&c->lines, '\n');
	buf_printf(&c->response, "%s{\"partition\":%llu,\"offset\":%llu,\"metadata\":",
		   c->response.len ? "," : "", (unsigned long long)partition,
		   (unsigned long long)offset);
	if (metadata.type == SCAN_STRING)
		json_put_string(&c->response, c->lines.data + begin, c->lines.len - 1 - begin);
	else
		buf_put_str(&c->response, "null");
	buf_put_u8(&c->response, '}');
	return true;
}

static bool take_commit(struct request *q, struct commit *c)
{
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, "partitions")) {
			scan_open(&s, '[');
			while (scan_element(&s) && take_offset(&s, c))
				;
		} else if (scan_is(&name, "topic") && scan_value(&s, &value)) {
			if (value.type == SCAN_STRING)
				scan_decode(&value, &c->topic);
		} else {
			scan_fail(&s, "unknown field; expected topic or partitions");
		}
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid commit request: %s", s.why);
	if (!c->topic.len || !c->lines.len)
		return refuse_http(&q->refusal, 400, "topic and partitions are required");
	if (memchr(c->topic.data, '\n', c->topic.len) || memchr(c->topic.data, ' ', c->topic.len))
		return refuse_http(&q->refusal, 400, "invalid topic name");
	return true;
}

/* Commits all offsets or none. */
bool call_group_commit(struct request *q, struct answer *a)
{
	struct commit c = { 0 };
	struct buf lines = { 0 };
	struct word line;
	size_t pos = 0;
	bool good = take_commit(q, &c);

	while (good && text_line(&c.lines, &pos, &line)) {
		buf_put(&lines, c.topic.data, c.topic.len);
		buf_put_u8(&lines, ' ');
		buf_put(&lines, line.text, line.len);
		buf_put_u8(&lines, '\n');
	}
	if (good && (buf_err(&c.lines) || buf_err(&c.response)))
		good = refuse(&q->refusal, ENOMEM, "not enough memory for the commit");
	good = good &&
	       mount_write(&q->http->mount, &lines, &q->refusal, "groups/%s/commit", q->name);
	if (good) {
		buf_put_str(&a->body, "{\"committed\":[");
		buf_put(&a->body, c.response.data, c.response.len);
		buf_put_str(&a->body, "]}\n");
	}
	buf_fini(&lines);
	buf_fini(&c.topic);
	buf_fini(&c.lines);
	buf_fini(&c.response);
	return good;
}
