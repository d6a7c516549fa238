#include "daemon/config/options_impl.h"
#include "lib/base/duration.h"

#include "daemon/config/version.h"
#include "lib/base/word_parse.h"

#include <stdlib.h>

#define TOP_INTERVAL_MS 1000
#define TOP_INTERVAL_MAX_S 3600

struct subcommand {
	const char *name;
	const char *usage; /* what follows the name */
	const char *about; /* one line, for the list of commands */
	const char *help;  /* the options; printed by --help */
	void (*parse)(struct parse *p, int argc, char **argv);
	enum { SERVE, OPERATE, PROCESS, INSPECT } group;
	enum command command; /* its parser may choose a variant */
};

/* Says what is wrong and that the command line is at its end. */
bool parse_fail(struct parse *p, const char *fmt, ...)
{
	va_list ap;

	fprintf(p->err, "topicfs%s%s: ", *p->name ? " " : "", p->name);
	if (p->variable)
		fprintf(p->err, "%s: ", p->variable);
	va_start(ap, fmt);
	vfprintf(p->err, fmt, ap);
	va_end(ap);
	fprintf(p->err, "\nTry 'topicfs%s%s --help'.\n", *p->name ? " " : "", p->name);
	p->ret->command = COMMAND_NONE;
	p->ret->status = EXIT_USAGE;
	return false;
}

/* What getopt answered with '?' or ':'. A getopt_long that saw an unknown long option leaves
 * optopt 0 and its text in argv[optind - 1]. */
void parse_fail_option(struct parse *p, int answer, char **argv)
{
	const char *text = argv[optind - 1];

	if (answer == ':')
		parse_fail(p, "option '%s' needs a value", text);
	else if (optopt >= OPT_HELP)
		parse_fail(p, "option '%.*s' takes no value", (int)strcspn(text, "="), text);
	else if (optopt)
		parse_fail(p, "unknown option '-%c'", optopt);
	else
		parse_fail(p, "unknown option '%.*s'", (int)strcspn(text, "="), text);
}

bool parse_u32(const char *text, uint32_t min, uint32_t max, uint32_t *ret)
{
	uint64_t v;

	if (word_parse_uint(word_of(text), max, &v) || v < min)
		return false;
	*ret = (uint32_t)v;
	return true;
}

bool parse_log_level(struct parse *p, enum log_level *ret)
{
	if (!log_parse_level(optarg, ret))
		return true;
	return parse_fail(p, "--log-level takes debug, info, warn or error, not '%s'", optarg);
}

static void print_help(FILE *out, const struct subcommand *c)
{
	struct buf b;

	fprintf(out, "Usage: topicfs %s%s%s\n%s.\n\n%s", c->name, *c->usage ? " " : "", c->usage,
		c->about, c->help);
	if (c->help != broker_help)
		return;
	buf_init(&b);
	config_help(&b);
	fwrite(b.data, 1, b.len, out);
	buf_fini(&b);
}

/* ---- verify, dump, bench, top ---- */

static const struct option help_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ NULL, 0, NULL, 0 },
};

static void parse_path(struct parse *p, int argc, char **argv)
{
	int option = getopt_long(argc, argv, ":", help_table, NULL);

	if (option != -1) {
		parse_fail_option(p, option, argv);
	} else if (argc - optind != 1) {
		parse_fail(p, "takes exactly one %s",
			   p->command == COMMAND_DUMP ? "data directory or .meta file"
						      : "mount point, data directory or socket");
	} else {
		p->ret->path = argv[optind];
		p->ret->command = p->command;
	}
}

/* The command parses its own arguments. */
static void parse_nothing(struct parse *p, int argc, char **argv)
{
	p->ret->argc = argc;
	p->ret->argv = argv;
	p->ret->command = p->command;
}

