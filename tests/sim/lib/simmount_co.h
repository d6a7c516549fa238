/*
 * Stackful coroutines, in which the simulated brokers and the programs on their mounts run. Stack
 * switches are reported to AddressSanitizer.
 */
#ifndef TOPICFS_TESTS_SIMMOUNT_CO_H
#define TOPICFS_TESTS_SIMMOUNT_CO_H

struct co;

struct co *co_new(void);
/* Accepts NULL. The coroutine's function must have returned. */
void co_free(struct co *c);
/* Makes the next co_enter() call fn(ctx). The previous function must have returned. */
void co_begin(struct co *c, void (*fn)(void *ctx), void *ctx);
/* Called from outside: resumes the coroutine until it yields or returns. */
void co_enter(struct co *c);
/* Called from inside: yields until the next co_enter(). */
void co_leave(struct co *c);

#endif
