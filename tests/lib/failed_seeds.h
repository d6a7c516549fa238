/* Seeds that have made a simulation fail. Add its program to WHOLE in tests/lib/affected.py. */
#ifndef TOPICFS_TESTS_LIB_FAILED_SEEDS_H
#define TOPICFS_TESTS_LIB_FAILED_SEEDS_H

#include <stdint.h>

static const struct failed_seed {
	const char *program;
	uint64_t seed;
} failed_seeds[] = {
	{ "cluster", 2123 },
	{ "cluster", 2588 },
	{ "cluster", 9016 },
	{ "cluster", 9338 },
	{ "cluster", 105130258 },
	{ "cluster", 105130292 },
	{ "cluster", 377745791 },
	{ "cluster", 521281296 },
	{ "cluster", 531608272 },
	{ "cluster", 671374900 },
	{ "cluster", 863669951 },
	{ "conditional", 20270187 },
	{ "conditional", 104124028 },
	{ "conditional", 531608304 },
	{ "conditional", 863669607 },
	{ "conditional", 902141552 },
	{ "growth", 104123221 },
	{ "keys", 902141586 },
	{ "keys", 902141591 },
	{ "lost_objects", 104123249 },
	{ "mirrors", 521281179 },
	{ "mirrors", 902141195 },
	{ "mixed", 244 },
	{ "mixed", 105130201 },
	{ "mixed", 105130211 },
	{ "mixed", 106400226 },
	{ "mixed", 107000141 },
	{ "mixed", 521283513 },
	{ "mixed", 521285217 },
	{ "mixed", 521286155 },
	{ "mixed", 521286987 },
	{ "mixed", 521287607 },
	{ "mixed", 521288111 },
	{ "mixed", 521288421 },
	{ "mixed", 521288865 },
	{ "mixed", 521289065 },
	{ "mixed", 521290437 },
	{ "mixed", 671374830 },
	{ "mixed", 902141189 },
	{ "mixed", 902141191 },
	{ "mixed", 931091104 },
	{ "model_plog", 20279693 },
	{ "model_replica", 902149084 },
};

#endif
