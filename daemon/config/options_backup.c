/* The command lines of restore, verify and rescue, which can all read an object store. */
#include "daemon/config/options_impl.h"

#include <stdlib.h>

#define STORE_OPTIONS                                                                              \
	{ "help", no_argument, NULL, OPT_HELP },                                                   \
		{ "config", required_argument, NULL, OPT_CONFIG },                                 \
	{                                                                                          \
		"set", required_argument, NULL, OPT_SET                                            \
	}

const struct option restore_table[] = {
	STORE_OPTIONS,
	{ "from", required_argument, NULL, OPT_FROM },
	{ "data", required_argument, NULL, OPT_DATA },
	{ "snapshot", required_argument, NULL, OPT_SNAPSHOT },
	{ "list", no_argument, NULL, OPT_LIST },
	{ "copy", no_argument, NULL, OPT_COPY },
	{ "take-over", no_argument, NULL, OPT_TAKE_OVER },
	{ "drop-damaged", no_argument, NULL, OPT_DROP_DAMAGED },
	{ "keep-damaged", no_argument, NULL, OPT_KEEP_DAMAGED },
	{ "remove", required_argument, NULL, OPT_REMOVE },
	{ "yes", no_argument, NULL, OPT_YES },
	{ NULL, 0, NULL, 0 },
};

const struct option verify_table[] = {
	STORE_OPTIONS,
	{ "snapshot", required_argument, NULL, OPT_SNAPSHOT },
	{ NULL, 0, NULL, 0 },
};

const struct option rescue_table[] = {
	STORE_OPTIONS,
	{ "from", required_argument, NULL, OPT_FROM },
	{ "ignore-bucket", no_argument, NULL, OPT_IGNORE_BUCKET },
	{ "yes", no_argument, NULL, OPT_YES },
	{ NULL, 0, NULL, 0 },
};

static bool parse_options(struct parse *p, int argc, char **argv, const struct option *table)
{
	struct broker_sources sources = { .sets = calloc((size_t)argc, sizeof(char *)) };
	struct backup_options *o = &p->ret->backup;
	const char *url = NULL;
	bool is_valid;
	int option;

	ASSERT(sources.sets);
	config_init(&p->ret->broker.config);
	o->snapshot = "";
	while ((option = getopt_long(argc, argv, ":", table, NULL)) >= OPT_HELP) {
		if (option == OPT_SET)
			sources.sets[sources.set_cnt++] = optarg;
		sources.file = option == OPT_CONFIG ? optarg : sources.file;
		url = option == OPT_FROM ? optarg : url;
		o->data = option == OPT_DATA ? optarg : o->data;
		o->snapshot = option == OPT_SNAPSHOT ? optarg : o->snapshot;
		o->removed = option == OPT_REMOVE ? optarg : o->removed;
		o->keeps_damaged |= option == OPT_KEEP_DAMAGED;
		o->lists |= option == OPT_LIST;
		o->copies |= option == OPT_COPY;
		o->takes_over |= option == OPT_TAKE_OVER;
		o->drops_damaged |= option == OPT_DROP_DAMAGED;
		o->ignores_bucket |= option == OPT_IGNORE_BUCKET;
		o->is_confirmed |= option == OPT_YES;
	}
	if (option != -1)
		parse_fail_option(p, option, argv);
	is_valid = option == -1 && parse_sources(p, &sources) && (!url || parse_url(p, url));
	free(sources.sets);
	return is_valid;
}

void parse_restore(struct parse *p, int argc, char **argv)
{
	const struct backup_options *o = &p->ret->backup;

	if (!parse_options(p, argc, argv, restore_table))
		return;
	if (optind < argc)
		parse_fail(p, "takes only options; use --from URL and --data DIR");
	else if (!*p->ret->broker.config.bucket.url)
		parse_fail(p, "--from is required");
	else if (o->removed && (o->data || o->lists || *o->snapshot || o->copies || o->takes_over))
		parse_fail(p, "--remove takes only the store's settings and --yes");
	else if (o->keeps_damaged && (o->copies || o->drops_damaged))
		parse_fail(p, "--keep-damaged excludes --copy and --drop-damaged");
	else if (!o->data && !o->lists && !o->removed)
		parse_fail(p, "--data is required");
	else if (o->copies && o->takes_over)
		parse_fail(p, "--copy and --take-over exclude each other");
	else
		p->ret->command = COMMAND_RESTORE;
}

void parse_verify(struct parse *p, int argc, char **argv)
{
	if (!parse_options(p, argc, argv, verify_table))
		return;
	p->ret->path = argv[optind];
	if (argc - optind != 1)
		parse_fail(p, "takes exactly one data directory or URL");
	else if (strstr(p->ret->path, "://"))
		p->ret->command = parse_url(p, p->ret->path) ? COMMAND_VERIFY_BUCKET : COMMAND_NONE;
	else if (*p->ret->backup.snapshot)
		parse_fail(p, "--snapshot needs a URL");
	else
		p->ret->command = COMMAND_VERIFY;
}

void parse_rescue(struct parse *p, int argc, char **argv)
{
	if (!parse_options(p, argc, argv, rescue_table))
		return;
	if (argc - optind != 1) {
		parse_fail(p, "takes exactly one data directory");
	} else {
		p->ret->backup.data = argv[optind];
		p->ret->command = COMMAND_RESCUE;
	}
}
