/* The checks that `topicfs pipe` makes at startup, and the creation of its group. */
#include "lib/base/hash.h"
#include "lib/base/name.h"
#include "programs/cli/child.h"
#include "programs/cli/pipe_impl.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define HEARTBEAT_MAX_MS 10000
/* The most bytes of the group's name in a transactional ID. */
#define ID_GROUP_MAX 200

void pipe_name_id(const struct pipe *p, const char *suffix, char ret[PIPE_NAME_LEN])
{
	const char *group = p->options->group;
	bool needs_hash = strlen(group) > ID_GROUP_MAX;
	size_t len = (size_t)snprintf(ret, PIPE_NAME_LEN, "pipe.%.*s", ID_GROUP_MAX, group);

	/* An ID has the characters of a topic's name. Released versions replace "@" without a hash.
	 */
	for (char *c = ret; *c; c++) {
		if (*c == '.' || !topic_name_check_len(c, 1))
			continue;
		needs_hash |= *c != '@';
		*c = '_';
	}
	if (needs_hash)
		len += (size_t)snprintf(ret + len, PIPE_NAME_LEN - len, "-%016llx",
					(unsigned long long)hash_xxh3(group, strlen(group)));
	snprintf(ret + len, PIPE_NAME_LEN - len, ".%s", suffix);
}

bool pipe_check_topics(struct pipe *p)
{
	return mount_permits(p->mount, R_OK, &p->refusal, "topics/%s/all", p->options->from) &&
	       (!p->options->to ||
		mount_permits(p->mount, F_OK, &p->refusal, "topics/%s/all", p->options->to));
}

static bool make_dir(struct pipe *p, const char *dir, const char *name)
{
	return mount_mkdir(p->mount, &p->refusal, "%s/%s", dir, name) || p->refusal.err == EEXIST;
}

static bool exists(struct pipe *p, const char *dir, const char *name)
{
	return mount_permits(p->mount, F_OK, &p->refusal, "%s/%s", dir, name);
}

static void remove_marker(struct pipe *p, const char *marker)
{
	mount_rmdir(p->mount, &(struct refusal){ 0 }, "transactions/%s", marker);
}

/* Creating a group and setting commit=manual are two steps. A transactional ID marks the time
 * between them, so that a concurrent or later instance completes the group instead of refusing it.
 */
static bool create_group(struct pipe *p)
{
	const char *group = p->options->group;
	char marker[PIPE_NAME_LEN];

	pipe_name_id(p, "new", marker);
	if (!exists(p, "groups", group)) {
		if (p->refusal.err != ENOENT)
			return false;
		/* ENOENT means that another instance has finished and removed the marker. */
		if (!make_dir(p, "transactions", marker))
			return p->refusal.err == ENOENT && exists(p, "groups", group);
		if (!make_dir(p, "groups", group)) {
			if (refusal_outcome(p->refusal.err) == OUTCOME_NOT_DONE)
				remove_marker(p, marker);
			return false;
		}
	}
	if (!exists(p, "transactions", marker))
		return p->refusal.err == ENOENT;
	if (!mount_write_str(p->mount, "commit=manual\n", &p->refusal, "groups/%s/config", group))
		return false;
	remove_marker(p, marker);
	return true;
}

/* If the offsets expired during a long pause, the next run would store its results again. Another
 * user's group rejects the setting. */
static void keep_offsets(struct pipe *p)
{
	const char *group = p->options->group;
	struct refusal r = { 0 };

	if (!mount_write_str(p->mount, "offsets.expire=false\n", &r, "groups/%s/config", group))
		fprintf(stderr,
			"topicfs pipe: warning: cannot set offsets.expire=false for %s: %s\n",
			group, r.detail);
}

static bool check_group(struct pipe *p)
{
	const char *group = p->options->group;
	struct buf *config = &p->text;
	uint64_t timeout_ms;

	buf_reset(config);
	if (!mount_read(p->mount, config, &p->refusal, "groups/%s/config", group))
		return false;
	if (word_is(text_setting(config, "mode"), "queue"))
		return refuse(&p->refusal, EMEDIUMTYPE,
			      "%s is a queue; use a consumer group, or topicfs work", group);
	if (p->options->to && !word_is(text_setting(config, "commit"), "manual"))
		return refuse(
			&p->refusal, EINVAL,
			"%s commits automatically; use a new group, or write commit=manual to "
			"its config",
			group);
	if (word_uint(text_setting(config, "max.deliveries")))
		return refuse(&p->refusal, EINVAL,
			      "%s has max.deliveries, which would dead-letter good records; set it "
			      "to 0, and use --attempts",
			      group);
	timeout_ms = MIN(word_uint(text_setting(config, "max.poll.interval.ms")),
			 word_uint(text_setting(config, "rebalance.timeout.ms")));
	timeout_ms = MIN(timeout_ms, word_uint(text_setting(config, "session.timeout.ms")));
	p->heartbeat_ms = (int64_t)MIN(timeout_ms / 4, (uint64_t)HEARTBEAT_MAX_MS);
	p->backoff_ms = (int64_t)word_uint(text_setting(config, "redelivery.backoff.ms"));
	if (p->options->to && !text_setting(config, "offsets.expire").len)
		keep_offsets(p);
	return true;
}

/* A later EROFS is retried, because it usually means that a replica is missing. */
static bool check_writable(struct pipe *p)
{
	struct mount_file *f = mount_file_open(p->mount, O_WRONLY | O_APPEND, &p->refusal,
					       "topics/%s/all", p->options->to);
	bool is_open = f;

	mount_file_close(f);
	return is_open;
}

bool pipe_set_up(struct pipe *p)
{
	const struct pipe_options *o = p->options;

	return child_can_run(o->argv[0], &p->refusal) && pipe_check_topics(p) &&
	       (!o->to || (check_writable(p) && create_group(p))) && check_group(p) &&
	       (!o->is_once || once_begin(&p->once, p->mount, o->group, o->from, &p->refusal));
}
