/*
 * Parses the mount's small text files and converts them to and from JSON. They have either one
 * `name=value` per line (config) or several such words per line (status, cluster/).
 */
#ifndef TOPICFS_CLIENT_TEXT_H
#define TOPICFS_CLIENT_TEXT_H

#include "lib/base/buf.h"
#include "lib/base/word.h"
#include "lib/record/json_scan.h"

/* Gets the line at *pos without its newline and advances *pos. Returns false at the end. */
bool text_line(const struct buf *text, size_t *pos, struct word *ret);
size_t text_line_cnt(const struct buf *text);
/* Removes the first word from a line and stores it in *ret. Returns false at the end. */
bool text_word(struct word *line, struct word *ret);
/* Splits `name=value`. Without a '=', the whole word is the name. */
void text_split(struct word whole, struct word *ret_name, struct word *ret_value);
/* The value of the word `name=value` in a line, or an empty word if it is missing. */
struct word text_value(struct word line, const char *name);
/* The field state= of a partition's status line; empty if the partition is online. */
struct word text_status_state(struct word line);
/* Like text_value(), but ignores the hot keys at the end of a status line. */
struct word text_status_value(struct word line, const char *name);
/* The value of a line `name=value`. */
struct word text_setting(const struct buf *text, const char *name);
/* Returns 0 if the word is not an unsigned integer. */
uint64_t word_uint(struct word w);
/* Whether the word is a JSON integer, such as 0, -1 or 86400000. */
bool word_is_int(struct word w);
/* Appends the word as a JSON string. */
void word_put(struct word w, struct buf *out);

/* Appends a line of words as a JSON object: {"partition":0,"leader":1,"isr":[1],"size":522}. */
void text_put_words(struct word line, struct buf *out);
/* Appends an array with one such object per line. */
void text_put_lines(const struct buf *text, struct buf *out);
/* Appends `name=value` lines as one object. All values are strings, because a browser would round
 * some of the numbers. */
void text_put_settings(const struct buf *text, struct buf *out);
/* The reverse: converts an object of settings, or null, to lines. On failure, sets s->why and
 * returns false. */
bool text_take_settings(struct scan *s, struct buf *out);

#endif
