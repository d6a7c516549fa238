#include "daemon/gateway_process.h"

#include "daemon/config/commands.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* The minimum time between two starts of a gateway. */
#define RESTART_MS 1000
/* A first start that fails within this time is taken for a mistake in the options. */
#define STARTUP_MS 10000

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

/* Runs in the child. Returns only on failure. */
static void exec_gateway(const struct broker_options *o, const struct gateway_process *g)
{
	const char *argv[16] = { g->name }, **arg = argv + 1;
	sigset_t none;

	/* Open files in a mount survive a restart of the broker. On a mount, only root can act as
	 * another user. */
	if (o->mount && (!o->tokens || !geteuid()))
		arg = add_option(arg, "--mount", o->mount);
	else
		arg = add_option(arg, o->socket ? "--socket" : "--data",
				 o->socket ? o->socket : o->data);
	arg = add_option(arg, "--listen", strcmp(g->address, "default") ? g->address : NULL);
	arg = add_option(arg, "--tokens", o->tokens);
	arg = add_option(arg, "--tls-cert", o->tls_cert);
	arg = add_option(arg, "--tls-key", o->tls_key);
	add_option(arg, "--advertise", strcmp(g->name, "kafka") ? NULL : o->advertise);
	sigemptyset(&none);
	if (!sigprocmask(SIG_SETMASK, &none, NULL) && !unsetenv("NOTIFY_SOCKET"))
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

bool gateway_processes_stop(struct gateway_processes *all)
{
	bool is_any_running = false;

	for (struct gateway_process *g = all->v; g < all->v + ARRAY_CNT(all->v); g++) {
		if (g->pid && !g->is_signalled)
			g->is_signalled = !kill(g->pid, SIGTERM);
		if (g->pid && waitpid(g->pid, NULL, WNOHANG) == g->pid)
			g->pid = 0;
		is_any_running = is_any_running || g->pid;
	}
	return !is_any_running;
}
