#include "fusefs/file_ops.h"
#include "fusefs/groups/group.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/rdwr.h"
#include "shared/backend/backend_topics.h"
#include "shared/callers/caller.h"

#include "fusefs/file_memory.h"
#include "fusefs/transactions/transaction_guard.h"
#include "fusefs/watch/watch.h"
#include "fusefs/write/lost_writes.h"
#include "lib/base/identity.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void fs_caller(struct fs_req *req, struct be_caller *ret)
{
	*ret = (struct be_caller){ .uid = req->caller.uid,
				   .gid = req->caller.gid,
				   .pid = req->caller.pid };
}

static void put_error(struct fs *fs, int err, const struct be_caller *c, const char *path,
		      const char *sentence)
{
	int32_t pid = c->tgid || !c->pid ? c->tgid : session_tgid(c->pid);
	struct errors_who who = { c->uid, (uint32_t)pid, (uint32_t)(c->pid < 0 ? pid : c->pid) };

	if (caller_thin(c->pid)) {
		who.pid = caller_thin(c->pid)->base.process;
		who.tid = (uint32_t)caller_thread(c->pid);
	}
	/* Who is on another mount reads it there. */
	if (pid < SESSION_FOREIGN)
		errors_put(fs->errors, be_now_ms(fs->host), err, &who, path, sentence);
	snprintf(fs->remark, sizeof(fs->remark), "%s", sentence);
	fs->remark_err = err;
}

/* Adds to a message about permissions that the caller's groups could not be considered. */
static void explain_denial(int err, const struct be_caller *c, char *text, size_t size)
{
	size_t len = strlen(text);
	uint32_t *gids;
	unsigned cnt;

	if (err != -EACCES || !c->uid || c->pid < 0 || c->pid >= SESSION_FOREIGN ||
	    session_groups(c->pid, &gids, &cnt))
		return;
	if (cnt && gids[0] == IDENTITY_GROUPS_UNKNOWN)
		snprintf(text + len, size - len,
			 "; supplementary groups were ignored because the caller %s",
			 c->pid ? "is not visible in the broker's /proc (mount /proc without "
				  "hidepid)"
				: SESSION_HIDDEN_TEXT);
	free(gids);
}

void fs_refuse(struct fs_req *req, int err, const struct where *w, const char *child,
	       const char *fmt, ...)
{
	struct fs *fs = req->fs;
	struct be_caller c;
	char path[600], text[512];
	va_list ap;

	PRE(err < 0);
	fs_caller(req, &c);
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	explain_denial(err, &c, text, sizeof(text));
	node_path(w, child, path, sizeof(path));
	put_error(fs, err, &c, path, text);
	fs_reply_err(req, err);
	*fs->remark = '\0';
}

int handle_errno(const struct handle *h, int err)
{
	return err == -ESTALE && handle_is_gone(h) ? -ENODEV : err;
}

void fs_refuse_handle(struct fs_req *req, int err, const struct handle *h, const char *fmt, ...)
{
	struct fs *fs = req->fs;
	struct be_caller c;
	char text[512];
	va_list ap;

	PRE(err < 0);
	fs_caller(req, &c);
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	explain_denial(err, &c, text, sizeof(text));
	err = handle_errno(h, err);
	fs_note(fs, err, &c, h, text);
	fs_reply_err(req, err);
	*fs->remark = '\0';
}

void fs_tell(struct fs *fs, int err, uint32_t uid, const char *path, const char *sentence)
{
	put_error(fs, err, &(struct be_caller){ .uid = uid }, path, sentence);
}

void fs_note(struct fs *fs, int err, const struct be_caller *c, const struct handle *h,
	     const char *sentence)
{
	char path[600];

	transaction_guard_reject(fs, h, err);
	handle_path(h, path, sizeof(path));
	put_error(fs, err, c, path, sentence);
}

const char *fs_log_fault(const struct be_partition *part, int err)
{
	if (*part_error(part, err))
		return part_error(part, err);
	return log_errno_name(err);
}

static void on_parked_done(struct completion *token, int err, const struct be_why *why)
{
	fs_on_done(CONTAINER_OF(token, struct parked, done)->fs, token, err, why);
}

bool fs_has_room(const struct fs *fs, const struct tally *t, uint32_t uid, uint32_t max)
{
	/* A request that is replayed after a restart had its place already. */
	return t->total < max && (uid == fs->uid || (fs->relay && fs->relay->is_again) ||
				  tally_spares_reserve(t, uid, max - t->total - 1, max));
}

static struct parked *get_parked(struct fs *fs)
{
	struct parked *p;

	if (list_is_empty(&fs->free_parked))
		return malloc(sizeof(*p));
	p = LIST_ENTRY(fs->free_parked.next, struct parked, link);
	list_remove(&p->link);
	return p;
}

struct parked *park(struct fs *fs, struct fs_req *req, enum park_kind kind, struct handle *h)
{
	uint32_t uid = req->caller.uid;
	struct parked *p =
		!req->is_at_once && fs_has_room(fs, &fs->user_parked, uid, PARKED_CNT_MAX)
			? get_parked(fs)
			: NULL;

