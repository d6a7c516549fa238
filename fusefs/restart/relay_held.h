/*
 * Saves held lines (write/held_line.h) for the next broker process. They are in the relay's sparse
 * file, from RELAY_HELD_POS on. Each open file has a header and two areas for its
 * text. The header is written last, with one call within one page, so a kill cannot tear it.
 */
#ifndef TOPICFS_FUSEFS_RELAY_HELD_H
#define TOPICFS_FUSEFS_RELAY_HELD_H

#include "fusefs/write/held_line.h"

struct relay_held {
	uint64_t opened; /* the request id of the file's OPEN */
	uint64_t len;
	bool area;
	bool is_replaced; /* the text no longer starts with the saved bytes */
	struct held_state state;
};

/* Copies only the new bytes of the text. After a failure, the next process loses the file. */
void relay_held_put(struct fs *fs, const struct handle *h, struct relay_held *saved,
		    const struct buf *text);
bool relay_held_find(const struct fs *fs, const struct handle *h, struct relay_held *ret);
MUST_CHECK int relay_held_get(const struct fs *fs, const struct handle *h,
			      const struct relay_held *saved, struct buf *out);
void relay_held_drop(struct fs *fs, const struct handle *h);

#endif
