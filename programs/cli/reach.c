#include "programs/cli/reach.h"

#include "programs/cli/child.h"
#include "programs/cli/find_mount.h"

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

bool reach_any_broker(struct mount *m, const char *path, const struct bridge_options *o,
		      struct refusal *r)
{
	const sigset_t signals = child_stop_signals();
	char found[PATH_MAX] = "";
	const char *fault = path ? NULL : find_mount(o, found, sizeof(found));
	sigset_t old;
	bool good;

	if (fault)
		return refuse(r, ENOENT, "%s (--mount, --data, --socket or --url)", fault);
	/* The bridge's thread must not receive the signals that the command waits for later. */
	sigprocmask(SIG_BLOCK, &signals, &old);
	good = reach_broker(m, *found ? found : path, o, r);
	sigprocmask(SIG_SETMASK, &old, NULL);
	return good;
}
