/*
 * Small text files: README, config, status, metrics, errors and cluster/. A handle reads the text
 * as it was at open; of errors, what was added since is read on at the end, so that tail -f works.
 */
#include "fusefs/read/text.h"
#include "fusefs/forward/remote.h"
#include "fusefs/groups/group.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"
#include "fusefs/transactions/transaction_file.h"
#include "fusefs/write/rdwr.h"
#include "fusefs/write/schema_file.h"

#include <errno.h>
#include <stdlib.h>

const char text_readme[] =
	"topicfs: a log you can cat\n"
	"==========================\n"
	"\n"
	"A topic is a directory, a partition is an append-only file. What appends produces, what "
	"reads\n"
	"consumes. Every line is a record.\n"
	"\n"
	"Make, fill, read\n"
	"  mkdir topics/orders                 a topic with one partition; one with settings:\n"
	"      echo 'create chairs num.partitions=3' > cluster/control\n"
	"  echo hello >> topics/orders/0       one record (> does the same: nothing is ever "
	"overwritten)\n"
	"  cat topics/orders/0                 all records of partition 0; tail, grep, wc, less "
	"work too\n"
	"  tail -f topics/orders/0             follow it\n"
	"  cat topics/orders/0@latest          a stream: waits for new records without polling\n"
	"  rmdir topics/orders                 delete it (rm -r destroys nothing)\n"
	"  echo 'delete-records orders 0 latest' > cluster/control     delete its records, but not "
	"the topic\n"
	"\n"
	"Files of a topic\n"
	"  0 1 2 ...     the partitions            all           append: the broker chooses the "
	"partition;\n"
	"  by-key/KEY    append with this key                    read: all partitions, merged by "
	"time\n"
	"  config        name=value lines; write some to change  status        leader, offsets, "
	"sizes\n"
	"  producers/ID  its size is what has come from ID: cp, dd and rsync ship a file there "
	"exactly "
	"once\n"
	"\n"
	"Names that select (not listed by ls)\n"
	"  NAME[@POSITION[..[POSITION]]][.FORMAT]      NAME is a partition or all\n"
	"  POSITION   earliest  latest  OFFSET  -N (the last N)  2026-02-02T10:00:00Z  "
	"tMILLISECONDS\n"
	"  FORMAT     lines (default)  json (one object a line)  msg (one read or write is one "
	"record)\n"
	"             batch (Kafka's record batches)\n"
	"  0@100         a stream from offset 100 that never ends    0@-10..     the last ten, "
	"then EOF\n"
	"  0@100..200    a range that ends                           all.json    everything, as "
	"JSON\n"
	"  all@2026-02-02T10:00:00Z..2026-02-02T11:00:00Z            the records of that hour\n"
	"\n"
	"Promises\n"
	"  One write of up to 1044480 bytes is atomic: its lines are consecutive records, all or "
	"none.\n"
	"  fsync, O_SYNC and O_DSYNC return when the records are on stable storage.\n"
	"  A line without newline waits for its rest, fsync, or the last close.\n"
	"  A stream that retention overtook reads ESTALE once, and goes on at the oldest record; "
	"one "
	"from\n"
	"  an offset behind the end (of a topic that was made anew) does so, and goes on at the "
	"end.\n"
	"  Opened read-write, a partition answers: a line of JSON for each record, with its "
	"offset.\n"
	"\n"
	"Consumer groups\n"
	"  mkdir groups/billing                       a group; whoever opens a stream of it is a "
	"member\n"
	"  while read -r line; do ...; done < groups/billing/topics/orders\n"
	"      Started twice, the two share the partitions; what one leaves undone the other goes "
	"on with.\n"
	"      Asking for the next line commits the last: every record is dealt with at least "
	"once.\n"
	"  cat groups/billing/lag                     how far behind; also state, members, "
	"offsets/orders/0\n"
	"  echo 'orders 0 earliest' > groups/billing/seek      start over (while nobody reads)\n"
	"  echo 'orders 0 1' > groups/billing/commit          commit by hand; reject sets a "
	"record "
	"aside\n"
	"\n"
	"Transactions\n"
	"  transactions/ID/topics/... and offsets/G take what is seen at once, or never: between\n"
	"  begin and commit, which are written to control. An open control is a session.\n"
	"\n"
	"Schemas\n"
	"  mkdir schemas/order && echo '{}' > schemas/order/1       JSON Schema or Avro; 2 is the "
	"next\n"
	"  schema=order in a topic's config: what does not fit the newest is refused\n"
	"\n"
	"More keys and formats\n"
	"  echo '{\"key\":\"k1\",\"value\":\"v\",\"headers\":{\"h\":\"x\"}}' >> "
	"topics/orders/all.json\n"
	"  echo retention.ms=86400000 > topics/orders/config\n"
	"\n"
	"When something is refused\n"
	"  tail errors        the last refusals of yours, each with its reason in a sentence; of a "
	"write\n"
	"                     also the line, and how many records were stored before it\n"
	"  cat metrics        OpenMetrics text          cat cluster/brokers   who serves this "
	"mount\n";

