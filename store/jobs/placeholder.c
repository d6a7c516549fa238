/* Empty segments in the place of missing ones, which a repair then fills (repair_schedule.h). */
#include "store/jobs/repair_schedule.h"
#include "store/log/plog_impl.h"

#include <errno.h>

int repair_save_placeholders(struct plog *p)
{
	bool has_any = false;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		char path[SEGMENT_PATH_MAX];
		struct disk_stat st;
		int fd, r;

		segment_path(seg, SEGMENT_META, path);
		r = disk_stat(p->disk, path, &st);
		if (r != -ENOENT)
			continue;
		seg->is_suspect |= !seg->damage;
		if (seg == plog_active(p))
			continue;
		r = disk_open(p->disk, path, DISK_CREATE, &fd);
		if (!r)
			r = disk_close(p->disk, fd);
		if (r)
			return r;
		has_any = true;
	}
	return has_any ? disk_sync_dir(p->disk, p->dir) : 0;
}
