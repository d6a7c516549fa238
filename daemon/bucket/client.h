/*
 * Opens a real object store (store/tier/bucket.h). The requests run in the program topicfs-bucket,
 * so the caller does not load libcurl, and a hung network file system cannot block it.
 *
 * One thread owns a bucket. An event loop polls bucket_fd() and calls bucket_step(). A command-line
 * tool takes the settings from config_bucket(), and calls bucket_call() or bucket_wait().
 */
#ifndef TOPICFS_BUCKET_CLIENT_H
#define TOPICFS_BUCKET_CLIENT_H

#include "shared/bucket/settings.h"
#include "store/tier/bucket.h"

/* Does not contact the store. The URL must be set. */
MUST_CHECK int bucket_open(const struct bucket_settings *settings, struct bucket **ret);
/* Accepts NULL. Every request must have completed or been cancelled. */
void bucket_close(struct bucket *b);
/* Returns a descriptor that is readable while bucket_step() has work, or -1 for NULL. */
int bucket_fd(const struct bucket *b);
/* Runs the callbacks of the requests that have completed, and returns their number. It accepts
 * NULL, and makes no system call if there is nothing to do. */
unsigned bucket_step(struct bucket *b);
/* Blocks until at least one callback has run. Fails with -ECHILD if no request is in flight. */
MUST_CHECK int bucket_wait(struct bucket *b);
/* Submits a request, waits for it, and returns req->err. It sets req->done itself. */
MUST_CHECK int bucket_call(struct bucket *b, struct bucket_req *req);

#endif
