/*
 * keys/KEY/value, opened for writing. The open file is a private, initially empty regular file in
 * memory. fsync() and the last close() append its whole contents as one record, so a reader never
 * sees a part of a value. After any failure, the file stores nothing more.
 *
 * The kernel sends FLUSH for every descriptor, and does not wait for RELEASE. A FLUSH stores
 * the value if it is known to be the last one, so that close() can wait for the record and report
 * a failure. Otherwise RELEASE stores it, and later reads wait for that request.
 *
 * After O_EXCL, the file holds the key's claim (replication/append/part_claim.h) until its first
 * record is committed. That record is conditional, because the claim can be lost.
 *
 * The relay has a copy of the contents and of struct writer_state. A write names its position, so
 * replaying one is harmless.
 */
#include "fusefs/keys/key_writer.h"

#include "fusefs/file_memory.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_syntax.h"
#include "fusefs/restart/relay.h"
#include "fusefs/write/closer.h"
#include "lib/base/fund.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/base/utf8.h"
#include "replication/append/part_claim.h"
#include "shared/backend/backend_topics.h"

#include <stdlib.h>

/* The relay stores this struct. */
struct writer_state {
	uint64_t len;
	uint64_t stored_by; /* the request that has appended the last record, or 0 */
	uint64_t owner;	    /* the lock owner of the last write */
	int32_t writer;	    /* the process of the last write; 0: hidden */
	int32_t err;	    /* the failure after which nothing is stored */
	bool is_dirty;	    /* the contents must be stored, even if they are empty */
	bool has_writer_closed;
	bool is_synchronous; /* O_SYNC or O_DSYNC */
	bool is_unsaved;     /* the relay lacks some of the contents */
	bool is_creating;    /* after O_EXCL, nothing has been stored yet */
	bool has_created;    /* the last record was the first one after O_EXCL */
	bool has_closed;     /* any descriptor */
};

static_assert(sizeof(struct writer_state) == 40, "the layout of RELAY_VERSION");

struct key_writer {
	struct fs *fs;
	struct handle *h;
	struct writer_state s;
	struct buf contents;
	bool is_scattered; /* the contents are not just the writes since the last store, in order */
	bool is_sealed;
	struct json_progress json;
	uint64_t claim; /* its ID, or 0 */
	struct timer renewal;
	/* While RELEASE waits for the record. */
	struct list link; /* fs->closed_values */
	uint64_t number;  /* fs->closed_value_cnt */
	struct buf waits; /* u64: the tokens of the requests that wait for it */
};

static struct key_writer *writer_of(const struct handle *h)
{
	return h->priv;
}

static void save(struct fs *fs, const struct handle *h)
{
	struct key_writer *w = writer_of(h);

	w->s.len = w->contents.len;
	h->node->value.size = w->contents.len;
	h->node->output_size = 0;
	relay_put_count(fs, h, h->node->value_end);
	if (fs->relay)
		relay_put_bytes(fs, h, &(struct iovec){ &w->s, sizeof(w->s) }, 1);
}

/* ---- Claims ---- */

/* A failure only lets the claim expire. */
static void tell_leader(struct key_writer *w, enum claim_op op)
{
	const struct claim_request q = { op, w->claim, w->h->key->key, w->fs->be.timers->now_ms };
	struct be_why why;

	if (!w->fs->ends && !w->h->topic->deleted)
		part_claim(w->h->part, &q, NULL, &why);
}

static void renew_claim(struct timer *t)
{
	struct key_writer *w = CONTAINER_OF(t, struct key_writer, renewal);

	tell_leader(w, CLAIM_RENEW);
	timer_arm(w->fs->be.timers, t, w->fs->be.timers->now_ms + CLAIM_RENEW_MS);
}

static void drop_claim(struct key_writer *w)
{
	if (w->claim)
		tell_leader(w, CLAIM_DROP);
	w->claim = 0;
	timer_cancel(&w->renewal);
}

