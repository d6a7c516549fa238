#include "daemon/coordinators/core/request.h"
#include "daemon/coordinators/core/request_words.h"

#include "daemon/coordinators/core/group.h"
#include "lib/base/name.h"
#include "lib/base/pattern.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMIT_FORM "[member=NAME generation=N] TOPIC PARTITION OFFSET [METADATA]"
#define OFFSET_FORM "OFFSET [METADATA]"
#define SEEK_FORM "TOPIC [PARTITION] POSITION"
#define REJECT_FORM "TOPIC PARTITION OFFSET [REASON]"

/* What stands behind the words: behind one blank, byte for byte; nothing but blanks is nothing. */
static struct word take_rest(struct word *line)
{
	struct word rest = *line;

	skip_blanks(line);
	if (!line->len)
		return (struct word){ .text = line->text };
	return (struct word){ .text = rest.text + 1, .len = rest.len - 1 };
}

void request_lines_init(struct request_lines *l, const char *text, size_t len)
{
	*l = (struct request_lines){ .text = text, .len = len };
}

/* ---- Lines of positions ---- */

static int take_offset(struct word *line, unsigned number, const char *form, int64_t *ret,
		       char *ret_sentence)
{
	struct word word = take_word(line);
	uint64_t v = 0;

	if (word_parse_canonical(word, INT64_MAX, &v))
		return refuse_word(ret_sentence, number, &word, "OFFSET", form);
	*ret = (int64_t)v;
	return 0;
}

/* TOPIC PARTITION OFFSET */
static int take_place(struct word *line, unsigned number, const char *form,
		      char ret_topic[TOPIC_NAME_MAX + 1], uint32_t *ret_partition,
		      int64_t *ret_offset, char *ret_sentence)
{
	struct word word;
	int r = take_topic(line, number, form, ret_topic, ret_sentence);

	if (r)
		return r;
	word = take_word(line);
	r = parse_partition(&word, number, form, ret_partition, ret_sentence);
	return r ? r : take_offset(line, number, form, ret_offset, ret_sentence);
}

static int take_metadata(struct word *line, unsigned number, struct commit_line *ret,
			 char *ret_sentence)
{
	struct word rest = take_rest(line);

	if (rest.len > OFFSET_METADATA_MAX)
		return refuse(ret_sentence, number, "METADATA is %zu bytes long; the maximum is %u",
			      rest.len, OFFSET_METADATA_MAX);
	ret->metadata = rest.text;
	ret->metadata_len = rest.len;
	return 0;
}

/* member=NAME and generation=N, in any order, both or none. */
static int take_fence(struct word *line, unsigned number, struct commit_line *ret,
		      char *ret_sentence)
{
	bool has_member = false, has_generation = false;

	for (;;) {
		struct word before = *line, word = take_word(line), value;
		int r = 0;

		if (!memchr(word.text, '=', word.len)) {
			*line = before;
			break;
		}
		if (!has_member && is_word(&word, "member", &value)) {
			r = parse_name(&value, number, "member", ret->member, ret_sentence);
			has_member = true;
		} else if (!has_generation && is_word(&word, "generation", &value)) {
			if (word_parse_canonical(value, UINT64_MAX, &ret->generation))
				r = refuse(ret_sentence, number,
					   "generation takes a number, not \"%.*s\"", shown(&value),
					   value.text);
			has_generation = true;
		} else {
			r = refuse(ret_sentence, number,
				   "unexpected \"%.*s\"; expected " COMMIT_FORM, shown(&word),
				   word.text);
		}
		if (r)
			return r;
	}
	if (has_member != has_generation)
		return refuse(ret_sentence, number, "%s= is missing; expected " COMMIT_FORM,
			      has_member ? "generation" : "member");
	ret->has_words = has_member;
	return 0;
}

