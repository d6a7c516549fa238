/*
 * The group coordinator's side of a transaction's offsets (hold_message.h).
 *
 * A *hold* is a validated set of offsets whose transaction has not ended. It is a record in the
 * group's partition, so it survives a failover, and only the transaction coordinator can end it.
 *
 *   key    u8 version (1), u8 type (13), 16 group id, u64 token
 *   value  u8 version (1), u8 1 if it blocks all reads of offsets, u32 count, entries,
 *          and optionally u64 pending_offsets.member, which older releases ignore
 *
 * A successful response waits until a record of this leader is synced on all in-sync replicas, so a
 * deposed coordinator confirms nothing.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "daemon/coordinators/groups/offsets/hold_message.h"

#include <errno.h>
#include <stdlib.h>

#define RECORD_VERSION 1
#define KEY_TYPE (GROUP_KEY_OTHER | 5U)
#define KEY_LEN 26U
/* How often a request that waits for a log is run again. */
#define POLL_MS 2
/* The shortest and longest interval between two questions about a hold. */
#define ASK_MIN_MS 20
#define ASK_MAX_MS 250

struct coord_hold {
	struct list link; /* in c->holds */
	struct coord_group *g;
	uint64_t token;
	int64_t instance;
	bool blocks, is_orphaned;
	struct pending_offsets offsets;
	int64_t ask_ms;
	unsigned ask_cnt;
};

struct hold_request {
	struct list link; /* in c->hold_requests */
	struct coord_group *g;
	uint32_t node;
	struct buf bytes;
	struct hold_message m; /* borrows from `bytes` */
	struct read_ctx read;
	int64_t since_ms;
	int64_t end; /* once it has run: the end of the group's log; before that 0 */
};

/* ---- Holds ---- */

static struct coord_hold *find_hold(const struct coordinator *c, uint64_t token)
{
	LIST_FOREACH(pos, &c->holds)
		if (LIST_ENTRY(pos, struct coord_hold, link)->token == token)
			return LIST_ENTRY(pos, struct coord_hold, link);
	return NULL;
}

/* Accepts NULL. */
static void hold_free(struct coordinator *c, struct coord_hold *h)
{
	if (!h)
		return;
	if (h->blocks)
		coordinator_hold_offsets(c, &h->g->be, false);
	coordinator_settle_offsets(c, &h->offsets);
	list_remove(&h->link);
	buf_fini(&h->offsets.entries);
	free(h);
}

static void on_orphaned(struct pending_offsets *p)
{
	CONTAINER_OF(p, struct coord_hold, offsets)->is_orphaned = true;
}

static uint64_t member_after(struct cursor entries, uint32_t cnt)
{
	struct kafka_commit unused;
	uint32_t partition;

	while (cnt && coord_decode_offset(&entries, &partition, &unused))
		cnt--;
	return !cnt && cur_left(&entries) == sizeof(uint64_t) ? cur_get_le64(&entries) : 0;
}

/* Puts the hold in that record value into effect. */
static int hold_new(struct coordinator *c, struct coord_group *g, uint64_t token, int64_t instance,
		    struct cursor *value, struct coord_hold **ret)
{
	uint8_t version = cur_get_u8(value), blocks = cur_get_u8(value);
	uint32_t cnt = cur_get_le32(value);
	size_t len = cur_left(value);
	struct coord_hold *h;

	if (value->err || version != RECORD_VERSION)
		return value->err ? -EBADMSG : -EPROTONOSUPPORT;
	h = malloc(sizeof(*h));
	if (!h)
		return -ENOMEM;
	*h = (struct coord_hold){ .g = g,
				  .token = token,
				  .instance = instance,
				  .blocks = blocks,
				  .ask_ms = host_round_ms(c->host) + ASK_MIN_MS };
	h->offsets.on_orphaned = on_orphaned;
	h->offsets.member = member_after(*value, cnt);
	len -= h->offsets.member ? sizeof(uint64_t) : 0;
	list_init(&h->offsets.link);
	list_put(&c->holds, &h->link);
	if (blocks)
		coordinator_hold_offsets(c, &g->be, true);
	else
		coordinator_announce_offsets(&g->be, &h->offsets);
	coordinator_add_offsets(&g->be, &h->offsets, cur_get(value, len), len, cnt);
	if (buf_err(&h->offsets.entries)) {
		hold_free(c, h);
		return -ENOMEM;
	}
	*ret = h;
	return 0;
}

/* A NULL value writes a tombstone. */
static int write_hold(struct coordinator *c, struct coord_group *g, uint64_t token,
		      const struct buf *value)
{
	uint8_t key[KEY_LEN] = { RECORD_VERSION, KEY_TYPE };
	struct record rec = { .key = key,
			      .key_len = KEY_LEN,
			      .value = value ? value->data : NULL,
			      .value_len = value ? (uint32_t)value->len : RECORD_NULL,
			      .timestamp_ms = c->host->now_ms,
			      .offset = -1 };

	// NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): every hold has a group.
	memcpy(key + 2, g->be.id, 16);
	le64_store(key + 18, token);
	return coord_append(c, g, &rec, 1);
}

