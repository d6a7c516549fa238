/* Finds the source's topics, creates their mirrors, and follows their partitions and settings. */
#include "daemon/mirrors/run.h"

#include "lib/base/name.h"
#include "lib/base/sort.h"
#include "raft/metadata/access/copies.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static_assert(RUN_CHUNK_CNT * 4 <= METADATA_ANSWER_CNT, "three tasks and a job create topics");
/* The unchanged mirrors whose settings one run compares. */
#define COMPARED_CNT 256U

/* ---- The source's topics ---- */

static_assert(offsetof(struct source_topic, name) == 0, "see order_chars()");

const struct source_topic *run_find_topic(const struct run *r, const char *name)
{
	return buf_search(&r->topics, name, sizeof(struct source_topic), order_chars);
}

/* An upgrade can give IDs to the source's topics. Without both IDs, only the pulls can notice that
 * a topic was recreated. */
static bool may_be_same(const uint8_t a[16], const uint8_t b[16])
{
	static const uint8_t none[16];

	return !memcmp(a, b, 16) || !memcmp(a, none, 16) || !memcmp(b, none, 16);
}

const struct metadata_topic *run_find_mirror(const struct run *r, const struct source_topic *s)
{
	const struct metadata_topic *t = metadata_find_topic(run_metadata(r), s->name);

	return t && t->mirror && t->mirror->link == r->link->serial &&
			       may_be_same(t->mirror->source_id, s->id)
		       ? t
		       : NULL;
}

static void add_topic(struct run *r, const struct mirror_row *row)
{
	const struct metadata_link *ml = link_metadata(r->link);
	struct source_topic s = { .partition_cnt = (uint32_t)row->partition,
				  .uid = ml->uid,
				  .gid = ml->gid,
				  .mode = 0700 };

	if (row->partition <= 0 || row->num[0] ||
	    topic_name_check_len(row->name.text, row->name.len))
		return;
	memcpy(s.name, row->name.text, row->name.len);
	memcpy(s.id, row->id, 16);
	s.is_wanted = name_filter_matches(&r->link->topics, s.name) &&
		      !name_filter_matches(&r->link->topics_exclude, s.name);
	buf_put(&r->topics, &s, sizeof(s));
}

static void take_perms(const struct run *r, struct source_topic *s, const struct mirror_row *row,
		       int64_t source_ms)
{
	uint32_t denied = (uint32_t)((uint64_t)row->num[2] >> 32);
	int64_t changed_ms = row->text.len == 8 ? (int64_t)le64_load(row->text.text) : -1;

	s->uid = (uint32_t)row->num[0];
	s->gid = (uint32_t)row->num[1];
	s->mode = (uint16_t)(row->num[2] & 0777);
	/* The mirror stays private until this cluster has the source's deny rules. */
	if (denied && denied != acls_denied_hash(host_access(run_host(r)), s->name))
		s->mode &= 0700;
	s->perms_age_ms = changed_ms >= 0 && changed_ms <= source_ms ? source_ms - changed_ms : -1;
	s->is_described = true;
}

static void add_relations(struct run *r)
{
	struct cursor rows = run_rows(r);
	char name[TOPIC_NAME_MAX + 1];
	int64_t source_ms = -1;
	struct mirror_row row;

	while (mirror_row_next(&rows, &row)) {
		const struct source_topic *found;
		struct source_topic *s;

		if (!row.name.len) {
			source_ms = row.num[0];
			continue;
		}
		snprintf(name, sizeof(name), "%.*s", (int)MIN(row.name.len, sizeof(name)),
			 row.name.text);
		found = run_find_topic(r, name);
		if (!found || memcmp(found->id, row.id, 16) != 0)
			continue;
		s = (struct source_topic *)(void *)r->topics.data + (found - run_topic_at(r, 0));
		take_perms(r, s, &row, source_ms);
		if (row.key.len != 16 || row.num[3] < 0 || row.num[3] >= PEER_RELATION_CNT)
			continue;
		s->relation = (enum peer_relation)row.num[3];
		s->partition_cnt = MAX(s->partition_cnt, (uint32_t)MAX(row.partition, 0));
		memcpy(s->related_id, row.key.text, 16);
	}
	/* Two clusters must not mirror each other's mirrors. */
	for (size_t i = 0; run_topic_at(r, i); i++) {
		struct source_topic *s = (struct source_topic *)(void *)r->topics.data + i;

		s->is_wanted &= s->is_described &&
				(s->relation == PEER_UNRELATED || s->relation == PEER_RELEASED);
	}
}

