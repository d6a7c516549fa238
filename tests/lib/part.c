#include "tests/lib/part.h"

#include <stdio.h>
#include <stdlib.h>

/* Not a multiple of 2 or 3, because fault-injection tests pick each step's action modulo those. */
#define PARTS 13U

uint64_t part_cnt(void)
{
#ifdef __SANITIZE_ADDRESS__
	return getenv("TOPICFS_LONG") ? 1 : PARTS;
#else
	return 1;
#endif
}

uint64_t part_number(void)
{
	static uint64_t drawn = PARTS;

	if (part_cnt() > 1 && drawn == PARTS) {
		const char *text = getenv("SWEEP_PART");

		drawn = text ? strtoull(text, NULL, 10) % PARTS : 0;
		printf("# SWEEP_PART=%llu of %u\n", (unsigned long long)drawn, PARTS);
	}
	return part_cnt() > 1 ? drawn : 0;
}
