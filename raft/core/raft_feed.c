/*
 * Serves the committed log to non-members; see raft_feed() in raft.h.
 */
#include "raft/core/raft_impl.h"

bool raft_feed(struct raft *r, uint64_t to, uint64_t index, uint64_t offset,
	       struct raft_message *ret)
{
	size_t bytes = 0;

	/* The recipient treats the sender as its leader, so one must be known. */
	if (!r->leader)
		return false;
	*ret = (struct raft_message){ .from = r->leader, .to = to, .term = r->term };
	if (index < r->snap_index) {
		ret->kind = RAFT_SNAPSHOT;
		ret->index = r->snap_index;
		ret->log_term = r->snap_term;
		ret->members = r->snap_members;
		ret->offset = offset;
		return true;
	}
	index = MIN(index, r->commit);
	ret->kind = RAFT_APPEND;
	ret->index = index;
	ret->log_term = raft_term_at(r, index);
	ret->commit = r->commit;
	while (ret->entry_cnt < RAFT_MESSAGE_ENTRIES && index + ret->entry_cnt < r->commit) {
		bytes += raft_entry_at(r, index + ret->entry_cnt + 1)->len;
		if (ret->entry_cnt && bytes > RAFT_MESSAGE_BYTES)
			break;
		ret->entry_cnt++;
	}
	ret->entries = ret->entry_cnt ? raft_entry_at(r, index + 1) : NULL;
	return true;
}
