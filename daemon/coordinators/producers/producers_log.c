/*
 * Persists producers in their shard's log, and recovers their positions from the partition logs.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/log.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* How far back resent data is compared with the stored data. */
#define COMPARE_BYTES MIB
#define COMPARE_BATCHES 64U

/* Whether a partition's log is scanned for its producers as soon as it is opened. A replicated one
 * is scanned only on demand, because its leader must first be fenced (producers_owner.c). */
static bool is_scanned_at_open(const struct producers *all)
{
	return !all->host->cluster;
}

/* ---- Records ---- */

int producers_open_home(struct producers *all)
{
	return tenure_open_log(all->host, tenure_topic_name(&all->tenure), all->tenure.first,
			       &all->home);
}

void producers_mark_current(struct producer *p)
{
	const struct part_view *view = part_view(p->be.part);

	/* The local view may not include an append that another broker has just committed. */
	if (p->is_json || p->epoch == part_leader_epoch(p->be.part))
		p->s.at.end = MAX(p->s.at.end, part_next_offset(p->be.part));
	p->seen_pos = view->end_pos;
}

/* An earlier checkpoint becomes `safe` once the log is durable up to it. */
static void move_safe(struct producer *p)
{
	if (p->is_json || p->mark.end > part_synced_end(p->be.part))
		return;
	p->s.safe = p->mark;
	p->mark = p->s.at;
}

static void put_epoch(struct buf *out, int32_t epoch)
{
	uint8_t value[sizeof(epoch)];

	le32_store(value, (uint32_t)epoch);
	record_header_put(out, PRODUCER_EPOCH_HEADER, strlen(PRODUCER_EPOCH_HEADER), value,
			  sizeof(value));
}

static void put_origin(struct buf *out, const struct producer_origin *origin)
{
	uint8_t value[PRODUCER_ORIGIN_LEN];

	le32_store(value, origin->demotion);
	le64_store(value + 4, origin->pos);
	record_header_put(out, PRODUCER_ORIGIN_HEADER, strlen(PRODUCER_ORIGIN_HEADER), value,
			  sizeof(value));
}

int producers_write_record(struct producers *all, struct producer *p, bool is_end)
{
	struct buf *scratch = &all->shards->scratch;
	uint8_t key[PRODUCER_KEY_MAX];
	struct record rec = { .key = key,
			      .key_len = (uint32_t)producer_key_encode(p->topic->id, p->name, key),
			      .value_len = RECORD_NULL,
			      .timestamp_ms =
				      p->be.written_ms ? p->be.written_ms : all->host->now_ms,
			      .offset = -1 };
	int r = producers_open_home(all);

	/* The checkpoint must be at the end of a closed batch, which no later line can extend. */
	if (!r && !is_end && p->be.part->is_open)
		r = part_describe(p->be.part);
	if (r)
		return r;
	if (!is_end) {
		move_safe(p);
		ASSERT(p->s.safe.pos <= p->s.at.pos && p->s.safe.end <= p->s.at.end);
		if (tenure_needs_proof(all->home))
			p->s.session = MAX(p->s.session, p->be.session);
		buf_reset(scratch);
		if (p->epoch >= 0)
			put_epoch(scratch, p->epoch);
		if (p->origin.is_set)
			put_origin(scratch, &p->origin);
		producers_put_uploaded(p, scratch);
		producers_put_receipts(p, scratch);
		producer_start_put(&p->start, scratch);
		rec.headers_len = (uint32_t)scratch->len;
		producer_state_encode(&p->s, NULL, 0, scratch);
		if (p->is_json)
			producers_put_shares(p, scratch);
		buf_put(scratch, p->tail.data, p->tail.len);
		r = buf_err(scratch);
		if (r)
			return r;
		rec.headers = scratch->data;
		rec.value = scratch->data + rec.headers_len;
		rec.value_len = (uint32_t)scratch->len - rec.headers_len;
	}
	r = producers_replace_pieces(p, &rec);
	if (r)
		return r;
	p->be.home = all->home;
	p->is_stored = !is_end;
	list_remove(&p->dirty);
	return 0;
}

int64_t producers_write_due_ms(const struct producers *all)
{
	return all->host->mono_us / 1000 +
	       (all->host->cluster ? PRODUCERS_SHARED_WRITE_MS : PRODUCERS_WRITE_MS);
}

void producers_write_dirty(struct producers *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->dirty) {
		struct producer *p = LIST_ENTRY(pos, struct producer, dirty);
		int r = producers_write_record(all, p, false);

		if (r && r != -EHOSTUNREACH)
			LOG_AT(LOG_WARN, p->topic->name, r,
			       "cannot persist the position of producer %s", p->name);
		if (r)
			break;
	}
	all->write_ms = producers_write_due_ms(all);
}

