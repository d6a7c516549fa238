#include "store/log/copy_mark.h"

#include "store/log/segment.h"
#include "store/log/staged.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "copy-"
#define NAME_FORMAT PREFIX "%" PRId32 "-%" PRId64

static bool has_file(struct copy_mark m)
{
	return m.epoch || m.end;
}

bool copy_mark_parse(const char *name, struct copy_mark *ret)
{
	char again[48], *end;
	struct copy_mark m;

	if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
		return false;
	m.epoch = (int32_t)strtol(name + strlen(PREFIX), &end, 10);
	m.end = *end ? strtoll(end + 1, NULL, 10) : -1;
	snprintf(again, sizeof(again), NAME_FORMAT, m.epoch, m.end);
	if (m.epoch < 0 || m.end < 0 || !has_file(m) || strcmp(name, again) != 0)
		return false;
	*ret = m;
	return true;
}

static void path_of(const struct plog *p, struct copy_mark m, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/" NAME_FORMAT, p->dir, m.epoch, m.end);
}

int copy_mark_set(struct plog *p, struct copy_mark m, bool syncs)
{
	char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
	int fd, r = -ENOENT;

	if (m.epoch == p->copy_mark.epoch && m.end == p->copy_mark.end)
		return 0;
	if (!syncs && staged_needs_sync(p))
		return -EINPROGRESS;
	path_of(p, p->copy_mark, from);
	path_of(p, m, to);
	if (has_file(p->copy_mark))
		r = has_file(m) ? disk_rename(p->disk, from, to) : disk_unlink(p->disk, from);
	if (r == -ENOENT)
		r = has_file(m)
			    ? disk_open(p->disk, to, DISK_CREATE, &fd) ?: disk_close(p->disk, fd)
			    : 0;
	if (!r)
		r = syncs ? disk_sync_dir(p->disk, p->dir) : staged_sync_name(p, to);
	if (!r)
		p->copy_mark = m;
	return r;
}
