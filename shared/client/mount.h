/*
 * File operations for the gateways and commands, through the broker's socket. A mount point only
 * leads to that socket or to its tunnel (tunnel.h). A function that fails fills in a struct refusal
 * with the errno and the broker's error message. Paths are printf formats, relative to the root of
 * the mount.
 *
 * Operations by path act as the user that the thread has last selected with user_enter(). An open
 * file keeps the permissions that it was opened with.
 */
#ifndef TOPICFS_CLIENT_MOUNT_H
#define TOPICFS_CLIENT_MOUNT_H

#include "lib/base/word.h"
#include "shared/client/refusal.h"
#include "shared/client/shares.h"

#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/types.h>

/* The most idle connections to the socket that are kept for reuse. */
#define MOUNT_IDLE_MAX 64U

struct mount_pool {
	pthread_mutex_t lock;
	struct {
		int fd;
		const struct user *user;
	} idle[MOUNT_IDLE_MAX]; /* the most recently used one is last */
	unsigned cnt;
	_Atomic bool is_read_only; /* the mount was, when the last connection was made */
};

struct bridge;
struct roaming_id;

/* Must not be copied. */
struct mount {
	char dir[PATH_MAX - NAME_MAX * 4]; /* absolute path of the mount point, or of the socket */
	bool is_socket;			   /* `dir` is not a mount point */
	/* The descriptors that the process holds for each user. */
	struct shares *files, own_files;
	/* If set, channels of this bridge replace the socket, and `dir` has its URLs. The function
	 * is bridge_open(), which the gateways do not link. */
	struct bridge *bridge;
	int (*open_channel)(struct bridge *b);
	/* Private. */
	uint32_t umask, process;
	struct mount_pool *pool, own_pool;
};

/* The mount point and the broker need not exist yet. Call it before starting threads. Returns false
 * and sets errno if the path is too long. */
bool mount_init(struct mount *m, const char *dir);
/* The same for the path of a socket. */
bool mount_init_socket(struct mount *m, const char *path);
/* The same for a path that is a socket, a data directory with a socket, or else a mount point.
 * Fails with the reason in *r, as for a data directory without a socket. */
bool mount_init_any(struct mount *m, const char *path, struct refusal *r);
/* Connects to the broker's socket. On a mount, cluster/socket names it. Returns a blocking
 * descriptor or a negative errno, and stores the ID for the hello. Fails with -EROFS on a read-only
 * mount, because the caller could write. */
int mount_connect(const struct mount *m, uint64_t *ret_socket_id);
/* Whether a broker serves the files. Blocks until it responds. */
bool mount_answers(const struct mount *m, struct refusal *r);
/* The two steps of mount_connect(). Only the first calls the mount. flags is 0 or SOCK_NONBLOCK,
 * with which the second fails with -EAGAIN while the socket's backlog is full. */
int mount_find_socket(const struct mount *m, char ret_path[PATH_MAX], uint64_t *ret_socket_id);
int mount_connect_path(const char *path, int flags);

/* ---- Operations by path ---- */

