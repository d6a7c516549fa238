/*
 * Parses the command line of `topicfs cert`.
 */
#include "lib/net/cert.h"
#include "daemon/config/commands.h"

#include <stdlib.h>
#include <string.h>

#define DAYS 825

static bool parse_ids(const char *option, const char *text, struct id_list *ret)
{
	if (!id_list_parse(word_of(text), ret))
		return true;
	fprintf(stderr,
		"topicfs cert: invalid %s '%.100s': expected at most %u numeric IDs or ranges, "
		"as in 1000,2000-2999\n",
		option, text, ID_RANGES_MAX);
	return false;
}

int cmd_cert(int argc, char **argv)
{
	struct id_scope scope = { 0 };
	const char *dir = NULL;
	bool is_good = true, has_uids = false;
	long days = DAYS;
	int first = argc;

	for (int i = 1; i < argc; i++) {
		char *end;

		if (!strcmp(argv[i], "--days") && i + 1 < argc) {
			days = strtol(argv[++i], &end, 10);
			is_good &= !*end && days >= 0 && days <= CERT_DAYS_MAX;
		} else if (!strcmp(argv[i], "--uids") && i + 1 < argc && !has_uids) {
			has_uids = true;
			if (strcmp(argv[++i], "all") != 0)
				is_good &= parse_ids("--uids", argv[i], &scope.uids);
		} else if (!strcmp(argv[i], "--gids") && i + 1 < argc && !scope.gids.cnt) {
			is_good &= parse_ids("--gids", argv[++i], &scope.gids);
		} else if (!dir && *argv[i] != '-') {
			dir = argv[i];
			first = i + 1;
			break;
		} else {
			is_good = false;
		}
	}
	/* Otherwise a misplaced option would be reported after a wrong certificate exists. */
	for (int i = first; i < argc; i++)
		is_good &= *argv[i] != '-';
	if (!is_good || !dir || first == argc || (scope.gids.cnt && !scope.uids.cnt)) {
		fputs("Usage: topicfs cert [--days N] [--uids LIST [--gids LIST]] DIR ID@HOST...\n"
		      "Try 'topicfs cert --help'.\n",
		      stderr);
		return EXIT_USAGE;
	}
	if (!scope.gids.cnt)
		scope.gids = scope.uids;
	return cert_make(dir, days, has_uids ? &scope : NULL, argv + first, argc - first)
		       ? EXIT_SUCCESS
		       : EXIT_FAILURE;
}
