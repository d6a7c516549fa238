/* All limits of `topicfs http`, each with its reason. */
#ifndef TOPICFS_HTTP_LIMITS_H
#define TOPICFS_HTTP_LIMITS_H

#include "lib/base/limits.h"

/* The body of one request. This is the largest record that a topic can be configured to accept. */
#define HTTP_BODY_MAX MESSAGE_MAX_LIMIT
/* One user's share of all concurrent bodies (shared/client/shares.h). Otherwise a thousand
 * clients could use 64 GiB of memory. */
#define HTTP_BODIES_MAX (4 * HTTP_BODY_MAX)
/* The rest of a rejected chunked body is discarded up to this length. Many clients read the
 * response only after they have sent everything, and closing the connection would destroy it. */
#define HTTP_DISCARD_MAX (16 * HTTP_BODY_MAX)
/* The request line and headers of one request. */
#define HTTP_HEADER_MAX (16U * 1024U)
/* libmicrohttpd's memory per connection, for the parsed request headers and the response
 * headers. */
#define HTTP_POOL_BYTES (32U * 1024U)
static_assert(HTTP_POOL_BYTES >= 2 * HTTP_HEADER_MAX,
	      "the pool holds a header and its parsed form");

/* The default for one user's share of the connections. Each has its own thread, which may block in
 * the mount. */
#define HTTP_CONNECTIONS_MAX 1000U
/* Extra connections, which get one response each: health, metrics or 503. They have this long to
 * send their request. */
#define HTTP_CONNECTIONS_OVER 24U
#define HTTP_OVER_IDLE_MS 2000U
/* Only touched pages use memory, about 20 KiB per thread. */
#define HTTP_STACK_BYTES (256U * 1024U)

/* A lane (lane.h) serves requests up to these sizes. Larger ones are worth a thread's wakeup. */
#define HTTP_LANE_HEAD_BYTES (4U * 1024U)
#define HTTP_LANE_REQUEST_BYTES (16U * 1024U)
#define HTTP_LANE_RECORDS_MAX 128U

/* Messages per request. Each needs about 70 bytes of memory in addition to the body. */
#define HTTP_RECORDS_MAX (1U << 20)
/* Records per response (max_messages). */
#define HTTP_MESSAGES_DEFAULT 500U
#define HTTP_MESSAGES_MAX 10000U
/* No more records are added to a response once it has reached this size. */
#define HTTP_ANSWER_BYTES (8 * MIB)
/* A filter must fit into the request line even if every byte is percent-encoded. */
#define HTTP_FILTER_BYTES_MAX 4096
/* Conditions and logical operators of a filter, and steps of a path. A message is read once per
 * step of each condition. */
#define HTTP_FILTER_NODES_MAX 32U
#define HTTP_FILTER_STEPS_MAX 16U
/* Nested parentheses and negations. The parser is recursive. */
#define HTTP_FILTER_DEPTH_MAX 16U
/* A filtered read responds after it has scanned this much, even if nothing matched. */
#define HTTP_SCAN_BYTES (32 * MIB)
/* A stream that shares a read keeps this much unsent output, plus one event. Beyond that it reads
 * for itself. Larger records are not shared. */
#define HTTP_EVENT_BACKLOG_BYTES (64 * KIB)
/* One user's share of the group members that the gateway maintains. Each keeps several files open.
 */
#define HTTP_MEMBERS_MAX 4096U
#define HTTP_CLIENT_ID_MAX 100U
/* The longest timeout that a reader may request. */
#define HTTP_WAIT_MAX_MS (10U * 60U * 1000U)
/* The default timeout of a group member. */
#define HTTP_WAIT_DEFAULT_MS 30000U

/* How long a gateway that stops waits for the requests that it has started. */
#define HTTP_STOP_MS 6000

/* A silent thin client is disconnected after the default session timeout of a group. It is pinged
 * after a third of that time, which is well within the 60 s that proxies usually allow. */
#define HTTP_THIN_SILENCE_MS 45000U
/* Thin clients are disconnected from a broker that hangs this long, so that they use another. */
#define HTTP_THIN_HUNG_MS 10000U

#endif
