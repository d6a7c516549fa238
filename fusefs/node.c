#include "fusefs/forward/remote.h"
#include "fusefs/links/link_names.h"
#include "fusefs/read/range.h"
#include "fusefs/restart/relay.h"
#include "fusefs/watch/watch.h"
#include "fusefs/write/conditional.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_schemas.h"
#include "shared/backend/backend_topics.h"
#include "shared/backend/backend_transactions.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHUNK 256U
/* Two serials in one node id. */
#define PAIR_BITS 28
#define PAIR_MASK ((1ULL << PAIR_BITS) - 1)

const struct fixed_node fixed_nodes[] = {
	{ NODE_ROOT, NODE_README, "README", false },
	{ NODE_ROOT, NODE_TOPICS, "topics", true },
	{ NODE_ROOT, NODE_GROUPS, "groups", true },
	{ NODE_ROOT, NODE_SCHEMAS, "schemas", true },
	{ NODE_ROOT, NODE_TRANSACTIONS, "transactions", true },
	{ NODE_ROOT, NODE_LINKS, "links", true },
	{ NODE_ROOT, NODE_CLUSTER, "cluster", true },
	{ NODE_ROOT, NODE_TRASH, "trash", true },
	{ NODE_TRASH, NODE_TRASH_TOPICS, "trash/topics", true },
	{ NODE_TRASH, NODE_TRASH_GROUPS, "trash/groups", true },
	{ NODE_ROOT, NODE_METRICS, "metrics", false },
	{ NODE_ROOT, NODE_ERRORS, "errors", false },
	{ NODE_ROOT, NODE_HEALTH, "health", false },
	{ NODE_CLUSTER, NODE_BROKERS, "cluster/brokers", false },
	{ NODE_CLUSTER, NODE_CONTROLLER, "cluster/controller", false },
	{ NODE_CLUSTER, NODE_PARTITIONS, "cluster/partitions", false },
	{ NODE_CLUSTER, NODE_SCHEMA_LIST, "cluster/schemas", false },
	{ NODE_CLUSTER, NODE_CONTROL, "cluster/control", false },
	{ NODE_CLUSTER, NODE_SOCKET, "cluster/socket", false },
	{ NODE_CLUSTER, NODE_OVERRIDES, "cluster/overrides", false },
	{ NODE_CLUSTER, NODE_PLAN, "cluster/plan", false },
	{ NODE_CLUSTER, NODE_USERS, "cluster/users", false },
	{ NODE_CLUSTER, NODE_ACLS, "cluster/acls", false },
	{ NODE_CLUSTER, NODE_QUOTAS, "cluster/quotas", false },
	{ NODE_CLUSTER, NODE_USAGE, "cluster/usage", false },
	{ NODE_CLUSTER, NODE_VERIFIERS, "cluster/verifiers", false },
	{ NODE_CLUSTER, NODE_STATS, "cluster/stats", false },
	{ NODE_CLUSTER, NODE_SETTINGS, "cluster/settings", false },
	{ NODE_CLUSTER, NODE_BACKUP, "cluster/backup", false },
	{ 0 },
};

static struct node *slot(struct fs *fs, uint32_t idx)
{
	return &fs->node_chunks[idx / CHUNK][idx % CHUNK];
}

uint64_t node_pair_id(enum node_kind kind, uint64_t first, uint64_t second)
{
	if (first > PAIR_MASK || second > PAIR_MASK)
		return 0;
	return (uint64_t)kind << 56 | first << PAIR_BITS | second;
}

uint64_t node_offsets_id(const struct be_group *g, const struct be_topic *t)
{
	return node_pair_id(NODE_OFFSETS_TOPIC, g->serial, t->serial);
}

static struct be_transaction *transaction_of(const struct fs *fs, uint64_t serial)
{
	return remote_has_transactions(fs) ? remote_transaction(fs, serial)
					   : be_txn_by_serial(fs->host, serial);
}

