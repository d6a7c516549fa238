#include "shared/client/refusal.h"

#include "lib/base/line_error.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Both gateways classify errnos by this table. An errno that is not listed has an unknown outcome
 * and the status 500. */
static const struct errno_class {
	int err;
	enum request_outcome outcome;
	unsigned status;
} classes[] = {
	/* The mount returns these before it changes anything. */
	{ EINVAL, OUTCOME_NOT_DONE, 400 },
	{ ENAMETOOLONG, OUTCOME_NOT_DONE, 400 },
	{ EOPNOTSUPP, OUTCOME_NOT_DONE, 400 },
	{ EACCES, OUTCOME_NOT_DONE, 403 },
	{ EPERM, OUTCOME_NOT_DONE, 403 },
	{ ENOENT, OUTCOME_NOT_DONE, 404 },
	{ EEXIST, OUTCOME_NOT_DONE, 409 },
	{ ESTALE, OUTCOME_NOT_DONE, 409 },
	{ EBUSY, OUTCOME_NOT_DONE, 409 },
	{ ETXTBSY, OUTCOME_NOT_DONE, 409 },
	{ ENOTEMPTY, OUTCOME_NOT_DONE, 409 },
	{ EMEDIUMTYPE, OUTCOME_NOT_DONE, 409 },
	{ EUSERS, OUTCOME_NOT_DONE, 409 },
	{ EMSGSIZE, OUTCOME_NOT_DONE, 413 },
	{ ENOBUFS, OUTCOME_NOT_DONE, 413 },
	{ EBADMSG, OUTCOME_NOT_DONE, 422 },
	{ ENOTDIR, OUTCOME_NOT_DONE, 500 },
	{ ERANGE, OUTCOME_NOT_DONE, 500 },
	{ EILSEQ, OUTCOME_NOT_DONE, 500 },
	{ ESRCH, OUTCOME_NOT_DONE, 500 },
	{ EIDRM, OUTCOME_NOT_DONE, 500 },
	{ EROFS, OUTCOME_NOT_DONE, 503 },
	{ ENFILE, OUTCOME_NOT_DONE, 503 },
	{ EMFILE, OUTCOME_NOT_DONE, 503 },
	{ ENOMEM, OUTCOME_NOT_DONE, 503 },
	{ EAGAIN, OUTCOME_NOT_DONE, 503 },
	{ ENOSPC, OUTCOME_NOT_DONE, 507 },
	{ EDQUOT, OUTCOME_NOT_DONE, 507 },
	/* The cluster did not respond in time, or only some partitions accepted a write. */
	{ EHOSTUNREACH, OUTCOME_UNKNOWN, 504 },
	/* The mount died during the call, or between two system calls of one operation. */
	{ ECONNABORTED, OUTCOME_UNKNOWN, 504 },
	{ ENOTCONN, OUTCOME_UNKNOWN, 504 },
};

static struct errno_class class_of(int err)
{
	for (size_t i = 0; i < ARRAY_CNT(classes); i++)
		if (classes[i].err == abs(err))
			return classes[i];
	return (struct errno_class){ abs(err), OUTCOME_UNKNOWN, 500 };
}

enum request_outcome refusal_outcome(int err)
{
	return class_of(err).outcome;
}

bool refuse(struct refusal *r, int err, const char *fmt, ...)
{
	va_list ap;

	r->err = abs(err);
	r->status = class_of(err).status;
	r->outcome = class_of(err).outcome;
	va_start(ap, fmt);
	vsnprintf(r->detail, sizeof(r->detail), fmt, ap);
	va_end(ap);
	return false;
}

bool refuse_http(struct refusal *r, unsigned status, const char *fmt, ...)
{
	va_list ap;

	r->err = 0;
	r->status = status;
	r->outcome = OUTCOME_NOT_DONE;
	va_start(ap, fmt);
	vsnprintf(r->detail, sizeof(r->detail), fmt, ap);
	va_end(ap);
	return false;
}

bool refusal_set_done(struct refusal *r)
{
	char detail[sizeof(r->detail)];

	memcpy(detail, r->detail, sizeof(detail));
	snprintf(r->detail, sizeof(r->detail),
		 "the request was carried out, but its result is not available: %.*s",
		 (int)sizeof(detail) - 64, detail);
	r->outcome = OUTCOME_DONE;
	r->status = 504;
	return false;
}

void refusal_set_partial(struct refusal *r)
{
	if (r->outcome != OUTCOME_NOT_DONE)
		return;
	r->outcome = OUTCOME_PARTIAL;
	/* Clients and proxies resend a request after 503, which would duplicate the stored part. */
	if (r->status == 503)
		r->status = 504;
}

unsigned refusal_take_line(struct refusal *r)
{
	unsigned long long line, cnt, before = 0;
	int taken = 0, others = 0, stored = 0;
	const char *rest = r->detail;

	if (sscanf(rest, LINE_ERROR_AT "%n", &line, &taken) != 1 || !taken)
		return 0;
	rest += taken;
	sscanf(rest, LINE_ERROR_MORE "%n", &cnt, &others);
	rest += others;
	sscanf(rest, LINE_ERROR_STORED "%n", &cnt, &before, &stored);
	rest += stored;
	if (strncmp(rest, ": ", 2) || line <= before)
		return 0;
	memmove(r->detail, rest + 2, strlen(rest + 2) + 1);
	return (unsigned)(line - before);
}

void refusal_put_number(struct refusal *r, unsigned number)
{
	char detail[sizeof(r->detail)];

	memcpy(detail, r->detail, sizeof(detail));
	snprintf(r->detail, sizeof(r->detail), "message %u: %.*s", number, (int)sizeof(detail) - 32,
		 detail);
}

unsigned refusal_retry_s(const struct refusal *r)
{
	return r->status == 429 ? r->retry_s : r->status == 503;
}
