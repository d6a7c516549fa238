/* Keeps the links and pulls in step with the metadata, and drives them in each round. */
#include "daemon/mirrors/link_request.h"
#include "daemon/mirrors/pull.h"
#include "daemon/mirrors/run.h"

#include "lib/base/fund.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* What one link may append in one round. */
#define ROUND_LEN (1U * MIB)
#define ROUND_MESSAGE_CNT 256U
/* Memory for decoding that is kept between batches. */
#define KEPT_LEN (1U * MIB)
/* The pause before another attempt after a lack of memory, and between checks of the controller. */
#define POLL_MS 100

struct mirrors *mirrors_new(struct host *host)
{
	struct mirrors *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->host = host;
	list_init(&all->links);
	list_init(&all->topics);
	list_init(&all->surveys);
	list_init(&all->requests);
	list_init(&all->group_requests);
	list_init(&all->proposals);
	return all;
}

static void remove_link(struct link *l)
{
	LIST_FOREACH_ENTRY(struct mirror_topic, t, &l->all->topics, entry)
		if (t->link == l)
			pulls_free(t);
	steward_free(l);
	channel_close(l);
	link_free(l);
}

void mirrors_start(struct mirrors *all, const struct mirror_transport *transport)
{
	/* A response to a survey of the previous process may still arrive. */
	all->message_id = (uint64_t)all->host->wall_ms << 20;
	all->transport = transport;
	all->is_outdated = true;
	host_wake(all->host);
}

void mirrors_stop(struct mirrors *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->links)
		remove_link(LIST_ENTRY(pos, struct link, entry));
	all->transport = NULL;
	requests_stop(all);
}

void mirrors_free(struct mirrors *all)
{
	if (!all)
		return;
	PRE(list_is_empty(&all->links));
	LIST_FOREACH_SAFE(pos, tmp, &all->topics)
		mirrors_on_deleted(all, LIST_ENTRY(pos, struct mirror_topic, entry)->topic);
	LIST_FOREACH_SAFE(pos, tmp, &all->requests)
		request_free(LIST_ENTRY(pos, struct link_request, entry));
	runs_free_orphans(all);
	buf_fini(&all->headers);
	buf_fini(&all->records);
	free(all);
}

/* ---- Changes of the metadata ---- */

void mirrors_on_deleted(struct mirrors *all, struct be_topic *t)
{
	if (!t->mirror)
		return;
	pulls_free(t->mirror);
	list_remove(&t->mirror->entry);
	free(t->mirror);
	t->mirror = NULL;
}

/* The fence for writers must change in the same step as the metadata. */
void mirrors_on_topic(struct mirrors *all, struct be_topic *t, const struct metadata_topic *mt)
{
	enum mirror_state state = mt->mirror ? mt->mirror->state : MIRROR_RELEASED;

	if (!mt->mirror && !t->mirror)
		return;
	if (!t->mirror) {
		t->mirror = fund_calloc(1, sizeof(*t->mirror));
		t->mirror->topic = t;
		list_put(&all->topics, &t->mirror->entry);
	}
	t->is_mirror = state != MIRROR_RELEASING && state != MIRROR_RELEASED;
	/* A demotion ends with a new leader epoch. */
	t->demotion = mt->mirror && mt->mirror->is_demoted
			      ? (uint32_t)mt->mirror->partitions[0].demotion.sealed_epoch + 1
			      : 0;
	for (uint32_t i = 0; i < t->part_cnt; i++)
		t->parts[i]->is_mirror = mt->mirror && state != MIRROR_CLOSING &&
					 !mt->mirror->partitions[i].is_released;
	if (!mt->mirror)
		mirrors_on_deleted(all, t);
	all->is_outdated = true;
	host_wake(all->host);
}

/* A standalone broker's leader epoch is its term. A new one is used only once it is durable. */
static void follow_term(struct host *host, struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++)
		part_adopt_epoch(t->parts[i]);
}

void mirrors_on_applied(struct mirrors *all)
{
	struct host *host = all->host;
	int32_t term = (int32_t)metadata_applied_term(host_metadata(all->host));
	bool has_new_term = !host->cluster && term > parts_epoch(host->parts);
	const struct metadata_topic *mt;

	if (has_new_term)
		parts_set_epoch(host->parts, term);
	for (uint32_t i = 0; (mt = metadata_topic_at(host_metadata(all->host), i)); i++) {
		struct be_topic *t = host_stored_topic(host, mt->id);

		if (t && has_new_term)
			follow_term(host, t);
		if (t)
			mirrors_on_topic(all, t, mt);
	}
	requests_on_applied(all);
	all->is_outdated = true;
	host_wake(all->host);
}

