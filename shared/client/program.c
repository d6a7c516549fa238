#include "shared/client/program.h"

#include "lib/base/word_parse.h"
#include "lib/net/address.h"
#include "lib/protocol/socket.h"
#include "shared/client/endpoint.h"
#include "shared/client/local_peer.h"

#include <errno.h>
#include <getopt.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define EXIT_USAGE 2

enum {
	OPT_HELP = 256,
	OPT_MOUNT,
	OPT_SOCKET,
	OPT_DATA,
	OPT_LISTEN,
	OPT_TOKENS,
	OPT_USERS,
	OPT_CLIENT_CA,
	OPT_SECURITY,
	OPT_CERT,
	OPT_KEY,
	OPT_ANONYMOUS,
	OPT_CONNECTIONS,
	OPT_MEMORY,
	OPT_OWN,
	OPT_FLAG
};

/* The values of --listen and --advertise, for a gateway that has listeners. */
struct repeated {
	const char *listen[LISTENERS_MAX + 1], *advertise[LISTENERS_MAX + 1];
	char message[512];
};

static const char *repeat(const char **values)
{
	for (unsigned i = 0; i < LISTENERS_MAX; i++) {
		if (!values[i]) {
			values[i] = optarg;
			return NULL;
		}
	}
	return "--listen and --advertise can each be given at most 8 times";
}

static const char *take_listeners(struct repeated *all, struct program_options *o)
{
	struct listeners_error e;

	if (listeners_parse(all->listen, all->advertise, &o->listeners, &e))
		return NULL;
	snprintf(all->message, sizeof(all->message), "%s requires a valid value, not '%.300s': %s",
		 e.is_advertise ? "--advertise" : "--listen", e.value, e.why);
	return all->message;
}

static bool is_exposed(const struct program_options *o)
{
	return o->listen ? !address_is_loopback(&o->address)
			 : listeners_find_exposed(&o->listeners) != NULL;
}

/* Parses one option. Returns an error message, or NULL on success. */
static const char *take_option(const struct program *p, int option, struct program_options *o,
			       void *own)
{
	switch (option) {
	case OPT_MOUNT:
		o->mount = optarg;
		return *optarg ? NULL : "--mount requires a directory";
	case OPT_SOCKET:
		o->socket = optarg;
		return *optarg ? NULL : "--socket requires a path";
	case OPT_DATA:
		o->data = optarg;
		return *optarg ? NULL : "--data requires a directory";
	case OPT_LISTEN:
		o->listen = optarg;
		o->is_default = false;
		return !address_parse(optarg, &o->address)
			       ? NULL
			       : "--listen requires a local address and a port, such as "
				 "127.0.0.1:8080 or [::1]:8080";
	case OPT_TOKENS:
		o->tokens = optarg;
		return NULL;
	case OPT_USERS:
		o->has_users = true;
		return NULL;
	case OPT_CLIENT_CA:
		o->client_ca = optarg;
		return NULL;
	case OPT_SECURITY:
		o->security = optarg;
		return NULL;
	case OPT_CERT:
		o->tls_cert = optarg;
		return NULL;
	case OPT_KEY:
		o->tls_key = optarg;
		return NULL;
	case OPT_ANONYMOUS:
		o->is_anonymous = true;
		return NULL;
	case OPT_CONNECTIONS:
		return endpoint_parse_connections(optarg, &o->connections_max);
	case OPT_MEMORY:
		return !word_parse_uint(word_of(optarg), INT64_MAX, &o->memory_bytes)
			       ? NULL
			       : "--memory-budget requires a number of bytes";
	case OPT_OWN:
		return p->take(optarg, own);
	case OPT_FLAG:
		o->has_flag = true;
		return NULL;
	case ':':
		return "option requires a value";
	default:
		return "unknown option";
	}
}

static const char *check(const struct program_options *o, int left)
{
	if (left)
		return "unexpected argument; only options are accepted";
	if (!o->mount && !o->socket && !o->data)
		return "--data DIR, --socket PATH or --mount DIR is required";
	if (o->mount ? o->socket || o->data : o->socket && o->data)
		return "only one of --data, --socket and --mount can be used";
	if (!o->tls_cert != !o->tls_key)
		return "--tls-cert and --tls-key must be used together";
	if (o->tokens && o->is_anonymous)
		return "only one of --tokens and --anonymous can be used";
	if (o->has_users && o->is_anonymous)
		return "only one of --users and --anonymous can be used";
	if (o->client_ca && (!o->has_users || !o->tls_cert))
		return "--client-ca requires --users and --tls-cert";
	if (o->security && !o->has_users)
		return "--security requires --users";
	if (!o->tokens && !o->has_users && !o->is_anonymous && is_exposed(o))
		return "a non-loopback address requires --tokens or --users, or --anonymous to "
		       "give "
		       "every client the permissions of the user who runs the gateway";
	return NULL;
}

