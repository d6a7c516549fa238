#include "daemon/mirrors/mirrors_impl.h"

#include <errno.h>

/* Bounds the bytes that are being fetched, or are appended but not committed. */
#define WINDOW_LEN ((int64_t)64 << 20)
#define RECEIVE_LEN (256U * KIB)
/* A process that is silent for this long is replaced. */
#define SILENCE_MS (15LL * MIRROR_PULSE_MS)
/* A query fails if this many processes have started without replying to it. */
#define QUERY_START_MAX 3U

/* ---- Queries ---- */

static void end_query(struct link_query *q, int err, struct word text)
{
	list_remove(&q->entry);
	buf_fini(&q->request);
	q->is_pending = false;
	q->err = err;
	sentence_refuse(q->text, "%.*s", (int)text.len, text.text);
}

void query_fini(struct link_query *q)
{
	if (q->is_pending)
		list_remove(&q->entry);
	buf_fini(&q->request);
	buf_fini(&q->rows);
	*q = (struct link_query){ 0 };
}

void query_start(struct link *l, struct link_query *q, enum mirror_query kind,
		 const struct buf *rows)
{
	struct channel *c = &l->channel;
	struct mirror_message m = { .type = MIRROR_QUERY,
				    .kind = kind,
				    .serial = ++c->query_serial };

	query_fini(q);
	if (rows)
		m.data = (struct word){ (const char *)rows->data, rows->len };
	q->is_pending = true;
	q->serial = m.serial;
	list_put(&c->queries, &q->entry);
	mirror_message_put(&q->request, &m);
	if (buf_err(&q->request) || (rows && buf_err(rows)))
		end_query(q, -ENOMEM, word_of("out of memory"));
	else if (m.data.len > MIRROR_DATA_MAX)
		end_query(q, -E2BIG, word_of("the request to the source is too large"));
	else if (*l->invalid)
		end_query(q, -EINVAL, word_of(l->invalid));
	else if (c->process)
		buf_put(&c->out, q->request.data, q->request.len);
	host_wake(l->all->host);
}

static void on_reply(struct channel *c, const struct mirror_message *m)
{
	LIST_FOREACH_ENTRY(struct link_query, q, &c->queries, entry) {
		if (q->serial != m->serial)
			continue;
		q->is_topicfs = m->kind;
		buf_put(&q->rows, m->data.text, m->data.len);
		if (buf_err(&q->rows))
			end_query(q, -ENOMEM, word_of("out of memory"));
		else
			end_query(q, MIN(m->number, 0), m->text);
		return;
	}
}

/* ---- The process ---- */

void channel_close(struct link *l)
{
	const struct mirror_transport *t = l->all->transport;
	struct channel *c = &l->channel;

	if (c->process)
		t->close(t->ctx, c->process);
	c->process = NULL;
	c->certs.cnt = 0;
	buf_fini(&c->in);
	buf_fini(&c->out);
	c->in_pos = c->out_pos = 0;
	c->credit = 0;
}

/* The next channel_supervise() ends the process. */
static void fail(struct link *l, const char *why)
{
	struct channel *c = &l->channel;

	if (c->heard_ms == INT64_MIN)
		return;
	sentence_refuse(c->failure, "topicfs-mirror %s; restarting it", why);
	c->heard_ms = INT64_MIN;
	host_wake(l->all->host);
}

static void start(struct link *l)
{
	const struct mirror_transport *t = l->all->transport;
	struct channel *c = &l->channel;
	const struct mirror_message m = { .type = MIRROR_START,
					  .text = word_of(link_metadata(l)->source),
					  .data = word_of(l->text) };
	int r = t->open(t->ctx, l->name, &c->process, c->failure);

	c->heard_ms = host_round_ms(l->all->host);
	c->start_ms = c->heard_ms + BACKOFF_LONG_MS;
	c->hash = c->wanted_hash;
	if (!r)
		channel_put(l, &m);
	LIST_FOREACH_SAFE(pos, tmp, &c->queries) {
		struct link_query *q = LIST_ENTRY(pos, struct link_query, entry);

		if (r || ++q->start_cnt > QUERY_START_MAX)
			end_query(q, r ? r : -EPIPE, word_of(c->failure));
		else
			buf_put(&c->out, q->request.data, q->request.len);
	}
	l->pulls.pending_ms = 0;
	host_wake(l->all->host);
}

bool channel_supervise(struct link *l, bool is_needed)
{
	struct channel *c = &l->channel;
	int64_t now_ms = host_round_ms(l->all->host);
	bool is_current, ends;

	is_needed = !*l->invalid && (is_needed || !list_is_empty(&c->queries));
	is_current = is_needed && c->hash == c->wanted_hash;
	if (c->process && c->heard_ms < now_ms - SILENCE_MS)
		fail(l, "does not respond");
	ends = c->process && (!is_current || c->heard_ms == INT64_MIN);
	if (ends)
		channel_close(l);
	if (!is_current) {
		*c->failure = 0;
		c->hash = 0;
		c->start_ms = is_needed ? 0 : INT64_MAX;
	}
	if (is_needed && !c->process && !ends && now_ms >= c->start_ms)
		start(l);
	if (!c->process)
		mirrors_wake_at(l->all, c->start_ms);
	return ends;
}

