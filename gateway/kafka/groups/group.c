#include "gateway/kafka/groups/group.h"

#include "gateway/kafka/limits.h"

#include <stdlib.h>
#include <string.h>

void group_init(struct group *g)
{
	*g = (struct group){ 0 };
}

static void member_free(struct member *m)
{
	free(m->id);
	free(m->instance);
	free(m->client_id);
	free(m->host);
	buf_fini(&m->protocols);
	buf_fini(&m->assignment);
	buf_fini(&m->pins);
	free(m);
}

void group_fini(struct group *g)
{
	for (unsigned i = 0; i < g->cnt; i++)
		member_free(g->v[i]);
	free(g->v);
	free(g->type);
	free(g->protocol);
	group_init(g);
}

static char *copy_word(struct word w)
{
	return strndup(w.text ? w.text : "", w.len);
}

/* ---- Lists ---- */

static bool list_find(const struct buf *list, struct word name, struct word *ret_value)
{
	const uint8_t *at, *value;
	uint32_t len, value_len;
	struct cursor c;

	cur_init(&c, list->data, list->len);
	while (cur_left(&c) && !record_header_next(&c, &at, &len, &value, &value_len)) {
		if (len != name.len || memcmp(at, name.text, len) != 0)
			continue;
		*ret_value = (struct word){ (const char *)value, value_len };
		return true;
	}
	return false;
}

static bool is_same(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && (!a->len || !memcmp(a->data, b->data, a->len));
}

/* ---- Members ---- */

struct member *group_find(const struct group *g, const char *id)
{
	for (unsigned i = 0; i < g->cnt; i++)
		if (!strcmp(g->v[i]->id, id))
			return g->v[i];
	return NULL;
}

struct word member_metadata(const struct group *g, const struct member *m)
{
	struct word found = { .text = "" };

	if (g->protocol)
		list_find(&m->protocols, (struct word){ g->protocol, strlen(g->protocol) }, &found);
	return found;
}

static struct member *find_instance(const struct group *g, struct word instance)
{
	for (unsigned i = 0; instance.text && i < g->cnt; i++)
		if (g->v[i]->instance && word_is(instance, g->v[i]->instance))
			return g->v[i];
	return NULL;
}

/* Finds the sender. A static member is found by its instance ID, which has one member ID at a
 * time. */
static int find_member(const struct group *g, const struct group_who *who, struct member **ret)
{
	struct member *m = find_instance(g, who->instance);

	if (m && !word_is(who->member, m->id))
		return ERROR_FENCED_INSTANCE_ID;
	for (unsigned i = 0; !who->instance.text && !m && i < g->cnt; i++)
		if (word_is(who->member, g->v[i]->id))
			m = g->v[i];
	*ret = m;
	return m ? ERROR_NONE : ERROR_UNKNOWN_MEMBER_ID;
}

static struct member *add_member(struct group *g, const struct group_join *j)
{
	struct member *m;

	if (g->cnt == g->cap) {
		unsigned cap = g->cap ? g->cap * 2 : 8;
		struct member **v = reallocarray(g->v, cap, sizeof(struct member *));

		if (!v)
			return NULL;
		g->v = v;
		g->cap = cap;
	}
	m = calloc(1, sizeof(*m));
	if (!m)
		return NULL;
	m->id = copy_word(j->who.member);
	m->instance = j->who.instance.text ? copy_word(j->who.instance) : NULL;
	m->client_id = copy_word(j->client_id);
	m->host = copy_word(j->host);
	if (!m->id || !m->client_id || !m->host || (j->who.instance.text && !m->instance)) {
		member_free(m);
		return NULL;
	}
	g->v[g->cnt++] = m;
	return m;
}

static void remove_member(struct group *g, struct member *m)
{
	unsigned i = 0;

	while (g->v[i] != m)
		i++;
	memmove(g->v + i, g->v + i + 1, (--g->cnt - i) * sizeof(struct member *));
	if (g->leader == m)
		g->leader = NULL;
	member_free(m);
}

/* ---- States ---- */

