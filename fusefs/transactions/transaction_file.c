#include "fusefs/transactions/transaction_file.h"

#include "fusefs/forward/guest.h"
#include "fusefs/read/text.h"
#include "fusefs/restart/relay.h"
#include "fusefs/transactions/transaction_guard.h"
#include "fusefs/write/produce.h"
#include "shared/backend/backend_transactions.h"

#include "lib/base/duration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

bool transaction_file_find(struct where *w)
{
	switch (w->kind) {
	case NODE_TRANSACTION_DATA:
		w->kind = NODE_DATA;
		return w->transaction;
	case NODE_TRANSACTION_KEY:
		w->kind = NODE_KEY;
		return w->transaction;
	case NODE_TRANSACTION_CONTROL:
	case NODE_TRANSACTION_STATE:
	case NODE_TRANSACTION_GROUP:
		return w->transaction;
	default:
		return true;
	}
}

/* Reads the session that a guest's OPEN continues from the previous coordinator, if any. */
static bool get_session(const struct fs *fs, uint64_t *ret, uint64_t *ret_turn)
{
	const struct word state = fs->request->in.data;

	if (state.len < 16)
		return false;
	*ret = le64_load(state.text);
	*ret_turn = le64_load(state.text + 8);
	return *ret;
}

static int transaction_file_open(struct fs *fs, struct handle *h, const struct where *w,
				 struct be_caller *c, struct be_why *why)
{
	uint64_t session, turn;
	int r;

	if (!h->can_write || (h->kind == NODE_TRANSACTION_CONTROL && !h->can_read)) {
		h->transaction = w->transaction;
		transaction_ref(h->transaction);
		return 0;
	}
	c->tgid = handle_tgid(h, c->pid);
	h->is_resumed = transaction_file_is_owner(h) && get_session(fs, &session, &turn);
	r = h->is_resumed ? be_txn_resume(fs->host, w->transaction->name, session, turn, c->tgid,
					  &h->transaction)
			  : be_txn_open(w->transaction, c, transaction_file_is_owner(h),
					&h->transaction, why);
	if (!r)
		list_put(&h->transaction->files, &h->of_transaction);
	return r;
}

static int wait_for_shard(void *ctx, struct completion *token)
{
	const struct fs *fs = ctx;

	return be_txn_wait(fs->host, guest_shard(fs), token);
}

static void transaction_file_redo(struct fs_req *req)
{
	fs_redo_after(req, wait_for_shard, req->fs);
}

static void transaction_file_close(struct fs *fs, struct handle *h)
{
	if (!h->transaction)
		return;
	if (transaction_file_is_owner(h))
		be_txn_end(h->transaction);
	list_remove(&h->of_transaction);
	be_txn_unref(h->transaction);
	h->transaction = NULL;
}

/* ---- State for the next process ---- */

struct transaction_file {
	uint64_t session, turn;
	uint64_t unique; /* the request id of the commit; 0: none */
	struct be_commit commit;
	int32_t tgid;
	uint32_t name_len; /* of the transactional id, which follows */
};

struct transaction_control {
	struct text text;		/* first: see text.h */
	struct transaction_file redone; /* of the previous process; otherwise zero */
};

/* Saves the session of `control`. If c is set, also saves the commit that request `unique` is about
 * to make. */
static void transaction_file_put(struct fs *fs, const struct handle *h, const struct be_commit *c,
				 uint64_t unique)
{
	const char *name = h->transaction->name;
	struct transaction_file f = { .session = h->transaction->session,
				      .turn = h->transaction->turn,
				      .unique = unique,
				      .tgid = h->transaction->tgid,
				      .name_len = (uint32_t)strcspn(name, "@") };

	if (!fs->relay || !transaction_file_is_owner(h))
		return;
	if (c)
		f.commit = *c;
	relay_put_bytes(
		fs, h,
		(struct iovec[]){ { &f, sizeof(f) }, { (void *)(uintptr_t)name, f.name_len } }, 2);
}

