#include "programs/cli/outage.h"

#include "lib/base/clock.h"

#include <errno.h>

/* It is long enough for a proxy to try another gateway. */
#define QUIET_MS 5000

bool outage_is_cause(const struct refusal *r)
{
	/* A missing broker has no errno. */
	return !r->err || r->err == ENOTCONN || r->err == ECONNABORTED || r->err == EHOSTUNREACH;
}

bool outage_has_lasted(struct outage *o, const struct mount *m)
{
	const int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);

	o->since_ms = o->since_ms ?: now_ms;
	return !m->bridge || now_ms - o->since_ms >= QUIET_MS;
}

void outage_note(struct outage *o, struct retry *s, const char *subcommand, const struct mount *m,
		 const struct refusal *r)
{
	if (outage_has_lasted(o, m))
		retry_report(s, subcommand, r);
}
