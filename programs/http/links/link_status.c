#include "programs/http/links/link_status.h"

#include "shared/client/text.h"

/* More than the number of states that a partition can have. */
#define STATES_MAX 32U

struct field {
	struct word name, value;
	bool is_quoted; /* the value is a valid JSON string, with its quotes */
};

/* Removes the first field from a line. Returns false at the end. */
static bool next_field(struct word *line, struct field *ret)
{
	const char *end = line->text + line->len;
	struct scan_value string;
	struct word whole;
	struct scan s;

	if (!text_word(line, &whole))
		return false;
	text_split(whole, &ret->name, &ret->value);
	ret->is_quoted = false;
	if (!ret->value.len || *ret->value.text != '"')
		return true;
	scan_init(&s, ret->value.text, (size_t)(end - ret->value.text));
	ret->is_quoted = scan_value(&s, &string);
	ret->value.len = ret->is_quoted ? string.len + 2 : (size_t)(end - ret->value.text);
	line->text = ret->value.text + ret->value.len;
	line->len = (size_t)(end - line->text);
	return true;
}

/* A name or a cluster ID may look like a number. */
static bool is_text(struct word name)
{
	return word_is(name, "link") || word_is(name, "topic") || word_is(name, "source");
}

static void put_value(const struct field *f, struct buf *out)
{
	if (!f->value.len)
		buf_put_str(out, "null");
	else if (f->is_quoted || (!is_text(f->name) && scan_is_number(f->value.text, f->value.len)))
		buf_put(out, f->value.text, f->value.len);
	else
		word_put(f->value, out);
}

static void put_fields(struct word line, struct buf *out)
{
	struct field f;

	for (const char *comma = ""; next_field(&line, &f); comma = ",") {
		buf_put_str(out, comma);
		word_put(f.name, out);
		buf_put_u8(out, ':');
		put_value(&f, out);
	}
}

/* ---- Totals ---- */

struct totals {
	uint64_t topics, partitions, lag;
	bool has_lag, lacks_lag;
	struct word topic;			    /* of the previous line */
	struct word lag_seconds, fetch_age_seconds; /* the largest values */
	struct {
		struct word name;
		uint64_t cnt;
	} states[STATES_MAX];
};

/* Durations have no sign and a fixed number of decimals, so a longer one is larger. */
static void keep_larger(struct word *max, struct word w)
{
	if (w.len > max->len ||
	    (w.len && w.len == max->len && memcmp(w.text, max->text, w.len) > 0))
		*max = w;
}

static void count_state(struct totals *t, struct word state)
{
	for (unsigned i = 0; i < STATES_MAX; i++) {
		if (t->states[i].cnt && word_compare(t->states[i].name, state))
			continue;
		t->states[i].name = state;
		t->states[i].cnt++;
		return;
	}
}

static void add_line(struct totals *t, struct word line)
{
	const struct word state = text_value(line, "state");
	struct field f;

	t->lacks_lag |= text_value(line, "partition").len && !text_value(line, "lag").len &&
			!word_is(state, "promoted") && !word_is(state, "failed-over");
	while (next_field(&line, &f)) {
		if (!f.value.len)
			continue;
		if (word_is(f.name, "topic")) {
			t->topics += word_compare(t->topic, f.value) != 0;
			t->topic = f.value;
		} else if (word_is(f.name, "partition")) {
			t->partitions++;
		} else if (word_is(f.name, "state")) {
			count_state(t, f.value);
		} else if (word_is(f.name, "lag")) {
			t->lag += word_uint(f.value);
			t->has_lag = true;
		} else if (word_is(f.name, "lag_seconds")) {
			keep_larger(&t->lag_seconds, f.value);
		} else if (word_is(f.name, "fetch_age_seconds")) {
			keep_larger(&t->fetch_age_seconds, f.value);
		}
	}
}

static void put_seconds(const char *name, struct word value, struct buf *out)
{
	buf_printf(out, ",\"%s\":", name);
	put_value(&(struct field){ .name = word_of(name), .value = value }, out);
}

void link_status_put_summary(const struct buf *status, struct buf *out)
{
	struct totals t = { 0 };
	struct word line;
	size_t pos = 0;

	if (text_line(status, &pos, &line)) {
		put_fields(line, out);
		buf_put_u8(out, ',');
	}
	while (text_line(status, &pos, &line))
		add_line(&t, line);
	buf_printf(out, "\"num_topics\":%llu,\"num_partitions\":%llu,\"lag\":",
		   (unsigned long long)t.topics, (unsigned long long)t.partitions);
	if (t.has_lag && !t.lacks_lag)
		buf_printf(out, "%llu", (unsigned long long)t.lag);
	else
		buf_put_str(out, "null");
	put_seconds("lag_seconds", t.lag_seconds, out);
	put_seconds("fetch_age_seconds", t.fetch_age_seconds, out);
	buf_put_str(out, ",\"states\":{");
	for (unsigned i = 0; i < STATES_MAX && t.states[i].cnt; i++) {
		buf_put_str(out, i ? "," : "");
		word_put(t.states[i].name, out);
		buf_printf(out, ":%llu", (unsigned long long)t.states[i].cnt);
	}
	buf_put_u8(out, '}');
}

void link_status_put_partitions(const struct buf *status, const char *topic, struct buf *out)
{
	const char *comma = "";
	struct word line;
	size_t pos = 0;

	buf_put_u8(out, '[');
	text_line(status, &pos, &line); /* the link's own line */
	while (text_line(status, &pos, &line)) {
		if (topic && !word_is(text_value(line, "topic"), topic))
			continue;
		buf_printf(out, "%s{", comma);
		put_fields(line, out);
		buf_put_u8(out, '}');
		comma = ",";
	}
	buf_put_u8(out, ']');
}
