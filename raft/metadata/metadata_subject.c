/*
 * Subjects and their schema versions. Schemas are opaque here. The proposer checks a schema against
 * the latest version that it knows, and names that version in the command.
 *
 * Snapshot format: u32 last id, u32 count, then the subjects, sorted by name:
 *
 *     str8 name, u64 serial, u32 uid, u32 gid, u16 mode, i64 created, i64 changed,
 *     u8 compatibility, u32 count, then the schemas, sorted by version:
 *         u32 version, u32 id, u8 format, i64 created, u32 length, text
 *
 * Since snapshot version 6: u32 count, then the soft-deleted versions, sorted by serial:
 *
 *     u64 serial, str8 subject, u32 uid, u32 gid, u16 mode, the schema as above
 */
#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "lib/base/hash.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static struct metadata_subject *subject_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct metadata_subject, entry) : NULL;
}

static struct metadata_subject *find(const struct metadata *md, const char *name)
{
	return subject_of(catalog_find(&md->subjects, name));
}

const struct metadata_subject *metadata_find_subject(const struct metadata *md, const char *name)
{
	return find(md, name);
}

const struct metadata_subject *metadata_find_subject_serial(const struct metadata *md,
							    uint64_t serial)
{
	uint8_t id[16] = { 0 };

	le64_store(id, serial);
	return subject_of(catalog_find_id(&md->subjects, id));
}

const struct metadata_subject *metadata_subject_at(const struct metadata *md, uint32_t idx)
{
	return subject_of(catalog_at(&md->subjects, idx));
}

/* The idx of the first version that is not below this one. */
static uint32_t schema_idx(const struct metadata_subject *s, uint32_t version)
{
	return ARRAY_SEARCH(i, 0, s->schema_cnt, s->schemas[i]->version < version);
}

const struct metadata_schema *metadata_schema_from(const struct metadata_subject *s,
						   uint32_t version)
{
	uint32_t idx = schema_idx(s, version);

	return idx < s->schema_cnt ? s->schemas[idx] : NULL;
}

const struct metadata_schema *metadata_last_schema(const struct metadata_subject *s)
{
	return s->schema_cnt ? s->schemas[s->schema_cnt - 1] : NULL;
}

static uint32_t hash_id(uint32_t id)
{
	return (uint32_t)hash_xxh3(&id, sizeof(id));
}

void metadata_list_with_id(const struct metadata *md, uint32_t id, struct buf *out)
{
	TABLE_FOREACH(pos, &md->schemas_by_id, hash_id(id)) {
		const struct metadata_schema *m = CONTAINER_OF(pos, struct metadata_schema, by_id);

		if (m->id == id)
			buf_put(out, &m, sizeof(struct metadata_schema *));
	}
}

static const struct metadata_schema *find_schema(const struct metadata_subject *s, uint32_t version)
{
	const struct metadata_schema *schema = metadata_schema_from(s, version);

	return schema && schema->version == version ? schema : NULL;
}

/* The index of the first soft-deleted version whose serial is not below this one. */
static uint32_t deleted_idx(const struct metadata *md, uint64_t serial)
{
	return ARRAY_SEARCH(i, 0, md->deleted_cnt, md->deleted[i].serial < serial);
}

const struct metadata_deleted *metadata_deleted_from(const struct metadata *md, uint64_t serial)
{
	uint32_t idx = deleted_idx(md, serial);

	return idx < md->deleted_cnt ? &md->deleted[idx] : NULL;
}

static void release(struct metadata_schema *schema)
{
	free(schema->references);
	free(schema->contract);
	free(schema);
}

static void free_subject(struct metadata_subject *s)
{
	if (!s)
		return;
	for (uint32_t i = 0; i < s->schema_cnt; i++)
		release(s->schemas[i]);
	free(s->schemas);
	free(s);
}

void metadata_free_subjects(struct metadata *md)
{
	for (uint32_t i = 0; i < md->subjects.cnt; i++)
		free_subject(subject_of(md->subjects.entries[i]));
	catalog_fini(&md->subjects);
	hash_table_fini(&md->schemas_by_id);
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		release(md->deleted[i].schema);
	free(md->deleted);
}

/* ---- Checks ---- */