static bool find_dir(struct fs *fs, uint64_t nodeid, struct where *ret)
{
	uint64_t serial = nodeid & ((1ULL << 56) - 1);

	ret->kind = (enum node_kind)(nodeid >> 56);
	switch (ret->kind) {
	case NODE_KEY_DIR:
		ret->key = key_dir_find(&fs->keys, nodeid);
		if (ret->key)
			ret->topic = host_topic_by_serial(fs->host, ret->key->topic);
		return ret->topic != NULL;
	case NODE_TOPIC:
	case NODE_KEYS:
	case NODE_BY_KEY:
	case NODE_AFTER:
	case NODE_PRODUCERS:
		ret->topic = host_topic_by_serial(fs->host, serial);
		return ret->topic != NULL;
	case NODE_GROUP:
	case NODE_STREAMS:
	case NODE_OFFSETS:
	case NODE_MEMBERS:
		ret->group = be_group_by_serial(fs->host, serial);
		return ret->group != NULL;
	case NODE_SUBJECT:
		return be_subject_by_serial(fs->host, serial, &ret->subject);
	case NODE_LINK:
		return be_link_by_serial(fs->host, serial, &ret->link);
	case NODE_OFFSETS_TOPIC:
		ret->group = be_group_by_serial(fs->host, serial >> PAIR_BITS);
		ret->topic = host_topic_by_serial(fs->host, serial & PAIR_MASK);
		return ret->group && ret->topic;
	case NODE_TRANSACTION:
	case NODE_TRANSACTION_TOPICS:
	case NODE_TRANSACTION_OFFSETS:
		ret->transaction = transaction_of(fs, serial);
		return ret->transaction;
	case NODE_TRANSACTION_TOPIC:
	case NODE_TRANSACTION_BY_KEY:
		ret->transaction = transaction_of(fs, serial >> PAIR_BITS);
		ret->topic = host_topic_by_serial(fs->host, serial & PAIR_MASK);
		return ret->transaction && ret->topic;
	default:
		return false;
	}
}

bool node_find(struct fs *fs, uint64_t nodeid, struct where *ret)
{
	*ret = (struct where){ 0 };
	if (nodeid & NODE_TABLE_BIT) {
		uint32_t idx = (uint32_t)nodeid;
		struct node *n;

		if (idx >= fs->node_cnt)
			return false;
		n = slot(fs, idx);
		if (n->kind == NODE_NONE || n->gen != (uint32_t)(nodeid >> 32 & 0x7fffffffU))
			return false;
		*ret = (struct where){ .kind = n->kind,
				       .topic = n->topic,
				       .group = n->group,
				       .transaction = n->transaction,
				       .key = n->key,
				       .node = n };
		return true;
	}
	if (nodeid < NODE_FIXED_END || nodeid == NODE_OVERRIDES || nodeid == NODE_PLAN ||
	    node_is_access(nodeid) || nodeid == NODE_USAGE || nodeid == NODE_VERIFIERS ||
	    nodeid == NODE_LINKS || nodeid == NODE_SETTINGS || nodeid == NODE_BACKUP ||
	    (nodeid >= NODE_TRASH && nodeid <= NODE_STATS)) {
		ret->kind = (enum node_kind)nodeid;
		return nodeid != 0;
	}
	return find_dir(fs, nodeid, ret);
}

static int grow(struct fs *fs)
{
	struct node *chunk;

	if (ARRAY_RESERVE(fs->node_chunks, fs->node_cnt / CHUNK, fs->node_cap, 16))
		return -ENOMEM;
	chunk = calloc(CHUNK, sizeof(*chunk));
	if (!chunk)
		return -ENOMEM;
	fs->node_chunks[fs->node_cnt / CHUNK] = chunk;
	for (uint32_t i = 0; i < CHUNK; i++) {
		chunk[i].idx = fs->node_cnt + i;
		chunk[i].next_free = fs->node_free;
		fs->node_free = fs->node_cnt + i + 1;
	}
	fs->node_cnt += CHUNK;
	return 0;
}

static uint64_t *shared_slot(struct fs *fs, const struct where *dir, const char *name)
{
	const uint64_t parent = dir->key ? dir->key->id : dir->topic->serial;

	return &fs->shared_nodes[(hash_xxh3(name, strlen(name)) + parent) % SHARED_NODE_CNT];
}

