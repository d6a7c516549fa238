#include "fusefs/transactions/transaction_file.h"

#include "fusefs/forward/guest.h"
#include "fusefs/listing.h"
#include "fusefs/restart/relay.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_producers.h"
#include "shared/backend/backend_topics.h"
#include "shared/backend/backend_transactions.h"

#include <errno.h>
#include <stdio.h>

static const struct fixed_name names[] = {
	{ "control", NODE_TRANSACTION_CONTROL, false },
	{ "state", NODE_TRANSACTION_STATE, false },
	{ "topics", NODE_TRANSACTION_TOPICS, true },
	{ "offsets", NODE_TRANSACTION_OFFSETS, true },
};

static int find_id(struct fs *fs, const char *name, uint64_t *ret_id)
{
	struct be_transaction *t;
	int r = be_txn_find(fs->host, name, &t);

	if (!r)
		*ret_id = node_dir_id(NODE_TRANSACTION, t->serial);
	return r;
}

static int find_pair(enum node_kind kind, const struct where *dir, const struct be_topic *t,
		     uint64_t *ret_id)
{
	if (!t)
		return -ENOENT;
	*ret_id = node_pair_id(kind, dir->transaction->serial, t->serial);
	return *ret_id ? 0 : -EOVERFLOW;
}

static int find_group(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_TRANSACTION_GROUP, .transaction = dir->transaction };

	w.group = be_group_find(fs->host, name);
	return w.group ? node_new(fs, &w, NULL, name, ret_id) : -ENOENT;
}

/* Accepts the names of topics/T, except those with a position, which are read-only. */
static int find_of_topic(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_TRANSACTION_DATA,
			   .topic = dir->topic,
			   .transaction = dir->transaction };
	struct view view;

	if (!strcmp(name, "by-key"))
		return find_pair(NODE_TRANSACTION_BY_KEY, dir, dir->topic, ret_id);
	if (view_parse(name, &view) || view.has_at ||
	    (view.what == VIEW_PARTITION && view.partition >= dir->topic->part_cnt))
		return -ENOENT;
	return node_new(fs, &w, &view, name, ret_id);
}

int transaction_look_up(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_TRANSACTION_KEY,
			   .topic = dir->topic,
			   .transaction = dir->transaction };

	switch (dir->kind) {
	case NODE_TRANSACTIONS:
		return find_id(fs, name, ret_id);
	case NODE_TRANSACTION:
		return ops_find_fixed(fs, dir, names, ARRAY_CNT(names), name, ret_id);
	case NODE_TRANSACTION_TOPICS:
		return find_pair(NODE_TRANSACTION_TOPIC, dir, host_topic_find(fs->host, name),
				 ret_id);
	case NODE_TRANSACTION_OFFSETS:
		return find_group(fs, dir, name, ret_id);
	case NODE_TRANSACTION_TOPIC:
		return find_of_topic(fs, dir, name, ret_id);
	case NODE_TRANSACTION_BY_KEY:
		return node_new(fs, &w, NULL, name, ret_id);
	default:
		return -ENOENT;
	}
}

void transaction_list(struct fs_req *req, struct listing *l, const struct where *w)
{
	const struct fs *fs = req->fs;
	uint32_t shard = guest_shard(fs);
	struct be_transaction *t;

	if (w->kind == NODE_TRANSACTION)
		ops_list_fixed(req, l, w, names, ARRAY_CNT(names));
	if (w->kind != NODE_TRANSACTIONS)
		return;
	for (t = be_txn_next(fs->host, shard, ""); t; t = be_txn_next(fs->host, shard, t->name)) {
		struct where dir = { .kind = NODE_TRANSACTION, .transaction = t };

		listing_add_resource(req, l, t->name, &dir);
	}
}

/* Whether the request is a replay. The previous process may have made the change already. */
static bool is_replay(const struct fs *fs)
{
	return fs->relay && fs->relay->is_again;
}

static void finish_mkdir(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct where w = { .kind = NODE_TRANSACTION };
	struct stat st;

	/* The ID may have been deleted again in the meantime. */
	if (be_txn_find(fs->host, p->name, &w.transaction)) {
		fs_reply_err(p->req, -ENOENT);
	} else {
		fs_attr(fs, &w, 0, &st);
		fs_reply_entry(p->req, node_dir_id(NODE_TRANSACTION, w.transaction->serial), &st);
	}
	unpark(fs, p);
}

static void finish_unchanged(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct fs_req *req = p->req;

	p->req = NULL;
	fs_refuse(req, p->err, &(struct where){ .kind = NODE_TRANSACTIONS }, p->name, "%s",
		  p->err == -EEXIST ? "the transactional id already exists"
				    : "no such transactional id");
	unpark(fs, p);
}

/*
 * Replies with 0, -EEXIST or -ENOENT when the state of the ID is durable. These errors must wait
 * too, because a mount that has resent its request takes them as proof of its own change.
 */
static void wait_durable(struct fs_req *req, const char *name, bool is_mkdir, int result)
{
	struct fs *fs = req->fs;
	struct parked *p = park(fs, req, PARK_CHANGE, NULL);
	struct completion *token;
	int r;

	if (!p)
		return;
	token = &p->done;
	p->finish = result ? finish_unchanged : is_mkdir ? finish_mkdir : NULL;
	p->err = result;
	snprintf(p->name, sizeof(p->name), "%s", name);
	r = be_txn_sync(fs->host, name, token);
	if (r != -EINPROGRESS)
		fs_on_done(fs, token, r, NULL);
}

void transaction_mkdir(struct fs_req *req, const char *name, mode_t mode)
{
	const struct where dir = { .kind = NODE_TRANSACTIONS };
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (remote_has_transactions(fs)) {
		remote_mkdir(req);
		return;
	}
	fs_caller(req, &c);
	r = be_txn_create(fs->host, name, &c, mode & 0777, &why);
	if (r == -EINPROGRESS)
		fs_redo_after(req, be_producer_wait, fs->host);
	else if (!r || (r == -EEXIST && is_replay(fs)))
		wait_durable(req, name, true, 0);
	else if (r == -EEXIST && fs_is_from(fs, FROM_GUEST))
		wait_durable(req, name, true, r);
	else
		fs_refuse(req, r, &dir, name, "%s",
			  *why.text ? why.text : "cannot create the transactional id");
}

void transaction_rmdir(struct fs_req *req, const char *name)
{
	const struct where dir = { .kind = NODE_TRANSACTIONS };
	struct fs *fs = req->fs;
	struct be_transaction *t;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (remote_has_transactions(fs)) {
		remote_rmdir(req, NODE_TRANSACTIONS);
		return;
	}
	r = be_txn_find(fs->host, name, &t);
	fs_caller(req, &c);
	if (!r)
		r = be_txn_delete(fs->host, t, &c, &why);
	else if (is_replay(fs))
		r = 0;
	if (!r || (r == -ENOENT && fs_is_from(fs, FROM_GUEST)))
		wait_durable(req, name, false, r);
	else
		fs_refuse(req, r, &dir, name, "%s",
			  *why.text ? why.text : "no such transactional id");
}
