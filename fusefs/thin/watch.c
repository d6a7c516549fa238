/*
 * inotify events for new records. As on other mounts, a lookup that no request uses counts as a
 * watch, and topicfs-notify raises the events (docs/internals/files.md#inotify).
 *
 * The response to a lookup has the end offsets behind the name. A *round* repeats the lookup of
 * each watch, and queues events for the ends that have changed. The next round starts after those
 * have been raised.
 */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/watch/watch.h"
#include "lib/base/log.h"

#include <linux/fuse.h>
#include <poll.h>
#include <stdio.h>

#define ROUND_MS 250
#define STALL_MS 5000
#define REPORT_MS 60000
#define WATCHES_MAX 4096U
#define THREAD_CNT 256U
/* No key of a slot is this small. */
#define PLACEHOLDER_ID 2
#define LINK_ID 3

struct tm_watch {
	struct list link;
	struct tm_node *node;
	uint64_t unused_cnt; /* of its lookups */
	struct buf ends;
};

struct tm_watches {
	struct fuse_lowlevel_ops inner;
	struct list all;
	unsigned cnt, call_cnt;
	int64_t due_ms, progress_ms, report_ms;
	/* The directory that each thread has looked up last. */
	struct {
		uint32_t tid;
		uint64_t id;
	} threads[THREAD_CNT];

	struct buf events; /* each is a u64 node ID and a path with its NUL */
	size_t event_pos;
	uint32_t event_cnt;
	uint64_t current_id; /* of the event that is being raised; 0: none */
	char current[FILES_PATH_LEN];
};

static void report(struct thin_mount *m, int err, const char *text)
{
	if (m->now_ms < m->watches->report_ms)
		return;
	m->watches->report_ms = m->now_ms + REPORT_MS;
	LOG_AT(LOG_WARN, "mount", err, "%s", text);
	tm_note(m, NULL, "topics", err, text);
}

static bool is_notifier(const struct thin_mount *m, int32_t tid)
{
	return tid && tid == m->host.notifier->pid;
}

/* ---- Finding the watches ---- */

static void drop(struct thin_mount *m, struct tm_node *n)
{
	if (!n->watch)
		return;
	list_remove(&n->watch->link);
	buf_fini(&n->watch->ends);
	free(n->watch);
	n->watch = NULL;
	m->watches->cnt--;
}

/* These programs leave some lookups unused in every topic. */
static bool is_lister(const char *name)
{
	return !strcmp(name, "ls") || !strcmp(name, "find") || !strcmp(name, "du");
}

void tm_watch_on_lookup(const struct tm_call *c, struct tm_node *n, const struct thin_response *a)
{
	const uint32_t tid = c->q.caller.thread;
	struct tm_watches *all = c->m->watches;

	if (!(a->traits & THIN_HAS_ENDS) || is_notifier(c->m, (int32_t)tid) ||
	    is_lister(c->q.base.name))
		return;
	if (!n->watch) {
		n->watch = all->cnt < WATCHES_MAX ? calloc(1, sizeof(*n->watch)) : NULL;
		if (!n->watch) {
			report(c->m, -ENOSPC, "too many inotify watches: new ones get no events");
			return;
		}
		n->watch->node = n;
		buf_put(&n->watch->ends, a->state.text, a->state.len);
		list_put(&all->all, &n->watch->link);
		if (!all->cnt++)
			all->due_ms = c->m->now_ms + ROUND_MS;
	}
	n->watch->unused_cnt++;
	all->threads[tid % THREAD_CNT].tid = tid;
	all->threads[tid % THREAD_CNT].id = n->id;
}

