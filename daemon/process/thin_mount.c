/* `topicfs mount --url`: joins a thin mount to its bridge. */
#include "fusefs/thin/thin_mount.h"
#include "daemon/config/commands.h"
#include "daemon/process/notifier.h"
#include "daemon/process/notify.h"
#include "daemon/process/paths.h"
#include "daemon/process/signals.h"
#include "lib/base/log.h"
#include "shared/bridge/bridge.h"

#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

static int open_channel(void *bridge)
{
	return bridge_open(bridge);
}

static int64_t probe_ms(void *bridge)
{
	return bridge_probe_ms(bridge);
}

static void tune_process(void)
{
	struct rlimit limit;

	sigaction(SIGPIPE, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL);
	/* Each open file takes two descriptors. */
	if (!getrlimit(RLIMIT_NOFILE, &limit)) {
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
	/* Each call allocates its buffers, which should not come from the kernel each time. */
	mallopt(M_MMAP_THRESHOLD, 4 * FUSE_WRITE_MAX);
	mallopt(M_TRIM_THRESHOLD, 16 * FUSE_WRITE_MAX);
}

static int serve(struct thin_mount_host host, struct session_why *why)
{
	struct thin_mount *m = NULL;
	struct notifier notifier;
	int r;

	host.signal_fd = take_signals();
	if (host.signal_fd < 0)
		return host.signal_fd;
	notifier_prepare(&notifier, host.dir);
	host.notifier = &notifier.base;
	r = thin_mount_new(&host, &m, why);
	if (!r) {
		LOG_AT(LOG_INFO, "mount", 0, "serving a thin mount on %s", host.dir);
		LOG_AT(LOG_INFO, "mount", 0, "ready");
		notify_manager("READY=1");
		r = thin_mount_serve(m);
		notify_manager("STOPPING=1");
	}
	thin_mount_free(m);
	notifier_stop(&notifier);
	close(host.signal_fd);
	return r == -EINTR ? 0 : r;
}

int cmd_thin_mount(const struct thin_options *o)
{
	char *dir = paths_canonical(o->mount);
	struct thin_mount_host host = { .dir = dir,
					.allows_others = o->allows_others,
					.open = open_channel,
					.probe_ms = probe_ms };
	struct session_why why = { 0 };
	struct refusal refusal = { 0 };
	int r;

	if (!dir) {
		LOG_AT(LOG_ERROR, o->mount, -errno, "cannot use as a mount point");
		return EXIT_FAILURE;
	}
	log_set_level(o->log_level);
	tune_process();
	host.ctx = bridge_new(&o->bridge, &refusal);
	if (!host.ctx) {
		LOG_AT(LOG_ERROR, "mount", 0, "%s", refusal.detail);
		free(dir);
		return EXIT_USAGE;
	}
	r = session_prepare(dir, &why);
	if (!r)
		r = serve(host, &why);
	if (r)
		LOG_AT(LOG_ERROR, "mount", r, "%s",
		       *why.text ? why.text : "cannot serve the mount");
	bridge_free(host.ctx);
	free(dir);
	return r ? EXIT_FAILURE : EXIT_SUCCESS;
}
