/*
 * Keeps the guard against `rm -r` across a failover. A broker refuses to delete a topic for a
 * process that has just tried to remove its files, but the next broker has not seen those attempts.
 */
#include "fusefs/thin/thin_impl.h"

#include "lib/record/key_path.h"

#define GUARD_MS 60000

static struct tm_remover *find(struct thin_mount *m, int32_t process)
{
	for (struct tm_remover *r = m->removers; r < m->removers + TM_REMOVER_CNT; r++)
		if (r->process == process && r->until_ms > m->now_ms)
			return r;
	return NULL;
}

void tm_removers_add(const struct tm_call *c, int err)
{
	const int32_t process = session_tgid(fuse_req_ctx(c->req)->pid);
	const bool is_top = strchr(c->path, '/') == strrchr(c->path, '/');
	struct thin_mount *m = c->m;
	struct tm_remover *r = find(m, process);

	/* A failed rmdir of a topic or a group may be repeated. */
	if (!err || key_path_is_value(c->path) ||
	    (is_top && c->q.base.op == FILES_RMDIR && err != -EPERM))
		return;
	if (!r) {
		r = &m->removers[m->remover_next++ % TM_REMOVER_CNT];
		*r = (struct tm_remover){ .process = process, .loss_cnt = m->loss_cnt };
	}
	r->is_unseen |= err == -EHOSTUNREACH || !c->is_described;
	r->until_ms = m->now_ms + GUARD_MS;
}

int tm_removers_check(const struct tm_call *c)
{
	const enum files_op op = c->q.base.op;
	const struct tm_remover *r;

	if (c->q.op != THIN_BASIC || (op != FILES_RMDIR && op != FILES_UNLINK) ||
	    key_path_is_value(c->path))
		return 0;
	r = find(c->m, (int32_t)c->q.base.process);
	if (!r || (r->loss_cnt == c->m->loss_cnt && !r->is_unseen))
		return 0;
	return op == FILES_RMDIR ? -ENOTEMPTY : -EPERM;
}
