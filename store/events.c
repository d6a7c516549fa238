/* Queues the events that the store reports to its owner, and its requests to the disk. */
#include "lib/base/fund.h"
#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

int store_note_new(struct store *s, enum store_event_kind kind, uint64_t token,
		   struct store_note **ret)
{
	struct store_note *n;

	if (list_is_empty(&s->free_notes)) {
		n = fund_malloc(sizeof(*n));
		if (!n)
			return -ENOMEM;
		list_init(&n->link);
	} else {
		n = LIST_ENTRY(s->free_notes.next, struct store_note, link);
		list_remove(&n->link);
	}
	n->kind = kind;
	n->token = token;
	n->plog = NULL;
	n->file = "";
	n->err = 0;
	n->asks = 0;
	n->sentence = NULL;
	*ret = n;
	return 0;
}

void store_post(struct store *s, enum store_event_kind kind, struct plog *p, const char *file,
		int err, char *text)
{
	struct store_note *n;

	if (store_note_new(s, kind, 0, &n)) {
		free(text);
		return;
	}
	n->plog = p;
	n->file = file;
	n->err = err;
	n->sentence = text;
	list_put(&s->notes, &n->link);
}

/* Queues an event. If there is no memory for it, it is only logged. */
void store_tell(struct store *s, enum store_event_kind kind, struct plog *p, int err,
		const char *fmt, ...)
{
	char *text = NULL;
	va_list args;

	va_start(args, fmt);
	if (vasprintf(&text, fmt, args) < 0)
		text = NULL;
	va_end(args);
	if (text && *text)
		LOG_AT(kind == STORE_FAILED ? LOG_ERROR : LOG_WARN, p ? p->dir : "store", err, "%s",
		       text);
	store_post(s, kind, p, "", err, text);
}

int store_submit(struct store *s, struct disk_req *req, void *ctx)
{
	int err;

	req->owner = STORE_OWNER;
	req->ctx = ctx;
	req->seen_ms = 0;
	list_init(&req->link);
	err = disk_submit(s->disk, req);
	if (!err)
		s->reqs_under_way++;
	return err;
}

int store_read_cold(struct store *s, struct disk_req *req, size_t min_len)
{
	*req = (struct disk_req){ .op = DISK_OP_READ,
				  .fd = s->disk->cold.fd,
				  .pos = s->disk->cold.pos,
				  .len = MAX(s->disk->cold.len, min_len) };
	return store_submit(s, req, s);
}

struct disk_req *store_reap_wait(struct store *s)
{
	struct disk_req *req;

	PRE(s->reqs_under_way);
	while (!(req = disk_reap(s->disk)) || req->owner != STORE_OWNER)
		if (!req)
			disk_wait(s->disk);
	s->reqs_under_way--;
	return req;
}

static void put_back(struct store *s, struct list *reqs)
{
	LIST_FOREACH_SAFE(node, tmp, reqs) {
		list_remove(node);
		disk_put_back(s->disk, LIST_ENTRY(node, struct disk_req, link));
	}
}

int store_wait(struct store *s, store_done_fn *is_done, void *ctx)
{
	struct list others;
	int err = 0;

	list_init(&others);
	while (!err && !is_done(s, ctx)) {
		struct disk_req *req = disk_reap(s->disk);

		if (req && req->owner == STORE_OWNER)
			store_on_disk(s, req);
		else if (req)
			list_put(&others, &req->link);
		else if (s->reqs_under_way)
			disk_wait(s->disk);
		else
			err = -EAGAIN;
	}
	put_back(s, &others);
	return err;
}

void store_await_batch(struct store *s, const void *ctx, unsigned cnt)
{
	struct list others;

	PRE(cnt <= s->reqs_under_way);
	s->reqs_under_way -= cnt;
	list_init(&others);
	while (cnt) {
		struct disk_req *req = disk_reap(s->disk);

		if (!req)
			disk_wait(s->disk);
		else if (req->owner == STORE_OWNER && req->ctx == ctx)
			cnt--;
		else
			list_put(&others, &req->link);
	}
	put_back(s, &others);
}

void store_call_each(struct store *s, void (*call)(struct disk *d, void *item), void *items,
		     size_t item_len, size_t cnt)
{
	struct disk_req reqs[STORE_BATCH_MAX];
	unsigned req_cnt = 0;

	for (size_t i = 0; i < cnt; i++) {
		struct disk_req *req = &reqs[req_cnt];

		*req = (struct disk_req){ .op = DISK_OP_CALL,
					  .fd = -1,
					  .call = call,
					  .buf = (char *)items + i * item_len };
		if (cnt < STORE_BATCH_MIN || store_submit(s, req, reqs))
			call(s->disk, req->buf);
		else
			req_cnt++;
		if (req_cnt == STORE_BATCH_MAX || i + 1 == cnt) {
			store_await_batch(s, reqs, req_cnt);
			req_cnt = 0;
		}
	}
}

/* After a failed sync or journal write, the contents of the disk are unknown. */
void store_fail(struct store *s, int err, const char *what, const char *name)
{
	if (!s->failed)
		store_tell(s, STORE_FAILED, NULL, err,
			   "%s of %s failed: the process must stop and recover", what, name);
	s->failed = true;
	kept_forget(s);
}
