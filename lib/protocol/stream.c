#include "lib/protocol/stream.h"

#include "lib/protocol/thin.h"

#include "lib/base/limits.h"
#include "lib/protocol/spares.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* Requests are held back while a stream has this much unsent output or this many pending
 * requests. */
#define OUTPUT_MAX (1U * MIB)
#define PENDING_MAX 256U

static void mark_changed(struct socket_stream *s)
{
	list_set(&s->streams->changed, &s->change_link, true);
}

/* ---- Output ---- */

static struct stream_insert *first_insert(const struct socket_stream *s)
{
	return s->inserts.len ? (struct stream_insert *)s->inserts.data : NULL;
}

void stream_inserts_fini(struct buf *inserts)
{
	struct stream_insert *v = (struct stream_insert *)inserts->data;

	for (size_t i = 0; i < inserts->len / sizeof(*v); i++) {
		buf_fini(&v[i].bytes);
		stream_range_release(&v[i].range);
	}
	buf_fini(inserts);
}

struct word stream_output_at(const struct socket_stream *s, size_t skipped,
			     struct stream_range *ret_range)
{
	const struct stream_insert *v = (const struct stream_insert *)s->inserts.data;
	size_t cnt = s->inserts.len / sizeof(*v), pos = s->out_pos + s->insert_pos + skipped, i;

	*ret_range = (struct stream_range){ 0 };
	if (buf_err(&s->out) || !s->out.len)
		return (struct word){ 0 };
	for (i = 0; i < cnt && pos >= v[i].pos; i++) {
		size_t done = pos - v[i].pos, len = v[i].bytes.len + v[i].range.len;

		if (done < v[i].bytes.len)
			return (struct word){ (const char *)v[i].bytes.data + done, len - done };
		if (done < len) {
			*ret_range = v[i].range;
			ret_range->pos += done;
			return (struct word){ NULL, ret_range->len -= done };
		}
		pos -= len;
	}
	return (struct word){ (const char *)s->out.data + pos,
			      (i < cnt ? v[i].pos : s->out.len) - pos };
}

struct word stream_output(const struct socket_stream *s)
{
	return stream_output_at(s, 0, &(struct stream_range){ 0 });
}

size_t stream_unsent_len(const struct socket_stream *s)
{
	const struct stream_insert *v = (const struct stream_insert *)s->inserts.data;
	size_t len = s->out.len - s->out_pos;

	for (size_t i = 0; i < s->inserts.len / sizeof(*v); i++)
		len += v[i].bytes.len + v[i].range.len;
	return len - s->insert_pos;
}

static void consume_piece(struct socket_stream *s, size_t len)
{
	struct stream_insert *insert = first_insert(s);

	PRE(len <= stream_output(s).len);
	if (!insert || insert->pos != s->out_pos) {
		s->out_pos += len;
	} else if ((s->insert_pos += len) == insert->bytes.len + insert->range.len) {
		stream_range_release(&insert->range);
		spares_put(s->streams, &insert->bytes);
		buf_consume(&s->inserts, sizeof(*insert));
		s->insert_pos = 0;
	}
	if (s->inserts.len)
		return;
	buf_fini(&s->inserts);
	if (s->out_pos == s->out.len && !buf_err(&s->out)) {
		spares_put(s->streams, &s->out);
		s->out_pos = 0;
	} else if (s->out_pos >= OUTPUT_MAX && s->out_pos > s->out.len / 4 * 3) {
		buf_consume(&s->out, s->out_pos);
		s->out_pos = 0;
	}
}

/* An eviction may have ended the output since it was sent. */
static void consume_output(struct socket_stream *s, size_t len)
{
	for (size_t piece; (piece = MIN(len, stream_output(s).len)); len -= piece)
		consume_piece(s, piece);
	POST(!len || buf_err(&s->out));
}

/* ---- The memory budget ---- */

static void on_claim(struct socket_stream *s, const struct memory_claim *c)
{
	if (c->is_evicted)
		s->out.err = -ENOBUFS;
	else if (c == &s->responses && s->service->on_memory)
		s->service->on_memory(s);
	mark_changed(s);
}

