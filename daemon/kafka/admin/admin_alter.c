/*
 * AlterConfigs and IncrementalAlterConfigs. AlterConfigs replaces all settings of a resource. It
 * leaves those alone that Kafka's topics do not have, unless it names them.
 */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/settings.h"

#include <errno.h>

struct operation {
	struct word name, value;
	int8_t op;
};

static void in_operation(struct call *q, struct operation *ret)
{
	ret->name = in_text(q);
	ret->op = SETTINGS_SET;
	if (q->key == API_INCREMENTAL_ALTER_CONFIGS)
		ret->op = in_i8(q);
	ret->value = in_text(q);
	in_tags(q);
	if (!ret->name.text)
		q->in.err = -EBADMSG;
}

static bool check_operation(struct admin_item *item, const struct operation *o, bool is_repeated)
{
	int len = (int)MIN(o->name.len, (size_t)64);

	if (o->op < SETTINGS_SET || o->op > SETTINGS_SUBTRACT)
		return admin_fail(item, ERROR_INVALID_REQUEST, "unknown operation %d", o->op);
	if (!o->value.text && o->op != SETTINGS_DELETE)
		return admin_fail(item, ERROR_INVALID_REQUEST, "the value of %.*s is null", len,
				  o->name.text);
	if (is_repeated)
		return admin_fail(item, ERROR_INVALID_REQUEST, "%.*s is listed twice", len,
				  o->name.text);
	return true;
}

/* Sets *ret_is_relative if a new value depends on the current one. */
static bool take_operations(struct call *q, struct admin_item *item, struct settings *s,
			    bool *ret_is_relative)
{
	char message[SENTENCE_MAX];
	struct operation o;
	bool seen[TOPIC_SETTING_CNT] = { 0 };

	for (int32_t cnt = in_cnt(q); cnt > 0; cnt--) {
		int idx;

		in_operation(q, &o);
		idx = setting_find(topic_settings, TOPIC_SETTING_CNT, o.name.text, o.name.len);
		if (!check_operation(item, &o, idx >= 0 && seen[idx]))
			return false;
		if (idx >= 0)
			seen[idx] = true;
		if (settings_change(s, (enum settings_op)o.op, o.name, o.value, message))
			return admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
		*ret_is_relative |= o.op == SETTINGS_APPEND || o.op == SETTINGS_SUBTRACT;
	}
	/* The request would also reset the retention, and so delete the remote records. */
	if (q->key == API_ALTER_CONFIGS && !seen[TOPIC_REMOTE_STORAGE] &&
	    s->own[TOPIC_REMOTE_STORAGE] && settings_get(s, TOPIC_REMOTE_STORAGE).num)
		return admin_fail(
			item, ERROR_INVALID_CONFIG,
			"AlterConfigs resets the settings that it omits, which would turn "
			"tiered storage off; include remote.storage.enable and the "
			"retention settings, or use IncrementalAlterConfigs");
	for (unsigned i = 0; q->key == API_ALTER_CONFIGS && i < TOPIC_SETTING_CNT; i++) {
		const struct word name = { topic_settings[i].name, strlen(topic_settings[i].name) };

		if (!seen[i] && settings_is_kafkas(i) &&
		    settings_change(s, SETTINGS_DELETE, name, (struct word){ 0 }, message))
			return admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
	}
	return true;
}

static void alter_topic(struct admin_job *job, struct admin_item *item)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG };
	struct call q = admin_fields(job, item);
	char name[TOPIC_TEXT_LEN], message[SENTENCE_MAX];
	const struct metadata_topic *t;
	bool is_relative = false;
	struct settings s;

	if (!topic_name_of(item->key.name, name)) {
		admin_fail(item, ERROR_INVALID_TOPIC, "invalid topic name");
		return;
	}
	t = admin_own_topic(job, item, ACL_ALTER_CONFIGS);
	if (!t)
		return;
	settings_init(&s, job->r->host, t);
	if (take_operations(&q, item, &s, &is_relative) && settings_finish(&s, &cmd, message))
		admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
	memcpy(cmd.topic_id, t->id, sizeof(t->id));
	cmd.basis = is_relative ? metadata_basis(t) : 0;
	if (!item->error && cmd.change_cnt)
		admin_propose(job, item, &cmd, ERROR_INVALID_CONFIG);
	settings_fini(&s);
}

/* Changes the default of a topic setting, which has the syntax of that setting. */
static int change_default(struct settings *s, const struct operation *o, unsigned idx, int64_t *ret,
			  char ret_message[SENTENCE_MAX])
{
	enum topic_setting setting = override_topic_setting(idx);
	const char *name = topic_settings[setting].name;
	int err = settings_change(s, (enum settings_op)o->op, (struct word){ name, strlen(name) },
				  o->value, ret_message);

	if (!err && o->op != SETTINGS_DELETE)
		*ret = s->values[setting].num;
	return err;
}

