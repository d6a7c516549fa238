/* The settings of the registry as text: schemas/SUBJECT/config and schemas/@config. */
#include "daemon/registry/schemas_impl.h"

#include "raft/metadata/setting_start.h"
#include "shared/backend/backend_lines.h"

#include <errno.h>

static const char *const levels[] = { "none",
				      "backward",
				      "forward",
				      "full",
				      "backward_transitive",
				      "forward_transitive",
				      "full_transitive",
				      NULL };
static_assert(ARRAY_CNT(levels) == METADATA_COMPATIBILITY_UNSET + 1, "each level has a name");
static const char *const modes[] = { "readwrite", "readonly", "readonly_override", "import", NULL };
static_assert(ARRAY_CNT(modes) == SUBJECT_IMPORT + 1, "each mode has a name");

/* In the order of the SUBJECT_SET_* bits. The stored mode and normalize are one more than the index
 * of their choice, because 0 means unset. */
enum { COMPATIBILITY, MODE, NORMALIZE, FORCE };
static const struct setting settings[] = {
	{ .name = "compatibility", .type = SETTING_CHOICE, .choices = levels },
	{ .name = "mode", .type = SETTING_CHOICE, .choices = modes },
	{ .name = "normalize", .type = SETTING_CHOICE, .choices = setting_booleans },
	{ .name = "force", .type = SETTING_CHOICE, .choices = setting_booleans },
};

int be_subject_text(struct host *host, const char *subject, struct buf *out)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_subject *s = metadata_find_subject(md, subject);
	struct subject_config c = s ? s->config : *metadata_registry_config(md);
	size_t start = out->len;

	if (!s && *subject)
		return -ENOENT;
	if (!s) {
		c.compatibility = (uint8_t)schemas_compatibility(md, NULL);
		c.mode = c.mode ? c.mode : SUBJECT_READWRITE;
	}
	if (c.compatibility != METADATA_COMPATIBILITY_UNSET)
		setting_print(&settings[COMPATIBILITY], c.compatibility, NULL, out);
	if (c.mode)
		setting_print(&settings[MODE], c.mode - 1, NULL, out);
	if (c.normalize)
		setting_print(&settings[NORMALIZE], c.normalize - 1, NULL, out);
	return buf_err(out) || out->len > start ? buf_err(out) : -ENOENT;
}

static int parse(const char *text, size_t len, struct metadata_cmd *cmd, char *message)
{
	struct setting_line l;
	size_t pos = 0;
	int more;

	while ((more = setting_next_line(text, len, &pos, &l, message)) > 0) {
		int idx = setting_find(settings, ARRAY_CNT(settings), l.name, l.name_len);
		int64_t value = -1;

		if (idx < 0)
			return sentence_refuse(message,
					       "unknown setting \"%.*s\"; the settings are mode, "
					       "normalize and compatibility",
					       (int)MIN(l.name_len, (size_t)64), l.name);
		if (l.value_len &&
		    setting_parse(&settings[idx], l.value, l.value_len, &value, message))
			return -EINVAL;
		if (idx != FORCE || value == 1)
			cmd->config_mask |= (uint8_t)(1U << idx);
		if (idx == COMPATIBILITY)
			cmd->compatibility =
				value < 0 ? METADATA_COMPATIBILITY_UNSET : (uint8_t)value;
		else if (idx == MODE)
			cmd->subject_mode = (uint8_t)(value + 1);
		else if (idx == NORMALIZE)
			cmd->normalize = (uint8_t)(value + 1);
	}
	return more;
}

static int try_line(void *ctx, struct word line, char ret_message[SENTENCE_MAX])
{
	return parse(line.text, line.len, ctx, ret_message);
}

int be_subject_check_start(struct word start, struct be_why *why)
{
	struct metadata_cmd unused = { 0 };
	struct line_grammar g = { .parse = try_line, .ctx = &unused };

	setting_start_add(&g, settings, ARRAY_CNT(settings));
	return line_start_check(&g, start, why->text);
}

/* `rm -r` cannot delete the versions of a subject that is read-only or that a topic uses, and
 * should not delete its config either. */
static int check_removable(const struct metadata *md, const struct metadata_subject *s,
			   char *message)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++) {
		if (!t->own.schema || strcmp(t->own.schema, s->name) != 0)
			continue;
		return sentence_fail(
			message, -EBUSY,
			"topic %s has schema=%s in its config: write compatibility= here "
			"instead",
			t->trash.key ? t->trash.key + 1 : t->name, s->name);
	}
	return metadata_check_writable(md, s, message);
}

int be_subject_config(struct host *host, uint32_t uid, const char *name, const char *text,
		      size_t len, struct completion *token, struct be_why *why)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_subject *s = metadata_find_subject(md, name);
	struct metadata_cmd cmd = { .kind = METADATA_REGISTRY_CONFIG,
				    .actor = metadata_actor_of(uid),
				    .compatibility = METADATA_COMPATIBILITY_UNSET };
	int r;

	if (text) {
		r = parse(text, len, &cmd, why->text);
	} else {
		r = s ? check_removable(md, s, why->text) : 0;
		cmd.config_mask = SUBJECT_SET_ALL & ~SUBJECT_SET_FORCE;
	}
	if (r)
		return r;
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	return host_propose(host, &cmd, token, why);
}
