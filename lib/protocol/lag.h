/*
 * A group's `lag` file. It has a line with the names of its columns, and then one line for each
 * partition, with `-` for a missing value. The state of a partition follows the last column if its
 * end is unknown.
 *
 * One table of columns (lag.c) prints the file, parses it and renders it as JSON.
 */
#ifndef TOPICFS_PROTOCOL_LAG_H
#define TOPICFS_PROTOCOL_LAG_H

#include "lib/protocol/text_file.h"

/* A number that the file shows as `-`. */
#define LAG_MISSING INT64_MIN

/* The words are borrowed, and are empty if they are missing. */
struct lag_row {
	struct word topic, owner, state;
	int64_t partition, committed, end, lag, age_ms;
	int64_t available, leased, delayed, blocked, dead; /* only in a queue */
};

/* A row in which every value is missing. */
struct lag_row lag_empty_row(void);
/* Appends the file for an array of struct lag_row. */
void lag_put_text(const struct buf *rows, bool is_queue, struct buf *out);

/* Set `text`, and leave the other fields zero. */
struct lag_reader {
	const struct buf *text;
	size_t pos;
	unsigned columns; /* a bit for each column in the first line */
};

/* Parses the next row, which borrows from the text. Returns false at the end. */
bool lag_next(struct lag_reader *r, struct lag_row *ret);

/* The totals of several rows. age_ms is the greatest age. */
struct lag_sum {
	size_t cnt, unknown_cnt; /* all rows, and those without LAG */
	int64_t lag, leased, delayed, age_ms;
	bool is_queue;
};

/* Adds a row, unless topic is not NULL and the row belongs to another one. */
void lag_sum_add(struct lag_sum *sum, const struct lag_row *row, const char *topic);
/* Adds up the rows of a topic, or all rows for NULL. Returns whether there are any. */
bool lag_sum_up(const struct buf *text, const char *topic, struct lag_sum *ret);
/* Converts the file to an array of objects. */
void lag_put_json(const struct buf *text, struct buf *out);

#endif
