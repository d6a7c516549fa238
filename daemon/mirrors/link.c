/* A link's settings on this broker, and its messages to the log and to the metadata. */
#include "daemon/mirrors/mirrors_impl.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define MARKS_PER_COMMAND 4096U

const char *status_name(enum mirror_status s)
{
	static const char *const names[] = { "mirroring", "waiting",	 "paused",    "retrying",
					     "offline",	  "diverged",	 "overtaken", "deleted",
					     "recreated", "unusable",	 "conflict",  "promoting",
					     "promoted",  "failed-over", "split",     "demoting" };

	static_assert(ARRAY_CNT(names) == STATUS_CNT, "each state has a name");
	return names[s];
}

const char *demotion_reason(const struct metadata_mirror *m, uint32_t partition)
{
	static const char *const steps[] = {
		[STEP_OPEN] = "waiting for the in-sync replicas to sync",
		[STEP_SEALED] = "waiting until the source has promoted the topic",
		[STEP_PLANNED] = "comparing the logs",
		[STEP_COMPARED] = "saving the records that the source lacks",
		[STEP_DONE] = "waiting for the other partitions",
	};
	enum demotion_step step = m->partitions[partition].demotion.step;

	if (m->state == MIRROR_CLOSING)
		return "waiting for the commits of transactions to finish";
	if (step != STEP_DONE && m->state == MIRROR_CUTTING)
		return "waiting for the in-sync replicas to agree on the end";
	return steps[step != STEP_DONE && m->state == MIRROR_SAVING ? STEP_COMPARED : step];
}

uint64_t link_closing_version(const struct link *l)
{
	const struct metadata_topic *t;
	uint64_t version = 0;

	for (uint32_t i = 0; (t = metadata_topic_at(host_metadata(l->all->host), i)); i++)
		if (metadata_is_mirror_of(t, l->serial) && t->mirror->state == MIRROR_CLOSING)
			version = MAX(version, t->mirror->version);
	return version;
}

static void clear_settings(struct link *l)
{
	name_filter_fini(&l->topics);
	name_filter_fini(&l->topics_exclude);
	name_filter_fini(&l->groups);
	name_filter_fini(&l->groups_exclude);
	name_filter_fini(&l->follows_start);
	name_filter_fini(&l->subjects);
	link_settings_init(&l->settings);
	free(l->text);
	l->text = NULL;
}

static int load_settings(struct link *l, const char *text)
{
	const struct word *lists = l->settings.text;
	char *why = l->invalid;

	l->text = strdup(text);
	if (!l->text)
		return -ENOMEM;
	return link_settings_apply(&l->settings, word_of(l->text), why)
		       ?: link_settings_check(&l->settings, why)
		       ?: name_filter_init(&l->topics, lists[LINK_TOPICS], why)
		       ?: name_filter_init(&l->topics_exclude, lists[LINK_TOPICS_EXCLUDE], why)
		       ?: name_filter_init(&l->groups, lists[LINK_GROUPS], why)
		       ?: name_filter_init(&l->groups_exclude, lists[LINK_GROUPS_EXCLUDE], why)
		       ?: name_filter_init(&l->follows_start, lists[LINK_FOLLOW_LOG_START], why)
		       ?: name_filter_init(&l->subjects, lists[LINK_SUBJECTS], why);
}

/* Covers everything that topicfs-mirror gets at its start. */
static uint64_t hash_connection(const struct link_settings *s, const char *source)
{
	uint64_t hash = hash_xxh3(source, strlen(source));

	for (unsigned i = 0; i < LINK_SETTING_CNT; i++)
		if (i == LINK_BOOTSTRAP_SERVERS || i >= LINK_CLIENT_ID)
			hash = hash_xxh3_seed(s->text[i].text, s->text[i].len, hash + i);
	return hash;
}

