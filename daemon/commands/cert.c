/*
 * Parses the command line of `topicfs cert`.
 */
#include "net/cert.h"
#include "daemon/config/commands.h"

#include <stdlib.h>
#include <string.h>

#define DAYS 825

int cmd_cert(int argc, char **argv)
{
	const char *dir = NULL;
	bool is_good = true;
	long days = DAYS;
	int first = argc;

	for (int i = 1; i < argc; i++) {
		char *end;

		if (!strcmp(argv[i], "--days") && i + 1 < argc) {
			days = strtol(argv[++i], &end, 10);
			is_good = !*end && days >= 0 && days <= CERT_DAYS_MAX;
		} else if (!dir && *argv[i] != '-') {
			dir = argv[i];
			first = i + 1;
			break;
		} else {
			is_good = false;
		}
	}
	if (!is_good || !dir || first == argc) {
		fputs("Usage: topicfs cert [--days N] DIR ID@HOST...\nTry 'topicfs cert --help'.\n",
		      stderr);
		return EXIT_USAGE;
	}
	return cert_make(dir, days, argv + first, argc - first) ? EXIT_SUCCESS : EXIT_FAILURE;
}
