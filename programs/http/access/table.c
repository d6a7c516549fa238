#include "programs/http/access/table.h"

#include "programs/http/calls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The longest escape of one byte in JSON, as in \u0041. */
#define ESCAPE_LEN 6U

bool table_fail(struct table_change *c, const char *fmt, ...)
{
	va_list ap;

	if (c->scan.why)
		return false;
	va_start(ap, fmt);
	vsnprintf(c->message, sizeof(c->message), fmt, ap);
	va_end(ap);
	return scan_fail(&c->scan, c->message);
}

bool table_take_string(struct table_change *c, const char *field, size_t max, char *ret)
{
	struct buf text = { 0 };
	struct scan_value v;

	if (!scan_value(&c->scan, &v))
		return false;
	if (v.type != SCAN_STRING)
		return table_fail(c, "%s must be a string", field);
	if (v.len <= ESCAPE_LEN * max)
		scan_decode(&v, &text);
	if (buf_err(&text))
		c->lines.err = buf_err(&text);
	if (v.len > ESCAPE_LEN * max || text.len > max)
		table_fail(c, "%s can have at most %zu bytes", field, max);
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] < ' ' || text.data[i] == 0x7f)
			table_fail(c, "%s cannot contain control characters", field);
	if (!c->scan.why)
		snprintf(ret, max + 1, "%.*s", (int)text.len, text.len ? (char *)text.data : "");
	buf_fini(&text);
	return !c->scan.why;
}

bool table_take_number(struct table_change *c, const char *field, uint64_t max, uint64_t *ret)
{
	struct scan_value v;

	return scan_value(&c->scan, &v) &&
	       (scan_uint(&v, max, ret) || table_fail(c, "%s must be a whole number from 0 to %llu",
						      field, (unsigned long long)max));
}

void table_begin(struct table_change *c, const struct request *q, bool is_removal)
{
	*c = (struct table_change){ .is_removal = is_removal };
	scan_init(&c->scan, q->body.data, q->body.len);
}

/* Removes "NOUN N: " from the start of the message. Returns N, or 0 if there is no such prefix. */
static unsigned long take_position(struct refusal *r, const char *noun)
{
	unsigned long number;
	char *rest;

	if (strncmp(r->detail, noun, strlen(noun)) != 0)
		return 0;
	number = strtoul(r->detail + strlen(noun), &rest, 10);
	if (strncmp(rest, ": ", 2) != 0)
		return 0;
	memmove(r->detail, rest + 2, strlen(rest + 2) + 1);
	return number;
}

/* The client has never seen the lines and words that the broker's message counts. */
static void reword(struct refusal *r, const char *entry)
{
	unsigned long line = take_position(r, "line ");
	char detail[sizeof(r->detail)];

	take_position(r, "word ");
	memcpy(detail, r->detail, sizeof(detail));
	if (line && entry)
		snprintf(r->detail, sizeof(r->detail), "%.16s %lu: %.*s", entry, line,
			 (int)sizeof(detail) - 48, detail);
}

bool table_commit(struct table_change *c, struct request *q, const char *path, const char *entry)
{
	struct refusal *r = &q->refusal;
	bool good = false;

	if (buf_err(&c->lines))
		refuse(r, ENOMEM, "not enough memory for the change");
	else if (c->lines.len > ATOMIC_WRITE_MAX)
		refuse_http(r, 413, "too many changes at once; split the request");
	else if (!scan_end(&c->scan))
		refuse_http(r, 400, "invalid request body: %s", c->scan.why);
	else if (cluster_put_condition(q, &c->lines) &&
		 mount_write(&q->http->mount, &c->lines, r, "%s", path))
		good = true;
	else
		reword(r, entry);
	buf_fini(&c->lines);
	return good;
}

bool table_list(struct request *q, struct answer *a, const char *name,
		bool (*put)(struct word line, struct buf *out))
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/%s", name);
	struct word line;

	buf_printf(&a->body, "{\"%s\":[", name);
	for (size_t pos = 0, cnt = 0; good && text_line(&text, &pos, &line); cnt++) {
		buf_put_str(&a->body, cnt ? ",{" : "{");
		good = put(line, &a->body) ||
		       refuse_http(&q->refusal, 500,
				   "cannot parse line %zu of cluster/%s; the gateway may be older "
				   "than the broker",
				   cnt + 1, name);
		buf_put_u8(&a->body, '}');
	}
	buf_put_str(&a->body, "]}\n");
	buf_fini(&text);
	return good;
}
