/*
 * Dead letters. A record that a group gives up on is copied to another topic, and the group's
 * offset is committed past it. Those are two logs, so the copy goes through the commit engine:
 *
 *   1. An *intent* in the group's log is the decision. It names the record, and the offset from
 *      which the dead-letter topic has to be searched.
 *   2. The engine appends the dead-letter record, and waits until it is synced.
 *   3. The offset is committed, in one batch with the removal of the intent.
 *
 * Unlike a transaction, a dead letter can still be given up in step 2: if it is rejected and no
 * earlier append can arrive, or if its record is gone or has been processed otherwise. The intent
 * is then removed, or a later coordinator would dead-letter whatever is at that offset by then.
 * Step 3 is repeated until it succeeds, and the partition waits meanwhile.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "daemon/coordinators/core/queue.h"
#include "lib/base/assert.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The bytes that a dead letter searches in one round. */
#define SEARCH_BYTES ((int64_t)MIB)

#define LETTER_OF(t) CONTAINER_OF(t, struct letter, target)

bool letter_is_under_way(const struct coordinator *c, const struct coord_group *g,
			 const struct be_partition *p)
{
	LIST_FOREACH(pos, &c->letters) {
		const struct letter *l = LIST_ENTRY(pos, struct letter, link);

		if (l->g == g && l->from == p->topic && l->partition == p->number)
			return true;
	}
	return false;
}

int64_t coordinator_oldest_letter_ms(const struct coordinator *c, uint32_t shard)
{
	int64_t oldest_ms = INT64_MAX;

	LIST_FOREACH(pos, &c->letters) {
		const struct letter *l = LIST_ENTRY(pos, struct letter, link);

		if (l->g && coord_shard(c, l->g) == &c->shards[shard])
			oldest_ms = MIN(oldest_ms, l->began_ms);
	}
	return oldest_ms;
}

void coord_wake_letters(struct coordinator *c, struct coord_group *g, const struct be_topic *t)
{
	const struct metadata_group *mg;
	char name[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX];

	if (!g->asked_for_dlq)
		return;
	mg = metadata_find_group_id(host_metadata(c->host), g->be.id);
	if (!mg || group_config_dlq(&mg->own, g->be.name, name, sentence) || strcmp(name, t->name))
		return;
	g->asked_for_dlq = false;
	coord_wake(c, g);
}

void letter_free(struct coordinator *c, struct letter *l)
{
	list_remove(&l->link);
	part_cursor_cancel(&l->source);
	commit_fini(&l->commit);
	buf_fini(&l->original);
	buf_fini(&l->headers);
	host_topic_unref(c->host, l->from);
	host_topic_unref(c->host, l->to);
	tally_subtract(&c->letter_owners, l->uid, 1);
	free(l->reason);
	free(l);
}

static void drop_intent(struct coordinator *c, struct letter *l)
{
	int r = coord_drop_intent(c, l->g, l->from->id, l->partition);

	if (r)
		LOG_AT(LOG_WARN, l->g->be.name, r,
		       "dead-lettering %s %u %lld will be retried at the next startup",
		       l->from->name, l->partition, (long long)l->intent.offset);
}

void letters_forget(struct coordinator *c, struct coord_group *g, bool has_moved)
{
	static const struct be_why gone = { .text = "the group was deleted" }, moved = { 0 };

	LIST_FOREACH_SAFE(pos, tmp, &c->rejects) {
		struct coord_wait *w = LIST_ENTRY(pos, struct coord_wait, link);
		struct completion *token = w->token;

		if (w->g != g)
			continue;
		coord_wait_free(c, w);
		complete(token, has_moved ? -EHOSTUNREACH : -ESTALE, has_moved ? &moved : &gone);
	}
	LIST_FOREACH_SAFE(pos, tmp, &c->letters) {
		struct letter *l = LIST_ENTRY(pos, struct letter, link);
		struct completion *token;

		if (l->g != g)
			continue;
		if (!has_moved)
			drop_intent(c, l);
		token = l->token;
		l->token = NULL;
		l->g = NULL;
		host_wake(c->host);
		if (token)
			complete(token, has_moved ? -EHOSTUNREACH : -ESTALE,
				 has_moved ? &moved : &gone);
	}
}

