/*
 * A broker's part in the erasure of keys; see docs/internals/storage.md#key-erasure.
 *
 * One *cycle* handles all erasures that are pending when it begins:
 *
 *   COMMITS            waits until no commit can search for their batches any more, and until
 *                      the earlier transactions of their topics have ended (horizon.h)
 *   LOGS               rewrites the local replicas, and leaves out a topic that is not ready
 *   INTERNAL_REPLICAS  waits until the replicas of the internal topics have their tombstones
 *   INTERNAL_LOGS      compacts those, and waits until the staged records are deleted
 *   JOURNAL            overwrites the journal, which all of that has written to
 *
 * Nothing is stored. After a restart, the reports have lapsed, and the first cycle repeats all.
 */
#include "daemon/broker/broker.h"

#include "daemon/tiering/tiering.h"
#include "lib/base/fund.h"
#include "lib/base/log.h"
#include "replication/keys/part_erase.h"
#include "replication/keys/part_keys.h"

#include <errno.h>
#include <stdlib.h>

#define POLL_MS 50
/* The interval while this broker only waits for others, and the pause between two cycles. */
#define IDLE_MS 500
/* A log that has just been rolled needs a moment until its closed segments are committed. */
#define PATIENCE_MS 2000

/* The topics with pending erasures. */
struct pending {
	uint32_t idx;
	const struct metadata_topic *mt;
	struct be_topic *t;
};

static bool next_pending(struct host *host, struct pending *at)
{
	while ((at->mt = metadata_topic_at(host_metadata(host), at->idx++))) {
		at->t = at->mt->erasures && at->mt->erasures->cnt
				? host_stored_topic(host, at->mt->id)
				: NULL;
		if (at->t)
			return true;
	}
	return false;
}

#define EACH_PENDING(at, host) for (struct pending at = {}; next_pending(host, &(at));)

/* The index of the topic's newest erasure up to `max`, or 0. */
static uint64_t newest_index(const struct metadata_topic *mt, uint64_t max)
{
	uint32_t cnt = mt->erasures->cnt;

	while (cnt && mt->erasures->v[cnt - 1].key.index > max)
		cnt--;
	return cnt ? mt->erasures->v[cnt - 1].key.index : 0;
}

static struct erasure_report own_report(struct host *host, const struct metadata_topic *mt)
{
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(host), host->options->node);

	return self ? metadata_erasure_report(mt, self) : (struct erasure_report){};
}

/* Whether the topic has an erasure up to `max` that needs a cycle. */
static bool needs_cycle(struct host *host, const struct pending *at, uint64_t max)
{
	return newest_index(at->mt, max) >
	       MAX(own_report(host, at->mt).index, at->t->erasure.scrubbed_index);
}

/* ---- The cycle ---- */

static enum erasure_phase erase_logs(struct host *host, const struct key_erasure *e)
{
	const bool is_patient = host->timers.now_ms - e->since_ms < PATIENCE_MS;
	bool is_waiting = false, has_cleaned = false;

	EACH_PENDING(at, host)
	{
		bool is_done = needs_cycle(host, &at, e->target);

		for (uint32_t i = 0, cnt = is_done ? at.t->part_cnt : 0; i < cnt; i++) {
			struct be_partition *p = at.t->parts[i];
			const enum erase_result r = part_erase_keys(
				p, e->target, tiering_is_replacing(host->tiering, p));

			is_done &= r == ERASE_DONE;
			is_waiting |= r == ERASE_RUNNING || (r == ERASE_BLOCKED && is_patient);
		}
		if (is_done)
			at.t->erasure.cleaned_index = e->target;
		has_cleaned |= is_done;
	}
	return is_waiting ? ERASURE_LOGS : has_cleaned ? ERASURE_INTERNAL_REPLICAS : ERASURE_IDLE;
}

/* The horizons have shown that the tombstones are on all in-sync replicas. */
static bool are_internal_replicas_in_sync(struct host *host)
{
	const struct be_partition *p;

	for (uint32_t i = 0; (p = erasure_log_at(host, i)); i++) {
		const struct metadata_topic *mt =
			metadata_find_topic_id(host_metadata(host), p->topic->id);
		const struct metadata_partition *mp =
			mt->partitions ? &mt->partitions[p->number] : NULL;

		if (p->is_elsewhere)
			continue;
		if (!part_has_log(p) || (mp && !(mp->in_sync & ~mp->marked &
						 metadata_replica(mp, host->options->node))))
			return false;
	}
	return true;
}

static bool are_internal_logs_erased(struct host *host)
{
	const struct be_partition *p;
	bool is_all = true;

	for (uint32_t i = 0; (p = erasure_log_at(host, i)); i++)
		is_all &= part_log_is_erased(p);
	return is_all;
}

