/*
 * The invariants. The numbers are those of the rules in docs/internals/mirrors.md.
 *
 *   same_record            2, 4   Both regions have the same record at each mirrored offset.
 *   committed_only         3      A mirror has no marker, and no aborted or uncommitted record.
 *   never_truncated        7, 8   A record that a mirror has shown stays.
 *   divergence_detected    7, 8   A mirror stops if, and only if, the source has lost its records.
 *   no_hole                8      A mirror lacks a record only after compaction or `accept`.
 *   offsets_follow_data    9      A group's offset arrives after the records that it depends on.
 *   no_early_writer        11     No writer gets in before its partition is released.
 *   no_import_after_fence  11     A leader imports nothing after it has applied the release.
 *   no_offset_reuse        11     A power loss does not give a mirrored offset to a new record.
 *   promote_loses_nothing  11     Every acknowledged record and group offset has arrived.
 *   reverse_loses_nothing  11     The same, although the source's writers never stop.
 *   no_false_alarm         12     A reversal does not look like a split.
 *   failback_saves_tail    7      A demotion removes only records that it has saved.
 *   progress               12     Without faults, the mirrors catch up and commands succeed.
 */
#include "tests/sim/mirrors/regions.h"

#include "daemon/core/host.h"
#include "lib/base/hash.h"
#include "raft/metalog/metalog.h"
#include "replication/replica/part_replica.h"

#include <stdio.h>
#include <stdlib.h>

#define FAIL_AT(invariant, part, offset, text)                                                     \
	regions_fail(invariant, "offset %lld of %s-%u %s", (long long)(offset), topic_of(part),    \
		     number_of(part), text)

/* The contents of both regions at the last comparison. */
static struct log_copy finals[SIDE_CNT][PART_CNT];
/* The records that were visible on a source before its demotion, and the saved tails. */
static struct log_copy formers[PART_CNT], saved[PART_CNT];

/* ---- The brokers' state ---- */

static void check_fence(struct fleet_broker *b, enum part part, struct be_partition *p)
{
	struct fence *f = &mirror_region()->fences[part][b->idx];

	if (!replica_leads(&p->replica->r))
		return;
	regions->is_fenced[part] = true;
	if (f->life == b->lives && f->epoch == part_epoch(p) && p->log->next_offset > f->end)
		FAIL_AT("no_import_after_fence", part, f->end, "was appended after the fence");
	*f = (struct fence){ b->lives, part_epoch(p), p->log->next_offset };
}

static void observe_broker(struct fleet_broker *b, const struct metadata *md, enum part part)
{
	const struct metadata_topic *mt = metadata_find_topic(md, topic_of(part));
	struct be_topic *t = host_topic_find(b->m.fs->host, topic_of(part));
	int64_t *reached = &mirror_region()->reached[part];
	const struct mirror_partition *mp;
	struct be_partition *p;

	if (!mt || !mt->mirror || !t || t->part_cnt <= number_of(part))
		return;
	mp = &mt->mirror->partitions[number_of(part)];
	p = t->parts[number_of(part)];
	if (mp->is_released)
		regions->released[part] = mp->end;
	if (!p->log)
		return;
	*reached = MAX(*reached, p->log->next_offset);
	if (mt->mirror->state == MIRROR_RELEASING && !mp->is_released)
		check_fence(b, part, p);
}

void ledger_observe(void)
{
	for (unsigned i = 0; i < BROKER_CNT; i++) {
		struct fleet_broker *b = &mirror_region()->c.fleet.v[i];
		const struct metadata *md = simcluster_metadata_of(b);

		for (enum part part = INPUT; md && part < PART_CNT; part++)
			observe_broker(b, md, part);
	}
}

/* ---- Writes and group offsets ---- */

uint32_t ledger_add_write(struct region *r, enum part part, enum outcome outcome)
{
	ASSERT(regions->write_cnt < WRITE_MAX);
	regions->writes[regions->write_cnt] = (struct write){ side_of(r), part, outcome };
	return regions->write_cnt++;
}

void ledger_on_acknowledged(uint32_t id)
{
	struct write *w = &regions->writes[id];

	ledger_observe();
	if (w->side != regions->source && regions->released[w->part] < 0)
		regions_fail("no_early_writer", "the mirror has acknowledged write %u", id);
	w->outcome = WRITE_ACKNOWLEDGED;
}

