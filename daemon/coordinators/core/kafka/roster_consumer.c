/* The heartbeats of the consumer and share protocols, and the migration of a classic roster. */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include "lib/base/hash.h"

#include <stdio.h>

/* ---- Migration ---- */

static void leave_core(struct roster *r, int64_t now_ms)
{
	ROSTER_FOREACH(m, r) {
		PRE(m->protocol == ROSTER_CLASSIC);
		if (roster_slot(r, m) != GROUP_NONE)
			group_remove(r->core, roster_slot(r, m));
		*m->name = '\0';
		m->revoking_ms = INT64_MAX;
	}
	/* The leader's SyncGroup adds the place. If this fails, roster_update() notices. */
	roster_claim(r, word_of(""), 0, now_ms);
}

void roster_downgrade(struct roster *r, int64_t now_ms)
{
	leave_core(r, now_ms);
	r->kind = ROSTER_CLASSIC;
	r->is_unwritten = true;
	roster_rebalance(r, now_ms);
}

static int enter_core(struct roster *r, struct roster_member *m, int64_t now_ms)
{
	int error = roster_subscribe_classic(r, m, roster_metadata(r, m, NULL), now_ms);
	struct word topics = m->text[MEMBER_TOPICS];

	for (const char *name; !error && (name = topics_next(&topics));) {
		uint8_t id[16] = { 0 };
		uint32_t cnt = r->find_topic(r->ctx, name, id);

		error = group_on_topic(r->core, name, id, cnt) ? ERROR_NO_MEMORY : ERROR_NONE;
	}
	return error;
}

static void grant_shares(struct roster *r, bool is_revoked)
{
	ROSTER_FOREACH(m, r) {
		uint32_t slot = roster_slot(r, m);

		SHARES_FOREACH(s, &m->shares)
			if (!s->revoked != is_revoked)
				group_grant(r->core, slot, s->topic_id, s->partition);
	}
}

/* Moves the classic members into the core, with the partitions that they may be reading. */
static int upgrade(struct roster *r, struct roster_request *q)
{
	bool is_possible = word_is(r->type, CONSUMER_PROTOCOL);
	int error = ERROR_NONE;

	ROSTER_FOREACH(m, r)
		is_possible &= read_classic_assignment(r, m->text[MEMBER_ASSIGNMENT], NULL);
	if (is_possible) {
		group_remove(r->core, roster_claim_slot(r));
		ROSTER_FOREACH(m, r)
			error = error ?: enter_core(r, m, q->now_ms);
	}
	if (error)
		leave_core(r, q->now_ms);
	if (error || !is_possible) {
		snprintf(q->message, sizeof(q->message),
			 "the classic members cannot be migrated: they must be consumers with a "
			 "standard assignor and at most %u topics",
			 GROUP_TOPIC_MAX);
		return error == ERROR_NO_MEMORY ? error : ERROR_GROUP_ID_NOT_FOUND;
	}
	grant_shares(r, false);
	grant_shares(r, true);
	ROSTER_FOREACH(m, r) {
		m->told = -1;
		roster_tell(r, m, r->epoch);
	}
	r->kind = ROSTER_CONSUMER;
	r->state = GROUP_STABLE;
	r->leader = NULL;
	r->delayed_ms = 0;
	return ERROR_NONE;
}

/* ---- Heartbeats ---- */

struct group_heartbeats roster_heartbeats(const struct roster *r)
{
	const struct group_settings *set = group_settings(r->core);
	struct group_heartbeats h = set->is_queue ? set->share : set->consumer;

	h.session_ms = h.session_ms ?: GROUP_SESSION_MS;
	h.interval_ms = MIN(h.interval_ms ?: GROUP_BEAT_MS, h.session_ms / 2);
	return h;
}

/* A static member's partitions wait in the core for the next member with its instance ID. */
static void suspend(struct roster *r, struct roster_member *m, int64_t now_ms)
{
	group_leave(r->core, now_ms, roster_slot(r, m));
	roster_remove(r, m);
}

static int join(struct roster *r, enum roster_kind protocol, struct roster_request *q,
		struct roster_member **ret)
{
	struct roster_member *m = roster_find_id(r, q->text[MEMBER_ID]);
	struct roster_member *rival = roster_find_instance(r, q->text[MEMBER_INSTANCE]);
	int error;

