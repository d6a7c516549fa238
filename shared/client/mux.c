/*
 * A step reads the transport, then the channels, and then writes the transport. Input goes straight
 * to its channel's socket, and the part that does not fit becomes the channel's *backlog*.
 *
 * If memory is short, the multiplexer moves small amounts, and does not read the transport until
 * the backlogs are delivered. That only slows a client that waits for its responses. A client whose
 * backlog never shrinks appears silent, and loses its connection.
 */
#include "shared/client/mux.h"

#include "lib/base/array.h"
#include "lib/base/clock.h"
#include "lib/protocol/thin.h"
#include "lib/protocol/websocket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

/* The kind and the channel of a message. */
#define PREFIX_LEN 5U
/* The size of a read, until a read has filled it. */
#define SMALL_LEN ((size_t)4096)
#define LARGE_LEN ((size_t)MUX_DATA_MAX)
/* No more input is read while a backlog is longer. It fits any request and any read. */
#define BACKLOG_MAX ((size_t)2 * THIN_REQUEST_MAX)
/* Data never fills the output this far. A peer does that by opening channels without reading. */
#define OUTPUT_MAX (LARGE_LEN + (size_t)256 * MUX_CHANNELS_MAX)
/* The transport's turn ends after this many reads. */
#define READS_MAX 8U
#define IDLE_MS 1000
/* While data arrives, its sender gets a sign of life this often. */
#define PROGRESS_MS 1000
/* How long the channels of a stopping broker have to pass on its last responses. */
#define LINGER_MS 2000
/* How long a stopping gateway waits for the requests that the broker has started. */
#define DRAIN_MS 5000

enum { POLL_TRANSPORT, POLL_WAKE, POLL_CHANNELS };

struct channel {
	uint32_t id;
	int fd; /* -1: closed, and removed by the end of the step */
	short revents;
	bool is_closing; /* the peer has closed it, and only its backlog remains */
	bool is_broken;	 /* a write has failed, but the socket may still have bytes to read */
	struct buf backlog;
	size_t backlog_pos;
};

struct mux {
	struct mux_options o;
	struct channel *channels; /* sorted by ID */
	size_t channel_cnt, channel_cap, open_cnt, turn_idx;
	uint32_t last_id;
	struct pollfd *polls;
	size_t poll_cap;

	struct websocket_decoder decoder;
	struct buf in, login;
	uint8_t prefix[PREFIX_LEN];
	size_t prefix_len;
	bool may_have_input; /* the last read did not fail with -EAGAIN */

	struct buf out;
	size_t out_pos;
	uint8_t pong[WEBSOCKET_CONTROL_MAX], masks[64 * WEBSOCKET_MASK_LEN];
	size_t pong_len, masks_len;
	bool owes_pong;

	bool is_bulk;	       /* a read has filled SMALL_LEN since the last idle time */
	bool is_tight;	       /* may_buffer() has refused */
	bool is_paused;	       /* the transport is not read */
	size_t unanswered_len; /* the bytes that were received after sent_ms */
	int64_t now_ms, received_ms, sent_ms;
	int64_t ping_ms, idle_due_ms, end_due_ms; /* 0: none */
};

static size_t read_len(const struct mux *m)
{
	return m->is_bulk && !m->is_tight ? LARGE_LEN : SMALL_LEN;
}

/* ---- Output. A failure sticks to m->out, and ends the connection in flush(). ---- */

static void end_frame(struct mux *m, size_t start, enum websocket_opcode opcode)
{
	if (!m->o.is_client) {
		websocket_end(&m->out, start, opcode, NULL);
		return;
	}
	if (!m->masks_len &&
	    TEMP_FAILURE_RETRY(getrandom(m->masks, sizeof(m->masks), 0)) != sizeof(m->masks))
		m->out.err = -EIO;
	m->masks_len = (m->masks_len ?: sizeof(m->masks)) - WEBSOCKET_MASK_LEN;
	websocket_end(&m->out, start, opcode, m->masks + m->masks_len);
}

