/*
 * Buffers the records and offsets of open transactions, and renders `state`.
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/record/json_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The last batch for the partition, or NULL. */
static struct txn_part *last_for(const struct txn_session *s, const struct be_partition *p)
{
	for (struct list *pos = s->parts.prev; pos != &s->parts; pos = pos->prev) {
		struct txn_part *part = LIST_ENTRY(pos, struct txn_part, link);

		if (part->part == p)
			return part;
	}
	return NULL;
}

/* Returns the partition's last batch if it has space for len more bytes, and otherwise a new batch.
 */
static struct txn_part *part_for(struct txn_session *s, struct be_partition *p, uint64_t len)
{
	struct txn_part *part, *last = last_for(s, p);

	if (last && last->value.len < STAGE_RECORD_LEN + SCALED(TXN_BATCH_BYTES) &&
	    len < SCALED(CLIENT_BATCH_MAX / 2))
		return last;
	part = calloc(1, sizeof(*part));
	if (!part)
		return NULL;
	part->kind = TXN_RECORDS;
	part->part = p;
	part->topic = p->topic;
	topic_ref(part->topic);
	buf_put_zero(&part->value, STAGE_RECORD_LEN);
	list_put(&s->parts, &part->link);
	return part;
}

static int check_room(const struct transactions *all, const struct txn_session *s, size_t more,
		      struct be_why *why)
{
	if (!txn_quota_allows(all->shards, s->be.uid, more, why))
		return -ENOBUFS;
	if (!tally_has_room(&all->shards->bytes, s->be.uid, more,
			    (uint64_t)all->host->options->config.transaction_bytes))
		return why_fail(why, -ENOBUFS,
				"uncommitted data exceeds transaction.buffer.bytes, %lld",
				(long long)all->host->options->config.transaction_bytes);
	if (s->be.bytes + more > SCALED(all->shards->mode->bytes_max))
		return why_fail(why, -ENOBUFS,
				"a transaction in a cluster is limited to %llu bytes",
				(unsigned long long)all->shards->mode->bytes_max);
	return 0;
}

int be_txn_room(struct be_transaction *t, const struct record *recs, uint32_t cnt,
		struct be_why *why)
{
	size_t more = 0;

	for (uint32_t i = 0; i < cnt; i++)
		more += txn_record_len(&recs[i]);
	return check_room(txn_shard_of(t), txn_session_of(t), more, why);
}

/* Accounts for the growth of b past old_len. Undoes the growth if it exceeds a limit. */
static int grown(struct transactions *all, struct txn_session *s, struct txn_part *part,
		 struct buf *b, size_t old_len, struct be_why *why)
{
	size_t more = b->len - old_len;
	int r = buf_err(b);

	if (!r)
		r = check_room(all, s, more, why);
	if (r) {
		b->len = old_len;
		b->err = 0;
		if (!part->cnt)
			txn_part_free(all, part);
		return r;
	}
	tally_add(&all->shards->bytes, s->be.uid, more);
	s->be.bytes += more;
	s->id->be.bytes = s->be.bytes;
	return 0;
}

/* The first batch of a Kafka producer in its session. Correctness does not depend on the record: it
 * only lets the producer learn of a lost session before it sends another transaction. */
static int mark_sequenced(struct transactions *all, struct txn_session *s, struct be_why *why)
{
	if (s->has_lost_sequences) {
		snprintf(why->text, sizeof(why->text),
			 "the producer's sequence numbers were lost with the previous coordinator: "
			 "start a new session");
		txn_end(all, s);
		return -ESTALE;
	}
	if (s->id->sequenced_session == s->be.session)
		return 0;
	s->id->sequenced_session = s->be.session;
	/* A transaction is open, so the session's last one is not committed. */
	s->id->done_session = 0;
	return txn_write_id(all, s->id, false);
}

/* As txn_sequence_check(), whichever mount the batch came through. A Kafka producer starts each
 * partition at 0. In other sessions, the first batch of each transaction sets the start. */
static int check_sequence(struct transactions *all, struct txn_session *s,
			  const struct txn_batch *b, struct txn_sequence **ret, struct be_why *why)
{
	bool is_kafka = txn_is_kafka(s->id, s->be.session) || b->producer == (int64_t)s->be.session;
	int r = is_kafka ? mark_sequenced(all, s, why) : 0;

	if (!r)
		r = txn_sequences_get(&s->sequences, b, is_kafka ? 0 : b->sequence, ret);
	if (r)
		return r;
	r = txn_sequence_check(*ret, b);
	if (r == -ERANGE)
		snprintf(why->text, sizeof(why->text),
			 "out-of-order sequence number for partition %u: expected %u, got %u",
			 b->partition, (*ret)->next, b->sequence);
	return r;
}

