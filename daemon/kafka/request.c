#include "daemon/kafka/request.h"

#include "daemon/kafka/connection.h"

#include <errno.h>
#include <stdlib.h>

/* The logs that one step opens, and the loads that it starts. The rest wait for its next run. */
#define OPENS_MAX 16U
#define LOADS_MAX 64U
/* The length prefix of a longer response would be negative, which is a signal to a gateway. */
#define RESPONSE_MAX ((size_t)INT32_MAX - SOCKET_FRAME_MAX)

/* ---- Steps ---- */

static void charge(struct request *r, size_t bytes)
{
	if (bytes == r->charged)
		return;
	if (r->connection) {
		stream_park(r->connection->stream, r->charged, bytes);
	} else {
		memory_charge(&r->host->memory, MEMORY_REQUESTS, r->who.uid, bytes);
		memory_release(&r->host->memory, MEMORY_REQUESTS, r->who.uid, r->charged);
	}
	r->charged = bytes;
}

static void request_free(struct request *r)
{
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed request is unlinked.
	if (r->on_free)
		r->on_free(r);
	charge(r, 0);
	list_remove(&r->all_link);
	list_remove(&r->run_link);
	list_remove(&r->wait_link);
	identity_fini(&r->who);
	buf_fini(&r->response);
	stream_inserts_fini(&r->inserts);
	buf_fini(&r->copy);
	free(r);
}

/* The last reference to a request is either its owner or a token. */
static void free_if_unused(struct request *r)
{
	if (r->is_finished && !r->owner && !r->wait_cnt)
		request_free(r);
}

static void schedule(struct request *r)
{
	if (!r->wait_cnt && r->next && list_is_empty(&r->run_link))
		list_put(&r->front->runnable, &r->run_link);
}

static void run(struct request *r, request_step *step)
{
	r->read = (struct read_ctx){ .may_block = r->must_block,
				     .since = r->read.since ?: parts_round(r->host->parts) };
	r->next = NULL;
	r->must_block = false;
	r->open_cnt = r->load_cnt = 0;
	/* A token that is completed during the step must not schedule the next one yet. */
	r->wait_cnt++;
	step(r);
	r->wait_cnt--;
	charge(r, r->copy.len + r->response.len);
	r->is_rejected = r->q.in.err || buf_err(&r->response) || r->response.len > RESPONSE_MAX;
	if (r->is_rejected)
		r->next = NULL;
	r->is_finished = !r->next;
	schedule(r);
}

static void on_token(struct completion *token, int err, const struct be_why *why)
{
	struct request *r = CONTAINER_OF(token, struct request, token);

	if (why && !r->err)
		r->why = *why;
	if (!r->err)
		r->err = err;
	request_resume(r);
}

static void handle(struct request *r)
{
	request_rewind(r);
	r->front->handlers[r->q.key == API_MIRROR_PEER ? API_KEY_CNT : r->q.key](r);
}

struct request *request_start(struct kafka_front *front, struct request_owner *owner,
			      struct connection *c, const struct identity *who, const void *data,
			      size_t len)
{
	struct request *r = calloc(1, sizeof(*r));
	const struct api *api;

	if (!r || identity_copy(who, &r->who)) {
		free(r);
		return NULL;
	}
	r->front = front;
	r->host = front->host;
	r->owner = owner;
	r->connection = c;
	r->started_ticks = stopwatch_ticks();
	if (c)
		r->allowance = c->allowance;
	r->bytes = (struct word){ data, len };
	r->token.done = on_token;
	r->q.out = &r->response;
	list_init(&r->link);
	list_init(&r->run_link);
	list_init(&r->wait_link);
	list_put(&front->requests, &r->all_link);
	socket_frame_begin(&r->response);
	api = api_begin(&r->q, data, len);
	r->body_pos = r->q.in.pos;
	r->header_len = r->response.len;
	if (api && api->is_brokers)
		run(r, handle);
	else
		r->is_finished = r->is_rejected = true;
	return r;
}

void request_release(struct request *r)
{
	size_t charged = r->charged;

	charge(r, 0);
	r->owner = NULL;
	r->connection = NULL;
	if (!r->is_finished)
		charge(r, charged);
	free_if_unused(r);
}

void request_cancel(struct request *r)
{
	PRE(r->owner);
	list_remove(&r->run_link);
	r->next = NULL;
	r->is_finished = true;
}

bool kafka_step(struct kafka_front *front)
{
	bool is_any_unfinished = false;
	size_t cnt = 0;

	/* A request that is runnable again afterwards waits for the next call. */
	LIST_FOREACH(pos, &front->runnable)
		cnt++;
	for (; cnt && !list_is_empty(&front->runnable); cnt--) {
		struct request *r = LIST_ENTRY(front->runnable.next, struct request, run_link);

		list_remove(&r->run_link);
		ASSERT(r->next && front->runnable.next != &r->run_link);
		run(r, r->next);
		r->err = 0;
		is_any_unfinished = is_any_unfinished || !r->is_finished;
		if (!r->owner)
			free_if_unused(r);
		else if (r->is_finished || r->is_submitted)
			r->owner->on_progress(r->owner, r);
	}
	return is_any_unfinished;
}

