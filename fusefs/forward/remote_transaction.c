/*
 * Forwarding for transactions/. The coordinator of a shard holds its transactional ids and
 * their sessions. This file tracks what a new coordinator needs to continue a session.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/session.h"
#include "fusefs/transactions/transaction_guard.h"
#include "shared/backend/backend_transactions.h"

#include <ctype.h>
#include <errno.h>

/* A position in the listing of transactions/ has the shard in its bits from here on. */
#define LISTING_SHARD_SHIFT 32
/* The length of the entries "." and "..", with which the listing of each shard starts. */
#define DOTS_LEN 64U

/* ---- Routing ---- */

uint32_t remote_transaction_hash(const char *path, const char *name, uint32_t otherwise)
{
	static const char dir[] = "transactions";
	size_t len = strlen(dir);

	if (!path || strncmp(path, dir, len) != 0)
		return otherwise;
	if (path[len])
		return transaction_hash(path + len + 1);
	return name ? transaction_hash(name) : otherwise;
}

/* ---- Listing ---- */

static void move_listing(struct remote_req *a)
{
	remote_req_move(a, remote_of(a->r->fs, (struct remote_key){ REMOTE_FOR_GROUPS, a->hash }));
}

void remote_transactions_list(struct remote_req *a)
{
	a->hash = (uint32_t)(a->in.pos >> LISTING_SHARD_SHIFT);
	a->in.pos = (uint32_t)a->in.pos;
	a->lists_shards = true;
	move_listing(a);
}

bool remote_transactions_list_next(struct remote_req *a)
{
	if (a->hash + 1ULL >= a->r->fs->remote->shard_cnt)
		return false;
	a->hash++;
	a->in.pos = DOTS_LEN;
	move_listing(a);
	return true;
}

void remote_transactions_listed(const struct remote_req *a, struct fs_req *req, const void *body,
				size_t len)
{
	struct buf entries = { 0 };

	buf_put(&entries, body, len);
	for (size_t pos = 0; pos + sizeof(struct dir_entry) <= entries.len;) {
		struct dir_entry *d = (void *)(entries.data + pos);

		d->next |= (uint64_t)a->hash << LISTING_SHARD_SHIFT;
		pos += dir_entry_len(d->name_len);
	}
	if (buf_err(&entries))
		fs_reply_err(req, -ENOMEM);
	else
		fs_reply_buf(req, entries.data, entries.len);
	buf_fini(&entries);
}

/* ---- Open files ---- */

bool remote_is_of_transaction(const struct handle *h)
{
	return h->kind == NODE_TRANSACTION_CONTROL || h->kind == NODE_TRANSACTION_STATE ||
	       h->kind == NODE_TRANSACTION_GROUP || (h->node && h->node->transaction);
}

static bool has_session(const struct remote_file *f)
{
	return f->h->kind == NODE_TRANSACTION_CONTROL && f->h->can_read && f->h->can_write;
}

void remote_transaction_who(struct remote *r, struct remote_file *f)
{
	size_t len = strlen("control");

	if (!remote_is_of_transaction(f->h) || has_session(f))
		return;
	LIST_FOREACH_ENTRY(const struct remote_file, c, &r->files, link) {
		if (!has_session(c) ||
		    strncmp(c->h->path, f->h->path, strlen(c->h->path) - len) != 0 ||
		    !session_descends(f->who.pid, c->who.pid))
			continue;
		f->who.pid = c->who.pid;
		return;
	}
}

void remote_transaction_open(const struct remote_file *f, struct remote_req *a)
{
	if (!remote_is_of_transaction(f->h))
		return;
	a->in.who.pid = f->who.pid;
	if (!has_session(f))
		return;
	buf_put_le64(&a->data, f->session);
	buf_put_le64(&a->data, f->pos);
}

void remote_transaction_opened(struct remote_file *f, const uint8_t *extra, size_t len)
{
	if (has_session(f) && len >= 8)
		f->session = le64_load(extra);
}

/* The coordinator has just accepted a `begin` of f, so it rejects the older sessions of that ID for
 * good. Their commits must get its answer, and not fail because of a write of the new session. */
static void supersede_older(struct remote *r, const struct remote_file *f)
{
	LIST_FOREACH_ENTRY(const struct remote_file, c, &r->files, link)
		if (has_session(c) && c->session && c->session < f->session &&
		    !strcmp(c->h->path, f->h->path))
			c->h->is_superseded = true;
}

void remote_transaction_wrote(struct remote_file *f, const struct remote_req *a)
{
	static const char begin[] = "begin";
	const char *text = (const char *)a->data.data;
	size_t len = a->data.len;

	if (!has_session(f))
		return;
	while (len && isspace((unsigned char)*text)) {
		text++;
		len--;
	}
	if (len < strlen(begin) || memcmp(text, begin, strlen(begin)) != 0)
		return;
	transaction_guard_begin(a->r->fs, f->h);
	supersede_older(a->r, f);
	f->pos++;
	remote_put(a->r->fs, f);
}

void remote_transactions_resume(struct remote *r)
{
	LIST_FOREACH_ENTRY(struct remote_file, f, &r->files, link)
		if (has_session(f) && f->session && !f->is_opening)
			r->is_resuming |= remote_open_there(r, f, NULL);
}

static bool is_resuming(const struct remote_file *f)
{
	return has_session(f) && f->session && f->is_opening;
}

bool remote_waits_for_session(struct remote *r, const struct remote_req *a)
{
	/* No hash of an id has this value. */
	const uint32_t none = UINT32_MAX;
	uint32_t hash;

	if (!r->is_resuming || (a->f && is_resuming(a->f)))
		return false;
	hash = remote_transaction_hash(a->path, a->name, none);
	if (hash == none)
		return false;
	r->is_resuming = false;
	LIST_FOREACH_ENTRY(const struct remote_file, f, &r->files, link) {
		r->is_resuming |= is_resuming(f);
		if (is_resuming(f) && f->hash == hash)
			return true;
	}
	return false;
}
