/*
 * Startup and shutdown of the mount's state.
 */
#include "fusefs/file_ops.h"
#include "fusefs/forward/remote.h"
#include "fusefs/listing.h"
#include "fusefs/ops.h"
#include "fusefs/permission/viewer.h"
#include "fusefs/socket/service.h"
#include "fusefs/watch/watch.h"
#include "fusefs/write/held_line.h"
#include "fusefs/write/last_line.h"

#include <errno.h>
#include <stdlib.h>

static void shutdown_handle(struct fs *fs, struct handle *h)
{
	struct be_caller no_caller = { .uid = h->uid };
	struct be_why why = { 0 };
	/* Only the last close stores an incomplete line. */
	bool drains = !h->ops->produces || (fs->is_unmounted && h->marks.is_flushed &&
					    !h->marks.is_doubtful && !h->marks.is_unhandled);
	int r = h->ops->drain && drains ? h->ops->drain(fs, h, &why) : 0;

	if (r)
		fs_note(fs, r, &no_caller, h, why.text);
	held_line_discard(fs, h, "the broker is shutting down");
	LIST_FOREACH_SAFE(pos, tmp, &h->parked) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		/* A request that waits for a sync is answered by that sync. The others fail now. */
		if (p->kind == PARK_DATA || p->kind == PARK_LOCK) {
			/* Cancel the wait, because the holder may still release the lock. */
			if (p->kind == PARK_LOCK && !lock_cancel(fs->locks, (uint64_t)(uintptr_t)p))
				ASSERT(!"a granted lock is acknowledged immediately");
			fs_reply_err(p->req, -ENOTCONN);
			unpark(fs, p);
		}
	}
}

void fs_shutdown(struct fs *fs)
{
	fs->ends = true;
	LIST_FOREACH_SAFE(pos, tmp, &fs->handles)
		shutdown_handle(fs, LIST_ENTRY(pos, struct handle, link));
	redo_end(fs);
	remote_end(fs);
}

int fs_init(struct fs *fs, const struct backend *be)
{
	*fs = (struct fs){ .be = *be,
			   .parts = be->parts,
			   .host = be->host,
			   .filter_text = viewer_filter,
			   .serve = ops_serve,
			   .write = ops_write,
			   .release = ops_release,
			   .access_generation = 1 };
	list_init(&fs->handles);
	list_init(&fs->held_lines);
	list_init(&fs->closed_values);
	list_init(&fs->idle_nodes);
	list_init(&fs->changes);
	list_init(&fs->again);
	list_init(&fs->free_parked);
	list_init(&fs->guests);
	list_init(&fs->ranges.entries);
	list_init(&fs->open_ranges);
	key_dirs_init(&fs->keys);
	fs->born_ms = be_now_ms(fs->host);
	fs->scratch = malloc(SCRATCH_LEN);
	fs->errors = errors_new();
	fs->locks = lock_new(LOCK_CNT_MAX);
	if (fs->scratch && fs->errors && fs->locks)
		return 0;
	fs_fini(fs);
	return -ENOMEM;
}

void fs_fini(struct fs *fs)
{
	/* Freeing a file would drop its forwarded requests without a reply. */
	remote_end(fs);
	LIST_FOREACH_SAFE(pos, tmp, &fs->handles) {
		struct handle *h = LIST_ENTRY(pos, struct handle, link);

		LIST_FOREACH_SAFE(pp, ptmp, &h->parked) {
			struct parked *p = LIST_ENTRY(pp, struct parked, link);
			/* Gateways repeat an append after ENOTCONN, so it must have had no effect.
			 */
			const bool may_be_stored =
				p->kind == PARK_SYNC && node_appends(h->kind) && !h->transaction;

			if (p->req)
				fs_reply_err(p->req, may_be_stored ? -ECONNABORTED : -ENOTCONN);
			unpark(fs, p);
		}
		if (fs->ends)
			last_line_report_stop(h);
		handle_free(fs, h);
	}
	LIST_FOREACH_SAFE(pos, tmp, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->req)
			fs_reply_err(p->req, -ENOTCONN);
		unpark(fs, p);
	}
	watch_stop(fs);
	remote_free(fs);
	guest_free_all(fs);
	files_free(fs);
	ops_free_listings(fs);
	slots_fini(&fs->files);
	slots_fini(&fs->dirs);
	node_fini(fs);
	timer_cancel(&fs->key_timer);
	key_dirs_fini(&fs->keys);
	range_cache_fini(&fs->ranges);
	remote_transactions_free(fs);
	LIST_FOREACH_SAFE(pos, tmp, &fs->free_parked)
		free(LIST_ENTRY(pos, struct parked, link));
	if (!fs->relay)
		errors_free(fs->errors);
	lock_free(fs->locks);
	tally_fini(&fs->user_handles);
	tally_fini(&fs->user_parked);
	tally_fini(&fs->user_bytes);
	buf_fini(&fs->released.waits);
	free(fs->scratch);
	fs->scratch = NULL;
}