/* ---- Loading ---- */

static int load_record(struct producers *all, const struct record *rec)
{
	char name[NODE_NAME_MAX + 1];
	struct producer_headers headers;
	struct producer_state s;
	struct producer *p;
	struct be_topic *t;
	uint8_t topic_id[16];
	const void *tail;
	struct cursor c;
	size_t len;
	int r;

	if (rec->key_len == RECORD_NULL)
		return 0;
	if (rec->key_len == strlen(PRODUCER_IMPORTED_KEY) &&
	    !memcmp(rec->key, PRODUCER_IMPORTED_KEY, rec->key_len))
		all->is_imported = true;
	r = producer_key_decode(rec->key, rec->key_len, topic_id, name);
	if (r)
		return r == -ENOENT ? producers_load_piece(all, rec) : r;
	t = host_stored_topic(all->host, topic_id);
	if (!t)
		return 0;
	p = producers_find(all, t, name);
	if (rec->value_len == RECORD_NULL) {
		if (p)
			producers_drop(all, p);
		return 0;
	}
	r = producer_state_decode(rec->value, rec->value_len, &s, &tail, &len);
	if (r)
		return r;
	if (!p)
		p = producers_add(all, t, name, s.part_cnt);
	if (!p)
		return -ENOMEM;
	/* Release 29e0ce5 could leave `safe` past the end of a log that had lost records. */
	producer_limit(&s.safe, &s.at);
	p->s = s;
	producer_headers_decode(rec->headers, rec->headers_len, &headers);
	p->origin = headers.origin;
	producers_get_uploaded(p, &headers);
	producer_start_get(headers.start, headers.sum, &p->start);
	p->epoch = is_scanned_at_open(all) ? -1 : headers.epoch;
	p->mark = s.safe;
	cur_init(&c, tail, len);
	r = p->is_json ? producers_get_shares(p, &c) ?: producers_get_receipts(p, &headers.receipts)
		       : 0;
	if (r)
		return r;
	len = cur_left(&c);
	buf_reset(&p->tail);
	buf_put(&p->tail, cur_get(&c, len), len);
	p->be.home = all->home;
	p->be.size = s.at.pos + len;
	p->be.session = s.session;
	all->session = MAX(all->session, s.session);
	p->be.written_ms = rec->timestamp_ms;
	p->is_stored = true;
	p->is_behind = !is_scanned_at_open(all);
	producers_forget_pieces(p);
	producers_charge(p);
	return buf_err(&p->tail);
}

/* Older records of the same producers remain in effect. */
static void report_corruption(struct producers *all, const struct part_reading *got)
{
	char path[TOPIC_NAME_MAX + 32];

	snprintf(path, sizeof(path), "topics/%s/%u", all->home->topic->name, all->home->number);
	host_tell(all->host, -EIO, 0, path,
		  "corrupt from offset %lld to %lld: producers recorded in that range are "
		  "recovered from their partitions' logs",
		  (long long)got->from, (long long)got->to);
}

struct loader {
	struct producers *all;
	bool is_corrupt;
};

static int load_reading(void *ctx, const struct part_reading *got, bool is_damaged)
{
	struct loader *l = ctx;
	int r = 0;

	l->is_corrupt |= is_damaged;
	if (is_damaged)
		report_corruption(l->all, got);
	for (uint32_t i = 0; !r && !is_damaged && i < got->cnt; i++)
		r = load_record(l->all, &got->recs[i]);
	return r;
}

static int load_all(struct producers *all)
{
	struct loader l = { .all = all };
	int r;

	all->is_imported = false;
	r = tenure_replay(all->home, load_reading, &l, NULL);
	if (r || !l.is_corrupt || all->is_imported || all == &all->shards->first)
		return r;
	/* The marker may have been in the corrupt range. Another import would replace the records
	 * with outdated ones. */
	all->is_imported = true;
	return producers_write_marker(all);
}

int producers_load(struct producers *all, char *sentence)
{
	int r = producers_open_home(all);

	if (!r)
		r = load_all(all);
	else if (r == -ENOENT)
		r = 0;
	/* Scan the partitions that are already open. */
	for (uint32_t i = 0; !r && is_scanned_at_open(all) && i < all->cnt; i++) {
		struct be_partition *part = all->v[i]->be.part;

		/* One scan covers all producers of a partition. */
		if (part->is_open && !all->v[i]->seen_pos)
			r = producers_scan(all, part, NULL);
	}
	if (r)
		snprintf(sentence, SENTENCE_MAX, "%s cannot be read: %s",
			 tenure_topic_name(&all->tenure), log_errno_name(r));
	return r;
}

/* ---- Recovery from a partition's log ---- */

struct numbered {
	int64_t number;
	struct producer *p;
};

