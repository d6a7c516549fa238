#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "lib/base/name.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Which groups there are ---- */

struct be_group *be_group_find(struct host *host, const char *name)
{
	struct coord_group *g = coord_find(host->groups, name);

	return g ? &g->be : NULL;
}

struct be_group *be_group_by_serial(struct host *host, uint64_t serial)
{
	struct coordinator *c = host->groups;
	struct coord_group *g = serials_find(&c->by_serial, serial);

	return g ? &g->be : NULL;
}

struct be_group *be_group_next(struct host *host, const char *after)
{
	struct coordinator *c = host->groups;
	uint32_t i = coord_position(c, after);

	if (i < c->group_cnt && !strcmp(c->groups[i]->be.name, after))
		i++;
	return i < c->group_cnt && !c->groups[i]->be.key ? &c->groups[i]->be : NULL;
}

static void group_free_all(struct coordinator *c, struct coord_group *g)
{
	LIST_FOREACH_SAFE(pos, tmp, &g->members)
		member_free(LIST_ENTRY(pos, struct be_member, link));
	host_set_state(c->host, &g->charge, 0, 0);
	list_remove(&g->link);
	serials_remove(&c->by_serial, g->be.serial);
	coord_roster_fini(g);
	coord_watch_free(g);
	group_free(g->core);
	buf_fini(&g->label);
	buf_fini(&g->report);
	buf_fini(&g->loaded);
	timer_cancel(&g->deadline);
	timer_cancel(&g->retry);
	free(g->be.key);
	free(g);
}

void coord_unref(struct coordinator *c, struct coord_group *g)
{
	PRE(g->be.refs > 0);
	if (!--g->be.refs && g->be.deleted)
		group_free_all(c, g);
}

void coordinator_unref(struct coordinator *c, struct be_group *g)
{
	coord_unref(c, coord_group_of(g));
}

void be_group_unref(struct host *host, struct be_group *bg)
{
	coord_unref(host->groups, coord_group_of(bg));
}

static_assert(BE_COMMIT_NEXT_READ + COMMIT_SHELL == BE_COMMIT_SHELL, "the same order");

/* Takes over what the metadata say of the group now. */
static void refresh(struct coord_group *g, const struct metadata_group *mg)
{
	struct group_settings set;
	struct group_config config;

	group_config_merge(&mg->own, metadata_version(host_metadata(g->c->host)), &config);
	coord_settings_of(&config, &set);
	group_set_settings(g->core, &set);
	g->be.uid = mg->uid;
	g->be.gid = mg->gid;
	g->be.mode = mg->mode;
	g->be.created_ms = mg->created_ms;
	g->be.changed_ms = mg->trash.key ? mg->trash.changed_ms : MAX(mg->config_ms, mg->perms_ms);
	g->be.max_poll_records = set.max_poll_records;
	g->be.counts_deliveries = set.max_deliveries > 0;
	g->be.commit = (enum be_commit_mode)(BE_COMMIT_NEXT_READ + config.commit);
	g->be.is_queue = set.is_queue;
	g->kafka.roster.is_stale = true;
}

static void on_deadline(struct timer *t)
{
	struct coord_group *g = CONTAINER_OF(t, struct coord_group, deadline);
	struct timers *timers = &g->c->host->timers;
	WORK_ON_GROUP(g);

	if (g->be.deleted)
		return;
	group_tick(g->core, timers->now_ms);
	coord_roster_tick(g, timers->now_ms);
	coord_touch(g->c, g);
	timer_arm(timers, t, group_deadline_ms(g->core));
}

static void on_backoff_over(struct timer *t)
{
	struct coord_group *g = CONTAINER_OF(t, struct coord_group, retry);
	WORK_ON_GROUP(g);

	if (!g->be.deleted)
		coord_wake(g->c, g);
}

/* Gives the group its name or key, and its serial. */
static void put_in(struct coordinator *c, struct coord_group *g, const struct metadata_group *mg)
{
	uint32_t at = coord_position(c, mg->trash.key ?: mg->name);

	ARRAY_RESERVE_FUNDED(c->groups, c->group_cnt, c->group_cap, 64);
	ARRAY_OPEN_GAP(c->groups, c->group_cnt, at);
	c->groups[at] = g;
	snprintf(g->be.name, sizeof(g->be.name), "%s", mg->name);
	free(g->be.key);
	g->be.key = mg->trash.key ? fund_strndup(mg->trash.key, TRASH_KEY_LEN) : NULL;
	g->be.life = mg->trash.life;
	g->be.serial = host_serial_add(&c->by_serial, mg->id, g->be.life, g);
}

