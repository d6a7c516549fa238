#include "programs/cli/reach.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

bool reach_broker(struct mount *m, const char *path, const struct bridge_options *o,
		  struct refusal *r)
{
	if (path)
		return mount_init_any(m, path, r);
	if (!mount_init_socket(m, "/"))
		return refuse(r, errno, "cannot start: %s", strerror(errno));
	m->bridge = bridge_new(o, r);
	if (!m->bridge)
		return false;
	m->open_channel = bridge_open;
	/* The label 0 stands for an unknown process. */
	m->process |= 1;
	snprintf(m->dir, sizeof(m->dir), "%s", bridge_urls(o));
	unsetenv("TOPICFS_TOKEN");
	unsetenv("TOPICFS_PASSWORD");
	return true;
}
