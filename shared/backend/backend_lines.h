/*
 * The lines of control files, before they are applied. Nothing here changes any state.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_LINES_H
#define TOPICFS_FUSEFS_BACKEND_LINES_H

#include "lib/base/word.h"
#include "shared/backend/backend.h"

/* These check the syntax of the start of a line (lib/base/line_start.h). They fail with -EINVAL and
 * why if no further bytes can make the line valid, or with -ENOMEM. */
int be_config_check_start(bool is_of_group, struct word start, struct be_why *why);
int be_subject_check_start(struct word start, struct be_why *why);
int be_link_config_check_start(struct word start, struct be_why *why);
int be_link_control_check_start(struct word start, struct be_why *why);
int be_cluster_check_start(struct word start, struct be_why *why);
/* `table` is as in backend_access.h. */
int be_access_check_start(struct host *host, unsigned table, struct word start, struct be_why *why);

/* Appends the `config` of the group, or of the topic if g is NULL. Returns the number of its own
 * settings, which are its first lines. */
unsigned be_config_list(struct host *host, struct be_topic *t, struct be_group *g, struct buf *out);

#endif
