/*
 * GET /api/v1/topics/T/keys and /values: the keys with a prefix, or their latest values, in pages.
 * As server-sent events, the values are followed by a `ready` event, and then by every change.
 *
 * An event ID has the offsets at which the changes continue. Until `ready`, its base is "earliest",
 * and a resumed stream repeats all values as of those offsets. Afterward the base is "0".
 */
#include "lib/base/hex.h"
#include "lib/protocol/files.h"
#include "lib/protocol/key_position.h"
#include "lib/record/key_path.h"
#include "programs/http/calls.h"
#include "programs/http/consume/follow_impl.h"
#include "programs/http/consume/key.h"
#include "programs/http/limits.h"

#include <stdio.h>
#include <stdlib.h>

#define BASE_OF_VALUES "earliest"
#define BASE_OF_CHANGES "0"
/* A cursor has this letter before the hexadecimal name, because a key can be empty. */
#define CURSOR_MARK 'k'

/* The feeds of a stream. The values are closed when they have been sent. */
enum { FEED_OF_CHANGES, FEED_OF_VALUES, FEED_CNT };

static bool put_unhexed(struct buf *out, const char *text)
{
	for (; *text; text += 2) {
		const int byte = hex_get(text, 2);

		if (byte < 0)
			return false;
		buf_put_u8(out, (uint8_t)byte);
	}
	return true;
}

static bool parse_prefix(struct request *q, struct buf *ret)
{
	const char *text = request_arg(q, "prefix"), *hex = request_arg(q, "prefix_hex");

	/* The server does not decode that escape. */
	if (text && strstr(text, "%00"))
		return refuse_http(&q->refusal, 400, "a prefix with %%00 needs prefix_hex");
	if (hex && (text || !put_unhexed(ret, hex)))
		return refuse_http(
			&q->refusal, 400,
			"prefix_hex needs two digits for each byte, and replaces prefix");
	buf_put_str(ret, text ?: "");
	return true;
}

/* Appends "T/keys/%PREFIX%" and a NUL. */
static bool find_dir(struct request *q, struct buf *dir)
{
	struct buf prefix = { 0 };
	bool good = parse_prefix(q, &prefix);

	buf_printf(dir, "%s/keys/", q->name);
	key_path_put_prefix(dir, prefix.data, prefix.len);
	buf_put_u8(dir, 0);
	if (good && (buf_err(&prefix) || buf_err(dir)))
		good = refuse(&q->refusal, ENOMEM, "not enough memory for the prefix");
	if (good && (prefix.len > KEY_PATH_KEY_MAX || dir->len > KEY_DIR_LEN_MAX))
		good = refuse(&q->refusal, ENAMETOOLONG, "the prefix is too long");
	buf_fini(&prefix);
	return good;
}

/* `at` is "" for the values, or a position with its @. */
static bool open_values(struct request *q, const char *at, const struct key_position *p,
			struct feed *ret)
{
	struct buf dir = { 0 }, position = { 0 };

	*ret = (struct feed){ 0 };
	key_position_put(&position, p);
	if (find_dir(q, &dir))
		ret->file = mount_values_open(&q->http->mount, &position, &q->refusal,
					      "topics/%s/values%s.json%s", (const char *)dir.data,
					      at, q->is_decoded ? "l" : "");
	if (!ret->file && q->refusal.err == ERANGE)
		refuse(&q->refusal, ESTALE,
		       "the stream cannot resume at this Last-Event-ID, because changes since then "
		       "were deleted; start a new stream");
	if (!ret->file)
		key_explain_refusal(q);
	buf_fini(&dir);
	buf_fini(&position);
	return ret->file;
}

/* *ret borrows from `bytes`. */
static bool read_position(struct feed *f, struct buf *bytes, struct key_position *ret,
			  struct refusal *r)
{
	return mount_file_state(f->file, bytes, r) &&
	       (!key_position_get(word_of_buf(bytes), ret) ||
		refuse_http(r, 500, "the mount returned a malformed position"));
}

/* ---- Pages ---- */

static bool parse_cursor(struct request *q, struct buf *name, struct key_position *ret)
{
	const char *text = request_arg(q, "cursor");

	if (!text)
		return true;
	if (*text != CURSOR_MARK || !put_unhexed(name, text + 1) || buf_err(name))
		return refuse_http(&q->refusal, 400,
				   "invalid cursor; send the next_cursor of a page");
	ret->flags |= KEYS_HAVE_AFTER;
	ret->after = word_of_buf(name);
	return true;
}

