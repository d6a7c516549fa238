#include "replication/append/part_tie.h"

#include "lib/base/fund.h"
#include "replication/append/part_flush_impl.h"

#include <stdlib.h>

/* The records of one commit in one partition. */
struct strand {
	struct list of_tie, of_part;
	struct part_tie *tie;
	struct part_flush *flush;
	struct log_end from;
	int64_t end; /* set when the tie is sealed */
};

struct part_tie {
	struct list strands;
	struct part_tie *next_ready; /* in the stack of release_all() */
	bool is_sealed, is_offered;
};

static struct strand *first_of(const struct part_flush *f)
{
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed strand leaves the list.
	return list_is_empty(&f->ties) ? NULL : LIST_ENTRY(f->ties.next, struct strand, of_part);
}

void part_tie_add(struct part_tie **tie, struct be_partition *p)
{
	struct part_flush *f = p->flush;
	struct strand *s;

	if (!p->shows_synced ||
	    (first_of(f) && LIST_ENTRY(f->ties.prev, struct strand, of_part)->tie == *tie))
		return;
	if (!*tie) {
		*tie = fund_calloc(1, sizeof(**tie));
		list_init(&(*tie)->strands);
	}
	s = fund_calloc(1, sizeof(*s));
	*s = (struct strand){ .tie = *tie,
			      .flush = f,
			      .from = { p->log->next_offset, p->log->end_pos } };
	list_init(&s->of_tie);
	list_init(&s->of_part);
	list_put(&(*tie)->strands, &s->of_tie);
	list_put(&f->ties, &s->of_part);
}

void part_ties_limit(const struct part_flush *f, struct log_end *end)
{
	const struct strand *s = first_of(f);

	if (s && s->from.offset < end->offset)
		*end = s->from;
}

/* An earlier tie would still hide one of its parts. */
static bool is_ready(const struct part_tie *tie)
{
	LIST_FOREACH_ENTRY(const struct strand, s, &tie->strands, of_tie) {
		const struct be_partition *p = s->flush->part;

		if (s != first_of(s->flush) || p->log->synced.next_offset < s->end)
			return false;
	}
	return tie->is_sealed;
}

static void offer(struct part_tie **ready, struct part_tie *tie)
{
	if (tie->is_offered || !is_ready(tie))
		return;
	tie->is_offered = true;
	tie->next_ready = *ready;
	*ready = tie;
}

/* Readers are woken late, so none of them runs before all views have risen. */
static void release_all(struct part_tie *first)
{
	struct part_tie *ready = NULL;

	offer(&ready, first);
	while (ready) {
		struct part_tie *tie = ready;

		ready = tie->next_ready;
		LIST_FOREACH_SAFE(pos, tmp, &tie->strands) {
			struct strand *s = LIST_ENTRY(pos, struct strand, of_tie);
			struct part_flush *f = s->flush;

			list_remove(&s->of_part);
			free(s);
			part_flush_show(f, true);
			if (first_of(f))
				offer(&ready, first_of(f)->tie);
		}
		free(tie);
	}
}

void part_tie_seal(struct part_tie **tie)
{
	struct part_tie *t = *tie;

	if (!t)
		return;
	*tie = NULL;
	t->is_sealed = true;
	LIST_FOREACH_ENTRY(struct strand, s, &t->strands, of_tie) {
		s->end = part_written(s->flush->part);
		part_flush_promise(s->flush);
		part_barrier_update(s->flush, false);
	}
	release_all(t);
}

void part_tie_drop(struct part_tie **tie)
{
	if (!*tie)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &(*tie)->strands) {
		struct strand *s = LIST_ENTRY(pos, struct strand, of_tie);

		list_remove(&s->of_part);
		free(s);
	}
	free(*tie);
	*tie = NULL;
}

void part_ties_step(struct part_flush *f)
{
	if (first_of(f))
		release_all(first_of(f)->tie);
}

/* The other partitions may be closing too, so they look at the tie again only later. */
static void wake_later(struct part_tie *tie)
{
	LIST_FOREACH(pos, &tie->strands) {
		struct part_flush *f = LIST_ENTRY(pos, struct strand, of_tie)->flush;
		struct timers *timers = f->part->topic->all->timers;

		timer_arm_by(timers, &f->timer, timers->now_ms);
	}
	if (tie->is_sealed && list_is_empty(&tie->strands))
		free(tie);
}

void part_ties_leave(struct part_flush *f)
{
	struct strand *s;

	while ((s = first_of(f))) {
		struct part_tie *tie = s->tie;

		list_remove(&s->of_part);
		list_remove(&s->of_tie);
		free(s);
		wake_later(tie);
	}
}
