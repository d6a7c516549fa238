/*
 * Kafka's classic protocol. One client, the leader, computes the assignment.
 *
 *                  a member joins                  all have joined, or timeout
 *     GROUP_EMPTY ---------------> GROUP_PREPARING ---------------------------> GROUP_COMPLETING
 *                                         ^                                            |
 *                                         | a member joins,               the leader's |
 *                                         | leaves or expires               assignment v
 *                                         +------------------------------------- GROUP_STABLE
 *
 * JoinGroup waits until GROUP_PREPARING ends, and SyncGroup until GROUP_COMPLETING ends. Any state
 * becomes GROUP_EMPTY when the last member leaves.
 *
 * In a consumer roster, there is no leader and nothing waits. A member is asked to join again
 * whenever the core has changed its partitions, and its generation is the epoch of that join.
 */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* If more IDs are outstanding, the client of the oldest one asks for another. */
#define EXPECTED_MAX (2U * GROUP_MEMBER_MAX)

/* ---- Protocols ---- */

static bool pair_find(struct word list, struct word name, struct word *ret_value)
{
	struct word found, value;

	while (pair_next(&list, &found, &value)) {
		if (word_compare(found, name))
			continue;
		*ret_value = value;
		return true;
	}
	return false;
}

struct word roster_metadata(const struct roster *r, const struct roster_member *m,
			    struct word *ret_protocol)
{
	struct word list = m->text[MEMBER_PROTOCOLS], name = r->protocol, value = word_of("");

	if (!pair_find(list, name, &value))
		pair_next(&list, &name, &value);
	if (ret_protocol)
		*ret_protocol = name;
	return value;
}

/* Finds the first protocol of the list that all classic members other than `but` support. */
static bool choose_protocol(const struct roster *r, struct word list,
			    const struct roster_member *but, struct word *ret)
{
	struct word unused;

	while (pair_next(&list, ret, &unused)) {
		const struct roster_member *m = roster_next(r, NULL);

		while (m && (m == but || m->protocol != ROSTER_CLASSIC ||
			     pair_find(m->text[MEMBER_PROTOCOLS], *ret, &unused)))
			m = roster_next(r, m);
		if (!m)
			return true;
	}
	return false;
}

bool roster_get_subscribed(const struct roster *r, struct buf *ret)
{
	struct buf topics = { 0 };
	bool is_known = true;
	struct word list;

	if (r->kind != ROSTER_CLASSIC)
		return true;
	ROSTER_FOREACH(m, r)
		is_known &=
			read_classic_subscription(r, roster_metadata(r, m, NULL), &topics, NULL);
	list = word_of_buf(&topics);
	for (const char *name; (name = topics_next(&list));) {
		struct roster_share s = { .name_hash = share_name_hash(name) };

		buf_put(ret, &s, sizeof(s));
	}
	shares_sort(ret);
	is_known &= !topics.err && !ret->err;
	buf_fini(&topics);
	return is_known;
}

/* Collects the member's shares, with the IDs that its topics have now. A cooperative member keeps
 * its positions in the topics that it still owns, so those keep their IDs. */
static int get_shares(const struct roster *r, const struct roster_member *m, struct buf *ret)
{
	struct buf owned = { 0 };
	int error;

	if (word_is(r->type, CONSUMER_PROTOCOL)) {
		read_classic_subscription(r, roster_metadata(r, m, NULL), NULL, &owned);
		read_classic_assignment(r, m->text[MEMBER_ASSIGNMENT], ret);
	}
	shares_sort(&owned);
	SHARES_FOREACH(s, &owned)
		s->revoked = r->epoch;
	buf_put(ret, owned.data, owned.len);
	SHARES_FOREACH(s, ret) {
		const struct roster_share *old = shares_find_topic(&m->shares, s->name_hash);

		if (old && shares_find_topic(&owned, s->name_hash))
			memcpy(s->topic_id, old->topic_id, 16);
	}
	shares_sort(ret);
	error = list_error(ret) ?: list_error(&owned);
	buf_fini(&owned);
	return error;
}

/* Replaces the shares of one member or, if `only` is NULL, of all. An error changes nothing. */
static int pin_topics(struct roster *r, const struct roster_member *only)
{
	struct buf *all = calloc(r->cnt, sizeof(*all)), *next = all;
	int error = ERROR_NONE;
	size_t len = 0;

	if (!all)
		return ERROR_NO_MEMORY;
	ROSTER_FOREACH(m, r) {
		bool changes = !only || m == only;

		if (changes && !error)
			error = get_shares(r, m, next);
		len += shares_stored_len(changes ? next++ : &m->shares);
		if (len > SCALED(ROSTER_SHARES_MAX))
			error = ERROR_GROUP_MAX_SIZE_REACHED;
	}
	next = all;
	ROSTER_FOREACH(m, r) {
		if (only && m != only)
			continue;
		buf_fini(error ? next : &m->shares);
		if (!error)
			m->shares = *next;
		next++;
	}
	free(all);
	return error;
}

