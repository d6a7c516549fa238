/* The command lines of `topicfs work`, `topicfs pipe` and `topicfs sandbox`. */
#include "daemon/config/options_impl.h"

#include "lib/base/name.h"

/* Each job has a thread and up to five descriptors. */
#define JOBS_MAX 200U
#define BATCH_MAX 1000000U
#define ATTEMPTS_MAX 1000U
#define FAILURES_MAX 10000U

/* clang-format off */
#define SHARED_OPTIONS \
	{ "help", no_argument, NULL, OPT_HELP }, \
	{ "mount", required_argument, NULL, OPT_MOUNT }, \
	{ "data", required_argument, NULL, OPT_MOUNT }, \
	{ "socket", required_argument, NULL, OPT_MOUNT }, \
	{ "once", no_argument, NULL, OPT_ONCE }, \
	{ "format", required_argument, NULL, OPT_FORMAT }, \
	{ "batch", required_argument, NULL, OPT_COUNT }, \
	{ "attempts", required_argument, NULL, OPT_ATTEMPTS }, \
	{ "dead-letters", no_argument, NULL, OPT_DEAD_LETTERS }, \
	{ "max-failures", required_argument, NULL, OPT_MAX_FAILURES }, \
	{ "allow-unread", no_argument, NULL, OPT_ALLOW_UNREAD }, \
	URL_OPTIONS
/* clang-format on */
/* `work` has no --node, so that number is free. */
#define OPT_JOBS OPT_NODE

static const struct option work_table[] = {
	SHARED_OPTIONS,
	{ "jobs", required_argument, NULL, OPT_JOBS },
	{ "renew", no_argument, NULL, OPT_RENEW },
	{ NULL, 0, NULL, 0 },
};

static const struct option pipe_table[] = {
	SHARED_OPTIONS,
	{ NULL, 0, NULL, 0 },
};

/* The index of "--", or argc. getopt must stop there, or it would move the command's arguments. */
static int find_command(int argc, char **argv)
{
	int end = 1;

	while (end < argc && strcmp(argv[end], "--") != 0)
		end++;
	return end;
}

static bool parse_count(struct parse *p, const char *name, uint32_t min, uint32_t max,
			uint32_t *ret)
{
	if (parse_u32(optarg, min, max, ret))
		return true;
	return parse_fail(p, "%s takes %u to %u, not '%s'", name, min, max, optarg);
}

static bool parse_pipe_option(struct parse *p, int option, struct pipe_options *o)
{
	switch (option) {
	case OPT_MOUNT:
		o->broker = optarg;
		return true;
	case OPT_ONCE:
		o->is_once = true;
		return true;
	case OPT_ALLOW_UNREAD:
		o->allows_unread = true;
		return true;
	case OPT_DEAD_LETTERS:
		o->has_dead_letters = true;
		return true;
	case OPT_COUNT:
		return parse_count(p, "--batch", 1, BATCH_MAX, &o->batch_cnt);
	case OPT_ATTEMPTS:
		return parse_count(p, "--attempts", 1, ATTEMPTS_MAX, &o->attempt_cnt);
	case OPT_MAX_FAILURES:
		return parse_count(p, "--max-failures", 2, FAILURES_MAX, &o->failure_max);
	case OPT_FORMAT:
		o->is_json = !strcmp(optarg, "json");
		if (o->is_json || !strcmp(optarg, "lines"))
			return true;
		return parse_fail(p, "--format takes lines or json, not '%s'", optarg);
	default:
		return true;
	}
}

