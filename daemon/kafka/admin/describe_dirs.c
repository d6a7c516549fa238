/*
 * DescribeLogDirs and AlterReplicaLogDirs. A broker has one data directory, so no replica can move.
 * A description lists the broker's replicas of the topics that the user may read. A gateway that is
 * alone (gateways.h) appears to host every partition, so it also reports the sizes of those on
 * other brokers.
 */
#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"
#include "replication/replica/part_inspect.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

struct entry {
	struct be_partition *part;
	struct part_usage usage;
};

struct listing {
	struct request *request;
	bool is_alone;
	bool is_again; /* a log is not open yet */
	struct buf entries;
};

static int open_topic(struct listing *l, const struct topic_key *key, struct be_topic **ret)
{
	struct request *r = l->request;
	uint64_t pass = r->front->metadata_cnt;
	int error = request_topic(r, key, ACL_DESCRIBE, MAY_READ, ret);

	if (error || (*ret)->listed == pass)
		return error;
	(*ret)->listed = pass;
	if (part_open_logs(&l->request->read, *ret)) {
		l->is_again = true;
		request_miss(r);
	}
	return ERROR_NONE;
}

static bool find_remote_usage(struct listing *l, struct be_partition *p, struct part_usage *ret)
{
	struct part_size size;

	if (!l->is_alone || !part_is_remote(p))
		return false;
	if (part_refresh(&l->request->read, p)) {
		l->is_again = true;
		request_miss(l->request);
		return false;
	}
	if (!part_end_is(p, END_KNOWN) || part_size(p, &size))
		return false;
	*ret = (struct part_usage){ .bytes = size.bytes };
	return true;
}

static void add(struct listing *l, struct be_partition *p)
{
	struct entry e = { .part = p };

	if (p && (part_usage(p, &e.usage) || find_remote_usage(l, p, &e.usage)))
		buf_put(&l->entries, &e, sizeof(e));
}

static void add_all(struct listing *l)
{
	const struct metadata *md = host_metadata(l->request->host);
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++) {
		struct topic_key key = { 0 };
		struct be_topic *t;

		memcpy(key.id, mt->id, sizeof(key.id));
		if (open_topic(l, &key, &t))
			continue;
		for (uint32_t n = 0; n < t->part_cnt; n++)
			add(l, t->parts[n]);
	}
}

static void add_requested(struct listing *l, int32_t topic_cnt)
{
	struct call *q = &l->request->q;
	uint32_t total = 0;

	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct be_topic *t = NULL;
		struct topic_key key;
		int32_t cnt;

		in_topic_key(q, false, &key);
		cnt = in_cnt(q);
		total += (uint32_t)MAX(cnt, 1);
		if (total > REQUEST_PARTITIONS_MAX)
			q->in.err = -EMSGSIZE;
		if (!q->in.err)
			open_topic(l, &key, &t);
		for (; cnt > 0 && !q->in.err; cnt--) {
			int32_t number = in_i32(q);

			add(l, t ? topic_partition(t, number) : NULL);
		}
		in_tags(q);
	}
}

static int by_partition(const void *a, const void *b)
{
	const struct be_partition *x = ((const struct entry *)a)->part;
	const struct be_partition *y = ((const struct entry *)b)->part;

	if (x->topic != y->topic)
		return strcmp(x->topic->name, y->topic->name);
	return (x->number > y->number) - (x->number < y->number);
}

/* Sorts the entries and drops the repeated ones. Returns how many are left. */
static size_t sort_unique(struct entry *v, size_t cnt)
{
	size_t left = 0;

	if (cnt)
		qsort(v, cnt, sizeof(*v), by_partition);
	for (size_t i = 0; i < cnt; i++)
		if (!left || v[i].part != v[left - 1].part)
			v[left++] = v[i];
	return left;
}

static void out_topics(struct call *q, struct buf *entries)
{
	struct entry *v = (struct entry *)(void *)entries->data;
	size_t cnt = sort_unique(v, entries->len / sizeof(*v));
	int32_t topic_cnt = 0;

	for (size_t i = 0; i < cnt; i++)
		topic_cnt += !i || v[i].part->topic != v[i - 1].part->topic;
	out_cnt(q, topic_cnt);
	for (size_t i = 0, end = 0; i < cnt;) {
		while (end < cnt && v[end].part->topic == v[i].part->topic)
			end++;
		out_str(q, v[i].part->topic->name);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++) {
			out_i32(q, (int32_t)v[i].part->number);
			out_i64(q, (int64_t)v[i].usage.bytes);
			out_i64(q, v[i].usage.lag);
			out_i8(q, 0); /* not a future replica */
			out_tags(q);
		}
		out_tags(q);
	}
}

/* A client-only mount has no data directory, so it reports its mount point. */
static bool is_mount(const struct host *host)
{
	return host->options->bootstrap && host->options->mount;
}