void ledger_on_group_offset(int64_t input_end, int64_t output_end)
{
	struct region *r = &regions->v[WEST];

	ledger_observe();
	regions->events[EVENT_GROUP_OFFSET] += input_end > r->group_offset;
	r->group_offset = input_end;
	if (regions->has_lost[INPUT] || regions->has_lost[OUTPUT] || regions->shared[INPUT])
		return;
	regions->needed[INPUT] = MAX(regions->needed[INPUT], input_end);
	regions->needed[OUTPUT] = MAX(regions->needed[OUTPUT], output_end);
	for (enum part part = INPUT; part <= OUTPUT; part++)
		if (r->reached[part] < regions->needed[part])
			FAIL_AT("offsets_follow_data", part, regions->needed[part] - 1,
				"has not arrived, but the group's offset has");
}

void ledger_on_loss(struct region *r, enum part part)
{
	struct log_copy *seen = &r->seen[part];
	int64_t durable_end = r == source_region() ? 0 : MAX(regions->released[part], 0);

	r->loss_cnt++;
	regions->has_lost[part] |= r == source_region();
	for (; seen->end > durable_end; seen->end--)
		seen->v[seen->end - 1].hash = 0;
	for (struct write *w = regions->writes; w < regions->writes + regions->write_cnt; w++)
		if (w->side == side_of(r) && w->part == part && w->outcome == WRITE_ACKNOWLEDGED)
			w->outcome = WRITE_SENT;
}

/* ---- Reads ---- */

static bool is_invisible(const struct sighting *s)
{
	return s->key == KEY_ABORTED || s->key == KEY_ABORT || s->key == KEY_COMMIT;
}

static bool is_mirrored(enum part part, int64_t offset)
{
	return regions->released[part] < 0 || offset < regions->released[part];
}

static void check_origin(enum part part, int64_t offset, const struct sighting *s)
{
	bool is_local = regions->writes[s->id].side != regions->source;

	if (is_invisible(s))
		FAIL_AT("committed_only", part, offset, "is a marker or an aborted record");
	if (is_local && is_mirrored(part, offset) && offset >= regions->shared[part])
		FAIL_AT(regions->released[part] < 0 ? "no_early_writer" : "no_offset_reuse", part,
			offset, "has a record that was written to the mirror");
	if (!is_local && !is_mirrored(part, offset))
		FAIL_AT("no_import_after_fence", part, offset, "has a record of the source");
}

static void see(struct region *r, enum part part, int64_t offset, const struct sighting *s)
{
	const struct sighting *other = &regions->v[!side_of(r)].seen[part].v[offset];
	struct log_copy *seen = &r->seen[part];

	ASSERT(offset < OFFSET_MAX && s->id && s->id < regions->write_cnt);
	if (r == mirror_region() && regions->is_stuck[part])
		return;
	if (regions->writes[s->id].outcome == WRITE_OPEN)
		FAIL_AT("committed_only", part, offset,
			"belongs to an open or aborted transaction");
	if (r == mirror_region())
		check_origin(part, offset, s);
	if (seen->v[offset].hash && seen->v[offset].hash != s->hash)
		FAIL_AT("never_truncated", part, offset, "has changed");
	if (other->hash && other->hash != s->hash && is_mirrored(part, offset) &&
	    !regions->has_lost[part])
		FAIL_AT("same_record", part, offset, "differs between the regions");
	seen->v[offset] = *s;
	seen->end = MAX(seen->end, offset + 1);
}

/* Returns the record's offset. A transaction's record has the ID of its write as its value. */
static int64_t parse(const char *line, struct sighting *ret)
{
	const char *id = strstr(line, "\"id\":\""), *key = strstr(line, "\"key\":\"");
	char *rest;
	int64_t offset = strtoll(strstr(line, "\"offset\":") + 9, &rest, 10);

	*ret = (struct sighting){ .hash = hash_xxh3(rest, strlen(rest)) | 1, .key = key[7] };
	ret->id = (uint32_t)strtoul(id ? id + 6 : strstr(line, "\"value\":\"") + 9, NULL, 10);
	return offset;
}

static uint64_t applied_index(const struct host *h)
{
	return metadata_applied_index(metalog_state(h->meta));
}