void transaction_file_lost(struct handle *h, const struct buf *saved)
{
	static const char dir[] = "transactions/";

	if (h->path || h->kind < NODE_TRANSACTION_CONTROL || h->kind > NODE_TRANSACTION_KEY)
		return;
	/* Only a forwarded file has saved its path. */
	if (saved->len > strlen(dir) && !saved->data[saved->len - 1] &&
	    !memcmp(saved->data, dir, strlen(dir)))
		h->path = strdup((const char *)saved->data);
}

/* Only the `control` that owns a session survives a restart. */
static int resume_session(struct fs *fs, struct handle *h, const struct buf *saved,
			  struct transaction_file *f)
{
	char name[TOPIC_NAME_MAX + 1], path[sizeof(name) + 30];
	int r;

	if (!transaction_file_is_owner(h) || !saved->len)
		return -ESTALE;
	memcpy(f, saved->data, sizeof(*f));
	snprintf(name, sizeof(name), "%.*s", (int)f->name_len,
		 (const char *)saved->data + sizeof(*f));
	snprintf(path, sizeof(path), "transactions/%s/control", name);
	h->path = strdup(path);
	r = be_txn_resume(fs->host, name, f->session, f->turn, f->tgid, &h->transaction);
	if (!r)
		list_put(&h->transaction->files, &h->of_transaction);
	return r;
}

/* ---- Commands ---- */

enum command { COMMAND_BEGIN, COMMAND_COMMIT, COMMAND_ABORT };

static bool is_begin_option(const char *option, long long *timeout_ms)
{
	static const char name[] = "timeout.ms=";
	int64_t ms;
	char rest;

	if (!strncmp(option, name, strlen(name)) && !duration_parse(option + strlen(name), &ms)) {
		*timeout_ms = ms;
		return ms > 0;
	}
	return sscanf(option, "timeout.ms=%18lld%c", timeout_ms, &rest) == 1 && *timeout_ms > 0;
}

static int parse(const char *data, size_t len, enum command *ret, int64_t *ret_timeout_ms,
		 struct be_why *why)
{
	static const char *const words[] = { "begin", "commit", "abort" };
	char text[80], word[16], option[64], rest;
	long long ms = 0;
	int n = -1;

	if (len < sizeof(text)) {
		memcpy(text, data, len);
		text[len] = '\0';
		n = sscanf(text, "%15s %63s %c", word, option, &rest);
	}
	if (n == 2 && !strcmp(word, "begin") && is_begin_option(option, &ms))
		n--;
	for (unsigned i = 0; n == 1 && i < ARRAY_CNT(words); i++) {
		if (strcmp(word, words[i]) != 0)
			continue;
		*ret = (enum command)i;
		*ret_timeout_ms = ms;
		return 0;
	}
	return why_fail(why, -EINVAL,
			"expected one command per write: begin [timeout.ms=N], commit or abort");
}

/* Discards incomplete lines, so that they do not leak into the next transaction. */
static void drop_tails(struct be_transaction *t)
{
	LIST_FOREACH_ENTRY(struct handle, h, &t->files, of_transaction) {
		if (!h->ops->produces)
			continue;
		produce_clear_tail(producer_of(h));
		producer_of(h)->tail_err = 0;
		refused_forget(h);
	}
}

/* Adds incomplete last lines to the transaction, because the RELEASE of a closed file may arrive
 * after the commit. An incomplete batch is rejected. */
static int end_tails(struct fs *fs, struct be_transaction *t, struct be_why *why)
{
	LIST_FOREACH_ENTRY(struct handle, h, &t->files, of_transaction) {
		int r;

		if (!h->ops->produces)
			continue;
		r = h->view.format == VIEW_BATCH ? produce_close_tail(fs, h, why)
						 : produce_end_tail(fs, h, why);
		if (r && r != -EAGAIN && r != -EINPROGRESS)
			transaction_guard_lose(fs, h, r);
		if (r)
			return r;
	}
	return 0;
}

