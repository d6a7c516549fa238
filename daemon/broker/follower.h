/*
 * Keeps a bucket mount (`topicfs mount --bucket`) up to date. Such a mount is a standalone broker
 * whose metadata comes from the snapshots in the object store, and whose logs are all empty.
 *
 * The follower lists the keys after its snapshot's once per remote.snapshot.interval.ms, and
 * installs the last one. It saves each snapshot before it shows it. The process that takes over
 * after a crash or a reload therefore never goes back, and starts even during an outage.
 */
#ifndef TOPICFS_DAEMON_BROKER_FOLLOWER_H
#define TOPICFS_DAEMON_BROKER_FOLLOWER_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"
#include "store/tier/snapshot.h"

/* In the mount's temporary directory: the snapshot's key, a NUL, and the encoded metadata. Other
 * releases read it after a reload. */
#define FOLLOWER_FILE "bucket-snapshot"

struct follower;

/* Appends the content of FOLLOWER_FILE. */
void follower_encode(const struct tier_snapshot_name *name, const struct tier_snapshot *snapshot,
		     struct buf *out);
/* Replaces the metadata with that of FOLLOWER_FILE. Call it before the topics are created. */
MUST_CHECK int follower_open(struct host *host, struct follower **ret, char *sentence);
/* Accepts NULL. */
void follower_free(struct follower *f);
/* Appends the fields that a bucket mount adds to cluster/controller. Accepts NULL. */
void follower_put_status(const struct follower *f, struct buf *out);
/* Accepts NULL. */
void follower_health(const struct follower *f, struct health *h);
void follower_metrics(const struct follower *f, struct buf *out);

#endif
