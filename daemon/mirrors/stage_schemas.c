/*
 * Imports the schemas of the source's registry with their IDs, including soft-deleted ones, whose
 * records may still exist. A subject stops at its first conflict, and the others continue.
 *
 * A subject is compared version by version only if its list of versions is new to this steward. One
 * that refers to a missing subject is repeated after the others.
 *
 * For check, the same import runs against a copy of the metadata, and so finds the same conflicts.
 */
#include "daemon/mirrors/registry.h"
#include "daemon/mirrors/run.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Requests per query. */
#define CHUNK_CNT 32U
/* All subjects are compared again after this long, in case a version was replaced. */
#define REFRESH_MS (600LL * 1000)
#define SUBJECT_MODE 0755U
/* Proposals for one version. One is repeated if a local client has changed the subject. */
#define ATTEMPT_MAX 8U
/* A pass that met a rate limit is followed by a pause of this many times its duration. The source's
 * applications need the rest of the limit. */
#define PAUSE_FACTOR 3
/* The different fields that one report names as dropped. */
#define DROPPED_MAX 64U
/* The level of a registry without a setting, as lib/schema/schema.h numbers it. */
#define LEVEL_BACKWARD 1U

enum phase {
	START,
	AWAIT_RESPONSES,
	HAS_SUBJECTS,
	NEXT_CHUNK,
	HAS_LISTS,
	NEXT_SUBJECT,
	HAS_HEAD,
	NEXT_VERSION,
	DELETE
};

struct subject {
	char name[TOPIC_NAME_MAX + 1];
	bool is_done;
};

struct deletion {
	size_t subject;
	uint32_t version;
};

struct importing {
	struct registry_batch batch;
	enum phase resume_phase; /* follows AWAIT_RESPONSES */

	struct buf subjects;	    /* struct subject */
	struct buf lists;	    /* the rows with the versions of the chunk's subjects */
	struct buf compared;	    /* u64; the hashes of the lists that need no work */
	struct buf deletions;	    /* struct deletion */
	struct buf dropped;	    /* u64; the hashes of the fields that the report has named */
	struct metadata *rehearsal; /* owned; for check, the copy that takes the changes */
	struct deletion deletion;   /* the one in progress */
	size_t lists_pos, next, chunk_end;
	bool has_deferred, has_progress;
	unsigned version_cnt, conflict_cnt;
	char conflict[SENTENCE_MAX]; /* the first one */

	/* The current subject, which is the one before `next`. */
	struct buf versions, live; /* u32 */
	uint64_t hash;
	size_t version_pos, rows_pos;
	unsigned attempt_cnt;
	bool has_encryption, has_deleted, has_set_level;
	struct registry_config config;
	struct registry_version version;
};

static void free_importing(void *state)
{
	struct importing *s = state;

	registry_batch_fini(&s->batch);
	buf_fini(&s->subjects);
	buf_fini(&s->lists);
	buf_fini(&s->compared);
	buf_fini(&s->deletions);
	buf_fini(&s->dropped);
	metadata_free(s->rehearsal);
	buf_fini(&s->versions);
	buf_fini(&s->live);
	json_tree_fini(&s->version.tree);
	free(s);
}

static struct subject *subject_at(const struct importing *s, size_t idx)
{
	return idx < s->subjects.len / sizeof(struct subject)
		       ? (struct subject *)s->subjects.data + idx
		       : NULL;
}

static struct subject *current_subject(const struct importing *s)
{
	struct subject *subject = subject_at(s, s->next - 1);

	ASSERT(subject);
	return subject;
}

static const struct metadata *metadata_of(const struct run *r)
{
	const struct importing *s = r->state;

	return s->rehearsal ? s->rehearsal : run_metadata(r);
}

