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
#include "shared/backend/backend_access.h"
#include "shared/backend/backend_groups.h"

#include <errno.h>
#include <stdlib.h>

static const char text_readme[] =
	"topicfs: a log you can cat\n"
	"\n"
	"topicfs is a Kafka-style message broker that you use through files. A topic is a "
	"directory, and a partition\n"
	"is an append-only file with one record per line. Run these examples in the directory that "
	"holds this file.\n"
	"\n"
	"Produce and consume\n"
	"  mkdir topics/orders                 create a topic with one partition\n"
	"  echo 'create chairs num.partitions=3' > cluster/control      create a topic with "
	"settings\n"
	"  echo hello >> topics/orders/0       append a record (> fails, because records are never "
	"overwritten)\n"
	"  echo '{\"key\":\"k1\",\"value\":\"v\",\"headers\":{\"h\":\"x\"}}' >> "
	"topics/orders/all.json\n"
	"  cat topics/orders/0                 read partition 0; tail -f, grep, wc and less also "
	"work\n"
	"  cat topics/orders/0@latest          wait for new records without polling\n"
	"  echo retention.ms=86400000 > topics/orders/config            change a setting\n"
	"  echo 'delete-records orders 0 latest' > cluster/control      delete the records and "
	"keep the topic\n"
	"\n"
	"Files in a topic\n"
	"  0 1 2 ...       The partitions.\n"
	"  all             A read merges the partitions by time. A write goes to one, or with "
	"by-key/KEY to the key's.\n"
	"  keys/KEY/value  With key.index=true: use cat, >, cp and rm. ls keys/%a% lists the "
	"keys that start with a.\n"
	"  after/10m       Appends records that work queues deliver ten minutes later.\n"
	"  config, status  Settings as name=value lines; each partition's leader, offsets and "
	"size.\n"
	"  producers/ID    Exactly-once ingestion with cp, dd or rsync. Its size is the number of "
	"bytes received.\n"
	"\n"
	"Select a position and a format (ls does not list these names)\n"
	"  NAME[@POSITION[..[POSITION]]][.FORMAT]      NAME is a partition number or all.\n"
	"  POSITION   earliest, latest, OFFSET, -N (the last N records), 2026-02-02T10:00:00Z or "
	"tMILLISECONDS\n"
	"  FORMAT     lines (default), json, jsonl (decoded values), msg (one record per call), "
	"batch (Kafka batches)\n"
	"  0@100         from offset 100, then wait for more      0@-10..     the last ten "
	"records, then EOF\n"
	"  0@100..200    offsets 100 to 199                       all.json    every record as "
	"JSON\n"
	"  all@-5m..     the last five minutes                    0@9,wait=5s EOF after five idle "
	"seconds\n"
	"\n"
	"Guarantees\n"
	"  A write of up to 1044480 bytes is atomic: its lines become consecutive records, or none "
	"is stored.\n"
	"  A write to 0@42 is stored only at offset 42. Otherwise it fails with EEXIST or ERANGE.\n"
	"  close, fsync, and writes with O_SYNC or O_DSYNC return when the records are on disk.\n"
	"  An incomplete last line is stored by its newline, fsync or the last close, unless its "
	"writer is killed.\n"
	"  If its offset is deleted or past the end, a stream fails once with ESTALE and resumes "
	"at the nearer end.\n"
	"  If you open a partition read-write, you can read one JSON line with the offset of each "
	"record you wrote.\n"
	"\n"
	"Consumer groups\n"
	"  mkdir groups/billing                create a group; a consumer joins by opening a topic "
	"in it\n"
	"  topicfs pipe, topicfs work --batch  the fast ways: filter a topic exactly once, or give "
	"a command batches\n"
	"  while read -r line; do ...; done < groups/billing/topics/orders@commit=next-read\n"
	"      This is far slower. Each read commits the earlier lines. Add ,until=end to stop at "
	"the end.\n"
	"  cat groups/billing/lag              show the lag; topics/orders@peek shows the backlog "
	"itself\n"
	"  echo 'orders 0 earliest' > groups/billing/seek      reset an offset (stop the consumers "
	"first)\n"
	"  echo 'orders 0 2' > groups/billing/commit           commit an offset manually\n"
	"  echo mode=queue > groups/billing/config             share single records (jobs) instead "
	"of partitions\n"
	"  cat groups/billing/topics/orders@take=1,wait=1s     lease a job, which repeats until "
	"you accept it\n"
	"      After the job, write 'accept TOPIC PARTITION OFFSET lease=LEASE' with its fields to "
	"groups/billing/ack.\n"
	"\n"
	"Transactions\n"
	"  A transaction commits records and consumer offsets together. Create the directory "
	"transactions/ID and keep\n"
	"  its control file open read-write. Write begin to control, records to "
	"transactions/ID/topics/TOPIC/...\n"
	"  and offsets to transactions/ID/offsets/GROUP. Then write commit or abort to control.\n"
	"\n"
	"Schemas\n"
	"  mkdir schemas/order && echo '{}' > schemas/order/1      register version 1 (JSON "
	"Schema, "
	"Avro or Protobuf)\n"
	"  With schema=order in its config, a topic rejects records that are not valid against the "
	"latest version.\n"
	"\n"
	"Errors, monitoring, mirrors and cleanup\n"
	"  tail errors            why your recent calls failed, and how much of a failed "
	"write was stored\n"
	"  cat health             the cluster's current problems, worst first; metrics has the "
	"numbers for Prometheus\n"
	"  ls links               links mirror another cluster's topics; mkdir one, then read its "
	"config and control\n"
	"  rmdir topics/orders    delete the topic (rm -r fails and deletes nothing)\n"
	"  mv trash/topics/orders@17 topics/orders    undo that, by default within a day\n";

