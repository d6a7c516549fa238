/* Announces a sweep's floor, and then looks for a claim (store/tier/signs.h). It submits no
 * request. */
#ifndef TOPICFS_DAEMON_TIERING_FLOOR_H
#define TOPICFS_DAEMON_TIERING_FLOOR_H

#include "store/tier/signs.h"

struct announcement {
	uint8_t incarnation[16];
	uint64_t floor;
	uint64_t unwritten; /* the next key on the floor's path */
	struct buf keys;    /* the listed floors; the owner frees it */
	size_t key_pos;
};

/* Prepares the first request. */
void announcement_begin(struct announcement *a, const uint8_t incarnation[16], uint64_t floor,
			struct bucket_req *req);
/* Takes the response. Returns -EINPROGRESS with the next request, 0 if the sweep may start, -EBUSY
 * if there is a claim, or the request's error. */
MUST_CHECK int announcement_step(struct announcement *a, struct bucket_req *req);

#endif