/* Returns like run_await(). */
static int propose(struct run *r, struct metadata_cmd *cmd, const char *subject)
{
	const struct importing *s = r->state;
	struct be_why why = { 0 };

	snprintf(cmd->name, sizeof(cmd->name), "%s", subject);
	return s->rehearsal ? run_await(r, be_schema_rehearse(run_host(r), s->rehearsal, cmd, &why),
					&why)
			    : run_propose(r, cmd);
}

/* The level that applies to a subject here or, for NULL, the global one. */
static uint8_t level_of(const struct run *r, const struct metadata_subject *subject)
{
	uint8_t level = metadata_subject_config(metadata_of(r), subject).compatibility;

	return level == METADATA_COMPATIBILITY_UNSET ? LEVEL_BACKWARD : level;
}

static int go_to(struct run *r, enum phase phase)
{
	r->phase = phase;
	return -EINPROGRESS;
}

static int ask(struct run *r, enum phase phase)
{
	struct importing *s = r->state;

	registry_batch_begin(r, &s->batch);
	s->resume_phase = phase;
	return go_to(r, AWAIT_RESPONSES);
}

static int await_responses(struct run *r)
{
	struct importing *s = r->state;
	int err = registry_batch_step(r, &s->batch);

	r->phase = err ? AWAIT_RESPONSES : s->resume_phase;
	return err ?: -EINPROGRESS;
}

static void add_conflict(struct run *r, struct word subject, const char *reason)
{
	struct importing *s = r->state;
	char text[SENTENCE_MAX];

	sentence_refuse(text, "cannot import subject %.*s: %s", (int)MIN(subject.len, (size_t)100),
			subject.text, reason);
	if (!s->conflict_cnt++)
		memcpy(s->conflict, text, sizeof(text));
	if (r->is_job)
		run_report(r, "not copied: %s", text);
}

/* `owner` is "subject NAME" or "the registry", and `local` its counterpart here. */
static void report_config(struct run *r, const char *owner, const struct metadata_subject *local)
{
	const struct importing *s = r->state;

	if (*s->config.dropped)
		run_report(r, "not copied: the settings of %s: %s", owner, s->config.dropped);
	if (s->config.compatibility != METADATA_COMPATIBILITY_UNSET &&
	    s->config.compatibility != level_of(r, local))
		run_report(r, "not copied: the compatibility level of %s, which is different here",
			   owner);
}

static void report_subject(struct run *r, const char *name)
{
	const struct importing *s = r->state;
	char owner[TOPIC_NAME_MAX + 16];

	snprintf(owner, sizeof(owner), "subject %s", name);
	report_config(r, owner, metadata_find_subject(metadata_of(r), name));
	if (s->has_encryption)
		run_report(r,
			   "not copied: the keys that the encryption rules of %s need, because "
			   "topicfs has no key registry",
			   owner);
	if (s->has_deleted)
		run_report(r, "not copied: the versions of %s that are soft-deleted only here",
			   owner);
}

/* Names each field once, because a registry adds some to every version. */
static void report_fields(struct run *r)
{
	struct importing *s = r->state;
	struct word name;

	for (uint32_t at = 0;
	     s->dropped.len / 8 < DROPPED_MAX && registry_next_dropped(&s->version, &at, &name);) {
		uint64_t hash = hash_xxh3(name.text, name.len);

		if (s->dropped.len && memmem(s->dropped.data, s->dropped.len, &hash, sizeof(hash)))
			continue;
		buf_put(&s->dropped, &hash, sizeof(hash));
		run_report(r, "not copied: the schema field %.*s, first seen in subject %s",
			   (int)name.len, name.text, s->version.sent.subject);
	}
}

/* Ends the current subject. run.message has the reason of an error. */
static int end_subject(struct run *r, int err)
{
	struct importing *s = r->state;
	struct subject *subject = current_subject(s);

	if (err == -ENOMEM)
		return err;
	subject->is_done = true;
	if (err)
		add_conflict(r, word_of(subject->name), r->message);
	else
		buf_put_le64(&s->compared, s->hash);
	return go_to(r, NEXT_SUBJECT);
}

/* ---- Versions ---- */

