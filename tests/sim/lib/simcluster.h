/*
 * A cluster of whole brokers (simmount_fleet.h) with programs on its mounts, and what they may
 * expect of it.
 *
 * A program is a function in a coroutine; its system calls return when the mount has answered, or
 * with -ENOTCONN where the broker is gone. Every call and answer, every fault and every line of the
 * brokers' logs is a line of the history; a seed gives the same history again.
 *
 * Two kinds of truth are kept. Of a partition: the records that anybody was shown, in their order;
 * all later readers on all mounts must see the same. Of each record: what its writer was told.
 */
#ifndef TOPICFS_TESTS_SIMCLUSTER_H
#define TOPICFS_TESTS_SIMCLUSTER_H

#include "tests/sim/lib/simmount_fleet.h"

#include "daemon/broker/broker.h"

#define CLUSTER_PROGRAMS 15
#define CLUSTER_TOPICS 2	     /* of one partition each, which keep what is written */
#define CLUSTER_SHORT CLUSTER_TOPICS /* one more, of which retention keeps little */
#define CLUSTER_ALL (CLUSTER_TOPICS + 1)
#define CLUSTER_WRITERS 5
#define CLUSTER_NUMBERS 8192 /* of one writer */
#define CLUSTER_RECORDS 16384
/* "WRITER NUMBER\n" */
#define CLUSTER_LINE 9
#define CLUSTER_ANSWER 65547 /* of whole lines */
#define CLUSTER_HEAL_US 60000000

struct simcluster;
struct consumers;
struct workers;
struct shippers;

/* What its writer knows of a record. */
enum told { TOLD_NOTHING, TOLD_ASKED, TOLD_REFUSED, TOLD_WRITTEN, TOLD_SYNCED };

struct record_truth {
	unsigned writer, number;
};

/* Of a record that somebody wants to write. */
struct writing {
	uint8_t told, topic;
	bool is_there;	/* somebody has read it */
	uint8_t broker; /* whose mount it was given to, */
	uint16_t life;	/* and in which life */
	uint16_t acked; /* 1 + the offset that the acknowledgement named; 0: none */
};

struct part_truth {
	struct record_truth v[CLUSTER_RECORDS];
	unsigned cnt;
	unsigned last[CLUSTER_WRITERS]; /* the newest number of each */
	bool is_copied[FLEET_MAX];	/* that broker has all of it, as of the end */
	/* By broker: what its mount has shown in this life. */
	unsigned shown[FLEET_MAX], shown_life[FLEET_MAX];
	uint64_t shown_answer[FLEET_MAX]; /* ... by which answer */
};

enum asking { ASKING_NOTHING, ASKING_ASKED, ASKING_SENT, ASKING_ANSWERED };

