#include "lib/io/page_cache.h"

#include "lib/base/assert.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* cachestat(2), Linux 6.5; Debian 12's headers do not know it. */
#define SYS_CACHESTAT 451
/* A user's programs share a limit of at least 8,192 watches. */
#define WATCHES_MAX 1024U

struct cachestat_range {
	uint64_t off, len;
};

struct cachestat_counts {
	uint64_t nr_cache, nr_dirty, nr_writeback, nr_evicted, nr_recently_evicted;
};

static bool has_pages(int fd, const struct cachestat_range *range, uint64_t page)
{
	char *map = mmap(NULL, range->len, PROT_READ, MAP_PRIVATE, fd, (off_t)range->off);
	unsigned char states[256];
	bool ret = true;

	if (map == MAP_FAILED)
		return false;
	for (uint64_t pos = 0; ret && pos < range->len; pos += sizeof(states) * page) {
		uint64_t len = MIN(range->len - pos, sizeof(states) * page);

		ret = !mincore(map + pos, len, states);
		for (uint64_t i = 0; ret && i < len / page; i++)
			ret = states[i] & 1;
	}
	munmap(map, range->len);
	return ret;
}

/*
 * mincore() is exact but slow, so it only confirms a miss. The fast calls report false ones:
 * cachestat() counts no pages on overlayfs and can skip some inside a large folio, and XFS refuses
 * RWF_NOWAIT while another thread writes to the file.
 */
bool page_cache_has(int fd, uint64_t pos, size_t len)
{
	const uint64_t page = (uint64_t)getpagesize();
	const uint64_t first = pos / page, cnt = (pos + len - 1) / page - first + 1;
	const struct cachestat_range range = { first * page, cnt * page };
	struct cachestat_counts counts;
	const struct iovec byte = { &(char){ 0 }, 1 };

	if (!len)
		return true;
	/* cachestat() also counts pages that are still being read, of which the last comes last. A
	 * dirty page is not among them. */
	if (!syscall(SYS_CACHESTAT, fd, &range, &counts, 0) && counts.nr_cache >= cnt &&
	    (counts.nr_dirty >= cnt ||
	     preadv2(fd, &byte, 1, (off_t)(pos + len - 1), RWF_NOWAIT) >= 0 || errno != EAGAIN))
		return true;
	return has_pages(fd, &range, page);
}

void recent_reads_put(struct recent_reads *all, int fd, uint64_t pos, size_t len)
{
	all->v[all->next++ % ARRAY_CNT(all->v)] = (struct recent_read){ fd, pos, pos + len };
}

bool recent_reads_have(const struct recent_reads *all, int fd, uint64_t pos, size_t len)
{
	for (const struct recent_read *r = all->v; r < all->v + ARRAY_CNT(all->v); r++)
		if (r->fd == fd && r->pos <= pos && pos + len <= r->end)
			return true;
	return false;
}

/* ---- Watches ---- */

bool page_watch_exists(const struct page_watches *w, int fd)
{
	return (size_t)fd < w->fd_cnt && w->ids[fd];
}

void page_watch_end(struct page_watches *w, int fd)
{
	if (!page_watch_exists(w, fd))
		return;
	inotify_rm_watch(w->inotify_fd, w->ids[fd]);
	w->ids[fd] = 0;
	w->cnt--;
}

/* An overflow of the queue has the ID -1, and ends all watches. */
static void end_watches_of(struct page_watches *w, int id)
{
	for (size_t fd = 0; fd < w->fd_cnt; fd++)
		if (id < 0 || w->ids[fd] == id)
			page_watch_end(w, (int)fd);
}

static void read_events(struct page_watches *w)
{
	/* The events of a watched file have no name. */
	struct inotify_event events[64];
	ssize_t len;

	while ((len = read(w->inotify_fd, events, sizeof(events))) > 0)
		for (size_t i = 0; i < (size_t)len / sizeof(*events); i++)
			end_watches_of(w, events[i].wd);
	if (errno != EAGAIN)
		end_watches_of(w, -1);
}

bool page_watch_holds(struct page_watches *w, int fd)
{
	if (page_watch_exists(w, fd))
		read_events(w);
	return page_watch_exists(w, fd);
}

static bool reserve(struct page_watches *w, size_t fd)
{
	const size_t cnt = 2 * fd + 1;
	int *ids;

	if (fd < w->fd_cnt)
		return true;
	if (!w->ids && (w->inotify_fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK)) < 0)
		return false;
	ids = reallocarray(w->ids, cnt, sizeof(*ids));
	if (!ids && !w->ids)
		close(w->inotify_fd);
	if (!ids)
		return false;
	while (w->fd_cnt < cnt)
		ids[w->fd_cnt++] = 0;
	w->ids = ids;
	return true;
}

/* The kernel grants a write lease only to a file's sole opener. An open() between these calls waits
 * for the second one, and raises a signal that is ignored by default. */
static bool is_sole_opener(int fd)
{
	return !fcntl(fd, F_SETSIG, SIGURG) && !fcntl(fd, F_SETLEASE, F_WRLCK) &&
	       !fcntl(fd, F_SETLEASE, F_UNLCK);
}

bool page_watch_begin(struct page_watches *w, int fd)
{
	char path[32];
	int id;

	page_watch_end(w, fd);
	if (w->cnt == WATCHES_MAX || !reserve(w, (size_t)fd))
		return false;
	read_events(w);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	/* The watch comes first, so that no open() falls between it and the lease. */
	id = inotify_add_watch(w->inotify_fd, path, IN_OPEN | IN_ONESHOT);
	if (id <= 0)
		return false;
	w->ids[fd] = id;
	w->cnt++;
	if (!is_sole_opener(fd))
		page_watch_end(w, fd);
	return page_watch_exists(w, fd);
}

void page_watches_fini(struct page_watches *w)
{
	if (w->ids)
		close(w->inotify_fd);
	free(w->ids);
	*w = (struct page_watches){ 0 };
}
