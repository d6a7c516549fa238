#include "daemon/config/options.h"

#include "base/utf8.h"

#include <errno.h>
#include <getopt.h>
#include <stdlib.h>

#define TOP_INTERVAL_MS 1000
#define TOP_INTERVAL_MAX_S 3600

/* The parse of one command line: where it writes and what it fills. */
struct parse {
	FILE *out, *err;
	const char *name;	/* of the subcommand, "" before it is known */
	const char *refuse_env; /* what the environment refuses, or NULL */
	struct options *ret;
};

struct subcommand {
	const char *name;
	const char *usage; /* what follows the name */
	const char *about; /* one line, for the list of commands */
	const char *help;  /* the options; printed by --help */
	/* NULL: not in this build, and why says what then */
	void (*parse)(struct parse *p, int argc, char **argv);
	const char *why;
};

/* Says what is wrong and that the command line is at its end. */
static void refuse(struct parse *p, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void refuse(struct parse *p, const char *fmt, ...)
{
	va_list ap;

	fprintf(p->err, "topicfs%s%s: ", *p->name ? " " : "", p->name);
	va_start(ap, fmt);
	vfprintf(p->err, fmt, ap);
	va_end(ap);
	fprintf(p->err, "\nTry 'topicfs%s%s --help'.\n", *p->name ? " " : "", p->name);
	p->ret->command = COMMAND_NONE;
	p->ret->status = EXIT_USAGE;
}

/* What getopt_long answers for long options; above every letter. */
enum long_option {
	OPT_HELP = 256,
	OPT_MOUNT,
	OPT_DATA,
	OPT_NODE,
	OPT_LISTEN,
	OPT_CLUSTER,
	OPT_CERTS,
	OPT_BOOTSTRAP,
	OPT_NAME,
	OPT_RACK,
	OPT_CONFIG,
	OPT_SET,
	OPT_LOG_LEVEL,
	OPT_INTERVAL,
	OPT_COUNT,
	OPT_YES,
	OPT_SOCKET,
	OPT_KAFKA,
	OPT_HTTP,
	OPT_TOKENS,
	OPT_TLS_CERT,
	OPT_TLS_KEY,
	OPT_ADVERTISE,
	OPT_ANONYMOUS,
	OPT_CONNECTIONS,
};

/* What getopt answered with '?' or ':'. A getopt_long that saw an unknown long option leaves
 * optopt 0 and its text in argv[optind - 1]. */
static void refuse_option(struct parse *p, int answer, char **argv)
{
	const char *text = argv[optind - 1];

	if (answer == ':')
		refuse(p, "option '%s' needs a value", text);
	else if (optopt >= OPT_HELP)
		refuse(p, "option '%.*s' takes no value", (int)strcspn(text, "="), text);
	else if (optopt)
		refuse(p, "unknown option '-%c'", optopt);
	else
		refuse(p, "unknown option '%.*s'", (int)strcspn(text, "="), text);
}

static bool parse_u32(const char *text, uint32_t min, uint32_t max, uint32_t *ret)
{
	char *end;
	unsigned long v;

	if (*text < '0' || *text > '9')
		return false;
	errno = 0;
	v = strtoul(text, &end, 10);
	if (errno || *end || v < min || v > max)
		return false;
	*ret = (uint32_t)v;
	return true;
}

/* ---- broker ---- */

static const struct option broker_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "data", required_argument, NULL, OPT_DATA },
	{ "socket", required_argument, NULL, OPT_SOCKET },
	{ "kafka", required_argument, NULL, OPT_KAFKA },
	{ "http", required_argument, NULL, OPT_HTTP },
	{ "tokens", required_argument, NULL, OPT_TOKENS },
	{ "tls-cert", required_argument, NULL, OPT_TLS_CERT },
	{ "tls-key", required_argument, NULL, OPT_TLS_KEY },
	{ "advertise", required_argument, NULL, OPT_ADVERTISE },
	{ "anonymous", no_argument, NULL, OPT_ANONYMOUS },
	{ "max-connections", required_argument, NULL, OPT_CONNECTIONS },
	{ "node", required_argument, NULL, OPT_NODE },
	{ "listen", required_argument, NULL, OPT_LISTEN },
	{ "cluster", required_argument, NULL, OPT_CLUSTER },
	{ "certs", required_argument, NULL, OPT_CERTS },
	{ "rack", required_argument, NULL, OPT_RACK },
	{ "config", required_argument, NULL, OPT_CONFIG },
	{ "set", required_argument, NULL, OPT_SET },
	{ "log-level", required_argument, NULL, OPT_LOG_LEVEL },
	{ NULL, 0, NULL, 0 },
};

