#include "daemon/kafka/admin/admin_job.h"

#include "daemon/access/access_file.h"
#include "daemon/kafka/gateways.h"
#include "lib/base/array.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* One step ends after this many commands or items, or at this admin_job.step_cost. */
#define STEP_COMMANDS 32U
#define STEP_ITEMS 256U
#define STEP_COST 16384U
static_assert(STEP_COMMANDS < METADATA_ANSWER_CNT, "the metadata remembers every pending command");

/* ---- Decoding ---- */

static void job_free(struct request *r)
{
	struct admin_job *job = r->state;

	for (uint32_t i = 0; i < job->cnt; i++) {
		free(job->items[i].message);
		buf_fini(&job->items[i].detail);
	}
	free(job->items);
	free(job);
}

struct admin_job *admin_begin(struct request *r, const struct admin_ops *ops)
{
	struct admin_job *job;
	struct gateways all;

	/* A rejoining broker has outdated metadata, so the client must ask another one. */
	if (!r->connection || parts_are_rejoining(r->host->parts) ||
	    gateways_get(r->connection, &all)) {
		r->q.in.err = -ENOTCONN;
		return NULL;
	}
	job = malloc(sizeof(*job));
	if (job) {
		*job = (struct admin_job){ .r = r, .ops = ops, .self = all.self };
		list_init(&job->retries);
		r->state = job;
		r->on_free = job_free;
		request_keep(r);
	} else {
		r->q.in.err = -ENOMEM;
	}
	gateways_fini(&all);
	return r->q.in.err ? NULL : job;
}

struct admin_item *admin_add(struct admin_job *job)
{
	struct cursor *in = &job->r->q.in;

	/* A request for partitions also has an item for each topic. */
	if (job->cnt == REQUEST_PARTITIONS_MAX + ALL_SHARES(TOPIC_CNT_MAX))
		in->err = -EMSGSIZE;
	if (!in->err)
		in->err = ARRAY_RESERVE(job->items, job->cnt, job->cap, 1);
	if (in->err)
		return NULL;
	job->items[job->cnt] = (struct admin_item){ .job = job };
	return &job->items[job->cnt++];
}

int32_t admin_in_cnt(struct call *q)
{
	int32_t cnt = in_cnt(q);

	if (cnt < 0)
		q->in.err = -EBADMSG;
	return MAX(cnt, 0);
}

static void skip_partition(struct call *q)
{
	int32_t node_cnt = q->key == API_ALTER_PARTITION_REASSIGNMENTS ? in_cnt(q) : 0;

	cur_get(&q->in, 4 * (size_t)MAX(node_cnt, 0));
	if (q->key == API_DELETE_RECORDS)
		in_i64(q);
	if (q->key == API_DELETE_RECORDS || q->key == API_ALTER_PARTITION_REASSIGNMENTS)
		in_tags(q);
}

void admin_in_partitions(struct admin_job *job, int32_t topic_cnt)
{
	struct call *q = &job->r->q;
	struct admin_item *item;

	job->topic_cnt = topic_cnt;
	for (; topic_cnt > 0 && (item = admin_add(job)); topic_cnt--) {
		struct topic_key key;

		in_topic_key(q, false, &key);
		item->key = key;
		item->number = admin_in_cnt(q);
		for (int32_t cnt = item->number; cnt > 0 && (item = admin_add(job)); cnt--) {
			item->key = key;
			item->type = ITEM_PARTITION;
			item->number = in_i32(q);
			item->pos = q->in.pos;
			skip_partition(q);
		}
		in_tags(q);
	}
}

static int compare_keys(const struct admin_item *a, const struct admin_item *b)
{
	size_t len = a->key.name.len;
	int order = memcmp(a->key.id, b->key.id, sizeof(a->key.id));

	if (order || a->type != b->type)
		return order ? order : a->type - b->type;
	if (len != b->key.name.len)
		return len < b->key.name.len ? -1 : 1;
	return len ? memcmp(a->key.name.text, b->key.name.text, len) : 0;
}

static int compare_items(const void *left, const void *right)
{
	const struct admin_item *a = *(struct admin_item *const *)left;
	const struct admin_item *b = *(struct admin_item *const *)right;
	int order = compare_keys(a, b);

	return order ? order : (a > b) - (a < b);
}

void admin_find_repeats(struct admin_job *job)
{
	struct admin_item **sorted =
		(struct admin_item **)calloc(job->cnt + 1, sizeof(struct admin_item *));

	if (!sorted) {
		job->r->q.in.err = -ENOMEM;
		return;
	}
	for (uint32_t i = 0; i < job->cnt; i++)
		sorted[i] = &job->items[i];
	qsort((void *)sorted, job->cnt, sizeof(struct admin_item *), compare_items);
	for (uint32_t i = 1; i < job->cnt; i++)
		if (!compare_keys(sorted[i - 1], sorted[i]))
			sorted[i - 1]->has_twin = sorted[i]->has_twin = sorted[i]->is_repeat = true;
	free((void *)sorted);
}

