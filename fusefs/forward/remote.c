/* The sending side of forwarding (remote.h): queueing, retries, failover and replies. */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/fs_wire.h"
#include "fusefs/groups/group.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/throttle.h"
#include "shared/backend/backend_groups.h"
#include "shared/callers/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

/* An unanswered request is resent after this long, in case it was lost. */
#define RESEND_MS 1000
/* The delay after REMOTE_UNKNOWN. The other broker may be about to become the coordinator. */
#define UNKNOWN_RETRY_MS 20
/* How often all requests are checked. */
#define CHECK_MS 250
/* The coordinator caches at most this many replies, plus two for each pending request. */
#define REPLIES_CACHED 256

void remote_req_free(struct remote_req *a)
{
	relay_unpark(a->r->fs, a->relay_place);
	a->r->request_cnt--;
	list_remove(&a->link);
	list_remove(&a->due);
	buf_fini(&a->data);
	free(a->path);
	free(a->name);
	free(a);
}

void remote_file_free(struct remote_file *f)
{
	list_remove(&f->link);
	buf_fini(&f->join);
	buf_fini(&f->state);
	buf_fini(&f->caller);
	buf_fini(&f->record);
	free(f);
}

/* ---- Sending ---- */

struct fs_who remote_who(const struct fs_req *req)
{
	return (struct fs_who){ req->caller.uid, req->caller.gid, session_tgid(req->caller.pid) };
}

static void set_due(struct remote *r, struct remote_req *a)
{
	list_set(&r->due, &a->due, true);
}

static void on_interrupt(struct fs_req *req, void *data)
{
	struct remote *r = data;

	/* Defer the work to the next step, because this may be called from remote_ask(). */
	LIST_FOREACH_ENTRY(struct remote_req, a, &r->requests, link) {
		if (a->req != req)
			continue;
		a->is_interrupted = true;
		set_due(r, a);
	}
}

/* The coordinator caches all replies since the oldest pending request. To bound that cache, a read
 * that has waited too long is interrupted and sent again as a new request. */
static bool is_old(const struct remote *r, const struct remote_req *a)
{
	return a->in.op == FS_READ && a->req && a->sent_ms &&
	       (r->serial - a->serial) / 2 > REPLIES_CACHED + 2 * r->request_cnt;
}

static void check_oldest(struct remote *r)
{
	struct remote_req *a = LIST_ENTRY(r->requests.next, struct remote_req, link);

	if (!a->interrupt_sent && is_old(r, a))
		set_due(r, a);
}

struct remote_req *remote_ask(struct remote *r, struct fs_req *req, struct remote_file *f,
			      struct fs_args in)
{
	struct remote_req *a = req && req->is_at_once ? NULL : calloc(1, sizeof(*a));

	if (a)
		buf_put(&a->data, in.data.text, in.data.len);
	if (!a || buf_err(&a->data)) {
		free(a);
		if (req)
			fs_reply_err(req, -ENOMEM);
		return NULL;
	}
	/* Serials are even, as in FUSE. The following odd number is the request's interrupt. */
	r->serial += 2;
	a->serial = r->serial;
	a->r = r;
	a->relay_place = req ? relay_park(r->fs) : UINT32_MAX;
	a->req = req;
	a->f = f;
	a->in = in;
	a->in.data = (struct word){ 0 };
	a->is_again = fs_is_repeated(r->fs);
	if (req)
		a->in.who = remote_who(req);
	else if (f)
		a->in.who = f->who;
	list_init(&a->link);
	list_init(&a->due);
	list_put(&r->requests, &a->link);
	r->request_cnt++;
	set_due(r, a);
	check_oldest(r);
	if (req)
		fs_req_on_interrupt(req, on_interrupt, r);
	return a;
}

static bool opens(const struct remote_req *a)
{
	return a->in.op == FS_OPEN;
}

static void put_message(const struct remote_req *a, struct buf *b)
{
	struct fs_args in = a->in;

	in.name = a->name;
	in.data = (struct word){ (const char *)a->data.data, a->data.len };
	if (in.op == FS_WRITE)
		in.size = (uint32_t)in.data.len;
	/* These two change when the file is reopened on another coordinator. */
	if (a->f && !a->path)
		in.fh = a->f->fh;
	if (a->f && in.op == FS_READ)
		in.pos -= a->f->base;
	remote_put_path(b, a);
	remote_put_caller(b, a);
	fs_wire_put_request(b, &in);
}

