/*
 * Reads that can wait for records or for the disk (waiting.c, consume.c).
 */
#ifndef TOPICFS_FUSEFS_READ_WAITING_H
#define TOPICFS_FUSEFS_READ_WAITING_H

#include "fusefs/fs.h"

/* A read lets other requests have a turn after this much part_work(): a few milliseconds. */
#define READ_WORK_MAX 50000U
/* One READ request; answers or parks. */
void consume_read(struct file_read *rd);
/* Parks (or keeps parked) a read until there is more, or answers EAGAIN. */
void consume_wait(struct file_read *rd);
/* Waits even with O_NONBLOCK, which applies again when the read is woken. */
void consume_park(struct file_read *rd);
/* Has the pages read that the disk said were cold, then repeats the read. */
void consume_warm(struct file_read *rd);
/* Parks a read that goes on when the others have had their turn. */
void consume_again(struct file_read *rd);
/* Parks a read of a range until another request of the same file has ended. */
void consume_queue(struct file_read *rd);
/* Where its waiting reads and poll handles stand. */
struct list *consume_list(struct handle *h);
/* An errno for a read that was new or parked. */
void consume_fail(struct file_read *rd, int err, const char *sentence);
/* Has the read repeated after -EAGAIN or -EINPROGRESS, and fails it with any other error. */
void consume_retry_or_fail(struct file_read *rd, int err, const char *sentence);
/* Ends the read with the end of the file. */
void consume_reply_end(struct file_read *rd);
/* Fails a non-blocking read of Kafka batches if no broker can serve it. One Fetch reads many
 * partitions, and an offline one must not delay the others. */
bool consume_fail_offline(struct file_read *rd);
/* Fails like part_require_end() if the ends that the file depends on might be too low. */
MUST_CHECK int consume_check_end(struct read_ctx *rc, const struct handle *h, struct be_why *why);
/* ESTALE, and why: retention removed what was asked for, or the log ends before it. */
void consume_fail_stale(struct file_read *rd);
/* Where the asked offset lies behind the end of the log, remembers that. */
bool consume_is_beyond(struct handle *h, struct be_partition *part);
/* Whether the handle is a range that ends at a time: of it each record counts by its own time. */
bool consume_is_timed(const struct handle *h, struct time_span *ret);

#endif