static int fill(struct fs *fs, const struct where *w, const struct be_caller *c, struct buf *out,
		uint64_t *ret_seq, struct be_why *why)
{
	enum be_text what;

	/* Metrics tell what groups have committed, too. */
	if (w->group || w->kind == NODE_METRICS)
		member_flush(fs);
	if (w->transaction)
		return transaction_file_text(fs, w, out);
	if (w->group)
		return group_fill(fs, w, c, out, why);
	switch (w->kind) {
	case NODE_README:
		buf_put_str(out, text_readme);
		return buf_err(out);
	case NODE_ERRORS:
		*ret_seq = errors_text_since(fs->errors, *ret_seq, c->uid, c->uid == 0, out);
		return buf_err(out);
	case NODE_METRICS:
		what = BE_TEXT_METRICS;
		break;
	case NODE_BROKERS:
		what = BE_TEXT_BROKERS;
		break;
	case NODE_CONTROLLER:
		what = BE_TEXT_CONTROLLER;
		break;
	case NODE_PARTITIONS:
		what = BE_TEXT_PARTITIONS;
		break;
	case NODE_CONTROL:
		what = BE_TEXT_JOBS;
		break;
	case NODE_SCHEMA_LIST:
		what = BE_TEXT_SCHEMAS;
		break;
	case NODE_SCHEMA:
	case NODE_SUBJECT_CONFIG:
		return schema_file_fill(fs, w, out);
	case NODE_CONFIG:
		what = BE_TEXT_CONFIG;
		break;
	case NODE_STATUS:
		what = BE_TEXT_STATUS;
		break;
	default:
		return -EINVAL;
	}
	return fs->be.text(fs->be.ctx, what, w->topic, out);
}

static struct text *text_new(struct handle *h)
{
	if (!h->priv)
		h->priv = calloc(1, sizeof(struct text));
	return h->priv;
}

int text_open(struct fs *fs, struct handle *h, const struct where *w, struct be_caller *c,
	      struct be_why *why)
{
	struct text *t = text_new(h);

	if (!t || rdwr_open(h))
		return -ENOMEM;
	if (h->kind == NODE_MEMBER)
		c->tgid = handle_tgid(h, c->pid);
	if (!h->can_read)
		return 0;
	h->mode = READ_TEXT;
	if (h->kind == NODE_ERRORS)
		t->kept.seq = errors_oldest(fs->errors);
	return fill(fs, w, c, &t->buf, &t->errors_seq, why);
}

void text_put(struct fs *fs, const struct handle *h)
{
	struct text *t = h->priv;

	if (!h->can_read)
		return;
	relay_put_frontier(fs, h, text_end(h));
	if (fs->relay && h->kind == NODE_ERRORS)
		relay_put_bytes(fs, h, &(struct iovec){ &t->kept, sizeof(t->kept) }, 1);
}

static int resume_errors(struct fs *fs, struct handle *h, uint64_t pos)
{
	struct text *t = h->priv;
	struct buf b;
	int r;

	buf_init(&b);
	r = relay_get_bytes(fs->relay, h, &b);
	if (!r)
		memcpy(&t->kept, b.data, sizeof(t->kept));
	/* An older version has not left where it was: what comes from now on is given. */
	if (r == -ENODATA) {
		t->kept.pos = pos;
		t->kept.seq = errors_text_since(fs->errors, UINT64_MAX, h->uid, false, &b);
		r = 0;
	}
	buf_fini(&b);
	t->start = t->kept.pos;
	t->errors_seq = t->kept.seq;
	return r;
}