static void on_requests_claim(struct memory_claim *c)
{
	on_claim(CONTAINER_OF(c, struct socket_stream, requests), c);
}

static void on_responses_claim(struct memory_claim *c)
{
	on_claim(CONTAINER_OF(c, struct socket_stream, responses), c);
}

static void count_output(struct socket_stream *s, size_t sent)
{
	const struct stream_insert *v = (const struct stream_insert *)s->inserts.data;
	size_t bytes = s->out.cap;

	for (size_t i = 0; i < s->inserts.len / sizeof(*v); i++)
		bytes += v[i].bytes.cap + v[i].range.len; /* put_return() may copy it */
	if (s->streams->memory && !memory_is_idle(&s->responses, bytes))
		memory_hold(s->streams->memory, &s->responses, bytes, sent, s->out.len);
}

/* The reservation covers the first frame in `in`, and little else is ever there. */
static void count_input(struct socket_stream *s, size_t moved)
{
	if (s->streams->memory && !memory_is_idle(&s->requests, s->parked_bytes))
		memory_hold(s->streams->memory, &s->requests, s->parked_bytes, moved,
			    s->out.len || s->in.len < s->requests.reserved);
}

static void end_reservation(struct socket_stream *s, struct memory_claim *c)
{
	if (c->reserved || c->wanted)
		memory_unreserve(s->streams->memory, c);
}

void stream_park(struct socket_stream *s, size_t before, size_t after)
{
	PRE(s->parked_bytes >= before);
	s->parked_bytes += after - before;
	count_input(s, 0);
}

bool stream_has_memory(struct socket_stream *s)
{
	struct memory *m = s->streams->memory;

	return !m || memory_fits(m, MEMORY_RESPONSES, s->responses.uid, MEMORY_SMALL_BYTES) ||
	       memory_reserve(m, &s->responses, MEMORY_SMALL_BYTES);
}

void stream_forgo_memory(struct socket_stream *s)
{
	end_reservation(s, &s->responses);
}

/* ---- Loans ---- */

bool stream_is_lent(const struct socket_stream *s)
{
	return s->loan == LOAN_ACTIVE || s->loan == LOAN_ENDING;
}

static void set_loan(struct socket_stream *s, enum stream_loan loan)
{
	PRE(s->service);
	s->loan = loan;
	s->has_client = s->has_client && loan != LOAN_NONE;
	s->service->on_loan(s);
	mark_changed(s);
}

void stream_end_loan(struct socket_stream *s)
{
	if (s->loan == LOAN_ACTIVE)
		set_loan(s, LOAN_ENDING);
}

/* Replaces the client's output with SOCKET_RETURN, which contains that output and `unread`. */
static void put_return(struct socket_stream *s, struct word unread)
{
	struct buf out = { .err = buf_err(&s->out) };
	struct stream_range range;
	size_t start;

	if (s->end_send)
		consume_output(s, s->end_send(s));
	buf_put_le32(&out, htobe32((uint32_t)SOCKET_RETURN));
	start = socket_frame_begin(&out);
	for (struct word w; (w = stream_output_at(s, 0, &range)).len; consume_output(s, w.len)) {
		if (w.text)
			buf_put(&out, w.text, w.len);
		else
			s->streams->files->copy(&range, &out);
	}
	socket_frame_end(&out, start);
	start = socket_frame_begin(&out);
	buf_put(&out, unread.text, unread.len);
	socket_frame_end(&out, start);
	buf_fini(&s->out);
	s->out = out;
	count_output(s, 0);
	set_loan(s, LOAN_NONE);
}

static void start_loan_if_due(struct socket_stream *s)
{
	if (s->loan != LOAN_OFFERED || s->out.len)
		return;
	if (s->has_client)
		set_loan(s, LOAN_ACTIVE);
	else
		put_return(s, (struct word){ 0 });
}

/* ---- Ending ---- */

static void end_with(struct socket_stream *s, int32_t signal)
{
	if (s->is_ending)
		return;
	if (stream_is_lent(s))
		put_return(s, (struct word){ 0 });
	else if (s->loan)
		set_loan(s, LOAN_NONE);
	buf_put_le32(&s->out, htobe32((uint32_t)signal));
	s->is_ending = true;
	mark_changed(s);
}

