/* Parses AWS's shared credentials and config files, and the output of a credential_process. */
#ifndef TOPICFS_BUCKET_PROFILE_H
#define TOPICFS_BUCKET_PROFILE_H

#include "lib/base/buf.h"

/* The size of a value with its NUL. Session tokens are the longest values. */
#define PROFILE_VALUE_LEN (8192 + 1)

struct access_keys {
	char id[PROFILE_VALUE_LEN], secret[PROFILE_VALUE_LEN], token[PROFILE_VALUE_LEN];
	int64_t expires_ms; /* wall clock; INT64_MAX if they do not expire */
};

/*
 * Copies the value of a profile's setting. The section is "[PROFILE]" or "[profile PROFILE]". A
 * byte-order mark and any line ending are accepted. Fails with -ENOENT if the setting is missing or
 * empty, -ERANGE if it is too long, and -EILSEQ if the text has NUL bytes, as UTF-16 does.
 */
MUST_CHECK int profile_find(const struct buf *text, const char *profile, const char *name,
			    char ret[PROFILE_VALUE_LEN]);
/* Copies the endpoint_url of S3 in the section "[services NAME]". Fails in the same way, or with
 * -ESRCH if there is no such section. */
MUST_CHECK int profile_find_s3_endpoint(const struct buf *text, const char *services,
					char ret[PROFILE_VALUE_LEN]);
/* Decodes the JSON that a credential_process has printed. Returns why it is invalid, or NULL. The
 * reason never quotes the text. */
const char *profile_decode_process(const struct buf *text, struct access_keys *ret);
/* The same for the response of a container's or an instance's endpoint. */
const char *profile_decode_role(const struct buf *text, struct access_keys *ret);
/* Returns why the keys cannot be used in a request, or NULL. */
const char *profile_check_keys(const struct access_keys *keys);

#endif
