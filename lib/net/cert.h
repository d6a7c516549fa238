/*
 * Creates a private certificate authority (CA) and certificates for brokers and mounts (tls.h).
 * Anyone who has ca.key can issue more. A broker needs only ca.pem and its own two files.
 */
#ifndef TOPICFS_DAEMON_NET_CERT_H
#define TOPICFS_DAEMON_NET_CERT_H

#include "lib/base/id_scope.h"
#include "lib/base/sentence.h"

/* The lifetime of the CA, and the maximum lifetime of a certificate. */
#define CERT_DAYS_MAX 3650
#define CERT_DAYS_DEFAULT 825

struct cert_request {
	const char *authority; /* the directory with ca.pem and ca.key */
	const char *dir;       /* receives ID.pem and ID.key */
	const char *id;	       /* "ID@HOST,...", as in "11@db1.example.org" or "web1@10.0.0.9" */
	long days;
	/* Only a certificate with a scope is valid for a mount. A scope without uids admits all
	 * users. A broker's certificate has none. */
	const struct id_scope *scope;
};

static inline bool cert_is_for_broker(const char *id)
{
	return *id >= '0' && *id <= '9';
}

/* Creates the directory and a CA in it, unless they exist. */
MUST_CHECK int cert_make_authority(const char *dir, char ret_message[SENTENCE_MAX]);
/* Signs the CA's certificate again in the current form. Its key, name and dates stay, so everything
 * that it has issued remains valid. */
MUST_CHECK int cert_reissue_authority(const char *dir, char ret_message[SENTENCE_MAX]);
/* Creates a certificate and its key, and replaces any earlier ones. */
MUST_CHECK int cert_issue(const struct cert_request *q, char ret_message[SENTENCE_MAX]);

#endif
