/*
 * Reattaches members to files that have outlived a broker process, a coordinator or a forwarding
 * session (docs/internals/coordinators.md#members-across-a-failover).
 *
 * A member whose file may still be open is *awaited*, and its node gets a roll call. The member is
 * removed when the node has answered without reclaiming it, or has been dead for
 * broker.session.timeout.ms. Removing it too early is safe, because a later claim is rejected.
 *
 * The member of a roaming file (lib/protocol/roaming.h) can return through any node, so no node can
 * answer for it. It is awaited until its session.timeout.ms has passed.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include <errno.h>
#include <stdio.h>

/* A broker cannot answer for the clients of its socket. They get this long after its answer. */
#define SOCKET_GRACE_MS 3000
/* Tokens start at the time shifted by this many bits, so that coordinators use different ones. */
#define TOKEN_TIME_SHIFT 20
#define REOPENED_TEXT "the member's file was reopened"

/* An element of coordinator.awaited. It is obsolete once the slot has another ticket. */
struct awaited {
	uint8_t group_id[16];
	uint32_t slot;
	uint64_t ticket;
	int64_t seen_ms; /* when its node was last known to be alive */
	int64_t due_ms;	 /* INT64_MAX until the node has answered */
};

static uint64_t next_token(struct coordinator *c)
{
	c->last_token = MAX(c->last_token + 1, (uint64_t)c->host->now_ms << TOKEN_TIME_SHIFT);
	return c->last_token;
}

bool coordinator_is_replicated(const struct coordinator *c)
{
	const struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);

	for (uint32_t i = 0; t && i < t->part_cnt; i++) {
		const struct be_partition *p = t->parts[i];

		if (p->is_open && part_is_led(p) &&
		    !part_is_durable(p, PART_COMMITTED, part_written(p)))
			return false;
	}
	return true;
}

static void fence(struct be_member *m, const char *why)
{
	m->slot = GROUP_NONE;
	m->share_cnt = 0;
	m->fenced = true;
	m->why = why;
}

/* Takes a member from the file that has it. A waiting read of that file fails. */
static void displace(struct coordinator *c, struct be_member *m)
{
	fence(m, REOPENED_TEXT);
	c->host->mount->on_member(c->host, m->owner);
}

static bool has_same_key(const struct be_member *m, const struct group_member_view *v)
{
	return m->caller.key && v->mount.key == m->caller.key && v->uid == m->caller.uid;
}

/* Finds the member that an earlier or a later open of the same roaming file has. */
static bool find_same_key(const struct be_member *m, struct group_member_view *ret)
{
	ret->slot = GROUP_NONE;
	while (m->caller.key && group_member_next(m->g->core, ret->slot, ret))
		if (has_same_key(m, ret))
			return true;
	return false;
}

int coord_prepare_join(struct coordinator *c, const struct be_member *m, struct group_join *j,
		       struct be_why *why)
{
	const struct be_caller *who = &m->caller;
	struct group_member_view v;

	if (m->slot != GROUP_NONE)
		return 0;
	/* The client has not received the state of that member, so it cannot reclaim it. */
	if (find_same_key(m, &v)) {
		if (v.mount.turn > who->turn)
			return why_fail(why, -ESTALE, REOPENED_TEXT);
		if (v.owner)
			displace(c, v.owner);
		group_leave(m->g->core, host_round_ms(c->host), v.slot);
		coord_touch(c, m->g);
	}
	if (who->can_resume)
		j->mount = (struct group_mount){ next_token(c), who->node, who->is_socket, who->key,
						 who->turn };
	/* The consumer has restarted, or the response to its first join was lost. */
	if (j->member_id && group_member_find(m->g->core, j->member_id, &v) && v.ticket &&
	    !v.instance) {
		group_leave(m->g->core, host_round_ms(c->host), v.slot);
		coord_touch(c, m->g);
	}
	return 0;
}

/* ---- The roll call ---- */

