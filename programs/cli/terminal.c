#include "programs/cli/terminal.h"

#include "lib/base/assert.h"
#include "lib/base/clock.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* A background job would be stopped for this, and in a pipeline a pager may need the keys. */
static bool may_read_keys(void)
{
	return isatty(STDOUT_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

static void take_keys(struct terminal *t)
{
	struct termios mode;

	if (t->reads_keys || !may_read_keys() || tcgetattr(STDIN_FILENO, &t->saved))
		return;
	mode = t->saved;
	mode.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	mode.c_cc[VMIN] = 1;
	mode.c_cc[VTIME] = 0;
	t->reads_keys = !tcsetattr(STDIN_FILENO, TCSANOW, &mode);
}

void terminal_close(struct terminal *t)
{
	if (t->reads_keys && may_read_keys())
		tcsetattr(STDIN_FILENO, TCSANOW, &t->saved);
	t->reads_keys = false;
}

bool terminal_open(struct terminal *t)
{
	static const int signals[] = { SIGINT, SIGTERM, SIGTSTP, SIGCONT };
	sigset_t set;

	*t = (struct terminal){ .signal_fd = -1 };
	sigemptyset(&set);
	for (unsigned i = 0; i < ARRAY_CNT(signals); i++)
		sigaddset(&set, signals[i]);
	if (sigaction(SIGPIPE, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL) ||
	    pthread_sigmask(SIG_BLOCK, &set, NULL))
		return false;
	t->signal_fd = signalfd(-1, &set, SFD_CLOEXEC);
	if (t->signal_fd >= 0)
		take_keys(t);
	return t->signal_fd >= 0;
}

/* These two return whether the program must exit. */
static bool on_signal(struct terminal *t)
{
	struct signalfd_siginfo info;

	if (read(t->signal_fd, &info, sizeof(info)) != sizeof(info) || info.ssi_signo == SIGINT ||
	    info.ssi_signo == SIGTERM)
		return true;
	/* The shell gets its own mode back during a suspension. */
	terminal_close(t);
	if (info.ssi_signo == SIGTSTP)
		return raise(SIGSTOP);
	take_keys(t);
	return false;
}

static bool on_key(void)
{
	char key;

	return read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == 'Q';
}

int terminal_wait(struct terminal *t, int fd, int64_t timeout_ms)
{
	int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) + timeout_ms;

	for (;;) {
		struct pollfd p[] = { { t->signal_fd, POLLIN, 0 },
				      { t->reads_keys ? STDIN_FILENO : -1, POLLIN, 0 },
				      { fd, POLLIN, 0 } };

		if (poll(p, ARRAY_CNT(p), (int)MAX(0, end_ms - clock_read_ms(CLOCK_MONOTONIC))) <
			    0 &&
		    errno != EINTR)
			return -errno;
		if (p[0].revents ? on_signal(t) : p[1].revents && on_key())
			return -EINTR;
		if (p[2].revents)
			return 1;
		if (!p[0].revents && clock_read_ms(CLOCK_MONOTONIC) >= end_ms)
			return 0;
	}
}