void tm_watch_on_request(struct thin_mount *m, const struct fuse_in_header *in)
{
	struct tm_watches *all = m->watches;
	struct tm_node *n = tm_node_find(m, in->nodeid);
	bool follows_lookup = false;

	if (in->opcode == FUSE_FORGET || is_notifier(m, (int32_t)in->pid))
		return;
	if (in->pid && all->threads[in->pid % THREAD_CNT].tid == in->pid) {
		follows_lookup = all->threads[in->pid % THREAD_CNT].id == in->nodeid;
		all->threads[in->pid % THREAD_CNT].id = 0;
	}
	if (!n || !n->watch)
		return;
	/* ACCESS may come from chdir(), after which a watch on "." needs no lookup. */
	if (!n->is_directory ||
	    (follows_lookup && in->opcode != FUSE_ACCESS && !--n->watch->unused_cnt))
		drop(m, n);
}

/* ---- Rounds ---- */

/* name is NULL if the path is whole. */
static void put_event(struct tm_watches *all, uint64_t id, const char *path, const char *name)
{
	buf_put_le64(&all->events, id);
	buf_printf(&all->events, "%s%s%s", path, name ? "/" : "", name ?: "");
	buf_put_u8(&all->events, 0);
	all->event_cnt += !buf_err(&all->events);
	all->due_ms = 0;
}

static bool has_changed(const struct buf *old, struct word ends, size_t idx)
{
	const size_t pos = idx * sizeof(uint64_t);

	return idx < ends.len / sizeof(uint64_t) &&
	       le64_load(ends.text + pos) !=
		       (pos + sizeof(uint64_t) <= old->len ? le64_load(old->data + pos) : 0);
}

/* A program such as uutils' tail reads `0.json`, and waits for that name in the directory. */
static void put_open_names(struct thin_mount *m, const struct tm_node *dir, struct word ends)
{
	const size_t len = strlen(dir->path);
	const struct tm_file *f;

	for (uint32_t i = 0; (f = slots_from(&m->files, &i)); i++) {
		const char *name;

		if (f->can_write || strncmp(f->path, dir->path, len) != 0 || f->path[len] != '/')
			continue;
		name = f->path + len + 1;
		if (strchr(name, '.') && !strpbrk(name, "/@") &&
		    (*name > '9' || has_changed(&dir->watch->ends, ends, strtoul(name, NULL, 10))))
			put_event(m->watches, PLACEHOLDER_ID, f->path, NULL);
	}
}

/* ends is empty for a key. */
static void put_events(struct thin_mount *m, const struct tm_node *n, struct word ends)
{
	char name[24];

	/* The placeholder takes over the name, so that only a watch keeps the inode in memory. */
	if (!n->is_directory) {
		put_event(m->watches, n->id, n->path, NULL);
		put_event(m->watches, PLACEHOLDER_ID, n->path, NULL);
		return;
	}
	put_open_names(m, n, ends);
	for (size_t i = 0; i < ends.len / sizeof(uint64_t); i++) {
		snprintf(name, sizeof(name), "%zu", i);
		if (has_changed(&n->watch->ends, ends, i))
			put_event(m->watches, PLACEHOLDER_ID, n->path, name);
	}
	if (!ends.len)
		put_event(m->watches, PLACEHOLDER_ID, n->path, "value");
	put_event(m->watches, PLACEHOLDER_ID, n->path, "all");
}

/* Returns the channel that the call uses, or NULL without memory. */
static struct tm_channel *start(struct tm_call *c, uint64_t id, struct tm_channel *ch)
{
	if (!c)
		return NULL;
	c->id = id;
	c->m->watches->call_cnt++;
	return tm_call_start(c, ch);
}

/* Returns NULL if the call's node is no longer watched. */
static struct tm_node *finish(const struct tm_call *c)
{
	struct tm_node *n = tm_node_find(c->m, c->id);

	c->m->watches->call_cnt--;
	return n && n->watch ? n : NULL;
}

