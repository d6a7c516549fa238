/*
 * Creates a private certificate authority (CA) and certificates for brokers and mounts (tls.h).
 * Anyone who has ca.key can issue more. A broker needs only ca.pem and its own two files.
 */
#ifndef TOPICFS_DAEMON_NET_CERT_H
#define TOPICFS_DAEMON_NET_CERT_H

#include "lib/base/id_scope.h"

/* The lifetime of the CA, and the maximum lifetime of a certificate. */
#define CERT_DAYS_MAX 3650

/* Creates a certificate for each "ID@HOST,...", and the CA if it is missing. Prints the file names
 * to stdout. On failure, prints an error to stderr and returns false. Only a certificate
 * with a scope is valid for a mount. A scope without uids admits all users, and any other scope is
 * an error for a broker. */
MUST_CHECK bool cert_make(const char *dir, long days, const struct id_scope *scope, char **ids,
			  int cnt);

#endif
