/*
 * Producers of JSON lines (ID.json). Keys select the partition, so one write may span several.
 *
 * To make such a write atomic, its lines are first stored in the producer's record, like an
 * incomplete line. From then on they count as received. Each partition then gets its *share* of the
 * lines as one batch, which carries the producer's number and the position of the last byte of the
 * lines. A broker that finds lines in a record, at startup or after a failover, checks which logs
 * have their share. It appends the missing shares before it reports anything about the producer.
 *
 * In the record, the tail is preceded by a u32 share count and, for each share, a u32 partition and
 * the i64 offset from which to search the log for it.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/hash.h"
#include "lib/record/json.h"
#include "replication/part_key_home.h"
#include "replication/part_receipts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define SHARE_LEN 12U

enum share_state { SHARE_UNKNOWN, SHARE_MISSING, SHARE_STORED };

struct producer_share {
	uint32_t partition;
	int64_t from;
	enum share_state state;
	int32_t epoch; /* the leader epoch in which it was sent or found */
};

/* ---- Encoding ---- */

void producers_put_shares(const struct producer *p, struct buf *out)
{
	buf_put_le32(out, p->share_cnt);
	for (uint32_t i = 0; i < p->share_cnt; i++) {
		buf_put_le32(out, p->shares[i].partition);
		buf_put_le64(out, (uint64_t)p->shares[i].from);
	}
}

static int reserve(struct producer *p, uint32_t cnt)
{
	struct producer_share *v = reallocarray(p->shares, cnt + 1, sizeof(*v));

	if (!v)
		return -ENOMEM;
	p->shares = v;
	return 0;
}

static void set_unknown(struct producer *p)
{
	for (uint32_t i = 0; i < p->share_cnt; i++)
		p->shares[i].state = SHARE_UNKNOWN;
	if (p->share_cnt && list_is_empty(&p->unsure))
		list_put(&p->all->unsure, &p->unsure);
}

int producers_get_shares(struct producer *p, struct cursor *c)
{
	uint32_t cnt = cur_get_le32(c);
	int r;

	if (c->err || cnt > p->topic->part_cnt || cur_left(c) < cnt * (size_t)SHARE_LEN)
		return -EBADMSG;
	r = reserve(p, cnt);
	if (r)
		return r;
	p->share_cnt = cnt;
	for (uint32_t i = 0; i < cnt; i++) {
		p->shares[i].partition = cur_get_le32(c);
		p->shares[i].from = (int64_t)cur_get_le64(c);
		if (p->shares[i].partition >= p->topic->part_cnt)
			return -EBADMSG;
	}
	set_unknown(p);
	return 0;
}

/* ---- Lines ---- */

struct lines {
	struct record *recs; /* owned, like all the arrays here */
	struct json_record *jsons;
	uint32_t *parts; /* the partition of each record */
	uint32_t cnt;
	uint32_t *first, *next; /* see partition_chain() */
	struct buf arena;
};

static void lines_fini(struct lines *l)
{
	free(l->recs);
	free(l->jsons);
	free(l->parts);
	free(l->first);
	free(l->next);
	buf_fini(&l->arena);
}

/* Depends only on the record, so a retry that is split differently picks the same partitions. */
static uint32_t partition_for(const struct producer *p, const struct json_record *j,
			      const struct record *r)
{
	uint32_t named = UINT32_MAX;

	if (!producer_name(p->name, &named) && named != UINT32_MAX)
		return named;
	if (j->has_partition && j->partition < p->s.part_cnt && !j->topic.len)
		return j->partition;
	return r->key_len == RECORD_NULL ? p->be.part->number
					 : hash_partition(r->key, r->key_len, p->s.part_cnt);
}

static int parse(const char *data, size_t len, struct lines *l, struct be_why *why)
{
	for (size_t pos = 0; pos < len;) {
		size_t line =
			(size_t)((const char *)memchr(data + pos, '\n', len - pos) - data) - pos;
		int r = json_is_blank(data + pos, line)
				? 0
				: json_get_record(data + pos, line, &l->arena, &l->jsons[l->cnt++],
						  why->text, sizeof(why->text));

		if (r)
			return r;
		pos += line + 1;
	}
	return 0;
}

/* Decodes complete lines and assigns each record to a partition. */
static int decode(const struct producer *p, const char *data, size_t len, struct lines *ret,
		  struct be_why *why)
{
	size_t cnt = hash_newline_cnt(data, len);
	int r;

