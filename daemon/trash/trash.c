#include "daemon/trash/trash.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "lib/base/log.h"
#include "lib/base/metrics.h"
#include "lib/base/time/backoff.h"
#include "lib/net/net.h"
#include "raft/metadata/access/frozen.h"
#include "store/jobs/erase.h"
#include "store/replica/dropped.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* By default, an owner's partitions in the trash take about an eighth of the memory. */
#define MEMORY_PER_PARTITION (32 * KIB)
/* Constant deletions delay the relief of a full disk by at most this many plans. */
#define UNSETTLED_MAX 60U

/* A write of `purge all`. It purges one entry at a time, and none that is newer than the write. */
struct purge {
	struct list link;
	struct trash *trash;
	struct be_caller caller;
	uint64_t end;
	struct completion done, *token;
	bool is_waiting;
};

static const char *name_of(const struct trash_entry *e)
{
	return e->state->key + 1;
}

void trash_prepare(const struct host *host, struct metadata_cmd *cmd)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_topic *t = metadata_find_topic_id(md, cmd->topic_id);
	const struct metadata_group *g = metadata_find_group_id(md, cmd->group_id);

	/* A client-only mount leaves the retention to the controller. */
	if ((cmd->kind == METADATA_DELETE ? !t : cmd->kind != METADATA_GROUP_DELETE || !g) ||
	    (!host->config.trash_retention_ms && !host_is_mount(host)))
		return;
	cmd->life = cmd->kind == METADATA_DELETE ? t->trash.life : g->trash.life;
	cmd->kind = cmd->kind == METADATA_DELETE ? METADATA_TRASH : METADATA_GROUP_TRASH;
}

/* ---- Restoring and purging ---- */

/* Purges the entry if `name` is NULL. */
static int propose(struct host *host, const struct trash_entry *e, const struct be_caller *c,
		   const char *name, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .life = e->state->life };

	if (c)
		cmd.actor = metadata_actor_of(c->uid);
	cmd.kind = e->topic ? name ? METADATA_RESTORE : METADATA_PURGE
		   : name   ? METADATA_GROUP_RESTORE
			    : METADATA_GROUP_PURGE;
	memcpy(e->topic ? cmd.topic_id : cmd.group_id, e->id, 16);
	if (!c)
		name = METADATA_EVICTION;
	snprintf(cmd.name, sizeof(cmd.name), "%s", name ?: "");
	return host_propose(host, &cmd, token, why);
}

static int check_delete(const struct host *host, const struct trash_entry *e,
			const struct be_caller *c, struct be_why *why)
{
	return host_check_caller(host, c, &e->on, ACL_DELETE, MAY_OWN, why);
}

static int restore_entry(struct host *host, const struct trash_entry *e, const char *name,
			 const struct be_caller *c, struct completion *token, struct be_why *why)
{
	struct acl_rule lost;

	if (!*name || !strcmp(name, name_of(e)))
		name = e->on.name;
	if (strlen(name) > TOPIC_NAME_MAX)
		return sentence_fail(why->text, -ENAMETOOLONG,
				     "a name must be at most %d bytes long", TOPIC_NAME_MAX);
	/* Another name may have more allow rules. */
	if (check_delete(host, e, c, why) ||
	    host_check_caller(host, c, ACL_NEW(e->on.type, name), ACL_CREATE, 0, why) ||
	    (strcmp(name, e->on.name) != 0 &&
	     host_check_caller(host, c, &e->on, ACL_READ, MAY_READ, why)))
		return -EACCES;
	if (acls_find_lost_denial(host_access(host), &e->on, name, &lost))
		return sentence_fail(why->text, -EACCES,
				     "the restore would escape a deny rule; first add this to "
				     "cluster/acls: deny %s %s %s %s",
				     lost.principal, acl_op_name(lost.op),
				     acl_resource_name(lost.type), name);
	return propose(host, e, c, name, token, why);
}

/* Finds the entry whose name is the first len bytes of the text. */
static bool find_entry(const struct host *host, const char *text, size_t len,
		       struct trash_entry *ret, struct be_why *why)
{
	char entry[TRASH_KEY_LEN + 1];

	snprintf(entry, sizeof(entry), "%.*s", (int)len, text);
	if (metadata_trash_at(host_metadata(host), metadata_trash_find(host_metadata(host), entry),
			      ret))
		return true;
	sentence_refuse(why->text,
			"the trash has no such entry; see trash/topics and trash/groups");
	return false;
}

/* Finds the entry before a tab, or else the longest one that the text's first words name. Returns
 * the rest of the text, or NULL. */
static const char *take_entry(const struct host *host, const char *text, struct trash_entry *ret,
			      struct be_why *why)
{
	size_t len = strcspn(text, "\t");

