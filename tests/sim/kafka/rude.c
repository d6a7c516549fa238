/*
 * A rude client: it sends valid but extreme sequences of group, queue and transaction requests, to
 * brokers whose size limits are 64 times lower than usual.
 *
 * An *episode* repeats one or a few kinds of moves on a new group, and ends with a crash of its
 * coordinator. Any request may fail. No broker may abort or log an error, the next coordinator must
 * load the group, and the offsets of a committed transaction must be complete.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"
#include "tests/sim/kafka/simsocket.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

const unsigned limit_shift = 6;

#define TOPIC "wide"
/* With the longest metadata, the offsets of these partitions do not fit in one batch. */
#define PARTS 280U
#define MEMBERS 6U
#define STEPS 6U
#define TIMEOUT_US 5000000

static struct rude {
	struct program *p;
	struct simsocket *socket;
	char group[16];
	unsigned episode, step;
	char instances[MEMBERS][TOPIC_TEXT_LEN];
	char ids[MEMBERS][MEMBER_ID_LEN];
	int32_t generation;
	unsigned newest; /* the member that has joined last */
	int64_t producer;
	int16_t epoch;
	char committed; /* the metadata of every partition consists of this byte; 0: unknown */
	unsigned committed_cnt, refused_cnt;
	unsigned refusing; /* a bit for each broker that has found all offsets too large */
} r;

static char filler[MIB];

static uint32_t rnd(uint32_t n)
{
	return (uint32_t)program_rnd(r.p, n);
}

/* Usually the limit itself, and otherwise just past it or anything below. */
static uint32_t around(uint32_t limit)
{
	uint32_t kind = rnd(6);

	return kind == 0 ? limit + 1 : kind == 1 ? rnd(limit) : limit;
}

static struct word filled(char c, size_t len)
{
	ASSERT(len <= sizeof(filler));
	return (struct word){ memset(filler, c, len), len };
}

/* ---- Requests ---- */

static void connect_to(struct fleet_broker *b)
{
	simsocket_close(r.socket);
	r.socket = simsocket_open(r.p, b);
}

static struct fleet_broker *coordinator_for(const char *name)
{
	const struct metadata_topic *t =
		metadata_find_topic(script_metadata(r.p->c), OFFSETS_TOPIC);
	uint32_t home = t ? coordinator_hash(name) % t->partition_cnt : 0;

	UNTIL(r.p, script_leader(r.p->c, OFFSETS_TOPIC, home) < r.p->c->cnt);
	return &r.p->c->fleet.v[script_leader(r.p->c, OFFSETS_TOPIC, home)];
}

static struct call *begin(enum api_key key, int16_t version, const char *name)
{
	struct call *q;

	if (!r.socket)
		connect_to(program_mount(r.p));
	q = simsocket_begin(r.socket, key, version);
	out_str(q, name);
	return q;
}

/* Returns the error code at that position of the response, or at its end if pos is 0. */
static int exchange(struct call *q, size_t pos, struct call *ret)
{
	int16_t key = q->key;
	struct call unused;
	int error;

	ret = ret ?: &unused;
	out_tags(q);
	simsocket_send(r.socket);
	error = simsocket_receive(r.socket, TIMEOUT_US, ret);
	if (error) {
		simsocket_close(r.socket);
		r.socket = NULL;
	} else {
		cur_get(&ret->in, pos ?: cur_left(&ret->in) - sizeof(int16_t));
		error = in_i16(ret);
	}
	r.refused_cnt +=
		error == ERROR_GROUP_MAX_SIZE_REACHED || error == ERROR_INVALID_COMMIT_OFFSET_SIZE;
	simcluster_note(r.p->c, "rude", "%s: API %d = %d", r.group, key, error);
	return error;
}

/* ---- Members ---- */

static void out_numbers(struct call *q, uint32_t first, uint32_t cnt, uint32_t modulus)
{
	out_cnt(q, 1);
	out_str(q, TOPIC);
	out_cnt(q, (int32_t)cnt);
	for (uint32_t i = 0; i < cnt; i++)
		out_i32(q, (int32_t)((first + i) % modulus));
}