static const char broker_help[] =
	"  --data DIR           data directory; created if missing\n"
	"  --mount DIR          mount point; created if missing. Without it, the broker needs\n"
	"                       neither /dev/fuse nor privileges, and serves only its socket\n"
	"  --socket PATH        Unix socket for the gateways (default: socket in --data)\n"
	"  --kafka HOST:PORT    also run the Kafka gateway; 'default' is 127.0.0.1:9092\n"
	"  --http HOST:PORT     also run the HTTP gateway; 'default' is 127.0.0.1:8080\n"
	"  --tokens FILE, --tls-cert FILE, --tls-key FILE, --advertise HOST:PORT,\n"
	"  --anonymous, --max-connections N\n"
	"                       passed to these gateways; see topicfs help kafka\n"
	"  --node ID            node ID, 1 to 2147483647 (default 1)\n"
	"  --rack NAME          rack that this broker is in\n"
	"  --config FILE        settings, one NAME=VALUE per line; '#' starts a comment line\n"
	"  --set NAME=VALUE     one setting; overrides the file, may be repeated\n"
	"  --log-level LEVEL    debug, info (default), warn or error\n"
	"  --listen HOST:PORT   address that other brokers connect to; HOST is a host name\n"
	"                       or an IP address, and must be loopback without --certs\n"
	"  --certs DIR          certificates that authenticate brokers; see topicfs cert\n"
	"  --cluster LIST       initial brokers of a new cluster: ID@HOST:PORT,...\n"
	"  --help\n"
	"\n"
	"Example:\n"
	"  topicfs broker --mount mnt --data data --set num.partitions=3\n"
	"  topicfs broker --data data --kafka default --http default\n"
	"\n"
	"The broker runs in the foreground and logs to stderr. It logs 'ready' when it\n"
	"is usable, and exits on SIGTERM or SIGINT. Settings (default, range, meaning):\n"
	"\n";

static const struct option mount_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "bootstrap", required_argument, NULL, OPT_BOOTSTRAP },
	{ "certs", required_argument, NULL, OPT_CERTS },
	{ "name", required_argument, NULL, OPT_NAME },
	{ "config", required_argument, NULL, OPT_CONFIG },
	{ "set", required_argument, NULL, OPT_SET },
	{ "log-level", required_argument, NULL, OPT_LOG_LEVEL },
	{ NULL, 0, NULL, 0 },
};

static const char mount_help[] =
	"  --mount DIR          mount point; created if missing\n"
	"  --bootstrap LIST     brokers to contact first: HOST:PORT,...; the rest are discovered\n"
	"  --certs DIR          certificates that authenticate brokers and mounts; without\n"
	"                       them, only loopback addresses can be used\n"
	"  --name ID            the name in this mount's certificate; see topicfs cert\n"
	"  --config FILE        settings, as for topicfs broker\n"
	"  --set NAME=VALUE     one setting; overrides the file, may be repeated\n"
	"  --log-level LEVEL    debug, info (default), warn or error\n"
	"  --help\n"
	"\n"
	"Example:\n"
	"  topicfs mount --mount mnt --bootstrap 127.0.0.1:9311,127.0.0.1:9312\n"
	"\n"
	"Nothing is stored on this host. The process runs in the foreground and logs to stderr.\n"
	"It logs 'ready' when the mount is usable, and exits on SIGTERM or SIGINT.\n";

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

