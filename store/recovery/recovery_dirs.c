/*
 * Finds the directories into which the journal is replayed. The topics' names are not known yet, so
 * the ID is read from each candidate. With a cold cache, that takes several disk reads for each
 * directory, so helper threads read many directories in parallel.
 */
#include "store/store_impl.h"

#include <stdlib.h>

#define READER_CNT STORE_BATCH_MIN
/* Fewer directories are read by the calling thread. */
#define PARALLEL_MIN 64U
#define NUMBER_SLOTS 4096U

struct candidate {
	char *name; /* owned */
	uint32_t partition;
	uint8_t id[16];
	int err;
};

struct candidates {
	bool is_wanted[NUMBER_SLOTS]; /* by partition number, modulo its size */
	struct buf all;		      /* of struct candidate */
};

/* The candidates of one helper thread. */
struct reader {
	struct candidate *begin, *end;
};

static int add_candidate(void *ctx, const char *name)
{
	struct candidates *found = ctx;
	struct candidate c = { 0 };

	if (!store_is_partition_dir(name, &c.partition) ||
	    !found->is_wanted[c.partition % NUMBER_SLOTS])
		return 0;
	c.name = buf_reserve(&found->all, sizeof(c)) ? NULL : strdup(name);
	if (!c.name)
		return -ENOMEM;
	buf_put(&found->all, &c, sizeof(c));
	return 0;
}

static void read_ids(struct disk *d, void *reader)
{
	const struct reader *r = reader;
	uint32_t partition = 0;

	for (struct candidate *c = r->begin; c < r->end; c++)
		c->err = files_get_owner(d, c->name, c->id, &partition);
}

static void read_all_ids(struct store *s, struct candidate *v, size_t cnt)
{
	const size_t reader_cnt = cnt < PARALLEL_MIN ? 1 : READER_CNT;
	struct reader readers[READER_CNT];

	for (size_t i = 0; i < reader_cnt; i++)
		readers[i] =
			(struct reader){ v + cnt * i / reader_cnt, v + cnt * (i + 1) / reader_cnt };
	store_call_each(s, read_ids, readers, sizeof(*readers), reader_cnt);
}

/* An operator's copy of a directory has the same ID. The topics' names are not known yet, so the
 * journal is replayed into every directory with that ID. */
static int add_recover_dir(struct part *part, const char *name)
{
	size_t len = 0, name_len = strlen(name) + 1;
	char *dirs;

	while (part->recover_dir && part->recover_dir[len])
		len += strlen(part->recover_dir + len) + 1;
	dirs = realloc(part->recover_dir, len + name_len + 1);
	if (!dirs)
		return -ENOMEM;
	memcpy(dirs + len, name, name_len);
	dirs[len + name_len] = '\0';
	part->recover_dir = dirs;
	return 0;
}

int store_find_recover_dirs(struct store *s)
{
	struct candidates found = { 0 };
	struct candidate *v;
	size_t cnt;
	int err;

	PART_FOREACH(part, &s->parts, all)
		found.is_wanted[part->e.partition % NUMBER_SLOTS] |= part->is_replayed;
	err = disk_list(s->disk, ".", add_candidate, &found);
	v = (struct candidate *)found.all.data;
	cnt = found.all.len / sizeof(*v);
	if (!err && cnt)
		read_all_ids(s, v, cnt);
	for (size_t i = 0; i < cnt; i++) {
		struct part *part;

		if (!err && v[i].err != -ENOENT && v[i].err != -ENOTDIR) {
			part = store_part_find(s, v[i].id, v[i].partition);
			err = v[i].err ?: part ? add_recover_dir(part, v[i].name) : 0;
		}
		free(v[i].name);
	}
	buf_fini(&found.all);
	return err;
}
