/* The two backends of mount.h. Both execute the requests of protocol/files.h. */
#ifndef TOPICFS_CLIENT_MOUNT_IMPL_H
#define TOPICFS_CLIENT_MOUNT_IMPL_H

#include "gateway/client/mount.h"
#include "protocol/files.h"

struct mount_file {
	const struct mount *mount;
	int fd;	      /* the file, or the connection that has it open; -1: none */
	uint32_t uid; /* whose share of the descriptors it takes; 0: it is not counted */
	/* For the socket. */
	const struct user *user; /* whom the connection acts as; NULL: this process */
	bool is_waiting;	 /* the response to FILES_WAIT has not been read */
	bool is_broken;		 /* the connection has failed */
	bool has_writer;	 /* see mount_file_write_as() */
	uint32_t writer;
	struct buf state; /* see mount_join_save() */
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
	int64_t begin_ms;
	bool is_unreachable; /* no broker accepted a connection, so the request was not sent */
	bool needs_fallback; /* the request was not sent, because a shortcut could not connect */
	char message[sizeof((struct refusal){ 0 }.detail)]; /* empty if there is none */
};

/* These two return 0 or a negative errno. */
int mount_kernel_call(struct mount_call *c);
int mount_socket_call(struct mount_call *c);
/* Sets c->message from the line that the broker has written to /errors, if there is one. */
void mount_kernel_find_message(struct mount_call *c, int err);
/* Whether the mount point is an ordinary directory at the moment. */
bool mount_kernel_is_bare(const struct mount *m);
bool mount_kernel_answers(const struct mount *m, struct refusal *r);
/* Like mount_connect(), for a shortcut. */
int mount_connect_shortcut(const struct mount *m, uint64_t *ret_socket_id);
/* Makes the connection readable when the file is. */
void mount_socket_wait(struct mount_file *f);

#endif
