/*
 * Files whose content is a generated text. Control files use these operations for reading. A kind
 * that needs more state embeds struct text as the first member of its own struct, and allocates
 * that struct before it calls text_open() or text_resume().
 */
#ifndef TOPICFS_FUSEFS_TEXT_H
#define TOPICFS_FUSEFS_TEXT_H

#include "fusefs/file_ops.h"

struct text {
	struct buf buf;
	uint64_t start; /* position of its first byte */
	uint64_t errors_seq;
	/* The resume point for the next process: a position in `errors`, and the number of the line
	 * that starts there. */
	struct {
		uint64_t pos, seq;
	} kept;
	/* The end of the previous process's text, which is lost. The text is regenerated when the
	 * client reads from the start. */
	uint64_t old_end;
	bool is_due;
};

/* The length that stat shows. */
uint64_t text_len(struct read_ctx *rc, struct fs *fs, const struct where *w, uint32_t uid);
/* Whether it is a table of users, ACLs or quotas that text_len() would have to print. */
bool text_len_is_outdated(const struct fs *fs, enum node_kind kind);

/* As in struct file_ops. */
MUST_CHECK int text_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
			 const struct where *w, struct be_caller *c, struct be_why *why);
MUST_CHECK int text_resume(struct fs *fs, struct handle *h, const struct saved_file *saved);
void text_put(struct fs *fs, const struct handle *h);
void text_read(struct file_read *rd);
void text_close(struct fs *fs, struct handle *h);
size_t text_bytes(const struct handle *h);

/* The position after the last byte of the text. */
uint64_t text_end(const struct handle *h);
/* Replaces the text by the reply to the command `unique`. h may be NULL or write-only. */
void text_reply_unique(struct fs *fs, struct handle *h, uint64_t number);

#endif
