#include "daemon/kafka/groups/summary.h"

struct summary summary_of(struct be_group *g)
{
	const struct roster *r = coordinator_roster(g);
	struct summary s = { ROSTER_CLASSIC,
			     group_state(r->core),
			     { g->name, strlen(g->name) },
			     word_of(CONSUMER_PROTOCOL) };
	char name[TOPIC_TEXT_LEN];
	struct group_label label;

	if (coordinator_label(g, &label)) {
		/* Anyone who may commit can set the label, so another group's ID is ignored. */
		if (group_name_of(label.id, name) && !strcmp(name, g->name))
			s.id = label.id;
		if (label.is_consumer && !group_exclusive(r->core))
			s.kind = ROSTER_CONSUMER;
		if (!group_member_cnt(r->core))
			s.protocol_type = label.protocol_type;
	}
	if (g->is_queue) {
		s.kind = ROSTER_SHARE;
		s.state = group_member_cnt(r->core) ? GROUP_STABLE : GROUP_EMPTY;
		s.protocol_type = word_of("share");
	} else if (r->cnt && r->kind == ROSTER_CLASSIC) {
		s.state = r->state;
		s.protocol_type = r->type;
	} else if (r->cnt) {
		s.kind = ROSTER_CONSUMER;
	}
	return s;
}

const char *summary_state(const struct summary *s)
{
	if (s->kind == ROSTER_CONSUMER && s->state == GROUP_PREPARING)
		return "Assigning";
	if (s->kind == ROSTER_CONSUMER && s->state == GROUP_COMPLETING)
		return "Reconciling";
	return group_state_name(s->state);
}
