/*
 * Applies random cluster events to the metadata, and checks the invariants after each one.
 *
 * The test also tracks which brokers really have all acknowledged records of a partition: those
 * that were in sync at the last write and have not lost their page cache or disk since. Only these
 * brokers may lead, unless none was left and the controller had to appoint another.
 */
#include "tests/lib/fixtures/metadata_fixture.h"

#define NODE_CNT 5U
#define TOPIC_CNT 4U
#define PARTITION_CNT 3U
#define STEP_CNT 4000U

static struct world {
	struct metadata *md, *twin; /* the twin is occasionally restored from a snapshot */
	uint64_t dice;
	uint64_t incarnations[NODE_CNT + 1];
	uint8_t disks[NODE_CNT + 1];
	uint8_t has_all[TOPIC_CNT][PARTITION_CNT]; /* one bit per node */
	unsigned leaders, writes, losses;
	struct jobs {
		unsigned drained, removed, moved; /* brokers, brokers, partitions */
	} jobs;
} w;

static uint32_t dice(uint32_t sides)
{
	w.dice ^= w.dice >> 12;
	w.dice ^= w.dice << 25;
	w.dice ^= w.dice >> 27;
	return (uint32_t)((w.dice * 0x2545f4914f6cdd1dULL) >> 33) % sides;
}

static void name_of(uint32_t topic, char ret[8])
{
	snprintf(ret, 8, "t%u", (uint8_t)topic);
}

static const struct metadata_topic *topic_of(const struct metadata *md, uint32_t topic)
{
	char name[8];

	name_of(topic, name);
	return metadata_find_topic(md, name);
}

static const struct metadata_partition *some_partition(uint32_t *ret_topic, uint32_t *ret_idx)
{
	const struct metadata_topic *t = topic_of(w.md, *ret_topic = dice(TOPIC_CNT));

	*ret_idx = t ? dice(t->partition_cnt) : 0;
	return t ? &t->partitions[*ret_idx] : NULL;
}

static uint8_t nodes_of(const struct metadata_partition *p, uint8_t set)
{
	uint8_t ret = 0;

	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (set >> i & 1)
			ret |= (uint8_t)(1U << p->replicas[i]);
	return ret;
}

static uint8_t live_nodes(void)
{
	const struct metadata_broker *b;
	uint8_t ret = 0;

	for (uint32_t i = 0; (b = metadata_broker_at(w.md, i)); i++)
		ret |= (uint8_t)(b->is_live << b->node);
	return ret;
}

/* ---- Invariants ---- */

static bool is_same(const struct metadata_partition *a, const struct metadata_partition *b)
{
	return !memcmp(a->replicas, b->replicas, sizeof(a->replicas)) &&
	       a->replica_cnt == b->replica_cnt && a->in_sync == b->in_sync &&
	       a->marked == b->marked && a->joined == b->joined && a->leaving == b->leaving &&
	       a->leader == b->leader && a->epoch == b->epoch && a->version == b->version;
}

static void check_partition(const struct metadata_topic *t, uint32_t idx,
			    const struct metadata_partition *old)
{
	const struct metadata_partition *p = &t->partitions[idx];
	uint8_t all = nodes_of(p, 0xff), in_sync = nodes_of(p, p->in_sync);
	uint8_t fit = in_sync & live_nodes() & (uint8_t)~nodes_of(p, p->marked);
	uint8_t gone;

	assert_int_equal(__builtin_popcount(all), p->replica_cnt);
	for (unsigned i = 0; i < p->replica_cnt; i++)
		assert_non_null(metadata_find_broker(w.md, p->replicas[i]));
	assert_true(p->replica_cnt >= metadata_factor(w.md, t));
	assert_true(in_sync && !(p->in_sync & ~p->joined));
	/* The partition has a leader whenever a replica is eligible. */
	assert_int_equal(p->leader != 0, fit != 0);
	assert_true(!p->leader || fit >> p->leader & 1);
	if (!old || is_same(old, p))
		return;
	assert_true(p->version > old->version);
	assert_true(p->epoch >= old->epoch);
	assert_true(p->leader == old->leader || p->epoch > old->epoch);
	assert_true(!(all & ~nodes_of(old, 0xff)) || p->epoch > old->epoch);
	/* The ISR never shrinks below min.insync.replicas, except when a broker is removed. */
	gone = nodes_of(old, old->in_sync) & (uint8_t)~in_sync;
	for (unsigned node = 1; node <= NODE_CNT; node++)
		if (gone >> node & 1 && metadata_find_broker(w.md, node)->duty == DUTY_REMOVED)
			gone &= (uint8_t)~(1U << node);
	assert_true(!gone || (unsigned)__builtin_popcount(fit) >=
				     MIN(metadata_min_insync(t, idx), metadata_factor(w.md, t)));
	w.jobs.moved += old->leaving && !p->leaving;
}

