/*
 * DescribeTransactions and ListTransactions.
 *
 * A client sends ListTransactions to every gateway and concatenates the results. Each gateway
 * therefore asks the coordinators for the whole list, and keeps the IDs for which FindCoordinator
 * names it. If a coordinator is unavailable, the client gets an error instead of a short list.
 */
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/transactions/transactions_describe.h"
#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"
#include "daemon/kafka/offsets_watch.h"
#include "daemon/kafka/transact.h"
#include "daemon/kafka/transact_job.h"
#include "lib/base/pattern.h"
#include "lib/base/sort.h"
#include "lib/protocol/place.h"

#include <errno.h>
#include <stdlib.h>

static void out_id(struct call *q, const struct txn_description *d)
{
	out_text(q, (struct word){ d->id, d->id_len });
}

/* Reads the length of an array of IDs or filters. */
static int32_t in_limited_cnt(struct call *q)
{
	int32_t cnt = in_cnt(q);

	if (cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	return q->in.err ? 0 : MAX(cnt, 0);
}

/* ---- DescribeTransactions ---- */

struct describe_job {
	struct transact_job job;
	uint32_t shard_cnt;			/* when the request was decoded */
	uint64_t shards[GROUP_SHARDS_MAX / 64]; /* a bit for each shard that has one of its IDs */
};

static uint32_t shard_of(const struct request *r, struct word id)
{
	char name[TOPIC_NAME_MAX + 1];

	txn_name_of(id.text ? id : word_of(""), name);
	return transactions_shard_of(r->host, name);
}

static void out_targets(struct request *r, const char *name)
{
	const struct transact_job *job = r->state;
	struct buf all = { 0 };
	struct txn_target *v;
	struct call *q = &r->q;
	int32_t topic_cnt = 0;
	size_t cnt = 0;

	transactions_targets(job->all, name, &all);
	if (buf_err(&all))
		q->in.err = -ENOMEM;
	v = (struct txn_target *)(void *)all.data;
	for (size_t i = 0; i < all.len / sizeof(*v); i++) {
		if (!request_may(r, v[i].topic, ACL_DESCRIBE, 0))
			continue;
		topic_cnt += !cnt || v[cnt - 1].topic != v[i].topic;
		v[cnt++] = v[i];
	}
	out_cnt(q, topic_cnt);
	for (size_t i = 0, end = 0; i < cnt;) {
		while (end < cnt && v[end].topic == v[i].topic)
			end++;
		out_str(q, v[i].topic->name);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++)
			out_i32(q, (int32_t)v[i].partition);
		out_tags(q);
	}
	buf_fini(&all);
}

static int find(struct request *r, struct word id, char name[TOPIC_NAME_MAX + 1],
		struct txn_description *ret)
{
	const struct transact_job *job = r->state;
	int err;

	if (!id.len)
		return ERROR_INVALID_REQUEST;
	txn_name_of(id, name);
	err = transactions_describe(job->all, name, &r->who, true, ret);
	return err == -ENOENT ? ERROR_TRANSACTIONAL_ID_NOT_FOUND : transact_error(r, err);
}

/* Writes the whole response. If `error` is set, every ID gets it. */
static void out_transactions(struct request *r, int error)
{
	struct describe_job *job = r->state;
	struct call *q = &r->q;
	int32_t cnt = in_limited_cnt(q);

	out_i32(q, 0); /* throttle time */
	out_cnt(q, cnt);
	for (; cnt > 0 && !q->in.err; cnt--) {
		struct txn_description d = { .state = "" };
		char name[TOPIC_NAME_MAX + 1];
		struct word id = in_text(q);
		int result = error ? error : find(r, id, name, &d);
		uint32_t shard = shard_of(r, id);

		job->shards[shard / 64] |= 1ULL << shard % 64;
		out_error(q, result);
		out_text(q, id.text ? id : (struct word){ "", 0 });
		if (d.has_offsets && word_is(q->client_id, OFFSETS_PROBE_CLIENT))
			d.state = OFFSETS_PROBE_STATE;
		out_str(q, d.state);
		out_i32(q, d.timeout_ms);
		out_i64(q, d.started_ms);
		out_i64(q, d.producer);
		out_i16(q, d.epoch);
		if (result)
			out_cnt(q, 0);
		else
			out_targets(r, name);
		out_tags(q);
		transact_limit_response(r);
	}
	out_tags(q);
}

static int run_describe(struct request *r, struct transact_job *job)
{
	out_transactions(r, ERROR_NONE);
	return transact_save_response(r, job);
}

static void respond_describe(struct request *r, struct transact_job *job)
{
	if (job->err)
		out_transactions(r, ERROR_COORDINATOR_NOT_AVAILABLE);
	else
		buf_put(r->q.out, job->saved.data, job->saved.len);
}

/* Reads one transaction of a response. Returns its encoded bytes. */
static struct word in_transaction(struct call *q, struct word *ret_id)
{
	size_t from = q->in.pos;

