/*
 * Splits the mount's small text files. They have either one `name=value` per line (config) or
 * several such words per line (status, cluster/).
 */
#ifndef TOPICFS_PROTOCOL_TEXT_FILE_H
#define TOPICFS_PROTOCOL_TEXT_FILE_H

#include "lib/base/buf.h"
#include "lib/base/word.h"

/* Gets the line at *pos without its newline and advances *pos. Returns false at the end. */
bool text_line(const struct buf *text, size_t *pos, struct word *ret);
/* The first line, which is empty if the text is. */
struct word text_first_line(const struct buf *text);
/* Removes the first word from a line and stores it in *ret. Returns false at the end. */
bool text_word(struct word *line, struct word *ret);
/* Splits `name=value`. Without a '=', the whole word is the name. */
void text_split(struct word whole, struct word *ret_name, struct word *ret_value);
/* The value of the word `name=value` in a line, or an empty word if it is missing. */
struct word text_value(struct word line, const char *name);
/* The value of a line `name=value`. */
struct word text_setting(const struct buf *text, const char *name);
/* Returns 0 if the word is not an unsigned integer. */
uint64_t word_uint(struct word w);
/* Whether the word is a JSON integer, such as 0, -1 or 86400000. */
bool word_is_int(struct word w);

#endif
