/*
 * Connects the roster to its core: subscriptions go in, and assignments come out.
 *
 * A share is added when the core gives the member a partition, and is revoked when the core wants
 * it back. The core keeps it for the member until the client reports that it no longer owns it. A
 * revocation is never taken back, and a member gets no new partition while it has a revoked one.
 * Clients compare assignments by topic name, so they would otherwise miss a recreated topic.
 */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include "lib/base/name.h"
#include "lib/base/pattern.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* No topic name has this character. */
#define NO_TOPIC "/"

static struct group_join join_of(struct roster *r, uint32_t uid)
{
	return (struct group_join){ .uid = uid,
				    .strategy = -1,
				    .session_timeout_ms = -1,
				    .rebalance_timeout_ms = -1,
				    .max_poll_interval_ms = -1,
				    .owner = r };
}

int roster_claim(struct roster *r, struct word place, uint32_t uid, int64_t now_ms)
{
	char name[GROUP_NAME_MAX + 1], message[SENTENCE_MAX];
	struct group_join j = join_of(r, uid);
	uint32_t slot = roster_claim_slot(r);
	int err;

	snprintf(name, sizeof(name), ROSTER_CLAIM_PREFIX "%.*s", (int)place.len, place.text);
	if (slot != GROUP_NONE && (!place.len || !strcmp(name, group_exclusive(r->core))))
		return ERROR_NONE;
	if (slot != GROUP_NONE)
		group_remove(r->core, slot);
	j.member_id = name;
	j.client_id = "topicfs-kafka";
	j.pattern = GROUP_EXCLUSIVE;
	err = group_join(r->core, now_ms, &j, &slot, message);
	r->is_stale = true;
	if (err)
		return err == -ENOMEM ? ERROR_NO_MEMORY : ERROR_INCONSISTENT_GROUP_PROTOCOL;
	group_manage(r->core, slot);
	return ERROR_NONE;
}

/* ---- Subscriptions ---- */

/* The core takes either names or a pattern, so the names become alternatives in the pattern. The
 * first alternative also keeps a client from writing the pattern of an exclusive member. */
static int put_pattern(struct word topics, struct word regex, struct buf *out, char *ret_message)
{
	struct pattern *compiled = NULL;
	int err;

	if (!topics.len)
		buf_put_str(out, regex.len ? NO_TOPIC "|" : NO_TOPIC);
	for (size_t i = 0; i < topics.len; i++) {
		if (topics.text[i] == '.')
			buf_put_u8(out, '\\');
		buf_put_u8(out, (uint8_t)(topics.text[i] ?: '|'));
	}
	for (size_t i = 0; i < regex.len; i++)
		buf_put_u8(out, (uint8_t)(regex.text[i] ?: *NO_TOPIC));
	buf_put_u8(out, '\0');
	err = buf_err(out) ?: pattern_compile((const char *)out->data, &compiled, ret_message);
	pattern_free(compiled);
	return err == -EINVAL ? ERROR_INVALID_REGULAR_EXPRESSION : err ? ERROR_NO_MEMORY : 0;
}

static int join_error(int err)
{
	switch (err) {
	case 0:
		return ERROR_NONE;
	case -EINVAL:
	case -EBUSY:
		return ERROR_INVALID_REQUEST;
	case -ENOSPC:
		return ERROR_GROUP_MAX_SIZE_REACHED;
	case -EMEDIUMTYPE:
		return ERROR_GROUP_ID_NOT_FOUND;
	default:
		return ERROR_NO_MEMORY;
	}
}

static int enter(struct roster *r, struct roster_member *m, struct group_join j,
		 struct roster_request *q)
{
	struct word instance = m->text[MEMBER_INSTANCE];
	uint32_t slot = roster_slot(r, m);
	char escaped[TOPIC_TEXT_LEN];
	struct group_member_view v;
	int err;

