/*
 * The parts of the schema registry that need wire version 8: references between schemas, modes, and
 * the global settings. metadata_subject.c has the subjects and their versions.
 *
 * Version numbers are reused after a delete, so a reference also has the id of its target. The
 * target of a live version is live. The target of a soft-deleted version is live or soft-deleted.
 * Every id that is valid can therefore be compiled.
 *
 * Since snapshot version 8:
 *
 *     the global u8 compatibility, u8 mode, u8 normalize
 *     for each subject: u8 mode, u8 normalize, and the extension of each version
 *     the extension of each soft-deleted version
 *
 * An extension is u8 1 if SCHEMA_REGISTER added the version or else 0, u32 length, references.
 */
#include "lib/base/hash.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

int metadata_check_subject_name(const char *name)
{
	return subject_name_check(name, strlen(name));
}

const struct metadata_schema *metadata_next_schema(const struct metadata *md,
						   struct metadata_walk *w)
{
	const struct metadata_subject *s;

	for (; (s = metadata_subject_at(md, w->subject_idx)); w->subject_idx++, w->idx = 0) {
		if (w->idx < s->schema_cnt) {
			w->subject = s->name;
			return s->schemas[w->idx++];
		}
	}
	if (w->idx == md->deleted_cnt)
		return NULL;
	w->deleted = &md->deleted[w->idx++];
	w->subject = w->deleted->subject;
	return w->deleted->schema;
}

/* ---- References ---- */

static bool is_target(const struct metadata_reference *ref, const char *subject,
		      const struct metadata_schema *schema)
{
	return ref->id == schema->id && ref->version == schema->version &&
	       !strcmp(ref->subject, subject);
}

static const struct metadata_schema *find_live(const struct metadata *md,
					       const struct metadata_reference *ref)
{
	const struct metadata_subject *s = metadata_find_subject(md, ref->subject);
	const struct metadata_schema *schema = s ? metadata_schema_from(s, ref->version) : NULL;

	return schema && is_target(ref, s->name, schema) ? schema : NULL;
}

const struct metadata_schema *metadata_resolve(const struct metadata *md,
					       const struct metadata_reference *ref)
{
	const struct metadata_schema *schema = find_live(md, ref);

	for (uint32_t i = 0; !schema && i < md->deleted_cnt; i++)
		if (is_target(ref, md->deleted[i].subject, md->deleted[i].schema))
			schema = md->deleted[i].schema;
	return schema;
}

int metadata_check_references(const struct metadata *md, const struct metadata_cmd *cmd,
			      char ret_sentence[SENTENCE_MAX])
{
	struct metadata_reference ref;
	struct cursor c = cur_of(cmd->references, cmd->references_len);

	while (metadata_next_reference(&c, &ref)) {
		if (find_live(md, &ref))
			continue;
		return sentence_fail(ret_sentence, -ESTALE,
				     "the referenced version %s/%u was deleted", ref.subject,
				     ref.version);
	}
	return 0;
}

static bool refers_to(const struct metadata_schema *from, const char *subject,
		      const struct metadata_schema *schema)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(from->references, from->references_len);

	while (metadata_next_reference(&c, &ref))
		if (is_target(&ref, subject, schema))
			return true;
	return false;
}

/* Whether the version was deleted and registered again, so that it exists twice. */
static bool has_twin(const struct metadata *md, const char *subject,
		     const struct metadata_schema *schema)
{
	const struct metadata_schema *m;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));)
		if (m != schema && m->id == schema->id && m->version == schema->version &&
		    !strcmp(w.subject, subject))
			return true;
	return false;
}

int metadata_check_unreferenced(const struct metadata *md, const struct metadata_cmd *cmd,
				const struct metadata_schema *schema,
				char ret_sentence[SENTENCE_MAX])
{
	bool is_last_copy =
		cmd->kind != METADATA_SCHEMA_SOFT_DELETE && !has_twin(md, cmd->name, schema);
	const struct metadata_schema *m;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));) {
		bool needs_it = is_last_copy || (!w.deleted && cmd->kind != METADATA_SCHEMA_PURGE);

		if (!needs_it || !refers_to(m, cmd->name, schema))
			continue;
		return sentence_fail(
			ret_sentence, -ETXTBSY,
			"version %u is referenced by %s%.200s/%u: delete that version%s first",
			schema->version, w.deleted ? "the soft-deleted " : "", w.subject,
			m->version, w.deleted ? " permanently" : "");
	}
	return 0;
}

void metadata_extend_schema(struct metadata *md, struct metadata_schema *schema,
			    const uint8_t *references, uint32_t len)
{
	schema->is_extended = true;
	if (!len)
		return;
	schema->references = metadata_alloc(len, 1);
	memcpy(schema->references, references, len);
	schema->references_len = len;
	schema->hash += hash_xxh3(references, len);
	md->schema_bytes += len;
}

/* ---- Settings ---- */

const struct subject_config *metadata_registry_config(const struct metadata *md)
{
	return &md->registry;
}

struct subject_config metadata_subject_config(const struct metadata *md,
					      const struct metadata_subject *s)
{
	struct subject_config c = md->registry;

	if (s && s->config.compatibility != METADATA_COMPATIBILITY_UNSET)
		c.compatibility = s->config.compatibility;
	if (s && s->config.mode && c.mode != SUBJECT_READONLY_OVERRIDE)
		c.mode = s->config.mode;
	if (s && s->config.normalize)
		c.normalize = s->config.normalize;
	return c;
}

