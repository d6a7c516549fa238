/*
 * Members that are connected: open streams and open `join` files.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "shared/callers/caller.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

void member_free(struct be_member *m)
{
	if (!m)
		return;
	list_remove(&m->link);
	free(m->gids);
	free(m->topic);
	join_request_fini(&m->first);
	join_request_fini(&m->request);
	free(m->shares);
	free(m);
}

int coord_member_new(struct coord_group *g, const struct be_caller *caller, void *owner,
		     struct be_member **ret)
{
	struct be_member *m = calloc(1, sizeof(*m));

	if (!m)
		return -ENOMEM;
	m->g = g;
	list_init(&m->link);
	m->owner = owner;
	m->slot = GROUP_NONE;
	m->caller = *caller;
	m->opened_tgid = m->last_tgid = caller->tgid;
	/* The processes of a forwarding mount share a base. */
	if (caller->reader)
		m->last_tgid += caller->reader - caller->tgid % SESSION_FOREIGN;
	if (session_groups(caller->pid, &m->gids, &m->gid_cnt)) {
		free(m);
		return -ENOMEM;
	}
	if (caller_find(caller->pid))
		m->read_ms = MIN(MAX(caller_find(caller->pid)->read_ms, 0), g->c->host->now_ms);
	session_comm(caller->pid, m->client_id, sizeof(m->client_id));
	list_put(&g->members, &m->link);
	*ret = m;
	return 0;
}

/* ---- Joining ---- */

static int join(struct coordinator *c, struct be_member *m, struct group_join *j,
		struct be_why *why)
{
	WORK_ON_GROUP(m->g);
	char sentence[GROUP_SENTENCE_LEN] = "";
	uint32_t slot = GROUP_NONE;
	struct group_member_view v;
	bool is_new = !*m->id;
	int r;

	j->is_stream = m->is_stream;
	j->client_id = m->client_id;
	j->client_host = "localhost";
	j->uid = m->caller.uid;
	j->owner = m;
	/* A member that has been in the group before is not turned away. */
	if (is_new && coord_check_growth(c, m->g, sizeof(*m), why))
		return -ENOMEM;
	r = coord_prepare_join(c, m, j, why);
	if (r)
		return r;
	if (m->slot == GROUP_NONE)
		r = group_join(m->g->core, host_round_ms(c->host), j, &slot, sentence);
	else
		r = group_resubscribe(m->g->core, host_round_ms(c->host), m->slot, j, sentence);
	if (r)
		return why_fail(why, r, "%s", sentence);
	if (group_member_get(m->g->core, slot, &v)) {
		m->slot = slot;
		m->claim = (struct be_claim){ .token = v.mount.token };
		snprintf(m->id, sizeof(m->id), "%s", v.id);
	}
	m->expelled = m->fenced = m->was_absent = false;
	coord_touch(c, m->g);
	coord_tell_topics(c, m->g);
	if (is_new && group_excess_topic(m->g->core, slot)) {
		coord_explain_excess(group_excess_topic(m->g->core, slot), why);
		group_leave(m->g->core, host_round_ms(c->host), slot);
		m->slot = GROUP_NONE;
		coord_on_events(c, m->g);
		return -ENOSPC;
	}
	access_on_member(c, m);
	/* A fenced holder of the same instance hears of it at once. */
	coord_on_events(c, m->g);
	/* The end that it begins at is that of now, not that of the end of the round. */
	if (group_settings(m->g->core)->reset == GROUP_LATEST && coord_settle(c, m->g))
		coord_touch(c, m->g);
	return 0;
}

static int join_stream(struct coordinator *c, struct be_member *m, struct be_why *why)
{
	const char *topics[] = { m->topic };
	struct group_join j = { .topics = topics,
				.topic_cnt = 1,
				.strategy = -1,
				.session_timeout_ms = -1,
				.rebalance_timeout_ms = -1,
				.max_poll_interval_ms = -1 };

	return join(c, m, &j, why);
}

