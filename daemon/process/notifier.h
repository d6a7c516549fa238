/*
 * topicfs-notify, the child process that raises inotify events (fusefs/watch/watch.h). A thread
 * that waits for its own mount could keep a killed broker from exiting, so this is a process, and
 * it has none of the broker's descriptors. It starts at the first event.
 */
#ifndef TOPICFS_DAEMON_NOTIFIER_H
#define TOPICFS_DAEMON_NOTIFIER_H

#include "fusefs/watch/watch.h"

#include <limits.h>

/* `topicfs` runs notifier_main() if its arguments are this word and the mount point. */
#define NOTIFIER_ARGUMENT "--notify-watchers"

struct notifier {
	struct watch_notifier base;
	const char *mount; /* borrowed */
	char program[PATH_MAX];
	int fd; /* the socket to the process, while it runs */
};

void notifier_prepare(struct notifier *n, const char *mount);
/* Also calls watch_start(), and logs its error. */
MUST_CHECK int notifier_init(struct notifier *n, struct fs *fs, const char *mount);
/* Ends the process. Accepts a zeroed struct. */
void notifier_stop(struct notifier *n);
int notifier_main(const char *mount);

#endif
