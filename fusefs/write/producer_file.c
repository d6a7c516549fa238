#include "fusefs/write/producer_file.h"

#include "fusefs/file_memory.h"
#include "fusefs/forward/remote.h"
#include "fusefs/listing.h"
#include "fusefs/restart/relay.h"
#include "fusefs/write/close_sync.h"
#include "fusefs/write/closer.h"
#include "fusefs/write/produce.h"
#include "shared/backend/backend_producers.h"
#include "shared/callers/caller.h"

#include "lib/base/fund.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Names ---- */

struct producer_name {
	char id[NODE_NAME_MAX + 1];
	uint64_t skip_end; /* see PRODUCER_SKIP_OPTION; 0: none */
	bool is_control;
};

/* A malformed option stays in the ID, which makes the ID invalid. */
static const char *parse_name(const char *name, struct producer_name *ret)
{
	const char *at = strrchr(name, '@'), *digits = "";
	size_t len;

	if (at && !strncmp(at, PRODUCER_SKIP_OPTION, strlen(PRODUCER_SKIP_OPTION)))
		digits = at + strlen(PRODUCER_SKIP_OPTION);
	len = strspn(digits, "0123456789");
	ret->skip_end = 0;
	ret->is_control = at && !strcmp(at, PRODUCER_CONTROL_OPTION);
	if (!ret->is_control && (!len || len > 18 || digits[len]))
		return name;
	ret->skip_end = strtoull(digits, NULL, 10);
	snprintf(ret->id, sizeof(ret->id), "%.*s", (int)(at - name), name);
	return ret->id;
}

static int size_of(struct read_ctx *rc, struct fs *fs, struct be_topic *t, const char *name,
		   struct be_producer *ret, struct be_why *why)
{
	struct producer_name parsed;

	return be_producer_size(rc, fs->host, t, parse_name(name, &parsed), ret, why);
}

int producer_file_look_up(struct read_ctx *rc, struct fs *fs, const struct where *dir,
			  const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_PRODUCER, .topic = dir->topic };
	struct be_producer p;
	struct be_why why;
	int r = size_of(rc, fs, dir->topic, name, &p, &why);

	/* Other errors are reported when the size is requested. */
	return r == -ENOENT ? r : node_new(fs, &w, NULL, name, ret_id);
}

int producer_file_attr(struct read_ctx *rc, struct fs *fs, const struct where *w, struct stat *st)
{
	struct be_producer p;
	struct be_why why;
	int r;

	/* Requests that need the current size are forwarded to the coordinator. */
	if (remote_has_size(fs, w)) {
		st->st_size = (off_t)w->node->told_size;
		return 0;
	}
	r = size_of(rc, fs, w->topic, w->node->name, &p, &why);
	if (r)
		return r;
	st->st_size = (off_t)p.size;
	st->st_blocks = (blkcnt_t)((p.size + 511) / 512);
	st->st_mtim.tv_sec = p.written_ms / 1000;
	st->st_mtim.tv_nsec = p.written_ms % 1000 * 1000000;
	st->st_ctim = st->st_mtim;
	return 0;
}

void producer_file_list(struct fs_req *req, struct listing *l, const struct where *w)
{
	const struct fs *fs = req->fs;
	struct node n = { 0 };
	struct where file = { .kind = NODE_PRODUCER, .topic = w->topic, .node = &n };
	const char *name = be_producer_next(fs->host, w->topic, "");

	for (; name; name = be_producer_next(fs->host, w->topic, name)) {
		n.name = (char *)(uintptr_t)name;
		ops_list_name(req, l, name, node_ino(&file), false);
	}
}

/* ---- Copies ---- */

static bool is_copy(const struct handle *h)
{
	struct producer_name name;

	if (h->kind != NODE_PRODUCER || !h->is_truncated || h->is_guests)
		return false;
	parse_name(h->name, &name);
	return !name.is_control;
}

void producer_copy_open(struct fs_req *req, struct handle *h)
{
	if (is_copy(h))
		h->opener = handle_tgid(h, req->caller.pid);
}

void producer_copy_write(struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	if (wr->len && is_copy(h))
		h->copy = (struct producer_copy){ .owner = req->in.owner,
						  .is_in_line = wr->data[wr->len - 1] != '\n' };
}

