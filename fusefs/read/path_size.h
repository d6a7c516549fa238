/*
 * What stat() by path shows for a range or a stream. Archivers trust that size. See
 * docs/internals/files.md#the-size-of-a-range.
 */
#ifndef TOPICFS_FUSEFS_PATH_SIZE_H
#define TOPICFS_FUSEFS_PATH_SIZE_H

#include "fusefs/fs.h"

/* For GETATTR. Opens a range for as long as the request takes, and replies with its size. Returns
 * true if it has replied, or if the request will be retried. */
bool path_size_computes(struct fs_req *req, const struct where *w);
/* For the other files. Returns the same. Otherwise the
 * caller replies with *st, whose times may have changed. */
bool path_size_replies(struct fs_req *req, const struct where *w, struct stat *st);
/* bsdtar pads a file with zeros up to that size, unless its SEEK_DATA from position 0 fails.
 * Returns true if this one has failed. */
bool path_size_stops_seek_data(struct fs_req *req, const struct handle *h, off_t off);

#endif
