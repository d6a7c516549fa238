/*
 * An authority of one's own, and what it signs: certificates of brokers (tls.h). Whoever has ca.key
 * can make more; a broker needs ca.pem and its own two files.
 */
#ifndef TOPICFS_DAEMON_NET_CERT_H
#define TOPICFS_DAEMON_NET_CERT_H

#include "base/assert.h"

#include <stdbool.h>

/* So long the authority lasts, and certificates at most. */
#define CERT_DAYS_MAX 3650

/* Makes those of brokers "ID@HOST", and what is missing of the authority's. The files' names go to
 * stdout. False: not all are made, which was said on stderr. */
MUST_CHECK bool cert_make(const char *dir, long days, char **ids, int cnt);

#endif
