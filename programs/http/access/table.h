/*
 * Shared code of the endpoints for users, ACLs and quotas. Each one converts a JSON body to lines
 * for a file in cluster/ and writes them as the request's user. The broker therefore checks the
 * permission, applies the lines atomically and records the user in the audit topic.
 *
 * No error message quotes the body, except for names, because the body may contain a password.
 */
#ifndef TOPICFS_HTTP_ACCESS_TABLE_H
#define TOPICFS_HTTP_ACCESS_TABLE_H

#include "lib/base/limits.h"
#include "lib/base/sentence.h"
#include "programs/http/request.h"
#include "shared/client/text.h"

/* The longest string in a body, which is a password. */
#define TABLE_STRING_MAX 512U

/* A body that is being converted. Errors are sticky, as in the scanner. */
struct table_change {
	struct scan scan;
	struct buf lines;
	bool is_removal;
	char message[SENTENCE_MAX]; /* room for a formatted scan.why */
};

/* Reads a string of up to max bytes without control characters, into max + 1 bytes at ret. */
bool table_take_string(struct table_change *c, const char *field, size_t max, char *ret);
bool table_take_number(struct table_change *c, const char *field, uint64_t max, uint64_t *ret);
/* Records the first error. Returns false. */
bool table_fail(struct table_change *c, const char *fmt, ...) PRINTF_LIKE(2, 3);

void table_begin(struct table_change *c, const struct request *q, bool is_removal);
/* Writes the lines unless the body was invalid, and frees them. `entry` is the noun for a line in
 * an error message, or NULL if the lines all belong to one entry. */
bool table_commit(struct table_change *c, struct request *q, const char *path, const char *entry);

/* Responds with {"NAME":[...]} for cluster/NAME. put() appends the fields of one line, and returns
 * false if it cannot parse the line. */
bool table_list(struct request *q, struct answer *a, const char *name,
		bool (*put)(struct word line, struct buf *out));

#endif
