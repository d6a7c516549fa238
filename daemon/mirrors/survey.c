#include "daemon/mirrors/pull.h"
#include "daemon/mirrors/run.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/transactions/transactions.h"

#include <stdlib.h>

#define WAIT_MS 1000

/* ---- Responding ---- */

static void put_pulls(struct link *l, bool asks_sync, struct buf *out)
{
	struct survey_row row;

	LIST_FOREACH_ENTRY(const struct mirror_topic, t, &l->all->topics, entry) {
		for (uint32_t i = 0; t->link == l && i < t->pull_cnt; i++)
			if (t->pulls[i] && pull_describe(t->pulls[i], asks_sync, &row))
				survey_put_row(out, &row);
	}
}

static void put_shards(const struct link *l, struct buf *out)
{
	const struct host *host = l->all->host;
	struct survey_row row = { .status = STATUS_DEMOTING,
				  .start = coordinator_shard_cnt(host->groups),
				  .end = (int64_t)link_closing_version(l) };

	for (; row.end && row.partition < row.start; row.partition++)
		if (transactions_are_drained(
			    transactions_at(host->transactions, (uint32_t)row.partition),
			    (uint64_t)row.end))
			survey_put_row(out, &row);
}

static void put_progress(const struct host *host, struct buf *out)
{
	struct survey_row row = { .start = coordinator_shard_cnt(host->groups) };

	for (; row.partition < row.start; row.partition++)
		if (transactions_progress(
			    transactions_at(host->transactions, (uint32_t)row.partition), &row.end,
			    &row.synced_end, &row.epoch))
			survey_put_row(out, &row);
}

static void put_response(struct mirrors *all, uint64_t serial, unsigned flags, struct buf *out)
{
	struct link *l = mirrors_find_link(all, serial);
	const struct steward *s = l ? l->steward : NULL;
	struct survey_summary summary = { .offsets_age_ms = -1, .is_stewards = s };

	if (l)
		summary.failure = word_of(link_failure(l));
	if (s) {
		summary.warning = word_of(steward_warning(s));
		summary.job_id = s->job_id;
		summary.progress = word_of(s->job.message);
		summary.offsets_age_ms = steward_offsets_age_ms(s);
	}
	if (s && flags & SURVEY_REPORT)
		summary.report = (struct word){ (const char *)s->report.data, s->report.len };
	survey_put_summary(out, &summary);
	if (l && flags & SURVEY_ROWS)
		put_pulls(l, flags & SURVEY_SYNC, out);
	if (flags & SURVEY_PROGRESS)
		put_progress(all->host, out);
	if (l && flags & SURVEY_COMMITS)
		put_shards(l, out);
	if (s && flags & SURVEY_ROWS) {
		buf_put(out, s->conflicts.data, s->conflicts.len);
		buf_put(out, s->splits.data, s->splits.len);
	}
}

static void respond(struct mirrors *all, uint32_t node, const struct forwarded *head)
{
	const struct forwarded response = { .kind = FORWARDED_SURVEYED, .id = head->id };
	/* A report can have the source's ACLs and the keys of its records. */
	unsigned flags =
		(unsigned)head->epoch & (head->is_restricted ? SURVEY_ROWS | SURVEY_PROGRESS : ~0U);
	struct buf out = { 0 };

	put_response(all, (uint64_t)head->offset, flags, &out);
	if (!buf_err(&out))
		all->host->ops->forward(all->host, node, &response, out.data, out.len);
	buf_fini(&out);
}

/* ---- Asking ---- */

static int compare_partitions(const void *a, const void *b)
{
	const struct survey_row *x = a, *y = b;

	return memcmp(x->topic_id, y->topic_id, 16)
		       ?: (x->partition > y->partition) - (x->partition < y->partition);
}

/* Of two brokers that both describe a partition, the newer leader comes first. */
static int compare_rows(const void *a, const void *b)
{
	const struct survey_row *x = a, *y = b;

	return compare_partitions(a, b) ?: (x->epoch < y->epoch) - (x->epoch > y->epoch)
					?: word_compare(x->name, y->name);
}

static void merge_summary(struct survey_summary *into, const struct survey_summary *from)
{
	struct word failure = into->failure;

	if (from->is_stewards)
		*into = *from;
	if (!into->failure.len)
		into->failure = failure.len ? failure : from->failure;
}

