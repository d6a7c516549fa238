/*
 * Why a request is refused: an errno of the mount with the sentence that the broker wrote to
 * /errors, or a status that HTTP alone decides. Both become application/problem+json (RFC 9457):
 *
 *	{"type":"about:blank","title":"Not Found","status":404,"detail":"…","errno":"ENOENT",
 *	 "outcome":"not_done"}
 *
 * Clients of a registry of schemas read "error_code" and "message" there.
 */
#ifndef TOPICFS_CLIENT_REFUSAL_H
#define TOPICFS_CLIENT_REFUSAL_H

#include "base/buf.h"

#include <stdbool.h>

/* What became of a request that ended in an error. Zero is unknown, so that "not done" is never
 * the result of an omission. */
enum request_outcome {
	OUTCOME_UNKNOWN,  /* it may have taken effect, in whole or in part, or may do so later */
	OUTCOME_NOT_DONE, /* it had no effect and never will */
	OUTCOME_PARTIAL,  /* a known part took effect, and the rest never will */
	OUTCOME_DONE,	  /* it took effect, but its result could not be read */
};

struct refusal {
	enum request_outcome outcome;
	unsigned status;  /* 0: nothing was refused */
	int err;	  /* an errno, positive; 0: HTTP alone decided */
	bool has_stored;  /* of a batch that was stored in part */
	uint64_t stored;  /* so many records of it */
	char detail[640]; /* a sentence */
	unsigned code;	  /* of a registry of schemas: its clients know these; 0: none */
};

/* The outcome of one call on the mount that failed with this errno (negative or not): not done or
 * unknown. */
enum request_outcome refusal_outcome(int err);

/* Refuses by an errno (negative or not). Returns false, so that callers can say `return`. */
bool refuse(struct refusal *r, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* The error occurred after the request had taken effect. Returns false. */
bool refusal_set_done(struct refusal *r);
/* The error occurred after earlier steps of the request had taken effect. */
void refusal_set_partial(struct refusal *r);
/* Takes what the mount says about the lines of an open file off the front of the sentence: "line 7
 * written here (records stored before: 5, up to line 5): ". Returns which line of the write it was,
 * from 1; 0 where nothing is said. */
unsigned refusal_take_line(struct refusal *r);
/* Says which message of a request it was. */
void refusal_put_number(struct refusal *r, unsigned number);
/* Refuses by a status of HTTP. */
bool refuse_http(struct refusal *r, unsigned status, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Appends the object. */
void refusal_put(const struct refusal *r, struct buf *out);
/* Seconds for Retry-After, 0: none. */
unsigned refusal_retry_s(const struct refusal *r);

#endif
