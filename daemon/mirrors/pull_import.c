/* Appends what topicfs-mirror has fetched, and decides what the source's condition means. */
#include "daemon/mirrors/pull.h"

#include "lib/record/compressed.h"
#include "replication/append/part_import.h"
#include "replication/keys/part_key_home.h"

#include <errno.h>
#include <stdio.h>

/* The pause after an append that the partition has rejected. */
#define REJECTED_MS 500
/* More brokers than any source has. */
#define SOURCE_NODE_MAX 4096U

static void on_failed(struct pull *p, int err, const struct be_why *why)
{
	char reason[SENTENCE_MAX];

	if (err == -ESTALE || err == -EAGAIN) {
		pull_retry(p, 1);
	} else if (err == -EXDEV) {
		pull_stop(p, STATUS_CONFLICT, "%s", why->text);
	} else if (err == -EMSGSIZE || err == -EBADMSG) {
		pull_stop(p, STATUS_UNUSABLE, "cannot store the batch at offset %lld: %.200s",
			  (long long)part_written(p->part), why->text);
	} else {
		sentence_refuse(reason, "cannot append: %s",
				*why->text ? why->text : log_errno_name(err));
		pull_retry(p, REJECTED_MS);
		pull_set_trouble(p, STATUS_RETRYING, word_of(reason));
		p->is_rejected = true;
	}
}

/* ---- Batches ---- */

static int decode_records(struct mirrors *all, const struct mirror_message *m,
			  struct part_import *what)
{
	struct wire_batch b;
	const char *why;

	if (wire_get_unpacked(m->data.text, m->data.len, &b, &why) || b.cnt != m->end - m->offset)
		return -EBADMSG;
	buf_reset(&all->records);
	if (buf_reserve(&all->records, b.cnt * sizeof(struct record)))
		return -ENOMEM;
	what->recs = (struct record *)(void *)all->records.data;
	what->codec = m->kind <= WIRE_ZSTD ? m->kind : WIRE_PLAIN;
	return wire_get_records(&b, &all->headers, (struct record *)(void *)all->records.data);
}

static int decode(struct mirrors *all, const struct mirror_message *m, struct compressed *batch,
		  struct part_import *what)
{
	struct cursor c;

	if (m->offset < 0 || m->end <= m->offset)
		return -EBADMSG;
	if (m->type == MIRROR_SKIP)
		return 0;
	what->is_append_time = m->number;
	if (m->type == MIRROR_BATCH)
		return decode_records(all, m, what);
	cur_init(&c, m->data.text, m->data.len);
	what->batch = batch;
	if (compressed_get(&c, batch) || batch->cnt != m->end - m->offset)
		return -EBADMSG;
	return m->number ? compressed_stamp(batch, m->stable_end, &all->records) : 0;
}

/*
 * Compaction removes a tombstone delete.retention.ms after it has removed the key's older records.
 * A mirror that has such a record, and has been behind for that long, cannot tell whether a hole
 * had the tombstone. Without a hole, it has missed nothing however long it was behind.
 */
static bool may_miss_tombstones(const struct pull *p)
{
	const struct plog_config *config = p->part->topic->log_config;
	const struct metadata_mirror *m = pull_metadata(p)->mirror;
	int64_t complete_ms = MAX(pull_complete_ms(p), m->synced_ms);

	return config->compact &&
	       m->partitions[p->part->number].gap_offset != part_written(p->part) &&
	       p->link->all->host->now_ms - complete_ms > config->delete_retention_ms;
}

static int decompress(struct expansion *x, const struct part_import *what)
{
	struct batch_head head = { 0 };

	compressed_fill_head(what->batch, &head);
	head.attr |= what->is_append_time ? BATCH_LOG_APPEND_TIME : 0;
	return compressed_decode(x, &head, what->batch->bytes.text);
}

/* Fails with -EXDEV if the source has a key in another partition than key.index requires. */
static int check_homes(const struct be_partition *p, const struct part_import *what,
		       struct be_why *why)
{
	struct expansion x = { 0 };
	const struct record *recs;
	int r;

	if (!topic_checks_homes(p->topic))
		return 0;
	r = what->batch ? decompress(&x, what) : 0;
	if (r)
		snprintf(why->text, sizeof(why->text), "it cannot be decompressed");
	recs = what->batch ? x.recs : what->recs;
	for (int64_t off = what->offset; recs && !r && off < what->end; off++) {
		if (!topic_check_home(p->topic, p->number, &recs[off - what->offset], why))
			continue;
		snprintf(why->text, sizeof(why->text),
			 "the key at offset %lld is not in its murmur2 partition: set "
			 "key.index=false in the mirror's config",
			 (long long)off);
		r = -EXDEV;
	}
	expansion_fini(&x);
	return r;
}

static void hold_credit(struct pull *p, int64_t len)
{
	if (!len)
		return;
	if (!p->held_len) {
		p->marked_len = len;
		p->marked_end = part_written(p->part);
		list_put(&p->link->pulls.unacknowledged, &p->unacknowledged);
	}
	p->held_len += len;
	p->link->channel.held_len += len;
}

