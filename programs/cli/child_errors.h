/*
 * Passes the standard error of a command on to that of this process, and keeps its end. A thread
 * does that until the last writer has closed the pipe, so a process that the command leaves behind
 * neither delays the job nor loses its output.
 */
#ifndef TOPICFS_DAEMON_CHILD_ERRORS_H
#define TOPICFS_DAEMON_CHILD_ERRORS_H

#include "lib/base/assert.h"

/* The size of a text from child_errors_end(). */
#define CHILD_ERRORS_LEN 512

struct child_errors;

/* Returns the descriptor for the command, or a negative errno. It stays open until the end. */
MUST_CHECK int child_errors_begin(struct child_errors **ret);
/* Call when the command has exited. Frees e, and returns the end of the output as one line of UTF-8
 * without control characters. */
void child_errors_end(struct child_errors *e, char ret_text[CHILD_ERRORS_LEN]);

#endif