/* Parses a duration of at least one second. A number without a unit counts seconds. */
static bool parse_seconds(const char *text, int64_t max_s, uint32_t *ret_ms)
{
	int64_t ms;

	if (duration_parse_in(text, strlen(text), 1000, &ms) || ms < 1000 || ms > max_s * 1000)
		return false;
	*ret_ms = (uint32_t)ms;
	return true;
}

static const struct option top_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "interval", required_argument, NULL, OPT_INTERVAL },
	{ "count", required_argument, NULL, OPT_COUNT },
	URL_OPTIONS,
	{ NULL, 0, NULL, 0 },
};

static void parse_top(struct parse *p, int argc, char **argv)
{
	struct top_options *t = &p->ret->top;
	int option;

	*t = (struct top_options){ .interval_ms = TOP_INTERVAL_MS };
	while ((option = parse_next(p, argc, argv, ":", top_table)) != -1) {
		if (option == '?' || option == ':') {
			parse_fail_option(p, option, argv);
			return;
		}
		if (option == OPT_MOUNT) {
			t->mount = optarg;
		} else if (option == OPT_INTERVAL) {
			if (!parse_seconds(optarg, TOP_INTERVAL_MAX_S, &t->interval_ms)) {
				parse_fail(p, "--interval takes 1 to %d seconds, not '%s'",
					   TOP_INTERVAL_MAX_S, optarg);
				return;
			}
		} else if (!parse_u32(optarg, 0, UINT32_MAX, &t->cnt)) {
			parse_fail(p, "--count takes a number, not '%s'", optarg);
			return;
		}
	}
	if (argc - optind > (t->mount ? 0 : 1)) {
		parse_fail(p, "takes one mount point");
		return;
	}
	if (optind < argc)
		t->mount = argv[optind];
	if (parse_check_broker(p, t->mount, false))
		p->ret->command = COMMAND_TOP;
	t->bridge = p->ret->bridge;
}

static const struct option health_table[] = {
	{ "timeout", required_argument, NULL, OPT_INTERVAL },
	{ "print-ok", no_argument, NULL, OPT_PRINT_OK },
	URL_OPTIONS,
	{ "help", no_argument, NULL, OPT_HELP },
	{ NULL, 0, NULL, 0 },
};

static void parse_health(struct parse *p, int argc, char **argv)
{
	int option;

	p->ret->timeout_ms = 0;
	while ((option = parse_next(p, argc, argv, ":", health_table)) != -1) {
		if (option == OPT_PRINT_OK) {
			p->ret->prints_ok = true;
			continue;
		}
		if (option != OPT_INTERVAL) {
			parse_fail_option(p, option, argv);
			return;
		}
		if (!parse_seconds(optarg, 3600, &p->ret->timeout_ms)) {
			parse_fail(p, "--timeout must be between 1 and 3600 seconds");
			return;
		}
	}
	if (argc - optind > 1) {
		parse_fail(p, "takes at most one mount point, data directory or socket");
		return;
	}
	p->ret->path = optind < argc ? argv[optind] : NULL;
	if (parse_check_broker(p, p->ret->path, false))
		p->ret->command = COMMAND_HEALTH;
}

static const struct option login_table[] = {
	URL_OPTIONS,
	{ "help", no_argument, NULL, OPT_HELP },
	{ NULL, 0, NULL, 0 },
};

/* A command that takes only a broker, or a URL and its login. */
static void parse_broker_or_login(struct parse *p, int argc, char **argv)
{
	int option = parse_next(p, argc, argv, ":", login_table);

	if (option != -1) {
		parse_fail_option(p, option, argv);
		return;
	}
	p->ret->path = optind < argc ? argv[optind] : NULL;
	if (argc - optind > 1)
		parse_fail(p, "takes at most one mount point, data directory or socket");
	else if (p->command == COMMAND_PREPARE_STOP && !p->ret->path &&
		 (!p->ret->bridge.urls || strchr(p->ret->bridge.urls, ',')))
		parse_fail(p, "takes one mount point, data directory or socket, or --url with only "
			      "the broker that will stop");
	else if (parse_check_broker(p, p->ret->path, false))
		p->ret->command = p->command;
}