static bool is_draining(const struct socket_stream *s)
{
	return s->is_draining || s->streams->is_draining;
}

static void end_if_drained(struct socket_stream *s)
{
	if (is_draining(s) && !s->pending_cnt && !stream_is_lent(s))
		end_with(s, SOCKET_GOODBYE);
}

/* Never runs during a dispatch, so `in` has all the unhandled bytes. */
static void end_loan_if_due(struct socket_stream *s)
{
	struct word unread = { 0 };

	if (s->loan != LOAN_ENDING || s->pending_cnt || buf_err(&s->in))
		return;
	if (s->in.len)
		unread = (struct word){ (const char *)s->in.data + s->in_pos,
					s->in.len - s->in_pos };
	put_return(s, unread);
	buf_fini(&s->in);
	s->in_pos = 0;
	end_reservation(s, &s->requests);
	end_if_drained(s);
}

bool stream_is_over(const struct socket_stream *s)
{
	return buf_err(&s->out) || buf_err(&s->in) || (s->is_ending && !s->out.len);
}

/* ---- Input ---- */

/* The length of the first frame with its prefix, or 0 if the prefix is incomplete. */
static size_t frame_len(const uint8_t *data, size_t len)
{
	return len < 4 ? 0 : 4 + (size_t)(uint32_t)socket_frame_len(data);
}

static size_t buffered_frame_len(const struct socket_stream *s)
{
	return s->in.len ? frame_len(s->in.data + s->in_pos, s->in.len - s->in_pos) : 0;
}

static bool has_frame(const struct socket_stream *s)
{
	size_t len = buffered_frame_len(s);

	return len && len <= s->in.len - s->in_pos;
}

static bool is_listening(const struct socket_stream *s)
{
	return !s->is_ending && !is_draining(s) && (s->loan == LOAN_NONE || s->loan == LOAN_ACTIVE);
}

static bool may_dispatch(const struct socket_stream *s)
{
	return is_listening(s) && !s->is_paused && !s->inserts.len &&
	       s->pending_cnt < PENDING_MAX && s->out.len - s->out_pos < OUTPUT_MAX;
}

static void mark_runnable(struct socket_stream *s)
{
	if (s->in.len && may_dispatch(s) && list_is_empty(&s->run_link))
		list_put(&s->streams->runnable, &s->run_link);
}

/* Returns the reason for rejecting a hello, or NULL. */
static const char *check_hello(const struct socket_stream *s, const struct socket_hello *h,
			       int *ret_err)
{
	const struct streams *all = s->streams;

	*ret_err = -EXDEV;
	if (h->socket_id && h->socket_id != all->socket_id)
		return "the socket belongs to another broker";
	*ret_err = -EPERM;
	if (h->has_user && !s->is_trusted)
		return "only root and the broker's user may act as another user";
	*ret_err = all->services[h->service].open ? 0 : -EPROTONOSUPPORT;
	return *ret_err ? "the broker does not offer this service" : NULL;
}

static int mark_login(struct identity *who)
{
	uint32_t *groups;

	if (who->group_cnt == IDENTITY_GROUPS_MAX)
		return -EBADMSG;
	groups = reallocarray(who->groups, who->group_cnt + 1, sizeof(*groups));
	if (!groups)
		return -ENOMEM;
	who->groups = groups;
	groups[who->group_cnt++] = IDENTITY_LOGIN;
	return 0;
}

static void on_hello(struct socket_stream *s, const uint8_t *data, size_t len)
{
	const char *why = "the hello is malformed, or is from a newer version of topicfs";
	struct socket_hello h;
	int r = socket_get_hello(data, len, &h);

	if (!r && h.has_user)
		r = mark_login(&h.user);
	if (!r)
		why = check_hello(s, &h, &r);
	if (!r && h.has_user) {
		s->streams->has_logins = true;
		identity_fini(&s->who);
		s->who = h.user;
		h.user.groups = NULL;
		end_reservation(s, &s->requests);
		s->requests.uid = s->responses.uid = s->who.uid;
	}
	if (!r && s->admits && !s->admits(s)) {
		r = -EMFILE;
		why = "the user has too many connections to the broker";
	}
	if (!r) {
		const struct stream_service *service = &s->streams->services[h.service];

		r = service->open(service->ctx, s, &h);
		s->service = r ? NULL : service;
		why = r == -EDQUOT ? "the user has reached its quota of connections"
		      : r	   ? "the broker cannot open the connection"
				   : "";
	}
	identity_fini(&h.user);
	socket_put_welcome(&s->out, r, why);
	s->is_ending = r;
	mark_changed(s);
}

