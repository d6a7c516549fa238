#include "programs/kafka/topic_id.h"

#include "programs/client/user.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/relay/frame.h"
#include "programs/kafka/route.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#define VERSION 12

bool topic_id_is_zero(const uint8_t id[TOPIC_ID_LEN])
{
	static const uint8_t zero[TOPIC_ID_LEN];

	return !memcmp(id, zero, TOPIC_ID_LEN);
}

/* ---- Sets ---- */

/* A client's subscription can name a topic in three bytes, so the size of a set needs a bound. */
void topic_refs_add(struct buf *refs, struct word name, const uint8_t *id)
{
	struct topic_ref ref = { 0 };

	PRE(name.len < sizeof(ref.name));
	memcpy(ref.name, name.text, name.len);
	if (id)
		memcpy(ref.id, id, TOPIC_ID_LEN);
	if (topic_refs_cnt(refs) < KAFKA_OFFSETS_MAX)
		buf_put(refs, &ref, sizeof(ref));
	else
		refs->err = -ENOMEM;
}

size_t topic_refs_cnt(const struct buf *refs)
{
	return refs->len / sizeof(struct topic_ref);
}

static struct topic_ref *topic_refs_at(const struct buf *refs, size_t idx)
{
	return (struct topic_ref *)refs->data + idx;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct topic_ref *)a)->name, ((const struct topic_ref *)b)->name);
}

static int by_id(const void *a, const void *b)
{
	return memcmp(((const struct topic_ref *)a)->id, ((const struct topic_ref *)b)->id,
		      TOPIC_ID_LEN);
}

/* Also removes duplicates. */
static void topic_refs_sort(struct buf *refs, enum topic_order by)
{
	int (*compare)(const void *, const void *) = by == TOPIC_BY_ID ? by_id : by_name;
	size_t cnt = topic_refs_cnt(refs), kept = 1;
	struct topic_ref *all = (struct topic_ref *)refs->data;

	if (!cnt)
		return;
	qsort(all, cnt, sizeof(*all), compare);
	for (size_t i = 1; i < cnt; i++)
		if (compare(&all[kept - 1], &all[i]))
			all[kept++] = all[i];
	refs->len = kept * sizeof(*all);
}

struct topic_ref *topic_refs_find(const struct buf *refs, struct word name)
{
	struct topic_ref key;

	if (!refs->len || !topic_name_of(name, key.name))
		return NULL;
	return bsearch(&key, refs->data, topic_refs_cnt(refs), sizeof(key), by_name);
}

struct topic_ref *topic_refs_find_id(const struct buf *refs, const uint8_t id[TOPIC_ID_LEN])
{
	struct topic_ref key;

	memcpy(key.id, id, TOPIC_ID_LEN);
	return refs->len ? bsearch(&key, refs->data, topic_refs_cnt(refs), sizeof(key), by_id)
			 : NULL;
}

/* ---- Asking the broker ---- */

static void put_request(const struct buf *refs, enum topic_order by, struct buf *out)
{
	size_t start = socket_frame_begin(out);
	struct call q = { .out = out };

	out_i16(&q, API_METADATA);
	out_i16(&q, VERSION);
	out_i32(&q, 0);	   /* correlation ID */
	out_str(&q, NULL); /* client ID */
	q.is_flexible = true;
	out_tags(&q);
	out_cnt(&q, (int32_t)topic_refs_cnt(refs));
	for (size_t i = 0; i < topic_refs_cnt(refs); i++) {
		const struct topic_ref *ref = topic_refs_at(refs, i);

		if (by == TOPIC_BY_ID)
			buf_put(out, ref->id, TOPIC_ID_LEN);
		else
			buf_put_zero(out, TOPIC_ID_LEN);
		out_str(&q, by == TOPIC_BY_ID ? NULL : ref->name);
		out_tags(&q);
	}
	out_i8(&q, 0); /* do not create the topics */
	out_i8(&q, 0); /* no authorized operations */
	out_tags(&q);
	socket_frame_end(out, start);
}

static int32_t count_partitions(struct call *q)
{
	int32_t cnt = in_cnt(q);

	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		cur_get(&q->in, 2 + 4 + 4 + 4); /* error, index, leader and epoch */
		/* Replicas, in-sync replicas and offline replicas. */
		for (int list = 0; list < 3; list++)
			for (int32_t left = in_cnt(q); left > 0; left--)
				in_i32(q);
		in_tags(q);
	}
	return MAX(cnt, 0);
}

