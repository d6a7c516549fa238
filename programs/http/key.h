/* The key in a request to /api/v1/topics/T/keys/KEY/. */
#ifndef TOPICFS_HTTP_KEY_H
#define TOPICFS_HTTP_KEY_H

#include "programs/http/request.h"

struct request_key {
	struct buf bytes;
	struct buf dir;	 /* "T/keys/PATH", with a NUL */
	struct buf json; /* a JSON string with its quotes */
	bool is_base64;	 /* json is base64, because the key is not UTF-8 */
};

/* The directory below topics/ that has the request's records. */
static inline const char *request_dir(const struct request *q)
{
	return q->key ? (const char *)q->key->dir.data : q->name;
}

#endif
