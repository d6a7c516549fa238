#include "tests/sim/lib/simdamage.h"

#include "store/log/segment.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

const struct damage_kind damage_kinds[] = {
	{ "value", "data", FLIP, 20 },
	{ "last_value", "data", FLIP, -9 },
	{ "header", "meta", FLIP, 50 },
	{ "version", "meta", FLIP, 5 },
	{ "first_metadata", "meta", FLIP, FORMAT_HEAD_LEN + 50 },
	{ "last_metadata", "meta", FLIP, -5 },
	{ "short_data", "data", TRUNCATE, -7 },
	{ "empty_data", "data", TRUNCATE, 0 },
	{ "short_meta", "meta", TRUNCATE, -7 },
	{ "only_header", "meta", TRUNCATE, FORMAT_HEAD_LEN },
	{ "empty_meta", "meta", TRUNCATE, 0 },
	{ "no_data", "data", REMOVE, 0 },
	{ "no_meta", "meta", REMOVE, 0 },
	{ "directory_as_data", "data", REPLACE, 0 },
	{ "index", "index", FLIP, -9 },
	{ "short_index", "timeindex", TRUNCATE, -20 },
	{ "no_segment", "meta", REMOVE_SEGMENTS, 1 },
	{ "no_segments", "meta", REMOVE_SEGMENTS, 3 },
	{ "no_directory", "meta", REMOVE_ALL, 0 },
};

struct files simdamage_files(const struct plog *log)
{
	struct files f = { .cnt = log->seg_cnt };

	ASSERT(f.cnt <= ARRAY_CNT(f.bases));
	snprintf(f.dir, sizeof(f.dir), "%s", log->dir);
	for (unsigned i = 0; i < f.cnt; i++)
		f.bases[i] = log->segs[i]->base_offset;
	return f;
}

static void path_of(const struct files *f, unsigned idx, const char *suffix, char ret[PATH_LEN])
{
	snprintf(ret, PATH_LEN, "%s/%020lld.%s", f->dir, (long long)f->bases[idx], suffix);
}

void simdamage_unlink(struct disk *d, const char *path)
{
	int r = disk_unlink(d, path);

	ASSERT(!r || r == -ENOENT || r == -EISDIR);
}

static void remove_segments(struct disk *d, const struct files *f, unsigned from, unsigned to)
{
	static const char *const suffixes[] = { "meta", "data", "data.zst", "index", "timeindex" };
	char path[PATH_LEN];

	for (unsigned i = from; i < to; i++) {
		for (unsigned k = 0; k < ARRAY_CNT(suffixes); k++) {
			path_of(f, i, suffixes[k], path);
			simdamage_unlink(d, path);
		}
	}
}

static int take_name(void *ctx, const char *name)
{
	snprintf(ctx, PATH_LEN, "%s", name);
	return 1;
}

static void remove_directory(struct disk *d, const struct files *f)
{
	char name[PATH_LEN], path[2 * PATH_LEN];

	while (disk_list(d, f->dir, take_name, name) == 1) {
		snprintf(path, sizeof(path), "%s/%s", f->dir, name);
		assert_int_equal(disk_unlink(d, path), 0);
	}
	assert_int_equal(disk_rmdir(d, f->dir), 0);
}

/* Returns the length of the file to damage, or 0 if it is missing. */
static size_t find_file(struct simdisk *sim, const struct files *f, unsigned idx,
			const struct damage_kind *kind, char ret_path[PATH_LEN])
{
	size_t len = 0;

	path_of(f, idx, kind->suffix, ret_path);
	if (!simdisk_bytes(sim, ret_path, &len) && !strcmp(kind->suffix, "data")) {
		path_of(f, idx, "data.zst", ret_path);
		simdisk_bytes(sim, ret_path, &len);
	}
	return len;
}

bool simdamage_is_possible(struct simcluster *c, unsigned i, const struct files *f, unsigned idx,
			   const struct damage_kind *kind)
{
	char path[PATH_LEN];

	return (int64_t)find_file(c->fleet.v[i].sim, f, idx, kind, path) >
	       MAX(kind->pos, -kind->pos);
}

void simdamage_apply(struct simcluster *c, unsigned i, const struct files *f, int segment,
		     const struct damage_kind *kind)
{
	unsigned idx = (unsigned)segment + (segment < 0 ? f->cnt : 0), first;
	struct simdisk *sim = c->fleet.v[i].sim;
	struct disk *d = simdisk_disk(sim);
	char path[PATH_LEN];
	size_t len = find_file(sim, f, idx, kind, path), pos;
	int fd;

	pos = (size_t)(kind->pos < 0 ? (int64_t)len + kind->pos : kind->pos);
	simcluster_note(c, "fault", "%s in %s of broker %u", kind->name, path, i + 1);
	/* Errors in the log of this broker are expected from now on. */
	c->full_until_us[i] = INT64_MAX;
	switch (kind->action) {
	case FLIP:
		simdisk_flip(sim, path, pos, 1);
		break;
	case TRUNCATE:
		assert_int_equal(disk_open(d, path, 0, &fd), 0);
		assert_int_equal(disk_truncate(d, fd, pos), 0);
		assert_int_equal(disk_fsync(d, fd), 0);
		assert_int_equal(disk_close(d, fd), 0);
		break;
	case REMOVE:
	case REPLACE:
		simdamage_unlink(d, path);
		assert_true(kind->action == REMOVE || !disk_mkdir(d, path));
		break;
	case REMOVE_SEGMENTS:
		first = MIN(idx, f->cnt - (unsigned)kind->pos);
		remove_segments(d, f, first, first + (unsigned)kind->pos);
		break;
	case REMOVE_ALL:
		remove_directory(d, f);
		break;
	}
}

const struct damage_kind *simdamage_kind(const char *name)
{
	unsigned i = 0;

	while (strcmp(damage_kinds[i].name, name) != 0)
		i++;
	return &damage_kinds[i];
}
