/*
 * The command verify, which reads each partition again from the source and compares it with the
 * local one, up to the end that it has when its turn comes. A promoted partition also
 * differs if its source has grown since.
 *
 * It has a process of its own, so it takes no credit from the mirrors. A message stays in the
 * channel until the local records have been read, which is all the flow control that it needs.
 */
#include "daemon/mirrors/run.h"

#include "lib/record/compressed.h"
#include "replication/read/part_cursor.h"

#include <errno.h>
#include <stdlib.h>

/* The amount that one round compares. */
#define ROUND_LEN (512U * KIB)
#define ROUND_BATCH_CNT 64U
#define POLL_MS 20
/* The differences that the report lists. */
#define LISTED_CNT 100U

struct verifying {
	struct run *run;
	struct link *link; /* owned; not in the list of links */
	struct part_cursor cursor;
	struct expansion expansion;
	struct buf records, headers;

	struct be_topic *topic;	       /* has a reference; NULL between topics */
	char name[TOPIC_NAME_MAX + 1]; /* of the last topic */
	uint32_t partition, serial;
	int64_t offset, stop; /* stop is -1 until the partition's ends are known */
	bool is_pulling;
	char waiting[SENTENCE_MAX];

	uint64_t partition_cnt, done_cnt, record_cnt, compacted_cnt;
};

static void free_verifying(void *state)
{
	struct verifying *v = state;

	part_cursor_cancel(&v->cursor);
	if (v->topic)
		host_topic_unref(run_host(v->run), v->topic);
	if (v->link) {
		channel_close(v->link);
		link_free(v->link);
	}
	expansion_fini(&v->expansion);
	buf_fini(&v->records);
	buf_fini(&v->headers);
	free(v);
}

void verify_report(struct run *r, const char *topic, uint32_t partition, int64_t offset,
		   const char *how)
{
	if (r->problem_cnt++ < LISTED_CNT)
		run_report(r, "topic=%s partition=%u offset=%lld difference=\"%s\"", topic,
			   partition, (long long)offset, how);
}

static void differ(struct verifying *v, int64_t offset, const char *how)
{
	verify_report(v->run, v->name, v->partition, offset, how);
}

/* ---- Records ---- */

static bool is_same(const uint8_t *a, uint32_t a_len, const uint8_t *b, uint32_t b_len)
{
	return a_len == b_len && (!a_len || a_len == RECORD_NULL || !memcmp(a, b, a_len));
}

static void compare_record(struct verifying *v, const struct record *own,
			   const struct record *other)
{
	v->record_cnt++;
	if (!is_same(own->key, own->key_len, other->key, other->key_len))
		differ(v, own->offset, "key");
	else if (!is_same(own->value, own->value_len, other->value, other->value_len))
		differ(v, own->offset, "value");
	else if (!is_same(own->headers, own->headers_len, other->headers, other->headers_len))
		differ(v, own->offset, "headers");
	else if (own->timestamp_ms != other->timestamp_ms)
		differ(v, own->offset, "timestamp");
}

/* Both clusters compact at times of their own. */
static void lack(struct verifying *v, int64_t offset, int64_t cnt, const char *how)
{
	if (v->topic->wants_keys)
		v->compacted_cnt += (uint64_t)cnt;
	else if (cnt)
		differ(v, offset, how);
}

static int decode(struct verifying *v, const struct mirror_message *m, const struct record **ret)
{
	struct compressed batch;
	struct wire_batch b;
	struct cursor c;
	const char *why;
	int r;

	*ret = NULL;
	if (m->type == MIRROR_SKIP)
		return 0;
	cur_init(&c, m->data.text, m->data.len);
	if (m->type == MIRROR_COMPRESSED) {
		r = compressed_get(&c, &batch) ?: compressed_records(&v->expansion, &batch);
		for (uint32_t i = 0; !r && m->number && i < batch.cnt; i++)
			v->expansion.recs[i].timestamp_ms = m->stable_end;
		*ret = v->expansion.recs;
		return r ? r : batch.cnt == m->end - m->offset ? 0 : -EBADMSG;
	}
	if (wire_get_unpacked(m->data.text, m->data.len, &b, &why) || b.cnt != m->end - m->offset)
		return -EBADMSG;
	if (buf_reserve(&v->records, b.cnt * sizeof(**ret)))
		return -ENOMEM;
	*ret = (const void *)v->records.data;
	return wire_get_records(&b, &v->headers, (struct record *)(void *)v->records.data);
}

