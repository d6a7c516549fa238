/*
 * The unterminated last line of a topic's file; see last_line.h.
 */
#include "fusefs/write/last_line.h"

#include "fusefs/restart/relay.h"
#include "fusefs/transactions/transaction_guard.h"
#include "fusefs/write/closer.h"
#include "fusefs/write/produce.h"
#include "lib/base/log.h"

#include <stdio.h>

#define DISCARDED_TEXT "an incomplete record (%zu bytes) is discarded, because %s"

static bool takes_lines(const struct handle *h)
{
	return h->can_write && node_appends(h->kind) && h->view.what != VIEW_VALUE &&
	       (h->kind != NODE_DATA ||
		(h->view.format != VIEW_MSG && h->view.format != VIEW_BATCH));
}

static bool has_line(const struct handle *h)
{
	return h->ops->produces ? producer_of(h)->tail.len : h->marks.is_forwarded;
}

void last_line_open(struct fs_req *req, struct handle *h)
{
	const int32_t tid = req->caller.pid;

	/* Only /proc knows the process of another thread than the main one. That lookup would slow
	 * down every open, so it waits until there is an unterminated line. */
	if (takes_lines(h))
		h->opener = tid > 0 && !session_is_thread_of(tid, tid) ? tid : handle_tgid(h, tid);
}

void last_line_write(struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	struct write_marks *m = &h->marks;
	bool is_same_line;
	int32_t writer;

	if (h->mode == READ_NEW_VALUE) {
		m->is_unhandled = true;
		m->is_flushed = false;
	}
	if (!takes_lines(h) || !wr->len)
		return;
	m->is_unhandled = h->ops->produces && has_line(h);
	m->is_flushed = false;
	if (wr->data[wr->len - 1] == '\n') {
		m->is_forwarded = false;
		return;
	}
	/* The other mount watches the processes of a guest. */
	writer = h->is_guests ? 0 : handle_tgid(h, req->caller.pid);
	if (!m->writer && writer && !h->is_thin)
		h->opener = h->opener == h->tid ? writer : session_tgid(h->opener);
	is_same_line = has_line(h) && !memchr(wr->data, '\n', wr->len);
	m->is_shared = is_same_line && (m->is_shared || m->writer != writer);
	m->is_doubtful = is_same_line && m->is_doubtful;
	m->is_forwarded = h->ops == &remote_file_ops;
	m->writer = writer;
}

void last_line_discard(struct fs *fs, struct handle *h, const char *cause)
{
	char text[200];

	if (!has_line(h))
		return;
	if (!cause) {
		PRE(h->ops->produces && !h->transaction);
		produce_clear_tail(producer_of(h));
		return;
	}
	if (h->ops->produces) {
		struct producer *pr = producer_of(h);

		snprintf(text, sizeof(text), DISCARDED_TEXT, pr->tail.len, cause);
		produce_clear_tail(pr);
		pr->tail_err = 0;
		/* Processes that build one line together will also finish it together. */
		if (h->marks.is_shared)
			refused_expect(h, MIND_REPEAT | MIND_WITHIN, text);
		relay_put_line(fs, h, 0, true);
	} else {
		snprintf(text, sizeof(text),
			 "the transaction has an incomplete line and cannot commit, because %s",
			 cause);
		h->marks.is_forwarded = false;
		h->marks.is_doubtful = true;
	}
	transaction_guard_lose(fs, h, -ECONNABORTED);
	fs_note(fs, -ECONNABORTED, &(struct be_caller){ .uid = h->uid }, h, text);
}

bool last_line_flush(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	struct closer c;

	if (!takes_lines(h) || !has_line(h))
		return false;
	c = closer_of(req, h, h->marks.writer, false, 0);
	if (c.how == SESSION_CLOSE_KILLED && c.is_writer) {
		last_line_discard(fs, h, "its writer was killed or has failed");
		return false;
	}
	/* A broker that is stopping may never see the RELEASE. A thin client keeps its line. */
	h->marks.is_doubtful |= c.how == SESSION_CLOSE_KILLED || (fs->ends && !h->is_thin);
	h->marks.is_flushed = true;
	relay_put_marks(fs, h);
	if (!h->marks.is_doubtful && !h->marks.is_unhandled)
		return false;
	fs_reply_err(req, -ECONNABORTED);
	return true;
}

void last_line_release(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;

	if (h->is_guests && req->in.flags & FS_RELEASE_CUT)
		last_line_discard(fs, h, "its writer was killed, or its mount was lost");
	else if (h->marks.is_unhandled)
		last_line_discard(fs, h, "the write that continued it has failed");
	else if (h->marks.is_doubtful)
		last_line_discard(fs, h,
				  fs->ends ? "the broker is shutting down"
					   : "the process that opened the file was killed or has "
					     "failed");
}

void last_line_report_stop(const struct handle *h)
{
	char path[600];

	if (!h->ops->produces || !has_line(h))
		return;
	handle_path(h, path, sizeof(path));
	LOG_AT(LOG_WARN, path, 0, DISCARDED_TEXT, producer_of(h)->tail.len,
	       "the broker is shutting down");
}
