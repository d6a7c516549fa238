/*
 * cluster/control: commands that a person writes there, one a line.
 */
#ifndef TOPICFS_DAEMON_CONTROL_H
#define TOPICFS_DAEMON_CONTROL_H

#include "daemon/broker/broker.h"

/* As backend.cluster_control. All lines of a write are carried out, or none is. */
MUST_CHECK int control_write(void *ctx, const struct be_caller *c, const char *text, size_t len,
			     struct completion *token, struct be_why *why);

/* control_create.c: whether a write is `create TOPIC [NAME=VALUE]...`, and what becomes of it. */
bool control_is_create(const char *text, size_t len);
MUST_CHECK int control_create(struct broker *b, const struct be_caller *c, const char *text,
			      size_t len, struct completion *token, struct be_why *why);

/* control_elect.c: appoints leaders in a cluster; t NULL: of all topics. 0; -EINPROGRESS: the token
 * comes back. */
MUST_CHECK int control_elect(struct broker *b, const struct be_topic *t, struct completion *token,
			     struct be_why *why);

/* What is wanted of the cluster. */
struct control_job {
	enum metadata_kind kind; /* METADATA_ASSIGN ADD DRAIN REMOVE; 0: none */
	uint32_t node;
	char address[METADATA_STR_MAX + 1];
	struct buf assigns; /* of METADATA_ASSIGN, by metadata_put_assign() */
	uint16_t assign_cnt;
};

/* control_jobs.c: as control_elect(). */
MUST_CHECK int control_job(struct broker *b, const struct control_job *job,
			   struct completion *token, struct be_why *why);
/* A line for each that is under way. */
void control_jobs(struct broker *b, struct buf *out);

#endif
