#include "programs/cli/child.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* A service manager may signal a command a moment before its worker. */
#define STOP_SKEW_MS 1000

sigset_t child_stop_signals(void)
{
	struct sigaction hangup;
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	if (!sigaction(SIGHUP, NULL, &hangup) && hangup.sa_handler != SIG_IGN)
		sigaddset(&signals, SIGHUP);
	return signals;
}

static bool has_stop_signal(void)
{
	const sigset_t signals = child_stop_signals();
	sigset_t pending;

	return !sigpending(&pending) && !sigandset(&pending, &pending, &signals) &&
	       !sigisemptyset(&pending);
}

void child_await_stop_signal(void)
{
	const sigset_t signals = child_stop_signals();
	struct pollfd p = { signalfd(-1, &signals, SFD_CLOEXEC), POLLIN, 0 };

	while (!has_stop_signal())
		poll(&p, 1, p.fd < 0 ? STOP_SKEW_MS / 10 : -1);
	if (p.fd >= 0)
		close(p.fd);
}

bool child_was_stopped(int status, int stop_fd)
{
	const int number = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;

	return has_stop_signal() || poll(&(struct pollfd){ stop_fd, POLLIN, 0 }, 1,
					 number == SIGTERM ? STOP_SKEW_MS : 0) > 0;
}

int child_open_input(struct word input)
{
	int fd = memfd_create("input", MFD_CLOEXEC);

	for (size_t pos = 0; fd >= 0 && pos < input.len;) {
		ssize_t done = pwrite(fd, input.text + pos, input.len - pos, (off_t)pos);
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
[[noreturn]] static void execute(char *const *argv, char *const *env, int input, int output,
				 int error, int report, pid_t parent)
{
	sigset_t none;
	int err;

	sigemptyset(&none);
	if (!setpgid(0, 0) && !prctl(PR_SET_PDEATHSIG, SIGTERM) && getppid() == parent &&
	    dup2(input, STDIN_FILENO) >= 0 && (output < 0 || dup2(output, STDOUT_FILENO) >= 0) &&
	    dup2(error, STDERR_FILENO) >= 0 && !sigprocmask(SIG_SETMASK, &none, NULL))
		execvpe(argv[0], argv, env);
	err = errno;
	_exit(write(report, &err, sizeof(err)) < 0 ? 126 : 127);
}

pid_t child_spawn(char *const *argv, char *const *env, int input, int output, int error)
{
	pid_t parent = getpid(), child;
	int report[2], err;

	if (pipe2(report, O_CLOEXEC))
		return -errno;
	child = fork();
	if (!child)
		execute(argv, env, input, output, error, report[1], parent);
	err = child < 0 ? errno : 0;
	close(report[1]);
	if (!err && read(report[0], &err, sizeof(err)) > 0)
		waitpid(child, NULL, 0);
	close(report[0]);
	return err ? -err : child;
}

void child_describe(int status, char *ret_text, size_t len)
{
	if (WIFEXITED(status))
		snprintf(ret_text, len, "exit status %d", WEXITSTATUS(status));
	else
		snprintf(ret_text, len, "killed by signal %d", WTERMSIG(status));
}

static bool is_executable(const char *path)
{
	struct stat st;

	return !stat(path, &st) && S_ISREG(st.st_mode) && !access(path, X_OK);
}

static bool find_program(const char *program, char path[PATH_MAX])
{
	const char *dirs = getenv("PATH");

	if (strchr(program, '/'))
		return snprintf(path, PATH_MAX, "%s", program) < PATH_MAX && is_executable(path);
	for (dirs = dirs ? dirs : "/bin:/usr/bin";; dirs++) {
		int len = (int)strcspn(dirs, ":");

		snprintf(path, PATH_MAX, "%.*s%s%s", len, dirs, len ? "/" : "", program);
		if (is_executable(path))
			return true;
		dirs += len;
		if (!*dirs)
			return false;
	}
}

/* Whether a carriage return ends the name of a script's interpreter. One after an option is left to
 * the interpreter, because some accept it. */
static bool has_crlf_interpreter(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	char line[256] = "", *rest;
	const char *name;
	ssize_t len;

	if (fd < 0)
		return false;
	len = read(fd, line, sizeof(line) - 1);
	close(fd);
	if (len < 2 || strncmp(line, "#!", 2) != 0)
		return false;
	line[strcspn(line, "\n")] = '\0';
	name = strtok_r(line + 2, " \t", &rest);
	if (name && !strcmp(name, "/usr/bin/env"))
		name = strtok_r(NULL, " \t", &rest);
	return name && *name != '-' && name[strlen(name) - 1] == '\r';
}

bool child_can_run(const char *program, struct refusal *r)
{
	char path[PATH_MAX];

	if (!find_program(program, path))
		return refuse(r, ENOENT, "cannot run %s: there is no such executable file",
			      program);
	return !has_crlf_interpreter(path) ||
	       refuse(r, ENOENT, "cannot run %s: its first line ends with CRLF; convert it to LF",
		      program);
}
