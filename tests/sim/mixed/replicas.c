/* Moves and damages replicas, and waits for their background work. */
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/lib/simdamage.h"
#include "tests/sim/mixed/mix.h"

#include "replication/replica/part_fitness.h"
#include "shared/backend/backend_transactions.h"
#include "store/log/segment.h"
#include "store/store_impl.h"

#include <stdio.h>

#define OFFSETS "__consumer_offsets"

static const struct metadata_topic *find_topic(const char *name)
{
	const struct metadata *md = script_metadata(simcluster_now());

	return md ? metadata_find_topic(md, name) : NULL;
}

static const struct be_partition *find_partition(unsigned i, const char *topic, unsigned partition)
{
	struct fleet_broker *b = &simcluster_now()->fleet.v[i];
	const struct be_topic *t =
		simcluster_metadata_of(b) ? host_topic_find(b->m.fs->host, topic) : NULL;

	return t && partition < t->part_cnt ? t->parts[partition] : NULL;
}

/* ---- Moves ---- */

/* Returns the number of brokers if there is no coordinator. */
static unsigned find_coordinator(const char *name)
{
	struct simcluster *c = simcluster_now();
	const struct metadata_topic *t = find_topic(OFFSETS);
	bool is_spread = t && metadata_is_spread(script_metadata(c));

	return script_leader(c, OFFSETS, is_spread ? transaction_hash(name) % t->partition_cnt : 0);
}

void mix_count_unhosted(const char *name, unsigned partition)
{
	struct simcluster *c = simcluster_now();
	unsigned i = find_coordinator(name);

	if (i < c->cnt && find_topic(LEDGER) && script_copy(c, LEDGER, partition, i) == NO_COPY)
		mix_count(MIX_UNHOSTED);
}

static int reassign(struct program *p, const char *topic, unsigned partition, unsigned first)
{
	unsigned cnt = p->c->cnt;
	char text[TOPIC_NAME_MAX + 80];

	snprintf(text, sizeof(text), "reassign %s %u %u,%u,%u\n", topic, partition, first % cnt + 1,
		 (first + 1) % cnt + 1, (first + 2) % cnt + 1);
	return program_administer(p, "control", text);
}

void mix_unhost(struct program *p)
{
	unsigned coordinator = find_coordinator(MIX_QUEUE);

	for (unsigned i = 0; i < LEDGER_PARTS; i++) {
		MUST(p, !reassign(p, LEDGER, i, coordinator + 1 + i % (p->c->cnt - 3)));
		MIX_AWAIT(p, script_copy(p->c, LEDGER, i, coordinator) == NO_COPY);
	}
}

/* Returns the ledger, or less often any topic, including the internal ones. Can return NULL. */
static const struct metadata_topic *pick_topic(struct program *p)
{
	const struct metadata *md = script_metadata(p->c);

	if (!md || program_rnd(p, 3))
		return find_topic(LEDGER);
	return metadata_topic_at(md, (uint32_t)program_rnd(p, metadata_topic_cnt(md)));
}

void mix_mover(struct program *p)
{
	for (; !mix_now()->is_calm; program_sleep(p, (int64_t)program_rnd(p, 1500000))) {
		const struct metadata_topic *t = pick_topic(p);
		unsigned first = (unsigned)program_rnd(p, p->c->cnt), partition;
		bool is_new;

		if (!t)
			continue;
		partition = (unsigned)program_rnd(p, t->partition_cnt);
		is_new = t == find_topic(LEDGER) &&
			 script_copy(p->c, LEDGER, partition, first) == NO_COPY;
		if (!reassign(p, t->name, partition, first) && is_new)
			mix_count(MIX_MOVES);
	}
}

/* ---- Damage ---- */

