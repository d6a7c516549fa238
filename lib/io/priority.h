/* The scheduling of helper threads. */
#ifndef TOPICFS_IO_PRIORITY_H
#define TOPICFS_IO_PRIORITY_H

enum priority {
	PRIORITY_NORMAL,
	/* A normal share of the CPU time, but a thread that wakes up usually goes first. */
	PRIORITY_BATCH,
	/* The same with a much smaller share. */
	PRIORITY_BACKGROUND,
};

/* Applies to the calling thread, and to the threads and processes that it starts later. It cannot
 * be undone without privileges. Failures are ignored. */
void priority_lower(enum priority to);

#endif
