/*
 * Parses and executes writes to cluster/control. Each row of `commands` has a function that
 * validates one line and records its effect in struct control. be_cluster_control() applies the
 * effects only after every line of the write has passed.
 */
#include "daemon/broker/control.h"
#include "daemon/cluster/cluster.h"
#include "daemon/cluster/cluster_stop.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/tiering/tiering.h"
#include "fusefs/restart/relay.h"
#include "lib/base/word_parse.h"
#include "shared/backend/backend_lines.h"

#include "lib/base/log.h"
#include "lib/base/name.h"
#include "lib/base/revision.h"
#include "raft/metadata/setting_start.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define LINE_MAX_LEN 511U
#define ARGS_MAX 4U
/* Maximum delete-records lines per write. Each may have to open a log, which blocks other
 * clients. */
#define TRIMS_MAX 1024U
/* Maximum reassign lines per write. Together they form a single metadata command. */
#define ASSIGNS_MAX 1024U

struct control {
	struct read_ctx *read;
	bool finalizes;
	struct broker *b;
	const struct be_caller *caller;
	struct be_why *why;
	struct part_trim *trims; /* owned; TRIMS_MAX entries, or NULL */
	unsigned trim_cnt;
	unsigned elect_cnt; /* number of elect and prefer lines */
	bool may_be_unclean;
	const struct be_topic *elected; /* topic of the last elect line; NULL: all */
	struct control_job job;
	unsigned job_cnt; /* number of add, drain, rebalance, remove and spread lines */
	struct kafka_place kafka;
	bool has_kafka;
	bool starts_audit, repairs_store, backs_up;
	struct metadata_cmd settings; /* the logins and set lines */
	bool prepares_stop;
	enum stop_request stop;
	char skipped[TOPIC_NAME_MAX + 1]; /* the transactional ID of skip-corrupt */
};

/* ---- Helpers ---- */

static int check_cluster(struct control *c, enum acl_op op)
{
	struct acl_object cluster = host_cluster_object(&c->b->host);

	return host_check_caller(&c->b->host, c->caller, &cluster, op, MAY_OWN, c->why);
}

/* Parses a non-negative integer, saturating at INT64_MAX. Returns -EINVAL for anything else. */
static int64_t number(const char *word)
{
	uint64_t v = INT64_MAX;

	return word_parse_uint(word_of(word), INT64_MAX, &v) == -EINVAL ? -EINVAL : (int64_t)v;
}

static int find_partition(struct control *c, const char *topic, const char *word,
			  struct be_partition **ret)
{
	struct be_topic *t = host_topic_find(&c->b->host, topic);
	int64_t partition = number(word);

	if (partition < 0)
		return why_fail(c->why, -EINVAL, "invalid partition number \"%.100s\"", word);
	if (!t || partition >= t->part_cnt)
		return why_fail(c->why, -ENOENT, "no such partition: %.250s %.20s", topic, word);
	*ret = t->parts[partition];
	return 0;
}

/* ---- The commands ---- */

static int prefer(struct control *c, char **args)
{
	int err = check_cluster(c, ACL_ALTER);

	c->elected = host_topic_find(&c->b->host, args[0]);
	c->elect_cnt++;
	if (!err && strcmp(args[0], "all") != 0 && !c->elected)
		err = why_fail(c->why, -ENOENT, "no such topic: %.250s", args[0]);
	return err;
}

static int elect(struct control *c, char **args)
{
	c->may_be_unclean = true;
	return prefer(c, args);
}

static int find_node(struct control *c, const char *word, uint32_t *ret)
{
	int64_t node = number(word);

	if (node < 1 || node > INT32_MAX)
		return why_fail(c->why, -EINVAL, "invalid node ID \"%.100s\"", word);
	*ret = (uint32_t)node;
	return 0;
}

static int find_old_replicas(struct control *c, const struct be_partition *p,
			     uint32_t ret_nodes[FACTOR_MAX])
{
	const struct metadata *md = host_metadata(&c->b->host);
	const struct metadata_topic *t = metadata_find_topic_id(md, p->topic->id);

	if (t && t->partitions && metadata_revert(md, t, p->number, ret_nodes))
		return 0;
	return why_fail(c->why, -EINVAL, "partition %u of %.250s is not being reassigned",
			p->number, p->topic->name);
}