/* ---- The list ---- */

#define HELP_ONLY "  --help\n"
#define STORE_HELP                                                                                 \
	"  --config FILE  settings such as remote.storage.endpoint, as for topicfs broker\n"       \
	"  --set NAME=VALUE\n"                                                                     \
	"                 one such setting; may be repeated\n" HELP_ONLY
#define SNAPSHOT_HELP                                                                              \
	"  --snapshot S   the newest snapshot that starts with S in 'topicfs restore --list'\n"

static const struct subcommand subcommands[] = {
	{ "init", "[--add] HOST...|--replace ID...|--renew [ID]...",
	  "Write the configuration of a cluster with TLS and logins",
	  "Creates the directories 1, 2 and so on, one for each HOST, and the directory admin.\n"
	  "Copy each numbered directory to its host, and run topicfs broker --dir there. Keep\n"
	  "admin secret, because it has the administrator's password and the keys that issue\n"
	  "certificates. HOST is the IP address or name that brokers and clients connect to.\n"
	  "Repeat a host to run several brokers on it. Nothing is ever overwritten.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs init 10.0.0.1 10.0.0.2 10.0.0.3\n"
	  "  topicfs init --add 10.0.0.4\n"
	  "  topicfs init --replace 2\n"
	  "\n"
	  "  --add          write directories for more brokers of the cluster in ./admin\n"
	  "  --replace      write the directories of these brokers again, as after a lost disk\n"
	  "  --renew        write only new certificates, into ./renewed; by default for "
	  "all\n" HELP_ONLY,
	  parse_nothing, SERVE, COMMAND_INIT },
	{ "broker", "--dir DIR|--data DIR [--mount DIR] [OPTION]...",
	  "Run a broker and mount its topics as directories", broker_help, parse_broker, SERVE,
	  COMMAND_BROKER },
	{ "mount", "--mount DIR --url URL,...|--bootstrap HOST:PORT,...|--bucket URL [OPTION]...",
	  "Mount a cluster's topics without storing data on this host", mount_help, parse_mount,
	  SERVE, COMMAND_MOUNT },
	{ "cert", "[--days N] [--uids LIST [--gids LIST]] DIR ID@HOST...",
	  "Create certificates for brokers, gateways and client-only mounts",
	  "Creates ca.pem and ca.key in DIR if they are missing, then ID.pem and ID.key for each\n"
	  "ID. Use the node ID for a broker, and a name that starts with a letter for a\n"
	  "client-only mount. Each host needs ca.pem and its own two files. Keep ca.key secret:\n"
	  "anyone who has it can issue certificates. HOST is a host name or an IP address, or\n"
	  "several with commas between them.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs cert certs 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3\n"
	  "\n"
	  "  --reissue      with only DIR: write ca.pem again in the current form, with the same\n"
	  "                 key, so that the certificates that it has issued stay valid\n"
	  "  --days N       validity in days, 0 to 3650 (default 825)\n"
	  "  --uids LIST    required for a client-only mount: the users that it may act for,\n"
	  "                 such as 1000,2000-2999, or `all`, which includes root\n"
	  "  --gids LIST    the only groups that it may claim (default: as --uids)\n" HELP_ONLY,
	  parse_nothing, OPERATE, COMMAND_CERT },
	{ "rescue", "DIR [--yes]", "Start a new cluster from the data of one surviving broker",
	  "Use this if a majority of the cluster is permanently lost. Reports what the stopped\n"
	  "broker's data directory contains and what may be lost. Exit status: 0 done, 1 nothing\n"
	  "changed, 2 the directory is in use, missing, or not part of a cluster.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs rescue data          # report only\n"
	  "  topicfs rescue data --yes\n"
	  "\n"
	  "  --yes          apply the change instead of only reporting\n"
	  "  --from URL     with tiered storage: the store, whose newest snapshot is adopted\n"
	  "  --ignore-bucket\n"
	  "                 proceed without that snapshot\n" STORE_HELP,
	  parse_rescue, INSPECT, COMMAND_RESCUE },
	{ "backup", "[MOUNT]", "Complete the backup in the object store",
	  "Uploads the pending records and a snapshot, and checks that the earlier objects exist.\n"
	  "Exit status: 0 a restore would return every record that was acknowledged before the\n"
	  "command started, except in topics that have opted out; 1 otherwise, and the output\n"
	  "names what is missing. For a broker without a mount, pass its data directory or "
	  "socket.\n"
	  "\n"
	  "Example:\n"
	  "  . admin/env && topicfs backup\n"
	  "\n" HELP_ONLY URL_HELP,
	  parse_broker_or_login, OPERATE, COMMAND_BACKUP },
	{ "restore", "--from URL --data DIR [OPTION]...",
	  "Start a new cluster from an object store",
	  "Creates a data directory with the topics, settings, permissions, schemas and group\n"
	  "offsets of the store's newest snapshot. The records stay in the store.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs restore --from s3://logs/prod --data data\n"
	  "\n"
	  "  --from URL     the old cluster's remote.storage.url\n"
	  "  --data DIR     an empty or missing directory\n"
	  "  --list         only list the snapshots\n" SNAPSHOT_HELP
	  "  --copy         copy the objects, so that the old cluster may keep running\n"
	  "  --drop-damaged restore a partition with a missing or corrupt object as empty\n"
	  "  --keep-damaged restore it as it is, for the broker to repair\n"
	  "  --take-over    own the objects, and stop the old cluster's uploads; needs --yes\n"
	  "  --remove ID    only delete this cluster's history from the store; needs --yes\n"
	  "  --yes          confirm that no other cluster needs the objects\n" STORE_HELP,
	  parse_restore, INSPECT, COMMAND_RESTORE },
	{ "verify", "DIR|URL [OPTION]...",
	  "Check a stopped broker's data directory, or an object store",
	  "Prints one line per fault. Exit status: 0 no faults, 1 faults found, 2 the directory\n"
	  "is in use or missing, or the store cannot be read.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs verify data\n"
	  "  topicfs verify s3://logs/prod\n"
	  "\n" SNAPSHOT_HELP STORE_HELP,
	  parse_verify, INSPECT, COMMAND_VERIFY },
	{ "dump", "DIR|FILE.meta", "Print batches and records as JSON lines",
	  "Each line is an object whose first field is \"type\": segment, batch, record (in the\n"
	  "mount's json format), command or snapshot (cluster metadata), or fault.\n"
	  "Exit status: 0 no faults, 1 faults found, 2 the directory is in use or missing.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs dump data | jq 'select(.type == \"record\")'\n"
	  "\n" HELP_ONLY,
	  parse_path, INSPECT, COMMAND_DUMP },
	{ "file", "BROKER|--url URL ACTION [ARGUMENT] PATH",
	  "Read and write a broker's files without a mount",
	  "BROKER is a data directory, a socket or a mount point. ACTION is cat, write (standard\n"
	  "input, as one write), ls, mkdir, rmdir, rm, chmod MODE or chown [USER][:GROUP].\n"
	  "\n"
	  "Example:\n"
	  "  echo 'drain 3' | topicfs file data write cluster/control\n"
	  "\n" HELP_ONLY URL_HELP,
	  parse_file, OPERATE, COMMAND_FILE },
	{ "work", "[OPTION]... GROUP TOPIC -- COMMAND [ARGUMENT]...",
	  "Run a command for each record of a queue or group",
	  "The value is on standard input. The variables TOPICFS_JOB_KEY, TOPICFS_JOB_OFFSET and\n"
	  "TOPICFS_JOB_DELIVERIES describe the record. Exit status 0 accepts or commits the "
	  "record.\n"
	  "After a failure, a queue retries the record, and so does a consumer group with\n"
	  "max.deliveries. In any other group, work stops. SIGTERM lets the running jobs finish.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs work --mount mnt --jobs 8 resize photos -- ./resize\n"
	  "\n"
	  "  --mount DIR    the mount point (default: the only one), or --data DIR or --socket "
	  "PATH\n"
	  "  --jobs N       commands that run at a time, 1 to 200 (default 1)\n"
	  "  --renew        renew the leases of running jobs, so that they can outlast lease.ms\n"
	  "  --batch N      give each command up to N records; this allows pipe's --format,\n"
	  "                 --allow-unread, --attempts, --dead-letters and --max-failures\n"
	  "  --once         exit after the records that exist at the start; with 75 if some "
	  "remain\n" HELP_ONLY URL_HELP,
	  parse_work, PROCESS, COMMAND_WORK },
	{ "pipe", "[OPTION]... GROUP FROM TO -- COMMAND [ARGUMENT]...",
	  "Run a filter from one topic to another, exactly once",
	  "The command gets batches of lines from the topic FROM. If it exits with 0, its output\n"
	  "is appended to TO, and the offsets of GROUP are committed in the same transaction.\n"
	  "A batch that fails is halved down to the bad record. Instances with the same group\n"
	  "share the partitions. SIGTERM lets a running command finish.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs pipe --mount mnt big orders big-orders -- \\\n"
	  "      jq -nc 'inputs | select(.amount > 100)'\n"
	  "\n"
	  "  --mount DIR    the mount point (default: the only one), or --data DIR or --socket "
	  "PATH\n"
	  "  --format FORMAT\n"
	  "                 lines for values (default), or json for whole records\n"
	  "  --once         exit after the records that exist at the start; with 75 if some "
	  "remain\n"
	  "  --batch N      the most records per run, 1 to 1000000 (default 100000)\n"
	  "  --attempts N   runs of a single record until it is bad, 1 to 1000 (default 3)\n"
	  "  --allow-unread commit a batch even if the command has not read all of it\n"
	  "  --dead-letters\n"
	  "                 move a bad record to the dead-letter topic instead of stopping\n"
	  "  --max-failures N\n"
	  "                 stop a partition at this many bad records in a row, 2 to 10000 "
	  "(default "
	  "10)\n" HELP_ONLY URL_HELP,
	  parse_pipe, PROCESS, COMMAND_PIPE },
	{ "sandbox", "[OPTION]... [-- COMMAND [ARGUMENT]...]",
	  "Run a command or a shell with a temporary broker",
	  "The command gets KAFKA_BOOTSTRAP_SERVERS, SCHEMA_REGISTRY_URL, TOPICFS_URL,\n"
	  "TOPICFS_TOKEN_FILE, TOPICFS_DATA and, if FUSE is available, TOPICFS_MOUNT. When it\n"
	  "ends, the broker and its records are deleted. The exit status is the command's, or\n"
	  "125 if the broker cannot start.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs sandbox --set num.partitions=3 -- pytest\n"
	  "\n"
	  "  --config FILE  settings, as for topicfs broker\n"
	  "  --set NAME=VALUE\n"
	  "                 one setting; may be repeated\n"
	  "  --log-level LEVEL\n"
	  "                 show the broker's log; by default, only its errors are shown\n"
	  "  --anonymous    let every local user use the ports, not only you and root\n"
	  "  --no-mount     do not use FUSE\n" HELP_ONLY,
	  parse_sandbox, SERVE, COMMAND_SANDBOX },
	{ "reload", "MOUNT", "Upgrade or reconfigure a running broker without unmounting",
	  "Restarts the broker with the installed binary and returns when it is ready. Open files\n"
	  "stay open, and calls on them block briefly. If the new process fails to start, the\n"
	  "previous binary keeps serving and the exit status is 1. For a broker without a mount,\n"
	  "pass its data directory or socket.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs reload mnt\n"
	  "\n" HELP_ONLY,
	  parse_path, OPERATE, COMMAND_RELOAD },
	{ "prepare-stop", "MOUNT|--url URL", "Wait until the cluster can do without a broker",
	  "Returns when the other brokers can keep the quorum and min.insync.replicas without\n"
	  "this one. Stop the broker afterward. For a broker without a mount, pass its data\n"
	  "directory or socket. From another machine, pass the URL of that broker's own gateway.\n"
	  "Fails if the broker does not respond for 30 s.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs prepare-stop /srv/topicfs && systemctl stop topicfs\n"
	  "  topicfs prepare-stop --url https://10.0.0.2:8443\n"
	  "\n" HELP_ONLY URL_HELP,
	  parse_broker_or_login, OPERATE, COMMAND_PREPARE_STOP },
	{ "bench", "[WORKLOAD] [OPTION]...", "Compare performance with the native file system",
	  "Workloads (default: all):\n"
	  "  append   one 100-byte line per write()\n"
	  "  bulk     64 KiB of lines per write()\n"
	  "  read     128 KiB per read(), from the page cache\n"
	  "  fsync    one 100-byte line per write(), each followed by fsync()\n"
	  "\n"
	  "Example:\n"
	  "  topicfs bench fsync --dir /var/tmp\n"
	  "\n"
	  "  --dir DIR      working directory (default $TMPDIR, or /tmp)\n"
	  "  --pairs N      runs on each file system, 1 to 99 (default 5)\n"
	  "  --seconds S    duration of one run, 50ms to 60s (default 0.5)\n" HELP_ONLY,
	  parse_nothing, OPERATE, COMMAND_BENCH },
	{ "http", "--mount DIR [OPTION]...", "Serve a mount over HTTP: API, console, metrics", "",
	  parse_nothing, SERVE, COMMAND_BESIDE },
	{ "kafka", "--mount DIR [OPTION]...", "Serve a mount to Kafka clients and tools", "",
	  parse_nothing, SERVE, COMMAND_BESIDE },
	{ "health", "[--timeout SECONDS] [--print-ok] [MOUNT]",
	  "Print the current problems of the cluster",
	  "Prints one line per problem, worst first. Exit status: 0 no problems, 1 only warnings,\n"
	  "2 a critical problem, or the broker is unreachable. For a broker without a mount, pass\n"
	  "its data directory or socket.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs health /srv/topicfs\n"
	  "\n"
	  "  --print-ok           print a line if there are no problems, as Nagios requires\n"
	  "  --timeout SECONDS    how long to wait for the broker, as in 30 or 1m (default "
	  "5,\n"
	  "                       for each URL)\n" HELP_ONLY URL_HELP,
	  parse_health, OPERATE, COMMAND_HEALTH },
	{ "top", "[--interval SECONDS] [--count N] [MOUNT]",
	  "Show live throughput, lag and replication status",
	  "Press q to quit.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs top --interval 5 mnt\n"
	  "\n"
	  "  --mount DIR          a mount point, data directory or socket; the same as MOUNT\n"
	  "  --interval SECONDS   time between refreshes, as in 30 or 1m (default 1)\n"
	  "  --count N            exit after N refreshes (default 0: never)\n" HELP_ONLY URL_HELP,
	  parse_top, OPERATE, COMMAND_TOP },
};