static void import(struct pull *p, const struct mirror_message *m)
{
	struct part_import what = {
		.offset = m->offset, .end = m->end, .epoch = p->epoch, .source_epoch = m->epoch
	};
	struct be_why why = { 0 };
	struct compressed batch;
	int r = decode(p->link->all, m, &batch, &what);

	PRE(pull_topic(p)->mode == MODE_COPY && p->part->is_mirror);
	pull_update_times(p);
	if (!r && m->type == MIRROR_SKIP && m->kind == SKIP_HOLE && may_miss_tombstones(p)) {
		p->source_end = MAX(p->source_end, m->end);
		pull_stop(
			p, STATUS_OVERTAKEN,
			"the mirror was behind for longer than delete.retention.ms, so compaction "
			"may have removed tombstones after offset %lld: delete the topic to copy "
			"it again, or write accept",
			(long long)m->offset);
		return;
	}
	if (r)
		snprintf(why.text, sizeof(why.text), "%s",
			 r == -ENOMEM ? "out of memory" : "it is malformed");
	else
		r = check_homes(p->part, &what, &why) ?: part_import(p->part, &what, &why);
	if (r) {
		on_failed(p, r, &why);
		return;
	}
	p->known_end = m->end;
	p->known_epoch = MAX(m->epoch, -1);
	p->source_end = MAX(p->source_end, m->end);
	p->link->pulls.record_cnt += m->type == MIRROR_SKIP ? 0 : (uint64_t)(m->end - m->offset);
	p->link->pulls.byte_cnt += (uint64_t)mirror_cost(m);
	hold_credit(p, mirror_cost(m));
	p->is_rejected = false;
	if (p->trouble != STATUS_MIRRORING)
		pull_set_trouble(p, STATUS_MIRRORING, word_of(""));
}

/* ---- The source's condition ---- */

static struct source_node *find_node(struct pulls *all, int32_t id)
{
	size_t cnt = all->nodes.len / sizeof(struct source_node);
	struct source_node *nodes = (struct source_node *)(void *)all->nodes.data;

	for (size_t i = 0; i < cnt; i++)
		if (nodes[i].id == id)
			return &nodes[i];
	if (cnt == SOURCE_NODE_MAX)
		return NULL;
	buf_put(&all->nodes, &(struct source_node){ .id = id }, sizeof(*nodes));
	return buf_err(&all->nodes) ? NULL : (struct source_node *)(void *)all->nodes.data + cnt;
}

static void on_fetching(struct pull *p, const struct mirror_message *m)
{
	struct pulls *all = &p->link->pulls;
	struct source_node *node = find_node(all, m->number);
	int64_t now_ms = p->link->all->host->now_ms;

	p->node_idx = node ? (int32_t)(node - (struct source_node *)(void *)all->nodes.data) : -1;
	p->fetched_ms = now_ms;
	p->source_start = m->offset;
	p->source_stable_end = m->stable_end;
	p->source_end = m->end;
	if (!p->sample_ms && m->end >= 0) {
		p->sample_ms = now_ms;
		p->sample_end = m->end;
	}
	if (!p->is_rejected)
		pull_set_trouble(p, STATUS_MIRRORING, word_of(""));
	if (pull_topic(p)->follows_start && m->offset > part_view(p->part)->start &&
	    list_is_empty(&p->untrimmed))
		list_put(&all->untrimmed, &p->untrimmed);
}

static void on_overtaken(struct pull *p, int64_t start)
{
	int64_t end = part_written(p->part);
	const struct part_import gap = {
		.offset = end, .end = start, .epoch = p->epoch, .source_epoch = -1
	};
	struct be_why why = { 0 };
	int r;

	if (start <= end) {
		pull_retry(p, REJECTED_MS);
		return;
	}
	if (!pull_topic(p)->follows_start &&
	    pull_metadata(p)->mirror->partitions[p->part->number].gap_offset != end) {
		pull_stop(p, STATUS_OVERTAKEN,
			  "the source has deleted offsets %lld to %lld before they were copied: "
			  "write accept to continue without them",
			  (long long)end, (long long)start - 1);
		return;
	}
	r = end ? part_import(p->part, &gap, &why)
		: part_import_start(p->part, p->epoch, start, &why);
	if (r)
		on_failed(p, r, &why);
	else
		pull_retry(p, 0);
}

static void on_state(struct pull *p, const struct mirror_message *m)
{
	pull_update_times(p);
	p->node_idx = -1;
	switch ((enum mirror_condition)m->kind) {
	case SOURCE_FETCHING:
		on_fetching(p, m);
		break;
	case SOURCE_DELETED:
	case SOURCE_RECREATED:
		pull_set_trouble(p, m->kind == SOURCE_DELETED ? STATUS_DELETED : STATUS_RECREATED,
				 m->text);
		break;
	case SOURCE_DIVERGED:
		/* The mark makes this permanent. Until then, the next attempt finds it again. */
		pull_mark(p, (struct mirror_mark){ .kind = MARK_DIVERGED, .source_end = m->end });
		pull_stop(p, STATUS_DIVERGED, "%.*s", (int)m->text.len, m->text.text);
		break;
	case SOURCE_OVERTAKEN:
		p->source_end = MAX(p->source_end, MAX(m->end, m->offset));
		on_overtaken(p, m->offset);
		break;
	case SOURCE_UNUSABLE:
		p->source_end = MAX(p->source_end, m->end);
		pull_stop(p, STATUS_UNUSABLE, "%.*s", (int)m->text.len, m->text.text);
		break;
	case SOURCE_RETRYING:
	case SOURCE_CONDITION_CNT:
		pull_set_trouble(p, STATUS_RETRYING, m->text);
		break;
	}
}

bool pull_on_message(struct link *l, const struct mirror_message *m)
{
	struct source_node *node =
		m->type == MIRROR_FETCHED ? find_node(&l->pulls, m->number) : NULL;
	struct pull *p = m->type == MIRROR_FETCHED ? NULL : pull_of_message(l, m);

	if (node)
		node->fetched_ms = l->all->host->now_ms;
	if (!p)
		return true;
	if (!pull_leads(p))
		pull_retry(p, 1);
	else if (m->type == MIRROR_STATE)
		on_state(p, m);
	else if (part_delays_appends(READ_NOW, p->part->topic, p->part))
		return false;
	else
		import(p, m);
	return true;
}
