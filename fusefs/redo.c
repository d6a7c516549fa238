/*
 * Retries a request from its start once the data that it needs has been fetched (see part.h). The
 * request must not have changed anything yet. It is parked with a copy of its names and data, and
 * gets another attempt when the token completes. No operation therefore needs a way to resume in
 * the middle.
 */
#include "fusefs/fs.h"
#include "fusefs/groups/member.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/restart/relay.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>

/* Frees p, unless its token may still complete, and makes the next attempt. */
static void retry(struct fs *fs, struct parked *p, bool frees)
{
	struct fs_req *req = p->req;

	p->req = NULL;
	if (frees)
		unpark(fs, p);
	if (!req)
		return;
	if (!fs->request && req->transport->origin == FROM_KERNEL)
		relay_begin_retry(fs, req->message.text, req->message.len);
	fs_req_run(req);
}

/* Retries the request now. The attempt then notices the interrupt or the shutdown. */
static void redo_early(struct fs_req *req, void *ctx)
{
	struct parked *p = ctx;

	req->attempts.is_sure = false;
	/* Unlike a token, a wait for the limiter can be cancelled. */
	retry(req->fs, p, p->turn.wake);
}

static int fetch(void *ctx, struct completion *token)
{
	struct fs_req *req = ctx;

	return part_fetch(&req->attempts.read, req->fs->parts, token)
		       ?: parts_take_turn(req->fs->parts, token);
}

bool fs_must_block(struct fs_req *req)
{
	return req->fs->ends || !((req->attempts.cnt + 1) % DISK_MISSES_MAX) || req->is_interrupted;
}

struct read_ctx *fs_reading(struct fs_req *req, bool may_block)
{
	req->attempts.read.may_block = may_block || fs_must_block(req);
	return &req->attempts.read;
}

void fs_redo(struct fs_req *req)
{
	fs_redo_after(req, fetch, req);
}

static int take_turn(void *ctx, struct completion *token)
{
	return parts_take_turn(ctx, token);
}

void fs_redo_next_round(struct fs_req *req)
{
	fs_redo_after(req, take_turn, req->fs->parts);
}

static void redo_after(struct fs_req *req, int (*start_wait)(void *ctx, struct completion *token),
		       void *ctx, bool has_begun)
{
	struct fs *fs = req->fs;
	struct parked *p;
	int r;

	if (fs->ends || (!has_begun && req->is_interrupted)) {
		fs_reply_err(req, fs->ends ? -ENOTCONN : -EINTR);
		return;
	}
	p = park(fs, req, PARK_REDO, NULL);
	if (!p)
		return;
	p->req = NULL;
	r = fs_req_keep(req) ?: start_wait(ctx, &p->done);
	if (r != -EINPROGRESS) {
		unpark(fs, p);
		fs_reply_err(req, r);
		return;
	}
	p->req = req;
	req->attempts.cnt++;
	req->attempts.read.since = req->attempts.read.since ?: parts_round(fs->parts);
	/* A request that has begun ignores the signal, so its next attempt must not see it. */
	req->is_interrupted = false;
	fs_req_on_interrupt(req, redo_early, p);
}

void fs_redo_after(struct fs_req *req, int (*start_wait)(void *ctx, struct completion *token),
		   void *ctx)
{
	redo_after(req, start_wait, ctx, false);
}

static int add_token(void *ctx, struct completion *token)
{
	struct buf *waits = ctx;

	if (buf_reserve(waits, sizeof(uint64_t))) {
		waits->err = 0;
		return -ENOMEM;
	}
	buf_put_le64(waits, completion_id(token));
	return -EINPROGRESS;
}

void fs_redo_later(struct fs_req *req, struct buf *tokens)
{
	fs_redo_after(req, add_token, tokens);
}

void fs_redo_begun(struct fs_req *req, int (*start_wait)(void *ctx, struct completion *token),
		   void *ctx)
{
	redo_after(req, start_wait, ctx, true);
}

void redo_keep(struct fs *fs, struct parked *p)
{
	/* If out of memory, the client gets the error instead of a retry. */
	p->can_redo = fs->remote && fs->request == p->req && !fs_req_keep(p->req);
}

