/*
 * What `topicfs pipe` and `topicfs work --batch` share, on groups and on queues: the text of a
 * batch, and the search for its bad records. A batch that fails is halved until one record fails
 * alone, and grows again after successes.
 */
#ifndef TOPICFS_CLI_BATCH_H
#define TOPICFS_CLI_BATCH_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/word.h"
#include "shared/client/refusal.h"

/* The most input of one run, except for a single larger record. */
#define BATCH_INPUT_MAX (8 * MIB)
#define BATCH_NEEDS_JSON_TEXT                                                                      \
	"a line cannot hold a tombstone or a value with a newline, so use --format json"

struct batch_record {
	int64_t off;
	/* For pipe: the offset after the partition's previous record, or -1 if there is none. */
	int64_t after;
	uint32_t partition;
	uint32_t len;	 /* of its text */
	bool needs_json; /* a line cannot hold it: it is a tombstone, or its value has a newline */
};

/* Set both counts to the largest batch. */
struct batch_size {
	uint32_t max;
	uint32_t cnt;	      /* the most records in the next run */
	uint32_t success_cnt; /* full batches since `cnt` changed */
};

/* Appends the command's input for a JSON line of a stream to `text`, whose error the caller checks.
 * Returns false if the line is malformed. `arena` is scratch space. */
bool batch_parse(struct word line, bool is_json, struct buf *text, struct buf *arena,
		 struct batch_record *ret);
/* Returns how many of these records the next run gets, and the length of their text. That is 0 if
 * the first one needs JSON. */
uint32_t batch_choose(const struct batch_size *size, const struct batch_record *records,
		      uint32_t cnt, size_t *ret_len);
void batch_on_success(struct batch_size *size, uint32_t cnt);
void batch_on_failure(struct batch_size *size, uint32_t cnt);

/* Like child_open_input(), for batch_was_read(). */
int batch_open_input(struct word input);
/* Fails unless the program has taken all of its input, as far as the file shows it. */
bool batch_was_read(int fd, size_t input_len, const char *program, struct refusal *r);

#endif