/* A thousand programs that open `0@latest` at once would else undo each other's look-ups. */
static bool find_shared(struct fs *fs, const struct where *dir, const char *name,
			uint64_t *ret_nodeid)
{
	struct where w;

	*ret_nodeid = *shared_slot(fs, dir, name);
	if (!*ret_nodeid || !node_find(fs, *ret_nodeid, &w) || !w.node || w.topic != dir->topic ||
	    w.key != dir->key || where_is_gone(&w) || strcmp(w.node->name, name) != 0 ||
	    w.node->inode_size.was_revealed)
		return false;
	w.node->lookups++;
	relay_put_node(fs, *ret_nodeid, w.node);
	if (!w.node->opens) {
		list_remove(&w.node->idle);
		list_put(&fs->idle_nodes, &w.node->idle);
	}
	return true;
}

static void put_idle(struct fs *fs, struct node *n)
{
	list_put(&fs->idle_nodes, &n->idle);
	fs->idle_cnt++;
}

static void take_idle(struct fs *fs, struct node *n)
{
	PRE(fs->idle_cnt);
	list_remove(&n->idle);
	fs->idle_cnt--;
}

static void release(struct fs *fs, struct node *n)
{
	take_idle(fs, n);
	if (n->topic)
		host_topic_unref(fs->host, n->topic);
	if (n->group)
		be_group_unref(fs->host, n->group);
	if (n->transaction)
		be_txn_unref(n->transaction);
	key_dir_unref(&fs->keys, n->key);
	free(n->name);
	*n = (struct node){ .idx = n->idx, .next_free = fs->node_free };
	fs->node_free = n->idx + 1;
}

/* Fills a free slot with an idle node that has one lookup. Takes `name`. */
static void occupy(struct fs *fs, struct node *n, uint32_t gen, const struct where *what,
		   char *name)
{
	*n = (struct node){ .idx = n->idx,
			    .gen = gen & 0x7fffffffU,
			    .lookups = 1,
			    .life = life_of(what->topic, what->group),
			    .kind = what->kind,
			    .topic = what->topic,
			    .group = what->group,
			    .key = what->key,
			    .transaction = what->transaction,
			    .name = name };
	topic_ref(n->topic);
	group_ref(n->group);
	key_dir_ref(&fs->keys, n->key);
	transaction_ref(n->transaction);
	put_idle(fs, n);
}

int node_new(struct fs *fs, const struct where *what, const struct view *view, const char *name,
	     uint64_t *ret_nodeid)
{
	bool has_age =
		view && (view->from.kind == POSITION_AGE_MS || view->to.kind == POSITION_AGE_MS);
	/* The kernel serializes the writes to an inode, so a writable name is never shared. Neither
	 * is an age, which each lookup turns into a time. */
	bool shares = view && view->has_at && !range_can_have_size(view) &&
		      !conditional_accepts(view) && !has_age;
	struct node *n;
	char *copy;
	int r;

	if (shares && find_shared(fs, what, name, ret_nodeid))
		return 0;
	if (fs->idle_cnt >= IDLE_NODES_MAX)
		release(fs, LIST_ENTRY(fs->idle_nodes.next, struct node, idle));
	r = fs->node_free ? 0 : grow(fs);
	if (r)
		return r;
	copy = strdup(name);
	if (!copy)
		return -ENOMEM;
	n = slot(fs, fs->node_free - 1);
	fs->node_free = n->next_free;
	occupy(fs, n, ++fs->node_gen, what, copy);
	if (view)
		n->view = *view;
	if (has_age) {
		int64_t now_ms = be_now_ms(fs->host);

		position_fix(&n->view.from, now_ms);
		position_fix(&n->view.to, now_ms);
	}
	if (fs->relay)
		fs->relay->m->node_gen = fs->node_gen;
	*ret_nodeid = node_id(n);
	relay_put_node(fs, *ret_nodeid, n);
	if (shares)
		*shared_slot(fs, what, name) = *ret_nodeid;
	return 0;
}