/* What an option leaves for the end, when all are known: settings in their order of rank. */
struct broker_sources {
	const char *file;
	unsigned set_cnt;
	char **sets; /* --set values, in order; borrowed pointers in an array of argc */
};

/* It stands in one line with other words. */
static bool is_rack(const char *text)
{
	size_t len = strlen(text);

	for (const char *c = text; *c; c++)
		if ((unsigned char)*c <= ' ' || *c == 0x7f)
			return false;
	return len <= 255 && utf8_is_valid(text, len);
}

/* The field for an option whose value needs no parsing, or NULL. */
static const char **text_option(struct broker_options *b, int option)
{
	const struct {
		int option;
		const char **field;
	} fields[] = {
		{ OPT_MOUNT, &b->mount },
		{ OPT_DATA, &b->data },
		{ OPT_SOCKET, &b->socket },
		{ OPT_LISTEN, &b->listen },
		{ OPT_CLUSTER, &b->cluster },
		{ OPT_CERTS, &b->certs },
		{ OPT_BOOTSTRAP, &b->bootstrap },
		{ OPT_NAME, &b->name },
		{ OPT_KAFKA, &b->kafka },
		{ OPT_HTTP, &b->http },
		{ OPT_TOKENS, &b->tokens },
		{ OPT_TLS_CERT, &b->tls_cert },
		{ OPT_TLS_KEY, &b->tls_key },
		{ OPT_ADVERTISE, &b->advertise },
		{ OPT_CONNECTIONS, &b->max_connections },
	};

	for (size_t i = 0; i < ARRAY_CNT(fields); i++)
		if (fields[i].option == option)
			return fields[i].field;
	return NULL;
}

/* One option of broker. False: refused. */
static bool take_broker_option(struct parse *p, int option, struct broker_sources *sources)
{
	struct broker_options *b = &p->ret->broker;
	const char **field = text_option(b, option);

	switch (option) {
	case OPT_RACK:
		b->rack = optarg;
		if (is_rack(optarg))
			return true;
		refuse(p, "--rack takes at most 255 bytes of UTF-8 without whitespace");
		return false;
	case OPT_NODE:
		if (parse_u32(optarg, 1, INT32_MAX, &b->node))
			return true;
		refuse(p, "--node takes a number from 1 to %d, not '%s'", INT32_MAX, optarg);
		return false;
	case OPT_ANONYMOUS:
		b->is_anonymous = true;
		return true;
	case OPT_CONFIG:
		sources->file = optarg;
		return true;
	case OPT_SET:
		sources->sets[sources->set_cnt++] = optarg;
		return true;
	case OPT_LOG_LEVEL:
		if (!log_parse_level(optarg, &b->log_level))
			return true;
		refuse(p, "--log-level takes debug, info, warn or error, not '%s'", optarg);
		return false;
	default:
		if (field)
			*field = optarg;
		return field;
	}
}

static bool is_here(const struct broker_options *b, const char *address, const char *end)
{
	size_t len = strlen(b->listen);

	return (size_t)(end - address) == len && !memcmp(address, b->listen, len);
}