/* ---- Input ---- */

/* Returns false if nothing has arrived. */
static bool receive(struct link *l)
{
	struct channel *c = &l->channel;
	int64_t len;

	buf_consume(&c->in, c->in_pos);
	c->in_pos = 0;
	if (buf_reserve(&c->in, RECEIVE_LEN)) {
		fail(l, "has sent more than fits into memory");
		return false;
	}
	len = l->all->transport->receive(c->process, c->in.data + c->in.len, RECEIVE_LEN);
	if (len < 0 && len != -EAGAIN)
		fail(l, "has exited");
	if (len <= 0)
		return false;
	c->in.len += (size_t)len;
	return true;
}

static void on_pulse(struct channel *c, const struct mirror_message *m)
{
	struct cursor list;

	sentence_refuse(c->failure, "%.*s", (int)m->text.len, m->text.text);
	cur_init(&list, m->data.text, m->data.len);
	if (m->data.len)
		cert_list_decode(&list, &c->certs);
}

size_t channel_peek(struct link *l, struct mirror_message *ret)
{
	struct channel *c = &l->channel;

	while (c->process && c->heard_ms != INT64_MIN) {
		int64_t len = c->in.len ? mirror_message_get(c->in.data + c->in_pos,
							     c->in.len - c->in_pos, ret)
					: 0;

		if (!len && receive(l))
			continue;
		if (len < 0 || (len && ret->type < MIRROR_SKIP))
			fail(l, "has sent a malformed message");
		if (len <= 0 || ret->type < MIRROR_SKIP)
			break;
		c->heard_ms = host_round_ms(l->all->host);
		if (ret->type < MIRROR_REPLY)
			return (size_t)len;
		if (ret->type == MIRROR_REPLY)
			on_reply(c, ret);
		else
			on_pulse(c, ret);
		c->in_pos += (size_t)len;
	}
	/* A large message must not keep its memory. */
	if (c->in_pos == c->in.len && c->in.cap > 16 * RECEIVE_LEN) {
		buf_fini(&c->in);
		c->in_pos = 0;
	}
	return 0;
}

void channel_consume(struct link *l, const struct mirror_message *m, size_t len)
{
	l->channel.in_pos += len;
	l->channel.credit -= mirror_cost(m);
}

/* ---- Output ---- */

void channel_put(struct link *l, const struct mirror_message *m)
{
	PRE(l->channel.process);
	mirror_message_put(&l->channel.out, m);
}

/* This broker's share of byte.rate, or 0. */
static int64_t rate_of(const struct link *l)
{
	int64_t rate = l->settings.num[LINK_BYTE_RATE];

	return rate ? MAX(rate / MAX(l->broker_cnt, 1U), (int64_t)1) : 0;
}

static int64_t window_of(const struct link *l)
{
	return rate_of(l) ? MIN(rate_of(l) / 4 + 1, WINDOW_LEN) : WINDOW_LEN;
}

/* Credit that is not worth a message yet. */
static bool is_small(const struct link *l, int64_t len)
{
	return len <= window_of(l) / 8;
}

static void grant(struct link *l)
{
	struct channel *c = &l->channel;
	int64_t window = window_of(l), rate = rate_of(l), now_ms = host_round_ms(l->all->host);
	int64_t len = window - c->credit - c->held_len;
	int64_t earned = rate * MIN(now_ms - c->refill_ms, (int64_t)1000) / 1000;

	if (earned) {
		c->allowance = MIN(c->allowance + earned, window);
		c->refill_ms = now_ms;
	}
	if (c->credit > window) {
		len = window - c->credit;
	} else {
		len = rate ? MIN(len, c->allowance) : len;
		if (is_small(l, len))
			return;
		c->allowance -= rate ? len : 0;
	}
	c->credit += len;
	channel_put(l, &(struct mirror_message){ .type = MIRROR_CREDIT, .end = len });
}

void channel_flush(struct link *l)
{
	struct channel *c = &l->channel;

	if (!c->process)
		return;
	grant(l);
	if (buf_err(&c->out))
		fail(l, "cannot be sent a message for lack of memory");
	while (c->out_pos < c->out.len && c->heard_ms != INT64_MIN) {
		int64_t len = l->all->transport->send(c->process, c->out.data + c->out_pos,
						      c->out.len - c->out_pos);

		if (len == -EAGAIN) {
			mirrors_wake_at(l->all, host_round_ms(l->all->host) + 1);
			return;
		}
		if (len < 0)
			fail(l, "has exited");
		else
			c->out_pos += (size_t)len;
	}
	c->out_pos = 0;
	if (c->out.cap > RECEIVE_LEN)
		buf_fini(&c->out);
	buf_reset(&c->out);
	mirrors_wake_at(l->all, MAX(c->heard_ms, (int64_t)0) + SILENCE_MS + 1);
	/* No event reports that records are committed, or that the rate allows more. */
	if (c->credit <= window_of(l) / 2)
		mirrors_wake_at(l->all, host_round_ms(l->all->host) + (c->held_len ? 2 : 20));
}
