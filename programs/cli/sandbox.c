/* The first process of `topicfs sandbox`; see sandbox.h. */
#include "programs/cli/sandbox.h"

#include "daemon/process/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* As for env(1). */
enum { EXIT_SANDBOX = 125, EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };

static const int forwarded[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM };

static int fail(const char *what, int status)
{
	fprintf(stderr, "topicfs sandbox: %s: %s\n", what, strerror(errno));
	return status;
}

/* Runs in the child. Returns only on failure. */
static int exec_command(char **argv, const struct sandbox_places *p)
{
	char *shell[] = { getenv("SHELL"), NULL };
	const char *const logins[] = { BRIDGE_LOGIN_VARIABLES };

	/* A login in the environment belongs to another cluster. */
	for (size_t i = 0; i < ARRAY_CNT(logins); i++)
		unsetenv(logins[i]);
	if (setenv("TOPICFS_TOKEN_FILE", p->token_file, 1) ||
	    setenv("KAFKA_BOOTSTRAP_SERVERS", p->kafka, 1) || setenv("TOPICFS_URL", p->url, 1) ||
	    setenv("SCHEMA_REGISTRY_URL", p->url, 1) || setenv("TOPICFS_DATA", p->data, 1) ||
	    (*p->mount ? setenv("TOPICFS_MOUNT", p->mount, 1) : unsetenv("TOPICFS_MOUNT")))
		return fail("setenv", EXIT_SANDBOX);
	if (!*argv) {
		*shell = *shell && **shell ? *shell : "/bin/sh";
		argv = shell;
		fprintf(stderr,
			"KAFKA_BOOTSTRAP_SERVERS=%s\nTOPICFS_URL=%s\n%s=%s\n"
			"The broker and its records are deleted when this shell exits.\n",
			p->kafka, p->url, *p->mount ? "TOPICFS_MOUNT" : "TOPICFS_DATA",
			*p->mount ? p->mount : p->data);
	}
	execvp(*argv, argv);
	return fail(*argv, errno == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

/* A shell has its own process group. If it suspends itself, this process must stop too, or the
 * outer shell would not take back the terminal. */
static bool has_ended(pid_t pid, int *ret_status)
{
	if (waitpid(pid, ret_status, WNOHANG | WUNTRACED) != pid)
		return false;
	if (!WIFSTOPPED(*ret_status))
		return true;
	if (getpgid(pid) != getpgrp()) {
		raise(SIGSTOP);
		kill(pid, SIGCONT);
	}
	return false;
}

/* Returns the command's wait status. The signals stay blocked, so none interrupts the cleanup. */
static int run_command(char **argv, const struct sandbox_places *places)
{
	pid_t parent = getpid(), pid;
	sigset_t set, old;
	int status;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	for (size_t i = 0; i < ARRAY_CNT(forwarded); i++)
		sigaddset(&set, forwarded[i]);
	sigprocmask(SIG_BLOCK, &set, &old);
	pid = fork();
	if (pid < 0)
		return W_EXITCODE(fail("fork", EXIT_SANDBOX), 0);
	if (!pid) {
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
		    sigprocmask(SIG_SETMASK, &old, NULL))
			_exit(EXIT_SANDBOX);
		_exit(exec_command(argv, places));
	}
	while (!has_ended(pid, &status)) {
		siginfo_t info;
		int number = sigwaitinfo(&set, &info);

		/* A terminal sends Ctrl-C and Ctrl-\ to the command too. */
		if (number > 0 && number != SIGCHLD &&
		    (info.si_code != SI_KERNEL || (number != SIGINT && number != SIGQUIT)))
			kill(pid, number);
	}
	return status;
}

int cmd_sandbox(const struct sandbox_options *o)
{
	int fds[2], status = W_EXITCODE(EXIT_SANDBOX, 0);
	struct sandbox_places places;
	pid_t keeper;

	/* The socket must not take the place of a closed standard stream. */
	for (int fd = 0; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR | O_CLOEXEC) < 0)
			return EXIT_SANDBOX;
	if (sigaction(SIGCHLD, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL) ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds))
		return fail("socketpair", EXIT_SANDBOX);
	keeper = fork();
	if (keeper < 0)
		return fail("fork", EXIT_SANDBOX);
	if (!keeper) {
		close(fds[0]);
		_exit(!sandbox_keep(o, fds[1]));
	}
	close(fds[1]);
	if (recv(fds[0], &places, sizeof(places), 0) == sizeof(places))
		status = run_command(o->argv, &places);
	close(fds[0]);
	waitpid(keeper, NULL, 0);
	return supervisor_mirror_exit(status);
}