static void put_control(struct mux *m, enum websocket_opcode opcode, const void *data, size_t len)
{
	size_t start = websocket_begin(&m->out, m->o.is_client);

	buf_put(&m->out, data, len);
	end_frame(m, start, opcode);
}

static size_t begin_message(struct mux *m, enum mux_kind kind, uint32_t id)
{
	size_t start = websocket_begin(&m->out, m->o.is_client);

	buf_put_u8(&m->out, (uint8_t)kind);
	buf_put_le32(&m->out, id);
	return start;
}

static void put_empty_message(struct mux *m, enum mux_kind kind, uint32_t id)
{
	end_frame(m, begin_message(m, kind, id), WEBSOCKET_BINARY);
}

static int write_output(struct mux *m)
{
	while (m->out.len || m->owes_pong) {
		ssize_t len;

		if (!m->out.len) {
			put_control(m, WEBSOCKET_PONG, m->pong, m->pong_len);
			m->owes_pong = false;
		}
		if (buf_err(&m->out))
			break;
		len = m->o.transmit(m->o.ctx, m->out.data + m->out_pos, m->out.len - m->out_pos);
		if (len <= 0)
			return len == -EAGAIN || len == -EINTR ? 0 : (int)len ?: -EPIPE;
		m->sent_ms = m->now_ms;
		m->unanswered_len = 0;
		m->out_pos += (size_t)len;
		if (m->out_pos == m->out.len)
			m->out_pos = m->out.len = 0;
	}
	return buf_err(&m->out);
}

/* A client's TLS sends each record separately. The cork combines them into large packets. */
static int flush(struct mux *m)
{
	bool is_corked = m->o.is_client && m->out.len > 4 * SMALL_LEN &&
			 !setsockopt(m->o.fd, IPPROTO_TCP, TCP_CORK, &(int){ 1 }, sizeof(int));
	int r = write_output(m);

	if (is_corked)
		setsockopt(m->o.fd, IPPROTO_TCP, TCP_CORK, &(int){ 0 }, sizeof(int));
	return r;
}

/* ---- Channels ---- */

static void remove_closed(struct mux *m)
{
	size_t kept = 0;

	if (m->open_cnt == m->channel_cnt)
		return;
	for (size_t i = 0; i < m->channel_cnt; i++)
		if (m->channels[i].fd >= 0)
			m->channels[kept++] = m->channels[i];
	m->channel_cnt = kept;
}

static int reserve_channel(struct mux *m)
{
	remove_closed(m);
	if (m->open_cnt >= MUX_CHANNELS_MAX)
		return -EMFILE;
	if (ARRAY_RESERVE(m->channels, m->channel_cnt, m->channel_cap, 4))
		return -ENOMEM;
	return ARRAY_RESERVE(m->polls, POLL_CHANNELS + m->channel_cnt, m->poll_cap, 4);
}

static void add_channel(struct mux *m, int fd)
{
	if (!m->is_tight)
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){ MUX_DATA_MAX }, sizeof(int));
	m->open_cnt++;
	m->channels[m->channel_cnt++] = (struct channel){ .id = m->last_id, .fd = fd };
}

static struct channel *find_open_channel(struct mux *m, uint32_t id)
{
	size_t idx = ARRAY_SEARCH(i, 0, m->channel_cnt, m->channels[i].id < id);
	struct channel *c = idx < m->channel_cnt ? &m->channels[idx] : NULL;

	return c && c->id == id && c->fd >= 0 && !c->is_closing ? c : NULL;
}

static void close_channel(struct mux *m, struct channel *c)
{
	if (c->fd < 0)
		return;
	close(c->fd);
	c->fd = -1;
	m->open_cnt--;
	buf_fini(&c->backlog);
	if (m->o.on_close)
		m->o.on_close(m->o.ctx);
}