/* "ID@HOST:PORT,...": each node once, this one among them, where it listens. */
static bool check_cluster(struct parse *p)
{
	const struct broker_options *b = &p->ret->broker;
	bool has_self = false;
	uint32_t seen[BROKERS_MAX], twin = 0;
	unsigned cnt = 0;

	if (*b->cluster && !*b->listen) {
		refuse(p, "--cluster requires --listen HOST:PORT, the address of this broker");
		return false;
	}
	for (const char *at = b->cluster; *at;) {
		size_t len = strcspn(at, ",");
		const char *sign = memchr(at, '@', len);
		char number[16] = "";
		uint32_t node;

		if (sign && (size_t)(sign - at) < sizeof(number))
			memcpy(number, at, (size_t)(sign - at));
		if (!parse_u32(number, 1, INT32_MAX, &node) ||
		    !memchr(sign, ':', len - (size_t)(sign - at))) {
			refuse(p, "--cluster takes ID@HOST:PORT,..., not '%.*s'",
			       (int)MIN(len, 64U), at);
			return false;
		}
		if (cnt == ARRAY_CNT(seen)) {
			refuse(p, "--cluster names more than the limit of %u brokers", BROKERS_MAX);
			return false;
		}
		for (unsigned i = 0; i < cnt; i++) {
			if (seen[i] != node)
				continue;
			refuse(p, "--cluster names broker %u twice", node);
			return false;
		}
		seen[cnt++] = node;
		if (node != b->node && is_here(b, sign + 1, at + len))
			twin = node;
		if (node == b->node && !is_here(b, sign + 1, at + len)) {
			refuse(p,
			       "--cluster and --listen give different addresses for this broker, "
			       "%u",
			       node);
			return false;
		}
		has_self |= node == b->node;
		at += len + (at[len] == ',');
	}
	if (*b->cluster && !has_self) {
		refuse(p, "--cluster does not name this broker, %u (--node)", b->node);
		return false;
	}
	if (twin) {
		refuse(p, "--cluster gives broker %u the --listen address of this broker", twin);
		return false;
	}
	return true;
}

/* File before --set before the environment's refusals. False: refused. */
static bool read_sources(struct parse *p, const struct broker_sources *sources)
{
	struct config *c = &p->ret->broker.config;
	char sentence[SENTENCE_MAX];

	if (sources->file && config_read(c, sources->file, sentence)) {
		refuse(p, "%s", sentence);
		return false;
	}
	for (unsigned i = 0; i < sources->set_cnt; i++) {
		if (!config_set(c, sources->sets[i], strlen(sources->sets[i]), sentence))
			continue;
		refuse(p, "--set %s: %s", sources->sets[i], sentence);
		return false;
	}
	if (p->refuse_env && config_refuse(c, p->refuse_env, strlen(p->refuse_env), sentence)) {
		refuse(p, CONFIG_REFUSE_ENV ": %s", sentence);
		return false;
	}
	return true;
}

static bool take_broker_options(struct parse *p, const struct option *table, int argc, char **argv,
				struct broker_sources *sources)
{
	int option;

	while ((option = getopt_long(argc, argv, ":", table, NULL)) != -1) {
		if (option == '?' || option == ':') {
			refuse_option(p, option, argv);
			return false;
		}
		if (!take_broker_option(p, option, sources))
			return false;
	}
	if (optind < argc) {
		refuse(p, "unexpected argument '%s'", argv[optind]);
		return false;
	}
	return true;
}

static void begin_broker(struct parse *p, int argc, struct broker_sources *ret)
{
	struct broker_options *b = &p->ret->broker;

	*b = (struct broker_options){
		.node = 1, .rack = "", .listen = "", .cluster = "", .log_level = LOG_INFO
	};
	config_init(&b->config);
	*ret = (struct broker_sources){ .sets = calloc((size_t)argc, sizeof(*ret->sets)) };
	ASSERT(ret->sets);
}

static void parse_mount(struct parse *p, int argc, char **argv)
{
	struct broker_options *b = &p->ret->broker;
	struct broker_sources sources;

	begin_broker(p, argc, &sources);
	if (take_broker_options(p, mount_table, argc, argv, &sources)) {
		if (!b->mount || !b->bootstrap || !*b->mount || !*b->bootstrap)
			refuse(p, "--mount DIR and --bootstrap HOST:PORT,... are required");
		else if (b->certs && !b->name)
			refuse(p,
			       "--certs requires --name ID, the name in this mount's certificate");
		else if (read_sources(p, &sources))
			p->ret->command = COMMAND_MOUNT;
	}
	free(sources.sets);
}

