/*
 * Writing (docs/reference/posix.md): what one write() becomes.
 *
 *   lines  complete lines, the kept tail before them, are one batch; the rest is kept as the tail
 *   json   the same, each line an object; in `all` one batch for each partition: batch.c
 *   msg    the write is the record
 *   batch  Kafka's record batches; the begin of one is kept as the tail, and is never a record
 *
 * A write is stored whole or refused whole. After a refusal the kept tail is as before, since
 * callers repeat. What is remembered of a write that can never be stored as it is: refused.c.
 */
#include "fusefs/write/produce.h"

#include "fusefs/file_memory.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/permission/permission.h"
#include "fusefs/restart/relay.h"
#include "fusefs/write/close_sync.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/rdwr.h"
#include "shared/backend/backend_transactions.h"

#include "lib/base/fund.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* One round may open this many logs for a write. */
#define WIDE_CNT 256U

static int producer_new(struct handle *h)
{
	h->priv = calloc(1, sizeof(struct producer));
	return h->priv ? 0 : -ENOMEM;
}

int produce_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		 struct be_caller *c, struct be_why *why)
{
	int64_t delay_ms;
	int r = h->kind == NODE_DELAY ? batch_check_delay(h, &delay_ms, why) : 0;

	if (r)
		return r;
	if (rdwr_open(h) || producer_new(h))
		return -ENOMEM;
	/* Any other error of the log is reported by the first write. */
	if (handle_open_part(rc, h, why) == -EAGAIN)
		return -EAGAIN;
	if (h->can_read)
		h->mode = READ_ANSWERS;
	return 0;
}

static int produce_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	int r;

	if (rdwr_resume(h, saved->record->has_answers) || producer_new(h))
		return -ENOMEM;
	producer_of(h)->is_inherited = true;
	close_sync_resume(h, &saved->opener);
	r = relay_get_line(fs->relay, h, false);
	return r ? r : handle_resume_part(h);
}

void produce_close(struct fs *fs, struct handle *h)
{
	struct producer *pr = h->priv;

	if (!pr)
		return;
	buf_fini(&pr->tail);
	buf_fini(&pr->old_tail);
	buf_fini(&pr->written);
	free(pr->old_refused.why);
	refused_forget(h);
	free(pr);
}

/* Who only reads may ask for a sync, too. */
static bool has_tail(const struct handle *h)
{
	return h->ops->produces && producer_of(h)->tail.len;
}

struct be_partition *produce_open_part(struct fs *fs, struct handle *h, uint32_t number,
				       struct be_why *why, int *ret_err)
{
	struct be_partition *p = h->topic->parts[number];

	*ret_err = key_check_open_file(h, why) ?: part_open_to_append(p, why);
	if (*ret_err)
		return NULL;
	return p;
}

/* Whether what is written here are lines, which have no keys. */
static bool takes_lines(const struct handle *h)
{
	return h->kind == NODE_DATA && h->view.format == VIEW_LINES && !h->key;
}

/* Whether other brokers have a say in what is appended: then a write waits for them. */
static bool shares(const struct handle *h)
{
	return part_is_replicated(h->part ?: h->topic->parts[0]);
}

void produce_has_written(struct handle *h, const struct be_partition *p)
{
	close_sync_note_part(h, p);
	if (h->ops->produces && shares(h))
		buf_put(&producer_of(h)->written, &p->number, sizeof(p->number));
}

static int append_lines(struct fs *fs, struct handle *h, struct be_partition *p,
			const struct iovec *iov, int iov_cnt, size_t len, uint32_t cnt,
			struct be_why *why)
{
	bool answers = h->mode == READ_ANSWERS;
	const struct part_payload what = { .cnt = cnt,
					   .lines = iov,
					   .piece_cnt = iov_cnt,
					   .len = len,
					   .may_defer = !answers && !producer_of(h)->at_once };
	struct part_appended done;
	int r;

	if (h->transaction)
		return be_txn_append_lines(h->transaction, p, iov, iov_cnt, cnt, why);
	r = relay_append(fs, p, &what, NULL, &done, why);
	if (r)
		return r;
	produce_has_written(h, p);
	for (uint32_t i = 0; answers && i < cnt; i++)
		rdwr_answer(h, p, &done, i, RECORD_NO_TIMESTAMP);
	return 0;
}

