/*
 * How a thin client's open file continues after its connection has ended (lib/protocol/thin.h).
 *
 *	state:     u8 version, u8 enum state_kind, 16 bytes topic ID or zeros, and one of:
 *	reader:    see reader_resume.c
 *	appender:  u64 lines, u64 skipped lines, u64 conditional offsets, u8 appender_flag
 *	producer:  u64 session
 *	value:     u8 whether it is sealed (keys/key_writer.h), and a u64 claim if it has one
 *
 * The frontier of a value is 1 if a close would store it, and otherwise 0.
 *
 * The state is not trusted. It is applied to a file that has passed all checks of an ordinary open.
 */
#include "fusefs/socket/service_impl.h"

#include "fusefs/file_memory.h"
#include "fusefs/forward/remote_impl.h"
#include "fusefs/groups/stream_commit.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/permission/permission.h"
#include "fusefs/socket/reader_resume.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/held_line.h"
#include "fusefs/write/produce.h"
#include "fusefs/write/rdwr.h"
#include "fusefs/write/schema_file.h"
#include "lib/base/hash.h"
#include "shared/backend/backend_access.h"
#include "shared/backend/backend_producers.h"

#define VERSION 1
#define ID_LEN sizeof(((struct be_topic *)0)->id)
#define HEADER_LEN (2 + ID_LEN)
/* The most end offsets in the response to an ordinary lookup. */
#define CHEAP_ENDS_MAX 64U

enum state_kind {
	STATE_NONE,
	STATE_READER,
	STATE_APPENDER,
	STATE_PRODUCER,
	STATE_CONTROL,
	STATE_VALUE
};
enum appender_flag {
	APPENDER_HAS_ANSWERS = 1 << 0,
	APPENDER_WAS_REFUSED = 1 << 1, /* its last write had a bad line */
	APPENDER_FAILS_SYNC = 1 << 2,
	APPENDER_FAILS_CLOSE = 1 << 3,
};

static const uint8_t *id_of(const struct be_topic *t)
{
	static const uint8_t none[ID_LEN];

	return t ? t->id : none;
}

static bool is_member(const struct handle *h)
{
	if (h->kind == NODE_STREAM)
		return !h->options.peeks;
	return h->can_write && (h->kind == NODE_JOIN || h->kind == NODE_RECEIVE);
}

static enum state_kind kind_of(const struct handle *h)
{
	if (remote_is_of_transaction(h) || is_member(h))
		return STATE_NONE;
	if (!h->can_write)
		return h->kind == NODE_DATA ? STATE_READER : STATE_NONE;
	if (h->kind == NODE_PRODUCER)
		return STATE_PRODUCER;
	if (is_key_writer(h))
		return STATE_VALUE;
	if (h->ops->produces)
		return STATE_APPENDER;
	return h->can_read ? STATE_NONE : STATE_CONTROL;
}

/* ---- Responses ---- */

/* Whether a new file would misread the next write, for example as the start of a line. */
static bool is_input_lost(const struct handle *h)
{
	if (h->starved_hash || !held_line_can_move(h) || schema_file_is_pending(h))
		return true;
	if (is_key_writer(h))
		return key_writer_progress(h).is_lost;
	return h->ops->produces &&
	       (producer_of(h)->tail_err || h->marks.is_unhandled ||
		(producer_of(h)->tail.len && h->marks.is_doubtful) ||
		producer_of(h)->refused.minds & ~(unsigned)(MIND_PIECE | MIND_REPEAT));
}

static enum thin_recovery recovery_of(const struct thin_file *f, const struct handle *h)
{
	if (handle_is_gone(h) || is_input_lost(h) || (h->can_write && remote_is_of_transaction(h)))
		return THIN_LOST;
	if (is_member(h))
		return h->options.take && f->has_read ? THIN_LOST : THIN_REJOIN;
	if (kind_of(h) == STATE_NONE)
		return THIN_REFRESH;
	return kind_of(h) == STATE_PRODUCER ? THIN_RESEND : THIN_RESUME;
}

bool thin_state_can_continue(const struct client *c, const struct handle *h)
{
	return c->thin && c->thin->file.is_extended && recovery_of(&c->thin->file, h) != THIN_LOST;
}

static uint8_t appender_flags(const struct handle *h)
{
	return (h->rdwr && rdwr_has_answers(h) ? APPENDER_HAS_ANSWERS : 0) |
	       (producer_of(h)->refused.minds & MIND_REPEAT ? APPENDER_WAS_REFUSED : 0) |
	       (h->marks.fails_sync ? APPENDER_FAILS_SYNC : 0) |
	       (h->marks.fails_close ? APPENDER_FAILS_CLOSE : 0);
}