static int explain_stuck(struct verifying *v, enum part_result result,
			 const struct part_reading *got)
{
	if (result == READ_DAMAGED)
		return run_fail(v->run, -EIO, "cannot read %s-%u at offset %lld: %s", v->name,
				v->partition, (long long)v->offset, got->why.text);
	if (result == READ_UNAVAILABLE)
		sentence_refuse(v->waiting, "%s", got->why.text);
	return -EINPROGRESS;
}

/* Returns 0 when the message has been compared completely. */
static int compare(struct verifying *v, const struct mirror_message *m)
{
	int64_t end = MIN(m->end, v->stop);
	const struct record *others;
	struct part_reading got;
	int r = m->offset <= v->offset ? decode(v, m, &others) : -EBADMSG;

	if (r)
		return run_fail(v->run, r, "cannot decode a batch of the source");
	for (unsigned i = 0; v->offset < end; i++) {
		enum part_result result;

		if (i == ROUND_BATCH_CNT) {
			host_wake(v->run->link->all->host);
			return -EINPROGRESS;
		}
		part_cursor_seek(&v->cursor, v->topic->parts[v->partition], v->offset, end);
		result = part_cursor_next(&v->cursor, &got);
		if (part_result_is_stuck(result))
			return explain_stuck(v, result, &got);
		got.to = result == READ_END ? end : MIN(got.to, end);
		for (uint32_t k = 0; result == READ_RECORDS && others && k < got.cnt; k++)
			compare_record(v, &got.recs[k], &others[got.recs[k].offset - m->offset]);
		if (result == READ_RECORDS && !others)
			lack(v, got.from, got.cnt, "only in the mirror");
		else if (result != READ_RECORDS && others &&
			 !(result == READ_GAP && got.is_deleted))
			lack(v, v->offset, got.to - v->offset, "only on the source");
		v->offset = got.to;
		*v->waiting = 0;
	}
	return 0;
}

/* ---- Partitions ---- */

static void on_state(struct verifying *v, const struct mirror_message *m)
{
	bool is_short = m->kind == SOURCE_FETCHING && m->end >= 0 && m->end <= v->offset;

	sentence_refuse(v->waiting, "%.*s", (int)m->text.len, m->text.text);
	if (m->kind == SOURCE_OVERTAKEN && m->offset > v->offset) {
		/* The source's retention has deleted these, so there is nothing to compare. */
		v->offset = m->offset;
		v->is_pulling = false;
	} else if (is_short || (m->kind != SOURCE_FETCHING && m->kind != SOURCE_RETRYING)) {
		differ(v, v->offset,
		       is_short || m->kind == SOURCE_DIVERGED ? "the source ends here"
		       : m->kind == SOURCE_UNUSABLE	      ? "the source's batch is unusable"
							      : "the source's topic is gone");
		v->offset = v->stop;
	}
}

static int read_messages(struct verifying *v)
{
	struct mirror_message m;
	size_t total = 0, len;

	while (v->is_pulling && v->offset < v->stop && (len = channel_peek(v->link, &m))) {
		int r = 0;

		if (total >= ROUND_LEN) {
			host_wake(v->run->link->all->host);
			break;
		}
		if (m.type == MIRROR_STATE && m.serial == v->serial)
			on_state(v, &m);
		else if (m.type < MIRROR_STATE && m.serial == v->serial)
			r = compare(v, &m);
		v->run->link->all->is_held |= r == -EINPROGRESS;
		if (r)
			return r;
		channel_consume(v->link, &m, len);
		total += len * (m.type == MIRROR_COMPRESSED ? 4 : 1);
	}
	return -EINPROGRESS;
}

static void pull(struct verifying *v, const struct metadata_mirror *mirror)
{
	channel_put(v->link,
		    &(struct mirror_message){ .type = MIRROR_PULL,
					      .serial = ++v->serial,
					      .text = word_of(v->name),
					      .data = { (const char *)mirror->source_id, 16 },
					      .number = (int32_t)v->partition,
					      .offset = v->offset,
					      .epoch = -1 });
	v->is_pulling = true;
}

static int find_ends(struct verifying *v, const struct metadata_mirror *mirror)
{
	const struct mirror_partition *mp = &mirror->partitions[v->partition];
	struct be_partition *p = v->topic->parts[v->partition];
	struct part_reading got;
	enum part_result result;

	part_cursor_seek(&v->cursor, p, 0, INT64_MAX);
	result = part_cursor_open(&v->cursor, &got);
	if (result != READ_END)
		return explain_stuck(v, result, &got);
	v->offset = part_view(p)->start;
	v->stop = mp->is_released ? MIN(mp->end, part_view(p)->end) : part_view(p)->end;
	return 0;
}