bool ledger_read(struct program *p, enum part part, int64_t from, struct log_copy *ret)
{
	struct fleet_broker *b = program_mount(p);
	struct region *r = region_of(p->c);
	unsigned loss_cnt = r->loss_cnt;
	char path[40], start[24] = "earliest";
	struct buf text = { 0 };
	bool is_valid;

	if (!b || r->is_dark || r->is_demoting)
		return false;
	/* A broker that restarts without a quorum may still show the deleted topic. */
	if (part == BRIEF && applied_index(b->m.fs->host) < r->deleted_index)
		return false;
	if (from > (part == BRIEF ? regions->start : 0))
		snprintf(start, sizeof(start), "%lld", (long long)from);
	snprintf(path, sizeof(path), "%s/%u@%.8s..json", topic_of(part), number_of(part), start);
	is_valid = !script_cat(p, b->idx, NODE_TOPICS, path, &text) && loss_cnt == r->loss_cnt &&
		   !r->is_demoting;
	buf_put_u8(&text, 0);
	ledger_observe();
	for (char *line = (char *)text.data, *end; is_valid && (end = strchr(line, '\n'));
	     line = end + 1) {
		struct sighting s;
		int64_t offset;

		*end = 0;
		offset = parse(line, &s);
		see(r, part, offset, &s);
		if (ret) {
			ret->v[offset] = s;
			ret->end = offset + 1;
		}
	}
	buf_fini(&text);
	return is_valid;
}

/* ---- The comparison ---- */

static void read_all(struct program *p)
{
	EACH_PART(part)
	{
		struct log_copy *all = &finals[side_of(region_of(p->c))][part];

		memset(all, 0, sizeof(*all));
		while (!ledger_read(p, part, 0, all))
			program_sleep(p, 100000);
	}
}

/* Whether the log has the record, or compaction may have removed it. */
static bool accounts_for(const struct log_copy *log, enum part part, int64_t offset,
			 const struct sighting *s)
{
	if (log->v[offset].hash == s->hash)
		return true;
	for (int64_t later = offset + 1; part == KEYED && later < log->end; later++)
		if (log->v[later].hash && log->v[later].key == s->key)
			return true;
	return false;
}

static bool source_accounts_for(enum part part, int64_t offset, const struct sighting *s)
{
	return (part == BRIEF && offset < regions->start) ||
	       accounts_for(&finals[regions->source][part], part, offset, s);
}

static void compare_offset(enum part part, int64_t offset, int64_t shown_end)
{
	const struct log_copy *mirror = &finals[!regions->source][part];
	const struct sighting *shown = &mirror_region()->seen[part].v[offset];
	/* Compaction may have removed a record of the source before the link could fetch it. */
	const struct sighting *wanted = part == KEYED ? &finals[regions->source][part].v[offset]
						      : &source_region()->seen[part].v[offset];
	int64_t end = regions->released[part] < 0 ? mirror->end : regions->released[part];

	if (shown->hash && offset < shown_end && !accounts_for(mirror, part, offset, shown))
		FAIL_AT("never_truncated", part, offset, "is gone from the mirror");
	if (offset >= end || regions->has_lost[part])
		return;
	if (shown->hash && !source_accounts_for(part, offset, shown))
		FAIL_AT("committed_only", part, offset, "is on the mirror, but not on the source");
	if (!wanted->hash)
		regions->events[EVENT_HOLE] += part == KEYED && !shown->hash;
	else if (is_invisible(wanted))
		regions->events[EVENT_ABORTED] += wanted->key == KEY_ABORTED;
	else if (accounts_for(mirror, part, offset, wanted))
		regions->events[EVENT_COPIED]++;
	else if (part != BRIEF || offset >= MAX(regions->first_start, regions->accepted_end))
		FAIL_AT("no_hole", part, offset, "is missing on the mirror");
}

void ledger_compare(void)
{
	int64_t shown_ends[PART_CNT];

	/* The logs may still grow. */
	EACH_PART(part)
	shown_ends[part] = mirror_region()->seen[part].end;
	regions_run(mirror_region(), read_all, 0);
	regions_run(source_region(), read_all, 0);
	EACH_PART(part)
	{
		int64_t released = regions->released[part];

		for (int64_t offset = 0; offset < OFFSET_MAX && !regions->is_stuck[part]; offset++)
			compare_offset(part, offset, shown_ends[part]);
		if (released >= 0 && released < regions->needed[part])
			FAIL_AT("offsets_follow_data", part, released,
				"was never copied, but the group's offset depends on it");
	}
}

