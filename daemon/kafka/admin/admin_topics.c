/*
 * CreateTopics, DeleteTopics and CreatePartitions. Kafka has a separate error code for each part of
 * a new topic, so its command is checked again after each part is added.
 */
#include "daemon/kafka/admin.h"

#include "daemon/kafka/admin/settings.h"

#include <errno.h>

/* The same mode as `create` in cluster/control gives. */
#define TOPIC_MODE 0755

static const uint8_t no_id[16];

static void skip_nodes(struct call *q)
{
	int32_t cnt = in_cnt(q);

	cur_get(&q->in, 4 * (size_t)MAX(cnt, 0));
}

/* A topic that is listed twice is not changed, and gets a single result. */
static void reject_repeats(struct admin_job *job)
{
	admin_find_repeats(job);
	for (uint32_t i = 0; i < job->cnt; i++) {
		if (job->items[i].has_twin)
			admin_fail(&job->items[i], ERROR_INVALID_REQUEST,
				   "the topic is listed twice");
		job->topic_cnt += !job->items[i].is_repeat;
	}
}

/* ---- Assignments of new partitions ---- */

struct placement {
	struct buf assigns;
	uint32_t cnt;
	unsigned factor;
};

/* Reads the replicas of the partitions from `first` on. In CreateTopics they are numbered. */
static bool in_placement(struct admin_job *job, struct admin_item *item, struct call *q,
			 const uint8_t topic_id[16], uint32_t first, struct placement *p)
{
	struct buf one = { 0 };

	if (p->cnt > METADATA_ASSIGN_MAX)
		return admin_fail(item, ERROR_POLICY_VIOLATION,
				  "an assignment is limited to %u partitions", METADATA_ASSIGN_MAX);
	buf_put_zero(&p->assigns, (size_t)p->cnt * METADATA_ASSIGN_LEN);
	for (uint32_t i = 0; i < p->cnt && !item->error && !buf_err(&p->assigns); i++) {
		uint32_t idx = q->key == API_CREATE_TOPICS ? (uint32_t)in_i32(q) : i;
		uint8_t *slot =
			idx < p->cnt ? p->assigns.data + (size_t)idx * METADATA_ASSIGN_LEN : NULL;
		struct metadata_assign a = { .partition = first + idx };
		unsigned factor = 0;

		if (!admin_in_nodes(job, item, q, a.nodes, &factor))
			break;
		in_tags(q);
		memcpy(a.topic_id, topic_id, sizeof(a.topic_id));
		buf_reset(&one);
		metadata_put_assign(&one, &a);
		/* A slot starts with the topic ID, which is never zero. */
		if (!slot || memcmp(slot, no_id, sizeof(no_id)) != 0)
			admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
				   "the partitions must be numbered consecutively from 0");
		else if (i && factor != p->factor)
			admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
				   "all partitions must have the same number of replicas");
		else if (buf_err(&one))
			p->assigns.err = -ENOMEM;
		else
			memcpy(slot, one.data, one.len);
		p->factor = factor;
	}
	buf_fini(&one);
	if (buf_err(&p->assigns))
		admin_fail(item, ERROR_UNKNOWN, "out of memory");
	return !item->error;
}

/* A standalone broker has only one valid assignment, which admin_in_nodes() has checked. */
static void add_placement(const struct host *host, const struct placement *p,
			  struct metadata_cmd *cmd)
{
	cmd->assign = p->assigns.data;
	cmd->assign_cnt = host->cluster ? (uint16_t)p->cnt : 0;
}

/* ---- CreateTopics ---- */

struct creation {
	struct metadata_cmd cmd;
	int32_t partition_cnt, factor; /* -1: the default */
	struct call assignments, configs;
	struct placement placement;
	struct settings settings;
};

static void in_creation(struct call *q, struct creation *c)
{
	int32_t cnt;

	c->partition_cnt = in_i32(q);
	c->factor = in_i16(q);
	cnt = admin_in_cnt(q);
	c->placement.cnt = (uint32_t)cnt;
	c->assignments = *q;
	for (; cnt > 0 && !q->in.err; cnt--) {
		in_i32(q);
		skip_nodes(q);
		in_tags(q);
	}
	c->configs = *q;
	for (cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		if (!in_text(q).text)
			q->in.err = -EBADMSG;
		in_text(q);
		in_tags(q);
	}
	in_tags(q);
}

