/* The connections of a mount to the coordinators, and the choice between them (remote.h). */
#include "fusefs/forward/remote_impl.h"

#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_producers.h"

#include <errno.h>
#include <stdlib.h>

static void remote_init(struct remote *r, struct fs *fs, uint64_t role)
{
	*r = (struct remote){
		.fs = fs, .what = (enum remote_for)(role & 1), .session = role, .shard_cnt = 1
	};
	list_init(&r->files);
	list_init(&r->requests);
	list_init(&r->due);
}

int remote_new(struct fs *fs)
{
	int r = remote_transactions_load(fs);

	if (r)
		return r;
	fs->remote = calloc(REMOTE_FOR_CNT, sizeof(*fs->remote));
	if (!fs->remote)
		return -ENOMEM;
	for (unsigned i = 0; i < REMOTE_FOR_CNT; i++)
		remote_init(&fs->remote[i], fs, i);
	return 0;
}

void remote_free(struct fs *fs)
{
	struct remote *r;

	if (!fs->remote)
		return;
	remote_end(fs);
	for (uint32_t i = 0; (r = remote_at(fs, i)); i++) {
		LIST_FOREACH_SAFE(pos, tmp, &r->requests)
			remote_req_free(LIST_ENTRY(pos, struct remote_req, link));
		LIST_FOREACH_SAFE(pos, tmp, &r->files)
			remote_file_free(LIST_ENTRY(pos, struct remote_file, link));
	}
	for (unsigned i = 0; i < REMOTE_FOR_CNT; i++)
		free(fs->remote[i].shards);
	free(fs->remote);
	fs->remote = NULL;
}

static struct remote *shard_at(struct remote *first, uint32_t shard)
{
	if (shard >= first->shard_cnt)
		return NULL;
	return shard ? &first->shards[shard - 1] : first;
}

struct remote *remote_at(const struct fs *fs, uint32_t idx)
{
	for (unsigned i = 0; i < REMOTE_FOR_CNT; i++) {
		if (idx < fs->remote[i].shard_cnt)
			return shard_at(&fs->remote[i], idx);
		idx -= fs->remote[i].shard_cnt;
	}
	return NULL;
}

struct remote *remote_of_session(const struct fs *fs, uint64_t session)
{
	uint32_t tag = (uint32_t)(session >> REMOTE_SHARD_SHIFT);

	return shard_at(&fs->remote[session & 1], tag ? tag - 1 : 0);
}

static bool is_of_producers(enum node_kind kind)
{
	return kind == NODE_PRODUCER || kind == NODE_PRODUCERS;
}

struct remote_key remote_key(const struct where *w)
{
	if (is_of_producers(w->kind))
		return (struct remote_key){ REMOTE_FOR_PRODUCERS,
					    producer_shard_hash(w->topic->home) };
	return (struct remote_key){ REMOTE_FOR_GROUPS, w->group ? w->group->hash : 0 };
}

struct remote_key remote_file_key(const struct fs *fs, const struct handle *h)
{
	if (h->kind == NODE_REDRIVE)
		return (struct remote_key){ REMOTE_FOR_GROUPS,
					    be_redrive_hash(fs->host, h->topic) };
	return remote_key(&(struct where){ .kind = h->kind, .topic = h->topic, .group = h->group });
}

struct remote *remote_of(const struct fs *fs, struct remote_key key)
{
	struct remote *first = &fs->remote[key.what];

	return shard_at(first, key.hash % first->shard_cnt);
}

void remote_file_route(struct remote_file *f)
{
	struct remote *r = remote_of(f->r->fs, (struct remote_key){ f->r->what, f->hash });

	if (r == f->r)
		return;
	f->r = r;
	list_move(&r->files, &f->link);
}

static uint32_t shard_cnt(const struct fs *fs, enum remote_for what)
{
	return what == REMOTE_FOR_PRODUCERS ? be_producer_shard_cnt(fs->host)
					    : be_group_shard_cnt(fs->host);
}

/* A session from before the spread has no coordinator afterwards, and vice versa. */
uint32_t remote_node(const struct fs *fs, uint64_t session, bool is_asked)
{
	enum remote_for what = (enum remote_for)(session & 1);
	uint32_t tag = (uint32_t)(session >> REMOTE_SHARD_SHIFT), cnt = shard_cnt(fs, what);
	uint32_t shard = tag ? tag - 1 : 0;

	if (!tag != (cnt == 1) || tag > cnt)
		return 0;
	return what == REMOTE_FOR_PRODUCERS ? be_producer_node(fs->host, shard, is_asked)
					    : be_group_node(fs->host, shard, is_asked);
}

static bool is_away(const struct fs *fs, uint32_t hash)
{
	return be_group_node(fs->host, hash % be_group_shard_cnt(fs->host), false) != fs->be.node;
}

bool remote_is_away(const struct fs *fs, const struct be_group *g)
{
	return fs->remote && is_away(fs, g ? g->hash : 0);
}

bool remote_file_is_away(const struct fs *fs, const struct handle *h)
{
	return fs->remote && is_away(fs, remote_file_key(fs, h).hash);
}

static void spread(struct remote *first)
{
	struct fs *fs = first->fs;
	uint32_t cnt = shard_cnt(fs, first->what);

	if (first->shard_cnt == cnt)
		return;
	PRE(first->shard_cnt == 1 && cnt > 1 && cnt <= GROUP_SHARDS_MAX);
	/* If out of memory, requests wait for the next attempt. */
	first->shards = calloc(cnt - 1, sizeof(*first->shards));
	if (!first->shards)
		return;
	first->shard_cnt = cnt;
	first->session |= 1ULL << REMOTE_SHARD_SHIFT;
	remote_begin_session(first, 0);
	for (uint64_t i = 1; i < cnt; i++)
		remote_init(&first->shards[i - 1], fs, (i + 1) << REMOTE_SHARD_SHIFT | first->what);
	LIST_FOREACH_SAFE(pos, tmp, &first->files)
		remote_file_route(LIST_ENTRY(pos, struct remote_file, link));
	LIST_FOREACH_SAFE(pos, tmp, &first->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);
		struct remote *r = a->f ? a->f->r : shard_at(first, a->hash % cnt);

		if (r != first)
			remote_req_move(a, r);
	}
}

void remote_spread(struct fs *fs)
{
	for (unsigned i = 0; i < REMOTE_FOR_CNT; i++)
		spread(&fs->remote[i]);
}
