/*
 * The mount's small texts: lines of `name=value` (config), and lines of such words (status,
 * cluster/).
 */
#ifndef TOPICFS_CLIENT_TEXT_H
#define TOPICFS_CLIENT_TEXT_H

#include "base/buf.h"
#include "gateway/client/scan.h"

/* Borrowed bytes. */
struct word {
	const char *text;
	size_t len;
};

/* The line at *pos, without its newline; moves *pos behind it. False at the end. */
bool text_line(const struct buf *text, size_t *pos, struct word *ret);
size_t text_line_cnt(const struct buf *text);
/* The next word of a line, cut off its front. False at the end. */
bool text_word(struct word *line, struct word *ret);
/* Splits `name=value`; without a '=' all is the name. */
void text_split(struct word whole, struct word *ret_name, struct word *ret_value);
/* The value of a word `name=value` in a line of words; empty where there is none. */
struct word text_value(struct word line, const char *name);
/* The field state= of a partition's status line; empty if the partition is online. */
struct word text_status_state(struct word line);
/* The value of a line `name=value`. */
struct word text_setting(const struct buf *text, const char *name);
bool word_is(struct word w, const char *text);
/* 0 where it is no number. */
uint64_t word_uint(struct word w);
/* Whether it is a number as JSON has them, without fraction: 0, -1, 86400000. */
bool word_is_int(struct word w);
/* Appends it as a JSON string. */
void word_put(struct word w, struct buf *out);

/* As JSON: {"partition":0,"leader":1,"isr":[1],"size":522}. */
void text_put_words(struct word line, struct buf *out);
/* An array of such objects, one for each line. */
void text_put_lines(const struct buf *text, struct buf *out);
/* The lines `name=value` as one object, whose values are strings: some are numbers that a browser
 * would round. */
void text_put_settings(const struct buf *text, struct buf *out);
/* The other way: an object of settings, or null, as lines. False where s->why says why. */
bool text_take_settings(struct scan *s, struct buf *out);

#endif