/* Takes "TOPIC PARTITION -" if that is the whole line. */
static bool take_uncommitted(struct word line, struct commit_line *ret)
{
	char ignored[REQUEST_SENTENCE_LEN];
	struct word word;

	if (take_topic(&line, 0, COMMIT_FORM, ret->topic, ignored))
		return false;
	word = take_word(&line);
	if (parse_partition(&word, 0, COMMIT_FORM, &ret->partition, ignored))
		return false;
	word = take_word(&line);
	return word.len == 1 && *word.text == '-' && !take_word(&line).len;
}

int commit_line_next(struct request_lines *l, struct commit_line *ret, char *ret_sentence)
{
	struct commit_line c = { 0 };
	struct word line;
	int r = take_line(l, &line, ret_sentence);

	if (r <= 0)
		return r;
	if (take_uncommitted(line, &c)) {
		c.offset = -1;
		c.metadata = line.text;
		*ret = c;
		return 1;
	}
	r = take_fence(&line, l->line, &c, ret_sentence);
	if (!r)
		r = take_place(&line, l->line, COMMIT_FORM, c.topic, &c.partition, &c.offset,
			       ret_sentence);
	if (!r)
		r = take_metadata(&line, l->line, &c, ret_sentence);
	if (r)
		return r;
	*ret = c;
	return 1;
}

int offset_line_parse(const char *text, size_t len, struct commit_line *ret, char *ret_sentence)
{
	struct commit_line c = { 0 };
	struct request_lines lines;
	struct word line, more;
	int r;

	request_lines_init(&lines, text, len);
	r = take_line(&lines, &line, ret_sentence);
	if (!r)
		r = refuse(ret_sentence, 1, "expected " OFFSET_FORM ", but the write is empty");
	if (r < 0)
		return r;
	r = take_offset(&line, lines.line, OFFSET_FORM, &c.offset, ret_sentence);
	if (!r)
		r = take_metadata(&line, lines.line, &c, ret_sentence);
	if (!r)
		r = take_line(&lines, &more, ret_sentence);
	if (r > 0)
		r = refuse(ret_sentence, lines.line, "expected one line: " OFFSET_FORM);
	if (!r)
		*ret = c;
	return r;
}

/* Date and time may stand with a blank between them: they are one word, then. */
static struct word take_position(struct word *line)
{
	struct word word = take_word(line), after = *line, time = take_word(&after);

	if (word.len != strlen("2026-02-02") || word.text[4] != '-' || word.text[7] != '-' ||
	    !memchr(time.text, ':', time.len))
		return word;
	*line = after;
	return (struct word){ .text = word.text,
			      .len = (size_t)(time.text + time.len - word.text) };
}

int seek_line_next(struct request_lines *l, struct seek_line *ret, char *ret_sentence)
{
	struct seek_line s = { 0 };
	struct word line, first, second, third;
	int r = take_line(l, &line, ret_sentence);

	if (r <= 0)
		return r;
	r = take_topic(&line, l->line, SEEK_FORM, s.topic, ret_sentence);
	if (r)
		return r;
	first = take_position(&line);
	second = take_position(&line);
	third = take_word(&line);
	if (!first.len)
		return refuse_word(ret_sentence, l->line, &first, "POSITION", SEEK_FORM);
	if (third.len)
		return refuse(ret_sentence, l->line, "extra argument \"%.*s\"; expected " SEEK_FORM,
			      shown(&third), third.text);
	s.has_partition = second.len > 0;
	if (s.has_partition)
		r = parse_partition(&first, l->line, SEEK_FORM, &s.partition, ret_sentence);
	if (r)
		return r;
	s.position = s.has_partition ? second.text : first.text;
	s.position_len = s.has_partition ? second.len : first.len;
	*ret = s;
	return 1;
}

int seek_refuse(const struct request_lines *l, const struct seek_line *s, const char *form,
		char *ret_sentence)
{
	return refuse(ret_sentence, l->line, "invalid position \"%.*s\"; expected %s",
		      (int)MIN(s->position_len, (size_t)WORD_SHOWN_MAX), s->position, form);
}

