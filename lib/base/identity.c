#include "lib/base/identity.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int identity_copy(const struct identity *who, struct identity *ret)
{
	*ret = (struct identity){ .uid = who->uid, .gid = who->gid };
	if (!who->group_cnt)
		return 0;
	ret->groups = calloc(who->group_cnt, sizeof(*ret->groups));
	if (!ret->groups)
		return -ENOMEM;
	memcpy(ret->groups, who->groups, who->group_cnt * sizeof(*ret->groups));
	ret->group_cnt = who->group_cnt;
	return 0;
}

void identity_fini(struct identity *who)
{
	free(who->groups);
	who->groups = NULL;
	who->group_cnt = 0;
}

bool identity_is_in_group(const struct identity *who, uint32_t gid)
{
	for (uint32_t i = 0; i < who->group_cnt; i++)
		if (who->groups[i] == gid)
			return true;
	return who->gid == gid;
}

bool identity_may(const struct identity *who, uint32_t uid, uint32_t gid, uint32_t mode,
		  unsigned want)
{
	if (!who->uid)
		return true;
	if (who->uid == uid)
		mode >>= 6;
	else if (identity_is_in_group(who, gid))
		mode >>= 3;
	else if (identity_is_in_group(who, IDENTITY_GROUPS_UNKNOWN))
		mode &= mode >> 3;
	return (mode & want) == want;
}
