/* The names and the classes of the kinds of metadata commands. */
#include "raft/metadata/metadata_cmd.h"

const char *metadata_kind_name(enum metadata_kind kind)
{
	static const char *const names[] = {
		[METADATA_NOOP] = "noop",
		[METADATA_BROKER] = "broker",
		[METADATA_CREATE] = "create",
		[METADATA_DELETE] = "delete",
		[METADATA_CONFIG] = "config",
		[METADATA_PERMS] = "perms",
		[METADATA_GROUP_CREATE] = "group-create",
		[METADATA_GROUP_DELETE] = "group-delete",
		[METADATA_GROUP_CONFIG] = "group-config",
		[METADATA_GROUP_PERMS] = "group-perms",
		[METADATA_CREATE_INTERNAL] = "create-internal",
		[METADATA_CREATE_SET] = "create-set",
		[METADATA_JOIN] = "join",
		[METADATA_DOWN] = "down",
		[METADATA_MEMBERS] = "members",
		[METADATA_INSYNC] = "insync",
		[METADATA_LEAD] = "lead",
		[METADATA_ELECT] = "elect",
		[METADATA_ASSIGN] = "assign",
		[METADATA_ADD] = "add",
		[METADATA_DRAIN] = "drain",
		[METADATA_REMOVE] = "remove",
		[METADATA_SUBJECT_CREATE] = "subject-create",
		[METADATA_SUBJECT_DELETE] = "subject-delete",
		[METADATA_SUBJECT_CONFIG] = "subject-config",
		[METADATA_SUBJECT_PERMS] = "subject-perms",
		[METADATA_SCHEMA_PUT] = "schema-put",
		[METADATA_SCHEMA_DELETE] = "schema-delete",
		[METADATA_SCHEMA_SOFT_DELETE] = "schema-soft-delete",
		[METADATA_SCHEMA_PURGE] = "schema-purge",
		[METADATA_SCHEMA_IMPORT] = "schema-import",
		[METADATA_OVERRIDES] = "overrides",
		[METADATA_SCHEMA_REGISTER] = "schema-register",
		[METADATA_REGISTRY_CONFIG] = "registry-config",
		[METADATA_SPREAD] = "spread",
		[METADATA_BALANCE] = "balance",
		[METADATA_TIER] = "tier",
		[METADATA_ACCESS] = "access",
		[METADATA_AUDIT] = "audit",
		[METADATA_NEW_GATEWAYS] = "new-gateways",
		[METADATA_LINK] = "link",
		[METADATA_SCHEMA_CONTRACT] = "schema-contract",
		[METADATA_SCHEMA_AMEND] = "schema-amend",
		[METADATA_VERSION] = "version",
		[METADATA_TRASH] = "trash",
		[METADATA_RESTORE] = "restore",
		[METADATA_PURGE] = "purge",
		[METADATA_GROUP_TRASH] = "group-trash",
		[METADATA_GROUP_RESTORE] = "group-restore",
		[METADATA_GROUP_PURGE] = "group-purge",
		[METADATA_STATIC_SETTINGS] = "static-settings",
		[METADATA_ERASE] = "erase",
	};

	static_assert(ARRAY_CNT(names) == METADATA_KIND_LAST + 1, "each kind has a name");
	return kind >= METADATA_NOOP && kind <= METADATA_KIND_LAST ? names[kind] : "unknown";
}

const uint8_t *metadata_cmd_id(const struct metadata_cmd *cmd)
{
	return metadata_kind_is_group(cmd->kind) ? cmd->group_id : cmd->topic_id;
}

bool metadata_kind_is_subject(enum metadata_kind kind)
{
	return (kind >= METADATA_SUBJECT_CREATE && kind <= METADATA_SCHEMA_IMPORT) ||
	       kind == METADATA_SCHEMA_REGISTER || kind == METADATA_REGISTRY_CONFIG ||
	       metadata_kind_has_contract(kind);
}

bool metadata_kind_has_schema(enum metadata_kind kind)
{
	return kind == METADATA_SCHEMA_PUT || kind == METADATA_SCHEMA_IMPORT ||
	       metadata_kind_has_references(kind);
}

bool metadata_kind_has_references(enum metadata_kind kind)
{
	return kind == METADATA_SCHEMA_REGISTER || kind == METADATA_SCHEMA_CONTRACT;
}

bool metadata_kind_has_contract(enum metadata_kind kind)
{
	return kind == METADATA_SCHEMA_CONTRACT || kind == METADATA_SCHEMA_AMEND;
}

bool metadata_kind_is_group(enum metadata_kind kind)
{
	return (kind >= METADATA_GROUP_CREATE && kind <= METADATA_GROUP_PERMS) ||
	       (kind >= METADATA_GROUP_TRASH && kind <= METADATA_GROUP_PURGE);
}
