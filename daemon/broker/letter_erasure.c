/*
 * Searches every dead-letter topic for the dead letters of an erased key, and commits an erasure in
 * each partition that has some. See docs/internals/storage.md#key-erasure.
 *
 * A shared topic can have the same key from another topic, and that dead letter must stay. One
 * erasure therefore covers the dead letters before the first such record, and each later one gets
 * an erasure of its own.
 *
 * A dead letter that was being stored can arrive after the search. The search is therefore repeated
 * in the background when the commits that began before the erasure have ended (horizon.h).
 * Those searches become due together, so only the oldest one runs.
 */
#include "daemon/broker/letter_erasure.h"

#include "daemon/broker/broker.h"
#include "lib/base/log.h"
#include "lib/record/letter.h"
#include "replication/read/part_cursor.h"

#include <errno.h>
#include <stdlib.h>

/* The work of one round, in bytes, and the cost of one read. */
#define SLICE_BYTES ((int64_t)MIB / 2)
#define READ_COST 4096
#define POLL_MS 100
#define RETRY_MS 5000

struct search {
	struct list link; /* key_erasure.letters */
	struct broker *b;
	struct timer timer;
	struct completion *token; /* NULL in the second pass */
	struct completion done;	  /* of the append or the proposal in flight */
	char topic[TOPIC_NAME_MAX + 1];
	uint8_t topic_id[16];
	int64_t end;
	uint64_t index; /* of the metadata, at least that of the key's erasure */
	uint32_t uid;
	bool awaits_commits;
	struct buf ids; /* of the dead-letter topics */
	size_t id_pos;	/* the current one */
	uint32_t partition;

	/* The current partition. The cursor has a reference to its topic, unless `part` is NULL. */
	struct part_cursor cursor;
	struct erased_key found; /* what must be erased next; nothing if its end is 0 */
	bool is_single;		 /* `found` is only one record */
	bool has_other;		 /* a record of the key must stay */
	bool has_tombstone;

	uint32_t key_len;
	uint8_t key[];
};

static void step_in(struct search *s, int64_t delay_ms)
{
	struct timers *timers = &s->b->host.timers;

	timer_arm(timers, &s->timer, timers->now_ms + delay_ms);
}

static void leave_partition(struct search *s)
{
	part_cursor_cancel(&s->cursor);
	if (s->cursor.part)
		host_topic_unref(&s->b->host, s->cursor.part->topic);
	s->cursor.part = NULL;
	s->found = (struct erased_key){};
	s->has_other = s->has_tombstone = false;
}

static void search_free(struct search *s)
{
	part_cursor_cancel(&s->cursor);
	timer_cancel(&s->timer);
	list_remove(&s->link);
	buf_fini(&s->ids);
	free(s);
}

void letter_erasures_free(struct broker *b)
{
	if (b->key_erasure.letters.next)
		LIST_FOREACH_SAFE(pos, tmp, &b->key_erasure.letters)
			search_free(LIST_ENTRY(pos, struct search, link));
}

/* ---- The topics ---- */

/* A default name also counts if its group no longer exists. */
static int list_topics(struct search *s)
{
	const struct metadata *md = host_metadata(&s->b->host);
	const struct metadata_topic *mt;
	const struct metadata_group *g;

	buf_reset(&s->ids);
	s->id_pos = s->partition = 0;
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		if (!mt->is_internal && strstr(mt->name, ".dlq"))
			buf_put(&s->ids, mt->id, 16);
	for (uint32_t i = 0; (g = metadata_group_at(md, i)); i++) {
		mt = g->own.dlq ? metadata_find_topic(md, g->own.dlq) : NULL;
		if (mt && !(s->ids.len && memmem(s->ids.data, s->ids.len, mt->id, 16)))
			buf_put(&s->ids, mt->id, 16);
	}
	return buf_err(&s->ids);
}

static void on_cursor_due(struct part_cursor *c)
{
	step_in(CONTAINER_OF(c, struct search, cursor), 0);
}

