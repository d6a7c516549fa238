/*
 * Dead letters: a record that a group gives up on goes to another topic, and its offset is
 * committed. Two partitions of two topics cannot be written in one step, so:
 *
 *   1. intent   into __consumer_offsets: which record, and where its letter will stand; synced
 *   2. letter   appended there; synced
 *   3. commit   of the offset behind the record, in one batch with the intent's end
 *
 * A stop behind 1 or 2 leaves the intent. The next start looks whether the letter stands where the
 * intent says, and does 3; where it does not, it begins at 1 again, since the letter may stand
 * before that place now: a power loss can shorten the log of letters. Without the syncs a power
 * loss could keep the commit and lose the letter, or keep the letter and lose that there was an
 * intent.
 *
 * An intent that comes to nothing is ended: where 2 fails, where the record, its topic, its group
 * or the topic of letters is gone, where the record has been dealt with otherwise. Else a later
 * start would set aside what somebody has done, or what stands at that offset by then. Behind 2
 * there is no way back: what fails there is done again until it is done, and the partition waits.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "daemon/coordinators/core/queue.h"
#include "lib/base/assert.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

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

void coord_wake_letters(struct coordinator *c, struct coord_group *g, const struct be_topic *t)
{
	const struct metadata_group *mg;
	char name[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX];

	if (!g->asked_for_dlq)
		return;
	mg = metadata_find_group_id(metalog_state(c->host->meta), g->be.id);
	if (!mg || group_config_dlq(&mg->own, g->be.name, name, sentence) || strcmp(name, t->name))
		return;
	g->asked_for_dlq = false;
	coord_wake(c, g);
}

static void on_synced(struct completion *token, int err, const struct be_why *why);

static int wait_stable(struct coordinator *c, struct letter *l, struct be_partition *p)
{
	l->c = c;
	l->synced.done = on_synced;
	return part_wait_internal(p, PART_STABLE, &l->synced);
}

void letter_free(struct coordinator *c, struct letter *l)
{
	list_remove(&l->link);
	part_cursor_cancel(&l->source);
	part_cursor_cancel(&l->search);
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
		l->g = NULL; /* its sync comes back to it */
		if (l->is_due || part_cursor_is_waiting(&l->source) ||
		    part_cursor_is_waiting(&l->search))
			letter_free(c, l);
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

/* Of this letter alone, and the same for whoever goes on with its intent. */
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

/* Appends the letter, whatever the size and the schema of its topic. `got` describes the read of
 * the original record. */
static int store_letter(struct coordinator *c, struct letter *l, struct part_reading *got)
{
	struct be_partition *from = l->from->parts[l->partition];
	struct be_partition *to = l->to->parts[l->intent.dlq_partition];
	struct part_appended done;
	struct record rec, letter;
	struct buf headers, copy;
	int r = part_open_to_append(to, &got->why);

	/* In any other step, the dead letter may already be stored. */
	PRE(l->step == LETTER_INTENT);
	if (r)
		return r;
	if (part_cursor_get(&l->source, from, l->intent.offset, got) != READ_RECORDS)
		return got->err ? got->err : -ENODATA;
	rec = *got->recs;
	buf_init(&headers);
	buf_init(&copy);
	/* The record's bytes are the cache's, which the append may use. */
	r = record_copy(&rec, &copy);
	if (!r)
		r = make_letter(l, &rec, deliveries_of(c, l->g, l), reason_of(c, l), &headers,
				&letter);
	if (!r && c->host->cluster) {
		/* What the coordinator before sent may still come: one of the two is stored. */
		r = part_append(
			to, PART_RECORDS(&letter, 1),
			&(struct part_origin){ .kind = ORIGIN_RESENT, .sender = number_of(l) },
			NULL, &done, &got->why);
	} else if (!r) {
		r = part_append_own(to, &letter, 1, &done);
	}
	buf_fini(&headers);
	buf_fini(&copy);
	return r;
}

static int commit_letter(struct coordinator *c, struct coord_group *g, struct be_partition *p,
			 int64_t off)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_offset o;

	if (g->queue)
		return c->hooks->on_letter(g->queue, p, off);
	o = group_offset_reaches(now, off + 1) ? *now : coord_commit(c, g, p, off + 1);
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

/* The letter is there, and what comes behind it failed. */
static void letter_delay(struct coordinator *c, struct letter *l, int err)
{
	struct completion *token = l->token;
	struct be_why why;

	if (!l->is_late)
		LOG_AT(LOG_WARN, l->g->be.name, err,
		       "dead-lettered %s %u %lld; the offset commit is pending", l->from->name,
		       l->partition, (long long)l->intent.offset);
	l->is_late = l->is_due = true;
	l->token = NULL;
	timers_wake_at(&c->host->timers, c->host->mono_us / 1000 + BACKOFF_SHORT_MS);
	if (!token)
		return;
	snprintf(why.text, sizeof(why.text),
		 "the dead-letter record is stored, but the offset commit failed and will be "
		 "retried: %s",
		 log_errno_name(err));
	complete(token, err, &why);
}

