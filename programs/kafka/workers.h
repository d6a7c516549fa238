/* Threads for jobs that may block. They are created on demand and exit when they are idle. */
#ifndef TOPICFS_KAFKA_WORKERS_H
#define TOPICFS_KAFKA_WORKERS_H

#include "lib/base/assert.h"
#include "lib/base/list.h"

#include <stdint.h>

struct job {
	struct list link;
	void (*run)(struct job *job);
	uint32_t uid; /* whose share of the workers it takes; 0 before a login */
};

struct workers;
/* At most `share` jobs of one user run at a time. The others wait. */
struct workers *workers_new(unsigned share);
/* Waits for all jobs and threads. Accepts NULL. */
void workers_free(struct workers *w);
/* Borrows the job until run() is called. Returns false if no thread exists or can be created. */
MUST_CHECK bool workers_submit(struct workers *w, struct job *job);

#endif
