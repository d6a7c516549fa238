/*
 * Copies the offsets of the source's groups.
 *
 * A run reads the offsets, then the source's topics and their ends, and stores the offsets only
 * when every mirror has synced up to those ends. Whatever a group had written before its commit is
 * then here too.
 */
#include "daemon/mirrors/group_offsets.h"
#include "daemon/mirrors/run.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"
#include "lib/protocol/call.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Groups whose requests are pending together. */
#define CHUNK_CNT 32U
/* Unchanged offsets are stored again after this long, in case the local ones have changed. */
#define REFRESH_MS (60LL * 1000)
/* The wait for a response, which may be lost. */
#define RESPONSE_MS 500

/* ---- Reading ---- */

static bool link_wants_group(const struct link *l, struct word id)
{
	char *name = memchr(id.text, 0, id.len) ? NULL : strndup(id.text, id.len);
	bool wants = name && name_filter_matches(&l->groups, name) &&
		     !name_filter_matches(&l->groups_exclude, name);

	free(name);
	return wants;
}

static bool is_check(const struct run *r)
{
	return r->is_job && link_metadata(r->link)->job.kind == JOB_CHECK;
}

/* Whether the topic can become writable through the job. */
static bool is_needed(const struct run *r, struct word topic)
{
	char name[TOPIC_TEXT_LEN];
	const struct metadata_topic *t;

	if (!topic_name_of(topic, name))
		return false;
	t = metadata_find_topic(run_metadata(r), name);
	if (t)
		return metadata_is_mirror_of(t, r->link->serial) && run_selects(r, t);
	return !link_metadata(r->link)->job.topic_cnt &&
	       name_filter_matches(&r->link->topics, name) &&
	       !name_filter_matches(&r->link->topics_exclude, name);
}

static int ask_commits(struct run *r)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	while (mirror_row_next(&rows, &row)) {
		if (!link_wants_group(r->link, row.key))
			continue;
		row.num[0] = r->is_job ? QUERY_NO_WAIT : 0;
		mirror_row_put(&r->scratch, &row);
		if (is_check(r) && word_is(row.name, "streams")) {
			run_report(
				r,
				"not copied: the Streams protocol of group %.*s; restart it with "
				"group.protocol=classic",
				(int)MIN(row.key.len, (size_t)255), row.key.text);
			r->problem_cnt++;
		}
		if (word_is(row.name, "share"))
			buf_put_le64(&r->work, hash_xxh3(row.key.text, row.key.len));
	}
	if (buf_err(&r->work))
		return -ENOMEM;
	if (r->scratch.len || buf_err(&r->scratch))
		return run_ask(r, QUERY_COMMITS, &r->scratch);
	buf_reset(&r->query.rows);
	r->phase++;
	return -EINPROGRESS;
}

static bool is_queue(const struct run *r, struct word id)
{
	uint64_t hash = hash_xxh3(id.text, id.len);

	return r->work.len && memmem(r->work.data, r->work.len, &hash, sizeof(hash));
}

/* A job waits only for the transactions that have offsets in its own topics. */
static bool has_unstable(struct run *r, char ret_message[SENTENCE_MAX])
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	while (r->is_job && !is_check(r) && mirror_row_next(&rows, &row))
		if (!row.error && row.num[0] == QUERY_UNSTABLE && is_needed(r, row.name))
			return sentence_refuse(
				ret_message,
				"cannot read the offsets of group %.*s: an open transaction has "
				"its offsets in topic %.*s",
				(int)MIN(row.key.len, (size_t)100), row.key.text, (int)row.name.len,
				row.name.text);
	return false;
}

/* Adds num[1] to each row: 1 for a share group. Returns a hash that ignores the order of the rows.
 */
static uint64_t take_commits(struct run *r)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row, last = { 0 };
	uint64_t hash = metadata_generation(run_metadata(r));

	while (mirror_row_next(&rows, &row)) {
		size_t pos = r->commits.len;

		if (row.error && !*r->unread)
			sentence_refuse(r->unread, "cannot read the offsets of group %.*s: %.*s",
					(int)MIN(row.key.len, (size_t)100), row.key.text,
					(int)MIN(row.text.len, (size_t)SENTENCE_MAX),
					row.text.text);
		if (row.error || (row.num[0] < 0 && !is_check(r)))
			continue;
		row.num[1] = last.key.text && !word_compare(last.key, row.key)
				     ? last.num[1]
				     : is_queue(r, row.key);
		last = row;
		mirror_row_put(&r->commits, &row);
		if (!buf_err(&r->commits))
			hash += hash_xxh3(r->commits.data + pos, r->commits.len - pos);
	}
	return hash;
}

static int conclude(struct run *r, bool is_complete)
{
	struct steward *s = r->link->steward;

	if (*r->unread)
		return run_fail(r, -EACCES, "%s", r->unread);
	/* A job for some topics can leave out offsets in the others. */
	if (r->is_job && link_metadata(r->link)->job.topic_cnt)
		return 0;
	if (is_complete) {
		s->offsets_hash = r->commits_hash;
		s->stored_ms = r->commits_ms;
	}
	s->offsets_ms = r->commits_ms;
	return 0;
}