static int check_create(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_sentence[SENTENCE_MAX])
{
	int err = metadata_check_subject_name(cmd->name);

	if (err)
		return sentence_fail(
			ret_sentence, err,
			"a subject name must consist of 1 to %d letters, digits, \".\", "
			"\"_\" and \"-\", with \"%%2F\" for a slash",
			TOPIC_NAME_MAX);
	if (find(md, cmd->name))
		return sentence_fail(ret_sentence, -EEXIST, "subject %s exists", cmd->name);
	if (cmd->mode > 07777)
		return sentence_refuse(ret_sentence, "mode %o is out of range",
				       (unsigned)cmd->mode);
	return metadata_check_room(md, cmd, OWNED_SUBJECTS, cmd->uid, 1, ret_sentence);
}

/* Fails if a topic uses the subject, because its values could no longer be validated. */
static int check_unused(const struct metadata *md, const struct metadata_subject *s,
			char ret_sentence[SENTENCE_MAX])
{
	uint32_t cnt = md->upgrade.version >= SINCE_SAFE_TRASH ? md->topics.cnt
							       : metadata_live_topic_cnt(md);

	for (uint32_t i = 0; i < cnt; i++) {
		const struct metadata_topic *t = metadata_topic_at(md, i);

		if (!t->own.schema || strcmp(t->own.schema, s->name) != 0)
			continue;
		if (t->trash.key)
			sentence_refuse(
				ret_sentence,
				"trash/topics/%s has schema=%s in its config: purge it first",
				t->trash.key + 1, s->name);
		else
			sentence_refuse(
				ret_sentence,
				"topic %s has schema=%s in its config: remove that setting first",
				t->name, s->name);
		return -EBUSY;
	}
	return 0;
}

static bool is_same_text(const struct metadata_schema *s, const struct metadata_cmd *cmd)
{
	return s->format == cmd->format && s->len == cmd->schema_len &&
	       !memcmp(s->text, cmd->schema, s->len) && s->references_len == cmd->references_len &&
	       (!s->references_len || !memcmp(s->references, cmd->references, s->references_len)) &&
	       s->contract_len == cmd->contract_len &&
	       (!s->contract_len || !memcmp(s->contract, cmd->contract, s->contract_len));
}

static bool is_import(const struct metadata_cmd *cmd)
{
	return cmd->kind == METADATA_SCHEMA_IMPORT ||
	       (metadata_kind_has_references(cmd->kind) && cmd->schema_id);
}

static bool is_config(const struct metadata_cmd *cmd)
{
	return cmd->kind == METADATA_SUBJECT_CONFIG || cmd->kind == METADATA_REGISTRY_CONFIG;
}

const struct metadata_schema *metadata_find_known(const struct metadata *md,
						  const struct metadata_cmd *cmd, uint32_t id)
{
	const struct metadata_schema *m;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));)
		if (m->id == id || is_same_text(m, cmd))
			break;
	return m;
}

/* Whether the schema that the proposer found to be equal still exists. */
static bool has_equal(const struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_schema *m;

	if (!metadata_kind_has_references(cmd->kind) || !cmd->equal_id)
		return false;
	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));)
		if (m->id == cmd->equal_id && m->hash == cmd->equal_hash &&
		    m->format == cmd->format)
			return true;
	return false;
}

/* A text has one id. An id has several texts only if they have the same parsed form. */
static int check_import(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_schema *known = metadata_find_known(md, cmd, 0);

	if (!cmd->schema_id || cmd->schema_id > SCHEMA_IMPORT_ID_MAX)
		return sentence_refuse(ret_sentence, "a requested id must be between 1 and %u",
				       SCHEMA_IMPORT_ID_MAX);
	if (known ? known->id == cmd->schema_id
		  : cmd->equal_id == cmd->schema_id && has_equal(md, cmd))
		return 0;
	known = metadata_find_known(md, cmd, cmd->schema_id);
	if (known && known->id != cmd->schema_id)
		return sentence_refuse(ret_sentence, "this schema already has id %u, not %u",
				       known->id, cmd->schema_id);
	if (known)
		return sentence_refuse(ret_sentence, "id %u belongs to a different schema",
				       cmd->schema_id);
	return 0;
}

