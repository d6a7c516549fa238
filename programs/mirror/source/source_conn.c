/* The source's brokers, the connections to them, and the framing of requests; see source_impl.h. */
#include "programs/mirror/source/source_impl.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define NEVER INT16_MAX
/* A Fetch response may exceed its max_bytes by one batch, and by the fields of its partitions. */
#define RESPONSE_MAX (FETCH_BYTES_MAX + WIRE_PRODUCED_MAX + 16 * MIB)
#define HANDSHAKE_RESPONSE_MAX (1U * MIB)
#define CONNECT_TIMEOUT_MS 10000LL
/* An unused connection is tested after this time, or closed if its lane has no pulls. */
#define IDLE_MS 5000
/* While no broker is usable, the next address is tried if the others take this long. */
#define DIAL_GAP_MS 250
/* The longest pauses after a failed handshake. A failed login costs the source more. */
#define RETRY_MAX_MS 1000
#define LOGIN_RETRY_MAX_MS 2000

const struct request_type source_requests[REQUEST_CNT] = {
	[REQUEST_VERSIONS] = { "ApiVersions", API_VERSIONS, 0, 3, 3, "0.10" },
	[REQUEST_MECHANISM] = { "SaslHandshake", API_SASL_HANDSHAKE, 1, 1, NEVER, "1.0" },
	[REQUEST_LOGIN] = { "SaslAuthenticate", API_SASL_AUTHENTICATE, 0, 1, 2, "1.0" },
	[REQUEST_METADATA] = { "Metadata", API_METADATA, 7, 12, 9, "2.1" },
	[REQUEST_FETCH] = { "Fetch", API_FETCH, 10, 13, 12, "2.1" },
	[REQUEST_OFFSETS] = { "ListOffsets", API_LIST_OFFSETS, 4, 7, 6, "2.1" },
	[REQUEST_EPOCHS] = { "OffsetForLeaderEpoch", API_OFFSET_FOR_LEADER_EPOCH, 2, 4, 4, "2.1" },
	[REQUEST_CONFIGS] = { "DescribeConfigs", API_DESCRIBE_CONFIGS, 1, 4, 4, "1.1" },
	[REQUEST_GROUPS] = { "ListGroups", API_LIST_GROUPS, 1, 5, 3, "0.11" },
	[REQUEST_COORDINATORS] = { "FindCoordinator", API_FIND_COORDINATOR, 1, 4, 3, "0.11" },
	[REQUEST_COMMITS] = { "OffsetFetch", API_OFFSET_FETCH, 7, 8, 6, "2.5" },
	[REQUEST_SHARE_OFFSETS] = { "DescribeShareGroupOffsets", API_DESCRIBE_SHARE_GROUP_OFFSETS,
				    0, 1, 0, "4.1" },
	[REQUEST_ACLS] = { "DescribeAcls", API_DESCRIBE_ACLS, 1, 3, 2, "2.0" },
	[REQUEST_PEER] = { "MirrorPeer", API_MIRROR_PEER, 0, 0, NEVER, "" },
};

/* ---- Closing ---- */

static void fail_request(struct source *s, const struct pending *p, const char *why)
{
	if (p->owner == OWNER_LOOKUP)
		source_pulls_on_failure(s, why);
	else if (p->owner == OWNER_QUERY)
		source_query_on_failure(s, p->errand, why);
}

static struct pending take_pending(struct source_conn *c)
{
	const struct pending p = c->pending[c->pending_idx];

	PRE(c->pending_cnt);
	c->pending_idx = (c->pending_idx + 1) % PIPELINE_MAX;
	c->pending_cnt--;
	return p;
}

static void end_conn(struct source *s, struct source_conn *c, const char *why)
{
	struct source_node *n = c->node;
	int64_t pause_ms = source_backoff_ms(1, RETRY_MAX_MS);

	if (c->was_ready) {
		s->ready_cnt--;
	} else {
		bool is_login = c->state == CONN_SECRET || c->state == CONN_LOGIN;

		n->failed_serial = ++s->fail_serial;
		n->failed_state = c->state;
		sentence_refuse(n->failure, "%s", why);
		pause_ms = source_backoff_ms(++n->fail_cnt,
					     is_login ? LOGIN_RETRY_MAX_MS : RETRY_MAX_MS);
	}
	n->retry_ms = s->now_ms + pause_ms;
	s->due_ms = s->now_ms;
	c->state = CONN_CLOSED;
	c->was_ready = false;
	buf_fini(&c->frame);
	sasl_fini(&c->sasl);
	while (c->pending_cnt) {
		const struct pending p = take_pending(c);

		fail_request(s, &p, why);
	}
	if (c->lane)
		source_lane_on_failure(s, c->lane, why);
}

