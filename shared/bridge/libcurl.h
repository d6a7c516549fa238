/*
 * libcurl, loaded when a bridge starts. Thin clients share their executable with the broker, which
 * must not pay for the thirty libraries that libcurl needs. The other programs link libcurl, so
 * every package, image and archive has it.
 */
#ifndef TOPICFS_BRIDGE_LIBCURL_H
#define TOPICFS_BRIDGE_LIBCURL_H

#include "shared/client/refusal.h"

#include <curl/curl.h>

#define LIBCURL_FUNCTIONS(X)                                                                       \
	X(easy_cleanup)                                                                            \
	X(easy_getinfo)                                                                            \
	X(easy_init)                                                                               \
	X(easy_recv)                                                                               \
	X(easy_send)                                                                               \
	X(easy_setopt)                                                                             \
	X(easy_strerror)                                                                           \
	X(free)                                                                                    \
	X(global_init)                                                                             \
	X(multi_add_handle)                                                                        \
	X(multi_cleanup)                                                                           \
	X(multi_info_read)                                                                         \
	X(multi_init)                                                                              \
	X(multi_perform)                                                                           \
	X(multi_poll)                                                                              \
	X(multi_remove_handle)                                                                     \
	X(multi_setopt)                                                                            \
	X(url)                                                                                     \
	X(url_cleanup)                                                                             \
	X(url_get)                                                                                 \
	X(url_set)

/* libcurl.easy_init is curl_easy_init(), and so on. */
extern struct libcurl {
#define LIBCURL_FIELD(name) typeof(curl_##name) *(name);
	LIBCURL_FUNCTIONS(LIBCURL_FIELD)
#undef LIBCURL_FIELD
} libcurl;

/* Fills in `libcurl`, and initializes the library. It is never unloaded. */
MUST_CHECK bool libcurl_load(struct refusal *r);

#endif
