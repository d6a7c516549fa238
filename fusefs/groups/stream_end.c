#include "fusefs/groups/stream_end.h"

#include "shared/backend/backend_queues.h"
#include "shared/backend/backend_topics.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define END_UNKNOWN (-1)

/* The ends of a topic's partitions. They are noted again after a restart or a failover, which can
 * only raise them. */
struct stream_ends {
	uint64_t topic; /* serial */
	uint32_t cnt;
	int64_t offs[];
};

unsigned stream_read_flags(const struct handle *h, unsigned flags)
{
	const struct stream_options *o = &h->options;

	if (!stream_can_end(o))
		return flags;
	if (o->has_wait ? !o->wait_ms : o->take)
		flags |= READ_HAS_WAITED;
	return flags & ~(unsigned)O_NONBLOCK;
}

static int find_topic(struct fs *fs, const struct handle *h, struct be_topic **ret,
		      struct be_why *why)
{
	char name[NODE_NAME_MAX + 1];

	*ret = host_topic_find(fs->host, member_topic(h, name));
	if (!*ret)
		snprintf(why->text, sizeof(why->text), "the topic %.249s does not exist", name);
	return *ret ? 0 : -ENOENT;
}

static int check_online(const struct be_partition *p, struct be_why *why)
{
	if (part_state(p) == PART_ONLINE)
		return 0;
	return why_fail(why, -EHOSTUNREACH,
			"cannot read to the end, because partition %u has the state %s", p->number,
			part_state_name(part_state(p)));
}

/* Leaves *off unknown if the partition is offline or still catching up. */
static int note_end(struct read_ctx *rc, struct be_partition *p, int64_t *off, struct be_why *why)
{
	int r = 0;

	if (*off != END_UNKNOWN || part_state(p) != PART_ONLINE)
		return 0;
	r = part_require_end(rc, p, END_FRESH, why);
	if (!r && part_end_is(p, END_CAUGHT_UP))
		*off = part_view(p)->end;
	return r;
}

int stream_note_ends(struct read_ctx *rc, struct fs *fs, struct handle *h, struct be_why *why)
{
	struct be_why ignored;
	struct be_topic *t;
	int r;

	if (!h->options.until_end || h->ends)
		return 0;
	if (find_topic(fs, h, &t, why))
		return -ENOENT;
	h->ends = malloc(sizeof(*h->ends) + t->part_cnt * sizeof(int64_t));
	if (!h->ends)
		return -ENOMEM;
	*h->ends = (struct stream_ends){ .topic = t->serial, .cnt = t->part_cnt };
	r = 0;
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		h->ends->offs[i] = END_UNKNOWN;
		/* A read reports any other error. */
		if (note_end(rc, t->parts[i], &h->ends->offs[i], &ignored) == -EAGAIN)
			r = -EAGAIN;
	}
	return r;
}

/* Returns NULL for a partition that was created after the open. */
static int64_t *find_end(const struct give *g)
{
	struct stream_ends *ends = g->h->ends;
	const struct be_partition *p = g->part;

	return ends->topic == p->topic->serial && p->number < ends->cnt ? &ends->offs[p->number]
									: NULL;
}

int64_t give_end(const struct give *g)
{
	const int64_t *end;

	if (!g->h->ends)
		return INT64_MAX;
	end = find_end(g);
	return !end ? 0 : *end == END_UNKNOWN ? INT64_MAX : *end;
}

static int check_give(struct read_ctx *rc, struct give *g, struct be_why *why)
{
	int64_t *end = find_end(g);
	int r = end ? note_end(rc, g->part, end, why) : 0;

	if (r || (g->positioned && g->next >= give_end(g)))
		return r;
	/* The log has lost its last records. */
	if (g->positioned && part_end_is(g->part, END_SETTLED) &&
	    g->next >= part_view(g->part)->end && give_end(g) != INT64_MAX)
		return check_online(g->part, why);
	return check_online(g->part, why) ?: -ENOMSG;
}

static int check_member(struct take *t)
{
	const struct stream *s = stream_of(t->h);
	struct be_topic *topic;
	int r = find_topic(t->fs, t->h, &topic, &t->why);
	bool waits = !be_member_is_settled(t->h->member);

	for (unsigned i = 0; !r && i < s->held_cnt; i++) {
		r = s->held[i]->leaving ? 0 : check_give(t->read, s->held[i], &t->why);
		waits |= r == -ENOMSG;
		r = r == -ENOMSG ? 0 : r;
	}
	return r ? r : waits ? -ENOMSG : 0;
}

int stream_member_ends(struct take *t, unsigned flags)
{
	int r = t->h->options.until_end ? check_member(t) : -ENOMSG;

	return r == -ENOMSG && flags & READ_HAS_WAITED ? 0 : r;
}

int stream_limit_worker(struct read_ctx *rc, struct fs *fs, struct handle *h, struct be_worker *w,
			struct be_why *why)
{
	const int r = stream_note_ends(rc, fs, h, why);
	struct stream_ends *ends = h->ends;
	const struct be_topic *t = ends ? host_topic_by_serial(fs->host, ends->topic) : NULL;

	for (uint32_t i = 0; !r && t && i < ends->cnt; i++) {
		struct be_partition *p = t->parts[i];

		if (ends->offs[i] == END_UNKNOWN && part_state(p) == PART_ONLINE &&
		    part_end_is(p, END_KNOWN) && part_end_is(p, END_CAUGHT_UP))
			ends->offs[i] = part_view(p)->end;
	}
	be_queue_limit(w, ends ? ends->offs : NULL, t && !topic_is_gone(t) ? ends->cnt : 0,
		       h->options.records);
	return r;
}

int stream_worker_ends(struct fs *fs, struct handle *h, bool is_restoring, unsigned flags,
		       struct be_why *why)
{
	bool waits = is_restoring || !h->options.until_end;
	struct be_topic *t;
	int r = h->options.until_end ? find_topic(fs, h, &t, why) : 0;

	for (uint32_t i = 0; h->options.until_end && !r && i < t->part_cnt; i++) {
		r = check_online(t->parts[i], why);
		waits |= !part_end_is(t->parts[i], END_CAUGHT_UP);
	}
	return r ? r : waits && !(flags & READ_HAS_WAITED) ? -ENOMSG : 0;
}

void stream_rest(struct fs *fs, struct handle *h)
{
	h->is_resting = true;
	be_member_waits(fs->host, h->member);
	list_set(&h->waiting, &h->poll_wait.link, true);
}

void stream_check_rest(struct fs *fs, struct handle *h)
{
	if (!h->is_resting || h->has_lost_member || handle_is_gone(h))
		return;
	h->is_resting = false;
	if (member_has_more(READ_NOW, fs, h))
		member_read_ends(fs, h);
	else
		stream_rest(fs, h);
}