/* ---- Rebalances ---- */

/* Ends the waits of the previous state. */
static void set_state(struct roster *r, enum group_state state, int64_t now_ms)
{
	int32_t longest_ms = 0;

	ROSTER_FOREACH(m, r) {
		longest_ms = MAX(longest_ms, m->rebalance_ms);
		if (state == GROUP_COMPLETING)
			longest_ms = MAX(longest_ms, m->session_ms);
		if (m->waits != (state == GROUP_COMPLETING ? MEMBER_JOINS : MEMBER_SYNCS))
			continue;
		m->waits = MEMBER_FREE;
		roster_touch(r, m, now_ms);
	}
	r->state = state;
	r->until_ms = now_ms + longest_ms;
	r->has_results = true;
	r->is_unwritten |= state != GROUP_PREPARING;
	if (state != GROUP_STABLE)
		r->due_ms = MIN(r->due_ms, r->until_ms);
}

static void end_joining(struct roster *r, int64_t now_ms)
{
	struct word protocol = { 0 };

	r->delayed_ms = 0;
	/* A static member keeps its place until its session expires. */
	ROSTER_FOREACH(m, r)
		if (m->waits != MEMBER_JOINS && !m->text[MEMBER_INSTANCE].text)
			roster_remove(r, m);
	ROSTER_FOREACH(m, r)
		if (!r->leader || r->leader->waits != MEMBER_JOINS)
			r->leader = m;
	if (!r->leader)
		return;
	choose_protocol(r, r->leader->text[MEMBER_PROTOCOLS], NULL, &protocol);
	if (r->leader->waits != MEMBER_JOINS || !roster_copy(&r->protocol, protocol)) {
		r->until_ms = now_ms + GROUP_BEAT_MS;
		r->due_ms = MIN(r->due_ms, r->until_ms);
		return;
	}
	r->epoch++;
	ROSTER_FOREACH(m, r)
		m->epoch = r->epoch;
	set_state(r, GROUP_COMPLETING, now_ms);
}

void roster_rebalance(struct roster *r, int64_t now_ms)
{
	bool is_complete = now_ms >= r->delayed_ms;

	if (!r->cnt || r->kind != ROSTER_CLASSIC)
		return;
	if (r->state != GROUP_PREPARING)
		set_state(r, GROUP_PREPARING, now_ms);
	if (is_complete)
		r->delayed_ms = 0;
	else
		r->due_ms = MIN(r->due_ms, r->delayed_ms);
	ROSTER_FOREACH(m, r)
		is_complete &= m->waits == MEMBER_JOINS;
	if (is_complete || now_ms >= r->until_ms)
		end_joining(r, now_ms);
}

/* ---- JoinGroup ---- */

static int expect(struct roster *r, struct word id)
{
	if (r->expected.len == EXPECTED_MAX * sizeof(uint64_t))
		buf_consume(&r->expected, sizeof(uint64_t));
	r->expected.err = 0;
	buf_put_le64(&r->expected, hash_xxh3(id.text, id.len));
	return r->expected.err ? ERROR_NO_MEMORY : ERROR_MEMBER_ID_REQUIRED;
}

bool roster_take_expected(struct roster *r, struct word id)
{
	uint64_t hash = hash_xxh3(id.text, id.len);
	struct buf *all = &r->expected;

	for (size_t pos = 0; pos < all->len; pos += sizeof(hash)) {
		if (le64_load(all->data + pos) != hash)
			continue;
		all->len -= sizeof(hash);
		memmove(all->data + pos, all->data + pos + sizeof(hash), all->len - pos);
		return true;
	}
	return false;
}

static bool is_compatible(const struct roster *r, const struct roster_request *q,
			  const struct roster_member *m)
{
	struct word protocol;

	if (!q->type.len || group_settings(r->core)->is_queue)
		return false;
	if (r->cnt && r->kind == ROSTER_CONSUMER && !word_is(q->type, CONSUMER_PROTOCOL))
		return false;
	if (r->kind == ROSTER_CLASSIC && r->cnt > (m != NULL) && word_compare(q->type, r->type))
		return false;
	return choose_protocol(r, q->text[MEMBER_PROTOCOLS], m, &protocol);
}