int metadata_check_writable(const struct metadata *md, const struct metadata_subject *s,
			    char ret_sentence[SENTENCE_MAX])
{
	uint8_t mode = metadata_subject_config(md, s).mode;
	bool is_own = s && s->config.mode && md->registry.mode != SUBJECT_READONLY_OVERRIDE;

	if (mode != SUBJECT_READONLY && mode != SUBJECT_READONLY_OVERRIDE)
		return 0;
	return sentence_fail(
		ret_sentence, -EPERM, "the %s is in read-only mode: change mode in %s first",
		is_own ? "subject" : "registry", is_own ? "its config" : "schemas/@config");
}

static struct subject_config changed(struct subject_config c, const struct metadata_cmd *cmd)
{
	unsigned mask =
		cmd->kind == METADATA_SUBJECT_CONFIG ? SUBJECT_SET_COMPATIBILITY : cmd->config_mask;

	if (mask & SUBJECT_SET_COMPATIBILITY)
		c.compatibility = cmd->compatibility;
	if (mask & SUBJECT_SET_MODE)
		c.mode = cmd->subject_mode;
	if (mask & SUBJECT_SET_NORMALIZE)
		c.normalize = cmd->normalize;
	return c;
}

int metadata_check_subject_config(const struct metadata *md, const struct metadata_subject *s,
				  const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	struct subject_config old = s ? s->config : md->registry, c = changed(old, cmd);
	struct metadata_walk w = { 0 };

	if ((c.compatibility != old.compatibility || c.normalize != old.normalize) &&
	    metadata_check_writable(md, s, ret_sentence))
		return -EPERM;
	if (c.mode != SUBJECT_IMPORT || metadata_subject_config(md, s).mode == SUBJECT_IMPORT ||
	    old.mode == SUBJECT_IMPORT || cmd->config_mask & SUBJECT_SET_FORCE ||
	    (s ? !s->schema_cnt : !metadata_next_schema(md, &w) || w.deleted))
		return 0;
	return sentence_fail(
		ret_sentence, -ENOTEMPTY,
		"the %s already has versions: add force=true to start an import anyway",
		s ? "subject" : "registry");
}

void metadata_move_subject_config(struct subject_config *c, const struct metadata_cmd *cmd)
{
	*c = changed(*c, cmd);
}

/* ---- Snapshots ---- */

static bool needs_extension(const struct metadata_schema *m)
{
	return m->is_extended || m->format > METADATA_FORMAT_PUT_MAX;
}

static void put_extension(struct buf *out, const struct metadata_schema *m)
{
	buf_put_u8(out, m->is_extended);
	buf_put_le32(out, m->references_len);
	buf_put(out, m->references, m->references_len);
}

void metadata_put_registry(struct buf *out, const struct metadata *md)
{
	const struct metadata_subject *s;

	buf_put_u8(out, md->registry.compatibility);
	buf_put_u8(out, md->registry.mode);
	buf_put_u8(out, md->registry.normalize);
	for (uint32_t i = 0; (s = metadata_subject_at(md, i)); i++) {
		buf_put_u8(out, s->config.mode);
		buf_put_u8(out, s->config.normalize);
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			put_extension(out, s->schemas[k]);
	}
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		put_extension(out, md->deleted[i].schema);
}

static void get_modes(struct cursor *c, struct subject_config *ret)
{
	ret->mode = cur_get_u8(c);
	ret->normalize = cur_get_u8(c);
	if (ret->mode > SUBJECT_IMPORT || ret->normalize > SUBJECT_NORMALIZE_TRUE)
		c->err = -EBADMSG;
}

static void get_extension(struct cursor *c, struct metadata *md, struct metadata_schema *m)
{
	uint8_t is_extended = cur_get_u8(c);
	uint32_t len = cur_get_le32(c);
	const uint8_t *references = cur_get(c, len);

	if (c->err || is_extended > 1 || (!is_extended && (len || needs_extension(m))) ||
	    !metadata_references_are_valid(references, len) ||
	    md->schema_bytes + len > ALL_SHARES(SCHEMA_BYTES_MAX))
		c->err = -EBADMSG;
	else if (is_extended)
		metadata_extend_schema(md, m, references, len);
}

static bool has_all_targets(const struct metadata *md)
{
	const struct metadata_schema *m;
	struct metadata_reference ref;
	struct cursor c;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));) {
		cur_init(&c, m->references, m->references_len);
		while (metadata_next_reference(&c, &ref))
			if (!(w.deleted ? metadata_resolve(md, &ref) : find_live(md, &ref)))
				return false;
	}
	return true;
}

int metadata_get_registry(struct cursor *c, struct metadata *md)
{
	md->registry.compatibility = cur_get_u8(c);
	get_modes(c, &md->registry);
	for (uint32_t i = 0; i < md->subjects.cnt; i++) {
		struct metadata_subject *s =
			CONTAINER_OF(md->subjects.entries[i], struct metadata_subject, entry);

		get_modes(c, &s->config);
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			get_extension(c, md, s->schemas[k]);
	}
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		get_extension(c, md, md->deleted[i].schema);
	if (c->err || md->registry.compatibility > METADATA_COMPATIBILITY_MAX)
		return -EBADMSG;
	return has_all_targets(md) ? 0 : -EBADMSG;
}
