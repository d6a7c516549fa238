/*
 * Producers of JSON lines (ID.json). Keys select the partition, so one write may span several.
 *
 * To make such a write atomic, its lines are first stored in the producer's record, like an
 * incomplete line. From then on they count as received, and that record is a decision for the
 * commit engine. Each partition gets its *share* of the lines as one batch, which carries the
 * producer's number and the position of the last byte of the lines.
 *
 * The engine runs for a request about the producer, and that request gets any failure. A broker
 * that has loaded lines completes their commit before it reports anything about the producer. In a
 * cluster, it also retries a commit in doubt periodically.
 *
 * In the record, the tail is preceded by a u32 share count and, for each share, a u32 partition and
 * the i64 offset from which to search the log for it.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/hash.h"
#include "lib/record/json.h"
#include "replication/append/part_receipts.h"
#include "replication/keys/part_key_home.h"

#include <errno.h>
#include <stdlib.h>

#define SHARE_LEN 12U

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
	*l = (struct lines){ 0 };
}

struct share {
	struct commit_target target;
	int32_t epoch; /* the leader epoch in which it was sent or found */
};

struct producer_shares {
	struct producer *p;
	struct commit commit;
	struct lines lines;  /* decoded by the first append */
	struct record *room; /* owned; for the records of one share, or NULL until then */
	uint32_t cnt;
	struct share v[];
};

static const struct commit_ops share_ops;

/* Replaces the producer's shares with an empty set that has room for `cap`. */
static int reset_shares(struct producer *p, uint32_t cap)
{
	producers_drop_shares(p);
	if (!cap)
		return 0;
	p->shares = calloc(1, sizeof(*p->shares) + cap * sizeof(struct share));
	if (!p->shares)
		return -ENOMEM;
	p->shares->p = p;
	commit_init(&p->shares->commit, &p->all->shards->engine, &share_ops,
		    COMMIT_USES_RESERVE | COMMIT_HAS_RECEIPTS, PART_COMMITTED);
	return 0;
}

static void add_share(struct producer_shares *s, struct be_partition *part, int64_t from)
{
	s->v[s->cnt].target = (struct commit_target){ .part = part, .from = from, .cnt = 1 };
	commit_add(&s->commit, &s->v[s->cnt++].target);
}

void producers_drop_shares(struct producer *p)
{
	list_remove(&p->unsure);
	if (!p->shares)
		return;
	commit_fini(&p->shares->commit);
	lines_fini(&p->shares->lines);
	free(p->shares->room);
	free(p->shares);
	p->shares = NULL;
}

/* Starts the commit over, so that the next request finds out which logs have their share. */
static void doubt_shares(struct producer *p)
{
	struct producer_shares *s = p->shares;
	uint32_t cnt = s->cnt;

	commit_fini(&s->commit);
	commit_init(&s->commit, &p->all->shards->engine, &share_ops, s->commit.flags,
		    PART_COMMITTED);
	for (s->cnt = 0; s->cnt < cnt;)
		add_share(s, s->v[s->cnt].target.part, s->v[s->cnt].target.from);
	commit_resume(&s->commit);
	list_set(&p->all->unsure, &p->unsure, true);
}

/* ---- Encoding ---- */

void producers_put_shares(const struct producer *p, struct buf *out)
{
	buf_put_le32(out, p->shares ? p->shares->cnt : 0);
	for (uint32_t i = 0; p->shares && i < p->shares->cnt; i++) {
		buf_put_le32(out, p->shares->v[i].target.part->number);
		buf_put_le64(out, (uint64_t)p->shares->v[i].target.from);
	}
}

int producers_get_shares(struct producer *p, struct cursor *c)
{
	uint32_t cnt = cur_get_le32(c);
	int r;

	if (c->err || cnt > p->topic->part_cnt || cur_left(c) < cnt * (size_t)SHARE_LEN)
		return -EBADMSG;
	r = reset_shares(p, cnt);
	if (r || !cnt)
		return r;
	for (uint32_t i = 0; i < cnt; i++) {
		uint32_t partition = cur_get_le32(c);

		if (partition >= p->topic->part_cnt)
			return -EBADMSG;
		add_share(p->shares, p->topic->parts[partition], (int64_t)cur_get_le64(c));
	}
	doubt_shares(p);
	return 0;
}

/* ---- Lines ---- */

/* The partition in the producer's name, or UINT32_MAX. */
static uint32_t named_partition(const struct producer *p)
{
	uint32_t named = UINT32_MAX;

	return producer_name(p->name, &named) ? UINT32_MAX : named;
}

