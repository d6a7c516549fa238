/* The requests of transactional producers, and InitProducerId for all idempotent producers. */
#include "gateway/kafka/groups.h"
#include "gateway/kafka/idempotent_id.h"
#include "gateway/kafka/transaction.h"

void call_init_producer_id(struct call *q)
{
	struct word transactional = in_text(q);
	int32_t timeout_ms = in_i32(q);
	int64_t id = -1;
	int error = ERROR_NONE;

	if (q->version >= 3) {
		id = in_i64(q);
		in_i16(q); /* the epoch */
	}
	if (q->in.err)
		return;
	if (transactional.text)
		error = transaction_open(q, transactional, timeout_ms, id, &id);
	else
		error = idempotent_id_next(&client_of(q)->kafka->mount, &id);
	out_i32(q, 0);
	out_error(q, error);
	out_i64(q, error ? -1 : id);
	out_i16(q, 0); /* the epoch: a producer gets a new ID instead */
	out_tags(q);
}

/* Parses the producer's identity and begins a transaction if none is open. */
static int in_producer(struct call *q, bool is_for_offsets)
{
	struct word id = in_text(q);
	int64_t producer = in_i64(q);

	in_i16(q); /* the epoch: unused, since each session has its own producer ID */
	return q->in.err ? ERROR_INVALID_REQUEST
			 : transaction_begin(q, id, producer, is_for_offsets);
}

void call_add_partitions(struct call *q)
{
	int error = in_producer(q, false);
	int32_t topic_cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, topic_cnt);
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		int32_t cnt;

		out_text(q, in_text(q));
		cnt = in_cnt(q);
		out_cnt(q, cnt);
		for (; cnt > 0 && !q->in.err; cnt--) {
			out_i32(q, in_i32(q));
			out_error(q, error);
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
	out_tags(q);
}

void call_add_offsets(struct call *q)
{
	int error = in_producer(q, true);

	out_i32(q, 0);
	out_error(q, error);
	out_tags(q);
}

void call_end_transaction(struct call *q)
{
	struct word id = in_text(q);
	int64_t producer = in_i64(q);
	bool commits;

	in_i16(q);
	commits = in_i8(q);
	if (q->in.err)
		return;
	out_i32(q, 0);
	out_error(q, transaction_end(q, id, producer, commits));
	out_tags(q);
}
