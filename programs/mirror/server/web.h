/* HTTP requests to the source's schema registry and to the token endpoint. Each job has a thread,
 * which shares only the job and the settings with the event loop. */
#ifndef TOPICFS_MIRROR_SERVER_WEB_H
#define TOPICFS_MIRROR_SERVER_WEB_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "shared/mirror/link_settings.h"

struct web_job {
	const struct link_settings *settings; /* borrowed; they never change */
	int done_fd;			      /* the thread writes the job's address to this pipe */
	bool is_token;			      /* otherwise it is a QUERY_REGISTRY */
	uint32_t serial;
	struct buf rows;
	/* Set by the thread. */
	struct buf result;   /* the token, or the reply's rows */
	int64_t lifetime_ms; /* of the token, or 0 */
	int err;
	char why[SENTENCE_MAX];
};

/* Call it once, before any thread starts. Fails with -EIO. */
MUST_CHECK int web_init(void);
/* Takes the job on success, until its address arrives on the pipe. Returns 0 or a negative errno.
 */
MUST_CHECK int web_start(struct web_job *j);
/* Accepts NULL. */
void web_job_free(struct web_job *j);

#endif
