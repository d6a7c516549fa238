#include "programs/bucket/server/job.h"

#include "lib/base/sentence.h"

#include <poll.h>
#include <stdio.h>

static_assert(SENTENCE_MAX <= BUCKET_WHY_LEN, "a sentence fits into a response");

int job_fail(struct job *j, int err, const char *fmt, ...)
{
	char text[BUCKET_WHY_LEN];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	sentence_refuse(j->response.why, "%s", text);
	return err;
}

bool job_is_cancelled(const struct job *j, int wait_ms)
{
	struct pollfd pfd = { .fd = j->fd, .events = POLLIN };

	return poll(&pfd, 1, wait_ms) > 0;
}
