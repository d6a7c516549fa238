#include "daemon/kafka/groups/group_job.h"

#include "daemon/kafka/gateways.h"
#include "daemon/kafka/share/share_items.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Leaves room in a frame for the rest of the response. */
#define RESULT_MAX (SOCKET_FRAME_MAX - MIB)

static void route(struct request *r);

void group_job_free(struct request *r)
{
	struct group_job *j = r->state;

	forward_fini(&j->forward);
	list_remove(&j->waiter.link);
	state_turn_fini(&j->turn);
	buf_fini(&j->query.request);
	buf_fini(&j->query.response);
	buf_fini(&j->found);
	share_calls_free(j);
	share_lease_leave(j);
	caller_fini(&j->known);
	timer_cancel(&j->alarm);
	free(j);
}

static void on_alarm(struct timer *t)
{
	group_job_wake(CONTAINER_OF(t, struct group_job, alarm));
}

void group_job_sleep(struct group_job *j, int64_t due_ms)
{
	struct host *host = j->r->host;

	PRE(!j->is_asleep);
	if (j->is_hurried || due_ms <= host->mono_us / 1000)
		return;
	j->is_asleep = true;
	j->alarm.fire = on_alarm;
	timer_arm(&host->timers, &j->alarm, due_ms);
	request_suspend(j->r);
}

void group_job_wake(struct group_job *j)
{
	if (!j->is_asleep)
		return;
	j->is_asleep = false;
	timer_cancel(&j->alarm);
	request_resume(j->r);
}

/* ---- The steps of an item ---- */

/* Other requests are harmless to repeat, so a reload passes them on to the next process. */
static bool changes_offsets(int16_t key)
{
	return key == API_OFFSET_COMMIT || key == API_OFFSET_DELETE || key == API_DELETE_GROUPS ||
	       key == API_ALTER_SHARE_GROUP_OFFSETS || key == API_DELETE_SHARE_GROUP_OFFSETS;
}

static void call_serve(struct group_job *j)
{
	/* group_job_open() names the group. */
	WORK_ON(OF_GROUPS, j->open_name);

	*j->open_name = '\0';
	j->q.in.pos = j->item_pos;
	j->group = NULL;
	j->roster = NULL;
	j->is_waiting = false;
	buf_reset(j->q.out);
	state_turn_begin(&j->turn, j->r);
	j->serve(j);
	state_turn_end(&j->turn, j->r);
}

static void finish(struct group_job *j)
{
	j->r->q.in.err = j->q.in.err ?: buf_err(j->q.out);
	if (!j->r->q.in.err)
		j->done(j);
}

static void fail(struct group_job *j, int error)
{
	j->error = error;
	call_serve(j);
	finish(j);
}

static void time_out(struct group_job *j)
{
	int16_t key = j->q.key;
	bool is_unknown = key == API_OFFSET_COMMIT ||
			  (api_is_about_shares(key) && key != API_DESCRIBE_SHARE_GROUP_OFFSETS);

	fail(j, is_unknown ? ERROR_REQUEST_TIMED_OUT : ERROR_COORDINATOR_NOT_AVAILABLE);
}

/* -1 unless this broker is the item's coordinator. */
static int64_t term_of(const struct group_job *j)
{
	const struct host *host = j->r->host;

	if (!host->groups || !forward_is_current(host, j->tag))
		return -1;
	return coordinator_term(host->groups, j->shard);
}

static void turn_away(struct group_job *j)
{
	struct forward_origin *origin = forward_origin(j->r);

	if (origin)
		origin->verdict = FORWARDED_ELSEWHERE;
	else
		request_then(j->r, route);
}

static void on_confirmed(struct request *r)
{
	struct group_job *j = r->state;

	if (term_of(j) != j->term)
		turn_away(j);
	else if (r->err || !coordinator_redeem(r->host->groups, &j->receipt))
		time_out(j);
	else
		finish(j);
}

bool group_job_is_full(const struct group_job *j)
{
	return j->q.out->len > (forward_origin(j->r) ? FORWARD_BYTES_MAX - KIB : RESULT_MAX);
}

