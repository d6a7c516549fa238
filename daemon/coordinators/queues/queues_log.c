/*
 * Writes the state of queues to __consumer_offsets, and loads it. The start of a partition is an
 * ordinary committed offset.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/assert.h"

#include <errno.h>
#include <stdlib.h>

/* A batch ends when its values reach this size. */
#define BATCH_BYTES_MAX MIB

/* Records under construction. Their bytes move while they grow, so they are located last. */
struct writer {
	struct coordinator *c;
	struct coord_group *g;
	struct buf *offsets; /* struct group_offset */
	struct buf *recs;    /* struct record, with only the lengths set */
	struct buf *bytes;   /* the value and then the key of each record */
	size_t value_pos;    /* where the next record's value starts */
};

static struct writer writer_of(struct coordinator *c, struct coord_group *g)
{
	struct buf *scratch = c->queues->scratch;

	for (unsigned i = 0; i < ARRAY_CNT(c->queues->scratch); i++)
		buf_reset(&scratch[i]);
	return (struct writer){ c, g, &scratch[0], &scratch[1], &scratch[2], 0 };
}

/* Ends a record whose value was appended to w->bytes. Without a value, it is a tombstone. */
static void end_record(struct writer *w, const struct group_key *k)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t len = w->bytes->len - w->value_pos;
	struct record rec = { .key_len = (uint32_t)group_key_encode(k, key),
			      .value_len = len ? (uint32_t)len : RECORD_NULL,
			      .timestamp_ms = w->c->host->now_ms,
			      .offset = -1 };

	buf_put(w->bytes, key, rec.key_len);
	buf_put(w->recs, &rec, sizeof(rec));
	w->value_pos = w->bytes->len;
}

static struct group_key key_of(const struct coord_group *g, enum group_key_type type,
			       const struct be_partition *p)
{
	struct group_key k = { .type = type, .partition = p ? p->number : 0 };

	memcpy(k.group_id, g->be.id, 16);
	if (p)
		memcpy(k.topic_id, p->topic->id, 16);
	return k;
}

/* Appends the offsets with the first batch of records, and then the other batches. */
static int write_all(struct writer *w)
{
	struct record *recs = (void *)w->recs->data;
	uint32_t cnt = (uint32_t)(w->recs->len / sizeof(*recs));
	uint32_t offset_cnt = (uint32_t)(w->offsets->len / sizeof(struct group_offset));
	const uint8_t *pos = w->bytes->data;
	int r = buf_err(w->offsets) || buf_err(w->recs) || buf_err(w->bytes) ? -ENOMEM : 0;

	for (uint32_t done = 0, n; !r && (offset_cnt || done < cnt); done += n, offset_cnt = 0) {
		const uint8_t *first = pos;

		for (n = 0; done + n < cnt && (size_t)(pos - first) < BATCH_BYTES_MAX; n++) {
			struct record *rec = &recs[done + n];

			if (rec->value_len != RECORD_NULL) {
				rec->value = pos;
				pos += rec->value_len;
			}
			rec->key = pos;
			pos += rec->key_len;
		}
		r = coord_write_batch(w->c, w->g, (const void *)w->offsets->data, offset_cnt,
				      n ? recs + done : NULL, n, NULL);
	}
	/* The caller marks every change as stored. */
	POST(r || (size_t)(pos - w->bytes->data) == w->bytes->len);
	return r;
}

static void put_start(struct writer *w, const struct coord_part *part)
{
	const struct be_partition *p = part->p;
	const struct group_offset *now = group_offset_find(w->g->core, p->topic->id, p->number);
	struct group_offset o = { .partition = p->number,
				  .offset = part->q.start,
				  .leader_epoch = part->q.epoch,
				  .commit_ms = w->c->host->now_ms,
				  .delivered_off = -1,
				  .metadata = "" };

	if (!part->has_start || (now && now->offset == o.offset && !now->is_past_end))
		return;
	memcpy(o.topic_id, p->topic->id, 16);
	buf_put(w->offsets, &o, sizeof(o));
}

static bool stores_offsets(const struct writer *w)
{
	return metadata_version(host_metadata(w->g->c->host)) >= SINCE_LETTER_OFFSETS;
}

static void put_chunks(struct writer *w, const struct coord_part *part)
{
	struct group_key k = key_of(w->g, GROUP_KEY_CHUNK, part->p);
	struct queue_changes it = { 0 };

	while (queue_next_change(&part->q, &it, w->bytes, &k.base))
		end_record(w, &k);
	if (part->q.letter_cnt == part->stored_letter_cnt && !part->q.has_lost_letters)
		return;
	k = key_of(w->g, GROUP_KEY_LETTERS, part->p);
	if (part->q.letter_cnt)
		queue_letters_encode(part->q.letter_cnt,
				     stores_offsets(w) ? &part->q.letters : &(struct marks){},
				     w->bytes);
	end_record(w, &k);
}

static void put_head(struct writer *w, const struct coord_queue *q)
{
	struct group_key k = key_of(w->g, GROUP_KEY_QUEUE, NULL);
	struct buf nodes = { 0 };

	LIST_FOREACH(pos, &q->mounts)
		buf_put_le32(&nodes, LIST_ENTRY(pos, struct coord_mount, link)->node);
	queue_head_encode(&(struct queue_head){ .token_limit = q->token_limit,
						.mount_cnt = (uint32_t)(nodes.len / 4),
						.mounts = nodes.data },
			  w->bytes);
	if (buf_err(&nodes))
		w->bytes->err = -ENOMEM;
	end_record(w, &k);
	buf_fini(&nodes);
}