/* The producers of one partition, sorted by number. */
struct in_log {
	struct numbered *v; /* owned */
	uint32_t cnt;
	int64_t off; /* all of them are current up to this offset */
};

static struct producer *find_number(const struct in_log *l, int64_t number)
{
	struct numbered want = { .number = number };
	const struct numbered *found = bsearch(&want, l->v, l->cnt, sizeof(want), order_i64);

	return found ? found->p : NULL;
}

static void put_dirty(struct producers *all, struct producer *p)
{
	list_set(&all->dirty, &p->dirty, true);
}

/* In a cluster, a scan can pause. Until settle(), the tail does not fit the position. */
static void on_rewound(struct producer *p)
{
	p->s.at.pos = MAX(p->s.at.pos, p->origin.pos);
	p->s.safe.pos = MAX(p->s.safe.pos, p->origin.pos);
	producer_limit(&p->backup.uploaded, &p->s.at);
	p->backup.marked = p->backup.uploaded;
	producer_start_truncate(&p->start, p->s.at.pos);
	if (!is_scanned_at_open(p->all))
		list_remove(&p->dirty);
	else
		put_dirty(p->all, p);
}

static int collect(struct producers *all, struct be_partition *part, struct in_log *ret)
{
	int64_t end = part_view(part)->end;
	size_t most = 1;

	LIST_FOREACH(pos, producers_near(all, part))
		most++;
	ret->off = end;
	ret->v = calloc(most, sizeof(*ret->v));
	if (!ret->v)
		return -ENOMEM;
	LIST_FOREACH_ENTRY(struct producer, p, producers_near(all, part), by_part) {
		if (p->be.part != part || !p->is_stored || p->is_json ||
		    (!is_scanned_at_open(all) && !p->is_behind))
			continue;
		if (producer_on_log(&p->s, part_recovery_start(part), end))
			on_rewound(p);
		ret->v[ret->cnt++] = (struct numbered){ p->s.number, p };
	}
	qsort(ret->v, ret->cnt, sizeof(*ret->v), order_i64);
	return 0;
}

/* Moves the checkpoint back if the log has lost it, and a later leader has reused its offset. */
static int verify_checkpoint(struct producer *p, struct part_cursor *cursor)
{
	struct be_partition *part = p->be.part;
	int64_t start = part_recovery_start(part);
	struct part_reading got;

	while (p->epoch >= 0 && p->epoch < part_leader_epoch(part) && p->s.at.end > start) {
		part_cursor_get(cursor, part, p->s.at.end - 1, &got);
		if (got.err)
			return got.err;
		if (!got.batch || got.batch->head.leader_epoch <= p->epoch ||
		    !producer_on_log(&p->s, start, got.batch->head.base_offset))
			break;
		on_rewound(p);
	}
	p->epoch = part_leader_epoch(part);
	return 0;
}

/* Saves the progress of an interrupted scan: all the producers are current up to `off`. */
static void save_progress(const struct in_log *l, int64_t off)
{
	for (uint32_t i = 0; i < l->cnt; i++)
		l->v[i].p->s.at.end = MAX(l->v[i].p->s.at.end, off);
}

/* Extends the checksums over the batch that ends at the producer's position. */
static void note_batch(struct producer *p, const struct batch *b)
{
	uint64_t start = p->s.at.pos - b->head.plain_len;

	for (uint32_t i = 0; i < b->head.cnt; i++) {
		const struct record *rec = &b->recs[i];
		uint64_t pos = start + b->value_pos[i];

		if (rec->value_len == RECORD_NULL)
			return;
		producer_start_note(&p->start, pos, rec->value, rec->value_len);
		producer_start_note(&p->start, pos + rec->value_len, "\n", 1);
	}
}

static int read_log(struct be_partition *part, struct part_cursor *cursor, struct in_log *l)
{
	struct part_reading got;

	part_cursor_seek(cursor, part, MAX(l->off, part_recovery_start(part)),
			 part_view(part)->end);
	while (part_cursor_next(cursor, &got) != READ_END) {
		const struct batch *b = got.batch;
		struct producer *p;

		if (got.err) {
			save_progress(l, cursor->offset);
			return got.err;
		}
		p = b && b->head.producer_id >= 0 ? find_number(l, b->head.producer_id) : NULL;
		if (!p || b->head.base_offset < p->s.at.end)
			continue;
		producer_on_batch(&p->s, b->head.base_sequence, b->head.plain_len,
				  b->head.base_offset + b->head.cnt);
		note_batch(p, b);
		p->be.written_ms = MAX(p->be.written_ms, b->head.max_ts_ms);
	}
	return 0;
}

/* Finishes the recovery of one producer. If the log holds lines past the position in the record,
 * the saved tail is part of those lines and is dropped. */