	*ret = (struct lines){ .recs = calloc(cnt, sizeof(*ret->recs)),
			       .jsons = calloc(cnt, sizeof(*ret->jsons)),
			       .parts = calloc(cnt, sizeof(*ret->parts)),
			       .first = calloc(p->topic->part_cnt, sizeof(*ret->first)),
			       .next = calloc(cnt, sizeof(*ret->next)) };
	buf_init(&ret->arena);
	r = ret->recs && ret->jsons && ret->parts && ret->first && ret->next
		    ? parse(data, len, ret, why)
		    : -ENOMEM;
	if (r) {
		lines_fini(ret);
		return r;
	}
	for (uint32_t i = 0; i < ret->cnt; i++) {
		json_record_view(&ret->jsons[i], &ret->arena, &ret->recs[i]);
		ret->parts[i] = partition_for(p, &ret->jsons[i], &ret->recs[i]);
	}
	partition_chain(ret->parts, ret->cnt, ret->first, ret->next);
	return 0;
}

static int check(struct producers *all, const struct producer *p, const struct lines *l,
		 struct be_why *why)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < l->cnt; i++)
		r = batch_check_record(p->topic, &l->recs[i], l->jsons[i].is_loose_time,
				       all->host->now_ms, why)
			    ?: topic_check_home(p->topic, l->parts[i], &l->recs[i], why);
	return r;
}

int producers_check_json(struct producers *all, const struct producer *p, const char *line,
			 size_t len, struct be_why *why)
{
	struct lines l;
	int r = decode(p, line, len, &l, why);

	if (r)
		return r;
	r = check(all, p, &l, why);
	lines_fini(&l);
	return r;
}

/* Creates a share for each partition that gets records, noting the current end of its log. */
static int assign_shares(struct producer *p, const struct lines *l, struct be_why *why)
{
	uint32_t cnt = 0;
	int r = reserve(p, MIN(l->cnt, p->topic->part_cnt));

	for (uint32_t i = 0; !r && i < l->cnt; i++) {
		struct be_partition *part = p->topic->parts[l->parts[i]];

		if (l->first[part->number] != i + 1)
			continue;
		r = part_open(part, why);
		if (!r)
			r = part_check(part, why);
		if (!r)
			p->shares[cnt++] = (struct producer_share){
				.partition = part->number,
				.from = part_next_offset(part),
				.state = SHARE_MISSING,
			};
	}
	p->share_cnt = r ? 0 : cnt;
	return r;
}

int producers_take_json(struct producers *all, struct producer *p, const char *data, size_t len,
			struct be_why *why)
{
	const char *nl = memrchr(data, '\n', len);
	struct lines l;
	struct buf b;
	int r;

	if (!nl)
		return producers_put_bytes(all, p, data, len);
	buf_init(&b);
	buf_put(&b, p->tail.data, p->tail.len);
	buf_put(&b, data, (size_t)(nl - data) + 1);
	r = buf_err(&b);
	if (!r)
		r = decode(p, (const char *)b.data, b.len, &l, why);
	if (!r) {
		r = check(all, p, &l, why);
		if (!r)
			r = assign_shares(p, &l, why);
		lines_fini(&l);
	}
	buf_fini(&b);
	if (r)
		return r;
	r = producers_put_bytes(all, p, data, len);
	if (r && r != -EINPROGRESS)
		p->share_cnt = 0;
	return r;
}

/* ---- Shares ---- */

/* The length of the complete lines in the tail, which have not been appended yet. */
static size_t lines_len(const struct producer *p)
{
	const uint8_t *nl = p->tail.len ? memrchr(p->tail.data, '\n', p->tail.len) : NULL;

	return nl ? (size_t)(nl - p->tail.data) + 1 : 0;
}

/* The sequence number of the last byte of those lines. */
static int32_t sequence_of(const struct producer *p)
{
	return producer_sequence(p->s.at.pos + lines_len(p) - 1);
}

static int find_share(const struct producer *p, struct be_partition *part,
		      struct part_cursor *cursor, struct producer_share *s)
{
	struct part_reading got;

	part_cursor_seek(cursor, part, MAX(s->from, part_recovery_start(part)),
			 part_view(part)->end);
	while (part_cursor_next(cursor, &got) != READ_END) {
		const struct batch *b = got.batch;

		if (got.err)
			return got.err;
		if (b && b->head.producer_id == p->s.number &&
		    b->head.base_sequence == sequence_of(p)) {
			s->state = SHARE_STORED;
			s->epoch = b->head.leader_epoch;
			if (p->all->host->cluster && s->epoch >= 0)
				receipts_add(part, s->epoch, s->epoch,
					     b->head.base_offset + b->head.cnt);
			return 0;
		}
	}
	s->state = SHARE_MISSING;
	return 0;
}