/* Returns the number of bytes that were written or dropped. */
static size_t write_channel(struct channel *c, const uint8_t *data, size_t len)
{
	ssize_t sent = c->is_broken ? 0 : send(c->fd, data, len, MSG_NOSIGNAL | MSG_DONTWAIT);

	if (sent < 0 && errno != EAGAIN && errno != EINTR) {
		c->is_broken = true;
		shutdown(c->fd, SHUT_WR);
	}
	return c->is_broken ? len : (size_t)MAX(sent, 0);
}

static void write_backlog(struct mux *m, struct channel *c)
{
	struct buf *b = &c->backlog;

	if (b->len)
		c->backlog_pos +=
			write_channel(c, b->data + c->backlog_pos, b->len - c->backlog_pos);
	if (b->len && c->backlog_pos > b->len / 2) {
		buf_consume(b, c->backlog_pos);
		c->backlog_pos = 0;
	}
	if (!b->len && c->is_closing)
		close_channel(m, c);
}

static int deliver(struct channel *c, const uint8_t *data, size_t len)
{
	size_t sent = c->backlog.len ? 0 : write_channel(c, data, len);

	if (sent < len)
		buf_put(&c->backlog, data + sent, len - sent);
	return buf_err(&c->backlog);
}

/* The bytes of a closing channel are dropped, so that its socket's peer keeps reading. */
static void read_channel(struct mux *m, struct channel *c)
{
	size_t start = begin_message(m, MUX_DATA, c->id), max = read_len(m) - m->out.len;
	ssize_t len;

	if (buf_reserve(&m->out, max))
		return;
	len = recv(c->fd, m->out.data + m->out.len, max, MSG_DONTWAIT);
	if (len > 0 && !c->is_closing) {
		m->is_bulk |= (size_t)len == max;
		m->out.len += (size_t)len;
		end_frame(m, start, WEBSOCKET_BINARY);
		return;
	}
	m->out.len = start;
	if (len > 0 || (len < 0 && (errno == EAGAIN || errno == EINTR)))
		return;
	if (!c->is_closing)
		put_empty_message(m, MUX_CLOSE, c->id);
	close_channel(m, c);
}

static bool has_output_space(const struct mux *m)
{
	return m->out.len < read_len(m) / 2;
}

/* Returns whether a channel was ready. */
static bool serve_channels(struct mux *m)
{
	size_t first = m->turn_idx;
	bool was_ready = false;

	for (size_t i = 0; i < m->channel_cnt; i++) {
		size_t idx = (first + i) % m->channel_cnt;
		struct channel *c = &m->channels[idx];

		was_ready |= c->revents != 0;
		if (c->revents & ~POLLIN)
			write_backlog(m, c);
		if (c->fd >= 0 && c->revents & ~POLLOUT && has_output_space(m)) {
			/* Only an accounted buffer may grow. */
			bool was_small = !m->is_bulk;

			read_channel(m, c);
			m->turn_idx = idx + 1;
			if (was_small && m->is_bulk)
				break;
		}
	}
	remove_closed(m);
	return was_ready;
}

/* ---- Memory ---- */

/* Frees the empty buffers if they are not worth keeping, and decides how much may be read. */
static void account(struct mux *m)
{
	bool is_idle = m->idle_due_ms && m->now_ms >= m->idle_due_ms;
	bool frees = is_idle || m->is_tight;
	size_t total = m->login.cap, longest = 0, wanted;

	if (is_idle) {
		m->is_bulk = false;
		m->idle_due_ms = 0;
	}
	if (frees)
		buf_fini(&m->in);
	if (frees && !m->out.len && !buf_err(&m->out))
		buf_fini(&m->out);
	for (size_t i = 0; i < m->channel_cnt; i++) {
		struct channel *c = &m->channels[i];

		if (frees && !c->backlog.len)
			buf_fini(&c->backlog);
		total += c->backlog.cap;
		longest = MAX(longest, c->backlog.len);
	}
	wanted = m->is_bulk ? LARGE_LEN : 0;
	total += MAX(m->in.cap, wanted) + MAX(m->out.cap, wanted);
	m->is_tight = m->o.may_buffer && !m->o.may_buffer(m->o.ctx, total);
	m->is_paused =
		longest > BACKLOG_MAX || (m->is_tight && (longest || m->out.len > 2 * SMALL_LEN));
}