static void send_request(struct remote *r, struct remote_req *a)
{
	struct remote_head head = {
		.session = r->session,
		.serial = a->serial,
		.oldest = LIST_ENTRY(r->requests.next, struct remote_req, link)->serial,
		.kind = r->is_known ? REMOTE_REQUEST : REMOTE_FIRST
	};
	struct buf b = { 0 };

	put_message(a, &b);
	/* The request was waiting on the coordinator, so its timeout restarts. */
	if (a->sent_ms)
		a->since_ms = r->mono_ms;
	/* The coordinator may have forgotten the session since a REMOTE_FIRST. It cannot report
	 * that, because any other REMOTE_FIRST creates the session again. */
	a->is_again |= a->sent_ms && a->was_first;
	a->was_first = !r->is_known;
	a->sent_ms = MAX(r->mono_ms, 1);
	if (!buf_err(&b))
		cluster_remote(r->fs->host, r->node, &head, b.data, b.len);
	buf_fini(&b);
}

bool remote_open_there(struct remote *r, struct remote_file *f, struct fs_req *req)
{
	struct remote_req *a =
		remote_ask(r, req, f, (struct fs_args){ FS_OPEN, .flags = f->flags });

	if (!a)
		return false;
	if (r->what == REMOTE_FOR_PRODUCERS) {
		buf_put_le64(&a->data, f->session);
		buf_put(&a->data, f->h->topic->id, sizeof(f->h->topic->id));
		/* This byte marks the open of a thin mount. */
		buf_put(&a->data, "\1", req && caller_thin_mount(req->caller.pid));
	}
	remote_transaction_open(f, a);
	remote_member_open(f, a);
	a->path = strdup(f->h->path);
	f->is_opening = true;
	return true;
}

/* Whether the request can be sent. If its file is not open on the coordinator, starts the open. */
static bool can_send(struct remote *r, const struct remote_req *a)
{
	struct remote_file *f = a->f;

	if (remote_waits_for_member(r, a) || remote_waits_for_session(r, a))
		return false;
	if (!f || opens(a))
		return true;
	/* Client requests wait until the subscription has been written to `join` again. */
	if (f->fh)
		return !f->is_opening || !a->req;
	if (!f->is_opening)
		(void)remote_open_there(r, f, NULL);
	return false;
}

/* Releases the requests that waited for the file to be opened. */
static void file_is_open(struct remote *r, struct remote_file *f)
{
	f->is_opening = false;
	LIST_FOREACH_ENTRY(struct remote_req, a, &r->requests, link) {
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed request leaves the list.
		if ((a->f == f || r->has_absent || r->is_resuming) && !a->sent_ms)
			set_due(r, a);
	}
}

/* ---- Coordinator changes ---- */

void remote_begin_session(struct remote *r, uint32_t node)
{
	uint64_t number =
		MAX((r->session & ~REMOTE_ROLE_MASK) + 2, (uint64_t)be_now_ms(r->fs->host) << 8);

	r->node = node;
	r->session = (number & ~REMOTE_ROLE_MASK) | (r->session & REMOTE_ROLE_MASK);
	r->is_known = false;
	r->has_absent = true;
	LIST_FOREACH_ENTRY(struct remote_file, f, &r->files, link) {
		if (f->is_begun)
			f->base = 0;
		f->is_begun = false;
		if ((f->h->kind == NODE_STREAM || f->has_trailers || remote_is_text(f->h->kind)) &&
		    f->fh) {
			f->is_stale_due |= f->is_torn;
			f->is_torn = false;
		}
		f->fh = 0;
		f->is_opening = f->is_refused = false;
		handle_wake_poller(f->h);
	}
	LIST_FOREACH_SAFE(pos, tmp, &r->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);

		a->is_again |= a->sent_ms != 0;
		a->sent_ms = 0;
		/* A first open is sent again, so a roll call must not open the file too. */
		if (a->req && a->f && opens(a))
			a->f->is_opening = true;
		if (a->req)
			set_due(r, a);
		else
			remote_req_free(a);
	}
	if (node)
		remote_transactions_resume(r);
}