/* It waits for a topic that may be misspelt: that is said, though nothing is refused. */
static void tell_missing(struct coordinator *c, const char *topic, struct be_why *why)
{
	const char *nearest = coord_nearest_topic(c, topic);

	snprintf(why->text, sizeof(why->text),
		 "the topic %.128s does not exist yet%s%s%s; the member waits for it", topic,
		 nearest ? " (did you mean \"" : "", nearest ? nearest : "", nearest ? "\"?)" : "");
}

static int join_request(struct coordinator *c, struct be_member *m, const struct join_request *req,
			struct be_why *why)
{
	struct group_join j = { .member_id = req->member,
				.instance = req->instance,
				.topics = req->topics,
				.topic_cnt = req->topic_cnt,
				.pattern = req->pattern,
				.strategy = req->strategy,
				.session_timeout_ms = req->session_timeout_ms,
				.rebalance_timeout_ms = req->rebalance_timeout_ms,
				.max_poll_interval_ms = req->max_poll_interval_ms };

	const char *missing = NULL;
	int r;

	for (uint32_t i = 0; i < req->topic_cnt; i++) {
		struct be_topic *t = host_topic_find(c->host, req->topics[i]);

		r = t ? access_topic(c, m, t, why) : 0;
		if (r)
			return r;
		if (!t && !missing)
			missing = req->topics[i];
	}
	r = join(c, m, &j, why);
	if (!r && missing)
		tell_missing(c, missing, why);
	return r;
}

int coord_repeat_join(struct coordinator *c, struct be_member *m, struct be_why *why)
{
	int r = coord_refuse_away(c, m->g, why);

	if (!r)
		r = access_group(c, m, why);
	if (r)
		return r;
	if (m->is_stream)
		return join_stream(c, m, why);
	return join_request(c, m, m->request.owned ? &m->request : &m->first, why);
}

int be_member_open(struct host *host, struct be_group *bg, const char *topic,
		   const struct be_caller *caller, void *owner, struct be_member **ret,
		   struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct be_topic *t = host_topic_find(c->host, topic);
	struct be_member *m;
	int r = coord_refuse_away(c, coord_group_of(bg), why);

	if (!r)
		r = coord_member_new(coord_group_of(bg), caller, owner, &m);
	if (r)
		return r;
	m->is_stream = true;
	m->topic = strdup(topic);
	r = m->topic ? access_group(c, m, why) : -ENOMEM;
	if (!r && t)
		r = access_topic(c, m, t, why);
	if (!r)
		r = join_stream(c, m, why);
	if (r) {
		member_free(m);
		return r;
	}
	if (!t)
		tell_missing(c, topic, why);
	bg->refs++;
	*ret = m;
	return 0;
}

/* A first write to `join`. Takes the request on success. */
static int join_new(struct coordinator *c, struct coord_group *g, struct join_request *req,
		    const struct be_caller *caller, void *owner, struct be_member **ret,
		    struct be_why *why)
{
	struct be_member *m;
	int r = coord_member_new(g, caller, owner, &m);

	if (r)
		return r;
	r = access_group(c, m, why);
	if (!r)
		r = join_request(c, m, req, why);
	if (r) {
		member_free(m);
		return r;
	}
	m->first = *req;
	*req = (struct join_request){ 0 };
	g->be.refs++;
	*ret = m;
	return 0;
}

/* Who a member is was said with the first request; what it has from the others is what it
 * subscribes. */
static int check_same(const struct be_member *m, const struct join_request *req, struct be_why *why)
{
	const char *id = m->first.member, *instance = m->first.instance;
	struct group_member_view v;

	if (!id && group_member_get(m->g->core, m->slot, &v))
		id = v.id;
	if (req->member && id && strcmp(req->member, id) != 0)
		snprintf(why->text, sizeof(why->text),
			 "this file is joined as member %s, not %s; open it again for another "
			 "member",
			 id, req->member);
	else if (req->instance && (!instance || strcmp(req->instance, instance) != 0))
		snprintf(why->text, sizeof(why->text),
			 "this file is joined %s%s, not as instance %s; open it again for another "
			 "member",
			 instance ? "as instance " : "without an instance",
			 instance ? instance : "", req->instance);
	else
		return 0;
	return -EINVAL;
}

