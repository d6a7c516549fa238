/*
 * Retries a request from its start once the data that it needs has been fetched (see part.h). The
 * request must not have changed anything yet. Its FUSE message is copied, the libfuse request is
 * released without a reply, and the copy is processed again when the token completes. No operation
 * therefore needs a way to resume in the middle.
 */
#include "fusefs/backend_topics.h"
#include "fusefs/fs.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdlib.h>

struct message {
	struct fuse_session *se;
	bool is_sure, is_repeated;
	unsigned redo_cnt;
	enum fs_turn turn;
	uint64_t since; /* parts_begin() */
	size_t len;
	uint8_t data[]; /* begins with a struct fuse_in_header */
};

static void process(struct fs *fs, struct fuse_session *se, void *data, size_t len, uint64_t since,
		    enum fs_turn turn, bool is_repeated)
{
	struct fuse_buf b = { .mem = data, .size = len };
	const struct fuse_buf *before = fs->message;
	struct fuse_session *asked = fs->asks;
	enum fs_turn old_turn = fs->turn;
	bool was_repeated = fs->is_repeated;

	if (se == fs->se)
		parts_settle_disk(fs->parts);
	fs->is_repeated = is_repeated;
	fs->turn = turn;
	fs->message = &b;
	fs->asks = se;
	*fs->remark = '\0';
	since = parts_begin(fs->parts, since);
	fuse_session_process_buf(se, &b);
	parts_begin(fs->parts, since);
	fs->message = before;
	fs->asks = asked;
	fs->turn = old_turn;
	fs->is_repeated = was_repeated;
	*fs->remark = '\0';
}

static void retry(struct fs *fs, struct message *m)
{
	bool was_sure = fs->is_sure;
	unsigned outer_cnt = fs->redo_cnt;

	if (!fs->message && m->se == fs->se)
		relay_begin_retry(fs, m->data, m->len);
	fs->is_sure = m->is_sure;
	fs->redo_cnt = m->redo_cnt;
	process(fs, m->se, m->data, m->len, m->since, m->turn, m->is_repeated);
	fs->is_sure = was_sure;
	fs->redo_cnt = outer_cnt;
	free(m);
}

/* Retries the request now. Its token may still complete later. */
static void redo_early(struct fs *fs, struct parked *p)
{
	struct message *m = p->message;

	p->message = NULL;
	m->is_sure = false;
	/* Unlike a token, a wait for the limiter can be cancelled. */
	if (p->turn.wake)
		unpark(fs, p);
	retry(fs, m);
}

/* Stops the wait of an interrupted request. The retry then notices the interrupt. */
static void on_interrupt(struct fs *fs, const struct fuse_session *se, uint64_t unique)
{
	LIST_FOREACH(pos, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->kind != PARK_REDO || !p->message || p->message->se != se ||
		    ((const struct fuse_in_header *)p->message->data)->unique != unique)
			continue;
		redo_early(fs, p);
		return;
	}
}

void fs_process(struct fs *fs, struct fuse_session *se, void *data, size_t len)
{
	const struct fuse_in_header *in = data;

	process(fs, se, data, len, 0, TURN_NONE, se == fs->se && fs->relay && fs->relay->is_again);
	if (in->opcode == FUSE_INTERRUPT && len >= sizeof(*in) + sizeof(struct fuse_interrupt_in))
		on_interrupt(fs, se, ((const struct fuse_interrupt_in *)(in + 1))->unique);
}

static int fetch(void *ctx, struct completion *token)
{
	int r = part_fetch(ctx, token);

	return r ? r : parts_take_turn(ctx, token);
}

bool fs_must_block(fuse_req_t req)
{
	const struct fs *fs = fs_of(req);

	return fs->ends || !((fs->redo_cnt + 1) % DISK_MISSES_MAX) || fuse_req_interrupted(req);
}

void fs_redo(fuse_req_t req)
{
	fs_redo_after(req, fetch, fs_of(req)->parts);
}

static int take_turn(void *ctx, struct completion *token)
{
	return parts_take_turn(ctx, token);
}

void fs_redo_next_round(fuse_req_t req)
{
	fs_redo_after(req, take_turn, fs_of(req)->parts);
}

/* libfuse clears the flag that tells ftruncate() from truncate() in the message itself. */
static void restore_setattr(struct message *m)
{
	struct fuse_in_header *head = (struct fuse_in_header *)m->data;
	struct fuse_setattr_in *in = (struct fuse_setattr_in *)(head + 1);

	if (head->opcode == FUSE_SETATTR && in->fh)
		in->valid |= FATTR_FH;
}