int queue_store(struct coord_queue *q, const struct coord_part *ended)
{
	struct writer w;
	int r;

	if (list_is_empty(&q->changed) && !q->is_head_changed && !ended)
		return 0;
	w = writer_of(q->c, q->g);
	LIST_FOREACH(pos, &q->changed) {
		put_start(&w, LIST_ENTRY(pos, struct coord_part, of_changed));
		put_chunks(&w, LIST_ENTRY(pos, struct coord_part, of_changed));
	}
	/* A mount leaves the head only after the end of its leases is stored. */
	if (q->is_head_changed)
		put_head(&w, q);
	if (ended) {
		struct group_key k = key_of(q->g, GROUP_KEY_INTENT, ended->p);

		end_record(&w, &k);
	}
	r = write_all(&w);
	if (r)
		return r;
	q->g->commits += w.offsets->len / sizeof(struct group_offset);
	LIST_FOREACH_SAFE(pos, tmp, &q->changed) {
		struct coord_part *part = LIST_ENTRY(pos, struct coord_part, of_changed);

		queue_on_stored(&part->q);
		part->stored_letter_cnt = part->q.letter_cnt;
		list_remove(pos);
	}
	if (q->is_head_changed)
		q->head_end = part_written(q->g->home);
	q->is_head_stored |= q->is_head_changed;
	q->is_head_changed = false;
	return 0;
}

static void write_tombstones(struct writer *w)
{
	int r = write_all(w);

	if (r)
		LOG_AT(LOG_WARN, w->g->be.name, r,
		       "cannot remove the queue's state; retrying at the next startup");
}

void feed_erase(struct coord_feed *f)
{
	struct writer w = writer_of(f->queue->c, f->queue->g);

	for (uint32_t i = 0; i < f->part_cnt; i++) {
		queue_seek(&f->parts[i]->q, 0, -1);
		f->parts[i]->q.letter_cnt = 0;
		put_chunks(&w, f->parts[i]);
	}
	write_tombstones(&w);
}

void queue_erase_head(struct coord_queue *q)
{
	struct writer w = writer_of(q->c, q->g);
	struct group_key k = key_of(q->g, GROUP_KEY_QUEUE, NULL);

	if (q->is_head_stored)
		end_record(&w, &k);
	write_tombstones(&w);
}

/* ---- Loading ---- */

/* A record of a deleted group or topic, or of a group that is no longer a queue. */
struct orphan {
	uint8_t key[GROUP_KEY_LEN_MAX];
	struct be_partition *home;
	int64_t off;
	bool is_null;
	uint32_t key_len;
};

static int add_orphan(struct coordinator *c, struct be_partition *home, const struct record *rec)
{
	struct orphan o = { .home = home,
			    .off = rec->offset,
			    .is_null = rec->value_len == RECORD_NULL,
			    .key_len = rec->key_len };

	memcpy(o.key, rec->key, rec->key_len);
	buf_put(&c->queues->orphans, &o, sizeof(o));
	return buf_err(&c->queues->orphans);
}

static int compare_orphans(const void *a, const void *b)
{
	const struct orphan *x = a, *y = b;
	int order = memcmp(x->key, y->key, sizeof(x->key));

	return order ? order : (x->off > y->off) - (x->off < y->off);
}

int queues_erase_orphans(struct coordinator *c)
{
	struct orphan *all = (void *)c->queues->orphans.data;
	size_t cnt = c->queues->orphans.len / sizeof(*all);
	int r = 0;

	if (cnt)
		qsort(all, cnt, sizeof(*all), compare_orphans);
	for (size_t i = 0; !r && i < cnt; i++) {
		struct coord_group g = { .home = all[i].home };
		struct record rec = { .key = all[i].key,
				      .key_len = all[i].key_len,
				      .value_len = RECORD_NULL,
				      .timestamp_ms = c->host->now_ms,
				      .offset = -1 };
		bool is_last =
			i + 1 == cnt || memcmp(all[i].key, all[i + 1].key, sizeof(all->key)) != 0;

		if (is_last && !all[i].is_null)
			r = coord_append(c, &g, &rec, 1);
	}
	buf_fini(&c->queues->orphans);
	return r;
}

static int load_head(struct coord_queue *q, const struct record *rec)
{
	struct queue_head head = { 0 };
	int r = rec->value_len == RECORD_NULL
			? 0
			: queue_head_decode(rec->value, rec->value_len, &head);

	if (r)
		return r;
	q->is_head_stored = rec->value_len != RECORD_NULL;
	q->token_limit = MAX(q->token_limit, head.token_limit);
	LIST_FOREACH_SAFE(pos, tmp, &q->mounts)
		mount_put(q, LIST_ENTRY(pos, struct coord_mount, link));
	for (size_t i = 0; q->c->host->cluster && i < head.mount_cnt; i++)
		mount_get(q, le32_load(head.mounts + i * sizeof(uint32_t)));
	return 0;
}

int queue_load_record(struct coordinator *c, struct coord_queue *q, struct be_partition *home,
		      const struct group_key *k, const struct record *rec)
{
	struct be_topic *t = host_stored_topic(c->host, k->topic_id);
	bool is_null = rec->value_len == RECORD_NULL;
	struct coord_part *part;
	int r = 0;

	if (q && k->type == GROUP_KEY_QUEUE)
		return load_head(q, rec);
	if (!q || !t || k->partition >= t->part_cnt)
		return add_orphan(c, home, rec);
	part = feed_get(q, t)->parts[k->partition];
	if (k->type == GROUP_KEY_CHUNK)
		return queue_load(&part->q, k->base, is_null ? NULL : rec->value, rec->value_len);
	part->q.letter_cnt = part->q.letters.cnt = 0;
	if (!is_null)
		r = queue_letters_decode(rec->value, rec->value_len, &part->q.letter_cnt,
					 &part->q.letters);
	part->stored_letter_cnt = part->q.letter_cnt;
	return r;
}
