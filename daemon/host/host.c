#include "daemon/host/host.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

int64_t host_mono_us(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000000LL + ts.tv_nsec / 1000;
}

uint64_t host_unique(const struct host *host, uint64_t index)
{
	return le32_load(metadata_cluster_id(metalog_state(host->meta))) + index;
}

void host_tell(struct host *host, int err, uint32_t uid, const char *path, const char *fmt, ...)
{
	char text[512];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	LOG_AT(LOG_ERROR, path, err, "%s", text);
	host->ops->note(host, err, uid, path, text);
}

/* A controller does not accept NOOP from a client-only mount, but every release accepts an empty
 * reassignment. */
int host_propose_unique(struct host *host, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = host->cluster ? METADATA_ASSIGN : METADATA_NOOP,
				    .assign = (const uint8_t *)"" };

	return host_propose(host, &cmd, token, why);
}