static void check_state(const struct metadata *old)
{
	for (uint32_t i = 0; i < TOPIC_CNT; i++) {
		const struct metadata_topic *t = topic_of(w.md, i);
		const struct metadata_topic *was = t ? metadata_find_topic_id(old, t->id) : NULL;

		for (uint32_t k = 0; t && k < t->partition_cnt; k++) {
			const struct metadata_partition *p = &t->partitions[k];
			bool is_new = !was || k >= was->partition_cnt || !was->partitions;

			if (is_new)
				w.has_all[i][k] = 0xff;
			w.has_all[i][k] &= nodes_of(p, 0xff);
			check_partition(t, k, is_new ? NULL : &was->partitions[k]);
			assert_true(!p->leader || w.has_all[i][k] >> p->leader & 1);
			w.leaders += !is_new && p->leader != was->partitions[k].leader;
		}
	}
}

static struct metadata *copy_of(const struct metadata *md)
{
	struct metadata *ret = NULL;
	struct buf b;

	buf_init(&b);
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &ret), 0);
	buf_fini(&b);
	return ret;
}

static void check_twin(void)
{
	struct metadata *restored = copy_of(w.twin);
	struct buf a, b;

	metadata_free(w.twin);
	w.twin = restored;
	buf_init(&a);
	buf_init(&b);
	metadata_encode(w.md, &a);
	metadata_encode(w.twin, &b);
	assert_int_equal(a.len, b.len);
	assert_memory_equal(a.data, b.data, a.len);
	buf_fini(&a);
	buf_fini(&b);
}

static int happens(const struct metadata_cmd *cmd)
{
	struct metadata *old = copy_of(w.md);
	struct metadata_result first;
	char sentence[SENTENCE_MAX];
	int checked = metadata_check(w.md, cmd, sentence);

	present_term += !dice(20);
	assert_int_equal(apply(w.md, cmd), checked);
	first = result;
	next_index--;
	apply(w.twin, cmd);
	assert_memory_equal(&first, &result, sizeof(first));
	check_state(old);
	metadata_free(old);
	return checked;
}

/* ---- Events ---- */

static void broker_starts(uint32_t node)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN,
				    .node = node,
				    .incarnation = ++w.incarnations[node],
				    .may_have_lost = !dice(3) };
	bool is_other_disk = !dice(12);

	w.disks[node] += is_other_disk;
	cmd.directory_id[0] = (uint8_t)node;
	cmd.directory_id[1] = w.disks[node];
	for (uint32_t i = 0; i < TOPIC_CNT; i++) {
		const struct metadata_topic *t = topic_of(w.md, i);

		for (uint32_t k = 0; t && k < t->partition_cnt; k++)
			/* Records that the only replica loses are gone and no longer expected. */
			if (is_other_disk || (cmd.may_have_lost && t->partitions &&
					      t->partitions[k].replica_cnt > 1))
				w.has_all[i][k] &= (uint8_t)~(1U << node);
	}
	/* The join fails only if the broker was removed. */
	if (happens(&cmd))
		assert_int_equal(result.err, -EPERM);
}

static void session_ends(uint32_t node)
{
	struct metadata_cmd cmd = { .kind = METADATA_DOWN,
				    .node = node,
				    .incarnation = w.incarnations[node] - !dice(8) };

	happens(&cmd);
}

static void topic_changes(uint32_t topic)
{
	static const enum topic_setting settings[] = { TOPIC_NUM_PARTITIONS,
						       TOPIC_REPLICATION_FACTOR,
						       TOPIC_MIN_INSYNC_REPLICAS };
	const struct metadata_topic *t = topic_of(w.md, topic);
	struct metadata_cmd cmd = { .kind = METADATA_CREATE, .partition_cnt = 1, .change_cnt = 1 };

	le64_store(cmd.topic_id, next_index);
	name_of(topic, cmd.name);
	if (t) {
		memcpy(cmd.topic_id, t->id, 16);
		cmd.kind = dice(12) ? METADATA_CONFIG : METADATA_DELETE;
	}
	cmd.changes[0].setting = settings[dice(3)];
	cmd.changes[0].num = 1 + dice(PARTITION_CNT);
	cmd.changes[0].reset = !dice(3);
	happens(&cmd);
}

/* All in-sync replicas have the record before it is acknowledged. */
static void write_is_acknowledged(void)
{
	uint32_t topic, idx;
	const struct metadata_partition *p = some_partition(&topic, &idx);
	uint8_t in_sync = p ? nodes_of(p, p->in_sync) : 0;

	if (!p || !p->leader || in_sync & ~live_nodes() ||
	    (unsigned)__builtin_popcount(in_sync) < metadata_min_insync(topic_of(w.md, topic), idx))
		return;
	w.has_all[topic][idx] = in_sync;
	w.writes++;
}

