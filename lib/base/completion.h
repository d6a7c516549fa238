/*
 * A completion reports the result of an operation that has returned -EINPROGRESS.
 *
 * The waiter embeds a struct completion, sets `done`, and passes a pointer to it, the *token*, to
 * the operation. The operation calls `done` exactly once for each -EINPROGRESS. It cannot be
 * cancelled, so a waiter that gives up must keep the memory valid until then. At shutdown,
 * outstanding operations are dropped without a call.
 */
#ifndef TOPICFS_BASE_COMPLETION_H
#define TOPICFS_BASE_COMPLETION_H

#include <stdint.h>

struct be_why;

struct completion {
	/* err is 0 or a negative errno. why may be NULL. The callback may free the completion. */
	void (*done)(struct completion *token, int err, const struct be_why *why);
};

/* A NULL token means that no caller is waiting for the result. */
static inline void complete(struct completion *token, int err, const struct be_why *why)
{
	if (token)
		token->done(token, err, why);
}

/* Converts a token to an opaque number and back, for the store's events and for byte buffers. */
static inline uint64_t completion_id(struct completion *token)
{
	return (uint64_t)(uintptr_t)token;
}

static inline struct completion *completion_of(uint64_t id)
{
	return (struct completion *)(uintptr_t)id;
}

#endif