static void take_out(struct coordinator *c, struct coord_group *g)
{
	uint32_t at = coord_position(c, coord_key(g));

	memmove(c->groups + at, c->groups + at + 1, (c->group_cnt - at - 1) * sizeof(*c->groups));
	c->group_cnt--;
}

/* The group was moved to the trash or restored, and is not in c->groups. */
static void change_life(struct coordinator *c, struct coord_group *g,
			const struct metadata_group *mg)
{
	struct group_member_view v;

	serials_remove(&c->by_serial, g->be.serial);
	put_in(c, g, mg);
	refresh(g, mg);
	group_rename(g->core, mg->name);
	coord_watch_free(g);
	if (g->be.key && coord_write_notices(c, g))
		LOG_AT(LOG_INFO, g->be.name, 0, "lag monitors may miss the deletion");
	/* A member may have joined since the deletion was proposed. */
	while (g->be.key && group_member_next(g->core, GROUP_NONE, &v))
		group_remove(g->core, v.slot);
	coord_touch(c, g);
	coord_roster_wake(g);
	coord_on_events(c, g);
	c->host->mount->on_group_deleted(c->host, &g->be);
}

/* Every group in the metadata must exist here, so a failed allocation stops the process. */
static struct coord_group *add(struct coordinator *c, const struct metadata_group *mg)
{
	struct coord_group *g = fund_calloc(1, sizeof(*g));
	struct group_settings set;
	struct group_config config;

	put_in(c, g, mg);
	memcpy(g->be.id, mg->id, 16);
	g->be.hash = coordinator_hash(mg->trash.home ?: mg->name);
	g->is_quarantined = quarantine_has(OF_GROUPS, mg->name);
	group_config_merge(&mg->own, metadata_version(host_metadata(c->host)), &config);
	coord_settings_of(&config, &set);
	g->core = group_new(mg->name, mg->id, &set);
	coord_roster_init(c, g);
	list_init(&g->members);
	list_init(&g->pending);
	list_init(&g->link);
	g->c = c;
	g->deadline.fire = on_deadline;
	g->retry.fire = on_backoff_over;
	/* Where no record says otherwise it never had a member. */
	g->emptied_ms = mg->created_ms;
	refresh(g, mg);
	return g;
}

static void remove_group(struct coordinator *c, struct coord_group *g)
{
	int r = coord_write_nulls(c, g, true);

	if (r && r != -ENOENT)
		LOG_AT(LOG_WARN, g->be.name, r,
		       "cannot remove the group's offsets; retrying at the next startup");
	if (g->queue)
		c->hooks->on_deleted(g->queue);
	coord_forget_holds(c, g, true);
	letters_forget(c, g, false);
	redrive_forget(g, -ESTALE);
	g->be.deleted = true;
	group_on_deleted(g->core);
	coord_roster_wake(g);
	coord_on_events(c, g);
	c->host->mount->on_group_deleted(c->host, &g->be);
	list_remove(&g->link);
	take_out(c, g);
	if (!g->be.refs)
		group_free_all(c, g);
}

void coordinator_on_replaced(struct coordinator *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct coord_group *moved = NULL;

	for (uint32_t i = c->group_cnt; i-- > 0;) {
		struct coord_group *g = c->groups[i];
		const struct metadata_group *mg = metadata_find_group_id(md, g->be.id);

		if (!mg)
			remove_group(c, g);
		else if (mg->trash.life != g->be.life) {
			take_out(c, g);
			g->next_moved = moved;
			moved = g;
		}
	}
	/* Their new names are free only now. */
	for (; moved; moved = moved->next_moved)
		change_life(c, moved, metadata_find_group_id(md, moved->be.id));
	for (uint32_t i = 0; i < metadata_group_cnt(md); i++) {
		const struct metadata_group *mg = metadata_group_at(md, i);
		struct coord_group *g = coord_find(c, mg->trash.key ?: mg->name);

		if (g)
			refresh(g, mg);
		else
			g = add(c, mg);
		c->hooks->on_config(c, g);
	}
}