struct call admin_fields(const struct admin_job *job, const struct admin_item *item)
{
	struct call q = job->r->q;

	q.in.pos = item->pos;
	return q;
}

/* ---- Running ---- */

static struct admin_item *next_item(struct admin_job *job)
{
	struct admin_item *item;

	if (list_is_empty(&job->retries))
		return job->next < job->cnt ? &job->items[job->next++] : NULL;
	item = LIST_ENTRY(job->retries.next, struct admin_item, link);
	list_remove(&item->link);
	return item;
}

static void step(struct request *r)
{
	struct admin_job *job = r->state;
	struct admin_item *item = NULL;

	job->step_cost = 0;
	for (unsigned cnt = 0;
	     cnt < STEP_ITEMS && job->step_cost < STEP_COST && r->wait_cnt <= STEP_COMMANDS;
	     cnt++) {
		item = next_item(job);
		if (!item)
			break;
		job->step_cost += item->len;
		if (!item->error)
			job->ops->run(job, item);
	}
	if (item || request_is_waiting(r))
		request_then(r, step);
	else
		job->ops->respond(job);
}

void admin_start(struct admin_job *job)
{
	if (!job->r->q.in.err)
		step(job->r);
}

bool admin_fail(struct admin_item *item, int error, const char *fmt, ...)
{
	char text[SENTENCE_MAX], message[SENTENCE_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	/* Names come from the client, and the response must be valid UTF-8. */
	sentence_refuse(message, "%s", text);
	free(item->message);
	item->message = strdup(message);
	item->error = error;
	return false;
}

void admin_out_result(struct call *q, const struct admin_item *item)
{
	out_error(q, item->error);
	out_str(q, item->message);
}

/* ---- Topics and brokers ---- */

bool admin_permits(struct admin_job *job, struct admin_item *item, const struct acl_object *on,
		   enum acl_op op, unsigned want)
{
	struct be_why why;

	if (!host_check_client(job->r->host, &job->r->who, on, op, want, &why))
		return true;
	return admin_fail(item,
			  on->type == ACL_CLUSTER ? ERROR_CLUSTER_AUTHORIZATION_FAILED
						  : ERROR_TOPIC_AUTHORIZATION_FAILED,
			  "%s", why.text);
}

int admin_authorize(const struct request *r, enum acl_op op, struct be_why *why)
{
	struct acl_object cluster = host_cluster_object(r->host);

	return host_check_client(r->host, &r->who, &cluster, op, MAY_OWN, why)
		       ? ERROR_CLUSTER_AUTHORIZATION_FAILED
		       : ERROR_NONE;
}

const struct metadata_topic *admin_find_topic(struct admin_job *job, struct admin_item *item)
{
	const struct metadata *md = host_metadata(job->r->host);
	const struct metadata_topic *t = NULL;
	char name[TOPIC_TEXT_LEN];

	if (!item->key.name.text)
		t = metadata_live_topic(md, item->key.id);
	else if (topic_name_of(item->key.name, name))
		t = metadata_find_topic(md, name);
	if (!t)
		admin_fail(item,
			   item->key.name.text ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
					       : ERROR_UNKNOWN_TOPIC_ID,
			   "the topic does not exist");
	return t;
}

const struct metadata_topic *admin_own_topic(struct admin_job *job, struct admin_item *item,
					     enum acl_op op)
{
	const struct metadata_topic *t = admin_find_topic(job, item);

	if (!t)
		return NULL;
	if (t->is_internal)
		admin_fail(item, ERROR_TOPIC_AUTHORIZATION_FAILED,
			   "this topic is internal; only the broker can change it");
	else
		admin_permits(job, item, ACL_OBJECT(ACL_TOPIC, t), op,
			      op == ACL_DELETE ? MAY_OWN : MAY_OWN | MAY_WRITE | MAY_SEARCH);
	return item->error ? NULL : t;
}

bool admin_in_nodes(struct admin_job *job, struct admin_item *item, struct call *q,
		    uint32_t ret[FACTOR_MAX], unsigned *ret_cnt)
{
	const struct host *host = job->r->host;
	int32_t cnt = in_cnt(q);

	if (cnt < 1 || cnt > (int32_t)FACTOR_MAX)
		return admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
				  "a partition must have 1 to %u replicas", FACTOR_MAX);
	memset(ret, 0, FACTOR_MAX * sizeof(*ret));
	for (int32_t i = 0; i < cnt; i++) {
		int32_t id = in_i32(q);

		ret[i] = id == job->self ? host->options->node : (uint32_t)id;
		if (id <= 0 || (!host->cluster && ret[i] != host->options->node))
			return admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
					  "there is no broker %d", id);
		if (!host->cluster && i)
			return admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
					  "broker %d is listed twice", id);
	}
	*ret_cnt = (unsigned)cnt;
	return true;
}

