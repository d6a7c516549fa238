/* Reads a partition by key, in the local log or on another broker; see part_keys.h. */
#include "replication/remote/part_remote_impl.h"

#include <errno.h>
#include <stdio.h>

static int begin(struct be_partition *p, struct record_key key)
{
	if (p->topic->deleted)
		return PART_DELETED;
	if (key.len > PART_KEY_LEN_MAX)
		return -ENAMETOOLONG;
	return key_log_check(p) ?: part_wake(p);
}

/* A lookup in the local log also waits for an index that is being built. */
static int local_result(struct read_ctx *rc, int err)
{
	return err == -EBUSY ? read_misses(rc, MISS_HELD) : err;
}

static int decode(struct part_remote *remote, const struct question *q, int64_t offset,
		  const struct batch **ret)
{
	const int r = key_record_find(&q->data, offset, &remote->key_record);

	remote->decoded.work++;
	*ret = &remote->key_record.batch;
	if (r != -EBADMSG)
		return r;
	snprintf(remote->fault, sizeof(remote->fault), "a replica has sent a malformed record");
	return PART_CORRUPT;
}

static int next_remotely(struct read_ctx *rc, struct be_partition *p, enum query_kind what,
			 struct record_key key, int64_t offset, const struct batch **ret,
			 int64_t *ret_end)
{
	struct part_remote *remote = p->remote;

	if (remote->has_view && offset < remote->view.start)
		return PART_DELETED;
	for (*ret_end = offset; !remote->has_view || *ret_end < remote->view.end;) {
		const struct query l = { .what = what, .v = { *ret_end }, .key = key };
		struct question *q;
		int r = part_remote_ask(rc, remote, &l, &q);

		/* The responses for the offsets that were passed need not stay in the cache. */
		if (r)
			return r == PART_MISSED && what == QUERY_PREFIX_RECORDS && *ret_end > offset
				       ? PART_UNFINISHED
				       : r;
		r = decode(remote, q, *ret_end, ret);
		if (r ? r != PART_AT_END : (*ret)->head.base_offset < remote->view.end)
			return r;
		*ret_end = MIN(q->to, remote->view.end);
		if (q->to == q->answer.view.end && q->round >= read_since(rc, p->topic->all))
			break;
	}
	return PART_AT_END;
}

enum read_verdict part_key_batch(struct read_ctx *rc, struct be_partition *p, struct record_key key,
				 int64_t offset, const struct batch **ret, int64_t *ret_end)
{
	const int r = begin(p, key);

	if (r)
		return r;
	if (p->remote)
		return next_remotely(rc, p, QUERY_KEY_RECORDS, key, offset, ret, ret_end);
	*ret_end = MAX(offset, part_view(p)->end);
	return local_result(rc, READ_STORE(rc, p, key_log_next(p, part_view(p), key, offset, ret)));
}

enum read_verdict part_prefix_batch(struct read_ctx *rc, struct be_partition *p,
				    struct record_key prefix, int64_t offset,
				    const struct batch **ret, int64_t *ret_end)
{
	const int r = begin(p, prefix);

	if (r)
		return r;
	if (p->remote)
		return next_remotely(rc, p, QUERY_PREFIX_RECORDS, prefix, offset, ret, ret_end);
	return local_result(
		rc, READ_STORE(rc, p, key_log_scan(p, part_view(p), prefix, offset, ret, ret_end)));
}

enum read_verdict part_key_list(struct read_ctx *rc, struct be_partition *p,
				const struct key_listing *l, struct key_item *ret)
{
	const int r = begin(p, l->prefix);

	if (r)
		return r;
	if (p->remote)
		return part_remote_list(rc, p, l, ret);
	return local_result(rc, READ_STORE(rc, p, key_log_list(p, part_view(p), l, ret)));
}

enum read_verdict part_key_last(struct read_ctx *rc, struct be_partition *p, struct record_key key,
				const struct batch **ret)
{
	const struct query l = { .what = QUERY_KEY_LAST, .key = key };
	const int r = begin(p, key);
	struct question *q;

	if (r)
		return r;
	if (p->remote)
		return part_remote_ask(rc, p->remote, &l, &q) ?: decode(p->remote, q, 0, ret);
	return local_result(rc,
			    READ_STORE(rc, p, key_log_last(p, part_view(p), key, INT64_MAX, ret)));
}

enum read_verdict part_key_back(struct read_ctx *rc, struct be_partition *p, struct record_key key,
				int64_t offset, int64_t n, int64_t *ret_offset, int64_t *ret_cnt)
{
	const struct query l = { .what = QUERY_KEY_BACK, .v = { offset, n }, .key = key };
	struct question *q = NULL;
	int64_t found[2] = { 0 };
	int r = begin(p, key);

	if (!r)
		r = p->remote ? part_remote_ask(rc, p->remote, &l, &q)
			      : local_result(rc, READ_STORE(rc, p,
							    key_log_back(p, part_view(p), key,
									 offset, n, found)));
	if (r)
		return r;
	*ret_offset = q ? q->answer.v[0] : found[0];
	*ret_cnt = q ? q->answer.v[1] : found[1];
	return 0;
}

int part_key_prepare(struct read_ctx *rc, struct be_partition *p, struct record_key key,
		     int64_t expected_off)
{
	struct be_why why;
	int64_t end = 0;
	int r;

	/* The leader of a replicated partition waits after the append has been submitted. */
	if (p->replica || !p->log)
		return 0;
	r = READ_STORE(rc, p, key_log_compare(p, part_view(p), key, expected_off, &end, &why));
	/* The conflicting record belongs to a commit in progress, or waits for its sync. */
	if ((r == APPEND_CONFLICT || r == APPEND_TOO_EARLY) && end > part_view(p)->end)
		r = -EBUSY;
	return local_result(rc, r) == -EAGAIN ? -EAGAIN : 0;
}
