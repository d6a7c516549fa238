/* Fetches the unfinished commits and the groups' owners from a topicfs source. */
#include "daemon/mirrors/run.h"

#include "lib/base/sort.h"
#include "lib/protocol/call.h"

#include <errno.h>

/* ---- Unfinished commits ---- */

/* run.work has, for each shard, the end of its log in the first complete response. Returns whether
 * the commits before those ends are finished. */
static bool are_finished(struct run *r)
{
	struct cursor rows = run_rows(r);
	bool is_finished = true;
	struct mirror_row row;
	size_t cnt = 0;

	buf_reset(&r->scratch);
	for (; mirror_row_next(&rows, &row); cnt++) {
		int64_t end = 8 * cnt < r->work.len ? (int64_t)le64_load(r->work.data + 8 * cnt)
						    : row.num[0];

		if (row.error)
			return false;
		buf_put_le64(&r->scratch, (uint64_t)row.num[0]);
		is_finished &= row.num[1] > end;
	}
	if (r->work.len == 8 * cnt)
		return is_finished;
	/* This is the first response, or the coordinators have been spread since. */
	is_finished &= !r->work.len;
	buf_reset(&r->work);
	buf_put(&r->work, r->scratch.data, r->scratch.len);
	return is_finished;
}

/* A commit through the mount shows its offsets at once, so that its program can continue while a
 * partition is offline. The source's ends include its records only once it is finished. */
static int await_commits(struct run *r)
{
	if (!r->phase) {
		run_begin_peer(r, PEER_COMMITS);
		return run_ask(r, QUERY_PEER, &r->scratch);
	}
	if (are_finished(r))
		return 0;
	run_fail(r, 0, "the group offsets wait for a commit that the source has not finished");
	return run_now(r) >= r->until_ms ? -ETIMEDOUT : run_poll(r, 0);
}

int stage_await_commits(struct run *r)
{
	return r->commits.len && r->query.is_topicfs ? await_commits(r) : 0;
}

/* ---- Owners ---- */

static_assert(offsetof(struct source_group, name) == 0, "see order_chars()");

const struct source_group *run_find_group(const struct run *r, const char *name)
{
	return buf_search(&r->groups, name, sizeof(struct source_group), order_chars);
}

/* Asks only for the groups that do not exist here yet. */
static int ask_owners(struct run *r)
{
	struct mirror_row row, last = { 0 };
	char name[TOPIC_TEXT_LEN];
	struct cursor rows;
	size_t head_len;

	buf_reset(&r->groups);
	run_begin_peer(r, PEER_GROUPS);
	head_len = r->scratch.len;
	for (cur_init(&rows, r->commits.data, r->commits.len); mirror_row_next(&rows, &row);
	     last = row)
		if ((!last.key.text || word_compare(last.key, row.key)) &&
		    group_name_of(row.key, name) && !metadata_find_group(run_metadata(r), name))
			mirror_row_put(&r->scratch, &(struct mirror_row){ .name = word_of(name) });
	return r->scratch.len > head_len ? run_ask(r, QUERY_PEER, &r->scratch)
					 : buf_err(&r->scratch);
}

int stage_read_owners(struct run *r)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	if (!r->phase)
		return r->is_topicfs ? ask_owners(r) : 0;
	while (mirror_row_next(&rows, &row)) {
		struct source_group g = { .uid = (uint32_t)row.num[0],
					  .gid = (uint32_t)row.num[1],
					  .mode = (uint16_t)(row.num[2] & 0777) };

		memcpy(g.name, row.name.text, MIN(row.name.len, sizeof(g.name) - 1));
		buf_put(&r->groups, &g, sizeof(g));
	}
	buf_sort(&r->groups, sizeof(struct source_group), order_chars);
	return buf_err(&r->groups);
}