/* Without a cluster, the only valid assignment is this broker, and nothing changes. */
static int reassign(struct control *c, char **args)
{
	struct metadata_assign a = { 0 };
	const bool cancels = !strcmp(args[2], "cancel");
	char *rest = NULL, *word = cancels ? NULL : strtok_r(args[2], ",", &rest);
	struct be_partition *p;
	int err = check_cluster(c, ACL_ALTER);

	if (!err)
		err = find_partition(c, args[0], args[1], &p);
	if (!err && cancels)
		err = find_old_replicas(c, p, a.nodes);
	for (unsigned i = 0; !err && word; i++, word = strtok_r(NULL, ",", &rest)) {
		if (i == FACTOR_MAX)
			return why_fail(c->why, -EINVAL, "a partition can have at most %u replicas",
					FACTOR_MAX);
		err = find_node(c, word, &a.nodes[i]);
	}
	if (err)
		return err;
	if (!c->b->host.cluster)
		return a.nodes[0] == c->b->host.options->node && !a.nodes[1]
			       ? 0
			       : why_fail(c->why, -EINVAL, "the cluster has only one broker, %u",
					  c->b->host.options->node);
	if (c->job.assign_cnt == ASSIGNS_MAX)
		return why_fail(c->why, -EINVAL, "one write can reassign at most %u partitions",
				ASSIGNS_MAX);
	memcpy(a.topic_id, p->topic->id, 16);
	a.partition = p->number;
	metadata_put_assign(&c->job.assigns, &a);
	c->job.assign_cnt++;
	c->job.kind = METADATA_ASSIGN;
	return buf_err(&c->job.assigns);
}

static int take_job(struct control *c, enum metadata_kind kind, const char *node)
{
	int err = check_cluster(c, ACL_ALTER);

	if (!err && !c->b->host.cluster)
		return why_fail(c->why, -EINVAL,
				"this broker is not in a cluster: it was started without --listen");
	c->job.kind = kind;
	c->job_cnt++;
	return err || !node ? err : find_node(c, node, &c->job.node);
}

static int add(struct control *c, char **args)
{
	char *address = strchr(args[0], '@');

	if (!address)
		return why_fail(c->why, -EINVAL, "usage: add ID@HOST:PORT");
	if (strlen(address + 1) > METADATA_STR_MAX)
		return why_fail(c->why, -EINVAL, "the address exceeds %d characters",
				(int)METADATA_STR_MAX);
	*address++ = '\0';
	snprintf(c->job.address, sizeof(c->job.address), "%s", address);
	return take_job(c, METADATA_ADD, args[0]);
}

static int drain(struct control *c, char **args)
{
	return take_job(c, METADATA_DRAIN, args[0]);
}

static int remove_broker(struct control *c, char **args)
{
	return take_job(c, METADATA_REMOVE, args[0]);
}

static int rebalance(struct control *c, char **args)
{
	if (args[0] && !strcmp(args[0], "dry-run"))
		c->job.rebalance = REBALANCE_DRY_RUN;
	else if (args[0] && !strcmp(args[0], "cancel"))
		c->job.rebalance = REBALANCE_CANCEL;
	else if (args[0])
		return why_fail(c->why, -EINVAL, "usage: rebalance [dry-run|cancel]");
	return take_job(c, METADATA_BALANCE, NULL);
}

static int spread(struct control *c, char **args)
{
	return take_job(c, METADATA_SPREAD, NULL);
}

static int audit(struct control *c, char **args)
{
	if (strcmp(args[0], "start") != 0)
		return why_fail(c->why, -EINVAL, "usage: audit start");
	c->starts_audit = true;
	return check_cluster(c, ACL_ALTER);
}

static int repair_store(struct control *c, char **args)
{
	c->repairs_store = true;
	return check_cluster(c, ACL_ALTER);
}

static int backup(struct control *c, char **args)
{
	c->backs_up = true;
	return check_cluster(c, ACL_CLUSTER_ACTION);
}

