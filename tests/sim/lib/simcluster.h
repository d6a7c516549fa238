/*
 * A simulated cluster of complete brokers (simmount_fleet.h), client programs on its mounts, and
 * the guarantees that the programs check.
 *
 * A program is a function that runs in a coroutine. Its system calls return when the mount has
 * responded, or with -ENOTCONN if the broker is gone. The history has one line for each call,
 * response, fault and broker log line. The same seed reproduces the same history.
 *
 * The model tracks two things. For each partition, it has the records that any reader has seen, in
 * order. All later readers on all mounts must see the same records. For each record, it has the
 * result that its writer received.
 */
#ifndef TOPICFS_TESTS_SIMCLUSTER_H
#define TOPICFS_TESTS_SIMCLUSTER_H

#include "tests/sim/lib/simmount_fleet.h"

#include "daemon/broker/broker.h"
#include "store/log/plog.h"

#define CLUSTER_PROGRAMS 40
#define CLUSTER_TOPICS 2	     /* single-partition topics that retain every record */
#define CLUSTER_SHORT CLUSTER_TOPICS /* index of one more topic, with short retention */
#define CLUSTER_ALL (CLUSTER_TOPICS + 1)
#define CLUSTER_WRITERS 5
#define CLUSTER_NUMBERS 8192 /* record numbers per writer */
#define CLUSTER_RECORDS 16384
/* "WRITER NUMBER\n" */
#define CLUSTER_LINE 9
#define CLUSTER_ANSWER 65547 /* response buffer size; a multiple of CLUSTER_LINE */
#define CLUSTER_HEAL_US 60000000

struct simcluster;
struct consumers;
struct workers;
struct shippers;
struct transactors;

/* The result that a writer has received for a record. */
enum told { TOLD_NOTHING, TOLD_ASKED, TOLD_REFUSED, TOLD_WRITTEN, TOLD_SYNCED };

struct record_truth {
	unsigned writer, number;
};

/* The state of a record that a program writes. */
struct writing {
	uint8_t told, topic;
	bool is_there;	/* a reader has seen it */
	uint8_t broker; /* the broker whose mount received the write */
	uint16_t life;	/* the run of that broker */
	uint16_t acked; /* acknowledged offset + 1; 0 if none */
};

struct part_truth {
	struct record_truth v[CLUSTER_RECORDS];
	unsigned cnt;
	unsigned last[CLUSTER_WRITERS]; /* highest record number of each writer */
	bool is_copied[FLEET_MAX];	/* the broker has every record at the end of the test */
	/* Per broker: the number of records that its mount has shown in this run. */
	unsigned shown[FLEET_MAX], shown_life[FLEET_MAX];
	uint64_t shown_answer[FLEET_MAX]; /* the response that reported that number */
};

enum asking { ASKING_NOTHING, ASKING_ASKED, ASKING_SENT, ASKING_ANSWERED };

struct program {
	struct simcluster *c;
	struct co *co;
	void (*fn)(struct program *p);
	unsigned idx;
	unsigned number; /* chosen by the caller of simcluster_program() */
	struct {
		unsigned topic, mount, number;
	} order;      /* arguments of script_append() */
	uint32_t uid; /* the user and group of its requests; initially root */
	bool is_done;
	int64_t due_us; /* when the program resumes */
	/* The mount of the program's open file. */
	struct fleet_broker *b;
	unsigned life;
	uint64_t dir, file, fh;
	int flags;
	unsigned due_cnt; /* the records that a read to the end must return */
	/* The current request. */
	enum asking asking;
	bool is_interrupted;
	int64_t asked_us;
	uint64_t answer; /* sequence number of the response */
	char path[40];	 /* the file that was opened last */
	uint32_t op;
	uint64_t node, unique;
	const void *body, *more;
	size_t body_len, more_len;
	int err;
	size_t len;
	_Alignas(8) uint8_t data[CLUSTER_ANSWER];
};

