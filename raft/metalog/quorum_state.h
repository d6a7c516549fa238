/* The file quorum-state: Raft's term and vote, and this broker's last registration. */
#ifndef TOPICFS_DAEMON_QUORUM_STATE_H
#define TOPICFS_DAEMON_QUORUM_STATE_H

#include "raft/metalog/metalog.h"

#define STATE_PATH METALOG_TOPIC "-0/quorum-state"

struct quorum_state {
	uint64_t term, vote;
	/* This broker is the only voter, unless an entry or a snapshot defines the membership. */
	bool alone;
	/* The last registration: its number, the store's incarnation and the machine's boot ID. */
	uint64_t number, start;
	uint8_t boot_id[16];
};

/* Fails with -ENOENT if this broker was never in a cluster. */
MUST_CHECK int quorum_state_load(struct store *s, struct quorum_state *ret);
/* Blocking. */
MUST_CHECK int quorum_state_save(struct store *s, const struct quorum_state *st);
/* Starts a STORE_SAVE_VOTE. */
MUST_CHECK int quorum_state_begin_save(struct store *s, const struct quorum_state *st);

#endif