/* Replies to the client with an error, and adds any message to `errors`. */
static void refuse(struct remote_req *a, int err, const char *sentence)
{
	struct where w = { .kind = NODE_GROUPS };
	struct fs_req *req = a->req;

	a->req = NULL;
	if (!req)
		return;
	if (a->in.node && !node_find(a->r->fs, a->in.node, &w))
		w = (struct where){ .kind = NODE_GROUPS };
	if (!*sentence)
		fs_reply_err(req, err);
	else if (a->f)
		fs_refuse_handle(req, err, a->f->h, "%s", sentence);
	else
		fs_refuse(req, err, &w, a->name, "%s", sentence);
}

/* Frees a file whose first open has failed. */
static void drop_file(struct remote *r, struct remote_file *f)
{
	struct handle *h = f->h;

	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a request leaves the list before it is freed.
	LIST_FOREACH_SAFE(pos, tmp, &r->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);

		if (a->f == f)
			remote_req_free(a);
	}
	h->priv = NULL;
	remote_file_free(f);
	handle_free(r->fs, h);
}

static void fail(struct remote *r, struct remote_req *a, int err, const char *sentence)
{
	struct remote_file *f = opens(a) && a->req ? a->f : NULL;

	if (a->f && a->in.op == FS_WRITE)
		a->f->is_in_doubt |= err == -EHOSTUNREACH || err == -EINTR;
	list_remove(&a->link);
	refuse(a, err, sentence);
	if (f)
		drop_file(r, f);
	remote_req_free(a);
}

/* Fails an unsent request that was interrupted or has timed out. Returns true if it did. */
static bool try_give_up(struct remote *r, struct remote_req *a)
{
	const char *why = a->sent_ms || !a->req ? NULL : remote_why_give_up(r, a);

	if (a->is_interrupted && !a->sent_ms) {
		fail(r, a, -EINTR, "");
		return true;
	}
	if (why)
		fail(r, a, -EHOSTUNREACH, why);
	return why;
}

static void interrupt(struct remote *r, const struct remote_req *a)
{
	struct remote_req copy = { .serial = a->serial, .in = { FS_INTERRUPT, .who = a->in.who } };

	send_request(r, &copy);
}

/* A stream on a new coordinator starts at the position of its first read. That may be before
 * the end of the previous read, because bash seeks back to the end of the line it has used. */
static void place_stream(const struct remote_req *a)
{
	struct remote_file *f = a->f;

	if (!f || f->is_begun || a->in.op != FS_READ || f->h->kind != NODE_STREAM)
		return;
	/* A stream with a state keeps its positions, because the state refers to them. */
	f->base = f->has_trailers || f->gets_state ? 0 : MIN(a->in.pos, f->next);
	f->is_begun = true;
}

static void check_request(struct remote *r, struct remote_req *a)
{
	if (!a->since_ms)
		a->since_ms = r->mono_ms;
	remote_member_check_wait(a);
	if (try_give_up(r, a))
		return;
	/* The read needs the rest of a record or text from the previous coordinator. */
	if (a->in.op == FS_READ && a->f && remote_is_cut(r->fs, a->f, a->in.pos)) {
		fail(r, a, -ESTALE, remote_cut_text(a->f->h));
		return;
	}
	if (!r->node || r->mono_ms < r->pause_ms) {
		set_due(r, a);
		return;
	}
	if ((a->is_interrupted || is_old(r, a)) && !a->interrupt_sent) {
		/* If this broker is the coordinator, the reply arrives at once and frees `a`. */
		a->interrupt_sent = true;
		interrupt(r, a);
		return;
	}
	if (a->sent_ms && r->mono_ms - a->sent_ms < RESEND_MS)
		return;
	/* The interrupt may have been lost too. */
	a->interrupt_sent = false;
	if (can_send(r, a)) {
		place_stream(a);
		send_request(r, a);
	}
}