static const struct metadata_schema *find_local(const struct metadata *md, const char *subject,
						uint32_t version, bool *ret_is_live)
{
	const struct metadata_subject *s = metadata_find_subject(md, subject);
	const struct metadata_schema *m = s ? metadata_schema_from(s, version) : NULL;
	const struct metadata_deleted *d;

	*ret_is_live = m && m->version == version;
	if (*ret_is_live)
		return m;
	for (uint64_t serial = 0; (d = metadata_deleted_from(md, serial)); serial = d->serial + 1)
		if (d->schema->version == version && !strcmp(d->subject, subject))
			return d->schema;
	return NULL;
}

static bool has_references(const struct run *r, const struct be_schema_text *sent)
{
	for (const struct be_reference *ref = sent->references;
	     ref < sent->references + sent->reference_cnt; ref++) {
		bool is_live;

		if (!metadata_find_subject(metadata_of(r), ref->subject.text) ||
		    (ref->version &&
		     !find_local(metadata_of(r), ref->subject.text, ref->version, &is_live)))
			return false;
	}
	return true;
}

/* Returns a version that has the ID, or NULL. */
static const struct metadata_schema *find_id(const struct metadata *md, uint32_t id,
					     const char **ret_subject)
{
	const struct metadata_schema *m;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));) {
		if (m->id == id) {
			*ret_subject = w.subject;
			break;
		}
	}
	return m;
}

/* Returns 0 if the local version equals the source's, or -EINPROGRESS to be called again. */
static int compare(struct run *r, const struct metadata_schema *local,
		   const struct be_schema_text *sent)
{
	struct completion *token = run_token(r);
	struct importing *s = r->state;
	struct be_why why = { 0 };
	int err;

	if (local->id != sent->id)
		return run_fail(r, -EEXIST, "version %u has ID %u here, and %u on the source",
				sent->version, local->id, sent->id);
	err = token ? be_schema_reconcile(run_host(r), sent, local, token, &why) : -ENOMEM;
	s->attempt_cnt += err == -EINPROGRESS;
	if (!err || err == -EAGAIN)
		return err ? -EINPROGRESS : 0;
	return run_await(r, err, &why) ?: -EINPROGRESS;
}

/* Compares a new version with another one that has its ID. */
static int compare_id(struct run *r, struct be_schema_text sent)
{
	const struct metadata_schema *local = find_id(metadata_of(r), sent.id, &sent.subject);

	return local ? compare(r, local, &sent) : 0;
}

static int create_subject(struct run *r, const char *name)
{
	const struct metadata_link *ml = link_metadata(r->link);
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_CREATE,
				    .actor = metadata_actor_of(ml->uid),
				    .uid = ml->uid,
				    .gid = ml->gid,
				    .mode = SUBJECT_MODE };

	return propose(r, &cmd, name) ?: -EINPROGRESS;
}

static void follow_deletion(struct importing *s, uint32_t version, bool is_live)
{
	bool is_live_there =
		s->live.len && bsearch(&version, s->live.data, s->live.len / 4, 4, order_u32);

	s->has_deleted |= is_live_there && !is_live;
	if (is_live && !is_live_there)
		buf_put(&s->deletions, &(struct deletion){ s->next - 1, version },
			sizeof(struct deletion));
}

/* Returns 0 once the version is here, -EINPROGRESS to be called again, or -EAGAIN for later. */
static int import_version(struct run *r, const struct be_schema_text *sent)
{
	struct importing *s = r->state;
	struct completion *token = run_token(r);
	struct be_why why = { 0 };
	bool is_live;
	const struct metadata_schema *local =
		find_local(metadata_of(r), sent->subject, sent->version, &is_live);
	int err;

	if (s->attempt_cnt > ATTEMPT_MAX)
		return run_fail(r, -EEXIST, "version %u cannot be registered with its number here",
				sent->version);
	err = local ? compare(r, local, sent) : compare_id(r, *sent);
	if (local && !err)
		follow_deletion(s, sent->version, is_live);
	if (local || err)
		return err;
	if (!has_references(r, sent))
		return -EAGAIN;
	s->attempt_cnt++;
	if (!metadata_find_subject(metadata_of(r), sent->subject))
		return create_subject(r, sent->subject);
	s->has_progress = true;
	return run_await(r, token ? be_schema_put(run_host(r), sent, token, &why) : -ENOMEM, &why)
		       ?: -EINPROGRESS;
}

