/*
 * Parses the command line of `topicfs cert`.
 */
#include "lib/net/cert.h"
#include "programs/cli/commands.h"

#include <stdlib.h>
#include <string.h>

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

static int issue_all(struct cert_request *q, char **ids, char ret_message[SENTENCE_MAX])
{
	int r;

	for (char **id = ids; *id && q->scope && q->scope->uids.cnt; id++)
		if (cert_is_for_broker(*id))
			return sentence_refuse(
				ret_message,
				"'%s' names a broker; --uids restricts only client-only mounts",
				*id);
	r = cert_make_authority(q->authority, ret_message);
	for (; !r && *ids; ids++) {
		int len = (int)strcspn(*ids, "@");

		q->id = *ids;
		r = cert_issue(q, ret_message);
		if (!r)
			printf("%s/%.*s.pem\n%s/%.*s.key\n", q->dir, len, q->id, q->dir, len,
			       q->id);
		if (!r && !q->scope && !cert_is_for_broker(q->id))
			fprintf(stderr,
				"topicfs cert: %.*s.pem is for a gateway or a client; a "
				"client-only mount needs --uids LIST or --uids all\n",
				len, q->id);
	}
	return r;
}

static int reissue(const char *dir)
{
	char message[SENTENCE_MAX];

	if (cert_reissue_authority(dir, message)) {
		fprintf(stderr, "topicfs cert: %s\n", message);
		return EXIT_FAILURE;
	}
	printf("%s/ca.pem\n", dir);
	return EXIT_SUCCESS;
}

int cmd_cert(int argc, char **argv)
{
	struct id_scope scope = { 0 };
	char message[SENTENCE_MAX];
	const char *dir = NULL;
	bool is_good = true, has_uids = false;
	long days = CERT_DAYS_DEFAULT;
	int first = argc;

	if (argc == 3 && !strcmp(argv[1], "--reissue"))
		return reissue(argv[2]);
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
		      "       topicfs cert --reissue DIR\n"
		      "Try 'topicfs cert --help'.\n",
		      stderr);
		return EXIT_USAGE;
	}
	if (!scope.gids.cnt)
		scope.gids = scope.uids;
	if (!issue_all(&(struct cert_request){ .authority = dir,
					       .dir = dir,
					       .days = days,
					       .scope = has_uids ? &scope : NULL },
		       argv + first, message))
		return EXIT_SUCCESS;
	fprintf(stderr, "topicfs cert: %s\n", message);
	return EXIT_FAILURE;
}
