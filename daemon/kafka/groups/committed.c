/* OffsetFetch. */
#include "daemon/kafka/groups/group_job.h"

#include "lib/base/sort.h"
#include "lib/protocol/offset_list.h"

#include <stdlib.h>

struct fetch {
	struct roster_request w;
	struct offset_list list;
	struct buf pending; /* struct place, sorted; empty unless the client wants stable offsets */
};

struct place {
	const struct be_topic *topic;
	uint32_t partition;
};

static int by_place(const void *a, const void *b)
{
	const struct place *x = a, *y = b;

	if (x->topic != y->topic)
		return strcmp(x->topic->name, y->topic->name);
	return (x->partition > y->partition) - (x->partition < y->partition);
}

static void add_place(void *places, struct be_topic *t, uint32_t partition)
{
	buf_put(places, &(struct place){ t, partition }, sizeof(struct place));
}

/* Returns their number. */
static size_t sort_places(struct call *q, struct buf *places)
{
	q->in.err = q->in.err ?: places->err;
	buf_sort(places, sizeof(struct place), by_place);
	return places->len / sizeof(struct place);
}

static void in_fetch(struct call *q, struct fetch *f)
{
	if (q->version >= 9) {
		f->w.text[MEMBER_ID] = in_text(q);
		f->w.epoch = in_i32(q);
	}
	in_offset_list(q, &f->list);
	if (q->version >= 8)
		in_tags(q);
}

static void skip(struct call *q)
{
	struct fetch f;

	in_fetch(q, &f);
	offset_list_fini(&f.list);
}

/* at.topic is NULL if there is no such topic. */
static void out_partition(struct group_job *j, const struct fetch *f, struct place at, int error)
{
	const struct group_offset *o = NULL;
	struct call *q = &j->q;

	if (group_job_is_full(j))
		return;
	if (at.topic && f->pending.len &&
	    bsearch(&at, f->pending.data, f->pending.len / sizeof(at), sizeof(at), by_place))
		error = ERROR_UNSTABLE_OFFSET_COMMIT;
	if (!error && at.topic && j->roster)
		o = group_offset_find(j->roster->core, at.topic->id, at.partition);
	if (!group_offset_is_committed(o))
		o = NULL;
	out_i32(q, (int32_t)at.partition);
	out_i64(q, o ? o->negative_offset ?: o->offset : -1);
	if (q->version >= 5)
		out_i32(q, o && o->has_client_epoch ? o->client_epoch : -1);
	out_text(q, o ? (struct word){ o->metadata, o->metadata_len } : word_of(""));
	out_error(q, error);
	out_tags(q);
}

static void out_listed(struct group_job *j, const struct fetch *f, int error)
{
	const struct offset_list *l = &f->list;

	out_cnt(&j->q, (int32_t)l->topic_cnt);
	for (size_t i = 0; i < l->topic_cnt; i++) {
		const struct listed_topic *key = &l->topics[i];
		struct place at = { 0 };
		int topic_error = error;

		if (l->has_ids)
			at.topic = host_topic_by_id(j->r->host, key->id);
		else
			at.topic = request_find_topic(j->r, key->name);
		if (l->has_ids && !at.topic)
			topic_error = ERROR_UNKNOWN_TOPIC_ID;
		if (at.topic && !host_shows_offsets(j->r->host, &j->r->who, at.topic)) {
			topic_error = error ?: ERROR_TOPIC_AUTHORIZATION_FAILED;
			at.topic = NULL;
		}
		out_listed_topic(&j->q, l, key);
		out_cnt(&j->q, (int32_t)(key->end - key->first));
		for (size_t k = key->first; k < key->end; k++) {
			at.partition = (uint32_t)l->partitions[k].number;
			out_partition(j, f, at, topic_error);
		}
		out_tags(&j->q);
	}
}

static void out_all(struct group_job *j, const struct fetch *f)
{
	const struct group_offset *o;
	struct buf places = { 0 };
	const struct place *v;
	int32_t topic_cnt = 0;
	size_t cnt, end;

	for (uint32_t i = 0; j->roster && (o = group_offset_at(j->roster->core, i)); i++) {
		struct be_topic *t = host_topic_by_id(j->r->host, o->topic_id);

		if (t && group_offset_is_committed(o) &&
		    host_shows_offsets(j->r->host, &j->r->who, t))
			add_place(&places, t, o->partition);
	}
	cnt = sort_places(&j->q, &places);
	v = (const struct place *)places.data;
	for (size_t i = 0; i < cnt; i++)
		topic_cnt += !i || v[i].topic != v[i - 1].topic;
	out_cnt(&j->q, topic_cnt);
	for (size_t i = 0; i < cnt; i = end) {
		struct topic_key key = { .name = { v[i].topic->name, strlen(v[i].topic->name) } };

		for (end = i; end < cnt && v[end].topic == v[i].topic;)
			end++;
		memcpy(key.id, v[i].topic->id, sizeof(key.id));
		out_topic_key(&j->q, f->list.has_ids, &key);
		out_cnt(&j->q, (int32_t)(end - i));
		for (; i < end; i++)
			out_partition(j, f, v[i], ERROR_NONE);
		out_tags(&j->q);
	}
	buf_fini(&places);
}

/* Returns the error of the whole group. */
static int prepare(struct group_job *j, struct word id, struct fetch *f)
{
	struct coordinator *c = j->r->host->groups;
	int error = group_job_open(j, id, GROUP_TO_DESCRIBE);
	struct roster_member *m;

	if (error)
		return error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_NONE : error;
	/* An unknown member is served, because its client would pass the error to the program. */
	if (roster_check_commit(j->roster, &f->w, true, &m) == ERROR_STALE_MEMBER_EPOCH)
		return ERROR_STALE_MEMBER_EPOCH;
	if (coordinator_prepare_offsets(&j->r->read, c, j->group)) {
		request_miss(j->r);
		return j->r->owner ? group_job_wait(j) : ERROR_COORDINATOR_NOT_AVAILABLE;
	}
	if (j->flag)
		coordinator_visit_pending(c, j->group, add_place, &f->pending);
	sort_places(&j->q, &f->pending);
	j->has_offsets = true;
	return ERROR_NONE;
}

static void serve(struct group_job *j)
{
	struct fetch f = { .w = group_job_request(j) };
	struct call *q = &j->q;
	struct word id = in_text(q);
	int error;

	in_fetch(q, &f);
	if (q->version == 7)
		j->flag = in_i8(q);
	error = prepare(j, id, &f);
	/* librdkafka does not retry OffsetFetch after COORDINATOR_NOT_AVAILABLE: the consumer keeps
	 * its partitions and never fetches them. Every client retries this error. */
	if (error == ERROR_COORDINATOR_NOT_AVAILABLE)
		error = ERROR_COORDINATOR_LOAD_IN_PROGRESS;
	if (q->version >= 8)
		out_text(q, id);
	else if (q->version >= 3)
		out_i32(q, 0); /* throttle time */
	if (error && (q->version >= 2 || f.list.is_null))
		out_cnt(q, 0);
	else if (f.list.is_null)
		out_all(j, &f);
	else
		out_listed(j, &f, error);
	if (q->version >= 2)
		out_error(q, error);
	out_tags(q);
	offset_list_fini(&f.list);
	buf_fini(&f.pending);
}

void groups_fetch_offsets(struct request *r)
{
	if (r->q.version >= 8)
		group_job_each(r, serve, skip, true);
	else
		group_job_one(r, serve);
}
