/*
 * The table of users. A user has a unique name, a unique uid, groups and credentials. The table
 * never contains a secret, only salted SCRAM keys and the SHA-256 hashes of tokens.
 *
 * user_change.h has the encoding of the table's changes.
 */
#ifndef TOPICFS_METADATA_ACCESS_USERS_H
#define TOPICFS_METADATA_ACCESS_USERS_H

#include "raft/metadata/access/access.h"
#include "raft/metadata/access/user_change.h"
#include "raft/metadata/catalog.h"

/* Every gateway reads the whole table after a change. */
#define ACCESS_USERS_MAX 20000U
/* The uids that the table assigns. They stay positive as signed 32-bit numbers. */
#define ACCESS_UID_FIRST 2000000000U
#define ACCESS_UID_END 2147483648U

struct access_token {
	struct catalog_entry entry;
	const struct access_user *user;
	const char *label; /* "" for the token without a label; part of `key` */
	uint8_t hash[ACCESS_TOKEN_HASH_LEN];
	char key[]; /* the user's name, a space and the label */
};

struct access_user {
	struct catalog_entry entry;
	uint8_t id[16]; /* the uid, as the catalog's key */
	uint32_t uid, gid;
	uint32_t group_cnt, token_cnt;
	uint32_t *groups; /* owned; the supplementary groups, ascending */
	/* The table's version when the user was created, or last got another uid or gid. A login is
	 * valid for as long as this stays the same. */
	uint64_t serial;
	struct access_scram *scram[SCRAM_MECHANISM_CNT];     /* owned; NULL: none */
	struct access_scram *next[SCRAM_MECHANISM_CNT];	     /* owned; a second password, or NULL */
	struct access_token *tokens[ACCESS_USER_TOKENS_MAX]; /* owned; in the order of labels */
	char name[];
};

extern const struct access_table_ops access_users_ops;

/* The lookups take constant time, and return NULL if there is no match. A result is borrowed until
 * the table changes. */
const struct access_user *access_user_find(const struct access *a, const char *name);
const struct access_user *access_user_find_uid(const struct access *a, uint32_t uid);
const struct access_token *access_token_find(const struct access *a,
					     const uint8_t hash[ACCESS_TOKEN_HASH_LEN]);
/* In the order of names. Returns NULL past the last user. */
const struct access_user *access_user_at(const struct access *a, uint32_t idx);

/* The number of commands that have changed the table. */
uint64_t access_users_version(const struct access *a);
/* The random key from which gateways derive the salts of unknown users, or NULL if there is none
 * yet. It has ACCESS_DECOY_KEY_LEN bytes. */
const uint8_t *access_users_decoy_key(const struct access *a);

/* The file cluster/verifiers has a header, which changes whenever the table does, and then the
 * changes that rebuild the table. The header is "TFUSERS", the format 1 as a u8, and the table's
 * version as a u64. */
#define ACCESS_VERIFIERS_HEADER_LEN 16U
/* Unless is_complete, it appends only the header. */
void access_verifiers_encode(const struct access *a, bool is_complete, struct buf *out);
/* Fills the table of an empty state. Fails with -EPROTONOSUPPORT or -EBADMSG. */
MUST_CHECK int access_verifiers_decode(const void *data, size_t len, struct access *ret);

#endif