/* Opens, polls and closes a key's stream. After an error, the key counts as changed. */
static void on_key_step(struct tm_call *c, const struct thin_response *a)
{
	const struct thin_request poll = { .op = THIN_POLL, .base.op = FILES_FSTAT },
				  close = { .base.op = FILES_CLOSE };
	const struct tm_node *n = finish(c);
	const bool is_poll = c->q.op == THIN_POLL;
	bool has_failed = a->base.err;

	if (!has_failed && c->q.base.op != FILES_CLOSE)
		has_failed = !start(
			tm_call_new(c->m, NULL, c->path, is_poll ? &close : &poll, on_key_step),
			c->id, c->channel);
	if (has_failed && c->channel)
		tm_channel_disconnect(c->channel);
	if (n && (has_failed || (is_poll && a->base.value & POLLIN)))
		put_events(c->m, n, (struct word){ 0 });
}

/* Finds out whether any of the partition's new records has the key. */
static void check_key(struct thin_mount *m, const struct tm_node *n, uint64_t end)
{
	const struct thin_request q = { .base.op = FILES_OPEN };
	const struct buf *old = &n->watch->ends;
	const size_t len =
		n->is_directory ? strlen(n->path) : (size_t)(strrchr(n->path, '/') - n->path);
	const unsigned long long from = old->len >= sizeof(end) ? le64_load(old->data) : 0;
	char path[FILES_PATH_LEN];

	if (from > end ||
	    snprintf(path, sizeof(path), "%.*s/all@%llu", (int)len, n->path, from) >=
		    (int)sizeof(path) ||
	    !start(tm_call_new(m, NULL, path, &q, on_key_step), n->id, NULL))
		put_events(m, n, (struct word){ 0 });
}

static void on_ends(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = finish(c);
	bool has_news = false;

	/* Unlike a rejected login, a missing permission comes from a broker. */
	if (n && (a->base.err == -ENOENT || (a->base.err == -EACCES && c->channel->is_welcomed)))
		drop(c->m, n);
	if (!n || a->base.err)
		return;
	for (size_t i = 0; i < a->state.len / sizeof(uint64_t); i++)
		has_news |= has_changed(&n->watch->ends, a->state, i);
	if (!has_news)
		return;
	if (a->traits & THIN_IS_OF_KEY && strchr(n->path, '/'))
		check_key(c->m, n, le64_load(a->state.text));
	else
		put_events(c->m, n, a->state);
	if (buf_err(&c->m->watches->events))
		return;
	buf_reset(&n->watch->ends);
	buf_put(&n->watch->ends, a->state.text, a->state.len);
}

static void start_round(struct thin_mount *m)
{
	const struct thin_request q = { .op = THIN_LOOKUP,
					.base.op = FILES_STAT,
					.hints = THIN_WATCHES };
	struct tm_watches *all = m->watches;
	struct tm_channel *ch = NULL;

	buf_fini(&all->events);
	all->event_pos = 0;
	LIST_FOREACH(pos, &all->all) {
		const struct tm_node *n = LIST_ENTRY(pos, struct tm_watch, link)->node;
		char path[FILES_PATH_LEN], *name;

		/* A key's value does not exist after a tombstone, but its directory does. */
		snprintf(path, sizeof(path), "%s", n->path);
		name = strrchr(path, '/');
		if (!n->is_directory && name && !strncmp(name, "/value", strlen("/value")))
			*name = '\0';
		if (!n->is_replaced)
			ch = start(tm_call_new(m, NULL, path, &q, on_ends), n->id, ch);
	}
}

static void ring(struct thin_mount *m)
{
	struct watch_notifier *notifier = m->host.notifier;
	struct tm_watches *all = m->watches;
	const int32_t pid = notifier->pid;
	const int r = notifier->ring(notifier, all->event_cnt + 1);

	/* The previous notifier has exited during this event. */
	if (pid != notifier->pid && all->current_id) {
		put_event(all, all->current_id, all->current, NULL);
		all->current_id = 0;
	}
	if (r || m->now_ms - all->progress_ms >= STALL_MS)
		report(m, r ?: -ETIMEDOUT,
		       "inotify events are delayed: topicfs-notify is not running, or cannot reach "
		       "the mount at its original path");
}

