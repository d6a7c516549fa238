/* Setup and final checks that all cluster tests share, and the helpers for scripts. */
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include "daemon/cluster/cluster_impl.h"
#include "raft/metalog/quorum.h"
#include "replication/replica/part_replica.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

void simcluster_must(struct simcluster *c, bool (*done)(struct simcluster *c), const char *what)
{
	if (!simcluster_run(c, CLUSTER_HEAL_US, done))
		simcluster_fail(c, "%s in %d s", what, CLUSTER_HEAL_US / 1000000);
}

/* ---- Setup ---- */

/* Creates the test topics. */
static void founder(struct program *p)
{
	for (unsigned t = 0; t < CLUSTER_ALL; t++) {
		struct fleet_broker *b;

		while (!(b = program_mount(p)))
			program_sleep(p, 10000);
		if (program_mkdir(p, b, simcluster_topic(t)) ||
		    (t == CLUSTER_SHORT && program_config(p, b, simcluster_topic(t),
							  "retention.bytes=3000\n"
							  "segment.bytes=1024\n")))
			simcluster_fail(p->c, "a topic is not made, and nothing is wrong");
	}
}

void simcluster_spreader(struct program *p)
{
	char name[20];

	for (unsigned i = 0; i < 64;) {
		struct fleet_broker *b = program_mount(p);
		int r;

		snprintf(name, sizeof(name), "idle%u", i);
		r = b ? program_make(p, b, NODE_GROUPS, name) : -ENOTCONN;
		if (!r || r == -EEXIST)
			i++;
		else
			program_sleep(p, 10000);
	}
	for (;; program_sleep(p, 10000)) {
		struct fleet_broker *b = program_mount(p);
		const struct metadata *md = b ? simcluster_metadata_of(b) : NULL;

		if (md && metadata_is_spread(md))
			break;
	}
	p->c->seen.spread++;
}

bool simcluster_is_idle(struct simcluster *c)
{
	for (unsigned i = 0; i < c->program_cnt; i++)
		if (!c->programs[i].is_done)
			return false;
	return true;
}

bool simcluster_are_mounted(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (!c->fleet.v[i].is_mounted)
			return false;
	return true;
}

static bool is_founded(struct simcluster *c)
{
	return simcluster_is_idle(c) && simcluster_is_whole(c);
}

void simcluster_found(struct simcluster *c)
{
	simcluster_program(c, founder, 0);
	simcluster_must(c, is_founded, "no cluster is founded");
}

void script_set(struct program *p, const char *name, int64_t value)
{
	const int idx = override_find(name, strlen(name));
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES };
	struct fleet_broker *b = program_mount(p);

	ASSERT(idx >= 0);
	cmd.override_mask = cmd.overrides.set = 1ULL << idx;
	cmd.overrides.values[idx] = value;
	MUST(p, host_propose(b->m.fs->host, &cmd, NULL, NULL) == -EINPROGRESS);
	fleet_wake(b);
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p,
		      metadata_find_overrides(simcluster_metadata_of(&p->c->fleet.v[i]), 0)->set &
			      cmd.override_mask);
}

void program_stop_syncing(struct program *p)
{
	p->c->opts_out = true;
	script_set(p, "log.sync", false);
}

void simcluster_stop_syncing(struct simcluster *c)
{
	simcluster_program(c, program_stop_syncing, 0);
	simcluster_must(c, simcluster_is_idle, "the cluster keeps syncing");
}

/* ---- Final checks ---- */

static bool are_ended(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->fleet.v[i].is_up)
			return false;
	return true;
}

void simcluster_heal(struct simcluster *c)
{
	simcluster_note(c, "fault", "no more of them");
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ 0 });
	c->is_cut = false;
	for (unsigned i = 0; i < c->cnt; i++) {
		for (unsigned k = 0; k < c->cnt; k++)
			simnet_cut(c->fleet.net, i, k, false);
		simdisk_stop_after(c->fleet.v[i].sim, UINT64_MAX);
		simcluster_fill(c, i, false);
		fleet_slow_disk(&c->fleet.v[i], 1);
		/* The broker is already shutting down. */
		if (c->fleet.v[i].is_up && !c->is_wanted[i])
			simcluster_kill(c, i, false);
		if (c->is_flipped[i])
			simcluster_replace(c, i);
		else if (!c->fleet.v[i].is_up)
			simcluster_start(c, i);
	}
}