static void settle(struct producers *all, struct producer *p)
{
	const bool has_moved = p->s.at.pos != p->be.size - p->tail.len;

	if (has_moved)
		buf_reset(&p->tail);
	p->mark = p->s.safe;
	p->be.size = p->s.at.pos + p->tail.len;
	p->is_behind = false;
	producers_charge(p);
	/* The record must have the new position before those lines are deleted. */
	if (has_moved || !is_scanned_at_open(all) || p->s.at.end != part_view(p->be.part)->end)
		put_dirty(all, p);
	producers_mark_current(p);
}

int producers_scan(struct producers *all, struct be_partition *part, struct part_cursor *cursor)
{
	struct in_log l = { 0 };
	struct part_cursor own;
	int r;

	part_cursor_init(&own, CURSOR_PASSES_DAMAGE | CURSOR_UNFILTERED, NULL);
	cursor = cursor ? cursor : &own;
	r = collect(all, part, &l);
	for (uint32_t i = 0; !r && i < l.cnt; i++) {
		r = verify_checkpoint(l.v[i].p, cursor);
		l.off = MIN(l.off, l.v[i].p->s.at.end);
	}
	if (!r && l.cnt)
		r = read_log(part, cursor, &l);
	for (uint32_t i = 0; !r && i < l.cnt; i++)
		settle(all, l.v[i].p);
	free(l.v);
	if (!r)
		r = producers_find_shares(all, part);
	return r;
}

/* Flags producers whose checkpoint is past the log's end. All in-sync replicas may have lost the
 * end together. */
static void detect_loss(struct producers *all, struct be_partition *part)
{
	LIST_FOREACH_ENTRY(struct producer, p, producers_near(all, part), by_part)
		if (p->be.part == part && p->is_stored && !p->is_json &&
		    p->s.at.end > part_view(part)->end)
			p->is_behind = true;
}

int producers_on_opened(struct producer_shards *shards, struct be_partition *part)
{
	struct producers *all = shards ? producers_of(shards, part->topic) : NULL;

	if (!all || !all->cnt || part->topic->internal)
		return 0;
	if (is_scanned_at_open(all))
		return producers_scan(all, part, NULL);
	detect_loss(all, part);
	return 0;
}

/* ---- Comparing resent data ---- */

void producers_note_start(const struct producer *p, const char *data, size_t len,
			  struct producer_start *start)
{
	/* The marker of a skipped line stands for bytes that were noted when they arrived. */
	if (!producers_is_skipping(p))
		producer_start_note(start, p->s.at.pos, p->tail.data, p->tail.len);
	producer_start_note(start, p->s.at.pos + p->tail.len, data, len);
}

/* Whether a batch that starts at stream position `start` differs from data, which starts at pos. */
static bool batch_differs(const struct batch *b, uint64_t start, uint64_t pos, const char *data,
			  size_t len)
{
	for (uint32_t i = 0; i < b->head.cnt; i++) {
		uint64_t at = start + b->value_pos[i], end = at + b->recs[i].value_len;
		uint64_t from = MAX(at, pos), to = MIN(end, pos + len);

		if (from < to && memcmp(b->recs[i].value + (from - at), data + (from - pos),
					(size_t)(to - from)) != 0)
			return true;
		if (end >= pos && end < pos + len && data[end - pos] != '\n')
			return true;
	}
	return false;
}

static bool log_differs(const struct producer *p, uint64_t pos, const char *data, size_t len)
{
	struct be_partition *part = p->be.part;
	int64_t off = p->s.at.end, start = part_view(part)->start;
	uint64_t at = p->s.at.pos;
	struct part_cursor cursor;

	part_cursor_init(&cursor, 0, NULL);
	for (unsigned n = 0; n < COMPARE_BATCHES && at > pos && off > start; n++) {
		struct part_reading got;
		const struct batch *b;

		if (!part_batch_unsynced(part, off - 1, &b)) {
			if (part_cursor_get(&cursor, part, off - 1, &got) != READ_RECORDS)
				return false;
			b = got.batch;
		}
		off = b->head.base_offset;
		if (b->head.producer_id != p->s.number)
			continue;
		at = producer_begin(at, b->head.base_sequence);
		if (batch_differs(b, at, pos, data, len))
			return true;
	}
	return false;
}

bool producers_differ(struct producer *p, uint64_t pos, const char *data, size_t len)
{
	uint64_t tail_pos = p->s.at.pos, from = MAX(pos, tail_pos);

	if (producer_start_differs(&p->start, &p->resent, pos, data, len))
		return true;
	if (pos + len > from && !producers_is_skipping(p) &&
	    memcmp(p->tail.data + (from - tail_pos), data + (from - pos), pos + len - from) != 0)
		return true;
	if (pos >= tail_pos || tail_pos - pos > COMPARE_BYTES || p->is_json)
		return false;
	return log_differs(p, pos, data, len);
}
