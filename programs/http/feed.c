#include "programs/http/feed.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* Quiet streams use a small buffer. Each read that fills the buffer makes the next read four times
 * as large. */
#define READ_MIN 4096
#define READ_MAX (256 * 1024)

bool feed_open_path(struct feed *f, const struct mount *m, int flags, const char *path,
		    struct refusal *r)
{
	*f = (struct feed){ .file = mount_file_open(m, flags | O_NONBLOCK, r, "%s", path) };
	return f->file;
}

bool feed_open(struct feed *f, const struct mount *m, const char *topic, const char *name,
	       bool is_decoded, struct refusal *r)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "topics/%s/%s.json%s", topic, name, is_decoded ? "l" : "");
	if (!strstr(name, ".."))
		return feed_open_path(f, m, O_RDONLY, path, r);
	*f = (struct feed){ .file = mount_file_open(m, O_RDONLY, r, "%s", path) };
	return f->file;
}

void feed_close(struct feed *f)
{
	mount_file_close(f->file);
	buf_fini(&f->buf);
	*f = (struct feed){ 0 };
}

/* Reads more data. Returns FEED_LINE if the buffer has grown. */
static enum feed_got read_more(struct feed *f, struct refusal *r)
{
	ssize_t len;

	buf_consume(&f->buf, f->pos);
	f->pos = 0;
	f->read_bytes = MIN(MAX(f->read_bytes, READ_MIN), READ_MAX);
	do
		len = mount_file_read(f->file, &f->buf, f->read_bytes, r);
	while (len == -EINTR);
	if (len > 0) {
		if ((size_t)len == f->read_bytes)
			f->read_bytes *= 4;
		return FEED_LINE;
	}
	if (len < 0 && len != -EAGAIN)
		return FEED_FAILED;
	/* Thousands of streams may be idle, so do not keep empty buffers. */
	if (!f->buf.len)
		buf_fini(&f->buf);
	f->read_bytes = 0;
	return FEED_NOTHING;
}

enum feed_got feed_next(struct feed *f, struct refusal *r, const char **ret_line, size_t *ret_len)
{
	size_t seen = 0; /* unconsumed bytes already searched for a newline */

	for (;;) {
		const char *begin = (const char *)f->buf.data + f->pos, *end = NULL;
		size_t left = f->buf.len - f->pos;
		enum feed_got got;

		if (left > seen)
			end = memchr(begin + seen, '\n', left - seen);
		if (end) {
			*ret_line = begin;
			*ret_len = (size_t)(end - begin);
			f->pos += *ret_len + 1;
			return FEED_LINE;
		}
		seen = left;
		got = read_more(f, r);
		if (got != FEED_LINE)
			return got;
	}
}

bool feed_is_deleted(const struct feed *f)
{
	return mount_file_size(f->file, NULL) == -ESTALE;
}

bool feed_is_disconnected(const struct refusal *r)
{
	return r->err == ENOTCONN || r->err == ECONNABORTED;
}

int64_t wait_now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

enum wait_end wait_readable(const int *fds, unsigned cnt, int client_fd, int quit_fd,
			    int64_t deadline_ms)
{
	struct pollfd few[8], *p = cnt + 2 > ARRAY_CNT(few) ? calloc(cnt + 2, sizeof(*p)) : few;
	enum wait_end end = WAIT_TIMEOUT;
	int64_t left_ms;

	if (!p)
		return WAIT_GONE;
	p[0] = (struct pollfd){ .fd = client_fd, .events = POLLRDHUP };
	p[1] = (struct pollfd){ .fd = quit_fd, .events = POLLIN };
	for (unsigned i = 0; i < cnt; i++)
		p[i + 2] = (struct pollfd){ .fd = fds[i], .events = POLLIN };
	while ((left_ms = deadline_ms - wait_now_ms()) > 0) {
		int ready = poll(p, cnt + 2, (int)MIN(left_ms, INT_MAX));

		if (ready <= 0)
			continue;
		end = p[0].revents || p[1].revents ? WAIT_GONE : WAIT_READY;
		break;
	}
	if (p != few)
		free(p);
	return end;
}

enum wait_end feeds_wait(struct feed *feeds, unsigned cnt, int client_fd, int quit_fd,
			 int64_t deadline_ms)
{
	int few[16] = { 0 }, *fds = cnt > ARRAY_CNT(few) ? calloc(cnt, sizeof(*fds)) : few;
	enum wait_end end;

	if (!fds)
		return WAIT_GONE;
	for (unsigned i = 0; i < cnt; i++)
		fds[i] = mount_file_poll_fd(feeds[i].file);
	end = wait_readable(fds, cnt, client_fd, quit_fd, deadline_ms);
	if (fds != few)
		free(fds);
	return end;
}
