#include "programs/cli/child_errors.h"

#include "lib/base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define READ_LEN 16384
/* The longest form of one character. */
#define ESCAPE_LEN 4U

struct child_errors {
	int read_fd, write_fd;
	pthread_mutex_t lock; /* guards reading from the pipe, and the fields below */
	unsigned refs;
	uint8_t tail[CHILD_ERRORS_LEN];
	size_t tail_len;
};

static void write_all(const uint8_t *data, size_t len)
{
	while (len) {
		ssize_t done = write(STDERR_FILENO, data, len);

		if (done < 0 && errno != EAGAIN && errno != EINTR)
			return;
		if (done < 0) {
			poll(&(struct pollfd){ STDERR_FILENO, POLLOUT, 0 }, 1, -1);
			continue;
		}
		data += done;
		len -= (size_t)done;
	}
}

/* Returns the result of one read. */
static ssize_t pass_on(struct child_errors *e)
{
	uint8_t data[READ_LEN];
	// NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): the pipe does not block.
	ssize_t len = read(e->read_fd, data, sizeof(data));
	size_t new_len, old_len;

	if (len <= 0)
		return len;
	write_all(data, (size_t)len);
	new_len = MIN((size_t)len, sizeof(e->tail));
	old_len = MIN(e->tail_len, sizeof(e->tail) - new_len);
	memmove(e->tail, e->tail + e->tail_len - old_len, old_len);
	memcpy(e->tail + old_len, data + len - new_len, new_len);
	e->tail_len = old_len + new_len;
	return len;
}

static void unlock_and_unref(struct child_errors *e)
{
	bool is_last = !--e->refs;

	pthread_mutex_unlock(&e->lock);
	if (!is_last)
		return;
	close(e->read_fd);
	free(e);
}

static void *relay(void *errors)
{
	struct child_errors *e = errors;

	for (;;) {
		poll(&(struct pollfd){ e->read_fd, POLLIN, 0 }, 1, -1);
		pthread_mutex_lock(&e->lock);
		if (!pass_on(e))
			break;
		pthread_mutex_unlock(&e->lock);
	}
	unlock_and_unref(e);
	return NULL;
}

int child_errors_begin(struct child_errors **ret)
{
	struct child_errors *e = malloc(sizeof(*e));
	pthread_t thread;
	int fds[2], err;

	if (!e)
		return -ENOMEM;
	if (pipe2(fds, O_CLOEXEC)) {
		err = errno;
		free(e);
		return -err;
	}
	fcntl(fds[0], F_SETFL, O_NONBLOCK);
	*e = (struct child_errors){ fds[0], fds[1], PTHREAD_MUTEX_INITIALIZER, .refs = 2 };
	err = pthread_create(&thread, NULL, relay, e);
	if (err) {
		close(fds[0]);
		close(fds[1]);
		free(e);
		return -err;
	}
	pthread_detach(thread);
	*ret = e;
	return fds[1];
}

/* Converts bytes to text, with single spaces for whitespace. Returns the length of the text. */
static size_t escape(const uint8_t *data, size_t len, char *out)
{
	size_t out_len = 0;

	for (size_t pos = 0, n; pos < len; pos += MAX(n, (size_t)1)) {
		uint8_t c = data[pos];

		n = utf8_char_len(data + pos, len - pos);
		/* C2 80 to C2 9F are control characters too. */
		if (n == 2 && c == 0xc2 && data[pos + 1] < 0xa0)
			n = 0;
		if (c == ' ' || (c >= '\t' && c <= '\r')) {
			if (out_len && out[out_len - 1] != ' ')
				out[out_len++] = ' ';
		} else if (!n || c < ' ' || c == 0x7f) {
			out_len += (size_t)snprintf(out + out_len, ESCAPE_LEN + 1, "\\x%02x", c);
		} else {
			memcpy(out + out_len, data + pos, n);
			out_len += n;
		}
	}
	return out_len - (out_len && out[out_len - 1] == ' ');
}

/* The command has left a process that has the pipe open, and that may outlive this one. Without a
 * reader, its next write would raise SIGPIPE. */
static void leave_reader(int fd)
{
	uint8_t data[READ_LEN];
	pid_t child = fork();
	sigset_t none;

	if (child > 0)
		waitpid(child, NULL, 0);
	if (child)
		return;
	if (fork() || dup2(fd, STDIN_FILENO) < 0)
		_exit(0);
	close(STDOUT_FILENO);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	// NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): this is a new process.
	for (ssize_t len; (len = read(STDIN_FILENO, data, sizeof(data)));) {
		if (len > 0)
			write_all(data, (size_t)len);
		else
			poll(&(struct pollfd){ STDIN_FILENO, POLLIN, 0 }, 1, -1);
	}
	_exit(0);
}

void child_errors_end(struct child_errors *e, char ret_text[CHILD_ERRORS_LEN])
{
	char text[ESCAPE_LEN * CHILD_ERRORS_LEN + 1];
	size_t len, from = 0;
	int left = 0;

	close(e->write_fd);
	pthread_mutex_lock(&e->lock);
	/* Another process may keep writing, so read only what is there now. */
	ioctl(e->read_fd, FIONREAD, &left);
	for (ssize_t done; left > 0 && (done = pass_on(e)) > 0;)
		left -= (int)done;
	while (e->tail_len == sizeof(e->tail) && from < 3 && (e->tail[from] & 0xc0) == 0x80)
		from++;
	len = escape(e->tail + from, e->tail_len - from, text);
	if (!poll(&(struct pollfd){ e->read_fd, 0, 0 }, 1, 0))
		leave_reader(e->read_fd);
	unlock_and_unref(e);
	text[len] = '\0';
	from = len < CHILD_ERRORS_LEN ? 0 : len - CHILD_ERRORS_LEN + 1;
	while ((text[from] & 0xc0) == 0x80)
		from++;
	memcpy(ret_text, text + from, len - from + 1);
}
