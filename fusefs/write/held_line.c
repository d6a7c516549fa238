/*
 * Held lines; see held_line.h.
 *
 * A request that completes a line passes the joined text to ops_write(), even if it is not a WRITE.
 * Its reply comes back through the interceptor (request.h), which translates it. The state
 * changes only then, so a retry or the next broker process builds the same text again.
 */
#include "fusefs/write/held_line.h"

#include "fusefs/file_memory.h"
#include "fusefs/restart/relay_held.h"
#include "fusefs/transactions/transaction_guard.h"
#include "fusefs/write/closer.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/line_syntax.h"
#include "lib/base/hash.h"
#include "lib/base/line_start.h"
#include "lib/base/log.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* A write of this length may be a full buffer, which can end anywhere. */
#define BUFFER_LEN_MIN 4000U
#define RULE_LEN_MAX 65536U

struct held_line {
	struct interceptor interceptor;
	struct fs *fs;
	struct handle *h;
	struct list link; /* fs->held_lines */
	struct held_state state;
	struct buf text;
	struct relay_held saved;
	struct timer release;

	/* The request in flight. `unique` is 0 if there is none. */
	uint64_t unique;
	enum fs_op op;
	struct held_state next; /* the state after its success */
	struct buf rest;	/* the end of its data, which is then held */
	size_t len;
	uint64_t hash;
	bool continues;	 /* it continues `text` */
	bool submits;	 /* it completes a line */
	bool is_awaited; /* fs->released.cnt counts it */
};

static enum line_syntax syntax_of(const struct handle *h)
{
	switch (h->kind) {
	case NODE_CONFIG:
	case NODE_GROUP_CONFIG:
	case NODE_SUBJECT_CONFIG:
	case NODE_LINK_CONFIG:
	case NODE_CONTROL:
	case NODE_LINK_CONTROL:
	case NODE_REDRIVE:
		return LINE_COMMAND;
	case NODE_JOIN:
	case NODE_RECEIVE:
		return LINE_OPTIONS;
	case NODE_COMMIT:
	case NODE_REJECT:
	case NODE_TRANSACTION_GROUP:
		return LINE_POSITION;
	case NODE_OFFSET:
		return LINE_OFFSET;
	case NODE_SEEK:
		return LINE_SEEK;
	case NODE_ACK:
		return LINE_ACK;
	case NODE_TRANSACTION_CONTROL:
		return LINE_TRANSACTION;
	default:
		return node_is_access(h->kind) ? LINE_RULE : LINE_NONE;
	}
}

/* Other mounts and the clients of the socket send whole requests, except for thin mounts. */
static bool can_write_pieces(struct fs_req *req)
{
	return req->transport->origin == FROM_KERNEL || caller_thin_mount(req->caller.pid);
}

static bool can_hold(struct fs_req *req, const struct handle *h)
{
	return h->can_write && syntax_of(h) != LINE_NONE && can_write_pieces(req);
}

static bool has_line(const struct held_line *l)
{
	return l && l->text.len && !l->state.failed_len;
}

static struct word text_of(const struct buf *b)
{
	return (struct word){ (const char *)b->data, b->len };
}

static struct held_line *line_of(const struct handle *h)
{
	return h->interceptor ? CONTAINER_OF(h->interceptor, struct held_line, interceptor) : NULL;
}

/* ---- State ---- */

static void on_released(struct timer *t)
{
	struct held_line *l = CONTAINER_OF(t, struct held_line, release);
	struct fs *fs = l->fs;
	struct buf waits = fs->released.waits;

	fs->release(fs, l->h);
	buf_init(&fs->released.waits);
	for (size_t pos = 0; pos < waits.len; pos += sizeof(uint64_t))
		complete(completion_of(le64_load(waits.data + pos)), 0, NULL);
	buf_fini(&waits);
}

static void finish(struct held_line *l, int err);

static void on_reply(struct interceptor *i, int err)
{
	finish(CONTAINER_OF(i, struct held_line, interceptor), err);
}

static void free_line(struct interceptor *i)
{
	struct held_line *l = CONTAINER_OF(i, struct held_line, interceptor);

	if (!l->h->is_thin)
		relay_held_drop(l->fs, l->h);
	l->fs->released.cnt -= l->is_awaited;
	timer_cancel(&l->release);
	list_remove(&l->link);
	buf_fini(&l->text);
	buf_fini(&l->rest);
	free(l);
}

