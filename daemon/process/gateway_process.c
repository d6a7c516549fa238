#include "daemon/process/gateway_process.h"

#include "daemon/config/commands.h"
#include "shared/client/listeners.h"
#include "shared/client/secret_file.h"
#include "shared/client/user.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* The minimum time between two starts of a gateway. */
#define RESTART_MS 1000
/* A first start that fails within this time is taken for a mistake in the options. */
#define STARTUP_MS 10000

/* ---- Checking the options ---- */

static bool reject(const char *option, const char *value, const char *why)
{
	fprintf(stderr, "topicfs broker: %s %s%s%s\nTry 'topicfs broker --help'.\n", option, value,
		*value ? ": " : "", why);
	return false;
}

static bool reject_exposed(const struct broker_options *o, const char *option, const char *value)
{
	if (!o->is_from_env)
		return reject(option, value,
			      "a non-loopback address requires --tokens, --users or --anonymous");
	return reject(option, value,
		      "a non-loopback address requires authentication. Set TOPICFS_USERS=true, set "
		      "TOPICFS_TOKENS to the path of a token file, or set "
		      "TOPICFS_ANONYMOUS=true to give every client full access");
}

static bool check_address(const struct broker_options *o, const char *option, const char *value)
{
	struct address address;

	if (!value || !strcmp(value, "default"))
		return true;
	if (address_parse(value, &address))
		return reject(option, value,
			      "expected 'default', or a local IP address and a port as HOST:PORT");
	return o->tokens || o->has_users || o->is_anonymous || address_is_loopback(&address) ||
	       reject_exposed(o, option, value);
}

static_assert(OPTION_REPEATS_MAX <= LISTENERS_MAX, "every value of --kafka may be a listener");

/* Converts --kafka to the gateway's --listen. Only a lone 'default' may use another port. */
static void get_listen_values(const struct broker_options *o, const char *ret[LISTENERS_MAX + 1])
{
	unsigned cnt = 0;

	for (const char *const *value = o->listeners; *value; value++) {
		if (strcmp(*value, "default") != 0)
			ret[cnt++] = *value;
		else if (o->listeners[1])
			ret[cnt++] = LISTENERS_DEFAULT;
	}
	ret[cnt] = NULL;
}

static bool check_listeners(const struct broker_options *o)
{
	const char *values[LISTENERS_MAX + 1];
	const struct gateway_listener *exposed;
	struct listeners_error e;
	struct listeners all;

	get_listen_values(o, values);
	if (!listeners_parse(values, o->advertise, &all, &e))
		return reject(e.is_advertise ? "--advertise" : "--kafka", e.value, e.why);
	exposed = listeners_find_exposed(&all);
	return !exposed || o->tokens || o->has_users || o->is_anonymous ||
	       reject_exposed(o, "--kafka", exposed->value);
}

/* Reading a pipe would leave nothing for the gateway. */
static bool is_pipe(const char *path)
{
	struct stat st;

	return !stat(path, &st) && S_ISFIFO(st.st_mode);
}

static bool check_tokens(const char *path, bool may_be_empty)
{
	struct buf text = { 0 };
	char why[256] = "out of memory";
	struct users *users;
	bool is_good;
	int r;

	if (!path || is_pipe(path))
		return true;
	users = users_new();
	r = secret_file_read(path, &text);
	is_good = !r && users && users_set(users, &text, may_be_empty, why, sizeof(why));
	users_free(users);
	buf_fini(&text);
	return is_good || reject("--tokens", path, r ? strerror(-r) : why);
}

/* Looks for a PEM block with this label. Only the gateway decodes the block. */
static bool check_pem(const char *option, const char *path, const char *label, const char *why)
{
	bool is_found = false;
	char line[256];
	FILE *f;

	if (!path || is_pipe(path))
		return true;
	f = fopen(path, "re");
	if (!f)
		return reject(option, path, strerror(errno));
	while (!is_found && fgets(line, sizeof(line), f))
		is_found = strstr(line, "-----BEGIN ") && strstr(line, label);
	fclose(f);
	return is_found || reject(option, path, why);
}

