/*
 * `topicfs kafka` is the broker's network edge for Kafka clients. It handles TLS, SASL and
 * compression, and relays all requests but those of a login to the broker's socket. It is a
 * separate program, so that the broker contains neither its code nor its libraries, and so that
 * connections and share sessions outlast the broker process.
 */
#include "lib/io/bundle.h"
#include "lib/net/address.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/nodes.h"
#include "programs/kafka/route.h"
#include "programs/kafka/server.h"
#include "programs/kafka/sessions.h"
#include "programs/security/secrets.h"
#include "shared/client/program.h"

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
	"  --mount DIR            a mount, through which the gateway finds the socket\n"
	"  --listen HOST:PORT     local address to listen on; port 0 picks a free port\n"
	"                         (default 127.0.0.1:9092, or a free port if 9092 is in use)\n"
	"  --advertise HOST:PORT  address to advertise to clients, if it differs from --listen\n"
	"  --listen NAME=HOST:PORT, --advertise NAME=HOST:PORT\n"
	"                         a named listener; may be repeated. Clients get the brokers'\n"
	"                         addresses for the listener that they connected to\n"
	"  --users                require a login as a user in cluster/users, with\n"
	"                         SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN\n"
	"  --client-ca FILE       also accept client certificates from these authorities\n"
	"                         (PEM); the common name is a user in cluster/users\n"
	"  --security FILE        settings for OIDC (OAUTHBEARER), for the names in client\n"
	"                         certificates, and for each listener; see\n"
	"                         docs/operations/single-sign-on.md\n"
	"  --tokens FILE          require a login; each line of FILE is `TOKEN USER`.\n"
	"                         A client logs in as USER with TOKEN as the password\n"
	"                         and then has the permissions of USER\n"
	"  --anonymous            serve every user and address without logins\n"
	"  --tls-cert FILE, --tls-key FILE\n"
	"                         require TLS, with this certificate and key (PEM)\n"
	"  --max-connections N    serve at most N connections per user (default: as many as\n"
	"                         the limit on open files allows)\n"
	"  --memory-budget BYTES  memory for requests and responses (default: a quarter of\n"
	"                         the machine or cgroup)\n"
	"  --direct               let the broker serve busy plaintext connections itself.\n"
	"                         That is faster, but they close if the broker crashes\n"
	"  --help                 show this help\n"
	"\n"
	"Without --users or --tokens, the gateway listens only on loopback, and serves only\n"
	"root and the user who runs it. Both act as that user, and with --anonymous, so does\n"
	"every client. The gateway reloads the tokens and the certificates when their files\n"
	"change, and prints its address to stderr at startup.\n"
	"\n"
	"Example:\n"
	"  topicfs kafka --mount mnt &\n"
	"  kcat -b 127.0.0.1:9092 -L\n";

static const struct program program = {
	.name = "kafka",
	.help = help,
	.option = "advertise",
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
static void name_place(struct kafka *k)
{
	const struct gateway_listener *first = k->listeners.v;
	char host[HOST_NAME_MAX + 1] = "";

	k->is_placed = listener_print_place(first, k->place, sizeof(k->place));
	if (k->is_placed)
		return;
	gethostname(host, sizeof(host) - 1);
	snprintf(k->place, sizeof(k->place), "%s:%u", host, address_port(&first->address));
}

/* The ready line comes last, and has the address of the first listener. */
static void print_ready(const struct listeners *all)
{
	char address[ADDRESS_TEXT_MAX];

	for (const struct gateway_listener *l = all->v; l < all->v + all->cnt; l++) {
		address_print(&l->address, address);
		if (*l->name)
			fprintf(stderr, "topicfs kafka: listener %s: %s\n", l->name, address);
	}
	address_print(&all->v->address, address);
	fprintf(stderr, "topicfs kafka: ready: %s\n", address);
}

struct maintenance {
	struct kafka *k;
	struct server *server;
};

static void *maintain(void *arg)
{
	const struct maintenance *m = arg;
	struct kafka *k = m->k;
	struct pollfd end = { k->quit_fd, POLLIN, 0 };

	while (!poll(&end, 1, KAFKA_TEND_MS)) {
		reporter_set_stalled(!server_ping(m->server));
		malloc_trim(0);
		nodes_tell(k, false);
		budget_report(k->budget, "kafka", k->is_denied ? NULL : &k->mount);
	}
	return NULL;
}

static int run(struct kafka *k, const struct program_options *o)
{
	char why[512];
	struct server *s = server_start(k, o, why, sizeof(why));
	struct maintenance m = { k, s };
	pthread_t maintainer;

	if (!s) {
		fprintf(stderr, "topicfs kafka: %s\n", why);
		return 1;
	}
	name_place(k);
	nodes_tell(k, false);
	reporter_subscribe(nodes_on_status, k);
	if (pthread_create(&maintainer, NULL, maintain, &m) ||
	    !reporter_start(GATEWAY_KAFKA, address_port(&k->listeners.v->address), &k->mount)) {
		fprintf(stderr, "topicfs kafka: out of memory\n");
		return 1;
	}
	print_ready(&k->listeners);
	server_accept(s);
	/* If a call on the mount hangs, the alarm kills the process. */
	alarm(STOP_S);
	pthread_join(maintainer, NULL);
	nodes_tell(k, true);
	server_stop(s);
	return 0;
}

int main(int argc, char **argv)
{
	struct program_options o;
	static struct budget budget;
	/* The reporter's thread outlives main(). */
	static struct kafka k = { .lock = PTHREAD_MUTEX_INITIALIZER };
	struct secrets *secrets;
	int status;

	bundle_init();
	if (!program_parse(&program, argc, argv, &o, NULL, &status))
		return status;
	bundle_warn();
	secrets = secrets_start(&program, &o);
	if (!secrets || !program_begin(&program, &o, &k.mount, NULL) ||
	    !secrets_connect(secrets, &k.mount))
		return 1;
	k.users = secrets_users(secrets);
	k.logins = secrets_logins(secrets);
	for (unsigned i = 0; i < o.listeners.cnt; i++)
		k.entrances[i] = secrets_entrance(secrets, o.listeners.v[i].name);
	/* Reusing the memory of large frames saves a page fault for every 4 KiB. */
	mallopt(M_MMAP_THRESHOLD, KAFKA_REUSED_BYTES);
	mallopt(M_TRIM_THRESHOLD, KAFKA_KEPT_BYTES);
	mallopt(M_ARENA_MAX, KAFKA_LOOPS_MAX + 1);
	k.umask = (uint16_t)umask(0);
	umask(k.umask);
	k.listeners = o.listeners;
	k.quit_fd = catch_signals();
	k.sessions = sessions_new();
	k.route = route_new();
	budget_init(&budget, o.memory_bytes);
	k.budget = &budget;
	k.lends = o.has_flag;
	if (k.quit_fd < 0 || !k.sessions || !k.route) {
		fprintf(stderr, "topicfs kafka: out of memory\n");
		return 1;
	}
	status = run(&k, &o);
	reporter_stop();
	sessions_free(k.sessions);
	route_free(k.route);
	budget_fini(&budget);
	secrets_stop(secrets);
	close(k.quit_fd);
	return status;
}