	in_i16(q); /* the error */
	*ret_id = in_text(q);
	in_text(q); /* the state, timeout, start time and producer */
	in_i32(q);
	in_i64(q);
	in_i64(q);
	in_i16(q);
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		in_text(q);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			in_i32(q);
		in_tags(q);
	}
	in_tags(q);
	return (struct word){ (const char *)q->in.data + from, q->in.pos - from };
}

/* Each shard responds about all IDs, but knows only its own. */
static bool merge_describe(struct request *r, struct transact_job *job, struct call *earlier,
			   struct call *last)
{
	int32_t cnt;

	in_i32(earlier); /* throttle time */
	out_i32(&r->q, in_i32(last));
	in_cnt(earlier);
	cnt = in_cnt(last);
	out_cnt(&r->q, cnt);
	for (; cnt > 0 && !earlier->in.err && !last->in.err; cnt--) {
		struct word id, entry = in_transaction(earlier, &id),
				own = in_transaction(last, &id);

		if (shard_of(r, id) == job->shard)
			entry = own;
		buf_put(r->q.out, entry.text, entry.len);
	}
	out_tags(&r->q);
	if (earlier->in.err || last->in.err)
		r->q.in.err = -EBADMSG;
	return true;
}

static bool has_id_in(const struct request *r, uint32_t shard)
{
	const struct describe_job *job = r->state;

	return job->shard_cnt != coordinator_shard_cnt(r->host->groups) ||
	       job->shards[shard / 64] >> shard % 64 & 1;
}

void transact_describe(struct request *r)
{
	static const struct transact_ops ops = { .run = run_describe,
						 .respond = respond_describe,
						 .merge = merge_describe,
						 .needs = has_id_in };
	struct describe_job *job = transact_job_new(r, sizeof(*job), &ops);

	if (!job)
		return;
	job->shard_cnt = coordinator_shard_cnt(r->host->groups);
	out_transactions(r, ERROR_COORDINATOR_NOT_AVAILABLE);
	transact_start(r);
}

/* ---- ListTransactions ---- */

static const char *const states[] = { "Empty",	      "Ongoing",	  "PrepareCommit",
				      "PrepareAbort", "CompleteCommit",	  "CompleteAbort",
				      "Dead",	      "PrepareEpochFence" };

struct list_job {
	struct transact_job job;
	bool has_states;
	unsigned states;    /* one bit for each element of states[] */
	struct buf unknown; /* the unknown state filters, encoded */
	int32_t unknown_cnt;
	int64_t *producers; /* owned; sorted */
	size_t producer_cnt;
	int64_t duration_ms;
	struct pattern *pattern; /* owned; NULL: any ID */
};

/* Returns 0 for an unknown state. */
static unsigned state_bit(struct word name)
{
	for (unsigned i = 0; i < ARRAY_CNT(states); i++)
		if (word_is(name, states[i]))
			return 1U << i;
	return 0;
}

static void in_states(struct call *q, struct list_job *l)
{
	struct call unknown = { .is_flexible = true, .out = &l->unknown };

	for (int32_t cnt = in_limited_cnt(q); cnt > 0; cnt--) {
		struct word name = in_text(q);
		unsigned bit = state_bit(name);

		l->states |= bit;
		l->unknown_cnt += !bit;
		l->has_states = true;
		if (!bit)
			out_text(&unknown, name.text ? name : (struct word){ "", 0 });
	}
	if (buf_err(&l->unknown))
		q->in.err = -ENOMEM;
}

static void in_producers(struct call *q, struct list_job *l)
{
	size_t cnt = (size_t)in_limited_cnt(q);

	l->producers = calloc(cnt + 1, sizeof(*l->producers));
	if (!l->producers) {
		q->in.err = -ENOMEM;
		return;
	}
	while (l->producer_cnt < cnt)
		l->producers[l->producer_cnt++] = in_i64(q);
	qsort(l->producers, cnt, sizeof(*l->producers), order_i64);
}

/* Returns false if the pattern is invalid. */
static bool in_pattern(struct call *q, struct list_job *l)
{
	char text[GROUP_PATTERN_MAX + 1], sentence[SENTENCE_MAX];
	struct word w = in_text(q);
	int err;

	if (!w.len)
		return true;
	if (w.len >= sizeof(text) || memchr(w.text, 0, w.len))
		return false;
	memcpy(text, w.text, w.len);
	text[w.len] = '\0';
	err = pattern_compile(text, &l->pattern, sentence);
	if (err == -ENOMEM)
		q->in.err = err;
	return !err;
}

static bool is_selected(const struct list_job *l, const struct txn_description *d, int64_t now_ms)
{
	if (l->has_states && !(l->states & state_bit((struct word){ d->state, strlen(d->state) })))
		return false;
	if (l->producer_cnt &&
	    !bsearch(&d->producer, l->producers, l->producer_cnt, sizeof(*l->producers), order_i64))
		return false;
	if (l->duration_ms >= 0 && now_ms - d->started_ms <= l->duration_ms)
		return false;
	return !l->pattern || pattern_is_match(l->pattern, d->id);
}

