/*
 * The two records that a redrive keeps in __consumer_offsets. A *run* is one command, and is
 * written when its state changes. A *step* is the decision about the next dead letters, and is
 * written far more often. docs/internals/disk-format.md has their layouts.
 *
 * The decoders fail with -EBADMSG, -EPROTONOSUPPORT or -ENOMEM.
 */
#ifndef TOPICFS_GROUPS_REDRIVE_RECORD_H
#define TOPICFS_GROUPS_REDRIVE_RECORD_H

#include "lib/base/buf.h"
#include "lib/base/identity.h"
#include "lib/base/limits.h"

#define REDRIVE_ERROR_LEN 400U
/* A step costs two syncs, whatever its size. These bounds keep its record below 8 KiB. */
#define REDRIVE_ENTRIES_MAX 512U
#define REDRIVE_LANES_MAX 64U
/* As an entry's lane: the dead letter cannot be sent, and stays unmarked. */
#define REDRIVE_NO_LANE UINT8_MAX

/* These numbers are stored. A run is active in the first two states, and never returns to them. */
enum redrive_state : uint8_t {
	REDRIVE_RUNNING,
	REDRIVE_CANCELING, /* waits for the end of its step */
	REDRIVE_FINISHED,
	REDRIVE_FAILED,
	REDRIVE_CANCELED,
};

/* Offsets of the dead-letter topic. */
struct redrive_range {
	uint32_t partition;
	int64_t from, to;
};

/* A zeroed struct is valid for redrive_run_fini(). */
struct redrive_run {
	uint64_t id; /* counts the runs of a group, starting at 1 */
	enum redrive_state state;
	uint8_t topic_id[16];
	int64_t started_ms;
	uint64_t total; /* the unmarked dead letters at the start */
	struct identity who;
	char error[REDRIVE_ERROR_LEN]; /* why the first dead letter was not sent, or "" */
	struct redrive_range *ranges;  /* owned */
	uint32_t range_cnt;

	/* Unless one of these is set, the record has the form that wire version 12 can read. */
	struct redrive_options {
		char group[GROUP_NAME_MAX + 1]; /* only this group's dead letters; "": all */
		char to[TOPIC_NAME_MAX + 1];	/* "": the topics that they name */
		bool sends_outdated;
	} options;
	uint64_t
		outdated_cnt; /* the dead letters that stay pending because their key has changed */
};

/* A target partition. It gets its records of the step as one batch. */
struct redrive_lane {
	uint8_t topic_id[16];
	uint32_t partition;
	int64_t from; /* the batch cannot be stored before this offset */
};

struct redrive_entry {
	int64_t offset;
	uint8_t lane;
};

/* Without lanes, there is no decision, and only the first two fields are stored. */
struct redrive_step {
	uint64_t run_id;
	uint64_t sent_cnt; /* by the earlier steps */
	int64_t sender;
	struct redrive_range range;
	uint32_t lane_cnt, entry_cnt;
	struct redrive_lane lanes[REDRIVE_LANES_MAX];
	/* The unmarked dead letters in the range, in order. */
	struct redrive_entry entries[REDRIVE_ENTRIES_MAX];
};

static inline bool redrive_is_active(const struct redrive_run *run)
{
	return run->state < REDRIVE_FINISHED;
}

void redrive_run_fini(struct redrive_run *run);
void redrive_run_encode(const struct redrive_run *run, struct buf *out);
/* The caller calls redrive_run_fini() even after a failure. */
MUST_CHECK int redrive_run_decode(const void *data, size_t len, struct redrive_run *ret);
/* Unless is_decided is set, it writes the step as if it had no lanes. */
void redrive_step_encode(const struct redrive_step *step, bool is_decided, struct buf *out);
MUST_CHECK int redrive_step_decode(const void *data, size_t len, struct redrive_step *ret);

#endif
