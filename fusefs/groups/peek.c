/*
 * A group's stream with the option `peek`. It returns the backlog, one partition after another,
 * and changes nothing in the group. The coordinator serves it.
 *
 * The file is a sequence of *blocks*, each with consecutive records of one partition. A read stays
 * within one block, and the reader can seek back within the last one. The saved state has only the
 * offsets of that block, so another process or coordinator renders it again. A forwarding mount
 * keeps the state as it keeps a worker's (forward/remote_workers.c).
 */
#include "fusefs/forward/remote.h"
#include "fusefs/groups/member.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/throttle.h"
#include "shared/backend/backend_queues.h"
#include "shared/backend/backend_topics.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"

#include <stdio.h>
#include <stdlib.h>

#define BLOCK_BYTES (128U * KIB)
/* What visiting a partition costs, in the unit of part_work(). */
#define VISIT_WORK 512U
#define TOPIC_ID_LEN 16U
#define STATE_WORD_CNT 9U
#define STATE_LEN (TOPIC_ID_LEN + STATE_WORD_CNT * sizeof(uint64_t))

struct extent {
	uint64_t partition;
	int64_t from, to;
};

struct peek {
	struct be_caller opener;
	struct identity who; /* owned */
	struct buf text;     /* the block's records before the offset `rendered` */
	int64_t rendered;
	bool is_loaded; /* the text is complete */
	/* The saved state. */
	uint8_t topic_id[TOPIC_ID_LEN];
	struct extent rest; /* of the current partition; `to` is INT64_MAX until its end is noted */
	struct extent block;
	uint64_t pos, len, hash; /* of the block's text */
};

static int fail(struct be_why *why, int err, const char *text)
{
	return why_fail(why, err, "%s", text);
}

static void unload(struct peek *k)
{
	buf_reset(&k->text);
	k->rendered = k->block.from;
	k->is_loaded = false;
}

/* ---- The saved state ---- */

static void encode(const struct peek *k, uint8_t ret[STATE_LEN])
{
	const uint64_t words[STATE_WORD_CNT] = { k->rest.partition,
						 (uint64_t)k->rest.from,
						 (uint64_t)k->rest.to,
						 k->block.partition,
						 (uint64_t)k->block.from,
						 (uint64_t)k->block.to,
						 k->pos,
						 k->len,
						 k->hash };

	memcpy(ret, k->topic_id, TOPIC_ID_LEN);
	for (size_t i = 0; i < STATE_WORD_CNT; i++)
		le64_store(ret + TOPIC_ID_LEN + i * sizeof(*words), words[i]);
}

static bool decode_extent(struct cursor *c, struct extent *e)
{
	e->partition = cur_get_le64(c);
	e->from = (int64_t)cur_get_le64(c);
	e->to = (int64_t)cur_get_le64(c);
	return e->from >= 0 && e->to >= 0;
}

static int decode(struct peek *k, const void *data, size_t len)
{
	struct peek next = *k;
	struct cursor c;

	if (len != STATE_LEN)
		return -EINVAL;
	cur_init(&c, data, len);
	memcpy(next.topic_id, cur_get(&c, TOPIC_ID_LEN), TOPIC_ID_LEN);
	if (!decode_extent(&c, &next.rest) || !decode_extent(&c, &next.block))
		return -EINVAL;
	next.pos = cur_get_le64(&c);
	next.len = cur_get_le64(&c);
	next.hash = cur_get_le64(&c);
	*k = next;
	unload(k);
	return 0;
}

static void save(struct fs *fs, const struct handle *h)
{
	uint8_t state[STATE_LEN];

	encode(h->priv, state);
	if (fs->relay)
		relay_put_bytes(fs, h, &(struct iovec){ state, sizeof(state) }, 1);
}

/* ---- Opening and closing ---- */

static int peek_new(struct fs *fs, struct handle *h, const struct be_caller *c)
{
	struct peek *k = malloc(sizeof(*k));

	if (!k)
		return -ENOMEM;
	*k = (struct peek){ .opener = *c,
			    .who = { .uid = c->uid, .gid = c->gid },
			    .rest.to = INT64_MAX };
	h->priv = k;
	h->mode = READ_QUEUE;
	h->is_guests_member = fs_is_from(fs, FROM_GUEST);
	return c->uid ? session_groups(c->pid, &k->who.groups, &k->who.group_cnt) : 0;
}