/* A group that has left the trash still has its old key here. */
static struct coord_group *find_changed(struct coordinator *c, const struct metadata_result *res)
{
	if (res->kind != METADATA_GROUP_RESTORE && res->kind != METADATA_GROUP_PURGE)
		return coord_find(c, res->group);
	for (uint32_t i = c->group_cnt; i-- > 0;)
		if (!memcmp(c->groups[i]->be.id, res->group_id, 16))
			return c->groups[i];
	return NULL;
}

void coordinator_on_applied(struct coordinator *c, const struct metadata_result *res,
			    struct completion *token)
{
	const struct metadata_group *mg =
		metadata_find_group_id(host_metadata(c->host), res->group_id);
	struct coord_group *g = res->err ? NULL : find_changed(c, res);
	struct be_why why = { 0 };

	snprintf(why.text, sizeof(why.text), "%s", res->sentence);
	if (!res->err && !res->repeated) {
		switch (res->kind) {
		case METADATA_GROUP_CREATE:
			add(c, mg);
			LOG_AT(LOG_INFO, res->group, 0, "group created");
			break;
		case METADATA_GROUP_DELETE:
		case METADATA_GROUP_PURGE:
			LOG_AT(LOG_INFO, g->be.key ? g->be.key + 1 : res->group, 0, "%s",
			       g->be.key ? "purged from the trash" : "group deleted");
			remove_group(c, g);
			break;
		case METADATA_GROUP_TRASH ... METADATA_GROUP_RESTORE:
			take_out(c, g);
			change_life(c, g, mg);
			c->hooks->on_config(c, g);
			LOG_AT(LOG_INFO, res->group, 0, "group %s%s",
			       g->be.key ? "deleted; it is now trash/groups/"
					 : "restored from the trash",
			       g->be.key ? g->be.key + 1 : "");
			break;
		case METADATA_GROUP_CONFIG:
			refresh(g, mg);
			c->hooks->on_config(c, g);
			coord_touch(c, g);
			if (timer_due_ms(&g->retry) < INT64_MAX)
				coord_wake(c, g);
			LOG_AT(LOG_INFO, res->group, 0, "configuration changed");
			break;
		default:
			refresh(g, mg);
			break;
		}
	}
	if (token)
		complete(token, res->err, &why);
}

/* ---- Changes of the metadata ---- */

static int propose_group(struct coordinator *c, const char *name, const struct be_caller *caller,
			 uint32_t mode, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_CREATE,
				    .actor = metadata_actor_of(caller->uid),
				    .uid = caller->uid,
				    .mode = (uint16_t)mode };
	int r;

	/* Dead letters are written as the owner and this group, which must outlast the owner. */
	cmd.gid = host_team_of(c->host, caller, ACL_GROUP, name);
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	r = disk_random(c->host->disk, cmd.group_id, 16);
	return r ? r : host_propose(c->host, &cmd, token, why);
}

/* The internal topic, with the settings that make it what it is. */
static int propose_offsets_topic(struct coordinator *c, struct be_why *why)
{
	const struct config *conf = &c->host->options->config;
	struct metadata_cmd cmd;
	int r;

	host_state_topic(c->host, OFFSETS_TOPIC, (uint32_t)conf->offsets_partitions, &cmd);
	r = disk_random(c->host->disk, cmd.topic_id, 16);
	return r ? r : host_propose(c->host, &cmd, NULL, why);
}

void coord_make_topic(struct coordinator *c)
{
	struct be_why why;

	if (!c->making_offsets)
		c->making_offsets = propose_offsets_topic(c, &why) == -EINPROGRESS;
}

struct coord_wait *coord_wait_new(struct list *on, struct coord_group *g, enum be_group_file file,
				  const struct be_caller *caller, const char *text, size_t len,
				  struct completion *token)
{
	struct coord_wait *w = calloc(1, sizeof(*w));

	if (!w)
		return NULL;
	w->text = malloc(len + 1);
	if (!w->text) {
		free(w);
		return NULL;
	}
	memcpy(w->text, text, len);
	w->text[len] = 0;
	w->len = len;
	w->g = g;
	w->file = file;
	w->caller = *caller;
	w->token = token;
	list_put(on, &w->link);
	return w;
}

void coord_wait_free(struct coordinator *c, struct coord_wait *w)
{
	list_remove(&w->link);
	if (w->topic)
		host_topic_unref(c->host, w->topic);
	free(w->text);
	free(w);
}