bool producer_copy_flush(struct fs_req *req, struct handle *h)
{
	struct handover state = { 0 };
	struct closer c;
	struct where w;
	bool is_short;

	if (!h->copy.end || h->copy.owner != req->in.owner || !h->ops->hand_over ||
	    !node_find(req->fs, req->in.node, &w))
		return false;
	h->ops->hand_over(req->fs, h, &state);
	is_short = h->copy.end < state.next;
	if (!is_short && !h->copy.is_in_line)
		return false;
	c = closer_of(req, h, 0, true, node_ino(&w));
	/* The commands of a shell loop each repeat a part of the input. */
	if (c.how == SESSION_CLOSE_DUPLICATE || (is_short && !c.is_opener))
		return false;
	if (is_short)
		fs_refuse_handle(
			req, -EINVAL, h,
			"the file has %llu bytes, but the producer has received %llu: copy the "
			"unchanged file, unless this is another one: a new ID stores every line "
			"again",
			(unsigned long long)h->copy.end, (unsigned long long)state.next);
	else
		fs_refuse_handle(
			req, -EINVAL, h,
			"the last line has no newline, so it is held and is not a record yet: if "
			"the file is still growing, copy it again later; otherwise store the line "
			"with: echo | cat FILE - > PRODUCER");
	return true;
}

/* ---- Open files ---- */

struct producer_file {
	struct be_producer *p;
	uint64_t session;  /* 0: the file is read-only */
	uint64_t skip_end; /* from its name */
	bool is_control;   /* likewise */
	/* The request id and position of the last O_APPEND write. */
	uint64_t unique, pos;
	bool is_stale;	   /* it was first opened in an earlier topic with the same name */
	struct fs *fs;	   /* set by the first sync */
	unsigned sync_cnt; /* syncs in flight */
	/* The position at which the oldest of them began, and the last successful one. */
	uint64_t syncing_pos, synced_pos;
};

/* The data of a guest's OPEN is a u64 session and the ID of the topic. One more byte means that
 * a thin mount has supplied the session. */
#define OPEN_TOPIC_POS sizeof(uint64_t)

/* The session that a guest's OPEN continues from the previous coordinator, or 0. */
static uint64_t session_before(struct word state)
{
	return state.len >= OPEN_TOPIC_POS ? le64_load(state.text) : 0;
}

/* Whether a guest's OPEN is meant for an earlier topic with the same name. */
static bool is_recreated(struct word state, const struct be_topic *t)
{
	return state.len >= OPEN_TOPIC_POS + sizeof(t->id) &&
	       memcmp(state.text + OPEN_TOPIC_POS, t->id, sizeof(t->id)) != 0;
}

/* A single broker does not store the current session, so each file saves it too. */
static void producer_file_put(struct fs *fs, const struct handle *h)
{
	const struct producer_file *f = h->priv;
	const uint64_t kept[] = { f->session, f->unique, f->pos, f->p->session };
	const struct iovec iov[] = { { (void *)(uintptr_t)kept, sizeof(kept) },
				     { (void *)(uintptr_t)&h->copy, sizeof(h->copy) } };

	if (fs->relay)
		relay_put_bytes(fs, h, iov, ARRAY_CNT(iov));
}

/* The producer's other files must stay fenced in the next process, even if the new one is closed.
 */
static void save_fenced(struct fs *fs, const struct be_producer *p)
{
	LIST_FOREACH_ENTRY(const struct handle, h, &fs->handles, link) {
		const struct producer_file *f = h->ops == &producer_file_ops ? h->priv : NULL;

		if (f && f->p == p)
			producer_file_put(fs, h);
	}
}

static int producer_file_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
			      const struct where *w, struct be_caller *c, struct be_why *why)
{
	struct producer_file *f = calloc(1, sizeof(*f));
	const struct word state = fs->request->in.data;
	uint64_t session = caller_session(c->pid) ?: session_before(state);
	/* The open succeeds, because only the later requests can fail with ESTALE. */
	bool is_stale = session && is_recreated(state, h->topic);
	bool is_untrusted = fs_is_from(fs, FROM_GUEST)
				    ? state.len > OPEN_TOPIC_POS + sizeof(h->topic->id)
				    : session || caller_thin_mount(c->pid);
	struct producer_name name;
	const char *id = parse_name(h->name, &name);
	const bool writes = h->can_write && !name.is_control;
	int r = f ? be_producer_open(rc, fs->host, h->topic, id, writes && !is_stale,
				     session | (is_untrusted ? BE_SESSION_UNTRUSTED : 0), &f->p,
				     why)
		  : -ENOMEM;

	if (r) {
		free(f);
		return r;
	}
	f->is_stale = is_stale;
	f->skip_end = name.skip_end;
	f->is_control = name.is_control;
	f->session = !writes ? 0 : session ? session : f->p->session;
	if (f->p->file_cnt++ && writes && !fs->remote)
		save_fenced(fs, f->p);
	h->priv = f;
	return 0;
}

