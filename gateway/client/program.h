/*
 * A program beside a broker, `topicfs NAME --mount DIR [OPTION]...`: what all of them are told, and
 * how they begin.
 */
#ifndef TOPICFS_CLIENT_PROGRAM_H
#define TOPICFS_CLIENT_PROGRAM_H

#include "gateway/client/mount.h"
#include "gateway/client/user.h"

#include <netinet/in.h>

struct program {
	const char *name, *help;
	const char *listen; /* where, if it is not told */
	const char *option; /* the one that only it has */
	/* What is wrong with its value, NULL: nothing. */
	const char *(*take)(const char *value, void *ret);
};

/* GnuTLS priorities that leave TLS 1.2 and later. RFC 8996 forbids the older versions. */
#define PROGRAM_TLS_VERSIONS "-VERS-SSL3.0:-VERS-TLS1.0:-VERS-TLS1.1"

/* Texts are borrowed from argv. */
struct program_options {
	const char *mount;
	const char *listen; /* as it was given */
	bool is_default;    /* it was not: another port does as well */
	struct sockaddr_storage address;
	const char *tokens, *tls_cert, *tls_key; /* files, or NULL */
};

/* True: go on. False: help was printed, or a refusal, and ret_status is how to end. ret_own is for
 * take(). */
bool program_parse(const struct program *p, int argc, char **argv, struct program_options *ret,
		   void *ret_own, int *ret_status);
/* Finds the mount and whom tokens stand for (NULL: there are none), and listens; o->address has the
 * port then. False: a line on stderr says what is wrong. */
bool program_begin(const struct program *p, struct program_options *o, struct mount *ret_mount,
		   struct users **ret_users, int *ret_fd);

#endif
