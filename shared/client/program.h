/* Common options and startup of the gateways, `topicfs NAME [OPTION]...`. */
#ifndef TOPICFS_CLIENT_PROGRAM_H
#define TOPICFS_CLIENT_PROGRAM_H

#include "shared/client/listeners.h"
#include "shared/client/mount.h"
#include "shared/client/user.h"

#include <netinet/in.h>

struct program {
	const char *name, *help;
	const char *listen; /* default address; NULL: the gateway has listeners (listeners.h) */
	const char *option; /* name of the gateway's own option */
	/* Parses that option's value. Returns an error message, or NULL on success. It is not used
	 * with listeners, whose own option is --advertise. */
	const char *(*take)(const char *value, void *ret);
	const char *flag; /* name of its own option without a value, or NULL */
};

/* GnuTLS priorities that leave TLS 1.2 and later. RFC 8996 forbids the older versions. */
#define PROGRAM_TLS_VERSIONS "-VERS-SSL3.0:-VERS-TLS1.0:-VERS-TLS1.1"

/* Strings are borrowed from argv. */
struct program_options {
	const char *mount, *socket, *data; /* exactly one is set */
	const char *listen;		   /* unparsed */
	bool is_default;		   /* no --listen was given, so any free port will do */
	struct address address;
	struct listeners listeners; /* replaces the three fields above if program.listen is NULL */
	const char *tokens, *tls_cert, *tls_key, *client_ca, *security; /* paths, or NULL */
	bool has_users;							/* --users */
	bool is_anonymous;
	unsigned connections_max; /* 0: the default */
	uint64_t memory_bytes;	  /* 0: the default */
	bool has_flag;		  /* program.flag was given */
};

/* Parses the command line. Returns false after printing help or an error; the caller then exits
 * with *ret_status. ret_own is passed to take(). */
bool program_parse(const struct program *p, int argc, char **argv, struct program_options *ret,
		   void *ret_own, int *ret_status);
/* Initializes the mount and starts listening. Stores the bound port in o->address, or the ports and
 * descriptors in o->listeners. On failure, prints an error and returns false. */
bool program_begin(const struct program *p, struct program_options *o, struct mount *ret_mount,
		   int *ret_fd);

#endif