/* Depends only on the record, so a retry that is split differently picks the same partitions. */
static uint32_t partition_for(const struct producer *p, const struct json_record *j,
			      const struct record *r)
{
	const uint32_t named = named_partition(p);

	if (named != UINT32_MAX)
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

static int check_partition(const struct producer *p, const struct json_record *j,
			   struct be_why *why)
{
	if (!j->has_partition || j->topic.len || j->partition < p->s.part_cnt ||
	    named_partition(p) != UINT32_MAX)
		return 0;
	return sentence_fail(why->text, -EINVAL,
			     "no partition %u: the topic had %u at this producer's first write",
			     j->partition, p->s.part_cnt);
}

static int check(struct producers *all, const struct producer *p, const struct lines *l,
		 struct be_why *why)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < l->cnt; i++) {
		r = check_partition(p, &l->jsons[i], why);
		if (!r)
			r = batch_check_record(p->topic, &l->recs[i], l->jsons[i].is_loose_time,
					       all->host->now_ms, why);
		if (!r)
			r = topic_check_home(p->topic, l->parts[i], &l->recs[i], why);
	}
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
static int assign_shares(struct read_ctx *rc, struct producer *p, const struct lines *l,
			 struct be_why *why)
{
	int r = reset_shares(p, MIN(l->cnt, p->topic->part_cnt));

	ERGO(!r && l->cnt, p->shares);
	for (uint32_t i = 0; !r && i < l->cnt; i++) {
		struct be_partition *part = p->topic->parts[l->parts[i]];

		if (l->first[part->number] != i + 1)
			continue;
		r = part_open(rc, part, why);
		if (!r)
			r = part_check(part, why);
		if (!r)
			add_share(p->shares, part, part_next_offset(part));
	}
	return r;
}

