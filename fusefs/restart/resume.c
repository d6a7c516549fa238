/*
 * Resumes the mount from the state that the previous broker process left in the relay (relay.h).
 *
 * It first finds the requests that are still unanswered. It then restores the open files, except
 * those whose OPEN was never answered. Finally it replays the requests. The request that was in
 * progress may be partly done, which its saved appends and lines reveal.
 */
#include "fusefs/file_memory.h"
#include "fusefs/file_ops.h"
#include "fusefs/kernel/kernel.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/transactions/transaction_file.h"
#include "fusefs/write/held_line.h"
#include "shared/backend/backend_queues.h"
#include "shared/backend/backend_topics.h"

#include "lib/base/log.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdlib.h>

#define NODE_TABLE_BIT (1ULL << 63)
#define IN_REQUEST UINT32_MAX /* the slot of the request that was in progress */

/* A request to replay. */
struct replay {
	uint64_t unique;
	int64_t since_ms;
	uint32_t place;
};

struct resume {
	struct fs *fs;
	struct relay *r;
	struct kernel *kernel;
	resume_waits_fn *waits;
	struct replay *all; /* owned; sorted by unique */
	size_t cnt;
};

static int compare_unique(const void *a, const void *b)
{
	const struct replay *x = a, *y = b;

	return x->unique < y->unique ? -1 : x->unique > y->unique;
}

static struct replay *find(const struct resume *re, uint64_t unique)
{
	const struct replay key = { .unique = unique };

	return bsearch(&key, re->all, re->cnt, sizeof(key), compare_unique);
}

static void forget_parked(struct relay *r, uint32_t place)
{
	r->m->parked[place].unique = 0;
	r->free[r->free_cnt++] = place;
}

/* Some opcodes get no reply, so the kernel does not track them. */
static bool has_answer(const struct fuse_in_header *in)
{
	return in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET &&
	       in->opcode != FUSE_INTERRUPT;
}

/* Collects the unanswered requests without duplicates. A parked request may occupy two slots, and
 * may also be the request that was in progress. */
static int find_requests(struct resume *re)
{
	const struct fuse_in_header *in =
		CONTAINER_OF(re->r->unique, struct fuse_in_header, unique);
	struct relay_memory *m = re->r->m;
	size_t cnt = 0;

	re->all = calloc(m->parked_top + 1, sizeof(*re->all));
	if (!re->all)
		return -ENOMEM;
	if (in->unique && has_answer(in) && re->waits(re->kernel, in->unique))
		re->all[re->cnt++] = (struct replay){ in->unique, INT64_MAX, IN_REQUEST };
	for (uint32_t i = 0; i < m->parked_top; i++) {
		const struct relay_parked *p = &m->parked[i];

		if (!p->unique)
			continue;
		if (re->cnt && re->all[0].place == IN_REQUEST && re->all[0].unique == p->unique) {
			re->all[0].since_ms = p->since_ms;
			forget_parked(re->r, i);
		} else if (re->waits(re->kernel, p->unique)) {
			re->all[re->cnt++] = (struct replay){ p->unique, p->since_ms, i };
		} else {
			forget_parked(re->r, i);
		}
	}
	qsort(re->all, re->cnt, sizeof(*re->all), compare_unique);
	for (size_t i = 0; i < re->cnt; i++) {
		struct replay *last = &re->all[cnt - 1];

		if (!cnt || last->unique != re->all[i].unique) {
			re->all[cnt++] = re->all[i];
			continue;
		}
		/* Keep the slot that records more of the request's appends. */
		if (m->parked[re->all[i].place].append_cnt > m->parked[last->place].append_cnt) {
			uint32_t place = last->place;

			last->place = re->all[i].place;
			re->all[i].place = place;
		}
		forget_parked(re->r, re->all[i].place);
	}
	re->cnt = cnt;
	return 0;
}