/* Schedules a check of every request, to find those that must be resent. */
static void check_all(struct remote *r)
{
	r->checked_ms = r->mono_ms;
	LIST_FOREACH(pos, &r->requests)
		set_due(r, LIST_ENTRY(pos, struct remote_req, link));
}

static void step(struct remote *r)
{
	struct list now;

	list_init(&now);
	list_put_all(&now, &r->due);
	while (!list_is_empty(&now)) {
		struct remote_req *a = LIST_ENTRY(now.next, struct remote_req, due);

		list_remove(&a->due);
		check_request(r, a);
	}
}

void remote_step(struct fs *fs, int64_t mono_ms)
{
	struct remote *r;

	remote_spread(fs);
	if (fs->has_lost_members)
		remote_take_lost(fs);
	for (uint32_t i = 0; (r = remote_at(fs, i)); i++) {
		uint32_t node;

		if (list_is_empty(&r->requests) && list_is_empty(&r->files) && !r->is_called &&
		    !r->lost_node)
			continue;
		node = remote_node(fs, r->session, !list_is_empty(&r->requests));
		r->mono_ms = mono_ms;
		remote_track_outage(r, node);
		if (node != r->node)
			remote_begin_session(r, node);
		else if (mono_ms - r->checked_ms >= CHECK_MS)
			check_all(r);
		if (r->is_called && node)
			remote_answer_roll_call(r);
		step(r);
	}
}

/* ---- Replies ---- */

/* The file is open on the coordinator. For a reopened `join`, replays the last subscription. */
static void on_open(struct remote *r, struct remote_file *f, const struct remote_req *asked,
		    struct fs_req *req, struct fs_reply out)
{
	const uint8_t *extra = (const uint8_t *)out.data.text;
	const size_t len = out.data.len;

	f->fh = out.value;
	f->has_trailers = f->h->group && len == 1 && *extra == REMOTE_HAS_TRAILERS;
	/* The group is no longer a queue. */
	if (f->h->kind == NODE_STREAM && !f->has_trailers)
		buf_reset(&f->join);
	remote_member_opened(f, extra, len);
	remote_producer_opened(f, extra, len);
	remote_transaction_opened(f, extra, len);
	if (req) {
		f->is_opening = false;
		relay_open_parked(r->fs, f->h, asked->relay_place, (int)f->flags);
		remote_put(r->fs, f);
		if (fs_reply(req,
			     &(struct fs_reply){ .value = f->h->fh, .open_flags = out.open_flags }))
			handle_free(r->fs, f->h);
		return;
	}
	if (f->gets_state)
		remote_put(r->fs, f);
	if (!f->join.len || f->state.len ||
	    !remote_ask(r, NULL, f,
			(struct fs_args){ FS_WRITE,
					  .data = { (const char *)f->join.data, f->join.len } }))
		file_is_open(r, f);
}

/* Saves an accepted `join` request for replay on the next coordinator, unless it is a heartbeat. */
static void on_write(struct remote *r, struct remote_file *f, const struct remote_req *a,
		     bool is_own)
{
	if (is_own)
		file_is_open(r, f);
	if (f->has_trailers || f->gets_state)
		remote_put(r->fs, f);
	if (f->h->kind != NODE_JOIN || a->data.len < 2 || is_own)
		return;
	buf_reset(&f->join);
	buf_put(&f->join, a->data.data, a->data.len);
	remote_put(r->fs, f);
}

/* Replies once this broker also knows that the group is deleted. A following mkdir of the same name
 * is handled locally. */
