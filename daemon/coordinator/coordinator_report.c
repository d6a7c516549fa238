/* Renders a group's report for the Kafka gateway (protocol/group_file.h). */
#include "daemon/coordinator/coordinator_impl.h"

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

static void add_topic(void *topics, struct be_topic *t, uint32_t partition)
{
	buf_put(topics, &t, sizeof(struct be_topic *));
}

void coord_report(struct coordinator *c, const struct coord_group *g, const struct identity *login,
		  struct buf *out)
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
		report_put_topic(&item, out);
	}
	put_offsets(&r);
	coord_visit_pending(c, g, put_pending, &r);
	if (topics.err)
		out->err = topics.err;
	buf_fini(&topics);
}
