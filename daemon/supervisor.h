/*
 * `topicfs broker` is two processes: this one, which is small and does nothing but hold the mount
 * and the memory of fusefs/restart/relay.h, and the broker itself, its child. When the child ends
 * without being asked to, or to make room for a newer binary, the next one goes on with both, and
 * programs notice a pause at most.
 *
 *   SIGTERM, SIGINT, SIGHUP   are passed on; the child's end is the end, with its exit status
 *   the child is killed       the next one
 *   it ends with EXIT_LEAVES  the next one, of the binary that lies there now; where that does not
 *                             get ready, of the one before
 *   this process is killed    the child is killed, and the mount answers ENOTCONN
 *
 * Before there is a mount nothing is held: the child's end is the end.
 */
#ifndef TOPICFS_DAEMON_SUPERVISOR_H
#define TOPICFS_DAEMON_SUPERVISOR_H

#include "daemon/config/commands.h"

/* Of a broker that leaves its mount to the next one. Only the supervisor sees it. */
#define EXIT_LEAVES 78

/* As cmd_broker(), which it calls itself where the mount is to end with the broker. argv is what a
 * newer binary is started with. */
int cmd_supervise(const struct broker_options *options, char **argv);
/* SIGHUP ends a broker whose terminal was closed. One that never had any is a service, and whoever
 * sends it that has new certificates or settings: it goes on. */
void supervisor_mind_terminal(void);
/* The broker has its mount, and serves: tells the supervisor, if there is one. */
void supervisor_ready(const struct broker_options *options, int device);

#endif
