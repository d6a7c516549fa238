#include "gateway/kafka/topic_id.h"

#include "gateway/client/user.h"
#include "gateway/kafka/limits.h"
#include "gateway/kafka/relay/frame.h"
#include "gateway/kafka/route.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#define VERSION 12

static void put_request(const struct buf *names, struct buf *out)
{
	size_t start = socket_frame_begin(out);
	struct call q = { .out = out };
	struct word name;

	out_i16(&q, API_METADATA);
	out_i16(&q, VERSION);
	out_i32(&q, 0);	   /* correlation ID */
	out_str(&q, NULL); /* client ID */
	q.is_flexible = true;
	out_tags(&q);
	out_cnt(&q, (int32_t)text_line_cnt(names));
	for (size_t pos = 0; text_line(names, &pos, &name);) {
		buf_put_zero(out, TOPIC_ID_LEN);
		out_text(&q, name);
		out_tags(&q);
	}
	out_i8(&q, 0); /* do not create the topics */
	out_i8(&q, 0); /* no authorized operations */
	out_tags(&q);
	socket_frame_end(out, start);
}

static void skip_partitions(struct call *q)
{
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		cur_get(&q->in, 2 + 4 + 4 + 4); /* error, index, leader and epoch */
		/* Replicas, in-sync replicas and offline replicas. */
		for (int list = 0; list < 3; list++)
			for (int32_t left = in_cnt(q); left > 0; left--)
				in_i32(q);
		in_tags(q);
	}
}

/* The broker lists the topics in the order of the request. */
static bool take_response(struct word body, const struct buf *names, struct buf *ret)
{
	struct call q = { .is_flexible = true };
	struct word wanted;

	cur_init(&q.in, body.text, body.len);
	in_i32(&q); /* correlation ID */
	in_tags(&q);
	in_i32(&q); /* throttle time */
	for (int32_t cnt = in_cnt(&q); cnt > 0 && !q.in.err; cnt--) {
		in_i32(&q); /* a broker's ID, host, port and rack */
		in_text(&q);
		in_i32(&q);
		in_text(&q);
		in_tags(&q);
	}
	in_text(&q); /* cluster ID */
	in_i32(&q);  /* controller ID */
	if (in_cnt(&q) != (int32_t)text_line_cnt(names))
		return false;
	for (size_t pos = 0; text_line(names, &pos, &wanted);) {
		uint8_t id[TOPIC_ID_LEN];
		struct word name;

		in_i16(&q); /* error */
		name = in_text(&q);
		if (!name.text || name.len != wanted.len ||
		    memcmp(name.text, wanted.text, name.len))
			return false;
		in_id(&q, id);
		buf_put(ret, id, sizeof(id));
		in_i8(&q); /* whether it is internal */
		skip_partitions(&q);
		in_i32(&q); /* authorized operations */
		in_tags(&q);
	}
	return !q.in.err && !buf_err(ret);
}

/* Returns false at shutdown. */
static bool wait_for(const struct kafka *k, int fd, short events, int timeout_ms)
{
	struct pollfd wait[] = { { k->quit_fd, POLLIN, 0 }, { fd, events, 0 } };

	poll(wait, ARRAY_CNT(wait), timeout_ms);
	return !wait[0].revents;
}

/* Collects the welcome and the response in `got`, or as much as arrives before the end. */
static void exchange(const struct kafka *k, int fd, const struct buf *request, struct frames *got)
{
	struct splitter in = { 0 };
	uint8_t scratch[4096];
	struct iovec room[2];
	ssize_t len;

	for (size_t pos = 0; pos < request->len;) {
		len = write(fd, request->data + pos, request->len - pos);
		if (len > 0)
			pos += (size_t)len;
		else if (!len || errno != EAGAIN || !wait_for(k, fd, POLLOUT, -1))
			break;
	}
	while (got->cnt < 2 && wait_for(k, fd, POLLIN, -1)) {
		int cnt = splitter_room(&in, (struct iovec){ scratch, sizeof(scratch) }, room);

		len = cnt < 0 ? 0 : readv(fd, room, cnt);
		if (len < 0 && errno == EAGAIN)
			continue;
		if (len <= 0 || splitter_received(&in, room, (size_t)len, got))
			break;
	}
	splitter_fini(&in);
}

/* Returns the response, or NULL. Sets *ret_again if another attempt may succeed. */
static struct frame *ask(const struct client *c, struct dial *d, const struct buf *request,
			 bool *ret_again)
{
	int fd = route_locate(c->kafka, d);
	struct frame *welcome, *response;
	struct word message;
	struct frames got;

	*ret_again = fd >= 0 || fd == -EAGAIN;
	if (fd < 0)
		return NULL;
	frames_init(&got);
	if (!route_greet(c, d, fd))
		exchange(c->kafka, fd, request, &got);
	close(fd);
	welcome = frames_take(&got);
	response = frames_take(&got);
	frames_clear(&got);
	if (welcome && frame_declared(welcome) >= 0 &&
	    socket_get_welcome(frame_body(welcome).text, frame_body(welcome).len, &message)) {
		d->is_rejected = true;
		*ret_again = !d->is_tunnel && !c->kafka->mount.is_socket;
	}
	frame_free(welcome);
	if (!response || frame_declared(response) >= 0)
		return response;
	*ret_again = frame_declared(response) == SOCKET_GOODBYE;
	frame_free(response);
	return NULL;
}

bool topic_ids_find(const struct client *c, const struct buf *names, struct buf *ret)
{
	struct frame *response = NULL;
	struct buf request = { 0 };
	struct dial d = { 0 };
	bool again, good;

	put_request(names, &request);
	again = !buf_err(&request);
	for (unsigned i = 0; again && !response && i < KAFKA_DIALS_MAX; i++) {
		response = ask(c, &d, &request, &again);
		if (!response && again)
			again = wait_for(c->kafka, -1, 0, KAFKA_RETRY_MS);
	}
	/* route_locate() has switched to the gateway's own user. */
	good = !c->user || user_enter(c->user);
	ASSERT(good);
	good = response && take_response(frame_body(response), names, ret);
	frame_free(response);
	buf_fini(&request);
	return good;
}