static size_t line_bytes(struct interceptor *i)
{
	const struct held_line *l = CONTAINER_OF(i, struct held_line, interceptor);

	/* The relay has a copy of the text. */
	return l->text.cap + l->text.len + l->rest.cap;
}

static struct held_line *get_line(struct fs *fs, struct handle *h)
{
	struct held_line *l;

	if (h->interceptor)
		return line_of(h);
	l = malloc(sizeof(*l));
	if (!l)
		return NULL;
	*l = (struct held_line){
		.interceptor = { .reply = on_reply, .free = free_line, .bytes = line_bytes },
		.fs = fs,
		.h = h,
		.release.fire = on_released
	};
	list_put(&fs->held_lines, &l->link);
	h->interceptor = &l->interceptor;
	return l;
}

static void clear_text(struct held_line *l)
{
	buf_reset(&l->text);
	l->saved.is_replaced = true;
}

static void save(struct held_line *l)
{
	l->saved.state = l->state;
	if (!l->h->is_thin)
		relay_held_put(l->fs, l->h, &l->saved, &l->text);
}

void held_line_open(struct fs_req *req, struct handle *h)
{
	if (can_hold(req, h))
		h->opener = handle_tgid(h, req->caller.pid);
}

int held_line_resume(struct fs *fs, struct handle *h)
{
	struct relay_held saved;
	struct held_line *l;
	int r;

	h->opener = h->tgid;
	if (!h->can_write || syntax_of(h) == LINE_NONE || !relay_held_find(fs, h, &saved))
		return 0;
	l = get_line(fs, h);
	if (!l)
		return -ENOMEM;
	l->saved = saved;
	l->state = saved.state;
	r = relay_held_get(fs, h, &saved, &l->text);
	if (r)
		clear_text(l);
	return r;
}

size_t held_line_len(const struct handle *h)
{
	return has_line(line_of(h)) ? line_of(h)->text.len : 0;
}

bool held_line_can_move(const struct handle *h)
{
	const struct held_line *l = line_of(h);

	return !l || !(l->state.is_torn ||
		       (l->text.len && (l->state.failed_len || l->state.needs_newline)));
}

struct handle *held_line_next(struct fs *fs, const struct handle *after)
{
	struct list *pos = after ? line_of(after)->link.next : fs->held_lines.next;

	for (; pos != &fs->held_lines; pos = pos->next) {
		const struct held_line *l = LIST_ENTRY(pos, struct held_line, link);

		if (has_line(l))
			return l->h;
	}
	return NULL;
}

static void report_discard(const struct held_line *l, const char *cause)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "a line without a newline (%zu bytes) is discarded, because %s", l->text.len,
		 cause);
	transaction_guard_lose(l->fs, l->h, -EINVAL);
	fs_note(l->fs, -EINVAL, &(struct be_caller){ .uid = l->h->uid }, l->h, text);
	if (l->fs->ends)
		LOG_AT(LOG_WARN, "mount", 0, "%s", text);
}

void held_line_discard(struct fs *fs, struct handle *h, const char *cause)
{
	struct held_line *l = line_of(h);

	if (!has_line(l) || l->unique)
		return;
	if (cause)
		report_discard(l, cause);
	clear_text(l);
	l->state.is_torn = true;
	save(l);
}

/* ---- Replies ---- */

static void track(struct held_line *l, struct fs_req *req)
{
	l->unique = req->in.id;
	l->op = req->in.op;
	l->interceptor.req = req;
	req->is_intercepted = true;
}

static void end_write(struct held_line *l, int err)
{
	if (!l->continues || (!err && l->submits))
		clear_text(l);
	if (!err) {
		buf_put(&l->text, l->rest.data, l->rest.len);
		l->state = l->next;
		return;
	}
	/* The text stays only for a repetition of this write. In `join`, that is a heartbeat. */
	if (l->h->kind == NODE_JOIN && l->len == 1 && err != -EINTR)
		clear_text(l);
	l->state = (struct held_state){ .failed_len = l->len,
					.failed_hash = l->hash,
					.is_torn = l->rest.len || buf_err(&l->rest) };
}

static void reply(struct fs_req *req, int err)
{
	fs_reply(req, &(struct fs_reply){ .err = err, .value = req->in.data.len });
}

/* The line has taken effect, so the READ or POLL starts again. */
static void restart_read(struct fs_req *req)
{
	req->attempts = (struct fs_attempts){ 0 };
	if (req->is_interrupted)
		fs_reply_err(req, -EINTR);
	else
		fs_req_run(req);
}