static void reply(struct fs_req *req, const struct handle *h, size_t len, int r,
		  const struct be_why *why)
{
	if (r == -EAGAIN)
		fs_redo(req);
	else if (r == -EINPROGRESS)
		transaction_file_redo(req);
	else if (r)
		fs_refuse_handle(req, r, h, "%s", *why->text ? why->text : "refused");
	else
		fs_reply_value(req, len);
}

/* If this commit is a replay from the previous process, replies with its outcome and returns
 * true. */
static bool is_redone(struct fs_req *req, struct handle *h, size_t len)
{
	struct fs *fs = req->fs;
	const struct transaction_control *control = h->priv;
	const struct transaction_file *f = &control->redone;
	struct be_why why = {
		.text = "the transaction was aborted because the broker restarted before the commit"
	};

	if (!f->unique || f->unique != relay_unique(fs, NULL))
		return false;
	reply(req, h, len,
	      be_txn_was_committed(fs->host, h->transaction, &f->commit) ? 0 : -ECONNABORTED, &why);
	return true;
}

/* Whether the previous coordinator already committed this transaction. */
static bool was_committed(struct fs *fs, const struct handle *h)
{
	const struct be_commit c = { .session = h->transaction->session,
				     .turn = h->transaction->turn,
				     .number = 1 };

	return h->is_resumed && c.turn && be_txn_was_committed(fs->host, h->transaction, &c);
}

static void commit(struct fs_req *req, struct handle *h, size_t len)
{
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct be_commit c;
	struct parked *p;
	struct completion *token;
	int r;

	if (is_redone(req, h, len))
		return;
	if (was_committed(fs, h)) {
		fs_reply_value(req, len);
		return;
	}
	r = be_txn_check(h->transaction, &why);
	if (!r)
		r = end_tails(fs, h->transaction, &why);
	if (!r)
		r = be_txn_prepare(fs_reading(req, true), h->transaction, &c, &why);
	if (r) {
		reply(req, h, len, r, &why);
		return;
	}
	p = park(fs, req, PARK_CHANGE, h);
	if (!p)
		return;
	token = &p->done;
	transaction_file_put(fs, h, &c, relay_unique(fs, NULL));
	r = be_txn_commit(h->transaction, &c, token, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, token, r, &why);
}

/* The session may have moved to a new coordinator, where its transaction is still open. */
static void confirm_abort(struct fs *fs, struct fs_req *req, struct handle *h,
			  const struct file_write *wr)
{
	static const struct be_why unknown = { .text = "the coordinator cannot confirm the abort" };
	struct parked *p = park(fs, req, PARK_CHANGE, h);
	int r;

	if (!p)
		return;
	r = be_txn_confirm(h->transaction, &p->done);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &unknown);
}

static void command(struct fs *fs, struct fs_req *req, struct handle *h,
		    const struct file_write *wr)
{
	struct be_why why = { 0 };
	struct be_caller caller;
	int64_t timeout_ms;
	enum command what;
	int r = parse(wr->data, wr->len, &what, &timeout_ms, &why);

	fs_caller(req, &caller);
	caller.tgid = handle_tgid(h, caller.pid);
	if (!r && what != COMMAND_ABORT && !transaction_file_is_owner(h))
		r = why_fail(
			&why, -EPERM,
			"write this command to the read-write file descriptor that started the "
			"session");
	if (r) {
		reply(req, h, wr->len, r, &why);
		return;
	}
	switch (what) {
	case COMMAND_COMMIT:
		commit(req, h, wr->len);
		return;
	case COMMAND_BEGIN:
		r = be_txn_begin(h->transaction, timeout_ms, &why);
		if (!r)
			transaction_guard_begin(fs, h);
		break;
	case COMMAND_ABORT:
		r = be_txn_abort(h->transaction, &caller, !transaction_file_is_owner(h), &why);
		break;
	}
	if (!r) {
		drop_tails(h->transaction);
		h->is_resumed = false;
	}
	transaction_file_put(fs, h, NULL, 0);
	if (!r && !transaction_file_is_owner(h))
		confirm_abort(fs, req, h, wr);
	else
		reply(req, h, wr->len, r, &why);
}

