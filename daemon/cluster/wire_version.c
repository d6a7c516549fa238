/* The wire version of this build. */
#include "daemon/cluster/wire.h"

#include "raft/metadata/versions/versions.h"

VERSIONS_COVER(MESSAGE_VERSIONS, WIRE_KIND_END - WIRE_STATE);
VERSIONS_COVER(FORWARDED_VERSIONS, FORWARDED_KIND_CNT);
VERSIONS_COVER(REMOTE_VERSIONS, REMOTE_KIND_LAST + 1);

unsigned wire_newest(void)
{
	return 13;
}

unsigned wire_since(enum metadata_kind kind)
{
	return metadata_kind_since(kind);
}
