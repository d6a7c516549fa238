/*
 * `topicfs prepare-stop`: repeats the command of that name until the broker reports that it can be
 * stopped. The broker decides (daemon/cluster/cluster_stop.c).
 *
 * A child process makes the calls, because a call on the mount of a hung broker may not even end at
 * SIGKILL. It passes its messages through a pipe, and a NUL for each response.
 */
#include "programs/cli/commands.h"
#include "programs/cli/reach.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define REPEAT_MS 200
/* The command fails if the broker does not respond for this long. */
#define SILENCE_S 30

/* Stores the value of stop= in cluster/controller, and any broker that it waits for. It is empty if
 * the broker has just restarted. */
static bool ask(const struct mount *m, struct refusal *r, char *ret_state, size_t len)
{
	struct buf text = { 0 };
	bool good = mount_write_str(m, "prepare-stop\n", r, "cluster/control") &&
		    mount_read(m, &text, r, "cluster/controller");
	struct word state = text_value(text_first_line(&text), "stop");
	struct word blocker = text_value(text_first_line(&text), "waits_for");

	snprintf(ret_state, len, "%.*s%s%.*s", (int)state.len, state.text,
		 blocker.len ? ", blocked by broker " : "", (int)blocker.len, blocker.text);
	buf_fini(&text);
	return good;
}

static int ask_until_safe(const char *broker, const struct bridge_options *bridge)
{
	char state[64], shown[sizeof(state)] = "";
	struct refusal r = { 0 };
	struct mount m;

	/* ECONNABORTED: the broker process was replaced during the request. */
	for (bool good = reach_broker(&m, broker, bridge, &r); good; poll(NULL, 0, REPEAT_MS)) {
		r = (struct refusal){ 0 };
		good = ask(&m, &r, state, sizeof(state)) || r.err == ECONNABORTED;
		if (!strcmp(state, "safe"))
			return EXIT_SUCCESS;
		fputc('\0', stderr);
		if (*state && strcmp(state, "asking") != 0 && strcmp(state, shown) != 0) {
			fprintf(stderr, "topicfs prepare-stop: waiting: %s\n", state);
			memcpy(shown, state, sizeof(shown));
		}
	}
	fprintf(stderr, "topicfs prepare-stop: %s\n", r.detail);
	return EXIT_FAILURE;
}

/* Prints the child's messages until it exits. Returns false if it falls silent. */
static bool follow_child(int fd)
{
	char byte;

	while (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, SILENCE_S * 1000) > 0) {
		if (read(fd, &byte, 1) != 1)
			return true;
		if (byte)
			fputc(byte, stderr);
	}
	return false;
}

int cmd_prepare_stop(const char *broker, const struct bridge_options *bridge)
{
	pid_t parent = getpid();
	int fds[2], status;
	pid_t child = pipe2(fds, O_CLOEXEC) ? -1 : fork();

	if (child < 0) {
		perror("topicfs prepare-stop: cannot start a process");
		return EXIT_FAILURE;
	}
	/* A reader of the parent's output must not wait for the child. */
	if (!child)
		_exit(prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
		      dup2(fds[1], STDOUT_FILENO) < 0 || dup2(fds[1], STDERR_FILENO) < 0 ||
		      ask_until_safe(broker, bridge));
	close(fds[1]);
	if (follow_child(fds[0]))
		return waitpid(child, &status, 0) != child || status ? EXIT_FAILURE : EXIT_SUCCESS;
	kill(child, SIGKILL);
	fprintf(stderr, "topicfs prepare-stop: the broker has not responded for %d s; giving up\n",
		SILENCE_S);
	return EXIT_FAILURE;
}
