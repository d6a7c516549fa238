/*
 * `topicfs file`: file operations for a broker that has no mount.
 */
#include "programs/cli/commands.h"
#include "programs/cli/reach.h"

#include "lib/base/limits.h"
#include "lib/record/key_path.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#define READ_LEN (128U * KIB)

struct job {
	struct mount mount;
	const char *arg, *path;
	struct buf data;
	struct refusal refusal;
};

static bool print_data(struct job *j)
{
	bool good = !j->data.len ||
		    (fwrite(j->data.data, j->data.len, 1, stdout) == 1 && !fflush(stdout));

	buf_reset(&j->data);
	return good || refuse(&j->refusal, errno, "standard output: %s", strerror(errno));
}

/* The end of a connection has no reason, but a failure of the next one has. */
static void explain_loss(struct job *j)
{
	const char *text = "lost the connection to the broker, so the output is incomplete";
	struct refusal next = { 0 };

	if (mount_answers(&j->mount, &next))
		refuse(&j->refusal, ENOTCONN, "%s; only a thin mount continues on a new connection",
		       text);
	else
		refuse(&j->refusal, ENOTCONN, "%s: %s", text, next.detail);
}

static bool do_cat(struct job *j)
{
	struct mount_file *f = mount_file_open(&j->mount, O_RDONLY, &j->refusal, "%s", j->path);
	ssize_t len = -1;

	while (f && (len = mount_file_read(f, &j->data, READ_LEN, &j->refusal)) > 0 &&
	       print_data(j))
		continue;
	mount_file_close(f);
	if (j->mount.bridge && (len == -ENOTCONN || len == -ECONNABORTED))
		explain_loss(j);
	return !len;
}

/* The input is one write, because a control file applies each write as a whole. A key's value is
 * stored at its close, and can be as long as any record. */
static bool do_write(struct job *j)
{
	const size_t max = key_path_is_value(j->path) ? MESSAGE_MAX_LIMIT : ATOMIC_WRITE_MAX;

	if (buf_reserve(&j->data, max + 1))
		return refuse(&j->refusal, ENOMEM, "out of memory");
	j->data.len = fread(j->data.data, 1, max + 1, stdin);
	if (ferror(stdin))
		return refuse(&j->refusal, errno, "standard input: %s", strerror(errno));
	if (j->data.len > max)
		return refuse(&j->refusal, EMSGSIZE, "the input is limited to %zu bytes", max);
	return mount_make(&j->mount, &j->data, &j->refusal, "%s", j->path);
}

static bool do_ls(struct job *j)
{
	char after[NAME_MAX + 1] = "";
	bool good;

	do
		good = mount_list_page(&j->mount, &j->data, after, &j->refusal, j->path) &&
		       print_data(j);
	while (good && *after);
	return good;
}

static bool do_mkdir(struct job *j)
{
	return mount_mkdir(&j->mount, &j->refusal, "%s", j->path);
}

static bool do_rmdir(struct job *j)
{
	return mount_rmdir(&j->mount, &j->refusal, "%s", j->path);
}

static bool do_rm(struct job *j)
{
	return mount_unlink(&j->mount, &j->refusal, "%s", j->path);
}

static bool parse_number(const char *text, int base, uint32_t max, uint32_t *ret)
{
	char *end;
	unsigned long long value = strtoull(text, &end, base);

	if (*text < '0' || *text > '9' || *end || value > max)
		return false;
	*ret = (uint32_t)value;
	return true;
}

static bool do_chmod(struct job *j)
{
	uint32_t mode;

	if (!parse_number(j->arg, 8, 0777, &mode))
		return refuse(&j->refusal, EINVAL, "expected an octal mode such as 750, not '%s'",
			      j->arg);
	return mount_chmod(&j->mount, mode, &j->refusal, j->path);
}

static bool do_chown(struct job *j)
{
	uint32_t uid = UINT32_MAX, gid = UINT32_MAX;
	size_t len = strcspn(j->arg, ":");
	const char *group = j->arg + len + (j->arg[len] == ':');
	const struct passwd *u;
	const struct group *g;
	char user[256];

	snprintf(user, sizeof(user), "%.*s", (int)len, j->arg);
	if (*user && (u = getpwnam(user)))
		uid = u->pw_uid;
	else if (*user && !parse_number(user, 10, UINT32_MAX - 1, &uid))
		return refuse(&j->refusal, EINVAL, "unknown user '%s'", user);
	if (*group && (g = getgrnam(group)))
		gid = g->gr_gid;
	else if (*group && !parse_number(group, 10, UINT32_MAX - 1, &gid))
		return refuse(&j->refusal, EINVAL, "unknown group '%s'", group);
	return mount_chown(&j->mount, uid, gid, &j->refusal, j->path);
}

static const struct action {
	const char *name;
	bool has_arg;
	bool (*run)(struct job *j);
} actions[] = {
	{ "cat", false, do_cat },     { "write", false, do_write }, { "ls", false, do_ls },
	{ "mkdir", false, do_mkdir }, { "rmdir", false, do_rmdir }, { "rm", false, do_rm },
	{ "chmod", true, do_chmod },  { "chown", true, do_chown },
};

static const struct action *find_action(int argc, char **argv)
{
	for (size_t i = 0; i < ARRAY_CNT(actions); i++)
		if (argc == 2 + actions[i].has_arg && !strcmp(argv[0], actions[i].name))
			return &actions[i];
	return NULL;
}

int cmd_file(const struct bridge_options *bridge, int argc, char **argv)
{
	const struct action *a = bridge->urls ? NULL : find_action(argc - 1, argv + 1);
	const char *broker = a ? argv[0] : NULL;
	struct job j = { 0 };
	bool good;

	if (!a && bridge_urls(bridge))
		a = find_action(argc, argv);
	if (!a) {
		fprintf(stderr, "topicfs file: expected BROKER ACTION [ARGUMENT] PATH, or --url "
				"and its login in place of BROKER\n"
				"Try 'topicfs file --help'.\n");
		return EXIT_USAGE;
	}
	j.arg = argv[argc - 2];
	j.path = argv[argc - 1];
	good = reach_broker(&j.mount, broker, bridge, &j.refusal) && a->run(&j);
	if (!good)
		fprintf(stderr, "topicfs file: %s\n",
			j.refusal.status ? j.refusal.detail : "the read was interrupted");
	buf_fini(&j.data);
	return good ? EXIT_SUCCESS : EXIT_FAILURE;
}
