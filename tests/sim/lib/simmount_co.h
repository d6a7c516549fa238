/*
 * Coroutines: functions with stacks of their own that give control back in the middle. Brokers and
 * the programs on their mounts run in them. The address sanitizer knows of them.
 */
#ifndef TOPICFS_TESTS_SIMMOUNT_CO_H
#define TOPICFS_TESTS_SIMMOUNT_CO_H

#include <stdbool.h>

struct co;

struct co *co_new(void);
/* Takes NULL. What it ran has come to its end. */
void co_free(struct co *c);
/* fn(ctx) is what co_enter() goes into next. What it ran before has come to its end. */
void co_begin(struct co *c, void (*fn)(void *ctx), void *ctx);
/* From outside: goes on inside, until that rests or returns. */
void co_enter(struct co *c);
/* From inside: goes on outside, until the next co_enter(). */
void co_leave(struct co *c);

#endif