static void parse_broker(struct parse *p, int argc, char **argv)
{
	struct broker_options *b = &p->ret->broker;
	struct broker_sources sources;

	begin_broker(p, argc, &sources);
	if (take_broker_options(p, broker_table, argc, argv, &sources)) {
		if (!b->data)
			refuse(p, "--data DIR is required");
		else if ((b->mount && !*b->mount) || !*b->data)
			refuse(p, "--mount and --data take the name of a directory");
		else if (b->socket && !*b->socket)
			refuse(p, "--socket takes the name of a file");
		else if (b->advertise && !b->kafka)
			refuse(p, "--advertise requires --kafka");
		else if ((b->tokens || b->tls_cert || b->tls_key) && !b->kafka && !b->http)
			refuse(p, "--tokens, --tls-cert and --tls-key require --kafka or --http");
		else if ((b->is_anonymous || b->max_connections) && !b->kafka && !b->http)
			refuse(p, "--anonymous and --max-connections require --kafka or --http");
		else if (check_cluster(p) && read_sources(p, &sources))
			p->ret->command = COMMAND_BROKER;
	}
	free(sources.sets);
}

/* ---- verify, dump, bench, top ---- */

static const struct option help_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ NULL, 0, NULL, 0 },
};

static void parse_path(struct parse *p, int argc, char **argv, const char *what,
		       enum command command)
{
	int option = getopt_long(argc, argv, ":", help_table, NULL);

	if (option != -1) {
		refuse_option(p, option, argv);
	} else if (argc - optind != 1) {
		refuse(p, "takes exactly one %s", what);
	} else {
		p->ret->path = argv[optind];
		p->ret->command = command;
	}
}

static void parse_verify(struct parse *p, int argc, char **argv)
{
	parse_path(p, argc, argv, "data directory", COMMAND_VERIFY);
}

static void parse_dump(struct parse *p, int argc, char **argv)
{
	parse_path(p, argc, argv, "data directory or .meta file", COMMAND_DUMP);
}

static void parse_reload(struct parse *p, int argc, char **argv)
{
	parse_path(p, argc, argv, "mount point, data directory or socket", COMMAND_RELOAD);
}

static const struct option rescue_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "yes", no_argument, NULL, OPT_YES },
	{ NULL, 0, NULL, 0 },
};

static void parse_rescue(struct parse *p, int argc, char **argv)
{
	int option;

	while ((option = getopt_long(argc, argv, ":", rescue_table, NULL)) == OPT_YES)
		p->ret->is_agreed = true;
	if (option != -1) {
		refuse_option(p, option, argv);
	} else if (argc - optind != 1) {
		refuse(p, "takes exactly one data directory");
	} else {
		p->ret->path = argv[optind];
		p->ret->command = COMMAND_RESCUE;
	}
}

static void parse_bench(struct parse *p, int argc, char **argv)
{
	p->ret->argc = argc;
	p->ret->argv = argv;
	p->ret->command = COMMAND_BENCH;
}

static void parse_cert(struct parse *p, int argc, char **argv)
{
	parse_bench(p, argc, argv);
	p->ret->command = COMMAND_CERT;
}

static void parse_file(struct parse *p, int argc, char **argv)
{
	parse_bench(p, argc, argv);
	p->ret->command = COMMAND_FILE;
}

/* The program behind it parses the rest, --help too. */
static void parse_beside(struct parse *p, int argc, char **argv)
{
	parse_bench(p, argc, argv);
	p->ret->command = COMMAND_BESIDE;
}

static const struct option top_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "interval", required_argument, NULL, OPT_INTERVAL },
	{ "count", required_argument, NULL, OPT_COUNT },
	{ NULL, 0, NULL, 0 },
};

