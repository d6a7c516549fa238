/*
 * Probes are round trips between brokers. They serve two purposes:
 *
 * - A broker that responds far later than the others is put on *probation*. Leaders drop it from
 *   the ISR and do not wait for it, and the controller moves its leaderships. Each broker judges
 *   for itself, and no record depends on that judgment. The controller learns from the probes
 *   that it is late itself.
 * - Such a broker may not know that it was dropped. Before it reports the end of a log, it
 *   therefore needs a *read lease* (replication/read/part_lease.h), which the responses of a
 * majority of the voters give.
 *
 * An idle broker sends no probes.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_PROBES_H
#define TOPICFS_DAEMON_CLUSTER_PROBES_H

#include "daemon/cluster/wire.h"
#include "daemon/core/health.h"

struct cluster;
struct peer;

/* The reports of one voter about the end of its metadata log. */
struct probe_witness {
	/* At some time after pending_ms, its log ended at pending_index. 0: nothing is pending. */
	uint64_t pending_index;
	int64_t pending_ms;
	int64_t applied_ms; /* the last pending_ms whose index this broker has applied */
};

struct probe_peer {
	struct probe_witness witness;
	uint64_t round;	     /* the last one that it has answered; 0: none on this connection */
	int64_t late_ms;     /* when it was last found to be late */
	int64_t lag_ms;	     /* by how much, at most, during this probation */
	int64_t accusing_ms; /* when it last said that this broker is late; 0: it no longer does */
	uint64_t probations; /* a counter for metrics */
	bool is_on_probation;
};

struct probes {
	struct probe_witness witness; /* this broker */
	uint64_t round;
	int64_t round_ms, sent_ms;    /* when it began, and when a probe was last sent */
	uint64_t activity;	      /* changes with replicated records and with the metadata */
	int64_t active_ms;	      /* when it last did */
	int64_t peak_rtt_ms, peak_ms; /* the longest recent round trip, and when it ended */
	int64_t confirmed_ms;	      /* the start of the read lease */
	int64_t asked_cnt;	      /* the probes since its renewal last made progress */
	int64_t due_ms;
	unsigned probation_cnt;
	bool is_accused; /* by any broker */
	bool is_late;	 /* this is the controller, and most of the others have it on probation */
};

void probes_on_met(struct cluster *c, struct peer *p);
void probes_on_message(struct cluster *c, struct peer *p, const struct wire_probe *m);
/* Call it after the metadata has been applied, and before parts_replica_step(). */
void probes_step(struct cluster *c);
bool probes_is_on_probation(const struct cluster *c, uint32_t node);
void probes_health(const struct cluster *c, struct health *h);
void probes_metrics(const struct cluster *c, struct buf *out);

#endif
