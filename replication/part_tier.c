/* The records of a partition that are in the bucket. */
#include "replication/part_impl.h"
#include "tier/extent.h"

#include <errno.h>
#include <stdlib.h>

struct tier_reader {
	struct tier_extent extent;
};

int part_on_remote(struct be_partition *p, const struct tier_extent *extent)
{
	if (!extent) {
		free(p->tier);
		p->tier = NULL;
		return 0;
	}
	if (!p->tier)
		p->tier = malloc(sizeof(*p->tier));
	if (!p->tier)
		return -ENOMEM;
	p->tier->extent = *extent;
	return 0;
}

const struct tier_extent *part_remote(const struct be_partition *p)
{
	return p->tier ? &p->tier->extent : NULL;
}