/* A later write: another subscription of the same member. Takes the request on success. */
static int join_again(struct coordinator *c, struct be_member *m, struct join_request *req,
		      struct be_why *why)
{
	struct join_request asked = *req;
	int r = check_same(m, req, why);

	/* It was expelled or fenced: what it asks for is to join. */
	if (!r && m->slot == GROUP_NONE)
		r = access_group(c, m, why);
	if (r)
		return r;
	group_on_line_dealt(m->g->core, host_round_ms(c->host), m->slot);
	/* What is not said again stays. */
	if (!asked.member)
		asked.member = m->first.member;
	asked.instance = m->first.instance;
	r = join_request(c, m, &asked, why);
	if (r)
		return r;
	join_request_fini(&m->request);
	m->request = asked;
	*req = (struct join_request){ 0 };
	return 0;
}

static int sign(struct coordinator *c, struct be_member *m, struct be_why *why)
{
	if (m && m->was_absent)
		return coord_repeat_join(c, m, why);
	if (!m || m->slot == GROUP_NONE) {
		snprintf(why->text, sizeof(why->text), "%s",
			 m ? m->why : "not joined yet; write topics=a,b first");
		return m ? -ESTALE : -EINVAL;
	}
	group_on_sign(m->g->core, host_round_ms(c->host), m->slot);
	return 0;
}

int be_member_join(struct host *host, struct be_group *bg, const char *text, size_t len,
		   const struct be_caller *caller, void *owner, struct be_member **m,
		   struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct join_request req;
	char sentence[SENTENCE_MAX] = "";
	int r = coord_refuse_away(c, coord_group_of(bg), why);

	if (r)
		return r;
	r = join_request_parse(text, len, &req, sentence);
	if (r)
		return why_fail(why, r, "%s", sentence);
	if (bg->deleted) {
		snprintf(why->text, sizeof(why->text), "the group was deleted");
		r = -ESTALE;
	} else if (req.is_sign) {
		r = sign(c, *m, why);
	} else if (*m) {
		(*m)->last_tgid = caller->tgid;
		r = join_again(c, *m, &req, why);
	} else {
		r = join_new(c, coord_group_of(bg), &req, caller, owner, m, why);
	}
	join_request_fini(&req);
	return r;
}

/* ---- What members are told ---- */

/* Both are in one order: *at is where the one before was found, and this one is not far. */
static uint64_t since_of(const struct be_member *m, const struct be_partition *p, uint64_t now,
			 unsigned *at)
{
	for (unsigned k = 0; k < m->share_cnt; k++) {
		unsigned i = (*at + k) % m->share_cnt;

		if (m->shares[i].part != p)
			continue;
		*at = i + 1;
		return m->shares[i].since;
	}
	return now;
}

void coord_tell_shares(struct coordinator *c, struct be_member *m)
{
	uint32_t cnt = group_shares(m->g->core, m->slot, NULL, 0), n = 0;
	uint64_t now = group_generation(m->g->core);
	unsigned at = 0;
	struct group_share *from = cnt ? malloc(cnt * sizeof(*from)) : NULL;
	struct be_share *to = cnt ? malloc(cnt * sizeof(*to)) : NULL;

	/* Without memory it keeps what it had of it, which is checked at each use. */
	if (cnt && (!from || !to)) {
		free(from);
		free(to);
		return;
	}
	if (cnt)
		cnt = MIN(cnt, group_shares(m->g->core, m->slot, from, cnt));
	for (uint32_t i = 0; i < cnt; i++) {
		struct be_topic *t = host_topic_by_id(c->host, from[i].topic_id);
		struct be_partition *p =
			t && from[i].partition < t->part_cnt ? t->parts[from[i].partition] : NULL;

		if (p)
			to[n++] = (struct be_share){ p, since_of(m, p, now, &at), from[i].leaving };
	}
	free(from);
	free(m->shares);
	m->source_changes = 0;
	m->shares = to;
	m->share_cnt = m->share_cap = n;
}

