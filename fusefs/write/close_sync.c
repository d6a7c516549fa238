#include "fusefs/write/close_sync.h"

#include "fusefs/write/closer.h"

static uint64_t bit_of(const struct be_partition *p)
{
	return (uint64_t)1 << p->number % 64;
}

/* Returns owner_cnt if it is missing. */
static unsigned find_owner(const struct written *w, uint64_t owner)
{
	unsigned i = 0;

	while (i < w->owner_cnt && w->owners[i] != owner)
		i++;
	return i;
}

void close_sync_note_writer(struct handle *h, uint64_t owner)
{
	struct written *w = &h->written;

	if (find_owner(w, owner) < w->owner_cnt)
		return;
	if (w->owner_cnt < ARRAY_CNT(w->owners))
		w->owners[w->owner_cnt++] = owner;
	else
		w->has_more_owners = true;
}

void close_sync_note_part(struct handle *h, const struct be_partition *p)
{
	struct written *w = &h->written;

	if (part_is_replicated(p) && (!w->parts || part_leader_epoch(p) < w->epoch))
		w->epoch = part_leader_epoch(p);
	w->parts |= bit_of(p);
}

void close_sync_resume(struct handle *h, const struct be_caller *c)
{
	h->written = (struct written){ .opener = session_tgid(c->pid) ?: -1,
				       .epoch = -1,
				       .parts = UINT64_MAX };
}

bool close_sync_is_due(struct fs_req *req, struct handle *h)
{
	struct written *w = &h->written;
	const unsigned i = find_owner(w, req->in.owner);
	const bool has_written = i < w->owner_cnt || w->has_more_owners || w->opener < 0 ||
				 (w->opener && w->opener == session_tgid(req->caller.pid));

	if (i < w->owner_cnt)
		w->owners[i] = w->owners[--w->owner_cnt];
	return has_written && !h->transaction && !handle_is_gone(h) && h->topic->syncs &&
	       h->topic->acks == BE_ACKS_ALL &&
	       closer_of(req, h, 0, true, 0).how != SESSION_CLOSE_KILLED;
}

bool close_sync_awaits(const struct handle *h, const struct be_partition *p)
{
	return h->written.parts & bit_of(p) && part_has_unsynced(p);
}

bool close_sync_doubts(const struct handle *h, const struct be_partition *p)
{
	return h->written.parts & bit_of(p) && part_is_replicated(p) &&
	       part_leader_epoch(p) > h->written.epoch;
}
