/*
 * The service SOCKET_FILES (lib/protocol/files.h). For the clients of the broker's socket, it does
 * the job that the kernel does for a mount: it walks paths, checks permissions, keeps file
 * positions, and turns each request into those of the file layer (fusefs/request.h). The mount uses
 * the same operations, so both kinds of client see the same files, also in a cluster.
 *
 * SOCKET_THIN (lib/protocol/thin.h) is the same service for clients on other machines.
 *
 * Open files do not survive the broker process.
 */
#ifndef TOPICFS_FUSEFS_SOCKET_SERVICE_H
#define TOPICFS_FUSEFS_SOCKET_SERVICE_H

#include "lib/base/assert.h"

struct fs;
struct streams;

/* Offers the service. Fails with -ENOMEM, or if there is no descriptor left. */
MUST_CHECK int files_start(struct fs *fs, struct streams *streams);
/* Whether a client's request can continue. files_step() then continues one. */
bool files_have_more(const struct fs *fs);
void files_step(struct fs *fs);
/* During a drain: whether a client has yet to finish its request or to close its file. */
bool files_have_clients(const struct fs *fs);
/* Frees the clients. Call it when no operation is pending. Their streams may still exist. */
void files_free(struct fs *fs);

#endif