static void describe(const struct source_conn *c, const char *phrase, char ret[SENTENCE_MAX])
{
	const struct source_node *n = c->node;
	bool is_v6 = strchr(n->host, ':');
	char who[48] = "the source";

	if (n->id >= 0)
		snprintf(who, sizeof(who), "the source's broker %d", n->id);
	sentence_refuse(ret, "%s at %s%.80s%s:%u: %s%s", who, is_v6 ? "[" : "", n->host,
			is_v6 ? "]" : "", n->port, phrase,
			c->state != CONN_CONNECTING || strstr(phrase, "; ") ? ""
			: n->id < 0 ? "; check bootstrap.servers"
				    : "; check that broker and its advertised.listeners");
}

void source_conn_fail(struct source *s, struct source_conn *c, const char *fmt, ...)
{
	char phrase[SENTENCE_MAX], why[SENTENCE_MAX];
	va_list ap;

	if (c->state == CONN_CLOSED)
		return;
	va_start(ap, fmt);
	vsnprintf(phrase, sizeof(phrase), fmt, ap);
	va_end(ap);
	describe(c, phrase, why);
	source_act(s, &(struct source_action){ .type = SOURCE_CLOSE, .id = c->id });
	end_conn(s, c, why);
}

/* ---- Brokers ---- */

struct source_node *source_node_find(const struct source *s, int32_t id)
{
	for (unsigned i = 0; id >= 0 && i < s->node_cnt; i++)
		if (s->nodes[i]->id == id)
			return s->nodes[i];
	return NULL;
}

static bool is_unused(const struct source_node *n)
{
	for (const struct source_conn *c = n->conns; c < n->conns + CONN_CNT; c++)
		if (c->state != CONN_CLOSED || (c->lane && !source_lane_is_empty(c->lane)))
			return false;
	return !n->is_listed;
}

static struct source_node *add_node(struct source *s)
{
	struct source_node *n;

	for (unsigned i = 0; s->node_cnt == NODE_MAX && i < NODE_MAX; i++)
		if (is_unused(s->nodes[i]))
			return s->nodes[i];
	n = s->node_cnt < NODE_MAX ? source_alloc(s, sizeof(*n)) : NULL;
	if (!n)
		return NULL;
	n->idx = s->node_cnt;
	for (unsigned i = 0; i < CONN_CNT; i++)
		n->conns[i].node = n;
	for (unsigned i = 0; i < LANE_CNT; i++)
		source_lane_init(&n->lanes[i], &n->conns[1 + i]);
	return s->nodes[s->node_cnt++] = n;
}

struct source_node *source_node_put(struct source *s, const struct layout_broker *b)
{
	struct source_node *n = source_node_find(s, b->id) ?: add_node(s);

	PRE(b->host.len <= LAYOUT_HOST_MAX);
	if (!n)
		return NULL;
	n->id = b->id;
	n->is_listed = true;
	if (word_is(b->host, n->host) && b->port == n->port)
		return n;
	for (struct source_conn *c = n->conns; c < n->conns + CONN_CNT; c++)
		source_conn_fail(s, c, "the broker has moved to another address");
	snprintf(n->host, sizeof(n->host), "%.*s", (int)b->host.len, b->host.text);
	n->port = (uint16_t)b->port;
	n->failed_serial = n->fail_cnt = 0;
	return n;
}

bool source_nodes_read(struct source *s, struct call *q, struct layout *ret)
{
	int r = layout_get(q, ret);
	const struct layout_broker *v = (const struct layout_broker *)ret->brokers.data;

	if (r) {
		s->err = r == -ENOMEM ? r : s->err;
		q->in.err = r;
		return false;
	}
	for (unsigned i = 0; i < s->node_cnt; i++)
		s->nodes[i]->is_listed = s->nodes[i]->id < 0;
	for (size_t i = 0; i < ret->brokers.len / sizeof(*v); i++)
		source_node_put(s, &v[i]);
	return true;
}

