/* Adds changes of users to a draft, for cluster/users and for Kafka's requests. An error stays in
 * the draft, and access_propose() returns it. */
#ifndef TOPICFS_DAEMON_ACCESS_USER_DRAFT_H
#define TOPICFS_DAEMON_ACCESS_USER_DRAFT_H

#include "daemon/access/access_file.h"
#include "raft/metadata/access/users.h"

/* Adds any change. It protects root and the broker's user from other administrators, and gives a
 * USER_PUT the IDs of the account with that name. */
void user_draft_add(struct access_draft *d, const struct user_change *c);
/* Derives the keys of a credential from SCRAM's SaltedPassword. Returns false on failure. */
MUST_CHECK bool user_scram_set_keys(enum scram_mechanism m, struct word salted_password,
				    struct access_scram *s);

#endif
