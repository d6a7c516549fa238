/*
 * Moves the resumable producers of a snapshot to the positions that the restored records have.
 *
 * A producer of lines starts at a checkpoint that is in the store, and advances over its batches in
 * the ranges after it. A JSON producer goes back to a position that all its partitions have.
 */
#include "daemon/tiering/backup/restore.h"

#include "daemon/coordinators/producers/producer.h"
#include "daemon/coordinators/producers/producer_start.h"
#include "daemon/coordinators/producers/producers.h"
#include "lib/base/array.h"
#include "lib/base/producer_id.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct resumed {
	const struct metadata_topic *topic;
	uint32_t partition;
	struct record rec;
	struct producer_state s;
	uint64_t tail_pos; /* the tail is valid at this position only */
	struct cursor tail, start, sum;
	bool is_json, is_scanned, may_repeat;
};

struct table {
	struct resumed *v; /* sorted with compare() */
	size_t cnt;
};

static int compare(const void *a, const void *b)
{
	const struct resumed *x = a, *y = b;

	if (x->topic != y->topic)
		return strcmp(x->topic->name, y->topic->name);
	if (x->partition != y->partition)
		return x->partition < y->partition ? -1 : 1;
	return x->s.number < y->s.number ? -1 : x->s.number > y->s.number;
}

/* The partition's first producer whose number is at least this one, or NULL. */
static struct resumed *find(const struct table *all, const struct backup_part *p, int64_t number)
{
	const struct resumed want = { p->topic, p->owner.partition, .s.number = number };
	size_t lo = ARRAY_SEARCH(i, 0, all->cnt, compare(&all->v[i], &want) < 0);

	if (lo == all->cnt || all->v[lo].topic != want.topic ||
	    all->v[lo].partition != want.partition)
		return NULL;
	return &all->v[lo];
}

/* ---- Checkpoints ---- */

static void choose_for_lines(struct resumed *p, const struct producer_headers *h)
{
	const struct tier_extent *e = &p->topic->remote[p->partition].extent;
	struct producer_at older = h->uploaded;
	/* A later leader may have given the checkpoint's offset to other records. */
	bool is_doubtful = h->has_uploaded && h->epoch >= 0 && h->epoch < e->last_epoch &&
			   older.end >= e->start;

	p->is_scanned = true;
	if (p->s.at.end <= e->end && !is_doubtful)
		return;
	if (older.end > e->end && older.pos)
		older = (struct producer_at){ 0 };
	p->may_repeat = older.end < e->start;
	/* A batch has only 31 bits of its position. */
	p->is_scanned = !p->may_repeat || p->s.at.pos - older.pos <= INT32_MAX;
	p->s.at = older;
}

static void choose_for_json(struct resumed *p, struct producer_headers *h)
{
	bool is_uploaded = h->has_uploaded;
	uint32_t partition;
	int64_t end;

	while (producer_next_need(&h->needs, &partition, &end))
		is_uploaded &= partition < p->topic->partition_cnt &&
			       end <= p->topic->remote[partition].extent.end;
	if (!is_uploaded)
		p->s.at = h->uploaded;
	/* The tail starts with the number of shares, which were being appended. */
	p->may_repeat = cur_get_le32(&p->tail) || !is_uploaded;
	if (p->may_repeat)
		p->tail_pos = UINT64_MAX;
}

/* Returns -ENOENT if the producer's topic is gone. */
static int decode(const struct metadata *md, const struct tier_group_record *g, struct resumed *ret)
{
	char name[NODE_NAME_MAX + 1];
	struct record *rec = &ret->rec;
	struct producer_headers h;
	const void *value, *tail;
	uint8_t topic_id[16];
	struct cursor c = cur_of(g->value, g->value_len);
	size_t len;

	rec->key_len = cur_get_le16(&c);
	rec->key = cur_get(&c, rec->key_len);
	rec->headers_len = cur_get_le32(&c);
	rec->headers = cur_get(&c, rec->headers_len);
	len = cur_left(&c);
	value = cur_get(&c, len);
	if (c.err || producer_key_decode(rec->key, rec->key_len, topic_id, name) ||
	    producer_state_decode(value, len, &ret->s, &tail, &len))
		return -EBADMSG;
	ret->topic = metadata_find_topic_id(md, topic_id);
	ret->partition = producer_partition(name, ret->s.part_cnt);
	if (!ret->topic || !ret->topic->remote || ret->s.part_cnt > ret->topic->partition_cnt ||
	    ret->partition >= ret->topic->partition_cnt)
		return -ENOENT;
	ret->s.number &= PRODUCER_ID_INTERNAL_MASK;
	ret->is_json = producer_is_json(name);
	ret->tail_pos = ret->s.at.pos;
	cur_init(&ret->tail, tail, len);
	producer_headers_decode(rec->headers, rec->headers_len, &h);
	ret->start = h.start;
	ret->sum = h.sum;
	if (ret->is_json)
		choose_for_json(ret, &h);
	else
		choose_for_lines(ret, &h);
	return 0;
}

/* ---- Ranges ---- */

static int64_t first_offset(void *all, const struct backup_part *part)
{
	int64_t first = INT64_MAX;

	for (struct resumed *p = find(all, part, 0); p; p = find(all, part, p->s.number + 1))
		if (p->is_scanned)
			first = MIN(first, p->s.at.end);
	return first;
}

