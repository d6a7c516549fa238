/* Endpoints that list, restore and purge deleted topics and groups. */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/base/duration.h"
#include "lib/base/name.h"
#include "lib/base/rfc3339.h"

#include <errno.h>
#include <unistd.h>

/* The entries of one kind. */
struct shelf {
	const char *dir;
	bool has_topics;
	int64_t retention_ms; /* 0 if it is unknown or practically unlimited */
};

static int64_t read_retention_ms(const struct mount *m)
{
	struct buf settings = { 0 };
	struct word line;
	uint64_t ms = 0;

	if (mount_read(m, &settings, &(struct refusal){ 0 }, "cluster/settings"))
		for (size_t pos = 0; !ms && text_line(&settings, &pos, &line);)
			ms = word_uint(text_value(line, "trash.retention.ms"));
	buf_fini(&settings);
	return ms <= DURATION_MAX_MS ? (int64_t)ms : 0;
}

static void put_time(const char *name, int64_t ms, struct buf *out)
{
	char time[RFC3339_LEN + 1];

	rfc3339_encode(ms, time);
	buf_printf(out, ",\"%s\":\"%s\"", name, time);
}

/* The size is left out if the user may not see it, or if a partition does not know its own. */
static void put_size(const struct mount *m, const char *dir, struct word entry, struct buf *out)
{
	struct status_sum sum = { 0 };
	struct buf status = { 0 };
	struct word line;

	if (!mount_hides(m, dir, entry) &&
	    mount_read(m, &status, &(struct refusal){ 0 }, "%s/%.*s/status", dir, (int)entry.len,
		       entry.text))
		for (size_t pos = 0; text_line(&status, &pos, &line);)
			status_sum_add(&sum, line);
	if (sum.partitions && !sum.offline && !sum.stale)
		buf_printf(out, ",\"bytes\":%llu", (unsigned long long)sum.bytes);
	buf_fini(&status);
}

/* An entry is called NAME@NUMBER. */
static bool put_entry(struct request *q, const struct shelf *s, struct word entry, struct buf *out)
{
	const char *at = memrchr(entry.text, '@', entry.len), *dir = s->dir;
	struct refusal r = { 0 };
	struct mount_attr attr;

	if (!mount_stat(&q->http->mount, &attr, &r, "%s/%.*s", dir, (int)entry.len, entry.text)) {
		/* Skip an entry that was just restored or purged. */
		if (r.err != ENOENT)
			q->refusal = r;
		return r.err == ENOENT;
	}
	buf_put_str(out, out->data[out->len - 1] == '[' ? "{\"entry\":" : ",{\"entry\":");
	word_put(entry, out);
	buf_put_str(out, ",\"name\":");
	word_put((struct word){ entry.text, at ? (size_t)(at - entry.text) : 0 }, out);
	put_time("deleted", attr.modified_ms, out);
	if (s->retention_ms)
		put_time("expires", attr.modified_ms + s->retention_ms, out);
	if (s->has_topics)
		put_size(&q->http->mount, dir, entry, out);
	buf_put_u8(out, '}');
	return true;
}

/* As in the other lists, a user sees all topics, but only the groups that it may read. */
static bool put_entries(struct request *q, const struct shelf *s, struct buf *out)
{
	const bool hides = q->user && !s->has_topics;
	const struct mount *m = &q->http->mount;
	struct buf names = { 0 };
	bool good = mount_list(m, &names, &q->refusal, s->dir);
	struct word entry;

	for (size_t pos = 0; good && !buf_err(out) && text_line(&names, &pos, &entry);)
		good = (hides && mount_hides(m, s->dir, entry)) || put_entry(q, s, entry, out);
	buf_fini(&names);
	return good;
}

bool call_trash_list(struct request *q, struct answer *a)
{
	const int64_t retention_ms = read_retention_ms(&q->http->mount);
	bool good;

	buf_put_str(&a->body, "{\"topics\":[");
	good = put_entries(q, &(struct shelf){ "trash/topics", true, retention_ms }, &a->body);
	buf_put_str(&a->body, "],\"groups\":[");
	good = good &&
	       put_entries(q, &(struct shelf){ "trash/groups", false, retention_ms }, &a->body);
	buf_put_str(&a->body, "]}\n");
	return good;
}

/* Runs a command on the entry in the path. The tabs keep the spaces in the names intact. */
static bool control(struct request *q, struct answer *a, const char *verb, const char *name)
{
	const struct mount *m = &q->http->mount;
	struct buf line = { 0 };
	bool good;

	if (strcmp(q->name, "topics") != 0 && strcmp(q->name, "groups") != 0)
		return refuse_http(&q->refusal, 404, "the trash has only topics and groups");
	buf_printf(&line, "%s %s/%s\t%s\n", verb, q->name, q->more, name);
	good = mount_permits(m, F_OK, &q->refusal, "trash/%s/%s", q->name, q->more) &&
	       mount_write(m, &line, &q->refusal, "cluster/control");
	buf_fini(&line);
	a->status = 204;
	return good;
}

/* {} or {"name":"orders2"} */
bool call_trash_restore(struct request *q, struct answer *a)
{
	struct scan_value member, value;
	struct buf name = { 0 };
	bool is_named = false, good;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	for (scan_open(&s, '{'); scan_member(&s, &member); is_named = true) {
		buf_reset(&name);
		if (!scan_is(&member, "name"))
			scan_fail(&s, "unknown field; expected name");
		else if (scan_value(&s, &value) && value.type == SCAN_STRING)
			scan_decode(&value, &name);
		else
			scan_fail(&s, "name must be a string");
	}
	buf_put_u8(&name, 0);
	/* Every topic name is also a valid group name. The broker checks the rest. */
	if (!scan_end(&s))
		good = refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	else if (buf_err(&name) || strlen((char *)name.data) + 1 != name.len ||
		 (is_named && group_name_check((char *)name.data)))
		good = refuse_http(&q->refusal, 400, "name is not a valid name");
	else
		good = control(q, a, "restore", (char *)name.data);
	buf_fini(&name);
	return good;
}

bool call_trash_purge(struct request *q, struct answer *a)
{
	return control(q, a, "purge", "");
}

bool call_trash_purge_all(struct request *q, struct answer *a)
{
	struct buf line = { 0 };
	bool good;

	buf_put_str(&line, "purge all\n");
	good = mount_write(&q->http->mount, &line, &q->refusal, "cluster/control");
	buf_fini(&line);
	a->status = 204;
	return good;
}