static int flush(struct control *c, char **args)
{
	int err = check_cluster(c, ACL_CLUSTER_ACTION);

	if (err)
		return err;
	if (host_is_mount(&c->b->host))
		return why_fail(c->why, -EINVAL, "flush applies only to a broker");
	err = store_flush_appends(c->b->host.store);
	return err ? why_fail(c->why, err, "cannot write the segment files: %s",
			      log_errno_name(err))
		   : 0;
}

static int skip_corrupt(struct control *c, char **args)
{
	int err = check_cluster(c, ACL_ALTER);

	if (!err && *c->skipped)
		return why_fail(c->why, -EINVAL, "one write can have only one skip-corrupt line");
	snprintf(c->skipped, sizeof(c->skipped), "%s", args[0]);
	return err ? err
		   : transactions_skip_corrupt(&c->b->host, args[0], c->caller->uid, false, c->why);
}

static int check_offset(struct control *c, struct be_partition *p, const char *word, int64_t *ret)
{
	int64_t offset = number(word), end;
	int err = part_open_fresh(c->read, p, c->why);

	if (err)
		return err;
	end = part_view(p)->end;
	if (!strcmp(word, "latest"))
		offset = end;
	err = offset >= end ? part_require_end(c->read, p, END_COMPLETE, c->why) : 0;
	if (err)
		return err;
	if (offset < 0)
		return why_fail(c->why, -EINVAL,
				"invalid offset \"%.100s\"; expected a number or latest", word);
	if (offset > end)
		return why_fail(c->why, -EINVAL,
				"%s %u ends at offset %lld; offset %s is out of range",
				p->topic->name, p->number, (long long)end, word);
	*ret = MAX(offset, part_view(p)->start);
	return 0;
}

static int delete_records(struct control *c, char **args)
{
	struct part_trim trim;
	int err = find_partition(c, args[0], args[1], &trim.part);

	if (err)
		return err;
	if (trim.part->topic->internal)
		return why_fail(c->why, -EPERM, "%s is an internal topic", trim.part->topic->name);
	if (host_check_caller(&c->b->host, c->caller, ACL_OBJECT(ACL_TOPIC, trim.part->topic),
			      ACL_DELETE, MAY_OWN, c->why))
		return -EACCES;
	if (!c->trims)
		c->trims = calloc(TRIMS_MAX, sizeof(*c->trims));
	if (!c->trims)
		return -ENOMEM;
	if (c->trim_cnt == TRIMS_MAX)
		return why_fail(c->why, -EINVAL,
				"one write can delete records from at most %u partitions",
				TRIMS_MAX);
	err = check_offset(c, trim.part, args[2], &trim.offset);
	if (!err)
		c->trims[c->trim_cnt++] = trim;
	return err;
}

/* Rejects create after another line. control_create() handles a write that starts with it. */
static int reject_create(struct control *c, char **args)
{
	return why_fail(c->why, -EINVAL, "create must be the only line in its write");
}

static int reject_erase(struct control *c, char **args)
{
	return why_fail(c->why, -EINVAL, "erase must be the only line in its write");
}

static int reject_trash(struct control *c, char **args)
{
	return why_fail(c->why, -EINVAL, "purge or restore must be the only line in its write");
}

static int reject_unique(struct control *c, char **args)
{
	return why_fail(c->why, -EINVAL,
			"a write of unique must contain only that word and a newline");
}

/* Sets the advertised address of the Kafka gateway. The last write wins. */
static int kafka(struct control *c, char **args)
{
	struct broker *b = c->b;
	bool is_none = !strcmp(args[0], "none");
	int err = check_cluster(c, ACL_CLUSTER_ACTION);

	if (err)
		return err;
	if (host_is_mount(&b->host))
		return why_fail(c->why, -EOPNOTSUPP,
				"a client-only mount has no entry in cluster/brokers");
	if (group_name_check(args[0]) || (!is_none && !strchr(args[0], ':')))
		return why_fail(c->why, -EINVAL, "invalid address \"%.100s\"; expected HOST:PORT",
				args[0]);
	/* The gateway of 0.5.0 adds that word. */
	if (args[1] && (is_none || strcmp(args[1], "new") != 0))
		return why_fail(c->why, -EINVAL, "usage: kafka HOST:PORT|none");
	snprintf(c->kafka.address, sizeof(c->kafka.address), "%s", is_none ? "" : args[0]);
	*c->kafka.listeners = '\0';
	c->has_kafka = true;
	return 0;
}