static void put_header(struct buf *b, const char *name, const char *value)
{
	record_header_put(b, name, (uint32_t)strlen(name), value, (uint32_t)strlen(value));
}

static void put_number(struct buf *b, const char *name, int64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%lld", (long long)value);
	put_header(b, name, text);
}

/* Appends the record's headers, except for those from its earlier rejections. */
static void put_own_headers(struct buf *b, const struct record *rec)
{
	uint32_t name_len, value_len;
	const uint8_t *name, *value;
	struct cursor in;

	cur_init(&in, rec->headers, rec->headers_len);
	while (cur_left(&in) && !record_header_next(&in, &name, &name_len, &value, &value_len))
		if (name_len < 4 || memcmp(name, "dlq.", 4) != 0)
			record_header_put(b, name, name_len, value, value_len);
}

/* The letter about a record: what it was, and why it is here. headers is filled. */
static int make_letter(const struct letter *l, const struct record *rec, uint32_t deliveries,
		       const char *reason, struct buf *headers, struct record *ret)
{
	size_t reason_len = strlen(reason);

	/* A record that is rejected again and again must still fit in a batch. */
	if (record_stored_len(rec) + reason_len <= SCALED(CLIENT_BATCH_MAX)) {
		buf_put(headers, rec->headers, rec->headers_len);
	} else {
		put_own_headers(headers, rec);
		reason_len = MIN(reason_len, SCALED((size_t)REASON_LEN_MAX));
	}
	put_header(headers, "dlq.topic", l->from->name);
	put_number(headers, "dlq.partition", l->partition);
	put_number(headers, "dlq.offset", l->intent.offset);
	record_header_put(headers, "dlq.reason", sizeof("dlq.reason") - 1, reason,
			  (uint32_t)reason_len);
	put_number(headers, "dlq.deliveries", deliveries);
	put_number(headers, "dlq.timestamp", rec->timestamp_ms);
	put_header(headers, "dlq.group", l->g->be.name);
	*ret = *rec;
	ret->headers = headers->data;
	ret->headers_len = (uint32_t)headers->len;
	ret->timestamp_ms = RECORD_NO_TIMESTAMP;
	ret->offset = -1;
	return buf_err(headers);
}

static const struct queue_entry *entry_of(const struct coordinator *c, const struct letter *l)
{
	return l->g->queue ? c->hooks->find_dead(l->g->queue, l->from->parts[l->partition],
						 l->intent.offset)
			   : NULL;
}

/* A letter that was resumed has lost its reason, but a queue has stored it. */
static const char *reason_of(const struct coordinator *c, const struct letter *l)
{
	const struct queue_entry *e = entry_of(c, l);

	return e && e->reason ? e->reason->text : l->reason;
}

static uint32_t deliveries_of(const struct coordinator *c, const struct coord_group *g,
			      const struct letter *l)
{
	const struct group_offset *o = group_offset_find(g->core, l->from->id, l->partition);
	const struct queue_entry *e = entry_of(c, l);

	if (e)
		return e->deliveries;
	return o ? group_deliveries(o, l->intent.offset) : 0;
}

/* Fails with -ENODATA if the record no longer exists. */
static int find_record(struct part_cursor *cursor, struct be_partition *p, int64_t off,
		       struct record *ret, struct be_why *why)
{
	struct part_reading got;

	if (part_cursor_get(cursor, p, off, &got) == READ_RECORDS) {
		*ret = *got.recs;
		return 0;
	}
	snprintf(why->text, sizeof(why->text), "%s", got.why.text);
	return got.err ? got.err : -ENODATA;
}

/* The sender of the dead-letter record. Every coordinator derives the same one from the intent. */
static int64_t number_of(const struct letter *l)
{
	struct {
		uint8_t group[16], from[16];
		int64_t partition, offset, dlq_offset;
	} about = { .partition = l->partition,
		    .offset = l->intent.offset,
		    .dlq_offset = l->intent.dlq_offset };

	memcpy(about.group, l->g->be.id, 16);
	memcpy(about.from, l->from->id, 16);
	return (int64_t)(hash_xxh3(&about, sizeof(about)) & INT64_MAX);
}

