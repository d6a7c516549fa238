/*
 * A write to a `config` changes only the settings that it names, but an editor saves the whole
 * *listing* that it has read. Taken literally, that would turn every inherited setting into an own
 * one, and ignore a deleted line.
 *
 * Only its content shows that a write is a listing. A wrong guess must not reset a setting, so a
 * listing that omits one fails.
 */
#ifndef TOPICFS_FUSEFS_CONFIG_LISTING_H
#define TOPICFS_FUSEFS_CONFIG_LISTING_H

#include "fusefs/file_ops.h"

/* Writes to any file with `ops`, but leaves out a listing's unchanged inherited settings. */
void config_listing_write(struct fs_req *req, struct handle *h, const struct file_ops *ops,
			  const struct file_write *wr);

#endif
