/*
 * Consumer group members for HTTP clients. An HTTP client has no open file that the kernel would
 * close when it exits. It is therefore a member from its first request until it has sent no request
 * for the group's session.timeout.ms. During that time the gateway keeps the client's `join` file
 * and partition streams open. Each stream is positioned where the last response ended.
 *
 * Polling does not commit offsets. A revoked partition is released when the client polls again,
 * which shows that it has processed the last response, or when rebalance.timeout.ms expires.
 *
 * Requests from the same client are serialized.
 */
#ifndef TOPICFS_HTTP_MEMBER_H
#define TOPICFS_HTTP_MEMBER_H

#include "programs/http/request.h"

struct members;

/* Returns NULL if out of memory. */
struct members *members_new(const struct mount *m);
/* All members leave their groups. Accepts NULL. */
void members_free(struct members *all);
/* Whether the group has members on this gateway. */
bool members_are_in(struct members *all, const char *group);
/* Removes the members whose sessions have expired. */
void members_tick(struct members *all);

/* Appends the client's next records from the topic q->name, as an object with "messages" and
 * "next_offsets". Waits for the first record until deadline_ms on the monotonic clock. Returns
 * false with the error in q->refusal. sequence is the client's request counter, or 0. If it shows
 * that a response may have been lost, the member restarts at the committed offsets. Without it, a
 * request fails once with ESTALE if earlier records are uncommitted, and the next one restarts. */
bool member_take(struct request *q, const char *group, const char *client, uint64_t sequence,
		 uint64_t max, int64_t deadline_ms, struct buf *out);

#endif
