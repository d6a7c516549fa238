/*
 * Random machine and network faults for a simulated cluster (simcluster.h). Brokers are killed,
 * paused or disconnected, or lose power. Disks are lost, slow or full, bits flip, and clocks jump.
 */
#ifndef TOPICFS_TESTS_SIMFAULTS_H
#define TOPICFS_TESTS_SIMFAULTS_H

#include "tests/sim/lib/simcluster.h"

/* Whether the victim's disk may lose data, which requires that all other disks are complete. */
bool simfaults_may_lose(struct simcluster *c, unsigned victim);
/* Injects faults for about for_us. Some of them last until simcluster_heal(). */
void simfaults_inject(struct program *p, int64_t for_us, bool has_blackout);

#endif