/* Adds the named listeners to the preceding kafka line, which has checked the permission. */
static int listeners(struct control *c, char **args)
{
	if (!*c->kafka.address)
		return why_fail(c->why, -EINVAL,
				"listeners must follow kafka HOST:PORT in the same write");
	if (!place_is_list(word_of(args[0])))
		return why_fail(c->why, -EINVAL,
				"invalid listeners \"%.100s\"; expected NAME://HOST:PORT,... of at "
				"most %d characters",
				args[0], PLACE_LIST_MAX);
	snprintf(c->kafka.listeners, sizeof(c->kafka.listeners), "%s", args[0]);
	return 0;
}

/* A gateway reports the events of its memory budget since its last report. */
static int pressure(struct control *c, char **args)
{
	bool is_http = !strcmp(args[0], "http");
	uint64_t *sums = c->b->front.pressure.reported[is_http ? PRESSURE_HTTP : PRESSURE_KAFKA];
	int err = check_cluster(c, ACL_CLUSTER_ACTION);

	if (!err && !is_http && strcmp(args[0], "kafka") != 0)
		return why_fail(c->why, -EINVAL, "unknown gateway \"%.100s\"", args[0]);
	for (unsigned i = 1; !err && i <= MEMORY_EVENT_CNT; i++)
		if (number(args[i]) < 0 || number(args[i]) > UINT32_MAX)
			err = why_fail(c->why, -EINVAL, "invalid count \"%.100s\"", args[i]);
	for (unsigned i = 0; !err && i < MEMORY_EVENT_CNT; i++)
		sums[i] += (uint64_t)number(args[i + 1]);
	return err;
}

/*
 * The supervisor stops its gateway just before the broker. If the peers knew, they would report
 * themselves as leaders until the election. Consumers would then validate their positions with the
 * old epoch, and franz-go pauses for a second when that fails.
 */
static bool is_own_gateway_ending(const struct host *host)
{
	struct word place = word_of(host->kafka.address);

	return host->options->kafka && place_take_ended(&place);
}

static void apply_kafka(struct control *c)
{
	struct broker *b = c->b;

	if (!c->has_kafka)
		return;
	b->host.kafka = c->kafka;
	b->host.kafka.told_ms = b->host.mono_us / 1000;
	if (b->host.cluster && !is_own_gateway_ending(&b->host))
		cluster_tell_kafka(b->host.cluster);
}

static int finalize(struct control *c, char **args)
{
	if (host_is_mount(&c->b->host))
		return why_fail(c->why, -EOPNOTSUPP,
				"this command must be written on a broker's mount");
	c->finalizes = true;
	return check_cluster(c, ACL_CLUSTER_ACTION) ?: check_cluster(c, ACL_ALTER);
}

static int logins(struct control *c, char **args)
{
	bool is_open = !strcmp(args[0], "open");

	if (!is_open && strcmp(args[0], "private") != 0)
		return why_fail(c->why, -EINVAL, "usage: logins private|open");
	c->settings.override_mask |= 1U << OVERRIDE_LOGINS;
	c->settings.overrides.set |= 1U << OVERRIDE_LOGINS;
	c->settings.overrides.values[OVERRIDE_LOGINS] = is_open ? LOGINS_OPEN : LOGINS_PRIVATE;
	return check_cluster(c, ACL_ALTER);
}

static int set(struct control *c, char **args)
{
	int err = broker_settings_parse(args[0], &c->settings, c->why->text);

	if (!err && c->settings.override_mask & OVERRIDE_KAFKAS)
		err = check_cluster(c, ACL_ALTER_CONFIGS);
	if (!err && c->settings.override_mask & ~OVERRIDE_KAFKAS)
		err = check_cluster(c, ACL_ALTER);
	return err;
}

