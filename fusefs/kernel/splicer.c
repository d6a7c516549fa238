#include "fusefs/kernel/splicer.h"

#include "replication/read/part_bytes.h"

#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>

void splicer_fini(struct splicer *s)
{
	if (s->cap) {
		close(s->fds[0]);
		close(s->fds[1]);
	}
	s->cap = 0;
}

/* The kernel takes a reply only in one piece. Without privileges, a pipe holds at most 1 MiB. */
static bool reserve(struct splicer *s, size_t len)
{
	int cap;

	if (!s->cap && pipe2(s->fds, O_CLOEXEC | O_NONBLOCK))
		return false;
	s->cap = s->cap ?: 1;
	cap = len > s->cap ? fcntl(s->fds[0], F_SETPIPE_SZ, (int)len) : 0;
	if (cap > 0)
		s->cap = (size_t)cap;
	return cap >= 0;
}

static bool put_extent(struct splicer *s, const struct part_bytes *e)
{
	loff_t pos = (loff_t)e->file_pos;

	for (size_t left = e->len; left;) {
		const ssize_t n = splice(e->os_fd, &pos, s->fds[1], NULL, left, SPLICE_F_NONBLOCK);

		if (n <= 0)
			return false;
		left -= (size_t)n;
	}
	return true;
}

bool splicer_reply(struct splicer *s, int device, uint64_t id, const struct part_bytes *extents,
		   unsigned cnt, size_t len)
{
	struct fuse_out_header head = { .len = (uint32_t)(sizeof(head) + len), .unique = id };
	const struct iovec iov = { &head, sizeof(head) };
	bool is_good;

	/* A pipe counts in pages, and the header and each extent may use only part of one. */
	if (!reserve(s, head.len + (cnt + 2) * (size_t)getpagesize()))
		return false;
	is_good = vmsplice(s->fds[1], &iov, 1, SPLICE_F_NONBLOCK) == sizeof(head);
	for (unsigned i = 0; is_good && i < cnt; i++)
		is_good = put_extent(s, &extents[i]);
	if (is_good && splice(s->fds[0], NULL, device, NULL, head.len, 0) == head.len)
		return true;
	/* The pipe may hold a part of this reply. */
	splicer_fini(s);
	return false;
}
