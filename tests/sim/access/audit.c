/*
 * Programs on all mounts create schema subjects while brokers fail. Several of them race for each
 * name, so that some commands are rejected only when they are applied. These rules must hold:
 *
 * - The audit topic has exactly one record for each subject that exists, and none for any other.
 * - The records are in the order of the metadata log, and are numbered without gaps.
 * - The outbox becomes empty.
 *
 *   audit NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define CREATORS 3U
/* More than two snapshots' worth, so that the log before them is deleted. */
#define FILLER_CNT 10400U

static struct {
	unsigned next_name, created_cnt, lost_race_cnt, filler_cnt;
	bool stops;
} model;

static const struct audit_outbox *outbox(struct simcluster *c)
{
	static const struct audit_outbox none;
	const struct metadata *md = script_metadata(c);

	return md ? &metadata_audit(md)->outbox : &none;
}

static unsigned leader(struct simcluster *c)
{
	return script_leader(c, AUDIT_TOPIC, 0);
}

static int control(struct program *p, struct fleet_broker *b, const char *text)
{
	int r = b ? program_open_at(p, b, NODE_CLUSTER, "control", O_WRONLY) : -ENOTCONN;

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return MIN(r, 0);
}

static void create_one(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	unsigned number = model.next_name;
	char name[16];
	int r;

	snprintf(name, sizeof(name), "s%u", number);
	r = b ? program_make(p, b, NODE_SCHEMAS, name) : -ENOTCONN;
	model.next_name = MAX(model.next_name, number + 1);
	model.created_cnt += !r;
	model.lost_race_cnt += r == -EEXIST;
}

static void create(struct program *p)
{
	while (!model.stops) {
		create_one(p);
		/* The creators wake up together. */
		program_sleep(p, 100000 - p->c->fleet.now_us % 100000);
	}
}

static void start_auditing(struct program *p)
{
	memset(&model, 0, sizeof(model));
	MUST(p, !metadata_audit(script_metadata(p->c))->is_on);
	MUST(p, !control(p, program_mount(p), "audit start\n"));
	UNTIL(p, leader(p->c) < p->c->cnt && !outbox(p->c)->cnt && simcluster_is_whole(p->c));
}

static bool has_moved(struct simcluster *c)
{
	return !metadata_find_topic(script_metadata(c), AUDIT_TOPIC)->partitions->leaving &&
	       simcluster_is_whole(c) && !outbox(c)->cnt;
}

static void move_topic(struct program *p, const char *factor, const char *command)
{
	MUST(p, program_config(p, program_mount(p), AUDIT_TOPIC, factor) >= 0);
	UNTIL(p, has_moved(p->c));
	MUST(p, !control(p, program_mount(p), command));
	UNTIL(p, has_moved(p->c));
}

static void read_records(struct program *p, struct buf *ret)
{
	int len;

	MUST(p, !program_open(p, program_mount(p), AUDIT_TOPIC, "0", O_RDONLY));
	while ((len = program_read(p, ret->len)) > 0)
		buf_put(ret, p->data, (size_t)len);
	buf_put_u8(ret, 0);
	MUST(p, !len && !buf_err(ret));
	program_close(p);
}

