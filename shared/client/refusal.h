/*
 * The reason why a request failed. It is either an errno with the broker's message, or an HTTP
 * status that the gateway chose. Both are sent as application/problem+json (RFC 9457):
 *
 *	{"type":"about:blank","title":"Not Found","status":404,"detail":"…","errno":"ENOENT",
 *	 "outcome":"not_done"}
 *
 * Errors of the schema registry API also have "error_code" and "message", which its clients read.
 */
#ifndef TOPICFS_CLIENT_REFUSAL_H
#define TOPICFS_CLIENT_REFUSAL_H

#include "lib/base/buf.h"

/* Whether a failed request took effect. Zero is unknown, so that a caller that forgets to set the
 * outcome never reports "not done". */
enum request_outcome {
	OUTCOME_UNKNOWN,  /* it may have taken effect, in whole or in part, or may do so later */
	OUTCOME_NOT_DONE, /* it had no effect and never will */
	OUTCOME_PARTIAL,  /* a known part took effect, and the rest never will */
	OUTCOME_DONE,	  /* it took effect, but its result could not be read */
};

struct refusal {
	enum request_outcome outcome;
	unsigned status;  /* HTTP status; 0: no error */
	int err;	  /* positive errno; 0: the gateway chose the status */
	bool has_stored;  /* whether `stored` is reported */
	uint64_t stored;  /* records of a failed batch that were stored */
	char detail[640]; /* error message */
	unsigned code;	  /* schema registry error code; 0: none */
	unsigned retry_s; /* for the status 429 */
};

/* The outcome of one call on the mount that failed with this errno (negative or not): not done or
 * unknown. */
enum request_outcome refusal_outcome(int err);

/* Sets the error from an errno of either sign. Returns false, for `return refuse(...)`. */
bool refuse(struct refusal *r, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Marks the error as having occurred after the request took effect. Returns false. */
bool refusal_set_done(struct refusal *r);
/* Marks the error as having occurred after earlier steps of the request took effect. */
void refusal_set_partial(struct refusal *r);
/* Removes the mount's line prefix from the message: "line 7 written here (records stored before: 5,
 * up to line 5): ". Returns the number of the rejected line within the failed write, starting at 1,
 * or 0 if there is no such prefix. */
unsigned refusal_take_line(struct refusal *r);
/* Prefixes the error with the number of the message in the request that caused it. */
void refusal_put_number(struct refusal *r, unsigned number);
/* Sets the error from an HTTP status. Returns false. */
bool refuse_http(struct refusal *r, unsigned status, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Seconds for the Retry-After header, or 0 to omit it. */
unsigned refusal_retry_s(const struct refusal *r);

#endif
