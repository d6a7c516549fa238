/*
 * Two simulated clusters (simcluster.h) in lockstep, their clients, and a link between them.
 *
 * The brokers are complete, and the link runs the real Kafka client of programs/mirror/source. Only
 * the event loop of topicfs-mirror (child.c) and the gateway (gateway.c) are replaced.
 */
#ifndef TOPICFS_TESTS_SIM_REGIONS_H
#define TOPICFS_TESTS_SIM_REGIONS_H

#include "tests/sim/kafka/simsocket.h"

#define BROKER_CNT 3U
#define OFFSET_MAX 8192
#define WRITE_MAX 16384U
#define LINK_NAME "link"

/* The topics start in EAST, and WEST mirrors them. */
enum side { EAST, WEST, SIDE_CNT };
/* The group reads INPUT and writes OUTPUT. KEYED is compacted, and BRIEF loses old records. */
enum part { INPUT, OUTPUT, KEYED, BRIEF, PART_CNT };
#define EACH_PART(part) for (enum part part = INPUT; (part) < PART_CNT; (part)++)

/* The gateway shows records with these keys as the parts of a transaction on Apache Kafka. */
enum { KEY_COMMITTED = 't', KEY_COMMIT = 'T', KEY_ABORTED = 'x', KEY_ABORT = 'X' };

enum event {
	EVENT_COPIED,
	EVENT_HOLE,
	EVENT_ABORTED,
	EVENT_TRANSACTION,
	EVENT_REJECTED,
	EVENT_GROUP_OFFSET,
	EVENT_SOURCE_ELECTION,
	EVENT_MIRROR_ELECTION,
	EVENT_CONTROLLER,
	EVENT_POWER_LOSS,
	EVENT_BLACKOUT,
	EVENT_CHILD_KILLED,
	EVENT_CUT,
	EVENT_DELAY,
	EVENT_PAUSE,
	EVENT_DIVERGED,
	EVENT_RECREATED,
	EVENT_ACCEPTED,
	EVENT_PROMOTED,
	EVENT_FAILOVER_LAG,
	EVENT_REVERSED,
	EVENT_SAVED,
	EVENT_AIMED,
	EVENT_CNT
};

/* A record as a reader has seen it. */
struct sighting {
	uint64_t hash; /* of its timestamp, key, value and headers; 0: none */
	uint32_t id;   /* of its write */
	char key;
};

struct log_copy {
	struct sighting v[OFFSET_MAX];
	int64_t end; /* after the last record */
};

enum outcome {
	WRITE_OPEN, /* its transaction is open or aborted */
	WRITE_SENT,
	WRITE_ACKNOWLEDGED,
	WRITE_SEALED, /* it was acknowledged before a demotion, so it survives a blackout */
};

struct write {
	enum side side;
	enum part part;
	enum outcome outcome;
};

/* The state of a broker's log when the broker was found to lead a fenced mirror. */
struct fence {
	unsigned life;
	int32_t epoch;
	int64_t end;
};

struct region {
	struct simcluster c;
	struct program gateway; /* owns the sockets of the other region's link, and never runs */
	bool writes;		/* its writers are to continue */
	unsigned busy_cnt;	/* the writers that have not stopped yet */
	bool is_dark;		/* it has not recovered from a blackout yet */
	bool is_demoting;	/* its records are about to be replaced */
	unsigned loss_cnt;	/* how often it may have lost visible records */
	uint64_t deleted_index; /* the metadata index at which BRIEF was deleted, or 0 */
	struct log_copy seen[PART_CNT];
	int64_t reached[PART_CNT]; /* the highest log end of any replica */
	struct fence fences[PART_CNT][BROKER_CNT];
	int64_t group_offset; /* the last one that was acknowledged or read */
};

struct regions {
	struct region v[SIDE_CNT];
	uint64_t seed;
	int64_t now_us;
	enum side source;
	bool is_like_kafka; /* the source has transaction markers and aborted records */
	bool is_tiered;	    /* the mirrors are */
	bool stops;

	/* The network between the regions. */
	struct list children;
	int64_t cut_until_us[SIDE_CNT][BROKER_CNT];
	bool has_faults;
	int64_t lag_until_us;  /* every Fetch is slow, but other requests are not */
	unsigned injector_cnt; /* the programs that still cause faults */

	struct write writes[WRITE_MAX];
	uint32_t write_cnt;
	int64_t released[PART_CNT]; /* the end of the mirrored offsets; -1 while it is a mirror */
	bool is_fenced[PART_CNT];   /* it was seen between the fence and its release */
	int64_t needed[PART_CNT];   /* the ends that the mirrored group offset depends on */
	bool has_lost[PART_CNT];    /* the source may have lost committed records */
	int64_t shared[PART_CNT]; /* the end of the records from before the last change of roles */
	bool is_stuck[PART_CNT];  /* its demotion has stopped, so it is not a mirror */
	/* Of BRIEF: the source's log start when the link started and now, and the end of the gaps
	 * that the operator has accepted. */
	int64_t first_start, start, accepted_end;
	unsigned events[EVENT_CNT];
};

