/*
 * The service SOCKET_THIN: the file service (files.h) for *thin clients*, which reach it from other
 * machines through the HTTP gateway. See docs/internals/files.md#thin-clients.
 *
 * Nothing in a request is trusted. `process` is a *label*, which has a meaning only for one user
 * and one socket_hello.client_id. If a connection ends without FILES_CLOSE, the broker discards the
 * file's incomplete input.
 *
 * Commands send the requests of files.h. A thin mount sends *extended* requests, and gets extended
 * responses. Their frames have a prefix before the body of files.h. Numbers are little-endian.
 *
 *	request:   u8 THIN_EXTENDED + op, u32 thread, u64 lock owner, u8 call, u8 close,
 *	           16 bytes command, u8 count, u32 for each ancestor, u32 file flags, u32 hints,
 *	           u32 extra length, extra
 *	response:  u64 inode, u32 links, u32 block size, u64 blocks, u32 traits, u8 recovery,
 *	           u32 held length, u64 frontier, u32 state length, state
 *
 * All requests on one open file are extended, or none is. A malformed request gets SOCKET_HANG_UP.
 * FILES_AS_UID, FILES_RESUMABLE, and opening cluster/socket or cluster/verifiers fail with EPERM.
 *
 * Flags, modes, poll events and errnos have Linux's generic values.
 */
#ifndef TOPICFS_PROTOCOL_THIN_H
#define TOPICFS_PROTOCOL_THIN_H

#include "lib/protocol/files.h"

#include <errno.h>
#include <fcntl.h>

#define THIN_ROUTE "/api/v1/files"
/* The WebSocket subprotocol. It is the version of this file, files.h and shared/client/mux.h. */
#define THIN_PROTOCOL "files.v1.topicfs"
#define THIN_EXTENDED 0x80U
/* Deeper descendants of a transaction's owner cannot write to it. */
#define THIN_ANCESTORS_MAX 32U
/* A state includes the unread rest of a record. */
#define THIN_STATE_MAX (4U * FILES_DATA_MAX)
#define THIN_REQUEST_MAX (THIN_STATE_MAX + 2U * FILES_PATH_LEN)

/* The broker ignores other flags. O_DIRECTORY, for one, differs between amd64 and arm64. */
#define THIN_OPEN_FLAGS                                                                            \
	(O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC | O_APPEND | O_NONBLOCK | O_SYNC | O_PATH)
static_assert(THIN_OPEN_FLAGS == 014017303 && EAGAIN == 11 && ESTALE == 116,
	      "this architecture must translate flags and errnos");

/* Each operation refines the files_op in its comment, and is malformed with any other. */
enum thin_op {
	/*
	 * Any files_op except FILES_GET and FILES_PUT, with these differences:
	 *
	 *	FILES_OPEN   value is the size of a producer that is opened for writing, or of a
	 *	             file with THIN_APPENDS. For a read-only file, a size in the inode
	 *	             that is less must be hidden.
	 *	FILES_LIST   A u64 inode and a u8 DT_ type precede each name.
	 *	FILES_STAT   As for FILES_FSTAT, the ctime replaces the inode number.
	 *	FILES_READ   As for FILES_WRITE, pos is the kernel's, even in a stream. It is
	 *	             never FILES_POS_CURRENT. Only file_flags has O_APPEND, O_NONBLOCK and
	 *	             O_SYNC; those of the open do not apply.
	 *	FILES_WAIT   It waits for the notification that THIN_POLL has asked for, or for the
	 *	             next request. value is 1 if there was a notification that no earlier
	 *	             FILES_WAIT has reported.
	 *	FILES_CLOSE  It does not flush, and needs no caller.
	 */
	THIN_BASIC,
	THIN_LOOKUP, /* FILES_STAT without the read barrier of the last name */
	THIN_STATFS, /* FILES_STAT -> data: u64 total bytes, u64 free bytes */
	THIN_RENAME, /* FILES_UNLINK: path, the new path as extra, RENAME_ flags */
	/* FILES_CHMOD by path, or FILES_FSYNC on the open file: the size as pos */
	THIN_TRUNCATE,
	/* FILES_OPEN: the last state as extra, the last frontier as pos. Besides the errors of an
	 * open, it fails with ESTALE if the topic was recreated or has lost the records of a range,
	 * and with EBADMSG. No file is open then. */
	THIN_REOPEN,
	THIN_FLUSH,    /* FILES_FSYNC: one descriptor is being closed */
	THIN_SEEK_END, /* FILES_FSTAT for a GETATTR that has a file handle */
	THIN_LSEEK,    /* FILES_FSTAT: pos, SEEK_DATA or SEEK_HOLE as mode -> value */
	THIN_POLL,     /* FILES_FSTAT: flags is 1 to ask for a notification -> events as value */
	/* FILES_WAIT, with or without an open file: interrupts the previous request, as a signal
	 * would. Both requests get a response. It needs no caller. */
	THIN_INTERRUPT,
	/* FILES_ACCESS: adds a line to `errors`: path, the errno as mode, the message as extra */
	THIN_NOTE,
	THIN_OP_CNT,
};

/* As `command`: the command line could not be read in time. */
#define THIN_COMMAND_UNKNOWN "/"