int producers_find_shares(struct producers *all, struct be_partition *part,
			  struct part_cursor *cursor)
{
	int r = 0;

	LIST_FOREACH_SAFE(pos, tmp, &all->unsure) {
		struct producer *p = LIST_ENTRY(pos, struct producer, unsure);

		if (!p->share_cnt)
			list_remove(pos);
		for (uint32_t k = 0; !r && p->topic == part->topic && k < p->share_cnt; k++) {
			if (p->shares[k].partition == part->number &&
			    p->shares[k].state == SHARE_UNKNOWN)
				r = find_share(p, part, cursor, &p->shares[k]);
		}
	}
	return r;
}

void producers_end_shares(struct producers *all, struct producer *p, int err)
{
	size_t len = lines_len(p);

	for (uint32_t i = 0; !err && i < p->share_cnt; i++)
		err = producers_note_share(p, p->shares[i].partition, p->shares[i].epoch);
	if (err) {
		set_unknown(p);
		return;
	}
	for (uint32_t i = 0; i < p->share_cnt; i++)
		producers_need(p, p->shares[i].partition);
	producer_start_note(&p->start, p->s.at.pos, p->tail.data, len);
	p->s.at.pos += len;
	buf_consume(&p->tail, len);
	p->share_cnt = 0;
	producers_set_dirty(all, p);
}

/* Appends the records of `l` that belong to this partition as one batch. */
static int append_share(struct producers *all, struct producer *p, struct be_partition *part,
			const struct lines *l, struct record *room, struct be_why *why)
{
	const struct part_origin from = { .kind = ORIGIN_PRODUCER,
					  .sender = p->s.number,
					  .sequence = (uint32_t)sequence_of(p),
					  .term = all->term,
					  .names_last_byte = true,
					  .is_own = !all->host->cluster };
	struct part_appended done;
	uint32_t cnt = 0;
	int r;

	for (uint32_t i = l->first[part->number]; i; i = l->next[i - 1])
		room[cnt++] = l->recs[i - 1];
	r = part_append(part, PART_RECORDS(room, cnt), &from, NULL, &done, why);
	return r;
}

/* Appends the missing shares. Each append may add a pending completion to the step. */
static void append_shares(struct producer_step *s, const struct lines *l, struct record *room)
{
	struct producer *p = s->p;

	for (uint32_t i = 0; !s->err && i < p->share_cnt; i++) {
		struct be_partition *part = p->topic->parts[p->shares[i].partition];
		int r;

		if (p->shares[i].state != SHARE_MISSING)
			continue;
		p->shares[i].epoch = part_leader_epoch(part);
		r = append_share(s->all, p, part, l, room, &s->why);
		if (!r)
			r = part_wait(part, PART_COMMITTED, &s->done);
		if (r == -EINPROGRESS)
			s->pending++;
		else
			s->err = r;
	}
}

static int send_shares(struct producers *all, struct producer *p, struct be_why *why)
{
	struct producer_step *s;
	struct record *room;
	struct lines l;
	int r = decode(p, (const char *)p->tail.data, lines_len(p), &l, why);

	if (r)
		return r;
	s = producers_step_new(all, p, p->be.part);
	room = calloc(l.cnt, sizeof(*room));
	if (s && room) {
		s->has_shares = true;
		append_shares(s, &l, room);
		r = --s->pending ? -EINPROGRESS : s->err;
		*why = s->why;
		r = producers_step_begun(s, r);
	} else {
		r = -ENOMEM;
		if (s)
			producers_step_begun(s, r);
	}
	free(room);
	lines_fini(&l);
	return r;
}

int producers_flush_shares(struct producers *all, struct producer *p, struct be_why *why)
{
	struct part_cursor cursor;
	int r = 0;

	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	for (uint32_t i = 0; !r && i < p->share_cnt; i++) {
		struct be_partition *part = p->topic->parts[p->shares[i].partition];

		if (p->shares[i].state != SHARE_UNKNOWN)
			continue;
		r = part_open(part, why);
		if (!r)
			r = all->host->cluster ? producers_begin_scan(all, part)
					       : producers_find_shares(all, part, &cursor);
	}
	if (r)
		return r;
	if (p->share_cnt)
		return send_shares(all, p, why);
	/* Blank lines belong to no share. */
	if (lines_len(p) && !producers_is_skipping(p))
		producers_end_shares(all, p, 0);
	return 0;
}