int be_group_create(struct host *host, const char *name, const struct be_caller *caller,
		    uint32_t mode, struct completion *token, struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct coord_wait *w;
	int r;

	if (strlen(name) > GROUP_NAME_MAX)
		return why_fail(why, -ENAMETOOLONG, "a group name must be at most %d bytes long",
				GROUP_NAME_MAX);
	if (host_topic_find(c->host, OFFSETS_TOPIC))
		return propose_group(c, name, caller, mode, token, why);
	/* The first group of all: its offsets need their topic. */
	w = coord_wait_new(&c->new_groups, NULL, BE_GROUP_COMMIT, caller, name, strlen(name),
			   token);
	if (!w)
		return -ENOMEM;
	w->mode = mode;
	if (c->making_offsets)
		return -EINPROGRESS;
	r = propose_offsets_topic(c, why);
	if (r == -EINPROGRESS)
		c->making_offsets = true;
	else
		coord_wait_free(c, w);
	return r;
}

int be_group_delete(struct host *host, struct be_group *g, const struct be_caller *caller,
		    struct completion *token, struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_DELETE,
				    .actor = metadata_actor_of(caller->uid) };
	/* Only the coordinator knows whether it has members. */
	int r = coord_refuse_away(c, coord_group_of(g), why);

	if (r)
		return r;
	if (host_check_caller(host, caller, ACL_OBJECT(ACL_GROUP, g), ACL_DELETE, MAY_OWN, why))
		return -EACCES;
	memcpy(cmd.group_id, g->id, 16);
	return be_group_check_empty(host, g, why) ?: host_propose(c->host, &cmd, token, why);
}

int be_group_config(struct host *host, struct be_group *g, const struct be_caller *caller,
		    const char *text, size_t len, struct completion *token, struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_CONFIG,
				    .actor = metadata_actor_of(caller->uid) };
	int r;

	if (host_check_caller(host, caller, ACL_OBJECT(ACL_GROUP, g), ACL_ALTER_CONFIGS, MAY_OWN,
			      why))
		return -EACCES;
	r = setting_changes_parse(&group_rules, text, len, cmd.group_changes, &cmd.group_change_cnt,
				  why->text);
	if (r || !cmd.group_change_cnt)
		return r;
	r = access_dlq(c, g, caller, &cmd, why)
		    ?: coord_check_config(c, coord_group_of(g), &cmd, why);
	memcpy(cmd.group_id, g->id, 16);
	return r ? r : host_propose(c->host, &cmd, token, why);
}

int be_group_perm(struct host *host, struct be_group *g, const struct be_caller *caller,
		  const struct be_perm *perm, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd;

	host_perms_cmd(METADATA_GROUP_PERMS, caller->uid, perm, &cmd);
	memcpy(cmd.group_id, g->id, 16);
	return host_propose(host, &cmd, token, why);
}

/* ---- Topics ---- */

const char *coord_nearest_topic(struct coordinator *c, const char *name)
{
	struct be_topic *t = host_topic_next(c->host, "");
	const char *nearest = NULL;

	for (uint32_t n = 0; t && n < NEAREST_TOPICS; n++, t = host_topic_next(c->host, t->name)) {
		const char *const names[] = { nearest ? nearest : t->name, t->name };

		if (!t->internal)
			nearest = name_nearest(name, names, ARRAY_CNT(names));
	}
	return nearest;
}

int coord_tell(struct coordinator *c, struct coord_group *g, const char *name,
	       const struct be_topic *t)
{
	static const uint8_t none[16];
	bool is_there = t && !topic_is_gone(t);
	struct be_why why;
	int r = group_on_topic(g->core, name, is_there ? t->id : none, is_there ? t->part_cnt : 0);

	if (r) {
		coord_explain_excess(name, &why);
		LOG_AT(LOG_WARN, g->be.name, r, "cannot assign the partitions of topic %s", name);
	}
	if (r == -ENOSPC)
		c->host->ops->note(c->host, r, g->be.uid, "groups", why.text);
	if (group_is_unsettled(g->core))
		coord_touch(c, g);
	return r;
}

