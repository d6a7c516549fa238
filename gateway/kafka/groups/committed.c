/*
 * OffsetFetch. One read gets all offsets of a group, together with the partitions that have offsets
 * in open transactions, so a transaction that commits meanwhile is never missed.
 */
#include "gateway/kafka/groups/offset_list.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"

#include <errno.h>

struct fetch {
	struct group_ref group;
	struct word member;
	int32_t epoch;
	struct offset_list list;
	bool requires_stable;
	struct stored stored;
};

static void in_fetch(struct call *q, struct fetch *ret)
{
	*ret = (struct fetch){ .epoch = -1 };
	in_group(q, &ret->group);
	if (q->version >= 9) {
		ret->member = in_text(q);
		ret->epoch = in_i32(q);
	}
	in_offset_list(q, &ret->list);
	if (q->version >= 8)
		in_tags(q);
}

/* Looks ahead, past cnt groups, at the field require_stable. */
static bool requires_stable(struct call *q, int32_t cnt)
{
	struct call ahead = *q;
	struct fetch f;
	bool value;

	for (; cnt > 0 && !ahead.in.err; cnt--) {
		in_fetch(&ahead, &f);
		offset_list_fini(&f.list);
	}
	value = q->version >= 7 && in_i8(&ahead);
	q->in.err = ahead.in.err;
	return value;
}

static void out_partition(struct call *q, const struct fetch *f, const struct report_topic *t,
			  int32_t number, int error)
{
	const struct report *r = &f->stored.report;
	const struct report_offset *o;

	if (!error && f->requires_stable && report_find_offset(r, t, (uint32_t)number, true))
		error = ERROR_UNSTABLE_OFFSET_COMMIT;
	o = error ? NULL : report_find_offset(r, t, (uint32_t)number, false);
	out_i32(q, number);
	out_i64(q, o ? o->offset : -1);
	if (q->version >= 5)
		out_i32(q, o ? o->leader_epoch : -1);
	out_text(q, o ? o->metadata : word_of(""));
	out_error(q, error);
	out_tags(q);
}

static void out_listed(struct call *q, const struct fetch *f)
{
	const struct offset_list *l = &f->list;

	out_cnt(q, (int32_t)l->topic_cnt);
	for (size_t i = 0; i < l->topic_cnt; i++) {
		const struct listed_topic *t = &l->topics[i];
		const struct report_topic *found = report_find_topic(&f->stored.report, t->name);

		out_listed_topic(q, l, t);
		out_cnt(q, (int32_t)(t->end - t->first));
		for (size_t k = t->first; k < t->end; k++)
			out_partition(q, f, found, l->partitions[k].number, l->partitions[k].error);
		out_tags(q);
	}
}

/* Finds the items of the topic that starts at *end, and returns the number of committed ones. */
static int32_t next_topic(const struct report *r, size_t *end)
{
	uint32_t topic = r->offsets[*end].topic;
	int32_t cnt = 0;

	for (; *end < r->offset_cnt && r->offsets[*end].topic == topic; ++*end)
		cnt += !r->offsets[*end].is_pending;
	return cnt;
}

static void out_all(struct call *q, const struct fetch *f)
{
	const struct report *r = &f->stored.report;
	int32_t topic_cnt = 0;

	for (size_t end = 0; end < r->offset_cnt;)
		topic_cnt += next_topic(r, &end) > 0;
	out_cnt(q, topic_cnt);
	for (size_t i = 0, end = 0; i < r->offset_cnt; i = end) {
		const struct report_topic *t = &r->topics[r->offsets[i].topic];
		struct listed_topic key = { .name = t->name };
		int32_t cnt = next_topic(r, &end);

		if (!cnt)
			continue;
		memcpy(key.id, t->id, sizeof(key.id));
		out_listed_topic(q, &f->list, &key);
		out_cnt(q, cnt);
		for (; i < end; i++)
			if (!r->offsets[i].is_pending)
				out_partition(q, f, t, (int32_t)r->offsets[i].partition,
					      ERROR_NONE);
		out_tags(q);
	}
}

/* Returns the error of the whole group. */
static int read_offsets(struct call *q, struct fetch *f)
{
	int error;

	if (!*f->group.name)
		return ERROR_INVALID_GROUP_ID;
	error = stored_read(q, f->group.name, GROUP_FILE_OFFSETS, &f->stored);
	if (error == ERROR_GROUP_ID_NOT_FOUND)
		error = ERROR_NONE;
	if (!error && !offset_list_resolve(q, &f->list))
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	/* An unknown member is served. It may be one from before a restart of the gateway, and its
	 * client would pass UNKNOWN_MEMBER_ID on to the application. */
	if (!error && f->member.text &&
	    subscriber_check(client_of(q)->kafka->subscribers, f->group.name, f->member, f->epoch,
			     NULL) == ERROR_STALE_MEMBER_EPOCH)
		error = ERROR_STALE_MEMBER_EPOCH;
	/* librdkafka does not retry OffsetFetch after COORDINATOR_NOT_AVAILABLE: the consumer keeps
	 * its partitions and never fetches them. Every client retries this error. */
	return error == ERROR_COORDINATOR_NOT_AVAILABLE ? ERROR_COORDINATOR_LOAD_IN_PROGRESS
							: error;
}

static void fetch_group(struct call *q, bool is_stable)
{
	struct fetch f;
	int error;

	in_fetch(q, &f);
	f.requires_stable = is_stable;
	error = read_offsets(q, &f);
	offset_list_fail(&f.list, NULL, error);
	if (q->version >= 8)
		out_text(q, f.group.id);
	if (error && q->version >= 2)
		out_cnt(q, 0);
	else if (f.list.is_null)
		out_all(q, &f);
	else
		out_listed(q, &f);
	if (q->version >= 2)
		out_error(q, error);
	if (q->version >= 8)
		out_tags(q);
	stored_fini(&f.stored);
	offset_list_fini(&f.list);
}

void call_offset_fetch(struct call *q)
{
	int32_t cnt = q->version >= 8 ? in_cnt(q) : 1;
	bool is_stable = requires_stable(q, cnt);
	struct refusal r = { 0 };

	/* A closed connection makes the client look for another gateway. */
	if (!q->in.err && !mount_answers(&client_of(q)->kafka->mount, &r))
		q->in.err = -ENOTCONN;
	if (q->version >= 3)
		out_i32(q, 0);
	if (q->version >= 8)
		out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err)
		fetch_group(q, is_stable);
	out_tags(q);
}