extern struct regions *regions;

static inline struct region *source_region(void)
{
	return &regions->v[regions->source];
}

static inline struct region *mirror_region(void)
{
	return &regions->v[!regions->source];
}

static inline struct region *region_of(struct simcluster *c)
{
	return CONTAINER_OF(c, struct region, c);
}

static inline enum side side_of(const struct region *r)
{
	return (enum side)(r - regions->v);
}

static inline const char *topic_of(enum part part)
{
	return part == KEYED ? "keyed" : part == BRIEF ? "brief" : "plain";
}

static inline unsigned number_of(enum part part)
{
	return part == OUTPUT;
}

/* ---- regions.c. Programs must not call the functions that let time pass. ---- */

void regions_start(uint64_t seed, bool prints);
/* Stops the clients, runs the final checks of each cluster, and adds to `events`. */
void regions_finish(void);
void regions_free(void);
uint64_t regions_rnd(uint64_t n);
void regions_note(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* Prints the end of both histories and the name of the broken invariant, and aborts. */
[[noreturn]] void regions_fail(const char *invariant, const char *fmt, ...) PRINTF_LIKE(2, 3);
void regions_sleep(int64_t us);
/* Runs fn as a program, and waits until it has returned. */
void regions_run(struct region *r, void (*fn)(struct program *p), unsigned number);
/* These write or read a file on any mount. The text is valid until the next regions_cat(). */
int regions_tell(struct region *r, uint64_t dir, const char *path, const char *fmt, ...)
	PRINTF_LIKE(4, 5);
const char *regions_cat(struct region *r, uint64_t dir, const char *path);
/* Ends the region's faults, and waits until it has recovered. */
void regions_heal(struct region *r);

void regions_wait(int64_t until_us, const char *invariant, const char *what);
#define AWAIT(invariant, what)                                                                     \
	for (int64_t until_us = regions->now_us + CLUSTER_HEAL_US; !(what);                        \
	     regions_wait(until_us, invariant, #what)) {                                           \
	}

/* ---- faults.c ---- */

#define FAULTS_US 4000000

/* Starts random faults, which last for that long. */
void faults_start(unsigned for_us);
/* Delays responses, and may start random faults or faults that are aimed at a command's steps. */
void faults_start_for_command(void);
/* Waits for the end of the faults, and for both regions to recover. */
void faults_end(void);
/* Cuts the power of a region that has recovered from earlier faults, and lets it recover. */
void faults_black_out(struct region *r);

/* ---- child.c ---- */

void children_step(void);
/* Kills or stalls one of the processes. */
void children_harm(void);
void children_kill(void);

/* ---- gateway.c ---- */

/* A connection to the gateway of one broker. */
struct gateway {
	struct simsocket *socket;
	struct buf in, out; /* Kafka's frames */
	struct buf pending; /* a byte for each relayed request: 1 for a Fetch */
};

/* Fails with -ECONNREFUSED. */
int gateway_open(struct gateway *g, struct word host);
void gateway_close(struct gateway *g);
/* Handles `in` and fills `out`. Returns false if the connection has ended. */
bool gateway_step(struct gateway *g);
/* A program that keeps the gateway of broker p->number registered. */
void gateway_register(struct program *p);

/* ---- clients.c ---- */

void clients_start(struct region *r);

/* ---- ledger.c: the invariants ---- */

/* Checks the brokers' state. */
void ledger_observe(void);
/* Reads the partition from an offset on, and checks its records. Copies them to ret unless that is
 * NULL. Returns false if the read fails. */
bool ledger_read(struct program *p, enum part part, int64_t from, struct log_copy *ret);
uint32_t ledger_add_write(struct region *r, enum part part, enum outcome outcome);
void ledger_on_acknowledged(uint32_t id);
void ledger_on_group_offset(int64_t input_end, int64_t output_end);
/* The region may have lost committed records of the partition. */
void ledger_on_loss(struct region *r, enum part part);
/* Reads both regions, which must have recovered, and compares them. */
void ledger_compare(void);
/* By the last comparison: whether the mirror has a record that the source has lost. */
bool ledger_has_diverged(enum part part);
/* By the last comparison: every write that `side` has acknowledged is in the other region. */
void ledger_check_acknowledged(const char *invariant, enum side side);
/* The former source has become the mirror. */
void ledger_swap_roles(void);
/* By the last comparison: every record of the former source is on the new one, or is saved. */
void ledger_check_failback(void);

#endif
