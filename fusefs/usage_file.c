/*
 * cluster/usage. Opened read-only, it shows the caller's own limits and their use.
 *
 * A gateway opens it read-write as the user of a client's connection, which then counts as one
 * connection of that user. The gateway writes the name of a byte rate before it starts a request.
 * The write fails with EDQUOT if the client must retry later, and a read then returns the seconds.
 */
#include "fusefs/file_ops.h"
#include "shared/backend/backend_access.h"

#include <stdio.h>
#include <stdlib.h>

struct usage_file {
	struct buf text;
	bool is_connection;
};

static void put_usage(const struct fs *fs, uint32_t uid, struct buf *out)
{
	const struct limiter *l = fs->be.limiter;

	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		uint64_t limit = limiter_limit(l, uid, key);
		struct allowance a;

		if (limit == QUOTA_UNLIMITED)
			continue;
		buf_printf(out, "%s limit=%llu", quota_key_name(key), (unsigned long long)limit);
		if (quota_is_rate(key)) {
			a = limiter_allowance(l, uid, (struct word){ 0 }, key);
			buf_printf(out, " delay_ms=%lld\n", (long long)limiter_delay_ms(l, &a));
		} else {
			buf_printf(out, " used=%llu\n",
				   (unsigned long long)be_quota_used(fs->host, uid, key));
		}
	}
}

static int open_file(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	struct usage_file *f = calloc(1, sizeof(*f));

	h->priv = f;
	if (!f)
		return -ENOMEM;
	if (!h->can_write) {
		put_usage(fs, h->uid, &f->text);
		return buf_err(&f->text);
	}
	f->is_connection = limiter_connect(fs->be.limiter, h->uid);
	if (f->is_connection)
		return 0;
	return why_fail(
		why, -EDQUOT, "uid %u has reached its quota connections=%llu", h->uid,
		(unsigned long long)limiter_limit(fs->be.limiter, h->uid, QUOTA_CONNECTIONS));
}

/* A connection that was admitted stays, even if the quota has been lowered since. */
static int resume_file(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct usage_file *f = h->can_write ? calloc(1, sizeof(*f)) : NULL;

	if (!f)
		return -ESTALE;
	h->priv = f;
	f->is_connection = true;
	tally_add(&fs->be.limiter->connections, h->uid, 1);
	return 0;
}

static void release_file(struct fs *fs, struct handle *h)
{
	struct usage_file *f = h->priv;

	if (!f)
		return;
	if (f->is_connection)
		limiter_disconnect(fs->be.limiter, h->uid);
	buf_fini(&f->text);
	free(f);
}

static void read_file(struct file_read *rd)
{
	struct usage_file *f = rd->h->priv;
	size_t pos = f->is_connection ? 0 : (size_t)MIN(rd->off, (uint64_t)f->text.len);
	size_t len = MIN(f->text.len - pos, rd->size);

	fs_reply_buf(rd->req, len ? f->text.data + pos : NULL, len);
	if (f->is_connection && len)
		buf_consume(&f->text, len);
}

static void write_file(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	struct word name = { wr->data, wr->len - (wr->len && wr->data[wr->len - 1] == '\n') };
	enum quota_key key =
		word_is(name, quota_key_name(QUOTA_PRODUCE)) ? QUOTA_PRODUCE : QUOTA_CONSUME;
	struct allowance a = limiter_allowance(fs->be.limiter, h->uid, (struct word){ 0 }, key);
	struct usage_file *f = h->priv;
	uint32_t seconds;

	if (!word_is(name, quota_key_name(key))) {
		fs_refuse_handle(req, -EINVAL, h,
				 "expected producer_byte_rate or consumer_byte_rate; to change a "
				 "quota, write to cluster/quotas");
		return;
	}
	buf_reset(&f->text);
	seconds = limiter_admit(fs->be.limiter, &a);
	if (!seconds) {
		fs_reply_value(req, wr->len);
		return;
	}
	/* This is routine, so it must not displace the lines in `errors`. */
	buf_printf(&f->text, "%u\n", seconds);
	fs_reply_err(req, -EDQUOT);
}

const struct file_ops usage_file_ops = {
	.open = open_file,
	.restore = resume_file,
	.release = release_file,
	.read = read_file,
	.write = write_file,
};
