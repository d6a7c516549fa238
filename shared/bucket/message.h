/*
 * The messages between daemon/bucket and topicfs-bucket, and the rules for keys.
 *
 * A connection carries one request at a time. Each message is a header of a fixed length, followed
 * by body_len bytes. Numbers are little-endian, and texts are padded with NUL bytes.
 *
 *   request:   op:1 is_probe:1 pos:8 len:8 body_len:8 key:769 after:769
 *   response:  errno:4 has_more:1 attempts:4 failures:4 object_len:8 body_len:8 why:400
 *
 * The messages are never stored and never leave the machine, so they have no checksum. The version
 * is the program's first argument.
 */
#ifndef TOPICFS_BUCKET_MESSAGE_H
#define TOPICFS_BUCKET_MESSAGE_H

#include "store/tier/bucket.h"

#define BUCKET_PROTOCOL "1"
/* The descriptor on which topicfs-bucket receives its connections. */
#define BUCKET_CONTROL_FD 3

#define BUCKET_WHY_LEN sizeof(((struct bucket_req *)NULL)->why)
#define BUCKET_REQUEST_LEN (26 + 2 * (BUCKET_KEY_MAX + 1))
#define BUCKET_RESPONSE_LEN (29 + BUCKET_WHY_LEN)
/* One PUT is enough for an object of this size. */
#define BUCKET_BODY_MAX (2ULL << 30)
/* Keys per page of a listing, as in S3. */
#define BUCKET_PAGE_CNT 1000U
/* The directory of a file:// store that holds incomplete objects. No key starts with it. */
#define BUCKET_TEMPORARY ".tmp"

struct bucket_request {
	enum bucket_op op;
	bool is_probe;
	uint64_t pos, len, body_len;
	char key[BUCKET_KEY_MAX + 1], after[BUCKET_KEY_MAX + 1];
};

struct bucket_response {
	int err;
	bool has_more;
	uint32_t attempts, failures;
	uint64_t object_len, body_len;
	char why[BUCKET_WHY_LEN];
};

void bucket_request_encode(const struct bucket_request *r, uint8_t ret[BUCKET_REQUEST_LEN]);
void bucket_response_encode(const struct bucket_response *r, uint8_t ret[BUCKET_RESPONSE_LEN]);
/* The decoders fail with -EBADMSG. They do not check that a key is valid. */
MUST_CHECK int bucket_request_decode(const uint8_t data[BUCKET_REQUEST_LEN],
				     struct bucket_request *ret);
MUST_CHECK int bucket_response_decode(const uint8_t data[BUCKET_RESPONSE_LEN],
				      struct bucket_response *ret);

/* Whether the text is UTF-8 without control characters. */
bool bucket_text_is_printable(const char *text, size_t len);
/* Whether the path is printable, and no component is empty, "." or "..". */
bool bucket_path_is_valid(const char *path, size_t len);
/* Whether every kind of store can hold the key. The last component of a prefix is arbitrary. */
bool bucket_key_is_valid(const char *key, bool is_prefix);

#endif
