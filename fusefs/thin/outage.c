/*
 * Decides which callers wait for a broker, beyond the usual TM_OUTAGE_MS or not at all.
 *
 *  - A *follower* has a file open for reading, and checks it for growth as `tail -f` does. An error
 *    would end it, or make it start over, so it waits for as long as a blocking read does.
 *  - `df`, or `ls -l` of the parent directory, reaches the mount point without wanting any topic.
 *    Such a call is *optional*. While the mount is offline, it gets the last known values.
 *  - The kernel lets a process end only after the reply to its current call, and to a FLUSH of each
 *    of its files. Nobody reads those replies, so they need not wait for a broker.
 */
#include "fusefs/thin/thin_impl.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"

#include <signal.h>

/* A call that ends sooner causes no ping. */
#define PROBE_MS 50
#define OFFLINE_MS 500
/* A broker normally ends an interrupted call within this time. */
#define KILLED_MS 300

void tm_outage_begin(struct thin_mount *m, int err, const char *cause)
{
	const uint64_t hash = hash_xxh3(cause, strlen(cause));

	/* A new cause may need the user's help. */
	if (!m->is_down || hash != m->outage_cause)
		LOG_AT(LOG_WARN, "mount", err, "waiting for a broker: %s", cause);
	m->outage_cause = hash;
	m->is_down = true;
}

bool tm_is_offline(const struct tm_call *c)
{
	struct thin_mount *m = c->m;

	if (m->is_down)
		return true;
	if (m->was_silent || m->now_ms - c->since_ms >= PROBE_MS)
		m->was_silent = m->host.probe_ms(m->host.ctx) >= OFFLINE_MS;
	return m->was_silent;
}

/* ---- Followers ---- */

static bool leads_to(const char *path, const char *file)
{
	const size_t len = strlen(path);

	return !strncmp(path, file, len) && (!file[len] || file[len] == '/');
}

/* `tail -F` also looks its file up by name, and opens it again. */
static bool has_reader_at(const struct tm_call *c)
{
	const struct tm_file *f;

	for (uint32_t i = 0; (f = slots_from(&c->m->files, &i)); i++)
		if (f->node && !f->can_write && leads_to(c->path, f->path) &&
		    session_is_thread_of(fuse_req_ctx(c->req)->pid,
					 (int32_t)f->opener.base.process))
			return true;
	return false;
}

bool tm_is_follower(struct tm_call *c)
{
	const struct tm_file *f = c->channel->file;
	const struct files_request *q = &c->q.base;

	if (!c->req || c->is_follower)
		return c->is_follower;
	if (f)
		c->is_follower = !f->can_write && q->op == FILES_FSTAT && c->q.op != THIN_POLL;
	else if (q->op == FILES_STAT ||
		 (q->op == FILES_OPEN && !(q->flags & (O_ACCMODE | O_CREAT))))
		c->is_follower = has_reader_at(c);
	return c->is_follower;
}

/* ---- Processes that end ---- */

/* Returns UINT64_MAX if /proc does not show the thread. Unlike `stat`, `status` can be read while
 * the thread waits for the mount inside execve(). */
static uint64_t read_status(const struct tm_call *c, const char *name, int base)
{
	char *field = session_proc_field(fuse_req_ctx(c->req)->pid, "status", name);
	const uint64_t value = field ? strtoull(field, NULL, base) : UINT64_MAX;

	free(field);
	return value;
}

/* The kernel turns a fatal signal into a SIGKILL for each thread. */
static bool is_killed(const struct tm_call *c)
{
	const uint64_t pending = read_status(c, "SigPnd:", 16);

	return pending != UINT64_MAX && pending & 1U << (SIGKILL - 1);
}

/* An exiting thread has given up its table of descriptors. No signal can hurry it any more. */
static bool is_exiting(const struct tm_call *c)
{
	return !read_status(c, "FDSize:", 10);
}

bool tm_caller_is_gone(const struct tm_call *c)
{
	if (c->q.op == THIN_FLUSH &&
	    (c->q.caller.close == SESSION_CLOSE_KILLED || (tm_is_offline(c) && is_exiting(c))))
		return true;
	return c->is_interrupted && c->m->now_ms - c->interrupted_ms >= KILLED_MS && is_killed(c);
}