void coord_on_events(struct coordinator *c, struct coord_group *g)
{
	struct group_event ev;

	for (group_next_event(g->core, &ev); ev.kind != GROUP_EVENT_NONE;
	     group_next_event(g->core, &ev)) {
		struct be_member *m = ev.owner;

		switch (ev.kind) {
		case GROUP_EVENT_ASSIGNED:
			coord_tell_shares(c, m);
			coord_begin(c, m);
			break;
		case GROUP_EVENT_EXPELLED:
		case GROUP_EVENT_FENCED:
			m->slot = GROUP_NONE;
			m->share_cnt = 0;
			m->counted = NULL;
			m->expelled = ev.kind == GROUP_EVENT_EXPELLED;
			m->fenced = !m->expelled;
			m->why = ev.why;
			LOG_AT(LOG_INFO, g->be.name, 0, "member of process %d: %s", m->caller.tgid,
			       ev.why);
			coord_touch(c, g);
			break;
		case GROUP_EVENT_NONE:
			break;
		}
		c->host->mount->on_member(c->host, m->owner);
	}
}

/* Processes of other pid namespaces than the broker's, which all have the number 0, are not told
 * apart: none of them is a member, or all of them were. */
static bool is_of(const struct be_member *m, int32_t tgid)
{
	return !session_is_hidden(tgid) && (m->last_tgid == tgid || m->opened_tgid == tgid);
}

/* Of the members of a process, which may be several, the one that holds the partition. */
static struct be_member *holder_of(const struct coord_group *g, int32_t tgid,
				   const struct be_partition *p)
{
	struct group_member_view v;
	struct be_member *m;

	if (!p || !group_member_get(g->core, group_holder(g->core, p->topic->id, p->number), &v))
		return NULL;
	m = v.owner;
	return m && is_of(m, tgid) ? m : NULL;
}

struct be_member *coord_member_of(struct coord_group *g, int32_t tgid, const struct be_partition *p)
{
	struct be_member *opened = NULL, *holder = holder_of(g, tgid, p);

	if (holder && holder->is_stream)
		return holder;
	LIST_FOREACH(pos, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		/* Who has the group for itself holds all of it. */
		if ((!m->is_stream && !group_exclusive(g->core)) || !is_of(m, tgid))
			continue;
		if (m->last_tgid == tgid)
			return m;
		opened = m;
	}
	/* Who has no stream may have joined otherwise, and hold the partition. */
	return opened ? opened : holder;
}

struct be_member *coord_own_member(struct coord_group *g, int32_t tgid,
				   const struct be_partition *p)
{
	struct be_member *own = holder_of(g, tgid, p);

	if (!own)
		own = coord_member_of(g, tgid, NULL);
	if (own)
		return own;
	LIST_FOREACH(pos, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		if (is_of(m, tgid))
			return m;
	}
	return NULL;
}

/* ---- Reading ---- */

int be_member_begin(struct read_ctx *rc, struct host *host, struct be_member *m, int32_t tgid,
		    struct be_why *why)
{
	struct coordinator *c = host->groups;
	int r;

	m->last_tgid = tgid;
	m->read_ms = c->host->now_ms;
	if (m->g->be.deleted || m->fenced)
		return why_fail(why, -ESTALE, "%s",
				m->g->be.deleted ? "the group was deleted" : m->why);
	r = m->was_absent ? coord_repeat_join(c, m, why) : 0;
	if (r)
		return r;
	if (m->expelled) {
		r = coord_repeat_join(c, m, why);
		if (!r)
			snprintf(why->text, sizeof(why->text),
				 "%s; the member has rejoined and resumes at the committed offsets",
				 m->why);
		return r ? r : -ESTALE;
	}
	group_on_sign(m->g->core, host_round_ms(c->host), m->slot);
	/* What cannot be written now is not told: the member goes on with what it has. */
	r = coord_settle(c, m->g);
	if (m->slot == GROUP_NONE)
		return be_member_begin(rc, host, m, tgid, why);
	return r == -ESTALE ? r : m->is_stream ? coord_check_shares(rc, c, m) : 0;
}

