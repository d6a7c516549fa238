/* What the broker knows about the process behind a request, for permissions and group members. */
#ifndef TOPICFS_DAEMON_SESSION_PROCESS_H
#define TOPICFS_DAEMON_SESSION_PROCESS_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

/* The process of a thread (FUSE tells threads); the thread itself where /proc does not know it. */
int32_t session_tgid(int32_t tid);
/* Whether a local thread belongs to that process. */
bool session_is_thread_of(int32_t tid, int32_t tgid);

/* Thin mounts send these values, so they must not change. */
enum session_call {
	SESSION_CALL_UNKNOWN,	 /* this process may not inspect the thread */
	SESSION_CALL_RUNNING,	 /* the thread has not gone to sleep yet */
	SESSION_CALL_FILLS_PIPE, /* splice(), or sendfile() to a pipe */
	SESSION_CALL_IO_URING,
	SESSION_CALL_OTHER,
};
/* The system call of a local thread, which must be waiting for the reply to its READ. Asking about
 * a thread that is in execve() would block, while that thread may be waiting for this process. */
enum session_call session_call_of(int32_t tid);
enum session_lookup {
	SESSION_LOOKUP_OTHER, /* or its path has a `..`, or this process may not inspect the thread
			       */
	SESSION_LOOKUP_RUNNING,
	SESSION_LOOKUP_OPEN,
	SESSION_LOOKUP_STAT, /* one that asks the file system for the attributes */
};
/* Likewise for a thread that waits for the reply to its LOOKUP. *ret_flags has those of an open. */
enum session_lookup session_lookup_of(int32_t tid, int *ret_flags);
/* Lists up to `max` ancestors of a local process, its parent first. Returns their number. */
unsigned session_ancestors(int32_t tgid, unsigned max, uint32_t *ret);
/* Whether a process is that one, or a child of it, or a child's, and so on. */
bool session_descends(int32_t tgid, int32_t from);
/* Whether a thread has the group IDENTITY_LOGIN. This is cheaper than session_groups(). */
bool session_is_login(int32_t tid);
/* The umask of a thread, or of the process at the other end of the socket. 022 if it is unknown. */
uint32_t session_umask(int32_t tid);
/* The supplementary groups of a thread, owned by the caller, or IDENTITY_GROUPS_UNKNOWN alone if
 * they cannot be read. Fails with -ENOMEM. session_comm() returns its name as ps shows it. */
MUST_CHECK int session_groups(int32_t tid, uint32_t **ret, unsigned *ret_cnt);
void session_comm(int32_t tid, char *ret, size_t len);
/* Processes on other brokers' machines get IDs from here on. No local process has such an ID. */
#define SESSION_FOREIGN (1 << 22)
/* A hidden client of the socket gets an unused one of this many IDs below SESSION_FOREIGN. */
#define SESSION_HIDDEN_CNT 65536U
/* Whether the caller is outside the PID namespace of the mount that it uses. The kernel reports all
 * such callers as process 0, so none of them may be taken for an earlier caller. */
static inline bool session_is_hidden(int32_t pid)
{
	return pid >= 0 && pid % SESSION_FOREIGN == 0;
}
/* The cause and the fix, for error messages. It follows a subject such as "the caller". */
#define SESSION_HIDDEN_TEXT                                                                        \
	"is outside the PID namespace of the topicfs process that serves the mount (run that "     \
	"process with hostPID: true or --pid=host)"
/* Whether a local process or thread has this ID. */
bool session_pid_exists(int32_t pid);

/* The first 32 effective capabilities of a local thread that makes a request as `uid`. If they are
 * unknown, root has all and other users have none. */
uint32_t session_capabilities(int32_t tid, uint32_t uid);
/* Builds the path of a thread's file in /proc. The path does not exist if the thread is unknown. */
void session_proc_path(int32_t tid, const char *name, char ret[64]);
/* The rest of that file's first line that starts with `name`, or NULL. The caller frees it. */
char *session_proc_field(int32_t tid, const char *file, const char *name);

/* Whether this process can look up the groups and capabilities of every local caller. */
bool session_sees_all_callers(void);

#endif
