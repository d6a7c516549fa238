/*
 * AlterConfigs and IncrementalAlterConfigs. AlterConfigs replaces all settings of a resource. It
 * leaves those alone that Kafka's topics do not have, unless it names them.
 */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/settings.h"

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

/* idx is the setting's position in its table, or -1. `seen` has a bit for each position. */
static bool check_operation(struct admin_item *item, const struct operation *o, int idx,
			    uint64_t *seen)
{
	int len = (int)MIN(o->name.len, (size_t)64);

	if (o->op < SETTINGS_SET || o->op > SETTINGS_SUBTRACT)
		return admin_fail(item, ERROR_INVALID_REQUEST, "unknown operation %d", o->op);
	if (!o->value.text && o->op != SETTINGS_DELETE)
		return admin_fail(item, ERROR_INVALID_REQUEST, "the value of %.*s is null", len,
				  o->name.text);
	if (idx >= 0 && *seen >> idx & 1)
		return admin_fail(item, ERROR_INVALID_REQUEST, "%.*s is listed twice", len,
				  o->name.text);
	*seen |= idx >= 0 ? 1ULL << idx : 0;
	return true;
}

/* Sets *ret_is_relative if a new value depends on the current one. */
static bool take_operations(struct call *q, struct admin_item *item, struct settings *s,
			    bool *ret_is_relative)
{
	char message[SENTENCE_MAX];
	struct operation o;
	uint64_t seen = 0;

	for (int32_t cnt = in_cnt(q); cnt > 0; cnt--) {
		in_operation(q, &o);
		if (!check_operation(item, &o,
				     setting_find(topic_settings, TOPIC_SETTING_CNT, o.name.text,
						  o.name.len),
				     &seen))
			return false;
		if (settings_change(s, (enum settings_op)o.op, o.name, o.value, message))
			return admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
		*ret_is_relative |= o.op == SETTINGS_APPEND || o.op == SETTINGS_SUBTRACT;
	}
	for (unsigned i = 0; q->key == API_ALTER_CONFIGS && i < TOPIC_SETTING_CNT; i++) {
		const struct word name = { topic_settings[i].name, strlen(topic_settings[i].name) };

		if (!(seen >> i & 1) && settings_is_kafkas(i) &&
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
	t = admin_own_topic(job, item);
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

static bool take_rate(struct admin_item *item, const struct operation *o, uint64_t *seen,
		      struct metadata_throttle *throttle)
{
	int idx = setting_find(metadata_rates, METADATA_RATE_CNT, o->name.text, o->name.len);
	char message[SENTENCE_MAX];

	if (!check_operation(item, o, idx, seen))
		return false;
	if (o->op == SETTINGS_DELETE)
		return true;
	if (idx < 0)
		return admin_fail(item, ERROR_INVALID_REQUEST,
				  "%.*s cannot be changed dynamically; edit the broker's --config "
				  "file and run topicfs reload",
				  (int)MIN(o->name.len, (size_t)64), o->name.text);
	if (o->op != SETTINGS_SET)
		return admin_fail(item, ERROR_INVALID_REQUEST, "%s is not a list",
				  metadata_rates[idx].name);
	if (settings_parse_num(&metadata_rates[idx], o->value, &throttle->rates[idx], message))
		return admin_fail(item, ERROR_INVALID_REQUEST, "%s", message);
	throttle->set |= (uint8_t)(1U << idx);
	return true;
}

static void alter_broker(struct admin_job *job, struct admin_item *item)
{
	struct metadata_cmd cmd = { .kind = METADATA_THROTTLE };
	struct call q = admin_fields(job, item);
	const struct metadata_throttle *current;
	struct operation o;
	uint64_t seen = 0;

	if (!admin_is_operator(job->r)) {
		admin_fail(item, ERROR_CLUSTER_AUTHORIZATION_FAILED,
			   "only root and the broker's user can administer the cluster");
		return;
	}
	if (!settings_find_broker(job, item, &cmd.node))
		return;
	for (int32_t cnt = in_cnt(&q); cnt > 0; cnt--) {
		in_operation(&q, &o);
		if (!take_rate(item, &o, &seen, &cmd.throttle))
			return;
	}
	cmd.rate_mask =
		(uint8_t)(q.key == API_ALTER_CONFIGS ? (1U << METADATA_RATE_CNT) - 1 : seen);
	current = metadata_find_throttle(metalog_state(job->r->host->meta), cmd.node);
	if (cmd.throttle.set || (current && current->set & cmd.rate_mask))
		admin_propose(job, item, &cmd, ERROR_INVALID_REQUEST);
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
			   "only the settings of topics and brokers can be changed");
}

static void respond(struct admin_job *job)
{
	struct call *q = &job->r->q;

	out_i32(q, 0); /* throttle time */
	out_cnt(q, (int32_t)job->cnt);
	for (const struct admin_item *item = job->items; item < job->items + job->cnt; item++) {
		admin_out_result(q, item);
		out_i8(q, item->type);
		out_text(q, item->key.name);
		out_tags(q);
	}
	out_tags(q);
}

void admin_alter_configs(struct request *r)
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
