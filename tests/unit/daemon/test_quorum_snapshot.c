/* Tests that the metadata log applies Raft's updates correctly when several arrive together. */
#include "raft/metadata/metadata.h"
#include "raft/metalog/quorum.h"
#include "tests/lib/fixtures/store_fixture.h"

#define SELF 1U
#define LEADER 2U
#define TERM 5U

struct replica {
	struct fixture *f;
	struct metalog *m;
	uint64_t id, acknowledged;
};

static void on_applied(void *ctx, const struct metadata_result *res, struct completion *token)
{
}

static void on_replaced(void *ctx)
{
}

static void on_send(void *ctx, uint32_t node, const struct raft_message *m)
{
	struct replica *r = ctx;

	assert_int_equal(node, LEADER);
	if (m->kind == RAFT_APPENDED && m->ok)
		r->acknowledged = m->index;
}

static void replica_open(struct replica *r)
{
	struct quorum_options o = { .node = SELF,
				    .seed = 1,
				    .election_ms = 1000,
				    .heartbeat_ms = 100,
				    .timeout_ms = 1000,
				    .ctx = r,
				    .send = on_send,
				    .replaced = on_replaced };
	char sentence[SENTENCE_MAX];

	open_ok(r->f);
	assert_int_equal(metalog_open_quorum(r->f->s, on_applied, r, &o, 0, &r->m, sentence), 0);
	r->id = quorum_id(SELF, store_directory_id(r->f->s));
}

static void hear(struct replica *r, struct raft_message m)
{
	m.from = (uint64_t)LEADER << 32 | 1;
	m.to = r->id;
	if (!m.term)
		m.term = TERM;
	quorum_on_message(r->m, 0, &m);
}

/* A new term is saved before anything is written or acknowledged. */
static void step(struct replica *r)
{
	assert_int_equal(quorum_step(r->m, NOW, 0), 0);
	if (store_save_result(r->f->s, STORE_SAVE_VOTE) != -EINPROGRESS)
		return;
	assert_int_equal(r->acknowledged, 0);
	assert_int_equal(store_plog_opened(r->f->s, metalog_topic_id, 0)->next_offset, 0);
	pump(r->f);
	assert_int_equal(quorum_step(r->m, NOW, 0), 0);
}

/* Encodes a snapshot of two entries. */
static void put_snapshot(struct buf *b)
{
	struct metadata_cmd cmd = { .kind = METADATA_NOOP };
	struct metadata *md = metadata_new(ID);
	struct metadata_result res;

	assert_non_null(md);
	metadata_cmd_encode(&cmd, b);
	for (uint64_t i = 1; i <= 2; i++)
		metadata_apply(md, i, TERM, b->data, b->len, &res);
	buf_reset(b);
	metadata_encode(md, b);
	assert_int_equal(buf_err(b), 0);
	metadata_free(md);
}

/*
 * The follower has two entries, but the leader has missed the acknowledgment. The leader sends them
 * again with two more, followed by a snapshot of the first two.
 */
static void test_entries_and_a_snapshot_that_come_together(void **state)
{
	struct raft_entry e[4] = {
		{ .term = TERM }, { .term = TERM }, { .term = TERM }, { .term = TERM }
	};
	struct replica r = { .f = *state };
	struct buf b;

	buf_init(&b);
	put_snapshot(&b);
	replica_open(&r);
	hear(&r, (struct raft_message){ .kind = RAFT_APPEND, .entries = e, .entry_cnt = 2 });
	step(&r);
	hear(&r, (struct raft_message){ .kind = RAFT_APPEND, .entries = e, .entry_cnt = 4 });
	hear(&r, (struct raft_message){ .kind = RAFT_SNAPSHOT,
					.index = 2,
					.log_term = TERM,
					.data = b.data,
					.len = b.len,
					.total = b.len });
	step(&r);
	assert_int_equal(metadata_applied_index(metalog_state(r.m)), 2);
	assert_int_equal(r.acknowledged, 2);

	metalog_free(r.m);
	buf_fini(&b);
}

static void test_an_old_leader_does_not_spoil_the_snapshot_of_the_new_one(void **state)
{
	struct replica r = { .f = *state };
	struct raft_message m = { .kind = RAFT_SNAPSHOT, .index = 2, .log_term = TERM };
	struct buf b;

	buf_init(&b);
	put_snapshot(&b);
	replica_open(&r);
	m.data = b.data;
	m.len = m.total = b.len;
	hear(&r, m);
	m.data = (const uint8_t *)"old";
	m.len = 3;
	m.term = TERM - 1;
	hear(&r, m);
	step(&r);
	assert_int_equal(metadata_applied_index(metalog_state(r.m)), 2);
	assert_int_equal(r.acknowledged, 2);

	metalog_free(r.m);
	buf_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_entries_and_a_snapshot_that_come_together,
						setup, teardown),
		cmocka_unit_test_setup_teardown(
			test_an_old_leader_does_not_spoil_the_snapshot_of_the_new_one, setup,
			teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
