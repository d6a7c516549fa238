#include "daemon/kafka/offsets_watch.h"

#include "daemon/kafka/connection.h"

#include <stdlib.h>

/* librdkafka ignores a closed connection during the first second. */
#define SILENCE_MS 1500

struct offsets_watch {
	struct request_owner owner;
	struct connection *connection;
	struct timer silence;
	struct buf bytes; /* of the probe */
	struct request *probe;
};

void offsets_watch_stop(struct connection *c)
{
	struct offsets_watch *w = c->watch;

	if (!w)
		return;
	c->watch = NULL;
	timer_cancel(&w->silence);
	if (w->probe)
		request_release(w->probe);
	buf_fini(&w->bytes);
	free(w);
}

static bool has_offsets(const struct request *probe)
{
	struct call q = { .is_flexible = true };

	if (!probe || probe->is_rejected)
		return false;
	cur_init(&q.in, probe->response.data + probe->header_len,
		 probe->response.len - probe->header_len);
	in_i32(&q); /* throttle time */
	in_cnt(&q);
	in_i16(&q);  /* the error */
	in_text(&q); /* the transactional ID */
	return word_is(in_text(&q), OFFSETS_PROBE_STATE);
}

static void on_progress(struct request_owner *owner, struct request *probe)
{
	struct connection *c = CONTAINER_OF(owner, struct offsets_watch, owner)->connection;
	bool hangs;

	if (probe && !probe->is_finished)
		return;
	hangs = !has_offsets(probe);
	offsets_watch_stop(c);
	if (hangs)
		stream_hang_up(c->stream);
}

static void put_probe(struct word id, struct buf *out)
{
	struct call q = { .out = out };

	out_i16(&q, API_DESCRIBE_TRANSACTIONS);
	out_i16(&q, 0); /* the version */
	out_i32(&q, 0); /* the correlation ID */
	out_str(&q, OFFSETS_PROBE_CLIENT);
	q.is_flexible = true;
	out_tags(&q);
	out_cnt(&q, 1);
	out_text(&q, id);
	out_tags(&q);
}

static void start_probe(struct timer *t)
{
	struct offsets_watch *w = CONTAINER_OF(t, struct offsets_watch, silence);
	struct connection *c = w->connection;

	w->probe =
		request_start(c->front, &w->owner, c, &c->stream->who, w->bytes.data, w->bytes.len);
	if (w->probe)
		w->probe->started_ms = c->front->host->timers.now_ms;
	on_progress(&w->owner, w->probe);
}

void offsets_watch_start(const struct request *r)
{
	struct connection *c = r->connection;
	struct offsets_watch *w;
	struct call q = { 0 };

	/* Other clients send later versions. */
	if (r->q.version || r->is_rejected || c->request_cnt > 1 ||
	    !api_begin(&q, (const uint8_t *)r->bytes.text, r->bytes.len))
		return;
	offsets_watch_stop(c);
	w = c->watch = malloc(sizeof(*w));
	if (!w)
		return;
	*w = (struct offsets_watch){ .owner.on_progress = on_progress,
				     .connection = c,
				     .silence.fire = start_probe };
	timer_arm(&r->host->timers, &w->silence, r->host->timers.now_ms + SILENCE_MS);
	put_probe(in_text(&q), &w->bytes);
}
