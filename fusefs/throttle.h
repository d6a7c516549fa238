/*
 * Applies the byte rates (lib/quota/limiter.h) to the files that carry records. A request over the
 * rate waits before it has any effect, as a PARK_REDO. A signal can therefore interrupt it, and the
 * next broker process repeats it.
 *
 * The mount that the caller uses enforces the rate, so a guest's requests are exempt.
 *
 * A write also waits while the disk is far behind. As with any file, no signal interrupts that.
 */
#ifndef TOPICFS_FUSEFS_THROTTLE_H
#define TOPICFS_FUSEFS_THROTTLE_H

#include "fusefs/fs.h"

static inline bool throttle_has_records(const struct handle *h, enum quota_key key)
{
	if (key == QUOTA_PRODUCE)
		return node_appends(h->kind) || h->kind == NODE_PRODUCER;
	return h->kind == NODE_STREAM || h->kind == (h->can_write ? NODE_RECEIVE : NODE_DATA);
}

static inline struct allowance throttle_allowance(struct fs_req *req, const struct handle *h,
						  enum quota_key key)
{
	if (h->is_guests || !throttle_has_records(h, key))
		return (struct allowance){ 0 };
	return limiter_allowance(req->fs->be.limiter, req->caller.uid, (struct word){ 0 }, key);
}

/* The part of the next two functions that runs only if there are quotas. */
bool throttle_take_turn(struct fs_req *req, const struct handle *h, enum quota_key key, size_t len,
			bool can_interrupt);

/* These three return true if they have parked or failed the request. */
bool throttle_awaits_disk(struct fs *fs, struct fs_req *req, const struct handle *h);

static inline bool throttle_delays_write(struct fs *fs, struct fs_req *req, const struct handle *h,
					 size_t len)
{
	return (fs->be.limiter->is_active &&
		!throttle_take_turn(req, h, QUOTA_PRODUCE, len, true)) ||
	       throttle_awaits_disk(fs, req, h);
}

static inline bool throttle_delays_read(struct fs *fs, struct fs_req *req, const struct handle *h,
					uint64_t off, unsigned flags)
{
	/* The leases of a file with take= are running, so the next file waits instead. */
	if (h->options.take && off)
		return false;
	/* A page fault cannot return EINTR: the kernel would raise SIGBUS. */
	return fs->be.limiter->is_active &&
	       !throttle_take_turn(req, h, QUOTA_CONSUME, 0, !(flags & READ_MAPPED));
}

/* Call before a read is answered with len bytes. */
static inline void throttle_on_read(struct fs *fs, struct fs_req *req, const struct handle *h,
				    size_t len)
{
	struct allowance a;

	if (!fs->be.limiter->is_active)
		return;
	a = throttle_allowance(req, h, QUOTA_CONSUME);
	limiter_charge(fs->be.limiter, &a, len);
}

/* Whether the user's writes must go through throttle_delays_write(). */
static inline bool throttle_limits_writes(const struct fs *fs, uint32_t uid)
{
	return parts_have_backlog(fs->parts) ||
	       (fs->be.limiter->is_active &&
		limiter_limit(fs->be.limiter, uid, QUOTA_PRODUCE) != QUOTA_UNLIMITED);
}

#endif