int stage_read_topics(struct run *r)
{
	struct cursor rows = run_rows(r);
	char own[CLUSTER_ID_TEXT_LEN + 1];
	struct mirror_row row;

	if (!r->phase)
		return run_ask(r, QUERY_TOPICS, NULL);
	if (r->phase > 1) {
		add_relations(r);
		return 0;
	}
	host_cluster_id_text(run_host(r), own);
	if (!strcmp(own, r->query.text))
		return run_fail(r, -ELOOP, "bootstrap.servers names this cluster itself");
	r->is_topicfs = r->query.is_topicfs;
	buf_reset(&r->topics);
	while (mirror_row_next(&rows, &row))
		add_topic(r, &row);
	buf_sort(&r->topics, sizeof(struct source_topic), order_chars);
	if (!r->is_topicfs || buf_err(&r->topics))
		return buf_err(&r->topics);
	r->described_ms = run_host(r)->now_ms;
	run_begin_peer(r, PEER_TOPICS);
	return run_ask(r, QUERY_PEER, &r->scratch);
}

int stage_pin_source(struct run *r)
{
	const struct metadata_link *ml = link_metadata(r->link);
	const struct link_change pin = { .action = LINK_PIN,
					 .id = r->link->version,
					 .text = word_of(r->query.text) };
	int err = run_result(r);

	if (!*ml->source)
		return r->phase++ ? err ?: -EAGAIN : run_propose_link(r, &pin) ?: -EINPROGRESS;
	if (strcmp(ml->source, r->query.text) != 0)
		return run_fail(r, -EXDEV, "the source is cluster %s, but the link belongs to %s",
				r->query.text, ml->source);
	return 0;
}

/* ---- Following them ---- */

/* The state of stage_follow_topics(). run.work has the indexes of the topics to look at. */
struct following {
	struct buf conflicts; /* encoded survey rows */
	struct buf settings;  /* the rows of the current chunk */
	char warning[SENTENCE_MAX];
};

static void free_following(void *state)
{
	struct following *f = state;

	buf_fini(&f->conflicts);
	buf_fini(&f->settings);
	free(f);
}

static void add_conflict(struct run *r, const struct source_topic *s, const char *reason)
{
	const struct survey_row row = { .partition = -1,
					.status = STATUS_CONFLICT,
					.name = word_of(s->name),
					.reason = word_of(reason) };

	survey_put_row(&((struct following *)r->state)->conflicts, &row);
}

/* A mirror follows every difference, unless a user has changed its permissions. That change stays
 * until the source has a younger one. Each cluster measures the age with its own clock. */
static bool has_new_perms(const struct run *r, const struct source_topic *s,
			  const struct metadata_topic *t)
{
	if (!s->is_described)
		return false;
	if (!perms_are_derived(t->created_ms, t->perms_ms))
		return s->perms_age_ms >= 0 && s->perms_age_ms < r->described_ms - t->perms_ms;
	return s->uid != t->uid || s->gid != t->gid || s->mode != (t->mode & 0777);
}

/* A topic of the same source is left to its link, which reports its state. */
static bool is_linked(const struct run *r, const struct metadata_topic *t)
{
	return t->mirror && !strcmp(t->mirror->source, link_metadata(r->link)->source) &&
	       metadata_find_link_serial(run_metadata(r), t->mirror->link);
}

