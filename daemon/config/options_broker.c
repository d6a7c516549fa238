/* The options of `topicfs broker` and `topicfs mount`. */
#include "daemon/config/options_impl.h"

#include "daemon/config/environment.h"
#include "lib/base/utf8.h"

#include <stdlib.h>
#include <sys/utsname.h>

const struct option broker_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "data", required_argument, NULL, OPT_DATA },
	{ "dir", required_argument, NULL, OPT_DIR },
	{ "socket", required_argument, NULL, OPT_SOCKET },
	{ "kafka", required_argument, NULL, OPT_KAFKA },
	{ "http", required_argument, NULL, OPT_HTTP },
	{ "tokens", required_argument, NULL, OPT_TOKENS },
	{ "users", no_argument, NULL, OPT_USERS },
	{ "client-ca", required_argument, NULL, OPT_CLIENT_CA },
	{ "security", required_argument, NULL, OPT_SECURITY },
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
	{ "from-env", no_argument, NULL, OPT_FROM_ENV },
	{ NULL, 0, NULL, 0 },
};

#define FROM_ENV_HELP                                                                              \
	"  --from-env           also read options and settings from variables such as\n"           \
	"                       TOPICFS_LOG_LEVEL and TOPICFS_SET_NUM_PARTITIONS\n"

const char broker_help[] =
	"  --dir DIR            read options from DIR/options and settings from DIR/broker.conf;\n"
	"                       topicfs init writes such a directory\n"
	"  --data DIR           data directory; created if missing\n"
	"  --mount DIR          mount point; created if missing. Without it, the broker needs\n"
	"                       neither /dev/fuse nor privileges, and serves only its socket\n"
	"  --socket PATH        Unix socket for the gateways (default: socket in --data)\n"
	"  --kafka HOST:PORT    also run the Kafka gateway; 'default' is 127.0.0.1:9092.\n"
	"                       Repeat it as NAME=HOST:PORT for several listeners\n"
	"  --http HOST:PORT     also run the HTTP gateway; 'default' is 127.0.0.1:8080\n"
	"  --users, --tokens FILE, --tls-cert FILE, --tls-key FILE, --client-ca FILE,\n"
	"  --security FILE, --advertise HOST:PORT, --anonymous, --max-connections N\n"
	"                       passed to these gateways; see topicfs help kafka\n"
	"  --node ID            node ID, 1 to 2147483647 (default 1), or 'hostname' to take\n"
	"                       it and --listen from this host's entry in --cluster\n"
	"  --rack NAME          rack that this broker is in\n"
	"  --config FILE        settings, one NAME=VALUE per line; '#' starts a comment line\n"
	"  --set NAME=VALUE     one setting; overrides the file, may be repeated\n"
	"  --log-level LEVEL    debug, info (default), warn or error\n" FROM_ENV_HELP
	"  --listen HOST:PORT   address that other brokers connect to; HOST is a host name\n"
	"                       or an IP address, and must be loopback without --certs\n"
	"  --certs DIR          certificates that authenticate brokers; see topicfs cert\n"
	"  --cluster LIST       initial brokers of a new cluster: ID@HOST:PORT,...\n"
	"  --help\n"
	"\n"
	"Example:\n"
	"  topicfs broker --dir 1\n"
	"  topicfs broker --mount mnt --data data --set num.partitions=3\n"
	"  topicfs broker --data data --kafka default --http default\n"
	"\n"
	"The broker runs in the foreground and logs to stderr. It logs 'ready' when it\n"
	"is usable, and exits on SIGTERM or SIGINT. Settings (default, range, meaning):\n"
	"\n";

const struct option mount_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "bootstrap", required_argument, NULL, OPT_BOOTSTRAP },
	{ "bucket", required_argument, NULL, OPT_BUCKET },
	{ "snapshot", required_argument, NULL, OPT_SNAPSHOT },
	{ "certs", required_argument, NULL, OPT_CERTS },
	{ "name", required_argument, NULL, OPT_NAME },
	{ "config", required_argument, NULL, OPT_CONFIG },
	{ "set", required_argument, NULL, OPT_SET },
	{ "log-level", required_argument, NULL, OPT_LOG_LEVEL },
	{ "from-env", no_argument, NULL, OPT_FROM_ENV },
	{ NULL, 0, NULL, 0 },
};