int reject_line_next(struct request_lines *l, struct reject_line *ret, char *ret_sentence)
{
	struct reject_line c = { 0 };
	struct word line = { 0 }, rest;
	int r = take_line(l, &line, ret_sentence);

	if (r <= 0)
		return r;
	r = take_place(&line, l->line, REJECT_FORM, c.topic, &c.partition, &c.offset, ret_sentence);
	if (r)
		return r;
	rest = take_rest(&line);
	c.reason = rest.text;
	c.reason_len = rest.len;
	*ret = c;
	return 1;
}

/* ---- join ---- */

enum join_word {
	JOIN_TOPICS,
	JOIN_PATTERN,
	JOIN_EXCLUSIVE,
	JOIN_MEMBER,
	JOIN_INSTANCE,
	JOIN_STRATEGY,
	JOIN_SESSION,
	JOIN_REBALANCE,
	JOIN_POLL,
	JOIN_ADDRESS,
	JOIN_WORD_CNT
};

static const char *const join_names[JOIN_WORD_CNT] = {
	[JOIN_TOPICS] = "topics",
	[JOIN_PATTERN] = "pattern",
	[JOIN_EXCLUSIVE] = "exclusive",
	[JOIN_MEMBER] = "member",
	[JOIN_INSTANCE] = "instance",
	[JOIN_STRATEGY] = "strategy",
	[JOIN_SESSION] = "session.timeout.ms",
	[JOIN_REBALANCE] = "rebalance.timeout.ms",
	[JOIN_POLL] = "max.poll.interval.ms",
	[JOIN_ADDRESS] = "address",
};

/* In the order of struct join_request.strategy. */
static const char *const strategies[] = { "range", "roundrobin", "sticky", "cooperative-sticky" };

/* The values of a request's words; p is NULL where one is not given. */
struct join_words {
	unsigned line;
	struct word values[JOIN_WORD_CNT];
};

static int refuse_join_word(const struct word *word, unsigned line, char *ret_sentence)
{
	char name[NAME_NEAREST_MAX + 1];
	const char *equals = memchr(word->text, '=', word->len), *nearest;

	if (!equals)
		return refuse(ret_sentence, line, "\"%.*s\" is not NAME=VALUE", shown(word),
			      word->text);
	snprintf(name, sizeof(name), "%.*s", (int)MIN(equals - word->text, NAME_NEAREST_MAX),
		 word->text);
	nearest = name_nearest(name, join_names, JOIN_WORD_CNT);
	if (nearest)
		return refuse(ret_sentence, line, "\"%.64s\" is unknown (did you mean \"%s\"?)",
			      name, nearest);
	return refuse(ret_sentence, line, "\"%.64s\" is unknown", name);
}

static int take_join_words(struct word *line, struct join_words *w, char *ret_sentence)
{
	for (;;) {
		struct word word = take_word(line), value;
		unsigned i = 0;

		if (!word.len)
			return 0;
		while (i < JOIN_WORD_CNT && !is_word(&word, join_names[i], &value))
			i++;
		if (i == JOIN_WORD_CNT)
			return refuse_join_word(&word, w->line, ret_sentence);
		if (w->values[i].text)
			return refuse(ret_sentence, w->line, "%s= is given twice", join_names[i]);
		w->values[i] = value;
	}
}

/* The items of topics=: legal names, at most GROUP_TOPIC_MAX of them. */
static int check_topics(const struct join_words *w, char *ret_sentence)
{
	struct word list = w->values[JOIN_TOPICS];
	unsigned cnt = 0;

	for (;;) {
		const char *comma = memchr(list.text, ',', list.len);
		struct word item = { .text = list.text,
				     .len = comma ? (size_t)(comma - list.text) : list.len };

		if (topic_name_check_len(item.text, item.len))
			return refuse(
				ret_sentence, w->line,
				"topics takes a comma-separated list of topic names, not \"%.*s\"",
				shown(&item), item.text);
		if (++cnt > GROUP_TOPIC_MAX)
			return refuse(ret_sentence, w->line, "topics takes %u names at most",
				      GROUP_TOPIC_MAX);
		if (!comma)
			return 0;
		list.text += item.len + 1;
		list.len -= item.len + 1;
	}
}

