/*
 * Communication with the service manager. See sd_notify(3) and sd_listen_fds(3).
 */
#ifndef TOPICFS_DAEMON_NOTIFY_H
#define TOPICFS_DAEMON_NOTIFY_H

/* Sends a state such as "READY=1" to $NOTIFY_SOCKET. Does nothing if that is not set. */
void notify_manager(const char *state);
/* Like notify_manager(), but notify_keep() also stores two descriptors for the service's next
 * process, and notify_forget() removes them. */
void notify_keep(const char *state, const int fds[2]);
void notify_forget(const char *state);
/* Gets the two stored descriptors: a regular file and a device. Returns false if either is
 * missing. */
bool notify_kept(int ret[2]);
/* Whether the service manager passed any descriptors. Call it before notify_kept(). */
bool notify_has_kept(void);

#endif
