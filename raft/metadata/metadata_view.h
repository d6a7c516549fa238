/* The part of a cluster's metadata that a bucket mount shows. */
#ifndef TOPICFS_METADATA_VIEW_H
#define TOPICFS_METADATA_VIEW_H

#include "raft/metadata/metadata.h"

/* Converts the metadata to that of a standalone broker with only the tiered topics and the
 * schemas. The applied term is then at least the leader epoch of every uploaded record. */
void metadata_make_view(struct metadata *md);

#endif
