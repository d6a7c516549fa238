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

/* Returns the command's wait status, or a negative errno if it could not be started. */
int work_job_run(const struct work_job *job, char *const *argv);

#endif
