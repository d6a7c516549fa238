/*
 * The transaction coordinator's side of holds (daemon/coordinators/groups/offsets/hold_message.h).
 *
 *   ASKING --> HELD --> COMMITTING --> OVER
 *      +---------+---- an error -------^
 *
 * A token is *live* while its hold is in all->holds, and never becomes live again. An abort sends
 * nothing: the hold is freed, and the group's coordinator learns of that when it asks.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The shortest and longest delay before a request is sent again. */
#define RESEND_MIN_MS 50
#define RESEND_MAX_MS 1000
/* How often to look for a group's coordinator. */
#define POLL_MS 20

/* An answer to HOLD_ASK. It waits until the end of the transaction is durable. */
struct txn_abort {
	struct list link;
	uint32_t node;
	int64_t end;
	struct hold_message m;
};

/* ---- Holds ---- */

static struct txn_hold *hold_new(struct transactions *all, const uint8_t group_id[16])
{
	struct txn_hold *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	memcpy(h->group_id, group_id, 16);
	h->since_ms = host_round_ms(all->host);
	list_init(&h->of_owner);
	list_put(&all->holds, &h->link);
	return h;
}

void txn_hold_free(struct txn_hold *h)
{
	if (!h)
		return;
	list_remove(&h->link);
	list_remove(&h->of_owner);
	buf_fini(&h->request);
	free(h);
}

int txn_hold_begin(struct transactions *all, const char *name, const struct be_group *g,
		   struct hold_message *m, struct completion *token, struct txn_hold **ret)
{
	struct be_partition *home;
	struct txn_hold *h;
	uint32_t shard;
	int r = txn_home(all, &home);

	if (r)
		return r;
	h = hold_new(all, g->id);
	if (!h)
		return -ENOMEM;
	/* Before the spread, this broker also leads the partition of the id's future shard. */
	shard = txn_final_shard(all->host, name);
	h->token = m->token = hold_token(part_epoch(home->topic->parts[shard]), shard,
					 ++all->shards->hold_serial);
	h->waiter = token;
	memcpy(m->group_id, g->id, 16);
	hold_message_encode(m, &h->request);
	if (buf_err(&h->request)) {
		txn_hold_free(h);
		return -ENOMEM;
	}
	host_wake(all->host);
	*ret = h;
	return 0;
}

int txn_hold_result(const struct txn_hold *h, struct be_why *why)
{
	if (h->err)
		*why = h->why;
	return h->state == TXN_HOLD_ASKING ? -EINPROGRESS : h->err;
}

void txn_hold_put(struct buf *b, const struct txn_hold *h)
{
	buf_put_le64(b, h->token);
	buf_put_le64(b, (uint64_t)h->instance);
	buf_put_le32(b, h->cnt);
}

int txn_hold_load(struct transactions *all, const uint8_t group_id[16], struct cursor *c,
		  struct txn_hold **ret)
{
	struct txn_hold *h = hold_new(all, group_id);

	if (!h)
		return -ENOMEM;
	h->token = cur_get_le64(c);
	h->instance = (int64_t)cur_get_le64(c);
	h->cnt = cur_get_le32(c);
	h->state = TXN_HOLD_HELD;
	h->is_recorded = true;
	if (c->err) {
		txn_hold_free(h);
		return -EBADMSG;
	}
	*ret = h;
	return 0;
}

bool txn_hold_commit(struct transactions *all, struct txn_hold *h)
{
	PRE(h->is_recorded && h->state != TXN_HOLD_ASKING);
	if (h->state == TXN_HOLD_HELD) {
		h->state = TXN_HOLD_COMMITTING;
		h->send_cnt = 0;
		h->due_ms = 0;
		host_wake(all->host);
	}
	return h->state == TXN_HOLD_OVER && !h->err;
}

static void wake(struct transactions *all, struct txn_hold *h)
{
	struct completion *waiter = h->waiter;

	h->waiter = NULL;
	all->wake_ms = 0;
	if (waiter && all->host->fs)
		complete(waiter, 0, NULL);
}

static void end_hold(struct transactions *all, struct txn_hold *h, int err, struct word why)
{
	h->state = TXN_HOLD_OVER;
	h->err = err;
	snprintf(h->why.text, sizeof(h->why.text), "%.*s", (int)why.len, why.len ? why.text : "");
	list_remove(&h->link);
	wake(all, h);
}