static int change_settings(struct control *c, struct completion *token)
{
	if (c->elect_cnt || c->job.kind || c->trim_cnt || c->starts_audit || *c->skipped ||
	    c->finalizes || c->repairs_store)
		return why_fail(c->why, -EINVAL,
				"logins and set cannot be combined with other commands");
	c->settings.kind = METADATA_OVERRIDES;
	c->settings.actor = metadata_actor_of(c->caller->uid);
	return broker_propose(c->b, &c->settings, token, c->why);
}

static int start_finalizing(struct control *c, struct completion *token)
{
	if (c->elect_cnt || c->job.kind || c->trim_cnt || c->starts_audit || *c->skipped)
		return why_fail(c->why, -EINVAL, "finalize must be the only command in its write");
	return cluster_finalize(&c->b->host, false, token, c->why);
}

/* Fails if this process was started because a reload has failed. */
static int reload_result(struct control *c, char **args)
{
	if (!c->b->has_failed_reload)
		return 0;
	return why_fail(c->why, -ENOEXEC,
			"the new broker process failed to start, so the previous binary is still "
			"serving; see the log");
}

/* The next broker process receives this write again and sends the response. A client of the socket
 * gets its response at once, because its connection ends with this process. */
static int reload(struct control *c, char **args)
{
	const struct relay *r = c->b->host.options->relay;
	int err = check_cluster(c, ACL_CLUSTER_ACTION);

	if (err)
		return err;
	if (!r)
		return why_fail(
			c->why, -EOPNOTSUPP,
			"cannot reload: this broker has no supervisor to keep the mount open");
	if (r->is_again && (r->m->reload == RELAY_DONE || r->m->reload == RELAY_REFUSED))
		return reload_result(c, args);
	c->b->leaves = true;
	return fs_is_from(c->b->host.fs, FROM_SOCKET) ? 0 : -EINPROGRESS;
}

/* Only a new process loads what was quarantined. */
static int resume_object(struct control *c, char **args)
{
	const struct relay *r = c->b->host.options->relay;
	const char *path = strcmp(args[0], "all") != 0 ? args[0] : NULL;
	int err = check_cluster(c, ACL_CLUSTER_ACTION);
	size_t i = 0;

	if (err || (r && r->is_again))
		return err;
	while (path && quarantine_at(i) && strcmp(quarantine_at(i), path) != 0)
		i++;
	if (!quarantine_at(i))
		return why_fail(c->why, -ENOENT, "%s%.300s is quarantined on this broker",
				path ? "no " : "nothing", path ?: "");
	err = quarantine_lift(path);
	if (err)
		return why_fail(c->why, err, "cannot rewrite the file aborts: %s",
				log_errno_name(err));
	LOG_AT(LOG_INFO, "broker", 0, "user %u resumes %s", c->caller->uid, args[0]);
	if (!r)
		return why_fail(c->why, -EOPNOTSUPP,
				"this broker has no supervisor: restart it to resume");
	return reload(c, args);
}

static int prepare_stop(struct control *c, char **args)
{
	if (args[0] && !strcmp(args[0], "force"))
		c->stop = STOP_FORCE;
	else if (args[0] && !strcmp(args[0], "cancel"))
		c->stop = STOP_CANCEL;
	else if (args[0])
		return why_fail(c->why, -EINVAL, "usage: prepare-stop [force|cancel]");
	if (!c->b->host.cluster || host_is_mount(&c->b->host))
		return why_fail(c->why, -EINVAL,
				"prepare-stop applies only to a broker of a cluster");
	c->prepares_stop = true;
	return check_cluster(c, ACL_CLUSTER_ACTION);
}

static void apply_stop(struct control *c)
{
	char message[SENTENCE_MAX];

	if (c->prepares_stop && cluster_prepare_stop(c->b->host.cluster, c->stop, message))
		broker_note(c->b, -EBUSY, c->caller->uid, "cluster/control", message);
}

