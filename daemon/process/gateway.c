/*
 * `topicfs http` and `topicfs kafka` execute separate programs (programs/http/main.c and
 * programs/kafka/main.c). A broker starts in a few milliseconds, and loading the gateways'
 * libraries would double that.
 */
#include "daemon/config/commands.h"
#include "lib/io/beside.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int cmd_beside(char **argv)
{
	char path[PATH_MAX];

	beside_find(argv[0], path);
	execv(path, argv);
	fprintf(stderr, "topicfs %s: %s: %s\n", argv[0], path, strerror(errno));
	return 1;
}
