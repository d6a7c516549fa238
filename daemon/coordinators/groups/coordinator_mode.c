/*
 * A group's settings, and the conditions for changing its mode.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>
#include <stdio.h>

void coord_settings_of(const struct group_config *c, struct group_settings *ret)
{
	*ret = (struct group_settings){
		.strategy = (enum assign_strategy)c->strategy,
		.reset = (enum group_reset)c->auto_offset_reset,
		.session_timeout_ms = c->session_timeout_ms,
		.rebalance_timeout_ms = c->rebalance_timeout_ms,
		.max_poll_interval_ms = c->max_poll_interval_ms,
		.max_poll_records = c->max_poll_records,
		.max_deliveries = c->max_deliveries,
		.redelivery_backoff_ms = c->redelivery_backoff_ms,
		.is_queue = c->is_queue,
		.is_ordered = c->is_ordered,
		.lease_ms = c->lease_ms,
		.max_leases = c->max_leases,
		.health_idle_ms = c->health_idle_ms,
		.keeps_offsets = !c->offsets_expire,
		.consumer.interval_ms = (int32_t)c->consumer_beat_ms,
		.share = { (int32_t)c->share_beat_ms, (int32_t)c->share_session_ms },
	};
	/* Otherwise session.timeout.ms applies to a static member that has left. */
	if (c->set[GROUP_CONSUMER_SESSION_MS])
		ret->consumer.session_ms = (int32_t)c->consumer_session_ms;
}

int coord_refuse_group(struct be_why *why)
{
	return why_fail(why, -EMEDIUMTYPE,
			"the group is not a queue; write mode=queue to its config first");
}

int be_group_check_empty(struct host *host, struct be_group *bg, struct be_why *why)
{
	const struct coord_group *g = coord_group_of(bg);

	if (group_member_cnt(g->core))
		snprintf(why->text, sizeof(why->text), "the group has members (%u)",
			 group_member_cnt(g->core));
	else if (g->queue && host->groups->hooks->may_have_members(g->queue))
		snprintf(why->text, sizeof(why->text),
			 "the queue may have members on a mount that is reconnecting; try again");
	else if (redrive_is_running(g))
		snprintf(why->text, sizeof(why->text), "a redrive is using the group");
	else
		return 0;
	return -EBUSY;
}

static bool changes_mode(const struct be_group *g, const struct setting_change *changes,
			 unsigned cnt)
{
	for (unsigned i = 0; i < cnt; i++)
		if (changes[i].setting == GROUP_MODE)
			return g->is_queue != (!changes[i].reset && changes[i].num);
	return false;
}

bool be_group_changes_mode(struct be_group *g, const char *text, size_t len)
{
	struct setting_change changes[GROUP_CHANGE_MAX];
	char message[SENTENCE_MAX];
	unsigned cnt;

	return !setting_changes_parse(&group_rules, text, len, changes, &cnt, message) &&
	       changes_mode(g, changes, cnt);
}

int coord_check_config(struct coordinator *c, struct coord_group *g, const struct metadata_cmd *cmd,
		       struct be_why *why)
{
	/* The changes are in the order of the settings. */
	if (cmd->group_changes[cmd->group_change_cnt - 1].setting < GROUP_MODE)
		return 0;
	/* Another mount has already asked the coordinator. */
	if (coord_is_away(c, g) || !changes_mode(&g->be, cmd->group_changes, cmd->group_change_cnt))
		return 0;
	return be_group_check_empty(c->host, &g->be, why);
}