static int check_purge(const struct metadata *md, const struct metadata_cmd *cmd,
		       char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_deleted *d = metadata_deleted_from(md, cmd->deleted_serial);

	if (!d || d->serial != cmd->deleted_serial || strcmp(d->subject, cmd->name) != 0)
		return sentence_fail(ret_sentence, -ENOENT,
				     "the schema is already permanently deleted");
	if (metadata_check_writable(md, find(md, cmd->name), ret_sentence))
		return -EPERM;
	return metadata_check_unreferenced(md, cmd, d->schema, ret_sentence);
}

static int check_put(const struct metadata *md, const struct metadata_subject *s,
		     const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_schema *last = metadata_last_schema(s);
	const struct metadata_schema *same = find_schema(s, cmd->schema_version);
	int err;

	if (is_import(cmd) && check_import(md, cmd, ret_sentence))
		return -EINVAL;
	if (same && is_same_text(same, cmd))
		return 0;
	err = metadata_check_writable(md, s, ret_sentence);
	if (err)
		return err;
	if (!is_import(cmd) && metadata_subject_config(md, s).mode == SUBJECT_IMPORT)
		return sentence_fail(ret_sentence, -EPERM,
				     "in import mode, a new version must have an id");
	if (same)
		return sentence_fail(
			ret_sentence, -EEXIST,
			"version %u already exists and cannot be changed: the next version is %u",
			same->version, last->version + 1);
	if (!cmd->schema_version || cmd->schema_version > SCHEMA_VERSION_MAX ||
	    (last && cmd->schema_version < last->version))
		return sentence_refuse(ret_sentence, "the version must be between %u and %u",
				       last ? last->version + 1 : 1, SCHEMA_VERSION_MAX);
	if (cmd->before_id != (last ? last->id : 0))
		return sentence_fail(ret_sentence, -ESTALE,
				     "another version was registered concurrently: try again");
	if (cmd->schema_len > SCHEMA_LEN_MAX)
		return sentence_fail(ret_sentence, -EMSGSIZE, "a schema is limited to %u bytes",
				     SCHEMA_LEN_MAX);
	if (md->schema_id == UINT32_MAX)
		return sentence_fail(ret_sentence, -ENOSPC, "all schema IDs have been used");
	err = metadata_check_room(
		md, cmd, OWNED_SCHEMA_BYTES, s->uid,
		(uint64_t)cmd->schema_len + cmd->references_len + cmd->contract_len, ret_sentence);
	return err ? err : metadata_check_references(md, cmd, ret_sentence);
}

static int check_delete(const struct metadata *md, const struct metadata_subject *s,
			const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_schema *schema = find_schema(s, cmd->schema_version);

	if (!schema)
		return sentence_fail(ret_sentence, -ENOENT, "there is no version %u",
				     cmd->schema_version);
	if (metadata_check_writable(md, s, ret_sentence))
		return -EPERM;
	return metadata_check_unreferenced(md, cmd, schema, ret_sentence);
}

int metadata_check_subject(const struct metadata *md, const struct metadata_cmd *cmd,
			   char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_subject *s = find(md, cmd->name);
	int err;

	if (cmd->kind == METADATA_SUBJECT_CREATE)
		return check_create(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_SCHEMA_PURGE)
		return check_purge(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_SCHEMA_AMEND)
		return metadata_check_amend(md, cmd, ret_sentence);
	if (!s && (cmd->kind != METADATA_REGISTRY_CONFIG || *cmd->name))
		return sentence_fail(ret_sentence, -ENOENT, "there is no subject %s", cmd->name);
	if (!s || is_config(cmd))
		return metadata_check_subject_config(md, s, cmd, ret_sentence);
	if (cmd->kind == METADATA_SUBJECT_PERMS)
		return metadata_check_perms(cmd, ret_sentence)
			       ?: metadata_check_subject_owner(md, s, cmd, ret_sentence);
	if (metadata_kind_has_schema(cmd->kind))
		return check_put(md, s, cmd, ret_sentence);
	err = check_unused(md, s, ret_sentence);
	if (err)
		return err;
	if (cmd->kind != METADATA_SUBJECT_DELETE)
		return check_delete(md, s, cmd, ret_sentence);
	if (s->schema_cnt)
		return sentence_fail(ret_sentence, -ENOTEMPTY,
				     "subject %s still has versions: remove them with rm first",
				     s->name);
	return 0;
}

