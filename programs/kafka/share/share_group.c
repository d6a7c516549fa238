#include "programs/kafka/share/share_group.h"

#include <errno.h>

void in_group(struct call *q, struct group_ref *ret)
{
	ret->id = in_text(q);
	if (!group_name_of(ret->id, ret->name))
		*ret->name = '\0';
}

int share_group_change(const struct call *q, const char *group, const struct buf *change)
{
	struct refusal r = { 0 };

	if (buf_err(change))
		return ENOMEM;
	if (mount_write(&client_of(q)->kafka->mount, change, &r, "groups/%s/" GROUP_FILE_OFFSETS,
			group))
		return 0;
	return r.err ? r.err : ENOTCONN;
}

struct word share_setting_get(const struct share_setting *s, const struct buf *config)
{
	struct word value = s->name ? text_setting(config, s->name) : word_of("");

	return !value.len || (s == share_setting_at(0) && word_is(value, "0"))
		       ? word_of(s->standard)
		       : value;
}

int32_t share_lease_ms(const struct buf *config)
{
	return (int32_t)MIN(word_uint(share_setting_get(share_setting_at(0), config)),
			    (uint64_t)INT32_MAX);
}

void out_share_error(struct call *q, int error, const struct refusal *r)
{
	out_error(q, error);
	out_str(q, error && *r->detail ? r->detail : NULL);
}

static int refuse_other_type(const char *group, struct refusal *r)
{
	refuse(r, EMEDIUMTYPE, "Group %s is not a share group.", group);
	return ERROR_GROUP_ID_NOT_FOUND;
}

int share_group_read(const struct call *q, const char *group, struct buf *ret_config,
		     struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf own = { 0 }, *config = ret_config ? ret_config : &own;
	int error = ERROR_NONE;

	if (mount_read(m, config, r, "groups/%s/config", group)) {
		if (!word_is(text_setting(config, "mode"), "queue"))
			error = refuse_other_type(group, r);
	} else if (r->err == ENOENT && mount_answers(m, r)) {
		refuse(r, ENOENT, "Group %s not found.", group);
		error = ERROR_GROUP_ID_NOT_FOUND;
	} else {
		error = error_of_group(r->err);
	}
	buf_fini(&own);
	return error;
}

/* A group is created in two steps, so a concurrent or interrupted attempt leaves an unused one. */
static int check_unused(const struct call *q, const char *group, struct refusal *r)
{
	struct buf report = { 0 };
	int error = ERROR_NONE;

	if (!mount_read(&client_of(q)->kafka->mount, &report, r, "groups/%s/" GROUP_FILE_OFFSETS,
			group))
		error = r->err == ENOENT ? ERROR_NONE : error_of_group(r->err);
	else if (!report_is_unused(report.data, report.len))
		error = share_group_read(q, group, NULL, r); /* it may have become a queue since */
	buf_fini(&report);
	return error;
}

int share_group_check(const struct call *q, const char *group, struct refusal *r)
{
	int error = share_group_read(q, group, NULL, r);

	return error == ERROR_GROUP_ID_NOT_FOUND ? check_unused(q, group, r) : error;
}

static bool is_bucket_mount(const struct mount *m)
{
	struct refusal r = { 0 };
	struct buf text = { 0 };
	struct word line;
	size_t pos = 0;
	bool ret = mount_read(m, &text, &r, "cluster/controller") &&
		   text_line(&text, &pos, &line) && text_value(line, "snapshot").len;

	buf_fini(&text);
	return ret;
}

/* A failure affects only how the group is listed. */
static void set_label(const struct call *q, const struct group_ref *g)
{
	struct buf change = { 0 };

	buf_put_u8(&change, GROUP_CHANGE_LABEL);
	group_label_put(&(struct group_label){ .id = g->id }, &change);
	share_group_change(q, g->name, &change);
	buf_fini(&change);
}

int share_group_mkdir(const struct call *q, const struct group_ref *g, struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;

	if (mount_mkdir(m, r, "groups/%s", g->name) || r->err == EEXIST)
		return ERROR_NONE;
	/* A bucket mount stays read-only, so its clients must not retry. */
	return error_of_group(r->err == EROFS && is_bucket_mount(m) ? EPERM : r->err);
}

static int make_queue(const struct call *q, const struct group_ref *g, struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf text = { 0 };
	int error = share_group_mkdir(q, g, r);
	bool good;

	if (error)
		return error;
	share_put_defaults(g->name, &text);
	good = !buf_err(&text) && mount_write(m, &text, r, "groups/%s/config", g->name);
	buf_fini(&text);
	if (good && !word_is(g->id, g->name))
		set_label(q, g);
	if (good)
		return ERROR_NONE;
	return r->err == EBUSY ? refuse_other_type(g->name, r) : error_of_group(r->err);
}

int share_group_create(const struct call *q, const struct group_ref *g, struct refusal *r)
{
	int error = share_group_read(q, g->name, NULL, r);

	if (error != ERROR_GROUP_ID_NOT_FOUND)
		return error;
	error = check_unused(q, g->name, r);
	if (error || !share_group_read(q, g->name, NULL, r))
		return error;
	return make_queue(q, g, r);
}