/* Starts a rebalance. All members must rejoin. */
static void begin_joining(struct group *g, int64_t now_ms)
{
	int32_t longest = 0;

	for (unsigned i = 0; i < g->cnt; i++) {
		longest = MAX(longest, g->v[i]->rebalance_ms);
		if (g->v[i]->waits == MEMBER_SYNCS)
			g->v[i]->waits = MEMBER_FREE;
	}
	if (g->state != GROUP_JOINING)
		g->until_ms = now_ms + longest;
	g->state = GROUP_JOINING;
}

/* Returns a copy of the first protocol in list that all members support. Returns NULL if there is
 * none or memory runs out. */
static char *choose_protocol(const struct group *g, const struct buf *list)
{
	const uint8_t *at, *value;
	uint32_t len, value_len;
	struct word unused;
	struct cursor c;

	cur_init(&c, list->data, list->len);
	while (cur_left(&c) && !record_header_next(&c, &at, &len, &value, &value_len)) {
		struct word name = { (const char *)at, len };
		unsigned i = 0;

		while (i < g->cnt && list_find(&g->v[i]->protocols, name, &unused))
			i++;
		if (i == g->cnt)
			return copy_word(name);
	}
	return NULL;
}

static void end_joining(struct group *g, int64_t now_ms)
{
	/* A static member keeps its place until its session expires. */
	for (unsigned i = g->cnt; i-- > 0;)
		if (g->v[i]->waits != MEMBER_JOINS && !g->v[i]->instance)
			remove_member(g, g->v[i]);
	g->generation++;
	free(g->protocol);
	g->protocol = NULL;
	if (!g->cnt) {
		g->state = GROUP_EMPTY;
		return;
	}
	for (unsigned i = 0; !g->leader && i < g->cnt; i++)
		if (g->v[i]->waits == MEMBER_JOINS)
			g->leader = g->v[i];
	g->leader = g->leader ? g->leader : g->v[0];
	g->protocol = choose_protocol(g, &g->leader->protocols);
	g->state = GROUP_SYNCING;
	for (unsigned i = 0; i < g->cnt; i++) {
		struct member *m = g->v[i];

		if (m->waits == MEMBER_JOINS)
			m->seen_ms = now_ms;
		m->waits = MEMBER_FREE;
		buf_reset(&m->assignment);
	}
}

static void try_end_joining(struct group *g, int64_t now_ms)
{
	bool is_over = now_ms >= g->until_ms;

	if (g->state != GROUP_JOINING)
		return;
	for (unsigned i = 0; !is_over && i < g->cnt; i++)
		if (g->v[i]->waits != MEMBER_JOINS)
			return;
	end_joining(g, now_ms);
}

static void leave(struct group *g, int64_t now_ms, struct member *m)
{
	remove_member(g, m);
	begin_joining(g, now_ms);
	try_end_joining(g, now_ms);
}

static bool is_expired(const struct member *m, int64_t now_ms)
{
	return m->waits == MEMBER_FREE && now_ms - m->seen_ms >= m->session_ms;
}

void group_step(struct group *g, int64_t now_ms)
{
	for (unsigned i = g->cnt; i-- > 0;)
		if (i < g->cnt && is_expired(g->v[i], now_ms))
			leave(g, now_ms, g->v[i]);
	try_end_joining(g, now_ms);
}

int64_t group_due_ms(const struct group *g)
{
	int64_t due_ms = g->state == GROUP_JOINING ? g->until_ms : INT64_MAX;

	for (unsigned i = 0; i < g->cnt; i++)
		if (g->v[i]->waits == MEMBER_FREE)
			due_ms = MIN(due_ms, g->v[i]->seen_ms + g->v[i]->session_ms);
	return due_ms;
}

/* ---- Requests ---- */

/* Whether the joining member shares a protocol with all other members. */
static bool is_compatible(const struct group *g, const struct group_join *j,
			  const struct member *old)
{
	bool is_alone = !g->cnt || (g->cnt == 1 && old);
	char *protocol;

	if (is_alone)
		return j->protocols->len;
	if (!g->type || !word_is(j->type, g->type))
		return false;
	protocol = choose_protocol(g, j->protocols);
	free(protocol);
	return protocol;
}

/* Whether an existing member can rejoin without a rebalance, because it only missed the response
 * for this generation or is a static member that has restarted. */