static void join(unsigned i, bool restarts, uint32_t claim_cnt, size_t data_len)
{
	struct buf metadata = { 0 };
	struct call m = { .out = &metadata }, *q = begin(API_JOIN_GROUP, 5, r.group), answer;
	struct word id;

	out_i16(&m, 1);
	out_cnt(&m, 1);
	out_str(&m, TOPIC);
	out_bytes(&m, filled('u', data_len).text, data_len);
	out_numbers(&m, 0, claim_cnt, PARTITION_CNT_MAX);
	out_i32(q, 1800000);
	out_i32(q, 50);
	out_str(q, restarts ? "" : r.ids[i]);
	out_str(q, r.instances[i]);
	out_str(q, CONSUMER_PROTOCOL);
	out_cnt(q, 1);
	out_str(q, "range");
	out_bytes(q, metadata.data, metadata.len);
	buf_fini(&metadata);
	if (exchange(q, 4, &answer))
		return;
	r.generation = in_i32(&answer);
	in_text(&answer);
	in_text(&answer);
	id = in_text(&answer);
	snprintf(r.ids[i], sizeof(r.ids[i]), "%.*s", (int)id.len, id.text);
	r.newest = i;
}

/* The newest member leads, because no other has joined its rebalance. */
static void assign(uint32_t cnt, uint32_t modulus)
{
	struct call *q = begin(API_SYNC_GROUP, 3, r.group);

	out_i32(q, r.generation);
	out_str(q, r.ids[r.newest]);
	out_str(q, r.instances[r.newest]);
	out_cnt(q, MEMBERS);
	for (unsigned i = 0; i < MEMBERS; i++) {
		struct buf assignment = { 0 };
		struct call a = { .out = &assignment };

		out_i16(&a, 0);
		out_numbers(&a, i, cnt, modulus);
		out_bytes(&a, "", 0);
		out_str(q, r.ids[i]);
		out_bytes(q, assignment.data, assignment.len);
		buf_fini(&assignment);
	}
	exchange(q, 4, NULL);
}

static void beat(enum api_key key, const char *group, int32_t epoch)
{
	struct call *q = begin(key, 1, group);
	unsigned i = rnd(MEMBERS);

	out_text(q, filled((char)('a' + i), key == API_SHARE_GROUP_HEARTBEAT ? 200 : INT16_MAX));
	out_i32(q, epoch);
	if (key == API_CONSUMER_GROUP_HEARTBEAT)
		out_str(q, rnd(2) ? r.instances[i] : NULL);
	out_text(q, filled('r', around(INT16_MAX)));
	if (key == API_CONSUMER_GROUP_HEARTBEAT)
		out_i32(q, (int32_t)around(INT32_MAX));
	out_cnt(q, 2);
	out_str(q, TOPIC);
	out_text(q, filled('t', around(TOPIC_NAME_MAX)));
	if (key == API_CONSUMER_GROUP_HEARTBEAT) {
		out_str(q, rnd(4) ? NULL : ".*");
		out_str(q, NULL);
		out_cnt(q, 0);
	}
	exchange(q, 4, NULL);
}

/* The claims outlast the metadata that has made them. */
static void claim_too_much(void)
{
	join(r.step % MEMBERS, true, SCALED(ROSTER_BYTES_MAX) / 4 - 1000 - rnd(1000), 0);
	join(r.step % MEMBERS, false, 0, 0);
}

static void grow_metadata(void)
{
	join(rnd(MEMBERS), rnd(2), around(SCALED(GROUP_SHARE_MAX)),
	     rnd(SCALED(ROSTER_BYTES_MAX) / 2));
}

static void assign_too_much(void)
{
	join(rnd(MEMBERS), false, rnd(PARTS), 0);
	assign(rnd(2) ? PARTS : around(SCALED(ROSTER_BYTES_MAX) / 4 / MEMBERS - 100),
	       rnd(2) ? PARTS : PARTITION_CNT_MAX);
}

static void switch_protocol(void)
{
	beat(API_CONSUMER_GROUP_HEARTBEAT, r.group, r.step % 3 == 2 ? -1 - (int32_t)rnd(2) : 0);
}

static void leave(void)
{
	struct call *q = begin(API_LEAVE_GROUP, 3, r.group);
	uint32_t cnt = 1 + rnd(3);

	out_cnt(q, (int32_t)cnt);
	while (cnt--) {
		out_str(q, "");
		out_str(q, r.instances[rnd(MEMBERS)]);
	}
	exchange(q, 4, NULL);
	join(rnd(MEMBERS), true, rnd(PARTS), 0);
}

/* ---- Offsets ---- */