/* tail + data[0..len) are cnt complete lines (the last newline may be missing for json and keys).
 */
static int append_text(struct fs *fs, struct handle *h, const char *data, size_t len, uint32_t cnt,
		       struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct iovec iov[2] = { { pr->tail.data, pr->tail.len }, { (void *)data, len } };
	bool joins = pr->tail.len > 0;
	struct be_partition *p;
	struct buf joined;
	int r;

	if (takes_lines(h) && !is_conditional(h)) {
		r = produce_check_keyless(h->topic, why);
		if (r)
			return r;
		p = produce_open_part(
			fs, h,
			h->part ? h->part->number
				: relay_partition_next(fs, h->topic, pr->tail.len + len),
			why, &r);
		if (p)
			r = append_lines(fs, h, p, joins ? iov : iov + 1, joins ? 2 : 1,
					 pr->tail.len + len, cnt, why);
		if (!r)
			pr->line_cnt += cnt;
		relay_put_count(fs, h, pr->line_cnt);
		return r;
	}
	buf_init(&joined);
	if (joins) {
		buf_put(&joined, pr->tail.data, pr->tail.len);
		buf_put(&joined, data, len);
		data = (const char *)joined.data;
		len = joined.len;
	}
	r = buf_err(&joined);
	if (!r && h->kind == NODE_DELAY)
		r = batch_append_delayed(fs, h, data, len, cnt, why);
	else if (!r && produce_takes_keyed_lines(h))
		r = batch_append_keyed(fs, h, data, len, cnt, why);
	else if (!r && takes_lines(h))
		r = batch_append_lines(fs, h, data, len, cnt, why);
	else if (!r)
		r = batch_append_json(fs, h, data, len, cnt, why);
	buf_fini(&joined);
	if (!r)
		pr->line_cnt += cnt;
	relay_put_count(fs, h, pr->line_cnt);
	return r;
}

/* By key the key counts too. As JSON the record behind it is what counts, which is measured when it
 * is decoded; here only its spelling (escapes, base64, names of members) is bounded. */
size_t produce_line_max(const struct handle *h)
{
	size_t max = h->topic->max_message_bytes;

	if (produce_takes_keyed_lines(h))
		return max - MIN(produce_key(h).len, max);
	if (h->kind == NODE_DELAY)
		return max - MIN(BATCH_DELAY_HEADER_LEN, max);
	if (view_is_json(h->view.format))
		return MIN(8 * max + 64 * KIB, (size_t)MESSAGE_MAX_LIMIT);
	return max;
}

/* Whether a line, or the begin of one, is too long. */
static bool is_too_long(const struct handle *h, const char *data, size_t len, size_t complete)
{
	size_t max = produce_line_max(h), kept = producer_of(h)->tail.len, pos = 0;

	if (len - complete + (complete ? 0 : kept) > max)
		return true;
	if (kept + complete <= max)
		return false;
	while (pos < complete) {
		const char *nl = memchr(data + pos, '\n', complete - pos);
		size_t line = (size_t)(nl - (data + pos));

		if (kept + line > max)
			return true;
		kept = 0;
		pos += line + 1;
	}
	return false;
}

int produce_text(struct fs *fs, struct handle *h, const char *data, size_t len, struct be_why *why)
{
	const char *nl = memrchr(data, '\n', len);
	size_t complete = nl ? (size_t)(nl - data) + 1 : 0;
	struct buf *tail = &producer_of(h)->tail;
	int r = takes_lines(h) ? produce_check_keyless(h->topic, why) : 0;

	if (r)
		return r;
	if (is_too_long(h, data, len, complete))
		return -EMSGSIZE;
	if (buf_reserve(tail, len - complete)) {
		tail->err = 0;
		return -ENOMEM;
	}
	if (complete) {
		r = append_text(fs, h, data, complete, (uint32_t)hash_newline_cnt(data, complete),
				why);
		if (r)
			return r;
		produce_clear_tail(producer_of(h));
	}
	buf_put(tail, data + complete, len - complete);
	return buf_err(tail);
}

static enum part_until until_of(const struct handle *h)
{
	const struct be_topic *t = h->topic;