static enum erasure_phase begin_cycle(struct host *host, struct key_erasure *e)
{
	e->target = 0;
	if (host->timers.now_ms - e->since_ms < IDLE_MS)
		return ERASURE_IDLE;
	EACH_PENDING(at, host)
	if (needs_cycle(host, &at, UINT64_MAX))
		e->target = MAX(e->target, newest_index(at.mt, UINT64_MAX));
	return e->target ? ERASURE_COMMITS : ERASURE_IDLE;
}

static enum erasure_phase next_phase(struct broker *b)
{
	struct key_erasure *e = &b->key_erasure;
	struct host *host = &b->host;

	switch (e->phase) {
	case ERASURE_IDLE:
		return begin_cycle(host, e);
	case ERASURE_COMMITS:
		return horizons_have_passed(&b->horizons, host, e->target) ? ERASURE_LOGS
									   : e->phase;
	case ERASURE_LOGS:
		return erase_logs(host, e);
	case ERASURE_INTERNAL_REPLICAS:
		if (!are_internal_replicas_in_sync(host))
			return e->phase;
		erasure_begin_logs(host);
		return ERASURE_INTERNAL_LOGS;
	case ERASURE_INTERNAL_LOGS:
		if (!are_internal_logs_erased(host) || store_is_deleting(host->store))
			return e->phase;
		store_erase_journal(host->store);
		return ERASURE_JOURNAL;
	case ERASURE_JOURNAL:
		if (store_is_erasing_journal(host->store))
			return e->phase;
		EACH_PENDING(at, host)
		at.t->erasure.scrubbed_index = at.t->erasure.cleaned_index;
		break;
	}
	return ERASURE_IDLE;
}

/* ---- Proposals ---- */

static void wake(struct broker *b, int64_t delay_ms);

static void on_proposed(struct completion *token, int err, const struct be_why *why)
{
	struct broker *b = CONTAINER_OF(token, struct broker, key_erasure.proposal);

	b->key_erasure.is_proposing = false;
	wake(b, err ? IDLE_MS : 0);
}

static void propose(struct broker *b, const struct be_topic *t, struct metadata_cmd *cmd)
{
	struct key_erasure *e = &b->key_erasure;

	memcpy(cmd->topic_id, t->id, sizeof(t->id));
	e->proposal.done = on_proposed;
	e->is_proposing = broker_propose(b, cmd, &e->proposal, NULL) == -EINPROGRESS;
}

static void report(struct broker *b, const struct pending *at)
{
	const struct erasure_report old = own_report(&b->host, at->mt);
	struct topic_erasure *t = &at->t->erasure;
	struct metadata_cmd cmd = { .kind = METADATA_ERASE,
				    .node = b->host.options->node,
				    .incarnation = b->host.incarnation,
				    .erasure = { .action = ERASURE_REPORT,
						 .index = t->scrubbed_index,
						 .version = old.version } };

	if (t->must_withdraw) {
		cmd.erasure.index = 0;
	} else if (newest_index(at->mt, t->scrubbed_index) > old.index) {
		/* The proposal can take effect even after an error, until the version has risen. */
		t->is_reported = true;
		t->settled_version = old.version + 1;
	} else {
		return;
	}
	propose(b, at->t, &cmd);
}

/* The leader replaces a partition's objects once no replica has the records. */
static void replace_objects(struct broker *b, const struct pending *at)
{
	const uint64_t index = metadata_erased_everywhere(host_metadata(&b->host), at->mt);

	for (uint32_t i = at->mt->erasures->cnt; i-- > 0;) {
		const struct metadata_erasure *e = &at->mt->erasures->v[i];

		if (e->generation || e->key.index > index ||
		    !tiering_replace(b->host.tiering, at->t->parts[e->partition], e->key.index) ||
		    b->key_erasure.is_proposing)
			continue;
		propose(b, at->t,
			&(struct metadata_cmd){
				.kind = METADATA_ERASE,
				.partition = e->partition,
				.erasure = { .action = ERASURE_REPLACED, .index = e->key.index } });
	}
}

/* Whether a running broker needs the horizons of this one. */
static bool is_any_cycle_due(struct host *host, const struct metadata_topic *mt)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if ((b->is_live || !host->cluster) &&
		    metadata_erasure_awaits(md, mt, b, newest_index(mt, UINT64_MAX)))
			return true;
	return false;
}

