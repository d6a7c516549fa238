/*
 * What the files of the model share. model_replica.c is the program; model_controller.c keeps the
 * metadata.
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

/* What a batch of seeds must have come by, or the checks say little. */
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
	RARE_CNT
};

struct record {
	int32_t epoch;
	uint32_t number; /* of the append */
};

struct node {
	struct replica r;
	uint64_t incarnation;
	bool is_up, is_open;
	bool has_lost;	   /* power, and not registered since */
	bool is_stale;	   /* it may show what was lost by all */
	int64_t open_ms;   /* its log is opened then */
	int64_t still_ms;  /* it stands still until then, */
	int64_t full_ms;   /* its disk is full until then, */
	int64_t away_ms;   /* hears nothing of the metadata until then, */
	int64_t silent_ms; /* and was heard of last then */
	int64_t asked_ms;  /* INT64_MIN: it has to ask */
	int64_t sync_ms;   /* a sync ends then, of the log up to sync_end; -1: none */
	int64_t sync_end;
	unsigned known;	     /* the newest set that it knows */
	bool is_touched;     /* something came */
	bool is_kept[NODES]; /* fetches that wait for something new */
	struct replica_fetch kept[NODES];
	/* On its disk, which has everything up to stable for certain: */
	int64_t start, end, stable, watermark;
	struct record log[RECORDS];
	int64_t checked; /* up to here the log is the one that was agreed on */
};

struct packet {
	int64_t at_ms; /* 0: this place is free */
	uint32_t to;   /* 0: the controller */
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
	struct node nodes[NODES]; /* node id 1 is the first */
	bool cut[NODES + 1][NODES + 1];
	struct packet packets[PACKETS];
	struct replica_set sets[SETS]; /* as they came */
	unsigned set_cnt;
	bool was_in_sync[NODES]; /* since it has a copy */
	bool is_min_set;	 /* else it is more than half of these */
	bool is_calm;		 /* no more faults */
	bool is_quiet;		 /* nor writers */
	bool is_exact;		 /* a kill keeps the watermark as it was */
	uint64_t fault_one_in, power_one_in, sync_ms;
	uint32_t number;
	int64_t place[RECORDS]; /* by number: the offset that it was appended at */
	/* What was agreed on, and what was promised of it. */
	struct record agreed[RECORDS];
	int64_t agreed_cnt, answered, synced, told;
	int32_t lost_epoch; /* of the first leader after the last loss of all */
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

/* The metadata as they are now; what each broker knows of them is older. */
struct replica_set *controller_set(struct world *w);
/* NULL: that broker has no copy. */
struct replica_member *controller_member(struct replica_set *s, uint32_t node);
void controller_begin(struct world *w);
void controller_step(struct world *w);
/* A broker has started. */
void controller_on_start(struct world *w, struct node *n);
/* What a leader wants counts if nothing has changed since. */
void controller_on_proposal(struct world *w, const struct replica_proposal *p);

#endif
