/*
 * The expiry times of the certificates that one process uses. Gateways and topicfs-mirror send
 * their lists to the broker. Numbers are little-endian, and a text has an 8-bit length:
 *
 *   u8 count, and for each certificate: i64 end in seconds, u8 role, u8 index, path, name, hosts
 */
#ifndef TOPICFS_BASE_CERT_LIST_H
#define TOPICFS_BASE_CERT_LIST_H

#include "lib/base/buf.h"

/* A list keeps this many certificates, those that expire first. */
#define CERT_LIST_MAX 32U
/* A longer file is a bundle of public authorities, of which some have always expired. */
#define CERT_LIST_FILE_MAX 16U

enum cert_role { CERT_OWN, CERT_CHAIN, CERT_AUTHORITY, CERT_ROLE_CNT };

struct cert_expiry {
	int64_t end_s; /* since 1970 */
	enum cert_role role;
	uint8_t idx;	 /* in its file */
	char path[256];	 /* absolute */
	char name[65];	 /* the common name */
	char hosts[128]; /* the alternative names, separated by commas */
};

/* Zero-initialize it. */
struct cert_list {
	unsigned cnt;
	struct cert_expiry v[CERT_LIST_MAX]; /* the earliest end first */
};

/* Initializes the entry of a certificate in a file of authorities, or in a file with a chain. */
void cert_expiry_init(struct cert_expiry *c, const char *path, unsigned idx, bool is_authority);
/* Appends an alternative name, if it fits. */
void cert_expiry_add_host(struct cert_expiry *c, const char *host, size_t len);
void cert_expiry_add_address(struct cert_expiry *c, const void *address, size_t len);

void cert_list_add(struct cert_list *l, const struct cert_expiry *c);
/* The first certificate of the authorities, or of the others. Returns NULL if there is none. */
const struct cert_expiry *cert_list_first(const struct cert_list *l, bool is_authority);
void cert_list_encode(const struct cert_list *l, struct buf *out);
/* After a failure the cursor has an error, and the list is empty. */
void cert_list_decode(struct cursor *c, struct cert_list *ret);

/* A text of at most 255 bytes, as in a list. `size` includes the NUL. */
void short_text_put(struct buf *out, const char *text);
void short_text_get(struct cursor *c, char *ret, size_t size);

#endif