static void call_members(struct timer *t);

static void await(struct coordinator *c, struct coord_group *g, uint32_t slot)
{
	struct awaited a = { .slot = slot,
			     .ticket = next_token(c),
			     .seen_ms = host_round_ms(c->host),
			     .due_ms = c->host->cluster
					       ? INT64_MAX
					       : host_round_ms(c->host) + SOCKET_GRACE_MS };

	memcpy(a.group_id, g->be.id, sizeof(a.group_id));
	group_await(g->core, host_round_ms(c->host), slot, a.ticket);
	buf_put(&c->awaited, &a, sizeof(a));
	/* If out of memory, the member's session timeout ends the wait. */
	c->awaited.err = 0;
	c->roll_call.fire = call_members;
	timer_arm_by(&c->host->timers, &c->roll_call, 0);
}

/* After a power loss, new records can get the offsets of lost ones. A single broker has no leader
 * epochs with which a stream could notice that, so it must start again at the committed offsets. */
static bool may_return(const struct coord_group *g, const struct group_member_view *v,
		       bool is_clean)
{
	const struct host *host = g->c->host;

	if (host->cluster)
		return true;
	return v->mount.is_socket &&
	       (!v->is_stream || g->be.is_queue || is_clean || host->has_kept_files);
}

bool coord_await_members(struct coordinator *c, struct coord_group *g, bool is_clean)
{
	struct group_member_view v = { .slot = GROUP_NONE };
	bool has_any = false;

	while (group_member_next(g->core, v.slot, &v)) {
		if (!v.mount.token || !may_return(g, &v, is_clean))
			continue;
		c->last_token = MAX(c->last_token, v.mount.token);
		await(c, g, v.slot);
		has_any = true;
	}
	return has_any;
}

bool coord_call_mount(struct coordinator *c, const struct coord_group *g, uint32_t node,
		      struct buf *sent)
{
	uint64_t tag = c->shard_cnt > 1 ? g->be.hash % c->shard_cnt + 1 : 0;
	struct remote_head head = { .kind = REMOTE_ROLL_CALL,
				    .session = tag << REMOTE_SHARD_SHIFT | REMOTE_FOR_GROUPS };

	if (node != c->host->options->node && !c->host->mount->is_live(c->host, node))
		return false;
	for (size_t pos = 0; pos < sent->len; pos += sizeof(uint64_t))
		if (le64_load(sent->data + pos) == (head.session | node))
			return true;
	buf_put_le64(sent, head.session | node);
	c->host->mount->send(c->host, node, &head, NULL, 0);
	return true;
}

/* Returns the member's group, or NULL if the wait is over. */
static struct coord_group *find_awaited(struct coordinator *c, const struct awaited *a,
					struct group_member_view *ret)
{
	struct be_group *bg = coordinator_group_by_id(c, a->group_id);
	struct coord_group *g = bg ? coord_group_of(bg) : NULL;

	return g && group_member_get(g->core, a->slot, ret) && ret->ticket == a->ticket ? g : NULL;
}

static void give_up(struct coordinator *c, struct coord_group *g, const struct group_member_view *v)
{
	LOG_AT(LOG_INFO, g->be.name, 0, "member %s on node %u has not returned", v->id,
	       v->mount.node);
	group_leave(g->core, host_round_ms(c->host), v->slot);
	coord_touch(c, g);
}

/* Returns whether the member is still awaited. */
static bool call_member(struct coordinator *c, struct awaited *a, struct buf *sent)
{
	struct group_member_view v;
	struct coord_group *g = find_awaited(c, a, &v);

	if (!g)
		return false;
	/* The call only makes the node reopen the file, if it still has it. */
	if (v.mount.key) {
		if (a->due_ms == INT64_MAX && c->host->fs)
			coord_call_mount(c, g, v.mount.node, sent);
		return a->due_ms == INT64_MAX;
	}
	if (!c->host->cluster || !c->host->fs || coord_call_mount(c, g, v.mount.node, sent))
		a->seen_ms = host_round_ms(c->host);
	else
		a->due_ms = INT64_MAX;
	if (host_round_ms(c->host) <
	    MIN(a->due_ms, a->seen_ms + c->host->options->config.session_timeout_ms))
		return true;
	give_up(c, g, &v);
	return false;
}