bool gateway_processes_check(const struct broker_options *o)
{
	unsigned cnt;

	if (o->max_connections && endpoint_parse_connections(o->max_connections, &cnt))
		return reject("--max-connections", o->max_connections, "expected 1 to 1000000");
	if (o->tokens && o->is_anonymous)
		return reject("--tokens", "", "and --anonymous cannot be used together");
	if (o->has_users && o->is_anonymous)
		return reject("--users", "", "and --anonymous cannot be used together");
	if (o->client_ca && (!o->has_users || !o->tls_cert))
		return reject("--client-ca", "", "requires --users and --tls-cert");
	if (o->security && (!o->has_users || access(o->security, R_OK)))
		return reject("--security", o->security,
			      o->has_users ? strerror(errno) : "requires --users");
	if (!o->tls_cert != !o->tls_key)
		return reject("--tls-cert", "", "and --tls-key must be used together");
	return check_listeners(o) && check_address(o, "--http", o->http) &&
	       check_tokens(o->tokens, o->has_users) &&
	       check_pem("--client-ca", o->client_ca, "CERTIFICATE",
			 "expected a PEM certificate") &&
	       check_pem("--tls-cert", o->tls_cert, "CERTIFICATE", "expected a PEM certificate") &&
	       check_pem("--tls-key", o->tls_key, "PRIVATE KEY", "expected a PEM private key");
}

/* ---- Running ---- */

void gateway_processes_init(struct gateway_processes *all, const struct broker_options *o)
{
	*all = (struct gateway_processes){ .options = o,
					   .v = { { .name = "kafka", .address = o->kafka },
						  { .name = "http", .address = o->http } } };
}

static const char **add_option(const char **arg, const char *name, const char *value)
{
	if (!value)
		return arg;
	arg[0] = name;
	arg[1] = value;
	return arg + 2;
}

/* A gateway with TLS and logins on the broker's own address follows the broker to the wildcard
 * address; see listen_behind_nat(). The result may borrow `room`. */
static const char *local_address(const struct broker_options *o, const char *value,
				 char room[ADDRESS_TEXT_MAX])
{
	struct address a, any, own;

	if (!o->tls_cert || !(o->tokens || o->has_users) || address_parse(value, &a) ||
	    address_parse(o->listen, &own))
		return value;
	own.v4.sin_port = a.v4.sin_port;
	if (!address_is_equal(&a, &own) || !address_is_public(&a) || address_is_local(&a))
		return value;
	any = address_wildcard(&a);
	address_print(&any, room);
	return room;
}

/* Lets the HTTP gateway check a renewed certificate for the same name as the Kafka gateway. */
static int pass_advertised(const struct broker_options *o)
{
	for (const char *const *value = o->advertise; *value; value++)
		if (!strchr(*value, '='))
			return setenv(LISTENERS_ADVERTISED_ENV, *value, 1);
	return 0;
}

static const char **add_listeners(const char **arg, const struct broker_options *o,
				  char room[ADDRESS_TEXT_MAX])
{
	const char *values[LISTENERS_MAX + 1];

	get_listen_values(o, values);
	if (*values && *o->advertise)
		*values = local_address(o, *values, room);
	for (const char *const *value = values; *value; value++)
		arg = add_option(arg, "--listen", *value);
	for (const char *const *value = o->advertise; *value; value++)
		arg = add_option(arg, "--advertise", *value);
	return arg;
}

