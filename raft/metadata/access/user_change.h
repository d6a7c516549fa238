/*
 * The changes of the table of users. They take effect in order. A change is a u8 with its type,
 * followed by these fields:
 *
 *   PUT           name, u8 fields, and then for each bit of `fields`, from the lowest:
 *                 u32 uid | u32 gid | u8 count, u32 groups | u32 uid, u32 gid | u64 serial
 *   ADOPT         name, u32 uid, u32 gid
 *   REMOVE        name
 *   SET_SCRAM     name, u8 mechanism, u32 iterations, salt, stored key, server key
 *   REMOVE_SCRAM  name, u8 set of mechanisms
 *   SET_TOKEN     name, label, hash
 *   REMOVE_TOKEN  name, label
 *   RETAIN        name, u8 set of mechanisms, u8 count, labels
 *   PROTECT       u32 uid
 *   DECOY_KEY     key
 *   STATE         u64 version, u32 next uid
 *   SET_NEXT      as SET_SCRAM
 *
 * A snapshot has a next password as a SET_SCRAM before that of the current one, because the
 * gateways of 0.5.0 read snapshots too. They keep only the later change.
 *
 * A name, a label and a salt each start with their length as a u8.
 */
#ifndef TOPICFS_METADATA_ACCESS_USER_CHANGE_H
#define TOPICFS_METADATA_ACCESS_USER_CHANGE_H

#include "lib/base/buf.h"
#include "lib/base/word.h"

#define ACCESS_USER_NAME_MAX 255U
#define ACCESS_USER_GROUPS_MAX 64U
#define ACCESS_USER_TOKENS_MAX 16U
#define ACCESS_TOKEN_LABEL_MAX 64U
#define ACCESS_TOKEN_HASH_LEN 32U
#define ACCESS_DECOY_KEY_LEN 32U

/* Kafka's bounds. */
#define SCRAM_ITERATIONS_MIN 4096U
#define SCRAM_ITERATIONS_MAX 16384U
/* The length of the salts that topicfs chooses, and of the longest one that it accepts. */
#define SCRAM_SALT_LEN 18U
#define SCRAM_SALT_MAX 255U
#define SCRAM_KEY_MAX 64U

/* Kafka's numbers minus one. */
enum scram_mechanism { SCRAM_SHA_256, SCRAM_SHA_512, SCRAM_MECHANISM_CNT };
#define SCRAM_ALL_MECHANISMS ((1U << SCRAM_MECHANISM_CNT) - 1)
/* In a set of mechanisms: the next password of each. */
#define SCRAM_NEXT (1U << SCRAM_MECHANISM_CNT)

static inline size_t scram_key_len(enum scram_mechanism m)
{
	return m == SCRAM_SHA_256 ? 32 : 64;
}

static inline const char *scram_name(enum scram_mechanism m)
{
	return m == SCRAM_SHA_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

/* The verifier of a password, as in RFC 5802. */
struct access_scram {
	uint32_t iterations;
	uint8_t salt_len;
	uint8_t salt[SCRAM_SALT_MAX];
	uint8_t stored_key[SCRAM_KEY_MAX], server_key[SCRAM_KEY_MAX];
};

/* The metadata stores these numbers. */
enum user_change_type {
	USER_PUT = 1, /* creates a user, or sets the given fields */
	USER_ADOPT,   /* creates a user, unless the name or the uid is in use or protected */
	USER_REMOVE,
	USER_SET_SCRAM,
	USER_REMOVE_SCRAM, /* fails if the user has none of the mechanisms */
	USER_SET_TOKEN,
	USER_REMOVE_TOKEN,
	USER_RETAIN, /* removes all credentials except for the listed ones */
	/* The command fails if a later change concerns a user that has or gets this uid. At most
	 * USER_PROTECTED_MAX per command. */
	USER_PROTECT,
	USER_DECOY_KEY, /* ignored if the table has one */
	USER_STATE,	/* only as the first change of a snapshot */
	/* Sets a second password, which USER_SET_SCRAM removes. SCRAM sends the salt before it
	 * knows the password, so the change fails unless it has the salt and iterations of the
	 * first. */
	USER_SET_NEXT,
};

#define USER_PROTECTED_MAX 2U

/* The fields of USER_PUT. */
enum {
	USER_HAS_UID = 1,
	USER_HAS_GID = 2,
	USER_HAS_GROUPS = 4,
	/* The IDs of the Unix account with that name. A new user gets them unless it has a
	 * different uid. */
	USER_HAS_ACCOUNT = 8,
	USER_HAS_SERIAL = 16, /* only in a snapshot */
};

struct user_change {
	enum user_change_type type;
	char name[ACCESS_USER_NAME_MAX + 1];
	unsigned fields;
	bool ignores_account; /* not stored: USER_HAS_ACCOUNT must not be added */
	uint32_t uid, gid, account_uid, account_gid;
	uint32_t group_cnt, groups[ACCESS_USER_GROUPS_MAX]; /* strictly ascending */
	uint64_t serial;				    /* USER_STATE: the version */
	enum scram_mechanism mechanism;
	unsigned mechanisms; /* bit n is mechanism n */
	struct access_scram scram;
	uint32_t label_cnt;			    /* only USER_RETAIN; the others use labels[0] */
	struct word labels[ACCESS_USER_TOKENS_MAX]; /* borrowed */
	uint8_t hash[ACCESS_TOKEN_HASH_LEN];	    /* USER_DECOY_KEY: the key */
};

/* Returns NULL for a valid user name, or else the rule that the name breaks. */
const char *access_user_name_fault(struct word name);
/* A label has up to ACCESS_TOKEN_LABEL_MAX letters, digits, '.', '_' and '-'. */
bool access_token_label_is_valid(struct word label);

void user_change_encode(const struct user_change *c, struct buf *out);
/* Takes the next change. Returns false at the end, or with an error in the cursor. */
bool user_change_next(struct cursor *cur, struct user_change *ret);
/* Appends one line if the change concerns a user. The line has no salt, key or hash. */
void user_change_describe(const struct user_change *c, struct buf *out);

#endif
