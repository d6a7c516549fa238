/* Empty segments in the place of missing ones, which a repair then fills (repair_schedule.h). */
#include "store/log/plog_impl.h"
#include "store/repair_schedule.h"

#include <errno.h>
#include <stdlib.h>

int repair_add_placeholder(struct plog *p, int64_t base)
{
	uint32_t idx =
		p->seg_cnt && base > p->segs[0]->base_offset ? plog_seg_of_offset(p, base) + 1 : 0;
	struct segment *prev = idx ? p->segs[idx - 1] : NULL, **segs, *seg;
	int r = prev ? segment_load(prev) : 0;

	PRE(base < p->next_offset && (!prev || prev->base_offset < base));
	if (r)
		return r;
	segs = realloc(p->segs, (p->seg_cnt + 1) * sizeof(struct segment *));
	if (!segs)
		return -ENOMEM;
	p->segs = segs;
	p->seg_cap = p->seg_cnt + 1;
	seg = segment_new(p, base);
	if (!seg)
		return -ENOMEM;
	seg->loaded = seg->sized = seg->bad_head = seg->is_suspect = true;
	seg->base_pos = prev ? prev->base_pos + prev->data_len : p->start_pos;
	memmove(segs + idx + 1, segs + idx, (p->seg_cnt++ - idx) * sizeof(struct segment *));
	segs[idx] = seg;
	p->is_damaged = true;
	return 0;
}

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