static void on_fault(void *all, const struct backup_part *part)
{
	for (struct resumed *p = find(all, part, 0); p; p = find(all, part, p->s.number + 1))
		p->may_repeat |= p->is_scanned && p->s.at.end < part->extent.end;
}

static int read_block(struct table *all, const struct backup_part *part, const struct buf *export)
{
	struct copy_reader reader;
	const struct batch_head *h = &reader.head;
	int r = copy_reader_init(&reader, export->data, export->len);

	while (r >= 0 && (r = copy_reader_next(&reader)) == 1) {
		struct resumed *p = find(all, part, h->producer_id);

		if (!p || p->s.number != h->producer_id || !p->is_scanned ||
		    h->base_offset < p->s.at.end)
			continue;
		producer_on_batch(&p->s, h->base_sequence, h->plain_len, h->base_offset + h->cnt);
		p->may_repeat = false;
	}
	return r;
}

static int read_range(void *all, const struct backup_part *part, const struct tier_entry *range,
		      const struct buf *object)
{
	int r = 0;

	for (uint32_t i = 0; !r && !tier_is_placeholder(range) && i < range->block_cnt; i++) {
		struct tier_decoded d = { 0 };

		r = backup_decode_block(part, &range->blocks[i], object, &d);
		if (!r)
			r = read_block(all, part, &d.export);
		tier_decoded_fini(&d);
	}
	return r;
}

/* ---- Records ---- */

static void report(const struct resumed *p, uint64_t size)
{
	char name[NODE_NAME_MAX + 1];
	uint8_t topic_id[16];

	if (p->may_repeat && !producer_key_decode(p->rec.key, p->rec.key_len, topic_id, name))
		printf("%s: producer %s resumes at byte %llu; later lines may become duplicates\n",
		       p->topic->name, name, (unsigned long long)size);
}

static int write_producer(struct restore *r, const struct metadata_topic *home, struct resumed *p)
{
	size_t tail_len = p->s.at.pos == p->tail_pos ? cur_left(&p->tail) : 0;
	uint8_t uploaded[2 * sizeof(uint64_t)];
	struct producer_start start;
	struct buf b = { 0 };
	/* The ranges remember the old number's sequences, and would drop the lines that repeat. */
	int err = disk_random(r->disk, &p->s.number, sizeof(p->s.number));

	p->s.number &= PRODUCER_ID_INTERNAL_MASK;
	p->s.at.end = p->topic->remote[p->partition].extent.end;
	p->s.safe = p->s.at;
	p->s.session = 0;
	le64_store(uploaded, p->s.at.pos);
	le64_store(uploaded + sizeof(uint64_t), (uint64_t)p->s.at.end);
	record_header_put(&b, PRODUCER_UPLOADED_HEADER, strlen(PRODUCER_UPLOADED_HEADER), uploaded,
			  sizeof(uploaded));
	producer_start_get(p->start, p->sum, &start);
	producer_start_truncate(&start, p->s.at.pos);
	producer_start_put(&start, &b);
	p->rec.headers_len = (uint32_t)b.len;
	producer_state_encode(&p->s, NULL, 0, &b);
	if (p->is_json)
		buf_put_le32(&b, 0);
	buf_put(&b, cur_get(&p->tail, tail_len), tail_len);
	if (!err)
		err = buf_err(&b);
	if (!err) {
		p->rec.headers = b.data;
		p->rec.value = b.data + p->rec.headers_len;
		p->rec.value_len = (uint32_t)b.len - p->rec.headers_len;
		err = restore_append(r, home,
				     producer_shard_hash(metadata_topic_home(p->topic)) %
					     home->partition_cnt,
				     &p->rec);
	}
	buf_fini(&b);
	report(p, p->s.at.pos + tail_len);
	return restore_fail_disk(r, err);
}

int restore_producers(struct restore *r)
{
	const struct metadata *md = r->backup.md;
	const struct metadata_topic *home =
		metadata_find_topic(md, metadata_role_topic(md, ROLE_PRODUCER_SHARDS))
			?: metadata_find_topic(md, PRODUCERS_TOPIC);
	struct cursor records = r->backup.snapshot.records;
	struct tier_group_record g;
	struct buf array = { 0 };
	struct table all;
	const struct backup_visitor v = {
		.ctx = &all, .first = first_offset, .on_range = read_range, .on_fault = on_fault
	};
	int err = 0;

	while (!err && home && tier_snapshot_next(&records, &g)) {
		struct resumed p = { 0 };

		err = g.partition == TIER_PRODUCER_RECORD ? decode(md, &g, &p) : -ENOENT;
		if (!err)
			buf_put(&array, &p, sizeof(p));
		if (err != -EBADMSG)
			err = buf_err(&array);
	}
	all = (struct table){ (void *)array.data, array.len / sizeof(*all.v) };
	if (err) {
		err = backup_fail(-EIO, "cannot load the producers: %s", strerror(-err));
	} else if (home && all.cnt) {
		qsort(all.v, all.cnt, sizeof(*all.v), compare);
		err = backup_scan(&r->backup, &v);
		for (size_t i = 0; !err && i < all.cnt; i++)
			err = write_producer(r, home, &all.v[i]);
	}
	buf_fini(&array);
	return err;
}
