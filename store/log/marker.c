#include "store/log/marker.h"

#include "store/log/plog_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "expect-"
#define NAME_FORMAT PREFIX "%" PRIu32 "-%" PRId64

struct marker {
	uint32_t epoch;
	int64_t base;
};

/* Accepts only the spelling that path_of() produces. */
static bool parse_name(const char *name, struct marker *ret)
{
	char again[48], *end;
	struct marker m = { 0 };

	if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
		return false;
	m.epoch = (uint32_t)strtoul(name + strlen(PREFIX), &end, 10);
	m.base = *end ? strtoll(end + 1, NULL, 10) : -1;
	snprintf(again, sizeof(again), NAME_FORMAT, m.epoch, m.base);
	if (m.base < 0 || strcmp(name, again) != 0)
		return false;
	*ret = m;
	return true;
}

bool marker_is_name(const char *name)
{
	struct marker m;

	return parse_name(name, &m);
}

static void path_of(const struct plog *p, struct marker m, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/" NAME_FORMAT, p->dir, m.epoch, m.base);
}

static struct marker marker_of(const struct segment *seg)
{
	return (struct marker){ seg->plog->marker_epoch, seg->base_offset };
}

int marker_create(struct segment *seg)
{
	struct plog *p = seg->plog;
	char path[SEGMENT_PATH_MAX];
	int fd, r;

	path_of(p, marker_of(seg), path);
	/* Even a call that fails may have created the file. */
	seg->is_marked = true;
	r = disk_open(p->disk, path, DISK_CREATE | DISK_EXCL, &fd);
	if (r)
		return r == -EEXIST || disk_is_no_file(r) ? 0 : r;
	return disk_close(p->disk, fd);
}

static int unlink_marker(struct plog *p, struct marker m)
{
	char path[SEGMENT_PATH_MAX];
	int r;

	path_of(p, m, path);
	r = disk_unlink(p->disk, path);
	if (r == -EISDIR)
		r = disk_set_aside(p->disk, path);
	return r == -ENOENT ? 0 : r;
}

int marker_remove(struct segment *seg)
{
	int r = seg->is_marked ? unlink_marker(seg->plog, marker_of(seg)) : 0;

	if (!r)
		seg->is_marked = false;
	return r;
}

/* ---- Opening a log ---- */

static int on_name(void *ctx, const char *name)
{
	struct buf *markers = ctx;
	struct marker m;

	if (parse_name(name, &m))
		buf_put(markers, &m, sizeof(m));
	return buf_err(markers);
}

static struct segment *find_segment(const struct plog *p, int64_t base)
{
	struct segment *seg = p->seg_cnt ? p->segs[plog_seg_of_offset(p, base)] : NULL;

	return seg && seg->base_offset == base ? seg : NULL;
}

/* Returns 1 if the marker is valid, or 0 if it is outdated. */
static int check_marker(struct plog *p, struct marker m, struct plog_open_report *report)
{
	struct segment *seg = find_segment(p, m.base);
	int64_t from = MAX(m.base, p->start_offset);
	int r;

	if (m.epoch != p->marker_epoch)
		return 0;
	if (seg) {
		seg->is_marked = true;
		return 1;
	}
	/* The segment that contains the log start matters only while an earlier one hides its loss.
	 */
	if (from >= p->next_offset ||
	    (m.base < p->start_offset && (!p->seg_cnt || m.base < p->segs[0]->base_offset)))
		return 0;
	r = find_segment(p, from) ? 0 : plog_add_placeholder(p, from);
	if (r)
		return r;
	seg = find_segment(p, from);
	seg->is_marked |= from == m.base;
	report->damaged = true;
	plog_set_fault(p, seg, SEGMENT_META, 0, "the file is missing");
	return 1;
}

static int check_markers(struct plog *p, struct plog_open_report *report)
{
	bool has_removed = false;
	struct buf markers = { 0 };
	int r = disk_list(p->disk, p->dir, on_name, &markers);

	for (size_t at = 0; r >= 0 && at < markers.len; at += sizeof(struct marker)) {
		struct marker m;

		memcpy(&m, markers.data + at, sizeof(m));
		r = check_marker(p, m, report);
		if (r)
			continue;
		r = unlink_marker(p, m);
		has_removed = true;
	}
	buf_fini(&markers);
	if (r < 0)
		return r;
	return has_removed ? disk_sync_dir(p->disk, p->dir) : 0;
}

/* Reads a header only in a compacted log, and leaves corruption to the first reader. */
static bool has_generation(const struct segment *seg)
{
	struct segment *copy;
	bool is_there, result;

	if (seg->loaded || !seg->plog->config.compact)
		return seg->generation;
	copy = segment_new(seg->plog, seg->base_offset);
	result = copy && !segment_peek(copy, &is_there) && copy->generation;
	segment_unref(copy);
	return result;
}

int marker_recover(struct plog *p, bool has_markers, struct plog_open_report *report)
{
	int r = has_markers ? check_markers(p, report) : 0;

	/* These were lost in a crash, or an older release compacted the log. The log must open on a
	 * full disk too, so after a failure the rest is left to the next startup. */
	for (uint32_t i = 1; !r && i < p->seg_cnt; i++)
		if (!p->segs[i]->is_marked && has_generation(p->segs[i - 1]) &&
		    marker_create(p->segs[i]))
			break;
	return r;
}