/* The next process gets the same ID from the kernel's OPEN request. `unique` is 0 for a socket. */
static uint64_t claim_id(const struct fs *fs, const struct handle *h, uint64_t unique)
{
	const uint64_t parts[] = { fs->keys.seed, unique ?: h->fh,
				   unique ? 0 : (uint64_t)be_now_ms(fs->host) };

	return hash_xxh3(parts, sizeof(parts)) % CLAIM_ID_MAX + 1;
}

void key_writer_resume_claim(struct handle *h, uint64_t claim)
{
	struct key_writer *w = writer_of(h);

	w->s.is_creating = true;
	w->claim = (claim - 1) % CLAIM_ID_MAX + 1;
	renew_claim(&w->renewal);
}

/* ---- Failures ---- */

/* Fails the request and the file. */
static void fail(struct fs_req *req, struct handle *h, int err, const char *text)
{
	writer_of(h)->s.err = err;
	drop_claim(writer_of(h));
	save(req->fs, h);
	fs_refuse_handle(req, err, h, "%s", *text ? text : "the value was rejected");
}

/* Returns true if the file has failed before, and so does the request. */
static bool repeats_failure(struct fs_req *req, struct handle *h)
{
	struct key_writer *w = writer_of(h);

	if (h->marks.is_unhandled && !w->s.err)
		w->s.err = -ECONNABORTED;
	if (w->s.err)
		fail(req, h, w->s.err,
		     "an earlier call on this open file has failed, or its writer was killed: "
		     "reopen the file, and write the whole value again");
	return w->s.err;
}

void key_writer_discard(struct fs *fs, struct handle *h, const char *cause)
{
	struct key_writer *w = writer_of(h);
	char text[200];

	if (w->s.err)
		return;
	w->s.err = -ECONNABORTED;
	/* A thin client that continues the file keeps its claim. */
	if (!cause)
		w->claim = 0;
	drop_claim(w);
	save(fs, h);
	if (!cause || !w->s.is_dirty)
		return;
	snprintf(text, sizeof(text), "the new value (%zu bytes) is discarded, because %s",
		 w->contents.len, cause);
	fs_note(fs, w->s.err, &(struct be_caller){ .uid = h->uid }, h, text);
	if (fs->ends)
		LOG_AT(LOG_WARN, h->topic->name, 0, "%s", text);
}

/* ---- Checking the contents ---- */

static struct record record_of(const struct key_dir *d, const void *value, uint32_t len)
{
	return (struct record){ .key = d->key.data,
				.key_len = (uint32_t)d->key.len,
				.value = value,
				.value_len = len,
				.timestamp_ms = RECORD_NO_TIMESTAMP,
				.offset = -1 };
}

static struct record contents_as_record(const struct handle *h)
{
	struct word value = word_of_buf(&writer_of(h)->contents);

	if (h->view.format == VIEW_LINES && value.len && value.text[value.len - 1] == '\n')
		value.len--;
	return record_of(h->key, value.text, (uint32_t)value.len);
}

static int check_text(const struct handle *h, struct word w, struct be_why *why)
{
	if (h->view.format != VIEW_LINES || !w.len ||
	    (!memchr(w.text, 0, w.len) && utf8_is_valid(w.text, w.len)))
		return 0;
	return why_fail(why, -EINVAL,
			"value takes only UTF-8 text without NUL bytes, because a read adds a "
			"newline: write binary data to value.msg");
}

/* Validates a JSON text once it is complete. A packed value does not show its end. */
static int check_schema(const struct handle *h, const struct file_write *wr, struct be_why *why)
{
	struct key_writer *w = writer_of(h);
	const struct record rec = contents_as_record(h);
	bool is_due = false;

	if (!h->topic->schema || !wr->len || wr->off != w->json.pos ||
	    wr->off + wr->len != w->contents.len || !*w->contents.data)
		return 0;
	w->json.pos += wr->len;
	for (size_t i = 0; i < wr->len && !is_due; i++)
		is_due = key_syntax_ends_json(&w->json, wr->data[i]);
	w->json.has_ended |= is_due;
	return is_due ? batch_check_value(h->topic, &rec, why) : 0;
}