	/* The writer gets offsets, which a power loss must not give to other records. */
	if (h->mode == READ_ANSWERS && t->syncs && t->acks == BE_ACKS_ALL && !h->transaction)
		return PART_COMMITTED;
	if (!shares(h))
		return t->flush_messages ? PART_WRITTEN : PART_TAKEN;
	if (t->acks == BE_ACKS_ALL || parts_are_congested(t->all))
		return topic_write_level(t);
	return t->acks == BE_ACKS_0 ? PART_TAKEN : PART_WRITTEN;
}

/* The partitions of a handle: [first, end). */
static uint32_t parts_of(const struct handle *h, uint32_t *ret_end)
{
	*ret_end = h->part ? h->part->number + 1 : h->topic->part_cnt;
	return h->part ? h->part->number : 0;
}

static void wait_part(struct parked *p, struct be_partition *part)
{
	/* A transaction buffers its records, so any pending append is another writer's. */
	bool is_buffered = p->h->transaction && p->until != PART_STABLE;
	int r = part->is_open && !is_buffered ? part_wait(part, p->until, &p->done) : 0;

	if (r == -EINPROGRESS)
		p->pending++;
	else if (r)
		fs_sync_failed(p, r, NULL);
}

/* What was appended through this handle is made as safe as was asked for; the answer comes when all
 * of it is. A write whose partitions are known waits for no others: what they refuse is not its. */
static void wait_parked(struct fs *fs, struct parked *p, bool is_known)
{
	struct handle *h = p->h;
	uint32_t end, i = parts_of(h, &end);

	p->pending = 1;
	if (is_known) {
		const struct buf *written = &producer_of(h)->written;
		const uint32_t *parts = (void *)written->data;

		p->part_cnt = (unsigned)(written->len / sizeof(*parts));
		for (i = 0; i < p->part_cnt; i++)
			wait_part(p, h->topic->parts[parts[i]]);
	} else {
		for (; i < end; i++) {
			struct be_partition *part = h->topic->parts[i];

			if (!p->is_close || close_sync_awaits(h, part))
				wait_part(p, part);
		}
	}
	fs_on_done(fs, &p->done, 0, NULL);
}

static int check_memory(struct fs *fs, struct handle *h, struct word data, struct be_why *why)
{
	int r = file_memory_check_repeat(h, data, why) ?: file_memory_check_write(fs, h, data, why);

	if (!r || !data.len || h->view.format == VIEW_MSG || h->view.format == VIEW_BATCH)
		return r;
	if (has_tail(h) || data.text[data.len - 1] != '\n')
		file_memory_note_refusal(h, data);
	if (has_tail(h) && !is_conditional(h))
		producer_of(h)->tail_err = r;
	return r;
}

static int write_any(struct fs *fs, struct handle *h, const char *data, size_t len,
		     struct be_why *why)
{
	int r = check_memory(fs, h, (struct word){ data, len }, why);

	buf_reset(&producer_of(h)->written);
	if (r)
		return r;
	if (is_conditional(h))
		return conditional_write(fs, h, data, len, why);
	if (h->kind == NODE_DATA && h->view.format == VIEW_MSG)
		return batch_append_msg(fs, h, data, len, why);
	if (h->view.format == VIEW_BATCH)
		return batch_append_wire(fs, h, data, len, why);
	r = refused_write(fs, h, data, len, why);
	producer_of(h)->tail_err = has_tail(h) ? r : 0;
	if (producer_of(h)->tail_err && !producer_of(h)->refused.why)
		refused_keep_why(h, why);
	return r;
}

/* Whatever else is going to be needed after an append for its sync: memory, and the descriptions
 * that others owe to the partitions of this handle. */
static int prepare_sync(struct handle *h)
{
	uint32_t end, i = parts_of(h, &end);
	int r = fund_fill();

	for (; !r && i < end; i++)
		if (h->topic->parts[i]->is_open)
			r = part_describe(h->topic->parts[i]);
	return r;
}

