/* The options of thin clients, and the command lines of `mount --url` and `file`. */
#include "daemon/config/options_impl.h"

#include <stdlib.h>

static const struct option thin_table[] = {
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "allow-other", no_argument, NULL, OPT_ALLOW_OTHER },
	{ "log-level", required_argument, NULL, OPT_LOG_LEVEL },
	URL_OPTIONS,
	{ NULL, 0, NULL, 0 },
};

static const struct option file_table[] = { URL_OPTIONS, { NULL, 0, NULL, 0 } };

static const char *url_variable(void)
{
	const char *urls = getenv("TOPICFS_URL");

	return urls && *urls ? urls : NULL;
}

int parse_next(struct parse *p, int argc, char **argv, const char *flags,
	       const struct option *table)
{
	struct bridge_options *o = &p->ret->bridge;
	const char **fields[] = { &o->urls,    &o->token_file, &o->user,    &o->password_file,
				  &o->ca_file, &o->cert_file,  &o->key_file };
	int option;

	while ((option = getopt_long(argc, argv, flags, table, NULL)) >= OPT_URL &&
	       option <= OPT_SECRET) {
		if (option == OPT_SECRET)
			p->has_secret = true;
		else
			*fields[option - OPT_URL] = optarg;
		p->has_url_option = true;
	}
	return option;
}

bool parse_check_broker(struct parse *p, const char *broker, bool is_required)
{
	struct bridge_options *o = &p->ret->bridge;

	if (!broker && !o->urls && (is_required || p->has_url_option))
		o->urls = url_variable();
	if (p->has_secret)
		parse_fail(p, "other users can see arguments; pass a secret with --token-file or "
			      "--password-file");
	else if (broker && p->has_url_option)
		parse_fail(p, "--url and its login cannot be used with a mount point, data "
			      "directory or socket");
	else if (p->has_url_option && !o->urls)
		parse_fail(p, "a login requires --url or TOPICFS_URL");
	else if (is_required && !broker && !o->urls)
		parse_fail(p, "--url, --mount, --data or --socket is required");
	else
		return true;
	return false;
}

bool parse_is_thin_mount(int argc, char **argv)
{
	bool has_url = false, has_other = false, has_hint = url_variable();
	int option;

	/* The "-" keeps the arguments in their order. */
	while ((option = getopt_long(argc, argv, "-:", thin_table, NULL)) != -1) {
		has_url |= option == OPT_URL;
		has_other |= option == '?';
		has_hint |= option >= OPT_URL && option <= OPT_SECRET;
	}
	optind = 0;
	return has_url || (has_hint && !has_other);
}

void parse_thin_mount(struct parse *p, int argc, char **argv)
{
	struct thin_options *t = &p->ret->thin;
	int option;

	t->log_level = LOG_INFO;
	while ((option = parse_next(p, argc, argv, ":", thin_table)) >= OPT_HELP) {
		if (option == OPT_MOUNT)
			t->mount = optarg;
		else if (option == OPT_ALLOW_OTHER)
			t->allows_others = true;
		else if (!parse_log_level(p, &t->log_level))
			return;
	}
	if (option == '?' && !optopt)
		parse_fail(p, "option '%.*s' cannot be used with --url",
			   (int)strcspn(argv[optind - 1], "="), argv[optind - 1]);
	else if (option != -1)
		parse_fail_option(p, option, argv);
	else if (optind < argc)
		parse_fail(p, "unexpected argument '%s'", argv[optind]);
	else if (!t->mount || !*t->mount)
		parse_fail(p, "--mount DIR is required");
	else if (parse_check_broker(p, NULL, true))
		p->ret->command = COMMAND_THIN_MOUNT;
	t->bridge = p->ret->bridge;
}

/* Options end at the first other argument, because a path may start with a dash. */
void parse_file(struct parse *p, int argc, char **argv)
{
	bool has_options = argc > 1 && !strncmp(argv[1], "--", 2);
	int option = has_options ? parse_next(p, argc, argv, "+:", file_table) : -1;
	int first = has_options ? optind : 1;

	p->ret->argc = argc - first;
	p->ret->argv = argv + first;
	if (option != -1)
		parse_fail_option(p, option, argv);
	else if (parse_check_broker(p, NULL, false))
		p->ret->command = COMMAND_FILE;
}
