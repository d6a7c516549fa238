/*
 * The steps that all requests about groups share. Any broker accepts such a request, and splits it
 * into *items*, usually one for each group. The items take these steps one after the other:
 *
 *   route     forwards the item, unless this broker is its coordinator
 *   serve     decodes the item and writes its result; it is repeated after it has waited
 *   confirm   waits until the result survives a failover
 *
 * If the coordinator changes, the item starts again, so the client notices only a delay. If the
 * item fails at any step, `serve` runs once more to write the error. docs/internals/wire-format.md
 * has the format of a forwarded item.
 */
#ifndef TOPICFS_DAEMON_KAFKA_GROUP_JOB_H
#define TOPICFS_DAEMON_KAFKA_GROUP_JOB_H

#include "daemon/coordinators/groups/members/coordinator_roster.h"
#include "daemon/kafka/forward.h"
#include "daemon/kafka/groups.h"
#include "daemon/kafka/state_turn.h"
#include "shared/callers/caller.h"

/* Not one of Kafka's errors: the result is discarded, and `serve` runs again. */
#define ERROR_WAIT (-2)

struct group_job;
typedef void group_step(struct group_job *j);

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by job.
struct group_job {
	struct request *r;
	struct call q; /* the item and its result */
	struct word client_host, place;
	bool flag; /* the field that follows a request's array of groups */
	int error; /* set if the item has failed outside `serve` */
	uint32_t shard;
	/* `serve` runs on a broker that is not the coordinator, because the item `stays`. It then
	 * knows only the group's metadata. */
	bool is_away;

	/* Ends a forwarded result: the denied enum acl_op or 0, and the mode bits. */
	uint8_t denial[2];
	unsigned attempt_cnt; /* of this item, here and at other brokers */
	bool is_deleting;     /* the item deletes a group that existed before the first attempt */

	/* From group_job_open(), for one run of `serve`. */
	struct word id;
	char name[TOPIC_TEXT_LEN];
	struct be_group *group; /* NULL if it does not exist */
	struct roster *roster;

	/* For `serve`. They are cleared when an item starts. */
	bool has_begun, has_created;
	bool has_offsets; /* the result depends on the group's offsets */

	/* For share/. */
	struct exchange *exchange;   /* the request of share_fetch.c */
	struct share_lessee *lessee; /* of the current item */
	bool is_hurried;	     /* the client has left, or this process is about to end */
	struct hash_table calls;
	struct list call_list;
	struct caller known;
	struct be_caller caller;

	/* For the code that splits the request. */
	bool stays; /* the next item does not need the coordinator */
	void (*skip)(struct call *q);
	int32_t left_cnt, found_cnt;
	struct buf found;

	/* Private. */
	group_step *serve, *done;
	bool is_waiting, is_asleep;
	struct timer alarm;
	uint8_t nonce[16];
	uint16_t umask;
	size_t item_pos;
	uint32_t hash, tag;
	int64_t term;
	struct roster_receipt receipt;
	struct roster_waiter waiter;
	struct state_turn turn;
	char open_name[TOPIC_TEXT_LEN]; /* of `group`, or empty */
	struct forward_query query;
	struct forward forward;
};

/* ---- Splitting requests ---- */

/* Returns NULL if there is nothing to split, because the request is a forwarded item or has failed.
 */
struct group_job *group_job_new(struct request *r, group_step *serve);
/* The request's on_free. */
request_step group_job_free;
/* Delays the request's next step until due_ms or group_job_wake(), unless the job is hurried. */
void group_job_sleep(struct group_job *j, int64_t due_ms);
void group_job_wake(struct group_job *j);
/* Runs an item on the coordinator of a group or a shard. `done` then finds the result in j->q.out.
 */
void group_job_send(struct group_job *j, struct word group_id, struct word item, group_step *done);
void group_job_send_to(struct group_job *j, uint32_t shard, struct word item, group_step *done);
/* A `done` that appends the result to the response. */
group_step group_job_put_result;
/* Handles a request that starts with the ID of its only group. */
void group_job_one(struct request *r, group_step *serve);
/* Handles a request with an array of items that start with group IDs. `skip`, which may be NULL,
 * reads the rest of an item. */
void group_job_each(struct request *r, group_step *serve, void (*skip)(struct call *q),
		    bool has_flag);

/* ---- Serving items. These return Kafka error codes. ---- */

enum group_access {
	GROUP_TO_FIND, /* needs no permission */
	GROUP_TO_DESCRIBE,
	GROUP_TO_USE,
	GROUP_TO_CREATE, /* like GROUP_TO_USE, and creates a missing group */
};

/* Call after the whole item is decoded. Returns GROUP_ID_NOT_FOUND for a missing group. */
int group_job_open(struct group_job *j, struct word id, enum group_access access);
/* Creates the group that group_job_open() has not found. Returns ERROR_WAIT on success. */
int group_job_create(struct group_job *j);
/* Checks a permission on the group, which is NULL if it does not exist. Reports a denial. */
bool group_job_permits(struct group_job *j, const struct be_group *g, enum acl_op op,
		       unsigned want);
/* For a request that can write much state. Returns ERROR_WAIT until it is the user's turn. */
int group_job_take_turn(struct group_job *j);
/* The same for a member's request that must not wait, because its heartbeats would wait too.
 * Returns a retriable error instead. */
int group_job_skip_turn(struct group_job *j);
/* Call before the first phase of a change that adds to the roster. If the memory budget has no room
 * for that, the roster keeps its size until group_job_settle(). */
void group_job_limit_growth(struct group_job *j);
/* Call between the two phases of a change of the roster. `error` is that of the first. */
int group_job_settle(struct group_job *j, int error);
/* Whether the result is too large to send. An OffsetFetch then fails, so `serve` may stop. */
bool group_job_is_full(const struct group_job *j);
/* Returns ERROR_WAIT. `serve` runs again when the request's tokens are completed. */
int group_job_wait(struct group_job *j);
/* The same, until the roster has new results. */
int group_job_wait_for_roster(struct group_job *j);
/* Records the kind of group. A failure affects only how the group is listed. */
void group_job_label(struct group_job *j, bool is_consumer, struct word protocol_type);
/* A request for the roster, with the fields that are not in the item. */
struct roster_request group_job_request(const struct group_job *j);
/* A new member ID, which is the same each time that the item is served. */
struct word group_job_member_id(const struct group_job *j, char ret[MEMBER_ID_LEN]);
/* The error for an errno of the coordinator. */
int group_error(int err);
/* Writes the partitions of a share member's topics. */
void out_all_partitions(struct group_job *j, struct word topics, unsigned by);

#endif