int stage_read_commits(struct run *r)
{
	enum { ASK_GROUPS, HAS_GROUPS, HAS_COMMITS, ASK_AGAIN };
	const struct steward *s = r->link->steward;

	if (!r->link->settings.text[LINK_GROUPS].len)
		return r->is_job ? 0 : RUN_DONE;
	if (r->phase == ASK_GROUPS) {
		buf_reset(&r->commits);
		*r->unread = 0;
		r->commits_ms = run_now(r);
		return run_ask(r, QUERY_GROUPS, NULL);
	}
	if (r->phase == HAS_GROUPS)
		return ask_commits(r);
	if (r->phase == ASK_AGAIN) {
		r->phase = HAS_GROUPS;
		return run_ask(r, QUERY_COMMITS, &r->scratch);
	}
	if (has_unstable(r, r->message)) {
		if (run_now(r) - r->commits_ms < r->link->settings.num[LINK_REQUEST_TIMEOUT_MS])
			return run_poll(r, ASK_AGAIN);
		memcpy(r->unread, r->message, SENTENCE_MAX);
	}
	r->commits_hash = take_commits(r);
	if (buf_err(&r->commits) || r->is_job)
		return buf_err(&r->commits);
	if (r->commits.len &&
	    (r->commits_hash != s->offsets_hash || run_now(r) - s->stored_ms >= REFRESH_MS))
		return 0;
	return conclude(r, false) ?: RUN_DONE;
}

/* ---- Storing ---- */

/* The state of stage_store_commits(). */
struct storing {
	struct group_request requests[CHUNK_CNT];
	bool is_needed[CHUNK_CNT]; /* the request has an offset for which is_needed() holds */
	unsigned cnt;
	int64_t until_ms;
	int err; /* of the group that run.unread names, if storing it has failed */
};

static void free_storing(void *state)
{
	struct storing *s = state;

	for (unsigned i = 0; i < CHUNK_CNT; i++)
		group_request_fini(&s->requests[i]);
	free(s);
}

static int compare_ends(const void *a, const void *b)
{
	const struct source_end *x = a, *y = b;

	return memcmp(x->topic_id, y->topic_id, 16)
		       ?: (x->partition > y->partition) - (x->partition < y->partition);
}

/* Only a partition whose end this run has awaited gets an offset. */
static void add_offset(struct run *r, const struct mirror_row *row, struct buf *out)
{
	struct source_end key = { .partition = (uint32_t)row->partition };
	struct mirror_row entry = { .partition = row->partition, .text = row->text };
	char name[TOPIC_NAME_MAX + 1];
	const struct metadata_topic *t;
	const struct source_end *e;

	if (row->name.len > TOPIC_NAME_MAX || !r->ends.len)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)row->name.len, row->name.text);
	t = metadata_find_topic(run_metadata(r), name);
	if (!t)
		return;
	memcpy(key.topic_id, t->id, 16);
	e = bsearch(&key, r->ends.data, r->ends.len / sizeof(key), sizeof(key), compare_ends);
	if (!e)
		return;
	memcpy(entry.id, t->id, 16);
	entry.num[0] = row->num[0];
	entry.num[1] = row->num[0] > e->end;
	mirror_row_put(out, &entry);
}

/* Builds the requests of the next groups. The rows of a group are adjacent. */
static void fill_chunk(struct run *r, struct storing *s)
{
	struct mirror_row row, first;
	struct cursor rows = cur_of(r->commits.data, r->commits.len);

	rows.pos = r->work_pos;
	for (s->cnt = 0; s->cnt < CHUNK_CNT && mirror_row_next(&rows, &first);) {
		struct group_request *q = &s->requests[s->cnt];
		size_t head_len;

		group_request_init(q, r, first.key, first.num[1]);
		head_len = q->rows.len;
		s->is_needed[s->cnt] = !r->is_job;
		for (row = first; !word_compare(row.key, first.key);) {
			add_offset(r, &row, &q->rows);
			s->is_needed[s->cnt] = s->is_needed[s->cnt] || is_needed(r, row.name);
			r->work_pos = rows.pos;
			if (!mirror_row_next(&rows, &row))
				break;
		}
		rows.pos = r->work_pos;
		s->cnt += q->rows.len > head_len || buf_err(&q->rows);
	}
	s->until_ms = run_now(r) + run_host(r)->options->config.request_timeout_ms;
	r->pause_ms = 0;
}

/* Returns whether the group is finished. */
static bool settle(struct run *r, struct storing *s, struct group_request *q)
{
	bool is_open = q->err == -EAGAIN || q->err == -EINPROGRESS;

	if (is_open && run_now(r) < s->until_ms) {
		if (q->err == -EAGAIN || run_now(r) - q->sent_ms >= RESPONSE_MS)
			group_request_send(r->link, q);
		return false;
	}
	if (q->err && !s->is_needed[q - s->requests]) {
		run_report(r, "not copied: group %s: %s", q->name, q->message);
	} else if (q->err == -EBUSY && r->is_job && !*r->unread) {
		sentence_refuse(r->unread,
				"group %.100s has members in this cluster: stop them, or add the "
				"group to groups.exclude to keep its local offsets",
				q->name);
		s->err = -EBUSY;
	} else if (q->err && q->err != -EBUSY && !*r->unread) {
		sentence_refuse(r->unread, "cannot store the offsets of group %s: %s", q->name,
				q->message);
		s->err = is_open ? -ETIMEDOUT : q->err;
	}
	q->err = 0;
	return true;
}

int stage_store_commits(struct run *r)
{
	struct storing *s = r->state;
	bool is_settled = true;

	if (!r->commits_ms)
		return 0;
	if (!s) {
		s = r->state = calloc(1, sizeof(*s));
		r->free_state = free_storing;
		if (!s)
			return -ENOMEM;
		buf_sort(&r->ends, sizeof(struct source_end), compare_ends);
	}
	for (unsigned i = 0; i < s->cnt; i++)
		is_settled &= settle(r, s, &s->requests[i]);
	if (!is_settled)
		return run_poll(r, 0);
	fill_chunk(r, s);
	if (s->cnt)
		return -EINPROGRESS;
	return s->err ? run_fail(r, s->err, "%s", r->unread) : conclude(r, true);
}
