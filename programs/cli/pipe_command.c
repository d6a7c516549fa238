/* Runs the command of `topicfs pipe` on one batch, and collects its output. */
#include "programs/cli/child.h"
#include "programs/cli/pipe_impl.h"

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

static int run(struct pipe *p, int input_fd, int error_fd, int *ret_status)
{
	int fds[2], r, waited;
	pid_t child;

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	fcntl(fds[0], F_SETPIPE_SZ, PIPE_LEN);
	fcntl(fds[0], F_SETFL, O_NONBLOCK);
	child = child_spawn(p->options->argv, environ, input_fd, fds[1], error_fd);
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

static int run_sink(struct pipe *p, int input_fd, int error_fd, int *ret_status)
{
	const pid_t child = child_spawn(p->options->argv, environ, input_fd, -1, error_fd);

	return child < 0 ? child : wait_for(p, child, ret_status);
}

/* *ret_is_read tells whether the batch counts as read. If not, p->refusal has the reason. */
static int run_on(struct pipe *p, struct word input, int error_fd, int *ret_status,
		  bool *ret_is_read)
{
	const struct pipe_options *o = p->options;
	int fd = batch_open_input(input), r;

	if (fd < 0)
		return fd;
	r = (o->to ? run : run_sink)(p, fd, error_fd, ret_status);
	*ret_is_read = o->allows_unread || batch_was_read(fd, input.len, o->argv[0], &p->refusal);
	close(fd);
	return r;
}

enum pipe_result pipe_run(struct pipe *p, struct word input)
{
	struct buf *out = &p->output;
	struct child_errors *errors = NULL;
	int status = 0, r = child_errors_begin(&errors);
	bool is_read = false;
	char text[64];

	buf_reset(out);
	p->is_running = true;
	if (r >= 0) {
		r = run_on(p, input, r, &status, &is_read);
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
	if (status && child_was_stopped(status, p->stop_fd)) {
		p->is_stopped = true;
		return PIPE_AGAIN;
	}
	if (status) {
		child_describe(status, text, sizeof(text));
		refuse(&p->refusal, EINVAL, "%s", text);
		return PIPE_BAD;
	}
	/* The command is at fault, so no record may become a dead letter. */
	if (!is_read) {
		p->has_failed = true;
		return PIPE_ERROR;
	}
	if (out->len && out->data[out->len - 1] != '\n')
		buf_put_u8(out, '\n');
	return PIPE_DONE;
}