/* The files that be_text() renders. */
static const struct {
	enum node_kind kind;
	enum be_text text;
} broker_texts[] = {
	{ NODE_METRICS, BE_TEXT_METRICS },	 { NODE_BROKERS, BE_TEXT_BROKERS },
	{ NODE_CONTROLLER, BE_TEXT_CONTROLLER }, { NODE_PARTITIONS, BE_TEXT_PARTITIONS },
	{ NODE_CONTROL, BE_TEXT_JOBS },		 { NODE_SETTINGS, BE_TEXT_SETTINGS },
	{ NODE_OVERRIDES, BE_TEXT_OVERRIDES },	 { NODE_PLAN, BE_TEXT_PLAN },
	{ NODE_SOCKET, BE_TEXT_SOCKET },	 { NODE_SCHEMA_LIST, BE_TEXT_SCHEMAS },
	{ NODE_CONFIG, BE_TEXT_CONFIG },	 { NODE_STATUS, BE_TEXT_STATUS },
	{ NODE_BACKUP, BE_TEXT_BACKUP },
};

static int fill_all(struct read_ctx *rc, struct fs *fs, const struct where *w,
		    const struct be_caller *c, struct buf *out, uint64_t *ret_seq,
		    struct be_why *why)
{
	/* Metrics tell what groups have committed, too. */
	if (w->group || w->kind == NODE_METRICS)
		member_flush(fs);
	if (w->transaction)
		return transaction_file_text(fs, w, out);
	if (w->group)
		return group_fill(rc, fs, w, c, out, why);
	switch (w->kind) {
	case NODE_README:
		buf_put_str(out, text_readme);
		return buf_err(out);
	case NODE_ERRORS:
		*ret_seq = errors_text_since(fs->errors, *ret_seq, c->uid, c->uid == 0, out);
		return buf_err(out);
	case NODE_GROUP_SHARDS:
		return be_group_shards(fs->host, c, out);
	case NODE_REDRIVE:
		return be_redrive_text(fs->host, w->topic, out, why);
	case NODE_STATS:
		return be_stats_print(fs->host, out);
	case NODE_HEALTH:
		member_flush(fs);
		return be_health_print(fs->host, c, out);
	case NODE_SCHEMA:
	case NODE_SUBJECT_CONFIG:
		return schema_file_fill(fs, w, out);
	default:
		break;
	}
	for (unsigned i = 0; i < ARRAY_CNT(broker_texts); i++) {
		if (broker_texts[i].kind == w->kind)
			return be_text(rc, fs->host, broker_texts[i].text, w->topic, out);
	}
	return -EINVAL;
}

static int fill(struct read_ctx *rc, struct fs *fs, const struct where *w,
		const struct be_caller *c, struct buf *out, uint64_t *ret_seq, struct be_why *why)
{
	return fill_all(rc, fs, w, c, out, ret_seq, why) ?: fs->filter_text(fs, c, w, out);
}

static struct text *text_new(struct handle *h)
{
	if (!h->priv)
		h->priv = calloc(1, sizeof(struct text));
	return h->priv;
}

int text_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
	      struct be_caller *c, struct be_why *why)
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
	return fill(rc, fs, w, c, &t->buf, &t->errors_seq, why);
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

static int resume_errors(struct text *t, const struct buf *saved)
{
	if (!saved->len)
		return -ENODATA;
	memcpy(&t->kept, saved->data, sizeof(t->kept));
	t->start = t->kept.pos;
	t->errors_seq = t->kept.seq;
	return 0;
}