const char *source_nodes_failure(const struct source *s, uint64_t since)
{
	const struct source_node *furthest = NULL;

	if (*s->invalid || s->ready_cnt)
		return *s->invalid ? s->invalid : NULL;
	for (unsigned i = 0; i < s->node_cnt; i++) {
		const struct source_node *n = s->nodes[i];

		if (!n->is_listed)
			continue;
		if (n->failed_serial <= since)
			return NULL;
		if (!furthest || n->failed_state > furthest->failed_state)
			furthest = n;
	}
	return furthest ? furthest->failure : NULL;
}

void source_nodes_fini(struct source *s)
{
	for (unsigned i = 0; i < s->node_cnt; i++) {
		struct source_node *n = s->nodes[i];

		for (struct source_conn *c = n->conns; c < n->conns + CONN_CNT; c++) {
			while (c->pending_cnt)
				free(take_pending(c).errand);
			buf_fini(&c->frame);
			sasl_fini(&c->sasl);
			if (c->lane)
				source_lane_fini(c->lane);
		}
		free(n);
	}
}

/* ---- Sending ---- */

static bool can_send(struct source *s, struct source_conn *c)
{
	if (c->state == CONN_READY && s->now_ms >= c->renew_ms && !c->pending_cnt)
		source_login_renew(s, c);
	return c->state == CONN_READY && s->now_ms < c->renew_ms && c->pending_cnt < PIPELINE_MAX;
}

bool source_conn_prepare(struct source *s, struct source_conn *c)
{
	struct source_node *n = c->node;
	unsigned idx = n->idx * CONN_CNT + (unsigned)(c - n->conns);

	if (c->state != CONN_CLOSED || !source_is_due(s, n->retry_ms))
		return can_send(s, c);
	*c = (struct source_conn){ .node = n,
				   .lane = c->lane,
				   .id = ++s->conn_serial * SOURCE_CONN_MAX + idx,
				   .state = CONN_CONNECTING,
				   .active_ms = s->now_ms,
				   .renew_ms = INT64_MAX,
				   .rtt_ms = INT32_MAX };
	source_act(s, &(struct source_action){ SOURCE_CONNECT, c->id, n->port, word_of(n->host) });
	s->due_ms = s->now_ms;
	return false;
}

void source_conn_on_ready(struct source *s, struct source_conn *c)
{
	s->ready_cnt += !c->was_ready;
	c->state = CONN_READY;
	c->was_ready = true;
	c->node->failed_serial = c->node->fail_cnt = 0;
}

struct source_conn *source_conn_any(struct source *s)
{
	for (unsigned i = 0; i < s->node_cnt; i++) {
		struct source_conn *c = s->nodes[(s->preferred_idx + i) % s->node_cnt]->conns;

		if (can_send(s, c))
			return c;
	}
	return NULL;
}

void source_nodes_rotate(struct source *s)
{
	for (unsigned i = 0; i < s->node_cnt; i++) {
		struct source_node *n;

		s->preferred_idx = (s->preferred_idx + 1) % s->node_cnt;
		n = s->nodes[s->preferred_idx];
		if (n->is_listed && n->id >= 0) {
			source_conn_prepare(s, n->conns);
			return;
		}
	}
}

static struct call call_of(enum request_kind kind, int16_t version)
{
	return (struct call){ .key = source_requests[kind].key,
			      .version = version,
			      .is_flexible = version >= source_requests[kind].flexible };
}

struct call source_conn_begin(struct source *s, struct source_conn *c, enum request_kind kind)
{
	struct call q, head = { .out = &s->request };

	s->version = c->versions[kind];
	PRE(s->version >= 0 && c->pending_cnt < PIPELINE_MAX);
	if (kind == REQUEST_FETCH && !c->lane->has_ids)
		s->version = (int16_t)MIN(s->version, FETCH_IDS_SINCE - 1);
	q = call_of(kind, s->version);
	q.out = &s->request;
	s->correlation_id = s->correlation_id % INT32_MAX + 1;
	buf_reset(q.out);
	out_i32(&head, 0);
	out_i16(&head, q.key);
	out_i16(&head, q.version);
	out_i32(&head, s->correlation_id);
	out_text(&head, s->settings.text[LINK_CLIENT_ID]);
	out_tags(&q);
	return q;
}

