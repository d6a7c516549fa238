/*
 * `topicfs http` serves a broker's files over HTTP, from a mount or the socket. It is a separate
 * program, started by the `topicfs` command, so that the broker contains neither its code nor its
 * libraries.
 */
#include "lib/base/duration.h"
#include "lib/io/bundle.h"
#include "lib/net/address.h"
#include "programs/http/consume/broadcast.h"
#include "programs/http/groups/member.h"
#include "programs/http/publish/append.h"
#include "programs/http/server/server.h"
#include "programs/security/secrets.h"
#include "shared/client/liveness.h"
#include "shared/client/program.h"
#include "shared/client/reporter.h"

#include <malloc.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* How long shutdown waits for in-flight calls on the mount. */
#define STOP_S 8
#define IDLE_MAX_S 86400

static const char help[] =
	"Usage: topicfs http (--data DIR | --socket PATH | --mount DIR) [OPTION]...\n"
	"Serve the HTTP API, the web console and the metrics of a broker.\n"
	"\n"
	"  --data DIR            the broker's data directory; connects to DIR/socket\n"
	"  --socket PATH         the broker's socket, if the broker was given --socket\n"
	"  --mount DIR           a mount, through which the gateway finds the socket\n"
	"  --listen HOST:PORT    local address to listen on; port 0 picks a free port\n"
	"                        (default 127.0.0.1:8080, or a free port if 8080 is in use)\n"
	"  --users               require a login as a user in cluster/users, with a\n"
	"                        password (Basic) or a token (Basic or Bearer)\n"
	"  --client-ca FILE      also accept client certificates from these authorities\n"
	"                        (PEM); the common name is a user in cluster/users\n"
	"  --security FILE       settings for OIDC and for the names in client\n"
	"                        certificates; see docs/operations/single-sign-on.md\n"
	"  --tokens FILE         require bearer tokens; each line of FILE is `TOKEN USER`,\n"
	"                        and a request with TOKEN has the permissions of USER\n"
	"  --anonymous           serve every user and address without logins\n"
	"  --tls-cert FILE, --tls-key FILE\n"
	"                        serve HTTPS with this certificate and key (PEM)\n"
	"  --max-connections N   serve at most N connections per user (default 1000)\n"
	"  --idle-timeout S      close connections that are idle this long, as in 90 or 5m "
	"(default 60s)\n"
	"  --memory-budget BYTES memory for responses (default: a quarter of the machine\n"
	"                        or cgroup)\n"
	"  --help                show this help\n"
	"\n"
	"Without --users or --tokens, the gateway listens only on loopback, and serves only\n"
	"root and the user who runs it. Both act as that user, and with --anonymous, so does\n"
	"every client. The gateway reloads the tokens and the certificates when their files\n"
	"change, and prints its address to stderr at startup.\n"
	"See docs/reference/http-api.md for the API.\n"
	"\n"
	"Example:\n"
	"  topicfs http --data data &\n"
	"  curl http://127.0.0.1:8080/api/v1/topics\n";

static const char *take_idle_timeout(const char *value, void *ret)
{
	uint32_t *timeout_ms = ret;
	int64_t ms;

	if (duration_parse_in(value, strlen(value), 1000, &ms) || ms < 1000 ||
	    ms > IDLE_MAX_S * 1000LL)
		return "--idle-timeout must be between 1 and 86400 seconds, such as 90 or 5m";
	*timeout_ms = (uint32_t)ms;
	return NULL;
}

static const struct program program = {
	.name = "http",
	.help = help,
	.listen = "127.0.0.1:8080",
	.option = "idle-timeout",
	.take = take_idle_timeout,
};

/* Runs the periodic tasks once per second until a termination signal arrives. */
static void serve(struct server *s, struct http *http, const sigset_t *ends)
{
	const struct timespec second = { .tv_sec = 1 };

	while (sigtimedwait(ends, NULL, &second) < 0) {
		server_tick(s);
		members_tick(http->members);
		budget_report(http->budget, "http", &http->mount);
	}
}

static int run(struct http *http, const struct program_options *o, uint32_t idle_timeout_ms, int fd,
	       const sigset_t *ends)
{
	char why[512], address[ADDRESS_TEXT_MAX];
	struct server *s = server_start(http, o, idle_timeout_ms, fd, why, sizeof(why));
	uint64_t one = 1;

	if (!s) {
		fprintf(stderr, "topicfs http: %s\n", why);
		return 1;
	}
	address_print(&o->address, address);
	fprintf(stderr, "topicfs http: ready: http%s://%s/\n", o->tls_cert ? "s" : "", address);
	serve(s, http, ends);
	/* Wake all waiting requests. If a call on the mount hangs, the alarm kills the process. */
	alarm(STOP_S);
	http->is_stopping = true;
	if (write(http->quit_fd, &one, sizeof(one)) != sizeof(one))
		return 1;
	server_stop(s);
	return 0;
}

int main(int argc, char **argv)
{
	uint32_t idle_timeout_ms = 60000;
	struct program_options o;
	/* The threads of the reporter and of a liveness check can outlive main(). */
	static struct http http;
	static struct broadcasts broadcasts;
	static struct budget budget;
	struct secrets *secrets;
	sigset_t ends;
	int status, fd;

	bundle_init();
	if (!program_parse(&program, argc, argv, &o, &idle_timeout_ms, &status))
		return status;
	bundle_warn();
	secrets = secrets_start(&program, &o);
	if (!secrets || !program_begin(&program, &o, &http.mount, &fd) ||
	    !secrets_connect(secrets, &http.mount))
		return 1;
	http.users = secrets_users(secrets);
	http.logins = secrets_logins(secrets);
	http.entrance = secrets_entrance(secrets, "");
	http.provider = secrets_provider(secrets);
	budget_init(&budget, o.memory_bytes);
	http.budget = &budget;
	http.is_anonymous = o.is_anonymous;
	/* Threads inherit the signal mask. */
	sigemptyset(&ends);
	sigaddset(&ends, SIGTERM);
	sigaddset(&ends, SIGINT);
	sigprocmask(SIG_BLOCK, &ends, NULL);
	/* Return the memory of large bodies and responses to the system. */
	mallopt(M_MMAP_THRESHOLD, 512 * 1024);
	http.quit_fd = eventfd(0, EFD_CLOEXEC);
	http.appenders = appenders_new(&http.mount, http.users ? users_own(http.users) : NULL);
	broadcasts_init(&broadcasts);
	http.broadcasts = &broadcasts;
	http.members = members_new(&http.mount);
	http.liveness = liveness_new(&http.mount);
	if (http.quit_fd < 0 || !http.appenders || !http.members || !http.liveness ||
	    !reporter_start(GATEWAY_HTTP, address_port(&o.address), &http.mount)) {
		fprintf(stderr, "topicfs http: out of memory\n");
		return 1;
	}
	status = run(&http, &o, idle_timeout_ms, fd, &ends);
	reporter_stop();
	members_free(http.members);
	appenders_free(http.appenders);
	secrets_stop(secrets);
	budget_fini(&budget);
	close(http.quit_fd);
	return status;
}