int transaction_file_text(struct fs *fs, const struct where *w, struct buf *out)
{
	/* Requests that need the text are forwarded to the coordinator. */
	if (remote_has_transactions(fs))
		return 0;
	if (w->kind == NODE_TRANSACTION_STATE)
		return be_txn_text(w->transaction, out);
	if (w->kind == NODE_TRANSACTION_CONTROL)
		buf_printf(out, "%llu\n", (unsigned long long)w->transaction->current);
	return buf_err(out);
}

/* ---- Tables of operations ---- */

static int open_text(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	int r = transaction_file_open(fs, h, w, c, why);

	return r ? r : text_open(rc, fs, h, w, c, why);
}

static int open_state(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		      struct be_caller *c, struct be_why *why)
{
	return be_txn_settle(w->transaction) ?: open_text(rc, fs, h, w, c, why);
}

static void close_text(struct fs *fs, struct handle *h)
{
	text_close(fs, h);
	transaction_file_close(fs, h);
}

static int open_control(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
			struct be_caller *c, struct be_why *why)
{
	h->priv = calloc(1, sizeof(struct transaction_control));
	return h->priv ? open_text(rc, fs, h, w, c, why) : -ENOMEM;
}

static void save_control(struct fs *fs, const struct handle *h)
{
	text_put(fs, h);
	transaction_file_put(fs, h, NULL, 0);
}

static int resume_control(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct transaction_control *control = calloc(1, sizeof(*control));
	int r;

	if (!control)
		return -ENOMEM;
	h->priv = control;
	r = resume_session(fs, h, &saved->bytes, &control->redone);
	return r ? r : text_resume(fs, h, saved);
}

static void write_offsets(struct fs *fs, struct fs_req *req, struct handle *h,
			  const struct file_write *wr)
{
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	fs_caller(req, &c);
	r = be_txn_offsets(fs_reading(req, true), h->transaction, h->group, &c, wr->data, wr->len,
			   &why);
	reply(req, h, wr->len, r, &why);
}

static int open_data(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	int r = transaction_file_open(fs, h, w, c, why);

	return r ? r : produce_open(rc, fs, h, w, c, why);
}

static void write_data(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	struct be_why why = { 0 };
	int r = be_txn_check(h->transaction, &why);

	if (r)
		reply(req, h, wr->len, r, &why);
	else
		produce_write(fs, req, h, wr);
}

static void close_data(struct fs *fs, struct handle *h)
{
	produce_close(fs, h);
	transaction_file_close(fs, h);
}

const struct file_ops transaction_control_ops = {
	.open = open_control,
	.retry_open = transaction_file_redo,
	.release = close_text,
	.bytes = text_bytes,
	.read = text_read,
	.write = command,
	.save = save_control,
	.restore = resume_control,
};

const struct file_ops transaction_state_ops = {
	.open = open_state,
	.retry_open = transaction_file_redo,
	.release = close_text,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
};

const struct file_ops transaction_offsets_ops = {
	.open = open_text,
	.retry_open = transaction_file_redo,
	.release = close_text,
	.bytes = text_bytes,
	.read = text_read,
	.write = write_offsets,
	.save = text_put,
};

const struct file_ops transaction_data_ops = {
	.produces = true,
	.open = open_data,
	.flush = produce_flush,
	.drain = produce_close_tail,
	.release = close_data,
	.bytes = produce_bytes,
	.write = write_data,
	.fsync = produce_fsync,
	.synced = produce_on_done,
	.retry_open = transaction_file_redo,
};