static void out_offsets(struct call *q, uint32_t first, uint32_t cnt, struct word metadata)
{
	out_cnt(q, 1);
	out_str(q, TOPIC);
	out_cnt(q, (int32_t)cnt);
	for (uint32_t i = first; i < first + cnt; i++) {
		out_i32(q, (int32_t)(i % PARTS));
		out_i64(q, 0);
		out_text(q, metadata);
	}
}

static void commit(void)
{
	struct call *q = begin(API_OFFSET_COMMIT, 5, r.group);

	out_i32(q, r.generation);
	out_str(q, r.ids[r.newest]);
	out_offsets(q, 0, around(PARTS), filled('c', around(OFFSET_METADATA_MAX)));
	exchange(q, 0, NULL);
	r.committed = 0;
}

static struct call *begin_transactional(enum api_key key)
{
	struct call *q = begin(key, 0, "rude");

	if (key == API_TXN_OFFSET_COMMIT)
		out_str(q, r.group);
	out_i64(q, r.producer);
	out_i16(q, r.epoch);
	return q;
}

/* Commits the offsets of all partitions, in requests of that many. */
static void transact(uint32_t cnt)
{
	struct call *q = begin(API_INIT_PRODUCER_ID, 0, "rude"), answer;
	char mark = (char)('A' + rnd(26));
	int error;

	out_i32(q, 60000);
	if (exchange(q, 4, &answer))
		return;
	r.producer = in_i64(&answer);
	r.epoch = in_i16(&answer);
	q = begin_transactional(API_ADD_OFFSETS_TO_TXN);
	out_str(q, r.group);
	error = exchange(q, 4, NULL);
	for (uint32_t first = 0; !error && first < PARTS; first += cnt) {
		q = begin_transactional(API_TXN_OFFSET_COMMIT);
		out_offsets(q, first, cnt, filled(mark, OFFSET_METADATA_MAX));
		error = exchange(q, 0, NULL);
	}
	q = begin_transactional(API_END_TXN);
	out_i8(q, error ? 0 : 1);
	if (exchange(q, 4, NULL))
		r.committed = 0;
	else if (!error)
		r.committed = mark;
}

static void transact_in_pieces(void)
{
	if (r.step % 3 == 0)
		transact(20 + rnd(100));
}

/* Only the coordinator itself accepts a request that is too large to be forwarded. */
static void transact_at_once(void)
{
	unsigned idx = r.step / 2 % r.p->c->cnt, before = r.refused_cnt;

	if (r.step % 2)
		return;
	connect_to(&r.p->c->fleet.v[idx]);
	transact(PARTS);
	r.refusing |= (unsigned)(r.refused_cnt > before) << idx;
}

/* ---- Dead letters and queues ---- */

static void tell(const char *group, const char *file, const char *start, size_t filler_len)
{
	struct buf text = { 0 };
	char path[40];

	snprintf(path, sizeof(path), "%s/%s", group, file);
	buf_put_str(&text, start);
	buf_put(&text, filled('x', filler_len).text, filler_len);
	buf_put(&text, "\n", 2);
	r.p->b = program_mount(r.p);
	program_tell(r.p, NODE_GROUPS, path, (const char *)text.data);
	buf_fini(&text);
}

/* Rejects the dead letter of the last rejection, so that its headers keep growing. */
static void reject_again(void)
{
	static unsigned cnt;
	char start[40];

	if (program_make(r.p, program_mount(r.p), NODE_GROUPS, "again"))
		snprintf(start, sizeof(start), "again.dlq 0 %u ", cnt++);
	else
		cnt = 0;
	tell("again", "reject", cnt ? start : TOPIC " 0 0 ", SCALED(BATCH_LEN_MAX) / 4);
}

static void abuse_queue(void)
{
	char line[80];

	beat(API_SHARE_GROUP_HEARTBEAT, "jobs", (int32_t)rnd(3) - 1);
	if (!program_open_at(r.p, program_mount(r.p), NODE_GROUPS,
			     "jobs/topics/" TOPIC "@commit=next-read.json",
			     O_RDONLY | O_NONBLOCK)) {
		program_read(r.p, 0);
		snprintf(line, sizeof(line), "reject " TOPIC " 0 %u..%u reason=", r.step,
			 r.step + 1 + rnd(2) * around(1U << 20));
		tell("jobs", "ack", line, around(REASON_LEN_MAX));
		program_close(r.p);
	}
}

/* ---- Episodes ---- */

static void (*const moves[])(void) = {
	claim_too_much, grow_metadata,	    assign_too_much,  switch_protocol, leave,
	commit,		transact_in_pieces, transact_at_once, reject_again,    abuse_queue
};