static void keep_old(struct producer *pr)
{
	if (!pr->kept_len)
		buf_reset(&pr->old_tail);
	if (pr->tail.len > pr->kept_len)
		buf_put(&pr->old_tail, pr->tail.data + pr->kept_len, pr->tail.len - pr->kept_len);
	pr->kept_len = buf_err(&pr->old_tail) ? 0 : pr->tail.len;
	pr->old_line_cnt = pr->line_cnt;
	pr->old_left_cnt = pr->left_cnt;
	free(pr->old_refused.why);
	pr->old_refused = pr->refused;
	pr->old_refused.why = pr->refused.why ? strdup(pr->refused.why) : NULL;
}

void produce_on_done(struct handle *h, int err)
{
	struct producer *pr = producer_of(h);

	rdwr_on_answered(h, !err);
	/* Callers repeat what was refused. */
	if (!err || !shares(h) || buf_err(&pr->old_tail))
		return;
	produce_clear_tail(pr);
	buf_put(&pr->tail, pr->old_tail.data, pr->old_tail.len);
	if (pr->is_writing && pr->tail.len)
		pr->tail_err = err;
	pr->line_cnt = pr->old_line_cnt;
	pr->left_cnt = pr->old_left_cnt;
	free(pr->refused.why);
	pr->refused = pr->old_refused;
	pr->old_refused.why = NULL;
}

/*
 * Whether a request that is done again has done all, and its answer. What it has appended where
 * other brokers have a say may have gone with the process before: then it is done from the line
 * that it found, and by the same numbers, so that it comes once.
 */
static bool is_done(struct fs *fs, struct handle *h, int *ret_answer)
{
	if (!relay_has_written(fs, h, ret_answer))
		return false;
	if (!*ret_answer && shares(h))
		*ret_answer = relay_get_line(fs->relay, h, true);
	else
		return true;
	return *ret_answer;
}

/* A write that the previous process has stored may be unsynced, in a log that is not open yet. */
static int open_logs(struct handle *h, struct be_why *why)
{
	uint32_t end, i = parts_of(h, &end);
	int r = 0;

	for (; !r && i < end; i++)
		r = part_open_now(READ_NOW, h->topic->parts[i], why);
	producer_of(h)->is_inherited = r;
	return r ? -EHOSTUNREACH : 0;
}

enum waiting_call { CALL_WRITE, CALL_FSYNC, CALL_CLOSE };

/* Stores a write, or the tail for an fsync, and then waits until everything is durable enough. The
 * request is parked first, so that nothing is stored if it cannot wait. */
static void write_and_wait(struct fs *fs, struct fs_req *req, struct handle *h, const char *data,
			   size_t len, enum waiting_call call, enum part_until until)
{
	const bool is_write = call == CALL_WRITE;
	const bool stores = is_write || (call == CALL_FSYNC && has_tail(h));
	struct parked *p = park(fs, req, PARK_SYNC, h);
	struct be_why why = { 0 };
	int r, before = 0;
	bool done = h->ops->produces && is_done(fs, h, &before);

	if (!p) {
		if (is_write && has_tail(h))
			producer_of(h)->tail_err = -ENOMEM;
		return;
	}
	if (call == CALL_CLOSE)
		fs_req_time_publish(req);
	p->size = len;
	p->is_write = is_write;
	p->is_close = call == CALL_CLOSE;
	p->until = until;
	p->checks_losses = !is_write && until == PART_STABLE && !h->transaction && shares(h);
	if (h->ops->produces && shares(h))
		keep_old(producer_of(h));
	/* An fsync that stores nothing may wait for disk space, but not for descriptors. */
	r = prepare_sync(h);
	if (r && !stores && r != -EMFILE && r != -ENFILE)
		r = fund_fill();
	if (!r && until == PART_STABLE && h->ops->produces && !shares(h) && !h->transaction &&
	    producer_of(h)->is_inherited)
		r = open_logs(h, &why);
	if (!r && done) {
		r = before ?: open_logs(h, &why);
	} else if (!r && stores) {
		producer_of(h)->at_once = until == PART_STABLE;
		producer_of(h)->waits = true;
		producer_of(h)->is_writing = is_write;
		r = is_write ? write_any(fs, h, data, len, &why) : produce_end_tail(fs, h, &why);
		producer_of(h)->at_once = producer_of(h)->waits = false;
		relay_put_line(fs, h, r, true);
	}
	if (!r) {
		wait_parked(fs, p,
			    is_write && !done && shares(h) && !h->transaction &&
				    !buf_err(&producer_of(h)->written));
		return;
	}
	if (is_write && has_tail(h))
		producer_of(h)->tail_err = r;
	unpark(fs, p);
	fs_refuse_handle(req, r, h, "%s",
			 *why.text  ? why.text
			 : is_write ? "the write was rejected"
			 : !stores  ? "the records cannot be synced now"
				    : "the last line was rejected");
}