	if (text[len])
		return find_entry(host, text, len, ret, why) ? text + len + 1 : NULL;
	while (!find_entry(host, text, len, ret, why)) {
		const char *space = memrchr(text, ' ', len);

		if (!space)
			return NULL;
		len = (size_t)(space - text);
	}
	*why->text = '\0';
	return text + len + strspn(text + len, " ");
}

static void on_purged(struct completion *token, int err, const struct be_why *why)
{
	struct purge *p = CONTAINER_OF(token, struct purge, done);

	p->is_waiting = false;
	trash_wake(p->trash);
	if (!err || err == -ENOENT)
		return;
	list_remove(&p->link);
	complete(p->token, err, why);
	free(p);
}

static void continue_purge(struct purge *p)
{
	struct host *host = p->trash->host;
	struct be_why why = { 0 };
	struct trash_entry e;
	int r = 0;

	for (uint32_t i = 0; !r && metadata_trash_at(host_metadata(host), i, &e); i++)
		if (e.state->life <= p->end && !check_delete(host, &e, &p->caller, &why))
			r = propose(host, &e, &p->caller, NULL, &p->done, &why);
	p->is_waiting = r == -EINPROGRESS;
	if (p->is_waiting)
		return;
	list_remove(&p->link);
	complete(p->token, r, &why);
	free(p);
}

static int purge_all(struct trash *t, const struct be_caller *c, struct completion *token)
{
	struct purge *p = malloc(sizeof(*p));

	if (!p)
		return -ENOMEM;
	*p = (struct purge){ .trash = t,
			     .caller = *c,
			     .end = metadata_applied_index(host_metadata(t->host)),
			     .done.done = on_purged,
			     .token = token };
	list_put(&t->purges, &p->link);
	trash_wake(t);
	return -EINPROGRESS;
}

/* ---- cluster/control ---- */

/* A name that follows a tab keeps its spaces. */
static struct word trim(struct word w)
{
	while (w.len && strchr(" \t\r\n", *w.text))
		w = (struct word){ w.text + 1, w.len - 1 };
	for (const char *ends = memchr(w.text, '\t', w.len) ? "\r\n" : " \r\n";
	     w.len && strchr(ends, w.text[w.len - 1]);)
		w.len--;
	return w;
}

static const char *skip(const char *text, const char *prefix)
{
	return text + (strncmp(text, prefix, strlen(prefix)) ? 0 : strlen(prefix));
}

bool trash_is_command(struct word text)
{
	text = trim(text);
	return (text.len > 6 && !memcmp(text.text, "purge ", 6)) ||
	       (text.len > 8 && !memcmp(text.text, "restore ", 8));
}

/* A group's name can have spaces, so the line is not split into words. */
int trash_control(struct trash *t, const struct be_caller *c, struct word text,
		  struct completion *token, struct be_why *why)
{
	char line[2 * TRASH_KEY_LEN + 32];
	const char *entry, *name;
	struct trash_entry e;

	text = trim(text);
	snprintf(line, sizeof(line), "%.*s", (int)MIN(text.len, sizeof(line)), text.text);
	if (strlen(line) != text.len || strchr(line, '\n'))
		return sentence_refuse(why->text,
				       "purge or restore must be the only line in its write");
	entry = line + strcspn(line, " ");
	entry += strspn(entry, " \t");
	if (*line == 'p' && !strcmp(entry, "all"))
		return purge_all(t, c, token);
	name = take_entry(t->host, skip(skip(skip(entry, "trash/"), "topics/"), "groups/"), &e,
			  why);
	if (!name)
		return -ENOENT;
	if (*line == 'r')
		return restore_entry(t->host, &e, name, c, token, why);
	if (*name)
		return sentence_refuse(why->text, "usage: purge ENTRY|all");
	return check_delete(t->host, &e, c, why) ?: propose(t->host, &e, c, NULL, token, why);
}

/* ---- Eviction ---- */

static const char *const reasons[] = {
	[EVICT_EMPTY] = "it is empty, and its owner has too many entries in the trash",
	[EVICT_EXCESS] = "its owner has too many entries in the trash (trash.max.partitions)",
	[EVICT_DRAIN] = "it blocks a drain",
	[EVICT_DISK] = "the disk is fuller than trash.max.disk.percent",
};

static void note_loss(struct trash *t, enum eviction reason)
{
	t->loss_reason = reasons[reason];
	t->loss_us = t->host->mono_us;
}

