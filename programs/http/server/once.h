/*
 * Keeps a browser from repeating a change by itself. If a reused connection ends without a
 * response, a browser sends the request again, even a POST, and does not tell the page. The console
 * therefore gives each change a random Topicfs-Once header, and the gateway remembers the recent
 * ones.
 */
#ifndef TOPICFS_HTTP_ONCE_H
#define TOPICFS_HTTP_ONCE_H

#include "programs/http/request.h"

/* Fails with an unknown outcome if this user has recently sent the same header. */
bool once_check(struct request *q);

#endif
