#include "programs/cli/work_job.h"

#include "lib/base/limits.h"
#include "programs/cli/child.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFIX "TOPICFS_JOB_"
/* The kernel limits one variable to 128 KiB. */
#define KEY_MAX (64 * KIB)
#define VARIABLE_CNT 8U
/* How often a keeper is called while it has no connection. */
#define KEEP_MS 200
/* How often the command is checked if a sandbox forbids pidfd_open(). */
#define CHECK_MS 5

/* Appends the job's variables, each with a NUL. */
static void put_variables(const struct work_job *job, struct buf *out)
{
	const struct record *r = &job->record;

	buf_printf(out, PREFIX "GROUP=%s%c" PREFIX "TOPIC=%s%c" PREFIX "PARTITION=%u%c", job->group,
		   0, job->topic, 0, job->partition, 0);
	buf_printf(out, PREFIX "OFFSET=%lld%c" PREFIX "TIMESTAMP=%lld%c", (long long)r->offset, 0,
		   (long long)r->timestamp_ms, 0);
	if (job->deliveries)
		buf_printf(out, PREFIX "DELIVERIES=%llu%c", (unsigned long long)job->deliveries, 0);
	if (r->value_len == RECORD_NULL)
		buf_printf(out, PREFIX "TOMBSTONE=1%c", 0);
	if (r->key_len > KEY_MAX || (r->key_len && memchr(r->key, '\0', r->key_len)))
		return;
	buf_put_str(out, PREFIX "KEY=");
	buf_put(out, r->key, r->key_len);
	buf_put_u8(out, '\0');
}

/* Returns the process's environment with the job's variables, or NULL. The caller frees it. */
static char **new_environment(const struct buf *variables)
{
	size_t cnt = 0;
	char **v;

	while (environ[cnt])
		cnt++;
	v = buf_err(variables) ? NULL : calloc(cnt + VARIABLE_CNT + 1, sizeof(*v));
	if (!v)
		return NULL;
	cnt = 0;
	for (char **old = environ; *old; old++)
		if (strncmp(*old, PREFIX, strlen(PREFIX)) != 0)
			v[cnt++] = *old;
	for (size_t pos = 0; pos < variables->len; pos += strlen(v[cnt++]) + 1)
		v[cnt] = (char *)variables->data + pos;
	return v;
}

/* Returns the child's wait status, or a negative errno. */
static int await_exit(pid_t child, const struct work_keeper *keeper)
{
	const int exit_fd = keeper ? (int)syscall(SYS_pidfd_open, child, 0) : -1;
	int status = 0;
	pid_t ended;

	while (!(ended = waitpid(child, &status, keeper ? WNOHANG : 0)) && keeper) {
		const int fd = keeper->keep(keeper->ctx);
		struct pollfd fds[] = { { exit_fd, POLLIN, 0 }, { fd, POLLRDHUP, 0 } };

		poll(fds, ARRAY_CNT(fds), fd < 0 ? KEEP_MS : exit_fd < 0 ? CHECK_MS : -1);
	}
	if (ended < 0)
		status = -errno;
	if (exit_fd >= 0)
		close(exit_fd);
	return status;
}

int work_command_run(char *const *argv, char *const *env, int input,
		     const struct work_keeper *keeper, char ret_errors[CHILD_ERRORS_LEN])
{
	struct child_errors *errors = NULL;
	int status, error_fd = child_errors_begin(&errors);
	pid_t child;

	if (error_fd < 0)
		return error_fd;
	child = child_spawn(argv, env, input, -1, error_fd);
	status = child < 0 ? child : await_exit(child, keeper);
	child_errors_end(errors, ret_errors);
	return status;
}

int work_job_run(const struct work_job *job, char *const *argv, const struct work_keeper *keeper,
		 char ret_errors[CHILD_ERRORS_LEN])
{
	const struct record *r = &job->record;
	struct word value = { (const char *)r->value,
			      r->value_len == RECORD_NULL ? 0 : r->value_len };
	struct buf variables = { 0 };
	int status, input;
	char **env;

	put_variables(job, &variables);
	env = new_environment(&variables);
	input = env ? child_open_input(value) : -ENOMEM;
	status = input < 0 ? input : work_command_run(argv, env, input, keeper, ret_errors);
	if (input >= 0)
		close(input);
	free(env);
	buf_fini(&variables);
	return status;
}