/* The record is appended whatever the size limit and the schema of its topic. */
static int read_letter(struct commit_target *t, uint32_t first, int64_t *budget,
		       struct commit_chunk *ret, struct be_why *why)
{
	struct letter *l = LETTER_OF(t);
	struct record rec;
	int r = find_record(&l->source, l->from->parts[l->partition], l->intent.offset, &rec, why);

	buf_reset(&l->original);
	buf_reset(&l->headers);
	/* The record's bytes are the cache's, which the append may use. */
	if (!r)
		r = record_copy(&rec, &l->original);
	if (!r)
		r = make_letter(l, &rec, deliveries_of(l->c, l->g, l), reason_of(l->c, l),
				&l->headers, &l->record);
	*ret = (struct commit_chunk){ .batch_cnt = 1,
				      .what = { .recs = &l->record, .cnt = 1 },
				      .from = { .kind = ORIGIN_COMMIT, .sender = number_of(l) } };
	return r;
}

static int commit_letter(struct coordinator *c, struct coord_group *g, struct be_partition *p,
			 int64_t off)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_offset o;

	if (g->queue)
		return c->hooks->on_letter(g->queue, p, off);
	o = group_offset_reaches(now, off + 1) ? *now : coord_commit(READ_NOW, c, g, p, off + 1);
	return coord_end_intent(c, g, &o);
}

/* Whoever waits for a letter, or for its turn, goes on. */
static void wake_all(struct coordinator *c, struct coord_group *g)
{
	if (c->letters_short) {
		c->letters_short = false;
		for (uint32_t i = 0; i < c->group_cnt; i++)
			coord_wake(c, c->groups[i]);
	} else if (g) {
		coord_wake(c, g);
	}
	coord_retry_rejects(c);
}

/* Who was given the record asks for the letter: it is told when it asks again. */
static void note_failure(const struct letter *l, int err)
{
	struct letter_failed *f = &l->g->failed;

	*f = (struct letter_failed){ .err = err,
				     .partition = l->partition,
				     .offset = l->intent.offset };
	memcpy(f->topic_id, l->from->id, 16);
}

static void letter_end(struct coordinator *c, struct letter *l, int err)
{
	struct coord_group *g = l->g;
	struct completion *token = l->token;
	struct be_why why = { 0 };

	if (g && !err && token)
		err = coord_keep(c, g, token);
	if (err == -EINPROGRESS) {
		token = NULL;
		err = 0;
	}
	if (err && g) {
		snprintf(why.text, sizeof(why.text), "cannot store the dead-letter record: %s",
			 log_errno_name(err));
		LOG_AT(LOG_WARN, g->be.name, err,
		       "cannot store the dead-letter record for %s %u %lld", l->from->name,
		       l->partition, (long long)l->intent.offset);
	} else if (g) {
		LOG_AT(LOG_INFO, g->be.name, 0, "dead-lettered %s %u %lld to %s: %.200s",
		       l->from->name, l->partition, (long long)l->intent.offset, l->to->name,
		       l->reason);
		c->letters_sent++;
		g->letters++;
	}
	if (err && g)
		drop_intent(c, l);
	if (err && g && !token && err != -ESTALE)
		note_failure(l, err);
	letter_free(c, l);
	if (token)
		complete(token, err, &why);
	wake_all(c, g);
}

/* Answers the write to `reject` although the letter continues. */
static void answer_early(struct letter *l, int err, const struct be_why *why)
{
	struct completion *token = l->token;

	l->token = NULL;
	complete(token, err, why);
}

