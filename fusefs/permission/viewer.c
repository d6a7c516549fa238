#include "fusefs/permission/viewer.h"

#include "fusefs/permission/permission.h"
#include "fusefs/session.h"
#include "fusefs/write/schema_file.h"
#include "shared/backend/backend_access.h"

#include <stdio.h>

/* `line` is a string without its newline. */
typedef bool line_filter(const struct viewer *v, const char *line);

int viewer_init(struct viewer *v, struct fs *fs, const struct be_caller *c)
{
	*v = (struct viewer){ .who = { .uid = c->uid, .gid = c->gid } };
	if (!host_confines_caller(fs->host, c))
		return 0;
	v->fs = fs;
	return session_groups(c->pid, &v->who.groups, &v->who.group_cnt);
}

void viewer_fini(struct viewer *v)
{
	identity_fini(&v->who);
	v->fs = NULL;
}

static bool shows(const struct viewer *v, const struct acl_object *on, unsigned want)
{
	return host_allows(v->fs->host, &v->who, on, ACL_DESCRIBE, want);
}

bool viewer_sees(const struct viewer *v, const struct where *w)
{
	struct target t;

	if (!v->fs)
		return true;
	target_of(v->fs, w, &t);
	return shows(v, &t.on, MAY_SEARCH);
}

/* An object that no longer exists has no owner, so only a rule can show it. */
static bool sees_name(const struct viewer *v, enum node_kind dir, const char *text, size_t len)
{
	char name[NODE_NAME_MAX + 1];
	struct target t;

	snprintf(name, sizeof(name), "%.*s", (int)len, text);
	if (!target_find(v->fs, dir, name, &t))
		return shows(v, ACL_NEW(target_type_in(dir), name), MAY_SEARCH);
	return shows(v, &t.on, t.is_dir ? MAY_SEARCH : MAY_READ);
}

static bool sees_topic_after(const struct viewer *v, const char *line, const char *marker)
{
	const char *at = strstr(line, marker);

	if (!at)
		return true;
	at += strlen(marker);
	return sees_name(v, NODE_TOPICS, at, strcspn(at, " "));
}

static bool sees_statistics(const struct viewer *v, const char *line)
{
	return sees_topic_after(v, line, "topic=");
}

static bool sees_move(const struct viewer *v, const char *line)
{
	return sees_topic_after(v, line, "reassign ");
}

/* A subject's name can contain spaces. A deleted version has its own permissions. */
static bool sees_schema(const struct viewer *v, const char *line)
{
	const char *subject = strstr(line, " subject=");
	const char *end = subject ? strstr(subject, " version=") : NULL;
	const char *serial = end ? strstr(end, " serial=") : NULL;
	char file[32];

	if (!end)
		return false;
	subject += strlen(" subject=");
	if (!serial)
		return sees_name(v, NODE_SCHEMAS, subject, (size_t)(end - subject));
	serial += strlen(" serial=");
	snprintf(file, sizeof(file), "@%.*s", (int)strspn(serial, "0123456789"), serial);
	return sees_name(v, NODE_SCHEMAS, file, strlen(file));
}

static bool sees_label(const struct viewer *v, struct word key, const char *value, size_t len)
{
	const struct acl_object cluster = { .type = ACL_CLUSTER,
					    .name = ACL_CLUSTER_NAME,
					    .uid = v->fs->uid };

	if (word_is(key, "topic"))
		return sees_name(v, NODE_TOPICS, value, len);
	if (word_is(key, "group"))
		return sees_name(v, NODE_GROUPS, value, len);
	return !word_is(key, "link") || shows(v, &cluster, MAY_OWN);
}

/* A sample is NAME{KEY="VALUE",...} NUMBER. A backslash escapes a character of a value. */
static bool sees_sample(const struct viewer *v, const char *line)
{
	const char *at = *line == '#' ? NULL : strchr(line, '{'), *quote;

	while (at && (quote = strstr(at, "=\""))) {
		const struct word key = { at + 1, (size_t)(quote - at - 1) };
		char value[NODE_NAME_MAX];
		size_t len = 0;

		for (at = quote + 2; *at && *at != '"'; at++) {
			at += *at == '\\' && at[1];
			if (len < sizeof(value))
				value[len++] = *at;
		}
		if (!sees_label(v, key, value, len))
			return false;
		at = *at && at[1] == ',' ? at + 1 : NULL;
	}
	return true;
}

static line_filter *filter_of(const struct where *w)
{
	switch (w->kind) {
	case NODE_METRICS:
		return sees_sample;
	case NODE_PARTITIONS:
	case NODE_STATS:
	case NODE_BACKUP:
		return sees_statistics;
	case NODE_CONTROL:
	case NODE_PLAN:
		return sees_move;
	case NODE_SCHEMA_LIST:
		return sees_schema;
	case NODE_SCHEMA:
		return schema_file_is_list(w->node->name) ? sees_schema : NULL;
	default:
		return NULL;
	}
}

static void keep_lines(const struct viewer *v, line_filter *sees, struct buf *text)
{
	char *start = (char *)text->data, *newline;
	size_t kept = 0;

	for (size_t pos = 0, len; pos < text->len; pos += len) {
		bool is_seen;

		newline = memchr(start + pos, '\n', text->len - pos);
		if (!newline)
			break;
		len = (size_t)(newline - start) + 1 - pos;
		*newline = '\0';
		is_seen = sees(v, start + pos);
		*newline = '\n';
		if (is_seen) {
			memmove(start + kept, start + pos, len);
			kept += len;
		}
	}
	text->len = kept;
}

int viewer_filter(struct fs *fs, const struct be_caller *c, const struct where *w, struct buf *text)
{
	line_filter *sees = filter_of(w);
	struct viewer v;
	int r;

	if (!sees)
		return 0;
	r = viewer_init(&v, fs, c);
	if (!r && v.fs)
		keep_lines(&v, sees, text);
	viewer_fini(&v);
	return r;
}