int node_restore(struct fs *fs, uint64_t nodeid, const struct where *what, const struct view *view,
		 const char *name)
{
	uint32_t idx = (uint32_t)nodeid;
	struct node *n;
	char *copy;
	int r = 0;

	PRE(nodeid & NODE_TABLE_BIT);
	while (!r && idx >= fs->node_cnt)
		r = grow(fs);
	if (r)
		return r;
	n = slot(fs, idx);
	if (n->kind != NODE_NONE)
		return -EEXIST;
	copy = strdup(name);
	if (!copy)
		return -ENOMEM;
	occupy(fs, n, (uint32_t)(nodeid >> 32), what, copy);
	n->view = *view;
	return 0;
}

void node_relink(struct fs *fs)
{
	fs->node_free = 0;
	for (uint32_t i = fs->node_cnt; i-- > 0;) {
		struct node *n = slot(fs, i);

		if (n->kind != NODE_NONE)
			continue;
		n->next_free = fs->node_free;
		fs->node_free = i + 1;
	}
}

void node_forget(struct fs *fs, uint64_t nodeid, uint64_t lookups)
{
	struct where w;

	watch_on_forget(fs, nodeid, lookups);
	if (!(nodeid & NODE_TABLE_BIT) || !node_find(fs, nodeid, &w))
		return;
	w.node->lookups -= MIN(w.node->lookups, lookups);
	if (!w.node->lookups && !w.node->opens)
		release(fs, w.node);
}

void fs_reply_entry(struct fs_req *req, uint64_t node, const struct stat *attr)
{
	struct fs *fs = req->fs;

	if (fs_reply(req, &(struct fs_reply){ .value = node, .attr = attr }))
		node_forget(fs, node, 1);
}

void node_hold(struct fs *fs, struct node *n)
{
	if (n && !n->opens++)
		take_idle(fs, n);
}

/* The kernel may keep the name of something deleted, below a directory that nobody finds, until it
 * is short of memory. */
void node_unhold(struct fs *fs, struct node *n)
{
	if (!n || --n->opens)
		return;
	put_idle(fs, n);
	if (!n->lookups || (n->topic && n->topic->deleted) || (n->group && n->group->deleted) ||
	    n->life != life_of(n->topic, n->group))
		release(fs, n);
}

void node_fini(struct fs *fs)
{
	while (fs->idle_cnt)
		release(fs, LIST_ENTRY(fs->idle_nodes.next, struct node, idle));
	for (uint32_t i = 0; i < fs->node_cnt / CHUNK; i++)
		free(fs->node_chunks[i]);
	free(fs->node_chunks);
	fs->node_chunks = NULL;
	fs->node_cnt = fs->node_cap = fs->node_free = 0;
}

static const char *fixed_path(enum node_kind kind)
{
	if (kind == NODE_SUBJECT || kind == NODE_SCHEMA || kind == NODE_SUBJECT_CONFIG)
		kind = NODE_SCHEMAS;
	if (kind == NODE_GROUP_SHARDS)
		kind = NODE_CLUSTER;
	for (const struct fixed_node *f = fixed_nodes; f->path; f++) {
		if (f->kind == kind)
			return f->path;
	}
	return "";
}

/* The same of a topic's. */
static const char *topic_path(enum node_kind kind)
{
	switch (kind) {
	case NODE_BY_KEY:
	case NODE_KEY:
	case NODE_TRANSACTION_BY_KEY:
	case NODE_TRANSACTION_KEY:
		return "/by-key";
	case NODE_KEYS:
		return "/keys";
	case NODE_AFTER:
	case NODE_DELAY:
		return "/after";
	case NODE_PRODUCERS:
	case NODE_PRODUCER:
		return "/producers";
	default:
		return "";
	}
}

enum node_kind node_topic_dir(const char *name)
{
	static const enum node_kind kinds[] = { NODE_BY_KEY, NODE_PRODUCERS, NODE_AFTER };

	for (unsigned i = 0; i < ARRAY_CNT(kinds); i++)
		if (!strcmp(name, topic_path(kinds[i]) + 1))
			return kinds[i];
	return NODE_NONE;
}

