#include "daemon/process/notifier.h"
#include "daemon/process/notify.h"
#include "daemon/process/supervisor.h"
#include "lib/io/bundle.h"
#include "programs/cli/commands.h"

#include <stdlib.h>

int main(int argc, char **argv)
{
	static struct options o;

	bundle_init();
	if (argc == 3 && !strcmp(argv[1], NOTIFIER_ARGUMENT))
		return notifier_main(argv[2]);
	options_parse(argc, argv, getenv(CONFIG_REFUSE_ENV), stdout, stderr, &o);
	switch (o.command) {
	case COMMAND_NONE:
		/* The manager gives up a service that ends so, and with it the mount that it keeps:
		 * who waits there goes on when the setting is mended. */
		return o.status == EXIT_USAGE && notify_has_kept() ? EXIT_FAILURE : o.status;
	case COMMAND_BROKER:
		return cmd_supervise(&o.broker, o.expanded ? o.expanded : argv);
	case COMMAND_MOUNT:
		return cmd_mount(&o.broker, argv);
	case COMMAND_THIN_MOUNT:
		return cmd_thin_mount(&o.thin);
	case COMMAND_VERIFY:
		return cmd_verify(o.path);
	case COMMAND_DUMP:
		return cmd_dump(o.path);
	case COMMAND_RESCUE:
		return cmd_rescue(&o.backup, &o.broker.config);
	case COMMAND_RESTORE:
		return cmd_restore(&o.backup, &o.broker.config);
	case COMMAND_VERIFY_BUCKET:
		return cmd_verify_bucket(&o.backup, &o.broker.config);
	case COMMAND_RELOAD:
		return cmd_reload(o.path);
	case COMMAND_PREPARE_STOP:
		return cmd_prepare_stop(o.path, &o.bridge);
	case COMMAND_BACKUP:
		return cmd_backup(o.path, &o.bridge);
	case COMMAND_BENCH:
		return cmd_bench(o.argc, o.argv);
	case COMMAND_CERT:
		return cmd_cert(o.argc, o.argv);
	case COMMAND_INIT:
		return cmd_init(o.argc, o.argv);
	case COMMAND_FILE:
		return cmd_file(&o.bridge, o.argc, o.argv);
	case COMMAND_WORK:
		return cmd_work(&o.work);
	case COMMAND_PIPE:
		return cmd_pipe(&o.pipe);
	case COMMAND_SANDBOX:
		return cmd_sandbox(&o.sandbox);
	case COMMAND_HEALTH:
		return cmd_health(o.path, &o.bridge, o.timeout_ms, o.prints_ok);
	case COMMAND_TOP:
		return cmd_top(&o.top);
	case COMMAND_BESIDE:
		return cmd_beside(o.argv);
	}
	return EXIT_USAGE;
}