/* Shells ignore close(), so a write fails if it shows that the value cannot be stored. */
static int check_write(const struct handle *h, const struct file_write *wr, struct be_why *why)
{
	const struct word text = key_syntax_trim((struct word){ wr->data, wr->len }, !wr->off);

	return check_text(h, text, why) ?: check_schema(h, wr, why) ?: part_check(h->part, why);
}

/* ---- Changing the contents ---- */

static int check_len(struct fs *fs, const struct handle *h, uint64_t len, struct be_why *why)
{
	const size_t record_max = h->topic->max_message_bytes;
	const size_t value_max = record_max - MIN(h->key->key.len, record_max);

	if (handle_is_gone(h))
		return why_fail(why, -ESTALE, "the topic was deleted");
	if (writer_of(h)->is_sealed)
		return why_fail(why, -ECONNABORTED,
				"the connection to the broker was lost after the value was stored: "
				"reopen the file");
	if (len > MIN(value_max + (h->view.format == VIEW_LINES), (size_t)MESSAGE_MAX_LIMIT))
		return why_fail(why, -EMSGSIZE,
				"this key's value is limited to %zu bytes by max.message.bytes",
				value_max);
	if (len > writer_of(h)->contents.cap && file_memory_refuses(fs, h->uid, len <= KIB))
		return why_fail(why, -ENOMEM, FILE_MEMORY_TEXT);
	return 0;
}

/* Puts the data at pos, after zeros if the file is shorter. Returns false if it has failed the
 * request. */
static bool change(struct fs_req *req, struct handle *h, uint64_t pos, struct word data)
{
	struct key_writer *w = writer_of(h);
	struct buf *b = &w->contents;
	const size_t old_len = b->len;
	const uint64_t end = pos + data.len;
	struct be_why why = { 0 };
	int r;

	if (repeats_failure(req, h))
		return false;
	r = check_len(req->fs, h, end, &why);
	if (!r && end > old_len && buf_reserve(b, end - old_len))
		r = why_fail(&why, -ENOMEM, "out of memory for the value");
	if (r) {
		fail(req, h, r, why.text);
		return false;
	}
	if (pos > old_len)
		buf_put_zero(b, pos - old_len);
	if (data.len)
		memcpy(b->data + pos, data.text, data.len);
	b->len = MAX(b->len, end);
	pos = MIN(pos, old_len);
	if (pos < end && relay_put_contents(req->fs, h, pos, b->data + pos, end - pos))
		w->s.is_unsaved = true;
	return true;
}

static void writer_write(struct fs *fs, struct fs_req *req, struct handle *h,
			 const struct file_write *wr)
{
	struct key_writer *w = writer_of(h);
	const bool continues = wr->off == w->contents.len;
	struct be_why why = { 0 };
	int r;

	fs->writes++;
	h->marks.is_unhandled = false;
	if (!change(req, h, wr->off, (struct word){ wr->data, wr->len }))
		return;
	if (!continues)
		w->json.pos = UINT64_MAX;
	r = check_write(h, wr, &why);
	if (r) {
		fail(req, h, r, why.text);
		return;
	}
	w->is_scattered |= !continues;
	w->s.is_dirty = true;
	w->s.is_synchronous |= !!(wr->flags & O_DSYNC);
	w->s.has_writer_closed = false;
	w->s.owner = req->in.owner;
	w->s.writer = handle_tgid(h, req->caller.pid);
	save(fs, h);
	fs_reply_value(req, wr->len);
}

bool key_writer_truncate(struct fs_req *req, struct handle *h, uint64_t len)
{
	struct key_writer *w = writer_of(h);

	if (len == w->contents.len && !w->is_sealed)
		return true;
	if (!change(req, h, len, (struct word){ 0 }))
		return false;
	/* A copy of a file that has only holes makes no write. */
	if (!w->s.owner)
		w->s.writer = handle_tgid(h, req->caller.pid);
	w->contents.len = len;
	w->json.pos = UINT64_MAX;
	w->s.is_dirty = w->is_scattered = true;
	save(req->fs, h);
	return true;
}