static void plan(struct run *r)
{
	struct following *f = r->state;
	uint32_t *turn = &r->link->steward->settings_turn, mirror_cnt = 0, wanted_cnt = 0;
	const struct source_topic *s;

	for (uint32_t i = 0; (s = run_topic_at(r, i)); i++) {
		const struct metadata_topic *t = metadata_find_topic(run_metadata(r), s->name);

		wanted_cnt += s->is_wanted || s->relation != PEER_UNRELATED;
		if (run_find_mirror(r, s) && mirror_is_importing(t->mirror)) {
			bool has_turn = mirror_cnt++ - *turn < COMPARED_CNT;

			if (s->partition_cnt > t->partition_cnt || has_new_perms(r, s, t) ||
			    (has_turn && !r->commits.len))
				buf_put_le32(&r->work, i);
		} else if (s->is_wanted && !t) {
			buf_put_le32(&r->work, i);
		} else if (s->is_wanted && !is_linked(r, t)) {
			add_conflict(
				r, s,
				memcmp(s->related_id, t->id, 16) != 0
					? "a topic of this name exists: delete it, or exclude it"
					: "the source has taken over this topic: write demote");
		}
	}
	if (!r->commits.len)
		*turn = *turn + COMPARED_CNT < mirror_cnt ? *turn + COMPARED_CNT : 0;
	if (!wanted_cnt && !mirror_cnt && r->link->settings.text[LINK_TOPICS].len)
		sentence_refuse(f->warning,
				"no topic of the source matches `topics`, or the link's "
				"user lacks the permission Describe on them");
}

static bool is_new(const struct run *r, const struct source_topic *s)
{
	return !metadata_find_topic(run_metadata(r), s->name);
}

static int ask_settings(struct run *r)
{
	const struct source_topic *s;

	buf_reset(&r->scratch);
	for (size_t i = 0; (s = run_chunk_at(r, i)); i++)
		mirror_row_put(&r->scratch, &(struct mirror_row){ .name = word_of(s->name) });
	return run_ask(r, QUERY_SETTINGS, &r->scratch);
}

static int ask_starts(struct run *r)
{
	struct following *f = r->state;
	const struct source_topic *s;

	buf_fini(&f->settings);
	f->settings = r->query.rows;
	r->query.rows = (struct buf){ 0 };
	buf_reset(&r->scratch);
	for (size_t i = 0; (s = run_chunk_at(r, i)); i++) {
		struct mirror_row row = { .name = word_of(s->name), .num = { QUERY_START } };

		memcpy(row.id, s->id, 16);
		if (is_new(r, s) && s->partition_cnt <= PARTITION_CNT_MAX)
			for (; (uint32_t)row.partition < s->partition_cnt; row.partition++)
				mirror_row_put(&r->scratch, &row);
	}
	if (r->scratch.len)
		return run_ask(r, QUERY_OFFSETS, &r->scratch);
	r->phase++;
	return -EINPROGRESS;
}

/* If a partition's start is unknown, its first fetch decides where the mirror starts. */
static void describe_starts(struct run *r, const struct source_topic *s)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	buf_reset(&r->scratch);
	buf_put(&r->scratch, s->id, 16);
	buf_put_zero(&r->scratch, s->partition_cnt);
	while (!buf_err(&r->scratch) && mirror_row_next(&rows, &row))
		if (word_is(row.name, s->name) && (uint32_t)row.partition < s->partition_cnt)
			r->scratch.data[16 + row.partition] = row.error || row.num[0] > 0;
}

static int create(struct run *r, const struct source_topic *s, struct cursor settings)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = s->partition_cnt,
				    .uid = s->uid,
				    .gid = s->gid,
				    .mode = s->mode,
				    .link = { .serial = r->link->serial, .id = r->link->version } };
	int err = mirror_settings_follow(r, NULL, s->name, settings, &cmd, r->message);

	if (err)
		return err;
	if (s->partition_cnt > PARTITION_CNT_MAX)
		return run_fail(r, -EINVAL, "a topic can have at most %u partitions",
				PARTITION_CNT_MAX);
	memcpy(cmd.name, s->name, sizeof(cmd.name));
	describe_starts(r, s);
	cmd.link.data = (struct word){ (const char *)r->scratch.data, r->scratch.len };
	err = buf_err(&r->scratch) ?: disk_random(run_host(r)->disk, cmd.topic_id, 16);
	return err ? run_fail(r, err, "%s", log_errno_name(err)) : run_propose(r, &cmd);
}

