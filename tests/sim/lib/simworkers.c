#include "tests/sim/lib/simworkers.h"

#include <stdio.h>
#include <stdlib.h>

void workers_init(struct simcluster *c, bool expects_blackout)
{
	consumers_init(c);
	c->workers = calloc(1, sizeof(*c->workers));
	ASSERT(c->workers);
	c->workers->syncs_input = expects_blackout;
}

void workers_fini(struct simcluster *c)
{
	free(c->workers);
	c->workers = NULL;
}

static unsigned number_of(const struct simcluster *c, const struct work *w)
{
	return (unsigned)(w - c->workers->works);
}

struct work *work_new(struct simcluster *c, const struct work *w)
{
	struct workers *all = c->workers;

	ASSERT(all->work_cnt < WORKED_MAX);
	all->works[all->work_cnt] = *w;
	return &all->works[all->work_cnt++];
}

void work_settle(struct simcluster *c, struct work *w, enum fate fate)
{
	static const char *const words[] = { "open", "not decided", "dropped", "committed" };

	if (w->fate >= FATE_DROPPED && w->fate != fate)
		simcluster_fail(c, "transaction %u is %s, and was %s", number_of(c, w), words[fate],
				words[w->fate]);
	c->seen.transacted += fate == FATE_COMMITTED && w->fate != fate;
	c->seen.dropped += fate == FATE_DROPPED && w->fate != fate;
	w->fate = (uint8_t)fate;
}

/* Whether the start of session b fences all commits of a. */
static bool is_before(const struct worker *a, const struct worker *b)
{
	return a->generation < b->generation || (a->id == b->id && a->session < b->session);
}

void worked_find(struct simcluster *c, unsigned partition, const struct worker *by, int64_t off)
{
	struct consumed *part = consumed_of(c, partition);

	for (unsigned i = 0; i < c->workers->work_cnt; i++) {
		struct work *w = &c->workers->works[i];

		/* If off is past its end, another worker may have committed the same records. */
		if (w->fate == FATE_UNKNOWN && w->partition == partition && is_before(&w->by, by) &&
		    w->to > off)
			work_settle(c, w, FATE_DROPPED);
	}
	for (int64_t i = 0; i < off; i++) {
		if (!part->at[i])
			simcluster_fail(c, "%u %lld is committed, and nobody has read %lld",
					partition, (long long)off, (long long)i);
		part->is_given[part->at[i] - 1] = true;
	}
}

void worked_see(struct simcluster *c, unsigned out, unsigned at, struct worked_line line)
{
	struct workers *all = c->workers;
	const struct worked_line *known = &all->outs[out][at];
	struct work *w = &all->works[line.work];

	if (c->is_dark)
		return;
	if (at < all->out_cnts[out]) {
		if (known->work != line.work || known->off != line.off)
			simcluster_fail(c,
					"line %u of output %u is %u of transaction %u, and was %u "
					"of %u",
					at, out, line.off, line.work, known->off, known->work);
		return;
	}
	if (at > all->out_cnts[out] || at >= WORKED_LINES || line.work >= all->work_cnt ||
	    line.off < w->from || line.off >= w->to)
		simcluster_fail(c, "line %u of output %u is none: %u of transaction %u", at, out,
				line.off, line.work);
	if (w->fate == FATE_OPEN)
		simcluster_fail(c, "transaction %u is seen before its commit", line.work);
	work_settle(c, w, FATE_COMMITTED);
	/* The lines of a transaction must be contiguous. */
	if (w->seen[out] && all->outs[out][at - 1].work != line.work)
		simcluster_fail(c, "transaction %u is twice in output %u, or in pieces", line.work,
				out);
	w->seen[out]++;
	all->outs[out][at] = line;
	all->out_cnts[out]++;
}

void workers_on_blackout(struct simcluster *c)
{
	struct workers *all = c->workers;

	PRE(all->syncs_input);
	memset(all->out_cnts, 0, sizeof(all->out_cnts));
	for (unsigned i = 0; i < all->work_cnt; i++)
		memset(all->works[i].seen, 0, sizeof(all->works[i].seen));
	for (unsigned i = 0; i < CONSUMED_PARTS; i++) {
		struct consumed *part = consumed_of(c, i);

		for (unsigned n = 0; n < part->cnt; n++)
			if (part->told[n] == TOLD_WRITTEN)
				part->told[n] = TOLD_ASKED;
	}
}

static void check_part(struct simcluster *c, unsigned partition)
{
	const struct consumed *part = consumed_of(c, partition);
	uint8_t dealt[CONSUMED_NUMBERS] = { 0 };

	for (unsigned out = 0; out < WORKED_OUTS; out++) {
		for (unsigned i = 0; i < c->workers->out_cnts[out]; i++) {
			struct worked_line line = c->workers->outs[out][i];

			if (c->workers->works[line.work].partition == partition)
				dealt[line.off]++;
		}
	}
	for (int64_t i = 0; i < CONSUMED_NUMBERS; i++)
		if (dealt[i] != (i < part->committed))
			simcluster_fail(
				c, "%u %lld is in the output %u times, and %lld is committed",
				partition, (long long)i, dealt[i], (long long)part->committed);
}

void worked_check(struct simcluster *c)
{
	for (unsigned i = 0; i < c->workers->work_cnt; i++) {
		const struct work *w = &c->workers->works[i];
		bool is_there = w->fate == FATE_COMMITTED;

		for (unsigned out = 0; out < WORKED_OUTS; out++)
			if (w->seen[out] != (is_there ? w->lines[out] : 0))
				simcluster_fail(c, "output %u has %u of %u lines of transaction %u",
						out, w->seen[out], w->lines[out], i);
	}
	for (unsigned i = 0; i < CONSUMED_PARTS; i++)
		check_part(c, i);
}

void workers_describe(const struct simcluster *c)
{
	unsigned cnts[FATE_COMMITTED + 1] = { 0 };

	for (unsigned i = 0; i < c->workers->work_cnt; i++)
		cnts[c->workers->works[i].fate]++;
	printf("transactions: %u open, %u not decided, %u dropped, %u committed\n", cnts[FATE_OPEN],
	       cnts[FATE_UNKNOWN], cnts[FATE_DROPPED], cnts[FATE_COMMITTED]);
}
