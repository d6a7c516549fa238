#include "programs/http/consume/feed.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>

#include "lib/base/clock.h"

/* Quiet streams use a small buffer. Each read that fills the buffer makes the next read four times
 * as large. */
#define READ_MIN 4096
#define READ_MAX (256 * 1024)

bool feed_open(struct feed *f, const struct mount *m, const char *topic, const char *name,
	       bool is_decoded, struct refusal *r)
{
	const int flags = O_RDONLY | (strstr(name, "..") ? 0 : O_NONBLOCK);

	*f = (struct feed){ .file = mount_file_open(m, flags, r, "topics/%s/%s.json%s", topic, name,
						    is_decoded ? "l" : "") };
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
	f->is_drained = !len || len == -EAGAIN;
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

enum wait_end feeds_wait(struct feed *feeds, unsigned cnt, int client_fd, int quit_fd,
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
		p[i + 2] = (struct pollfd){ .fd = mount_file_poll_fd(feeds[i].file),
					    .events = POLLIN };
	while ((left_ms = deadline_ms - clock_read_ms(CLOCK_MONOTONIC)) > 0) {
		int ready = poll(p, cnt + 2, (int)MIN(left_ms, INT_MAX));

		if (ready <= 0)
			continue;
		end = p[0].revents || p[1].revents ? WAIT_GONE : WAIT_READY;
		for (unsigned i = 0; i < cnt; i++)
			feeds[i].is_drained &= !p[i + 2].revents;
		break;
	}
	if (p != few)
		free(p);
	return end;
}
