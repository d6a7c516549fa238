/*
 * A pull copies one partition of a mirror on its leader.
 *
 *                 +--> RUNNING --+--> STOPPED   an operator has to act
 *   PENDING ------+              |
 *      ^          +--> IDLE      |              the mirror is paused
 *      +-------------------------+              after any error or change
 *
 * A pending pull waits for its log, its election and the link's process. It then starts at the log
 * end, so it never needs to know how an earlier attempt has ended. The pull of a mirror that is
 * being released stays pending until the metadata has its end.
 */
#ifndef TOPICFS_DAEMON_MIRROR_PULL_H
#define TOPICFS_DAEMON_MIRROR_PULL_H

#include "daemon/mirrors/survey.h"

enum pull_phase { PULL_PENDING, PULL_RUNNING, PULL_IDLE, PULL_STOPPED };

/* A broker of the source. */
struct source_node {
	int64_t fetched_ms; /* wall clock */
	int32_t id;
};

struct pull {
	struct be_partition *part;
	struct link *link;
	/* Its entries in the lists of struct pulls. */
	struct list pending, unacknowledged, troubled, untrimmed;
	enum pull_phase phase;
	uint32_t slot, serial;
	int32_t placement_epoch; /* the leader epoch in the metadata */
	int32_t epoch;		 /* of its appends */
	int32_t node_idx;	 /* in pulls.nodes while its fetches succeed, and otherwise -1 */
	/* The source's epoch of the offset before known_end, so that a failover need not reopen the
	 * files of an idle log. It is valid while the log ends there and has `epoch`. */
	int32_t known_epoch;
	int64_t known_end;

	enum mirror_status trouble; /* STATUS_MIRRORING if there is none */
	bool is_rejected;	    /* the trouble is that of the last append */
	char *reason;		    /* owned, or NULL */
	int64_t created_ms, due_ms, since_ms, troubled_ms; /* monotonic */

	/* The source's offsets as last seen, or -1. */
	int64_t source_start, source_stable_end, source_end;
	/* Wall clock, or 0. At caught_up_ms, the source had nothing that the log lacks now. At
	 * sample_ms, the source ended at sample_end. At empty_ms, the log had no record yet. */
	int64_t fetched_ms, caught_up_ms, sample_ms, sample_end, empty_ms;
	/* The credit of uncommitted appends. The first marked_len bytes end at marked_end. */
	int64_t held_len, marked_len, marked_end;
	int64_t sync_end; /* a sync up to here has been requested */

	int32_t cut_epoch;	  /* in which this broker has last cut the log */
	struct part_cursor *tail; /* owned, with a ref to its topic; for pull_save() */
};

static inline struct mirror_topic *pull_topic(const struct pull *p)
{
	return p->part->topic->mirror;
}

static inline const struct metadata_topic *pull_metadata(const struct pull *p)
{
	return metadata_find_topic_id(host_metadata(p->link->all->host), p->part->topic->id);
}

/* pull.c */
/* Creates, restarts and frees the topic's pulls according to the metadata. Fails with -ENOMEM. */
MUST_CHECK int pulls_reconcile(struct mirrors *all, struct mirror_topic *t);
void pulls_free(struct mirror_topic *t);
/* The link's process has ended. */
void pulls_on_closed(struct link *l);
/* Advances the pending pulls, and returns the credit of committed appends. */
void pulls_step(struct link *l);
/* Returns the running pull that the message is about, or NULL. */
struct pull *pull_of_message(struct link *l, const struct mirror_message *m);
/* Ends the current attempt. The next one starts after delay_ms. */
void pull_retry(struct pull *p, int64_t delay_ms);
void pull_stop(struct pull *p, enum mirror_status trouble, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Queues a mark with the partition's identity and epoch. */
void pull_mark(struct pull *p, struct mirror_mark mark);
/* The same for a pending pull, which is advanced again later in case the mark is lost. */
void pull_mark_until_applied(struct pull *p, struct mirror_mark mark);
/* The pull has nothing to do until the metadata changes. */
void pull_rest(struct pull *p);

/* pull_demote.c and pull_save.c: these advance a pending pull whose log this broker leads. After
 * -EAGAIN, they are called again soon. */
MUST_CHECK int pull_demote(struct pull *p, struct be_why *why);
MUST_CHECK int pull_save(struct pull *p, struct be_why *why);
void pull_save_free(struct pull *p);

/* pull_import.c */
/* Handles a message. Returns false if it must wait for the disk. */
MUST_CHECK bool pull_on_message(struct link *l, const struct mirror_message *m);

/* pull_state.c */
/* Whether this broker leads the partition, and its view includes all earlier leaders' records. */
bool pull_leads(const struct pull *p);
/* The end of the records that all in-sync replicas have synced. With `asks`, it also requests a
 * sync of the rest. */
int64_t pull_synced_end(struct pull *p, bool asks);
/* Updates the times that follow from the last Fetch. Call it before any change of the offsets. */
void pull_update_times(struct pull *p);
/* The wall clock at which the log had every tombstone that matters to it; 0: unknown. */
int64_t pull_complete_ms(const struct pull *p);
/* The reason may be empty. */
void pull_set_trouble(struct pull *p, enum mirror_status trouble, struct word reason);
/* The row borrows its reason from the pull. Returns false if another broker may lead. */
bool pull_describe(struct pull *p, bool asks_sync, struct survey_row *ret);
/* Reports lasting trouble, and follows the source's log start. */
void pulls_do_chores(struct link *l);

#endif
