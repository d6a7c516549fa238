/* The signals and keys that end `topicfs top`. */
#ifndef TOPICFS_DAEMON_COMMANDS_TERMINAL_H
#define TOPICFS_DAEMON_COMMANDS_TERMINAL_H

#include <stdint.h>
#include <termios.h>

struct terminal {
	int signal_fd;
	bool reads_keys; /* standard input is a terminal, whose mode has been changed */
	struct termios saved;
};

/* Call it before starting threads. Returns false on failure. */
bool terminal_open(struct terminal *t);
/* Restores the mode of the terminal. */
void terminal_close(struct terminal *t);
/* Waits for fd, which may be -1. Returns 1 if it is readable, 0 after the timeout, -EINTR if the
 * user wants to quit, or another negative errno. */
int terminal_wait(struct terminal *t, int fd, int64_t timeout_ms);

#endif