	if (!p) {
		if (h)
			transaction_guard_reject(fs, h, -ENOMEM);
		fs_reply_err(req, -ENOMEM);
		return NULL;
	}
	memset(p, 0, sizeof(*p));
	p->uid = uid;
	tally_add(&fs->user_parked, uid, 1);
	/* The request may be copied, and the relay has another copy. */
	file_memory_set(fs, uid, &p->charged, 2 * MAX(req->message.len, req->in.data.len));
	p->done.done = on_parked_done;
	p->fs = fs;
	p->magic = PARKED_MAGIC;
	p->kind = kind;
	p->req = req;
	p->h = h;
	p->relay_place = relay_park(fs);
	list_init(&p->wait.link);
	list_init(&p->turn.link);
	list_init(&p->link);
	list_put(h ? &h->parked : &fs->changes, &p->link);
	return p;
}

void unpark(struct fs *fs, struct parked *p)
{
	if (!p)
		return;
	PRE(p->magic == PARKED_MAGIC);
	p->req = NULL;
	relay_unpark(fs, p->relay_place);
	tally_subtract(&fs->user_parked, p->uid, 1);
	file_memory_set(fs, p->uid, &p->charged, 0);
	free(p->why);
	gathered_fini(&p->gathered);
	buf_fini(&p->text);
	timer_cancel(&p->timer);
	list_remove(&p->turn.link);
	list_remove(&p->wait.link);
	list_remove(&p->link);
	if ((p->kind == PARK_DATA || p->kind == PARK_WARM) && p->h && p->h->range)
		fs_wake_handle(fs, p->h);
	p->magic = 0;
	list_put(&fs->free_parked, &p->link);
}

static void retry_read(struct parked *p)
{
	WORK_ON_FILE(p->h);

	consume_read(&(struct file_read){ p->fs, p->req, p->h, p->size, p->off, p->flags, p,
					  fs_reading(p->req, true) });
}

/* Everything on the list is taken off first: who has to wait again joins the new one. */
void fs_wake_list(struct fs *fs, struct list *waiting)
{
	struct list now;

	if (list_is_empty(waiting))
		return;
	now = *waiting;
	now.next->prev = now.prev->next = &now;
	list_init(waiting);
	while (!list_is_empty(&now)) {
		struct waiter *w = LIST_ENTRY(now.next, struct waiter, link);

		list_remove(&w->link);
		if (w->is_poll) {
			struct handle *h = CONTAINER_OF(w, struct handle, poll_wait);

			handle_wake_poller(h);
			h->poller = NULL;
			if (h->ops->woken)
				h->ops->woken(fs, h);
		} else {
			struct parked *p = CONTAINER_OF(w, struct parked, wait);

			ASSERT(p->magic == PARKED_MAGIC && p->kind == PARK_DATA);
			/* For the reader, it begins anew. */
			p->req->attempts.read.since = 0;
			retry_read(p);
		}
	}
}

static struct handle *member_of_feed(const struct list *feed)
{
	return CONTAINER_OF(feed, struct give, feed)->h;
}

/* Streams that hold the partition read again: at once, or in the next fs_step(). */
static void member_wake_feeds(struct fs *fs, struct be_partition *part, bool now)
{
	LIST_FOREACH_SAFE(pos, tmp, &part->feeds) {
		struct handle *h = member_of_feed(pos);

		if (now)
			fs_wake_list(fs, &h->waiting);
		else
			fs_on_member(fs, h);
	}
}

/* Group streams read again only in the next fs_step(), because their reads ask the coordinator,
 * which may be the caller. */
static void fs_wake(struct fs *fs, struct be_partition *part)
{
	fs_wake_list(fs, &part->waiting);
	fs_wake_list(fs, &part->topic->waiting);
	member_wake_feeds(fs, part, false);
}

/* Who waits there goes on in fs_step(): the caller is in the middle of something. */
static void wake_later(struct fs *fs, struct list *waiting)
{
	while (!list_is_empty(waiting)) {
		struct list *l = waiting->next;

		list_remove(l);
		list_put(&fs->again, l);
	}
}

void fs_wake_later(struct fs *fs, struct be_partition *part)
{
	wake_later(fs, &part->waiting);
	wake_later(fs, &part->topic->waiting);
	member_wake_feeds(fs, part, false);
}

void fs_on_risen(struct fs *fs, struct be_partition *part, bool is_late)
{
	watch_on_records(fs, part);
	if (is_late) {
		fs_wake_later(fs, part);
		return;
	}
	/* Readers are answered before the writer. */
	member_wake_feeds(fs, part, true);
	fs_wake(fs, part);
}

void fs_wake_handle(struct fs *fs, struct handle *h)
{
	PRE(h->magic == HANDLE_MAGIC);
	wake_later(fs, &h->waiting);
}

void fs_on_member(struct fs *fs, void *owner)
{
	fs_wake_handle(fs, owner);
}

void fs_on_coordinator_lost(struct fs *fs, void *owner)
{
	struct handle *h = owner;

	h->has_lost_member = fs->has_lost_members = true;
}

bool fs_has_more(const struct fs *fs)
{
	return !list_is_empty(&fs->again);
}

