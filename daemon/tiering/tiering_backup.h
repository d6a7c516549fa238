/*
 * The command `backup` in cluster/control. The broker that gets it coordinates a *run*
 * (tiering_backup.c), and every broker completes the partitions that it leads
 * (tiering_backup_leader.c). They communicate through notices in the metadata log.
 *
 * Only a leader knows every acknowledged record, so the leaders choose the offsets to upload. A
 * *round* is the metadata index at which the coordinator has noted all leaders. A leader's reply
 * counts if it is for that round or a later one, and a change of any leader starts a new round.
 */
#ifndef TOPICFS_DAEMON_TIERING_BACKUP_H
#define TOPICFS_DAEMON_TIERING_BACKUP_H

#include "daemon/tiering/tiering_impl.h"

/* tiering_backup.c */
struct tier_backup *backup_run_new(struct tiering *all);
void backup_run_free(struct tier_backup *b);
void backup_run_step(struct tier_backup *b);
void backup_run_on_notice(struct tier_backup *b, const struct metadata_result *res);

/* tiering_backup_leader.c */
void backup_leader_begin(struct tiering *all, int64_t round);
void backup_leader_step(struct tiering *all);

/* The partition's leader according to the metadata, or 0. */
static inline uint32_t backup_leader_of(const struct tiering *all, const struct metadata_topic *t,
					uint32_t partition)
{
	return t->partitions ? t->partitions[partition].leader : all->host->options->node;
}

#endif