static void print_global_help(FILE *out)
{
	static const char *const groups[] = { "Serve", "Operate", "Process records",
					      "Inspect and recover" };

	fputs("Usage: topicfs COMMAND [OPTION]...\n"
	      "A log whose topics are directories and whose partitions are files.\n",
	      out);
	for (unsigned group = 0; group < ARRAY_CNT(groups); group++) {
		fprintf(out, "\n%s:\n", groups[group]);
		for (size_t i = 0; i < ARRAY_CNT(subcommands); i++)
			if (subcommands[i].group == group)
				fprintf(out, "  %-12s %s\n", subcommands[i].name,
					subcommands[i].about);
	}
	fputs("\n"
	      "  --help       show this help; for one command, run 'topicfs help COMMAND'\n"
	      "  --version    show the version and the commit\n",
	      out);
}

/* Whether --help stands among the options, before a "--" and as no other option's value. */
static bool wants_help(int argc, char **argv, const struct subcommand *c)
{
	const struct option *table = c->parse == parse_broker		 ? broker_table
				     : c->parse == parse_mount		 ? mount_table
				     : c->parse == parse_top		 ? top_table
				     : c->parse == parse_health		 ? health_table
				     : c->parse == parse_broker_or_login ? login_table
				     : c->parse == parse_rescue		 ? rescue_table
				     : c->parse == parse_restore	 ? restore_table
				     : c->parse == parse_verify		 ? verify_table
									 : help_table;
	bool found = false;
	int option;

	/* A gateway prints its own help. */
	if (c->command == COMMAND_BESIDE)
		return false;
	if (c->parse == parse_nothing || c->parse == parse_file || c->parse == parse_work ||
	    c->parse == parse_pipe || c->parse == parse_sandbox) {
		for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
			found |= !strcmp(argv[i], "--help");
		return found;
	}
	optind = 0;
	opterr = 0;
	while (!found && (option = getopt_long(argc, argv, "-:", table, NULL)) != -1)
		found = option == OPT_HELP;
	optind = 0;
	return found;
}