bool program_parse(const struct program *p, int argc, char **argv, struct program_options *ret,
		   void *ret_own, int *ret_status)
{
	const struct option table[] = {
		{ "help", no_argument, NULL, OPT_HELP },
		{ "mount", required_argument, NULL, OPT_MOUNT },
		{ "socket", required_argument, NULL, OPT_SOCKET },
		{ "data", required_argument, NULL, OPT_DATA },
		{ "listen", required_argument, NULL, OPT_LISTEN },
		{ "tokens", required_argument, NULL, OPT_TOKENS },
		{ "users", no_argument, NULL, OPT_USERS },
		{ "client-ca", required_argument, NULL, OPT_CLIENT_CA },
		{ "security", required_argument, NULL, OPT_SECURITY },
		{ "tls-cert", required_argument, NULL, OPT_CERT },
		{ "tls-key", required_argument, NULL, OPT_KEY },
		{ "anonymous", no_argument, NULL, OPT_ANONYMOUS },
		{ "max-connections", required_argument, NULL, OPT_CONNECTIONS },
		{ "memory-budget", required_argument, NULL, OPT_MEMORY },
		{ p->option, required_argument, NULL, OPT_OWN },
		{ p->flag, no_argument, NULL, OPT_FLAG },
		{ NULL, 0, NULL, 0 },
	};
	const char *fault = NULL, *word = "";
	struct repeated repeated = { 0 };
	int option;

	*ret = (struct program_options){ .listen = p->listen, .is_default = true };
	*ret_status = EXIT_USAGE;
	if (p->listen && address_parse(p->listen, &ret->address))
		return false;
	opterr = 0;
	while (!fault && (option = getopt_long(argc, argv, ":", table, NULL)) != -1) {
		if (option == OPT_HELP) {
			fputs(p->help, stdout);
			*ret_status = 0;
			return false;
		}
		word = option == '?' || option == ':' ? argv[optind - 1] : "";
		if (!p->listen && (option == OPT_LISTEN || option == OPT_OWN))
			fault = repeat(option == OPT_LISTEN ? repeated.listen : repeated.advertise);
		else
			fault = take_option(p, option, ret, ret_own);
	}
	if (!fault && !p->listen)
		fault = take_listeners(&repeated, ret);
	if (!fault)
		fault = check(ret, argc - optind);
	if (!fault)
		return true;
	fprintf(stderr, "topicfs %s: %s%s%s\nTry 'topicfs %s --help'.\n", p->name, word,
		*word ? ": " : "", fault, p->name);
	return false;
}

static bool init_mount(const struct program_options *o, struct mount *ret)
{
	char path[PATH_MAX];

	if (o->mount)
		return mount_init(ret, o->mount);
	/* A truncated path is too long for mount_init_socket() as well. */
	if (o->data)
		snprintf(path, sizeof(path), "%s/" SOCKET_NAME, o->data);
	return mount_init_socket(ret, o->data ? path : o->socket);
}

static bool open_listeners(const struct program *p, struct listeners *all)
{
	const struct gateway_listener *failed = listeners_open(all);

	if (failed)
		fprintf(stderr, "topicfs %s: --listen %s: %s\n", p->name, failed->value,
			strerror(-failed->fd));
	return !failed;
}

static bool restrict_peers(const struct program *p, const struct program_options *o, int listen_fd)
{
	int r = o->tokens || o->has_users || o->is_anonymous ? 0 : local_peer_restrict(listen_fd);

	if (r)
		fprintf(stderr,
			"topicfs %s: the kernel cannot report the user of a connection (sock_diag: "
			"%s); use --users, --tokens or --anonymous\n",
			p->name, strerror(-r));
	return !r;
}

bool program_begin(const struct program *p, struct program_options *o, struct mount *ret_mount,
		   int *ret_fd)
{
	struct rlimit files;

	if (!init_mount(o, ret_mount)) {
		fprintf(stderr, "topicfs %s: %s: %s\n", p->name,
			o->mount  ? "--mount"
			: o->data ? "--data"
				  : "--socket",
			strerror(errno));
		return false;
	}
	/* Each connection may keep several files of the mount open. */
	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	/* A thousand mostly idle threads do not need a malloc arena each. */
	mallopt(M_ARENA_MAX, 4);
	if (!p->listen)
		return open_listeners(p, &o->listeners) && restrict_peers(p, o, o->listeners.v->fd);
	*ret_fd = endpoint_listen(&o->address, o->is_default);
	if (*ret_fd < 0)
		fprintf(stderr, "topicfs %s: --listen %s: %s\n", p->name, o->listen,
			strerror(-*ret_fd));
	return *ret_fd >= 0 && restrict_peers(p, o, *ret_fd);
}
