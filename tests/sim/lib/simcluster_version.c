/*
 * Simulates a cluster with two broker versions by wrapping functions at link time. Each broker
 * speaks the version that its current run was started with. The older version neither sends nor
 * understands a change of permissions.
 */
#include "tests/sim/lib/simcluster.h"

#include "daemon/cluster/wire.h"

#include <errno.h>

/* The next release. The older one is either this release or the previous one. */
#define NEWER (__real_wire_newest() + 1)

unsigned __real_wire_newest(void);
unsigned __wrap_wire_newest(void);
unsigned __real_wire_since(enum metadata_kind kind);
unsigned __wrap_wire_since(enum metadata_kind kind);
enum wire_link __real_wire_find_link(const void *data, size_t len, uint32_t node);
enum wire_link __wrap_wire_find_link(const void *data, size_t len, uint32_t node);
int __real_metadata_cmd_decode(const void *data, size_t len, struct metadata_cmd *ret);
int __wrap_metadata_cmd_decode(const void *data, size_t len, struct metadata_cmd *ret);

unsigned __wrap_wire_newest(void)
{
	const struct simcluster *c = simcluster_now();

	return c && c->fleet.running && c->versions[c->fleet.running->idx]
		       ? c->versions[c->fleet.running->idx]
		       : NEWER;
}

unsigned __wrap_wire_since(enum metadata_kind kind)
{
	return kind == METADATA_PERMS ? NEWER : __real_wire_since(kind);
}

int __wrap_metadata_cmd_decode(const void *data, size_t len, struct metadata_cmd *ret)
{
	int r = __real_metadata_cmd_decode(data, len, ret);

	if (!r && ret->kind == METADATA_VERSION && !ret->upgrade.node &&
	    ret->upgrade.version > __wrap_wire_newest())
		return -EPROTONOSUPPORT;
	return !r && __wrap_wire_since(ret->kind) > __wrap_wire_newest() ? -EPROTONOSUPPORT : r;
}

enum wire_link __wrap_wire_find_link(const void *data, size_t len, uint32_t node)
{
	const struct simcluster *c = simcluster_now();

	return c && c->has_no_relays ? WIRE_LINK_NONE : __real_wire_find_link(data, len, node);
}

/* Broker 2 is upgraded last. Until then, the other brokers are upgraded and downgraded. */
void simcluster_choose_version(struct simcluster *c, unsigned i)
{
	unsigned older = c->seed / 8 % 2 ? WIRE_OLDEST : NEWER - 1;
	bool is_last = i == 1;

	if (!c->has_older)
		return;
	for (unsigned k = 0; k < c->cnt; k++)
		is_last &= k == i || c->versions[k] == NEWER;
	if (is_last) {
		c->has_older = false;
		c->seen.upgraded++;
	}
	c->versions[i] = !c->has_older || (i != 1 && fleet_rnd(&c->fleet, 4)) ? NEWER : older;
	simcluster_note(c, "fault", "broker %u is of version %u", i + 1, c->versions[i]);
}
