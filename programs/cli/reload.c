/*
 * `topicfs reload`: writes `reload` to cluster/control, and prints the reason if that fails.
 */
#include "programs/cli/commands.h"
#include "programs/cli/find_mount.h"
#include "shared/client/mount.h"

#include <stdlib.h>

int cmd_reload(const char *broker)
{
	struct refusal r = { 0 };
	struct mount m;

	if (find_mount_is_thin(broker)) {
		fprintf(stderr,
			"topicfs reload: %s is a thin mount, which can switch brokers and cannot "
			"confirm a reload; run the command on the broker's machine\n",
			broker);
		return EXIT_FAILURE;
	}
	/* `reload` returns at once, and the next process knows the result. */
	if (mount_init_any(&m, broker, &r) &&
	    mount_write_str(&m, "reload\n", &r, "cluster/control") &&
	    mount_write_str(&m, "reload-result\n", &r, "cluster/control"))
		return EXIT_SUCCESS;
	fprintf(stderr, "topicfs reload: %s\n", r.detail);
	return EXIT_FAILURE;
}
