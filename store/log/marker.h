/*
 * Markers show that a segment is missing where its loss would look like a gap left by compaction.
 *
 * A segment that follows one with a generation has a *marker*, the empty file expect-EPOCH-BASE.
 * A marker within the log whose segment does not exist is corruption. Markers need no syncs of
 * their own, because their users sync the directory anyway:
 *
 * - A rewrite marks the next segment before it commits, and a replica marks a segment when it
 *   creates it. After a crash, such a marker may lie past the end of the log.
 * - Compaction removes the marker of an empty segment, and syncs, before it deletes the segment.
 * - Truncation and retention remove the marker with the segment. After a crash, such a marker lies
 *   outside the log.
 *
 * Opening a log durably removes the markers outside it, before the log can grow past them.
 *
 * Older releases delete segments and leave their markers. They also reset the epoch in the
 * checkpoint, so markers of any other epoch than plog->marker_epoch are discarded.
 */
#ifndef TOPICFS_STORE_LOG_MARKER_H
#define TOPICFS_STORE_LOG_MARKER_H

#include "store/log/segment.h"

bool marker_is_name(const char *name);
/* Both functions succeed if there is nothing to do. Neither syncs the directory. */
MUST_CHECK int marker_create(struct segment *seg);
MUST_CHECK int marker_remove(struct segment *seg);
/* The last step of opening a log. Reports each missing segment and inserts a placeholder for it,
 * removes outdated markers, and adds those that are absent. has_markers tells whether the
 * directory has any. Blocking. */
MUST_CHECK int marker_recover(struct plog *p, bool has_markers, struct plog_open_report *report);

#endif
