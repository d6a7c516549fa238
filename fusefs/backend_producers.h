/*
 * Resumable producers, as the mount uses them. In a cluster, every call except node() is made on
 * the broker that owns the producers. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_PRODUCERS_H
#define TOPICFS_FUSEFS_BACKEND_PRODUCERS_H

#include "fusefs/backend.h"

/* A producer: topics/T/producers/ID. Stays what it is while it is open. */
struct be_producer {
	struct be_partition *part; /* its lines go there */
	bool is_spread;		   /* ... or wherever their keys say */
	struct be_partition *home; /* has its record; NULL: there is none yet */
	uint64_t size;		   /* bytes that have come from it, ever */
	int64_t written_ms;
	uint64_t session; /* of the open file that writes */
};

struct producer_backend {
	void *ctx;

	/* The broker that owns them; 0: none does for the moment. is_asked: somebody waits for one.
	 */
	uint32_t (*node)(void *ctx, bool is_asked);
	/* -ENOENT: no producer can have that name. -EAGAIN: the log is being recovered.
	 * -EINPROGRESS: begin() first, as everywhere below. Others with why. */
	int (*size)(void *ctx, struct be_topic *t, const char *name, struct be_producer *ret,
		    struct be_why *why);
	/* Those that have written, in the order of names; NULL: no more. */
	const char *(*next)(void *ctx, struct be_topic *t, const char *after);
	/* writes: it begins a session, and others end. */
	/* session: one that has begun at another owner, and goes on; 0: a new one. */
	int (*open)(void *ctx, struct be_topic *t, const char *name, bool writes, uint64_t session,
		    struct be_producer **ret, struct be_why *why);
	/* One that the process before has opened, in that session (0: to read). -ENOMEM. */
	int (*resume)(void *ctx, struct be_topic *t, const char *name, uint64_t session,
		      struct be_producer **ret);
	void (*close)(void *ctx, struct be_producer *p);
	/* -EINPROGRESS: the token comes back when the last call can be done again. */
	int (*begin)(void *ctx, struct completion *token);
	/* The common case, whole lines at the end of what has come: they are stored, or nothing has
	 * changed and write() is to be asked. */
	bool (*append)(void *ctx, struct be_producer *p, uint64_t session, uint64_t pos,
		       const char *data, size_t len);
	/* pos UINT64_MAX: at the end, not in a cluster. *ret_len: so much of it is stored, or was
	 * before. */
	int (*write)(void *ctx, struct be_producer *p, uint64_t session, uint64_t pos,
		     const char *data, size_t len, size_t *ret_len, struct be_why *why);
};

#endif
