/* Follows the metadata changes that this broker proposes, until all live brokers have them. */
#include "raft/metalog/quorum_impl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The retry interval of a change, in case the message was lost or the controller has failed. */
#define RETRY_MS 300
/* The range of the random increment of an incarnation, used if the clock has gone back. */
#define INCARNATION_SPREAD (1U << 20)

/* A change that this broker has proposed. */
struct change {
	struct list link;
	struct metadata_origin origin;
	struct completion *token;
	struct buf cmd;
	int64_t sent_ms, since_ms;
	uint64_t index; /* of the entry that applied it; 0: not applied yet */
	int err;
	char *sentence; /* owned error message; NULL if none, or out of memory */
};

static void change_free(struct change *c)
{
	list_remove(&c->link);
	buf_fini(&c->cmd);
	free(c->sentence);
	free(c);
}

void changes_free(struct quorum *q)
{
	LIST_FOREACH_SAFE(pos, tmp, &q->changes)
		change_free(LIST_ENTRY(pos, struct change, link));
}

static void send_change(struct metalog *m, struct change *c)
{
	struct quorum *q = m->quorum;
	uint32_t node = quorum_controller(m);
	uint64_t index, term;

	if (!node)
		return;
	c->sent_ms = q->mono_ms;
	if (node != q->o.node)
		q->o.propose(q->o.ctx, node, c->cmd.data, c->cmd.len);
	else if (raft_propose(q->raft, c->cmd.data, c->cmd.len, &index, &term))
		c->sent_ms = INT64_MIN;
}

int quorum_propose(struct metalog *m, const struct metadata_cmd *cmd, struct completion *token)
{
	struct quorum *q = m->quorum;
	struct metadata_cmd own = *cmd;
	struct change *c = calloc(1, sizeof(*c));
	uint64_t known = metadata_forwarder_life(m->md, store_directory_id(m->store));
	int r;

	if (!c)
		return -ENOMEM;
	/* The clock has gone back since the last startup. The metadata known here may predate a run
	 * that made the same correction, so add a random amount to avoid its number. */
	if (known > q->o.incarnation)
		q->o.incarnation = known + 1 + q->o.seed % INCARNATION_SPREAD;
	list_init(&c->link);
	memcpy(own.origin.directory_id, store_directory_id(m->store), 16);
	own.origin.incarnation = q->o.incarnation;
	own.origin.number = ++q->number;
	metadata_cmd_encode(&own, &c->cmd);
	r = buf_err(&c->cmd);
	/* An entry travels in one message. A larger one would block all later entries. */
	if (!r && c->cmd.len > MESSAGE_MAX_LIMIT)
		r = -EMSGSIZE;
	if (r) {
		change_free(c);
		return r;
	}
	c->origin = own.origin;
	c->token = token;
	c->since_ms = q->mono_ms;
	c->sent_ms = INT64_MIN;
	list_put(&q->changes, &c->link);
	q->unapplied_cnt++;
	send_change(m, c);
	return -EINPROGRESS;
}

void quorum_on_proposed(struct metalog *m, const void *cmd, size_t len)
{
	uint64_t index, term;

	/* If the proposal is not accepted, the sender retries. */
	if (raft_propose(m->quorum->raft, cmd, len, &index, &term))
		return;
}

static void complete_change(struct quorum *q, struct change *c, int err, const char *sentence)
{
	struct completion *token = c->token;
	uint64_t index = c->index;
	char text[SENTENCE_MAX];

	snprintf(text, sizeof(text), "%s", sentence ? sentence : "");
	q->unapplied_cnt -= !index;
	change_free(c);
	if (token)
		q->o.answer(q->o.ctx, token, index, err, text);
}

void changes_on_applied(struct metalog *m, const struct metadata_cmd *cmd, uint64_t index,
			const struct metadata_result *res)
{
	struct quorum *q = m->quorum;

	LIST_FOREACH_ENTRY(struct change, c, &q->changes, link) {
		/* Compare with the origin as sent, because the incarnation may have risen since. */
		if (memcmp(&c->origin, &cmd->origin, sizeof(c->origin)) != 0 || c->index)
			continue;
		c->index = index;
		q->unapplied_cnt--;
		c->err = res->err;
		if (*res->sentence)
			c->sentence = strdup(res->sentence);
		return;
	}
}

void changes_complete(struct quorum *q)
{
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed change is unlinked.
	LIST_FOREACH_SAFE(pos, tmp, &q->changes) {
		struct change *c = LIST_ENTRY(pos, struct change, link);

		if (c->index && c->index <= q->everywhere)
			complete_change(q, c, c->err, c->sentence);
	}
}

void quorum_on_everywhere(struct metalog *m, uint64_t index)
{
	m->quorum->everywhere = MAX(m->quorum->everywhere, index);
	changes_complete(m->quorum);
}

/* An applied change waits for the controller to confirm that all live brokers have it. That can
 * take as long as a session, so only a silent controller ends the wait. */
static int64_t confirmation_deadline(const struct quorum *q, const struct change *c)
{
	return MAX(q->heard_ms, c->since_ms) + q->o.timeout_ms;
}

static void give_up_confirmation(struct quorum *q, struct change *c)
{
	if (c->err)
		complete_change(q, c, c->err, c->sentence);
	else
		complete_change(q, c, -EHOSTUNREACH,
				"no controller responded within request.timeout.ms: the change is "
				"committed, but other brokers may not have applied it yet");
}

void changes_retry(struct metalog *m)
{
	struct quorum *q = m->quorum;

	LIST_FOREACH_SAFE(pos, tmp, &q->changes) {
		struct change *c = LIST_ENTRY(pos, struct change, link);

		if (c->index) {
			if (q->mono_ms >= confirmation_deadline(q, c))
				give_up_confirmation(q, c);
			continue;
		}
		if (c->token && q->mono_ms - c->since_ms >= q->o.timeout_ms)
			complete_change(
				q, c, -EHOSTUNREACH,
				"no controller responded within request.timeout.ms: the change may "
				"or may not take effect");
		else if (c->sent_ms == INT64_MIN || q->mono_ms - c->sent_ms >= RETRY_MS)
			send_change(m, c);
	}
}

bool quorum_is_idle(const struct metalog *m)
{
	LIST_FOREACH(pos, &m->quorum->changes)
		if (LIST_ENTRY(pos, struct change, link)->token)
			return false;
	return true;
}

unsigned quorum_unapplied_cnt(const struct metalog *m)
{
	return m->quorum->unapplied_cnt;
}

int64_t changes_deadline(const struct metalog *m)
{
	const struct quorum *q = m->quorum;
	int64_t due = INT64_MAX;

	LIST_FOREACH_ENTRY(const struct change, c, &q->changes, link) {
		int64_t again = c->sent_ms == INT64_MIN ? c->since_ms : c->sent_ms + RETRY_MS;

		if (c->index)
			due = MIN(due, confirmation_deadline(q, c));
		else
			due = MIN(due, quorum_controller(m) ? MAX(again, q->mono_ms + 1)
							    : c->since_ms + q->o.timeout_ms);
	}
	return due;
}