struct program {
	struct simcluster *c;
	struct co *co;
	void (*fn)(struct program *p);
	unsigned idx;
	unsigned number; /* the program's own, as its starter says */
	struct {
		unsigned topic, mount, number;
	} order; /* script_append() */
	bool is_done;
	int64_t due_us; /* it goes on then */
	/* The mount that its file is of. */
	struct fleet_broker *b;
	unsigned life;
	uint64_t dir, file, fh;
	int flags;
	/* Its request. */
	enum asking asking;
	bool is_interrupted;
	int64_t asked_us;
	uint64_t answer; /* they are counted */
	char path[40];	 /* of what it has opened last */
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
	char list[400];		   /* --cluster */
	bool is_wanted[FLEET_MAX]; /* that the broker runs */
	bool has_lost[FLEET_MAX];  /* something, perhaps, and is not whole again */
	/* There is no room on its disk, or was none until a moment ago: what it logs then, and that
	 * it ends, is no fault. 0: there is. */
	int64_t full_until_us[FLEET_MAX];
	/* It ended with a sentence that time mends: whoever runs it starts it again then. */
	int64_t again_us[FLEET_MAX];
	struct program programs[CLUSTER_PROGRAMS];
	unsigned program_cnt;
	bool stops; /* programs are to come to their end */
	struct part_truth parts[CLUSTER_TOPICS];
	struct writing writings[CLUSTER_WRITERS][CLUSTER_NUMBERS];
	/* Who led which epoch, and was controller in which term: node ids, 0: nobody yet. */
	uint8_t leaders[CLUSTER_TOPICS][1024], controllers[1024];
	struct buf history;
	bool prints; /* the history, as it comes */
	/* The newest metadata that any broker has had, also one that is gone. */
	struct {
		uint64_t index;
		uint64_t incarnations[FLEET_MAX]; /* of sessions; 0: it has none */
		struct metadata_partition parts[CLUSTER_ALL];
	} known;
	bool is_cut, has_wiped[FLEET_MAX];
	bool has_no_relays; /* brokers find no route around a cut link, as in wire version 2 */
	/* Some brokers are of the version before; 0: not started yet. */
	bool has_older;
	uint8_t versions[FLEET_MAX];
	/* A bit of its disk has flipped at rest; its log has told so. */
	bool is_flipped[FLEET_MAX], is_told[FLEET_MAX];
	bool is_dark;		     /* less may be committed than a mount has shown */
	struct consumers *consumers; /* simconsumers.h; NULL: there is no group */
	struct workers *workers;     /* simworkers.h; NULL: there are none */
	struct shippers *shippers;   /* simshippers.h; the same */
	/* What happened in this seed: a batch must have met all of it. */
	struct simcluster_seen {
		unsigned written, refused, killed, lost_power, held;
		unsigned slowed, filled, no_room; /* disks, and appends that met a full one */
		unsigned elected, elected_in_cut; /* leaders of partitions, controllers */
		unsigned truncated;		  /* logs */
		unsigned truncated_leaders;	  /* of who had led the epoch before */
		unsigned wiped_returned;	  /* voters that came back with a new disk */
		unsigned shrank, grew;		  /* in-sync sets */
		unsigned snapshots;		  /* of the metadata, that a broker took over */
		unsigned rejoined;		  /* brokers that had mounted without a quorum */
		unsigned jumped;		  /* clocks */
		unsigned flipped, told;		  /* bits at rest; of these, found by a broker */
		unsigned held_back, permitted; /* changes that the version before does not know */
		unsigned upgraded;	       /* clusters, to the last broker */
		/* Of consumer groups: records given to members, also again; commits, seeks and
		 * dead letters that were answered; who has a partition in a generation; brokers
		 * that took the groups over. */
		unsigned given, given_again, committed, sought, rejected, claimed, coordinated;
		/* Transactions: committed, dropped; commits that nobody was told the end of; the
		 * same that another broker found, and went on with. */
		unsigned transacted, dropped, unsure, inherited;
		/* Of producers that resume: writes that were taken; that somebody else had ended.
		 */
		unsigned shipped, fenced;
		unsigned retried; /* batches of idempotent producers whose outcome was unknown */
	} seen;
};