void describe_log_dir(const struct host *host, struct buf *out)
{
	const char *path = is_mount(host) ? host->options->mount : host->options->data;
	char cwd[PATH_MAX];

	/* The broker never changes its working directory. */
	if (*path != '/' && getcwd(cwd, sizeof(cwd)))
		buf_printf(out, "%s/", strcmp(cwd, "/") != 0 ? cwd : "");
	buf_put_str(out, path);
}

static void out_path(struct call *q, const struct host *host)
{
	struct buf full = { 0 };

	describe_log_dir(host, &full);
	if (buf_err(&full))
		q->in.err = -ENOMEM;
	out_text(q, (struct word){ (const char *)full.data, full.len });
	buf_fini(&full);
}

static void out_directory(struct request *r, struct buf *entries)
{
	struct host *host = r->host;
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(host), host->options->node);
	struct call *q = &r->q;

	out_error(q, ERROR_NONE);
	out_path(q, host);
	out_topics(q, entries);
	if (q->version >= 4) {
		struct disk_space space;
		bool is_known = !is_mount(host) && !disk_space(host->disk, &space);

		out_i64(q, is_known ? (int64_t)space.total_bytes : -1);
		out_i64(q, is_known ? (int64_t)space.free_bytes : -1);
	}
	/* Like a cordoned directory, a draining broker gets no new replicas. */
	if (q->version >= 5)
		out_i8(q, self && self->duty == DUTY_DRAINS ? 1 : 0);
	out_tags(q);
}

void describe_log_dirs(struct request *r)
{
	struct listing l = { .request = r };
	struct call *q = &r->q;
	int32_t cnt = in_cnt(q);
	struct gateways all;

	if (q->in.err || !describe_get_gateways(r, &all))
		return;
	l.is_alone = all.is_alone;
	gateways_fini(&all);
	r->front->metadata_cnt++;
	if (cnt < 0)
		add_all(&l);
	else
		add_requested(&l, cnt);
	if (buf_err(&l.entries))
		q->in.err = -ENOMEM;
	if (l.is_again) {
		request_restart(r);
	} else if (!q->in.err) {
		out_i32(q, 0); /* throttle time */
		if (q->version >= 3)
			out_error(q, ERROR_NONE);
		out_cnt(q, 1);
		out_directory(r, &l.entries);
		out_tags(q);
	}
	buf_fini(&l.entries);
}

/* ---- AlterReplicaLogDirs ---- */

static int check_replica(const struct host *host, const struct be_topic *t, int32_t number,
			 bool is_alone)
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(host), t->id);

	if (!mt || !topic_partition(t, number))
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	if (is_alone || !mt->partitions)
		return ERROR_NONE;
	return metadata_replica(&mt->partitions[number], host->options->node)
		       ? ERROR_NONE
		       : ERROR_REPLICA_NOT_AVAILABLE;
}

/* Responds for one topic. `error` is the result for the directory. */
static void alter_topic(struct request *r, bool is_alone, int error, struct call *out)
{
	struct be_topic *t = NULL;
	struct call *q = &r->q;
	struct topic_key key;
	int32_t cnt;

	in_topic_key(q, false, &key);
	cnt = in_cnt(q);
	if (!error && !q->in.err)
		error = request_topic(r, &key, ACL_DESCRIBE, MAY_READ, &t);
	out_text(out, key.name);
	out_cnt(out, MAX(cnt, 0));
	for (; cnt > 0 && !q->in.err; cnt--) {
		int32_t number = in_i32(q);

		out_i32(out, number);
		out_error(out, error || !t ? error : check_replica(r->host, t, number, is_alone));
		out_tags(out);
	}
	in_tags(q);
	out_tags(out);
}

void alter_log_dirs(struct request *r)
{
	struct buf own = { 0 }, topics = { 0 };
	struct call *q = &r->q, nested = *q;
	int32_t topic_cnt = 0;
	struct gateways all;

	if (!describe_get_gateways(r, &all))
		return;
	nested.out = &topics;
	describe_log_dir(r->host, &own);
	for (int32_t dir_cnt = in_cnt(q); dir_cnt > 0 && !q->in.err; dir_cnt--) {
		const struct word path = { (const char *)own.data, own.len };
		int error = word_compare(in_text(q), path) ? ERROR_LOG_DIR_NOT_FOUND : ERROR_NONE;

		if (!request_permits_cluster(r, ACL_ALTER, MAY_OWN))
			error = ERROR_CLUSTER_AUTHORIZATION_FAILED;
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--, topic_cnt++)
			alter_topic(r, all.is_alone, error, &nested);
		in_tags(q);
	}
	out_i32(q, 0); /* throttle time */
	out_cnt(q, topic_cnt);
	buf_put(q->out, topics.data, topics.len);
	out_tags(q);
	if (buf_err(&own) || buf_err(&topics))
		q->in.err = -ENOMEM;
	buf_fini(&own);
	buf_fini(&topics);
	gateways_fini(&all);
}
