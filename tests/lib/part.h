/*
 * Splits long tests into parts, because sanitizers make a test several times slower. The tests that
 * tests/lib/affected.py lists in WHOLE run in full without sanitizers. With sanitizers they run
 * only the first part, unless TOPICFS_LONG is set. `make test` sets TOPICFS_SHORT, which makes that
 * part smaller, and runs a different part without sanitizers. SWEEP_PART=n selects another part.
 */
#ifndef TOPICFS_TESTS_LIB_PART_H
#define TOPICFS_TESTS_LIB_PART_H

#include <stdint.h>

/* Returns the number of parts, of which one is run. 1 means that the whole test runs. */
uint64_t part_cnt(void);

/* Returns the part to run, starting at 0. It is constant for the process. */
uint64_t part_number(void);

/* Returns how many of cnt seeds or cases to run: a third with TOPICFS_SHORT, otherwise all. */
uint64_t part_if_short(uint64_t cnt);

#endif
