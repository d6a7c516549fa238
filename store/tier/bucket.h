/*
 * An object store, as the broker and the tools use it. No call waits for the store: a request is
 * submitted, and its callback runs later on the same thread.
 *
 * Keys are relative to the prefix in the store's URL. An object never changes, and a key is never
 * used for two different objects, so every request can be retried. The implementation retries
 * transient failures for a bounded time. Safety must not depend on listings or on the order of
 * requests. In particular, a PUT that has failed may still create its object at any later time.
 *
 * A key is printable UTF-8. Each component between slashes has 1 to 255 bytes, and is neither "."
 * nor ".." (bucket_key_is_valid()).
 */
#ifndef TOPICFS_TIER_BUCKET_H
#define TOPICFS_TIER_BUCKET_H

#include "lib/base/buf.h"
#include "lib/base/list.h"

#include <stdint.h>

/* S3's limit, which includes the prefix, is 1,024 bytes. */
#define BUCKET_KEY_MAX 768U

enum bucket_op {
	BUCKET_GET,    /* reads len bytes at pos; fewer only at the end of the object */
	BUCKET_PUT,    /* creates the object from `data`, durably and atomically */
	BUCKET_DELETE, /* also succeeds if the object is missing */
	BUCKET_LIST,   /* lists one page of the keys that start with `key`, in byte order */
	BUCKET_OP_CNT,
};

/* The submitter owns a request, and must not touch it between bucket_submit() and `done`. */
struct bucket_req {
	enum bucket_op op;
	char key[BUCKET_KEY_MAX + 1];
	uint64_t pos, len; /* GET */
	const char *after; /* LIST: only keys above this one; borrowed; may be NULL */
	/* A reader waits for the result, so the request does not queue behind background work. */
	bool is_urgent;
	/* The request checks the settings, so it is retried only briefly. */
	bool is_probe;
	/* PUT: the object, which is left unchanged. GET: receives the bytes. LIST: receives each
	 * key with a terminating NUL. The submitter frees it. */
	struct buf data;
	void (*done)(struct bucket_req *req);

	/*
	 * The result: 0, or
	 *
	 *   -ENOENT        the object does not exist
	 *   -ENXIO         the bucket does not exist, or the URL, endpoint or region is wrong
	 *   -EACCES        the credentials are missing or rejected
	 *   -EHOSTUNREACH  no attempt got a usable response; the outcome is unknown
	 *   -ENOSPC, -ENOMEM, -EIO
	 */
	int err;
	char why[400];	     /* on failure: the cause, for the user; never contains a secret */
	bool has_more;	     /* LIST: keys follow this page. DELETE: an old version remains. */
	uint64_t object_len; /* GET: the length of the whole object */

	struct list link; /* the implementation's */
};

struct bucket;

struct bucket_ops {
	void (*submit)(struct bucket *b, struct bucket_req *req);
	void (*cancel)(struct bucket *b, struct bucket_req *req);
};

struct bucket {
	const struct bucket_ops *ops;
	const char *url; /* for messages; borrowed */
	bool is_foreign; /* the owner has found no sign of its cluster in the store */
	/* For metrics: the attempts, the failed ones and the bytes transferred, by operation. */
	uint64_t requests[BUCKET_OP_CNT], failures[BUCKET_OP_CNT], bytes[BUCKET_OP_CNT];
};

/* Starts a request. `done` is called exactly once, and never from within this call. */
static inline void bucket_submit(struct bucket *b, struct bucket_req *req)
{
	b->ops->submit(b, req);
}

/* Returns a request in flight to its owner without calling `done`. It may still take effect. */
static inline void bucket_cancel(struct bucket *b, struct bucket_req *req)
{
	b->ops->cancel(b, req);
}

#endif