static bool take_response(struct word body, struct buf *refs, enum topic_order by)
{
	struct call q = { .is_flexible = true };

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
	for (int32_t cnt = in_cnt(&q); cnt > 0 && !q.in.err; cnt--) {
		struct topic_ref found, *ref;
		struct word name;

		found.is_denied = in_i16(&q) == ERROR_TOPIC_AUTHORIZATION_FAILED;
		name = in_text(&q);
		in_id(&q, found.id);
		ref = by == TOPIC_BY_ID ? topic_refs_find_id(refs, found.id)
					: topic_refs_find(refs, name);
		in_i8(&q); /* whether it is internal */
		found.partition_cnt = count_partitions(&q);
		if (ref && topic_name_of(name, found.name))
			*ref = found;
		else if (ref)
			ref->is_denied = found.is_denied;
		in_i32(&q); /* authorized operations */
		in_tags(&q);
	}
	return !q.in.err;
}

/* Returns false at shutdown. */
static bool wait_for(const struct kafka *k, int fd, short events, int timeout_ms)
{
	struct pollfd wait[] = { { k->quit_fd, POLLIN, 0 }, { fd, events, 0 } };

	poll(wait, ARRAY_CNT(wait), timeout_ms);
	return !wait[0].revents;
}

/* Collects frame_cnt frames in `got`, or as many as arrive before the end. */
static void exchange(const struct kafka *k, int fd, const struct buf *request, size_t frame_cnt,
		     struct frames *got)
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
	while (got->cnt < frame_cnt && wait_for(k, fd, POLLIN, -1)) {
		int cnt = splitter_room(&in, (struct iovec){ scratch, sizeof(scratch) }, room);

		len = cnt < 0 ? 0 : readv(fd, room, cnt);
		if (len < 0 && errno == EAGAIN)
			continue;
		if (len <= 0 || splitter_received(&in, room, (size_t)len, got))
			break;
	}
	splitter_fini(&in);
}

static bool is_response(const struct frame *f)
{
	return f && frame_declared(f) >= 0;
}

static void release(const struct client *c, int fd, bool is_reusable)
{
	if (is_reusable)
		mount_pool_put(route_pool(c->kafka->route), c->user, fd);
	else
		close(fd);
}

/* Asks on an idle connection of the same user. Its hello may name another listener, so the
 * addresses in the response are not for this client. Returns the response, or NULL. */
static struct frame *ask_pooled(const struct client *c, const struct buf *request)
{
	int fd = mount_pool_take(route_pool(c->kafka->route), c->user);
	struct frame *response;
	struct frames got;

	if (fd < 0)
		return NULL;
	frames_init(&got);
	exchange(c->kafka, fd, request, 1, &got);
	response = frames_take(&got);
	release(c, fd, is_response(response) && !got.cnt);
	frames_clear(&got);
	if (is_response(response))
		return response;
	frame_free(response);
	return NULL;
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
	if (!route_greet(c, d, fd, true))
		exchange(c->kafka, fd, request, 2, &got);
	welcome = frames_take(&got);
	response = frames_take(&got);
	/* An idle tunnel would keep the mount busy. */
	release(c, fd, is_response(response) && !got.cnt && !d->is_tunnel);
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

struct frame *broker_ask(const struct client *c, const struct buf *request)
{
	bool again = !buf_err(request);
	struct frame *response = NULL;
	struct dial d = { 0 };

	for (unsigned i = 0; again && !response && i < KAFKA_DIALS_MAX; i++) {
		response = ask(c, &d, request, &again);
		if (!response && again)
			again = wait_for(c->kafka, -1, 0, KAFKA_RETRY_MS);
	}
	return response;
}

bool topic_refs_resolve(const struct client *c, struct buf *refs, enum topic_order by)
{
	struct buf request = { 0 };
	struct frame *response;
	bool good;

	topic_refs_sort(refs, by);
	if (!refs->len || buf_err(refs))
		return !buf_err(refs);
	put_request(refs, by, &request);
	response = buf_err(&request) ? NULL : ask_pooled(c, &request) ?: broker_ask(c, &request);
	good = response && take_response(frame_body(response), refs, by);
	frame_free(response);
	buf_fini(&request);
	return good;
}
