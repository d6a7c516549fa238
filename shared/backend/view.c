#include "shared/backend/view.h"

#include "lib/base/duration.h"
#include "lib/base/limits.h"
#include "lib/base/rfc3339.h"
#include "lib/record/json_time.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_OPTION ",wait="
#define INSTANCE_OPTION ",topic_instance="
#define INSTANCE_DIGITS 16U

struct options {
	int64_t wait_ms; /* -1: none */
	bool has_instance;
	uint64_t instance;
};

/* A decimal number without leading zeros, of exactly len characters and at most max. */
static bool number(const char *text, size_t len, int64_t max, int64_t *ret)
{
	int64_t v = 0;

	if (!len || (len > 1 && text[0] == '0'))
		return false;
	for (size_t i = 0; i < len; i++) {
		int digit = text[i] - '0';

		if (digit < 0 || digit > 9 || v > (max - digit) / 10)
			return false;
		v = v * 10 + digit;
	}
	*ret = v;
	return true;
}

static bool is_word(const char *text, size_t len, const char *word)
{
	return len == strlen(word) && !memcmp(text, word, len);
}

int position_parse(const char *text, size_t len, bool allow_offset, struct position *ret_position)
{
	struct position p = { .kind = POSITION_NONE };

	if (is_word(text, len, "earliest"))
		p.kind = POSITION_EARLIEST;
	else if (is_word(text, len, "latest"))
		p.kind = POSITION_LATEST;
	else if (len && text[0] == '-' && number(text + 1, len - 1, INT64_MAX, &p.value))
		p.kind = POSITION_LAST_N;
	else if (len && text[0] == '-' && !duration_parse_in(text + 1, len - 1, 0, &p.value))
		p.kind = POSITION_AGE_MS;
	else if (len && text[0] == 't' && number(text + 1, len - 1, INT64_MAX, &p.value) &&
		 !json_time_unit(p.value))
		p.kind = POSITION_TIME_MS;
	else if (allow_offset && number(text, len, INT64_MAX, &p.value))
		p.kind = POSITION_OFFSET;
	else if (!rfc3339_decode(text, len, &p.value))
		p.kind = POSITION_TIME_MS;
	else
		return -EINVAL;
	POST(p.kind != POSITION_NONE);
	*ret_position = p;
	return 0;
}

void position_fix(struct position *p, int64_t now_ms)
{
	if (p->kind == POSITION_AGE_MS)
		*p = (struct position){ POSITION_TIME_MS, now_ms - p->value };
}

enum view_format view_cut_format(const char *name, size_t *len)
{
	static const struct {
		const char *suffix;
		enum view_format format;
	} formats[] = {
		{ ".lines", VIEW_LINES }, { ".json", VIEW_JSON },   { ".msg", VIEW_MSG },
		{ ".batch", VIEW_BATCH }, { ".jsonl", VIEW_JSONL },
	};

	for (size_t i = 0; i < ARRAY_CNT(formats); i++) {
		size_t suffix_len = strlen(formats[i].suffix);

		if (*len >= suffix_len &&
		    !memcmp(name + *len - suffix_len, formats[i].suffix, suffix_len)) {
			*len -= suffix_len;
			return formats[i].format;
		}
	}
	return VIEW_LINES;
}

size_t view_stem_len(const char *name, enum view_format format)
{
	size_t len = strlen(name);

	return view_cut_format(name, &len) == format ? len : strlen(name);
}

/* Parses one option, which starts with its comma. The text continues up to a NUL. */
static bool take_option(const char *text, size_t len, struct options *o)
{
	size_t name_len = strlen(WAIT_OPTION);
	int64_t ms = 0;

	if (o->wait_ms < 0 && len >= name_len && !memcmp(text, WAIT_OPTION, name_len)) {
		if (!is_word(text + name_len, len - name_len, "0") &&
		    duration_parse_in(text + name_len, len - name_len, 0, &ms))
			return false;
		o->wait_ms = ms;
		return true;
	}
	name_len = strlen(INSTANCE_OPTION);
	if (o->has_instance || len != name_len + INSTANCE_DIGITS ||
	    memcmp(text, INSTANCE_OPTION, name_len) != 0 ||
	    strspn(text + name_len, "0123456789abcdef") != INSTANCE_DIGITS)
		return false;
	o->has_instance = true;
	o->instance = strtoull(text + name_len, NULL, 16);
	return true;
}

/* Cuts the valid options off the end of the text. A time can have a comma too. */
static struct options cut_options(const char *text, size_t *len)
{
	struct options o = { .wait_ms = -1 };
	const char *comma;

	while ((comma = memrchr(text, ',', *len)) &&
	       take_option(comma, *len - (size_t)(comma - text), &o))
		*len = (size_t)(comma - text);
	return o;
}

static struct options options_of(const char *name)
{
	size_t len = strlen(name);

	view_cut_format(name, &len);
	return cut_options(name, &len);
}

int64_t view_wait_ms(const char *name)
{
	return options_of(name).wait_ms;
}

bool view_topic_instance(const char *name, uint64_t *ret)
{
	struct options o = strchr(name, '@') ? options_of(name) : (struct options){ 0 };

	*ret = o.instance;
	return o.has_instance;
}

/* What stands between "@" and the format. */
static int parse_ends(const char *text, size_t len, struct view *v)
{
	bool waits = cut_options(text, &len).wait_ms >= 0;
	const char *dots = memmem(text, len, "..", 2);
	size_t from_len = dots ? (size_t)(dots - text) : len;
	bool allow_offset = v->what != VIEW_ALL;
	int rc = position_parse(text, from_len, allow_offset, &v->from);

	if (waits && dots)
		return -EINVAL;
	v->has_at = true;
	v->is_range = dots != NULL;
	if (rc || !dots || from_len + 2 == len)
		return rc;
	return position_parse(dots + 2, len - from_len - 2, allow_offset, &v->to);
}

static int parse(const char *name, enum view_what all, struct view *ret_view)
{
	struct view v = { .from = { .kind = POSITION_EARLIEST } };
	size_t len = strlen(name), what_len;
	const char *at;
	int64_t partition = 0;

	v.format = view_cut_format(name, &len);
	/* In "0@5..json", the second dot both ends the ".." and starts the suffix. */
	if (name[len] && len >= 2 && name[len - 1] == '.' && name[len - 2] != '.' &&
	    memchr(name, '@', len))
		len++;
	at = memchr(name, '@', len);
	what_len = at ? (size_t)(at - name) : len;
	if (is_word(name, what_len, "all"))
		v.what = all;
	else if (all == VIEW_ALL && number(name, what_len, PARTITION_CNT_MAX - 1, &partition))
		v.what = VIEW_PARTITION;
	else
		return -ENOENT;
	v.partition = (uint32_t)partition;
	if (at) {
		if (parse_ends(at + 1, len - what_len - 1, &v))
			return -EINVAL;
	} else {
		v.is_plain = v.what == VIEW_PARTITION && v.format == VIEW_LINES;
		v.is_range = !v.is_plain;
	}
	POST(v.partition < PARTITION_CNT_MAX);
	*ret_view = v;
	return 0;
}

int view_parse(const char *name, struct view *ret_view)
{
	return parse(name, VIEW_ALL, ret_view);
}

int view_parse_key(const char *name, struct view *ret_view)
{
	size_t len = strlen(name);
	const enum view_format format = view_cut_format(name, &len);

	if (!is_word(name, len, "value") || format == VIEW_BATCH)
		return parse(name, VIEW_KEY, ret_view);
	*ret_view = (struct view){ .what = VIEW_VALUE, .format = format };
	return 0;
}