bool coord_is_hold(const struct record *rec)
{
	const uint8_t *key = rec->key;

	return rec->key_len == KEY_LEN && key[0] == RECORD_VERSION && key[1] == KEY_TYPE;
}

int coord_load_hold(struct coordinator *c, const struct record *rec)
{
	const uint8_t *key = rec->key;
	struct be_group *g = coordinator_group_by_id(c, key + 2);
	uint64_t token = le64_load(key + 18);
	struct coord_hold *h;
	struct cursor value;

	hold_free(c, find_hold(c, token));
	if (!g || rec->value_len == RECORD_NULL || !c->host->cluster)
		return 0;
	cur_init(&value, rec->value, rec->value_len);
	return hold_new(c, coord_group_of(g), token, rec->offset, &value, &h);
}

/* ---- Requests ---- */

static void request_free(struct hold_request *q)
{
	list_remove(&q->link);
	buf_fini(&q->bytes);
	free(q);
}

void coord_forget_holds(struct coordinator *c, struct coord_group *g, bool is_deleted)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->hold_requests)
		if (LIST_ENTRY(pos, struct hold_request, link)->g == g)
			request_free(LIST_ENTRY(pos, struct hold_request, link));
	LIST_FOREACH_SAFE(pos, tmp, &c->holds) {
		struct coord_hold *h = LIST_ENTRY(pos, struct coord_hold, link);
		int r = h->g == g && is_deleted ? write_hold(c, g, h->token, NULL) : 0;

		if (r)
			LOG_AT(LOG_WARN, g->be.name, r, "cannot remove a transaction's offsets");
		if (h->g == g)
			hold_free(c, h);
	}
}

void coord_free_holds(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->hold_requests)
		request_free(LIST_ENTRY(pos, struct hold_request, link));
	LIST_FOREACH_SAFE(pos, tmp, &c->holds) {
		struct coord_hold *h = LIST_ENTRY(pos, struct coord_hold, link);

		/* Waiting requests must not be resumed at shutdown. */
		h->blocks = false;
		list_remove(&h->offsets.link);
		hold_free(c, h);
	}
}

/* Checks the request, and appends its offsets to `entries`. Sets q->m.cnt. */
static int validate(struct coordinator *c, struct hold_request *q, struct buf *entries,
		    struct be_why *why)
{
	struct hold_message *m = &q->m;
	struct be_group *g = &q->g->be;

	if (m->op != HOLD_ENTRIES)
		return coordinator_check_offsets(&q->read, c, g, m->data.text, m->data.len, entries,
						 &m->cnt, why);
	/* Without the label, Kafka clients only see another name or type in listings. */
	if (m->flags & HOLD_SETS_LABEL)
		(void)!coordinator_set_label(c, g, &(struct group_label){ .id = m->label });
	coordinator_order_offsets(c, g, m->data.text, m->data.len, entries);
	if (m->flags & HOLD_IS_MEMBER && sender_member(m->words))
		buf_put_le64(entries, sender_member(m->words));
	return coordinator_check_member(c, g, m->words, m->flags & HOLD_IS_MEMBER, m->data);
}

static int add_hold(struct coordinator *c, struct hold_request *q, struct buf *value)
{
	struct coord_hold *h;
	struct cursor in;
	int r = buf_err(value);

	if (r)
		return r;
	le32_store(value->data + 2, q->m.cnt);
	cur_init(&in, value->data, value->len);
	r = hold_new(c, q->g, q->m.token, -1, &in, &h);
	if (r)
		return r;
	r = write_hold(c, q->g, q->m.token, value);
	if (r)
		hold_free(c, h);
	else
		q->m.instance = h->instance = part_written(q->g->home) - 1;
	return r;
}

static int prepare(struct coordinator *c, struct hold_request *q, struct be_why *why)
{
	const struct coord_hold *h = find_hold(c, q->m.token);
	struct buf value = { 0 };
	int r;

	if (h) {
		q->m.instance = h->instance;
		q->m.cnt = h->offsets.cnt;
		return 0;
	}
	buf_put_u8(&value, RECORD_VERSION);
	buf_put_u8(&value, q->m.op == HOLD_LINES);
	buf_put_le32(&value, 0);
	r = validate(c, q, &value, why);
	if (!r && q->m.op != HOLD_CHECK)
		r = add_hold(c, q, &value);
	buf_fini(&value);
	return r;
}

