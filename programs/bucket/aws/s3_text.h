/* The texts of the S3 protocol: addresses, percent-encoding, and the XML of responses. */
#ifndef TOPICFS_BUCKET_S3_TEXT_H
#define TOPICFS_BUCKET_S3_TEXT_H

#include "shared/bucket/settings.h"

#define S3_ORIGIN_LEN (BUCKET_TEXT_MAX + BUCKET_NAME_MAX + 2)
#define S3_TOKEN_LEN 4096

struct s3_address {
	char origin[S3_ORIGIN_LEN];	/* "https://HOST:PORT" */
	char root[BUCKET_NAME_MAX + 2]; /* "/BUCKET" in path style, otherwise "" */
	char name[BUCKET_NAME_MAX + 1], prefix[BUCKET_PREFIX_MAX + 1];
};

/* The domain of the hosts of an AWS region, such as "amazonaws.com". */
const char *aws_domain(const char *region);
/* The settings must have an s3:// URL and a region. */
void s3_address_init(struct s3_address *a, const struct bucket_settings *s);
/* Appends the text, percent-encoded as signatures require. A path keeps its slashes. */
void s3_encode(struct buf *out, const char *text, bool is_path);

/* Copies the text of the first element with this name. Fails with -ENOENT if there is none, -ERANGE
 * if the text does not fit, or -ENOMEM. ret is then "". */
int s3_xml_find(const struct buf *xml, const char *name, char *ret, size_t ret_len);

struct s3_page {
	bool has_more;
	char token[S3_TOKEN_LEN]; /* continues the listing; may be empty */
};

/*
 * Decodes a ListObjectsV2 response. Appends each valid key that starts with `prefix` and `wanted`,
 * without `prefix` and with a NUL. Other programs' keys, such as "folder/", are skipped. Fails with
 * -EPROTO if the text is not a listing, -EBADMSG if it is incomplete, or -ENOMEM.
 */
MUST_CHECK int s3_page_decode(const struct buf *xml, const char *prefix, const char *wanted,
			      struct buf *keys, struct s3_page *ret);

#endif
