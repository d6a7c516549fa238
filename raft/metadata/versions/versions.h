/* Looks up metadata commands and settings in the table of wire versions
 * (raft/metadata/versions/table.h). */
#ifndef TOPICFS_METADATA_VERSIONS_VERSIONS_H
#define TOPICFS_METADATA_VERSIONS_VERSIONS_H

#include "raft/metadata/metadata_cmd.h"

enum setting_owner { SETTING_OF_TOPIC, SETTING_OF_GROUP, SETTING_OF_BROKER };

unsigned metadata_kind_since(enum metadata_kind kind);
/* The version that introduced this value of a setting. */
unsigned metadata_value_since(enum setting_owner owner, unsigned setting, int64_t value);
/* The version that the settings of a command and their values require. */
unsigned metadata_settings_since(const struct metadata_cmd *cmd);

#endif