static bool put_cursor(struct request *q, struct feed *f, struct buf *out)
{
	struct buf bytes = { 0 };
	struct key_position p;
	const bool good = read_position(f, &bytes, &p, &q->refusal);

	if (good && p.flags & KEYS_ARE_LISTED) {
		buf_put_str(out, "null");
	} else if (good) {
		buf_printf(out, "\"%c", CURSOR_MARK);
		for (size_t i = 0; i < p.after.len; i++)
			buf_printf(out, "%02x", (uint8_t)p.after.text[i]);
		buf_put_u8(out, '"');
	}
	buf_fini(&bytes);
	return good;
}

static bool put_page(struct request *q, struct feed *f, bool only_keys, struct buf *out)
{
	struct place place;
	enum feed_got got;
	const char *line;
	size_t len;

	buf_put_str(out, only_keys ? "{\"keys\":[" : "{\"messages\":[");
	for (bool is_first = true; (got = feed_next(f, &q->refusal, &line, &len)) == FEED_LINE;) {
		/* A page cannot end early, because only the broker knows the cursor. */
		if (!request_has_room(q, out->len) && out->len < HTTP_ANSWER_BYTES)
			return refuse(&q->refusal, ENOMEM,
				      "the gateway is short of memory; ask for a smaller page");
		buf_put(out, ",", !is_first);
		is_first = false;
		if (only_keys)
			buf_put(out, line, len);
		else if (!message_put_given(line, len, q->is_decoded, out, &place))
			return refuse_http(&q->refusal, 500,
					   "the mount returned a malformed record");
	}
	buf_put_str(out, "],\"next_cursor\":");
	if (got == FEED_FAILED || !put_cursor(q, f, out))
		return false;
	buf_put_str(out, "}\n");
	return true;
}

static bool get_page(struct request *q, struct answer *a, bool only_keys)
{
	struct key_position p = { .flags = only_keys ? KEYS_ONLY : 0 };
	struct buf name = { 0 };
	unsigned tries = 0;
	uint64_t max;
	bool good;

	if (!request_number(q, only_keys ? "max_keys" : "max_messages", 1, HTTP_MESSAGES_MAX,
			    HTTP_MESSAGES_DEFAULT, &max))
		return false;
	p.page_cnt = (uint32_t)max;
	good = parse_cursor(q, &name, &p);
	for (bool again = good; again;) {
		struct feed f;

		q->refusal = (struct refusal){ 0 };
		buf_reset(&a->body);
		good = open_values(q, "", &p, &f) && put_page(q, &f, only_keys, &a->body);
		feed_close(&f);
		again = !good && feed_is_disconnected(&q->refusal) && ++tries < FEED_TRIES_MAX;
	}
	buf_fini(&name);
	return good;
}

/* ---- Events ---- */

static void put_id(struct stream *s, const char *base)
{
	snprintf(s->id.base, sizeof(s->id.base), "%s", base);
	stream_put_id(s);
}

/* Moves the ID to the position of the changes. That passes the records of other keys, so that their
 * deletion does not keep the client from resuming. */
static bool update_offsets(struct stream *s, struct refusal *r)
{
	struct buf bytes = { 0 };
	struct key_position p;
	bool good = read_position(&s->feeds[FEED_OF_CHANGES], &bytes, &p, r);

	for (uint32_t i = 0; good && i < p.offsets.len / sizeof(uint64_t); i++) {
		offsets_set(&s->id.next, i,
			    (int64_t)le64_load(p.offsets.text + i * sizeof(uint64_t)));
		good = offsets_get(&s->id.next, i) >= 0 ||
		       refuse(r, ENOMEM, "not enough memory for an event stream");
	}
	buf_fini(&bytes);
	return good;
}

static void put_event(struct stream *s, const char *line, size_t len)
{
	struct place place = { 0 };
	struct buf text = { 0 };

	if (!message_put_given(line, len, s->is_decoded, &text, &place) || buf_err(&text))
		s->out.err = -ENOMEM;
	if (s->cnt < FEED_CNT) {
		offsets_set(&s->id.next, place.partition, place.offset + 1);
		put_id(s, BASE_OF_CHANGES);
	}
	stream_put_data(s, word_of_buf(&text));
	buf_fini(&text);
}