/* Whether all disks have free space, and all brokers have had time to notice. */
static bool have_room(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->full_until_us[i] > c->fleet.now_us)
			return false;
	return true;
}

/* Reads a whole partition on mount i, unless that broker's replica is out of sync. */
static void read_all(struct program *p, unsigned topic, unsigned i, bool knows_all)
{
	struct simcluster *c = p->c;
	struct fleet_broker *b = &c->fleet.v[i];
	uint32_t version;
	int64_t size;

	if (simcluster_has_copy(c, topic, b) && !simcluster_is_insync(c, topic, b, &version))
		return;
	if (program_open(p, b, simcluster_topic(topic), "0", O_RDONLY))
		simcluster_fail(c, "mount %u has no %s", i + 1, simcluster_topic(topic));
	size = program_size(p);
	simcluster_on_size(p, topic, size);
	simcluster_read(p, topic, 0);
	program_close(p);
	if (knows_all && size / CLUSTER_LINE != c->parts[topic].cnt)
		simcluster_fail(c, "mount %u has %lld of %u records of %s", i + 1,
				(long long)size / CLUSTER_LINE, c->parts[topic].cnt,
				simcluster_topic(topic));
}

/* Checks that all mounts show the same records. The first pass collects the records. */
static void last_reader(struct program *p)
{
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++) {
		for (unsigned i = 0; i < p->c->cnt; i++)
			read_all(p, t, i, false);
		for (unsigned i = 0; i < p->c->cnt; i++)
			read_all(p, t, i, true);
	}
}

static void check_acked_offsets(struct simcluster *c, unsigned topic)
{
	for (unsigned offset = 0; offset < c->parts[topic].cnt; offset++) {
		const struct record_truth *r = &c->parts[topic].v[offset];
		const struct writing *w = &c->writings[r->writer][r->number];

		if (w->told >= TOLD_WRITTEN && w->acked && w->acked != offset + 1)
			simcluster_fail(c, "%02u %05u was acknowledged at offset %u, and is at %u",
					r->writer, r->number, w->acked - 1, offset);
	}
}

static void check_all_kept(struct simcluster *c)
{
	for (unsigned topic = 0; topic < CLUSTER_TOPICS; topic++)
		check_acked_offsets(c, topic);
	for (unsigned w = 0; w < CLUSTER_WRITERS; w++)
		for (unsigned n = 0; n < CLUSTER_NUMBERS; n++)
			if (c->writings[w][n].told >= TOLD_WRITTEN && !c->writings[w][n].is_there)
				simcluster_fail(c, "%02u %05u was acknowledged, and is lost", w, n);
}

void simcluster_finish(struct simcluster *c)
{
	simcluster_heal(c);
	simcluster_must(c, have_room, "time does not pass");
	simcluster_must(c, simcluster_is_writable, "the cluster is not whole again");
	if (c->consumers)
		simcluster_must(c, consumers_are_done, "the group does not go on");
	if (c->shippers)
		simcluster_must(c, shippers_are_done, "producers do not go on");
	c->stops = true;
	simcluster_program(c, simcluster_waker, CLUSTER_WRITERS - 1);
	simcluster_must(c, simcluster_is_idle, "a call is not answered");
	simcluster_must(c, simcluster_is_settled, "the mounts do not show what is there");
	simcluster_end_blackout(c);
	simcluster_program(c, last_reader, 0);
	if (c->consumers)
		simcluster_program(c, consumers_count_letters, 0);
	if (c->workers)
		simcluster_program(c, workers_check, 0);
	if (c->transactors)
		simcluster_program(c, transactors_check, 0);
	if (c->shippers)
		simcluster_program(c, shippers_check, 0);
	simcluster_must(c, simcluster_is_idle, "a call is not answered");
	check_all_kept(c);
	if (c->last_check) {
		simcluster_program(c, c->last_check, 0);
		simcluster_must(c, simcluster_is_idle, "the last check does not end");
	}
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->known.parts[CLUSTER_SHORT].leader == i + 1)
			c->is_short_empty = script_end(c, CLUSTER_SHORT, i) == 0;
	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_end(c, i);
	simcluster_must(c, are_ended, "a broker does not end");
	simcluster_check_disks(c);
}

