/*
 * Members of consumer groups that are clients of HTTP. A client has no open file that the kernel
 * would close for it, so it is a member from its first request until it has not asked for the
 * group's session.timeout.ms. In between the server holds the file `join` for it, and the streams
 * of its partitions, each where the last answer ended.
 *
 * Nothing is committed by asking. A partition that moves is handed over when its client asks again
 * (or runs out of rebalance.timeout.ms), since it has dealt with its last answer then.
 *
 * Requests of one client take turns.
 */
#ifndef TOPICFS_HTTP_MEMBER_H
#define TOPICFS_HTTP_MEMBER_H

#include "gateway/http/request.h"

struct members;

/* NULL without memory. */
struct members *members_new(const struct mount *m);
/* Takes NULL. All of them leave. */
void members_free(struct members *all);
/* Whether clients of this server are members of the group. */
bool members_are_in(struct members *all, const char *group);
/* Those that have not asked for too long leave. */
void members_tick(struct members *all);

/* The next records for this client of the topic q->name, as members "messages" and "next_offsets"
 * of an object. Waits for the first until the deadline (of wait_now_ms()). False with a refusal. */
bool member_take(struct request *q, const char *group, const char *client, uint64_t max,
		 int64_t deadline_ms, struct buf *out);

#endif