static void finish(struct survey *s)
{
	struct cursor all, c;

	list_remove(&s->entry);
	timer_cancel(&s->timeout);
	s->is_pending = false;
	cur_init(&all, s->responses.data, buf_err(&s->responses) ? 0 : s->responses.len);
	while (cur_left(&all)) {
		size_t len = cur_get_le32(&all);
		struct survey_summary summary;
		struct survey_row row;

		cur_init(&c, cur_get(&all, len), len);
		survey_get_summary(&c, &summary);
		if (!c.err)
			merge_summary(&s->summary, &summary);
		while (survey_next_row(&c, &row))
			buf_put(&s->row_memory, &row, sizeof(row));
	}
	s->err = buf_err(&s->nodes) ?: buf_err(&s->responses) ?: buf_err(&s->row_memory);
	s->row_cnt = s->row_memory.len / sizeof(*s->rows);
	s->rows = (const void *)s->row_memory.data;
	if (s->row_cnt)
		qsort(s->row_memory.data, s->row_cnt, sizeof(*s->rows), compare_rows);
}

const struct survey_row *survey_find(const struct survey *s, const uint8_t topic_id[16],
				     uint32_t partition)
{
	struct survey_row key = { .partition = (int32_t)partition };
	const struct survey_row *row;

	memcpy(key.topic_id, topic_id, 16);
	row = s->row_cnt ? bsearch(&key, s->rows, s->row_cnt, sizeof(key), compare_partitions)
			 : NULL;
	while (row && row > s->rows && !compare_partitions(row - 1, row))
		row--;
	return row;
}

void survey_fini(struct survey *s)
{
	if (s->is_pending)
		list_remove(&s->entry);
	timer_cancel(&s->timeout);
	buf_fini(&s->nodes);
	buf_fini(&s->responses);
	buf_fini(&s->row_memory);
	*s = (struct survey){ 0 };
}

static void on_timeout(struct timer *t)
{
	finish(CONTAINER_OF(t, struct survey, timeout));
}

void survey_start(struct mirrors *all, struct survey *s, uint64_t link, unsigned flags)
{
	struct host *host = all->host;
	const struct forwarded head = { .kind = FORWARDED_SURVEY,
					.id = ++all->message_id,
					.epoch = (int32_t)flags,
					.offset = (int64_t)link };
	const struct metadata_broker *b;

	survey_fini(s);
	s->is_pending = true;
	s->id = head.id;
	s->timeout.fire = on_timeout;
	timer_arm(&host->timers, &s->timeout, host_round_ms(all->host) + WAIT_MS);
	s->summary.offsets_age_ms = -1;
	list_put(&all->surveys, &s->entry);
	for (uint32_t i = 0; host->cluster && (b = metadata_broker_at(host_metadata(all->host), i));
	     i++)
		if (b->node != host->options->node && b->is_live &&
		    host->ops->is_reachable(host, b->node)) {
			host->ops->forward(host, b->node, &head, NULL, 0);
			buf_put_le32(&s->nodes, b->node);
		}
	buf_put_le32(&s->responses, 0);
	put_response(all, link, flags, &s->responses);
	if (!buf_err(&s->responses))
		buf_set_le32(&s->responses, 0, (uint32_t)s->responses.len - 4);
	if (!s->nodes.len)
		finish(s);
}

static void take_response(struct survey *s, uint32_t node, const void *data, size_t len)
{
	for (size_t pos = 0; pos < s->nodes.len; pos += 4) {
		if (le32_load(s->nodes.data + pos) != node)
			continue;
		s->nodes.len -= 4;
		memmove(s->nodes.data + pos, s->nodes.data + s->nodes.len, 4);
		buf_put_le32(&s->responses, (uint32_t)len);
		buf_put(&s->responses, data, len);
		break;
	}
	if (!s->nodes.len)
		finish(s);
}

void mirrors_on_survey(struct mirrors *all, uint32_t node, const struct forwarded *head,
		       const void *data, size_t len)
{
	if (head->kind == FORWARDED_SURVEY) {
		respond(all, node, head);
		return;
	}
	LIST_FOREACH_SAFE(pos, tmp, &all->surveys) {
		struct survey *s = LIST_ENTRY(pos, struct survey, entry);

		if (s->id == head->id)
			take_response(s, node, data, len);
	}
	host_wake(all->host);
}