/* Runs in the child. Returns only on failure. */
static void exec_gateway(const struct broker_options *o, const struct gateway_process *g)
{
	const char *argv[28 + 4 * LISTENERS_MAX] = { g->name }, **arg = argv + 1;
	char budget[24], room[ADDRESS_TEXT_MAX];
	sigset_t none;

	/* A mount has the tunnel even if the broker could not create its socket. */
	if (o->mount)
		arg = add_option(arg, "--mount", o->mount);
	else
		arg = add_option(arg, o->socket ? "--socket" : "--data",
				 o->socket ? o->socket : o->data);
	arg = add_option(arg, "--tokens", o->tokens);
	arg = add_option(arg, "--tls-cert", o->tls_cert);
	arg = add_option(arg, "--tls-key", o->tls_key);
	arg = add_option(arg, "--max-connections", o->max_connections);
	arg = add_option(arg, "--client-ca", o->client_ca);
	arg = add_option(arg, "--security", o->security);
	/* As with the defaults, a gateway gets half as much as the broker. */
	snprintf(budget, sizeof(budget), "%" PRId64, o->config.memory_bytes / 2);
	arg = add_option(arg, "--memory-budget", o->config.memory_bytes ? budget : NULL);
	if (o->has_users)
		*arg++ = "--users";
	if (o->is_anonymous)
		*arg++ = "--anonymous";
	if (!strcmp(g->name, "kafka"))
		*add_listeners(arg, o, room) = "--direct";
	else if (strcmp(g->address, "default") != 0)
		add_option(arg, "--listen", local_address(o, g->address, room));
	sigemptyset(&none);
	if (!sigprocmask(SIG_SETMASK, &none, NULL) && !unsetenv("NOTIFY_SOCKET") &&
	    !pass_advertised(o))
		cmd_beside((char **)argv);
}

static void start(const struct broker_options *o, struct gateway_process *g, int64_t mono_ms)
{
	pid_t parent = getpid(), pid = fork();

	if (!pid) {
		if (!prctl(PR_SET_PDEATHSIG, SIGTERM) && getppid() == parent)
			exec_gateway(o, g);
		_exit(EXIT_FAILURE);
	}
	if (pid < 0)
		LOG_AT(LOG_WARN, g->name, -errno, "cannot start the gateway");
	g->pid = MAX(pid, 0);
	g->start_cnt++;
	g->started_ms = mono_ms;
}

static void collect(struct gateway_processes *all, struct gateway_process *g, int64_t mono_ms)
{
	int status;

	if (!g->pid || waitpid(g->pid, &status, WNOHANG) != g->pid)
		return;
	g->pid = 0;
	if (g->start_cnt == 1 && mono_ms - g->started_ms < STARTUP_MS && WIFEXITED(status) &&
	    WEXITSTATUS(status)) {
		LOG_AT(LOG_ERROR, g->name, 0, "the gateway cannot start; stopping the broker");
		all->has_failed = true;
		return;
	}
	LOG_AT(LOG_WARN, g->name, 0, "the gateway %s %d; restarting it",
	       WIFSIGNALED(status) ? "was killed by signal" : "exited with status",
	       WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

int gateway_processes_run(struct gateway_processes *all, int64_t mono_ms)
{
	int wait_ms = -1;

	for (struct gateway_process *g = all->v; g < all->v + ARRAY_CNT(all->v); g++) {
		collect(all, g, mono_ms);
		if (!g->address || g->pid || all->has_failed)
			continue;
		if (!g->start_cnt || mono_ms - g->started_ms >= RESTART_MS)
			start(all->options, g, mono_ms);
		if (!g->pid)
			wait_ms = RESTART_MS / 10;
	}
	return wait_ms;
}

bool gateway_processes_has(const struct gateway_processes *all, pid_t pid)
{
	for (const struct gateway_process *g = all->v; g < all->v + ARRAY_CNT(all->v); g++)
		if (g->pid == pid)
			return true;
	return false;
}

bool gateway_processes_stop(struct gateway_processes *all, int64_t mono_ms)
{
	bool is_any_running = false;

	for (struct gateway_process *g = all->v; g < all->v + ARRAY_CNT(all->v); g++) {
		if (g->pid && !g->signaled_ms && !kill(g->pid, SIGTERM))
			g->signaled_ms = mono_ms;
		if (g->pid && waitpid(g->pid, NULL, WNOHANG) == g->pid)
			g->pid = 0;
		is_any_running = is_any_running || g->pid;
	}
	return !is_any_running;
}

void gateway_processes_kill(struct gateway_processes *all, int64_t before_ms)
{
	for (struct gateway_process *g = all->v; g < all->v + ARRAY_CNT(all->v); g++) {
		if (!g->pid || !g->signaled_ms || g->signaled_ms >= before_ms)
			continue;
		LOG_AT(LOG_ERROR, g->name, 0,
		       "the gateway has not exited after SIGTERM; killing it");
		if (!kill(g->pid, SIGKILL))
			g->signaled_ms = INT64_MAX;
	}
}
