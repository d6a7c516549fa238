#include "gateway/kafka/relay/relay.h"

#include "gateway/kafka/limits.h"
#include "protocol/api.h"

#include <errno.h>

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
	pieces_clear(&r->pieces);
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

static bool only_fetches(const struct frames *q)
{
	LIST_FOREACH(l, &q->list)
		if (LIST_ENTRY(l, struct frame, link)->key != API_FETCH)
			return false;
	return true;
}

bool relay_only_fetches(const struct relay *r)
{
	return only_fetches(&r->sent) && only_fetches(&r->unsent);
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

int relay_respond(struct relay *r, struct codecs *codecs, struct frame *response,
		  struct frames *out)
{
	struct frame *request;
	int err;

	if (r->expects_pieces) {
		r->expects_pieces = false;
		return pieces_set(&r->pieces, codecs, response);
	}
	request = frames_take(&r->sent);
	err = request ? 0 : -EBADMSG;
	if (!err && request->key == API_FETCH) {
		err = batches_pack(codecs, request, &r->pieces, response);
		pieces_clear(&r->pieces);
	}
	frame_free(request);
	if (err || !frame_declared(response))
		frame_free(response);
	else
		frames_put(out, response);
	if (!err)
		release_answered(r, out);
	return err;
}

static int recover(struct frame *f)
{
	if (f->is_answered)
		return 0;
	if (f->recovery != RECOVERY_TIME_OUT)
		return ++f->crash_cnt > KAFKA_RESENDS_MAX ? -ELOOP : 0;
	f->is_answered = true;
	return batches_time_out(f);
}

int relay_restart(struct relay *r, bool is_crash, struct frames *out)
{
	unsigned sent_cnt = r->sent.cnt;
	int err = 0;

	r->expects_pieces = false;
	pieces_clear(&r->pieces);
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