static void writer_read(struct file_read *rd)
{
	const struct buf *b = &writer_of(rd->h)->contents;
	const size_t len = rd->off < b->len ? MIN(b->len - (size_t)rd->off, rd->size) : 0;

	if (rd->flags & READ_MAPPED || writer_of(rd->h)->is_sealed)
		fs_refuse_handle(rd->req, -EPERM, rd->h,
				 "open the value read-only to map it, or to read it after a "
				 "failover");
	else
		fs_reply_buf(rd->req, len ? b->data + rd->off : NULL, len);
}

/* ---- Storing ---- */

/* Opens the partition, and checks whether it would accept the record now. */
static int check_record(const struct fs *fs, struct be_partition *p, const struct record *rec,
			struct be_why *why)
{
	/* The previous process has begun this append, so its checks have passed. */
	if (fs->relay && fs->relay->again_cnt)
		return part_open_to_append(p, why);
	return batch_check_size(rec, p->topic->max_message_bytes, why)
		       ?: batch_check_value(p->topic, rec, why)
		       ?: part_open_to_append(p, why)
		       ?: part_check(p, why);
}

static int check_contents(const struct fs *fs, const struct handle *h, struct be_why *why)
{
	const struct word contents = word_of_buf(&writer_of(h)->contents);
	const struct record rec = contents_as_record(h);

	if (handle_is_gone(h))
		return why_fail(why, -ESTALE, "the topic was deleted");
	return key_check_open_file(h, why)
		       ?: check_text(h, contents, why)
		       ?: check_record(fs, h->part, &rec, why);
}

/* Whether the previous process has appended the record for the request that is being replayed. */
static bool is_replay(const struct fs *fs, const struct handle *h)
{
	const uint64_t id = relay_unique(fs, NULL);

	return id && id == writer_of(h)->s.stored_by;
}

static int store(struct fs *fs, struct handle *h, struct be_why *why)
{
	const struct record rec = contents_as_record(h);
	struct key_writer *w = writer_of(h);
	const bool creates = w->s.is_creating || (w->s.has_created && is_replay(fs, h));
	const struct part_condition absent = { .writer = (uint32_t)h->fh, .is_by_key = true };
	struct part_appended done;
	int r;

	/* An append for a leader may have ended with that process, so a replay sends it again. */
	if (!w->s.is_dirty && !(is_replay(fs, h) && part_is_replicated(h->part)))
		return handle_is_gone(h) ? why_fail(why, -ESTALE, "the topic was deleted")
					 : part_open_to_append(h->part, why);
	r = check_contents(fs, h, why)
		    ?: relay_append(fs, h->part, PART_RECORDS(&rec, 1), creates ? &absent : NULL,
				    &done, why);
	if (r)
		return r;
	w->s.is_dirty = w->s.is_creating = false;
	w->s.has_created = creates;
	w->s.stored_by = relay_unique(fs, NULL);
	w->is_scattered = true;
	save(fs, h);
	return 0;
}

/* The request is parked first, so that nothing is stored if it cannot wait. */
static void store_and_wait(struct fs_req *req, struct handle *h, enum part_until until)
{
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct parked *p;
	int r;

	/* A retry would forget what the previous process has already done for this request. */
	if (writer_of(h)->s.is_creating && !(fs->relay && fs->relay->again_cnt) &&
	    !handle_is_gone(h) && !part_open_to_append(h->part, &why) &&
	    part_key_prepare(fs_reading(req, true), h->part, h->key->key, 0) == -EAGAIN) {
		fs_redo(req);
		return;
	}
	p = park(fs, req, PARK_SYNC, h);
	if (!p) {
		key_writer_discard(fs, h, "too many requests are waiting");
		return;
	}
	p->until = until;
	p->pending = 1;
	r = fund_fill() ?: store(fs, h, &why);
	if (r) {
		unpark(fs, p);
		fail(req, h, r, why.text);
		return;
	}
	r = part_wait(h->part, until, &p->done);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, NULL);
}

static void writer_synced(struct handle *h, int err)
{
	drop_claim(writer_of(h));
	if (!err)
		return;
	writer_of(h)->s.err = err;
	save(writer_of(h)->fs, h);
}

