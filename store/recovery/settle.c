/* Syncs the segment files that an earlier process may have left unsynced. */
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

struct settle {
	struct buf names; /* NUL-terminated, one after the other */
	int64_t base;
};

static int settle_name(void *ctx, const char *name)
{
	struct settle *st = ctx;
	size_t len = strlen(name);

	if (len < 25 || name[20] != '.' || strspn(name, "0123456789") != 20)
		return 0;
	if (strcmp(name + 20, ".meta") && strncmp(name + 20, ".data", 5))
		return 0;
	if (strtoll(name, NULL, 10) >= st->base)
		buf_put(&st->names, name, len + 1);
	return 0;
}

int store_settle(struct disk *d, const char *dir, const struct checkpoint_entry *e)
{
	struct settle st = { .base = e->flags & CHECKPOINT_HAS_POINT ? e->point.segment_base : 0 };
	char path[SEGMENT_PATH_MAX];
	int err;

	buf_init(&st.names);
	err = disk_list(d, dir, settle_name, &st);
	if (!err)
		err = buf_err(&st.names);
	for (size_t at = 0; !err && at < st.names.len;) {
		const char *name = (const char *)st.names.data + at;
		int fd, close_err;

		snprintf(path, sizeof(path), "%s/%s", dir, name);
		err = disk_open(d, path, DISK_RDONLY, &fd);
		at += strlen(name) + 1;
		if (disk_is_no_file(err)) {
			err = 0;
			continue;
		}
		if (err)
			break;
		err = disk_fsync(d, fd);
		if (!err)
			err = disk_drop(d, fd);
		close_err = disk_close(d, fd);
		if (!err)
			err = close_err;
	}
	/* Like a new directory, one that is still empty is synced with its first segment. */
	if (!err && (st.names.len || e->point.next_offset || e->start_offset))
		err = disk_sync_dir(d, dir);
	buf_fini(&st.names);
	return err;
}