static struct handover hand_over(struct fs *fs, const struct handle *h)
{
	struct handover state = { 0 };

	h->ops->hand_over(fs, h, &state);
	return state;
}

static bool put_state(struct fs *fs, const struct handle *h, struct buf *out,
		      uint64_t *ret_frontier)
{
	const enum state_kind kind = kind_of(h);

	buf_put_u8(out, VERSION);
	buf_put_u8(out, (uint8_t)kind);
	buf_put(out, id_of(h->topic), ID_LEN);
	*ret_frontier = kind == STATE_PRODUCER ? hand_over(fs, h).next : h->frontier;
	if (kind == STATE_PRODUCER)
		buf_put_le64(out, hand_over(fs, h).session);
	if (kind == STATE_VALUE) {
		buf_put_u8(out, key_writer_progress(h).is_sealed);
		*ret_frontier = key_writer_progress(h).is_dirty;
	}
	if (kind == STATE_VALUE && key_writer_progress(h).claim)
		buf_put_le64(out, key_writer_progress(h).claim);
	if (kind == STATE_APPENDER) {
		buf_put_le64(out, producer_of(h)->line_cnt);
		buf_put_le64(out, producer_of(h)->left_cnt);
		buf_put_le64(out, producer_of(h)->appended_cnt);
		buf_put_u8(out, appender_flags(h));
	}
	return (kind != STATE_READER || reader_put_state(h, (size_t)THIN_STATE_MAX, out)) &&
	       !buf_err(out);
}

static bool is_torn(struct fs *fs, const struct handle *h, struct word data)
{
	/* After a seek back, a read can end inside a record although the frontier does not. */
	if (h->kind == NODE_STREAM && h->view.format != VIEW_MSG && h->view.format != VIEW_BATCH &&
	    data.text[data.len - 1] != '\n')
		return true;
	if (h->kind == NODE_JOIN && h->ops != &remote_file_ops)
		return data.text[data.len - 1] != '\n';
	return hand_over(fs, h).is_torn;
}

static void note_read(struct client *c, struct handle *h)
{
	struct thin_file *f = &c->thin->file;

	f->has_ended = !c->a.data.len && (h->options.take || h->options.until_end);
	if (!c->a.data.len)
		return;
	f->has_read = true;
	f->is_torn = is_member(h) && is_torn(c->fs, h, c->a.data);
	reader_note_read(h, c->q.pos, c->a.data);
}

static bool skips_close_sync(const struct fs *fs, const struct handle *h)
{
	const enum state_kind kind = kind_of(h);

	if ((kind != STATE_APPENDER && kind != STATE_PRODUCER) || handle_is_gone(h))
		return false;
	if (!h->topic->syncs || h->topic->acks != BE_ACKS_ALL)
		return true;
	return kind == STATE_PRODUCER ? fs->remote != NULL
				      : h->mode == READ_ANSWERS || is_conditional(h);
}

static size_t held_len_of(const struct handle *h)
{
	if (is_key_writer(h))
		return key_writer_progress(h).held_len;
	return held_line_len(h) + (h->ops->produces ? producer_of(h)->tail.len : 0);
}

static void describe(struct client *c, struct handle *h, struct thin_response *a, struct buf *state)
{
	const bool needs_size = !h->can_write && !(h->kind == NODE_DATA && h->view.is_plain);
	struct thin_file *f = &c->thin->file;
	uint64_t hash;

	if (c->q.op == FILES_READ && c->q.size && !c->a.err)
		note_read(c, h);
	if (c->q.op == FILES_WRITE && !c->a.err)
		f->is_unsynced = true;
	else if (c->q.op == FILES_FSYNC && client_op(c) == THIN_BASIC && !c->a.err)
		f->is_unsynced = false;
	a->traits = (c->is_seekable ? 0 : THIN_IS_STREAM) | (needs_size ? THIN_NEEDS_SIZE : 0) |
		    (f->is_torn ? THIN_IS_TORN : 0) | (f->has_ended ? THIN_HAS_ENDED : 0);
	a->traits |= (kind_of(h) == STATE_APPENDER ? THIN_APPENDS : 0) |
		     (is_key_writer(h) ? THIN_REPLACES : 0) |
		     (key_denies_locks(c->fs, h) ? THIN_DENIES_LOCKS : 0) |
		     (handle_is_gone(h) ? THIN_IS_GONE : 0) |
		     (stream_is_bytewise(h) ? THIN_IS_BYTEWISE : 0) |
		     (h->marks.fails_close ? THIN_FAILS_CLOSE : 0) |
		     (skips_close_sync(c->fs, h) ? THIN_SKIPS_CLOSE_SYNC : 0);
	a->held_len = (uint32_t)held_len_of(h);
	a->recovery = recovery_of(f, h);
	/* The state of a value never changes. */
	if ((a->recovery != THIN_RESUME && a->recovery != THIN_RESEND) ||
	    (h->mode == READ_VALUE && f->state_hash))
		return;
	if (!put_state(c->fs, h, state, &a->frontier)) {
		a->recovery = h->mode == READ_VALUE ? THIN_REFRESH : THIN_LOST;
		return;
	}
	hash = hash_xxh3(state->data, state->len);
	if (hash != f->state_hash)
		a->state = (struct word){ (const char *)state->data, state->len };
	f->state_hash = hash;
}

