/*
 * A unit test fixture in which brokers join and leave a cluster, and tests check the resulting
 * metadata of a partition. A partition is formatted as in the `status` file, followed by the
 * replicas that are flagged as possibly incomplete and those that are leaving.
 */
#ifndef TOPICFS_TESTS_LIB_METADATA_BROKERS_H
#define TOPICFS_TESTS_LIB_METADATA_BROKERS_H

#include "tests/lib/metadata_fixture.h"

#define NODE_CNT 6U

static uint64_t incarnations[NODE_CNT + 1];

static inline struct metadata *no_cluster(void)
{
	memset(incarnations, 0, sizeof(incarnations));
	present_term = 1;
	return fresh();
}

/* ---- Events ---- */

static inline struct metadata_cmd join_cmd(uint32_t node, const char *disk)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN,
				    .node = node,
				    .incarnation = ++incarnations[node] };

	snprintf((char *)cmd.directory_id, 16, "%s %u", disk, node);
	return cmd;
}

static inline void joins(struct metadata *md, uint32_t node)
{
	struct metadata_cmd cmd = join_cmd(node, "disk");

	assert_int_equal(apply(md, &cmd), 0);
	assert_true(result.placements);
}

static inline void joins_after_power_loss(struct metadata *md, uint32_t node)
{
	struct metadata_cmd cmd = join_cmd(node, "disk");

	cmd.may_have_lost = true;
	assert_int_equal(apply(md, &cmd), 0);
}

static inline void joins_with_another_disk(struct metadata *md, uint32_t node)
{
	struct metadata_cmd cmd = join_cmd(node, "other disk");

	assert_int_equal(apply(md, &cmd), 0);
}

static inline void goes_down(struct metadata *md, uint32_t node)
{
	struct metadata_cmd cmd = { .kind = METADATA_DOWN,
				    .node = node,
				    .incarnation = incarnations[node] };

	assert_int_equal(apply(md, &cmd), 0);
	assert_true(result.placements);
}

static inline void create(struct metadata *md, const char *name, uint32_t partition_cnt)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE,
				    .partition_cnt = partition_cnt,
				    .mode = 0755 };

	snprintf((char *)cmd.topic_id, 16, "%s", name);
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	assert_int_equal(apply(md, &cmd), 0);
}

static inline int set(struct metadata *md, const char *name, enum topic_setting setting,
		      int64_t num)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .change_cnt = 1 };

	cmd.changes[0] = (struct setting_change){ .setting = setting, .num = num, .reset = !num };
	memcpy(cmd.topic_id, metadata_find_topic(md, name)->id, 16);
	return apply(md, &cmd);
}

static inline const struct metadata_partition *partition(const struct metadata *md,
							 const char *topic, uint32_t idx)
{
	const struct metadata_topic *t = metadata_find_topic(md, topic);

	assert_true(t && t->partitions && idx < t->partition_cnt);
	return &t->partitions[idx];
}

/* Returns the ISR change that the leader of a topic's only partition would propose now. */
static inline struct metadata_insync insync(const struct metadata *md, const char *topic,
					    uint32_t node)
{
	const struct metadata_partition *p = partition(md, topic, 0);
	struct metadata_insync ret = { .epoch = p->epoch, .version = p->version, .node = node };

	memcpy(ret.topic_id, metadata_find_topic(md, topic)->id, 16);
	return ret;
}

/* Applies an ISR change. Returns true if it took effect. */
static inline bool says(struct metadata *md, uint32_t leader, const struct metadata_insync *change)
{
	struct metadata_cmd cmd = { .kind = METADATA_INSYNC, .node = leader, .insync_cnt = 1 };
	struct buf b;

	buf_init(&b);
	metadata_put_insync(&b, change);
	cmd.insync = b.data;
	assert_int_equal(apply(md, &cmd), 0);
	buf_fini(&b);
	return result.placements;
}

static inline bool caught_up(struct metadata *md, const char *topic, uint32_t node)
{
	struct metadata_insync change = insync(md, topic, node);

	return says(md, partition(md, topic, 0)->leader, &change);
}

static inline bool lags(struct metadata *md, const char *topic, uint32_t node)
{
	struct metadata_insync change = insync(md, topic, node);

	change.what = METADATA_INSYNC_DROP;
	return says(md, partition(md, topic, 0)->leader, &change);
}

static inline int appoint_by(struct metadata *md, enum metadata_kind kind, const char *topic,
			     uint32_t node)
{
	struct metadata_cmd cmd = { .kind = kind,
				    .node = node,
				    .version = partition(md, topic, 0)->version };

	memcpy(cmd.topic_id, metadata_find_topic(md, topic)->id, 16);
	return apply(md, &cmd);
}

static inline int appoint(struct metadata *md, const char *topic, uint32_t node)
{
	return appoint_by(md, METADATA_LEAD, topic, node);
}

/* ---- Inspecting the state ---- */

static inline void put_nodes(struct buf *b, const char *name, const struct metadata_partition *p,
			     uint8_t nodes)
{
	const char *comma = "";

	buf_put_str(b, name);
	for (unsigned i = 0; i < p->replica_cnt; i++) {
		if (!(nodes >> i & 1))
			continue;
		buf_printf(b, "%s%u", comma, p->replicas[i]);
		comma = ",";
	}
}

static inline void is_shown(const struct metadata *md, const char *topic, uint32_t idx,
			    const char *expected)
{
	const struct metadata_partition *p = partition(md, topic, idx);
	struct buf b;

	buf_init(&b);
	buf_printf(&b, "leader=%u", p->leader);
	put_nodes(&b, " replicas=", p, 0xff);
	put_nodes(&b, " isr=", p, p->in_sync);
	if (p->marked)
		put_nodes(&b, " marked=", p, p->marked);
	if (p->leaving)
		put_nodes(&b, " leaving=", p, p->leaving);
	buf_put_u8(&b, 0);
	assert_int_equal(buf_err(&b), 0);
	assert_string_equal((char *)b.data, expected);
	buf_fini(&b);
}

/* Creates three brokers and a topic with one replicated partition, which broker 1 leads. */
static inline struct metadata *three(void)
{
	struct metadata *md = no_cluster();

	for (uint32_t node = 1; node <= 3; node++)
		joins(md, node);
	create(md, "t", 1);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	return md;
}

static inline uint32_t snapshot_version(const struct metadata *md)
{
	struct metadata *again = NULL;
	struct buf a, b;
	uint32_t version;

	buf_init(&a);
	buf_init(&b);
	metadata_encode(md, &a);
	assert_int_equal(metadata_decode(a.data, a.len, &again), 0);
	metadata_encode(again, &b);
	assert_int_equal(a.len, b.len);
	assert_memory_equal(a.data, b.data, a.len);
	version = le32_load(a.data + 4);
	metadata_free(again);
	buf_fini(&a);
	buf_fini(&b);
	return version;
}

#endif
