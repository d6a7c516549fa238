/*
 * Files that are open read-write. A write always appends, whatever the file position. A read
 * returns the next unread data, which is the acknowledgements ("answers") of earlier writes or the
 * text of a control file.
 *
 * The kernel keeps one position for both directions. Writes and seeks to the end move it, so it
 * says little about how far the client has read, with one exception. A client that reads ahead,
 * such as a shell's `read` or a buffered stream, uses one line and seeks back over the rest. If a
 * call's position is inside the last read, the rest of that read therefore counts as unread.
 *
 *      last read      |answer 1 answer 2 answer 3|
 *                               ^ the next call   ^ file_pos
 */
#ifndef TOPICFS_FUSEFS_RDWR_H
#define TOPICFS_FUSEFS_RDWR_H

#include "fusefs/fs.h"

struct rdwr {
	uint64_t file_pos;	      /* the kernel's position, unless the client has seeked */
	size_t read_len, written_len; /* of the last call; the one for the other direction is 0 */
	struct buf answers;	      /* acknowledgements, for a topic's file */
	struct buf owed;       /* struct owed_answer: appends that await their final offset */
	struct buf owed_times; /* int64_t: the client's timestamp for each of their records */
	bool is_lost;	       /* acknowledgements were discarded; the next read reports it */
	uint64_t given;	       /* bytes of the acknowledgements or text that were read */
};

/* Call at open. Does nothing unless the file is open read-write. Fails with -ENOMEM. */
MUST_CHECK int rdwr_open(struct handle *h);
/* rdwr_open() after a restart. had_answers: the previous process held unread acknowledgements. */
MUST_CHECK int rdwr_resume(struct handle *h, bool had_answers);
/* Frees the state. Accepts any handle. */
void rdwr_close(struct handle *h);
/* Queues the acknowledgement of record idx of an append. own_ms is the client's timestamp, or
 * RECORD_NO_TIMESTAMP. Accepts any handle. */
void rdwr_answer(struct handle *h, const struct be_partition *p, const struct part_appended *done,
		 uint32_t idx, int64_t own_ms);
/* Call when one partition has acknowledged an append. A partition keeps only its last few results,
 * so they must be collected at once. Accepts any handle. */
void rdwr_collect_offsets(struct handle *h);
/* Call when other brokers have acknowledged or rejected all pending appends. Accepts any handle. */
void rdwr_on_answered(struct handle *h, bool is_stored);
/* Whether a READ would return acknowledgements or report their loss. */
bool rdwr_has_answers(const struct handle *h);
/* Handles a READ of a file that is open for producing. */
void rdwr_read_answers(struct fs_req *req, struct handle *h, size_t size, uint64_t off);
/* Maps a READ of up to size bytes at off to a position in a control file's text. */
uint64_t rdwr_text_pos(struct handle *h, size_t text_len, size_t size, uint64_t off);
/* The text was replaced: the next READ starts at its first byte. */
void rdwr_rewind_text(struct handle *h);
/* Notes a WRITE at position off. Accepts any handle, and may be repeated for the same WRITE. */
void rdwr_wrote(struct handle *h, uint64_t off, size_t len, int flags);

#endif