static bool take_name(struct admin_job *job, struct admin_item *item, struct metadata_cmd *cmd)
{
	struct host *host = job->r->host;
	const struct metadata *md = host_metadata(host);
	char message[SENTENCE_MAX];
	int err;

	if (!topic_name_of(item->key.name, cmd->name))
		return admin_fail(
			item, ERROR_INVALID_TOPIC,
			"a topic name has 1 to %d letters, digits, \".\", \"_\" and \"-\"",
			TOPIC_NAME_MAX);
	if (metadata_find_topic(md, cmd->name))
		return admin_fail(item, ERROR_TOPIC_ALREADY_EXISTS, "Topic '%s' already exists.",
				  cmd->name);
	if (disk_random(host->disk, cmd->topic_id, sizeof(cmd->topic_id)))
		return admin_fail(item, ERROR_UNKNOWN, "cannot generate a topic ID");
	cmd->uses_shares = true;
	err = metadata_check_proposal(md, cmd, message);
	return !err || admin_fail(item,
				  err == -EPERM			     ? ERROR_INVALID_REQUEST
				  : err == -ENOSPC || err == -EDQUOT ? ERROR_POLICY_VIOLATION
								     : ERROR_INVALID_TOPIC,
				  "%s", message);
}

/* Takes the setting out of the changes. Returns its value, or `otherwise`. */
static int32_t take_argument(struct settings *s, enum topic_setting setting, int32_t otherwise)
{
	s->changed[setting] = false;
	return s->own[setting] ? (int32_t)s->values[setting].num : otherwise;
}

static bool take_settings(struct admin_item *item, struct creation *c)
{
	char message[SENTENCE_MAX];

	for (int32_t cnt = in_cnt(&c->configs); cnt > 0; cnt--) {
		struct word name = in_text(&c->configs), value = in_text(&c->configs);

		in_tags(&c->configs);
		if (!value.text)
			return admin_fail(item, ERROR_INVALID_CONFIG, "the value of %.*s is null",
					  (int)MIN(name.len, (size_t)64), name.text);
		if (settings_change(&c->settings, SETTINGS_SET, name, value, message))
			return admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
	}
	c->partition_cnt = take_argument(&c->settings, TOPIC_NUM_PARTITIONS, c->partition_cnt);
	c->factor = take_argument(&c->settings, TOPIC_REPLICATION_FACTOR, c->factor);
	return !settings_finish(&c->settings, &c->cmd, message) ||
	       admin_fail(item, ERROR_INVALID_CONFIG, "%s", message);
}

static bool take_layout(struct admin_job *job, struct admin_item *item, struct creation *c)
{
	struct metadata_cmd *cmd = &c->cmd;

	if (c->placement.cnt && (c->partition_cnt != -1 || c->factor != -1))
		return admin_fail(item, ERROR_INVALID_REQUEST,
				  "with an assignment, the number of partitions and the "
				  "replication factor must be -1");
	if (c->placement.cnt) {
		if (!in_placement(job, item, &c->assignments, cmd->topic_id, 0, &c->placement))
			return false;
		c->partition_cnt = (int32_t)c->placement.cnt;
		c->factor = (int32_t)c->placement.factor;
		add_placement(job->r->host, &c->placement, cmd);
	}
	if (c->factor < -1 || !c->factor || c->factor > (int32_t)FACTOR_MAX)
		return admin_fail(item, ERROR_INVALID_REPLICATION_FACTOR,
				  "the replication factor must be 1 to %u, or -1 for the default",
				  FACTOR_MAX);
	if (c->partition_cnt < -1 || !c->partition_cnt ||
	    c->partition_cnt > (int32_t)PARTITION_CNT_MAX)
		return admin_fail(item, ERROR_INVALID_PARTITIONS,
				  "the number of partitions must be 1 to %u, or -1 for the default",
				  PARTITION_CNT_MAX);
	cmd->partition_cnt = c->partition_cnt > 0 ? (uint32_t)c->partition_cnt
						  : (uint32_t)c->settings.defaults.num_partitions;
	return true;
}

static void set_factor(struct metadata_cmd *cmd, unsigned idx, int32_t factor)
{
	cmd->change_cnt = idx;
	cmd->changes[cmd->change_cnt++] = (struct setting_change){
		.setting = TOPIC_REPLICATION_FACTOR, .reset = factor < 0, .num = MAX(factor, 0)
	};
}