	if (slot != GROUP_NONE)
		return group_resubscribe(r->core, q->now_ms, slot, &j, q->message);
	j.is_stream = m->protocol == ROSTER_SHARE;
	j.client_id = m->text[MEMBER_CLIENT_ID].text;
	j.client_host = m->text[MEMBER_HOST].text;
	j.instance = instance.text;
	if (j.instance &&
	    (group_name_check(j.instance) || strcspn(j.instance, " ") != instance.len)) {
		name_escape(instance.text, instance.len, escaped);
		j.instance = escaped;
	}
	/* Two instance IDs can have the same escaped form. The second member must not take over the
	 * first, so the core treats it as dynamic. */
	if (j.instance && group_manages_instance(r->core, j.instance))
		j.instance = NULL;
	err = group_join(r->core, q->now_ms, &j, &slot, q->message);
	if (err)
		return err;
	group_manage(r->core, slot);
	group_member_get(r->core, slot, &v);
	snprintf(m->name, sizeof(m->name), "%s", v.id);
	return 0;
}

int roster_subscribe(struct roster *r, struct roster_member *m, struct roster_request *q)
{
	struct word text[MEMBER_TEXT_CNT] = { 0 }, topics;
	struct group_join j = join_of(r, m->who.uid);
	int32_t rebalance_ms = q->rebalance_ms < 0 ? m->rebalance_ms : q->rebalance_ms;
	struct buf scratch = { 0 };
	int error;

	if (*m->name && !roster_resubscribes(m, q))
		return ERROR_NONE;
	if (r->ceiling)
		return ERROR_NO_MEMORY;
	for (unsigned i = MEMBER_TOPICS; i <= MEMBER_REGEX; i++)
		text[i] = q->text[i].text ? q->text[i] : m->text[i];
	j.strategy = q->strategy < 0 ? m->strategy : q->strategy;
	j.rebalance_timeout_ms = rebalance_ms < GROUP_TIMEOUT_MIN_MS ? -1 : rebalance_ms;
	if (m->protocol == ROSTER_CONSUMER)
		j.session_timeout_ms = group_settings(r->core)->consumer.session_ms ?: -1;
	topics = text[MEMBER_TOPICS];
	if (text[MEMBER_REGEX].len || !topics.len) {
		error = put_pattern(topics, text[MEMBER_REGEX], &scratch, q->message);
		j.pattern = (const char *)scratch.data;
	} else {
		for (const char *name; (name = topics_next(&topics)); j.topic_cnt++)
			buf_put(&scratch, &name, sizeof(name));
		j.topics = (const char *const *)scratch.data;
		error = join_error(buf_err(&scratch));
	}
	if (!error)
		error = join_error(enter(r, m, j, q));
	buf_fini(&scratch);
	if (error)
		return error;
	m->strategy = j.strategy;
	m->rebalance_ms = rebalance_ms;
	r->is_unwritten = r->is_stale = r->needs_access = true;
	return roster_set_texts(r, m, text);
}

int roster_subscribe_classic(struct roster *r, struct roster_member *m, struct word metadata,
			     int64_t now_ms)
{
	struct roster_request q = { .now_ms = now_ms, .rebalance_ms = -1, .strategy = -1 };
	struct buf topics = { 0 }, owned = { 0 };
	int error = ERROR_INCONSISTENT_GROUP_PROTOCOL;
	bool is_rejoin = *m->name;

	if (read_classic_subscription(r, metadata, &topics, &owned)) {
		q.text[MEMBER_TOPICS] = word_of_buf(&topics);
		error = list_error(&topics) ?: list_error(&owned) ?: roster_subscribe(r, m, &q);
	}
	/* The client knows only names, so it still owns the topic that it was assigned. */
	SHARES_FOREACH(s, &owned) {
		const struct roster_share *old = shares_find_topic(&m->shares, s->name_hash);

		if (old)
			memcpy(s->topic_id, old->topic_id, 16);
		s->name_hash = 0;
	}
	if (!error && is_rejoin)
		roster_release(r, m, r->epoch, &owned);
	buf_fini(&topics);
	buf_fini(&owned);
	return error;
}