/* Writes the whole response. `entries` are cnt encoded transactions. */
static void out_list(struct request *r, int error, int32_t cnt, const struct buf *entries)
{
	const struct list_job *l = r->state;
	struct call *q = &r->q;

	request_rewind(r);
	out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_cnt(q, l->unknown_cnt);
	buf_put(q->out, l->unknown.data, l->unknown.len);
	out_cnt(q, cnt);
	buf_put(q->out, entries->data, entries->len);
	out_tags(q);
	if (buf_err(entries))
		q->in.err = -ENOMEM;
	transact_limit_response(r);
}

static int run_list(struct request *r, struct transact_job *job)
{
	const struct transactions *all = job->all;
	struct buf entries = { 0 };
	struct call e = { .is_flexible = true, .out = &entries };
	const char *name;
	int32_t cnt = 0;

	for (uint32_t i = 0; (name = transactions_name_at(all, i)); i++) {
		struct txn_description d;

		if (transactions_describe(all, name, &r->who, false, &d) ||
		    !is_selected(r->state, &d, r->host->now_ms))
			continue;
		out_id(&e, &d);
		out_i64(&e, d.producer);
		out_str(&e, d.state);
		out_tags(&e);
		cnt++;
	}
	out_list(r, ERROR_NONE, cnt, &entries);
	buf_fini(&entries);
	return transact_save_response(r, job);
}

/* The Java client retries only after this error. */
static void respond_list(struct request *r, struct transact_job *job)
{
	if (job->err)
		out_list(r, ERROR_COORDINATOR_LOAD_IN_PROGRESS, 0, &(struct buf){ 0 });
	else
		buf_put(r->q.out, job->saved.data, job->saved.len);
}

/* Reads a response up to its transactions, and returns its error code. */
static int in_list_head(struct call *list)
{
	int error;

	in_i32(list); /* throttle time */
	error = in_i16(list);
	for (int32_t left = in_cnt(list); left > 0; left--)
		in_text(list); /* an unknown state */
	return error;
}

/* Copies the transactions of a response, without its empty set of tagged fields. */
static int32_t take_entries(struct call *list, struct buf *out)
{
	int32_t cnt = in_cnt(list);

	if (cnt > 0 && cur_left(&list->in))
		buf_put(out, list->in.data + list->in.pos, cur_left(&list->in) - 1);
	return cnt;
}

static bool merge_list(struct request *r, struct transact_job *job, struct call *earlier,
		       struct call *last)
{
	struct buf entries = { 0 };
	int error = in_list_head(earlier);
	int32_t cnt = 0;

	if (!error)
		error = in_list_head(last);
	if (!error) {
		cnt = take_entries(earlier, &entries);
		cnt += take_entries(last, &entries);
	}
	out_list(r, error, cnt, &entries);
	buf_fini(&entries);
	return !error;
}

/* The same choice as the gateway makes for FindCoordinator. */
static bool is_own(const struct gateways *all, struct word id)
{
	uint64_t own = place_weight(id, all->self);

	for (const struct gateway *g = all->v; g < all->v + all->cnt; g++)
		if (g->place.len && !g->is_down && place_weight(id, g->id) > own)
			return false;
	return true;
}

static void keep_own(struct request *r)
{
	struct call list = transact_take_response(r, r->state);
	struct buf entries = { 0 };
	struct gateways all;
	int32_t cnt = 0;
	int error;

	if (r->q.in.err || !describe_get_gateways(r, &all))
		return;
	error = in_list_head(&list);
	for (int32_t left = in_cnt(&list); left > 0 && !list.in.err; left--) {
		size_t from = list.in.pos;
		struct word id = in_text(&list);

		in_i64(&list);
		in_text(&list);
		in_tags(&list);
		if (list.in.err || !is_own(&all, id))
			continue;
		buf_put(&entries, list.in.data + from, list.in.pos - from);
		cnt++;
	}
	r->q.in.err = list.in.err;
	out_list(r, error, cnt, &entries);
	buf_fini(&entries);
	gateways_fini(&all);
}

static void fini_list(struct request *r, struct transact_job *job)
{
	struct list_job *l = CONTAINER_OF(job, struct list_job, job);

	buf_fini(&l->unknown);
	free(l->producers);
	pattern_free(l->pattern);
}

void transact_list(struct request *r)
{
	static const struct transact_ops ops = {
		.run = run_list, .respond = respond_list, .fini = fini_list, .merge = merge_list
	};
	struct list_job *l = transact_job_new(r, sizeof(*l), &ops);
	struct call *q = &r->q;

	if (!l)
		return;
	l->job.amend = keep_own;
	in_states(q, l);
	in_producers(q, l);
	l->duration_ms = q->version >= 1 ? in_i64(q) : -1;
	if (q->version < 2 || in_pattern(q, l))
		transact_start(r);
	else
		out_list(r, ERROR_INVALID_REGULAR_EXPRESSION, 0, &(struct buf){ 0 });
}