/* The brokers that lead a partition of the link. Their node IDs are counted modulo 1024. */
static unsigned count_brokers(const struct link *l)
{
	const struct metadata_topic *t;
	uint64_t seen[16] = { 0 };
	unsigned cnt = 0;

	for (uint32_t idx = 0; (t = metadata_topic_at(host_metadata(l->all->host), idx)); idx++) {
		if (!t->partitions || !metadata_is_mirror_of(t, l->serial))
			continue;
		for (uint32_t i = 0; i < t->partition_cnt; i++) {
			uint32_t node = t->partitions[i].leader;
			uint64_t bit = 1ULL << node % 64,
				 *word = &seen[node / 64 % ARRAY_CNT(seen)];

			cnt += node && !(*word & bit);
			*word |= bit;
		}
	}
	return cnt;
}

static void reconcile(struct mirrors *all)
{
	const struct metadata *md = host_metadata(all->host);
	const struct metadata_link *ml;

	all->generation = metadata_generation(md);
	all->is_outdated = false;
	LIST_FOREACH_SAFE(pos, tmp, &all->links) {
		struct link *l = LIST_ENTRY(pos, struct link, entry);

		if (!link_metadata(l))
			remove_link(l);
	}
	for (uint32_t i = 0; (ml = metadata_link_at(md, i)); i++) {
		struct link *l = mirrors_find_link(all, ml->serial) ?: link_new(all, ml);

		if (l) {
			link_refresh(l, ml);
			l->pulls.copying_cnt = 0;
			l->has_demoting = false;
			l->broker_cnt = l->settings.num[LINK_BYTE_RATE] ? count_brokers(l) : 1;
		}
		all->is_outdated |= !l || !l->version;
	}
	LIST_FOREACH(pos, &all->topics)
		all->is_outdated |=
			!!pulls_reconcile(all, LIST_ENTRY(pos, struct mirror_topic, entry));
}

/* ---- A round ---- */

static unsigned read_messages(struct link *l)
{
	struct mirror_message m;
	size_t total = 0, len;
	unsigned cnt = 0;

	while ((len = channel_peek(l, &m))) {
		if (total >= ROUND_LEN || cnt == ROUND_MESSAGE_CNT) {
			host_wake(l->all->host);
			break;
		}
		if (!pull_on_message(l, &m)) {
			l->all->is_held = true;
			break;
		}
		channel_consume(l, &m, len);
		total += len;
		cnt += m.type != MIRROR_FETCHED;
	}
	return cnt;
}

static void tell_failure(struct link *l, bool is_running)
{
	const char *failure = is_running ? link_failure(l) : "";

	if (!strcmp(failure, l->told))
		return;
	if (*failure)
		link_tell(l, -EHOSTUNREACH, "%s", failure);
	else if (is_running)
		LOG_AT(LOG_INFO, l->name, 0, "the link no longer fails");
	snprintf(l->told, sizeof(l->told), "%s", failure);
}

static unsigned step_link(struct link *l)
{
	const struct metadata_link *ml = link_metadata(l);
	bool is_running = ml->state == LINK_RUNNING;
	unsigned cnt = read_messages(l);

	steward_step(l);
	if (channel_supervise(l,
			      l->pulls.copying_cnt ||
				      (l->steward && (is_running || ml->job.err == -EINPROGRESS))))
		pulls_on_closed(l);
	pulls_step(l);
	pulls_do_chores(l);
	channel_flush(l);
	tell_failure(l, is_running);
	return cnt;
}

/* A broker that has not registered yet may have outdated metadata. */
static bool may_work(const struct mirrors *all)
{
	const struct host *host = all->host;

	return all->transport && host->ready && !parts_are_rejoining(host->parts) &&
	       !parts_are_read_only(host->parts) && !host->options->bootstrap;
}

unsigned mirrors_step(struct mirrors *all)
{
	unsigned cnt = 0;

	all->is_held = false;
	if (may_work(all) && (all->is_outdated || !list_is_empty(&all->links))) {
		if (all->is_outdated ||
		    all->generation != metadata_generation(host_metadata(all->host)))
			reconcile(all);
		LIST_FOREACH(pos, &all->links)
			cnt += step_link(LIST_ENTRY(pos, struct link, entry));
		if (all->records.cap + all->headers.cap > KEPT_LEN) {
			buf_fini(&all->records);
			buf_fini(&all->headers);
		}
		if (all->is_held || all->is_outdated)
			mirrors_wake_at(all,
					host_round_ms(all->host) + (all->is_held ? 1 : POLL_MS));
	}
	if (!list_is_empty(&all->requests)) {
		requests_step(all);
		mirrors_wake_at(all, host_round_ms(all->host) + POLL_MS);
	}
	return cnt;
}

bool mirrors_want_input(const struct mirrors *all)
{
	return !all->is_held && may_work(all);
}
