/*
 * Appends at an expected offset: writes to a name such as `0@42` or `keys/KEY/all@42`. These files
 * use produce_file_ops, but never skip a rejected line, and never have a tail. Each
 * write is one batch, and waits for the in-sync replicas. See
 * docs/internals/files.md#conditional-appends.
 */
#ifndef TOPICFS_FUSEFS_CONDITIONAL_H
#define TOPICFS_FUSEFS_CONDITIONAL_H

#include "fusefs/restart/relay.h"
#include "fusefs/write/produce.h"

/* Whether the name has a position that can be opened for writing. */
static inline bool conditional_accepts(const struct view *v)
{
	return v->from.kind == POSITION_OFFSET && !v->is_range;
}

static inline bool is_conditional(const struct handle *h)
{
	return h->view.has_at && h->kind == NODE_DATA && h->can_write;
}

/* Whether a write must be retried after part_fetch(), because its key cannot be looked up yet. */
bool conditional_needs_fetch(struct read_ctx *rc, const struct fs *fs, const struct handle *h);
/* Validates and appends one write. After success, call conditional_on_done() when its wait ends. */
MUST_CHECK int conditional_write(struct fs *fs, struct handle *h, const char *data, size_t len,
				 struct be_why *why);

static inline void conditional_on_done(struct fs *fs, struct handle *h, int err)
{
	struct producer *pr = producer_of(h);

	if (err) {
		pr->appended_cnt -= pr->pending_cnt;
	} else if (h->key && pr->pending_cnt && pr->pending.is_provisional &&
		   part_answer(h->part, pr->pending.ticket, &pr->pending)) {
		pr->appended_cnt =
			(uint64_t)(pr->pending.offset - h->view.from.value) + pr->pending_cnt;
		relay_put_appended(fs, h, pr->appended_cnt);
	}
	pr->pending_cnt = 0;
}

/* For batch.c: appends the decoded records of the write at the file's next offset. */
MUST_CHECK int conditional_append(struct fs *fs, struct handle *h, const struct record *recs,
				  uint32_t cnt, struct part_appended *ret, struct be_why *why);
/* Returns -EINVAL for a write that ends inside a line or a batch, as `unit` says. The
 * file then rejects all writes. */
MUST_CHECK int conditional_reject_partial(struct handle *h, const char *unit, struct be_why *why);

#endif