bool produce_at_once(struct fs *fs, struct handle *h, const char *data, size_t len, int flags)
{
	const struct producer *pr = producer_of(h);
	struct be_why why;

	why.text[0] = 0;
	if (!h->ops->produces || shares(h) || !takes_lines(h) || is_conditional(h) ||
	    flags & (O_SYNC | O_DSYNC) || fs->ends || handle_is_gone(h) || pr->tail.len ||
	    pr->refused.minds || !len || data[len - 1] != '\n' ||
	    len > h->topic->max_message_bytes || len >= ATOMIC_WRITE_MAX)
		return false;
	if (h->starved_hash || permission_is_due(fs, h))
		return false;
	if (until_of(h) != PART_TAKEN ||
	    append_text(fs, h, data, len, (uint32_t)hash_newline_cnt(data, len), &why))
		return false;
	relay_put_answers(fs, h);
	fs->writes++;
	return true;
}

/* A write of many lines may need thousands of logs, so they are opened over several rounds. A retry
 * would forget what the previous process has already done for this write. */
static bool awaits_logs(struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	struct fs *fs = req->fs;
	int answer;

	return !h->part && view_is_json(h->view.format) && !shares(h) &&
	       h->topic->part_cnt > WIDE_CNT && hash_newline_cnt(wr->data, wr->len) > WIDE_CNT &&
	       !(fs->relay && fs->relay->again_cnt) && !relay_has_written(fs, h, &answer) &&
	       part_open_logs(fs_reading(req, false), h->topic);
}

void produce_write(struct fs *fs, struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	enum part_until until = until_of(h);
	struct be_why why = { 0 };
	int r;

	fs->writes++;
	h->marks.is_unhandled = false;
	producer_of(h)->appends = wr->flags & O_APPEND;
	if (handle_is_gone(h)) {
		fs_refuse_handle(req, -ESTALE, h, "the topic was deleted");
		return;
	}
	if (producer_of(h)->pending_cnt) {
		fs_refuse_handle(req, -EBUSY, h,
				 "the expected offset depends on a write that is still in flight");
		return;
	}
	if (is_conditional(h) ? conditional_needs_fetch(fs_reading(req, true), fs, h)
			      : awaits_logs(req, h, wr)) {
		fs_redo(req);
		return;
	}
	if (is_conditional(h))
		until = PART_COMMITTED;
	else if (h->view.format == VIEW_BATCH)
		until = batch_wire_until(h, wr->data, wr->len, until);
	if (wr->flags & (O_SYNC | O_DSYNC))
		until = PART_STABLE;
	if (until != PART_TAKEN) {
		write_and_wait(fs, req, h, wr->data, wr->len, CALL_WRITE, until);
		return;
	}
	if (!is_done(fs, h, &r)) {
		r = write_any(fs, h, wr->data, wr->len, &why);
		relay_put_line(fs, h, r, false);
		relay_put_answers(fs, h);
	}
	if (r)
		fs_refuse_handle(req, r, h, "%s", *why.text ? why.text : "the write was rejected");
	else
		fs_reply_value(req, wr->len);
}

static int refuse_piece(const struct handle *h, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text),
		 "the last batch is incomplete: its %zu bytes are discarded",
		 producer_of(h)->tail.len);
	return -EINVAL;
}

