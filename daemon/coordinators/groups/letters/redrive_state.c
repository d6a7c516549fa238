/* Stores and loads the state of redrives, and renders their status; see redrive_impl.h. */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include "lib/record/json_text.h"

#include <errno.h>
#include <stdlib.h>

/* ---- The group ---- */

void redrive_group_name(const struct be_topic *t, char ret[GROUP_NAME_MAX + 1])
{
	snprintf(ret, GROUP_NAME_MAX + 1, "%.*s" REDRIVE_SUFFIX,
		 (int)(GROUP_NAME_MAX - strlen(REDRIVE_SUFFIX)), t->name);
}

struct coord_group *redrive_group(struct coordinator *c, const struct be_topic *t)
{
	char name[GROUP_NAME_MAX + 1];

	redrive_group_name(t, name);
	return coord_find(c, name);
}

uint32_t be_redrive_hash(struct host *host, const struct be_topic *t)
{
	char name[GROUP_NAME_MAX + 1];

	redrive_group_name(t, name);
	return coordinator_route(host->groups, name);
}

int be_redrive_check(const struct be_topic *t, const char **ret_why)
{
	*ret_why = "only a topic of users can be redriven";
	if (t->internal || topic_is_gone(t))
		return -EPERM;
	*ret_why = "the topic's name is too long for the group TOPIC" REDRIVE_SUFFIX;
	return strlen(t->name) + strlen(REDRIVE_SUFFIX) > GROUP_NAME_MAX ? -ENAMETOOLONG : 0;
}

int redrive_refuse_away(struct coordinator *c, const struct be_topic *t, struct be_why *why)
{
	const struct coord_group *g = redrive_group(c, t);

	if (g)
		return coord_refuse_away(c, g, why);
	if (tenure_is_held(&c->shards[be_redrive_hash(c->host, t) % c->shard_cnt]))
		return 0;
	return why_fail(why, -EHOSTUNREACH, "the group coordinator has moved; try again");
}

int redrive_get_marks(const struct coord_group *g, const struct be_partition *p, struct marks *m)
{
	const struct group_offset *o =
		g ? group_offset_find(g->core, p->topic->id, p->number) : NULL;

	return o ? marks_parse(m, o->offset, (struct word){ o->metadata, o->metadata_len })
		 : marks_parse(m, 0, word_of(""));
}

/* ---- Records ---- */

static struct record make_record(const struct coord_group *g, enum group_key_type type,
				 const struct buf *value, uint8_t key[GROUP_KEY_LEN_MAX])
{
	struct group_key k = { .type = type };

	memcpy(k.group_id, g->be.id, 16);
	return (struct record){ .key = key,
				.key_len = (uint32_t)group_key_encode(&k, key),
				.value = value->data,
				.value_len = (uint32_t)value->len,
				.timestamp_ms = g->c->host->now_ms,
				.offset = -1 };
}

/* Before the upgrade is finalized, a run has no group or topic. If it loses the rest in a failover,
 * it only leaves more dead letters pending. */
static void encode_run(const struct coord_group *g, struct redrive_run run, struct buf *out)
{
	if (metadata_version(host_metadata(g->c->host)) < SINCE_REDRIVE_OPTIONS) {
		run.options.sends_outdated = false;
		run.outdated_cnt = 0;
	}
	redrive_run_encode(&run, out);
}

int redrive_write(struct coord_group *g, const struct redrive_run *run,
		  const struct redrive_step *step, bool is_decided,
		  const struct group_offset *commit)
{
	uint8_t keys[2][GROUP_KEY_LEN_MAX];
	struct buf values[2] = {};
	struct record recs[2];
	int err;

	redrive_step_encode(step, is_decided, &values[0]);
	if (run)
		encode_run(g, *run, &values[1]);
	recs[0] = make_record(g, GROUP_KEY_REDRIVE_STEP, &values[0], keys[0]);
	recs[1] = make_record(g, GROUP_KEY_REDRIVE_RUN, &values[1], keys[1]);
	err = buf_err(&values[0]) ?: buf_err(&values[1]);
	if (!err)
		err = coord_write_batch(g->c, g, commit, commit != NULL, recs, run ? 2 : 1, NULL);
	buf_fini(&values[0]);
	buf_fini(&values[1]);
	return err;
}

int redrive_bury(struct coordinator *c, struct coord_group *g)
{
	if (!g->redrive)
		return 0;
	return coord_write_tombstone(c, g, GROUP_KEY_REDRIVE_STEP, NULL, 0)
		       ?: coord_write_tombstone(c, g, GROUP_KEY_REDRIVE_RUN, NULL, 0);
}

void redrive_forget(struct coord_group *g, int err)
{
	static const struct be_why why = { .text = "the redrive's group was moved or deleted" };
	struct coord_redrive *r = g->redrive;
	struct completion *token = r && r->job ? r->job->token : NULL;

	if (!r)
		return;
	g->redrive = NULL;
	redrive_job_free(r->job);
	redrive_run_fini(&r->run);
	buf_fini(&r->loaded_run);
	buf_fini(&r->loaded_step);
	free(r);
	if (err)
		complete(token, err, &why);
}

