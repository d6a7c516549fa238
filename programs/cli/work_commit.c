/*
 * The commit goes to offsets/ instead of `commit`. That file belongs to one topic, even if another
 * topic takes its name. It also accepts a later offset from a worker that the group has expelled,
 * so a job that outlasts max.poll.interval.ms does not repeat forever.
 */
#include "programs/cli/work_commit.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

bool work_commit(const struct mount *m, const struct work_job *job, uint64_t instance,
		 struct refusal *r)
{
	char line[32];
	int len = snprintf(line, sizeof(line), "%lld\n", (long long)job->record.offset + 1);
	struct mount_file *f = mount_file_open(m, O_WRONLY, r, "groups/%s/offsets/%s/%u",
					       job->group, job->topic, job->partition);
	uint64_t current;
	bool good = f && mount_topic_instance(m, job->topic, &current, r);

	if (good ? current != instance : r->err == ENOENT)
		good = refuse(r, ESTALE, "the topic or the group was deleted");
	good = good && mount_file_write(f, line, (size_t)len, MOUNT_POS_CURRENT, r) >= 0;
	mount_file_close(f);
	return good;
}
