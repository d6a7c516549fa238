/* Decides whether `topicfs work` or `topicfs pipe` reopens its files after an error. */
#ifndef TOPICFS_DAEMON_RETRY_H
#define TOPICFS_DAEMON_RETRY_H

#include "shared/client/mount.h"

#define RETRY_MS 200

/* All zeros is the initial state. */
struct retry {
	bool has_reported;
	int reported_err;
	uint64_t reported_cause; /* the hash of the message about an outage, or 0 */
	bool has_failed;	 /* the last error was not a transient one */
};

/* Call after progress. */
void retry_reset(struct retry *s);
/* Prints that the subcommand retries, unless it has just printed that for the same errno. A new
 * cause of an outage is printed too, because it may need the user's help. */
void retry_report(struct retry *s, const char *subcommand, const struct refusal *r);
/* Returns true for a transient error, which it reports. With may_race, any other error is retried
 * once. For example, an open may have seen the empty mount point just before the mount. */
bool retry_allows(struct retry *s, const char *subcommand, const struct mount *m,
		  const struct refusal *r, bool may_race);

#endif