static void writer_fsync(struct fs *fs, struct fs_req *req, struct handle *h)
{
	if (!repeats_failure(req, h))
		store_and_wait(req, h, PART_STABLE);
}

/* ---- Closing ---- */

/* A shell opens the file, and closes it after its commands have. If /proc does not show the
 * descriptors, this may be the close after `printf ... >&3`. A plain client of the socket has only
 * one descriptor. */
static bool is_last_close(const struct fs_req *req, const struct writer_state *s, struct closer c)
{
	if (req->transport->origin == FROM_SOCKET && !caller_thin_mount(req->caller.pid))
		return true;
	return c.how == SESSION_CLOSE_LAST && c.is_opener && s->has_writer_closed;
}

static struct closer find_closer(struct fs_req *req, const struct handle *h)
{
	const struct where w = {
		.kind = h->kind, .topic = h->topic, .key = h->key, .node = h->node
	};
	const struct writer_state *s = &writer_of(h)->s;
	const bool has_owner = s->owner && s->owner == req->in.owner;

	/* Without the inode, only an exit is recognized, which saves reading all descriptors. */
	return closer_of(req, h, s->writer, has_owner,
			 s->is_dirty ? node_ino(&w) + h->node->value_end : 0);
}

static void writer_flush(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct writer_state *s = &writer_of(h)->s;
	const struct closer c = find_closer(req, h);
	const bool is_concerned = c.is_writer || c.is_opener;
	struct be_why why = { 0 };
	int r = 0;

	if (c.how == SESSION_CLOSE_KILLED)
		key_writer_discard(fs, h, "its writer was killed or has failed");
	else if (fs->ends)
		key_writer_discard(fs, h, "the broker is shutting down");
	if (c.how == SESSION_CLOSE_KILLED) {
		fs_reply_err(req, 0);
		return;
	}
	if (is_concerned && repeats_failure(req, h))
		return;
	s->has_writer_closed |= c.is_writer && c.how == SESSION_CLOSE_LAST;
	if (is_replay(fs, h) || (s->is_dirty && is_last_close(req, s, c))) {
		store_and_wait(req, h, s->is_synchronous ? PART_STABLE : PART_COMMITTED);
		return;
	}
	h->marks.is_flushed = s->has_closed = true;
	save(fs, h);
	/* RELEASE cannot report a failure, so this is the last chance. More bytes may follow. */
	if (s->is_dirty && is_concerned && c.how != SESSION_CLOSE_DUPLICATE)
		r = check_contents(fs, h, &why);
	if (r)
		fs_refuse_handle(req, r, h, "%s", why.text);
	else
		fs_reply_err(req, 0);
}

/* Whether the last close has a value to store. */
static bool is_complete(struct fs *fs, struct handle *h)
{
	const struct writer_state *s = &writer_of(h)->s;

	if (h->marks.is_unhandled)
		key_writer_discard(fs, h, "a write has failed");
	/* After an unmount, the kernel drops the RELEASE of a file that has been closed. */
	else if (fs->ends && !(fs->is_unmounted && h->marks.is_flushed))
		key_writer_discard(fs, h, "the broker is shutting down");
	/* A file whose open() was interrupted has had neither a write nor a close(). */
	return s->is_dirty && !s->err && (s->len || s->owner || s->has_closed);
}

/* Stores the value if no request can wait for it. */
static int writer_drain(struct fs *fs, struct handle *h, struct be_why *why)
{
	if (is_complete(fs, h) && writer_of(h)->s.is_creating && part_is_replicated(h->part))
		key_writer_discard(fs, h, "the mount cannot wait for the leader");
	return is_complete(fs, h) ? store(fs, h, why) : 0;
}

static void finish_release(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct fs_req *req = p->req;
	struct handle *h = p->h;
	struct buf waits = writer_of(h)->waits;

	writer_of(h)->waits = (struct buf){ 0 };
	writer_of(h)->s.err = err;
	if (err)
		fs_note(fs, handle_errno(h, err), &(struct be_caller){ .uid = h->uid }, h,
			why && *why->text ? why->text : "the value may not have been stored");
	unpark(fs, p);
	fs->release(fs, h);
	fs_reply_err(req, 0);
	for (size_t pos = 0; pos < waits.len; pos += sizeof(uint64_t))
		fs_on_done(fs, completion_of(le64_load(waits.data + pos)), 0, NULL);
	buf_fini(&waits);
}

