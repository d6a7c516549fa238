/* Renders a group's reports for the Kafka gateway (protocol/group_file.h). */
#include "daemon/coordinator/coordinator_impl.h"

#include <errno.h>
#include <stdlib.h>

struct reporter {
	struct coordinator *c;
	const struct coord_group *g;
	struct buf *out;
	struct be_topic **topics; /* in the order of their names */
	uint32_t topic_cnt;
};

static int compare_name(const void *name, const void *topic)
{
	return strcmp(name, (*(struct be_topic *const *)topic)->name);
}

/* Returns false if the topic does not exist. */
static bool find_topic(const struct reporter *r, const char *name, uint32_t *ret_idx)
{
	struct be_topic **at = r->topic_cnt ? bsearch(name, r->topics, r->topic_cnt,
						      sizeof(struct be_topic *), compare_name)
					    : NULL;

	if (at)
		*ret_idx = (uint32_t)(at - r->topics);
	return at;
}

static void put_offsets(const struct reporter *r)
{
	const struct group_offset *o;
	struct report_offset item;

	for (uint32_t i = 0; (o = group_offset_at(r->g->core, i)); i++) {
		const struct be_topic *t = host_topic_by_id(r->c->host, o->topic_id);

		item = (struct report_offset){
			.partition = o->partition,
			.offset = o->negative_offset ? o->negative_offset : o->offset,
			.leader_epoch = o->has_client_epoch ? o->client_epoch : -1,
			.metadata = { o->metadata, o->metadata_len },
		};
		if (t && group_offset_is_committed(o) && find_topic(r, t->name, &item.topic))
			report_put_offset(&item, r->out);
	}
}

static void put_pending(void *ctx, struct be_topic *t, uint32_t partition)
{
	struct report_offset item = { .partition = partition, .is_pending = true };
	const struct reporter *r = ctx;

	if (find_topic(r, t->name, &item.topic))
		report_put_offset(&item, r->out);
}

static void put_shares(const struct reporter *r, uint32_t slot)
{
	struct report_share item = { .slot = slot, .role = REPORT_SUBSCRIBED };
	uint32_t cnt = group_shares(r->g->core, slot, NULL, 0);
	struct group_share *all = calloc(cnt + 1, sizeof(*all));
	const char *name;

	if (!all) {
		r->out->err = -ENOMEM;
		return;
	}
	for (uint32_t i = 0; (name = group_topic_at(r->g->core, slot, i)); i++)
		if (find_topic(r, name, &item.topic))
			report_put_share(&item, r->out);
	cnt = group_shares(r->g->core, slot, all, cnt);
	for (uint32_t i = 0; i < cnt; i++) {
		item = (struct report_share){ slot, REPORT_ASSIGNED, 0, all[i].partition };
		if (!find_topic(r, all[i].topic, &item.topic))
			continue;
		report_put_share(&item, r->out);
		item.slot = all[i].target;
		item.role = REPORT_TARGET;
		if (item.slot != GROUP_NONE)
			report_put_share(&item, r->out);
	}
	free(all);
}

static void put_members(const struct reporter *r)
{
	struct group_member_view v = { .slot = GROUP_NONE };

	while (group_member_next(r->g->core, v.slot, &v)) {
		report_put_member(
			&(struct report_member){ v.slot, word_of(v.id), word_of(v.instance),
						 word_of(v.client_id), word_of(v.client_host) },
			r->out);
		put_shares(r, v.slot);
	}
}

static void add_topic(void *topics, struct be_topic *t, uint32_t partition)
{
	buf_put(topics, &t, sizeof(struct be_topic *));
}

void coord_report(struct coordinator *c, const struct coord_group *g, const struct identity *login,
		  bool has_offsets, struct buf *out)
{
	const struct report_head head = {
		.state = word_of(group_state_name(group_state(g->core))),
		.strategy = word_of(coord_strategy_name(group_strategy(g->core))),
		.exclusive = word_of(group_exclusive(g->core)),
		.generation = group_generation(g->core),
	};
	struct reporter r = { .c = c, .g = g, .out = out };
	struct group_label label;
	struct buf topics = { 0 };

	report_put_head(&head, out);
	if (coord_label(g, &label))
		report_put_label(&label, out);
	coord_visit_pending(c, g, add_topic, &topics);
	r.topics = coord_shown_topics(c, g, login, &topics, &r.topic_cnt);
	for (uint32_t i = 0; i < r.topic_cnt; i++) {
		const char *name = r.topics[i]->name;
		struct report_topic item = { .name = { name, strlen(name) } };

		memcpy(item.id, r.topics[i]->id, 16);
		item.is_subscribed = !has_offsets && group_wants(g->core, name);
		report_put_topic(&item, out);
	}
	if (has_offsets) {
		put_offsets(&r);
		coord_visit_pending(c, g, put_pending, &r);
	} else {
		put_members(&r);
	}
	if (topics.err)
		out->err = topics.err;
	buf_fini(&topics);
}