static int restore_kind(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const struct relay_file *f = saved->record;

	h->mode = (enum read_mode)f->mode;
	/* A range of lines may have been opened as a window. */
	h->ops = f->mode == READ_WINDOW ? &window_file_ops : file_ops_choose(h, false);
	/* In a cluster the coordinator may have moved, so resume through forwarding. */
	if (f->mode == READ_REMOTE ||
	    (fs->remote &&
	     (f->mode == READ_MEMBER || f->mode == READ_QUEUE || f->kind == NODE_JOIN)))
		return remote_file_ops.restore(fs, h, saved);
	if (!h->ops->restore)
		return -ESTALE;
	return render_open(fs, h, &saved->opener) ? -ENOMEM : h->ops->restore(fs, h, saved);
}

/* If the file cannot be restored, it is left as one that fails every request. */
static void restore_state(struct fs *fs, struct relay_file *f, struct handle *h, bool is_gone)
{
	struct saved_file saved = { .record = f,
				    .opener = { .uid = f->uid,
						.gid = f->gid,
						.pid = f->tid,
						.tgid = f->tgid,
						.commit = h->options.commit } };
	int r = relay_get_bytes(fs->relay, h, &saved.bytes) ?: held_line_resume(fs, h);

	if (!r)
		r = !is_gone && f->mode != READ_LOST ? restore_kind(fs, h, &saved) : -ECONNABORTED;
	if (r) {
		handle_set_ops(fs, h, &lost_file_ops, NULL);
		h->mode = f->mode = READ_LOST;
		transaction_file_lost(h, &saved.bytes);
		LOG_AT(LOG_DEBUG, "mount", r, "cannot restore the open file %.200s", f->name);
	}
	buf_fini(&saved.bytes);
}

/* Returns false if the file is a key's, and its directory is no longer known. */
static bool find_key(const struct fs *fs, const struct view *view, struct where *w)
{
	if (view->what != VIEW_KEY && view->what != VIEW_VALUE)
		return true;
	w->key = w->topic ? key_dir_by_tag(&fs->keys, view->key_tag, w->topic->serial) : NULL;
	return w->key;
}

/* The kernel has the file open, so it always gets a handle. */
static int restore_file(struct resume *re, struct relay_file *f)
{
	const struct fs *fs = re->fs;
	struct where w = { .kind = (enum node_kind)f->kind };
	struct handle *h;
	bool is_deleted, is_gone;
	int r = 0;

	w.topic = f->topic ? host_topic_by_serial(fs->host, f->topic) : NULL;
	w.group = f->group ? be_group_by_serial(fs->host, f->group) : NULL;
	is_deleted = (f->topic && !w.topic) || (f->group && !w.group);
	is_gone = is_deleted || !find_key(fs, &f->view, &w);
	if (is_gone)
		w.topic = NULL, w.group = NULL;
	if (!is_gone && f->nodeid & NODE_TABLE_BIT) {
		r = node_restore(re->fs, f->nodeid, &w, &f->view, f->name);
		if (r && r != -EEXIST)
			return r;
		if (!node_find(re->fs, f->nodeid, &w))
			return -EIO;
	}
	r = handle_new(re->fs, &w, f->flags, f->uid, f->fh, &h);
	if (r)
		return r;
	h->life += is_deleted; /* for handle_is_gone() */
	h->is_allowed_by_rule = f->is_allowed_by_rule;
	h->tid = f->tid;
	h->tgid = f->tgid;
	restore_state(re->fs, f, h, is_gone);
	file_memory_update(re->fs, h->fh);
	return 0;
}

/* Returns false if something that the node belongs to is no longer known. */
static bool find_owners(struct fs *fs, const struct relay_node *n, struct where *w)
{
	uint64_t topic = n->topic, group = n->group;
	uint64_t *id = topic & RELAY_OF_TRANSACTION ? &topic : &group;
	struct where dir;

	if (*id & RELAY_OF_TRANSACTION) {
		if (!node_find(fs, node_dir_id(NODE_TRANSACTION, *id & ~RELAY_OF_TRANSACTION),
			       &dir))
			return false;
		w->transaction = dir.transaction;
		*id = 0;
	}
	w->topic = topic ? host_topic_by_serial(fs->host, topic) : NULL;
	w->group = group ? be_group_by_serial(fs->host, group) : NULL;
	return (w->topic || !topic) && (w->group || !group) && find_key(fs, &n->view, w);
}