static bool take_override(struct admin_item *item, const struct operation *o, struct settings *s,
			  const struct broker_overrides *current, struct metadata_cmd *cmd)
{
	int idx = override_find(o->name.text, o->name.len), err = 0;
	char message[SENTENCE_MAX];
	struct setting setting;
	int64_t *value;

	if (!check_operation(item, o, idx >= 0 && cmd->override_mask >> idx & 1))
		return false;
	if (idx == OVERRIDE_LOGINS)
		return admin_fail(item, ERROR_INVALID_REQUEST,
				  "write `logins private` or `logins open` to cluster/control");
	if (idx >= 0 && !(OVERRIDE_KAFKAS >> idx & 1))
		return (o->op == SETTINGS_DELETE && !(current->set >> idx & 1)) ||
		       admin_fail(item, ERROR_INVALID_REQUEST,
				  "%s cannot be changed with this request; write `set NAME=VALUE` "
				  "to cluster/control",
				  override_setting((unsigned)idx).name);
	if (idx < 0)
		return o->op == SETTINGS_DELETE ||
		       admin_fail(item, ERROR_INVALID_REQUEST,
				  "%.*s cannot be changed dynamically; edit the broker's --config "
				  "file and run topicfs reload",
				  (int)MIN(o->name.len, (size_t)64), o->name.text);
	setting = override_setting((unsigned)idx);
	value = &cmd->overrides.values[idx];
	if (o->op > SETTINGS_DELETE && setting.choices != topic_cleanup_choices)
		return admin_fail(item, ERROR_INVALID_CONFIG, "%s is not a list", setting.name);
	if (override_is_topic_default((unsigned)idx))
		err = change_default(s, o, (unsigned)idx, value, message);
	else if (o->op == SETTINGS_SET)
		err = settings_parse_num(&setting, o->value, value, message);
	if (err)
		return admin_fail(item, ERROR_INVALID_REQUEST, "invalid %s: %s", setting.name,
				  message);
	if (o->op != SETTINGS_DELETE && !setting_is_valid(&setting, *value))
		return admin_fail(item, ERROR_INVALID_REQUEST, "%s cannot be %lld", setting.name,
				  (long long)*value);
	cmd->override_mask |= 1ULL << idx;
	cmd->overrides.set |= (uint64_t)(o->op != SETTINGS_DELETE) << idx;
	return true;
}

/* This broker may not have seen a setting yet, so it proposes every removal. The exception is a
 * removal of settings that cannot exist, as before all brokers are upgraded. */
static bool is_needless(struct host *host, struct metadata_cmd *cmd,
			const struct broker_overrides *current)
{
	char message[SENTENCE_MAX];

	return !cmd->overrides.set && !(current->set & cmd->override_mask) &&
	       host->ops->check(host, cmd, message);
}

static void alter_broker(struct admin_job *job, struct admin_item *item)
{
	static const struct broker_overrides none;
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES };
	struct call q = admin_fields(job, item);
	const struct acl_object cluster = host_cluster_object(job->r->host);
	const struct broker_overrides *current;
	bool replaces = q.key == API_ALTER_CONFIGS;
	struct operation o;
	struct settings s;

	if (!admin_permits(job, item, &cluster, ACL_ALTER_CONFIGS, MAY_OWN))
		return;
	if (!settings_find_broker(job, item, &cmd.node))
		return;
	/* A client-only mount has no settings of its own. */
	current = metadata_find_overrides(host_metadata(job->r->host), cmd.node);
	current = current ? current : &none;
	settings_init_broker(&s, job->r->host, cmd.node, replaces ? &none : current);
	for (int32_t cnt = in_cnt(&q); cnt > 0; cnt--) {
		in_operation(&q, &o);
		if (!take_override(item, &o, &s, current, &cmd))
			break;
		if (o.op > SETTINGS_DELETE)
			cmd.basis = overrides_basis(current);
	}
	settings_fini(&s);
	/* Until an upgrade is finalized, a command must not name its new settings. */
	for (unsigned i = 0; replaces && OVERRIDE_KAFKAS >> i; i++)
		if (override_setting(i).override_since <=
		    metadata_version(host_metadata(job->r->host)))
			cmd.override_mask |= 1ULL << i;
	if (!item->error && cmd.override_mask && !is_needless(job->r->host, &cmd, current))
		admin_propose(job, item, &cmd, ERROR_INVALID_REQUEST);
}

/* Whether groups_alter_configs() has already written the result. */
static bool is_served(const struct admin_job *job, const struct admin_item *item)
{
	return item->type == RESOURCE_GROUP && job->r->q.key == API_INCREMENTAL_ALTER_CONFIGS;
}

static void alter(struct admin_job *job, struct admin_item *item)
{
	if (item->has_twin)
		admin_fail(item, ERROR_INVALID_REQUEST, "the resource is listed twice");
	else if (item->type == RESOURCE_TOPIC)
		alter_topic(job, item);
	else if (item->type == RESOURCE_BROKER)
		alter_broker(job, item);
	else
		admin_fail(item, ERROR_INVALID_REQUEST,
			   "this request can change only the settings of topics and brokers");
}

static void respond(struct admin_job *job)
{
	struct call *q = &job->r->q;

	for (const struct admin_item *item = job->items; item < job->items + job->cnt; item++) {
		if (is_served(job, item))
			continue;
		admin_out_result(q, item);
		out_i8(q, item->type);
		out_text(q, item->key.name);
		out_tags(q);
	}
	out_tags(q);
}

void admin_alter_others(struct request *r)
{
	static const struct admin_ops ops = { alter, respond };
	struct admin_job *job = admin_begin(r, &ops);
	struct call *q = &r->q;
	struct admin_item *item;
	struct operation o;

	if (!job)
		return;
	for (int32_t cnt = admin_in_cnt(q); cnt > 0 && (item = admin_add(job)); cnt--) {
		item->type = in_i8(q);
		in_topic_key(q, false, &item->key);
		item->pos = q->in.pos;
		for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--)
			in_operation(q, &o);
		in_tags(q);
		item->len = q->in.pos - item->pos;
	}
	job->validate_only = in_i8(q);
	admin_find_repeats(job);
	admin_start(job);
}

void admin_alter_configs(struct request *r)
{
	struct call ahead = r->q;

	out_i32(&r->q, 0); /* throttle time */
	out_cnt(&r->q, in_cnt(&ahead));
	admin_alter_others(r);
}