struct simcluster {
	struct fleet fleet;
	uint64_t seed, answer_cnt;
	unsigned cnt;
	char list[400];		   /* the value of --cluster */
	bool is_wanted[FLEET_MAX]; /* the broker should be running */
	unsigned power_cut_cnt;
	bool has_lost[FLEET_MAX]; /* it may have lost data and has not recovered yet */
	/*
	 * Until this time the broker's disk is full, or has just been full, so errors in its log
	 * and an exit are expected. 0 if the disk is not full.
	 */
	int64_t full_until_us[FLEET_MAX];
	/* When to restart a broker that exited with a transient error, as a supervisor would. */
	int64_t again_us[FLEET_MAX];
	struct program programs[CLUSTER_PROGRAMS];
	unsigned program_cnt;
	struct list sockets; /* simsocket.h */
	bool stops;	     /* asks the programs to finish */
	struct part_truth parts[CLUSTER_TOPICS];
	struct writing writings[CLUSTER_WRITERS][CLUSTER_NUMBERS];
	/*
	 * The node ID of the leader of each epoch and the controller of each term; 0 if none yet.
	 */
	uint8_t leaders[CLUSTER_TOPICS][1024], controllers[1024];
	struct buf history;
	bool prints; /* print the history as it is recorded */
	/* The newest metadata that any broker has had, including brokers that are now down. */
	struct {
		uint64_t index;
		uint64_t incarnations[FLEET_MAX]; /* of each broker's session; 0 if it has none */
		struct metadata_partition parts[CLUSTER_ALL];
	} known;
	bool is_cut, has_wiped[FLEET_MAX];
	unsigned home;	    /* the partition of __consumer_offsets that a script is about */
	bool has_no_relays; /* brokers find no route around a cut link, as in wire version 2 */
	/*
	 * Whether some brokers run the previous version, and the version of each (0: not started).
	 */
	bool has_older;
	uint8_t versions[FLEET_MAX];
	/* A bit has flipped on the broker's disk; the broker has logged the corruption. */
	bool is_flipped[FLEET_MAX], is_told[FLEET_MAX];
	bool is_damaged[FLEET_MAX]; /* its files were damaged, so it may log errors */
	int64_t max_jump_us;	    /* limits the jumps of clocks; 0: no limit */
	bool has_own_topics;	    /* the test writes to further topics, which must recover too */
	bool is_short_empty;	    /* CLUSTER_SHORT has had no record by the end of the run */
	bool opts_out;		    /* the cluster has log.sync=false */
	bool flushes; /* every topic has flush.messages=1, so a blackout loses nothing visible */
	bool is_dark; /* after a blackout, visible records may be lost */
	/* A program that runs after the other checks. With an object store, the disks then need not
	 * have every record. */
	void (*last_check)(struct program *p);
	struct consumers *consumers;	 /* simconsumers.h; NULL if there is no group */
	struct workers *workers;	 /* simworkers.h; NULL if there are no workers */
	struct shippers *shippers;	 /* simshippers.h; NULL if there are no shippers */
	struct transactors *transactors; /* simtransact.h; NULL if there are none */
	/* Event counts for this seed. A batch of seeds must cover every event. */
	struct simcluster_seen {
		unsigned written, refused, killed, lost_power, held;
		unsigned slowed, filled, no_room; /* slow disks, full disks, ENOSPC appends */
		unsigned elected, elected_in_cut; /* partition leaders and controllers */
		unsigned truncated;		  /* log truncations */
		unsigned truncated_leaders;	  /* those on the leader of the previous epoch */
		unsigned wiped_returned;	  /* voters that returned with a new disk */
		unsigned shrank, grew;		  /* ISR changes */
		unsigned snapshots;		  /* metadata snapshots that a broker installed */
		unsigned rejoined;		  /* brokers that had mounted without a quorum */
		unsigned jumped;		  /* clock jumps */
		unsigned flipped, told;		  /* bit flips; those that a broker detected */
		unsigned held_back, permitted;	  /* changes that need the newer version */
		unsigned upgraded;		  /* clusters whose last broker was upgraded */
		/*
		 * Consumer groups: records delivered and redelivered; acknowledged commits, seeks
		 * and rejections; partition assignments observed; coordinator takeovers.
		 */
		unsigned given, given_again, committed, sought, rejected, claimed, coordinated;
		/*
		 * Transactions: committed; aborted; commits with an unknown outcome; commits that
		 * another broker took over.
		 */
		unsigned transacted, dropped, unsure, inherited;
		/* Resumable producers: writes that were accepted, and writes that were fenced. */
		unsigned shipped, fenced;
		unsigned compressed; /* compressed batches on the disks at the end */
		unsigned retried;    /* batches of idempotent producers whose outcome was unknown */
		/* Kafka transactions, and their requests that had to be sent again. */
		unsigned spread; /* clusters whose groups were spread */
		unsigned kafka_committed, kafka_aborted, kafka_retried, kafka_delayed;
	} seen;
};

