#include "daemon/process/signals.h"

#include "daemon/process/supervisor.h"

#include <errno.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* Nothing is served yet, and recovery can be interrupted at any point. */
static void on_early_signal(int number)
{
	static const char text[] = "INFO broker: ended by a signal before it was ready\n";

	_exit(write(STDERR_FILENO, text, sizeof(text) - 1) < 0);
}

static void signal_set(sigset_t *ret)
{
	struct sigaction hup;

	sigemptyset(ret);
	sigaddset(ret, SIGINT);
	sigaddset(ret, SIGTERM);
	/* A closed terminal stops the broker, except under nohup. */
	if (!sigaction(SIGHUP, NULL, &hup) && hup.sa_handler != SIG_IGN)
		sigaddset(ret, SIGHUP);
}

int catch_early_signals(bool supervised)
{
	struct sigaction early = { .sa_handler = on_early_signal },
			 ignored = { .sa_handler = SIG_IGN };
	sigset_t set;
	int r = sigaction(SIGPIPE, &ignored, NULL);

	signal_set(&set);
	for (int number = 1; !r && number < NSIG; number++)
		if (sigismember(&set, number) == 1)
			r = sigaction(number, &early, NULL);
	/* The supervisor has blocked them until here. */
	if (!r && supervised)
		r = sigprocmask(SIG_UNBLOCK, &set, NULL);
	return r ? -errno : 0;
}

int take_signals(void)
{
	sigset_t set;

	signal_set(&set);
	sigaddset(&set, SIGNAL_FLUSH);
	if (sigprocmask(SIG_BLOCK, &set, NULL))
		return -errno;
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}