static const struct control_command {
	const char *name;
	unsigned arg_cnt;
	const char *usage;
	int (*check)(struct control *c, char **args); /* an omitted argument is NULL */
} commands[] = {
	{ "add", 1, "add ID@HOST:PORT", add },
	{ "audit", 1, "audit start", audit },
	{ "backup", 0, "backup", backup },
	{ "create", 1, "create TOPIC [NAME=VALUE]...", reject_create },
	{ "delete-records", 3, "delete-records TOPIC PARTITION OFFSET|latest", delete_records },
	{ "drain", 1, "drain ID", drain },
	{ "elect", 1, "elect TOPIC|all", elect },
	{ "erase", 2, "erase TOPIC KEY", reject_erase },
	{ "finalize", 0, "finalize", finalize },
	{ "flush", 0, "flush", flush },
	{ "kafka", 2, "kafka HOST:PORT|none", kafka },
	{ "listeners", 1, "listeners LIST", listeners },
	{ "logins", 1, "logins private|open", logins },
	{ "prefer", 1, "prefer TOPIC|all", prefer },
	{ "prepare-stop", 1, "prepare-stop [force|cancel]", prepare_stop },
	{ "pressure", 4, "pressure kafka|http REDUCED DELAYED CLOSED", pressure },
	{ "purge", 1, "purge ENTRY|all", reject_trash },
	{ "reassign", 3, "reassign TOPIC PARTITION ID,...|cancel", reassign },
	{ "rebalance", 1, "rebalance [dry-run|cancel]", rebalance },
	{ "reload", 0, "reload", reload },
	{ "reload-result", 0, "reload-result", reload_result },
	{ "remove", 1, "remove ID", remove_broker },
	{ "repair-store", 0, "repair-store", repair_store },
	{ "restore", 2, "restore ENTRY [NAME]", reject_trash },
	{ "resume", 1, "resume OBJECT|all", resume_object },
	{ "set", 1, "set NAME=[VALUE]", set },
	{ "skip-corrupt", 1, "skip-corrupt ID", skip_corrupt },
	{ "spread", 0, "spread", spread },
	{ "unique", 0, "unique", reject_unique },
};

/* ---- Handling a write ---- */

static int reject_unknown(struct control *c, const char *name)
{
	char known[360] = "";
	size_t len = 0;

	for (unsigned i = 0; i < ARRAY_CNT(commands) && len < sizeof(known); i++)
		if (commands[i].check != pressure && commands[i].check != reload_result &&
		    commands[i].check != reject_unique)
			len += (size_t)snprintf(known + len, sizeof(known) - len, "%s%s",
						i ? ", " : "", commands[i].name);
	return why_fail(c->why, -EINVAL, "unknown command \"%.15s\"; use: %s", name, known);
}

/* Whether the command concerns only this process, so that a bucket mount accepts it. */
static bool is_local(const struct control_command *cmd)
{
	return cmd->check == kafka || cmd->check == listeners || cmd->check == reload ||
	       cmd->check == reload_result || cmd->check == pressure;
}

static bool accepts_args(const struct control_command *cmd, unsigned cnt)
{
	bool last_is_optional =
		cmd->check == rebalance || cmd->check == kafka || cmd->check == prepare_stop;

	return cnt == cmd->arg_cnt || (last_is_optional && cnt + 1 == cmd->arg_cnt);
}

static int do_line(struct control *c, char *line)
{
	char *words[ARGS_MAX + 2] = { 0 }, *rest = NULL;
	unsigned cnt = 0;

	for (char *w = strtok_r(line, " \t\r", &rest); w && cnt < ARRAY_CNT(words);
	     w = strtok_r(NULL, " \t\r", &rest))
		words[cnt++] = w;
	if (!cnt)
		return 0;
	for (unsigned i = 0; i < ARRAY_CNT(commands); i++) {
		if (strcmp(commands[i].name, words[0]) != 0)
			continue;
		if (c->b->follower && !is_local(&commands[i]))
			return why_fail(c->why, -EROFS, READ_ONLY_TEXT);
		if (!accepts_args(&commands[i], cnt - 1))
			return why_fail(c->why, -EINVAL, "usage: %s", commands[i].usage);
		return commands[i].check(c, words + 1);
	}
	return reject_unknown(c, words[0]);
}