int text_resume(struct fs *fs, struct handle *h, const struct relay_file *saved,
		const struct be_caller *c)
{
	struct text *t = text_new(h);

	if (!t || rdwr_resume(h, saved->has_answers))
		return -ENOMEM;
	if (!h->can_read)
		return 0;
	if (h->kind == NODE_ERRORS)
		return resume_errors(fs, h, saved->frontier);
	t->is_due = true;
	t->old_end = saved->frontier;
	return 0;
}

/* Makes the text of a file that the process before has opened. False: the request is answered, done
 * again, or handed on. */
static bool make_due(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off)
{
	const struct where w = { .kind = h->kind,
				 .topic = h->topic,
				 .group = h->group,
				 .transaction = h->transaction,
				 .node = h->node };
	struct text *t = h->priv;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (off && !h->can_write) {
		if (off < t->old_end)
			fs_refuse_handle(req, -ESTALE, h,
					 "the broker was restarted since this was begun: read it "
					 "from its begin");
		else
			fuse_reply_buf(req, NULL, 0);
		return false;
	}
	/* The process before coordinated the groups. */
	if (remote_is_text(h->kind) && remote_is_away(fs)) {
		remote_read(fs, req, h, size, off, 0);
		return false;
	}
	fs_caller(req, &c);
	if (h->kind == NODE_MEMBER)
		c.tgid = handle_tgid(h, c.pid);
	buf_reset(&t->buf);
	r = fill(fs, &w, &c, &t->buf, &t->errors_seq, &why);
	if (r == -EAGAIN)
		fs_redo(req);
	else if (r)
		fs_refuse_handle(req, r, h, "%s", *why.text ? why.text : "it cannot be read");
	t->is_due = r;
	return !r;
}

void text_reply_unique(struct fs *fs, struct handle *h, uint64_t number)
{
	struct text *t = h && h->mode == READ_TEXT ? h->priv : NULL;

	if (!t)
		return;
	t->is_due = false;
	buf_reset(&t->buf);
	buf_printf(&t->buf, "number=%llu\n", (unsigned long long)number);
	rdwr_rewind_text(h);
	text_put(fs, h);
}

void text_close(struct fs *fs, struct handle *h)
{
	struct text *t = h->priv;

	if (t)
		buf_fini(&t->buf);
	free(t);
}

uint64_t text_end(const struct handle *h)
{
	const struct text *t = h->priv;

	return t->start + t->buf.len;
}

/* What a handle has read of errors is kept as far as the ring itself goes back. */
static int errors_more(struct fs *fs, struct handle *h)
{
	struct where w = { .kind = h->kind };
	struct be_caller c = { .uid = h->uid };
	struct text *t = h->priv;

	if (t->buf.len >= 2 * ERRORS_BYTES) {
		t->start += t->buf.len - ERRORS_BYTES;
		buf_consume(&t->buf, t->buf.len - ERRORS_BYTES);
	}
	t->kept.pos = text_end(h);
	t->kept.seq = t->errors_seq;
	return fill(fs, &w, &c, &t->buf, &t->errors_seq, NULL);
}

void text_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
	       unsigned flags)
{
	struct text *t = h->priv;
	size_t len, pos;

	if (t->is_due && !make_due(fs, req, h, size, off))
		return;
	if (h->can_write)
		off = rdwr_text_pos(h, t->buf.len, size, off);
	if (h->kind == NODE_ERRORS && off >= text_end(h) && errors_more(fs, h)) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	text_put(fs, h);
	if (off < t->start) {
		fuse_reply_err(req, ESPIPE);
		return;
	}
	pos = (size_t)MIN(off - t->start, t->buf.len);
	len = MIN(t->buf.len - pos, size);
	fuse_reply_buf(req, len ? (char *)t->buf.data + pos : NULL, len);
}

uint64_t text_len(struct fs *fs, const struct where *w, uint32_t uid)
{
	struct be_caller c = { .uid = uid };
	uint64_t len, seq = 0;
	struct buf text;

	/* Made anew at each look: like the files of /proc, metrics has no size. Nor have others as
	 * long as logs are to be opened for them. */
	if (w->kind == NODE_METRICS)
		return 0;
	buf_init(&text);
	len = fill(fs, w, &c, &text, &seq, NULL) ? 0 : text.len;
	buf_fini(&text);
	return len;
}

const struct file_ops text_file_ops = {
	.open = text_open,
	.release = text_close,
	.read = text_read,
	.save = text_put,
	.resume = text_resume,
};