bool key_writer_release(struct fs_req *req, struct handle *h)
{
	struct key_writer *w = writer_of(h);
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct parked *p;
	int r;

	if (fs->ends || !(is_replay(fs, h) || is_complete(fs, h)))
		return false;
	p = park(fs, req, PARK_OPEN, h);
	if (!p) {
		fs->release(fs, h);
		return true;
	}
	p->finish = finish_release;
	w->number = ++fs->closed_value_cnt;
	list_put(&fs->closed_values, &w->link);
	r = fund_fill() ?: store(fs, h, &why) ?: part_wait(h->part, PART_COMMITTED, &p->done);
	if (r != -EINPROGRESS)
		finish_release(fs, p, r, &why);
	return true;
}

static bool is_read_by(const struct handle *h, const struct where *w)
{
	const struct record_key key = h->key->key;

	if (w->kind != NODE_DATA || w->topic != h->topic)
		return false;
	return !w->key || w->key->is_partial ||
	       (w->key->key.len == key.len && !memcmp(w->key->key.data, key.data, key.len));
}

bool key_writer_delays(struct fs_req *req, const struct where *where)
{
	/* The values that are closed during the wait must not prolong it. */
	const uint64_t last = req->attempts.closed_value_cnt ?: req->fs->closed_value_cnt;

	LIST_FOREACH_ENTRY(struct key_writer, w, &req->fs->closed_values, link) {
		if (w->number <= last && !req->is_at_once && is_read_by(w->h, where)) {
			req->attempts.closed_value_cnt = last;
			fs_redo_later(req, &w->waits);
			return true;
		}
	}
	return false;
}

static void writer_release(struct fs *fs, struct handle *h)
{
	struct key_writer *w = writer_of(h);

	if (!w)
		return;
	drop_claim(w);
	list_remove(&w->link);
	buf_fini(&w->waits);
	buf_fini(&w->contents);
	free(w);
}

/* ---- Opening ---- */

int key_writer_check_open(const struct where *w, int flags, const char **ret_why)
{
	if (view_is_json(w->node->view.format))
		*ret_why = "write the value to value or value.msg, or append a whole record to "
			   "keys/KEY/all.json";
	else if (flags & O_APPEND || (!(flags & O_TRUNC) && w->node->value.size))
		*ret_why = "a value can only be replaced as a whole: use > or O_TRUNC, or append "
			   "to keys/KEY/all";
	else
		return 0;
	return -EPERM;
}

static int writer_new(struct fs *fs, struct handle *h)
{
	h->priv = calloc(1, sizeof(struct key_writer));
	if (!h->priv)
		return -ENOMEM;
	writer_of(h)->fs = fs;
	writer_of(h)->h = h;
	writer_of(h)->renewal.fire = renew_claim;
	list_init(&writer_of(h)->link);
	h->mode = READ_NEW_VALUE;
	h->part = key_dir_part(h->key, h->topic);
	return 0;
}

static int writer_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		       struct be_caller *c, struct be_why *why)
{
	h->opener = handle_tgid(h, c->pid);
	if (writer_new(fs, h))
		return -ENOMEM;
	writer_of(h)->s.is_dirty = fs->request->in.flags & (O_TRUNC | O_EXCL);
	writer_of(h)->s.is_creating = fs->request->in.flags & O_EXCL;
	/* key_writer_admit() reports any other error of the log. */
	return part_open(rc, h->part, why) == -EAGAIN ? -EAGAIN : 0;
}

int key_writer_admit(struct fs_req *req, struct handle *h, struct completion *token,
		     struct be_why *why)
{
	const struct thin_request *thin = caller_thin_mount(req->caller.pid);
	struct claim_request q = { .op = CLAIM_CHECK };
	struct key_writer *w = writer_of(h);

