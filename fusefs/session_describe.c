#include "fusefs/session_describe.h"

#include "fusefs/session.h"

#include <sched.h>
#include <stdio.h>

static bool is_below(const char *path, const char *dir)
{
	return !strncmp(path + strspn(path, "/"), dir, strlen(dir));
}

static int describe_read(int32_t tid, const char *path, unsigned try_cnt, struct thin_request *q)
{
	struct thin_caller *c = &q->caller;
	const char *name = q->base.name;

	c->call = (uint8_t)session_call_of(tid);
	if (c->call == SESSION_CALL_RUNNING && try_cnt < SESSION_CALL_TRIES_MAX) {
		sched_yield();
		return -EAGAIN;
	}
	if (!is_below(path, "groups/") ||
	    (strcmp(name, "busybox") != 0 && strcmp(name, "coreutils") != 0) ||
	    !session_command(tid, c->command, sizeof(c->command)))
		return 0;
	snprintf(c->command, sizeof(c->command), THIN_COMMAND_UNKNOWN);
	return try_cnt < SESSION_COMMAND_TRIES_MAX ? -EAGAIN : 0;
}

int session_describe(int32_t tid, const char *path, uint64_t ino, unsigned try_cnt,
		     struct thin_request *q)
{
	const int32_t tgid = session_tgid(tid);
	struct thin_caller *c = &q->caller;

	*c = (struct thin_caller){ .thread = (uint32_t)tid, .lock_owner = c->lock_owner };
	q->base.process = (uint32_t)tgid;
	memset(q->base.name, 0, sizeof(q->base.name));
	session_comm(tid, q->base.name, sizeof(q->base.name));
	if (q->op == THIN_FLUSH)
		c->close = (uint8_t)session_close_kind(tid, ino);
	if (q->base.op == FILES_OPEN && is_below(path, "transactions/"))
		c->ancestor_cnt =
			(uint8_t)session_ancestors(tgid, THIN_ANCESTORS_MAX, c->ancestors);
	/* The thread of a page cache read need not be waiting. */
	return q->base.op == FILES_READ && c->lock_owner ? describe_read(tid, path, try_cnt, q) : 0;
}