/* ---- Input ---- */

static int accept_channel(struct mux *m, uint32_t id)
{
	size_t start;
	int r;

	if (m->o.is_client || id <= m->last_id)
		return -EBADMSG;
	m->last_id = id;
	if (m->end_due_ms)
		return 0;
	r = reserve_channel(m) ?: m->o.on_open(m->o.ctx);
	if (r >= 0) {
		add_channel(m, r);
		return 0;
	}
	if (r == -ENOTCONN) {
		m->end_due_ms = m->now_ms + LINGER_MS;
		return 0;
	}
	start = begin_message(m, MUX_DATA, id);
	socket_put_welcome(&m->out, r, "the gateway cannot open another file for this client");
	end_frame(m, start, WEBSOCKET_BINARY);
	put_empty_message(m, MUX_CLOSE, id);
	return m->out.len > OUTPUT_MAX ? -ENOBUFS : 0;
}

static int take_login(struct mux *m, const struct websocket_piece *p)
{
	struct buf *text = &m->login;
	bool is_accepted;

	if (p->len > MUX_LOGIN_MAX - text->len)
		return -EMSGSIZE;
	buf_put(text, p->data, p->len);
	if (!p->is_last || buf_err(text))
		return buf_err(text);
	is_accepted = text->len && m->o.on_login(m->o.ctx, word_of_buf(text));
	buf_fini(text);
	return is_accepted ? 0 : -EACCES;
}

static int take_message_piece(struct mux *m, struct websocket_piece p)
{
	struct channel *c;
	uint32_t id;
	uint8_t kind;

	for (; p.len && m->prefix_len < PREFIX_LEN; p.len--)
		m->prefix[m->prefix_len++] = *p.data++;
	if (m->prefix_len < PREFIX_LEN)
		return p.is_last ? -EBADMSG : 0;
	if (p.is_last)
		m->prefix_len = 0;
	kind = m->prefix[0];
	id = le32_load(m->prefix + 1);
	if (kind == MUX_LOGIN && !id && !m->o.is_client)
		return take_login(m, &p);
	if (kind == MUX_OPEN && !p.len)
		return p.is_last ? accept_channel(m, id) : 0;
	if (!id || id > m->last_id)
		return -EBADMSG;
	c = find_open_channel(m, id);
	if (kind == MUX_DATA)
		return c && p.len ? deliver(c, p.data, p.len) : 0;
	if (kind != MUX_CLOSE || p.len)
		return -EBADMSG;
	if (c && p.is_last) {
		c->is_closing = true;
		write_backlog(m, c);
	}
	return 0;
}

static int take_input(struct mux *m, size_t len)
{
	struct websocket_piece p;
	size_t pos = 0;
	int r = 0;

	while (!r && !(r = websocket_decode(&m->decoder, m->in.data, len, &pos, &p))) {
		if (p.opcode == WEBSOCKET_BINARY) {
			r = take_message_piece(m, p);
		} else if (p.opcode == WEBSOCKET_CLOSE) {
			r = -ECONNRESET;
		} else if (p.opcode == WEBSOCKET_PING) {
			memcpy(m->pong, p.data, p.len);
			m->pong_len = p.len;
			m->owes_pong = true;
		}
	}
	return r == -EAGAIN ? 0 : r;
}

/* TLS may return one record at a time. Collecting them saves wakeups of a channel's reader. The
 * bytes that *len counts are valid even after a failure. */
static int fill_input(struct mux *m, size_t max, size_t *len)
{
	ssize_t got;

	do {
		got = m->o.receive(m->o.ctx, m->in.data + *len, max - *len);
		*len += (size_t)MAX(got, 0);
	} while (got >= (ssize_t)SMALL_LEN && *len < max);
	m->may_have_input = got != -EAGAIN;
	return got > 0 || got == -EAGAIN || got == -EINTR ? 0 : (int)got ?: -ECONNRESET;
}