int producers_take_json(struct read_ctx *rc, struct producers *all, struct producer *p,
			const char *data, size_t len, struct be_why *why)
{
	const char *nl = memrchr(data, '\n', len);
	struct lines l;
	struct buf b = { 0 };
	int r;

	if (!nl)
		return producers_put_bytes(all, p, data, len);
	buf_put(&b, p->tail.data, p->tail.len);
	buf_put(&b, data, (size_t)(nl - data) + 1);
	r = buf_err(&b);
	if (!r)
		r = decode(p, (const char *)b.data, b.len, &l, why);
	if (!r) {
		r = check(all, p, &l, why);
		if (!r)
			r = assign_shares(rc, p, &l, why);
		lines_fini(&l);
	}
	buf_fini(&b);
	if (!r)
		r = producers_put_bytes(all, p, data, len);
	if (r && r != -EINPROGRESS)
		producers_drop_shares(p);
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

static uint32_t recognize(struct commit_target *t, enum part_result result,
			  const struct part_reading *got)
{
	const struct producer *p = CONTAINER_OF(t->commit, struct producer_shares, commit)->p;
	const struct batch_head *h = got->batch ? &got->batch->head : NULL;

	if (!h || h->producer_id != p->s.number || h->base_sequence != sequence_of(p))
		return 0;
	CONTAINER_OF(t, struct share, target)->epoch = h->leader_epoch;
	if (part_is_replicated(t->part) && h->leader_epoch >= 0)
		receipts_add(t->part, h->leader_epoch, h->leader_epoch, h->base_offset + h->cnt);
	return 1;
}

static int read_share(struct commit_target *t, uint32_t first, int64_t *budget,
		      struct commit_chunk *ret, struct be_why *why)
{
	struct producer_shares *s = CONTAINER_OF(t->commit, struct producer_shares, commit);
	const struct producer *p = s->p;

	if (!s->room) {
		int r = s->lines.cnt ? 0
				     : decode(p, (const char *)p->tail.data, lines_len(p),
					      &s->lines, why);

		s->room = r ? NULL : calloc(s->lines.cnt + 1, sizeof(*s->room));
		if (!s->room)
			return r ?: -ENOMEM;
	}
	*ret = (struct commit_chunk){ .batch_cnt = 1,
				      .what.recs = s->room,
				      .from = { .kind = ORIGIN_PRODUCER,
						.sender = p->s.number,
						.sequence = (uint32_t)sequence_of(p),
						.term = p->all->term,
						.names_last_byte = true } };
	for (uint32_t i = s->lines.first[t->part->number]; i; i = s->lines.next[i - 1])
		s->room[ret->what.cnt++] = s->lines.recs[i - 1];
	CONTAINER_OF(t, struct share, target)->epoch = part_leader_epoch(t->part);
	return 0;
}

static const struct commit_ops share_ops = { .read = read_share, .recognize = recognize };

static int errno_of(enum commit_result result, const struct commit_failure *failure)
{
	return result == COMMIT_FAILED ? failure->err : result == COMMIT_WAITING ? -EAGAIN : 0;
}

int producers_find_shares(struct producers *all, struct be_partition *part)
{
	int64_t budget = COMMIT_UNLIMITED;
	struct commit_failure failure;
	int r = 0;

	LIST_FOREACH_ENTRY(struct producer, p, &all->unsure, unsure) {
		for (uint32_t i = 0; !r && p->topic == part->topic && i < p->shares->cnt; i++) {
			struct commit_target *t = &p->shares->v[i].target;

			if (t->part != part || !t->is_in_doubt)
				continue;
			t->from = MAX(t->from, part_recovery_start(part));
			r = errno_of(commit_search(t, &budget, &failure), &failure);
		}
	}
	return r;
}

/* The producer's position passes the complete lines. */
static void end_lines(struct producer *p)
{
	size_t len = lines_len(p);

	producer_start_note(&p->start, p->s.at.pos, p->tail.data, len);
	p->s.at.pos += len;
	buf_consume(&p->tail, len);
	producers_drop_shares(p);
	producers_set_dirty(p->all, p);
}

int producers_append_shares(struct producer *p, struct be_why *why)
{
	struct producer_shares *s = p->shares;
	struct commit_failure failure;
	int r;

	if (p->is_gone)
		return -EHOSTUNREACH;
	r = errno_of(commit_append(&s->commit, COMMIT_UNLIMITED, &failure), &failure);
	if (r && r != -EAGAIN)
		*why = failure.why;
	for (uint32_t i = 0; !r && i < s->cnt; i++)
		r = producers_note_share(p, s->v[i].target.part->number, s->v[i].epoch);
	if (r && r != -EAGAIN)
		doubt_shares(p);
	if (r)
		return r;
	for (uint32_t i = 0; i < s->cnt; i++)
		producers_need(p, s->v[i].target.part->number);
	end_lines(p);
	return 0;
}

int producers_flush_shares(struct read_ctx *rc, struct producers *all, struct producer *p,
			   struct be_why *why)
{
	struct producer_step *step;
	int r = 0;

	if (!p->shares) {
		/* Blank lines belong to no share. */
		if (lines_len(p) && !producers_is_skipping(p))
			end_lines(p);
		return 0;
	}
	for (uint32_t i = 0; !r && i < p->shares->cnt; i++) {
		struct be_partition *part = p->shares->v[i].target.part;

		if (!p->shares->v[i].target.is_in_doubt)
			continue;
		/* The scan of a replicated log first fences the previous coordinator. */
		r = part_open(rc, part, why)
			    ?: (part_is_replicated(part) ? producers_begin_scan(all, part)
							 : producers_find_shares(all, part));
	}
	step = r ? NULL : producers_step_new(all, p, p->be.part);
	if (!step)
		return r ?: -ENOMEM;
	step->has_shares = true;
	step->began_ms = all->host->mono_us / 1000;
	step->end = 0;
	/* The step that wrote the lines has waited for their record. */
	if (p->shares->commit.state == COMMIT_OPEN)
		commit_decide(&p->shares->commit, NULL, 0);
	r = producers_append_shares(p, why);
	return producers_step_begun(step, r == -EAGAIN ? -EINPROGRESS : r);
}

/* ---- The horizon ---- */

/* Unlike a request, this is not repeated when a scan ends, so it starts all scans at once. The next
 * call repeats what has failed. */
static void retry_shares(struct read_ctx *rc, struct producers *all, struct producer *p)
{
	struct be_why why;

	for (uint32_t i = 0; !p->step && i < p->shares->cnt; i++) {
		const struct commit_target *t = &p->shares->v[i].target;

		if (t->is_in_doubt)
			(void)!(part_open(rc, t->part, &why) ?: producers_begin_scan(all, t->part));
	}
	(void)!producers_ready(rc, all, p, &why);
}

/* Retries the commits in doubt. Returns whether there is one that may still be completed. */
static bool retry_unsure(struct producers *all)
{
	/* The remote reads that the previous call has started are recent enough. */
	struct read_ctx rc = { .may_block = true, .since = all->retry_since };
	bool has_any = false;

	/* An attempt can remove only its own producer from the list. */
	LIST_FOREACH_SAFE(pos, tmp, &all->unsure) {
		struct producer *p = LIST_ENTRY(pos, struct producer, unsure);

		if (topic_is_gone(p->topic) || producers_is_outdated(p))
			continue;
		has_any = true;
		retry_shares(&rc, all, p);
	}
	all->retry_since = parts_round(all->host->parts);
	return has_any;
}

int64_t producers_oldest_commit_ms(struct host *host, uint32_t shard)
{
	struct producers *all = &host->producers->v[shard];
	int64_t oldest_ms = INT64_MAX;

	if (retry_unsure(all))
		return INT64_MIN;
	/* The record of a finished commit still has its lines. */
	producers_write_dirty(all);
	if (!list_is_empty(&all->dirty))
		return INT64_MIN;
	LIST_FOREACH_ENTRY(const struct producer_step, s, &all->steps, link)
		if (s->has_shares)
			oldest_ms = MIN(oldest_ms, s->began_ms);
	return oldest_ms;
}
