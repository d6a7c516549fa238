#include "daemon/mirrors/group_offsets.h"

#include "daemon/coordinators/groups/members/coordinator_roster.h"
#include "lib/protocol/call.h"

#include <errno.h>

/* ---- The coordinator's side ---- */

/* An offset is dropped if its partition has stopped being a mirror, so that a late request cannot
 * undo the commits of local consumers. */
static void add_change(const struct link *l, const struct mirror_row *row, struct buf *changes)
{
	const struct metadata_topic *mt = metadata_live_topic(host_metadata(l->all->host), row->id);
	struct offset_change change = { .commit = { .offset = row->num[0],
						    .leader_epoch = -1,
						    .is_past_end = row->num[1],
						    .metadata = row->text } };

	if (!metadata_is_mirror_of(mt, l->serial) || !mirror_is_importing(mt->mirror) ||
	    (uint32_t)row->partition >= mt->partition_cnt)
		return;
	change.part = host_topic_by_id(l->all->host, mt->id)->parts[row->partition];
	if (row->text.len > OFFSET_METADATA_MAX)
		changes->err = -EMSGSIZE;
	buf_put(changes, &change, sizeof(change));
}

/* Applies requests in the order in which they were sent, also by different stewards. */
static int admit(struct link *l, const struct forwarded *head, struct be_why *why)
{
	const struct metadata *md = l ? host_metadata(l->all->host) : NULL;

	if (!l || !link_metadata(l) || !l->all->host->groups ||
	    metadata_applied_index(md) < (uint64_t)head->offset)
		return why_fail(why, -EAGAIN, "the coordinator has not applied the metadata yet");
	if ((uint64_t)head->epoch < metadata_applied_term(md) ||
	    (head->epoch == l->offsets_term && head->id < l->offsets_id))
		return why_fail(why, -EAGAIN, "the request is outdated");
	l->offsets_term = head->epoch;
	l->offsets_id = head->id;
	return 0;
}

static int serve(struct mirrors *all, const struct forwarded *head, struct cursor rows,
		 struct be_why *why)
{
	char name[TOPIC_TEXT_LEN];
	struct group_import import = { .name = name };
	struct buf changes = { 0 };
	struct mirror_row row;
	struct link *l;
	int r;

	if (!mirror_row_next(&rows, &row) || !group_name_of(row.key, name))
		return why_fail(why, -EINVAL, "the group ID is invalid");
	l = mirrors_find_link(all, (uint64_t)row.num[1]);
	r = admit(l, head, why);
	if (r)
		return r;
	import.id = row.key;
	import.is_queue = row.num[0];
	import.owner = (struct identity){ .uid = (uint32_t)row.num[2],
					  .gid = (uint32_t)((uint64_t)row.num[2] >> 32) };
	import.mode = (uint16_t)(row.num[3] & 0777);
	while (mirror_row_next(&rows, &row))
		add_change(l, &row, &changes);
	import.v = (struct offset_change *)(void *)changes.data;
	import.cnt = changes.len / sizeof(*import.v);
	r = buf_err(&changes);
	if (r)
		why_fail(why, r,
			 r == -EMSGSIZE ? "an offset's metadata is too long" : "out of memory");
	else if (import.cnt)
		r = coordinator_import(all->host->groups, &import, why);
	buf_fini(&changes);
	return r;
}

/* ---- The steward's side ---- */

static void end_wait(struct group_request *q, int err, struct word message)
{
	if (q->id)
		list_remove(&q->entry);
	q->id = 0;
	q->err = err;
	sentence_refuse(q->message, "%.*s", (int)MIN(message.len, (size_t)SENTENCE_MAX),
			message.len ? message.text : "");
}

void group_request_fini(struct group_request *q)
{
	end_wait(q, 0, word_of(""));
	buf_fini(&q->rows);
}

void group_request_init(struct group_request *q, const struct run *r, struct word group_id,
			bool is_queue)
{
	const struct metadata_link *ml = link_metadata(r->link);
	struct source_group owner = { .uid = ml->uid, .gid = ml->gid, .mode = 0700 };
	struct mirror_row row = { .key = group_id, .num = { is_queue, (int64_t)ml->serial } };

	group_request_fini(q);
	q->err = -EAGAIN;
	if (!group_name_of(group_id, q->name))
		*q->name = 0;
	owner = *(run_find_group(r, q->name) ?: &owner);
	row.num[2] = (int64_t)((uint64_t)owner.gid << 32 | owner.uid);
	row.num[3] = owner.mode;
	mirror_row_put(&q->rows, &row);
}

void group_request_send(struct link *l, struct group_request *q)
{
	struct mirrors *all = l->all;
	struct host *host = all->host;
	const struct metadata *md = host_metadata(all->host);
	const struct forwarded head = { .kind = FORWARDED_OFFSETS,
					.id = ++all->message_id,
					.epoch = (int32_t)metadata_applied_term(md),
					.offset = (int64_t)metadata_applied_index(md) };
	uint32_t shard =
		coordinator_route(host->groups, q->name) % coordinator_shard_cnt(host->groups);
	uint32_t node = host->options->node;
	struct be_why why = { 0 };
	struct cursor rows;

	end_wait(q, buf_err(&q->rows) ?: -EAGAIN, word_of("its coordinator does not respond"));
	if (host->cluster)
		node = host->groups ? be_group_node(host, shard, true) : 0;
	if (q->err != -EAGAIN || (host->cluster && !node))
		return;
	if (node == host->options->node) {
		cur_init(&rows, q->rows.data, q->rows.len);
		q->err = serve(all, &head, rows, &why);
		end_wait(q, q->err, word_of(why.text));
	} else {
		host->ops->forward(host, node, &head, q->rows.data, q->rows.len);
		q->err = -EINPROGRESS;
		q->id = head.id;
		q->sent_ms = host_round_ms(all->host);
		list_put(&all->group_requests, &q->entry);
	}
}

void mirrors_on_offsets(struct mirrors *all, uint32_t node, const struct forwarded *head,
			const void *data, size_t len)
{
	struct forwarded response = { .kind = FORWARDED_OFFSETS_STORED, .id = head->id };
	struct be_why why = { 0 };
	struct cursor rows;

	if (head->kind == FORWARDED_OFFSETS) {
		cur_init(&rows, data, len);
		response.epoch = serve(all, head, rows, &why);
		all->host->ops->forward(all->host, node, &response, why.text, strlen(why.text));
		return;
	}
	LIST_FOREACH_SAFE(pos, tmp, &all->group_requests) {
		struct group_request *q = LIST_ENTRY(pos, struct group_request, entry);

		if (q->id == head->id)
			end_wait(q, MIN(head->epoch, 0), (struct word){ data, len });
	}
}
