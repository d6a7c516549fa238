/* Converts the mount's small text files to and from JSON. */
#ifndef TOPICFS_CLIENT_TEXT_H
#define TOPICFS_CLIENT_TEXT_H

#include "lib/protocol/text_file.h"
#include "lib/record/json_scan.h"

size_t text_line_cnt(const struct buf *text);
/* The field state= of a partition's status line; empty if the partition is online. */
struct word text_status_state(struct word line);
/* Like text_value(), but ignores the hot keys at the end of a status line. */
struct word text_status_value(struct word line, const char *name);

/* The totals of some partitions. An unknown size counts as 0. */
struct status_sum {
	uint64_t partitions, replicas, under_replicated, offline, stale, records, appended, bytes;
	bool is_tiered, is_compacted;
	uint64_t local_bytes, remote_bytes, upload_lag_bytes;
	uint64_t disk_bytes; /* local_bytes of a tiered partition, and the size of any other */
};

/* Adds a line of a topic's status or of cluster/partitions. */
void status_sum_add(struct status_sum *s, struct word line);

/* Appends the word as a JSON string. */
void word_put(struct word w, struct buf *out);

/* Appends a line of words as a JSON object: {"partition":0,"leader":1,"isr":[1],"size":522}. */
void text_put_words(struct word line, struct buf *out);
/* Appends an array with one such object per line. */
void text_put_lines(const struct buf *text, struct buf *out);
/*
 * Appends a line as an element of an open array, if it has this shape. In a shape, {NAME} is a
 * string, {#NAME} is a number, and {[NAME} is a list of numbers. Such a field ends where the text
 * that follows it in the shape first occurs. Returns false if the line has another shape.
 */
bool text_put_shaped(struct word line, const char *shape, struct buf *out);
/* Appends `name=value` lines as one object. All values are strings, because a browser would round
 * some of the numbers. */
void text_put_settings(const struct buf *text, struct buf *out);
/* The reverse: converts an object of settings, or null, to lines. On failure, sets s->why and
 * returns false. */
bool text_take_settings(struct scan *s, struct buf *out);

#endif
