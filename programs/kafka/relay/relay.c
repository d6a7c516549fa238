#include "programs/kafka/relay/relay.h"

#include "lib/protocol/api.h"
#include "lib/protocol/share_ticket.h"
#include "lib/record/record_wire.h"
#include "programs/kafka/limits.h"

#include <errno.h>
#include <stdlib.h>

static void drop_pieces(struct relay *r)
{
	if (r->pieces)
		pieces_clear(r->pieces);
	free(r->pieces);
	r->pieces = NULL;
	r->expects_piece = false;
}

static int take_piece(struct relay *r, struct codecs *codecs, struct frame *piece)
{
	r->expects_piece = false;
	if (!r->pieces)
		r->pieces = calloc(1, sizeof(*r->pieces));
	if (r->pieces)
		return pieces_add(r->pieces, codecs, piece);
	frame_free(piece);
	return -ENOMEM;
}

void relay_init(struct relay *r)
{
	*r = (struct relay){ 0 };
	frames_init(&r->sent);
	frames_init(&r->unsent);
}

void relay_clear(struct relay *r)
{
	frames_clear(&r->sent);
	frames_clear(&r->unsent);
	buf_fini(&r->share_state);
	r->has_share_state = false;
	drop_pieces(r);
}

bool relay_is_empty(const struct relay *r)
{
	return !r->sent.cnt && !r->unsent.cnt;
}

bool relay_is_full(const struct relay *r)
{
	return r->sent.cnt + r->unsent.cnt >= KAFKA_IN_FLIGHT_MAX ||
	       r->sent.len + r->unsent.len >= KAFKA_IN_FLIGHT_BYTES;
}

static bool is_fetch(const struct frame *f)
{
	return f->key == API_FETCH || f->key == API_SHARE_FETCH;
}

static bool only_fetches(const struct frames *q)
{
	LIST_FOREACH(l, &q->list)
		if (!is_fetch(LIST_ENTRY(l, struct frame, link)))
			return false;
	return true;
}

bool relay_only_fetches(const struct relay *r)
{
	return only_fetches(&r->sent) && only_fetches(&r->unsent);
}

bool relay_is_fetching(const struct relay *r)
{
	return r->sent.cnt && is_fetch(frames_first(&r->sent));
}

uint8_t *relay_fetch_limit(struct frame *request, struct call q)
{
	size_t pos;

	if (q.key == API_SHARE_FETCH) {
		in_text(&q);
		in_text(&q);
	}
	/* The replica ID or the session's epoch, the maximum wait and min_bytes precede it. */
	pos = FRAME_PREFIX_LEN + q.in.pos + (q.version < 15 ? 4 : 0) + 4 + 4;
	return pos + 4 <= request->bytes.len ? request->bytes.data + pos : NULL;
}

bool relay_has_compressed(struct call q)
{
	if (q.version >= 3)
		in_text(&q);   /* transactional ID */
	cur_get(&q.in, 2 + 4); /* acks and timeout */
	for (int32_t topic_cnt = in_cnt(&q); topic_cnt > 0 && !q.in.err; topic_cnt--) {
		if (q.version >= 13)
			cur_get(&q.in, 16);
		else
			in_text(&q);
		for (int32_t cnt = in_cnt(&q); cnt > 0 && !q.in.err; cnt--) {
			struct word records;

			in_i32(&q);
			records = in_bytes(&q);
			if (records.len > WIRE_AT_CODEC &&
			    records.text[WIRE_AT_CODEC] & WIRE_COMPRESSION)
				return true;
			in_tags(&q);
		}
		in_tags(&q);
	}
	return false;
}

/* Releases the gateway's own responses once all earlier requests have their responses. */
static void release_answered(struct relay *r, struct frames *out)
{
	for (;;) {
		struct frames *q = r->sent.cnt ? &r->sent : &r->unsent;
		struct frame *f = frames_first(q);

		if (!f || !f->is_answered)
			return;
		f->is_answered = false;
		frames_put(out, frames_take(q));
	}
}

static void count_plain(struct relay *r, const struct frame *request, size_t response_len)
{
	size_t weight = 1 + request->bytes.len / KAFKA_LEND_BYTES +
			response_len / KAFKA_LEND_RESPONSE_BYTES;

	if (!request->is_plain)
		r->plain_cnt = 0;
	else if (request->has_records && r->plain_cnt < KAFKA_LEND_AGAIN_AFTER)
		r->plain_cnt += (unsigned)weight;
}

static int take_ticket(struct relay *r, struct frame *response)
{
	struct word body = frame_body(response);
	struct share_ticket ticket;

	if (!share_ticket_take(&body, &ticket))
		return -EBADMSG;
	buf_reset(&r->share_state);
	buf_put(&r->share_state, ticket.state.text, ticket.state.len);
	r->has_share_state = true;
	response->bytes.len = FRAME_PREFIX_LEN + body.len;
	socket_frame_end(&response->bytes, 0);
	return buf_err(&r->share_state);
}

int relay_respond(struct relay *r, struct codecs *codecs, struct frame *response,
		  struct frames *out)
{
	size_t queued = out->len;
	struct frame *request;
	int err;

	if (r->expects_piece)
		return take_piece(r, codecs, response);
	request = frames_take(&r->sent);
	err = request ? 0 : -EBADMSG;
	if (!err && api_has_share_session(request->key))
		err = take_ticket(r, response);
	if (!err && request->key == API_FETCH) {
		err = batches_pack(codecs, request, r->pieces, response, out);
		drop_pieces(r);
	} else if (err || !frame_declared(response)) {
		frame_free(response);
	} else {
		frames_put(out, response);
	}
	if (!err)
		count_plain(r, request, out->len - queued);
	frame_free(request);
	if (!err)
		release_answered(r, out);
	return err;
}

static int recover(struct frame *f)
{
	if (f->is_answered)
		return 0;
	if (f->recovery == RECOVERY_CLOSE)
		return -ECONNABORTED;
	if (api_has_share_session(f->key))
		f->bytes.data[f->bytes.len - 1] |= TICKET_IS_REPEATED;
	if (f->recovery != RECOVERY_TIME_OUT)
		return ++f->crash_cnt > KAFKA_RESENDS_MAX ? -ELOOP : 0;
	f->is_answered = true;
	return batches_time_out(f);
}

int relay_restart(struct relay *r, bool is_crash, struct frames *out)
{
	unsigned sent_cnt = r->sent.cnt;
	int err = 0;

	drop_pieces(r);
	while (r->unsent.cnt)
		frames_put(&r->sent, frames_take(&r->unsent));
	for (unsigned i = 0; r->sent.cnt; i++) {
		struct frame *f = frames_take(&r->sent);
		bool is_unknown = is_crash && i < sent_cnt;

		if (is_unknown && !err)
			err = recover(f);
		if (err || (is_unknown && f->recovery == RECOVERY_DROP))
			frame_free(f);
		else
			frames_put(&r->unsent, f);
	}
	release_answered(r, out);
	return err;
}