static int read_transport(struct mux *m)
{
	int r = 0;

	for (unsigned i = 0; !r && i < READS_MAX && m->may_have_input && !m->is_paused; i++) {
		size_t max = read_len(m), len = 0;

		r = buf_reserve(&m->in, max) ?: fill_input(m, max, &len);
		m->idle_due_ms = m->now_ms + IDLE_MS;
		if (!len)
			break;
		m->received_ms = m->now_ms;
		m->unanswered_len += len;
		m->ping_ms = 0;
		m->is_bulk |= len == max;
		r = take_input(m, len) ?: r;
		account(m);
	}
	return r;
}

/* ---- Steps ---- */

static int keep_alive(struct mux *m)
{
	const int64_t quiet_ms = m->unanswered_len >= SMALL_LEN ? PROGRESS_MS : m->o.silence_ms / 2;

	if (m->now_ms - m->received_ms >= m->o.silence_ms)
		return m->is_paused ? -ENOBUFS : -ETIMEDOUT;
	if (m->now_ms - m->received_ms >= m->o.silence_ms / 3)
		mux_ping(m);
	/* On a slow link, the peer's ping can wait behind its data for longer than its patience. */
	if (!m->out.len && m->now_ms - m->sent_ms >= quiet_ms)
		put_control(m, WEBSOCKET_PONG, "", 0);
	return 0;
}

static int wait_ms(const struct mux *m, int timeout_ms)
{
	int64_t due_ms = m->received_ms + m->o.silence_ms / (m->ping_ms ? 1 : 3), ms;

	if (m->may_have_input && !m->is_paused)
		return 0;
	if (!m->out.len)
		due_ms = MIN(due_ms, m->sent_ms + m->o.silence_ms / 2);
	if (m->idle_due_ms)
		due_ms = MIN(due_ms, m->idle_due_ms);
	if (m->end_due_ms)
		due_ms = MIN(due_ms, m->end_due_ms);
	ms = MAX(due_ms - clock_read_ms(CLOCK_BOOTTIME), 0);
	return (int)(timeout_ms < 0 ? ms : MIN(ms, timeout_ms));
}

static int wait_for_events(struct mux *m, int timeout_ms)
{
	struct pollfd *transport = &m->polls[POLL_TRANSPORT], *channels = &m->polls[POLL_CHANNELS];
	int events = (m->is_paused ? POLLRDHUP : POLLIN) | (m->out.len ? POLLOUT : 0);

	*transport = (struct pollfd){ .fd = m->o.fd, .events = (short)events };
	m->polls[POLL_WAKE] = (struct pollfd){ .fd = m->o.wake_fd, .events = POLLIN };
	for (size_t i = 0; i < m->channel_cnt; i++) {
		const struct channel *c = &m->channels[i];

		events = (has_output_space(m) ? POLLIN : 0) | (c->backlog.len ? POLLOUT : 0);
		channels[i] = (struct pollfd){ .fd = events ? c->fd : -1, .events = (short)events };
	}
	if (poll(m->polls, POLL_CHANNELS + m->channel_cnt, wait_ms(m, timeout_ms)) < 0 &&
	    errno != EINTR)
		return -errno;
	m->now_ms = clock_read_ms(CLOCK_BOOTTIME);
	for (size_t i = 0; i < m->channel_cnt; i++)
		m->channels[i].revents = channels[i].revents;
	if (!(transport->revents & ~POLLOUT))
		return 0;
	m->may_have_input = true;
	return m->is_paused ? -ECONNRESET : 0;
}