static void reply_deleted(struct fs *fs, const struct remote_req *a, struct fs_req *req)
{
	const struct be_group *g = a->group ? be_group_find(fs->host, a->name) : NULL;
	struct parked *p;

	if (!g || g->serial != a->group) {
		fs_reply_err(req, 0);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (p)
		p->group = g;
}

static void write_config(struct fs *fs, const struct remote_req *a, struct fs_req *req)
{
	struct file_write wr = { .data = (const char *)a->data.data, .len = a->data.len };

	/* The request may be freed before the change is done. */
	fs_req_on_interrupt(req, NULL, NULL);
	group_write(fs, req, a->f->h, &wr);
}

static void succeed(struct remote *r, struct remote_req *a, struct fs_reply out)
{
	const uint8_t *body = (const uint8_t *)out.data.text;
	size_t len = out.data.len;
	struct remote_file *f = a->f;
	struct fs_req *req = a->req;

	a->req = NULL;
	if (opens(a) && f) {
		on_open(r, f, a, req, out);
		return;
	}
	if (opens(a)) {
		remote_ask(
			r, NULL, NULL,
			(struct fs_args){ FS_RELEASE, .fh = out.value, .flags = a->release_flags });
		return;
	}
	if (f && f->has_trailers && (a->in.op == FS_READ || a->in.op == FS_WRITE))
		len = remote_take_trailer(f, body, len);
	if (a->in.op == FS_READ && f)
		remote_on_read(a, body, len);
	if (a->in.op == FS_WRITE && f && r->what == REMOTE_FOR_PRODUCERS)
		remote_producer_wrote(f, a, out.value);
	else if (a->in.op == FS_WRITE && f && remote_is_of_transaction(f->h))
		remote_transaction_wrote(f, a);
	else if (a->in.op == FS_WRITE && f)
		on_write(r, f, a, !req);
	if (!req)
		return;
	if (a->in.op == FS_READ && f)
		throttle_on_read(r->fs, req, f->h, len);
	if (a->in.op == FS_LOOKUP || a->in.op == FS_MKDIR)
		remote_on_name(r, a, req, &out);
	else if (a->in.op == FS_GETATTR)
		remote_on_attr(r, a, req, out.attr);
	else if (a->in.op == FS_RMDIR)
		reply_deleted(r->fs, a, req);
	else if (a->in.op == FS_WRITE && f && f->h->kind == NODE_GROUP_CONFIG)
		write_config(r->fs, a, req);
	else if (a->lists_shards)
		remote_transactions_listed(a, req, body, len);
	else
		fs_reply(req,
			 &(struct fs_reply){
				 .value = out.value,
				 .data = { out.data.text, a->is_bytewise ? MIN(len, 1U) : len } });
	/* Reads of `join` have no position, so a crash must repeat a line rather than lose it. */
	if (a->in.op == FS_READ && f && f->h->kind == NODE_JOIN)
		remote_put(r->fs, f);
}

/* A file could not be reopened. Fails all requests that wait for it. */
static void fail_all(struct remote *r, struct remote_file *f, int err, const char *sentence)
{
	f->is_refused = true;
	file_is_open(r, f);
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed request leaves the list.
	LIST_FOREACH_SAFE(pos, tmp, &r->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);

		if (a->f != f || !a->req)
			continue;
		refuse(a, err, sentence);
		remote_req_free(a);
	}
}

/* Adds a note to `errors` about a request that succeeded. */
static void remark(struct remote *r, const struct remote_req *a, int err, const char *sentence)
{
	struct be_caller c;

	fs_caller(a->req, &c);
	fs_note(r->fs, err, &c, a->f->h, sentence);
}

static struct remote_req *find(const struct remote *r, uint64_t serial)
{
	LIST_FOREACH_ENTRY(struct remote_req, a, &r->requests, link)
		if (a->serial == serial)
			return a;
	return NULL;
}

static void requeue(struct remote *r, struct remote_req *a)
{
	list_move(&r->requests, &a->link);
	r->serial += 2;
	a->serial = r->serial;
	a->since_ms = r->mono_ms;
	a->sent_ms = 0;
	a->interrupt_sent = false;
	set_due(r, a);
}

void remote_req_move(struct remote_req *a, struct remote *r)
{
	a->r->request_cnt--;
	r->request_cnt++;
	a->r = r;
	list_remove(&a->due);
	requeue(r, a);
	a->since_ms = 0;
	fs_req_on_interrupt(a->req, on_interrupt, r);
}

/* Whether the error only shows that an earlier, unacknowledged mkdir or rmdir took effect. */
static bool was_done(const struct remote_req *a, int err)
{
	return a->is_again && ((a->in.op == FS_RMDIR && err == -ENOENT) ||
			       (a->in.op == FS_MKDIR && err == -EEXIST));
}

