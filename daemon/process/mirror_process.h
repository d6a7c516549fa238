/* Runs the topicfs-mirror processes of a broker. Each one exits when its socket closes. */
#ifndef TOPICFS_DAEMON_MIRROR_PROCESS_H
#define TOPICFS_DAEMON_MIRROR_PROCESS_H

#include "daemon/mirrors/mirrors.h"

struct mirror_processes {
	struct mirror_transport transport;
	int epoll_fd;	  /* readable while a process has sent something; -1 before the first one */
	struct buf dying; /* the IDs of processes that were killed, and not collected yet */
};

void mirror_processes_init(struct mirror_processes *all);
/* Collects the processes that have exited. */
void mirror_processes_collect(struct mirror_processes *all);
/* All processes must have been closed. Waits until they have exited. */
void mirror_processes_fini(struct mirror_processes *all);

#endif
