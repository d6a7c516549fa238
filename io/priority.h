/* Scheduling for threads that do bulk work, such as compressing and copying objects. */
#ifndef TOPICFS_IO_PRIORITY_H
#define TOPICFS_IO_PRIORITY_H

/* Lets other threads preempt the calling one as soon as they wake up. It still gets a share of a
 * busy machine. The threads that it starts inherit this. Best effort. */
void priority_lower(void);

#endif