static void finish(struct held_line *l, int err)
{
	struct fs_req *req = l->interceptor.req;

	if (l->op == FS_WRITE) {
		end_write(l, err);
	} else if (err != -EINTR || l->op == FS_FLUSH) {
		clear_text(l);
		l->state = (struct held_state){ .lacks_newline = !err };
		if (err)
			transaction_guard_lose(l->fs, l->h, err);
	}
	l->state.unique = l->unique;
	l->state.err = err;
	l->unique = 0;
	l->interceptor.req = NULL;
	req->is_intercepted = false;
	save(l);
	/* The caller still uses the handle. */
	if (l->op == FS_RELEASE)
		timer_arm(l->fs->be.timers, &l->release, 0);
	if (!err && (l->op == FS_READ || l->op == FS_POLL))
		restart_read(req);
	else
		reply(req, err);
}

/* Replies if the previous process has finished this request. */
static bool repeat_reply(const struct held_line *l, struct fs_req *req)
{
	if (!l || l->state.unique != req->in.id)
		return false;
	reply(req, l->state.err);
	return true;
}

static bool is_busy(const struct held_line *l, const struct fs_req *req)
{
	return l->unique && l->unique != req->in.id;
}

/* ---- Writing ---- */

static bool is_retry(const struct held_state *s, struct word data)
{
	return s->failed_len && data.len >= s->failed_len &&
	       hash_xxh3(data.text, s->failed_len) == s->failed_hash;
}

/* The number of bytes at the end of a write that wait for the rest of their line. */
static size_t len_to_hold(enum line_syntax syntax, struct word data, bool is_in_line)
{
	struct word tail = { data.text + data.len, 0 };

	while (tail.len < data.len && tail.text[-1] != '\n' &&
	       (syntax != LINE_RULE || tail.text[-1] != '\r'))
		tail.text--, tail.len++;
	if ((is_in_line && tail.len == data.len) || line_is_incomplete(syntax, tail))
		return tail.len;
	return (is_in_line || data.len >= BUFFER_LEN_MIN) && !line_is_blank(tail) ? tail.len : 0;
}

/* Returns true if it has failed the write. */
static bool refuse_write(struct held_line *l, struct fs_req *req, struct word data)
{
	enum line_syntax syntax = syntax_of(l->h);

	if (is_busy(l, req)) {
		fs_refuse_handle(req, -EBUSY, l->h,
				 "another write to this file is still in flight");
		return true;
	}
	if (l->state.lacks_newline && *data.text == ' ' && !memchr(data.text, '\n', data.len) &&
	    (line_is_blank(data) || line_is_incomplete(syntax, data))) {
		fs_refuse_handle(req, -EINVAL, l->h,
				 "the start of this line was a whole command, and has taken "
				 "effect: write such a line with one call");
		return true;
	}
	if (!l->state.is_torn || is_retry(&l->state, data) || line_starts_with_verb(syntax, data))
		return false;
	fs_refuse_handle(req, -EINVAL, l->h,
			 "an earlier write failed inside a line, and this one may be its rest: "
			 "reopen the file");
	return true;
}

/* Passes on the held text if the write continues it, and then the write's whole lines. */
static void submit(struct held_line *l, struct file_write wr, bool ends_held)
{
	struct buf joined = { 0 };

	if (l->continues) {
		buf_put(&joined, l->text.data, l->text.len);
		buf_put(&joined, "\n", ends_held);
		buf_put(&joined, wr.data, wr.len);
		wr.data = (const char *)joined.data;
		wr.len = joined.len;
	}
	if (buf_err(&joined))
		finish(l, -ENOMEM);
	else
		l->fs->write(l->interceptor.req, l->h, &wr);
	buf_fini(&joined);
}

/* Whether the write only ends a command that has taken effect. */
static bool is_late_newline(const struct held_line *l, struct word data)
{
	return l->state.lacks_newline && l->h->kind != NODE_JOIN &&
	       (word_is(data, "\n") || word_is(data, "\r\n"));
}

/* Whether a thin mount repeats what its last broker held. That may look like a whole command. */
static bool was_held(const struct held_line *l)
{
	const struct thin_request *q = caller_thin_mount(l->interceptor.req->caller.pid);

	return q && q->hints & THIN_WAS_HELD;
}

/* Fails the write if the line that it leaves can never become valid. `kept_len` bytes of the held
 * text come before the rest. */
