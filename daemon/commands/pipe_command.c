/* Runs the command of `topicfs pipe` on one batch, and collects its output. */
#include "daemon/commands/child.h"
#include "daemon/commands/pipe_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define PIPE_LEN MIB

/* Reads until every writer has closed the pipe. Returns 0, -EMSGSIZE or another errno. */
static int collect(struct pipe *p, int fd)
{
	struct buf *out = &p->output;

	while (out->len <= PIPE_OUTPUT_MAX) {
		ssize_t len;

		/* One more byte is for a missing final newline. */
		if (buf_reserve(out, PIPE_LEN + 1))
			return -ENOMEM;
		len = read(fd, out->data + out->len, PIPE_LEN);
		if (!len)
			return 0;
		if (len < 0 && errno != EAGAIN)
			return -errno;
		out->len += (size_t)MAX(len, (ssize_t)0);
		pipe_input_wait(p, fd, INT64_MAX);
	}
	return -EMSGSIZE;
}

static int wait_for(struct pipe *p, pid_t child, int *ret_status)
{
	struct signalfd_siginfo info;
	pid_t ended;

	while (!(ended = waitpid(child, ret_status, WNOHANG))) {
		pipe_input_wait(p, p->child_fd, INT64_MAX);
		if (read(p->child_fd, &info, sizeof(info)) < 0 && errno != EAGAIN)
			return -errno;
	}
	return ended < 0 ? -errno : 0;
}

static int run(struct pipe *p, struct word input, int error_fd, int *ret_status)
{
	int fds[2], r, waited;
	pid_t child;

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	fcntl(fds[0], F_SETPIPE_SZ, PIPE_LEN);
	fcntl(fds[0], F_SETFL, O_NONBLOCK);
	child = child_start(p->options->argv, environ, input, fds[1], error_fd);
	close(fds[1]);
	r = child < 0 ? child : collect(p, fds[0]);
	close(fds[0]);
	if (child < 0)
		return r;
	if (r)
		kill(-child, SIGKILL);
	waited = wait_for(p, child, ret_status);
	return r ? r : waited;
}

enum pipe_result pipe_run(struct pipe *p, struct word input)
{
	struct buf *out = &p->output;
	struct child_errors *errors = NULL;
	int status = 0, r = child_errors_begin(&errors);
	char text[64];

	buf_reset(out);
	p->is_running = true;
	if (r >= 0) {
		r = run(p, input, r, &status);
		child_errors_end(errors, p->errors);
	}
	if (!status)
		*p->errors = '\0';
	p->is_running = false;
	if (r == -EMSGSIZE) {
		refuse(&p->refusal, r, "the output exceeds %u bytes", (unsigned)PIPE_OUTPUT_MAX);
		return PIPE_BAD;
	}
	if (r) {
		p->has_failed = r != -EAGAIN;
		refuse(&p->refusal, r, "cannot run %.200s: %s", p->options->argv[0], strerror(-r));
		return PIPE_ERROR;
	}
	if (status) {
		child_describe(status, text, sizeof(text));
		refuse(&p->refusal, EINVAL, "%s", text);
		return PIPE_BAD;
	}
	if (out->len && out->data[out->len - 1] != '\n')
		buf_put_u8(out, '\n');
	return PIPE_DONE;
}
