#include "programs/kafka/share/share_group.h"

#include <errno.h>

void in_group(struct call *q, struct group_ref *ret)
{
	ret->id = in_text(q);
	if (!group_name_of(ret->id, ret->name))
		*ret->name = '\0';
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