void source_conn_send(struct source *s, struct source_conn *c, struct pending p)
{
	struct buf *b = &s->request;

	buf_set_le32(b, 0, htobe32((uint32_t)(b->len - 4)));
	if (source_check(s, b))
		source_act(s, &(struct source_action){ .type = SOURCE_SEND,
						       .id = c->id,
						       .data = { (const char *)b->data, b->len } });
	if (!c->pending_cnt)
		c->active_ms = s->now_ms;
	p.version = s->version;
	p.correlation_id = s->correlation_id;
	c->pending[(c->pending_idx + c->pending_cnt++) % PIPELINE_MAX] = p;
	s->due_ms = MIN(s->due_ms, c->active_ms + source_timeout_ms(s));
}

/* ---- Timers ---- */

static void step_conn(struct source *s, struct source_conn *c)
{
	int64_t timeout_ms = source_timeout_ms(s);

	if (c->state == CONN_CLOSED)
		return;
	if (c->state == CONN_CONNECTING)
		timeout_ms = MIN(timeout_ms, CONNECT_TIMEOUT_MS);
	if (c->state != CONN_READY || c->pending_cnt) {
		if (source_is_due(s, c->active_ms + timeout_ms + c->grace_ms))
			source_conn_fail(s, c, "no response%s for %lld ms%s",
					 c->state == CONN_SECRET ? " from the token endpoint" : "",
					 (long long)timeout_ms,
					 c->state == CONN_VERSIONS
						 ? "; check the port and security.protocol"
						 : "");
		return;
	}
	if (!source_is_due(s, c->active_ms + IDLE_MS))
		return;
	if (c->lane ? source_lane_is_empty(c->lane) : !c->node->is_listed)
		source_conn_fail(s, c, "the connection is unused");
	else if (can_send(s, c))
		source_login_identify(s, c);
}

/* Keeps one connection to any broker, for metadata and for the pulse. */
static void dial(struct source *s)
{
	bool is_dialing = false;

	for (unsigned i = 0; i < s->node_cnt; i++) {
		if (s->nodes[i]->conns->was_ready)
			return;
		is_dialing = is_dialing || s->nodes[i]->conns->state != CONN_CLOSED;
	}
	if (is_dialing && !source_is_due(s, s->dial_ms + DIAL_GAP_MS))
		return;
	for (unsigned i = 0; i < s->node_cnt; i++) {
		struct source_node *n = s->nodes[(s->dial_idx + i) % s->node_cnt];

		if (n->is_listed && n->conns->state == CONN_CLOSED &&
		    source_is_due(s, n->retry_ms)) {
			source_conn_prepare(s, n->conns);
			s->dial_idx = n->idx + 1;
			s->dial_ms = s->now_ms;
			return;
		}
	}
}

void source_nodes_step(struct source *s)
{
	for (unsigned i = 0; i < s->node_cnt; i++) {
		struct source_node *n = s->nodes[i];

		for (struct source_conn *c = n->conns; c < n->conns + CONN_CNT; c++) {
			if (c->lane)
				source_lane_step(s, c->lane);
			step_conn(s, c);
		}
	}
	dial(s);
}

/* ---- Events ---- */

static struct source_conn *find_conn(struct source *s, uint64_t id)
{
	unsigned idx = id % SOURCE_CONN_MAX;
	struct source_conn *c;

	if (s->err || idx / CONN_CNT >= s->node_cnt)
		return NULL;
	c = &s->nodes[idx / CONN_CNT]->conns[idx % CONN_CNT];
	return c->id == id && c->state != CONN_CLOSED ? c : NULL;
}

static struct source_conn *on_event(struct source *s, int64_t now_ms, uint64_t id)
{
	s->due_ms = s->now_ms = now_ms;
	return find_conn(s, id);
}

void source_on_connected(struct source *s, int64_t now_ms, uint64_t id)
{
	struct source_conn *c = on_event(s, now_ms, id);

	if (c && c->state == CONN_CONNECTING)
		source_login_begin(s, c);
}

void source_on_closed(struct source *s, int64_t now_ms, uint64_t id, const char *why)
{
	struct source_conn *c = on_event(s, now_ms, id);
	char text[SENTENCE_MAX];

	if (!c)
		return;
	describe(c, why ? why : source_login_hint(s, c), text);
	end_conn(s, c, text);
}

void source_on_secret(struct source *s, int64_t now_ms, uint64_t id, struct word secret,
		      const uint8_t random[SOURCE_RANDOM_LEN])
{
	struct source_conn *c = on_event(s, now_ms, id);

	if (c && c->state == CONN_SECRET)
		source_login_on_secret(s, c, secret, random);
}