static int check_names(const struct join_words *w, char *ret_sentence)
{
	static const enum join_word names[] = { JOIN_MEMBER, JOIN_INSTANCE, JOIN_ADDRESS };
	char name[GROUP_NAME_MAX + 1];

	for (unsigned i = 0; i < ARRAY_CNT(names); i++) {
		const struct word *value = &w->values[names[i]];
		int r = value->text ? parse_name(value, w->line, join_names[names[i]], name,
						 ret_sentence)
				    : 0;

		if (r)
			return r;
		if (value->text && names[i] == JOIN_MEMBER && !strcmp(name, "self"))
			return refuse(ret_sentence, w->line,
				      "the member name \"self\" is reserved for members/self");
	}
	return 0;
}

static int parse_strategy(const struct join_words *w, int *ret, char *ret_sentence)
{
	const struct word *value = &w->values[JOIN_STRATEGY];

	if (!value->text)
		return 0;
	for (unsigned i = 0; i < ARRAY_CNT(strategies); i++) {
		if (strlen(strategies[i]) != value->len ||
		    memcmp(strategies[i], value->text, value->len))
			continue;
		*ret = (int)i;
		return 0;
	}
	return refuse(ret_sentence, w->line,
		      "strategy takes range | roundrobin | sticky | cooperative-sticky, not "
		      "\"%.*s\"",
		      shown(value), value->text);
}

static int parse_timeout(const struct join_words *w, enum join_word word, int64_t *ret,
			 char *ret_sentence)
{
	const struct word *value = &w->values[word];
	uint64_t v = 0;

	if (!value->text)
		return 0;
	if (parse_ms(value, INT32_MAX, &v) || v < GROUP_TIMEOUT_MIN_MS)
		return refuse(ret_sentence, w->line, "%s takes %d to %d, not \"%.*s\"",
			      join_names[word], GROUP_TIMEOUT_MIN_MS, INT32_MAX, shown(value),
			      value->text);
	*ret = (int64_t)v;
	return 0;
}

static int check_pattern(const char *pattern, unsigned line, char *ret_sentence)
{
	char why[SENTENCE_MAX];
	struct pattern *compiled = NULL;
	int r = pattern_compile(pattern, &compiled, why);

	pattern_free(compiled);
	return r == -EINVAL ? refuse(ret_sentence, line, "%s", why) : r;
}

/* Sorts the names and drops those that stand there again. */
static uint32_t sort_topics(const char **topics, uint32_t cnt)
{
	uint32_t kept = 0;

	qsort(topics, cnt, sizeof(*topics), order_str);
	for (uint32_t i = 0; i < cnt; i++)
		if (!kept || strcmp(topics[kept - 1], topics[i]) != 0)
			topics[kept++] = topics[i];
	return kept;
}

static const char *put_text(char **end, const struct word *s)
{
	char *text = *end;

	if (!s->text)
		return NULL;
	memcpy(text, s->text, s->len);
	text[s->len] = '\0';
	*end += s->len + 1;
	return text;
}

