/*
 * Simulates the next release. It supports one more version of the inter-broker protocol, in which
 * changing permissions is a new feature. The binary is linked with these functions wrapped.
 * With WIRE_VERSION_10 in its environment, it announces that version instead.
 */
#include "daemon/cluster/wire.h"

#include <stdlib.h>

unsigned __real_wire_newest(void);
unsigned __wrap_wire_newest(void);
unsigned __real_wire_since(enum metadata_kind kind);
unsigned __wrap_wire_since(enum metadata_kind kind);

unsigned __wrap_wire_newest(void)
{
	return getenv("WIRE_VERSION_10") ? 10 : __real_wire_newest() + 1;
}

unsigned __wrap_wire_since(enum metadata_kind kind)
{
	return kind == METADATA_PERMS ? __wrap_wire_newest() : __real_wire_since(kind);
}