int metadata_check_schema(const struct metadata *md, const char *name, size_t len,
			  char ret_sentence[SENTENCE_MAX])
{
	char subject[TOPIC_NAME_MAX + 1];
	const struct metadata_subject *s;

	snprintf(subject, sizeof(subject), "%.*s", (int)len, name);
	s = find(md, subject);
	if (s && s->schema_cnt)
		return 0;
	return sentence_refuse(ret_sentence, "schema=%s: schemas/%s has no version yet", subject,
			       subject);
}

/* ---- Applying commands, which cannot fail after their check ---- */

/* Identical schemas have the same id in all subjects. */
static uint32_t id_of(struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_schema *known;

	if (is_import(cmd)) {
		md->schema_id = MAX(md->schema_id, cmd->schema_id);
		return cmd->schema_id;
	}
	known = metadata_find_known(md, cmd, 0);
	if (known)
		return known->id;
	return has_equal(md, cmd) ? cmd->equal_id : ++md->schema_id;
}

static struct metadata_schema *new_schema(struct metadata *md, const struct metadata_schema *head,
					  const char *text)
{
	struct metadata_schema *schema = fund_malloc(sizeof(*schema) + head->len + 1);

	ASSERT(schema);
	*schema = *head;
	memcpy(schema->text, text, head->len);
	schema->hash = hash_xxh3(text, head->len) + head->format;
	md->schema_bytes += head->len;
	return schema;
}

static void free_schema(struct metadata *md, struct metadata_schema *schema)
{
	md->schema_bytes -= metadata_schema_bytes(schema);
	release(schema);
}

/* Takes ownership of the schema, and adds it as the subject's latest version. */
static void add_schema(struct metadata *md, struct metadata_subject *s,
		       struct metadata_schema *schema)
{
	s->schemas = fund_realloc(s->schemas, s->schema_cnt + 1, sizeof(struct metadata_schema *));
	s->schemas[s->schema_cnt++] = schema;
	schema->subject = s;
	hash_table_add(&md->schemas_by_id, &schema->by_id, hash_id(schema->id));
}

static void put_schema(struct metadata *md, struct metadata_subject *s,
		       const struct metadata_cmd *cmd)
{
	struct metadata_schema head = { .version = cmd->schema_version,
					.format = cmd->format,
					.created_ms = cmd->time_ms,
					.len = cmd->schema_len };

	/* The version already exists with the same text. */
	if (find_schema(s, cmd->schema_version))
		return;
	head.id = id_of(md, cmd);
	add_schema(md, s, new_schema(md, &head, cmd->schema));
	if (metadata_kind_has_references(cmd->kind))
		metadata_extend_schema(md, s->schemas[s->schema_cnt - 1], cmd->references,
				       cmd->references_len);
	metadata_set_contract(md, s->schemas[s->schema_cnt - 1], cmd->contract, cmd->contract_len);
}

/* Removes a version from its subject. The caller owns it. */
static struct metadata_schema *take_schema(struct metadata *md, struct metadata_subject *s,
					   uint32_t version)
{
	uint32_t idx = schema_idx(s, version);
	struct metadata_schema *schema = s->schemas[idx];

	hash_table_remove(&md->schemas_by_id, &schema->by_id);
	schema->subject = NULL;
	s->schema_cnt--;
	memmove(s->schemas + idx, s->schemas + idx + 1,
		(s->schema_cnt - idx) * sizeof(struct metadata_schema *));
	return schema;
}

static void add_deleted(struct metadata *md, const struct metadata_deleted *d)
{
	md->deleted = fund_realloc(md->deleted, md->deleted_cnt + 1, sizeof(*d));
	md->deleted[md->deleted_cnt++] = *d;
}

static void purge(struct metadata *md, uint32_t idx)
{
	metadata_count_deleted(md, &md->deleted[idx], false);
	free_schema(md, md->deleted[idx].schema);
	md->deleted_cnt--;
	memmove(md->deleted + idx, md->deleted + idx + 1,
		(md->deleted_cnt - idx) * sizeof(*md->deleted));
}