/* Only a subject without a level of its own gets the source's. */
static int follow_compatibility(struct run *r, const char *name)
{
	const struct metadata_subject *local = metadata_find_subject(metadata_of(r), name);
	struct importing *s = r->state;
	struct metadata_cmd cmd = { .kind = METADATA_REGISTRY_CONFIG,
				    .actor = metadata_actor_of(0),
				    .config_mask = SUBJECT_SET_COMPATIBILITY,
				    .compatibility = s->config.compatibility };

	if (s->has_set_level || !local ||
	    local->config.compatibility != METADATA_COMPATIBILITY_UNSET ||
	    cmd.compatibility == METADATA_COMPATIBILITY_UNSET ||
	    (cmd.compatibility == LEVEL_BACKWARD && level_of(r, local) == LEVEL_BACKWARD))
		return 0;
	s->has_set_level = true;
	return propose(r, &cmd, name) ?: -EINPROGRESS;
}

static int ask_versions(struct run *r, const char *name)
{
	struct importing *s = r->state;
	char rest[48];

	for (size_t i = 0; i < CHUNK_CNT && s->version_pos < s->versions.len; i++) {
		snprintf(rest, sizeof(rest), "/versions/%u?deleted=true",
			 le32_load(s->versions.data + s->version_pos));
		registry_put_path(&s->batch.requests, "/subjects/", name, rest);
		s->version_pos += 4;
	}
	s->rows_pos = 0;
	return ask(r, NEXT_VERSION);
}

static int next_version(struct run *r)
{
	struct importing *s = r->state;
	const char *name = current_subject(s)->name;
	struct cursor rows = run_rows(r);
	struct mirror_row row;
	int err = run_result(r);

	rows.pos = s->rows_pos;
	if (err && err != -EEXIST && err != -ESTALE)
		return end_subject(r, err);
	if (!mirror_row_next(&rows, &row)) {
		if (s->version_pos < s->versions.len)
			return ask_versions(r, name);
		err = follow_compatibility(r, name);
		if (!err && r->is_job)
			report_subject(r, name);
		s->version_cnt += err ? 0 : (unsigned)(s->versions.len / 4);
		return err == -EINPROGRESS ? err : end_subject(r, err);
	}
	err = registry_get_version(&row, &s->version, r->message);
	s->version.sent.subject = name;
	s->version.sent.rehearsal = s->rehearsal;
	err = err ?: import_version(r, &s->version.sent);
	if (err == -EAGAIN) {
		s->has_deferred = true;
		return go_to(r, NEXT_SUBJECT);
	}
	if (err)
		return err == -EINPROGRESS ? err : end_subject(r, err);
	if (r->is_job)
		report_fields(r);
	s->has_encryption |= s->version.has_encryption;
	s->rows_pos = rows.pos;
	s->attempt_cnt = 0;
	return -EINPROGRESS;
}

/* ---- Subjects ---- */

static int take_head(struct run *r)
{
	struct importing *s = r->state;
	struct cursor rows = run_rows(r);
	struct mirror_row live, config;
	int err;

	if (!mirror_row_next(&rows, &live) || !mirror_row_next(&rows, &config))
		return run_fail(r, -EPROTO, "schema.registry.url has not responded to a request");
	err = registry_get_versions(&live, &s->live, r->message)
		      ?: registry_get_config(&config, &s->config);
	s->has_encryption = s->has_deleted = s->has_set_level = false;
	s->version_pos = 0;
	s->attempt_cnt = 0;
	return err ? end_subject(r, err) : ask_versions(r, current_subject(s)->name);
}

