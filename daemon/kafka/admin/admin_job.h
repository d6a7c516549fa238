/*
 * The steps that the requests for topics, settings and replicas share. Such a request is a list of
 * *items*, each with its own result. The handler decodes all items first. They then run in order, a
 * few per step, and each may propose one metadata command. The response follows when all commands
 * have been applied.
 *
 * A dry run makes the same checks as a change, including those of the metadata state machine.
 */
#ifndef TOPICFS_DAEMON_KAFKA_ADMIN_JOB_H
#define TOPICFS_DAEMON_KAFKA_ADMIN_JOB_H

#include "daemon/kafka/request.h"

struct access_draft;
struct admin_job;

/* admin_item.type in a request about partitions */
enum { ITEM_TOPIC, ITEM_PARTITION };

struct admin_item {
	struct topic_key key; /* borrows from the request */
	int8_t type;	      /* of a resource with settings */
	int32_t number;	      /* of a partition; for a topic, the count of its partitions' items */
	size_t pos, len;      /* its remaining fields in the request */
	/* Set by admin_find_repeats(): another item, or an earlier item, has the same key. */
	bool has_twin, is_repeat;
	int error;
	char *message;	   /* owned; may be NULL */
	struct buf detail; /* further fields of a successful response */

	/* Private. */
	struct admin_job *job;
	struct completion done;
	struct list link;
	int invalid_error;
	int (*error_of)(int err);
	bool is_election, is_access;
};

struct admin_ops {
	/* Runs again if the state has changed before the item's command was applied. */
	void (*run)(struct admin_job *job, struct admin_item *item);
	void (*respond)(struct admin_job *job);
};

struct admin_job {
	struct request *r;
	struct admin_item *items; /* owned */
	uint32_t cnt;
	int32_t self;	  /* the node ID under which the client knows this broker */
	size_t step_cost; /* an item adds its work, in bytes or partitions, to end the step early */
	/* Fields of the request. */
	int32_t topic_cnt;
	int8_t election_type;
	bool validate_only, allows_factor_change, wants_synonyms, wants_documentation;

	/* Private. */
	const struct admin_ops *ops;
	uint32_t cap, next;
	struct list retries;
	bool has_timed_out;
};

/* Returns NULL after it has rejected the request. The request owns the job. */
struct admin_job *admin_begin(struct request *r, const struct admin_ops *ops);
/* Adds an item, and invalidates pointers to the others. Returns NULL if the request is malformed or
 * too long. */
struct admin_item *admin_add(struct admin_job *job);
/* Reads the length of an array of items, which must not be null. */
int32_t admin_in_cnt(struct call *q);
/* Reads an array of topics. The item of each topic is followed by the items of its partitions. */
void admin_in_partitions(struct admin_job *job, int32_t topic_cnt);
void admin_find_repeats(struct admin_job *job);
/* Runs the items that have no error yet, unless the request was malformed. */
void admin_start(struct admin_job *job);

/* A decoder at item->pos. */
struct call admin_fields(const struct admin_job *job, const struct admin_item *item);
/* Sets the item's result. Returns false, like the functions below if they do so. */
bool admin_fail(struct admin_item *item, int error, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Writes the error code and the message. */
void admin_out_result(struct call *q, const struct admin_item *item);

/* Like host_allows() for a topic or the cluster. A denial becomes the item's result. */
bool admin_permits(struct admin_job *job, struct admin_item *item, const struct acl_object *on,
		   enum acl_op op, unsigned want);
/* Checks an operation on the cluster for a whole request. Returns a Kafka error. */
int admin_authorize(const struct request *r, enum acl_op op, struct be_why *why);
/* Finds the item's topic. The second function also requires the permission to change it. */
const struct metadata_topic *admin_find_topic(struct admin_job *job, struct admin_item *item);
const struct metadata_topic *admin_own_topic(struct admin_job *job, struct admin_item *item,
					     enum acl_op op);
/* Reads a list of broker IDs and checks it as far as possible without a command. */
MUST_CHECK bool admin_in_nodes(struct admin_job *job, struct admin_item *item, struct call *q,
			       uint32_t ret[FACTOR_MAX], unsigned *ret_cnt);

/* The Kafka error for a failed change of users, ACLs or quotas. */
int admin_access_error(int err);
/* Checks a command. If it is invalid, the item fails with `error`. */
MUST_CHECK bool admin_check(struct admin_job *job, struct admin_item *item,
			    struct metadata_cmd *cmd, int error);
/* The same, and then proposes the command unless the request is a dry run. */
void admin_propose(struct admin_job *job, struct admin_item *item, struct metadata_cmd *cmd,
		   int error);
/* Proposes a change of users, ACLs or quotas. */
void admin_propose_access(struct admin_job *job, struct admin_item *item,
			  const struct access_draft *d);
/* Runs a line of cluster/control. error_of() gives the Kafka error for a negative errno. */
void admin_control(struct admin_job *job, struct admin_item *item, const char *line,
		   int (*error_of)(int err));

#endif