static void soft_delete(struct metadata *md, struct metadata_subject *s, uint32_t version)
{
	struct metadata_deleted d = { .serial = md->applied_index,
				      .uid = s->uid,
				      .gid = s->gid,
				      .mode = s->mode,
				      .schema = take_schema(md, s, version) };

	memcpy(d.subject, s->name, sizeof(d.subject));
	/* Registering and deleting the same version repeatedly must not use up the space. */
	for (uint32_t i = 0; i < md->deleted_cnt; i++) {
		const struct metadata_deleted *old = &md->deleted[i];

		if (old->schema->id == d.schema->id && old->schema->version == version &&
		    old->uid == d.uid && !strcmp(old->subject, d.subject)) {
			purge(md, i);
			break;
		}
	}
	add_deleted(md, &d);
	metadata_count_deleted(md, &d, true);
}

static struct metadata_subject *link_subject(struct metadata *md,
					     const struct metadata_subject *what)
{
	struct metadata_subject *s = metadata_alloc(1, sizeof(*s));

	*s = *what;
	le64_store(s->id, s->serial);
	catalog_put(&md->subjects, &s->entry, s->name, s->id);
	return s;
}

void metadata_move_subject(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_subject *s = find(md, cmd->name);
	struct metadata_subject made = { .serial = md->applied_index,
					 .uid = cmd->uid,
					 .gid = cmd->gid,
					 .mode = cmd->mode,
					 .created_ms = cmd->time_ms,
					 .config.compatibility = METADATA_COMPATIBILITY_UNSET };

	if (cmd->kind == METADATA_SCHEMA_PURGE) {
		purge(md, deleted_idx(md, cmd->deleted_serial));
		return;
	}
	if (!s && is_config(cmd)) {
		metadata_move_subject_config(&md->registry, cmd);
		return;
	}
	if (cmd->kind == METADATA_SUBJECT_CREATE) {
		snprintf(made.name, sizeof(made.name), "%s", cmd->name);
		s = link_subject(md, &made);
	} else {
		metadata_count_subject(md, s, false);
	}
	s->changed_ms = cmd->time_ms;
	if (is_config(cmd))
		metadata_move_subject_config(&s->config, cmd);
	else if (cmd->kind == METADATA_SUBJECT_PERMS)
		metadata_move_perms(cmd, &s->uid, &s->gid, &s->mode);
	else if (metadata_kind_has_schema(cmd->kind))
		put_schema(md, s, cmd);
	else if (cmd->kind == METADATA_SCHEMA_DELETE)
		free_schema(md, take_schema(md, s, cmd->schema_version));
	else if (cmd->kind == METADATA_SCHEMA_SOFT_DELETE)
		soft_delete(md, s, cmd->schema_version);
	if (cmd->kind != METADATA_SUBJECT_DELETE) {
		metadata_count_subject(md, s, true);
		return;
	}
	catalog_remove(&md->subjects, &s->entry);
	free_subject(s);
}

/* ---- Snapshots ---- */

bool metadata_has_subjects(const struct metadata *md)
{
	return md->schema_id || md->subjects.cnt;
}

static void encode_schema(struct buf *out, const struct metadata_schema *schema)
{
	buf_put_le32(out, schema->version);
	buf_put_le32(out, schema->id);
	buf_put_u8(out, schema->format);
	buf_put_le64(out, (uint64_t)schema->created_ms);
	buf_put_le32(out, schema->len);
	buf_put(out, schema->text, schema->len);
}

void metadata_put_subjects(struct buf *out, const struct metadata *md)
{
	buf_put_le32(out, md->schema_id);
	buf_put_le32(out, md->subjects.cnt);
	for (uint32_t i = 0; i < md->subjects.cnt; i++) {
		const struct metadata_subject *s = metadata_subject_at(md, i);

		buf_put_word8(out, word_of(s->name));
		buf_put_le64(out, s->serial);
		buf_put_le32(out, s->uid);
		buf_put_le32(out, s->gid);
		buf_put_le16(out, s->mode);
		buf_put_le64(out, (uint64_t)s->created_ms);
		buf_put_le64(out, (uint64_t)s->changed_ms);
		buf_put_u8(out, s->config.compatibility);
		buf_put_le32(out, s->schema_cnt);
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			encode_schema(out, s->schemas[k]);
	}
}