bool kafka_has_more(const struct kafka_front *front)
{
	return !list_is_empty(&front->runnable);
}

void requests_free(struct kafka_front *front)
{
	while (!list_is_empty(&front->requests))
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed request leaves the list.
		request_free(LIST_ENTRY(front->requests.next, struct request, all_link));
}

/* ---- Waiting ---- */

struct completion *request_token(struct request *r)
{
	return &r->token;
}

int request_count(struct request *r, int result)
{
	r->wait_cnt += result == -EINPROGRESS;
	return result;
}

bool request_is_waiting(const struct request *r)
{
	/* The running step counts too. */
	return r->wait_cnt > 1;
}

void request_then(struct request *r, request_step *next)
{
	r->next = next;
}

void request_suspend(struct request *r)
{
	r->wait_cnt++;
}

void request_resume(struct request *r)
{
	PRE(r->wait_cnt);
	r->wait_cnt--;
	schedule(r);
	free_if_unused(r);
}

void request_replace(struct request *r, struct buf *bytes)
{
	if (buf_err(bytes)) {
		r->q.in.err = -ENOMEM;
		buf_fini(bytes);
		return;
	}
	if (r->q.client_id.text)
		r->q.client_id.text =
			(const char *)bytes->data + (r->q.client_id.text - r->bytes.text);
	buf_fini(&r->copy);
	r->copy = *bytes;
	r->bytes = (struct word){ (const char *)r->copy.data, r->copy.len };
	r->q.in.data = r->copy.data;
	r->q.in.len = r->copy.len;
	r->q.in.pos = MIN(r->q.in.pos, r->q.in.len);
}

void request_keep(struct request *r)
{
	struct buf copy = { 0 };

	if (r->copy.len)
		return;
	buf_put(&copy, r->bytes.text, r->bytes.len);
	request_replace(r, &copy);
}

void request_rewind(struct request *r)
{
	r->q.in.pos = r->body_pos;
	r->response.len = r->header_len;
}

void request_set_client_id(struct request *r, struct word id)
{
	/* The client ID follows the API key, the version and the correlation ID. */
	const size_t id_pos = 8, rest_pos = id_pos + 2 + r->q.client_id.len;

	PRE(!r->copy.len && id.text && id.len <= INT16_MAX);
	buf_put(&r->copy, r->bytes.text, id_pos);
	out_text(&(struct call){ .out = &r->copy }, id);
	buf_put(&r->copy, r->bytes.text + rest_pos, r->bytes.len - rest_pos);
	if (buf_err(&r->copy)) {
		r->q.in.err = -ENOMEM;
		return;
	}
	r->body_pos += id.len - r->q.client_id.len;
	r->bytes = (struct word){ (const char *)r->copy.data, r->copy.len };
	r->q.client_id = (struct word){ r->bytes.text + id_pos + 2, id.len };
	cur_init(&r->q.in, r->bytes.text, r->bytes.len);
	request_rewind(r);
}

void request_restart(struct request *r)
{
	request_keep(r);
	request_then(r, handle);
}

void request_miss(struct request *r)
{
	if (r->load_cnt++ < LOADS_MAX &&
	    !request_count(r, part_fetch(&r->read, r->host->parts, &r->token)))
		r->must_block = true;
}

int request_open(struct request *r, struct be_partition *p, struct be_why *why)
{
	int err;

	if (!p->is_open && !part_is_remote(p) && r->open_cnt++ >= OPENS_MAX)
		return -EAGAIN;
	err = part_open(&r->read, p, why);
	if (err == -EAGAIN)
		request_miss(r);
	return err;
}

bool request_barrier(struct request *r, const struct be_partition *p)
{
	struct parts *parts = r->host->parts;

	if (r->is_sure || !part_needs_barrier(p))
		return false;
	/* One barrier covers the request's other topics too. */
	r->is_sure = true;
	if (request_count(r, parts_make_sure(parts, p->topic->internal ? p->topic : NULL, true,
					     &r->token)) != -EINPROGRESS)
		r->q.in.err = -ENOMEM;
	return true;
}

/* Whether the offset is past the end that this broker knows, or it knows none. */
static bool may_be_past_end(struct be_partition *p, int64_t offset)
{
	return offset > 0 && (!part_end_is(p, END_KNOWN) || offset > part_view(p)->end);
}

bool request_find_end(struct request *r, struct be_partition *p, int64_t offset)
{
	struct be_why why;

	return may_be_past_end(p, offset) && part_state(p) != PART_OFFLINE &&
	       (request_open(r, p, &why) == -EAGAIN || request_barrier(r, p));
}

/* If the end is in doubt, the offset counts as inside the log. Should it be lowered later, records
 * are delivered again, but none is skipped. */
bool is_past_end(struct be_partition *p, int64_t offset)
{
	return may_be_past_end(p, offset) && part_end_is(p, END_KNOWN) &&
	       part_end_is(p, END_COMPLETE);
}

/* ---- Topics ---- */

