/* Checks that no read of a partition file ends before a record that was acknowledged or seen. */
#include "tests/sim/lib/simcluster.h"

#include "replication/part.h"

#include <fcntl.h>
#include <stdio.h>

/* Returns CLUSTER_TOPICS unless the program's file is the partition of a modelled topic. */
static unsigned topic_of(const struct program *p)
{
	unsigned topic = 0;

	for (; topic < CLUSTER_TOPICS; topic++) {
		char path[sizeof(p->path)];

		snprintf(path, sizeof(path), "%s/0", simcluster_topic(topic));
		if (!strcmp(path, p->path))
			break;
	}
	return topic;
}

/* A broker that has just been cut off cannot know yet that the partition continues without it. */
static bool is_unaware(const struct program *p, unsigned topic)
{
	const struct metadata *md = simcluster_metadata_of(p->b);
	const struct metadata_topic *t =
		md ? metadata_find_topic(md, simcluster_topic(topic)) : NULL;
	const struct host *host = t ? p->b->m.fs->host : NULL;

	return host && t->partitions &&
	       t->partitions[0].version != p->c->known.parts[topic].version &&
	       !parts_are_rejoining(host->parts) && parts_have_quorum(host->parts);
}

void simcluster_on_open(struct program *p)
{
	const struct simcluster *c = p->c;
	const unsigned topic = topic_of(p);
	const bool keeps_seen = !c->is_dark || c->flushes || (!c->opts_out && !c->has_older);

	p->due_cnt = 0;
	if (topic == CLUSTER_TOPICS || (p->flags & O_ACCMODE) != O_RDONLY || is_unaware(p, topic))
		return;
	for (unsigned i = 0; i < CLUSTER_WRITERS; i++)
		for (unsigned n = 0; n < CLUSTER_NUMBERS; n++) {
			const struct writing *w = &c->writings[i][n];

			p->due_cnt += w->topic == topic &&
				      (w->told >= TOLD_WRITTEN || (w->is_there && keeps_seen));
		}
}

void simcluster_on_end(struct program *p, uint64_t pos)
{
	if (pos / CLUSTER_LINE < p->due_cnt)
		simcluster_fail(p->c, "%s ends after %llu of at least %u records on mount %u",
				p->path, (unsigned long long)pos / CLUSTER_LINE, p->due_cnt,
				p->b->idx + 1);
}