	/* The file was admitted on an earlier connection. */
	if (thin && thin->op == THIN_REOPEN)
		return 0;
	if (w->s.is_creating) {
		w->claim = claim_id(w->fs, h, relay_unique(w->fs, NULL));
		q = (struct claim_request){ CLAIM_TAKE, w->claim, h->key->key,
					    w->fs->be.timers->now_ms };
	}
	return part_open_to_append(h->part, why) ?: part_claim(h->part, &q, token, why);
}

static void writer_opened(struct fs *fs, const struct handle *h)
{
	if (writer_of(h)->claim)
		timer_arm(fs->be.timers, &writer_of(h)->renewal,
			  fs->be.timers->now_ms + CLAIM_RENEW_MS);
	save(fs, h);
}

static int writer_restore(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct key_writer *w;

	if (saved->bytes.len != sizeof(w->s))
		return -ENODATA;
	if (writer_new(fs, h))
		return -ENOMEM;
	w = writer_of(h);
	memcpy(&w->s, saved->bytes.data, sizeof(w->s));
	if (w->s.is_creating && !w->s.err)
		key_writer_resume_claim(h, claim_id(fs, h, saved->record->unique));
	h->opener = saved->opener.tgid;
	h->node->value.size = w->s.len;
	h->node->value_end = saved->record->line_cnt;
	return w->s.is_unsaved ? -ENODATA
			       : relay_get_contents(fs->relay, h, w->s.len, &w->contents);
}

static size_t writer_bytes(const struct handle *h)
{
	/* The relay has a copy. */
	return writer_of(h)->contents.cap + writer_of(h)->contents.len;
}

const struct file_ops key_writer_ops = {
	.open = writer_open,
	.flush = writer_flush,
	.drain = writer_drain,
	.release = writer_release,
	.bytes = writer_bytes,
	.read = writer_read,
	.write = writer_write,
	.fsync = writer_fsync,
	.synced = writer_synced,
	.save = writer_opened,
	.restore = writer_restore,
};

/* ---- Thin mounts ---- */

struct key_writer_progress key_writer_progress(const struct handle *h)
{
	const struct key_writer *w = writer_of(h);
	const bool is_lost =
		w->s.err || h->marks.is_unhandled || (w->s.is_dirty && w->is_scattered);

	return (struct key_writer_progress){ .held_len = w->s.is_dirty && !is_lost ? w->s.len : 0,
					     .claim = w->s.is_creating ? w->claim : 0,
					     .is_lost = is_lost,
					     .is_dirty = w->s.is_dirty,
					     .is_sealed = w->is_sealed || w->is_scattered };
}

void key_writer_resume(struct handle *h, bool is_dirty)
{
	/* The earlier connection may have seen the last FLUSH. */
	writer_of(h)->s.has_closed = true;
	writer_of(h)->s.is_dirty = is_dirty;
}

void key_writer_seal(struct handle *h)
{
	writer_of(h)->is_sealed = true;
}

/* ---- Removing ---- */

void key_value_unlink(struct fs_req *req, const struct where *dir, const char *name)
{
	const struct record tombstone = record_of(dir->key, NULL, RECORD_NULL);
	struct be_partition *part = key_dir_part(dir->key, dir->topic);
	/* A tombstone needs what an append to `all` needs. */
	const struct where all = { .kind = NODE_DATA,
				   .topic = dir->topic,
				   .key = dir->key,
				   .node = &(struct node){ .view.what = VIEW_KEY } };
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct part_appended done;
	const char *text = "the topic was deleted";
	struct parked *p;
	int r = where_is_gone(dir) ? -ENOENT : open_check(fs, &all, O_WRONLY | O_APPEND, &text);

	if (r) {
		fs_refuse(req, r, dir, name, "%s", text);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	snprintf(p->name, sizeof(p->name), "%s", name);
	r = fund_fill() ?: check_record(fs, part, &tombstone, &why)
		    ?: relay_append(fs, part, PART_RECORDS(&tombstone, 1), NULL, &done, &why)
		    ?: part_wait(part, PART_COMMITTED, &p->done);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}