static bool can_skip_rebalance(const struct group *g, const struct group_join *j,
			       const struct member *m, bool has_restarted)
{
	return is_same(&m->protocols, j->protocols) &&
	       (g->state == GROUP_SYNCING ||
		(g->state == GROUP_STABLE && (has_restarted || m != g->leader)));
}

static int take_join(struct group *g, const struct group_join *j, struct member *m)
{
	char *type = copy_word(j->type);

	buf_reset(&m->protocols);
	buf_put(&m->protocols, j->protocols->data, j->protocols->len);
	if (!type || buf_err(&m->protocols)) {
		free(type);
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	}
	free(g->type);
	g->type = type;
	m->session_ms = j->session_ms;
	m->rebalance_ms = j->rebalance_ms;
	return ERROR_NONE;
}

int group_join(struct group *g, int64_t now_ms, const struct group_join *j, struct member **ret)
{
	struct member *m = find_instance(g, j->who.instance);
	bool has_restarted = m && !word_is(j->who.member, m->id);
	int error;

	if (has_restarted && !j->is_new)
		return ERROR_FENCED_INSTANCE_ID;
	for (unsigned i = 0; !m && i < g->cnt; i++)
		if (word_is(j->who.member, g->v[i]->id))
			m = g->v[i];
	if (!is_compatible(g, j, m))
		return ERROR_INCONSISTENT_GROUP_PROTOCOL;
	/* A member that was removed must first give up its partitions. */
	if (!m && !j->is_new && !j->is_expected)
		return ERROR_UNKNOWN_MEMBER_ID;
	if (!m && g->cnt == KAFKA_MEMBERS_MAX)
		return ERROR_GROUP_MAX_SIZE_REACHED;
	if (has_restarted) {
		char *id = copy_word(j->who.member);

		if (!id)
			return ERROR_COORDINATOR_NOT_AVAILABLE;
		free(m->id);
		m->id = id;
		buf_reset(&m->pins);
	}
	if (m && can_skip_rebalance(g, j, m, has_restarted)) {
		m->seen_ms = now_ms;
		*ret = m;
		return ERROR_NONE;
	}
	m = m ? m : add_member(g, j);
	if (!m)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	error = take_join(g, j, m);
	if (error) {
		leave(g, now_ms, m);
		return error;
	}
	m->seen_ms = now_ms;
	begin_joining(g, now_ms);
	m->waits = MEMBER_JOINS;
	try_end_joining(g, now_ms);
	*ret = m;
	return ERROR_NONE;
}

int group_check(struct group *g, int64_t now_ms, const struct group_who *who, struct member **ret)
{
	int error = find_member(g, who, ret);

	if (error)
		return error;
	(*ret)->seen_ms = now_ms;
	return who->generation == g->generation ? ERROR_NONE : ERROR_ILLEGAL_GENERATION;
}

int group_heartbeat(struct group *g, int64_t now_ms, const struct group_who *who)
{
	struct member *m;
	int error = group_check(g, now_ms, who, &m);

	return error ? error : g->state == GROUP_JOINING ? ERROR_REBALANCE_IN_PROGRESS : ERROR_NONE;
}

int group_sync(struct group *g, int64_t now_ms, const struct group_who *who,
	       const struct buf *assignments, struct member **ret)
{
	int error = group_heartbeat(g, now_ms, who);
	struct word found;

	if (error)
		return error;
	error = find_member(g, who, ret);
	if (error || g->state == GROUP_STABLE)
		return error;
	(*ret)->waits = MEMBER_SYNCS;
	if (*ret != g->leader)
		return ERROR_NONE;
	for (unsigned i = 0; i < g->cnt; i++) {
		struct member *m = g->v[i];

		if (list_find(assignments, (struct word){ m->id, strlen(m->id) }, &found))
			buf_put(&m->assignment, found.text, found.len);
		if (m->waits == MEMBER_SYNCS)
			m->seen_ms = now_ms;
		m->waits = MEMBER_FREE;
	}
	g->state = GROUP_STABLE;
	return ERROR_NONE;
}

int group_leave(struct group *g, int64_t now_ms, const struct group_who *who)
{
	struct member *m = find_instance(g, who->instance);
	int error = ERROR_NONE;

	/* An operator may remove a static member by its instance ID alone. */
	if (!m || who->member.len)
		error = find_member(g, who, &m);
	if (!error)
		leave(g, now_ms, m);
	return error;
}