static int do_lines(struct control *c, const char *text, size_t len)
{
	int err = 0;

	for (struct word rest = { text, len }; !err && rest.len;) {
		struct word w = word_take_item(&rest, '\n');
		char line[LINE_MAX_LEN + 1];

		if (w.len > LINE_MAX_LEN || memchr(w.text, '\0', w.len))
			return why_fail(c->why, -EINVAL, "a line must be text of at most %u bytes",
					LINE_MAX_LEN);
		snprintf(line, sizeof(line), "%.*s", (int)w.len, w.text);
		err = do_line(c, line);
	}
	return err;
}

/* Submits the election, reassignment or membership change that the lines requested. */
static int submit_cluster_change(struct control *c, struct completion *token)
{
	bool is_assigned = c->job.assign_cnt, is_trimmed = c->trim_cnt;

	if (!c->elect_cnt && !c->job.kind)
		return 0;
	if (c->elect_cnt + c->job_cnt + is_assigned + is_trimmed > 1)
		return why_fail(
			c->why, -EINVAL, "%s in its write",
			c->elect_cnt ? "elect or prefer must be the only command"
			: c->job_cnt
				? "add, drain, rebalance, remove or spread must be the only command"
				: "reassign cannot be combined with other commands");
	return c->elect_cnt ? control_elect(c->b, c->caller->uid, c->elected, c->may_be_unclean,
					    token, c->why)
			    : control_job(c->b, &c->job, token, c->why);
}

static int start_audit(struct control *c, struct completion *token)
{
	struct metadata_cmd cmd = { .kind = METADATA_AUDIT,
				    .actor = metadata_actor_of(c->caller->uid),
				    .audit.action = AUDIT_START };

	if (c->elect_cnt || c->job.kind || c->trim_cnt)
		return why_fail(c->why, -EINVAL,
				"audit start must be the only command in its write");
	return broker_propose(c->b, &cmd, token, c->why);
}

static int skip_batches(struct control *c)
{
	if (c->elect_cnt || c->job.kind || c->trim_cnt || c->starts_audit)
		return why_fail(c->why, -EINVAL,
				"skip-corrupt must be the only command in its write");
	return transactions_skip_corrupt(&c->b->host, c->skipped, c->caller->uid, true, c->why);
}

static int start_repair(struct control *c, struct completion *token)
{
	if (c->elect_cnt || c->job.kind || c->trim_cnt || c->starts_audit || *c->skipped ||
	    c->finalizes)
		return why_fail(c->why, -EINVAL,
				"repair-store must be the only command in its write");
	LOG_AT(LOG_INFO, "tiered storage", 0, "user %u asks for a repair", c->caller->uid);
	return tiering_repair(c->b->host.tiering, token, c->why);
}

int be_cluster_control(struct read_ctx *rc, struct host *host, const struct be_caller *caller,
		       const char *text, size_t len, struct completion *token, struct be_why *why)
{
	struct word lines = word_skip_bom((struct word){ text, len });
	struct control c = { .b = broker_of(host),
			     .read = rc,
			     .caller = caller,
			     .why = why,
			     .job.uid = caller->uid };
	int err;

	if (be_is_unique(text, len))
		return host_propose_unique(host, token, why);
	if (trash_is_command(lines))
		return trash_control(&c.b->trash, caller, lines, token, why);
	if (control_is_create(lines.text, lines.len))
		return control_create(c.b, caller, lines.text, lines.len, token, why);
	if (control_is_erase(lines))
		return control_erase(rc, c.b, caller, lines, token, why);
	if (word_starts_with(lines, "reassign "))
		c.job.revision = revision_take(&lines);
	err = do_lines(&c, lines.text, lines.len);
	if (!err && c.backs_up)
		err = tiering_backup(host->tiering, why);
	if (!err && c.settings.override_mask)
		err = change_settings(&c, token);
	if (!err && c.repairs_store)
		err = start_repair(&c, token);
	if (!err && c.finalizes)
		err = start_finalizing(&c, token);
	if (!err && *c.skipped)
		err = skip_batches(&c);
	if (!err && c.starts_audit)
		err = start_audit(&c, token);
	/* Without a cluster, this broker already leads every partition. */
	if (!err && c.b->host.cluster)
		err = submit_cluster_change(&c, token);
	if (!err && c.trim_cnt)
		err = control_trim(c.b, caller->uid, c.trims, c.trim_cnt, token, why);
	for (unsigned i = 0; i < c.trim_cnt && (!err || err == -EINPROGRESS); i++)
		LOG_AT(LOG_INFO, c.trims[i].part->topic->name, 0,
		       "user %u is deleting the records of partition %u before offset %lld",
		       caller->uid, c.trims[i].part->number, (long long)c.trims[i].offset);
	if (!err || err == -EINPROGRESS) {
		apply_kafka(&c);
		apply_stop(&c);
	}
	free(c.trims);
	buf_fini(&c.job.assigns);
	return err;
}