/* A commit cannot fail after its decision, so each write must fit in one batch. */
static int check_len(const struct record *recs, const struct iovec *iov, int iov_cnt, uint32_t cnt,
		     uint64_t *ret, struct be_why *why)
{
	*ret = recs ? 0 : (uint64_t)cnt * FORMAT_ENTRY_LEN;
	for (uint32_t i = 0; recs && i < cnt; i++)
		*ret += record_stored_len(&recs[i]);
	for (int i = 0; i < iov_cnt; i++)
		*ret += iov[i].iov_len;
	if (*ret <= SCALED(CLIENT_BATCH_MAX))
		return 0;
	return why_fail(why, -EMSGSIZE,
			"these records would take %llu bytes in the log; write fewer at a time",
			(unsigned long long)*ret);
}

static int append(struct be_transaction *t, struct be_partition *p, const struct record *recs,
		  const struct iovec *iov, int iov_cnt, uint32_t cnt, const struct be_numbered *n,
		  struct be_why *why)
{
	struct txn_session *s = txn_session_of(t);
	const struct txn_batch b = { .topic = p->topic->name,
				     .topic_serial = p->topic->serial,
				     .partition = p->number,
				     .producer = n->producer,
				     .sequence = n->sequence,
				     .cnt = cnt };
	struct txn_sequence *sequence = NULL;
	struct txn_part *part;
	size_t old_len;
	uint64_t len = 0;
	int r = be_txn_check(t, why);

	if (!r)
		r = part_check(p, why) ?: check_len(recs, iov, iov_cnt, cnt, &len, why);
	if (!r && n->producer >= 0)
		r = check_sequence(txn_shard_of(t), s, &b, &sequence, why);
	if (r)
		return r == -EALREADY ? 0 : r;
	part = part_for(s, p, len);
	if (!part)
		return -ENOMEM;
	old_len = part->value.len;
	for (uint32_t i = 0; recs && i < cnt; i++)
		txn_record_put(&part->value, &recs[i]);
	txn_lines_put(&part->value, iov, iov_cnt);
	r = grown(txn_shard_of(t), s, part, &part->value, old_len, why);
	if (r)
		return r;
	part->cnt += cnt;
	if (sequence)
		txn_sequence_put(sequence, &b);
	return 0;
}

int be_txn_append(struct be_transaction *t, struct be_partition *p, const struct record *recs,
		  uint32_t cnt, const struct be_numbered *n, struct be_why *why)
{
	return append(t, p, recs, NULL, 0, cnt, n, why);
}

int be_txn_append_lines(struct be_transaction *t, struct be_partition *p, const struct iovec *iov,
			int iov_cnt, uint32_t cnt, struct be_why *why)
{
	int r = p->topic->schema ? part_check_lines(p->topic, iov, iov_cnt, why) : 0;

	return r ? r
		 : append(t, p, NULL, iov, iov_cnt, cnt, &(struct be_numbered){ .producer = -1 },
			  why);
}

static struct txn_part *offsets_for(struct txn_session *s, struct be_group *g)
{
	struct txn_part *part;

	LIST_FOREACH(pos, &s->parts) {
		part = LIST_ENTRY(pos, struct txn_part, link);
		if (part->group == g)
			return part;
	}
	part = calloc(1, sizeof(*part));
	if (!part)
		return NULL;
	part->kind = TXN_OFFSETS;
	part->group = g;
	group_ref(g);
	list_put(&s->parts, &part->link);
	return part;
}

/* The group's coordinator validates the lines. The write is retried until it has responded. */
static int check_remotely(struct transactions *all, struct txn_session *s, const struct be_group *g,
			  struct word text, uint32_t *ret_cnt, struct be_why *why)
{
	struct hold_message m = { .op = HOLD_CHECK, .data = text }, sent;
	struct txn_hold *h;
	int r;