int redrive_read(struct coord_group *g, enum group_key_type type, const struct record *rec)
{
	struct buf *value;

	g->redrive = g->redrive ?: calloc(1, sizeof(*g->redrive));
	if (!g->redrive)
		return -ENOMEM;
	value = type == GROUP_KEY_REDRIVE_RUN ? &g->redrive->loaded_run : &g->redrive->loaded_step;
	buf_reset(value);
	if (rec->value_len != RECORD_NULL) {
		buf_put(value, rec->value, rec->value_len);
		return buf_err(value);
	}
	if (!g->redrive->loaded_run.len && !g->redrive->loaded_step.len)
		redrive_forget(g, 0);
	return 0;
}

/* Corruption can leave a step of an earlier run, which is ignored. */
static int load_step(struct coord_redrive *r, struct redrive_step *ret)
{
	int err = 0;

	if (r->loaded_step.len)
		err = redrive_step_decode(r->loaded_step.data, r->loaded_step.len, ret);
	if (!r->loaded_step.len || ret->run_id != r->run.id)
		*ret = (struct redrive_step){ .run_id = r->run.id };
	r->sent_cnt = ret->sent_cnt;
	return err;
}

int redrive_load(struct coord_group *g)
{
	struct coord_redrive *r = g->redrive;
	struct redrive_step step = {};
	struct be_topic *t;
	int err;

	if (!r || !r->loaded_run.len) {
		redrive_forget(g, 0);
		return 0;
	}
	err = redrive_run_decode(r->loaded_run.data, r->loaded_run.len, &r->run)
		      ?: load_step(r, &step);
	buf_fini(&r->loaded_run);
	buf_fini(&r->loaded_step);
	t = host_stored_topic(g->c->host, r->run.topic_id);
	if (err || !t || !redrive_is_active(&r->run))
		return err;
	/* The job starts over, and counts them again. */
	r->run.outdated_cnt = 0;
	r->job = redrive_job_new(g, t, r->run.who.uid);
	if (!r->job)
		return -ENOMEM;
	r->job->step = step;
	if (step.lane_cnt && step.range.partition < t->part_cnt)
		redrive_step_resume(r->job);
	return 0;
}

bool redrive_is_running(const struct coord_group *g)
{
	return g->redrive && g->redrive->job;
}

/* ---- The status ---- */

static void put_text(const char *field, const char *text, struct buf *out)
{
	buf_printf(out, ",\"%s\":", field);
	if (*text)
		json_put_string(out, text, strlen(text));
	else
		buf_put_str(out, "null");
}

static void put_run(const struct coord_redrive *r, struct buf *out)
{
	static const char *const states[] = {
		[REDRIVE_RUNNING] = "running",	 [REDRIVE_CANCELING] = "canceling",
		[REDRIVE_FINISHED] = "finished", [REDRIVE_FAILED] = "failed",
		[REDRIVE_CANCELED] = "canceled",
	};
	const bool is_waiting = r->job && *r->job->wait.text;
	const char *error = is_waiting ? r->job->wait.text : r->run.error;

	buf_printf(out, "\"state\":\"%s\",\"id\":%llu,\"uid\":%u,\"started\":%lld,",
		   is_waiting && r->run.state == REDRIVE_RUNNING ? "waiting" : states[r->run.state],
		   (unsigned long long)r->run.id, r->run.who.uid, (long long)r->run.started_ms);
	buf_printf(out, "\"total\":%llu,\"sent\":%llu", (unsigned long long)r->run.total,
		   (unsigned long long)r->sent_cnt);
	put_text("error", error, out);
	buf_printf(out, ",\"outdated\":%llu", (unsigned long long)r->run.outdated_cnt);
	put_text("group", r->run.options.group, out);
	put_text("to", r->run.options.to, out);
}

static void put_marks(uint32_t partition, const struct marks *m, struct buf *out)
{
	const char *comma = "";

	buf_printf(out, "%s{\"partition\":%u,\"offset\":%lld,\"done\":[", partition ? "," : "",
		   partition, (long long)marks_skip(m, 0));
	for (uint32_t i = 0; i < m->cnt; i++) {
		if (!m->v[i].from)
			continue;
		buf_printf(out, "%s[%lld,%lld]", comma, (long long)m->v[i].from,
			   (long long)m->v[i].to - 1);
		comma = ",";
	}
	buf_put_str(out, "]}");
}

int be_redrive_text(struct host *host, const struct be_topic *t, struct buf *out,
		    struct be_why *why)
{
	const struct coord_group *g = redrive_group(host->groups, t);
	struct marks marks = {};
	int err = redrive_refuse_away(host->groups, t, why);

	if (err)
		return err;
	buf_put_u8(out, '{');
	if (g && g->redrive && !memcmp(g->redrive->run.topic_id, t->id, 16))
		put_run(g->redrive, out);
	else
		buf_put_str(out, "\"state\":\"none\"");
	buf_put_str(out, ",\"partitions\":[");
	for (uint32_t i = 0; !err && i < t->part_cnt; i++) {
		err = redrive_get_marks(g, t->parts[i], &marks);
		put_marks(i, &marks, out);
	}
	buf_put_str(out, "]}\n");
	marks_fini(&marks);
	return err ?: buf_err(out);
}