static void producer_file_hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	const struct producer_file *f = h->priv;

	state->session = f->session;
	state->next = f->p->size;
}

static int producer_file_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct producer_file *f = calloc(1, sizeof(*f));
	struct producer_name name;
	const char *id = parse_name(h->name, &name);
	const uint8_t *kept = saved->bytes.data;
	int r;

	if (!f)
		return -ENOMEM;
	close_sync_resume(h, &saved->opener);
	r = saved->bytes.len < 4 * sizeof(uint64_t)
		    ? -ESTALE
		    : be_producer_resume(fs->host, h->topic, id, le64_load(kept + 24), &f->p);
	if (r) {
		free(f);
		return r;
	}
	f->session = le64_load(kept);
	f->unique = le64_load(kept + 8);
	f->pos = le64_load(kept + 16);
	if (saved->bytes.len >= 32 + sizeof(h->copy))
		memcpy(&h->copy, kept + 32, sizeof(h->copy));
	f->skip_end = name.skip_end;
	f->is_control = name.is_control;
	f->p->file_cnt++;
	h->priv = f;
	h->is_resumed = true;
	return 0;
}

/* After a restart, opens the partition's log, which recovers the producer's size. */
static int open_again(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	const struct producer_file *f = h->priv;
	int r = h->is_resumed ? part_open_now(rc, f->p->part, why) : 0;

	h->is_resumed = r;
	return r;
}

void producer_file_redo(struct fs_req *req)
{
	const struct fs *fs = req->fs;

	fs_redo_after(req, be_producer_wait, fs->host);
}

/* Retries or fails a write. A signal does not interrupt a write that has begun to store data. */
static void refuse(struct fs_req *req, int err, struct handle *h, const struct be_why *why)
{
	const struct fs *fs = req->fs;

	if (err == -EINPROGRESS)
		fs_redo_begun(req, be_producer_wait, fs->host);
	else if (err == -EAGAIN)
		fs_redo(req);
	else
		fs_refuse_handle(req, err, h, "%s",
				 *why->text ? why->text : "the write was rejected");
}

static void producer_file_close(struct fs *fs, struct handle *h)
{
	struct producer_file *f = h->priv;

	if (!f)
		return;
	f->p->file_cnt--;
	be_producer_close(f->p);
	free(f);
}

static void wait_part(struct parked *p, struct be_partition *part)
{
	int r = part && part->is_open ? part_wait(part, PART_STABLE, &p->done) : 0;

	if (r == -EINPROGRESS)
		p->pending++;
	else if (r && !p->err)
		p->err = r;
}

/* Replies when all of the producer's data is durable: the lines in their partitions, and the
 * incomplete line in the producer's record. */
static void wait_durable(struct fs *fs, struct parked *p)
{
	struct producer_file *f = p->h->priv;
	const struct be_producer *producer = f->p;
	const struct be_topic *t = p->h->topic;
	uint64_t pos = be_producer_begin_sync(f->p);

	f->fs = fs;
	if (!f->sync_cnt++)
		f->syncing_pos = pos;
	/* The size of a JSON producer does not show a loss. */
	p->checks_losses = producer->is_spread && !p->is_write && fs->remote;
	p->pending = 1;
	if (!producer->is_spread)
		wait_part(p, producer->part);
	for (uint32_t i = 0; producer->is_spread && i < t->part_cnt; i++)
		wait_part(p, t->parts[i]);
	wait_part(p, producer->home);
	fs_on_done(fs, &p->done, 0, NULL);
}

static void producer_file_synced(struct handle *h, int err)
{
	struct producer_file *f = h->priv;

	if (!f || !f->sync_cnt)
		return;
	f->sync_cnt--;
	if (err || handle_is_gone(h))
		return;
	f->synced_pos = f->syncing_pos;
	be_producer_on_synced(f->p, f->synced_pos, false);
}