static bool wait_for_changes(struct stream *s)
{
	struct refusal ignored = { 0 };
	const enum wait_end end = stream_wait(s, &s->feeds[FEED_OF_CHANGES], 1);

	if (end == WAIT_TIMEOUT && update_offsets(s, &ignored)) {
		put_id(s, BASE_OF_CHANGES);
		buf_put_u8(&s->out, '\n');
	}
	return end != WAIT_GONE;
}

static bool advance(struct stream *s)
{
	struct feed *f = &s->feeds[s->cnt - 1];
	struct refusal r = { 0 };
	const char *line;
	size_t len;

	switch (feed_next(f, &r, &line, &len)) {
	case FEED_LINE:
		put_event(s, line, len);
		break;
	case FEED_FAILED:
		stream_put_error(s, &r);
		s->has_ended = true;
		break;
	case FEED_NOTHING:
		if (s->cnt < FEED_CNT)
			return wait_for_changes(s);
		feed_close(&s->feeds[--s->cnt]);
		put_id(s, BASE_OF_CHANGES);
		buf_put_str(&s->out, "event: ready\ndata: {}\n\n");
		break;
	}
	return true;
}

static bool take_id(struct request *q, struct stream *s, const char *id)
{
	if (!event_id_decode(id, &s->id) || !s->id.next.cnt ||
	    (strcmp(s->id.base, BASE_OF_VALUES) != 0 && strcmp(s->id.base, BASE_OF_CHANGES) != 0))
		return refuse_http(&q->refusal, 400,
				   "invalid Last-Event-ID; send an ID from this stream");
	return true;
}

static bool open_at_id(struct request *q, struct stream *s, const char *at)
{
	struct buf offsets = { 0 };
	bool good;

	for (uint32_t i = 0; offsets_get(&s->id.next, i) >= 0; i++)
		buf_put_le64(&offsets, (uint64_t)s->id.next.next[i]);
	good = (!buf_err(&offsets) ||
		refuse(&q->refusal, ENOMEM, "not enough memory for an event stream")) &&
	       open_values(q, at, &(struct key_position){ .offsets = word_of_buf(&offsets) },
			   &s->feeds[s->cnt]);
	s->cnt += good;
	buf_fini(&offsets);
	return good;
}

static bool start_events(struct request *q, struct stream *s)
{
	const char *id = request_header(q, "Last-Event-ID"), *from = request_arg(q, "from");
	struct feed *feeds = reallocarray(s->feeds, FEED_CNT, sizeof(*feeds));
	bool has_values = !from || !strcmp(from, "earliest");

	if (!feeds)
		return refuse(&q->refusal, ENOMEM, "not enough memory for an event stream");
	s->feeds = feeds;
	s->advance = advance;
	if (!has_values && strcmp(from, "latest") != 0)
		return refuse_http(&q->refusal, 400, "from must be earliest or latest");
	if ((id && *id && !take_id(q, s, id)) || !topic_bind_instance(q, &s->id.instance))
		return false;
	if (id && *id)
		has_values = !strcmp(s->id.base, BASE_OF_VALUES);
	if (!open_at_id(q, s, "@latest") || !update_offsets(s, &q->refusal) ||
	    (has_values && !open_at_id(q, s, "")))
		return false;
	put_id(s, has_values ? BASE_OF_VALUES : BASE_OF_CHANGES);
	buf_put_u8(&s->out, '\n');
	/* The topic may have been replaced before its files were opened. */
	return topic_is_instance(q, s->id.instance);
}

/* ---- Endpoints ---- */

bool call_key_list(struct request *q, struct answer *a)
{
	return get_page(q, a, true);
}

bool call_value_list(struct request *q, struct answer *a)
{
	const char *accept = request_header(q, "Accept");
	struct stream *s;

	if (!request_flag(q, "decode", &q->is_decoded))
		return false;
	if (!accept || !strstr(accept, "text/event-stream"))
		return request_arg(q, "from")
			       ? refuse_http(&q->refusal, 400,
					     "from requires Accept: text/event-stream")
			       : get_page(q, a, false);
	if (request_arg(q, "cursor") || request_arg(q, "max_messages"))
		return refuse_http(
			&q->refusal, 400,
			"cursor and max_messages cannot be used with server-sent events");
	s = follow_new(q, &(struct follow_query){ .to = "", .is_all = true });
	a->type = "text/event-stream";
	if (s && start_events(q, s))
		a->stream = s;
	else
		follow_free(s);
	return a->stream;
}
