/* The key in a request to /api/v1/topics/T/keys/KEY/. */
#ifndef TOPICFS_HTTP_KEY_H
#define TOPICFS_HTTP_KEY_H

#include "lib/protocol/files.h"
#include "programs/http/request.h"

/* The longest directory of a key or a prefix. It leaves room for "topics/" and a file's name. */
#define KEY_DIR_LEN_MAX (FILES_PATH_LEN - 192)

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

/* Words the error for a topic without an index in the terms of this API. */
void key_explain_refusal(struct request *q);

#endif