static bool is_unsafe_repeat(const struct remote_req *a)
{
	return a->is_again && a->f && a->in.op == FS_WRITE &&
	       group_is_unsafe_to_repeat(a->f->h->kind, a->data.data, a->data.len);
}

static void on_answer(struct remote *r, struct remote_req *a, const void *data, size_t len)
{
	char sentence[512] = "";
	const char *text;
	size_t text_len;
	struct fs_reply out = { 0 };
	struct stat attr;
	struct cursor c = cur_of(data, len);
	int32_t err, note;

	err = (int32_t)cur_get_le32(&c);
	note = (int32_t)cur_get_le32(&c);
	text_len = cur_get_le16(&c);
	text = cur_get(&c, text_len);
	if (c.err || err > 0 || text_len >= sizeof(sentence))
		return;
	memcpy(sentence, text, text_len);
	len = remote_take_state(a, err, (const uint8_t *)data + len - cur_left(&c), cur_left(&c));
	if (!err)
		err = fs_wire_get_reply(a->in.op, (struct word){ cur_get(&c, len), len }, &out,
					&attr);
	/* The coordinator is moving. Resend the request to the next one. */
	if (err == -EHOSTUNREACH) {
		a->is_again = true;
		a->sent_ms = 0;
		return;
	}
	if (err == -EINTR && a->in.op == FS_READ && a->req && !a->is_interrupted) {
		requeue(r, a);
		return;
	}
	/* The mkdir succeeded earlier. Look up the directory to get its attributes. */
	if (was_done(a, err) && a->in.op == FS_MKDIR) {
		a->in.op = FS_LOOKUP;
		requeue(r, a);
		return;
	}
	if (!err && remote_producer_synced(a)) {
		requeue(r, a);
		return;
	}
	if (!err && !len && a->lists_shards && remote_transactions_list_next(a))
		return;
	if (was_done(a, err)) {
		*sentence = '\0';
		err = 0;
	}
	if (!err && remote_is_sync_in_doubt(a)) {
		fail(r, a, -EHOSTUNREACH,
		     "the session with the group coordinator ended before the sync, so the outcome "
		     "is unknown: repeat the writes since the last fsync");
	} else if (!err) {
		list_remove(&a->link);
		if (*sentence && a->req && a->f)
			remark(r, a, note, sentence);
		succeed(r, a, out);
		remote_req_free(a);
	} else if (!a->req && a->f) {
		struct remote_file *f = a->f;

		remote_req_free(a);
		fail_all(r, f, err, sentence);
	} else if (is_unsafe_repeat(a) && group_refusal_is_inconclusive(err)) {
		fail(r, a, -EHOSTUNREACH, GROUP_REPEAT_TEXT);
	} else {
		fail(r, a, err, sentence);
	}
}

static void on_message(struct fs *fs, uint32_t node, const struct remote_head *head,
		       const void *data, size_t len)
{
	struct remote *r = remote_of_session(fs, head->session);
	struct remote_req *a;
	struct handle *h;

	if (r && head->kind == REMOTE_ROLL_CALL)
		r->is_called = true;
	if (!r || node != r->node || head->session != r->session)
		return;
	switch (head->kind) {
	case REMOTE_UNKNOWN:
		r->session = MAX(r->session, head->serial);
		remote_begin_session(r, node);
		r->pause_ms = r->mono_ms + UNKNOWN_RETRY_MS;
		break;
	case REMOTE_NOTICE:
		h = len >= 8 ? slots_find(&fs->files, le64_load(data)) : NULL;
		if (h)
			handle_wake_poller(h);
		break;
	case REMOTE_ANSWER:
		r->is_known = true;
		a = find(r, head->serial);
		if (a)
			on_answer(r, a, data, len);
		break;
	case REMOTE_REQUEST:
	case REMOTE_FIRST:
	case REMOTE_ROLL_CALL:
		break;
	}
}

void remote_on_answer(struct fs *fs, uint32_t node, const struct remote_head *head,
		      const void *data, size_t len)
{
	struct fs_req *outer = fs->request;

	/* If this broker is the coordinator, this runs inside the guest's request. */
	fs->request = NULL;
	on_message(fs, node, head, data, len);
	fs->request = outer;
}