/* Repeats the roll call, and removes the members of dead mounts. */
static void call_members(struct timer *t)
{
	struct coordinator *c = CONTAINER_OF(t, struct coordinator, roll_call);
	struct awaited *all = (void *)c->awaited.data;
	struct buf sent = { 0 };
	size_t cnt = 0;

	for (size_t i = 0; i < c->awaited.len / sizeof(*all); i++)
		if (call_member(c, &all[i], &sent))
			all[cnt++] = all[i];
	c->awaited.len = cnt * sizeof(*all);
	timer_arm(&c->host->timers, t, cnt ? host_round_ms(c->host) + ROLL_CALL_MS : INT64_MAX);
	buf_fini(&sent);
}

void be_members_reclaimed(struct host *host, uint32_t node, uint32_t shard)
{
	struct coordinator *c = host->groups;
	struct awaited *all = (void *)c->awaited.data;

	for (size_t i = 0; i < c->awaited.len / sizeof(*all); i++) {
		struct group_member_view v;
		struct coord_group *g = find_awaited(c, &all[i], &v);

		if (!g || v.mount.node != node || g->be.hash % c->shard_cnt != shard)
			continue;
		if (v.mount.is_socket)
			all[i].due_ms =
				MIN(all[i].due_ms, host_round_ms(c->host) + SOCKET_GRACE_MS);
		else
			give_up(c, g, &v);
	}
}

/* ---- Closing ---- */

void be_member_close(struct host *host, struct be_member *m, enum be_close how)
{
	struct coordinator *c = host->groups;
	struct coord_group *g = m->g;
	struct group_member_view v;

	coord_kept_forget_member(c, m);
	coord_watch_on_close(m);
	if (!group_member_get(g->core, m->slot, &v))
		v.mount = (struct group_mount){ 0 };
	if (how == BE_CLOSE_RESTART && v.mount.key)
		group_await(g->core, host_round_ms(c->host), m->slot, next_token(c));
	else if (v.mount.token &&
		 (how == BE_CLOSE_SESSION || (how == BE_CLOSE_RESTART && v.mount.is_socket)))
		await(c, g, m->slot);
	else
		group_leave(g->core, host_round_ms(c->host), m->slot);
	if (m->slot != GROUP_NONE)
		coord_touch(c, g);
	member_free(m);
	coord_unref(c, g);
}

void be_member_quit(struct host *host, struct be_member *m)
{
	struct coordinator *c = host->groups;

	if (m->slot == GROUP_NONE || !m->claim.token)
		return;
	group_leave(m->g->core, host_round_ms(c->host), m->slot);
	fence(m, "the broker is shutting down");
	if (coord_settle(c, m->g))
		coord_touch(c, m->g);
}

/* ---- Returning ---- */

static int parse_requests(struct be_member *m, const struct be_joined *was)
{
	char message[REQUEST_SENTENCE_LEN];
	struct join_request req;
	int r = join_request_parse(was->first, was->first_len, &req, message);

	if (r)
		return r;
	m->first = req;
	if (!was->last_len)
		return 0;
	r = join_request_parse(was->last, was->last_len, &req, message);
	if (r)
		return r;
	/* Fields that the last request omitted keep their values from the first. */
	req.member = req.member ? req.member : m->first.member;
	req.instance = m->first.instance;
	m->request = req;
	return 0;
}

/* Describes a stream of the topic, or a `join` with the requests in `was`. */
static int describe(struct be_member *m, const char *id, const char *topic,
		    const struct be_joined *was)
{
	snprintf(m->id, sizeof(m->id), "%s", id);
	if (!topic)
		return parse_requests(m, was);
	m->is_stream = true;
	m->topic = strdup(topic);
	return m->topic ? 0 : -ENOMEM;
}