static void send_request(struct transactions *all, struct txn_hold *h)
{
	struct hold_message m = { .op = HOLD_COMMIT, .token = h->token, .instance = h->instance };

	memcpy(m.group_id, h->group_id, 16);
	if (h->state == TXN_HOLD_ASKING && hold_message_decode(h->request.data, h->request.len, &m))
		ASSERT(!"the request was encoded here");
	h->due_ms = host_round_ms(all->host) +
		    backoff_nth_ms(h->send_cnt++, RESEND_MIN_MS, RESEND_MAX_MS);
	hold_message_send(all->host, h->node, &m);
}

static void advance(struct transactions *all, struct txn_hold *h)
{
	int64_t timeout_ms = all->host->options->config.request_timeout_ms;
	const struct be_group *g;
	uint32_t node;

	if (!h->is_recorded && host_round_ms(all->host) - h->since_ms >= timeout_ms) {
		end_hold(
			all, h, -EHOSTUNREACH,
			word_of("the group coordinator did not respond within request.timeout.ms"));
		return;
	}
	if (h->state == TXN_HOLD_HELD)
		return;
	g = coordinator_group_by_id(all->host->groups, h->group_id);
	if (!g) {
		end_hold(all, h, h->is_recorded ? 0 : -ESTALE, word_of("the group was deleted"));
		return;
	}
	node = coordinator_node_of(all->host->groups, g);
	if (node != h->node) {
		h->node = node;
		h->due_ms = 0;
		h->send_cnt = 0;
	}
	if (node && host_round_ms(all->host) >= h->due_ms)
		send_request(all, h);
	timers_wake_at(&all->host->timers, host_round_ms(all->host) + POLL_MS);
}

/* ---- Messages ---- */

static void abort_free(struct txn_abort *a)
{
	list_remove(&a->link);
	free(a);
}

/* A token of a later epoch belongs to a coordinator that has replaced this one. */
static void schedule_abort(struct transactions *all, uint32_t node, const struct hold_message *m)
{
	uint32_t shard = hold_shard(m->token);
	struct be_partition *home;
	struct txn_abort *a;

	if (txn_home(all, &home) || shard >= home->topic->part_cnt ||
	    !part_is_led(home->topic->parts[shard]) ||
	    hold_is_after(m->token, part_epoch(home->topic->parts[shard])))
		return;
	LIST_FOREACH(pos, &all->aborts)
		if (LIST_ENTRY(pos, struct txn_abort, link)->m.token == m->token)
			return;
	a = malloc(sizeof(*a));
	if (!a)
		return;
	*a = (struct txn_abort){ .node = node,
				 .end = part_written(home),
				 .m = { .op = HOLD_ABORT, .token = m->token } };
	memcpy(a->m.group_id, m->group_id, 16);
	list_put(&all->aborts, &a->link);
}

void txn_on_hold(struct transactions *all, uint32_t node, const struct hold_message *m)
{
	struct txn_hold *h = NULL;

	LIST_FOREACH(pos, &all->holds)
		if (LIST_ENTRY(pos, struct txn_hold, link)->token == m->token)
			h = LIST_ENTRY(pos, struct txn_hold, link);
	if (!h) {
		if (m->op == HOLD_ASK)
			schedule_abort(all, node, m);
	} else if (m->op == HOLD_ASK && m->flags & HOLD_IS_ORPHANED && h->stage) {
		stage_orphan(h->stage);
	} else if (m->op == HOLD_COMMITTED && h->state == TXN_HOLD_COMMITTING) {
		end_hold(all, h, 0, m->data);
	} else if (m->op == HOLD_RESULT && h->state == TXN_HOLD_ASKING && m->err) {
		end_hold(all, h, m->err, m->data);
	} else if (m->op == HOLD_RESULT && h->state == TXN_HOLD_ASKING) {
		h->state = TXN_HOLD_HELD;
		h->instance = m->instance;
		h->cnt = m->cnt;
		wake(all, h);
	}
}

void txn_holds_clear(struct transactions *all, bool is_shutdown)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->aborts)
		abort_free(LIST_ENTRY(pos, struct txn_abort, link));
	LIST_FOREACH_SAFE(pos, tmp, &all->holds) {
		struct txn_hold *h = LIST_ENTRY(pos, struct txn_hold, link);

		if (is_shutdown)
			h->waiter = NULL;
		end_hold(all, h, -EHOSTUNREACH, word_of("the transaction coordinator has moved"));
	}
}

void txn_holds_step(struct transactions *all, struct be_partition *home)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->holds)
		advance(all, LIST_ENTRY(pos, struct txn_hold, link));
	LIST_FOREACH_SAFE(pos, tmp, &all->aborts) {
		struct txn_abort *a = LIST_ENTRY(pos, struct txn_abort, link);

		if (!part_sync_copies(home, a->end))
			break;
		hold_message_send(all->host, a->node, &a->m);
		abort_free(a);
	}
}