/* The options of --batch go to `pipe`, whose `to` stays NULL. */
void parse_work(struct parse *p, int argc, char **argv)
{
	struct work_options *w = &p->ret->work;
	struct pipe_options *b = &p->ret->pipe;
	int end = find_command(argc, argv), option;
	bool needs_batch = false;

	*w = (struct work_options){ .job_cnt = 1, .argv = argv + end + 1 };
	*b = (struct pipe_options){ .argv = w->argv };
	while ((option = parse_next(p, end, argv, ":", work_table)) >= OPT_HELP) {
		w->renews |= option == OPT_RENEW;
		needs_batch |= option == OPT_ATTEMPTS || option == OPT_DEAD_LETTERS ||
			       option == OPT_MAX_FAILURES || option == OPT_FORMAT ||
			       option == OPT_ALLOW_UNREAD;
		if (option == OPT_JOBS ? !parse_count(p, "--jobs", 1, JOBS_MAX, &w->job_cnt)
				       : !parse_pipe_option(p, option, b))
			return;
	}
	if (option != -1 && end < argc) {
		parse_fail_option(p, option, argv);
	} else if (end - optind != 2 || end + 1 >= argc) {
		parse_fail(p, "expected GROUP TOPIC -- COMMAND [ARGUMENT]...");
	} else if (needs_batch && !b->batch_cnt) {
		parse_fail(p, "--format, --attempts, --dead-letters, --max-failures and "
			      "--allow-unread need --batch");
	} else if (!parse_check_broker(p, b->broker, false)) {
		return;
	} else if (group_name_check(argv[optind]) || topic_name_check(argv[optind + 1])) {
		parse_fail(p, "invalid group or topic name");
	} else {
		w->broker = b->broker;
		w->bridge = p->ret->bridge;
		w->is_once = b->is_once;
		w->group = b->group = argv[optind];
		w->topic = b->from = argv[optind + 1];
		p->ret->command = COMMAND_WORK;
	}
}

void parse_pipe(struct parse *p, int argc, char **argv)
{
	struct pipe_options *o = &p->ret->pipe;
	int end = find_command(argc, argv), option;

	*o = (struct pipe_options){ .batch_cnt = 100000, .argv = argv + end + 1 };
	while ((option = parse_next(p, end, argv, ":", pipe_table)) >= OPT_HELP)
		if (!parse_pipe_option(p, option, o))
			return;
	if (option != -1 && end < argc) {
		parse_fail_option(p, option, argv);
	} else if (end - optind != 3 || end + 1 >= argc) {
		parse_fail(p, "expected GROUP FROM TO -- COMMAND [ARGUMENT]...");
	} else if (!parse_check_broker(p, o->broker, false)) {
		return;
	} else if (group_name_check(argv[optind]) || topic_name_check(argv[optind + 1]) ||
		   topic_name_check(argv[optind + 2])) {
		parse_fail(p, "invalid group or topic name");
	} else if (!strcmp(argv[optind + 1], argv[optind + 2])) {
		parse_fail(p, "FROM and TO must differ, or the command would read its own output");
	} else {
		o->bridge = p->ret->bridge;
		o->group = argv[optind];
		o->from = argv[optind + 1];
		o->to = argv[optind + 2];
		p->ret->command = COMMAND_PIPE;
	}
}

static const struct option sandbox_table[] = {
	{ "config", required_argument, NULL, OPT_CONFIG },
	{ "set", required_argument, NULL, OPT_SET },
	{ "log-level", required_argument, NULL, OPT_LOG_LEVEL },
	{ "anonymous", no_argument, NULL, OPT_ANONYMOUS },
	{ "no-mount", no_argument, NULL, OPT_MOUNT },
	{ NULL, 0, NULL, 0 },
};

/* The broker checks the values of its own options. */
void parse_sandbox(struct parse *p, int argc, char **argv)
{
	struct sandbox_options *s = &p->ret->sandbox;
	int end = find_command(argc, argv), option;

	*s = (struct sandbox_options){ .options = argv + 1,
				       .option_cnt = (unsigned)end - 1,
				       .argv = argv + MIN(end + 1, argc) };
	while ((option = getopt_long(end, argv, "+:", sandbox_table, NULL)) >= OPT_HELP) {
		s->shows_log |= option == OPT_LOG_LEVEL;
		s->has_no_mount |= option == OPT_MOUNT;
		if (option == OPT_MOUNT)
			argv[optind - 1] = NULL;
	}
	if (option != -1)
		parse_fail_option(p, option, argv);
	else if (optind < end)
		parse_fail(p, "expected -- before the command '%s'", argv[optind]);
	else
		p->ret->command = COMMAND_SANDBOX;
}