/* ---- Helpers for scripts ---- */

void script_wait(struct program *p, int64_t until_us, const char *what)
{
	if (p->c->fleet.now_us >= until_us)
		simcluster_fail(p->c, "%s: this does not come", what);
	program_sleep(p, 20);
}

static const struct replica *copy_of(const struct simcluster *c, const char *topic,
				     unsigned partition, unsigned i)
{
	const struct cluster *cl = simnet_owner(c->fleet.net, i);
	struct host *b = cl ? cl->host : NULL;
	struct be_topic *t = b && b->meta && b->ready ? host_topic_find(b, topic) : NULL;

	return t && t->part_cnt > partition && t->parts[partition]->log
		       ? &t->parts[partition]->replica->r
		       : NULL;
}

int64_t script_end_of(const struct simcluster *c, const char *topic, unsigned partition, unsigned i)
{
	const struct replica *r = copy_of(c, topic, partition, i);

	return r ? r->end : -1;
}

int64_t script_start_of(const struct simcluster *c, const char *topic, unsigned partition,
			unsigned i)
{
	const struct replica *r = copy_of(c, topic, partition, i);

	return r ? r->start : -1;
}

int64_t script_end(const struct simcluster *c, unsigned topic, unsigned i)
{
	return script_end_of(c, simcluster_topic(topic), 0, i);
}

int64_t script_watermark(const struct simcluster *c, unsigned topic, unsigned i)
{
	const struct replica *r = copy_of(c, simcluster_topic(topic), 0, i);

	return r ? r->watermark : -1;
}

void script_cut(struct simcluster *c, unsigned from, unsigned to, bool is_cut)
{
	simcluster_note(c, "fault", "broker %u %s broker %u", to + 1,
			is_cut ? "does not hear" : "hears", from + 1);
	simnet_cut(c->fleet.net, from, to, is_cut);
}

void script_isolate(struct simcluster *c, unsigned i, bool is_cut)
{
	for (unsigned k = 0; k < c->cnt; k++) {
		if (k == i)
			continue;
		script_cut(c, i, k, is_cut);
		script_cut(c, k, i, is_cut);
	}
}

void script_start(struct program *p, unsigned i)
{
	uint64_t was = p->c->known.incarnations[i];

	simcluster_start(p->c, i);
	UNTIL(p, p->c->known.incarnations[i] && p->c->known.incarnations[i] != was);
}

static void append_one(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->order.mount];

	while (!b->is_up || !b->is_mounted)
		program_sleep(p, 100);
	if (!program_open(p, b, simcluster_topic(p->order.topic), "0", O_WRONLY) &&
	    simcluster_write(p, p->order.topic, p->order.number, 1))
		program_close(p);
}

void script_append(struct simcluster *c, unsigned topic, unsigned mount, unsigned number)
{
	struct program *p = simcluster_program(c, append_one, mount);

	ASSERT(mount + 1 < CLUSTER_WRITERS);
	c->writings[mount][number].told = TOLD_NOTHING;
	p->order.topic = topic;
	p->order.mount = mount;
	p->order.number = number;
}

enum told script_told(const struct simcluster *c, unsigned number)
{
	unsigned mount = 0;

	while (mount + 2 < CLUSTER_WRITERS && !c->writings[mount][number].told)
		mount++;
	return (enum told)c->writings[mount][number].told;
}

void script_read(struct program *p, unsigned topic, unsigned i, int64_t cnt)
{
	struct fleet_broker *b = &p->c->fleet.v[i];
	int64_t size;

	if (program_open(p, b, simcluster_topic(topic), "0", O_RDONLY))
		simcluster_fail(p->c, "mount %u has no %s", i + 1, simcluster_topic(topic));
	size = program_size(p);
	simcluster_on_size(p, topic, size);
	if (size != cnt * CLUSTER_LINE)
		simcluster_fail(p->c, "mount %u shows %lld bytes", i + 1, (long long)size);
	simcluster_read(p, topic, 0);
	program_close(p);
}