static void on_evicted(struct completion *token, int err, const struct be_why *why)
{
	struct trash *t = CONTAINER_OF(token, struct trash, evicted);
	enum eviction reason = t->plan.victims[t->plan.next - 1].reason;
	char message[SENTENCE_MAX];

	if (!err && reason != EVICT_EXPIRED) {
		t->eviction_cnt++;
		snprintf(message, sizeof(message), "purged early, because %s", reasons[reason]);
		LOG_AT(LOG_WARN, t->path, 0, "%s", message);
		t->host->ops->note(t->host, -ENOSPC, t->uid, t->path, message);
		if (reason != EVICT_EMPTY)
			note_loss(t, reason);
	} else if (err && err != -ENOENT) {
		LOG_AT(LOG_WARN, t->path, err, "cannot be purged; retrying");
		t->plan.next = t->plan.cnt;
	}
	if (!err && t->plan.next == TRASH_PLAN_MAX && reason != EVICT_DISK)
		t->plan_due_ms = 0;
	*t->path = '\0';
	trash_wake(t);
}

/* Proposes the purge, unless it has become unnecessary. */
static void evict(struct trash *t, const struct trash_victim *v)
{
	const struct metadata *md = host_metadata(t->host);
	const struct metadata_topic *mt = v->is_topic ? metadata_find_topic_id(md, v->id) : NULL;
	const struct metadata_group *mg = v->is_topic ? NULL : metadata_find_group_id(md, v->id);
	struct trash_entry e = { .topic = mt, .id = v->id };
	int r;

	if (!mt && !mg)
		return;
	e.state = mt ? &mt->trash : &mg->trash;
	if (e.state->life != v->life || (v->reason == EVICT_DISK && !t->plan.wanted_bytes))
		return;
	t->uid = mt ? mt->uid : mg->uid;
	snprintf(t->path, sizeof(t->path), "trash/%s/%s", mt ? "topics" : "groups", name_of(&e));
	r = propose(t->host, &e, NULL, NULL, &t->evicted, NULL);
	if (r != -EINPROGRESS)
		on_evicted(&t->evicted, r, NULL);
}

/* Whether the free space includes all earlier deletions. A file system may release the blocks of a
 * file some time after its removal. */
static bool is_space_settled(struct trash *t)
{
	bool is_deleting = store_is_deleting(t->host->store), is_rising;
	struct disk_space s;

	if (disk_space(t->host->disk, &s))
		return false;
	is_rising = !t->has_sample || s.free_bytes > t->free_bytes;
	t->free_bytes = s.free_bytes;
	t->has_sample = !is_deleting;
	if ((is_deleting || is_rising) && ++t->unsettled_cnt < UNSETTLED_MAX)
		return false;
	t->unsettled_cnt = 0;
	return true;
}

/* The sizes of the entries are unknown until the broker has opened its logs after startup. */
static bool are_logs_open(struct host *host)
{
	struct be_topic *topic;

	for (uint64_t at = host->open_serial; (topic = serials_from(&host->topics, at));
	     at = topic->serial + 1)
		if (topic->entry)
			return false;
	return !store_is_opening_logs(host->store);
}

static void make_plan(struct trash *t)
{
	struct host *host = t->host;
	uint64_t automatic = host->memory_bytes / MEMORY_PER_PARTITION ?: PARTITION_CNT_MAX;

	t->plan.cnt = t->plan.next = 0;
	if (!host->cluster || host->ops->controller(host) == host->options->node)
		trash_plan_limits(host, (uint64_t)host->config.trash_partitions ?: automatic,
				  &t->plan);
	t->knows_sizes = t->knows_sizes || are_logs_open(host);
	if (is_space_settled(t) && t->knows_sizes)
		trash_plan_disk(host, &t->plan);
}

static bool is_dropped_due(void *ctx, const char *dir, const uint8_t topic_id[16], int64_t time_ms)
{
	struct trash *t = ctx;
	struct host *host = t->host;
	int64_t retention_ms = host->config.trash_retention_ms;

	if (!retention_ms || store_steady_ms(host->store) - retention_ms >= time_ms ||
	    !metadata_find_topic_id(host_metadata(host), topic_id))
		return true;
	if (store_is_deleting(host->store) || !store_check_space(host->store))
		return false;
	note_loss(t, EVICT_DISK);
	host_tell(host, -ENOSPC, 0, dir, "purged early, because the disk is full");
	return true;
}

static void on_timer(struct timer *timer)
{
	struct trash *t = CONTAINER_OF(timer, struct trash, timer);
	struct host *host = t->host;

	LIST_FOREACH_SAFE(pos, tmp, &t->purges)
		if (!LIST_ENTRY(pos, struct purge, link)->is_waiting)
			continue_purge(LIST_ENTRY(pos, struct purge, link));
	if (!host->meta ||
	    (!metadata_trash_cnt(host_metadata(host)) && !dropped_exists(host->store)) ||
	    host_is_mount(host) || host->options->bucket)
		return;
	timer_arm_by(&host->timers, timer, host->mono_us / 1000 + BACKOFF_LONG_MS);
	if (!host->fs || !host->ready || parts_are_rejoining(host->parts) || *t->path)
		return;
	if (t->plan.next == t->plan.cnt && host->mono_us / 1000 >= t->plan_due_ms) {
		t->plan_due_ms = host->mono_us / 1000 + BACKOFF_LONG_MS;
		/* Dropped records go first. The entries wait until that space is free. */
		if (dropped_exists(host->store))
			dropped_sweep(host->store, is_dropped_due, t);
		make_plan(t);
	}
	timer_arm_by(&host->timers, timer, MAX(t->plan_due_ms, host->mono_us / 1000 + 1));
	while (!*t->path && t->plan.next < t->plan.cnt)
		evict(t, &t->plan.victims[t->plan.next++]);
}

