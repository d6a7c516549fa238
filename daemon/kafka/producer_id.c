/*
 * InitProducerId for producers without a transactional ID. As in Kafka, such a producer always gets
 * a new ID, so that it cannot claim another producer's. lib/base/producer_id.h explains why the IDs
 * are unique.
 */
#include "lib/base/producer_id.h"
#include "daemon/kafka/front.h"
#include "daemon/kafka/handlers.h"
#include "daemon/kafka/transact.h"

#include <errno.h>

#define BLOCK_LEN (1U << PRODUCER_ID_IDEMPOTENT_BLOCK_BITS)

static void on_reserved(struct completion *token, int err, const struct be_why *why)
{
	struct id_block *ids = CONTAINER_OF(token, struct id_block, reserved);

	ids->is_reserving = false;
	if (!err) {
		ids->number = why->unique;
		ids->left = BLOCK_LEN;
	}
	while (!list_is_empty(&ids->waiting)) {
		struct request *r = LIST_ENTRY(ids->waiting.next, struct request, wait_link);

		list_remove(&r->wait_link);
		request_resume(r);
	}
}

static void reserve(struct host *host, struct id_block *ids)
{
	struct be_why why;

	ids->reserved.done = on_reserved;
	ids->is_reserving = !disk_random(host->disk, &ids->pos, sizeof(ids->pos)) &&
			    host_propose_unique(host, &ids->reserved, &why) == -EINPROGRESS;
}

static void put_response(struct request *r, int error, int64_t id)
{
	out_i32(&r->q, 0); /* throttle time */
	out_error(&r->q, error);
	out_i64(&r->q, id);
	out_i16(&r->q, id < 0 ? -1 : 0); /* the epoch */
	out_tags(&r->q);
}

static void respond(struct request *r)
{
	struct id_block *ids = &r->front->ids;
	int64_t id = -1;

	if (ids->left) {
		uint64_t number = ids->number * BLOCK_LEN + ids->pos++ % BLOCK_LEN;

		ids->left--;
		id = PRODUCER_ID_IDEMPOTENT_MIN | (int64_t)(number & PRODUCER_ID_IDEMPOTENT_MASK);
	}
	put_response(r, id < 0 ? ERROR_COORDINATOR_LOAD_IN_PROGRESS : ERROR_NONE, id);
}

void producer_id_init(struct request *r)
{
	struct id_block *ids = &r->front->ids;

	if (parts_are_read_only(r->host->parts)) {
		r->host->ops->note(r->host, -EROFS, r->who.uid, "topics", READ_ONLY_TEXT);
		put_response(r, ERROR_CLUSTER_AUTHORIZATION_FAILED, -1);
		return;
	}
	if (in_text(&r->q).text) {
		request_rewind(r);
		transact_init_producer_id(r);
		return;
	}
	in_i32(&r->q); /* the transaction timeout */
	if (r->q.in.err)
		return;
	/* After an error, the client would ask this broker again. */
	if (!ids->left && r->host->ops->is_isolated(r->host)) {
		r->q.in.err = -ENOTCONN;
		return;
	}
	if (!ids->left && !ids->is_reserving)
		reserve(r->host, ids);
	if (!ids->is_reserving) {
		respond(r);
		return;
	}
	list_put(&ids->waiting, &r->wait_link);
	request_suspend(r);
	request_then(r, respond);
}