/* Damages a segment of a running broker. The records must be committed, and so exist elsewhere. */
static bool damage(struct program *p, unsigned victim, const struct plog *log)
{
	const struct damage_kind *kind = &damage_kinds[program_rnd(p, DAMAGE_KIND_CNT)];
	unsigned idx = (unsigned)program_rnd(p, log->seg_cnt);
	struct files f = { .cnt = 1, .bases = { log->segs[idx]->base_offset } };
	bool is_active = idx + 1 == log->seg_cnt;
	struct simcluster *c = p->c;
	int64_t full_until_us = c->full_until_us[victim];

	/* The scrub does not read indexes, and the other kinds affect several segments. */
	if (strstr(kind->suffix, "index") || kind->action == REMOVE_ALL ||
	    (kind->action == REMOVE_SEGMENTS && kind->pos > 1))
		return false;
	snprintf(f.dir, sizeof(f.dir), "%s", log->dir);
	/* After a crash, damage to unsynced records would look like an incomplete write. */
	if (is_active ||
	    log->segs[idx + 1]->base_offset > MIN(log->watermark, log->synced.next_offset) ||
	    !simdamage_is_possible(c, victim, &f, 0, kind))
		return false;
	simdamage_apply(c, victim, &f, 0, kind);
	/* This also changes cached pages, which the mount does not verify a second time. */
	if (kind->action == FLIP && !strcmp(kind->suffix, "data"))
		segment_distrust(log->segs[idx]);
	c->full_until_us[victim] = full_until_us;
	c->is_damaged[victim] = true;
	return true;
}

/* Only one broker is damaged, and from then on no other disk loses data. */
void mix_damager(struct program *p)
{
	struct simcluster *c = p->c;

	for (; !mix_now()->is_calm; program_sleep(p, (int64_t)program_rnd(p, 100000))) {
		const struct metadata_topic *t = pick_topic(p);
		unsigned i = (unsigned)program_rnd(p, c->cnt);
		const struct be_partition *part =
			t ? find_partition(i, t->name, (unsigned)program_rnd(p, t->partition_cnt))
			  : NULL;

		if (!part || !part->log || !part->log->seg_cnt || !c->is_wanted[i] ||
		    c->full_until_us[i] > c->fleet.now_us || !simfaults_may_lose(c, i) ||
		    !damage(p, i, part->log))
			continue;
		if (t == find_topic(LEDGER))
			mix_count(MIX_DAMAGE);
		program_sleep(p, (int64_t)program_rnd(p, 2000000));
	}
}

static struct store *store_of(struct fleet_broker *b)
{
	ASSERT(simcluster_metadata_of(b));
	return b->m.fs->host->store;
}

/* The scrub reads only ten segments per second, so this skips its pauses. */
static void finish_pass(struct program *p, struct fleet_broker *b)
{
	/* With two segments or fewer, a new pass looks like a retry. A second covers many passes.
	 */
	unsigned turns_left = 2000;

	for (uint64_t last = 0; store_of(b)->scrub.next + 1 >= last && turns_left;
	     program_sleep(p, 500)) {
		last = store_of(b)->scrub.next;
		turns_left -= last <= 2;
		store_of(b)->scrub.due_ms = 0;
		fleet_wake(b);
	}
}

static bool is_repaired(struct fleet_broker *b)
{
	LIST_FOREACH(pos, &store_of(b)->parts) {
		const struct plog *log = LIST_ENTRY(pos, struct part, all)->plog;

		if (log && log->owner && part_unfit(log->owner))
			return false;
	}
	return true;
}

void mix_finish_scrub(struct program *p)
{
	MIX_AWAIT(p, simcluster_is_whole(p->c));
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct fleet_broker *b = &p->c->fleet.v[i];

		/* The first pass is partial. A pass can also miss a segment if others are deleted.
		 */
		for (unsigned pass = 0; p->c->is_damaged[i] && pass < 3; pass++)
			finish_pass(p, b);
		store_of(b)->config.scrub_ms = 0;
		MIX_AWAIT(p, is_repaired(b));
	}
}

/* ---- Background work ---- */

/* The limit of a tiered partition applies to its compressed ranges in the store. */
static bool exceeds_retention(const struct plog *log, const struct metadata_remote *remote)
{
	if (!remote)
		return plog_bytes(log) > 2ULL * LEDGER_RETENTION_BYTES;
	return log->start_offset < remote->extent.start ||
	       remote->extent.bytes - remote->oldest.bytes >= LEDGER_RETENTION_BYTES;
}

