/*
 * Commands of the metadata log. The input is a log: for each command le16 length and its bytes.
 * What decodes encodes to the same; what metadata_check() says is what metadata_apply() does; and
 * the state survives its snapshot.
 */
#include "lib/base/name.h"
#include "raft/metadata/metadata.h"
#include "raft/metadata/versions/table.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

#define CMDS_MAX 64U

static bool is_nobody(const struct metadata_cmd *cmd)
{
	static const uint8_t zero[16];

	return !memcmp(cmd->origin.directory_id, zero, 16);
}

/* A change that goes back to the default may hold a text, which is left out when it is written. */
static bool has_idle_text(const struct metadata_cmd *cmd)
{
	for (unsigned i = 0; i < cmd->change_cnt; i++)
		if (cmd->changes[i].reset && cmd->changes[i].text_len)
			return true;
	for (unsigned i = 0; i < cmd->group_change_cnt; i++)
		if (cmd->group_changes[i].reset && cmd->group_changes[i].text_len)
			return true;
	return false;
}

static void check_encoding(const struct metadata_cmd *cmd, const uint8_t *data, size_t len)
{
	struct buf b;

	buf_init(&b);
	metadata_cmd_encode(cmd, &b);
	CHECK(!buf_err(&b));
	CHECK(has_idle_text(cmd) || fuzz_equal(b.data, b.len, data, len));
	buf_fini(&b);
}

static void apply(struct metadata *md, uint64_t index, const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	uint64_t generation = metadata_generation(md);
	char sentence[SENTENCE_MAX] = "";
	struct metadata_result res;
	struct metadata_cmd cmd;
	int err = metadata_cmd_decode(copy, len, &cmd), check = 0;

	CHECK(!err || err == -EBADMSG || err == -EPROTONOSUPPORT);
	if (!err) {
		check_encoding(&cmd, copy, len);
		check = metadata_check(md, &cmd, sentence);
		CHECK(!check == !*sentence);
	}
	metadata_apply(md, index, 1 + index / 7, copy, len, &res);
	CHECK(metadata_applied_index(md) == index || err);
	if (err)
		CHECK(res.err == err);
	else if (is_nobody(&cmd))
		CHECK(res.err == check && !strcmp(res.sentence, sentence));
	CHECK(!res.err || metadata_generation(md) == generation);
	CHECK(strnlen(res.sentence, SENTENCE_MAX) < SENTENCE_MAX);
	if (!res.err && !res.repeated && res.kind == METADATA_CREATE) {
		const struct metadata_topic *t = metadata_find_topic(md, res.topic);

		CHECK(t && !memcmp(t->id, res.topic_id, 16));
		CHECK(metadata_find_topic_id(md, res.topic_id) == t);
	}
	if (!res.err && !res.repeated && res.kind == METADATA_OVERRIDES) {
		const struct broker_overrides *o = metadata_find_overrides(md, cmd.node);

		CHECK(o && (o->set & cmd.override_mask) == cmd.overrides.set);
		for (unsigned i = 0; i < OVERRIDE_CNT; i++)
			CHECK(!(cmd.override_mask >> i & 1) ||
			      o->values[i] == cmd.overrides.values[i]);
	}
	if (!res.err && !res.repeated && res.kind == METADATA_GROUP_CREATE) {
		const struct metadata_group *g = metadata_find_group(md, res.group);

		CHECK(g && !memcmp(g->id, res.group_id, 16));
		CHECK(metadata_find_group_id(md, res.group_id) == g);
	}
	free(copy);
}

static void check_group(const struct metadata *md, uint32_t idx)
{
	const struct metadata_group *g = metadata_group_at(md, idx);
	char dlq[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX];
	struct group_config c;

	CHECK((metadata_find_group(md, g->name) == g) == !g->trash.key);
	CHECK(!group_name_check(g->name) && g->mode <= 07777);
	group_config_merge(&g->own, SINCE_SHELL_COMMITS, &c);
	CHECK(!c.max_deliveries || !group_config_dlq(&c, g->name, dlq, sentence));
	CHECK(c.session_timeout_ms >= GROUP_TIMEOUT_MIN_MS);
}

/* Of a cluster: where a member of the set can lead, one does. */
static void check_partition(const struct metadata *md, const struct metadata_topic *t, uint32_t idx)
{
	const struct metadata_partition *p = &t->partitions[idx];
	bool can_lead = false, leads = !p->leader;

	CHECK(p->replica_cnt >= 1 && p->replica_cnt <= REPLICA_MAX);
	CHECK(p->in_sync && !(p->in_sync & ~p->joined));
	CHECK(!((p->marked | p->joined) >> p->replica_cnt));
	for (unsigned i = 0; i < p->replica_cnt; i++) {
		const struct metadata_broker *b = metadata_find_broker(md, p->replicas[i]);
		bool can = (p->in_sync & ~p->marked) >> i & 1 && b && b->is_live;

		CHECK(b);
		can_lead |= can;
		leads |= can && p->replicas[i] == p->leader;
		for (unsigned k = 0; k < i; k++)
			CHECK(p->replicas[k] != p->replicas[i]);
	}
	CHECK(leads && can_lead == (p->leader != 0));
	CHECK(metadata_min_insync(t, idx) >= 1);
}

/* Every reference has a target, and only the extended command can add one. */
static void check_references(const struct metadata *md)
{
	const struct metadata_schema *m;
	struct metadata_reference ref;
	struct cursor c;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));) {
		CHECK(m->is_extended ||
		      (!m->references_len && m->format <= METADATA_FORMAT_PUT_MAX));
		cur_init(&c, m->references, m->references_len);
		while (metadata_next_reference(&c, &ref))
			CHECK(metadata_resolve(md, &ref));
		CHECK(!c.err);
	}
}

static void check_state(const struct metadata *md)
{
	struct metadata *again = NULL;
	struct buf a, b;

	for (uint32_t i = 0; i < metadata_topic_cnt(md); i++) {
		const struct metadata_topic *t = metadata_topic_at(md, i);

		CHECK((metadata_find_topic(md, t->name) == t) == !t->trash.key);
		CHECK(metadata_topic_after(md, t->trash.key ?: t->name) == i + 1);
		CHECK(metadata_find_home(md, metadata_topic_home(t)) == t);
		CHECK(t->partition_cnt >= 1 && t->partition_cnt <= PARTITION_CNT_MAX);
		CHECK(t->mode <= 07777);
		CHECK(metadata_is_cluster(md) == (t->partitions != NULL));
		for (uint32_t k = 0; t->partitions && k < t->partition_cnt; k++)
			check_partition(md, t, k);
	}
	for (uint32_t i = 0; i < metadata_group_cnt(md); i++)
		check_group(md, i);
	check_references(md);
	buf_init(&a);
	buf_init(&b);
	metadata_encode(md, &a);
	CHECK(!buf_err(&a));
	CHECK(!metadata_decode(a.data, a.len, &again));
	metadata_encode(again, &b);
	CHECK(fuzz_equal(a.data, a.len, b.data, b.len));
	metadata_free(again);
	buf_fini(&a);
	buf_fini(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static const uint8_t cluster_id[16] = "the cluster's id";
	struct fuzz_input in = { data, len };
	struct metadata *md = metadata_new(cluster_id);

	CHECK(md);
	for (uint64_t index = 1; index <= CMDS_MAX && in.len; index++) {
		size_t want = fuzz_le16(&in), cmd_len;
		const uint8_t *cmd = fuzz_bytes(&in, want, &cmd_len);

		apply(md, index, cmd, cmd_len);
	}
	check_state(md);
	metadata_free(md);
	return 0;
}
