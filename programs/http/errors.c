/*
 * GET /api/v1/errors: the mount's most recent errors from all users, parsed from its errors file:
 *
 *	2026-02-02T10:30:00.123Z EINVAL uid=0 pid=4711 tid=4712 topics/t/config: MESSAGE
 */
#include "programs/client/text.h"
#include "programs/http/calls.h"

#include "lib/base/rfc3339.h"

#include <string.h>

#define ERRORS_DEFAULT 50U
#define ERRORS_MAX 1000U

/* Returns the position at which the last max lines start. */
static size_t tail_of(const struct buf *text, uint64_t max)
{
	size_t pos = text->len;

	while (pos && max--) {
		const uint8_t *before = pos > 1 ? memrchr(text->data, '\n', pos - 1) : NULL;

		pos = before ? (size_t)(before - text->data) + 1 : 0;
	}
	return pos;
}

/* Appends one line as a JSON object. Skips a line in any other format. */
static void put_error(struct word line, struct buf *out)
{
	struct word when, err, w, name, value;
	const char *end;

	if (!text_word(&line, &when) || when.len != RFC3339_LEN || !text_word(&line, &err))
		return;
	buf_put_str(out, out->data[out->len - 1] == '[' ? "" : ",");
	buf_put_str(out, "{\"timestamp\":");
	word_put(when, out);
	buf_put_str(out, ",\"errno\":");
	word_put(err, out);
	for (struct word rest = line; text_word(&rest, &w); line = rest) {
		text_split(w, &name, &value);
		if (!word_is(name, "uid") && !word_is(name, "pid") && !word_is(name, "tid"))
			break;
		buf_printf(out, ",\"%.*s\":%llu", (int)name.len, name.text,
			   (unsigned long long)word_uint(value));
	}
	line.len -= line.len && *line.text == ' ';
	line.text += *line.text == ' ';
	end = memmem(line.text, line.len, ": ", 2);
	w = (struct word){ line.text, end ? (size_t)(end - line.text) : 0 };
	buf_put_str(out, ",\"path\":");
	word_put(w, out);
	if (end)
		line = (struct word){ end + 2, line.len - w.len - 2 };
	buf_put_str(out, ",\"detail\":");
	word_put(line, out);
	buf_put_u8(out, '}');
}

bool call_errors(struct request *q, struct answer *a)
{
	struct word line;
	struct buf text;
	uint64_t max;
	size_t pos;
	bool good;

	if (!request_number(q, "max_errors", 1, ERRORS_MAX, ERRORS_DEFAULT, &max))
		return false;
	buf_init(&text);
	good = mount_read(&q->http->mount, &text, &q->refusal, "errors");
	buf_put_str(&a->body, "{\"errors\":[");
	pos = tail_of(&text, max);
	while (good && !buf_err(&a->body) && text_line(&text, &pos, &line))
		put_error(line, &a->body);
	buf_put_str(&a->body, "]}\n");
	buf_fini(&text);
	return good;
}