/* Returns the work that a replica of the ledger still has to do, or NULL. */
static const char *find_ledger_work(const struct plog *log, const struct metadata_remote *remote)
{
	if (mix_has(MIX_TIERING) && (remote ? remote->extent.end : 0) != log->next_offset)
		return "upload";
	if (mix_has(MIX_TIERING) && log->next_offset)
		mix_count(MIX_TIERING);
	if (log->seg_cnt <= 2)
		return NULL;
	if (mix_has(MIX_TIERING) && !mix_has(MIX_COMPACTION) && plog_bytes(log) > 3000)
		return "eviction";
	if (mix_has(MIX_RETENTION) && exceeds_retention(log, remote))
		return "retention";
	if (mix_has(MIX_COMPACTION) && !log->segs[log->seg_cnt - 3]->generation)
		return "compaction";
	return NULL;
}

static const char *find_work(const struct metadata_topic *t, unsigned partition, unsigned i)
{
	const struct be_partition *part = find_partition(i, t->name, partition);
	enum script_copy copy = script_copy(simcluster_now(), t->name, partition, i);

	if (copy == NO_COPY)
		return NULL;
	if (t->partitions[partition].leaving)
		return "move";
	if (copy != IN_SYNC || !part || !part->log)
		return "replication";
	if (part_unfit(part))
		return "repair";
	if (t != find_topic(LEDGER))
		return NULL;
	return find_ledger_work(part->log, t->remote ? &t->remote[partition] : NULL);
}

/* Fails if there is work left after until_us. */
static bool has_work(struct simcluster *c, int64_t until_us)
{
	const struct metadata_topic *t;

	for (uint32_t n = 0; (t = metadata_topic_at(script_metadata(c), n)); n++) {
		for (unsigned k = 0; k < t->partition_cnt * c->cnt; k++) {
			const char *work = find_work(t, k / c->cnt, k % c->cnt);

			if (work && c->fleet.now_us > until_us)
				simcluster_fail(c, "broker %u does not finish the %s of %s-%u",
						k % c->cnt + 1, work, t->name, k / c->cnt);
			if (work)
				return true;
		}
	}
	return false;
}

/* After an error such as a full disk, compaction pauses for ten minutes. This skips the pause. */
static void resume_compaction(struct fleet_broker *b)
{
	LIST_FOREACH(pos, &store_of(b)->parts)
		LIST_ENTRY(pos, struct part, all)->clean_after_ms = 0;
}

void mix_sample_ranges(void)
{
	const struct metadata_topic *t = find_topic(LEDGER);

	for (unsigned i = 0; t && t->remote && i < LEDGER_PARTS; i++) {
		const struct tier_extent *e = &t->remote[i].extent;
		struct ledger_partition *part = &mix_now()->parts[i];

		/* delete-records can also have removed all ranges since the last sample. */
		if (part->requested_start >= part->ranges_end)
			part->first_uploaded = e->start;
		part->ranges_end = e->start < e->end ? e->end : 0;
	}
}

void mix_await_replicas(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		resume_compaction(&p->c->fleet.v[i]);
	for (int64_t until_us = p->c->fleet.now_us + CLUSTER_HEAL_US / 2; has_work(p->c, until_us);)
		program_sleep(p, 100000);
	/* delete-records and compaction can leave less than the limit in the store. So can
	 * retention while the store has no range, because it then measures the larger local
	 * segments. */
	for (unsigned i = 0; find_topic(LEDGER)->remote && i < LEDGER_PARTS; i++) {
		const struct tier_extent *e = &find_topic(LEDGER)->remote[i].extent;

		MUST(p, e->start <= mix_now()->parts[i].requested_start ||
				e->start <= mix_now()->parts[i].first_uploaded ||
				mix_has(MIX_COMPACTION) || e->bytes >= LEDGER_RETENTION_BYTES);
	}
}
