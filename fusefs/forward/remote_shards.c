/* The connections of a mount to the coordinators, and the choice between them (remote.h). */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/backend_groups.h"
#include "fusefs/backend_producers.h"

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
	list_init(&fs->known);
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
	for (uint32_t i = 0; (r = remote_at(fs, i)); i++)
		LIST_FOREACH_SAFE(pos, tmp, &r->files)
			remote_file_free(LIST_ENTRY(pos, struct remote_file, link));
	free(fs->remote->shards);
	free(fs->remote);
	fs->remote = NULL;
}

static struct remote *shard_at(const struct fs *fs, uint32_t shard)
{
	if (shard >= fs->remote->shard_cnt)
		return NULL;
	return shard ? &fs->remote->shards[shard - 1] : fs->remote;
}

struct remote *remote_at(const struct fs *fs, uint32_t idx)
{
	return idx < REMOTE_FOR_CNT ? &fs->remote[idx] : shard_at(fs, idx - REMOTE_FOR_CNT + 1);
}

struct remote *remote_of_session(const struct fs *fs, uint64_t session)
{
	uint32_t tag = (uint32_t)(session >> REMOTE_SHARD_SHIFT);

	return tag ? shard_at(fs, tag - 1) : &fs->remote[session & 1];
}

uint32_t remote_hash(enum node_kind kind, const struct be_group *g)
{
	return g && kind != NODE_TRANSACTION_GROUP ? g->hash : 0;
}

struct remote *remote_of(const struct fs *fs, enum node_kind kind, const struct be_group *g)
{
	if (kind == NODE_PRODUCER || kind == NODE_PRODUCERS)
		return &fs->remote[REMOTE_FOR_PRODUCERS];
	return shard_at(fs, remote_hash(kind, g) % fs->remote->shard_cnt);
}

/* A session from before the groups were spread has no coordinator afterwards, and vice versa. */
uint32_t remote_node(const struct fs *fs, uint64_t session, bool is_asked)
{
	uint32_t tag = (uint32_t)(session >> REMOTE_SHARD_SHIFT), cnt;

	if (session & REMOTE_FOR_PRODUCERS)
		return fs->producers->node(fs->producers->ctx, is_asked);
	cnt = fs->groups->shard_cnt(fs->groups->ctx);
	if (!tag != (cnt == 1) || tag > cnt)
		return 0;
	return fs->groups->node(fs->groups->ctx, tag ? tag - 1 : 0, is_asked);
}

bool remote_is_away(const struct fs *fs, const struct be_group *g)
{
	const struct group_backend *groups = fs->groups;

	return fs->remote &&
	       groups->node(groups->ctx, g ? g->hash % groups->shard_cnt(groups->ctx) : 0, false) !=
		       fs->be.node;
}

void remote_spread(struct fs *fs)
{
	uint32_t cnt = fs->groups->shard_cnt(fs->groups->ctx);
	struct remote *first = fs->remote;

	if (first->shard_cnt == cnt)
		return;
	PRE(first->shard_cnt == 1 && cnt <= GROUP_SHARDS_MAX);
	/* If out of memory, requests wait for the next attempt. */
	first->shards = calloc(cnt - 1, sizeof(*first->shards));
	if (!first->shards)
		return;
	first->shard_cnt = cnt;
	first->session |= 1ULL << REMOTE_SHARD_SHIFT;
	remote_begin_session(first, 0);
	for (uint64_t i = 1; i < cnt; i++)
		remote_init(&first->shards[i - 1], fs, (i + 1) << REMOTE_SHARD_SHIFT);
	LIST_FOREACH_SAFE(pos, tmp, &first->files) {
		struct remote_file *f = LIST_ENTRY(pos, struct remote_file, link);

		f->r = remote_of(fs, f->h->kind, f->h->group);
		if (f->r == first)
			continue;
		list_remove(pos);
		list_put(&f->r->files, pos);
	}
	LIST_FOREACH_SAFE(pos, tmp, &first->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);
		struct remote *r = a->f ? a->f->r : shard_at(fs, a->hash % cnt);

		if (r != first)
			remote_req_move(a, r);
	}
}
