/*
 * Runs requests, and passes their replies to their transports; see request.h.
 */
#include "fusefs/fs.h"
#include "fusefs/transactions/transaction_guard.h"

#include <stdlib.h>

void fs_req_init(struct fs_req *req, struct fs_transport *t, const struct fs_args *in)
{
	*req = (struct fs_req){ .in = *in, .fs = t->fs, .transport = t, .caller = in->who };
	list_init(&req->link);
}

static void free_if_done(struct fs_req *req)
{
	if (req->use_cnt || !req->is_answered)
		return;
	list_remove(&req->link);
	free(req->copy);
	if (req->is_allocated)
		free(req);
}

void fs_req_run(struct fs_req *req)
{
	struct fs *fs = req->fs;
	struct fs_req *outer = fs->request;

	PRE(!req->is_answered);
	req->use_cnt++;
	req->caller = req->in.who;
	req->is_intercepted = false;
	req->on_interrupt = NULL;
	if (req->transport->origin == FROM_KERNEL)
		parts_settle_disk(fs->parts);
	fs->request = req;
	*fs->remark = '\0';
	req->attempts.read.miss = MISS_NONE;
	fs->serve(req);
	fs->request = outer;
	*fs->remark = '\0';
	POST(req->is_answered || !req->is_at_once);
	req->use_cnt--;
	free_if_done(req);
}

static const char *moved(const struct fs_req *req, const char *borrowed)
{
	return borrowed ? req->copy + (borrowed - req->message.text) : NULL;
}

int fs_req_keep(struct fs_req *req)
{
	PRE(req->use_cnt);
	if (req->copy || !req->message.len)
		return 0;
	req->copy = malloc(req->message.len);
	if (!req->copy)
		return -ENOMEM;
	memcpy(req->copy, req->message.text, req->message.len);
	req->in.name = moved(req, req->in.name);
	req->in.new_name = moved(req, req->in.new_name);
	req->in.data.text = moved(req, req->in.data.text);
	req->message.text = req->copy;
	return 0;
}

void fs_req_on_interrupt(struct fs_req *req, fs_interrupt_fn *handler, void *ctx)
{
	req->on_interrupt = handler;
	req->interrupt_ctx = ctx;
	if (req->is_interrupted)
		fs_req_interrupt(req);
}

void fs_req_interrupt(struct fs_req *req)
{
	req->is_interrupted = true;
	if (req->is_answered || !req->on_interrupt)
		return;
	req->use_cnt++;
	*req->fs->remark = '\0';
	req->on_interrupt(req, req->interrupt_ctx);
	req->use_cnt--;
	free_if_done(req);
}

void fs_req_time_publish(struct fs_req *req)
{
	if (!req->publish_ticks)
		req->publish_ticks = req->stage_ticks = stopwatch_ticks();
}

static void count_latency(const struct fs_req *req, size_t reply_len)
{
	if (req->publish_ticks)
		parts_time(req->fs->parts, LATENCY_PUBLISH, req->publish_ticks);
	else if (req->fetch_ticks && reply_len)
		parts_time(req->fs->parts, LATENCY_FETCH, req->fetch_ticks);
}

int fs_reply(struct fs_req *req, const struct fs_reply *reply)
{
	/* At shutdown, the file may have been freed before the request. */
	const struct handle *h =
		req->is_intercepted ? slots_find(&req->fs->files, req->in.fh) : NULL;
	int r;

	PRE(!req->is_answered && reply->err <= 0);
	if (h) {
		ASSERT(h->interceptor->req == req);
		h->interceptor->reply(h->interceptor, reply->err);
		return 0;
	}
	if (reply->err && req->fs->request == req)
		transaction_guard_fail_open(req, reply->err);
	req->is_answered = true;
	count_latency(req, reply->data.len + reply->more.len);
	r = req->transport->reply(req, reply);
	free_if_done(req);
	return r;
}

bool fs_reply_spliced(struct fs_req *req, const struct part_bytes *extents, unsigned cnt,
		      size_t len)
{
	PRE(!req->is_answered && !req->is_intercepted);
	if (!req->transport->splice || !req->transport->splice(req, extents, cnt, len))
		return false;
	req->is_answered = true;
	count_latency(req, len);
	free_if_done(req);
	return true;
}

void fs_reply_err(struct fs_req *req, int err)
{
	fs_reply(req, &(struct fs_reply){ .err = err });
}

void fs_reply_value(struct fs_req *req, uint64_t value)
{
	fs_reply(req, &(struct fs_reply){ .value = value });
}

int fs_reply_buf(struct fs_req *req, const void *data, size_t len)
{
	return fs_reply(req, &(struct fs_reply){ .data = { data, len } });
}

void fs_reply_attr(struct fs_req *req, const struct stat *attr)
{
	fs_reply(req, &(struct fs_reply){ .attr = attr });
}
