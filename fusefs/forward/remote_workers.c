/*
 * Forwarding for the workers of queues (fusefs/groups/worker.h). Each reply to a read or a write of
 * such a file ends with a trailer:
 *
 *   the file's new state | le32 its length, or 0 if it is unchanged | u8 the read ended in a record
 *
 * The mount keeps the state, and writes it to the file after reopening it. A coordinator that waits
 * for this sends a roll call. The mount then reopens all streams of the shard, and reports that.
 */
#include "fusefs/forward/remote_impl.h"

#include <time.h>

#define TRAILER_TAIL_LEN 5U

size_t remote_take_trailer(struct remote_file *f, const uint8_t *body, size_t len)
{
	size_t state_len;

	if (len < TRAILER_TAIL_LEN)
		return 0;
	len -= TRAILER_TAIL_LEN;
	state_len = MIN(le32_load(body + len), len);
	f->is_torn = body[len + sizeof(uint32_t)];
	len -= state_len;
	if (state_len) {
		buf_reset(&f->join);
		buf_put(&f->join, body + len, state_len);
	}
	return len;
}

/* The backend's time is the start of this round, which can precede the read. */
void remote_stamp_read(struct remote_file *f)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	f->read_ms = now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

/* A coordinator that was only unreachable keeps the old session, including files that the mount has
 * closed since. Any request of the new session ends it, so act as if a roll call had arrived. */
void remote_track_outage(struct remote *r, uint32_t node)
{
	if (node) {
		r->is_called |= node == r->lost_node;
		r->lost_node = 0;
	} else if (r->what == REMOTE_FOR_GROUPS && r->node && r->node != r->fs->be.node) {
		r->lost_node = r->node;
	}
}

void remote_answer_roll_call(struct remote *r)
{
	struct remote_req *a;
	bool is_complete = true;

	LIST_FOREACH_ENTRY(struct remote_file, f, &r->files, link) {
		bool is_worker =
			f->h->kind == NODE_STREAM && (f->join.len || f->h->group->is_queue);

		if (!(is_worker || f->state.len) || f->is_refused)
			continue;
		if (!f->fh && !f->is_opening)
			(void)remote_open_there(r, f, NULL);
		is_complete &= f->fh && !f->is_opening;
	}
	if (!is_complete)
		return;
	r->is_called = false;
	LIST_FOREACH(pos, &r->requests)
		if (LIST_ENTRY(pos, struct remote_req, link)->in.op == FS_RECLAIMED)
			return;
	/* If out of memory, the coordinator calls again. */
	a = remote_ask(r, NULL, NULL, (struct fs_args){ .op = FS_RECLAIMED });
	if (a)
		a->path = strdup("groups");
}
