/*
 * /config and /mode of the schema registry API. With a subject they use schemas/SUBJECT/config, and
 * without one schemas/@config.
 */
#include "programs/http/calls.h"
#include "programs/http/registry/registry.h"

#include "lib/base/limits.h"

#include <ctype.h>
#include <errno.h>
#include <unistd.h>

/* The lines of the two files. */
struct configs {
	struct buf global, own;
	bool has_subject;
};

static void configs_fini(struct configs *c)
{
	buf_fini(&c->global);
	buf_fini(&c->own);
}

/* A subject has a config file only if something was set. */
static bool read_configs(struct request *q, struct configs *ret)
{
	const struct mount *m = &q->http->mount;
	struct refusal r = { 0 };
	bool good = mount_read(m, &ret->global, &r, "schemas/@config");

	if (good && *q->name) {
		ret->has_subject =
			mount_read(m, &ret->own, &r, "schemas/%s/config", q->name) ||
			(r.err == ENOENT && mount_permits(m, R_OK, &r, "schemas/%s", q->name));
		good = ret->has_subject || r.err == ENOENT;
	}
	if (!good)
		q->refusal = r;
	return good || registry_refuse(q, 0);
}

/* The value that applies to the subject. */
static struct word setting_of(const struct configs *c, const char *name, const char *otherwise)
{
	struct word global = text_setting(&c->global, name), own = text_setting(&c->own, name);

	if (own.len && !word_is(global, "readonly_override"))
		return own;
	return global.len ? global : word_of(otherwise);
}

static void put_upper(struct word w, struct buf *out)
{
	buf_put_u8(out, '"');
	for (size_t i = 0; i < w.len; i++)
		buf_put_u8(out, (uint8_t)toupper((unsigned char)w.text[i]));
	buf_put_u8(out, '"');
}

bool registry_is_restricted(struct request *q, bool allows_import)
{
	struct refusal before = q->refusal;
	struct configs c = { 0 };
	bool good = read_configs(q, &c);
	struct word mode = setting_of(&c, "mode", "readwrite");

	good = good && !word_is(mode, "readwrite") && !(allows_import && word_is(mode, "import"));
	configs_fini(&c);
	q->refusal = before;
	return good;
}

/* Writes settings. `invalid` is the error code for a value that the broker rejects. */
static bool write_config(struct request *q, const struct buf *text, enum registry_code invalid)
{
	const struct mount *m = &q->http->mount;
	bool is_new = false;

	if (*q->name && !registry_create_subject(q, &is_new))
		return false;
	if (*q->name ? mount_make(m, text, &q->refusal, "schemas/%s/config", q->name)
		     : mount_write(m, text, &q->refusal, "schemas/@config"))
		return true;
	if (q->refusal.err == EINVAL)
		registry_refuse_as(q, 422, invalid);
	else if (q->refusal.err == EPERM || q->refusal.err == ENOTEMPTY)
		registry_refuse_as(q, 422, REGISTRY_NOT_PERMITTED);
	else
		registry_refuse(q, 0);
	registry_undo_create_subject(q, is_new);
	return false;
}

static bool reset(struct request *q, const char *lines)
{
	struct buf text = { 0 };
	bool good;

	buf_put_str(&text, lines);
	good = write_config(q, &text, 0);
	buf_fini(&text);
	return good;
}

/* Appends the line name=value for a string such as "FULL", and adds the field to the response. */
static void take_choice(struct scan *s, const struct scan_value *value, const char *name,
			struct buf *text, struct buf *out)
{
	size_t start;

	buf_printf(text, "%s=", name);
	start = text->len;
	if (value->type == SCAN_STRING)
		scan_decode(value, text);
	if (text->len == start)
		scan_fail(s, "the value must be a non-empty string");
	registry_comma(out);
	buf_printf(out, "\"%s\":", name);
	if (text->len > start)
		put_upper((struct word){ (char *)text->data + start, text->len - start }, out);
	for (size_t i = start; i < text->len; i++) {
		if (!isalpha(text->data[i]) && text->data[i] != '_')
			scan_fail(s, "the value must consist of letters and underscores");
		text->data[i] = (uint8_t)tolower(text->data[i]);
	}
	buf_put_u8(text, '\n');
}

/* Whether the field would add metadata or rules to later schemas, which this registry cannot do. */
static bool adds_contract(const struct scan_value *name, const struct scan_value *value)
{
	return value->type != SCAN_NULL &&
	       (scan_is(name, "defaultMetadata") || scan_is(name, "overrideMetadata") ||
		scan_is(name, "defaultRuleSet") || scan_is(name, "overrideRuleSet"));
}