static bool refuse_start(struct held_line *l, size_t kept_len)
{
	struct be_why why = { .text = "out of memory for an incomplete line" };
	char text[LINE_START_MAX];
	size_t len;
	int r;

	if (!l->rest.len || kept_len >= sizeof(text))
		return false;
	len = MIN(l->rest.len, sizeof(text) - kept_len);
	if (kept_len)
		memcpy(text, l->text.data, kept_len);
	memcpy(text + kept_len, l->rest.data, len);
	r = line_check_start(l->fs, l->h->kind, (struct word){ text, kept_len + len }, &why);
	if (r)
		fs_refuse_handle(l->interceptor.req, r, l->h, "%s", why.text);
	return r;
}

static void split_write(struct held_line *l, struct file_write wr)
{
	enum line_syntax syntax = syntax_of(l->h);
	size_t max = syntax == LINE_RULE ? RULE_LEN_MAX : ATOMIC_WRITE_MAX, rest_len, kept_len;
	struct word data = { wr.data, wr.len };
	bool ends_held;

	l->len = data.len;
	l->hash = hash_xxh3(data.text, data.len);
	l->continues = has_line(l) || (l->text.len && is_retry(&l->state, data));
	ends_held = l->continues && line_is_followed(syntax, text_of(&l->text), data);
	rest_len = len_to_hold(syntax, data, (l->continues && !ends_held) || was_held(l));
	/* These files take one request per write, and would reject blank lines before it. */
	if (rest_len && !l->continues && (syntax == LINE_OPTIONS || syntax == LINE_TRANSACTION) &&
	    line_is_blank(data))
		rest_len = data.len;
	wr.len -= rest_len;
	l->submits = ends_held || (wr.len && !is_late_newline(l, data));
	l->next.lacks_newline = !rest_len && syntax != LINE_RULE &&
				data.text[data.len - 1] != '\n' && !line_is_blank(data);
	l->next.needs_newline = l->state.needs_newline;
	buf_reset(&l->rest);
	buf_put(&l->rest, data.text + wr.len, rest_len);
	kept_len = l->continues && !l->submits ? l->text.len : 0;
	if (data.len > ATOMIC_WRITE_MAX || kept_len + rest_len > max)
		fs_refuse_handle(l->interceptor.req, -EMSGSIZE, l->h,
				 "the line is too long: the limit is %zu bytes", max);
	else if (rest_len && !l->interceptor.req->attempts.cnt &&
		 file_memory_refuses(l->fs, l->h->uid, data.len < KIB))
		fs_refuse_handle(l->interceptor.req, -ENOMEM, l->h, FILE_MEMORY_TEXT);
	else if (buf_err(&l->rest) || buf_reserve(&l->text, rest_len))
		finish(l, -ENOMEM);
	else if (refuse_start(l, kept_len))
		return;
	else if (l->submits)
		submit(l, wr, ends_held);
	else
		finish(l, 0);
}

bool held_line_write(struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	const struct fs_who *who = &req->caller;
	struct word data = { wr->data, wr->len };
	struct fs *fs = req->fs;
	struct held_line *l;

	if (!can_hold(req, h) || !wr->len || (!line_of(h) && wr->data[wr->len - 1] == '\n'))
		return false;
	/* ops_write() rejects these writes. */
	if (h->mode == READ_LOST || handle_is_gone(h) || fs->ends ||
	    (wr->len > ATOMIC_WRITE_MAX && !has_line(line_of(h))))
		return false;
	l = get_line(fs, h);
	if (!l) {
		fs_refuse_handle(req, -ENOMEM, h, "out of memory for an incomplete line");
	} else if (!repeat_reply(l, req) && !refuse_write(l, req, data)) {
		l->next = (struct held_state){
			.writer = { who->uid, who->gid, caller_thread(who->pid),
				    handle_tgid(h, who->pid) },
			.owner = req->in.owner,
			.ino = req->in.node,
		};
		track(l, req);
		split_write(l, *wr);
	}
	return true;
}

/* ---- Other requests that end a line ---- */

static void apply(struct held_line *l, struct fs_req *req, int flags)
{
	struct fs_who *who = &req->caller;

	/* The line has its writer's permissions. RELEASE has no caller, and would pass for root. */
	if (!l->h->is_thin && (req->in.op == FS_RELEASE || who->uid != l->state.writer.uid))
		who->pid = l->state.writer.tgid;
	who->uid = l->state.writer.uid;
	who->gid = l->state.writer.gid;
	track(l, req);
	l->continues = true;
	submit(l, (struct file_write){ .data = "", .flags = flags }, false);
}

