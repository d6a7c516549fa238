/*
 * Splits what is written to a group's files into lines and words. Private to the parsers.
 */
#ifndef TOPICFS_GROUPS_REQUEST_WORDS_H
#define TOPICFS_GROUPS_REQUEST_WORDS_H

#include "daemon/coordinators/core/request.h"
#include "lib/base/duration.h"
#include "lib/base/name.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Words in sentences are cut to so many bytes. */
#define WORD_SHOWN_MAX 64U

static inline int shown(const struct word *s)
{
	return (int)MIN(s->len, (size_t)WORD_SHOWN_MAX);
}

static inline int PRINTF_LIKE(3, 4) refuse(char *ret_sentence, unsigned line, const char *fmt, ...)
{
	char text[SENTENCE_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return sentence_refuse(ret_sentence, "line %u: %s", line, text);
}

/* Rejects a missing or invalid word. */
static inline int refuse_word(char *ret_sentence, unsigned line, const struct word *word,
			      const char *what, const char *form)
{
	if (!word->len)
		return refuse(ret_sentence, line, "%s is missing; expected %s", what, form);
	return refuse(ret_sentence, line, "\"%.*s\" is not a valid %s; expected %s", shown(word),
		      word->text, what, form);
}

static inline bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

static inline void skip_blanks(struct word *s)
{
	while (s->len && is_blank(*s->text))
		s->text++, s->len--;
}

/* The next word of the line; empty where there is none. */
static inline struct word take_word(struct word *line)
{
	struct word word;

	skip_blanks(line);
	word = (struct word){ .text = line->text };
	while (word.len < line->len && !is_blank(word.text[word.len]))
		word.len++;
	line->text += word.len;
	line->len -= word.len;
	return word;
}

/* The next line that is not blank, without the CR at its end. 1, 0 at the end, -EINVAL. */
static inline int take_line(struct request_lines *l, struct word *ret, char *ret_sentence)
{
	if (!l->pos)
		l->pos = l->len - word_skip_bom((struct word){ l->text, l->len }).len;
	while (l->pos < l->len) {
		struct word rest = { l->text + l->pos, l->len - l->pos };
		struct word line = word_take_item(&rest, '\n');

		l->pos = l->len - rest.len;
		l->line++;
		if (line.len && line.text[line.len - 1] == '\r')
			line.len--;
		rest = line;
		skip_blanks(&rest);
		if (!rest.len)
			continue;
		if (memchr(line.text, '\0', line.len))
			return refuse(ret_sentence, l->line, "contains a NUL byte");
		*ret = line;
		return 1;
	}
	return 0;
}

static inline int take_topic(struct word *line, unsigned number, const char *form,
			     char ret_topic[TOPIC_NAME_MAX + 1], char *ret_sentence)
{
	struct word word = take_word(line);

	if (topic_name_check_len(word.text, word.len))
		return refuse_word(ret_sentence, number, &word, "TOPIC", form);
	memcpy(ret_topic, word.text, word.len);
	ret_topic[word.len] = '\0';
	return 0;
}

/* A number that no partition can have is -ENOENT, as that of one that is not there. */
static inline int parse_partition(const struct word *word, unsigned number, const char *form,
				  uint32_t *ret, char *ret_sentence)
{
	uint64_t v = 0;
	int r = word_parse_canonical(*word, PARTITION_CNT_MAX - 1, &v);

	if (r == -EINVAL)
		return refuse_word(ret_sentence, number, word, "PARTITION", form);
	if (r) {
		(void)refuse(ret_sentence, number, "partition %.*s is out of range", shown(word),
			     word->text);
		return -ENOENT;
	}
	*ret = (uint32_t)v;
	return 0;
}

/* The name of a member or an instance: it is shown in JSON and as a file. */
static inline int parse_name(const struct word *s, unsigned number, const char *what,
			     char ret_name[GROUP_NAME_MAX + 1], char *ret_sentence)
{
	char name[GROUP_NAME_MAX + 1] = "";

	if (s->len <= GROUP_NAME_MAX)
		memcpy(name, s->text, s->len);
	if (group_name_check(name))
		return refuse(ret_sentence, number,
			      "%s takes 1 to %d bytes of printable text without \"/\", not "
			      "\"%.*s\"",
			      what, GROUP_NAME_MAX, shown(s), s->text);
	memcpy(ret_name, name, s->len);
	ret_name[s->len] = '\0';
	return 0;
}

/* Whether the word is NAME=VALUE for that name; the value, then. */
static inline bool is_word(const struct word *word, const char *name, struct word *ret_value)
{
	size_t len = strlen(name);

	if (word->len <= len || memcmp(word->text, name, len) || word->text[len] != '=')
		return false;
	*ret_value = (struct word){ .text = word->text + len + 1, .len = word->len - len - 1 };
	return true;
}

/* Like word_parse_canonical(), for a number of milliseconds or a duration with a unit. */
static inline int parse_ms(const struct word *s, uint64_t max, uint64_t *ret)
{
	int64_t ms;

	if (duration_parse_in(s->text, s->len, 0, &ms))
		return word_parse_canonical(*s, max, ret);
	if ((uint64_t)ms > max)
		return -ERANGE;
	*ret = (uint64_t)ms;
	return 0;
}

#endif
