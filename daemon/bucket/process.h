/*
 * The topicfs-bucket process of one client. It starts with the first connection, and again with the
 * first connection after it has died. It exits when its control socket closes, so it never outlives
 * the client's process.
 */
#ifndef TOPICFS_BUCKET_PROCESS_H
#define TOPICFS_BUCKET_PROCESS_H

#include "shared/bucket/message.h"
#include "shared/bucket/settings.h"

#include <pthread.h>

struct bucket_process {
	struct bucket_settings settings;
	pthread_mutex_t lock;
	pid_t pid;   /* guarded by lock; 0 if it is not running */
	int control; /* guarded by lock; valid while pid is set */
};

void bucket_process_init(struct bucket_process *p, const struct bucket_settings *settings);
/* Ends the process. No other thread may use p any more. */
void bucket_process_fini(struct bucket_process *p);
/* Returns a new connection, or a negative errno with a message. Any thread may call it. */
MUST_CHECK int bucket_process_connect(struct bucket_process *p, char ret_why[BUCKET_WHY_LEN]);

#endif