static void step(struct timer *timer)
{
	struct broker *b = CONTAINER_OF(timer, struct broker, key_erasure.step);
	struct key_erasure *e = &b->key_erasure;
	struct host *host = &b->host;
	const bool is_active = host->fs && host->ready && !parts_are_rejoining(host->parts);

	if (!metadata_erasure_cnt(host_metadata(host)))
		e->phase = ERASURE_IDLE;
	for (enum erasure_phase next; is_active && (next = next_phase(b)) != e->phase;) {
		e->phase = next;
		e->since_ms = host->timers.now_ms;
	}
	for (struct pending at = {}; is_active && next_pending(host, &at);) {
		if (is_any_cycle_due(host, at.mt))
			horizons_hurry(&b->horizons, host);
		if (!e->is_proposing)
			report(b, &at);
		if (at.mt->remote)
			replace_objects(b, &at);
	}
	if (metadata_erasure_cnt(host_metadata(host)))
		wake(b, e->phase ? POLL_MS : IDLE_MS);
}

static void wake(struct broker *b, int64_t delay_ms)
{
	struct timers *timers = &b->host.timers;

	b->key_erasure.step.fire = step;
	if (!host_is_mount(&b->host) && !b->host.options->bucket)
		timer_arm_by(timers, &b->key_erasure.step, timers->now_ms + delay_ms);
}

/* ---- Following the metadata ---- */

static void publish(struct be_topic *t, const struct metadata_erasures *all)
{
	struct erased_keys *keys = fund_calloc(t->part_cnt, sizeof(*keys));

	for (uint32_t i = 0; i < all->cnt; i++)
		keys[all->v[i].partition].cnt++;
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		keys[i].v = keys[i].cnt ? fund_calloc(keys[i].cnt, sizeof(*keys->v)) : NULL;
		keys[i].cnt = 0;
	}
	for (uint32_t i = 0; i < all->cnt; i++)
		erased_keys_add(&keys[all->v[i].partition], &all->v[i].key);
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		erased_keys_sort(&keys[i]);
		part_set_erasures(t->parts[i], keys[i]);
	}
	free(keys);
}

void key_erasure_on_topic(struct broker *b, struct be_topic *t, const struct metadata_topic *mt)
{
	const uint64_t applied = metadata_applied_index(host_metadata(&b->host));
	struct topic_erasure *e = &t->erasure;
	const uint32_t change_cnt = e->change_cnt;
	struct erasure_report own;

	e->is_possible = mt->own.key_index || mt->erasures;
	if (!mt->erasures)
		return;
	if (b->host.ready && mt->erasures->cnt < e->pending_cnt)
		LOG_AT(LOG_INFO, t->name, 0, "%u erasures are complete, and %u are pending",
		       e->pending_cnt - mt->erasures->cnt, mt->erasures->cnt);
	e->has_begun = true;
	e->pending_cnt = mt->erasures->cnt;
	publish(t, mt->erasures);
	if (e->change_cnt != change_cnt)
		e->changed_index = applied;
	/* Once this process has registered, no erasure ends without its report. */
	if (!b->host.ready || parts_are_rejoining(b->host.parts))
		e->joined_index = applied;
	own = own_report(&b->host, mt);
	if (!e->pending_cnt)
		e->settled_version = 0;
	e->is_reported = own.index || own.version < e->settled_version;
	e->must_withdraw &= e->is_reported;
	if (e->pending_cnt)
		wake(b, 0);
}

void key_erasure_on_applied(struct broker *b, const struct metadata_result *res)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_topic *mt = metadata_find_topic_id(md, res->topic_id);

	if (res->kind != METADATA_ERASE && res->kind != METADATA_REMOVE &&
	    res->kind != METADATA_JOIN && res->kind != METADATA_BROKER)
		return;
	if (mt) {
		key_erasure_on_topic(b, host_stored_topic(&b->host, mt->id), mt);
		return;
	}
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		if (mt->erasures)
			key_erasure_on_topic(b, host_stored_topic(&b->host, mt->id), mt);
}

void key_erasure_status(struct broker *b, const struct be_partition *p, struct buf *out)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_topic *mt = metadata_find_topic_id(md, p->topic->id);
	const struct metadata_broker *broker;
	const struct erased_keys *keys = part_erasures(p);
	unsigned cnt = 0;

	if (!keys || !mt)
		return;
	buf_printf(out, " erasing=%u erasing_on=", keys->cnt);
	for (uint32_t i = 0; (broker = metadata_broker_at(md, i)); i++)
		if ((b->host.cluster || broker->node == b->host.options->node) &&
		    metadata_erasure_awaits(md, mt, broker, keys->index))
			buf_printf(out, "%s%u", cnt++ ? "," : "", broker->node);
	if (!cnt)
		buf_put_str(out, "store");
}