static bool is_selected(const struct run *r, const struct metadata_topic *t)
{
	return t->mirror && t->mirror->link == r->link->serial && run_selects(r, t);
}

/* Returns false after the last topic. */
static bool next_topic(struct verifying *v)
{
	const struct metadata *md = run_metadata(v->run);
	const struct metadata_topic *t;
	uint32_t idx = metadata_topic_after(md, v->name);

	part_cursor_cancel(&v->cursor);
	if (v->topic)
		host_topic_unref(run_host(v->run), v->topic);
	while ((t = metadata_topic_at(md, idx)) && !is_selected(v->run, t))
		idx++;
	v->topic = t ? host_topic_by_id(run_host(v->run), t->id) : NULL;
	if (!t)
		return false;
	v->topic->refs++;
	memcpy(v->name, t->name, sizeof(v->name));
	v->partition = 0;
	v->stop = -1;
	v->is_pulling = false;
	return true;
}

static int advance(struct verifying *v)
{
	const struct metadata_topic *t =
		v->topic ? metadata_live_topic(run_metadata(v->run), v->topic->id) : NULL;
	int r;

	if (!t || !is_selected(v->run, t) || v->partition == t->partition_cnt)
		return next_topic(v) ? RUN_AGAIN : 0;
	r = v->stop < 0 ? find_ends(v, t->mirror) : 0;
	if (r)
		return r;
	if (v->offset < v->stop && !v->is_pulling && v->link->channel.process)
		pull(v, t->mirror);
	r = read_messages(v);
	if (r != -EINPROGRESS || v->offset < v->stop)
		return r;
	part_cursor_refresh(&v->cursor);
	v->partition++;
	v->done_cnt++;
	v->stop = -1;
	v->is_pulling = false;
	return RUN_AGAIN;
}

/* ---- The job ---- */

static void wake(struct part_cursor *c)
{
	host_wake(CONTAINER_OF(c, struct verifying, cursor)->run->link->all->host);
}

static int start(struct run *r)
{
	struct verifying *v = r->state = calloc(1, sizeof(*v));
	const struct metadata_topic *t;

	r->free_state = free_verifying;
	if (!v)
		return -ENOMEM;
	v->run = r;
	part_cursor_init(&v->cursor, CURSOR_TO_COMMITTED, wake);
	v->link = link_new(r->link->all, link_metadata(r->link));
	if (!v->link)
		return -ENOMEM;
	list_remove(&v->link->entry);
	link_refresh(v->link, link_metadata(r->link));
	for (uint32_t i = 0; (t = metadata_topic_at(run_metadata(r), i)); i++)
		v->partition_cnt += is_selected(r, t) ? t->partition_cnt : 0;
	r->is_polled = true;
	return 0;
}

static int stage_compare(struct run *r)
{
	int err = r->state ? 0 : start(r);
	struct verifying *v = r->state;
	const char *waiting;

	if (err)
		return err;
	v->is_pulling &= !channel_supervise(v->link, true);
	err = advance(v);
	/* Input that nobody reads would keep the event loop awake. */
	r->link->all->is_held |= !v->is_pulling;
	if (err == RUN_AGAIN)
		host_wake(run_host(r));
	channel_flush(v->link);
	if (err < 0 && err != -EINPROGRESS)
		return err;
	r->wake_ms = run_now(r) + POLL_MS;
	waiting = *v->link->channel.failure ? v->link->channel.failure : v->waiting;
	run_fail(r, 0,
		 "partitions: %llu of %llu; records: %llu; compacted on one side: %llu; "
		 "differences: %llu%s%s",
		 (unsigned long long)v->done_cnt,
		 (unsigned long long)MAX(v->partition_cnt, v->done_cnt),
		 (unsigned long long)v->record_cnt, (unsigned long long)v->compacted_cnt,
		 (unsigned long long)r->problem_cnt, err && *waiting ? "; waiting: " : "",
		 err ? waiting : "");
	return err ? -EINPROGRESS : r->problem_cnt ? -EBADMSG : 0;
}

stage_fn *const verify_stages[] = { stage_read_topics, stage_report_splits, stage_compare, NULL };
