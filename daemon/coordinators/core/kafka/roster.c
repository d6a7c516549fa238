/* The table of members, and the checks of their commits. */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include "lib/base/hash.h"

#include <stdlib.h>

/* Sessions end on multiples of this, so that many groups share one pass over their timers. */
#define EXPIRY_STEP_MS 50

void roster_init(struct roster *r, struct group *core, roster_find_fn *find_topic, void *ctx)
{
	*r = (struct roster){
		.core = core, .find_topic = find_topic, .ctx = ctx, .due_ms = INT64_MAX
	};
	list_init(&r->members);
}

static void text_free(struct word *w)
{
	free((char *)(uintptr_t)w->text);
	*w = (struct word){ 0 };
}

static void member_free(struct roster *r, struct roster_member *m)
{
	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++) {
		r->bytes -= m->text[i].len;
		text_free(&m->text[i]);
	}
	r->bytes -= m->who.group_cnt * sizeof(uint32_t);
	r->cnt--;
	list_remove(&m->link);
	identity_fini(&m->who);
	buf_fini(&m->shares);
	free(m);
}

void roster_fini(struct roster *r)
{
	ROSTER_FOREACH(m, r)
		member_free(r, m);
	POST(!r->bytes && !r->cnt);
	text_free(&r->type);
	text_free(&r->protocol);
	buf_fini(&r->expected);
}

size_t roster_memory(const struct roster *r)
{
	size_t len = r->bytes + r->type.len + r->protocol.len + r->expected.cap;

	ROSTER_FOREACH(m, r)
		len += sizeof(*m) + m->shares.cap;
	return len;
}

/* ---- Members ---- */

bool roster_copy(struct word *to, struct word from)
{
	char *copy = malloc(from.len + 1);

	if (!copy)
		return false;
	if (from.len)
		memcpy(copy, from.text, from.len);
	copy[from.len] = '\0';
	text_free(to);
	*to = (struct word){ copy, from.len };
	return true;
}

int roster_set_texts(struct roster *r, struct roster_member *m, const struct word *text)
{
	struct word copies[MEMBER_TEXT_CNT] = { 0 };
	size_t bytes = r->bytes;
	int error = ERROR_NONE;

	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++)
		bytes += text[i].text ? text[i].len - m->text[i].len : 0;
	if (bytes > SCALED(ROSTER_BYTES_MAX))
		return ERROR_GROUP_MAX_SIZE_REACHED;
	if (r->ceiling && bytes > r->ceiling)
		return ERROR_NO_MEMORY;
	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++)
		if (text[i].text && !roster_copy(&copies[i], text[i]))
			error = ERROR_NO_MEMORY;
	for (unsigned i = 0; i < MEMBER_TEXT_CNT; i++) {
		if (error) {
			text_free(&copies[i]);
		} else if (copies[i].text) {
			text_free(&m->text[i]);
			m->text[i] = copies[i];
		}
	}
	if (error)
		return error;
	r->bytes = bytes;
	m->id_hash = hash_xxh3(m->text[MEMBER_ID].text, m->text[MEMBER_ID].len);
	return ERROR_NONE;
}

int roster_add(struct roster *r, enum roster_kind protocol, const struct roster_request *q,
	       struct roster_member **ret)
{
	int64_t max_size = q->max_size[r->kind];
	struct roster_member *m;
	int error;

	if (r->cnt == GROUP_MEMBER_MAX || (max_size && r->cnt >= max_size))
		return ERROR_GROUP_MAX_SIZE_REACHED;
	m = malloc(sizeof(*m));
	if (!m)
		return ERROR_NO_MEMORY;
	*m = (struct roster_member){ .protocol = protocol,
				     .session_ms = q->session_ms,
				     .rebalance_ms = q->rebalance_ms,
				     .strategy = q->strategy,
				     .revoking_ms = INT64_MAX };
	if (identity_copy(q->who, &m->who)) {
		free(m);
		return ERROR_NO_MEMORY;
	}
	list_put(&r->members, &m->link);
	r->cnt++;
	r->bytes += m->who.group_cnt * sizeof(uint32_t);
	error = roster_set_texts(r, m, q->text);
	if (error) {
		member_free(r, m);
		return error;
	}
	roster_touch(r, m, q->now_ms);
	*ret = m;
	return ERROR_NONE;
}

void roster_remove(struct roster *r, struct roster_member *m)
{
	uint32_t slot = roster_slot(r, m);

	if (slot != GROUP_NONE)
		group_remove(r->core, slot);
	if (r->leader == m)
		r->leader = NULL;
	r->has_results |= m->waits != MEMBER_FREE;
	/* The end of a rebalance stores all departures at once. */
	r->is_unwritten |= r->kind != ROSTER_CLASSIC || r->state != GROUP_PREPARING || r->cnt == 1;
	r->is_stale = true;
	member_free(r, m);
	if (r->cnt)
		return;
	r->state = GROUP_EMPTY;
	r->epoch %= 1 << 30;
	if (roster_claim_slot(r) != GROUP_NONE)
		group_remove(r->core, roster_claim_slot(r));
}

struct roster_member *roster_next(const struct roster *r, const struct roster_member *m)
{
	struct list *next = m ? m->link.next : r->members.next;

	return next == &r->members ? NULL : LIST_ENTRY(next, struct roster_member, link);
}