void metadata_put_deleted(struct buf *out, const struct metadata *md)
{
	buf_put_le32(out, md->deleted_cnt);
	for (uint32_t i = 0; i < md->deleted_cnt; i++) {
		const struct metadata_deleted *d = &md->deleted[i];

		buf_put_le64(out, d->serial);
		buf_put_word8(out, word_of(d->subject));
		buf_put_le32(out, d->uid);
		buf_put_le32(out, d->gid);
		buf_put_le16(out, d->mode);
		encode_schema(out, d->schema);
	}
}

/* Returns NULL unless the schema is valid and its version is above that of last (may be NULL). */
static struct metadata_schema *decode_schema(struct cursor *c, struct metadata *md,
					     const struct metadata_schema *last)
{
	struct metadata_schema head = { .version = cur_get_le32(c) };
	const char *text;

	head.id = cur_get_le32(c);
	head.format = cur_get_u8(c);
	head.created_ms = (int64_t)cur_get_le64(c);
	head.len = cur_get_le32(c);
	text = cur_get(c, head.len);
	if (c->err || !head.version || head.version > SCHEMA_VERSION_MAX ||
	    (last && last->version >= head.version) || !head.id || head.id > md->schema_id ||
	    !head.format || head.format > METADATA_FORMAT_MAX || head.len > SCHEMA_LEN_MAX ||
	    md->schema_bytes + head.len > ALL_SHARES(SCHEMA_BYTES_MAX))
		return NULL;
	return new_schema(md, &head, text);
}

static int get_subject(struct cursor *c, struct metadata *md)
{
	const struct metadata_subject *last = metadata_subject_at(md, md->subjects.cnt - 1);
	struct metadata_subject got = { 0 }, *s;
	uint32_t cnt;

	metadata_get_str(c, TOPIC_NAME_MAX, got.name);
	got.serial = cur_get_le64(c);
	got.uid = cur_get_le32(c);
	got.gid = cur_get_le32(c);
	got.mode = cur_get_le16(c);
	got.created_ms = (int64_t)cur_get_le64(c);
	got.changed_ms = (int64_t)cur_get_le64(c);
	got.config.compatibility = cur_get_u8(c);
	cnt = cur_get_le32(c);
	if (c->err || metadata_check_subject_name(got.name) || !got.serial ||
	    got.serial > md->applied_index || got.mode > 07777 ||
	    got.config.compatibility > METADATA_COMPATIBILITY_MAX || cnt > SCHEMA_VERSION_MAX ||
	    metadata_find_subject_serial(md, got.serial) ||
	    (last && strcmp(last->name, got.name) >= 0))
		return -EBADMSG;
	s = link_subject(md, &got);
	for (uint32_t i = 0; i < cnt; i++) {
		struct metadata_schema *schema = decode_schema(c, md, metadata_last_schema(s));

		if (!schema)
			return -EBADMSG;
		add_schema(md, s, schema);
	}
	return 0;
}

int metadata_get_subjects(struct cursor *c, struct metadata *md)
{
	uint32_t cnt;
	int err;

	md->schema_id = cur_get_le32(c);
	cnt = cur_get_le32(c);
	err = cnt > ALL_SHARES(SUBJECT_CNT_MAX) ? -EBADMSG : 0;
	for (uint32_t i = 0; i < cnt && !err; i++)
		err = get_subject(c, md);
	return err || metadata_has_subjects(md) ? err : -EBADMSG;
}

int metadata_get_deleted(struct cursor *c, struct metadata *md)
{
	uint32_t cnt = cur_get_le32(c);
	uint64_t last = 0;

	for (uint32_t i = 0; i < cnt; i++) {
		struct metadata_deleted d = { .serial = cur_get_le64(c) };

		metadata_get_str(c, TOPIC_NAME_MAX, d.subject);
		d.uid = cur_get_le32(c);
		d.gid = cur_get_le32(c);
		d.mode = cur_get_le16(c);
		if (c->err || metadata_check_subject_name(d.subject) || d.serial <= last ||
		    d.serial > md->applied_index || d.mode > 07777)
			return -EBADMSG;
		d.schema = decode_schema(c, md, NULL);
		if (!d.schema)
			return -EBADMSG;
		add_deleted(md, &d);
		last = d.serial;
	}
	return cnt ? 0 : -EBADMSG;
}
