/* How the operations of mount.h become requests of lib/protocol/files.h. */
#ifndef TOPICFS_CLIENT_MOUNT_IMPL_H
#define TOPICFS_CLIENT_MOUNT_IMPL_H

#include "lib/protocol/roaming.h"
#include "shared/client/mount.h"

struct mount_file {
	const struct mount *mount;
	int fd;			 /* the connection that has the file open; -1: none */
	uint32_t uid;		 /* whose share of the descriptors it takes; 0: it is not counted */
	const struct user *user; /* whom the connection acts as; NULL: this process */
	bool is_waiting;	 /* the response to FILES_WAIT has not been read */
	uint32_t read_size;	 /* see mount_file_read_ahead() */
	struct buf ahead;	 /* what the last write has read */
	bool is_broken;		 /* the connection has failed */
	bool has_writer;	 /* see mount_file_write_as() */
	uint32_t writer;
	struct buf state; /* see mount_join_save() */
	/* Of mount_stream_open(). */
	struct roaming roaming;
	struct roaming_id *last_id; /* borrowed; may be NULL */
	struct roaming_progress progress;
	unsigned loss_cnt;
	bool is_cut; /* the rest of the last record is lost, which the next read reports */
	char path[];
};

struct mount_call {
	const struct mount *mount;
	struct mount_file *file; /* for FILES_OPEN, a query and the requests without a path */
	const char *path;
	struct files_request q; /* without a path; its data may have any length */
	struct buf *out;	/* the response's data is appended to it */
	uint64_t value;
	uint32_t mode;
	bool is_unreachable; /* no broker accepted a connection, so the request was not sent */
	char message[sizeof((struct refusal){ 0 }.detail)]; /* empty if there is none */
};

/* Returns 0 or a negative errno. */
int mount_socket_call(struct mount_call *c);
/* Checks that a mount point has a mount, and updates the pool's is_read_only. Returns 0 or a
 * negative errno. */
int mount_examine(const struct mount *m);
/* Connects to the broker of c->mount, and waits until it has accepted the hello. Returns a blocking
 * socket, or a negative errno with c->is_unreachable and c->message. */
int mount_dial(struct mount_call *c, struct socket_hello hello);
/* Sends a frame, and replaces it with the body of the response. Returns 0 or a negative errno. */
int mount_exchange_frame(int fd, struct buf *frame);
/* Makes the connection readable when the file is. */
void mount_socket_wait(struct mount_file *f);

#endif