static void redo_after(fuse_req_t req, int (*start_wait)(void *ctx, struct completion *token),
		       void *ctx, bool has_begun)
{
	struct fs *fs = fs_of(req);
	const struct fuse_buf *b = fs->message;
	struct message *m;
	struct parked *p;
	int r;

	if (fs->ends || (!has_begun && fuse_req_interrupted(req))) {
		fs_reply_err(req, fs->ends ? ENOTCONN : EINTR);
		return;
	}
	p = park(fs, req, PARK_REDO, NULL);
	if (!p)
		return;
	m = malloc(sizeof(*m) + b->size);
	p->req = NULL;
	r = m ? start_wait(ctx, &p->done) : -ENOMEM;
	if (r != -EINPROGRESS) {
		free(m);
		unpark(fs, p);
		fs_reply_err(req, -r);
		return;
	}
	m->se = fs->asks;
	m->is_sure = fs->is_sure;
	m->is_repeated = fs->is_repeated;
	m->redo_cnt = fs->redo_cnt + 1;
	m->turn = fs->turn;
	m->since = parts_since(fs->parts);
	m->len = b->size;
	memcpy(m->data, b->mem, b->size);
	restore_setattr(m);
	p->message = m;
	fuse_reply_none(req);
}

void fs_redo_after(fuse_req_t req, int (*start_wait)(void *ctx, struct completion *token),
		   void *ctx)
{
	redo_after(req, start_wait, ctx, false);
}

void fs_redo_begun(fuse_req_t req, int (*start_wait)(void *ctx, struct completion *token),
		   void *ctx)
{
	redo_after(req, start_wait, ctx, true);
}

void redo_keep(struct fs *fs, struct parked *p)
{
	const struct fuse_buf *b = fs->message;

	if (!fs->remote || !b)
		return;
	p->message = malloc(sizeof(*p->message) + b->size);
	/* If out of memory, the client gets the error instead of a retry. */
	if (!p->message)
		return;
	*p->message = (struct message){ .se = fs->asks ? fs->asks : fs->se,
					.is_repeated = fs->is_repeated,
					.len = b->size };
	memcpy(p->message->data, b->mem, b->size);
}

bool redo_kept(struct fs *fs, struct parked *p, int err)
{
	fuse_req_t req = p->req;
	/* A guest retries on the next coordinator itself. */
	bool has_moved = err == -EHOSTUNREACH && p->message &&
			 (p->message->se == fs->se || p->message->se == fs->socket_se);

	if (!p->message || (err != -EAGAIN && !has_moved))
		return false;
	p->message->is_repeated |= has_moved;
	p->req = NULL;
	fuse_reply_none(req);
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
	       w->kind == NODE_CONTROL || w->group;
}

/* The status files, the group directory that the path to a group's status files crosses, and
 * cluster/control, with which an operator repairs a partition that is not online. */
static bool is_status(enum node_kind kind)
{
	return kind == NODE_STATUS || kind == NODE_PARTITIONS || kind == NODE_GROUP ||
	       kind == NODE_LAG || kind == NODE_STATE || kind == NODE_GROUP_CONFIG ||
	       kind == NODE_GROUP_KAFKA || kind == NODE_CONTROL;
}

static bool awaits_barrier(fuse_req_t req, const struct be_topic *topic, bool only_online)
{
	struct fs *fs = fs_of(req);
	struct ends e = { .parts = fs->parts, .topic = topic, .is_status = only_online };

	if (fs->is_sure || parts_are_sure(fs->parts, e.topic, e.is_status))
		return false;
	/* The retry skips the read barrier, so it waits only for records that are here now. */
	fs->is_sure = true;
	fs_redo_after(req, wait_barrier, &e);
	fs->is_sure = false;
	return true;
}

bool fs_makes_sure(fuse_req_t req, const struct where *w)
{
	const struct be_topic *topic;

	return has_ends(w, &topic) && awaits_barrier(req, topic, is_status(w->kind));
}

bool fs_awaits_text(fuse_req_t req, enum node_kind kind)
{
	struct fs *fs = fs_of(req);
	const struct backend *be = &fs->be;
	int (*prepare)(void *ctx, struct completion *token) = NULL;

	if (node_is_gathered(kind))
		prepare = kind == NODE_STATS ? be->stats_gather : be->health_gather;
	else if (kind == NODE_METRICS && be->metrics_are_sliced && be->metrics_are_sliced(be->ctx))
		prepare = be->metrics_prepare;
	if (fs->is_sure || !prepare)
		return false;
	/* The text includes the offsets that groups have committed. */
	member_flush(fs);
	fs->is_sure = true;
	fs_redo_after(req, prepare, be->ctx);
	fs->is_sure = false;
	return true;
}

bool fs_awaits_topic(fuse_req_t req, const char *name)
{
	const struct fs *fs = fs_of(req);
	const struct be_topic *topic = fs->topics->find(fs->topics->ctx, name);

	return topic && awaits_barrier(req, topic, true);
}

void redo_on_done(struct fs *fs, struct parked *p)
{
	struct message *m = p->message;

	p->message = NULL;
	unpark(fs, p);
	if (m)
		retry(fs, m);
}

void redo_on_turn(struct fs *fs, struct parked *p, bool has_turn)
{
	p->message->turn = has_turn ? TURN_GRANTED : TURN_NONE;
	redo_on_done(fs, p);
}

void redo_end(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->kind == PARK_REDO && p->message)
			redo_early(fs, p);
	}
}