static void check_records(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t seq = 0, last_index = 0;
	struct buf text = { 0 };
	uint32_t subject_cnt = 0;
	char *rest = NULL;

	UNTIL(p, simcluster_is_settled(c) && !outbox(c)->cnt);
	read_records(p, &text);
	for (char *line = strtok_r((char *)text.data, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		const char *action = strstr(line, "\"action\":\"subject.create\"");
		const struct metadata_subject *s;
		char name[16];

		MUST(p, strtoull(line + strlen("{\"seq\":"), NULL, 10) == ++seq);
		if (!action)
			continue;
		MUST(p, sscanf(strchr(action, ','), ",\"resource\":\"%15[^\"]", name) == 1);
		s = metadata_find_subject(script_metadata(c), name);
		MUST(p, s && s->serial > last_index);
		last_index = s->serial;
		subject_cnt++;
	}
	buf_fini(&text);
	MUST(p, seq == outbox(c)->trimmed_cnt);
	MUST(p, model.created_cnt && subject_cnt >= model.created_cnt);
	MUST(p, !metadata_subject_at(script_metadata(c), subject_cnt));
}

/* Whether that broker has appended records that are still in the outbox. */
static bool has_untrimmed(struct simcluster *c, unsigned i)
{
	return script_end_of(c, AUDIT_TOPIC, 0, i) > (int64_t)outbox(c)->trimmed_cnt;
}

static void blackout(struct program *p)
{
	struct simcluster *c = p->c;

	simcluster_blackout(c);
	program_sleep(p, 100000);
	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_start(c, i);
}

enum fault { FAULT_KILL, FAULT_POWER, FAULT_ISOLATE, FAULT_PAUSE, FAULT_BLACKOUT, FAULT_CNT };

/* Hits the leader between its append and the trim, or all brokers just after a trim. */
static void hurt(struct program *p, enum fault kind)
{
	struct simcluster *c = p->c;
	uint64_t trimmed_cnt = outbox(c)->trimmed_cnt;
	int64_t for_us = (int64_t)program_rnd(p, 2000000);
	unsigned i;

	if (kind == FAULT_BLACKOUT) {
		UNTIL(p, outbox(c)->trimmed_cnt > trimmed_cnt);
		blackout(p);
		return;
	}
	UNTIL(p, (i = leader(c)) < c->cnt && has_untrimmed(c, i));
	program_sleep(p, (int64_t)program_rnd(p, 3000));
	if (kind == FAULT_ISOLATE) {
		script_isolate(c, i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	} else if (kind == FAULT_PAUSE) {
		fleet_hold(&c->fleet.v[i], (unsigned)program_rnd(p, 20), for_us);
		UNTIL(p, !c->fleet.v[i].hold_at && c->fleet.v[i].held_us <= c->fleet.now_us);
	} else {
		simcluster_kill(c, i, kind == FAULT_POWER);
		program_sleep(p, for_us);
		script_start(p, i);
	}
}

static void each_change_is_recorded_once(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *creators[CREATORS];

	start_auditing(p);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .overtake = 200, .slow = 500 });
	for (unsigned i = 0; i < CREATORS; i++)
		creators[i] = simcluster_program(c, create, i);
	for (unsigned i = 0; i < 2 * FAULT_CNT; i++) {
		hurt(p, i % FAULT_CNT);
		UNTIL(p, simcluster_is_whole(c));
	}
	model.stops = true;
	for (unsigned i = 0; i < CREATORS; i++)
		UNTIL(p, creators[i]->is_done);
	MUST(p, model.lost_race_cnt);
	check_records(p);
}

static void fill_log(struct program *p)
{
	while (model.filler_cnt < FILLER_CNT)
		model.filler_cnt += !control(p, program_mount(p), "unique\n");
}

/* The only replica misses the changes, and learns of them from a snapshot of the metadata. */
static void a_snapshot_carries_the_outbox(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *fillers[8];
	unsigned before;

	start_auditing(p);
	move_topic(p, "replication.factor=1\n", "reassign " AUDIT_TOPIC " 0 3\n");
	simcluster_kill(c, 2, false);
	UNTIL(p, leader(c) == c->cnt);
	while (model.created_cnt < 20)
		create_one(p);
	for (unsigned i = 0; i < ARRAY_CNT(fillers); i++)
		fillers[i] = simcluster_program(c, fill_log, i);
	for (unsigned i = 0; i < ARRAY_CNT(fillers); i++)
		while (!fillers[i]->is_done)
			program_sleep(p, 100000);
	MUST(p, outbox(c)->cnt >= 20);
	before = c->seen.snapshots;
	script_start(p, 2);
	check_records(p);
	MUST(p, c->seen.snapshots > before);
}

/* Records stay in the outbox while only the leader has them, so losing its disk loses none. */
static void a_lost_disk_loses_no_record(struct program *p)
{
	struct simcluster *c = p->c;

	start_auditing(p);
	move_topic(p, "replication.factor=2\n", "reassign " AUDIT_TOPIC " 0 4,5\n");
	simcluster_kill(c, 4, false);
	while (model.created_cnt < 5)
		create_one(p);
	UNTIL(p, has_untrimmed(c, 3));
	WHILE_MS(p, 2000, outbox(c)->cnt >= 5);
	simcluster_replace(c, 3);
	script_start(p, 4);
	check_records(p);
}

static const struct script all[] = {
	{ "each_change_is_recorded_once", each_change_is_recorded_once, 3 },
	{ "a_lost_disk_loses_no_record", a_lost_disk_loses_no_record, 5 },
	{ "a_snapshot_carries_the_outbox", a_snapshot_carries_the_outbox, 3 },
};

int main(int argc, char **argv)
{
	/* The last script is slow, so it runs only by name or in the long run. */
	bool is_short = argc == 1 && !getenv("TOPICFS_LONG");

	return script_main(argc, argv, all, ARRAY_CNT(all) - is_short, NULL);
}