/* Handles a length prefix that no request may have, which is followed by len - 4 bytes. Returns the
 * number of bytes that it has consumed. */
static size_t on_signal(struct socket_stream *s, const uint8_t *data, size_t len)
{
	if (s->loan) {
		stream_end_loan(s);
		return 0;
	}
	if (socket_frame_len(data) == SOCKET_LEND && len == 4 && !s->pending_cnt && s->service &&
	    s->service->accepts)
		set_loan(s, LOAN_OFFERED);
	else
		end_with(s, SOCKET_HANG_UP);
	return 4;
}

static size_t request_max(const struct socket_stream *s)
{
	if (s->service == &s->streams->services[SOCKET_THIN])
		return THIN_REQUEST_MAX;
	return s->loan	    ? SOCKET_CLIENT_REQUEST_MAX
	       : s->service ? SOCKET_FRAME_MAX
			    : SOCKET_HELLO_MAX;
}

/* Dispatches complete frames. Returns the number of bytes that it has consumed. */
static size_t dispatch(struct socket_stream *s, const uint8_t *data, size_t len)
{
	size_t pos = 0, whole;

	while (may_dispatch(s) && (whole = frame_len(data + pos, len - pos))) {
		if (whole - 4 > request_max(s))
			return pos + on_signal(s, data + pos, len - pos);
		if (whole > len - pos)
			break;
		if (s->service && s->service->delays &&
		    s->service->delays(s, data + pos + 4, whole - 4))
			break;
		ASSERT(s->service || !s->loan);
		if (s->loan && !s->service->accepts(data + pos + 4, whole - 4)) {
			stream_end_loan(s);
			break;
		}
		if (s->service) {
			s->pending_cnt++;
			s->service->request(s, data + pos + 4, whole - 4);
		} else {
			on_hello(s, data + pos + 4, whole - 4);
		}
		pos += whole;
	}
	return pos;
}

/* Keeps only the incomplete frame, and does not let it occupy the buffer of a large one. */
static void keep_rest(struct socket_stream *s)
{
	struct buf rest = { 0 };

	if (s->in.cap > 2 * MEMORY_SMALL_BYTES) {
		buf_put(&rest, s->in.data + s->in_pos, s->in.len - s->in_pos);
		spares_put(s->streams, &s->in);
		s->in = rest;
	} else {
		buf_consume(&s->in, s->in_pos);
	}
	s->in_pos = 0;
}

/* The rest of a large request is read only when there is memory for all of it. */
static bool lacks_reservation(const struct socket_stream *s)
{
	size_t whole = buffered_frame_len(s);

	return whole > MEMORY_SMALL_BYTES && whole <= 4 + request_max(s) && s->streams->memory &&
	       !s->requests.reserved && !has_frame(s);
}

/* A request that could not start reserves nothing, because the one before it may wait for long. */
static void reserve_input(struct socket_stream *s, size_t received)
{
	if (lacks_reservation(s) && may_dispatch(s))
		memory_reserve(s->streams->memory, &s->requests, buffered_frame_len(s));
	count_input(s, received);
}

static void dispatch_buffered(struct socket_stream *s)
{
	size_t used;

	if (!s->in.len || buf_err(&s->in))
		return;
	used = dispatch(s, s->in.data + s->in_pos, s->in.len - s->in_pos);
	s->in_pos += used;
	if (used)
		end_reservation(s, &s->requests);
	if (s->in_pos == s->in.len) {
		/* An idle connection holds no buffer. */
		spares_put(s->streams, &s->in);
		s->in_pos = 0;
	} else if (s->in_pos && !has_frame(s)) {
		keep_rest(s);
	}
}

