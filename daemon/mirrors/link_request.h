/* The reads and writes of a link's files that wait for other brokers. */
#ifndef TOPICFS_DAEMON_MIRROR_LINK_REQUEST_H
#define TOPICFS_DAEMON_MIRROR_LINK_REQUEST_H

#include "daemon/mirrors/survey.h"

struct link_request {
	struct list entry; /* mirrors.requests */
	struct mirrors *all;
	struct completion *token; /* NULL once it has been completed */
	uint64_t link;		  /* 0 for mirrors_list_commits() */

	/* A read. */
	struct buf *out; /* borrowed; NULL for a command */
	enum be_link_file file;
	struct survey survey;

	/* The survey that precedes a removal. No caller waits for it. */
	char removed[TOPIC_NAME_MAX + 1]; /* the link's name; "" for other requests */
	uint32_t uid;

	/* A command that waits for the end of its job. */
	uint64_t job_id;
	struct completion proposed;
	bool is_proposing, has_result;
	int err;
	struct be_why why;
	int64_t unheard_ms; /* monotonic; since when there is no controller; 0: there is one */
};

/* link_request.c */
/* Returns NULL if out of memory. */
struct link_request *request_new(struct mirrors *all, uint64_t link, struct completion *token);
void request_free(struct link_request *q);
/* Remembers the results of jobs before other commands replace them. */
void requests_on_applied(struct mirrors *all);
/* Completes the requests that are ready. */
void requests_step(struct mirrors *all);
/* Fails all requests. */
void requests_stop(struct mirrors *all);

/* link_control.c */
MUST_CHECK int link_control(struct mirrors *all, const struct metadata_link *ml,
			    const struct be_caller *c, struct word text, struct completion *token,
			    struct be_why *why);
void link_put_commands(struct buf *out);

/* link_status.c */
void link_put_status(struct mirrors *all, const struct metadata_link *ml, const struct survey *s,
		     struct buf *out);
void link_put_report(const struct metadata_link *ml, const struct survey *s, struct buf *out);

#endif