static int attach(struct coordinator *c, struct be_member *m)
{
	int r = group_return(m->g->core, host_round_ms(c->host), m->id, m, &m->slot);

	if (r)
		return r;
	coord_touch(c, m->g);
	coord_tell_topics(c, m->g);
	access_on_member(c, m);
	coord_tell_shares(c, m);
	return 0;
}

/* Passes the new member to its file, or frees it if err is set. */
static int finish(struct be_member *m, int err, struct be_member **ret)
{
	if (err) {
		member_free(m);
		return err;
	}
	m->g->be.refs++;
	*ret = m;
	return 0;
}

int be_member_resume(struct host *host, struct be_group *bg, const char *id, const char *topic,
		     const struct be_caller *caller, void *owner, struct be_member **ret)
{
	struct be_member *m = NULL;
	int r = coord_member_new(coord_group_of(bg), caller, owner, &m);

	PRE(topic);
	if (!r)
		r = describe(m, id, topic, NULL);
	return finish(m, r ? r : attach(host->groups, m), ret);
}

int be_member_rejoin(struct host *host, struct be_group *bg, const char *id,
		     const struct be_joined *was, const struct be_caller *caller, void *owner,
		     struct be_member **ret)
{
	struct be_member *m = NULL;
	struct buf line = { 0 };
	int r = coord_member_new(coord_group_of(bg), caller, owner, &m);

	if (!r)
		r = describe(m, id, NULL, was);
	if (!r)
		r = attach(host->groups, m);
	if (r)
		return finish(m, r, ret);
	/* Do not resend an assignment line that the member has already read. */
	coord_line(host->groups, m, &line);
	if (line.len == was->line_len && line.len && !memcmp(line.data, was->line, line.len))
		group_on_line_given(m->g->core, m->slot);
	buf_fini(&line);
	return finish(m, 0, ret);
}

/* A standalone broker has restored all files, so the remaining members have lost theirs. */
void be_members_resumed(struct host *host)
{
	struct coordinator *c = host->groups;

	for (uint32_t i = 0; i < c->group_cnt; i++)
		coord_drop_absent(c, c->groups[i]);
}

/* The member may join again, unless that would displace its successor. A lower token is that of a
 * predecessor, whose replacement was lost in a crash. */
static void reject_claim(struct be_member *m)
{
	struct group_member_view v;

	if (find_same_key(m, &v) && v.mount.turn > m->caller.turn) {
		fence(m, REOPENED_TEXT);
		return;
	}
	v.slot = GROUP_NONE;
	while (m->first.instance && group_member_next(m->g->core, v.slot, &v)) {
		if (v.instance && !strcmp(v.instance, m->first.instance) &&
		    (v.mount.token ? v.mount.token > m->claim.token : v.liveness != GROUP_AWAY)) {
			fence(m, "another process joined with the same instance");
			return;
		}
	}
	m->expelled = true;
	m->was_absent = !m->caller.is_socket || m->caller.key;
	m->why = "the member was removed while its mount was disconnected";
}

/* A client of the socket supplies its own state, and could guess the token of another user. */
static bool is_claimed(const struct be_member *m, const struct group_member_view *v)
{
	const bool is_its_file = v->mount.key || m->caller.key
					 ? has_same_key(m, v) && m->caller.turn >= v->mount.turn
					 : v->mount.node == m->caller.node;

	return v->mount.token == m->claim.token && is_its_file && v->is_stream == m->is_stream &&
	       (!m->caller.is_socket || v->uid == m->caller.uid);
}