/* Where the letter will stand at least, written and soon stable. Frees it where that fails. */
static int write_intent(struct coordinator *c, struct letter *l, struct be_why *why)
{
	struct be_partition *to = l->to->parts[l->intent.dlq_partition];
	struct be_partition *home;
	int r = part_open_now(to, why);

	/* One that somebody else has begun counts, unless that log was cut since. */
	if (!r && (l->step != LETTER_LOOKS || part_view(to)->end < l->intent.dlq_offset)) {
		l->intent.dlq_offset = part_view(to)->end;
		r = coord_write_intent(c, l->g, l->from, l->partition, &l->intent);
	}
	l->step = LETTER_INTENT;
	if (r) {
		letter_free(c, l);
		return r;
	}
	r = coord_home(c, l->g, &home);
	if (!r)
		r = wait_stable(c, l, home);
	if (r && r != -EINPROGRESS) {
		drop_intent(c, l);
		letter_free(c, l);
		return r;
	}
	l->is_due = !r;
	return 0;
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

/* Returns READ_RECORDS if the log has the dead-letter record, and READ_END if it does not. A
 * corrupt copy that cannot be repaired does not count. */
static enum part_result look_for_letter(struct letter *l, struct part_reading *got)
{
	enum part_result result;

	while ((result = part_cursor_next(&l->search, got)) != READ_END && !got->err)
		for (uint32_t k = 0; result == READ_RECORDS && k < got->cnt; k++)
			if (is_letter_about(&got->recs[k], l->from, l->partition, l->intent.offset))
				return READ_RECORDS;
	return result;
}

/* The outcome of the append is unknown, so the dead-letter topic is searched from the intent's
 * offset on. */
static void begin_search(const struct coordinator *c, struct letter *l)
{
	l->may_be_in_flight = c->host->cluster;
	l->step = LETTER_LOOKS;
	part_cursor_seek(&l->source, l->from->parts[l->partition], l->intent.offset, INT64_MAX);
	part_cursor_seek(&l->search, l->to->parts[l->intent.dlq_partition], l->intent.dlq_offset,
			 INT64_MAX);
	part_cursor_refresh(&l->source);
	part_cursor_refresh(&l->search);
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

/* Returns false. */
static bool report_wait(const struct letter *l, const struct part_reading *got)
{
	if (got->is_new)
		LOG_AT(LOG_WARN, l->g->be.name, got->err,
		       "dead-lettering %s %u %lld has to wait: %s", l->from->name, l->partition,
		       (long long)l->intent.offset, got->why.text);
	return false;
}

/* Finds the outcome of a letter that was begun earlier, and ends or continues it. Returns false if
 * a cursor has to wait. Sets *ret_err if the letter has ended with an error. */
static bool look(struct coordinator *c, struct letter *l, int *ret_err)
{
	struct be_partition *p = l->from->parts[l->partition];
	struct part_reading got;
	enum part_result result;

	*ret_err = 0;
	if (part_cursor_open(&l->source, &got) != READ_END)
		return report_wait(l, &got);
	if (is_moot(c, l->g, p, &l->intent)) {
		*ret_err = coord_drop_intent(c, l->g, l->from->id, l->partition);
		letter_free(c, l);
		return true;
	}
	result = look_for_letter(l, &got);
	if (result == READ_END) {
		*ret_err = write_intent(c, l, &got.why);
		return true;
	}
	if (result != READ_RECORDS)
		return report_wait(l, &got);
	if (part_cursor_require_synced(&l->search, &got))
		return false;
	LOG_AT(LOG_INFO, l->g->be.name, 0,
	       "%s %u %lld was already dead-lettered when the broker stopped", l->from->name,
	       l->partition, (long long)l->intent.offset);
	*ret_err = commit_letter(c, l->g, p, l->intent.offset);
	letter_free(c, l);
	return true;
}

/* The leader lacks disk space or replicas now, but may still accept an earlier append later. The
 * intent then stays, and the search is repeated after a pause. Returns false in any other case. */
static bool retry_later(struct coordinator *c, struct letter *l, int err, const struct be_why *why)
{
	struct part_reading got = { 0 };

	if (!l->may_be_in_flight || (err != -ENOSPC && err != -EROFS) || topic_is_gone(l->to) ||
	    l->from->deleted || part_check_writer(l->to->parts[l->intent.dlq_partition], &got.why))
		return false;
	begin_search(c, l);
	part_cursor_fail(&l->search, err, &got);
	if (why)
		got.why = *why;
	got.is_new = !l->was_rejected;
	l->was_rejected = true;
	report_wait(l, &got);
	return true;
}

/* What its step waited for is stable, or is tried again. */
static void letter_step(struct coordinator *c, struct letter *l)
{
	struct be_partition *to = l->to->parts[l->intent.dlq_partition];
	struct part_reading got = { 0 };
	int r = 0;

	if (!l->g || topic_is_gone(l->to) || l->from->deleted) {
		letter_end(c, l, -ESTALE);
		return;
	}
	if (l->step == LETTER_LOOKS) {
		struct coord_group *g = l->g;

		if (!look(c, l, &r))
			return;
		if (r)
			LOG_AT(LOG_WARN, g->be.name, r,
			       "dead-lettering a record will be retried at the next startup");
		wake_all(c, g);
		return;
	}
	if (l->step == LETTER_INTENT) {
		/* Others may have appended meanwhile: the letter stands here or behind. */
		r = store_letter(c, l, &got);
		if (r == -EAGAIN) {
			l->is_due = !part_cursor_is_waiting(&l->source);
			if (l->is_due)
				timers_wake_at(&c->host->timers, c->host->mono_us / 1000 + 1);
			return;
		}
		/* Only this intent identifies the earlier append, so it outlasts a failed read. */
		if (got.err && l->may_be_in_flight) {
			report_wait(l, &got);
			begin_search(c, l);
			return;
		}
		if (r) {
			if (!retry_later(c, l, r, &got.why))
				letter_end(c, l, r);
			return;
		}
		l->step = LETTER_APPENDED;
	}
	if (l->step == LETTER_APPENDED) {
		r = wait_stable(c, l, to);
		if (!r || r == -EINPROGRESS)
			l->step = LETTER_STORED;
		if (r == -EINPROGRESS)
			return;
	}
	/* The offset is committed only after the dead letter is durable. */
	ERGO(!r, l->step == LETTER_STORED);
	if (!r)
		r = commit_letter(c, l->g, l->from->parts[l->partition], l->intent.offset);
	if (r)
		letter_delay(c, l, r);
	else
		letter_end(c, l, 0);
}

static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	struct letter *l = CONTAINER_OF(token, struct letter, synced);
	struct coordinator *c = l->c;
	struct completion *waits = NULL;

	if (err && err != -EHOSTUNREACH && l->g) {
		if (!retry_later(c, l, err, why))
			letter_end(c, l, err);
		return;
	}
	/* Nobody has answered: the letter may be there. */
	if (err && l->g) {
		waits = l->token;
		l->token = NULL;
		begin_search(c, l);
	}
	letter_step(c, l);
	if (waits)
		complete(waits, err, NULL);
}

void letters_step(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->letters) {
		struct letter *l = LIST_ENTRY(pos, struct letter, link);
		WORK_ON_GROUP(l->g);

		if (!l->is_due)
			continue;
		l->is_due = false;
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
	CONTAINER_OF(cursor, struct letter, source)->is_due = true;
}

static void on_search_due(struct part_cursor *cursor)
{
	CONTAINER_OF(cursor, struct letter, search)->is_due = true;
}

static struct letter *letter_new(struct coordinator *c, struct coord_group *g,
				 struct be_topic *from, uint32_t partition, struct be_topic *to,
				 const char *reason, size_t reason_len)
{
	struct letter *l = calloc(1, sizeof(*l));

	if (l)
		l->reason = strndup(reason, reason_len);
	if (!l || !l->reason) {
		free(l);
		return NULL;
	}
	l->g = g;
	l->from = from;
	l->to = to;
	from->refs++;
	to->refs++;
	l->partition = partition;
	part_cursor_init(&l->source, CURSOR_TO_COMMITTED, on_source_due);
	part_cursor_init(&l->search, CURSOR_TO_COMMITTED | CURSOR_PASSES_DAMAGE, on_search_due);
	list_put(&c->letters, &l->link);
	l->uid = g->be.uid;
	tally_add(&c->letter_owners, l->uid, 1);
	return l;
}

int letter_begin(struct coordinator *c, struct coord_group *g, struct be_partition *p, int64_t off,
		 const char *reason, size_t reason_len, struct completion *token,
		 struct be_why *why)
{
	struct be_topic *to = NULL;
	struct part_cursor cursor;
	struct record rec;
	uint32_t to_part;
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
	if (!r)
		r = part_open_now(p, why);
	if (!r)
		r = find_record(&cursor, p, off, &rec, why);
	if (r)
		return r;
	to_part = partition_for(to, &rec, p->number);
	/* A copy of a record is no record of the broker's own: the reserve is not for it. */
	r = part_check(to->parts[to_part], why);
	if (!r && to->wants_keys && rec.key_len == RECORD_NULL) {
		snprintf(why->text, sizeof(why->text),
			 "the record has no key, but the dead-letter topic %.250s is compacted",
			 to->name);
		r = -EINVAL;
	}
	if (r)
		return r;
	l = letter_new(c, g, p->topic, p->number, to, reason, reason_len);
	if (!l)
		return -ENOMEM;
	l->token = token;
	l->step = LETTER_INTENT;
	l->intent = (struct group_intent){ .offset = off, .dlq_partition = to_part };
	memcpy(l->intent.dlq_topic_id, to->id, 16);
	r = write_intent(c, l, why);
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
	l = letter_new(c, g, t, partition, to, why_again, strlen(why_again));
	if (!l)
		return -ENOMEM;
	l->intent = *i;
	begin_search(c, l);
	return look(c, l, &r) ? r : 0;
}
