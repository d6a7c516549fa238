/*
 * The gateways that the supervisor runs for `topicfs broker --kafka` and `--http`. They start once
 * the broker is ready, outlive its restarts, and are restarted if they exit. They get SIGTERM when
 * the supervisor exits.
 */
#ifndef TOPICFS_DAEMON_GATEWAY_PROCESS_H
#define TOPICFS_DAEMON_GATEWAY_PROCESS_H

#include "daemon/config/options.h"

#include <sys/types.h>

struct gateway_process {
	const char *name, *address; /* address is NULL if this gateway is not wanted */
	pid_t pid;		    /* 0: not running */
	unsigned start_cnt;
	int64_t started_ms;
	int64_t signaled_ms; /* when it got SIGTERM; 0: not yet */
};

struct gateway_processes {
	const struct broker_options *options;
	struct gateway_process v[2];
	/* A gateway has failed at its first start, as on a port in use. It has printed why. */
	bool has_failed;
};

/* Checks the options that are passed to the gateways. Prints the first mistake to stderr. */
bool gateway_processes_check(const struct broker_options *o);
void gateway_processes_init(struct gateway_processes *all, const struct broker_options *o);
/* Collects the gateways that have exited, and starts those that are due. Returns the milliseconds
 * until the next call, or -1 if only SIGCHLD requires one. */
int gateway_processes_run(struct gateway_processes *all, int64_t mono_ms);
/* Whether the process is a gateway that has not been collected. */
bool gateway_processes_has(const struct gateway_processes *all, pid_t pid);
/* Asks the gateways to exit. Returns whether all have; if not, call it again after SIGCHLD. */
bool gateway_processes_stop(struct gateway_processes *all, int64_t mono_ms);
/* Kills the gateways that were asked to exit before this time. */
void gateway_processes_kill(struct gateway_processes *all, int64_t before_ms);

#endif