static const char *nearest_subcommand(const char *name)
{
	const char *nearest = NULL;
	unsigned best = 3;

	for (size_t i = 0; i < ARRAY_CNT(subcommands); i++) {
		unsigned d = setting_distance(name, strlen(name), subcommands[i].name,
					      strlen(subcommands[i].name));

		if (d >= best)
			continue;
		best = d;
		nearest = subcommands[i].name;
	}
	return nearest;
}

static void parse_subcommand(struct parse *p, int argc, char **argv)
{
	const char *name = argv[0], *nearest;

	for (const struct subcommand *c = subcommands; c < subcommands + ARRAY_CNT(subcommands);
	     c++) {
		if (strcmp(c->name, name))
			continue;
		p->name = c->name;
		p->command = c->command;
		if (wants_help(argc, argv, c)) {
			print_help(p->out, c);
			return;
		}
		c->parse(p, argc, argv);
		return;
	}
	nearest = nearest_subcommand(name);
	if (nearest)
		parse_fail(p, "unknown command '%s'; did you mean '%s'?", name, nearest);
	else
		parse_fail(p, "unknown command '%s'", name);
}

/* "topicfs help COMMAND" is "topicfs COMMAND --help". The gateways print their own help, so the
 * arguments must outlive this call. */
static void parse_help(struct parse *p, int argc, char **argv)
{
	if (argc > 2) {
		parse_fail(p, "help takes at most one command");
	} else if (argc == 1 || argv[1][0] == '-' || !strcmp(argv[1], "help")) {
		print_global_help(p->out);
	} else {
		argv[0] = argv[1];
		argv[1] = "--help";
		parse_subcommand(p, argc, argv);
	}
}

void options_parse(int argc, char **argv, const char *refuse_env, FILE *out, FILE *err,
		   struct options *ret)
{
	struct parse p = {
		.out = out, .err = err, .name = "", .refuse_env = refuse_env, .ret = ret
	};

	*ret = (struct options){ .command = COMMAND_NONE };
	if (argc < 2) {
		print_global_help(err);
		ret->status = EXIT_USAGE;
		return;
	}
	p.program = argv[0];
	if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h"))
		print_global_help(out);
	else if (!strcmp(argv[1], "help"))
		parse_help(&p, argc - 1, argv + 1);
	else if (!strcmp(argv[1], "--version"))
		fprintf(out, "topicfs %s (%s)\n", TOPICFS_VERSION, version_commit());
	else if (argv[1][0] == '-')
		parse_fail(&p, "unknown option '%s'", argv[1]);
	else
		parse_subcommand(&p, argc - 1, argv + 1);
}
