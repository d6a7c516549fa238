#include "fusefs/forward/guest_scope.h"

#include "lib/base/limits.h"

bool guest_is_well_formed(const struct fs_args *in, bool has_path)
{
	const enum fs_op op = in->op;

	if (in->size > FUSE_WRITE_MAX && op != FS_WRITE)
		return false;
	/* An OPEN may have the state of a reopened file, and an FSYNC the size of a producer. */
	if (in->data.len && op != FS_WRITE && op != FS_OPEN && op != FS_FSYNC)
		return false;
	if (!has_path)
		return op == FS_READ || op == FS_WRITE || op == FS_FSYNC || op == FS_LSEEK ||
		       op == FS_POLL || op == FS_RELEASE;
	if (op == FS_LOOKUP || op == FS_MKDIR || op == FS_RMDIR)
		return *in->name && !strchr(in->name, '/');
	if (op == FS_GETATTR || op == FS_READDIR)
		return !in->fh && !in->flags;
	return op == FS_OPEN || op == FS_RECLAIMED;
}

void guest_drop_groups(const struct id_scope *scope, struct identity *who)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < who->group_cnt; i++)
		if (id_scope_has_group(scope, who->groups[i]))
			who->groups[cnt++] = who->groups[i];
	who->group_cnt = cnt;
}