/* Restores recently looked-up nodes, which may be about to be opened. The newest come first,
 * because they may have reused the table slots of older ones. */
static int restore_nodes(struct resume *re)
{
	int r = 0;

	for (uint32_t i = 1; (!r || r == -EEXIST) && i <= RELAY_NODE_CNT; i++) {
		const struct relay_memory *m = re->r->m;
		const struct relay_node *n = &m->nodes[(m->node_next - i) % RELAY_NODE_CNT];
		struct where w = { .kind = (enum node_kind)n->kind };

		if (n->nodeid && find_owners(re->fs, n, &w))
			r = node_restore(re->fs, n->nodeid, &w, &n->view, n->name);
	}
	return r == -EEXIST ? 0 : r;
}

static int restore_files(struct resume *re)
{
	struct relay_memory *m = re->r->m;
	int r = 0;

	re->fs->node_gen = m->node_gen;
	re->fs->dirs.gen_min = m->dir_gen + 1;
	for (uint32_t i = 0; !r && i < m->file_top; i++) {
		struct relay_file *f = &m->files[i];

		if (f->fh && find(re, f->unique))
			f->fh = 0;
		if (f->fh)
			r = restore_file(re, f);
	}
	if (!r)
		r = restore_nodes(re);
	node_relink(re->fs);
	slots_relink(&re->fs->files);
	return r;
}

static int restore_locks(struct resume *re)
{
	struct lock_kept *k = &re->r->m->locks;
	int r = 0;

	lock_keep(re->fs->locks, k);
	for (uint32_t i = 0; !r && i < k->top; i++) {
		struct handle *h = slots_find(&re->fs->files, k->v[i].file);

		if (h && k->v[i].kind != LOCK_KIND_NONE && k->v[i].space == LOCK_SPACE_POSIX)
			r = handle_own_lock(h, k->v[i].owner);
	}
	return r;
}

static int replay_request(struct resume *re, const struct replay *a)
{
	struct relay *r = re->r;
	struct fuse_in_header *in = CONTAINER_OF(r->unique, struct fuse_in_header, unique);
	size_t len = in->len;
	void *message = in;

	if (a->place != IN_REQUEST) {
		message = relay_message(r, a->place, &len);
		if (!message)
			return -ENOMEM;
	}
	r->is_again = true;
	r->since_ms = a->since_ms;
	if (a->place != IN_REQUEST) {
		relay_get_appends(r, a->place);
		relay_set_request(r, message, len);
	}
	r->again_idx = 0;
	r->again_cnt = r->m->append_cnt;
	kernel_receive(re->kernel, message, len);
	r->is_again = false;
	r->since_ms = INT64_MAX;
	r->again_cnt = 0;
	if (a->place != IN_REQUEST) {
		free(message);
		relay_unpark(re->fs, a->place);
	}
	relay_end_request(r);
	return 0;
}

int resume(struct fs *fs, struct kernel *k, resume_waits_fn *waits)
{
	struct resume re = { .fs = fs, .r = fs->relay, .kernel = k, .waits = waits };
	struct relay_memory *m = fs->relay->m;
	int r = find_requests(&re);

	if (!r)
		r = restore_files(&re);
	if (!r)
		r = restore_locks(&re);
	if (!r) {
		relay_keep_receipts(fs);
		be_members_resumed(fs->host);
		be_queue_on_resumed(fs->host);
	}
	/* Replay the in-progress request first, because the next one overwrites its appends. */
	for (size_t i = 0; !r && i < re.cnt; i++)
		if (re.all[i].place == IN_REQUEST)
			r = replay_request(&re, &re.all[i]);
	if (!r)
		relay_end_request(fs->relay);
	for (size_t i = 0; !r && i < re.cnt; i++)
		if (re.all[i].place != IN_REQUEST)
			r = replay_request(&re, &re.all[i]);
	/* Wake all pollers, so that they register again. */
	for (uint32_t i = 0; !r && i < m->file_top; i++)
		if (m->files[i].fh && m->files[i].is_polled)
			k->transport.notify(&k->transport, m->files[i].poll_kh);
	free(re.all);
	return r;
}