/* The position of an O_APPEND write. A replay keeps its position, since some may be stored. */
static uint64_t place(struct fs *fs, struct handle *h, uint64_t unique)
{
	struct producer_file *f = h->priv;

	if (!unique || unique != f->unique)
		f->pos = f->p->size;
	f->unique = unique;
	producer_file_put(fs, h);
	return f->pos;
}

static int write_some(struct read_ctx *rc, struct fs *fs, struct handle *h, const char *data,
		      size_t len, uint64_t pos, int flags, size_t *ret_len, struct be_why *why)
{
	const struct producer_file *f = h->priv;
	int r = open_again(rc, h, why)
			?: file_memory_check_repeat(h, (struct word){ data, len }, why);

	if (r)
		return r;
	if (flags & O_APPEND)
		pos = place(fs, h, relay_unique(fs, NULL));
	f->p->skip_end = f->skip_end;
	r = be_producer_write(rc, f->p, f->session, pos, data, len, ret_len, why);
	if (r == -ENOMEM && flags & O_APPEND)
		file_memory_note_refusal(h, (struct word){ data, len });
	if (h->copy.owner) {
		h->copy.end = r ? 0 : pos + *ret_len;
		producer_file_put(fs, h);
	}
	return r;
}

/* Writes and syncs, or only syncs if data is NULL. The request is parked first, so that nothing is
 * stored if it cannot wait. */
static void write_durable(struct fs_req *req, struct handle *h, const char *data, size_t len,
			  uint64_t pos, int flags)
{
	struct fs *fs = req->fs;
	struct parked *p = park(fs, req, PARK_SYNC, h);
	struct be_why why = { 0 };
	int r;

	if (!p)
		return;
	p->is_write = data;
	r = fund_fill();
	if (!r)
		r = open_again(fs_reading(req, true), h, &why);
	if (!r && data)
		r = write_some(fs_reading(req, true), fs, h, data, len, pos, flags, &p->size, &why);
	if (!r) {
		wait_durable(fs, p);
		return;
	}
	unpark(fs, p);
	refuse(req, r, h, &why);
}

/* Parses the line "start BYTES". */
static bool parse_start(struct word line, uint64_t *ret_size)
{
	char text[32], digits[19], newline;
	int len = 0;

	snprintf(text, sizeof(text), "%.*s", (int)MIN(line.len, sizeof(text)), line.text);
	if (sscanf(text, "start%*1[ ]%18[0-9]%c%n", digits, &newline, &len) != 2)
		return false;
	*ret_size = strtoull(digits, NULL, 10);
	return newline == '\n' && (size_t)len == line.len;
}

/* Handles a write to ID@control, and replies when the change is durable. */
static void write_command(struct fs *fs, struct fs_req *req, struct handle *h,
			  const struct file_write *wr)
{
	const struct word line = { wr->data, wr->len };
	const bool forces = word_is(line, "delete force\n");
	const bool deletes = forces || word_is(line, "delete\n");
	const struct producer_file *f = h->priv;
	struct be_why why = { 0 };
	struct parked *p;
	uint64_t size = 0;
	int r;

	if (!deletes && !parse_start(line, &size)) {
		fs_refuse_handle(
			req, -EINVAL, h,
			"the commands are the lines \"delete [force]\" and \"start BYTES\"");
		return;
	}
	p = park(fs, req, PARK_SYNC, h);
	if (!p)
		return;
	r = fund_fill() ?: open_again(fs_reading(req, true), h, &why);
	if (!r)
		r = deletes ? be_producer_remove(fs_reading(req, true), f->p, forces, &why)
			    : be_producer_start(fs_reading(req, true), fs->host, f->p, size, &why);
	if (r) {
		unpark(fs, p);
		refuse(req, r, h, &why);
		return;
	}
	p->is_write = true;
	p->size = wr->len;
	p->pending = 1;
	wait_part(p, f->p->home);
	fs_on_done(fs, &p->done, 0, NULL);
}

static bool is_control(const struct handle *h)
{
	return ((const struct producer_file *)h->priv)->is_control;
}

static bool is_topic_gone(const struct handle *h)
{
	return handle_is_gone(h) || ((const struct producer_file *)h->priv)->is_stale;
}

/* Whether flush.messages requires a sync of this write. A producer that writes in steps, as in a
 * cluster, waits for that in each step. */