/* Where a group's nodes of this kind stand below it. */
static const char *group_path(enum node_kind kind)
{
	switch (kind) {
	case NODE_STREAMS:
	case NODE_STREAM:
		return "/topics";
	case NODE_OFFSETS:
	case NODE_OFFSETS_TOPIC:
	case NODE_OFFSET:
		return "/offsets";
	case NODE_MEMBERS:
	case NODE_MEMBER:
		return "/members";
	default:
		return "";
	}
}

void node_path(const struct where *w, const char *child, char *buf, size_t len)
{
	const char *sep = child ? "/" : "", *name = child ? child : "";
	const char *file = w->node ? w->node->name : "";
	bool is_trashed = !where_is_gone(w) && (w->group   ? w->group->key
						: w->topic ? w->topic->entry
							   : NULL);

	if (w->transaction) {
		int n = snprintf(buf, len, "transactions/%s%s", w->transaction->name,
				 w->kind == NODE_TRANSACTION_TOPICS    ? "/topics"
				 : w->kind == NODE_TRANSACTION_OFFSETS ? "/offsets"
								       : "");
		buf += MIN((size_t)n, len - 1);
		len -= MIN((size_t)n, len - 1);
		if (!w->topic) {
			snprintf(buf, len, "%s%s%s%s",
				 w->group  ? "/offsets/"
				 : w->node ? "/"
					   : "",
				 file, child ? "/" : "", name);
			return;
		}
		snprintf(buf, len, "/");
		buf += len > 1;
		len -= len > 1;
	}
	if (w->kind == NODE_LINK)
		snprintf(buf, len, "links/%s%s%s", w->link.name, sep, name);
	else if (node_is_link_file(w->kind))
		snprintf(buf, len, "links/%s/%s", file, link_file_name(w->kind));
	else if (w->group)
		snprintf(buf, len, "%sgroups/%s%s%s%s%s%s%s%s", is_trashed ? "trash/" : "",
			 is_trashed ? w->group->key + 1 : w->group->name, group_path(w->kind),
			 w->topic ? "/" : "", w->topic ? w->topic->name : "", w->node ? "/" : "",
			 file, sep, name);
	else if (w->subject.name || (!w->topic && w->node))
		snprintf(buf, len, "%s/%s%s%s", fixed_path(w->kind),
			 w->subject.name ? w->subject.name : file, sep, name);
	else if (!w->topic)
		snprintf(buf, len, "%s%s%s", fixed_path(w->kind), *fixed_path(w->kind) ? sep : "",
			 name);
	else
		snprintf(buf, len, "%stopics/%s%s%s%s%s%s%s", is_trashed ? "trash/" : "",
			 is_trashed ? w->topic->entry : w->topic->name,
			 w->key ? "/keys/" : topic_path(w->kind), w->key ? w->key->path : "",
			 w->node ? "/" : "", file, sep, name);
}

uint64_t node_ino(const struct where *w)
{
	uint8_t key[40 + NODE_NAME_MAX + 2];
	size_t len = 0;

	if (!w->topic && !w->group && !w->transaction && !w->node && !w->subject.name &&
	    !w->link.name)
		return w->kind;
	if (w->topic) {
		memcpy(key, w->topic->id, 16);
		len = 16;
	}
	if (w->group) {
		memcpy(key + len, w->group->id, 16);
		len += 16;
	}
	if (w->transaction) {
		le64_store(key + len, w->transaction->serial);
		len += 8;
	}
	/* Each spelling of a key is a directory of its own, but has the same files and locks. */
	if (w->key) {
		le64_store(key + len, w->node && !w->key->is_prefix
					      ? hash_xxh3(w->key->key.data, w->key->key.len)
					      : w->key->id);
		len += 8;
	}
	if (w->subject.name || w->link.name) {
		le64_store(key, w->link.name ? w->link.serial : w->subject.serial);
		len = 8;
	}
	key[len++] = (uint8_t)w->kind;
	if (w->node) {
		size_t name_len = MIN(strlen(w->node->name), (size_t)NODE_NAME_MAX);

		memcpy(key + len, w->node->name, name_len);
		len += name_len;
	}
	/* Out of the way of the fixed ones. */
	return hash_xxh3(key, len) | 1ULL << 32;
}