const char mount_help[] =
	"  --mount DIR          mount point; created if missing\n"
	"  --bootstrap LIST     brokers to contact first: HOST:PORT,...; the rest are discovered\n"
	"  --certs DIR          certificates that authenticate brokers and mounts; without\n"
	"                       them, only loopback addresses can be used\n"
	"  --name ID            the name in this mount's certificate; see topicfs cert\n"
	"  --bucket URL         instead of --bootstrap: mount the tiered topics in this object\n"
	"                       store, read-only and without any broker, and follow new uploads\n"
	"  --snapshot S         with --bucket: the newest snapshot that starts with S in\n"
	"                       'topicfs restore --list'; if S has a time, stay at that snapshot\n"
	"  --config FILE        settings, as for topicfs broker\n"
	"  --set NAME=VALUE     one setting; overrides the file, may be repeated\n"
	"  --log-level LEVEL    debug, info (default), warn or error\n" FROM_ENV_HELP
	"  --help\n" URL_HELP "  --allow-other        let all local users act as that login\n"
	"Of the other options, such a thin mount takes only --mount and --log-level.\n"
	"\n"
	"Example:\n"
	"  topicfs mount --mount topics --url https://broker1:8443 --token-file token\n"
	"  topicfs mount --mount mnt --bootstrap 127.0.0.1:9311,127.0.0.1:9312\n"
	"  topicfs mount --mount history --bucket s3://logs/prod\n"
	"\n"
	"Nothing is stored on this host. The process runs in the foreground and logs to stderr.\n"
	"It logs 'ready' when the mount is usable, and exits on SIGTERM or SIGINT.\n"
	"Without --url, open files survive a crash of the serving process, and topicfs reload.\n";

/* A rack is printed as one field of a line. */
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
		{ OPT_MOUNT, &b->mount },	  { OPT_DATA, &b->data },
		{ OPT_SOCKET, &b->socket },	  { OPT_LISTEN, &b->listen },
		{ OPT_CLUSTER, &b->cluster },	  { OPT_CERTS, &b->certs },
		{ OPT_BOOTSTRAP, &b->bootstrap }, { OPT_BUCKET, &b->bucket },
		{ OPT_SNAPSHOT, &b->snapshot },	  { OPT_NAME, &b->name },
		{ OPT_HTTP, &b->http },		  { OPT_TOKENS, &b->tokens },
		{ OPT_CLIENT_CA, &b->client_ca }, { OPT_TLS_CERT, &b->tls_cert },
		{ OPT_TLS_KEY, &b->tls_key },	  { OPT_CONNECTIONS, &b->max_connections },
		{ OPT_SECURITY, &b->security },
	};

	for (size_t i = 0; i < ARRAY_CNT(fields); i++)
		if (fields[i].option == option)
			return fields[i].field;
	return NULL;
}

static bool repeat(struct parse *p, const char *name, const char **values)
{
	for (unsigned i = 0; i < OPTION_REPEATS_MAX; i++) {
		if (!values[i]) {
			values[i] = optarg;
			return true;
		}
	}
	return parse_fail(p, "%s can be given at most %d times", name, OPTION_REPEATS_MAX);
}

/* Takes one option, whose value is in optarg. Returns false after an error. */
static bool take_broker_option(struct parse *p, int option, struct broker_sources *sources)
{
	struct broker_options *b = &p->ret->broker;
	const char **field = text_option(b, option);

	switch (option) {
	case OPT_RACK:
		b->rack = optarg;
		if (is_rack(optarg))
			return true;
		return parse_fail(p, "--rack takes at most 255 bytes of UTF-8 without whitespace");
	case OPT_NODE:
		b->node = 0; /* check_cluster() resolves "hostname" */
		if (!strcmp(optarg, "hostname") || parse_u32(optarg, 1, INT32_MAX, &b->node))
			return true;
		return parse_fail(p, "--node takes a number from 1 to %d, not '%s'", INT32_MAX,
				  optarg);
	case OPT_USERS:
		b->has_users = true;
		return true;
	case OPT_ANONYMOUS:
		b->is_anonymous = true;
		return true;
	case OPT_FROM_ENV:
		b->is_from_env = true;
		return true;
	case OPT_KAFKA:
		b->kafka = optarg;
		return repeat(p, "--kafka", b->listeners);
	case OPT_ADVERTISE:
		return repeat(p, "--advertise", b->advertise);
	case OPT_CONFIG:
		sources->file = optarg;
		return true;
	case OPT_SET:
		sources->sets[sources->set_cnt++] = optarg;
		return true;
	case OPT_LOG_LEVEL:
		return parse_log_level(p, &b->log_level);
	default:
		if (field)
			*field = optarg;
		return field;
	}
}

