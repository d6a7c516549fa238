/* Each line of the file has the time of an abort in seconds, a space, and an object's path. */
#include "daemon/core/quarantine.h"

#include "lib/base/limits.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Two aborts count as repeated if they are at most this far apart. */
#define WINDOW_S 600
/* Only the newest lines count. */
#define LINES_MAX 256U
#define PATH_LEN (sizeof(OF_TRANSACTIONS) + TOPIC_DIR_MAX)
#define TIME_DIGITS 12
#define FILE_FORMAT "%s/aborts"

static const int fatal_signals[] = { SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL };

struct line {
	long long time_s;
	char path[PATH_LEN];
};

static struct {
	char file[PATH_MAX];
	struct sigaction previous[ARRAY_CNT(fatal_signals)];
	struct line lines[LINES_MAX];
	const char *paths[LINES_MAX];
	size_t line_cnt, path_cnt;
	char stack[64 * KIB]; /* for the handler, after a stack overflow */
} the;

/* ---- Recording an abort. Only async-signal-safe calls are allowed here. ---- */

static bool is_listed(const char *path)
{
	for (size_t i = 0; i < the.path_cnt; i++)
		if (!strcmp(the.paths[i], path))
			return true;
	return false;
}

static void record(const struct work_scope *w)
{
	char line[TIME_DIGITS + 2 + PATH_LEN + 1] = "\n", *end = line + 1 + TIME_DIGITS;
	size_t name_len = strnlen(w->name, TOPIC_DIR_MAX - 1);
	time_t now = time(NULL);
	int fd;

	for (char *digit = end - 1; digit > line; digit--, now /= 10)
		*digit = (char)('0' + now % 10);
	/* A session of a transactional ID is named ID@N. */
	if (!strcmp(w->kind, OF_TRANSACTIONS))
		name_len = MIN(name_len, strcspn(w->name, "@"));
	*end++ = ' ';
	end = stpcpy(end, w->kind);
	*end++ = '/';
	end = mempcpy(end, w->name, name_len);
	*end = '\0';
	/* The quarantine has not helped, so the supervisor must count this abort. */
	if (is_listed(line + 2 + TIME_DIGITS))
		return;
	*end++ = '\n';
	fd = open(the.file, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	/* The first newline ends a line that a full disk has cut short. */
	if (fd >= 0 && write(fd, line, (size_t)(end - line)) >= 0)
		close(fd);
}

static void on_fatal(int number, siginfo_t *info, void *context)
{
	/* Neither a kill nor a failed disk behind a mapped file says anything about the object. */
	const bool is_own = info->si_code > 0 ? number != SIGBUS || info->si_code != BUS_ADRERR
					      : info->si_pid == getpid();

	if (current_work && *current_work->name && is_own)
		record(current_work);
	for (size_t i = 0; i < ARRAY_CNT(fatal_signals); i++)
		sigaction(fatal_signals[i], &the.previous[i], NULL);
	/* A faulting instruction runs again, and the core dump then shows it. */
	if (info->si_code <= 0 && raise(number))
		_exit(EXIT_FAILURE);
}

/* ---- The file ---- */

static void read_lines(FILE *f)
{
	char text[TIME_DIGITS + 2 + PATH_LEN], *rest;

	while (fgets(text, sizeof(text), f)) {
		struct line l = { .time_s = strtoll(text, &rest, 10) };

		if (l.time_s <= 0 || *rest != ' ' || !strchr(rest, '/') || !strchr(rest, '\n'))
			continue;
		snprintf(l.path, sizeof(l.path), "%.*s", (int)strcspn(rest + 1, "\r\n"), rest + 1);
		if (the.line_cnt == LINES_MAX)
			memmove(the.lines, the.lines + 1, --the.line_cnt * sizeof(l));
		the.lines[the.line_cnt++] = l;
	}
}

static void find_repeated(void)
{
	for (const struct line *a = the.lines; a < the.lines + the.line_cnt; a++)
		for (const struct line *b = the.lines; b < a; b++)
			if (!strcmp(a->path, b->path) && llabs(a->time_s - b->time_s) <= WINDOW_S &&
			    !is_listed(a->path))
				the.paths[the.path_cnt++] = a->path;
}

void quarantine_open(const char *data)
{
	const struct sigaction action = { .sa_sigaction = on_fatal,
					  .sa_flags = SA_SIGINFO | SA_ONSTACK };
	FILE *f;

	snprintf(the.file, sizeof(the.file), FILE_FORMAT, data);
	f = fopen(the.file, "re");
	if (f) {
		read_lines(f);
		find_repeated();
	}
	if (f ? fclose(f) : errno != ENOENT && errno != ENOTDIR && errno != EACCES)
		LOG_AT(LOG_WARN, the.file, -errno, "cannot be read");
	sigaltstack(&(stack_t){ .ss_sp = the.stack, .ss_size = sizeof(the.stack) }, NULL);
	for (size_t i = 0; i < ARRAY_CNT(fatal_signals); i++)
		sigaction(fatal_signals[i], &action, &the.previous[i]);
}

off_t quarantine_file_len(const char *data)
{
	char file[PATH_MAX];
	struct stat st;

	snprintf(file, sizeof(file), FILE_FORMAT, data);
	return stat(file, &st) ? 0 : st.st_size;
}

const char *quarantine_at(size_t idx)
{
	return idx < the.path_cnt ? the.paths[idx] : NULL;
}

size_t quarantine_cnt(void)
{
	return the.path_cnt;
}

bool quarantine_has(const char *kind, const char *name)
{
	char path[PATH_LEN];

	if (!the.path_cnt)
		return false;
	snprintf(path, sizeof(path), "%s/%s", kind, name);
	return is_listed(path);
}

void quarantine_explain(const char *kind, const char *name, char *ret, size_t len)
{
	snprintf(
		ret, len,
		"%s%s%s is quarantined, because this broker has aborted on it repeatedly; to serve "
		"it again, write \"resume\" and its name to this broker's cluster/control",
		kind, name ? "/" : "", name ?: "");
}

/* A crash in here can only lose lines, which costs two more aborts. */
int quarantine_lift(const char *path)
{
	FILE *f = fopen(the.file, "we");
	int r = 0;

	if (!f)
		return -errno;
	for (const struct line *l = the.lines; !r && path && l < the.lines + the.line_cnt; l++)
		if (strcmp(l->path, path) != 0 && fprintf(f, "%lld %s\n", l->time_s, l->path) < 0)
			r = -errno;
	return fclose(f) ? r ?: -errno : r;
}
