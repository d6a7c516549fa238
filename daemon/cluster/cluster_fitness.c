/*
 * Tracks which replicas are unfit to lead (replication/replica/part_fitness.h), on all brokers.
 *
 * A broker that has unfit replicas sends their list to all peers, and repeats it. The controller
 * moves the leadership to a fit in-sync replica, and does not return it while the list names the
 * replica (cluster_controller.c). A list expires if it is not repeated. No record depends on these
 * reports, because every candidate is an in-sync replica.
 */
#include "daemon/cluster/cluster_fitness.h"
#include "daemon/cluster/cluster_impl.h"
#include "replication/replica/part_inspect.h"

#include "lib/base/log.h"
#include "lib/base/metrics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define REPEAT_MS 500
#define EXPIRY_MS 5000
/* With more unfit replicas than this, the whole broker is reported as unfit. */
#define LISTED_MAX 4096U

struct unfit_replica {
	struct wire_partition part; /* first, for compare() */
	uint32_t reason;
};

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct wire_partition));
}

static size_t listed_cnt(const struct fitness *f)
{
	return f->replicas.len / sizeof(struct unfit_replica);
}

static struct unfit_replica *listed(const struct fitness *f)
{
	return (struct unfit_replica *)(void *)f->replicas.data;
}

static enum part_unfit find(const struct fitness *f, const struct wire_partition *part)
{
	const struct unfit_replica *u =
		listed_cnt(f) ? bsearch(part, listed(f), listed_cnt(f), sizeof(*u), compare) : NULL;

	return u && f->of_all != PART_STALLED ? (enum part_unfit)u->reason : f->of_all;
}

enum part_unfit cluster_unfit(const struct cluster *c, uint32_t node, const uint8_t topic_id[16],
			      uint32_t partition)
{
	struct wire_partition part = { .partition = partition };
	const struct peer *p;

	if (!c->has_unfit)
		return PART_FIT;
	memcpy(part.topic_id, topic_id, 16);
	if (node == c->self.node)
		return find(&c->fitness, &part) ?: c->probes.is_late ? PART_LAGGING : PART_FIT;
	p = cluster_peer(c, node);
	if (!p)
		return PART_FIT;
	return find(&p->fitness, &part) ?: p->probe.is_on_probation ? PART_LAGGING : PART_FIT;
}

static bool is_empty(const struct fitness *f)
{
	return !f->of_all && !f->replicas.len;
}

static void add(struct fitness *f, const struct wire_partition *part, enum part_unfit reason)
{
	const struct unfit_replica u = { .part = *part, .reason = reason };

	if (listed_cnt(f) < LISTED_MAX)
		buf_put(&f->replicas, &u, sizeof(u));
	else if (!f->of_all)
		f->of_all = reason;
}

/* Readers on this broker may be waiting for the repair of a remote replica. */
static void wake_readers(struct cluster *c, const struct wire_partition *part)
{
	const struct part_events *events = &c->host->parts->events;
	struct be_topic *t = host_stored_topic(c->host, part->topic_id);

	if (t && !t->deleted && part->partition < t->part_cnt)
		events->on_risen(events->ctx, t->parts[part->partition], true);
}

/* Replaces *f, and takes ownership of `next`. Returns whether they differ. */
static bool replace(struct cluster *c, struct fitness *f, struct fitness *next)
{
	struct fitness old = *f;
	bool differs = old.of_all != next->of_all || old.replicas.len != next->replicas.len;

	if (listed_cnt(next))
		qsort(listed(next), listed_cnt(next), sizeof(struct unfit_replica), compare);
	*f = *next;
	f->sent_ms = c->mono_ms;
	c->has_unfit |= !is_empty(f);
	for (size_t i = 0; i < listed_cnt(&old); i++) {
		differs = differs || memcmp(&listed(&old)[i], &listed(f)[i], sizeof(*listed(f)));
		if (!find(f, &listed(&old)[i].part))
			wake_readers(c, &listed(&old)[i].part);
	}
	buf_fini(&old.replicas);
	/* The controller checks the leaders in its next step. */
	if (differs) {
		c->preferred_index = 0;
		c->preferred_ms = INT64_MIN / 2;
	}
	return differs;
}

/* A reason of a later version still makes the replica unfit. */
static enum part_unfit known_reason(uint8_t reason)
{
	return reason > PART_STALLED ? PART_DAMAGED : (enum part_unfit)reason;
}

void fitness_on_message(struct cluster *c, struct peer *p, const struct wire_message *m)
{
	struct fitness next = { .of_all = known_reason(m->unfit) };
	struct wire_partition part;
	struct cursor cur = cur_of(m->data, m->len);
	uint8_t reason;

	while (wire_next_unfit(&cur, &part, &reason))
		add(&next, &part, known_reason(reason));
	replace(c, &p->fitness, &next);
}

