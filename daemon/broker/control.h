/*
 * The administrative commands that can be written to cluster/control, one per line.
 */
#ifndef TOPICFS_DAEMON_CONTROL_H
#define TOPICFS_DAEMON_CONTROL_H

#include "daemon/broker/broker.h"

/* control_create.c: recognizes and executes a write of `create TOPIC [NAME=VALUE]...`. */
bool control_is_create(const char *text, size_t len);
MUST_CHECK int control_create(struct broker *b, const struct be_caller *c, const char *text,
			      size_t len, struct completion *token, struct be_why *why);

/* control_erase.c: the same for `erase TOPIC KEY`. It can also return -EAGAIN. */
bool control_is_erase(struct word text);
MUST_CHECK int control_erase(struct read_ctx *rc, struct broker *b, const struct be_caller *c,
			     struct word text, struct completion *token, struct be_why *why);

/* control_elect.c: elects leaders in a cluster for topic t, or for all topics if t is NULL. Returns
 * 0 if nothing needs to change, or -EINPROGRESS and completes the token later. */
MUST_CHECK int control_elect(struct broker *b, uint32_t uid, const struct be_topic *t,
			     bool may_be_unclean, struct completion *token, struct be_why *why);

/* control_trim.c: audits the user's request, and then deletes the records like tiering_trim(). */
MUST_CHECK int control_trim(struct broker *b, uint32_t uid, const struct part_trim *v, unsigned cnt,
			    struct completion *token, struct be_why *why);
/* At shutdown: drops the requests that are still waiting. */
void control_trims_free(struct broker *b);

/* A requested reassignment or membership change. */
struct control_job {
	enum metadata_kind kind; /* METADATA_ASSIGN to _REMOVE, _BALANCE or _SPREAD; 0: none */
	enum { REBALANCE_START, REBALANCE_DRY_RUN, REBALANCE_CANCEL } rebalance;
	uint32_t uid; /* of the user who requests it */
	uint32_t node;
	char address[METADATA_STR_MAX + 1];
	struct buf assigns; /* METADATA_ASSIGN: built by metadata_put_assign() */
	uint16_t assign_cnt;
	uint64_t revision; /* as in struct metadata_cmd */
};

/* control_jobs.c: submits a job. It reports its result like control_elect(). */
MUST_CHECK int control_job(struct broker *b, const struct control_job *job,
			   struct completion *token, struct be_why *why);
/* Appends one status line for each job in progress. */
void control_jobs(struct broker *b, struct buf *out);

#endif