void link_refresh(struct link *l, const struct metadata_link *ml)
{
	if (l->version != ml->version) {
		int r;

		clear_settings(l);
		*l->invalid = 0;
		r = load_settings(l, ml->settings);
		if (r)
			clear_settings(l);
		if (r == -ENOMEM)
			sentence_refuse(l->invalid, "out of memory");
		l->version = r == -ENOMEM ? 0 : ml->version;
	}
	l->channel.wanted_hash = hash_connection(&l->settings, ml->source);
}

struct link *link_new(struct mirrors *all, const struct metadata_link *ml)
{
	struct link *l = calloc(1, sizeof(*l));

	if (!l)
		return NULL;
	l->all = all;
	l->serial = ml->serial;
	memcpy(l->name, ml->name, sizeof(l->name));
	list_init(&l->channel.queries);
	list_init(&l->pulls.pending);
	list_init(&l->pulls.unacknowledged);
	list_init(&l->pulls.troubled);
	list_init(&l->pulls.untrimmed);
	list_put(&all->links, &l->entry);
	return l;
}

void link_free(struct link *l)
{
	PRE(!l->steward && !l->channel.process);
	list_remove(&l->entry);
	clear_settings(l);
	buf_fini(&l->pulls.slots);
	buf_fini(&l->pulls.free_slots);
	buf_fini(&l->pulls.nodes);
	buf_fini(&l->pulls.marks);
	free(l);
}

void link_tell(const struct link *l, int err, const char *fmt, ...)
{
	char path[TOPIC_NAME_MAX + 16], text[2 * SENTENCE_MAX];
	struct host *host = l->all->host;
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	snprintf(path, sizeof(path), "links/%s/status", l->name);
	LOG_AT(LOG_WARN, path, err, "%s", text);
	host->ops->note(host, err, 0, path, text);
}

int link_propose(struct host *host, const struct metadata_link *ml,
		 const struct link_change *change, const struct be_caller *c,
		 struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_LINK, .link = *change };

	memcpy(cmd.name, ml->name, sizeof(cmd.name));
	cmd.link.serial = ml->serial;
	if (c) {
		cmd.actor = metadata_actor_of(c->uid);
		cmd.uid = c->uid;
		cmd.gid = c->gid;
	}
	return host_propose(host, &cmd, token, why);
}

int link_propose_marks(struct link *l, const struct buf *marks, struct completion *token,
		       unsigned *cnt, struct be_why *why)
{
	struct link_change change = { .action = LINK_MARK };

	if (buf_err(marks))
		return -ENOMEM;
	for (size_t pos = 0; pos < marks->len; pos += change.data.len) {
		int r;

		change.data.text = (const char *)marks->data + pos;
		change.data.len =
			MIN(marks->len - pos, (size_t)MARKS_PER_COMMAND * MIRROR_MARK_LEN);
		r = link_propose(l->all->host, link_metadata(l), &change, NULL, token, why);
		if (r != -EINPROGRESS)
			return r;
		if (token)
			++*cnt;
	}
	return 0;
}

/* A link without mirrors has been promoted, or is only there for a failback. */
static bool has_mirrors(const struct metadata *md, const struct metadata_link *ml)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++)
		if (metadata_is_mirror_of(t, ml->serial))
			return true;
	return false;
}

/* A client-only mount has no struct link, so this reads the metadata. */
int mirrors_check_name(struct mirrors *all, const char *name, struct be_why *why)
{
	const struct metadata_link *ml;

	for (uint32_t i = 0; (ml = metadata_link_at(host_metadata(all->host), i)); i++) {
		struct link l = { 0 };
		bool matches;

		link_settings_init(&l.settings);
		matches = ml->state != LINK_NEW && !load_settings(&l, ml->settings) &&
			  name_filter_matches(&l.topics, name) &&
			  !name_filter_matches(&l.topics_exclude, name);
		clear_settings(&l);
		if (!matches || !has_mirrors(host_metadata(all->host), ml))
			continue;
		return why_fail(
			why, -EROFS,
			"topic %.150s is not created automatically, because link %.100s mirrors "
			"topics of that name",
			name, ml->name);
	}
	return 0;
}
