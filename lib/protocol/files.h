/*
 * The requests of the service SOCKET_FILES (socket.h): file operations by path, for clients without
 * a mount. They behave like the system calls of the same names on a mount.
 *
 * A connection has at most one open file, which is closed when the connection ends. Paths are
 * relative to the root of the mount, and must not contain "." or "..". Both sides run on the same
 * machine, so flags, modes and errnos have their native values. Numbers are little-endian.
 *
 *	request:   u8 op, u32 process, 16 bytes name, u32 flags, u32 mode, u32 uid, u32 gid,
 *	           u64 pos, u32 size, u16 path length, path, data
 *	response:  i32 errno, u64 value, u32 mode, u32 uid, u32 gid, u16 message length, message,
 *	           data
 *
 * The responses about a roaming file (roaming.h) can have a state after their data.
 */
#ifndef TOPICFS_PROTOCOL_FILES_H
#define TOPICFS_PROTOCOL_FILES_H

#include "lib/base/limits.h"
#include "lib/protocol/socket.h"

#include <linux/ioctl.h>

/* The most data that one request reads or writes. */
#define FILES_DATA_MAX FUSE_WRITE_MAX
/* Both lengths include the NUL. */
#define FILES_PATH_LEN 2048U
#define FILES_NAME_LEN 16U
/* As `pos`: use and advance the file position. */
#define FILES_POS_CURRENT UINT64_MAX
/* As `uid` or `gid`: no change. */
#define FILES_ID_KEEP UINT32_MAX

/* As `flags` of FILES_WRITE: the write counts against the quota of `uid`, as if that user had made
 * it on a shared descriptor. It is ignored unless the peer is root or the broker's user. */
#define FILES_AS_UID 1U
/* As `flags` of a FILES_READ of size 0: returns the state of a `join` file, or nothing if its
 * member cannot be resumed. For the values of a prefix, it returns their position. */
#define FILES_GET_STATE 1U
/* As `size` of the FILES_OPEN of a `join` file: after a restart of the broker, the client opens the
 * file again with its last state as `data`, and continues as the same member. */
#define FILES_RESUMABLE 1U
/* As `size` of a FILES_OPEN: if the file is a group's stream or `join`, it roams (roaming.h). */
#define FILES_ROAMING 2U
/* The most data of such an open. */
#define FILES_ROAMING_MAX (4U * FILES_DATA_MAX)
/* As `size` of the FILES_OPEN of the values of a prefix: `data` is a position (key_position.h). */
#define FILES_AT_KEY 3U
/* As `mode` of FILES_LIST: a directory of keys is returned in pages. If the response's value is 1,
 * the client repeats the request with the last name as `data`, on any connection. */
#define FILES_PAGED 1U
/* As `flags` of FILES_ACCESS from a thin client: the client is exiting, so the broker does not hold
 * its roaming files when their connections end. */
#define FILES_LAST_REQUEST 1U
/*
 * A FILES_PUT with a `size` is a *query*, which only a queue's `receive` accepts. After the write,
 * it reads up to `size` bytes without blocking. Unless that returns an error or whole lines, the
 * file stays open, and the response has this `mode`.
 */
#define FILES_STILL_OPEN 1U
/* A FILES_WRITE with a `size` also reads up to `size` bytes of the file's acknowledgments, so that
 * no reload can come between the two. The response has this `mode` if it has done so. */
#define FILES_HAS_READ 2U

/* Each comment lists the fields that the request uses, and then those of the response. */
enum files_op {
	/* These fail with EBUSY if the connection has an open file. */
	FILES_OPEN, /* path, flags, mode */
	/* Opens, reads and closes: path -> data. If value is 1, the file may have more data, and
	 * stays open. */
	FILES_GET,
	FILES_PUT,  /* opens, writes and closes: path, flags, mode, data -> value, bytes written */
	FILES_LIST, /* path -> data, the names except "." and "..", each followed by a NUL */
	/* path -> mode, uid, gid, the size as value; data: i64 mtime in ms, and the u64 inode
	   number */
	FILES_STAT,
	FILES_ACCESS, /* path, mode */
	FILES_MKDIR,  /* path, mode */
	FILES_RMDIR,  /* path */
	FILES_UNLINK, /* path */
	FILES_CHMOD,  /* path, mode */
	FILES_CHOWN,  /* path, uid, gid */
	/* These fail with EBADF unless the connection has an open file. */
	FILES_READ,  /* pos, size -> data */
	FILES_WRITE, /* pos, data -> value, bytes written */
	FILES_FSYNC,
	FILES_FSTAT, /* as FILES_STAT */
	/* The response comes when a read would not block, or when the next request arrives. A
	 * client can therefore wait for the file by polling the connection. */
	FILES_WAIT,
	FILES_CLOSE,
	FILES_OP_CNT,
};

struct files_request {
	enum files_op op;
	/* The same for all connections of a process. The broker uses it to tell processes apart if
	 * it cannot see their IDs, as in another PID namespace. */
	uint32_t process;
	char name[FILES_NAME_LEN]; /* of the calling thread; a group member's client ID */
	uint32_t flags, mode, uid, gid;
	uint64_t pos;
	uint32_t size;
	struct word path, data; /* borrowed */
};

/* Bits of `mode` in the responses about a roaming file. No file mode has them. */
enum files_roaming_bit {
	FILES_ROAMS = 1 << 24,
	FILES_HAS_CONTINUED = 1 << 25,	  /* the open has kept even a partly read record */
	FILES_HAS_STATE = 1 << 26,	  /* a new one, whose length is sent as `uid` */
	FILES_STATE_LACKS_DATA = 1 << 27, /* the response's data is also the end of the state */
};

struct files_response {
	int err; /* 0 or a negative errno */
	uint64_t value;
	uint32_t mode, uid, gid;
	struct word message, data; /* borrowed; the message may be empty */
	struct word roaming_state; /* borrowed; with FILES_HAS_STATE */
};

static inline bool files_op_has_path(enum files_op op)
{
	return op < FILES_READ;
}

static inline bool files_is_query(const struct files_request *q)
{
	return q->op == FILES_PUT && q->size;
}

/* Whether repeating the request can have a further effect. */
bool files_is_change(const struct files_request *q);

/* These two append a whole frame. */
void files_put_request(struct buf *out, const struct files_request *q);
void files_put_response(struct buf *out, const struct files_response *a);
/* These two append only its body. */
void files_put_request_body(struct buf *out, const struct files_request *q);
void files_put_response_body(struct buf *out, const struct files_response *a);
/* These two decode the body of a frame. They fail with -EBADMSG, also if a limit is exceeded. */
MUST_CHECK int files_get_request(const void *data, size_t len, struct files_request *ret);
MUST_CHECK int files_get_response(const void *data, size_t len, struct files_response *ret);

#endif