/* Returns the current cluster. */
struct simcluster *simcluster_now(void);
/* Makes c the current cluster. If several exist, call this before any of its brokers runs. */
void simcluster_use(struct simcluster *c);
/* Sets up cnt brokers with empty disks, but does not start them. */
void simcluster_init(struct simcluster *c, uint64_t seed, unsigned cnt, bool prints);
void simcluster_fini(struct simcluster *c);
/* Prints the end of the history and the failure message, and aborts. */
[[noreturn]] void simcluster_fail(struct simcluster *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
void simcluster_note(struct simcluster *c, const char *who, const char *fmt, ...) PRINTF_LIKE(3, 4);

void simcluster_start(struct simcluster *c, unsigned i);
void simcluster_kill(struct simcluster *c, unsigned i, bool power);
void simcluster_end(struct simcluster *c, unsigned i);
/* Empties the broker's data directory for its next start. */
void simcluster_wipe(struct simcluster *c, unsigned i);
/* Makes the broker's disk run out of space soon, or frees the space again. */
void simcluster_fill(struct simcluster *c, unsigned i, bool is_full);
/* Flips one bit in a partition's values. The broker must be down. */
void simcluster_flip(struct simcluster *c, unsigned i);
/* Restarts a broker on a new disk, as an operator would after suspected corruption. */
void simcluster_replace(struct simcluster *c, unsigned i);
/* Chooses the version for the broker's next run (simcluster_version.c). */
void simcluster_choose_version(struct simcluster *c, unsigned i);

struct program *simcluster_program(struct simcluster *c, void (*fn)(struct program *p),
				   unsigned number);
/* Runs the cluster until done() is true. Returns false if for_us passes first. */
bool simcluster_run(struct simcluster *c, int64_t for_us, bool (*done)(struct simcluster *c));

/* ---- System calls for programs. They return 0 or more, or a negative errno. ---- */

void program_sleep(struct program *p, int64_t us);
uint64_t program_rnd(struct program *p, uint64_t n);
/* Returns a broker that is mounted, or NULL if there is none. */
struct fleet_broker *program_mount(struct program *p);
/* program_mkdir() creates a topic; program_make(), an entry in a fixed directory (NODE_*). */
int program_mkdir(struct program *p, struct fleet_broker *b, const char *name);
int program_make(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name);
int program_rmdir(struct program *p, struct fleet_broker *b, const char *name);
int program_remove(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name);
int program_chmod(struct program *p, struct fleet_broker *b, const char *topic, unsigned mode);
int program_open(struct program *p, struct fleet_broker *b, const char *topic, const char *name,
		 int flags);
/* Like program_open(), with a path below one of the fixed directories. */
int program_open_at(struct program *p, struct fleet_broker *b, uint64_t dir, const char *path,
		    int flags);
/* Writes text to the topic's config file in one write. */
int program_config(struct program *p, struct fleet_broker *b, const char *topic, const char *text);
int program_write(struct program *p, const char *text, size_t len);
/* Writes at a position, as producer files require. Returns the number of bytes accepted. */
int program_write_at(struct program *p, const char *text, size_t len, uint64_t pos);
int program_fsync(struct program *p);
/* Reads up to CLUSTER_ANSWER bytes into p->data. */
int program_read(struct program *p, uint64_t pos);
int program_read_len(struct program *p, uint64_t pos, uint32_t len);
int64_t program_size(struct program *p);
int program_close(struct program *p);
/* Simulates a signal: if the program is blocked in a call, the call returns -EINTR. */
void program_interrupt(struct program *p);

/* ---- simcluster_program.c ---- */

/* A program has one open file at a time. It can save that file here and resume it later. */
struct open_file {
	uint64_t file, fh;
	int flags;
	unsigned life;
	char path[40];
};
struct open_file program_put_aside(const struct program *p);
void program_take_up(struct program *p, const struct open_file *f);
/*
 * Reads from another file on the same mount at pos, and keeps the program's own file open. ret is
 * NUL-terminated, and empty if there is no data.
 */
int program_look(struct program *p, uint64_t dir, const char *path, uint64_t pos, char *ret,
		 size_t len);
/* Like program_look(), but writes text in one write. */
int program_tell(struct program *p, uint64_t dir, const char *path, const char *text);
/* Writes text to a file in cluster/ in one write, on any mount. */
int program_administer(struct program *p, const char *file, const char *text);

/* Programs that run until c->stops is set: */

/* Writes records as writer p->number, and checks that other mounts show them. */
void simcluster_writer(struct program *p);
/* Writes records as an idempotent Kafka producer (simcluster_producer.c). */
void simcluster_producer(struct program *p);
void simcluster_reader(struct program *p);
/*
 * Writes cnt records, starting with `number`, to the open file in one write. Returns false if the
 * mount is gone.
 */
bool simcluster_write(struct program *p, unsigned topic, unsigned number, unsigned cnt);
/* Follows a partition, as `tail -f` does. */
void simcluster_follower(struct program *p);
/* Writes one record to each topic, to wake blocked readers. */
void simcluster_waker(struct program *p);
/* Writes a large volume to CLUSTER_SHORT. */
void simcluster_spender(struct program *p);
/* Creates, grows and deletes its own topics. */
void simcluster_administrator(struct program *p);
/* Reads and checks the open file from record `from` to the end. */
void simcluster_read(struct program *p, unsigned topic, unsigned from);

/* ---- simcluster_play.c: the start and the end of a test run ---- */

/* Runs the cluster until done() is true. Fails after one minute of virtual time. */
void simcluster_must(struct simcluster *c, bool (*done)(struct simcluster *c), const char *what);
/* Returns true if all programs have finished. */
bool simcluster_is_idle(struct simcluster *c);
bool simcluster_are_mounted(struct simcluster *c);
/* A program that creates so many groups that the cluster spreads them, and waits for that. */
void simcluster_spreader(struct program *p);
/* Creates the test topics. Call it after starting the brokers. */
void simcluster_found(struct simcluster *c);
/* Sets a dynamic setting for all brokers, and waits until they have it. */
void script_set(struct program *p, const char *name, int64_t value);
/* Sets log.sync=false for all brokers. It needs a finalized upgrade. */
void program_stop_syncing(struct program *p);
/* The same outside a program, for script_main(). */
void simcluster_stop_syncing(struct simcluster *c);
/* Ends all faults, and starts the brokers that are down. */
void simcluster_heal(struct simcluster *c);
/*
 * Stops the faults, waits for the cluster to recover, and checks that every acknowledged record is
 * on every replica. Then it stops the brokers.
 */
void simcluster_finish(struct simcluster *c);

/*
 * Helpers for scripts. A script is a program that causes events in a fixed order. It numbers its
 * records, and a separate writer on the chosen mount writes each record.
 */

#define SCRIPT_SESSION_MS 700

/* A script named NAME@X starts with script_spread() for X. That is slow, so it runs only by name or
 * with TOPICFS_LONG. */
struct script {
	const char *name;
	void (*fn)(struct program *p);
	unsigned brokers;
};

/*
 * The main() of a test that consists of scripts (simscript.c). Each script gets its own cluster,
 * which ready() may inspect first. The cluster must recover fully after the script. The arguments
 * NAME [SEED] print the history of one script.
 */
int script_main(int argc, char **argv, const struct script *all, unsigned cnt,
		void (*ready)(struct simcluster *c));

/* Waits until the condition holds. It polls often enough to act between two messages. */
#define UNTIL(p, what)                                                                             \
	for (int64_t until_us = (p)->c->fleet.now_us + CLUSTER_HEAL_US; !(what);                   \
	     script_wait(p, until_us, #what)) {                                                    \
	}
/* Fails unless the condition holds for ms milliseconds. */
#define WHILE_MS(p, ms, what)                                                                      \
	for (int64_t until_us = (p)->c->fleet.now_us + (ms) * 1000LL;                              \
	     (p)->c->fleet.now_us < until_us; program_sleep(p, 500))                               \
	MUST(p, what)
#define MUST(p, what)                                                                              \
	do {                                                                                       \
		if (!(what))                                                                       \
			simcluster_fail((p)->c, "%s: this is not so", #what);                      \
	} while (0)

void script_wait(struct program *p, int64_t until_us, const char *what);
/* Returns the log end offset of broker i's replica, or -1 if it has none or is down. */
int64_t script_end(const struct simcluster *c, unsigned topic, unsigned i);
int64_t script_end_of(const struct simcluster *c, const char *topic, unsigned partition,
		      unsigned i);
int64_t script_start_of(const struct simcluster *c, const char *topic, unsigned partition,
			unsigned i);
int64_t script_watermark(const struct simcluster *c, unsigned topic, unsigned i);
/* script_cut() cuts a link in one direction. script_isolate() cuts all links of a broker. */
void script_cut(struct simcluster *c, unsigned from, unsigned to, bool is_cut);
void script_isolate(struct simcluster *c, unsigned i, bool is_cut);
/* Starts broker i and waits until it has a session. */
void script_start(struct program *p, unsigned i);
/* Starts a program that appends the record. script_told() returns the result so far. */
void script_append(struct simcluster *c, unsigned topic, unsigned mount, unsigned number);
enum told script_told(const struct simcluster *c, unsigned number);
/* Appends an idempotent producer's record to topic 0. Returns its offset or a negative errno. */
int64_t script_produce(struct program *p, unsigned mount, uint32_t sequence);
/* Checks that mount i shows cnt records, and that they match what other readers have seen. */
void script_read(struct program *p, unsigned topic, unsigned i, int64_t cnt);
/* Returns the newest metadata that any broker has. */
const struct metadata *script_metadata(struct simcluster *c);
/* Returns the index of the partition's leader, or c->cnt if the partition is offline. */
unsigned script_leader(struct simcluster *c, const char *topic, unsigned partition);
/* Returns the index of the broker that coordinates the groups and all transactions. */
unsigned script_coordinator(struct simcluster *c);
/* Spreads the coordinators, and waits until their partitions have moved. From then on,
 * script_coordinator() is that of the group or transactional ID with this name. */
void script_spread(struct program *p, const char *name);
enum script_copy { NO_COPY, OLD_COPY, IN_SYNC };
/* Returns the state of that broker's replica of the partition. */
enum script_copy script_copy(struct simcluster *c, const char *topic, unsigned partition,
			     unsigned broker);
void script_make_topic(struct program *p, const char *name, unsigned partitions);
/* Appends text to a file below topics/, on any mount. */
void script_put(struct program *p, const char *path, const char *text);
/* Reads a whole file of mount i into out. */
int script_cat(struct program *p, unsigned i, uint64_t dir, const char *path, struct buf *out);
/* Whether the history, which includes the brokers' logs, contains the text. */
bool script_saw(const struct simcluster *c, const char *text);
/* Restarts the brokers with the model object store. */
void script_use_store(struct program *p);
/* Returns a broker other than a and b. */
unsigned script_another(const struct simcluster *c, unsigned a, unsigned b);

/* ---- simcluster_ends.c ---- */

/* Notes which records exist before the program opens p->path. */
void simcluster_on_open(struct program *p);
/* Checks that the open file, which has ended at pos, had those records. */
void simcluster_on_end(struct program *p, uint64_t pos);

/* ---- simcluster_check.c ---- */

/* Checks the invariants that the brokers' state must satisfy at all times. */
void simcluster_check(struct simcluster *c);
/* Notes the metadata that a response may rely on, because the broker can exit in the same step. */
void simcluster_on_response(struct simcluster *c, struct fleet_broker *b);
/* Prints the state of each broker. */
void simcluster_describe(struct simcluster *c);
/* Counts and checks one line of a broker's log. */
void simcluster_on_log(struct simcluster *c, enum log_level level, const char *text);
/* Checks the size that the program's mount has reported for the topic's partition. */
void simcluster_on_size(struct program *p, unsigned topic, int64_t size);
/* Checks the len bytes in p->data that were read at pos. */
void simcluster_on_read(struct program *p, unsigned topic, uint64_t pos, size_t len);
/* Records a blackout: all brokers have lost power at once, so unsynced records may be lost. */
void simcluster_on_blackout(struct simcluster *c);
/* Cuts the power of all brokers at once, and records the blackout. */
void simcluster_blackout(struct simcluster *c);
/* Ends the blackout. From now on, the records that readers see must not change. */
void simcluster_end_blackout(struct simcluster *c);
/* After all brokers have stopped, checks that each disk is valid and matches the mounts. */
void simcluster_check_disks(struct simcluster *c);
/* Returns the broker's metadata, or NULL if it is not mounted. */
const struct metadata *simcluster_metadata_of(struct fleet_broker *b);
/* Whether the broker is in the ISR, by the newest metadata. Also returns the partition version. */
bool simcluster_is_insync(struct simcluster *c, unsigned topic, const struct fleet_broker *b,
			  uint32_t *ret_version);
/* Whether the high watermark behind the broker's mount has reached the log end offset. Returns
 * `otherwise` if the broker is not mounted or has no replica. */
bool simcluster_shows_whole_log(const struct fleet_broker *b, unsigned topic, bool otherwise);
/* Whether the broker hosts a replica of the partition, by the newest metadata. */
bool simcluster_has_copy(const struct simcluster *c, unsigned topic, const struct fleet_broker *b);
/* Whether the broker has a session, by the newest metadata. */
bool simcluster_is_live(struct simcluster *c, const struct fleet_broker *b);
bool simcluster_is_controller(const struct fleet_broker *b);
/* Whether the broker votes again and has recovered all data that its disk may have lost. */
bool simcluster_is_recovered(struct simcluster *c, struct fleet_broker *b);
/* Whether all brokers are up, are in sync and have the same metadata. */
bool simcluster_is_whole(struct simcluster *c);
/* Like simcluster_is_whole(), and no broker treats a disk as full any longer. */
bool simcluster_is_writable(struct simcluster *c);
/* Like simcluster_is_whole(), and every high watermark has reached the log end offset. */
bool simcluster_is_settled(struct simcluster *c);
const char *simcluster_topic(unsigned topic);

#endif