/* The lookup of any name inside the topic has passed this check. */
static bool may_search(struct client *c, const struct where *w)
{
	const struct be_caller who = { .uid = c->caller.who.uid,
				       .gid = c->caller.who.gid,
				       .pid = c->caller.tid };
	struct target t;

	target_of(c->fs, w, &t);
	return acl_is_allowed(host_decide_caller(c->fs->host, &who, &t.on, t.search, MAY_SEARCH));
}

/* Looking at a remote partition makes this broker follow it. */
static void put_end(struct be_partition *p, bool may_follow, struct buf *out)
{
	const bool is_known =
		part_is_remote(p) ? may_follow : p->is_open || part_end_is(p, END_KNOWN);

	buf_put_le64(out, is_known ? (uint64_t)part_view(p)->end : 0);
}

static void describe_ends(struct client *c, struct thin_response *a, struct buf *ends)
{
	const bool watches = c->thin->q.hints & THIN_WATCHES;
	struct where w;

	if (!node_find(c->fs, c->node.id, &w) || !w.topic || w.group || w.transaction ||
	    where_is_gone(&w) || (w.key && w.key->is_partial))
		return;
	if (!(w.kind == NODE_DATA && !w.node->view.has_at) && w.kind != NODE_KEY_DIR &&
	    !(w.kind == NODE_TOPIC && may_search(c, &w)))
		return;
	if (w.key)
		put_end(key_dir_part(w.key, w.topic), true, ends);
	else if (w.node && w.node->view.what == VIEW_PARTITION)
		put_end(w.topic->parts[w.node->view.partition], true, ends);
	else if (watches || w.topic->part_cnt <= CHEAP_ENDS_MAX)
		for (uint32_t i = 0; i < w.topic->part_cnt; i++)
			put_end(w.topic->parts[i], watches, ends);
	a->traits = THIN_HAS_ENDS | (w.key ? THIN_IS_OF_KEY : 0);
	a->state = (struct word){ (const char *)ends->data, ends->len };
}

void thin_state_respond(struct client *c, struct buf *frame)
{
	struct thin_response a = { .base = c->a,
				   .recovery = c->is_open ? THIN_REFRESH : THIN_LOST };
	struct handle *h = client_handle(c);
	struct buf state = { 0 };
	struct where w;

	if (c->node.id && !c->a.err) {
		a.ino = c->node.attr.st_ino;
		if (node_find(c->fs, c->node.id, &w) && where_is_value(&w)) {
			a.ino = node_ino(&w);
			a.frontier = client_op(c) == THIN_LOOKUP ? w.node->value_end : 0;
		}
		a.link_cnt = c->node.attr.st_nlink;
		a.block_len = c->node.attr.st_blksize;
		a.block_cnt = c->node.attr.st_blocks;
	}
	if (h)
		describe(c, h, &a, &state);
	else if (client_op(c) == THIN_LOOKUP && !c->a.err)
		describe_ends(c, &a, &state);
	if (h && c->q.op == FILES_OPEN && a.traits & THIN_APPENDS)
		a.base.value = (uint64_t)c->node.attr.st_size;
	else if (h && c->q.op == FILES_OPEN)
		a.base.value = a.recovery == THIN_RESEND ? a.frontier : h->reader.least_size;
	thin_put_response(frame, &a);
	buf_fini(&state);
}

/* ---- Opening ---- */

static int refuse_state(struct client *c, int err)
{
	if (err == -ESTALE)
		return thin_refuse(c, err,
				   "the open file cannot continue, because its topic was recreated "
				   "or has lost records: reopen it");
	return thin_refuse(c, err,
			   err == -ENOMEM ? "out of memory for the state of an open file"
					  : "the state of the open file is invalid, or is from a "
					    "newer version of topicfs: reopen the file");
}