bool fs_idle(struct fs *fs)
{
	if (!fs->late)
		return false;
	member_flush(fs);
	return true;
}

bool fs_step(struct fs *fs)
{
	if (fs->late && be_now_ms(fs->host) != fs->late_ms)
		member_flush(fs);
	if (!fs_has_more(fs))
		return false;
	fs_wake_list(fs, &fs->again);
	return true;
}

void fs_sync_failed(struct parked *p, int err, const struct be_why *why)
{
	p->failed_cnt++;
	if (!p->why && why && *why->text)
		p->why = strdup(why->text);
	if (!p->err || err == -EHOSTUNREACH)
		p->err = err;
}

static void done_sync(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct fs_req *req = p->req;
	bool is_part;

	if (err)
		fs_sync_failed(p, err, why);
	rdwr_collect_offsets(p->h);
	if (--p->pending)
		return;
	/* A refusal says that nothing was stored. */
	is_part = p->err && p->failed_cnt < p->part_cnt;
	if (is_part)
		p->err = -EHOSTUNREACH;
	p->req = NULL;
	if (p->h->ops->synced)
		p->h->ops->synced(p->h, p->err);
	if (p->is_write && is_conditional(p->h))
		conditional_on_done(fs, p->h, p->err);
	/* A failure has restored the file's earlier state, which the next process needs too. */
	if (p->err && p->h->ops->produces)
		relay_put_line(fs, p->h, p->err, true);
	relay_put_answers(fs, p->h);
	if (!p->err && !p->is_write && p->h->marks.fails_sync) {
		p->h->marks.fails_sync = false;
		relay_put_marks(fs, p->h);
		fs_sync_failed(p, -EBADMSG, &(struct be_why){ .text = MARKS_LINE_MISSING_TEXT });
	}
	if (!p->err && p->checks_losses) {
		p->req = req;
		lost_writes_check(p);
		return;
	}
	if (p->err)
		fs_refuse_handle(req, p->err, p->h, "%s%s",
				 is_part ? "only some partitions stored their records: " : "",
				 p->why ? p->why : "the sync failed; the outcome is unknown");
	else if (p->is_write)
		fs_reply_value(req, p->size);
	else
		fs_reply_err(req, 0);
	unpark(fs, p);
}

static void done_change(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	const char *text = why && *why->text ? why->text : "the change failed";
	struct where w;
	struct fs_req *req = p->req;

	if (redo_kept(fs, p, err))
		return;
	/* It was waited for, and is not to be tried again. */
	if (err == -ETIMEDOUT)
		err = -EHOSTUNREACH;
	if (p->is_repeated && group_refusal_is_inconclusive(err)) {
		err = -EHOSTUNREACH;
		text = GROUP_REPEAT_TEXT;
	}
	if (err) {
		p->req = NULL;
		if (!node_find(fs, req->in.node, &w))
			w = (struct where){ .kind = NODE_ROOT };
		fs_refuse(req, err, &w, *p->name ? p->name : NULL, "%s", text);
	} else if (p->finish) {
		p->finish(fs, p, 0, why);
		return;
	} else {
		p->req = NULL;
		fs_reply_value(req, req->in.data.len);
	}
	unpark(fs, p);
}

void fs_on_group_deleted(struct fs *fs, struct be_group *g)
{
	LIST_FOREACH(pos, &fs->handles) {
		struct handle *h = LIST_ENTRY(pos, struct handle, link);

		if (h->group == g)
			wake_later(fs, &h->waiting);
	}
	LIST_FOREACH_SAFE(pos, tmp, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->group == g)
			done_change(fs, p, 0, NULL);
	}
}

void fs_on_done(struct fs *fs, struct completion *token, int err, const struct be_why *why)
{
	struct parked *p = CONTAINER_OF(token, struct parked, done);

	PRE(token && p->magic == PARKED_MAGIC);
	switch (p->kind) {
	case PARK_SYNC:
		done_sync(fs, p, err, why);
		break;
	case PARK_CHANGE:
		done_change(fs, p, err, why);
		break;
	case PARK_WARM:
		if (!p->req) { /* interrupted meanwhile */
			unpark(fs, p);
			break;
		}
		p->kind = PARK_DATA;
		p->tries++;
		retry_read(p);
		break;
	case PARK_REDO:
		redo_on_done(fs, p);
		break;
	case PARK_OPEN:
		p->finish(fs, p, err, why);
		break;
	case PARK_DATA:
	case PARK_LOCK:
		ASSERT(!"these requests have no completion");
	}
}

void fs_on_topic_deleted(struct fs *fs, struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		fs_wake_list(fs, &t->parts[i]->waiting);
		LIST_FOREACH(pos, &t->parts[i]->feeds)
			wake_later(fs, &member_of_feed(pos)->waiting);
	}
	fs_wake_list(fs, &t->waiting);
	if (!t->has_key_index)
		return;
	LIST_FOREACH(pos, &fs->handles) {
		struct handle *h = LIST_ENTRY(pos, struct handle, link);

		if (h->key && h->topic == t)
			wake_later(fs, &h->waiting);
	}
}
