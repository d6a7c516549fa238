/*
 * The files through which workers receive the records of a queue: its streams, and `receive`.
 *
 * A read at the end of `text` leases records and renders them there. The text is delivered once the
 * coordinator has confirmed the leases, and stays for a while, so that a shell can seek back.
 *
 * A name with take= works like `receive` with one read, whose text then stays as the file's
 * content. It has no state.
 *
 * The *state* of such a file is what another coordinator needs to continue it. For `receive`, it is
 * the request. For a stream, it is the le64 position after the text, followed by the claims of its
 * leases. The mount that has the file open keeps the state, and writes it to the reopened file.
 * A roaming stream has a larger state, which is passed like that of a group's member.
 */
#ifndef TOPICFS_FUSEFS_WORKER_H
#define TOPICFS_FUSEFS_WORKER_H

#include "fusefs/file_ops.h"
#include "shared/backend/backend_queues.h"

struct worker_file {
	struct be_worker *worker; /* NULL: `receive` has no request yet */
	struct be_caller opener;
	enum view_format format; /* of the request */
	size_t bytes_max;	 /* of the request; 0: no limit */
	struct buf text;
	uint64_t text_start; /* the position of text.data[0] */
	uint64_t take_start; /* the position of the records that were leased last */
	bool is_unconfirmed; /* these records must not be delivered yet */
	/* The stream was reclaimed. It continues where its next read starts, up to text_start. */
	bool is_reclaimed;
	bool is_taken; /* take=: the text is complete */
	bool is_torn;  /* the last read ended inside a record */
	bool is_cut;   /* the rest of that record was lost in a restart */
	struct buf state;
};

static inline uint64_t worker_text_end(const struct worker_file *f)
{
	return f->text_start + f->text.len;
}

/* Leases records for a read of this size, and appends them to the text. Returns the result of
 * be_queue_take(). */
MUST_CHECK int worker_render(struct fs *fs, struct handle *h, size_t size, struct be_why *why);
/* A stream's leases have changed. */
void worker_update_state(struct fs *fs, struct handle *h);

/* worker_roaming.c */
/* Opens a roaming stream, which continues from the state in the current OPEN if it has one. */
MUST_CHECK int worker_roaming_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
				   struct be_caller *c, struct be_why *why);
void worker_roaming_put_state(const struct handle *h, struct buf *out);

#endif
