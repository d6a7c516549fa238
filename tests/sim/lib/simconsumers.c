#include "tests/sim/lib/simconsumers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A request from a dead mount may still be in flight for this long. */
#define LATE_US 10000000

void consumers_init(struct simcluster *c)
{
	c->consumers = calloc(1, sizeof(*c->consumers));
	ASSERT(c->consumers);
	for (unsigned i = 0; i < c->fleet.cnt; i++)
		c->fleet.v[i].options.config.offsets_partitions = 2;
}

void consumers_fini(struct simcluster *c)
{
	free(c->consumers);
	c->consumers = NULL;
}

struct consumed *consumed_of(struct simcluster *c, unsigned partition)
{
	ASSERT(partition < CONSUMED_PARTS);
	return &c->consumers->parts[partition];
}

void consumed_learn(struct simcluster *c, unsigned partition, int64_t off, unsigned number)
{
	struct consumed *part = consumed_of(c, partition);

	if (off < 0 || off >= CONSUMED_NUMBERS || number >= part->cnt || !part->told[number] ||
	    part->told[number] == TOLD_REFUSED)
		simcluster_fail(c, "record %u of partition %u, at %lld, was never written", number,
				partition, (long long)off);
	if (part->at[off] == number + 1)
		return;
	if (part->at[off] || part->is_there[number])
		simcluster_fail(c, "record %u of partition %u is at %lld now%s", number, partition,
				(long long)off,
				part->at[off] ? ", where another one was" : ", and elsewhere, too");
	part->at[off] = (uint16_t)(number + 1);
	part->is_there[number] = true;
}

/*
 * Whether the mount had lost its session. Such a mount still receives records that were in flight,
 * although other members have processed them.
 */
static bool was_cut_off(const struct program *p, const struct consumed *part)
{
	int64_t session_us = p->b->options.config.session_timeout_ms * 1000;

	return !simcluster_is_live(p->c, p->b) ||
	       (p->asked_us < part->committed_us && p->c->fleet.now_us - p->asked_us > session_us);
}

void consumed_give(struct program *p, unsigned partition, int64_t off, unsigned number)
{
	struct simcluster *c = p->c;
	struct consumed *part = consumed_of(c, partition);
	bool is_once = c->consumers->commits == BY_READ;

	consumed_learn(c, partition, off, number);
	/* With commit=on-read, the commit precedes the delivery. */
	if (!is_once && off < part->committed && !was_cut_off(p, part))
		simcluster_fail(c, "%u %lld is given to p%u, and %lld was committed", partition,
				(long long)off, p->idx, (long long)part->committed);
	if (is_once && part->is_given[number])
		simcluster_fail(c, "%u %lld is given twice", partition, (long long)off);
	if (!is_once && off > part->given)
		simcluster_fail(c, "%u %lld is given to p%u, and %lld never was", partition,
				(long long)off, p->idx, (long long)part->given);
	c->seen.given_again += part->is_given[number];
	c->seen.given++;
	part->is_given[number] = true;
	part->given = MAX(part->given, off + 1);
}

void consumed_commit(struct simcluster *c, unsigned partition, int64_t off, unsigned seeks)
{
	struct consumed *part = consumed_of(c, partition);

	if (part->seeks != seeks || part->seeking || part->late_us > c->fleet.now_us)
		return;
	if (off > part->committed)
		part->committed_us = c->fleet.now_us;
	part->committed = MAX(part->committed, off);
	c->seen.committed++;
}

void consumed_seek(struct simcluster *c, unsigned partition, int64_t off)
{
	struct consumed *part = consumed_of(c, partition);

	part->committed = MIN(part->committed, off);
	part->seeks++;
	part->seeking++;
}

void consumed_sought(struct simcluster *c, unsigned partition, int r)
{
	struct consumed *part = consumed_of(c, partition);

	part->seeks++;
	part->seeking--;
	if (r == -ENOTCONN)
		part->late_us = c->fleet.now_us + LATE_US;
	c->seen.sought += !r;
}

void consumers_claim(struct simcluster *c, uint64_t generation, unsigned partition,
		     const char *member)
{
	struct consumers *all = c->consumers;
	struct claim *claim;

	for (unsigned i = all->claim_cnt; i-- > 0;) {
		claim = &all->claims[i];
		if (claim->generation != generation || claim->partition != partition)
			continue;
		if (strcmp(claim->member, member) != 0)
			simcluster_fail(c, "%s and %s have partition %u in generation %llu",
					claim->member, member, partition,
					(unsigned long long)generation);
		return;
	}
	ASSERT(all->claim_cnt < CONSUMED_CLAIMS);
	claim = &all->claims[all->claim_cnt++];
	*claim = (struct claim){ .generation = generation, .partition = partition };
	snprintf(claim->member, sizeof(claim->member), "%s", member);
	c->seen.claimed++;
}

/*
 * Whether all acknowledged records were consumed. With commit=on-read, a record is lost if the
 * response to its read is lost, so only the committed offset can be checked.
 */
static bool is_consumed(const struct consumers *all, const struct consumed *part)
{
	unsigned written = 0;

	for (unsigned n = 0; n < part->cnt; n++) {
		written += part->told[n] >= TOLD_WRITTEN;
		if (all->commits != BY_READ && part->told[n] >= TOLD_WRITTEN && !part->is_given[n])
			return false;
	}
	return all->commits != BY_READ || part->committed >= written;
}

bool consumers_are_done(struct simcluster *c)
{
	c->consumers->is_full = true;
	for (unsigned i = 0; i < CONSUMED_PARTS; i++)
		if (!is_consumed(c->consumers, consumed_of(c, i)))
			return false;
	return true;
}

void consumers_describe(const struct simcluster *c)
{
	for (unsigned i = 0; i < CONSUMED_PARTS; i++) {
		const struct consumed *part = &c->consumers->parts[i];
		unsigned left = 0, first = 0;

		for (unsigned n = part->cnt; n-- > 0;) {
			if (part->told[n] < TOLD_WRITTEN || part->is_given[n])
				continue;
			first = n;
			left++;
		}
		printf("work-%u: %u records, given up to %lld, committed up to %lld; %u were not "
		       "given, from record %u on\n",
		       i, part->cnt, (long long)part->given, (long long)part->committed, left,
		       first);
	}
}