/* Takes the node ID, and the address unless it is given, from this host's entry in --cluster. */
static int take_host_entry(struct options *o, char ret_sentence[SENTENCE_MAX])
{
	struct utsname system = { 0 };
	int err;

	uname(&system);
	err = cluster_list_find_host(o->broker.cluster, system.nodename, &o->host_entry,
				     ret_sentence);
	if (err)
		return err;
	o->broker.node = o->host_entry.node;
	if (!*o->broker.listen)
		o->broker.listen = o->host_entry.address;
	return 0;
}

static bool check_cluster(struct parse *p)
{
	const struct broker_options *b = &p->ret->broker;
	char sentence[SENTENCE_MAX];

	if ((b->node || !take_host_entry(p->ret, sentence)) &&
	    !cluster_list_check(b->cluster, b->node, b->listen, sentence))
		return true;
	return parse_fail(p, "%s", sentence);
}

/* Applies the settings: the file, the environment, --set, and then CONFIG_REFUSE_ENV. */
bool parse_sources(struct parse *p, const struct broker_sources *sources)
{
	struct config *c = &p->ret->broker.config;
	char sentence[SENTENCE_MAX];

	if ((sources->file && config_read(c, sources->file, sentence)) ||
	    (p->ret->broker.is_from_env && environment_settings(c, sentence)))
		return parse_fail(p, "%s", sentence);
	for (unsigned i = 0; i < sources->set_cnt; i++) {
		const char *text = sources->sets[i];

		if (!config_set(c, text, strlen(text), sentence))
			continue;
		/* A URL may contain a password. */
		return parse_fail(p, "--set %.*s: %s",
				  (int)strcspn(text, strstr(text, "://") ? "=" : ""), text,
				  sentence);
	}
	if (p->refuse_env && config_refuse(c, p->refuse_env, strlen(p->refuse_env), sentence))
		return parse_fail(p, CONFIG_REFUSE_ENV ": %s", sentence);
	return true;
}

bool parse_url(struct parse *p, const char *url)
{
	const struct bucket_setting *s =
		bucket_setting_find(BUCKET_URL_SETTING, strlen(BUCKET_URL_SETTING));
	char message[SENTENCE_MAX];

	if (!bucket_setting_set(s, &p->ret->broker.config.bucket, url, strlen(url), message))
		return true;
	return parse_fail(p, "%s", message);
}

/* Takes the value of a variable as if it followed the option. */
static bool take_variable(struct parse *p, const struct option *o, const char *value,
			  struct broker_sources *sources)
{
	char *list = o->val == OPT_KAFKA ? p->ret->kafka_list : p->ret->advertise_list;

	optarg = (char *)value;
	if (o->has_arg == no_argument && !strcasecmp(value, "false"))
		return true;
	if (o->has_arg == no_argument && strcasecmp(value, "true") != 0)
		return parse_fail(p, "expected true or false, not '%s'", value);
	if (o->val != OPT_KAFKA && o->val != OPT_ADVERTISE)
		return take_broker_option(p, o->val, sources);
	if (snprintf(list, OPTION_LIST_MAX, "%s", value) >= OPTION_LIST_MAX)
		return parse_fail(p, "the value exceeds %d bytes", OPTION_LIST_MAX - 1);
	while ((optarg = strsep(&list, ", \t\r\n")))
		if (*optarg && !take_broker_option(p, o->val, sources))
			return false;
	return true;
}

