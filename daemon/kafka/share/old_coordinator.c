#include "daemon/kafka/share/old_coordinator.h"

#include "daemon/kafka/connection.h"
#include "daemon/kafka/share/share_items.h"
#include "lib/protocol/files.h"
#include "lib/protocol/lag.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* The entries of one write that deletes offsets. Each has at most 284 bytes. */
#define DELETIONS_MAX 2048U

/* One connection to the service SOCKET_FILES, which makes one call. */
struct old_stream {
	struct share_call *call;
	struct kafka_front *front;
	struct socket_stream *stream;
	bool is_welcomed;
	struct files_request q; /* the last request */
	char path[TOPIC_TEXT_LEN + 32];
	struct buf text; /* to write */
	size_t written;
	struct buf in; /* the start of the next response */
};

void old_stream_free(struct old_stream *s)
{
	if (!s)
		return;
	if (s->stream && s->front->streams)
		stream_free(s->stream);
	buf_fini(&s->text);
	buf_fini(&s->in);
	free(s);
}

/* Sends the next request after `frames`. A write has as many whole lines as are allowed. */
static int send_request(struct old_stream *s, enum files_op op, struct buf frames)
{
	struct word *data = &s->q.data;
	int r;

	s->q.op = op;
	s->q.path = word_of(files_op_has_path(op) ? s->path : "");
	s->q.size = op == FILES_READ ? FILES_DATA_MAX : 0;
	*data = word_of("");
	if (op == FILES_WRITE) {
		*data = (struct word){ (const char *)s->text.data + s->written,
				       MIN(s->text.len - s->written, (size_t)ATOMIC_WRITE_MAX) };
		while (s->written + data->len < s->text.len && data->text[data->len - 1] != '\n')
			data->len--;
	}
	files_put_request(&frames, &s->q);
	r = buf_err(&frames) ?: -EINPROGRESS;
	if (r == -EINPROGRESS)
		stream_receive(s->stream, frames.data, frames.len);
	buf_fini(&frames);
	return r;
}

/* Converts the batch format of `receive`, unless `frames` is NULL. Returns false if the last frame
 * is incomplete. */
static bool convert_frames(const struct buf *text, struct buf *frames, uint64_t *ret_token)
{
	struct word line, w[6] = { 0 };
	struct share_frame f;
	char token[17];

	for (size_t pos = 0; text_line(text, &pos, &line); pos += f.len) {
		for (size_t i = 0; i < ARRAY_CNT(w); i++)
			text_word(&line, &w[i]);
		f = (struct share_frame){ .partition = (uint32_t)word_uint(w[0]),
					  .off = (int64_t)word_uint(w[1]),
					  .cnt = (uint32_t)word_uint(w[2]),
					  .deliveries = (uint32_t)word_uint(w[3]),
					  .len = (uint32_t)word_uint(w[5]) };
		if (pos + f.len > text->len)
			return false;
		if (!frames)
			continue;
		snprintf(token, sizeof(token), "%.*s", (int)w[4].len, w[4].text ?: "");
		*ret_token = strtoull(token, NULL, 16);
		share_frame_put(&f, frames);
		buf_put(frames, text->data + pos, f.len);
	}
	return true;
}

/* Returns the result of the call, or -EINPROGRESS after it has sent another request. */
static int on_response(struct old_stream *s, const struct files_response *a)
{
	struct share_call *call = s->call;
	enum files_op op = s->q.op;

	snprintf(call->why.text, sizeof(call->why.text), "%.*s", (int)a->message.len,
		 a->message.text);
	/* Only `receive` is non-blocking. It has no record, or not yet the rest of one. */
	if (op == FILES_READ && a->err == -EAGAIN)
		return call->data.len ? send_request(s, FILES_WAIT, (struct buf){ 0 }) : -ENOMSG;
	/* If an earlier write has succeeded, the call is neither done nor not done. */
	if (a->err)
		return s->written && op == FILES_WRITE ? -EHOSTUNREACH : a->err;
	s->written += s->q.data.len;
	buf_put(&call->data, a->data.text, a->data.len);
	if (buf_err(&call->data) || op == FILES_LIST)
		return buf_err(&call->data);
	if (s->written < s->text.len)
		return send_request(s, FILES_WRITE, (struct buf){ 0 });
	if (s->q.flags == O_WRONLY || (op == FILES_READ && !a->data.len))
		return 0;
	if (s->q.flags & O_NONBLOCK && op == FILES_READ && convert_frames(&call->data, NULL, NULL))
		return 0;
	return send_request(s, FILES_READ, (struct buf){ 0 });
}

static int take_frames(struct old_stream *s)
{
	int r = -EINPROGRESS;

	while (r == -EINPROGRESS && s->in.len >= 4) {
		int32_t len = socket_frame_len(s->in.data);
		struct files_response a;

		if (len < 0)
			return -ENOTCONN;
		if (s->in.len - 4 < (size_t)len)
			break;
		if (s->is_welcomed)
			r = files_get_response(s->in.data + 4, (size_t)len, &a)
				    ?: on_response(s, &a);
		s->is_welcomed = true;
		buf_consume(&s->in, 4 + (size_t)len);
	}
	return r;
}