static struct be_topic *find_topic(struct fs *fs, const struct handle *h)
{
	char name[NODE_NAME_MAX + 1];

	return host_topic_find(fs->host, member_topic(h, name));
}

static int peek_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	const struct be_topic *t = find_topic(fs, h);
	struct peek *k;

	if (!t)
		return fail(why, -ENOENT, "the topic does not exist");
	c->tgid = handle_tgid(h, c->pid);
	if (peek_new(fs, h, c))
		return -ENOMEM;
	k = h->priv;
	memcpy(k->topic_id, t->id, TOPIC_ID_LEN);
	return be_queue_check_peek(fs->host, h->group, &k->who, t, why);
}

static void peek_close(struct fs *fs, struct handle *h)
{
	struct peek *k = h->priv;

	if (k) {
		identity_fini(&k->who);
		buf_fini(&k->text);
	}
	free(k);
}

/* ---- Reading ---- */

/* Appends the records from *next up to `to`, until the text fills a block. Returns -EINPROGRESS if
 * other requests need a turn first. *next is also valid after an error. */
static int render(struct read_ctx *rc, struct handle *h, struct be_partition *part, int64_t *next,
		  int64_t to, struct be_why *why)
{
	struct buf *text = &((struct peek *)h->priv)->text;
	uint64_t work_max = part_work(part) + render_work(h) + READ_WORK_MAX;
	const struct batch *b = NULL;

	while (*next < to && text->len < BLOCK_BYTES && !buf_err(text)) {
		int r = 0;

		if (!b || *next >= b->head.base_offset + b->head.cnt)
			r = part_batch(rc, part, *next, &b);
		if (r && r != -ENODATA)
			return fail(why, r, fs_log_fault(part, r));
		*next = r ? to : MIN(MAX(*next, b->head.base_offset), to);
		if (*next == to)
			break;
		render_record(h, text, part, &b->recs[(*next)++ - b->head.base_offset]);
		if (part_work(part) + render_work(h) >= work_max)
			return buf_err(text) ?: -EINPROGRESS;
	}
	return buf_err(text);
}

static uint64_t text_hash(const struct peek *k)
{
	return hash_xxh3(k->text.data, k->text.len);
}

/* Renders the last block again. */
static int load_block(struct read_ctx *rc, struct handle *h, const struct be_topic *t,
		      struct be_why *why)
{
	struct peek *k = h->priv;
	struct be_partition *part =
		k->block.partition < t->part_cnt ? t->parts[k->block.partition] : NULL;
	int r = part ? part_open(rc, part, why) : -ESTALE;

	/* A replica may still be catching up after a failover. */
	if (!r && k->block.to > part_view(part)->end && !part_end_is(part, END_SETTLED))
		return fail(why, -EHOSTUNREACH,
			    "no up-to-date replica of the partition is available");
	if (!r)
		r = render(rc, h, part, &k->rendered, k->block.to, why);
	if (r && r != -ESTALE)
		return r;
	k->is_loaded = !r && k->text.len == k->len && text_hash(k) == k->hash;
	return k->is_loaded ? 0
			    : fail(why, -ESTALE,
				   "the records at this position were deleted: reopen the file");
}

/* Makes a block of the first records of the run, unless it has only gaps. */
static int make_block(struct read_ctx *rc, struct handle *h, struct be_partition *part,
		      struct extent run, struct be_why *why)
{
	struct peek *k = h->priv;
	int64_t next = run.from;
	int r;

	unload(k);
	r = render(rc, h, part, &next, run.to, why);
	if (buf_err(&k->text)) {
		unload(k);
		return -ENOMEM;
	}
	k->rest.from = next;
	if (!k->text.len)
		return r;
	k->block = (struct extent){ run.partition, run.from, next };
	k->pos += k->len;
	k->len = k->text.len;
	k->hash = text_hash(k);
	k->is_loaded = true;
	return 0;
}