/* Takes the options that are not on the command line from the environment. */
static bool take_variables(struct parse *p, const struct option *table,
			   struct broker_sources *sources)
{
	char name[ENVIRONMENT_NAME_MAX];
	bool is_good = true;

	/* The image presets a broker's variables, which a client-only mount must not warn about. */
	environment_warn((const struct option *[]){ broker_table, mount_table, NULL }, p->err);
	p->variable = name;
	for (const struct option *o = table; o->name && is_good; o++) {
		const char *value = environment_option(o, name);

		if (value && !(sources->given >> (o->val - OPT_HELP) & 1))
			is_good = take_variable(p, o, value, sources);
	}
	p->variable = NULL;
	return is_good;
}

static bool take_broker_options(struct parse *p, const struct option *table, int argc, char **argv,
				struct broker_sources *sources)
{
	int option;

	while ((option = getopt_long(argc, argv, ":", table, NULL)) != -1) {
		if (option == '?' || option == ':') {
			parse_fail_option(p, option, argv);
			return false;
		}
		if (!take_broker_option(p, option, sources))
			return false;
		sources->given |= 1ULL << (option - OPT_HELP);
	}
	if (optind < argc)
		return parse_fail(p, "unexpected argument '%s'", argv[optind]);
	return !p->ret->broker.is_from_env || take_variables(p, table, sources);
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

void parse_mount(struct parse *p, int argc, char **argv)
{
	struct broker_options *b = &p->ret->broker;
	struct broker_sources sources;

	if (parse_is_thin_mount(argc, argv)) {
		parse_thin_mount(p, argc, argv);
		return;
	}
	begin_broker(p, argc, &sources);
	if (take_broker_options(p, mount_table, argc, argv, &sources)) {
		const char *source = b->bucket ? b->bucket : b->bootstrap;

		if (b->bucket && !b->snapshot)
			b->snapshot = "";
		if (!b->mount || !source || !*b->mount || !*source)
			parse_fail(p,
				   "--mount DIR and either --bootstrap HOST:PORT,... or --bucket "
				   "URL are required, or --url URL for a thin mount");
		else if (b->bucket && (b->bootstrap || b->certs || b->name))
			parse_fail(p,
				   "--bucket cannot be used with --bootstrap, --certs or --name");
		else if (b->snapshot && !b->bucket)
			parse_fail(p, "--snapshot requires --bucket");
		else if (b->certs && !b->name)
			parse_fail(
				p,
				"--certs requires --name ID, the name in this mount's certificate");
		else if (parse_sources(p, &sources) && (!b->bucket || parse_url(p, b->bucket)))
			p->ret->command = COMMAND_MOUNT;
	}
	free(sources.sets);
}

void parse_broker(struct parse *p, int argc, char **argv)
{
	struct broker_options *b = &p->ret->broker;
	struct broker_sources sources;

	if (!parse_expand_directory(p, &argc, &argv))
		return;
	begin_broker(p, argc, &sources);
	if (take_broker_options(p, broker_table, argc, argv, &sources)) {
		if (!b->data)
			parse_fail(p, "--data DIR is required");
		else if ((b->mount && !*b->mount) || !*b->data)
			parse_fail(p, "--mount and --data take the name of a directory");
		else if (b->socket && !*b->socket)
			parse_fail(p, "--socket takes the name of a file");
		else if (*b->advertise && !b->kafka)
			parse_fail(p, "--advertise requires --kafka");
		else if ((b->tokens || b->tls_cert || b->tls_key) && !b->kafka && !b->http)
			parse_fail(p,
				   "--tokens, --tls-cert and --tls-key require --kafka or --http");
		else if ((b->has_users || b->client_ca || b->security) && !b->kafka && !b->http)
			parse_fail(p,
				   "--users, --security and --client-ca require --kafka or --http");
		else if ((b->is_anonymous || b->max_connections) && !b->kafka && !b->http)
			parse_fail(p,
				   "--anonymous and --max-connections require --kafka or --http");
		else if (check_cluster(p) && parse_sources(p, &sources))
			p->ret->command = COMMAND_BROKER;
	}
	free(sources.sets);
}
