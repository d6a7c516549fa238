#include "programs/cli/retry.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>

static bool is_transient(const struct mount *m, int err)
{
	/* The gateways' client reports a missing broker with no errno. */
	if (!err || err == ENOTCONN || err == ECONNABORTED)
		return true;
	if (err == ESTALE || err == EHOSTUNREACH || err == EROFS || err == ENOSPC ||
	    err == EAGAIN || err == ETIMEDOUT)
		return true;
	/* No broker answers a rejected login, however long the client waits. */
	if (m->bridge && err == EACCES)
		return false;
	return !mount_answers(m, &(struct refusal){ 0 });
}

void retry_reset(struct retry *s)
{
	*s = (struct retry){ 0 };
}

void retry_report(struct retry *s, const char *subcommand, const struct refusal *r)
{
	const uint64_t cause = r->err == EHOSTUNREACH ? hash_xxh3(r->detail, strlen(r->detail)) : 0;

	if (!s->has_reported || s->reported_err != r->err || s->reported_cause != cause)
		fprintf(stderr, "topicfs %s: %s; retrying\n", subcommand, r->detail);
	*s = (struct retry){ .has_reported = true,
			     .reported_err = r->err,
			     .reported_cause = cause };
}

bool retry_allows(struct retry *s, const char *subcommand, const struct mount *m,
		  const struct refusal *r, bool may_race)
{
	bool is_first = !s->has_failed;

	if (is_transient(m, r->err)) {
		retry_report(s, subcommand, r);
		return true;
	}
	s->has_failed = true;
	return may_race && is_first;
}
