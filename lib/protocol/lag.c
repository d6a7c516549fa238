#include "lib/protocol/lag.h"

#include "lib/base/assert.h"
#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"

#include <stddef.h>

#define AT(field) offsetof(struct lag_row, field)

static const struct column {
	const char *title, *json_name;
	size_t offset;
	bool is_text, is_for_queues;
} columns[] = {
	{ "TOPIC", "topic", AT(topic), .is_text = true },
	{ "PARTITION", "partition", AT(partition), .is_text = false },
	{ "COMMITTED", "committed", AT(committed), .is_text = false },
	{ "END", "end", AT(end), .is_text = false },
	{ "LAG", "lag", AT(lag), .is_text = false },
	{ "OWNER", "owner", AT(owner), .is_text = true },
	{ "AVAILABLE", "available", AT(available), .is_for_queues = true },
	{ "LEASED", "leased", AT(leased), .is_for_queues = true },
	{ "DELAYED", "delayed", AT(delayed), .is_for_queues = true },
	{ "BLOCKED", "blocked", AT(blocked), .is_for_queues = true },
	{ "DEAD", "dead_lettered", AT(dead), .is_for_queues = true },
	{ "AGE_MS", "age_ms", AT(age_ms), .is_text = false },
};

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is declared here.
#define COLUMNS_FOREACH(c)                                                                         \
	for (const struct column *c = columns; c < columns + ARRAY_CNT(columns); c++)
// NOLINTEND(bugprone-macro-parentheses)

static void set_value(struct lag_row *row, const struct column *c, struct word w)
{
	void *field = (char *)row + c->offset;

	if (c->is_text)
		*(struct word *)field = word_is(w, "-") ? word_of("") : w;
	else
		*(int64_t *)field = !word_is_int(w)		? LAG_MISSING
				    : word_take_prefix(&w, "-") ? -(int64_t)word_uint(w)
								: (int64_t)word_uint(w);
}

static void put_value(const struct lag_row *row, const struct column *c, bool is_json,
		      struct buf *out)
{
	const void *field = (const char *)row + c->offset;
	const struct word *text = field;
	const int64_t *number = field;

	if (c->is_text ? !text->len : *number == LAG_MISSING)
		buf_put_str(out, is_json ? "null" : "-");
	else if (!c->is_text)
		json_text_put_i64(out, *number);
	else if (is_json)
		json_put_string(out, text->text, text->len);
	else
		buf_put(out, text->text, text->len);
}

struct lag_row lag_empty_row(void)
{
	struct lag_row row = { 0 };

	COLUMNS_FOREACH(c)
		set_value(&row, c, word_of("-"));
	return row;
}

void lag_put_text(const struct buf *rows, bool is_queue, struct buf *out)
{
	const struct lag_row *v = (const struct lag_row *)rows->data;

	COLUMNS_FOREACH(c)
		if (is_queue || !c->is_for_queues)
			buf_printf(out, "%s%s", c == columns ? "" : " ", c->title);
	for (size_t i = 0; i < rows->len / sizeof(*v); i++) {
		COLUMNS_FOREACH(c) {
			if (!is_queue && c->is_for_queues)
				continue;
			buf_put_u8(out, c == columns ? '\n' : ' ');
			put_value(&v[i], c, false, out);
		}
		if (v[i].state.len)
			buf_printf(out, " %.*s", (int)v[i].state.len, v[i].state.text);
	}
	buf_put_u8(out, '\n');
}

bool lag_next(struct lag_reader *r, struct lag_row *ret)
{
	struct word line, w;

	if (!r->pos && text_line(r->text, &r->pos, &line))
		while (text_word(&line, &w))
			COLUMNS_FOREACH(c)
				r->columns |= (unsigned)word_is(w, c->title) << (c - columns);
	if (!text_line(r->text, &r->pos, &line))
		return false;
	*ret = lag_empty_row();
	COLUMNS_FOREACH(c)
		if (r->columns >> (c - columns) & 1 && text_word(&line, &w))
			set_value(ret, c, w);
	text_word(&line, &ret->state);
	return true;
}

void lag_sum_add(struct lag_sum *sum, const struct lag_row *row, const char *topic)
{
	if (topic && !word_is(row->topic, topic))
		return;
	sum->cnt++;
	sum->unknown_cnt += row->lag == LAG_MISSING;
	sum->lag += MAX(row->lag, 0);
	sum->leased += MAX(row->leased, 0);
	sum->delayed += MAX(row->delayed, 0);
	sum->age_ms = MAX(sum->age_ms, row->age_ms);
	sum->is_queue |= row->leased != LAG_MISSING;
}

bool lag_sum_up(const struct buf *text, const char *topic, struct lag_sum *ret)
{
	struct lag_reader r = { .text = text };
	struct lag_row row;

	*ret = (struct lag_sum){ 0 };
	while (lag_next(&r, &row))
		lag_sum_add(ret, &row, topic);
	return ret->cnt;
}

void lag_put_json(const struct buf *text, struct buf *out)
{
	struct lag_reader r = { .text = text };
	struct lag_row row;

	buf_put_u8(out, '[');
	for (const char *start = "{"; lag_next(&r, &row); start = ",{") {
		COLUMNS_FOREACH(c) {
			if (!(r.columns >> (c - columns) & 1))
				continue;
			buf_printf(out, "%s\"%s\":", c == columns ? start : ",", c->json_name);
			put_value(&row, c, true, out);
		}
		if (row.state.len)
			buf_printf(out, ",\"state\":\"%.*s\"", (int)row.state.len, row.state.text);
		buf_put_u8(out, '}');
	}
	buf_put_u8(out, ']');
}