bool be_member_refuses(struct be_member *m)
{
	return m->g->be.deleted || m->slot == GROUP_NONE;
}

void be_member_waits(struct host *host, struct be_member *m)
{
	struct coordinator *c = host->groups;

	if (m->slot != GROUP_NONE)
		group_on_wait(m->g->core, host_round_ms(c->host), m->slot);
	if (group_is_unsettled(m->g->core))
		coord_touch(c, m->g);
}

void be_member_interrupted(struct host *host, struct be_member *m)
{
	struct coordinator *c = host->groups;

	if (m->slot == GROUP_NONE)
		return;
	m->read_ms = c->host->now_ms;
	group_on_interrupt(m->g->core, host_round_ms(c->host), m->slot);
	timer_arm_by(&c->host->timers, &m->g->deadline, group_deadline_ms(m->g->core));
}

void be_member_answered(struct host *host, struct be_member *m)
{
	struct coordinator *c = host->groups;

	if (m->slot == GROUP_NONE)
		return;
	m->read_ms = c->host->now_ms;
	group_on_sign(m->g->core, host_round_ms(c->host), m->slot);
	timer_arm_by(&c->host->timers, &m->g->deadline, group_deadline_ms(m->g->core));
}

bool be_member_has_line(struct be_member *m)
{
	return m->slot == GROUP_NONE ||
	       (group_generation(m->g->core) && !group_is_unwritten(m->g->core) &&
		group_line_generation(m->g->core, m->slot) != group_generation(m->g->core));
}

int be_member_line(struct host *host, struct be_member *m, struct buf *out)
{
	struct coordinator *c = host->groups;
	int r;

	if (m->slot == GROUP_NONE)
		return -ESTALE;
	group_on_line_dealt(m->g->core, host_round_ms(c->host), m->slot);
	r = coord_settle(c, m->g);
	if (r && r != -ESTALE)
		return -ENOMSG;
	if (m->slot == GROUP_NONE)
		return -ESTALE;
	if (!be_member_has_line(m))
		return -ENOMSG;
	coord_line(c, m, out);
	if (buf_err(out))
		return -ENOMEM;
	group_on_line_given(m->g->core, m->slot);
	m->claim.generation = group_generation(m->g->core);
	return 0;
}

unsigned be_member_shares(struct be_member *m, struct be_share *ret, unsigned max)
{
	unsigned n = MIN(max, m->share_cnt);

	if (n)
		memcpy(ret, m->shares, n * sizeof(*ret));
	return m->share_cnt;
}

bool be_member_is_settled(struct be_member *m)
{
	return m->slot != GROUP_NONE && group_member_is_settled(m->g->core, m->slot);
}

int be_member_idle(struct host *host, struct be_member *m, struct be_why *why)
{
	const struct be_topic *t = m->is_barred ? host_topic_find(host, m->topic) : NULL;

	return t && access_topic(host->groups, m, t, why) ? -EACCES : -ENOMSG;
}

static bool holds(const struct be_member *m, const struct be_partition *p)
{
	return m->slot != GROUP_NONE &&
	       group_holds(m->g->core, m->slot, p->topic->id, p->number, NULL);
}

/* Commits where that moves the offset forward. */
static int commit_to(struct coordinator *c, struct be_member *m, struct be_partition *p,
		     int64_t off)
{
	const struct group_offset *now = group_offset_find(m->g->core, p->topic->id, p->number);
	struct group_offset o;
	int r;

	if (group_offset_reaches(now, off))
		return 0;
	o = coord_commit(READ_CACHED, c, m->g, p, off);
	coord_set_read_epoch(c, m->g, p, &o);
	r = coord_write_offsets(c, m->g, &o, 1);
	if (!r) {
		c->commits++;
		m->g->commits++;
	}
	return r;
}