bool stream_wants_input(const struct socket_stream *s)
{
	return is_listening(s) && !has_frame(s) && !lacks_reservation(s) &&
	       buffered_frame_len(s) <= 4 + request_max(s);
}

void *stream_room(struct socket_stream *s, size_t *ret_len)
{
	size_t whole = buffered_frame_len(s), have = s->in.len - s->in_pos;

	if (whole < have + ROOM_MIN)
		return NULL;
	spares_use(s->streams, &s->in, whole - have);
	/* The buffer grows with the data received, not with the declared length. */
	*ret_len = MIN(whole - have, MAX(have, (size_t)MIB));
	return buf_reserve(&s->in, *ret_len) ? NULL : s->in.data + s->in.len;
}

void stream_receive(struct socket_stream *s, const void *data, size_t len)
{
	if (s->is_ending || !len)
		return;
	if (!s->in.len) {
		size_t used = dispatch(s, data, len);

		buf_put(&s->in, (const uint8_t *)data + used, len - used);
	} else {
		if (data == s->in.data + s->in.len)
			s->in.len += len;
		else
			buf_put(&s->in, data, len);
		dispatch_buffered(s);
	}
	reserve_input(s, len);
	if (!stream_wants_input(s) || stream_is_over(s))
		mark_changed(s);
}

void stream_sent(struct socket_stream *s, size_t len)
{
	consume_output(s, len);
	count_output(s, len);
	count_input(s, len);
	start_loan_if_due(s);
	mark_runnable(s);
}

/* ---- Services ---- */

static void send_frame(struct socket_stream *s, struct buf *frame)
{
	if (buf_err(frame))
		end_with(s, SOCKET_HANG_UP);
	if (!s->is_ending && frame->len && !s->out.cap && !buf_err(&s->out)) {
		s->out = *frame;
		buf_init(frame);
	} else if (!s->is_ending) {
		buf_put(&s->out, frame->data, frame->len);
	}
	buf_fini(frame);
	count_output(s, 0);
	mark_changed(s);
}

/* Moves the inserts of a frame that is about to be sent, and adds them to its length. */
static void take_inserts(struct socket_stream *s, struct buf *frame, struct buf *inserts)
{
	struct stream_insert *v = (struct stream_insert *)inserts->data;
	size_t len = frame->len - 4;

	for (size_t i = 0; i < inserts->len / sizeof(*v); i++) {
		len += v[i].bytes.len + v[i].range.len;
		v[i].pos += s->out.len;
	}
	buf_put(&s->inserts, v, inserts->len);
	frame->err = buf_err(&s->inserts);
	if (frame->err)
		return;
	buf_set_le32(frame, 0, htobe32((uint32_t)len));
	inserts->len = 0;
}

void stream_respond_with(struct socket_stream *s, struct buf *frame, struct buf *inserts)
{
	PRE(s->pending_cnt);
	s->pending_cnt--;
	socket_frame_end(frame, 0);
	if (inserts->len && !buf_err(frame) && !s->is_ending)
		take_inserts(s, frame, inserts);
	stream_inserts_fini(inserts);
	/* Only a gateway expects an empty frame for a request without a response. */
	if (s->loan && frame->len == 4)
		frame->len = 0;
	send_frame(s, frame);
	stream_forgo_memory(s);
	end_if_drained(s);
	mark_runnable(s);
}

void stream_respond(struct socket_stream *s, struct buf *frame)
{
	stream_respond_with(s, frame, &(struct buf){ 0 });
}

void stream_send_ahead(struct socket_stream *s, struct buf *frame)
{
	PRE(!s->pending_cnt);
	send_frame(s, frame);
}

void stream_signal(struct socket_stream *s, int32_t signal)
{
	PRE(!s->loan);
	if (!s->is_ending)
		buf_put_le32(&s->out, htobe32((uint32_t)signal));
	mark_changed(s);
}

void stream_withdraw(struct socket_stream *s)
{
	PRE(s->pending_cnt && is_draining(s) && !s->loan);
	s->pending_cnt--;
	end_if_drained(s);
}

void stream_delay_goodbye(struct socket_stream *s)
{
	PRE(is_draining(s));
	s->pending_cnt++;
}