int tm_watch_step(struct thin_mount *m)
{
	struct tm_watches *all = m->watches;
	const bool has_events = all->event_cnt || all->current_id;

	if (!has_events)
		all->progress_ms = m->now_ms;
	if (m->is_stopping || (!all->cnt && !has_events))
		return -1;
	if (m->now_ms >= all->due_ms) {
		if (has_events)
			ring(m);
		else if (!all->call_cnt)
			start_round(m);
		all->due_ms = m->now_ms + ROUND_MS;
	}
	return (int)(all->due_ms - m->now_ms);
}

/* ---- The notifier's requests, as in fusefs/watch/watch_ops.c ---- */

static struct fuse_entry_param entry_of(fuse_req_t req, uint64_t id)
{
	struct tm_node *n = tm_node_find(tm_of(req), id);
	const struct stat st = { .st_ino = id,
				 .st_nlink = 1,
				 .st_mode = id == LINK_ID ? S_IFLNK | 0777 : S_IFREG,
				 .st_uid = fuse_req_ctx(req)->uid,
				 .st_gid = fuse_req_ctx(req)->gid };

	return n ? tm_node_entry(n) : (struct fuse_entry_param){ .ino = id, .attr = st };
}

/* Returns 0 if the broker must look the path up. */
static uint64_t find_for_notifier(struct thin_mount *m, const char *path)
{
	const bool is_target = !strcmp(path, m->watches->current);
	struct tm_node *n =
		is_target ? tm_node_find(m, m->watches->current_id) : tm_node_directory(m, path);

	if (*path == '.')
		return LINK_ID;
	if (is_target && (!n || !n->watch))
		return PLACEHOLDER_ID;
	if (!n)
		return 0;
	n->lookup_cnt++;
	return n->id;
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct thin_mount *m = tm_of(req);
	char path[FILES_PATH_LEN];
	struct fuse_entry_param e;
	uint64_t id = 0;

	if (is_notifier(m, fuse_req_ctx(req)->pid)) {
		if (!tm_node_path(req, parent, name, path))
			return;
		id = find_for_notifier(m, path);
	}
	if (!id) {
		m->watches->inner.lookup(req, parent, name);
		return;
	}
	e = entry_of(req, id);
	fuse_reply_entry(req, &e);
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct thin_mount *m = tm_of(req);
	struct tm_watches *all = m->watches;
	const bool is_own = is_notifier(m, fuse_req_ctx(req)->pid);
	const char *path;

	if (is_own)
		all->current_id = 0;
	if (!is_own || !all->event_cnt) {
		fuse_reply_err(req, ENOENT);
		return;
	}
	all->current_id = le64_load(all->events.data + all->event_pos);
	path = (const char *)all->events.data + all->event_pos + sizeof(uint64_t);
	snprintf(all->current, sizeof(all->current), "%s", path);
	all->event_pos += sizeof(uint64_t) + strlen(path) + 1;
	all->event_cnt--;
	all->progress_ms = m->now_ms;
	fuse_reply_readlink(req, all->current);
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		       struct fuse_file_info *fi)
{
	struct thin_mount *m = tm_of(req);
	struct fuse_entry_param e;

	if (!is_notifier(m, fuse_req_ctx(req)->pid)) {
		m->watches->inner.setattr(req, ino, attr, to_set, fi);
		return;
	}
	m->watches->current_id = 0;
	e = entry_of(req, ino);
	fuse_reply_attr(req, &e.attr, 0);
}

int tm_watch_start(struct thin_mount *m, struct fuse_lowlevel_ops *ops)
{
	m->watches = calloc(1, sizeof(*m->watches));
	if (!m->watches)
		return -ENOMEM;
	list_init(&m->watches->all);
	m->watches->inner = *ops;
	m->on_forget = drop;
	ops->lookup = op_lookup;
	ops->readlink = op_readlink;
	ops->setattr = op_setattr;
	return 0;
}

void tm_watch_stop(struct thin_mount *m)
{
	if (!m->watches)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &m->watches->all)
		drop(m, LIST_ENTRY(pos, struct tm_watch, link)->node);
	buf_fini(&m->watches->events);
	free(m->watches);
}