/* ---- The broker's calls ---- */

void trash_wake(struct trash *t)
{
	timer_arm(&t->host->timers, &t->timer, 0);
}

void trash_on_settings(struct trash *t)
{
	if (t->host->config.trash_retention_ms)
		dropped_enable(t->host->store);
	trash_wake(t);
}

void trash_on_applied(struct trash *t, const struct metadata_result *res)
{
	const struct metadata_topic *mt;
	struct be_partition *p;

	if (res->kind == METADATA_TRASH || res->kind == METADATA_GROUP_TRASH)
		trash_wake(t);
	if (res->is_requested_purge || (res->kind == METADATA_GROUP_PURGE && !res->err))
		erasure_request(&t->erasure, res->is_requested_purge);
	if (res->kind != METADATA_ELECT || res->err || res->repeated)
		return;
	/* An unclean election leaves one in-sync replica. A broker that was down sees it only here,
	 * and must keep the records that it drops. */
	mt = metadata_find_topic_id(host_metadata(t->host), res->topic_id);
	if (__builtin_popcount(mt->partitions[res->partition].in_sync) != 1)
		return;
	p = host_stored_topic(t->host, mt->id)->parts[res->partition];
	p->may_have_lost = p->saw_unclean = true;
}

void trash_on_removed(struct trash *t, const struct be_topic *topic)
{
	uint64_t bytes = trash_local_bytes(topic);

	t->plan.wanted_bytes -= MIN(t->plan.wanted_bytes, bytes);
	t->has_sample &= !bytes;
	erasure_request(&t->erasure, false);
}

/* The reports name no entry, because every user sees them. */
void trash_health(const struct trash *t, struct health *h)
{
	const struct host *host = t->host;

	if (t->loss_reason && host->mono_us - t->loss_us < HEALTH_RECENT_MS * 1000LL)
		health_report(h, HEALTH_TRASH_PURGED, HEALTH_SELF, 0,
			      "an entry of the trash was purged early, because %s", t->loss_reason);
}

void trash_init(struct trash *t, struct host *host)
{
	*t = (struct trash){ .host = host, .timer.fire = on_timer, .evicted.done = on_evicted };
	list_init(&t->purges);
	erasure_init(&t->erasure, host);
	trash_on_settings(t);
}

void trash_fini(struct trash *t)
{
	if (!t->host)
		return;
	timer_cancel(&t->timer);
	erasure_fini(&t->erasure);
	LIST_FOREACH_SAFE(pos, tmp, &t->purges)
		free(LIST_ENTRY(pos, struct purge, link));
}

void trash_metrics(const struct trash *t, struct buf *out)
{
	metrics_number(out, "topicfs_trash_entries", "gauge", "", "Topics and groups in the trash.",
		       metadata_trash_cnt(host_metadata(t->host)));
	metrics_number(out, "topicfs_trash_evictions", "counter", "",
		       "Entries that this broker has purged before trash.retention.ms.",
		       t->eviction_cnt);
}

const char *be_trash_at(struct host *host, uint32_t idx, struct be_topic **ret_topic,
			struct be_group **ret_group)
{
	struct trash_entry e;

	if (!metadata_trash_at(host_metadata(host), idx, &e))
		return NULL;
	*ret_topic = e.topic ? host_stored_topic(host, e.id) : NULL;
	*ret_group = e.topic ? NULL : coordinator_group_by_id(host->groups, e.id);
	return name_of(&e);
}

int be_trash_restore(struct host *host, const char *entry, const char *name,
		     const struct be_caller *c, struct completion *token, struct be_why *why)
{
	struct trash_entry e;

	return find_entry(host, entry, strlen(entry), &e, why)
		       ? restore_entry(host, &e, name, c, token, why)
		       : -ENOENT;
}

uint32_t be_trash_find(struct host *host, const char *entry)
{
	return metadata_trash_find(host_metadata(host), entry);
}

const struct acl_frozen *be_trash_frozen(struct host *host, enum acl_resource type,
					 const uint8_t id[16])
{
	return metadata_frozen(host_metadata(host), type, id);
}
