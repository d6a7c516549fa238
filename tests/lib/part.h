/*
 * Sanitizers make a test cost several times as much. The long ones that tests/lib/suite names in
 * WHOLE run whole without them, and with them the first part; with
 * TOPICFS_LONG all of it. SWEEP_PART=n asks for another part.
 */
#ifndef TOPICFS_TESTS_LIB_PART_H
#define TOPICFS_TESTS_LIB_PART_H

#include <stdint.h>

/* One part in so many is to be done; 1: all. */
uint64_t part_cnt(void);

/* Which, from 0 on; the same for the whole process. */
uint64_t part_number(void);

#endif
