#include "store/log/start_mark.h"

#include "lib/base/log.h"
#include "store/log/segment.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "start-"
#define NAME_FORMAT PREFIX "%" PRId64 "-%" PRIu64

bool start_mark_parse(const char *name, struct start_mark *ret)
{
	char again[48], *end;
	struct start_mark m;

	if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
		return false;
	m.offset = strtoll(name + strlen(PREFIX), &end, 10);
	m.pos = *end ? strtoull(end + 1, NULL, 10) : 0;
	snprintf(again, sizeof(again), NAME_FORMAT, m.offset, m.pos);
	if (m.offset <= 0 || strcmp(name, again) != 0)
		return false;
	*ret = m;
	return true;
}

static int replace(struct plog *p, struct start_mark m)
{
	const struct start_mark old = p->start_mark;
	char from[TOPIC_DIR_MAX + 48], to[sizeof(from)];
	int fd, r = -ENOENT;

	snprintf(from, sizeof(from), "%s/" NAME_FORMAT, p->dir, old.offset, old.pos);
	snprintf(to, sizeof(to), "%s/" NAME_FORMAT, p->dir, m.offset, m.pos);
	if (old.offset)
		r = m.offset ? disk_rename(p->disk, from, to) : disk_unlink(p->disk, from);
	if (r == -ENOENT)
		r = m.offset ? disk_open(p->disk, to, DISK_CREATE, &fd) ?: disk_close(p->disk, fd)
			     : 0;
	if (!r)
		p->start_mark = m;
	return r;
}

void start_mark_update(struct plog *p)
{
	struct start_mark m = { 0 };
	int r;

	if (p->seg_cnt && p->start_offset > p->segs[0]->base_offset)
		m = (struct start_mark){ p->start_offset, p->start_pos };
	/* The metadata log's start must not pass the snapshot that a copy has. */
	if (!p->config.is_users || (m.offset == p->start_mark.offset && m.pos == p->start_mark.pos))
		return;
	r = replace(p, m);
	if (r)
		LOG_AT(LOG_WARN, p->dir, r,
		       "cannot store the log start here, so a copy would have deleted records");
}

int start_mark_remove(struct plog *p)
{
	return p->start_mark.offset
		       ? replace(p, (struct start_mark){ 0 }) ?: disk_sync_dir(p->disk, p->dir)
		       : 0;
}