static void retry_offset_later(struct coordinator *c, struct letter *l, int err)
{
	struct be_why why;

	if (!l->is_late)
		LOG_AT(LOG_WARN, l->g->be.name, err,
		       "dead-lettered %s %u %lld; the offset commit is pending", l->from->name,
		       l->partition, (long long)l->intent.offset);
	l->is_late = true;
	timers_wake_at(&c->host->timers, c->host->mono_us / 1000 + BACKOFF_SHORT_MS);
	snprintf(why.text, sizeof(why.text),
		 "the dead-letter record is stored, but the offset commit failed and will be "
		 "retried: %s",
		 log_errno_name(err));
	answer_early(l, err, &why);
}

/* Starts the wait for the intent. A stored intent stays valid unless a power loss has cut the
 * dead-letter topic before its offset. */
static int decide(struct read_ctx *rc, struct coordinator *c, struct letter *l, bool is_stored,
		  struct be_why *why)
{
	struct be_partition *to = l->target.part, *home;
	int r = part_open_now(rc, to, why) ?: coord_home(c, l->g, &home);

	if (!r && (!is_stored || part_view(to)->end < l->intent.dlq_offset)) {
		l->target.from = l->intent.dlq_offset = part_view(to)->end;
		r = coord_write_intent(c, l->g, l->from, l->partition, &l->intent);
	}
	if (!r)
		commit_decide(&l->commit, home, part_written(home));
	return r;
}

/* Whether a record is the letter about that one. */
static bool is_letter_about(const struct record *rec, const struct be_topic *from,
			    uint32_t partition, int64_t off)
{
	static const char *const names[] = { "dlq.topic", "dlq.partition", "dlq.offset" };
	char want[3][TOPIC_NAME_MAX + 1];
	unsigned found = 0;
	struct cursor cur;

	snprintf(want[0], sizeof(want[0]), "%s", from->name);
	snprintf(want[1], sizeof(want[1]), "%u", partition);
	snprintf(want[2], sizeof(want[2]), "%lld", (long long)off);
	cur_init(&cur, rec->headers, rec->headers_len);
	while (cur_left(&cur)) {
		const uint8_t *name, *value;
		uint32_t name_len, value_len;

		if (record_header_next(&cur, &name, &name_len, &value, &value_len))
			return false;
		for (unsigned i = 0; i < ARRAY_CNT(names); i++) {
			if (name_len == strlen(names[i]) && !memcmp(name, names[i], name_len) &&
			    value_len == strlen(want[i]) && !memcmp(value, want[i], value_len))
				found |= 1U << i;
		}
	}
	return found == 7;
}

/* Releases up to 0.4.0 give the record no sender on a single broker, so its headers identify it. A
 * corrupt copy does not count. */
static uint32_t recognize(struct commit_target *t, enum part_result result,
			  const struct part_reading *got)
{
	const struct letter *l = LETTER_OF(t);

	for (uint32_t i = 0; result == READ_RECORDS && i < got->cnt; i++)
		if (is_letter_about(&got->recs[i], l->from, l->partition, l->intent.offset))
			return 1;
	return 0;
}

static bool may_send(const struct commit_target *t)
{
	return !part_cursor_is_waiting(&LETTER_OF(t)->source);
}

/* Whether there is still a letter to be written for the intent. */
static bool is_moot(const struct coordinator *c, const struct coord_group *g,
		    struct be_partition *p, const struct group_intent *i)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);

	return i->offset >= part_view(p)->end || i->offset < part_view(p)->start ||
	       group_offset_reaches(now, i->offset + 1) ||
	       (g->queue && !c->hooks->find_dead(g->queue, p, i->offset));
}

static void report_wait(struct letter *l, int err, const struct be_why *why)
{
	uint64_t hash = hash_xxh3(why->text, strlen(why->text));

	if (err != -EAGAIN && hash != l->logged)
		LOG_AT(LOG_WARN, l->g->be.name, err, "dead-lettering %s %u %lld has to wait: %s",
		       l->from->name, l->partition, (long long)l->intent.offset, why->text);
	l->logged = err == -EAGAIN ? l->logged : hash;
}

/* Finds out whether a letter in doubt is stored, or is still needed. Returns false if it has to be
 * freed, and sets *ret_err if its intent stays for the next coordinator. */