/* A new value starts empty, and its key need not have an old one. */
uint32_t thin_state_reopen_flags(const struct client *c)
{
	const struct word state = c->thin->q.extra;

	return state.len >= HEADER_LEN && state.text[1] == STATE_VALUE ? O_CREAT | O_TRUNC : 0;
}

int thin_state_check_open(struct client *c)
{
	const struct word state = c->thin->q.extra;
	struct where w;

	c->thin->file = (struct thin_file){ .is_extended = c->thin->q.is_extended };
	c->caller.session = 0;
	/* The open then fails with ESTALE, and is retried. */
	if (!node_find(c->fs, c->node.id, &w))
		return 0;
	if (w.kind == NODE_SOCKET || w.kind == NODE_VERIFIERS)
		return thin_refuse(c, -EPERM, "this file is not available to thin clients");
	if (client_op(c) != THIN_REOPEN)
		return 0;
	/* Merely opening a transaction's `control` would fence its owner. */
	if (state.len < HEADER_LEN || state.text[0] != VERSION || w.transaction ||
	    c->q.flags & O_PATH || S_ISDIR(c->node.attr.st_mode))
		return refuse_state(c, -EBADMSG);
	if (memcmp(state.text + 2, id_of(w.topic), ID_LEN) != 0)
		return refuse_state(c, -ESTALE);
	if (w.kind != NODE_PRODUCER)
		return 0;
	if (state.len == HEADER_LEN + sizeof(uint64_t))
		c->caller.session = le64_load(state.text + HEADER_LEN);
	/* Only the coordinator can tell whether it has assigned this session. */
	return c->caller.session && !(c->caller.session & BE_SESSION_UNTRUSTED)
		       ? 0
		       : refuse_state(c, -EBADMSG);
}

static int take_appender(struct handle *h, struct cursor *state)
{
	struct producer *pr = producer_of(h);
	uint8_t flags;

	pr->line_cnt = cur_get_le64(state);
	pr->left_cnt = cur_get_le64(state);
	pr->appended_cnt = cur_get_le64(state);
	flags = cur_get_u8(state);
	if (flags & APPENDER_HAS_ANSWERS && h->rdwr)
		h->rdwr->is_lost = true;
	if (flags & APPENDER_WAS_REFUSED)
		refused_expect(h, MIND_REPEAT, "a line was rejected before the last failover");
	h->marks.fails_sync = !!(flags & APPENDER_FAILS_SYNC);
	h->marks.fails_close = !!(flags & APPENDER_FAILS_CLOSE);
	return pr->appended_cnt > (uint64_t)INT64_MAX - (uint64_t)h->view.from.value ? -EBADMSG : 0;
}

static int take_state(struct client *c, struct handle *h)
{
	const struct word text = c->thin->q.extra;
	const enum state_kind kind = kind_of(h);
	struct cursor state;
	int r = 0;

	if (kind == STATE_NONE || (uint8_t)text.text[1] != kind)
		return -EBADMSG;
	if (kind == STATE_PRODUCER) {
		/* A close also waits for the writes of earlier connections. */
		h->written.has_more_owners = true;
		/* An fsync compares this size with the stored one. */
		if (h->ops == &remote_file_ops)
			((struct remote_file *)h->priv)->next = c->q.pos;
		return 0;
	}
	cur_init(&state, text.text + HEADER_LEN, text.len - HEADER_LEN);
	if (kind == STATE_READER)
		r = reader_take_state(c->fs, h, &state, c->q.pos);
	else if (kind == STATE_APPENDER)
		r = take_appender(h, &state);
	else if (kind == STATE_VALUE && cur_get_u8(&state))
		key_writer_seal(h);
	else if (kind == STATE_VALUE && cur_left(&state) == sizeof(uint64_t))
		key_writer_resume_claim(h, cur_get_le64(&state));
	if (!r && (state.err || cur_left(&state)))
		return -EBADMSG;
	if (kind == STATE_VALUE)
		key_writer_resume(h, c->q.pos);
	return r;
}

int thin_state_on_open(struct client *c)
{
	struct handle *h = client_handle(c);
	int r;

	if (!h)
		return 0;
	h->is_thin = true;
	c->thin->file.wants_sync =
		c->thin->q.hints & THIN_WANTS_SYNC && kind_of(h) == STATE_APPENDER;
	if (client_op(c) != THIN_REOPEN)
		return 0;
	r = take_state(c, h);
	if (r)
		return refuse_state(c, r);
	file_memory_update(c->fs, h->fh);
	return 0;
}