/* Appends the contents of a file to out. */
bool mount_read(const struct mount *m, struct buf *out, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Whether this thread's user has the permissions in mode (R_OK, W_OK), or with F_OK whether the
 * file exists. A gateway checks this before it serves a request from a file or state that an
 * earlier request left behind. */
bool mount_permits(const struct mount *m, int mode, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Whether the user may not enter or list dir/name. Unlike other denials, this one is not added to
 * `errors`, so a listing can ask it for each entry. */
bool mount_hides(const struct mount *m, const char *dir, struct word name);

struct mount_attr {
	int64_t modified_ms;
	uint64_t inode;
};

bool mount_stat(const struct mount *m, struct mount_attr *ret, struct refusal *r, const char *path,
		...) PRINTF_LIKE(4, 5);
/* Gets the identity of a topic, which changes if it is deleted and created again. */
bool mount_topic_instance(const struct mount *m, const char *topic, uint64_t *ret,
			  struct refusal *r);
/* These write text to an existing file with a single write(). A buffer's error is reported. */
bool mount_write_str(const struct mount *m, const char *text, struct refusal *r, const char *path,
		     ...) PRINTF_LIKE(4, 5);
bool mount_write(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		 ...) PRINTF_LIKE(4, 5);
bool mount_mkdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_rmdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_unlink(const struct mount *m, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(3, 4);
/* Like mount_write(), but creates the file if it does not exist. It replaces a key's value, whose
 * text may have any length. */
bool mount_make(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		...) PRINTF_LIKE(4, 5);
/* Appends the names in a directory, sorted, one per line. */
bool mount_list(const struct mount *m, struct buf *out, struct refusal *r, const char *path);
/* The same in pages, for a directory that may have keys. `after` is "" before the first call and
 * after the last one. Keys that need several pages are in the order of their bytes. */
bool mount_list_page(const struct mount *m, struct buf *out, char after[NAME_MAX + 1],
		     struct refusal *r, const char *path);
bool mount_chmod(const struct mount *m, mode_t mode, struct refusal *r, const char *path);
/* An ID of -1 is not changed. */
bool mount_chown(const struct mount *m, uid_t uid, gid_t gid, struct refusal *r, const char *path);

/*
 * ---- Open files ----
 *
 * One thread at a time may use a file. The functions that return a number return a negative errno
 * on failure, and r may then be NULL. A file does not survive the broker process. A call then fails
 * with ENOTCONN if it had no effect, and with ECONNABORTED if its outcome is unknown.
 */
struct mount_file;

/* As `pos`: use and advance the file position. */
#define MOUNT_POS_CURRENT UINT64_MAX

/* Returns NULL with the error in *r. */
struct mount_file *mount_file_open(const struct mount *m, int flags, struct refusal *r,
				   const char *path, ...) PRINTF_LIKE(4, 5);
/* Opens a file without blocking reads, and writes a request. The same round trip appends up to max
 * bytes of the result to out, which must be empty. If those are whole lines, the file can then only
 * be closed. */
struct mount_file *mount_file_query(const struct mount *m, const char *path, const struct buf *text,
				    size_t max, struct buf *out, struct refusal *r);
/* Opens the values of a prefix at a position (lib/protocol/key_position.h). A read does not wait
 * for changes. */
struct mount_file *mount_values_open(const struct mount *m, const struct buf *position,
				     struct refusal *r, const char *path, ...) PRINTF_LIKE(4, 5);
/* Appends the file's FILES_GET_STATE to out. */
bool mount_file_state(struct mount_file *f, struct buf *out, struct refusal *r);
/* Closes the file, and returns whether close() has succeeded. r may be NULL. */
bool mount_file_finish(struct mount_file *f, struct refusal *r);
/* Accepts NULL. */
void mount_file_close(struct mount_file *f);
/* Appends up to max bytes to out, and returns their number. Leaves *r unchanged for EAGAIN and
 * EINTR. */
ssize_t mount_file_read(struct mount_file *f, struct buf *out, size_t max, struct refusal *r);
/* Returns the number of bytes written. Up to ATOMIC_WRITE_MAX bytes are written as a whole. */
ssize_t mount_file_write(struct mount_file *f, const void *data, size_t len, uint64_t pos,
			 struct refusal *r);
/* Makes the next write also fetch up to max bytes of its acknowledgments, which saves a round trip.
 * They go to the next call if that is a read of any size, and are lost otherwise. */
void mount_file_read_ahead(struct mount_file *f, size_t max);
/* A write counts against the quota of the user who opened the file, unless this names another. */
void mount_file_write_as(struct mount_file *f, uint32_t uid);
bool mount_file_sync(struct mount_file *f, struct refusal *r);
int64_t mount_file_size(struct mount_file *f, struct refusal *r);
/* Returns a descriptor to poll for POLLIN, which means that a read may not block. Call it again
 * after any other use of the file. Returns -1 for NULL. */
int mount_file_poll_fd(struct mount_file *f);
/* Whether the file's connection has ended. Any thread may call this. */
bool mount_file_has_ended(const struct mount_file *f);

/*
 * ---- Roaming streams (lib/protocol/roaming.h) ----
 *
 * The member of such a stream outlives its connection and its broker. Once mount_file_has_ended(),
 * the caller has the group's session.timeout.ms to resume it.
 */

/* Opens a group's stream of lines or JSON, without blocking reads. It is used like any file. `last`
 * starts as zeros, and is borrowed until the close. The next stream that is opened with it replaces
 * this one's member, even if the close has not reached a broker. */
struct mount_file *mount_stream_open(const struct mount *m, const char *path,
				     struct roaming_id *last, struct refusal *r);
/* False if the broker is too old. The stream then ends with its connection. */
bool mount_stream_roams(const struct mount_file *f);
/* Opens the stream on a new connection, and can be repeated after a failure. If the member was no
 * longer held, the stream joins again. The next read then fails with ESTALE if the last one has
 * ended inside a record. */
bool mount_stream_resume(struct mount_file *f, struct refusal *r);
/* How often it could not continue where it was. */
unsigned mount_stream_loss_cnt(const struct mount_file *f);
/* Returns a descriptor to poll for POLLRDHUP, or -1 unless the stream roams and has one. */
int mount_stream_end_fd(const struct mount_file *f);
/* Call from any thread before the process exits without closing its streams. Their members are then
 * released at once. It waits only briefly for a gateway. */
void mount_end_session(const struct mount *m);

/* Opens a group's `join` without blocking reads. Its member survives a restart of the broker if the
 * caller saves it after each assignment, and resumes it within a few seconds once it has ended. */
struct mount_file *mount_join_open(const struct mount *m, const char *group, struct refusal *r);
void mount_join_save(struct mount_file *f);
/* Acts as the user who opened the file. Returns whether the file can be used again. */
bool mount_join_resume(struct mount_file *f);

#endif