void coord_tell_topics(struct coordinator *c, struct coord_group *g)
{
	const char *name;

	while (group_topics_due(g->core, &name)) {
		struct be_topic *t;

		/* The same name would be due again. */
		if (name && coord_tell(c, g, name, host_topic_find(c->host, name)) == -ENOMEM)
			return;
		if (name)
			continue;
		for (t = host_topic_next(c->host, ""); t; t = host_topic_next(c->host, t->name)) {
			if (topic_is_consumable(t) && group_wants(g->core, t->name))
				coord_tell(c, g, t->name, t);
		}
	}
}

void coord_on_offsets_topic(struct coordinator *c)
{
	c->making_offsets = false;
	while (!list_is_empty(&c->new_groups)) {
		struct coord_wait *w = LIST_ENTRY(c->new_groups.next, struct coord_wait, link);
		struct be_why why = { 0 };
		int r = propose_group(c, w->text, &w->caller, w->mode, w->token, &why);
		struct completion *token = w->token;

		coord_wait_free(c, w);
		if (r != -EINPROGRESS)
			complete(token, r, &why);
	}
}

void coord_wake(struct coordinator *c, struct coord_group *g)
{
	if (g->queue) {
		c->hooks->wake(g->queue);
		return;
	}
	LIST_FOREACH_SAFE(pos, tmp, &g->members)
		c->host->mount->on_member(c->host, LIST_ENTRY(pos, struct be_member, link)->owner);
}

/* Who has to wait again joins the list anew. */
void coord_retry_rejects(struct coordinator *c)
{
	struct list now;

	if (list_is_empty(&c->rejects))
		return;
	now = c->rejects;
	now.next->prev = now.prev->next = &now;
	list_init(&c->rejects);
	while (!list_is_empty(&now)) {
		struct coord_wait *w = LIST_ENTRY(now.next, struct coord_wait, link);
		struct be_why why = { 0 };
		struct completion *token = w->token;
		int r;

		c->late_ms = w->late_ms;
		r = be_group_write(READ_NOW, c->host, &w->g->be, w->file, &w->caller, w->topic,
				   w->partition, w->text, w->len, token, &why);
		c->late_ms = 0;
		coord_wait_free(c, w);
		if (r != -EINPROGRESS)
			complete(token, r, &why);
	}
}

void coordinator_on_topic_refused(struct coordinator *c, const struct metadata_result *res)
{
	struct be_why why = { 0 };

	snprintf(why.text, sizeof(why.text), "%s", res->sentence);
	/* Who waits for it asks again, and is told then. */
	for (uint32_t i = 0; i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];

		if (!g->asked_for_dlq)
			continue;
		g->asked_for_dlq = false;
		coord_wake(c, g);
	}
	coord_retry_rejects(c);
	/* A second broker's attempt to create any internal topic says nothing about new groups. */
	if (res->kind != METADATA_CREATE_INTERNAL || res->err == -EEXIST)
		return;
	c->making_offsets = false;
	while (!list_is_empty(&c->new_groups)) {
		struct coord_wait *w = LIST_ENTRY(c->new_groups.next, struct coord_wait, link);
		struct completion *token = w->token;

		coord_wait_free(c, w);
		complete(token, res->err, &why);
	}
}

/* ---- Settling ---- */

static int settle_core(struct coordinator *c, struct coord_group *g)
{
	bool had_members = group_state(g->core) != GROUP_EMPTY;
	int r;

	coord_tell_topics(c, g);
	coord_roster_check_access(c, g);
	g->kafka.roster.is_stale |= group_is_unsettled(g->core);
	r = group_is_unsettled(g->core) ? group_settle(g->core, c->host->mono_us / 1000) : 0;
	if (had_members && !group_member_cnt(g->core))
		g->emptied_ms = c->host->now_ms;
	if (!r && group_is_unwritten(g->core)) {
		r = coord_write_state(c, g);
		if (!r)
			group_on_written(g->core);
	}
	return r;
}

