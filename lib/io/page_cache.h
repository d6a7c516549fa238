/*
 * Tells whether a file's bytes are in the page cache, and whether they have stayed there.
 *
 * The kernel does not report the second, but an evicted page returns only if a process loads it. A
 * *watched* file had no other open descriptor when its watch began, and inotify reports every later
 * one. The owner reports the misses of its own descriptor. While neither has happened, each cached
 * page that was written during the watch still has the bytes that the owner wrote.
 */
#ifndef TOPICFS_IO_PAGE_CACHE_H
#define TOPICFS_IO_PAGE_CACHE_H

#include <stddef.h>
#include <stdint.h>

struct page_watches {
	int inotify_fd; /* valid once `ids` is set */
	int *ids;	/* the inotify watch of each descriptor, or 0 */
	size_t fd_cnt, cnt;
};

/* Whether a read of these bytes would not need the device. It loads nothing. */
bool page_cache_has(int fd, uint64_t pos, size_t len);

/* The ranges that were last prefetched. A file system with its own cache, such as ZFS, has them in
 * memory although page_cache_has() denies that. */
struct recent_reads {
	struct recent_read {
		int fd;
		uint64_t pos, end;
	} v[64];
	unsigned next;
};

void recent_reads_put(struct recent_reads *all, int fd, uint64_t pos, size_t len);
bool recent_reads_have(const struct recent_reads *all, int fd, uint64_t pos, size_t len);

/* The file must be shorter than a page, or an earlier read could have left a mark at which a later
 * one starts to read ahead, unnoticed. Returns false if the file cannot be watched, for example
 * because another program has it open. */
bool page_watch_begin(struct page_watches *w, int fd);
/* Call it before closing the descriptor, and whenever a call may load a page through it. */
void page_watch_end(struct page_watches *w, int fd);
/* This costs no system call, and can be true although another program has opened the file. */
bool page_watch_exists(const struct page_watches *w, int fd);
bool page_watch_holds(struct page_watches *w, int fd);
void page_watches_fini(struct page_watches *w);

#endif
