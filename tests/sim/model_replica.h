/*
 * Shared declarations of the replication model. model_replica.c is the test program, and
 * model_controller.c maintains the metadata.
 */
#ifndef TOPICFS_TESTS_SIM_MODEL_REPLICA_H
#define TOPICFS_TESTS_SIM_MODEL_REPLICA_H

#include "replication/core/replica.h"

#include <stdio.h>
#include <stdlib.h>

#define NODES 5U
#define RECORDS 8192
#define SETS 4096U
#define PACKETS 40U
#define BATCH 16U

/* Rare events that a batch of seeds must cover for the checks to be meaningful. */
enum rare {
	RARE_CUT,
	RARE_ANEW,
	RARE_DEPOSED,
	RARE_MARKED_BACK,
	RARE_DEAD_BACK,
	RARE_LAGGED,
	RARE_ALL_MARKED,
	RARE_LOST,
	RARE_REPLACED,
	RARE_GAVE_UP,
	RARE_SLACK_USED,
	RARE_SLACK_LOWERED,
	RARE_SURVIVORS,
	RARE_SHORT_SURVIVOR,
	RARE_DISK_LOST,
	RARE_DISASTER,
	RARE_CNT
};

struct record {
	int32_t epoch;
	uint32_t number; /* identifies the append */
};

struct node {
	struct replica r;
	struct replica_peer peers[REPLICA_MAX];
	uint64_t incarnation;
	bool is_up, is_open;
	bool has_lost;	   /* it lost power and has not registered since */
	bool is_blank;	   /* it lost its disk and has not registered since */
	bool is_stale;	   /* it may show records that all replicas have lost */
	int64_t open_ms;   /* when its log opens */
	int64_t still_ms;  /* it is paused until then */
	int64_t full_ms;   /* its disk is full until then */
	int64_t away_ms;   /* it receives no metadata until then */
	int64_t silent_ms; /* when the controller last heard from it */
	int64_t asked_ms;  /* time of the last fetch; INT64_MIN if one is due */
	int64_t sync_ms;   /* when the sync up to sync_end completes; -1 if none */
	int64_t sync_end;
	int64_t stall_ms;    /* no sync completes until then */
	unsigned known;	     /* index of the newest replica set that it knows */
	bool is_touched;     /* an event has arrived */
	bool is_kept[NODES]; /* fetches that wait for new data */
	struct replica_fetch kept[NODES];
	/* On its disk, which is durable up to `stable`: */
	int64_t start, end, stable, watermark;
	struct record log[RECORDS];
	int64_t checked; /* the log matches the committed log up to here */
};

struct packet {
	int64_t at_ms; /* 0 if this slot is free */
	uint32_t to;   /* 0 for the controller */
	enum { FETCH, ANSWER, PROPOSAL } kind;
	struct replica_fetch fetch;
	struct replica_proposal proposal;
	struct replica_answer answer;
	unsigned cnt;
	struct record records[BATCH];
};

struct world {
	uint64_t seed, rnd;
	int64_t now_ms;
	struct node nodes[NODES]; /* index 0 is node ID 1 */
	bool cut[NODES + 1][NODES + 1];
	struct packet packets[PACKETS];
	struct replica_set sets[SETS]; /* all versions, in order */
	unsigned set_cnt;
	bool was_in_sync[NODES]; /* at any time since it got its replica */
	bool is_min_set;	 /* min_insync is fixed, not a majority of was_in_sync */
	bool syncs;		 /* the topic syncs, so no committed record may be lost */
	bool is_strict;		 /* a setting or a move allows no slack for now */
	unsigned factor;	 /* the fewest replicas */
	bool is_calm;		 /* the faults have stopped */
	bool is_quiet;		 /* the writers have stopped, too */
	bool is_exact;		 /* the high watermark survives a kill unchanged */
	uint64_t fault_one_in, power_one_in, sync_ms;
	uint32_t number;
	int64_t place[RECORDS]; /* by append number: the offset of the record */
	/* The committed log, and how much was acknowledged, synced and shown by a leader. */
	struct record agreed[RECORDS];
	int64_t agreed_cnt, answered, synced, told;
	int32_t lost_epoch; /* of the first leader after the last total power loss */
};

#define CHECK(what)                                                                                \
	do {                                                                                       \
		if (!(what)) {                                                                     \
			fprintf(stderr, "seed %llu: %s:%d: %s\n", (unsigned long long)w->seed,     \
				__FILE__, __LINE__, #what);                                        \
			abort();                                                                   \
		}                                                                                  \
	} while (0)

static inline uint64_t below(struct world *w, uint64_t max)
{
	w->rnd ^= w->rnd >> 12;
	w->rnd ^= w->rnd << 25;
	w->rnd ^= w->rnd >> 27;
	return (w->rnd * 0x2545f4914f6cdd1dULL >> 11) % max;
}

static inline uint32_t id_of(const struct world *w, const struct node *n)
{
	return (uint32_t)(n - w->nodes) + 1;
}

static inline bool is_same(const struct record *a, const struct record *b)
{
	return a->epoch == b->epoch && a->number == b->number;
}

void model_count(enum rare what);

/* Returns the current metadata. The brokers learn of changes with a delay. */
struct replica_set *controller_set(struct world *w);
/* Returns NULL if the broker has no replica. */
struct replica_member *controller_member(struct replica_set *s, uint32_t node);
void controller_begin(struct world *w);
void controller_step(struct world *w);
/* Registers a broker that has started. */
void controller_on_start(struct world *w, struct node *n);
/* Applies a leader's proposal, unless the metadata has changed since it was made. */
void controller_on_proposal(struct world *w, const struct replica_proposal *p);

#endif
