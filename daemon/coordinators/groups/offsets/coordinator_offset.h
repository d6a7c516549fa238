/* Collects the offsets of one write, for coordinator_offset.c and coordinator_kafka.c. */
#ifndef TOPICFS_DAEMON_COORDINATOR_OFFSET_H
#define TOPICFS_DAEMON_COORDINATOR_OFFSET_H

#include "daemon/coordinators/groups/coordinator_impl.h"
#include "shared/backend/view.h"

/* The last offset for a partition wins. */
struct pending {
	struct read_ctx *read;
	struct group_offset *offsets; /* owned; metadata borrows the text */
	struct be_partition **parts;  /* owned */
	uint32_t cnt, cap;
	uint32_t *slots;   /* owned: indices + 1 by hash, 0: none; twice as many as cap */
	uint32_t seek_cnt; /* positions that were asked for, also of the same partition */
	const struct be_caller *caller; /* these two are for access_offsets() */
	const struct be_topic *checked;
	bool lacks_generation; /* in some line; see group_doubt_commit() */
	bool waits;	       /* for logs that are being recovered: nothing is stored */
};

void pending_fini(struct pending *p);
/* l provides the metadata. If it is NULL, the delivery counts are reset too. */
MUST_CHECK int pending_put(struct coordinator *c, struct coord_group *g, struct pending *p,
			   struct be_partition *part, int64_t offset, const struct commit_line *l);
/* The partition must have been put. */
struct group_offset *pending_find(const struct pending *p, const struct be_partition *part);
/* Writes all offsets as one batch. */
MUST_CHECK int pending_store(struct coordinator *c, struct coord_group *g, struct pending *p,
			     struct be_why *why);

MUST_CHECK int coord_put_kafka_commit(struct coordinator *c, struct coord_group *g,
				      struct pending *p, struct be_partition *part,
				      const struct kafka_commit *k);
/* Validates a line of `commit`, and adds its offset. */
MUST_CHECK int pending_put_line(struct coordinator *c, struct coord_group *g,
				const struct be_caller *caller, const struct commit_line *l,
				struct pending *p, struct be_why *why);
/* Fails with -EAGAIN if a log is still being opened, and with -ENOMEM beyond the memory budget. */
MUST_CHECK int pending_check(struct coordinator *c, const struct coord_group *g,
			     const struct pending *p, struct be_why *why);
/* Checks that this broker coordinates the group, and settles it. */
MUST_CHECK int coord_begin_write(struct coordinator *c, struct coord_group *g, struct be_why *why);

#endif
