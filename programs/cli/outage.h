/*
 * Lets `topicfs work` and `topicfs pipe` wait for a new connection while they keep their roaming
 * stream (shared/client/mount.h). Proxies end connections routinely, so a thin client reports an
 * outage only if it lasts.
 */
#ifndef TOPICFS_CLI_OUTAGE_H
#define TOPICFS_CLI_OUTAGE_H

#include "programs/cli/retry.h"

/* All zeros means that there is no outage. */
struct outage {
	int64_t since_ms; /* monotonic */
};

/* Whether the error is a lost connection, or the lack of a gateway or a broker. */
bool outage_is_cause(const struct refusal *r);
/* Call after each such error. Returns false while the outage is too short to be reported. */
bool outage_has_lasted(struct outage *o, const struct mount *m);
/* The same, but it also reports the error if it has lasted. */
void outage_note(struct outage *o, struct retry *s, const char *subcommand, const struct mount *m,
		 const struct refusal *r);

#endif
