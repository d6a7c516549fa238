/*
 * ElectLeaders, AlterPartitionReassignments and ListPartitionReassignments.
 *
 * All partitions of a topic have the same replication factor. A reassignment can therefore change
 * the number of replicas only if it does so for every partition of the topic.
 */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"

#include <errno.h>
#include <stdlib.h>

enum { ELECTION_PREFERRED, ELECTION_UNCLEAN };

#define NOT_OPERATOR "only root and the broker's user can administer the cluster"

/* A partition without an error of its own has the result of its topic. */
static void out_topics(struct admin_job *job)
{
	struct call *q = &job->r->q;

	out_cnt(q, job->topic_cnt);
	for (uint32_t i = 0; i < job->cnt; i += (uint32_t)job->items[i].number + 1) {
		const struct admin_item *topic = &job->items[i];

		out_text(q, topic->key.name);
		out_cnt(q, topic->number);
		for (const struct admin_item *p = topic + 1; p <= topic + topic->number; p++) {
			out_i32(q, p->number);
			admin_out_result(q, p->error ? p : topic);
			out_tags(q);
		}
		out_tags(q);
	}
	out_tags(q);
}

static bool has_partition(const struct metadata_topic *t, struct admin_item *item)
{
	return (item->number >= 0 && (uint32_t)item->number < t->partition_cnt) ||
	       admin_fail(item, ERROR_UNKNOWN_TOPIC_OR_PARTITION, "topic %s has no partition %d",
			  t->name, item->number);
}

/* ---- ElectLeaders ---- */

static bool needs_election(const struct admin_job *job, const struct metadata_topic *t,
			   uint32_t number)
{
	const struct metadata_partition *p = t->partitions ? &t->partitions[number] : NULL;

	return p &&
	       (job->election_type == ELECTION_UNCLEAN ? !p->leader : p->leader != p->replicas[0]);
}

static int election_error(const struct admin_job *job)
{
	if (!request_permits_cluster(job->r, ACL_ALTER, MAY_OWN))
		return ERROR_CLUSTER_AUTHORIZATION_FAILED;
	return job->election_type == ELECTION_PREFERRED || job->election_type == ELECTION_UNCLEAN
		       ? ERROR_NONE
		       : ERROR_INVALID_REQUEST;
}

static void elect(struct admin_job *job, struct admin_item *item)
{
	bool is_unclean = job->election_type == ELECTION_UNCLEAN;
	int error = election_error(job);
	const struct metadata_topic *t;
	uint32_t number = (uint32_t)item->number;
	struct metadata_cmd cmd;

	if (item->type == ITEM_TOPIC)
		return;
	if (error) {
		admin_fail(item, error,
			   error == ERROR_INVALID_REQUEST ? "unknown election type" : NOT_OPERATOR);
		return;
	}
	t = admin_find_topic(job, item);
	if (!t || !has_partition(t, item))
		return;
	error = is_unclean ? ERROR_ELIGIBLE_LEADERS_NOT_AVAILABLE
			   : ERROR_PREFERRED_LEADER_NOT_AVAILABLE;
	if (!needs_election(job, t, number)) {
		admin_fail(item, ERROR_ELECTION_NOT_NEEDED, "no election is needed");
	} else if ((!is_unclean && !t->partitions[number].leader) ||
		   !host_choose_leader(job->r->host, t, number, &cmd)) {
		admin_fail(item, error,
			   is_unclean ? "no replica can lead before an in-sync replica returns"
				      : "the preferred replica is down or not in sync");
	} else {
		host_log_election(t, &cmd);
		admin_propose(job, item, &cmd, error);
	}
}

/* Adds the partitions that need an election. The names must outlive the topics. */
static void add_all_topics(struct admin_job *job)
{
	const struct metadata *md = host_metadata(job->r->host);
	const struct metadata_topic *t;
	struct admin_item *item;

	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)) && (item = admin_add(job)); i++) {
		uint32_t topic_idx = job->cnt - 1;

		job->topic_cnt++;
		buf_put_str(&item->detail, t->name);
		item->key.name = (struct word){ (const char *)item->detail.data, item->detail.len };
		if (buf_err(&item->detail))
			job->r->q.in.err = -ENOMEM;
		for (uint32_t k = 0; k < t->partition_cnt; k++) {
			item = needs_election(job, t, k) ? admin_add(job) : NULL;
			if (!item)
				continue;
			item->key = job->items[topic_idx].key;
			item->type = ITEM_PARTITION;
			item->number = (int32_t)k;
			job->items[topic_idx].number++;
		}
	}
}

static void respond_to_election(struct admin_job *job)
{
	out_i32(&job->r->q, 0); /* throttle time */
	if (job->r->q.version >= 1)
		out_error(&job->r->q, election_error(job));
	out_topics(job);
}

void admin_elect_leaders(struct request *r)
{
	static const struct admin_ops ops = { elect, respond_to_election };
	struct admin_job *job = admin_begin(r, &ops);
	int32_t cnt;

	if (!job)
		return;
	if (r->q.version >= 1)
		job->election_type = in_i8(&r->q);
	cnt = in_cnt(&r->q);
	if (cnt >= 0)
		admin_in_partitions(job, cnt);
	else if (!election_error(job))
		add_all_topics(job);
	in_i32(&r->q); /* the timeout */
	admin_start(job);
}