/* What a waiting tail would meet now. */
static int produce_check(struct fs *fs, struct handle *h, struct be_why *why)
{
	const struct producer *pr = producer_of(h);
	struct be_partition *p;
	int r;

	if (!has_tail(h))
		return 0;
	if (handle_is_gone(h)) {
		snprintf(why->text, sizeof(why->text), "the topic was deleted");
		return -ESTALE;
	}
	if (h->view.format == VIEW_BATCH)
		return refuse_piece(h, why);
	if (pr->tail_err)
		return pr->tail_err;
	r = view_is_json(h->view.format)
		    ? batch_check_json(fs, h, (const char *)pr->tail.data, pr->tail.len, why)
	    : takes_lines(h) ? produce_check_keyless(h->topic, why)
			     : 0;
	if (!r && !view_is_json(h->view.format))
		r = part_check_value(h->topic, pr->tail.data, pr->tail.len, why);
	if (r)
		return r;
	p = produce_open_part(fs, h, h->part ? h->part->number : 0, why, &r);
	return p ? part_check(p, why) : r;
}

int produce_end_tail(struct fs *fs, struct handle *h, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	int r;

	if (!has_tail(h) || h->view.format == VIEW_BATCH)
		return 0;
	if (handle_is_gone(h)) {
		snprintf(why->text, sizeof(why->text),
			 "the topic was deleted; an incomplete last line (%zu bytes) is discarded",
			 pr->tail.len);
		return -ESTALE;
	}
	r = append_text(fs, h, "\n", 1, 1, why);
	if (!r) {
		produce_clear_tail(pr);
		pr->tail_err = 0;
	} else if (produce_is_for_bytes(r)) {
		refused_tell(h, 0, 0, why);
	}
	return r;
}

/* Whoever was refused and did not repeat has given the line up: its begin is no record. */
int produce_close_tail(struct fs *fs, struct handle *h, struct be_why *why)
{
	const struct producer *pr = producer_of(h);
	int r;

	if (has_tail(h) && h->view.format == VIEW_BATCH)
		return refuse_piece(h, why);
	r = is_conditional(h) ? 0 : pr->tail_err;
	if (!r || handle_is_gone(h))
		r = produce_end_tail(fs, h, why);
	else
		snprintf(why->text, sizeof(why->text),
			 "the start of a line (%zu bytes) is discarded because the rest was "
			 "rejected%s%s",
			 pr->tail.len, pr->refused.why ? ": " : "",
			 pr->refused.why ? pr->refused.why : "");
	refused_forget(h);
	if (r || !h->marks.fails_close)
		return r;
	snprintf(why->text, sizeof(why->text), MARKS_LINE_MISSING_TEXT);
	return -EBADMSG;
}

void produce_fsync(struct fs *fs, struct fs_req *req, struct handle *h)
{
	if (handle_is_gone(h))
		fs_refuse_handle(req, -ESTALE, h, "the topic was deleted");
	else if (has_tail(h) && h->view.format != VIEW_BATCH &&
		 (producer_of(h)->tail_err || h->marks.is_unhandled))
		fs_refuse_handle(req, producer_of(h)->tail_err ?: -ECONNABORTED, h,
				 "the last line is incomplete, because the write that continued it "
				 "has failed: repeat that write, or reopen the file");
	else
		write_and_wait(fs, req, h, NULL, 0, CALL_FSYNC, PART_STABLE);
}

/* The last close writes the error to `errors`. */
void produce_flush(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct be_why why = { 0 };
	int r = produce_check(fs, h, &why);
	int err = -handle_errno(h, r) ?: h->marks.fails_close ? EBADMSG : 0;

	if (!err && close_sync_is_due(req, h))
		write_and_wait(fs, req, h, NULL, 0, CALL_CLOSE, PART_STABLE);
	else
		fs_reply_err(req, -err);
}

static void read_answers(struct file_read *rd)
{
	rdwr_read_answers(rd->req, rd->h, rd->size, rd->off);
	relay_put_answers(rd->fs, rd->h);
}

static bool has_answers(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	return rdwr_has_answers(h);
}

size_t produce_bytes(const struct handle *h)
{
	const struct producer *pr = producer_of(h);

	/* The relay has up to two more copies of the tail. */
	return pr->tail.cap + pr->old_tail.cap + 2 * pr->tail.len + pr->written.cap;
}

const struct file_ops produce_file_ops = {
	.produces = true,
	.open = produce_open,
	.flush = produce_flush,
	.drain = produce_close_tail,
	.release = produce_close,
	.bytes = produce_bytes,
	.write = produce_write,
	.fsync = produce_fsync,
	.synced = produce_on_done,
	.read = read_answers,
	.is_readable = has_answers,
	.restore = produce_resume,
};
