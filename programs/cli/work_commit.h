/* Commits a record that `topicfs work` has processed for a group that is not a queue. */
#ifndef TOPICFS_DAEMON_WORK_COMMIT_H
#define TOPICFS_DAEMON_WORK_COMMIT_H

#include "programs/cli/work_job.h"
#include "shared/client/mount.h"

/* Fails with ESTALE if the topic no longer has that identity, or if another member has committed a
 * later offset. */
bool work_commit(const struct mount *m, const struct work_job *job, uint64_t instance,
		 struct refusal *r);

#endif
