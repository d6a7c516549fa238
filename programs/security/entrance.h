/* The TLS and login settings in effect for one listener. */
#ifndef TOPICFS_GATEWAY_SECURITY_ENTRANCE_H
#define TOPICFS_GATEWAY_SECURITY_ENTRANCE_H

#include "programs/security/policy.h"

/* A *slot* holds a certificate or a set of authorities. Slot 0 has those of the command line, and
 * the others those of policy.listeners. */
#define ENTRANCE_SLOT_CNT (1U + LISTENERS_MAX)

struct entrance {
	const struct listener_policy *policy;
	bool has_tls, takes_certificates;
	unsigned certificate_slot, ca_slot;
};

static inline bool entrance_allows(const struct entrance *e, enum login_method m)
{
	return e->policy->methods >> m & 1;
}

#endif