/* PUT /config takes compatibility and normalize, and PUT /mode takes mode. */
static bool put_settings(struct request *q, struct answer *a, bool is_mode)
{
	enum registry_code invalid = is_mode ? REGISTRY_BAD_MODE : REGISTRY_BAD_LEVEL;
	const char *choice = is_mode ? "mode" : "compatibility";
	struct scan_value name, value;
	struct buf text = { 0 };
	struct scan s;
	bool good;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	buf_put_u8(&a->body, '{');
	while (scan_member(&s, &name) && scan_value(&s, &value)) {
		if (value.type != SCAN_NULL && scan_is(&name, choice)) {
			take_choice(&s, &value, choice, &text, &a->body);
		} else if (!is_mode && value.type == SCAN_BOOL && scan_is(&name, "normalize")) {
			buf_printf(&text, "normalize=%.*s\n", (int)value.len, value.text);
			registry_comma(&a->body);
			buf_printf(&a->body, "\"normalize\":%.*s", (int)value.len, value.text);
		} else if (!is_mode && adds_contract(&name, &value)) {
			buf_fini(&text);
			refuse_http(&q->refusal, 422,
				    "default and override metadata and rules are not supported; "
				    "send them with each schema");
			return registry_refuse(q, invalid);
		}
	}
	buf_put_str(&a->body, "}\n");
	good = scan_end(&s) && text.len && text.len < KIB;
	if (!good) {
		refuse_http(&q->refusal, 422, "field \"%s\" is missing or invalid%s%s", choice,
			    s.why ? ": " : "", s.why ? s.why : "");
		registry_refuse(q, invalid);
	}
	if (is_mode && registry_is_set(q, "force"))
		buf_put_str(&text, "force=true\n");
	good = good && write_config(q, &text, invalid);
	buf_fini(&text);
	return good;
}

static bool refuse_subject(struct request *q, enum registry_code code, const char *what)
{
	refuse_http(&q->refusal, 404, "subject \"%s\" %s", q->name, what);
	return registry_refuse(q, code);
}

/* ---- Compatibility ---- */

static void put_config(const struct configs *c, struct buf *out)
{
	struct word normalize = setting_of(c, "normalize", "");

	buf_put_str(out, "{\"compatibilityLevel\":");
	put_upper(setting_of(c, "compatibility", "backward"), out);
	if (normalize.len)
		buf_printf(out, ",\"normalize\":%.*s", (int)normalize.len, normalize.text);
	buf_put_str(out, "}\n");
}

bool call_compatibility_get(struct request *q, struct answer *a)
{
	struct configs c = { 0 };
	bool good = read_configs(q, &c);

	if (good && *q->name && !c.has_subject && !registry_is_set(q, "defaultToGlobal"))
		good = refuse_subject(q, REGISTRY_NO_SUBJECT, "does not exist");
	put_config(&c, &a->body);
	configs_fini(&c);
	return good;
}

bool call_compatibility_put(struct request *q, struct answer *a)
{
	return put_settings(q, a, false);
}

/* Responds with the previous global settings, or with those that now apply to the subject. */
bool call_compatibility_delete(struct request *q, struct answer *a)
{
	struct configs c = { 0 };
	bool good = read_configs(q, &c);

	if (good && *q->name && !c.has_subject)
		good = refuse_subject(q, REGISTRY_NO_SUBJECT, "does not exist");
	if (good && (!*q->name || c.own.len))
		good = reset(q, "compatibility=\nnormalize=\n");
	buf_reset(&c.own);
	put_config(&c, &a->body);
	configs_fini(&c);
	return good;
}

/* ---- Modes ---- */

static void put_mode(struct word mode, struct buf *out)
{
	buf_put_str(out, "{\"mode\":");
	put_upper(mode, out);
	buf_put_str(out, "}\n");
}

bool call_mode_get(struct request *q, struct answer *a)
{
	struct configs c = { 0 };
	bool good = read_configs(q, &c);
	struct word mode = *q->name && !registry_is_set(q, "defaultToGlobal")
				   ? text_setting(&c.own, "mode")
				   : setting_of(&c, "mode", "readwrite");

	if (good && !mode.len)
		good = refuse_subject(q, REGISTRY_NO_MODE, "has no mode of its own");
	put_mode(mode, &a->body);
	configs_fini(&c);
	return good;
}

bool call_mode_put(struct request *q, struct answer *a)
{
	return put_settings(q, a, true);
}

/* Responds with the previous mode. */
bool call_mode_delete(struct request *q, struct answer *a)
{
	struct configs c = { 0 };
	bool good = read_configs(q, &c);
	struct word mode = text_setting(&c.own, "mode");

	if (good && !mode.len)
		good = refuse_subject(q, REGISTRY_NO_SUBJECT, "has no mode of its own");
	good = good && reset(q, "mode=\n");
	put_mode(mode, &a->body);
	configs_fini(&c);
	return good;
}
