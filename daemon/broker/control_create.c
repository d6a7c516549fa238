/*
 * `create TOPIC [NAME=VALUE]...` in cluster/control: a topic with its settings in one step, which
 * mkdir and config are not. It belongs to who writes it, with the mode that mkdir gives by default.
 */
#include "daemon/broker/control.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define MODE 0755
static const char blanks[] = " \t\r\n";

bool control_is_create(const char *text, size_t len)
{
	size_t skipped = 0;

	while (skipped < len && strchr(blanks, text[skipped]) && text[skipped])
		skipped++;
	return len - skipped > 6 && !memcmp(text + skipped, "create", 6) &&
	       (text[skipped + 6] == ' ' || text[skipped + 6] == '\t');
}

/* How many partitions it has is no change of it. */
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

/* line: one line, NUL-terminated; its words become lines of config. */
static int create(struct broker *b, const struct be_caller *caller, char *line,
		  struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = (uint32_t)b->topic_defaults.num_partitions,
				    .uid = caller->uid,
				    .gid = caller->gid,
				    .mode = MODE };
	char sentence[SENTENCE_MAX] = "", *rest, *name;
	int r;

	strtok_r(line, blanks, &rest);
	name = strtok_r(NULL, blanks, &rest);
	if (!name || strlen(name) > TOPIC_NAME_MAX) {
		snprintf(why->text, sizeof(why->text),
			 "create requires a topic name of at most %d characters", TOPIC_NAME_MAX);
		return name ? -ENAMETOOLONG : -EINVAL;
	}
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	for (char *c = rest; *c; c++)
		if (strchr(blanks, *c))
			*c = '\n';
	r = topic_config_parse(rest, strlen(rest), &b->topic_defaults, cmd.changes, &cmd.change_cnt,
			       sentence);
	if (r) {
		snprintf(why->text, sizeof(why->text), "%s", sentence);
		return r;
	}
	take_partitions(&cmd);
	r = disk_random(b->host.disk, cmd.topic_id, 16);
	return r ? r : broker_propose(b, &cmd, token, why);
}

int control_create(struct broker *b, const struct be_caller *caller, const char *text, size_t len,
		   struct completion *token, struct be_why *why)
{
	char *line;
	int r;

	for (; len && strchr(blanks, *text); len--)
		text++;
	while (len && strchr(blanks, text[len - 1]))
		len--;
	if (memchr(text, '\n', len) || memchr(text, 0, len)) {
		snprintf(why->text, sizeof(why->text), "create must be the only line in its write");
		return -EINVAL;
	}
	line = strndup(text, len);
	if (!line)
		return -ENOMEM;
	r = create(b, caller, line, token, why);
	free(line);
	return r;
}
