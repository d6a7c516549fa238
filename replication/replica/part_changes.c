/* Logs and counts a change of the leader or the ISR. Only the leader does, so it happens once. */
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"

#include <stdio.h>

#define INSYNC_TEXT_MAX (REPLICA_MAX * sizeof("4294967295,"))

unsigned part_insync_cnt(const struct replica_set *s)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < s->cnt; i++)
		cnt += s->v[i].in_sync;
	return cnt;
}

/* Formats the ISR's node IDs, as in "1,3". */
static const char *insync_text(const struct replica_set *s, char ret[INSYNC_TEXT_MAX])
{
	size_t len = 0;

	*ret = '\0';
	for (unsigned i = 0; i < s->cnt; i++)
		if (s->v[i].in_sync)
			len += (size_t)snprintf(ret + len, INSYNC_TEXT_MAX - len, "%s%u",
						len ? "," : "", s->v[i].node);
	return ret;
}

void part_report_change(struct part_replica *pr, const struct replica_set *old)
{
	const char *topic = pr->part->topic->name;
	struct parts *all = pr->part->topic->all;
	unsigned was = part_insync_cnt(old), is = part_insync_cnt(&pr->r.set);
	char before[INSYNC_TEXT_MAX], now[INSYNC_TEXT_MAX];

	/* The first metadata after startup is not a change. */
	if (!replica_leads(&pr->r) || old->epoch < 0)
		return;
	if (old->leader != pr->r.self) {
		all->copies.elections++;
		LOG_AT(LOG_INFO, topic, 0,
		       "this broker is now the leader of partition %u, epoch %d", pr->part->number,
		       pr->r.set.epoch);
	}
	all->copies.shrinks += is < was;
	all->copies.expands += is > was;
	if (is != was)
		LOG_AT(LOG_INFO, topic, 0, "in-sync replicas of partition %u: %s (before: %s)",
		       pr->part->number, insync_text(&pr->r.set, now), insync_text(old, before));
}
