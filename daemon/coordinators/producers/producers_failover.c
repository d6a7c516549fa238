/*
 * Resumable producers of a topic that was a mirror. Its log has lines that were written in another
 * cluster, and nothing says whose they are. A producer may therefore write only after an operator
 * has given it a position with the command `start`.
 *
 * A topic can be demoted and promoted many times. The producer's record therefore has the topic's
 * `demotion` at the time of the command, and its position is void after the next one.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/log.h"

#include <errno.h>

bool producers_is_outdated(const struct producer *p)
{
	const struct be_topic *t = p->topic;

	return p->be.size && !t->is_mirror && t->demotion && p->origin.demotion != t->demotion;
}

static bool has_position(const struct producer *p)
{
	if (p->be.size)
		return !producers_is_outdated(p);
	return p->origin.is_set && p->origin.demotion == p->topic->demotion;
}

static int check_writable(const struct be_topic *t, struct be_why *why)
{
	if (!t->is_mirror)
		return 0;
	return why_fail(why, -EROFS, MIRROR_TEXT);
}

int producers_admit(struct producer *p, struct be_why *why)
{
	const struct be_topic *t = p->topic;
	int r = check_writable(t, why);

	if (r || has_position(p))
		return r;
	if (!p->be.size && !t->needs_producer_start) {
		p->origin =
			(struct producer_origin){ .is_set = t->demotion, .demotion = t->demotion };
		return 0;
	}
	return why_fail(
		why, -EPERM,
		"the topic may have mirrored lines of this producer: find how many bytes of its "
		"input the topic has (0 for a new producer), and write \"start BYTES\" to "
		"%.200s" PRODUCER_CONTROL_OPTION,
		p->name);
}

int producers_start_at(struct producers *all, const struct producer *opened, uint64_t pos,
		       struct be_why *why)
{
	struct be_topic *t = opened->topic;
	const char *name = opened->name;
	struct producer *old = producers_find(all, t, name), *p;
	int r = check_writable(t, why);

	/* A retried request finds its own result. */
	if (r || (old && has_position(old) && old->is_stored && old->be.size == pos))
		return r;
	if (old && has_position(old) && old->be.size)
		return why_fail(
			why, -EEXIST,
			"the producer already has the size %llu: to move it, delete it first",
			(unsigned long long)old->be.size);
	r = old ? producers_delete(all, old, opened, why) : 0;
	if (r)
		return r;
	p = producers_add(all, t, name, t->part_cnt);
	if (!p)
		return -ENOMEM;
	p->origin = (struct producer_origin){ .is_set = true, .demotion = t->demotion, .pos = pos };
	p->s.at.pos = pos;
	LOG_AT(LOG_INFO, t->name, 0, "producer %s starts at byte %llu", name,
	       (unsigned long long)pos);
	p->opens++;
	r = producers_put_bytes(all, p, NULL, 0);
	producers_release(all, p);
	return r;
}