static int take_claim(struct coordinator *c, struct be_member *m)
{
	struct group_member_view v;
	int r;

	if (!group_member_find(m->g->core, m->id, &v) || !is_claimed(m, &v)) {
		reject_claim(m);
		return 0;
	}
	/* The mount's previous session, or the client's previous connection, still has the file. */
	if (v.owner) {
		displace(c, v.owner);
		group_await(m->g->core, host_round_ms(c->host), v.slot, next_token(c));
	}
	r = attach(c, m);
	if (r)
		return r;
	if (m->caller.key)
		group_on_roamed(m->g->core, m->slot, m->caller.node, m->caller.turn);
	group_on_resumed(m->g->core, m->slot, m->claim.stamp, m->claim.generation);
	coord_begin(c, m);
	/* A crash may have lost its last subscription. If that fails now, the stored one stays. */
	if (m->request.owned)
		coord_repeat_join(c, m, &(struct be_why){ 0 });
	return 0;
}

int be_member_reclaim(struct host *host, struct be_group *bg, const char *id,
		      const struct be_claim *claim, const char *topic, const struct be_joined *was,
		      const struct be_caller *caller, void *owner, struct be_member **ret,
		      struct be_why *why)
{
	struct coordinator *c = host->groups;
	const struct be_topic *t = topic ? host_topic_find(c->host, topic) : NULL;
	struct be_member *m = NULL;
	int r = coord_refuse_away(c, coord_group_of(bg), why);

	PRE(claim->token && !topic != !was);
	if (!r)
		r = coord_member_new(coord_group_of(bg), caller, owner, &m);
	if (r)
		return r;
	m->claim = *claim;
	r = describe(m, id, topic, was);
	if (!r)
		r = access_group(c, m, why);
	if (!r && t)
		r = access_topic(c, m, t, why);
	return finish(m, r ? r : take_claim(c, m), ret);
}

const char *be_member_id(const struct be_member *m)
{
	struct group_member_view v;

	return group_member_get(m->g->core, m->slot, &v) ? v.id : "";
}

const char *be_member_claim(const struct be_member *m, struct be_claim *ret)
{
	struct group_member_view v;

	*ret = m->claim;
	ret->stamp = ret->token && group_member_get(m->g->core, m->slot, &v) ? v.stamp : 0;
	return m->id;
}

void be_member_caller(const struct be_member *m, struct buf *out, struct be_caller *ret)
{
	*ret = m->caller;
	if (session_pid_exists(m->last_tgid))
		ret->tgid = m->last_tgid;
	buf_put(out, m->client_id, sizeof(m->client_id));
	buf_put_le32(out, m->gid_cnt);
	buf_put(out, m->gids, m->gid_cnt * sizeof(*m->gids));
}

bool be_member_has_kept(const struct be_member *m, const struct be_partition *p, uint64_t stamp)
{
	struct group_share s;

	return group_holds(m->g->core, m->slot, p->topic->id, p->number, &s) && s.stamp <= stamp;
}

/* A manual commit may refer to those records. The stream itself checks its automatic commits. */
void be_member_has_read(const struct be_member *m, const struct be_partition *p, int64_t end,
			int32_t epoch)
{
	struct group_read *read = group_read_find(m->g->core, p->topic->id, p->number);

	if (!read || read->end || coord_commit_mode(m) != BE_COMMIT_MANUAL)
		return;
	read->end = end;
	read->epoch = epoch;
}

bool be_member_has_loss(const struct be_member *m, const struct be_partition *p)
{
	const struct group_read *read =
		part_is_replicated(p) && coord_commit_mode(m) == BE_COMMIT_MANUAL
			? group_read_find(m->g->core, p->topic->id, p->number)
			: NULL;

	return read && read->has_loss;
}

/* The loss is somewhere after the committed offset. */
void be_member_keep_loss(const struct be_member *m, const struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(m->g->core, p->topic->id, p->number);
	struct group_read *read = group_read_find(m->g->core, p->topic->id, p->number);

	if (!read || read->has_loss)
		return;
	read->has_loss = true;
	read->is_loss_reported = false;
	read->lost_off = o ? MAX(o->offset, (int64_t)0) : 0;
}
