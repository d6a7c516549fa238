/*
 * Renders single records in the formats lines, json, jsonl and msg.
 */
#ifndef TOPICFS_FUSEFS_RENDER_H
#define TOPICFS_FUSEFS_RENDER_H

#include "fusefs/fs.h"
#include "lib/base/identity.h"
#include "lib/record/jsonl.h"

/* The state of an open jsonl file. It decodes with the permissions of the user who opened it. */
struct renderer {
	struct jsonl_writer writer;
	struct host *host;   /* borrowed */
	struct identity who; /* owned */
	uint64_t cost;	     /* of all decoding so far, in bytes of output */
	uint64_t packed_cnt; /* keys and values so far that had a schema id */
};

/* Creates h->renderer if the file is open for reading jsonl. Fails with -ENOMEM. */
MUST_CHECK int render_open(struct fs *fs, struct handle *h, const struct be_caller *c);
void render_close(struct handle *h);
/* Appends one record. If out of memory, sets the error of `out`. */
void render_record(const struct handle *h, struct buf *out, const struct be_partition *part,
		   const struct record *r);

/* The decoding work so far, in the unit of part_work(). */
static inline uint64_t render_work(const struct handle *h)
{
	return h->renderer ? h->renderer->cost / 32 : 0;
}

#endif