/* ---- The local replicas ---- */

static void announce(struct cluster *c, const struct be_partition *p, enum part_unfit reason)
{
	const char *cause = part_unfit_cause(p, reason);
	char path[TOPIC_NAME_MAX + 32], text[512];

	snprintf(path, sizeof(path), "topics/%s/%u", p->topic->name, p->number);
	if (!reason) {
		LOG_AT(LOG_INFO, path, 0, "the local replica is fit to lead again");
		return;
	}
	snprintf(text, sizeof(text), "the local replica is unfit to lead until its %s%s%s",
		 reason == PART_DAMAGED ? "corruption is repaired" : "log can be opened",
		 *cause ? ": " : "", cause);
	LOG_AT(LOG_WARN, path, 0, "%s", text);
	c->host->ops->note(c->host, -EIO, 0, path, text);
}

/* Writers need not wait replica.lag.time.max.ms for a follower that cannot make progress. */
static void check_followers(const struct cluster *c, struct be_partition *p)
{
	const struct replica *r = c->has_unfit ? part_leader_state(p) : NULL;

	for (unsigned i = 0; r && i < r->set.cnt; i++) {
		uint32_t node = r->set.v[i].node;
		enum part_unfit reason = cluster_unfit(c, node, p->topic->id, p->number);

		if (reason == PART_UNOPENED || reason == PART_STALLED)
			part_on_stuck_follower(p, node);
	}
}

static void collect(struct cluster *c, struct fitness *ret)
{
	struct store_stats st;

	/* An idle replica is checked only now and then, so check now if corruption was found. */
	store_stats(c->store, &st);
	if (st.damaged != c->damage_cnt)
		parts_tend_unfit(c->host->parts);
	c->damage_cnt = st.damaged;
	for (struct be_partition *p = NULL; (p = parts_next_tended(c->host->parts, p));) {
		struct wire_partition part = { .partition = p->number };
		enum part_unfit reason = part_unfit(p);

		if (part_announce_fitness(p, reason))
			announce(c, p, reason);
		check_followers(c, p);
		memcpy(part.topic_id, p->topic->id, 16);
		if (reason)
			add(ret, &part, reason);
	}
}

static void broadcast(struct cluster *c)
{
	const struct fitness *f = &c->fitness;

	c->unfit_sent_ms = c->mono_ms;
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		wire_put_unfit(&c->out, (uint8_t)f->of_all);
		for (size_t k = 0; k < listed_cnt(f); k++)
			wire_put_unfit_replica(&c->out, &listed(f)[k].part,
					       (uint8_t)listed(f)[k].reason);
		cluster_send(c, c->peers[i].node);
	}
}

void fitness_step(struct cluster *c)
{
	struct fitness own = { .of_all = store_is_stalled(c->store) ? PART_STALLED : PART_FIT };

	if (c->fitness_cnt == c->host->parts->tended_cnt)
		return;
	c->fitness_cnt = c->host->parts->tended_cnt;
	collect(c, &own);
	if (replace(c, &c->fitness, &own) ||
	    (!is_empty(&c->fitness) && c->mono_ms - c->unfit_sent_ms >= REPEAT_MS))
		broadcast(c);
	c->has_unfit = !is_empty(&c->fitness) || c->probes.probation_cnt || c->probes.is_late;
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		struct fitness *f = &c->peers[i].fitness;

		if (!is_empty(f) && c->mono_ms - f->sent_ms >= EXPIRY_MS)
			replace(c, f, &(struct fitness){ 0 });
		c->has_unfit |= !is_empty(f);
	}
}

/* ---- Status and metrics ---- */

void cluster_put_unfit(const struct cluster *c, const struct metadata_topic *mt, uint32_t partition,
		       struct buf *out)
{
	const struct metadata_partition *mp = &mt->partitions[partition];
	const char *before = " unfit=";

	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		enum part_unfit reason = cluster_unfit(c, mp->replicas[i], mt->id, partition);

		if (!reason)
			continue;
		buf_printf(out, "%s%u:%s", before, mp->replicas[i], part_unfit_name(reason));
		before = ",";
	}
}

void fitness_metrics(const struct cluster *c, struct buf *out)
{
	unsigned cnts[PART_STALLED + 1] = { 0 };

	parts_count_unfit(c->host->parts, cnts);
	metrics_family(out, "topicfs_unfit_replicas", "gauge", "",
		       "Local replicas that are unfit to lead, by reason.");
	for (enum part_unfit reason = PART_DAMAGED; reason <= PART_STALLED; reason++)
		buf_printf(out, "topicfs_unfit_replicas{reason=\"%s\"} %u\n",
			   part_unfit_name(reason), cnts[reason]);
}