/* ---- AlterPartitionReassignments ---- */

static void set_factor(struct metadata_cmd *cmd, unsigned factor)
{
	cmd->changes[0] =
		(struct setting_change){ .setting = TOPIC_REPLICATION_FACTOR, .num = factor };
	cmd->change_cnt = 1;
}

/* The number of replicas that the request gives to every partition of t, or 0. */
static unsigned common_factor(struct admin_job *job, const struct admin_item *topic,
			      const struct metadata_topic *t)
{
	bool *seen = (uint32_t)topic->number == t->partition_cnt
			     ? calloc(t->partition_cnt, sizeof(*seen))
			     : NULL;
	int32_t factor = 0;

	for (const struct admin_item *p = topic + 1; seen && p <= topic + topic->number; p++) {
		struct call q = admin_fields(job, p);
		int32_t cnt = in_cnt(&q);

		if ((uint32_t)p->number >= t->partition_cnt || seen[p->number] || cnt < 1 ||
		    (factor && cnt != factor)) {
			factor = 0;
			break;
		}
		seen[p->number] = true;
		factor = cnt;
	}
	free(seen);
	return (unsigned)factor;
}

static bool take_cancellation(struct admin_job *job, struct admin_item *item,
			      const struct metadata_topic *t, struct metadata_assign *a)
{
	const struct metadata *md = host_metadata(job->r->host);
	const struct metadata_partition *p = t->partitions ? &t->partitions[a->partition] : NULL;

	if (!p || (!p->leaving && !metadata_adding(md, p)))
		return admin_fail(item, ERROR_NO_REASSIGNMENT_IN_PROGRESS,
				  "the partition is not being reassigned");
	return metadata_revert(md, t, a->partition, a->nodes) ||
	       admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
			  p->leaving ? "a broker is being drained; to stop that, add it again"
				     : "the partition needs its new replicas; to remove them, "
				       "lower the topic's replication.factor");
}

/* Appends the assignment of one partition, unless it is invalid or changes nothing. */
static void take_partition(struct admin_job *job, struct admin_item *item,
			   const struct metadata_topic *t, unsigned factor, struct buf *assigns)
{
	struct metadata_assign a = { .partition = (uint32_t)item->number };
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .assign_cnt = 1 };
	struct call q = admin_fields(job, item), peek = q;
	const struct metadata_partition *p;
	size_t start = assigns->len;
	unsigned cnt = factor;

	if (!has_partition(t, item) ||
	    !(in_cnt(&peek) < 0 ? take_cancellation(job, item, t, &a)
				: admin_in_nodes(job, item, &q, a.nodes, &cnt)) ||
	    !t->partitions)
		return;
	p = &t->partitions[a.partition];
	if (!p->leaving && cnt == factor && cnt == p->replica_cnt &&
	    !memcmp(p->replicas, a.nodes, cnt * sizeof(*a.nodes)))
		return;
	memcpy(a.topic_id, t->id, sizeof(t->id));
	metadata_put_assign(assigns, &a);
	if (buf_err(assigns))
		return;
	memcpy(cmd.topic_id, t->id, sizeof(t->id));
	cmd.assign = assigns->data + start;
	set_factor(&cmd, cnt);
	if (admin_check(job, item, &cmd, ERROR_INVALID_REPLICA_ASSIGNMENT) && cnt != factor)
		admin_fail(item, ERROR_INVALID_REPLICATION_FACTOR,
			   "the replication factor of topic %s is %u, and %s", t->name, factor,
			   job->allows_factor_change
				   ? "it can change only for all partitions in one request"
				   : "the request does not allow a change");
	if (item->error)
		assigns->len = start;
}

static void reassign(struct admin_job *job, struct admin_item *topic)
{
	const struct metadata_topic *t =
		topic->type == ITEM_TOPIC ? admin_find_topic(job, topic) : NULL;
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG };
	struct buf assigns = { 0 };
	unsigned factor, wanted;

	if (!t)
		return;
	if (topic->number > (int32_t)METADATA_ASSIGN_MAX) {
		admin_fail(topic, ERROR_POLICY_VIOLATION,
			   "one request can reassign at most %u partitions of a topic",
			   METADATA_ASSIGN_MAX);
		return;
	}
	factor = metadata_factor(host_metadata(job->r->host), t);
	wanted = job->allows_factor_change ? common_factor(job, topic, t) : 0;
	if (wanted && wanted != factor)
		set_factor(&cmd, wanted);
	for (struct admin_item *p = topic + 1; p <= topic + topic->number; p++) {
		take_partition(job, p, t, wanted ? wanted : factor, &assigns);
		if (p->error && cmd.change_cnt && !topic->error)
			admin_fail(topic, ERROR_INVALID_REPLICATION_FACTOR,
				   "the replication factor cannot change, because the assignment "
				   "of partition %d is invalid",
				   p->number);
	}
	memcpy(cmd.topic_id, t->id, sizeof(t->id));
	cmd.assign = assigns.data;
	cmd.assign_cnt = (uint16_t)(assigns.len / METADATA_ASSIGN_LEN);
	job->step_cost += assigns.len;
	if (buf_err(&assigns))
		admin_fail(topic, ERROR_UNKNOWN, "out of memory");
	if (!topic->error && (cmd.assign_cnt || cmd.change_cnt))
		admin_propose(job, topic, &cmd, ERROR_INVALID_REPLICA_ASSIGNMENT);
	buf_fini(&assigns);
}