	LIST_FOREACH(pos, &s->checks) {
		h = LIST_ENTRY(pos, struct txn_hold, of_owner);
		if (memcmp(h->group_id, g->id, 16) != 0 ||
		    hold_message_decode(h->request.data, h->request.len, &sent) ||
		    word_compare(sent.data, text))
			continue;
		r = txn_hold_result(h, why);
		*ret_cnt = h->cnt;
		if (r != -EINPROGRESS)
			txn_hold_free(h);
		return r;
	}
	r = txn_hold_begin(all, s->id->be.name, g, &m, NULL, &h);
	if (r)
		return r;
	list_put(&s->checks, &h->of_owner);
	return -EINPROGRESS;
}

int be_txn_offsets(struct read_ctx *rc, struct be_transaction *t, struct be_group *g,
		   const struct be_caller *caller, const char *text, size_t len, struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = txn_session_of(t);
	struct txn_part *part;
	uint32_t cnt = 0;
	size_t old_len;
	int r = be_txn_check(t, why);

	if (!r)
		r = coordinator_permit_offsets(all->host->groups, caller, text, len, why);
	buf_reset(&all->scratch);
	if (!r && transactions_use_holds(all))
		r = check_remotely(all, s, g, (struct word){ text, len }, &cnt, why);
	else if (!r)
		r = coordinator_check_offsets(rc, all->host->groups, g, text, len, &all->scratch,
					      &cnt, why);
	r = txn_await_records(all, s, r);
	if (r || !cnt)
		return r;
	part = offsets_for(s, g);
	if (!part)
		return -ENOMEM;
	/* An interrupted commit may have left a hold for the earlier lines. */
	txn_hold_free(part->hold);
	part->hold = NULL;
	old_len = part->lines.len;
	buf_put(&part->lines, text, len);
	if (text[len - 1] != '\n')
		buf_put_u8(&part->lines, '\n');
	r = grown(all, s, part, &part->lines, old_len, why);
	if (!r)
		part->cnt += cnt;
	return r;
}

/* ---- The text of `state` ---- */

void txn_put_part_text(const struct be_partition *p, uint32_t cnt, struct buf *out)
{
	buf_printf(out, "{\"topic\":\"%s\",\"partition\":%u,\"records\":%u}", p->topic->name,
		   p->number, cnt);
}

void txn_put_group_text(const struct be_group *g, uint32_t cnt, struct buf *out)
{
	buf_put_str(out, "{\"group\":");
	json_put_string(out, g->name, strlen(g->name));
	buf_printf(out, ",\"offsets\":%u}", cnt);
}

static void put_parts(const struct txn_session *s, struct buf *out)
{
	bool is_first = true;

	buf_put_str(out, ",\"participants\":[");
	LIST_FOREACH_ENTRY(const struct txn_part, p, &s->parts, link) {
		buf_put_str(out, is_first ? "" : ",");
		is_first = false;
		if (p->topic)
			txn_put_part_text(p->part, p->cnt, out);
		else
			txn_put_group_text(p->group, p->cnt, out);
	}
	buf_put_str(out, "]");
}

int be_txn_text(struct be_transaction *t, struct buf *out)
{
	static const char *const states[] = { "none", "open", "committing" };
	const struct txn_session *s = t->session ? txn_session_of(t) : txn_id_of(t)->session;
	const struct txn_id *id = t->session ? s->id : txn_id_of(t);
	enum txn_state state = s ? s->state : TXN_NONE;

	if (!s && id->producer) {
		txn_producer_text(id, out);
		return buf_err(out);
	}
	/* A commit can outlive its session, or be reported with an unknown outcome. */
	if (state == TXN_NONE && id && id->commit_cnt)
		state = TXN_COMMITTING;
	buf_printf(out, "{\"id\":\"%.*s\"", (int)strcspn(t->name, "@"), t->name);
	if (s)
		buf_printf(out, ",\"session\":%llu,\"process\":%d",
			   (unsigned long long)s->be.session, s->be.tgid % SESSION_FOREIGN);
	buf_printf(out, ",\"state\":\"%s\"", states[state]);
	if (id && id->committed && !id->commit_cnt)
		buf_printf(out, ",\"committed\":%llu", (unsigned long long)id->committed);
	if (s && s->state != TXN_NONE) {
		buf_printf(out, ",\"start\":%lld,\"timeout\":%lld,\"bytes\":%llu",
			   (long long)s->be.changed_ms, (long long)s->timeout_ms,
			   (unsigned long long)s->be.bytes);
		put_parts(s, out);
	}
	buf_put_str(out, "}\n");
	return buf_err(out);
}