bool ledger_has_diverged(enum part part)
{
	const struct log_copy *mirror = &finals[!regions->source][part];

	for (int64_t offset = 0; offset < mirror->end; offset++) {
		const struct sighting *own = &mirror->v[offset];
		const struct sighting *other = &finals[regions->source][part].v[offset];

		if (own->hash && (other->hash ? other->hash != own->hash
					      : !source_accounts_for(part, offset, own)))
			return true;
	}
	return false;
}

static void mark_writes(const struct log_copy *log, bool *is_there)
{
	for (int64_t offset = 0; offset < log->end; offset++)
		is_there[log->v[offset].id] = true;
}

static void check_writes(const char *invariant, enum side side, const bool *is_there)
{
	for (uint32_t id = 1; id < regions->write_cnt; id++) {
		const struct write *w = &regions->writes[id];

		if (w->side == side && w->part <= OUTPUT && w->outcome >= WRITE_ACKNOWLEDGED &&
		    !is_there[id])
			regions_fail(invariant,
				     "write %u to %s-%u was acknowledged, and is missing", id,
				     topic_of(w->part), number_of(w->part));
	}
}

void ledger_check_acknowledged(const char *invariant, enum side side)
{
	bool is_there[WRITE_MAX] = { 0 };

	EACH_PART(part)
	mark_writes(&finals[!side][part], is_there);
	check_writes(invariant, side, is_there);
}

/* ---- Changes of roles ---- */

void ledger_swap_roles(void)
{
	struct region *r = source_region();

	for (struct write *w = regions->writes; w < regions->writes + regions->write_cnt; w++)
		if (w->outcome == WRITE_ACKNOWLEDGED && w->side == regions->source)
			w->outcome = WRITE_SEALED;
	EACH_PART(part)
	{
		formers[part] = r->seen[part];
		regions->shared[part] = regions->released[part];
		regions->released[part] = -1;
		regions->needed[part] = 0;
		regions->has_lost[part] = false;
	}
	memset(r->seen, 0, sizeof(r->seen));
	memset(r->fences, 0, sizeof(r->fences));
	r->is_demoting = false;
	r->loss_cnt++;
	regions->source = !regions->source;
}

static void read_saved(struct program *p)
{
	struct buf text = { 0 };
	char name[20], path[40];

	memset(saved, 0, sizeof(saved));
	EACH_PART(part)
	{
		snprintf(name, sizeof(name), "%s.unmirrored", topic_of(part));
		snprintf(path, sizeof(path), "%s/%u@earliest..json", name, number_of(part));
		if (!metadata_find_topic(script_metadata(p->c), name))
			continue;
		while (script_cat(p, program_mount(p)->idx, NODE_TOPICS, path, &text))
			program_sleep(p, 100000);
		buf_put_u8(&text, 0);
		for (char *rest = (char *)text.data, *line; *(line = strsep(&rest, "\n"));) {
			struct sighting s;

			saved[part].end = parse(line, &s) + 1;
			saved[part].v[saved[part].end - 1] = s;
			regions->events[EVENT_SAVED]++;
		}
	}
	buf_fini(&text);
}

void ledger_check_failback(void)
{
	bool is_there[WRITE_MAX] = { 0 };

	regions_run(mirror_region(), read_saved, 0);
	EACH_PART(part)
	{
		/* Unless the demotion has stopped, this is a copy of the new source. */
		const struct log_copy *own = &finals[!regions->source][part];

		for (int64_t offset = part == BRIEF ? regions->start : 0;
		     offset < formers[part].end; offset++) {
			const struct sighting *s = &formers[part].v[offset];

			if (s->hash && !accounts_for(own, part, offset, s) &&
			    !accounts_for(&saved[part], part, offset, s))
				FAIL_AT("failback_saves_tail", part, offset, "was not saved");
		}
		mark_writes(own, is_there);
		mark_writes(&saved[part], is_there);
	}
	check_writes("failback_saves_tail", !regions->source, is_there);
	/* Later checks do not look at the saved topics. */
	for (struct write *w = regions->writes; w < regions->writes + regions->write_cnt; w++)
		if (w->outcome == WRITE_SEALED)
			w->outcome = WRITE_SENT;
}
