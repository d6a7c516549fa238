#include "tests/lib/part.h"

#include <stdio.h>
#include <stdlib.h>

/* Not multiples of 2 or 3, because fault-injection tests pick each step's action modulo those. */
#define PARTS 13U
#define SHORT_PARTS 25U
#define SHORT_PLAIN_PARTS 5U

#ifdef __SANITIZE_ADDRESS__
#define DEFAULT_PART 0U
#else
#define DEFAULT_PART 1U /* does not overlap the part that runs with sanitizers */
#endif

uint64_t part_cnt(void)
{
	if (getenv("TOPICFS_LONG"))
		return 1;
#ifdef __SANITIZE_ADDRESS__
	return getenv("TOPICFS_SHORT") ? SHORT_PARTS : PARTS;
#else
	return getenv("TOPICFS_SHORT") ? SHORT_PLAIN_PARTS : 1;
#endif
}

uint64_t part_number(void)
{
	static uint64_t drawn = UINT64_MAX;

	if (part_cnt() > 1 && drawn == UINT64_MAX) {
		const char *text = getenv("SWEEP_PART");

		drawn = text ? strtoull(text, NULL, 10) % part_cnt() : DEFAULT_PART;
		printf("# SWEEP_PART=%llu of %llu\n", (unsigned long long)drawn,
		       (unsigned long long)part_cnt());
	}
	return part_cnt() > 1 ? drawn : 0;
}

uint64_t part_if_short(uint64_t cnt)
{
	return getenv("TOPICFS_SHORT") ? cnt / 3 + (cnt % 3 > 0) : cnt;
}