/* Returns false after the last partition. */
static bool enter_partition(struct search *s)
{
	for (; s->id_pos < s->ids.len; s->id_pos += 16, s->partition = 0) {
		struct be_topic *t = host_stored_topic(&s->b->host, s->ids.data + s->id_pos);

		if (!t || topic_is_gone(t) || t->internal || s->partition >= t->part_cnt)
			continue;
		topic_ref(t);
		part_cursor_init(&s->cursor, CURSOR_TO_COMMITTED, on_cursor_due);
		part_cursor_seek(&s->cursor, t->parts[s->partition++], 0, INT64_MAX);
		return true;
	}
	return false;
}

/* ---- One partition ---- */

/* Returns whether `found` must be erased before the search continues. */
static bool examine(struct search *s, const struct record *rec, int32_t epoch)
{
	if (rec->key_len != s->key_len || (s->key_len && memcmp(rec->key, s->key, s->key_len) != 0))
		return false;
	if (letter_is_from(rec, s->topic, s->end)) {
		s->found = (struct erased_key){ .end = rec->offset + 1, .epoch = epoch };
		s->is_single = s->has_other;
		return s->is_single;
	}
	if (rec->value_len == RECORD_NULL && record_last_header(rec, LETTER_ERASED).text)
		return false;
	s->has_other = true;
	return s->found.end;
}

/* Returns 0 if it has found something to erase, -ENODATA at the end, and -EAGAIN if it waits. */
static int find_letters(struct search *s, int64_t *budget, struct be_why *why)
{
	struct part_reading got;

	while (*budget > 0) {
		const enum part_result result = part_cursor_next(&s->cursor, &got);

		*budget -= READ_COST + (got.batch ? got.batch->head.plain_len : 0);
		if (got.err)
			return why_fail(why, got.err, "%s", got.why.text);
		if (result == READ_END)
			return s->found.end ? 0 : -ENODATA;
		for (uint32_t i = 0; got.batch && i < got.cnt; i++) {
			if (examine(s, &got.recs[i], got.batch->head.leader_epoch)) {
				s->cursor.offset = got.recs[i].offset + 1;
				return 0;
			}
		}
	}
	step_in(s, 1);
	return -EAGAIN;
}

/* A log must keep its last record. The tombstone also informs the topic's consumers. */
static int append_tombstone(struct search *s, struct be_why *why)
{
	struct be_partition *p = s->cursor.part;
	struct part_appended unused;
	struct buf headers = {};
	struct record rec = { .key = s->key,
			      .key_len = s->key_len,
			      .value_len = RECORD_NULL,
			      .timestamp_ms = RECORD_NO_TIMESTAMP };
	int r;

	if (part_delays_appends(READ_NOW, p->topic, p)) {
		step_in(s, POLL_MS);
		return -EAGAIN;
	}
	record_header_put(&headers, LETTER_ERASED, sizeof(LETTER_ERASED) - 1, s->topic,
			  (uint32_t)strlen(s->topic));
	rec.headers = headers.data;
	rec.headers_len = (uint32_t)headers.len;
	r = buf_err(&headers) ?: part_append(p, PART_RECORDS(&rec, 1), NULL, NULL, &unused, why);
	buf_fini(&headers);
	s->has_tombstone = !r;
	return r ?: part_wait(p, PART_STABLE, &s->done);
}

static int propose(struct search *s, struct be_why *why)
{
	const struct be_partition *p = s->cursor.part;
	struct metadata_cmd cmd = { .kind = METADATA_ERASE,
				    .actor = metadata_actor_of(s->uid),
				    .partition = p->number,
				    .erasure = { .action = ERASURE_BEGIN, .key = s->found } };
	struct erased_key *k = &cmd.erasure.key;
	const int r = disk_random(s->b->host.disk, &k->seed, sizeof(k->seed));

	(s->is_single ? erased_key_identify_last : erased_key_identify)(k, s->key, s->key_len);
	memcpy(cmd.topic_id, p->topic->id, sizeof(cmd.topic_id));
	s->found.end = 0;
	return r ?: broker_propose(s->b, &cmd, &s->done, why);
}

/* Returns -EINPROGRESS if `done` continues. A mirror gets the tombstone from its source. */
static int erase_found(struct search *s, struct be_why *why)
{
	if (metadata_version(host_metadata(&s->b->host)) < SINCE_LETTER_ERASURE)
		return why_fail(why, -EOPNOTSUPP, "that requires a finalized upgrade");
	if (s->has_tombstone || s->cursor.part->is_mirror)
		return propose(s, why);
	return append_tombstone(s, why);
}