/* ---- The start of a line ---- */

static int try_set(void *ctx, struct word line, char ret_message[SENTENCE_MAX])
{
	char word[LINE_MAX_LEN + 1];

	line = word_trim(line, WORD_SPACES);
	snprintf(word, sizeof(word), "%.*s", (int)line.len, line.text);
	return broker_settings_parse(word, ctx, ret_message);
}

static int check_set(struct word args, struct be_why *why)
{
	struct metadata_cmd unused = { 0 };
	struct line_grammar g = { .parse = try_set, .ctx = &unused };

	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		const struct setting s = override_setting(i);

		setting_start_add(&g, &s, 1);
	}
	return line_start_check(&g, args, why->text);
}

/* Removes the first word, and the whitespace before it. */
static struct word take_word(struct word *line)
{
	struct word w = { word_trim(*line, WORD_SPACES).text, 0 };
	const char *end = line->text + line->len;

	while (w.text + w.len < end && !isspace((unsigned char)w.text[w.len]))
		w.len++;
	*line = (struct word){ w.text + w.len, (size_t)(end - w.text) - w.len };
	return w;
}

static int check_create(struct word args, struct be_why *why)
{
	const struct word name = take_word(&args);
	const int r = topic_name_check_len(name.text, name.len);
	char lines[LINE_START_MAX];

	if (r == -ENAMETOOLONG)
		return why_fail(why, r, "a topic name is limited to %d characters", TOPIC_NAME_MAX);
	/* "." and ".." can still become valid names. */
	if (r && (args.len || name.len > 2 || word_trim(name, ".").len))
		return why_fail(why, r, "invalid topic name \"%.*s\"",
				(int)MIN(name.len, (size_t)64), name.text);
	args.len = MIN(args.len, sizeof(lines));
	for (size_t i = 0; i < args.len; i++)
		lines[i] = isspace((unsigned char)args.text[i]) ? '\n' : args.text[i];
	return setting_start_check(&topic_rules, (struct word){ lines, args.len }, why->text);
}

/* Whether its arguments can be more than the usage shows, such as a name with spaces. */
static bool takes_any_text(const struct control_command *cmd)
{
	return cmd->check == reject_erase || cmd->check == reject_trash || cmd->check == kafka ||
	       cmd->check == skip_corrupt;
}

int be_cluster_check_start(struct word start, struct be_why *why)
{
	struct word args = word_skip_bom(start);
	const struct word name = take_word(&args);
	char shown[16];

	for (const struct control_command *c = commands; c < commands + ARRAY_CNT(commands); c++) {
		if (!args.len && line_start_fits(start, c->name))
			return 0;
		if (!word_is(name, c->name))
			continue;
		if (!takes_any_text(c) && !line_start_fits(start, c->usage))
			return why_fail(why, -EINVAL, "usage: %s", c->usage);
		if (c->check == reject_create)
			return check_create(args, why);
		return c->check == set ? check_set(args, why) : 0;
	}
	snprintf(shown, sizeof(shown), "%.*s", (int)name.len, name.text);
	return reject_unknown(&(struct control){ .why = why }, shown);
}
