#include "shared/client/text.h"

#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"

size_t text_line_cnt(const struct buf *text)
{
	struct word line;
	size_t cnt = 0;

	for (size_t pos = 0; text_line(text, &pos, &line);)
		cnt++;
	return cnt;
}

struct word text_status_value(struct word line, const char *name)
{
	/* The hot keys that end the line may contain anything. */
	const char *keys = memmem(line.text, line.len, " unordered=", strlen(" unordered="));

	if (keys)
		line.len = (size_t)(keys - line.text);
	return text_value(line, name);
}

struct word text_status_state(struct word line)
{
	return text_status_value(line, "state");
}

static uint64_t list_cnt(struct word list)
{
	uint64_t cnt = list.len > 0;

	for (size_t i = 0; i < list.len; i++)
		cnt += list.text[i] == ',';
	return cnt;
}

void status_sum_add(struct status_sum *s, struct word line)
{
	struct word state = text_status_state(line), local = text_status_value(line, "local_bytes");
	uint64_t end = word_uint(text_value(line, "end")),
		 size = word_uint(text_value(line, "size"));

	s->partitions++;
	s->replicas = list_cnt(text_value(line, "replicas"));
	s->under_replicated += list_cnt(text_value(line, "isr")) < s->replicas;
	s->offline += word_is(state, "offline");
	s->stale += state.len && !word_is(state, "offline");
	s->records += end - word_uint(text_value(line, "start"));
	s->is_compacted |= text_status_value(line, "cleaned").len > 0;
	s->appended += end;
	s->bytes += size;
	s->disk_bytes += local.len ? word_uint(local) : size;
	if (!text_status_value(line, "remote_bytes").len)
		return;
	s->is_tiered = true;
	s->local_bytes += word_uint(local);
	s->remote_bytes += word_uint(text_value(line, "remote_bytes"));
	s->upload_lag_bytes += word_uint(text_value(line, "upload_lag_bytes"));
}

void word_put(struct word w, struct buf *out)
{
	json_put_string(out, w.text, w.len);
}

static bool is_list(struct word name)
{
	return word_is(name, "replicas") || word_is(name, "isr") || word_is(name, "elr") ||
	       word_is(name, "unordered") || word_is(name, "erasing_on");
}

/* A topic, rack, link, key or identity may look like a number. */
static bool is_text(struct word name)
{
	return word_is(name, "topic") || word_is(name, "rack") || word_is(name, "mirror") ||
	       word_is(name, "unordered") || word_is(name, "topic_instance") ||
	       word_is(name, "erasing_on");
}

static void put_scalar(struct word name, struct word w, struct buf *out)
{
	if (word_is_int(w) && !is_text(name))
		buf_put(out, w.text, w.len);
	else
		word_put(w, out);
}

void text_put_words(struct word line, struct buf *out)
{
	struct word w, name, value;
	char mark = '{';

	while (text_word(&line, &w)) {
		text_split(w, &name, &value);
		buf_put_u8(out, (uint8_t)mark);
		mark = ',';
		word_put(name, out);
		buf_put_u8(out, ':');
		if (!is_list(name)) {
			put_scalar(name, value, out);
			continue;
		}
		/* The keys end the line and may contain spaces. */
		if (word_is(name, "unordered")) {
			value.len += line.len;
			line.len = 0;
		}
		buf_put_u8(out, '[');
		while (value.len) {
			put_scalar(name, word_take_item(&value, ','), out);
			buf_put_str(out, value.len ? "," : "");
		}
		buf_put_u8(out, ']');
	}
	buf_put_str(out, mark == '{' ? "{}" : "}");
}

void text_put_lines(const struct buf *text, struct buf *out)
{
	struct word line;
	size_t pos = 0;
	char mark = '[';

	while (text_line(text, &pos, &line)) {
		buf_put_u8(out, (uint8_t)mark);
		text_put_words(line, out);
		mark = ',';
	}
	buf_put_str(out, mark == '[' ? "[]" : "]");
}

/* Removes a value, and the text `end` after it, from the line. */
static bool take_value(struct word *line, struct word end, bool is_last, struct word *ret)
{
	const char *at = is_last && !end.len ? line->text + line->len
					     : memmem(line->text, line->len, end.text, end.len);

	if (!at)
		return false;
	*ret = (struct word){ line->text, (size_t)(at - line->text) };
	*line = (struct word){ at + end.len, line->len - ret->len - end.len };
	return true;
}

bool text_put_shaped(struct word line, const char *shape, struct buf *out)
{
	size_t start = out->len;

	buf_put_str(out, start && out->data[start - 1] != '[' ? "," : "");
	for (char mark = '{'; *shape; mark = ',') {
		const char *after = strchr(shape, '}') + 1;
		struct word name = { shape + 1, (size_t)(after - shape) - 2 }, value;
		bool is_number = word_take_prefix(&name, "#"),
		     is_array = word_take_prefix(&name, "[");

		shape = strchrnul(after, '{');
		if (!take_value(&line, (struct word){ after, (size_t)(shape - after) }, !*shape,
				&value) ||
		    (is_number && !word_is_int(value))) {
			out->len = start;
			return false;
		}
		buf_printf(out, "%c\"%.*s\":", mark, (int)name.len, name.text);
		if (is_number || is_array)
			buf_printf(out, is_array ? "[%.*s]" : "%.*s", (int)value.len, value.text);
		else
			word_put(value, out);
	}
	buf_put_u8(out, '}');
	return true;
}

void text_put_settings(const struct buf *text, struct buf *out)
{
	struct word line, name, value;
	size_t pos = 0;
	char mark = '{';

	while (text_line(text, &pos, &line)) {
		text_split(line, &name, &value);
		buf_put_u8(out, (uint8_t)mark);
		word_put(name, out);
		buf_put_u8(out, ':');
		word_put(value, out);
		mark = ',';
	}
	buf_put_str(out, mark == '{' ? "{}" : "}");
}

static bool put_setting(struct scan *s, const struct scan_value *name, struct buf *out)
{
	struct scan_value value;
	size_t begin = out->len;

	if (!scan_value(s, &value))
		return false;
	if (value.type == SCAN_OBJECT || value.type == SCAN_ARRAY)
		return scan_fail(s, "a setting must be a string or a number");
	scan_decode(name, out);
	if (memchr(out->data + begin, '=', out->len - begin))
		return scan_fail(s, "a setting name must not contain '='");
	buf_put_u8(out, '=');
	/* null becomes an empty value, which resets the setting to its default. */
	if (value.type == SCAN_STRING)
		scan_decode(&value, out);
	else if (value.type != SCAN_NULL)
		buf_put(out, value.text, value.len);
	if (memchr(out->data + begin, '\n', out->len - begin))
		return scan_fail(s, "a setting must not contain a newline");
	buf_put_u8(out, '\n');
	return true;
}

bool text_take_settings(struct scan *s, struct buf *out)
{
	struct scan_value name;

	if (scan_peek(s) == 'n')
		return scan_value(s, &name);
	scan_open(s, '{');
	while (scan_member(s, &name))
		if (!put_setting(s, &name, out))
			return false;
	return !s->why;
}
