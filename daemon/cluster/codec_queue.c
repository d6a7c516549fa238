#include "daemon/cluster/codec_queue.h"

#include "lib/net/net.h"

#include <stdlib.h>

/* A job takes further messages until it has this many uncompressed bytes. */
#define JOB_BYTES (256U * KIB)

static struct codec_item *item_at(struct list *link)
{
	return LIST_ENTRY(link, struct codec_item, link);
}

void codec_queue_init(struct codec_queue *q)
{
	*q = (struct codec_queue){ 0 };
	list_init(&q->waiting);
	for (unsigned i = 0; i < CODEC_JOBS; i++)
		list_init(&q->jobs[i].items);
}

void codec_item_free(struct codec_item *it)
{
	buf_fini(&it->in);
	buf_fini(&it->out);
	buf_fini(&it->recipients);
	free(it);
}

static void free_items(struct list *items)
{
	LIST_FOREACH_SAFE(pos, tmp, items)
		codec_item_free(item_at(pos));
}

void codec_queue_fini(struct codec_queue *q)
{
	free_items(&q->waiting);
	for (unsigned i = 0; i < CODEC_JOBS; i++) {
		free_items(&q->jobs[i].items);
		codecs_free(q->jobs[i].codecs);
	}
}

struct codec_item *codec_queue_put(struct codec_queue *q, codec_fn *convert, struct word data,
				   size_t plain_len)
{
	struct codec_item *it = q->len < NET_QUEUE_MAX ? calloc(1, sizeof(*it)) : NULL;

	if (!it)
		return NULL;
	buf_put(&it->in, data.text, data.len);
	if (buf_err(&it->in)) {
		codec_item_free(it);
		return NULL;
	}
	it->convert = convert;
	it->plain_len = plain_len;
	list_put(&q->waiting, &it->link);
	q->len += data.len;
	q->last = it;
	return it;
}

/* Runs on a helper thread. */
static void run_job(struct disk *d, void *job)
{
	struct codec_job *j = job;

	if (!j->codecs)
		j->codecs = codecs_new();
	LIST_FOREACH(pos, &j->items) {
		struct codec_item *it = item_at(pos);

		if (it->convert)
			it->err = j->codecs ? it->convert(j->codecs, it->in.data, it->in.len,
							  &it->out)
					    : -ENOMEM;
	}
}

static void start_job(struct codec_queue *q, struct disk *d)
{
	struct codec_job *j = &q->jobs[(q->first + q->job_cnt++) % CODEC_JOBS];

	PRE(list_is_empty(&j->items));
	j->is_done = true;
	for (size_t len = 0; len < JOB_BYTES && !list_is_empty(&q->waiting);) {
		struct codec_item *it = item_at(q->waiting.next);

		list_move(&j->items, &it->link);
		len += it->plain_len;
		j->is_done &= !it->convert;
	}
	j->req = (struct disk_req){ .op = DISK_OP_CALL,
				    .fd = -1,
				    .call = run_job,
				    .buf = j,
				    .is_urgent = true,
				    .owner = CODEC_QUEUE_OWNER };
	/* Replication must continue even if no thread can be started. */
	if (!j->is_done && disk_submit(d, &j->req)) {
		run_job(d, j);
		j->is_done = true;
	}
}

void codec_queue_on_disk(struct disk_req *req)
{
	CONTAINER_OF(req, struct codec_job, req)->is_done = true;
}

struct codec_item *codec_queue_next(struct codec_queue *q, struct disk *d)
{
	struct codec_job *j = &q->jobs[q->first];
	struct codec_item *it;

	while (q->job_cnt < CODEC_JOBS && !list_is_empty(&q->waiting))
		start_job(q, d);
	if (!q->job_cnt || !j->is_done)
		return NULL;
	it = item_at(j->items.next);
	list_remove(&it->link);
	q->len -= it->in.len;
	if (q->last == it)
		q->last = NULL;
	/* A light load then uses the codecs of only one job. */
	if (list_is_empty(&j->items))
		q->first = --q->job_cnt ? (q->first + 1) % CODEC_JOBS : 0;
	return it;
}