static void on_change(struct socket_stream *stream)
{
	struct old_stream *s = stream->transport;
	struct share_call *call = s->call;
	int r;

	for (struct word out; (out = stream_output(stream)).len; stream_sent(stream, out.len))
		buf_put(&s->in, out.text, out.len);
	r = buf_err(&s->in) ? -ENOTCONN : take_frames(s);
	if (r == -EINPROGRESS && !stream_is_over(stream))
		return;
	old_stream_free(s);
	call->stream = NULL;
	complete(&call->done, r == -EINPROGRESS || r == -EAGAIN ? -ENOTCONN : r, NULL);
}

static int start(struct group_job *j, struct share_call *call, const char *file, uint32_t flags,
		 struct word text)
{
	struct request *r = j->r;
	struct old_stream *s = r->connection ? calloc(1, sizeof(*s)) : NULL;
	struct buf hello = { 0 };

	if (!s)
		return -ENOMEM;
	call->stream = s;
	*s = (struct old_stream){
		.call = call,
		.front = r->front,
		.stream = stream_new(r->front->streams, &r->who, r->connection->stream->pid),
		.q = { .flags = flags, .pos = FILES_POS_CURRENT },
	};
	snprintf(s->path, sizeof(s->path), "groups/%s/%s", j->name, file);
	buf_put(&s->text, text.text, text.len);
	if (!s->stream || buf_err(&s->text))
		return -ENOMEM;
	s->stream->on_change = on_change;
	s->stream->transport = s;
	socket_put_hello(&hello, &(struct socket_hello){ .service = SOCKET_FILES });
	return send_request(s, flags == O_DIRECTORY ? FILES_LIST : FILES_OPEN, hello);
}

/* Opens the file, writes the text, and reads the file unless the flags are O_WRONLY. */
static int use_file(struct group_job *j, const char *file, uint32_t flags, struct word text,
		    const struct buf **ret_data, struct be_why *why)
{
	struct share_call *call = share_call_get(j, file, text);

	if (!call)
		return -ENOMEM;
	if (call->err == -EAGAIN)
		call->err = request_count(j->r, start(j, call, file, flags, text));
	if (call->err != -EINPROGRESS) {
		old_stream_free(call->stream);
		call->stream = NULL;
	}
	*ret_data = &call->data;
	*why = call->why;
	return call->err;
}

int old_write(struct group_job *j, const char *file, struct word lines, struct be_why *why)
{
	const struct buf *unused;

	return use_file(j, file, O_WRONLY, lines, &unused, why);
}

int old_check_unused(struct group_job *j, struct be_why *why)
{
	const struct buf *report;
	int r = use_file(j, GROUP_FILE_OFFSETS, O_RDONLY, word_of(""), &report, why);

	return r ? r : report_is_unused(report->data, report->len) ? 0 : -EBUSY;
}

int old_check_empty(struct group_job *j, struct be_why *why)
{
	const struct buf *names;
	int r = use_file(j, "members", O_DIRECTORY, word_of(""), &names, why);

	return r ? r : names->len ? -EBUSY : 0;
}

int old_get_lag(struct group_job *j, struct buf *rows, struct be_why *why)
{
	struct lag_reader reader = { 0 };
	struct lag_row row;
	int r = use_file(j, "lag", O_RDONLY, word_of(""), &reader.text, why);

	while (!r && lag_next(&reader, &row))
		buf_put(rows, &row, sizeof(row));
	return r ?: buf_err(rows);
}

int old_delete_offsets(struct group_job *j, const struct be_topic *t, struct be_why *why)
{
	struct buf change = { 0 };
	int r = 0;

	for (uint32_t first = 0; !r && first < t->part_cnt; first += DELETIONS_MAX) {
		buf_reset(&change);
		buf_put_u8(&change, GROUP_CHANGE_DELETE);
		for (uint32_t i = first; i < MIN(first + DELETIONS_MAX, t->part_cnt); i++)
			group_entry_put(&(struct group_entry){ word_of(t->name), i }, &change);
		r = buf_err(&change) ?: old_write(j, GROUP_FILE_OFFSETS, word_of_buf(&change), why);
		if (r && r != -EINPROGRESS && first)
			r = -EHOSTUNREACH;
	}
	buf_fini(&change);
	return r;
}

int old_set_label(struct group_job *j)
{
	struct buf change = { 0 };
	struct be_why why;
	int r;

	buf_put_u8(&change, GROUP_CHANGE_LABEL);
	group_label_put(&(struct group_label){ .id = j->id }, &change);
	r = buf_err(&change) ?: old_write(j, GROUP_FILE_OFFSETS, word_of_buf(&change), &why);
	buf_fini(&change);
	return r;
}

int old_receive(struct group_job *j, struct word request, struct buf *frames, uint64_t *ret_token)
{
	const struct buf *text;
	struct be_why why;
	int r = use_file(j, "receive", O_RDWR | O_NONBLOCK, request, &text, &why);

	if (!r && (!convert_frames(text, frames, ret_token) || buf_err(frames))) {
		buf_reset(frames);
		return -EIO;
	}
	return r;
}