/* ---- Receiving ---- */

void *source_room(struct source *s, uint64_t id, size_t *ret_len)
{
	struct source_conn *c = find_conn(s, id);

	if (!c)
		return NULL;
	*ret_len = c->frame.cap ? c->frame.cap - c->frame.len : sizeof(c->prefix) - c->prefix_len;
	return c->frame.cap ? c->frame.data + c->frame.len : c->prefix + c->prefix_len;
}

static void begin_frame(struct source *s, struct source_conn *c)
{
	static const uint8_t tls_alert[] = { 0x15, 0x03 };
	size_t len = be32toh(le32_load(c->prefix));
	size_t max = c->state == CONN_READY ? RESPONSE_MAX : HANDSHAKE_RESPONSE_MAX;

	c->prefix_len = 0;
	c->is_cut = len > max && c->pending_cnt && c->pending[c->pending_idx].kind == REQUEST_FETCH;
	len = c->is_cut ? FETCH_BYTES_MAX : len;
	if (c->pending_cnt && len >= 4 && len <= max) {
		c->frame.data = malloc(len);
		c->frame.cap = c->frame.data ? len : 0;
		s->err = c->frame.data ? s->err : -ENOMEM;
	} else if (c->state != CONN_VERSIONS) {
		source_conn_fail(s, c, "it sent an unexpected response of %zu bytes", len);
	} else if (!memcmp(c->prefix, tls_alert, sizeof(tls_alert))) {
		source_conn_fail(s, c, "it expects TLS; set security.protocol to SSL or SASL_SSL");
	} else {
		source_conn_fail(s, c,
				 "it does not speak Kafka's protocol; check the port in "
				 "bootstrap.servers");
	}
}

static void route(struct source *s, struct source_conn *c, const struct pending *p, struct call *q,
		  struct buf *frame)
{
	switch (p->owner) {
	case OWNER_LOGIN:
		source_login_on_response(s, c, q);
		break;
	case OWNER_LOOKUP:
		source_pulls_on_metadata(s, q);
		break;
	case OWNER_LANE:
		if (p->kind == REQUEST_FETCH)
			source_fetch_on_response(s, c->lane, q, frame, c->is_cut);
		else
			source_lane_on_checked(s, c->lane, q);
		break;
	case OWNER_QUERY:
		source_query_on_response(s, p->errand, q);
		break;
	}
}

static void end_frame(struct source *s, struct source_conn *c)
{
	const struct pending p = take_pending(c);
	struct call q = call_of(p.kind, p.version);
	char phrase[SENTENCE_MAX], why[SENTENCE_MAX];
	struct buf frame = c->frame;

	buf_init(&c->frame);
	c->grace_ms = 0;
	cur_init(&q.in, frame.data, frame.len);
	if (in_i32(&q) != p.correlation_id)
		q.in.err = -EBADMSG;
	if (p.kind != REQUEST_VERSIONS)
		in_tags(&q);
	if (!q.in.err)
		route(s, c, &p, &q, &frame);
	buf_fini(&frame);
	if (!q.in.err)
		return;
	sentence_refuse(phrase, "its %s response is %s%s", source_requests[p.kind].name,
			c->is_cut ? "too large" : "malformed",
			p.kind == REQUEST_VERSIONS ? "; check the port in bootstrap.servers" : "");
	describe(c, phrase, why);
	fail_request(s, &p, why);
	source_conn_fail(s, c, "%s", phrase);
}

void source_on_received(struct source *s, int64_t now_ms, uint64_t id, size_t len)
{
	struct source_conn *c = on_event(s, now_ms, id);

	if (!c)
		return;
	if (c->frame.cap) {
		PRE(len <= c->frame.cap - c->frame.len);
		c->frame.len += len;
	} else {
		PRE(len <= sizeof(c->prefix) - c->prefix_len);
		if (!c->prefix_len && c->pending_cnt == 1)
			c->rtt_ms = MIN(c->rtt_ms, now_ms - c->active_ms);
		c->prefix_len += len;
	}
	c->active_ms = now_ms;
	if (c->prefix_len == sizeof(c->prefix))
		begin_frame(s, c);
	else if (c->frame.cap && c->frame.len == c->frame.cap)
		end_frame(s, c);
}
