/* The problems of links, and of the mirror partitions that this broker leads. */
#include "daemon/core/health.h"
#include "daemon/mirrors/pull.h"
#include "daemon/mirrors/run.h"

#include <stdio.h>

/* In multiples of the link's request.timeout.ms. Its default gives the thresholds of the alerts. */
#define FETCH_AGE_MAX 8
#define LAG_MAX 20

#define WORD_ARGS(w) (int)(w).len, (w).len ? (w).text : ""

struct acl_object mirrors_link_object(const struct host *host)
{
	struct acl_object on = host_cluster_object(host);

	on.mode = 0700; /* as links/ */
	return on;
}

static void check_row(const struct link *l, const struct be_topic *t, const struct survey_row *row,
		      struct health *h)
{
	int64_t timeout_ms = l->settings.num[LINK_REQUEST_TIMEOUT_MS];
	struct acl_object link = mirrors_link_object(l->all->host);
	struct health_object topic = { .on = ACL_OBJECT(ACL_TOPIC, t), .named = &link };

	if (row->status >= STATUS_DIVERGED && row->status <= STATUS_CONFLICT) {
		health_report(h, HEALTH_MIRROR_STOPPED, topic, 0,
			      "link %s has stopped partition %d (%s): %.*s", l->name,
			      row->partition, status_name(row->status), WORD_ARGS(row->reason));
	} else if (row->status == STATUS_SPLIT) {
		health_report(h, HEALTH_MIRROR_SPLIT, topic, 0, "link %s: %.*s", l->name,
			      WORD_ARGS(row->reason));
	} else if (row->status == STATUS_DEMOTING) {
		health_report(h, HEALTH_MIRROR_DEMOTING, topic, 0,
			      "it rejects writes, and link %s copies nothing: %.*s", l->name,
			      WORD_ARGS(row->reason));
	} else if (row->status == STATUS_PAUSED) {
		health_report(h, HEALTH_MIRROR_PAUSED, topic, 0, "link %s has paused it", l->name);
	} else if (timeout_ms) {
		if (row->fetch_age_ms > FETCH_AGE_MAX * timeout_ms)
			health_report(h, HEALTH_MIRROR_NOT_FETCHING, topic, 0,
				      "link %s has not fetched partition %d for %s", l->name,
				      row->partition, health_age(row->fetch_age_ms).text);
		if (row->lag_ms > LAG_MAX * timeout_ms)
			health_report(h, HEALTH_MIRROR_LAG, topic, 0,
				      "partition %d is %s behind the source of link %s",
				      row->partition, health_age(row->lag_ms).text, l->name);
	}
}

static void check_topic(const struct mirror_topic *t, struct health *h)
{
	struct survey_row row;

	for (uint32_t i = 0; i < t->pull_cnt; i++) {
		if (!t->pulls[i] || !pull_describe(t->pulls[i], false, &row))
			continue;
		if (row.fetch_age_ms < 0)
			row.fetch_age_ms =
				host_round_ms(t->link->all->host) - t->pulls[i]->created_ms;
		check_row(t->link, t->topic, &row, h);
	}
}

static void report_conflict(const struct link *l, struct health_object link,
			    const struct survey_row *row, struct health *h)
{
	char name[TOPIC_NAME_MAX + 1];
	const struct be_topic *t;

	snprintf(name, sizeof(name), "%.*s", WORD_ARGS(row->name));
	t = host_topic_find(l->all->host, name);
	link.named = t ? ACL_OBJECT(ACL_TOPIC, t) : NULL;
	health_report(h, HEALTH_MIRROR_STOPPED, link, 0, "cannot mirror topic %s: %.*s", name,
		      WORD_ARGS(row->reason));
}

/* Only the controller has a steward. */
static void check_steward(const struct link *l, struct health_object link, struct health *h)
{
	const struct steward *s = l->steward;
	struct survey_row row;
	struct cursor c = cur_of(s->conflicts.data, s->conflicts.len);

	if (survey_next_row(&c, &row))
		report_conflict(l, link, &row, h);
	cur_init(&c, s->splits.data, s->splits.len);
	while (survey_next_row(&c, &row)) {
		const struct be_topic *t = host_topic_by_id(l->all->host, row.topic_id);

		if (t)
			check_row(l, t, &row, h);
	}
}

static void check_link(const struct link *l, struct health *h)
{
	const struct metadata_link *ml = link_metadata(l);
	struct acl_object on = mirrors_link_object(l->all->host);
	char path[TOPIC_NAME_MAX + 8];
	struct health_object link = { .path = path, .on = &on };
	int64_t age_ms;

	snprintf(path, sizeof(path), "links/%s", l->name);
	if (l->steward)
		check_steward(l, link, h);
	if (!ml || ml->state != LINK_RUNNING)
		return;
	if (*link_failure(l))
		health_report(h, HEALTH_LINK_FAILING, link, 0, "%s", link_failure(l));
	if (!l->steward || !l->settings.text[LINK_GROUPS].len)
		return;
	age_ms = host_round_ms(l->all->host) - (l->steward->offsets_ms ?: l->steward->since_ms);
	if (health_is_overdue(age_ms, l->settings.num[LINK_SYNC_INTERVAL_MS]))
		health_report(h, HEALTH_MIRROR_OFFSETS_STALE, link, 0,
			      "after a failover, consumers would repeat %s of records",
			      health_age(age_ms).text);
}

void mirrors_health(struct mirrors *all, struct health *h)
{
	LIST_FOREACH(pos, &all->links)
		check_link(LIST_ENTRY(pos, struct link, entry), h);
	LIST_FOREACH(pos, &all->topics)
		check_topic(LIST_ENTRY(pos, struct mirror_topic, entry), h);
}
