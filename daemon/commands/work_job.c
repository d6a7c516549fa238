#include "daemon/commands/work_job.h"

#include "base/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFIX "TOPICFS_JOB_"
/* The kernel limits one variable to 128 KiB. */
#define KEY_MAX (64 * KIB)
#define VARIABLE_CNT 7U

/* Appends the job's variables, each with a NUL. */
static void put_variables(const struct work_job *job, struct buf *out)
{
	const struct record *r = &job->record;

	buf_printf(out, PREFIX "GROUP=%s%c" PREFIX "TOPIC=%s%c" PREFIX "PARTITION=%u%c", job->group,
		   0, job->topic, 0, job->partition, 0);
	buf_printf(out, PREFIX "OFFSET=%lld%c" PREFIX "TIMESTAMP=%lld%c" PREFIX "DELIVERIES=%llu%c",
		   (long long)r->offset, 0, (long long)r->timestamp_ms, 0,
		   (unsigned long long)job->deliveries, 0);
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

/* Returns a descriptor with the value. Unlike a pipe, it needs no writer while the command runs. */
static int open_value(const struct record *r)
{
	size_t len = r->value_len == RECORD_NULL ? 0 : r->value_len;
	int fd = memfd_create("value", MFD_CLOEXEC);

	for (size_t pos = 0; fd >= 0 && pos < len;) {
		ssize_t done = pwrite(fd, r->value + pos, len - pos, (off_t)pos);
		int err = errno;

		if (done < 0) {
			close(fd);
			return -err;
		}
		pos += (size_t)done;
	}
	return fd < 0 ? -errno : fd;
}

/* In the child. A failure is reported as an errno on the descriptor `report`. */
static _Noreturn void execute(char *const *argv, char **env, int input, int report, pid_t parent)
{
	sigset_t none;
	int err;

	sigemptyset(&none);
	if (!setpgid(0, 0) && !prctl(PR_SET_PDEATHSIG, SIGTERM) && getppid() == parent &&
	    dup2(input, STDIN_FILENO) >= 0 && !sigprocmask(SIG_SETMASK, &none, NULL))
		execvpe(argv[0], argv, env);
	err = errno;
	_exit(write(report, &err, sizeof(err)) < 0 ? 126 : 127);
}

static int spawn_and_wait(char *const *argv, char **env, int input)
{
	pid_t parent = getpid(), child;
	int report[2], status = 0, err = 0;

	if (pipe2(report, O_CLOEXEC | O_NONBLOCK))
		return -errno;
	child = fork();
	if (!child)
		execute(argv, env, input, report[1], parent);
	if (child < 0 || waitpid(child, &status, 0) < 0)
		err = errno;
	else if (read(report[0], &err, sizeof(err)) < 0)
		err = 0;
	close(report[0]);
	close(report[1]);
	return err ? -err : status;
}

static bool is_executable(const char *path)
{
	struct stat st;

	return !stat(path, &st) && S_ISREG(st.st_mode) && !access(path, X_OK);
}

bool work_job_can_run(const char *program)
{
	const char *dirs = getenv("PATH");
	char path[PATH_MAX];

	if (strchr(program, '/'))
		return is_executable(program);
	for (dirs = dirs ? dirs : "/bin:/usr/bin";; dirs++) {
		int len = (int)strcspn(dirs, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, dirs, len ? "/" : "", program);
		if (is_executable(path))
			return true;
		dirs += len;
		if (!*dirs)
			return false;
	}
}

int work_job_run(const struct work_job *job, char *const *argv)
{
	int input = open_value(&job->record), r = input;
	struct buf variables = { 0 };
	char **env;

	put_variables(job, &variables);
	env = new_environment(&variables);
	if (input >= 0) {
		r = env ? spawn_and_wait(argv, env, input) : -ENOMEM;
		close(input);
	}
	free(env);
	buf_fini(&variables);
	return r;
}