void stream_hang_up(struct socket_stream *s)
{
	end_with(s, SOCKET_HANG_UP);
}

void stream_pause(struct socket_stream *s, bool is_paused)
{
	s->is_paused = is_paused;
	mark_runnable(s);
}

/* ---- All streams ---- */

struct socket_stream *stream_new(struct streams *all, const struct identity *peer, int32_t pid)
{
	struct socket_stream *s = calloc(1, sizeof(*s));

	if (!s || identity_copy(peer, &s->who)) {
		free(s);
		return NULL;
	}
	s->pid = pid;
	s->is_trusted = !peer->uid || peer->uid == all->own_uid;
	s->streams = all;
	memory_claim_init(&s->requests, MEMORY_REQUESTS, peer->uid, on_requests_claim);
	memory_claim_init(&s->responses, MEMORY_RESPONSES, peer->uid, on_responses_claim);
	list_init(&s->run_link);
	list_init(&s->change_link);
	list_put(&all->all, &s->link);
	end_if_drained(s);
	return s;
}

void stream_free(struct socket_stream *s)
{
	s->is_ending = true;
	if (s->service)
		s->service->close(s);
	if (s->streams->memory) {
		memory_claim_fini(s->streams->memory, &s->requests);
		memory_claim_fini(s->streams->memory, &s->responses);
	}
	list_remove(&s->link);
	list_remove(&s->run_link);
	list_remove(&s->change_link);
	identity_fini(&s->who);
	buf_fini(&s->in);
	buf_fini(&s->out);
	stream_inserts_fini(&s->inserts);
	free(s);
}

void streams_init(struct streams *all, uint64_t socket_id, uint32_t own_uid)
{
	*all = (struct streams){ .socket_id = socket_id, .own_uid = own_uid };
	list_init(&all->all);
	list_init(&all->runnable);
	list_init(&all->changed);
}

void streams_fini(struct streams *all)
{
	spares_drop(all);
	LIST_FOREACH_SAFE(pos, tmp, &all->all)
		stream_free(LIST_ENTRY(pos, struct socket_stream, link));
}

bool streams_step(struct streams *all)
{
	size_t cnt = 0;

	/* A stream that becomes runnable again waits for the next call. */
	LIST_FOREACH(pos, &all->runnable)
		cnt++;
	for (size_t i = 0; i < cnt && !list_is_empty(&all->runnable); i++) {
		struct socket_stream *s =
			LIST_ENTRY(all->runnable.next, struct socket_stream, run_link);

		list_remove(&s->run_link);
		dispatch_buffered(s);
		reserve_input(s, 0);
		mark_changed(s);
	}
	return cnt;
}

void streams_flush(struct streams *all)
{
	while (!list_is_empty(&all->changed)) {
		struct socket_stream *s =
			LIST_ENTRY(all->changed.next, struct socket_stream, change_link);

		start_loan_if_due(s);
		end_loan_if_due(s);
		count_input(s, 0);
		list_remove(&s->change_link);
		s->on_change(s);
	}
}

bool streams_have_more(const struct streams *all)
{
	return !list_is_empty(&all->runnable) || !list_is_empty(&all->changed);
}

unsigned streams_abort(struct streams *all, enum socket_service service, int32_t pid)
{
	unsigned cnt = 0;

	LIST_FOREACH_ENTRY(struct socket_stream, s, &all->all, link) {
		if (s->service != &all->services[service] || s->pid != pid)
			continue;
		s->out.err = -ECONNABORTED;
		mark_changed(s);
		cnt++;
	}
	return cnt;
}

void stream_drain(struct socket_stream *s)
{
	if (s->is_draining)
		return;
	s->is_draining = true;
	/* The gateway has no copy of a lent connection's requests, so none is withdrawn. */
	if (stream_is_lent(s))
		stream_end_loan(s);
	else if (s->service)
		s->service->drain(s);
	end_if_drained(s);
	mark_changed(s);
}

void streams_drain(struct streams *all)
{
	all->is_draining = true;
	LIST_FOREACH(pos, &all->all)
		stream_drain(LIST_ENTRY(pos, struct socket_stream, link));
}