static void reject_large_result(struct group_job *j)
{
	char path[TOPIC_TEXT_LEN + 8];

	snprintf(path, sizeof(path), "groups/%s", j->name);
	j->r->host->ops->note(j->r->host, -EMSGSIZE, j->r->who.uid, path,
			      "the response to a Kafka client is too large; request fewer "
			      "partitions at a time, or commit shorter metadata");
	fail(j, ERROR_MESSAGE_TOO_LARGE);
}

static void run(struct request *r)
{
	struct group_job *j = r->state;
	int err = 0;

	if (!j->stays && term_of(j) != j->term) {
		turn_away(j);
		return;
	}
	call_serve(j);
	if (j->is_waiting && !j->q.in.err) {
		request_then(r, run);
		return;
	}
	if (j->q.key == API_OFFSET_FETCH && group_job_is_full(j)) {
		reject_large_result(j);
		return;
	}
	if (j->group && !j->stays)
		err = request_count(r,
				    coordinator_confirm(r->host->groups, j->group, j->has_offsets,
							request_token(r), &j->receipt));
	if (err == -EINPROGRESS)
		request_then(r, on_confirmed);
	else if (err)
		time_out(j);
	else
		finish(j);
}

/* Repeats the check that has failed at the coordinator, so that this node's `errors` has it too. */
static void take_answer(struct group_job *j)
{
	struct buf *out = &j->query.response;
	const uint8_t *denial;

	if (out->len < sizeof(j->denial)) {
		time_out(j);
		return;
	}
	out->len -= sizeof(j->denial);
	denial = out->data + out->len;
	if (denial[0] >= ACL_ALL && denial[0] < ACL_OP_END && j->r->host->groups)
		group_job_permits(j, coordinator_find(j->r->host->groups, j->name),
				  (enum acl_op)denial[0], denial[1]);
	finish(j);
}

static void on_forwarded(struct request *r)
{
	struct group_job *j = r->state;

	j->attempt_cnt += j->forward.send_cnt;
	if (j->forward.result == FORWARD_ANSWERED)
		take_answer(j);
	else if (j->forward.result == FORWARD_LOCAL)
		route(r);
	else
		time_out(j);
}

static void route(struct request *r)
{
	struct group_job *j = r->state;

	j->shard = j->hash % coordinator_shard_cnt(r->host->groups);
	j->tag = forward_tag(r->host, j->shard);
	j->term = term_of(j);
	j->has_begun = j->has_created = j->has_offsets = false;
	j->is_away = j->term < 0 && r->host->groups && j->stays;
	j->error = r->err = 0;
	share_calls_free(j);
	share_lease_leave(j);
	/* A client that has left may have sent a later request on another connection. */
	if (!r->connection || (j->term < 0 && !j->is_away && !r->host->cluster)) {
		time_out(j);
	} else if (j->term >= 0 || j->is_away) {
		j->attempt_cnt++;
		run(r);
	} else if (j->query.request.len > FORWARD_BYTES_MAX) {
		fail(j, j->q.key == API_OFFSET_COMMIT ? ERROR_INVALID_COMMIT_OFFSET_SIZE
						      : ERROR_INVALID_REQUEST);
	} else {
		forward_ask_coordinator(&j->forward, r, j->tag, &j->query);
		request_then(r, on_forwarded);
	}
}

/* ---- Splitting requests ---- */

static uint64_t applied_index(const struct host *host)
{
	return metadata_applied_index(host_metadata(host));
}

/* Returns the index of the metadata that the sender had applied. */
static uint64_t open_item(struct group_job *j, struct word bytes)
{
	uint64_t index;

	j->q = j->r->q;
	j->q.out = &j->query.response;
	cur_init(&j->q.in, bytes.text, bytes.len);
	cur_get(&j->q.in, j->r->body_pos);
	index = (uint64_t)in_i64(&j->q);
	in_id(&j->q, j->nonce);
	j->flag = in_i8(&j->q);
	j->client_host = in_text(&j->q);
	j->place = in_text(&j->q);
	j->item_pos = j->q.in.pos;
	if (!j->client_host.text || !j->place.text)
		j->q.in.err = -EBADMSG;
	return index;
}

