/* The keeper of `topicfs sandbox`; see sandbox.h. */
#include "programs/cli/sandbox.h"

#include "daemon/process/paths.h"
#include "fusefs/session.h"
#include "lib/base/buf.h"
#include "lib/base/log.h"
#include "lib/io/beside.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define DIR_PREFIX "/topicfs-sandbox."
#define ANY_PORT "127.0.0.1:0"
/* A new broker fills its journal with zeros, which every test run would pay for. */
#define SMALL_JOURNAL "journal.bytes=4194304"
#define DIR_MAX (PATH_MAX - 16)

struct keeper {
	const struct sandbox_options *options;
	int parent;
	char dir[DIR_MAX];
	struct sandbox_places places;
	pid_t broker;	 /* its supervisor, which leads a process group */
	int log;	 /* the broker's standard error */
	struct buf line; /* the incomplete last line of the log */
	struct buf early_log;
	bool is_ready, has_mount_failed;
};

static bool fail(const char *what)
{
	fprintf(stderr, "topicfs sandbox: %s: %s\n", what, strerror(errno));
	return false;
}

/* ---- The directory ---- */

static bool remove_dir(const char *dir)
{
	char mount[PATH_MAX];
	struct session_why why;

	snprintf(mount, sizeof(mount), "%s/mnt", dir);
	/* This detaches a stale mount. If it cannot, the removal fails. */
	(void)!session_prepare(mount, &why);
	return !paths_remove(dir);
}

/* A keeper locks its directory before it creates `mnt`. If both keeper and broker were killed, the
 * next sandbox of that user therefore recognizes the directory. */