static int next_subject(struct run *r)
{
	const struct buf *known = &r->link->steward->subjects;
	struct importing *s = r->state;
	struct subject *subject;
	struct mirror_row row;
	struct cursor lists;
	int err;

	while (s->next < s->chunk_end && subject_at(s, s->next)->is_done)
		s->next++;
	if (s->next == s->chunk_end)
		return go_to(r, NEXT_CHUNK);
	s->next++;
	subject = current_subject(s);
	cur_init(&lists, s->lists.data, s->lists.len);
	lists.pos = s->lists_pos;
	if (!mirror_row_next(&lists, &row))
		return run_fail(r, -EPROTO, "schema.registry.url has not responded to a request");
	s->lists_pos = lists.pos;
	err = registry_get_versions(&row, &s->versions, r->message);
	s->hash = hash_xxh3_seed(s->versions.data, s->versions.len,
				 hash_xxh3(subject->name, strlen(subject->name)));
	if (err || !s->versions.len || (!r->is_job && buf_search(known, &s->hash, 8, order_u64)))
		return end_subject(r, err);
	registry_put_path(&s->batch.requests, "/subjects/", subject->name, "/versions");
	registry_put_path(&s->batch.requests, "/config/", subject->name, "?defaultToGlobal=true");
	return ask(r, HAS_HEAD);
}

static int end_pass(struct run *r)
{
	struct importing *s = r->state;
	const struct subject *subject;

	if (s->has_deferred && s->has_progress) {
		s->has_deferred = s->has_progress = false;
		s->next = s->chunk_end = 0;
		return -EINPROGRESS;
	}
	for (size_t i = 0; (subject = subject_at(s, i)); i++)
		if (!subject->is_done)
			add_conflict(r, word_of(subject->name),
				     "it refers to a schema that has not been imported");
	return go_to(r, DELETE);
}

static int next_chunk(struct run *r)
{
	struct importing *s = r->state;
	const struct subject *subject;
	unsigned cnt = 0;

	for (; cnt < CHUNK_CNT && (subject = subject_at(s, s->chunk_end)); s->chunk_end++) {
		if (subject->is_done)
			continue;
		registry_put_path(&s->batch.requests, "/subjects/", subject->name,
				  "/versions?deleted=true");
		cnt++;
	}
	return cnt ? ask(r, HAS_LISTS) : end_pass(r);
}

static void add_subject(struct run *r, struct word name)
{
	char *text = memchr(name.text, 0, name.len) ? NULL : strndup(name.text, name.len);
	struct importing *s = r->state;
	struct subject subject = { 0 };

	if (text && !name_filter_matches(&r->link->subjects, text))
		name.text = NULL;
	free(text);
	if (name.text && registry_subject_of(name, subject.name))
		buf_put(&s->subjects, &subject, sizeof(subject));
	else if (name.text)
		add_conflict(r, name, "its name is not valid here; leave it out with `subjects`");
}

static int take_subjects(struct run *r)
{
	struct importing *s = r->state;
	struct cursor rows = run_rows(r);
	struct json_tree t = { 0 };
	struct mirror_row row = { .text = word_of("") };
	int err;

	mirror_row_next(&rows, &row);
	err = registry_parse(&row, JSON_ARRAY, &t, r->message);
	for (uint32_t at = 1; !err && at < t.cnt; at = t.nodes[at].next)
		if (t.nodes[at].type == JSON_STRING && t.nodes[at].len)
			add_subject(r, (struct word){ t.nodes[at].text, t.nodes[at].len });
	json_tree_fini(&t);
	if (!err && mirror_row_next(&rows, &row)) {
		err = registry_get_config(&row, &s->config);
		report_config(r, "the registry", NULL);
	}
	return err ?: buf_err(&s->subjects) ?: go_to(r, NEXT_CHUNK);
}