/* Copies what the request keeps into one block: pointers to the topics' names, then texts. */
static int own_texts(const struct join_words *w, struct join_request *r)
{
	const struct word *list = &w->values[JOIN_TOPICS];
	size_t text_len = 0;
	uint32_t cnt = list->text ? 1 : 0;
	const char **topics;
	char *end, *name;

	for (unsigned i = 0; i < JOIN_WORD_CNT; i++)
		text_len += w->values[i].len + 1;
	for (size_t i = 0; i < list->len; i++)
		cnt += list->text[i] == ',';
	r->owned = malloc(cnt * sizeof(*topics) + text_len);
	if (!r->owned)
		return -ENOMEM;
	topics = r->owned;
	end = (char *)(topics + cnt);
	r->member = put_text(&end, &w->values[JOIN_MEMBER]);
	r->instance = put_text(&end, &w->values[JOIN_INSTANCE]);
	r->address = put_text(&end, &w->values[JOIN_ADDRESS]);
	r->pattern = put_text(&end, &w->values[JOIN_PATTERN]);
	if (!list->text)
		return 0;
	name = (char *)put_text(&end, list);
	for (uint32_t i = 0; i < cnt; i++) {
		topics[i] = name;
		name += strcspn(name, ",");
		*name++ = '\0';
	}
	r->topics = topics;
	r->topic_cnt = sort_topics(topics, cnt);
	return 0;
}

/* exclusive=yes is a pattern, too. */
static int take_exclusive(struct join_words *w, char *ret_sentence)
{
	const struct word *value = &w->values[JOIN_EXCLUSIVE];

	if (!value->text)
		return 0;
	if (value->len != 3 || memcmp(value->text, "yes", 3) != 0)
		return refuse(ret_sentence, w->line, "exclusive takes yes, not \"%.*s\"",
			      shown(value), value->text);
	if (w->values[JOIN_TOPICS].text || w->values[JOIN_PATTERN].text)
		return refuse(ret_sentence, w->line,
			      "exclusive=yes cannot be combined with topics= or pattern=");
	w->values[JOIN_PATTERN] =
		(struct word){ .text = GROUP_EXCLUSIVE, .len = sizeof(GROUP_EXCLUSIVE) - 1 };
	return 0;
}

static int parse_join(struct join_words *w, struct join_request *r, char *ret_sentence)
{
	int err = take_exclusive(w, ret_sentence);
	bool has_topics = w->values[JOIN_TOPICS].text, has_pattern = w->values[JOIN_PATTERN].text;

	if (err)
		return err;
	if (has_topics == has_pattern)
		return refuse(ret_sentence, w->line, "expected %s of topics=A,B and pattern=REGEX",
			      has_topics ? "only one" : "one");
	err = has_topics ? check_topics(w, ret_sentence) : 0;
	if (!err)
		err = check_names(w, ret_sentence);
	if (!err)
		err = parse_strategy(w, &r->strategy, ret_sentence);
	if (!err)
		err = parse_timeout(w, JOIN_SESSION, &r->session_timeout_ms, ret_sentence);
	if (!err)
		err = parse_timeout(w, JOIN_REBALANCE, &r->rebalance_timeout_ms, ret_sentence);
	if (!err)
		err = parse_timeout(w, JOIN_POLL, &r->max_poll_interval_ms, ret_sentence);
	if (!err)
		err = own_texts(w, r);
	if (!err && has_pattern)
		err = check_pattern(r->pattern, w->line, ret_sentence);
	return err;
}

int join_request_parse(const char *text, size_t len, struct join_request *ret, char *ret_sentence)
{
	struct join_request request = { .strategy = -1,
					.session_timeout_ms = -1,
					.rebalance_timeout_ms = -1,
					.max_poll_interval_ms = -1 };
	struct join_words words = { 0 };
	struct request_lines lines;
	struct word line = { 0 }, more;
	int r;

	request_lines_init(&lines, text, len);
	r = take_line(&lines, &line, ret_sentence);
	if (r < 0)
		return r;
	if (!r) {
		request.is_sign = true;
		*ret = request;
		return 0;
	}
	words.line = lines.line;
	r = take_join_words(&line, &words, ret_sentence);
	if (!r)
		r = take_line(&lines, &more, ret_sentence);
	if (r > 0)
		r = refuse(ret_sentence, lines.line, "a request must be a single line");
	if (!r)
		r = parse_join(&words, &request, ret_sentence);
	if (r)
		join_request_fini(&request);
	else
		*ret = request;
	return r;
}

void join_request_fini(struct join_request *r)
{
	free(r->owned);
	*r = (struct join_request){ 0 };
}
