/*
 * The read lease. A member of the ISR has every acknowledged record, but a paused broker can be
 * dropped from the ISR without knowing it. Two rules keep its mount from showing an old end:
 *
 * - The read barrier waits until this broker's metadata is known to have been current less than
 *   LEASE_MS before the request arrived. daemon/cluster/cluster_probes.c establishes that.
 * - After a live member has left the ISR, commits wait for it for another LEASE_MS.
 *
 * Both only assume that monotonic clocks run at about the same rate.
 */
#ifndef TOPICFS_REPLICATION_PART_LEASE_H
#define TOPICFS_REPLICATION_PART_LEASE_H

#include "lib/base/list.h"

#include <stdint.h>

#define LEASE_MS 50
/* In place of a lease's start: reads need none. */
#define LEASE_UNUSED INT64_MAX

struct barrier;
struct parts;
struct part_replica;
struct replica_set;

struct part_lease {
	int64_t since_ms;   /* the metadata was current at this time */
	int64_t wanted_ms;  /* when a reader last found that half of the lease had passed */
	struct list waits;  /* struct barrier_wait, whose `end` is the request's time */
	struct list served; /* the replicas whose remote reads wait */
	int64_t release_ms; /* when the leases of former members have ended; INT64_MAX: none */
};

/* Makes the barrier wait for a renewal, if necessary. The fund must have been filled. */
void parts_await_lease(struct parts *all, struct barrier *q);
/* Whether a reader needs a newer lease than one from this time. */
bool parts_want_lease(const struct parts *all, int64_t since_ms);
void parts_on_lease(struct parts *all, int64_t since_ms);

/* Sets is_leased in new metadata, before the replica gets it. */
void part_lease_on_set(struct part_replica *pr, struct replica_set *s);
/* Lets commits continue without the former members whose leases have ended. */
void parts_lease_step(struct parts *all);

/* Whether this broker's role and ISR are current. */
bool parts_hold_lease(struct parts *all);

#endif
