/*
 * Tiered storage on a broker: uploads, local eviction, retention over both tiers, and the
 * collection of unreferenced objects. docs/internals/tiering.md has the reasons.
 *
 * The metadata log decides what exists (raft/metadata/metadata_tier.h). A partition's leader
 * uploads and raises the log start. Every replica evicts for itself. Only the controller deletes
 * objects. Reads of remote records are in replication/.
 */
#ifndef TOPICFS_DAEMON_TIERING_H
#define TOPICFS_DAEMON_TIERING_H

#include "daemon/core/host.h"
#include "lib/base/metrics.h"

struct part_events;

#define TIERING_OWNER 4U /* disk_req.owner */

struct tiering;

/* Returns NULL if out of memory. */
struct tiering *tiering_new(struct host *host);
/* Accepts NULL. The disk must have stopped, and the topics must still exist. */
void tiering_free(struct tiering *all);
/* Does what is due. Call it in each round. */
void tiering_step(struct tiering *all);
/* Starts to complete the backup for a shutdown, unless that has been started before. */
void tiering_flush(struct tiering *all);
/* Whether that has ended, with or without success. */
bool tiering_is_flushed(const struct tiering *all);
/* Adopts this broker's store, and makes all brokers check and repair their objects. Returns
 * -EINPROGRESS, and completes the token when they have been told. */
MUST_CHECK int tiering_repair(struct tiering *all, struct completion *token, struct be_why *why);
/* Starts a backup, or another one after the current one. */
MUST_CHECK int tiering_backup(struct tiering *all, struct be_why *why);
/* Appends the content of cluster/backup. Returns -EAGAIN like part_open(). */
MUST_CHECK int tiering_backup_text(struct read_ctx *rc, struct tiering *all, struct buf *out);
/* Starts no more work, because the broker is shutting down. */
void tiering_stop(struct tiering *all);

/* Sets the events that concern tiered topics. Their context is the host. */
void tiering_part_events(struct part_events *events);
/* Applies a topic's metadata and its settings in effect. */
void tiering_on_topic(struct tiering *all, struct be_topic *t, const struct metadata_topic *mt,
		      const struct topic_config *c);
/* Call this before the topic's logs are closed. */
void tiering_on_deleted(struct tiering *all, struct be_topic *t);
/* A metadata command has taken effect. res is NULL if a snapshot has replaced the metadata. */
void tiering_on_applied(struct tiering *all, const struct metadata_result *res);
/* The partition's log was opened, or its leader has changed. */
void tiering_on_change(struct tiering *all, struct be_partition *p);
/* The store has raised the start of a log, which may have been deleted since. */
void tiering_on_raised(struct tiering *all, const uint8_t topic_id[16], uint32_t partition);
/* The high watermark has risen. */
void tiering_on_risen(struct tiering *all, struct be_partition *p);
/* This broker leads the partition, and is asked to delete the records before this offset. */
void tiering_on_trim(struct tiering *all, struct be_partition *p, int64_t offset);
/* For the erasure with this index, whose records no replica has any more: whether this broker, as
 * the leader, has replaced the partition's objects since then. Poll it. */
bool tiering_replace(struct tiering *all, struct be_partition *p, uint64_t index);
/* Whether the partition's whole log is being uploaded. */
bool tiering_is_replacing(struct tiering *all, struct be_partition *p);
/* Handles a finished disk request whose owner is TIERING_OWNER. */
void tiering_on_disk(struct disk_req *req);

/* Like parts_trim(), for partitions with or without tiered storage. */
MUST_CHECK int tiering_trim(struct tiering *all, const struct part_trim *v, unsigned cnt,
			    struct completion *token, struct be_why *why);

/* Appends the fields of a tiered partition to its status line. has_ends: its view is reliable. */
void tiering_status(struct tiering *all, struct be_partition *p, bool has_ends, struct buf *out);
#define TIERING_TOPIC_METRICS 5U
extern const struct metrics_family tiering_topic_metrics[TIERING_TOPIC_METRICS];
/* Adds a topic's values of these metrics to `sums`. Returns false if the topic is not tiered. */
bool tiering_topic_values(struct tiering *all, struct be_topic *t, uint64_t *sums);
/* The metrics that are not per topic. */
void tiering_metrics(struct tiering *all, struct buf *out);
struct health;
void tiering_health(struct tiering *all, struct health *h);

#endif