/* Such a member would make every SyncGroup fail. */
static bool owns_too_many(const struct roster *r, const struct roster_request *q)
{
	struct word list = q->text[MEMBER_PROTOCOLS], name, metadata;
	struct buf owned = { 0 };
	bool owns;

	while (word_is(q->type, CONSUMER_PROTOCOL) && !owned.err &&
	       pair_next(&list, &name, &metadata)) {
		buf_reset(&owned);
		if (metadata.len / sizeof(int32_t) > SCALED(GROUP_SHARE_MAX))
			read_classic_subscription(r, metadata, NULL, &owned);
	}
	owns = owned.err == -E2BIG;
	buf_fini(&owned);
	return owns;
}

/* Whether a restarted static member still fits the assignment. A consumer's metadata also has the
 * partitions that it owns, so only its topics are compared. */
static bool fits_assignment(const struct roster *r, const struct roster_request *q,
			    const struct roster_member *m)
{
	struct word before = roster_metadata(r, m, NULL), now;
	struct buf a = { 0 }, b = { 0 };
	bool fits;

	if (!pair_find(q->text[MEMBER_PROTOCOLS], r->protocol, &now))
		return false;
	fits = word_is(r->type, CONSUMER_PROTOCOL) &&
	       read_classic_subscription(r, before, &a, NULL) &&
	       read_classic_subscription(r, now, &b, NULL) && !a.err && !b.err &&
	       !word_compare(word_of_buf(&a), word_of_buf(&b));
	buf_fini(&a);
	buf_fini(&b);
	return fits || !word_compare(before, now);
}

/* Sets *ret_rebalances unless the member has only restarted, or has missed the last response. */
static int rejoin(struct roster *r, const struct roster_request *q, struct roster_member *m,
		  bool *ret_rebalances)
{
	bool has_restarted = word_compare(q->text[MEMBER_ID], m->text[MEMBER_ID]);
	int error;

	if (m->protocol != ROSTER_CLASSIC)
		return has_restarted ? ERROR_UNRELEASED_INSTANCE_ID : ERROR_UNKNOWN_MEMBER_ID;
	if (has_restarted && !q->is_new)
		return ERROR_FENCED_INSTANCE_ID;
	if (has_restarted)
		*ret_rebalances = r->state != GROUP_STABLE || !fits_assignment(r, q, m);
	else
		*ret_rebalances =
			word_compare(q->text[MEMBER_PROTOCOLS], m->text[MEMBER_PROTOCOLS]) ||
			r->state == GROUP_PREPARING ||
			(r->state == GROUP_STABLE && m == r->leader && !q->is_new);
	error = roster_set_texts(r, m, q->text);
	if (error)
		return error;
	m->session_ms = q->session_ms;
	m->rebalance_ms = q->rebalance_ms;
	roster_touch(r, m, q->now_ms);
	r->is_unwritten |= has_restarted;
	r->has_results |= has_restarted;
	return has_restarted && r->kind == ROSTER_CLASSIC ? pin_topics(r, m) : ERROR_NONE;
}

/* Whether a consumer group still exists, although only for static members that have left. */
static bool awaits_static_members(const struct roster *r)
{
	struct group_member_view v = { .slot = GROUP_NONE };

	while (group_member_next(r->core, v.slot, &v))
		if (v.liveness != GROUP_AWAY || !v.instance)
			return false;
	return r->kind == ROSTER_CONSUMER && group_member_cnt(r->core) && !group_exclusive(r->core);
}

static int admit(struct roster *r, const struct roster_request *q, struct roster_member **ret)
{
	bool is_first =
		!r->cnt && !(word_is(q->type, CONSUMER_PROTOCOL) && awaits_static_members(r));
	int error;

	/* The client repeats the request with its ID, so a lost response leaves no member. */
	if (q->is_new && q->confirms_id && !q->text[MEMBER_INSTANCE].text)
		return expect(r, q->text[MEMBER_ID]);
	/* A member that was removed must first give up its partitions. */
	if (!q->is_new && !roster_take_expected(r, q->text[MEMBER_ID]))
		return ERROR_UNKNOWN_MEMBER_ID;
	if (is_first) {
		error = roster_claim(r, q->place, q->who->uid, q->now_ms);
		if (error)
			return error;
		r->kind = ROSTER_CLASSIC;
	}
	error = roster_add(r, ROSTER_CLASSIC, q, ret);
	if (error && is_first)
		group_remove(r->core, roster_claim_slot(r));
	/* As in Kafka, each new member extends the initial delay. */
	if (!error && (is_first || r->delayed_ms))
		r->delayed_ms = q->now_ms + q->delay_ms;
	return error;
}