/* A delayed request can create a hold again after its commit. That hold has another instance, so a
 * delayed commit does not apply the old offsets a second time. */
static int end_hold(struct coordinator *c, const struct hold_request *q)
{
	struct coord_hold *h = find_hold(c, q->m.token);
	struct be_partition *home;
	struct cursor entries;
	int r = 0;

	if (h && q->m.op == HOLD_COMMIT && h->instance == q->m.instance) {
		cur_init(&entries, h->offsets.entries.data, h->offsets.entries.len);
		r = coordinator_put_offsets(c, q->g->be.id, &entries, h->offsets.cnt, INT64_MAX,
					    NULL, &home);
	}
	if (!r && (h || q->m.op == HOLD_COMMIT))
		r = write_hold(c, q->g, q->m.token, NULL);
	if (!r)
		hold_free(c, h);
	return r;
}

static int run(struct coordinator *c, struct hold_request *q, struct be_why *why)
{
	WORK_ON_GROUP(q->g);
	struct be_partition *home;
	int r = coord_home(c, q->g, &home);

	if (!r)
		r = q->m.op >= HOLD_COMMIT ? end_hold(c, q) : prepare(c, q, why);
	if (!r && q->m.op != HOLD_CHECK && q->m.op != HOLD_ABORT)
		q->end = part_written(home);
	if (r != -EALREADY)
		return r;
	/* The offsets refer to records that are not visible here yet. */
	q->read.since = parts_round(c->host->parts);
	return host_round_ms(c->host) - q->since_ms <
			       c->host->options->config.request_timeout_ms / 2
		       ? -EAGAIN
		       : -EINVAL;
}

static void respond(struct coordinator *c, const struct hold_request *q, int err,
		    const struct be_why *why)
{
	struct hold_message m = { .op = q->m.op == HOLD_COMMIT ? HOLD_COMMITTED : HOLD_RESULT,
				  .token = q->m.token,
				  .instance = q->m.instance,
				  .err = err,
				  .cnt = q->m.cnt,
				  .data = word_of(why->text) };

	/* Without a response, the sender tries again. */
	if (q->m.op != HOLD_ABORT && err != -EHOSTUNREACH && !(err && q->m.op == HOLD_COMMIT))
		hold_message_send(c->host, q->node, &m);
}

static void advance(struct coordinator *c, struct hold_request *q)
{
	struct be_why why = { 0 };
	int r = q->end ? 0 : run(c, q, &why);

	if (r == -EAGAIN &&
	    host_round_ms(c->host) - q->since_ms < c->host->options->config.request_timeout_ms) {
		timers_wake_at(&c->host->timers, host_round_ms(c->host) + POLL_MS);
		return;
	}
	if (q->end && !part_sync_copies(q->g->home, q->end))
		return;
	respond(c, q, r == -EAGAIN ? -EHOSTUNREACH : r, &why);
	request_free(q);
}

void coordinator_on_hold(struct coordinator *c, uint32_t node, const struct hold_message *m)
{
	struct be_group *g = coordinator_group_by_id(c, m->group_id);
	struct hold_request *q;

	if (!g || coord_is_away(c, coord_group_of(g)))
		return;
	LIST_FOREACH(pos, &c->hold_requests) {
		q = LIST_ENTRY(pos, struct hold_request, link);
		if (q->m.token == m->token && q->m.op == m->op && q->node == node)
			return;
	}
	q = malloc(sizeof(*q));
	if (!q)
		return;
	*q = (struct hold_request){ .g = coord_group_of(g),
				    .node = node,
				    .read = { .may_block = true,
					      .since = parts_round(c->host->parts) },
				    .since_ms = host_round_ms(c->host) };
	list_put(&c->hold_requests, &q->link);
	hold_message_encode(m, &q->bytes);
	if (buf_err(&q->bytes) || hold_message_decode(q->bytes.data, q->bytes.len, &q->m))
		request_free(q);
	host_wake(c->host);
}

void coordinator_step_holds(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->hold_requests)
		advance(c, LIST_ENTRY(pos, struct hold_request, link));
	LIST_FOREACH_ENTRY(struct coord_hold, h, &c->holds, link) {
		struct hold_message ask = { .op = HOLD_ASK,
					    .flags = h->is_orphaned ? HOLD_IS_ORPHANED : 0,
					    .token = h->token };

		if (host_round_ms(c->host) >= h->ask_ms) {
			h->ask_ms = host_round_ms(c->host) +
				    backoff_nth_ms(++h->ask_cnt, ASK_MIN_MS, ASK_MAX_MS);
			memcpy(ask.group_id, h->g->be.id, 16);
			hold_message_send(
				c->host,
				be_group_node(c->host, hold_shard(h->token) % c->shard_cnt, false),
				&ask);
		}
		timers_wake_at(&c->host->timers, h->ask_ms);
	}
}