/* ---- Commands ---- */

int admin_access_error(int err)
{
	if (err == -EOPNOTSUPP)
		return ERROR_UNSUPPORTED_VERSION;
	if (err == -ENOSPC || err == -EMSGSIZE || err == -EROFS)
		return ERROR_POLICY_VIOLATION;
	return err == -EINVAL ? ERROR_INVALID_REQUEST : request_change_error(err);
}

bool admin_check(struct admin_job *job, struct admin_item *item, struct metadata_cmd *cmd,
		 int error)
{
	struct host *host = job->r->host;
	char message[SENTENCE_MAX] = "", subject[TOPIC_NAME_MAX + 1];
	int err;

	if (host_new_schema(host, cmd, subject)) {
		struct acl_object on;
		unsigned want =
			host_schema_needs(host, host_confines(host, &job->r->who), subject, &on);

		if (!admin_permits(job, item, &on, ACL_READ, want))
			return false;
	}
	err = host->ops->check(host, cmd, message);
	if (err == -EDQUOT || (err == -ENOSPC && cmd->kind == METADATA_CREATE_SET))
		error = ERROR_POLICY_VIOLATION;
	return !err || admin_fail(item, error, "%s", message);
}

static int error_of_access(int err)
{
	return err == -ENOENT	    ? ERROR_RESOURCE_NOT_FOUND
	       : err == -EPERM	    ? ERROR_CLUSTER_AUTHORIZATION_FAILED
	       : err == -EOPNOTSUPP ? ERROR_UNSUPPORTED_VERSION
	       : err == -EEXIST || err == -ENOSPC || err == -EROFS ? ERROR_POLICY_VIOLATION
								   : ERROR_NONE;
}

/* The command has passed admin_check(), so the state has changed since, or the log has failed. */
static void take_error(struct admin_item *item, int err, const char *message)
{
	int error = request_change_error(err);

	if (item->error_of)
		error = item->error_of(err);
	else if (item->is_access && error_of_access(err))
		error = error_of_access(err);
	else if (err == -EINVAL || err == -EPERM || err == -EBUSY)
		error = item->invalid_error;
	else if (err == -EDQUOT)
		error = ERROR_POLICY_VIOLATION;
	else if (err == -ESTALE || err == -ENOMEM)
		error = ERROR_REQUEST_TIMED_OUT;
	item->job->has_timed_out |= err == -EHOSTUNREACH;
	admin_fail(item, error, "%s", *message ? message : log_errno_name(err));
}

static void on_applied(struct completion *token, int err, const struct be_why *why)
{
	struct admin_item *item = CONTAINER_OF(token, struct admin_item, done);

	/* An item of admin_control() has written its `detail`, so it must not run again. */
	if ((err == -EAGAIN && !item->error_of) || (err == -ESTALE && item->is_election))
		list_put(&item->job->retries, &item->link);
	else if (err)
		take_error(item, err, why ? why->text : "");
	request_resume(item->job->r);
}

static bool prepare(struct admin_job *job, struct admin_item *item, int error)
{
	/* Otherwise every step would wait for request.timeout.ms again. */
	if (job->has_timed_out)
		return admin_fail(item, ERROR_REQUEST_TIMED_OUT, "no controller is responding");
	list_init(&item->link);
	item->done.done = on_applied;
	item->invalid_error = error;
	job->r->is_changing = true;
	return true;
}

void admin_propose(struct admin_job *job, struct admin_item *item, struct metadata_cmd *cmd,
		   int error)
{
	struct be_why why = { 0 };
	int err;

	cmd->actor = metadata_actor_of(job->r->who.uid);
	if (!admin_check(job, item, cmd, error) || job->validate_only || !prepare(job, item, error))
		return;
	item->is_election = cmd->kind == METADATA_ELECT;
	err = request_count(job->r, host_propose(job->r->host, cmd, &item->done, &why));
	if (err != -EINPROGRESS)
		take_error(item, err, why.text);
}

void admin_propose_access(struct admin_job *job, struct admin_item *item,
			  const struct access_draft *d)
{
	struct be_why why = { 0 };
	int err;

	if (!prepare(job, item, ERROR_INVALID_REQUEST))
		return;
	item->is_access = true;
	err = request_count(job->r, access_propose(d, &item->done, &why));
	if (err && err != -EINPROGRESS)
		take_error(item, err, why.text);
}

void admin_control(struct admin_job *job, struct admin_item *item, const char *line,
		   int (*error_of)(int err))
{
	struct request *r = job->r;
	struct be_why why = { 0 };
	int err;

	if (!prepare(job, item, ERROR_INVALID_REQUEST))
		return;
	item->error_of = error_of;
	err = request_count(
		r, r->host->ops->control(&r->read, r->host, &r->who, line, &item->done, &why));
	if (err && err != -EINPROGRESS)
		take_error(item, err, why.text);
}