/* ---- The passes ---- */

static void end_pass(struct search *s, int err, const struct be_why *cause)
{
	const struct list *all = &s->b->key_erasure.letters;
	struct completion *token = s->token;
	struct be_why why = {};

	if (err)
		why_fail(&why, err,
			 "the key is erased, but not its dead letters in %.100s: %.200s; repeat "
			 "the erase",
			 s->cursor.part ? s->cursor.part->topic->name : "any topic",
			 cause && *cause->text ? cause->text : log_errno_name(err));
	leave_partition(s);
	s->token = NULL;
	s->awaits_commits = true;
	if (token ? !err : err == -EHOSTUNREACH) {
		step_in(s, token ? POLL_MS : RETRY_MS);
	} else {
		if (err && !token)
			LOG_AT(LOG_WARN, s->topic, err, "%s", why.text);
		search_free(s);
		if (!list_is_empty(all) &&
		    LIST_ENTRY(all->next, struct search, link)->awaits_commits)
			step_in(LIST_ENTRY(all->next, struct search, link), 1);
	}
	complete(token, err, &why);
}

/* An erasure ends only after the commits, so that also serves a mount, which gets no horizons. */
static bool have_commits_ended(struct search *s)
{
	struct host *host = &s->b->host;
	const struct metadata_topic *t = metadata_find_topic_id(host_metadata(host), s->topic_id);

	return !t || !t->erasures || !t->erasures->cnt || t->erasures->v->key.index > s->index ||
	       horizons_have_passed(&s->b->horizons, host, s->index);
}

static bool is_found_complete(const struct search *s)
{
	return s->found.end && (s->has_other || s->has_tombstone);
}

static void step(struct timer *timer)
{
	struct search *s = CONTAINER_OF(timer, struct search, timer);
	int64_t budget = SLICE_BYTES;
	struct be_why why = {};
	int err = 0;

	if (!s->token && s->b->key_erasure.letters.next != &s->link)
		return;
	if (s->awaits_commits && !have_commits_ended(s)) {
		step_in(s, POLL_MS);
		return;
	}
	if (s->awaits_commits)
		err = list_topics(s);
	s->awaits_commits = false;
	while (!err && (s->cursor.part || enter_partition(s))) {
		if (topic_is_gone(s->cursor.part->topic))
			err = -ENODATA;
		else if (!is_found_complete(s))
			err = find_letters(s, &budget, &why);
		err = err ?: erase_found(s, &why);
		if (err == -ENODATA) {
			leave_partition(s);
			err = 0;
		}
	}
	if (err != -EAGAIN && err != -EINPROGRESS)
		end_pass(s, err, &why);
}

static void on_done(struct completion *done, int err, const struct be_why *why)
{
	struct search *s = CONTAINER_OF(done, struct search, done);

	if (err)
		end_pass(s, err, why);
	else
		step_in(s, 0);
}

int letter_erasure_begin(struct broker *b, const struct be_topic *t, struct word key, int64_t end,
			 uint32_t uid, struct completion *token)
{
	struct search *s = malloc(sizeof(*s) + key.len);
	struct list *all = &b->key_erasure.letters;
	int err;

	if (!s)
		return -ENOMEM;
	*s = (struct search){ .b = b,
			      .timer.fire = step,
			      .token = token,
			      .done.done = on_done,
			      .end = end,
			      .index = metadata_applied_index(host_metadata(&b->host)),
			      .uid = uid,
			      .key_len = (uint32_t)key.len };
	memcpy(s->topic, t->name, sizeof(s->topic));
	memcpy(s->topic_id, t->id, sizeof(s->topic_id));
	memcpy(s->key, key.text, key.len);
	part_cursor_init(&s->cursor, 0, NULL);
	if (!all->next)
		list_init(all);
	list_put(all, &s->link);
	err = list_topics(s);
	if (err) {
		search_free(s);
		return err;
	}
	step_in(s, 0);
	return -EINPROGRESS;
}
