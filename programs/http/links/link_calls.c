/* Endpoints that list, describe, create, configure and delete links. */
#include "programs/http/calls.h"
#include "programs/http/links/link_status.h"
#include "shared/client/text.h"

#include "lib/base/anonymous.h"
#include "lib/base/name.h"

#include <errno.h>

/* ---- Listing and describing ---- */

bool call_link_list(struct request *q, struct answer *a)
{
	const struct mount *m = &q->http->mount;
	struct buf names = { 0 }, status = { 0 };
	bool good = mount_list(m, &names, &q->refusal, "links");
	const char *comma = "";
	struct word name;

	buf_put_str(&a->body, "{\"links\":[");
	for (size_t pos = 0; good && text_line(&names, &pos, &name);) {
		struct refusal r = { 0 };

		buf_reset(&status);
		if (mount_read(m, &status, &r, "links/%.*s/status", (int)name.len, name.text)) {
			buf_printf(&a->body, "%s{", comma);
			link_status_put_summary(&status, &a->body);
			buf_put_u8(&a->body, '}');
			comma = ",";
		} else if (r.err != ENOENT && r.err != ESTALE) { /* unless it was just deleted */
			q->refusal = r;
			good = false;
		}
	}
	buf_put_str(&a->body, "]}\n");
	buf_fini(&names);
	buf_fini(&status);
	return good;
}

/* The file has the defaults as comments. They are included, as in a topic's config. */
static void put_config(const struct buf *config, struct buf *out)
{
	struct buf lines = { 0 };
	struct word line;

	for (size_t pos = 0; text_line(config, &pos, &line);) {
		size_t skip = line.len > 2 && !memcmp(line.text, "# ", 2) ? 2 : 0;

		buf_put(&lines, line.text + skip, line.len - skip);
		buf_put_u8(&lines, '\n');
	}
	text_put_settings(&lines, out);
	if (buf_err(&lines))
		out->err = buf_err(&lines);
	buf_fini(&lines);
}

static bool put_link(struct request *q, const char *name, struct buf *out)
{
	const struct mount *m = &q->http->mount;
	struct buf config = { 0 }, status = { 0 };
	bool good = mount_read(m, &config, &q->refusal, "links/%s/config", name) &&
		    mount_read(m, &status, &q->refusal, "links/%s/status", name);

	if (good) {
		buf_put_u8(out, '{');
		link_status_put_summary(&status, out);
		buf_put_str(out, ",\"config\":");
		put_config(&config, out);
		buf_put_str(out, "}\n");
	}
	buf_fini(&config);
	buf_fini(&status);
	return good;
}

bool call_link_get(struct request *q, struct answer *a)
{
	return put_link(q, q->name, &a->body);
}

bool call_link_status(struct request *q, struct answer *a)
{
	struct buf status = { 0 };
	bool good = mount_read(&q->http->mount, &status, &q->refusal, "links/%s/status", q->name);

	if (good) {
		buf_put_u8(&a->body, '{');
		link_status_put_summary(&status, &a->body);
		buf_put_str(&a->body, ",\"partitions\":");
		link_status_put_partitions(&status, request_arg(q, "topic"), &a->body);
		buf_put_str(&a->body, "}\n");
	}
	buf_fini(&status);
	return good;
}

/* ---- Changes ---- */

/* Parses a body into a NUL-terminated name, and lines for the config file. */
static bool parse_new_link(struct request *q, struct buf *name, struct buf *config)
{
	struct scan_value member;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	for (scan_open(&s, '{'); scan_member(&s, &member);) {
		if (scan_is(&member, "config"))
			text_take_settings(&s, config);
		else if (scan_is(&member, "name"))
			scan_text(&s, "name must be a string", name);
		else
			scan_fail(&s, "unknown field; expected name or config");
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	buf_put_u8(name, 0);
	if (buf_err(config) || buf_err(name))
		return refuse(&q->refusal, ENOMEM, "not enough memory for the settings");
	return true;
}

/* The name becomes a path. */
static bool check_name(struct request *q, const struct buf *name)
{
	const char *text = (const char *)name->data;

	// NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): the name has its NUL.
	return (strlen(text) == name->len - 1 && !topic_name_check(text)) ||
	       refuse(&q->refusal, EINVAL,
		      "invalid link name \"%.250s\"; use 1 to %d letters, digits, '.', '_' or '-'",
		      text, TOPIC_NAME_MAX);
}

/* A client without a login acts as this process's user, but must not reach that user's files. */
static bool write_config(struct request *q, const char *name, const struct buf *config)
{
	struct buf text = { 0 };
	bool good;

	buf_put_str(&text, q->user ? "" : ANONYMOUS_LINE);
	buf_put(&text, config->data, config->len);
	good = mount_write(&q->http->mount, &text, &q->refusal, "links/%s/config", name);
	buf_fini(&text);
	return good;
}

/* If the broker rejects the settings, this removes the new link again. */
static bool configure_new(struct request *q, const char *name, const struct buf *config)
{
	const struct mount *m = &q->http->mount;
	struct refusal ignored;

	if (!config->len || write_config(q, name, config))
		return true;
	if (q->refusal.outcome != OUTCOME_NOT_DONE || !mount_rmdir(m, &ignored, "links/%s", name))
		refusal_set_partial(&q->refusal);
	return false;
}

bool call_link_make(struct request *q, struct answer *a)
{
	struct buf name = { 0 }, config = { 0 };
	bool good = parse_new_link(q, &name, &config) && check_name(q, &name);
	const char *text = (const char *)name.data;

	good = good && mount_mkdir(&q->http->mount, &q->refusal, "links/%s", text) &&
	       configure_new(q, text, &config) &&
	       (put_link(q, text, &a->body) || refusal_set_done(&q->refusal));
	a->status = 201;
	buf_fini(&name);
	buf_fini(&config);
	return good;
}

bool call_link_change(struct request *q, struct answer *a)
{
	struct buf config = { 0 };
	bool good = settings_parse_change(q, &config) && cluster_put_condition(q, &config) &&
		    write_config(q, q->name, &config) &&
		    (put_link(q, q->name, &a->body) || refusal_set_done(&q->refusal));

	buf_fini(&config);
	return good;
}

bool call_link_delete(struct request *q, struct answer *a)
{
	a->status = 204;
	return mount_rmdir(&q->http->mount, &q->refusal, "links/%s", q->name);
}
