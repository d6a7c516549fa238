/*
 * Every bound of `topicfs http`, with its reason.
 */
#ifndef TOPICFS_HTTP_LIMITS_H
#define TOPICFS_HTTP_LIMITS_H

#include "base/limits.h"

/* The body of one request: the largest record that a topic can be set to take. */
#define HTTP_BODY_MAX MESSAGE_MAX_LIMIT
/* All bodies at one time. Without it a thousand clients could ask for 64 GiB of memory. */
#define HTTP_BODIES_MAX (4 * HTTP_BODY_MAX)
/* Line and headers of one request. */
#define HTTP_HEADER_MAX (16U * 1024U)
/* libmicrohttpd's memory for each connection: the header, parsed, and the answer's own. */
#define HTTP_POOL_BYTES (32U * 1024U)
static_assert(HTTP_POOL_BYTES >= 2 * HTTP_HEADER_MAX,
	      "the pool holds a header and its parsed form");

/* Connections that are served. Each has a thread, which waits in the mount on its behalf. */
#define HTTP_CONNECTIONS_MAX 1000U
/* So many more are taken, to be told that there are too many; the rest waits in the kernel. */
#define HTTP_CONNECTIONS_OVER 24U
/* Touched is what is used: some 20 KiB. */
#define HTTP_STACK_BYTES (256U * 1024U)

/* Messages of one request: some 70 bytes of memory each, beside the body. */
#define HTTP_RECORDS_MAX (1U << 20)
/* Records of one answer, as asked for by max_messages. */
#define HTTP_MESSAGES_DEFAULT 500U
#define HTTP_MESSAGES_MAX 10000U
/* An answer takes no further record when it is this long. */
#define HTTP_ANSWER_BYTES (8 * MIB)
/* Members of groups that this server holds for its clients, each with some open files. */
#define HTTP_MEMBERS_MAX 4096U
#define HTTP_CLIENT_ID_MAX 100U
/* How long a reader may ask to wait. */
#define HTTP_WAIT_MAX_MS (10U * 60U * 1000U)
/* What a member of a group waits where it does not say. */
#define HTTP_WAIT_DEFAULT_MS 30000U

#endif