int mux_step(struct mux *m, int timeout_ms)
{
	/* After a suspension, the connection ends before a new request is sent on it. */
	int r = wait_for_events(m, timeout_ms) ?: read_transport(m) ?: keep_alive(m);

	if (r)
		return r;
	if (serve_channels(m))
		m->idle_due_ms = m->now_ms + IDLE_MS;
	r = flush(m);
	account(m);
	if (r) {
		/* The peer's last responses may have arrived in the meantime. */
		m->may_have_input = true;
		return read_transport(m) ?: r;
	}
	if (m->end_due_ms && (m->now_ms >= m->end_due_ms || (!m->channel_cnt && !m->out.len)))
		return -ENOTCONN;
	return 0;
}

void mux_drain(struct mux *m)
{
	m->o.wake_fd = -1;
	m->end_due_ms = m->now_ms + DRAIN_MS;
	/* The broker discards an incomplete request, and its SOCKET_GOODBYE covers all dropped
	 * ones. */
	for (size_t i = 0; i < m->channel_cnt; i++) {
		struct channel *c = &m->channels[i];

		/* That client has left, which the broker must not take for a restart. */
		if (c->fd < 0 || c->is_closing)
			continue;
		c->is_broken = true;
		shutdown(c->fd, SHUT_WR);
	}
}

bool mux_was_woken(const struct mux *m)
{
	return m->polls[POLL_WAKE].revents;
}

int mux_open(struct mux *m, int fd)
{
	int r = reserve_channel(m);

	if (r)
		return r;
	/* The numbers start again on the next connection. */
	if (++m->last_id == UINT32_MAX)
		m->end_due_ms = m->now_ms;
	add_channel(m, fd);
	put_empty_message(m, MUX_OPEN, m->last_id);
	return 0;
}

int mux_login(struct mux *m, struct word authorization)
{
	size_t start;

	if (authorization.len > MUX_LOGIN_MAX)
		return -EMSGSIZE;
	start = begin_message(m, MUX_LOGIN, 0);
	buf_put(&m->out, authorization.text, authorization.len);
	end_frame(m, start, WEBSOCKET_BINARY);
	return buf_err(&m->out);
}

void mux_ping(struct mux *m)
{
	if (m->ping_ms)
		return;
	m->ping_ms = clock_read_ms(CLOCK_BOOTTIME);
	put_control(m, WEBSOCKET_PING, "", 0);
}

int64_t mux_unanswered_ms(const struct mux *m)
{
	return m->ping_ms ? clock_read_ms(CLOCK_BOOTTIME) - m->ping_ms : 0;
}

void mux_send_close(struct mux *m, int err)
{
	unsigned status = err == -ECONNRESET ? WEBSOCKET_NORMAL
			  : err == -EBADMSG  ? WEBSOCKET_PROTOCOL_ERROR
			  : err == -EMSGSIZE ? WEBSOCKET_TOO_BIG
			  : err == -EACCES   ? WEBSOCKET_POLICY_VIOLATION
					     : WEBSOCKET_GOING_AWAY;

	m->owes_pong = false;
	put_control(m, WEBSOCKET_CLOSE, (uint8_t[]){ (uint8_t)(status >> 8), (uint8_t)status }, 2);
	flush(m);
}

struct mux *mux_new(const struct mux_options *o)
{
	struct mux *m = calloc(1, sizeof(*m));

	if (!m || reserve_channel(m)) {
		mux_free(m);
		return NULL;
	}
	m->o = *o;
	m->decoder.is_masked = !o->is_client;
	m->decoder.message_max = PREFIX_LEN + MUX_DATA_MAX;
	m->may_have_input = true;
	m->now_ms = m->received_ms = m->sent_ms = clock_read_ms(CLOCK_BOOTTIME);
	setsockopt(o->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	return m;
}

void mux_free(struct mux *m)
{
	if (!m)
		return;
	for (size_t i = 0; i < m->channel_cnt; i++) {
		write_backlog(m, &m->channels[i]);
		close_channel(m, &m->channels[i]);
	}
	buf_fini(&m->in);
	buf_fini(&m->out);
	buf_fini(&m->login);
	free(m->channels);
	free(m->polls);
	free(m);
}