/* ---- The end ---- */

static int finish(struct run *r)
{
	struct steward *steward = r->link->steward;
	struct importing *s = r->state;
	struct buf old = steward->subjects;

	if (s->rehearsal) {
		run_report(r, "subjects=%zu schemas=%u", s->subjects.len / sizeof(struct subject),
			   s->version_cnt);
		r->problem_cnt += s->conflict_cnt;
		return 0;
	}
	if (s->batch.was_delayed && !r->is_job)
		steward->import_ms =
			run_now(r) + MIN(PAUSE_FACTOR * (run_now(r) - r->began_ms), REFRESH_MS);
	buf_sort(&s->compared, 8, order_u64);
	steward->subjects = s->compared;
	s->compared = old;
	if (run_now(r) - steward->subjects_ms >= REFRESH_MS) {
		buf_fini(&steward->subjects);
		steward->subjects_ms = run_now(r);
	}
	return s->conflict_cnt ? run_fail(r, -EEXIST, "%s", s->conflict) : 0;
}

/* Deletions come last, because a reference needs a live version. One that fails leaves the version
 * live, which harms no reader. */
static int delete_next(struct run *r)
{
	struct metadata_cmd cmd = { .kind = METADATA_SCHEMA_SOFT_DELETE,
				    .actor = metadata_actor_of(0) };
	struct importing *s = r->state;
	int err = run_result(r);

	if (!err && !s->deletions.len)
		return finish(r);
	if (!err) {
		s->deletions.len -= sizeof(s->deletion);
		memcpy(&s->deletion, s->deletions.data + s->deletions.len, sizeof(s->deletion));
		cmd.schema_version = s->deletion.version;
		err = propose(r, &cmd, subject_at(s, s->deletion.subject)->name);
	}
	if (!err || err == -ENOENT || err == -ENOMEM)
		return err == -ENOMEM ? err : -EINPROGRESS;
	LOG_AT(LOG_DEBUG, r->link->name, 0, "a deleted schema stays live: %s", r->message);
	if (r->is_job)
		run_report(r, "not copied: the soft deletion of %s/%u: %s",
			   subject_at(s, s->deletion.subject)->name, s->deletion.version,
			   r->message);
	return -EINPROGRESS;
}

static int start(struct run *r)
{
	struct importing *s;

	if (!r->link->settings.text[LINK_REGISTRY_URL].len)
		return 0;
	if (!r->is_job && run_now(r) < r->link->steward->import_ms) {
		r->began_ms = r->wake_ms = r->link->steward->import_ms;
		return -EINPROGRESS;
	}
	s = r->state = calloc(1, sizeof(*s));
	r->free_state = free_importing;
	if (!s)
		return -ENOMEM;
	if (r->is_job && link_metadata(r->link)->job.kind == JOB_CHECK &&
	    metadata_copy(run_metadata(r), &s->rehearsal))
		return -ENOMEM;
	registry_put_path(&s->batch.requests, "/subjects?deleted=true", "", "");
	if (r->is_job)
		registry_put_path(&s->batch.requests, "/config", "", "");
	return ask(r, HAS_SUBJECTS);
}

int stage_import_schemas(struct run *r)
{
	struct importing *s = r->state;

	switch ((enum phase)r->phase) {
	case START:
		return start(r);
	case AWAIT_RESPONSES:
		return await_responses(r);
	case HAS_SUBJECTS:
		return take_subjects(r);
	case NEXT_CHUNK:
		return next_chunk(r);
	case HAS_LISTS:
		buf_fini(&s->lists);
		s->lists = r->query.rows;
		s->lists_pos = 0;
		r->query.rows = (struct buf){ 0 };
		return go_to(r, NEXT_SUBJECT);
	case NEXT_SUBJECT:
		return next_subject(r);
	case HAS_HEAD:
		return take_head(r);
	case NEXT_VERSION:
		return next_version(r);
	case DELETE:
		break;
	}
	return delete_next(r);
}