/* ---- Assignments ---- */

void roster_tell(struct roster *r, struct roster_member *m, int32_t epoch)
{
	uint32_t slot;

	PRE(epoch <= r->epoch);
	if (epoch <= m->told)
		return;
	m->told = epoch;
	slot = roster_slot(r, m);
	SHARES_FOREACH(s, &m->shares)
		if (s->since <= epoch &&
		    group_holds(r->core, slot, s->topic_id, s->partition, NULL))
			group_on_given(r->core, slot, s->topic_id, s->partition, 0);
}

void roster_release(struct roster *r, struct roster_member *m, int32_t epoch, struct buf *owned)
{
	struct roster_share *kept = (struct roster_share *)m->shares.data;
	size_t cnt = 0;

	if (m->revoking_ms == INT64_MAX)
		return;
	shares_sort(owned);
	SHARES_FOREACH(s, &m->shares) {
		struct roster_share key = *s;

		key.name_hash = 0;
		if (!s->revoked || s->revoked > epoch || shares_find(owned, &key))
			kept[cnt++] = *s;
		else
			group_on_seek(r->core, roster_slot(r, m), s->topic_id, s->partition);
	}
	if (m->shares.len == cnt * sizeof(*kept))
		return;
	m->shares.len = cnt * sizeof(*kept);
	m->released = ++r->epoch;
	r->is_unwritten = r->is_stale = true;
}

/* Returns whether the member has a revoked share. */
static bool revoke(struct roster *r, struct roster_member *m, uint32_t slot, int32_t next)
{
	struct roster_share *kept = (struct roster_share *)m->shares.data;
	bool has_revoked = false;
	size_t cnt = 0;

	SHARES_FOREACH(s, &m->shares) {
		struct group_share now;
		bool holds = group_holds(r->core, slot, s->topic_id, s->partition, &now);

		/* The client never had it, or has released it according to a newer core. */
		if (!holds && (s->since > m->told ||
			       group_holder(r->core, s->topic_id, s->partition) != GROUP_NONE)) {
			m->released = m->changed = next;
			continue;
		}
		if (!s->revoked && (!holds || now.leaving))
			s->revoked = m->changed = next;
		has_revoked |= s->revoked != 0;
		kept[cnt++] = *s;
	}
	m->shares.len = cnt * sizeof(*kept);
	return has_revoked;
}

int roster_reconcile(struct roster *r, struct roster_member *m, int32_t next, int64_t now_ms)
{
	uint32_t slot = roster_slot(r, m), cnt = group_shares(r->core, slot, NULL, 0);
	struct buf shares = { 0 };
	struct group_share *held;

	if (revoke(r, m, slot, next)) {
		m->revoking_ms = MIN(m->revoking_ms, now_ms);
		r->due_ms = MIN(r->due_ms, roster_expiry_ms(r, m));
		return 0;
	}
	m->revoking_ms = INT64_MAX;
	if (!cnt || cnt == m->shares.len / sizeof(struct roster_share))
		return 0;
	held = calloc(cnt, sizeof(*held));
	if (!held || buf_reserve(&shares, cnt * sizeof(struct roster_share))) {
		free(held);
		return -ENOMEM;
	}
	group_shares(r->core, slot, held, cnt);
	for (uint32_t i = 0; i < cnt; i++) {
		struct roster_share s = { .name_hash = share_name_hash(held[i].topic),
					  .partition = held[i].partition,
					  .since = next };

		/* The core takes a partition back at once if no response has assigned it. */
		ASSERT(!held[i].leaving);
		memcpy(s.topic_id, held[i].topic_id, 16);
		buf_put(&shares, shares_find(&m->shares, &s) ?: &s, sizeof(s));
	}
	free(held);
	shares_sort(&shares);
	buf_fini(&m->shares);
	m->shares = shares;
	m->changed = next;
	return 0;
}
