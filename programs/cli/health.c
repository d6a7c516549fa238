/*
 * `topicfs health`: prints the file of that name, and exits with the status of a Nagios plugin.
 *
 * A child process makes the calls. A call on the mount of a suspended broker may not even end at
 * SIGKILL, and would keep a process with several threads from exiting.
 */
#include "lib/base/clock.h"
#include "lib/base/rfc3339.h"
#include "programs/cli/commands.h"
#include "programs/cli/find_mount.h"
#include "programs/cli/reach.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { HEALTHY, WARNING, CRITICAL };

/* Replaces the text with a problem that no broker can report. broker is NULL for gateways. */
static void put_unreachable(struct buf *out, const char *broker, const char *cause)
{
	char now[RFC3339_LEN + 1], text[SENTENCE_MAX];

	rfc3339_encode(clock_read_ms(CLOCK_REALTIME), now);
	sentence_refuse(text, "%s", cause);
	buf_reset(out);
	buf_put_str(out, "critical broker-unreachable ");
	for (const uint8_t *c = (const uint8_t *)(broker && *broker ? broker : "-"); *c; c++)
		buf_printf(out, *c <= ' ' || *c == '%' || *c >= 0x7f ? "%%%02X" : "%c", *c);
	buf_printf(out,
		   " since=%.19sZ: %s; check the %s, and that the broker runs, as `topicfs broker "
		   "--dir DIR` "
		   "or in `systemctl status topicfs`\n",
		   now, text, broker ? "path" : "URL and the login");
}

/* Runs in the child. A NUL marks the end of the text, because the child may die before it. */
static void read_health(const char *broker, const struct bridge_options *bridge, int fd)
{
	struct refusal r = { 0 };
	struct buf text = { 0 };
	struct mount m;

	/* A reader of the parent's output must not wait for this process. */
	for (int i = 0, null = open("/dev/null", O_RDWR | O_CLOEXEC); i <= STDERR_FILENO; i++)
		if (i != fd)
			dup2(null, i);
	if (!reach_broker(&m, broker, bridge, &r) || !mount_answers(&m, &r) ||
	    !mount_read(&m, &text, &r, "health"))
		put_unreachable(&text, broker, r.detail);
	buf_put_u8(&text, 0);
	_exit(buf_err(&text) || write(fd, text.data, text.len) < 0);
}

/* Returns NULL, or why the text is incomplete. */
static const char *collect(int fd, uint32_t timeout_ms, struct buf *text)
{
	int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) + timeout_ms;
	char piece[16384];

	while (!text->len || text->data[text->len - 1]) {
		int ready = poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1,
				 (int)MAX(0, end_ms - clock_read_ms(CLOCK_MONOTONIC)));
		ssize_t len = ready > 0 ? read(fd, piece, sizeof(piece)) : -1;

		if (!ready)
			return "the broker does not respond, so it may be suspended or overloaded";
		if (len <= 0)
			return "the process that asks the broker has failed";
		buf_put(text, piece, (size_t)len);
		if (buf_err(text))
			return "out of memory";
	}
	text->len--;
	return NULL;
}

static const char *ask(const char *broker, const struct bridge_options *bridge, uint32_t timeout_ms,
		       struct buf *text)
{
	const char *fault;
	pid_t child;
	int fds[2];

	if (pipe2(fds, O_CLOEXEC))
		return strerror(errno);
	child = fork();
	if (!child)
		read_health(broker, bridge, fds[1]);
	close(fds[1]);
	fault = child < 0 ? "cannot start a process" : collect(fds[0], timeout_ms, text);
	close(fds[0]);
	if (child > 0 && fault)
		kill(child, SIGKILL);
	else if (child > 0)
		waitpid(child, NULL, 0);
	return fault;
}

/* A broker takes up to two seconds to ask the others, and Nagios waits for ten. */
#define HEALTH_TIMEOUT_MS 5000

/* A gateway that hangs must leave time for the next one. */
static uint32_t default_timeout_ms(const char *urls)
{
	uint32_t cnt = 0;

	for (; urls && (urls = strstr(urls, "://")); urls++)
		cnt++;
	return MAX(cnt, 1) * HEALTH_TIMEOUT_MS;
}

int cmd_health(const char *broker, const struct bridge_options *bridge, uint32_t timeout_ms,
	       bool prints_ok)
{
	struct buf text = { 0 };
	char found[PATH_MAX] = "";
	const char *fault = broker ? NULL : find_mount(bridge, found, sizeof(found));
	int status = HEALTHY;

	if (!broker && (fault || *found))
		broker = fault ? "" : found;
	if (!timeout_ms)
		timeout_ms = default_timeout_ms(broker ? NULL : bridge_urls(bridge));
	fault = fault ?: ask(broker, bridge, timeout_ms, &text);
	if (fault)
		put_unreachable(&text, broker, fault);
	/* The worst problem comes first. */
	if (text.len)
		status = *text.data == 'w' ? WARNING : CRITICAL;
	else if (prints_ok)
		buf_put_str(&text, "ok: no problems\n");
	if (buf_err(&text) || (text.len && !fwrite(text.data, text.len, 1, stdout)) ||
	    fflush(stdout))
		status = CRITICAL;
	buf_fini(&text);
	return status;
}