int coord_settle(struct coordinator *c, struct coord_group *g)
{
	WORK_ON_GROUP(g);
	struct roster *roster = &g->kafka.roster;
	struct timers *timers = &c->host->timers;
	int r;

	if (g->be.deleted)
		return -ESTALE;
	if (coord_is_away(c, g))
		return -EHOSTUNREACH;
	do
		r = settle_core(c, g) ?: roster_update(roster, c->host->mono_us / 1000);
	while (!r && (group_is_unsettled(g->core) || group_has_room_again(g->core)));
	if (!r)
		r = coord_roster_store(c, g);
	if (roster->has_results)
		coord_roster_wake(g);
	if (!r && g->queue)
		r = c->hooks->store(g->queue);
	if (!r) {
		list_remove(&g->link);
		coord_watch_on_settled(g);
	}
	coord_on_events(c, g);
	coord_charge(c, g);
	timer_arm(timers, &g->deadline, MIN(group_deadline_ms(g->core), roster->due_ms));
	if (r)
		timer_arm_by(timers, &g->deadline, timers->now_ms + BACKOFF_SHORT_MS);
	return r;
}

void coordinator_step(struct coordinator *c)
{
	/* What telling the members touches again is settled with them, unless it cannot be written.
	 */
	for (uint32_t n = 0; !list_is_empty(&c->unsettled) && n < c->group_cnt * 2 + 2; n++) {
		struct coord_group *g = LIST_ENTRY(c->unsettled.next, struct coord_group, link);
		int r;

		list_remove(&g->link);
		r = coord_is_away(c, g) ? 0 : coord_settle(c, g);
		if (r)
			LOG_AT(LOG_WARN, g->be.name, r, "the group's state cannot be written");
	}
	letters_step(c);
	redrives_step(c);
	coord_chores_step(c);
}

static void on_retry(struct timer *t)
{
	coord_retry_rejects(CONTAINER_OF(t, struct coordinator, retry));
}

/* ---- Begin and end ---- */

int coordinator_open(struct host *host, bool clean, const struct queue_hooks *hooks,
		     struct coordinator **ret, char *sentence)
{
	struct coordinator *c = calloc(1, sizeof(*c));
	const struct metadata *md = host_metadata(host);
	int r;

	if (!c)
		return -ENOMEM;
	c->host = host;
	c->hooks = hooks;
	hooks->init(c);
	list_init(&c->unsettled);
	list_init(&c->letters);
	list_init(&c->redrive_requests);
	list_init(&c->redrive_jobs);
	commit_engine_init(&c->engine, host->parts, &host->timers);
	list_init(&c->chores);
	list_init(&c->new_groups);
	list_init(&c->rejects);
	list_init(&c->holds);
	list_init(&c->hold_requests);
	c->retry.fire = on_retry;
	/* Not at once: members come back after their broker. */
	coord_schedule_expiry(c);
	coord_schedule_reports(c);
	coord_probes_init(c);
	coord_watch_start(c);
	host->groups = c;
	if (host->group_serials)
		serials_keep(&c->by_serial, host->group_serials);
	for (uint32_t i = 0; i < metadata_group_cnt(md); i++)
		add(c, metadata_group_at(md, i));
	serials_settle(&c->by_serial);
	c->is_clean = clean;
	coord_set_shards(c, 1);
	r = tenure_open(c->shards, sentence);
	if (r) {
		coordinator_free(c);
		host->groups = NULL;
		return r;
	}
	*ret = c;
	return 0;
}

void coordinator_free(struct coordinator *c)
{
	if (!c)
		return;
	while (!list_is_empty(&c->letters))
		letter_free(c, LIST_ENTRY(c->letters.next, struct letter, link));
	while (!list_is_empty(&c->new_groups))
		coord_wait_free(c, LIST_ENTRY(c->new_groups.next, struct coord_wait, link));
	while (!list_is_empty(&c->rejects))
		coord_wait_free(c, LIST_ENTRY(c->rejects.next, struct coord_wait, link));
	redrives_free(c);
	coord_chores_free(c);
	c->hooks->fini(c);
	coord_free_holds(c);
	while (c->by_serial.cnt)
		group_free_all(c, c->by_serial.v[c->by_serial.cnt - 1].what);
	timer_cancel(&c->retry);
	timer_cancel(&c->expiry);
	timer_cancel(&c->report_timer);
	timer_cancel(&c->watch_timer);
	timer_cancel(&c->probes.timer);
	timer_cancel(&c->roll_call);
	serials_fini(&c->by_serial);
	tally_fini(&c->letter_owners);
	commit_engine_fini(&c->engine);
	free(c->groups);
	free(c->shards);
	buf_fini(&c->scratch);
	buf_fini(&c->awaited);
	free(c->recs);
	free(c->keys);
	free(c->value_pos);
	free(c);
}