	if (rival && rival != m && rival->protocol != ROSTER_CLASSIC)
		return ERROR_UNRELEASED_INSTANCE_ID;
	error = r->cnt && r->kind == ROSTER_CLASSIC ? upgrade(r, q) : ERROR_NONE;
	if (error)
		return error;
	/* A member that joins again has lost its partitions. A classic one does not say when it
	 * stops, so it is replaced. */
	if (rival && rival != m)
		suspend(r, rival, q->now_ms);
	if (m)
		suspend(r, m, q->now_ms);
	error = roster_add(r, protocol, q, &m);
	if (error)
		return error;
	r->kind = protocol;
	error = roster_subscribe(r, m, q);
	if (error) {
		roster_remove(r, m);
		return error;
	}
	m->epoch = protocol == ROSTER_SHARE ? 0 : ++r->epoch;
	*ret = m;
	return ERROR_NONE;
}

/* A share member's epoch changes only with its own topics. */
static void refresh_share(struct roster *r, struct roster_member *m)
{
	struct word topics = m->text[MEMBER_TOPICS];
	uint64_t digest = 1;

	for (const char *name; (name = topics_next(&topics));) {
		uint8_t id[16] = { 0 };
		uint32_t cnt = r->find_topic(r->ctx, name, id);

		digest += hash_xxh3_seed(id, sizeof(id), share_name_hash(name) + cnt);
	}
	if (m->digest == digest)
		return;
	m->digest = digest;
	m->epoch = m->epoch % INT32_MAX + 1;
	r->is_unwritten = true;
}

/* An earlier epoch is accepted, because responses may have been lost. */
static bool is_fenced(const struct roster_member *m, int32_t epoch)
{
	if (epoch < m->heard - 1)
		return true;
	return m->protocol == ROSTER_SHARE ? epoch > m->epoch : epoch < m->epoch || epoch > m->told;
}

int roster_beat(struct roster *r, enum roster_kind protocol, struct roster_request *q)
{
	struct roster_member *m = roster_find_id(r, q->text[MEMBER_ID]);
	int error;

	if (group_settings(r->core)->is_queue != (protocol == ROSTER_SHARE)) {
		snprintf(q->message, sizeof(q->message), "%s",
			 protocol == ROSTER_SHARE
				 ? "the group is not a share group"
				 : "the group is a queue, which assigns no partitions: use a share "
				   "consumer");
		return q->epoch == EPOCH_JOINS ? ERROR_GROUP_ID_NOT_FOUND : ERROR_UNKNOWN_MEMBER_ID;
	}
	/* The member is assigned what its user may read. */
	if (m && m->who.uid != q->who->uid)
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	if (q->epoch != EPOCH_JOINS && (!m || m->protocol != protocol))
		return ERROR_UNKNOWN_MEMBER_ID;
	if (q->epoch < 0) {
		if (q->epoch == EPOCH_STATIC_LEAVES)
			suspend(r, m, q->now_ms);
		else
			roster_remove(r, m);
		return ERROR_NONE;
	}
	q->session_ms = roster_heartbeats(r).session_ms;
	if (q->epoch == EPOCH_JOINS && (!m || protocol != ROSTER_SHARE))
		error = join(r, protocol, q, &m);
	else if (q->epoch != EPOCH_JOINS && is_fenced(m, q->epoch))
		error = ERROR_FENCED_MEMBER_EPOCH;
	else
		error = roster_subscribe(r, m, q);
	if (error)
		return error;
	/* A new timeout applies only from the response that has the matching interval. */
	r->is_unwritten |= m->session_ms != q->session_ms;
	m->session_ms = q->session_ms;
	m->heard = MAX(m->heard, q->epoch);
	roster_touch(r, m, q->now_ms);
	if (protocol == ROSTER_SHARE)
		refresh_share(r, m);
	else if (q->owned)
		roster_release(r, m, q->epoch, q->owned);
	return ERROR_NONE;
}

int32_t roster_hold_epoch(struct roster *r, struct roster_member *m, const struct roster_request *q)
{
	int32_t epoch = MAX(q->epoch, m->epoch);

	/* The member cannot learn of a later revocation either, so its time has not begun. */
	if (m->revoking_ms < INT64_MAX)
		m->revoking_ms = q->now_ms;
	roster_tell(r, m, epoch);
	return epoch;
}

/* A client reports its partitions only when they change. If it has missed the response that
 * assigned a partition, it would never confirm the revocation, so it gets that assignment first. */
int32_t roster_get_epoch(struct roster *r, struct roster_member *m, int32_t epoch)
{
	int32_t next = r->epoch;

	if (m->protocol == ROSTER_SHARE)
		return m->epoch;
	if (m->revoking_ms < INT64_MAX)
		SHARES_FOREACH(s, &m->shares)
			if (s->revoked && s->since > epoch)
				next = MIN(next, s->revoked - 1);
	roster_tell(r, m, next);
	POST(next >= epoch && next <= m->told);
	return next;
}