static void respond_to_reassignment(struct admin_job *job)
{
	bool is_permitted = request_permits_cluster(job->r, ACL_ALTER, MAY_OWN);
	struct call *q = &job->r->q;

	out_i32(q, 0); /* throttle time */
	if (q->version >= 1)
		out_i8(q, (int8_t)job->allows_factor_change);
	out_error(q, is_permitted ? ERROR_NONE : ERROR_CLUSTER_AUTHORIZATION_FAILED);
	out_str(q, is_permitted ? NULL : NOT_OPERATOR);
	out_topics(job);
}

void admin_reassign(struct request *r)
{
	static const struct admin_ops ops = { reassign, respond_to_reassignment };
	struct admin_job *job = admin_begin(r, &ops);

	if (!job)
		return;
	in_i32(&r->q); /* the timeout */
	job->allows_factor_change = r->q.version < 1 || in_i8(&r->q);
	admin_in_partitions(job, admin_in_cnt(&r->q));
	for (uint32_t i = 0; i < job->cnt && !host_allows_cluster(r->host, &r->who, ACL_ALTER); i++)
		job->items[i].error = ERROR_CLUSTER_AUTHORIZATION_FAILED;
	admin_start(job);
}

/* ---- ListPartitionReassignments ---- */

static void out_nodes(struct call *q, const struct metadata_partition *p, unsigned set)
{
	out_cnt(q, __builtin_popcount(set));
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (set >> i & 1)
			out_i32(q, (int32_t)p->replicas[i]);
}

/* Writes the partition if it is moving, and returns whether it is. A replica on a broker that is
 * down counts too, because tools take a partition that is not listed as completely moved. */
static bool out_move(struct call *q, const struct metadata_topic *t, uint32_t number)
{
	const struct metadata_partition *p =
		t->partitions && number < t->partition_cnt ? &t->partitions[number] : NULL;
	unsigned adding = p ? ((1U << p->replica_cnt) - 1) & ~(p->joined | p->leaving) : 0;

	if (!p || (!adding && !p->leaving))
		return false;
	out_i32(q, (int32_t)number);
	out_nodes(q, p, (1U << p->replica_cnt) - 1);
	out_nodes(q, p, adding);
	out_nodes(q, p, p->leaving);
	out_tags(q);
	return true;
}

/* Writes the topic if a partition is moving. `topic` is NULL to consider all partitions. */
static bool out_moves(struct call *q, const struct metadata_topic *t,
		      const struct admin_item *topic)
{
	uint32_t cnt = topic ? (uint32_t)topic->number : t->partition_cnt;
	struct buf moves = { 0 };
	struct call nested = *q;
	int32_t move_cnt = 0;

	nested.out = &moves;
	for (uint32_t i = 0; i < cnt; i++)
		move_cnt += out_move(&nested, t, topic ? (uint32_t)topic[i + 1].number : i);
	if (move_cnt) {
		out_str(q, t->name);
		out_cnt(q, move_cnt);
		buf_put(q->out, moves.data, moves.len);
		out_tags(q);
	}
	if (buf_err(&moves))
		q->out->err = -ENOMEM;
	buf_fini(&moves);
	return move_cnt;
}

void admin_list_reassignments(struct request *r)
{
	const struct metadata *md = host_metadata(r->host);
	struct admin_job *job = admin_begin(r, NULL);
	struct call *q = &r->q, nested = *q;
	const struct metadata_topic *t;
	struct buf topics = { 0 };
	int32_t cnt = 0;

	if (!job)
		return;
	in_i32(q); /* the timeout */
	admin_in_partitions(job, in_cnt(q));
	if (q->in.err)
		return;
	nested.out = &topics;
	for (uint32_t i = 0; job->topic_cnt < 0 && (t = metadata_live_topic_at(md, i)); i++)
		cnt += request_sees(r, t) && out_moves(&nested, t, NULL);
	for (uint32_t i = 0; i < job->cnt; i += (uint32_t)job->items[i].number + 1) {
		t = admin_find_topic(job, &job->items[i]);
		cnt += t && request_sees(r, t) && out_moves(&nested, t, &job->items[i]);
	}
	out_i32(q, 0); /* throttle time */
	out_error(q, ERROR_NONE);
	out_str(q, NULL);
	out_cnt(q, cnt);
	buf_put(q->out, topics.data, topics.len);
	out_tags(q);
	if (buf_err(&topics))
		q->in.err = -ENOMEM;
	buf_fini(&topics);
}
