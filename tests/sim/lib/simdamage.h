/*
 * Damages the files of a replica on a simulated disk.
 */
#ifndef TOPICFS_SIM_SIMDAMAGE_H
#define TOPICFS_SIM_SIMDAMAGE_H

#include "tests/sim/lib/simcluster.h"

#define PATH_LEN 96
#define DAMAGE_KIND_CNT 19U

enum action { FLIP, TRUNCATE, REMOVE, REPLACE, REMOVE_SEGMENTS, REMOVE_ALL };

struct damage_kind {
	const char *name, *suffix;
	enum action action;
	int64_t pos; /* negative: from the end. For REMOVE_SEGMENTS, their number. */
};

extern const struct damage_kind damage_kinds[DAMAGE_KIND_CNT];

/* The files of a replica, as its running broker names them. */
struct files {
	char dir[PATH_LEN / 2];
	int64_t bases[64];
	unsigned cnt;
};

struct files simdamage_files(const struct plog *log);
const struct damage_kind *simdamage_kind(const char *name);
/* Whether the segment's file exists, and is long enough for this damage. */
bool simdamage_is_possible(struct simcluster *c, unsigned i, const struct files *f, unsigned idx,
			   const struct damage_kind *kind);
/* Damages a segment of broker i. A negative index selects the active segment. */
void simdamage_apply(struct simcluster *c, unsigned i, const struct files *f, int segment,
		     const struct damage_kind *kind);
/* The file need not exist, and earlier damage may have replaced it with a directory. */
void simdamage_unlink(struct disk *d, const char *path);

#endif
