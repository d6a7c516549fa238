/* Sends notices to all brokers through the metadata log, one at a time. */
#include "daemon/tiering/tiering_impl.h"

struct notice {
	enum tier_notice kind;
	uint8_t topic_id[16];
	uint32_t partition;
	int64_t offset;
};

void notice_send(struct tiering *all, enum tier_notice kind, const struct be_partition *p,
		 int64_t offset)
{
	struct notice n = { .kind = kind,
			    .partition = p ? p->number : all->host->options->node,
			    .offset = offset };

	if (p)
		memcpy(n.topic_id, p->topic->id, sizeof(n.topic_id));
	buf_put(&all->notices, &n, sizeof(n));
	/* Safety depends on no notice, so one may be dropped for lack of memory. */
	all->notices.err = 0;
	all->report_ms = 0;
	host_wake(all->host);
}

static void on_committed(struct completion *token, int err, const struct be_why *why)
{
	struct tiering *all = CONTAINER_OF(token, struct tiering, reported);

	all->is_reporting = false;
	if (err)
		return;
	buf_consume(&all->notices, sizeof(struct notice));
	if (all->notices.len)
		all->report_ms = 0;
}

static void propose(struct tiering *all, const struct notice *n)
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER,
				    .partition = n->partition,
				    .tier = { .action = TIER_ABANDON,
					      .epoch = (int32_t)n->kind,
					      .generation = (uint64_t)n->offset } };

	memcpy(cmd.topic_id, n->topic_id, sizeof(cmd.topic_id));
	all->reported.done = on_committed;
	all->is_reporting = host_propose(all->host, &cmd, &all->reported, NULL) == -EINPROGRESS;
}

void notices_step(struct tiering *all)
{
	if ((!all->has_orphans && !all->notices.len) || all->is_reporting ||
	    !tier_is_due(all, all->report_ms))
		return;
	if (!all->notices.len)
		notice_send(all, NOTICE_ORPHANS, NULL, 0);
	all->report_ms = host_round_ms(all->host) + BACKOFF_LONG_MS;
	if (!all->notices.len)
		return;
	/* Every notice leads to a sweep. */
	all->has_orphans = false;
	propose(all, (const void *)all->notices.data);
}
