/* The host names of the mounts whose processes use this broker. */
#include "fusefs/forward/guest.h"
#include "shared/callers/caller.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void guest_take_origin(struct guest *g, const char *path, size_t path_len, struct caller *caller)
{
	size_t len = strlen(path) + 1;

	if (len == path_len)
		return;
	snprintf(g->host, sizeof(g->host), "%s", path + len);
	len += strlen(path + len) + 1;
	if (len < path_len)
		caller->read_ms = strtoll(path + len, NULL, 10);
}

void guest_host(const struct fs *fs, uint32_t node, char ret[GUEST_HOST_LEN])
{
	if (node || gethostname(ret, GUEST_HOST_LEN))
		*ret = '\0';
	LIST_FOREACH_ENTRY(const struct guest, g, &fs->guests, link)
		if (node && g->node == node && *g->host)
			memcpy(ret, g->host, GUEST_HOST_LEN);
}
