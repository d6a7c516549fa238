/* The gateway's copy of the cluster's users, and its own state for each of them. The caller
 * serializes all calls. */
#ifndef TOPICFS_GATEWAY_SECURITY_DIRECTORY_H
#define TOPICFS_GATEWAY_SECURITY_DIRECTORY_H

#include "raft/metadata/access/users.h"
#include "shared/client/user.h"

#define DIRECTORY_DIGEST_LEN 32U
/* The SCRAM credentials of a user: one for each mechanism, and then those of the next password. */
#define DIRECTORY_KEY_CNT (2 * SCRAM_MECHANISM_CNT)

/* One incarnation of a user. Group members and open files point to `user`, so the record lives as
 * long as the directory. */
struct directory_user {
	struct user user;
	uint64_t serial;
	/* For each of those, a keyed hash of the stored key and the password that last matched it.
	 * It saves the key derivation for the next request. */
	uint8_t accepted[DIRECTORY_KEY_CNT][DIRECTORY_DIGEST_LEN];

	/* Private. */
	struct catalog_entry entry;
	uint8_t id[16];
	struct directory_user *next;
	struct directory_user *variant; /* the next one of the same incarnation with other groups */
	char name[];
};

/* Zero it. */
struct directory {
	struct access table;
	bool is_loaded;

	/* Private. */
	struct catalog current;	      /* the latest record with each name */
	struct directory_user *first; /* owns all records */
	uint64_t record_cnt;
};

void directory_fini(struct directory *d);
/* Takes the table. */
void directory_set(struct directory *d, struct access table);
/* Returns the record of a user in the table. Returns NULL for NULL, or if there is no memory. */
struct directory_user *directory_get(struct directory *d, const struct access_user *u);
/* Returns a record for the same incarnation that also has these groups, or NULL as above. */
struct directory_user *directory_add_groups(struct directory *d, struct directory_user *u,
					    const uint32_t *groups, unsigned cnt);
/* Returns the table's entry for a record, or NULL if that incarnation no longer exists. */
const struct access_user *directory_find(const struct directory *d, const struct directory_user *u);

#endif