static void remove_abandoned(const char *own)
{
	char pattern[PATH_MAX];
	glob_t found;

	/* The brackets make glob() read the directory. It must not call stat() on a mount. */
	snprintf(pattern, sizeof(pattern), "%.*s*/mn[t]", (int)(strrchr(own, '.') + 1 - own), own);
	if (glob(pattern, GLOB_NOSORT | GLOB_NOESCAPE, NULL, &found))
		return;
	for (char **dir = found.gl_pathv; *dir; dir++) {
		struct stat st;
		int fd;

		*strrchr(*dir, '/') = '\0';
		fd = open(*dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (!fstat(fd, &st) && st.st_uid == geteuid() && !flock(fd, LOCK_EX | LOCK_NB))
			remove_dir(*dir);
		close(fd);
	}
	globfree(&found);
}

/* The lock lasts until this process exits. */
static bool make_dir(struct keeper *k)
{
	const char *tmp = getenv("TMPDIR");
	char top[PATH_MAX];
	int fd;

	tmp = tmp && *tmp ? tmp : "/tmp";
	if (!realpath(tmp, top))
		return fail(tmp);
	errno = ENAMETOOLONG;
	if (snprintf(k->dir, DIR_MAX, "%s" DIR_PREFIX "XXXXXX", top) >= DIR_MAX || !mkdtemp(k->dir))
		return fail(tmp);
	snprintf(k->places.data, PATH_MAX, "%s/data", k->dir);
	snprintf(k->places.mount, PATH_MAX, "%s/mnt", k->dir);
	fd = open(k->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0 && !flock(fd, LOCK_EX) && !mkdir(k->places.mount, 0755))
		return true;
	fail(k->dir);
	rmdir(k->dir);
	return false;
}

/* ---- The broker ---- */

/* Thin clients need a login. The gateway has no users, but accepts the token in this variable. */
static bool make_token(struct keeper *k)
{
	unsigned long long bits[2];
	char token[2 * sizeof(bits) + 1];
	bool is_written;
	int fd;

	if (getrandom(bits, sizeof(bits), 0) != sizeof(bits))
		return fail("getrandom");
	snprintf(token, sizeof(token), "%016llx%016llx", bits[0], bits[1]);
	snprintf(k->places.token_file, PATH_MAX, "%s/token", k->dir);
	fd = open(k->places.token_file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return fail(k->places.token_file);
	is_written = dprintf(fd, "%s\n", token) > 0;
	if (close(fd) || !is_written)
		return fail(k->places.token_file);
	return !setenv("TOPICFS_SANDBOX_TOKEN", token, 1) || fail("setenv");
}

/* Runs in the child. Returns only on failure. */
static void exec_broker(const struct keeper *k)
{
	const char *const fixed[] = { "topicfs", "broker",	"--data", k->places.data,
				      "--kafka", ANY_PORT,	"--http", ANY_PORT,
				      "--set",	 SMALL_JOURNAL, "--set",  "log.sync=false" };
	const struct sandbox_options *o = k->options;
	const char **argv = calloc(ARRAY_CNT(fixed) + o->option_cnt + 3, sizeof(*argv)), **arg;
	char self[PATH_MAX];
	sigset_t none;

	sigemptyset(&none);
	if (!argv || unsetenv("NOTIFY_SOCKET") || sigprocmask(SIG_SETMASK, &none, NULL))
		return;
	arg = mempcpy(argv, fixed, sizeof(fixed));
	for (unsigned i = 0; i < o->option_cnt; i++)
		if (o->options[i])
			*arg++ = o->options[i];
	if (*k->places.mount) {
		*arg++ = "--mount";
		*arg = k->places.mount;
	}
	beside_self(self);
	execv(self, (char **)argv);
}

static bool start_broker(struct keeper *k)
{
	pid_t keeper = getpid();
	int fds[2];

	if (pipe2(fds, O_CLOEXEC))
		return fail("pipe");
	k->broker = fork();
	if (!k->broker) {
		if (!setpgid(0, 0) && !prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == keeper &&
		    dup2(fds[1], STDERR_FILENO) >= 0)
			exec_broker(k);
		_exit(!fail("cannot start the broker"));
	}
	close(fds[1]);
	k->log = fds[0];
	if (k->broker < 0)
		return fail("fork");
	setpgid(k->broker, k->broker);
	return true;
}

/* The records are about to be deleted, so nothing needs a clean shutdown. */
static void kill_broker(struct keeper *k)
{
	if (k->broker <= 0)
		return;
	kill(-k->broker, SIGKILL);
	while (waitpid(-k->broker, NULL, 0) > 0)
		continue;
	close(k->log);
	k->broker = 0;
}

static void take_address(const char *line, const char *prefix, char ret[SANDBOX_ADDRESS_MAX])
{
	if (!strncmp(line, prefix, strlen(prefix)))
		snprintf(ret, SANDBOX_ADDRESS_MAX, "%s", line + strlen(prefix));
}

static void take_line(struct keeper *k, const char *line)
{
	if (k->options->shows_log || (k->is_ready && strstr(line, "Z ERROR ")))
		fprintf(stderr, "%s\n", line);
	else if (!k->is_ready)
		buf_printf(&k->early_log, "%s\n", line);
	if (k->is_ready)
		return;
	k->has_mount_failed |= !!strstr(line, " ERROR mount: ");
	take_address(line, "topicfs kafka: ready: ", k->places.kafka);
	take_address(line, "topicfs http: ready: ", k->places.url);
	if (*k->places.url && k->places.url[strlen(k->places.url) - 1] == '/')
		k->places.url[strlen(k->places.url) - 1] = '\0';
	k->is_ready = *k->places.kafka && *k->places.url;
	if (k->is_ready)
		send(k->parent, &k->places, sizeof(k->places), MSG_NOSIGNAL);
}

/* Returns true when the parent has left, and false if the broker exits first. */
static bool follow_log(struct keeper *k)
{
	struct pollfd pfd[] = { { k->parent, POLLIN, 0 }, { k->log, POLLIN, 0 } };
	char chunk[4096];

	while (poll(pfd, ARRAY_CNT(pfd), -1) > 0 && !pfd[0].revents) {
		ssize_t len = read(k->log, chunk, sizeof(chunk));
		uint8_t *end;

		if (len <= 0)
			return false;
		buf_put(&k->line, chunk, (size_t)len);
		while (k->line.len && (end = memchr(k->line.data, '\n', k->line.len))) {
			*end = '\0';
			take_line(k, (const char *)k->line.data);
			buf_consume(&k->line, (size_t)(end + 1 - k->line.data));
		}
	}
	return true;
}

static bool serve(struct keeper *k)
{
	bool is_good = start_broker(k) && follow_log(k);

	kill_broker(k);
	return is_good;
}

/* A terminal's signals must not reach the keeper, and it must not hold a pipeline open. */
static bool detach(void)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	sigset_t all;

	if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 ||
	    setsid() < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1))
		return fail("cannot detach");
	/* `pkill topicfs` ends the first process, which is enough. */
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	log_set_level(LOG_ERROR);
	return true;
}

bool sandbox_keep(const struct sandbox_options *o, int parent)
{
	struct keeper k = { .options = o, .parent = parent };
	bool is_good;

	if (!detach() || !make_dir(&k))
		return false;
	remove_abandoned(k.dir);
	if (o->has_no_mount)
		*k.places.mount = '\0';
	is_good = make_token(&k) && serve(&k);
	if (!is_good && k.has_mount_failed) {
		*k.places.mount = '\0';
		buf_reset(&k.early_log);
		is_good = serve(&k);
	}
	if (!is_good && k.is_ready)
		fputs("topicfs sandbox: the broker has exited\n", stderr);
	else if (k.early_log.len && !is_good)
		fwrite(k.early_log.data, 1, k.early_log.len, stderr);
	buf_fini(&k.early_log);
	buf_fini(&k.line);
	return (remove_dir(k.dir) || fail(k.dir)) && is_good;
}
