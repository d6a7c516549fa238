/*
 * Records as they come: a stream of the mount's json format, read without waiting, and a wait that
 * also ends when the client is gone or the server ends.
 */
#ifndef TOPICFS_HTTP_FEED_H
#define TOPICFS_HTTP_FEED_H

#include "gateway/client/mount.h"

struct feed {
	int fd;
	char *path; /* owned, relative to the mount */
	struct buf buf;
	size_t pos;	   /* in buf, of what was not given yet */
	size_t read_bytes; /* of the next read */
};

enum feed_got { FEED_LINE, FEED_NOTHING, FEED_FAILED };

/* Opens topics/T/NAME.json, where name is a stream such as "5@100". False with a refusal. */
bool feed_open(struct feed *f, const struct mount *m, const char *topic, const char *name,
	       struct refusal *r);
/* The same for any file that gives lines. */
bool feed_open_path(struct feed *f, const struct mount *m, int flags, const char *path,
		    struct refusal *r);
/* Takes one that was never opened, if it is zeroed or failed to open. */
void feed_close(struct feed *f);
/* The next record, without its newline; borrowed until the next call. FEED_NOTHING: there is none
 * yet. FEED_FAILED: a refusal; after ESTALE a stream goes on with the oldest record that is left.
 */
enum feed_got feed_next(struct feed *f, const struct mount *m, struct refusal *r,
			const char **ret_line, size_t *ret_len);
/* Whether the topic was deleted after the feed was opened. A topic created later under the same
 * name is a different topic. */
bool feed_is_deleted(const struct feed *f);

enum wait_end { WAIT_READY, WAIT_TIMEOUT, WAIT_GONE /* the client is, or the server ends */ };

/* Waits until one of the descriptors can be read. */
enum wait_end wait_readable(const int *fds, unsigned cnt, int client_fd, int quit_fd,
			    int64_t deadline_ms);
/* Of a clock that nobody sets. */
int64_t wait_now_ms(void);

#endif