void group_job_send_to(struct group_job *j, uint32_t shard, struct word item, group_step *done)
{
	struct request *r = j->r;
	const struct connection *c = r->connection;
	struct call q = { .is_flexible = r->q.is_flexible, .out = &j->query.request };

	if (!c)
		r->q.in.err = -ENOTCONN;
	if (r->q.in.err)
		return;
	buf_reset(q.out);
	buf_put(q.out, r->bytes.text, r->body_pos);
	out_i64(&q, (int64_t)applied_index(r->host));
	buf_put(q.out, j->nonce, sizeof(j->nonce));
	out_i8(&q, j->flag ? 1 : 0);
	out_str(&q, c->peer);
	out_str(&q, *c->place ? c->place : c->address);
	buf_put(q.out, item.text, item.len);
	r->q.in.err = buf_err(q.out);
	if (r->q.in.err)
		return;
	open_item(j, word_of_buf(q.out));
	j->hash = shard;
	j->done = done;
	route(r);
}

void group_job_send(struct group_job *j, struct word group_id, struct word item, group_step *done)
{
	struct coordinator *c = j->r->host->groups;
	bool has_name = group_name_of(group_id, j->name);

	j->attempt_cnt = 0;
	j->is_deleting =
		j->r->q.key == API_DELETE_GROUPS && has_name && c && coordinator_find(c, j->name);
	group_job_send_to(j, has_name ? coordinator_route(c, j->name) : 0, item, done);
}

void group_job_put_result(struct group_job *j)
{
	struct request *r = j->r;

	buf_put(&r->response, j->q.out->data, j->q.out->len);
	if (forward_origin(r))
		buf_put(&r->response, j->denial, sizeof(j->denial));
	/* A small request can name one large group many times. */
	if (r->response.len > (forward_origin(r) ? FORWARD_BYTES_MAX : SOCKET_FRAME_MAX))
		r->q.in.err = -EMSGSIZE;
}

static void accept_item(struct group_job *j, struct forward_origin *origin)
{
	uint64_t index = open_item(j, j->r->bytes);

	j->tag = origin->tag;
	j->shard = forward_shard(j->tag);
	j->umask = origin->umask;
	j->term = term_of(j);
	j->done = group_job_put_result;
	/* The client may rely on a topic or a rule that the sender already knows. */
	if (j->term < 0 || index > applied_index(j->r->host))
		turn_away(j);
	/* A copy of a lease must not take back the records that the original has delivered. */
	else if (origin->is_overtaken || (origin->is_repeated && api_has_share_session(j->q.key)))
		origin->verdict = FORWARDED_OUTDATED;
	else
		run(j->r);
}

struct group_job *group_job_new(struct request *r, group_step *serve)
{
	struct group_job *j = malloc(sizeof(*j));

	request_keep(r);
	if (!j || r->q.in.err) {
		free(j);
		r->q.in.err = -ENOMEM;
		return NULL;
	}
	*j = (struct group_job){ .r = r, .serve = serve, .waiter.token = request_token(r) };
	list_init(&j->waiter.link);
	list_init(&j->call_list);
	r->state = j;
	r->on_free = group_job_free;
	r->is_changing = changes_offsets(r->q.key);
	if (forward_origin(r)) {
		accept_item(j, forward_origin(r));
		return NULL;
	}
	j->umask = request_umask(r);
	if (r->q.key == API_JOIN_GROUP ||
	    (r->q.key == API_CONSUMER_GROUP_HEARTBEAT && !r->q.version))
		r->q.in.err = disk_random(r->host->disk, j->nonce, sizeof(j->nonce));
	return j;
}

void group_job_one(struct request *r, group_step *serve)
{
	struct group_job *j = group_job_new(r, serve);
	struct word item = call_rest(&r->q);

	if (j)
		group_job_send(j, in_text(&r->q), item, group_job_put_result);
}