static void parse_top(struct parse *p, int argc, char **argv)
{
	struct top_options *t = &p->ret->top;
	uint32_t seconds = 0;
	int option;

	*t = (struct top_options){ .interval_ms = TOP_INTERVAL_MS };
	while ((option = getopt_long(argc, argv, ":", top_table, NULL)) != -1) {
		if (option == '?' || option == ':') {
			refuse_option(p, option, argv);
			return;
		}
		if (option == OPT_MOUNT) {
			t->mount = optarg;
		} else if (option == OPT_INTERVAL) {
			if (!parse_u32(optarg, 1, TOP_INTERVAL_MAX_S, &seconds)) {
				refuse(p, "--interval takes 1 to %d seconds, not '%s'",
				       TOP_INTERVAL_MAX_S, optarg);
				return;
			}
			t->interval_ms = seconds * 1000;
		} else if (!parse_u32(optarg, 0, UINT32_MAX, &t->cnt)) {
			refuse(p, "--count takes a number, not '%s'", optarg);
			return;
		}
	}
	if (argc - optind > (t->mount ? 0 : 1)) {
		refuse(p, "takes one mount point");
		return;
	}
	if (optind < argc)
		t->mount = argv[optind];
	p->ret->command = COMMAND_TOP;
}

/* ---- The list ---- */

#define HELP_ONLY "  --help\n"

static const struct subcommand subcommands[] = {
	{ "broker", "--data DIR [--mount DIR] [OPTION]...",
	  "Run a broker and mount its topics as directories", broker_help, parse_broker, NULL },
	{ "mount", "--mount DIR --bootstrap HOST:PORT,... [OPTION]...",
	  "Mount a cluster's topics without storing data on this host", mount_help, parse_mount,
	  NULL },
	{ "cert", "[--days N] DIR ID@HOST...",
	  "Create certificates for brokers, gateways and client-only mounts",
	  "Creates ca.pem and ca.key in DIR if they are missing, then ID.pem and ID.key for each\n"
	  "ID. Use the node ID for a broker, and a name that starts with a letter for a\n"
	  "client-only mount. Each host needs ca.pem and its own two files. Keep ca.key secret:\n"
	  "anyone who has it can issue certificates.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs cert certs 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3\n"
	  "\n"
	  "  --days N       validity in days, 0 to 3650 (default 825)\n" HELP_ONLY,
	  parse_cert, NULL },
	{ "rescue", "DIR [--yes]", "Start a new cluster from the data of one surviving broker",
	  "Use this if a majority of the cluster is permanently lost. Reports what the stopped\n"
	  "broker's data directory contains and what may be lost. Exit status: 0 done, 1 nothing\n"
	  "changed, 2 the directory is in use, missing, or not part of a cluster.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs rescue data          # report only\n"
	  "  topicfs rescue data --yes\n"
	  "\n"
	  "  --yes          apply the change instead of only reporting\n" HELP_ONLY,
	  parse_rescue, NULL },
	{ "verify", "DIR", "Check the data directory of a stopped broker for corruption",
	  "Prints one line per fault. Exit status: 0 no faults, 1 faults found, 2 the directory\n"
	  "is in use or missing.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs verify data\n"
	  "\n" HELP_ONLY,
	  parse_verify, NULL },
	{ "dump", "DIR|FILE.meta", "Print batches and records as JSON lines",
	  "Each line is an object whose first field is \"type\": segment, batch, record (in the\n"
	  "mount's json format), command or snapshot (cluster metadata), or fault.\n"
	  "Exit status: 0 no faults, 1 faults found, 2 the directory is in use or missing.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs dump data | jq 'select(.type == \"record\")'\n"
	  "\n" HELP_ONLY,
	  parse_dump, NULL },
	{ "file", "BROKER ACTION [ARGUMENT] PATH",
	  "Read and write a broker's files without a mount",
	  "BROKER is a data directory, a socket or a mount point. ACTION is cat, write (standard\n"
	  "input, as one write), ls, mkdir, rmdir, rm, chmod MODE or chown [USER][:GROUP].\n"
	  "\n"
	  "Example:\n"
	  "  echo 'drain 3' | topicfs file data write cluster/control\n"
	  "\n" HELP_ONLY,
	  parse_file, NULL },
	{ "reload", "MOUNT", "Upgrade or reconfigure a running broker without unmounting",
	  "Restarts the broker with the installed binary and returns when it is ready. Open files\n"
	  "stay open, and calls on them block briefly. If the new process fails to start, the\n"
	  "previous binary keeps serving and the exit status is 1. For a broker without a mount,\n"
	  "pass its data directory or socket.\n"
	  "\n"
	  "Example:\n"
	  "  topicfs reload mnt\n"
	  "\n" HELP_ONLY,
	  parse_reload, NULL },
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
	  "  --seconds S    duration of one run, 0.05 to 60 (default 0.5)\n" HELP_ONLY,
	  parse_bench, NULL },
	{ "http", "--mount DIR [OPTION]...", "Serve a mount over HTTP: API, console, metrics", "",
	  parse_beside, NULL },
	{ "kafka", "--mount DIR [OPTION]...", "Serve a mount to Kafka clients and tools", "",
	  parse_beside, NULL },
	{ "top", "[--interval SECONDS] [--count N] [MOUNT]",
	  "Show live throughput, lag and replication status",
	  "Example:\n"
	  "  topicfs top --interval 5 mnt\n"
	  "\n"
	  "  --mount DIR          a mount point, data directory or socket; the same as MOUNT\n"
	  "  --interval SECONDS   time between refreshes (default 1)\n"
	  "  --count N            exit after N refreshes (default 0: never)\n" HELP_ONLY,
	  parse_top, NULL },
};