/* Describes the calling process from the client's /proc. These fields never grant a permission. */
struct thin_caller {
	uint32_t thread;
	uint64_t lock_owner;	      /* of a read, write or flush; 0 in a page cache read */
	uint8_t call;		      /* FILES_READ: enum session_call */
	uint8_t close;		      /* THIN_FLUSH: enum session_close */
	char command[FILES_NAME_LEN]; /* FILES_READ: what busybox or coreutils runs */
	uint8_t ancestor_cnt;
	uint32_t ancestors[THIN_ANCESTORS_MAX]; /* labels, for an open below transactions/ */
};

/* As `hints`: the client's inode has a hidden size (fusefs/kernel/inode_size.h). */
#define THIN_SIZE_IS_HIDDEN 1U
/* As `hints` of the writes that repeat the held bytes after a recovery, as their last writer.
 * Without it, the start of a command could take effect as a whole command. */
#define THIN_WAS_HELD 2U
/* As `hints` of THIN_LOOKUP: the client waits for new records; see THIN_HAS_ENDS. */
#define THIN_WATCHES 4U
/* As `hints` of FILES_READ with THIN_IS_BYTEWISE: the response has at most one record. */
#define THIN_ONE_RECORD 8U
/* As `hints` of an open: before SOCKET_GOODBYE, the broker syncs the appends to this file and sends
 * SOCKET_SYNCED. The next broker could not confirm them. */
#define THIN_WANTS_SYNC 16U

struct thin_request {
	struct files_request base;
	bool is_extended; /* otherwise the remaining fields are zero */
	enum thin_op op;
	struct thin_caller caller;
	uint32_t file_flags; /* of a read or a write, since fcntl() can change them */
	uint32_t hints;
	struct word extra; /* borrowed */
};

enum thin_trait {
	THIN_IS_STREAM = 1 << 0,  /* FOPEN_STREAM and FOPEN_NONSEEKABLE */
	THIN_NEEDS_SIZE = 1 << 1, /* a size of 0 must be hidden while the file is open */
	THIN_IS_TORN = 1 << 2,	  /* a member's last data has ended inside a record */
	/* A stream with take= or until=end has returned 0. After a lost connection, the mount keeps
	 * returning 0 instead of recovering it. */
	THIN_HAS_ENDED = 1 << 3,
	THIN_APPENDS = 1 << 4, /* its writes are records, outside of a transaction */
	THIN_IS_GONE = 1 << 5, /* its topic or group has been deleted */
	/* THIN_LOOKUP of a name that inotify can watch. The state has a u64 end offset for each of
	 * its partitions. Without THIN_WATCHES, offsets that are costly to find are 0 or missing.
	 */
	THIN_HAS_ENDS = 1 << 6,
	THIN_IS_OF_KEY = 1 << 7, /* with THIN_HAS_ENDS: the name is in a topic's keys/ */
	/* A stream with commit=shell. It is opened with FOPEN_NONSEEKABLE, but has a position. */
	THIN_IS_BYTEWISE = 1 << 8,
	THIN_FAILS_CLOSE = 1 << 9, /* it has continued after a rejected line */
	/* A close does not wait for its records, because its writes do or its topic does not. */
	THIN_SKIPS_CLOSE_SYNC = 1 << 10,
	/* A key's new value. A write has no effect before a sync or a close, so it can be repeated
	 * on a new connection. After a write that has failed, the file must not be stored. */
	THIN_REPLACES = 1 << 11,
	THIN_DENIES_LOCKS = 1 << 12, /* an exclusive lock fails with ENOLCK */
};

/* How an open file continues if its connection ends after this response. Any later response can
 * change that, even from THIN_LOST. After every kind of recovery, the held bytes are written again.
 */
enum thin_recovery {
	THIN_LOST,   /* it cannot; calls fail with ECONNABORTED */
	THIN_RESUME, /* THIN_REOPEN keeps the positions */
	THIN_RESEND, /* a resumable producer: the same, and an unanswered write is repeated */
	/* A member or worker: FILES_OPEN. Unless it roams, the broker's positions start at 0. */
	THIN_REJOIN,
	THIN_REFRESH, /* a text: FILES_OPEN, and it can be read only from its start */
	THIN_RECOVERY_CNT,
};

struct thin_response {
	struct files_response base;
	/* With the attributes of FILES_STAT and FILES_FSTAT. FILES_OPEN also sets the inode. */
	uint64_t ino, block_cnt;
	uint32_t link_cnt, block_len;
	/* While a file is open, even if the request has failed. */
	uint32_t traits;
	enum thin_recovery recovery;
	/* The last bytes of the accepted writes that are only buffered. They can exceed
	 * FILES_DATA_MAX, and then take several writes to repeat. */
	uint32_t held_len;
	/* Only with THIN_RESUME and THIN_RESEND. The first such response has a state. */
	/* After THIN_LOOKUP, a mount adds this to ino, which is the same for all values of a key.
	 */
	uint64_t frontier;
	struct word state; /* borrowed and opaque; empty if it has not changed */
};

/* These two append a whole extended frame. */
void thin_put_request(struct buf *out, const struct thin_request *q);
void thin_put_response(struct buf *out, const struct thin_response *a);
/* These two decode the body of a frame, and fail with -EBADMSG. The first one also accepts a
 * request that is not extended. */
MUST_CHECK int thin_get_request(const void *data, size_t len, struct thin_request *ret);
MUST_CHECK int thin_get_response(const void *data, size_t len, struct thin_response *ret);

#endif