static bool resolve_doubt(struct coordinator *c, struct letter *l, int *ret_err)
{
	struct be_partition *p = l->from->parts[l->partition];
	struct commit_failure failure;
	int64_t budget = SEARCH_BYTES;
	enum commit_result result;
	struct part_reading got;

	*ret_err = 0;
	if (part_cursor_is_waiting(&l->source))
		return true;
	if (part_cursor_open(&l->source, &got) != READ_END) {
		report_wait(l, got.err, &got.why);
		return true;
	}
	if (is_moot(c, l->g, p, &l->intent)) {
		*ret_err = coord_drop_intent(c, l->g, l->from->id, l->partition);
		return false;
	}
	result = commit_search(&l->target, &budget, &failure);
	if (result == COMMIT_FAILED)
		report_wait(l, failure.err, &failure.why);
	if (result == COMMIT_DONE)
		*ret_err = decide(READ_NOW, c, l, true, &failure.why);
	return !*ret_err;
}

/* While an earlier append may arrive, only this intent identifies it. The letter then outlasts the
 * failures that can pass. */
static bool must_continue(const struct letter *l, const struct commit_failure *f)
{
	struct be_why unused;

	if (!l->target.may_arrive)
		return false;
	if (f->action != COMMIT_APPEND)
		return f->err != -ENODATA;
	return f->err == -EHOSTUNREACH || ((f->err == -ENOSPC || f->err == -EROFS) &&
					   !part_check_writer(l->target.part, &unused));
}

static void on_failure(struct coordinator *c, struct letter *l, const struct commit_failure *f)
{
	if (!must_continue(l, f)) {
		letter_end(c, l, f->err);
		return;
	}
	part_cursor_refresh(&l->source);
	if (f->action == COMMIT_APPEND && f->err == -EHOSTUNREACH)
		answer_early(l, f->err, NULL);
	else
		report_wait(l, f->err, &f->why);
}

static void letter_step(struct coordinator *c, struct letter *l)
{
	struct coord_group *g = l->g;
	struct commit_failure failure;
	enum commit_result result;
	int r;

	if (!g || topic_is_gone(l->to) || l->from->deleted) {
		letter_end(c, l, -ESTALE);
		return;
	}
	if (l->target.is_in_doubt && !resolve_doubt(c, l, &r)) {
		if (r)
			LOG_AT(LOG_WARN, g->be.name, r,
			       "dead-lettering a record will be retried at the next startup");
		letter_free(c, l);
		wake_all(c, g);
		return;
	}
	if (l->target.is_in_doubt || !commit_is_decided(&l->commit)) {
		if (l->commit.sync_err)
			answer_early(l, -EHOSTUNREACH, NULL);
		return;
	}
	result = commit_append(&l->commit, SEARCH_BYTES, &failure);
	if (result == COMMIT_FAILED)
		on_failure(c, l, &failure);
	if (result != COMMIT_DONE)
		return;
	/* The offset is committed only after the dead letter is durable. */
	ASSERT(l->commit.state == COMMIT_ACKNOWLEDGED && l->target.stored_cnt);
	r = commit_letter(c, g, l->from->parts[l->partition], l->intent.offset);
	if (r)
		retry_offset_later(c, l, r);
	else
		letter_end(c, l, 0);
}

void letters_step(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->letters) {
		struct letter *l = LIST_ENTRY(pos, struct letter, link);
		WORK_ON_GROUP(l->g);

		letter_step(c, l);
	}
}

static uint32_t partition_for(const struct be_topic *to, const struct record *rec,
			      uint32_t partition)
{
	if (rec->key_len == RECORD_NULL)
		return partition % to->part_cnt;
	return hash_partition(rec->key, rec->key_len, to->part_cnt);
}

static void on_source_due(struct part_cursor *cursor)
{
	host_wake(CONTAINER_OF(cursor, struct letter, source)->c->host);
}