int text_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct text *t = text_new(h);

	if (!t || rdwr_resume(h, saved->record->has_answers))
		return -ENOMEM;
	if (!h->can_read)
		return 0;
	if (h->kind == NODE_ERRORS)
		return resume_errors(t, &saved->bytes);
	t->is_due = true;
	t->old_end = saved->record->frontier;
	return 0;
}

/* Makes the text of a file that the process before has opened. False: the request is answered, done
 * again, or handed on. */
static bool make_due(struct file_read *rd)
{
	struct handle *h = rd->h;
	const struct where w = { .kind = h->kind,
				 .topic = h->topic,
				 .group = h->group,
				 .transaction = h->transaction,
				 .node = h->node };
	struct text *t = h->priv;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (rd->off && !h->can_write) {
		if (rd->off < t->old_end)
			fs_refuse_handle(rd->req, -ESTALE, h,
					 "the broker restarted during the read: read the file "
					 "again from the start");
		else
			fs_reply_buf(rd->req, NULL, 0);
		return false;
	}
	/* The process before coordinated the groups. */
	if (remote_is_text(h->kind) && remote_file_is_away(rd->fs, h)) {
		rd->flags = 0;
		remote_read(rd);
		return false;
	}
	if (fs_awaits_text(rd->req, h->kind))
		return false;
	fs_caller(rd->req, &c);
	if (h->kind == NODE_MEMBER)
		c.tgid = handle_tgid(h, c.pid);
	buf_reset(&t->buf);
	r = fill(rd->read, rd->fs, &w, &c, &t->buf, &t->errors_seq, &why);
	if (r == -EAGAIN)
		fs_redo(rd->req);
	else if (r)
		fs_refuse_handle(rd->req, r, h, "%s",
				 *why.text ? why.text : "cannot read the file");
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
	return fill(READ_NOW, fs, &w, &c, &t->buf, &t->errors_seq, NULL);
}

void text_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct text *t = h->priv;
	size_t len, pos;

	if (t->is_due && !make_due(rd))
		return;
	if (h->can_write)
		rd->off = rdwr_text_pos(h, t->buf.len, rd->size, rd->off);
	if (h->kind == NODE_ERRORS && rd->off >= text_end(h) && errors_more(rd->fs, h)) {
		fs_reply_err(rd->req, -ENOMEM);
		return;
	}
	text_put(rd->fs, h);
	if (rd->off < t->start) {
		fs_reply_err(rd->req, -ESPIPE);
		return;
	}
	pos = (size_t)MIN(rd->off - t->start, t->buf.len);
	len = MIN(t->buf.len - pos, rd->size);
	fs_reply_buf(rd->req, len ? t->buf.data + pos : NULL, len);
}

bool text_len_is_outdated(const struct fs *fs, enum node_kind kind)
{
	return node_is_access(kind) &&
	       fs->access_sizes[kind - NODE_USERS].generation != fs->access_generation;
}

/* tar saves only as many bytes as stat() reports. */
static uint64_t access_len(struct fs *fs, unsigned table)
{
	struct buf text = { 0 };

	if (text_len_is_outdated(fs, NODE_USERS + table)) {
		be_access_print(fs->host, table, &text);
		fs->access_sizes[table].generation = buf_err(&text) ? 0 : fs->access_generation;
		fs->access_sizes[table].len = text.len;
		buf_fini(&text);
	}
	return fs->access_sizes[table].len;
}

uint64_t text_len(struct read_ctx *rc, struct fs *fs, const struct where *w, uint32_t uid)
{
	struct be_caller c = { .uid = uid };
	uint64_t len, seq = 0;
	struct buf text;

	if (node_is_access(w->kind))
		return access_len(fs, w->kind - NODE_USERS);
	/* Made anew at each look: like the files of /proc, metrics has no size. Nor have others as
	 * long as logs are to be opened for them. */
	if (w->kind == NODE_METRICS || w->kind == NODE_USAGE || w->kind == NODE_VERIFIERS ||
	    w->kind == NODE_GROUP_SHARDS || w->kind == NODE_REDRIVE || node_is_gathered(w->kind) ||
	    node_is_link_file(w->kind))
		return 0;
	buf_init(&text);
	len = fill(rc, fs, w, &c, &text, &seq, NULL) ? 0 : text.len;
	buf_fini(&text);
	return len;
}

size_t text_bytes(const struct handle *h)
{
	return ((const struct text *)h->priv)->buf.cap;
}

const struct file_ops text_file_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
};