static void submit_creation(struct admin_job *job, struct admin_item *item, struct creation *c)
{
	const struct host *host = job->r->host;
	unsigned setting_cnt = c->cmd.change_cnt, factor;
	struct call q = job->r->q;

	/* One replica is always possible, so only the other settings can fail this check. */
	set_factor(&c->cmd, setting_cnt, 1);
	if (!admin_check(job, item, &c->cmd, ERROR_INVALID_CONFIG) || !take_layout(job, item, c))
		return;
	set_factor(&c->cmd, setting_cnt, c->factor);
	admin_propose(job, item, &c->cmd,
		      c->placement.cnt ? ERROR_INVALID_REPLICA_ASSIGNMENT
				       : ERROR_INVALID_REPLICATION_FACTOR);
	if (item->error || q.version < 5)
		return;
	factor = c->factor > 0 ? (unsigned)c->factor : settings_default_factor(host);
	memcpy(item->key.id, c->cmd.topic_id, sizeof(item->key.id));
	q.out = &item->detail;
	out_i32(&q, (int32_t)c->cmd.partition_cnt);
	out_i16(&q, (int16_t)factor);
	settings_out_created(&q, host, &c->settings, c->cmd.partition_cnt, factor);
}

static void create(struct admin_job *job, struct admin_item *item)
{
	struct creation c = { .cmd = { .kind = METADATA_CREATE_SET,
				       .partition_cnt = 1,
				       .uid = job->r->who.uid,
				       .gid = job->r->who.gid,
				       .mode = TOPIC_MODE & ~(uint32_t)request_umask(job->r) } };
	struct call q = admin_fields(job, item);

	in_creation(&q, &c);
	settings_init(&c.settings, job->r->host, NULL);
	if (take_name(job, item, &c.cmd) &&
	    admin_permits(job, item, ACL_NEW(ACL_TOPIC, c.cmd.name), ACL_CREATE, 0) &&
	    take_settings(item, &c))
		submit_creation(job, item, &c);
	/* A step creates only one large topic. */
	job->step_cost += item->error ? 0 : c.cmd.partition_cnt;
	settings_fini(&c.settings);
	buf_fini(&c.placement.assigns);
}

static void out_created(struct call *q, const struct admin_item *item)
{
	out_text(q, item->key.name);
	if (q->version >= 7)
		buf_put(q->out, item->error ? no_id : item->key.id, sizeof(no_id));
	if (q->version >= 1)
		admin_out_result(q, item);
	else
		out_error(q, item->error);
	if (q->version >= 5 && item->error) {
		out_i32(q, -1); /* no partitions, replicas or settings */
		out_i16(q, -1);
		out_cnt(q, 0);
	} else if (buf_err(&item->detail)) {
		q->in.err = -ENOMEM;
	} else {
		buf_put(q->out, item->detail.data, item->detail.len);
	}
}

/* ---- DeleteTopics ---- */

static void delete(struct admin_job *job, struct admin_item *item)
{
	struct metadata_cmd cmd = { .kind = METADATA_DELETE };
	bool has_name = item->key.name.text;
	const struct metadata_topic *t;

	if (has_name == (memcmp(item->key.id, no_id, sizeof(no_id)) != 0)) {
		admin_fail(item, ERROR_INVALID_REQUEST, "a topic needs either a name or an ID");
		return;
	}
	t = admin_own_topic(job, item, ACL_DELETE);
	if (!t)
		return;
	memcpy(cmd.topic_id, t->id, sizeof(t->id));
	memcpy(item->key.id, t->id, sizeof(t->id));
	buf_put_str(&item->detail, t->name);
	admin_propose(job, item, &cmd,
		      job->r->host->config.deletes_topics || job->r->q.version < 3
			      ? ERROR_INVALID_REQUEST
			      : ERROR_TOPIC_DELETION_DISABLED);
}

static void out_deleted(struct call *q, const struct admin_item *item)
{
	const struct word found = { (const char *)item->detail.data, item->detail.len };

	out_text(q, item->key.name.text ? item->key.name : found);
	if (q->version >= 6)
		buf_put(q->out, item->key.id, sizeof(item->key.id));
	out_error(q, item->error);
	if (q->version >= 5)
		out_str(q, item->message);
}

/* ---- CreatePartitions ---- */