void in_topic_key(struct call *q, bool is_id, struct topic_key *ret)
{
	*ret = (struct topic_key){ 0 };
	if (is_id)
		in_id(q, ret->id);
	else
		ret->name = in_text(q);
	if (!is_id && !ret->name.text)
		ret->name.text = "";
}

void out_topic_key(struct call *q, bool is_id, const struct topic_key *key)
{
	if (is_id)
		buf_put(q->out, key->id, sizeof(key->id));
	else
		out_text(q, key->name);
}

bool request_may(const struct request *r, const struct be_topic *t, enum acl_op op, unsigned want)
{
	if (op == ACL_WRITE && t->internal)
		return false;
	if (!want)
		return request_may(r, t, op, MAY_READ) || request_may(r, t, op, MAY_WRITE);
	return host_allows(r->host, &r->who, ACL_OBJECT(ACL_TOPIC, t), op, want | MAY_SEARCH);
}

bool request_sees(const struct request *r, const struct metadata_topic *t)
{
	return !host_hides_topics(r->host, &r->who) ||
	       request_may(r, host_topic_by_id(r->host, t->id), ACL_DESCRIBE, 0);
}

uint16_t request_umask(const struct request *r)
{
	if (!r->connection)
		return 0077;
	return r->connection->umask | (host_confines(r->host, &r->who) ? 07 : 0);
}

bool request_permits(const struct request *r, const struct acl_object *on, enum acl_op op,
		     unsigned want)
{
	struct be_why why;

	return !host_check_client(r->host, &r->who, on, op, want, &why);
}

bool request_permits_cluster(const struct request *r, enum acl_op op, unsigned want)
{
	struct acl_object cluster = host_cluster_object(r->host);

	return request_permits(r, &cluster, op, want);
}

struct be_topic *request_find_topic(const struct request *r, struct word name)
{
	char text[TOPIC_TEXT_LEN];

	return topic_name_of(name, text) ? host_topic_find(r->host, text) : NULL;
}

int request_topic(const struct request *r, const struct topic_key *key, enum acl_op op,
		  unsigned want, struct be_topic **ret)
{
	char name[TOPIC_TEXT_LEN];
	struct be_topic *t;

	*ret = NULL;
	if (key->name.text && !topic_name_of(key->name, name))
		return ERROR_INVALID_TOPIC;
	t = key->name.text ? host_topic_find(r->host, name) : host_topic_by_id(r->host, key->id);
	if (!t && key->name.text && !request_permits(r, ACL_NEW(ACL_TOPIC, name), op, 0))
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	if (!t)
		return key->name.text ? ERROR_UNKNOWN_TOPIC_OR_PARTITION : ERROR_UNKNOWN_TOPIC_ID;
	if (!request_may(r, t, op, want)) {
		/* This only reports the denial. */
		request_permits(r, ACL_OBJECT(ACL_TOPIC, t), op, (want ?: MAY_READ) | MAY_SEARCH);
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	}
	*ret = t;
	return ERROR_NONE;
}

void request_walk(struct request *r, enum acl_op op, request_visit *visit, void *ctx)
{
	struct call *q = &r->q;
	int32_t topic_cnt = in_cnt(q);
	uint32_t total = 0;

	out_cnt(q, MAX(topic_cnt, 0));
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct topic_key key;
		struct be_topic *t;
		int32_t cnt;
		int error;

		in_topic_key(q, false, &key);
		error = request_topic(r, &key, op, MAY_READ, &t);
		cnt = in_cnt(q);
		total += (uint32_t)MAX(cnt, 1);
		if (total > REQUEST_PARTITIONS_MAX)
			q->in.err = -EMSGSIZE;
		out_topic_key(q, false, &key);
		out_cnt(q, MAX(cnt, 0));
		for (; cnt > 0 && !q->in.err; cnt--)
			visit(r, t, error, ctx);
		in_tags(q);
		out_tags(q);
	}
	out_tags(q);
}

struct be_partition *topic_partition(const struct be_topic *t, int32_t number)
{
	return number >= 0 && (uint32_t)number < t->part_cnt ? t->parts[number] : NULL;
}

bool request_is_cut_off(struct request *r, const struct be_partition *p)
{
	if (!r->host->ops->is_cut_off(r->host, p))
		return false;
	/* Such a client learns of the failure only if its connection closes. */
	if (r->is_silent && r->connection) {
		r->front->has_silent_rejection = true;
		stream_hang_up(r->connection->stream);
	}
	return true;
}

int32_t request_leader_epoch(const struct request *r, const struct be_partition *p)
{
	return part_is_replicated(p) ? part_leader_epoch(p) : parts_epoch(r->host->parts);
}

/* ---- Errors ---- */

int request_error(int err)
{
	/* Consumers retry after NOT_LEADER, but pass UNKNOWN on to the application. */
	return error_of_errno(err, ERROR_NOT_LEADER);
}

int request_change_error(int err)
{
	return err == -EIO ? ERROR_REQUEST_TIMED_OUT : error_of_errno(err, ERROR_REQUEST_TIMED_OUT);
}