/* The one that there is. */
struct simcluster *simcluster_now(void);
/* cnt brokers on empty disks, which do not run yet. */
void simcluster_init(struct simcluster *c, uint64_t seed, unsigned cnt, bool prints);
void simcluster_fini(struct simcluster *c);
/* Prints the end of the history and what is wrong, and aborts. */
_Noreturn void simcluster_fail(struct simcluster *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
void simcluster_note(struct simcluster *c, const char *who, const char *fmt, ...) PRINTF_LIKE(3, 4);

void simcluster_start(struct simcluster *c, unsigned i);
void simcluster_kill(struct simcluster *c, unsigned i, bool power);
void simcluster_end(struct simcluster *c, unsigned i);
/* Its directory is empty when it starts next. */
void simcluster_wipe(struct simcluster *c, unsigned i);
/* Its disk has no room left from about now on, or has it again. */
void simcluster_fill(struct simcluster *c, unsigned i, bool is_full);
/* One bit of a partition's values is another one. The broker is down. */
void simcluster_flip(struct simcluster *c, unsigned i);
/* Whoever runs a broker that has told of damage, or may have some, gives it a new disk. */
void simcluster_replace(struct simcluster *c, unsigned i);
/* simcluster_version.c: of the life that begins. */
void simcluster_choose_version(struct simcluster *c, unsigned i);

struct program *simcluster_program(struct simcluster *c, void (*fn)(struct program *p),
				   unsigned number);
/* Until done() is true or so much time has passed; false: it was not. */
bool simcluster_run(struct simcluster *c, int64_t for_us, bool (*done)(struct simcluster *c));

/* ---- Of programs: system calls, 0 or more, or a negative errno ---- */

void program_sleep(struct program *p, int64_t us);
uint64_t program_rnd(struct program *p, uint64_t n);
/* A broker whose mount is there; NULL: there is none now. */
struct fleet_broker *program_mount(struct program *p);
/* Of a topic; and in one of the fixed directories (NODE_GROUPS, ...). */
int program_mkdir(struct program *p, struct fleet_broker *b, const char *name);
int program_make(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name);
int program_rmdir(struct program *p, struct fleet_broker *b, const char *name);
int program_remove(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name);
int program_chmod(struct program *p, struct fleet_broker *b, const char *topic, unsigned mode);
int program_open(struct program *p, struct fleet_broker *b, const char *topic, const char *name,
		 int flags);
/* The same by a path below one of the fixed directories. */
int program_open_at(struct program *p, struct fleet_broker *b, uint64_t dir, const char *path,
		    int flags);
/* One write to the topic's config. */
int program_config(struct program *p, struct fleet_broker *b, const char *topic, const char *text);
int program_write(struct program *p, const char *text, size_t len);
/* The same at a position, which counts for producers. How much was taken. */
int program_write_at(struct program *p, const char *text, size_t len, uint64_t pos);
int program_fsync(struct program *p);
/* Into p->data, up to CLUSTER_ANSWER. */
int program_read(struct program *p, uint64_t pos);
int64_t program_size(struct program *p);
int program_close(struct program *p);
/* A signal: its call returns -EINTR, if it waits for something. */
void program_interrupt(struct program *p);

/* ---- simcluster_program.c ---- */

/* A program has one open file. It may put that aside, and go on with it later. */
struct open_file {
	uint64_t file, fh;
	int flags;
	unsigned life;
	char path[40];
};
struct open_file program_put_aside(const struct program *p);
void program_take_up(struct program *p, const struct open_file *f);
/* They use another file of the same mount, and put the own one aside for so long. What stands there
 * at pos, with a NUL behind it; "" where there is nothing. */
int program_look(struct program *p, uint64_t dir, const char *path, uint64_t pos, char *ret,
		 size_t len);
/* One write. */
int program_tell(struct program *p, uint64_t dir, const char *path, const char *text);

/* Programs, until c->stops: */

/* Writes as writer number p->number, and looks whether others see it. */
void simcluster_writer(struct program *p);
/* The same as an idempotent Kafka producer (simcluster_producer.c). */
void simcluster_producer(struct program *p);
void simcluster_reader(struct program *p);
/* Records from `number` on, in one write to the open file. False: there is none any more. */
bool simcluster_write(struct program *p, unsigned topic, unsigned number, unsigned cnt);
/* Waits for what comes, as `tail -f` does. */
void simcluster_follower(struct program *p);
/* One record for each topic, so that those return who wait for more. */
void simcluster_waker(struct program *p);
/* Writes much to CLUSTER_SHORT. */
void simcluster_spender(struct program *p);
/* Makes, grows and deletes topics of its own. */
void simcluster_administrator(struct program *p);
/* Of the open file: all behind that record. */
void simcluster_read(struct program *p, unsigned topic, unsigned from);

/* ---- simcluster_play.c: how a history begins and ends ---- */

/* Fails if it is not so within a minute. */
void simcluster_must(struct simcluster *c, bool (*done)(struct simcluster *c), const char *what);
/* All programs have ended. */
bool simcluster_is_idle(struct simcluster *c);
bool simcluster_are_mounted(struct simcluster *c);
/* The brokers have been started: the topics are made that are written to. */
void simcluster_found(struct simcluster *c);
/* There are no more faults: all must become whole again, and everywhere must be what was answered
 * for. Then the brokers end. */
void simcluster_finish(struct simcluster *c);

/*
 * Words of a script: a program that has things happen in a certain order. It numbers its
 * records, and has each written by the writer of that mount.
 */

#define SCRIPT_SESSION_MS 700

struct script {
	const char *name;
	void (*fn)(struct program *p);
	unsigned brokers;
};

/* simscript.c: a program of scripts. Each has a cluster of its own, at which ready() may look
 * first, and which must be whole again when it has ended. argv: NAME [SEED] prints one's history.
 */
int script_main(int argc, char **argv, const struct script *all, unsigned cnt,
		void (*ready)(struct simcluster *c));

/* Waits until it is so, and looks often enough to act between two messages. */
#define UNTIL(p, what)                                                                             \
	for (int64_t until_us = (p)->c->fleet.now_us + CLUSTER_HEAL_US; !(what);                   \
	     script_wait(p, until_us, #what)) {                                                    \
	}
/* It has to stay so for a while. */
#define WHILE_MS(p, ms, what)                                                                      \
	for (int64_t until_us = (p)->c->fleet.now_us + (ms)*1000LL;                                \
	     (p)->c->fleet.now_us < until_us; program_sleep(p, 500))                               \
	MUST(p, what)
#define MUST(p, what)                                                                              \
	do {                                                                                       \
		if (!(what))                                                                       \
			simcluster_fail((p)->c, "%s: this is not so", #what);                      \
	} while (0)

void script_wait(struct program *p, int64_t until_us, const char *what);
/* Of that broker's copy; -1: it has none, or does not live. */
int64_t script_end(const struct simcluster *c, unsigned topic, unsigned i);
int64_t script_end_of(const struct simcluster *c, const char *topic, unsigned partition,
		      unsigned i);
int64_t script_watermark(const struct simcluster *c, unsigned topic, unsigned i);
/* One way, and all ways of a broker. */
void script_cut(struct simcluster *c, unsigned from, unsigned to, bool is_cut);
void script_isolate(struct simcluster *c, unsigned i, bool is_cut);
/* Until it has a session. */
void script_start(struct program *p, unsigned i);
/* A program of its own does so, and waits for the answer: script_told() has it. */
void script_append(struct simcluster *c, unsigned topic, unsigned mount, unsigned number);
enum told script_told(const struct simcluster *c, unsigned number);
/* That mount shows so many records, and they are those that others have seen. */
void script_read(struct program *p, unsigned topic, unsigned i, int64_t cnt);
/* The newest that any broker has. */
const struct metadata *script_metadata(struct simcluster *c);
/* Which broker leads that partition; c->cnt: none does. */
unsigned script_leader(struct simcluster *c, const char *topic, unsigned partition);
/* Who coordinates the groups, and owns all transactions. */
unsigned script_coordinator(struct simcluster *c);
enum script_copy { NO_COPY, OLD_COPY, IN_SYNC };
/* What that broker has of the partition. */
enum script_copy script_copy(struct simcluster *c, const char *topic, unsigned partition,
			     unsigned broker);
void script_make_topic(struct program *p, const char *name, unsigned partitions);
/* Appends that to a file below topics/, on any mount. */
void script_put(struct program *p, const char *path, const char *text);
/* A broker that is neither of these. */
unsigned script_another(const struct simcluster *c, unsigned a, unsigned b);

/* ---- simcluster_check.c ---- */

/* What the brokers say of themselves at any time; fails. */
void simcluster_check(struct simcluster *c);
/* Prints what each broker thinks. */
void simcluster_describe(struct simcluster *c);
/* A line of a log. */
void simcluster_on_log(struct simcluster *c, enum log_level level, const char *text);
/* The mount has this size of the topic's partition now. */
void simcluster_on_size(struct program *p, unsigned topic, int64_t size);
/* These bytes stand at pos there. */
void simcluster_on_read(struct program *p, unsigned topic, uint64_t pos, size_t len);
/* All brokers have lost their power at once: what was not synced may be gone. */
void simcluster_on_blackout(struct simcluster *c);
/* From here on the records stay as they are. */
void simcluster_end_blackout(struct simcluster *c);
/* All have ended: each disk is sound and has what the mounts have shown. */
void simcluster_check_disks(struct simcluster *c);
/* NULL: it has no mount. */
const struct metadata *simcluster_metadata_of(struct fleet_broker *b);
/* Whether that broker is in sync there, by the newest metadata; and the partition's version. */
bool simcluster_is_insync(struct simcluster *c, unsigned topic, const struct fleet_broker *b,
			  uint32_t *ret_version);
/* Whether that broker keeps the partition, by the newest metadata. */
bool simcluster_has_copy(const struct simcluster *c, unsigned topic, const struct fleet_broker *b);
/* Whether the others count on that broker: it has a session, by the newest metadata. */
bool simcluster_is_live(struct simcluster *c, const struct fleet_broker *b);
bool simcluster_is_controller(const struct fleet_broker *b);
/* Whether it votes, and has all that a disk may have lost. */
bool simcluster_is_recovered(struct simcluster *c, struct fleet_broker *b);
/* All are back, in sync and of one mind. */
bool simcluster_is_whole(struct simcluster *c);
/* ... and show all that they have. */
bool simcluster_is_settled(struct simcluster *c);
const char *simcluster_topic(unsigned topic);

#endif