static void leader_wants_a_change(void)
{
	uint32_t topic, idx, node = 1 + dice(NODE_CNT);
	const struct metadata_partition *p = some_partition(&topic, &idx);
	struct metadata_cmd cmd = { .kind = METADATA_INSYNC, .insync_cnt = 1 };
	struct metadata_insync c = { .partition = idx, .node = node };
	struct buf b;

	if (!p || !p->leader)
		return;
	cmd.node = p->leader;
	memcpy(c.topic_id, topic_of(w.md, topic)->id, 16);
	c.epoch = p->epoch - !dice(9);
	c.version = p->version - !dice(9);
	/* A live replica catches up with the leader. A dead one may have done so earlier. */
	if (live_nodes() >> node & 1 && nodes_of(p, 0xff) >> node & 1 && dice(4))
		w.has_all[topic][idx] |= (uint8_t)(1U << node);
	if (!(w.has_all[topic][idx] >> node & 1) || !dice(3))
		c.what = METADATA_INSYNC_DROP;
	buf_init(&b);
	metadata_put_insync(&b, &c);
	cmd.insync = b.data;
	assert_int_equal(happens(&cmd), 0);
	buf_fini(&b);
}

static void controller_appoints(void)
{
	uint32_t topic, idx, node = 1 + dice(NODE_CNT);
	const struct metadata_partition *p = some_partition(&topic, &idx);
	struct metadata_cmd cmd = { .kind = METADATA_LEAD, .partition = idx, .node = node };
	char sentence[SENTENCE_MAX];

	if (!p)
		return;
	memcpy(cmd.topic_id, topic_of(w.md, topic)->id, 16);
	cmd.version = p->version - !dice(9);
	if (!p->leader && !metadata_check(w.md, &cmd, sentence)) {
		w.has_all[topic][idx] |= (uint8_t)(1U << node);
		w.losses++;
	}
	happens(&cmd);
}

static void somebody_assigns(void)
{
	uint32_t topic, idx, first = dice(NODE_CNT);
	const struct metadata_partition *p = some_partition(&topic, &idx);
	struct metadata_cmd cmd = { .kind = METADATA_ASSIGN, .assign_cnt = 1 };
	struct metadata_assign a = { .partition = idx };
	struct buf b;

	if (!p)
		return;
	memcpy(a.topic_id, topic_of(w.md, topic)->id, 16);
	for (unsigned i = 0; i < metadata_factor(w.md, topic_of(w.md, topic)); i++)
		a.nodes[i] = 1 + (first + i) % NODE_CNT;
	buf_init(&b);
	metadata_put_assign(&b, &a);
	cmd.assign = b.data;
	happens(&cmd);
	buf_fini(&b);
}

static void somebody_steers(uint32_t node)
{
	static const enum metadata_kind kinds[] = { METADATA_ADD, METADATA_ADD, METADATA_DRAIN,
						    METADATA_REMOVE };
	struct metadata_cmd cmd = { .kind = kinds[dice(4)], .node = node };

	snprintf(cmd.address, sizeof(cmd.address), "%u", node);
	if (happens(&cmd))
		return;
	w.jobs.removed += cmd.kind == METADATA_REMOVE;
	w.jobs.drained +=
		cmd.kind == METADATA_REMOVE && metadata_find_broker(w.md, node)->drain_cnt;
}

static void run(uint64_t seed, struct jobs *jobs)
{
	w = (struct world){ .dice = seed * 0x9e3779b97f4a7c15ULL };
	present_term = 1;
	w.md = fresh();
	w.twin = metadata_new(cluster_id);
	broker_starts(1);
	for (unsigned i = 0; i < STEP_CNT; i++) {
		uint32_t node = 1 + dice(i < STEP_CNT / 2 ? 3 : NODE_CNT);

		switch (dice(10)) {
		case 8:
			somebody_assigns();
			break;
		case 9:
			somebody_steers(node);
			break;
		case 0:
			broker_starts(node);
			break;
		case 1:
			session_ends(node);
			break;
		case 2:
			topic_changes(dice(TOPIC_CNT));
			break;
		case 3:
			controller_appoints();
			break;
		case 4:
			write_is_acknowledged();
			break;
		default:
			leader_wants_a_change();
			break;
		}
		if (!(i % 64))
			check_twin();
	}
	check_twin();
	assert_true(w.leaders > 100 && w.writes > 20 && w.losses > 5);
	jobs->drained += w.jobs.drained;
	jobs->removed += w.jobs.removed;
	jobs->moved += w.jobs.moved;
	metadata_free(w.md);
	metadata_free(w.twin);
}

static void test_no_leader_lacks_what_was_acknowledged(void **state)
{
	struct jobs jobs = { 0 };

	for (uint64_t seed = 1; seed <= 6; seed++) {
		print_message("seed %llu\n", (unsigned long long)seed);
		run(seed, &jobs);
	}
	print_message("%u drained, %u removed, %u moved\n", jobs.drained, jobs.removed, jobs.moved);
	assert_true(jobs.drained && jobs.removed > 5 && jobs.moved > 50);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_no_leader_lacks_what_was_acknowledged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
