/* Runs the command of `topicfs work` for one record. */
#ifndef TOPICFS_DAEMON_WORK_JOB_H
#define TOPICFS_DAEMON_WORK_JOB_H

#include "lib/record/record.h"
#include "programs/cli/child_errors.h"

/* A record to process. It borrows its strings. */
struct work_job {
	const char *group, *topic;
	uint32_t partition;
	struct record record;
	uint64_t deliveries; /* 0: unknown */
};

/* Keeps a connection alive while the command runs. */
struct work_keeper {
	/* Reconnects if necessary. Returns a descriptor whose end requires the next call, or -1 to
	 * be called again soon. */
	int (*keep)(void *ctx);
	void *ctx;
};

/* Returns the command's wait status, or a negative errno if it could not be started. In the
 * first case, ret_errors has the end of its standard error. keeper may be NULL. */
int work_job_run(const struct work_job *job, char *const *argv, const struct work_keeper *keeper,
		 char ret_errors[CHILD_ERRORS_LEN]);
/* The same with this environment and standard input. */
int work_command_run(char *const *argv, char *const *env, int input,
		     const struct work_keeper *keeper, char ret_errors[CHILD_ERRORS_LEN]);

#endif
