/* What quorum.c and quorum_changes.c share. */
#ifndef TOPICFS_DAEMON_METALOG_QUORUM_IMPL_H
#define TOPICFS_DAEMON_METALOG_QUORUM_IMPL_H

#include "raft/metalog/metalog_impl.h"
#include "raft/metalog/quorum.h"
#include "raft/metalog/quorum_state.h"

struct quorum {
	struct quorum_options o;
	struct raft *raft;
	int64_t mono_ms;
	int64_t heard_ms;  /* when this broker last was a controller or heard from one */
	int64_t resume_ms; /* no Raft work is done until then */
	struct quorum_state state;
	unsigned loaded_version; /* quorum_loaded_version() */
	uint64_t unsaved;	 /* the save that raft_on_saved() must report; 0: none */
	bool is_saving;		 /* a helper thread has that save */
	uint64_t number, everywhere;
	struct list changes, marks;
	unsigned unapplied_cnt; /* changes without an index */
	struct buf out;		/* the outgoing snapshot */
	uint64_t out_index;	/* 0: none */
	struct buf in;		/* the incoming snapshot */
	struct buf piece;	/* its latest piece, until that is added to `in` */
};

/* If this broker proposed the applied command, saves its result until all brokers apply it. */
void changes_on_applied(struct metalog *m, const struct metadata_cmd *cmd, uint64_t index,
			const struct metadata_result *res);
/* Completes the changes that every live broker has applied. */
void changes_complete(struct quorum *q);
/* Resends the changes that may have been lost, and fails those that have timed out. */
void changes_retry(struct metalog *m);
/* When changes_retry() next has work, or INT64_MAX. */
int64_t changes_deadline(const struct metalog *m);
void changes_free(struct quorum *q);

#endif