static void send_next(struct request *r);

/* A repeated deletion does not find the group that its first attempt has deleted. */
static void accept_repeated_deletion(struct group_job *j)
{
	struct call result = j->q;

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	in_text(&result);
	if (in_i16(&result) == ERROR_GROUP_ID_NOT_FOUND)
		memset(j->q.out->data + result.in.pos - sizeof(int16_t), 0, sizeof(int16_t));
}

static void on_item(struct group_job *j)
{
	if (j->is_deleting && j->attempt_cnt > 1)
		accept_repeated_deletion(j);
	group_job_put_result(j);
	request_then(j->r, send_next);
}

static void send_next(struct request *r)
{
	struct group_job *j = r->state;
	struct word item = call_rest(&r->q), id;

	if (j->left_cnt-- <= 0) {
		out_tags(&r->q);
		return;
	}
	id = in_text(&r->q);
	if (j->skip)
		j->skip(&r->q);
	item.len -= cur_left(&r->q.in);
	group_job_send(j, id, item, on_item);
}

void group_job_each(struct request *r, group_step *serve, void (*skip)(struct call *q),
		    bool has_flag)
{
	struct group_job *j = group_job_new(r, serve);
	struct call ahead;

	if (!j)
		return;
	j->skip = skip;
	j->left_cnt = in_cnt(&r->q);
	ahead = r->q;
	for (int32_t i = 0; i < j->left_cnt && !ahead.in.err; i++) {
		in_text(&ahead);
		if (skip)
			skip(&ahead);
	}
	j->flag = has_flag && in_i8(&ahead);
	r->q.in.err = j->left_cnt > (int32_t)REQUEST_PARTITIONS_MAX ? -EMSGSIZE : ahead.in.err;
	if (r->q.key != API_DESCRIBE_GROUPS || r->q.version >= 1)
		out_i32(&r->q, 0); /* throttle time */
	out_cnt(&r->q, MAX(j->left_cnt, 0));
	send_next(r);
}

/* ---- Serving items ---- */

int group_error(int err)
{
	/* No other error makes the clients of all group APIs stop retrying. */
	if (err == -EACCES || err == -EPERM || err == -EDQUOT)
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	return err ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_NONE;
}

int group_job_wait(struct group_job *j)
{
	j->is_waiting = true;
	return ERROR_WAIT;
}

int group_job_wait_for_roster(struct group_job *j)
{
	request_suspend(j->r);
	coordinator_await_roster(j->group, &j->waiter);
	return group_job_wait(j);
}

bool group_job_permits(struct group_job *j, const struct be_group *g, enum acl_op op, unsigned want)
{
	if (g ? request_permits(j->r, ACL_OBJECT(ACL_GROUP, g), op, want)
	      : request_permits(j->r, ACL_NEW(ACL_GROUP, j->name), op, 0))
		return true;
	j->denial[0] = (uint8_t)op;
	j->denial[1] = (uint8_t)want;
	return false;
}

int group_job_create(struct group_job *j)
{
	struct request *r = j->r;
	int err;

	if (j->has_created)
		return group_error(r->err ?: -ENOENT);
	if (!group_job_permits(j, NULL, ACL_CREATE, 0))
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	j->has_created = true;
	err = request_count(r, coordinator_create_as(r->host->groups, &r->who, j->name, j->umask,
						     request_token(r)));
	if (!err || err == -EINPROGRESS || err == -EEXIST)
		return group_job_wait(j);
	/* A bucket mount stays read-only, so its clients must not retry. */
	return group_error(err == -EROFS && !r->host->cluster ? -EPERM : err);
}

