/* Runs the command of `topicfs work` for one record. */
#ifndef TOPICFS_DAEMON_WORK_JOB_H
#define TOPICFS_DAEMON_WORK_JOB_H

#include "record/record.h"

/* A leased record. It borrows its strings. */
struct work_job {
	const char *group, *topic;
	uint32_t partition;
	struct record record;
	uint64_t deliveries;
};

/* Whether the program exists. A failed start would count as a delivery of a good record. */
bool work_job_can_run(const char *program);
/* Returns the command's wait status, or a negative errno if it could not be started. Several
 * threads may call it at once. The command gets SIGTERM if this process exits first. It has
 * its own process group, so that Ctrl-C does not reach it. */
int work_job_run(const struct work_job *job, char *const *argv);

#endif
