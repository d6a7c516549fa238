/*
 * `create TOPIC [NAME=VALUE]...` in cluster/control. It creates a topic and applies its settings
 * atomically, which mkdir followed by a write to `config` cannot do. The writer owns the topic, and
 * its mode is 755 without the bits of the caller's umask.
 */
#include "daemon/broker/control.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define MODE 0755
static const char whitespace[] = " \t\r\n";

bool control_is_create(const char *text, size_t len)
{
	size_t skipped = 0;

	while (skipped < len && strchr(whitespace, text[skipped]) && text[skipped])
		skipped++;
	return len - skipped > 6 && !memcmp(text + skipped, "create", 6) &&
	       (text[skipped + 6] == ' ' || text[skipped + 6] == '\t');
}

/* Moves num.partitions from the setting changes to the command's partition count. */
static void take_partitions(struct metadata_cmd *cmd)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		if (cmd->changes[i].setting == TOPIC_NUM_PARTITIONS)
			cmd->partition_cnt = (uint32_t)cmd->changes[i].num;
		else
			cmd->changes[kept++] = cmd->changes[i];
	}
	cmd->change_cnt = kept;
}

/* `line` is one NUL-terminated line. Its NAME=VALUE words are parsed like the lines of `config`. */
static uint32_t umask_of(const struct broker *b, const struct be_caller *c)
{
	return session_umask(c->pid) | (host_confines_caller(&b->host, c) ? 07 : 0);
}

static int create(struct broker *b, const struct be_caller *caller, char *line,
		  struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .actor = metadata_actor_of(caller->uid),
				    .partition_cnt = (uint32_t)b->topic_defaults.num_partitions,
				    .uid = caller->uid,
				    .gid = caller->gid,
				    .mode = MODE & ~umask_of(b, caller) };
	char message[SENTENCE_MAX] = "", *rest, *name;
	int r;

	strtok_r(line, whitespace, &rest);
	name = strtok_r(NULL, whitespace, &rest);
	if (!name || strlen(name) > TOPIC_NAME_MAX)
		return why_fail(why, name ? -ENAMETOOLONG : -EINVAL,
				"create requires a topic name of at most %d characters",
				TOPIC_NAME_MAX);
	if (host_check_caller(&b->host, caller, ACL_NEW(ACL_TOPIC, name), ACL_CREATE, 0, why))
		return -EACCES;
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	for (char *c = rest; *c; c++)
		if (strchr(whitespace, *c))
			*c = '\n';
	r = topic_config_parse(rest, strlen(rest), &b->topic_defaults, cmd.changes, &cmd.change_cnt,
			       message);
	if (r)
		return why_fail(why, r, "%s", message);
	take_partitions(&cmd);
	r = host_check_schema(&b->host, caller, &cmd, why)
		    ?: disk_random(b->host.disk, cmd.topic_id, 16);
	return r ? r : broker_propose(b, &cmd, token, why);
}

int control_create(struct broker *b, const struct be_caller *caller, const char *text, size_t len,
		   struct completion *token, struct be_why *why)
{
	char *line;
	int r;

	for (; len && strchr(whitespace, *text); len--)
		text++;
	while (len && strchr(whitespace, text[len - 1]))
		len--;
	if (memchr(text, '\n', len) || memchr(text, 0, len))
		return why_fail(why, -EINVAL, "create must be the only line in its write");
	line = strndup(text, len);
	if (!line)
		return -ENOMEM;
	r = create(b, caller, line, token, why);
	free(line);
	return r;
}