/* A setting that cannot be followed must not hold up the new partitions. */
static int update(struct run *r, const struct source_topic *s, const struct metadata_topic *t,
		  struct cursor settings)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .link.is_own = true };
	int err = 0;

	memcpy(cmd.topic_id, t->id, 16);
	if (s->partition_cnt > t->partition_cnt && t->own.key_index)
		add_conflict(r, s,
			     "the source has more partitions now, which moves its keys: set "
			     "key.index=false in the mirror's config");
	if (s->partition_cnt > t->partition_cnt && !t->own.key_index) {
		cmd.changes[cmd.change_cnt++] =
			(struct setting_change){ TOPIC_NUM_PARTITIONS, .num = s->partition_cnt };
	} else if (has_new_perms(r, s, t)) {
		cmd.kind = METADATA_PERMS;
		cmd.perms_mask = METADATA_UID | METADATA_GID | METADATA_MODE;
		cmd.uid = s->uid;
		cmd.gid = s->gid;
		cmd.mode = s->mode;
		return run_propose(r, &cmd);
	} else {
		err = mirror_settings_follow(r, t, s->name, settings, &cmd, r->message);
	}
	return err || !cmd.change_cnt ? err : run_propose(r, &cmd);
}

static void propose_chunk(struct run *r)
{
	struct following *f = r->state;
	const struct source_topic *s;
	struct cursor settings;

	cur_init(&settings, f->settings.data, f->settings.len);
	for (size_t i = 0; (s = run_chunk_at(r, i)); i++) {
		const struct metadata_topic *t = run_find_mirror(r, s);

		if (is_new(r, s) && s->is_wanted && create(r, s, settings))
			add_conflict(r, s, r->message);
		else if (t && mirror_is_importing(t->mirror) && update(r, s, t, settings))
			sentence_refuse(f->warning, "topic %s: %s", s->name, r->message);
	}
}

static void publish(struct run *r)
{
	struct steward *steward = r->link->steward;
	struct following *f = r->state;
	struct buf old = steward->conflicts;
	struct survey_row row;
	struct cursor c;

	/* A run with commits has not compared any settings. */
	if (!r->commits.len && *f->warning && strcmp(f->warning, steward->warning) != 0)
		link_tell(r->link, -EINVAL, "%s", f->warning);
	if (!r->commits.len)
		memcpy(steward->warning, f->warning, SENTENCE_MAX);
	cur_init(&c, f->conflicts.data, f->conflicts.len);
	while (survey_next_row(&c, &row)) {
		if (old.len && memmem(old.data, old.len, row.name.text, row.name.len))
			continue;
		link_tell(r->link, -EEXIST, "cannot mirror topic %.*s: %.*s", (int)row.name.len,
			  row.name.text, (int)row.reason.len, row.reason.text);
		break;
	}
	steward->conflicts = f->conflicts;
	f->conflicts = old;
	*r->message = 0;
}

int stage_follow_topics(struct run *r)
{
	enum { PLAN, NEXT_CHUNK, HAS_SETTINGS, HAS_STARTS };
	int err;

	switch (r->phase) {
	case PLAN:
		r->state = calloc(1, sizeof(struct following));
		r->free_state = free_following;
		if (!r->state)
			return -ENOMEM;
		plan(r);
		r->phase = NEXT_CHUNK;
		return buf_err(&r->work) ?: -EINPROGRESS;
	case NEXT_CHUNK:
		/* -EEXIST: another run has created the same mirror. */
		err = run_result(r);
		if (err && err != -EEXIST)
			return err;
		if (run_chunk_at(r, 0))
			return ask_settings(r);
		publish(r);
		return 0;
	case HAS_SETTINGS:
		return ask_starts(r);
	default:
		propose_chunk(r);
		r->work_pos += (size_t)4 * RUN_CHUNK_CNT;
		r->phase = NEXT_CHUNK;
		return -EINPROGRESS;
	}
}
