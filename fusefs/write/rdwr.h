/*
 * Files that are opened read-write. Programs seek in them, but a write appends wherever the
 * position stands, and a read gives what comes next: the answers to what was written, or the text
 * of a control file.
 *
 * The kernel has one position for both directions. A write moves it, and so does a seek to the end
 * before it, so it says little about where reading stands. It does say one thing: who reads ahead
 * (a shell's `read`, a buffered stream) takes a line out of what it was given and seeks back over
 * the rest. So a call that comes from within the bytes of the last read gives the rest back.
 *
 *      last read      |answer 1 answer 2 answer 3|
 *                               ^ the next call   ^ file_pos
 */
#ifndef TOPICFS_FUSEFS_RDWR_H
#define TOPICFS_FUSEFS_RDWR_H

#include "fusefs/fs.h"

struct rdwr {
	uint64_t file_pos;	      /* where the kernel's position is, unless somebody sought */
	size_t read_len, written_len; /* of the last call; 0: it was one of the other kind */
	struct buf answers;	      /* of a file of a topic */
	struct buf owed;       /* struct owed_answer: appends whose answer another broker gives */
	struct buf owed_times; /* int64_t: the own timestamp of each of their records */
	bool is_lost;	       /* answers were dropped, which is to be told */
	uint64_t given;	       /* how many bytes of the answers, or of the text */
};

/* Before the first call. Does nothing unless the file is open read-write. -ENOMEM. */
MUST_CHECK int rdwr_open(struct handle *h);
/* The same after a restart. had_answers: the previous process held unread answers. */
MUST_CHECK int rdwr_resume(struct handle *h, bool had_answers);
/* Frees what rdwr_open() has made; takes every handle. */
void rdwr_close(struct handle *h);
/* A record that was appended, the idx-th of its append; own_ms: the time that it brought, or
 * RECORD_NO_TIMESTAMP. Takes every handle. */
void rdwr_answer(struct handle *h, const struct be_partition *p, const struct part_appended *done,
		 uint32_t idx, int64_t own_ms);
/* One partition has acknowledged an append. A partition keeps only its last few results, so they
 * are collected at once. Takes every handle. */
void rdwr_collect_offsets(struct handle *h);
/* Other brokers have answered all that is owed, or have refused it. Takes every handle. */
void rdwr_on_answered(struct handle *h, bool is_stored);
/* Whether a READ gives answers, or tells that some were lost. */
bool rdwr_has_answers(const struct handle *h);
/* A READ of a file that was opened for producing. */
void rdwr_read_answers(fuse_req_t req, struct handle *h, size_t size, uint64_t off);
/* Which position of a control file's text, of text_len bytes, a READ of up to size is about. */
uint64_t rdwr_text_pos(struct handle *h, size_t text_len, size_t size, uint64_t off);
/* The text was replaced: the next READ starts at its first byte. */
void rdwr_rewind_text(struct handle *h);
/* A WRITE came, at position off. Takes every handle; once more for the same WRITE does nothing. */
void rdwr_wrote(struct handle *h, uint64_t off, size_t len, int flags);

#endif