int be_member_given(struct host *host, struct be_member *m, struct be_partition *p, int64_t off,
		    struct be_why *why)
{
	struct coordinator *c = host->groups;
	int r;

	if (!holds(m, p))
		return why_fail(why, -ESTALE, "partition %u is assigned to another member",
				p->number);
	if (coord_commit_mode(m) == BE_COMMIT_ON_READ) {
		const struct group_offset *now =
			group_offset_find(m->g->core, p->topic->id, p->number);
		bool is_new = !group_offset_reaches(now, off);

		r = commit_to(c, m, p, off);
		if (!r)
			r = coord_keep_read(c, m, is_new);
		if (r == -EINPROGRESS)
			return r;
		if (r)
			return why_fail(why, r, "the automatic commit for this read failed: %s",
					log_errno_name(r));
	}
	m->counted = NULL;
	group_on_given(m->g->core, m->slot, p->topic->id, p->number, off);
	coord_note_read(m->g, p, off);
	return 0;
}

void be_member_dealt(struct host *host, struct be_member *m, struct be_partition *p, int64_t off)
{
	struct coordinator *c = host->groups;
	int r;

	if (!holds(m, p))
		return;
	if (coord_commit_mode(m) == BE_COMMIT_NEXT_READ) {
		r = commit_to(c, m, p, off);
		if (r)
			LOG_AT(LOG_WARN, m->g->be.name, r, "cannot commit offset %lld of %s %u",
			       (long long)off, p->topic->name, p->number);
	}
	group_on_dealt(m->g->core, m->slot, p->topic->id, p->number, off);
	if (group_is_unsettled(m->g->core))
		coord_touch(c, m->g);
}

/* Whether a letter about the record has failed since it was asked for: said once. */
static int take_failure(struct coord_group *g, const struct be_partition *p, int64_t off,
			struct be_why *why)
{
	struct letter_failed *f = &g->failed;
	int r = f->err;

	if (!r || f->partition != p->number || f->offset != off ||
	    memcmp(f->topic_id, p->topic->id, 16) != 0)
		return 0;
	f->err = 0;
	return why_fail(why, r, "cannot store the dead-letter record for offset %lld: %s",
			(long long)off, log_errno_name(r));
}

int be_member_deliver(struct read_ctx *rc, struct host *host, struct be_member *m,
		      struct be_partition *p, int64_t off, struct be_why *why)
{
	struct coordinator *c = host->groups;
	const struct group_offset *now;
	struct group_offset o;
	char reason[128];
	int r;

	if (!holds(m, p))
		return -ESTALE;
	r = take_failure(m->g, p, off, why);
	if (r)
		return r;
	if (m->counted == p && m->counted_off == off)
		return coord_keep_read(c, m, false);
	if (letter_is_under_way(c, m->g, p))
		return -EBUSY;
	now = group_offset_find(m->g->core, p->topic->id, p->number);
	if (group_offset_reaches(now, off + 1))
		return -ENOMSG;
	if (group_deliver(m->g->core, p->topic->id, p->number, off, &o)) {
		o.commit_ms = c->host->now_ms;
		r = coord_write_offsets(c, m->g, &o, 1);
		m->counted = r ? NULL : p;
		m->counted_off = off;
		return r ? r : coord_keep_read(c, m, true);
	}
	snprintf(reason, sizeof(reason), "delivered %u times without a commit",
		 group_deliveries(&o, off));
	r = letter_begin(rc, c, m->g, p, off, reason, strlen(reason), 0, why);
	if (r == -EBUSY)
		c->letters_short = true;
	return r == -EINPROGRESS ? -EBUSY : r;
}

bool be_member_rests(struct host *host, struct be_member *m, struct be_partition *p, int64_t off)
{
	struct coordinator *c = host->groups;
	int64_t until = group_rests_until(m->g->core, p->topic->id, p->number, off);

	/* It is being delivered. */
	if (until <= host_round_ms(c->host) || (m->counted == p && m->counted_off == off))
		return false;
	timer_arm_by(&c->host->timers, &m->g->retry, until);
	return true;
}
