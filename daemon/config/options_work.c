/* The command line of `topicfs work`. */
#include "daemon/config/options_impl.h"

#include "base/name.h"

/* Each job has a thread and up to five descriptors. */
#define JOBS_MAX 200U

static const struct option work_table[] = {
	{ "help", no_argument, NULL, OPT_HELP },
	{ "mount", required_argument, NULL, OPT_MOUNT },
	{ "data", required_argument, NULL, OPT_MOUNT },
	{ "socket", required_argument, NULL, OPT_MOUNT },
	{ "jobs", required_argument, NULL, OPT_COUNT },
	{ NULL, 0, NULL, 0 },
};

void parse_work(struct parse *p, int argc, char **argv)
{
	struct work_options *w = &p->ret->work;
	int end = 1, option;

	/* getopt would move the command's arguments. */
	while (end < argc && strcmp(argv[end], "--") != 0)
		end++;
	*w = (struct work_options){ .job_cnt = 1, .argv = argv + end + 1 };
	while ((option = getopt_long(end, argv, ":", work_table, NULL)) >= OPT_HELP) {
		if (option == OPT_MOUNT) {
			w->broker = optarg;
		} else if (!parse_u32(optarg, 1, JOBS_MAX, &w->job_cnt)) {
			parse_fail(p, "--jobs takes 1 to %u, not '%s'", JOBS_MAX, optarg);
			return;
		}
	}
	if (option != -1 && end < argc) {
		parse_fail_option(p, option, argv);
	} else if (end - optind != 2 || end + 1 >= argc) {
		parse_fail(p, "expected GROUP TOPIC -- COMMAND [ARGUMENT]...");
	} else if (!w->broker) {
		parse_fail(p, "--mount, --data or --socket is required");
	} else if (group_name_check(argv[optind]) || topic_name_check(argv[optind + 1])) {
		parse_fail(p, "invalid group or topic name");
	} else {
		w->group = argv[optind];
		w->topic = argv[optind + 1];
		p->ret->command = COMMAND_WORK;
	}
}