/* Moves on to the next block. At the end of the file, it returns 0 and keeps the last one. */
static int next_block(struct read_ctx *rc, struct fs *fs, struct handle *h,
		      const struct be_topic *t, struct be_why *why)
{
	struct peek *k = h->priv;
	uint64_t end = k->pos + k->len, work = 0;
	int r = 0;

	member_flush(fs);
	while (!r && k->pos + k->len == end && k->rest.partition < t->part_cnt) {
		struct be_partition *part = t->parts[k->rest.partition];
		struct extent run = k->rest;

		work += VISIT_WORK;
		if (work > READ_WORK_MAX)
			return -EINPROGRESS;
		r = be_queue_find_backlog(rc, fs->host, h->group, part, &run.from, &run.to, why);
		if (r)
			return r;
		if (k->rest.to == INT64_MAX)
			k->rest.to = part_view(part)->end;
		run.to = MIN(run.to, k->rest.to);
		if (run.from < run.to)
			r = make_block(rc, h, part, run, why);
		else
			k->rest = (struct extent){ run.partition + 1, 0, INT64_MAX };
	}
	save(fs, h);
	return r;
}

/* Loads the block that has this position. */
static int prepare_read(struct read_ctx *rc, struct fs *fs, struct handle *h, uint64_t off,
			struct be_why *why)
{
	const struct be_topic *t = find_topic(fs, h);
	struct peek *k = h->priv;
	int r;

	if (!t || memcmp(t->id, k->topic_id, TOPIC_ID_LEN) != 0)
		return fail(why, -ESTALE, "the topic was deleted");
	r = be_queue_check_peek(fs->host, h->group, &k->who, t, why);
	if (r)
		return r;
	if (off < k->pos || off - k->pos > k->len)
		return fail(why, -ESPIPE, "a file with peek can seek only within its last read");
	if (off - k->pos == k->len)
		return next_block(rc, fs, h, t, why);
	return k->is_loaded ? 0 : load_block(rc, h, t, why);
}

static void peek_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	const struct peek *k = h->priv;
	struct be_why why = { 0 };
	int r = prepare_read(rd->read, rd->fs, h, rd->off, &why);

	if (r == -EBUSY) {
		consume_park(rd);
	} else if (r) {
		consume_retry_or_fail(rd, r, *why.text ? why.text : log_errno_name(r));
	} else {
		size_t len =
			MIN(MIN(rd->size, (size_t)STREAM_ANSWER_MAX), k->pos + k->len - rd->off);

		h->frontier = rd->off + len;
		relay_put_frontier(rd->fs, h, h->frontier);
		unpark(rd->fs, rd->p);
		throttle_on_read(rd->fs, rd->req, h, len);
		fs_reply_buf(rd->req, len ? k->text.data + (rd->off - k->pos) : NULL, len);
	}
}

/* ---- Restarts and forwarding ---- */

static int peek_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	h->frontier = saved->record->frontier;
	return peek_new(fs, h, &saved->opener)
		       ?: decode(h->priv, saved->bytes.data, saved->bytes.len);
}

/* Only a forwarding mount writes to the file. It passes the state to a new coordinator. */
static void peek_write(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	int r = h->is_guests_member ? decode(h->priv, wr->data, wr->len) : -EBADF;

	if (r)
		fs_reply_err(req, r);
	else
		fs_reply_value(req, wr->len);
}

/* It never reports a partly read record, because the next coordinator can finish that. */
static void hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	const struct peek *k = h->priv;
	uint8_t bytes[STATE_LEN];

	state->next = h->frontier;
	state->base = 0;
	state->opener = k->opener;
	encode(k, bytes);
	if (state->join)
		buf_put(state->join, bytes, sizeof(bytes));
}

static void hand_over_saved(const struct buf *saved, struct handover *state)
{
	buf_put(state->join, saved->data, saved->len);
}

static size_t peek_bytes(const struct handle *h)
{
	return ((const struct peek *)h->priv)->text.cap;
}

const struct file_ops peek_file_ops = {
	.open = peek_open,
	.release = peek_close,
	.bytes = peek_bytes,
	.write = peek_write,
	.read = consume_read,
	.forward_read = remote_takes_read,
	.try_read = peek_read,
	.save = save,
	.restore = peek_resume,
	.hand_over = hand_over,
	.hand_over_saved = hand_over_saved,
};
