#include "fusefs/groups/stream_commit.h"

#include "fusefs/read/waiting.h"

void stream_begin_read(struct file_read *rd)
{
	if (rd->size > 1 && !(rd->flags & READ_ONE_RECORD) &&
	    stream_commit(rd->h) == BE_COMMIT_SHELL)
		fs_refuse_handle(
			rd->req, -EPERM, rd->h,
			"only a shell's `read` commits by default, because other programs "
			"read ahead: use TOPIC@peek to look at the backlog, `topicfs work` "
			"to run a command for each record, or TOPIC@commit=next-read (also a group "
			"setting) if the program processes all records before it "
			"reads again");
	else
		consume_read(rd);
}