int group_job_open(struct group_job *j, struct word id, enum group_access access)
{
	bool is_use = access >= GROUP_TO_USE, has_name = group_name_of(id, j->name);
	enum acl_op op = is_use ? ACL_READ : ACL_DESCRIBE;
	struct request *r = j->r;
	struct be_group *g;

	j->id = id;
	if (j->q.in.err || !has_name)
		return ERROR_INVALID_GROUP_ID;
	if (j->error)
		return j->error;
	g = coordinator_find(r->host->groups, j->name);
	if (access != GROUP_TO_FIND &&
	    !group_job_permits(j, g, op, (is_use ? MAY_WRITE : MAY_READ) | MAY_SEARCH))
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	if (!g)
		return access == GROUP_TO_CREATE ? group_job_create(j) : ERROR_GROUP_ID_NOT_FOUND;
	memcpy(j->open_name, j->name, sizeof(j->name));
	if (!j->stays && coordinator_settle(r->host->groups, g))
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	j->group = g;
	j->roster = coordinator_roster(g);
	return ERROR_NONE;
}

int group_job_take_turn(struct group_job *j)
{
	/* A client that has left may have sent a later request on another connection. */
	if (j->turn.request && !j->r->connection && !forward_origin(j->r))
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	return state_turn_waits(&j->turn, j->r) ? group_job_wait(j) : ERROR_NONE;
}

int group_job_skip_turn(struct group_job *j)
{
	if (!state_is_overdrawn(j->r))
		return ERROR_NONE;
	j->r->host->limiter.throttled_cnt[QUOTA_STATE]++;
	return ERROR_COORDINATOR_LOAD_IN_PROGRESS;
}

void group_job_limit_growth(struct group_job *j)
{
	/* Each number in a list of partitions becomes a share. */
	size_t most = j->q.in.len / sizeof(int32_t) * sizeof(struct roster_share);

	if (!memory_may_grow(&j->r->host->memory, j->group->uid, most))
		j->roster->ceiling = MAX(j->roster->bytes, 1U);
}

int group_job_settle(struct group_job *j, int error)
{
	struct be_why why;

	if (j->roster->ceiling && error == ERROR_NO_MEMORY)
		host_refuse_state(j->r->host, j->group->uid, "groups", &why);
	j->roster->ceiling = 0;
	return group_error(coordinator_settle(j->r->host->groups, j->group)) ?: error;
}

void group_job_label(struct group_job *j, bool is_consumer, struct word protocol_type)
{
	struct group_label label = { .is_consumer = is_consumer, .protocol_type = protocol_type };

	if (!word_is(j->id, j->name))
		label.id = j->id;
	(void)!coordinator_set_label(j->r->host->groups, j->group, &label);
}

struct roster_request group_job_request(const struct group_job *j)
{
	const struct host *host = j->r->host;

	return (struct roster_request){
		.now_ms = host->mono_us / 1000,
		.who = &j->r->who,
		.text[MEMBER_CLIENT_ID] = j->q.client_id.text ? j->q.client_id : word_of(""),
		.text[MEMBER_HOST] = j->client_host,
		.rebalance_ms = -1,
		.strategy = -1,
		.max_size[ROSTER_CLASSIC] = host->options->config.classic_max_size,
		.max_size[ROSTER_CONSUMER] = host->options->config.consumer_max_size,
		.max_size[ROSTER_SHARE] = host->options->config.share_max_size,
		.place = j->place,
		.delay_ms = host->options->config.initial_rebalance_delay_ms,
	};
}

struct word group_job_member_id(const struct group_job *j, char ret[MEMBER_ID_LEN])
{
	struct word client = j->q.client_id;

	snprintf(ret, MEMBER_ID_LEN, "%.*s-%016llx%016llx", (int)MIN(client.len, 200U),
		 client.text ?: "", (unsigned long long)le64_load(j->nonce),
		 (unsigned long long)le64_load(j->nonce + 8));
	return word_of(ret);
}

void out_all_partitions(struct group_job *j, struct word topics, unsigned by)
{
	struct buf shares = { 0 };

	for (const char *name; (name = topics_next(&topics));) {
		const struct be_topic *t = host_topic_find(j->r->host, name);

		for (uint32_t i = 0; t && i < t->part_cnt; i++)
			buf_put(&shares,
				&(struct group_share){
					.topic = t->name, .topic_id = t->id, .partition = i },
				sizeof(struct group_share));
	}
	out_shares(&j->q, &shares, by);
	buf_fini(&shares);
}