static void print_global_help(FILE *out)
{
	fputs("Usage: topicfs COMMAND [OPTION]...\n"
	      "A log whose topics are directories and whose partitions are files.\n\n",
	      out);
	for (size_t i = 0; i < ARRAY_CNT(subcommands); i++)
		fprintf(out, "  %-8s %s\n", subcommands[i].name, subcommands[i].about);
	fputs("\n"
	      "  --help     show this help; for one command, run 'topicfs help COMMAND'\n"
	      "  --version  show the version\n",
	      out);
}

/* Whether --help stands among the options, before a "--" and as no other option's value. */
static bool wants_help(int argc, char **argv, const struct subcommand *c)
{
	const struct option *table = c->parse == parse_broker	? broker_table
				     : c->parse == parse_mount	? mount_table
				     : c->parse == parse_top	? top_table
				     : c->parse == parse_rescue ? rescue_table
								: help_table;
	bool found = false;
	int option;

	if (c->parse == parse_beside)
		return false;
	if (c->parse == parse_bench || c->parse == parse_cert || c->parse == parse_file) {
		for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
			found |= !strcmp(argv[i], "--help");
		return found;
	}
	optind = 0;
	opterr = 0;
	while (!found && (option = getopt_long(argc, argv, ":", table, NULL)) != -1)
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
		if (wants_help(argc, argv, c)) {
			print_help(p->out, c);
			return;
		}
		if (c->parse)
			c->parse(p, argc, argv);
		else
			refuse(p, "not in this build: %s", c->why);
		return;
	}
	nearest = nearest_subcommand(name);
	if (nearest)
		refuse(p, "unknown command '%s'; did you mean '%s'?", name, nearest);
	else
		refuse(p, "unknown command '%s'", name);
}

/* "topicfs help COMMAND" is "topicfs COMMAND --help". The gateways print their own help, so the
 * arguments must outlive this call. */
static void parse_help(struct parse *p, int argc, char **argv)
{
	if (argc > 2) {
		refuse(p, "help takes at most one command");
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
	if (argc < 2)
		refuse(&p, "a command is missing");
	else if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h"))
		print_global_help(out);
	else if (!strcmp(argv[1], "help"))
		parse_help(&p, argc - 1, argv + 1);
	else if (!strcmp(argv[1], "--version"))
		fprintf(out, "topicfs %s\n", TOPICFS_VERSION);
	else if (argv[1][0] == '-')
		refuse(&p, "unknown option '%s'", argv[1]);
	else
		parse_subcommand(&p, argc - 1, argv + 1);
}
