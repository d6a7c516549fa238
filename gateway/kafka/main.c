/*
 * `topicfs kafka` is the broker's network edge for Kafka clients. It handles TLS, SASL and
 * compression, relays the data path to the broker's socket, and serves groups and administration
 * with file operations. It is a separate program, so that the broker contains neither
 * its code nor its libraries.
 */
#include "gateway/client/address.h"
#include "gateway/client/endpoint.h"
#include "gateway/client/program.h"
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/subscriber.h"
#include "gateway/kafka/limits.h"
#include "gateway/kafka/nodes.h"
#include "gateway/kafka/route.h"
#include "gateway/kafka/server.h"
#include "gateway/secrets/secrets.h"

#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

/* How long shutdown waits for in-flight calls on the mount. */
#define STOP_S 8

static const char help[] =
	"Usage: topicfs kafka --data DIR | --socket PATH | --mount DIR [OPTION]...\n"
	"Serve a broker to Kafka clients and tools.\n"
	"\n"
	"  --data DIR             the data directory of the broker to serve\n"
	"  --socket PATH          the socket of the broker to serve\n"
	"  --mount DIR            a mount of the broker or cluster to serve\n"
	"  --listen HOST:PORT     local address to listen on; port 0 picks a free port\n"
	"                         (default 127.0.0.1:9092, or a free port if 9092 is in use)\n"
	"  --advertise HOST:PORT  address to advertise to clients, if it differs from --listen\n"
	"  --tokens FILE          require SASL/PLAIN; each line of FILE is `TOKEN USER`.\n"
	"                         A client logs in as USER with TOKEN as the password\n"
	"                         and then has the permissions of USER\n"
	"  --anonymous            allow a non-loopback address without --tokens\n"
	"  --tls-cert FILE, --tls-key FILE\n"
	"                         require TLS, with this certificate and key (PEM)\n"
	"  --max-connections N    serve at most N connections (default: as many as the\n"
	"                         limit on open files allows)\n"
	"  --direct               let the broker serve busy plaintext connections itself.\n"
	"                         That is faster, but they close if the broker crashes\n"
	"  --help                 show this help\n"
	"\n"
	"Without --tokens, every client has the permissions of the user who runs the\n"
	"gateway. It reloads the tokens and the certificate when their files change, and\n"
	"prints its address to stderr at startup.\n"
	"\n"
	"Example:\n"
	"  topicfs kafka --mount mnt &\n"
	"  kcat -b 127.0.0.1:9092 -L\n";

static const char *take_advertised(const char *value, void *ret)
{
	return endpoint_parse_advertised(value, ret) ? NULL : "--advertise requires HOST:PORT";
}

static const struct program program = {
	.name = "kafka",
	.help = help,
	.listen = "127.0.0.1:9092",
	.option = "advertise",
	.take = take_advertised,
	.flag = "direct",
};

/* Returns a descriptor that becomes readable on SIGTERM or SIGINT. */
static int catch_signals(void)
{
	sigset_t ends;

	sigaction(SIGPIPE, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL);
	sigemptyset(&ends);
	sigaddset(&ends, SIGTERM);
	sigaddset(&ends, SIGINT);
	sigprocmask(SIG_BLOCK, &ends, NULL);
	return signalfd(-1, &ends, SFD_CLOEXEC);
}

/* Sets the address that identifies this gateway to other gateways. A wildcard address cannot be
 * advertised to clients, but the host name still works as an identifier. */
static void name_place(struct kafka *k, const struct program_options *o)
{
	char text[ADDRESS_TEXT_LEN], host[HOST_NAME_MAX + 1] = "";

	k->is_placed = true;
	address_print(&o->address, text);
	if (*k->host) {
		snprintf(k->place, sizeof(k->place), "%s:%d", k->host, k->port);
	} else if (!address_is_any(&o->address)) {
		snprintf(k->place, sizeof(k->place), "%s", text);
	} else {
		k->is_placed = false;
		gethostname(host, sizeof(host) - 1);
		snprintf(k->place, sizeof(k->place), "%s:%d", host, k->port);
	}
}

static void *maintain(void *arg)
{
	struct kafka *k = arg;
	struct pollfd end = { k->quit_fd, POLLIN, 0 };

	for (unsigned round = 1; !poll(&end, 1, KAFKA_TEND_MS); round++) {
		if (round % (KAFKA_TRIM_MS / KAFKA_TEND_MS) == 0)
			malloc_trim(0);
		nodes_tell(k, false);
		claims_tend(k);
		subscribers_tend(k);
	}
	return NULL;
}

static int run(struct kafka *k, const struct program_options *o, int fd)
{
	char why[512], address[ADDRESS_TEXT_LEN];
	struct server *s = server_start(k, o, fd, why, sizeof(why));
	pthread_t maintainer;

	if (!s) {
		fprintf(stderr, "topicfs kafka: %s\n", why);
		return 1;
	}
	name_place(k, o);
	nodes_tell(k, false);
	if (pthread_create(&maintainer, NULL, maintain, k)) {
		fprintf(stderr, "topicfs kafka: out of memory\n");
		return 1;
	}
	address_print(&o->address, address);
	fprintf(stderr, "topicfs kafka: ready: %s\n", address);
	server_accept(s);
	/* Wake all waiting requests. If a call on the mount hangs, the alarm kills the process. */
	alarm(STOP_S);
	groups_end(k->groups);
	pthread_join(maintainer, NULL);
	nodes_tell(k, true);
	server_stop(s);
	return 0;
}

int main(int argc, char **argv)
{
	struct advertised to = { 0 };
	struct program_options o;
	struct kafka k = { 0 };
	struct secrets *secrets;
	int status, fd;

	if (!program_parse(&program, argc, argv, &o, &to, &status))
		return status;
	secrets = secrets_start(&program, &o);
	if (!secrets || !program_begin(&program, &o, &k.mount, &fd))
		return 1;
	k.users = secrets_users(secrets);
	/* Reusing the memory of large frames saves a page fault for every 4 KiB. */
	mallopt(M_MMAP_THRESHOLD, KAFKA_REUSED_BYTES);
	mallopt(M_TRIM_THRESHOLD, KAFKA_KEPT_BYTES);
	mallopt(M_ARENA_MAX, KAFKA_LOOPS_MAX + 1);
	k.umask = (uint16_t)umask(0);
	umask(k.umask);
	k.host = to.host;
	k.port = *to.host ? to.port : (int32_t)address_port(&o.address);
	k.quit_fd = catch_signals();
	k.groups = groups_new();
	k.subscribers = subscribers_new();
	k.route = route_new();
	k.lends = o.has_flag && !o.tls_cert;
	if (k.quit_fd < 0 || !k.groups || !k.subscribers || !k.route) {
		fprintf(stderr, "topicfs kafka: out of memory\n");
		return 1;
	}
	status = run(&k, &o, fd);
	groups_free(k.groups);
	subscribers_free(k.subscribers);
	route_free(k.route);
	secrets_stop(secrets);
	close(k.quit_fd);
	return status;
}