struct roster_member *roster_find_id(const struct roster *r, struct word id)
{
	uint64_t hash = hash_xxh3(id.text, id.len);

	ROSTER_FOREACH(m, r)
		if (m->id_hash == hash && !word_compare(m->text[MEMBER_ID], id))
			return m;
	return NULL;
}

struct roster_member *roster_find_instance(const struct roster *r, struct word instance)
{
	if (!instance.text)
		return NULL;
	ROSTER_FOREACH(m, r)
		if (m->text[MEMBER_INSTANCE].text &&
		    !word_compare(m->text[MEMBER_INSTANCE], instance))
			return m;
	return NULL;
}

int roster_find(const struct roster *r, const struct roster_request *q, struct roster_member **ret)
{
	struct word id = q->text[MEMBER_ID], instance = q->text[MEMBER_INSTANCE];
	struct roster_member *m =
		instance.text ? roster_find_instance(r, instance) : roster_find_id(r, id);

	if (!m)
		return ERROR_UNKNOWN_MEMBER_ID;
	if (word_compare(m->text[MEMBER_ID], id))
		return ERROR_FENCED_INSTANCE_ID;
	*ret = m;
	return ERROR_NONE;
}

bool roster_resubscribes(const struct roster_member *m, const struct roster_request *q)
{
	for (unsigned i = MEMBER_TOPICS; i <= MEMBER_REGEX; i++)
		if (q->text[i].text && word_compare(q->text[i], m->text[i]))
			return true;
	return (q->rebalance_ms >= 0 && q->rebalance_ms != m->rebalance_ms) ||
	       (q->strategy >= 0 && q->strategy != m->strategy);
}

int64_t roster_expiry_ms(const struct roster *r, const struct roster_member *m)
{
	int64_t at_ms = m->seen_ms + m->session_ms, rebalance_ms = m->rebalance_ms;

	if (m->waits != MEMBER_FREE)
		return INT64_MAX;
	if (rebalance_ms < GROUP_TIMEOUT_MIN_MS)
		rebalance_ms = group_settings(r->core)->rebalance_timeout_ms;
	if (m->revoking_ms < at_ms - rebalance_ms)
		at_ms = m->revoking_ms + rebalance_ms;
	return (at_ms + EXPIRY_STEP_MS - 1) / EXPIRY_STEP_MS * EXPIRY_STEP_MS;
}

void roster_touch(struct roster *r, struct roster_member *m, int64_t now_ms)
{
	m->seen_ms = now_ms;
	r->due_ms = MIN(r->due_ms, roster_expiry_ms(r, m));
}

/* ---- The members in the core ---- */

static uint32_t managed_slot(const struct roster *r, const char *name)
{
	struct group_member_view v;

	return name && group_member_find(r->core, name, &v) && v.is_managed ? v.slot : GROUP_NONE;
}

uint32_t roster_slot(const struct roster *r, const struct roster_member *m)
{
	return managed_slot(r, m->name);
}

uint32_t roster_claim_slot(const struct roster *r)
{
	return managed_slot(r, group_exclusive(r->core));
}

/* ---- Commits ---- */

int roster_check_commit(struct roster *r, const struct roster_request *q, bool is_transactional,
			struct roster_member **ret)
{
	struct roster_member *m = NULL;
	int error = roster_find(r, q, &m);

	if (error)
		return error;
	*ret = m;
	if (m->protocol != ROSTER_CLASSIC)
		return q->epoch < m->epoch || q->epoch > m->told ? ERROR_STALE_MEMBER_EPOCH
								 : ERROR_NONE;
	if (q->epoch != m->epoch)
		return ERROR_ILLEGAL_GENERATION;
	if (is_transactional)
		return ERROR_NONE;
	roster_touch(r, m, q->now_ms);
	/* The member does not know its new partitions yet. */
	return r->state == GROUP_COMPLETING ? ERROR_REBALANCE_IN_PROGRESS : ERROR_NONE;
}

bool roster_has_share(const struct roster_member *m, int32_t epoch, const char *topic,
		      const uint8_t topic_id[16], uint32_t partition)
{
	struct roster_share key = { .name_hash = share_name_hash(topic), .partition = partition };
	const struct roster_share *s;

	memcpy(key.topic_id, topic_id, 16);
	s = shares_find(&m->shares, &key);
	return s && s->since > epoch;
}

int roster_check_offset(const struct roster_member *m, int32_t epoch, const char *topic,
			const uint8_t topic_id[16], uint32_t partition)
{
	struct roster_share key = { .name_hash = share_name_hash(topic), .partition = partition };
	const struct roster_share *s = shares_find_topic(&m->shares, key.name_hash);

	if (s && memcmp(s->topic_id, topic_id, 16) != 0)
		return ERROR_UNKNOWN_TOPIC_ID;
	if (epoch >= m->released)
		return ERROR_NONE;
	/* An older epoch is valid for the partitions that the member has had ever since. */
	memcpy(key.topic_id, topic_id, 16);
	s = shares_find(&m->shares, &key);
	if (s && s->since <= epoch)
		return ERROR_NONE;
	return m->protocol == ROSTER_CLASSIC ? ERROR_ILLEGAL_GENERATION : ERROR_STALE_MEMBER_EPOCH;
}
