/* The signals that stop a broker. */
#ifndef TOPICFS_DAEMON_SIGNALS_H
#define TOPICFS_DAEMON_SIGNALS_H

/* Until take_signals(), a signal ends the process at once. That needs a handler in the first
 * process of a container. Returns 0 or a negative errno. */
int catch_early_signals(bool supervised);
/* Returns a descriptor from which they are read from now on, or a negative errno. */
int take_signals(void);

#endif