bool held_line_read(struct fs_req *req, struct handle *h)
{
	struct held_line *l = line_of(h);

	if (!has_line(l) || is_busy(l, req))
		return false;
	/* The reader would take the old text for the result of its command. */
	if (syntax_of(h) == LINE_COMMAND && req->in.op == FS_READ) {
		fs_refuse_handle(req, -EINVAL, h,
				 "the last command has not taken effect: end it with a newline");
		return true;
	}
	if (syntax_of(h) != LINE_OPTIONS)
		return false;
	/* One thread may keep reading while another one changes the options. */
	if (!l->unique && h->last_reader && caller_thread(req->caller.pid) != l->state.writer.tid)
		return false;
	if (fs_req_keep(req))
		fs_reply_err(req, -ENOMEM);
	else
		apply(l, req, 0);
	return true;
}

bool held_line_fsync(struct fs_req *req, struct handle *h)
{
	if (repeat_reply(line_of(h), req))
		return true;
	if (!has_line(line_of(h)) || is_busy(line_of(h), req))
		return false;
	apply(line_of(h), req, O_SYNC);
	return true;
}

/* The file's st_ino, or 0 if it is unknown. */
static uint64_t inode_of(const struct held_line *l)
{
	struct where w;

	if (!node_find(l->fs, l->state.ino, &w) ||
	    (w.kind == NODE_TRANSACTION_CONTROL && !w.transaction))
		return 0;
	return node_ino(&w);
}

/* FLUSH comes for every descriptor, including those that a shell duplicates for one command. If it
 * may not be the last one, the line waits for RELEASE, which cannot return an error. */
bool held_line_flush(struct fs_req *req, struct handle *h)
{
	struct held_line *l = line_of(h);
	struct closer c;

	if (repeat_reply(l, req))
		return true;
	/* The shutdown has discarded the line. */
	if (l && l->fs->ends && l->state.is_torn) {
		fs_reply_err(req, -ENOTCONN);
		return true;
	}
	if (!has_line(l) || is_busy(l, req))
		return false;
	if (l->unique) {
		apply(l, req, 0); /* a retry */
		return true;
	}
	c = closer_of(req, h, l->state.writer.tgid, req->in.owner == l->state.owner, inode_of(l));
	if (!c.is_writer && !c.is_opener)
		return false;
	if (c.how == SESSION_CLOSE_KILLED && c.is_writer) {
		held_line_discard(l->fs, h, "its writer was killed or has failed");
		return false;
	}
	l->state.needs_newline |= c.how == SESSION_CLOSE_KILLED ||
				  (c.how == SESSION_CLOSE_HIDDEN && syntax_of(h) != LINE_COMMAND);
	l->state.has_writer_closed |= c.is_writer && c.how == SESSION_CLOSE_LAST;
	save(l);
	if (c.how != SESSION_CLOSE_DUPLICATE && l->state.needs_newline)
		fs_refuse_handle(req, -EINVAL, h,
				 "the last line is not applied, because the broker cannot tell "
				 "whether its writer has finished: end it with a newline");
	else if (c.how == SESSION_CLOSE_LAST && c.is_opener && l->state.has_writer_closed)
		apply(l, req, 0);
	else
		return false;
	return true;
}

bool held_line_release(struct fs_req *req, struct handle *h)
{
	struct held_line *l = line_of(h);

	if (!has_line(l))
		return false;
	if (l->state.needs_newline || is_busy(l, req)) {
		held_line_discard(l->fs, h, "it may be incomplete");
		return false;
	}
	/* A link's command can wait for a process that uses the mount. */
	if (!l->is_awaited && syntax_of(h) == LINE_COMMAND && h->kind != NODE_LINK_CONTROL) {
		l->is_awaited = true;
		l->fs->released.cnt++;
	}
	apply(l, req, 0);
	return true;
}

bool held_line_delays(struct fs_req *req)
{
	struct fs *fs = req->fs;

	LIST_FOREACH_ENTRY(const struct held_line, l, &fs->held_lines, link) {
		if (l->is_awaited && l->state.writer.uid == req->caller.uid &&
		    can_write_pieces(req)) {
			fs_redo_later(req, &fs->released.waits);
			return true;
		}
	}
	return false;
}