static void grow(struct admin_job *job, struct admin_item *item)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .change_cnt = 1 };
	const struct metadata_topic *t = admin_own_topic(job, item, ACL_ALTER);
	struct call q = admin_fields(job, item);
	int32_t cnt = in_i32(&q), assignment_cnt = in_cnt(&q);
	struct placement p = { .cnt = (uint32_t)MAX(assignment_cnt, 0) };

	if (!t)
		return;
	if (cnt <= (int32_t)t->partition_cnt)
		admin_fail(item, ERROR_INVALID_PARTITIONS,
			   "the number of partitions can only be increased, and it is %u",
			   t->partition_cnt);
	else if (cnt > (int32_t)PARTITION_CNT_MAX)
		admin_fail(item, ERROR_INVALID_PARTITIONS, "a topic is limited to %u partitions",
			   PARTITION_CNT_MAX);
	else if (assignment_cnt >= 0 && p.cnt != (uint32_t)cnt - t->partition_cnt)
		admin_fail(item, ERROR_INVALID_REPLICA_ASSIGNMENT,
			   "%u new partitions, but %u assignments",
			   (uint32_t)cnt - t->partition_cnt, p.cnt);
	if (!item->error && in_placement(job, item, &q, t->id, t->partition_cnt, &p)) {
		memcpy(cmd.topic_id, t->id, sizeof(t->id));
		cmd.changes[0] =
			(struct setting_change){ .setting = TOPIC_NUM_PARTITIONS, .num = cnt };
		/* If the partitions exist by then, their assignments must not move them. */
		cmd.basis = p.cnt ? metadata_basis(t) : 0;
		add_placement(job->r->host, &p, &cmd);
		job->step_cost += (uint32_t)cnt - t->partition_cnt;
		admin_propose(job, item, &cmd,
			      p.cnt ? ERROR_INVALID_REPLICA_ASSIGNMENT : ERROR_INVALID_PARTITIONS);
	}
	buf_fini(&p.assigns);
}

/* ---- The requests ---- */

static void respond(struct admin_job *job)
{
	struct call *q = &job->r->q;

	if (q->key != API_CREATE_TOPICS || q->version >= 2)
		out_i32(q, 0); /* throttle time */
	out_cnt(q, job->topic_cnt);
	for (const struct admin_item *item = job->items; item < job->items + job->cnt; item++) {
		if (item->is_repeat)
			continue;
		if (q->key == API_CREATE_TOPICS) {
			out_created(q, item);
		} else if (q->key == API_DELETE_TOPICS) {
			out_deleted(q, item);
		} else {
			out_text(q, item->key.name);
			admin_out_result(q, item);
		}
		out_tags(q);
	}
	out_tags(q);
}

/* Decodes the end of a request, and starts it. The broker's request.timeout.ms applies. */
static void start(struct admin_job *job)
{
	struct call *q = &job->r->q;

	in_i32(q); /* the timeout */
	if (q->key == API_CREATE_PARTITIONS || (q->key == API_CREATE_TOPICS && q->version >= 1))
		job->validate_only = in_i8(q);
	reject_repeats(job);
	admin_start(job);
}

void admin_create_topics(struct request *r)
{
	static const struct admin_ops ops = { create, respond };
	struct admin_job *job = admin_begin(r, &ops);
	struct admin_item *item;
	struct creation c;

	if (!job)
		return;
	for (int32_t cnt = admin_in_cnt(&r->q); cnt > 0 && (item = admin_add(job)); cnt--) {
		in_topic_key(&r->q, false, &item->key);
		item->pos = r->q.in.pos;
		in_creation(&r->q, &c);
		item->len = r->q.in.pos - item->pos;
	}
	start(job);
}

void admin_delete_topics(struct request *r)
{
	static const struct admin_ops ops = { delete, respond };
	struct admin_job *job = admin_begin(r, &ops);
	struct admin_item *item;

	if (!job)
		return;
	for (int32_t cnt = admin_in_cnt(&r->q); cnt > 0 && (item = admin_add(job)); cnt--) {
		if (r->q.version < 6) {
			in_topic_key(&r->q, false, &item->key);
			continue;
		}
		item->key.name = in_text(&r->q);
		in_id(&r->q, item->key.id);
		in_tags(&r->q);
	}
	start(job);
}

void admin_create_partitions(struct request *r)
{
	static const struct admin_ops ops = { grow, respond };
	struct admin_job *job = admin_begin(r, &ops);
	struct call *q = &r->q;
	struct admin_item *item;

	if (!job)
		return;
	for (int32_t cnt = admin_in_cnt(q); cnt > 0 && (item = admin_add(job)); cnt--) {
		in_topic_key(q, false, &item->key);
		item->pos = q->in.pos;
		in_i32(q);
		for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--) {
			skip_nodes(q);
			in_tags(q);
		}
		in_tags(q);
		item->len = q->in.pos - item->pos;
	}
	start(job);
}