bool redo_kept(struct fs *fs, struct parked *p, int err)
{
	struct fs_req *req = p->req;
	/* A guest retries on the next coordinator itself. */
	const bool has_moved =
		p->can_redo && err == -EHOSTUNREACH && req->transport->origin != FROM_GUEST;

	if (!p->can_redo || (err != -EAGAIN && !has_moved))
		return false;
	req->attempts = (struct fs_attempts){ 0 };
	req->is_repeated |= has_moved;
	req->is_interrupted = false;
	redo_on_done(fs, p);
	return true;
}

struct ends {
	struct parts *parts;
	const struct be_topic *topic;
	bool is_status;
};

static int wait_barrier(void *ctx, struct completion *token)
{
	const struct ends *e = ctx;

	return parts_make_sure(e->parts, e->topic, e->is_status, token);
}

/* Whether an operation on the file reports or depends on end offsets. *ret_topic is the topic
 * concerned, or NULL for all topics. */
static bool has_ends(const struct where *w, const struct be_topic **ret_topic)
{
	*ret_topic = w->group ? NULL : w->topic;
	return w->kind == NODE_DATA || w->kind == NODE_STATUS || w->kind == NODE_PARTITIONS ||
	       w->kind == NODE_CONTROL || w->kind == NODE_REDRIVE || w->group;
}

/* The status files, the group directory that the path to a group's status files crosses, and
 * cluster/control, with which an operator repairs a partition that is not online. */
static bool is_status(enum node_kind kind)
{
	return kind == NODE_STATUS || kind == NODE_PARTITIONS || kind == NODE_GROUP ||
	       kind == NODE_LAG || kind == NODE_STATE || kind == NODE_GROUP_CONFIG ||
	       kind == NODE_GROUP_LIST || kind == NODE_CONTROL || kind == NODE_REDRIVE;
}

static bool awaits_barrier(struct fs_req *req, const struct be_topic *topic, bool only_online)
{
	struct fs *fs = req->fs;
	struct ends e = { .parts = fs->parts, .topic = topic, .is_status = only_online };

	/* The barrier skips a replica that is read remotely, which may have rejoined since. */
	if ((req->attempts.is_sure &&
	     req->attempts.source_changes == parts_source_changes(fs->parts)) ||
	    parts_are_sure(fs->parts, e.topic, e.is_status))
		return false;
	req->attempts.source_changes = parts_source_changes(fs->parts);
	/* The retry skips the read barrier, so it waits only for records that are here now. */
	req->attempts.is_sure = true;
	fs_redo_after(req, wait_barrier, &e);
	return true;
}

bool fs_makes_sure(struct fs_req *req, const struct where *w)
{
	const struct be_topic *topic;

	if (key_writer_delays(req, w))
		return true;
	return has_ends(w, &topic) && awaits_barrier(req, topic, is_status(w->kind));
}

bool fs_awaits_text(struct fs_req *req, enum node_kind kind)
{
	struct fs *fs = req->fs;
	int (*prepare)(void *ctx, struct completion *token) = NULL;

	if (node_is_gathered(kind) && fs->remote)
		prepare = kind == NODE_STATS ? be_stats_gather : be_health_gather;
	else if (kind == NODE_METRICS && be_metrics_are_sliced(fs->host))
		prepare = be_metrics_prepare;
	if (req->attempts.is_sure || !prepare)
		return false;
	/* The text includes the offsets that groups have committed. */
	member_flush(fs);
	req->attempts.is_sure = true;
	fs_redo_after(req, prepare, fs->host);
	return true;
}

bool fs_awaits_topic(struct fs_req *req, const char *name)
{
	const struct fs *fs = req->fs;
	const struct be_topic *topic = host_topic_find(fs->host, name);

	return topic && awaits_barrier(req, topic, true);
}

void redo_on_done(struct fs *fs, struct parked *p)
{
	retry(fs, p, true);
}

void redo_on_turn(struct fs *fs, struct parked *p, bool has_turn)
{
	if (p->req->stage_ticks)
		p->req->stage_ticks = parts_time(fs->parts, LATENCY_THROTTLE, p->req->stage_ticks);
	p->req->attempts.turn = has_turn ? TURN_GRANTED : TURN_NONE;
	redo_on_done(fs, p);
}

void redo_end(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->kind == PARK_REDO && p->req)
			redo_early(p->req, p);
	}
}