/* The group on a coordinator that has loaded it, or NULL. */
static const struct coord_group *loaded_group(void)
{
	for (unsigned i = 0; i < r.p->c->cnt; i++) {
		struct fleet_broker *b = &r.p->c->fleet.v[i];
		struct coordinator *c = simcluster_metadata_of(b) ? b->m.fs->host->groups : NULL;
		const struct coord_group *g = c ? coord_find(c, r.group) : NULL;

		if (g && !coord_is_away(c, g) && list_is_empty(&g->pending))
			return g;
	}
	return NULL;
}

/* A coordinator that cannot store a group's members serves none of them. */
static bool is_served(void)
{
	for (unsigned attempt = 0; attempt < 30; attempt++) {
		struct call *q = begin(API_HEARTBEAT, 3, r.group);

		out_i32(q, r.generation);
		out_str(q, "nobody");
		out_str(q, NULL);
		if (exchange(q, 4, NULL) == ERROR_UNKNOWN_MEMBER_ID)
			return true;
	}
	return false;
}

static void crash_and_check(void)
{
	unsigned victim = coordinator_for(r.group)->idx;
	const uint8_t *id = metadata_find_topic(script_metadata(r.p->c), TOPIC)->id;
	const struct coord_group *g;
	uint8_t topic_id[16];

	memcpy(topic_id, id, 16);
	simsocket_close(r.socket);
	r.socket = NULL;
	simcluster_kill(r.p->c, victim, false);
	script_start(r.p, victim);
	UNTIL(r.p, simcluster_is_whole(r.p->c) && loaded_group());
	g = loaded_group();
	for (uint32_t i = 0; r.committed && i < PARTS; i++) {
		const struct group_offset *o = group_offset_find(g->core, topic_id, i);

		MUST(r.p,
		     o && o->metadata_len == OFFSET_METADATA_MAX && *o->metadata == r.committed);
	}
	r.committed_cnt += r.committed != 0;
}

static void episode(const unsigned *kinds, unsigned cnt)
{
	snprintf(r.group, sizeof(r.group), "rude-%u", r.episode++);
	r.committed = 0;
	for (unsigned i = 0; i < MEMBERS; i++)
		join(i, true, 0, 0);
	assign(1, PARTS);
	for (r.step = 0; r.step < STEPS * cnt; r.step++)
		moves[kinds[rnd(cnt)]]();
	MUST(r.p, is_served());
	crash_and_check();
}

static void set_up(struct program *p)
{
	static const char *const instances[MEMBERS] = { "a/b", NULL, "", " ", "..", "plain" };

	r = (struct rude){ .p = p };
	/* An escaped ID is also a valid ID of its own. */
	for (unsigned i = 0; i < MEMBERS; i++)
		if (instances[i])
			snprintf(r.instances[i], TOPIC_TEXT_LEN, "%s", instances[i]);
		else
			MUST(p, group_name_of(word_of(instances[i - 1]), r.instances[i]));
	script_make_topic(p, TOPIC, PARTS);
	script_put(p, TOPIC "/0", "a\nb\nc\nd\ne\nf\ng\nh\n");
}

static void mix(unsigned cnt)
{
	while (cnt--) {
		unsigned kinds[3];

		for (unsigned i = 0; i < ARRAY_CNT(kinds); i++)
			kinds[i] = rnd(ARRAY_CNT(moves));
		episode(kinds, ARRAY_CNT(kinds));
	}
}

static void each_move(struct program *p)
{
	set_up(p);
	for (unsigned kind = 0; kind < ARRAY_CNT(moves); kind++)
		episode(&kind, 1);
	MUST(p, r.committed_cnt && r.refused_cnt);
	/* Spread coordinators store the offsets of a request as one record, which limits them. */
	MUST(p, (r.refusing == (1U << p->c->cnt) - 1) == metadata_is_spread(script_metadata(p->c)));
}

static void mixed_moves(struct program *p)
{
	set_up(p);
	mix(getenv("TOPICFS_SHORT") ? 3 : 12);
}

int main(int argc, char **argv)
{
	static const struct script scripts[] = {
		{ "each_move", each_move, 3 },
		{ "mixed_moves", mixed_moves, 3 },
		{ "each_move@rude", each_move, 3 },
		{ "mixed_moves@rude", mixed_moves, 3 },
	};

	return script_main(argc, argv, scripts, ARRAY_CNT(scripts), NULL);
}