static struct letter *letter_new(struct coordinator *c, struct coord_group *g,
				 struct be_partition *p, struct be_topic *to,
				 const struct group_intent *intent, struct word reason)
{
	static const struct commit_ops ops = { read_letter, recognize, may_send };
	struct letter *l = malloc(sizeof(*l));
	char *text = strndup(reason.text, reason.len);

	if (!l || !text) {
		free(l);
		free(text);
		return NULL;
	}
	*l = (struct letter){ .c = c,
			      .g = g,
			      .from = p->topic,
			      .to = to,
			      .partition = p->number,
			      .uid = g->be.uid,
			      .intent = *intent,
			      .began_ms = INT64_MIN,
			      .target = { .part = to->parts[intent->dlq_partition],
					  .from = intent->dlq_offset,
					  .cnt = 1 },
			      .reason = text };
	l->from->refs++;
	to->refs++;
	part_cursor_init(&l->source, CURSOR_TO_COMMITTED, on_source_due);
	part_cursor_seek(&l->source, p, intent->offset, INT64_MAX);
	/* letter_begin() has checked the disk reserve, while the rejection could still fail. */
	commit_init(&l->commit, &c->engine, &ops, COMMIT_USES_RESERVE, PART_STABLE);
	commit_add(&l->commit, &l->target);
	list_put(&c->letters, &l->link);
	tally_add(&c->letter_owners, l->uid, 1);
	return l;
}

int letter_begin(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		 struct be_partition *p, int64_t off, const char *reason, size_t reason_len,
		 struct completion *token, struct be_why *why)
{
	struct be_topic *to = NULL;
	struct part_cursor cursor;
	struct record rec;
	struct group_intent intent = { .offset = off };
	struct letter *l;
	int r = letter_topic(c, g, p->topic, &to, why);

	/* A partition has one intent, which a second dead letter would overwrite. */
	PRE(!letter_is_under_way(c, g, p));
	/* The queue would deliver the copy, and reject it again. */
	if (!r && g->queue && to == p->topic) {
		snprintf(why->text, sizeof(why->text),
			 "the dead-letter topic is the record's own topic: set dlq to another "
			 "topic");
		r = -EINVAL;
	}
	if (!r && !tally_has_room(&c->letter_owners, g->be.uid, 1, LETTER_CNT_MAX))
		r = -EBUSY;
	part_cursor_init(&cursor, 0, NULL);
	cursor.request = rc;
	if (!r)
		r = part_open_now(rc, p, why);
	if (!r)
		r = find_record(&cursor, p, off, &rec, why);
	if (r)
		return r;
	intent.dlq_partition = partition_for(to, &rec, p->number);
	/* A copy of a record is no record of the broker's own: the reserve is not for it. */
	r = part_check(to->parts[intent.dlq_partition], why);
	if (!r && to->wants_keys && rec.key_len == RECORD_NULL) {
		snprintf(why->text, sizeof(why->text),
			 "the record has no key, but the dead-letter topic %.250s is compacted",
			 to->name);
		r = -EINVAL;
	}
	if (r)
		return r;
	memcpy(intent.dlq_topic_id, to->id, 16);
	l = letter_new(c, g, p, to, &intent, (struct word){ reason, reason_len });
	if (!l)
		return -ENOMEM;
	l->token = token;
	l->began_ms = c->host->mono_us / 1000;
	r = decide(rc, c, l, false, why);
	if (r)
		letter_free(c, l);
	return r ? r : -EINPROGRESS;
}

int letter_resume(struct coordinator *c, struct coord_group *g, struct be_topic *t,
		  uint32_t partition, const struct group_intent *i)
{
	struct be_topic *to = host_topic_by_id(c->host, i->dlq_topic_id);
	static const char why_again[] = "the broker stopped while dead-lettering the record";
	struct letter *l;
	int r;

	/* Without the topic of its letters the record is delivered again, and then a letter. */
	if (!to || i->dlq_partition >= to->part_cnt)
		return coord_drop_intent(c, g, t->id, partition);
	l = letter_new(c, g, t->parts[partition], to, i, word_of(why_again));
	if (!l)
		return -ENOMEM;
	commit_doubt(&l->commit);
	if (resolve_doubt(c, l, &r))
		return 0;
	letter_free(c, l);
	return r;
}
