/*
 * `topicfs broker` runs as two processes. The supervisor is small and only holds the mount, the
 * listening socket and the shared memory of fusefs/restart/relay.h. Its child is the actual broker.
 * If the child crashes or exits for a reload, a new child takes them over, and clients normally
 * notice only a pause.
 *
 *   SIGTERM, SIGINT, SIGHUP       forwarded; the supervisor then exits with the child's status
 *   the child then hangs          it is killed after a minute without a round of its event loop
 *   the child is killed           a new child starts
 *   it exits with EXIT_LEAVES     a new child runs the newly installed binary, or the previous
 *                                 binary if the new one does not become ready
 *   the supervisor is killed      the child is killed, and calls on the mount fail with ENOTCONN
 *
 * `topicfs mount` runs in the same way (mount.c).
 *
 * The supervisor also runs the gateways of --kafka and --http (gateway_process.h).
 *
 * If the child exits before it is ready, the supervisor exits too.
 */
#ifndef TOPICFS_DAEMON_SUPERVISOR_H
#define TOPICFS_DAEMON_SUPERVISOR_H

#include "daemon/config/commands.h"

/* Exit status of a broker that hands its mount to the next one. Only the supervisor sees it. */
#define EXIT_LEAVES 78

/* Runs cmd_broker() under a supervisor, or directly if supervision is disabled or unavailable. A
 * reload starts the new binary with argv. */
int cmd_supervise(const struct broker_options *options, char **argv);
/* Mirrors a child's termination: returns its exit status, or raises the signal that killed it. */
int supervisor_mirror_exit(int status);
/* Whether a supervisor has executed this binary as its child. */
bool supervisor_has_executed(void);
/* Notifies the supervisor, if there is one, that the broker is ready. Passes it the mount and the
 * listening socket, either of which may be -1. */
void supervisor_ready(const struct broker_options *options, int device, int listener);

/* Asks a broker to complete its backup while its gateways still run. It replies with the same
 * signal. */
#define SIGNAL_FLUSH SIGURG

#endif