static bool must_flush(const struct handle *h, const struct file_write *wr)
{
	const struct be_producer *p = ((const struct producer_file *)h->priv)->p;
	int64_t cnt;

	if (!h->topic->flush_messages || p->is_spread || part_is_replicated(p->part))
		return false;
	cnt = (int64_t)hash_newline_cnt(wr->data, wr->len);
	return !p->part->is_open ||
	       part_must_sync(p->part, PART_WRITTEN, part_written(p->part) + cnt);
}

static void producer_file_write(struct fs *fs, struct fs_req *req, struct handle *h,
				const struct file_write *wr)
{
	struct be_why why = { 0 };
	size_t taken;
	int r;

	fs->writes++;
	if (is_topic_gone(h)) {
		fs_refuse_handle(req, -ESTALE, h, "the topic was deleted");
		return;
	}
	if (is_control(h)) {
		write_command(fs, req, h, wr);
		return;
	}
	if (wr->flags & (O_SYNC | O_DSYNC) || must_flush(h, wr)) {
		write_durable(req, h, wr->data, wr->len, wr->off, wr->flags);
		return;
	}
	r = write_some(fs_reading(req, true), fs, h, wr->data, wr->len, wr->off, wr->flags, &taken,
		       &why);
	if (r)
		refuse(req, r, h, &why);
	else
		fs_reply_value(req, taken);
}

bool producer_file_at_once(struct fs *fs, struct handle *h, uint64_t unique, const char *data,
			   size_t len, uint64_t pos, int flags)
{
	const struct producer_file *f = h->priv;

	if (h->is_resumed || h->starved_hash || flags & (O_SYNC | O_DSYNC) || fs->ends ||
	    handle_is_gone(h) || h->topic->flush_messages || f->is_control ||
	    remote_takes(fs, NULL, h))
		return false;
	if (flags & O_APPEND)
		pos = place(fs, h, fs->relay ? unique : 0);
	if (!be_producer_append(f->p, f->session, pos, data, len))
		return false;
	if (h->copy.end) {
		h->copy.end = 0;
		producer_file_put(fs, h);
	}
	fs->writes++;
	return true;
}

/* After a sync, a guest repeats its FSYNC with the u64 size that its writer has seen. */
static void check_size(struct fs *fs, struct fs_req *req, struct handle *h)
{
	const struct producer_file *f = h->priv;
	uint64_t size = le64_load(req->in.data.text);
	struct be_why why = { 0 };
	struct be_producer now;
	int r = size_of(fs_reading(req, true), fs, h->topic, h->name, &now, &why);

	be_producer_on_synced(f->p, f->synced_pos, true);
	if (r)
		refuse(req, r, h, &why);
	else if (now.size < size)
		fs_refuse_handle(req, -EIO, h,
				 "a failover has lost data: write it again from position %llu",
				 (unsigned long long)now.size);
	else
		fs_reply_err(req, 0);
}

static void producer_file_fsync(struct fs *fs, struct fs_req *req, struct handle *h)
{
	if (is_topic_gone(h))
		fs_refuse_handle(req, -ESTALE, h, "the topic was deleted");
	else if (is_control(h))
		fs_reply_err(req, 0);
	else if (req->in.data.len >= sizeof(uint64_t))
		check_size(fs, req, h);
	else
		write_durable(req, h, NULL, 0, 0, 0);
}

/* A producer in a cluster waits for the sync in each write. */
static void producer_file_flush(struct fs *fs, struct fs_req *req, struct handle *h)
{
	if (!fs->remote && close_sync_is_due(req, h) && !is_topic_gone(h))
		write_durable(req, h, NULL, 0, 0, 0);
	else
		fs_reply_err(req, 0);
}

/* The records of a producer are read from the partition. */
static void read_nothing(struct file_read *rd)
{
	fs_reply_buf(rd->req, NULL, 0);
}

const struct file_ops producer_file_ops = {
	.open = producer_file_open,
	.retry_open = producer_file_redo,
	.release = producer_file_close,
	.read = read_nothing,
	.write = producer_file_write,
	.flush = producer_file_flush,
	.fsync = producer_file_fsync,
	.synced = producer_file_synced,
	.save = producer_file_put,
	.restore = producer_file_resume,
	.hand_over = producer_file_hand_over,
};