int roster_join(struct roster *r, struct roster_request *q)
{
	struct roster_member *m = q->text[MEMBER_INSTANCE].text
					  ? roster_find_instance(r, q->text[MEMBER_INSTANCE])
					  : roster_find_id(r, q->text[MEMBER_ID]);
	bool rebalances = true;
	int error;

	if (q->session_ms <= 0)
		return ERROR_INVALID_SESSION_TIMEOUT;
	if (!is_compatible(r, q, m))
		return ERROR_INCONSISTENT_GROUP_PROTOCOL;
	if (owns_too_many(r, q))
		return ERROR_GROUP_MAX_SIZE_REACHED;
	error = m ? rejoin(r, q, m, &rebalances) : admit(r, q, &m);
	if (error)
		return error;
	if (!roster_copy(&r->type, q->type))
		error = ERROR_NO_MEMORY;
	else if (r->kind == ROSTER_CONSUMER)
		error = roster_subscribe_classic(r, m, roster_metadata(r, m, NULL), q->now_ms);
	else if (!rebalances)
		return ERROR_NONE;
	if (error)
		roster_remove(r, m);
	else
		m->waits = MEMBER_JOINS;
	r->is_stale = true;
	roster_rebalance(r, q->now_ms);
	return error;
}

/* ---- SyncGroup and Heartbeat ---- */

static int check_sender(struct roster *r, const struct roster_request *q,
			struct roster_member **ret)
{
	int error = roster_find(r, q, ret);

	if (error)
		return error;
	if ((*ret)->protocol != ROSTER_CLASSIC)
		return ERROR_UNKNOWN_MEMBER_ID;
	roster_touch(r, *ret, q->now_ms);
	if (q->epoch != (*ret)->epoch)
		return ERROR_ILLEGAL_GENERATION;
	return r->state == GROUP_PREPARING ? ERROR_REBALANCE_IN_PROGRESS : ERROR_NONE;
}

int roster_heartbeat(struct roster *r, const struct roster_request *q)
{
	struct roster_member *m = NULL;
	int error = check_sender(r, q, &m);

	if (error)
		return error;
	if (m == r->leader)
		return roster_claim(r, word_of(""), m->who.uid, q->now_ms);
	return m->changed > m->epoch || m->revoking_ms < INT64_MAX ? ERROR_REBALANCE_IN_PROGRESS
								   : ERROR_NONE;
}

static int clear_assignments(struct roster *r)
{
	const struct word text[MEMBER_TEXT_CNT] = { [MEMBER_ASSIGNMENT] = word_of("") };
	int error = ERROR_NONE;

	ROSTER_FOREACH(m, r)
		error = error ?: roster_set_texts(r, m, text);
	return error;
}

static int distribute(struct roster *r, struct word assignments)
{
	struct word text[MEMBER_TEXT_CNT] = { 0 }, id;
	int error = clear_assignments(r);

	while (!error && pair_next(&assignments, &id, &text[MEMBER_ASSIGNMENT])) {
		struct roster_member *m = roster_find_id(r, id);

		error = m ? roster_set_texts(r, m, text) : ERROR_NONE;
	}
	error = error ?: pin_topics(r, NULL);
	return error ? clear_assignments(r) ?: error : ERROR_NONE;
}

int roster_sync(struct roster *r, const struct roster_request *q, struct word assignments)
{
	struct roster_member *m = NULL;
	int error = check_sender(r, q, &m);

	if (error || r->state != GROUP_COMPLETING)
		return error;
	m->waits = MEMBER_SYNCS;
	if (m != r->leader)
		return ERROR_NONE;
	error = roster_claim(r, q->place, m->who.uid, q->now_ms) ?: distribute(r, assignments);
	set_state(r, error ? GROUP_PREPARING : GROUP_STABLE, q->now_ms);
	return error;
}

int roster_get_synced(struct roster *r, const struct roster_request *q, struct buf *out)
{
	struct roster_member *m = NULL;
	int error = check_sender(r, q, &m);
	struct buf shares = { 0 };
	struct group_share held;
	uint32_t slot;

	if (error)
		return error;
	if (r->kind == ROSTER_CLASSIC) {
		PRE(r->state == GROUP_STABLE);
		buf_put(out, m->text[MEMBER_ASSIGNMENT].text, m->text[MEMBER_ASSIGNMENT].len);
		return ERROR_NONE;
	}
	roster_tell(r, m, m->epoch);
	slot = roster_slot(r, m);
	SHARES_FOREACH(s, &m->shares)
		if (share_is_assigned(s, m->epoch) &&
		    group_holds(r->core, slot, s->topic_id, s->partition, &held))
			buf_put(&shares, &held, sizeof(held));
	put_classic_assignment(&shares, out);
	buf_fini(&shares);
	return ERROR_NONE;
}
