/*
 * Non-blocking reads of a stream in the mount's json format, and a wait that also ends if the
 * client disconnects or the gateway shuts down.
 */
#ifndef TOPICFS_HTTP_FEED_H
#define TOPICFS_HTTP_FEED_H

#include "shared/client/mount.h"

struct feed {
	struct mount_file *file; /* NULL: closed */
	struct buf buf;
	size_t pos;	   /* start of the unconsumed data in buf */
	size_t read_bytes; /* size of the next read */
	bool is_drained; /* the last read found nothing, and no wait has found it readable since */
};

enum feed_got { FEED_LINE, FEED_NOTHING, FEED_FAILED };

/* Opens topics/T/NAME.json or, if is_decoded, NAME.jsonl. name is a stream such as "5@100", or a
 * range such as "5@100..200". Reads of a range block, so FEED_NOTHING means that it has ended.
 * Returns false with the error in *r. */
bool feed_open(struct feed *f, const struct mount *m, const char *topic, const char *name,
	       bool is_decoded, struct refusal *r);
/* Also accepts a feed that is zeroed or failed to open. */
void feed_close(struct feed *f);
/* Gets the next record without its newline. The line is valid until the next call. Returns
 * FEED_NOTHING if no record is available yet, or FEED_FAILED with the error in *r. After ESTALE the
 * stream resumes at the oldest remaining record. */
enum feed_got feed_next(struct feed *f, struct refusal *r, const char **ret_line, size_t *ret_len);
/* Whether the topic was deleted after the feed was opened. A topic created later under the same
 * name is a different topic. */
bool feed_is_deleted(const struct feed *f);
/* Whether a feed has failed because the broker process has ended, as it does in a reload. */
bool feed_is_disconnected(const struct refusal *r);
/* How often a request opens its feeds. Each further try needs another broker process to end. */
#define FEED_TRIES_MAX 16U

enum wait_end { WAIT_READY, WAIT_TIMEOUT, WAIT_GONE /* disconnect or shutdown */ };

/* Waits until one of the feeds, which have returned FEED_NOTHING or are closed, is readable. */
enum wait_end feeds_wait(struct feed *feeds, unsigned cnt, int client_fd, int quit_fd,
			 int64_t deadline_ms);

#endif
