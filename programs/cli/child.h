/* Starts the commands of `topicfs work` and `topicfs pipe`. Several threads may do so at once. */
#ifndef TOPICFS_DAEMON_CHILD_H
#define TOPICFS_DAEMON_CHILD_H

#include "lib/base/word.h"
#include "shared/client/refusal.h"

#include <signal.h>
#include <sys/types.h>

/* The signals that stop the process after its running commands. SIGHUP is one of them unless it is
 * ignored, as under nohup. */
sigset_t child_stop_signals(void);
/* Waits until one of them is pending, and leaves it pending. They must be blocked. */
void child_await_stop_signal(void);
/* Call after a command has failed. Returns whether this process is being stopped, so that the same
 * signal may have ended the command. stop_fd must become readable before the signal is consumed. */
bool child_was_stopped(int status, int stop_fd);
/* Checks that the program exists. A failed start must not count against a good record. */
bool child_can_run(const char *program, struct refusal *r);
/*
 * Returns the command's process ID, or a negative errno if it could not be started. It reads
 * `input` from a file, which needs no writer while the command runs. If `output` is -1, it
 * inherits the standard output. It gets SIGTERM if the calling thread exits first. It has its own
 * process group, so that Ctrl-C does not reach it.
 */
pid_t child_spawn(char *const *argv, char *const *env, int input, int output, int error);
/* Returns a file with this input, which the caller closes, or a negative errno. */
int child_open_input(struct word input);
/* Describes a wait status, as in "exit status 3". */
void child_describe(int status, char *ret_text, size_t len);

#endif
